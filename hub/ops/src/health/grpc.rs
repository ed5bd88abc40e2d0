//! gRPC's health service, which is open to all.

use std::{
    convert::Infallible,
    sync::Arc,
    task::{Context, Poll},
};

use futures::future::BoxFuture;
use http::{Request, Response};
use loop_hub_fleet::peers::ASKS_WITHIN;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Status, body::Body, codegen::Service, server::NamedService, service::Routes};
use tonic_health::ServingStatus;

use super::seen::Health;

/// Longest question, bytes.
const QUESTION_BYTES_MAX: usize = 1024;

impl Health {
    /// The service, which is kept current until `down`.
    pub fn routes(self: Arc<Self>, down: CancellationToken) -> Routes {
        let (reporter, health) = tonic_health::server::health_reporter();
        tokio::spawn(async move {
            // Until something else is known; the health service itself begins with the contrary.
            reporter.set_service_status("", ServingStatus::NotServing).await;
            self.tell(reporter, down).await;
        });
        Routes::new(Prompt(health.max_decoding_message_size(QUESTION_BYTES_MAX)))
    }
}

/// A service that is open to all, for those who say soon what they ask and want one answer: a call that never ends would hold its
/// connection.
#[derive(Clone)]
struct Prompt<S>(S);

impl<S> Service<Request<Body>> for Prompt<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if request.uri().path().ends_with("/Watch") {
            let refused = Status::unimplemented("this is not told by itself here: ask again with Check");
            return Box::pin(async move { Ok(refused.into_http()) });
        }
        let answered = timeout(ASKS_WITHIN, self.0.call(request));
        let late = || Ok(Status::deadline_exceeded("nothing was asked").into_http());
        Box::pin(async move { answered.await.unwrap_or_else(|_| late()) })
    }
}

impl<S: NamedService> NamedService for Prompt<S> {
    const NAME: &'static str = S::NAME;
}
