//! What the dashboard needs for its overview and its set-up checklist. The operators' wing implements it.

use bytes::Bytes;
use futures::{future::BoxFuture, stream::BoxStream};
use loop_proto::{cluster_changes::Snapshot, v1};
use tonic::Status;

/// The result of an operator's request.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, Status>>;

/// Why a login link does not work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkError {
    /// Somebody has logged in with it.
    Used,
    /// It is too old.
    Expired,
    /// The link is incomplete, was made by another hub, or was made before this hub restarted.
    Unknown,
}

/// One login to the dashboard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Login {
    /// A rotation begins a new round, and ends the logins of all earlier ones.
    pub round: u32,
    /// This tells it from the other logins of its round.
    pub id: u64,
}

/// How often operators have made backups, were shown the recovery key, and have rotated the secrets.
#[derive(Clone, Copy, Debug, Default)]
pub struct SecretUses {
    /// So many backups were made.
    pub backups: u32,
    /// So often the recovery key was shown.
    pub recovery_keys: u32,
    /// So often the secrets were rotated.
    pub rotations: u32,
}

/// A site that an operator has created.
pub struct NewSite {
    /// The site itself.
    pub site: v1::SiteInfo,
    /// The password of the owner's account, if that account was created with the site.
    pub password: Option<String>,
    /// The owner takes the site with this link, if an unconfirmed account had their address.
    pub link: Option<String>,
}

/// A backup as one tar file.
pub struct BackupFile {
    /// Its length in bytes.
    pub size: u64,
    /// Its contents.
    pub bytes: BoxStream<'static, Bytes>,
    /// Whether it has passed its checks.
    pub is_verified: bool,
}

/// The daily backups of one hub.
pub struct DailyBackups {
    /// The folder that holds them.
    pub folder: String,
    /// The hub keeps so many. With 0, it makes none.
    pub keep: usize,
    /// The newest comes first.
    pub backups: Vec<DailyBackup>,
}

/// One daily backup.
pub struct DailyBackup {
    /// This is the name of its folder.
    pub name: String,
    /// When it was made, in Unix milliseconds.
    pub at_ms: u64,
    /// How many messages it has.
    pub messages: u64,
    /// Its size in bytes.
    pub bytes: u64,
    /// Whether nothing is missing from it.
    pub is_complete: bool,
    /// Whether it has passed its checks.
    pub is_verified: bool,
    /// It is another server's.
    pub is_foreign: bool,
}

/// The backups that a hub makes of its own server.
pub trait Backups: Send + Sync {
    /// Makes a backup for a browser.
    fn download(&self) -> Reply<'_, BackupFile>;

    /// Lists the daily backups.
    fn daily(&self) -> Reply<'_, DailyBackups>;

    /// Makes a daily backup ahead of its time.
    fn back_up_now(&self) -> Reply<'_, ()>;
}

/// Serves the overview, the checklist and the logins of the dashboard.
pub trait Setup: Send + Sync {
    /// Spends the code of a login link.
    fn redeem_login_link(&self, code: &str) -> Result<(), LinkError>;

    /// Begins a login in the present round.
    fn begin_login(&self) -> Login;

    /// Returns whether a logout or a rotation has ended this login.
    fn has_login_ended(&self, login: Login) -> bool;

    /// Ends a login, whose cookie expires at `until_s`, on all hubs.
    fn end_login(&self, login: Login, until_s: u64) -> BoxFuture<'_, ()>;

    /// Returns how often operators have used the secrets.
    fn uses_of_secrets(&self) -> SecretUses;

    /// Returns the status, the overview and the problems of one moment.
    fn diagnose(&self) -> BoxFuture<'_, v1::DiagnoseReply>;

    /// Returns when this hub has caught up with the cluster's log.
    fn wait_until_current(&self) -> BoxFuture<'_, ()>;

    /// Returns when a stall that has just begun is over, or has lasted long enough for visitors to notice it.
    fn wait_out_stall(&self) -> BoxFuture<'_, ()>;

    /// Returns what visitors could no longer do if a peer had this state. It changes nothing.
    fn preview_peer_state(&self, peer: u32, state: v1::PeerState) -> BoxFuture<'_, Vec<v1::RefusedRequest>>;

    /// Takes a snapshot for the list of events. It leaves out the peers' figures, which are costly to count.
    fn snapshot(&self) -> Snapshot;

    /// Returns the copies of the archive, or `None` if the archive is off.
    fn archive_copies(&self) -> Option<Vec<v1::ArchiveCopy>>;

    /// Describes the forum with this id.
    fn forum_by_id(&self, id: u32) -> Result<v1::ForumInfo, Status>;

    /// Creates a site, and an account for its owner if they have none.
    fn create_site(&self, site: v1::CreateSite) -> Reply<'_, NewSite>;

    /// Returns the recovery key while the archive is off. It changes nothing.
    fn recovery_key(&self) -> Reply<'_, String>;

    /// Turns the archive on, if the operator has typed the recovery key correctly.
    fn enable_archive(&self, typed_key: String) -> Reply<'_, ()>;

    /// Makes a join code, whose machines get only the archive if `is_archive_only`.
    fn invite(
        &self,
        request: v1::MakeJoinCodeRequest,
        is_archive_only: bool,
    ) -> Reply<'_, v1::MakeJoinCodeReply>;

    /// Lists the join codes.
    fn invitations(&self) -> BoxFuture<'_, Vec<v1::JoinCodeInfo>>;

    /// Revokes the join code with this number.
    fn revoke_invitation(&self, number: u32) -> Reply<'_, ()>;

    /// Returns whose chats the server hosts: `own-sites`, `anybody`, `mixed` or `unchosen`.
    fn hosting(&self) -> &'static str;

    /// Opens the server to anybody, or restricts it to the operator's own sites.
    fn choose_hosting(&self, is_open: bool) -> Reply<'_, ()>;

    /// Gives an account a new password, and returns it.
    fn reset_password(&self, email: String) -> Reply<'_, String>;

    /// Returns the bounds of the replicated state.
    fn quotas(&self) -> Vec<v1::BoundInfo>;

    /// Raises a bound. It refuses to lower one, because that may delete data.
    fn raise_quota(&self, name: String, value: u64) -> Reply<'_, ()>;

    /// Lets the status count a verified backup as made now.
    fn note_backup(&self) -> Reply<'_, ()>;

    /// Returns when the mail server has accepted a test mail.
    fn send_test_mail(&self, to: String) -> Reply<'_, ()>;

    /// Changes the cluster's configuration, and returns it without its secrets.
    fn configure(&self, changes: Vec<v1::OptionChange>) -> Reply<'_, v1::ConfigureReply>;
}
