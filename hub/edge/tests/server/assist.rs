//! What a hub does for browsers that pass pictures to one another, and that there is nothing of it where it is off.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use loop_hub_edge::{HttpConfig, Introduces, Mount, Mounts, Newcomer, gateway::CallError};
use loop_proto::ids::ForumKey;

use crate::support::{Asked, Client, Server, json, start, start_usual, start_with, usual};

const PICTURE: &str = "/images/im/upl1-2.jpg";
/// Of a film that somebody has packed for MPEG-DASH.
const SEGMENT: &str = "/film/1.m4s";

/// Says who came, where a hub would introduce them.
struct Told;

impl Introduces for Told {
    fn admits(&self, newcomer: &Newcomer) -> Result<(), CallError> {
        let is_crowded = newcomer.forum.key == ForumKey::of_name(b"crowded");
        if is_crowded { Err(CallError::TooFast(3)) } else { Ok(()) }
    }

    fn answer(&self, _: Request<Incoming>, newcomer: Newcomer) -> BoxFuture<'_, Response<Full<Bytes>>> {
        let told = format!("{} {}", newcomer.session_id, newcomer.forum.key == ForumKey::of_name(b"cats"));
        Box::pin(std::future::ready(Response::new(Full::from(told))))
    }

    fn is_site_origin(&self, _: &str) -> bool {
        false
    }

    fn savings(&self, _: &Newcomer) -> Option<serde_json::Value> {
        None
    }
}

/// Takes whoever runs fugitive's own client.
struct Strangers;

impl Mount for Strangers {
    fn answer(&self, _: Request<Incoming>, _: IpAddr) -> BoxFuture<'_, Response<Full<Bytes>>> {
        Box::pin(std::future::ready(Response::new(Full::from("come in"))))
    }
}

async fn assisting() -> Server {
    let mounts = Mounts { assist: Some(Arc::new(Told)), ..Mounts::default() };
    start_with(mounts, HttpConfig::default(), usual).await
}

// Shows fugitive 67, 75.
#[tokio::test]
async fn pictures_are_named_by_hash_and_size_and_what_is_not_there_is_left_out() {
    let server = assisting().await;
    let [picture, segment] =
        [(PICTURE, "JPEG"), (SEGMENT, "moof")].map(|(path, is)| server.publish(path, Ok(is)));
    let asked = format!("/api/assist/names?paths={SEGMENT},{PICTURE},/images/im/upl9-9.jpg,/../x,");
    let named = format!(
        r#"{{"{SEGMENT}":{{"hash":"{segment}","size":4}},"{PICTURE}":{{"hash":"{picture}","size":4}}}}"#
    );
    assert_eq!(server.get(&asked).await.text(), named);
    assert_eq!(server.get("/assist/names").await.text(), "{}");
    assert!(server.fetched().is_empty(), "nobody was asked for the bytes");
    server.stop().await;
}

// Shows fugitive 67.
#[tokio::test]
async fn clients_of_fugitives_plan_are_told_what_files_hash_to_by_sha_224() {
    let server = assisting().await;
    server.publish(PICTURE, Ok("JPEG"));
    let named = r#":{"hash":"915b5483ad3dd58371c60171aa3d4e9860ab2fe8108ece6df2d12c69","size":4}}"#;
    let told = server.get(&format!("/assist/names?hash=sha224&paths={PICTURE}")).await;
    assert_eq!(told.text(), format!("{{\"{PICTURE}\"{named}"));
    server.publish("/gone.zip", Err(CallError::NoPeer));
    assert_eq!(server.get("/assist/names?hash=sha224&paths=/gone.zip").await.status, 503);
    server.stop().await;
}

#[tokio::test]
async fn whoever_has_a_file_hashed_without_end_is_held_back_though_it_is_here() {
    let server = assisting().await;
    server.publish("/large.pdf", Ok("PDF"));
    server.cluster.files.lock().get_mut("/large.pdf").unwrap().file.size = 8 << 20;
    let mut got = Vec::new();
    for _ in 0..64 {
        let path = "/assist/names?hash=sha224&paths=/large.pdf";
        got.push(server.request("GET", path, &[("X-Forwarded-For", "192.0.2.1")], b"").await.status);
    }
    assert!(got[0] == 200 && got.contains(&429), "{got:?}");
    assert_eq!(server.fetched().len(), 1);
    server.stop().await;
}

// Shows fugitive 67.
#[tokio::test]
async fn whoever_is_told_of_a_picture_is_told_what_it_hashes_to() {
    // As PHP writes it.
    let list = |_: &Asked| json(r#"{"res":[{"text":"<img src='\/images\/im\/upl1-2.jpg'>"}]}"#);
    let mounts = Mounts { assist: Some(Arc::new(Told)), ..Mounts::default() };
    let server = start_with(mounts, HttpConfig::default(), list).await;
    let hash = server.publish(PICTURE, Ok("JPEG"));
    let named = format!(r#"],"img_hash":{{"{PICTURE}":{{"hash":"{hash}","size":4}}}}}}"#);
    let reads = async |more: &str| {
        server.get(&format!("/search-chat.php?passcode=cats{more}")).await.text().to_owned()
    };
    assert!(
        !reads("").await.contains("img_hash"),
        "AtomJump's own pages are told what they have always been"
    );
    assert!(reads("&img_hash=1").await.contains(&named));
    assert!(first_change(&server).await.contains(&named));
    server.stop().await;

    let off = start(HttpConfig::default(), list).await;
    off.publish(PICTURE, Ok("JPEG"));
    let told = first_change(&off).await;
    assert!(told.contains("upl1-2.jpg") && !told.contains("img_hash"), "nobody would use it: {told}");
    off.stop().await;
}

/// What whoever watches a forum is told first.
async fn first_change(server: &Server) -> String {
    let mut watcher = Client::connect(server.addr).await;
    watcher.send(b"GET /api/watch?passcode=cats HTTP/1.0\r\nHost: h\r\n\r\n").await;
    let mut events = watcher.answer(false).await.unwrap().body;
    while !events.ends_with(b"}\n\n") && watcher.more(&mut events).await > 0 {}
    String::from_utf8(events).unwrap()
}

// Shows fugitive 52.
#[tokio::test]
async fn only_pages_of_the_hub_are_introduced_and_only_in_a_forum() {
    let server = assisting().await;
    let own = format!("http://{}", server.addr);
    let asks = async |origin: &str, query: &str| {
        let path = format!("/assist?{query}");
        let told =
            server.request("GET", &path, &[("Origin", origin), ("Cookie", "PHPSESSID=abc")], b"").await;
        (told.status, told.text().to_owned())
    };
    // Who it is is told by the session's key, never by its id.
    for (query, begins) in [("passcode=cats", "abc"), ("passcode=cats&sessionId=xyz", "xyz")] {
        let (status, told) = asks(&own, query).await;
        let key = told.strip_suffix(" true").unwrap();
        assert!(status == 200 && key.starts_with(begins) && key.len() == 32, "{status} {told}");
    }
    for other in ["http://evil.example", "null", "http://127.0.0.1:1"] {
        assert_eq!(asks(other, "passcode=cats").await.0, StatusCode::FORBIDDEN, "{other}");
    }
    assert_eq!(asks(&own, "").await.0, StatusCode::BAD_REQUEST);
    let held_back = server.get("/assist?passcode=crowded").await;
    assert_eq!((held_back.status, held_back.header("retry-after")), (429, Some("3")));
    server.stop().await;
}

#[tokio::test]
async fn a_websocket_at_the_root_is_for_fugitives_own_client_where_it_is_served() {
    let mounts = Mounts { fugitive: Some(Arc::new(Strangers)), ..Mounts::default() };
    let (on, off) = (start_with(mounts, HttpConfig::default(), usual).await, start_usual().await);
    let upgrade = [("Connection", "Upgrade"), ("Upgrade", "websocket")];
    assert_eq!(on.request("GET", "/", &upgrade, b"").await.text(), "come in");
    let to_http2 = [("Connection", "Upgrade, HTTP2-Settings"), ("Upgrade", "h2c")];
    for other in [&to_http2[..0], &to_http2[..]] {
        let front = on.request("GET", "/", other, b"").await;
        assert!(front.status == 200 && front.text() != "come in", "{other:?}");
    }
    assert_eq!(off.request("GET", "/", &upgrade, b"").await.status, 200, "it is the front page");
    on.stop().await;
    off.stop().await;
}

#[tokio::test]
async fn the_chat_page_has_the_part_and_the_policy_for_it_only_where_it_is_on() {
    let (on, off) = (assisting().await, start_usual().await);
    let page = "/search-secure.php?uniqueFeedbackId=cats";
    for (server, is_on) in [(&on, true), (&off, false)] {
        let policy = server.get(page).await.header("content-security-policy").unwrap().to_owned();
        assert_eq!(policy.contains("data: blob:;"), is_on, "{policy}");
        assert_eq!(server.get("/front/chat.js").await.text().contains("assist/client.js"), is_on);
        assert_eq!(server.get("/assist/client.js").await.status == 200, is_on);
        assert_eq!(server.get("/assist/names").await.status == 200, is_on);
        let script = server.get("/assist/embed.js").await;
        assert!(script.text().contains("data-assist-src"), "pages have no pictures without it");
        assert_eq!(script.text().contains("RTCPeerConnection"), is_on);
    }
    assert_eq!(off.get("/assist?passcode=cats").await.status, 404);
    on.stop().await;
    off.stop().await;
}
