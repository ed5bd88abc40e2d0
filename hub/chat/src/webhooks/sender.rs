//! Delivers the events of one queue to its webhook or device, on that queue's own schedule.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bytes::Bytes;
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_net::{
    buckets::{Buckets, Pace},
    io::Io,
};
use loop_proto::{
    ids::HubTime,
    sites::Scope,
    v1::{self, Topic, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Destination, Entry, Key, Queue, SiteRole, Sites, Value},
};
use metrics::counter;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};

use super::{
    client::{Client, Post},
    deliveries::{self, Results},
    payload::{self, Event},
    providers::{self, Attempt},
    schedule::{Failure, Schedule},
    text::Dialect,
};
use crate::{
    calls::Calls,
    outbox::{self, Cause, Outcome, Subject},
    push::{self, Push, Tokens},
};

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const GIVE_UP_AFTER_MS: u64 = 3 * 86_400_000;
/// An event whose message cannot be loaded is tried again after so long, and the others go on meanwhile.
const UNAVAILABLE_WAITS: Duration = Duration::from_secs(5);
/// A page that shows the message has so long to mark it as read, before a phone rings.
const PUSH_DELAY_S: u64 = 3;
/// To a team's chat or a device. Slack and Google Chat take one message a second, and short bursts.
const PACE: Pace = Pace { burst: 3, every: Duration::from_secs(1) };
/// Receivers whose pace is kept.
const PACES_MAX: usize = 65_536;
/// Events whose outcomes share a command.
const BATCH: usize = 20;
/// Requests under way. Tests, and receivers that are slow or have failed, have as many of their own, so that they keep no working one
/// waiting.
const REQUESTS_MAX: usize = 128;
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// How long a forum's peers may take to send a message.
const ROW_WITHIN: Duration = Duration::from_secs(5);

pub(super) struct Sender {
    calls: Arc<Calls>,
    client: Client,
    io: Io,
    tokens: Tokens,
    paces: Buckets<Queue>,
    working: Semaphore,
    slow: Semaphore,
}

/// Where a queue's events go now.
enum Receiver {
    Webhook(v1::Webhook),
    Device { to: v1::PushSubscription, key: Bytes },
}

impl Receiver {
    /// `None`: it has been removed, so what waits for it is discarded.
    fn of(sites: &Sites, queue: Queue, id: u32) -> Option<Self> {
        let record = sites.site(queue.site)?;
        if queue.to != Destination::Push(id) {
            return record.webhooks.iter().find(|hook| hook.id == id).cloned().map(Self::Webhook);
        }
        let to = sites
            .subscription(queue.site, id)
            .filter(|to| SiteRole::of(record, to.user_id) > SiteRole::Visitor)?;
        let key = if to.retired_key.is_empty() { &record.push_key } else { &to.retired_key };
        Some(Self::Device { to: to.clone(), key: key.clone() })
    }

    /// Whether it is a device whose key was replaced. A test of it is the request to unsubscribe, and it gets nothing else.
    const fn is_retired(&self) -> bool {
        matches!(self, Self::Device { to, .. } if !to.retired_key.is_empty())
    }

    /// Whether people read what it gets. A program asks for a pause if it needs one.
    const fn is_paced(&self) -> bool {
        matches!(self, Self::Device { .. } | Self::Webhook(v1::Webhook { is_text: true, .. }))
    }

    fn count(&self, outcome: &'static str) {
        match self {
            Self::Webhook(_) => counter!("loop_webhook_attempts_total", "outcome" => outcome).increment(1),
            Self::Device { .. } => counter!("loop_push_attempts_total", "outcome" => outcome).increment(1),
        }
    }
}

/// What becomes of one event.
enum Step {
    Done,
    Wait(Duration),
    /// It is not tried again, unless the owner asks for that.
    Failed,
    NotNow(Failure),
}

fn is_test(event: &Entry) -> bool {
    matches!(&event.value, Value::Notification(one) if one.topic() == Topic::Unspecified)
}

/// What becomes of an event for which no request is made now.
fn without_request(state: &HubState, to: &Receiver, event: &Entry, now: HubTime) -> Option<Step> {
    let Value::Notification(own) = &event.value else { return Some(Step::Done) };
    let delay_s =
        |one: &v1::Notification| PUSH_DELAY_S.saturating_sub(now.seconds().saturating_sub(one.at_s));
    match to {
        _ if is_test(event) => None,
        _ if to.is_retired() => Some(Step::Done),
        Receiver::Webhook(hook) => {
            let is_too_old = own.at_s.max(own.resent_at_s) < state.seen_ago(GIVE_UP_AFTER_MS).seconds();
            (hook.is_off || is_too_old).then_some(Step::Failed)
        }
        Receiver::Device { .. } if delay_s(own) > 0 => Some(Step::Wait(Duration::from_secs(delay_s(own)))),
        // A device shows only the newest of these, and a flood of them must not delay a customer's question.
        Receiver::Device { .. } if matches!(own.topic(), Topic::Public | Topic::Held | Topic::Report) => {
            let mut newer =
                state.sites().queued(Queue::of(&event.key)?).filter(|other| other.key > event.key);
            let replaces = |other: &Arc<Entry>| matches!(&other.value, Value::Notification(one) if one.topic == own.topic && delay_s(one) == 0);
            newer.any(replaces).then_some(Step::Done)
        }
        Receiver::Device { .. } => None,
    }
}

/// The progress through one queue.
#[derive(Default)]
struct Cursor {
    /// The first and the last event of this pass. Later ones wait for the next, or a busy queue's pass would never end.
    ends: Option<(Key, Key)>,
    /// The last event that this pass has looked at.
    after: Option<Key>,
    schedule: Schedule,
    /// Forums whose peers have not answered in this pass. Each further event would wait as long.
    silent: BTreeSet<Bytes>,
    /// Whether the receiver's last answer was late, or a failure.
    is_slow: bool,
}

impl Cursor {
    /// The pass's next events. When there are none, the next pass begins.
    fn next_batch(&mut self, sites: &Sites, queue: Queue) -> Vec<Arc<Entry>> {
        if self.after.is_none() {
            let (first, last) = (sites.queued(queue).next(), sites.queued(queue).next_back());
            self.ends = first.zip(last).map(|(first, last)| (first.key, last.key));
        }
        let rest =
            self.ends.into_iter().flat_map(|(first, last)| sites.between(self.after.unwrap_or(first), last));
        let now = Instant::now();
        let is_due =
            |entry: &&Arc<Entry>| Some(entry.key) != self.after && self.schedule.is_due(&entry.key, now);
        let batch: Vec<_> = rest.filter(is_due).take(BATCH).cloned().collect();
        if batch.is_empty() {
            self.schedule.end_pass(|key| sites.get(key).is_some());
            self.silent.clear();
        }
        batch
    }
}

impl Sender {
    pub(super) fn new(calls: Arc<Calls>, io: Io) -> Self {
        Self {
            client: Client::new(io.clone()),
            calls,
            io,
            tokens: Tokens::new(),
            paces: Buckets::new(PACES_MAX),
            working: Semaphore::new(REQUESTS_MAX),
            slow: Semaphore::new(REQUESTS_MAX),
        }
    }

    /// Works on a queue until it is empty.
    pub(super) async fn serve(&self, queue: Queue, id: u32) {
        let log = &self.calls.log;
        let newest = |is_such: fn(&v1::WebhookDelivery) -> bool| {
            log.read(|state| deliveries::newest(state.sites(), queue.site, id, is_such))
        };
        let has_failed_before = newest(|attempt| !attempt.delivered) > newest(|attempt| attempt.delivered);
        let is_slow = has_failed_before || matches!(queue.to, Destination::Test(_));
        let mut cursor = Cursor { is_slow, ..Default::default() };
        // A webhook's test counts when it has arrived. A device's waits in this very queue.
        let newest_test = || match queue.to {
            Destination::Push(_) => {
                log.read(|state| state.sites().queued(queue).rfind(|one| is_test(one)).map(|one| one.key))
            }
            _ => newest(|attempt| attempt.delivered && attempt.r#type == "test"),
        };
        let mut tested = newest_test();

        while log.read(|state| state.sites().queue_length(queue)) > 0 {
            // A test ends all pauses, and so does the removal of the receiver.
            let before = std::mem::replace(&mut tested, newest_test());
            if tested > before || log.read(|state| Receiver::of(state.sites(), queue, id).is_none()) {
                cursor.schedule = Schedule::default();
            }
            let batch = match cursor.schedule.is_paused(Instant::now()) {
                true => Vec::new(),
                false => log.read(|state| cursor.next_batch(state.sites(), queue)),
            };
            // A leader that is cut off would not know what has been erased since.
            if batch.is_empty() || log.fresh(log.deadline(PROPOSE_WITHIN)).await.is_err() {
                cursor.after = None;
                log.next_tick(CHECK_INTERVAL).await;
                continue;
            }

            let first = batch[0].key;
            let results = self.deliver_batch((queue, id), batch, &mut cursor).await;
            if let Err(error) = self.store((queue, id), results).await {
                tracing::warn!(%error, "events may be sent to a webhook or a device a second time");
                let failure = Failure { cause: Cause::Receiver, retry_after: None };
                cursor.schedule.failed(first, failure, Instant::now(), 0);
            }
        }
    }

    /// Stops at an answer that changes what is due. The pass goes on behind that event.
    async fn deliver_batch(
        &self,
        (queue, id): (Queue, u32),
        batch: Vec<Arc<Entry>>,
        cursor: &mut Cursor,
    ) -> Results {
        let mut results = Results::new(queue, id);
        for entry in batch {
            cursor.after = Some(entry.key);
            match self.deliver((queue, id), &entry, cursor, &mut results).await {
                Step::Done => results.done.push(entry),
                Step::Failed => results.failed.push(entry),
                Step::Wait(pause) => cursor.schedule.postpone(entry.key, Instant::now() + pause),
                Step::NotNow(failure) => {
                    cursor.schedule.failed(entry.key, failure, Instant::now(), self.io.random_id()[0]);
                    break;
                }
            }
            if results.is_gone {
                break;
            }
        }
        results
    }

    async fn store(&self, (queue, id): (Queue, u32), results: Results) -> Result<(), ProposeError> {
        let (log, now) = (&self.calls.log, self.calls.log.now());
        if results.is_gone && queue.to != Destination::Push(id) {
            let random = log.new_request();
            if let Some(change) =
                log.read(|state| deliveries::switch_off(state, (queue.site, id), now, random))
            {
                log.propose(Body::ChangeSites(change), PROPOSE_WITHIN).await?;
            }
        }
        let (store, remove) = log.read(|state| results.changes(state, now, self.calls.sends_mail()));
        outbox::remove(log, queue.site, &remove, store).await
    }

    async fn deliver(
        &self,
        (queue, id): (Queue, u32),
        entry: &Entry,
        cursor: &mut Cursor,
        results: &mut Results,
    ) -> Step {
        let (log, log_now) = (&self.calls.log, self.calls.log.now());
        let receiver = || {
            log.read(|state| {
                state.sites().get(&entry.key).and_then(|_| Receiver::of(state.sites(), queue, id))
            })
        };
        let (Some(to), Value::Notification(notification)) = (receiver(), &entry.value) else {
            return Step::Done;
        };
        if let Some(step) = log.read(|state| without_request(state, &to, entry, log_now)) {
            if matches!((&step, &to), (Step::Failed, Receiver::Webhook(hook)) if !hook.is_off) {
                to.count("given_up");
                results.note(entry, log_now, false, "given up after three days".to_owned());
            }
            return step;
        }

        // Before the look-up, so that no text waits here while it is erased.
        let pace = Vec::from_iter(to.is_paced().then_some((queue, PACE)));
        while let Err(pause) = self.paces.look(1, &pace) {
            sleep(pause).await;
        }
        let _permit = if cursor.is_slow { &self.slow } else { &self.working }.acquire().await;
        let Some(to) = receiver() else { return Step::Done };
        let subject = match self.subject(queue.site, &to, notification, cursor).await {
            Ok(subject) => subject,
            Err(step) => return step,
        };

        // Only now, so that deleted spam does not use up the pace. Nobody else takes from this bucket.
        let _ = self.paces.take(1, &pace);
        let sent_at = Instant::now();
        let Attempt { outcome, said, retry_after } = self.send(&to, entry.key, notification, subject).await;
        cursor.is_slow = matches!(outcome, Outcome::NotNow(_)) || sent_at.elapsed() > SLOW_AFTER;
        results.note(entry, log.now(), outcome == Outcome::Delivered, said);
        to.count(match outcome {
            Outcome::Delivered => "delivered",
            Outcome::Refused => "refused",
            Outcome::NotNow(_) => "failed",
            Outcome::Gone => "gone",
        });

        results.is_gone = outcome == Outcome::Gone;
        match outcome {
            Outcome::Delivered => {
                cursor.schedule.delivered();
                Step::Done
            }
            _ if is_test(entry) && !to.is_retired() => Step::Done,
            Outcome::Refused | Outcome::Gone => Step::Failed,
            Outcome::NotNow(cause) => Step::NotNow(Failure { cause, retry_after }),
        }
    }

    /// What an event is about, if it is about a message; or what becomes of it without a request.
    async fn subject(
        &self,
        site: Scope,
        to: &Receiver,
        notification: &v1::Notification,
        cursor: &mut Cursor,
    ) -> Result<Option<Subject>, Step> {
        if matches!(notification.topic(), Topic::Unspecified | Topic::Overflow) {
            return Ok(None);
        }
        let (log, windows) = (&self.calls.log, &self.calls.windows);
        let is_silent = cursor.silent.contains(&notification.forum_key);
        let until = Instant::now() + if is_silent { Duration::ZERO } else { ROW_WITHIN };
        let found = match to {
            Receiver::Webhook(_) if is_silent => return Err(Step::Wait(UNAVAILABLE_WAITS)),
            Receiver::Webhook(_) => outbox::look_up((log, windows), site, notification, until).await,
            Receiver::Device { to, .. } => {
                outbox::look_up_for((log, windows), (site, to.user_id), notification, until).await
            }
        };
        let subject = found.ok_or(Step::Done)?;
        if subject.message.is_none() && Instant::now() >= until {
            cursor.silent.insert(notification.forum_key.clone());
        }
        match to {
            Receiver::Webhook(_) if subject.message.is_none() => Err(Step::Wait(UNAVAILABLE_WAITS)),
            // A phone rings without the text.
            _ => Ok(Some(subject)),
        }
    }

    async fn send(
        &self,
        to: &Receiver,
        event: Key,
        notification: &v1::Notification,
        subject: Option<Subject>,
    ) -> Attempt {
        let (site, base_url, now_s) =
            (event.scope, &*self.calls.settings.public_url, self.calls.log.now().seconds());
        let site_name =
            self.calls.log.read(|state| Some(state.sites().site(site)?.settings.as_ref()?.name.clone()));
        let site_name = site_name.as_deref().unwrap_or_default();
        let unanswered = |outcome, said| Attempt { outcome, said, retry_after: None };
        let post = match to {
            Receiver::Device { to, key } => {
                let subject = subject.as_ref();
                let contact = self.calls.log.read(|state| push::contact(state.sites(), site, base_url));
                let contact = contact.as_deref();
                let push = Push { key, to, site, site_name, notification, subject, contact, now_s };
                match push::request(push, &self.tokens) {
                    Ok((headers, body)) => Post { url: to.endpoint.clone(), headers, body },
                    Err(error) => return unanswered(Outcome::Refused, error.to_string()),
                }
            }
            Receiver::Webhook(hook) => {
                let inbox = || format!("{base_url}/sites#{}", site.site_id());
                let link =
                    subject.as_ref().map_or_else(inbox, |subject| subject.link_for_team(base_url, site));
                let told = Event { notification, site: site.site_id(), site_name, subject, link };
                let (url, body) = match hook.is_text.then(|| Dialect::of(&hook.url)) {
                    Some((dialect, url)) => (url, told.text(dialect)),
                    None => (hook.url.clone(), told.json()),
                };
                let headers = payload::headers(&hook.secret, &payload::id_of(&event), now_s, &body);
                Post { url: providers::webhook_address(&url), headers, body: body.into_bytes() }
            }
        };

        match self.client.post(post, &self.calls.settings.webhook_networks).await {
            Ok(answer) => match to {
                Receiver::Webhook(hook) => Attempt::of_webhook(&hook.url, &answer),
                Receiver::Device { .. } => Attempt::of_push(&answer),
            },
            Err(error) => unanswered(Outcome::NotNow(error.cause()), error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::webhooks::deliveries::tests::{DAY_S, Group, SITE};

    fn told(step: Option<Step>) -> &'static str {
        match step {
            None => "sent",
            Some(Step::Done) => "left out",
            Some(Step::Wait(_)) => "waits",
            Some(_) => "failed",
        }
    }

    #[test]
    fn an_event_is_given_up_three_days_after_it_was_last_queued() {
        let group = Group::new();
        for (is_off, age_days, resent_days_ago, expected) in [
            (false, 2, None, "sent"),
            (false, 4, None, "failed"),
            (false, 9, Some(2), "sent"),
            (true, 0, None, "failed"),
        ] {
            let ago = |days: u64| group.state.now().seconds() - days * DAY_S;
            let (at_s, resent_at_s) = (ago(age_days), resent_days_ago.map_or(0, ago));
            let one =
                v1::Notification { topic: Topic::Private.into(), at_s, resent_at_s, ..Default::default() };
            let (to, event) = (
                Receiver::Webhook(v1::Webhook { is_off, ..Default::default() }),
                Entry::of(SITE, Value::Notification(Box::new(one))),
            );
            assert_eq!(
                told(without_request(&group.state, &to, &event, group.state.now())),
                expected,
                "{age_days}"
            );
        }
    }

    #[test]
    fn a_device_gets_each_question_and_only_the_newest_public_message() {
        let (mut group, to) = (Group::new(), Destination::Push(2));
        let mut events = Vec::from(
            [Topic::Public, Topic::Private, Topic::Private, Topic::Public]
                .map(|topic| group.queue(to, topic)),
        );
        group.now_s += PUSH_DELAY_S;
        events.extend([Topic::Public, Topic::Unspecified].map(|topic| group.queue(to, topic)));

        let device = Receiver::Device { to: Default::default(), key: Bytes::new() };
        let steps =
            events.iter().map(|event| told(without_request(&group.state, &device, event, group.state.now())));
        assert_eq!(Vec::from_iter(steps), ["left out", "sent", "sent", "sent", "waits", "sent"]);
    }
}
