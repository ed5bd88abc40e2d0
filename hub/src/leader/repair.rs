//! Repairs forums whose serving copies lack records: compares these copies with the fingerprints of the forum's messages, fetches what
//! is missing from donors, and hides what was deleted. A complete donor needs none of this: the plan lets it serve.
//!
//! Believes no donor: a row is taken if it has the message's fingerprint, which the log checks once more.

use std::{collections::BTreeMap, time::Duration};

use loop_hub_edge::gateway::CallError;
use loop_proto::{
    ids::{ForumId, PeerId, TaskId},
    import_file::ROWS_BYTES_MAX,
    v1::{self, command},
};
use loop_raft_store::machine::{Donor, Fingerprint, Forum, HubState, KnownMessages, command::REPAIRED_MAX};
use prost::Message;
use tokio::{task::JoinSet, time::Instant};

use super::{context::LeaderContext, watch::Present};
use crate::log::{PROPOSE_WITHIN, ProposeError, Stale};

/// How often it is looked for forums with a gap.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Forums that one look goes through; the next one goes on behind them.
const LOOKED_AT_MAX: usize = 2048;
/// Forums that are repaired at once: each has all its messages read.
const AT_ONCE: usize = 4;
/// How long a page of rows may take.
const PAGE_WITHIN: Duration = Duration::from_secs(10);
/// After a repair that left something undone, the same one waits for so long, and each further time for twice as long.
const AGAIN_AFTER: Duration = Duration::from_secs(5);
const DOUBLINGS_MAX: u32 = 9;

/// One pass over one forum.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Repair {
    forum: ForumId,
    gap: TaskId,
    /// Those that are connected.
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

/// The repair that may get a forum further: its messages were not counted yet, or a donor is there.
fn needed(forum: &Forum, present: &Present) -> Option<Repair> {
    let gap = forum.gap.as_ref()?;
    let is_here = |peer: &PeerId| present.peers.contains_key(peer);
    let donors: Vec<PeerId> = gap.donors.keys().copied().filter(is_here).collect();
    let is_replaced = donors.iter().any(|peer| forum.donor(*peer) == Some(Donor::Complete));
    let can_help = gap.missing.is_none() || !donors.is_empty();
    let is_served = forum.serving().any(|peer| is_here(&peer));
    (can_help && is_served && !is_replaced).then_some(Repair { forum: forum.id, gap: gap.record, donors })
}

/// Why a pass ends early.
#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error("the hubs have no fingerprints of this forum, or it has another gap by now")]
    Unknown,
    #[error("a serving copy shows more messages than were ever written")]
    TooMany,
    #[error("no serving copy answers: {0}")]
    Rows(#[from] CallError),
    #[error(transparent)]
    Stale(#[from] Stale),
    #[error(transparent)]
    NotAgreed(#[from] ProposeError),
}

async fn run(cx: LeaderContext, repair: Repair) -> ForumId {
    let forum = repair.forum;
    let mut pass = Pass { cx: &cx, repair, restored: 0, hidden: 0, missing: 0 };
    let outcome = pass.run().await;
    let Pass { restored, hidden, missing, .. } = pass;
    match outcome {
        Ok(()) if missing == 0 => tracing::info!(%forum, restored, hidden, "repaired a forum"),
        Ok(()) => {
            tracing::warn!(%forum, restored, hidden, missing, "a forum lacks messages that no connected peer has")
        }
        Err(error) => tracing::warn!(%forum, restored, hidden, %error, "could not repair a forum"),
    }
    forum
}

/// A repair under way, and how many messages it has met of each kind.
struct Pass<'a> {
    cx: &'a LeaderContext,
    /// Without the donors that have failed to answer: they may have something still.
    repair: Repair,
    restored: u64,
    hidden: u64,
    missing: u64,
}

/// What is agreed about the forum at one moment.
struct Agreed {
    known: KnownMessages,
    serving: Vec<PeerId>,
    /// No copy has more messages.
    messages_max: u64,
}

impl Pass<'_> {
    async fn run(&mut self) -> Result<(), Failed> {
        let (mut after, mut read) = (0, 0);
        let known = loop {
            let before = self.agreed()?;
            let (rows, is_last) = self.page(before.serving, after).await?;
            // The rows may hold what this hub has not applied yet.
            self.cx.log.fresh(Instant::now() + PAGE_WITHIN).await?;
            let now = self.agreed()?;
            read += rows.len() as u64;
            if read > now.messages_max {
                return Err(Failed::TooMany);
            }
            let last = rows.last().filter(|_| !is_last).map_or(u32::MAX, |row| row.id);
            let Difference { missing, deleted } =
                difference([&before.known, &now.known], &rows, (after, last));
            self.hide(&deleted).await?;
            self.restore(&now.known, missing).await?;
            if last == u32::MAX {
                break now.known;
            }
            after = last;
        };
        // Of messages without a fingerprint nobody can say whether they are missing, so the gap and its donors stay.
        if !known.is_complete() {
            return Err(Failed::Unknown);
        }
        let note = v1::NoteRepair {
            forum_id: self.repair.forum.get(),
            gap_record: self.repair.gap.get(),
            missing: self.missing,
            exhausted: self.repair.donors.iter().map(|peer| peer.get()).collect(),
        };
        Ok(self.cx.log.propose(command::Body::NoteRepair(note), PROPOSE_WITHIN).await?)
    }

    fn agreed(&self) -> Result<Agreed, Failed> {
        let agreed = self.cx.log.read(|state| {
            let forum = state.forum(self.repair.forum)?;
            forum.gap.as_ref().filter(|gap| gap.record == self.repair.gap)?;
            Some(Agreed {
                known: state.known_messages(forum.id)?,
                serving: forum.serving().collect(),
                messages_max: forum.tasks_appended + forum.occupancy.finished_ever,
            })
        });
        agreed.ok_or(Failed::Unknown)
    }

    async fn page(&self, of: Vec<PeerId>, after: u32) -> Result<(Vec<v1::MessageStored>, bool), CallError> {
        self.cx.windows.unverified_above(of, self.repair.forum, after, Instant::now() + PAGE_WITHIN).await
    }

    async fn hide(&mut self, deleted: &[u32]) -> Result<(), Failed> {
        for hidden in deleted.chunks(REPAIRED_MAX) {
            self.propose(Vec::new(), hidden.to_vec()).await?;
            self.hidden += hidden.len() as u64;
        }
        Ok(())
    }

    /// Asks one donor after the other for what is still missing.
    async fn restore(&mut self, known: &KnownMessages, mut missing: Missing) -> Result<(), Failed> {
        for donor in self.repair.donors.clone() {
            let mut after = 0;
            while let Some((next, _)) = missing.range(after + 1..).next() {
                let Ok((rows, is_last)) = self.page(vec![donor], next - 1).await else {
                    self.repair.donors.retain(|other| *other != donor);
                    break;
                };
                let last = rows.last().filter(|_| !is_last).map_or(u32::MAX, |row| row.id);
                let is_missing =
                    |row: &v1::MessageStored| missing.get(&row.id) == Some(&known.fingerprint(row));
                let found: Vec<_> =
                    rows.into_iter().filter(is_missing).map(loop_atomjump::restored).collect();
                for row in &found {
                    missing.remove(&row.id);
                }
                for restored in portions(found) {
                    let count = restored.len() as u64;
                    self.propose(restored, Vec::new()).await?;
                    self.restored += count;
                }
                if last == u32::MAX {
                    break;
                }
                after = last;
            }
        }
        self.missing += missing.len() as u64;
        Ok(())
    }

    async fn propose(&self, restored: Vec<v1::MessageStored>, hidden: Vec<u32>) -> Result<(), ProposeError> {
        let repair = v1::RepairMessages { forum_id: self.repair.forum.get(), restored, hidden };
        self.cx.log.propose(command::Body::RepairMessages(repair), PROPOSE_WITHIN).await
    }
}

/// Messages by id, with what they must be.
type Missing = BTreeMap<u32, Fingerprint>;

/// How a page of a serving copy differs from what was written.
#[derive(Debug, PartialEq, Eq)]
struct Difference {
    /// It lacks these, or has an earlier version.
    missing: Missing,
    /// It still shows these.
    deleted: Vec<u32>,
}

/// Compares the messages above id `after` and up to `last` with what was known before and after they were read. One that has changed
/// meanwhile is left out: the log brings it to every copy.
fn difference(
    known: [&KnownMessages; 2],
    rows: &[v1::MessageStored],
    (after, last): (u32, u32),
) -> Difference {
    let in_range =
        |known: &KnownMessages| known.with_ids(after + 1..=last).map(|one| (one.id, *one)).collect();
    let [before, mut missing]: [Missing; 2] = known.map(in_range);
    let is_gone = |id: &u32| known[1].is_complete() && !missing.contains_key(id) && !before.contains_key(id);
    let deleted = rows.iter().map(|row| row.id).filter(is_gone).collect();
    missing.retain(|id, now| before.get(id) == Some(now));
    for row in rows {
        if missing.get(&row.id) == Some(&known[1].fingerprint(row)) {
            missing.remove(&row.id);
        }
    }
    Difference { missing, deleted }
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
    use crate::placement::balance::tests::{World, forum};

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
