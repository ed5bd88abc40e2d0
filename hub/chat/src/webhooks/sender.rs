//! The leader's work for webhooks. Each queue has a future of its own, with its own back-off.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use loop_hub_consensus::{log::PROPOSE_WITHIN, raft::HubRaftNode};
use loop_net::io::Io;
use loop_proto::{
    sites::Scope,
    v1::{self, Topic},
};
use loop_raft_store::machine::sites::{Destination, Entry, Key, Kind, Queue, Sites, Value};
use metrics::counter;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};

use super::{
    client::Client,
    deliveries,
    payload::{self, Event},
};
use crate::{
    calls::Calls,
    outbox::{self, Subject},
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failure doubles from the first of these to the second.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(15 * 60));
const GIVE_UP_AFTER_MS: u64 = 3 * 86_400_000;
/// An event that its receiver refuses for its content is tried again after so long, and the others go on meanwhile.
const REFUSED_WAITS: Duration = Duration::from_secs(3600);
/// The same for one whose message cannot be loaded.
const UNAVAILABLE_WAITS: Duration = Duration::from_secs(5);
/// Events whose outcomes share a command.
const BATCH: usize = 20;
/// Requests under way. Tests, and receivers that are slow or have failed, have as many of their own, so that they keep no working one
/// waiting.
const REQUESTS_MAX: usize = 128;
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// How long a forum's peers may take to send a message.
const ROW_WITHIN: Duration = Duration::from_secs(5);

struct Sender {
    calls: Arc<Calls>,
    client: Client,
    base_url: String,
    working: Semaphore,
    slow: Semaphore,
}

/// What becomes of one event.
enum Step {
    Done,
    Wait(Duration),
    ReceiverFailed,
}

/// Delivers events while this hub leads, for as long as it runs. Links in them begin with `base_url`.
pub fn run(calls: Arc<Calls>, raft: HubRaftNode, io: Io, base_url: String) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let client = Client::new(io, calls.webhook_networks.clone());
        let [working, slow] = [REQUESTS_MAX; 2].map(Semaphore::new);
        let sender = Sender { calls, client, base_url, working, slow };
        let (mut served, mut running) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            tokio::select! {
                biased;
                Some(queue) = running.next() => {
                    served.remove(&queue);
                }
                () = sender.calls.log.next_tick(CHECK_INTERVAL) => {}
            }
            if !raft.is_leader() || sender.calls.log.read(|state| state.sites().backups().is_drill) {
                served.clear();
                running.clear();
                continue;
            }
            for (queue, _) in sender.calls.log.read(|state| state.sites().clone()).queues() {
                if let Destination::Webhook(id) | Destination::Test(id) = queue.to
                    && served.insert(queue)
                {
                    running.push(sender.serve(queue, id));
                }
            }
        }
    })
}

/// The progress through one queue.
#[derive(Default)]
struct Cursor {
    /// The first and the last event of this pass. Later ones wait for the next, or a busy queue's pass would never end.
    ends: Option<(Key, Key)>,
    /// The last event that this pass has looked at.
    after: Option<Key>,
    /// Events that later passes leave out until then.
    waiting: BTreeMap<Key, Instant>,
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
        let is_due =
            |entry: &&Arc<Entry>| Some(entry.key) != self.after && !self.waiting.contains_key(&entry.key);
        let batch: Vec<_> = rest.filter(is_due).take(BATCH).cloned().collect();
        self.after = batch.last().map(|entry| entry.key);
        if batch.is_empty() {
            self.waiting.retain(|_, until| *until > Instant::now());
            self.silent.clear();
        }
        batch
    }
}

impl Sender {
    /// Works on a queue until it is empty.
    async fn serve(&self, queue: Queue, id: u32) -> Queue {
        let (log, mut backoff) = (&self.calls.log, None);
        let has_failed_before =
            self.last_attempt(queue.site, id).is_some_and(|(_, is_delivered)| !is_delivered);
        let is_slow = has_failed_before || matches!(queue.to, Destination::Test(_));
        let mut cursor = Cursor { is_slow, ..Default::default() };
        while log.read(|state| state.sites().queue_length(queue)) > 0 {
            let batch = log.read(|state| cursor.next_batch(state.sites(), queue));
            // A leader that is cut off would not know what has been erased since.
            if batch.is_empty() || log.fresh(log.deadline(PROPOSE_WITHIN)).await.is_err() {
                cursor.after = None;
                sleep(CHECK_INTERVAL).await;
                continue;
            }
            let (mut done, mut attempts, mut has_failed) = (Vec::new(), Vec::new(), false);
            for entry in batch {
                match self.deliver((queue, id), &entry, &mut cursor, &mut attempts).await {
                    Step::Done => done.push(entry),
                    Step::Wait(pause) => _ = cursor.waiting.insert(entry.key, Instant::now() + pause),
                    Step::ReceiverFailed => {
                        has_failed = true;
                        break;
                    }
                }
            }
            backoff = backoff.filter(|_| !attempts.iter().any(|attempt| attempt.delivered));
            let (store, old) = log.read(|state| {
                // A full table must not keep delivered events in the queue.
                if !state.has_room_in(queue.site, Kind::Delivery, 1 << 16) {
                    attempts.clear();
                }
                deliveries::logged(state.sites(), (queue.site, id), attempts, log.now())
            });
            done.extend(old);
            if let Err(error) = outbox::remove(log, queue.site, &done, store).await {
                tracing::warn!(%error, "events may be sent to a webhook a second time");
                has_failed = true;
            }
            if has_failed {
                let pause =
                    *backoff.insert(backoff.map_or(BACKOFF.0, |last: Duration| (last * 2).min(BACKOFF.1)));
                self.back_off(queue.site, id, pause).await;
                cursor.after = None;
            }
        }
        queue
    }

    /// The newest entry of a webhook's log, and whether it is of a delivery.
    fn last_attempt(&self, site: Scope, id: u32) -> Option<(Key, bool)> {
        self.calls.log.read(|state| {
            let entry = deliveries::log_of(state.sites(), site, id).next_back()?;
            Some((entry.key, matches!(&entry.value, Value::Delivery(attempt) if attempt.delivered)))
        })
    }

    /// A test that arrives ends the pause, and so does the removal of the webhook.
    async fn back_off(&self, site: Scope, id: u32, pause: Duration) {
        let (until, before) = (Instant::now() + pause, self.last_attempt(site, id));
        loop {
            sleep(CHECK_INTERVAL).await;
            let exists = self.calls.log.read(|state| {
                state.sites().site(site).is_some_and(|site| site.webhooks.iter().any(|hook| hook.id == id))
            });
            let since = self.last_attempt(site, id).filter(|newest| Some(*newest) != before);
            if !exists || since.is_some_and(|(_, is_delivered)| is_delivered) || Instant::now() >= until {
                return;
            }
        }
    }

    /// What an event is about, if it is about a message; or what becomes of it without a request.
    async fn subject(
        &self,
        site: Scope,
        notification: &v1::Notification,
        cursor: &mut Cursor,
    ) -> Result<Option<Subject>, Step> {
        if matches!(notification.topic(), Topic::Unspecified | Topic::Overflow) {
            return Ok(None);
        }
        if cursor.silent.contains(&notification.forum_key) {
            return Err(Step::Wait(UNAVAILABLE_WAITS));
        }
        let until = Instant::now() + ROW_WITHIN;
        let found = outbox::look_up((&self.calls.log, &self.calls.windows), site, notification, until).await;
        let subject = found.ok_or(Step::Done)?;
        if subject.message.is_some() {
            return Ok(Some(subject));
        }
        if Instant::now() >= until {
            cursor.silent.insert(notification.forum_key.clone());
        }
        Err(Step::Wait(UNAVAILABLE_WAITS))
    }

    async fn deliver(
        &self,
        (queue, id): (Queue, u32),
        entry: &Entry,
        cursor: &mut Cursor,
        attempts: &mut Vec<v1::WebhookDelivery>,
    ) -> Step {
        let (log, site) = (&self.calls.log, queue.site);
        // Before the look-up, so that no text waits here while it is erased.
        let _permit = if cursor.is_slow { &self.slow } else { &self.working }.acquire().await;
        let found = log.read(|state| {
            let record = state.sites().get(&entry.key).and(state.sites().site(site))?;
            let hook = record.webhooks.iter().find(|hook| hook.id == id)?;
            Some((
                hook.clone(),
                record.settings.as_ref()?.name.clone(),
                state.seen_ago(GIVE_UP_AFTER_MS).seconds(),
            ))
        });
        let (Some((hook, site_name, given_up_before_s)), Value::Notification(notification)) =
            (found, &entry.value)
        else {
            return Step::Done;
        };
        let event_id = payload::id_of(&entry.key);
        let mut note = |result: &'static str, outcome: String| {
            counter!("loop_webhook_attempts_total", "outcome" => result).increment(1);
            let (at_s, id, r#type) =
                (log.now().seconds(), event_id.clone(), payload::type_of(notification).to_owned());
            attempts.push(v1::WebhookDelivery {
                at_s,
                id,
                r#type,
                delivered: result == "delivered",
                outcome,
            });
        };
        if notification.at_s < given_up_before_s {
            note("given_up", "given up after three days".to_owned());
            return Step::Done;
        }
        let subject = match self.subject(site, notification, cursor).await {
            Ok(subject) => subject,
            Err(step) => return step,
        };
        let inbox = || format!("{}/sites#{}", self.base_url, site.site_id());
        let link = subject.as_ref().map_or_else(inbox, |subject| subject.link_for_team(&self.base_url, site));
        let event = Event { notification, site: site.site_id(), site_name: &site_name, subject, link };
        let body = if hook.is_text { event.text() } else { event.json() };
        let headers = payload::headers(&hook.secret, &event_id, log.now().seconds(), &body);
        let sent_at = Instant::now();
        let answer = self.client.post(&hook.url, &headers, body).await;
        let step = match answer.as_ref().map(|status| status.as_u16()) {
            Ok(200..300) => Step::Done,
            Ok(400 | 413 | 422) => Step::Wait(REFUSED_WAITS),
            _ => Step::ReceiverFailed,
        };
        cursor.is_slow = matches!(step, Step::ReceiverFailed) || sent_at.elapsed() > SLOW_AFTER;
        let result = if let Step::Done = step { "delivered" } else { "failed" };
        note(result, answer.map_or_else(|error| error.to_string(), |status| status.to_string()));
        if let Destination::Test(_) = queue.to { Step::Done } else { step }
    }
}
