//! Accounts and settings through `/api/v1`, and its description.

use anyhow::{Context, Result};
use futures::future::try_join_all;
use loop_sim_tests::{
    described::Described,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{
    desks::{conversations, create_desk},
    erasure::await_deletion,
    sink::Sink,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_program_learns_who_it_is_logs_out_and_has_a_password_reset() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let (ann, mut phone) = (sink.confirmed(&hub, "Ann", 1).await?, Person::new(&hub.url, "Ann", 2)?);
    phone.log_in(&ann.email()).await?;
    let me = phone.call("GET me", "").await?;
    assert_eq!((&me["user_id"], &me["email"]), (&json!(ann.user().await?), &json!(ann.email())));
    assert_eq!(me["confirmed"], true);

    for _ in 0..2 {
        phone.call("POST logout", "").await?;
    }
    assert_eq!(phone.call("GET me", "").await?, json!({"user_id": 0, "name": "", "confirmed": false}));
    assert_eq!(ann.call("GET me", "").await?, me);

    let site = ann.create_site(json!({})).await?;
    let bot = ann.create_bot(&site, "Helper", "read").await?;
    let me = bot.call("GET me", "").await?;
    assert_eq!([&me["name"], &me["site"], &me["right"]], [&json!("Helper"), &json!(site), &json!("read")]);
    assert_eq!(bot.api("POST logout", "").await?.status, 403);

    phone.session.clear();
    assert_eq!(phone.api("GET me", "").await?.status, 401);
    for (email, status) in [("nobody@example.org", 200), ("no address", 400), ("Ann@Example.org", 200)] {
        assert_eq!(
            phone.api("POST password-reset", json!({"email": email})).await?.status,
            status,
            "{email}"
        );
    }
    sink.mail_with(&ann.email(), "clear-pass.php").await;

    // What a receiver gets is as it is described.
    let hook = ann.act(&site, "", json!({"create_webhook": {"url": format!("{}/hook/a", sink.url)}})).await?
        ["sites"][0]["webhooks"][0]
        .take();
    phone
        .call("POST messages", json!({"forum": format!("{site}/chat"), "text": "hi", "to_staff": true}))
        .await?;
    let event =
        eventually("an event", PATIENCE, || async { sink.events(&hook).await?.pop().context("none") }).await;
    assert_eq!(faults(&ann, "WebhookEvent", &event["body"]).await?, [""; 0]);
    Ok(())
}

async fn faults(person: &Person, message: &str, found: &Value) -> Result<Vec<String>> {
    let described = Described::read(&person.get("openapi.json", &[]).await?.body);
    Ok(described.faults(&json!({"$ref": format!("#/components/schemas/{message}")}), found))
}

#[tokio::test(flavor = "multi_thread")]
async fn single_settings_change_side_by_side_and_replies_are_as_described() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    assert_eq!(ann.api("POST password-reset", json!({"email": ann.email()})).await?.status, 409);
    let site =
        ann.create_site(json!({"hold_links": true, "hold_first": true, "hold_words": ["casino"]})).await?;
    let act = async |action: Value| {
        ann.call("POST site", json!({"site": site, "forum": null, "action": action})).await
    };

    // Generated clients send `null` for what is not set.
    let changes = [
        json!({"slow_mode_s": "5", "name": null}),
        json!({"hold_first": false}),
        json!({"hold_words": {"values": []}}),
        json!({"greeting": "Hello"}),
    ];
    try_join_all(changes.map(|change| act(json!({"ban": null, "change_settings": change})))).await?;
    let shown = act(json!({"show": {}})).await?;
    let (settings, support) = (&shown["sites"][0]["settings"], &shown["sites"][0]["support"]);
    let found = ["name", "slow_mode_s", "hold_links", "hold_first", "hold_words"].map(|name| &settings[name]);
    assert_eq!(
        json!([found, support["greeting"], support["mail"]]),
        json!([["Tea", 5, true, false, []], "Hello", true])
    );
    for wrong in
        [json!({"change_settings": {"name": ""}}), json!({"ban": {"user_id": null}}), json!({"show": null})]
    {
        assert_eq!(
            ann.api("POST site", json!({"site": site, "action": wrong})).await?.status,
            400,
            "{wrong}"
        );
    }

    let (ben, forum) = (Person::new(&hub.url, "Ben", 2)?, format!("{site}/chat"));
    ben.call("POST messages", json!({"forum": forum, "text": "hi", "to_staff": true, "reply_to": null}))
        .await?;
    let poll =
        async |cursor: &str| ann.call(&format!("GET events/poll?site={site}&cursor={cursor}"), "").await;
    let listed = act(json!({"list_conversations": {}})).await?;
    let (id, before) = (&listed["conversations"][0]["id"], poll("").await?);
    act(json!({"resolve_conversation": {"id": id, "done": true}})).await?;
    let after = poll(before["cursor"].as_str().context("no cursor")?).await?;
    assert_eq!((&after["events"][0]["type"], &after["events"][0]["item"]), (&json!("conversation"), id));
    assert_eq!(poll(after["cursor"].as_str().context("no cursor")?).await?["events"], json!([]));

    let status = ben.act("", &forum, json!({"status": {}})).await?;
    for reply in
        [shown, listed, status, act(json!({"list_inbox": {}})).await?, act(json!({"list_sites": {}})).await?]
    {
        assert_eq!(faults(&ann, "SiteReply", &reply).await?, [""; 0]);
    }
    assert_eq!(faults(&ann, "EventPage", &poll("0").await?).await?, [""; 0]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_without_the_expected_effect_gets_a_warning() -> Result<()> {
    let hub = Installation::standalone().await?;
    let olga = Person::with_account(&hub.url, "Olga", 1).await?;
    let desk = create_desk(&olga).await?;
    let bot = olga.create_bot(&desk, "Helper", "write").await?;
    let warning = async |person: &Person, mut post: Value| {
        post["text"] = "hello".into();
        let reply = person.call("POST messages", post).await?;
        assert_eq!(faults(&olga, "SendMessageReply", &reply).await?, [""; 0]);
        anyhow::Ok(reply["warning"]["code"].as_str().unwrap_or_default().to_owned())
    };

    let ann = Person::new(&hub.url, "Ann", 2)?;
    let mut ben = Person::new(&hub.url, "Ben", 3)?;
    let forum = format!("{desk}/chat");
    for expected in ["NEW_GUEST", ""] {
        assert_eq!(warning(&ann, json!({"forum": forum})).await?, expected);
        assert_eq!(warning(&ben, json!({"forum": "lobby"})).await?, expected);
    }
    for (post, expected) in [
        (json!({"forum": forum}), "NO_VISITOR"),
        (json!({"forum": forum, "to": ben.user().await?}), "NO_VISITOR"),
        (json!({"forum": forum, "to": ann.user().await?}), ""),
        (json!({"forum": forum, "to": olga.user().await?}), ""),
        (json!({"forum": conversations(&olga, &desk).await?[0]["forum"]}), ""),
    ] {
        assert_eq!(warning(&bot, post.clone()).await?, expected, "{post}");
    }

    let reply = hub.done(&format!("erase user u{} --yes", ann.user().await?)).await?;
    await_deletion(&hub, &reply).await?;
    assert_eq!(warning(&ann, json!({"forum": "lobby"})).await?, "NEW_GUEST");
    ben.call("POST logout", "").await?;
    assert_eq!(warning(&ben, json!({"forum": "lobby"})).await?, "SESSION_ENDED");
    ben.session.clear();
    for expected in ["", "NOT_AUTHORS_SESSION"] {
        assert_eq!(warning(&ben, json!({"forum": "lobby", "idempotency_key": "1"})).await?, expected);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_without_a_name_has_the_same_one_everywhere() -> Result<()> {
    let hub = Installation::standalone().await?;
    let visitor = Person::new(&hub.url, "", 2)?;
    let id = visitor.write("room", "hello").await?;
    let message = visitor.call(&format!("GET messages/{id}?forum=room"), "").await?;
    assert_eq!(visitor.call("GET me", "").await?["name"], message["author"]["name"]);
    Ok(())
}
