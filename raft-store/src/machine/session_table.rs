//! Holds all sessions in little memory, and finds them by their key, their age and their user.
//!
//! A hub may keep a million sessions, most of which nobody uses again. So each record is stored encoded, and is decoded when it is asked for.
//! The two indexes do not repeat a session's key of 32 bytes. They have a *hint* of 8 bytes, which leads to the few keys that it fits.

use std::sync::Arc;

use loop_proto::{
    ids::{HubTime, SESSION_ID_MAX},
    v1,
};
use prost::Message;

use super::{
    bounds::Bounds,
    packed::PackedMap,
    sessions::{Session, SessionKey},
    shared::{SharedMap, part_of},
};

/// The bounds count so many bytes for a session besides its data. That decides evictions, so it must not change.
const COUNTED_OVERHEAD_BYTES: u64 = 320;
/// A guest's session takes about so many bytes of memory besides its data, with its entries in the indexes. A record that is too long
/// to be stored inline takes some dozens more.
const MEMORY_OVERHEAD_BYTES: u64 = 130;
const PREFIX_BYTES: usize = 6;
/// This holds the record of a guest whose name has about 15 bytes.
const INLINE_BYTES_MAX: usize = 38;

/// This is the beginning of a key, and the part of the map that holds it. Hints are ordered by the beginnings of their keys.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Hint {
    prefix: [u8; PREFIX_BYTES],
    part: u16,
}

impl Hint {
    fn of(key: &SessionKey) -> Self {
        const { assert!(PREFIX_BYTES <= SESSION_ID_MAX) };
        Self { prefix: std::array::from_fn(|at| key.padded()[at]), part: part_of(key) as u16 }
    }
}

/// This holds a session's record in protobuf. A short record lies in the table itself, which saves a pointer and an allocation.
#[derive(Clone, PartialEq)]
enum Encoded {
    Inline { len: u8, bytes: [u8; INLINE_BYTES_MAX] },
    Boxed(Box<[u8]>),
}

impl Encoded {
    fn new(record: Vec<u8>) -> Self {
        if record.len() > INLINE_BYTES_MAX {
            return Self::Boxed(record.into());
        }
        let mut bytes = [0; INLINE_BYTES_MAX];
        bytes[..record.len()].copy_from_slice(&record);
        Self::Inline { len: record.len() as u8, bytes }
    }

    fn as_slice(&self) -> &[u8] {
        match self {
            Self::Inline { len, bytes } => &bytes[..usize::from(*len)],
            Self::Boxed(bytes) => bytes,
        }
    }
}

/// A session as the table holds it.
#[derive(Clone, PartialEq)]
struct Packed {
    stored_at: HubTime,
    /// The encoded record lacks its id, which is the key.
    record: Encoded,
}

impl Packed {
    fn new(session: Session) -> Self {
        let record = v1::SessionRecord { id: String::new(), ..Arc::unwrap_or_clone(session.record) };
        Self { stored_at: session.stored_at, record: Encoded::new(record.encode_to_vec()) }
    }

    fn without_id(&self) -> v1::SessionRecord {
        v1::SessionRecord::decode(self.record.as_slice()).expect("the table has encoded it")
    }

    fn unpack(&self, key: &SessionKey) -> Session {
        let record = v1::SessionRecord { id: key.as_str().to_owned(), ..self.without_id() };
        Session { record: Arc::new(record), stored_at: self.stored_at }
    }
}

/// All sessions.
#[derive(Clone, Default, PartialEq)]
pub struct Sessions {
    by_id: SharedMap<SessionKey, Packed>,
    /// Sessions of the same age and hint share an entry. The same holds for those of one user.
    by_age: PackedMap<(HubTime, Hint), ()>,
    by_user: PackedMap<(u32, Hint), ()>,
    bytes: u64,
}

impl Sessions {
    /// Returns the newest committed record of a session.
    pub fn get(&self, id: &SessionKey) -> Option<Arc<v1::SessionRecord>> {
        Some(self.by_id.get(id)?.unpack(id).record)
    }

    /// Returns how many sessions are kept.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Returns the bytes that the sessions count for in the bounds.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns about how many bytes of memory they take.
    pub fn memory_bytes(&self) -> u64 {
        self.bytes - self.len() as u64 * (COUNTED_OVERHEAD_BYTES - MEMORY_OVERHEAD_BYTES)
    }

    /// Returns the records of one portion, of [`super::sessions::PORTIONS`].
    pub(super) fn of_portion(&self, portion: usize) -> impl Iterator<Item = Arc<v1::SessionRecord>> {
        self.by_id.of_part(portion).map(|(key, packed)| packed.unpack(key).record)
    }

    /// Returns the keys of one user's sessions, in ascending order.
    pub(super) fn of_user(&self, user: u32) -> impl Iterator<Item = SessionKey> + use<> {
        let entries = self.by_user.iter_from((user, Hint::default())).take_while(|((of, _), ())| *of == user);
        let fitting = entries.flat_map(|((_, hint), ())| self.fitting(*hint));
        let own = fitting.filter(|(_, packed)| packed.without_id().user_id == user);
        let mut keys: Vec<SessionKey> = own.map(|(key, _)| *key).collect();
        keys.sort_unstable();
        keys.into_iter()
    }

    /// Returns some sessions, and others in each round.
    pub(super) fn sample(&self, round: u64) -> impl Iterator<Item = Session> {
        self.by_id.sample(round).map(|(key, packed)| packed.unpack(key))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Session> {
        self.with_keys().map(|(_, session)| session)
    }

    pub(super) fn with_keys(&self) -> impl Iterator<Item = (SessionKey, Session)> {
        self.by_id.iter().map(|(key, packed)| (*key, packed.unpack(key)))
    }

    /// Returns the sessions whose keys have this hint.
    fn fitting(&self, hint: Hint) -> impl Iterator<Item = (&SessionKey, &Packed)> {
        let text = str::from_utf8(&hint.prefix).expect("a key is ASCII").trim_end_matches('\0');
        let lowest = SessionKey::parse(text).expect("the beginning of a key is a key");
        let from_there = self.by_id.of_part_from(hint.part.into(), lowest);
        from_there.take_while(move |(key, _)| key.padded().starts_with(&hint.prefix))
    }

    /// Returns the sessions in the order in which they lapse: by their age, and then by their key.
    fn oldest_first(&self) -> impl Iterator<Item = (&SessionKey, &Packed)> {
        let mut entries = self.by_age.iter().map(|(entry, ())| *entry).peekable();
        let next_group = move || {
            let (stored_at, first) = *entries.peek()?;
            let mut group = Vec::new();
            // Keys with the same beginning can be in any parts, so only their whole group can be sorted.
            while let Some((_, hint)) =
                entries.next_if(|(at, hint)| (*at, hint.prefix) == (stored_at, first.prefix))
            {
                group.extend(self.fitting(hint).filter(|(_, packed)| packed.stored_at == stored_at));
            }
            group.sort_unstable_by_key(|(key, _)| **key);
            Some(group)
        };
        std::iter::from_fn(next_group).flatten()
    }

    pub(super) fn store(&mut self, id: SessionKey, session: Session) {
        debug_assert!(session.record.id == id.as_str(), "a session is stored under its own id");
        let hint = Hint::of(&id);
        let user = session.record.user_id;
        let stored_at = session.stored_at;
        self.bytes += counted_bytes(&session.record);
        let earlier = self.by_id.insert(id, Packed::new(session));
        self.by_age.insert((stored_at, hint), ());

        // Most changes of a session keep its user.
        let earlier_user = earlier.map(|earlier| self.release(hint, &earlier));
        if earlier_user != Some(user) {
            self.by_user.insert((user, hint), ());
            if let Some(earlier_user) = earlier_user {
                self.release_user(hint, earlier_user);
            }
        }
    }

    /// Forgets a session. What it does next, it does as a new one.
    pub(super) fn remove(&mut self, id: &SessionKey) {
        let Some(packed) = self.by_id.remove(id) else { return };
        let hint = Hint::of(id);
        let user = self.release(hint, &packed);
        self.release_user(hint, user);
    }

    /// Takes a session that has left the map out of the bytes and of the index by age. Returns its user.
    fn release(&mut self, hint: Hint, packed: &Packed) -> u32 {
        let record = packed.without_id();
        self.bytes -= counted_bytes(&record);
        if !self.fitting(hint).any(|(_, other)| other.stored_at == packed.stored_at) {
            self.by_age.remove(&(packed.stored_at, hint));
        }
        record.user_id
    }

    fn release_user(&mut self, hint: Hint, user: u32) {
        if !self.fitting(hint).any(|(_, other)| other.without_id().user_id == user) {
            self.by_user.remove(&(user, hint));
        }
    }

    /// Counts all sessions as used so much earlier.
    pub(super) fn make_older(&mut self, by_ms: u64) {
        for (id, session) in self.clone().with_keys() {
            self.store(
                id,
                Session { stored_at: HubTime(session.stored_at.0.saturating_sub(by_ms)), ..session },
            );
        }
    }

    /// Rounds the locations that earlier releases have kept, because a post without a location gets its session's.
    pub(super) fn round_locations(&mut self) {
        let rounded: Vec<(SessionKey, Session)> = self
            .with_keys()
            .filter_map(|(id, session)| Some((id, session.with_rounded_location()?)))
            .collect();
        for (id, session) in rounded {
            self.store(id, session);
        }
    }

    /// Forgets the `count` sessions that lapse first.
    pub(super) fn forget(&mut self, count: usize) {
        let oldest: Vec<SessionKey> = self.oldest_first().take(count).map(|(key, _)| *key).collect();
        oldest.iter().for_each(|id| self.remove(id));
    }

    /// Returns how many sessions must go: all that is above the bounds, and of those that have lapsed at most `lapsed_max`.
    pub(super) fn due(&self, now: HubTime, bounds: &Bounds, lapsed_max: usize) -> usize {
        let mut kept = self.len() as u64;
        let mut bytes_kept = self.bytes;
        let has_lapsed = |stored_at: HubTime| stored_at.0.saturating_add(bounds.session_age_ms) <= now.0;
        let is_over = |kept, bytes_kept| kept > bounds.sessions_max || bytes_kept > bounds.sessions_bytes_max;
        // Each command asks, and nearly always the index alone can answer.
        if !is_over(kept, bytes_kept)
            && !self.by_age.iter().next().is_some_and(|((at, _), ())| has_lapsed(*at))
        {
            return 0;
        }

        let mut due = 0;
        for (_, packed) in self.oldest_first() {
            if !is_over(kept, bytes_kept) && (!has_lapsed(packed.stored_at) || due >= lapsed_max) {
                break;
            }
            kept -= 1;
            bytes_kept -= counted_bytes(&packed.without_id());
            due += 1;
        }
        due
    }

    pub(super) fn check(&self) -> Result<(), &'static str> {
        let mut rebuilt = Self::default();
        for (key, packed) in self.by_id.iter() {
            let hint = Hint::of(key);
            let record = packed.without_id();
            rebuilt.by_age.insert((packed.stored_at, hint), ());
            rebuilt.by_user.insert((record.user_id, hint), ());
            rebuilt.bytes += counted_bytes(&record);
        }
        if rebuilt.by_age != self.by_age {
            return Err("the index of sessions by age is wrong");
        }
        if rebuilt.by_user != self.by_user {
            return Err("the index of sessions by user is wrong");
        }
        if rebuilt.bytes != self.bytes {
            return Err("the sessions' bytes are miscounted");
        }
        Ok(())
    }
}

fn counted_bytes(record: &v1::SessionRecord) -> u64 {
    let texts = [&record.name, &record.latitude, &record.longitude, &record.email];
    let texts: usize = texts.into_iter().map(String::len).sum();
    (texts + 8 * record.forums_granted.len()) as u64 + COUNTED_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{super::sessions, *};

    fn session(id: &SessionKey, user: u32, name: &str, stored_at: u64) -> Session {
        let record =
            v1::SessionRecord { name: name.to_owned(), ..(*sessions::new(id, user, 1, HubTime(0))).clone() };
        Session { record: Arc::new(record), stored_at: HubTime(stored_at) }
    }

    #[test]
    fn a_stored_session_replaces_the_one_before_in_count_bytes_and_expiry() {
        let bounds = Bounds { session_age_ms: 100, ..Bounds::STANDARD };
        let id = SessionKey::parse("abc").unwrap();
        let at = HubTime;
        let mut sessions = Sessions::default();
        sessions.store(id, session(&id, 414, "Ann", 0));
        assert_eq!((sessions.bytes(), sessions.due(at(99), &bounds, 8)), (COUNTED_OVERHEAD_BYTES + 3, 0));
        assert_eq!(sessions.due(at(100), &bounds, 8), 1);
        sessions.store(id, session(&id, 414, "", 5));
        assert_eq!((sessions.len(), sessions.bytes()), (1, COUNTED_OVERHEAD_BYTES));
        assert_eq!((sessions.due(at(104), &bounds, 8), sessions.due(at(105), &bounds, 8)), (0, 1));
        sessions.check().unwrap();
        sessions.forget(3);
        assert_eq!((sessions.len(), sessions.bytes()), (0, 0));
        sessions.check().unwrap();
    }

    #[test]
    fn a_record_comes_back_whole_whatever_its_length_and_a_guests_takes_no_allocation() {
        let id = SessionKey::parse("abc").unwrap();
        for length in 0..2 * INLINE_BYTES_MAX {
            let stored = session(&id, 414, &"n".repeat(length), 7);
            assert!(Packed::new(stored.clone()).unpack(&id) == stored, "{length}");
        }

        let in_2027 = HubTime(1_800_000_000_000);
        let begun = sessions::new(&id, 1_000_000, 20_000_000, in_2027);
        let record = v1::SessionRecord { name: "Annabelle Smith".to_owned(), ..Arc::unwrap_or_clone(begun) };
        let guest = Packed::new(Session { record: Arc::new(record), stored_at: in_2027 });
        assert!(matches!(guest.record, Encoded::Inline { .. }));
        assert_eq!(size_of::<(SessionKey, Packed)>(), 80);
    }

    /// Hubs of all versions must evict the same sessions. There are more keys than parts, so many share a hint, an age and a user.
    #[test]
    fn sessions_that_share_hints_are_ordered_and_found_as_by_their_whole_keys() {
        let mut sessions = Sessions::default();
        let mut model = BTreeMap::new();
        for step in 0..12_000_u32 {
            let number = step * 7919 % 4000;
            let id =
                SessionKey::parse(&format!("{}{number}", ["shared", "s", "sharee"][number as usize % 3]))
                    .unwrap();
            if step % 5 == 0 {
                sessions.remove(&id);
                model.remove(&id);
            } else {
                let stored = session(&id, step % 11 % 3, "Ann", u64::from(step % 7 % 2));
                sessions.store(id, stored.clone());
                model.insert(id, stored);
            }
        }
        sessions.check().unwrap();
        assert!(sessions.by_age.len() < sessions.len(), "some sessions share an entry");

        for user in 0..3 {
            let own = model.iter().filter(|(_, session)| session.record.user_id == user).map(|(id, _)| *id);
            assert!(sessions.of_user(user).eq(own));
        }
        let mut by_age: Vec<_> = model.iter().map(|(id, session)| (session.stored_at, *id)).collect();
        by_age.sort_unstable();
        assert!(
            sessions.oldest_first().map(|(id, packed)| (packed.stored_at, *id)).eq(by_age.iter().copied())
        );

        sessions.forget(1000);
        sessions.check().unwrap();
        for (at, (_, id)) in by_age.iter().enumerate() {
            assert_eq!(sessions.get(id), (at >= 1000).then(|| model[id].record.clone()));
        }
    }
}
