//! Who uses a name in a forum, in the order that decides their marks, and the same for the messages below a window.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::v1;

use crate::names;

/// Authors of one name that matter: from the tenth on they are all marked alike.
pub const NAME_HOLDERS_MAX: usize = 10;
/// Names remembered of a forum's older messages.
const OLDER_NAMES_MAX: usize = 20_000;
/// What a remembered name costs in memory besides its text, and each of its holders.
const NAME_BYTES: usize = 128;
const HOLDER_BYTES: usize = 32;

/// The first authors of one name, each with the lowest id of their visible messages under it. Robots are the author `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NameHolders(Vec<(u32, Option<u32>)>);

impl NameHolders {
    /// Notes that `author` uses the name in `message`.
    pub fn add(&mut self, author: Option<u32>, message: u32) {
        if self.0.get(NAME_HOLDERS_MAX - 1).is_some_and(|(last, _)| *last < message) {
            return;
        }
        match self.0.iter_mut().find(|(_, known)| *known == author) {
            Some((first, _)) => *first = message.min(*first),
            None => self.0.push((message, author)),
        }
        self.0.sort_unstable();
        self.0.truncate(NAME_HOLDERS_MAX);
    }

    /// The authors, by their first message.
    pub fn authors(&self) -> Vec<Option<u32>> {
        self.0.iter().map(|(_, author)| *author).collect()
    }

    /// How many authors come before this one; all of them, if this one is not listed.
    pub fn rank(&self, author: Option<u32>) -> usize {
        self.0.iter().position(|(_, known)| *known == author).unwrap_or(self.0.len())
    }

    /// The rank of the author whose first message this is.
    pub fn rank_by_first(&self, message: u32) -> Option<usize> {
        self.0.iter().position(|(first, _)| *first == message)
    }

    /// As a draft's premises list them.
    pub fn to_wire(&self) -> Vec<v1::NameHolder> {
        let holder = |&(first_message, author): &(u32, Option<u32>)| v1::NameHolder {
            first_message,
            author_id: author.unwrap_or(0),
            name: String::new(),
        };
        self.0.iter().map(holder).collect()
    }

    /// The reverse of [`Self::to_wire`].
    pub fn from_wire(wire: &[v1::NameHolder]) -> Self {
        let mut holders = Self::default();
        for holder in wire {
            holders.add((holder.author_id != 0).then_some(holder.author_id), holder.first_message);
        }
        holders
    }
}

/// How much is known of the names in messages that a window no longer has.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// All of them.
    #[default]
    All,
    /// As many as there is room for, from a peer that cannot be asked for the rest. Later names count as unused.
    Earliest,
    /// Only what left the window lately is here; the rest is on its way.
    Loading,
    /// There are too many, so each is loaded when somebody uses it.
    ByName,
}

/// The holders of one name.
#[derive(Default)]
struct Entry {
    holders: NameHolders,
    /// It was loaded by itself.
    is_loaded: bool,
}

/// The holders of the names in messages that a window no longer has.
#[derive(Default)]
pub(crate) struct OlderNames {
    by_look: BTreeMap<String, Entry>,
    /// Every message that is, or once was, listed as somebody's first.
    firsts: BTreeSet<u32>,
    bytes: usize,
    pub coverage: Coverage,
}

impl OlderNames {
    /// Notes that `author` uses `name` in `message`. Whether there is room for that name.
    pub fn add(&mut self, name: &str, author: Option<u32>, message: u32) -> bool {
        let Some(Entry { holders, .. }) = self.entry(names::look(name)) else { return false };
        holders.add(author, message);
        if holders.rank_by_first(message).is_some() && self.firsts.insert(message) {
            self.bytes += HOLDER_BYTES;
        }
        true
    }

    /// Takes all names, the earliest first.
    pub fn take_all<'a>(&mut self, loaded: impl Iterator<Item = (&'a str, Option<u32>, u32)>) {
        let left_out = loaded.filter(|(name, author, first)| !self.add(name, *author, *first)).count();
        self.coverage = if left_out == 0 { Coverage::All } else { Coverage::Earliest };
    }

    /// Takes the holders of one name. Whether there is room for it.
    pub fn take_one(&mut self, name: &str, loaded: &[v1::NameHolder]) -> bool {
        let look = names::look(name);
        for (_, author, first) in loaded.iter().map(parts).filter(|(name, ..)| names::look(name) == look) {
            self.add(name, author, first);
        }
        self.entry(look).map(|entry| entry.is_loaded = true).is_some()
    }

    fn entry(&mut self, look: String) -> Option<&mut Entry> {
        if !self.by_look.contains_key(&look) {
            if self.by_look.len() >= OLDER_NAMES_MAX {
                return None;
            }
            self.bytes += NAME_BYTES + look.len();
        }
        Some(self.by_look.entry(look).or_default())
    }

    /// Whether the holders of this name are complete.
    pub fn knows(&self, name: &str) -> bool {
        match self.coverage {
            Coverage::All | Coverage::Earliest => true,
            Coverage::Loading => false,
            Coverage::ByName => self.by_look.get(&names::look(name)).is_some_and(|entry| entry.is_loaded),
        }
    }

    /// The holders of a name, by its look.
    pub fn of(&self, look: &str) -> NameHolders {
        self.by_look.get(look).map(|entry| entry.holders.clone()).unwrap_or_default()
    }

    /// Whether some author's rank may rest on this message.
    pub fn lists(&self, message: u32) -> bool {
        self.firsts.contains(&message)
    }

    /// What they cost in memory.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The name, the author and the first message.
pub(crate) fn parts(holder: &v1::NameHolder) -> (&str, Option<u32>, u32) {
    (&holder.name, (holder.author_id != 0).then_some(holder.author_id), holder.first_message)
}
