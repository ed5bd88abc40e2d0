//! What the dashboard needs for its overview and its set-up checklist. The operators' wing implements it.

use futures::future::BoxFuture;
use loop_proto::{cluster_changes::Snapshot, v1};
use tonic::Status;

pub type Reply<'a, T> = BoxFuture<'a, Result<T, Status>>;

/// Why a login link does not work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkError {
    Used,
    Expired,
    /// The link is incomplete, was made by another hub, or was made before this hub restarted.
    Unknown,
}

/// A site that an operator has created.
pub struct NewSite {
    pub site: v1::SiteInfo,
    /// The password of the owner's account, if that account was created with the site.
    pub password: Option<String>,
}

pub trait Setup: Send + Sync {
    /// Spends the code of a login link.
    fn redeem_login_link(&self, code: &str) -> Result<(), LinkError>;

    /// Returns the status, the overview and the problems of one moment.
    fn diagnose(&self) -> BoxFuture<'_, v1::DiagnoseReply>;

    /// Returns when a stall that has just begun is over, or has lasted long enough for visitors to notice it.
    fn wait_out_stall(&self) -> BoxFuture<'_, ()>;

    /// Returns what visitors could no longer do if a peer had this state. It changes nothing.
    fn preview_peer_state(&self, peer: u32, state: v1::PeerState) -> BoxFuture<'_, Vec<v1::RefusedRequest>>;

    /// Takes a snapshot for the list of events. It leaves out the peers' figures, which are costly to count.
    fn snapshot(&self) -> Snapshot;

    /// Returns the copies of the archive, or `None` if the archive is off.
    fn archive_copies(&self) -> Option<Vec<v1::ArchiveCopy>>;

    fn forum_by_id(&self, id: u32) -> Result<v1::ForumInfo, Status>;

    /// Creates a site, and an account for its owner if they have none.
    fn create_site(&self, site: v1::CreateSite) -> Reply<'_, NewSite>;

    /// Returns the recovery key while the archive is off. It changes nothing.
    fn recovery_key(&self) -> Reply<'_, String>;

    /// Turns the archive on, if the operator has typed the recovery key correctly.
    fn enable_archive(&self, typed_key: String) -> Reply<'_, ()>;

    fn invite(
        &self,
        request: v1::MakeJoinCodeRequest,
        is_archive_only: bool,
    ) -> Reply<'_, v1::MakeJoinCodeReply>;

    fn invitations(&self) -> BoxFuture<'_, Vec<v1::JoinCodeInfo>>;

    fn revoke_invitation(&self, number: u32) -> Reply<'_, ()>;

    /// Returns when the mail server has accepted a test mail.
    fn send_test_mail(&self, to: String) -> Reply<'_, ()>;
}
