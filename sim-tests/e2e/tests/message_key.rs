//! Private messages survive every way to copy a server, also when their key is lost for a while.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use loop_admin::Admin;
use loop_atomjump::{encryption::MARKER, unreadable::NOTICE};
use loop_proto::ids::ForumKey;
use loop_sim_tests::{
    damage::Harm,
    installation::{Installation, PATIENCE},
    site::Person,
    system::binary,
};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    access::texts, desks::create_desk, erasure::files_with, integrity::assert_exit, lost_messages::trim_log,
    status::wait_for_problem,
};

/// Every private text has this word in it.
const SECRET: &str = "hushhush";

pub async fn whisper(from: &Person, to: &Person, forum: &str, text: &str) -> Result<()> {
    from.call("POST messages", json!({"forum": forum, "text": text, "to": to.user().await?})).await.map(drop)
}

fn has(folder: &Path, text: &str) -> bool {
    !files_with(folder, text.as_bytes()).is_empty()
}

fn key_of(hub: &Installation) -> Result<String> {
    let keys = fs::read_to_string(hub.data_dir().join("anchor/message.key"))?;
    Ok(keys.lines().next().context("no key")?.to_owned())
}

async fn back_up(hub: &Installation) -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    hub.done(&format!("backup {}/backup", folder.path().display())).await?;
    Ok(folder)
}

/// Fails if a volunteer could get a private text from this server's anchor.
async fn assert_encrypted(hub: &Installation) -> Result<()> {
    // A backup also makes the anchor write everything to its disk.
    ensure!(has(back_up(hub).await?.path(), &format!("{SECRET} early")));
    let anchor = hub.data_dir().join("anchor");
    ensure!(has(&anchor, "said aloud") && !has(&anchor, SECRET));
    Ok(())
}

/// A server with a volunteer, and with a private message from Ann to Ben in the forum f178.
struct Server {
    hub: Installation,
    volunteer: Installation,
    ann: Person,
    ben: Person,
}

impl Server {
    async fn start() -> Result<Self> {
        let hub = Installation::standalone().await?;
        let volunteer = hub.add_volunteer("vera").await?;
        hub.until("both are here", "status", |said| said["connected_peers"] == 2).await;
        let ann = Person::with_account(&hub.url, "Ann", 1).await?;
        let ben = Person::new(&hub.url, "Ben", 2)?;
        ben.write("tea", "said aloud").await?;
        whisper(&ann, &ben, "tea", &format!("{SECRET} early")).await?;
        Ok(Self { hub, volunteer, ann, ben })
    }

    async fn await_equal_copies(&self, forum: &str) {
        let are_equal = |said: &serde_json::Value| said["equal"] == true && said["replicas"][1].is_object();
        self.hub.until("two equal copies", &format!("verify {forum}"), are_equal).await;
    }

    /// Stops both programs once the volunteer has everything on its disk.
    async fn stop(&mut self) -> Result<()> {
        self.await_equal_copies("f178").await;
        self.hub.done("erase wait").await?;
        self.hub.kill().await?;
        self.volunteer.kill().await
    }

    /// Builds a new server from the volunteer's folder. Also returns the report.
    async fn rebuild(&self, options: &str) -> Result<(Installation, String)> {
        let mut new = Installation::hub()?.with("--standalone");
        let said =
            new.run(&format!("recover --peer {} {options}", self.volunteer.data_dir().display())).await?;
        ensure!(said.code == Some(3) && new.starts().await?, "{said:?}");
        Ok((new, said.out))
    }
}

fn export(peer: &Path, options: &str) -> Result<()> {
    let ended = Command::new(binary("loop-peer"))
        .args(["export", "--data-dir"])
        .arg(peer)
        .args(options.split(' '))
        .output()?;
    ensure!(ended.status.success(), "{ended:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_plain_and_its_key_decrypts_what_a_volunteer_gets_later() -> Result<()> {
    let mut old = Server::start().await?;
    let desk = create_desk(&old.ann).await?;
    old.hub.done(&format!("confine site {desk} --off")).await?;
    let help = format!("{desk}/help");
    old.ben.write(&help, &format!("{SECRET} at the desk")).await?;
    let folder = back_up(&old.hub).await?;
    let backup = folder.path().join("backup");
    assert!(has(&backup, SECRET) && !has(&backup, MARKER));

    // A program of an earlier release cannot decrypt, and gets the same bytes from the hub.
    let [address, token] =
        ["ops-address", "admin-token"].map(|file| fs::read_to_string(old.hub.data_dir().join(file)));
    let admin =
        Admin::new(&[address?.trim().to_owned()], PATIENCE)?.with_token(token?.trim().to_owned().into())?;
    let mut copy = admin.copy_forum(178, false).await?;
    let mut sql = Vec::new();
    while let Some(bytes) = copy.next().await? {
        sql.extend(bytes);
    }
    assert_eq!(sql.len() as u64, copy.header.bytes);
    let saved = fs::read_to_string(backup.join("forum-178.sql"))?;
    assert!(String::from_utf8(sql)?.lines().skip(1).eq(saved.lines().skip(1)));

    whisper(&old.ann, &old.ben, "tea", &format!("{SECRET} late")).await?;
    old.ben.write(&help, &format!("{SECRET} again")).await?;
    let written = texts(&old.ben, "tea").await?;
    old.await_equal_copies("f179").await;
    old.stop().await?;

    let (new, _) = old.rebuild(&format!("--backup {}", backup.display())).await?;
    assert_eq!(texts(&old.ben.at(&new.url), "tea").await?, written);
    assert_eq!(texts(&old.ben.at(&new.url), &help).await?.len(), 2);
    assert_eq!(key_of(&new)?, key_of(&old.hub)?);
    assert_encrypted(&new).await?;

    let file = folder.path().join("forums.loop").display().to_string();
    export(
        &old.volunteer.data_dir(),
        &format!("--for-hubs {file} --people {}/people.loop", backup.display()),
    )?;
    let imported = Installation::standalone().await?;
    imported.done(&format!("import {file}")).await?;
    assert_encrypted(&imported).await?;
    // This server has encrypted something, so it must keep its own key.
    let own_key = key_of(&imported)?;
    let said = imported.hubctl(&format!("restore {}", backup.display())).await?;
    // The restore must reach its end, but may leave out what the import has brought.
    let is_partial = said.code == Some(1) && said.err.contains("a part of the backup was left out");
    assert!(said.code == Some(0) || is_partial, "{said:?}");
    assert_eq!(key_of(&imported)?, own_key);
    assert_encrypted(&imported).await?;

    // The volunteer passes the conversation off as a public forum.
    let database = rusqlite::Connection::open(old.volunteer.data_dir().join("loop.sqlite3"))?;
    let rename = "UPDATE tbl_layer SET passcode = ?, var_title = 'Square' WHERE int_layer_id = 179";
    assert_eq!(database.execute(rename, [ForumKey::of_name(b"square").to_hex()])?, 1);
    fs::copy(backup.join("message.key"), old.volunteer.data_dir().join("message.key"))?;
    let (deceived, report) = old.rebuild("").await?;
    assert!(report.contains("the passwords of f179"), "{report}");
    assert!(texts(&Person::new(&deceived.url, "Eve", 3)?, "square").await?.is_empty());
    assert_ne!(key_of(&deceived)?, key_of(&old.hub)?, "a key in a peer's folder only decrypts");

    let exported = folder.path().join("exported");
    export(&old.hub.data_dir().join("anchor"), &format!("--out {}", exported.display()))?;
    assert!(has(&exported, SECRET) && !has(&exported, MARKER));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_without_a_key_are_counted_and_kept_until_it_is_found() -> Result<()> {
    let mut old = Server::start().await?;
    // So many take several requests to decrypt.
    for number in 1..39 {
        whisper(&old.ann, &old.ben, "tea", &format!("{SECRET} {number}")).await?;
    }
    // The ciphertext of this one is larger than any plain message.
    whisper(&old.ann, &old.ben, "tea", &"🫖".repeat(4000)).await?;
    old.stop().await?;

    let (rebuilt, report) = old.rebuild("").await?;
    assert!(report.contains("the texts of 40 private messages"), "{report}");
    rebuilt.done("check").await?;
    wait_for_problem(&rebuilt, "unreadable_messages", true).await;
    rebuilt.done("accept unreadable-messages").await?;
    wait_for_problem(&rebuilt, "unreadable_messages", false).await;
    assert_eq!(texts(&Person::new(&rebuilt.url, "Cleo", 3)?, "tea").await?.len(), 1);
    let folder = back_up(&rebuilt).await?;
    assert!(has(folder.path(), NOTICE) && !has(folder.path(), SECRET));
    let restored = Installation::standalone().await?;
    restored.done(&format!("restore {}/backup", folder.path().display())).await?;

    let file = folder.path().join("forums.loop").display().to_string();
    export(&old.volunteer.data_dir(), &format!("--for-hubs {file}"))?;
    let imported = Installation::standalone().await?;
    Person::new(&imported.url, "Cleo", 3)?.write("lobby", "this takes the old ids").await?;
    let said = imported.hubctl(&format!("import {file}")).await?;
    assert!(said.code == Some(1) && said.err.contains("40 private messages"), "{said:?}");

    let with_key_of = |hub: &Installation| format!("decrypt {}/anchor/message.key", hub.data_dir().display());
    for hub in [&restored, &imported] {
        assert_exit(hub, &with_key_of(&rebuilt), 1, "still unreadable: 40").await?;
        wait_for_problem(hub, "unreadable_messages", true).await;
        assert_exit(hub, with_key_of(&old.hub).trim_end_matches("message.key"), 0, "decrypted: 40").await?;
        wait_for_problem(hub, "unreadable_messages", false).await;
        assert_encrypted(hub).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repaired_server_has_its_old_key_and_the_bytes_of_the_other_replica() -> Result<()> {
    let mut server = Server::start().await?;
    let Server { hub, ann, ben, .. } = &server;
    // A backup does not say that only the first of these two is encrypted.
    whisper(ann, ben, "cake", "before the confinement").await?;
    hub.done("confine allow vera").await?;
    hub.done("confine forum f179").await?;
    whisper(ann, ben, "cake", "during it").await?;
    let folder = back_up(hub).await?;
    trim_log(hub, ann).await?;
    whisper(ann, ben, "tea", &format!("{SECRET} in the log")).await?;
    let key = key_of(hub)?;
    server.stop().await?;

    for file in ["anchor/loop.sqlite3", "anchor/loop.sqlite3-wal"] {
        Harm::Deleted.strike(&server.hub.data_dir().join(file))?;
    }
    let said =
        server.hub.run(&format!("recover --backup {}/backup --accept-loss", folder.path().display())).await?;
    assert!(said.code == Some(3) && server.hub.starts().await?, "{said:?}");
    server.volunteer.start("")?;
    server.await_equal_copies("f178").await;
    server.await_equal_copies("f179").await;
    assert_eq!(texts(&server.ben, "tea").await?.len(), 3);
    assert_eq!(texts(&server.ben, "cake").await?.len(), 2);

    server.hub.kill().await?;
    for lost in ["log", "snapshots"] {
        fs::remove_dir_all(server.hub.data_dir().join(lost))?;
    }
    let said = server.hub.run("recover").await?;
    assert!(!said.out.contains("no key") && server.hub.starts().await?, "{said:?}");
    assert_eq!(key_of(&server.hub)?, key);
    assert_encrypted(&server.hub).await
}
