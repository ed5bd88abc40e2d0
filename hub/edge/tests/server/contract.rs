//! What AtomJump's browsers rely on: headers, cookies, JSONP, methods, statuses.

use std::{sync::atomic::Ordering, time::Duration};

use http::Request;
use http_body_util::BodyExt;
use loop_atomjump::{Answer, download};
use loop_hub_edge::{HttpConfig, Probes, gateway::CallError};
use loop_proto::{
    ids::{ForumKey, MessageId},
    v1::Endpoint,
};
use metrics_exporter_prometheus::PrometheusBuilder;

use crate::support::{Asked, BREAKS_OFF, Client, Response, json, start, start_usual, usual};

const SESSION: &str = "e9kk7qp45o5r85vr5bkrfr6ran";
const COOKIE: (&str, &str) = ("Cookie", "PHPSESSID=e9kk7qp45o5r85vr5bkrfr6ran");
const SET_COOKIE: &str = "PHPSESSID=e9kk7qp45o5r85vr5bkrfr6ran; expires=Tue, 20 Nov 2029 03:49:23 GMT; Max-Age=94608000; path=/; \
                          SameSite=Lax";
const COMMIT: &str = "/index.php?callback=jQuery1_2&action=ssshout&passcode=ajps_test&remoteapp=true\
&ses=e9kk7qp45o5r85vr5bkrfr6ran&cs=21633478&typing=off&shout_id=&msg_id=1&message=Hello%0D%0A";

/// The headers of the captured PHP answer that must be there, and no other of these names. Where PHP says nothing about
/// caches, a hub forbids them.
fn has_exactly(answer: &Response, wanted: &[(&str, &str)]) {
    for name in ["Content-Type", "Cache-Control", "Expires", "Pragma", "Last-Modified", "Set-Cookie"] {
        let mut wanted: Vec<&str> = wanted.iter().filter(|(n, _)| *n == name).map(|(_, v)| *v).collect();
        if name == "Cache-Control" && wanted.is_empty() {
            wanted.push("no-store");
        }
        assert_eq!(answer.all(name), wanted, "{name}");
    }
    assert_eq!(answer.header("date"), Some("Sat, 21 Nov 2026 03:49:23 GMT"));
    assert_eq!(answer.header("content-length").unwrap(), answer.body.len().to_string());
}

const HTML: (&str, &str) = ("Content-Type", "text/html; charset=UTF-8");
const EXPIRES: (&str, &str) = ("Expires", "Thu, 19 Nov 1981 08:52:00 GMT");
const NO_STORE: (&str, &str) = ("Cache-Control", "no-store, no-cache, must-revalidate");
const PRAGMA: (&str, &str) = ("Pragma", "no-cache");

#[tokio::test]
async fn each_endpoint_has_the_headers_php_sends() {
    let server = start_usual().await;
    let get = async |path: &str, cookie: bool| {
        let headers = if cookie { &[COOKIE][..] } else { &[] };
        server.request("GET", path, headers, b"").await
    };

    let read = get("/search-chat.php?callback=jQuery1_2&passcode=ajps_test", true).await;
    has_exactly(&read, &[HTML, EXPIRES, ("Cache-Control", "private, no-store, no-transform"), PRAGMA]);
    assert_eq!(read.text(), r#"jQuery1_2({"res":[],"ses":"e9kk7qp45o5r85vr5bkrfr6ran"})"#);

    let page = get("/search-secure.php?uniqueFeedbackId=ajps_test", true).await;
    let page_headers = [
        HTML,
        ("Cache-Control", "no-store, no-cache, must-revalidate, private, no-transform"),
        ("Cache-Control", "post-check=0, pre-check=0"),
        ("Expires", "Sat, 26 Jul 1997 05:00:00 GMT"),
        PRAGMA,
        ("Last-Modified", "Sat, 21 Nov 2026 03:49:23 GMT"),
    ];
    has_exactly(&page, &page_headers);

    let shout = get(COMMIT, true).await;
    let json = ("Content-Type", "application/json");
    has_exactly(&shout, &[json, EXPIRES, NO_STORE, PRAGMA, ("Set-Cookie", SET_COOKIE)]);
    let silent = get(&COMMIT.replace("&remoteapp=true", ""), true).await;
    has_exactly(&silent, &[HTML, EXPIRES, NO_STORE, PRAGMA, ("Set-Cookie", SET_COOKIE)]);

    for path in [
        "/logged-status.php?callback=cb&passcode=ajps_test",
        "/de.php?callback=cb&passcode=ajps_test&mid=2867&just_typing=on",
        "/single-msg-buttons.php?callback=cb&passcode=ajps_test&mid=2867",
        "/init-sessions.php",
    ] {
        has_exactly(&get(path, true).await, &[HTML, EXPIRES, NO_STORE, PRAGMA]);
    }

    let plain = get("/index.php", true).await;
    let mut plain_headers = page_headers.to_vec();
    plain_headers[1] = NO_STORE;
    has_exactly(&plain, &plain_headers);
    assert!(plain.text().contains(&format!("http://{}", server.addr)));
    assert_eq!(get("/api/", true).await.status, 200);
    server.stop().await;
}

#[tokio::test]
async fn the_fast_host_speaks_its_own_dialect() {
    let server = start_usual().await;
    let host = ("Host", "fast.atomjump.com");
    let read = server.request("GET", "/search-chat.php?passcode=f&sessionId=abc", &[host], b"").await;
    has_exactly(&read, &[("Content-Type", "text/html")]);
    assert_eq!(read.text(), r#"undefined({"res":[],"ses":"abc"})"#);
    let asked = server.last_asked();
    assert_eq!(asked.endpoint(), Endpoint::FastSearchChat);
    assert!(asked.request.session_id.starts_with("abc"));

    let nobody = server.request("GET", "/search-chat.php?passcode=f", &[host], b"").await;
    assert_eq!((nobody.status, nobody.text()), (400, ""));
    let prefixed = server.request("GET", "/api/search-chat.php?passcode=f", &[host], b"").await;
    assert_eq!(prefixed.status, 200);
    assert_eq!(server.last_asked().endpoint(), Endpoint::SearchChat);
    server.stop().await;
}

#[tokio::test]
async fn a_browser_without_a_session_gets_one_and_a_robot_does_not() {
    let server = start_usual().await;
    let read = server.get("/search-chat.php?passcode=f").await;
    let cookie = read.header("set-cookie").unwrap().to_owned();
    let id = cookie.strip_prefix("PHPSESSID=").unwrap().split("; expires=").next().unwrap();
    assert_eq!((id.len(), read.text()), (26, format!(r#"({{"res":[],"ses":"{id}"}})"#).as_str()));
    let key = server.last_asked().request.session_id;
    assert!(
        key.len() == 32 && key.starts_with(&id[..3]) && !key.contains(&id[3..]),
        "others know it by its key"
    );
    assert!(id.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'v').contains(&b)));

    let again = server.get("/search-chat.php?passcode=f").await;
    assert_ne!(again.header("set-cookie").unwrap(), cookie);

    let by_parameter = server.get("/search-chat.php?passcode=f&sessionId=abc").await;
    assert!(by_parameter.header("set-cookie").unwrap().starts_with("PHPSESSID=abc;"));

    let robot = [("User-Agent", "Mozilla/5.0 (compatible; Googlebot/2.1)"), COOKIE];
    let read = server.request("GET", "/search-chat.php?passcode=f", &robot, b"").await;
    assert_eq!(read.header("set-cookie"), None);
    let asked = server.last_asked();
    assert_eq!(asked.request.session_id, "");
    assert!(asked.write.is_none());

    let window = server.get("/init-sessions.php").await;
    assert!(window.header("set-cookie").is_some() && window.text().contains("front/close.js"));
    server.stop().await;
}

#[tokio::test]
async fn a_session_that_came_by_https_is_told_neither_in_plain_text_nor_to_scripts() {
    let server = start_usual().await;
    let by_https = "; path=/; Secure; HttpOnly; SameSite=None; Partitioned";
    for (scheme, end) in [("https", by_https), ("http", "; path=/; SameSite=Lax")] {
        let by = [("X-Forwarded-Proto", scheme)];
        let read = server.request("GET", "/search-chat.php?passcode=f", &by, b"").await;
        assert!(read.header("set-cookie").unwrap().ends_with(end), "{scheme}");
    }
    server.stop().await;
}

#[tokio::test]
async fn browsers_are_told_by_https_to_insist_on_it_and_not_for_this_machine() {
    let offers = loop_hub_edge::Offers { hsts: Some(Duration::from_secs(60)), ..Default::default() }.into();
    let server = start(HttpConfig { offers, ..HttpConfig::default() }, usual).await;
    for (scheme, host, told) in [
        ("https", "chat.example", Some("max-age=60")),
        ("http", "chat.example", None),
        ("https", "localhost:8080", None),
    ] {
        let page = server.request("GET", "/", &[("Host", host), ("X-Forwarded-Proto", scheme)], b"").await;
        assert_eq!(page.header("strict-transport-security"), told, "{scheme}://{host}");
    }
    server.stop().await;
}

#[tokio::test]
async fn whoever_logs_in_gets_a_session_that_nobody_knew_before() {
    let server = start_usual().await;
    let form = ("Content-Type", "application/x-www-form-urlencoded");
    let log_in = b"email-opt=a%40b.c&pd=secret&ses=evil";
    let told = server.request("POST", "/confirm.php", &[form], log_in).await;
    let id = told.header("loop-session").unwrap();
    let cookies = told.all("set-cookie");
    assert!(id.len() == 26 && id.starts_with("evi"), "{id}");
    assert!(cookies[0].starts_with(&format!("PHPSESSID={id};")) && cookies.len() == 2, "{cookies:?}");
    let key = server.cluster.next.lock().pop().unwrap();

    // AtomJump's own page still names the one before, in a parameter and in a cookie, and is told the new one.
    let kept = cookies[1].split(';').next().unwrap();
    let here = format!("PHPSESSID=evil; ses=evil; {kept}");
    for (path, answer) in
        [("/search-chat.php?passcode=f&sessionId=evil", id), ("/search-secure.php?passcode=f", "page")]
    {
        let read = server.request("GET", path, &[("Cookie", here.as_str())], b"").await;
        assert!(read.text().contains(answer), "{}", read.text());
        assert_eq!(server.last_asked().request.session_id, key);
        assert!(read.header("set-cookie").unwrap().starts_with(&format!("PHPSESSID={id};")));
    }
    // Whoever had it, too, goes on with it.
    assert!(server.get("/search-chat.php?passcode=f&ses=evil").await.text().contains(r#""ses":"evil""#));
    assert_ne!(server.last_asked().request.session_id, key);

    // Other settings leave it alone.
    let saved = server.request("POST", "/confirm.php", &[form], b"email-opt=a%40b.c&ses=evil").await;
    assert_eq!(saved.header("loop-session"), None);

    // Another site's page logs nobody in here as whom it likes.
    let elsewhere = [form, ("Sec-Fetch-Site", "cross-site"), ("Sec-Fetch-Mode", "navigate")];
    let told = server.request("POST", "/confirm.php", &elsewhere, log_in).await;
    assert_eq!((told.status, told.all("set-cookie").len(), told.header("loop-session")), (200, 0, None));
    server.stop().await;
}

#[tokio::test]
async fn a_callback_is_a_name_or_nothing() {
    let server = start_usual().await;
    for bad in [
        "callback[]=x",
        "callback=alert(1)//",
        "callback=%3Cscript%3Ealert(1)%3C/script%3E",
        "callback=a%0Ab",
    ] {
        let answer = server.get(&format!("/search-chat.php?{bad}&passcode=f")).await;
        assert_eq!(answer.status, 400, "{bad}");
        assert_eq!(answer.header("content-type"), Some("text/plain; charset=utf-8"));
        assert!(!answer.text().contains("script"));
    }
    assert!(server.asked().is_empty());
    for missing in ["", "callback=&"] {
        let answer = server.get(&format!("/search-chat.php?{missing}passcode=f")).await;
        assert!(answer.text().starts_with(r#"({"res":[],"ses":""#), "{}", answer.text());
    }
    let form = b"callback=evil&passcode=f";
    let urlencoded = ("Content-Type", "application/x-www-form-urlencoded; charset=UTF-8");
    let post = server.request("POST", "/search-chat.php", &[urlencoded], form).await;
    assert!(post.text().starts_with("({"));
    assert_eq!(server.last_asked().asker.forum_key(), Some(ForumKey::of_name(b"f")));
    server.stop().await;
}

#[tokio::test]
async fn writes_go_in_by_the_writing_door_and_only_they() {
    let server = start_usual().await;
    server.get(COMMIT).await;
    let first = server.last_asked();
    let post = first.write.unwrap();
    assert!(post.creates_message());
    assert_eq!(post.opens(), Some(&b"ajps_test"[..]));
    assert!(post.forum.general.is_empty());
    assert_eq!(first.within, HttpConfig::default().write_within);
    assert!(first.request.session_id.starts_with("e9k") && first.request.session_id != SESSION);

    server.get(&COMMIT.replace("shout_id=", "shout_id=2867").replace("jQuery1_2", "jQuery1_77")).await;
    let again = server.last_asked().write.unwrap();
    assert_eq!(again.request_id, post.request_id, "a re-send is the same request");
    assert_eq!((again.creates_message(), again.typing_id()), (false, MessageId::new(2867)));

    let wrong = server.get(&COMMIT.replace("21633478", "1")).await;
    assert_eq!(wrong.status, 200);
    let asked = server.last_asked();
    assert_eq!(asked.endpoint(), Endpoint::Shout);
    assert!(asked.write.is_none(), "reading opens no forum");
    assert_eq!(asked.within, HttpConfig::default().read_within);

    server.request("HEAD", COMMIT, &[], b"").await;
    assert!(server.last_asked().write.is_none());

    let before = server.asked().len();
    let nothing = server.get("/de.php?callback=cb&passcode=f&mid=1%20or%201=1").await;
    assert_eq!(nothing.text(), r#"cb("")"#);
    assert_eq!(server.get("/de.php?passcode=f").await.text(), "");
    assert_eq!(server.asked().len(), before, "nobody was bothered");
    server.stop().await;
}

#[tokio::test]
async fn what_does_not_exist_or_is_not_allowed_says_so() {
    let server = start_usual().await;
    for path in ["/bck.php", "/copy-image.php", "/nothere.php", "/api/plugins/x/index.php", "/INDEX.PHP"] {
        let answer = server.get(path).await;
        assert_eq!((answer.status, answer.text()), (404, "File not found.\n"), "{path}");
    }
    for path in ["/link.php", "/api/link.php"] {
        let answer = server.get(path).await;
        assert_eq!(answer.status, 501, "{path}");
        assert_eq!(answer.text().lines().count(), 1);
        assert!(answer.text().contains("sends no mail"), "{}", answer.text());
    }
    for method in ["PUT", "DELETE", "PATCH", "TRACE", "BREW"] {
        let answer = server.request(method, "/search-chat.php?passcode=f", &[], b"").await;
        assert_eq!(
            (answer.status, answer.header("allow")),
            (405, Some("GET, HEAD, OPTIONS, POST")),
            "{method}"
        );
    }
    assert!(server.asked().is_empty());
    server.stop().await;
}

#[tokio::test]
async fn a_plugins_script_is_asked_as_a_task_is_told_and_what_it_says_is_data() {
    let config = HttpConfig {
        offers: loop_hub_edge::Offers { plugins: true, ..Default::default() }.into(),
        ..HttpConfig::default()
    };
    let server = start(config, |_| Ok(Answer::html("jQuery1_2({\"a\":1});".into()))).await;
    let path = format!("/api/plugins/help/say.php?callback=jQuery1_2&ses={SESSION}&passcode=f");
    let headers = [("Content-Type", "application/x-www-form-urlencoded")];
    let said = server.request("POST", &path, &headers, b"id=7&email=ann%40example.org").await;
    assert_eq!((said.status, said.text()), (200, r#"jQuery1_2({"a":1})"#));
    assert_eq!(said.header("content-type"), Some("text/javascript; charset=utf-8"));
    assert!(said.all("set-cookie").is_empty());
    let asked = server.last_asked();
    assert_eq!(&asked.request.query[..], b"callback=jQuery1_2&passcode=f");
    assert_eq!(&asked.request.form[..], b"id=7");
    assert!(asked.request.session_id.starts_with("e9k") && asked.request.session_id != SESSION);
    assert_eq!(
        (server.fetched(), asked.asker.client.is_foreign),
        (vec!["plugins/help/say.php".to_owned()], false)
    );

    // A page of another site has the browser ask, with its cookies, or a picture in a message does.
    let elsewhere = [COOKIE, ("Referer", "http://evil.example/")];
    let picture = [COOKIE, ("Sec-Fetch-Site", "same-origin"), ("Sec-Fetch-Dest", "image")];
    for headers in [&elsewhere[..], &picture] {
        server.request("GET", "/plugins/help/say.php?passcode=f", headers, b"").await;
        assert!(server.last_asked().asker.client.is_foreign, "{headers:?}");
    }
    for path in ["/plugins/say.php", "/plugins/help/../../bck.php", "/plugins/help/a.php/b.php"] {
        assert_eq!(server.get(path).await.status, 404, "{path}");
    }
    assert_eq!(server.fetched().len(), 3);
    server.stop().await;
}

#[tokio::test]
async fn a_form_counts_however_it_is_sent_and_beside_any_other_body_the_address() {
    let server = start_usual().await;
    let parts = "--x\r\nContent-Disposition: form-data; name=\"passcode\"\r\n\r\na&b=c\r\n--x--\r\n";
    for (kind, body, forum) in [
        ("multipart/form-data; boundary=x", parts, "a&b=c"),
        ("application/x-www-form-urlencoded", "passcode=a%26b%3Dc", "a&b=c"),
        ("text/plain", "passcode=a%26b%3Dc", "f"),
        ("application/json", "{}", "f"),
    ] {
        let headers = [("Content-Type", kind)];
        let read = server.request("POST", "/search-chat.php?passcode=f", &headers, body.as_bytes()).await;
        assert_eq!(read.status, 200, "{kind}");
        assert_eq!(
            server.last_asked().asker.forum_key(),
            Some(ForumKey::of_name(forum.as_bytes())),
            "{kind}"
        );
    }
    // Short enough as it is sent, and too long as pairs.
    let long = parts.replace("a&b=c", &"é".repeat(15_000));
    let headers = [("Content-Type", "multipart/form-data; boundary=x")];
    assert_eq!(server.request("POST", "/search-chat.php", &headers, long.as_bytes()).await.status, 413);
    server.stop().await;
}

#[tokio::test]
async fn balancers_are_told_that_a_hub_is_there_and_other_sites_read_what_is_ours() {
    let server = start_usual().await;
    for probe in ["OPTIONS / HTTP/1.0\r\n\r\n", "OPTIONS * HTTP/1.0\r\n\r\n", "GET / HTTP/1.0\r\n\r\n"] {
        let status = Client::connect(server.addr).await.exchange(probe).await.status;
        assert_eq!(status, if probe.starts_with("GET") { 200 } else { 204 }, "{probe}");
    }
    let allowed = async |method: &str, path: &str| {
        let answer = server.request(method, path, &[("Origin", "http://site.example")], b"").await;
        answer.header("access-control-allow-origin").map(str::to_owned)
    };
    for path in ["/hubs.json", "/api/session?passcode=f&ses=abc"] {
        for method in ["OPTIONS", "GET"] {
            assert_eq!(allowed(method, path).await.as_deref(), Some("*"), "{method} {path}");
        }
    }
    assert_eq!(allowed("OPTIONS", "/api/watch?passcode=f").await.as_deref(), Some("*"));
    assert_eq!(allowed("GET", "/api/search?passcode=f&q=tea").await.as_deref(), Some("*"));
    for path in ["/search-chat.php?passcode=f", "/confirm.php?ses=abc"] {
        assert_eq!((allowed("OPTIONS", path).await, allowed("GET", path).await), (None, None), "{path}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_download_is_json_without_a_callback_or_a_file_with_a_name() {
    let server = start(HttpConfig::default(), |asked| {
        let content_type = match asked.params.get("format") {
            Some(b"csv") => download::CSV,
            Some(b"excel") => download::XLSX,
            _ => "text/html; charset=UTF-8",
        };
        Ok(Answer { status: 200, content_type, body: b"{}".to_vec(), ..Answer::default() })
    })
    .await;
    let json = server.request("GET", "/download?uniqueFeedbackId=f", &[COOKIE], b"").await;
    has_exactly(&json, &[HTML, EXPIRES, NO_STORE, PRAGMA]);
    assert_eq!((json.text(), json.header("content-disposition")), ("{}", None));
    let asked = server.last_asked();
    assert_eq!((asked.endpoint(), asked.write.is_some()), (Endpoint::Download, false));
    assert_eq!(asked.within, HttpConfig::default().download_within);
    assert_eq!(asked.asker.forum_key(), Some(ForumKey::of_name(b"f")));
    for (format, name) in [("csv", "messages.csv"), ("excel", "messages.xlsx")] {
        let file = server.get(&format!("/api/download.php?passcode=f&format={format}")).await;
        let disposition = format!("attachment; filename={name}");
        assert_eq!(file.header("content-disposition"), Some(disposition.as_str()));
    }
    server.stop().await;
}

#[tokio::test]
async fn a_file_that_fails_midway_lacks_its_last_chunk() {
    let server = start(HttpConfig::default(), |_| {
        Ok(Answer {
            status: 200,
            content_type: download::CSV,
            body: BREAKS_OFF.to_vec(),
            ..Answer::default()
        })
    })
    .await;
    let mut client = server.connect().await;
    client.send(b"GET /download.php?passcode=f&format=csv HTTP/1.1\r\nHost: hub\r\n\r\n").await;
    let mut received = Vec::new();
    while client.more(&mut received).await > 0 {}
    let received = String::from_utf8(received).unwrap();
    assert!(
        received.contains("transfer-encoding: chunked") && received.contains("messages.csv"),
        "{received}"
    );
    assert!(received.ends_with("the first part\r\n"), "{received}");
    server.stop().await;
}

#[tokio::test]
async fn a_search_is_asked_in_a_forum_and_answered_byte_for_byte() {
    let server = start(HttpConfig::default(), |_| {
        Ok(Answer {
            status: 200,
            content_type: "application/json",
            body: b"{}".to_vec(),
            ..Answer::default()
        })
    })
    .await;
    let found = server.request("GET", "/api/search?passcode=f&q=tea&page=2", &[COOKIE], b"").await;
    assert_eq!((found.text(), found.header("content-type")), ("{}", Some("application/json")));
    let asked = server.last_asked();
    assert_eq!((asked.write.is_some(), asked.within), (false, HttpConfig::default().search_within));
    assert_eq!(
        (asked.asker.forum_key(), asked.params.get("q")),
        (Some(ForumKey::of_name(b"f")), Some(&b"tea"[..]))
    );
    assert_eq!(server.get("/search?q=tea").await.status, 400);
    assert_eq!(server.request("POST", "/search?passcode=f&q=tea", &[], b"").await.status, 405);
    server.stop().await;
}

#[tokio::test]
async fn small_scripts_answer_without_asking_anybody() {
    let server = start_usual().await;
    let feedback = server.get("/feedback.php").await;
    has_exactly(&feedback, &[HTML]);
    assert_eq!((feedback.status, feedback.header("location")), (302, Some("index.php")));
    let cron = server.get("/typing-cron.php").await;
    has_exactly(&cron, &[HTML]);
    assert_eq!((cron.status, cron.text()), (200, ""));
    let payment = server.get("/p2p-payment.php?user_id=430&amount=5&currencyCode=USD&msgid=2893").await;
    assert_eq!((payment.status, payment.header("location")), (404, None));
    assert!(server.asked().is_empty());
    server.stop().await;
}

#[tokio::test]
async fn a_head_is_a_get_without_body() {
    let server = start_usual().await;
    for path in [
        "/search-chat.php?callback=cb&passcode=f",
        "/search-secure.php?uniqueFeedbackId=f",
        "/",
        "/front/chat.js",
    ] {
        let get = server.get(path).await;
        let head = server.request("HEAD", path, &[], b"").await;
        assert_eq!((head.status, head.body.len()), (200, 0), "{path}");
        assert_eq!(head.header("content-length"), get.header("content-length"), "{path}");
    }
    server.stop().await;
}

#[tokio::test]
async fn an_unserved_call_is_told_its_reason() {
    let cases = [
        (CallError::NoLeader, 503),
        (CallError::NoPeer, 503),
        (CallError::Overloaded, 503),
        (CallError::Full("forums"), 503),
        (CallError::DiskFull, 503),
        (CallError::NotNow("others are before you"), 503),
        (CallError::TooFast(2), 429),
        (CallError::Timeout, 504),
        (CallError::Pending, 504),
        (CallError::Indeterminate, 504),
    ];
    for (error, status) in cases {
        let reason = format!("{error}\n");
        let may_be_written = matches!(error, CallError::Pending | CallError::Indeterminate);
        let server = start(HttpConfig::default(), move |_| Err(error.clone())).await;
        // Whoever had no session keeps the one of what may be written: sent again under another, it came twice.
        let stranger = server.get(&COMMIT.replace(&format!("&ses={SESSION}"), "")).await;
        assert_eq!(stranger.header("set-cookie").is_some(), may_be_written, "{}", stranger.status);
        let answer = server.get(COMMIT).await;
        assert_eq!((answer.status, answer.text().to_string()), (status, reason));
        assert!(answer.header("retry-after").unwrap().parse::<u32>().unwrap() > 0);
        assert!(!answer.text().contains('{') && !answer.text().contains("ajps_test"));
        server.stop().await;
    }
}

/// AtomJump's page sends a refused message again after ten seconds. That somebody has stopped typing it repeats at once, for ever.
#[tokio::test]
async fn who_is_too_fast_sends_again_and_is_not_driven_to_ask_faster() {
    let server = start(HttpConfig::default(), |_| Err(CallError::TooFast(2))).await;
    let message = server.get(COMMIT).await;
    assert_eq!((message.status, message.header("retry-after")), (429, Some("2")));
    let removal = "/de.php?callback=cb&passcode=ajps_test&mid=2867";
    assert_eq!(server.get(removal).await.status, 429);
    let stopped = server.get(&format!("{removal}&just_typing=on")).await;
    assert_eq!((stopped.status, stopped.text()), (200, "cb(\"\")"));
    server.stop().await;
}

#[tokio::test]
async fn a_cluster_that_never_answers_is_not_waited_for() {
    let config = HttpConfig {
        read_within: Duration::from_millis(50),
        write_within: Duration::from_millis(50),
        ..HttpConfig::default()
    };
    let server = start(config, usual).await;
    *server.cluster.delay.lock() = Duration::from_secs(60);
    let (read, write) = tokio::join!(server.get("/search-chat.php?passcode=f"), server.get(COMMIT));
    assert_eq!((read.status, write.status), (504, 504));
    server.stop().await;
}

#[tokio::test]
async fn an_answer_keeps_its_own_status_and_type_and_is_wrapped_only_if_it_is_for_a_callback() {
    let server = start(HttpConfig::default(), |asked| match asked.endpoint() {
        Endpoint::SearchChat => Ok(Answer::refused(400, "The request has too much.")),
        Endpoint::Shout => Ok(Answer::jsonp("application/json", b"{}".to_vec())),
        Endpoint::LoggedStatus => Ok(Answer { status: 7, ..Answer::default() }),
        _ => json("1"),
    })
    .await;
    let refused = server.get("/search-chat.php?callback=cb&passcode=f").await;
    assert_eq!((refused.status, refused.text()), (400, "The request has too much."));
    assert_eq!(refused.header("content-type"), Some("text/plain; charset=UTF-8"));
    assert!(refused.header("content-security-policy").unwrap().contains("sandbox"), "text only");
    let silent = server.get(&COMMIT.replace("&remoteapp=true", "")).await;
    assert_eq!((silent.text(), silent.header("content-type")), ("jQuery1_2({})", Some("application/json")));
    assert!(silent.header("content-security-policy").unwrap().contains("sandbox"));
    let nonsense = server.get("/logged-status.php?callback=cb&passcode=f").await;
    assert_eq!(nonsense.status, 500, "no status at all is a mistake of the hub's own");
    server.stop().await;
}

#[tokio::test]
async fn load_balancers_are_told_whether_and_operators_why() {
    let server = start_usual().await;
    let status = async |path: &str| {
        let answer = server.get(path).await;
        (answer.status, answer.text().to_owned())
    };
    assert_eq!((status("/healthz").await.0, status("/metrics").await.0), (200, 404));
    assert_eq!(status("/readyz").await, (200, "ready\n".into()));
    assert_eq!(status("/check-status.php").await, (200, String::new()));
    server.cluster.peers.store(false, Ordering::Relaxed);
    let prometheus = PrometheusBuilder::new().build_recorder().handle();
    let probes = Probes { gateway: server.cluster.clone(), prometheus };
    let asked = async |path: &str, accept: &str| {
        let answer = probes.answer(&Request::get(path).header("accept", accept).body(()).unwrap()).unwrap();
        let (status, body) = (answer.status().as_u16(), answer.into_body().collect().await.unwrap());
        (status, String::from_utf8(body.to_bytes().to_vec()).unwrap())
    };
    assert_eq!(asked("/readyz", "*/*").await, (200, "ready, but not all is well:\n- no peer\n".into()));
    assert_eq!(asked("/metrics", "*/*").await.0, 200);

    server.cluster.ready.store(false, Ordering::Relaxed);
    assert_eq!(status("/healthz").await.0, 200);
    assert_eq!(status("/readyz").await, (503, "not ready\n".into()));
    assert_eq!(status("/api/check-status.php").await, (503, String::new()));
    assert_eq!(asked("/readyz", "*/*").await, (503, "not ready:\n- no majority\n- no peer\n".into()));
    let (code, json) = asked("/readyz", "application/json").await;
    assert!(code == 503 && json.contains(r#""ready":false,"quorum":false"#), "{json}");
    let front = server.get("/").await;
    assert!(
        !front.text().contains("127.0.0.1:8081")
            && front.text().contains(loop_proto::sites::FRONT_PAGE_FORUM)
    );
    server.stop().await;
}

#[tokio::test]
async fn a_watched_forum_is_a_stream_of_events_and_what_cannot_be_watched_says_why() {
    let list = |asked: &Asked| {
        assert_eq!(asked.endpoint(), Endpoint::SearchChat);
        json(r#"{"ids":["7"],"res":[]}"#)
    };
    let config = HttpConfig { idle_timeout: Duration::from_millis(100), ..HttpConfig::default() };
    let server = start(config, list).await;
    let mut client = Client::connect(server.addr).await;
    client.send(b"GET /api/watch?passcode=ajps_test HTTP/1.0\r\nHost: h\r\nLast-Event-ID: 41\r\n\r\n").await;
    let answer = client.answer(false).await.unwrap();
    assert_eq!(answer.status, 200);
    assert_eq!(answer.header("content-type"), Some("text/event-stream"));
    assert_eq!((answer.header("x-accel-buffering"), answer.header("content-length")), (Some("no"), None));
    assert!(answer.header("set-cookie").is_some_and(|cookie| cookie.starts_with("PHPSESSID=")));
    let mut events = answer.body;
    let expected = "retry: 1000\n\nid: 42\ndata: {\"ids\":[\"7\"],\"res\":[]}\n\n";
    while events.len() < expected.len() && client.more(&mut events).await > 0 {}
    assert_eq!(String::from_utf8(events).unwrap(), expected);

    let refused = async |method: &str, path: &str| server.request(method, path, &[], b"").await.status;
    assert_eq!(refused("GET", "/api/watch").await, 400);
    assert_eq!(refused("GET", "/api/watch?passcode=").await, 400);
    assert_eq!(refused("POST", "/api/watch?passcode=ajps_test").await, 405);

    // For longer than a connection may be idle nothing has happened, and that is nobody's fault; then the hub stops.
    tokio::time::sleep(Duration::from_millis(300)).await;
    let mut rest = Vec::new();
    let ended = tokio::time::timeout(Duration::from_millis(50), client.more(&mut rest)).await;
    assert!(ended.is_err(), "the stream has ended: {rest:?}");
    server.shutdown.cancel();
    assert_eq!(client.more(&mut rest).await, 0);
    server.served.await.unwrap().unwrap();
}
