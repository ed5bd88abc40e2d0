//! Which conversations have changed while a site's reader was away. Pure.
//!
//! The task log has their messages, but not that one was resolved or removed. So a cursor has a digest of which conversations there are,
//! and of which are done. New messages explain a part of its difference, and one more change can be found by its share of the rest.

use std::collections::BTreeSet;

use loop_proto::v1;
use loop_raft_store::machine::sites::{Entry, Key, Value};

/// An entry of a conversation, with its value.
fn open(entry: &Entry) -> Option<(Key, &v1::Conversation)> {
    if let Value::Conversation(conversation) = &entry.value { Some((entry.key, conversation)) } else { None }
}

/// A cheap hash, because each poll goes through all conversations of its site.
fn hash(key: Key, is_done: bool) -> u32 {
    let id = u128::from_be_bytes(key.id);
    let mix = |state: u64, word: u64| (state.rotate_left(32) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ([(id >> 64) as u64, id as u64, is_done.into(), 0].into_iter().fold(1, mix) >> 32) as u32
}

/// The digest of these entries. That of a table follows its changes by XOR with that of the entries before and after.
pub(super) fn digest<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> u32 {
    entries.into_iter().filter_map(open).fold(0, |digest, (key, one)| digest ^ hash(key, one.is_done))
}

/// The conversations that have changed since the digest was `before`, and these messages were `written`; `None`: that cannot be told.
pub(super) fn missed(all: &[&Entry], before: u32, written: &BTreeSet<u32>) -> Option<BTreeSet<Key>> {
    let conversations = || all.iter().copied().filter_map(open);
    let (mut changed, mut rest) = (BTreeSet::new(), before);
    for (key, one) in conversations() {
        // Not only the last one: that may wait for a peer, or have been hidden.
        if !written.is_empty() && one.message_ids.iter().any(|id| written.contains(id)) {
            changed.insert(key);
        }
        let is_new = one.message_ids.first().is_some_and(|id| written.contains(id)) && !one.is_truncated;
        if !is_new {
            rest ^= hash(key, one.is_done);
        }
    }

    if rest != 0 {
        // It was resolved or opened again, or was wrongly taken for new or for old.
        let explains = |(key, _): &(Key, _)| {
            let [open, done] = [false, true].map(|is_done| hash(*key, is_done));
            [open ^ done, open, done].contains(&rest)
        };
        changed.insert(conversations().find(explains)?.0);
    }
    Some(changed)
}

#[cfg(test)]
mod tests {
    use loop_proto::sites::Scope;

    use super::*;

    fn entry((user_id, messages, is_done): &(u32, &[u32], bool)) -> Entry {
        let one = v1::Conversation {
            user_id: *user_id,
            message_ids: messages.to_vec(),
            is_done: *is_done,
            ..Default::default()
        };
        Entry::of(Scope([1; 16]), Value::Conversation(Box::new(one)))
    }

    #[test]
    #[rustfmt::skip]
    fn a_change_is_named_or_else_is_a_reset() {
        type Case<'a> = (&'a str, &'a [(u32, &'a [u32], bool)], &'a [u32], Option<&'a [u32]>);
        let before = [(1, &[10][..], false), (2, &[20], true)].each_ref().map(entry);
        let cases: [Case<'_>; 9] = [
            ("nothing",          &[(1, &[10], false), (2, &[20], true)],                        &[],       Some(&[])),
            ("an answer",        &[(1, &[10, 30], false), (2, &[20], true)],                    &[30],     Some(&[1])),
            ("one of two",       &[(1, &[10, 30, 31], false), (2, &[20], true)],                &[30],     Some(&[1])),
            ("resolved",         &[(1, &[10], true), (2, &[20], true)],                         &[],       Some(&[1])),
            ("asked again",      &[(1, &[10], false), (2, &[20, 30], false)],                   &[30],     Some(&[2])),
            ("an edit",          &[(1, &[10], false), (2, &[20], true)],                        &[10],     Some(&[1])),
            ("new and resolved", &[(1, &[10], true), (2, &[20], true), (3, &[30, 31], true)],   &[30, 31], Some(&[1, 3])),
            ("two at once",      &[(1, &[10], true), (2, &[20], false)],                        &[],       None),
            ("erased",           &[(1, &[10], false)],                                          &[],       None),
        ];
        for (case, after, written, expected) in cases {
            let after: Vec<_> = after.iter().map(entry).collect();
            let found = missed(&Vec::from_iter(&after), digest(&before), &written.iter().copied().collect());
            let users = found.map(|keys| Vec::from_iter(keys.iter().map(|key| u32::from(key.id[3]))));
            assert_eq!(users.as_deref(), expected, "{case}");
        }
    }
}
