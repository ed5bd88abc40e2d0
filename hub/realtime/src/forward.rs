//! What the gateway asks of the ways to other hubs. Implemented by the hub.

use std::pin::Pin;

use loop_proto::v1;

/// An answer that another hub gives, if it can be reached.
pub type Passed<'a> = Pin<Box<dyn Future<Output = Option<v1::PassPollReply>> + Send + 'a>>;

/// How things get to other hubs.
pub trait Forward: Send + Sync + 'static {
    /// Hands a message to the way to a hub; `false`: there is none, or too much waits for it.
    fn forward(&self, hub: u64, message: v1::RealtimeMessage) -> bool;

    /// The same for a message inside a site.
    fn forward_in_site(&self, hub: u64, message: v1::RealtimeSiteMessage) -> bool;

    /// Whether there is a way to a hub, however much waits for it.
    fn is_linked(&self, hub: u64) -> bool;

    /// Like [`Self::forward`], for what storms have to say, which is handed back if it cannot be taken now.
    fn storm(&self, hub: u64, news: v1::StormNews) -> Result<(), v1::StormNews>;

    /// Has a hub answer a polling request of a client whose session it has.
    fn poll(&self, hub: u64, request: v1::PassPollRequest) -> Passed<'_>;
}

/// The ways of a hub that is alone.
#[cfg(test)]
pub(crate) struct NoOtherHub;

#[cfg(test)]
impl Forward for NoOtherHub {
    fn forward(&self, _: u64, _: v1::RealtimeMessage) -> bool {
        false
    }

    fn forward_in_site(&self, _: u64, _: v1::RealtimeSiteMessage) -> bool {
        false
    }

    fn is_linked(&self, _: u64) -> bool {
        false
    }

    fn storm(&self, _: u64, news: v1::StormNews) -> Result<(), v1::StormNews> {
        Err(news)
    }

    fn poll(&self, _: u64, _: v1::PassPollRequest) -> Passed<'_> {
        Box::pin(async { None })
    }
}
