//! The hubs' time, and its jumps.

use std::time::{Duration, UNIX_EPOCH};

use loop_proto::{time::LAST_SECOND, v1};
use serde::Serialize;

use super::{super::table::Width, View, long};

view! {
    /// What `hubctl clock` shows.
    #[derive(Debug, Serialize)]
    pub struct ClockView from reply: v1::ClockReply {
        clocks_ms: u64,
        log_ms: u64,
        unconfirmed_ms: u64,
    }
}

fn date(at_ms: u64) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs((at_ms / 1000).min(LAST_SECOND)))
}

impl ClockView {
    /// What a confirmation means.
    pub fn warning(&self) -> String {
        format!(
            "By the hubs' clocks it is {}. Check that against another clock: messages that have expired by then are erased for good.",
            date(self.clocks_ms)
        )
    }
}

impl View for ClockView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let jumps = match self.unconfirmed_ms {
            0 => "none".to_owned(),
            ms => format!("{} that retention and bans do not count until `hubctl clock confirm`", long(ms)),
        };
        format!("clocks  {}\nlog     {}\njumps   {jumps}\n", date(self.clocks_ms), date(self.log_ms))
    }
}
