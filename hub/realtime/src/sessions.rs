//! The sessions of this gateway's clients. Knows how one is written to; never who is in it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::IpAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use engineioxide::{DisconnectReason, ProtocolVersion, Socket, TransportType};

use crate::core::users::ConnectionId;

/// What engineioxide keeps for us with each session.
#[derive(Debug, Default)]
pub struct Tag(pub OnceLock<ConnectionId>);

impl Tag {
    /// A tag for a transport, which is empty if its session has yet to begin.
    pub fn shared(id: Option<ConnectionId>) -> Arc<Self> {
        Arc::new(Self(id.map(OnceLock::from).unwrap_or_default()))
    }
}

/// The origin of the page that has begun a session.
#[derive(Clone)]
pub struct Origin(pub String);

/// One session's way to its client.
pub type Client = Arc<Socket<Tag>>;

/// A session.
#[derive(Debug)]
pub struct Session {
    /// The way to its client.
    pub client: Client,
    /// Whether it has entered the default namespace: at once for clients 1.x and 2.x, when they say so for others.
    pub entered: bool,
    /// Whether it has entered another one.
    pub elsewhere: bool,
    /// Whether it has signed on to a site, or is doing so. Then it is in no other namespace, whose lists would replace the site's.
    pub in_site: bool,
    /// When it last left a site; before that, when it began.
    pub outside_since: Duration,
    /// Whether it is told who comes and goes, in the place of whole lists.
    pub follows: bool,
    /// When it began, since the gateway did.
    pub began: Duration,
    /// How many packets were queued for it.
    pub packets: u64,
    /// Whether a packet did not fit into its last polling answer. Engine.IO keeps that packet where a WebSocket does not look.
    pub holds_back: bool,
    /// Whether it has begun to change from polling to a WebSocket.
    pub has_begun_upgrade: bool,
}

impl Session {
    /// Whether it is between polling and a WebSocket.
    pub fn is_upgrading(&self) -> bool {
        self.has_begun_upgrade && !is_websocket(&self.client)
    }

    const fn is_in_use(&self) -> bool {
        self.entered || self.elsewhere || self.in_site
    }

    /// Whether it has no place on a server that is closed outside sites. A client has `patience` to sign on, or to read why it was put out.
    fn is_outsider(&self, now: Duration, patience: Duration) -> bool {
        let is_idle = now >= self.outside_since + patience;
        address(&self.client).is_some() && !self.in_site && (self.is_in_use() || is_idle)
    }
}

/// All sessions.
#[derive(Debug, Default)]
pub struct Sessions {
    all: BTreeMap<ConnectionId, Session>,
    /// Those that had not entered when they began, in that order.
    entering: VecDeque<(Duration, ConnectionId)>,
    /// Those in which nobody has said a name.
    unnamed: BTreeSet<ConnectionId>,
    /// The sessions that began by polling, by Engine.IO's ids. Only these get further requests.
    sids: BTreeMap<String, ConnectionId>,
    /// These sessions are in no site.
    outside: BTreeSet<ConnectionId>,
    /// These sessions had no WebSocket when they were last counted.
    polling: BTreeSet<ConnectionId>,
    /// The numbers of sessions of Engine.IO 3 and 4.
    by_engine: [usize; 2],
    next: u64,
}

impl Sessions {
    /// How many there are.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// A session has begun.
    pub fn add(&mut self, client: Client, now: Duration) -> ConnectionId {
        self.next += 1;
        let id = ConnectionId(self.next);
        let entered = engine3(&client);
        if !entered {
            self.entering.push_back((now, id));
        }
        if !is_websocket(&client) {
            self.sids.insert(client.id.to_string(), id);
            self.polling.insert(id);
        }
        self.outside.insert(id);
        self.by_engine[usize::from(!engine3(&client))] += 1;
        let (elsewhere, in_site, follows) = (false, false, false);
        self.all.insert(
            id,
            Session {
                client,
                entered,
                elsewhere,
                in_site,
                outside_since: now,
                follows,
                began: now,
                packets: 0,
                holds_back: false,
                has_begun_upgrade: false,
            },
        );
        self.unnamed.insert(id);
        id
    }

    /// A session has ended, or is to end.
    pub fn remove(&mut self, id: ConnectionId) -> Option<Client> {
        self.unnamed.remove(&id);
        let client = self.all.remove(&id)?.client;
        self.outside.remove(&id);
        self.polling.remove(&id);
        self.by_engine[usize::from(!engine3(&client))] -= 1;
        self.sids.remove(&client.id.to_string());
        Some(client)
    }

    /// A session has a name now, or has it no more.
    pub fn set_named(&mut self, id: ConnectionId, is_named: bool) {
        if is_named {
            self.unnamed.remove(&id);
        } else if self.all.contains_key(&id) {
            self.unnamed.insert(id);
        }
    }

    /// The oldest one in which nobody has said a name.
    pub fn oldest_unnamed(&self) -> Option<ConnectionId> {
        self.unnamed.first().copied()
    }

    /// A session, while there is one.
    pub fn get(&self, id: ConnectionId) -> Option<&Session> {
        self.all.get(&id)
    }

    /// The same, to change it.
    pub fn get_mut(&mut self, id: ConnectionId) -> Option<&mut Session> {
        self.all.get_mut(&id)
    }

    /// The session that a request names.
    pub fn by_sid(&self, sid: &str) -> Option<ConnectionId> {
        self.sids.get(sid).copied()
    }

    /// A session enters the default namespace, or leaves it. Whether it was in there before.
    pub fn set_entered(&mut self, id: ConnectionId, entered: bool) -> bool {
        self.all.get_mut(&id).is_some_and(|session| std::mem::replace(&mut session.entered, entered))
    }

    /// A session enters another namespace. Whether there is one.
    pub fn set_elsewhere(&mut self, id: ConnectionId) -> bool {
        let Some(session) = self.all.get_mut(&id) else { return false };
        session.elsewhere = true;
        true
    }

    /// A session begins to sign on. `false`: it is in a namespace already.
    pub fn enter_site(&mut self, id: ConnectionId) -> bool {
        let session = self.all.get_mut(&id).filter(|session| !session.is_in_use());
        let Some(session) = session else { return false };
        session.in_site = true;
        self.outside.remove(&id);
        true
    }

    /// A session was refused, or leaves its site at this time.
    pub fn leave_site(&mut self, id: ConnectionId, at: Option<Duration>) {
        if let Some(session) = self.all.get_mut(&id) {
            (session.in_site, session.outside_since) = (false, at.unwrap_or(session.outside_since));
            self.outside.insert(id);
        }
    }

    /// A session wants to be told who comes and goes. Whether that is new.
    pub fn set_follows(&mut self, id: ConnectionId) -> bool {
        self.all.get_mut(&id).is_some_and(|session| !std::mem::replace(&mut session.follows, true))
    }

    /// Those that should have entered long ago.
    pub fn overdue(&mut self, now: Duration, within: Duration) -> Vec<Client> {
        let mut overdue = Vec::new();
        while let Some((began, id)) = self.entering.front().copied() {
            let session = self.all.get(&id).filter(|session| !session.is_in_use());
            if session.is_some() && now < began + within {
                break;
            }
            overdue.extend(session.map(|session| session.client.clone()));
            self.entering.pop_front();
        }
        overdue
    }

    /// All of them, in the order in which they began.
    pub fn iter(&self) -> impl Iterator<Item = (ConnectionId, &Session)> {
        self.all.iter().map(|(id, session)| (*id, session))
    }

    /// Returns the clients that have no place on a server that is closed outside sites.
    pub fn outsiders(&self, now: Duration, patience: Duration) -> Vec<Client> {
        let outside = self.outside.iter().map(|id| &self.all[id]);
        outside
            .filter(|session| session.is_outsider(now, patience))
            .map(|session| session.client.clone())
            .collect()
    }

    /// Counts the sessions by protocol and transport. Only one that polls can have changed its transport.
    pub fn counts(&mut self) -> [[usize; 2]; 2] {
        self.polling.retain(|id| !is_websocket(&self.all[id].client));
        let mut counts = self.by_engine.map(|all| [0, all]);
        for id in &self.polling {
            let [polling, websockets] = &mut counts[usize::from(!engine3(&self.all[id].client))];
            *polling += 1;
            *websockets -= 1;
        }
        counts
    }
}

/// Whether a client is of generation 1.x or 2.x.
pub fn engine3(client: &Client) -> bool {
    client.protocol == ProtocolVersion::V3
}

/// Whether a client has a WebSocket by now.
pub fn is_websocket(client: &Client) -> bool {
    client.transport_type() == TransportType::Websocket
}

/// The address from which a client began its session. Servers of the mesh have none.
pub fn address(client: &Client) -> Option<IpAddr> {
    client.req_parts.extensions.get().copied()
}

/// The origin of a client's page. Programs have none.
pub fn origin(client: &Client) -> Option<&str> {
    client.req_parts.extensions.get().map(|Origin(origin)| origin.as_str())
}

/// Ends a session.
pub fn close(client: &Client) {
    client.close(DisconnectReason::ClosingServer);
}
