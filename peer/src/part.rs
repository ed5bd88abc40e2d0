//! A volunteer's part, as `loop-peer status` shows it: what their peer keeps and has given, and whether they may switch it off.

use std::{fs, path::Path, time::Duration};

use loop_peer::{
    contribution::{Contribution, MonthlyTraffic, Request},
    limits::Size,
};
use loop_proto::{time::spelt, words::counted};
use serde_json::{Value, json};

use crate::review::{self, Stage};

pub struct Part {
    given: Contribution,
    files: u64,
    traffic: MonthlyTraffic,
    runs: bool,
    /// `None`: unknown.
    is_safe: Option<bool>,
    switch_off: String,
    leaving: Option<(Stage, String)>,
}

impl Part {
    /// Asks the hubs, unless their last answer is at most `max_age` old.
    pub fn read(dir: &Path, monthly_bytes: u64, max_age: Duration, runs: bool, now_ms: u64) -> Self {
        let (is_safe, switch_off) =
            review::switch_off(dir, review::ask(dir, Request::Review, max_age).as_ref());
        // Only now, because the peer writes its totals with the answer.
        let given = Contribution::load(dir);
        let entries = fs::read_dir(dir.join("content")).into_iter().flatten().flatten();
        let files = entries.filter(|entry| entry.path().extension().is_none()).count() as u64;
        let leaving =
            given.review().and_then(|review| review::leaving(dir, &review)).map(|last| match is_safe {
                Some(_) => last,
                // The operator may have cancelled it since.
                None => (Stage::Unknown, "only the hubs can say how far the handover is".to_owned()),
            });
        let traffic = given.traffic_at(now_ms, runs, monthly_bytes);
        Self { given, files, traffic, runs, is_safe, switch_off, leaving }
    }

    /// Each with its label.
    pub fn rows(&self) -> impl Iterator<Item = (&'static str, String)> {
        let Contribution { online_ms, checks_passed, served_bytes, file_bytes, archive_bytes, .. } =
            self.given;
        let archive = match archive_bytes {
            0 => "none".to_owned(),
            bytes => {
                format!("{}: an encrypted copy of the server, which only its operator can read", Size(bytes))
            }
        };
        let rows = [
            ("images", format!("{}, {}", counted(self.files, "file"), Size(file_bytes))),
            ("archive", archive),
            ("online", format!("{} in all", spelt(Duration::from_millis(online_ms)))),
            (
                "checks",
                format!("{checks_passed} passed, in which its copy of a forum equalled another peer's"),
            ),
            ("served", format!("{} of messages, images and copies", Size(served_bytes))),
            ("switch off", self.switch_off.clone()),
        ];
        rows.into_iter().chain(self.leaving.clone().map(|(_, text)| ("leaving", text)))
    }

    /// This month's traffic.
    pub fn month(&self) -> String {
        let (used, limit) = (Size(self.traffic.bytes), Size(self.traffic.limit));
        match self.traffic.warning().filter(|_| !self.traffic.is_spent()) {
            Some(warning) => warning,
            None if limit.0 == 0 => format!("{used} of traffic, without a limit (--max-traffic)"),
            None => format!("{used} of traffic, of at most {limit} (--max-traffic)"),
        }
    }

    /// Adds its fields to the JSON of the status.
    pub fn add_to(&self, status: &mut Value) {
        let (given, traffic, (stage, leaving)) = (&self.given, self.traffic, self.leaving.clone().unzip());
        for (name, value) in [
            ("online_ms", json!(given.online_ms)),
            ("files", json!(self.files)),
            ("file_bytes", json!(given.file_bytes)),
            ("archive_bytes", json!(given.archive_bytes)),
            ("checks_passed", json!(given.checks_passed)),
            ("served_bytes", json!(given.served_bytes)),
            ("safe_to_switch_off", json!(self.is_safe)),
            ("switch_off", json!(self.switch_off)),
            ("traffic_month_bytes", json!(traffic.bytes)),
            ("max_traffic_bytes", json!((traffic.limit > 0).then_some(traffic.limit))),
            ("paused_until_ms", json!((self.runs && traffic.is_spent()).then_some(traffic.ends_at_ms))),
            ("leaving", json!(stage)),
            ("leaving_text", json!(leaving)),
        ] {
            status[name] = value;
        }
    }
}
