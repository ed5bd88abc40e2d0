//! The loop behind every stream: wait for a sign or for silence, look, and tell what there is.

use std::{pin::Pin, sync::Arc, time::Duration};

use futures::{Stream, stream};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::{CallError, SharedEvent};
use tokio::time::{Instant, Sleep, sleep};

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

    /// What there is to tell, as far as the reader may see it at this moment.
    fn poll(
        &mut self,
        wake: Wake,
        deadline: Instant,
    ) -> impl Future<Output = Result<Option<Self::Item>, Self::Error>> + Send;
}

/// All that a follower tells, up to its first error. It is boxed, because a stream would keep several copies of it.
pub(super) fn follow<F: Follower>(follower: Box<F>) -> impl Stream<Item = Result<F::Item, F::Error>> + Send {
    // The stream keeps one timer, because postponing it takes no lock, while each new one would lock the runtime's timers twice.
    let silence = Box::pin(sleep(HEARTBEAT_EVERY));
    stream::try_unfold((follower, silence), |(mut follower, mut silence)| async move {
        let item = next(&mut *follower, silence.as_mut()).await?;
        Ok(Some((item, (follower, silence))))
    })
}

/// The large futures are boxed, so that an idle reader keeps little.
async fn next<F: Follower>(follower: &mut F, mut silence: Pin<&mut Sleep>) -> Result<F::Item, F::Error> {
    silence.as_mut().reset(Instant::now() + HEARTBEAT_EVERY);
    loop {
        let woken = tokio::select! {
            biased;
            wake = follower.woken() => wake,
            () = silence.as_mut() => Wake::Silence,
        };
        let now = Instant::now();
        let wake = if now < silence.deadline() { woken } else { Wake::Silence };
        if wake == Wake::Silence {
            // Silence must not be that of a hub which is cut off.
            let fresh = Box::pin(follower.log().fresh_soon(now + LOOK_WITHIN));
            fresh.await.map_err(CallError::from)?;
            silence.as_mut().reset(now + HEARTBEAT_EVERY);
        }
        if let Some(item) = Box::pin(follower.poll(wake, now + LOOK_WITHIN)).await? {
            return Ok(item);
        }
    }
}
