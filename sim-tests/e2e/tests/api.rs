//! `/api/v1`, as a program uses it.

use anyhow::{Context, Result};
use loop_proto::v1::{self, forum_service_client::ForumServiceClient};
use loop_sim_tests::{installation::Installation, site::Person, texts::random_texts};
use serde_json::{Value, json};

fn ids(page: &Value) -> Vec<u64> {
    page["messages"].as_array().into_iter().flatten().filter_map(|message| message["id"].as_u64()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn names_and_texts_come_back_as_typed_through_json_and_grpc() -> Result<()> {
    let hub = Installation::standalone().await?;
    let mut grpc = ForumServiceClient::connect(hub.url.clone()).await?;
    let quotes = format!("Tom{}", "\"".repeat(49));
    let names = ["Support: Ann", "C++ fan", &quotes, "100% & more", "Zoë ➁", "a: b: c"];
    for ((address, name), text) in (1..).zip(names.iter().cycle()).zip(random_texts(57, 24)) {
        let (person, forum) = (Person::new(&hub.url, name, address)?, format!("typed-{address}"));
        let id = person.write(&forum, &text).await?;
        let path = format!("messages/{id}?forum={forum}");
        let listed = person.call(&format!("GET messages?forum={forum}"), "").await?["messages"][0].clone();
        assert_eq!((&listed["author"]["name"], &listed["text"]), (&json!(name), &json!(text)));
        let got = grpc.get_message(v1::MessageLocator { forum, id: id.try_into()? }).await?.into_inner();
        assert_eq!(serde_json::to_value(got)?, listed);

        let edited: String = text.chars().rev().collect();
        person.call(&format!("PATCH {path}"), json!({"text": edited})).await?;
        let got = person.call(&format!("GET {path}"), "").await?;
        assert_eq!(
            (&got["author"]["name"], &got["text"], &got["edited"]),
            (&json!(name), &json!(edited), &json!(true))
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_lead_both_ways_and_are_no_larger_than_atomjumps() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, mut written) = (Person::new(&hub.url, "Ann", 1)?, Vec::new());
    // More than a hub keeps of a forum in memory.
    for number in 0..280 {
        written.push(ann.write("paged", &format!("Shall we have tea at {number}?")).await?);
    }
    let typed = ann.api("GET messages?forum=paged", "").await?;
    let scripted = ann.get("search-chat.php", &[("passcode", "paged"), ("records", "24")]).await?;
    assert_eq!((ids(&typed.json()).len(), scripted.json()["res"].as_array().map(Vec::len)), (25, Some(25)));
    assert!(typed.body.len() <= scripted.body.len(), "{} against {}", typed.body.len(), scripted.body.len());

    for (parameter, link, first) in [("before", "older", ""), ("after", "newer", "0")] {
        let (mut position, mut read) = (Some(first.to_owned()), Vec::new());
        while let Some(at) = position {
            let page = ann.call(&format!("GET messages?forum=paged&limit=70&{parameter}={at}"), "").await?;
            let at = if link == "older" { 0 } else { read.len() };
            read.splice(at..at, ids(&page).into_iter().rev());
            position = page[link].as_str().map(str::to_owned);
        }
        assert_eq!(read, written, "by {parameter}");
    }
    let counts = ann.call("GET counts?forum=paged&forum=unopened", "").await?;
    assert_eq!((&counts["counts"][0]["count"], &counts["counts"][1]["count"]), (&json!(280), &json!(0)));
    assert_eq!(ids(&ann.call("GET search?forum=paged&q=tea+279", "").await?), written[279..]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn replies_mentions_private_messages_and_resends() -> Result<()> {
    let hub = Installation::standalone().await?;
    let people = [("Ann", 1), ("Ann Lee", 2), ("Ann-Marie", 3)]
        .map(|(name, address)| Person::new(&hub.url, name, address));
    let [ann, lee, marie] =
        <[Person; 3]>::try_from(people.into_iter().collect::<Result<Vec<_>>>()?).ok().context("three")?;
    let first = ann.write("talk", "hello").await?;
    lee.write("talk", "hi").await?;
    marie.write("talk", "hey").await?;

    let reply = json!({"forum": "talk", "text": "@Ann Lee and @Ann-Marie", "reply_to": first, "idempotency_key": "1"});
    let sent = ann.call("POST messages", &reply).await?;
    assert_eq!(ann.call("POST messages", &reply).await?, sent);
    lee.call(&format!("PUT messages/{}/reactions/👍?forum=talk", sent["id"]), "").await?;
    let got = marie.call(&format!("GET messages/{}?forum=talk", sent["id"]), "").await?;
    let mentioned: Vec<_> =
        got["mentions"].as_array().context("no mentions")?.iter().map(|one| one["name"].clone()).collect();
    assert_eq!((mentioned, &got["reply_to"]), (vec![json!("Ann Lee"), json!("Ann-Marie")], &json!(first)));
    assert_eq!(got["reactions"], json!([{"emoji": "👍", "user_ids": [lee.user().await?]}]));

    let private = ann
        .call("POST messages", json!({"forum": "talk", "text": "a secret", "to": lee.user().await?}))
        .await?;
    for (person, sees) in [(&ann, true), (&lee, true), (&marie, false)] {
        for line in [
            "GET messages?forum=talk",
            "GET search?forum=talk&q=secret",
            "GET events/poll?forum=talk&cursor=0",
        ] {
            assert_eq!(
                person.api(line, "").await?.body.contains("a secret"),
                sees,
                "{}: {line}",
                person.name
            );
        }
        let status = person.api(&format!("GET messages/{}?forum=talk", private["id"]), "").await?.status;
        assert_eq!(status, if sees { 200 } else { 404 });
    }

    // The hub reuses a page without mentions, but only for readers who see the same messages.
    ann.call("POST messages", json!({"forum": "two", "text": "first", "to": lee.user().await?})).await?;
    marie.call("POST messages", json!({"forum": "two", "text": "second", "to": lee.user().await?})).await?;
    for (person, sees) in [(&lee, [true, true]), (&ann, [true, false]), (&marie, [false, true])].repeat(2) {
        let page = person.api("GET messages?forum=two", "").await?.body;
        assert_eq!(["first", "second"].map(|text| page.contains(text)), sees, "{}", person.name);
    }

    let mut nobody = Person::new(&hub.url, "Nobody", 4)?;
    nobody.session.clear();
    let post = json!({"forum": "once", "text": "only once", "idempotency_key": "a"});
    let sent = nobody.call("POST messages", &post).await?;
    assert_eq!(nobody.call("POST messages", &post).await?["id"], sent["id"]);
    sent["session"].as_str().context("no session")?.clone_into(&mut nobody.session);
    nobody.call(&format!("DELETE messages/{}?forum=once", sent["id"]), "").await?;

    for _ in 0..2 {
        ann.say_from("once", "by a robot", &[], &[("user-agent", "MyBot/1.0")]).await?;
    }
    let page = ann.call("GET messages?forum=once", "").await?;
    assert_eq!(
        (ids(&page).len(), page["messages"][0]["author"]["id"].as_u64()),
        (1, Some(ann.user().await?))
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_gets_its_status_and_code_and_stores_nothing() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, ben) = (Person::new(&hub.url, "Ann", 1)?, Person::new(&hub.url, "Ben", 2)?);
    let anns = format!("messages/{}?forum=f", ann.write("f", "mine").await?);
    let post = |more: Value| {
        let mut post = json!({"forum": "f", "text": "x"});
        post.as_object_mut()
            .into_iter()
            .for_each(|post| post.extend(more.as_object().cloned().unwrap_or_default()));
        ("POST messages".to_owned(), post.to_string())
    };
    let raw = |line: &str, body: &str| (line.to_owned(), body.to_owned());
    let (invalid, too_long, not_found) = ((400, "INVALID_ARGUMENT"), (413, "TOO_LONG"), (404, "NOT_FOUND"));
    let cases = [
        (raw("POST messages", r#"{"text": "no forum"}"#), invalid),
        (raw("POST messages", "forum=f&text=x"), invalid),
        (raw("POST messages", r#"["f", "x"]"#), invalid),
        (raw("POST messages", &"[".repeat(10_000)), invalid),
        (raw("POST messages", &format!(r#"{{"forum": {}"#, "[".repeat(10_000))), invalid),
        (raw("POST messages", &" ".repeat(3 << 20)), too_long),
        (raw("POST messages?text=x", r#"{"forum": "f"}"#), invalid),
        (post(json!({"txet": "x"})), invalid),
        (post(json!({"text": 5})), invalid),
        (post(json!({"text": " \u{200b}"})), invalid),
        (post(json!({"name": "<b>Ann"})), invalid),
        (post(json!({"text": "x".repeat(4001)})), too_long),
        (post(json!({"name": "x".repeat(101)})), too_long),
        (post(json!({"reply_to": 1})), not_found),
        (post(json!({"to": 999_999})), not_found),
        (post(json!({"to_staff": true})), (409, "NO_STAFF")),
        (raw("GET messages", ""), invalid),
        (raw("GET messages?forum=f&ses=abc", ""), invalid),
        (raw("GET messages?forum=f&limit=501", ""), invalid),
        (raw("GET messages?forum=f&before=yesterday", ""), invalid),
        (raw("GET messages?forum=%ff", ""), invalid),
        (raw("GET events?forum=f&cursor=x", ""), invalid),
        (raw("GET messages/1?forum=f", ""), not_found),
        (raw("GET forums", ""), not_found),
        (raw("PUT messages", ""), (405, "METHOD_NOT_ALLOWED")),
        (raw(&format!("DELETE {anns}"), ""), (403, "NOT_AUTHOR")),
        (raw(&format!("PATCH {anns}"), r#"{"text": "his"}"#), (403, "NOT_AUTHOR")),
        (raw("POST site", r#"{"forum": "f", "action": {"ban": {"delete_messages": true}}}"#), invalid),
        (raw("POST images", "no image"), invalid),
        (raw("POST login", r#"{"email": "ben@example.org", "password": "short"}"#), (401, "UNAUTHENTICATED")),
    ];
    for ((line, body), expected) in cases {
        let answer = ben.api(&line, &body).await?;
        let shown = format!("{line} {body:.60}: {}", answer.body);
        assert_eq!((answer.status, answer.json()["code"].as_str().unwrap_or_default()), expected, "{shown}");
        assert_eq!(answer.header("content-type"), "application/problem+json", "{shown}");
    }
    let mut careless = ben.clone();
    "null".clone_into(&mut careless.session);
    assert_eq!(careless.api("GET messages?forum=f", "").await?.status, 401);
    let page = ben.call("GET messages?forum=f", "").await?;
    assert_eq!((ids(&page).len(), &page["messages"][0]["text"]), (1, &json!("mine")));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_share_a_page_only_while_it_is_current_and_public() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, bob) = (Person::new(&hub.url, "Ann", 1)?, Person::new(&hub.url, "Bob", 2)?);
    let stranger = Person::new(&hub.url, "Cy", 3)?;
    // The second answer may be kept, and the third reused.
    let reads = async |person: &Person, expected: &[u64]| {
        for _ in 0..3 {
            assert_eq!(ids(&person.call("GET messages?forum=shared&limit=2", "").await?), expected);
        }
        anyhow::Ok(())
    };

    let first = bob.write("shared", "one").await?;
    reads(&stranger, &[first]).await?;
    let second = bob.write("shared", "two").await?;
    reads(&stranger, &[second, first]).await?;

    let whisper = json!({"forum": "shared", "text": "a secret", "to": bob.user().await?});
    let whisper = ann.call("POST messages", whisper).await?["id"].as_u64().context("no id")?;
    reads(&bob, &[whisper, second]).await?;
    reads(&stranger, &[second, first]).await?;
    reads(&ann, &[whisper, second]).await?;
    // Notices of typing are rows too, and must not hide the private one from the check.
    for person in [&ann, &bob, &stranger] {
        person.call("POST typing", json!({"forum": "shared"})).await?;
    }
    reads(&bob, &[whisper, second]).await?;
    reads(&stranger, &[second, first]).await
}
