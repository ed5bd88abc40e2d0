//! Who calls, as the metadata of a request tells, and the typed requests with which that caller reads or logs in.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use http::{HeaderMap, HeaderValue, header::ORIGIN};
use loop_atomjump::{
    Words, check_address,
    options::{Asked, Options},
};
use loop_net::callers::CameFrom;
use loop_proto::{
    bots::BotToken,
    credentials::{FORUM_KEY, PROOF, SESSION, SITE},
    ids::{ForumKey, MessageId, is_session_id},
    php_params::{self, Limits, TooMuch},
    session::IdempotencyKey,
    v1,
};
use tonic::{Request, Status, metadata::MetadataMap};

use super::status;
use crate::{
    environment::Environment,
    gateway::{AccountAction, AccountRequest, Asker, Client, GuestChoice, Query, Read, Target},
    sender,
    session::Session,
    shim::Refusal,
    sites::{self, idempotency_key},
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
    pub fn client(&self) -> sites::Client<'_> {
        let bot_key = self.token.as_ref().map(BotToken::session_key);
        sites::Client {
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

    /// Describes it as the sender of a request in this session.
    pub fn in_session(&self, session: &Session) -> Client {
        let Way { base_url, pays, from, is_local } = self.way.clone();
        let headers: HeaderMap = self.origin.iter().map(|origin| (ORIGIN, origin.clone())).collect();
        Client {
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

    /// Returns the forum of its read or post: the one with this name, unless an operator has given a key.
    pub fn target(&self, forum: &str) -> Result<Target, Status> {
        match self.forum_key {
            Some(key) => Ok(Target::of_key(key)),
            None => forum_name(forum).map(Target::named),
        }
    }

    /// Describes it as the sender of a request about a forum, or about none.
    pub fn asker(&self, forum: Option<Target>, env: &dyn Environment) -> Asker {
        Asker { client: self.in_session(&self.session(env)), forum }
    }

    /// Returns its read in a forum.
    pub fn reads(&self, forum: &str, query: Query, env: &dyn Environment) -> Result<Read, Status> {
        Ok(Read { asker: self.asker(Some(self.target(forum)?), env), query })
    }

    /// Returns its request about an account. That is in English, about no forum, and gains no rights.
    pub fn account_request(&self, action: AccountAction, env: &dyn Environment) -> AccountRequest {
        let language = Words::chosen(None, None, None);
        AccountRequest { asker: self.asker(None, env), action, language, next_session_id: String::new() }
    }

    /// Returns its request to log in, or to give a forum's password.
    pub fn logs_in(
        &self,
        asked: &v1::LogInRequest,
        next: &Session,
        env: &dyn Environment,
    ) -> Result<AccountRequest, Status> {
        let v1::LogInRequest { email, password, forum, forum_password, leave_guest } = asked.clone();
        let forum = match [&email, &password, &forum, &forum_password].map(|field| !field.is_empty()) {
            [true, true, false, false] => None,
            [false, false, true, true] => Some(Target::named(forum_name(&forum)?)),
            _ => {
                return Err(Status::invalid_argument(
                    "give email and password, or forum and forum_password: one after the other if it is to be both",
                ));
            }
        };
        if leave_guest && email.is_empty() {
            return Err(Status::invalid_argument("leave_guest needs email and password"));
        }
        for field in [&email, &password, &forum_password] {
            check_size(field)?;
        }
        check_address(&email).map_err(|error| status::of_field(&error))?;

        let options = Options { email, password, forum_password, ..Options::default() };
        let guest = if leave_guest { GuestChoice::Other } else { GuestChoice::Unstated };
        let mut request =
            self.account_request(AccountAction::Options(Asked::Options(Box::new(options)), guest), env);
        request.asker.forum = forum;
        request.next_session_id = next.key();
        Ok(request)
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
pub fn bookmark(asked: &v1::WatchRequest) -> Result<Option<v1::Bookmark>, Status> {
    match &asked.after {
        Some(bookmark) if bookmark.ids.len() > BOOKMARK_MAX => {
            Err(Status::invalid_argument(format!("after has more than {BOOKMARK_MAX} ids")))
        }
        after => Ok(after.clone()),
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
