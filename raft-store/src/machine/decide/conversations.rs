//! What a message in a site adds to conversations and to the outbox.

use std::sync::Arc;

use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, Topic},
};

use super::super::{
    evolve::Change,
    level,
    outbox::Readers,
    sites::{Entry, Kind, Value},
    state::HubState,
    tombstones::UserTombstone,
};

/// A message that a site has admitted.
pub(super) struct Arrival<'a> {
    pub site: Scope,
    pub forum: ForumKey,
    pub message_id: u32,
    pub author: u32,
    pub is_of_team: bool,
    pub sender: &'a v1::Sender,
}

impl Arrival<'_> {
    pub fn changes(&self, state: &HubState) -> Vec<Change> {
        let Self { site, forum, message_id, author, sender, .. } = *self;
        let at_desk = state.sites.forum(site, forum).filter(|_| state.sites.is_desk(site));
        // At a desk, whatever the team writes into a visitor's forum is for that visitor.
        let recipient = match at_desk {
            Some(forum) if self.is_of_team && sender.recipient == 0 => forum.holder(),
            _ => sender.recipient,
        };
        let mut entries = Vec::new();
        let (topic, readers) = match (sender.to_staff, recipient) {
            (true, 0) => {
                entries.extend(self.question(state));
                let unclaimed = at_desk.filter(|forum| forum.visitor == 0 && !self.is_of_team);
                let claimed = unclaimed.map(|forum| v1::SiteForum { visitor: author, ..forum.clone() });
                entries.extend(claimed.map(|own| Entry::new(site, forum.0, Value::Forum(Box::new(own)))));
                (Topic::Private, Readers::Team(&[]))
            }
            (true, staff) => (Topic::Private, Readers::One(staff)),
            (false, 0) => (Topic::Public, Readers::Team(&sender.addressed)),
            (false, user) => {
                let answered = state.sites.conversation(site, user, forum).filter(|_| self.is_of_team);
                entries.extend(answered.map(|conversation| self.appended(state, conversation.clone())));
                (Topic::Reply, Readers::One(user))
            }
        };
        let forum_key = forum.0.to_vec().into();
        let notification =
            v1::Notification { topic: topic.into(), forum_key, message_id, author, ..Default::default() };
        let stored = entries.into_iter().map(|entry| Change::SiteEntryStored(Arc::new(entry)));
        stored.chain(notified(state, site, &notification, readers)).collect()
    }

    /// Robots share user 0, and nobody could answer them.
    fn question(&self, state: &HubState) -> Option<Entry> {
        let begun = || {
            let user_id = state.sites.first_visitor(self.site, self.author, self.forum);
            let forum_key = self.forum.0.to_vec().into();
            let is_possible = user_id != 0 && state.has_room_in(self.site, Kind::Conversation, 0);
            is_possible.then(|| v1::Conversation { user_id, forum_key, ..Default::default() })
        };
        let mut conversation =
            state.sites.conversation(self.site, self.author, self.forum).cloned().or_else(begun)?;
        (conversation.question_id, conversation.is_done) = (self.message_id, false);
        if !self.sender.page.is_empty() {
            conversation.page.clone_from(&self.sender.page);
        }
        Some(self.appended(state, conversation))
    }

    fn appended(&self, state: &HubState, mut conversation: v1::Conversation) -> Entry {
        if !conversation.message_ids.contains(&self.message_id) {
            conversation.message_ids.push(self.message_id);
        }
        if conversation.message_ids.len() > v1::Conversation::MESSAGES_MAX {
            conversation.message_ids.remove(0);
            conversation.is_truncated = true;
        }
        conversation.at_s = state.now.seconds();
        Entry::of(self.site, Value::Conversation(Box::new(conversation)))
    }
}

pub(super) fn notified(
    state: &HubState,
    site: Scope,
    notification: &v1::Notification,
    readers: Readers<'_>,
) -> impl Iterator<Item = Change> + use<> {
    let (store, remove) = state.notify(site, notification, readers);
    let stored = store.into_iter().map(|entry| Change::SiteEntryStored(Arc::new(entry)));
    remove.into_iter().map(Change::SiteEntryRemoved).chain(stored)
}

/// Whether a hub has changed a copy of a conversation that lacks its newest message.
pub(super) fn is_outdated(state: &HubState, proposed: &Entry) -> bool {
    let Value::Conversation(copy) = &proposed.value else { return false };
    let Some(Value::Conversation(now)) = state.sites.get(&proposed.key).map(|entry| &entry.value) else {
        return false;
    };
    let newest = now.message_ids.last();
    // A restore adds messages, and may add so many that the newest one here is no longer listed.
    let is_extended = state.level >= level::RELEASE_0_3
        && newest.is_some_and(|id| {
            copy.message_ids.contains(id) || copy.is_truncated && copy.message_ids.first() > newest
        });
    newest != copy.message_ids.last() && !is_extended
}

/// Whether a hub has changed a copy of an address, an identity or a conversation whose user has been erased since.
pub(super) fn is_erased(state: &HubState, proposed: &Entry) -> bool {
    match &proposed.value {
        Value::Contact(contact) => state.tombstones().of_user(contact.user_id).is_some(),
        Value::Push(subscription) => state.tombstones().of_user(subscription.user_id).is_some(),
        Value::Identity(identity) => {
            !identity.sub.is_empty() && state.tombstones().of_user(identity.user_id).is_some()
        }
        Value::Conversation(copy) => {
            let holder = state.sites.holder(proposed.key.scope, copy);
            state.tombstones().of_user(holder) == Some(UserTombstone::Everything)
        }
        _ => false,
    }
}
