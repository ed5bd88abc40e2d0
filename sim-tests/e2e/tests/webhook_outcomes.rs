//! What a receiver does not take holds nothing back, and its owner can mend it.

use anyhow::{Result, ensure};
use loop_sim_tests::{expect::eventually, installation::PATIENCE, site::Person};
use serde_json::{Value, json};

use crate::{desks::create_desk, sink::Sink};

#[tokio::test(flavor = "multi_thread")]
async fn refused_events_block_nothing_and_are_sent_again() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let owner = sink.confirmed(&hub, "Olga", 1).await?;
    let site = create_desk(&owner).await?;
    let act =
        async |action: Value| anyhow::Ok(owner.act(&site, "", action).await?["sites"][0]["webhooks"].take());
    let mut hooks = Value::Null;
    for name in ["script-403", "script-500", "all-429", "all-410"] {
        hooks = act(json!({"create_webhook": {"url": format!("{}/hook/{name}", sink.url)}})).await?;
    }
    let [firewall, crashing, busy, gone] = [0, 1, 2, 3].map(|at| &hooks[at]);

    let ann = Person::new(&hub.url, "Ann", 2)?;
    let ask = async |text: &str| {
        ann.call("POST messages", json!({"forum": format!("{site}/chat"), "text": text})).await
    };
    let attempts = async |hook: &Value| {
        let told =
            |event: &Value| format!("{} {}", event["status"], event["body"]["data"]["message"]["text"]);
        anyhow::Ok(
            sink.events(hook).await?.iter().map(|event| told(event).replace('"', "")).collect::<Vec<_>>(),
        )
    };
    let wait_for = async |hook: &Value, attempt: &str, count: usize| {
        eventually(attempt, PATIENCE, || async {
            let all = attempts(hook).await?;
            ensure!(all.iter().filter(|one| *one == attempt).count() >= count, "{all:?}");
            Ok(())
        })
        .await
    };
    let wait_until_shown = async |failed: [u32; 4], off: bool| {
        eventually("shown", PATIENCE, || async {
            let shown = act(json!({"show": {}})).await?;
            ensure!((0..4).all(|at| shown[at]["failed"] == failed[at]) && shown[3]["off"] == off, "{shown}");
            Ok(())
        })
        .await
    };

    ask("<script>").await?;
    wait_until_shown([1, 0, 0, 1], true).await;
    ask("Do you ship?").await?;
    wait_for(firewall, "200 Do you ship?", 1).await;
    wait_for(crashing, "200 Do you ship?", 1).await;

    // While that event was tried three times, the others would have been repeated too.
    wait_for(crashing, "500 <script>", 3).await;
    assert_eq!(attempts(firewall).await?, ["403 <script>", "200 Do you ship?"]);
    assert_eq!(attempts(busy).await?, ["429 <script>"]);
    assert_eq!(attempts(gone).await?, ["410 <script>"]);
    let mail = sink.mail_with(&owner.email(), "switched off").await;
    assert!(mail.contains(&format!("/sites#{site}")) && !mail.contains("/hook/"), "{mail}");
    let status = hub.done("status").await?["health"]["problems"].to_string();
    assert!(!status.contains("webhook") && !status.contains("mail"), "{status}");

    sink.answer_with(204).await?;
    act(json!({"resend_failed": {"id": firewall["id"]}})).await?;
    wait_for(firewall, "204 <script>", 1).await;
    let events = sink.events(firewall).await?;
    assert_eq!((&events[0]["id"], &events[0]["body"]), (&events[2]["id"], &events[2]["body"]));

    assert_eq!(owner.ask(&site, "", &json!({"resend_failed": {"id": gone["id"]}})).await?.status, 409);
    act(json!({"discard_failed": {"id": gone["id"]}})).await?;
    act(json!({"resume_webhook": {"id": gone["id"]}})).await?;
    wait_until_shown([0; 4], false).await;
    ask("Hello again").await?;
    wait_for(gone, "204 Hello again", 1).await;
    assert_eq!(attempts(gone).await?.len(), 2);

    // A test that arrives ends even the pause for which the receiver has asked.
    owner.act(&site, "", json!({"test_webhook": {"id": busy["id"]}})).await?;
    wait_for(busy, "204 Hello again", 1).await;
    let in_order = ["429 <script>", "204 null", "204 <script>", "204 Do you ship?", "204 Hello again"];
    assert_eq!(attempts(busy).await?, in_order);
    Ok(())
}
