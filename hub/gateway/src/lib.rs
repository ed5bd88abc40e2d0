//! The doors between the edge and the cluster, for browsers and for programs. Owns what a client call is, once it has been validated.
//! Never knows HTTP syntax, nor how a call is served.

mod call;
pub mod chat_admin;
mod compat;
pub mod configurable;
pub mod desk;
mod errors;
mod form;
mod invitation;
mod messages;
mod refusal;
pub mod setup;
pub mod write;

use std::{net::IpAddr, time::Duration};

use bytes::Bytes;
use futures::{future::BoxFuture, stream::BoxStream};
use loop_atomjump::{Answer, find::Wanted, options::Outcome, post::Post};
use loop_proto::{
    bots::BotToken, content::ContentHash, exposure::Exposure, ids::MessageId, session::IdempotencyKey,
    uploads::UploadName, v1,
};

use self::write::Write;
pub use self::{
    call::{ClientCall, Opening},
    errors::{CallError, ForumError, ReviseError, UploadError},
    invitation::Invitation,
    messages::{
        Anchor, Downloaded, EventCursor, Events, FINGERPRINT_MARK, MessageError, Sent, SharedEvent, Span,
    },
    refusal::AccessRefusal,
};

/// How long a client waits for a write by default, before it is told that the write is pending.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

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

/// What came of a call about who somebody is.
#[derive(Clone, Debug)]
pub struct Identified<T = Answer> {
    /// What the client is told.
    pub answer: Result<T, CallError>,
    /// Whether the session goes on under the next key. It may, whatever has failed after that.
    pub goes_on_as_next: bool,
}

impl<T> Identified<T> {
    /// The session is the one it was.
    pub const fn as_before(answer: Result<T, CallError>) -> Self {
        Self { answer, goes_on_as_next: false }
    }
}

/// A link out of a mail, as somebody follows it.
#[derive(Clone)]
pub struct FollowedLink {
    /// What stands in its address. Whoever has it needs to be nobody else.
    pub token: String,
    /// What was typed where it leads, for somebody has pressed the button there. `None`: programs that look at mails come so far.
    pub pressed: Option<String>,
    /// The client's address.
    pub from: IpAddr,
}

/// What links out of mails are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkKind {
    /// A new password.
    Password,
    /// To confirm an address.
    Address,
    /// To hear no more of a forum, or of a site.
    Unsubscribe,
    /// To confirm the address that a guest has left in a site.
    Contact,
}

/// Where a link out of a mail has led.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkOutcome {
    /// Nowhere: it is too old, was used before, or is none.
    Void,
    /// It will do what it is for once a button is pressed.
    Asks(LinkKind),
    /// What was typed is no password that an account may have.
    BadPassword,
    /// What was typed is not the password of the account that wants the address.
    WrongPassword,
    /// It is done.
    Done(LinkKind),
}

/// A file that is published, as browsers are told of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// Its path.
    pub path: String,
    /// What its bytes hash to.
    pub hash: ContentHash,
    /// How many they are.
    pub size: u64,
    /// What it is.
    pub kind: v1::ContentType,
}

/// What a browser that watches a forum is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Its list is another one.
    List {
        /// Through which record of the forum it has been told everything. A number to go on from.
        through: u64,
        /// What is new, as JSON in one line.
        json: Bytes,
    },
    /// So many browsers show the forum now, this one included.
    Company(usize),
}

/// Serves client calls. Implemented by the hub; by a scripted one in the shim's own tests.
pub trait Gateway: Send + Sync + 'static {
    /// Appends the call to the log, has it executed and answers once its facts are committed.
    fn write(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Answer, CallError>>;

    /// Commits a write that has come by a PHP route. `call` only says how the forum is shown afterwards.
    /// The edge calls this method, and its default serves implementations that know only [`Self::write`].
    fn submit_and_show(
        &self,
        write: Write,
        mut call: ClientCall,
        within: Duration,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        call.note(&write.client);
        self.write(call, within)
    }

    /// Answers from rows that hold everything acknowledged before the call.
    fn read(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Answer, CallError>>;

    /// Answers what people say of themselves and of their forums. What they say, passwords among it, is kept by nobody. Where the
    /// session gains rights by it, it goes on under the key `next`: its id from before may be known to others.
    fn account(&self, call: ClientCall, next: String, within: Duration) -> BoxFuture<'_, Identified>;

    /// Follows a link out of a mail. Where no mail is sent, none leads anywhere.
    fn follow(&self, _: FollowedLink, _: Duration) -> BoxFuture<'_, Result<LinkOutcome, CallError>> {
        Box::pin(std::future::ready(Ok(LinkOutcome::Void)))
    }

    /// The address of the conversation for which a link with this token has confirmed an e-mail address.
    fn link_back(&self, _token: &str) -> Option<String> {
        None
    }

    /// What the call's list is, and from then on how it changes, until the hub cannot know any more. Nothing is told at first
    /// to a browser that has been told all `through` the newest record.
    fn watch(
        &self,
        call: ClientCall,
        through: Option<u64>,
        within: Duration,
    ) -> BoxFuture<'_, Result<BoxStream<'static, Change>, CallError>>;

    /// Answers with a forum's messages to take away, from its replicas. `within` is the time for each part of a file.
    fn download(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Downloaded, CallError>>;

    /// Answers with a page of what is found in a forum.
    fn search(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<Answer, CallError>>;

    /// What a script of an AtomJump plugin says, by its path below AtomJump's folder.
    fn plugin<'a>(
        &'a self,
        script: &'a str,
        call: ClientCall,
        within: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>>;

    /// What is published at a path. Asks nobody.
    fn published(&self, path: &str) -> Option<Published>;

    /// Whether a picture is private or confined, so that browsers must not pass it on.
    fn is_restricted(&self, _name: UploadName) -> bool {
        false
    }

    /// Whether a picture is in no message that everybody may read, so that shared caches must not keep it.
    fn is_private(&self, name: UploadName) -> bool {
        self.is_restricted(name)
    }

    /// What is published at a path, for a picture that somebody may have uploaded a moment ago through another hub.
    fn uploaded<'a>(
        &'a self,
        path: &'a str,
        within: Duration,
    ) -> BoxFuture<'a, Result<Option<Published>, CallError>>;

    /// Keeps a picture for whoever has the session with this key. At which path it is served from then on.
    fn upload<'a>(
        &'a self,
        session: &'a str,
        sent: Bytes,
        within: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>>;

    /// The same, but a picture that comes again with this idempotency key keeps its path.
    fn upload_once<'a>(
        &'a self,
        session: &'a str,
        sent: Bytes,
        _key: IdempotencyKey,
        within: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>> {
        self.upload(session, sent, within)
    }

    /// The bytes of a published file, from some peer; of its size and hash, or none.
    fn content<'a>(
        &'a self,
        file: &'a Published,
        within: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>>;

    /// Whether a read and a write would be served now, and what an operator must know. Sets the gauges that say the same.
    fn health(&self) -> v1::HealthReport;

    /// Returns the same report, and its problems as values.
    fn diagnose(&self) -> (v1::HealthReport, v1::Diagnosis) {
        (self.health(), v1::Diagnosis::default())
    }

    /// The origins whose pages may frame the chat of a forum with this name; empty: all.
    fn framing_origins(&self, _name: &[u8]) -> Vec<String> {
        Vec::new()
    }

    /// Whether visitors must wait until a backup has been restored.
    fn awaits_restore(&self) -> bool {
        false
    }

    /// Whether this server has replaced a lost one, which may have had another address.
    fn is_recovered(&self) -> bool {
        false
    }

    /// Whether this server has an image. Unlike [`Self::published`], this does not count as a read of it.
    fn has_image(&self, _path: &str) -> bool {
        false
    }

    /// Whether accounts can make sites.
    fn has_sites(&self) -> bool {
        false
    }

    /// Returns whether a client cannot open forums outside sites, so that the front page can have no chat.
    fn is_sites_only(&self, _is_local: bool) -> bool {
        false
    }

    /// Returns the private content that this server's volunteers can read.
    fn exposure(&self) -> Exposure {
        Exposure::UNKNOWN
    }

    /// What the join code with this hash is good for now.
    fn invitation(&self, _code: [u8; 32], _within: Duration) -> BoxFuture<'_, Result<Invitation, CallError>> {
        Box::pin(async { Err(CallError::Upgrading) })
    }

    /// The same for the code of an invitation to the circle of devices.
    fn device_invitation(
        &self,
        _code: String,
        _within: Duration,
    ) -> BoxFuture<'_, Result<Invitation, CallError>> {
        Box::pin(async { Err(CallError::Upgrading) })
    }

    /// HTTP addresses of all hubs, this one first.
    fn hub_http_addrs(&self) -> Vec<String>;
}

/// What somebody who follows a forum is told.
pub type Followed = BoxStream<'static, Result<v1::WatchEvent, ForumError>>;

/// Forums as programs use them: what they ask is what browsers ask, and what they are told are values. Implemented by the hub.
pub trait Forums: Send + Sync + 'static {
    /// Commits a write, and says what has become of it.
    /// The edge calls this method for each kind of write, and its default serves implementations that know only the others.
    fn submit(&self, write: Write, within: Duration) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(write.submit_as_call(self, within))
    }

    /// Has a message written, and says which one it is once it is committed.
    fn post(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<MessageId, ForumError>>;

    /// Has a message deleted, if it is its author who asks, or the forum's owner.
    fn hide(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<(), ForumError>>;

    /// At most `limit` messages, newest first; only what stands before the one that is named.
    fn messages(
        &self,
        call: ClientCall,
        before: Option<MessageId>,
        limit: usize,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::ReadReply, ForumError>>;

    /// What has been said since `after`, or is said from now on, until the hub cannot know any more.
    fn follow(
        &self,
        call: ClientCall,
        after: Option<v1::Bookmark>,
        within: Duration,
    ) -> BoxFuture<'_, Result<Followed, ForumError>>;

    /// Edits a message, or changes a reaction to it. The call is that of its removal.
    fn revise(
        &self,
        _call: ClientCall,
        _change: (MessageId, loop_atomjump::Revision),
        _within: Duration,
    ) -> BoxFuture<'_, Result<(), ReviseError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// Counts the messages behind `marker` that the session with the key `reader` has not written.
    fn unread(
        &self,
        _call: ClientCall,
        _reader: String,
        _marker: (u64, u32),
        _within: Duration,
    ) -> BoxFuture<'_, Result<loop_atomjump::Unread, CallError>> {
        Box::pin(async { Err(CallError::Upgrading) })
    }

    /// Has a message or a typing notice written, if what it names exists.
    fn send(&self, _call: ClientCall, _within: Duration) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The same for a call whose form was made of `post`, and need not be parsed.
    fn send_post(
        &self,
        call: ClientCall,
        _post: Post,
        within: Duration,
    ) -> BoxFuture<'_, Result<Sent, MessageError>> {
        self.send(call, within)
    }

    /// A page of at most `limit` messages.
    fn list(
        &self,
        _call: ClientCall,
        _page: (Span, usize),
        _within: Duration,
    ) -> BoxFuture<'_, Result<v1::MessagePage, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The same as JSON, which readers can share.
    fn list_json(
        &self,
        call: ClientCall,
        page: (Span, usize),
        within: Duration,
    ) -> BoxFuture<'_, Result<Bytes, MessageError>> {
        let page = self.list(call, page, within);
        Box::pin(async { Ok(serde_json::to_vec(&page.await?).expect("it has only plain values").into()) })
    }

    /// One message.
    fn get(
        &self,
        _call: ClientCall,
        _id: MessageId,
        _within: Duration,
    ) -> BoxFuture<'_, Result<v1::ChatMessage, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The same as [`Self::hide`], but refused unless the message is deleted by it.
    fn delete(
        &self,
        _call: ClientCall,
        _id: MessageId,
        _within: Duration,
    ) -> BoxFuture<'_, Result<(), MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The wanted page of a search, and then the pages that it names.
    fn find(
        &self,
        _call: ClientCall,
        _wanted: Wanted,
        _within: Duration,
    ) -> BoxFuture<'_, Result<Vec<v1::SearchPage>, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// Counts the messages of each call's forum. The counts have no names.
    fn count(
        &self,
        _calls: Vec<ClientCall>,
        _within: Duration,
    ) -> BoxFuture<'_, Result<Vec<v1::ForumCount>, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// What has changed since a cursor, or changes from now on. A page with a `seat` counts among those who show the forum.
    fn events(
        &self,
        _call: ClientCall,
        _cursor: Option<EventCursor>,
        _seat: Option<u64>,
        _within: Duration,
    ) -> BoxFuture<'_, Result<Events, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The same for all forums of the site that the call names, and for its inbox.
    fn site_events(
        &self,
        _call: SiteCall,
        _cursor: Option<EventCursor>,
        _within: Duration,
    ) -> BoxFuture<'_, Result<Events, SiteError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The right of a bot, whose session exists from then on; `None`: the token is unknown, or revoked.
    fn authenticate(
        &self,
        _token: BotToken,
        _within: Duration,
    ) -> BoxFuture<'_, Result<Option<v1::BotRight>, MessageError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// Serves a request about a site.
    fn site(&self, _call: SiteCall, _within: Duration) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// The same, but a change that comes again with this key is answered without being done again.
    fn site_once(
        &self,
        call: SiteCall,
        _key: IdempotencyKey,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        self.site(call, within)
    }

    /// Changes the settings that `change` has in the site that `call` names, and returns all of them. An empty change only reads.
    fn settings(
        &self,
        _call: SiteCall,
        _change: v1::Settings,
        _within: Duration,
    ) -> BoxFuture<'_, Result<v1::Settings, SiteError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// Returns the look of the chat of a forum with this name, or `None` if it has the built-in one.
    fn appearance(&self, _name: &[u8], _with_logo: bool) -> Option<v1::Appearance> {
        None
    }

    /// Returns whether a request is served although others could guess its session's id.
    fn allows_weak_session(&self, _call: &SiteCall) -> bool {
        true
    }

    /// Returns whether the session with this key is stored. A hub that cannot find out returns `true`.
    fn has_session(&self, _key: String, _within: Duration) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }

    /// Returns whether the call's session is this user's in the call's forum, or anywhere if the call names no forum.
    /// `is_fresh` says that this hub has caught up with the others since the request came.
    fn is_user(
        &self,
        _call: ClientCall,
        _user: u32,
        _is_fresh: bool,
        _within: Duration,
    ) -> BoxFuture<'_, Result<bool, CallError>> {
        Box::pin(async { Err(CallError::Upgrading) })
    }

    /// Logs out, or mails a link to a new password, as the call's endpoint says.
    fn manage_account(&self, _call: ClientCall, _within: Duration) -> BoxFuture<'_, Result<(), SiteError>> {
        Box::pin(async { Err(CallError::Upgrading.into()) })
    }

    /// Who the call's session is.
    fn who_is(&self, _: ClientCall, _: Duration) -> BoxFuture<'_, Result<v1::WhoAmIReply, CallError>> {
        Box::pin(async { Err(CallError::Upgrading) })
    }

    /// The same as [`Gateway::account`] does for whoever logs in or gives a forum's password.
    fn log_in(&self, call: ClientCall, next: String, within: Duration) -> BoxFuture<'_, Identified<Outcome>>;
}
