//! The ways on which Socket.IO clients' messages and requests get to other hubs.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use loop_hub_consensus::group::{Group, HubChannel};
use loop_proto::v1::{self, hub_service_client::HubServiceClient, link_request};
use loop_realtime::{Forward, Passed};
use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::timeout};

use super::links::Links;

/// Polling requests that one other hub is asked at once and that wait for something. With the next ones they are fewer than the calls it
/// allows on a connection.
const WAITING_MAX: usize = 160;

/// The same of those that bring something, and are answered soon. They have places of their own: every client that brings something has a
/// request that waits as well.
const BRINGING_MAX: usize = 64;

/// How long one may take, with the wait for its place. Engine.IO answers sooner: it pings.
const POLL_WITHIN: Duration = Duration::from_secs(60);

/// The ways to all other hubs.
pub(super) struct Ways {
    links: Links,
    group: Arc<Group>,
    lines: Mutex<BTreeMap<u64, Line>>,
}

/// A connection for polling requests alone: they wait for long, and would stand in the way of what hubs agree on.
#[derive(Clone)]
struct Line {
    channel: HubChannel,
    waiting: Arc<Semaphore>,
    bringing: Arc<Semaphore>,
}

impl Ways {
    pub(super) fn new(links: Links, group: Arc<Group>) -> Self {
        Self { links, group, lines: Mutex::default() }
    }

    fn line(&self, hub: u64) -> Option<Line> {
        let mut lines = self.lines.lock();
        if let Some(line) = lines.get(&hub) {
            return Some(line.clone());
        }
        let [waiting, bringing] = [WAITING_MAX, BRINGING_MAX].map(|places| Arc::new(Semaphore::new(places)));
        let line = Line { channel: self.group.line(hub)?, waiting, bringing };
        lines.insert(hub, line.clone());
        Some(line)
    }

    /// Has the next request look for the hub again: it may have another address by now. Its new line may be there already and stays, since
    /// each takes one of the places that hubs have for one another.
    fn forget(&self, hub: u64, line: &Line) {
        let mut lines = self.lines.lock();
        if lines.get(&hub).is_some_and(|known| Arc::ptr_eq(&known.waiting, &line.waiting)) {
            lines.remove(&hub);
        }
    }
}

impl Forward for Ways {
    fn forward(&self, hub: u64, message: v1::RealtimeMessage) -> bool {
        self.links.send_direct(hub, link_request::Kind::RealtimeMessage(message))
    }

    fn forward_in_site(&self, hub: u64, message: v1::RealtimeSiteMessage) -> bool {
        self.links.send_direct(hub, link_request::Kind::SiteMessage(message))
    }

    fn is_linked(&self, hub: u64) -> bool {
        self.links.count(|other| other == hub) > 0
    }

    fn storm(&self, hub: u64, news: v1::StormNews) -> Result<(), v1::StormNews> {
        let Some(link) = self.links.for_messages(hub) else { return Err(news) };
        // What a link has lost that breaks at this moment concerns nobody who is still there.
        link.send(link_request::Kind::Storm(news));
        Ok(())
    }

    fn poll(&self, hub: u64, request: v1::PassPollRequest) -> Passed<'_> {
        Box::pin(async move {
            let line = self.line(hub)?;
            let places = if request.post { &line.bringing } else { &line.waiting };
            let mut client = HubServiceClient::new(line.channel.clone());
            let answered = timeout(POLL_WITHIN, async {
                // In turn, so that nobody keeps all places. Nobody closes the semaphore.
                let _place = places.acquire().await;
                client.pass_poll(request).await
            });
            match answered.await.ok()? {
                Ok(reply) => Some(reply.into_inner()),
                Err(_) => {
                    self.forget(hub, &line);
                    None
                }
            }
        })
    }
}
