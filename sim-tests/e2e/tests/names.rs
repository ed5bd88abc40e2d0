//! What people are called: the recipients of private messages, visitors without a name, and those who type.

use std::time::Duration;

use anyhow::{Context, Result};
use loop_proto::v1::{self, forum_service_client::ForumServiceClient};
use loop_sim_tests::{installation::Installation, site::Person};
use serde_json::{Value, json};
use tokio::time::sleep;

/// Returns the recipients in a list of messages, from which `name` takes each one's name.
fn recipients(messages: &Value, name: impl Fn(&Value) -> &Value) -> Vec<String> {
    let private = messages.as_array().into_iter().flatten().filter(|message| message["private"] == true);
    let recipient = |message: &Value| match message["to_staff"].as_bool() {
        Some(true) => "the team".to_owned(),
        _ => name(&message["recipient"]).as_str().unwrap_or_default().to_owned(),
    };
    let mut names: Vec<String> = private.map(recipient).collect();
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn everybody_has_one_name_as_an_author_and_as_a_recipient() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olive", 1).await?;
    let site = owner.create_site(json!({"allow_floods": true})).await?;
    let forum = format!("{site}/chat");
    let ann = Person::new(&hub.url, "Ann", 2)?;
    let bob = Person::new(&hub.url, "Bob", 3)?;
    let nameless = Person::new(&hub.url, "", 4)?;
    bob.write(&forum, "long ago").await?;
    nameless.write(&forum, "-5 degrees, @Bob").await?;
    // The hub keeps fewer messages than these in memory, so the first two must come from a peer.
    for number in 0..280 {
        owner.write(&forum, &format!("filler {number}")).await?;
    }
    let anon = format!("Anon {}", nameless.user().await?);
    let expected = [anon.as_str(), "Bob", "the team"];

    let mut stream = ann.follow(&format!("forum={forum}")).await?;
    let mut pushed = Vec::new();
    for (to, to_staff) in [(bob.user().await?, false), (nameless.user().await?, false), (0, true)] {
        let post = json!({"forum": forum, "text": "secret", "name": "Ann", "to": to, "to_staff": to_staff});
        ann.call("POST messages", post).await?;
        pushed.push(stream.next(&["added"]).await?["message"].take());
    }
    assert_eq!(recipients(&Value::from(pushed), |recipient| &recipient["name"]), expected);
    for route in ["messages?", "search?q=secret&"] {
        let page = ann.call(&format!("GET {route}forum={forum}"), "").await?;
        assert_eq!(recipients(&page["messages"], |recipient| &recipient["name"]), expected, "{route}");
    }
    let export = ann.act("", "", json!({"export_data": {}})).await?;
    assert_eq!(recipients(&export["data"]["forums"][0]["messages"], |name| name), expected);
    let download = ann.get("download.php", &[("passcode", &forum)]).await?.json();
    assert_eq!(recipients(&download["res"], |name| name), expected);
    assert_eq!(download["res"][1]["text"], format!("{anon}: -5 degrees, @Bob"));
    let csv = ann.get("download.php", &[("passcode", &forum), ("format", "csv")]).await?.body;
    for part in [";\"'-5 degrees, @Bob\";", &format!(";\"{anon}\";\"\"\n"), ";\"Ann\";\"Bob\"\n"] {
        assert!(csv.contains(part), "{part}");
    }

    let mut read = tonic::Request::new(v1::ReadRequest { forum: forum.clone(), limit: 3, before_id: 0 });
    read.metadata_mut().insert("loop-session", ann.session.parse()?);
    let read = ForumServiceClient::connect(hub.url.clone()).await?.read(read).await?.into_inner();
    let told: Vec<_> = read.messages.iter().map(|one| (one.recipient.as_str(), one.to_staff)).collect();
    assert_eq!(told, [("", true), (anon.as_str(), false), ("Bob", false)]);

    // The owner answers, and exports the conversation.
    let answer = json!({"forum": forum, "text": "noted", "to": ann.user().await?});
    owner.call("POST messages", answer).await?;
    let export = owner.act(&site, "", json!({"export_site": {}})).await?;
    assert_eq!(recipients(&export["export"]["forums"][0]["messages"], |name| name), ["Ann", "the team"]);

    let own = nameless.act("", "", json!({"export_data": {}})).await?["data"].take();
    assert_eq!([&own["name"], &own["forums"][0]["messages"][0]["name"]], [&json!(anon); 2]);
    for query in [anon.clone(), anon.replace("Anon", "Anonym")] {
        let found = ann.call(&format!("GET search?forum={forum}&q={query}"), "").await?;
        assert_eq!(found["messages"][0]["author"]["name"], anon, "{query}");
    }
    Ok(())
}

/// Ann types through one hub for longer than a notice lasts, and is then gone without a word. Ben reads through another hub.
///
/// Another story has started the system.
pub async fn a_notice_lasts_while_it_is_renewed(ann: &Person, ben: &Person) -> Result<()> {
    let id = ann.call("POST typing", json!({"forum": "typed"})).await?["typing_id"].take();
    for _ in 0..15 {
        sleep(Duration::from_secs(1)).await;
        let renewed = ann.call("POST typing", json!({"forum": "typed", "typing_id": id})).await?;
        assert_eq!(renewed["typing_id"], id);
    }
    let mut stream = ben.follow("forum=typed").await?;
    assert_eq!(stream.next(&["typing"]).await?["count"], 1);

    // Each write would have given the row a new time.
    let rows = ben.get("search-chat.php", &[("passcode", "typed")]).await?.json();
    let age = rows["res"][0]["ago"].as_str().context("no age")?;
    let seconds = age.split_once(" sec").and_then(|(seconds, _)| seconds.parse::<u64>().ok());
    assert!(age.contains(" min") || seconds >= Some(10), "{age}");

    assert_eq!(stream.next(&["typing"]).await?["count"], 0);
    Ok(())
}
