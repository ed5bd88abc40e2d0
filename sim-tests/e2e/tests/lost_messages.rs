//! What becomes of the changes and messages in the seconds that a recovery loses.

use std::fs;

use anyhow::{Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    archive::{Key, lose, settled},
    integrity::assert_exit,
};

/// Waits until this peer has an archive, and all copies are current.
///
/// `archive wait` alone is content with one copy, and skips a peer that has lost its connection for a moment.
pub async fn await_archive(hub: &Installation, peer: &Installation) {
    hub.until("all copies are current", "archive wait", |said| {
        let mut copies = said["copies"].as_array().into_iter().flatten();
        copies.all(|copy| copy["condition"] == "current") && peer.data_dir().join("archive/head").exists()
    })
    .await;
}

/// Copies a peer's archive as it is now. A recovery from that copy loses all that follows.
pub async fn archive_now(hub: &Installation, peer: &Installation) -> Result<TempDir> {
    await_archive(hub, peer).await;
    let copy = tempfile::tempdir()?;
    // The head is read first, because the pieces that it names are on the disk before it.
    let head = fs::read(peer.data_dir().join("archive/head"))?;
    let pieces = copy.path().join("archive/content");
    fs::create_dir_all(&pieces)?;
    for piece in fs::read_dir(peer.data_dir().join("archive/content"))?.flatten() {
        // A file that vanishes meanwhile was unfinished, so this head does not name it.
        let _ = fs::copy(piece.path(), pieces.join(piece.file_name()));
    }
    fs::write(copy.path().join("archive/head"), head)?;
    Ok(copy)
}

/// Writes elsewhere until the log has dropped its present records, from which a recovery would restore the old rows.
pub async fn trim_log(hub: &Installation, writer: &Person) -> Result<()> {
    hub.done("bounds set records=100").await?;
    let newest = hub.hubctl("--json status").await?.json()?["newest_task"].as_u64();
    for _ in 0..70 {
        writer.write("filler", "more").await?;
    }
    eventually("the log is trimmed", PATIENCE, || async {
        writer.write("filler", "more").await?;
        ensure!(hub.hubctl("--json status").await?.json()?["trimmed_through"].as_u64() >= newest);
        Ok(())
    })
    .await;
    Ok(())
}

async fn texts(reader: &Person, forum: &str) -> Result<Vec<String>> {
    let page = reader.call(&format!("GET messages?forum={forum}"), "").await?;
    let messages = page["messages"].as_array().into_iter().flatten();
    let mut texts: Vec<_> = messages.filter_map(|one| one["text"].as_str().map(str::to_owned)).collect();
    texts.sort();
    Ok(texts)
}

fn database(peer: &Installation) -> rusqlite::Result<rusqlite::Connection> {
    rusqlite::Connection::open(peer.data_dir().join("loop.sqlite3"))
}

/// Changes four messages that only the volunteers hold, and loses the server. Returns an archive from before the changes.
async fn change_and_lose(hub: &mut Installation, peers: &[Installation]) -> Result<(Key, TempDir)> {
    let with_anchor = peers.len() as u64 + 1;
    hub.until("all are here", "status", |said| said["connected_peers"] == with_anchor).await;
    hub.done("peer pause p1").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let liked = ann.write("tea", "liked").await?;
    let unliked = ann.write("tea", "unliked").await?;
    let edited = ann.write("tea", "draft").await?;
    let deleted = ann.write("tea", "deleted").await?;
    let like = |id| format!("messages/{id}/reactions/%F0%9F%91%8D?forum=tea");
    ann.call(&format!("PUT {}", like(unliked)), "").await?;
    trim_log(hub, &ann).await?;
    let key = Key::of(hub).await?;
    let archive = archive_now(hub, &peers[0]).await?;

    ann.call(&format!("PUT {}", like(liked)), "").await?;
    ann.call(&format!("DELETE {}", like(unliked)), "").await?;
    ann.call(&format!("PATCH messages/{edited}?forum=tea"), json!({"text": "edited"})).await?;
    ann.call(&format!("DELETE messages/{deleted}?forum=tea"), "").await?;
    for peer in peers {
        eventually("the last change is on the peer's disk", PATIENCE, || async {
            let shown = "SELECT 1 FROM tbl_ssshout WHERE var_shouted LIKE '%deleted' AND enm_active = 'true'";
            ensure!(!database(peer)?.prepare(shown)?.exists([])?);
            Ok(())
        })
        .await;
    }
    lose(hub, tempfile::tempdir()?.path()).await?;
    Ok((key, archive))
}

async fn await_texts(hub: &Installation, expected: &[&str]) -> Result<()> {
    let reader = Person::new(&hub.url, "Ben", 2)?;
    eventually("the messages are back", PATIENCE, || async {
        let texts = texts(&reader, "tea").await?;
        ensure!(texts == expected, "{texts:?}");
        Ok(())
    })
    .await;
    hub.until("nothing is missing", "check", |_| true).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_volunteer_undoes_the_lost_changes_also_after_a_restart() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let mut peers = [hub.add_volunteer("vera").await?];
    let (key, archive) = change_and_lose(&mut hub, &peers).await?;
    peers[0].kill().await?;
    peers[0].start("")?;
    key.recover_from(&mut hub, archive.path()).await?;
    await_texts(&hub, &["deleted", "draft", "liked", "unliked"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_messages_stay_in_a_forum_that_only_volunteers_hold() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let peers = [hub.add_volunteer("vera").await?, hub.add_volunteer("walt").await?];
    let (key, archive) = change_and_lose(&mut hub, &peers).await?;
    // Like peers of version 0.3.0, these have no earlier forms. So the hub repeats the changes on which they agree.
    for peer in &peers {
        database(peer)?.execute("DELETE FROM undo", [])?;
    }
    key.recover_from(&mut hub, archive.path()).await?;
    await_texts(&hub, &["edited", "liked", "unliked"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_messages_are_taken_back_once_and_only_for_their_readers() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let key = Key::of(&hub).await?;
    let peer = hub.add_volunteer("vera").await?;
    hub.until("all are here", "status", |said| said["connected_peers"] == 2).await;
    hub.done("confine passwords --off").await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let ben = Person::new(&hub.url, "Ben", 2)?;
    for forum in ["tea", "club", "closed"] {
        ann.write(forum, "early").await?;
    }
    ben.write("tea", "erased").await?;
    let erase_ben = format!("erase user {} --yes", ben.user().await?);
    let archive = archive_now(&hub, &peer).await?;

    let password = [("passcode", "club"), ("email-opt", &ann.email()), ("setforumpassword", "open sesame")];
    ann.form("confirm.php", &password, &[]).await?;
    for forum in ["tea", "club", "closed", "new"] {
        ann.write(forum, "late").await?;
    }
    let regret = ann.write("tea", "regret").await?;
    ben.write("tea", "erased too").await?;
    settled(&hub, 2).await?;
    lose(&mut hub, tempfile::tempdir()?.path()).await?;
    key.recover_from(&mut hub, archive.path()).await?;
    eventually("the peer has started over, and is connected", PATIENCE, || async {
        ensure!(peer.log().contains("started over"));
        ensure!(hub.hubctl("--json status").await?.json()?["connected_peers"] == 2);
        Ok(())
    })
    .await;
    hub.done(&erase_ben).await?;
    hub.done("forum close f180 --yes").await?;

    let first = hub.hubctl("--json archive reclaim vera").await?.json()?;
    assert_eq!((&first["messages"], &first["messages_left_out"]), (&json!(3), &json!(1)), "{first}");
    assert_eq!(texts(&ann, "club").await?, ["early"]);
    assert!(texts(&ann, "new").await.is_err());
    let new = &first["forums"][0]["forum"];
    hub.done(&format!("confine forum f{new} --off")).await?;
    assert_eq!(texts(&ann, "new").await?, ["late"]);

    ann.call(&format!("DELETE messages/{regret}?forum=tea"), "").await?;
    hub.done(&format!("forum close f{new} --yes")).await?;
    let from_folder = format!("archive reclaim --folder {} --public f179", peer.data_dir().display());
    assert_exit(&hub, &from_folder, 0, "messages taken back: 1").await?;
    assert_exit(&hub, "archive reclaim vera", 0, "messages taken back: 0").await?;
    for forum in ["tea", "club"] {
        assert_eq!(texts(&ann, forum).await?, ["early", "late"]);
    }
    Ok(())
}
