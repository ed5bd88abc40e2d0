//! Repairs forums whose serving copies lack records: compares these copies with the fingerprints of the forum's messages, fetches what
//! is missing from donors, and hides what was deleted. A complete donor is not asked: the plan lets it serve, and then its
//! copy is compared in the same way.
//!
//! Believes no donor: a row is taken if it has the message's fingerprint, which the log checks once more.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound::{Excluded, Unbounded},
    time::Duration,
};

use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError, Stale};
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId, TaskId},
    import_file::ROWS_BYTES_MAX,
    v1::{self, command},
};
use loop_raft_store::machine::{
    Donor, Forum, HubState, KnownMessages, command::REPAIRED_MAX, tombstones::Tombstones,
};
use prost::Message;
use tokio::{task::JoinSet, time::Instant};

use super::{
    context::LeaderContext,
    copy_check::{Difference, Missing, PAGE_WITHIN, difference, read_page},
    watch::Present,
};

/// How often it is looked for forums with a gap.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Forums that one look goes through; the next one goes on behind them.
const LOOKED_AT_MAX: usize = 2048;
/// Forums that are repaired at once: each has all its messages read.
const AT_ONCE: usize = 4;
/// After a repair that left something undone, the same one waits for so long, and each further time for twice as long.
const AGAIN_AFTER: Duration = Duration::from_secs(5);
const DOUBLINGS_MAX: u32 = 12;

/// One pass over one forum.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Repair {
    forum: ForumId,
    gap: TaskId,
    /// Of both, those that are connected.
    serving: Vec<PeerId>,
    donors: Vec<PeerId>,
}

/// The last pass over a forum.
struct Tried {
    repair: Repair,
    times: u32,
    /// `None`: it is under way.
    ended_at: Option<Instant>,
}

/// What this leader has tried. Dropped with the lead, which ends the passes under way.
#[derive(Default)]
pub(super) struct Repairs {
    looked_at: Option<Instant>,
    /// The forum after which the next look goes on; 0: it begins anew.
    after: u32,
    tried: BTreeMap<ForumId, Tried>,
    passes: JoinSet<ForumId>,
}

impl Repairs {
    /// Looks if it is time to, and begins what is due.
    pub(super) fn step(&mut self, cx: &LeaderContext, present: &Present) {
        let now = present.at;
        while let Some(Ok(forum)) = self.passes.try_join_next() {
            self.tried.entry(forum).and_modify(|tried| tried.ended_at = Some(now));
        }
        let waits = self.looked_at.is_some_and(|at| now.duration_since(at) < LOOK_EVERY);
        if self.passes.len() == AT_ONCE || waits && self.after == 0 {
            return;
        }
        self.looked_at = Some(now);
        for repair in cx.log.read(|state| self.look(state, present)) {
            let before = self.tried.get(&repair.forum).filter(|tried| tried.repair == repair);
            let times = before.map_or(0, |tried| tried.times + 1);
            self.tried.insert(repair.forum, Tried { repair: repair.clone(), times, ended_at: None });
            self.passes.spawn(run(cx.clone(), repair));
        }
    }

    /// The next repairs that are due, as many as may begin.
    fn look(&mut self, state: &HubState, present: &Present) -> Vec<Repair> {
        let mut due = Vec::new();
        for (looked_at, forum) in (1..).zip(state.forums_with_gap(self.after)) {
            due.extend(needed(forum, present).filter(|repair| self.may_begin(repair, present.at)));
            if looked_at == LOOKED_AT_MAX || due.len() + self.passes.len() == AT_ONCE {
                self.after = forum.id.get();
                return due;
            }
        }
        self.after = 0;
        let has_gap = |forum: &ForumId| state.forum(*forum).is_some_and(|forum| forum.gap.is_some());
        self.tried.retain(|forum, tried| tried.ended_at.is_none() || has_gap(forum));
        due
    }

    fn may_begin(&self, repair: &Repair, now: Instant) -> bool {
        let Some(tried) = self.tried.get(&repair.forum) else { return true };
        let times = if tried.repair == *repair { tried.times.min(DOUBLINGS_MAX) } else { 0 };
        tried.ended_at.is_some_and(|at| now.duration_since(at) >= AGAIN_AFTER * (1 << times))
    }
}

/// What can be done for a forum now. Also without a donor: what is missing may have been deleted since it was counted.
fn needed(forum: &Forum, present: &Present) -> Option<Repair> {
    let gap = forum.gap.as_ref()?;
    let is_here = |peer: &PeerId| present.peers.contains_key(peer);
    let donors: Vec<PeerId> = gap.donors.keys().copied().filter(is_here).collect();
    let serving: Vec<PeerId> = forum.serving().filter(is_here).collect();
    let is_replaced = donors.iter().any(|peer| forum.donor(*peer) == Some(Donor::Complete));
    (!serving.is_empty() && !is_replaced).then_some(Repair {
        forum: forum.id,
        gap: gap.record,
        serving,
        donors,
    })
}

/// Why a pass ends early.
#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error("the forum's gap has closed, or it has another one")]
    Overtaken,
    #[error("the hubs do not have the fingerprints of all its messages, so they cannot tell what is missing")]
    Unknown,
    #[error("a serving copy shows more messages than were ever written")]
    TooMany,
    #[error("a serving copy does not answer: {0}")]
    Rows(#[from] CallError),
    #[error(transparent)]
    Stale(#[from] Stale),
    #[error(transparent)]
    NotAgreed(#[from] ProposeError),
}

async fn run(cx: LeaderContext, repair: Repair) -> ForumId {
    let forum = repair.forum;
    let mut pass = Pass { cx: &cx, repair, patience: BTreeMap::new(), restored: 0, hidden: 0 };
    let outcome = pass.run().await;
    let Pass { restored, hidden, .. } = pass;
    match outcome {
        Ok(0) => tracing::info!(%forum, restored, hidden, "a forum that had a gap has all its messages"),
        Ok(missing) => {
            tracing::warn!(%forum, restored, hidden, missing, "a forum lacks messages that no connected peer has")
        }
        Err(error) => tracing::warn!(%forum, restored, hidden, %error, "could not repair a forum"),
    }
    forum
}

/// A repair under way, and how many messages it has changed.
struct Pass<'a> {
    cx: &'a LeaderContext,
    /// Without the donors that have failed to answer: they may have something still.
    repair: Repair,
    /// For how long each peer is still waited for. One that sends a row at a time would keep other forums from their turn.
    patience: BTreeMap<PeerId, Duration>,
    restored: u64,
    hidden: u64,
}

/// What is agreed about the forum at one moment.
struct Agreed {
    known: Option<KnownMessages>,
    is_covered: bool,
    /// No copy has more messages.
    messages_max: u64,
    tombstones: Tombstones,
    key: ForumKey,
}

impl Pass<'_> {
    /// Returns how many messages are still missing.
    async fn run(&mut self) -> Result<u64, Failed> {
        // Each of them: one alone could show rows that the others lack.
        let (mut missing, mut unread) = (0, Ok(()));
        for peer in self.repair.serving.clone() {
            match self.mend(peer).await {
                Ok(left) => missing = missing.max(left),
                // One bad copy does not keep the others from being mended.
                Err(error @ (Failed::Rows(_) | Failed::TooMany)) => unread = Err(error),
                Err(error) => return Err(error),
            }
        }
        unread?;
        // Nobody can say whether messages without a fingerprint are there, unless the copy has missed no record.
        let Agreed { known, is_covered, .. } = self.agreed()?;
        if !is_covered && !known.is_some_and(|known| known.is_complete()) {
            return Err(Failed::Unknown);
        }
        let (forum_id, gap_record) = (self.repair.forum.get(), self.repair.gap.get());
        let exhausted = self.repair.donors.iter().map(|peer| peer.get()).collect();
        let note = v1::NoteRepair { forum_id, gap_record, missing, exhausted };
        self.cx.log.propose(command::Body::NoteRepair(note), PROPOSE_WITHIN).await?;
        Ok(missing)
    }

    /// Goes through one serving copy. What it repairs, it repairs for all. Returns how many messages are still missing.
    async fn mend(&mut self, peer: PeerId) -> Result<u64, Failed> {
        let (mut after, mut read, mut left) = (0, 0, 0);
        while after < u32::MAX {
            let before = self.agreed()?.known;
            let (rows, last) = self.page(peer, after).await?;
            // The rows may hold what this hub has not applied yet.
            self.cx.log.fresh(Instant::now() + PAGE_WITHIN).await?;
            let Agreed { known: now, messages_max, tombstones, key, .. } = self.agreed()?;
            read += rows.len() as u64;
            if read > messages_max {
                return Err(Failed::TooMany);
            }
            let ids = rows.iter().map(|row| row.id);
            let mut deleted: BTreeSet<u32> = ids.filter(|id| tombstones.has_message(key, *id)).collect();
            let compared =
                before.zip(now).map(|(before, now)| (difference([&before, &now], &rows, (after, last)), now));
            deleted.extend(compared.iter().flat_map(|(difference, _)| &difference.deleted));
            self.hide(&Vec::from_iter(deleted)).await?;
            if let Some((Difference { missing, .. }, now)) = compared {
                left += self.restore(&now, missing).await?;
            }
            after = last;
        }
        Ok(left)
    }

    fn agreed(&self) -> Result<Agreed, Failed> {
        let agreed = self.cx.log.read(|state| {
            let forum = state.forum(self.repair.forum)?;
            let gap = forum.gap.as_ref().filter(|gap| gap.record == self.repair.gap)?;
            Some(Agreed {
                known: state.known_messages(forum.id),
                is_covered: gap.is_covered,
                tombstones: state.tombstones().clone(),
                key: forum.key,
                messages_max: forum.tasks_appended + forum.occupancy.finished_ever,
            })
        });
        agreed.ok_or(Failed::Overtaken)
    }

    /// A peer's next messages above an id, and up to which id these are all that it has.
    async fn page(&mut self, peer: PeerId, after: u32) -> Result<(Vec<v1::MessageStored>, u32), CallError> {
        let patience = self.patience.entry(peer).or_insert(PAGE_WITHIN);
        read_page(self.cx, (self.repair.forum, peer), after, patience).await
    }

    async fn hide(&mut self, deleted: &[u32]) -> Result<(), Failed> {
        for hidden in deleted.chunks(REPAIRED_MAX) {
            self.propose(Vec::new(), hidden.to_vec()).await?;
            self.hidden += hidden.len() as u64;
        }
        Ok(())
    }

    /// Asks one donor after the other for what is still missing. Returns how many messages none of them has.
    async fn restore(&mut self, known: &KnownMessages, mut missing: Missing) -> Result<u64, Failed> {
        for donor in self.repair.donors.clone() {
            let mut after = 0;
            while let Some((next, _)) = missing.range((Excluded(after), Unbounded)).next() {
                let Ok((rows, last)) = self.page(donor, next - 1).await else {
                    self.repair.donors.retain(|other| *other != donor);
                    break;
                };
                let is_missing =
                    |row: &v1::MessageStored| missing.get(&row.id) == Some(&known.fingerprint(row));
                let found: Vec<_> =
                    rows.into_iter().filter(is_missing).map(loop_atomjump::restored).collect();
                for row in &found {
                    missing.remove(&row.id);
                }
                self.restored += found.len() as u64;
                for restored in portions(found) {
                    self.propose(restored, Vec::new()).await?;
                }
                after = last;
            }
        }
        Ok(missing.len() as u64)
    }

    async fn propose(&self, restored: Vec<v1::MessageStored>, hidden: Vec<u32>) -> Result<(), ProposeError> {
        let repair = v1::RepairMessages { forum_id: self.repair.forum.get(), restored, hidden };
        self.cx.log.propose(command::Body::RepairMessages(repair), PROPOSE_WITHIN).await
    }
}

/// The rows in their order, as many together as one record holds.
fn portions(rows: Vec<v1::MessageStored>) -> Vec<Vec<v1::MessageStored>> {
    let (mut portions, mut bytes): (Vec<Vec<_>>, usize) = (Vec::new(), 0);
    for row in rows {
        let size = row.encoded_len();
        match portions.last_mut().filter(|last| last.len() < REPAIRED_MAX && bytes + size <= ROWS_BYTES_MAX) {
            Some(last) => {
                bytes += size;
                last.push(row);
            }
            None => {
                bytes = size;
                portions.push(vec![row]);
            }
        }
    }
    portions
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{command::Body, fact::Kind};
    use loop_raft_store::machine::level;

    use super::*;
    use crate::placement::balance::world::{World, forum};

    fn row(id: u32, text: &str) -> v1::MessageStored {
        let (text, status) = (text.to_owned(), v1::MessageStatus::Final.into());
        v1::MessageStored { id, forum_id: forum(1).get(), active: true, text, status, ..Default::default() }
    }

    fn store(world: &mut World, rows: &[v1::MessageStored]) -> KnownMessages {
        let rows = rows.iter().map(|row| v1::Fact { kind: Some(Kind::MessageStored(row.clone())) }).collect();
        world.apply(Body::StoreRows(v1::StoreRows { forum_id: forum(1).get(), rows, newest_record: 0 }));
        world.state.known_messages(forum(1)).unwrap()
    }

    #[test]
    fn a_page_lacks_what_is_absent_or_older_on_it_and_not_what_has_changed_since_it_was_asked_for() {
        let mut world = World::new(1);
        world.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        world.open(&[1]);
        let before = store(&mut world, &[1, 2, 3, 5, 8].map(|id| row(id, "sent")));
        let now = store(&mut world, &[row(5, "changed meanwhile"), row(6, "new")]);
        let page = [row(1, "sent"), row(3, "typ"), row(4, "deleted"), row(7, "deleted")];
        let Difference { missing, deleted } = difference([&before, &now], &page, (0, 7));
        assert_eq!((missing.into_keys().collect::<Vec<_>>(), deleted), (vec![2, 3], vec![4, 7]));
    }

    #[test]
    fn rows_are_restored_in_portions_that_fit_into_a_record() {
        let sizes = |count, bytes| {
            let rows = (0..count).map(|id| row(id, &"x".repeat(bytes))).collect();
            portions(rows).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(0, 0), [0; 0]);
        assert_eq!(sizes(600, 0), [REPAIRED_MAX, 88]);
        assert_eq!(sizes(7, 15 << 10), [3, 3, 1]);
    }
}
