//! The gRPC service hubs offer one another beside Raft.

use futures::stream::BoxStream;
use loop_hub_consensus::{group::HubDoor, log::ProposeService};
use loop_net::channel::MESSAGE_BYTES_MAX;
use loop_proto::v1::{
    self,
    hub_service_server::{HubService, HubServiceServer},
};
use loop_realtime::Door;
use tonic::{
    Request, Response, Status, Streaming,
    service::{Routes, interceptor::InterceptedService},
};

use crate::{
    mesh::LinkService,
    transfer::{CopyStream, Transfer},
};

/// Serves other hubs.
pub struct HubGrpc {
    /// Streams for soft state.
    pub links: LinkService,
    /// Copies of forums.
    pub transfer: Transfer,
    /// The leader's door.
    pub propose: ProposeService,
    /// Where Socket.IO clients are served.
    pub realtime: Door,
}

#[tonic::async_trait]
impl HubService for HubGrpc {
    type ProposeStream = BoxStream<'static, Result<v1::FromLeader, Status>>;
    type LinkStream = BoxStream<'static, Result<v1::LinkReply, Status>>;

    type RelayCheckpointStream = CopyStream;

    async fn relay_checkpoint(
        &self,
        request: Request<v1::RelayCheckpointRequest>,
    ) -> Result<Response<Self::RelayCheckpointStream>, Status> {
        self.transfer.relay(request.into_inner()).await.map(Response::new)
    }

    async fn pass_poll(
        &self,
        request: Request<v1::PassPollRequest>,
    ) -> Result<Response<v1::PassPollReply>, Status> {
        Ok(Response::new(self.realtime.poll(request.into_inner()).await))
    }

    async fn share_problems(
        &self,
        request: Request<v1::ShareProblemsRequest>,
    ) -> Result<Response<v1::ShareProblemsReply>, Status> {
        self.links.mesh.presence.hub_problems.replace(request.into_inner());
        Ok(Response::new(v1::ShareProblemsReply {}))
    }

    async fn run_duty(
        &self,
        request: Request<v1::RunDutyRequest>,
    ) -> Result<Response<v1::RunDutyReply>, Status> {
        let reply = self.links.mesh.group.duties.run_now(&request.get_ref().name).await;
        reply.map(Response::new).ok_or_else(|| Status::not_found("this hub does not run such a duty"))
    }

    async fn offer_secrets(
        &self,
        request: Request<v1::SecretsOffer>,
    ) -> Result<Response<v1::HubSecrets>, Status> {
        loop_hub_consensus::rotation::take_offer(&self.links.mesh.group, request.into_inner())
            .map(Response::new)
    }

    async fn propose(
        &self,
        request: Request<Streaming<v1::ToLeader>>,
    ) -> Result<Response<Self::ProposeStream>, Status> {
        Ok(Response::new(self.propose.serve(request.into_inner())))
    }

    async fn link(
        &self,
        request: Request<Streaming<v1::LinkRequest>>,
    ) -> Result<Response<Self::LinkStream>, Status> {
        Ok(Response::new(self.links.serve(request.into_inner())))
    }
}

impl HubGrpc {
    /// Adds this service, for the hubs that `door` admits.
    pub fn mount(self, routes: Routes, door: HubDoor) -> Routes {
        let server = HubServiceServer::new(self)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        routes.add_service(InterceptedService::new(server, door))
    }
}
