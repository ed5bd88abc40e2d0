//! A node of the hub group's Raft: openraft on this log, this machine and one way to reach the other hubs.
//!
//! Owns what openraft asks of a network, said once. Never knows addresses or sockets: those are [`Transport`]'s. It is
//! no type parameter, so that openraft is compiled for one node, here, whoever starts it.

use std::{
    future::Future,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{
    Stream, StreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use openraft::{
    Config, OptionalSend, Raft,
    errors::{ReplicationClosed, StreamingError, Unreachable},
    network::{
        Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
        RaftNetworkFactory,
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout, timeout_at},
};

use crate::{
    adapter::{Snapshot, SnapshotData, StateMachine},
    log_store::LogStore,
    raft_types::{HubNode, HubRaft, Vote},
};

/// A handle to this hub's Raft node.
pub type HubRaftNode = Raft<HubRaft, StateMachine>;

/// Why another hub gave no answer.
pub type RpcError = openraft::errors::RPCError<HubRaft>;
/// One call to another hub.
pub type Call<T> = BoxFuture<'static, Result<T, RpcError>>;
/// Entries for a follower.
pub type Append = openraft::raft::AppendEntriesRequest<HubRaft>;
/// What a follower says to an append.
pub type Appended = openraft::raft::AppendResult<HubRaft>;
/// Appends on their way. A type of its own: the compiler cannot tell of a future that holds a boxed stream that it may
/// change threads.
pub struct Appends(BoxStream<'static, Append>);
/// Answers to appends, in their order.
pub type Replies = BoxStream<'static, Result<Appended, RpcError>>;
/// A candidate's request.
pub type VoteRequest = openraft::raft::VoteRequest<HubRaft>;
/// A voter's answer.
pub type VoteResponse = openraft::raft::VoteResponse<HubRaft>;
/// What a follower says to a snapshot.
pub type Installed = openraft::raft::SnapshotResponse<HubRaft>;
/// A leader's request that another hub take over.
pub type Transfer = openraft::raft::TransferLeaderRequest<HubRaft>;
/// What that hub says.
pub type Transferred = openraft::raft::TransferLeaderResponse<HubRaft>;

/// How long a hub that cannot be reached is left alone.
const BACKOFF: Duration = Duration::from_millis(100);

/// How often a heartbeat is repeated until it is answered.
const HEARTBEAT_REPEAT: Duration = Duration::from_millis(100);

/// Raft's calls to other hubs. Each but a snapshot ends within its time, with [`RpcError::Unreachable`] for every failure to reach one: openraft
/// backs off for nothing less, and a hub that is down must not cost the leader its processor.
pub trait Transport: Send + Sync + 'static {
    /// Where Raft's members say that a hub is.
    fn learn(&self, hub: u64, node: &HubNode);

    /// Sends appends over one stream; the first is there already.
    fn append(&self, hub: u64, requests: Appends, within: Duration) -> Call<Replies>;

    /// Asks for a vote, or whether one would be given.
    fn vote(&self, hub: u64, request: VoteRequest, pre_vote: bool, within: Duration) -> Call<VoteResponse>;

    /// Sends a whole snapshot, however long that takes.
    fn install_snapshot(&self, hub: u64, vote: Vote, snapshot: Snapshot) -> Call<Installed>;

    /// Asks a hub to lead.
    fn transfer_leader(&self, hub: u64, request: Transfer, within: Duration) -> Call<Transferred>;
}

impl Stream for Appends {
    type Item = Append;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Append>> {
        self.0.poll_next_unpin(context)
    }
}

/// Starts node `id` on its log and machine. Boxed: as a public `async fn` it would have openraft compiled for this crate's unit
/// tests, which start no node, and in part once more for whoever calls it.
pub fn start(
    id: u64,
    config: Config,
    transport: Arc<dyn Transport>,
    log: LogStore,
    machine: StateMachine,
) -> BoxFuture<'static, io::Result<HubRaftNode>> {
    Box::pin(async move {
        let config = Arc::new(config.validate().map_err(io::Error::other)?);
        Raft::new(id, config, Clients(transport), log, machine).await.map_err(io::Error::other)
    })
}

/// Makes clients to the other hubs.
struct Clients(Arc<dyn Transport>);

impl RaftNetworkFactory<HubRaft> for Clients {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &HubNode) -> Client {
        self.0.learn(target, node);
        Client { transport: self.0.clone(), target, heartbeats: None }
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &HubNode) -> Client {
        Client { heartbeats: Some(Heartbeats::default()), ..self.new_client(target, node).await }
    }
}

/// Raft's client to one hub.
struct Client {
    transport: Arc<dyn Transport>,
    target: u64,
    /// For a client that sends nothing else.
    heartbeats: Option<Heartbeats>,
}

/// The stream on which a follower is sent heartbeats while all goes well. Every round of reads is confirmed by a
/// heartbeat, and openraft asks for a stream for each: opening one costs many times what the heartbeat does. The mutex is never
/// locked: openraft wants clients that can be shared.
#[derive(Default)]
struct Heartbeats(Mutex<Option<HeartbeatStream>>);

struct HeartbeatStream {
    requests: mpsc::Sender<Append>,
    replies: Replies,
    /// Repetitions of earlier heartbeats whose replies are still to come. These confirm nothing about a later one.
    unanswered: usize,
}

impl HeartbeatStream {
    /// Waits for the reply to `heartbeat`, which has been sent, and repeats it meanwhile.
    ///
    /// openraft sends the next one only after this reply, which takes a round trip and may wait for the follower's disk. The follower must
    /// not take that time for its leader's silence.
    async fn reply_to(&mut self, heartbeat: &Append) -> Option<Result<Appended, RpcError>> {
        let mut earlier = std::mem::take(&mut self.unanswered);
        let mut repeat_at = Instant::now() + HEARTBEAT_REPEAT;
        loop {
            match timeout_at(repeat_at, self.replies.next()).await {
                Ok(Some(Ok(Ok(_)))) if earlier > 0 => earlier -= 1,
                Ok(reply) => return reply,
                Err(_) => {
                    self.unanswered += usize::from(self.requests.try_send(heartbeat.clone()).is_ok());
                    repeat_at = Instant::now() + HEARTBEAT_REPEAT;
                }
            }
        }
    }
}

impl Heartbeats {
    async fn send(
        &mut self,
        transport: &dyn Transport,
        target: u64,
        heartbeat: Append,
        within: Duration,
    ) -> Result<Option<Result<Appended, RpcError>>, RpcError> {
        // Whoever gives up waiting drops the stream with it: the next answer on it would be to this heartbeat.
        let mut open = match self.0.get_mut().take().filter(|open| !open.requests.is_closed()) {
            Some(open) => {
                // A stream that has ended in this moment gives no answer, which is told as such.
                let _ = open.requests.send(heartbeat.clone()).await;
                open
            }
            None => {
                let (requests, rx) = mpsc::channel(1);
                let rest = stream::unfold(rx, |mut rx| async { Some((rx.recv().await?, rx)) });
                let all = Appends(stream::iter([heartbeat.clone()]).chain(rest).boxed());
                HeartbeatStream {
                    requests,
                    replies: transport.append(target, all, within).await?,
                    unanswered: 0,
                }
            }
        };
        let reply = open.reply_to(&heartbeat).await;
        // A refusal ends the stream on the other side.
        if matches!(reply, Some(Ok(Ok(_)))) {
            *self.0.get_mut() = Some(open);
        }
        Ok(reply)
    }
}

impl NetBackoff<HubRaft> for Client {
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(BACKOFF)))
    }
}

impl NetStreamAppend<HubRaft> for Client {
    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<Appended, RpcError>>, RpcError>>
    where
        S: Stream<Item = Append> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            let Some(first) = input.next().await else { return Ok(stream::empty().boxed()) };
            if let Some(heartbeats) = &mut self.heartbeats {
                // openraft would wait for ever on a stream that hangs, and send no other heartbeat meanwhile.
                let sent = heartbeats.send(&*self.transport, self.target, first, option.soft_ttl());
                let too_late = |_| RpcError::Unreachable(Unreachable::from_string("no answer in time"));
                let reply = timeout(option.hard_ttl(), sent).await.map_err(too_late)??;
                return Ok(stream::iter(reply).boxed());
            }
            let requests = Appends(stream::iter([first]).chain(input).boxed());
            self.transport.append(self.target, requests, option.soft_ttl()).await
        })
    }
}

impl NetVote<HubRaft> for Client {
    async fn vote(&mut self, rpc: VoteRequest, option: RPCOption) -> Result<VoteResponse, RpcError> {
        self.transport.vote(self.target, rpc, false, option.hard_ttl()).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest, option: RPCOption) -> Result<VoteResponse, RpcError> {
        self.transport.vote(self.target, rpc, true, option.hard_ttl()).await
    }
}

impl NetSnapshot<HubRaft> for Client {
    type SnapshotData = SnapshotData;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<Installed, StreamingError<HubRaft>> {
        let sent = self.transport.install_snapshot(self.target, vote, snapshot);
        tokio::select! {
            closed = cancel => Err(closed.into()),
            reply = sent => Ok(reply?),
        }
    }
}

impl NetTransferLeader<HubRaft> for Client {
    async fn transfer_leader(
        &mut self,
        request: Transfer,
        option: RPCOption,
    ) -> Result<Transferred, RpcError> {
        self.transport.transfer_leader(self.target, request, option.hard_ttl()).await
    }
}
