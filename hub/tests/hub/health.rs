//! What a hub tells operators: whether it serves, what is not well, what its metrics mean, how much forums have to do.

use std::{
    collections::BTreeSet,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use clap::Parser;
use loop_hub::{config::Options, environment::Environment as HubEnvironment};
use loop_hubctl::{Args, Environment};
use loop_net::{admin_token::authorized, io::Io};
use loop_proto::{
    import_file::ImportWriter,
    v1::{self, admin_service_client::AdminServiceClient},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{sleep, timeout},
};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};

use crate::lone_hub::{ADMIN_TOKEN, LoneHub, Volunteer, WITHIN, eventually, exchange, hello};

const PEER_SERVICE: &str = "loop.p2p.v1.PeerService";

async fn grpc_health(hub: &LoneHub, service: &str) -> Result<bool, String> {
    let request = HealthCheckRequest { service: service.into() };
    let answer = HealthClient::new(hub.channel()).check(request).await.map_err(|no| no.to_string())?;
    Ok(answer.into_inner().status() == ServingStatus::Serving)
}

async fn grpc_says(hub: &LoneHub, service: &str, serving: bool) {
    eventually(|| async {
        let says = grpc_health(hub, service).await?;
        if says == serving { Ok(()) } else { Err(format!("{service:?} says {says}")) }
    })
    .await;
}

/// The exit code of `hubctl`, and what it prints.
pub async fn ctl(hub: &LoneHub, line: &str) -> (u8, String) {
    let (code, out, _) = ctl_saying(hub, line).await;
    (code, out)
}

/// The same with what is said when it fails.
pub async fn ctl_saying(hub: &LoneHub, line: &str) -> (u8, String, String) {
    let grpc = hub.grpc.to_string();
    let args = Args::parse_from(
        ["hubctl", "--hub", &grpc, "--admin-token", ADMIN_TOKEN].into_iter().chain(line.split(' ')),
    );
    let mut out = Vec::new();
    let env = Environment {
        now_ms: 0,
        input: std::io::empty(),
        asks: false,
        out: &mut out,
        err: std::io::sink(),
        terminal: None,
    };
    let failed = loop_hubctl::run(&args, env).await.err();
    let code = failed.as_ref().map_or(0, |error| error.exit_code());
    let said = failed.map(|error| error.to_string()).unwrap_or_default();
    (code, String::from_utf8(out).unwrap(), said)
}

/// Opens this many forums; their ids.
async fn open(hub: &LoneHub, forums: u32) -> Vec<u32> {
    for number in 0..forums {
        hub.post(&format!("ajps_health_{number}"), 1);
    }
    let admin = hub.admin();
    eventually(|| async {
        let (opened, _) = admin.forums(None, 1000).await.map_err(|no| no.to_string())?;
        let ids: Vec<u32> = opened.iter().map(|forum| forum.forum_id).collect();
        if ids.len() == forums as usize { Ok(ids) } else { Err(format!("{ids:?}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_is_ready_while_a_peer_is_connected_and_peers_may_come_before_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let told = eventually(|| async {
        let (status, told) = hub.ask("/readyz").await;
        if status == 503 && told.contains("no peer has joined yet") { Ok(told) } else { Err(told) }
    })
    .await;
    assert!(told.starts_with("not ready:\n- "), "{told}");
    grpc_says(&hub, PEER_SERVICE, true).await;
    grpc_says(&hub, "", false).await;
    let (code, status) = ctl(&hub, "status").await;
    assert_eq!(code, 5, "{status}");
    assert!(status.contains("NOT SERVING:") && status.contains("h1 leads"), "{status}");

    let volunteer = Volunteer::join(&hub, "attic").await;
    assert_eq!(hub.told(200).await, "ready\n");
    assert_eq!(hub.get("/readyz").await, (200, "ready\n".into()));
    grpc_says(&hub, "", true).await;
    let (code, status) = ctl(&hub, "status").await;
    assert_eq!((code, status.contains("all is well")), (0, true), "{status}");

    drop(volunteer);
    let told = hub.told(503).await;
    assert!(told.contains("the only peer is not connected"), "{told}");
    assert_eq!(
        hub.get("/readyz").await,
        (503, "not ready\n".into()),
        "who reaches browsers' port is told no more"
    );
    assert_eq!((hub.get("/check-status.php").await.0, hub.get("/metrics").await.0), (503, 404));
    grpc_says(&hub, "", false).await;
    grpc_says(&hub, PEER_SERVICE, true).await;
    hub.stop().await;
}

/// Hubs waited for a peer, and hubctl for the hubs, without a word.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_imported_or_restored_before_a_peer_has_joined_and_that_is_said() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(&folder.path().join("hub")).await;
    let file = folder.path().join("moving.loop");
    std::fs::write(&file, ImportWriter::new(Vec::new()).unwrap().end().unwrap()).unwrap();
    for line in [format!("import {}", file.display()), "restore backup".to_owned()] {
        assert_eq!(ctl(&hub, &line).await.0, 7, "{line}");
    }
    hub.stop().await;
}

/// What operators' port answers to a browser: status, headers and body.
async fn browse(hub: &LoneHub, line: &str, header: &str, form: &str) -> String {
    let (host, length) = (hub.ops, form.len());
    let head =
        format!("{line} HTTP/1.1\r\nHost: {host}\r\n{header}Content-Length: {length}\r\nConnection: close");
    exchange(hub.ops, &format!("{head}\r\n\r\n{form}")).await.unwrap()
}

/// Reads what a page that stays open is told, until these words are among it.
async fn hears(page: &mut TcpStream, words: &str) {
    let mut told = Vec::<u8>::new();
    let heard = async {
        while !String::from_utf8_lossy(&told).contains(words) {
            let more = page.read_buf(&mut told).await.unwrap();
            assert!(more > 0, "it has ended, and {words} is not in {}", String::from_utf8_lossy(&told));
        }
    };
    timeout(WITHIN, heard).await.expect(words);
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_see_all_in_a_browser_once_they_have_shown_the_token() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let attic = Volunteer::join(&hub, "<b>attic").await;
    for path in ["/", "/script.js", "/api/summary", "/api/live", "/api/forums", "/nothing"] {
        let told = browse(&hub, &format!("GET {path}"), "", "").await;
        assert!(told.starts_with("HTTP/1.1 401 ") && !told.contains("attic"), "{path}: {told}");
    }
    let guessed = browse(&hub, "POST /login", "", "token=0123456789-operatorz").await;
    assert!(guessed.starts_with("HTTP/1.1 401 ") && !guessed.contains("set-cookie"), "{guessed}");
    // No other site's page uses up the tries of this machine.
    for guess in 0..12 {
        let elsewhere = "Sec-Fetch-Site: cross-site\r\n";
        let told = browse(&hub, "POST /login", elsewhere, &format!("token=a-guess-{guess}")).await;
        assert!(told.starts_with("HTTP/1.1 403 "), "{told}");
    }

    let entered = browse(&hub, "POST /login", "", &format!("token={ADMIN_TOKEN}")).await;
    let cookie = entered.lines().find_map(|line| line.strip_prefix("set-cookie: ")).expect("a session");
    assert!(cookie.contains("; HttpOnly; SameSite=Lax") && !cookie.contains(ADMIN_TOKEN), "{cookie}");
    let session = format!("Cookie: {}\r\n", cookie.split(';').next().unwrap());
    let page = browse(&hub, "GET /", &session, "").await;
    for part in ["default-src 'none'; script-src 'self'", "frame-ancestors 'none'", "<table id=\"peers\""] {
        assert!(page.contains(part), "{part} in {page}");
    }
    let summary = eventually(|| async {
        let told = browse(&hub, "GET /api/summary", &session, "").await;
        let json = told.split_once("\r\n\r\n").map(|(_, body)| body).unwrap_or_default();
        let summary: serde_json::Value = serde_json::from_str(json).map_err(|no| format!("{no}: {told}"))?;
        if summary["peers"][0]["connected_to_hub"] == 1 { Ok(summary) } else { Err(told) }
    })
    .await;
    assert_eq!(
        (&summary["peers"][0]["name"], &summary["hubs"][0]["role"]),
        (&"<b>attic".into(), &"leader".into())
    );
    // Programs show the token as hubctl does.
    let forums =
        browse(&hub, "GET /api/forums", &format!("Authorization: Bearer {ADMIN_TOKEN}\r\n"), "").await;
    assert!(forums.ends_with("{\"forums\":[],\"more\":false}"), "{forums}");
    // What is ordered on the page, by whom, and by no page of another site.
    let json = "Content-Type: application/json\r\n";
    let by_form = "Content-Type: text/plain\r\n";
    let pause = format!(r#"{{"peer":{},"state":"paused"}}"#, attic.id);
    for (headers, status) in [(json.to_owned(), "401"), (format!("{session}{by_form}"), "400")] {
        let refused = browse(&hub, "POST /api/peer", &headers, &pause).await;
        assert!(refused.starts_with(&format!("HTTP/1.1 {status} ")), "{refused}");
    }
    let mut open_page = TcpStream::connect(hub.ops).await.unwrap();
    let asked = format!("GET /api/live HTTP/1.1\r\nHost: {}\r\n{session}\r\n", hub.ops);
    open_page.write_all(asked.as_bytes()).await.unwrap();
    hears(&mut open_page, "\"state\":\"active\"").await;
    let ordered = format!("{session}{json}");
    let paused = browse(&hub, "POST /api/peer", &ordered, &pause).await;
    assert!(paused.ends_with("{\"taken\":1}"), "{paused}");
    hears(&mut open_page, "\"state\":\"paused\"").await;
    let told = browse(&hub, "GET /api/summary", &session, "").await;
    assert!(told.contains("\"state\":\"paused\""), "{told}");
    let nobody = browse(&hub, "POST /api/peer", &ordered, r#"{"peer":99,"state":"paused"}"#).await;
    assert!(nobody.starts_with("HTTP/1.1 404 ") && nobody.contains("no peer p99"), "{nobody}");
    for (path, order) in
        [("/api/move", r#"{"forum":4000000,"from":1,"to":2}"#), ("/api/reverse", r#"{"forum":4000000}"#)]
    {
        let unknown = browse(&hub, &format!("POST {path}"), &ordered, order).await;
        assert!(unknown.starts_with("HTTP/1.1 404 ") && unknown.contains("f4000000"), "{path}: {unknown}");
    }
    let (name, _) = cookie.split_once('=').unwrap();
    let left = browse(&hub, "POST /logout", &session, "").await;
    assert!(left.contains(&format!("set-cookie: {name}=; Max-Age=0;")), "{left}");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_short_of_disk_space_refuses_what_is_new_and_says_so_until_there_is_room() {
    let folder = tempfile::tempdir().unwrap();
    let free = Arc::new(AtomicU64::new(100 << 20));
    let left = free.clone();
    let env = HubEnvironment::new(Io::system())
        .with_free_bytes(Arc::new(move |_: &Path| Ok(left.load(Ordering::Relaxed))));
    let hub = LoneHub::start_in(folder.path(), env).await;
    let _attic = Volunteer::join(&hub, "attic").await;
    eventually(|| async {
        let (status, told) = hub.ask("/readyz").await;
        let is_all = told.matches("\n- ").count() == 1;
        if status == 503 && is_all && told.contains("its disk has 100 MiB left") { Ok(()) } else { Err(told) }
    })
    .await;
    let (status, said) = hub.get(&hello("ajps_full", 1)).await;
    assert!(status == 503 && said.contains("too little disk space"), "{status} {said}");
    assert_eq!(hub.get("/search-chat.php?passcode=ajps_full&callback=jQuery1_1").await.0, 200);
    let (code, status) = ctl(&hub, "status").await;
    assert!(code == 5 && status.contains("100.0 MiB"), "{status}");
    free.store(1 << 40, Ordering::Relaxed);
    assert_eq!(hub.told(200).await, "ready\n");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forums_with_too_few_live_copies_are_told_listed_and_counted() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let (attic, shed) = (Volunteer::join(&hub, "attic").await, Volunteer::join(&hub, "garden shed").await);
    let opened = open(&hub, 5).await;

    // Each has two of the three copies that are wanted. They were opened one after another, so they are reported one after another.
    let told = eventually(|| async {
        let (status, told) = hub.ask("/readyz").await;
        if status == 200 && told.contains("5 of 5 forums") { Ok(told) } else { Err(told) }
    })
    .await;
    assert!(told.contains("fewer live copies than wanted for more than 1 s"), "{told}");
    let (code, status) = ctl(&hub, "status").await;
    assert_eq!(code, 8, "nobody is harmed: {status}");

    // A page each.
    let mut listed = Vec::new();
    loop {
        let after = listed.last().copied().unwrap_or(0);
        let request = v1::ListForumsRequest { after, limit: 1, unhealthy: true, ..Default::default() };
        let request = authorized(tonic::Request::new(request), Some(&ADMIN_TOKEN.to_owned().into()));
        let page = AdminServiceClient::new(hub.channel()).list_forums(request).await.unwrap().into_inner();
        assert_eq!(page.forums.len(), 1);
        let live: BTreeSet<u32> = page.forums[0].live.iter().copied().collect();
        assert_eq!(live, [attic.id, shed.id].into(), "{page:?}");
        assert!(page.forums[0].below_for_ms.is_some_and(|ms| ms > 1000), "{page:?}");
        listed.push(page.forums[0].forum_id);
        if !page.more {
            break;
        }
    }
    assert_eq!(listed, opened);
    let enough = format!("forum replicas f{} 2", opened[1]);
    assert_eq!(ctl(&hub, &enough).await.0, 0);
    let (_, table) = ctl(&hub, "forums --unhealthy").await;
    assert!(
        !table.contains(&format!("f{} ", opened[1])) && table.contains(&format!("f{} ", opened[2])),
        "{table}"
    );

    // Nobody else is there to take a third copy.
    eventually(|| async {
        let (_, shown) = ctl(&hub, &format!("forum show f{}", opened[0])).await;
        if shown.contains("blocked ") && shown.contains("garden shed") { Ok(()) } else { Err(shown) }
    })
    .await;

    drop(shed);
    let last = eventually(|| async {
        let (status, told) = hub.ask("/readyz").await;
        if status == 200 && told.contains("5 of 5 forums") && told.contains("one live copy left") {
            Ok(told)
        } else {
            Err(told)
        }
    })
    .await;
    assert!(last.contains(&format!("on p{} \"attic\"", attic.id)), "{last}");
    assert_eq!(ctl(&hub, "status").await.0, 5);
    let peers = hub.admin().peers().await.unwrap();
    let away: Vec<bool> = peers.iter().map(|peer| peer.away_ms.is_some()).collect();
    assert_eq!(away, [false, true], "{peers:?}");
    let (_, shown) = ctl(&hub, &format!("forum show f{}", opened[0])).await;
    assert!(shown.contains("1 live, 3 wanted: too few for") && shown.contains("not live  p"), "{shown}");

    drop(attic);
    let told = hub.told(503).await;
    assert!(told.contains("none of the 2 peers is connected"), "{told}");
    let told = eventually(|| async {
        let (_, told) = hub.ask("/readyz").await;
        if told.contains("no live copy") { Ok(told) } else { Err(told) }
    })
    .await;
    assert!(told.contains("\"attic\" or p") && told.contains("\"garden shed\" is back"), "{told}");
    let lines = [
        "loop_forums{live=\"0\"} 5",
        "loop_ready 0",
        "loop_quorum 1",
        "loop_peers_connected 0",
        "loop_peers 2",
    ];
    eventually(|| async {
        let (_, metrics) = hub.ask("/metrics").await;
        let missing = lines.iter().find(|line| !metrics.lines().any(|has| has == **line));
        missing.map_or(Ok(()), |line| Err(format!("{line} in {metrics}")))
    })
    .await;
    let (code, status) = ctl(&hub, "status --json").await;
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert_eq!((code, &status["health"]["forums_without_live_copy"]), (5, &5.into()));
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_see_what_is_busy_and_have_done_what_hubs_leave_to_them() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options { balance: Some(false), ..Options::default() };
    let hub = LoneHub::start_with(options, folder.path(), HubEnvironment::new(Io::system())).await;
    let _attic = Volunteer::join(&hub, "attic").await;
    let forum = open(&hub, 1).await[0];
    let admin = hub.admin();
    eventually(|| async {
        let busiest = admin.busiest_forums(9).await.map_err(|no| no.to_string())?;
        if busiest.iter().any(|busy| busy.forum_id == forum) { Ok(()) } else { Err(format!("{busiest:?}")) }
    })
    .await;

    // Its only copy is to be doubled, now that there is somebody else.
    let shed = Volunteer::join(&hub, "garden shed").await;
    eventually(|| async {
        let (_, plan) = ctl(&hub, "plan").await;
        if plan.contains("`hubctl plan --carry-out`") { Ok(()) } else { Err(plan) }
    })
    .await;
    assert!(admin.invitations(false, 9).await.unwrap().is_empty(), "nobody has said so");
    let (code, done) = ctl(&hub, "plan --carry-out --yes --json").await;
    let done: serde_json::Value = serde_json::from_str(&done).unwrap();
    assert_eq!((code, &done["due"], &done["taken"]), (0, &1.into(), &1.into()));
    let invited = admin.invitations(false, 9).await.unwrap();
    let invited: Vec<(u32, u32)> = invited.iter().map(|info| (info.forum_id, info.target)).collect();
    assert_eq!(invited, [(forum, shed.id)]);
    // The plan in force may be a moment old.
    let (code, again) = ctl(&hub, "plan --carry-out --yes --json").await;
    assert!(code == 0 && again.contains("\"taken\": 0"), "{again}");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_metric_says_what_it_means() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let _attic = Volunteer::join(&hub, "attic").await;
    hub.told(200).await;
    open(&hub, 1).await;
    // How long answers take is known once there was one.
    hub.get("/readyz").await;
    eventually(|| async {
        let (_, text) = hub.ask("/metrics").await;
        let word = |line: &str, at| line.split([' ', '{']).nth(at).unwrap_or_default().to_owned();
        let helped: BTreeSet<String> =
            text.lines().filter(|line| line.starts_with("# HELP ")).map(|line| word(line, 2)).collect();
        let typed: BTreeSet<String> =
            text.lines().filter(|line| line.starts_with("# TYPE ")).map(|line| word(line, 2)).collect();
        assert_eq!(helped, typed, "{text}");
        for line in text.lines().filter(|line| !line.starts_with('#') && !line.is_empty()) {
            let name = word(line, 0);
            let is_helped = ["", "_sum", "_count", "_bucket"]
                .iter()
                .any(|end| name.strip_suffix(end).is_some_and(|name| helped.contains(name)));
            assert!(is_helped, "{line}");
        }
        // Measured a moment later.
        asked_in_vain(&text).map_or(Ok(()), |lacks| Err(format!("operators ask for {lacks}: {text}")))
    })
    .await;
    hub.stop().await;
}

/// The first thing that alerts or the board ask for and a hub has not told.
fn asked_in_vain(told: &str) -> Option<String> {
    // In JSON there is a backslash before each quotation mark.
    let board = include_str!("../../monitoring/board.json").replace("\\\"", "\"");
    let alerts = selectors(include_str!("../../monitoring/alerts.yml"));
    alerts.into_iter().chain(selectors(&board)).find_map(|(name, labels)| {
        let is_of_it = |line: &&str| line.split(['{', ' ']).next() == Some(name.as_str());
        let series: Vec<&str> = told.lines().filter(is_of_it).collect();
        // What is counted is there once it has happened, and not with every value then.
        let is_counted = name.ends_with("_total");
        if series.is_empty() {
            return (!is_counted).then_some(name);
        }
        let has_any_value = is_counted || name.ends_with("_bucket");
        let mut asked = labels.iter().map(|(label, value)| match has_any_value {
            true => format!("{label}=\""),
            false => format!("{label}=\"{value}\""),
        });
        let lacks = asked.find(|asked| !series.iter().any(|line| line.contains(asked)))?;
        Some(format!("{name} with {lacks}"))
    })
}

/// The metrics that queries ask for, each with its labels and the values that they may have.
fn selectors(queries: &str) -> Vec<(String, Vec<(String, String)>)> {
    let selector = |(at, _): (usize, &str)| {
        let rest = &queries[at..];
        let end = rest.find(|c: char| !c.is_ascii_lowercase() && c != '_').unwrap_or(rest.len());
        let labels = rest[end..].strip_prefix('{').and_then(|rest| Some(rest.split_once('}')?.0));
        let labels = labels.unwrap_or_default().split(',').filter_map(|label| label.trim().split_once('='));
        let values = |(label, values): (&str, &str)| {
            let values = values.trim_start_matches('~').trim_matches('"').to_owned();
            let label = label.trim_end_matches('!').to_owned();
            values.split('|').map(|value| (label.clone(), value.to_owned())).collect::<Vec<_>>()
        };
        (rest[..end].to_owned(), labels.flat_map(values).collect())
    };
    queries.match_indices("loop_").map(selector).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_writes_too_much_is_held_back_and_operators_see_whom_without_their_session() {
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    assert!(ctl(&hub, "limits").await.1.contains("limits nobody now"));
    let mut statuses = Vec::new();
    for number in 0..30 {
        let message = format!(
            "/index.php?action=ssshout&passcode=flooded&ses=eve-and-her-program&cs=21633478&typing=off&msg_id={number}\
             &message=hello"
        );
        statuses.push(hub.get(&message).await.0);
    }
    assert!(!statuses[..10].contains(&429) && statuses.contains(&429), "{statuses:?}");
    let (code, told) = ctl(&hub, "limits").await;
    assert!(code == 0 && told.contains("session-messages-per-min"), "{told}");
    assert!(told.contains("session eve") && !told.contains("eve-and-her"), "{told}");
    hub.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_what_was_sent_before_is_no_traffic() {
    const SENT: u32 = 60;
    let folder = tempfile::tempdir().unwrap();
    let hub = LoneHub::start(folder.path()).await;
    let attic = Volunteer::join(&hub, "attic").await;
    hub.told(200).await;
    (1..=SENT).for_each(|number| hub.post("ajps_health_rates", number));
    let sent = |forums: Vec<v1::ForumInfo>| {
        forums
            .into_iter()
            .find(|forum| forum.tasks_appended == u64::from(SENT))
            .ok_or("not all yet".to_owned())
    };
    let admin = hub.admin();
    let busy = eventually(|| async {
        let forum = sent(admin.forums(None, 10).await.map_err(|no| no.to_string())?.0)?;
        if forum.tasks_per_minute > 0 { Ok(forum) } else { Err("no rate yet".to_owned()) }
    })
    .await;
    println!("{} tasks a minute while they were sent", busy.tasks_per_minute);
    drop(attic);
    hub.stop().await;

    let hub = LoneHub::start(folder.path()).await;
    let admin = hub.admin();
    eventually(|| async { sent(admin.forums(None, 10).await.map_err(|no| no.to_string())?.0) }).await;
    // A rate that began with a burst would be seen for more than ten seconds.
    for _ in 0..8 {
        let forum = sent(admin.forums(None, 10).await.unwrap().0).unwrap();
        assert_eq!(forum.tasks_per_minute, 0, "nobody has sent anything since");
        sleep(Duration::from_millis(200)).await;
    }
    hub.stop().await;
}
