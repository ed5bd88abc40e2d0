//! A standalone server with little memory, and a forum with more names than a window remembers.

use std::time::Duration;

use anyhow::{Result, ensure};
use loop_proto::ids::ForumKey;
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    system::binary,
};
use rusqlite::Connection;
use serde_json::{Value, json};
use tokio::process::Command;

const FORUM: &str = "ajps_old";
const MESSAGES: u32 = 21_000;

/// Each message has a name of its own, and the first one is about rhubarb.
async fn import_forum(hub: &Installation) -> Result<()> {
    let row = |n: u32| {
        let text = format!("Writer {n}: {}", if n == 0 { "rhubarb" } else { "tea" });
        format!("({},178,'{text}','{text}','2024-07-01 12:00:00','Writer {n}')", 3000 + n)
    };
    let dump = format!(
        "INSERT INTO tbl_layer (int_layer_id, passcode) VALUES (178,'{}');\n\
         INSERT INTO tbl_ssshout (int_ssshout_id, int_layer_id, var_shouted, var_shouted_processed, date_when_shouted, var_username) \
         VALUES {};\n-- Dump completed on 2026-11-21 03:49:23\n",
        ForumKey::of_name(FORUM.as_bytes()).to_hex(),
        Vec::from_iter((0..MESSAGES).map(row)).join(",\n")
    );
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join("server.sql"), dump)?;
    for line in ["import server.sql --time-zone UTC --accept-warnings", "export --for-hubs moving.loop"] {
        let mut peer = Command::new(binary("loop-peer"));
        peer.current_dir(folder.path()).args(line.split(' ')).args(["--data-dir", "data"]);
        let output = peer.output().await?;
        ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
    hub.done(&format!("import {}", folder.path().join("moving.loop").display())).await.map(drop)
}

async fn wait_for_queue_below(database: &Connection, most: u32) {
    eventually("indexed", PATIENCE, || async {
        let queued: u32 = database.query_row("SELECT count(*) FROM word_queue", [], |row| row.get(0))?;
        ensure!(queued < most, "{queued} messages are queued");
        Ok(())
    })
    .await;
}

/// The mark that a newcomer gets under this name.
async fn mark_for(hub: &Installation, name: &str) -> Result<Value> {
    let post = client(PATIENCE).post(format!("{}/api/v1/messages", hub.url));
    let post = post.header("content-type", "application/json");
    let post = post.body(json!({"forum": FORUM, "text": "hello", "name": name}).to_string());
    let posted: Value = serde_json::from_slice(&post.send().await?.error_for_status()?.bytes().await?)?;
    Ok(get(hub, &format!("messages/{}?forum={FORUM}", posted["id"])).await?["author"]["mark"].take())
}

async fn get(hub: &Installation, path: &str) -> Result<Value> {
    let answer = client(Duration::from_secs(30)).get(format!("{}/api/v1/{path}", hub.url)).send().await?;
    Ok(serde_json::from_slice(&answer.error_for_status()?.bytes().await?)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_word_and_name_is_found_after_a_kill_while_the_index_was_built() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --memory-mib 512")?;
    hub.ready().await;
    import_forum(&hub).await?;
    let database = Connection::open(hub.data_dir().join("anchor/loop.sqlite3"))?;
    wait_for_queue_below(&database, u32::MAX).await;
    hub.kill().await?;

    // As an earlier release leaves it.
    database.execute_batch(
        "DROP TRIGGER word_insert; DROP TRIGGER word_update; DROP TRIGGER word_delete; \
         DROP TABLE word_index; DROP TABLE word_queue; DROP TABLE word_forums; \
         DROP TRIGGER name_insert; DROP TRIGGER name_delete; DROP TABLE name_spellings; DROP INDEX ssshout_by_name",
    )?;
    hub.start("")?;
    wait_for_queue_below(&database, MESSAGES - 2000).await;
    hub.kill().await?;
    assert!(hub.starts().await?);
    assert_eq!(mark_for(&hub, "Writer 20999").await?, "➁", "names do not wait for the search index");
    wait_for_queue_below(&database, 256).await;

    let found = get(&hub, &format!("search?forum={FORUM}&q=HUBAR")).await?;
    assert_eq!(
        (&found["messages"][0]["text"], &found["unsearched"]),
        (&json!("rhubarb"), &json!(false)),
        "{found}"
    );
    assert_eq!(mark_for(&hub, "writer 20400").await?, "➁");
    assert_eq!(mark_for(&hub, "Somebody else").await?, Value::Null);
    hub.done("bounds set drafting=0").await?;
    assert_eq!(mark_for(&hub, "Writer 20500").await?, "➁", "a peer's execution knows them too");

    assert_eq!(hub.done("check").await?["indexes_rebuilt"], json!([]));
    database.execute("DELETE FROM word_index WHERE rowid = ?1", [found["messages"][0]["id"].as_i64()])?;
    let checked = hub.done("check").await?;
    assert_eq!((&checked["indexes_rebuilt"], &checked["bad_copies"]), (&json!([1]), &json!([])));
    assert_eq!(get(&hub, &format!("search?forum={FORUM}&q=HUBAR")).await?["messages"][0]["text"], "rhubarb");

    let bounds = hub.done("bounds show").await?;
    let fingerprints =
        bounds["bounds"].as_array().into_iter().flatten().find(|bound| bound["name"] == "fingerprints");
    assert_eq!(fingerprints.map(|bound| &bound["value"]), Some(&json!(32_000_000)));
    let memory = hub.done("status").await?["memory"].take();
    assert_eq!(memory["budget_bytes"], 512 << 20);
    assert!(memory["parts"]["fingerprints"].as_u64() > Some(12 * u64::from(MESSAGES)), "{memory}");
    assert!(memory["resident_bytes"].as_u64() > memory["state_bytes"].as_u64(), "{memory}");
    Ok(())
}
