//! The leader's work for webhooks. Each queue has a future of its own, with its own back-off.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use loop_hub_consensus::{log::PROPOSE_WITHIN, raft::HubRaftNode};
use loop_net::io::Io;
use loop_proto::v1::{self, Topic};
use loop_raft_store::machine::sites::{Destination, Entry, Key, Kind, Queue, Value};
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
use crate::{calls::Calls, outbox};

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
/// Requests under way. Receivers that have failed have as many of their own, so that they keep no working one waiting.
const REQUESTS_MAX: usize = 128;

struct Sender {
    calls: Arc<Calls>,
    client: Client,
    base_url: String,
    working: Semaphore,
    failing: Semaphore,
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
        let [working, failing] = [REQUESTS_MAX; 2].map(Semaphore::new);
        let sender = Sender { calls, client, base_url, working, failing };
        let (mut served, mut running) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            tokio::select! {
                           biased;
                           Some(queue) = running.next() => {
            served.remove(&queue);
            }
                           () = sender.calls.log.next_tick(CHECK_INTERVAL) => {}
                       }
            if !raft.is_leader() {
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

impl Sender {
    /// Works on a queue until it is empty.
    async fn serve(&self, queue: Queue, id: u32) -> Queue {
        let (log, mut backoff) = (&self.calls.log, None);
        let mut waiting: BTreeMap<Key, Instant> = BTreeMap::new();
        while log.read(|state| state.sites().queue_length(queue)) > 0 {
            waiting.retain(|_, until| *until > Instant::now());
            let batch: Vec<_> = log.read(|state| {
                state
                    .sites()
                    .queued(queue)
                    .filter(|entry| !waiting.contains_key(&entry.key))
                    .take(BATCH)
                    .cloned()
                    .collect()
            });
            // A leader that is cut off would not know what has been erased since.
            if batch.is_empty() || log.fresh(log.deadline(PROPOSE_WITHIN)).await.is_err() {
                sleep(CHECK_INTERVAL).await;
                continue;
            }
            let (mut done, mut attempts, mut has_failed) = (Vec::new(), Vec::new(), false);
            for entry in batch {
                match self.deliver((queue, id), &entry, backoff.is_some(), &mut attempts).await {
                    Step::Done => done.push(entry),
                    Step::Wait(pause) => _ = waiting.insert(entry.key, Instant::now() + pause),
                    Step::ReceiverFailed => {
                        has_failed = true;
                        break;
                    }
                }
            }
            backoff = backoff.filter(|_| !attempts.iter().any(|attempt| attempt.delivered));
            let (store, old) = log.read(|state| {
                // A full table must not keep delivered events in the queue.
                let has_room = state.has_room_in(queue.site, Kind::Delivery, 1 << 16);
                deliveries::logged(
                    state.sites(),
                    (queue.site, id),
                    if has_room { attempts } else { Vec::new() },
                    log.now(),
                )
            });
            done.extend(old);
            if let Err(error) = outbox::remove(log, queue.site, &done, store).await {
                tracing::warn!(%error, "events may be sent to a webhook a second time");
                has_failed = true;
            }
            if has_failed {
                let pause =
                    *backoff.insert(backoff.map_or(BACKOFF.0, |last: Duration| (last * 2).min(BACKOFF.1)));
                self.back_off((queue, id), pause).await;
            }
        }
        queue
    }

    /// A test that arrives ends the pause, and so does the removal of the webhook.
    async fn back_off(&self, (queue, id): (Queue, u32), pause: Duration) {
        let until = Instant::now() + pause;
        loop {
            sleep(CHECK_INTERVAL).await;
            let is_failing = self.calls.log.read(|state| {
                let newest = deliveries::log_of(state.sites(), queue.site, id).next_back();
                state
                    .sites()
                    .site(queue.site)
                    .is_some_and(|site| site.webhooks.iter().any(|hook| hook.id == id))
                    && !newest
                        .is_some_and(|entry| matches!(&entry.value, Value::Delivery(one) if one.delivered))
            });
            if !is_failing || Instant::now() >= until {
                return;
            }
        }
    }

    async fn deliver(
        &self,
        (queue, id): (Queue, u32),
        entry: &Entry,
        is_failing: bool,
        attempts: &mut Vec<v1::WebhookDelivery>,
    ) -> Step {
        let (log, site) = (&self.calls.log, queue.site);
        // Before the look-up, so that no text waits here while it is erased.
        let _permit = if is_failing { &self.failing } else { &self.working }.acquire().await;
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
        let subject = match notification.topic() {
            Topic::Unspecified | Topic::Overflow => None,
            _ => match outbox::look_up((log, &self.calls.windows), site, notification).await {
                Some(subject) if subject.message.is_some() => Some(subject),
                Some(_) => return Step::Wait(UNAVAILABLE_WAITS),
                None => return Step::Done,
            },
        };
        let inbox = || format!("{}/sites#{}", self.base_url, site.site_id());
        let link = subject.as_ref().map_or_else(inbox, |subject| subject.link_for_team(&self.base_url, site));
        let event = Event { notification, site: site.site_id(), site_name: &site_name, subject, link };
        let body = if hook.is_text { event.text() } else { event.json() };
        let headers = payload::headers(&hook.secret, &event_id, log.now().seconds(), &body);
        let answer = self.client.post(&hook.url, &headers, body).await;
        let step = match answer.as_ref().map(|status| status.as_u16()) {
            Ok(200..300) => Step::Done,
            Ok(400 | 413 | 422) => Step::Wait(REFUSED_WAITS),
            _ => Step::ReceiverFailed,
        };
        let result = if let Step::Done = step { "delivered" } else { "failed" };
        note(result, answer.map_or_else(|error| error.to_string(), |status| status.to_string()));
        if let Destination::Test(_) = queue.to { Step::Done } else { step }
    }
}
