//! The entries of all sites, with their indexes.

use std::{
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
};

use imbl::{OrdMap, OrdSet, ordmap::DiffItem};
use loop_atomjump::Guests;
use loop_proto::{
    ids::{ForumKey, HubTime, RequestId},
    sites::Scope,
    v1,
};

use super::{
    entry::{Entry, Key, Kind, Value},
    extras::Extras,
    queue::Queue,
};

/// What somebody may do in a site. Each role has the rights of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SiteRole {
    /// Writes and reports.
    Visitor,
    /// Bans, deletes, and works through the inbox.
    Moderator,
    /// Decides on settings, moderators and keys.
    Owner,
    /// Runs the hubs.
    Operator,
}

impl SiteRole {
    /// Its name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Visitor => "visitor",
            Self::Moderator => "moderator",
            Self::Owner => "owner",
            Self::Operator => "operator",
        }
    }

    /// The role of an account's user in a site.
    pub fn of(site: &v1::SiteRecord, user: u32) -> Self {
        match user {
            _ if user == site.owner => Self::Owner,
            _ if site.moderators.contains(&user) => Self::Moderator,
            _ => Self::Visitor,
        }
    }
}

/// The table. A clone costs a few pointers.
#[derive(Clone, Default, PartialEq)]
pub struct Sites {
    entries: OrdMap<Key, Arc<Entry>>,
    /// Entries and bytes.
    usage: OrdMap<(Scope, Kind), (u64, u64)>,
    bytes: u64,
    by_expiry: OrdSet<(u64, Key)>,
    by_address: OrdSet<(u64, Key)>,
    by_forum: OrdMap<ForumKey, Scope>,
    by_identity: OrdMap<u32, Key>,
    by_staff: OrdSet<(u32, Scope)>,
    sites: OrdSet<Scope>,
    purges: OrdSet<Key>,
    retaining: OrdSet<Scope>,
    confined: OrdSet<Scope>,
    desks: OrdSet<Scope>,
    /// Conversations by site and whether they are done, then by their newest message.
    by_activity: OrdSet<((Scope, bool), u32, [u8; 16])>,
    conversations: OrdMap<(Scope, bool), u32>,
    conversation_digests: OrdMap<Scope, u32>,
    /// How many conversations each user has begun in each site.
    by_visitor: OrdMap<(u32, Scope), u32>,
    /// The open conversations that wait for an answer, by their newest question; and how many they are.
    by_question: OrdSet<(Scope, u32, [u8; 16])>,
    unanswered: OrdMap<Scope, u32>,
    /// By heir, the forums that they have taken over, each with its guest.
    by_heir: OrdMap<(u32, Scope, ForumKey), u32>,
    /// By heir, the guests whose messages outside desks they have inherited.
    guests: OrdMap<u32, Guests>,
    /// The lengths of those that are not empty.
    queues: OrdMap<Queue, u32>,
    extras: Extras,
}

impl Sites {
    /// The entry under a key. It may have expired a moment ago.
    pub fn get(&self, key: &Key) -> Option<&Arc<Entry>> {
        self.entries.get(key)
    }

    /// The entries behind a key, or all.
    pub fn after(&self, key: Option<Key>) -> impl Iterator<Item = &Arc<Entry>> {
        self.entries.range((key.map_or(Unbounded, Excluded), Unbounded)).map(|(_, entry)| entry)
    }

    /// The keys of the entries that differ from those of an earlier clone. It takes time only for what has changed.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = Key> {
        earlier.entries.diff(&self.entries).map(|item| match item {
            DiffItem::Add(key, _) | DiffItem::Remove(key, _) | DiffItem::Update { new: (key, _), .. } => *key,
        })
    }

    /// The entries from one key through another.
    pub fn between(&self, first: Key, last: Key) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        self.entries.range(first..=last).map(|(_, entry)| entry)
    }

    /// A scope's entries of one kind, by id.
    pub fn of_kind(&self, scope: Scope, kind: Kind) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        self.between(Key::new(scope, kind, 0), Key::new(scope, kind, u128::MAX))
    }

    /// All entries of a scope; a site's own record is the first.
    pub fn of_scope(&self, scope: Scope) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        self.between(Key::new(scope, Kind::Site, 0), Key::new(scope, Kind::Budget, u128::MAX))
    }

    /// A scope's entries of one kind with this hash of an address, or of a banned identity.
    pub fn at_address(
        &self,
        scope: Scope,
        kind: Kind,
        address: u64,
    ) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        let [first, last] = [0, u128::MAX].map(|id| (address, Key::new(scope, kind, id)));
        self.by_address.range(first..=last).filter_map(|(_, key)| self.get(key))
    }

    /// How many entries and bytes of one kind a scope has.
    pub fn usage(&self, scope: Scope, kind: Kind) -> (u64, u64) {
        self.usage.get(&(scope, kind)).copied().unwrap_or_default()
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// What all entries and extras count towards the table's limit.
    pub const fn bytes(&self) -> u64 {
        self.bytes + self.extras.bytes()
    }

    /// Returns the settings for which the sites' own records have no fields.
    pub const fn extras(&self) -> &Extras {
        &self.extras
    }

    pub(in super::super) fn store_extras(&mut self, site: Scope, extras: v1::SiteExtras) {
        self.extras.store(site, extras);
    }

    /// All sites.
    pub fn all(&self) -> impl ExactSizeIterator<Item = Scope> {
        self.sites.iter().copied()
    }

    /// The sites that a user owns or moderates.
    pub fn of_staff(&self, user: u32) -> impl Iterator<Item = Scope> {
        self.by_staff.range((user, Scope::GROUP)..=(user, Scope([u8::MAX; 16]))).map(|(_, scope)| *scope)
    }

    /// The site that a forum is in.
    pub fn of_forum(&self, key: ForumKey) -> Option<Scope> {
        self.by_forum.get(&key).copied()
    }

    /// The site whose single sign-on has made this user.
    pub fn of_identity(&self, user: u32) -> Option<Scope> {
        self.by_identity.get(&user).map(|key| key.scope)
    }

    /// The key of that user's identity, whose id is a hash of their subject.
    pub(in super::super) fn identity(&self, user: u32) -> Option<Key> {
        self.by_identity.get(&user).copied()
    }

    /// Whether any site has users of single sign-on.
    pub fn has_identities(&self) -> bool {
        !self.by_identity.is_empty()
    }

    /// The sites and forums that keep messages for a set time only.
    pub fn retaining(&self) -> impl Iterator<Item = Scope> {
        self.retaining.iter().copied()
    }

    /// For how long a site, or a forum by itself, keeps messages.
    pub fn retention(&self, scope: Scope) -> v1::Retention {
        let Some(Value::Retention(retention)) = self.value(scope, Kind::Retention, 0) else {
            return Default::default();
        };
        *retention
    }

    /// What is set for a site, for a forum by itself, or for the group's forums with a password.
    pub fn confinement(&self, scope: Scope) -> Option<v1::ConfinementRecord> {
        let Value::Confinement(record) = self.value(scope, Kind::Confinement, 0)? else { return None };
        Some(*record)
    }

    /// Whether any site, or any forum by itself, is confined or for members only.
    pub fn has_confined(&self) -> bool {
        !self.confined.is_empty()
    }

    /// Whether any site is a support desk.
    pub fn has_desks(&self) -> bool {
        !self.desks.is_empty()
    }

    /// All of them.
    pub fn desks(&self) -> impl Iterator<Item = Scope> {
        self.desks.iter().copied()
    }

    /// Whether this one is.
    pub fn is_desk(&self, site: Scope) -> bool {
        self.desks.contains(&site)
    }

    /// The site's id for a user of its single sign-on; empty: it is not known. `None`: they are none.
    pub fn sub(&self, site: Scope, user: u32) -> Option<&str> {
        let key = self.by_identity.get(&user).filter(|key| key.scope == site)?;
        let Value::Identity(identity) = &self.get(key)?.value else { return None };
        Some(&identity.sub)
    }

    /// Returns whether a user was a bot of this site, whose token has been revoked.
    pub fn is_revoked_bot(&self, site: Scope, user: u32) -> bool {
        self.sub(site, user) == Some(loop_proto::bots::REVOKED_SUB)
    }

    /// The forums that a user has taken over, each with its site and its guest. Without a site, a forum is its own scope.
    pub fn inherited(&self, heir: u32) -> impl Iterator<Item = (Scope, ForumKey, u32)> {
        let [first, last] = [0, u8::MAX].map(|byte| (heir, Scope([byte; 16]), ForumKey([byte; 16])));
        self.by_heir.range(first..=last).map(|((_, site, forum), guest)| (*site, *forum, *guest))
    }

    /// Returns the user of the account that has inherited a guest's messages outside desks.
    pub fn heir_of(&self, guest: u32) -> Option<u32> {
        let Value::Inheritance(entry) = self.value(Scope::GROUP, Kind::Inheritance, guest.into())? else {
            return None;
        };
        Some(entry.heir)
    }

    /// Returns the guests of whom a user is that heir.
    pub fn guests_of(&self, heir: u32) -> Guests {
        self.guests.get(&heir).cloned().unwrap_or_default()
    }

    /// Returns who a user is outside desks: their heir, or else they themselves.
    pub fn person(&self, user: u32) -> u32 {
        self.heir_of(user).unwrap_or(user)
    }

    /// Returns a user, and then their guests.
    pub fn with_guests(&self, user: u32) -> impl Iterator<Item = u32> {
        let guests = self.guests.get(&user).into_iter().flat_map(Guests::ids);
        std::iter::once(user).chain(guests.copied())
    }

    /// Returns the blocks that a user has made in a site, also as a guest.
    pub fn blocks_of(&self, site: Scope, user: u32) -> impl Iterator<Item = v1::SiteBlock> {
        let of_one = move |one| self.between(Key::of_block(site, one, 0), Key::of_block(site, one, u32::MAX));
        let entries = self.with_guests(user).flat_map(of_one);
        entries.filter_map(|entry| if let Value::Block(block) = entry.value { Some(block) } else { None })
    }

    /// Returns whether one person has blocked another. A block outlasts the login of either.
    pub fn has_blocked(&self, site: Scope, blocker: u32, blocked: u32) -> bool {
        let person = self.person(blocked);
        self.blocks_of(site, self.person(blocker)).any(|block| self.person(block.blocked) == person)
    }

    /// The user under whom a visitor's conversation in a forum is stored: the guest, if they are its heir. So its id never changes.
    pub(in super::super) fn first_visitor(&self, site: Scope, visitor: u32, forum: ForumKey) -> u32 {
        self.by_heir.get(&(visitor, site, forum)).copied().unwrap_or(visitor)
    }

    /// Whose a conversation is now.
    pub fn holder(&self, site: Scope, conversation: &v1::Conversation) -> u32 {
        let key = ForumKey::from_bytes(&conversation.forum_key).filter(|_| !self.by_heir.is_empty());
        let forum = key.and_then(|key| self.forum(site, key)).filter(|forum| forum.heir != 0);
        forum.map_or(conversation.user_id, |forum| forum.heir)
    }

    /// A visitor's conversation in a forum. Both its guest and its heir find it.
    pub fn conversation(&self, site: Scope, visitor: u32, forum: ForumKey) -> Option<&v1::Conversation> {
        let key = Key::of_conversation(site, self.first_visitor(site, visitor, forum), forum);
        let Value::Conversation(found) = &self.get(&key)?.value else { return None };
        Some(found)
    }

    fn begun_by(&self, site: Scope, visitor: u32) -> impl Iterator<Item = &v1::Conversation> {
        let [first, last] =
            [0, u8::MAX].map(|byte| Key::of_conversation(site, visitor, ForumKey([byte; 16])));
        self.between(first, last).filter_map(|entry| {
            if let Value::Conversation(found) = &entry.value { Some(&**found) } else { None }
        })
    }

    /// All conversations that are a visitor's now.
    pub fn conversations_of(&self, site: Scope, visitor: u32) -> impl Iterator<Item = &v1::Conversation> {
        let own = self.begun_by(site, visitor).filter(move |one| self.holder(site, one) == visitor);
        let inherited = self.inherited(visitor).filter(move |(of, ..)| *of == site);
        own.chain(inherited.filter_map(move |(_, forum, guest)| self.conversation(site, guest, forum)))
    }

    /// Returns the desks at which a visitor has begun or inherited a conversation. One may come several times.
    pub fn desks_of(&self, visitor: u32) -> impl Iterator<Item = Scope> {
        let [first, last] = [0, u8::MAX].map(|byte| (visitor, Scope([byte; 16])));
        let begun = self.by_visitor.range(first..=last).map(|((_, site), _)| *site);
        let inherited = self.inherited(visitor).map(|(site, ..)| site);
        begun.chain(inherited).filter(|site| self.is_desk(*site))
    }

    /// Whom the team means by a user: the heir of a guest who has no conversation of their own any more, or else that user.
    pub fn successor(&self, site: Scope, user: u32) -> u32 {
        let holders = self.begun_by(site, user).map(|one| self.holder(site, one));
        holders.min_by_key(|holder| *holder != user).unwrap_or(user)
    }

    /// How many open conversations wait for an answer, and the newest question among them.
    pub fn unanswered(&self, site: Scope) -> (u32, u32) {
        let newest = self.by_question.range((site, 0, [0; 16])..=(site, u32::MAX, [u8::MAX; 16])).next_back();
        (self.unanswered.get(&site).copied().unwrap_or(0), newest.map_or(0, |(_, question, _)| *question))
    }

    /// A site's open conversations or its done ones, the most recently active first.
    pub fn conversations(&self, site: Scope, is_done: bool) -> impl Iterator<Item = Key> {
        let range = ((site, is_done), 0, [0; 16])..=((site, is_done), u32::MAX, [u8::MAX; 16]);
        self.by_activity.range(range).rev().map(move |(.., id)| Key {
            scope: site,
            kind: Kind::Conversation,
            id: *id,
        })
    }

    /// How many these are.
    pub fn conversation_count(&self, site: Scope, is_done: bool) -> u32 {
        self.conversations.get(&(site, is_done)).copied().unwrap_or(0)
    }

    /// Returns the XOR of [`Key::conversation_hash`] over a site's conversations.
    pub fn conversation_digest(&self, site: Scope) -> u32 {
        self.conversation_digests.get(&site).copied().unwrap_or(0)
    }

    /// How a user has asked to be mailed.
    pub fn contact(&self, site: Scope, user: u32) -> Option<&v1::Contact> {
        let Value::Contact(contact) = self.value(site, Kind::Contact, user.into())? else { return None };
        Some(contact)
    }

    /// The push subscriptions of a site's team.
    pub fn subscriptions(&self, site: Scope) -> impl Iterator<Item = &v1::PushSubscription> {
        let entries = self.between(Key::of_subscription(site, 0), Key::of_subscription(site, u32::MAX));
        entries.filter_map(|entry| if let Value::Push(one) = &entry.value { Some(&**one) } else { None })
    }

    /// One of them.
    pub fn subscription(&self, site: Scope, id: u32) -> Option<&v1::PushSubscription> {
        let Value::Push(found) = &self.get(&Key::of_subscription(site, id))?.value else { return None };
        Some(found)
    }

    /// The queues in which something waits, each with its length.
    pub fn queues(&self) -> impl Iterator<Item = (Queue, u32)> {
        self.queues.iter().map(|(queue, length)| (*queue, *length))
    }

    /// How many notifications wait in a queue.
    pub fn queue_length(&self, queue: Queue) -> u32 {
        self.queues.get(&queue).copied().unwrap_or(0)
    }

    /// These notifications, the oldest first.
    pub fn queued(&self, queue: Queue) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
        self.between(queue.key(0, 0), queue.key(u64::MAX, u32::MAX))
    }

    /// The bulk deletions and erasures that are not finished, by scope.
    pub fn purges(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.purges.iter().filter_map(|key| self.get(key))
    }

    /// A site's own record.
    pub fn site(&self, scope: Scope) -> Option<&v1::SiteRecord> {
        let Value::Site(site) = self.value(scope, Kind::Site, 0)? else { return None };
        Some(site)
    }

    /// A forum of a site.
    pub fn forum(&self, scope: Scope, key: ForumKey) -> Option<&v1::SiteForum> {
        let Value::Forum(forum) = self.value(scope, Kind::Forum, u128::from_be_bytes(key.0))? else {
            return None;
        };
        Some(forum)
    }

    /// A user whose message was published in a scope.
    pub fn member(&self, scope: Scope, user: u32) -> Option<&v1::SiteMember> {
        let Value::Member(member) = self.value(scope, Kind::Member, user.into())? else { return None };
        Some(member)
    }

    /// What is left for a site's visitors without history.
    pub fn budget(&self, scope: Scope) -> v1::NewcomerBudget {
        let Some(Value::Budget(budget)) = self.value(scope, Kind::Budget, 0) else {
            return Default::default();
        };
        *budget
    }

    /// What the operator allows.
    pub fn policy(&self) -> Option<&v1::SitePolicy> {
        let Value::Policy(policy) = self.value(Scope::GROUP, Kind::Policy, 0)? else { return None };
        Some(policy)
    }

    /// What the group knows of its backups and restores.
    pub fn backups(&self) -> v1::BackupState {
        let Some(Value::Backups(backups)) = self.value(Scope::GROUP, Kind::Backups, 0) else {
            return Default::default();
        };
        *backups
    }

    pub(in super::super) fn archive(&self) -> Option<&v1::ArchiveState> {
        let Value::Archive(archive) = self.value(Scope::GROUP, Kind::Backups, 1)? else { return None };
        Some(archive)
    }

    /// The next entry of a site's log. Its id begins with the time, and sorts behind the newest one even within a millisecond.
    pub fn next_event(
        &self,
        site: Scope,
        now: HubTime,
        random: RequestId,
        actor: String,
        action: &str,
        detail: String,
    ) -> Entry {
        let newest = self.of_kind(site, Kind::Event).next_back().and_then(|entry| entry.key.id.first_chunk());
        let at = HubTime(now.0.max(newest.map_or(0, |at| u64::from_be_bytes(*at) + 1)));
        let mut id = random.0;
        id[..8].copy_from_slice(&at.0.to_be_bytes());
        let event = v1::SiteEvent { at_s: at.seconds(), actor, action: action.to_owned(), detail };
        Entry::new(site, id, Value::Event(Box::new(event)))
    }

    fn value(&self, scope: Scope, kind: Kind, id: u128) -> Option<&Value> {
        self.get(&Key::new(scope, kind, id)).map(|entry| &entry.value)
    }

    /// Keys of entries whose time is over, the earliest first.
    pub(in super::super) fn expired(&self, now_s: u64) -> impl Iterator<Item = Key> {
        self.by_expiry.iter().take_while(move |(at_s, _)| *at_s <= now_s).map(|(_, key)| *key)
    }

    pub(in super::super) fn store(&mut self, entry: Arc<Entry>) {
        if let Some(before) = self.entries.insert(entry.key, entry.clone()) {
            // A member changes with each message, and mostly nothing by which it is found.
            let indexed = |entry: &Entry| (entry.expires_at_s, entry.address(), entry.bytes());
            if matches!(entry.key.kind, Kind::Member | Kind::Budget) && indexed(&before) == indexed(&entry) {
                return;
            }
            self.index(&before, false);
        }
        self.index(&entry, true);
    }

    pub(in super::super) fn remove(&mut self, key: &Key) {
        if let Some(entry) = self.entries.remove(key) {
            self.index(&entry, false);
        }
        if key.kind == Kind::Site {
            self.extras.remove(key.scope);
        }
    }

    /// Removes a closed forum from its site, and what its owner has decided while it was in none. It stays confined.
    pub(in super::super) fn close_forum(&mut self, key: ForumKey) {
        let in_site = self.of_forum(key).map(|scope| Key { scope, kind: Kind::Forum, id: key.0 });
        let lasts = |entry: &Entry| matches!(entry.value, Value::Confinement(record) if record.confined || record.members_only);
        let own: Vec<Key> = self
            .of_scope(Scope::of_forum(key))
            .filter(|entry| !lasts(entry))
            .map(|entry| entry.key)
            .collect();
        own.iter().chain(&in_site).for_each(|key| self.remove(key));
    }

    /// Enters an entry into all indexes, or takes it out.
    fn index(&mut self, entry: &Entry, enters: bool) {
        let Key { scope, kind, id } = entry.key;
        let step = |sum: u64, by: u64| if enters { sum + by } else { sum - by };
        let (count, bytes) = self.usage(scope, kind);
        let usage = (step(count, 1), step(bytes, entry.bytes()));
        assign(&mut self.usage, (scope, kind), usage, usage.0 > 0);
        self.bytes = step(self.bytes, entry.bytes());
        if entry.expires_at_s != 0 {
            toggle(&mut self.by_expiry, (entry.expires_at_s, entry.key), enters);
        }
        if let Some(address) = entry.address() {
            toggle(&mut self.by_address, (address, entry.key), enters);
        }
        match &entry.value {
            Value::Site(site) => {
                toggle(&mut self.sites, scope, enters);
                toggle(&mut self.desks, scope, enters && site.desk);
                for user in site.moderators.iter().chain([&site.owner]) {
                    toggle(&mut self.by_staff, (*user, scope), enters);
                }
            }
            Value::Forum(forum) => {
                assign(&mut self.by_forum, ForumKey(id), scope, enters);
                self.index_heir(forum, scope, ForumKey(id), enters);
            }
            Value::FormerSite(forum) => self.index_heir(forum, scope, ForumKey(scope.0), enters),
            Value::Inheritance(inheritance) => self.index_guest(*inheritance, enters),
            Value::Identity(identity) => assign(&mut self.by_identity, identity.user_id, entry.key, enters),
            Value::Ban(ban) if ban.identity != 0 => {
                toggle(&mut self.by_address, (ban.identity, entry.key), enters)
            }
            Value::Confinement(record)
                if (record.confined || record.members_only) && scope != Scope::GROUP =>
            {
                toggle(&mut self.confined, scope, enters)
            }
            Value::Conversation(conversation) => {
                let (list, newest) = ((scope, conversation.is_done), conversation.message_ids.last());
                toggle(&mut self.by_activity, (list, newest.copied().unwrap_or(0), id), enters);
                tally(&mut self.conversations, list, enters);
                tally(&mut self.by_visitor, (conversation.user_id, scope), enters);
                let digest =
                    self.conversation_digest(scope) ^ entry.key.conversation_hash(conversation.is_done);
                assign(&mut self.conversation_digests, scope, digest, digest != 0);
                if !conversation.is_done && !conversation.is_answered() {
                    toggle(&mut self.by_question, (scope, conversation.question_id, id), enters);
                    tally(&mut self.unanswered, scope, enters);
                }
            }
            Value::Notification(_) => {
                Queue::of(&entry.key).into_iter().for_each(|queue| tally(&mut self.queues, queue, enters))
            }
            Value::Purge(_) | Value::Erasure(_) => toggle(&mut self.purges, entry.key, enters),
            Value::Retention(retention) if *retention != v1::Retention::default() => {
                toggle(&mut self.retaining, scope, enters)
            }
            _ => {}
        }
    }

    fn index_heir(&mut self, forum: &v1::SiteForum, scope: Scope, key: ForumKey, enters: bool) {
        if forum.heir != 0 {
            assign(&mut self.by_heir, (forum.heir, scope, key), forum.visitor, enters);
        }
    }

    fn index_guest(&mut self, v1::Inheritance { guest, heir }: v1::Inheritance, enters: bool) {
        let before = self.guests_of(heir);
        let others = before.ids().iter().copied().filter(|other| *other != guest);
        let guests: Guests = others.chain(enters.then_some(guest)).collect();
        let has_any = !guests.ids().is_empty();
        assign(&mut self.guests, heir, guests, has_any);
    }

    pub(in super::super) fn check(&self, has_forum: impl Fn(ForumKey) -> bool) -> Result<(), &'static str> {
        let count = |kind| {
            self.usage.iter().filter(move |(of, _)| of.1 == kind).map(|(_, usage)| usage.0).sum::<u64>()
        };
        if count(Kind::Forum) != self.by_forum.len() as u64
            || count(Kind::Identity) != self.by_identity.len() as u64
        {
            return Err("a forum or a user of single sign-on is in two sites");
        }
        if !self.by_forum.iter().all(|(key, scope)| has_forum(*key) && self.sites.contains(scope)) {
            return Err("a site's forum is closed, or its site is gone");
        }
        if !self.extras.after(None).all(|(site, _)| self.sites.contains(&site)) {
            return Err("a site is gone, but its extras are not");
        }
        if self.after(None).map(|entry| entry.bytes()).sum::<u64>() != self.bytes {
            return Err("the sites' bytes are miscounted");
        }
        Ok(())
    }
}

fn toggle<T: Ord + Clone>(set: &mut OrdSet<T>, item: T, is_in: bool) {
    if is_in {
        set.insert(item);
    } else {
        set.remove(&item);
    }
}

fn assign<K: Ord + Clone, V: Clone>(map: &mut OrdMap<K, V>, key: K, value: V, is_in: bool) {
    if is_in {
        map.insert(key, value);
    } else {
        map.remove(&key);
    }
}

fn tally<K: Ord + Clone>(counts: &mut OrdMap<K, u32>, key: K, enters: bool) {
    let before = counts.get(&key).copied().unwrap_or(0);
    let count = if enters { before + 1 } else { before - 1 };
    assign(counts, key, count, count > 0);
}
