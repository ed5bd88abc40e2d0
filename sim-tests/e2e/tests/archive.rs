//! The archive on peers: what they get to see, what operators are told, and recoveries from it. `model/loss.rs` loses a busy server.

use std::{fs, path::Path};

use anyhow::{Context, Result, anyhow, ensure};
use loop_archive::{Cipher, Folder, Generation, RecoveryKey, Store};
use loop_sim_tests::{
    client::client,
    damage::{copy_folder, files_in},
    expect::eventually,
    hubctl::Said,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
    small_server::{ANCHOR_MIB, SmallServer, await_within},
    wire::Wire,
};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::{
    desks::{conversations, create_desk},
    erasure::files_with,
    integrity::{assert_exit, reword, wait_for_true_rows},
    sink::{Sink, link_in},
};

/// A recovery key in a file.
pub struct Key(pub NamedTempFile);

impl Key {
    /// Switches the archive on.
    pub async fn of(hub: &Installation) -> Result<Self> {
        Self::typed(hub.done("archive on").await?["recovery_key"].as_str().context("no key")?)
    }

    pub fn typed(text: &str) -> Result<Self> {
        let file = NamedTempFile::new()?;
        fs::write(&file, text.to_lowercase().replace('-', " "))?;
        Ok(Self(file))
    }

    fn flag(&self) -> String {
        format!("--key-file {}", self.0.path().display())
    }

    pub async fn recover(&self, hub: &Installation, flags: &str) -> Result<Said> {
        hub.run(format!("recover {} --yes {flags}", self.flag()).trim()).await
    }

    /// Recovers from a peer's folder, and starts the server.
    pub async fn recover_from(&self, hub: &mut Installation, peer: &Path) -> Result<()> {
        let said = self.recover(hub, &format!("--peer {}", peer.display())).await?;
        ensure!(said.code == Some(0) && hub.starts().await?, "{said:?}\n{}", hub.log());
        Ok(())
    }

    /// Whether whoever has the key finds a text in a peer's copy. Pieces that no head leads to could hide one.
    pub async fn reveals(&self, peer: &Installation, text: &str) -> Result<bool> {
        let (cipher, copy) =
            (Cipher::new(&RecoveryKey::read(self.0.path())?), Folder::of_peer(&peer.data_dir()));
        let generation =
            Generation::load(&cipher, cipher.open_head(&copy.fetch(None).await?)?, &copy).await?;
        let (anchor, mut is_in_state) = (tempfile::tempdir()?, false);
        let rebuilt = generation.rebuild(&cipher, &copy, anchor.path(), u64::MAX, &mut |state, _| {
            is_in_state |=
                String::from_utf8_lossy(&loop_raft_store::machine::snapshot::encode(state)).contains(text);
        })?;
        rebuilt.database.finish(rebuilt.state.newest())?;
        let has_strays = files_in(&peer.data_dir().join("archive/content"))?.len() > generation.pieces.len();
        Ok(is_in_state || has_strays || !files_with(anchor.path(), text.as_bytes()).is_empty())
    }
}

/// Kills a server, and moves its folder away.
pub async fn lose(hub: &mut Installation, to: &Path) -> Result<()> {
    hub.kill().await?;
    copy_folder(&hub.data_dir(), to)?;
    Ok(fs::remove_dir_all(hub.data_dir())?)
}

/// Waits until so many peers are connected, all is well, and all copies are equal. Nobody may have been blamed on the way.
pub async fn settled(hub: &Installation, peers: u64) -> Result<()> {
    hub.until("all are back", "status", |said| said["connected_peers"] == peers).await;
    copies_agree(hub).await
}

/// Does the same after a recovery that has lost writes. As status advises, the operator gives up what the peers have kept of them.
pub async fn settled_without_lost_writes(hub: &Installation, peers: u64) -> Result<()> {
    eventually("the lost writes are given up", PATIENCE, || async {
        let said = hub.hubctl("--json status").await?;
        ensure!(said.json()?["connected_peers"] == peers, "{said:?}");
        hub.done("archive wait").await?;
        hub.done("archive discard --yes").await?;
        let said = hub.done("status").await?;
        ensure!(!said.to_string().contains("archive discard"), "{said}");
        Ok(())
    })
    .await;
    copies_agree(hub).await
}

async fn copies_agree(hub: &Installation) -> Result<()> {
    for forum in hub.done("forums").await?["forums"].as_array().into_iter().flatten() {
        hub.until("equal copies", &format!("verify f{}", forum["forum"]), |_| true).await;
    }
    let evidence = hub.done("evidence").await?;
    ensure!(evidence["cases"] == json!([]), "{evidence}");
    hub.done("archive wait").await.map(drop)
}

pub async fn reports(hub: &Installation, code: i32, text: &str) {
    eventually(text, PATIENCE, || async {
        let said = hub.hubctl("status").await?;
        ensure!(said.code == Some(code) && said.out.contains(text), "{said:?}");
        Ok(())
    })
    .await;
}

/// Starts a standalone hub whose tapped peers cannot bypass their wires when they reconnect.
///
/// The hub announces a short form of 127.0.0.1. A peer takes that for another machine, which it never calls without TLS.
pub async fn start_hub_for_taps(flags: &str) -> Result<Installation> {
    let mut hub = Installation::hub()?;
    let grpc = hub.flag("--grpc-listen").context("no port")?.replace("127.0.0.1", "127.0.1");
    let http = hub.flag("--http-listen").context("no port")?;
    let addresses = format!("--cluster 1={grpc}/{http} --public-url {}", hub.url);
    hub.start(&format!("--standalone {addresses} {flags}"))?;
    hub.ready().await;
    Ok(hub)
}

/// Starts a peer that has joined again without TLS, behind a wire that keeps all bytes.
pub async fn tap(hub: &Installation, peer: Installation) -> Result<(Installation, Wire)> {
    eventually("connected", PATIENCE, || async { peer.log().find(" connected").context("not yet") }).await;
    let code = format!("--join-token {}", peer.flag("--join-token").context("no code")?);
    let (mut peer, wire) =
        (peer.without(&code), Wire::to(hub.flag("--grpc-listen").context("no port")?.parse()?).await?);
    peer.kill().await?;
    fs::remove_file(peer.data_dir().join("hubs-key"))?;
    peer.start(&format!("--hub {}", wire.addr))?;
    Ok((peer, wire))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_peer_that_can_read_nothing_brings_everything_back() -> Result<()> {
    let (sink, scrap) = (Sink::start().await?, tempfile::tempdir()?);
    let mut hub = start_hub_for_taps(&sink.mail_flags()).await?;
    let (owner, ann) =
        (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Annabel", 2)?);
    let desk = create_desk(&owner).await?;
    let (chat, bot) = (format!("{desk}/chat"), owner.create_bot(&desk, "Helper", "write").await?);
    ann.write(&chat, "my street is Mill Lane").await?;
    reports(&hub, 0, "losing this machine would cost everything").await;
    assert_exit(&hub, "archive wait", 7, "the archive is off").await?;

    let (peer, wire) = tap(&hub, hub.add_peer("--archive-only", "", None).await?).await?;
    let key = Key::of(&hub).await?;
    hub.done("archive wait").await?;
    // Neither of these may turn it into an ordinary peer.
    hub.done("peer resume p2").await?;
    assert_ne!(hub.hubctl("confine allow p2").await?.code, Some(0));
    let url = upload(&hub.url, &ann.session, &noise(1)?).await.map_err(|told| anyhow!(told))?;
    ann.write("lobby", &format!("a public picture {url}")).await?;
    let (image, regret) = (fetch("", &url).await?, ann.write(&chat, "a regretted remark").await?);
    hub.done("archive wait").await?;
    assert!(key.reveals(&peer, "regretted").await?);
    ann.call(&format!("DELETE messages/{regret}?forum={chat}"), "").await?;
    hub.done("erase wait").await?;
    assert_exit(&hub, &format!("archive drill {}", key.flag()), 0, "2 forums, 2 messages").await?;
    assert!(!key.reveals(&peer, "regretted").await?);
    reports(&hub, 0, "would cost the last few seconds").await;

    let (token, heard) = (fs::read_to_string(hub.data_dir().join("admin-token"))?, wire.heard());
    assert!(heard.contains("LOOPARC") && heard.len() > image.len());
    for text in [
        "Mill Lane",
        "public picture",
        "Annabel",
        "lobby",
        "127.1.",
        "JFIF\0",
        &desk,
        &owner.email(),
        token.trim(),
    ] {
        assert!(!heard.contains(text) && files_with(&peer.data_dir(), text.as_bytes()).is_empty(), "{text}");
    }

    let link = link_in(&sink.mail_with(&owner.email(), "link.php").await, "link.php")?.to_owned();
    lose(&mut hub, scrap.path()).await?;
    let said = key.recover(&hub, "--wait-s 1").await?;
    ensure!(said.code == Some(0) && hub.starts().await?, "{said:?}\n{}", hub.log());
    assert!(ann.read(&chat).await?.concat().contains("Mill Lane") && fetch("", &url).await? == image);
    assert_eq!(conversations(&owner, &desk).await?.as_array().map(Vec::len), Some(1));
    assert_eq!(
        ann.call("GET search?forum=lobby&q=picture", "").await?["messages"].as_array().map(Vec::len),
        Some(1)
    );
    assert_eq!(client(PATIENCE).get(link).send().await?.status(), 200);
    assert_eq!(fs::read_to_string(hub.data_dir().join("admin-token"))?, token);
    let visitor = conversations(&owner, &desk).await?[0]["user_id"].take();
    bot.call("POST messages", json!({"forum": chat, "text": "beep", "to": visitor})).await?;
    hub.done("check").await?;
    hub.done("archive wait").await?;

    hub.done("archive off --yes").await?;
    hub.until("deleted", "archive status", |said| said["copies"] == json!([])).await;
    assert!(!peer.data_dir().join("archive").exists());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_key_or_copy_is_named_and_changes_nothing() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let [copy, scrap] = ["copy", "scrap"].map(|name| folder.path().join(name));
    let (key, peer) = (Key::of(&hub).await?, hub.add_volunteer("vera").await?);
    let other = Key::typed(&RecoveryKey::of_group(&"another group's secret".to_owned().into()).expose())?;
    hub.done("archive wait").await?;
    assert_exit(&hub, &format!("archive drill {}", other.flag()), 1, "not the server's recovery key").await?;
    let largest = |dir: &Path| {
        let pieces = fs::read_dir(dir.join("archive/content"))?.flatten();
        anyhow::Ok(
            pieces
                .max_by_key(|piece| piece.metadata().map_or(0, |meta| meta.len()))
                .context("no piece")?
                .path(),
        )
    };
    fs::write(largest(&peer.data_dir())?, "rot")?;
    assert_exit(&hub, &format!("archive drill {}", key.flag()), 1, "would not bring the server back").await?;
    hub.done("erase wait").await?;
    hub.done(&format!("archive drill {}", key.flag())).await?;

    hub.kill().await?;
    assert!(key.recover(&hub, "").await?.err.contains("has the data of a hub"));
    fs::rename(hub.data_dir(), scrap)?;
    fs::create_dir(&copy)?;
    let cut = |file: &Path| Ok(fs::write(file, &fs::read(file)?[..100])?);
    let (from_copy, mistyped) = (format!("--peer {}", copy.display()), Key::typed(&"7".repeat(56))?);
    type Harm<'a> = &'a dyn Fn() -> Result<()>;
    let cases: [(&Key, &str, Harm<'_>, &str); 6] = [
        (&mistyped, &from_copy, &|| Ok(()), "mistyped"),
        (&other, &from_copy, &|| Ok(()), "another recovery key"),
        (&other, "--wait-s 1", &|| Ok(()), "recovery key of another server"),
        (
            &key,
            &from_copy,
            &|| cut(&copy.join("archive/head")),
            "head of its archive is damaged or cut short",
        ),
        (&key, &from_copy, &|| cut(&largest(&copy)?), "of the archive is damaged or cut short"),
        (&key, &from_copy, &|| Ok(fs::remove_file(largest(&copy)?)?), "of the archive is missing"),
    ];
    for (key, flags, harm, expected) in cases {
        copy_folder(&peer.data_dir().join("archive"), &copy.join("archive"))?;
        harm()?;
        let said = key.recover(&hub, flags).await?;
        assert!(said.code == Some(1) && said.err.contains(expected), "{expected}: {said:?}");
        assert_eq!(fs::read_dir(hub.data_dir())?.count(), 0, "{expected}");
    }

    let command = format!("recover {} --yes", key.flag());
    let mut interrupted = hub.command(&command)?.kill_on_drop(true).spawn()?;
    eventually("begun", PATIENCE, || async { hub.data_dir().join("recovery.download").metadata() }).await;
    interrupted.kill().await?;
    ensure!(!hub.starts().await? && hub.log().contains("run it again"), "{}", hub.log());
    key.recover_from(&mut hub, &peer.data_dir()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_keeps_what_a_server_from_an_old_archive_has_forgotten() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let [old, scrap] = ["old", "scrap"].map(|name| folder.path().join(name));
    let (key, mut peer, ann) =
        (Key::of(&hub).await?, hub.add_volunteer("vera").await?, Person::new(&hub.url, "Ann", 1)?);
    // Only a peer that has seen a forum from its beginning knows that it never had a password.
    settled(&hub, 2).await?;
    ann.write("tea", "remembered").await?;
    settled(&hub, 2).await?;
    peer.kill().await?;
    copy_folder(&peer.data_dir(), &old)?;
    reports(&hub, 5, "the archive is behind").await;
    reports(&hub, 5, "where the archive on p2 ends").await;
    peer.start("")?;
    ann.write("tea", "later tea").await?;
    ann.write("cake", "later cake").await?;
    settled(&hub, 2).await?;

    lose(&mut hub, &scrap).await?;
    key.recover_from(&mut hub, &old).await?;
    reports(&hub, 8, "p2 offers newer messages").await;
    copies_agree(&hub).await?;
    assert_eq!((ann.read("tea").await?.len(), ann.read("cake").await?.len()), (1, 0));
    let forgotten = peer.data_dir().join("forgotten");
    for text in ["later tea", "later cake"] {
        assert!(!files_with(&forgotten, text.as_bytes()).is_empty(), "{text}");
    }
    assert!(files_with(&forgotten, b"remembered").is_empty());
    assert_exit(&hub, "erase wait", 6, "hubctl archive discard").await?;
    assert_exit(&hub, "archive reclaim p2", 0, "forgotten/archive-1").await?;
    reports(&hub, 8, "p2 has an archive with newer writes").await;
    let in_between = ann.write("tea", "in between").await?;
    hub.until("the peer has it", "verify f178", |_| true).await;
    hub.done("archive wait").await?;

    lose(&mut hub, &scrap).await?;
    key.recover_from(&mut hub, &forgotten.join("archive-1")).await?;
    reports(&hub, 8, "p2 offers newer messages").await;
    copies_agree(&hub).await?;
    assert_eq!((ann.read("tea").await?.len(), ann.read("cake").await?.len()), (2, 1));
    assert!(ann.write("tea", "at last").await? > in_between + 500_000);

    // The message of the rejected history has an id from beyond that history's jump.
    assert_exit(&hub, "archive reclaim p2", 0, "messages taken back: 1").await?;
    assert!(ann.read("tea").await?.concat().contains("in between"));
    fs::create_dir(forgotten.join("recovery-7"))?;
    fs::write(forgotten.join("recovery-7/f9.no-room"), "")?;
    assert_exit(&hub, "archive reclaim p2", 1, "f9: this peer had no room").await?;

    // The server has all that is in `archive-1`, so only the rejected history's archive is left.
    reports(&hub, 8, "forgotten/archive-2").await;
    fs::remove_dir_all(forgotten.join("archive-2"))?;
    reports(&hub, 0, "Erasures do not reach").await;
    hub.done("archive discard --yes").await?;
    assert!(!forgotten.exists());
    hub.done("erase wait").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_keeps_its_archive_through_a_failover_and_returns_as_one_server() -> Result<()> {
    let (mut first, scrap) = (Installation::standalone().await?, tempfile::tempdir()?);
    let mut others = [Installation::hub()?, Installation::hub()?];
    for hub in &mut others {
        first.add_hub(hub).await?;
    }
    let (key, small) =
        (Key::of(&others[0]).await?, first.add_peer("--archive-only", "--min-free 1000000G", None).await?);
    reports(&others[0], 5, "the archive does not fit on p4").await;
    drop(small);
    let (peer, ann) =
        (first.add_peer("--archive-only", "", None).await?, Person::new(&others[0].url, "Ann", 1)?);
    ann.write("tea", "before").await?;
    others[1].done("archive wait").await?;

    lose(&mut first, scrap.path()).await?;
    others[0].until("a new leader", "archive wait", |_| true).await;
    ann.write("tea", "after").await?;
    others[1].done(&format!("archive drill {}", key.flag())).await?;
    for hub in &mut others {
        hub.kill().await?;
    }

    key.recover_from(&mut first, &peer.data_dir()).await?;
    first.done("archive wait").await?;
    // A majority of the old group returns, and takes over neither the new server nor its peer.
    others.iter_mut().try_for_each(|hub| hub.start(""))?;
    eventually("the old hubs have met the new one", PATIENCE, || async {
        let logs: String = others.iter().map(Installation::log).collect();
        logs.find("for a stranger").or(logs.find("taken out")).context(logs)
    })
    .await;
    ann.at(&first.url).write("tea", "recovered").await?;
    assert_eq!(ann.at(&first.url).read("tea").await?.len(), 3);
    reports(&first, 0, "current on p5").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_does_not_replace_the_last_good_copy() -> Result<()> {
    let (mut hub, scrap) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (key, peer) = (Key::of(&hub).await?, hub.add_peer("--archive-only", "", None).await?);
    let ann = Person::new(&hub.url, "Ann", 1)?;
    hub.done("archive wait").await?;
    let id = ann.write("tea", "true words").await?;
    hub.done("archive wait").await?;
    wait_for_true_rows(&hub, 1).await;
    crate::lost_messages::trim_log(&hub, &ann).await?;
    reword(&hub, id)?;
    assert_exit(&hub, "erase wait --for 1s", 6, "").await?;
    reports(&hub, 5, "cannot be renewed").await;
    assert_exit(&hub, "archive status", 0, "keeps its intact copy").await?;

    lose(&mut hub, scrap.path()).await?;
    key.recover_from(&mut hub, &peer.data_dir()).await?;
    assert!(ann.read("tea").await?.concat().contains("true words"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_is_taken_back_deletes_its_old_copy() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (_key, mut peer) = (Key::of(&hub).await?, hub.add_peer("--archive-only", "", None).await?);
    hub.done("archive wait").await?;
    peer.kill().await?;
    hub.done("peer remove p2 --yes").await?;
    reports(&hub, 5, "would cost everything").await;

    // Without room for a new generation it keeps the old one.
    hub.done("peer resume p2").await?;
    peer.start("--min-free 1000000G")?;
    reports(&hub, 5, "does not fit on p2").await;
    assert_exit(&hub, "erase wait --for 10s", 6, "p2").await?;
    peer.kill().await?;
    hub.done("archive off --yes").await?;

    let mut peer = peer.without("--min-free 1000000G");
    peer.start("")?;
    hub.until("back", "status", |said| said["connected_peers"] == 2).await;
    hub.done("erase wait").await?;
    assert!(!peer.data_dir().join("archive").exists());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_server_returns_with_what_only_volunteers_have() -> Result<()> {
    let (mut server, folder) = (SmallServer::start().await?, tempfile::tempdir()?);
    let [old, scrap] = ["old", "scrap"].map(|name| folder.path().join(name));
    let (key, written) = (Key::of(&server.hub).await?, server.fill(4).await?);
    let (hub, source) = (&mut server.hub, &mut server.volunteers[0]);
    hub.until("a forum has left the anchor", "peers", |said| said["peers"][0]["forums"].as_u64() < Some(4))
        .await;
    // The scrub brings a generation without that forum.
    hub.done("erase wait").await?;
    hub.done(&format!("archive drill {}", key.flag())).await?;
    source.kill().await?;
    copy_folder(&source.data_dir().join("archive"), &old)?;
    source.start("")?;
    let (ann, forums) =
        (Person::new(&hub.url, "Ann", 1)?, [0, 1, 2, 3].map(|number| format!("garden-{number}")));
    for forum in &forums {
        ann.write(forum, "too late").await?;
    }

    lose(hub, &scrap).await?;
    key.recover_from(hub, &old).await?;
    settled_without_lost_writes(hub, 6).await?;
    for (forum, written) in forums.iter().zip(&written) {
        written.check(&hub.url).await?;
        assert!(!ann.read(forum).await?.concat().contains("too late"));
        ann.write(forum, "again").await?;
    }
    hub.done("check").await?;
    await_within(&hub.data_dir().join("anchor"), ANCHOR_MIB).await;
    Ok(())
}
