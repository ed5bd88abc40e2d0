//! From an HTTP request to a call of the cluster. Pure: bytes in, a decision out.
//!
//! # Which forum a request belongs to
//!
//! Only top-level parameters count, read as PHP reads them; `remoteurl` and `clientremoteurl` carry whole URLs with
//! forum names of their own, encoded several times, and are data.
//!
//! * `passcode` names the forum; on `search-secure.php` it is `uniqueFeedbackId`.
//! * With both present each script keeps to its own; with only the other one present, that one counts.
//! * Whoever subscribes names the forum by `sub` or `unsub`.
//! * An empty name is no name.
//! * A read without a forum name is answered by any peer, as a read of no forum.
//! * A write without a forum name writes nothing: a commit is answered as a read that carries no `sid`, a removal
//!   with the empty string. So is a commit without the right `cs` or with nothing to be seen in it, a removal without a
//!   message id, and anything sent as HEAD.
//! * Robots have no session unless a parameter names one, so all of them are one to whoever keeps messages. They say something, and neither begin a message nor go on with
//!   one nor remove any: it could be another one's.
//! * Only a commit that writes opens a forum nobody has opened.

use std::net::IpAddr;

use bytes::Bytes;
use http::{HeaderMap, Method, request::Parts};
use loop_atomjump::{
    CHECKSUM, FieldError, check_fields, is_read_of_writes, is_robot, message_id, says_nothing,
};
use loop_net::{callers::FromThisMachine, live::Live, proxies::TrustedProxies};
use loop_proto::{
    credentials::SITE,
    ids::{ForumKey, RequestId},
    php_params::{self, Limits, Params, TooMuch},
    session::SessionSecret,
    v1::{self, Endpoint},
};

use super::{
    base_url::{self, BadHost},
    config::Offers,
    environment::Environment,
    jsonp::{BadCallback, Callback},
    request_id::{self, Commit},
    route::{self, RequestPath, Route},
    sender,
    session::{Cookies, Session},
};
use crate::gateway::{Asker, Client, Script, Target};

/// Longest header value passed on to a peer, bytes; longer ones are left out.
const PASSED_ON_BYTES_MAX: usize = 4 * 1024;

/// What the shim has to know besides the request.
#[derive(Clone, Debug)]
pub struct Rules {
    /// Longest path and query, bytes.
    pub url_bytes_max: usize,
    /// By whom `X-Forwarded-*` and `Forwarded` count.
    pub trusted_proxies: TrustedProxies,
    /// This says whether there is a payment page to lead to.
    pub offers: Live<Offers>,
}

/// A request as far as the path and headers tell, before its body is read.
#[derive(Clone, Debug)]
pub struct Head<'a> {
    /// The path.
    pub place: RequestPath<'a>,
    /// Where it leads.
    pub route: Route,
    /// `scheme://authority`, followed by `/api`, a proxy's folder, or nothing.
    pub base_url: String,
    /// Whether messages may lead to a payment page.
    pub pays: bool,
    /// The browser's address.
    pub from: IpAddr,
    /// Whether the browser is on the machine of a hub that is not public.
    pub is_local: bool,
}

/// What to do with a request.
#[derive(Clone)]
pub enum Parsed {
    /// Ask the cluster.
    Call(Box<Call>),
    /// A removal that removes nothing: the answer is the same as if it did.
    Nothing(Box<Call>),
    /// `index.php` with nothing to do.
    Running,
}

/// A call, and how it is answered.
#[derive(Clone)]
pub struct Call {
    /// Who asks, and about which forum.
    pub asker: Asker,
    /// What they have sent.
    pub script: Script,
    /// The id of its write. It is the same in each resend of a commit, and random otherwise.
    pub request_id: RequestId,
    /// Who serves it.
    pub door: Door,
    /// What its answer needs once the call is gone.
    pub reply: ReplyContext,
}

/// By which door a call goes to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Door {
    /// It changes nothing.
    Read,
    /// It changes a forum.
    Write,
    /// It is about who somebody is.
    Account,
    /// It takes a forum's messages along.
    Download,
}

/// What an answer is made by, beside its content.
#[derive(Clone)]
pub struct ReplyContext {
    /// The endpoint, as in the call's request.
    pub endpoint: Endpoint,
    /// The envelope.
    pub callback: Callback,
    /// Whose request it is.
    pub session: Session,
    /// The session id that the answer names.
    pub named: String,
    /// Whether `remoteapp=true` was said, which changes the content type of `index.php`.
    pub remote_app: bool,
    /// Whether the browser may be told to go on under another id. Where another site's page, or a link, has said whose session it is, that
    /// is not the browser's.
    pub may_go_on: bool,
    /// Whether the browser wants to know what the pictures in it hash to.
    pub names_pictures: bool,
}

/// Why a request is not even a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// 405.
    #[error("only GET, HEAD and POST are understood here")]
    Method,
    /// 414.
    #[error("the URL is longer than {0} bytes")]
    UrlTooLong(usize),
    /// 413.
    #[error("too much: {0}")]
    TooMuch(#[from] TooMuch),
    /// 400.
    #[error(transparent)]
    BadCallback(#[from] BadCallback),
    /// 400.
    #[error(transparent)]
    BadHost(#[from] BadHost),
    /// 400: the fast reader answers nobody it does not know.
    #[error("")]
    NoSession,
    /// 400: nothing to read.
    #[error("passcode must name the forum")]
    NoForum,
    /// 413 or 400.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// 403.
    #[error("only pages of this server may say who you are here, and whoever names the session by `ses`")]
    Foreign,
}

/// Looks at method, length, path and host.
pub fn head<'a>(parts: &'a Parts, rules: &Rules) -> Result<Head<'a>, Refusal> {
    if !matches!(parts.method, Method::GET | Method::HEAD | Method::POST) && !route::is_api(parts.uri.path())
    {
        return Err(Refusal::Method);
    }
    let length = parts.uri.path().len() + parts.uri.query().map_or(0, str::len);
    if length > rules.url_bytes_max {
        return Err(Refusal::UrlTooLong(rules.url_bytes_max));
    }
    let place = RequestPath::of(parts.uri.path());
    let authority = base_url::public_authority(parts, &rules.trusted_proxies);
    let authority = authority.as_deref().map_err(|bad| *bad);
    let route = place.route(authority.is_ok_and(base_url::is_fast_host));
    // Each hub has a name of its own: pages and links go on with the one by which their reader has come.
    let (scheme, host) = match authority {
        Ok(authority) if base_url::is_https(parts, &rules.trusted_proxies) => ("https://", authority),
        Ok(authority) => ("http://", authority),
        // Probes ask without a host; pages and links need one.
        Err(bad) if needs_host(route) => return Err(bad.into()),
        Err(_) => ("", ""),
    };
    // The fast host has AtomJump's own paths under /api: without it a browser sent to the PHP would come back here.
    let fast = route == Route::Peer(Endpoint::FastSearchChat);
    let folder = base_url::public_folder(parts, &rules.trusted_proxies);
    let folder = folder.as_deref().unwrap_or(if place.api || fast { "/api" } else { "" });
    let base_url = [scheme, host, folder].concat();
    let from = sender::address(&parts.headers, &parts.extensions, &rules.trusted_proxies);
    Ok(Head {
        place,
        route,
        base_url,
        pays: rules.offers.payment_url.is_some(),
        from,
        is_local: is_local(parts),
    })
}

fn is_local(parts: &Parts) -> bool {
    parts.extensions.get::<FromThisMachine>().is_some()
}

fn needs_host(route: Route) -> bool {
    matches!(route, Route::Peer(_) | Route::Watch | Route::EmbedPage | Route::Hubs | Route::Site)
}

/// What the URL says behind its `?`.
pub fn query(parts: &Parts) -> Result<Params, TooMuch> {
    Params::parse(query_of(parts), b"", Limits::default())
}

/// Whose request it is that comes by this door, where nothing else matters of it.
pub fn session(parts: &Parts, door: Door, env: &dyn Environment) -> Result<Session, Refusal> {
    let (_, session) = visitor(Endpoint::Unspecified, door, &parts.headers, &query(parts)?, env)?;
    Ok(session)
}

/// What the browser keeps for this host.
pub fn cookies(headers: &HeaderMap) -> Cookies<'_> {
    Cookies::parse(headers.get_all(http::header::COOKIE).iter().map(|value| value.as_bytes()))
}

/// Turns a request to `endpoint` into a call. `form` is the body of a POST, else empty.
pub fn decode(
    parts: &Parts,
    head: &Head<'_>,
    endpoint: Endpoint,
    form: Bytes,
    env: &dyn Environment,
) -> Result<Parsed, Refusal> {
    let mut params = Params::parse(query_of(parts), &form, Limits::default())?;
    let endpoint = match endpoint {
        Endpoint::Index => match route::of_index(&params) {
            Route::Peer(endpoint) => endpoint,
            _ => return Ok(Parsed::Running),
        },
        other => other,
    };
    let in_url = if form.is_empty() { &params } else { &self::query(parts)? };
    let callback = Callback::from_query(in_url)?;
    let name = forum_of(endpoint, &params).map(Bytes::copy_from_slice);
    let forum = name.as_deref().map(ForumKey::of_name);
    let door = door_of(parts, head, endpoint, &params, forum)?;
    if door != Door::Read {
        check_fields(endpoint, &params)?;
    }
    let (cookies, session) = visitor(endpoint, door, &parts.headers, &params, env)?;
    let is_named_by_link = is_link(&parts.headers) && params.non_empty("ses").is_some();
    let may_go_on = !is_named_by_link && !is_of_another_site(&parts.headers, door);
    let is_foreign = door == Door::Write && (is_foreign(parts, head, &params) || is_shown(parts, &params));
    let [query, form] = match door {
        Door::Write => [query_of(parts), &form].map(|sent| told(sent, head.route, &session)),
        _ => Default::default(),
    };
    // What was read until here may name the session; from here on nothing does.
    params.forget(|name, value| session.is_told_by(name, value));

    let shouts = door == Door::Write && endpoint == Endpoint::Shout;
    let commit = match shouts {
        true => commit_of(&params, forum, cookies.first_id_of(&session), &callback),
        false => None,
    };
    let request_id = match commit {
        Some(commit) => request_id::of_commit(&commit),
        None => request_id::unique(env),
    };
    let remote_app = params.get("remoteapp") == Some(b"true");
    let names_pictures = params.non_empty("img_hash").is_some();
    let client = Client {
        session_id: session.key(),
        session_kind: session.kind(),
        address: head.from,
        is_local: head.is_local,
        is_foreign,
        foreign_origin: sender::foreign_origin(&parts.headers, &head.base_url),
        stated_site: params.get(SITE).map(<[u8]>::to_vec),
        proof: params.non_empty("proof").map(php_params::text),
        base_url: head.base_url.clone(),
        payment_page: head.pays,
        headers: passed_on(endpoint, &parts.headers, cookies.passed_on(door == Door::Write)),
    };
    let forum = forum.zip(name).map(|(key, name)| target(key, name, &params));
    let asker = Asker { client, forum };
    let script = Script { endpoint, params, query, form };
    let named = named_in_answer(endpoint, &session, &cookies);
    let reply = ReplyContext { endpoint, callback, session, named, remote_app, may_go_on, names_pictures };
    let call = Box::new(Call { asker, script, request_id, door, reply });
    // A removal that removes nothing needs no peer to say so.
    let removes_nothing = endpoint == Endpoint::HideMessage && door != Door::Write;
    Ok(if removes_nothing { Parsed::Nothing(call) } else { Parsed::Call(call) })
}

/// Returns the forum with this key and name. It has no name if that has told the session's id, or has only come with a subscription.
fn target(key: ForumKey, name: Bytes, params: &Params) -> Target {
    let is_named =
        ["passcode", "uniqueFeedbackId"].into_iter().any(|field| params.get(field) == Some(&name[..]));
    Target {
        key,
        name: is_named.then_some(name),
        is_feedback_id: params.non_empty("passcode").is_none(),
        general: Bytes::copy_from_slice(params.get("general").unwrap_or_default()),
    }
}

fn named_in_answer(endpoint: Endpoint, session: &Session, cookies: &Cookies<'_>) -> String {
    if endpoint == Endpoint::ChatPage {
        session.on_page(cookies)
    } else {
        session.secret().expose().to_owned()
    }
}

fn query_of(parts: &Parts) -> &[u8] {
    parts.uri.query().unwrap_or_default().as_bytes()
}

/// Returns those fields of a write's query or form that may be passed on. None of them tells the session's id.
///
/// A plugin's script may read anything else, except how its visitor is reached, which AtomJump's page sends with everything.
fn told(sent: &[u8], route: Route, session: &Session) -> Bytes {
    let is_read = |name: &[u8]| match route {
        Route::Plugin => !matches!(name, b"email" | b"phone"),
        _ => is_read_of_writes(name),
    };
    php_params::without(sent, |name, value| !is_read(name) || session.is_told_by(name, value)).into()
}

/// Whether a page of another site may have made the browser send this: cookies go with whatever it asks for.
fn is_foreign(parts: &Parts, head: &Head<'_>, params: &Params) -> bool {
    params.non_empty("ses").is_none() && !sender::is_own_page(&parts.headers, &head.base_url)
}

/// Whether it may be a link or a picture, which messages have, too: their authors must not have readers change anything.
fn is_shown(parts: &Parts, params: &Params) -> bool {
    let headers = &parts.headers;
    parts.method == Method::GET
        && params.non_empty("ses").is_none()
        && (says(headers, "sec-fetch-mode", b"navigate") || says(headers, "sec-fetch-dest", b"image"))
}

/// Whether a page of another site reads this, and does not only show it, or writes. Cookies go with that, too, and are none of its business:
/// it is told and can do what anybody may, or whoever knows the session that it names.
fn is_of_another_site(headers: &HeaderMap, door: Door) -> bool {
    says(headers, "sec-fetch-site", b"cross-site")
        && (door == Door::Write || !says(headers, "sec-fetch-mode", b"navigate"))
}

/// Whoever only looks, by HEAD, changes nothing.
fn door_of(
    parts: &Parts,
    head: &Head<'_>,
    endpoint: Endpoint,
    params: &Params,
    forum: Option<ForumKey>,
) -> Result<Door, Refusal> {
    match endpoint {
        // Nobody here knows what it changes, and by which method.
        _ if head.route == Route::Plugin => Ok(Door::Write),
        _ if parts.method == Method::HEAD => Ok(Door::Read),
        _ if is_logout_by_key(endpoint, params) => Ok(Door::Account),
        Endpoint::Confirm | Endpoint::Logout | Endpoint::Session if is_foreign(parts, head, params) => {
            Err(Refusal::Foreign)
        }
        Endpoint::Confirm
        | Endpoint::Logout
        | Endpoint::Session
        | Endpoint::ClearPass
        | Endpoint::ClearPassPhone => Ok(Door::Account),
        Endpoint::Download => Ok(Door::Download),
        _ if forum.is_some() && writes(endpoint, params, &parts.headers) => Ok(Door::Write),
        _ => Ok(Door::Read),
    }
}

/// The cookies that count for whoever has made the browser send this, and whose request that makes it.
fn visitor<'a>(
    endpoint: Endpoint,
    door: Door,
    headers: &'a HeaderMap,
    params: &Params,
    env: &dyn Environment,
) -> Result<(Cookies<'a>, Session), Refusal> {
    let is_elsewhere = is_of_another_site(headers, door);
    let cookies = if is_elsewhere { Cookies::default() } else { cookies(headers) };
    let session = session_of(endpoint, headers, params, &cookies, env)?;
    // Our own page names its session, and asks for no cookie while its visitor only reads.
    let wants_cookie = !is_elsewhere && !params.has("no_cookie");
    let set_cookie = session.set_cookie && wants_cookie;
    Ok((cookies, session.with_cookie(set_cookie)))
}

/// A program that names its session is somebody, whatever it calls itself.
fn is_by_robot(headers: &HeaderMap, params: &Params) -> bool {
    params.non_empty("ses").is_none()
        && headers.get(http::header::USER_AGENT).is_some_and(|agent| is_robot(agent.as_bytes()))
}

/// Returns whether a request ends the session that a logout key names. The browser's present session plays no part in it.
fn is_logout_by_key(endpoint: Endpoint, params: &Params) -> bool {
    endpoint == Endpoint::Logout && params.has("key")
}

/// Robots are nobody.
fn session_of(
    endpoint: Endpoint,
    headers: &HeaderMap,
    params: &Params,
    cookies: &Cookies<'_>,
    env: &dyn Environment,
) -> Result<Session, Refusal> {
    if is_by_robot(headers, params) || is_logout_by_key(endpoint, params) {
        return Ok(Session::none());
    }
    let is_link = is_link(headers);
    let none = Params::default();
    // The page would go on with it.
    let params = if is_link && endpoint == Endpoint::ChatPage { &none } else { params };
    let session = Session::choose(endpoint, params, cookies, env);
    let set_cookie = session.set_cookie && !(is_link && session.given);
    let session = session.with_cookie(set_cookie);
    match endpoint {
        Endpoint::FastSearchChat if !session.given => Err(Refusal::NoSession),
        Endpoint::FastSearchChat => Ok(session.with_cookie(false)),
        _ => Ok(session),
    }
}

/// Whether somebody follows a link, or opens a frame, that no page of this hub has made: whoever made it must not say whose session the
/// browser goes on with.
fn is_link(headers: &HeaderMap) -> bool {
    says(headers, "sec-fetch-mode", b"navigate") && !says(headers, "sec-fetch-site", b"same-origin")
}

fn says(headers: &HeaderMap, name: &str, word: &[u8]) -> bool {
    headers.get(name).is_some_and(|value| value.as_bytes() == word)
}

/// The forum's name by the rule of the module's header.
fn forum_of(endpoint: Endpoint, params: &Params) -> Option<&[u8]> {
    let (first, second) = match endpoint {
        Endpoint::Confirm if params.non_empty("sub").is_some() => ("sub", "sub"),
        Endpoint::Confirm if params.non_empty("unsub").is_some() => ("unsub", "unsub"),
        Endpoint::ChatPage => ("uniqueFeedbackId", "passcode"),
        _ => ("passcode", "uniqueFeedbackId"),
    };
    params.non_empty(first).or_else(|| params.non_empty(second))
}

fn writes(endpoint: Endpoint, params: &Params, headers: &HeaderMap) -> bool {
    match endpoint {
        Endpoint::Shout if params.get("cs") != Some(CHECKSUM) => false,
        Endpoint::Shout if is_by_robot(headers, params) => {
            params.get("typing") != Some(b"on") && !says_nothing(params)
        }
        // Whoever went on with a message and leaves nothing of it takes it back.
        Endpoint::Shout => !says_nothing(params) || message_id(params.get("shout_id")).is_some(),
        Endpoint::HideMessage => message_id(params.get("mid")).is_some() && !is_by_robot(headers, params),
        _ => false,
    }
}

/// Whether a page takes back that somebody types in it.
pub fn stops_typing(script: &Script) -> bool {
    script.endpoint == Endpoint::HideMessage && script.params.has("just_typing")
}

fn commit_of<'a>(
    params: &'a Params,
    forum: Option<ForumKey>,
    session: SessionSecret<'a>,
    callback: &'a Callback,
) -> Option<Commit<'a>> {
    if session.is_empty() || params.get("typing") == Some(b"on") {
        return None;
    }
    Some(Commit {
        session,
        forum: forum?,
        msg_id: params.non_empty("msg_id")?,
        text: params.get("message").unwrap_or_default(),
        page: callback.page_token(),
    })
}

/// These `cookies`, and, where hubs say something in the browser's language by themselves, which that is. Nothing else is needed of the
/// headers. The page's address may have a session id in it.
fn passed_on(endpoint: Endpoint, headers: &HeaderMap, cookies: Option<Vec<u8>>) -> Vec<v1::Header> {
    let speaks = matches!(
        endpoint,
        Endpoint::ChatPage | Endpoint::Confirm | Endpoint::ClearPass | Endpoint::ClearPassPhone
    );
    let languages = headers.get(http::header::ACCEPT_LANGUAGE).filter(|_| speaks);
    let languages = languages.map(|value| value.as_bytes().to_vec());
    let all = [("cookie", cookies), ("accept-language", languages)].into_iter();
    let fitting = all.filter_map(|(name, value)| {
        let value = value.filter(|value| value.len() <= PASSED_ON_BYTES_MAX)?;
        Some(v1::Header { name: name.to_owned(), value: value.into() })
    });
    fitting.collect()
}

#[cfg(test)]
#[path = "shim_tests.rs"]
mod tests;
