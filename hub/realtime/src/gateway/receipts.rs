//! Tells senders what has become of their messages: clients by a callback or an `error` event, and other hubs by a receipt.

use loop_proto::v1;

use super::{Realtime, State};
use crate::{
    core::{
        ledger::Notice,
        packet::event_in,
        receipt::{Asker, Fate, Refusal, callback_packet},
        unread::WITH_RESERVE_BYTES_MAX,
        users::ConnectionId,
    },
    reply_to::{Receipts, ReplyTo},
};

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
        self.answer(asker, &refusal.outcome());
    }

    /// Acts on a notice of the ledger. Returns a client that has no room for its answer, and must be disconnected instead.
    pub(super) fn act_on(&self, state: &mut State, notice: Notice<ReplyTo>) -> Option<ConnectionId> {
        match notice {
            Notice::Room(sender) => state.resume(sender),
            Notice::Ended(ReplyTo::Client { asker, to }, fate) => {
                let packet = fate.packet(asker, &to)?;
                let queued = self.send_to(state, asker.id, &packet, WITH_RESERVE_BYTES_MAX);
                return queued.is_none().then_some(asker.id);
            }
            Notice::Ended(ReplyTo::Server { connection, from, to }, fate) => {
                self.bounce(state, connection, [&from, &to], &fate.refusal()?);
            }
            Notice::Delayed(ReplyTo::Hub(receipts, id)) => send_receipt(&receipts, id, None),
            Notice::Ended(ReplyTo::Hub(receipts, id), Fate::Unconfirmed) => {
                // One empty receipt says only that the recipient is slow.
                send_receipt(&receipts, id, None);
                send_receipt(&receipts, id, None);
            }
            Notice::Ended(ReplyTo::Hub(receipts, id), fate) => {
                send_receipt(&receipts, id, Some(fate == Fate::Delivered));
            }
            Notice::Ended(ReplyTo::Nobody, _) | Notice::Delayed(_) => {}
        }
        None
    }

    /// Tells another hub that its message was not let in.
    pub(super) fn turn_back(reply_to: &ReplyTo) {
        if let ReplyTo::Hub(receipts, id) = reply_to {
            send_receipt(receipts, *id, Some(false));
        }
    }

    /// Another hub says what has become of a message.
    pub fn receipt_from_hub(&self, hub: u64, receipt: v1::RealtimeReceipt) {
        let fate =
            receipt.delivered.map(|is_taken| if is_taken { Fate::Delivered } else { Fate::Unreachable });
        self.report(hub, &[receipt.receipt_id], fate);
    }

    /// Notes what has become of these messages at a hub or a server of the mesh.
    pub(crate) fn report(&self, hub: u64, ids: &[u64], fate: Option<Fate>) {
        let mut state = self.state.lock();
        for id in ids {
            state.ledger.hub_reports(hub, *id, fate);
        }
        self.settle(state, Vec::new());
    }

    /// Tells the senders of all that was under way on a link that has broken.
    pub(crate) fn link_broke(&self, hub: u64) {
        let mut state = self.state.lock();
        state.ledger.link_broke(hub);
        self.settle(state, Vec::new());
    }
}

fn send_receipt(receipts: &Receipts, receipt_id: u64, delivered: Option<bool>) {
    // A hub whose link has broken tells its client that the outcome is unknown.
    let _ = receipts.send(v1::RealtimeReceipt { receipt_id, delivered });
}
