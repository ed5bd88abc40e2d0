//! What an operator has in hand: `hubctl`, as a binary, and what hubs let it do.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result};
use loop_local::Who;
use loop_sim_tests::{
    client::{Commit, Visitor, client, query},
    described::Described,
    expect::{ensure, eventually, unique},
    hubctl::{done, hubctl, hubctl_showing},
    operator,
    stories::tell,
    system::{ADMIN_TOKEN, System, binary},
};
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::group_secret::a_stranger_on_the_grpc_port_can_neither_propose_nor_append_nor_vote;

/// Told in a system of which all is well.
pub async fn hubctl_shows_a_running_system(system: &System) -> Result<()> {
    let forum = unique("ajps_operator_");
    let visitor = Visitor::open(&system.hub(0), &forum).await?;
    visitor.commit(&system.hub(1), &Commit::new(1, "hello")).await?;
    let hub = system.cluster.hub_ops(2).to_string();
    let id = format!("f{}", system.forum(&forum).await?.forum_id);
    let described = Described::read(include_str!("../../../hub/ctl/answers.schema.json"));

    for question in [
        vec!["status"],
        vec!["top"],
        vec!["events"],
        vec!["peers"],
        vec!["peer", "list"],
        vec!["peer", "show", "peer-1"],
        vec!["hub", "list"],
        vec!["forum", "list", "--limit", "5"],
        vec!["invite", "list"],
        vec!["evidence"],
        vec!["bounds", "show"],
        vec!["clock", "show"],
        vec!["config", "show"],
        vec!["check"],
        vec!["static", "list"],
        vec!["realtime", "users"],
        vec!["realtime", "connections"],
        vec!["projection", "status"],
        vec!["forums"],
        vec!["forum", "show", "--name", &forum],
        vec!["tasks"],
        vec!["ids"],
        vec!["accounts", "list"],
        vec!["limits"],
        vec!["invitations"],
        vec!["migrations"],
        vec!["plan"],
        vec!["verify", &id],
        vec!["doctor"],
    ] {
        let table = hubctl(&[&["--hub", &hub], question.as_slice()].concat()).await?;
        assert_eq!(table.code, Some(0), "{question:?}: {}", table.err);
        assert!(!table.out.trim().is_empty() && table.err.is_empty(), "{question:?}: {}", table.err);
        let json = hubctl(&[&["--hub", &hub, "--json"], question.as_slice()].concat()).await?;
        let value: Value = serde_json::from_str(&json.out).with_context(|| json.out.clone())?;
        // Its first words are the question's name there.
        let of_words = |words: usize| described.0["$defs"].get(question.get(..words)?.join(" "));
        let schema = of_words(2).or_else(|| of_words(1));
        let faults =
            described.faults(schema.with_context(|| format!("{question:?} is not described"))?, &value);
        assert_eq!(faults, [""; 0], "{question:?}: {value:#}");
        for text in [&table.out, &json.out] {
            assert!(!text.contains(&forum), "{question:?} shows the forum's name");
        }
        println!("hubctl {}\n{}", question[0], table.out);
    }
    Ok(())
}

/// Of each address that can be asked by GET, with the parameters that are given there as examples.
pub async fn hubs_answer_programs_as_it_is_described(system: &System) -> Result<()> {
    let described = Described::read(include_str!("../../../hub/edge/openapi.json"));
    let visitor = Visitor::open(&system.hub(0), "my-site").await?;
    visitor.commit(&system.hub(0), &Commit::new(1, "tea time")).await?;
    for (path, place) in described.0["paths"].as_object().context("no paths")? {
        let asked = &place["get"];
        let kinds = asked["responses"]["200"]["content"].as_object();
        // What goes on for ever is told elsewhere.
        let Some((_, answer)) =
            kinds.and_then(|kinds| kinds.iter().find(|(kind, _)| *kind != "text/event-stream"))
        else {
            continue;
        };
        let given = asked["parameters"].as_array().into_iter().flatten();
        let given = given.filter_map(|given| Some((given["name"].as_str()?, given["example"].as_str()?)));
        let server = if place["servers"].is_null() { system.hub(0) } else { system.ops(0) };
        let url = format!("{server}{path}?{}", query(&given.collect::<Vec<_>>()));
        let request = client(Duration::from_secs(10)).get(url).header("accept", "application/json");
        let told = request.bearer_auth(ADMIN_TOKEN).send().await?.text().await?;
        let told: Value = serde_json::from_str(&told).with_context(|| format!("{path}: {told}"))?;
        assert_eq!(described.faults(&answer["schema"], &told), [""; 0], "{path}: {told:#}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_hub_says_what_to_do_knows_peers_by_name_and_believes_no_stranger() -> Result<()> {
    let mut system = System::start_with(|config| {
        (config.hubs, config.peers) = (1, 2);
        config.hub_args.push("--log-json".to_owned());
    })
    .await?;
    tell("hubctl says what to do when it cannot answer", says_what_to_do(&system)).await;
    tell("a backup without forums is restored", a_backup_without_forums_is_restored(&system)).await;
    tell("peers are named by what their owners called them", peers_are_named(&system)).await;
    let stranger = a_stranger_on_the_grpc_port_can_neither_propose_nor_append_nor_vote(&system);
    tell("a stranger can neither propose nor append nor vote", stranger).await;
    each_line_of_the_log_is_an_object(&system)?;
    system.assert_nobody_fell();
    Ok(())
}

#[tokio::test]
async fn a_malformed_environment_keeps_nobody_from_completions_and_manual_pages() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let manual = folder.path().to_str().context("a path")?;
    for (name, value) in [
        ("LOOP_HUBCTL_HUB", "nowhere"),
        ("LOOP_HUBCTL_ADMIN_TOKEN", "short"),
        ("LOOP_HUBCTL_INSECURE_PLAINTEXT", "perhaps"),
    ] {
        for (line, code) in [(["ids", "--json"], 2), (["completions", "bash"], 0), (["man-pages", manual], 0)]
        {
            let said = Command::new(binary("hubctl")).args(line).env(name, value).output().await?;
            assert_eq!(said.status.code(), Some(code), "{name}, {line:?}: {said:?}");
        }
    }
    Ok(())
}

/// As `--log-json` has it, for programs that gather logs.
fn each_line_of_the_log_is_an_object(system: &System) -> Result<()> {
    let logs = system.logs()?;
    let (_, log) = logs.iter().find(|(name, _)| name == "hub-1").context("a hub's log")?;
    // The last line may be on its way.
    let (whole, _) = log.rsplit_once('\n').context("a line")?;
    for line in whole.lines() {
        let read: Value = serde_json::from_str(line).with_context(|| line.to_owned())?;
        anyhow::ensure!(read["level"].is_string() && read["timestamp"].is_string(), "{line}");
    }
    Ok(())
}

async fn says_what_to_do(system: &System) -> Result<()> {
    let hub = system.cluster.hub_ops(0).to_string();
    let unknown = hubctl(&["--hub", &hub, "forum", "show", "f4000000"]).await?;
    assert_eq!(unknown.code, Some(4), "{}", unknown.err);
    let nobody = hubctl(&["--hub", "127.0.0.1:1", "status"]).await?;
    assert_eq!(nobody.code, Some(3), "{}", nobody.err);
    assert!(nobody.err.contains("127.0.0.1:1") && nobody.err.contains("make run"), "{}", nobody.err);
    let wrong = hubctl(&["forum", "show", "0"]).await?;
    assert_eq!(wrong.code, Some(2), "{}", wrong.err);
    let usage = hubctl(&["peer", "drain"]).await?;
    assert!(
        usage.err.contains("hubctl peer drain <PEER>"),
        "the token comes from the environment: {}",
        usage.err
    );
    let second = hubctl(&["--hub", "127.0.0.1:1", "--hub", &hub, "ids"]).await?;
    assert_eq!(second.code, Some(0), "the second hub answers: {}", second.err);
    let doctor = hubctl(&["--hub", "127.0.0.1:1", "--hub", &hub, "doctor"]).await?;
    assert!(doctor.code == Some(5) && doctor.out.contains("h1 answers"), "{doctor:?}");
    assert!(doctor.out.contains("WRONG  hub 127.0.0.1:1, connection:"), "{doctor:?}");
    let scheme = hubctl(&["--hub", &format!("http://{hub}"), "ids"]).await?;
    assert_eq!(scheme.code, Some(0), "{}", scheme.err);
    let http = hubctl(&["--hub", &system.cluster.hub_http(0).to_string(), "ids"]).await?;
    assert_eq!(http.code, Some(3), "{}", http.err);
    assert!(http.err.contains("a hub's HTTP port") && http.err.contains("--ops-listen"), "{}", http.err);

    for (question, code, word) in [
        (vec!["forums", "--peer", "p9"], 4, "not-found"),
        (vec!["forums", "--peer", "attic"], 4, "not-found"),
        (vec!["tasks", "--forum", "f4000000"], 4, "not-found"),
        (vec!["forum", "tail", "f4000000"], 4, "not-found"),
        (vec!["forum", "post", "f4000000", "hello"], 4, "not-found"),
        (vec!["peer", "show", "p99"], 4, "not-found"),
        (vec!["peer", "drain", "p99"], 4, "not-found"),
        (vec!["hub", "remove", "h9"], 4, "not-found"),
        (vec!["hub", "remove", "h1"], 2, "usage"),
        (vec!["no-such-question"], 2, "usage"),
    ] {
        let said = hubctl(&[&["--json", "--hub", &hub], question.as_slice()].concat()).await?;
        assert_eq!(said.code, Some(code), "{question:?}: {}", said.err);
        let error: Value = serde_json::from_str(&said.err).with_context(|| said.err.clone())?;
        assert_eq!(error["error"]["code"], word, "{question:?}: {error}");
        assert!(said.out.is_empty(), "{question:?}: {}", said.out);
    }
    Ok(())
}

/// Told before anybody has opened one.
async fn a_backup_without_forums_is_restored(system: &System) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let backup = folder.path().join("backup").display().to_string();
    let kept = done(system, 0, &format!("backup {backup}")).await?;
    assert_eq!(kept["forums"], Value::Array(Vec::new()), "{kept:#}");
    let told = done(system, 0, &format!("restore {backup} --drill")).await?;
    assert_eq!(
        (&told["imported"]["forums"], &told["compared"]["forums"]),
        (&0.into(), &0.into()),
        "{told:#}"
    );
    Ok(())
}

async fn peers_are_named(system: &System) -> Result<()> {
    let visitor = Visitor::open(&system.hub(0), &unique("ajps_names_")).await?;
    visitor.commit(&system.hub(0), &Commit::new(1, "hello")).await?;
    let hub = system.cluster.hub_ops(0).to_string();
    let id = operator::peer_id(system, Who::Peer(1)).await?;
    let held = done(system, 0, "forums --peer peer-2").await?;
    assert_eq!(held["forums"].as_array().map(Vec::len), Some(1));
    assert_eq!(held["peer_names"][id.to_string()], "peer-2");
    let shown = done(system, 0, "peer show peer-2").await?;
    assert_eq!(
        (&shown["peer"], &shown["stored"]["forums"][0]["forum"]),
        (&id.into(), &held["forums"][0]["forum"])
    );
    let paused = done(system, 0, "peer pause peer-2").await?;
    assert_eq!((&paused["peer"], &paused["state"]), (&id.into(), &"paused".into()));
    let drained = hubctl(&["--hub", &hub, "peer", "drain", "peer-2", "--watch", "--wait", "3"]).await?;
    assert_eq!(drained.code, Some(6), "it has nowhere to go: {}", drained.err);
    assert!(drained.out.contains(&format!("p{id} peer-2: 1 of 1 forums still to move")), "{}", drained.out);
    assert!(drained.err.contains("peer resume peer-2"), "{}", drained.err);

    // A second machine that was given the same name. Whose it is says the code by which it joins.
    let folder = tempfile::tempdir()?;
    let invited = done(system, 0, "invite --owner ann").await?;
    let code = invited["join_code"].as_str().context("no join code")?;
    let joining = |data: &str| {
        let mut peer = Command::new(binary("loop-peer"));
        peer.args(["--name", "peer-2", "--owner", "bob", "--data-dir"]).arg(folder.path().join(data));
        peer.env("LOOP_PEER_JOIN_TOKEN", code).stdin(Stdio::null()).kill_on_drop(true);
        peer
    };
    let _twin = joining("twin").stderr(Stdio::null()).spawn()?;
    eventually("two peers have the name", Duration::from_secs(30), || async {
        let said = hubctl(&["--hub", &hub, "peer", "resume", "peer-2"]).await.map_err(|e| e.to_string())?;
        let listed = said.err.contains("owner ann") && said.err.contains(&format!("p{id}: no owner named"));
        if said.code == Some(2) && listed { Ok(()) } else { Err(said.err) }
    })
    .await;
    done(system, 0, &format!("peer resume p{id}")).await?;
    let trusted = done(system, 0, &format!("peer trust p{id} --owner cy")).await?;
    assert_eq!((&trusted["peer"], &trusted["owner"]), (&id.into(), &"cy".into()));
    let peers = done(system, 0, "peers").await?;
    let is_named = |peer: &Value| peer["peer"] == id && peer["owner"] == "cy" && peer["by_token"] == false;
    assert!(peers["peers"].as_array().is_some_and(|peers| peers.iter().any(is_named)), "{peers:#}");
    let late = joining("late").output().await?;
    let said = String::from_utf8_lossy(&late.stderr);
    assert!(!late.status.success() && said.contains("this join code was used already"), "{said}");
    let codes = done(system, 0, "invite list").await?;
    let code = &codes["codes"][0];
    assert!(code["state"] == "used" && code["owner"] == "ann" && code["uses"] == 1, "{codes:#}");
    Ok(())
}

/// What hubctl says when a hub will not do what it is asked: the sentence, and the exit code.
async fn refused(hub: &str, line: &str) -> Result<(Option<i32>, String)> {
    let arguments: Vec<&str> = ["--hub", hub].into_iter().chain(line.split(' ')).collect();
    let said = hubctl(&arguments).await?;
    anyhow::ensure!(said.out.is_empty(), "{line}: {}", said.out);
    Ok((said.code, said.err))
}

/// Told in a system of four peers in which nothing moves by itself. One of them is killed.
pub async fn an_operator_moves_a_forum(system: &mut System) -> Result<()> {
    let name = unique("ajps_operator_move_");
    let visitor = Visitor::open(&system.hub(0), &name).await?;
    visitor.commit(&system.hub(1), &Commit::new(1, "hello")).await?;
    let forum = system.forum(&name).await?.forum_id;
    let from = operator::peer_id(system, system.replicas(&name).await?[0]).await?;
    let outsider = operator::outsiders(system, &name).await?[0];
    let to = operator::peer_id(system, outsider).await?;
    let hub = system.cluster.hub_ops(1).to_string();

    for (line, code, words) in [
        (format!("forum move f{forum} --from p{from} --to p{from}"), 1, "is no move"),
        (format!("forum move f{forum} --from p{to} --to p{from}"), 1, "already"),
        (format!("forum move f{forum} --from p{from} --to p99"), 4, "no peer p99"),
        (format!("forum move f4000000 --from p{from} --to p{to}"), 4, "f4000000"),
        (format!("forum reverse f{forum}"), 1, "no completed move"),
        ("forum reverse f4000000".to_owned(), 4, "f4000000"),
        (format!("forum replicas f{forum} 9"), 1, "more than a forum may have"),
        ("forum replicas f4000000 3".to_owned(), 4, "f4000000"),
        ("peer pause p99".to_owned(), 4, "no peer p99"),
        (format!("peer remove p{to}"), 2, "--yes"),
        ("verify f4000000".to_owned(), 4, "f4000000"),
    ] {
        let (exit, said) = refused(&hub, &line).await?;
        assert_eq!(exit, Some(code), "{line}: {said}");
        assert!(said.contains(words), "{line}: {said}");
    }
    done(system, 1, &format!("peer pause p{to}")).await?;
    let (_, said) = refused(&hub, &format!("forum move f{forum} --from p{from} --to p{to}")).await?;
    assert!(said.contains("is paused") && said.contains("peer resume"), "{said}");
    done(system, 1, &format!("peer resume p{to}")).await?;

    let invited = done(system, 1, &format!("forum move f{forum} --from p{from} --to p{to}")).await?;
    let id = invited["invitation"].as_u64().context("a number")?;
    let settled = operator::settled(system, &name, id).await;
    assert_eq!(settled, loop_proto::v1::InvitationStatus::Completed);
    let shown = done(system, 1, &format!("forum show f{forum}")).await?;
    assert_eq!(shown["primary"], to);
    assert_eq!(done(system, 1, &format!("verify f{forum}")).await?["equal"], true);

    let back = done(system, 1, &format!("forum reverse f{forum}")).await?;
    let id = back["invitation"].as_u64().context("a number")?;
    assert_eq!(operator::settled(system, &name, id).await, loop_proto::v1::InvitationStatus::Completed);
    let listed = done(system, 1, "invitations").await?;
    assert_eq!(listed["invitations"][0]["cause"], "reverse");
    assert_eq!(listed["invitations"][1]["cause"], "operator");
    assert!(done(system, 1, "migrations").await?["migrations"].as_array().is_some_and(Vec::is_empty));

    let added = done(system, 1, &format!("forum add f{forum} --to p{to}")).await?;
    let id = added["invitation"].as_u64().context("a number")?;
    assert_eq!(operator::settled(system, &name, id).await, loop_proto::v1::InvitationStatus::Completed);
    let shown = done(system, 1, &format!("forum show f{forum}")).await?;
    assert_eq!(shown["replicas"].as_array().map(Vec::len), Some(4));
    assert_eq!(shown["replicas_wanted"], 4, "an added replica is there to stay");

    system.cluster.kill(outsider).await?;
    eventually("seen as away", Duration::from_secs(20), || async {
        let told = refused_verify(&hub, forum).await.map_err(|error| error.to_string())?;
        let fits = told.0 == Some(6) && told.1.contains("have answered");
        if fits { Ok(()) } else { Err(format!("{told:?}")) }
    })
    .await;
    Ok(())
}

/// What `verify` says on standard error; its table is there all the same.
async fn refused_verify(hub: &str, forum: u32) -> Result<(Option<i32>, String)> {
    let said = hubctl(&["--hub", hub, "verify", &format!("f{forum}")]).await?;
    anyhow::ensure!(said.out.contains("DIGEST"), "{}", said.out);
    Ok((said.code, said.err))
}

/// A hub alone, started by hand.
struct LoneHub {
    /// Killed when this is dropped.
    process: Child,
    grpc: String,
    log: PathBuf,
}

impl LoneHub {
    fn start(id: u64, folder: &Path, more: &[&str]) -> Result<Self> {
        let ports = loop_local::free_ports(3, &[])?;
        let [grpc, http, ops] = [0, 1, 2].map(|at: usize| format!("127.0.0.1:{}", ports[at]));
        let log = folder.join(format!("hub-{id}.log"));
        let process = Command::new(binary("loop-hub"))
            .args(["--node-id", &id.to_string(), "--http-listen", &http, "--grpc-listen", &grpc])
            .args(["--ops-listen", &ops, "--join-token", "volunteers", "--log", "warn"])
            .args(more)
            .arg("--data-dir")
            .arg(folder.join(format!("hub-{id}")))
            .stdin(Stdio::null())
            .stderr(File::create(&log)?)
            .kill_on_drop(true)
            .spawn()?;
        Ok(Self { process, grpc, log })
    }

    /// Waits until it has asked to be let in, and was not.
    async fn is_refused(&self) {
        eventually("refused", Duration::from_secs(30), || async {
            let log = fs::read_to_string(&self.log).map_err(|error| error.to_string())?;
            ensure(log.contains("not in the group yet"), || format!("{}: {log}", self.log.display()))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_that_was_given_no_admin_token_makes_one() -> Result<()> {
    const SECRET: [&str; 2] = ["--group-secret", "0123456789-of-these-hubs"];
    let folder = tempfile::tempdir()?;
    let start = |id, flags: &[&str]| LoneHub::start(id, folder.path(), flags);
    let data_dir = |id: u64| folder.path().join(format!("hub-{id}"));
    let lists_hubs = async |id: u64, count: usize| {
        let dir = data_dir(id).display().to_string();
        eventually("served", Duration::from_secs(60), || async {
            let said = hubctl_showing(None, &["--data-dir", &dir, "--json", "status"]).await?;
            anyhow::ensure!(said.json()?["hubs"].as_array().map(Vec::len) == Some(count), "{said:?}");
            Ok(())
        })
        .await;
    };

    // Hubs with the same group secret have the same token, which the second one needs to join.
    let first = start(1, &[&["--bootstrap"], SECRET.as_slice()].concat())?;
    let _second = start(2, &[&["--join", &first.grpc], SECRET.as_slice()].concat())?;
    let mut alone = start(3, &["--bootstrap"])?;
    for (id, count) in [(1, 2), (2, 2), (3, 1)] {
        lists_hubs(id, count).await;
        let address = fs::read_to_string(data_dir(id).join("ops-address"))?;
        let said = hubctl_showing(None, &["--hub", address.trim(), "accounts", "list"]).await?;
        assert!(said.code == Some(1) && said.err.contains("admin token"), "{said:?}");
    }

    // A hub without any secret starts again, and keeps its token.
    let token = fs::read_to_string(data_dir(3).join("admin-token"))?;
    alone.process.kill().await?;
    let _again = start(3, &["--bootstrap"])?;
    lists_hubs(3, 1).await;
    assert_eq!(fs::read_to_string(data_dir(3).join("admin-token"))?, token);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_with_an_admin_token_serves_those_who_show_it_and_lets_only_such_hubs_in() -> Result<()> {
    const TOKEN: &str = "0123456789-operators-only";
    let folder = tempfile::tempdir()?;
    let first = LoneHub::start(1, folder.path(), &["--bootstrap", "--admin-token", TOKEN])?;
    let status = |token: Option<&'static str>| {
        let arguments = ["--hub".to_owned(), first.grpc.clone(), "--json".into(), "status".into()];
        async move { hubctl_showing(token, &arguments.each_ref().map(String::as_str)).await }
    };
    eventually("served", Duration::from_secs(30), || async {
        let said = status(Some(TOKEN)).await.map_err(|error| error.to_string())?;
        // Without peers not all is well, and it says so.
        if said.code == Some(5) { Ok(()) } else { Err(said.err) }
    })
    .await;
    for token in [None, Some("0123456789-operators-onlx"), Some("0123456789-operators-only-not")] {
        let said = status(token).await?;
        assert_eq!(said.code, Some(1), "{token:?}: {}", said.err);
        assert!(said.err.contains("admin token") && said.out.is_empty(), "{}", said.err);
        assert!(!said.err.contains("0123456789"), "no token is ever printed: {}", said.err);
    }

    let hubs = || async {
        let said = status(Some(TOKEN)).await.map_err(|error| error.to_string())?;
        let value: Value = serde_json::from_str(&said.out).map_err(|error| error.to_string())?;
        Ok::<_, String>(value["hubs"].as_array().map_or(0, Vec::len))
    };
    let stranger = LoneHub::start(2, folder.path(), &["--join", &first.grpc])?;
    let wrong = LoneHub::start(
        3,
        folder.path(),
        &["--join", &first.grpc, "--admin-token", "another-token-entirely"],
    )?;
    // Its admin token is right, but it could not speak with the hub that asks for no group secret.
    let other_group = ["--group-secret", "0123456789-of-other-hubs"];
    let arguments = [&["--join", &first.grpc, "--admin-token", TOKEN], other_group.as_slice()].concat();
    let of_another_group = LoneHub::start(5, folder.path(), &arguments)?;
    let _friend = LoneHub::start(4, folder.path(), &["--join", &first.grpc, "--admin-token", TOKEN])?;
    eventually("joined", Duration::from_secs(60), || async {
        let count = hubs().await?;
        if count >= 2 { Ok(()) } else { Err(format!("{count} hubs")) }
    })
    .await;
    for refused in [&stranger, &wrong, &of_another_group] {
        refused.is_refused().await;
    }
    assert_eq!(hubs().await, Ok(2), "only the hub that belongs to it is in the group");
    Ok(())
}
