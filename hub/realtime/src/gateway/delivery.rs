//! Hands a direct message to clients and to other hubs, and enters it in the ledger.

use std::{net::IpAddr, slice::from_ref};

use loop_proto::{overload::Resource, v1};
use parking_lot::MutexGuard;

use super::{Realtime, Roster, State};
use crate::{
    core::{
        classic::place,
        ledger::Departure,
        message::Message,
        name::UserName,
        packet::event_for_client,
        receipt::{Asker, Fate},
        unread::{EACH_BYTES_MAX, WITH_RESERVE_BYTES_MAX},
        users::Audience,
    },
    lines,
    measure::{self, Way},
    reply_to::{Receipts, ReplyTo},
};

impl Realtime {
    /// A client sends a message.
    pub(crate) fn send(&self, asker: Asker, from: Option<IpAddr>, json: &str) {
        match self.check_rate(from).map(|()| Message::parse(json)) {
            Ok(Ok(message)) => {
                measure::message(Way::FromClient, 1);
                self.deliver(&message, ReplyTo::Client { asker, to: message.to.clone() });
            }
            Ok(Err(rejection)) => self.reject(asker, rejection),
            Err(refusal) => self.refuse(asker, refusal),
        }
    }

    /// A hub passes on a message of one of its clients.
    pub fn message_from_hub(&self, message: &v1::RealtimeMessage, receipts: &Receipts) {
        let reply_to = ReplyTo::hub(receipts, message.receipt_id);
        match Message::parse_forwarded(&message.json) {
            Ok(message) => self.deliver_forwarded(message, reply_to),
            Err(rejection) => {
                measure::dropped(rejection.into());
                Self::turn_back(&reply_to);
            }
        }
    }

    pub(super) fn deliver_forwarded(&self, mut message: Message, reply_to: ReplyTo) {
        measure::message(Way::FromHub, 1);
        // It is never passed on again, whatever it says of itself.
        message.forwarded = true;
        self.deliver(&message, reply_to);
    }

    fn deliver(&self, message: &Message, reply_to: ReplyTo) {
        let event = message.event();
        let users = [&message.from, &message.to];
        let mut state = self.state.lock();
        lines::message(message, &state.users);
        if !message.forwarded {
            state.missed[Roster::Open as usize].note_message(users);
        }
        let audience =
            state.users.audience(from_ref(&message.from), from_ref(&message.to), message.forwarded);
        let receipt_id = self.hand_over(state, &audience, &event, reply_to);
        if audience.hubs.is_empty() {
            return;
        }

        // A client is heard one packet at a time, so this needs no lock to keep its order.
        let json = message.forwarded_json();
        for hub in audience.hubs {
            tracing::trace!(target: "classic", "Forwarding to peer: {}...", self.called(hub));
            let is_sent = match place(hub) {
                Some(_) => self.classic.send(hub, event_for_client("im", &json), Some(receipt_id)),
                None => self.forward.forward(hub, v1::RealtimeMessage { json: json.clone(), receipt_id }),
            };
            self.note_forwarding(hub, receipt_id, is_sent, Roster::Open, users);
        }
    }

    /// Queues a message for its audience on this hub. Returns its id in the ledger, with which it must go to the audience's hubs.
    ///
    /// A client that has no room for it is disconnected, unless the sender learns of the loss. So no gap goes unnoticed.
    pub(super) fn hand_over(
        &self,
        mut state: MutexGuard<'_, State>,
        audience: &Audience,
        event: &str,
        reply_to: ReplyTo,
    ) -> u64 {
        let sender = reply_to.connection();
        let mut clients = Vec::new();
        let mut missed = Vec::new();
        for &id in audience.recipients.iter().chain(&audience.copies) {
            let limit = if sender == Some(id) { WITH_RESERVE_BYTES_MAX } else { EACH_BYTES_MAX };
            match self.send_to(&mut state, id, event, limit) {
                Some(packet) => clients.push((id, packet)),
                None => missed.push(id),
            }
        }
        measure::message(Way::ToClient, clients.len() as u64);

        let (clients, mut copies): (Vec<_>, Vec<_>) =
            clients.into_iter().partition(|(id, _)| audience.recipients.contains(id));
        copies.retain(|(id, _)| sender != Some(*id));
        let is_sender_told =
            clients.is_empty() && !audience.is_elsewhere && !matches!(reply_to, ReplyTo::Nobody);
        if is_sender_told {
            missed.retain(|id| audience.copies.contains(id));
        }

        if state.ledger.is_overloaded() {
            self.count_refusal(Resource::RealtimeMessages);
        }
        let departure = Departure {
            has_callback: reply_to.has_callback(),
            reply_to,
            sender,
            bytes: event.len(),
            is_online: audience.is_elsewhere || !audience.recipients.is_empty(),
            clients: &clients,
            copies: &copies,
            hubs: &audience.hubs,
            copy_hubs: &audience.copy_hubs,
        };
        let id = state.ledger.add(departure, self.now());
        self.settle(state, missed);
        id
    }

    /// Notes whether the link to a hub has taken a message between these users.
    pub(super) fn note_forwarding(
        &self,
        hub: u64,
        id: u64,
        is_sent: bool,
        roster: Roster,
        users: [&UserName; 2],
    ) {
        self.count_forwarding(hub, is_sent);
        if !is_sent {
            self.state.lock().missed[roster as usize].note_loss(hub, users.map(UserName::clone));
            self.report(hub, &[id], Some(Fate::Unreachable));
        }
    }

    /// A link that is open and does not take a message is full.
    pub(super) fn count_forwarding(&self, hub: u64, is_sent: bool) {
        if !measure::passed_on(is_sent) && (self.classic.is_open(hub) || self.forward.is_linked(hub)) {
            self.count_refusal(Resource::RealtimeMessages);
        }
    }
}
