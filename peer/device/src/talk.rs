//! Conversations as this device takes part in them: what it says, what it tells and hears. Checks what others say before the rules of
//! `room` see it.

use std::sync::Arc;

use loop_device_proto::{
    core::{DeviceId, Line, to_hex},
    wire::is_signed,
};

use crate::{
    calls::ENTRIES_BYTES,
    environment::{now_ms, random},
    hubs::Hubs,
    keys::Keys,
    pulse::Pulse,
    room::{
        Body, Change, Charter, Claim, Conversation, Denied, Entry, MEMBERS_MAX, Mandate, RoomId, Standing,
        TEXT_BYTES_MAX, Term, Told,
    },
    store::{Store, StoreError},
};

/// Most conversations in which the owner takes part.
const ROOMS_MAX: usize = 2000;

/// In a circle, a conversation stays without an answer while there are fewer than this. So colleagues cannot use up the owner's room.
const KEPT_UNASKED_MAX: usize = ROOMS_MAX / 2;

/// Entries that are searched for the last message before a room's end. It is more than a room can have changes of members.
const SEARCHED_MAX: usize = 1000;

/// Most that strangers have begun and the owner has not answered. One more drives out the one in which nothing has happened for longest.
const UNANSWERED_MAX: usize = 100;

/// How far ahead of this device's clock an entry may be dated, ms: more than a century. A later one would stay the newest for ever.
const AHEAD_MAX: u64 = 1 << 42;

/// Why something cannot be said.
#[derive(Debug, thiserror::Error)]
pub enum TalkError {
    /// The rules say no.
    #[error(transparent)]
    Denied(#[from] Denied),
    /// The operator has revoked the device.
    #[error("that device is revoked; its owner needs a new one")]
    Revoked,
    /// The text has the form of a change of members.
    #[error("this text is reserved for changes of members")]
    Reserved,
    /// There is no such conversation.
    #[error("there is no such conversation on this device")]
    Unknown,
    /// Too long, or nothing.
    #[error("a message has 1 to {TEXT_BYTES_MAX} bytes")]
    Length,
    /// Too many or too few.
    #[error("a room has 2 to {MEMBERS_MAX} members, and a name")]
    Members,
    /// There is no room for more.
    #[error("you take part in {ROOMS_MAX} conversations; that is the most")]
    Full,
    /// The database says no.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// All conversations.
pub struct Talk {
    keys: Arc<Keys>,
    store: Arc<Store>,
    hubs: Arc<Hubs>,
    pulse: Pulse,
}

impl Talk {
    /// Those that are on the disk.
    pub fn new(keys: Arc<Keys>, store: Arc<Store>, hubs: Arc<Hubs>, pulse: Pulse) -> Self {
        Self { keys, store, hubs, pulse }
    }

    /// Makes a room; this device is its host.
    pub fn open_room(&self, name: &str, others: Vec<DeviceId>) -> Result<RoomId, TalkError> {
        let nonce = to_hex(&random::<16>());
        let mut charter = Charter::of_room(Line::fit(name), self.keys.id(), others, &nonce);
        if !charter.is_sound() || charter.name.as_str().is_empty() {
            return Err(TalkError::Members);
        }
        charter.signature = self.keys.sign(&charter.id().0);
        self.open(charter)
    }

    /// The chat with another device.
    pub fn open_chat(&self, other: DeviceId) -> Result<RoomId, TalkError> {
        let charter = Charter::of_two(self.keys.id(), other);
        if !charter.is_sound() {
            return Err(TalkError::Members);
        }
        self.open(charter)
    }

    fn open(&self, charter: Charter) -> Result<RoomId, TalkError> {
        let id = charter.id();
        if self.store.room(&id).is_none_or(|room| !room.is_owners()) {
            self.keep(&id, Some(Conversation::new(self.keys.id(), charter)))?;
        }
        Ok(id)
    }

    /// A conversation that somebody else has begun is to stay.
    pub fn want(&self, id: &RoomId) -> Result<(), TalkError> {
        self.keep(id, None)
    }

    fn keep(&self, id: &RoomId, new: Option<Conversation>) -> Result<(), TalkError> {
        if self.store.rooms_of_owner() >= ROOMS_MAX {
            return Err(TalkError::Full);
        }
        let known = self.store.change_room(id, new, Conversation::want)?;
        self.pulse.beat();
        known.ok_or(TalkError::Unknown)
    }

    /// Writes a message. It is on the disk when this returns, and goes to others as soon as they are there.
    pub fn say(&self, id: &RoomId, text: String) -> Result<(), TalkError> {
        if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX {
            return Err(TalkError::Length);
        }
        let body = Body::Text(text);
        if Change::of(&body).is_some() {
            return Err(TalkError::Reserved);
        }
        if self.store.room(id).is_some_and(|room| {
            room.charter().is_of_two() && room.charter().members.iter().any(|member| self.is_revoked(member))
        }) {
            return Err(TalkError::Revoked);
        }
        self.write(id, body)
    }

    /// Changes a room's members, or deletes it. A device that adds itself reopens a room that a revoked device has ended.
    pub fn change(&self, id: &RoomId, change: Change) -> Result<(), TalkError> {
        if change == Change::Add(self.keys.id())
            && let Some((reopening, _)) = self.reopening(id)?
        {
            return self.write(id, reopening.body());
        }
        match change {
            Change::Add(device) if self.is_revoked(&device) => Err(TalkError::Revoked),
            _ => self.write(id, change.body()),
        }
    }

    fn write(&self, id: &RoomId, body: Body) -> Result<(), TalkError> {
        let said = self.store.change_history(id, None, |room, _| {
            Ok(Some(match room.say(body, now_ms(), |entry| self.keys.sign(&entry.to_sign(id))) {
                Ok(entry) => (Ok(()), vec![entry]),
                Err(why) => (Err(why), Vec::new()),
            }))
        })?;
        said.ok_or(TalkError::Unknown)??;
        self.pulse.beat();
        Ok(())
    }

    /// Whether a revoked device has removed this one from a room, or has deleted it.
    pub fn can_reopen(&self, room: &Conversation) -> bool {
        room.ended_by(|device| self.is_revoked(device)).is_some()
    }

    /// The change that reopens such a room, and who returns by it.
    fn reopening(&self, id: &RoomId) -> Result<Option<(Change, Vec<DeviceId>)>, StoreError> {
        let Some(room) = self.store.room(id) else { return Ok(None) };
        let Some(end) = room.ended_by(|device| self.is_revoked(device)) else { return Ok(None) };
        let newest = self.store.newest(id, None, SEARCHED_MAX)?;
        Ok(Some(room.reopening(end, newest.iter().map(|arrived| &arrived.entry))))
    }

    /// Reopens a room, if this device can, and if that brings `device` back.
    fn reopen_for(&self, id: &RoomId, device: &DeviceId) -> Result<(), StoreError> {
        let reopening = self.reopening(id)?.filter(|(_, returning)| returning.contains(device));
        match reopening.map(|(change, _)| self.write(id, change.body())) {
            Some(Err(TalkError::Store(error))) => Err(error),
            _ => Ok(()),
        }
    }

    /// Reopens the rooms in which a revoked device has left nobody who could add a member.
    pub fn reopen_emptied(&self) -> Result<(), StoreError> {
        let me = self.keys.id();
        let can_add = |member: DeviceId| member == me || self.hubs.circle().admits(&member);
        let is_due =
            |room: &Conversation| !room.roster().with(Standing::Member).any(can_add) && self.can_reopen(room);
        self.store.rooms_where(is_due).iter().try_for_each(|id| self.reopen_for(id, &me))
    }

    fn is_revoked(&self, device: &DeviceId) -> bool {
        *device != self.keys.id() && self.hubs.circle().is_banned(device)
    }

    /// Removes revoked devices from the rooms in which this device is the first of the members who are there. If all of them did, a
    /// large room would use up its changes.
    pub fn remove_revoked(&self, is_there: impl Fn(&DeviceId) -> bool) -> Result<(), StoreError> {
        let is_first = |room: &Conversation| {
            let first = room.roster().with(Standing::Member).find(&is_there);
            first.is_none_or(|first| self.keys.id() <= first)
        };
        let is_due = |room: &Conversation| {
            !room.revoked(|member| self.is_revoked(member)).is_empty() && is_first(room)
        };
        self.store.rooms_where(is_due).iter().try_for_each(|id| self.remove_revoked_from(id))
    }

    fn remove_revoked_from(&self, id: &RoomId) -> Result<(), StoreError> {
        let room = self.store.room(id);
        for device in room.map(|room| room.revoked(|member| self.is_revoked(member))).unwrap_or_default() {
            // Any other refusal means that somebody was faster.
            if let Err(TalkError::Store(error)) = self.change(id, Change::Remove(device)) {
                return Err(error);
            }
        }
        Ok(())
    }

    /// What another member is told of a conversation now.
    pub fn tell(&self, id: &RoomId, other: &DeviceId) -> Result<Option<Told>, StoreError> {
        self.store.change_history(id, None, |room, history| {
            Ok(Some((room.tell(other, ENTRIES_BYTES, history)?, Vec::new())))
        })
    }

    /// Another member does not know a conversation, or this device as a member.
    pub fn was_refused_by(&self, other: &DeviceId, id: &RoomId) -> Result<(), StoreError> {
        self.store.change_room(id, None, |room| room.was_refused_by(other))?;
        self.pulse.beat();
        Ok(())
    }

    /// What another member says of a conversation. `None`: it is none of theirs, or of this device's, or nobody has told this device
    /// what it is, or somebody is made to say what they have not said.
    pub fn hear(&self, from: DeviceId, mut said: Told) -> Result<Option<RoomId>, StoreError> {
        let id = said.exchange.room;
        let known = self.store.room(&id);
        let told = said.exchange.charter.take().filter(|charter| known.is_none() && is_genuine(charter, &id));
        let new = told.map(|charter| Conversation::new(self.keys.id(), charter));
        let Some(room) = known.as_ref().or(new.as_ref()) else { return Ok(None) };
        let latest = now_ms().saturating_add(AHEAD_MAX);
        said.changes.retain(|change| change.at_ms <= latest && !room.changes().contains(change));
        said.exchange.entries.retain(|entry| entry.at_ms <= latest);
        let entries = || said.changes.iter().chain(&said.exchange.entries);
        let signed = |entry: &Entry| {
            entry.is_sound() && is_signed(&entry.author, &entry.to_sign(&id), &entry.signature)
        };
        if !entries().all(signed) {
            return Ok(None);
        }
        // A member who has not heard of a revocation may bring the revoked device's deletion. The removal that voids it is written first.
        if entries().any(|entry| Change::of(&entry.body).is_some() && self.is_revoked(&entry.author)) {
            self.remove_revoked_from(&id)?;
        }
        // A former member's reopening is not believed. But a device that was shut out together with it does the same.
        if entries().any(|entry| matches!(Change::of(&entry.body), Some(Change::Reopen { .. }))) {
            self.reopen_for(&id, &from)?;
        }

        // Of the host that is known nobody has to be convinced again.
        let term = said.exchange.term;
        let is_new = room.hosting().term().epoch < term.epoch;
        said.exchange.mandate.take_if(|mandate| !is_new || !is_signed_by_all(&id, &term, mandate));
        // The limits on unanswered conversations are for strangers, and a circle has none.
        let stays = !room.is_owners()
            && self.hubs.circle().is_closed()
            && self.store.rooms_of_owner() < KEPT_UNASKED_MAX;
        let heard = self.store.change_history(&id, new, |room, history| {
            if stays {
                room.want();
            }
            Ok(room.hear(from, said, history)?.map(|entries| (id, entries)))
        })?;
        if known.is_none() {
            self.store.forget_rooms(UNANSWERED_MAX)?;
        }
        if self.store.room(&id) != known {
            self.pulse.beat();
        }
        Ok(heard)
    }
}

/// Whether this is what a conversation is, and its creator has signed it.
fn is_genuine(charter: &Charter, id: &RoomId) -> bool {
    charter.is_sound()
        && charter.id() == *id
        && (charter.is_of_two() || is_signed(&charter.creator, &id.0, &charter.signature))
}

/// Whether everybody has voted for this host who is said to have.
pub fn is_signed_by_all(room: &RoomId, term: &Term, mandate: &Mandate) -> bool {
    let claim = Claim { room: *room, after: mandate.after, epoch: term.epoch };
    let text = claim.to_sign(&term.host);
    mandate.votes.len() <= MEMBERS_MAX
        && mandate.votes.iter().all(|(voter, signature)| is_signed(voter, &text, signature))
}
