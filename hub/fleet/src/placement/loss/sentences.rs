//! Puts the cost of a loss, and what the operator must fix about it, into words.

use std::time::Duration;

use loop_atomjump::dates;
use loop_proto::{
    time::spelt,
    v1::{self, ArchiveCondition},
    words::counted,
};

use super::{Amount, ForumCopies, KEPT_FOR_REPAIR, Loss, Protection, peers};

impl Loss {
    /// Describes in a sentence what the loss of the hubs' machines would cost.
    pub fn cost(&self) -> String {
        let (subject, place) = match self.hubs {
            0 | 1 => ("losing this machine".to_owned(), "this same machine"),
            hubs => (format!("losing all {hubs} hubs"), "the same machine as a hub"),
        };
        let left = self.after_loss_of_machines();
        let useless = peers(self.copies.iter().filter(|copy| self.has_archive && self.is_beside_hubs(copy)));
        let sentence = format!("{subject} would cost {}", left.cost_of_copies(!useless.is_empty()));
        if useless.is_empty() || left.protection().is_safe() {
            return sentence;
        }
        format!("{sentence}. The archive on {useless} is no protection, because it is on {place}")
    }

    fn cost_of_copies(&self, has_copy_beside_hubs: bool) -> String {
        match self.protection() {
            Protection::Complete => {
                format!("the last few seconds: the archive is current on {}", peers(self.complete()))
            }
            Protection::Lacking => match self.newest() {
                Some(copy) => self.cost_since(copy),
                None => self.cost_without_archive(has_copy_beside_hubs),
            },
            _ => format!(
                "the last few seconds{}: the archive is current on {}",
                self.proviso(),
                peers(self.current())
            ),
        }
    }

    /// Says what the loss of all hubs would cost, and what the operator can do about it.
    pub fn cost_with_advice(&self) -> String {
        let advice =
            if self.has_archive { "" } else { ". `hubctl archive on` keeps an encrypted archive on peers" };
        self.cost() + advice
    }

    /// Says what an incomplete copy leaves to volunteers.
    fn proviso(&self) -> String {
        if !self.offline.is_empty() {
            let or_beside = if self.only_beside_hubs.is_empty() { "" } else { " or on a hub's machine" };
            format!(", and up to {} whose volunteers are offline{or_beside}", self.offline.words())
        } else if !self.at_volunteers.is_empty() {
            format!(", as long as volunteers keep {}", self.at_volunteers.words())
        } else if self.is_uncounted {
            ", as long as volunteers keep what they hold".to_owned()
        } else {
            String::new()
        }
    }

    fn cost_since(&self, copy: &v1::ArchiveCopy) -> String {
        let mut cost =
            format!("all since {}, where the archive on p{} ends", dates::utc(copy.at_ms), copy.peer_id);
        if copy.lacking > 0 {
            cost += &format!(", and {} forums or files", copy.lacking);
        }
        if !self.is_archive_only(copy) {
            cost += &self.proviso();
        }
        cost
    }

    fn cost_without_archive(&self, has_copy_beside_hubs: bool) -> String {
        if self.backup_at_ms > 0 {
            let age = spelt(Duration::from_millis(self.now_ms.saturating_sub(self.backup_at_ms)));
            return format!(
                "all since the backup of {} ({age} ago), and that too unless it is on another machine",
                dates::utc(self.backup_at_ms)
            );
        }
        let reason = match (self.has_archive, has_copy_beside_hubs) {
            (false, _) => "there is no archive and no backup",
            (true, false) => "no peer has the archive yet, and there is no backup",
            (true, true) => "no other machine has the archive, and there is no backup",
        };
        match self.forums {
            ForumCopies { elsewhere: 0, .. } => format!("everything: {reason}"),
            ForumCopies { only_with_hubs: 0, .. } => {
                format!("all accounts, sites, confined forums and images: {reason}")
            }
            ForumCopies { only_with_hubs, .. } => format!(
                "all accounts, sites, confined forums and images, and {}: {reason}",
                counted(only_with_hubs, "other forum")
            ),
        }
    }

    /// Returns what the operator must fix, if anything.
    pub fn problem(&self) -> Option<String> {
        let is_first_start =
            self.newest().is_none() && self.with(ArchiveCondition::Starting).next().is_some();
        if !self.has_archive || is_first_start {
            return None;
        }
        if self.protection() == Protection::Lacking {
            return Some(self.why_none_is_current());
        }

        let mut stuck = self.with(ArchiveCondition::NoRoom).chain(self.with(ArchiveCondition::Behind));
        if self.protection() != Protection::Complete
            && let Some(copy) = stuck.find(|copy| self.is_archive_only(copy) && !copy.failure.is_empty())
        {
            return Some(format!(
                "the archive on p{} is behind, and the other copies leave out what volunteers hold: {}",
                copy.peer_id, copy.failure
            ));
        }

        let copy = self.current().find(|copy| !copy.failure.is_empty())?;
        let fault = if copy.failure == KEPT_FOR_REPAIR {
            "cannot be handed over"
        } else if copy.lacking > 0 {
            "is incomplete"
        } else {
            "cannot be renewed, so erasures do not reach it"
        };
        Some(format!("the archive on p{} {fault}: {}", copy.peer_id, copy.failure))
    }

    /// Returns a problem that is not urgent, because it ends when the volunteers return.
    pub fn warning(&self) -> Option<String> {
        (self.protection() == Protection::Uncertain).then(|| {
            format!(
                "the archive leaves out {} whose volunteers are offline. A connected archive-only peer keeps such data too: \
                 start yours, or add one with `hubctl invite --archive-only`",
                self.offline.words()
            )
        })
    }

    /// Returns a problem if the backups seem to have stopped.
    pub fn overdue_backup(&self) -> Option<String> {
        let age_ms = self.now_ms.saturating_sub(self.backup_at_ms);
        (age_ms > self.backup_age_max_ms()?).then(|| {
            format!(
                "the last verified backup is {} old, so the backups have stopped or keep failing: run `hubctl backup DIR`, and see \
                 in `hubctl duties` why the daily ones fail. If you want no more, run `hubctl accept backup-overdue`",
                spelt(Duration::from_millis(age_ms))
            )
        })
    }

    fn why_none_is_current(&self) -> String {
        const ADD: &str = "or add a machine with `hubctl invite --archive-only`";
        let full = peers(self.with(ArchiveCondition::NoRoom));
        if let Some(copy) =
            self.with(ArchiveCondition::Behind).chain(self.with(ArchiveCondition::Starting)).next()
        {
            let cause = if copy.failure.is_empty() { "it is still being sent" } else { &copy.failure };
            format!(
                "the archive on p{} is behind: {cause}. `hubctl archive status` shows all copies",
                copy.peer_id
            )
        } else if !full.is_empty() {
            format!("the archive does not fit on {full}: raise --max-disk there, {ADD}")
        } else if !self.copies.is_empty() {
            format!("the archive is behind, because no peer that keeps it is connected: start one, {ADD}")
        } else if self.has_volunteers {
            format!("no peer keeps the archive yet: if this lasts, start another one, {ADD}")
        } else {
            format!("no peer keeps the archive yet: invite a volunteer, {ADD}")
        }
    }
}

impl Amount {
    fn words(self) -> String {
        let parts =
            [(self.forums, "forum"), (self.files, "file")].into_iter().filter(|(count, _)| *count > 0);
        parts.map(|(count, noun)| counted(count, noun)).collect::<Vec<_>>().join(" and ")
    }
}
