//! The calls of programs, by gRPC and as JSON.

use http::{Request, request::Parts};
use hyper::body::Incoming;
use loop_net::callers::CameFrom;
use tonic_health::pb::health_server::HealthServer;

use super::Edge;
use crate::{
    answer::Answer,
    api::Api,
    body::BodyError,
    programs::{self, Way, health::Readiness},
    readiness,
    shim::{self, Head},
    slots::Wanted,
};

impl Edge {
    /// A program's call, which is bounded as a browser's form is.
    pub(super) async fn program(&self, request: Request<Incoming>) -> Answer {
        if programs::reflection::is_path(request.uri().path()) {
            return match self.watching.enter(self.sender(&request)) {
                Some(place) => programs::reflection::answer(request, place).await,
                None => programs::overloaded(),
            };
        }
        // The request of another service may be a stream, whose end would never come.
        let is_health = programs::health::is_path(request.uri().path());
        if !is_health && !programs::web::is_path(request.uri().path()) {
            return programs::unknown_service();
        }
        if !is_health && self.gateway.awaits_restore() {
            return programs::unserved(&readiness::RESTORING);
        }
        let is_grpc = programs::is_call(&request);
        let (parts, body) = request.into_parts();
        let way = match shim::head(&parts, &self.rules) {
            Ok(Head { base_url, pays, from, is_local, .. }) => Way { base_url, pays, from, is_local },
            Err(refusal) => return programs::malformed(refusal),
        };
        let form = match self.bodies.read(body, way.from, false).await {
            Ok(form) => form,
            Err(BodyError::Crowded) => return programs::overloaded(),
            Err(error) => return programs::malformed(error),
        };
        if is_health {
            let service = HealthServer::new(Readiness { is_ready: self.gateway.health().ready });
            return programs::answer(service, parts, way, form.bytes.clone()).await;
        }

        // A proxy carries the calls of many programs, and opens another connection by itself.
        let connection = parts.extensions.get::<CameFrom>().map(|CameFrom(from)| *from);
        let lasts = is_grpc && programs::goes_on(parts.uri.path());
        let own = connection.filter(|from| lasts && from.ip().to_canonical() == way.from);
        let follower = match own.map(|connection| self.followers.enter(connection)).transpose() {
            Ok(follower) => follower,
            Err(status) => return programs::refusal(status),
        };
        let Some(_slot) = self.slots.take(Wanted::of_program(parts.uri.path())) else {
            return programs::overloaded();
        };
        let answer = self.services.answer(parts, way, form.bytes.clone()).await;
        match follower {
            Some(follower) => follower.lasting_for(answer),
            None => answer,
        }
    }

    /// A request to `/api/v1`. The body is left in `unread` if nobody reads it.
    pub(super) async fn api(&self, parts: &Parts, unread: &mut Option<Incoming>) -> Answer {
        let Self { rules, bodies, uploads, slots, .. } = self;
        Api {
            rpc: &self.services.rpc,
            rules,
            bodies,
            uploads,
            slots,
            awaits_restore: self.gateway.awaits_restore(),
        }
        .answer(parts, unread)
        .await
    }
}
