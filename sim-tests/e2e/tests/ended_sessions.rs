//! A client learns that its session has ended, and can end one with a key alone.

use anyhow::{Context, Result};
use loop_sim_tests::{
    images::photo,
    installation::Installation,
    site::{EventStream, PASSWORD, Person, Response},
};
use serde_json::{Value, json};

use crate::{access::texts, desks::create_desk};

/// With 20 sites each, these owners have so many that a search of all sites costs two reads.
const SITE_OWNERS: u16 = 4;

async fn standing(person: &Person, forum: &str) -> Result<Value> {
    Ok(person.get("session", &[("passcode", forum)]).await?.json())
}

async fn log_out_by_key(hub: &Installation, key: &Value) -> Result<Response> {
    let mut nobody = Person::new(&hub.url, "", 99)?;
    nobody.session.clear();
    nobody.form("logout.php", &[("key", key.as_str().context("no key")?)], &[]).await
}

/// Reads a stream to its end. One that goes on fails, because the client's patience runs out.
async fn assert_ends(mut stream: EventStream) {
    let end = stream.next(&[]).await.unwrap_err();
    assert_eq!(end.to_string(), "the stream has ended");
}

/// Returns a guest at a desk, and another browser that has resumed them with their pass.
async fn resumed_guest(hub: &Installation) -> Result<(Person, Person, String)> {
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let desk = create_desk(&owner).await?;
    owner.act(&desk, "", json!({"configure": {"name": "Tea", "origins": ["https://shop.example"]}})).await?;
    let forum = format!("{desk}/chat");
    let guest = Person::new(&hub.url, "Gus", 2)?;
    guest.write(&forum, "Is it in stock?").await?;
    let pass = guest.act("", &forum, json!({"status": {}})).await?["status"]["desk"]["pass"].take();
    let browser = Person::new(&hub.url, "Gus", 3)?;
    browser.act("", &forum, json!({"resume": {"token": pass}})).await?;
    Ok((guest, browser, forum))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_logout_key_ends_its_own_session_and_no_other() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Person::with_account(&hub.url, "Ann", 4).await?;
    let mut phone = Person::new(&hub.url, "Ann", 5)?;
    let unused = standing(&phone, "lobby").await?;
    assert_eq!((&unused["logout_key"], &unused["ended"]), (&json!(""), &json!(false)));
    phone.log_in(&ann.email()).await?;
    let key = standing(&phone, "lobby").await?["logout_key"].take();
    let other = standing(&ann, "lobby").await?["logout_key"].take();

    let parts =
        |key: &Value| key.as_str()?.rsplit_once('.').map(|(said, code)| [said, code].map(str::to_owned));
    let [_, code] = parts(&key).context("no code")?;
    let [said, _] = parts(&other).context("no code")?;
    for wrong in [format!("{said}.{code}"), said, String::new()] {
        assert_eq!(log_out_by_key(&hub, &json!(wrong)).await?.status, 400, "{wrong}");
    }
    for _ in 0..2 {
        let answer = log_out_by_key(&hub, &key).await?;
        assert_eq!((answer.status, answer.header("set-cookie")), (200, ""));
        assert_eq!(standing(&phone, "lobby").await?["ended"], true);
    }
    assert_eq!(standing(&ann, "lobby").await?["email"], ann.email());

    // AtomJump's front end keeps its id, and is a new guest with it.
    phone.post("lobby", "Somebody else").await?;
    assert_eq!(log_out_by_key(&hub, &key).await?.status, 200);
    assert!(standing(&phone, "lobby").await?["user"].is_number());

    let (guest, browser, forum) = resumed_guest(&hub).await?;
    assert_eq!(texts(&browser, &forum).await?.len(), 1);
    log_out_by_key(&hub, &standing(&browser, &forum).await?["logout_key"]).await?;
    assert_eq!((texts(&browser, &forum).await?.len(), texts(&guest, &forum).await?.len()), (0, 1));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_states_another_user_is_refused() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (guest, browser, forum) = resumed_guest(&hub).await?;
    let user = guest.user().await?.to_string();
    let image = photo(16, 16)?;
    let requests = [
        (format!("GET messages?forum={forum}"), Vec::new()),
        (format!("GET events/poll?forum={forum}"), Vec::new()),
        ("POST site".to_owned(), json!({"forum": forum, "action": {"status": {}}}).to_string().into()),
        ("POST typing".to_owned(), json!({"forum": forum}).to_string().into()),
        ("POST messages".to_owned(), json!({"forum": forum, "text": "More"}).to_string().into()),
        ("POST images".to_owned(), image),
    ];
    // A session that has expired or was evicted is as unknown as this one.
    let unknown = Person::new(&hub.url, "Gus", 4)?;
    let other = Person::with_account(&hub.url, "Ann", 5).await?;
    for (line, body) in requests {
        for (person, is_served) in [(&guest, true), (&browser, true), (&unknown, false), (&other, false)] {
            let answer = person.api_with(&line, &[("loop-user", &user)], body.clone()).await?;
            let is_refused = answer.status == 401 && answer.json()["code"] == "SESSION_ENDED";
            assert!(if is_served { answer.status < 300 } else { is_refused }, "{line}: {answer:?}");
        }
    }
    assert_eq!(standing(&unknown, &forum).await?["user"], Value::Null);
    assert!(texts(&other, &forum).await?.is_empty());

    // The pass leads to the guest only at their desk.
    let elsewhere = browser.api_with("GET messages?forum=lobby", &[("loop-user", &user)], "").await?;
    assert_eq!(elsewhere.status, 401);
    for wrong in ["", "0", "Gus"] {
        assert_eq!(guest.api_with("GET me", &[("loop-user", wrong)], "").await?.status, 400, "{wrong}");
    }
    let preflight = guest.api("OPTIONS messages", "").await?;
    assert!(preflight.header("access-control-allow-headers").contains("loop-user"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_ends_when_its_session_loses_its_user() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    let guest = Person::new(&hub.url, "Gus", 2)?;
    let ben = Person::with_account(&hub.url, "Ben", 3).await?;
    ben.write("lobby", "Welcome").await?;
    let of_guest = guest.follow("forum=lobby").await?;
    let mut of_ben = ben.follow("forum=lobby").await?;
    let of_owner = [owner.follow("forum=quiet").await?, owner.follow(&format!("site={site}")).await?];

    guest.write("lobby", "Hello").await?;
    of_ben.next(&["added"]).await?;
    guest.call("POST logout", "").await?;
    let mut after_logout = guest.follow("forum=lobby").await?;
    let email = owner.email();
    let change = [("email-opt", email.as_str()), ("pd", PASSWORD), ("newpd", "another password")];
    Person::new(&hub.url, "Olga", 4)?.form("confirm.php", &change, &[]).await?;
    assert_ends(of_guest).await;
    for stream in of_owner {
        assert_ends(stream).await;
    }

    ben.write("lobby", "Still here").await?;
    for stream in [&mut of_ben, &mut after_logout] {
        assert_eq!(stream.next(&["added"]).await?["message"]["text"], "Still here");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_pays_for_each_search_of_many_sites_for_resumed_sessions() -> Result<()> {
    let mut hub = Installation::hub()?.without("--address-reads-per-min 0");
    hub.start("--standalone --address-reads-per-min 1")?;
    hub.ready().await;
    for number in 0..SITE_OWNERS {
        let owner = Person::with_account(&hub.url, &format!("Olga{number}"), number).await?;
        for _ in 0..20 {
            owner.act("", "", json!({"create": {"name": "Tea"}})).await?;
        }
    }

    let site_action = |name: &str| json!({"action": {name: {}}}).to_string();
    let login = json!({"email": "Olga0@example.org", "password": PASSWORD}).to_string();
    let searches = [
        ("POST login", &[][..], login),
        ("POST logout", &[], String::new()),
        ("POST site", &[], site_action("export_data")),
        ("POST site", &[], site_action("erase_self")),
        ("POST images", &[("loop-user", "1")], String::new()),
    ];
    for (number, (line, headers, body)) in (1..).zip(searches) {
        let address = format!("192.0.2.{number}");
        let stranger = Person::new(&hub.url, "Sam", 0)?.sending(&[("x-forwarded-for", &address)])?;
        assert_ne!(stranger.api_with(line, headers, body.clone()).await?.status, 429, "{line} {body}");

        // A request of ordinary cost makes its address wait for at most a minute.
        let list = stranger.api("GET messages?forum=lobby", "").await?;
        assert_eq!(list.status, 429, "{line} {body}");
        assert!(list.header("retry-after").parse::<u32>()? > 60, "{line} {body}: {list:?}");
        assert_eq!(stranger.api_with(line, headers, body.clone()).await?.status, 429, "{line} {body}");
    }
    Ok(())
}
