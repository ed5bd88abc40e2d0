//! Calculates what the loss of all hubs would cost now. It is pure.
//!
//! Status, the dashboard, `archive status`, `archive wait` and `archive drill` all report this one result. `loop-peer leave`
//! and "safe to switch off" ask what it would be without a peer.

mod sentences;

use std::collections::BTreeSet;

use loop_proto::{
    breakage::Bug,
    ids::PeerId,
    v1::{self, ArchiveCondition},
};
use loop_raft_store::machine::{ContentFile, Forum, HubState, Peer};

/// The leader notes this as the failure of a leaving peer's copy. Other hubs learn from it that there is damage.
pub const KEPT_FOR_REPAIR: &str =
    "it may have the last good copy of damaged data, which `hubctl check` lists";

const DAY_MS: u64 = 86_400_000;
/// So many backups on different days are taken for a schedule.
const REGULAR_FROM: usize = 3;
/// Without a schedule, a server that has no archive is reminded when its backup is this old.
const LONE_BACKUP_AGE_MAX_MS: u64 = 14 * DAY_MS;

/// A number of forums and of files. An image has two files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount {
    /// The number of forums.
    pub forums: u64,
    /// The number of files.
    pub files: u64,
}

/// Counts the forums, or the files, that a volunteer's copy of the archive leaves out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unarchived {
    /// The number of all that are left out.
    pub all: u64,
    /// No connected volunteer holds so many of them.
    pub offline: u64,
    /// The only connected holders of these are on the hubs' machines.
    pub beside_hubs: u64,
}

impl Unarchived {
    /// Counts the forum if the archive leaves it out.
    pub fn count_forum(&mut self, state: &HubState, forum: &Forum, has_live_copy: bool) {
        if !state.archives_forum(forum) {
            self.add(has_live_copy);
        }
    }

    /// Counts the file if the archive leaves it out.
    pub fn count_file(&mut self, state: &HubState, file: &ContentFile, connected: &BTreeSet<PeerId>) {
        let outlives_hubs = |peer: &PeerId| {
            connected.contains(peer) && state.peer(*peer).is_some_and(|known| !known.is_anchor())
        };
        if !state.archives_file(file) {
            self.add(file.holders.iter().any(outlives_hubs));
        }
    }

    fn add(&mut self, has_connected_holder: bool) {
        self.all += 1;
        self.offline += u64::from(!has_connected_holder && !Bug::AbsentCopyCounted.is_on());
    }
}

/// Everything on which the cost depends.
#[derive(Clone, Default)]
pub struct Loss {
    /// The operator has switched the archive on.
    pub has_archive: bool,
    /// These are the peers' copies of the archive.
    pub copies: Vec<v1::ArchiveCopy>,
    /// These peers also get what volunteers hold.
    pub archive_only: Vec<u32>,
    /// Other peers' copies leave this out, because volunteers hold it.
    pub at_volunteers: Amount,
    /// No connected volunteer holds this part of it, so nobody knows whether it would return.
    pub offline: Amount,
    /// The hub has just started, and does not know these two amounts yet.
    pub is_uncounted: bool,
    /// Some data has no good copy on a connected peer, unless it is in a complete archive.
    pub has_damage: bool,
    /// The copies of these peers will be deleted, so no other peer may rely on them.
    pub leaving: Vec<u32>,
    /// The cluster has so many hubs.
    pub hubs: usize,
    /// Some peer is not an anchor.
    pub has_volunteers: bool,
    /// These peers run on the hubs' machines, and would be lost with them.
    pub beside_hubs: BTreeSet<PeerId>,
    /// Of `at_volunteers`, this part is connected only through such peers.
    pub only_beside_hubs: Amount,
    /// This says which forums would outlive the hubs' machines without an archive.
    pub forums: ForumCopies,
    /// The time of the last verified backup, or 0 if there is none.
    pub backup_at_ms: u64,
    /// The times of the latest backups, the oldest first.
    pub backups_ms: Vec<u64>,
    /// The operator has accepted that no backup follows the last one.
    pub has_ended_backups: bool,
    /// This is the time of the calculation.
    pub now_ms: u64,
}

/// Counts forums by whether a peer on another machine has a copy. A peer that has lost its database has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ForumCopies {
    /// So many forums have such a copy.
    pub elsewhere: u64,
    /// These have no such copy, although they are not confined.
    pub only_with_hubs: u64,
}

/// How well the data is protected, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// One peer and the key bring back all but the last seconds.
    Complete,
    /// The archive does that together with volunteers who are connected.
    WithVolunteers,
    /// A connected archive-only peer does not have everything that it should, or the hub has not counted the rest yet.
    Unfinished,
    /// Some data would return only with volunteers who are offline.
    Uncertain,
    /// Damaged data might lose its last good copy. Only [`Loss::left_without`] gives this result.
    Damaged,
    /// No copy of the archive is current.
    Lacking,
}

impl Protection {
    /// Returns whether all but the last seconds would come back.
    pub fn is_safe(self) -> bool {
        matches!(self, Self::Complete | Self::WithVolunteers)
    }
}

impl Loss {
    /// Takes all facts from the state, including the copies as the leader noted them last.
    pub fn new(state: &HubState, forums: Unarchived, files: Unarchived) -> Self {
        let copies = &state.archive().copies;
        let backup_at_ms = state.sites().backups().verified_at_ms;
        let stays = |id: &u32| PeerId::new(*id).and_then(|id| state.peer(id)).is_some_and(Peer::stays);
        Self {
            has_damage: copies.iter().any(|copy| copy.failure == KEPT_FOR_REPAIR),
            leaving: copies.iter().map(|copy| copy.peer_id).filter(|id| !stays(id)).collect(),
            has_archive: state.has_archive(),
            copies: copies.clone(),
            archive_only: state.archive().only_peers.clone(),
            at_volunteers: Amount { forums: forums.all, files: files.all },
            offline: Amount { forums: forums.offline, files: files.offline },
            only_beside_hubs: Amount { forums: forums.beside_hubs, files: files.beside_hubs },
            has_volunteers: state.has_volunteers(),
            backup_at_ms,
            backups_ms: state.reminders().backups_ms.clone(),
            has_ended_backups: state.reminders().final_backup_ms == backup_at_ms,
            ..Self::default()
        }
    }

    /// Returns the protection that would be left without these peers, if a recovery depends on them.
    ///
    /// The caller counts what only they hold as `offline`.
    pub fn left_without(mut self, peers: &BTreeSet<PeerId>) -> Option<Protection> {
        let is_theirs = |copy: &v1::ArchiveCopy| peers.iter().any(|peer| peer.get() == copy.peer_id);
        let usable =
            || self.copies.iter().filter(|copy| self.has_archive && is_theirs(copy) && copy.at_ms > 0);
        let has_copy = usable().next().is_some();
        let has_complete_copy = usable().any(|copy| self.is_archive_only(copy));
        if has_complete_copy && self.has_damage {
            return Some(Protection::Damaged);
        }
        if has_complete_copy && self.is_uncounted {
            return Some(Protection::Unfinished);
        }

        if usable().any(|copy| !self.is_beside_hubs(copy)) {
            self = self.after_loss_of_machines();
        }
        self.copies.retain(|copy| !is_theirs(copy) && !self.leaving.contains(&copy.peer_id));
        let left = self.protection();
        let is_needed = match left {
            Protection::Complete | Protection::WithVolunteers => false,
            Protection::Unfinished => has_complete_copy,
            Protection::Uncertain | Protection::Damaged => true,
            Protection::Lacking => has_copy,
        };
        is_needed.then_some(left)
    }

    /// Returns how well the data is protected.
    pub fn protection(&self) -> Protection {
        let is_connected_backup =
            |copy: &v1::ArchiveCopy| self.is_archive_only(copy) && copy.condition() != ArchiveCondition::Away;
        if self.current().next().is_none() {
            Protection::Lacking
        } else if self.complete().next().is_some() {
            Protection::Complete
        } else if !self.offline.is_empty() {
            Protection::Uncertain
        } else if self.is_uncounted
            || self.copies.iter().any(is_connected_backup)
            || self.current().all(|copy| copy.lacking > 0)
        {
            Protection::Unfinished
        } else {
            Protection::WithVolunteers
        }
    }

    /// Returns whether this peer has the only copy of the archive that would outlive the hubs' machines, beside some that would not.
    pub fn is_last_copy_elsewhere(&self, peer: PeerId) -> bool {
        let is_own = |copy: &v1::ArchiveCopy| copy.peer_id == peer.get();
        !self.beside_hubs.contains(&peer)
            && self.copies.iter().any(|copy| is_own(copy) && copy.at_ms > 0)
            && self.current().any(|copy| self.is_beside_hubs(copy))
            && self.current().all(|copy| is_own(copy) || self.is_beside_hubs(copy))
    }

    /// Returns the age from which the last backup is a problem, if there is one.
    fn backup_age_max_ms(&self) -> Option<u64> {
        if self.backup_at_ms == 0 || self.has_ended_backups {
            return None;
        }
        if self.backups_ms.len() >= REGULAR_FROM {
            // One backup may fail, and its retries take up to a day.
            let longest_gap_ms =
                self.backups_ms.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max()?;
            return Some(2 * longest_gap_ms + DAY_MS);
        }
        (!self.has_archive).then_some(LONE_BACKUP_AGE_MAX_MS)
    }

    /// Leaves out what would be lost together with the hubs' machines.
    #[must_use]
    pub fn after_loss_of_machines(&self) -> Self {
        let mut left = self.clone();
        left.copies.retain(|copy| !self.is_beside_hubs(copy));
        left.offline.forums += self.only_beside_hubs.forums;
        left.offline.files += self.only_beside_hubs.files;
        left
    }

    fn is_beside_hubs(&self, copy: &v1::ArchiveCopy) -> bool {
        PeerId::new(copy.peer_id).is_some_and(|peer| self.beside_hubs.contains(&peer))
    }

    fn is_archive_only(&self, copy: &v1::ArchiveCopy) -> bool {
        self.archive_only.contains(&copy.peer_id)
    }

    /// Returns the copies of the archive that are in this condition.
    pub fn with(&self, condition: ArchiveCondition) -> impl Iterator<Item = &v1::ArchiveCopy> {
        self.copies.iter().filter(move |copy| self.has_archive && copy.condition() == condition)
    }

    fn current(&self) -> impl Iterator<Item = &v1::ArchiveCopy> {
        self.with(ArchiveCondition::Current)
    }

    fn complete(&self) -> impl Iterator<Item = &v1::ArchiveCopy> {
        let leaves_out_nothing = !self.is_uncounted && self.at_volunteers.is_empty();
        self.current()
            .filter(move |copy| copy.lacking == 0 && (self.is_archive_only(copy) || leaves_out_nothing))
    }

    fn newest(&self) -> Option<&v1::ArchiveCopy> {
        self.copies.iter().filter(|copy| self.has_archive && copy.at_ms > 0).max_by_key(|copy| copy.at_ms)
    }
}

impl Amount {
    /// Returns whether there is neither a forum nor a file.
    pub fn is_empty(self) -> bool {
        self == Self::default()
    }
}

/// Names the peers of these copies.
pub fn peers<'a>(copies: impl Iterator<Item = &'a v1::ArchiveCopy>) -> String {
    copies.map(|copy| format!("p{}", copy.peer_id)).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use ArchiveCondition::{Away, Behind, Current, NoRoom, Starting};

    use super::{super::balance::world::peer, *};

    fn on(copies: &[(ArchiveCondition, u64)]) -> Loss {
        let copy = |(peer_id, &(condition, at_ms)): (u32, &(ArchiveCondition, u64))| v1::ArchiveCopy {
            peer_id,
            condition: condition.into(),
            at_ms,
            ..Default::default()
        };
        Loss { has_archive: true, copies: (2..).zip(copies).map(copy).collect(), ..Loss::default() }
    }

    #[test]
    fn only_an_archive_only_peer_makes_a_server_independent_of_its_volunteers() {
        use Protection::{Complete, Lacking, Uncertain, Unfinished, WithVolunteers};
        // Each case has the volunteer p2, the archive-only p3 with what it lacks, and the files of offline volunteers.
        for (volunteer, backup, lacking, offline, protection, words) in [
            (Current, Current, 0, 0, Complete, "few seconds: the archive is current on p3"),
            (Away, Current, 0, 2, Complete, "few seconds: the archive is current on p3"),
            (Current, Away, 0, 0, WithVolunteers, "as long as volunteers keep 1 forum and 4 files"),
            (Current, Starting, 0, 0, Unfinished, "as long as volunteers keep"),
            (Current, NoRoom, 0, 0, Unfinished, "as long as volunteers keep"),
            (Current, Current, 1, 0, Unfinished, "as long as volunteers keep"),
            (Current, Away, 0, 2, Uncertain, "up to 2 files whose volunteers are offline"),
            (Away, Current, 1, 2, Uncertain, "up to 2 files whose volunteers are offline"),
            (Away, Away, 0, 2, Lacking, "on p2 ends, and up to 2 files"),
        ] {
            let mut loss = Loss {
                archive_only: vec![3],
                at_volunteers: Amount { forums: 1, files: 4 },
                offline: Amount { forums: 0, files: offline },
                ..on(&[(volunteer, 2), (backup, 1)])
            };
            loss.copies[1].lacking = lacking;
            assert_eq!(loss.protection(), protection, "{}", loss.cost());
            assert!(loss.cost().contains(words), "{}", loss.cost());
            assert_eq!(loss.warning().is_some(), protection == Uncertain, "{}", loss.cost());
        }
    }

    #[test]
    fn a_peer_is_needed_if_status_would_not_be_safe_without_it() {
        use Protection::{Lacking, Uncertain, Unfinished};
        // Each case has the copies of p2 and p3, the archive-only peers, and the files that are offline without p2.
        for (own, other, archive_only, offline, left) in [
            ((Current, 1), (Current, 1), vec![], 0, None),
            ((Current, 1), (Away, 1), vec![], 0, Some(Lacking)),
            ((Current, 1), (Behind, 1), vec![], 0, Some(Lacking)),
            ((ArchiveCondition::Spare, 1), (Starting, 0), vec![], 0, Some(Lacking)),
            ((Starting, 0), (Behind, 1), vec![], 0, None),
            ((Starting, 0), (Current, 1), vec![], 2, Some(Uncertain)),
            ((Current, 1), (Current, 1), vec![3], 2, None),
            ((Current, 1), (Current, 1), vec![2], 0, None),
            ((Current, 1), (Current, 1), vec![2], 2, Some(Uncertain)),
            ((Current, 1), (Current, 1), vec![2, 3], 2, None),
        ] {
            let loss = Loss {
                archive_only,
                at_volunteers: Amount { forums: 0, files: 4 },
                offline: Amount { forums: 0, files: offline },
                ..on(&[own, other])
            };
            assert_eq!(loss.left_without(&[peer(2)].into()), left, "{own:?} beside {other:?}");
        }

        let successor_starts = Loss {
            archive_only: vec![2, 4],
            at_volunteers: Amount { forums: 1, files: 0 },
            ..on(&[(Current, 1), (Current, 1), (Starting, 0)])
        };
        assert_eq!(successor_starts.left_without(&[peer(2)].into()), Some(Unfinished));
    }

    #[test]
    fn a_second_complete_copy_does_not_help_if_it_leaves_too_or_if_there_is_damage() {
        let two = Loss { archive_only: vec![2, 3], ..on(&[(Current, 1), (Current, 1)]) };
        for (loss, left) in [
            (two.clone(), None),
            (Loss { leaving: vec![2, 3], ..two.clone() }, Some(Protection::Lacking)),
            (Loss { has_damage: true, ..two.clone() }, Some(Protection::Damaged)),
            (Loss { has_damage: true, archive_only: vec![3], ..two }, None),
        ] {
            assert_eq!(loss.left_without(&[peer(2)].into()), left);
        }
    }

    #[test]
    fn a_copy_on_a_hubs_machine_is_named_and_protects_nothing() {
        let alone = Loss { beside_hubs: [peer(2)].into(), ..on(&[(Current, 1)]) };
        assert!(alone.protection().is_safe() && !alone.after_loss_of_machines().protection().is_safe());
        assert!(alone.cost().contains("would cost everything"), "{}", alone.cost());
        assert!(alone.cost().ends_with("p2 is no protection, because it is on this same machine"));

        let with_other = Loss { beside_hubs: [peer(2)].into(), ..on(&[(Current, 1), (Current, 1)]) };
        assert!(with_other.cost().ends_with("the last few seconds: the archive is current on p3"));
        for (leaving, left) in [(2, None), (3, Some(Protection::Lacking))] {
            assert_eq!(with_other.clone().left_without(&[peer(leaving)].into()), left);
            assert_eq!(with_other.is_last_copy_elsewhere(peer(leaving)), left.is_some());
        }
    }

    #[test]
    fn a_backup_is_overdue_by_the_rhythm_of_the_earlier_ones() {
        for (case, days, has_archive, today, is_overdue) in [
            ("there was never one", &[][..], false, 99, false),
            ("a nightly one has failed once", &[1, 2, 3], true, 6, false),
            ("nightly ones keep failing", &[1, 2, 3], true, 7, true),
            ("monthly ones go on", &[1, 31, 61], false, 100, false),
            ("a single one is all that protects", &[1], false, 16, true),
            ("a single one was made beside the archive", &[1], true, 99, false),
        ] {
            let backups_ms: Vec<u64> = days.iter().map(|day| day * DAY_MS).collect();
            let backup_at_ms = backups_ms.last().copied().unwrap_or(0);
            let loss =
                Loss { has_archive, backup_at_ms, backups_ms, now_ms: today * DAY_MS, ..Loss::default() };
            assert_eq!(loss.overdue_backup().is_some(), is_overdue, "{case}");
            assert_eq!(Loss { has_ended_backups: true, ..loss }.overdue_backup(), None, "{case}");
        }
    }

    #[test]
    fn a_hub_that_has_not_counted_yet_relies_only_on_an_archive_only_peer() {
        let mut loss = Loss { is_uncounted: true, ..on(&[(Current, 1)]) };
        assert!(!loss.protection().is_safe());
        loss.archive_only = vec![2];
        assert_eq!(loss.protection(), Protection::Complete);
    }

    #[test]
    fn a_volunteers_copy_does_not_make_up_for_a_full_archive_only_peer() {
        let mut loss = Loss { archive_only: vec![3], ..on(&[(Current, 1), (NoRoom, 0)]) };
        loss.copies[1].failure = "it has no room".into();
        assert_eq!(loss.problem(), None);
        loss.at_volunteers.files = 2;
        assert!(loss.problem().unwrap().starts_with("the archive on p3 is behind"));
    }

    #[test]
    fn a_failure_is_a_problem_also_if_the_copy_is_current() {
        let mut loss = on(&[(Current, 1), (Behind, 1)]);
        loss.copies[1].failure = "too slow".into();
        assert_eq!(loss.problem(), None);
        loss.copies[0].failure = "f178 is damaged".into();
        assert!(loss.problem().unwrap().ends_with("f178 is damaged"));
    }

    #[test]
    fn the_cost_follows_the_best_copy_and_only_a_current_one_is_no_problem() {
        for (loss, cost, problem) in [
            (Loss::default(), "this machine would cost everything", None),
            (
                Loss { forums: ForumCopies { elsewhere: 1, only_with_hubs: 2 }, hubs: 3, ..Loss::default() },
                "all 3 hubs would cost all accounts, sites, confined forums and images, and 2 other forums",
                None,
            ),
            (Loss { has_volunteers: true, ..Loss::default() }, "everything", None),
            (Loss { backup_at_ms: 1000, ..Loss::default() }, "backup of 1970-01-01 00:00:01", None),
            (Loss { has_archive: false, ..on(&[(Current, 1)]) }, "everything", None),
            (on(&[]), "everything", Some("no peer")),
            (on(&[(Starting, 0)]), "everything", None),
            (on(&[(NoRoom, 0)]), "everything", Some("does not fit on p2")),
            (on(&[(NoRoom, 0), (Current, 1)]), "few seconds", None),
            (on(&[(Away, 5000), (Behind, 1000)]), "since 1970-01-01 00:00:05", Some("p3 is behind")),
            (on(&[(Away, 5000), (Starting, 0)]), "on p2 ends", Some("p3 is behind")),
        ] {
            assert!(loss.cost().contains(cost), "{}", loss.cost());
            assert_eq!(loss.problem().is_some(), problem.is_some(), "{cost}");
            assert!(loss.problem().unwrap_or_default().contains(problem.unwrap_or_default()), "{cost}");
        }
    }
}
