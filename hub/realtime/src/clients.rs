//! What Socket.IO clients say, packet by packet. Called by Engine.IO while it reads, so that nothing overtakes anything.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use engineioxide::{DisconnectReason, Socket, Str, handler::EngineIoHandler};
use loop_proto::v1;
use serde_json::value::RawValue;

use crate::{
    core::{
        name::UserName,
        packet::{DEFAULT, Malformed, Packet, binary_event_namespace, is_for, no_such_namespace, refusal},
        rejection::Rejection,
        storm::{self, messages::Said},
        users::ConnectionId,
    },
    gateway::Realtime,
    measure::{self, Dropped},
    sessions::{self, Client, Tag},
    storms::Storms,
};

/// Hears clients.
pub struct Clients {
    /// What they are clients of.
    pub realtime: Arc<Realtime>,
    /// Whether they are servers of the original, which are members of the mesh.
    pub are_servers: bool,
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Clients")
    }
}

impl EngineIoHandler for Clients {
    type Data = Tag;

    fn on_connect(self: Arc<Self>, client: Arc<Socket<Tag>>) {
        // Asked before by the door; what came in between is too much.
        if !self.realtime.make_room() {
            return sessions::close(&client);
        }
        let id = self.realtime.began(client.clone());
        // This is called once for each session.
        let _ = client.data.0.set(id);
        if sessions::engine3(&client) {
            // Clients 1.x and 2.x are in the default namespace unasked.
            self.realtime.tell(id, "0");
        }
        if self.are_servers {
            self.realtime.classic().came();
        }
    }

    fn on_disconnect(&self, client: Arc<Socket<Tag>>, _: DisconnectReason) {
        if let Some(id) = client.data.0.get() {
            self.realtime.ended(*id);
        }
    }

    fn on_message(self: &Arc<Self>, text: Str, client: Arc<Socket<Tag>>) {
        let Some(id) = client.data.0.get().copied() else { return };
        if !self.are_servers && !self.realtime.is_open() {
            return sessions::close(&client);
        }
        if let Some(namespace @ (DEFAULT | storm::NAMESPACE)) = binary_event_namespace(&text) {
            return self.realtime.reject(id, namespace, Rejection::Binary);
        }
        let storms = self.realtime.storms().filter(|_| is_for(storm::NAMESPACE, &text));
        let heard = match storms {
            Some(storms) => Packet::read_in(storm::NAMESPACE, &text)
                .map(|packet| self.hear_in_storms(storms, id, &client, packet)),
            None => Packet::read(&text).map(|packet| self.hear(id, &client, packet)),
        };
        if let Err(Malformed) = heard {
            measure::dropped(Dropped::Malformed);
            client.close(DisconnectReason::PacketParsingError);
        }
    }

    fn on_binary(self: &Arc<Self>, _: Bytes, _: Arc<Socket<Tag>>) {
        // The event that announced it has been rejected.
        measure::dropped(Dropped::Malformed);
    }
}

impl Clients {
    fn hear(&self, id: ConnectionId, client: &Client, packet: Packet<'_>) {
        match packet {
            Packet::Connect => {
                if self.realtime.enters(id) && !sessions::engine3(client) {
                    self.realtime.tell(id, &format!("0{{\"sid\":\"{}\"}}", client.id));
                }
            }
            Packet::ConnectElsewhere(namespace) => {
                self.realtime.tell(id, &no_such_namespace(namespace, sessions::engine3(client)));
            }
            Packet::Disconnect => self.realtime.leaves(id),
            Packet::Event(name, argument) if self.realtime.has_entered(id) => {
                self.event(id, client, &name, argument)
            }
            Packet::Event(..) | Packet::Other => measure::dropped(Dropped::Malformed),
        }
    }

    fn hear_in_storms(&self, storms: &Storms, id: ConnectionId, client: &Client, packet: Packet<'_>) {
        match packet {
            // Who they are to monitors cannot be said here: Engine.IO names them.
            Packet::Connect if sessions::engine3(client) => {
                let why = "storms need a Socket.IO client 3.x or 4.x";
                self.realtime.tell(id, &refusal(storm::NAMESPACE, why, true));
            }
            Packet::Connect => {
                if let Some(told) = self.realtime.enters_storms(id) {
                    self.realtime.tell(id, &told);
                }
            }
            Packet::Disconnect => storms.leave(id),
            Packet::Event(name, argument) => {
                let said = Said::read(&name, argument.map(RawValue::get));
                if !said.is_some_and(|said| storms.hear(id, said)) {
                    measure::dropped(Dropped::Malformed);
                }
            }
            Packet::ConnectElsewhere(_) | Packet::Other => measure::dropped(Dropped::Malformed),
        }
    }

    /// `update_peer` is no event of clients: anybody could say who is there.
    fn event(&self, id: ConnectionId, client: &Client, name: &str, argument: Option<&RawValue>) {
        match (name, argument) {
            ("update_peer", Some(update)) if self.are_servers => {
                self.realtime.heard_server(id, update.get());
            }
            ("im", Some(message)) if self.are_servers => {
                self.realtime.heard_message(v1::RealtimeMessage { json: message.get().to_owned() });
            }
            _ if self.are_servers => measure::dropped(Dropped::Malformed),
            ("identify", name) => match name.and_then(UserName::of_json) {
                Some(name) => self.realtime.identify(id, name),
                None => self.realtime.reject(id, DEFAULT, Rejection::of_name(name)),
            },
            ("im", message) => {
                self.realtime.send(id, sessions::address(client), message.map_or("null", RawValue::get))
            }
            ("follow_users", _) => self.realtime.follows_users(id),
            _ => measure::dropped(Dropped::Malformed),
        }
    }
}
