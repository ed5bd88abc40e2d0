//! A site's mail reads like a conversation, and a failure is told to whoever can mend it.

use anyhow::{Context, Result};
use loop_sim_tests::{expect::eventually, installation::PATIENCE, site::Person};
use serde_json::{Value, json};

use crate::{
    desks::{conversations, create_desk},
    sink::Sink,
};

const NO_REPLY: &str = "does not reach the chat";

/// The newest mail to an address, once one has these words.
async fn mail(sink: &Sink, address: &str, words: &str) -> Result<Value> {
    sink.mail_with(address, words).await;
    sink.mails_to(address).await?.pop().context("no mail")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typo_alarms_nobody_and_answers_form_a_thread_that_leads_to_the_site() -> Result<()> {
    let sink = Sink::start().await?;
    let mut hub = sink.hub().await?;
    let owner = sink.confirmed(&hub, "Olga", 1).await?;
    let site = create_desk(&owner).await?;
    let (forum, ann) = (format!("{site}/chat"), Person::new(&hub.url, "Ann", 2)?);
    owner.act(&site, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;

    // The mail server takes her words for spam, so the team gets only the link.
    ann.call("POST messages", json!({"forum": forum, "text": "Did I win the lottery?"})).await?;
    let talk = conversations(&owner, &site).await?[0].take();
    let plain = sink.mail_with(&owner.email(), "There is a new message.").await;
    assert!(plain.contains(talk["id"].as_str().context("no id")?) && plain.contains(NO_REPLY), "{plain}");

    let leave = async |email: &str| ann.act("", &forum, json!({"leave_address": {"email": email}})).await;
    let is_refused = async || {
        anyhow::Ok(ann.act("", &forum, json!({"status": {}})).await?["status"]["mail"]["refused"] == true)
    };
    leave("unknown@example.org").await?;
    eventually("the guest is told", PATIENCE, || async {
        is_refused().await?.then_some(()).context("not refused")
    })
    .await;
    let shown = conversations(&owner, &site).await?[0].take();
    assert!(shown["mail_refused"] == true && shown["gets_mail"] == false, "{shown}");
    let problems = hub.done("status").await?["health"]["problems"].to_string();
    assert!(!problems.contains("mail"), "{problems}");

    // An answer waits for the corrected address. The site's own counts only once it is confirmed.
    let answer = async |text: &str| {
        let message =
            json!({"forum": talk["forum"], "to": talk["user_id"], "text": text, "idempotency_key": text});
        eventually("answered", PATIENCE, || owner.call("POST messages", &message)).await
    };
    let set = owner.act(&site, "", json!({"set_reply_to": {"email": " Help@shop.example"}})).await?;
    assert!(set["pending"] == true && set["sites"][0]["reply_to"]["confirmed"] == false, "{set}");
    answer("I will look.").await;
    leave("ann@example.org").await?;
    assert!(!is_refused().await?);
    sink.follow("ann@example.org", "link.php").await?;
    let first = mail(&sink, "ann@example.org", "I will look.").await?;
    assert_eq!(first["headers"]["from"], "Tea <chat@example.org>");
    assert!(
        first["headers"]["reply-to"].is_null() && first["text"].to_string().contains(NO_REPLY),
        "{first}"
    );
    sink.follow("help@shop.example", "link.php").await?;

    // A new start keeps the thread, and spares the minute between two mails.
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    answer("It left today.").await;
    let second = mail(&sink, "ann@example.org", "It left today.").await?;
    assert_eq!(second["headers"]["reply-to"], "help@shop.example");
    assert!(!second["text"].to_string().contains(NO_REPLY), "{second}");
    for header in ["references", "in-reply-to", "subject"] {
        assert!(
            first["headers"][header].is_string() && first["headers"][header] == second["headers"][header]
        );
    }
    assert_eq!(sink.mails_to("unknown@example.org").await?.len(), 1);

    let removed = owner.act(&site, "", json!({"set_reply_to": {}})).await?;
    assert!(removed["sites"][0]["reply_to"].is_null(), "{removed}");
    Ok(())
}
