//! The bounds that an operator may change, each with its number, its name and the values that can work.

use loop_proto::v1::BoundUnit;

use super::bounds::Bounds;

/// A bound that can be changed.
#[derive(Debug)]
pub struct Settable {
    /// Its number in commands, for ever the same: that of its field in snapshots.
    pub number: u32,
    /// Its name for operators.
    pub name: &'static str,
    /// What it counts.
    pub unit: BoundUnit,
    /// The least value that works.
    pub least: u64,
    /// The most.
    pub most: u64,
    /// What it bounds.
    pub means: &'static str,
    field: fn(&mut Bounds) -> &mut u64,
}

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const DAY_MS: u64 = 24 * 3_600_000;

macro_rules! settable {
    ($($number:literal $name:literal $field:ident: $unit:ident $least:expr, $most:expr, $means:literal;)*) => {
        /// All of them, as operators read them. What is not here follows from ids, from the wire, or from what peers take.
        pub const SETTABLE: &[Settable] = &[$(Settable {
            number: $number,
            name: $name,
            unit: BoundUnit::$unit,
            least: $least,
            most: $most,
            means: $means,
            field: |bounds| &mut bounds.$field,
        },)*];
    };
}

settable! {
    1 "forums" forums_max: Unspecified 1, 16_000_000, "forums";
    2 "peers" peers_max: Unspecified 1, 100_000, "peers; above it new ones take the places of those long gone";
    9 "records" records_max: Unspecified 100, 100_000_000, "records of the task log kept for peers that are away";
    10 "records-bytes" records_bytes_max: Bytes 16 * MIB, 64 * GIB, "the same in bytes";
    4 "open-tasks" open_tasks_max: Unspecified 100, 1_000_000, "writes that no peer has executed yet";
    6 "open-tasks-bytes" open_tasks_bytes_max: Bytes 16 * MIB, 16 * GIB, "the same in bytes";
    27 "moves" invitations_open_max: Unspecified 1, 100_000, "copies of forums on their way to a peer";
    16 "sessions" sessions_max: Unspecified 1_000, 100_000_000, "sessions; above it the oldest go";
    17 "sessions-bytes" sessions_bytes_max: Bytes MIB, 64 * GIB, "the same in bytes";
    19 "session-age" session_age_ms: Ms DAY_MS, 10_000 * DAY_MS, "how long a session is kept without a write";
    11 "receipts" receipts_max: Unspecified 1_000, 10_000_000, "answered writes that are recognised when they are sent again";
    12 "receipts-bytes" receipts_bytes_max: Bytes MIB, 16 * GIB, "the same in bytes";
    13 "receipt-age" receipt_age_ms: Ms 60_000, DAY_MS, "for how long they are";
    29 "typing" open_messages_max: Unspecified 100, 10_000_000, "messages that somebody types; above it the oldest go";
    30 "typing-age" open_message_age_ms: Ms 1_000, DAY_MS, "how long one stays that nobody goes on with";
    32 "empty-forum-age" empty_forum_age_ms: Ms 1_000, 1_000 * DAY_MS, "how long a forum stays in which there is nothing";
    31 "suspension" suspension_ms: Ms 100, DAY_MS, "how long a peer is suspended that breaks a rule for the first time";
    33 "images" images_max: Unspecified 1, 100_000_000, "shared images; at the limit new ones are refused";
    34 "user-images" user_images_max: Unspecified 1, 100_000_000, "the same of one user";
    35 "visitor-image-bytes" visitor_image_bytes_max: Bytes 2 * MIB, 1024 * GIB, "the images of one user without an account";
    36 "account-image-bytes" account_image_bytes_max: Bytes 2 * MIB, 1024 * GIB, "the images of one user with an account";
    37 "accounts" accounts_max: Unspecified 1, 100_000_000, "accounts";
    38 "fingerprints" fingerprints_max: Unspecified 10_000, 1_000_000_000, "messages that hubs can check; above it the oldest go unchecked";
    39 "published-files" published_files_max: Unspecified 1, 1_000_000, "published files; a large one counts once for each half MiB";
    40 "drafting" drafting: Unspecified 0, 1, "1: hubs execute ordinary writes themselves; 0: a peer executes each one";
    41 "sites" sites_max: Unspecified 1, 10_000_000, "sites";
    42 "sites-bytes" sites_bytes_max: Bytes MIB, 64 * GIB, "their bans, inboxes and visitors; above seven eighths, only small sites grow";
    43 "erase-within" erase_within_ms: Ms 5_000, 366 * DAY_MS, "after how long what was deleted is in no file of a hub or a connected peer";
    44 "tombstones" tombstones_max: Unspecified 1_000, 1_000_000_000, "deletions that no backup or outdated copy undoes; above it further ones can be undone so";
    45 "authors" authors_max: Unspecified 1_000, 1_000_000_000, "pairs of a user and a forum in which they took part; above it erasures read more forums";
    46 "subscribers" subscribers_max: Unspecified 1, 1_000_000_000, "subscriptions to all forums together; at the limit new ones are refused";
}

impl Settable {
    /// Whether there is a bound of that number.
    pub(super) const fn is_known(number: u32) -> bool {
        let mut bounds = SETTABLE;
        while let [first, rest @ ..] = bounds {
            if first.number == number {
                return true;
            }
            bounds = rest;
        }
        false
    }

    /// The bound of that number.
    pub fn of_number(number: u32) -> Option<&'static Self> {
        SETTABLE.iter().find(|bound| bound.number == number)
    }

    /// The bound of that name.
    pub fn of_name(name: &str) -> Option<&'static Self> {
        SETTABLE.iter().find(|bound| bound.name == name)
    }

    /// Its value.
    pub fn get(&self, bounds: &Bounds) -> u64 {
        *(self.field)(&mut bounds.clone())
    }

    /// Changes it.
    pub fn set(&self, bounds: &mut Bounds, value: u64) {
        *(self.field)(bounds) = value;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_bound_has_a_number_a_name_and_a_value_of_its_own_and_begins_with_one_that_works() {
        let numbers: BTreeSet<u32> = SETTABLE.iter().map(|bound| bound.number).collect();
        let names: BTreeSet<&str> = SETTABLE.iter().map(|bound| bound.name).collect();
        assert_eq!((numbers.len(), names.len()), (SETTABLE.len(), SETTABLE.len()));
        let mut bounds = Bounds::STANDARD;
        for (bound, value) in SETTABLE.iter().zip(1..) {
            assert!((bound.least..=bound.most).contains(&bound.get(&Bounds::STANDARD)), "{bound:?}");
            bound.set(&mut bounds, value);
        }
        assert!(SETTABLE.iter().zip(1..).all(|(bound, value)| bound.get(&bounds) == value));
    }
}
