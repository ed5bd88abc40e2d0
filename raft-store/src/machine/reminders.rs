//! What status must keep reporting after a restart, until the operator has dealt with it.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{ForumId, HubTime},
    v1,
};

/// These forums are listed in the first frame of a snapshot, which must stay small.
const UNREADABLE_FORUMS_MAX: usize = 4096;
/// So many backups are remembered. Eight daily ones show a pause at the weekend.
const BACKUPS_MAX: usize = 8;
/// A backup that follows another one sooner is a retry or a test, and says nothing about their rhythm.
const BACKUPS_APART_MS: u64 = 12 * 3_600_000;

/// The facts behind the problems that no hub could find again by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reminders {
    /// These forums have placeholders for messages that a recovery or an import had no key for.
    pub unreadable_forums: BTreeSet<ForumId>,
    /// The times of the latest verified backups, the oldest first.
    pub backups_ms: Vec<u64>,
    /// The operator expects no backup after the one of this time.
    pub final_backup_ms: u64,
    /// A run of `hubctl move-in` has begun, and none has finished since.
    pub is_moving_in: bool,
}

impl Reminders {
    /// Applies a command, and forgets the forums that are closed. The last verified backup was made at `backup_ms`.
    pub(super) fn after(
        &self,
        command: v1::Remind,
        is_open: impl Fn(ForumId) -> bool,
        backup_ms: u64,
    ) -> Self {
        let mut next = self.clone();
        next.unreadable_forums.retain(|forum| {
            !command.accepts_unreadable && forum.get() != command.readable_forum && is_open(*forum)
        });
        if let Some(forum) = ForumId::new(command.unreadable_forum) {
            next.add_unreadable(forum);
        }
        next.is_moving_in = command.is_moving_in.unwrap_or(self.is_moving_in);
        if command.accepts_no_backups {
            next.backups_ms.clear();
            next.final_backup_ms = backup_ms;
        }
        next
    }

    pub(super) fn after_backup(&self, now: HubTime) -> Self {
        let mut next = self.clone();
        // The log's time may have been set back.
        next.backups_ms.retain(|at_ms| *at_ms <= now.0);
        if next.backups_ms.last().is_none_or(|last_ms| now.0 - last_ms >= BACKUPS_APART_MS) {
            next.backups_ms.push(now.0);
        }
        if next.backups_ms.len() > BACKUPS_MAX {
            next.backups_ms.remove(0);
        }
        next
    }

    pub(super) fn add_unreadable(&mut self, forum: ForumId) {
        if self.unreadable_forums.len() < UNREADABLE_FORUMS_MAX {
            self.unreadable_forums.insert(forum);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_and_a_clock_that_was_wrong_do_not_change_the_rhythm_of_backups() {
        const HOUR_MS: u64 = 3_600_000;
        let after = |hours: &[u64]| {
            let note = |reminders: Reminders, hour: &u64| reminders.after_backup(HubTime(hour * HOUR_MS));
            let reminders = hours.iter().fold(Reminders::default(), note);
            Vec::from_iter(reminders.backups_ms.iter().map(|at_ms| at_ms / HOUR_MS))
        };
        assert_eq!(after(&[1, 2, 6, 25]), [1, 25]);
        assert_eq!(after(&[1, 9000, 25]), [1, 25]);
        assert_eq!(after(&Vec::from_iter((0..10).map(|day| day * 24))).first(), Some(&48));
    }
}
