//! `/api/v1`: the calls of the gRPC services as JSON, served by the same handlers.
//!
//! Cookies never count here, so pages of all sites may call, and none can act for its visitor.

mod arguments;
mod constraints;
mod openapi;
mod operations;
mod problem;
mod schema;
mod stated_user;
mod upload;

use bytes::Bytes;
use http::{
    HeaderMap, HeaderValue, Method, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ALLOW,
        AUTHORIZATION, ORIGIN,
    },
    request::Parts,
};
use hyper::body::Incoming;
use loop_proto::{
    bots::{self, BotToken},
    credentials::{SESSION, USER},
    v1::{
        self, event_service_server::EventService, forum_service_server::ForumService,
        site_service_server::SiteService,
    },
};
use serde::{Serialize, de::DeserializeOwned};
use tonic::{Code, Extensions, Request, Response, Status, metadata::MetadataMap};

use self::{
    arguments::Arguments,
    operations::{Action, Found, Operation},
    stated_user::StatedUser,
};
use crate::{
    answer::{self, Answer},
    body::{Bodies, Form, waits_for_continue},
    gateway::CallError,
    programs::{ForumRpc, Way, status},
    readiness, route,
    shim::{self, Head, Rules},
    slots::{Slots, Wanted},
    uploads::Uploads,
    watching,
};

/// What pages of other sites may send, and read.
const REQUEST_HEADERS: &str = "authorization, content-type, idempotency-key, last-event-id, loop-proof, loop-session, loop-site, loop-user";
const RESPONSE_HEADERS: HeaderValue = HeaderValue::from_static("loop-challenge, retry-after");
const METHODS: HeaderValue = HeaderValue::from_static("DELETE, GET, HEAD, OPTIONS, PATCH, POST, PUT");
/// What scripts print for a value that they do not have.
const MISSING_VALUES: [&str; 4] = ["null", "undefined", "None", "nil"];
const PREFLIGHT_VALID_S: u32 = 7200;

/// What a request needs of the edge.
pub struct Api<'a> {
    pub rpc: &'a ForumRpc,
    pub rules: &'a Rules,
    pub bodies: &'a Bodies,
    pub uploads: &'a Uploads,
    pub slots: &'a Slots,
    /// The hub lets visitors wait for a restore.
    pub awaits_restore: bool,
}

/// One request, before its arguments have a type.
struct Untyped {
    arguments: Arguments,
    metadata: MetadataMap,
    way: Way,
}

impl Untyped {
    fn typed<T: DeserializeOwned>(self) -> Result<Request<T>, Status> {
        let mut request = Request::from_parts(self.metadata, Extensions::default(), self.arguments.typed()?);
        request.extensions_mut().insert(self.way);
        Ok(request)
    }
}

impl Api<'_> {
    /// Answers one request. The body is left in `unread` if nobody reads it.
    pub async fn answer(&self, parts: &Parts, unread: &mut Option<Incoming>) -> Answer {
        let path = parts.uri.path();
        let mut answer = match operations::find(&parts.method, path) {
            _ if parts.method == Method::OPTIONS => preflight(),
            _ if route::is_openapi(path) && matches!(parts.method, Method::GET | Method::HEAD) => {
                answer::json(StatusCode::OK, openapi::document())
            }
            _ if route::is_openapi(path) => problem::wrong_method(&[&Method::GET]),
            Ok(found) => {
                self.serve(parts, &found, unread).await.unwrap_or_else(|status| problem::of(&status))
            }
            Err(allowed) if allowed.is_empty() => {
                problem::of(&Status::not_found("there is no such route: /openapi.json lists them"))
            }
            Err(allowed) => problem::wrong_method(&allowed),
        };
        answer::show_to_all_sites(answer.headers_mut());
        answer.headers_mut().insert(ACCESS_CONTROL_EXPOSE_HEADERS, RESPONSE_HEADERS);
        answer
    }

    async fn serve(
        &self,
        parts: &Parts,
        found: &Found<'_>,
        unread: &mut Option<Incoming>,
    ) -> Result<Answer, Status> {
        if self.awaits_restore {
            return Err(status::unserved(&readiness::RESTORING));
        }
        let Head { base_url, pays, from, is_local, .. } =
            shim::head(parts, self.rules).map_err(problem::of_head)?;
        let (operation, metadata, way) =
            (found.operation, metadata(&parts.headers)?, Way { base_url, pays, from, is_local });
        let body = match unread.take_if(|_| operation.has_json_body()) {
            Some(body) => self
                .bodies
                .read(body, from, waits_for_continue(&parts.headers))
                .await
                .map_err(problem::of_body)?,
            None => Form::empty(),
        };
        let request = Untyped { arguments: Arguments::of(found, parts, &body.bytes)?, metadata, way };
        if request.metadata.contains_key(USER) {
            return Box::pin(self.run_as_stated(operation, request, parts, unread)).await;
        }
        self.run(operation, request, parts, unread).await
    }

    /// Serves a request only if its session is that of the user whom it states.
    async fn run_as_stated(
        &self,
        operation: &Operation,
        request: Untyped,
        parts: &Parts,
        unread: &mut Option<Incoming>,
    ) -> Result<Answer, Status> {
        let mut bare =
            Request::from_parts(request.metadata.clone(), Extensions::default(), v1::NoArguments {});
        bare.extensions_mut().insert(request.way.clone());
        let stated = StatedUser::of(self.rpc, &bare, request.arguments.forum()).await?;
        if operation.method != Method::GET {
            stated.check(self.rpc, false).await?;
            return self.run(operation, request, parts, unread).await;
        }

        // A read catches up with the other hubs anyway, so a check after it costs no second round trip.
        let served = self.run(operation, request, parts, unread).await;
        stated.check(self.rpc, true).await?;
        served
    }

    async fn run(
        &self,
        operation: &Operation,
        request: Untyped,
        parts: &Parts,
        unread: &mut Option<Incoming>,
    ) -> Result<Answer, Status> {
        if operation.is_upload() {
            return Box::pin(self.upload(operation.action, request, parts, unread)).await;
        }
        let wanted = if operation.method == Method::GET { Wanted::Look } else { Wanted::Change };
        let _slot = self.slots.take(wanted).ok_or_else(|| status::unserved(&CallError::Overloaded))?;
        self.call(operation.action, request, parts.uri.path()).await
    }

    async fn call(&self, action: Action, mut request: Untyped, path: &str) -> Result<Answer, Status> {
        let rpc = self.rpc;
        Ok(match action {
            Action::OpenSession => reply(StatusCode::CREATED, &rpc.open_session(request.typed()?).await?),
            Action::LogIn => ok(&rpc.log_in(request.typed()?).await?),
            Action::LogOut => ok(&rpc.log_out(request.typed()?).await?),
            Action::WhoAmI => ok(&rpc.who_am_i(request.typed()?).await?),
            Action::RequestPasswordReset => ok(&rpc.request_password_reset(request.typed()?).await?),
            Action::SendMessage => {
                let sent = rpc.send_message(request.typed()?).await?;
                reply(if sent.get_ref().held { StatusCode::ACCEPTED } else { StatusCode::CREATED }, &sent)
            }
            Action::ListMessages => answer::json(StatusCode::OK, rpc.list_json(&request.typed()?).await?),
            Action::GetMessage => ok(&rpc.get_message(request.typed()?).await?),
            Action::EditMessage => ok(&rpc.edit(request.typed()?).await?),
            Action::DeleteMessage => ok(&rpc.delete_message(request.typed()?).await?),
            Action::AddReaction | Action::RemoveReaction => {
                let mut request: Request<v1::ReactRequest> = request.typed()?;
                request.get_mut().remove = action == Action::RemoveReaction;
                ok(&rpc.react(request).await?)
            }
            Action::SearchMessages => ok(&rpc.search_messages(request.typed()?).await?),
            Action::CountMessages => ok(&rpc.count_messages(request.typed()?).await?),
            Action::SetTyping => ok(&rpc.set_typing(request.typed()?).await?),
            Action::FollowEvents => {
                let (events, place) = rpc.stream(&request.typed()?).await?;
                answer::event_stream(watching::typed_events(events, place))
            }
            Action::PollEvents => ok(&rpc.poll(request.typed()?).await?),
            Action::ManageSite => {
                // The line to embed must not depend on the route by which it was asked for.
                if !path.starts_with("/api/api/") {
                    let base_url = &mut request.way.base_url;
                    base_url.truncate(base_url.strip_suffix("/api").unwrap_or(base_url).len());
                }
                ok(&rpc.call(request.typed()?).await?)
            }
            Action::GetSettings => ok(&rpc.get_settings(request.typed()?).await?),
            Action::UpdateSettings => ok(&rpc.update_settings(request.typed()?).await?),
            Action::GetAppearance => ok(&rpc.get_appearance(request.typed()?).await?),
            Action::UploadImage | Action::UploadDocument => unreachable!("`run` answers it"),
        })
    }
}

/// The headers as the handlers read them.
fn metadata(headers: &HeaderMap) -> Result<MetadataMap, Status> {
    let mut headers = headers.clone();
    // A proxy may hide the name by which this hub's own page has reached it.
    if headers.get("sec-fetch-site").is_some_and(|site| site == "same-origin") {
        headers.remove(ORIGIN);
    }
    // A token that was cut off or sent wrongly must not make its bot write as a visitor. Other credentials may be a proxy's.
    let is_bad_token = |value: &HeaderValue| {
        let text = String::from_utf8_lossy(value.as_bytes()).to_lowercase();
        (text.starts_with("bearer") || text.contains(bots::PREFIX))
            && BotToken::of_header(value.as_bytes()).is_none()
    };
    if headers.get(AUTHORIZATION).is_some_and(is_bad_token) {
        let why = format!("send a bot's token as `Authorization: Bearer {}…`", bots::PREFIX);
        return Err(status::told(Code::Unauthenticated, why, "BAD_TOKEN", None));
    }
    // All scripts with the same mistake would be one user, and read one another's private messages.
    if headers.get(SESSION).is_some_and(|id| MISSING_VALUES.iter().any(|word| id == word)) {
        return Err(Status::unauthenticated(
            "loop-session has a missing value in it: only a post without a session returns one",
        ));
    }
    Ok(MetadataMap::from_headers(headers))
}

fn ok<T: Serialize>(response: &Response<T>) -> Answer {
    reply(StatusCode::OK, response)
}

fn reply<T: Serialize>(status: StatusCode, response: &Response<T>) -> Answer {
    answer::json(
        status,
        Bytes::from(serde_json::to_vec(response.get_ref()).expect("it has only plain values")),
    )
}

fn preflight() -> Answer {
    let mut answer = answer::methods(Some(REQUEST_HEADERS));
    let headers = answer.headers_mut();
    headers.insert(ALLOW, METHODS);
    headers.insert(ACCESS_CONTROL_ALLOW_METHODS, METHODS);
    headers.insert(ACCESS_CONTROL_MAX_AGE, PREFLIGHT_VALID_S.into());
    answer
}
