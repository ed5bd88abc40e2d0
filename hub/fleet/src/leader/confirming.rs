//! Compares new copies of forums with others, and records in the log which are equal: only then do they
//! count.
//!
//! A copy must have been live for a while first. If it differs, it is removed, and the sending or the
//! receiving peer is distrusted once it is known whose fault it was. A copy is also removed if its peer
//! repeatedly does not report its digest while other peers do. Where no confirmed copy is left to compare
//! with, fingerprints decide.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use loop_atomjump::Rule;
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, ForumId, PeerId, TaskId},
    v1::{self, command},
};
use loop_raft_store::machine::{HubState, Peer, Replica};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use super::{
    arbitration::{arbitrate, rivals},
    context::LeaderContext,
    watch::{Present, Watch},
};
use crate::{
    breaches::{Case, note_breach},
    integrity::Checker,
    mesh::audits::is_overtaken,
    placement::balance::Fault,
};

/// Comparisons at once: each has every replica of its forum read all of its rows.
const AT_ONCE: usize = 4;
/// Of them, of copies of one peer: one that does not answer keeps none of the others waiting.
const PER_PEER: usize = 2;
/// How often in a row a peer may be silent about its copies before that is taken for having none.
const SILENCES_MAX: u32 = 3;
/// How long replicas may take to tell their digests.
const AUDIT_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for one that has been silent about others.
const SILENT_AUDIT_TIMEOUT: Duration = Duration::from_secs(10);
/// While no digest arrives, the leader checks this often whether a scrub has overtaken the audit.
const CHECK_SCRUB_EVERY: Duration = Duration::from_secs(5);
/// After one that failed, the same forum is left alone for as long.
const AGAIN_AFTER: Duration = Duration::from_secs(10);

/// What this leader has seen. Forgotten with the lead.
pub(super) struct Confirming {
    /// Copies that are live and unconfirmed.
    waiting: BTreeMap<(ForumId, PeerId), Waiting>,
    /// At most one of each forum.
    comparisons: Arc<Mutex<BTreeMap<ForumId, Comparison>>>,
    /// How often in a row a peer that stayed did not tell its digest while another did.
    silences: Arc<Mutex<BTreeMap<PeerId, u32>>>,
    /// Invitations by which false copies came.
    refused: Arc<Mutex<BTreeSet<TaskId>>>,
}

/// A copy that waits to be confirmed.
#[derive(Clone, Copy)]
struct Waiting {
    live_since: Instant,
    /// When its last comparison began.
    tried_at: Option<Instant>,
}

/// Where a comparison is.
#[derive(Clone, Copy, Debug)]
enum Comparison {
    /// Of this peer's copy.
    UnderWay(PeerId),
    /// Since then the forum is left alone for a while.
    Ended(Instant),
}

/// What a comparison of one forum's copies showed.
#[derive(Debug, PartialEq, Eq)]
enum Compared {
    /// The copy has the digest that a confirmed one has.
    Equal,
    /// It has another one.
    Differs,
    /// Its peer has told its digest, and there is nobody to compare it with.
    Alone,
    /// Another one has told its digest, and this one's peer has not.
    Silent,
    /// Too few have answered.
    Unknown,
}

impl Confirming {
    /// `refused`: what is planned from, too.
    pub(super) fn new(refused: Arc<Mutex<BTreeSet<TaskId>>>) -> Self {
        let (waiting, comparisons, silences) = Default::default();
        Self { waiting, comparisons, silences, refused }
    }

    /// Takes note of the copies that wait and begins to compare those that have been live for long enough.
    pub(super) fn step(
        &mut self,
        cx: &LeaderContext,
        unconfirmed: &[(ForumId, PeerId)],
        watch: &Watch,
        present: &Present,
    ) {
        let now = present.at;
        let waiting: BTreeSet<(ForumId, PeerId)> = unconfirmed.iter().copied().collect();
        self.silences.lock().retain(|peer, _| waiting.iter().any(|(_, waits)| waits == peer));
        self.comparisons.lock().retain(|_, comparison| match comparison {
            Comparison::UnderWay(_) => true,
            Comparison::Ended(at) => now.duration_since(*at) < AGAIN_AFTER,
        });
        for (forum, peer) in self.due(&waiting, now, cx.config.copy_grace) {
            if !self.may_begin(forum, peer) {
                continue;
            }
            let connected = |peer: PeerId| present.peers.contains_key(&peer);
            let others = cx.log.read(|state| {
                witnesses(state, forum, peer, connected, |peer| {
                    watch.is_lost(state, peer, &cx.config.policy, now)
                })
            });
            if let Some(others) = others {
                self.tries((forum, peer), now);
                self.begin(cx, forum, peer, others);
            }
        }
    }

    /// Those that have been live for `grace`, last the ones that were tried last: a copy whose peer never answers must not keep another one
    /// of its forum from its turn.
    fn due(
        &mut self,
        live: &BTreeSet<(ForumId, PeerId)>,
        now: Instant,
        grace: Duration,
    ) -> Vec<(ForumId, PeerId)> {
        self.waiting.retain(|copy, _| live.contains(copy));
        let mut due = Vec::new();
        for copy in live {
            let waiting = self.waiting.entry(*copy).or_insert(Waiting { live_since: now, tried_at: None });
            due.extend(
                (now.duration_since(waiting.live_since) >= grace).then_some((waiting.tried_at, *copy)),
            );
        }
        due.sort_unstable();
        due.into_iter().map(|(_, copy)| copy).collect()
    }

    fn tries(&mut self, copy: (ForumId, PeerId), now: Instant) {
        self.waiting.entry(copy).and_modify(|waiting| waiting.tried_at = Some(now));
    }

    fn may_begin(&self, forum: ForumId, peer: PeerId) -> bool {
        let comparisons = self.comparisons.lock();
        let under_way = comparisons.values().filter_map(|comparison| match comparison {
            Comparison::UnderWay(peer) => Some(*peer),
            Comparison::Ended(_) => None,
        });
        let (all, of_peer) =
            under_way.fold((0, 0), |(all, of_peer), other| (all + 1, of_peer + usize::from(other == peer)));
        all < AT_ONCE && of_peer < PER_PEER && !comparisons.contains_key(&forum)
    }

    fn begin(&self, cx: &LeaderContext, forum: ForumId, peer: PeerId, others: BTreeSet<PeerId>) {
        self.comparisons.lock().insert(forum, Comparison::UnderWay(peer));
        let (cx, comparisons) = (cx.clone(), self.comparisons.clone());
        let (silences, refused) = (self.silences.clone(), self.refused.clone());
        tokio::spawn(async move {
            tokio::select! {
                () = confirm(&cx, forum, peer, &others, &silences, &refused) => {}
                () = cx.shutdown.cancelled() => {}
            }
            // From now on: a comparison may take longer than the pause after it.
            comparisons.lock().insert(forum, Comparison::Ended(Instant::now()));
        });
    }
}

/// Compares a copy and tells the log what came of it.
async fn confirm(
    cx: &LeaderContext,
    forum: ForumId,
    peer: PeerId,
    others: &BTreeSet<PeerId>,
    silences: &Mutex<BTreeMap<PeerId, u32>>,
    refused: &Mutex<BTreeSet<TaskId>>,
) {
    let is_silent = silences.lock().get(&peer).is_some_and(|times| *times >= SILENCES_MAX);
    let within = if is_silent { SILENT_AUDIT_TIMEOUT } else { AUDIT_TIMEOUT };
    let Some((record_id, compared)) = compare(cx, forum, peer, others, within).await else { return };
    let has_told = matches!(compared, Compared::Alone | Compared::Equal | Compared::Differs);
    let rivals = cx.log.read(|state| rivals(state, forum, peer, others));
    if has_told && !rivals.is_empty() && !Bug::FirstDigestWins.is_on() {
        for best in arbitrate(cx, forum, peer, rivals).await {
            let confirm =
                v1::ConfirmReplica { forum_id: forum.get(), peer_id: best.get(), audit_record: record_id };
            propose(cx, forum, command::Body::ConfirmReplica(confirm)).await;
        }
        return;
    }
    let audit_record = match compared {
        Compared::Unknown => return,
        Compared::Silent => {
            let mut silences = silences.lock();
            let times = silences.entry(peer).or_default();
            *times += 1;
            if *times < SILENCES_MAX {
                return;
            }
            0
        }
        Compared::Differs | Compared::Alone => 0,
        Compared::Equal => {
            silences.lock().remove(&peer);
            repair_inherited_damage(cx, forum, peer, others).await;
            record_id
        }
    };
    if matches!(compared, Compared::Differs | Compared::Silent) {
        let fault = match compared {
            Compared::Silent => Fault::Taker,
            _ => whose_fault(cx, (forum, peer), others, refused),
        };
        tracing::warn!(%forum, %peer, record_id, ?compared, ?fault, "a new copy is not what those are that count: it is taken away");
        return refuse(cx, forum, peer, record_id, fault).await;
    }
    let (forum_id, peer_id) = (forum.get(), peer.get());
    let confirm = v1::ConfirmReplica { forum_id, peer_id, audit_record };
    if propose(cx, forum, command::Body::ConfirmReplica(confirm)).await {
        tracing::info!(%forum, %peer, ?compared, "a new copy was compared");
    }
}

/// A copy that equals its source has the source's damage too. Both are repaired before a good copy can be removed in their favour.
async fn repair_inherited_damage(
    cx: &LeaderContext,
    forum: ForumId,
    peer: PeerId,
    others: &BTreeSet<PeerId>,
) {
    if cx.log.read(|state| state.forum(forum).is_none_or(|forum| forum.gap.is_some()))
        || Bug::SeedUnchecked.is_on()
    {
        return;
    }
    let mut donors = others.iter().copied().collect();
    match Checker::new(&cx.log, &cx.mesh, forum).repair(peer, &mut donors).await {
        Ok(report) if report.wrong > 0 => {
            tracing::warn!(%forum, %peer, report.wrong, report.lost, "a new copy was made from a damaged one");
            let details = format!(
                "its new copy had {} wrong messages, like the one that it was made from",
                report.wrong
            );
            cx.mesh.evidence.note(
                cx.log.now(),
                Case { forum: forum.get(), details, is_proven: false, ..Case::of(peer, Rule::Rows) },
            );
        }
        Ok(_) => {}
        Err(error) => tracing::info!(%forum, %peer, %error, "a new copy was only compared, not checked"),
    }
}

fn whose_fault(
    cx: &LeaderContext,
    copy: (ForumId, PeerId),
    others: &BTreeSet<PeerId>,
    refused: &Mutex<BTreeSet<TaskId>>,
) -> Fault {
    let everyone = cx.mesh.presence.everyone().into_iter();
    let places = everyone.filter_map(|(peer, at)| Some((peer, at.place()?))).collect();
    cx.log.read(|state| Fault::weigh(&mut refused.lock(), state, &cx.config.policy, copy, others, &places))
}

async fn refuse(cx: &LeaderContext, forum: ForumId, peer: PeerId, record_id: u64, fault: Fault) {
    for step in cx.log.read(|state| take_away(state, forum, peer, fault)) {
        if !propose(cx, forum, step).await {
            return;
        }
    }
    if let Fault::Giver(giver) = fault {
        let details = format!("copies that it gave to {peer} and others differ from its own");
        let case = Case { forum: forum.get(), record: record_id, details, ..Case::of(giver, Rule::Rows) };
        note_breach(&cx.log, &cx.mesh.evidence, case).await;
    }
}

/// What takes a copy away that is none, one step after the other: another one serves and leads first. Nothing where no other is
/// known to be good and there. Its peer is doubted if it is at fault.
pub fn take_away(state: &HubState, forum: ForumId, peer: PeerId, fault: Fault) -> Vec<command::Body> {
    let (forum_id, peer_id) = (forum.get(), peer.get());
    let Some(held) = state.forum(forum) else { return Vec::new() };
    let present = |replica: &&Replica| state.peer(replica.peer).is_some_and(Peer::is_present);
    let others = held.replicas.iter().filter(|other| other.peer != peer && other.confirmed_at.is_some());
    let Some(heir) = others.filter(present).max_by_key(|other| other.is_serving()) else { return Vec::new() };
    let mut steps = Vec::new();
    if !heir.is_serving() {
        let reinstate = v1::ReinstateReplica { forum_id, peer_id: heir.peer.get() };
        steps.push(command::Body::ReinstateReplica(reinstate));
    }
    if held.primary == peer {
        let ForumEpoch(expected_epoch) = held.epoch;
        let lead = v1::MovePrimary { forum_id, to_peer: heir.peer.get(), expected_epoch };
        steps.push(command::Body::MovePrimary(lead));
    }
    let differs = fault == Fault::Taker;
    let remove = v1::RemoveReplica { forum_id, peer_id, passed: 0, others_min: 1, differs };
    steps.push(command::Body::RemoveReplica(remove));
    steps
}

/// Returns whether it was taken.
async fn propose(cx: &LeaderContext, forum: ForumId, body: command::Body) -> bool {
    match cx.log.propose(body, PROPOSE_WITHIN).await {
        Err(ProposeError::Rejected(no)) => {
            tracing::debug!(%forum, code = ?no.code(), "what a comparison showed is not taken");
            false
        }
        Ok(_) => true,
        Err(error) => {
            tracing::debug!(%forum, %error, "could not tell what a comparison showed");
            false
        }
    }
}

/// Puts a mark into the log and waits for the digests of this copy and of the others.
async fn compare(
    cx: &LeaderContext,
    forum: ForumId,
    peer: PeerId,
    others: &BTreeSet<PeerId>,
    within: Duration,
) -> Option<(u64, Compared)> {
    let mut listener = cx.mesh.audits.listen(forum)?;
    let audit = v1::AuditForum { forum_id: forum.get() };
    let v1::ForumAudited { record_id } = cx.log.propose(audit, PROPOSE_WITHIN).await.ok()?;
    let until = Instant::now() + within;
    let mut digests = BTreeMap::new();
    loop {
        match verdict(peer, others, &digests) {
            Compared::Unknown => {}
            compared => return Some((record_id, compared)),
        }
        let check_at = until.min(Instant::now() + CHECK_SCRUB_EVERY);
        let Ok(heard) = timeout_at(check_at, listener.next()).await else {
            // The missing digests will never arrive, and their peers are not to blame.
            if cx.log.read(|state| is_overtaken(state, record_id)) {
                return Some((record_id, Compared::Unknown));
            }
            if check_at < until {
                continue;
            }
            let others_told = digests.keys().any(|from| others.contains(from));
            let silent = others_told && !digests.contains_key(&peer);
            return Some((record_id, if silent { Compared::Silent } else { Compared::Unknown }));
        };
        let (from, report) = heard?;
        if report.record_id == record_id && !report.digest.is_empty() {
            digests.entry(from).or_insert((report.digest, report.messages));
        }
    }
}

/// Whose digests a copy is compared with: those of other peers with a copy that counts; nobody's where it is the only one left.
/// `None`: they are all away, so there is nobody to ask yet. Once they are all lost, the others that serve are all there is to
/// compare with.
fn witnesses(
    state: &HubState,
    forum: ForumId,
    peer: PeerId,
    connected: impl Fn(PeerId) -> bool,
    is_lost: impl Fn(PeerId) -> bool,
) -> Option<BTreeSet<PeerId>> {
    let present = |id: PeerId| !state.is_removed(id);
    let replicas = state.forum(forum).map(|forum| forum.replicas.as_slice()).unwrap_or_default();
    let others = || replicas.iter().filter(|other| other.peer != peer && present(other.peer));
    let counted: BTreeSet<PeerId> =
        others().filter(|other| other.confirmed_at.is_some()).map(|other| other.peer).collect();
    if counted.is_empty() || counted.iter().any(|other| connected(*other)) {
        return Some(counted);
    }
    let serving = || others().filter(|other| other.is_serving() && connected(other.peer));
    let all_lost = counted.into_iter().all(is_lost);
    // The log confirms no copy unseen while another counts, wherever that is.
    (all_lost && serving().next().is_some()).then(|| serving().map(|other| other.peer).collect())
}

fn verdict<D: PartialEq>(peer: PeerId, others: &BTreeSet<PeerId>, digests: &BTreeMap<PeerId, D>) -> Compared {
    let Some(own) = digests.get(&peer) else { return Compared::Unknown };
    // Only now: once it counts, others are removed in its favour, and its peer may only have said that it has a copy.
    if others.is_empty() {
        return Compared::Alone;
    }
    let heard: Vec<&D> = others.iter().filter_map(|other| digests.get(other)).collect();
    if heard.contains(&own) {
        return Compared::Equal;
    }
    // One that differs may be the one that is wrong: all that count have to be heard first.
    if heard.len() == others.len() { Compared::Differs } else { Compared::Unknown }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::balance::{
        Action,
        world::{World, forum, peer},
    };

    #[test]
    fn whoever_counts_is_asked_and_those_who_serve_once_nobody_who_counts_comes_back() {
        let mut world = World::new(3);
        world.open(&[1]);
        for _ in 0..2 {
            let step = world.plan().into_iter().find(|step| !step.held_back).unwrap();
            world.carry_out(&step);
            world.complete_copies();
        }
        let ask = |of: u32, connected: &[u32], lost: bool| {
            let connected = |id: PeerId| connected.contains(&id.get());
            witnesses(&world.state, forum(1), peer(of), connected, |_| lost)
        };
        let of = |ids: &[u32]| Some(ids.iter().map(|id| peer(*id)).collect());
        assert_eq!(ask(2, &[1, 2, 3], false), of(&[1]), "the only one that was there from the beginning");
        assert_eq!(ask(2, &[2, 3], false), None, "it may come back");
        assert_eq!(ask(2, &[2, 3], true), of(&[3]));
        assert_eq!(ask(2, &[2], true), None, "there is nobody to compare with, and it may not count unseen");
        assert_eq!(ask(1, &[1, 2, 3], false), of(&[]), "no other counts");
    }

    #[test]
    fn whoever_was_given_a_false_copy_is_not_doubted_for_it_and_another_giver_is_tried_next() {
        let mut world = World::new(4);
        world.open(&[1, 2]);
        let invite = |world: &mut World| {
            let step = world.plan()[0];
            world.carry_out(&step);
            world.complete_copies();
            let Action::Invite { target, source, .. } = step.action else { panic!("{step:?}") };
            (target, source)
        };
        assert_eq!(invite(&mut world), (peer(3), peer(2)));
        let copy = (forum(1), peer(3));
        let (others, places) = (BTreeSet::from([peer(1), peer(2)]), BTreeMap::new());
        let refused = &mut world.load.refused;
        let fault = Fault::weigh(refused, &world.state, &world.policy, copy, &others, &places);
        for step in take_away(&world.state, forum(1), peer(3), fault) {
            world.apply(step);
        }
        assert!(world.state.forum(forum(1)).unwrap().replica(peer(3)).is_none());
        assert_eq!(world.state.peer(peer(3)).unwrap().doubted_at, None);
        assert_eq!(invite(&mut world), (peer(4), peer(1)));
    }

    /// The only confirmed copy was gone. Of two others, the one that did not exist was confirmed unseen, and the real one removed as surplus.
    #[test]
    fn where_no_other_copy_counts_one_is_confirmed_only_if_its_peer_can_tell_its_digest() {
        let told = |by: u32| verdict(peer(1), &BTreeSet::new(), &BTreeMap::from([(peer(by), 7)]));
        assert_eq!((told(1), told(2)), (Compared::Alone, Compared::Unknown));
    }

    #[test]
    fn copies_of_one_forum_take_turns_once_they_have_been_live_for_long_enough() {
        let (silent, real) = ((forum(1), peer(1)), (forum(1), peer(2)));
        let (live, began, grace) = (BTreeSet::from([silent, real]), Instant::now(), Duration::from_secs(10));
        let mut confirming = Confirming::new(Arc::default());
        assert_eq!(confirming.due(&live, began, grace), []);
        assert_eq!(confirming.due(&live, began + grace, grace), [silent, real]);
        confirming.tries(silent, began + grace);
        assert_eq!(confirming.due(&live, began + 2 * grace, grace), [real, silent]);
        confirming.tries(real, began + 2 * grace);
        assert_eq!(confirming.due(&live, began + 3 * grace, grace), [silent, real]);
    }

    #[test]
    fn a_copy_is_equal_with_the_first_that_agrees_and_differs_only_from_all() {
        let others = BTreeSet::from([peer(1), peer(2)]);
        let told = |digests: &[(u32, u8)]| {
            let digests = digests.iter().map(|(id, digest)| (peer(*id), *digest)).collect();
            verdict(peer(3), &others, &digests)
        };
        assert_eq!(told(&[(1, 7), (2, 7)]), Compared::Unknown, "it has not answered itself");
        assert_eq!(told(&[(3, 7)]), Compared::Unknown);
        assert_eq!(told(&[(3, 7), (1, 8)]), Compared::Unknown, "the other one may agree");
        assert_eq!(told(&[(3, 7), (1, 8), (2, 7)]), Compared::Equal);
        assert_eq!(told(&[(3, 7), (1, 8), (2, 8)]), Compared::Differs);
        assert_eq!(told(&[(3, 7), (4, 7)]), Compared::Unknown, "a copy that does not count says nothing");
    }
}
