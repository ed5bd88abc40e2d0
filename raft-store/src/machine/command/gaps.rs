//! Commands by which a forum gets back what its serving copies lack.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{ForumId, PeerId, TaskId},
    v1,
};

use super::super::unreadable::{Unreadable, at_most, forum, peer};

/// Most messages that one command restores, and most that it hides.
pub const REPAIRED_MAX: usize = 512;

/// Appends what fingerprints confirm of these.
#[derive(Clone)]
pub struct RepairMessages {
    /// Whose messages they are.
    pub forum: ForumId,
    /// Rows of that forum that are shown.
    pub restored: Vec<v1::MessageStored>,
    /// Messages that are shown and should not be.
    pub hidden: BTreeSet<u32>,
}

/// The result of comparing a forum's serving copies with its fingerprints.
#[derive(Clone)]
pub struct NoteRepair {
    /// The forum.
    pub forum: ForumId,
    /// Which gap it had then.
    pub gap: TaskId,
    /// How many messages they still lack.
    pub missing: u64,
    /// Donors that have none of these.
    pub exhausted: Vec<PeerId>,
}

impl TryFrom<v1::RepairMessages> for RepairMessages {
    type Error = Unreadable;

    fn try_from(wire: v1::RepairMessages) -> Result<Self, Unreadable> {
        let v1::RepairMessages { forum_id, restored, hidden } = wire;
        at_most("restored", restored.len(), REPAIRED_MAX)?;
        at_most("hidden", hidden.len(), REPAIRED_MAX)?;
        if !restored.iter().all(|row| row.forum_id == forum_id && row.active) {
            return Err(Unreadable::UnknownValue("restored"));
        }
        Ok(Self { forum: forum(forum_id)?, restored, hidden: hidden.into_iter().collect() })
    }
}

impl TryFrom<v1::NoteRepair> for NoteRepair {
    type Error = Unreadable;

    fn try_from(wire: v1::NoteRepair) -> Result<Self, Unreadable> {
        Ok(Self {
            forum: forum(wire.forum_id)?,
            gap: TaskId::new(wire.gap_record).ok_or(Unreadable::ZeroId("gap_record"))?,
            missing: wire.missing,
            exhausted: wire.exhausted.into_iter().map(peer).collect::<Result<_, _>>()?,
        })
    }
}
