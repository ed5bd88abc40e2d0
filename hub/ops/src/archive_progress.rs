//! How far the leader has come with each peer's copy of the archive. Other hubs know only what it notes of that in the log.

use std::{collections::BTreeMap, sync::atomic::AtomicU64, time::Duration};

use loop_hub_consensus::duties::{Duty, RunsOn};
use loop_proto::{
    ids::PeerId,
    problems::Action,
    v1::{self, ArchiveCondition},
};
use parking_lot::Mutex;
use tokio::time::Instant;

/// About so much is lost with the hubs. Each segment costs a peer a file and four syncs.
pub(crate) const TICK: Duration = Duration::from_secs(2);

pub(crate) const ARCHIVE: Duty = Duty {
    name: "archive",
    about: "writes the archive to peers",
    runs_on: RunsOn::Leader,
    every: TICK,
    patience: Duration::from_secs(600),
    remedy: Action::CheckArchive,
};

/// A copy is behind if it has not been complete for so long. A recovery goes by the same time.
const BEHIND_AFTER: Duration = loop_archive::CURRENT_FOR;
/// A first generation that takes longer is reported, although a slow line may need that.
const STARTS_WITHIN: Duration = Duration::from_secs(600);

/// One peer's copy.
#[derive(Clone, Debug)]
pub struct Progress {
    /// Its condition is that of its last failure, or the one in the log when this leader began.
    pub copy: v1::ArchiveCopy,
    /// It has all that was written before this. Until it was complete once, this is when the leader began with it.
    pub synced_at: Instant,
    /// Since when it has had a failure.
    failed_at: Option<Instant>,
    /// Whether the leader writes to it.
    pub is_chosen: bool,
    /// A read-back has found damage, so its writer must begin a new generation.
    pub is_damaged: bool,
}

impl Progress {
    /// A copy that this leader begins with now.
    pub fn new(copy: v1::ArchiveCopy) -> Self {
        Self { copy, synced_at: Instant::now(), failed_at: None, is_chosen: true, is_damaged: false }
    }

    /// Notes that no server could be recovered from what the peer has now.
    pub fn note_unusable(&mut self) {
        if self.copy.at_ms > 0 {
            self.copy.set_condition(ArchiveCondition::Behind);
        }
        self.copy.at_ms = 0;
        self.copy.verified_index = 0;
    }

    /// Does the same, and has its writer start again.
    pub fn note_damaged(&mut self) {
        self.note_unusable();
        self.is_damaged = true;
    }

    /// The copy with its condition at this moment.
    pub fn judged(&self, is_connected: bool) -> v1::ArchiveCopy {
        let (age, has_failed) = (self.synced_at.elapsed(), !self.copy.failure.is_empty());
        let condition = match self.copy.condition() {
            ArchiveCondition::NoRoom if is_connected => ArchiveCondition::NoRoom,
            _ if is_connected && !self.is_chosen => ArchiveCondition::Spare,
            ArchiveCondition::Current if age < BEHIND_AFTER => ArchiveCondition::Current,
            _ if !is_connected => ArchiveCondition::Away,
            ArchiveCondition::Starting if age < if has_failed { BEHIND_AFTER } else { STARTS_WITHIN } => {
                ArchiveCondition::Starting
            }
            _ => ArchiveCondition::Behind,
        };
        let mut copy = v1::ArchiveCopy { condition: condition.into(), ..self.copy.clone() };
        // The failure of a current copy raises an alert, and those of a restart pass by themselves.
        if condition == ArchiveCondition::Current
            && self.failed_at.is_some_and(|at| at.elapsed() < BEHIND_AFTER)
        {
            copy.failure.clear();
        }
        copy
    }
}

/// What a peer's folder `forgotten` has that this server lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NewerData {
    Messages,
    /// The archive with this number has later writes.
    Archive(u64),
    /// The hubs cannot read the folder.
    Unknown,
}

/// All copies. There are none while another hub leads.
#[derive(Default)]
pub struct ArchiveProgress {
    pub copies: Mutex<BTreeMap<PeerId, Progress>>,
    /// A drill waits until the copies have this Raft entry.
    pub awaited_index: AtomicU64,
    /// Every hub knows this of the connected peers.
    pub newer_data: Mutex<BTreeMap<PeerId, NewerData>>,
}

impl ArchiveProgress {
    /// Changes what is known of a copy.
    pub fn update(&self, peer: PeerId, change: impl FnOnce(&mut Progress)) {
        self.copies.lock().entry(peer).and_modify(|progress| {
            change(progress);
            let has_failed = !progress.copy.failure.is_empty();
            progress.failed_at = has_failed.then(|| progress.failed_at.unwrap_or_else(Instant::now));
        });
    }

    /// Whether another peer has a complete copy that was read back.
    pub fn is_safe_without(&self, peer: PeerId) -> bool {
        let is_safe = |of: &Progress| {
            of.copy.verified_index > 0 && of.judged(true).condition() == ArchiveCondition::Current
        };
        self.copies.lock().iter().any(|(other, progress)| *other != peer && is_safe(progress))
    }
}

#[cfg(test)]
mod tests {
    use ArchiveCondition::{Away, Behind, Current, NoRoom, Spare, Starting};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_copy_is_current_only_while_it_keeps_being_complete() {
        for (noted, age_s, is_chosen, is_connected, expected) in [
            (Current, 3, true, true, Current),
            (Current, 3, false, false, Current),
            (Current, 20, true, true, Behind),
            (Current, 20, false, false, Away),
            (Current, 3, false, true, Spare),
            (Away, 0, true, true, Behind),
            (Starting, 300, true, true, Starting),
            (Starting, 700, true, true, Behind),
            (NoRoom, 0, false, true, NoRoom),
        ] {
            let copy = v1::ArchiveCopy { condition: noted.into(), ..Default::default() };
            let progress = Progress { is_chosen, ..Progress::new(copy) };
            tokio::time::advance(Duration::from_secs(age_s)).await;
            assert_eq!(progress.judged(is_connected).condition(), expected, "{noted:?} after {age_s} s");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_current_copy_shows_only_a_failure_that_lasts() {
        let (all, peer) = (ArchiveProgress::default(), PeerId::new(2).unwrap());
        let copy = v1::ArchiveCopy { condition: Current.into(), ..Default::default() };
        all.copies.lock().insert(peer, Progress::new(copy));
        for (failure, shown) in [("a", ""), ("", ""), ("b", ""), ("b", ""), ("b", "b"), ("", "")] {
            all.update(peer, |progress| {
                (progress.copy.failure, progress.synced_at) = (failure.into(), Instant::now())
            });
            assert_eq!(all.copies.lock()[&peer].judged(true).failure, shown);
            tokio::time::advance(Duration::from_secs(10)).await;
        }
    }
}
