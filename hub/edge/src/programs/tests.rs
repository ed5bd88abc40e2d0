//! The service as programs see it, with a scripted cluster behind it.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

use futures::{
    future::{BoxFuture, ready},
    stream::{self, StreamExt},
};
use http::HeaderMap;
use http_body_util::BodyExt;
use loop_atomjump::{
    Answer,
    options::{Asked, Outcome},
};
use loop_proto::{
    bots::BotToken,
    credentials::FORUM_KEY,
    ids::{ForumKey, MessageId},
    v1::{self, forum_service_server::ForumService},
};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Status, metadata::BinaryMetadataValue};

use super::{Way, accept_forum_key, asked::Caller, door, service::ForumRpc, web};
use crate::{
    answer_body::AnswerBody,
    config::HttpConfig,
    environment::Environment,
    gateway::{
        AccountAction, AccountReply, AccountRequest, CallError, FollowedLink, ForumError, Forums, Identified,
        LinkOutcome, MessageError, Query, Read, Reply, Script, Sent, SessionKind, SiteCall, SiteError,
        SiteQuery, write::Write,
    },
};

const SESSION: &str = "e9kk7qp45o5r85vr5bkrfr6ran";

/// Remembers what it was asked, and refuses it if it is told to.
#[derive(Default)]
struct Cluster {
    reads: AtomicU8,
    writes: Mutex<Vec<Write>>,
    refuses: Mutex<Option<ForumError>>,
}

impl Cluster {
    fn answer<T: Send + 'static>(&self, answer: T) -> BoxFuture<'_, Result<T, MessageError>> {
        let refused = self.refuses.lock().clone();
        Box::pin(ready(refused.map_or(Ok(answer), |error| Err(error.into()))))
    }
}

impl Forums for Cluster {
    fn read(&self, read: Read, _: Duration) -> BoxFuture<'_, Result<Reply, MessageError>> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        let Query::Follow(bookmark) = read.query else {
            unreachable!("no test gets this far with another query")
        };
        let first = v1::WatchEvent { bookmark, gap: true, ..Default::default() };
        self.answer(Reply::Followed(stream::iter([Ok(first)]).chain(stream::pending()).boxed()))
    }

    fn write(&self, write: Write, _: Duration) -> BoxFuture<'_, Result<Sent, MessageError>> {
        self.writes.lock().push(write);
        self.answer(Sent::Published(MessageId::new(2868).unwrap()))
    }

    fn account(&self, request: AccountRequest, _: Duration) -> BoxFuture<'_, Identified> {
        let is_right = matches!(request.action, AccountAction::Options(Asked::Options(options), _) if options.password == "open sesame");
        let outcome = if is_right {
            Outcome::LoggedIn { user: 414, reload: false }
        } else {
            Outcome::IncorrectPassword
        };
        Box::pin(ready(Identified { reply: Ok(AccountReply::Outcome(outcome)), goes_on_as_next: is_right }))
    }

    fn write_and_show(&self, _: Write, _: Script, _: Duration) -> BoxFuture<'_, Result<Answer, CallError>> {
        unreachable!("programs call no script")
    }

    fn site(&self, _: SiteCall, _: SiteQuery, _: Duration) -> BoxFuture<'_, Result<Reply, SiteError>> {
        unreachable!("these tests have no site")
    }

    fn follow_link(&self, _: FollowedLink, _: Duration) -> BoxFuture<'_, Result<LinkOutcome, CallError>> {
        unreachable!("programs follow no link")
    }

    fn authenticate(
        &self,
        _: BotToken,
        _: Duration,
    ) -> BoxFuture<'_, Result<Option<v1::BotRight>, CallError>> {
        Box::pin(ready(Ok(None)))
    }

    fn appearance(&self, _: &[u8], _: bool) -> Option<v1::Appearance> {
        None
    }
}

/// Each byte is another one than the last.
#[derive(Default)]
struct Counting(AtomicU8);

impl Environment for Counting {
    fn fill_random(&self, bytes: &mut [u8]) {
        bytes.fill_with(|| self.0.fetch_add(1, Ordering::Relaxed));
    }

    fn unix_seconds(&self) -> u64 {
        0
    }
}

/// The service, with a place for one stream.
fn service() -> (ForumRpc, Arc<Cluster>) {
    let cluster = Arc::new(Cluster::default());
    let config = HttpConfig { lasting_max: 1, ..HttpConfig::default() };
    let env = Arc::new(Counting::default());
    (ForumRpc::new(cluster.clone(), env, &config, CancellationToken::new()), cluster)
}

fn by<T>(session: &'static str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("loop-session", session.parse().unwrap());
    request
}

#[test]
fn forum_key_is_ignored_without_the_operators_interceptor() {
    let env = Counting::default();
    let forum = |request: &Request<()>| {
        Caller::of(request).unwrap().reads("f", Query::Identity, &env).unwrap().asker.forum_key()
    };
    let mut request = Request::new(());
    request.metadata_mut().insert_bin(FORUM_KEY, BinaryMetadataValue::from_bytes(&[7; 16]));
    assert_eq!(forum(&request), Some(ForumKey::of_name(b"f")));
    assert_eq!(forum(&accept_forum_key(request).unwrap()), Some(ForumKey([7; 16])));
}

fn hello() -> v1::PostRequest {
    v1::PostRequest {
        forum: "ajps_test".into(),
        text: "hello & goodbye".into(),
        request_id: "1".into(),
        ..Default::default()
    }
}

async fn refusal(service: &ForumRpc, request: Request<v1::PostRequest>) -> Status {
    service.post(request).await.unwrap_err()
}

#[tokio::test]
async fn what_is_not_as_described_is_refused_before_anybody_is_asked() {
    let (service, cluster) = service();
    for (post, says) in [
        (v1::PostRequest { forum: String::new(), ..hello() }, "forum must be a name"),
        (v1::PostRequest { forum: "f".repeat(1025), ..hello() }, "forum must be a name"),
        (v1::PostRequest { request_id: String::new(), ..hello() }, "request_id must have 1 to 64"),
        (v1::PostRequest { text: "ä".repeat(4001), ..hello() }, "4001 characters, and"),
        (v1::PostRequest { text: "\u{200b} ".into(), ..hello() }, "nothing to be seen"),
        (v1::PostRequest { author: "n".repeat(101), ..hello() }, "101 characters, and the limit is 100"),
    ] {
        let status = refusal(&service, by(SESSION, post)).await;
        assert_eq!(status.code(), Code::InvalidArgument);
        assert!(status.message().contains(says), "{status}");
    }
    for request in [Request::new(hello()), by("no/session", hello())] {
        assert_eq!(refusal(&service, request).await.code(), Code::Unauthenticated);
    }
    let read = v1::ReadRequest { forum: "f".into(), limit: 101, before_id: 0 };
    assert_eq!(service.read(Request::new(read)).await.unwrap_err().code(), Code::InvalidArgument);
    assert!(cluster.writes.lock().is_empty() && cluster.reads.load(Ordering::Relaxed) == 0);
}

#[tokio::test]
async fn a_message_that_is_sent_again_is_the_same_request_and_nobody_is_told_the_session() {
    let (service, cluster) = service();
    assert_eq!(service.post(by(SESSION, hello())).await.unwrap().into_inner().id, 2868);
    for again in [
        by(SESSION, hello()),
        by(SESSION, v1::PostRequest { text: "other".into(), ..hello() }),
        by(SESSION, v1::PostRequest { request_id: "2".into(), ..hello() }),
        by("somebody-else", hello()),
    ] {
        service.post(again).await.unwrap();
    }
    let asked = cluster.writes.lock();
    let same: Vec<bool> = asked.iter().map(|call| call.request_id == asked[0].request_id).collect();
    assert_eq!(same, [true, true, true, false, false]);
    let fingerprint = |index: usize| &asked[index].msg_id;
    assert!(fingerprint(0) == fingerprint(1) && fingerprint(0) != fingerprint(2));
    let first = &asked[0];
    let (logged, params) = first.encode();
    assert!(first.creates_message() && first.opens().is_some() && !format!("{logged:?}").contains(SESSION));
    assert_eq!(params.get("message"), Some(&b"hello & goodbye"[..]));
}

#[tokio::test]
async fn a_write_takes_the_facts_about_its_client_from_metadata() {
    let (service, cluster) = service();
    let mut post = by("weak", hello());
    for (name, value) in [("origin", "https://example.org"), ("loop-proof", "17"), ("loop-site", "tea")] {
        post.metadata_mut().insert(name, value.parse().unwrap());
    }
    service.post(post).await.unwrap();
    let stop = v1::SetTypingRequest { forum: "f".into(), typing_id: 8, stop: true, ..Default::default() };
    service.set_typing(by(SESSION, stop)).await.unwrap();

    let asked = cluster.writes.lock();
    let client = &asked[0].client;
    assert_eq!(client.foreign_origin.as_deref(), Some("https://example.org"));
    assert_eq!(client.session_kind, SessionKind::Weak);
    assert_eq!(client.proof.as_deref(), Some("17"));
    assert_eq!(client.stated_site.as_deref(), Some(&b"tea"[..]));
    assert_eq!(asked[1].encode().0.form, "passcode=f&mid=8&just_typing=on");
}

#[tokio::test]
async fn who_is_not_served_is_told_why_and_when_to_try_again() {
    let (service, cluster) = service();
    for (error, code, reason, retry) in [
        (CallError::NoPeer.into(), Code::Unavailable, "NO_PEER", Some("5000")),
        (CallError::Pending.into(), Code::Unavailable, "PENDING", Some("10000")),
        (CallError::DiskFull.into(), Code::Unavailable, "DISK_FULL", Some("30000")),
        (CallError::Full("no room").into(), Code::ResourceExhausted, "FULL", Some("60000")),
        (CallError::TooFast(3).into(), Code::ResourceExhausted, "TOO_FAST", Some("3000")),
        (ForumError::ShutOut, Code::PermissionDenied, "FORUM_PASSWORD", None),
    ] {
        *cluster.refuses.lock() = Some(error);
        let status = refusal(&service, by(SESSION, hello())).await;
        let told = status.metadata().get("grpc-retry-pushback-ms").map(|ms| ms.to_str().unwrap());
        assert_eq!((status.code(), told), (code, retry));
        // With its length before it, as it stands among the details.
        let word = [&[u8::try_from(reason.len()).unwrap()][..], reason.as_bytes()].concat();
        assert!(status.details().windows(word.len()).any(|part| part == word), "{reason} in {status:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_shows_that_it_lives_and_leaves_nothing_behind_when_it_is_cancelled() {
    let (service, _cluster) = service();
    let bookmark = Some(v1::Bookmark { ids: vec![7], second: 100, ..Default::default() });
    let watch = || Request::new(v1::WatchRequest { forum: "f".into(), after: bookmark.clone() });
    let mut events = service.watch(watch()).await.unwrap().into_inner();
    assert!(events.next().await.unwrap().unwrap().gap);
    let silent = events.next().await.unwrap().unwrap();
    assert_eq!(silent, v1::WatchEvent { bookmark: bookmark.clone(), ..Default::default() });
    let crowded = service.watch(watch()).await.map(drop).unwrap_err();
    assert_eq!(crowded.code(), Code::ResourceExhausted);
    drop(events);
    assert!(service.watch(watch()).await.is_ok());
}

#[tokio::test]
async fn whoever_logs_in_goes_on_under_another_session_and_whoever_fails_under_the_same() {
    let (service, _cluster) = service();
    let opened = service.open_session(Request::new(v1::OpenSessionRequest {})).await.unwrap();
    assert_eq!(opened.into_inner().session.len(), 26);
    let log_in = |password: &str| {
        let (email, password) = ("ann@example.org".to_owned(), password.to_owned());
        by(SESSION, v1::LogInRequest { email, password, ..Default::default() })
    };
    let ann = service.log_in(log_in("open sesame")).await.unwrap().into_inner();
    assert!(ann.user_id == 414 && ann.session != SESSION && ann.session.starts_with(&SESSION[..3]));
    let wrong = service.log_in(log_in("sesame")).await.map(drop).unwrap_err();
    assert_eq!(wrong.code(), Code::Unauthenticated);
    let both = v1::LogInRequest { forum: "f".into(), ..log_in("open sesame").into_inner() };
    assert_eq!(service.log_in(by(SESSION, both)).await.map(drop).unwrap_err().code(), Code::InvalidArgument);
}

/// What a page is answered that calls `method` with a message of these bytes.
async fn answered(method: &str, message: &[u8]) -> (HeaderMap, AnswerBody) {
    let request = http::Request::post(format!("/loop.p2p.v1.ForumService/{method}"))
        .header("content-type", "application/grpc-web+proto")
        .header("loop-session", SESSION)
        .body(())
        .unwrap();
    assert!(web::is_call(&request) && !door::is_call(&request));
    let (parts, ()) = request.into_parts();
    let way =
        Way { base_url: String::new(), pays: false, from: IpAddr::V4(Ipv4Addr::LOCALHOST), is_local: true };
    let length = u8::try_from(message.len()).unwrap();
    let sent = [&[0, 0, 0, 0, length][..], message].concat();
    let answer = door::answer(service().0.server(), parts, way, sent.into()).await;
    let (head, body) = web::to_page(answer).into_parts();
    assert_eq!(head.headers["access-control-allow-origin"], "*");
    (head.headers, body)
}

#[tokio::test]
async fn a_page_reads_behind_the_messages_what_others_are_told_in_trailers() {
    let (_, body) = answered("OpenSession", &[]).await;
    let told = body.collect().await.unwrap().to_bytes();
    // A message of 28 bytes, which are a text of 26.
    assert_eq!(told[..7], [0, 0, 0, 0, 28, 10, 26]);
    assert_eq!(told[33..], *b"\x80\0\0\0\x0fgrpc-status:0\r\n");
    let (headers, _) = answered("Post", &[]).await;
    assert_eq!(headers["grpc-status"], "3");
    assert_eq!(headers["content-type"], "application/grpc-web+proto");
    // The forum `f`, of which there is always more to come.
    let (_, mut body) = answered("Watch", &[10, 1, b'f']).await;
    let first = body.frame().await.unwrap().unwrap().into_data().unwrap();
    assert_eq!(first[0], 0);
}
