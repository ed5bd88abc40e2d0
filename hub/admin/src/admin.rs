//! Asks each hub in turn until one answers, the one that answered last first, and says why where none does. Never knows a question.
//!
//! A change carries a request id, so that the next hub may be asked when one falls silent: it is made once.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use loop_net::{
    admin_token::authorized,
    channel,
    io::Io,
    secret::Secret,
    tls::{self, GroupKey, Insecure, PlainText},
};
use loop_proto::{credentials::FORUM_KEY, v1::admin_service_client::AdminServiceClient};
use tonic::{
    Code, Request, Response, Status,
    metadata::BinaryMetadataValue,
    transport::{Channel, Endpoint},
};

use super::{
    error::{AdminError, Tried},
    reach::{self, Found},
};

/// Largest answer that is read, bytes: a page of forums or tasks is far below.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// How long each step may take that finds out who listens where no hub answered: a round trip and a lost packet.
const LOOK_WITHIN: Duration = Duration::from_secs(3);
/// A hub that vanishes is noticed after twice this time, also in a call that may take many minutes.
const KEEP_ALIVE: Duration = Duration::from_secs(45);

const NO_KEY: &str = "by TLS hubs are known by their group's key: put the end of a hub's file `join-string`, from `.tls.` on, behind \
                      the admin token; or give host:port without https://, on the hub's own machine";
const IN_CLEAR: &str = "without TLS the admin token could be read on the way: put the end of the hub's file `join-string`, from \
                        `.tls.` on, behind it. If the network between is trusted (a VPN, say), pass --insecure-plaintext";

pub(super) type Client = AdminServiceClient<Channel>;

/// Where one hub is asked.
#[derive(Clone, Debug)]
struct Hub {
    addr: String,
    /// Or why it is not asked.
    channel: Result<Channel, &'static str>,
}

/// Questions to a group of hubs.
#[derive(Clone, Debug)]
pub struct Admin {
    hubs: Vec<Hub>,
    /// The place among them of the one that answered last, for all clones.
    answered: Arc<AtomicUsize>,
    /// What each hub has for one answer.
    pub(super) within: Duration,
    token: Option<Secret>,
    /// The token came with the group's key, so hubs are spoken to by TLS.
    is_encrypted: bool,
    /// Where the token may be shown without TLS.
    plain_text: PlainText,
    forum_key: Option<Vec<u8>>,
}

/// Asks a question by its name in the contract.
macro_rules! ask {
    ($admin:ident, $question:ident, $message:expr) => {{
        let ask = |mut hub: $crate::admin::Client, request| async move { hub.$question(request).await };
        $admin.ask($message, ask).await
    }};
}

pub(super) use ask;

impl Admin {
    /// For the hubs at these `host:port` addresses for operators, with or without `http://`; `within` bounds the time each of them
    /// has for one answer. Connects when first asked. Must be called within a tokio runtime.
    pub fn new(hubs: &[String], within: Duration) -> Result<Self, AdminError> {
        let hubs = hubs.iter().map(|given| hub(given, within, None)).collect::<Result<_, AdminError>>()?;
        Ok(Self {
            hubs,
            answered: Arc::default(),
            within,
            token: None,
            is_encrypted: false,
            plain_text: PlainText::OnThisMachine,
            forum_key: None,
        })
    }

    /// The same, with so much time for one answer.
    pub(super) fn waiting(&self, within: Duration) -> Self {
        Self { within, ..self.clone() }
    }

    /// A client that reads and posts in the forum with this key. Pass it an empty name.
    pub fn in_forum(&self, key: &[u8]) -> Self {
        Self { forum_key: Some(key.to_vec()), ..self.clone() }
    }

    /// The same where the network between can be trusted: the token may go over it without TLS.
    pub fn in_plain_text(self) -> Self {
        Self { plain_text: PlainText::Anywhere, ..self }
    }

    /// The same with the token the hubs ask operators for. With the group's key behind it, hubs are spoken to by TLS.
    pub fn with_token(self, token: Secret) -> Result<Self, AdminError> {
        let split = GroupKey::split(token.expose());
        let (token, key) = split.map_err(|wrong| AdminError::Usage(format!("--admin-token: {wrong}")))?;
        let token = Secret::from(token.to_owned());
        if !token.is_bearer() {
            return Err(AdminError::Usage("--admin-token is not 16 to 256 visible ASCII characters".into()));
        }
        let tls = key.map(|key| tls::Client::new(key, PlainText::Never).around(Io::system()));
        let hubs = match &tls {
            Some(tls) => {
                let secured = self.hubs.iter().map(|known| hub(&known.addr, self.within, Some(tls)));
                secured.collect::<Result<_, AdminError>>()?
            }
            None => self.hubs,
        };
        Ok(Self { hubs, token: Some(token), is_encrypted: tls.is_some(), ..self })
    }

    /// Returns a client that shows another token over the same connections.
    #[must_use]
    pub fn showing(&self, token: Secret) -> Self {
        Self { token: Some(token), ..self.clone() }
    }

    /// Each of the hubs by itself, with its address.
    pub fn each(&self) -> Vec<(String, Self)> {
        let alone = |hub: &Hub| Self { hubs: vec![hub.clone()], answered: Arc::default(), ..self.clone() };
        self.hubs.iter().map(|hub| (hub.addr.clone(), alone(hub))).collect()
    }

    /// The way to a hub, or why it is not asked.
    fn way_to<'a>(&self, hub: &'a Hub) -> Result<&'a Channel, &'static str> {
        let channel = hub.channel.as_ref().map_err(|why| *why)?;
        let may_be_read = self.token.is_some() && !self.is_encrypted;
        if may_be_read && !self.plain_text.will_do_to(&hub.addr) { Err(IN_CLEAR) } else { Ok(channel) }
    }

    /// Asks a question of operators.
    pub(super) async fn ask<M, T, F, A>(&self, message: M, question: A) -> Result<T, AdminError>
    where
        M: Clone,
        A: Fn(Client, Request<M>) -> F,
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let ask = |channel: Channel, mut request: Request<M>| {
            request.set_timeout(self.within);
            question(Client::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX), request)
        };
        self.ask_each(message, ask).await
    }

    /// Asks each hub until one answers. A hub that cannot be reached or is not serving is passed over; any other
    /// refusal would be every hub's, so it ends the asking.
    pub(super) async fn ask_each<M, T, F, A>(&self, message: M, question: A) -> Result<T, AdminError>
    where
        M: Clone,
        A: Fn(Channel, Request<M>) -> F,
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let (mut tried, mut silent) = (Vec::new(), Vec::new());
        let first = self.answered.load(Ordering::Relaxed);
        let all = self.hubs.iter().enumerate();
        for (at, known) in all.clone().skip(first).chain(all.take(first)) {
            let (addr, hub) = (&known.addr, known.addr.clone());
            let channel = match self.way_to(known) {
                Ok(channel) => channel,
                Err(why) => {
                    tried.push(Tried { hub, why: why.to_owned() });
                    continue;
                }
            };
            let mut request = authorized(Request::new(message.clone()), self.token.as_ref());
            if let Some(key) = &self.forum_key {
                request.metadata_mut().insert_bin(FORUM_KEY, BinaryMetadataValue::from_bytes(key));
            }
            let answer = tokio::time::timeout(self.within, question(channel.clone(), request)).await;
            let status = match answer {
                Ok(Ok(response)) => {
                    self.answered.store(at, Ordering::Relaxed);
                    return Ok(response.into_inner());
                }
                Ok(Err(status)) => status,
                Err(_) => Status::deadline_exceeded(format!("no answer within {:?}", self.within)),
            };
            // Probing a silent hub takes seconds, and only matters if no other one answers.
            if status.code() == Code::DeadlineExceeded {
                let why = reason(&status);
                silent.push((tried.len(), status));
                tried.push(Tried { hub, why });
                continue;
            }
            match self.no_hub_there(addr, &status).await {
                Some(why) => tried.push(Tried { hub, why }),
                None => match refusal(addr, &status) {
                    Some(no) => {
                        self.answered.store(at, Ordering::Relaxed);
                        return Err(no);
                    }
                    None => tried.push(Tried { hub, why: reason(&status) }),
                },
            }
        }
        for (at, status) in silent {
            if let Some(why) = self.no_hub_there(&tried[at].hub, &status).await {
                tried[at].why = why;
            }
        }
        Err(AdminError::Unreachable { tried })
    }

    /// What is wrong with the address, where the failure may not be a hub's word and somebody else is found there.
    async fn no_hub_there(&self, addr: &str, status: &Status) -> Option<String> {
        let odd = matches!(
            status.code(),
            Code::Internal | Code::Unimplemented | Code::Unknown | Code::DeadlineExceeded
        );
        let not_of_grpc = status.message().starts_with("grpc-status header missing");
        if Insecure::within(status).is_some() {
            return None;
        }
        if !odd && !not_of_grpc && std::error::Error::source(status).is_none() {
            return None;
        }
        let found = reach::look(addr, self.within.min(LOOK_WITHIN)).await;
        match found {
            Found::Grpc if status.code() == Code::Unimplemented => Some(
                "it speaks gRPC and does not know this question: it is a hub's port for peers (give its --ops-listen, by \
                 default 9180), no hub, or one of another version"
                    .to_owned(),
            ),
            found => found.words(addr),
        }
    }
}

/// A hub's no; `None`: it could not answer, and another one may.
fn refusal(addr: &str, status: &Status) -> Option<AdminError> {
    let message = status.message().to_owned();
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown => None,
        Code::NotFound => Some(AdminError::NotFound(message)),
        code => Some(AdminError::Refused { hub: addr.to_owned(), code: format!("{code:?}"), message }),
    }
}

/// A hub by the address an operator gives, dialled by `tls` if there is that. A scheme is not needed and does no harm.
fn hub(given: &str, within: Duration, tls: Option<&Io>) -> Result<Hub, AdminError> {
    let bare = given.trim_end_matches('/');
    let addr = match (bare.strip_prefix("http://"), bare.strip_prefix("https://")) {
        (_, Some(_)) if tls.is_none() => return Ok(Hub { addr: given.to_owned(), channel: Err(NO_KEY) }),
        (Some(addr), _) | (_, Some(addr)) => addr,
        (None, None) => bare,
    };
    Ok(Hub { addr: addr.to_owned(), channel: Ok(channel_to(addr, within, tls)?) })
}

fn channel_to(addr: &str, within: Duration, tls: Option<&Io>) -> Result<Channel, AdminError> {
    let wrong = |why: &str| AdminError::Address { addr: addr.to_owned(), why: why.to_owned() };
    if let Some((scheme, _)) = addr.split_once("://") {
        return Err(wrong(&format!("{scheme}:// is nothing a hub speaks")));
    }
    let port = addr.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port);
    let port = port.ok_or_else(|| wrong("no port"))?;
    if port.parse::<u16>().is_err() {
        return Err(wrong("the port is not a number below 65536"));
    }
    let endpoint = Endpoint::from_shared(format!("http://{addr}")).map_err(|_| wrong("not host:port"))?;
    let endpoint = endpoint.connect_timeout(within).tcp_nodelay(true);
    let endpoint = endpoint.http2_keep_alive_interval(KEEP_ALIVE).keep_alive_timeout(KEEP_ALIVE);
    Ok(match tls {
        Some(tls) => channel::connect_lazy_by(tls.clone(), &endpoint),
        None => endpoint.connect_lazy(),
    })
}

/// The innermost cause, which is the one that helps ("connection refused").
fn reason(status: &Status) -> String {
    let mut cause: Option<&dyn std::error::Error> = std::error::Error::source(status);
    let mut text = status.message().to_owned();
    while let Some(error) = cause {
        text = error.to_string();
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_that_is_none_is_refused_with_an_example() {
        for addr in [
            "",
            "localhost",
            ":9080",
            "localhost:port",
            "host:99999",
            "a b:1",
            "http://h",
            "ftp://h:1",
            "http://",
        ] {
            let error = Admin::new(&[addr.to_owned()], Duration::from_secs(1)).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{addr:?}");
            assert!(error.to_string().contains("127.0.0.1:9180"), "{error}");
        }
        for addr in ["[::1]:9080", "http://127.0.0.1:9080", "http://hub.example.org:9080/"] {
            Admin::new(&[addr.to_owned()], Duration::from_secs(1)).unwrap();
        }
    }

    /// The one line about the one hub that was asked.
    async fn said_of(addr: &str) -> String {
        let admin = Admin::new(&[addr.to_owned()], Duration::from_secs(5)).unwrap();
        let error = admin.status().await.unwrap_err();
        assert_eq!(error.exit_code(), 3, "{error}");
        error.to_string().lines().nth(1).unwrap().to_owned()
    }

    #[tokio::test]
    async fn an_address_at_which_no_hub_speaks_grpc_gets_a_sentence() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        #[expect(clippy::disallowed_methods, reason = "the server of this story")]
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        tokio::spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let _read = stream.read(&mut [0; 512]).await.unwrap();
                stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nalive\n").await.unwrap();
            }
        });
        let http = said_of(&addr.to_string()).await;
        assert!(http.contains("a hub's HTTP port") && http.contains("--ops-listen"), "{http}");
        let scheme = said_of("https://127.0.0.1:9080").await;
        assert!(scheme.contains("`.tls.`") && scheme.contains("host:port"), "{scheme}");
        let name = said_of("http://no-such-machine.invalid:9080").await;
        assert!(name.contains("no machine is called no-such-machine.invalid"), "{name}");
    }

    #[tokio::test]
    async fn a_token_that_cannot_be_one_is_refused_and_never_shown() {
        let admin = || Admin::new(&["127.0.0.1:9080".to_owned()], Duration::from_secs(1)).unwrap();
        for token in ["", "too-short", "with a space in the middle", "new\nline-in-the-middle"] {
            let error = admin().with_token(Secret::from(token.to_owned())).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{token:?}");
            assert!(token.is_empty() || !error.to_string().contains(token));
        }
        let token = "0123456789abcdef-fine";
        let admin = admin().with_token(Secret::from(token.to_owned())).unwrap();
        assert!(!format!("{admin:?}").contains(token));
    }

    #[tokio::test]
    async fn a_token_is_shown_in_plain_text_to_this_machine_only() {
        let admin = || Admin::new(&["hub.example:9180".to_owned()], Duration::from_secs(1)).unwrap();
        let token = || Secret::from("0123456789abcdef-fine".to_owned());
        let obstacle = |admin: Admin| admin.way_to(&admin.hubs[0]).err();
        assert_eq!(obstacle(admin()), None, "there is no token to be read");
        assert_eq!(obstacle(admin().with_token(token()).unwrap()), Some(IN_CLEAR));
        assert_eq!(obstacle(admin().in_plain_text().with_token(token()).unwrap()), None);
        assert_eq!(obstacle(admin().with_token(token()).unwrap().in_plain_text()), None);
        let with_key = GroupKey::of(b"a public key").behind(token().expose());
        assert_eq!(obstacle(admin().with_token(with_key.clone().into()).unwrap()), None);
        let cut_off = Secret::from(with_key[..with_key.len() - 1].to_owned());
        assert_eq!(admin().with_token(cut_off).unwrap_err().exit_code(), 2);
    }

    #[tokio::test]
    async fn the_hub_that_answered_last_is_asked_first() {
        let hubs = ["127.0.0.1:1".to_owned(), "127.0.0.1:2".to_owned()];
        let admin = Admin::new(&hubs, Duration::from_secs(2)).unwrap();
        let asked = AtomicUsize::new(0);
        let all_but_the_first_answer = |_: Channel, _: Request<()>| {
            let is_away = asked.fetch_add(1, Ordering::Relaxed) == 0;
            async move { if is_away { Err(Status::unavailable("away")) } else { Ok(Response::new(())) } }
        };
        admin.ask_each((), all_but_the_first_answer).await.unwrap();
        let no =
            |_: Channel, _: Request<()>| async { Err::<Response<()>, _>(Status::invalid_argument("no")) };
        let refused = admin.waiting(Duration::from_secs(1)).ask_each((), no).await.unwrap_err();
        assert!(matches!(&refused, AdminError::Refused { hub, .. } if *hub == hubs[1]), "{refused}");
    }

    #[tokio::test]
    async fn every_hub_that_did_not_answer_is_listed_with_its_reason() {
        let hubs = ["127.0.0.1:1".to_owned(), "127.0.0.1:2".to_owned()];
        let admin = Admin::new(&hubs, Duration::from_secs(2)).unwrap();
        let error = admin.status().await.unwrap_err();
        assert_eq!(error.exit_code(), 3);
        let text = error.to_string();
        assert!(text.contains("127.0.0.1:1: ") && text.contains("127.0.0.1:2: "), "{text}");
        assert!(text.contains("refused"), "{text}");
    }
}
