//! A site's outbox: who is told of a message, by mail, by a webhook or by Web Push.
//!
//! A notification enters the table with the command that causes it, so no failover can skip it. It leaves when it is delivered, or when
//! its reader has seen the message.

use std::collections::BTreeMap;

use loop_proto::{
    ids::{EmailKey, ForumId, HubTime, MessageId},
    sites::Scope,
    v1::{self, Topic},
};

use super::{
    level,
    sites::{Destination, Entry, Key, Kind, Queue, SiteRole, Value},
    state::HubState,
};

/// The most notifications that wait for one person, for one device, for one webhook, and in one site. Further ones are only counted.
const FOR_PERSON_MAX: u32 = 500;
const FOR_DEVICE_MAX: u32 = 100;
const FOR_WEBHOOK_MAX: u32 = 10_000;
const IN_SITE_MAX: u64 = 200_000;
/// So long a mail waits for its mail server, or for the confirmation of its address.
const MAIL_WAITS_S: u64 = 7 * 86_400;
/// A phone that rings later than this only annoys.
const PUSH_WAITS_S: u64 = 86_400;
const FAILED_KEPT_S: u64 = 30 * 86_400;

/// Where somebody reads their mail.
#[derive(Clone, Copy)]
pub struct Mailbox<'a> {
    /// The address.
    pub email: &'a str,
    /// Whether they have followed a link that was sent there.
    pub is_confirmed: bool,
    /// Whether it is that of their account.
    pub is_account: bool,
    /// The language of their mails; empty: unknown.
    pub language: &'a str,
    /// Whether the mail server has said that the address does not exist.
    pub is_refused: bool,
}

impl Mailbox<'_> {
    /// The user whose mailbox in a site is the address for replies to its mails. Robots have this number, and no address.
    pub const OF_SITE: u32 = 0;

    /// What a contact keeps of an address that was refused. So another address is not taken for refused, whoever sets it.
    pub fn mark(email: &str) -> u64 {
        u128::from_be_bytes(EmailKey::of(email).0) as u64 | 1
    }
}

/// Who may hear of something in a site.
#[derive(Clone, Copy)]
pub enum Readers<'a> {
    /// Staff and webhooks that have its topic, and these users as of a reply.
    Team(&'a [u32]),
    /// Only this user.
    One(u32),
}

impl HubState {
    /// A user's address for a site: their account's, or the one that they have left there. A confirmed one comes first.
    pub fn mailbox(&self, site: Scope, user: u32) -> Option<Mailbox<'_>> {
        let contact = self.sites.contact(site, user);
        let is_refused =
            |email| contact.is_some_and(|one| one.refused != 0 && one.refused == Mailbox::mark(email));
        let of_account = self.accounts.of_user(user).map(|account| Mailbox {
            email: &account.email,
            is_confirmed: account.is_confirmed,
            is_account: true,
            language: &account.language,
            is_refused: is_refused(&account.email),
        });
        let left = contact.filter(|contact| !contact.email.is_empty()).map(|contact| Mailbox {
            email: &contact.email,
            is_confirmed: contact.is_confirmed,
            is_account: false,
            language: &contact.language,
            is_refused: is_refused(&contact.email),
        });
        [of_account, left].into_iter().flatten().min_by_key(|mailbox| !mailbox.is_confirmed)
    }

    /// What a user is mailed about; `None`: neither the site nor they have turned mail on.
    pub fn mail_topics(&self, site: Scope, user: u32) -> Option<v1::Topics> {
        let record = self.sites.site(site)?;
        let default = record.support.as_ref().filter(|support| support.mail).map(|_| v1::Topics::DEFAULT);
        let chosen = self.sites.contact(site, user).and_then(|contact| contact.topics);
        if SiteRole::of(record, user) > SiteRole::Visitor {
            return chosen.or(default);
        }
        default.map(|default| v1::Topics { replies: chosen.unwrap_or(default).replies, ..Default::default() })
    }

    /// Whether a message is in the log, and its peer has not written it yet.
    pub fn is_pending(&self, forum: ForumId, message: u32) -> bool {
        let open = self.forum(forum).into_iter().flat_map(|forum| &forum.open_tasks);
        let mut tasks = open.filter_map(|id| self.open_task(*id)?.task());
        tasks.any(|task| task.open_message.or(task.message_id) == MessageId::new(message))
    }

    /// The entries to store and to remove so that its readers are told of something.
    pub fn notify(
        &self,
        site: Scope,
        notification: &v1::Notification,
        readers: Readers<'_>,
    ) -> (Vec<Entry>, Vec<Key>) {
        let (mut store, mut remove) = (Vec::new(), Vec::new());
        for (to, topic) in self.destinations(site, notification, readers) {
            let queue = Queue { site, to };
            let length_max = match to {
                Destination::Mail(_) => FOR_PERSON_MAX,
                Destination::Push(_) => FOR_DEVICE_MAX,
                _ => FOR_WEBHOOK_MAX,
            };
            let has_room = self.sites.queue_length(queue) < length_max
                && self.sites.usage(site, Kind::Notification).0 < IN_SITE_MAX
                && self.has_room_in(site, Kind::Notification, 0);
            let mut queued = v1::Notification { topic: topic.into(), ..notification.clone() };
            if !has_room {
                // The count moves to a new key, so that a delivery of the old one does not take the new count with it.
                let counted = self.sites.queued(queue).next_back().and_then(|entry| match &entry.value {
                    Value::Notification(last) if last.topic() == Topic::Overflow => {
                        Some((entry.key, last.count))
                    }
                    _ => None,
                });
                remove.extend(counted.map(|(key, _)| key));
                let count = counted.map_or(1, |(_, count)| count.saturating_add(1));
                queued = v1::Notification { topic: Topic::Overflow.into(), count, ..Default::default() };
            }
            store.push(self.next_in(queue, self.now, queued));
        }
        (store, remove)
    }

    /// The entry that puts a notification at the end of a queue.
    pub fn next_in(&self, queue: Queue, now: HubTime, notification: v1::Notification) -> Entry {
        let behind_last =
            self.sites.queued(queue).next_back().map_or(0, |last| Queue::position(&last.key) + 1);
        // Starting from the time, an empty queue gives out no key a second time. Receivers recognise events by it.
        let key = queue.key(behind_last.max(now.0.saturating_mul(1024)), notification.message_id);
        queued(queue, key, now, v1::Notification { at_s: now.seconds(), ..notification })
    }

    /// Returns the entry that puts a notification at this position of a queue. Stored twice, it is there once.
    pub fn queued_at(&self, queue: Queue, position: u64, notification: v1::Notification) -> Entry {
        queued(queue, queue.key(position, notification.message_id), self.now, notification)
    }

    /// The entry that has a queued notification in another queue of its site. It keeps its position, so it has its old key if it returns.
    pub fn moved_to(&self, to: Destination, key: Key, notification: v1::Notification) -> Entry {
        self.queued_at(Queue { site: key.scope, to }, Queue::position(&key), notification)
    }

    fn destinations(
        &self,
        site: Scope,
        notification: &v1::Notification,
        readers: Readers<'_>,
    ) -> BTreeMap<Destination, Topic> {
        let mut all = BTreeMap::new();
        let Some(record) = self.sites.site(site).filter(|_| self.level >= level::RELEASE_0_2) else {
            return all;
        };
        let (topic, author) = (notification.topic(), notification.author);
        let mut tell = |named: u32, topic: Topic| {
            let user = self.reader_for(site, named);
            let is_concerned = user != Mailbox::OF_SITE
                && (user != author || topic == Topic::Report)
                && (topic != Topic::Reply || self.takes_replies(site, record, (named, author)));
            if !is_concerned {
                return;
            }

            // A guest's notifications wait until they confirm their address, or correct it.
            let is_reachable =
                |one: Mailbox<'_>| if one.is_confirmed { !one.is_refused } else { !one.is_account };
            if self.mailbox(site, user).is_some_and(is_reachable)
                && self.mail_topics(site, user).is_some_and(|topics| topics.has(topic))
            {
                all.insert(Destination::Mail(user), topic);
            }

            if !record.push_key.is_empty() && SiteRole::of(record, user) > SiteRole::Visitor {
                let own = self.sites.subscriptions(site).filter(|to| to.user_id == user);
                let wanting = own.filter(|to| to.topics.is_some_and(|of| of.has(topic)));
                all.extend(wanting.map(|to| (Destination::Push(to.id), topic)));
            }
        };
        match readers {
            Readers::One(user) => tell(user, topic),
            Readers::Team(addressed) => {
                record.moderators.iter().chain([&record.owner]).for_each(|user| tell(*user, topic));
                addressed.iter().for_each(|user| tell(*user, Topic::Reply));
                let hooks = record.webhooks.iter().filter(|hook| hook.topics.is_some_and(|of| of.has(topic)));
                all.extend(
                    hooks.filter(|hook| !hook.is_off).map(|hook| (Destination::Webhook(hook.id), topic)),
                );
            }
        }
        all.retain(|_, _| !self.sites.backups().is_drill);
        all
    }

    /// Returns who is told of answers to a user. A guest's heir takes over outside desks, once mail reaches that account.
    fn reader_for(&self, site: Scope, user: u32) -> u32 {
        let gets_mail = |heir: &u32| self.mailbox(site, *heir).is_some_and(|mailbox| mailbox.is_confirmed);
        let heir = self.sites.heir_of(user).filter(|_| !self.sites.is_desk(site));
        heir.filter(gets_mail).unwrap_or(user)
    }

    /// Anybody can make a site and name any user in it, so only those are mailed who have taken part there.
    fn takes_replies(&self, site: Scope, record: &v1::SiteRecord, (user, author): (u32, u32)) -> bool {
        let has_taken_part = SiteRole::of(record, user) > SiteRole::Visitor
            || self.sites.member(site, user).is_some()
            || self.sites.contact(site, user).is_some()
            || self.sites.conversations_of(site, user).next().is_some();
        has_taken_part && !self.sites.has_blocked(site, user, author)
    }
}

fn queued(queue: Queue, key: Key, now: HubTime, notification: v1::Notification) -> Entry {
    let entry = Entry::new(queue.site, key.id, Value::Notification(Box::new(notification)));
    let waits_s = match queue.to {
        Destination::Mail(_)
        | Destination::Confirmation(_)
        | Destination::Alert(_)
        | Destination::Subscriber(_) => MAIL_WAITS_S,
        Destination::Push(_) => PUSH_WAITS_S,
        Destination::Failed(_) => FAILED_KEPT_S,
        // The leader gives these up, and tells the owner.
        Destination::Webhook(_) | Destination::Test(_) => return entry,
    };
    entry.until(now.seconds() + waits_s)
}
