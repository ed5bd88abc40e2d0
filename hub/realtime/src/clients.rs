//! What Socket.IO clients say, packet by packet. Called by Engine.IO while it reads, so that nothing overtakes anything.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use engineioxide::{DisconnectReason, Socket, Str, handler::EngineIoHandler};
use serde_json::{json, value::RawValue};

use crate::{
    core::{
        name::UserName,
        packet::{DEFAULT, Malformed, Packet, binary_event_namespace, is_for, no_such_namespace, refusal},
        receipt::{Asker, Refusal, callback_number},
        rejection::Rejection,
        site,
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
        if let Some(of_websocket) = client.req_parts.extensions.get::<Arc<Tag>>() {
            let _ = of_websocket.0.set(id);
        }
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
        let binary = binary_event_namespace(&text);
        let is_for_it = |namespace| binary == Some(namespace) || is_for(namespace, &text);
        let namespace = match () {
            () if !self.are_servers && is_for_it(site::NAMESPACE) => site::NAMESPACE,
            () if is_for_it(storm::NAMESPACE) => storm::NAMESPACE,
            () => DEFAULT,
        };
        let asker = Asker { id, namespace, callback: callback_number(&text) };
        if !self.are_servers && namespace != site::NAMESPACE && self.keeps_out(id, &client, &text) {
            return;
        }
        if binary == Some(namespace) {
            return self.realtime.reject(asker, Rejection::Binary);
        }
        let heard = match (namespace, self.realtime.storms()) {
            (site::NAMESPACE, _) => self.hear_in_site(asker, &client, &text),
            (storm::NAMESPACE, Some(storms)) => Packet::read_in(storm::NAMESPACE, &text)
                .map(|packet| self.hear_in_storms(storms, id, &client, packet)),
            _ => Packet::read(&text).map(|packet| self.hear(asker, &client, packet)),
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
    /// Whether a packet outside sites is not heard, because the open mode is closed or its connection belongs to a site.
    fn keeps_out(&self, id: ConnectionId, client: &Client, packet: &str) -> bool {
        let is_open = self.realtime.is_open_for(&client.req_parts.extensions);
        let entered = packet.starts_with('0').then(|| match Packet::read(packet) {
            Ok(Packet::ConnectElsewhere(namespace)) => namespace,
            _ => DEFAULT,
        });
        match entered {
            // In the open mode, anybody could take the name of its recipient.
            Some(DEFAULT) if site::credentials(packet).is_ok() => {
                let why = "a site's token is for the namespace /site: add /site to the hub's address";
                self.realtime.tell(id, &Refusal::new("invalid_auth", why).connect_error(DEFAULT));
            }
            Some(namespace) if !is_open => {
                let why =
                    "Socket.IO is closed on this server, except for users of a site, in the namespace /site";
                self.realtime.tell(id, &Refusal::new("closed", why).connect_error(namespace));
            }
            Some(namespace) if self.realtime.is_in_site(id) => {
                self.realtime.tell(id, &site::connection_in_use().connect_error(namespace));
            }
            None if !is_open => sessions::close(client),
            _ => return false,
        }
        true
    }

    fn hear_in_site(&self, asker: Asker, client: &Client, packet: &str) -> Result<(), Malformed> {
        let (realtime, id) = (&self.realtime, asker.id);
        match (Packet::read_in(site::NAMESPACE, packet)?, realtime.person(id)) {
            // These would have to put the token into the address, and so into the logs of proxies.
            (Packet::Connect, _) if sessions::engine3(client) => {
                let why = "sites need a Socket.IO client 3.x or 4.x";
                realtime.tell(id, &refusal(site::NAMESPACE, why, true));
            }
            (Packet::Connect, _) => realtime.sign_on(id, client.clone(), packet),
            (Packet::Disconnect, Some(_)) => _ = realtime.leaves_site(id),
            // Its sign-on may still succeed.
            (Packet::Disconnect, None) => sessions::close(client),
            (Packet::Event(name, argument), Some(person)) => match name.as_str() {
                "im" => realtime.send_in_site(asker, client, &person, argument.map_or("null", RawValue::get)),
                "identify" => {
                    realtime.answer(asker, &json!({"name": person.name(), "id": person.id}).to_string())
                }
                _ => realtime
                    .refuse(asker, Refusal::new("unknown_event", "a site has the events im and identify")),
            },
            (Packet::Event(..), None) => {
                realtime.refuse(asker, Refusal::new("not_signed_on", "this connection is in no site"));
            }
            (Packet::ConnectElsewhere(_) | Packet::Other, _) => measure::dropped(Dropped::Malformed),
        }
        Ok(())
    }

    fn hear(&self, asker: Asker, client: &Client, packet: Packet<'_>) {
        let id = asker.id;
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
                self.event(asker, client, &name, argument)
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
    fn event(&self, asker: Asker, client: &Client, name: &str, argument: Option<&RawValue>) {
        match (name, argument) {
            ("update_peer", Some(update)) if self.are_servers => {
                self.realtime.heard_server(asker.id, update.get());
            }
            ("im", Some(message)) if self.are_servers => {
                self.realtime.message_from_server(asker.id, message.get());
            }
            _ if self.are_servers => measure::dropped(Dropped::Malformed),
            ("identify", name) => match name.and_then(UserName::of_json) {
                Some(name) => self.realtime.identify(asker, name),
                None => self.realtime.reject(asker, Rejection::of_name(name)),
            },
            ("im", message) => {
                self.realtime.send(asker, sessions::address(client), message.map_or("null", RawValue::get))
            }
            ("follow_users", _) => {
                self.realtime.follows_users(asker.id);
                self.realtime.answer(asker, "{}");
            }
            _ => {
                measure::dropped(Dropped::Malformed);
                let why = "the events are identify, im and follow_users";
                self.realtime.answer(asker, &Refusal::new("unknown_event", why).outcome());
            }
        }
    }
}
