//! Decides whether a hub's log is complete, and what a recovery continues from. It reads no files.

use crate::site_notes::Moment;

/// What the log's own files say about its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Log {
    /// It has all that it has acknowledged. It may still be an old copy.
    Whole,
    /// Entries are missing between the snapshot and the last acknowledged one.
    Broken,
    /// Nothing says where it ended, so any number of entries may be missing.
    EndUnknown,
}

impl Log {
    /// `entries` are the indexes that could be read, in order. Each end is the index after the last entry.
    pub fn judge(snapshot_end: u64, entries: &[u64], acknowledged_end: Option<u64>) -> Self {
        let end = entries.last().map_or(0, |last| last + 1).max(acknowledged_end.unwrap_or(0));
        if !entries.iter().copied().filter(|index| *index >= snapshot_end).eq(snapshot_end..end) {
            Self::Broken
        } else if end < snapshot_end || end > 0 && acknowledged_end.is_none() {
            Self::EndUnknown
        } else {
            Self::Whole
        }
    }
}

/// How far each source reaches.
#[derive(Clone, Copy, Debug)]
pub struct Evidence {
    pub log: Log,
    /// The state from the hub's snapshot and log; `None`: nothing of it is left.
    pub own: Option<Moment>,
    /// The most advanced of the peers' folders, of which the anchor's is one.
    pub peers: Moment,
    pub backup: Option<Moment>,
    /// The backup says that it is of this group. Another group's records prove nothing about this log.
    pub is_own_backup: bool,
}

/// What a recovery continues from. All but the first report a loss, and make the ids jump.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plan {
    /// The hub's state, which lacks nothing.
    Keep,
    /// The hub's state, brought up to date with the peers.
    Advance,
    /// The backup, or an empty state without one, brought up to date with the peers.
    Restore,
}

impl Evidence {
    pub fn plan(self) -> Plan {
        let Some(own) = self.own else { return Plan::Restore };
        // The log's time stands still on an idle server, so a later time alone shows no loss.
        let backup_has_more =
            self.is_own_backup && self.backup.is_some_and(|backup| backup.record > own.record);
        if self.log == Log::Whole && self.peers <= own && !backup_has_more {
            Plan::Keep
        } else if self.backup > Some(own) {
            Plan::Restore
        } else {
            Plan::Advance
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Log::*, Plan::*, *};

    #[test]
    fn a_log_is_whole_only_if_its_mark_proves_it() {
        for (case, snapshot_end, entries, mark, expected) in [
            ("a new folder", 0, &[][..], None, Whole),
            ("no snapshot yet", 0, &[0, 1], Some(2), Whole),
            ("entries around the snapshot", 5, &[4, 5, 6], Some(7), Whole),
            ("all is in the snapshot", 5, &[], Some(5), Whole),
            ("the mark lags after a power cut", 5, &[4, 5, 6], Some(3), Whole),
            ("a hole that the snapshot covers", 5, &[2, 5], Some(6), Whole),
            ("a hole after it", 5, &[5, 7], Some(8), Broken),
            ("the end is cut off", 5, &[5], Some(7), Broken),
            ("only the mark is left", 5, &[], Some(7), Broken),
            ("the snapshot is gone", 0, &[5, 6], Some(7), Broken),
            ("the log is gone", 5, &[], None, EndUnknown),
            ("a start has made an empty one", 5, &[], Some(0), EndUnknown),
            ("a copy from before the snapshot", 5, &[0, 1], Some(2), EndUnknown),
            ("the mark is gone", 5, &[5, 6], None, EndUnknown),
        ] {
            assert_eq!(Log::judge(snapshot_end, entries, mark), expected, "{case}");
        }
    }

    #[test]
    fn every_source_counts() {
        let at = |record, at_ms| Moment { record, at_ms };
        let intact = Evidence {
            log: Whole,
            own: Some(at(10, 50)),
            peers: at(10, 0),
            backup: None,
            is_own_backup: true,
        };
        let snapshot = Evidence { log: EndUnknown, peers: at(0, 0), ..intact };
        for (evidence, expected) in [
            (intact, Keep),
            (Evidence { peers: at(0, 0), backup: Some(at(9, 40)), ..intact }, Keep),
            (Evidence { backup: Some(at(10, 60)), ..intact }, Keep),
            (Evidence { backup: Some(at(99, 60)), is_own_backup: false, ..intact }, Keep),
            (Evidence { backup: Some(at(11, 40)), ..intact }, Restore),
            (Evidence { peers: at(11, 0), ..intact }, Advance),
            (Evidence { peers: at(10, 51), ..intact }, Advance),
            (Evidence { log: Broken, ..intact }, Advance),
            (Evidence { own: None, ..intact }, Restore),
            (snapshot, Advance),
            (Evidence { backup: Some(at(9, 99)), ..snapshot }, Advance),
            (Evidence { backup: Some(at(10, 60)), ..snapshot }, Restore),
            (Evidence { backup: Some(at(11, 60)), peers: at(12, 0), ..snapshot }, Restore),
        ] {
            assert_eq!(evidence.plan(), expected, "{evidence:?}");
        }
    }
}
