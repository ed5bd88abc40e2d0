//! Socket.IO and the directory of academics' devices, as the hub's HTTP server sees them.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use loop_devices::Door;
use loop_hub_chat::calls::limits::Limits;
use loop_hub_edge::{Mount, gateway::CallError};
use loop_net::live::Live;
use loop_raft_store::adapter::StateReader;
use loop_realtime::{Admission, OpenTo};

/// The door at `/devices`, and how much anybody may ask there.
pub struct DevicesDoor(pub Door, pub Arc<Limits>);

impl Mount for DevicesDoor {
    fn admits(&self, from: IpAddr) -> Result<(), CallError> {
        self.1.look_up(from)
    }

    fn answer(&self, request: Request<Incoming>, from: IpAddr) -> BoxFuture<'_, Response<Full<Bytes>>> {
        Box::pin(ready(self.0.answer(request, from)))
    }
}

/// The door at `/socket.io/`.
pub struct RealtimeDoor {
    pub door: loop_realtime::Door,
    /// Whether sessions are limited by address, which those of other servers are not.
    pub counts: bool,
    pub rule: Live<RealtimeRule>,
}

impl Mount for RealtimeDoor {
    fn is_on(&self) -> bool {
        self.rule.choice != Some(false)
    }

    fn answer(&self, request: Request<Incoming>, from: IpAddr) -> BoxFuture<'_, Response<Full<Bytes>>> {
        Box::pin(self.door.answer(request, self.counts.then_some(from)))
    }
}

/// What the options say about Socket.IO clients.
#[derive(PartialEq, Eq)]
pub struct RealtimeRule {
    /// `--realtime`, if it is set. It outranks the policy.
    pub choice: Option<bool>,
    /// What holds without `--realtime`, unless the policy closes Socket.IO.
    pub by_default: OpenTo,
}

/// The operator's policy and rate limits, as they apply to Socket.IO clients.
pub struct RealtimeAdmission {
    pub rule: Live<RealtimeRule>,
    pub state: StateReader,
    pub limits: Arc<Limits>,
}

impl Admission for RealtimeAdmission {
    fn open_to(&self) -> OpenTo {
        self.state.read(|state| match self.rule.choice {
            // A restore that another hub has awaited also ends the sessions that began here before it.
            _ if state.sites().backups().holds_visitors => OpenTo::Nobody,
            Some(true) => OpenTo::Anybody,
            Some(false) => OpenTo::Nobody,
            None if state.sites().policy().is_some_and(|policy| policy.closes_realtime) => OpenTo::Nobody,
            None => self.rule.by_default,
        })
    }

    fn takes_message(&self, from: IpAddr) -> bool {
        self.limits.direct_message(from).is_ok()
    }
}
