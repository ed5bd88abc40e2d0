//! Files: the hub's own, those of the operator's folder, published ones; and the policies pages are sent with.

use std::{
    fs,
    time::{Duration, UNIX_EPOCH},
};

use futures::future::join_all;
use loop_hub_edge::{HttpConfig, gateway::CallError};
use loop_proto::{
    content::ContentHash,
    pieces::{PIECE_BYTES, Pieces, list_at, piece_at},
};
use sha2::{Digest, Sha256};

use crate::support::{start, start_usual, usual};

#[tokio::test]
async fn the_hubs_own_files_are_served_with_validators() {
    let server = start_usual().await;
    let script = server.get("/front/chat.js").await;
    assert_eq!(script.header("content-type"), Some("text/javascript; charset=utf-8"));
    let etag = script.header("etag").unwrap();
    let known = server.request("GET", "/api/front/chat.js", &[("If-None-Match", etag)], b"").await;
    assert_eq!((known.status, known.body.len(), known.header("etag")), (304, 0, Some(etag)));
    let other = server.request("GET", "/front/chat.js", &[("If-None-Match", "\"other\"")], b"").await;
    assert_eq!(other.body, script.body);
    assert_eq!(server.request("POST", "/front/chat.js", &[], b"").await.status, 405);
    assert!(server.asked().is_empty());
    server.stop().await;
}

#[tokio::test]
async fn a_published_file_is_fetched_once_and_known_by_its_hash() {
    let server = start_usual().await;
    server.publish("/art/face1.png", Ok("PNG"));
    let picture =
        server.request("GET", "/api/art/face1.png?ver=1", &[("Cookie", "PHPSESSID=abc; ses=abc")], b"").await;
    assert_eq!((picture.status, picture.text()), (200, "PNG"));
    assert_eq!(picture.header("content-type"), Some("image/png"));
    assert_eq!(picture.header("x-content-type-options"), Some("nosniff"));
    assert!(picture.header("content-security-policy").unwrap().contains("sandbox"));
    assert_eq!((picture.header("set-cookie"), picture.header("location")), (None, None));
    let etag = picture.header("etag").unwrap();
    assert_eq!(etag.len(), 66, "the whole hash");
    for path in ["/art/face1.png", "/art/face1.png?ver=2", "/art/face1%2Epng"] {
        assert_eq!(server.get(path).await.text(), "PNG", "{path}");
    }
    let known = server.request("GET", "/art/face1.png", &[("If-None-Match", etag)], b"").await;
    assert_eq!((known.status, known.body.len()), (304, 0));
    assert_eq!(server.fetched(), ["/art/face1.png"], "peers were asked once");

    server.publish("/art/face1.txt", Ok("PNG"));
    let text = server.get("/art/face1.txt").await;
    assert_eq!(
        text.header("content-type"),
        Some("text/plain; charset=utf-8"),
        "the same bytes, another type"
    );
    server.publish("/art/face1.png", Ok("other"));
    assert_eq!(server.get("/art/face1.png").await.text(), "other", "what is published there now");
    assert_eq!(server.fetched().len(), 2);
    server.stop().await;
}

#[tokio::test]
async fn who_has_it_already_costs_no_peer_anything() {
    let server = start_usual().await;
    let etag = server.publish("/big.js", Err(CallError::NoPeer));
    let known = server.request("GET", "/big.js", &[("If-None-Match", &format!("\"{etag}\""))], b"").await;
    assert_eq!(known.status, 304);
    let head = server.request("HEAD", "/api/big.js", &[], b"").await;
    assert_eq!((head.status, head.header("content-length")), (200, Some("4")));
    assert_eq!(head.header("etag"), Some(&*format!("\"{etag}\"")));
    assert!(server.fetched().is_empty());
    server.stop().await;
}

#[tokio::test]
async fn what_is_not_published_is_not_there_and_nobody_is_asked() {
    let server = start_usual().await;
    server.publish("/art/face1.png", Ok("PNG"));
    for number in 0..50 {
        let answer = server.get(&format!("/art/{number}.png?x={number}")).await;
        assert_eq!(answer.status, 404);
        assert!(answer.header("content-security-policy").unwrap().contains("default-src 'none'"));
    }
    for path in ["/art/", "/art/../art/face1.png", "//art/none", "/art/face1.png/x"] {
        assert_eq!(server.get(path).await.status, 404, "{path}");
    }
    assert!(server.fetched().is_empty() && server.asked().is_empty());
    server.stop().await;
}

#[tokio::test]
async fn a_published_file_that_no_peer_gives_is_not_missing_but_unavailable() {
    let server = start_usual().await;
    server.publish("/art/face1.png", Err(CallError::NoPeer));
    let answer = server.get("/art/face1.png").await;
    assert_eq!((answer.status, answer.body.len()), (503, 0));
    assert!(answer.header("retry-after").is_some());
    server.publish("/art/face1.png", Ok("PNG"));
    assert_eq!(server.get("/art/face1.png").await.text(), "PNG", "that it failed is not remembered");
    server.stop().await;
}

#[tokio::test]
async fn whoever_has_large_files_fetched_without_end_is_held_back_and_nobody_else_is() {
    let config = HttpConfig { static_cache_bytes_max: 0, ..HttpConfig::default() };
    let server = start(config, usual).await;
    server.publish("/large.pdf", Ok("PDF"));
    server.cluster.files.lock().get_mut("/large.pdf").unwrap().file.size = 64 << 20;
    let mut got = Vec::new();
    for from in ["192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.2"] {
        got.push(server.request("GET", "/large.pdf", &[("X-Forwarded-For", from)], b"").await.status);
    }
    assert_eq!(got, [200, 200, 200, 200, 429, 200]);
    assert_eq!(server.fetched().len(), 5);
    server.stop().await;
}

#[tokio::test]
async fn players_get_the_part_of_a_film_that_they_ask_for_and_may_show_it() {
    let server = start_usual().await;
    server.publish("/talk.mp4", Ok("0123456789"));
    let part = server.request("GET", "/talk.mp4", &[("Range", "bytes=3-5")], b"").await;
    assert_eq!((part.status, part.text(), part.header("content-range")), (206, "345", Some("bytes 3-5/10")));
    let policy = part.header("content-security-policy").unwrap();
    assert!(policy.contains("media-src 'self'") && !policy.contains("sandbox"), "{policy}");
    let beyond = server.request("GET", "/talk.mp4", &[("Range", "bytes=10-")], b"").await;
    assert_eq!((beyond.status, beyond.header("content-range")), (416, Some("bytes */10")));
    let all = server.get("/talk.mp4").await;
    assert_eq!((all.text(), all.header("accept-ranges")), ("0123456789", Some("bytes")));
    server.stop().await;
}

#[tokio::test]
async fn a_class_that_opens_the_same_large_file_pays_for_it_once() {
    let server = start_usual().await;
    server.publish("/large.pdf", Ok("PDF"));
    server.cluster.files.lock().get_mut("/large.pdf").unwrap().file.size = 64 << 20;
    *server.cluster.delay.lock() = Duration::from_millis(300);
    let pupil = |_| server.request("GET", "/large.pdf", &[("X-Forwarded-For", "192.0.2.1")], b"");
    let got: Vec<u16> = join_all((0..20).map(pupil)).await.iter().map(|answer| answer.status).collect();
    assert_eq!(got, [200; 20]);
    assert_eq!(server.fetched(), ["/large.pdf"], "and volunteers send it once");
    server.stop().await;
}

#[tokio::test]
async fn of_a_file_in_pieces_each_is_fetched_when_it_is_its_turn() {
    let server = start_usual().await;
    let texts: [&'static str; 3] = ["a", "b", "c"].map(|letter| &*letter.repeat(PIECE_BYTES).leak());
    let last = &texts[2][..5];
    let (size, path) = (2 * PIECE_BYTES + last.len(), "/films/talk.mp4");
    let hashes: Vec<ContentHash> = [texts[0], texts[1], last]
        .map(|text| server.publish(&piece_at(path, ContentHash(Sha256::digest(text).into())), Ok(text)))
        .to_vec();
    let list = Pieces { size: size as u64, hashes: hashes.clone() }.to_string();
    server.publish(&list_at(path), Ok(&*list.leak()));

    let from = format!("bytes={}-", size - 7);
    let end = server.request("GET", path, &[("Range", &from)], b"").await;
    assert_eq!((end.status, end.text(), end.header("content-type")), (206, "bbccccc", Some("video/mp4")));
    assert!(!server.fetched().contains(&piece_at(path, hashes[0])), "nobody wanted the beginning");
    let all = server.get("/api/films/talk.mp4").await;
    assert!(all.status == 200 && all.text() == [texts[0], texts[1], last].concat());
    assert_eq!(server.fetched().len(), 4, "the list and each piece once");
    let head = server.request("HEAD", path, &[], b"").await;
    assert_eq!(head.header("content-length"), Some(&*size.to_string()));

    server.publish(
        "/lost.mp4/all-pieces.txt",
        Ok("5\n0000000000000000000000000000000000000000000000000000000000000000\n"),
    );
    server.publish(&piece_at("/lost.mp4", ContentHash([0; 32])), Err(CallError::NoPeer));
    assert_eq!(server.get("/lost.mp4").await.status, 503);
    server.stop().await;
}

#[tokio::test]
async fn a_reader_has_each_piece_fetched_once_and_none_to_know_how_long_the_file_is() {
    let server = start(HttpConfig { static_cache_bytes_max: 0, ..HttpConfig::default() }, usual).await;
    let hash = ContentHash(Sha256::digest("abcde").into());
    let (list, piece) = (list_at("/talk.mp4"), piece_at("/talk.mp4", hash));
    server.publish(&piece, Ok("abcde"));
    server.publish(&list, Ok(&*Pieces { size: 5, hashes: vec![hash] }.to_string().leak()));
    let head = server.request("HEAD", "/talk.mp4", &[], b"").await;
    assert_eq!((head.status, head.header("content-length")), (200, Some("5")));
    assert_eq!(server.fetched(), std::slice::from_ref(&list));
    assert_eq!(server.get("/talk.mp4").await.text(), "abcde");
    assert_eq!(server.fetched()[1..], [list, piece]);
    server.stop().await;
}

#[tokio::test]
async fn a_published_page_can_do_nothing() {
    let server = start_usual().await;
    for path in ["/page.html", "/picture.svg", "/data.xml"] {
        server.publish(path, Ok("<script>alert(1)</script>"));
        let page = server.get(path).await;
        let policy = page.header("content-security-policy").unwrap();
        assert!(policy.contains("sandbox") && policy.contains("default-src 'none'"), "{policy}");
        assert!(!policy.contains("allow-scripts"));
    }
    server.stop().await;
}

#[tokio::test]
async fn every_page_of_a_hub_has_a_strict_policy() {
    let server = start_usual().await;
    for path in [
        "/",
        "/embed",
        "/index.php",
        "/init-sessions.php",
        "/search-secure.php?uniqueFeedbackId=x",
        "/none.html",
    ] {
        let page = server.get(path).await;
        let policy = page.header("content-security-policy").unwrap_or_else(|| panic!("{path} has no policy"));
        assert!(!policy.contains("unsafe") && policy.contains("default-src '"), "{path}: {policy}");
        assert!(policy.contains("base-uri 'none'"), "{path}: {policy}");
        let embeds = path.starts_with("/search-secure");
        assert_eq!(
            policy.contains("frame-ancestors 'none'"),
            !embeds,
            "{path}: other sites show the pop-up only"
        );
        let mut rest = page.text();
        while let Some(at) = rest.find("<script") {
            rest = &rest[at + 7..];
            let tag = &rest[..rest.find('>').unwrap()];
            assert!(tag.contains("src=") || tag.contains("application/json"), "{path} runs <script{tag}>");
        }
    }
    assert_eq!(server.get("/api/front/close.js").await.status, 200);
    for released in ["/front/popup.js", "/front/popup.css"] {
        assert!(server.get(released).await.text().contains("chat-frame"), "{released}");
    }
    server.stop().await;
}

#[tokio::test]
async fn the_buttons_of_atomjumps_front_end_have_pictures_and_an_operators_own_go_before_them() {
    let server = start_usual().await;
    for path in ["/api/images/settings.svg", "/images/ajax-loader.gif"] {
        let picture = server.get(path).await;
        assert_eq!((picture.status, picture.header("content-type")), (200, Some("image/svg+xml")), "{path}");
    }
    server.publish("/images/settings.svg", Ok("<svg>their own</svg>"));
    assert_eq!(server.get("/api/images/settings.svg").await.text(), "<svg>their own</svg>");
    assert_eq!(server.get("/images/none.svg").await.status, 404);
    server.stop().await;
}

#[tokio::test]
async fn an_operators_file_is_read_again_though_it_has_time_and_length_of_the_one_before() {
    let root = tempfile::tempdir().unwrap();
    let config = HttpConfig { static_dir: Some(root.path().to_owned()), ..HttpConfig::default() };
    let server = start(config, usual).await;
    let mut tags = Vec::new();
    for colour in ["#fff", "#eee"] {
        let new = root.path().join("new.css");
        fs::write(&new, colour).unwrap();
        fs::File::options().write(true).open(&new).unwrap().set_modified(UNIX_EPOCH).unwrap();
        fs::rename(&new, root.path().join("site.css")).unwrap();
        let style = server.get("/site.css").await;
        assert_eq!(style.text(), colour);
        tags.push(style.header("etag").unwrap().to_owned());
    }
    assert_ne!(tags[0], tags[1], "browsers that have the first one are sent the second");
    server.stop().await;
}

#[tokio::test]
async fn the_operators_folder_and_nothing_around_it() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("www");
    fs::create_dir_all(root.join("img")).unwrap();
    fs::write(root.join("img/logo.svg"), "<svg/>").unwrap();
    fs::write(root.join(".env"), "hidden").unwrap();
    fs::write(dir.path().join("secret.txt"), "secret").unwrap();
    let server = start(HttpConfig { static_dir: Some(root.clone()), ..HttpConfig::default() }, usual).await;

    let logo = server.get("/img/logo.svg").await;
    assert_eq!(
        (logo.status, logo.text(), logo.header("content-type")),
        (200, "<svg/>", Some("image/svg+xml"))
    );
    let date = logo.header("last-modified").unwrap();
    assert_eq!(server.request("GET", "/img/logo.svg", &[("If-Modified-Since", date)], b"").await.status, 304);
    assert_eq!(server.request("HEAD", "/img/logo.svg", &[], b"").await.header("content-length"), Some("6"));

    fs::write(root.join("img/logo.svg"), "<svg></svg>").unwrap();
    assert_eq!(server.get("/img/logo.svg").await.text(), "<svg></svg>", "a changed file is read again");

    let attempts = [
        "/../secret.txt",
        "/img/../../secret.txt",
        "/%2e%2e/secret.txt",
        "/..%2fsecret.txt",
        "/img/%2e%2e%2f%2e%2e%2fsecret.txt",
        "/.env",
        "/%2eenv",
        "/img/..%5c..%5csecret.txt",
        "//secret.txt",
        "/img/",
        "/api/../secret.txt",
        "/%252e%252e/secret.txt",
    ];
    for path in attempts {
        let answer = server.get(path).await;
        assert_eq!(answer.status, 404, "{path}");
        assert!(!answer.text().contains("secret") && !answer.text().contains("hidden"));
    }
    server.stop().await;
}
