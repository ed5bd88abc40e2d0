//! `loop-hub recover` where the matrix of damage does not lead: without a backup, from peers' folders, and after a copy of a running
//! server. Also the anchor that rebuilds itself, and the rescue by `loop-peer export`.

use std::{fs, os::unix::fs::symlink, path::PathBuf};

use anyhow::{Context, Result, ensure};
use loop_peer::backend::embedded::Salvage;
use loop_sim_tests::{
    damage::{Harm, History, Kept, NEW, PROTECTED, TEA, copy_folder, post},
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
    small_server::{ANCHOR_MIB, SmallServer},
    system::binary,
};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::erasure::files_with;

/// A standalone server that runs, its history, and a folder with its backup.
async fn used_server() -> Result<(Installation, History, TempDir, PathBuf)> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let backup = folder.path().join("backup");
    let history = History::make(&hub, &backup).await?;
    Ok((hub, history, folder, backup))
}

async fn assert_run(hub: &Installation, line: &str, code: i32, words: &str) -> Result<()> {
    let said = hub.run(line).await?;
    ensure!(
        said.code == Some(code) && (said.out.contains(words) || said.err.contains(words)),
        "{line}: {said:?}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistyped_option_or_an_absent_disk_is_not_taken_for_damage() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    hub.kill().await?;
    let said = hub.run("--node-id 2 doctor").await?;
    assert!(said.out.contains("--node-id 1") && !said.out.contains("missing or damaged"), "{said:?}");
    let said = hub.run("--log-engine segment").await?;
    assert!(said.err.contains("--log-engine") && !said.err.contains("recover"), "{said:?}");

    // This file tells a stopped hub whether it has partners.
    let noted = hub.data_dir().join(loop_proto::hub_folder::JOIN_STRING);
    let alone = fs::read_to_string(&noted)?;
    fs::write(&noted, format!("127.0.0.1:1,{alone}"))?;
    for line in ["--log-engine segment", "--log-engine segment doctor"] {
        let said = hub.run(line).await?;
        let text = said.out + &said.err;
        assert!(text.contains("--log-engine") && !text.contains("replace"), "{line}: {text}");
    }
    fs::write(&noted, alone)?;

    let peer = Installation::peer()?;
    let disk = hub.data_dir().join("absent");
    fs::remove_dir_all(hub.data_dir().join("log"))?;
    symlink(&disk, hub.data_dir().join("log"))?;
    symlink(&disk, peer.data_dir())?;
    for (program, repair) in [(&hub, "recover"), (&peer, "reset-identity")] {
        for line in ["", "doctor", repair] {
            assert_run(program, line, 1, "mount that disk").await?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_anchor_rebuilds_its_database_and_reports_the_rest_until_it_is_restored() -> Result<()> {
    let (mut hub, history, _folder, backup) = used_server().await?;
    // The scrub moves all rows from SQLite's log into the database.
    hub.done("erase wait").await?;
    hub.kill().await?;
    let database = hub.data_dir().join("anchor/loop.sqlite3");
    let mut bytes = fs::read(&database)?;
    let has_first_message = |page: &&mut [u8]| page.windows(10).any(|words| words == b"before 000");
    bytes.chunks_mut(4096).filter(has_first_message).for_each(|page| page.fill(0));
    fs::write(database, bytes)?;

    // The second start must not forget the loss.
    for is_last in [false, true] {
        ensure!(hub.starts().await?, "{}", hub.log());
        let reader = Person::new(&hub.url, "Sam", 3)?;
        if !is_last {
            eventually("read", PATIENCE, || reader.read(TEA)).await;
        }
        assert_eq!(reader.read(NEW).await?.len(), 1);
        let status = hub.hubctl("--json status").await?;
        assert!(status.code == Some(5) && status.out.contains("f178 are damaged"), "{status:?}");
        if !is_last {
            hub.kill().await?;
        }
    }
    hub.done(&format!("restore {}", backup.display())).await?;
    history.assert_healed(&hub, Kept::Everything).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_running_server_says_why_it_does_not_start_and_recovers() -> Result<()> {
    let (mut hub, mut history, folder, backup) = used_server().await?;
    assert_run(&hub, "recover", 1, "stop it first").await?;
    Harm::FlippedBit.strike(&hub.data_dir().join("snapshots/current.snapshot"))?;
    assert_run(&hub, "doctor", 1, "hubctl erase wait").await?;
    hub.done("erase wait").await?;
    assert_run(&hub, "doctor", 0, "while the hub runs").await?;
    let _volunteer = hub.add_volunteer("bob").await?;
    let has_all = |said: &serde_json::Value| said["peers"][1]["forums"].as_u64() >= Some(3);
    hub.until("copies at the volunteer", "peers", has_all).await;
    // An entry that is appended during the copy would tear the log itself, which is another kind of damage.
    let pid = hub.pid().and_then(|pid| Pid::from_raw(pid.cast_signed())).context("it does not run")?;
    kill_process(pid, Signal::STOP)?;
    copy_folder(&hub.data_dir().join("log"), &folder.path().join("log"))?;
    kill_process(pid, Signal::CONT)?;
    history.write("latest", 3, false).await?;
    hub.done("check").await?;
    hub.kill().await?;
    assert_run(&hub, "recover", 0, "are intact").await?;
    copy_folder(&folder.path().join("log"), &hub.data_dir().join("log"))?;

    assert!(!hub.starts().await?);
    assert!(
        hub.log()
            .lines()
            .last()
            .is_some_and(|line| line.contains("copied while") && line.contains("recover"))
    );
    assert_run(&hub, "doctor", 1, "recover --backup").await?;
    assert_run(&hub, "doctor", 1, "--key-file").await?;
    assert_run(&hub, &format!("recover --backup {}", backup.display()), 3, "changes to accounts").await?;
    ensure!(hub.starts().await?, "{}", hub.log());
    history.assert_healed(&hub, Kept::Everything).await?;
    let agree = |said: &serde_json::Value| said["replicas"][1].is_object();
    hub.until("the volunteer's new copy", "verify f178", agree).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_backup_all_messages_are_saved_and_only_protected_forums_are_closed() -> Result<()> {
    let (mut hub, history, _folder, _) = used_server().await?;
    hub.kill().await?;
    Harm::Deleted.strike(&hub.data_dir().join("snapshots/current.snapshot"))?;
    let database = fs::read(hub.data_dir().join("anchor/loop.sqlite3"))?;
    assert_run(&hub, "recover --backup /nowhere", 1, "no finished backup").await?;
    assert_run(&hub, "recover", 3, "the passwords of f180, f181, f182,").await?;
    let aside = fs::read_dir(hub.data_dir())?.flatten().map(|item| item.path().join("anchor/loop.sqlite3"));
    assert!(aside.filter_map(|file| fs::read(file).ok()).eq([database]));

    ensure!(hub.starts().await?, "{}", hub.log());
    history.check_secrets(&hub.url).await?;
    let reader = Person::new(&hub.url, "Sam", 3)?;
    assert_eq!((reader.read(TEA).await?.len(), reader.read(NEW).await?.len()), (125, 1));
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    assert!(owner.read(PROTECTED[2]).await?.is_empty());
    owner.accept(&hub.done(&format!("forum owner f182 {}", owner.email())).await?).await?;
    assert_eq!(owner.read(PROTECTED[2]).await?.len(), 2);

    hub.kill().await?;
    assert_run(&hub, "recover --open f178", 1, "no forum that was closed").await?;
    assert_run(&hub, "recover --open f181", 0, "everybody can read f181 now").await?;
    ensure!(hub.starts().await?, "{}", hub.log());
    assert_eq!(reader.read(PROTECTED[1]).await?.len(), 3);
    assert!(reader.read(PROTECTED[0]).await?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn with_only_a_backup_left_the_report_warns_of_newer_passwords() -> Result<()> {
    let (mut hub, _, _folder, backup) = used_server().await?;
    hub.kill().await?;
    for file in ["snapshots/current.snapshot", "anchor/loop.sqlite3", "anchor/loop.sqlite3-wal"] {
        Harm::Deleted.strike(&hub.data_dir().join(file))?;
    }
    assert_run(&hub, &format!("recover --backup {}", backup.display()), 3, "any password that their forums")
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_folders_and_a_backup_become_a_new_server() -> Result<()> {
    let (mut old, history, folder, backup) = used_server().await?;
    old.kill().await?;
    let (peer, file) = (old.data_dir().join("anchor"), folder.path().join("forums.loop"));
    let mut new = Installation::hub()?.with("--standalone");
    assert_run(
        &new,
        &format!("recover --peer {} --backup {}", peer.display(), backup.display()),
        3,
        "1 image ",
    )
    .await?;
    ensure!(new.starts().await?, "{}", new.log());
    history.assert_healed(&new, Kept::Messages).await?;

    let mut export = std::process::Command::new(binary("loop-peer"));
    export.arg("export").arg("--data-dir").arg(peer).arg("--for-hubs").arg(&file);
    let said = String::from_utf8(export.arg("--people").arg(backup.join("people.loop")).output()?.stdout)?;
    assert!(said.contains("2 rows of tbl_layer: only their password"), "{said}");
    let imported = Installation::standalone().await?;
    imported.done(&format!("import {}", file.display())).await?;
    history.check_secrets(&imported.url).await?;
    assert_eq!(Person::new(&imported.url, "Sam", 3)?.read(NEW).await?.len(), 1);
    let owner = Person::with_account(&imported.url, "Olga", 1).await?;
    assert_eq!(owner.read(PROTECTED[1]).await?.len(), 3);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_behind_a_damaged_frame_of_sqlites_log_are_saved() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    hub.done("bounds set records=100").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    for number in 0..120 {
        post(&ann, TEA, &format!("words {number}")).await?;
    }
    hub.until("a log without the first messages", "status", |said| {
        said["trimmed_through"].as_u64() > Some(100)
    })
    .await;
    hub.kill().await?;
    copy_folder(&hub.data_dir(), &folder.path().join("intact"))?;
    // The first frame is before the tables, and the fortieth before most messages.
    for frame in [0, 40] {
        copy_folder(&folder.path().join("intact"), &hub.data_dir())?;
        let wal = hub.data_dir().join("anchor/loop.sqlite3-wal");
        let mut bytes = fs::read(&wal)?;
        bytes[32 + frame * (24 + 4096) + 16] ^= 1;
        fs::write(wal, bytes)?;
        ensure!(hub.starts().await?, "{}", hub.log());
        assert_eq!(ann.read(TEA).await?.len(), 120);
        assert!(hub.log().contains("missing_messages=0"), "{}", hub.log());
        hub.kill().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_evicted_in_the_lost_log_returns_and_what_was_deleted_does_not() -> Result<()> {
    let (mut server, limit) = (SmallServer::start().await?, format!("--anchor-disk-mib {ANCHOR_MIB}"));
    server.hub.kill().await?;
    server.hub = server.hub.without(&limit);
    ensure!(server.hub.starts().await?, "{}", server.hub.log());
    server.await_peers(6).await;
    let ann = Person::new(&server.hub.url, "Ann", 500)?;
    ann.write("closed", "a closed forum").await?;
    let (written, hub) = (server.fill(4).await?, &mut server.hub);
    let forums = [0, 1, 2, 3].map(|number| format!("garden-{number}"));
    let mut regrets = Vec::new();
    for forum in &forums {
        regrets.push(format!("DELETE messages/{}?forum={forum}", ann.write(forum, "regretted").await?));
    }
    let sum = |said: &serde_json::Value, what: &str| -> u64 {
        said["peers"].as_array().into_iter().flatten().filter_map(|peer| peer[what].as_u64()).sum()
    };
    hub.until("three copies", "peers", |said| sum(said, "forums") >= 15 && sum(said, "files") >= 192).await;
    hub.done("erase wait").await?;
    let snapshot = hub.data_dir().join("snapshots/current.snapshot");
    let before = fs::read(&snapshot)?;

    hub.done("forum close f178 --yes").await?;
    for (forum, regret) in forums.iter().zip(&regrets) {
        ann.call(regret, "").await?;
        ann.write(forum, &format!("later in {forum}")).await?;
    }
    hub.kill().await?;
    hub.start(&limit)?;
    eventually("a forum and images have left the anchor's disk", PATIENCE, || async {
        let anchor = hub.data_dir().join("anchor");
        let kept = (Salvage::of_folder(&anchor).forums.len(), fs::read_dir(anchor.join("content"))?.count());
        ensure!(kept.0 < 4 && kept.1 < 32, "{kept:?}");
        Ok(())
    })
    .await;
    hub.kill().await?;
    fs::remove_dir_all(hub.data_dir().join("log"))?;
    fs::write(&snapshot, before)?;

    assert_run(hub, "recover --open all", 3, "1 forum and 0 accounts were deleted").await?;
    ensure!(hub.starts().await?, "{}", hub.log());
    for (forum, written) in forums.iter().zip(&written) {
        eventually("all is back", PATIENCE, || written.check(&hub.url)).await;
        let (texts, later) = (ann.read(forum).await?.concat(), format!("later in {forum}"));
        assert!(!texts.contains("regretted"));
        let has_saved = |peer: &Installation| {
            !files_with(&peer.data_dir().join("forgotten"), later.as_bytes()).is_empty()
        };
        eventually("the later message is kept", PATIENCE, || async {
            ensure!(texts.contains(&later) || server.volunteers.iter().any(has_saved), "{later}");
            Ok(())
        })
        .await;
    }
    assert!(ann.read("closed").await?.is_empty());
    Ok(())
}
