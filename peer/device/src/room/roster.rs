//! Who is in a room: its charter, and then each change of members in the history's order. Devices that have the same changes have the
//! same roster, in whichever order these have arrived.
//!
//! Any member may add or remove any other, so that no room depends on a device that can be lost.

use std::collections::{BTreeMap, BTreeSet};

use loop_device_proto::core::DeviceId;
use serde::{Deserialize, Serialize};

use super::{
    charter::{Charter, MEMBERS_MAX},
    entry::{Body, Entry, Print},
    state::NotNow,
};

/// Most changes of a room's members, after which nobody is added. All of them must fit into one exchange.
pub const CHANGES_MAX: usize = 200;

/// A removal that is further than a day from the end of a room is taken for the rightful owner's, and no reopening undoes it.
pub(super) const THEFT_MS_MAX: u64 = 86_400_000;

/// A change is written as a text that ends with these words. Stored changes are signed in this form, so it cannot change.
const ADVICE: &str = ". Update loop-device to follow changes of members.";
const ADDED: &str = "\0Added device ";
const REMOVED: &str = "\0Removed device ";
const REOPENED: &str = "\0Reopened the room without device ";
const SINCE: &str = ", whose removals are void since ";

/// An entry that is no message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// That device is a member from now on, and gets the whole history.
    Add(DeviceId),
    /// That device gets nothing more, and nothing is taken from it.
    Remove(DeviceId),
    /// The author leaves.
    Leave,
    /// The creator deletes the room.
    Delete,
    /// Removes a banned device, which voids its deletion of the room. The members whom it has removed since a time return, and any of
    /// them may write this.
    Reopen { banned: DeviceId, since_ms: u64 },
}

impl Change {
    /// `None` for a message.
    pub fn of(body: &Body) -> Option<Self> {
        let text = match body {
            Body::Left => return Some(Self::Leave),
            Body::Deleted => return Some(Self::Delete),
            Body::Text(text) => text.strip_suffix(ADVICE)?,
        };
        if let Some((banned, since_ms)) = text.strip_prefix(REOPENED).and_then(|rest| rest.split_once(SINCE))
        {
            let change = Self::Reopen { banned: banned.parse().ok()?, since_ms: since_ms.parse().ok()? };
            // Changes that are padded with zeros would not all fit into one exchange.
            return (change.body() == *body).then_some(change);
        }
        let device = |verb: &str| text.strip_prefix(verb)?.parse().ok();
        device(ADDED).map(Self::Add).or_else(|| device(REMOVED).map(Self::Remove))
    }

    /// How it is written.
    pub fn body(self) -> Body {
        match self {
            Self::Add(device) => Body::Text(format!("{ADDED}{device}{ADVICE}")),
            Self::Remove(device) => Body::Text(format!("{REMOVED}{device}{ADVICE}")),
            Self::Leave => Body::Left,
            Self::Delete => Body::Deleted,
            Self::Reopen { banned, since_ms } => {
                Body::Text(format!("{REOPENED}{banned}{SINCE}{since_ms}{ADVICE}"))
            }
        }
    }
}

/// Why an entry cannot be written, or has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    /// A reason that rooms with fixed members have too.
    #[error(transparent)]
    NotNow(#[from] NotNow),
    /// The author is no member.
    #[error("you were removed from this room; a member can add you again")]
    Removed,
    /// A chat of two.
    #[error("a chat of two has no other members; make a room")]
    OfTwo,
    /// The device is in the room.
    #[error("that device is a member already")]
    IsMember,
    /// The device is not in the room, or is the author's.
    #[error("that device is not one of the other members of this room")]
    NoOtherMember,
    /// Too many members.
    #[error("a room has at most {MEMBERS_MAX} members; remove one first")]
    Members,
    /// Too many changes.
    #[error("the members of this room have changed {CHANGES_MAX} times, which is the most; make a new room")]
    Changes,
}

/// What a device is to a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// It reads and writes.
    Member,
    /// It has left, and may still deliver what it has written.
    Left,
    /// A member has removed it.
    Removed,
}

/// The result of all changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// Everybody who is or was a member, and how many changes there were when that standing began.
    standings: BTreeMap<DeviceId, (Standing, usize)>,
    deleted: bool,
    /// The changes that have an effect. Others were overtaken by one that their author had not seen.
    effective: BTreeSet<Print>,
    /// Of all changes.
    digest: Print,
}

impl Roster {
    /// `changes` are in the history's order.
    pub fn of(charter: &Charter, changes: &[Entry]) -> Self {
        let standings = charter.members.iter().map(|member| (*member, (Standing::Member, 0))).collect();
        let mut roster = Self { standings, deleted: false, effective: BTreeSet::new(), digest: 0 };
        let mut deletions = Vec::new();
        for (entry, count) in changes.iter().zip(1..) {
            roster.digest ^= entry.print();
            let allowed = |change: &Change| roster.allows(charter, &entry.author, Some(*change)).is_ok();
            let (device, standing) = match Change::of(&entry.body).filter(allowed) {
                Some(Change::Add(device)) => (device, Standing::Member),
                Some(Change::Remove(device)) => (device, Standing::Removed),
                Some(Change::Leave) => (entry.author, Standing::Left),
                Some(Change::Reopen { banned, since_ms }) => {
                    let returning = roster.removed_by(changes, &banned, since_ms);
                    if !roster.is_member(&entry.author) && !returning.contains(&entry.author) {
                        continue;
                    }
                    roster
                        .standings
                        .extend(returning.into_iter().map(|device| (device, (Standing::Member, count))));
                    (banned, Standing::Removed)
                }
                Some(Change::Delete) => {
                    deletions.push(entry.print());
                    continue;
                }
                None => {
                    // A device that was added in vain is told so, like one that was removed.
                    if let Some(Change::Add(device)) = Change::of(&entry.body) {
                        roster.standings.entry(device).or_insert((Standing::Removed, count));
                    }
                    continue;
                }
            };
            roster.standings.insert(device, (standing, count));
            roster.effective.insert(entry.print());
            // Nobody writes into a room that they know to be deleted. So the remover had not seen the deletion, and the removal wins,
            // whatever time a stolen device has put on it.
            if (device, standing) == (charter.creator, Standing::Removed) {
                deletions.clear();
            }
        }
        roster.deleted = !deletions.is_empty();
        roster.effective.extend(deletions);
        roster
    }

    /// The change that has removed a device, unless that had left by itself. `changes` are those of which the roster is made.
    pub fn removal<'a>(&self, changes: &'a [Entry], device: &DeviceId) -> Option<&'a Entry> {
        let concerns_it = |entry: &&Entry| match Change::of(&entry.body) {
            Some(Change::Add(other) | Change::Remove(other) | Change::Reopen { banned: other, .. }) => {
                other == *device
            }
            Some(Change::Leave) => entry.author == *device,
            _ => false,
        };
        let newest_first = changes[..self.since(device)].iter().rev();
        let mut its_changes = newest_first.filter(concerns_it).filter(|entry| !self.is_void(entry));
        let last = its_changes.next().filter(|_| self.standing(device) == Some(Standing::Removed))?;
        its_changes.next().is_none_or(|before| before.body != Body::Left).then_some(last)
    }

    /// The members whom `author` has removed in the two days from a time on, and who are still out.
    pub fn removed_by(&self, changes: &[Entry], author: &DeviceId, since_ms: u64) -> Vec<DeviceId> {
        let theft = since_ms..=since_ms.saturating_add(2 * THEFT_MS_MAX);
        let is_meant = |entry: &Entry| entry.author == *author && theft.contains(&entry.at_ms);
        let is_removed_so = |device: &DeviceId| {
            is_meant(&changes[self.since(device) - 1]) && self.removal(changes, device).is_some()
        };
        self.with(Standing::Removed).filter(is_removed_so).collect()
    }

    /// Whether `author` may make a change, or write a message if there is none.
    pub fn allows(&self, charter: &Charter, author: &DeviceId, change: Option<Change>) -> Result<(), Denied> {
        match self.standing(author) {
            Some(Standing::Member) => {}
            // It counts only if the author is among those who return.
            Some(Standing::Removed) if matches!(change, Some(Change::Reopen { .. })) => {}
            Some(Standing::Left) => return Err(NotNow::Left.into()),
            Some(Standing::Removed) | None => return Err(Denied::Removed),
        }
        let is_removable = |device: &DeviceId| {
            device != author && self.standing(device).is_some_and(|standing| standing != Standing::Removed)
        };
        match change {
            Some(Change::Leave | Change::Delete) if charter.is_of_two() => Err(NotNow::OfTwo.into()),
            Some(_) if charter.is_of_two() => Err(Denied::OfTwo),
            Some(Change::Delete) if *author != charter.creator => Err(NotNow::NotTheCreator.into()),
            Some(Change::Add(device)) if self.is_member(&device) => Err(Denied::IsMember),
            Some(Change::Add(_)) if self.with(Standing::Member).count() >= MEMBERS_MAX => {
                Err(Denied::Members)
            }
            Some(Change::Remove(device)) if !is_removable(&device) => Err(Denied::NoOtherMember),
            _ => Ok(()),
        }
    }

    /// `None` for a device that has never been a member.
    pub fn standing(&self, device: &DeviceId) -> Option<Standing> {
        self.standings.get(device).map(|(standing, _)| *standing)
    }

    /// Whether a device reads and writes.
    pub fn is_member(&self, device: &DeviceId) -> bool {
        self.standing(device) == Some(Standing::Member)
    }

    /// Whether a device was a member, and is none now.
    pub fn is_out(&self, device: &DeviceId) -> bool {
        self.standing(device).is_some_and(|standing| standing != Standing::Member)
    }

    /// All that have a standing.
    pub fn with(&self, standing: Standing) -> impl Iterator<Item = DeviceId> + '_ {
        self.standings.iter().filter(move |(_, (has, _))| *has == standing).map(|(device, _)| *device)
    }

    /// How many changes there were when a device got its standing.
    pub fn since(&self, device: &DeviceId) -> usize {
        self.standings.get(device).map_or(0, |(_, count)| *count)
    }

    /// Whether the room is deleted.
    pub fn is_deleted(&self) -> bool {
        self.deleted
    }

    /// Whether an entry is a change without effect.
    pub fn is_void(&self, entry: &Entry) -> bool {
        Change::of(&entry.body).is_some() && !self.effective.contains(&entry.print())
    }

    /// The same for devices that have the same changes.
    pub fn digest(&self) -> Print {
        self.digest
    }
}

#[cfg(test)]
mod tests {
    use loop_device_proto::core::Line;

    use super::{Change::*, *};

    #[test]
    fn a_change_counts_if_its_author_is_a_member_at_its_place() {
        let [ann, bob, carol, dave] = [1, 2, 3, 4].map(|n| DeviceId([n; 32]));
        let charter = Charter::of_room(Line::fit("Rivers"), ann, [bob, carol], "1");
        let check = |changes: &[(DeviceId, Change)], members: &[DeviceId], deleted: bool| {
            let entry = |((author, change), seq): (&(DeviceId, Change), u64)| {
                assert_eq!(Change::of(&change.body()), Some(*change));
                let at_ms = seq * THEFT_MS_MAX;
                Entry { author: *author, seq, at_ms, body: change.body(), signature: seq.to_string() }
            };
            let roster = Roster::of(&charter, &changes.iter().zip(1..).map(entry).collect::<Vec<_>>());
            let found: Vec<DeviceId> = roster.with(Standing::Member).collect();
            assert_eq!((found.as_slice(), roster.is_deleted()), (members, deleted), "{changes:?}");
        };
        check(&[(bob, Add(dave)), (dave, Remove(ann))], &[bob, carol, dave], false);
        check(&[(dave, Add(dave))], &[ann, bob, carol], false);
        check(&[(bob, Remove(ann)), (ann, Remove(bob)), (ann, Add(dave))], &[bob, carol], false);
        check(&[(bob, Leave), (bob, Add(bob))], &[ann, carol], false);
        check(&[(bob, Leave), (ann, Add(bob))], &[ann, bob, carol], false);
        check(&[(bob, Delete)], &[ann, bob, carol], false);
        check(&[(ann, Delete), (ann, Leave)], &[bob, carol], true);
        check(&[(bob, Remove(ann)), (ann, Delete)], &[bob, carol], false);
        check(&[(ann, Delete), (ann, Leave), (bob, Remove(ann))], &[bob, carol], false);

        let reopen = |day: u64| Reopen { banned: ann, since_ms: day * THEFT_MS_MAX };
        let emptied = |last| [(ann, Remove(bob)), (ann, Remove(carol)), last];
        check(&emptied((bob, reopen(1))), &[bob, carol], false);
        check(&emptied((carol, reopen(2))), &[carol], false);
        check(&emptied((bob, reopen(2))), &[ann], false);
        check(
            &[(ann, Remove(bob)), (ann, Add(dave)), (ann, Remove(carol)), (bob, reopen(0))],
            &[bob, dave],
            false,
        );
        check(&emptied((dave, reopen(1))), &[ann], false);
        check(&[(carol, Remove(bob)), (bob, reopen(1))], &[ann, carol], false);
        check(&[(bob, Leave), (ann, Remove(bob)), (carol, reopen(1))], &[carol], false);
        check(&[(ann, Remove(bob)), (ann, Delete), (ann, Leave), (carol, reopen(1))], &[bob, carol], false);
    }
}
