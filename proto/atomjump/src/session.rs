//! What a request may know of its session. Owns which forums a session may read and subscribe to; never knows where sessions are
//! kept.

use loop_proto::v1;

use crate::guests::Guests;

/// Who a session is to a forum, as far as the hubs decide about it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// The hubs keep a password for the forum, and it has not given it.
    ShutOut,
    /// They keep none.
    #[default]
    Visitor,
    /// It has given the one that they keep.
    Reader,
    /// It is logged in as the forum's owner.
    Owner,
}

/// A session as committed, or none: robots have none, and no session is kept before its first write.
#[derive(Clone, Copy, Debug, Default)]
pub struct Session<'a> {
    record: Option<&'a v1::SessionRecord>,
    role: Role,
    is_confirmed: bool,
    guests: Option<&'a Guests>,
    reads_notes: bool,
}

impl<'a> Session<'a> {
    /// Looks at the record.
    pub fn of(record: Option<&'a v1::SessionRecord>) -> Self {
        Self { record, ..Self::default() }
    }

    /// The same, in the forum it looks at.
    pub fn as_role(self, role: Role) -> Self {
        Self { role, ..self }
    }

    /// The same. `is_confirmed`: whoever has its account has shown to read the mail of its address.
    pub fn as_confirmed(self, is_confirmed: bool) -> Self {
        Self { is_confirmed, ..self }
    }

    /// Returns the same session, whose user has inherited the messages of these guests in the forum.
    pub fn as_heir_of(self, guests: &'a Guests) -> Self {
        Self { guests: Some(guests), ..self }
    }

    /// Returns the same session, which may or may not read the notes in the forum.
    pub fn reading_notes(self, reads_notes: bool) -> Self {
        Self { reads_notes, ..self }
    }

    /// Returns whether it reads the notes in the forum.
    pub fn reads_notes(self) -> bool {
        self.reads_notes
    }

    /// Returns the guests whose messages its user has inherited.
    pub fn guests(self) -> Guests {
        self.guests.cloned().unwrap_or_default()
    }

    /// Who writes in it; `None` before its first write.
    pub fn user(self) -> Option<u32> {
        self.record.map(|record| record.user_id).filter(|user| *user != 0)
    }

    /// The display name given last; empty if none.
    pub fn name(self) -> &'a str {
        self.record.map_or("", |record| &record.name)
    }

    /// The latitude given last, as it was given; empty if none.
    pub fn latitude(self) -> &'a str {
        self.record.map_or("", |record| &record.latitude)
    }

    /// The longitude given last, likewise.
    pub fn longitude(self) -> &'a str {
        self.record.map_or("", |record| &record.longitude)
    }

    /// The email given with a password in this session; empty if none.
    pub fn email(self) -> &'a str {
        self.record.map_or("", |record| &record.email)
    }

    /// Whether the forum's own password was given in this session.
    pub fn holds_password_of(self, forum: u32) -> bool {
        self.record.is_some_and(|record| record.forums_granted.contains(&forum))
    }

    /// Whether it may read the forum's messages. Unlike in the PHP, a visit of an open forum opens no other.
    pub fn may_read(self, forum: &v1::ForumStored) -> bool {
        self.role != Role::ShutOut && (forum.password_hash.is_none() || self.holds_password_of(forum.id))
    }

    /// Whether the forum is kept from it. One that nobody has opened is not.
    pub fn is_shut_out_of(self, forum: Option<&v1::ForumStored>) -> bool {
        forum.is_some_and(|forum| !self.may_read(forum))
    }

    /// Whether it may subscribe to the forum. Subscribers read what visitors write privately to its owners, and anybody can make
    /// an account for an address that is not theirs: so it takes the forum's owner, or its password. Where the owner has named the one
    /// domain whose people may subscribe, it takes a confirmed address there.
    pub fn may_subscribe(self, forum: &v1::ForumStored) -> bool {
        let has_given_password = self.role == Role::Reader || forum.password_hash.is_some();
        let is_of = |domain: &str| {
            self.email().rsplit_once('@').is_some_and(|(_, own)| own.eq_ignore_ascii_case(domain))
        };
        let is_wanted = match forum.subscribers_limit.as_deref().unwrap_or_default() {
            "" => has_given_password,
            domain => self.is_confirmed && is_of(domain),
        };
        !self.email().is_empty() && self.may_read(forum) && (self.role == Role::Owner || is_wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_protected_forum_is_read_with_its_own_password_only() {
        let record = v1::SessionRecord { forums_granted: vec![186], ..Default::default() };
        let (granted, stranger) = (Session::of(Some(&record)), Session::default());
        let forum = |id, password: Option<&str>| v1::ForumStored {
            id,
            password_hash: password.map(str::to_owned),
            ..Default::default()
        };
        assert!(stranger.may_read(&forum(1, None)));
        assert!(granted.may_read(&forum(186, Some("x"))) && !stranger.may_read(&forum(186, Some("x"))));
        assert!(!granted.may_read(&forum(190, Some("x"))));
        assert!(!granted.as_role(Role::ShutOut).may_read(&forum(1, None)));
    }

    #[test]
    fn an_account_with_an_invented_address_does_not_subscribe_to_what_is_written_to_the_owners() {
        let record = v1::SessionRecord {
            user_id: 9,
            email: "x@corp.example".into(),
            forums_granted: vec![186],
            ..Default::default()
        };
        let forum = |limit: &str, password: Option<&str>| v1::ForumStored {
            id: 186,
            subscribers_limit: Some(limit.to_owned()),
            password_hash: password.map(str::to_owned),
            ..Default::default()
        };
        let (open, limited) = (forum("", None), forum("corp.example", None));
        let may = |role| {
            let session = Session::of(Some(&record)).as_role(role);
            (session.may_subscribe(&open), session.may_subscribe(&limited))
        };
        assert_eq!(may(Role::Visitor), (false, false));
        assert_eq!(may(Role::ShutOut), (false, false));
        assert_eq!(may(Role::Reader), (true, false));
        assert_eq!(may(Role::Owner), (true, true));
        // Whoever reads the mail of an address at that domain is one of its people.
        let confirmed = Session::of(Some(&record)).as_confirmed(true);
        assert!(confirmed.may_subscribe(&limited) && !confirmed.may_subscribe(&open));
        assert!(!confirmed.may_subscribe(&forum("example", None)));
        assert!(!confirmed.as_role(Role::ShutOut).may_subscribe(&limited));
        // A password that came with imported rows is as good.
        let session = Session::of(Some(&record));
        assert!(session.may_subscribe(&forum("", Some("x"))));
        assert!(!session.may_subscribe(&forum("corp.example", Some("x"))));
        let other = v1::SessionRecord { forums_granted: vec![], ..record.clone() };
        assert!(!Session::of(Some(&other)).may_subscribe(&forum("", Some("x"))));
        let nameless = v1::SessionRecord { email: String::new(), ..record.clone() };
        assert!(!Session::of(Some(&nameless)).as_role(Role::Reader).may_subscribe(&open));
    }
}
