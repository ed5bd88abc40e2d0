//! What operators ask over HTTP, on a port of their own. Their programs: whether the hub lives, whether it serves and what is not well,
//! and its metrics. Their browsers: the dashboard.

use std::sync::Arc;

use http::{Method, Request, StatusCode};
use hyper::body::Incoming;
use metrics_exporter_prometheus::PrometheusHandle;

use super::{
    answer::{self, Answer},
    dashboard::Dashboard,
    environment::Environment,
    readiness,
};
use crate::gateway::Gateway;

/// Answers their programs.
pub struct Probes {
    /// Knows how well the hub serves.
    pub gateway: Arc<dyn Gateway>,
    /// What was measured.
    pub prometheus: PrometheusHandle,
}

impl Probes {
    /// Answers a request, if it is one of these.
    pub fn answer<B>(&self, request: &Request<B>) -> Option<Answer> {
        // These need no login, so a proxy that publishes the dashboard must not publish them too.
        let is_forwarded =
            ["forwarded", "x-forwarded-for"].iter().any(|name| request.headers().contains_key(*name));
        match request.uri().path() {
            "/readyz" | "/metrics" if is_forwarded => Some(answer::sentence(
                StatusCode::FORBIDDEN,
                "this port shows that to nobody behind a proxy: ask the port for browsers",
            )),
            "/healthz" => Some(answer::sentence(StatusCode::OK, "alive; this is the port for operators")),
            "/readyz" => {
                let (report, diagnosis) = self.gateway.diagnose();
                Some(readiness::report(&report, &diagnosis, request.headers()))
            }
            "/metrics" => Some(answer::sentence(StatusCode::OK, self.metrics())),
            _ => None,
        }
    }

    /// All metrics, in Prometheus's text format.
    pub fn metrics(&self) -> String {
        // Its gauges are as old as the last report.
        let _ = self.gateway.health();
        self.prometheus.render()
    }
}

/// Answers them all.
pub struct Operators {
    /// For programs.
    pub probes: Probes,
    /// For people.
    pub dashboard: Dashboard,
    /// The clock.
    pub env: Arc<dyn Environment>,
}

impl Operators {
    /// Answers one request.
    pub async fn answer(&self, request: Request<Incoming>) -> Answer {
        let is_head = request.method() == Method::HEAD;
        let answer = match self.probes.answer(&request) {
            Some(answer) => answer,
            None => self.dashboard.answer(request).await,
        };
        answer::finish(answer, is_head, self.env.unix_seconds())
    }
}
