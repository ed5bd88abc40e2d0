//! What a peer is sent of its own accord: greeting, the forums it holds, the log from its cursor on, heartbeats.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use loop_net::{queue::Gone, rtt};
use loop_proto::{
    breakage::Bug,
    ids::{PeerId, TaskId},
    time::millis,
    v1::{self, hub_to_peer::Kind},
};
use loop_raft_store::machine::{Forum, HubState, Record, Replica};
use prost::Message;
use tokio::{
    task::yield_now,
    time::{Instant, MissedTickBehavior, interval, timeout},
};

use super::{
    catch_up::CatchUp,
    context::PeersContext,
    feed::{self, FeedBatch, HeldForums, Trimmed},
    kept_files, open_tasks, partition, reviews, scrub_orders,
};
use crate::{
    mesh::{connection::PeerConnection, pace::Beat},
    placement::liveness::LAG_MAX,
};

/// Most looks at whether a peer should have another secret, in the time for which it keeps one: each answer is an entry of the log.
const RENEWALS_MAX: u32 = 100_000;
/// After a leak, the two steps of a renewal follow each other this soon.
const SUSPECT_RENEWED_EVERY: Duration = Duration::from_secs(1);
/// So many forums fit into a greeting. A peer saves the others as if the hubs had forgotten them.
const REMEMBERED_MAX: usize = 100_000;
/// An idle peer is told at once of so many records that are for others, or it would soon count as behind.
const UNTOLD_MAX: u64 = LAG_MAX / 16;

/// What a peer may do on one connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// It also executes tasks.
    Full,
    /// It gives rows and copies, and hears of no open task: it may have answered them before a restart, and without a
    /// majority this hub cannot raise their epoch.
    ReadOnly,
}

/// Why a hub stops feeding a peer that is still there.
enum Stop {
    Trimmed(Trimmed),
    /// A read-only peer can be fenced now.
    MajorityIsBack,
}

/// Writes the stream of a peer from its `cursor` on, until it is gone.
pub(super) async fn run(cx: PeersContext, connection: Arc<PeerConnection>, cursor: u64, access: Access) {
    let mut gone = connection.gone.subscribe();
    let why = tokio::select! {
        biased;
        () = cx.shutdown.cancelled() => "this hub is shutting down",
        _ = gone.wait_for(|gone| *gone) => "this connection has ended",
        why = partition::wait_until_cut_off(&cx, connection.peer) => why,
        sent = send_all(&cx, &connection, cursor, access) => match sent {
            Ok(Stop::MajorityIsBack) => "this hub reaches a majority again: connect anew",
            Ok(Stop::Trimmed(Trimmed { trimmed_through })) => {
                log_trimmed(&cx, connection.peer, cursor, trimmed_through);
                "the records after your cursor are gone"
            }
            Err(Gone) => "",
        },
    };
    // If the stream is full or broken the peer notices by itself.
    let _ = connection.try_send(Kind::GoAway(v1::GoAway { reason: why.into() }));
    connection.gone.send_replace(true);
}

/// A recovery skips record ids, so every peer from before it starts over. That is no reason for a warning.
fn log_trimmed(cx: &PeersContext, peer: PeerId, cursor: u64, trimmed_through: u64) {
    let resumed =
        cx.log.read(|state| state.archive().recoveries.last().map(|recovery| recovery.resumed_record));
    if resumed.is_some_and(|record| cursor < record) {
        tracing::info!(%peer, cursor, "a peer meets the recovered server for the first time");
    } else {
        tracing::warn!(%peer, cursor, trimmed_through, "the records this peer needs are gone: the log begins after its cursor");
    }
}

async fn send_all(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    cursor: u64,
    access: Access,
) -> Result<Stop, Gone> {
    let peer = connection.peer;
    let cursor = cx.log.read(|state| if state.is_archive_only(peer) { state.newest() } else { cursor });
    // A peer may hold very many forums: they are gone through when the state is not locked any more.
    let (greeting, mut holders) =
        cx.log.read(|state| (greet(cx, state, peer, cursor), Holders::of(state, peer)));
    let withheld = (access == Access::ReadOnly).then(|| holders.withhold_tasks());
    let (mut told_hubs, mut renews_at) = (greeting.hubs.clone(), Instant::now());
    let mut beat = || next_heartbeat(cx, connection, &mut told_hubs, &mut renews_at);
    connection.send(Kind::Welcome(greeting)).await?;
    let gone = connection.gone.subscribe();
    let walk = cx.work.run(move || holders.walk(peer, cursor, || *gone.borrow()));
    let walked = with_heartbeats(connection, cx.config.peer_heartbeat, &mut beat, walk).await?;
    let (forums, mut held, mut catch_up) = walked.ok().flatten().ok_or(Gone)?;
    finish_greeting(cx, connection, forums).await?;
    // The first batch is sent even if it is empty: it tells the peer that it has caught up.
    let newest = cx.log.read(HubState::newest);
    let (mut at, mut told) = (if Bug::FeedSkipsToLive.is_on() { newest } else { cursor }, None);
    let mut heartbeat = interval(cx.config.peer_heartbeat);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        catch_up = catch_up.filter(|far| at < far.through());
        let next = match &mut catch_up {
            Some(far) => far.next(&*cx.index, cx.log.state(), &mut held, at).await,
            None => feed::next(cx.log.state(), &cx.mesh.presence, connection, &mut held, at),
        };
        let mut feed_batch = match next {
            Ok(feed_batch) => feed_batch,
            Err(trimmed) => return Ok(Stop::Trimmed(trimmed)),
        };
        match &withheld {
            Some(withheld) if withheld.is_over(cx, &feed_batch) => return Ok(Stop::MajorityIsBack),
            Some(withheld) => withheld.filter(&mut feed_batch),
            None => {}
        }
        at = feed_batch.through;
        connection.sends(at);
        if !feed_batch.records.is_empty() {
            told = Some(at);
            connection
                .send(Kind::Records(v1::RecordBatch { records: feed_batch.records, through: at }))
                .await?;
        }
        if let Some(forum) = feed_batch.invited_to {
            describe(connection, forum).await?;
        }
        if feed_batch.more {
            // There may be nothing for this peer in a long stretch, and then nothing else is waited for.
            yield_now().await;
            continue;
        }
        tokio::select! {
            () = connection.woken() => {}
            _ = heartbeat.tick() => on_tick(cx, connection, at, &mut told, &mut beat).await?,
        }
    }
}

/// Sends the heartbeat, if one is due. The feed is `at` this record, and the peer was `told` of the log up to that one.
async fn on_tick(
    cx: &PeersContext,
    connection: &PeerConnection,
    at: u64,
    told: &mut Option<u64>,
    beat: impl FnOnce() -> v1::HubHeartbeat,
) -> Result<(), Gone> {
    let is_due = connection.beat(cx.config.peer_heartbeat) != Beat::Skipped;
    // A gap is told with the heartbeat: others' traffic must not cost this peer a message each.
    if told.is_none_or(|told| told != at && (is_due || at >= told + UNTOLD_MAX)) {
        *told = Some(at);
        connection.send(Kind::Records(v1::RecordBatch { records: Vec::new(), through: at })).await?;
    }
    if is_due {
        connection.send_heartbeat(beat(), cx.config.peer_heartbeat).await?;
    }
    Ok(())
}

/// Describes the peer's forums, and starts what may only be said after that.
async fn finish_greeting(
    cx: &PeersContext,
    connection: &Arc<PeerConnection>,
    forums: Vec<v1::ForumState>,
) -> Result<(), Gone> {
    for forum in forums {
        describe(connection, forum).await?;
    }
    connection.was_greeted();
    tokio::spawn(kept_files::tell(cx.clone(), connection.clone()));
    tokio::spawn(reviews::answer(cx.clone(), connection.clone()));
    tokio::spawn(scrub_orders::tell(cx.clone(), connection.clone()));
    Ok(())
}

/// Waits for `job` without falling silent: a peer leaves a hub that it does not hear for a few heartbeats.
async fn with_heartbeats<T>(
    connection: &PeerConnection,
    period: Duration,
    mut beat: impl FnMut() -> v1::HubHeartbeat,
    job: impl Future<Output = T>,
) -> Result<T, Gone> {
    let mut job = pin!(job);
    loop {
        match timeout(period, &mut job).await {
            Ok(done) => return Ok(done),
            Err(_) => connection.send(Kind::Heartbeat(beat())).await?,
        }
    }
}

fn next_heartbeat(
    cx: &PeersContext,
    connection: &PeerConnection,
    told_hubs: &mut Vec<String>,
    renews_at: &mut Instant,
) -> v1::HubHeartbeat {
    let newest = cx.log.read(HubState::newest);
    let hubs = changed_hubs(cx, told_hubs);
    let next_secret = renewal(cx, connection, renews_at);
    let (sent_us, rtt_us) = (connection.stamp(), connection.rtt().map_or(0, rtt::to_wire));
    let passed_audits = cx.mesh.audits.take_passed(connection.peer);
    v1::HubHeartbeat {
        newest,
        at_ms: cx.io.now_ms(),
        hubs,
        next_secret,
        sent_us,
        rtt_us,
        idle_ms: 0,
        passed_audits,
    }
}

/// The hash of the secret that is to follow the one that the peer has had for long; empty: none is known yet. `None`: it keeps the one it
/// has, or it is not time yet to look, which is at `renews_at`.
fn renewal(cx: &PeersContext, connection: &PeerConnection, renews_at: &mut Instant) -> Option<Bytes> {
    let (now, age) = (Instant::now(), cx.config.secret_age);
    let is_suspect =
        cx.log.read(|state| state.peer(connection.peer).is_some_and(|peer| state.has_suspect_secret(peer)));
    let pause = if is_suspect { SUSPECT_RENEWED_EVERY.min(age / RENEWALS_MAX) } else { age / RENEWALS_MAX };
    if now < *renews_at && *renews_at <= now + pause {
        return None;
    }
    *renews_at = now + pause;
    let next = cx.log.read(|state| {
        let peer = state.peer(connection.peer)?;
        (is_suspect || peer.secret_age_ms(state.now()) > millis(age)).then_some(peer.next_secret)
    })?;
    connection.asks_to_renew();
    Some(next.map(|hash| Bytes::copy_from_slice(&hash)).unwrap_or_default())
}

/// Who holds what, as of the moment at which a peer is greeted.
struct Holders {
    /// Only the forums.
    state: HubState,
    /// The unanswered ones: those of the peer's forums, maybe among others.
    open_tasks: BTreeMap<TaskId, Arc<Record>>,
}

/// The open tasks that a read-only peer does not hear of. Its next connection describes them.
struct Withheld {
    tasks: BTreeSet<u64>,
    /// The newest record then. A later one may be a task too.
    as_of: u64,
}

impl Withheld {
    fn is_over(&self, cx: &PeersContext, next: &FeedBatch) -> bool {
        next.through > self.as_of || cx.log.freshness().has_quorum()
    }

    fn filter(&self, next: &mut FeedBatch) {
        self.remove_from(&mut next.records);
        next.invited_to.iter_mut().for_each(|forum| self.remove_from(&mut forum.open_tasks));
    }

    fn remove_from(&self, records: &mut Vec<Bytes>) {
        records.retain(|record| {
            !v1::Record::decode(record.clone()).is_ok_and(|record| self.tasks.contains(&record.id))
        });
    }
}

impl Holders {
    fn withhold_tasks(&mut self) -> Withheld {
        let tasks = take(&mut self.open_tasks).into_keys().map(TaskId::get).collect();
        Withheld { tasks, as_of: self.state.newest() }
    }

    fn of(state: &HubState, peer: PeerId) -> Self {
        Self { state: state.forums_only(), open_tasks: open_tasks::covering(state, peer) }
    }

    /// All that takes a walk over the forums of `peer`, which lasts seconds if they are a million. The state is given up then: nothing
    /// else is kept for a peer that reads slowly. It stops when the peer `is_gone`, or one that keeps connecting would pile up walks.
    fn walk(
        self,
        peer: PeerId,
        cursor: u64,
        is_gone: impl Fn() -> bool,
    ) -> Option<(Vec<v1::ForumState>, HeldForums, Option<CatchUp>)> {
        let described = |forum| (!is_gone()).then(|| self.forum(forum, peer, cursor));
        let forums = self.state.forums_of(peer).map(described).collect::<Option<_>>()?;
        Some((forums, HeldForums::now(&self.state, peer), CatchUp::of(&self.state, peer, cursor)))
    }

    fn forum(&self, forum: &Forum, peer: PeerId, cursor: u64) -> v1::ForumState {
        // A peer that is to get a copy is sent no records from before its invitation.
        let joining = forum.replica(peer).and_then(Replica::joining);
        let open_through = joining.map_or(cursor, |joining| joining.invitation.get().max(cursor));
        let (assignment, as_of) = (forum.assignment(), self.state.newest());
        let open_task = |task: TaskId| self.open_tasks.get(&task);
        feed::forum_state(forum, &assignment, as_of, open_through, open_task)
    }
}

/// Tells the peer of a forum, in one or more messages. No records may come in between.
async fn describe(connection: &PeerConnection, forum: v1::ForumState) -> Result<(), Gone> {
    for message in feed::in_messages(forum) {
        connection.send(Kind::Forum(message)).await?;
    }
    Ok(())
}

fn greet(cx: &PeersContext, state: &HubState, peer: PeerId, cursor: u64) -> v1::Welcome {
    let forgotten = state.recovery_without(cursor).copied();
    let is_kept = |forum: &&Forum| forum.is_served_by(peer) || forum.donor(peer).is_some();
    let remembered = forgotten.into_iter().flat_map(|_| state.forums_of(peer)).filter(is_kept);
    v1::Welcome {
        hub_id: cx.mesh.group.own_id(),
        heartbeat_ms: u32::try_from(cx.config.peer_heartbeat.as_millis()).unwrap_or(u32::MAX),
        trimmed_through: state.trimmed_through(),
        newest: state.newest(),
        hubs: hub_addrs(cx),
        is_rescue: false,
        reviews: true,
        forgotten,
        remembered_forums: remembered.map(|forum| forum.id.get()).take(REMEMBERED_MAX).collect(),
    }
}

fn hub_addrs(cx: &PeersContext) -> Vec<String> {
    cx.mesh.group.all().into_iter().map(|node| node.grpc_addr).collect()
}

/// All hubs if they are others than those told last, else none: a peer must know where to go when this hub is gone.
fn changed_hubs(cx: &PeersContext, told: &mut Vec<String>) -> Vec<String> {
    let hubs = hub_addrs(cx);
    if hubs == *told {
        return Vec::new();
    }
    told.clone_from(&hubs);
    hubs
}

#[cfg(test)]
mod tests {
    use futures::StreamExt;
    use loop_net::queue::Queue;

    use super::{
        super::feed::tests::{Log, peer},
        *,
    };

    fn described(holders: Holders, peer: PeerId, cursor: u64) -> Vec<v1::ForumState> {
        holders.walk(peer, cursor, || false).unwrap().0
    }

    #[test]
    fn the_walk_ends_when_the_peer_is_gone() {
        assert!(Holders::of(&Log::new().state, peer(1)).walk(peer(1), 0, || true).is_none());
    }

    #[test]
    fn a_peer_is_told_of_its_forums_as_they_were_when_it_was_greeted() {
        let mut log = Log::new();
        // First there are as many open tasks as forums, then more.
        for open in 1..=2 {
            let greeted = || Holders::of(&log.state, peer(1));
            let (all, none, others) = (greeted(), greeted(), Holders::of(&log.state, peer(2)));
            let newest = log.state.newest();
            log.step(0);
            let forums = described(all, peer(1), newest);
            let told: Vec<_> = forums.iter().map(|forum| (forum.as_of, forum.open_tasks.len())).collect();
            assert_eq!(told, [(newest, open)]);
            assert!(described(none, peer(1), 1)[0].open_tasks.is_empty(), "the feed brings them");
            assert!(described(others, peer(2), newest).is_empty());
        }
    }

    #[test]
    fn a_read_only_peer_is_told_of_its_forums_and_of_no_open_task() {
        let log = Log::new();
        let newest = log.state.newest();
        let mut holders = Holders::of(&log.state, peer(1));
        let withheld = holders.withhold_tasks();
        let other = Bytes::from(v1::Record { id: newest + 1, ..Default::default() }.encode_to_vec());
        let mut fed = vec![log.state.open_tasks().next().unwrap().encoded.clone(), other.clone()];
        withheld.remove_from(&mut fed);
        assert_eq!((fed, withheld.as_of), (vec![other], newest));
        let forums = described(holders, peer(1), newest);
        assert_eq!(forums.iter().map(|forum| forum.open_tasks.len()).collect::<Vec<_>>(), [0]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_hears_heartbeats_for_as_long_as_its_forums_are_walked() {
        let period = Duration::from_millis(250);
        for (takes_ms, heartbeats) in [(0, 0), (2_100, 8)] {
            let (tx, sent) = Queue::new(16, 1024);
            let connection = PeerConnection::new(peer(1), 1, &v1::Hello::default(), 0, None, tx);
            let walk = tokio::time::sleep(Duration::from_millis(takes_ms));
            with_heartbeats(&connection, period, v1::HubHeartbeat::default, walk).await.unwrap();
            drop(connection);
            let heard: Vec<_> = sent.map(|message| message.kind).collect().await;
            assert_eq!(heard, vec![Some(Kind::Heartbeat(v1::HubHeartbeat::default())); heartbeats]);
        }
    }
}
