//! Servers of node-multi-server-chat that are members of the mesh, as they speak on their own links to this gateway.

use std::slice::from_ref;

use loop_proto::v1;

use super::{Realtime, Roster, State};
use crate::{
    core::{
        classic::{Envelope, Update, bounce, number},
        message::Message,
        name::UserName,
        packet::event_for_client,
        receipt::Refusal,
        users::{Change, ConnectionId},
    },
    lines,
    measure::{self, Dropped},
    reply_to::ReplyTo,
};

impl Realtime {
    /// One of them says who is connected to it.
    pub(crate) fn heard_server(&self, id: ConnectionId, json: &str) {
        let update = Update::read(json);
        let at = |update: &Update| self.settings.classic.iter().position(|server| server.id == update.server);
        let Some((update, at)) = update.and_then(|update| at(&update).map(|at| (update, at))) else {
            return measure::dropped(Dropped::Malformed);
        };
        let mut state = self.state.lock();
        // A session that ended meanwhile must not come to be a server: its users would stay.
        if state.sessions.get(id).is_none() {
            return;
        }
        // It counts as a client that has said its name.
        state.sessions.set_named(id, true);
        let State { users, servers, .. } = &mut *state;
        let is_new = !servers.contains_key(&id);
        let (server, version) = servers.entry(id).or_insert((number(at), 0));
        let mut hear = |whole, users_there| {
            let from_version = *version;
            *version += 1;
            let (boot, to_version, more) = (id.0, *version, false);
            let news = v1::RealtimeUsers { boot, from_version, to_version, whole, more, users: users_there };
            lines::heard(&update.server, *server, &news, users);
            users.heard(*server, news)
        };
        // One that begins without a list had no users when it connected.
        let began = if is_new && !update.whole { hear(true, Vec::new()) } else { None };
        let change =
            hear(update.whole, update.users).map(|change| change.max(began.unwrap_or(Change::Nothing)));
        self.changed(&mut state, Roster::Open, change.unwrap_or(Change::Nothing));
        if change.is_none() {
            // It has connected another time since, and only there it has told all.
            self.settle(state, vec![id]);
        }
    }

    /// One of them passes on a message of one of its clients.
    pub(crate) fn message_from_server(&self, connection: ConnectionId, json: &str) {
        let envelope = serde_json::from_str(json).ok().and_then(|Envelope { from, to, error }| {
            Some((UserName::of_json(from)?, UserName::of_json(to)?, error))
        });
        let Some((from, to, error)) = envelope else { return measure::dropped(Dropped::Malformed) };
        let message = Message::parse_forwarded(json);

        let state = self.state.lock();
        let message = match message {
            Ok(message) => message,
            Err(rejection) => {
                measure::dropped(rejection.into());
                return self.bounce(&state, connection, [&from, &to], &rejection.into());
            }
        };
        let audience = state.users.audience(from_ref(&from), from_ref(&to), true);
        if let Some(error) = error
            && self.settings.classic.iter().any(|server| server.id == from.as_str())
        {
            // That server is a hub too, and this is its bounce.
            return self.tell_all(state, &audience.recipients, &event_for_client("error", error.get()));
        }
        drop(state);

        let is_only_a_copy = audience.recipients.is_empty() && !audience.copies.is_empty();
        let reply_to =
            if is_only_a_copy { ReplyTo::Nobody } else { ReplyTo::Server { connection, from, to } };
        self.deliver_forwarded(message, reply_to);
    }

    /// Tells the sender of a message that came on this connection why it has failed. `names` are the sender and the recipient.
    pub(super) fn bounce(
        &self,
        state: &State,
        connection: ConnectionId,
        names: [&UserName; 2],
        refusal: &Refusal,
    ) {
        // A server that has never named a user has nobody to tell.
        let Some(&(server, _)) = state.servers.get(&connection) else { return };
        let event = bounce(&self.called(self.settings.own_hub), names, refusal);
        self.count_forwarding(server, self.classic.send(server, event, None));
    }

    /// A connection has ended that may have been one of theirs.
    pub(super) fn server_left(&self, state: &mut State, id: ConnectionId) {
        let Some((server, _)) = state.servers.remove(&id) else { return };
        let is_here = state.servers.values().any(|(other, _)| *other == server);
        if !is_here && state.users.lost(server, self.now()) {
            self.care.notify_one();
        }
    }
}
