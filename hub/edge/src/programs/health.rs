//! The standard gRPC health service on the browsers' port, for load balancers and for the probes of containers.

use futures::stream::Empty;
use tonic::{Request, Response, Status, server::NamedService};
use tonic_health::pb::{
    HealthCheckRequest, HealthCheckResponse,
    health_check_response::ServingStatus,
    health_server::{Health, HealthServer},
};

/// A check may name one of these, or nothing for the whole hub.
const SERVICES: [&str; 4] =
    ["", "loop.p2p.v1.ForumService", "loop.p2p.v1.EventService", "loop.p2p.v1.SiteService"];

/// Says what `/readyz` says.
pub struct Readiness {
    pub is_ready: bool,
}

/// Returns whether this path belongs to the health service.
pub fn is_path(path: &str) -> bool {
    path.split('/').nth(1) == Some(HealthServer::<Readiness>::NAME)
}

#[tonic::async_trait]
impl Health for Readiness {
    type WatchStream = Empty<Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        if !SERVICES.contains(&request.get_ref().service.as_str()) {
            return Err(Status::not_found("this port has no such service"));
        }
        let status = if self.is_ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        Ok(Response::new(HealthCheckResponse { status: status.into() }))
    }

    async fn watch(&self, _: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        Err(Status::unimplemented("this hub does not report changes by itself: ask again with Check"))
    }
}
