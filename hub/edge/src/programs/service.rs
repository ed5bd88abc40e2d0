//! The gRPC service: each call to the forums behind it, within the time there is.

use std::{sync::Arc, time::Duration};

use futures::stream::BoxStream;
use loop_atomjump::{Revision, normalize, options::Outcome};
use loop_proto::{
    ids::MessageId,
    overload::Resource,
    v1::{
        self, BotRight, Endpoint,
        forum_service_server::{ForumService, ForumServiceServer},
        site_request::Action,
        site_service_server::SiteService,
    },
};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};

use super::{
    asked::{self, Caller},
    events, status,
};
use crate::{
    answer::{GRACE, in_time},
    config::HttpConfig,
    environment::Environment,
    gateway::{CallError, ClientCall, ForumError, Forums, Identified, write},
    session::Session,
    sites,
    watching::Watching,
};

/// Longest request, bytes: the names of all the forums that one call may count.
const REQUEST_BYTES_MAX: usize = 128 * 1024;

/// The service, as a port serves it.
pub type ForumServer = ForumServiceServer<ForumRpc>;

/// Serves programs.
#[derive(Clone)]
pub struct ForumRpc {
    pub(crate) forums: Arc<dyn Forums>,
    pub(crate) env: Arc<dyn Environment>,
    pub(super) watching: Watching,
    pub(crate) read_within: Duration,
    pub(super) write_within: Duration,
    pub(super) search_within: Duration,
}

impl ForumRpc {
    /// With as many streams as `config` allows, until `shutdown`.
    pub fn new(
        forums: Arc<dyn Forums>,
        env: Arc<dyn Environment>,
        config: &HttpConfig,
        shutdown: CancellationToken,
    ) -> Self {
        let refusals = env.refusals().of(Resource::InternalConnections);
        Self::among(Watching::new(config.lasting_max, refusals, shutdown), forums, env, config)
    }

    /// On a port on which others watch, too.
    pub(crate) fn among(
        watching: Watching,
        forums: Arc<dyn Forums>,
        env: Arc<dyn Environment>,
        config: &HttpConfig,
    ) -> Self {
        let HttpConfig { read_within, write_within, search_within, .. } = *config;
        Self { forums, env, watching, read_within, write_within, search_within }
    }

    /// Whoever makes this call. A bot must have the `needed` right; `None`: no bot may make it.
    pub(crate) async fn caller<T: Sync>(
        &self,
        request: &Request<T>,
        needed: Option<BotRight>,
    ) -> Result<Caller, Status> {
        let caller = Caller::of(request)?;
        let Some(token) = caller.token.clone() else { return Ok(caller) };
        let within = asked::within(request.metadata(), self.read_within);
        let right = in_time(self.forums.authenticate(token, within), within, CallError::Timeout).await;
        let refuse = |code, why: String, reason| Err(status::told(code, why, reason, None));
        match (right.map_err(|error| status::of_message(&error))?, needed) {
            (None, _) => {
                refuse(Code::Unauthenticated, "this token is unknown, or was revoked".to_owned(), "BAD_TOKEN")
            }
            (Some(right), Some(needed)) if right >= needed => Ok(caller),
            (Some(right), _) => refuse(
                Code::PermissionDenied,
                format!("a bot that may {} cannot do this", right.name()),
                "TOKEN_RIGHT",
            ),
        }
    }

    /// Whoever reads.
    pub(super) async fn reader<T: Sync>(&self, request: &Request<T>) -> Result<Caller, Status> {
        self.caller(request, Some(BotRight::Read)).await
    }

    /// Whoever changes something, and must be somebody for that.
    pub(crate) async fn writer<T: Sync>(&self, request: &Request<T>) -> Result<Caller, Status> {
        self.caller(request, Some(BotRight::Write)).await?.with_session()
    }

    async fn manage_account<T: Sync>(&self, request: &Request<T>, call: ClientCall) -> Result<(), Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let done = in_time(self.forums.manage_account(call, within), within, CallError::Indeterminate);
        done.await.map_err(|error| status::of_site(&error))
    }

    /// What needs a role is checked by the caller's role in the site.
    async fn settings<T: Sync>(
        &self,
        request: &Request<T>,
        site: String,
        change: v1::Settings,
    ) -> Result<Response<v1::Settings>, Status> {
        let caller = self.reader(request).await?;
        let within = asked::within(request.metadata(), self.write_within);
        let served =
            sites::settings(&*self.forums, (site, change), caller.client(), &*self.env, within).await;
        served.map(Response::new).map_err(|error| status::of_site(&error))
    }

    /// The service, to be served.
    pub fn server(self) -> ForumServer {
        ForumServiceServer::new(self).max_decoding_message_size(REQUEST_BYTES_MAX)
    }
}

/// What comes of a call; `late`, if nothing does in time.
async fn served<T>(
    within: Duration,
    late: CallError,
    call: impl Future<Output = Result<T, ForumError>>,
) -> Result<T, Status> {
    in_time(call, within, late).await.map_err(|error| status::refused(&error))
}

#[tonic::async_trait]
impl SiteService for ForumRpc {
    async fn call(&self, request: Request<v1::SiteRequest>) -> Result<Response<v1::SiteReply>, Status> {
        // What needs a role is checked by the bot's role in the site.
        let needed = match request.get_ref().action {
            Some(Action::SignIn(_) | Action::EraseSelf(_)) => None,
            Some(Action::Report(_) | Action::Block(_)) => Some(BotRight::Write),
            _ => Some(BotRight::Read),
        };
        let (caller, within) =
            (self.caller(&request, needed).await?, asked::within(request.metadata(), self.write_within));
        let served =
            sites::serve(&*self.forums, request.into_inner(), caller.client(), &*self.env, within).await;
        served.map(Response::new).map_err(|error| status::of_site(&error))
    }

    async fn get_settings(
        &self,
        request: Request<v1::GetSettingsRequest>,
    ) -> Result<Response<v1::Settings>, Status> {
        self.settings(&request, request.get_ref().site.clone(), v1::Settings::default()).await
    }

    async fn update_settings(
        &self,
        request: Request<v1::UpdateSettingsRequest>,
    ) -> Result<Response<v1::Settings>, Status> {
        let v1::UpdateSettingsRequest { site, settings } = request.get_ref().clone();
        self.settings(&request, site, settings.unwrap_or_default()).await
    }

    async fn get_appearance(
        &self,
        request: Request<v1::GetAppearanceRequest>,
    ) -> Result<Response<v1::Appearance>, Status> {
        let v1::GetAppearanceRequest { site, with_logo } = request.into_inner();
        // All forums of a site look alike, and this name is in the site whether or not its forum exists.
        let appearance = self.forums.appearance(format!("{site}/chat").as_bytes(), with_logo);
        Ok(Response::new(appearance.unwrap_or_default()))
    }
}

#[tonic::async_trait]
impl ForumService for ForumRpc {
    type WatchStream = BoxStream<'static, Result<v1::WatchEvent, Status>>;

    async fn open_session(
        &self,
        _: Request<v1::OpenSessionRequest>,
    ) -> Result<Response<v1::OpenSessionReply>, Status> {
        let session = Session::named_or_new("", &*self.env);
        Ok(Response::new(v1::OpenSessionReply { session: session.secret().expose().to_owned() }))
    }

    async fn log_in(&self, request: Request<v1::LogInRequest>) -> Result<Response<v1::LogInReply>, Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let caller = self.caller(&request, None).await?.with_session()?;
        let call = caller.identifies(request.get_ref(), &*self.env)?;
        let session = caller.session(&*self.env);
        let next = session.next(&*self.env);
        let told = timeout(within + GRACE, self.forums.log_in(call, next.key(), within)).await;
        let late = |_| status::unserved(&CallError::Indeterminate);
        let Identified { answer, goes_on_as_next } = told.map_err(late)?;
        let user_id = match answer.map_err(|error| status::unserved(&error))? {
            Outcome::LoggedIn { user, .. } | Outcome::NewUser(Some(user)) => user,
            Outcome::ForumOpened | Outcome::NewUser(None) => 0,
            Outcome::ForumIncorrectPassword { .. } => {
                return Err(Status::unauthenticated(
                    "this is not the forum's password, or nobody has opened it",
                ));
            }
            Outcome::IncorrectPassword | Outcome::SubscriptionDenied | Outcome::Failure => {
                return Err(Status::unauthenticated(
                    "this is not the account's password, or no address, or a new account's password is shorter than 8 \
                     characters",
                ));
            }
        };
        let session = if goes_on_as_next { next } else { session };
        Ok(Response::new(v1::LogInReply { session: session.secret().expose().to_owned(), user_id }))
    }

    async fn log_out(
        &self,
        request: Request<v1::LogOutRequest>,
    ) -> Result<Response<v1::LogOutReply>, Status> {
        let caller = self.caller(&request, None).await?.with_session()?;
        self.manage_account(&request, caller.call(Endpoint::Logout, &[], &*self.env)?).await?;
        Ok(Response::new(v1::LogOutReply {}))
    }

    async fn who_am_i(
        &self,
        request: Request<v1::WhoAmIRequest>,
    ) -> Result<Response<v1::WhoAmIReply>, Status> {
        let within = asked::within(request.metadata(), self.read_within);
        let call = self.reader(&request).await?.with_session()?.call(Endpoint::Session, &[], &*self.env)?;
        let found = in_time(self.forums.who_is(call, within), within, CallError::Timeout).await;
        found.map(Response::new).map_err(|error| status::unserved(&error))
    }

    async fn request_password_reset(
        &self,
        request: Request<v1::PasswordResetRequest>,
    ) -> Result<Response<v1::PasswordResetReply>, Status> {
        let v1::PasswordResetRequest { email, language } = request.get_ref();
        let email =
            normalize::address(email).ok_or_else(|| Status::invalid_argument("`email` is no address"))?;
        let fields = [("email", email.as_str()), ("lang", language.as_str())];
        let call = self.caller(&request, None).await?.call(Endpoint::ClearPass, &fields, &*self.env)?;
        self.manage_account(&request, call).await?;
        Ok(Response::new(v1::PasswordResetReply {}))
    }

    async fn post(&self, request: Request<v1::PostRequest>) -> Result<Response<v1::PostReply>, Status> {
        self.post_leniently(&request, request.get_ref(), None).await.map(Response::new)
    }

    async fn reply(&self, request: Request<v1::ReplyRequest>) -> Result<Response<v1::PostReply>, Status> {
        let v1::ReplyRequest { post: Some(post), reply_to: reply_to @ 1.., reply_name } = request.get_ref()
        else {
            return Err(Status::invalid_argument("a reply needs post and reply_to"));
        };
        let original = MessageId::new(*reply_to).zip(Some(reply_name.as_str()));
        self.post_leniently(&request, post, original).await.map(Response::new)
    }

    async fn hide(&self, request: Request<v1::HideRequest>) -> Result<Response<v1::HideReply>, Status> {
        let v1::HideRequest { forum, id } = request.get_ref();
        let write = self.change(&request, forum, *id, write::Action::Delete).await?;
        self.submit(&request, write).await?;
        Ok(Response::new(v1::HideReply {}))
    }

    async fn edit(&self, request: Request<v1::EditRequest>) -> Result<Response<v1::EditReply>, Status> {
        let v1::EditRequest { forum, id, text } = request.get_ref();
        let revision = Revision::Edit(text.clone());
        let write = self.change(&request, forum, *id, |id| write::Action::Revise(id, revision)).await?;
        self.submit(&request, write).await?;
        Ok(Response::new(v1::EditReply {}))
    }

    async fn react(&self, request: Request<v1::ReactRequest>) -> Result<Response<v1::ReactReply>, Status> {
        let v1::ReactRequest { forum, id, emoji, remove } = request.get_ref();
        let revision = Revision::React { emoji: emoji.clone(), is_on: !remove };
        let write = self.change(&request, forum, *id, |id| write::Action::Revise(id, revision)).await?;
        self.submit(&request, write).await?;
        Ok(Response::new(v1::ReactReply {}))
    }

    async fn read(&self, request: Request<v1::ReadRequest>) -> Result<Response<v1::ReadReply>, Status> {
        let within = asked::within(request.metadata(), self.read_within);
        let page = request.get_ref();
        let (limit, before) = (asked::page_size(page)?, MessageId::new(page.before_id));
        let call = self.reader(&request).await?.reads(&page.forum, &*self.env)?;
        let read = self.forums.messages(call, before, limit, within);
        served(within, CallError::Timeout, read).await.map(Response::new)
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let within = asked::within(request.metadata(), self.read_within);
        let call = self.reader(&request).await?.reads(&request.get_ref().forum, &*self.env)?;
        let after = asked::bookmark(request.into_inner())?;
        let place = self.watching.enter(call.from).ok_or_else(status::crowded)?;
        let followed = self.forums.follow(call, after, within);
        let followed = served(within, CallError::Timeout, followed).await?;
        Ok(Response::new(events::of(followed, place)))
    }

    async fn send_message(
        &self,
        request: Request<v1::SendMessageRequest>,
    ) -> Result<Response<v1::SendMessageReply>, Status> {
        self.send(&request).await.map(Response::new)
    }

    async fn list_messages(
        &self,
        request: Request<v1::ListMessagesRequest>,
    ) -> Result<Response<v1::MessagePage>, Status> {
        self.list(&request).await.map(Response::new)
    }

    async fn get_message(
        &self,
        request: Request<v1::MessageLocator>,
    ) -> Result<Response<v1::ChatMessage>, Status> {
        self.get(&request).await.map(Response::new)
    }

    async fn delete_message(
        &self,
        request: Request<v1::MessageLocator>,
    ) -> Result<Response<v1::HideReply>, Status> {
        let asked = request.get_ref();
        let write = self.change(&request, &asked.forum, asked.id, write::Action::Delete).await?;
        self.submit(&request, write).await?;
        Ok(Response::new(v1::HideReply {}))
    }

    async fn search_messages(
        &self,
        request: Request<v1::SearchMessagesRequest>,
    ) -> Result<Response<v1::SearchPage>, Status> {
        self.search(&request).await.map(Response::new)
    }

    async fn count_messages(
        &self,
        request: Request<v1::CountMessagesRequest>,
    ) -> Result<Response<v1::CountMessagesReply>, Status> {
        self.count(&request).await.map(|counts| Response::new(v1::CountMessagesReply { counts }))
    }

    async fn set_typing(
        &self,
        request: Request<v1::SetTypingRequest>,
    ) -> Result<Response<v1::SetTypingReply>, Status> {
        self.typing(&request).await.map(|typing_id| Response::new(v1::SetTypingReply { typing_id }))
    }
}
