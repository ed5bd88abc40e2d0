//! Tells a copy of the archive that is merely old from one whose history has diverged.
//!
//! A *history* is one line of writes. It forks if a server is recovered and the old one goes on, or if one archive is recovered twice.
//! Each side then has writes that the other lacks, and only the operator knows which of them matter.

use std::{collections::BTreeSet, fmt};

use loop_archive::has_kept;
use loop_atomjump::dates::utc;
use loop_proto::v1;
use loop_raft_store::machine::HubState;

use crate::report::listed;

pub fn position(head: &v1::ArchiveHead) -> v1::LogPosition {
    head.position.unwrap_or_default()
}

/// What `--history` calls the history that this head is part of.
pub fn name_of(head: &v1::ArchiveHead) -> String {
    format!("{}-{}", head.epoch, position(head).index)
}

/// Whether `newer` has all writes of `older`, and no recovery lies between them.
///
/// The time is compared too, because a server that was started from an old copy of its folder repeats indexes within one epoch.
pub fn continues(newer: &v1::ArchiveHead, older: &v1::ArchiveHead) -> bool {
    newer.epoch == older.epoch
        && position(older).written_index <= position(newer).index
        && position(older).written_at_ms <= position(newer).at_ms
}

/// One history, as far as its newest copy reaches.
#[derive(Default)]
pub struct History {
    pub head: v1::ArchiveHead,
    /// The peers or folders that have a copy from its last epoch.
    pub sources: BTreeSet<String>,
    /// The recoveries that have led to it. Empty if its state has not been read.
    recoveries: Vec<v1::Recovery>,
    /// Its next ids of messages, users and forums. Zero if its state has not been read.
    pub next_ids: [u64; 3],
}

impl History {
    pub fn new(head: v1::ArchiveHead, state: Option<&HubState>) -> Self {
        let Some(state) = state else { return Self { head, ..Self::default() } };
        let ids = state.ids();
        Self {
            head,
            sources: BTreeSet::new(),
            recoveries: state.archive().recoveries.clone(),
            next_ids: [ids.message, ids.user, ids.forum],
        }
    }

    /// Whether it has all writes of the copy with this head.
    pub fn contains(&self, head: &v1::ArchiveHead) -> bool {
        continues(&self.head, head) || self.recoveries.iter().any(|recovery| has_kept(recovery, head))
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.head.epoch {
            0 => write!(f, "the original server")?,
            epoch => write!(f, "the server that was recovered at {}", utc(epoch))?,
        }
        if let Some(recovery) = self.recoveries.last() {
            write!(f, " from data of {}", utc(recovery.at_ms))?;
        }
        let sources: Vec<_> = self.sources.iter().collect();
        write!(f, ", last written at {}, on {}", utc(position(&self.head).written_at_ms), listed(&sources))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A head whose last write is followed by five idle entries.
    fn head(epoch: u64, written_index: u64, written_at_ms: u64) -> v1::ArchiveHead {
        let position = v1::LogPosition {
            index: written_index + 5,
            at_ms: written_at_ms + 5,
            written_index,
            written_at_ms,
        };
        v1::ArchiveHead { epoch, position: Some(position), ..Default::default() }
    }

    #[test]
    fn a_history_contains_its_ancestors_and_nothing_else() {
        let recoveries = vec![
            v1::Recovery { epoch: 200, from_epoch: 0, from_index: 10, at_ms: 100, ..Default::default() },
            v1::Recovery { epoch: 400, from_epoch: 200, from_index: 0, at_ms: 300, ..Default::default() },
        ];
        let history = History { head: head(400, 50, 500), recoveries, ..History::default() };
        for (case, other, expected) in [
            ("a stale copy", head(400, 40, 450), true),
            ("a copy from before both recoveries", head(0, 3, 50), true),
            ("the old server has only idled since", head(0, 10, 100), true),
            ("the old server went on", head(0, 11, 100), false),
            ("a copy from before the log broke off", head(200, 20, 250), true),
            ("a copy with the lost end of the log", head(200, 30, 350), false),
            ("another recovery from the same archive", head(150, 12, 160), false),
            ("a later start from an old copy of the folder", head(400, 45, 600), false),
        ] {
            assert_eq!(history.contains(&other), expected, "{case}");
        }
    }
}
