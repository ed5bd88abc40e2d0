//! The gRPC service peers call.

use std::time::Duration;

use futures::stream::BoxStream;
use loop_net::callers::{CameFrom, counted};
use loop_proto::{
    credentials,
    v1::{self, peer_service_server::PeerService},
};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming};

use super::{
    context::PeersContext,
    feed,
    joining::{self, Shown},
    lines::Lines,
    work,
};
use crate::{
    identity::{caller, secret_hash},
    transfer::CopyStream,
};

/// Longest wait of a poll, and the one used when none is given (the original's interval).
const POLL_WAIT_MAX: Duration = Duration::from_secs(30);
const POLL_WAIT_DEFAULT: Duration = Duration::from_secs(5);

/// Serves peers.
pub struct PeerGrpc {
    /// What it uses.
    pub cx: PeersContext,
}

#[tonic::async_trait]
impl PeerService for PeerGrpc {
    type WorkStream = BoxStream<'static, Result<v1::HubToPeer, Status>>;

    type FetchCheckpointStream = CopyStream;

    async fn fetch_checkpoint(
        &self,
        request: Request<v1::FetchCheckpointRequest>,
    ) -> Result<Response<Self::FetchCheckpointStream>, Status> {
        let peer = caller(&request)?;
        if self.cx.log.read(|state| state.is_archive_only(peer)) {
            return Err(Status::permission_denied("an archive-only peer gets no copies"));
        }
        self.cx.transfer.fetch(peer, request.into_inner()).await.map(Response::new)
    }

    async fn give_checkpoint(
        &self,
        request: Request<Streaming<v1::GivenChunk>>,
    ) -> Result<Response<v1::GiveCheckpointReply>, Status> {
        let peer = caller(&request)?;
        self.cx.transfer.give(peer, request.into_inner()).await?;
        Ok(Response::new(v1::GiveCheckpointReply {}))
    }

    async fn join(&self, request: Request<v1::JoinRequest>) -> Result<Response<v1::JoinReply>, Status> {
        let shown = request.extensions().get::<Shown>().copied();
        let shown =
            shown.ok_or_else(|| Status::permission_denied("nobody knows what lets this machine join"))?;
        // A join code says itself how many it lets in, and who has no secret only asks whether the token is right.
        let joins = matches!(shown, Shown::Token) && !request.get_ref().secret.is_empty();
        if let Some(CameFrom(from)) = request.extensions().get::<CameFrom>().filter(|_| joins) {
            self.cx.allowance.joins(from.ip())?;
        }
        joining::join(&self.cx.log, shown, request.into_inner()).await.map(Response::new)
    }

    async fn work(
        &self,
        request: Request<Streaming<v1::PeerToHub>>,
    ) -> Result<Response<Self::WorkStream>, Status> {
        let peer = caller(&request)?;
        self.cx.allowance.connects(peer)?;
        if request.metadata().contains_key(credentials::NO_DATABASE) {
            return Err(Status::data_loss("its database is gone from its data folder"));
        }
        let address = request.extensions().get::<CameFrom>().map(|CameFrom(from)| from.ip().to_canonical());
        let machine =
            request.metadata().get(credentials::MACHINE).and_then(|id| id.to_str().ok()?.parse().ok());
        self.cx.mesh.presence.machines.note(
            peer,
            machine,
            address.is_some_and(|address| address.is_loopback()),
        );

        let place = address.and_then(counted);
        let lines = request.extensions().get::<Lines>().cloned().unwrap_or_default();
        let secret = credentials::peer(request.metadata()).map(|(_, secret)| secret_hash(&secret));
        let from = (peer, secret, place);
        work::accept(self.cx.clone(), from, lines, request.into_inner()).await.map(Response::new)
    }

    async fn fetch_tasks(
        &self,
        request: Request<v1::FetchTasksRequest>,
    ) -> Result<Response<v1::RecordBatch>, Status> {
        let (peer, request) = (caller(&request)?, request.into_inner());
        if self.cx.log.read(|state| state.is_archive_only(peer)) {
            return Ok(Response::new(v1::RecordBatch { records: Vec::new(), through: request.after }));
        }
        let wait = match request.wait_ms {
            0 => POLL_WAIT_DEFAULT,
            ms => Duration::from_millis(ms.into()).min(POLL_WAIT_MAX),
        };
        let until = Instant::now() + wait;
        let mut began = self.cx.log.read(HubState::forums_only);
        let mut after = request.after;
        loop {
            let applied = self.cx.log.state().applied_index();
            // A peer that begins ahead of the log would pass over the record that takes a forum from it.
            if began.newest() < request.after {
                began = self.cx.log.read(HubState::forums_only);
            }
            let feed_batch = match began.newest() < request.after {
                true => feed::FeedBatch::default(),
                false => feed::polled(self.cx.log.state(), &began, peer, after)
                    .map_err(|trimmed| Status::out_of_range(trimmed.to_string()))?,
            };
            // What was found to be for others is not looked at again with every record that is added.
            // A hub that is behind the peer must not lead it back.
            after = after.max(feed_batch.through);
            if !feed_batch.records.is_empty() || feed_batch.more || Instant::now() >= until {
                return Ok(Response::new(v1::RecordBatch { records: feed_batch.records, through: after }));
            }
            tokio::select! {
                _ = self.cx.log.state().wait_applied(applied + 1) => {}
                () = tokio::time::sleep_until(until) => {}
                () = self.cx.shutdown.cancelled() => {
                    return Err(Status::unavailable("this hub is shutting down"));
                }
            }
        }
    }
}
