//! The newest committed record of each browser session, until it lapses by log time.
//!
//! Owns how changes are put into a session. Knows a session by its key only, and never prints that.

use std::sync::Arc;

use loop_atomjump::{Guests, Role, anonymize};
use loop_proto::{
    ids::{ForumId, HubTime, TaskId},
    v1,
};

use super::shared::{Keyed, PARTS, fold};

pub use loop_proto::session::SessionKey;

/// In so many portions all sessions can be looked at: nothing can be applied while the state is read.
pub const PORTIONS: usize = PARTS;

/// Most forums whose passwords one session holds.
const GRANTS_MAX: usize = 64;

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

#[cfg(test)]
mod tests {
    use super::*;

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
