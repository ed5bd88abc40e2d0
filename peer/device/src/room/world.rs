//! Devices in one room, for tests: the real rules, with entries in memory and questions that arrive at once or never.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    ops::RangeInclusive,
};

use loop_device_proto::core::{DeviceId, Line};

use super::{
    Body, Change, Charter, Claim, Conversation, Denied, Due, Entry, Mandate, Position, Print, Shelf, Told,
};

/// The entries of one device. Each counts as one byte.
pub type Entries = BTreeMap<(DeviceId, Position), Entry>;

impl Shelf for Entries {
    type Error = Infallible;

    fn prints(&self, author: &DeviceId, seqs: RangeInclusive<u64>) -> Result<Vec<Print>, Infallible> {
        let found = self.range((*author, (*seqs.start(), 0))..=(*author, (*seqs.end(), Print::MAX)));
        Ok(found.map(|((_, (_, print)), _)| *print).collect())
    }

    fn after(&self, author: &DeviceId, after: Position, bytes: &mut usize) -> Result<Vec<Entry>, Infallible> {
        let found = self.range((*author, after)..).take_while(|((by, _), _)| by == author);
        let fitting = found.filter(|((_, position), _)| *position > after).take_while(|_| {
            *bytes = bytes.saturating_sub(1);
            *bytes > 0
        });
        Ok(fitting.map(|(_, entry)| entry.clone()).collect())
    }
}

/// What is in a device's folder.
#[derive(Clone, Default)]
pub struct Folder {
    pub room: Option<Conversation>,
    pub entries: Entries,
    /// The revocations that it has heard of.
    pub revoked: BTreeSet<DeviceId>,
}

pub struct Claimed {
    by: usize,
    claim: Claim,
    mandate: Option<Mandate>,
    votes: BTreeMap<DeviceId, String>,
}

pub struct World {
    pub folders: Vec<Folder>,
    pub there: Vec<bool>,
    pub claims: Vec<Claimed>,
    /// Entries in one exchange, and one more.
    pub bytes: usize,
    /// What a device other than the author's has ever had.
    pub delivered: BTreeSet<Print>,
    time: u64,
}

pub fn id(who: usize) -> DeviceId {
    DeviceId([who as u8; 32])
}

pub fn at(device: &DeviceId) -> usize {
    usize::from(device.0[0])
}

impl World {
    /// The first of `devices` has made a room with the first `members`, and has told nobody yet.
    pub fn new(members: usize, devices: usize) -> Self {
        let charter = Charter::of_room(Line::fit("Rivers"), id(0), (0..members).map(id), "1");
        let mut folders = vec![Folder::default(); devices];
        folders[0].room.insert(Conversation::new(id(0), charter)).want();
        Self {
            folders,
            there: vec![true; devices],
            claims: vec![],
            bytes: 5,
            delivered: BTreeSet::new(),
            time: 0,
        }
    }

    /// The same when all members know of it.
    pub fn settled(members: usize, devices: usize) -> Self {
        let mut world = Self::new(members, devices);
        world.settle();
        world
    }

    pub fn room(&self, who: usize) -> &Conversation {
        self.folders[who].room.as_ref().expect("it knows the room")
    }

    pub fn room_mut(&mut self, who: usize) -> &mut Conversation {
        self.folders[who].room.as_mut().expect("it knows the room")
    }

    /// In the history's order.
    pub fn history(&self, who: usize) -> Vec<&Entry> {
        let mut history: Vec<&Entry> = self.folders[who].entries.values().collect();
        history.sort_by_cached_key(|entry| entry.place());
        history
    }

    /// The messages of it.
    pub fn texts(&self, who: usize) -> Vec<&str> {
        let texts = self.history(who).into_iter().filter_map(|entry| match &entry.body {
            Body::Text(text) if Change::of(&entry.body).is_none() => Some(text.as_str()),
            _ => None,
        });
        texts.collect()
    }

    pub fn say(&mut self, who: usize, text: &str) -> Result<Entry, Denied> {
        self.write(who, Body::Text(text.into()))
    }

    pub fn change(&mut self, who: usize, change: Change) -> Result<Entry, Denied> {
        self.write(who, change.body())
    }

    fn write(&mut self, who: usize, body: Body) -> Result<Entry, Denied> {
        self.time += 10;
        // No two clocks agree.
        let (now, signature) = (self.time + 25 * who as u64, self.time.to_string());
        let room = self.folders[who].room.as_mut().ok_or(Denied::Removed)?;
        let entry = room.say(body, now, |_| signature.clone())?;
        self.keep(who, entry.clone());
        Ok(entry)
    }

    fn keep(&mut self, who: usize, entry: Entry) {
        self.delivered.extend((entry.author != id(who)).then(|| entry.print()));
        let place = (entry.author, (entry.seq, entry.print()));
        assert!(self.folders[who].entries.insert(place, entry).is_none(), "each arrives once");
    }

    pub fn told(&mut self, who: usize, other: usize) -> Told {
        let Folder { room, entries, .. } = &mut self.folders[who];
        let Ok(told) = room.as_mut().expect("it knows the room").tell(&id(other), self.bytes, entries);
        told
    }

    /// Whether it is not refused.
    pub fn hear(&mut self, who: usize, from: usize, said: Told) -> bool {
        let folder = &mut self.folders[who];
        let is_new = folder.room.is_none();
        if is_new {
            folder.room = said.exchange.charter.clone().map(|charter| Conversation::new(id(who), charter));
        }
        let Some(Ok(Some(new))) = folder.room.as_mut().map(|room| room.hear(id(from), said, &folder.entries))
        else {
            folder.room.take_if(|_| is_new);
            return false;
        };
        new.into_iter().for_each(|entry| self.keep(who, entry));
        true
    }

    /// Whether two devices can ask one another.
    pub fn meet(&self, who: usize, other: usize) -> bool {
        let admits = |who: usize, other| self.there[who] && !self.folders[who].revoked.contains(&id(other));
        admits(who, other) && admits(other, who)
    }

    pub fn ask(&mut self, who: usize, other: usize, answer_lost: bool) {
        let question = self.told(who, other);
        if !self.hear(other, who, question) {
            return self.room_mut(who).was_refused_by(&id(other));
        }
        let answer = self.told(other, who);
        if !answer_lost {
            self.hear(who, other, answer);
        }
    }

    /// Whom a device would tell something, of those that it can ask.
    pub fn due(&self, who: usize) -> Vec<(usize, Due)> {
        let due = self.folders[who].room.iter().flat_map(Conversation::to_tell);
        due.map(|(other, when)| (at(&other), when)).filter(|(other, _)| self.meet(who, *other)).collect()
    }

    /// Those who are there tell one another all that they have.
    pub fn settle(&mut self) {
        for _ in 0..60 {
            if (0..self.folders.len()).all(|who| self.due(who).is_empty()) {
                return;
            }
            for who in 0..self.folders.len() {
                self.due(who).into_iter().for_each(|(other, _)| self.ask(who, other, false));
            }
        }
    }

    /// A device starts with this folder. The others have seen it go.
    pub fn start(&mut self, who: usize, mut folder: Folder) {
        folder.room = serde_json::from_slice(&serde_json::to_vec(&folder.room).unwrap()).unwrap();
        self.folders[who] = folder;
        for room in self.folders.iter_mut().filter_map(|folder| folder.room.as_mut()) {
            room.forget_absent(|device| *device != id(who));
        }
    }

    pub fn come_or_go(&mut self, who: usize) {
        self.there[who] ^= true;
        self.start(who, self.folders[who].clone());
    }

    /// A device hears of revocations, and acts on them.
    pub fn learn(&mut self, who: usize, revoked: &BTreeSet<DeviceId>) {
        self.folders[who].revoked.extend(revoked.iter().filter(|device| **device != id(who)));
        let Folder { room, revoked, .. } = &self.folders[who];
        let members = room.as_ref().map(|room| room.revoked(|member| revoked.contains(member)));
        for member in members.unwrap_or_default() {
            self.change(who, Change::Remove(member)).expect("it can be removed");
        }
    }

    /// Claims to be the host, if there is none. Returns the number of the claim.
    pub fn claim(&mut self, by: usize) -> Option<usize> {
        let room = self.folders[by].room.as_mut().filter(|_| self.there[by])?.hosting_mut();
        if !room.charter().members.contains(&id(by)) || !room.needs_host(self.there[at(&room.term().host)]) {
            return None;
        }
        let (claim, mandate) = (room.claim(), room.mandate().cloned());
        self.claims.push(Claimed { by, claim, mandate, votes: BTreeMap::from([(id(by), String::new())]) });
        Some(self.claims.len() - 1)
    }

    pub fn vote(&mut self, claim: usize, who: usize, answer_lost: bool) {
        let Some(Claimed { by, claim, mandate, votes }) = self.claims.get_mut(claim) else { return };
        let Some(room) = self.folders[who].room.as_mut().filter(|_| *by != who && self.there[who]) else {
            return;
        };
        let host_is_there = self.there[at(&claim.after.host)];
        if room.hosting_mut().vote(id(*by), claim, mandate.clone(), host_is_there) && !answer_lost {
            votes.insert(id(who), String::new());
        }
    }

    pub fn begin(&mut self, claim: usize) {
        let Some(Claimed { by, claim, votes, .. }) = self.claims.get(claim) else { return };
        if let Some(room) = &mut self.folders[*by].room {
            room.hosting_mut().begin_term(claim, votes);
        }
    }

    /// Notes who hosts each epoch, and fails if one has two hosts.
    pub fn check_hosts(&self, hosts: &mut BTreeMap<u64, DeviceId>) {
        for term in self.folders.iter().flat_map(|folder| &folder.room).map(|room| room.hosting().term()) {
            assert_eq!(*hosts.entry(term.epoch).or_insert(term.host), term.host, "epoch {}", term.epoch);
        }
    }
}
