//! Raft's calls to another hub: appends over one long-lived stream, votes, snapshots, leader transfer.

use std::{future::Future, sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use loop_net::channel::MESSAGE_BYTES_MAX;
use loop_proto::v1::{self, append_reply, raft_service_client::RaftServiceClient};
use loop_raft_store::{
    adapter::Snapshot,
    raft_codec as codec,
    raft_node::{
        Append, Appended, Appends, Call, Installed, Replies, RpcError, Transfer, Transferred, Transport,
        VoteRequest, VoteResponse,
    },
    raft_types::{HubNode, HubRaft, Vote},
};
use openraft::{
    errors::{NetworkError, Unreachable},
    raft::AppendError,
};
use prost::Message;
use tonic::Status;

use super::{snapshots, stall::Unanswered, voter_logs::VoterLogs};
use crate::group::{Group, HubChannel};

/// The other hubs, over gRPC.
pub struct HubTransport {
    /// Where they are.
    pub group: Arc<Group>,
    /// Where the logs of those end that have voted for this hub.
    pub voter_logs: Arc<VoterLogs>,
}

type Client = RaftServiceClient<HubChannel>;

impl HubTransport {
    fn client(&self, hub: u64) -> Result<Client, Unreachable<HubRaft>> {
        let channel = self.group.channel(hub);
        channel.map(over).ok_or_else(|| Unreachable::from_string("the hub's address is not usable"))
    }
}

fn over(channel: HubChannel) -> Client {
    RaftServiceClient::new(channel)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

fn unreachable(status: &Status) -> Unreachable<HubRaft> {
    Unreachable::from_string(format!("{:?}: {}", status.code(), status.message()))
}

async fn within<T>(
    ttl: Duration,
    call: impl Future<Output = Result<tonic::Response<T>, Status>>,
) -> Result<T, Unreachable<HubRaft>> {
    match tokio::time::timeout(ttl, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(unreachable(&status)),
        Err(_) => Err(Unreachable::from_string("no answer in time")),
    }
}

impl Transport for HubTransport {
    fn learn(&self, hub: u64, node: &HubNode) {
        self.group.learn(codec::hub_node_to_proto(hub, node));
    }

    fn append(&self, hub: u64, mut requests: Appends, ttl: Duration) -> Call<Replies> {
        let (client, voter_logs) = (self.client(hub), self.voter_logs.clone());
        Box::pin(async move {
            let Some(first) = requests.next().await else { return Ok(stream::empty().boxed()) };
            if let Some(answer) = voter_logs.answer(hub, &first) {
                return Ok(stream::iter([Ok(answer)]).boxed());
            }
            let leader = first.vote.leader_id;
            let unanswered = Unanswered::default();
            let sent = unanswered.clone();
            let requests = stream::iter([first]).chain(requests).map(|request| append_to_proto(&request));
            let requests = requests.inspect(move |request| sent.note_request(request.encoded_len() as u64));
            let replies = within(ttl, client?.append(requests)).await?;
            let replies = unanswered.watch(replies).map(move |reply| {
                let appended = append_result(reply.map_err(|status| unreachable(&status))?)?;
                if let Ok(acked) = appended {
                    voter_logs.record_ack(hub, leader, acked);
                }
                Ok(appended)
            });
            Ok(replies.boxed())
        })
    }

    fn vote(&self, hub: u64, rpc: VoteRequest, pre_vote: bool, ttl: Duration) -> Call<VoteResponse> {
        let (client, voter_logs) = (self.client(hub), self.voter_logs.clone());
        Box::pin(async move {
            let request = v1::VoteRequest {
                vote: Some(codec::vote_to_proto(&rpc.vote)),
                last_log_id: rpc.last_log_id.as_ref().map(codec::log_id_to_proto),
                pre_vote,
                leadership_transfer: rpc.leadership_transfer_from.is_some(),
                ended: 0,
            };
            let reply = within(ttl, client?.vote(request)).await?;
            let vote = reply.vote.ok_or_else(|| says_nothing("a vote reply without a vote"))?;
            let last = reply.last_log_id.as_ref().map(codec::log_id_from_proto);
            let response = VoteResponse::new(codec::vote_from_proto(&vote), last, reply.granted);
            if !pre_vote {
                voter_logs.record_vote(hub, &rpc, &response);
            }
            Ok(response)
        })
    }

    fn install_snapshot(&self, hub: u64, vote: Vote, snapshot: Snapshot) -> Call<Installed> {
        let group = self.group.clone();
        self.voter_logs.record_ack(hub, vote.leader_id, snapshot.meta.last_log_id);
        Box::pin(async move {
            let client = || group.line(hub).map(over);
            let reply =
                snapshots::send(client, vote, snapshot).await.map_err(|status| unreachable(&status))?;
            let vote = reply.vote.ok_or_else(|| says_nothing("a snapshot reply without a vote"))?;
            Ok(Installed::new(codec::vote_from_proto(&vote)))
        })
    }

    fn transfer_leader(&self, hub: u64, request: Transfer, ttl: Duration) -> Call<Transferred> {
        let client = self.client(hub);
        Box::pin(async move {
            let request = v1::TransferLeaderRequest {
                from_leader: Some(codec::vote_to_proto(request.from_leader())),
                to_node: *request.to_node_id(),
                last_log_id: request.last_log_id().map(codec::log_id_to_proto),
            };
            match within(ttl, client?.transfer_leader(request)).await?.refused {
                None => Ok(Ok(())),
                Some(why) => Err(NetworkError::from_string(why).into()),
            }
        })
    }
}

fn says_nothing(what: &str) -> RpcError {
    NetworkError::from_string(what).into()
}

fn append_to_proto(request: &Append) -> v1::AppendRequest {
    v1::AppendRequest {
        vote: Some(codec::vote_to_proto(&request.vote)),
        prev_log_id: request.prev_log_id.as_ref().map(codec::log_id_to_proto),
        entries: request.entries.iter().map(codec::entry_to_proto).collect(),
        leader_commit: request.leader_commit.as_ref().map(codec::log_id_to_proto),
    }
}

fn append_result(reply: v1::AppendReply) -> Result<Appended, RpcError> {
    let log_id = |id: &v1::LogId| codec::log_id_from_proto(id);
    match (reply.kind, reply.conflict_at) {
        (Some(append_reply::Kind::Success(id)), _) => Ok(Ok(Some(log_id(&id)))),
        (Some(append_reply::Kind::EmptySuccess(_)), _) => Ok(Ok(None)),
        (Some(append_reply::Kind::Conflict(_)), Some(at)) => {
            Ok(Err(AppendError::Conflict { log_id: log_id(&at), hint: None }))
        }
        (Some(append_reply::Kind::HigherVote(vote)), _) => {
            Ok(Err(AppendError::HigherVote(codec::vote_from_proto(&vote))))
        }
        (Some(append_reply::Kind::Conflict(_)) | None, _) => {
            Err(says_nothing("a reply to an append that says nothing"))
        }
    }
}
