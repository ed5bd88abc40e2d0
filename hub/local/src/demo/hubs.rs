//! Calls the hubs for the demonstration, as a visitor or as the operator, and chooses the hub that serves its chat.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use axum::{
    body::{Body, to_bytes},
    http::{
        Request,
        header::{AUTHORIZATION, CONTENT_TYPE, HOST},
        request::Builder,
    },
};
use loop_admin::{Admin, AdminError};
use loop_local::{LocalCluster, LocalConfig};
use loop_net::{secret::Secret, web_server::WebServer};
use loop_proto::credentials::SESSION;
use serde_json::Value;
use tokio::time::timeout;

use super::control::Processes;

/// A hub answers or refuses a write within this time. Simulated distance adds some round trips.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
const ROUND_TRIPS: u32 = 10;

/// A hub makes its summary from memory, so one that takes longer is passed over.
const SUMMARY_WITHIN: Duration = Duration::from_secs(3);

/// This is several times the size of the largest summary.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// Why a call has failed. It is only ever shown to the user.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The clients of all hubs.
pub struct Hubs {
    pub admin: Admin,
    admin_token: Secret,
    http: Vec<SocketAddr>,
    ops: Vec<SocketAddr>,
    processes: Processes,
    /// The place of the *home* hub, which serves the chat. It changes only when that hub stops, as that reloads the chat.
    home: AtomicUsize,
    distance: Duration,
}

impl Hubs {
    pub fn new(
        cluster: &LocalCluster,
        config: &LocalConfig,
        processes: Processes,
    ) -> Result<Self, AdminError> {
        let distance = config.hub_rtt + config.peer_rtt;
        Ok(Self {
            admin: cluster.admin(ANSWER_WITHIN + distance * ROUND_TRIPS)?,
            admin_token: cluster.admin_token().to_owned().into(),
            http: (0..cluster.hub_count()).map(|at| cluster.hub_http(at)).collect(),
            ops: (0..cluster.hub_count()).map(|at| cluster.hub_ops(at)).collect(),
            processes,
            home: AtomicUsize::new(0),
            distance,
        })
    }

    /// Makes a hub that does not lead the home hub, so that the chat stays connected when the tour stops the leader.
    pub async fn prefer_follower(&self) {
        let leader = self.admin.status().await.ok().and_then(|status| status.leader);
        let leader_name = format!("hub-{}", leader.unwrap_or(0));
        let processes = self.processes.list();
        if let Some(follower) = self.running().into_iter().find(|at| processes[*at].name != leader_name) {
            self.home.store(follower, Ordering::Relaxed);
        }
    }

    /// Lists the places of the running hubs, beginning with the home hub.
    fn running(&self) -> Vec<usize> {
        let processes = self.processes.list();
        let home = self.home.load(Ordering::Relaxed);
        (home..self.http.len()).chain(0..home).filter(|at| processes[*at].is_running).collect()
    }

    /// Returns the home hub's address for browsers, after choosing another hub if it has stopped.
    pub fn home(&self) -> SocketAddr {
        if let Some(first) = self.running().first() {
            self.home.store(*first, Ordering::Relaxed);
        }
        self.http[self.home.load(Ordering::Relaxed)]
    }

    /// Returns an operator's client that asks only the home hub.
    pub fn home_admin(&self) -> Admin {
        let home = self.running().first().copied().unwrap_or(0);
        self.admin.each().swap_remove(home).1
    }

    /// Reads a route of the dashboard from the first hub that answers. A form is sent with POST.
    pub async fn read_dashboard(&self, path: &str, form: Option<String>) -> Option<Value> {
        let method = if form.is_some() { "POST" } else { "GET" };
        for at in self.running() {
            let request = Request::builder()
                .method(method)
                .uri(path)
                .header(AUTHORIZATION, format!("Bearer {}", self.admin_token.expose()));
            let answer = exchange(self.ops[at], request, form.clone().unwrap_or_default().into());
            if let Ok(Ok(answer)) = timeout(SUMMARY_WITHIN + self.distance, answer).await {
                return Some(answer);
            }
        }
        None
    }

    /// Calls the visitors' API: a POST if there is a body, and otherwise a GET. The session may be empty.
    pub async fn call(&self, route: &str, session: &str, body: Option<Value>) -> Result<Value, Failure> {
        let mut request = Request::get(format!("/api/v1/{route}"));
        if !session.is_empty() {
            request = request.header(SESSION, session);
        }
        if body.is_some() {
            request = request.method("POST").header(CONTENT_TYPE, "application/json");
        }

        let body = body.map_or_else(Body::empty, |json| json.to_string().into());
        let within = ANSWER_WITHIN + self.distance * ROUND_TRIPS;
        timeout(within, exchange(self.home(), request, body))
            .await
            .map_err(|_| "the hub did not answer in time")?
    }
}

/// Sends one request on a connection of its own, and returns the JSON of a successful response.
async fn exchange(hub: SocketAddr, request: Builder, body: Body) -> Result<Value, Failure> {
    let address = hub.to_string();
    let mut server = WebServer::connect(&address).await?;
    let response = server.ask(request.header(HOST, address).body(body)?).await?;
    let status = response.status();
    let bytes = to_bytes(Body::new(response.into_body()), ANSWER_BYTES_MAX).await?;
    if status.is_success() {
        return Ok(serde_json::from_slice(&bytes)?);
    }

    let problem: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let detail =
        problem["detail"].as_str().map_or_else(|| format!("the hub answered {status}"), str::to_owned);
    Err(detail.into())
}
