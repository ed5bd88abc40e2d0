//! Damaged copies are found, kept out of backups and new replicas, and repaired, also from a backup.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    client::Visitor,
    expect::eventually,
    hubctl::done,
    images::{fetch, share},
    installation::{Installation, PATIENCE},
    replica,
    site::Person,
    system::System,
};
use rusqlite::Connection;
use serde_json::json;

const FORUM: &str = "ajps_tea";

async fn write(hub: &Installation, count: usize) -> Result<Vec<u64>> {
    let (ann, mut ids) = (Person::new(&hub.url, "Ann", 1)?, Vec::new());
    for number in 0..count {
        ids.push(ann.post(FORUM, &format!("true words {number}")).await?);
    }
    Ok(ids)
}

fn database(holder: &Installation) -> Result<Connection> {
    let files = ["anchor/loop.sqlite3", "loop.sqlite3"].map(|file| holder.data_dir().join(file));
    Ok(Connection::open(files.iter().find(|file| file.exists()).context("no database")?)?)
}

pub async fn wait_for_true_rows(holder: &Installation, count: u32) {
    eventually("true rows on disk", PATIENCE, || async {
        let query = "SELECT count(*) FROM tbl_ssshout WHERE var_shouted_processed LIKE '%true words%'";
        let found: u32 = database(holder)?.query_row(query, [], |row| row.get(0))?;
        ensure!(found == count, "{found} of {count}");
        Ok(())
    })
    .await;
}

pub fn reword(holder: &Installation, id: u64) -> Result<()> {
    let change = "UPDATE tbl_ssshout SET var_shouted_processed = replace(var_shouted_processed, 'true words', 'false words')";
    assert_eq!(database(holder)?.execute(&format!("{change} WHERE int_ssshout_id = {id}"), [])?, 1);
    Ok(())
}

fn flip_a_bit_in_each_file(folder: &std::path::Path) -> Result<()> {
    for file in fs::read_dir(folder)? {
        let (path, at) = (file?.path(), 99);
        let mut bytes = fs::read(&path)?;
        bytes[at] ^= 1;
        fs::write(path, bytes)?;
    }
    Ok(())
}

pub async fn assert_exit(hub: &Installation, line: &str, code: i32, words: &str) -> Result<()> {
    let said = hub.hubctl(line).await?;
    let text = format!("{} {}", said.out, said.err).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.code == Some(code) && text.contains(words), "hubctl {line}: {said:?}");
    Ok(())
}

pub async fn wait_for_confirmed_copies(hub: &Installation, count: usize) {
    hub.until("confirmed copies", "forum show f178", |shown| {
        shown["replicas"].as_array().map(Vec::len) == Some(count) && shown["unconfirmed"] == json!([])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_true_although_no_single_copy_is() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (bob, cy) = (hub.add_volunteer("bob").await?, hub.add_volunteer("cy").await?);
    let ids = write(&hub, 6).await?;
    wait_for_confirmed_copies(&hub, 3).await;
    for holder in [&hub, &bob, &cy] {
        wait_for_true_rows(holder, 6).await;
    }
    reword(&bob, ids[0])?;
    reword(&cy, ids[0])?;
    let blamed = hub.hubctl("verify f178").await?.err;
    assert!(blamed.contains("bob") && blamed.contains("cy") && !blamed.contains("anchor"), "{blamed}");

    database(&hub)?.execute(&format!("DELETE FROM tbl_ssshout WHERE int_ssshout_id > {}", ids[3]), [])?;
    let kept = hub.done(&format!("backup {}/one", folder.path().display())).await?;
    assert_eq!(
        (&kept["forums"][0]["verification"], &kept["forums"][0]["messages"]),
        (&json!("fingerprints"), &json!(6))
    );
    assert!(!fs::read_to_string(folder.path().join("one/forum-178.sql"))?.contains("false words"));
    for holder in [&hub, &bob, &cy] {
        wait_for_true_rows(holder, 6).await;
    }

    // No fingerprint covers a title, so the other copies outvote this one.
    database(&cy)?.execute("UPDATE tbl_layer SET var_title = 'forged'", [])?;
    hub.hubctl("check").await?;
    hub.until("three equal copies", "verify f178", |said| said["replicas"][2].is_object()).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_heals_without_an_operator() -> Result<()> {
    let hub = Installation::standalone().await?;
    let bob = hub.add_volunteer("bob").await?;
    let ids = write(&hub, 2).await?;
    wait_for_confirmed_copies(&hub, 2).await;
    // Whichever of the two seeds the next replica passes damage on.
    for (holder, id) in [&hub, &bob].into_iter().zip(ids) {
        wait_for_true_rows(holder, 2).await;
        reword(holder, id)?;
    }
    let cy = hub.add_volunteer("cy").await?;
    for holder in [&cy, &hub, &bob] {
        wait_for_true_rows(holder, 2).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn all_copies_of_a_suspended_peer_are_repaired_when_it_returns() -> Result<()> {
    let mut system = System::start().await?;
    let ann = Person::new(&system.hub(0), "Ann", 1)?;
    for forum in [FORUM, "ajps_unread"] {
        ann.post(forum, "true words").await?;
    }
    system.wait_for_disks().await?;
    let peers = async |system: &System| {
        done(system, 0, "peers").await?["peers"].as_array().cloned().context("no peers")
    };
    let liar = system.cluster.data_dir(system.replicas(FORUM).await?[0]);
    // A hub asks one peer for a forum's rows, and it need not be this one.
    for round in 0.. {
        ensure!(round < 20, "the peer is never suspended");
        system.cluster.stop_all(|_, _| {}).await;
        let change = "UPDATE tbl_ssshout SET var_shouted_processed = replace(var_shouted_processed, 'true words', 'false words')";
        replica::open(&liar)?.execute(change, [])?;
        system.cluster.start_all().await?;
        for hub in system.hubs() {
            let shown = eventually("a list", PATIENCE, || async { ann.at(&hub).read(FORUM).await }).await;
            assert!(!shown.concat().contains("false words"), "{shown:?}");
        }
        if peers(&system).await?.iter().any(|peer| peer["breaches"] != 0) {
            break;
        }
    }
    // The first suspension lasts a minute.
    eventually("true rows in both forums", Duration::from_secs(60) + 3 * PATIENCE, || async {
        let query = "SELECT count(*) FROM tbl_ssshout WHERE var_shouted_processed LIKE '%true words%'";
        let found: u32 = replica::open(&liar)?.query_row(query, [], |row| row.get(0))?;
        ensure!(found == 2, "{found} of 2");
        Ok(())
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn images_get_three_copies_and_a_bad_one_is_replaced() -> Result<()> {
    let hub = Installation::standalone().await?;
    share(&hub.url, &Visitor::arrive(&hub.url, FORUM).await?, 1).await?;
    let (bob, _cy) = (hub.add_volunteer("bob").await?, hub.add_volunteer("cy").await?);
    hub.until("both sizes on all peers", "peers", |said| (0..3).all(|at| said["peers"][at]["files"] == 2))
        .await;
    let content = bob.data_dir().join("content");
    let file = fs::read_dir(&content)?.next().context("no file")??.path();
    let intact = fs::read(&file)?;
    flip_a_bit_in_each_file(&content)?;
    assert_exit(&hub, "check", 0, "All damage that was found is repaired").await?;
    assert_eq!(fs::read(file)?, intact);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_to_the_only_copy_is_reported_and_repaired_from_a_backup() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let root = folder.path().display();
    let ids = write(&hub, 3).await?;
    let image = share(&hub.url, &Visitor::arrive(&hub.url, FORUM).await?, 1).await?;
    hub.done(&format!("backup {root}/good")).await?;
    hub.done(&format!("erase message {} --name f178 --yes", ids[1])).await?;
    write(&hub, 2).await?;
    wait_for_true_rows(&hub, 4).await;
    // As long as the log has a message, it needs no other copy.
    reword(&hub, ids[0])?;
    assert_exit(&hub, "check", 0, "All damage that was found is repaired").await?;
    wait_for_true_rows(&hub, 4).await;

    crate::lost_messages::trim_log(&hub, &Person::new(&hub.url, "Cy", 3)?).await?;
    hub.kill().await?;
    reword(&hub, ids[0])?;
    flip_a_bit_in_each_file(&hub.data_dir().join("anchor/content"))?;
    hub.start("")?;
    hub.ready().await;

    let reader = Person::new(&hub.url, "Bob", 2)?;
    reader.read(FORUM).await?;
    assert!(fetch(&hub.url, &image).await.is_err());
    eventually("both in the status", PATIENCE, || async {
        let said = hub.hubctl("--json status").await?;
        ensure!(
            said.code == Some(5)
                && said.out.contains("f178 are damaged")
                && said.out.contains("files are damaged"),
            "{said:?}"
        );
        Ok(())
    })
    .await;
    assert_exit(&hub, "check", 1, &format!("[{}]", ids[0])).await?;
    assert_exit(&hub, &format!("backup {root}/bad"), 6, "has a damaged one").await?;
    assert_exit(&hub, &format!("restore {root}/bad"), 1, "no good copy of 1 damaged").await?;

    assert_eq!(hub.done(&format!("restore {root}/good")).await?["imported"]["messages"], 1);
    assert_eq!(reader.read(FORUM).await?.iter().filter(|text| text.contains("true words")).count(), 4);
    fetch(&hub.url, &image).await?;
    hub.until("a green status", "status", |_| true).await;
    Ok(())
}
