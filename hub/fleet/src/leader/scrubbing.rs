//! Begins a scrub when one is due, and has the retained records redacted. Hubs and peers then see to their own files.

use std::time::Duration;

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::v1::{self, erasure_step::Step};
use loop_raft_store::machine::redaction::{self, REDACTIONS_MAX};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::context::LeaderContext;

/// Between two commands, the log is left to others for so many times as long as one has taken, and at most for [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 4;
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Untrusted peers scrub what was confined or encrypted once nothing has been taken from them for so long. Anybody can cause that with a
/// password, so such a scrub keeps a distance from the one before.
const QUIET: Duration = Duration::from_secs(8);
const APART: Duration = Duration::from_secs(600);

/// What this leader is at. Dropped with the lead; the next leader plans anew.
#[derive(Default)]
pub(super) struct Scrubbing {
    job: JoinSet<Option<()>>,
    /// When it has last begun a scrub of what was confined.
    hurried_at: Option<Instant>,
    /// The log's time of the last rewrite of old rows that no scrub covers, and when this leader has first seen it.
    rewritten: Option<(u64, Instant)>,
}

impl Scrubbing {
    /// `withdrawn_at`: when something was last taken from an untrusted peer.
    pub(super) fn step(&mut self, cx: &LeaderContext, withdrawn_at: Option<Instant>) {
        self.job.try_join_next();
        let withdrawn_at = withdrawn_at.max(self.rewritten_at(cx));
        let now_ms = cx.log.monotonic_now().0;
        let is_urgent = withdrawn_at > self.hurried_at
            && withdrawn_at.is_some_and(|at| at.elapsed() >= QUIET)
            && self.hurried_at.is_none_or(|at| at.elapsed() >= APART);
        let is_due = cx.log.read(|state| {
            let scrub = state.scrub()?;
            // The last third is for the peers, which take turns.
            let next_ms = scrub.as_of_ms.max(scrub.since_ms) + state.bounds().erase_within_ms / 3 * 2;
            let is_under_way = scrub.as_of_ms != 0 && !scrub.redacted;
            (is_under_way || is_urgent || now_ms >= next_ms).then_some(is_under_way)
        });
        if let Some(is_under_way) = is_due.filter(|_| self.job.is_empty()) {
            if is_urgent && !is_under_way {
                self.hurried_at = Some(Instant::now());
            }
            self.job.spawn(run(cx.clone(), (!is_under_way).then_some(v1::BeginScrub { urgent: is_urgent })));
        }
    }

    /// Returns when old rows were last stored again, unless a scrub has begun since.
    fn rewritten_at(&mut self, cx: &LeaderContext) -> Option<Instant> {
        let at_ms = cx.log.read(|state| {
            let at_ms = state.old_plaintext().rewritten_at_ms;
            (at_ms > state.scrub()?.as_of_ms).then_some(at_ms)
        })?;
        // A scrub that was proposed since then has failed to begin, so the rewrite counts as new.
        self.rewritten.take_if(|(seen_ms, seen_at)| *seen_ms != at_ms || Some(*seen_at) <= self.hurried_at);
        Some(self.rewritten.get_or_insert_with(|| (at_ms, Instant::now())).1)
    }
}

/// `None`: it is tried again.
async fn run(cx: LeaderContext, begin: Option<v1::BeginScrub>) -> Option<()> {
    if let Some(begin) = begin {
        cx.log.propose(Step::Begin(begin), PROPOSE_WITHIN).await.ok()?;
    }
    cx.log.fresh(cx.log.deadline(PROPOSE_WITHIN)).await.ok()?;
    let (state, _) = cx.log.state().copy();
    let &v1::Scrub { as_of_ms, through_record, .. } = state.scrub().filter(|scrub| !scrub.redacted)?;
    let look = move || (redaction::plan(&state, through_record), redaction::ended_sessions(&state));
    let (mut plan, mut ended) = cx.work.run(look).await.ok()?;
    loop {
        // From the end, which has the oldest records.
        let records = plan.split_off(plan.len().saturating_sub(REDACTIONS_MAX));
        let sessions = ended.split_off(ended.len().saturating_sub(REDACTIONS_MAX));
        let (last, begun) = (plan.is_empty() && ended.is_empty(), Instant::now());
        cx.log
            .propose(Step::Redact(v1::RedactRecords { as_of_ms, records, last, sessions }), PROPOSE_WITHIN)
            .await
            .ok()?;
        if last {
            return Some(());
        }
        sleep((begun.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
    }
}
