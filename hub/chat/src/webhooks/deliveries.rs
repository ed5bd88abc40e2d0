//! What attempts leave in the table of sites: the log of the newest ones, failed events, and the end of a receiver that is gone. Pure.

use std::sync::Arc;

use loop_proto::{
    ids::{HubTime, RequestId},
    sites::Scope,
    v1::{self, Topic},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Destination, Entry, Key, Kind, Queue, Sites, Value},
};

use super::payload;

/// Of a device, only the newest attempt is kept.
const LOGGED_MAX: usize = 50;
/// With those that wait, all webhooks of a site leave room in its outbox.
const FAILED_MAX: u32 = 5000;
/// After so long without a failed event, the owner is told of the next one.
const ALERT_AGAIN_S: u64 = 86_400;
/// Enough for all entries that one batch stores.
const BATCH_BYTES: u64 = 1 << 16;
const KEPT_S: u64 = 30 * 86_400;
/// A receiver has stalled if it takes nothing for so long while events wait. A restart or a deployment is shorter.
pub(super) const STALLED_AFTER_S: u64 = 15 * 60;

fn key(site: Scope, webhook: u32, number: u128) -> Key {
    Key::new(site, Kind::Delivery, u128::from(webhook) << 96 | number)
}

/// The oldest first.
pub(crate) fn log_of(
    sites: &Sites,
    site: Scope,
    webhook: u32,
) -> impl DoubleEndedIterator<Item = &Arc<Entry>> {
    sites.between(key(site, webhook, 0), key(site, webhook, u128::MAX >> 32))
}

/// Returns the logged attempts for a webhook or a device, the oldest first.
pub(super) fn attempts(
    sites: &Sites,
    site: Scope,
    id: u32,
) -> impl DoubleEndedIterator<Item = &v1::WebhookDelivery> {
    log_of(sites, site, id).filter_map(|entry| match &entry.value {
        Value::Delivery(attempt) => Some(attempt),
        _ => None,
    })
}

/// Returns the time of the first waiting event since the last delivery. An older one fails for a reason of its own.
pub(super) fn waiting_since_s(sites: &Sites, queue: Queue, id: u32) -> Option<u64> {
    let delivered = attempts(sites, queue.site, id).rfind(|attempt| attempt.delivered);
    let mut times = sites.queued(queue).filter_map(|entry| match &entry.value {
        Value::Notification(event) => Some(event.at_s.max(event.resent_at_s)),
        _ => None,
    });
    times.find(|at_s| delivered.is_none_or(|delivered| delivered.at_s <= *at_s))
}

/// Returns the time from which a webhook counts as stalled, unless it takes an event before.
pub(crate) fn stalls_at_s(sites: &Sites, site: Scope, id: u32) -> Option<u64> {
    Some(waiting_since_s(sites, Queue { site, to: Destination::Webhook(id) }, id)? + STALLED_AFTER_S)
}

/// The key of the newest such attempt in the log.
pub(super) fn newest(
    sites: &Sites,
    site: Scope,
    id: u32,
    is_such: fn(&v1::WebhookDelivery) -> bool,
) -> Option<Key> {
    let mut attempts = log_of(sites, site, id).rev();
    Some(attempts.find(|entry| matches!(&entry.value, Value::Delivery(attempt) if is_such(attempt)))?.key)
}

/// What has become of some events of one queue.
pub(super) struct Results {
    queue: Queue,
    /// The webhook or the subscription.
    id: u32,
    /// These leave the queue.
    pub done: Vec<Arc<Entry>>,
    /// These too, and a webhook keeps them for its owner.
    pub failed: Vec<Arc<Entry>>,
    pub is_gone: bool,
    attempts: Vec<v1::WebhookDelivery>,
}

impl Results {
    pub fn new(queue: Queue, id: u32) -> Self {
        Self { queue, id, done: Vec::new(), failed: Vec::new(), is_gone: false, attempts: Vec::new() }
    }

    /// Adds a line to the log.
    pub fn note(&mut self, event: &Entry, now: HubTime, delivered: bool, outcome: String) {
        let Value::Notification(notification) = &event.value else { return };
        let (id, r#type) = (payload::id_of(&event.key), payload::type_of(notification).to_owned());
        self.attempts.push(v1::WebhookDelivery { at_s: now.seconds(), id, r#type, delivered, outcome });
    }

    /// The entries to store, and those to remove.
    pub fn changes(
        mut self,
        state: &HubState,
        now: HubTime,
        sends_mail: bool,
    ) -> (Vec<Entry>, Vec<Arc<Entry>>) {
        let (sites, site, mut store) = (state.sites(), self.queue.site, Vec::new());
        let mut logged_max = LOGGED_MAX;
        match self.queue.to {
            Destination::Push(id) if self.is_gone => {
                let gone = sites.subscription(site, id).map(|one| Value::Push(Box::new(one.clone())));
                self.done.extend(gone.map(|value| Arc::new(Entry::of(site, value))));
                logged_max = 0;
            }
            Destination::Push(_) => logged_max = 1,
            _ => store = self.keep_failed(state, now, sends_mail),
        }
        self.done.append(&mut self.failed);

        // A full table must not keep events in the queue.
        if !state.has_room_in(site, Kind::Delivery, BATCH_BYTES) {
            self.attempts.clear();
        }
        self.attempts.drain(..self.attempts.len().saturating_sub(logged_max));
        self.done.extend(log_of(sites, site, self.id).rev().skip(logged_max - self.attempts.len()).cloned());
        for (at, attempt) in (0..).zip(self.attempts) {
            let id = key(site, self.id, u128::from(now.0) << 32 | at).id;
            store.push(Entry::new(site, id, Value::Delivery(attempt)).until(now.seconds() + KEPT_S));
        }
        (store, self.done)
    }

    /// Returns whether these are the first failed attempts since the webhook has stalled. So each outage causes one mail.
    fn has_just_stalled(&self, sites: &Sites, now: HubTime) -> bool {
        let has_only_failed = !self.attempts.is_empty() && self.attempts.iter().all(|one| !one.delivered);
        if !has_only_failed || self.queue.to != Destination::Webhook(self.id) {
            return false;
        }
        let before = attempts(sites, self.queue.site, self.id).rfind(|attempt| attempt.r#type != "test");
        let stalls_at_s = stalls_at_s(sites, self.queue.site, self.id);
        stalls_at_s
            .is_some_and(|at_s| at_s <= now.seconds() && before.is_none_or(|before| before.at_s < at_s))
    }

    /// The failed events in their new place, and a mail to the owner if they are the first for a day, or the receiver is gone or has stalled.
    fn keep_failed(&mut self, state: &HubState, now: HubTime, sends_mail: bool) -> Vec<Entry> {
        let (sites, site) = (state.sites(), self.queue.site);
        let [kept, alerts] =
            [Destination::Failed, Destination::Alert].map(|to| Queue { site, to: to(self.id) });
        let has_room = state.has_room_in(site, Kind::Notification, BATCH_BYTES);

        let (mut store, mut dropped) = (Vec::new(), 0u32);
        for (place, event) in (sites.queue_length(kept)..).zip(&self.failed) {
            let Value::Notification(one) = &event.value else { continue };
            match has_room && place < FAILED_MAX {
                true => store.push(state.moved_to(kept.to, event.key, (**one).clone())),
                false => dropped = dropped.saturating_add(one.count.max(1)),
            }
        }
        if dropped > 0 {
            // As in a full queue, one entry counts them. It becomes `events.dropped` when it is sent.
            if let Some(last) = sites.queued(kept).next_back()
                && let Value::Notification(counted) = &last.value
                && counted.topic() == Topic::Overflow
            {
                dropped = dropped.saturating_add(counted.count);
                self.done.push(last.clone());
            }
            let count =
                v1::Notification { topic: Topic::Overflow.into(), count: dropped, ..Default::default() };
            store.push(state.next_in(kept, now, count));
        }

        // All are kept equally long, so their ends tell when they have failed.
        let is_news =
            |new: &Entry| sites.queued(kept).all(|old| old.expires_at_s + ALERT_AGAIN_S <= new.expires_at_s);
        let owner = state.owner_of(site).and_then(|owner| state.mailbox(site, owner));
        let can_tell = sends_mail && has_room && owner.is_some_and(|one| one.is_confirmed && !one.is_refused);
        if can_tell
            && (self.is_gone || store.first().is_some_and(is_news) || self.has_just_stalled(sites, now))
        {
            store.push(state.next_in(alerts, now, Default::default()));
        }
        store
    }
}

/// The command that switches a webhook off; `None`: it is off already, or removed.
pub(super) fn switch_off(
    state: &HubState,
    (site, id): (Scope, u32),
    now: HubTime,
    random: RequestId,
) -> Option<v1::ChangeSites> {
    let mut record = state.sites().site(site)?.clone();
    record.webhooks.iter_mut().find(|hook| hook.id == id && !hook.is_off)?.is_off = true;
    let expected_version = std::mem::replace(&mut record.version, u128::from_be_bytes(random.0) as u64 | 1);
    let event =
        state.sites().next_event(site, now, random, "hub".to_owned(), "switch_off_webhook", id.to_string());
    let store = vec![Entry::of(site, Value::Site(Box::new(record))).to_wire(), event.to_wire()];
    Some(v1::ChangeSites { scope: site.to_bytes(), expected_version, store, remove: Vec::new() })
}

#[cfg(test)]
pub(super) mod tests {
    use loop_proto::{ids::EmailKey, v1::command::Body};
    use loop_raft_store::machine::{Bounds, apply_command};

    use loop_raft_store::machine::level;

    use super::*;

    pub const SITE: Scope = Scope([b'1'; 16]);
    pub const DAY_S: u64 = 86_400;

    /// One site, whose owner has a confirmed address.
    pub struct Group {
        pub state: HubState,
        pub now_s: u64,
        commands: u128,
    }

    impl Group {
        pub fn new() -> Self {
            let mut group =
                Self { state: HubState::new(Bounds::default()), now_s: 1_790_000_000, commands: 0 };
            let (session_id, email, password) = ("aaa".into(), "ann@example.org".to_owned(), "hash".into());
            let account = EmailKey::of(&email).0.to_vec().into();
            group.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
            group.apply(Body::LogIn(v1::LogIn {
                session_id,
                email,
                password,
                opens: true,
                ..Default::default()
            }));
            group.apply(Body::ConfirmAddress(v1::ConfirmAddress { account }));
            let site = v1::SiteRecord {
                owner: group.state.user_of("aaa").unwrap(),
                version: 1,
                ..Default::default()
            };
            group.change(&[Entry::of(SITE, Value::Site(Box::new(site)))], &[]);
            group
        }

        fn apply(&mut self, body: Body) {
            self.commands += 1;
            let request_id = self.commands.to_be_bytes().to_vec().into();
            apply_command(
                &mut self.state,
                v1::Command { request_id, at_ms: self.now_s * 1000, body: Some(body) },
            );
        }

        pub fn change(&mut self, store: &[Entry], remove: &[Arc<Entry>]) {
            let (store, remove) = (
                store.iter().map(Entry::to_wire).collect(),
                remove.iter().map(|one| one.to_wire()).collect(),
            );
            self.apply(Body::ChangeSites(v1::ChangeSites {
                scope: SITE.to_bytes(),
                store,
                remove,
                expected_version: 0,
            }));
        }

        pub fn queue(&mut self, to: Destination, topic: Topic) -> Entry {
            let notification = v1::Notification { topic: topic.into(), message_id: 7, ..Default::default() };
            let event =
                self.state.next_in(Queue { site: SITE, to }, HubTime(self.now_s * 1000), notification);
            self.change(std::slice::from_ref(&event), &[]);
            event
        }

        /// Lets time pass, and logs an attempt for the receiver `id`. Only the outcome 200 delivers the event.
        pub fn attempt(&mut self, after_s: u64, id: u32, event: &Entry, outcome: &str) {
            self.now_s += after_s;
            let now = HubTime(self.now_s * 1000);
            let mut results = Results::new(Queue::of(&event.key).unwrap(), id);
            results.note(event, now, outcome == "200", outcome.to_owned());
            results.done.extend(self.state.sites().get(&event.key).filter(|_| outcome == "200").cloned());
            let (store, remove) = results.changes(&self.state, now, true);
            self.change(&store, &remove);
        }

        /// Has an event of the webhook 1 fail. Returns how many are then waiting, kept as failed, and mails to the owner.
        fn fail(&mut self) -> [u32; 3] {
            self.now_s += 1;
            let queues = [Destination::Webhook, Destination::Failed, Destination::Alert]
                .map(|to| Queue { site: SITE, to: to(1) });
            let mut results = Results::new(queues[0], 1);
            results.failed.push(Arc::new(self.queue(queues[0].to, Topic::Private)));
            let (store, remove) = results.changes(&self.state, self.state.now(), true);
            self.change(&store, &remove);
            queues.map(|queue| self.state.sites().queue_length(queue))
        }
    }

    #[test]
    fn failed_events_are_kept_up_to_a_limit_and_the_owner_hears_of_each_new_series() {
        let mut group = Group::new();
        assert_eq!([group.fail(), group.fail()], [[0, 1, 1], [0, 2, 1]]);
        group.now_s += DAY_S;
        assert_eq!(group.fail(), [0, 3, 2]);

        for _ in 3..FAILED_MAX {
            group.queue(Destination::Failed(1), Topic::Private);
        }
        assert_eq!([group.fail(), group.fail()], [[0, FAILED_MAX + 1, 2]; 2]);
        let last =
            group.state.sites().queued(Queue { site: SITE, to: Destination::Failed(1) }).next_back().unwrap();
        assert!(
            matches!(&last.value, Value::Notification(one) if one.topic() == Topic::Overflow && one.count == 2)
        );
    }

    #[test]
    fn the_owner_hears_once_of_each_outage_and_not_of_one_bad_event() {
        let mut group = Group::new();
        let alerts = Queue { site: SITE, to: Destination::Alert(1) };
        for outages in 0..2 {
            let bad = group.queue(Destination::Webhook(1), Topic::Private);
            let good = group.queue(Destination::Webhook(1), Topic::Private);
            for (after_s, event, outcome, mails) in [
                (600, &good, "503", 0),
                (600, &good, "503", 1),
                (900, &good, "503", 1),
                (900, &good, "200", 1),
                (900, &bad, "500", 1),
            ] {
                group.attempt(after_s, 1, event, outcome);
                assert_eq!(group.state.sites().queue_length(alerts), outages + mails, "{outcome}");
            }
        }
    }
}
