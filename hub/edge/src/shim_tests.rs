//! Which forum, session and door a request to one of AtomJump's routes gets, and which write it becomes.

use http::Request;
use loop_net::callers::OverTls;
use loop_proto::ids::MessageId;

use super::*;
use crate::{gateway::write::Write, write_forms};

/// Counts, so that two unique ids differ.
struct Counting(std::sync::atomic::AtomicU8);

impl Environment for Counting {
    fn fill_random(&self, bytes: &mut [u8]) {
        bytes.fill(self.0.fetch_add(1, std::sync::atomic::Ordering::Relaxed));
    }

    fn unix_seconds(&self) -> u64 {
        1_795_232_963
    }
}

fn env() -> Counting {
    Counting(1.into())
}

fn rules() -> Rules {
    let offers =
        crate::config::Offers { payment_url: Some("https://pay.example".into()), ..Default::default() };
    Rules { url_bytes_max: 16 * 1024, trusted_proxies: TrustedProxies::default(), offers: offers.into() }
}

fn request(method: &str, url: &str, headers: &[(&str, &str)]) -> Parts {
    let mut builder = Request::builder().method(method).uri(url).header("host", "127.0.0.1:8080");
    for (name, value) in headers {
        builder = builder.header(*name, *value);
    }
    builder.body(()).unwrap().into_parts().0
}

fn parsed(parts: &Parts, form: &str, env: &Counting) -> Result<Parsed, Refusal> {
    let head = head(parts, &rules())?;
    let Route::Peer(endpoint) = head.route else { panic!("{:?} is no endpoint of a peer", head.route) };
    decode(parts, &head, endpoint, Bytes::copy_from_slice(form.as_bytes()), env)
}

fn call_with(method: &str, url: &str, headers: &[(&str, &str)], form: &str) -> Call {
    match parsed(&request(method, url, headers), form, &env()) {
        Ok(Parsed::Call(call) | Parsed::Nothing(call)) => *call,
        Ok(Parsed::Running) => panic!("{url} is the running page"),
        Err(refusal) => panic!("{url}: {refusal}"),
    }
}

fn call(url: &str) -> Call {
    call_with("GET", url, &[], "")
}

fn key(name: &str) -> Option<ForumKey> {
    Some(ForumKey::of_name(name.as_bytes()))
}

impl Call {
    fn write(&self) -> Option<Write> {
        write_forms::decode(self).ok()
    }

    /// Returns the name and the options of the forum that the call would open.
    fn opens(&self) -> Option<(Bytes, Bytes)> {
        let write = self.write()?;
        Some((Bytes::copy_from_slice(write.opens()?), write.forum.general))
    }

    fn creates_message(&self) -> bool {
        self.write().is_some_and(|write| write.creates_message())
    }

    fn named_message(&self) -> Option<MessageId> {
        self.write()?.typing_id()
    }

    /// Returns all that a peer could be told of the call.
    fn request(&self) -> v1::ClientRequest {
        let Script { endpoint, query, form, .. } = self.script.clone();
        v1::ClientRequest { query, form, ..self.asker.client.request(endpoint) }
    }
}

fn id_of(session: &Session) -> String {
    session.secret().expose().to_owned()
}

/// The reads and writes the project was described with.
const PAGE: &str = "/api/search-secure.php?width=1322&height=302&uniqueFeedbackId=ajps_test&myMachineUser=92.27.10.17:8\
&cssFeedback=https%3A%2F%2Fatomjump.com%2Fcss%2Fcomments-1.0.4.css&server=https%3A%2F%2Fatomjump.com%2Fapi\
&clientremoteurl=https%3A%2F%2Ftest.atomjump.com%2F";
const STATUS: &str = "/api/logged-status.php?callback=jQuery111001906744773801886_1583350777474&passcode=ajps_test\
&email_modified=false&your-name-opt=&email-opt=&pd=&ph=&lang=en&users=&subscriberlimit=&setforumpassword=\
&forumpasscheck=&setforumtitle=test%40&_=1583350777475";
const READ: &str = "/api/search-chat.php?callback=jQuery111001906744773801886_1583350777476&lat=&lon=\
&passcode=ajps_test&units=mi&volume=1&records=25&whisper_site=92.27.10.17%3A8\
&sessionId=1p9nltbl2j449h1tv7a3f4tks3&_=1583350777477";
const SHOUT_HEAD: &str = "/api/index.php?callback=jQuery111007185678883165553_1583350964824&action=ssshout&lat=&lon=\
&whisper_to=&whisper_site=&your_name=&passcode=ajps_test&reading=&remoteapp=true\
&clientremoteurl=https%3A%2F%2Ftest.atomjump.com%2F&remoteurl=https%253A%252F%252Fatomjump.com%252Fapi%252F\
search-secure.php%253Fwidth%253D1322%2526height%253D302%2526uniqueFeedbackId%253Dother%2526passcode%253Dother\
&units=mi&short_code=&public_to=&volume=1.00&ses=1p9nltbl2j449h1tv7a3f4tks3&cs=21633478";

fn typing() -> String {
    format!("{SHOUT_HEAD}&typing=on&shout_id=&msg_id=1&message=S&email=&phone=&shouted=S&_=1583350964826")
}

fn commit(tail: &str) -> String {
    format!("{SHOUT_HEAD}&typing=off&msg_id=1&message=Starting+to+type%0D%0A&email=&phone=&shouted={tail}")
}

#[test]
fn the_sample_reads_and_writes_go_to_their_forum() {
    let page = call(PAGE);
    assert_eq!(
        (page.reply.endpoint, page.asker.forum_key(), page.door),
        (Endpoint::ChatPage, key("ajps_test"), Door::Read)
    );
    assert!(page.opens().is_none());
    assert_eq!(page.request().base_url, "http://127.0.0.1:8080/api");

    let status = call(STATUS);
    assert_eq!((status.reply.endpoint, status.asker.forum_key()), (Endpoint::LoggedStatus, key("ajps_test")));
    assert!(status.opens().is_none());

    let read = call(READ);
    assert_eq!((read.reply.endpoint, read.asker.forum_key()), (Endpoint::SearchChat, key("ajps_test")));
    assert_eq!(read.reply.session.secret().expose(), "1p9nltbl2j449h1tv7a3f4tks3");
    assert!(read.opens().is_none() && read.door == Door::Read);

    let fast = request("GET", "/search-chat.php?passcode=ajps_test&sessionId=abc", &[]);
    let mut fast_parts = fast.clone();
    fast_parts.headers.insert("host", http::HeaderValue::from_static("fast.atomjump.com"));
    let Ok(Parsed::Call(fast)) = parsed(&fast_parts, "", &env()) else { panic!("not a call") };
    assert_eq!(fast.reply.endpoint, Endpoint::FastSearchChat);
    assert!(!fast.reply.session.set_cookie && fast.opens().is_none());
    // Where it sends strangers must not be where they came from.
    assert_eq!(fast.request().base_url, "http://fast.atomjump.com/api");

    for url in [typing(), commit("&shout_id=912394")] {
        let shout = call(&url);
        assert_eq!(
            (shout.reply.endpoint, shout.asker.forum_key(), shout.door),
            (Endpoint::Shout, key("ajps_test"), Door::Write)
        );
        assert!(shout.reply.remote_app);
        let opening = (Bytes::from_static(b"ajps_test"), Bytes::new());
        assert_eq!(shout.opens(), Some(opening));
    }
    let (begins, goes_on) = (call(&typing()), call(&commit("&shout_id=912394")));
    assert_eq!((begins.creates_message(), begins.named_message()), (true, None));
    assert_eq!((goes_on.creates_message(), goes_on.named_message()), (false, MessageId::new(912394)));
}

#[test]
fn each_script_keeps_to_its_own_name_of_the_forum() {
    let both = "uniqueFeedbackId=page&passcode=other";
    assert_eq!(call(&format!("/search-secure.php?{both}")).asker.forum_key(), key("page"));
    assert_eq!(call(&format!("/search-chat.php?{both}")).asker.forum_key(), key("other"));
    assert_eq!(call("/search-secure.php?passcode=other").asker.forum_key(), key("other"));
    assert_eq!(call("/search-chat.php?passcode=").asker.forum_key(), None);
    assert_eq!(call("/search-chat.php?passcode[]=x").asker.forum_key(), None);
}

#[test]
fn a_shout_that_may_not_write_is_a_read() {
    for tail in ["", "&cs=1", "&cs="] {
        let url = format!("/index.php?action=ssshout&passcode=f&message=x{tail}");
        let shout = call(&url);
        assert_eq!((shout.reply.endpoint, shout.door), (Endpoint::Shout, Door::Read), "{tail}");
        assert!(!shout.creates_message() && shout.opens().is_none());
    }
    let nameless = call("/index.php?action=ssshout&message=x&cs=21633478");
    assert_eq!((nameless.asker.forum_key(), nameless.door), (None, Door::Read));
    let head = call_with("HEAD", "/index.php?action=ssshout&passcode=f&message=x&cs=21633478", &[], "");
    assert_eq!(head.door, Door::Read);
}

#[test]
fn which_ids_name_a_message() {
    let target = |id: &str| {
        let url = format!("/index.php?action=ssshout&passcode=f&cs=21633478&message=x&shout_id={id}");
        let call = call(&url);
        (call.creates_message(), call.named_message())
    };
    for new in ["", "0", "abc", "12abc", "-5", "4294967296", "99999999999999999999", "1%20or%201=1", "+7"] {
        assert_eq!(target(new), (true, None), "{new}");
    }
    assert_eq!(target("2867"), (false, MessageId::new(2867)));
    assert_eq!(target("4294967295"), (false, MessageId::new(u32::MAX)));
}

#[test]
fn only_what_writes_may_open_a_forum_or_name_a_message() {
    for tail in ["", "&cs=1", "&cs=21633478x"] {
        let read = call(&format!("/index.php?action=ssshout&passcode=f&shout_id=7{tail}"));
        assert_eq!((read.opens(), read.named_message()), (None, None), "{tail}");
    }
    let reads =
        ["/search-chat.php?passcode=f&cs=21633478&shout_id=7", "/index.php?remoteapp=true&passcode=f"];
    for url in reads {
        let read = call(url);
        assert_eq!((read.opens(), read.named_message()), (None, None), "{url}");
    }
    let decaying = call("/index.php?action=ssshout&passcode=f&cs=21633478&general=%7B1%7D&message=x");
    let opening = (Bytes::from_static(b"f"), Bytes::from_static(b"{1}"));
    assert_eq!(decaying.opens(), Some(opening));
}

#[test]
fn a_removal_of_nothing_asks_nobody() {
    for url in [
        "/de.php?mid=5",
        "/de.php?passcode=f",
        "/de.php?passcode=f&mid=1%20or%201",
        "/de.php?passcode=&mid=5",
    ] {
        assert!(matches!(parsed(&request("GET", url, &[]), "", &env()), Ok(Parsed::Nothing(_))), "{url}");
    }
    let removal = call("/de.php?passcode=f&mid=2867&just_typing=on");
    assert!(removal.door == Door::Write && !removal.creates_message() && removal.opens().is_none());
}

#[test]
fn a_commit_sent_again_is_the_same_request_and_nothing_else_is() {
    let id = |url: &str, env: &Counting| {
        let Ok(Parsed::Call(call)) = parsed(&request("GET", url, &[]), "", env) else { panic!("no call") };
        call.request_id
    };
    let env = env();
    let first = id(&commit("&shout_id=&_=1"), &env);
    assert_eq!(first, id(&commit("&shout_id=2867&_=2"), &env));
    let other_counter = commit("&shout_id=").replace("1583350964824", "1583350964999");
    assert_eq!(first, id(&other_counter, &env));
    let other_page = commit("&shout_id=").replace("jQuery111007185678883165553", "jQuery999");
    assert_ne!(first, id(&other_page, &env));
    assert_ne!(first, id(&commit("&shout_id=").replace("msg_id=1", "msg_id=2"), &env));
    assert_ne!(id(&typing(), &env), id(&typing(), &env));
    let unnumbered = commit("&shout_id=").replace("msg_id=1", "msg_id=");
    assert_ne!(id(&unnumbered, &env), id(&unnumbered, &env));
}

#[test]
fn robots_have_no_session_and_leave_nothing_behind() {
    let robot = [("user-agent", "Googlebot/2.1"), ("cookie", "PHPSESSID=abc")];
    let read = call_with("GET", "/search-chat.php?passcode=f", &robot, "");
    assert_eq!(read.request().session_id, "");
    assert!(!read.reply.session.set_cookie && read.opens().is_none());
    let named = call_with("GET", "/search-chat.php?passcode=f&ses=abc", &robot, "");
    assert_eq!(named.reply.named, "abc", "an explicit session counts");
}

#[test]
fn robots_say_something_and_touch_no_message_that_is_there() {
    let by = |agent: &str, url: &str| {
        let url = url.replace("&ses=", "&unused=");
        let call = call_with("GET", &url, &[("user-agent", agent)], "");
        (call.door, call.creates_message(), call.named_message())
    };
    let (robot, phone) = ("Googlebot/2.1", "Mozilla/5.0 (Linux; Android 11; CUBOT_NOTE_20)");
    let (goes_on, takes_back) =
        (commit("&shout_id=2867"), commit("&shout_id=2867").replace("Starting+to+type", ""));
    let removal = "/de.php?passcode=f&mid=2867";
    assert_eq!(by(robot, &goes_on), (Door::Write, true, None), "it is a message of its own");
    for url in [typing().as_str(), &takes_back, removal] {
        assert_eq!(by(robot, url), (Door::Read, false, None), "{url}");
        assert_eq!(by(phone, url).0, Door::Write, "{url}");
    }
    assert_eq!(by(phone, &goes_on), (Door::Write, false, MessageId::new(2867)));
}

#[test]
fn nothing_behind_the_edge_tells_whose_session_it_is() {
    let id = "1p9nltbl2j449h1tv7a3f4tks3";
    let cookie = format!("PHPSESSID={id}; lang=en; ses={id}; ses_next={id}.{id}");
    let page = format!("http://127.0.0.1:8080/search-secure.php?uniqueFeedbackId=f&ses={id}");
    let headers = [("cookie", cookie.as_str()), ("referer", page.as_str())];
    let url = typing().replace("%2526passcode", &format!("%2526ses%253D{id}%2526passcode"));
    let form = format!("%73es={id}&sessionId={id}&message=%41+b&ses[]={id}&x=");
    for request in [call_with("POST", &url, &headers, &form), call_with("GET", READ, &headers, "")] {
        assert_eq!(request.reply.named, id, "the browser is told its own id");
        let told = format!("{:?}", request.request());
        assert!(!told.contains(id), "{told}");
        assert!(!request.script.params.has("ses") && !request.script.params.has("sessionId"));
        assert_eq!(request.request().session_id, request.reply.session.key());
    }
}

#[test]
fn of_what_is_written_only_what_is_read_goes_into_the_log_and_as_it_was_sent() {
    let ballast = "x".repeat(60_000);
    let form = format!("m%65ssage=%41+b&junk={ballast}&message[{ballast}&{ballast}");
    let sent = call_with("POST", &typing(), &[], &form).request();
    let read = "callback=jQuery111007185678883165553_1583350964824&lat=&lon=&whisper_to=&whisper_site=&your_name=\
                &passcode=ajps_test&remoteapp=true&clientremoteurl=https%3A%2F%2Ftest.atomjump.com%2F&cs=21633478\
                &typing=on&shout_id=&msg_id=1&message=S";
    assert_eq!((&sent.query[..], &sent.form[..]), (read.as_bytes(), &b"m%65ssage=%41+b"[..]));
}

#[test]
fn volunteers_are_not_told_how_to_reach_whoever_writes() {
    let cookies = [("cookie", "email=ann%40x.org; phone=5550100; your_name=Ann; lang=de")];
    let form = "email=ann%40x.org&ph%6Fne=5550100&message=hello";
    for url in [commit("&email=ann%40x.org"), "/de.php?passcode=f&mid=7&phone=5550100".to_owned()] {
        let written = call_with("POST", &url, &cookies, form);
        assert_eq!(written.door, Door::Write, "{url}");
        let told = format!("{:?}", written.request());
        assert!(!told.contains("ann%40") && !told.contains("5550100"), "{told}");
        assert!(told.contains("lang=de") && told.contains("message=hello"), "{told}");
    }
    // What only looks is answered by hubs, and concerns no volunteer.
    let page = call_with("GET", PAGE, &cookies, "").request();
    assert_eq!(&page.headers[0].value[..], b"lang=de; email=ann%40x.org; your_name=Ann");
}

#[test]
fn a_link_does_not_say_whose_session_a_browser_goes_on_with() {
    let page = "/search-secure.php?uniqueFeedbackId=f&ses=evil";
    let mut link = vec![("sec-fetch-mode", "navigate"), ("sec-fetch-site", "none")];
    let stranger = call_with("GET", page, &link, "").reply;
    assert!(id_of(&stranger.session) != "evil" && stranger.named != "evil" && stranger.session.set_cookie);
    let download = call_with("GET", "/download?uniqueFeedbackId=f&ses=evil", &link, "").reply.session;
    assert_eq!((download.secret().expose(), download.set_cookie), ("evil", false));
    link.push(("cookie", "PHPSESSID=own"));
    assert_eq!(call_with("GET", page, &link, "").reply.session.secret().expose(), "own");
    // A page of this very hub may.
    link[1].1 = "same-origin";
    assert_eq!(call_with("GET", page, &link, "").reply.session.secret().expose(), "evil");
}

#[test]
fn whoever_is_logged_in_by_another_sites_page_or_a_link_is_not_this_browser() {
    let may_go_on = |url: &str, headers: &[(&str, &str)]| call_with("POST", url, headers, "").reply.may_go_on;
    let log_in = "/confirm.php?email-opt=eve%40x.org&pd=secret&ses=evil";
    let says = |site, mode| [("sec-fetch-site", site), ("sec-fetch-mode", mode)];
    for (site, mode) in [("cross-site", "no-cors"), ("cross-site", "navigate"), ("none", "navigate")] {
        assert!(!may_go_on(log_in, &says(site, mode)), "{site} {mode}");
    }
    for (site, mode) in [("same-origin", "cors"), ("same-origin", "navigate"), ("same-site", "no-cors")] {
        assert!(may_go_on(log_in, &says(site, mode)), "{site} {mode}");
        assert!(may_go_on("/confirm.php?email-opt=ann%40x.org&pd=secret", &says(site, mode)));
    }
    assert!(may_go_on(log_in, &[]), "programs keep their session by themselves");
}

#[test]
fn what_another_sites_page_has_sent_is_nobodys_picture_and_gives_no_session() {
    let session = |site, mode, door, url: &str| {
        let own = ("cookie", "PHPSESSID=own");
        let parts = request("POST", url, &[("sec-fetch-site", site), ("sec-fetch-mode", mode), own]);
        let session = session(&parts, door, &env()).unwrap();
        (id_of(&session), session.set_cookie)
    };
    for (mode, url) in [("no-cors", "/upload-photo.php"), ("navigate", "/upload-photo.php?ses=evil")] {
        let (id, is_told) = session("cross-site", mode, Door::Write, url);
        assert!(id != "own" && !is_told, "{mode} {url}");
    }
    assert_eq!(session("same-origin", "cors", Door::Write, "/upload-photo.php").0, "own");
    // A window that is opened for the cookie has it.
    assert_eq!(session("cross-site", "navigate", Door::Read, "/init-sessions.php").0, "own");
    let (_, is_told) = session("cross-site", "no-cors", Door::Read, "/init-sessions.php?ses=evil");
    assert!(!is_told);
}

#[test]
fn another_sites_page_learns_no_session_from_a_cookie_and_writes_by_none() {
    let asks = |mode, url: &str| {
        let cookie = ("cookie", "PHPSESSID=own; email=ann%40x.org");
        call_with("GET", url, &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", mode), cookie], "")
    };
    let read = asks("no-cors", "/search-chat.php?passcode=f");
    assert!(read.reply.named != "own" && !read.reply.session.set_cookie, "the browser keeps its own");
    assert!(!format!("{:?}", read.request()).contains("%40x"));
    // A form, or a link, writes as well.
    let nameless = commit("").replace("&ses=1p9nltbl2j449h1tv7a3f4tks3", "");
    for mode in ["no-cors", "navigate"] {
        assert_ne!(asks(mode, &nameless).reply.session.secret().expose(), "own", "{mode}");
        assert_eq!(
            asks(mode, &format!("{nameless}&ses=own")).reply.session.secret().expose(),
            "own",
            "it knows it"
        );
    }
    // The chat in a frame is the browser's.
    assert_eq!(
        asks("navigate", "/search-secure.php?uniqueFeedbackId=f").reply.session.secret().expose(),
        "own"
    );
}

#[test]
fn a_commit_is_recognised_when_it_is_sent_again_after_a_log_in() {
    let before = call(&commit("")).reply.session;
    let next = before.next(&env());
    let cookie = next.cookie_of_next(&before);
    let cookie = [("cookie", cookie.split(';').next().unwrap())];
    let first = call(&commit(""));
    for url in [commit(""), commit("").replace(&id_of(&before), &id_of(&next))] {
        let again = call_with("GET", &url, &cookie, "");
        assert_eq!(
            (again.reply.session.secret().expose(), again.request_id),
            (next.secret().expose(), first.request_id)
        );
    }
}

#[test]
fn the_form_counts_but_not_for_the_callback() {
    let read = call_with("POST", "/search-chat.php?passcode=a", &[], "passcode=b&callback=jQuery1_2");
    assert_eq!(read.asker.forum_key(), key("b"));
    assert_eq!(read.reply.callback, Callback::default());
}

#[test]
fn peers_get_few_headers() {
    let names = |url: &str, language: &str| {
        let sent = [
            ("cookie", "PHPSESSID=abc; lang=es; other=1"),
            ("user-agent", "ua"),
            ("accept-language", language),
            ("referer", "http://h/"),
            ("authorization", "Basic x"),
        ];
        let told = call_with("GET", url, &sent, "").request().headers;
        assert_eq!(&told[0].value[..], b"lang=es");
        told.into_iter().map(|header| header.name).collect::<Vec<_>>()
    };
    assert_eq!(names(&commit(""), "de"), ["cookie"]);
    assert_eq!(names(PAGE, "de"), ["cookie", "accept-language"], "hubs make the page");
    assert_eq!(names(PAGE, &"x".repeat(PASSED_ON_BYTES_MAX + 1)), ["cookie"]);
}

#[test]
fn what_is_refused_and_how() {
    let refusal = |method: &str, url: &str| match parsed(&request(method, url, &[]), "", &env()) {
        Err(refusal) => refusal,
        Ok(_) => panic!("{url} was taken"),
    };
    assert_eq!(refusal("PUT", READ), Refusal::Method);
    assert_eq!(
        refusal("GET", &format!("/search-chat.php?{}", "a".repeat(16 * 1024))),
        Refusal::UrlTooLong(16 * 1024)
    );
    assert!(matches!(refusal("GET", &format!("/search-chat.php?{}", "a&".repeat(300))), Refusal::TooMuch(_)));
    assert_eq!(refusal("GET", "/search-chat.php?callback[]=x"), Refusal::BadCallback(BadCallback));
    let mut no_host = request("GET", READ, &[]);
    no_host.headers.remove("host");
    assert!(matches!(parsed(&no_host, "", &env()), Err(Refusal::BadHost(_))));
    let mut fast = request("GET", "/search-chat.php?passcode=f", &[]);
    fast.headers.insert("host", http::HeaderValue::from_static("fast.atomjump.com"));
    assert!(matches!(parsed(&fast, "", &env()), Err(Refusal::NoSession)));
}

#[test]
fn what_came_by_tls_is_answered_with_links_by_https() {
    let mut parts = request("GET", "/api/search-chat.php", &[]);
    assert_eq!(head(&parts, &rules()).unwrap().base_url, "http://127.0.0.1:8080/api");
    parts.extensions.insert(OverTls);
    assert_eq!(head(&parts, &rules()).unwrap().base_url, "https://127.0.0.1:8080/api");
}

#[test]
fn index_without_anything_to_do_is_a_page() {
    for url in ["/index.php", "/api/", "/index.php?passcode=f"] {
        assert!(matches!(parsed(&request("GET", url, &[]), "", &env()), Ok(Parsed::Running)), "{url}");
    }
    assert_eq!(call("/index.php?remoteapp=true&passcode=f").reply.endpoint, Endpoint::Index);
}

proptest::proptest! {
    #[test]
    fn any_query_and_form_parse_without_panic(query: Vec<u8>, form: Vec<u8>, cookie: Vec<u8>, script in 0usize..4) {
        let script = ["search-chat.php", "index.php", "de.php", "search-secure.php"][script];
        let Ok(uri) = http::Uri::from_maybe_shared([format!("/{script}?").as_bytes(), &query].concat()) else {
            return Ok(());
        };
        let mut parts = request("GET", "/", &[]);
        parts.uri = uri;
        if let Ok(cookie) = http::HeaderValue::from_bytes(&cookie) {
            parts.headers.insert("cookie", cookie);
        }
        if let Ok(head) = head(&parts, &rules())
            && let Route::Peer(endpoint) = head.route
        {
            let _ = decode(&parts, &head, endpoint, form.into(), &env());
        }
    }

    #[test]
    fn a_nested_forum_name_never_routes(nested in "[a-z]{1,12}", depth in 1usize..4, own in "[A-Z]{1,12}") {
        let mut value = format!("http://x/?passcode={nested}&uniqueFeedbackId={nested}");
        for _ in 0..depth {
            value = percent_encoding::percent_encode(value.as_bytes(), percent_encoding::NON_ALPHANUMERIC).to_string();
        }
        let url = format!("/search-chat.php?remoteurl={value}&passcode={own}&clientremoteurl={value}");
        proptest::prop_assert_eq!(call(&url).asker.forum_key(), key(&own));
        let nameless = format!("/search-chat.php?remoteurl={value}&clientremoteurl={value}");
        proptest::prop_assert_eq!(call(&nameless).asker.forum_key(), None);
    }
}

#[test]
fn who_somebody_is_concerns_no_other_site() {
    let login = "/api/confirm.php?passcode=f&email-opt=a%40b.c";
    let own = [("referer", "http://127.0.0.1:8080/search-secure.php?uniqueFeedbackId=f")];
    let of_own_page = |url| call_with("GET", url, &own, "");
    assert_eq!((of_own_page(login).door, of_own_page(login).asker.forum_key()), (Door::Account, key("f")));
    let subscription = "/api/confirm.php?uid=1&sub=ajps_x&passcode=f";
    assert_eq!(of_own_page(subscription).asker.forum_key(), key("ajps_x"));
    let removal = "/de.php?passcode=f&mid=5";
    assert!(!of_own_page(removal).asker.client.is_foreign);
    // A host without TLS is told nothing of the site, and a page can keep its address to itself.
    let foreign = [&[("sec-fetch-site", "cross-site")][..], &[("referer", "http://evil.example/")], &[]];
    for headers in foreign {
        for url in [login, "/logout.php", "/api/session?passcode=f"] {
            let refused = parsed(&request("GET", url, headers), "", &env());
            assert!(matches!(refused, Err(Refusal::Foreign)), "{url} {headers:?}");
        }
        assert!(call_with("GET", removal, headers, "").asker.client.is_foreign);
        // Whoever knows the session speaks for it.
        let named = |url: &str| call_with("GET", &format!("{url}&ses=abc"), headers, "");
        assert!(named(login).door == Door::Account && !named(removal).asker.client.is_foreign);
    }
    // Messages have links and pictures. To follow one, or to look at one, is no order of the reader's.
    for (shown, is_foreign) in [
        (("sec-fetch-mode", "navigate"), true),
        (("sec-fetch-dest", "image"), true),
        (("sec-fetch-dest", "script"), false),
    ] {
        let headers = [("sec-fetch-site", "same-origin"), shown];
        assert_eq!(call_with("GET", removal, &headers, "").asker.client.is_foreign, is_foreign, "{shown:?}");
    }
    // To look does not log in.
    assert_eq!(call_with("HEAD", login, &[], "").door, Door::Read);
}

#[test]
fn a_commit_in_which_there_is_nothing_to_be_seen_writes_nothing() {
    let commit = "/index.php?remoteapp=true&action=ssshout&passcode=x&cs=21633478&message=";
    for blank in ["", "+%0D%0A", "%E2%80%8B"] {
        let call = call(&format!("{commit}{blank}"));
        assert!(call.door == Door::Read && !call.creates_message() && call.opens().is_none());
        // What was begun is taken back by it.
        assert_eq!(self::call(&format!("{commit}{blank}&shout_id=7")).door, Door::Write);
    }
    assert_eq!(call(&format!("{commit}%27%27")).door, Door::Write);
    assert_eq!(call(&format!("{commit}&typing=on")).door, Door::Write);
}

const POST: &str = "/index.php?action=ssshout&cs=21633478&passcode=tea&message=hello";

#[test]
fn a_write_takes_the_facts_about_its_client_from_headers_and_not_from_parameters() {
    use crate::gateway::SessionKind::{Named, Unnamed, Weak};
    for (session, kind) in [("e9kk7qp45o5r85vr5bkrfr6ran", Named), ("1", Weak), ("", Unnamed)] {
        let url = format!("{POST}&ses={session}&loop-origin=&loop-sessionless=1");
        let parts = request("GET", &url, &[("origin", "https://example.org")]);
        let head = head(&parts, &rules()).unwrap();
        let Ok(Parsed::Call(sent)) = decode(&parts, &head, Endpoint::Index, Bytes::new(), &env()) else {
            panic!("{url}")
        };
        let client = sent.write().unwrap().client;
        assert_eq!(client.session_kind, kind);
        assert_eq!(client.foreign_origin.as_deref(), Some("https://example.org"));
    }
}

#[test]
fn a_write_is_refused_if_its_encoded_form_does_not_fit_into_the_log() {
    for (character, is_accepted) in [("+", true), ("%", false)] {
        let long = character.repeat(45_000);
        let sent = call_with("POST", POST, &[], &format!("lat={long}&lon={long}"));
        assert_eq!(write_forms::decode(&sent).is_ok(), is_accepted);
    }
}

#[test]
fn a_peer_reads_each_field_of_a_logged_form_as_the_hub_has_drafted_it() {
    let every_byte = php_params::encode(&(0..=u8::MAX).collect::<Vec<_>>());
    let sent = call(&format!("{POST}&message=%2541{every_byte}&lat={every_byte}&passcode={every_byte}"));
    let (logged, drafted) = sent.write().unwrap().encode();
    let read = Params::parse(&logged.query, &logged.form, Limits::default()).unwrap();
    for field in ["message", "lat", "passcode"] {
        assert_eq!(read.get(field), drafted.get(field), "{field}");
        assert_eq!(read.text(field), sent.script.params.text(field), "{field}");
    }
}

#[test]
fn a_logged_form_has_only_a_rounded_location() {
    let sent = call(&format!("{POST}&lat=48.8583701&lon=-2.2944813"));
    let (logged, _) = sent.write().unwrap().encode();
    let form = String::from_utf8_lossy(&logged.form);
    assert!(logged.query.is_empty() && form.ends_with("&lat=48.9&lon=-2.3"), "{form}");
}
