//! A request about a site, from a visitor or from an operator.

use std::net::IpAddr;

use loop_proto::{session::IdempotencyKey, v1};

use crate::{errors::CallError, messages::EventCursor};

/// A request about a site, and who makes it.
#[derive(Clone)]
pub struct SiteCall {
    /// What is asked.
    pub request: v1::SiteRequest,
    /// `None`: an operator.
    pub visitor: Option<SiteVisitor>,
    /// This hub's address, for the line to embed.
    pub base_url: String,
}

/// A client that is no operator.
#[derive(Clone)]
pub struct SiteVisitor {
    /// The key of its session.
    pub session_id: String,
    /// The key of a new session, for single sign-on. A reply's `session` is one of these two.
    pub next_session_id: String,
    /// Its address.
    pub from: IpAddr,
    /// Whether it is on the machine of a hub that is not public.
    pub is_local: bool,
}

/// What is done with a [`SiteCall`]. Each variant says which type its [`Reply`](crate::Reply) has.
pub enum SiteQuery {
    /// Does the request's action, and replies with a boxed [`v1::SiteReply`].
    Action {
        /// A change that comes again with this key is answered without being done again.
        key: Option<IdempotencyKey>,
        /// Whether others could guess the id of the visitor's session.
        has_weak_session: bool,
    },
    /// Changes the settings that this value has, and replies with all of them in a box. An empty change only reads.
    Settings(Box<v1::Settings>),
    /// Asks for the [`Events`](crate::Events) of the site's forums and of its inbox, behind a cursor or from now on.
    Events(Option<EventCursor>),
}

/// Why a request about a site is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SiteError {
    /// A field is not as described.
    #[error("{0}")]
    Invalid(String),
    /// It needs an account, or the token is not valid.
    #[error("{0}")]
    Unauthenticated(String),
    /// The caller's role does not allow it.
    #[error("{0}")]
    Forbidden(&'static str),
    /// What it names does not exist for the caller.
    #[error("{0}")]
    NotFound(&'static str),
    /// It cannot be done as things are, such as at a limit.
    #[error("{0}")]
    Conflict(String),
    /// It was not served.
    #[error(transparent)]
    Unserved(#[from] CallError),
}

impl SiteError {
    /// Its status in gRPC.
    pub const fn code(&self) -> tonic::Code {
        match self {
            Self::Invalid(_) => tonic::Code::InvalidArgument,
            Self::Unauthenticated(_) => tonic::Code::Unauthenticated,
            Self::Forbidden(_) => tonic::Code::PermissionDenied,
            Self::NotFound(_) => tonic::Code::NotFound,
            Self::Conflict(_) | Self::Unserved(CallError::Upgrading) => tonic::Code::FailedPrecondition,
            Self::Unserved(_) => tonic::Code::Unavailable,
        }
    }
}
