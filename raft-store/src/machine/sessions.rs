//! The newest committed record of each browser session, until it lapses by log time.
//!
//! Owns how changes are put into a session. Knows a session by its key only, and never prints that.

use std::sync::Arc;

use loop_atomjump::{Guests, Role, anonymize};
use loop_proto::{
    ids::{ForumId, HubTime, TaskId},
    v1,
};

use super::{
    bounds::Bounds,
    packed::PackedMap,
    shared::{Keyed, PARTS, SharedMap, fold},
};

pub use loop_proto::session::SessionKey;

/// In so many portions all sessions can be looked at: nothing can be applied while the state is read.
pub const PORTIONS: usize = PARTS;

/// Most forums whose passwords one session holds.
const GRANTS_MAX: usize = 64;

/// What a session counts for besides its data: about its record, strings and entries in indexes. It decides evictions, so it must not change.
const SESSION_OVERHEAD_BYTES: u64 = 320;

/// Returns whether this is a session of single sign-on whose time is over.
pub(super) const fn has_ended(session: &v1::SessionRecord, now: HubTime) -> bool {
    session.ends_at_s != 0 && session.ends_at_s <= now.seconds()
}

impl Keyed for SessionKey {
    fn spread(&self) -> u64 {
        fold(self.padded())
    }
}

/// One session as the hubs keep it.
#[derive(Clone, PartialEq)]
pub(super) struct Session {
    pub record: Arc<v1::SessionRecord>,
    /// When it was last used or changed, in the log's time without its jumps.
    pub stored_at: HubTime,
}

impl Session {
    /// Returns the session with a rounded location, or `None` if it needs no change.
    pub(super) fn with_rounded_location(&self) -> Option<Self> {
        Some(Self { record: Arc::new(anonymize::session(&self.record)?), stored_at: self.stored_at })
    }
}

/// Somebody who shows a session's id, as the hubs know them.
pub struct Visitor {
    /// The newest committed record of the session; `None`: there is none, or nothing of it holds any more.
    pub session: Option<Arc<v1::SessionRecord>>,
    /// Who they are to the forum that they look at.
    pub role: Role,
    /// Whether they have shown to read the mail of their account's address.
    pub is_confirmed: bool,
    /// The guests whose messages in that forum are theirs.
    pub guests: Guests,
    /// Whether they read the notes in that forum.
    pub reads_notes: bool,
}

impl Visitor {
    /// Their session, as requests are answered for it.
    pub fn told(&self) -> loop_atomjump::Session<'_> {
        let session = loop_atomjump::Session::of(self.session.as_deref());
        let session = session.as_role(self.role).as_confirmed(self.is_confirmed);
        session.as_heir_of(&self.guests).reading_notes(self.reads_notes)
    }
}

/// All sessions.
#[derive(Clone, Default, PartialEq)]
pub struct Sessions {
    by_id: SharedMap<SessionKey, Session>,
    by_age: PackedMap<(HubTime, SessionKey), ()>,
    by_user: PackedMap<(u32, SessionKey), ()>,
    bytes: u64,
}

impl Sessions {
    /// The newest committed record of a session.
    pub fn get(&self, id: &SessionKey) -> Option<&Arc<v1::SessionRecord>> {
        self.by_id.get(id).map(|session| &session.record)
    }

    /// How many are kept.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether none is kept.
    pub fn is_empty(&self) -> bool {
        self.by_id.len() == 0
    }

    /// What they cost, bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Those of one portion, of [`PORTIONS`].
    pub(super) fn of_portion(&self, portion: usize) -> impl Iterator<Item = &v1::SessionRecord> {
        self.by_id.of_part(portion).map(|(_, session)| session.record.as_ref())
    }

    /// The keys of one user's sessions.
    pub(super) fn of_user(&self, user: u32) -> impl Iterator<Item = SessionKey> {
        let lowest = SessionKey::parse(",").expect("a comma is the lowest character of a key");
        let entries = self.by_user.iter_from((user, lowest)).map(|(entry, ())| *entry);
        entries.take_while(move |(of, _)| *of == user).map(|(_, key)| key)
    }

    /// Some of them, others in each round.
    pub(super) fn sample(&self, round: u64) -> impl Iterator<Item = &Session> {
        self.by_id.sample(round).map(|(_, session)| session)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Session> {
        self.by_id.iter().map(|(_, session)| session)
    }

    pub(super) fn with_keys(&self) -> impl Iterator<Item = (&SessionKey, &Session)> {
        self.by_id.iter()
    }

    pub(super) fn store(&mut self, id: SessionKey, session: Session) {
        // Most changes of a session keep its user.
        let user = session.record.user_id;
        let earlier_user = self.take(&id).map(|earlier| earlier.record.user_id);
        if earlier_user != Some(user) {
            if let Some(earlier_user) = earlier_user {
                self.by_user.remove(&(earlier_user, id));
            }
            self.by_user.insert((user, id), ());
        }
        self.bytes += bytes(&session.record);
        self.by_age.insert((session.stored_at, id), ());
        self.by_id.insert(id, session);
    }

    /// Counts all of them as used so much earlier.
    pub(super) fn make_older(&mut self, by_ms: u64) {
        let all: Vec<(HubTime, SessionKey)> = self.by_age.iter().map(|(key, ())| *key).collect();
        for (stored_at, id) in all {
            let Some(session) = self.by_id.get(&id).cloned() else { continue };
            self.store(id, Session { stored_at: HubTime(stored_at.0.saturating_sub(by_ms)), ..session });
        }
    }

    /// Rounds the locations that earlier releases have kept, because a post without a location gets its session's.
    pub(super) fn round_locations(&mut self) {
        let rounded: Vec<(SessionKey, Session)> = self
            .by_id
            .iter()
            .filter_map(|(id, session)| Some((*id, session.with_rounded_location()?)))
            .collect();
        for (id, session) in rounded {
            self.store(id, session);
        }
    }

    /// Forgets the `count` sessions that lapse first.
    pub(super) fn forget(&mut self, count: usize) {
        for _ in 0..count {
            let Some(&((_, id), ())) = self.by_age.iter().next() else { return };
            self.remove(&id);
        }
    }

    /// How many sessions must go: all that is above the bounds, and of those that have lapsed at most `lapsed_max`.
    pub(super) fn due(&self, now: HubTime, bounds: &Bounds, lapsed_max: usize) -> usize {
        let (mut kept, mut bytes_kept) = (self.by_id.len() as u64, self.bytes);
        let mut due = 0;
        for ((stored_at, id), ()) in self.by_age.iter() {
            let lapsed = stored_at.0.saturating_add(bounds.session_age_ms) <= now.0;
            let over = kept > bounds.sessions_max || bytes_kept > bounds.sessions_bytes_max;
            if !over && (!lapsed || due >= lapsed_max) {
                break;
            }
            kept -= 1;
            bytes_kept -= self.by_id.get(id).map_or(0, |session| bytes(&session.record));
            due += 1;
        }
        due
    }

    /// Forgets one: what it does next, it does as a new one.
    pub(super) fn remove(&mut self, id: &SessionKey) {
        if let Some(session) = self.take(id) {
            self.by_user.remove(&(session.record.user_id, *id));
        }
    }

    /// Removes a session from everything but the index by user.
    fn take(&mut self, id: &SessionKey) -> Option<Session> {
        let session = self.by_id.remove(id)?;
        self.bytes -= bytes(&session.record);
        self.by_age.remove(&(session.stored_at, *id));
        Some(session)
    }

    pub(super) fn check(&self) -> Result<(), &'static str> {
        let indexed = |(id, session): (&SessionKey, &Session)| {
            session.record.id == id.as_str() && self.by_age.get(&(session.stored_at, *id)).is_some()
        };
        if self.by_id.len() != self.by_age.len() || !self.by_id.iter().all(indexed) {
            return Err("the index of sessions by age is wrong");
        }
        let has_user = |(id, session): (&SessionKey, &Session)| {
            self.by_user.get(&(session.record.user_id, *id)).is_some()
        };
        if self.by_id.len() != self.by_user.len() || !self.by_id.iter().all(has_user) {
            return Err("the index of sessions by user is wrong");
        }
        if self.iter().map(|session| bytes(&session.record)).sum::<u64>() != self.bytes {
            return Err("the sessions' bytes are miscounted");
        }
        Ok(())
    }
}

/// A session that begins with this user.
pub(super) fn new(id: &SessionKey, user: u32, version: u64, now: HubTime) -> Arc<v1::SessionRecord> {
    Arc::new(v1::SessionRecord {
        id: id.as_str().to_owned(),
        version,
        user_id: user,
        created_at_s: now.seconds(),
        updated_at_s: now.seconds(),
        ..Default::default()
    })
}

/// The session with what is set in `change`.
pub(super) fn changed(
    record: &v1::SessionRecord,
    change: &v1::SessionChange,
    version: TaskId,
    now: HubTime,
) -> Arc<v1::SessionRecord> {
    let or = |new: &Option<String>, old: &String| new.as_ref().unwrap_or(old).clone();
    Arc::new(v1::SessionRecord {
        version: version.get(),
        updated_at_s: now.seconds(),
        name: or(&change.name, &record.name),
        latitude: or(&change.latitude, &record.latitude),
        longitude: or(&change.longitude, &record.longitude),
        ..record.clone()
    })
}

/// The session by now of `user`, who has given that password of `email`. It may read what it might before.
pub(super) fn logged_in(
    record: &v1::SessionRecord,
    (user, email, password_round): (u32, &str, u32),
    version: u64,
    now: HubTime,
) -> Arc<v1::SessionRecord> {
    Arc::new(v1::SessionRecord {
        version,
        updated_at_s: now.seconds(),
        user_id: user,
        email: email.to_owned(),
        password_round,
        // The password vouches for it now, and no token.
        ends_at_s: 0,
        ..record.clone()
    })
}

/// The session that has given the forum's password of that round. It holds the passwords given last.
pub(super) fn granted(
    record: &v1::SessionRecord,
    forum: ForumId,
    round: u32,
    version: u64,
) -> Arc<v1::SessionRecord> {
    let held = record.forums_granted.iter().copied().zip(record.granted_rounds.iter().copied());
    let mut held: Vec<(u32, u32)> = held.filter(|(other, _)| *other != forum.get()).collect();
    held.push((forum.get(), round));
    let first = held.len().saturating_sub(GRANTS_MAX);
    let (forums_granted, granted_rounds) = held[first..].iter().copied().unzip();
    Arc::new(v1::SessionRecord { version, forums_granted, granted_rounds, ..record.clone() })
}

/// The session as volunteers are shown it, with each of its tasks: what it has written, and nothing of its account.
pub(super) fn shown_to_peers(record: &Arc<v1::SessionRecord>) -> Arc<v1::SessionRecord> {
    if record.email.is_empty() && record.forums_granted.is_empty() && record.ends_at_s == 0 {
        return Arc::clone(record);
    }
    let (email, password_round, forums_granted, granted_rounds, ends_at_s) = Default::default();
    Arc::new(v1::SessionRecord {
        email,
        password_round,
        forums_granted,
        granted_rounds,
        ends_at_s,
        ..v1::SessionRecord::clone(record)
    })
}

fn bytes(record: &v1::SessionRecord) -> u64 {
    let texts = [&record.name, &record.latitude, &record.longitude, &record.email];
    let texts: usize = texts.into_iter().map(String::len).sum();
    (texts + 8 * record.forums_granted.len()) as u64 + SESSION_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_session_replaces_the_one_before_in_count_bytes_and_expiry() {
        let bounds = Bounds { session_age_ms: 100, ..Bounds::STANDARD };
        let (id, at) = (SessionKey::parse("abc").unwrap(), HubTime);
        let first = new(&id, 414, 1, at(0));
        let change = v1::SessionChange { name: Some("Ann".into()), ..Default::default() };
        let named = changed(&first, &change, TaskId::new(2).unwrap(), at(5));
        let mut sessions = Sessions::default();
        sessions.store(id, Session { record: named, stored_at: at(0) });
        assert_eq!((sessions.bytes(), sessions.due(at(99), &bounds, 8)), (SESSION_OVERHEAD_BYTES + 3, 0));
        assert_eq!(sessions.due(at(100), &bounds, 8), 1);
        sessions.store(id, Session { record: first, stored_at: at(5) });
        assert_eq!((sessions.len(), sessions.bytes()), (1, SESSION_OVERHEAD_BYTES));
        assert_eq!((sessions.due(at(104), &bounds, 8), sessions.due(at(105), &bounds, 8)), (0, 1));
        sessions.check().unwrap();
        sessions.forget(3);
        assert!(sessions.is_empty() && sessions.bytes() == 0);
        sessions.check().unwrap();
    }

    #[test]
    fn a_change_leaves_alone_what_it_does_not_name() {
        let id = SessionKey::parse("abc").unwrap();
        let first = new(&id, 414, 1, HubTime(1_000));
        let place = v1::SessionChange { latitude: Some("48.5".into()), ..Default::default() };
        let name = v1::SessionChange { name: Some("Ann".into()), ..Default::default() };
        let at = |raw| TaskId::new(raw).unwrap();
        let both = changed(&changed(&first, &place, at(2), HubTime(2_000)), &name, at(3), HubTime(3_000));
        assert_eq!(
            (both.name.as_str(), both.latitude.as_str(), both.longitude.as_str()),
            ("Ann", "48.5", "")
        );
        assert_eq!((both.user_id, both.version, both.created_at_s, both.updated_at_s), (414, 3, 1, 3));
    }
}
