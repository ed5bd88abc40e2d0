//! `loop-storm visitors` says what has stopped it, and leaves nothing on the hub.

use std::{fs, path::Path, process::Stdio};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{installation::Installation, site::Person, system::binary};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::sink::Sink;

/// No verdict of these tests depends on how busy the machine is.
const QUICK: &str = "--step-s 1 --pause-s 1 --delay-ms 60000 --from 20 --chat-size 10";

/// `shell` runs before it. The page and the certificate are beside the hub's data folder.
fn storm(hub: &Installation, shell: &str, flags: &str) -> Command {
    let mut command = Command::new("sh");
    command.arg("-c").arg(format!("{shell}\nexec \"$0\" visitors --data-dir data {flags}"));
    command.arg(binary("loop-storm")).current_dir(hub.data_dir().join(".."));
    command.env("SSL_CERT_FILE", "cert.pem").stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

/// Waits for its end. It must have printed all of `words`.
async fn ends(storm: Child, code: i32, words: &[&str]) -> Result<()> {
    let output = storm.wait_with_output().await?;
    let said = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(output.status.code() == Some(code), "{}: {said}", output.status);
    ensure!(words.iter().all(|words| said.contains(words)), "{words:?}: {said}");
    Ok(())
}

/// What a storm adds to.
async fn stored(hub: &Installation) -> Result<Value> {
    let status: Value = hub.hubctl("--json status").await?.json()?;
    ensure!(status["forums"].is_number() && status["sessions"].is_number(), "{status}");
    Ok(json!([
        status["forums"],
        status["sessions"],
        hub.done("site list").await?,
        hub.done("accounts list").await?
    ]))
}

fn make_certificate(folder: &Path) -> Result<()> {
    let arguments = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=hub -keyout key.pem -out cert.pem \
                     -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
    let made =
        std::process::Command::new("openssl").args(arguments.split(' ')).current_dir(folder).output()?;
    ensure!(made.status.success(), "{made:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_storm_names_the_limit_that_it_meets_on_a_sites_only_hub_with_tls() -> Result<()> {
    let mut hub =
        Installation::hub()?.without("--address-messages-per-min 0").without("--forum-messages-per-min 0");
    let folder = hub.data_dir().parent().context("no folder")?.to_owned();
    make_certificate(&folder)?;
    let tls = format!("--tls-cert {0}/cert.pem --tls-key {0}/key.pem", folder.display());
    hub.start(&format!(
        "--standalone {tls} --connections-max 160 --address-messages-per-min 24 --forum-messages-per-min 30"
    ))?;
    hub.ready().await;
    hub.done("site policy --sites-only true").await?;
    let before = stored(&hub).await?;

    for (shell, flags, words) in [
        // Together they write more than one address may.
        ("", "--visitors 35 --writer-one-in 5", &["At least 35 visitors fit", "0.00 %", "--visitors 35"][..]),
        // Each step writes four messages. The bound leaves room to repeat the first step, which a stall can spoil.
        ("", "--messages 7", &["At least 20 visitors fit", "own bound, --messages 7"]),
        ("ulimit -n 90", "", &["At least 20 visitors fit", "the generator was the limit", "ulimit"]),
        (
            "",
            "--from 100 --chat-size 100 --writer-one-in 1",
            &["configured limit", "--forum-messages-per-min 30"],
        ),
        ("", "--from 150 --chat-size 150 --writer-one-in 150", &["configured limit", "--connections-max"]),
    ] {
        let usual = if flags.contains("--from") { "--step-s 1 --pause-s 1" } else { QUICK };
        ends(storm(&hub, shell, &format!("{usual} {flags}")).spawn()?, 0, words).await?;
        let page = fs::read_to_string(folder.join("storm.html"))?;
        assert!(page.contains(words[0]) && page.contains("https://127.0.0.1"), "{page}");
        assert_eq!(stored(&hub).await?, before, "{flags}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_storm_leaves_nothing_however_it_ends_and_loads_only_its_operators_hub() -> Result<()> {
    let sink = Sink::start().await?;
    let (hub, other) = tokio::try_join!(sink.hub(), Installation::standalone())?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    ann.write("tea", "before the storm").await?;
    hub.done(&format!("site create loop-storm --owner {}", ann.email())).await?;
    let (before, elsewhere) = (stored(&hub).await?, stored(&other).await?);
    let under_way = async || {
        let child = storm(&hub, "", "--from 20 --chat-size 10 --step-s 600").spawn()?;
        hub.until("the storm has written", "status", |status| status["forums"] == 3).await;
        anyhow::Ok(child)
    };

    for signal in [Signal::INT, Signal::HUP] {
        let mut interrupted = under_way().await?;
        ends(storm(&hub, "", "--clean").spawn()?, 1, &["another storm"]).await?;
        // The rest of its pipeline, or its terminal, goes first.
        (interrupted.stdout, interrupted.stderr) = (None, None);
        let pid = interrupted.id().and_then(|id| Pid::from_raw(id as i32)).context("it has ended")?;
        kill_process(pid, signal)?;
        ends(interrupted, 130, &[]).await?;
        assert_eq!(stored(&hub).await?, before);
    }

    under_way().await?.kill().await?;
    ends(storm(&hub, "export LOOP_MACHINE=elsewhere", "").spawn()?, 1, &["another machine"]).await?;
    assert_ne!(stored(&hub).await?, before);
    let flags = format!("--url {}", other.url);
    ends(storm(&hub, "", &flags).spawn()?, 1, &["an earlier storm", "another server"]).await?;
    ends(storm(&hub, "", "--admin-token not-the-token-of-this-hub").spawn()?, 1, &["admin token"]).await?;
    assert_eq!((stored(&hub).await?, stored(&other).await?), (before, elsewhere));

    sink.confirmed(&hub, "Ben", 2).await?;
    assert_eq!(sink.mails_to("storm@loop-storm.invalid").await?, [] as [Value; 0]);
    Ok(())
}
