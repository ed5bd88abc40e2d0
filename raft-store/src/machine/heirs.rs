//! Whose a guest's messages are after a login: those of the guest's *heir*.
//!
//! A conversation at a desk has its own heir, which its forum's entry names. For all other forums, one `Inheritance` names the account
//! that the guest has logged in to. Messages keep their author. An heir never has an heir, so there are no chains.

use loop_atomjump::Guests;
use loop_proto::{ids::ForumKey, sites::Scope, v1};

use super::{
    level,
    sites::{Entry, Key, Kind, Value},
    state::HubState,
};

/// The most guests that one account inherits. A further login succeeds, and leaves its guest's messages behind.
pub const GUESTS_MAX: usize = 1000;

impl HubState {
    /// Returns whose an author's messages in a forum are.
    pub fn person_in(&self, forum: ForumKey, author: u32) -> u32 {
        match self.desk_conversation(forum) {
            Some(entry) if entry.visitor == author => entry.holder(),
            Some(_) => author,
            None => self.sites.person(author),
        }
    }

    /// Returns the guests whose messages are a user's in a forum. Without a forum, it returns those outside desks.
    pub fn guests_in(&self, forum: Option<ForumKey>, user: u32) -> Guests {
        let guests = self.sites.guests_of(user);
        // Every read asks, and few users have inherited anything.
        if guests.ids().is_empty() && self.sites.inherited(user).next().is_none() {
            return guests;
        }
        match forum.and_then(|forum| self.desk_conversation(forum)) {
            Some(entry) if entry.heir == user => Guests::from_iter([entry.visitor]),
            Some(_) => Guests::NONE,
            None => guests,
        }
    }

    /// Returns whether a bulk deletion covers an author's messages in a forum. A login does not save a guest's messages from it.
    pub fn is_purged_in(&self, forum: ForumKey, author: u32, is_named: impl Fn(u32) -> bool) -> bool {
        is_named(self.person_in(forum, author)) || self.desk_conversation(forum).is_none() && is_named(author)
    }

    /// Returns whether a forum is the conversation at a desk of a user whom `is_meant` picks.
    pub fn is_own_conversation(&self, forum: ForumKey, is_meant: impl Fn(u32) -> bool) -> bool {
        self.desk_conversation(forum).is_some_and(|entry| is_meant(entry.holder()))
    }

    /// Returns the entry of a forum that is a visitor's own at a desk, also if that desk has been removed.
    pub fn desk_conversation(&self, forum: ForumKey) -> Option<&v1::SiteForum> {
        let in_site = self.sites.of_forum(forum).and_then(|site| self.sites.forum(site, forum));
        in_site.or_else(|| self.entry_of_former_site(forum)).filter(|entry| entry.visitor != 0)
    }

    fn entry_of_former_site(&self, forum: ForumKey) -> Option<&v1::SiteForum> {
        let key = Key::new(Scope::of_forum(forum), Kind::Restoration, 0);
        let Value::FormerSite(entry) = &self.sites.get(&key)?.value else { return None };
        Some(entry)
    }

    /// Returns the entry that makes a user the heir of a guest, or `None` if they cannot be.
    pub fn inheritance(&self, guest: u32, heir: u32) -> Option<Entry> {
        let sites = &self.sites;
        let entry = Entry::of(Scope::GROUP, Value::Inheritance(v1::Inheritance { guest, heir }));
        // Robots share user 0. A site's server can sign on as any of its users, so none of those is a guest.
        let is_guest = guest != 0
            && guest != heir
            && self.accounts.of_user(guest).is_none()
            && sites.of_identity(guest).is_none();
        let is_chain = sites.heir_of(guest).is_some()
            || sites.heir_of(heir).is_some()
            || !sites.guests_of(guest).ids().is_empty();
        let is_erased = [guest, heir].into_iter().any(|user| self.tombstones.of_user(user).is_some());
        let has_room = sites.guests_of(heir).ids().len() < GUESTS_MAX
            && self.has_room_in(Scope::GROUP, Kind::Inheritance, entry.bytes());
        (self.level >= level::RELEASE_2_0 && is_guest && !is_chain && !is_erased && has_room).then_some(entry)
    }
}
