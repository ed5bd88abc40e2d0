//! Services beside AtomJump's on the edge's ports, each at a path of its own. They are handed whole requests, WebSockets included; what
//! they are the edge does not know. The edge's bounds of connections and of silence hold for them too.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;

use super::route;
use crate::gateway::{CallError, Target};

/// Where academics' devices connect.
pub const DEVICES: &str = "/devices";

/// Answers requests at one path. Implemented by the hub.
pub trait Mount: Send + Sync + 'static {
    /// Returns whether the path exists at present.
    fn is_on(&self) -> bool {
        true
    }

    /// Whether somebody from this address may ask now. Else the request is not handed over.
    fn admits(&self, _from: IpAddr) -> Result<(), CallError> {
        Ok(())
    }

    /// Answers one request, which comes from this address. An answer may take as long as its client waits.
    fn answer(&self, request: Request<Incoming>, from: IpAddr) -> BoxFuture<'_, Response<Full<Bytes>>>;
}

/// A browser that wants to be introduced to others.
pub struct Newcomer {
    /// The key of its session; may be empty.
    pub session_id: String,
    /// The forum that its page shows.
    pub forum: Target,
    /// Its network address.
    pub address: IpAddr,
}

/// Introduces browsers that look at the same forum to one another, at `/assist`. Implemented by the hub.
pub trait Introduces: Send + Sync + 'static {
    /// Whether they may ask now. Else the request is not handed over.
    fn admits(&self, newcomer: &Newcomer) -> Result<(), CallError>;

    /// Answers one request of a page of ours, or of the forum's site.
    fn answer(&self, request: Request<Incoming>, newcomer: Newcomer) -> BoxFuture<'_, Response<Full<Bytes>>>;

    /// Whether some site lists this origin.
    fn is_site_origin(&self, origin: &str) -> bool;

    /// What the forum's readers have reported, as JSON. `None`: whoever asks is not its owner.
    fn savings(&self, asker: &Newcomer) -> Option<serde_json::Value>;
}

/// Those that this hub has.
#[derive(Clone, Default)]
pub struct Mounts {
    /// Socket.IO.
    pub realtime: Option<Arc<dyn Mount>>,
    /// Browsers that pass pictures to one another.
    pub assist: Option<Arc<dyn Introduces>>,
    /// Browsers that run fugitive's own client, which opens a WebSocket at `/`.
    pub fugitive: Option<Arc<dyn Mount>>,
    /// Academics' devices, at `/devices`.
    pub devices: Option<Arc<dyn Mount>>,
    /// Metrics for Prometheus, at `/metrics`.
    pub metrics: Option<Arc<dyn Mount>>,
}

impl Mounts {
    /// Whose a path is that is answered whoever asks, with its name in metrics. `upgrades`: they want to go on with a WebSocket.
    pub fn at(&self, path: &str, upgrades: bool) -> Option<(&dyn Mount, &'static str)> {
        let (mount, label) = match path {
            "/" if upgrades => (&self.fugitive, "fugitive"),
            "/metrics" => (&self.metrics, "metrics"),
            // A proxy's folder takes the place of `/api`.
            DEVICES | "/api/devices" => (&self.devices, "devices"),
            _ if route::is_realtime(path) => (&self.realtime, route::label(route::Route::Realtime)),
            _ => return None,
        };
        Some((mount.as_deref().filter(|mount| mount.is_on())?, label))
    }

    pub(crate) fn has_realtime(&self) -> bool {
        self.realtime.as_ref().is_some_and(|mount| mount.is_on())
    }
}
