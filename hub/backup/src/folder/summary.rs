//! Reads the few facts by which backups are listed and compared, without keeping their lists of forums in memory.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, BufReader},
    path::Path,
};

use serde::Deserialize;

use super::{CONTENTS, MissingForum, NextIds};

/// What a finished backup says about itself.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// This is the id of its group, unless its release did not note that.
    pub group: Option<u64>,
    /// The backup was begun at this Unix time.
    pub begun_at_ms: u64,
    /// The hubs' log had this many records when the backup ended.
    pub records: u64,
    /// All of its forums were verified.
    pub is_verified: bool,
    /// It has so many messages.
    pub messages: u64,
    /// This counts the forums and files, including those that other backups share.
    pub bytes: u64,
    /// These forums existed, but no peer gave a copy.
    pub missing: BTreeSet<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Stored {
    group: Option<u64>,
    begun_at_ms: u64,
    ids: NextIds,
    verified: bool,
    forums: Vec<Size>,
    missing: Vec<MissingForum>,
    files: Size,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Size {
    messages: u64,
    bytes: u64,
}

impl Summary {
    /// Reads the summary of the backup in this folder.
    pub fn read(backup: &Path) -> io::Result<Self> {
        let stored: Stored = serde_json::from_reader(BufReader::new(File::open(backup.join(CONTENTS))?))?;
        Ok(Self {
            group: stored.group,
            begun_at_ms: stored.begun_at_ms,
            records: stored.ids.next_task,
            is_verified: stored.verified,
            messages: stored.forums.iter().map(|forum| forum.messages).sum(),
            bytes: stored.forums.iter().map(|forum| forum.bytes).sum::<u64>() + stored.files.bytes,
            missing: stored.missing.iter().map(|missing| missing.forum).collect(),
        })
    }

    /// Orders the backups of one group from old to new. The log comes before the time, because a clock can be wrong.
    pub const fn age_order(&self) -> (u64, u64) {
        (self.records, self.begun_at_ms)
    }
}
