//! What operators order by the buttons of their page. Each order but an erasure can be taken back by another one.
//!
//! Orders are JSON, which no page of another site, or of another port, can have a browser send: it asks first whether it may, and is not
//! told so here.

use std::num::NonZeroU32;

use http::{HeaderMap, HeaderValue, StatusCode, header::CONTENT_TYPE};
use loop_proto::v1::{MoveForumRequest, PeerState, PlannedStep, ReverseForumRequest, SiteRequest};
use serde::Deserialize;
use tonic::{Code, Status};

use crate::answer::{self, Answer};

/// What a peer can be told here. Who wants to remove one tells hubctl, which asks back.
const STATES: [PeerState; 3] = [PeerState::Active, PeerState::Paused, PeerState::Draining];

/// One order.
#[derive(Debug, PartialEq)]
pub enum Order {
    /// What becomes of a peer.
    Peer(u32, PeerState),
    /// That these steps of the plan are done.
    Plan(Vec<PlannedStep>),
    /// That a forum goes from one peer to another.
    Move(MoveForumRequest),
    /// That it goes back.
    Reverse(ReverseForumRequest),
}

#[derive(Deserialize)]
struct PeerOrder {
    peer: u32,
    state: String,
}

#[derive(Deserialize)]
struct PlanOrder {
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct MoveOrder {
    forum: u32,
    /// Nobody would mean one more copy, which no other order here takes away.
    from: NonZeroU32,
    to: u32,
}

#[derive(Deserialize)]
struct ReverseOrder {
    forum: u32,
}

/// As it was told.
#[derive(Deserialize)]
struct Step {
    forum: u32,
    what: String,
    peer: u32,
    replaces: Option<u32>,
}

impl Order {
    /// What was sent to one of the addresses for orders.
    pub fn read(path: &str, headers: &HeaderMap, body: &[u8]) -> Result<Self, Status> {
        require_json(headers)?;
        let malformed = |error: serde_json::Error| Status::invalid_argument(error.to_string());
        match path {
            "/api/plan" => {
                let PlanOrder { steps } = serde_json::from_slice(body).map_err(malformed)?;
                Ok(Self::Plan(steps.into_iter().map(PlannedStep::from).collect()))
            }
            "/api/move" => {
                let MoveOrder { forum: forum_id, from, to: to_peer } =
                    serde_json::from_slice(body).map_err(malformed)?;
                let from_peer = from.get();
                Ok(Self::Move(MoveForumRequest { forum_id, from_peer, to_peer, ..Default::default() }))
            }
            "/api/reverse" => {
                let ReverseOrder { forum: forum_id } = serde_json::from_slice(body).map_err(malformed)?;
                Ok(Self::Reverse(ReverseForumRequest { forum_id, ..Default::default() }))
            }
            _ => peer_state(headers, body).map(|(peer, state)| Self::Peer(peer, state)),
        }
    }
}

/// Reads which state a peer is to get.
pub fn peer_state(headers: &HeaderMap, body: &[u8]) -> Result<(u32, PeerState), Status> {
    require_json(headers)?;
    let PeerOrder { peer, state } =
        serde_json::from_slice(body).map_err(|error| Status::invalid_argument(error.to_string()))?;
    let state = STATES.into_iter().find(|known| known.word() == state);
    let unknown = || Status::invalid_argument("a state is active, paused or draining");
    Ok((peer, state.ok_or_else(unknown)?))
}

pub fn require_json(headers: &HeaderMap) -> Result<(), Status> {
    let is_json = |kind: &HeaderValue| kind.as_bytes().starts_with(b"application/json");
    match headers.get(CONTENT_TYPE).is_some_and(is_json) {
        true => Ok(()),
        false => Err(Status::invalid_argument("an order has the content type application/json")),
    }
}

/// A request of `sites.proto` about erasures. The others would hand out the keys of sites.
pub fn erasure(headers: &HeaderMap, body: &[u8]) -> Result<SiteRequest, Status> {
    use loop_proto::v1::site_request::Action::{EraseImage, EraseMessage, EraseUser, ListErasures, Scrub};
    require_json(headers)?;
    let request: SiteRequest =
        serde_json::from_slice(body).map_err(|error| Status::invalid_argument(error.to_string()))?;
    match request.action {
        Some(EraseMessage(_) | EraseImage(_) | EraseUser(_) | ListErasures(_) | Scrub(_)) => Ok(request),
        _ => Err(Status::invalid_argument("this action is not about erasures")),
    }
}

impl From<Step> for PlannedStep {
    fn from(step: Step) -> Self {
        let Step { forum: forum_id, what, peer: peer_id, replaces } = step;
        Self { forum_id, what, peer_id, replaces: replaces.unwrap_or(0), ..Default::default() }
    }
}

/// Why something was not done, or cannot be told, in the hubs' words.
pub fn refused(no: &Status) -> Answer {
    let status = match no.code() {
        Code::InvalidArgument => StatusCode::BAD_REQUEST,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::FailedPrecondition => StatusCode::CONFLICT,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    answer::sentence(status, no.message())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(path: &str, kind: &'static str, body: &str) -> Result<Order, Code> {
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(kind))]);
        Order::read(path, &headers, body.as_bytes()).map_err(|no| no.code())
    }

    #[test]
    fn an_order_is_json_and_nothing_that_cannot_be_taken_back() {
        const JSON: &str = "application/json";
        let drain = r#"{"peer":3,"state":"draining"}"#;
        assert_eq!(read("/api/peer", JSON, drain), Ok(Order::Peer(3, PeerState::Draining)));
        // What forms of other sites' pages can be sent as.
        for kind in ["text/plain", "application/x-www-form-urlencoded", "multipart/form-data; boundary=a"] {
            assert_eq!(read("/api/peer", kind, drain), Err(Code::InvalidArgument), "{kind}");
        }
        for wrong in [r#"{"peer":3,"state":"removed"}"#, r#"{"peer":-3,"state":"active"}"#, "{}", ""] {
            assert_eq!(read("/api/peer", JSON, wrong), Err(Code::InvalidArgument), "{wrong}");
        }
    }

    #[test]
    fn a_forum_goes_from_one_peer_to_another_and_gets_no_more_copies() {
        let order = |path, body: &str| read(path, "application/json", body);
        let moved = MoveForumRequest { forum_id: 12, from_peer: 3, to_peer: 4, ..Default::default() };
        assert_eq!(order("/api/move", r#"{"forum":12,"from":3,"to":4}"#), Ok(Order::Move(moved)));
        for wrong in [r#"{"forum":12,"from":0,"to":4}"#, r#"{"forum":12,"from":null,"to":4}"#] {
            assert_eq!(order("/api/move", wrong), Err(Code::InvalidArgument), "{wrong}");
        }
        let back = ReverseForumRequest { forum_id: 12, ..Default::default() };
        assert_eq!(order("/api/reverse", r#"{"forum":12}"#), Ok(Order::Reverse(back)));
    }

    #[test]
    fn steps_come_back_as_they_were_told() {
        let told = r#"{"steps":[{"forum":1,"what":"invite","peer":4,"replaces":null,"why":"too few","held_back":false}]}"#;
        let step = PlannedStep { forum_id: 1, what: "invite".into(), peer_id: 4, ..Default::default() };
        assert_eq!(read("/api/plan", "application/json", told), Ok(Order::Plan(vec![step])));
    }
}
