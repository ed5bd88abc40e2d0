//! What is known of messages that are written, changed, imported and removed, and what goes where there is no room.

use std::collections::BTreeMap;

use super::*;

const FORUM: u32 = 178;
const DAY_MS: u64 = 86_400_000;

fn id(raw: u32) -> ForumId {
    ForumId::new(raw).unwrap()
}

fn message(id: u32, at_s: u64) -> v1::MessageStored {
    v1::MessageStored { id, forum_id: FORUM, active: true, shouted_at_s: at_s, ..Default::default() }
}

fn begun() -> Fingerprints {
    Fingerprints { key: Some([7; 16]), ..Fingerprints::default() }
}

/// Record `number` stores a message or removes it.
fn follow(known: &mut Fingerprints, number: u64, kinds: Vec<Kind>, was_empty: bool, now_ms: u64) {
    let facts: Vec<_> = kinds.into_iter().map(|kind| v1::Fact { kind: Some(kind) }).collect();
    let (forum, record) = (id(FORUM), TaskId::new(number).unwrap());
    known.follow(forum, record, &facts, was_empty, HubTime(now_ms));
    known.check(|_| true).unwrap();
}

fn ids(known: &Fingerprints) -> Vec<u32> {
    let known = known.of(id(FORUM), false).unwrap();
    known.messages().map(|message| message.id).collect()
}

#[test]
fn messages_are_known_in_the_order_in_which_they_are_shown_and_each_as_it_is_now() {
    let mut known = begun();
    assert!(known.of(id(FORUM), false).is_none(), "there are some, whichever");
    assert!(known.of(id(FORUM), true).is_some_and(|known| known.is_complete()));
    let typing = v1::MessageStored { status: v1::MessageStatus::Typing.into(), ..message(3, 100) };
    let stored = [typing, message(4, 101), message(5, 101)].map(Kind::MessageStored);
    follow(&mut known, 1, stored.into(), true, 101_000);
    let before = known.of(id(FORUM), false).unwrap();
    follow(&mut known, 2, vec![Kind::MessageStored(message(3, 102))], false, 102_000);
    assert_eq!((ids(&known), before.messages().next().unwrap().id), (vec![4, 5, 3], 3));
    let now = known.of(id(FORUM), false).unwrap();
    let last = *now.messages().next_back().unwrap();
    assert_eq!(last, now.fingerprint(&message(3, 102)));
    let other = v1::MessageStored { text: "tea".into(), ..message(3, 102) };
    assert_ne!(last, now.fingerprint(&other));
    let gone = [
        Kind::MessageRemoved(v1::MessageRemoved { id: 4, forum_id: FORUM }),
        Kind::MessageHidden(v1::MessageHidden { id: 3, forum_id: FORUM, finished: false }),
        Kind::MessageRemoved(v1::MessageRemoved { id: 5, forum_id: FORUM + 1 }),
    ];
    follow(&mut known, 3, gone.into(), false, 102_000);
    assert_eq!((ids(&known), known.len()), (vec![5], 1));
}

#[test]
fn all_messages_of_a_long_forum_are_known_and_old_ones_as_they_are_now() {
    const LAST: u32 = 3 * NEWEST_MAX as u32;
    let (mut known, mut expected) = (begun(), BTreeMap::new());
    let mut store = |known: &mut Fingerprints, number: u64, rows: Vec<v1::MessageStored>| {
        expected.extend(rows.iter().map(|row| ((row.shouted_at_s, row.id), row.clone())));
        follow(known, number, rows.into_iter().map(Kind::MessageStored).collect(), number == 1, 0);
    };
    for first in (1..LAST).step_by(1000) {
        let rows = (first..=LAST.min(first + 999)).map(|id| message(id, 20_000 + u64::from(id)));
        store(&mut known, first.into(), rows.collect());
    }
    // An old one says something else, and very many come that are older than all of these but one.
    store(&mut known, 20_000, vec![v1::MessageStored { text: "tea".into(), ..message(7, 20_007) }]);
    let imported = (LAST + 1..=2 * LAST).map(|id| message(id, if id == 2 * LAST { 1 } else { 20_001 }));
    store(&mut known, 20_001, imported.collect());
    let gone = (1..=600).map(|id| Kind::MessageRemoved(v1::MessageRemoved { id, forum_id: FORUM }));
    follow(&mut known, 20_002, gone.collect(), false, 0);
    expected.retain(|(_, id), _| *id > 600);

    let now = known.of(id(FORUM), false).unwrap();
    let expected: Vec<Fingerprint> = expected.values().map(|row| now.fingerprint(row)).collect();
    assert!(now.is_complete() && now.messages().eq(&expected) && known.len() == expected.len());
    let (first, end) = (expected[700].place(), expected[20_000].place());
    assert!(now.between(first, Some(end)).eq(&expected[700..20_000]));
    assert!(now.between(end, None).eq(&expected[20_000..]));
}

/// Each record of an import brings hundreds, while nobody can look at the state.
#[test]
fn imported_messages_are_looked_for_in_few_blocks_although_people_write_there_meanwhile() {
    const LAST: u32 = 4 * NEWEST_MAX as u32;
    let mut known = begun();
    let stored = |id: u32| Kind::MessageStored(message(id, id.into()));
    follow(&mut known, 1, vec![stored(2 * LAST)], true, 0);
    for first in (1..LAST).step_by(512) {
        follow(&mut known, (first + 1).into(), (first..first + 512).map(stored).collect(), false, 0);
    }
    let all = known.of(id(FORUM), false).unwrap();
    assert!(all.known.older.len() > 20);
    for wanted in [1, LAST / 2, LAST + 1, 2 * LAST] {
        let looked_at = all.known.older.iter().filter(|block| block.may_have(&(wanted..=wanted)));
        assert!(looked_at.count() <= 1, "{wanted}");
    }
    let with_ids: Vec<u32> = all.with_ids(LAST - 600..=LAST + 5).map(|message| message.id).collect();
    assert!(with_ids.into_iter().eq(LAST - 600..=LAST));
}

/// Whatever came there before may be dated up to a day later.
#[test]
fn where_there_were_messages_before_those_are_known_that_come_a_day_later() {
    let mut known = begun();
    for (days, expected) in [(0, vec![]), (1, vec![]), (2, vec![3])] {
        let now_ms = days * DAY_MS + 5_000;
        let message = message(days as u32 + 1, now_ms / 1000);
        follow(&mut known, days + 1, vec![Kind::MessageStored(message)], false, now_ms);
        assert_eq!(ids(&known), expected, "after {days} days");
    }
}

#[test]
fn where_there_is_no_more_room_old_messages_of_the_longest_forum_go_and_then_the_quietest_forum() {
    let mut known = begun();
    let full = || vec![Fingerprint { at_s: 1, id: 1, hash: 1 }; NEWEST_MAX];
    let forums = (ALL_MAX / NEWEST_MAX) as u32 - 1;
    for number in 1..=forums {
        let older = if number == forums { vec![full()] } else { Vec::new() };
        let record = TaskId::new(number.into()).unwrap();
        known.put(id(1000 + number), record, Known::new(older, full(), None));
    }
    let mut write = |record: u64, forum: u32, ids: RangeInclusive<u32>| {
        let is_first = ids.contains(&1);
        let row = |id| v1::MessageStored { forum_id: forum, ..message(id, 1) };
        let facts: Vec<_> = ids.map(|id| v1::Fact { kind: Some(Kind::MessageStored(row(id))) }).collect();
        known.follow(id(forum), TaskId::new(record).unwrap(), &facts, is_first, HubTime(0));
        known.shrink_to(ALL_MAX as u64);
        let is_complete = |forum| known.of(id(forum), false).map(|known| known.is_complete());
        (known.len(), is_complete(1001), is_complete(1000 + forums))
    };
    assert_eq!(write(5000, 178, 1..=1), (ALL_MAX + 1 - NEWEST_MAX, Some(true), Some(false)));
    assert_eq!(write(5001, 178, 2..=NEWEST_MAX as u32), (ALL_MAX, Some(true), Some(false)));
    assert_eq!(write(5002, 179, 1..=1), (ALL_MAX + 1 - NEWEST_MAX, None, Some(false)));
}

/// Snapshots store these hashes. The expected one is from Python's `hashlib`.
#[test]
fn the_hash_of_a_message_never_changes() {
    let row = v1::MessageStored { text: "Ann: hello".into(), html: "x".repeat(300), ..message(3, 100) };
    assert_eq!(Fingerprint::of(&[7; 16], &row).hash, 0xf9c8_eea5);
}
