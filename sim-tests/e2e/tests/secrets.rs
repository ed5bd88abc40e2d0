//! Session ids, forum names, people's addresses and passwords, and what lets volunteers join are secrets. They are used here in every
//! way there is, with the processes as talkative as they can be, and then looked for in all logs, metrics, traces and
//! operators' answers, and on the wire between a peer and a hub; and what volunteers may not know, on their disks. That no task tells
//! them a session id, simulations hold (`sessions_are_secret`).

use std::{path::Path, process::Stdio, time::Duration};

use anyhow::{Context, Result};
use loop_local::Who;
use loop_net::join_code::JoinCode;
use loop_proto::{
    credentials::with_join_token,
    ids::ForumKey,
    v1::{self, forum_service_client::ForumServiceClient, peer_service_client::PeerServiceClient},
};
use loop_sim_tests::{
    client::{Commit, Visitor, client, query, sid},
    expect::{ensure, eventually, unique},
    raw_http,
    system::{System, binary},
    wire::Wire,
};
use serde_json::Value;
use tokio::process::Command;
use tonic::Code;

use crate::traces::Collector;

struct Secrets {
    forum: String,
    private_forum: String,
    sessions: Vec<String>,
    token: String,
    /// A join code as people have it, and as hubs are shown it.
    codes: Vec<String>,
    /// Stands in somebody's address and in their password.
    person: String,
}

/// What hashes of passwords begin with.
const HASH: &str = "$argon2id$";

impl Secrets {
    /// What must not be found, with a name that may be shown.
    fn needles(&self) -> Vec<(String, String)> {
        let mut needles = vec![
            ("the join token".to_owned(), self.token.clone()),
            ("somebody's address or password".to_owned(), self.person.clone()),
            ("what a password is compared with".to_owned(), HASH.to_owned()),
        ];
        for (name, forum) in
            [("a forum's name", &self.forum), ("a private forum's name", &self.private_forum)]
        {
            needles.push((name.to_owned(), forum.clone()));
            // Whoever has the hash can check a guessed name against it.
            needles.push((format!("the hash of {name}"), ForumKey::of_name(forum.as_bytes()).to_hex()));
        }
        needles.extend(self.sessions.iter().map(|session| ("a session id".to_owned(), session.clone())));
        needles.extend(self.codes.iter().map(|code| ("a join code".to_owned(), code.clone())));
        needles
    }

    fn assert_not_in(&self, place: &str, text: &str) {
        let lower = text.to_lowercase();
        for (what, secret) in self.needles() {
            let found = lower.lines().find(|line| line.contains(&secret.to_lowercase()));
            assert!(found.is_none(), "{what} is in {place}: {}", found.unwrap_or_default());
        }
    }
}

// Shows fugitive 54.
#[tokio::test(flavor = "multi_thread")]
async fn secrets_reach_no_log_and_no_metric() -> Result<()> {
    let token = unique("tok");
    let (collector, endpoint) = Collector::start().await?;
    let mut system = System::start_with(|config| {
        config.join_token = Some(token.clone());
        let talkative = "info,loop_hub=trace,loop_net=trace,loop_peer=trace,loop_raft_store=trace";
        for variable in ["LOOP_HUB_LOG", "LOOP_PEER_LOG"] {
            config.env.push((variable.to_owned(), talkative.to_owned()));
        }
        config.env.push(("LOOP_HUB_LOG_JSON".to_owned(), "true".to_owned()));
        for variable in ["LOOP_HUB_OTLP_ENDPOINT", "LOOP_PEER_OTLP_ENDPOINT"] {
            config.env.push((variable.to_owned(), endpoint.clone()));
        }
    })
    .await?;
    let (forum, private_forum) = (unique("ajps_secret_"), unique("ajps_private_"));
    let (sessions, codes, person) = (Vec::new(), Vec::new(), unique("kate"));
    let mut secrets = Secrets { forum, private_forum, sessions, token, codes, person };

    converse(&system, &mut secrets).await?;
    provoke(&system, &secrets).await?;
    secrets.codes = invite(&system).await?;
    // A peer that is lost and comes back makes everybody talk about the forum's state.
    let primary = system.replicas(&secrets.forum).await?[0];
    system.cluster.kill(primary).await?;
    converse(&system, &mut secrets).await?;
    nothing_is_said_in_clear(&system, primary, &mut secrets).await?;
    system.cluster.start_all().await?;
    system.cluster.restart(Who::Hub(0)).await?;
    // So far hubs have drafted the writes. Now peers see them, too.
    loop_sim_tests::hubctl::set_drafting(&system, false).await;
    converse(&system, &mut secrets).await?;

    for at in 0..system.cluster.hub_count() {
        let metrics = client(std::time::Duration::from_secs(10));
        let text = metrics.get(format!("{}/metrics", system.ops(at))).send().await?.text().await?;
        assert!(text.contains("# TYPE"), "hub-{} has metrics: {text}", at + 1);
        secrets.assert_not_in(&format!("the metrics of hub-{}", at + 1), &text);
    }
    collector.hears_of_a_write_from_its_hub_to_the_leader_to_a_peer_and_back().await;
    system.cluster.stop_all(|_, _| {}).await;
    let traces = collector.text();
    secrets.assert_not_in("the traces", &traces);
    assert!(!["hello", "gone soon"].iter().any(|text| traces.contains(text)), "a message is in the traces");
    let logs = system.logs()?;
    assert!(
        logs.iter().any(|(_, log)| log.contains("f178")),
        "somebody speaks of the first forum, by its id"
    );
    let (_, log) = logs.iter().find(|(name, _)| name == "hub-3").context("a hub's log")?;
    let is_json = |line: &&str| serde_json::from_str(line).is_ok_and(|line: Value| line["level"].is_string());
    let other = log.lines().take(200).find(|line| !is_json(line));
    assert!(other.is_none(), "programs that gather logs cannot read this: {other:?}");
    // Volunteers may know the forums that they hold, and their own token.
    let of_others = ["somebody's address or password", "what a password is compared with", "a session id"];
    let kept: Vec<_> =
        secrets.needles().into_iter().filter(|(what, _)| of_others.contains(&what.as_str())).collect();
    for at in 0..system.cluster.peer_count() {
        assert_not_below(&system.cluster.data_dir(Who::Peer(at)), &kept).await?;
    }
    let log = system.cluster.member(Who::Hub(0)).log;
    assert_not_below(log.parent().context("logs are in a folder")?, &secrets.needles()).await?;
    system.assert_nobody_fell();
    Ok(())
}

/// Panics if one of them is in a file of this folder. There are megabytes, and `grep` is fast.
async fn assert_not_below(folder: &Path, needles: &[(String, String)]) -> Result<()> {
    let list = tempfile::NamedTempFile::new()?;
    let lines: Vec<&str> = needles.iter().map(|(_, secret)| secret.as_str()).collect();
    std::fs::write(list.path(), lines.join("\n"))?;
    let grep = Command::new("grep")
        .args(["--recursive", "--text", "--ignore-case", "--only-matching", "--max-count=1"])
        .args(["--fixed-strings", "--file"])
        .args([list.path(), folder])
        .env("LC_ALL", "C")
        .output()
        .await?;
    let found = String::from_utf8_lossy(&grep.stdout);
    let is_in = |(_, secret): &&(String, String)| found.to_lowercase().contains(&secret.to_lowercase());
    let what = needles.iter().find(is_in).map_or("something", |(what, _)| what.as_str());
    assert!(found.is_empty(), "{what} is below {}: {found}", folder.display());
    // 0 is "found", 1 is "not found".
    anyhow::ensure!(grep.status.code() == Some(1), "{grep:?}");
    Ok(())
}

/// Has the peer come back over a wire on which somebody listens, while people write in its forums. It has joined before: what it
/// knows its hubs by is in its folder.
async fn nothing_is_said_in_clear(system: &System, peer: Who, secrets: &mut Secrets) -> Result<()> {
    let wire = Wire::to(system.cluster.hub_grpc(0)).await?;
    let mut process = Command::new(binary("loop-peer"))
        .args(["--hub", &wire.addr.to_string(), "--data-dir"])
        .arg(system.cluster.data_dir(peer))
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;
    let forum = secrets.forum.clone();
    let kept = || system.rows(peer, &forum).map(|rows| rows.len()).map_err(|error| format!("{error:#}"));
    let before = kept().map_err(anyhow::Error::msg)?;
    converse(system, secrets).await?;
    eventually("told over the wire what was written", Duration::from_secs(30), || async {
        let now = kept()?;
        ensure(now > before, || format!("{now} rows, as before"))
    })
    .await;
    process.kill().await?;
    let heard = wire.heard();
    assert!(heard.starts_with('\u{16}'), "it begins with a handshake of TLS");
    assert!(!heard.contains("hello"), "a message crosses the wire in clear");
    secrets.assert_not_in("what passes between a peer and a hub", &heard);
    Ok(())
}

/// What honest visitors do.
async fn converse(system: &System, secrets: &mut Secrets) -> Result<()> {
    let hubs = system.hubs();
    for (at, forum) in [&secrets.forum, &secrets.private_forum].into_iter().enumerate() {
        let hub = &hubs[at % hubs.len()];
        let visitor = Visitor::arrive(hub, forum).await?;
        secrets.sessions.push(visitor.session().to_owned());
        let typing = sid(&visitor.type_first_key(hub, 1).await?);
        let commit = Commit { shout_id: typing, ..Commit::new(1, "hello") };
        visitor.commit(&hubs[(at + 1) % hubs.len()], &commit).await?;
        let gone = sid(&visitor.commit(hub, &Commit::new(2, "gone soon")).await?).expect("an id");
        visitor.hide(hub, gone, false).await?;
        let page = query(&[("uniqueFeedbackId", forum.as_str()), ("ses", visitor.session())]);
        let person = &secrets.person;
        let account = format!("email-opt={person}%40example.org&pd=pw{person}&email_modified=false");
        for script in ["search-secure.php", "logged-status.php", "confirm.php", "download.php", "session"] {
            let url = format!("{hub}/{script}?passcode={}&{page}&{account}&callback=c", visitor.forum());
            let answer = client(std::time::Duration::from_secs(10)).get(url).send().await?;
            if let Some(next) = answer.headers().get("loop-session") {
                secrets.sessions.push(next.to_str()?.to_owned());
            }
            answer.bytes().await?;
        }
    }
    converse_by_grpc(&hubs[0], secrets).await
}

/// What programs do.
async fn converse_by_grpc(hub: &str, secrets: &mut Secrets) -> Result<()> {
    fn by<T>(session: &str, message: T) -> Result<tonic::Request<T>> {
        let mut request = tonic::Request::new(message);
        request.metadata_mut().insert("loop-session", session.parse()?);
        Ok(request)
    }
    let mut program = ForumServiceClient::connect(hub.to_owned()).await?;
    let opened = program.open_session(v1::OpenSessionRequest {}).await?.into_inner().session;
    let (email, password) = (format!("{}@example.org", secrets.person), format!("pw{}", secrets.person));
    let log_in = v1::LogInRequest { email, password, ..Default::default() };
    let session = program.log_in(by(&opened, log_in)?).await?.into_inner().session;
    let (forum, text, request_id) = (secrets.forum.clone(), "hello".to_owned(), "1".to_owned());
    let post = v1::PostRequest { forum: forum.clone(), text, request_id, ..Default::default() };
    let id = program.post(by(&session, post.clone())?).await?.into_inner().id;
    assert_eq!(program.post(by(&session, post)?).await?.into_inner().id, id, "sent again it is the same");
    let read = v1::ReadRequest { forum: forum.clone(), limit: 1, before_id: 0 };
    let newest = program.read(by(&session, read)?).await?.into_inner().messages;
    assert!(newest.len() == 1 && newest[0].id == id && newest[0].own, "{newest:?}");
    program.hide(by(&session, v1::HideRequest { forum: forum.clone(), id })?).await?;
    let read = v1::ReadRequest { forum, limit: 100, before_id: id };
    let older = program.read(by(&session, read)?).await?.into_inner().messages;
    assert!(!older.is_empty() && older.iter().all(|message| message.id < id), "{older:?}");
    secrets.sessions.extend([opened, session]);
    Ok(())
}

/// Has a join code made, and shows it to a hub as `loop-peer doctor` does.
async fn invite(system: &System) -> Result<Vec<String>> {
    let made = system.admin()?.invite("ann", Duration::from_secs(3600), 1).await?;
    let code = JoinCode::read(&made.code)?.context("no join code")?;
    let mut hub = PeerServiceClient::connect(format!("http://{}", system.cluster.hub_grpc(0))).await?;
    let shown = with_join_token(v1::JoinRequest::default(), &code.token());
    let refused = hub.join(shown).await.expect_err("nobody joins without a secret");
    assert_eq!(refused.code(), Code::InvalidArgument, "the code is taken: {refused}");
    Ok(vec![code.to_string(), code.token()])
}

/// What goes wrong with secrets in it.
async fn provoke(system: &System, secrets: &Secrets) -> Result<()> {
    let (forum, session) = (&secrets.forum, &secrets.sessions[0]);
    let hub = system.cluster.hub_http(1);
    let targets = [
        format!("/search-chat.php?passcode={forum}&ses={session}&callback=alert(1)"),
        format!("/{forum}.php?ses={session}"),
        format!("/images/{forum}/{session}.jpg"),
        format!("/search-chat.php?passcode={forum}&records=-5&sessionId={session}"),
        format!("/index.php?action=ssshout&passcode={forum}&ses={session}&cs=1&message=x&shout_id={session}"),
        format!("/index.php?action=ssshout&passcode={forum}{}&ses={session}", "x".repeat(20_000)),
        format!("/de.php?passcode={forum}&mid={session}&ses={session}"),
    ];
    for target in &targets {
        raw_http::get(hub, target.as_bytes()).await?;
    }
    let cookie = format!("Cookie: PHPSESSID={session}; ses={session}\r\nContent-Length: 100\r\n");
    let cut_short =
        raw_http::request(b"POST", format!("/index.php?passcode={forum}").as_bytes(), &cookie, b"a=");
    let _cut = tokio::time::timeout(std::time::Duration::from_secs(1), raw_http::send(hub, &cut_short)).await;
    Ok(())
}
