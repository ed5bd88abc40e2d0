//! Requests about sites by HTTP and gRPC: whose they are, and how their refusals are told.

use std::{net::IpAddr, time::Duration};

use http::{HeaderMap, HeaderValue, Method, StatusCode, header::CONTENT_SECURITY_POLICY, request::Parts};
use loop_atomjump::{escape::attr, words_of};
use loop_proto::{
    credentials::SESSION,
    ids::is_session_id,
    session::{IdempotencyKey, SessionSecret},
    sites::{allows_origin, may_embed},
    v1,
};

use crate::{
    answer::{self, Answer},
    ask::in_time,
    environment::Environment,
    gateway::{CallError, Forums, FromReply, SiteCall, SiteError, SiteQuery, SiteVisitor},
    session::Session,
    shim::{Call, Head},
};

/// Who sends a request about a site.
pub struct Client<'a> {
    /// The id of its session; empty: it has none.
    pub session: &'a [u8],
    /// The key of a bot's session, which has no id.
    pub bot_key: Option<String>,
    /// Its idempotency key.
    pub key: Option<IdempotencyKey>,
    /// Its address.
    pub from: IpAddr,
    /// Whether it is on the machine of a hub that is not public.
    pub is_local: bool,
    /// This hub's address.
    pub base_url: String,
}

/// The idempotency key among these headers. Without a session, it would be everybody's.
pub fn idempotency_key(headers: &HeaderMap, session: &[u8]) -> Option<IdempotencyKey> {
    let key = headers.get("idempotency-key").filter(|key| !key.is_empty())?;
    let session = str::from_utf8(session).ok().filter(|id| is_session_id(id.as_bytes()))?;
    Some(IdempotencyKey::new(SessionSecret::new(session), key.as_bytes()))
}

/// Serves a client's request.
pub async fn serve(
    forums: &dyn Forums,
    request: v1::SiteRequest,
    Client { session, bot_key, key, from, is_local, base_url }: Client<'_>,
    env: &dyn Environment,
    within: Duration,
) -> Result<v1::SiteReply, SiteError> {
    let sessions = [session_of(session, env), Session::named_or_new("", env)];
    let has_weak_session = bot_key.is_none() && sessions[0].is_weak();
    let session_id = bot_key.unwrap_or_else(|| sessions[0].key());
    let visitor = Some(SiteVisitor { session_id, next_session_id: sessions[1].key(), from, is_local });
    let call = SiteCall { request, visitor, base_url };
    let served = forums.site(call, SiteQuery::Action { key, has_weak_session }, within);
    let mut reply =
        *Box::<v1::SiteReply>::from_reply(in_time(served, within, CallError::Indeterminate).await?);
    // Behind the edge, a session is known only by its key.
    let given = sessions.iter().find(|session| session.key() == reply.session);
    reply.session = given.map(|session| session.secret().expose().to_owned()).unwrap_or_default();
    Ok(reply)
}

/// Changes the settings that `change` has, and returns all settings of the site.
pub async fn settings(
    forums: &dyn Forums,
    (site, change): (String, v1::Settings),
    Client { session, bot_key, from, is_local, base_url, .. }: Client<'_>,
    env: &dyn Environment,
    within: Duration,
) -> Result<v1::Settings, SiteError> {
    let session_id = bot_key.unwrap_or_else(|| session_of(session, env).key());

    let visitor = Some(SiteVisitor { session_id, next_session_id: String::new(), from, is_local });
    let call = SiteCall { request: v1::SiteRequest { site, ..Default::default() }, visitor, base_url };
    let served = forums.site(call, SiteQuery::Settings(Box::new(change)), within);
    Ok(*Box::<v1::Settings>::from_reply(in_time(served, within, CallError::Indeterminate).await?))
}

fn session_of(id: &[u8], env: &dyn Environment) -> Session {
    Session::named_or_new(str::from_utf8(id).unwrap_or_default(), env)
}

/// Answers `POST /site`. Cookies do not count, so no other page can act for its visitor.
pub async fn answer(
    forums: &dyn Forums,
    (parts, head, json): (&Parts, &Head<'_>, &[u8]),
    env: &dyn Environment,
    within: Duration,
) -> Answer {
    if parts.method != Method::POST {
        return answer::sentence(StatusCode::BAD_REQUEST, "POST a SiteRequest as JSON");
    }
    let request = match serde_json::from_slice(json) {
        Ok(request) => request,
        Err(error) => {
            return answer::sentence(StatusCode::BAD_REQUEST, format!("this is no SiteRequest: {error}"));
        }
    };
    let session = parts.headers.get(SESSION).map_or(&[][..], HeaderValue::as_bytes);
    // The line to embed is the same under both paths.
    let under_api =
        parts.uri.path().ends_with("/api/site").then(|| head.base_url.strip_suffix("/api")).flatten();
    let base_url = under_api.unwrap_or(&head.base_url).to_owned();
    let key = idempotency_key(&parts.headers, session);
    let client = Client { session, bot_key: None, key, from: head.from, is_local: head.is_local, base_url };
    let error = match serve(forums, request, client, env, within).await {
        Ok(reply) => {
            return answer::json(
                StatusCode::OK,
                serde_json::to_vec(&reply).expect("it has only plain values"),
            );
        }
        Err(error) => error,
    };
    let status = match &error {
        SiteError::Unserved(error) => return answer::unserved(error),
        SiteError::Invalid(_) => StatusCode::BAD_REQUEST,
        SiteError::Unauthenticated(_) => StatusCode::UNAUTHORIZED,
        SiteError::Forbidden(_) => StatusCode::FORBIDDEN,
        SiteError::NotFound(_) => StatusCode::NOT_FOUND,
        SiteError::Conflict(_) => StatusCode::CONFLICT,
    };
    answer::sentence(status, error.to_string())
}

/// Lets only these origins, and this hub's own pages, frame a chat page. Empty: all.
pub fn limit_framing(answer: &mut Answer, origins: &[String]) {
    if !origins.is_empty() {
        let policy = HeaderValue::from_str(&format!("frame-ancestors 'self' {}", origins.join(" ")));
        // Browsers enforce each of several policies.
        answer.headers_mut().append(CONTENT_SECURITY_POLICY, policy.unwrap_or(answer::TEXT_PAGE));
    }
}

/// The page for a widget on an origin that its site does not allow. Browsers would show a broken frame there, and not say why.
pub fn refuse_widget(call: &Call, origins: &[String]) -> Option<Answer> {
    let client = &call.asker.client;
    let params = &call.script.params;
    let address = params
        .text("clientremoteurl")
        .filter(|address| params.has("widget") && address.starts_with("http"))?;
    let origin = origin_of(&address);
    let is_allowed = may_embed(origin, |origin| allows_origin(origins, origin));
    if is_allowed || origin == origin_of(&client.base_url) {
        return None;
    }
    let words = words_of(&client.request(call.script.endpoint), params);
    let page = include_str!("../../web/refused.html")
        .replace("{{lang}}", words.code())
        .replace("{{direction}}", words.say("direction"))
        .replace("{{title}}", words.say("chat"))
        .replace("{{text}}", &attr(&words.say_of("site-refuses", origin)));
    let policy = HeaderValue::from_static(
        "default-src 'none'; script-src 'self'; style-src 'self'; base-uri 'none'; form-action 'none'",
    );
    let mut answer = answer::private_page(StatusCode::FORBIDDEN, page, policy);
    answer::allow_isolated_embedders(answer.headers_mut());
    Some(answer)
}

fn origin_of(url: &str) -> &str {
    url.match_indices('/').nth(2).map_or(url, |(path, _)| &url[..path])
}
