//! Introductions of browsers as the hub's HTTP server sees them, and who may read what as they are told.

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use loop_assist::{Door, Gate, Hall, Reader};
use loop_atomjump::Role;
use loop_hub_chat::{
    calls::{Readers, limits::Limits},
    settings::ChatSettings,
};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_edge::{Introduces, Mount, Newcomer, gateway::CallError};
use loop_net::{callers::counted, live::Live};
use loop_proto::overload::Resource;
use loop_raft_store::machine::HubState;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::site_origins::SiteOrigins;

/// Time to find out whether somebody may read a forum: it may have to be loaded.
const LOOK_WITHIN: Duration = Duration::from_secs(5);

/// Serves `/assist`.
pub struct AssistDoor {
    /// Opens the WebSockets.
    pub door: Door,
    /// Has the browsers' reports.
    pub hall: Arc<Hall>,
    /// How much anybody may ask.
    pub limits: Arc<Limits>,
    /// Knows owners and sites.
    pub log: AgreedLog,
    /// The origins of all sites.
    pub origins: SiteOrigins,
}

impl Introduces for AssistDoor {
    fn admits(&self, Newcomer { session_id, forum, address }: &Newcomer) -> Result<(), CallError> {
        self.limits.meet(session_id, counted(*address), forum.key)
    }

    fn answer(&self, request: Request<Incoming>, newcomer: Newcomer) -> BoxFuture<'_, Response<Full<Bytes>>> {
        let Newcomer { session_id, forum, address } = newcomer;
        let reader = Reader { session_id: session_id.clone(), forum: forum.key };
        let is_banned = Arc::new(Readers::ban_check(self.log.clone(), session_id, address, forum));
        Box::pin(async move {
            let answer = self.door.answer(request, reader, counted(address), is_banned).await;
            let (_, (places, places_max)) = self.hall.held();
            if answer.status() == StatusCode::SERVICE_UNAVAILABLE && places >= places_max {
                self.log.refusals().count(Resource::Connections);
            }
            answer
        })
    }

    fn is_site_origin(&self, origin: &str) -> bool {
        let of_all_sites = |state: &HubState| {
            let settings = state.sites().all().filter_map(|site| state.sites().site(site)?.settings.as_ref());
            settings.flat_map(|settings| settings.origins.iter().cloned()).collect()
        };
        self.origins.has(origin, || self.log.read(of_all_sites))
    }

    fn savings(&self, Newcomer { session_id, forum, .. }: &Newcomer) -> Option<Value> {
        let role = self.log.read(|state| state.visitor(session_id, state.forum_by_key(forum.key)).role);
        (role == Role::Owner).then(|| match self.hall.moved_in(&forum.key) {
            Some((moved, age)) => {
                json!({ "hub": moved.hub, "readers": moved.readers, "seconds": age.as_secs() })
            }
            None => json!({}),
        })
    }
}

/// The same door for browsers that run fugitive's own client.
pub struct FugitiveDoor(pub Door);

impl Mount for FugitiveDoor {
    fn answer(&self, request: Request<Incoming>, from: IpAddr) -> BoxFuture<'_, Response<Full<Bytes>>> {
        Box::pin(ready(self.0.answer_stranger(request, counted(from))))
    }
}

/// Lets in who may read a forum, where its readers are to meet.
pub struct AssistGate {
    /// Knows who may read what.
    pub readers: Readers,
    /// This says where they are to meet.
    pub settings: Live<ChatSettings>,
}

impl Gate for AssistGate {
    fn admits<'a>(&'a self, reader: &'a Reader) -> BoxFuture<'a, bool> {
        let Self { readers, settings } = self;
        // First, for it costs nothing: in most forums nobody meets. Where this hub is behind, browsers come again.
        if !readers.log.read(|state| settings.assisted_forums.has(state, state.forum_by_key(reader.forum))) {
            return Box::pin(ready(false));
        }
        let may_read = readers.has(&reader.session_id, reader.forum, Instant::now() + LOOK_WITHIN);
        // Who cannot be told apart from a stranger is one.
        Box::pin(async move { may_read.await.unwrap_or(false) })
    }
}
