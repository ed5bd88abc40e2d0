//! Takes each piece from whichever copy gives it first, so that no slow or lying holder keeps a recovery waiting.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use loop_archive::{Error, Store};
use loop_proto::content::ContentHash;
use tokio::time::timeout;

/// The next copy is asked too when none has answered for so long.
const HEDGE_AFTER: Duration = Duration::from_secs(2);

/// Several copies as one.
pub struct Pool<'a> {
    stores: Vec<&'a dyn Store>,
    /// The one whose head is followed. Its error is reported.
    source: usize,
    /// The one that has given the last piece.
    preferred: AtomicUsize,
}

impl<'a> Pool<'a> {
    pub fn new(stores: Vec<&'a dyn Store>, source: usize) -> Self {
        Self { stores, source, preferred: source.into() }
    }
}

impl Store for Pool<'_> {
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
        Box::pin(async move {
            let (hash, first) = (piece.ok_or(Error::Empty)?, self.preferred.load(Ordering::Relaxed));
            let mut order = (first..self.stores.len()).chain(0..first);
            let (mut asked, mut failure) = (FuturesUnordered::new(), Error::MissingPiece(hash));
            loop {
                asked
                    .extend(order.next().map(|at| self.stores[at].piece(hash).map(move |found| (at, found))));
                match timeout(HEDGE_AFTER, asked.next()).await {
                    Ok(Some((at, Ok(piece)))) => {
                        self.preferred.store(at, Ordering::Relaxed);
                        return Ok(piece.bytes);
                    }
                    Ok(Some((at, Err(error)))) if at == self.source => failure = error,
                    Ok(None) => return Err(failure),
                    Ok(Some(_)) | Err(_) => {}
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};
    use tokio::time::{Instant, sleep};

    use super::*;

    struct Holder(u64, &'static str);

    impl Store for Holder {
        fn fetch(&self, _: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
            sleep(Duration::from_secs(self.0)).map(|()| Ok(self.1.into())).boxed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_holder_is_waited_for_once() {
        let pool = Pool::new(vec![&Holder(29, "piece"), &Holder(0, "lie"), &Holder(0, "piece")], 0);
        let (hash, begun) = (ContentHash(Sha256::digest("piece").into()), Instant::now());
        for _ in 0..5 {
            assert_eq!(pool.piece(hash).await.unwrap().bytes, "piece");
        }
        assert!(begun.elapsed() < HEDGE_AFTER * 2);
    }
}
