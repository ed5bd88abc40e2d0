//! `loop-hub recover` after the whole log is lost: every source counts, no id is given out twice, and forums stay in their sites.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use loop_proto::session::key_of;
use loop_sim_tests::{
    damage::copy_folder,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::json;

use crate::desks::{conversations, create_desk};

/// Gives the hub the files of `intact` without the `lost` ones, recovers and starts it, and returns the report.
async fn recovered(hub: &mut Installation, intact: &Path, lost: &str, sources: &str) -> Result<String> {
    copy_folder(intact, &hub.data_dir())?;
    for path in lost.split(' ').map(|name| hub.data_dir().join(name)) {
        if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
    }
    let said = hub.run(format!("recover --open all {sources}").trim()).await?;
    println!("without {lost}, with {sources}:\n{}", said.out);
    ensure!(said.code == Some(3) && !said.out.contains("Nothing is lost"), "{said:?}");
    ensure!(hub.starts().await?, "{}", hub.log());
    Ok(said.out)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_source_counts_and_ids_jump() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let [backup, old, intact] = ["backup", "old", "intact"].map(|name| folder.path().join(name));
    let (ann, bob) = (Person::new(&hub.url, "Ann", 1)?, Person::new(&hub.url, "Bob", 2)?);
    ann.write("tea", "in the snapshot").await?;
    hub.done("erase wait").await?;
    hub.kill().await?;
    copy_folder(&hub.data_dir(), &old)?;
    ensure!(hub.starts().await?, "{}", hub.log());
    ann.write("tea", "in the backup").await?;
    hub.done(&format!("backup {}", backup.display())).await?;
    bob.write("tea", "in the peer").await?;
    bob.write("cake", "in a new forum").await?;
    hub.done("check").await?;
    let ids = hub.done("ids").await?;
    hub.kill().await?;
    copy_folder(&hub.data_dir(), &intact)?;

    fs::remove_dir_all(hub.data_dir().join("log"))?;
    fs::remove_dir_all(hub.data_dir().join("anchor"))?;
    ensure!(!hub.starts().await? && hub.log().contains("recover --backup"), "{}", hub.log());
    // Without its snapshot it begins as a new server, whose intact files say nothing about the old one.
    fs::remove_dir_all(hub.data_dir().join("snapshots"))?;
    ensure!(hub.starts().await?, "{}", hub.log());
    hub.kill().await?;
    let said = hub.run(&format!("recover --backup {}", backup.display())).await?;
    ensure!(said.code == Some(1) && said.err.contains("hubctl restore"), "{said:?}");

    let (backup, peer) =
        (format!("--backup {}", backup.display()), format!("--peer {}/anchor", intact.display()));
    for (files, lost, sources, messages) in [
        (&intact, "log anchor", backup.as_str(), 2),
        (&intact, "log anchor snapshots", &backup, 2),
        (&intact, "log anchor", &peer, 3),
        (&old, "log", "", 1),
        // This log is whole, and only the other source shows that it is an old copy.
        (&old, "anchor", &backup, 2),
        (&old, "anchor", &peer, 3),
    ] {
        recovered(&mut hub, files, lost, sources).await?;
        assert_eq!(ann.read("tea").await?.len(), messages);
        let next = hub.done("ids").await?;
        for kind in ["next_message", "next_user", "next_forum", "next_task"] {
            assert!(next[kind].as_u64() > ids[kind].as_u64(), "{next} after {ids}");
        }
        hub.kill().await?;
    }
    Ok(())
}

async fn close_to_strangers(owner: &Person, site: &str) -> Result<()> {
    owner.act(site, "", json!({"set_confinement": {"members_only": true}})).await.map(drop)
}

/// The numbers of messages in a site's open conversations, the most recent first.
async fn inbox(owner: &Person, site: &str) -> Result<Vec<usize>> {
    let mut lengths = Vec::new();
    for one in conversations(owner, site).await?.as_array().context("no conversations")? {
        let shown = owner.act(site, "", json!({"show_conversation": {"id": one["id"]}})).await?;
        lengths.push(shown["messages"].as_array().map_or(0, Vec::len));
    }
    Ok(lengths)
}

/// Sites that have changed in every way since their backup.
struct Sites {
    owner: Person,
    /// Ann has asked before the backup and after it, Ben only after it.
    guests: [Person; 2],
    desk: String,
    /// It was made after the backup, for members only.
    new_club: String,
    removed: String,
    /// It was public at the time of the backup.
    turned: String,
    /// Private forums that are newer than the backup. The first is of a site that the backup has.
    new_forums: Vec<String>,
}

impl Sites {
    async fn make(hub: &Installation, backup: &Path) -> Result<Self> {
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        let guests = [Person::new(&hub.url, "Ann", 2)?, Person::new(&hub.url, "Ben", 3)?];
        let create = async || owner.create_site(json!({})).await;
        let (desk, club, removed, turned) =
            (create_desk(&owner).await?, create().await?, create().await?, create().await?);
        close_to_strangers(&owner, &club).await?;
        close_to_strangers(&owner, &removed).await?;
        owner.write(&format!("{turned}/old"), "minutes").await?;
        guests[0].write(&format!("{desk}/chat"), "a question").await?;
        hub.done("erase wait").await?;
        hub.done(&format!("backup {}", backup.display())).await?;

        let new_club = create().await?;
        close_to_strangers(&owner, &new_club).await?;
        close_to_strangers(&owner, &turned).await?;
        let mut new_forums = [&club, &new_club, &removed].map(|site| format!("{site}/new")).to_vec();
        for forum in &new_forums {
            owner.write(forum, "minutes").await?;
        }
        for guest in &guests {
            guest.write(&format!("{desk}/chat"), "a question").await?;
        }
        let asked = conversations(&owner, &desk).await?;
        new_forums.push(asked[0]["forum"].as_str().context("no forum")?.to_owned());
        owner.write(&new_forums[3], "an answer").await?;
        hub.done(&format!("site remove {removed} --yes")).await?;
        owner.write("tea", "for all").await?;
        owner.write(&format!("{club}/last"), "minutes").await?;
        hub.done("check").await?;
        eventually("notes of the last forum", PATIENCE, || async {
            ensure!(
                String::from_utf8_lossy(&fs::read(hub.data_dir().join("anchor/sites"))?).contains("/last")
            );
            Ok(())
        })
        .await;
        Ok(Self { owner, guests, desk, new_club, removed, turned, new_forums })
    }
}

async fn assert_hidden(stranger: &Person, forums: &[String]) -> Result<()> {
    for forum in forums {
        let answer = stranger.api(&format!("GET messages?forum={forum}"), "").await?;
        // A desk leads a stranger to an empty forum of their own.
        ensure!(
            answer.status == 403 || forum.contains('~') && answer.json()["messages"] == json!([]),
            "{forum}: {answer:?}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn forums_stay_in_their_sites_or_are_closed() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let [backup, intact] = ["backup", "intact"].map(|name| folder.path().join(name));
    let Sites { owner, guests, desk, new_club, removed, turned, new_forums } =
        Sites::make(&hub, &backup).await?;
    let (stranger, backup) = (Person::new(&hub.url, "Sam", 4)?, format!("--backup {}", backup.display()));
    hub.kill().await?;
    copy_folder(&hub.data_dir(), &intact)?;

    for (lost, sources) in [("log snapshots", backup.as_str()), ("log", ""), ("log snapshots", "")] {
        let report = recovered(&mut hub, &intact, lost, sources).await?;
        assert!(!report.contains("are closed"));
        assert_hidden(&stranger, &new_forums).await?;
        assert_hidden(&stranger, &[format!("{turned}/old")]).await?;
        let first = json!({"forum": format!("{new_club}/unopened"), "text": "hello"});
        assert_eq!(stranger.api("POST messages", first).await?.status, 403);
        assert_eq!(stranger.read("tea").await?.len(), 1);
        assert!(!hub.done("site list").await?.to_string().contains(&removed));
        for guest in &guests {
            assert_eq!(guest.read(&format!("{desk}/chat")).await?.len(), 2);
        }
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        for site in [&desk, &new_club].into_iter().filter(|_| report.contains("hubctl site transfer")) {
            owner.accept(&hub.done(&format!("site transfer {site} {}", owner.email())).await?).await?;
        }
        assert_eq!(inbox(&owner, &desk).await?, [2, 2]);
        assert_eq!(owner.read(&new_forums[1]).await?.len(), 1);
        hub.kill().await?;
    }

    // Volunteers' folders and those of earlier releases have no notes.
    recovered(&mut hub, &intact, "log snapshots anchor/sites", "").await?;
    assert_hidden(&stranger, &new_forums).await?;
    assert_eq!(stranger.read("tea").await?.len(), 1);
    hub.kill().await?;
    let report = recovered(&mut hub, &intact, "log snapshots anchor/sites", &backup).await?;
    assert!(report.contains("the sites of f180, f181, f182, f183, f184, f185,"));
    assert_hidden(&stranger, &new_forums).await?;
    hub.done("confine forum f184 --off").await?;
    assert_eq!(stranger.read("tea").await?.len(), 1);
    guests[1].write(&format!("{desk}/chat"), "a new conversation").await?;
    owner.write(&new_forums[0], "this puts it back into its site").await?;
    assert_eq!(hub.done("confine show --name f180").await?["inherited"], true);
    assert_hidden(&stranger, &new_forums).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_who_has_logged_out_stays_so() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, ann) = (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Ann", 2)?);
    let (forum, intact) = (format!("{}/chat", create_desk(&owner).await?), folder.path().join("intact"));
    let key = key_of(&ann.session);
    let wait_until_noted = async |expected| {
        eventually("new notes", PATIENCE, || async {
            let notes = fs::read(hub.data_dir().join("anchor/sites"))?;
            ensure!(String::from_utf8_lossy(&notes).contains(&key) == expected);
            Ok(())
        })
        .await;
    };
    ann.write(&forum, "my order").await?;
    wait_until_noted(true).await;
    ann.get("logout.php", &[]).await?;
    wait_until_noted(false).await;

    hub.kill().await?;
    copy_folder(&hub.data_dir(), &intact)?;
    recovered(&mut hub, &intact, "log snapshots", "").await?;
    assert!(ann.read(&forum).await?.is_empty());
    Ok(())
}
