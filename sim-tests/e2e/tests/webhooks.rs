//! Every event reaches a site's webhook, signed, whatever fails in between.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::sink::Sink;

#[tokio::test(flavor = "multi_thread")]
async fn events_outlast_the_leader_and_a_receiver_that_is_down() -> Result<()> {
    let sink = Sink::start().await?;
    let mut hubs = vec![sink.hub().await?];
    for _ in 0..2 {
        let mut hub = Installation::hub()?;
        hubs[0].add_hub(&mut hub).await?;
        hubs.push(hub);
    }
    hubs[0].until("three voters", "status", |status| status["health"]["may_fail"] == 1).await;
    let leader = hubs[0].done("status").await?["leader"].as_u64().context("no leader")? as usize - 1;
    let stays = hubs[(leader + 1) % 3].url.clone();
    let owner = Person::with_account(&stays, "Olga", 1).await?;
    let site = owner.create_site(json!({"hold_links": true, "allow_floods": true})).await?;
    let add = async |url: String, more: Value| {
        let mut asked = more;
        asked["url"] = url.into();
        owner.ask(&site, "", &json!({"create_webhook": asked})).await
    };
    for url in ["https://127.0.0.2/", "ftp://127.0.0.1/", "nonsense"] {
        assert_eq!(add(url.to_owned(), json!({})).await?.status, 400, "{url}");
    }
    add(format!("{}/hook/silent", sink.url), json!({})).await?;
    add(format!("{}/hook/slack", sink.url), json!({"format": "text", "topics": {"held": true}})).await?;
    let made = add(format!("{}/hook/json", sink.url), json!({})).await?.json();
    let (slack, webhook) = (&made["sites"][0]["webhooks"][1], &made["sites"][0]["webhooks"][2]);

    let (forum, ian, troll) =
        (format!("{site}/chat"), Person::new(&stays, "Ian", 2)?, Person::new(&stays, "Troll", 3)?);
    let ask = async |person: &Person, text: String| {
        let post = json!({"forum": forum, "text": text, "name": person.name, "to_staff": true, "idempotency_key": text});
        eventually("written", PATIENCE, || person.call("POST messages", &post)).await
    };
    sink.answer_with(503).await?;
    for number in 0..15 {
        ask(&ian, format!("question {number}")).await;
    }
    ask(&troll, "erased".to_owned()).await;
    troll.act("", "", json!({"erase_self": {}})).await?;
    let public = ian.write(&forum, "public").await?;
    ian.act(&site, &forum, json!({"report": {"message_id": public, "reason": "why"}})).await?;
    ian.api("POST messages", json!({"forum": forum, "text": "<!channel> https://held.example"})).await?;
    let log = async || {
        anyhow::Ok(
            owner.act(&site, "", json!({"list_deliveries": {"id": webhook["id"]}})).await?["deliveries"]
                .take(),
        )
    };
    eventually("logged", PATIENCE, || async {
        log().await?[0]["outcome"]
            .as_str()
            .filter(|why| why.starts_with("503"))
            .map(drop)
            .context("no failure")
    })
    .await;
    hubs[leader].kill().await?;
    for number in 15..30 {
        ask(&ian, format!("question {number}")).await;
    }
    sink.answer_with(204).await?;
    owner.act(&site, "", json!({"test_webhook": {"id": webhook["id"]}})).await?;

    let events = eventually("delivered", PATIENCE, || async {
        let events = sink.events(webhook).await?;
        let delivered: BTreeSet<_> =
            events.iter().filter(|one| one["status"] == 204).map(|one| one["id"].to_string()).collect();
        ensure!(delivered.len() >= 33, "{delivered:?}");
        Ok(events)
    });
    // Each attempt with an id has the same body.
    let mut bodies = BTreeMap::new();
    for event in events.await {
        assert_eq!(*bodies.entry(event["id"].to_string()).or_insert(event["body"].clone()), event["body"]);
    }
    let told = |body: &Value| format!("{} {}", body["type"], body["data"]["message"]["text"]);
    let questions = (0..30).map(|number| format!(r#""message.private" "question {number}""#));
    let others = [
        r#""test" null"#,
        r#""message.reported" "public""#,
        r#""message.held" "<!channel> https://held.example""#,
    ];
    assert_eq!(
        bodies.values().map(told).collect::<BTreeSet<_>>(),
        questions.chain(others.map(str::to_owned)).collect()
    );
    assert_eq!(bodies.len(), 33);
    let text = sink.events(slack).await?[0]["body"]["text"].to_string();
    assert!(text.contains("> &lt;!channel&gt; https://held.example"), "{text}");

    let silent = &made["sites"][0]["webhooks"][0]["id"];
    assert_eq!(owner.act(&site, "", json!({"show": {}})).await?["sites"][0]["webhooks"][0]["waiting"], 32);
    owner.act(&site, "", json!({"remove_webhook": {"id": silent}})).await?;
    Ok(())
}
