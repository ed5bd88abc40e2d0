//! Finds out whether a message was delivered, here and on other hubs, and tells its sender's callback.
//!
//! A message is delivered once it has left the queue of one of its recipient's connections: a client that has stopped polling, or reads
//! nothing, has a queue too.

use std::{pin::pin, sync::Arc, time::Duration};

use futures::{FutureExt, StreamExt, stream};
use loop_proto::v1;
use tokio::{
    sync::mpsc,
    time::{sleep, timeout},
};

use super::{CHECK_INTERVAL, Realtime};
use crate::{
    core::{
        packet::event_in,
        receipt::{AWAITED_MAX, Asker, Handed, Outcome, Refusal, callback_packet},
        users::ConnectionId,
    },
    forward::Receipt,
};

/// How long a recipient's connection has to take a message, and how long its sender's hub waits for all others.
const TAKEN_WITHIN: Duration = Duration::from_secs(5);
const RECEIPTS_WITHIN: Duration = Duration::from_secs(10);

impl Realtime {
    /// Calls an event's callback, if it has one.
    pub(crate) fn answer(&self, asker: Asker, json: &str) {
        if let Some(number) = asker.callback {
            self.tell(asker.id, &callback_packet(asker.namespace, number, json));
        }
    }

    /// Tells a client why its event has no effect.
    pub(crate) fn refuse(&self, asker: Asker, refusal: Refusal) {
        self.tell(asker.id, &event_in(asker.namespace, "error", &refusal.json()));
        self.answer(asker, &Outcome::Refused(refusal).json());
    }

    /// Sends a message by `send`, which gets the id for receipts, or 0. Its callback is told the outcome later.
    pub(super) fn trace(self: &Arc<Self>, asker: Asker, send: impl FnOnce(u64) -> Handed) {
        if asker.callback.is_none() {
            send(0);
            return;
        }
        let mut state = self.state.lock();
        if state.awaited.len() >= AWAITED_MAX {
            drop(state);
            send(0);
            return self.answer(asker, &Outcome::Unconfirmed.json());
        }
        state.last_receipt_id += 1;
        // It gets one receipt from each hub.
        let (id, (tx, receipts)) = (state.last_receipt_id, mpsc::unbounded_channel());
        state.awaited.insert(id, tx);
        drop(state);

        let (handed, this) = (send(id), self.clone());
        tokio::spawn(async move {
            let outcome = timeout(RECEIPTS_WITHIN, this.outcome(handed, receipts)).await;
            this.state.lock().awaited.remove(&id);
            this.answer(asker, &outcome.unwrap_or(Outcome::Unconfirmed).json());
        });
    }

    async fn outcome(&self, handed: Handed, mut receipts: mpsc::UnboundedReceiver<Option<bool>>) -> Outcome {
        let here = stream::once(self.is_taken(handed.here, handed.at));
        let there = stream::poll_fn(|cx| receipts.poll_recv(cx)).take(handed.hubs);
        let (mut all, mut is_unsure) = (pin!(stream::select(here, there)), handed.is_untraceable);
        while let Some(is_taken) = all.next().await {
            if is_taken == Some(true) {
                return Outcome::Delivered;
            }
            is_unsure |= is_taken.is_none();
        }
        match (is_unsure, handed.is_online) {
            (true, _) => Outcome::Unconfirmed,
            (false, false) => Outcome::Refused(Refusal::offline()),
            (false, true) => {
                let why = "the recipient has just left or reads too slowly, or their hub cannot be reached";
                Outcome::Refused(Refusal::new("unreachable", why))
            }
        }
    }

    /// Whether one of these connections takes what it was sent at that time. `None`: one may have, or still may.
    async fn is_taken(&self, mut connections: Vec<ConnectionId>, at: Duration) -> Option<bool> {
        if connections.is_empty() {
            return Some(false);
        }
        // Engine.IO says nothing when it writes a packet, and most are written at once.
        let mut pause = Duration::from_millis(1);
        loop {
            sleep(pause).await;
            pause = CHECK_INTERVAL.min(pause * 2);
            let mut state = self.state.lock();
            connections.retain(|id| state.sessions.get(*id).is_some());
            if connections.iter().any(|id| state.unread.has_read(*id, at)) {
                return Some(true);
            }
            if connections.is_empty() || self.now() > at + TAKEN_WITHIN {
                return None;
            }
        }
    }

    /// The receipt for a message from another hub, if that wants one.
    pub(super) fn receipt(self: &Arc<Self>, receipt_id: u64, handed: Handed) -> Option<Receipt> {
        let this = (receipt_id != 0).then(|| self.clone())?;
        let receipt = async move {
            v1::RealtimeReceipt { receipt_id, delivered: this.is_taken(handed.here, handed.at).await }
        };
        Some(receipt.boxed())
    }

    /// Another hub says what has become of a message.
    pub fn heard_receipt(&self, receipt: v1::RealtimeReceipt) {
        if let Some(awaited) = self.state.lock().awaited.get(&receipt.receipt_id) {
            // Its callback may have been called a moment ago.
            let _ = awaited.send(receipt.delivered);
        }
    }
}
