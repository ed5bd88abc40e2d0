//! One device's copy of a conversation, and how two copies become equal.
//!
//! A history is a set of signed entries, ordered by [`Entry::place`]. Each author's entries are a numbered log. Two devices compare, for
//! each log, the newest number and a digest. Usually one log is the beginning of the other, and only the rest is sent. Otherwise the log
//! has *forked*, because its author was restored from a copy and has used a number again: then both send all of it, and keep both
//! branches. Changes of members travel ahead of the logs, so that a device knows who may read before it gives anything.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    sync::Arc,
};

use loop_device_proto::core::DeviceId;
use serde::{Deserialize, Serialize};

use super::{
    charter::{Charter, MEMBERS_MAX},
    entry::{Body, Entry, Print},
    roster::{CHANGES_MAX, Change, Denied, Roster, Standing},
    state::{ENTRIES_OF_ONE_MAX, ENTRIES_UNANSWERED_MAX, Exchange, NotNow, Room},
};

/// Most changes that count, the first in the history's order. After the last addition there is room for each member to go.
pub(super) const CHANGES_TAKEN_MAX: usize = CHANGES_MAX + MEMBERS_MAX;

/// How far one entry moves the clock, ms: centuries. Whoever could name the last time there is would end all order.
const LEAP_MAX: u64 = 1 << 43;

/// A place in an author's log: a number, and one of the entries that have it.
pub type Position = (u64, Print);

/// The entries of one conversation that are on the disk.
pub trait Shelf {
    /// Why they cannot be read.
    type Error;

    /// Of an author's entries with these numbers.
    fn prints(&self, author: &DeviceId, seqs: RangeInclusive<u64>) -> Result<Vec<Print>, Self::Error>;

    /// An author's entries after a position, in order. Takes their size from `bytes`, which is 0 if some did not fit.
    fn after(&self, author: &DeviceId, after: Position, bytes: &mut usize)
    -> Result<Vec<Entry>, Self::Error>;
}

/// What a device has of one log: the newest number, and the XOR of all prints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Head(u64, Print);

/// What a device has of a conversation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Summary {
    /// The digest of its changes.
    changes: Print,
    heads: BTreeMap<DeviceId, Head>,
    /// It takes the receiver for a former member.
    shuts_out: bool,
}

/// What two devices tell one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Told {
    /// The room, its host, and entries.
    #[serde(flatten)]
    pub exchange: Exchange,
    summary: Summary,
    /// All changes of members, unless the receiver has the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Entry>,
}

/// What another device has last said. It is not stored, because the other may come back from a copy with less.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Theirs {
    /// Of which epoch it knew the host.
    epoch: u64,
    summary: Summary,
    /// The digest of this device's changes at that time.
    our_changes: Print,
    /// It was a former member at that time, and has been told so.
    was_out: bool,
}

/// All that is stored beside the entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Kept {
    me: DeviceId,
    /// The charter, and the election of hosts among the members that it names.
    room: Room,
    heads: BTreeMap<DeviceId, Head>,
    /// How many entries each log has.
    counts: BTreeMap<DeviceId, u64>,
    /// In the history's order.
    changes: Vec<Entry>,
    roster: Roster,
    /// The latest time of any entry. The next one is dated after it, so that an answer follows its question whatever the clocks say.
    clock: u64,
    /// Another member has had all own entries up to this number.
    sent: u64,
    /// The owner has begun it, or wants it to stay.
    wanted: bool,
    /// The owner has written a message.
    has_written: bool,
}

/// One device's copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conversation {
    kept: Kept,
    #[serde(skip)]
    theirs: BTreeMap<DeviceId, Arc<Theirs>>,
    /// Where the sending of a forked log to a device goes on.
    #[serde(skip)]
    resending: BTreeMap<DeviceId, (DeviceId, Position)>,
    /// Those that did not take this device for a member when they last answered.
    #[serde(skip)]
    refusing: BTreeSet<DeviceId>,
}

/// How soon a device is to be told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// It lacks this device's own entries, or this device is the host.
    Now,
    /// Somebody else will probably tell it first. If all told all at once, each entry would cost a large room as many exchanges as it has
    /// pairs.
    InTurn,
}

impl Conversation {
    /// Nothing was said yet, as far as `me` knows.
    pub fn new(me: DeviceId, charter: Charter) -> Self {
        Self::of(Room::new(me, charter), 0, false)
    }

    /// Returns a conversation without its entries, which [`Self::adopt`] adds. Another member has had the own entries up to `sent`.
    pub fn of(room: Room, sent: u64, wanted: bool) -> Self {
        let kept = Kept {
            me: room.me(),
            roster: Roster::of(room.charter(), &[]),
            room,
            heads: BTreeMap::new(),
            counts: BTreeMap::new(),
            changes: Vec::new(),
            clock: 0,
            sent,
            wanted,
            has_written: false,
        };
        Self { kept, theirs: BTreeMap::new(), resending: BTreeMap::new(), refusing: BTreeSet::new() }
    }

    /// Counts an entry that is on the disk, or is about to be.
    pub fn adopt(&mut self, entry: &Entry) {
        let kept = &mut self.kept;
        let head = kept.heads.entry(entry.author).or_default();
        *head = Head(head.0.max(entry.seq), head.1 ^ entry.print());
        *kept.counts.entry(entry.author).or_default() += 1;
        kept.has_written |= entry.author == kept.me && Change::of(&entry.body).is_none();
        kept.follow_clock(entry);
        kept.take_changes(vec![entry.clone()]);
    }

    /// What never changes of it.
    pub fn charter(&self) -> &Charter {
        self.kept.room.charter()
    }

    /// Who is in it.
    pub fn roster(&self) -> &Roster {
        &self.kept.roster
    }

    /// Its host, and this device's vote.
    pub fn hosting(&self) -> &Room {
        &self.kept.room
    }

    /// The same, for an election.
    pub fn hosting_mut(&mut self) -> &mut Room {
        &mut self.kept.room
    }

    /// The owner wants it to stay.
    pub fn want(&mut self) {
        self.kept.wanted = true;
    }

    /// Whether the owner takes part in it, or has: then it stays. What strangers have begun goes when others begin more.
    pub fn is_owners(&self) -> bool {
        let has_left = self.roster().standing(&self.kept.me) == Some(Standing::Left);
        self.kept.has_written || (self.kept.wanted && !has_left)
    }

    /// Whether it does as well if `other` is on the disk.
    pub fn is_kept_by(&self, other: &Self) -> bool {
        self.kept == other.kept
    }

    /// Whether an entry is on another device too.
    pub fn is_sent(&self, entry: &Entry) -> bool {
        entry.author != self.kept.me || entry.seq <= self.kept.sent
    }

    /// Whether it is deleted, and all that the creator has written before is here. The deletion itself travels ahead.
    pub fn has_ended(&self) -> bool {
        let is_reached =
            |change: &Entry| change.body == Body::Deleted && change.seq <= self.kept.head(&change.author).0;
        self.roster().is_deleted() && self.kept.changes.iter().any(is_reached)
    }

    /// The members that do not take this device for one.
    pub fn refusing(&self) -> impl Iterator<Item = DeviceId> + '_ {
        self.refusing.iter().copied().filter(|device| self.roster().is_member(device))
    }

    /// The changes of members, in the history's order.
    pub fn changes(&self) -> &[Entry] {
        &self.kept.changes
    }

    /// Writes an entry; it is to be kept.
    pub fn say(&mut self, body: Body, now: u64, sign: impl Fn(&Entry) -> String) -> Result<Entry, Denied> {
        let (me, change) = (self.kept.me, Change::of(&body));
        let reopens = matches!(change, Some(Change::Reopen { .. }));
        if self.roster().is_member(&me) && self.roster().is_deleted() && !reopens {
            return Err(NotNow::Deleted.into());
        }
        self.roster().allows(self.charter(), &me, change)?;
        let most = match change {
            Some(Change::Add(device) | Change::Remove(device)) if !self.roster().is_member(&device) => {
                CHANGES_MAX
            }
            _ => CHANGES_TAKEN_MAX,
        };
        if change.is_some() && self.kept.changes.len() >= most {
            return Err(Denied::Changes);
        }
        if self.kept.count(&me) >= ENTRIES_OF_ONE_MAX {
            return Err(NotNow::Full.into());
        }

        let (seq, at_ms) = (self.kept.head(&me).0 + 1, now.max(self.kept.clock + 1));
        let mut entry = Entry { author: me, seq, at_ms, body, signature: String::new() };
        entry.signature = sign(&entry);
        self.adopt(&entry);
        Ok(entry)
    }

    /// The members that are revoked, if this device can remove them.
    pub fn revoked(&self, is_revoked: impl Fn(&DeviceId) -> bool) -> Vec<DeviceId> {
        let (me, roster) = (self.kept.me, self.roster());
        let can_remove =
            |member: &DeviceId| roster.allows(self.charter(), &me, Some(Change::Remove(*member))).is_ok();
        let is_open = !roster.is_deleted() && self.kept.changes.len() < CHANGES_TAKEN_MAX;
        roster
            .with(Standing::Member)
            .filter(|member| is_open && is_revoked(member) && can_remove(member))
            .collect()
    }

    /// Forgets what devices have said that are not there. They are asked again when they return.
    pub fn forget_absent(&mut self, is_there: impl Fn(&DeviceId) -> bool) {
        self.theirs.retain(|device, _| is_there(device));
        self.resending.retain(|device, _| is_there(device));
    }

    /// A device does not know the conversation, or this device as a member: it is told from the beginning.
    pub fn was_refused_by(&mut self, other: &DeviceId) {
        self.forget_absent(|device| device != other);
        self.refusing.insert(*other);
    }

    /// Whether a forked log is being sent to a device.
    pub fn is_resending(&self, other: &DeviceId) -> bool {
        self.resending.contains_key(other)
    }

    /// Whom there may be something to tell.
    pub fn to_tell(&self) -> Vec<(DeviceId, Due)> {
        let others = self.roster().with(Standing::Member).chain(self.roster().with(Standing::Removed));
        others.filter_map(|other| Some((other, self.due(&other)?))).collect()
    }

    /// `None` if there is nothing to tell a device.
    pub fn due(&self, other: &DeviceId) -> Option<Due> {
        let Kept { me, roster, heads, room, .. } = &self.kept;
        let theirs = self.theirs.get(other);
        let has_unsent = self.kept.sent < self.kept.head(me).0;
        let lacks_own = theirs.map_or(has_unsent, |theirs| self.lacks(theirs, me));
        match (roster.standing(me)?, roster.standing(other)?) {
            _ if other == me => return None,
            (Standing::Member, Standing::Member) => {}
            (Standing::Member, Standing::Removed) => return (!theirs?.was_out).then_some(Due::Now),
            (Standing::Left, Standing::Member) => return has_unsent.then_some(Due::Now),
            _ => return None,
        }

        let is_due = match theirs {
            // Nobody is told of a chat in which nothing was said.
            None => !self.charter().is_of_two() || !heads.is_empty(),
            Some(theirs) if theirs.summary.shuts_out => theirs.our_changes != roster.digest(),
            Some(theirs) => {
                let lacks_changes = theirs.summary.changes != roster.digest();
                let lacks_entries = heads.keys().any(|author| self.lacks(theirs, author));
                lacks_changes || lacks_entries || theirs.epoch < room.term().epoch
            }
        };
        is_due.then_some(if lacks_own || room.term().host == *me { Due::Now } else { Due::InTurn })
    }

    /// Whether another device may lack some of a log. If it has more numbers, it is the one that can tell.
    fn lacks(&self, theirs: &Theirs, author: &DeviceId) -> bool {
        let ours = self.kept.head(author);
        let theirs = theirs.head(author);
        theirs.0 <= ours.0 && theirs != ours
    }

    /// Whether a device with this head has exactly the beginning of the log that is here.
    fn begins_with<S: Shelf>(&self, author: &DeviceId, theirs: Head, shelf: &S) -> Result<bool, S::Error> {
        let ours = self.kept.head(author);
        if theirs.0 >= ours.0 {
            return Ok(theirs == ours);
        }
        let rest = shelf.prints(author, theirs.0 + 1..=ours.0)?;
        Ok(rest.iter().fold(ours.1, |digest, print| digest ^ print) == theirs.1)
    }

    /// What `other` is told now, with about `bytes` of entries. A former member learns only of its own log, and of the changes up to its
    /// end.
    pub fn tell<S: Shelf>(&mut self, other: &DeviceId, bytes: usize, shelf: &S) -> Result<Told, S::Error> {
        let theirs = self.theirs.get(other).cloned();
        let shuts_out = !self.roster().is_member(other);
        let mut heads = self.kept.heads.clone();
        heads.retain(|author, _| !shuts_out || author == other);

        let digest = self.roster().digest();
        let changes = match &theirs {
            Some(theirs) if theirs.summary.changes == digest => Vec::new(),
            _ if shuts_out => self.kept.changes[..self.roster().since(other)].to_vec(),
            _ => self.kept.changes.clone(),
        };
        let bytes = if changes.is_empty() { bytes } else { bytes / 2 };
        let entries = match &theirs {
            Some(theirs) => self.owed(other, theirs, &heads, bytes, shelf)?,
            None => Vec::new(),
        };

        let room = &self.kept.room;
        let knows_host = theirs.as_ref().is_some_and(|theirs| theirs.epoch >= room.term().epoch);
        let exchange = Exchange {
            room: room.charter().id(),
            charter: theirs.is_none().then(|| room.charter().clone()),
            term: room.term(),
            mandate: room.mandate().filter(|_| !knows_host).cloned(),
            have: Vec::new(),
            entries,
        };
        Ok(Told { exchange, summary: Summary { changes: digest, heads, shuts_out }, changes })
    }

    /// The next entries that `other` lacks of some logs. Nothing confirms the parts of a forked log: if one is lost, the log is sent again.
    fn owed<S: Shelf>(
        &mut self,
        other: &DeviceId,
        theirs: &Theirs,
        logs: &BTreeMap<DeviceId, Head>,
        mut bytes: usize,
        shelf: &S,
    ) -> Result<Vec<Entry>, S::Error> {
        let (me, resume) = (self.kept.me, self.resending.remove(other));
        let mut entries = Vec::new();
        for author in logs.keys().filter(|author| resume.is_none_or(|(from, _)| **author >= from)) {
            // A device that shuts this one out has said only what it has of this one's log.
            let is_wanted = !theirs.summary.shuts_out || *author == me;
            if !is_wanted || !self.lacks(theirs, author) {
                continue;
            }
            let head = theirs.head(author);
            let is_forked = !self.begins_with(author, head, shelf)?;
            let after = match resume {
                _ if !is_forked => (head.0, Print::MAX),
                Some((from, position)) if from == *author => position,
                _ => (0, 0),
            };
            let more = shelf.after(author, after, &mut bytes)?;
            let reached = more.last().map_or(after, |entry| (entry.seq, entry.print()));
            entries.extend(more);
            if bytes == 0 {
                self.resending.extend(is_forked.then_some((*other, (*author, reached))));
                break;
            }
        }
        Ok(entries)
    }

    /// What another device says, in which all signatures are true. Returns the new entries, which are to be kept. `None`: one of the two
    /// has never been a member, and nothing has changed.
    pub fn hear<S: Shelf>(
        &mut self,
        from: DeviceId,
        said: Told,
        shelf: &S,
    ) -> Result<Option<Vec<Entry>>, S::Error> {
        let Told { exchange: Exchange { term, mandate, entries, .. }, mut summary, mut changes } = said;
        let mut kept = self.kept.clone();
        changes.extend(entries.iter().filter(|entry| Change::of(&entry.body).is_some()).cloned());
        // A former member could date a change before its removal. So only a member can bring one of theirs.
        changes.retain(|change| kept.roster.is_member(&from) || !kept.roster.is_out(&change.author));
        kept.take_changes(changes);
        let me = kept.me;
        if from == me || [from, me].iter().any(|device| kept.roster.standing(device).is_none()) {
            return Ok(None);
        }
        self.kept = kept;
        self.kept.room.follow(term, mandate);

        let named = self.kept.named();
        summary.heads.retain(|author, _| named.contains(author));
        let of_ours = summary.heads.get(&me).copied().unwrap_or_default();
        let had_ours = of_ours.0 > self.kept.sent && self.begins_with(&me, of_ours, shelf)?;
        let new = self.take(&from, entries, shelf)?;
        if self.roster().is_member(&from) && (had_ours || of_ours == self.kept.head(&me)) {
            self.kept.sent = self.kept.sent.max(of_ours.0);
        }
        self.note(from, term.epoch, summary);
        Ok(Some(new))
    }

    fn note(&mut self, from: DeviceId, epoch: u64, summary: Summary) {
        self.refusing.remove(&from);
        self.refusing.extend(summary.shuts_out.then_some(from));
        let our_changes = self.roster().digest();
        // Its first word after its removal may answer a question from before, which has not told it.
        let is_second = self.theirs.get(&from).is_some_and(|before| before.our_changes == our_changes);
        let was_out = is_second && self.roster().is_out(&from);
        self.theirs.insert(from, Arc::new(Theirs { epoch, summary, our_changes, was_out }));
    }

    /// Whether an entry is one that its author, who has left, may still deliver.
    fn is_before_leaving(&self, entry: &Entry) -> bool {
        let last = self.kept.changes[..self.roster().since(&entry.author)].last();
        last.is_some_and(|last| last.body == Body::Left && entry.seq <= last.seq)
            && (Change::of(&entry.body).is_none() || self.changes().contains(entry))
    }

    /// Takes those of `entries` that are new, and leave no gap in their log.
    fn take<S: Shelf>(
        &mut self,
        from: &DeviceId,
        entries: Vec<Entry>,
        shelf: &S,
    ) -> Result<Vec<Entry>, S::Error> {
        let (me, named) = (self.kept.me, self.kept.named());
        let (mut new, mut prints) = (Vec::new(), BTreeSet::new());
        for entry in entries {
            let (author, roster) = (entry.author, self.roster());
            let may_give = roster.is_member(from) || (author == *from && self.is_before_leaving(&entry));
            let listens = roster.is_member(&me) || author == me;
            let has_room = self.kept.count(&author) < ENTRIES_OF_ONE_MAX
                && (author == me
                    || self.is_owners()
                    || self.kept.counts.values().sum::<u64>() < ENTRIES_UNANSWERED_MAX);
            let fits = (1..=self.kept.head(&author).0 + 1).contains(&entry.seq);
            if !(may_give && listens && named.contains(&author) && has_room && fits) {
                continue;
            }
            let print = entry.print();
            if prints.insert(print) && !shelf.prints(&author, entry.seq..=entry.seq)?.contains(&print) {
                self.adopt(&entry);
                new.push(entry);
            }
        }
        Ok(new)
    }
}

impl Theirs {
    fn head(&self, author: &DeviceId) -> Head {
        self.summary.heads.get(author).copied().unwrap_or_default()
    }
}

impl Kept {
    fn head(&self, author: &DeviceId) -> Head {
        self.heads.get(author).copied().unwrap_or_default()
    }

    fn count(&self, author: &DeviceId) -> u64 {
        self.counts.get(author).copied().unwrap_or(0)
    }

    fn follow_clock(&mut self, entry: &Entry) {
        self.clock = entry.at_ms.clamp(self.clock, (self.clock + LEAP_MAX).min(u64::MAX / 2));
    }

    /// Whose entries belong to the history: everybody whom the charter or any change has added. Unlike the roster this only grows, so no
    /// device keeps an entry that another must refuse.
    fn named(&self) -> BTreeSet<DeviceId> {
        self.room.charter().members.iter().copied().chain(self.changes.iter().filter_map(added)).collect()
    }

    /// Takes those of `entries` that are new changes of members.
    fn take_changes(&mut self, mut entries: Vec<Entry>) {
        entries.retain(|entry| Change::of(&entry.body).is_some());
        if entries.is_empty() || self.room.charter().is_of_two() {
            return;
        }
        let (mut named, mut is_changed) = (self.named(), false);
        while let Some(next) = entries.iter().position(|entry| named.contains(&entry.author)) {
            let entry = entries.remove(next);
            let place = self.changes.binary_search_by_key(&entry.place(), Entry::place);
            if let Some(at) = place.err().filter(|at| *at < CHANGES_TAKEN_MAX) {
                named.extend(added(&entry));
                self.follow_clock(&entry);
                self.changes.insert(at, entry);
                self.changes.truncate(CHANGES_TAKEN_MAX);
                is_changed = true;
            }
        }
        if is_changed {
            self.roster = Roster::of(self.room.charter(), &self.changes);
            self.room.set_out(|member| self.roster.is_out(member));
        }
    }
}

fn added(entry: &Entry) -> Option<DeviceId> {
    match Change::of(&entry.body)? {
        Change::Add(device) => Some(device),
        _ => None,
    }
}
