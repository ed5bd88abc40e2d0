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

/// The holders of the names in messages that a window no longer has.
#[derive(Default)]
pub(crate) struct OlderNames {
    by_look: BTreeMap<String, NameHolders>,
    /// Every message that is, or once was, listed as somebody's first.
    firsts: BTreeSet<u32>,
    bytes: usize,
    /// Only what left the window lately is here; the rest is on its way.
    pub is_partial: bool,
}

impl OlderNames {
    /// Notes that `author` uses `name` in `message`.
    pub fn add(&mut self, name: &str, author: Option<u32>, message: u32) {
        let look = names::look(name);
        if !self.by_look.contains_key(&look) {
            if self.by_look.len() >= OLDER_NAMES_MAX {
                return;
            }
            self.bytes += NAME_BYTES + look.len();
        }
        let holders = self.by_look.entry(look).or_default();
        holders.add(author, message);
        if holders.rank_by_first(message).is_some() && self.firsts.insert(message) {
            self.bytes += HOLDER_BYTES;
        }
    }

    /// The holders of a name, by its look.
    pub fn of(&self, look: &str) -> NameHolders {
        self.by_look.get(look).cloned().unwrap_or_default()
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
