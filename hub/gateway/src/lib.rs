//! The typed requests that the edge makes of a hub, and the traits through which it makes them.
//!
//! [`Forums`] serves what visitors ask, [`Files`] has files and images, and [`Gateway`] adds the facts that pages show. No method has
//! a default, so an implementation grants nothing by leaving one out. This crate knows neither HTTP's syntax nor how a request is served.

mod account;
pub mod chat_admin;
mod client;
pub mod configurable;
pub mod desk;
mod errors;
mod files;
mod form;
mod invitation;
mod messages;
mod read;
mod refusal;
mod reply;
mod script;
pub mod setup;
mod site;
pub mod write;

use std::time::Duration;

use futures::future::BoxFuture;
use loop_atomjump::Answer;
use loop_proto::{bots::BotToken, exposure::Exposure, v1};

use self::write::Write;
pub use self::{
    account::{
        AccountAction, AccountReply, AccountRequest, FollowedLink, GuestChoice, Identified, LinkKind,
        LinkOutcome,
    },
    client::{Asker, Client, SessionKind, Target},
    errors::{CallError, ForumError, UploadError},
    files::{Attachment, Files, Published},
    invitation::{Invitation, InvitationCode},
    messages::{
        Anchor, Change, Downloaded, EventCursor, Events, FINGERPRINT_MARK, Followed, MessageError, Sent,
        SharedEvent, Span,
    },
    read::{Query, Read, ScriptOutput},
    refusal::AccessRefusal,
    reply::{FromReply, Reply},
    script::Script,
    site::{SiteCall, SiteError, SiteQuery, SiteVisitor},
};

/// How long a client waits for a write by default, before it is told that the write is pending.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the requests of browsers and programs, each `within` a time.
pub trait Forums: Send + Sync + 'static {
    /// Answers from a state that holds everything that was acknowledged before the read.
    fn read(&self, read: Read, within: Duration) -> BoxFuture<'_, Result<Reply, MessageError>>;

    /// Commits a write, and says what has become of it.
    fn write(&self, write: Write, within: Duration) -> BoxFuture<'_, Result<Sent, MessageError>>;

    /// Commits a write that has come by a PHP route, and renders that route's answer.
    fn write_and_show(
        &self,
        write: Write,
        script: Script,
        within: Duration,
    ) -> BoxFuture<'_, Result<Answer, CallError>>;

    /// Serves a request about an account or a session.
    fn account(&self, request: AccountRequest, within: Duration) -> BoxFuture<'_, Identified>;

    /// Serves a request about a site.
    fn site(
        &self,
        call: SiteCall,
        query: SiteQuery,
        within: Duration,
    ) -> BoxFuture<'_, Result<Reply, SiteError>>;

    /// Follows a link out of a mail.
    fn follow_link(
        &self,
        link: FollowedLink,
        within: Duration,
    ) -> BoxFuture<'_, Result<LinkOutcome, CallError>>;

    /// Returns the right of a bot, whose session exists from then on, or `None` if its token is unknown or revoked.
    fn authenticate(
        &self,
        token: BotToken,
        within: Duration,
    ) -> BoxFuture<'_, Result<Option<v1::BotRight>, CallError>>;

    /// Returns the look of the chat of a forum with this name, or `None` if it has the built-in one.
    fn appearance(&self, name: &[u8], with_logo: bool) -> Option<v1::Appearance>;
}

/// A whole hub, as its HTTP server sees it. Its own methods only look up facts, and charge nobody.
pub trait Gateway: Forums + Files {
    /// Returns whether a read and a write would be served now, and what an operator must know. It sets the gauges that say the same.
    fn health(&self) -> v1::HealthReport;

    /// Returns the same report, and its problems as values.
    fn diagnose(&self) -> (v1::HealthReport, v1::Diagnosis);

    /// Returns whether visitors must wait until a backup has been restored.
    fn awaits_restore(&self) -> bool;

    /// Returns whether this server has replaced a lost one, which may have had another address.
    fn is_recovered(&self) -> bool;

    /// Returns which forums a client can open here.
    fn hosting(&self, is_local: bool) -> Hosting;

    /// Returns the private content that this server's volunteers can read.
    fn exposure(&self) -> Exposure;

    /// Returns the HTTP addresses of all hubs, this one first.
    fn hub_http_addrs(&self) -> Vec<String>;

    /// Returns the origins whose pages may frame the chat of a forum with this name. An empty list allows all.
    fn framing_origins(&self, name: &[u8]) -> Vec<String>;

    /// Returns the address of the conversation for which a link with this token has confirmed an e-mail address.
    fn link_back(&self, token: &str) -> Option<String>;

    /// Returns what an invitation is good for now.
    fn invitation(
        &self,
        code: InvitationCode,
        within: Duration,
    ) -> BoxFuture<'_, Result<Invitation, CallError>>;
}

/// Which forums a client can open on a server.
#[derive(Clone, Copy, Debug)]
pub struct Hosting {
    /// Whether accounts can make sites.
    pub has_sites: bool,
    /// Whether it cannot open forums outside sites, so that the front page can have no chat.
    pub is_sites_only: bool,
}
