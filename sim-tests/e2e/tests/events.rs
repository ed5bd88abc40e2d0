//! Streams of events: of one forum across hubs, and of a whole site.

use anyhow::{Context, Result, ensure};
use loop_raft_store::machine::level;
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
    system::System,
};
use serde_json::json;

const CHANGES: &[&str] = &["added", "changed", "removed", "reset"];

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_misses_no_change_however_old_the_message_and_on_whichever_hub() -> Result<()> {
    let system = System::start_with(|_| {}).await?;
    let (admin, hubs) = (system.admin()?, system.hubs());
    eventually("the newest level", PATIENCE, || async {
        ensure!(admin.status().await?.level == level::KNOWN);
        Ok(())
    })
    .await;
    let (ann, ben, mut ids) =
        (Person::new(&hubs[0], "Ann", 1)?, Person::new(&hubs[1], "Ben", 2)?, Vec::new());
    let mut stream = ben.follow("forum=busy").await?;
    for number in 0..50 {
        ann.call("POST typing", json!({"forum": "busy"})).await?;
        ids.push(ann.write("busy", &format!("message {number}")).await?);
    }
    for id in &ids {
        assert_eq!(stream.next(CHANGES).await?["message"]["id"], *id);
    }
    let path = |at: usize| format!("messages/{}?forum=busy", ids[at]);
    ann.call(&format!("DELETE {}", path(0)), "").await?;
    let removed = stream.next(CHANGES).await?;
    assert_eq!(removed["ids"], json!([ids[0]]));
    drop(stream);

    ann.call(&format!("PATCH {}", path(1)), json!({"text": "edited"})).await?;
    let regretted = ann.write("busy", "regretted").await?;
    for path in [format!("messages/{regretted}?forum=busy"), path(2)] {
        ann.call(&format!("DELETE {path}"), "").await?;
    }
    ann.write("busy", "the last").await?;
    let cursor = removed["cursor"].as_str().context("no cursor")?;
    let mut stream = ben.at(&hubs[2]).follow(&format!("forum=busy&cursor={cursor}")).await?;
    assert_eq!(stream.next(CHANGES).await?["message"]["text"], "edited");
    assert_eq!(
        stream.next(CHANGES).await?["ids"],
        json!([regretted, ids[2]]),
        "a replay shows no deleted text"
    );
    assert_eq!(stream.next(CHANGES).await?["message"]["text"], "the last");

    let mut stream = ben.follow("forum=busy&cursor=99999999").await?;
    assert_eq!(stream.next(CHANGES).await?["type"], "reset");

    crate::names::a_notice_lasts_while_it_is_renewed(&ann, &ben).await
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_follow_a_whole_site_and_pages_hear_of_their_status() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, ben, eve) = (
        Person::with_account(&hub.url, "Ann", 1).await?,
        Person::new(&hub.url, "Ben", 2)?,
        Person::new(&hub.url, "Eve", 3)?,
    );
    let site = ann.create_site(json!({"hold_words": ["casino"]})).await?;
    let (forums, guard) =
        ([format!("{site}/a"), format!("{site}/b")], ann.create_bot(&site, "Guard", "moderate").await?);
    let mut whole = guard.follow(&format!("site={site}")).await?;
    let first = ben.write(&forums[0], "hello").await?;
    eve.write("elsewhere", "of no site").await?;
    eve.call("POST messages", json!({"forum": forums[0], "text": "private", "to": ben.user().await?}))
        .await?;
    eve.write(&forums[1], "hi").await?;
    for (forum, text) in forums.iter().zip(["hello", "hi"]) {
        let event = whole.next(CHANGES).await?;
        assert_eq!((&event["forum"], &event["message"]["text"]), (&json!(forum), &json!(text)));
    }

    eve.write(&forums[1], "a casino").await?;
    let held = whole.next(&["held"]).await?;
    assert_eq!((&held["message"]["text"], &held["reason"]), (&json!("a casino"), &json!("word")));
    guard.call("POST site", json!({"site": site, "action": {"dismiss": {"id": held["item"]}}})).await?;
    assert_eq!(whole.next(&["settled"]).await?["item"], held["item"]);
    eve.act("", &forums[0], json!({"report": {"message_id": first, "reason": "rude"}})).await?;
    assert_eq!(whole.next(&["reported"]).await?["ids"], json!([first]));

    let mut page = ben.follow(&format!("forum={}", forums[0])).await?;
    page.next(&["heartbeat"]).await?;
    for action in [json!({"pin": {"message_id": first}}), json!({"set_slow_mode": {"seconds": 5}})] {
        ann.act("", &forums[0], action).await?;
        // A heartbeat would come first if only the regular check found it.
        assert_eq!(page.next(&["status", "heartbeat"]).await?["type"], "status");
    }

    hub.done("forum close --name elsewhere --yes").await?;
    ann.write(&forums[1], "goodbye").await?;
    let last = whole.next(CHANGES).await?;
    assert_eq!(last["message"]["text"], "goodbye", "a forum of no site concerns nobody here");
    hub.done(&format!("forum close --name {} --yes", forums[1])).await?;
    assert_eq!(whole.next(&["reset", "heartbeat"]).await?["type"], "reset");
    let cursor = last["cursor"].as_str().context("no cursor")?;
    let mut resumed = guard.follow(&format!("site={site}&cursor={cursor}")).await?;
    assert_eq!(resumed.next(&["reset", "heartbeat"]).await?["type"], "reset");

    let user = ann.act(&site, "", json!({"show": {}})).await?["sites"][0]["bots"][0]["user_id"].clone();
    ann.act(&site, "", json!({"revoke_bot": {"user_id": user}})).await?;
    ann.write(&forums[0], "not for the bot").await?;
    assert_eq!(whole.next(CHANGES).await.unwrap_err().to_string(), "the stream has ended");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_opens_a_closed_forums_name_gets_none_of_its_events() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let mut stream = ann.follow("forum=reused").await?;
    let start = stream.next(&["heartbeat"]).await?["cursor"].as_str().context("no cursor")?.to_owned();
    ann.write("reused", "of the first forum").await?;
    stream.next(CHANGES).await?;
    hub.done("forum close --name reused --yes").await?;
    ann.write("reused", "of the second forum").await?;
    assert_eq!(stream.next(CHANGES).await?["type"], "reset");
    let polled = ann.api(&format!("GET events/poll?forum=reused&cursor={start}"), "").await?.body;
    assert!(polled.contains("of the second") && !polled.contains("of the first"), "{polled}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_of_another_server_gets_a_reset() -> Result<()> {
    let (old, new) = (Installation::standalone().await?, Installation::standalone().await?);
    let ann = Person::new(&old.url, "Ann", 1)?;
    ann.write("moved", "before the restore").await?;
    let page = ann.call("GET messages?forum=moved", "").await?;
    let ann = ann.at(&new.url);
    for text in ["one", "two", "three"] {
        ann.write("moved", text).await?;
    }
    let cursor = page["cursor"].as_str().context("no cursor")?;
    assert_eq!(
        ann.follow(&format!("forum=moved&cursor={cursor}")).await?.next(CHANGES).await?["type"],
        "reset"
    );
    Ok(())
}
