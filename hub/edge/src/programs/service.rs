//! The gRPC service: each call to the forums behind it, within the time there is.

use std::{sync::Arc, time::Duration};

use futures::stream::BoxStream;
use loop_atomjump::{Revision, Words, normalize, options::Outcome};
use loop_proto::{
    ids::MessageId,
    overload::Resource,
    v1::{
        self, BotRight,
        forum_service_server::{ForumService, ForumServiceServer},
        site_request::Action,
        site_service_server::SiteService,
    },
};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};

use super::{
    asked::{self, Caller},
    events, status,
};
use crate::{
    ask::{self, in_time},
    config::HttpConfig,
    environment::Environment,
    gateway::{
        AccountAction, AccountReply, AccountRequest, CallError, Forums, Identified, Query, Read, write,
    },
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
        match (right.map_err(|error| status::unserved(&error))?, needed) {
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

    /// Makes a request about an account, and waits for as long as `request` allows.
    async fn account<T: Sync>(&self, request: &Request<T>, asked: AccountRequest) -> Identified {
        ask::account(&*self.forums, asked, asked::within(request.metadata(), self.write_within)).await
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
        let caller = self.caller(&request, None).await?.with_session()?;
        let session = caller.session(&*self.env);
        let next = session.next(&*self.env);
        let login = caller.logs_in(request.get_ref(), &next, &*self.env)?;
        let Identified { reply, goes_on_as_next } = self.account(&request, login).await;
        let AccountReply::Outcome(outcome) = reply.map_err(|error| status::unserved(&error))? else {
            unreachable!("a login is answered with its outcome")
        };
        let user_id = match outcome {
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
        let logout = caller.account_request(AccountAction::LogOut, &*self.env);
        self.account(&request, logout).await.reply.map_err(|error| status::unserved(&error))?;
        Ok(Response::new(v1::LogOutReply {}))
    }

    async fn who_am_i(
        &self,
        request: Request<v1::WhoAmIRequest>,
    ) -> Result<Response<v1::WhoAmIReply>, Status> {
        let asker = self.reader(&request).await?.with_session()?.asker(None, &*self.env);
        self.ask(&request, Read { asker, query: Query::Identity }).await.map(Response::new)
    }

    async fn request_password_reset(
        &self,
        request: Request<v1::PasswordResetRequest>,
    ) -> Result<Response<v1::PasswordResetReply>, Status> {
        let v1::PasswordResetRequest { email, language } = request.get_ref();
        let email =
            normalize::address(email).ok_or_else(|| Status::invalid_argument("`email` is no address"))?;
        let caller = self.caller(&request, None).await?;
        let mut reset = caller.account_request(AccountAction::ResetPassword(Some(email)), &*self.env);
        reset.language = Words::chosen(Some(language), None, None);
        match self.account(&request, reset).await.reply.map_err(|error| status::unserved(&error))? {
            AccountReply::NoMail => Err(Status::failed_precondition(
                "this server sends no mail: ask its operator for a new password",
            )),
            _ => Ok(Response::new(v1::PasswordResetReply {})),
        }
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
        let page = request.get_ref();
        let query = Query::Latest(MessageId::new(page.before_id), asked::page_size(page)?);
        self.ask_in(&request, &page.forum, query).await.map(Response::new)
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let caller = self.reader(&request).await?;
        let query = Query::Follow(asked::bookmark(request.get_ref())?);
        let read = caller.reads(&request.get_ref().forum, query, &*self.env)?;
        let place = self.watching.enter(read.asker.client.address).ok_or_else(status::crowded)?;
        let followed = self.ask(&request, read).await?;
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
        let asked = request.get_ref();
        let query = Query::Message(asked::message_id(asked.id)?);
        let message: Box<v1::ChatMessage> = self.ask_in(&request, &asked.forum, query).await?;
        Ok(Response::new(*message))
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
