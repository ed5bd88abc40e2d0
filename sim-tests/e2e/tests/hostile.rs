//! Requests no honest browser makes, and connections (`hostile_connections`), all in one system: each gets a clear status and no word
//! about the inside, nothing falls, memory stays bounded, stored text never becomes script, and an honest visitor beside it notices
//! nothing.

use std::{net::SocketAddr, time::Duration};

use anyhow::Result;
use loop_sim_tests::{
    bystander::Bystander,
    client::{Commit, Visitor, sid},
    expect::{eventually, unique},
    hostile::PLANTED,
    raw_http::{self, RawAnswer, request},
    resources::{raise_file_limit, resident_bytes},
    stories::tell,
    system::System,
};

use crate::hostile_connections::{
    garbage_on_the_grpc_port_disturbs_nobody, slow_clients_are_let_go_and_disturb_nobody,
    ten_thousand_idle_connections_disturb_nobody,
};

/// Resident memory of a hub or peer after all of this, bytes.
const RESIDENT_MAX: u64 = 300 << 20;

/// A machine that does much else at the same time must not lose its leader: honest visitors would wait for the next one, and nobody
/// here would have done it.
const PATIENT: [&str; 4] = ["--election-min-ms", "1000", "--election-max-ms", "2000"];

/// Words of our inside, or of what the PHP said when its database refused.
const INSIDE: [&str; 9] = [
    "panicked",
    "sqlite",
    "select ",
    "syntax error",
    "unable to execute",
    "src/",
    ".rs:",
    "/root",
    "rusqlite",
];

fn assert_silent_about_the_inside(what: &str, answer: &RawAnswer) {
    // The chat page has a menu, which is no SQL.
    let said = format!("{}\n{}", answer.head, answer.body).to_lowercase().replace("<select ", "<");
    for word in INSIDE {
        assert!(!said.contains(word), "{what} was answered with {word:?}: {said}");
    }
}

async fn assert_status(hub: SocketAddr, what: &str, bytes: &[u8], allowed: &[u16]) -> Result<RawAnswer> {
    let answer = raw_http::send(hub, bytes).await.map_err(|error| error.context(what.to_owned()))?;
    let status = answer.status.unwrap_or(0);
    assert!(
        allowed.contains(&status),
        "{what}: status {status}, expected one of {allowed:?}\n{}",
        answer.body
    );
    assert_silent_about_the_inside(what, &answer);
    Ok(answer)
}

/// Tells it beside an honest visitor, then looks at memory.
async fn beside_an_honest_visitor(
    name: &str,
    system: &System,
    misbehaviour: impl Future<Output = Result<()>>,
) {
    tell(name, async {
        let honest = Bystander::start(&system.hubs()).await?;
        misbehaviour.await?;
        honest.assert_undisturbed().await?;
        for member in system.cluster.members() {
            let resident = resident_bytes(member.pid.expect("it runs"))?;
            println!("{} holds {} MiB", member.name, resident >> 20);
            assert!(resident <= RESIDENT_MAX, "{} holds {} MiB", member.name, resident >> 20);
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_clients_do_they_get_a_clear_answer_and_disturb_nobody() -> Result<()> {
    // Hubs have as many files as this process.
    let files = raise_file_limit();
    let mut system = System::start_with(|config| config.hub_args = PATIENT.map(str::to_owned).into()).await?;
    let all = &system;
    let requests = async {
        // Boxed, because an unoptimised build copies a future onto the stack at each level.
        let odd = Box::pin(odd_requests(all));
        beside_an_honest_visitor("requests that no browser makes", all, odd).await;
        let large = large_bodies(all);
        beside_an_honest_visitor("bodies of 10 MB are refused without being kept", all, large).await;
        let idle = ten_thousand_idle_connections_disturb_nobody(all, files);
        beside_an_honest_visitor("ten thousand idle connections", all, idle).await;
    };
    // Hubs have patience with them for longer than all the others take.
    let slow = slow_clients_are_let_go_and_disturb_nobody(all);
    tokio::join!(requests, beside_an_honest_visitor("slow clients are let go", all, slow));
    system.assert_nobody_fell();
    Ok(())
}

/// None of them is much: they come all at once.
async fn odd_requests(system: &System) -> Result<()> {
    let written = what_is_written_never_becomes_script(system);
    tokio::join!(
        tell("broken HTTP is refused", broken_http(system)),
        tell("odd parameters change nothing they should not", odd_parameters(system)),
        tell("callbacks that are no names are refused", callbacks(system)),
        tell("what is written never becomes script", written),
        tell("another site's page acts in nobody's name", another_sites_page(system)),
        tell("what is not there is not there", missing(system)),
        tell("garbage on the port of the peers", garbage_on_the_grpc_port_disturbs_nobody(system)),
    );
    Ok(())
}

async fn broken_http(system: &System) -> Result<()> {
    let hub = system.cluster.hub_http(0);
    let long_header = format!("X-Long: {}\r\n", "x".repeat(1 << 20));
    let long_target = format!("/search-chat.php?passcode={}", "x".repeat(100_000));
    let cases: Vec<(&str, Vec<u8>, &[u16])> = vec![
        ("no HTTP at all", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n".to_vec(), &[400]),
        ("a version there is not", b"GET / HTTP/7.3\r\n\r\n".to_vec(), &[400, 505]),
        ("a NUL in the target", request(b"GET", b"/search-chat.php?a=\0b", "", b""), &[400]),
        ("a space in the target", request(b"GET", b"/search chat.php", "", b""), &[400]),
        ("an unknown method", request(b"EXPLODE", b"/search-chat.php?passcode=x", "", b""), &[405]),
        ("a method for files elsewhere", request(b"DELETE", b"/index.php?passcode=x", "", b""), &[405]),
        ("a header of 1 MiB", request(b"GET", b"/", &long_header, b""), &[400, 431]),
        ("a URL of 100,000 bytes", request(b"GET", long_target.as_bytes(), "", b""), &[414, 400, 431]),
        ("a negative length", request(b"POST", b"/index.php", "Content-Length: -1\r\n", b""), &[400]),
        (
            "two lengths that differ",
            request(b"POST", b"/index.php", "Content-Length: 1\r\nContent-Length: 2\r\n", b"ab"),
            &[400],
        ),
        (
            "a broken chunk",
            request(
                b"POST",
                b"/index.php",
                "Content-Type: application/x-www-form-urlencoded\r\nTransfer-Encoding: chunked\r\n",
                b"zz\r\nx\r\n0\r\n\r\n",
            ),
            &[400],
        ),
    ];
    for (what, bytes, allowed) in cases {
        assert_status(hub, what, &bytes, allowed).await?;
    }
    Ok(())
}

async fn large_bodies(system: &System) -> Result<()> {
    let form = "Content-Type: application/x-www-form-urlencoded\r\n";
    let body = [b"message=".to_vec(), vec![b'x'; 10 << 20]].concat();
    let length = format!("{form}Content-Length: {}\r\n", body.len());
    let announced = request(b"POST", b"/index.php?action=ssshout&passcode=x", &length, &body);
    let chunk = [format!("{:x}\r\n", body.len()).into_bytes(), body, b"\r\n0\r\n\r\n".to_vec()].concat();
    let chunked = format!("{form}Transfer-Encoding: chunked\r\n");
    let streamed = request(b"POST", b"/index.php?action=ssshout&passcode=x", &chunked, &chunk);
    for at in 0..system.cluster.hub_count() {
        for (what, bytes) in [("announced", &announced), ("streamed", &streamed)] {
            assert_status(system.cluster.hub_http(at), what, bytes, &[413]).await?;
        }
    }
    Ok(())
}

async fn odd_parameters(system: &System) -> Result<()> {
    let forum = unique("ajps_odd_");
    let hub = system.hub(0);
    let owner = Visitor::arrive(&hub, &forum).await?;
    let kept = sid(&owner.commit(&hub, &Commit::new(1, "stays")).await?).expect("an id");
    let stranger = Visitor::arrive(&hub, &forum).await?;

    let at = system.cluster.hub_http(1);
    let ses = stranger.session();
    let shout =
        format!("/index.php?action=ssshout&remoteapp=true&cs=21633478&callback=c&ses={ses}&passcode={forum}");
    let read = format!("/search-chat.php?callback=c&ses={ses}&passcode={forum}");
    let mut targets: Vec<String> = vec![
        format!("{read}&records=%27%3B+DROP+TABLE+tbl_ssshout%3B--"),
        format!("{shout}&message=x&shout_id={kept}+OR+1%3D1"),
        format!("{shout}&message=x&shout_id={kept}"),
        format!("{shout}&message=x&whisper_to=1.2.3.4:1+UNION+SELECT+1&your_name=%27%3B--"),
        format!("{shout}&message=x&lat=abc&lon=1e999&msg_id=%00%ff%fe"),
        format!("/de.php?callback=c&ses={ses}&passcode={forum}&mid={kept}+OR+1%3D1"),
        format!("/de.php?callback=c&ses={ses}&passcode={forum}&mid={kept}"),
        format!("/de.php?callback=c&ses={ses}&passcode={forum}&mid={kept}&just_typing=on"),
        format!("/de.php?callback=c&ses={ses}&passcode={}&mid={kept}", unique("ajps_elsewhere_")),
        "/search-chat.php?callback=c&passcode=%ff%fe%00&records=5".to_owned(),
        "/search-chat.php?callback=c&%%%&=&&;;&passcode[]=x&passcode[a][b]=y&%zz=%".to_owned(),
        format!("/search-chat.php?callback=c&ses={}&passcode={forum}", "A".repeat(4000)),
        format!("{read}&ses=..%2F..%2Fetc%2Fpasswd&reading=1+OR+1%3D1"),
    ];
    for number in
        ["-1", "0", "4294967295", "4294967296", "99999999999999999999999", "1e9", "NaN", "0x10", "1.5"]
    {
        targets.push(format!("{read}&records={number}"));
        targets.push(format!("{shout}&message=m{number}&shout_id={number}"));
        targets.push(format!("/de.php?callback=c&ses={ses}&passcode={forum}&mid={number}"));
    }
    for target in &targets {
        let answer =
            assert_status(at, target, &request(b"GET", target.as_bytes(), "", b""), &[200, 400, 413]).await?;
        if answer.status == Some(200) {
            assert!(answer.body.contains("c("), "{target} is answered in its envelope: {}", answer.body);
        }
    }
    let many = format!("/search-chat.php?{}", "a=1&".repeat(3000));
    assert_status(at, "3,000 parameters", &request(b"GET", many.as_bytes(), "", b""), &[413, 414]).await?;

    let messages = owner.messages(&hub, 100).await?;
    let found = messages.iter().find(|(id, _)| *id == kept);
    assert!(found.is_some_and(|(_, text)| text.ends_with("stays")), "{found:?} of {messages:?}");
    Ok(())
}

/// It has the visitor's browser ask, which sends the cookies along; and it has a link with a session that it knows.
async fn another_sites_page(system: &System) -> Result<()> {
    let (forum, hub, at) = (unique("ajps_csrf_"), system.hub(0), system.cluster.hub_http(0));
    let victim = Visitor::arrive(&hub, &forum).await?;
    let own = sid(&victim.commit(&hub, &Commit::new(1, "mine")).await?).expect("an id");
    let session = victim.session();
    let cookie =
        format!("Cookie: PHPSESSID={session}\r\nSec-Fetch-Site: cross-site\r\nSec-Fetch-Mode: no-cors\r\n");
    for target in [
        format!("/search-chat.php?callback=c&passcode={forum}"),
        format!("/de.php?callback=c&passcode={forum}&mid={own}"),
    ] {
        let answer =
            assert_status(at, &target, &request(b"GET", target.as_bytes(), &cookie, b""), &[200]).await?;
        let said = format!("{}{}", answer.head, answer.body).to_lowercase();
        assert!(!said.contains(&session.to_lowercase()), "{target} tells whose browser it is: {said}");
    }
    let messages = victim.messages(&hub, 100).await?;
    assert!(messages.iter().any(|(id, text)| *id == own && text.ends_with("mine")), "{messages:?}");

    let link = format!("/search-secure.php?uniqueFeedbackId={forum}&ses={PLANTED}");
    let followed = "Sec-Fetch-Site: none\r\nSec-Fetch-Mode: navigate\r\n";
    let page = assert_status(at, &link, &request(b"GET", link.as_bytes(), followed, b""), &[200]).await?;
    assert!(page.head.contains("set-cookie") && !page.head.contains(PLANTED), "{}", page.head);
    Ok(())
}

async fn callbacks(system: &System) -> Result<()> {
    let hub = system.cluster.hub_http(2);
    let callbacks =
        ["alert(1)//", "a;b", "<script>", "a%0Ab", "a%00b", "%FF", "a%20b", "1abc", "a()", "a%27", "é"];
    let long = "a".repeat(200);
    for script in ["search-chat.php", "index.php", "de.php", "logged-status.php"] {
        for callback in callbacks.iter().copied().chain([long.as_str()]) {
            let target = format!("/{script}?passcode=x&remoteapp=true&action=ssshout&callback={callback}");
            let bytes = request(b"GET", target.as_bytes(), "", b"");
            let answer = assert_status(hub, &target, &bytes, &[400]).await?;
            assert!(!answer.body.contains("alert(1)") && !answer.body.contains("<script"), "{}", answer.body);
            assert!(!answer.head.contains("text/html"), "not a page: {}", answer.head);
        }
    }
    for callback in ["jQuery111_222", "a.b.c", "$", "_"] {
        let target = format!("/search-chat.php?passcode=x&callback={callback}");
        let answer =
            assert_status(hub, &target, &request(b"GET", target.as_bytes(), "", b""), &[200]).await?;
        assert!(answer.body.contains(&format!("{callback}(")), "{}", answer.body);
    }
    Ok(())
}

async fn what_is_written_never_becomes_script(system: &System) -> Result<()> {
    let forum = unique("ajps_script_");
    let hub = system.hub(0);
    let visitor = Visitor::arrive(&hub, &forum).await?;
    let texts = [
        "<script>alert(1)</script>",
        "<i onmouseover=\"alert(1)\">x</i>",
        "<img src=x onerror=alert(1)>",
        "http://x.com/\"onmouseover=\"alert(1) y",
        "javascript:alert(1) http://a.b/javascript:alert(1)",
        " http://a.b/'><script>alert(1)</script>.jpg",
        "\"); alert(1); //",
        "'); alert(1); ('",
        "<<script>script>alert(1)<</script>/script>",
        "&lt;script&gt;alert(1)&lt;/script&gt;",
        "\u{0}<scr\u{0}ipt>alert(1)",
        "\u{202e}tpircs\u{2028}\u{2029}",
    ];
    for (msg_id, text) in (1..).zip(texts) {
        // Slow clients are told of beside this, and hubs may elect another leader meanwhile.
        let commit = Commit::new(msg_id, text);
        eventually("written", Duration::from_secs(60), || visitor.commit(&hub, &commit)).await;
    }
    let named = format!(
        "/index.php?action=ssshout&remoteapp=true&cs=21633478&callback=c&ses={}&passcode={forum}&message=named\
             &your_name=%22%29%3Balert(1)%3B%2F%2F%3Cscript%3E%27&msg_id=99",
        visitor.session()
    );
    raw_http::get(system.cluster.hub_http(1), named.as_bytes()).await?;
    let messages = visitor.messages(&system.hub(2), 100).await?;
    assert_eq!(messages.len(), texts.len() + 1, "{messages:#?}");
    for (_, html) in &messages {
        assert_harmless(html);
    }
    let page = format!(
        "/search-secure.php?uniqueFeedbackId={forum}%22%3E%3Cscript%3Ealert(1)%3C/script%3E\
                            &cssFeedback=%22%3E%3Cscript%3Ealert(2)&server=javascript:alert(3)&clientremoteurl=%22onload=alert(4)"
    );
    let page = raw_http::get(system.cluster.hub_http(1), page.as_bytes()).await?;
    assert_eq!(page.status, Some(200));
    for scripted in ["<script>alert(1)", "<script>alert(2)", "\"onload=", "\"javascript:alert(3)\""] {
        assert!(!page.body.contains(scripted), "the page holds {scripted}");
    }
    Ok(())
}

/// The only handler a message may carry is AtomJump's own link to its author, and its strings must hold.
fn assert_harmless(html: &str) {
    let lower = html.to_lowercase();
    assert!(!lower.contains("<script"), "{html}");
    let tags = lower.split('<').skip(1).map(|rest| rest.split('>').next().unwrap_or_default());
    for tag in tags {
        let words: Vec<&str> =
            tag.split(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '/')).collect();
        let handlers = words.iter().filter(|word| word.starts_with("on") && word.contains('=')).count();
        let author = tag.starts_with("a href='#' onclick='whisper(\"");
        assert_eq!(handlers, usize::from(author), "{html}");
        assert!(!tag.contains("javascript:") || !tag.contains("href=\"javascript:"), "{html}");
    }
    assert!(!lower.contains("href='javascript:") && !lower.contains("src='javascript:"), "{html}");
    assert!(!lower.contains("&lt;script&gt;alert(1)&lt;/script&gt;</script"), "{html}");
}

async fn missing(system: &System) -> Result<()> {
    let hub = system.cluster.hub_http(0);
    let cases: [(&str, &[u16]); 13] = [
        ("/nothing.php", &[404]),
        ("/bck.php?code=1", &[404]),
        ("/copy-image.php", &[404]),
        ("/config/config.json", &[404]),
        ("/../../etc/passwd", &[400, 404]),
        ("/%2e%2e/%2e%2e/etc/passwd", &[400, 404]),
        ("/front/..%2f..%2f..%2fetc/passwd", &[400, 404]),
        ("/front/%00.js", &[400, 404]),
        ("//etc/passwd", &[400, 404]),
        ("/.git/HEAD", &[404]),
        ("/api/api/search-chat.php", &[404]),
        ("/link.php", &[501]),
        ("/upload-photo.php", &[200]),
    ];
    for (target, allowed) in cases {
        let answer =
            assert_status(hub, target, &request(b"GET", target.as_bytes(), "", b""), allowed).await?;
        assert!(!answer.body.contains("root:"), "{target}: {}", answer.body);
    }
    Ok(())
}
