//! The gRPC service: each call to the forums behind it, within the time there is.

use std::{sync::Arc, time::Duration};

use futures::stream::BoxStream;
use loop_atomjump::{Revision, options::Outcome};
use loop_proto::{
    ids::MessageId,
    php_params::Params,
    v1::{
        self, Endpoint,
        forum_service_server::{ForumService, ForumServiceServer},
        site_service_server::{SiteService, SiteServiceServer},
    },
};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::{
    asked::{self, Caller},
    events, status,
};
use crate::{
    answer::{GRACE, in_time},
    config::HttpConfig,
    environment::Environment,
    gateway::{CallError, ForumError, Forums, Identified},
    session::{Cookies, Session},
    sites,
    watching::Watching,
};

/// Longest request, bytes: a bookmark with all the ids it may have.
const REQUEST_BYTES_MAX: usize = 20 * 1024;

/// The service, as a port serves it.
pub type ForumServer = ForumServiceServer<ForumRpc>;

/// The same for sites.
pub type SiteServer = SiteServiceServer<ForumRpc>;

/// Serves programs.
pub struct ForumRpc {
    forums: Arc<dyn Forums>,
    env: Arc<dyn Environment>,
    watching: Watching,
    read_within: Duration,
    write_within: Duration,
}

impl ForumRpc {
    /// With as many streams as `config` allows, until `shutdown`.
    pub fn new(
        forums: Arc<dyn Forums>,
        env: Arc<dyn Environment>,
        config: &HttpConfig,
        shutdown: CancellationToken,
    ) -> Self {
        Self::among(Watching::new(config.lasting_max, shutdown), forums, env, config)
    }

    /// On a port on which others watch, too.
    pub(crate) fn among(
        watching: Watching,
        forums: Arc<dyn Forums>,
        env: Arc<dyn Environment>,
        config: &HttpConfig,
    ) -> Self {
        let HttpConfig { read_within, write_within, .. } = *config;
        Self { forums, env, watching, read_within, write_within }
    }

    async fn write<T: Sync>(
        &self,
        request: &Request<T>,
        post: &v1::PostRequest,
        reply: Option<(MessageId, &str)>,
    ) -> Result<Response<v1::PostReply>, Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let call = Caller::with_session(request)?.posts(post, reply, &*self.env)?;
        let id = served(within, CallError::Indeterminate, self.forums.post(call.call, within)).await?;
        Ok(Response::new(v1::PostReply { id: id.get() }))
    }

    async fn revise<T: Sync>(
        &self,
        request: &Request<T>,
        (forum, id): (&str, u32),
        revision: Revision,
    ) -> Result<(), Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let named = v1::HideRequest { forum: forum.to_owned(), id };
        let call = Caller::with_session(request)?.hides(&named, &*self.env)?;
        let id = MessageId::new(id).expect("`hides` has checked it");
        let revised =
            in_time(self.forums.revise(call.call, (id, revision), within), within, CallError::Indeterminate);
        revised.await.map_err(|error| status::not_revised(&error))
    }

    /// The service for sites.
    pub(crate) fn site_server(self) -> SiteServer {
        SiteServiceServer::new(self)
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
        let (caller, within) = (Caller::of(&request)?, asked::within(request.metadata(), self.write_within));
        let served =
            sites::serve(&*self.forums, request.into_inner(), caller.client(), &*self.env, within).await;
        served.map(Response::new).map_err(|error| status::of_site(&error))
    }
}

#[tonic::async_trait]
impl ForumService for ForumRpc {
    type WatchStream = BoxStream<'static, Result<v1::WatchEvent, Status>>;

    async fn open_session(
        &self,
        _: Request<v1::OpenSessionRequest>,
    ) -> Result<Response<v1::OpenSessionReply>, Status> {
        let (none, cookies) = (Params::default(), Cookies::default());
        let session = Session::choose(Endpoint::Unspecified, &none, &cookies, &*self.env);
        Ok(Response::new(v1::OpenSessionReply { session: session.secret().expose().to_owned() }))
    }

    async fn log_in(&self, request: Request<v1::LogInRequest>) -> Result<Response<v1::LogInReply>, Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let call = Caller::with_session(&request)?.identifies(request.get_ref(), &*self.env)?;
        let (session, next) = (&call.reply.session, call.reply.session.next(&*self.env));
        let told = timeout(within + GRACE, self.forums.log_in(call.call, next.key(), within)).await;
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
        let session = if goes_on_as_next { &next } else { session };
        Ok(Response::new(v1::LogInReply { session: session.secret().expose().to_owned(), user_id }))
    }

    async fn post(&self, request: Request<v1::PostRequest>) -> Result<Response<v1::PostReply>, Status> {
        self.write(&request, request.get_ref(), None).await
    }

    async fn reply(&self, request: Request<v1::ReplyRequest>) -> Result<Response<v1::PostReply>, Status> {
        let v1::ReplyRequest { post: Some(post), reply_to: reply_to @ 1.., reply_name } = request.get_ref()
        else {
            return Err(Status::invalid_argument("a reply needs post and reply_to"));
        };
        self.write(&request, post, MessageId::new(*reply_to).zip(Some(reply_name.as_str()))).await
    }

    async fn hide(&self, request: Request<v1::HideRequest>) -> Result<Response<v1::HideReply>, Status> {
        let within = asked::within(request.metadata(), self.write_within);
        let call = Caller::with_session(&request)?.hides(request.get_ref(), &*self.env)?;
        served(within, CallError::Indeterminate, self.forums.hide(call.call, within)).await?;
        Ok(Response::new(v1::HideReply {}))
    }

    async fn edit(&self, request: Request<v1::EditRequest>) -> Result<Response<v1::EditReply>, Status> {
        let v1::EditRequest { forum, id, text } = request.get_ref();
        self.revise(&request, (forum, *id), Revision::Edit(text.clone())).await?;
        Ok(Response::new(v1::EditReply {}))
    }

    async fn react(&self, request: Request<v1::ReactRequest>) -> Result<Response<v1::ReactReply>, Status> {
        let v1::ReactRequest { forum, id, emoji, remove } = request.get_ref();
        self.revise(&request, (forum, *id), Revision::React { emoji: emoji.clone(), is_on: !remove }).await?;
        Ok(Response::new(v1::ReactReply {}))
    }

    async fn read(&self, request: Request<v1::ReadRequest>) -> Result<Response<v1::ReadReply>, Status> {
        let within = asked::within(request.metadata(), self.read_within);
        let page = request.get_ref();
        let (limit, before) = (asked::page_size(page)?, MessageId::new(page.before_id));
        let call = Caller::of(&request)?.reads(&page.forum, &*self.env)?;
        let read = self.forums.messages(call.call, before, limit, within);
        let messages = served(within, CallError::Timeout, read).await?;
        Ok(Response::new(v1::ReadReply { messages }))
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let within = asked::within(request.metadata(), self.read_within);
        let call = Caller::of(&request)?.reads(&request.get_ref().forum, &*self.env)?;
        let after = asked::bookmark(request.into_inner())?;
        let place = self.watching.enter(call.call.from).ok_or_else(status::crowded)?;
        let followed = self.forums.follow(call.call, after, within);
        let followed = served(within, CallError::Timeout, followed).await?;
        Ok(Response::new(events::of(followed, place)))
    }
}
