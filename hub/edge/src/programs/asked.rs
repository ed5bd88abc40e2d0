//! Who calls, as the metadata of a request tells, and the calls with which that caller reads or logs in.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use http::{HeaderMap, HeaderValue, header::ORIGIN};
use loop_atomjump::check_fields;
use loop_net::callers::CameFrom;
use loop_proto::{
    bots::BotToken,
    credentials::{FORUM_KEY, PROOF, SESSION, SITE},
    ids::{ForumKey, MessageId, is_session_id},
    php_params::{self, Limits, Params, TooMuch},
    session::IdempotencyKey,
    v1::{self, Endpoint},
};
use tonic::{Request, Status, metadata::MetadataMap};

use super::status;
use crate::{
    environment::Environment,
    gateway::{
        ClientCall,
        write::{self, Target},
    },
    request_id, sender,
    session::Session,
    shim::Refusal,
    sites::{Client, idempotency_key},
};

/// Longest name of a forum, bytes.
const FORUM_BYTES_MAX: usize = 1024;
/// Messages of a page, if nothing is said, and at most.
const PAGE: usize = 25;
const PAGE_MAX: usize = 100;
/// Most messages of a bookmark.
const BOOKMARK_MAX: usize = 1000;

const SESSION_SOURCES: &str = "OpenSession gives one, and so does POST /api/v1/sessions";

/// By which way a program has reached this hub.
#[derive(Clone, Debug)]
pub struct Way {
    /// `scheme://authority`, or nothing, for links to this hub.
    pub base_url: String,
    /// Whether messages may lead to a payment page.
    pub pays: bool,
    /// The program's address.
    pub from: IpAddr,
    /// Whether the program is on the machine of a hub that is not public, or is the operator's.
    pub is_local: bool,
}

/// Who calls.
pub struct Caller {
    way: Way,
    /// The id of its session; empty: it has none.
    session: String,
    /// Replaces the forum's name in reads and posts.
    forum_key: Option<ForumKey>,
    /// The page that calls by gRPC-Web.
    origin: Option<HeaderValue>,
    /// Its proof of work.
    proof: Option<String>,
    /// The site in which it means its forums to be.
    site: Option<Vec<u8>>,
    /// Its idempotency key, if it has a session too.
    pub key: Option<IdempotencyKey>,
    /// The token of a bot, which takes the place of a session.
    pub token: Option<BotToken>,
}

/// Interceptor that accepts a forum's key in place of its name. For the operators' port only: elsewhere the name is the permission.
pub fn accept_forum_key(mut request: Request<()>) -> Result<Request<()>, Status> {
    let key = request.metadata().get_bin(FORUM_KEY).and_then(|key| key.to_bytes().ok());
    if let Some(key) = key.and_then(|key| ForumKey::from_bytes(&key)) {
        request.extensions_mut().insert(key);
    }
    Ok(request)
}

impl Caller {
    /// Whoever makes this call. A token is not checked yet.
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        // Only calls to the operators' port come without a way.
        let unknown = || {
            let from = request.extensions().get::<CameFrom>();
            let from = from.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |CameFrom(from)| from.ip());
            Way { base_url: String::new(), pays: false, from, is_local: true }
        };
        let way = request.extensions().get::<Way>().cloned().unwrap_or_else(unknown);
        let value = |name| request.metadata().get(name).map(|value| value.as_bytes());
        let token = value("authorization").and_then(BotToken::of_header);
        let session = match (&token, value(SESSION)) {
            (Some(token), _) => token.resend_secret(),
            (None, None) => String::new(),
            (None, Some(id)) if is_session_id(id) => String::from_utf8_lossy(id).into_owned(),
            (None, Some(_)) => {
                return Err(Status::unauthenticated(format!(
                    "what is in loop-session is no session: {SESSION_SOURCES}"
                )));
            }
        };
        let origin = value("origin").and_then(|origin| HeaderValue::from_bytes(origin).ok());
        let proof = value(PROOF).filter(|proof| !proof.is_empty()).map(php_params::text);
        let site = value(SITE).map(<[u8]>::to_vec);
        let forum_key = request.extensions().get().copied();
        let key = idempotency_key(request.metadata().as_ref(), session.as_bytes());
        Ok(Self { way, session, forum_key, origin, proof, site, key, token })
    }

    /// The same caller, for a request about a site.
    pub fn client(&self) -> Client<'_> {
        let bot_key = self.token.as_ref().map(BotToken::session_key);
        Client {
            session: self.session.as_bytes(),
            bot_key,
            key: self.key,
            from: self.way.from,
            is_local: self.way.is_local,
            base_url: self.way.base_url.clone(),
        }
    }

    /// Whether it has named a session or a token.
    pub fn has_session(&self) -> bool {
        !self.session.is_empty()
    }

    /// The same, who must be somebody.
    pub fn with_session(self) -> Result<Self, Status> {
        if !self.has_session() {
            return Err(Status::unauthenticated(format!(
                "this needs a session in loop-session: {SESSION_SOURCES}"
            )));
        }
        Ok(self)
    }

    /// The key by which the hubs know its session.
    pub fn session_key(&self) -> String {
        self.token.as_ref().map_or_else(|| loop_proto::session::key_of(&self.session), BotToken::session_key)
    }

    /// Returns the session that it has named, or else a new one.
    pub fn session(&self, env: &dyn Environment) -> Session {
        Session::named_or_new(&self.session, env)
    }

    fn key_of(&self, session: &Session) -> String {
        self.token.as_ref().map_or_else(|| session.key(), BotToken::session_key)
    }

    /// Describes it as the sender of a write in this session.
    pub fn as_writer(&self, session: &Session) -> write::Client {
        let Way { base_url, pays, from, is_local } = self.way.clone();
        let headers: HeaderMap = self.origin.iter().map(|origin| (ORIGIN, origin.clone())).collect();
        write::Client {
            session_id: self.key_of(session),
            session_kind: session.kind(),
            address: from,
            is_local,
            is_foreign: !session.given && !sender::is_own_page(&headers, &base_url),
            foreign_origin: sender::foreign_origin(&headers, &base_url),
            stated_site: self.site.clone(),
            proof: self.proof.clone(),
            base_url,
            payment_page: pays,
            headers: Vec::new(),
        }
    }

    /// Returns the forum of its post: the one with this name, unless an operator has given a key.
    pub fn target(&self, forum: &str) -> Result<Target, Status> {
        match self.forum_key {
            Some(key) => Ok(Target::of_key(key)),
            None => forum_name(forum).map(Target::named),
        }
    }

    /// A call to read in a forum.
    pub fn reads(&self, forum: &str, env: &dyn Environment) -> Result<ClientCall, Status> {
        match self.forum_key {
            Some(key) => Ok(ClientCall { forum: Some(key), ..self.call(Endpoint::SearchChat, &[], env)? }),
            None => self.call(Endpoint::SearchChat, &[("passcode", forum_name(forum)?)], env),
        }
    }

    /// A call to log in, or to give a forum's password.
    pub fn identifies(&self, asked: &v1::LogInRequest, env: &dyn Environment) -> Result<ClientCall, Status> {
        let v1::LogInRequest { email, password, forum, forum_password, leave_guest } = asked;
        let asked = match [email, password, forum, forum_password].map(|field| !field.is_empty()) {
            [true, true, false, false] => [("email-opt", email.as_str()), ("pd", password.as_str())],
            [false, false, true, true] => {
                [("passcode", forum_name(forum)?), ("forumpasscheck", forum_password.as_str())]
            }
            _ => {
                return Err(Status::invalid_argument(
                    "give email and password, or forum and forum_password: one after the other if it is to be both",
                ));
            }
        };
        if *leave_guest && email.is_empty() {
            return Err(Status::invalid_argument("leave_guest needs email and password"));
        }
        let mut call = self.call(Endpoint::Confirm, &asked, env)?;
        if *leave_guest {
            call.params.set("leave_guest", b"1");
        }
        Ok(call)
    }

    /// A call to one of AtomJump's endpoints that changes no forum.
    pub fn call(
        &self,
        endpoint: Endpoint,
        fields: &[(&str, &str)],
        env: &dyn Environment,
    ) -> Result<ClientCall, Status> {
        let mut params = Params::default();
        for (name, value) in fields {
            check_size(value)?;
            params.set(name, value.as_bytes());
        }
        if let Some(site) = &self.site {
            params.set(SITE, site);
        }
        check_fields(endpoint, &params).map_err(|error| status::of_field(&error))?;

        let session = self.session(env);
        let mut call = ClientCall {
            forum: params.get("passcode").map(ForumKey::of_name),
            request_id: request_id::unique(env),
            from: self.way.from,
            is_foreign: false,
            request: v1::ClientRequest {
                endpoint: endpoint.into(),
                session_id: self.key_of(&session),
                base_url: self.way.base_url.clone(),
                payment_page: self.way.pays,
                ..Default::default()
            },
            params,
            creates_message: false,
            named_message: None,
            opens: None,
        };
        if session.is_weak() {
            call.note_weak_session();
        }
        Ok(call)
    }
}

/// Refuses a value that is too long for a field of a form. Peers could not parse a logged form with it.
pub fn check_size(value: &str) -> Result<(), Status> {
    let limit = Limits::default().value_bytes_max;
    if value.len() > limit {
        return Err(status::too_long(Refusal::TooMuch(TooMuch::Value(limit))));
    }
    Ok(())
}

/// The id that a call names.
pub fn message_id(id: u32) -> Result<MessageId, Status> {
    MessageId::new(id).ok_or_else(|| Status::invalid_argument("id must name the message"))
}

/// Checks the length of a forum's name.
pub fn forum_name(forum: &str) -> Result<&str, Status> {
    match forum.len() {
        1..=FORUM_BYTES_MAX => Ok(forum),
        _ => Err(Status::invalid_argument(format!("forum must be a name of 1 to {FORUM_BYTES_MAX} bytes"))),
    }
}

/// How many messages a page is to have.
pub fn page_size(asked: &v1::ReadRequest) -> Result<usize, Status> {
    match usize::try_from(asked.limit) {
        Ok(0) => Ok(PAGE),
        Ok(limit @ 1..=PAGE_MAX) => Ok(limit),
        _ => Err(Status::invalid_argument(format!("limit is at most {PAGE_MAX}"))),
    }
}

/// Where a stream is to go on.
pub fn bookmark(asked: v1::WatchRequest) -> Result<Option<v1::Bookmark>, Status> {
    match asked.after {
        Some(bookmark) if bookmark.ids.len() > BOOKMARK_MAX => {
            Err(Status::invalid_argument(format!("after has more than {BOOKMARK_MAX} ids")))
        }
        after => Ok(after),
    }
}

/// How long to try for a client: no longer than it waits itself, which gRPC says by a number and a unit.
pub fn within(asked: &MetadataMap, usual: Duration) -> Duration {
    let patience = || {
        let text = asked.get("grpc-timeout")?.to_str().ok()?;
        let (amount, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
        let amount: u32 = amount.parse().ok()?;
        Some(match unit {
            "H" => Duration::from_secs(3600) * amount,
            "M" => Duration::from_secs(60) * amount,
            "S" => Duration::from_secs(1) * amount,
            "m" => Duration::from_millis(1) * amount,
            "u" => Duration::from_micros(1) * amount,
            "n" => Duration::from_nanos(1) * amount,
            _ => return None,
        })
    };
    patience().map_or(usual, |patience| patience.min(usual))
}
