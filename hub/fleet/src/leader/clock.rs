//! Sets the log's time back when the hubs' clocks return from a jump, and logs each jump.

use std::time::Duration;

use loop_proto::{
    time::spelt,
    v1::{self, command::Body},
};

use super::context::{LeaderContext, TRIED_FOR};

/// Forgotten with the lead, so each new leader logs the jumps once more.
#[derive(Default)]
pub(super) struct ClockDuty {
    logged_ms: u64,
}

impl ClockDuty {
    pub(super) async fn step(&mut self, cx: &LeaderContext) {
        let unconfirmed_ms = cx.log.read(|state| state.clock().unconfirmed_ms());
        if unconfirmed_ms > std::mem::replace(&mut self.logged_ms, unconfirmed_ms) {
            tracing::warn!(
                by = spelt(Duration::from_millis(unconfirmed_ms)),
                "the time has jumped, because the hubs were off or their clocks are wrong; retention and bans do not count \
                 that until `hubctl clock confirm`"
            );
        }
        let Some(now) = cx.log.clocks() else { return };
        if cx.log.read(|state| state.can_set_back_to(now)) {
            let set = v1::SetClock { now_ms: now.0, confirmed: false };
            match cx.log.propose(Body::SetClock(set), TRIED_FOR).await {
                Ok(()) => tracing::warn!(
                    "the hubs' clocks were ahead and have been set back, and so has the log's time"
                ),
                Err(error) => tracing::debug!(%error, "could not set the log's time back"),
            }
        }
    }
}
