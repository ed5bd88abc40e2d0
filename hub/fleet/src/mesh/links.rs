//! Streams between hubs for soft state: requests for rows of the other hub's peers, and which peers are connected to it.
//!
//! Nothing here is ever replicated; what a broken link loses is asked again or made again.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use futures::{Stream, stream};
use loop_net::queue::{Gone, Queue};
use loop_proto::v1::{self, link_reply, link_request};
use parking_lot::Mutex;
use tokio::sync::{broadcast, oneshot};

/// Messages that may wait for a slow link; what does not fit is dropped, and its reader asks elsewhere.
pub(super) const OUTGOING_MAX: usize = 1024;
/// And their kilobytes.
pub(super) const OUTGOING_KILOBYTES_MAX: u32 = 64 * 1024;

/// Direct messages of Socket.IO have a queue of their own, of so many messages and kilobytes. Their senders are slowed down long before
/// it is full, and are told if it is.
const DIRECT_MAX: usize = 16_384;
const DIRECT_KILOBYTES_MAX: u32 = 16 * 1024;

/// What meetings and storms may take of the first queue, the one part in so many: beside them there is always room for requests for rows, by which
/// forums are read.
const OF_WHICH_MESSAGES: usize = 4;

/// News for all other hubs that a slow link may be behind with; older ones are lost to it.
const NEWS_MAX: usize = 256;

/// This hub's links to the others. Cheap to clone.
#[derive(Clone)]
pub struct Links {
    pub(super) open: Arc<Mutex<BTreeMap<u64, Link>>>,
    news: broadcast::Sender<link_reply::Kind>,
}

impl Default for Links {
    fn default() -> Self {
        Self { open: Arc::default(), news: broadcast::Sender::new(NEWS_MAX) }
    }
}

/// One open link.
#[derive(Clone)]
pub(super) struct Link {
    pub(super) outgoing: Queue<v1::LinkRequest>,
    direct: Queue<v1::LinkRequest>,
    pub(super) unanswered: Arc<Mutex<BTreeMap<u64, oneshot::Sender<v1::RowsReply>>>>,
    pub(super) next_request: Arc<AtomicU64>,
}

impl Links {
    fn get(&self, hub: u64) -> Option<Link> {
        self.open.lock().get(&hub).cloned()
    }

    /// How many other hubs can be reached that are such.
    pub fn count(&self, is_such: impl Fn(u64) -> bool) -> usize {
        self.open.lock().keys().filter(|hub| is_such(**hub)).count()
    }

    /// What waits for the slowest link, and what may.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 3] {
        let open = self.open.lock();
        let most = |held: fn(&Link) -> usize| open.values().map(held).max().unwrap_or(0);
        [
            ("link_messages", (most(|link| link.outgoing.waiting()), OUTGOING_MAX)),
            (
                "link_kilobytes",
                (most(|link| link.outgoing.kilobytes_waiting()), OUTGOING_KILOBYTES_MAX as usize),
            ),
            ("link_news", (self.news.len(), NEWS_MAX)),
        ]
    }

    /// Tells every hub that has a link to this one.
    pub fn tell(&self, news: link_reply::Kind) {
        // Nobody to be told is no failure: this hub may be alone.
        let _ = self.news.send(news);
    }

    /// What there is to be told from now on.
    pub(super) fn follow_news(&self) -> broadcast::Receiver<link_reply::Kind> {
        self.news.subscribe()
    }

    /// Asks a peer on another hub.
    pub async fn ask_rows(
        &self,
        hub: u64,
        peer_id: u32,
        request: v1::RowsRequest,
    ) -> Result<v1::RowsReply, Gone> {
        let link = self.get(hub).ok_or(Gone)?;
        let link_id = link.next_request.fetch_add(1, Ordering::Relaxed);
        let (tx, rx) = oneshot::channel();
        link.unanswered.lock().insert(link_id, tx);
        let _forget = Forget { link: &link, link_id };
        if !link.send(link_request::Kind::Rows(v1::LinkRows { link_id, peer_id, request: Some(request) })) {
            return Err(Gone);
        }
        rx.await.map_err(|_| Gone)
    }

    /// Sends a direct message to another hub. `false`: there is no link to it, or too much waits for it.
    pub(super) fn send_direct(&self, hub: u64, kind: link_request::Kind) -> bool {
        let request = v1::LinkRequest { kind: Some(kind) };
        self.open.lock().get(&hub).is_some_and(|link| link.direct.try_send(request).is_ok())
    }

    /// Sends what clients have to say at another hub. `false`: there is no link to it, or too much waits for it.
    pub(super) fn send_message(&self, hub: u64, kind: link_request::Kind) -> bool {
        self.for_messages(hub).is_some_and(|link| link.send(kind))
    }

    /// The link over which that could be sent now.
    pub(super) fn for_messages(&self, hub: u64) -> Option<Link> {
        self.get(hub).filter(Link::takes_messages)
    }
}

impl Link {
    /// A link, and the stream that empties its two queues in turn.
    pub(super) fn new() -> (Self, impl Stream<Item = v1::LinkRequest> + Send + Unpin + 'static) {
        let (outgoing, requests) = Queue::new(OUTGOING_MAX, OUTGOING_KILOBYTES_MAX);
        let (direct, messages) = Queue::new(DIRECT_MAX, DIRECT_KILOBYTES_MAX);
        let link = Self { outgoing, direct, unanswered: Arc::default(), next_request: Arc::default() };
        (link, stream::select(requests, messages))
    }

    fn takes_messages(&self) -> bool {
        self.outgoing.waiting() < OUTGOING_MAX / OF_WHICH_MESSAGES
            && self.outgoing.kilobytes_waiting() < OUTGOING_KILOBYTES_MAX as usize / OF_WHICH_MESSAGES
    }

    pub(super) fn send(&self, kind: link_request::Kind) -> bool {
        self.outgoing.try_send(v1::LinkRequest { kind: Some(kind) }).is_ok()
    }
}

/// Forgets a request whose asker has gone.
struct Forget<'a> {
    link: &'a Link,
    link_id: u64,
}

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        self.link.unanswered.lock().remove(&self.link_id);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn however_many_direct_messages_there_are_forums_are_still_read_over_the_same_link() {
        let links = Links::default();
        for message in ["x".into(), "x".repeat(32 * 1024)] {
            let (link, _unread) = Link::new();
            links.open.lock().insert(2, link.clone());
            let message =
                link_request::Kind::RealtimeMessage(v1::RealtimeMessage { json: message, receipt_id: 0 });
            let sent = (0..2 * OUTGOING_MAX).take_while(|_| links.send_message(2, message.clone())).count();
            assert!(sent > 100, "{sent}");
            assert!((0..=DIRECT_MAX).any(|_| !links.send_direct(2, message.clone())));
            let before = link.outgoing.waiting();
            for _ in 0..OUTGOING_MAX / 2 {
                let asked = links.ask_rows(2, 1, v1::RowsRequest::default()).now_or_never();
                assert!(asked.is_none(), "it was refused after {sent} messages");
            }
            assert_eq!(link.outgoing.waiting(), before + OUTGOING_MAX / 2);
        }
    }
}
