//! Writes of `/api/v1` that come again.

use anyhow::{Context, Result};
use futures::future::try_join_all;
use loop_sim_tests::{
    installation::Installation,
    site::{Person, Response},
};
use serde_json::{Value, json};

const PNG: &[u8] = include_bytes!("../../../hub/web/missing.png");

async fn keyed(person: &Person, line: &str, key: &str, body: Value) -> Result<Response> {
    person.api_with(line, &[("idempotency-key", key)], body.to_string()).await
}

async fn act(person: &Person, key: &str, site: &str, action: Value) -> Result<Value> {
    Ok(keyed(person, "POST site", key, json!({"site": site, "action": action})).await?.json())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_is_written_once_and_its_key_serves_no_other() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    for desk in [true, false] {
        let made = owner.act("", "", json!({"create": {"name": "Tea", "desk": desk}})).await?;
        let site = made["sites"][0]["id"].as_str().context("no id")?;
        let (forum, mut nobody) = (format!("{site}/chat"), Person::new(&hub.url, "Nobody", 2)?);
        nobody.session.clear();
        let hello = json!({"forum": forum, "text": "hello"});
        let first = keyed(&nobody, "POST messages", site, hello.clone()).await?;
        let again = keyed(&nobody, "POST messages", site, hello).await?;
        assert_eq!((first.status, again.status, &again.json()["id"]), (201, 201, &first.json()["id"]));
        assert!(first.json()["session"].is_string() && again.json()["session"].is_null(), "{again:?}");
        let other = json!({"forum": forum, "text": "hello again"});
        assert_eq!(keyed(&nobody, "POST messages", site, other).await?.status, 422);

        let (ann, ben) = (Person::new(&hub.url, "Ann", 3)?, Person::new(&hub.url, "Ben", 4)?);
        for person in [&ann, &ben] {
            person.write(&forum, "hi").await?;
        }
        let notice = json!({"forum": forum, "text": "closed tomorrow", "to": ann.user().await?});
        for (field, value, status) in [
            ("name", json!(""), 201),
            ("to", json!(ben.user().await?), 422),
            ("text", json!("closed tomorrow, too"), 422),
            ("forum", json!("elsewhere"), 422),
            ("name", json!("Olga"), 422),
            ("name", json!(""), 201),
        ] {
            let mut post = notice.clone();
            post[field] = value;
            assert_eq!(
                keyed(&owner, "POST messages", site, post).await?.status,
                status,
                "{field}, desk: {desk}"
            );
        }
        let anns = ann.api(&format!("GET messages?forum={forum}"), "").await?.body;
        assert_eq!(anns.matches("closed tomorrow").count(), 1);

        if !desk {
            owner.act(site, "", json!({"change_settings": {"hold_words": {"values": ["casino"]}}})).await?;
            let send = async |text, to_staff| {
                let post = json!({"forum": forum, "text": text, "to_staff": to_staff});
                anyhow::Ok(keyed(&ann, "POST messages", "c", post).await?.status)
            };
            for (text, to_staff, status) in
                [("casino", false, 202), ("casino", true, 422), ("tea", false, 422), ("casino", false, 202)]
            {
                assert_eq!(send(text, to_staff).await?, status, "{text}");
            }
            let inbox = owner.inbox(site).await?;
            let held = inbox.iter().find(|item| item["kind"] == "held").context("nothing is held")?;
            owner.act(site, "", json!({"approve": {"id": held["id"]}})).await?;
            assert_eq!((send("casino", false).await?, send("tea", false).await?), (201, 422));
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn writers_wait_rather_than_have_their_keys_forgotten() -> Result<()> {
    let hub = Installation::standalone().await?;
    hub.done("bounds set receipts=1000").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let post = async |key: u32| {
        keyed(&ann, "POST messages", &key.to_string(), json!({"forum": "tea", "text": "hi"})).await
    };
    let first = post(0).await?.json()["id"].take();
    for batch in (1..1100).step_by(20) {
        try_join_all((batch..batch + 20).map(post)).await?;
    }

    let refused = post(2000).await?;
    assert!(
        refused.status == 429 && (600..=900).contains(&refused.header("retry-after").parse::<u32>()?),
        "{refused:?}"
    );
    assert_eq!(post(0).await?.json()["id"], first);
    ann.call(&format!("DELETE messages/{first}?forum=tea"), "").await?;
    hub.done("bounds set receipts=2000").await?;
    assert_eq!(post(2000).await?.status, 201);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_action_is_done_once_and_answered_alike() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (owner, other) =
        (Person::with_account(&hub.url, "Olga", 1).await?, Person::with_account(&hub.url, "Otto", 2).await?);
    let create = |person, name| act(person, "a", "", json!({"create": {"name": name}}));
    let made = try_join_all([0; 4].map(|_| create(&owner, "Tea"))).await?;
    let site = made[0]["sites"][0]["id"].as_str().context("no id")?;
    assert!(made.iter().all(|one| *one == made[0]), "{made:?}");
    assert_eq!(
        owner.act("", "", json!({"list_sites": {}})).await?["sites"].as_array().map(Vec::len),
        Some(1)
    );
    let reused = create(&owner, "Cake").await?;
    assert_eq!((&reused["status"], &reused["code"]), (&json!(422), &json!("KEY_REUSED")));
    assert_ne!(create(&other, "Tea").await?["sites"][0]["id"], site, "a key belongs to its session");

    let twice = async |action: Value| {
        let key = action.to_string();
        let first = act(&owner, &key, site, action.clone()).await?;
        assert!(first["code"].is_null(), "{first}");
        assert_eq!(act(&owner, &key, site, action).await?, first, "{key}");
        anyhow::Ok(first)
    };
    let troll = Person::new(&hub.url, "Troll", 3)?;
    troll.write(&format!("{site}/chat"), "hi").await?;
    let bot = twice(json!({"create_bot": {"name": "Helper", "right": "write"}})).await?;
    for action in [
        json!({"invite_moderator": {}}),
        json!({"rotate_key": {}}),
        json!({"create_webhook": {"url": "https://hooks.example.org/a"}}),
        json!({"ban": {"user_id": troll.user().await?, "delete_messages": true}}),
        json!({"revoke_bot": {"user_id": bot["sites"][0]["bots"][0]["user_id"]}}),
    ] {
        twice(action).await?;
    }

    let unban = json!({"unban": {"user_id": troll.user().await?}});
    let answers = try_join_all([0; 4].map(|_| act(&owner, "unban", site, unban.clone()))).await?;
    assert!(answers.iter().all(|one| one["code"].is_null()), "{answers:?}");
    assert_eq!(owner.ask(site, "", &json!({"list_log": {}})).await?.body.matches("unban").count(), 1);

    let slow = |key, seconds| act(&owner, key, site, json!({"set_slow_mode": {"seconds": seconds}}));
    slow("first", 5).await?;
    slow("second", 9).await?;
    assert_eq!(
        slow("first", 5).await?["sites"][0]["settings"]["slow_mode_s"],
        9,
        "a late repeat undoes nothing"
    );
    twice(json!({"remove_site": {}})).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_picture_comes_as_a_form_too_and_keeps_its_address() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    let bot = owner.create_bot(&site, "Helper", "write").await?;
    let upload = async |key, kind, body: &[u8]| {
        let answer =
            bot.api_with("POST images", &[("idempotency-key", key), ("content-type", kind)], body).await?;
        anyhow::Ok(answer.json())
    };
    let head = b"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.png\"\r\n\r\n";
    let (parts, form) = ("multipart/form-data; boundary=b", [head, PNG, b"\r\n--b--\r\n"].concat());
    let first = upload("a", parts, &form).await?;
    let url = first["url"].as_str().with_context(|| first.to_string())?;
    assert_eq!(upload("a", "image/png", PNG).await?["url"], url);
    assert!(upload("b", "image/png", PNG).await?["url"].as_str().is_some_and(|other| other != url));
    assert_eq!(upload("a", "image/png", &[PNG, b" "].concat()).await?["code"], "KEY_REUSED");
    assert_eq!(upload("c", parts, b"--b--\r\n").await?["status"], 400);

    let id = bot.write(&format!("{site}/chat"), url).await?;
    let shown = owner.call(&format!("GET messages/{id}?forum={site}/chat"), "").await?;
    assert_eq!(shown["images"].as_array().map(Vec::len), Some(1));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn receipts_have_a_limit_for_each_caller_and_go_with_the_person_whom_they_name() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let moderator = Person::with_account(&hub.url, "Max", 2).await?;
    let site = owner.create_site(json!({})).await?;
    owner.invite(&site, &moderator).await?;
    let troll = Person::new(&hub.url, "Troll", 3)?;
    troll.write(&format!("{site}/chat"), "boo").await?;
    let user_id = troll.user().await?;

    let ban = async |staff: &Person, key: u32| {
        let request = json!({"site": site, "action": {"ban": {"user_id": user_id}}});
        anyhow::Ok(keyed(staff, "POST site", &key.to_string(), request).await?.status)
    };
    for first in (0..1000).step_by(10) {
        assert_eq!(try_join_all((first..first + 10).map(|key| ban(&owner, key))).await?, [200; 10]);
    }
    assert_eq!(ban(&owner, 1000).await?, 429);
    assert_eq!(ban(&owner, 0).await?, 200, "a repeat needs no room");
    assert_eq!(ban(&moderator, 1000).await?, 200, "each caller has a limit of their own");

    let reply = hub.done(&format!("erase user u{user_id} --yes")).await?;
    crate::erasure::await_deletion(&hub, &reply).await?;
    assert_eq!(ban(&owner, 1000).await?, 200, "the receipts that named the erased user are gone");
    Ok(())
}
