//! Whom a device takes for the host of a conversation, and how another host is elected. `conversation` keeps the entries.
//!
//! **Never two hosts in one epoch.** Only the charter's members vote, and everybody votes once for each epoch. Whoever claims to be the next host
//! says after which one, and needs more than half of all members but that one. A member that knows a newer host refuses; a host that has
//! voted for somebody later in the meantime does not begin. So any two majorities for one epoch have a voter in common. Votes are signed,
//! and passed on with the host's name: nobody is the host by their own word.

use std::collections::{BTreeMap, BTreeSet};

use loop_device_proto::core::DeviceId;
use serde::{Deserialize, Serialize};

use super::{
    charter::{Charter, RoomId},
    entry::Entry,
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
    /// Nobody reads this, but a device of 1.0.0 refuses an exchange without it.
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
    pub fn to_sign(self, candidate: &DeviceId) -> Vec<u8> {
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

/// One device's part in the choice of a host. A stored one may have more fields, which only `store::upgrade` reads.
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
    /// These members of the charter are out of the room.
    left: BTreeSet<DeviceId>,
}

impl Room {
    /// Nothing was said yet, as far as `me` knows. Somebody else has begun it.
    pub fn new(me: DeviceId, charter: Charter) -> Self {
        let term = Term { epoch: 1, host: charter.creator };
        Self { me, charter, term, mandate: None, voted: term, left: BTreeSet::new() }
    }

    /// Whose part it is.
    pub fn me(&self) -> DeviceId {
        self.me
    }

    /// Says which of the charter's members are no longer in the room. They host it no more.
    pub(super) fn set_out(&mut self, is_out: impl Fn(&DeviceId) -> bool) {
        self.left = self.charter.members.iter().copied().filter(is_out).collect();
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

    /// Whether somebody has left it.
    pub fn has_left(&self, member: &DeviceId) -> bool {
        self.left.contains(member)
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
        true
    }
}
