//! Owns a site and a support desk. On request, it tries what visitors do at one hub, and compares the outcome with that hub's status.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use loop_proto::{
    problems::Request,
    v1::{self, admin_service_client::AdminServiceClient},
};
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{
    exchange,
    photographer::exchange_at,
    site_client::{Client, PAUSE, with_body},
};
use crate::{
    images::noise,
    world::{
        World,
        operator::{channel, signed},
    },
};

/// A hub answers or gives up within this time.
const PATIENCE: Duration = Duration::from_secs(15);
/// This forum exists from the start.
const LOBBY: &str = "lobby";

/// What the inspector is asked to do.
#[derive(Clone)]
pub enum Errand {
    /// Confine the site, or end that.
    Confine(bool),
    /// Compare the status of this hub with what it does.
    Inspect(String),
}

/// What the status has said of one kind of request, and what such requests have done.
#[derive(Debug)]
pub struct Finding {
    /// The kind of request.
    pub request: Request,
    /// What the status has said against it.
    pub refusals: Vec<v1::RefusedRequest>,
    /// Whether each such request has succeeded.
    pub successes: Vec<bool>,
}

/// The outcome of one inspection.
#[derive(Debug)]
pub struct Inspection {
    /// The answer to "Is it working?".
    pub working: String,
    /// There is one for each of the five requests.
    pub findings: Vec<Finding>,
}

/// The story and the inspector talk through this.
#[derive(Default)]
pub struct Clipboard {
    /// The inspector removes the errand when it is done.
    pub errand: Option<Errand>,
    /// It is `None` if the hub has sent no status.
    pub inspection: Option<Inspection>,
    /// The hubs have acknowledged so many images.
    pub images: u64,
}

impl Clipboard {
    fn finish_errand(&mut self, inspection: Option<Inspection>) {
        let mut findings = inspection.iter().flat_map(|inspection| &inspection.findings);
        let has_image =
            findings.any(|finding| finding.request == Request::Image && finding.successes == [true]);
        *self = Self { errand: None, inspection, images: self.images + u64::from(has_image) };
    }
}

struct Inspector {
    client: Client,
    owner: String,
    site: String,
    desk: String,
}

impl World {
    /// The inspector comes. Its first errand is done once it has a site, a desk and a forum.
    pub fn add_inspector(&mut self) -> Arc<Mutex<Clipboard>> {
        let clipboard =
            Arc::new(Mutex::new(Clipboard { errand: Some(Errand::Confine(false)), ..Clipboard::default() }));
        let client = self.site_client(375);
        let shared = Arc::clone(&clipboard);
        self.sim.client("inspector", async move {
            let mut inspector = Inspector::move_in(client).await?;
            for number in 0.. {
                let errand = shared.lock().errand.clone();
                let inspection = match errand {
                    Some(Errand::Confine(confined)) => inspector.confine(confined).await,
                    Some(Errand::Inspect(hub)) => inspector.inspect(&hub, number).await,
                    None if inspector.client.oracle.is_closing() => break,
                    None => {
                        sleep(PAUSE).await;
                        continue;
                    }
                };
                shared.lock().finish_errand(inspection);
            }
            Ok(())
        });
        clipboard
    }
}

impl Inspector {
    async fn move_in(mut client: Client) -> turmoil::Result<Self> {
        let (owner, site) = client.open_site().await?;
        let made = client.site(&owner, json!({"action": {"create": {"name": "Help", "desk": true}}})).await;
        let desk = made["sites"][0]["id"].as_str().ok_or("no desk")?.to_owned();
        let first = json!({"forum": LOBBY, "name": "Ida", "text": "Welcome"});
        client.call("inspector", ("POST", "messages"), &first.to_string()).await.ok_or("no lobby")?;
        Ok(Self { client, owner, site, desk })
    }

    async fn confine(&mut self, confined: bool) -> Option<Inspection> {
        let request = json!({"site": self.site, "action": {"set_confinement": {"confined": confined}}});
        // The hubs refuse this while all trusted peers are being drained, so it is tried only once.
        self.client.attempt("POST /site", &with_body(&self.owner, &request.to_string())).await;
        None
    }

    /// `number` makes the names of its sessions and forums new.
    async fn inspect(&self, hub: &str, number: u64) -> Option<Inspection> {
        let mut admin = AdminServiceClient::new(channel(&self.client.net, hub).ok()?);
        let asked = admin.diagnose(signed(v1::DiagnoseRequest { catch_up: false }));
        let reply = timeout(PATIENCE, asked).await.ok()?.ok()?.into_inner();
        let refused = reply.diagnosis?.refused;

        let finding = async |request: Request| Finding {
            request,
            refusals: refused.iter().filter(|refusal| refusal.request == request.label()).cloned().collect(),
            successes: self.attempt(hub, request, number).await,
        };
        Some(Inspection {
            working: reply.overview?.working,
            findings: join_all(Request::ALL.map(finding)).await,
        })
    }

    async fn attempt(&self, hub: &str, request: Request, number: u64) -> Vec<bool> {
        let session = format!("inspector-{}-{number}", request.label().replace('_', "-"));
        let forums = match request {
            Request::Read => {
                return vec![
                    self.call(hub, &session, &format!("GET /api/v1/messages?forum={LOBBY}"), "").await,
                ];
            }
            Request::Image => {
                let image = noise(number).expect("an image in memory");
                return vec![
                    exchange_at(&self.client.net, hub, "POST /api/v1/images", &image).await.is_some(),
                ];
            }
            Request::Post => vec![LOBBY.to_owned()],
            Request::NewForum => vec![format!("new-{number}"), format!("{}/new-{number}", self.site)],
            Request::Conversation => vec![format!("{}/help", self.desk)],
        };
        let post = async |(at, forum): (usize, String)| {
            let message = json!({"forum": forum, "name": "Ida", "text": format!("Question {number} about {}", request.label())});
            self.call(hub, &format!("{session}-{at}"), "POST /api/v1/messages", &message.to_string()).await
        };
        join_all(forums.into_iter().enumerate().map(post)).await
    }

    /// Returns whether the hub has done it. Status 202 only says that the hub will try.
    async fn call(&self, hub: &str, session: &str, request: &str, body: &str) -> bool {
        let rest = with_body(session, body);
        matches!(
            timeout(PATIENCE, exchange(&self.client.net, hub, request, &rest)).await,
            Ok(Ok((200 | 201, ..)))
        )
    }
}
