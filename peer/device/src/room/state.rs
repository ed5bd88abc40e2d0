//! A conversation with fixed members, as earlier versions keep it and as programs may use it: how far a device has got, how far others have,
//! and whom it takes for the host. The device itself uses only the hosts; `conversation` keeps its entries.
//!
//! **Never two hosts in one epoch.** Only the charter's members vote, and everybody votes once for each epoch. Whoever claims to be the next host
//! says after which one, and needs more than half of all members but that one. A member that knows a newer host refuses; a host that has
//! voted for somebody later in the meantime does not begin. So any two majorities for one epoch have a voter in common. Votes are signed,
//! and passed on with the host's name: nobody is the host by their own word.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
};

use loop_device_proto::core::DeviceId;
use serde::{Deserialize, Serialize};

use super::{
    charter::{Charter, RoomId},
    entry::{Body, Entry},
};

/// Most that one member says in a conversation: nobody fills the disks of others.
pub(super) const ENTRIES_OF_ONE_MAX: u64 = 100_000;

/// Most entries of a conversation in which the owner takes no part: strangers begin them.
pub const ENTRIES_UNANSWERED_MAX: u64 = 300;

/// Epochs that a word of another member may leap over. Hosts change every few seconds at most; whoever could name the last epoch there is
/// would be the last host.
const LEAP_MAX: u64 = 1 << 32;

/// Who hosts a room, since when.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Term {
    /// Counts hosts; 1 for the creator.
    pub epoch: u64,
    /// The host.
    pub host: DeviceId,
}

/// Why somebody but the creator hosts a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mandate {
    /// The host before, which was away.
    pub after: Term,
    /// Who has voted for the host, each with a signature of [`Claim::to_sign`].
    pub votes: BTreeMap<DeviceId, String>,
}

/// What two devices tell one another of a conversation. In a large one most of it is said once: the host tells everybody each entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// Which one.
    pub room: RoomId,
    /// What it is, unless the other has spoken of it already. So somebody who was never told of it can join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub charter: Option<Charter>,
    /// Whom the sender takes for the host.
    pub term: Term,
    /// Why, unless the other knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mandate: Option<Mandate>,
    /// How far the sender has got with each member, in their order, these entries included.
    pub have: Vec<u64>,
    /// Some of what the other lacks, in each author's order.
    pub entries: Vec<Entry>,
}

/// Somebody wants to be the host of an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// Of which room.
    pub room: RoomId,
    /// The host that is away.
    pub after: Term,
    /// The epoch.
    pub epoch: u64,
}

impl Claim {
    /// What somebody signs who votes for `candidate`: it counts for nobody else, in no other room and epoch, and after no other host.
    pub fn to_sign(&self, candidate: &DeviceId) -> Vec<u8> {
        let epochs = [self.after.epoch.to_be_bytes(), self.epoch.to_be_bytes()].concat();
        [b"loop-device votes\0".as_slice(), &self.room.0, &self.after.host.0, &candidate.0, &epochs].concat()
    }
}

/// Why nothing can be said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotNow {
    /// The device has left.
    #[error("you have left this room")]
    Left,
    /// It is deleted.
    #[error("this room is deleted; what was said in it stays readable")]
    Deleted,
    /// Somebody else made it.
    #[error("only who made a room can delete it; you can leave it")]
    NotTheCreator,
    /// It is a chat of two.
    #[error("a chat of two can neither be left nor deleted")]
    OfTwo,
    /// The device has said as much as others take.
    #[error("you have said {ENTRIES_OF_ONE_MAX} things here, which is the most; open a new room")]
    Full,
}

/// What another member has last said.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Theirs {
    /// Of which epoch it knew the host.
    epoch: u64,
    /// How far it has got with each member, in their order.
    have: Vec<u64>,
}

/// One device's part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Room {
    me: DeviceId,
    charter: Charter,
    term: Term,
    /// Why; the creator needs none.
    #[serde(default)]
    mandate: Option<Mandate>,
    /// For whom this device has voted last, and for which epoch.
    voted: Term,
    /// How far it has got with each author.
    have: BTreeMap<DeviceId, u64>,
    /// How far others have.
    #[serde(default)]
    theirs: BTreeMap<DeviceId, Theirs>,
    /// How many of its own entries another device has had.
    #[serde(default)]
    sent: u64,
    left: BTreeSet<DeviceId>,
    deleted: bool,
    /// The owner has begun it, or wants it to stay.
    #[serde(default)]
    wanted: bool,
}

impl Room {
    /// Nothing was said yet, as far as `me` knows. Somebody else has begun it.
    pub fn new(me: DeviceId, charter: Charter) -> Self {
        let term = Term { epoch: 1, host: charter.creator };
        let (have, theirs, left) = Default::default();
        let (mandate, sent, deleted, wanted) = (None, 0, false, false);
        Self { me, charter, term, mandate, voted: term, have, theirs, sent, left, deleted, wanted }
    }

    /// Whose part it is.
    pub(super) fn me(&self) -> DeviceId {
        self.me
    }

    /// Says which of the charter's members are no longer in the room. They host it no more.
    pub(super) fn set_out(&mut self, is_out: impl Fn(&DeviceId) -> bool) {
        self.left = self.charter.members.iter().copied().filter(is_out).collect();
    }

    /// The owner wants it to stay.
    pub fn want(&mut self) {
        self.wanted = true;
    }

    /// Whether the owner takes part in it, or has: then it stays. What strangers have begun goes when others begin more.
    pub fn is_owners(&self) -> bool {
        let (said, has_left) = (self.newest_of(&self.me), self.left.contains(&self.me));
        // Whoever leaves says so, and that is all that some have ever said.
        (self.wanted && !has_left) || said > u64::from(has_left)
    }

    /// What never changes of it.
    pub fn charter(&self) -> &Charter {
        &self.charter
    }

    /// Who hosts it.
    pub fn term(&self) -> Term {
        self.term
    }

    /// Why that one does.
    pub fn mandate(&self) -> Option<&Mandate> {
        self.mandate.as_ref()
    }

    /// Whether it is deleted.
    pub fn is_deleted(&self) -> bool {
        self.deleted
    }

    /// Whether somebody has left it.
    pub fn has_left(&self, member: &DeviceId) -> bool {
        self.left.contains(member)
    }

    /// How many of this device's own entries are also on another one: those are sent. Whoever falls, one of the two still has them.
    pub fn sent(&self) -> u64 {
        self.sent
    }

    /// Whether it does as well if `kept` is on the disk. How far others have got they say again after a restart: the host of a large
    /// room would write for each of them.
    pub fn is_kept_by(&self, kept: &Self) -> bool {
        // What the conversation is never changes.
        let Self { me: _, charter: _, term, mandate, voted, have, theirs: _, sent, left, deleted, wanted } =
            self;
        (term, mandate, voted) == (&kept.term, &kept.mandate, &kept.voted)
            && (have, sent, left) == (&kept.have, &kept.sent, &kept.left)
            && (deleted, wanted) == (&kept.deleted, &kept.wanted)
    }

    /// Says something; it is to be signed and kept.
    pub fn say(&mut self, body: Body, at_ms: u64) -> Result<Entry, NotNow> {
        let of_two = self.charter.is_of_two();
        match body {
            _ if self.left.contains(&self.me) => return Err(NotNow::Left),
            _ if self.deleted => return Err(NotNow::Deleted),
            Body::Left | Body::Deleted if of_two => return Err(NotNow::OfTwo),
            Body::Deleted if self.charter.creator != self.me => return Err(NotNow::NotTheCreator),
            _ => {}
        }
        let seq = self.newest_of(&self.me) + 1;
        if seq > ENTRIES_OF_ONE_MAX {
            return Err(NotNow::Full);
        }
        let entry = Entry { author: self.me, seq, at_ms, body, signature: String::new() };
        self.take(&entry);
        Ok(entry)
    }

    /// Whom there is something to tell, as far as is known.
    pub fn to_tell(&self) -> Vec<DeviceId> {
        let passes_on = self.charter.is_of_two() || self.term.host == self.me;
        let ours = self.reached();
        let members = self.charter.members.iter().filter(|member| **member != self.me);
        let concerned = members.filter(|member| passes_on || **member == self.term.host);
        let lacks = |member: &&DeviceId| !self.left.contains(*member) && self.may_lack(member, &ours);
        concerned.filter(lacks).copied().collect()
    }

    /// How far this device has got with an author.
    fn newest_of(&self, author: &DeviceId) -> u64 {
        self.have.get(author).copied().unwrap_or(0)
    }

    /// How far this device has got with each member, in their order.
    fn reached(&self) -> Vec<u64> {
        self.charter.members.iter().map(|member| self.newest_of(member)).collect()
    }

    /// Who has not said yet what it has is told that there is a room; that there is a chat of two only when something was said in it.
    fn may_lack(&self, member: &DeviceId, ours: &[u64]) -> bool {
        match self.theirs.get(member) {
            Some(theirs) => behind(ours, &theirs.have).next().is_some(),
            None => !self.charter.is_of_two() || !self.have.is_empty(),
        }
    }

    /// Where what `other` lacks begins: after which entry of which author. Nothing before it has said what it has.
    pub fn owed(&self, other: &DeviceId) -> Vec<(DeviceId, u64)> {
        let theirs = self.theirs.get(other).filter(|_| !self.left.contains(other));
        let Some(theirs) = theirs else { return Vec::new() };
        let author = |(at, after): (usize, u64)| (self.charter.members[at], after);
        behind(&self.reached(), &theirs.have).map(author).collect()
    }

    /// What `other` is told, with `entries` of what it is owed.
    pub fn tell(&self, other: &DeviceId, entries: Vec<Entry>) -> Exchange {
        let theirs = self.theirs.get(other);
        let knows_host = theirs.is_some_and(|theirs| theirs.epoch >= self.term.epoch);
        Exchange {
            room: self.charter.id(),
            charter: theirs.is_none().then(|| self.charter.clone()),
            term: self.term,
            mandate: self.mandate.as_ref().filter(|_| !knows_host).cloned(),
            have: self.reached(),
            entries,
        }
    }

    /// A member does not know the conversation any more: it is told from the beginning.
    pub fn was_forgotten_by(&mut self, member: &DeviceId) {
        self.theirs.remove(member);
    }

    /// What a member says of the conversation, in which all votes were signed. Returns what is new; it is to be kept.
    pub fn hear(&mut self, from: DeviceId, said: Exchange) -> Vec<Entry> {
        if from == self.me || !self.charter.members.contains(&from) {
            return Vec::new();
        }
        let epoch = said.term.epoch;
        self.follow(said.term, said.mandate);
        let have: Vec<u64> = said.have.into_iter().take(self.charter.members.len()).collect();
        let of_ours = self.charter.members.binary_search(&self.me).ok().and_then(|at| have.get(at).copied());
        // Nobody has had what was not said yet.
        let said_here = self.newest_of(&self.me);
        self.sent = self.sent.max(of_ours.unwrap_or(0).min(said_here));
        self.theirs.insert(from, Theirs { epoch, have });
        // Whoever has left does not listen any more.
        if self.left.contains(&self.me) {
            return Vec::new();
        }
        said.entries.into_iter().filter(|entry| self.is_next(entry) && self.take(entry)).collect()
    }

    fn is_next(&self, entry: &Entry) -> bool {
        let known = self.charter.members.contains(&entry.author) && !self.left.contains(&entry.author);
        let allowed = match entry.body {
            Body::Text(_) => true,
            Body::Left => !self.charter.is_of_two(),
            Body::Deleted => !self.charter.is_of_two() && entry.author == self.charter.creator,
        };
        let has_room = entry.seq <= ENTRIES_OF_ONE_MAX
            && (self.is_owners() || self.have.values().sum::<u64>() < ENTRIES_UNANSWERED_MAX);
        let next = self.newest_of(&entry.author) + 1;
        known && allowed && has_room && entry.seq == next
    }

    fn take(&mut self, entry: &Entry) -> bool {
        self.have.insert(entry.author, entry.seq);
        match entry.body {
            Body::Text(_) => {}
            Body::Left => drop(self.left.insert(entry.author)),
            Body::Deleted => self.deleted = true,
        }
        true
    }

    fn is_near(&self, epoch: u64) -> bool {
        epoch.saturating_sub(self.term.epoch) <= LEAP_MAX
    }

    pub(super) fn follow(&mut self, term: Term, mandate: Option<Mandate>) {
        let is_later = term.epoch > self.term.epoch && self.is_near(term.epoch);
        let is_elected =
            mandate.as_ref().is_some_and(|mandate| self.counted(&mandate.after, &mandate.votes).is_some());
        if is_later && is_elected && self.charter.members.contains(&term.host) {
            (self.term, self.mandate) = (term, mandate);
            if self.voted.epoch < term.epoch {
                self.voted = term;
            }
        }
    }

    /// As many votes as make a host, of those that count; `None`: there are fewer.
    fn counted(
        &self,
        after: &Term,
        votes: &BTreeMap<DeviceId, String>,
    ) -> Option<BTreeMap<DeviceId, String>> {
        let members = &self.charter.members;
        let counts = |(voter, _): &(&DeviceId, &String)| members.contains(voter) && **voter != after.host;
        let needed = (members.len() - 1) / 2 + 1;
        let counted = votes.iter().filter(counts).take(needed);
        let counted: BTreeMap<_, _> = counted.map(|(voter, signed)| (*voter, signed.clone())).collect();
        (counted.len() == needed).then_some(counted)
    }

    /// Whether another host is needed, if the present one is not there. Also in a deleted room: somebody may not know of it.
    pub fn needs_host(&self, host_is_there: bool) -> bool {
        let takes_part = !self.left.contains(&self.me) && !self.charter.is_of_two();
        takes_part && self.term.host != self.me && (!host_is_there || self.left.contains(&self.term.host))
    }

    /// Claims the next epoch, with this device's own vote. It is to be kept before anybody hears of it.
    pub fn claim(&mut self) -> Claim {
        let epoch = self.voted.epoch.max(self.term.epoch).saturating_add(1);
        self.voted = Term { epoch, host: self.me };
        Claim { room: self.charter.id(), after: self.term, epoch }
    }

    /// Whether this device votes for `candidate`. It is to be kept before it is said. `mandate`: why the host was one that is away.
    pub fn vote(
        &mut self,
        candidate: DeviceId,
        claim: &Claim,
        mandate: Option<Mandate>,
        host_is_there: bool,
    ) -> bool {
        self.follow(claim.after, mandate);
        let wanted = Term { epoch: claim.epoch, host: candidate };
        if self.voted == wanted && self.term == claim.after {
            return true;
        }
        // Whoever has left leaves it to the others whether they need another host.
        let away = !host_is_there || [self.term.host, self.me].iter().any(|who| self.left.contains(who));
        let may = self.charter.members.contains(&candidate)
            && !self.left.contains(&candidate)
            && candidate != self.term.host
            && self.term.host != self.me;
        let is_later = claim.epoch > self.voted.epoch && self.is_near(claim.epoch);
        let votes = may && away && self.term == claim.after && is_later;
        if votes {
            self.voted = wanted;
        }
        votes
    }

    /// Becomes the host if enough have voted for it. It is to be kept before anybody hears of it.
    pub fn begin_term(&mut self, claim: &Claim, votes: &BTreeMap<DeviceId, String>) -> bool {
        let ours = Term { epoch: claim.epoch, host: self.me };
        let votes = self.counted(&claim.after, votes);
        let Some(votes) = votes.filter(|_| self.voted == ours && self.term == claim.after) else {
            return false;
        };
        (self.term, self.mandate) = (ours, Some(Mandate { after: claim.after, votes }));
        // Everybody is asked what they have: somebody may have been told what this device was not.
        self.theirs.clear();
        true
    }
}

/// After which entry of which author `theirs` ends and `ours` goes on. Authors are told by their places among the members.
fn behind<'a>(ours: &'a [u64], theirs: &'a [u64]) -> impl Iterator<Item = (usize, u64)> + 'a {
    let theirs = theirs.iter().copied().chain(iter::repeat(0));
    let both = ours.iter().copied().zip(theirs).enumerate();
    both.filter(|(_, (ours, theirs))| theirs < ours).map(|(at, (_, theirs))| (at, theirs))
}
