//! The way of a gRPC call from an HTTP request to the service, and back.

use std::{convert::Infallible, fmt::Display};

use bytes::Bytes;
use http::{Request, Response, Version, header::CONTENT_TYPE, request::Parts};
use http_body_util::Full;
use loop_proto::v1::{event_service_server::EventServiceServer, site_service_server::SiteServiceServer};
use tonic::{Status, body::Body};
use tower::Service;

use super::{
    asked::Way,
    service::{ForumRpc, ForumServer},
    status, web,
};
use crate::{answer_body::AnswerBody, gateway::CallError};

/// Whether somebody speaks gRPC, which is HTTP/2.
pub fn is_call<B>(request: &Request<B>) -> bool {
    let kind = request.headers().get(CONTENT_TYPE).map(|kind| kind.as_bytes());
    let is_grpc =
        |kind: &[u8]| kind.starts_with(b"application/grpc") && !kind.starts_with(b"application/grpc-web");
    request.version() == Version::HTTP_2 && kind.is_some_and(is_grpc)
}

/// The services of the browsers' port.
pub struct Services {
    /// What serves them all, and the JSON API.
    pub rpc: ForumRpc,
    forums: ForumServer,
    events: EventServiceServer<ForumRpc>,
    sites: SiteServiceServer<ForumRpc>,
}

impl Services {
    /// All that `rpc` serves.
    pub fn new(rpc: ForumRpc) -> Self {
        Self {
            forums: rpc.clone().server(),
            events: EventServiceServer::new(rpc.clone()),
            sites: SiteServiceServer::new(rpc.clone()),
            rpc,
        }
    }

    /// The answer of the service that the path names.
    pub async fn answer(&self, parts: Parts, way: Way, message: Bytes) -> Response<AnswerBody> {
        match parts.uri.path() {
            path if path.starts_with(web::SITES_PATH) => {
                answer(self.sites.clone(), parts, way, message).await
            }
            path if path.starts_with(web::EVENTS_PATH) => {
                answer(self.events.clone(), parts, way, message).await
            }
            _ => answer(self.forums.clone(), parts, way, message).await,
        }
    }
}

/// The answer to a call that has come whole, by this way.
pub async fn answer<S: Service<Request<Full<Bytes>>, Response = Response<Body>, Error = Infallible>>(
    mut service: S,
    mut parts: Parts,
    way: Way,
    message: Bytes,
) -> Response<AnswerBody> {
    parts.extensions.insert(way);
    let goes_on = goes_on(parts.uri.path());
    let Ok(answer) = service.call(Request::from_parts(parts, Full::new(message))).await;
    if goes_on {
        return answer.map(AnswerBody::from);
    }
    let (head, body) = answer.into_parts();
    Response::from_parts(head, AnswerBody::called(body).await)
}

/// Returns whether the answer to a call of this path is a stream that lasts.
pub(crate) fn goes_on(path: &str) -> bool {
    matches!(path.rsplit('/').next(), Some("Watch" | "Follow"))
}

/// That to a call that is none.
pub fn malformed(why: impl Display) -> Response<AnswerBody> {
    refusal(Status::invalid_argument(why.to_string()))
}

/// That to a call for which there is no room.
pub fn overloaded() -> Response<AnswerBody> {
    unserved(&CallError::Overloaded)
}

/// The answer to a call that the hub does not serve now.
pub fn unserved(error: &CallError) -> Response<AnswerBody> {
    refusal(status::unserved(error))
}

/// The answer to a call of a service that this port does not have.
pub fn unknown_service() -> Response<AnswerBody> {
    refusal(Status::unimplemented(
        "this port serves only loop.p2p.v1.ForumService, EventService and SiteService",
    ))
}

pub(crate) fn refusal(status: Status) -> Response<AnswerBody> {
    status.into_http::<Body>().map(AnswerBody::from)
}
