//! The calls of programs, by gRPC and as JSON.

use http::{Request, request::Parts};
use hyper::body::Incoming;

use super::Edge;
use crate::{
    answer::Answer,
    api::Api,
    body::BodyError,
    programs::{self, Services, Way},
    readiness,
    shim::{self, Head},
    slots::Wanted,
};

impl Edge {
    /// A program's call, which is bounded as a browser's form is.
    pub(super) async fn program(&self, services: &Services, request: Request<Incoming>) -> Answer {
        if programs::reflection::is_path(request.uri().path()) {
            return match self.watching.enter(self.sender(&request)) {
                Some(place) => programs::reflection::answer(request, place).await,
                None => programs::overloaded(),
            };
        }
        // The request of another service may be a stream, whose end would never come.
        if !programs::web::is_path(request.uri().path()) {
            return programs::unknown_service();
        }
        if self.gateway.awaits_restore() {
            return programs::unserved(&readiness::RESTORING);
        }
        let (parts, body) = request.into_parts();
        let way = match shim::head(&parts, &self.rules) {
            Ok(Head { base_url, pays, from, .. }) => Way { base_url, pays, from },
            Err(refusal) => return programs::malformed(refusal),
        };
        let form = match self.bodies.read(body, way.from, false).await {
            Ok(form) => form,
            Err(BodyError::Crowded) => return programs::overloaded(),
            Err(error) => return programs::malformed(error),
        };
        match self.slots.take(Wanted::of_program(parts.uri.path())) {
            Some(_slot) => services.answer(parts, way, form.bytes.clone()).await,
            None => programs::overloaded(),
        }
    }

    /// A request to `/api/v1`. The body is left in `unread` if nobody reads it.
    pub(super) async fn api(
        &self,
        services: &Services,
        parts: &Parts,
        unread: &mut Option<Incoming>,
    ) -> Answer {
        let Self { rules, bodies, uploads, slots, .. } = self;
        Api {
            rpc: &services.rpc,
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
