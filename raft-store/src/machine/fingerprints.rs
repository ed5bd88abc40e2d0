//! What the hubs know of messages without keeping them: a fingerprint of each, as far as there is room. By these they see whether rows
//! that a peer sends are what was written, and all of it.
//!
//! Follows the log's facts as whoever keeps the rows does. Peers do not know the key, so few bits are enough: nobody can try texts until
//! they fit.

use std::{
    collections::BTreeSet,
    ops::{Deref, RangeInclusive},
    sync::Arc,
};

use imbl::{OrdMap, OrdSet};
use loop_proto::{
    ids::{ForumId, HubTime, TaskId},
    shown,
    v1::{self, fact::Kind},
};
use ring::digest::{SHA256, digest};

/// Most of one forum's newest messages; above it so many become older ones at once.
const NEWEST_MAX: usize = 4096;
const AGE_AT_ONCE: usize = 512;
/// Most messages of all forums together unless the bound was changed, twelve bytes each. Above it the forum with most blocks of older ones gives up its first. Where there
/// are none, all those of the forum go in which nothing has changed for longest.
pub const ALL_MAX: usize = 4 << 20;
/// Rows may be dated this much ahead of the log's time, seconds: old ones come from other servers, with clocks of their own. Hubs take no page
/// of rows with a later one. Part of the format: the same for every hub.
pub const AHEAD_S: u64 = 86_400;
/// Room for what is hashed of a usual message beside its text and markup.
const FIELDS_BYTES: usize = 192;

/// What fingerprints are made with.
pub(super) type Key = [u8; 16];

/// A message's place in its forum: when it was shouted, seconds, and its id. Later is greater.
pub type Place = (u64, u32);

/// What is known of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint {
    /// When it was shouted, seconds.
    pub at_s: u32,
    /// Its id.
    pub id: u32,
    /// What all that anybody is shown of it hashes to.
    pub hash: u32,
}

impl Fingerprint {
    fn of(key: &Key, message: &v1::MessageStored) -> Self {
        let mut bytes = Vec::with_capacity(FIELDS_BYTES + message.text.len() + message.html.len());
        bytes.extend_from_slice(key);
        shown::put(message, |part| bytes.extend_from_slice(part));

        // Unlike `sha2`, `ring` has vector code for processors without SHA instructions.
        let sha256 = digest(&SHA256, &bytes);
        let first_bytes = *sha256.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        Self { at_s: seconds(message), id: message.id, hash: u32::from_le_bytes(first_bytes) }
    }

    /// Where the message stands.
    pub fn place(&self) -> Place {
        (self.at_s.into(), self.id)
    }
}

/// Later dates than there are have the same place: no page of rows with one of them is taken.
fn seconds(message: &v1::MessageStored) -> u32 {
    u32::try_from(message.shouted_at_s).unwrap_or(u32::MAX)
}

/// Some of a forum's older messages, in their order.
#[derive(Clone, Debug)]
pub(super) struct Block {
    messages: Vec<Fingerprint>,
    /// No id is lower than the first or higher than the second. Messages mostly stand in the order of their ids, so one is looked for in
    /// few blocks.
    ids: (u32, u32),
}

impl Block {
    fn new(messages: Vec<Fingerprint>) -> Self {
        let widest = |(lowest, highest): (u32, u32), message: &Fingerprint| {
            (lowest.min(message.id), highest.max(message.id))
        };
        let ids = messages.iter().fold((u32::MAX, 0), widest);
        Self { messages, ids }
    }

    fn may_have(&self, ids: &RangeInclusive<u32>) -> bool {
        self.ids.0 <= *ids.end() && *ids.start() <= self.ids.1
    }
}

/// Of a block that a message has left it may not be known between which ids the rest lies.
impl PartialEq for Block {
    fn eq(&self, other: &Self) -> bool {
        self.messages == other.messages
    }
}

impl Deref for Block {
    type Target = [Fingerprint];

    fn deref(&self) -> &[Fingerprint] {
        &self.messages
    }
}

/// The messages of one forum that are shown, as far as they are known.
#[derive(Clone, Debug, Default)]
pub(super) struct Known {
    /// The newest, the oldest of them first.
    pub newest: Vec<Fingerprint>,
    /// Those before them, in blocks, the oldest first. Copies share these: hardly any of them ever changes.
    pub older: Vec<Arc<Block>>,
    /// Of what stands here or before nothing is known; `None`: these are all there are.
    pub floor: Option<Place>,
    /// How many there are.
    len: usize,
    /// No id is higher. Ids grow, so a new message is not looked for among those that are known, of which a record may bring a thousand.
    highest: u32,
}

/// What a snapshot was read from may have had a message with a higher id, which is gone.
impl PartialEq for Known {
    fn eq(&self, other: &Self) -> bool {
        (&self.newest, &self.older, self.floor) == (&other.newest, &other.older, other.floor)
    }
}

impl Known {
    /// As a snapshot has them.
    pub fn new(older: Vec<Vec<Fingerprint>>, newest: Vec<Fingerprint>, floor: Option<Place>) -> Self {
        let older = older.into_iter().map(|messages| Arc::new(Block::new(messages))).collect();
        let known = Self { newest, older, floor, len: 0, highest: 0 };
        let len = known.iter().count();
        let highest = known.iter().map(|message| message.id).max().unwrap_or(0);
        Self { len, highest, ..known }
    }

    /// All of them, the oldest first.
    fn iter(&self) -> impl DoubleEndedIterator<Item = &Fingerprint> {
        self.older.iter().flat_map(|block| block.iter()).chain(&self.newest)
    }

    fn reaches(&self, place: Place) -> bool {
        self.floor.is_none_or(|floor| place > floor)
    }

    fn remove(&mut self, id: u32) {
        if id > self.highest {
            return;
        }
        let place_in = |messages: &[Fingerprint]| messages.iter().rposition(|known| known.id == id);
        // Mostly it is one of the newest.
        if let Some(at) = place_in(&self.newest) {
            self.newest.remove(at);
            self.len -= 1;
            return;
        }
        let mut blocks = self.older.iter().enumerate().rev().filter(|(_, block)| block.may_have(&(id..=id)));
        if let Some((block, at)) = blocks.find_map(|(block, messages)| Some((block, place_in(messages)?))) {
            let messages = &mut Arc::make_mut(&mut self.older[block]).messages;
            messages.remove(at);
            self.len -= 1;
            if messages.is_empty() {
                self.older.remove(block);
            }
        }
    }

    fn insert(&mut self, message: Fingerprint) {
        let place = message.place();
        if !self.reaches(place) {
            return;
        }
        self.len += 1;
        self.highest = self.highest.max(message.id);
        let is_before = |known: &Fingerprint| known.place() < place;
        let block = self.older.partition_point(|block| block.last().is_some_and(|last| last.place() < place));
        let Some(found) = self.older.get_mut(block).map(Arc::make_mut) else {
            let at = self.newest.partition_point(is_before);
            return self.newest.insert(at, message);
        };
        let at = found.messages.partition_point(is_before);
        found.messages.insert(at, message);
        found.ids = (found.ids.0.min(message.id), found.ids.1.max(message.id));
        // An import may bring very many that are older than what people have written here.
        if found.messages.len() > NEWEST_MAX {
            let rest = found.messages.split_off(NEWEST_MAX / 2);
            let mut first = std::mem::take(&mut found.messages);
            first.shrink_to_fit();
            *found = Block::new(first);
            self.older.insert(block + 1, Arc::new(Block::new(rest)));
        }
    }

    /// Where there are too many of the newest, the first of them become older ones. One record may have brought more than do so at once.
    fn age(&mut self) {
        let over = self.newest.len().saturating_sub(NEWEST_MAX);
        if over > 0 {
            let block = Block::new(self.newest.drain(..over + AGE_AT_ONCE - 1).collect());
            self.older.push(Arc::new(block));
            self.newest.shrink_to(NEWEST_MAX);
        }
    }

    /// The first block of older ones goes, if there is one.
    fn drop_oldest(&mut self) {
        if !self.older.is_empty() {
            let gone = self.older.remove(0);
            self.len -= gone.len();
            self.floor = gone.last().map(Fingerprint::place).or(self.floor);
        }
    }
}

/// What the hubs know of one forum's messages, for whoever compares rows with it. Cheap to clone.
#[derive(Clone)]
pub struct KnownMessages {
    key: Key,
    known: Arc<Known>,
}

impl KnownMessages {
    /// All that is known, the oldest first.
    pub fn messages(&self) -> impl DoubleEndedIterator<Item = &Fingerprint> {
        self.known.iter()
    }

    /// Those that stand at `first` or behind it, and before `end` if there is one, the oldest first.
    pub fn between(&self, first: Place, end: Option<Place>) -> impl Iterator<Item = &Fingerprint> {
        let blocks = &self.known.older;
        let passed = blocks.partition_point(|block| block.last().is_some_and(|last| last.place() < first));
        let older = blocks[passed..].iter().flat_map(|block| block.iter());
        let newest = &self.known.newest;
        let newest = &newest[newest.partition_point(|known| known.place() < first)..];
        let behind = older.chain(newest).skip_while(move |known| known.place() < first);
        behind.take_while(move |known| end.is_none_or(|end| known.place() < end))
    }

    /// Returns those that stand before a place, the newest first.
    pub fn before(&self, end: Place) -> impl Iterator<Item = &Fingerprint> {
        self.known.iter().rev().skip_while(move |known| known.place() >= end)
    }

    /// Returns the one that stands at this place.
    pub fn at(&self, place: Place) -> Option<&Fingerprint> {
        let blocks = &self.known.older;
        let passed = blocks.partition_point(|block| block.last().is_some_and(|last| last.place() < place));
        let near: &[Fingerprint] = blocks.get(passed).map_or(&self.known.newest, |block| block);
        near.binary_search_by_key(&place, Fingerprint::place).ok().map(|at| &near[at])
    }

    /// Their number.
    pub fn count(&self) -> usize {
        self.known.len
    }

    /// Whether any of them stands before this place.
    pub fn has_before(&self, place: Place) -> bool {
        self.between(Place::default(), Some(place)).next().is_some()
    }

    /// Those with one of these ids, the oldest first.
    pub fn with_ids(&self, ids: RangeInclusive<u32>) -> impl Iterator<Item = &Fingerprint> {
        let wanted = ids.clone();
        let blocks = self.known.older.iter().filter(move |block| block.may_have(&wanted));
        let all = blocks.flat_map(|block| block.iter()).chain(&self.known.newest);
        all.filter(move |known| ids.contains(&known.id))
    }

    /// So many of them, others in each turn: after some turns each was among them.
    pub fn sample(&self, turn: u64, most: usize) -> impl Iterator<Item = &Fingerprint> {
        let first = (turn as usize).wrapping_mul(most) % self.known.len.max(1);
        self.known.iter().skip(first).take(most)
    }

    /// What would be known of this one.
    pub fn fingerprint(&self, message: &v1::MessageStored) -> Fingerprint {
        Fingerprint::of(&self.key, message)
    }

    /// Whether it is known which message stands there, if there is one.
    pub fn reaches(&self, place: Place) -> bool {
        self.known.reaches(place)
    }

    /// Whether these are all messages of the forum.
    pub fn is_complete(&self) -> bool {
        self.known.floor.is_none()
    }
}

/// What is known of all forums.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Fingerprints {
    /// `None`: the group does not take any yet.
    key: Option<Key>,
    // Each with the last record that changed something, by which they go.
    forums: OrdMap<ForumId, (TaskId, Arc<Known>)>,
    by_age: OrdSet<(TaskId, ForumId)>,
    /// Those with older messages, by how many blocks these are: some thousands at most.
    by_blocks: BTreeSet<(usize, ForumId)>,
    /// Messages of all of them.
    len: usize,
}

impl Fingerprints {
    /// From here on there are some.
    pub fn begin(&mut self, key: Key) {
        self.key = Some(key);
    }

    pub fn key(&self) -> Option<&Key> {
        self.key.as_ref()
    }

    /// Messages that are known.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Forums of which something is known.
    pub fn forums(&self) -> usize {
        self.forums.len()
    }

    /// Those forums.
    pub fn iter(&self) -> impl Iterator<Item = (ForumId, TaskId, &Known)> {
        self.forums.iter().map(|(forum, (changed_at, known))| (*forum, *changed_at, known.as_ref()))
    }

    /// What is known of a forum. `is_empty`: there is no message in it.
    pub fn of(&self, forum: ForumId, is_empty: bool) -> Option<KnownMessages> {
        let known = match self.forums.get(&forum) {
            Some((_, known)) => Arc::clone(known),
            None if is_empty => Arc::default(),
            None => return None,
        };
        Some(KnownMessages { key: self.key?, known })
    }

    /// Puts in what was known of a forum of which nothing is.
    pub fn put(&mut self, forum: ForumId, changed_at: TaskId, known: Known) {
        self.len += known.len;
        self.by_age.insert((changed_at, forum));
        self.note_blocks(forum, 0, known.older.len());
        self.forums.insert(forum, (changed_at, Arc::new(known)));
    }

    /// A forum is gone, or there is no room for it.
    pub fn forget(&mut self, forum: ForumId) {
        if let Some((changed_at, known)) = self.forums.remove(&forum) {
            self.len -= known.len;
            self.by_age.remove(&(changed_at, forum));
            self.note_blocks(forum, known.older.len(), 0);
        }
    }

    /// Forgets a forum's messages, and knows those that stand behind all of them and behind `now`.
    pub fn restart(&mut self, forum: ForumId, now: Place) {
        let Some((changed_at, known)) = self.forums.get(&forum).cloned() else { return };
        let floor = known.iter().next_back().map(Fingerprint::place).max(known.floor).max(Some(now));
        self.forget(forum);
        self.put(forum, changed_at, Known { floor, ..Known::default() });
    }

    fn note_blocks(&mut self, forum: ForumId, before: usize, now: usize) {
        self.by_blocks.remove(&(before, forum));
        if now > 0 {
            self.by_blocks.insert((now, forum));
        }
    }

    /// Facts of a forum have joined the log, as this record. `was_empty`: there was no message in it before.
    pub fn follow(
        &mut self,
        forum: ForumId,
        record: TaskId,
        facts: &[v1::Fact],
        was_empty: bool,
        now: HubTime,
    ) {
        let Some(key) = self.key else { return };
        let changes: Vec<_> = facts.iter().filter_map(|fact| changed(&key, forum.get(), fact)).collect();
        if changes.is_empty() {
            return;
        }
        if self.forums.get(&forum).is_none() {
            let floor = (!was_empty).then(|| (now.seconds().saturating_add(AHEAD_S), u32::MAX));
            self.put(forum, record, Known { floor, ..Known::default() });
        }
        let Some((changed_at, known)) = self.forums.get_mut(&forum) else { return };
        self.by_age.remove(&(*changed_at, forum));
        self.by_age.insert((record, forum));
        *changed_at = record;
        let known = Arc::make_mut(known);
        let (len, blocks) = (known.len, known.older.len());
        for (id, message) in changes {
            known.remove(id);
            if let Some(message) = message {
                known.insert(message);
            }
        }
        known.age();
        self.len = self.len - len + known.len;
        let blocks_now = known.older.len();
        self.note_blocks(forum, blocks, blocks_now);
    }

    /// Gives up fingerprints until there are no more than `most`.
    pub fn shrink_to(&mut self, most: u64) {
        while self.len as u64 > most && self.make_room() {}
    }

    /// Whether there was anything that could go.
    fn make_room(&mut self) -> bool {
        if let Some((blocks, forum)) = self.by_blocks.last().copied()
            && let Some((_, known)) = self.forums.get_mut(&forum)
        {
            let known = Arc::make_mut(known);
            self.len -= known.len;
            known.drop_oldest();
            self.len += known.len;
            self.note_blocks(forum, blocks, blocks - 1);
            return true;
        }
        let Some((_, quietest)) = self.by_age.remove_min() else { return false };
        self.forget(quietest);
        true
    }

    /// Checks the index and the order. `is_there`: whether there is such a forum.
    pub fn check(&self, is_there: impl Fn(ForumId) -> bool) -> Result<(), &'static str> {
        if self.by_age.len() != self.forums.len() || (self.key.is_none() && !self.forums.is_empty()) {
            return Err("messages are known of more or fewer forums than it says");
        }
        let (mut len, mut with_older) = (0, 0);
        for (forum, changed_at, known) in self.iter() {
            len += known.iter().count();
            if !is_there(forum) || !self.by_age.contains(&(changed_at, forum)) {
                return Err(
                    "messages are known of a forum that there is not, or that is not found by its age",
                );
            }
            let is_in_order = known.iter().is_sorted_by(|one, next| one.place() < next.place());
            let is_above = known.iter().next().is_none_or(|first| known.reaches(first.place()));
            if !is_in_order || !is_above || known.newest.len() > NEWEST_MAX {
                return Err("the messages that are known of a forum are out of order, or too many");
            }
            let blocks = known.older.len();
            with_older += usize::from(blocks > 0);
            let is_found = |block: &Block| block.iter().all(|known| block.may_have(&(known.id..=known.id)));
            if blocks > 0 && !self.by_blocks.contains(&(blocks, forum))
                || known.older.iter().any(|block| block.is_empty() || !is_found(block))
            {
                return Err("a block of older messages is empty or not counted, or one of them is not found");
            }
        }
        if with_older != self.by_blocks.len() {
            return Err("older messages are known of fewer forums than it says");
        }
        if len != self.len {
            return Err("the messages that are known are miscounted");
        }
        Ok(())
    }
}

/// Which message a fact is about, and what is shown of it from then on; `None`: nothing.
fn changed(key: &Key, forum: u32, fact: &v1::Fact) -> Option<(u32, Option<Fingerprint>)> {
    match fact.kind.as_ref()? {
        Kind::MessageStored(row) if row.forum_id == forum => {
            Some((row.id, row.active.then(|| Fingerprint::of(key, row))))
        }
        Kind::MessageRemoved(row) if row.forum_id == forum => Some((row.id, None)),
        Kind::MessageHidden(row) if row.forum_id == forum => Some((row.id, None)),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
