//! What the group agrees on about itself: its bounds, and the feature level that it uses.

use loop_proto::{ids::RequestId, v1::RejectionCode};

use super::{
    super::{
        bounds::LOG_BUDGETS_FOR_WORK, command::SetBounds, evolve::Change, settable::Settable, state::HubState,
    },
    decision::{Decided, Decision, rejection},
};

pub(super) fn set_bounds(state: &HubState, command: &SetBounds) -> Decided {
    if command.founding && state.founded {
        return Ok(Decision::done(Vec::new()));
    }
    let mut bounds = state.bounds;
    for (bound, value) in &command.changes {
        let works = state.nearest_bound(bound, *value);
        if works != *value {
            return Err(rejection(RejectionCode::BadBound, bound.number.into(), works));
        }
        bound.set(&mut bounds, *value);
    }
    let founded = command.founding.then_some(Change::Founded);
    Ok(Decision::done(std::iter::once(Change::BoundsSet(bounds)).chain(founded).collect()))
}

/// A level that the group has left behind changes nothing.
pub(super) fn raise_level(state: &HubState, proposal: RequestId, to: u32) -> Decision {
    let changes = if to > state.level { vec![Change::LevelRaised { to, proposal }] } else { Vec::new() };
    Decision::done(changes)
}

impl HubState {
    /// The value next to `value` that works for a bound now: within its range, and not below what is kept already. What is
    /// above a bound goes with the next command, all of it, so that must never be much; the log alone shrinks by steps.
    pub fn nearest_bound(&self, bound: &Settable, value: u64) -> u64 {
        let counts = self.counts();
        let kept = match bound.name {
            "forums" => counts.forums as u64,
            "peers" => counts.peers as u64,
            // One more than there are: at the limit nobody could write.
            "records" => (counts.records as u64 + 1).div_ceil(LOG_BUDGETS_FOR_WORK),
            "records-bytes" => (counts.records_bytes + 1).div_ceil(LOG_BUDGETS_FOR_WORK),
            "open-tasks" => counts.open_tasks as u64,
            "open-tasks-bytes" => counts.open_tasks_bytes,
            "moves" => counts.invitations_open as u64,
            "sessions" => counts.sessions as u64,
            "sessions-bytes" => counts.sessions_bytes,
            "receipts" => counts.receipts as u64,
            "receipts-bytes" => counts.receipts_bytes,
            "typing" => counts.open_messages as u64,
            "images" => counts.uploads as u64,
            "sites" => self.sites.all().len() as u64,
            "sites-bytes" => self.sites.bytes(),
            "accounts" => counts.accounts as u64,
            "fingerprints" => counts.known_messages as u64,
            "published-files" => counts.content_files as u64,
            _ => 0,
        };
        value.clamp(bound.least.max(kept).min(bound.most), bound.most)
    }
}
