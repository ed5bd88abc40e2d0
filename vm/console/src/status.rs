//! What `loop-peer status --json` says, and the volunteer's part in words. Never runs the peer.

use loop_peer::limits::Size;
use loop_proto::words::counted;
use serde::Deserialize;

/// The peer's status. All of it is empty if the peer cannot say.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Status {
    pub cursor: Option<u64>,
    pub forums: Option<u64>,
    pub is_short_of_disk: bool,
    pub online_ms: u64,
    pub files: u64,
    pub archive_bytes: u64,
    pub checks_passed: u64,
    pub served_bytes: u64,
    /// Whether it is safe to switch off now, in words.
    pub switch_off: Option<String>,
    pub traffic_month_bytes: u64,
    pub max_traffic_bytes: Option<u64>,
    /// Set while the peer pauses at its monthly limit.
    pub paused_until_ms: Option<u64>,
    /// Why it has no hub.
    pub trouble: Option<String>,
    /// `done` when everything is handed over.
    pub leaving: Option<String>,
    /// How far leaving has come, in words; `None`: the peer stays.
    pub leaving_text: Option<String>,
}

impl Status {
    /// What is on the disk beside so many forums.
    pub fn kept(&self, forums: Option<u64>) -> String {
        let Some(forums) = forums else { return "an unknown number of forums".to_owned() };
        let mut kept = format!("{}, {}", counted(forums, "forum"), counted(self.files, "file"));
        if self.archive_bytes > 0 {
            kept.push_str(", and the hubs' encrypted archive");
        }
        kept
    }

    /// The traffic that counts for the monthly limit.
    pub fn traffic(&self) -> String {
        let limit =
            self.max_traffic_bytes.map_or("without a limit".to_owned(), |max| format!("of {}", Size(max)));
        format!("{} this month, {limit}", Size(self.traffic_month_bytes))
    }
}
