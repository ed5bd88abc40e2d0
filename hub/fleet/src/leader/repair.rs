//! Repairs forums whose serving copies lack records: compares these copies with the fingerprints of the forum's messages, fetches what
//! is missing from donors, and hides what was deleted. A complete donor is not asked: the plan lets it serve, and then its
//! copy is compared in the same way.

use std::{collections::BTreeMap, time::Duration};

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::backoff::Backoff;
use loop_proto::{
    ids::{ForumId, PeerId, TaskId},
    v1::{self, command},
};
use loop_raft_store::machine::{Donor, Forum, HubState};
use tokio::{task::JoinSet, time::Instant};

use super::{context::LeaderContext, watch::Present};
use crate::integrity::{CheckError, Checker};

/// How often it is looked for forums with a gap.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Forums that one look goes through; the next one goes on behind them.
const LOOKED_AT_MAX: usize = 2048;
/// Forums that are repaired at once: each has all its messages read.
const AT_ONCE: usize = 4;
/// After a repair that left something undone, the same one waits for so long, and each further time for twice as long.
const AGAIN: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(5 << 12));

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
        let times = if tried.repair == *repair { tried.times } else { 0 };
        tried.ended_at.is_some_and(|at| now.duration_since(at) >= AGAIN.after(times.saturating_add(1)))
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
    #[error(transparent)]
    Check(#[from] CheckError),
}

async fn run(cx: LeaderContext, repair: Repair) -> ForumId {
    let forum = repair.forum;
    match pass(&cx, repair).await {
        Ok(0) => tracing::info!(%forum, "a forum that had a gap has all its messages"),
        Ok(missing) => tracing::warn!(%forum, missing, "a forum lacks messages that no connected peer has"),
        Err(error) => tracing::warn!(%forum, %error, "could not repair a forum"),
    }
    forum
}

/// Returns how many messages are still missing.
async fn pass(cx: &LeaderContext, repair: Repair) -> Result<u64, Failed> {
    let Repair { forum, gap, serving, mut donors } = repair;
    let mut checker = Checker::new(&cx.log, &cx.mesh, forum);
    // Each of them: one alone could show rows that the others lack.
    let (mut missing, mut unread) = (0, Ok(()));
    for peer in serving {
        match checker.repair(peer, &mut donors).await {
            Ok(report) => missing = missing.max(report.lost),
            // One bad copy does not keep the others from being mended.
            Err(error @ CheckError::Unreadable(_)) => unread = Err(error),
            Err(error) => return Err(error.into()),
        }
    }
    unread?;
    // Nobody can say whether messages without a fingerprint are there, unless the copy has missed no record.
    let is_known = cx.log.read(|state| {
        let open = state.forum(forum)?.gap.as_ref().filter(|open| open.record == gap)?;
        Some(open.is_covered || state.known_messages(forum).is_some_and(|known| known.is_complete()))
    });
    if !is_known.ok_or(Failed::Overtaken)? {
        return Err(Failed::Unknown);
    }
    if missing == 0 {
        cx.mesh.presence.witnesses.forget(forum);
    } else if let Some(witnesses) = cx.mesh.presence.witnesses.of(forum) {
        // A witness keeps its copy while a donor that may agree with it has not been asked.
        let all_donors = cx.log.read(|state| Some(state.forum(forum)?.gap.as_ref()?.donors.len()));
        if all_donors > Some(donors.len()) {
            donors.retain(|peer| !witnesses.peers.contains(peer));
        }
    }
    // Donors that failed to answer have left the list, because they may still have something.
    let exhausted = donors.iter().map(|peer| peer.get()).collect();
    let note = v1::NoteRepair { forum_id: forum.get(), gap_record: gap.get(), missing, exhausted };
    cx.log.propose(command::Body::NoteRepair(note), PROPOSE_WITHIN).await.map_err(CheckError::from)?;
    Ok(missing)
}
