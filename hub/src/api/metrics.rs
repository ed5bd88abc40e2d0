//! `/metrics` on the port for browsers, where release `e4db57e` has it.
//!
//! Metrics tell strangers how a hub is doing, so they need the admin token or `--public-metrics`. The caller's address
//! grants nothing: behind a local proxy, every request comes from loopback.

use std::net::IpAddr;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{
    HeaderValue, Request, Response, StatusCode,
    header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE},
};
use http_body_util::Full;
use hyper::body::Incoming;
use loop_hub_edge::{Mount, Probes};
use loop_hub_ops::admin::{Guard, Refused};

use crate::telemetry::with_aliases;

const ELSEWHERE: &str = "metrics are on the port for operators (--ops-listen). On this port they need the admin token \
                         (Authorization: Bearer TOKEN), or a hub with --public-metrics\n";

/// Serves metrics to those who may read them on the port for browsers.
pub struct MetricsEndpoint {
    /// Renders the metrics.
    pub probes: Probes,
    /// Anybody may read them.
    pub is_public: bool,
    /// Checks the admin token.
    pub guard: Guard,
}

impl MetricsEndpoint {
    fn respond(&self, request: Request<()>) -> (StatusCode, String) {
        if !self.is_public {
            if !request.headers().contains_key(AUTHORIZATION) {
                return (StatusCode::NOT_FOUND, ELSEWHERE.to_owned());
            }
            match self.guard.check(&tonic::Request::from_http(request)) {
                Err(Refused::Stranger(_)) => {
                    return (StatusCode::FORBIDDEN, "wrong admin token\n".to_owned());
                }
                Err(Refused::TooManyTries(seconds)) => {
                    let text = format!("too many wrong admin tokens: wait {seconds} s\n");
                    return (StatusCode::TOO_MANY_REQUESTS, text);
                }
                Ok(()) => {}
            }
        }
        (StatusCode::OK, with_aliases(&self.probes.metrics()))
    }
}

impl Mount for MetricsEndpoint {
    fn answer(&self, request: Request<Incoming>, _: IpAddr) -> BoxFuture<'_, Response<Full<Bytes>>> {
        let (status, text) = self.respond(request.map(drop));
        let mut response = Response::new(Full::from(text));
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        Box::pin(std::future::ready(response))
    }
}
