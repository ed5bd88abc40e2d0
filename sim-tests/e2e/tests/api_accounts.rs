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
async fn a_post_that_nobody_would_read_is_refused() -> Result<()> {
    let hub = Installation::standalone().await?;
    let olga = Person::with_account(&hub.url, "Olga", 1).await?;
    let desk = create_desk(&olga).await?;
    let bot = olga.create_bot(&desk, "Helper", "write").await?;
    let (ann, ben, cleo) = (
        Person::new(&hub.url, "Ann", 2)?,
        Person::new(&hub.url, "Ben", 3)?,
        Person::new(&hub.url, "Cleo", 4)?,
    );
    let chat = format!("{desk}/chat");
    for (person, forum) in [(&ann, &*chat), (&ben, "lobby"), (&cleo, "lobby")] {
        person.write(forum, "hello").await?;
    }
    let anns = conversations(&olga, &desk).await?[0]["forum"].take();
    let (to_ann, to_ben, to_cleo, to_olga) =
        (ann.user().await?, ben.user().await?, cleo.user().await?, olga.user().await?);
    let outcome = async |person: &Person, mut post: Value| {
        post["text"] = "an answer".into();
        let reply = person.api("POST messages", post).await?;
        anyhow::Ok(format!("{} {}", reply.status, reply.json()["code"].as_str().unwrap_or_default()))
    };

    #[rustfmt::skip]
    let cases = [
        (&bot, json!({"forum": chat}),                      "409 NO_VISITOR"),
        (&bot, json!({"forum": chat, "to": to_ben}),        "409 NO_VISITOR"),
        (&bot, json!({"forum": anns, "to": to_ben}),        "409 NO_VISITOR"),
        (&bot, json!({"forum": anns, "to_staff": true}),    "201 "),
        (&bot, json!({"forum": chat, "to": to_ann}),        "201 "),
        (&bot, json!({"forum": chat, "to": to_olga}),       "201 "),
        (&bot, json!({"forum": anns}),                      "201 "),
        (&ben, json!({"forum": chat, "to": to_ann}),        "403 NOT_OF_TEAM"),
        (&ben, json!({"forum": anns}),                      "403 NOT_OF_TEAM"),
        (&ben, json!({"forum": "lobby", "to": 7}),          "404 NOT_FOUND"),
        (&ben, json!({"forum": "lobby", "to_staff": true}), "409 NO_STAFF"),
        (&ben, json!({"forum": "lobby", "to": to_cleo}),    "201 "),
    ];
    for (person, post, expected) in cases {
        assert_eq!(outcome(person, post.clone()).await?, expected, "{}: {post}", person.name);
    }
    assert_eq!(ann.read(&chat).await?.len(), 3);
    assert_eq!(conversations(&olga, &desk).await?.as_array().map(Vec::len), Some(1));

    for (to, owners, status) in
        [("192.1.2.3", "", 400), ("192.1.2.3:999999", "", 404), ("1.2.3.4:5", "1.2.3.4:5", 409)]
    {
        let form = [("whisper_to", to), ("whisper_site", owners)];
        assert_eq!(ben.say("lobby", "by a form", &form).await?.status, status, "{to}");
    }
    assert!(!ben.read("lobby").await?.concat().contains("by a form"));

    // A forum that somebody may not read does not pass for an empty one.
    olga.act("", "locked", json!({"set_forum_password": {"password": "open sesame"}})).await?;
    for route in ["search", "unread", "watch"] {
        let refused =
            ben.get(route, &[("passcode", "locked"), ("q", "tea"), ("at", "0"), ("after", "0")]).await?;
        assert_eq!((refused.status, refused.verdict()), (403, "FORUM_PASSWORD"), "{route}");
    }

    // A retry is answered even after its session has ended.
    let last_words = json!({"forum": "lobby", "idempotency_key": "last"});
    assert_eq!(outcome(&cleo, last_words.clone()).await?, "201 ");
    for person in [&cleo, &olga] {
        person.call("POST logout", "").await?;
    }
    assert_eq!(outcome(&cleo, last_words).await?, "201 ");
    assert_eq!(outcome(&ben, json!({"forum": "lobby", "to": to_cleo})).await?, "404 NOT_FOUND");
    await_deletion(&hub, &hub.done(&format!("erase user u{to_ben} --yes")).await?).await?;
    for person in [&ben, &cleo, &olga] {
        assert_eq!(
            person.api("POST typing", json!({"forum": "lobby"})).await?.status,
            401,
            "{}",
            person.name
        );
        assert_eq!(outcome(person, json!({"forum": "lobby"})).await?, "401 SESSION_ENDED", "{}", person.name);
    }
    // AtomJump's front end keeps its cookie after a logout.
    cleo.post("lobby", "as a new guest").await.map(drop)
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
