//! What the operator must know when the log's time has parted from the hubs' clocks.

use std::time::Duration;

use loop_proto::{
    ids::HubTime,
    problems::{Kind, Urgency},
    time::spelt,
    v1,
};
use loop_raft_store::machine::HubState;

use super::findings::Report;

/// Shorter jumps are restarts. They delay what expires by less than anybody minds.
const REPORTED_FROM_MS: u64 = 3_600_000;

/// `clocks` is the time by most hubs' clocks.
pub(super) fn add_to(report: &mut Report, state: &HubState, clocks: HubTime) {
    let long = |ms| spelt(Duration::from_millis(ms));
    if state.is_ahead_of(clocks) && !state.can_set_back_to(clocks) {
        let problem = format!(
            "the clock is {} behind the time of the newest messages, so new dates and single sign-on are wrong: set it, by NTP say. \
             If it is right now and was wrong before, run `hubctl clock confirm`",
            long(state.now().0 - clocks.0)
        );
        report.add([Kind::ClockWrong.problem(problem).with_urgency(Urgency::Urgent)]);
    } else if state.clock().longest_jump_ms() >= REPORTED_FROM_MS {
        let jump = format!(
            "the time has jumped by {}, because the server was off or its clock is wrong. Messages and bans do not expire for that \
             time: set the clock, or run `hubctl clock confirm` if it is right",
            long(state.clock().unconfirmed_ms())
        );
        // Without retention, only bans last longer, and a server that is off at night needs no operator each morning.
        if state.sites().retaining().any(|scope| state.sites().retention(scope) != v1::Retention::default()) {
            report.add([Kind::ClockWrong.problem(jump)]);
        } else {
            report.note([jump]);
        }
    }
}
