//! Decides when a daily backup is due, and which ones are deleted. It is pure.

use std::cmp::Reverse;

use crate::folder::summary::Summary;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;
/// The first hub begins at 03:00 UTC.
const NIGHT_MS: u64 = 3 * 60 * MINUTE_MS;
/// The hubs of a cluster begin so far apart within that hour, because they all ask the same peers.
const HUBS_APART_MS: u64 = 10 * MINUTE_MS;

/// One finished backup in the folder of daily backups.
#[derive(Clone, Debug)]
pub struct Daily {
    /// This is the name of its folder.
    pub name: String,
    /// An incomplete backup lacks something, such as a forum whose peers were offline.
    pub is_complete: bool,
    /// This is what the backup says about itself.
    pub summary: Summary,
}

impl Daily {
    /// Returns whether this is another server's backup.
    pub fn is_foreign(&self, group: u64) -> bool {
        self.summary.group.is_some_and(|own| own != group)
    }

    /// Returns whether this backup has every forum that an `older` one may have.
    fn covers(&self, older: &Self) -> bool {
        (self.is_complete || !older.is_complete) && self.summary.missing.is_subset(&older.summary.missing)
    }

    const fn day(&self) -> u64 {
        self.summary.begun_at_ms / DAY_MS
    }
}

/// Returns whether a hub lacks a complete backup from its last nightly time or later. One from the future does not count.
pub fn is_due(own: &[Daily], hub: u64, now_ms: u64) -> bool {
    let time_of_day_ms = NIGHT_MS + (hub.saturating_sub(1) % 6) * HUBS_APART_MS;
    let since_ms = now_ms.saturating_sub((now_ms + DAY_MS - time_of_day_ms) % DAY_MS);
    !own.iter().any(|one| one.is_complete && (since_ms..=now_ms).contains(&one.summary.begun_at_ms))
}

/// Returns those of a server's `own` backups that go after the backup `new` was made.
///
/// The first complete backup of each of the last `keep` days stays. So backups that an operator asks for displace no earlier day.
pub fn outdated<'a>(own: &'a [Daily], new: &'a Daily, keep: usize) -> Vec<&'a Daily> {
    let all = newest_first(own, new);
    let others = all.iter().copied().skip(1);

    if !new.is_complete {
        // Complete ones all stay, because they may have what the new one lacks. A retry replaces the attempts of its own day.
        let (replaced, earlier): (Vec<&Daily>, Vec<&Daily>) =
            others.filter(|one| !one.is_complete).partition(|one| one.day() == new.day() && new.covers(one));
        return replaced.into_iter().chain(earlier.into_iter().skip(keep.saturating_sub(1))).collect();
    }
    let mut kept = first_of_each_day(&all);
    kept.truncate(keep);
    kept.extend(last_verified(&all));
    others.filter(|one| kept.iter().all(|kept| kept.name != one.name)).collect()
}

/// Returns the backup with which the last `keep` days begin, if there are so many days.
pub fn first_kept<'a>(own: &'a [Daily], new: &'a Daily, keep: usize) -> Option<&'a Daily> {
    first_of_each_day(&newest_first(own, new)).get(keep.saturating_sub(1)).copied()
}

/// Returns the backups that may go when the disk is short, the oldest first. `own` begins with the newest.
///
/// The last verified one stays, and so does each one that may have the only copy of a forum.
pub fn expendable(own: &[Daily]) -> Vec<&Daily> {
    let all: Vec<&Daily> = own.iter().collect();
    let spared = last_verified(&all).map(|one| &one.name);
    let is_covered = |at: &usize| own[..*at].iter().any(|newer| newer.covers(&own[*at]));
    (0..own.len())
        .rev()
        .filter(is_covered)
        .map(|at| &own[at])
        .filter(|one| Some(&one.name) != spared)
        .collect()
}

fn newest_first<'a>(own: &'a [Daily], new: &Daily) -> Vec<&'a Daily> {
    let mut all: Vec<&Daily> = own.iter().collect();
    all.sort_by_key(|one| Reverse((one.name == new.name, one.summary.age_order())));
    all
}

fn first_of_each_day<'a>(newest_first: &[&'a Daily]) -> Vec<&'a Daily> {
    let complete: Vec<&Daily> = newest_first.iter().copied().filter(|one| one.is_complete).collect();
    complete.chunk_by(|one, other| one.day() == other.day()).filter_map(|day| day.last().copied()).collect()
}

fn last_verified<'a>(newest_first: &[&'a Daily]) -> Option<&'a Daily> {
    newest_first.iter().copied().find(|one| one.is_complete && one.summary.is_verified)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 60 * MINUTE_MS;

    /// Reads backups such as `v3`: a letter for verified, unverified or incomplete, and the hour. They are in the log's order.
    /// One that begins with `m` is incomplete, and also misses a forum.
    fn backups(line: &str) -> Vec<Daily> {
        let read = |(records, name): (u64, &str)| Daily {
            name: name.to_owned(),
            is_complete: !name.starts_with(['i', 'm']),
            summary: Summary {
                begun_at_ms: name[1..].parse::<u64>().unwrap() * HOUR_MS,
                records,
                is_verified: name.starts_with('v'),
                missing: name.starts_with('m').then_some(7).into_iter().collect(),
                ..Summary::default()
            },
        };
        (0..).zip(line.split_whitespace()).map(read).collect()
    }

    #[test]
    fn a_backup_is_due_once_a_night() {
        for (case, own, hub, hour, expected) in [
            ("there is none", "", 1, 12, true),
            ("the night has not come", "v12", 1, 26, false),
            ("it has come", "v12", 1, 27, true),
            ("it comes later for the second hub", "v12", 2, 27, false),
            ("tonight's is made", "v12 u27", 1, 50, false),
            ("the hub was off at night", "v27", 1, 60, true),
            ("tonight's lacks something", "v12 i27", 1, 32, true),
            ("the clock was wrong", "v12 v9000", 1, 27, true),
        ] {
            assert_eq!(is_due(&backups(own), hub, hour * HOUR_MS), expected, "{case}");
        }
    }

    #[test]
    fn old_backups_go_only_after_a_complete_one() {
        for (case, own, expected) in [
            ("two are kept", "v3 v27 v51", "v3"),
            ("a second one of a day displaces no other day", "v3 v27 v30", ""),
            ("a third one replaces the second", "v3 v27 v30 v31", "v30"),
            ("the next night leaves one of that day", "v3 v27 v31 v51", "v31 v3"),
            ("a retry that has less replaces nothing", "v3 i51 m56", ""),
            ("the last verified one stays", "v3 v27 u51 u75 u99", "u51 v3"),
            ("a complete one replaces the attempts", "v3 i27 i51 v56", "i51 i27"),
            ("an incomplete one displaces no complete one", "v3 v27 v51 i75", ""),
            ("a retry replaces the same day's attempt", "v3 i27 i51 i56", "i51"),
            ("attempts are bounded too", "v3 i27 i51 i75", "i27"),
            ("a wrong clock keeps nothing for ever", "v9000 v27 v51", "v9000"),
        ] {
            let own = backups(own);
            let gone = outdated(&own, own.last().unwrap(), 2);
            assert_eq!(Vec::from_iter(gone.iter().map(|one| &*one.name)).join(" "), expected, "{case}");
        }
    }

    #[test]
    fn a_short_disk_never_costs_an_only_copy() {
        for (case, own, expected) in [
            ("the only one stays", "v3", ""),
            ("the oldest goes first", "v3 v27 v51", "v3 v27"),
            ("the last verified one stays", "v3 v27 u51 u75", "v3 u51"),
            ("the last complete one stays", "u3 u27 i51 i75", "u3 i51"),
            ("the last one with a missing forum's copy stays", "v3 i27 i51 m75 m99", "i27 m75"),
        ] {
            let mut own = backups(own);
            own.reverse();
            assert_eq!(
                Vec::from_iter(expendable(&own).iter().map(|one| &*one.name)).join(" "),
                expected,
                "{case}"
            );
        }
    }
}
