//! What a volunteer has given, and what the hubs last said depends on their peer. It is kept in the same file as the [`crate::standing`].
//!
//! `loop-peer status` and `leave` ask the hubs through the running peer, which has the connection: they leave an empty file in the data
//! folder, and find the answer here.

use std::{fs, io, path::Path};

use loop_proto::v1;
use prost::Message;
use serde::{Deserialize, Serialize};

use crate::limits::Limits;
pub use crate::traffic::MonthlyTraffic;

pub(crate) const FILE: &str = "standing.json";

/// The totals are of all runs in a data folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Contribution {
    /// Time connected to a hub.
    pub online_ms: u64,
    /// Comparisons in which its copy of a forum has equalled another peer's.
    pub checks_passed: u64,
    /// Bytes of messages, files and copies that it has given to hubs.
    pub served_bytes: u64,
    /// Bytes of published files and images on its disk.
    pub file_bytes: u64,
    /// Bytes of the encrypted archive on its disk.
    pub archive_bytes: u64,
    /// As of the last time that the file was written.
    pub traffic: MonthlyTraffic,
    /// The `--max-disk` of the last run; `None`: its release did not note that.
    pub(crate) max_disk_bytes: Option<u64>,
    /// What the last run was told to keep free of the disk.
    pub(crate) min_free_bytes: Option<u64>,
    /// What images and files could take in the last run.
    pub(crate) max_file_bytes: Option<u64>,
    /// The last answer, encoded.
    pub(crate) review: Option<Vec<u8>>,
}

impl Contribution {
    /// What the last peer of the data folder `dir` has written.
    pub fn load(dir: &Path) -> Self {
        fs::read(dir.join(FILE)).ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }

    /// The hubs' last answer.
    pub fn review(&self) -> Option<v1::Review> {
        v1::Review::decode(self.review.as_deref()?).ok()
    }

    /// The limits of the disk that are in force: those with which the peer was started if it `runs`, and else the `configured` ones.
    pub fn disk_limits(&self, runs: bool, configured: Limits) -> Limits {
        match self.max_disk_bytes.filter(|_| runs) {
            Some(disk_bytes) => Limits { disk_bytes, free_bytes: self.min_free_bytes, ..configured },
            None => configured,
        }
    }

    /// Returns the limit of images and files that is in force, by the same rule.
    pub fn file_limit(&self, runs: bool, configured: u64) -> u64 {
        self.max_file_bytes.filter(|_| runs).unwrap_or(configured)
    }

    /// This month's traffic. A peer that `runs` has the limit with which it was started, and else the `configured` one counts.
    pub fn traffic_at(&self, now_ms: u64, runs: bool, configured: u64) -> MonthlyTraffic {
        MonthlyTraffic {
            limit: if runs { self.traffic.limit } else { configured },
            ..self.traffic.at(now_ms)
        }
    }
}

/// What a running peer is to ask of its hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// What depends on it.
    Review,
    /// To be drained, and then the same.
    Leave,
}

impl Request {
    /// Leaves it for the peer of the data folder `dir`.
    pub fn post(self, dir: &Path) -> io::Result<()> {
        match fs::File::create_new(dir.join(self.file())) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    }

    /// Takes it away, and returns whether it was there.
    pub fn take(self, dir: &Path) -> bool {
        fs::remove_file(dir.join(self.file())).is_ok()
    }

    const fn file(self) -> &'static str {
        match self {
            Self::Review => "request-review",
            Self::Leave => "request-leave",
        }
    }
}
