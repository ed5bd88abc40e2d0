//! Socket.IO clients of every generation, as npm has them, and Python's, at three hubs: who is there, messages between them, nonsense,
//! storms, and hubs that are killed and return. The story is `realtime/realtime.mjs`; here its orders are carried out.

use std::{path::Path, process::Stdio, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use loop_local::{Who, free_ports};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    hubctl,
    installation::{Installation, PATIENCE},
    stories::tell,
    system::System,
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{Child, Command},
    time::timeout,
};

use crate::programs::{a_bot_answers_each_message_once_and_in_order, python};

/// How long the whole story may take.
const STORY_WITHIN: Duration = Duration::from_secs(360);

/// Starts hubs whose links outlast a stall of some seconds. A link that breaks leaves the messages in flight unconfirmed.
pub async fn start_system() -> Result<System> {
    System::start_with(|config| {
        config.peers = 1;
        config.hub_args.extend(["--peer-heartbeat-ms", "1000"].map(str::to_owned));
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn programs_and_socket_io_clients_go_on_while_hubs_are_killed() -> Result<()> {
    let mut system = start_system().await?;
    let bot = a_bot_answers_each_message_once_and_in_order(&mut system);
    tell("a bot answers each message once and in order although its hub is killed", bot).await;
    system.cluster.start_all().await?;
    let clients = run_story(&mut system, "realtime.mjs");
    tell("clients of every generation see one mesh through three hubs", clients).await;
    system.assert_nobody_fell();
    Ok(())
}

/// Each of two hubs takes the other for a server of node-multi-server-chat, so both directions of that protocol are used.
#[tokio::test(flavor = "multi_thread")]
async fn a_burst_through_a_mesh_arrives_in_order_or_is_refused() -> Result<()> {
    let ports = free_ports(2, &[])?;
    let mut hubs = [Installation::hub()?, Installation::hub()?];
    let mut operators = Vec::new();
    for (at, hub) in hubs.iter_mut().enumerate() {
        let own = format!("--node-id {} --mesh-listen 127.0.0.1:{}", at + 1, ports[at]);
        let other = format!("--mesh-peer server-{}=http://127.0.0.1:{}", 2 - at, ports[1 - at]);
        hub.start(&format!("--join-token volunteers {own} {other}"))?;
        operators.push(format!("http://{}", hub.flag("--ops-listen").context("no port for operators")?));
    }
    let urls = hubs.each_ref().map(|hub| hub.url.clone());
    for url in &urls {
        eventually("the hub answers", PATIENCE, || client(PATIENCE).get(format!("{url}/healthz")).send())
            .await;
    }

    let mut node = start(&urls, &operators, "mesh.mjs")?;
    let mut lines = BufReader::new(node.stdout.take().context("a pipe")?).lines();
    while let Some(line) = timeout(STORY_WITHIN, lines.next_line()).await?? {
        println!("{line}");
        if line == "!kill 2" {
            hubs[1].kill().await?;
            node.stdin.as_mut().context("a pipe")?.write_all(b"done\n").await?;
        }
    }
    ensure!(node.wait().await?.success(), "the story ended badly: {}", hubs[0].log());
    Ok(())
}

/// Runs a script of `realtime/`, and carries out its orders.
pub async fn run_story(system: &mut System, script: &str) -> Result<()> {
    let mut node = start(&system.hubs(), &system.for_operators(), script)?;
    let told = timeout(STORY_WITHIN, listen(&mut node, system)).await;
    told.with_context(|| format!("the story was not told within {STORY_WITHIN:?}"))??;
    let ended = node.wait().await?;
    ensure!(ended.success(), "the story ended badly: {ended}; what node wrote is above");
    Ok(())
}

fn start(hubs: &[String], operators: &[String], script: &str) -> Result<Child> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/realtime");
    ensure!(
        folder.join("node_modules").is_dir(),
        "the Socket.IO clients are missing: run scripts/install-tools.sh"
    );
    Command::new("node")
        .arg(folder.join(script))
        .env("LOOP_HUBS", hubs.join(","))
        .env("LOOP_OPERATORS", operators.join(","))
        .env("LOOP_PYTHON", python()?)
        .current_dir(&folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("node does not start: run scripts/install-tools.sh")
}

/// Passes on what the story says, and does what it asks for, until it ends.
async fn listen(node: &mut Child, system: &mut System) -> Result<()> {
    let mut input = node.stdin.take().context("a pipe")?;
    let mut lines = BufReader::new(node.stdout.take().context("a pipe")?).lines();
    while let Some(line) = lines.next_line().await? {
        println!("{line}");
        let Some(order) = line.strip_prefix('!') else { continue };
        match order.split_once(' ') {
            Some(("kill", hub)) => system.cluster.kill(named(hub)?).await?,
            Some(("start", hub)) => {
                system.cluster.start_one(named(hub)?)?;
                system.cluster.wait_ready().await?;
            }
            Some(("hubctl", line)) => _ = hubctl::done(system, 0, line).await?,
            Some(("find", name)) => {
                let users = hubctl::ask(system, 0, "realtime users").await?.out;
                ensure!(users.contains(name), "{name} is not in\n{users}");
            }
            None if order == "look" => operators_see(system).await?,
            _ => bail!("an unknown order: {order}"),
        }
        input.write_all(b"done\n").await?;
    }
    Ok(())
}

fn named(hub: &str) -> Result<Who> {
    Ok(Who::Hub(hub.parse::<usize>()?.checked_sub(1).context("hubs count from 1")?))
}

/// Three connections of Anna, two of Billy, one of Carl, and one of somebody who has not said who it is.
async fn operators_see(system: &System) -> Result<()> {
    for at in 0..3 {
        let users = hubctl::done(system, at, "realtime users").await?;
        let seen: Vec<Value> = users["users"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|user| json!([user["name"], user["connections"]]))
            .collect();
        assert_eq!(seen, [json!(["Anna", 3]), json!(["Billy", 2]), json!(["Carl", 1])], "at hub {}", at + 1);
        let mut on: Vec<Value> = users["users"][0]["on"].as_array().cloned().unwrap_or_default();
        on.sort_by_key(|on| on["hub"].as_u64());
        assert_eq!(on, [json!({"hub": 1, "connections": 2}), json!({"hub": 2, "connections": 1})]);
    }
    let table = hubctl::ask(system, 0, "realtime users --limit 2").await?.out;
    assert!(table.contains("Anna") && !table.contains("Carl") && table.contains("there are more"), "{table}");
    let here = hubctl::done(system, 0, "realtime connections").await?;
    let names: Vec<&Value> =
        here["connections"].as_array().into_iter().flatten().map(|c| &c["name"]).collect();
    assert_eq!(
        (&here["hub"], names),
        (&json!(1), vec![&json!("Anna"), &json!("Anna"), &json!("Carl"), &Value::Null])
    );
    let storm = hubctl::done(system, 0, "realtime storm").await?;
    let hubs: Vec<&Value> = storm["clients"].as_array().into_iter().flatten().map(|of| &of["hub"]).collect();
    assert_eq!(hubs, [&json!(1), &json!(2), &json!(3)], "all take part: {storm}");
    let metrics = reqwest::get(format!("{}/metrics", system.ops(0))).await?.text().await?;
    for metric in [
        "loop_realtime_users 3",
        "loop_realtime_messages_total{way=\"to_hub\"}",
        "loop_realtime_messages_total{way=\"from_hub\"}",
        "loop_realtime_lists_sent_total",
        "loop_realtime_connections{engine=\"3\",transport=\"websocket\"}",
    ] {
        assert!(metrics.contains(metric), "{metric} is not in\n{metrics}");
    }
    Ok(())
}
