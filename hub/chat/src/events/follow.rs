//! The loop behind every stream: wait for a sign or for silence, look, and tell what there is.

use std::{sync::Arc, time::Duration};

use futures::{Stream, stream};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::{CallError, SharedEvent};
use tokio::time::{Instant, timeout_at};

/// Less than the minute after which proxies drop what is silent.
pub(super) const HEARTBEAT_EVERY: Duration = Duration::from_secs(10);
/// The window may have to be loaded again.
const LOOK_WITHIN: Duration = Duration::from_secs(5);
/// Records of all forums that one reader may go through. Nothing is applied meanwhile.
pub(super) const REPLAYED_MAX: u64 = 200_000;

pub(super) type Batch = Vec<Arc<SharedEvent>>;

/// Why a follower is polled.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wake {
    Change,
    /// Only the number of people has changed.
    Recount,
    /// It has told nothing for a heartbeat's time, and this hub is up to date.
    Silence,
}

/// One reader of a stream.
pub(super) trait Follower: Send + 'static {
    type Item: Send;
    type Error: From<CallError> + Send;

    fn log(&self) -> &AgreedLog;

    /// Waits until there may be something to tell. It can be cancelled.
    fn woken(&mut self) -> impl Future<Output = Wake> + Send;

    /// What there is to tell. The reader's rights are checked anew each time.
    fn poll(
        &mut self,
        wake: Wake,
        deadline: Instant,
    ) -> impl Future<Output = Result<Option<Self::Item>, Self::Error>> + Send;
}

/// All that a follower tells, up to its first error. It is boxed, because a stream would keep several copies of it.
pub(super) fn follow<F: Follower>(follower: Box<F>) -> impl Stream<Item = Result<F::Item, F::Error>> + Send {
    stream::try_unfold(
        follower,
        |mut follower| async move { Ok(Some((next(&mut *follower).await?, follower))) },
    )
}

/// The large futures are boxed, so that an idle reader keeps little.
async fn next<F: Follower>(follower: &mut F) -> Result<F::Item, F::Error> {
    let mut silent_at = Instant::now() + HEARTBEAT_EVERY;
    loop {
        let woken = timeout_at(silent_at, follower.woken()).await;
        let now = Instant::now();
        let wake = woken.ok().filter(|_| now < silent_at).unwrap_or(Wake::Silence);
        if wake == Wake::Silence {
            // Silence must not be that of a hub which is cut off.
            let fresh = Box::pin(follower.log().fresh_soon(now + LOOK_WITHIN));
            fresh.await.map_err(CallError::from)?;
            silent_at = now + HEARTBEAT_EVERY;
        }
        if let Some(item) = Box::pin(follower.poll(wake, now + LOOK_WITHIN)).await? {
            return Ok(item);
        }
    }
}
