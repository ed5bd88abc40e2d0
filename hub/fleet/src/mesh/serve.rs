//! The other end of a link: passes requests for rows on to this hub's peers.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream::BoxStream};
use loop_assist::Hall;
use loop_proto::{
    ids::PeerId,
    v1::{self, link_reply, link_request},
};
use loop_realtime::Roster;
use tokio::{
    sync::{Notify, mpsc},
    time::{Instant, MissedTickBehavior, interval},
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use super::{
    company::tell_company,
    links::OUTGOING_MAX,
    meetings,
    parts::Mesh,
    presence::Presence,
    tell_realtime::{tell_missed, tell_realtime, tell_storms},
};

/// Longest a passed-on request may take: as long as the rows of a window are waited for.
const ROWS_WITHIN: Duration = Duration::from_secs(10);

/// The same for a call to the archive, which may carry a batch of pieces over a slow line.
pub const ARCHIVE_WITHIN: Duration = Duration::from_secs(60);

type Outgoing = mpsc::Sender<Result<v1::LinkReply, Status>>;

/// Serves links. Cheap to clone.
#[derive(Clone)]
pub struct LinkService {
    /// What is told, and whose peers are asked.
    pub mesh: Mesh,
    /// Where browsers are introduced to one another, if they are.
    pub hall: Option<Arc<Hall>>,
    /// How often presence is told at least.
    pub heartbeat: Duration,
    /// What this hub runs.
    pub version: v1::HubVersion,
    /// Ends all links.
    pub shutdown: CancellationToken,
}

impl LinkService {
    /// Serves one link.
    pub fn serve(
        &self,
        mut requests: Streaming<v1::LinkRequest>,
    ) -> BoxStream<'static, Result<v1::LinkReply, Status>> {
        let (tx, rx) = mpsc::channel(OUTGOING_MAX);
        let Self { mesh, hall, heartbeat, version, shutdown } = self.clone();
        let presence = tokio::spawn(tell_presence(mesh.clone(), heartbeat, version, tx.clone()));
        let company = tokio::spawn(tell_company(mesh.company.clone(), tx.clone()));
        let rosters = [Roster::Open, Roster::Sites].map(|roster| {
            let resync = Arc::new(Notify::new());
            let told = tell_realtime(mesh.realtime.clone(), roster, heartbeat, resync.clone(), tx.clone());
            (tokio::spawn(told), resync)
        });
        let storms =
            mesh.realtime.storms().map(|_| tokio::spawn(tell_storms(mesh.realtime.clone(), tx.clone())));
        let (receipts, unsent) = mpsc::unbounded_channel();
        let receipt_sender = tokio::spawn(send_receipts(unsent, tx.clone()));
        let mut visitors = hall.map(|hall| meetings::visitors(hall, tx.clone()));
        tokio::spawn(async move {
            let mut other = None;
            loop {
                let request = tokio::select! {
                    biased;
                    () = shutdown.cancelled() => break,
                    request = requests.next() => request,
                };
                let Some(Ok(v1::LinkRequest { kind })) = request else { break };
                match kind {
                    Some(link_request::Kind::Rows(read)) => {
                        tokio::spawn(answer(mesh.presence.clone(), read, tx.clone()));
                    }
                    Some(link_request::Kind::RealtimeMessage(message)) => {
                        mesh.realtime.message_from_hub(&message, &receipts);
                    }
                    Some(link_request::Kind::SiteMessage(message)) => {
                        mesh.realtime.site_message_from_hub(&message, &receipts);
                    }
                    Some(link_request::Kind::RealtimeResync(_)) => {
                        rosters.iter().for_each(|(_, resync)| resync.notify_one())
                    }
                    Some(link_request::Kind::Storm(news)) => mesh.realtime.heard_storm(news),
                    Some(link_request::Kind::Meeting(said)) => {
                        if let Some(visitors) = &mut visitors {
                            visitors.hear(said);
                        }
                    }
                    Some(link_request::Kind::Ping(stamp)) => {
                        // A full link drops the sample, and the next ping takes another.
                        let _ = tx.try_send(Ok(v1::LinkReply { kind: Some(link_reply::Kind::Pong(stamp)) }));
                        tell_missed(&mesh.realtime, other, &tx);
                    }
                    Some(link_request::Kind::Hello(hub)) => other = Some(hub),
                    None => {}
                }
            }
            presence.abort();
            company.abort();
            receipt_sender.abort();
            rosters.iter().for_each(|(told, _)| told.abort());
            if let Some(storms) = storms {
                storms.abort();
            }
        });
        ReceiverStream::new(rx).boxed()
    }
}

/// Sends the receipts for direct messages. The other hub bounds how many it waits for.
async fn send_receipts(mut receipts: mpsc::UnboundedReceiver<v1::RealtimeReceipt>, tx: Outgoing) {
    while let Some(receipt) = receipts.recv().await {
        let kind = Some(link_reply::Kind::RealtimeReceipt(receipt));
        if tx.send(Ok(v1::LinkReply { kind })).await.is_err() {
            return;
        }
    }
}

/// What this hub runs; then presence when it changes and every heartbeat, the digests of its state, and the news for everybody.
async fn tell_presence(mesh: Mesh, heartbeat: Duration, version: v1::HubVersion, tx: Outgoing) {
    if tx.send(Ok(v1::LinkReply { kind: Some(link_reply::Kind::Version(version)) })).await.is_err() {
        return;
    }
    let mut changed = mesh.presence.follow();
    let mut news = mesh.links.follow_news();
    let mut digests = mesh.group.digests.follow();
    let topology = &mesh.group.topology;
    let mut links = topology.subscribe();
    let presence = || {
        let (now_ms, disk) = (mesh.group.own_clock_ms(), mesh.group.disk());
        let (free_bytes, disk_short) = (disk.free, disk.is_short);
        let log = mesh.group.greetings().own_log();
        let (links, replication) = (Some(topology.own_links()), topology.replication(mesh.group.own_id()));
        let own = mesh.presence.own();
        link_reply::Kind::Presence(v1::PeerPresence {
            now_ms,
            free_bytes,
            disk_short,
            log,
            links,
            replication,
            ..own
        })
    };
    let mut heartbeat = interval(heartbeat);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    repeat_audits(&mesh, &tx).await;
    loop {
        let kind = tokio::select! {
            _ = changed.changed() => presence(),
            _ = links.changed() => presence(),
            _ = heartbeat.tick() => presence(),
            _ = digests.changed() => match *digests.borrow_and_update() {
                Some(digest) => link_reply::Kind::Digest(digest),
                None => continue,
            },
            heard = news.recv() => match heard {
                Ok(kind) => kind,
                // This link was too slow for some news. Later figures of traffic replace the lost ones, but a digest is reported only once.
                Err(_) => {
                    repeat_audits(&mesh, &tx).await;
                    continue;
                }
            },
        };
        if tx.send(Ok(v1::LinkReply { kind: Some(kind) })).await.is_err() {
            return;
        }
    }
}

/// Sends the recent digests of this hub's peers, which a new or slow link has missed. An operator of the other hub may wait for them.
async fn repeat_audits(mesh: &Mesh, tx: &Outgoing) {
    for (peer, report) in mesh.audits.lately(Instant::now()) {
        let audit = v1::LinkAudit { peer_id: peer.get(), report: Some(report) };
        if tx.send(Ok(v1::LinkReply { kind: Some(link_reply::Kind::Audit(audit)) })).await.is_err() {
            return;
        }
    }
}

async fn answer(presence: Arc<Presence>, request: v1::LinkRows, tx: Outgoing) {
    let reply = match (PeerId::new(request.peer_id).and_then(|peer| presence.here(peer)), request.request) {
        (Some(connection), Some(rows)) => {
            let within = match &rows.kind {
                Some(v1::rows_request::Kind::IndexCheck(check)) => {
                    Duration::from_millis(check.within_ms.into())
                }
                Some(v1::rows_request::Kind::FolderCheck(check)) => {
                    Duration::from_millis(check.within_ms.into())
                }
                Some(v1::rows_request::Kind::Archive(_)) => ARCHIVE_WITHIN,
                _ => ROWS_WITHIN,
            };
            tokio::time::timeout(within, connection.rows(rows)).await.ok().and_then(Result::ok)
        }
        _ => None,
    };
    let kind = Some(link_reply::Kind::Rows(v1::LinkRowsReply { link_id: request.link_id, reply }));
    // A hub that has hung up asks again elsewhere.
    let _ = tx.send(Ok(v1::LinkReply { kind })).await;
}

#[cfg(test)]
mod tests {
    use super::{super::test_util::lone_mesh, *};

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_still_gets_a_digest_that_other_news_have_pushed_out() {
        let mesh = lone_mesh();
        let (tx, rx) = mpsc::channel(1);
        tokio::spawn(tell_presence(mesh.clone(), Duration::from_secs(1), v1::HubVersion::default(), tx));
        tokio::time::sleep(Duration::from_secs(1)).await;

        let report = v1::AuditReport::default();
        mesh.audits.keep(PeerId::new(3).unwrap(), &report, Instant::now());
        let audit = link_reply::Kind::Audit(v1::LinkAudit { peer_id: 3, report: Some(report) });
        mesh.links.tell(audit.clone());
        for _ in 0..1000 {
            mesh.links.tell(link_reply::Kind::Traffic(v1::ForumTraffic::default()));
        }

        let told: Vec<_> = ReceiverStream::new(rx).take(300).map(|reply| reply.unwrap().kind).collect().await;
        assert!(told.contains(&Some(audit)));
    }
}
