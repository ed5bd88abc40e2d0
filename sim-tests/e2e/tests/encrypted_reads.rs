//! A restarted hub has only its peers' ciphertexts. It reads, searches, repairs and erases them, and shows none that was tampered with.

use anyhow::{Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use rusqlite::Connection;
use serde_json::{Value, json};

use crate::{desks::create_desk, integrity::wait_for_confirmed_copies};

const FORUM: &str = "lobby";

/// Waits until a database has so many encrypted rows.
async fn wait_for_ciphertexts(database: &Connection, wanted: u32) {
    wait_for_ciphertexts_where(database, "TRUE", wanted).await;
}

/// Does the same for the rows that meet a condition in SQL.
async fn wait_for_ciphertexts_where(database: &Connection, condition: &str, wanted: u32) {
    let query = format!(
        "SELECT count(DISTINCT var_shouted_processed) FROM tbl_ssshout \
         WHERE var_shouted_processed LIKE '<encrypted %' AND {condition}"
    );
    eventually("the peer has the ciphertexts", PATIENCE, || async {
        let count: u32 = database.query_row(&query, [], |row| row.get(0))?;
        ensure!(count == wanted, "it has {count}");
        Ok(())
    })
    .await;
}

/// Empties the hub's cache, and runs `sql` on its anchor's database meanwhile.
async fn restart(hub: &mut Installation, anchor: &Connection, sql: &str) -> Result<()> {
    hub.kill().await?;
    anchor.execute_batch(sql)?;
    ensure!(hub.starts().await?);
    Ok(())
}

/// A forum's texts from the oldest on, and whether the list says that it is incomplete.
async fn list(reader: &Person) -> Result<Value> {
    let list = reader.call(&format!("GET messages?forum={FORUM}"), "").await?;
    let texts: Vec<_> =
        list["messages"].as_array().into_iter().flatten().rev().map(|one| &one["text"]).collect();
    Ok(json!([texts, list["incomplete"] == true]))
}

#[tokio::test(flavor = "multi_thread")]
async fn tampered_ciphertexts_are_left_out_until_another_copy_repairs_them() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let mut volunteer = hub.add_volunteer("vera").await?;
    hub.until("the volunteer has come", "peers", |said| said["peers"][1]["connected_to_hub"] == 1).await;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let ben = Person::new(&hub.url, "Ben", 2)?;
    ben.write(FORUM, "hello").await?;
    let texts = ["hello", "altered", "swapped", "withheld", "replaced", "published", "intact"];
    let mut ids = Vec::new();
    for text in &texts[1..] {
        let post = json!({"forum": FORUM, "text": text, "to": ben.user().await?});
        ids.push(ann.call("POST messages", post).await?["id"].take());
    }
    wait_for_confirmed_copies(&hub, 2).await;
    let anchor = Connection::open(hub.data_dir().join("anchor/loop.sqlite3"))?;
    wait_for_ciphertexts(&anchor, 6).await;
    wait_for_ciphertexts(&Connection::open(volunteer.data_dir().join("loop.sqlite3"))?, 6).await;

    let intact = format!("SELECT var_shouted_processed FROM tbl_ssshout WHERE int_ssshout_id = {}", ids[5]);
    let changes = [
        "var_shouted_processed = substr(var_shouted_processed, 1, 60) || upper(substr(var_shouted_processed, 61))",
        &format!("var_shouted_processed = ({intact})"),
        "enm_active = 'false'",
        "var_shouted = 'Ann: forged', var_shouted_processed = 'Ann: forged'",
        "var_whisper_to = '', int_whisper_to_id = NULL",
    ];
    let updates = changes
        .iter()
        .zip(&ids)
        .map(|(change, id)| format!("UPDATE tbl_ssshout SET {change} WHERE int_ssshout_id = {id}"));
    volunteer.kill().await?;
    restart(&mut hub, &anchor, &updates.collect::<Vec<_>>().join(";")).await?;
    let stranger = Person::new(&hub.url, "Eve", 3)?;
    assert_eq!(eventually("read", PATIENCE, || list(&ben)).await, json!([["hello", "intact"], true]));
    assert_eq!(list(&stranger).await?, json!([["hello"], true]));

    volunteer.start("")?;
    eventually("the check has repaired the anchor", PATIENCE, || async {
        let checked = hub.done("check").await?;
        ensure!(checked["bad_copies"] == json!([]), "{checked}");
        Ok(())
    })
    .await;
    wait_for_ciphertexts_where(&anchor, "enm_active = 'true' AND var_whisper_to != ''", 6).await;
    volunteer.kill().await?;
    restart(&mut hub, &anchor, "").await?;
    assert_eq!(eventually("read", PATIENCE, || list(&ben)).await, json!([texts, false]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn ciphertexts_are_searched_exported_and_rid_of_an_erased_users_traces() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let desk = create_desk(&owner).await?;
    owner.act(&desk, "", json!({"set_confinement": {"confined": false}})).await?;
    for number in 10..18 {
        Person::new(&hub.url, "Guest", number)?
            .write(&format!("{desk}/chat"), &format!("order KX{number}"))
            .await?;
    }
    let ann = Person::new(&hub.url, "Ann", 2)?;
    let ben = Person::new(&hub.url, "Benedict", 3)?;
    ann.write(FORUM, "hello").await?;
    let question = json!({"forum": FORUM, "name": "Benedict", "text": "tea?", "to": ann.user().await?});
    let question = ben.call("POST messages", question).await?;
    let answer = ann
        .call("POST messages", json!({"forum": FORUM, "text": "gladly", "reply_to": question["id"]}))
        .await?;
    ben.call(&format!("PUT messages/{}/reactions/👍?forum={FORUM}", answer["id"]), "").await?;
    let anchor = Connection::open(hub.data_dir().join("anchor/loop.sqlite3"))?;
    wait_for_ciphertexts(&anchor, 10).await;
    restart(&mut hub, &anchor, "").await?;
    let shown = eventually("read", PATIENCE, || ann.read(FORUM)).await.concat();
    assert!(shown.contains("↩ Benedict") && shown.contains('👍'), "{shown}");

    for (q, count) in [("order", 8), ("kx10", 1), ("crypt", 0)] {
        eventually("the search is complete", PATIENCE, || async {
            let found = owner.act(&desk, "", json!({"search_conversations": {"q": q}})).await?;
            ensure!(found["unsearched"] != true, "{found}");
            assert_eq!(found["conversations"].as_array().map_or(0, Vec::len), count, "{found}");
            Ok(())
        })
        .await;
    }
    assert!(owner.ask(&desk, "", &json!({"export_site": {}})).await?.body.contains("order KX"));
    assert!(ben.ask("", "", &json!({"export_data": {}})).await?.body.contains("tea?"));

    ben.act("", "", json!({"erase_self": {}})).await?;
    wait_for_ciphertexts(&anchor, 9).await;
    restart(&mut hub, &anchor, "").await?;
    eventually("his traces are gone", PATIENCE, || async {
        let shown = ann.read(FORUM).await?.concat();
        ensure!(shown.contains("gladly") && !shown.contains("Benedict") && !shown.contains('👍'), "{shown}");
        Ok(())
    })
    .await;
    Ok(())
}
