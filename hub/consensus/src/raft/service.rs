//! The other side of Raft's calls: hands what other hubs send to this hub's Raft node.

use std::io;

use futures::{StreamExt, stream::BoxStream};
use loop_net::channel::MESSAGE_BYTES_MAX;
use loop_proto::v1::{
    self, append_reply,
    raft_service_server::{RaftService, RaftServiceServer},
};
use loop_raft_store::{
    adapter::SnapshotInbox, raft_codec as codec, raft_node::HubRaftNode, raft_types::HubRaft,
};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest};
use tokio_util::sync::CancellationToken;
use tonic::{
    Request, Response, Status, Streaming,
    service::{Routes, interceptor::InterceptedService},
};

use super::succession::Elections;
use crate::group::HubDoor;

/// Serves Raft to the other hubs.
pub struct RaftGrpc {
    /// This hub's node.
    pub raft: HubRaftNode,
    /// Whom it votes for.
    pub elections: Elections,
    /// Where snapshots come in.
    pub snapshots: SnapshotInbox,
    /// Ends all streams.
    pub shutdown: CancellationToken,
}

#[tonic::async_trait]
impl RaftService for RaftGrpc {
    type AppendStream = BoxStream<'static, Result<v1::AppendReply, Status>>;

    async fn append(
        &self,
        request: Request<Streaming<v1::AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let shutdown = self.shutdown.clone();
        let requests = request
            .into_inner()
            .map(|request| append_from_proto(request?))
            .take_while(|request| {
                if let Err(status) = request {
                    tracing::warn!(%status, "an append that cannot be read ends the stream");
                }
                std::future::ready(request.is_ok())
            })
            .filter_map(|request| std::future::ready(request.ok()))
            .take_until(shutdown.cancelled_owned());
        let replies = self.raft.stream_append(requests).map(|result| match result {
            Ok(result) => Ok(append_reply(result)),
            Err(fatal) => Err(Status::internal(fatal.to_string())),
        });
        Ok(Response::new(replies.boxed()))
    }

    async fn vote(&self, request: Request<v1::VoteRequest>) -> Result<Response<v1::VoteReply>, Status> {
        let request = request.into_inner();
        let vote = request.vote.ok_or_else(|| Status::invalid_argument("no vote"))?;
        let last = request.last_log_id.as_ref().map(codec::log_id_from_proto);
        let rpc = VoteRequest::<HubRaft>::new(codec::vote_from_proto(&vote), last);
        let answer = match request.pre_vote {
            true => self.elections.pre_vote(rpc, request.ended).await,
            false => self.elections.vote(rpc, request.leadership_transfer).await,
        };
        let answer = answer.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(v1::VoteReply {
            vote: Some(codec::vote_to_proto(&answer.vote)),
            granted: answer.vote_granted,
            last_log_id: answer.last_log_id.as_ref().map(codec::log_id_to_proto),
        }))
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::TransferLeaderRequest>,
    ) -> Result<Response<v1::TransferLeaderReply>, Status> {
        let request = request.into_inner();
        let from = request.from_leader.ok_or_else(|| Status::invalid_argument("no vote"))?;
        let last = request.last_log_id.as_ref().map(codec::log_id_from_proto);
        let transfer = TransferLeaderRequest::new(codec::vote_from_proto(&from), request.to_node, last);
        let answer = self.raft.handle_transfer_leader(transfer).await;
        let answer = answer.map_err(|fatal| Status::internal(fatal.to_string()))?;
        Ok(Response::new(v1::TransferLeaderReply { refused: answer.err().map(|why| why.to_string()) }))
    }

    async fn snapshot_progress(
        &self,
        request: Request<v1::SnapshotMeta>,
    ) -> Result<Response<v1::SnapshotReceived>, Status> {
        let bytes = self.snapshots.received(request.get_ref());
        Ok(Response::new(v1::SnapshotReceived { bytes }))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<v1::SnapshotChunk>>,
    ) -> Result<Response<v1::SnapshotReply>, Status> {
        let mut chunks = request.into_inner();
        let head = chunks.message().await?.ok_or_else(|| Status::invalid_argument("an empty snapshot"))?;
        let (Some(vote), Some(meta)) = (head.vote, head.meta) else {
            return Err(Status::invalid_argument("the first chunk has no vote or no meta"));
        };
        let incoming = self.snapshots.begin(meta, head.offset).map_err(not_taken)?;
        incoming.write(&head.data).map_err(not_taken)?;
        while let Some(chunk) = chunks.message().await? {
            incoming.write(&chunk.data).map_err(not_taken)?;
        }
        let snapshot = incoming.finish().await.map_err(not_taken)?;
        let answer = self.raft.install_full_snapshot(codec::vote_from_proto(&vote), snapshot).await;
        incoming.forget();
        let answer = answer.map_err(|fatal| Status::internal(fatal.to_string()))?;
        Ok(Response::new(v1::SnapshotReply { vote: Some(codec::vote_to_proto(&answer.vote)) }))
    }
}

fn not_taken(error: io::Error) -> Status {
    let message = format!("this hub cannot take the snapshot: {error}");
    match error.kind() {
        io::ErrorKind::InvalidInput | io::ErrorKind::UnexpectedEof => Status::invalid_argument(message),
        io::ErrorKind::StorageFull => Status::resource_exhausted(message),
        _ => Status::internal(message),
    }
}

fn append_from_proto(request: v1::AppendRequest) -> Result<AppendEntriesRequest<HubRaft>, Status> {
    let vote = request.vote.ok_or_else(|| Status::invalid_argument("an append without a vote"))?;
    let entries: Result<Vec<_>, _> = request.entries.into_iter().map(codec::entry_from_proto).collect();
    Ok(AppendEntriesRequest {
        vote: codec::vote_from_proto(&vote),
        prev_log_id: request.prev_log_id.as_ref().map(codec::log_id_from_proto),
        entries: entries.map_err(|error| Status::invalid_argument(error.to_string()))?,
        leader_commit: request.leader_commit.as_ref().map(codec::log_id_from_proto),
    })
}

fn append_reply(result: AppendResult<HubRaft>) -> v1::AppendReply {
    let (kind, conflict_at) = match result {
        Ok(Some(id)) => (append_reply::Kind::Success(codec::log_id_to_proto(&id)), None),
        Ok(None) => (append_reply::Kind::EmptySuccess(true), None),
        Err(AppendError::Conflict { log_id: at, .. }) => {
            (append_reply::Kind::Conflict(true), Some(codec::log_id_to_proto(&at)))
        }
        Err(AppendError::HigherVote(vote)) => {
            (append_reply::Kind::HigherVote(codec::vote_to_proto(&vote)), None)
        }
    };
    v1::AppendReply { kind: Some(kind), conflict_at }
}

impl RaftGrpc {
    /// Adds this service, for the hubs that `door` admits.
    pub fn mount(self, routes: Routes, door: HubDoor) -> Routes {
        let server = RaftServiceServer::new(self)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        routes.add_service(InterceptedService::new(server, door))
    }
}
