//! Decides what it means that the anchor lacks a forum or an image of an older state: it was deleted, or evicted to other peers.

use std::collections::BTreeSet;

use loop_proto::ids::ForumKey;

use crate::site_notes::SiteNotes;

/// What is known of the things that no database has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence<'a> {
    /// They were deleted, because the anchor was the only peer.
    Deleted,
    /// Forums were deleted unless they are among these. Images may be at other peers.
    DeletedExcept(&'a BTreeSet<ForumKey>),
    /// All may be at other peers.
    Unknown,
}

impl<'a> Absence<'a> {
    /// For an intact anchor with these `notes`, which is later than `base_record`. Without notes, `may_have_evicted` decides.
    pub fn of(notes: Option<&'a SiteNotes>, base_record: u64, may_have_evicted: bool) -> Self {
        match notes {
            None if may_have_evicted => Self::Unknown,
            // Notes are rewritten when a forum is closed, so older ones show no deletion.
            Some(notes) if notes.has_other_peers && notes.moment.record <= base_record => Self::Unknown,
            Some(notes) if notes.has_other_peers => Self::DeletedExcept(&notes.forums),
            None | Some(_) => Self::Deleted,
        }
    }

    pub fn is_deleted(self, forum: ForumKey) -> bool {
        match self {
            Self::Deleted => true,
            Self::DeletedExcept(forums) => !forums.contains(&forum),
            Self::Unknown => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site_notes::Moment;

    #[test]
    fn a_forum_counts_as_deleted_only_if_it_cannot_have_been_evicted() {
        let [listed, unlisted] = [1, 2].map(|byte| ForumKey([byte; 16]));
        let notes = |record, has_other_peers| {
            let moment = Moment { record, at_ms: 0 };
            Some(SiteNotes { moment, has_other_peers, forums: [listed].into(), ..Default::default() })
        };
        for (case, notes, may_have_evicted, expected) in [
            ("alone, with a limit", notes(9, false), true, [true, true]),
            ("volunteers have joined since", notes(9, true), false, [false, true]),
            ("old notes", notes(4, true), false, [false, false]),
            ("no notes, alone", None, false, [true, true]),
            ("no notes, volunteers", None, true, [false, false]),
        ] {
            let absence = Absence::of(notes.as_ref(), 5, may_have_evicted);
            assert_eq!([listed, unlisted].map(|forum| absence.is_deleted(forum)), expected, "{case}");
        }
    }
}
