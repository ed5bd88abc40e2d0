//! The steps of backups and restores, typed. `backup.proto` describes them.

use loop_atomjump::NAME_CHARS_MAX;
use loop_proto::{
    ids::HubTime,
    v1::{self, backup_step::Step},
};

use super::{
    super::{
        sites::Kind,
        unreadable::{Unreadable, at_most},
    },
    accounts::OpenAccount,
    import::{SetIdsApart, StoreRows, StoreSessions},
    sites::SITE_BATCH_MAX,
};

/// Forum ids that a restore may skip to. Half of all stay free, whatever a backup says.
const NEXT_FORUM_ID_MAX: usize = 1 << 31;

/// One of them.
#[derive(Clone)]
#[allow(missing_docs)]
pub enum BackupStep {
    Verified,
    Begin { ids: SetIdsApart, restoration: v1::Restoration, holds_visitors: bool },
    NextForumId(u32),
    Account { account: OpenAccount, opened_at: HubTime, name: String },
    Rows(StoreRows),
    Sessions(StoreSessions),
    End(Vec<v1::Restoration>),
    Tombstones(Vec<v1::Tombstone>),
    Drill(bool),
    Archive(v1::archive_step::Step),
}

impl TryFrom<v1::BackupStep> for BackupStep {
    type Error = Unreadable;

    fn try_from(wire: v1::BackupStep) -> Result<Self, Unreadable> {
        Ok(match wire.step.ok_or(Unreadable::UnknownValue("step"))? {
            Step::Verified(_) => Self::Verified,
            Step::Begin(v1::BeginRestore { ids, restoration, holds_visitors }) => {
                let (ids, restoration) = ids.zip(restoration).ok_or(Unreadable::UnknownValue("begin"))?;
                Self::Begin { ids: ids.try_into()?, restoration, holds_visitors }
            }
            Step::NextForumId(id) => {
                at_most("next_forum_id", id as usize, NEXT_FORUM_ID_MAX)?;
                Self::NextForumId(id)
            }
            Step::Account(v1::RestoreAccount { account, opened_at_ms, name }) => {
                at_most("name", name.chars().count(), NAME_CHARS_MAX)?;
                let account = account.ok_or(Unreadable::UnknownValue("account"))?.try_into()?;
                Self::Account { account, opened_at: HubTime(opened_at_ms), name }
            }
            Step::Rows(rows) => Self::Rows(rows.try_into()?),
            Step::Sessions(sessions) => Self::Sessions(sessions.try_into()?),
            Step::Archive(archive) => Self::Archive(archive.step.ok_or(Unreadable::UnknownValue("archive"))?),
            Step::Drill(is_drill) => Self::Drill(is_drill),
            Step::Tombstones(v1::TombstonePage { tombstones }) => {
                at_most("tombstones", tombstones.len(), SITE_BATCH_MAX)?;
                Self::Tombstones(tombstones)
            }
            Step::End(v1::EndRestore { finished }) => {
                at_most("finished", finished.len(), Kind::Restoration.limits().0 as usize)?;
                Self::End(finished)
            }
        })
    }
}
