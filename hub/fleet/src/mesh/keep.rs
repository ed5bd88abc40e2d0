//! Keeps a link open to every other hub, for as long as this one runs.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::StreamExt;
use loop_assist::Hall;
use loop_hub_consensus::group::{Disk, Freshness};
use loop_net::{channel::MESSAGE_BYTES_MAX, tls::Insecure};
use loop_proto::{
    ids::PeerId,
    time::millis,
    v1::{self, hub_service_client::HubServiceClient, link_reply, link_request},
};
use loop_realtime::Roster;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tonic::Code;

use super::{links::Link, parts::Mesh};

/// How often the set of hubs is looked at, and how long a broken link waits.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// How long a link waits that the other hub has refused: only an operator can change that.
const REFUSED_WAIT: Duration = Duration::from_secs(5);

/// Keeps the links. Cheap to clone.
#[derive(Clone)]
pub struct LinkKeeper {
    /// Where what is heard goes.
    pub mesh: Mesh,
    /// Where browsers are introduced to one another, if they are.
    pub hall: Option<Arc<Hall>>,
    /// Whether what is heard happens now.
    pub freshness: Arc<Freshness>,
    /// How often hubs and peers speak at least.
    pub heartbeat: Duration,
    /// Ends all links.
    pub shutdown: CancellationToken,
}

impl LinkKeeper {
    /// Runs until shutdown.
    pub async fn run(self) {
        let mut running: BTreeMap<u64, JoinHandle<()>> = BTreeMap::new();
        while !self.shutdown.is_cancelled() {
            let others: Vec<u64> = self.mesh.group.others().iter().map(|node| node.node_id).collect();
            let (staying, removed) = running.into_iter().partition(|(id, _)| others.contains(id));
            running = staying;
            for (id, task) in removed {
                task.abort();
                // The end of a link notes once more what the hub has missed.
                let _ = task.await;
                self.mesh.realtime.forget_hub(id);
            }
            for id in others {
                let ended = running.get(&id).is_none_or(JoinHandle::is_finished);
                if ended {
                    let keeper = self.clone();
                    running.insert(id, tokio::spawn(async move { keeper.keep(id).await }));
                }
            }
            tokio::select! {
                () = self.shutdown.cancelled() => {}
                () = self.mesh.group.has_others(), if running.is_empty() => {}
                () = tokio::time::sleep(LOOK_AGAIN), if !running.is_empty() => {}
            }
        }
        running.into_values().for_each(|task| task.abort());
    }

    /// One link, until it breaks.
    async fn keep(&self, other: u64) {
        let Mesh { group, .. } = &self.mesh;
        self.mesh.realtime.note_unlinked(other);
        let Some(channel) = group.channel(other) else { return };
        let (link, rx) = Link::new();
        let hello = link_request::Kind::Hello(group.own_id());
        // The channel is new and has room for its first message.
        link.send(hello);
        let mut client = HubServiceClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        let replies = match client.link(rx).await {
            Ok(replies) => replies,
            Err(status) if matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied) => {
                tracing::warn!(
                    hub = other,
                    why = status.message(),
                    "another hub takes this one for a stranger"
                );
                // It may be one of another group that has got this address.
                group.look_elsewhere(other);
                return tokio::time::sleep(REFUSED_WAIT).await;
            }
            Err(status) if status.code() == Code::FailedPrecondition => {
                return group.greetings().refuse(status.message().to_owned());
            }
            Err(status) => {
                let is_stranger =
                    matches!(Insecure::within(&status), Some(Insecure::Stranger | Insecure::NoTls));
                if is_stranger && group.others.is_strange(other) {
                    tracing::warn!(
                        hub = other,
                        "whoever answers for this hub has another --group-secret, or none: give all hubs the same"
                    );
                }
                return group.look_elsewhere(other);
            }
        };
        let _open = Open::new(&self.mesh, self.hall.as_deref(), other, &link);
        let mut replies = replies.into_inner();
        // The other hub speaks at least once every heartbeat; a silent link is a broken one. Lost packets take round trips to replace.
        let silence =
            || self.heartbeat * 4 + group.rtt().max(group.topology.rtt_to(other).unwrap_or_default()) * 3;
        let listen = async {
            while let Ok(Some(Ok(v1::LinkReply { kind }))) = timeout(silence(), replies.next()).await {
                if let Some(kind) = kind {
                    self.hear(other, &link, kind);
                }
            }
        };
        let ping = async {
            loop {
                link.send(link_request::Kind::Ping(group.topology.ping(other)));
                sleep(self.heartbeat).await;
            }
        };
        tokio::select! {
            biased;
            () = listen => {}
            () = ping => {}
        }
    }

    fn hear_presence(&self, other: u64, mut presence: v1::PeerPresence) {
        let group = &self.mesh.group;
        if let Some(links) = presence.links.take() {
            group.topology.set_links(other, links);
        }
        group.topology.set_replication(other, presence.replication.take());
        // A peer may have fallen silent while this report was on its way.
        let transit_ms = millis(group.topology.rtt_to(other).unwrap_or_default() / 2);
        for peer in &mut presence.peers {
            peer.silent_ms = peer.silent_ms.saturating_add(transit_ms);
            peer.connected_ms = peer.connected_ms.saturating_add(transit_ms);
        }
        group.others.clock(other, presence.now_ms);
        group.others.disk(other, Disk { free: presence.free_bytes, is_short: presence.disk_short });
        if let Some(log) = presence.log {
            group.greetings().has_log(other, log);
        }
        self.mesh.presence.merge_remote(other, presence);
        self.mesh.presence.part_from_copies(other, self.heartbeat);
    }

    fn hear(&self, other: u64, link: &Link, kind: link_reply::Kind) {
        let hear_roster = |roster, news| {
            if !self.mesh.realtime.roster_from_hub(roster, other, news) {
                // If the link has no room for this request now, the next update repeats it.
                link.send(link_request::Kind::RealtimeResync(true));
            }
        };
        match kind {
            link_reply::Kind::Pong(stamp) => {
                self.mesh.group.topology.pong(other, self.mesh.group.votes(other), stamp)
            }
            link_reply::Kind::Presence(presence) => self.hear_presence(other, presence),
            link_reply::Kind::Version(version) => {
                self.mesh.group.others.runs(other, &version);
                if let Some(hall) = self.hall.as_ref().filter(|_| version.introduces) {
                    hall.hub_came(other);
                }
            }
            link_reply::Kind::Meeting(told) => {
                if let Some(hall) = &self.hall {
                    hall.told(other, told);
                }
            }
            link_reply::Kind::Digest(digest) => {
                let group = &self.mesh.group;
                if group.votes(other) {
                    group.digests.heard(group.own_id(), other, group.voters(), digest);
                }
            }
            link_reply::Kind::Rows(v1::LinkRowsReply { link_id, reply }) => {
                let asker = link.unanswered.lock().remove(&link_id);
                // Without a reply the sender is dropped, which tells the asker to ask elsewhere.
                if let (Some(asker), Some(reply)) = (asker, reply) {
                    let _ = asker.send(reply);
                }
            }
            link_reply::Kind::Audit(v1::LinkAudit { peer_id, report }) => {
                if let (Some(peer), Some(report)) = (PeerId::new(peer_id), report) {
                    self.mesh.audits.heard(peer, &report);
                }
            }
            // What has waited while this hub stood still does not happen now.
            link_reply::Kind::Traffic(traffic) if self.freshness.is_current() => {
                self.mesh.traffic.heard(&traffic)
            }
            link_reply::Kind::Traffic(_) => {}
            link_reply::Kind::Company(news) => self.mesh.company.heard(other, &news),
            link_reply::Kind::RealtimeUsers(news) => hear_roster(Roster::Open, news),
            link_reply::Kind::SiteUsers(news) => hear_roster(Roster::Sites, news),
            link_reply::Kind::RealtimeReceipt(receipt) => self.mesh.realtime.receipt_from_hub(other, receipt),
            link_reply::Kind::RealtimeMissed(missed) => self.mesh.realtime.missed_from_hub(&missed),
            link_reply::Kind::StormClients(news) => {
                if let Some(storms) = self.mesh.realtime.storms() {
                    storms.heard_clients(other, news);
                }
            }
        }
    }
}

/// A link that counts as open. Dropped, also when its task is aborted because the hub has left the group, it counts no
/// more: a leader would take hubs for reachable that are not.
struct Open<'a> {
    mesh: &'a Mesh,
    hall: Option<&'a Hall>,
    other: u64,
    link: &'a Link,
}

impl<'a> Open<'a> {
    fn new(mesh: &'a Mesh, hall: Option<&'a Hall>, other: u64, link: &'a Link) -> Self {
        mesh.links.open.lock().insert(other, link.clone());
        mesh.group.topology.opened(other);
        tracing::info!(hub = other, "another hub is reached");
        tracing::trace!(target: "classic", "Outbound connection to peer: server-{other}");
        Self { mesh, hall, other, link }
    }
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        tracing::info!(hub = self.other, "another hub is reached no more");
        tracing::trace!(target: "classic", "Peer: server-{} disconnected. Will retry automatically.", self.other);
        self.mesh.links.open.lock().remove(&self.other);
        self.mesh.presence.lost(self.other);
        self.mesh.group.topology.closed(self.other);
        self.mesh.group.others.lost(self.other);
        self.mesh.realtime.lost(self.other);
        self.mesh.company.lost(self.other);
        if let Some(hall) = self.hall {
            hall.hub_left(self.other);
        }
        self.link.unanswered.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::{super::test_util::lone_mesh, *};

    #[tokio::test]
    async fn a_link_to_a_hub_that_has_left_the_group_does_not_count_as_open_and_who_asked_over_it_is_told() {
        let mesh = lone_mesh();
        let links = mesh.links.clone();
        let (link, _rx) = Link::new();
        let task = tokio::spawn({
            let mesh = mesh.clone();
            async move {
                let _open = Open::new(&mesh, None, 2, &link);
                std::future::pending::<()>().await;
            }
        });
        while links.count(|_| true) == 0 {
            tokio::task::yield_now().await;
        }
        let asker = tokio::spawn({
            let links = links.clone();
            async move { links.ask_rows(2, 1, v1::RowsRequest::default()).await }
        });
        tokio::task::yield_now().await;
        // What happens to it when the hub is no member any more.
        task.abort();
        assert!(asker.await.unwrap().is_err());
        assert_eq!(
            links.count(|_| true),
            0,
            "a leader counts its links to know whether it reaches a majority"
        );
    }
}
