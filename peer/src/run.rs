//! The peer as a whole: configuration, io and backend in, a running peer until shutdown.

use std::sync::Arc;

use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use crate::{backend::Backend, config::Config, error::PeerError, io::Io, session::Session};

/// Runs a peer until `shutdown` is cancelled (`Ok`) or it cannot go on. The backend is flushed and closed either way. Boxed: as a public
/// `async fn` it would have a whole peer compiled for this crate's unit tests, which start none.
pub fn run(
    config: Config,
    io: Io,
    backend: Arc<dyn Backend>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), PeerError>> {
    Box::pin(async move {
        let ended = Session::new(config, io, shutdown).run(Arc::clone(&backend)).await;
        // This is the last chance to save the rows of a deleted database.
        let _ = backend.check_disk();
        backend.close();
        ended
    })
}
