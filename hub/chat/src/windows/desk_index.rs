//! Remembers which conversations of a desk may have which words, so that a search reads only those.
//!
//! Peers cannot search encrypted conversations, so the hub keeps a Bloom filter of each one in memory. A conversation that has not been
//! read since its last change is *unread*, and passes every query. The index therefore never hides a match, however incomplete it is.
//! Each change also wipes the conversation's filter, so nothing of a deleted text stays here.

use std::collections::BTreeMap;

use loop_atomjump::{find::Sought, normalize};
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::{
    adapter::StateReader,
    machine::{
        Event,
        sites::{Key, Kind, Sites, Value},
    },
};
use lru::LruCache;

use super::trigrams::{Filter, Filters};

/// A conversation takes so much memory beside its filter.
const ENTRY_BYTES: usize = 128;

/// A conversation's forum, and the user who has begun it.
pub(super) type ConversationId = (ForumKey, u32);

fn id_of(conversation: &v1::Conversation) -> Option<ConversationId> {
    Some((ForumKey::from_bytes(&conversation.forum_key)?, conversation.user_id))
}

const fn bytes_for(conversations: usize) -> usize {
    Filters::bytes_for(conversations) + (conversations + 1) * ENTRY_BYTES
}

/// A conversation's place among the results of a search. The greatest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_open: bool,
    newest_message: u32,
    key: Key,
}

/// The index of one desk. Each conversation has a number in it.
#[derive(Default)]
struct Desk {
    numbers: BTreeMap<ConversationId, usize>,
    free_numbers: Vec<usize>,
    /// A free number has no rank, and a full filter.
    ranks: Vec<Option<Rank>>,
    filters: Filters,
    /// The value says whether a read has begun since the conversation's last change.
    unread: BTreeMap<ConversationId, bool>,
}

impl Desk {
    fn add(&mut self, key: Key, conversation: &v1::Conversation) {
        let Some(id) = id_of(conversation) else { return };
        let number = self.free_numbers.pop().unwrap_or(self.ranks.len());
        if number == self.ranks.len() {
            self.ranks.push(None);
            self.filters.grow_to(self.ranks.len());
        }
        let newest_message = conversation.message_ids.last().copied().unwrap_or(0);
        self.ranks[number] = Some(Rank { is_open: !conversation.is_done, newest_message, key });
        self.numbers.insert(id, number);
        self.unread.insert(id, false);
    }

    fn remove(&mut self, conversation: &v1::Conversation) {
        let Some(id) = id_of(conversation) else { return };
        self.mark_unread(id);
        self.unread.remove(&id);
        if let Some(number) = self.numbers.remove(&id) {
            self.ranks[number] = None;
            self.free_numbers.push(number);
        }
    }

    fn mark_unread(&mut self, id: ConversationId) {
        if let Some(number) = self.numbers.get(&id)
            && self.unread.insert(id, false).is_none()
        {
            self.filters.set(*number, &Filter::full());
        }
    }

    fn mark_forum_unread(&mut self, forum: ForumKey) {
        let ids: Vec<_> = self.numbers.range((forum, 0)..=(forum, u32::MAX)).map(|(id, _)| *id).collect();
        for id in ids {
            self.mark_unread(id);
        }
    }

    /// Follows the change of one entry between two versions of the table.
    fn follow(&mut self, key: Key, before: &Sites, now: &Sites) {
        let old = before.get(&key).map(|entry| &entry.value);
        let new = now.get(&key).map(|entry| &entry.value);
        if let Some(Value::Conversation(conversation)) = old {
            self.remove(conversation);
        }
        if let Some(Value::Conversation(conversation)) = new {
            self.add(key, conversation);
        }

        let user = match new.or(old) {
            Some(Value::Forum(_)) => return self.mark_forum_unread(ForumKey(key.id)),
            Some(Value::Identity(identity)) => identity.user_id,
            Some(Value::Contact(contact)) => contact.user_id,
            Some(Value::Member(member)) => member.user_id,
            _ => return,
        };
        for id in now.conversations_of(key.scope, user).filter_map(id_of) {
            self.mark_unread(id);
        }
    }
}

/// The indexes of the desks that were searched last.
pub(super) struct DeskIndex {
    desks: LruCache<Scope, Desk>,
    /// The indexes reflect this version of the table.
    sites: Sites,
    bytes: usize,
    bytes_max: usize,
}

impl DeskIndex {
    pub fn new(bytes_max: usize) -> Self {
        Self { desks: LruCache::unbounded(), sites: Sites::default(), bytes: 0, bytes_max }
    }

    pub fn clear(&mut self) {
        *self = Self::new(self.bytes_max);
    }

    /// Changes the limit, and drops the desks that no longer fit. They are then searched without an index.
    pub fn set_limit(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
        self.make_room();
    }

    /// Returns its bytes, and their limit.
    pub const fn held(&self) -> (usize, usize) {
        (self.bytes, self.bytes_max)
    }

    /// Follows a batch of commands.
    pub fn applied(&mut self, events: &[Event], state: &StateReader) {
        if self.desks.is_empty() {
            return;
        }
        let changed = events.iter().filter_map(|event| match event {
            Event::RecordAppended(record) => record.facts().and(record.forum),
            Event::RowsReplaced(forum) => Some(*forum),
            _ => None,
        });
        let forums: Vec<ForumKey> =
            state.read(|state| changed.filter_map(|id| Some(state.forum(id)?.key)).collect());

        self.follow(state.read(|state| state.sites().clone()));
        for forum in forums {
            if let Some(site) = self.sites.of_forum(forum)
                && let Some(desk) = self.desks.peek_mut(&site)
            {
                desk.mark_forum_unread(forum);
            }
        }
    }

    fn follow(&mut self, now: Sites) {
        for key in now.changed_since(&self.sites) {
            let Some(desk) = self.desks.peek_mut(&key.scope) else { continue };
            self.bytes -= bytes_for(desk.ranks.len());
            if now.is_desk(key.scope) {
                desk.follow(key, &self.sites, &now);
                self.bytes += bytes_for(desk.ranks.len());
            } else {
                self.desks.pop(&key.scope);
            }
        }
        self.sites = now;
        self.make_room();
    }

    fn make_room(&mut self) {
        while self.bytes > self.bytes_max
            && let Some((_, desk)) = self.desks.pop_lru()
        {
            self.bytes -= bytes_for(desk.ranks.len());
        }
        if self.desks.is_empty() {
            // Nothing would keep the table current, and an old version holds memory.
            self.sites = Sites::default();
        }
    }

    /// Begins the index of a site, if that is a desk and fits. `current` must have been read while this index was locked.
    pub fn open(&mut self, site: Scope, current: Sites) {
        let count = usize::try_from(current.usage(site, Kind::Conversation).0).unwrap_or_default();
        if self.desks.contains(&site) || !current.is_desk(site) || bytes_for(count) > self.bytes_max {
            return;
        }
        if self.desks.is_empty() {
            self.sites = current;
        }
        let mut desk = Desk::default();
        for entry in self.sites.of_kind(site, Kind::Conversation) {
            if let Value::Conversation(conversation) = &entry.value {
                desk.add(entry.key, conversation);
            }
        }
        self.bytes += bytes_for(desk.ranks.len());
        self.desks.put(site, desk);
        self.make_room();
    }

    /// Returns the conversations that may match and those of `user`, in the order of results. `None` means that the site has no index.
    pub fn candidates(&mut self, site: Scope, sought: &Sought, user: Option<u32>) -> Option<Vec<Key>> {
        let desk = self.desks.get(&site)?;
        let mut numbers = desk.filters.passing(&sought.text());
        if let Some(user) = user {
            let ids = self.sites.conversations_of(site, user).filter_map(id_of);
            numbers.extend(ids.filter_map(|id| desk.numbers.get(&id).copied()));
        }
        let mut ranks: Vec<Rank> =
            numbers.into_iter().filter_map(|number| *desk.ranks.get(number)?).collect();
        ranks.sort_unstable();
        ranks.dedup();
        Some(ranks.into_iter().rev().map(|rank| rank.key).collect())
    }

    /// Returns the unread conversations, for the one task that reads them now.
    pub fn begin_reading(&mut self, site: Scope) -> Vec<ConversationId> {
        let Some(desk) = self.desks.peek_mut(&site) else { return Vec::new() };
        for has_begun in desk.unread.values_mut() {
            *has_begun = true;
        }
        desk.unread.keys().copied().collect()
    }

    /// Stores the filter of a conversation's messages, unless it has changed since [`Self::begin_reading`].
    pub fn store(&mut self, site: Scope, id: ConversationId, mut filter: Filter) {
        let Some(desk) = self.desks.peek_mut(&site) else { return };
        if desk.unread.get(&id) != Some(&true) {
            return;
        }
        let (forum, visitor) = id;
        let key = Key::of_conversation(site, visitor, forum);
        let Some(Value::Conversation(conversation)) = self.sites.get(&key).map(|entry| &entry.value) else {
            return;
        };

        // A search also finds a conversation by these.
        let holder = self.sites.holder(site, conversation);
        let name = self.sites.member(site, holder).map(|member| member.name.as_str());
        let email = self
            .sites
            .contact(site, holder)
            .filter(|contact| contact.is_shown)
            .map(|contact| contact.email.as_str());
        for label in [name, email, self.sites.sub(site, holder)].into_iter().flatten() {
            filter.add(&normalize::for_search(label));
        }
        desk.filters.set(desk.numbers[&id], &filter);
        desk.unread.remove(&id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_site::{SITE, TestSite, conversation};

    fn desk(visitors: u32, bytes_max: usize) -> (TestSite, DeskIndex) {
        let mut site = TestSite::new(true);
        for user in 1..=visitors {
            site.store(conversation(user, &[user], false));
        }
        let mut index = DeskIndex::new(bytes_max);
        index.open(SITE, site.table());
        (site, index)
    }

    fn read(index: &mut DeskIndex, ids: Vec<ConversationId>) {
        for id in ids {
            let mut filter = Filter::empty();
            filter.add(&format!("where is my order of item{}", id.1));
            filter.add(if id.1 == 2 { "rhubarb 绿茶" } else { "" });
            index.store(SITE, id, filter);
        }
    }

    fn read_all(index: &mut DeskIndex) {
        let ids = index.begin_reading(SITE);
        read(index, ids);
    }

    fn candidates(index: &mut DeskIndex, query: &str) -> Vec<u8> {
        let keys = index.candidates(SITE, &Sought::read(query).unwrap(), None).unwrap();
        keys.iter().map(|key| key.id[3]).collect()
    }

    #[test]
    fn a_rare_word_has_one_candidate_in_a_small_desk_and_in_a_large_one() {
        for visitors in [100, 1000] {
            let (_, mut index) = desk(visitors, usize::MAX);
            assert_eq!(candidates(&mut index, "rhubarb").len(), visitors as usize);
            read_all(&mut index);
            assert_eq!(candidates(&mut index, "HUBA"), [2]);
            assert_eq!(candidates(&mut index, "茶 order"), [2]);
            assert_eq!(candidates(&mut index, "my").len(), visitors as usize);
            assert!(index.begin_reading(SITE).is_empty());
        }
    }

    #[test]
    fn a_changed_conversation_is_a_candidate_until_it_has_been_read_again() {
        let (mut site, mut index) = desk(4, usize::MAX);
        let begun = index.begin_reading(SITE);
        site.store(conversation(1, &[1, 9], false));
        index.follow(site.table());
        read(&mut index, begun);
        assert_eq!(candidates(&mut index, "rhubarb"), [1, 2], "the read began before the change");

        let contact = v1::Contact {
            user_id: 3,
            email: "cleo@example.org".into(),
            is_shown: true,
            ..Default::default()
        };
        site.store(Value::Contact(contact));
        site.store(conversation(4, &[4], true));
        site.remove(conversation(2, &[2], false));
        site.store(conversation(5, &[5], false));
        index.follow(site.table());
        assert_eq!(candidates(&mut index, "cleo"), [1, 5, 3, 4]);
        read_all(&mut index);
        assert_eq!(candidates(&mut index, "cleo"), [3]);
        assert!(candidates(&mut index, "rhubarb").is_empty());
    }

    #[test]
    fn the_index_gives_way_to_a_lower_limit_and_trusts_no_read_from_before() {
        let (site, mut index) = desk(3, usize::MAX);
        let begun = index.begin_reading(SITE);
        index.set_limit(bytes_for(2));
        assert_eq!(index.held().0, 0);

        index.set_limit(usize::MAX);
        index.open(SITE, site.table());
        read(&mut index, begun);
        assert_eq!(candidates(&mut index, "rhubarb"), [3, 2, 1]);
    }

    #[test]
    fn nothing_of_a_removed_conversation_stays_in_its_filter() {
        let (mut site, mut index) = desk(2, usize::MAX);
        let passes_other_words =
            |index: &DeskIndex| index.desks.peek(&SITE).unwrap().filters.passing("coffee").contains(&1);
        read_all(&mut index);
        assert!(!passes_other_words(&index));

        site.remove(conversation(2, &[2], false));
        index.follow(site.table());
        assert!(passes_other_words(&index));
    }

    #[test]
    fn a_desk_that_outgrows_the_limit_loses_its_index() {
        let (mut site, mut index) = desk(2, bytes_for(2));
        assert_eq!(index.held().0, bytes_for(2));
        site.store(conversation(3, &[3], false));
        index.follow(site.table());
        index.open(SITE, site.table());
        assert_eq!(index.held().0, 0);
        assert!(index.candidates(SITE, &Sought::read("tea").unwrap(), None).is_none());
    }
}
