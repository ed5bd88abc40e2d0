//! What the dashboard tells and has done, and for whom. Implemented by the hub, which answers hubctl by the same.

use futures::future::BoxFuture;
use http::request::Parts;
use loop_proto::{ids::ForumKey, v1};
use tonic::Status;

use crate::setup::Setup;

/// Why a request does not come from an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoOperator {
    /// It does not show the admin token.
    Stranger,
    /// So many wrong tokens came from there that none is looked at; so many seconds until the next one is.
    TooManyTries(u64),
}

/// Knows operators, and what they ask.
pub trait Desk: Send + Sync + 'static {
    /// Whether a request comes from an operator, by what it shows itself. Counts who guesses.
    fn admits(&self, request: &Parts) -> Result<(), NoOperator>;

    /// Returns the service behind the overview and the checklist.
    fn setup(&self) -> &dyn Setup;

    /// Every peer that ever joined.
    fn peers(&self) -> BoxFuture<'_, Vec<v1::PeerInfo>>;

    /// Forums on their way from peer to peer, the newest moves first, `limit` at most.
    fn moves(&self, limit: u32) -> Vec<v1::InvitationInfo>;

    /// What peers have said that cannot be, as this hub has seen it, the newest first.
    fn evidence(&self) -> Vec<v1::EvidenceInfo>;

    /// A page of forums.
    fn forums(&self, which: v1::ListForumsRequest) -> BoxFuture<'_, v1::ListForumsReply>;

    /// The forum whose name has this key.
    fn forum(&self, key: ForumKey) -> Option<v1::ForumInfo>;

    /// The titles of these forums, as far as they are found within seconds.
    fn titles(&self, forum_ids: Vec<u32>) -> BoxFuture<'_, Vec<v1::ForumTitle>>;

    /// Serves a request of `sites.proto` that erases something, asks about erasures, or lists the sites.
    fn erasure(&self, request: v1::SiteRequest) -> BoxFuture<'_, Result<v1::SiteReply, Status>>;

    /// What would be moved next, and what is due and cannot be done.
    fn plan(&self) -> BoxFuture<'_, Result<v1::ShowPlanReply, Status>>;

    /// Does these steps of it, as far as they are still due. How many those are.
    fn carry_out(&self, steps: Vec<v1::PlannedStep>) -> BoxFuture<'_, Result<u32, Status>>;

    /// Has a forum go from one peer to another.
    fn move_forum(&self, request: v1::MoveForumRequest) -> BoxFuture<'_, Result<(), Status>>;

    /// Takes its last move back.
    fn reverse_forum(&self, request: v1::ReverseForumRequest) -> BoxFuture<'_, Result<(), Status>>;

    /// Says what shall become of a peer.
    fn set_peer_state(&self, peer: u32, state: v1::PeerState) -> BoxFuture<'_, Result<(), Status>>;
}
