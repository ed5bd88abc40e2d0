//! Pictures: sent in AtomJump's forms, answered as it does, and shown.

use std::{sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use loop_hub_edge::{HttpConfig, gateway::CallError};
use tokio::time::sleep;

use crate::support::{Server, json, start_in_memory, start_usual, usual};

const PARTS: (&str, &str) = ("Content-Type", "multipart/form-data; boundary=b");
const COOKIE: (&str, &str) = ("Cookie", "PHPSESSID=abc");
const PICTURE: &str = "/images/im/upl414-7.jpg";

fn form(content: &str) -> Vec<u8> {
    let head = "--b\r\nContent-Disposition: form-data; name=\"images[]\"; filename=\"a.jpg\"\r\n\r\n";
    [head, content, "\r\n--b--\r\n"].concat().into_bytes()
}

fn sent(server: &Server) -> Vec<(String, Bytes)> {
    std::mem::take(&mut server.cluster.uploads.lock())
}

#[tokio::test]
async fn a_picture_is_answered_with_its_address_and_anything_else_with_what_is_wrong() {
    let server = start_usual().await;
    let host = ("Host", "chat.example:8080");
    let told = server.request("POST", "/api/upload-photo.php", &[host, PARTS, COOKIE], &form("JPEG")).await;
    let address = r#"http:\/\/chat.example:8080\/api\/images\/im\/upl414-7.jpg"#;
    assert_eq!(
        told.text(),
        format!("{{\"url\":\"{address}\",\"msg\":\"The picture has been uploaded.\"}}\n")
    );
    assert_eq!((told.status, told.header("content-type")), (200, Some("text/html; charset=UTF-8")));
    assert_eq!(told.header("cache-control"), Some("no-store, no-cache, must-revalidate"));
    let kept = sent(&server);
    let [(session, picture)] = &kept[..] else { panic!("{} pictures", kept.len()) };
    assert!(session.starts_with("abc") && session.len() == 32, "its key");
    assert_eq!(picture, "JPEG");

    let told = server.request("POST", "/upload-photo.php", &[PARTS], &form("<svg>")).await;
    assert_eq!((told.status, told.text()), (200, "{\"url\":null,\"msg\":\"no <i>\"}\n"));
    assert!(told.header("set-cookie").unwrap().starts_with("PHPSESSID="), "whoever comes new gets a session");
    assert_eq!(sent(&server).len(), 1);

    let nothing = "{\"url\":null,\"msg\":\"\"}\n";
    assert_eq!(server.get("/upload-photo.php").await.text(), nothing);
    assert_eq!(server.request("POST", "/upload-photo.php", &[PARTS], &form("")).await.text(), nothing);
    let robot = ("User-Agent", "Googlebot/2.1");
    assert_eq!(server.request("POST", "/upload-photo.php", &[PARTS, robot], &form("JPEG")).await.status, 403);
    assert!(sent(&server).is_empty());
    server.stop().await;
}

#[tokio::test(start_paused = true)]
async fn so_many_pictures_are_on_their_way_at_once_and_none_is_too_long_or_comes_too_slowly() {
    let config = HttpConfig {
        uploads_max: 1,
        upload_bytes_max: 200_000,
        body_timeout: Duration::from_millis(500),
        ..HttpConfig::default()
    };
    let server = start_in_memory(config, usual).await;
    let post =
        async |content: &str| server.request("POST", "/upload-photo.php", &[PARTS], &form(content)).await;
    assert_eq!(post(&"JPEG".repeat(45_000)).await.status, 200);
    assert_eq!(post(&"JPEG".repeat(50_001)).await.status, 413);

    *server.cluster.delay.lock() = Duration::from_millis(600);
    let second = async {
        sleep(Duration::from_millis(200)).await;
        post("JPEG").await
    };
    let (first, second) = tokio::join!(post("JPEG"), second);
    assert_eq!((first.status, second.status, second.header("retry-after")), (200, 503, Some("1")));

    // What has come of it gives it a second more.
    let head = "POST /upload-photo.php HTTP/1.1\r\nHost: x\r\nContent-Type: image/jpeg\r\n\
                Content-Length: 100000\r\n\r\n";
    let mut slow = server.connect().await;
    slow.send(&[head.as_bytes(), &[b'x'; 70_000]].concat()).await;
    sleep(Duration::from_millis(900)).await;
    slow.send(&[b'x'; 30_000]).await;
    assert_eq!(slow.answer(false).await.unwrap().status, 200);
    let mut silent = server.connect().await;
    silent.send(&[head.as_bytes(), b"x"].concat()).await;
    assert_eq!(silent.answer(false).await.unwrap().status, 408);
    server.stop().await;
}

#[tokio::test(start_paused = true)]
async fn whoever_sends_slowly_keeps_no_place_from_others_and_what_is_worked_on_counts_as_memory() {
    let config = HttpConfig { uploads_max: 1, upload_bytes_max: 200_000, ..HttpConfig::default() };
    let server = start_in_memory(config, usual).await;
    let begin = async |bytes: usize| {
        let head = "POST /upload-photo.php HTTP/1.1\r\nHost: x\r\nContent-Type: image/jpeg\r\n\
                    Content-Length: 200000\r\n\r\n";
        let mut slow = server.connect().await;
        slow.send(&[head.as_bytes(), &vec![b'x'; bytes]].concat()).await;
        sleep(Duration::from_millis(200)).await;
        slow
    };
    let post =
        async |content: &str| server.request("POST", "/upload-photo.php", &[PARTS], &form(content)).await;
    let _slow = [begin(1).await, begin(1).await, begin(1).await, begin(1).await];
    assert_eq!(post("JPEG").await.status, 200);

    *server.cluster.delay.lock() = Duration::from_secs(1);
    let others = async {
        sleep(Duration::from_millis(200)).await;
        let mut last = [begin(150_000).await, begin(150_000).await];
        // It may find its connection closed before it has read why.
        last[1].answer(false).await.is_none_or(|answer| answer.status == 503)
    };
    let large = "JPEG".repeat(45_000);
    let (first, is_refused) = tokio::join!(post(&large), others);
    assert_eq!((first.status, is_refused), (200, true), "there is room for two of the three");
    server.stop().await;
}

#[tokio::test]
async fn a_picture_is_kept_by_browsers_for_good_and_a_missing_one_is_another_picture() {
    let server = start_usual().await;
    server.publish(PICTURE, Ok("JPEG"));
    for path in [PICTURE.to_owned(), format!("/api{PICTURE}")] {
        let picture = server.get(&path).await;
        assert_eq!((picture.text(), picture.header("content-type")), ("JPEG", Some("image/jpeg")));
        assert_eq!(picture.header("cache-control"), Some("public, max-age=86400, immutable"));
        assert_eq!(picture.header("x-content-type-options"), Some("nosniff"));
        let etag = picture.header("etag").unwrap();
        assert_eq!(server.request("GET", &path, &[("If-None-Match", etag)], b"").await.status, 304);
    }

    for path in ["/images/im/none.jpg", "/images/im/upl414-8.jpg", "/api/missing-image.php"] {
        let missing = server.get(path).await;
        assert_eq!((missing.status, missing.header("content-type")), (200, Some("image/png")), "{path}");
        assert!(missing.body.starts_with(b"\x89PNG") && missing.body.len() < 2000);
        assert_eq!(missing.header("cache-control"), Some("no-store"));
    }
    assert_eq!(server.get("/images/im/none.html").await.status, 404);
    let exists = async |query: &str| server.get(&format!("/image-exists.php?{query}")).await.body;
    assert_eq!(exists("code=x&image=/im/upl414-7.jpg").await, b"none");
    assert_eq!(exists("image=/im/upl414-7.jpg").await, b"false");
    server.stop().await;
}

#[tokio::test]
async fn a_hub_that_is_behind_finds_out_whether_there_is_such_a_picture() {
    let server = start_usual().await;
    server.cluster.behind.store(true, Ordering::Relaxed);
    server.publish(PICTURE, Ok("JPEG"));
    assert_eq!(server.get(PICTURE).await.text(), "JPEG");
    server.publish(PICTURE, Err(CallError::NoLeader));
    let unknown = server.get(PICTURE).await;
    assert_eq!((unknown.status, unknown.body.len()), (503, 0), "not that there is none");
    server.stop().await;
}

#[tokio::test]
async fn a_list_that_names_a_moved_picture_is_no_read_of_it() {
    let list = format!(r#"{{"res":["<img src='http://old{PICTURE}'>"]}}"#);
    let server = start_in_memory(HttpConfig::default(), move |_| json(&list)).await;
    server.publish(PICTURE, Ok("JPEG"));
    server.cluster.is_recovered.store(true, Ordering::Relaxed);

    let read = server.request("GET", "/search-chat.php?passcode=f", &[("Host", "new")], b"").await;
    assert!(read.text().contains(&format!("http://new{PICTURE}")), "{}", read.text());
    assert_eq!(server.cluster.file_reads.load(Ordering::Relaxed), 0);
}
