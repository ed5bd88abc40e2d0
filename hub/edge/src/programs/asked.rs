//! What a program asks, as the request of a browser that asks the same: so who may do what, and how a message is recognised that is sent
//! again, is decided where it is for browsers.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use data_encoding::HEXLOWER;
use http::{HeaderValue, Method, Uri, header::ORIGIN};
use loop_atomjump::post::{Post, Recipient};
use loop_net::callers::CameFrom;
use loop_proto::{
    bots::BotToken,
    credentials::{FORUM_KEY, PROOF, SESSION, SITE},
    ids::{ForumKey, MessageId, is_session_id},
    php_params,
    session::{IdempotencyKey, SessionSecret},
    v1::{self, Endpoint},
};
use sha2::{Digest, Sha256};
use tonic::{Request, Status, metadata::MetadataMap};

use super::status;
use crate::{
    environment::Environment,
    gateway::FINGERPRINT_MARK,
    request_id::{self, Commit},
    route::{RequestPath, Route},
    shim::{self, Call, Door, Head, Parsed, Refusal},
    sites::{Client, idempotency_key},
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
        let unknown = || {
            let from = request.extensions().get::<CameFrom>();
            let from = from.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |CameFrom(from)| from.ip());
            Way { base_url: String::new(), pays: false, from }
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
        let proof = value(PROOF).unwrap_or_default().to_vec();
        let site = value(SITE).map(<[u8]>::to_vec);
        let (forum_key, key) = (
            request.extensions().get().copied(),
            idempotency_key(request.metadata().as_ref(), session.as_bytes()),
        );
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
        let mut post = Post::new(author, text);
        post.recipient = recipient(*whisper_to);
        if let Some((id, name)) = reply {
            (post.reply_to, post.reply_name) = (Some(id), name.to_owned());
        }
        self.writes(forum, &post, &[("msg_id", request_id.as_bytes())], env)
    }

    /// A call to write a message that must come back as it was typed.
    pub fn sends(
        &self,
        asked: &v1::SendMessageRequest,
        env: &dyn Environment,
    ) -> Result<(Call, Post), Status> {
        let v1::SendMessageRequest { forum, text, name, idempotency_key: key, page_url, general, .. } = asked;
        if key.chars().count() > REQUEST_ID_CHARS_MAX {
            return Err(status::too_long(format!(
                "idempotency_key has at most {REQUEST_ID_CHARS_MAX} characters"
            )));
        }
        let mut post = Post::new(name, text);
        (post.reply_to, post.typing_id) = (MessageId::new(asked.reply_to), MessageId::new(asked.typing_id));
        post.recipient = match (asked.to, asked.to_staff) {
            (user, false) => recipient(user),
            (0, true) => Recipient::Staff,
            _ => return Err(Status::invalid_argument("give `to` or `to_staff`, not both")),
        };
        let msg_id = if key.is_empty() { String::new() } else { fingerprint(&post) };
        let more = [("msg_id", &msg_id), ("clientremoteurl", page_url), ("general", general)]
            .map(|(name, value)| (name, value.as_bytes()));
        let checked = post.check().map_err(|error| Status::invalid_argument(error.to_string()));
        // A name that is too long is also altered, and the former is the better reason.
        let mut sent = self.writes(forum, &post, &more, env)?;
        checked?;
        if let Some(forum) = sent.call.forum.filter(|_| !key.is_empty()) {
            let sender = match self.has_session() {
                true => self.session.clone(),
                // Each of its calls gets a new session, so a resend is recognised by all else that it says.
                false => format!("{} {:?} {name}", self.way.from, post.recipient),
            };
            let commit = Commit {
                session: SessionSecret::new(&sender),
                forum,
                msg_id: key.as_bytes(),
                text: text.as_bytes(),
                page: None,
            };
            sent.call.request_id = request_id::of_commit(&commit);
        }
        Ok((sent, post))
    }

    /// A call to show that it types.
    pub fn types(&self, asked: &v1::SetTypingRequest, env: &dyn Environment) -> Result<Call, Status> {
        // What is being typed is never sent.
        let mut post = Post::new(&asked.name, ".");
        (post.is_typing, post.typing_id) = (true, MessageId::new(asked.typing_id));
        self.writes(&asked.forum, &post, &[], env)
    }

    fn writes(
        &self,
        forum: &str,
        post: &Post,
        more: &[(&str, &[u8])],
        env: &dyn Environment,
    ) -> Result<Call, Status> {
        let form = post.to_form();
        let fields = form.iter().map(|(name, value)| (*name, value.as_slice())).chain(more.iter().copied());
        let fields: Vec<_> = fields.chain([("proof", self.proof.as_slice())]).collect();
        let call = self.call_in(forum, Endpoint::Shout, &fields, env)?;
        if call.door != Door::Write || post.says_nothing() {
            return Err(Status::invalid_argument("there is nothing to be seen in text"));
        }
        Ok(call)
    }

    /// A call to delete a message.
    pub fn hides(&self, asked: &v1::HideRequest, env: &dyn Environment) -> Result<Call, Status> {
        self.removes(&asked.forum, asked.id, &[], env)
    }

    /// A call to take a typing notice back.
    pub fn stops_typing(&self, asked: &v1::SetTypingRequest, env: &dyn Environment) -> Result<Call, Status> {
        self.removes(&asked.forum, asked.typing_id, &[("just_typing", b"on")], env)
    }

    fn removes(
        &self,
        forum: &str,
        id: u32,
        more: &[(&str, &[u8])],
        env: &dyn Environment,
    ) -> Result<Call, Status> {
        let id = message_id(id)?.get().to_string();
        let named = [("passcode", in_bounds(forum)?), ("mid", id.as_bytes())];
        self.call(Endpoint::HideMessage, &[&named, more].concat(), env)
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

    /// A call to one of AtomJump's endpoints.
    pub fn call(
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
        let site = self.site.as_deref().map(|site| (SITE, site));
        let form = php_params::form(asked.iter().copied().chain(session).chain(site));
        let mut parsed = match shim::parse(&parts, &head, endpoint, form.into(), env) {
            Ok(Parsed::Call(call)) => *call,
            Ok(Parsed::Nothing(_) | Parsed::Running) => {
                return Err(Status::invalid_argument("nothing was asked"));
            }
            Err(Refusal::Field(error)) => return Err(status::of_field(&error)),
            Err(refusal @ Refusal::TooMuch(_)) => return Err(status::too_long(refusal)),
            Err(refusal) => return Err(Status::invalid_argument(refusal.to_string())),
        };
        if let Some(token) = &self.token {
            parsed.call.request.session_id = token.session_key();
        }
        Ok(parsed)
    }
}

/// Stands for what a post says beside its forum and its text. Its notice does not count: that may have come between two attempts.
fn fingerprint(post: &Post) -> String {
    let recipient = match post.recipient {
        Recipient::User(user) => user.to_string(),
        recipient => (recipient == Recipient::Staff).to_string(),
    };
    let hash =
        Sha256::digest(format!("{recipient} {} {}", post.reply_to.map_or(0, MessageId::get), post.name));
    format!("{FINGERPRINT_MARK}{}", HEXLOWER.encode(&hash[..6]))
}

/// The id that a call names.
pub fn message_id(id: u32) -> Result<MessageId, Status> {
    MessageId::new(id).ok_or_else(|| Status::invalid_argument("id must name the message"))
}

const fn recipient(user: u32) -> Recipient {
    if user == 0 { Recipient::Everybody } else { Recipient::User(user) }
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
