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

/// What this leader is at. Dropped with the lead; the next leader plans anew.
#[derive(Default)]
pub(super) struct Scrubbing(JoinSet<Option<()>>);

impl Scrubbing {
    pub(super) fn step(&mut self, cx: &LeaderContext) {
        self.0.try_join_next();
        let now_ms = cx.log.monotonic_now().0;
        let is_due = cx.log.read(|state| {
            let scrub = state.scrub()?;
            // The last third is for the peers, which take turns.
            let next_ms = scrub.as_of_ms.max(scrub.since_ms) + state.bounds().erase_within_ms / 3 * 2;
            let is_under_way = scrub.as_of_ms != 0 && !scrub.redacted;
            (is_under_way || now_ms >= next_ms).then_some(is_under_way)
        });
        if let Some(is_under_way) = is_due.filter(|_| self.0.is_empty()) {
            self.0.spawn(run(cx.clone(), is_under_way));
        }
    }
}

/// `None`: it is tried again.
async fn run(cx: LeaderContext, is_under_way: bool) -> Option<()> {
    if !is_under_way {
        cx.log.propose(Step::Begin(v1::BeginScrub { urgent: false }), PROPOSE_WITHIN).await.ok()?;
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
