//! The operator's desk: asks the hubs for moves, states of peers, comparisons and who is of the group, through any hub
//! that answers.
//!
//! Runs on a machine of its own on the simulated network. Never repeats an order that may have been taken, except for what is to
//! become of a peer, which does no harm.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures::StreamExt;
use hyper_util::rt::TokioIo;
use loop_proto::{
    content::ContentHash,
    v1::{
        self, ForumAccess, PeerState, admin_service_client::AdminServiceClient, command, from_leader,
        hub_service_client::HubServiceClient, to_leader, upload_content_request,
    },
};
use loop_raft_store::machine::settable::Settable;
use parking_lot::Mutex;
use prost::Message;
use tonic::{
    Code, Request, Status,
    transport::{Channel, Endpoint, Uri},
};
use tower::service_fn;

use super::{
    hosts::{ADMIN_TOKEN, GROUP_SECRET, JOIN_CODE, Roster, Tuning},
    ledger::Ledger,
    net::{GRPC_PORT, Net},
    trace::Trace,
    visitor::get,
};
use crate::invariants::{Invariants, Told};

/// How long an order may take at one hub.
const WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What an operator publishes: so many times the letter x, and where.
const FILE_BYTES: usize = 160 << 10;
const FILE_SHA256: &str = "ece332d5a8bd5bbbfbb24397d48d3ff24f1c5bb6e9aabed1f920c93763003450";
const FILE_PATH: &str = "/long.txt";

/// Something to ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// A forum's replica is to go from one peer to another.
    Move {
        /// The forum's id.
        forum: u32,
        /// Who holds it; 0: nobody goes, it is one replica more.
        from: u32,
        /// Who is to.
        to: u32,
    },
    /// What is to become of a peer.
    State(u32, PeerState),
    /// Compare a forum's replicas.
    Verify(u32),
    /// Tell who is of the group.
    Members,
    /// Tell which copies are live.
    LiveCopies,
    /// Take a hub out of the group, for ever.
    RemoveHub(u64),
    /// Say that the hubs' clocks are right.
    ConfirmClock,
    /// Publish a file, and look at it as a browser does.
    ShowFile,
    /// No order of an operator's: what a hub proposes that led until a moment ago, and does not know who has gone since.
    LetGo {
        /// The forum's id.
        forum: u32,
        /// Whose replica is to end.
        peer: u32,
    },
    /// Let this peer hold confined forums.
    Entrust(u32),
    /// Switch the archive on.
    Archive,
    /// Rotate the secrets of the state. The new ones follow from this number.
    Rotate(u8),
    /// Make the only join code of a run.
    MakeJoinCode,
    /// Make that code one for an archive-only peer.
    RestrictJoinCode,
    /// Name an owner of its own for this peer.
    Vouch(u32),
    /// Switch drafting on or off.
    Drafting(bool),
    /// Have what was deleted out of all files within so many milliseconds.
    EraseWithin(u64),
    /// Set the quota of this name.
    Quota(&'static str, u64),
    /// Let only the owner write in a forum, or everybody.
    Access {
        /// The forum's id.
        forum: u32,
        /// Which of the two.
        read_only: bool,
    },
    /// Take message ids out of use, as an import does.
    SetIdsApart {
        /// The first of them.
        first: u32,
        /// The last.
        last: u32,
    },
}

/// Orders that wait, and what became of those that were given. Clones share it.
#[derive(Clone)]
pub struct Desk(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    orders: VecDeque<Order>,
    busy: bool,
    /// Forums whose replicas were found equal since the last time that was asked.
    equal: BTreeSet<u32>,
    /// The group's hubs when that was last asked, each with whether it votes.
    members: Vec<(u64, bool)>,
    /// Hubs that are out of the group.
    removed: BTreeSet<u64>,
    /// How often it was ordered that something changes.
    changes: u64,
    /// What was told of live copies.
    told: Option<Told>,
    /// Forums that were ordered to move.
    moved: BTreeSet<u32>,
    /// What was ordered to become of peers, the last word about each.
    states: BTreeMap<u32, PeerState>,
    /// A browser has been shown what was published.
    has_shown_file: bool,
}

impl Desk {
    /// Nothing to do yet.
    pub fn new() -> Self {
        Self(Arc::default())
    }

    /// Gives an order.
    pub fn order(&self, order: Order) {
        let mut inner = self.0.lock();
        inner.changes += u64::from(!matches!(
            order,
            Order::Verify(_)
                | Order::Members
                | Order::LiveCopies
                | Order::Drafting(_)
                | Order::EraseWithin(_)
                | Order::Archive
                | Order::Rotate(_)
        ));
        match order {
            Order::Move { forum, .. } => {
                inner.moved.insert(forum);
            }
            Order::State(peer, state) => {
                inner.states.insert(peer, state);
            }
            _ => {}
        }
        inner.orders.push_back(order);
    }

    /// Gives an order once more if no hub could take it, and it is the last word about a peer: whoever empties one for a while
    /// sees to it that it is filled again.
    fn repeat(&self, order: Order, why: Code) {
        let mut inner = self.0.lock();
        let is_final = matches!(why, Code::NotFound | Code::InvalidArgument | Code::PermissionDenied);
        if matches!(order, Order::State(peer, state) if !is_final && inner.states.get(&peer) == Some(&state))
        {
            inner.orders.push_back(order);
        }
    }

    /// Whether a forum was ever ordered to move.
    pub fn has_moved(&self, forum: u32) -> bool {
        self.0.lock().moved.contains(&forum)
    }

    /// What was last ordered to become of a peer.
    pub fn state_of(&self, peer: u32) -> PeerState {
        self.0.lock().states.get(&peer).copied().unwrap_or(PeerState::Active)
    }

    /// How often it was ordered that something changes.
    pub fn orders(&self) -> u64 {
        self.0.lock().changes
    }

    /// Whether everything ordered has come to something.
    pub fn is_idle(&self) -> bool {
        let inner = self.0.lock();
        inner.orders.is_empty() && !inner.busy
    }

    /// Whether a forum's replicas were found equal since that was asked last.
    pub fn take_equal(&self, forum: u32) -> bool {
        self.0.lock().equal.remove(&forum)
    }

    /// Whether the group had such a hub when that was last asked.
    pub fn knows(&self, id: u64, votes: bool) -> bool {
        self.0.lock().members.contains(&(id, votes))
    }

    /// What was told of live copies since that was asked last.
    pub fn take_told(&self) -> Option<Told> {
        self.0.lock().told.take()
    }

    /// Whether a browser has been shown what was published.
    pub fn has_shown_file(&self) -> bool {
        self.0.lock().has_shown_file
    }

    /// Whether a hub was taken out of the group.
    pub fn is_removed(&self, hub: u64) -> bool {
        self.0.lock().removed.contains(&hub)
    }
}

/// The machine the operator sits at.
#[derive(Clone)]
pub struct Operator {
    /// Where orders come from.
    pub desk: Desk,
    /// Its way to the network.
    pub net: Net,
    /// The hubs there are.
    pub hubs: Roster,
    /// What happened.
    pub trace: Trace,
    /// What must hold.
    pub invariants: Invariants,
    /// What the hubs agreed on.
    pub ledger: Ledger,
    /// How the hubs are set up.
    pub tuning: Arc<Mutex<Tuning>>,
}

fn set_bound(name: &str, value: u64) -> Option<command::Body> {
    let bounds = vec![v1::BoundValue { bound: Settable::of_name(name)?.number, value }];
    Some(command::Body::SetBounds(v1::SetBounds { bounds, founding: false }))
}

fn archive_step(step: v1::archive_step::Step) -> command::Body {
    let step = v1::backup_step::Step::Archive(v1::ArchiveStep { step: Some(step) });
    command::Body::BackupStep(Box::new(v1::BackupStep { step: Some(step) }))
}

impl Operator {
    /// Carries out orders, one after the other, for ever.
    pub async fn sit(self) -> turmoil::Result {
        let mut clients: BTreeMap<String, AdminServiceClient<Channel>> = BTreeMap::new();
        for turn in 0.. {
            let order = {
                let mut inner = self.desk.0.lock();
                let order = inner.orders.pop_front();
                inner.busy = order.is_some();
                order
            };
            let Some(order) = order else {
                tokio::time::sleep(LOOK_EVERY).await;
                continue;
            };
            if let Some(body) = self.command_for(order) {
                self.propose_to_leader(order, body, turn as u64).await;
                continue;
            }
            let hubs = self.hubs.names();
            let name = &hubs[turn % hubs.len()];
            if !clients.contains_key(name) {
                clients.insert(name.clone(), AdminServiceClient::new(channel(&self.net, name)?));
            }
            let asked = tokio::time::timeout(WITHIN, self.carry_out(order, clients[name].clone()));
            match asked.await {
                Ok(Ok(what)) => self.trace.tell("operator", &format!("{order:?}: {what}")),
                Ok(Err(status)) => {
                    self.trace.tell("operator", &format!("{order:?}: no, {}", status.message()));
                    self.desk.repeat(order, status.code());
                    tokio::time::sleep(LOOK_EVERY).await;
                }
                Err(_) => {
                    self.trace.tell("operator", &format!("{order:?}: no answer"));
                    self.desk.repeat(order, Code::DeadlineExceeded);
                }
            }
        }
        Ok(())
    }

    async fn carry_out(&self, order: Order, mut hub: AdminServiceClient<Channel>) -> Result<String, Status> {
        match order {
            Order::Move { forum, from, to } => {
                let request = v1::MoveForumRequest {
                    forum_id: forum,
                    from_peer: from,
                    to_peer: to,
                    ..Default::default()
                };
                let reply = hub.move_forum(signed(request)).await?.into_inner();
                Ok(format!("invitation {}", reply.invitation_id))
            }
            Order::State(peer_id, state) => {
                let request = v1::ChangePeerStateRequest { peer_id, state: state.into() };
                hub.change_peer_state(signed(request)).await?;
                Ok("done".into())
            }
            Order::Verify(forum) => self.verify(forum, hub).await,
            Order::Members => {
                let reply = hub.status(signed(v1::StatusRequest {})).await?.into_inner();
                let members =
                    reply.hubs.iter().filter_map(|hub| Some((hub.node.as_ref()?.node_id, hub.voter)));
                let members: Vec<(u64, bool)> = members.collect();
                let told = format!("hubs and whether they vote {members:?}, leader {:?}", reply.leader);
                if reply.leader.is_some() {
                    self.desk.0.lock().members = members;
                }
                Ok(told)
            }
            Order::LiveCopies => self.live_copies(hub).await,
            Order::LetGo { .. }
            | Order::Entrust(_)
            | Order::Vouch(_)
            | Order::Drafting(_)
            | Order::EraseWithin(_)
            | Order::Quota(..)
            | Order::Archive
            | Order::Rotate(_)
            | Order::MakeJoinCode
            | Order::RestrictJoinCode
            | Order::Access { .. }
            | Order::SetIdsApart { .. } => Err(Status::not_found("no such forum")),
            Order::RemoveHub(node_id) => {
                match hub.remove_hub(signed(v1::RemoveHubRequest { node_id })).await {
                    Ok(_) => {}
                    // An answer that was lost: it is out already.
                    Err(status) if status.code() == Code::NotFound => {}
                    Err(status) => return Err(status),
                }
                self.desk.0.lock().removed.insert(node_id);
                Ok("done".into())
            }
            Order::ConfirmClock => {
                Ok(format!("{:?}", hub.clock(signed(v1::ClockRequest { confirm: true })).await?.get_ref()))
            }
            Order::ShowFile => self.show_file(hub).await,
        }
    }

    /// Until all of it is there, or whoever waits for this gives up.
    async fn show_file(&self, mut hub: AdminServiceClient<Channel>) -> Result<String, Status> {
        let sha256 = ContentHash::from_hex(FILE_SHA256).expect("a hash").to_bytes();
        let (path, size) = (FILE_PATH.to_owned(), FILE_BYTES as u64);
        let head = v1::UploadHead { path: path.clone(), sha256: sha256.clone(), size, ..Default::default() };
        let data = vec![b'x'; FILE_BYTES].into();
        let kinds = [upload_content_request::Kind::Head(head), upload_content_request::Kind::Data(data)];
        let pieces = futures::stream::iter(kinds.map(|kind| v1::UploadContentRequest { kind: Some(kind) }));
        let holders = hub.upload_content(signed(pieces)).await?.into_inner().holders;
        let entry = v1::ContentEntry { path, sha256, size, holders, ..Default::default() };
        hub.publish_content(signed(v1::PublishContentRequest { entries: vec![entry] })).await?;
        let at = self.hubs.names().swap_remove(0);
        loop {
            match get(&self.net, &at, FILE_PATH).await {
                Ok((200, body)) if body.len() == FILE_BYTES => break,
                _ => tokio::time::sleep(LOOK_EVERY).await,
            }
        }
        self.desk.0.lock().has_shown_file = true;
        Ok("a browser has it".into())
    }

    /// The command of an order that goes straight into the log.
    fn command_for(&self, order: Order) -> Option<command::Body> {
        Some(match order {
            // The replica ends if as many others as wanted are safe.
            Order::LetGo { forum, peer } => command::Body::RemoveReplica(v1::RemoveReplica {
                forum_id: forum,
                peer_id: peer,
                passed: self.ledger.newest(),
                others_min: self.tuning.lock().replicas,
                differs: false,
            }),
            Order::Entrust(peer_id) => command::Body::TrustPeer(v1::TrustPeer {
                peer_id,
                entrusted: Some(true),
                ..Default::default()
            }),
            Order::Archive => archive_step(v1::archive_step::Step::KeyId(super::hosts::recovery_key().id())),
            Order::Rotate(number) => v1::extension::Command::RotateSecrets(v1::RotateSecrets {
                seed: vec![number; 32].into(),
                scope: None,
            })
            .into_body(),
            Order::MakeJoinCode => command::Body::MakeJoinCode(v1::MakeJoinCode {
                code: loop_net::join_code::hash_of_token(JOIN_CODE.as_bytes())?.to_vec().into(),
                owner: "keeper".to_owned(),
                valid_ms: 3_600_000,
                uses: 1,
            }),
            Order::RestrictJoinCode => archive_step(v1::archive_step::Step::OnlyCode(1)),
            Order::Vouch(peer_id) => command::Body::TrustPeer(v1::TrustPeer {
                peer_id,
                owner: format!("owner-{peer_id}"),
                entrusted: None,
            }),
            Order::Drafting(is_on) => set_bound("drafting", is_on.into())?,
            Order::EraseWithin(ms) => set_bound("erase-within", ms)?,
            Order::Quota(name, value) => set_bound(name, value)?,
            Order::Access { forum, read_only } => {
                let mut row = self.ledger.first_row(forum)?;
                row.set_access(if read_only {
                    ForumAccess::PublicAdminWriteOnly
                } else {
                    ForumAccess::Public
                });
                let rows = vec![v1::Fact { kind: Some(v1::fact::Kind::ForumStored(row)) }];
                command::Body::StoreRows(v1::StoreRows { forum_id: forum, rows, newest_record: 0 })
            }
            Order::SetIdsApart { first, last } => command::Body::SetIdsApart(v1::SetIdsApart {
                message_first: first,
                message_last: last,
                ..Default::default()
            }),
            _ => return None,
        })
    }

    async fn propose_to_leader(&self, order: Order, body: command::Body, turn: u64) {
        let request_id = [turn.to_be_bytes(), u64::MAX.to_be_bytes()].concat().into();
        let command = v1::Command { request_id, at_ms: 0, body: Some(body) }.encode_to_vec();
        for hub in self.hubs.names() {
            let asked = tokio::time::timeout(WITHIN, self.propose(&hub, command.clone())).await;
            let Ok(Ok(Some(answer))) = asked else { continue };
            if !matches!(answer, from_leader::Kind::NotLeader(_)) {
                return self.trace.tell("operator", &format!("{order:?}: {answer:?}"));
            }
        }

        self.trace.tell("operator", &format!("{order:?}: no leader took it"));
        // A lost order would leave all volunteers with one owner, and then a full anchor rightly refuses posts.
        if matches!(order, Order::Vouch(_)) {
            self.desk.order(order);
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    async fn propose(&self, hub: &str, command: Vec<u8>) -> Result<Option<from_leader::Kind>, Status> {
        let kind = Some(to_leader::Kind::Command(command.into()));
        let ask = v1::ToLeader { seq: 1, kind, vote: None };
        // The stream ends with this function, and so does the connection: a hub takes only so many from one address.
        let (_open, ended) = tokio::sync::oneshot::channel::<()>();
        let said = futures::stream::iter([ask]).chain(futures::stream::pending().take_until(ended));
        let mut request = Request::new(said);
        let secret = GROUP_SECRET.parse().expect("a secret of letters");
        request.metadata_mut().insert("loop-group-secret", secret);
        let channel = channel(&self.net, hub).map_err(|error| Status::unavailable(error.to_string()))?;
        let mut answers = HubServiceClient::new(channel).propose(request).await?.into_inner();
        Ok(answers.message().await?.and_then(|answer| answer.kind))
    }

    async fn live_copies(&self, mut hub: AdminServiceClient<Channel>) -> Result<String, Status> {
        let health = hub.status(signed(v1::StatusRequest {})).await?.into_inner().health.unwrap_or_default();
        let all = v1::ListForumsRequest { limit: 1000, ..Default::default() };
        let forums = hub.list_forums(signed(all)).await?.into_inner().forums;
        let live = forums.into_iter().map(|forum| (forum.forum_id, forum.live.into_iter().collect()));
        let told = Told {
            live: live.collect(),
            without: health.forums_without_live_copy,
            with_one: health.forums_with_one_live_copy,
            seen: BTreeMap::new(),
        };
        let what = format!("{} forums without a live copy, {} with one", told.without, told.with_one);
        self.desk.0.lock().told = Some(told);
        Ok(what)
    }

    async fn verify(&self, forum: u32, mut hub: AdminServiceClient<Channel>) -> Result<String, Status> {
        let request = v1::VerifyForumRequest { forum_id: forum, ..Default::default() };
        let reply = hub.verify_forum(signed(request)).await?.into_inner();
        let told = reply.replicas.iter().filter(|replica| replica.digest.len() == 32);
        let mut digests: Vec<&[u8]> = told.map(|replica| &replica.digest[..]).collect();
        let count = digests.len();
        digests.dedup();
        if digests.len() > 1 {
            let what = format!("forum {forum}: digests differ at record {}", reply.record_id);
            self.invariants.broken("replicas agree", what);
        }
        // Of whoever is away nothing can be told.
        let silent = reply.replicas.iter().any(|replica| replica.connected && replica.digest.len() != 32);
        if !silent && count > 0 {
            self.desk.0.lock().equal.insert(forum);
        }
        Ok(format!("{count} of {} replicas told", reply.replicas.len()))
    }
}

/// The request with what shows that an operator sends it.
pub(super) fn signed<T>(request: T) -> Request<T> {
    let mut request = Request::new(request);
    let token = format!("Bearer {ADMIN_TOKEN}").parse().expect("a token of letters");
    request.metadata_mut().insert("authorization", token);
    request
}

pub(super) fn channel(net: &Net, hub: &str) -> Result<Channel, tonic::transport::Error> {
    let net = net.clone();
    let endpoint = Endpoint::from_shared(format!("http://{hub}:{GRPC_PORT}"))?
        .connect_timeout(Duration::from_secs(1))
        .http2_keep_alive_interval(Duration::from_secs(2))
        .keep_alive_timeout(Duration::from_secs(2));
    Ok(endpoint.connect_with_connector_lazy(service_fn(move |uri: Uri| {
        let net = net.clone();
        async move {
            let authority = uri.authority().map(ToString::to_string).unwrap_or_default();
            net.dial(&authority).await.map(TokioIo::new)
        }
    })))
}
