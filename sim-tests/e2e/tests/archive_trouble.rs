//! The archive when something else goes wrong too: a slow line, a damaged forum, a new secret, a volunteer who never returns.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use anyhow::{Context, Result, anyhow, ensure};
use loop_net::io::Io;
use loop_sim_tests::{
    damage::{copy_folder, files_in},
    expect::eventually,
    hubctl::Said,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
    system::binary,
};
use serde_json::json;
use tokio::process::Command;

use crate::{
    archive::{Key, lose, reports, settled},
    integrity::{assert_exit, reword, wait_for_true_rows},
    lost_messages::trim_log,
};

/// For the commands of `loop-hub-setup` that need root or systemd.
const STAND_INS: &str = r#"
id() { echo 0; }
runuser() { shift 3; "$@"; }
install() { if [ "$1" = -d ]; then mkdir -p "$8"; else cp "$5" "$6"; fi; }
systemctl() { echo "systemctl $*"; }
journalctl() { printf 'chat here\nReady.\n'; }
"#;

/// Runs `loop-hub-setup` with the folder and the ports of this hub, and `etc` for its settings.
async fn set_up(hub: &Installation, etc: &Path, arguments: &[&str]) -> Result<Said> {
    let etc = etc.display().to_string();
    let script = include_str!("../../../deb/loop-hub/loop-hub-setup")
        .replace("/etc/loop-hub", &etc)
        .replace("/run/systemd/system", &etc)
        .replace("/var/lib/loop-hub", &hub.data_dir().display().to_string());
    let programs = binary("loop-hub").with_file_name("");
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{STAND_INS}{script}"), "loop-hub-setup"]).args(arguments);
    command.env("PATH", format!("{}:/usr/bin:/bin", programs.display()));
    for port in ["http", "grpc", "ops"] {
        let address = hub.flag(&format!("--{port}-listen")).context("no port")?;
        command.env(format!("LOOP_HUB_{}_LISTEN", port.to_uppercase()), address);
    }
    let output = command.output().await?;
    let (out, err) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
    Ok(Said { code: output.status.code(), out, err })
}

fn now_ms() -> u64 {
    Io::system().now_ms()
}

/// Text that hardly compresses.
fn random_text(bytes: usize) -> String {
    let words = (0..bytes / 33).map(|_| format!("{:032x}", u128::from_be_bytes(Io::system().random_id())));
    words.collect::<Vec<_>>().join(" ")
}

/// Writes a message, and waits until the only copy has it.
async fn archive_one_more(hub: &Installation, person: &Person, forum: &str) -> Result<()> {
    person.write(forum, "meanwhile").await?;
    // The copy's time is that of its last entry.
    let written_at_ms = now_ms() + 1;
    eventually("the copy has it", PATIENCE, || async {
        person.write("clock", "tick").await?;
        let said = hub.done("archive status").await?;
        ensure!(said["copies"][0]["at_ms"].as_u64() > Some(written_at_ms), "{said}");
        Ok(())
    })
    .await;
    Ok(())
}

/// After a snapshot and a restart, the hub no longer has the entries that follow an absent peer's head.
async fn forget_entries(hub: &mut Installation) -> Result<()> {
    let snapshot = || fs::read(hub.data_dir().join("snapshots/current.snapshot")).ok();
    let before = snapshot();
    hub.hubctl("erase wait --for 1s").await?;
    eventually("a snapshot", PATIENCE, || async {
        snapshot().filter(|now| Some(now) != before.as_ref()).context("not yet")
    })
    .await;
    hub.kill().await?;
    hub.start("")
}

/// Follows the advice of a recovery's `report`, starts the server, and expects the first message.
async fn recover_earlier_copy(
    hub: &mut Installation,
    key: &Key,
    peer: &Installation,
    report: &Said,
) -> Result<()> {
    let advice = report.out.split_once("an earlier copy").and_then(|(_, rest)| rest.split('`').nth(1));
    let flags = format!("--peer {} {}", peer.data_dir().display(), advice.context("no advice")?);
    let said = key.recover(hub, &flags).await?;
    ensure!(said.code == Some(0), "{said:?}");
    // A server whose only peer is paused can be read, but is never ready.
    hub.start("")?;
    let reader = Person::new(&hub.url, "Ben", 2)?;
    eventually("the forum is back", PATIENCE, || async {
        reader.read("tea").await?.concat().find("true words").context("not yet")
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_on_a_slow_line_is_current_only_if_it_has_all_but_the_last_seconds() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (_key, _peer) =
        (Key::of(&hub).await?, hub.add_peer("--archive-only", "--max-bandwidth 16K", None).await?);
    let ann = Person::new(&hub.url, "Ann", 1)?;
    hub.done("archive wait").await?;
    for _ in 0..300 {
        ann.write("tea", &random_text(3500)).await?;
    }

    // Each is the time before a write, and the time of its acknowledgement.
    let (flood_end_ms, mut writes) = (now_ms(), Vec::new());
    loop {
        let begun_ms = now_ms();
        ann.write("tea", "tick").await?;
        let asked_ms = now_ms();
        writes.push((begun_ms, asked_ms));
        let copy = hub.done("archive status").await?["copies"][0].clone();
        let at_ms = copy["at_ms"].as_u64().context("no time")?;
        if copy["condition"] == "current" {
            let lacks_old = |(begun_ms, acknowledged_ms): &(u64, u64)| {
                *begun_ms > at_ms && acknowledged_ms + 15_000 < asked_ms
            };
            assert!(!writes.iter().any(lacks_old), "at {asked_ms}: {copy}");
            if at_ms >= flood_end_ms {
                return Ok(());
            }
        }
        ensure!(u128::from(asked_ms - flood_end_ms) < PATIENCE.as_millis(), "it does not catch up: {copy}");
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_are_archived_beside_a_large_file_and_set_up_reports_its_loss() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let [site, scrap, copy] = ["site", "scrap", "Vera's peer"].map(|name| folder.path().join(name));
    let (key, mut peer) =
        (Key::of(&hub).await?, hub.add_peer("--archive-only", "--max-bandwidth 16K", None).await?);
    let ann = Person::new(&hub.url, "Ann", 1)?;
    hub.done("archive wait").await?;
    fs::create_dir(&site)?;
    fs::write(site.join("large.txt"), random_text(7 << 20))?;
    hub.done(&format!("static publish {}", site.display())).await?;
    reports(&hub, 5, "it is still being sent").await;
    archive_one_more(&hub, &ann, "tea").await?;
    assert_exit(&hub, "status", 5, "and 1 forums or files").await?;

    lose(&mut hub, &scrap).await?;
    peer.kill().await?;
    fs::rename(peer.data_dir(), &copy)?;
    let [key, copy, nowhere] = [key.0.path(), &copy, &site].map(|path| path.display().to_string());
    let failed = set_up(&hub, folder.path(), &["--recover", &key, "--yes", "--peer", &nowhere]).await?;
    assert!(failed.code == Some(1) && failed.err.contains("it has no archive"), "{failed:?}");
    // An interrupted recovery leaves this.
    fs::create_dir(hub.data_dir().join("recovery.download"))?;
    fs::set_permissions(hub.data_dir(), fs::Permissions::from_mode(0o700))?;
    let arguments = ["--recover", &key, "--wait-s", "1", "--peer", &copy, "--accept-loss", "--yes"];
    let said = set_up(&hub, folder.path(), &arguments).await?;
    assert!(said.code == Some(3) && said.out.contains("LOST     1 file of"), "{said:?}");
    assert!(
        said.out.contains("backups    daily") && !folder.path().join("loop-hub.toml.key").exists(),
        "{said:?}"
    );
    hub.start("")?;
    eventually("back", PATIENCE, || async {
        ann.read("tea").await?.concat().find("meanwhile").context("not yet")
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_forum_does_not_keep_the_others_out_of_the_archive() -> Result<()> {
    let (mut hub, scrap) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (key, mut peer) = (Key::of(&hub).await?, hub.add_peer("--archive-only", "", None).await?);
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let id = ann.write("tea", "true words").await?;
    hub.done("archive wait").await?;
    peer.kill().await?;
    ann.write("tea", "unarchived").await?;
    wait_for_true_rows(&hub, 1).await;
    trim_log(&hub, &ann).await?;
    reword(&hub, id)?;

    forget_entries(&mut hub).await?;
    hub.ready().await;
    peer.start("")?;
    archive_one_more(&hub, &ann, "cake").await?;
    assert_exit(&hub, "status", 5, "damaged on all their peers").await?;

    lose(&mut hub, scrap.path()).await?;
    peer.kill().await?;
    let said = key.recover(&hub, &format!("--peer {}", peer.data_dir().display())).await?;
    ensure!(
        said.code == Some(3) && said.out.contains("1 message of f178") && hub.starts().await?,
        "{said:?}"
    );
    assert_eq!(ann.read("cake").await?.len(), 1);
    lose(&mut hub, scrap.path()).await?;
    recover_earlier_copy(&mut hub, &key, &peer, &said).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_peer_keeps_a_changed_forum_until_its_volunteer_is_back() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let scrap = tempfile::tempdir()?;
    let key = Key::of(&hub).await?;
    let mut keeper = hub.add_peer("--archive-only", "", None).await?;
    let mut volunteer = hub.add_volunteer("vera").await?;
    hub.until("all are here", "status", |said| said["connected_peers"] == 3).await;
    hub.done("peer pause p1").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "true words").await?;
    hub.done("archive wait").await?;
    keeper.kill().await?;
    ann.write("tea", "later").await?;
    hub.until("the volunteer's copy counts", "forum show f178", |said| said["unconfirmed"] == json!([]))
        .await;
    volunteer.kill().await?;
    forget_entries(&mut hub).await?;

    keeper.start("")?;
    reports(&hub, 5, "it lacks f178").await;
    assert!(!keeper.data_dir().join("forgotten").exists());
    // Without a much later write, a recovery would take the earlier copy by itself.
    let before_ms = Some(now_ms());
    hub.done("bounds set records=100").await?;
    hub.until("it is archived", "archive status", |said| said["copies"][0]["at_ms"].as_u64() >= before_ms)
        .await;
    let copy = tempfile::tempdir()?;
    keeper.kill().await?;
    copy_folder(&keeper.data_dir(), copy.path())?;
    keeper.start("")?;

    // With the volunteer's rows, the earlier generation goes, and erasures reach the copy again.
    volunteer.start("")?;
    hub.until("the copy is complete", "archive wait", |_| true).await;
    hub.until("nothing old is left", "erase wait", |_| true).await;

    lose(&mut hub, scrap.path()).await?;
    keeper.kill().await?;
    volunteer.kill().await?;
    copy_folder(copy.path(), &keeper.data_dir())?;
    let said = key.recover(&hub, &format!("--peer {}", keeper.data_dir().display())).await?;
    fs::remove_dir_all(hub.data_dir())?;
    recover_earlier_copy(&mut hub, &key, &keeper, &said).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_archive_and_damaged_keys_are_written_again() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let scrap = tempfile::tempdir()?;
    let key = Key::of(&hub).await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "true words").await?;
    let mut peer = hub.add_peer("--archive-only", "", None).await?;
    hub.done("archive wait").await?;
    assert_exit(&hub, "check", 0, "No damage was found").await?;

    let pieces = peer.data_dir().join("archive/content");
    let largest = files_in(&pieces)?
        .into_iter()
        .map(|name| pieces.join(name))
        .max_by_key(|piece| piece.metadata().map_or(0, |meta| meta.len()));
    let anchor = hub.data_dir().join("anchor");
    for (file, words) in [
        (largest.context("no piece")?, "damage in the archive of p2"),
        (peer.data_dir().join("archive/head"), "damage in the archive of p2"),
        (peer.data_dir().join("identity.json"), "damage in the keys of p2"),
        (anchor.join("signing-key"), "damage in the keys of p1"),
        (anchor.join("sites"), "damage in the notes of p1"),
        (anchor.join("message.key"), "damage in the notes of p1"),
    ] {
        let mut bytes = fs::read(&file)?;
        bytes[40] ^= 1;
        fs::write(&file, bytes)?;
        assert_exit(&hub, "check", 0, words).await?;
        assert_exit(&hub, "check", 0, "No damage was found").await?;
    }

    // Not even root can replace a folder as if it were a file.
    let block = |file: std::path::PathBuf| -> Result<()> {
        while fs::create_dir(&file).is_err() {
            fs::remove_file(&file)?;
        }
        Ok(())
    };
    block(peer.data_dir().join("signing-key"))?;
    assert_exit(&hub, "check", 0, "p2 says that it cannot repair its folder").await?;
    fs::remove_dir(peer.data_dir().join("signing-key"))?;
    block(anchor.join("identity.json"))?;
    assert_exit(&hub, "check", 1, "p1 could not repair its keys").await?;
    reports(&hub, 5, "p1 cannot repair a file").await;

    lose(&mut hub, scrap.path()).await?;
    peer.kill().await?;
    key.recover_from(&mut hub, &peer.data_dir()).await?;
    assert!(ann.read("tea").await?.concat().contains("true words"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_key_brings_back_a_server_that_was_lost_right_after_a_change_of_secret() -> Result<()> {
    let (mut hub, scrap) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (old_key, mut peer) = (Key::of(&hub).await?, hub.add_volunteer("vera").await?);
    let (folder, ann) = (peer.data_dir(), Person::new(&hub.url, "Ann", 1)?);
    let ben = Person::new(&hub.url, "Ben", 2)?;
    settled(&hub, 2).await?;
    ben.write("tea", "before").await?;
    crate::message_key::whisper(&ann, &ben, "tea", "psst").await?;
    settled(&hub, 2).await?;
    hub.kill().await?;
    let group = fs::read_to_string(hub.data_dir().join("group.toml"))?;
    let old = group.lines().find_map(|line| line.strip_prefix("group-secret = ")).context("no secret")?;
    hub.start(&format!(
        "--group-secret {} --group-secrets-revoked {}",
        random_text(33),
        old.trim_matches('"')
    ))?;
    reports(&hub, 5, "the group secret has changed").await;

    lose(&mut hub, scrap.path()).await?;
    // Until it restarts, a peer accepts the old key too.
    peer.kill().await?;
    peer.start("")?;
    let said = old_key.recover(&hub, "--wait-s 1").await?;
    assert!(
        said.code == Some(1) && said.err.contains("give the old key, and a peer's data folder"),
        "{said:?}"
    );
    old_key.recover_from(&mut hub, &folder).await?;
    let new_key = Key::of(&hub).await?;
    settled(&hub, 2).await?;
    assert_eq!(crate::access::texts(&ben, "tea").await?, ["before", "psst"]);
    assert!(crate::erasure::files_with(&hub.data_dir().join("anchor"), b"psst").is_empty());
    hub.done(&format!("archive drill --key-file {}", new_key.0.path().display())).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_that_the_archive_still_has_returns_without_its_volunteer() -> Result<()> {
    let (mut hub, scrap) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (key, keeper) = (Key::of(&hub).await?, hub.add_peer("--archive-only", "", None).await?);
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let url = upload(&hub.url, &ann.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    ann.write("tea", &url).await?;
    let image = fetch("", &url).await?;
    hub.done("archive wait").await?;
    let mut volunteer = hub.add_volunteer("vera").await?;
    hub.until("the volunteer has it", "peers", |said| said["peers"][2]["files"] == 2).await;
    ann.write("tea", "later").await?;
    hub.done("archive wait").await?;

    lose(&mut hub, scrap.path()).await?;
    volunteer.kill().await?;
    key.recover_from(&mut hub, &keeper.data_dir()).await?;
    assert!(fetch("", &url).await? == image);
    Ok(())
}
