//! Which conversations have changed while a site's reader was away. Pure.
//!
//! The task log has their messages, but not that one was resolved or removed. So a cursor has a digest of which conversations there are,
//! and of which are done. New messages explain a part of its difference, and one more change can be found by its share of the rest.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::sites::{Key, Sites};

/// A message that was stored while the reader was away.
pub(super) struct Written {
    pub id: u32,
    pub forum: ForumKey,
    /// These are its author and its recipient.
    pub users: [Option<u32>; 2],
}

/// Returns the conversations that list any of these messages.
fn listing<'a>(sites: &'a Sites, site: Scope, written: &[Written]) -> BTreeMap<Key, &'a v1::Conversation> {
    let mut found = BTreeMap::new();
    for message in written {
        // At a desk, an answer need not name its recipient.
        let visitor = sites.forum(site, message.forum).map(|forum| forum.visitor);
        for user in message.users.into_iter().flatten().chain(visitor) {
            if let Some(one) = sites.conversation(site, user, message.forum)
                && one.message_ids.contains(&message.id)
            {
                found.insert(Key::of_conversation(site, one.user_id, message.forum), one);
            }
        }
    }
    found
}

/// Returns a site's open and done conversations in turn, the most recently active first.
pub(super) fn recent_first(sites: &Sites, site: Scope) -> impl Iterator<Item = Key> {
    let mut open = sites.conversations(site, false).fuse();
    let mut done = sites.conversations(site, true).fuse();
    let pairs = std::iter::repeat_with(move || [done.next(), open.next()]);
    pairs.take_while(|pair| pair.iter().any(Option::is_some)).flatten().flatten()
}

/// The conversations that have changed since the digest was `before`, and these messages were `written`; `None`: that cannot be told.
///
/// It looks through `all` conversations only for a change that no message explains, and only until it has found that one.
pub(super) fn missed(
    sites: &Sites,
    site: Scope,
    before: u32,
    written: &[Written],
    all: impl Iterator<Item = Key>,
) -> Option<BTreeSet<Key>> {
    let ids: BTreeSet<u32> = written.iter().map(|message| message.id).collect();
    let mut changed = BTreeSet::new();
    let mut rest = before ^ sites.conversation_digest(site);
    for (key, one) in listing(sites, site, written) {
        changed.insert(key);
        let is_new = one.message_ids.first().is_some_and(|id| ids.contains(id)) && !one.is_truncated;
        if is_new {
            rest ^= key.conversation_hash(one.is_done);
        }
    }

    if rest != 0 {
        // It was resolved or opened again, or was wrongly taken for new or for old.
        let explains = |key: &Key| {
            let [open, done] = [false, true].map(|is_done| key.conversation_hash(is_done));
            [open ^ done, open, done].contains(&rest)
        };
        let key = changed.iter().copied().chain(all).find(explains)?;
        changed.insert(key);
    }
    Some(changed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_site::{SITE, TestSite, conversation};

    fn site_with(conversations: &[(u32, &[u32], bool)]) -> TestSite {
        let mut site = TestSite::new(true);
        for (user, messages, is_done) in conversations {
            site.store(conversation(*user, messages, *is_done));
        }
        site
    }

    fn by(user: u32, id: u32) -> Written {
        let forum = ForumKey::from_bytes(&user.to_be_bytes().repeat(4)).unwrap();
        Written { id, forum, users: [Some(user), None] }
    }

    #[test]
    #[rustfmt::skip]
    fn a_change_is_named_or_else_is_a_reset() {
        type Case<'a> = (&'a str, &'a [(u32, &'a [u32], bool)], &'a [u32], Option<&'a [u32]>);
        let before = site_with(&[(1, &[10], false), (2, &[20], true)]).table().conversation_digest(SITE);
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
            let author = |id: u32| after.iter().find(|(_, ids, _)| ids.contains(&id)).unwrap().0;
            let written: Vec<_> = written.iter().map(|id| by(author(*id), *id)).collect();
            let sites = site_with(after).table();
            let found = missed(&sites, SITE, before, &written, recent_first(&sites, SITE));
            let users = found.map(|keys| Vec::from_iter(keys.iter().map(|key| u32::from(key.id[3]))));
            assert_eq!(users.as_deref(), expected, "{case}");
        }
    }

    #[test]
    fn a_poll_looks_only_at_what_has_changed() {
        let mut site = TestSite::new(true);
        for user in 1..=200 {
            site.store(conversation(user, &[user], user < 100));
        }
        for (change, written, expected) in [
            (conversation(150, &[150, 300], false), vec![by(150, 300)], 0),
            (conversation(1, &[1, 301], false), vec![by(1, 301)], 0),
            (conversation(160, &[160], true), Vec::new(), 1),
        ] {
            let before = site.table().conversation_digest(SITE);
            site.store(change);
            let sites = site.table();
            let mut looked_at = 0;
            let all = recent_first(&sites, SITE).inspect(|_| looked_at += 1);
            assert_eq!(missed(&sites, SITE, before, &written, all).unwrap().len(), 1);
            assert_eq!(looked_at, expected);
        }
    }
}
