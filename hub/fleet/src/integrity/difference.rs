//! Compares rows with the fingerprints of a forum's messages. Pure.

use std::collections::BTreeMap;

use loop_proto::v1;
use loop_raft_store::machine::{Fingerprint, KnownMessages, Verification};

/// Messages by id, with what they must be.
pub(super) type Missing = BTreeMap<u32, Fingerprint>;

/// How a page of a serving copy differs from what was written.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Difference {
    /// It lacks these, or has an earlier version.
    pub missing: Missing,
    /// It still shows these.
    pub deleted: Vec<u32>,
    /// So many of its rows have no fingerprint, and may be right.
    pub unverified: u64,
}

impl Difference {
    pub fn wrong(&self) -> u64 {
        (self.missing.len() + self.deleted.len()) as u64
    }
}

/// Compares the messages above id `after` and up to `last` with what was known before and after they were read. One that has changed
/// meanwhile is left out: the log brings it to every copy.
pub(super) fn difference(
    known: [&KnownMessages; 2],
    rows: &[v1::MessageStored],
    (after, last): (u32, u32),
) -> Difference {
    let in_range =
        |known: &KnownMessages| known.with_ids(after + 1..=last).map(|one| (one.id, *one)).collect();
    let [before, mut missing]: [Missing; 2] = known.map(in_range);
    let (mut deleted, mut unverified) = (Vec::new(), 0);
    for row in rows {
        match known[1].verify(row, missing.get(&row.id)) {
            Verification::Verified => drop(missing.remove(&row.id)),
            _ if missing.contains_key(&row.id) || before.contains_key(&row.id) => {}
            // A repair hides these on every copy. With fewer fingerprints, it may be an old message with a damaged date.
            Verification::Refuted if known[1].is_complete() => deleted.push(row.id),
            _ => unverified += 1,
        }
    }
    missing.retain(|id, now| before.get(id) == Some(now));
    Difference { missing, deleted, unverified }
}

/// How many messages a backup of these shown rows would get wrong. They are ascending, and all that their copy has above the first of `ids`
/// and up to the second. `known` is from before and after the copy was made.
pub fn count_wrong(known: [&KnownMessages; 2], rows: &[v1::MessageStored], ids: (u32, u32)) -> u64 {
    let mut found = difference(known, rows, ids);
    // Typing notices come and go while a copy is made, and none is restored.
    found
        .deleted
        .retain(|id| rows.iter().any(|row| row.id == *id && row.status() != v1::MessageStatus::Typing));
    found.wrong()
}

#[cfg(test)]
mod tests {
    use loop_proto::v1::{command::Body, fact::Kind};
    use loop_raft_store::machine::level;

    use super::*;
    use crate::placement::balance::world::{World, forum};

    fn row(id: u32, text: &str) -> v1::MessageStored {
        let (text, status) = (text.to_owned(), v1::MessageStatus::Final.into());
        v1::MessageStored { id, forum_id: forum(1).get(), active: true, text, status, ..Default::default() }
    }

    fn store(world: &mut World, rows: &[v1::MessageStored]) -> KnownMessages {
        let rows = rows.iter().map(|row| v1::Fact { kind: Some(Kind::MessageStored(row.clone())) }).collect();
        world.apply(Body::StoreRows(v1::StoreRows { forum_id: forum(1).get(), rows, newest_record: 0 }));
        world.state.known_messages(forum(1)).unwrap()
    }

    #[test]
    fn a_page_lacks_what_is_absent_or_older_on_it_and_not_what_has_changed_since_it_was_asked_for() {
        let mut world = World::new(1);
        world.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        world.open(&[1]);
        let before = store(&mut world, &[1, 2, 3, 5, 8].map(|id| row(id, "sent")));
        let now = store(&mut world, &[row(5, "changed meanwhile"), row(6, "new")]);
        let page = [row(1, "sent"), row(3, "typ"), row(4, "deleted"), row(7, "deleted")];
        let Difference { missing, deleted, .. } = difference([&before, &now], &page, (0, 7));
        assert_eq!((missing.into_keys().collect::<Vec<_>>(), deleted), (vec![2, 3], vec![4, 7]));
    }
}
