//! What a program asks, as the request of a browser that asks the same: so who may do what, and how a message is recognised that is sent
//! again, is decided where it is for browsers.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use http::{HeaderValue, Method, Uri, header::ORIGIN};
use loop_atomjump::CHECKSUM;
use loop_net::callers::CameFrom;
use loop_proto::{
    credentials::{FORUM_KEY, PROOF, SESSION},
    ids::{ForumKey, MessageId, UserId, is_session_id},
    php_params,
    v1::{self, Endpoint},
};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use tonic::{Request, Status, metadata::MetadataMap};

use crate::{
    environment::Environment,
    route::{RequestPath, Route},
    shim::{self, Call, Door, Head, Parsed},
};

/// The script of AtomJump's that a program's requests are for.
const SCRIPT: &str = "/index.php";
/// Longest name of a forum, bytes.
const FORUM_BYTES_MAX: usize = 1024;
/// Longest name of a request, characters: more of it would not be kept.
const REQUEST_ID_CHARS_MAX: usize = 64;
/// Messages of a page, if nothing is said, and at most.
const PAGE: usize = 25;
const PAGE_MAX: usize = 100;
/// Most messages of a bookmark.
const BOOKMARK_MAX: usize = 1000;

/// By which way a program has reached this hub.
#[derive(Clone, Debug)]
pub struct Way {
    /// `scheme://authority`, or nothing, for links to this hub.
    pub base_url: String,
    /// Whether messages may lead to a payment page.
    pub pays: bool,
    /// The program's address.
    pub from: IpAddr,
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
    /// As the parameter `proof`.
    proof: Vec<u8>,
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
    /// Whoever makes this call.
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        let unknown = || {
            let from = request.extensions().get::<CameFrom>();
            let from = from.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |CameFrom(from)| from.ip());
            Way { base_url: String::new(), pays: false, from }
        };
        let way = request.extensions().get::<Way>().cloned().unwrap_or_else(unknown);
        let session = match request.metadata().get(SESSION) {
            None => String::new(),
            Some(id) if is_session_id(id.as_bytes()) => String::from_utf8_lossy(id.as_bytes()).into_owned(),
            Some(_) => {
                return Err(Status::unauthenticated(
                    "what is in the metadata loop-session is no session: OpenSession gives one",
                ));
            }
        };
        let value = |name| request.metadata().get(name).map(|value| value.as_bytes());
        let origin = value("origin").and_then(|origin| HeaderValue::from_bytes(origin).ok());
        let proof = value(PROOF).unwrap_or_default().to_vec();
        Ok(Self { way, session, forum_key: request.extensions().get().copied(), origin, proof })
    }

    /// Its session's id, its address, and this hub's.
    pub fn client(&self) -> (&[u8], IpAddr, String) {
        (self.session.as_bytes(), self.way.from, self.way.base_url.clone())
    }

    /// The same, who must be somebody.
    pub fn with_session<T>(request: &Request<T>) -> Result<Self, Status> {
        let caller = Self::of(request)?;
        if caller.session.is_empty() {
            return Err(Status::unauthenticated(
                "this needs a session in the metadata loop-session: OpenSession gives one",
            ));
        }
        Ok(caller)
    }

    /// A call to read in a forum.
    pub fn reads(&self, forum: &str, env: &dyn Environment) -> Result<Call, Status> {
        self.call_in(forum, Endpoint::SearchChat, &[], env)
    }

    /// A call to write a message.
    pub fn posts(
        &self,
        asked: &v1::PostRequest,
        reply: Option<(MessageId, &str)>,
        env: &dyn Environment,
    ) -> Result<Call, Status> {
        let v1::PostRequest { forum, text, request_id, author, whisper_to } = asked;
        if !(1..=REQUEST_ID_CHARS_MAX).contains(&request_id.chars().count()) {
            return Err(Status::invalid_argument(format!(
                "request_id must have 1 to {REQUEST_ID_CHARS_MAX} characters: by it a message is recognised that is sent again"
            )));
        }
        // AtomJump's page encodes a name twice, and reads an address and a user for a whisper.
        let author = percent_encode(author.as_bytes(), NON_ALPHANUMERIC).to_string();
        let whisper_to = UserId::new(*whisper_to).map_or(String::new(), |user| format!(":{}", user.get()));
        let (reply_to, reply_name) = reply.map(|(id, name)| (id.get().to_string(), name)).unwrap_or_default();
        let asked = [
            ("cs", CHECKSUM),
            ("proof", &self.proof),
            ("reply_to", reply_to.as_bytes()),
            ("reply_name", reply_name.as_bytes()),
            ("msg_id", request_id.as_bytes()),
            ("message", text.as_bytes()),
            ("your_name", author.as_bytes()),
            ("whisper_to", whisper_to.as_bytes()),
        ];
        let call = self.call_in(forum, Endpoint::Shout, &asked, env)?;
        if call.door != Door::Write {
            return Err(Status::invalid_argument("there is nothing to be seen in text"));
        }
        Ok(call)
    }

    /// A call to delete a message.
    pub fn hides(&self, asked: &v1::HideRequest, env: &dyn Environment) -> Result<Call, Status> {
        let Some(id) = MessageId::new(asked.id) else {
            return Err(Status::invalid_argument("id must name the message"));
        };
        let id = id.get().to_string();
        let asked = [("passcode", in_bounds(&asked.forum)?), ("mid", id.as_bytes())];
        self.call(Endpoint::HideMessage, &asked, env)
    }

    /// A call to log in, or to give a forum's password.
    pub fn identifies(&self, asked: &v1::LogInRequest, env: &dyn Environment) -> Result<Call, Status> {
        let v1::LogInRequest { email, password, forum, forum_password } = asked;
        let asked = match [email, password, forum, forum_password].map(|field| !field.is_empty()) {
            [true, true, false, false] => [("email-opt", email.as_bytes()), ("pd", password.as_bytes())],
            [false, false, true, true] => {
                [("passcode", in_bounds(forum)?), ("forumpasscheck", forum_password.as_bytes())]
            }
            _ => {
                return Err(Status::invalid_argument(
                    "give email and password, or forum and forum_password: one after the other if it is to be both",
                ));
            }
        };
        self.call(Endpoint::Confirm, &asked, env)
    }

    fn call_in(
        &self,
        forum: &str,
        endpoint: Endpoint,
        asked: &[(&str, &[u8])],
        env: &dyn Environment,
    ) -> Result<Call, Status> {
        let placeholder = self.forum_key.map(ForumKey::to_hex);
        let name = in_bounds(placeholder.as_deref().unwrap_or(forum))?;
        let mut parsed = self.call(endpoint, &[&[("passcode", name)], asked].concat(), env)?;
        if self.forum_key.is_some() {
            // The parser needs a name, but the placeholder must not open a forum, or become a link in a mail.
            let call = &mut parsed.call;
            (call.forum, call.opens) = (self.forum_key, None);
            call.request.form = php_params::without(&call.request.form, |name, _| name == b"passcode").into();
        }
        Ok(parsed)
    }

    fn call(
        &self,
        endpoint: Endpoint,
        asked: &[(&str, &[u8])],
        env: &dyn Environment,
    ) -> Result<Call, Status> {
        let (mut parts, ()) = http::Request::new(()).into_parts();
        (parts.method, parts.uri) = (Method::POST, Uri::from_static(SCRIPT));
        parts.headers.extend(self.origin.clone().map(|origin| (ORIGIN, origin)));
        let Way { base_url, pays, from } = self.way.clone();
        let head =
            Head { place: RequestPath::of(SCRIPT), route: Route::Peer(endpoint), base_url, pays, from };
        let session = Some(("ses", self.session.as_bytes())).filter(|(_, id)| !id.is_empty());
        let pairs = asked.iter().copied().chain(session);
        let pairs = pairs.map(|(name, value)| format!("{name}={}", percent_encode(value, NON_ALPHANUMERIC)));
        let form = pairs.collect::<Vec<_>>().join("&");
        match shim::parse(&parts, &head, endpoint, form.into(), env) {
            Ok(Parsed::Call(call)) => Ok(*call),
            Ok(Parsed::Nothing(_) | Parsed::Running) => Err(Status::invalid_argument("nothing was asked")),
            Err(refusal) => Err(Status::invalid_argument(refusal.to_string())),
        }
    }
}

fn in_bounds(forum: &str) -> Result<&[u8], Status> {
    match forum.len() {
        1..=FORUM_BYTES_MAX => Ok(forum.as_bytes()),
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
