//! Answers: headers per endpoint as AtomJump sends them, JSONP, errors in AtomJump's language.

use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use http::{
    HeaderMap, HeaderName, HeaderValue, Response, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN, ALLOW, CACHE_CONTROL, CONNECTION,
        CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_SECURITY_POLICY, CONTENT_TYPE, DATE, EXPIRES,
        LAST_MODIFIED, LOCATION, PRAGMA, REFERRER_POLICY, RETRY_AFTER, SET_COOKIE, STRICT_TRANSPORT_SECURITY,
        X_CONTENT_TYPE_OPTIONS,
    },
};
use loop_atomjump::download::{CSV, XLSX};
use loop_proto::{
    credentials::{CHALLENGE, SESSION},
    sites::Denial,
    v1::Endpoint,
};

use super::{
    answer_body::AnswerBody,
    body::BodyError,
    dates,
    session::{self, Session},
    shim::{Refusal, ReplyContext},
};
use crate::gateway::CallError;

/// What hyper sends.
pub type Answer = Response<AnswerBody>;

/// PHP's page type.
pub const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=UTF-8");

const JSON: HeaderValue = HeaderValue::from_static("application/json");
const FAST_HTML: HeaderValue = HeaderValue::from_static("text/html");
const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const NO_STORE: HeaderValue = HeaderValue::from_static("no-store, no-cache, must-revalidate");
const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, OPTIONS, POST");
const NOSNIFF: HeaderValue = HeaderValue::from_static("nosniff");

/// Without effect on a script, which is what a JSONP answer is; makes a page of any answer harmless.
pub const INERT: HeaderValue = HeaderValue::from_static("default-src 'none'; sandbox");

/// For a page that is text only and nobody's to show in a frame.
pub const TEXT_PAGE: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
);

/// For a page that runs a script of ours and nothing else.
pub const SCRIPT_PAGE: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
);

/// What AtomJump's pages keep of whoever is logged in.
const FORGOTTEN: [&str; 4] = [
    "your_name=deleted; Max-Age=0; path=/",
    "email=deleted; Max-Age=0; path=/",
    "phone=deleted; Max-Age=0; path=/",
    "your_password=deleted; Max-Age=0; path=/",
];

/// For the page inside AtomJump's pop-up. Messages hold pictures from anywhere, which people may ask to see; by loading one it also
/// finds out which other hub is there when this one is gone. Only a site's origins add `frame-ancestors`: the pop-up is a
/// frame in other people's pages, whichever they are, apps that open theirs from a file included, for which no list of
/// ancestors holds. So whoever embeds it can lay things over it; what a click there can do is to write into that forum.
const CHAT_PAGE: HeaderValue = HeaderValue::from_static(
    "default-src 'self'; script-src 'self'; style-src 'self'; img-src 'self' http: https: data:; object-src 'none'; \
     base-uri 'none'; form-action 'self'",
);

/// The same on a hub where browsers pass pictures to one another: they are shown from memory.
const ASSISTED_CHAT_PAGE: HeaderValue = HeaderValue::from_static(
    "default-src 'self'; script-src 'self'; style-src 'self'; img-src 'self' http: https: data: blob:; object-src 'none'; \
     base-uri 'none'; form-action 'self'",
);

/// An answer with a body.
pub fn with_body(status: StatusCode, content_type: HeaderValue, body: impl Into<Bytes>) -> Answer {
    let mut answer = Response::new(AnswerBody::whole(body));
    *answer.status_mut() = status;
    answer.headers_mut().insert(CONTENT_TYPE, content_type);
    answer
}

/// A page that nobody keeps, and whose address no other page is told.
pub fn private_page(status: StatusCode, html: impl Into<Bytes>, policy: HeaderValue) -> Answer {
    let mut answer = with_body(status, HTML, html);
    let headers = answer.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, policy);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    answer
}

/// One short sentence.
pub fn sentence(status: StatusCode, text: impl Into<String>) -> Answer {
    let mut text = text.into();
    if !text.is_empty() {
        text.push('\n');
    }
    let mut answer = with_body(status, TEXT, text);
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, NOSNIFF);
    answer
}

/// JSON that is nobody's to keep.
pub fn json(status: StatusCode, json: impl Into<Bytes>) -> Answer {
    let mut answer = with_body(status, JSON, json);
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, NOSNIFF);
    answer
}

/// Sends a browser elsewhere, as PHP does.
pub fn redirect(to: &str) -> Answer {
    let mut answer = with_body(StatusCode::FOUND, HTML, Bytes::new());
    insert(answer.headers_mut(), LOCATION, to);
    answer
}

/// What every script without a file gets.
pub fn no_such_script() -> Answer {
    with_body(StatusCode::NOT_FOUND, HTML, "File not found.\n")
}

/// To a link out of a mail, where none are sent.
pub fn sends_no_mail() -> Answer {
    sentence(StatusCode::NOT_IMPLEMENTED, "This server sends no mail, and knows no links out of any.")
}

/// The answer to a request that never became a call.
pub fn refused(refusal: Refusal) -> Answer {
    let status = match refusal {
        Refusal::Method => StatusCode::METHOD_NOT_ALLOWED,
        Refusal::UrlTooLong(_) => StatusCode::URI_TOO_LONG,
        Refusal::TooMuch(_) | Refusal::Field(loop_atomjump::FieldError::TooLong { .. }) => {
            StatusCode::PAYLOAD_TOO_LARGE
        }
        Refusal::BadCallback(_) | Refusal::BadHost(_) | Refusal::NoForum | Refusal::Field(_) => {
            StatusCode::BAD_REQUEST
        }
        // loop-server-fast's own answer, empty and without a type.
        Refusal::NoSession => return status_only(StatusCode::BAD_REQUEST),
        Refusal::Foreign => StatusCode::FORBIDDEN,
    };
    let mut answer = sentence(status, refusal.to_string());
    if refusal == Refusal::Method {
        answer.headers_mut().insert(ALLOW, METHODS);
    }
    answer
}

/// What is told to whoever asks what may be asked: a balancer, for which it is a sign of life, or a browser. `of_all_sites`: other sites'
/// pages may read the answers, and send these headers.
pub fn methods(of_all_sites: Option<&'static str>) -> Answer {
    let mut answer = status_only(StatusCode::NO_CONTENT);
    let headers = answer.headers_mut();
    headers.insert(ALLOW, METHODS);
    if let Some(names) = of_all_sites {
        show_to_all_sites(headers);
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static(names));
    }
    answer
}

/// Lets pages of all sites read the answer, to a question that the browser asked without its cookies.
pub fn show_to_all_sites(headers: &mut HeaderMap) {
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
}

/// Lets a page with a `Cross-Origin-Embedder-Policy` load or frame the answer. Images of other sites still load in it, without cookies.
pub fn allow_isolated_embedders(headers: &mut HeaderMap) {
    headers.insert("cross-origin-resource-policy", HeaderValue::from_static("cross-origin"));
    headers.insert("cross-origin-embedder-policy", HeaderValue::from_static("credentialless"));
}

/// The answer to a body that was not taken. Nothing more can be read from that connection.
pub fn body_refused(error: BodyError) -> Answer {
    let status = match error {
        BodyError::TooLong(_) => StatusCode::PAYLOAD_TOO_LARGE,
        BodyError::TooSlow => StatusCode::REQUEST_TIMEOUT,
        BodyError::Crowded => StatusCode::SERVICE_UNAVAILABLE,
        BodyError::Broken => StatusCode::BAD_REQUEST,
    };
    let mut answer = sentence(status, error.to_string());
    answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    if error == BodyError::Crowded {
        answer.headers_mut().insert(RETRY_AFTER, HeaderValue::from(1));
    }
    answer
}

/// The hub has too many requests already.
pub fn crowded() -> Answer {
    unserved(&CallError::Overloaded)
}

/// The answer to a call that was not served, with the reason: 503 where nothing was written, which makes AtomJump's browser try
/// again, and 504 where the outcome is open.
pub fn unserved(error: &CallError) -> Answer {
    let status = match error {
        CallError::Denied(denial) => return denied(denial),
        CallError::Refused(refusal) => {
            let mut answer = sentence(refusal.statuses().0, error.to_string());
            answer.headers_mut().insert("loop-reason", HeaderValue::from_static(refusal.reason()));
            return answer;
        }
        CallError::Overloaded
        | CallError::NoLeader
        | CallError::NoPeer
        | CallError::Full(_)
        | CallError::DiskFull
        | CallError::Upgrading
        | CallError::NotNow(_) => StatusCode::SERVICE_UNAVAILABLE,
        CallError::TooManyTries(_) | CallError::TooFast(_) => StatusCode::TOO_MANY_REQUESTS,
        CallError::Timeout | CallError::Pending | CallError::Indeterminate => StatusCode::GATEWAY_TIMEOUT,
    };
    let mut answer = sentence(status, error.to_string());
    answer.headers_mut().insert(RETRY_AFTER, HeaderValue::from(error.retry_after_s()));
    answer.headers_mut().insert("loop-reason", HeaderValue::from_static(error.reason()));
    answer
}

/// The answer to a message that a site does not publish. Pages read the reason in a header, to say it in their language.
fn denied(denial: &Denial) -> Answer {
    let status = match denial {
        Denial::Held => StatusCode::ACCEPTED,
        Denial::SlowMode(_) => StatusCode::TOO_MANY_REQUESTS,
        Denial::Pressure(_) => StatusCode::PRECONDITION_REQUIRED,
        _ => StatusCode::FORBIDDEN,
    };
    let mut answer = sentence(status, denial.to_string());
    let headers = answer.headers_mut();
    headers.insert("loop-reason", HeaderValue::from_static(denial.reason()));
    headers.extend(denial.retry_after_s().map(|seconds| (RETRY_AFTER, HeaderValue::from(seconds))));
    if let Denial::Pressure(challenge) = denial {
        insert(headers, HeaderName::from_static(CHALLENGE), challenge);
    }
    answer
}

/// The same where nobody reads a sentence: in place of a file, or for a load balancer.
pub fn unserved_without_text(error: &CallError) -> Answer {
    unserved(error).map(|_| AnswerBody::whole(Bytes::new()))
}

/// A status and nothing else.
pub fn status_only(status: StatusCode) -> Answer {
    let mut answer = Response::new(AnswerBody::whole(Bytes::new()));
    *answer.status_mut() = status;
    answer
}

/// The answer to a call, in the endpoint's envelope and with its headers.
pub fn of_call(context: &ReplyContext, made: loop_atomjump::Answer, unix_seconds: u64) -> Answer {
    let status = u16::try_from(made.status).ok().and_then(|status| StatusCode::from_u16(status).ok());
    let known_type = made.content_type;
    let content_type = match known_type {
        "" => type_of(context),
        known => HeaderValue::from_static(known),
    };
    let bytes = match made.jsonp {
        true => envelope(context, &made.pieces(&context.named)),
        false => made.naming(&context.named).body.into(),
    };
    let mut answer = with_body(status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), content_type, bytes);
    let policy = if context.endpoint == Endpoint::ChatPage { CHAT_PAGE } else { INERT };
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    if context.endpoint == Endpoint::ChatPage {
        allow_isolated_embedders(answer.headers_mut());
    }
    // What is a file for another program is kept as one, not shown.
    let file = [(CSV, "messages.csv"), (XLSX, "messages.xlsx")].into_iter().find(|(of, _)| *of == known_type);
    if let Some((_, name)) = file {
        insert(answer.headers_mut(), CONTENT_DISPOSITION, &format!("attachment; filename={name}"));
    }
    headers_of(context, answer.headers_mut(), unix_seconds);
    answer
}

/// Server-sent events.
pub fn event_stream(events: BoxStream<'static, Bytes>) -> Answer {
    let mut answer = Response::new(AnswerBody::events(events));
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store, no-transform"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, NOSNIFF);
    headers.insert(CONTENT_SECURITY_POLICY, INERT);
    // nginx would keep events back until it has a buffer full of them.
    headers.insert(HeaderName::from_static("x-accel-buffering"), HeaderValue::from_static("no"));
    answer
}

/// The answer to a browser that watches a forum.
pub fn watched(context: &ReplyContext, events: BoxStream<'static, Bytes>, unix_seconds: u64) -> Answer {
    let mut answer = event_stream(events);
    let headers = answer.headers_mut();
    show_to_all_sites(headers);
    set_cookie(headers, context, unix_seconds);
    answer
}

/// Lets the chat page show pictures that it has from other browsers. Any other answer stays as it is.
pub fn assisted(context: &ReplyContext, answer: &mut Answer) {
    if context.endpoint == Endpoint::ChatPage {
        answer.headers_mut().insert(CONTENT_SECURITY_POLICY, ASSISTED_CHAT_PAGE);
    }
}

/// The answer to a removal, whatever it removed. AtomJump prints nothing to who named no callback.
pub fn nothing_removed(context: &ReplyContext, unix_seconds: u64) -> Answer {
    let jsonp = !context.callback.is_missing();
    let body = if jsonp { b"\"\"".to_vec() } else { Vec::new() };
    of_call(context, loop_atomjump::Answer { status: 200, jsonp, body, ..Default::default() }, unix_seconds)
}

/// Lets a browser without a session keep the one its unfinished write was made under.
pub fn keep_session(answer: &mut Answer, context: &ReplyContext, unix_seconds: u64) {
    set_cookie(answer.headers_mut(), context, unix_seconds);
}

/// Tells a browser under which id its session `before` goes on: by a cookie for AtomJump's scripts, and by a header that scripts of this
/// very site can read, where browsers keep no cookies.
pub fn tell_next_session(answer: &mut Answer, before: &Session, next: &Session) {
    if let Ok(cookie) = HeaderValue::from_str(&next.cookie_of_next(before)) {
        answer.headers_mut().append(SET_COOKIE, cookie);
    }
    insert(answer.headers_mut(), HeaderName::from_static(SESSION), next.secret().expose());
}

fn envelope(context: &ReplyContext, json: &[&[u8]]) -> Bytes {
    // loop-server-fast prints JavaScript's word for what is missing.
    let if_missing = if context.endpoint == Endpoint::FastSearchChat { "undefined" } else { "" };
    context.callback.wrap(json, if_missing)
}

fn type_of(context: &ReplyContext) -> HeaderValue {
    match context.endpoint {
        Endpoint::Shout | Endpoint::Index if context.remote_app => JSON,
        Endpoint::FastSearchChat => FAST_HTML,
        _ => HTML,
    }
}

fn headers_of(context: &ReplyContext, headers: &mut HeaderMap, unix_seconds: u64) {
    match context.endpoint {
        Endpoint::FastSearchChat => return,
        Endpoint::ChatPage => {
            page_headers(headers, "no-store, no-cache, must-revalidate, private, no-transform", unix_seconds);
        }
        Endpoint::SearchChat => {
            session_headers(headers);
            headers.insert(CACHE_CONTROL, HeaderValue::from_static("private, no-store, no-transform"));
        }
        // A logout by a key has no session, and the cookies may be the next person's.
        Endpoint::Logout if !context.session.secret().is_empty() => {
            session_headers(headers);
            for cookie in FORGOTTEN {
                headers.append(SET_COOKIE, HeaderValue::from_static(cookie));
            }
        }
        Endpoint::Session => {
            session_headers(headers);
            show_to_all_sites(headers);
        }
        _ => session_headers(headers),
    }
    set_cookie(headers, context, unix_seconds);
}

fn set_cookie(headers: &mut HeaderMap, context: &ReplyContext, unix_seconds: u64) {
    if let Some(cookie) = context.session.cookie(unix_seconds)
        && let Ok(cookie) = HeaderValue::from_str(&cookie)
    {
        headers.append(SET_COOKIE, cookie);
    }
}

/// What PHP adds when a session starts.
pub fn session_headers(headers: &mut HeaderMap) {
    headers.insert(EXPIRES, HeaderValue::from_static("Thu, 19 Nov 1981 08:52:00 GMT"));
    headers.insert(CACHE_CONTROL, NO_STORE);
    headers.insert(PRAGMA, HeaderValue::from_static("no-cache"));
}

/// What AtomJump's pages send against caches.
pub fn page_headers(headers: &mut HeaderMap, first: &'static str, unix_seconds: u64) {
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(first));
    headers.append(CACHE_CONTROL, HeaderValue::from_static("post-check=0, pre-check=0"));
    headers.insert(EXPIRES, HeaderValue::from_static("Sat, 26 Jul 1997 05:00:00 GMT"));
    headers.insert(PRAGMA, HeaderValue::from_static("no-cache"));
    insert(headers, LAST_MODIFIED, &dates::format(unix_seconds));
}

/// Says with each cookie of an answer where the browser may send it.
pub fn guard_cookies(answer: &mut Answer, by_https: bool) {
    let cookies = answer.headers_mut().iter_mut().filter(|(name, _)| name.as_str() == "set-cookie");
    for (_, cookie) in cookies {
        let set = cookie.as_bytes();
        if let Ok(guarded) = HeaderValue::from_bytes(&[set, session::attributes(set, by_https)].concat()) {
            *cookie = guarded;
        }
    }
}

/// Has a browser ask this host for nothing but HTTPS `for_so_long`; zero: it forgets that.
pub fn insist_on_https(answer: &mut Answer, for_so_long: Duration) {
    insert(answer.headers_mut(), STRICT_TRANSPORT_SECURITY, &format!("max-age={}", for_so_long.as_secs()));
}

/// Length and date on every answer; no body for HEAD.
pub fn finish(mut answer: Answer, is_head: bool, unix_seconds: u64) -> Answer {
    use hyper::body::Body;
    let bodyless = matches!(answer.status(), StatusCode::NOT_MODIFIED | StatusCode::NO_CONTENT);
    if let Some(length) = answer.body().size_hint().exact().filter(|_| !bodyless) {
        answer.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from(length));
    }
    answer = dated(answer, unix_seconds);
    if is_head || bodyless {
        *answer.body_mut() = AnswerBody::whole(Bytes::new());
    }
    answer
}

/// Adds the date. Every answer passes through here, so this also keeps caches from storing one that does not allow it.
pub fn dated(mut answer: Answer, unix_seconds: u64) -> Answer {
    answer.headers_mut().insert(DATE, dates::header(unix_seconds));
    answer.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    answer
}

fn insert(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
        headers.insert(name, value);
    }
}
