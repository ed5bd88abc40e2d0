//! Programs of others: the example bot in Python and the client in JavaScript, which talk while their hub is killed, and the only peer.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use loop_local::{Signal, Who};
use loop_sim_tests::{
    client::{CallFailure, Commit, Visitor, client},
    expect::{ensure as found, eventually, unique},
    hubctl,
    source::repository,
    system::{System, binary},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, BufReader},
    process::{Child, Command},
    time::{Instant, sleep, timeout},
};

/// How many times ping is said; the hub to which both are connected is killed after the fourth, and the peer after the eighth.
const PINGS: u64 = 12;
const HUB_KILLED_AFTER: u64 = 4;
const PEER_KILLED_AFTER: u64 = 8;
/// Says so often ping, tells when each is written, and each pong that it is told; ends with the last.
const SAYS_PING: &str = "const [client, name, pings, ...hubs] = process.argv.slice(1);
    const { Forum } = await import(client);
    const forum = new Forum(name, hubs);
    const after = await forum.post('Here I am');
    const speak = async () => {
        for (let number = 1; number <= pings; number += 1) {
            await forum.post(`ping ${number}`);
            console.log(`said ${number}`);
            await new Promise((resolve) => { setTimeout(resolve, 100); });
        }
    };
    speak();
    for await (const { text } of forum.messages({ after })) {
        if (text.startsWith('pong ')) console.log(text);
        if (text === `pong ${pings}`) process.exit();
    }";
/// Tells what is said. It makes sure of its hub after a second of silence: after 45, as others do, the test would take a minute.
const LISTENS: &str = "import sys, loop_forum
loop_forum.OPTIONS = (('grpc.keepalive_time_ms', 1000), *loop_forum.OPTIONS[1:])
for event in loop_forum.Forum(sys.argv[1], sys.argv[2:]).events():
    print(*(message.text for message in event.messages), flush=True)";

/// How long one message may take, and the last answers.
const WITHIN: Duration = Duration::from_secs(30);

/// The first hub is lost. The only peer is started again.
pub async fn a_bot_answers_each_message_once_and_in_order(system: &mut System) -> Result<()> {
    let forum = unique("ajps_bot_");
    let mut bot = start_bot(system, &forum).await?;
    let ann = Visitor::arrive(&system.hub(1), &forum).await?.patient_for(Duration::from_secs(5));
    let hub = system.hub(1);
    let said = || async { ann.messages(&hub, 100).await.map_err(|error| error.to_string()) };
    eventually("greeted", WITHIN, || async {
        let said = said().await?;
        found(said.iter().any(|(_, text)| text.contains("Say ping!")), || format!("{said:?}"))
    })
    .await;

    the_client_in_python_leaves_a_hub_that_stands_still(system).await?;
    let expected: Vec<u64> = (1..=PINGS).collect();
    assert_eq!(pings_and_pongs(system, &forum).await?, expected, "what the client in JavaScript was told");
    for word in ["ping ", "pong "] {
        eventually("written once each", WITHIN, || async {
            let mut numbers: Vec<u64> =
                said().await?.iter().filter_map(|(_, text)| after(text, word)).collect();
            numbers.reverse();
            found(numbers == expected, || format!("{word}{numbers:?}"))
        })
        .await;
    }
    operators_take_part(system, &forum).await?;
    the_client_in_javascript_takes_part(system).await?;
    the_javascript_package_installs_writes_reads_and_watches(system).await?;
    a_page_can_call(system).await?;

    bot.kill().await?;
    let mut heard = String::new();
    bot.stdout.take().context("a pipe")?.read_to_string(&mut heard).await?;
    let pings: Vec<u64> = heard.lines().filter_map(|line| after(line, "ping ")).collect();
    assert_eq!(pings, expected, "the bot was told:\n{heard}");
    Ok(())
}

/// The number behind a word, if there is such a word.
fn after(text: &str, word: &str) -> Option<u64> {
    text.split_once(word)?.1.trim().parse().ok()
}

/// Says it again until a hub has it, as browsers do.
async fn say(ann: &Visitor, hub: &str, commit: &Commit<'_>) -> Result<()> {
    let until = Instant::now() + WITHIN;
    loop {
        match ann.commit(hub, commit).await {
            Ok(_) => return Ok(()),
            Err(CallFailure::Status { .. } | CallFailure::Network(_)) if Instant::now() < until => {
                sleep(Duration::from_millis(100)).await;
            }
            Err(error) => return Err(error.into()),
        }
    }
}

/// On the port of operators there is the same service, for `hubctl`.
async fn operators_take_part(system: &System, forum: &str) -> Result<()> {
    let id = hubctl::done(system, 2, &format!("forum show --name {forum}")).await?["forum"].take();
    let posted = hubctl::done(system, 2, &format!("forum post f{id} hello")).await?;
    ensure!(posted["id"].as_u64().is_some(), "{posted}");
    let told = hubctl::ask(system, 2, &format!("forum tail {forum} --limit 2")).await?;
    let lines: Vec<&str> = told.out.lines().collect();
    ensure!(
        lines.len() == 2 && lines[0] == format!("Echo: pong {PINGS}") && lines[1].ends_with(": hello"),
        "{told:?}"
    );
    assert_eq!(hubctl::ask(system, 2, &format!("forum tail f{id} --limit 2")).await?.out, told.out);
    let mistyped = hubctl::ask(system, 2, "forum tail mistyped").await?;
    assert!(mistyped.code != Some(0) && mistyped.err.contains("no forum has this name"), "{mistyped:?}");
    Ok(())
}

/// Somebody says ping with the client in JavaScript. Which pongs it is told, while the hub to which it and the bot are connected is killed,
/// and the only peer.
async fn pings_and_pongs(system: &mut System, forum: &str) -> Result<Vec<u64>> {
    // It turns to the other hubs in another order than the bot.
    let hubs = [0, 2, 1].map(|at| system.hub(at));
    let mut node = Command::new("node")
        .args(["--input-type=module", "--eval", SAYS_PING])
        .arg(repository().join("proto/examples/javascript/forum.mjs").canonicalize()?)
        .args([forum, &PINGS.to_string()])
        .args(hubs)
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("node does not start: run scripts/install-tools.sh")?;
    let mut lines = BufReader::new(node.stdout.take().context("a pipe")?).lines();
    let mut pongs = Vec::new();
    while let Some(line) = timeout(WITHIN, lines.next_line())
        .await
        .with_context(|| format!("nothing after pongs {pongs:?}"))??
    {
        match after(&line, "said ") {
            Some(HUB_KILLED_AFTER) => system.cluster.kill(Who::Hub(0)).await?,
            Some(PEER_KILLED_AFTER) => {
                system.cluster.kill(Who::Peer(0)).await?;
                system.cluster.start_one(Who::Peer(0))?;
            }
            _ => pongs.extend(after(&line, "pong ")),
        }
    }
    let ended = node.wait().await?;
    ensure!(ended.success(), "the client in JavaScript: {ended}, after pongs {pongs:?}");
    Ok(pongs)
}

/// Its bot answers in a forum of its own, although the first hub that it is told is gone.
async fn the_client_in_javascript_takes_part(system: &System) -> Result<()> {
    let (forum, hub) = (unique("ajps_script_"), system.hub(1));
    let _bot = Command::new("node")
        .arg(repository().join("proto/examples/javascript/bot.mjs"))
        .arg(&forum)
        .args(system.hubs())
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .context("node does not start: run scripts/install-tools.sh")?;
    let ann = Visitor::arrive(&hub, &forum).await?;
    let says = |words: &'static str| {
        let (ann, hub) = (&ann, &hub);
        async move {
            let said = ann.messages(hub, 100).await.map_err(|error| error.to_string())?;
            found(said.iter().filter(|(_, text)| text.ends_with(words)).count() == 1, || format!("{said:?}"))
        }
    };
    eventually("greeted", WITHIN, || says("Say ping!")).await;
    say(&ann, &hub, &Commit::new(1, "ping <b> &lt; 1")).await?;
    eventually("answered", WITHIN, || says("pong &lt;b> &amp;lt; 1")).await;
    Ok(())
}

async fn the_javascript_package_installs_writes_reads_and_watches(system: &System) -> Result<()> {
    let mut node = Command::new("node");
    node.arg(repository().join("proto/examples/javascript/package.test.mjs"))
        .arg(unique("ajps_back_"))
        .args(system.hubs())
        .kill_on_drop(true);
    let ended = timeout(4 * WITHIN, node.status()).await.context("it goes on")??;
    ensure!(ended.success(), "the client in JavaScript: {ended}");
    Ok(())
}

/// Its connection stays open, and nothing comes. The bot's client is installed.
async fn the_client_in_python_leaves_a_hub_that_stands_still(system: &mut System) -> Result<()> {
    const WORDS: &str = "Is anybody there?";
    let (forum, hub) = (unique("ajps_still_"), system.hub(1));
    let mut python = Command::new(python()?)
        .args(["-c", LISTENS, &forum])
        .args([system.hub(0), system.hub(1)])
        .env("PYTHONPATH", system.folder().join("client"))
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("Python does not start: run scripts/install-tools.sh")?;
    let mut lines = BufReader::new(python.stdout.take().context("a pipe")?).lines();
    timeout(WITHIN, lines.next_line()).await.context("it is told nothing")??;
    let ann = Visitor::arrive(&hub, &forum).await?.patient_for(Duration::from_secs(5));
    system.cluster.signal(Who::Hub(0), Signal::Pause)?;
    say(&ann, &hub, &Commit::new(1, WORDS)).await?;
    let heard = async {
        while let Some(line) = lines.next_line().await? {
            if line == WORDS {
                return anyhow::Ok(());
            }
        }
        bail!("the client in Python has ended")
    };
    timeout(WITHIN, heard).await.context("it waits for the hub that stands still")??;
    system.cluster.signal(Who::Hub(0), Signal::Resume)?;
    Ok(())
}

/// Scripts of pages are shown no trailers, and speak any version of HTTP.
async fn a_page_can_call(system: &System) -> Result<()> {
    let url = format!("{}/loop.p2p.v1.ForumService/OpenSession", system.hub(1));
    let call = client(WITHIN).post(url).header("content-type", "application/grpc-web+proto");
    let told = call.body(vec![0_u8; 5]).send().await?.bytes().await?;
    ensure!(told.ends_with(b"grpc-status:0\r\n"), "{told:?}");
    Ok(())
}

/// Installs the client as the example's README says, but for what it needs, which is there.
async fn start_bot(system: &System, forum: &str) -> Result<Child> {
    const INSTALL: &str = "-m pip install --quiet --disable-pip-version-check --no-index --no-deps --no-build-isolation --no-compile";
    let (client, example) = (system.folder().join("client"), repository().join("proto/examples/python"));
    let (python, bot) = (python()?, client.join("bot.py"));
    let mut install = Command::new(&python);
    install.args(INSTALL.split(' ')).arg("--target").arg(&client).arg(&example);
    let installed = install.status().await?;
    ensure!(installed.success(), "the client in Python cannot be installed: {installed}");
    // A program finds first what is beside it: here what was installed, there its source.
    std::fs::copy(example.join("bot.py"), &bot)?;
    Command::new(&python)
        .arg(bot)
        .arg(forum)
        .args(system.hubs())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("Python does not start: run scripts/install-tools.sh")
}

/// Python with gRPC and Socket.IO, which is in the folder of what was built.
pub fn python() -> Result<PathBuf> {
    let beside = binary("python");
    let python = beside.parent().and_then(Path::parent).context("target/debug")?.join("python/bin/python3");
    ensure!(python.is_file(), "packages for Python are missing: run scripts/install-tools.sh");
    Ok(python)
}
