//! At a support desk, no way in shows a visitor anything of another one.

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::erasure::files_with;

const STREET: &str = "Mill Lane 7";

/// Makes a desk for a shop, and returns its id.
pub async fn create_desk(owner: &Person) -> Result<String> {
    let create = json!({"create": {"name": "Tea", "origins": ["https://shop.example"], "desk": true}});
    Ok(owner.act("", "", create).await?["sites"][0]["id"].as_str().context("no id")?.to_owned())
}

/// A site's key for single sign-on.
pub async fn key_of(owner: &Person, site: &str) -> Result<Value> {
    Ok(owner.act(site, "", json!({"show": {}})).await?["sites"][0]["keys"][0].take())
}

pub async fn conversations(staff: &Person, site: &str) -> Result<Value> {
    Ok(staff.act(site, "", json!({"list_conversations": {}})).await?["conversations"].take())
}

/// All that somebody is told of a forum and of a message in it, by every way of reading.
pub async fn all_told(person: &Person, forum: &str, id: u64) -> Result<String> {
    let mut told = String::new();
    let routes =
        ["messages?", "messages?after=0&", "search?q=Lane&", "counts?", "events/poll?"].map(str::to_owned);
    for route in routes.into_iter().chain([format!("messages/{id}?")]) {
        told += &person.api(&format!("GET {route}forum={forum}"), "").await?.body;
    }
    let names = [
        ("passcode", forum),
        ("uniqueFeedbackId", forum),
        ("records", "25"),
        ("format", "csv"),
        ("q", "Lane"),
        ("at", "0"),
        ("after", "0"),
    ];
    for script in ["search-chat.php", "search-secure.php", "download.php", "search", "unread"] {
        told += &person.get(script, &names).await?.body;
    }
    Ok(told)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_visitor_has_only_their_own_conversation() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let volunteer = hub.add_volunteer("vera").await?;
    hub.until("Vera has come", "peers", |said| said["peers"][1]["connected_to_hub"] == 1).await;
    let (owner, mona) =
        (Person::with_account(&hub.url, "Olga", 1).await?, Person::with_account(&hub.url, "Mona", 2).await?);
    let site = create_desk(&owner).await?;
    owner.invite(&site, &mona).await?;
    let (forum, ann, ben) =
        (format!("{site}/chat"), Person::new(&hub.url, "Ann", 3)?, Person::new(&hub.url, "Ben", 3)?);

    // Her page follows her forum before there is one.
    let (mut anns, mut inbox) =
        (ann.follow(&format!("forum={forum}")).await?, mona.follow(&format!("site={site}")).await?);
    let id = ann.post(&forum, STREET).await?;
    assert_eq!(anns.next(&["added"]).await?["message"]["text"], STREET);
    let item = inbox.next(&["conversation"]).await?["item"].take();
    let conversation = conversations(&mona, &site).await?[0].take();
    assert_eq!((&conversation["id"], &conversation["text"]), (&item, &json!(STREET)));
    let own = conversation["forum"].as_str().context("no forum")?;
    mona.call(
        "POST messages",
        json!({"forum": own, "text": "sent on Monday", "to": conversation["user_id"]}),
    )
    .await?;
    assert_eq!(anns.next(&["added"]).await?["message"]["text"], "sent on Monday");
    owner
        .call("POST messages", json!({"forum": forum, "text": "among colleagues", "to_staff": true}))
        .await?;
    assert!(all_told(&ann, &format!("{site}/other"), id).await?.contains(STREET));
    assert!(all_told(&owner, own, id).await?.contains("sent on Monday"));

    // He cannot write to her, and a form that names her forum leads him to his own.
    let to_ann = json!({"forum": own, "text": "psst", "to": conversation["user_id"]});
    assert_eq!(ben.api("POST messages", to_ann).await?.json()["code"], "NOT_OF_TEAM");
    ben.post(own, "psst").await?;
    assert_eq!(conversations(&owner, &site).await?[0]["text"], "psst");
    assert!(!all_told(&ann, &forum, id).await?.contains("psst"));
    for line in
        [format!("PUT messages/{id}/reactions/👍?forum={own}"), format!("DELETE messages/{id}?forum={own}")]
    {
        assert_eq!(ben.api(&line, "").await?.status, 404, "{line}");
    }
    assert_eq!(ben.ask("", own, &json!({"report": {"message_id": id}})).await?.status, 404);
    assert_eq!(ben.ask(&site, "", &json!({"show_conversation": {"id": item}})).await?.status, 404);
    let mut robot = ben.clone();
    robot.session.clear();
    for name in [forum.clone(), format!("{site}/~robot")] {
        robot.say_from(&name, "a crawler", &[], &[("user-agent", "Googlebot/2.1")]).await?;
        assert!(!all_told(&owner, &name, id).await?.contains("a crawler"));
    }

    let assert_apart = async |hub: &Installation, names: &[&str]| {
        for person in [ben.at(&hub.url), robot.at(&hub.url), Person::new(&hub.url, "Cleo", 4)?] {
            for name in names {
                let told = all_told(&person, name, id).await?;
                assert!(
                    !["Mill", "Monday", "among colleagues"].iter().any(|secret| told.contains(secret)),
                    "{told}"
                );
            }
        }
        anyhow::Ok(())
    };
    assert_apart(&hub, &[&forum, own]).await?;

    // Vera follows the log in its order, so she would have the desk's messages before this one.
    owner.write("square", "said aloud").await?;
    let vera_has = |text: &str| !files_with(&volunteer.data_dir(), text.as_bytes()).is_empty();
    eventually("Vera has the public text", PATIENCE, || async {
        ensure!(vera_has("said aloud"), "not yet");
        Ok(())
    })
    .await;
    assert!(!vera_has(STREET));
    assert!(!vera_has("<encrypted 1 "));

    // A visitor who comes before the restore shifts the backup's ids.
    let backup = tempfile::tempdir()?;
    let backup = backup.path().join("backup");
    hub.done(&format!("backup {}", backup.display())).await?;
    hub.kill().await?;
    let new = Installation::standalone().await?;
    Person::new(&new.url, "Early", 5)?.post("lobby", "hello").await?;
    new.done(&format!("restore {}", backup.display())).await?;
    assert_apart(&new, &[&forum, own]).await?;
    assert!(all_told(&ann.at(&new.url), &forum, id).await?.contains("sent on Monday"));
    let owner = owner.at(&new.url);
    let restored = conversations(&owner, &site).await?[1]["id"].take();
    let history =
        owner.act(&site, "", json!({"show_conversation": {"id": restored}})).await?["messages"].take();
    assert_eq!(
        [&history[0]["text"], &history[0]["role"], &history[1]["text"]],
        ["sent on Monday", "moderator", STREET]
    );

    owner.act(&site, "", json!({"remove_desk": {"keep_conversations": true}})).await?;
    assert_apart(&new, &[&forum, own]).await?;
    assert!(all_told(&owner, own, id).await?.contains(STREET));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_all_messages_but_those_between_others() -> Result<()> {
    let site = crate::moderation::Site::new(json!({})).await?;
    let crate::moderation::Site { id, forum, ian, lan, owner, hub } = &site;
    let mona = Person::with_account(&hub.url, "Mona", 3).await?;
    owner.invite(id, &mona).await?;
    // More than one part takes.
    let long = "x".repeat(4000);
    // All at once, the last would wait beyond its deadline on a busy machine.
    for _ in 0..60 {
        futures::future::try_join_all((0..5).map(|_| lan.write(forum, &long))).await?;
    }
    ian.write(&format!("{id}/other"), "public").await?;
    ian.call("POST messages", json!({"forum": forum, "text": "question", "to_staff": true})).await?;
    mona.call("POST messages", json!({"forum": forum, "text": "answer", "to": ian.user().await?})).await?;
    for other in [lan, &mona] {
        ian.call("POST messages", json!({"forum": forum, "text": "between us", "to": other.user().await?}))
            .await?;
    }
    let (mut texts, mut next, mut parts) = (Vec::new(), json!({}), 0);
    while !next.is_null() {
        let mut part = owner.act(id, "", json!({"export_site": next})).await?["export"].take();
        let messages = part["forums"]
            .as_array()
            .into_iter()
            .flatten()
            .flat_map(|one| one["messages"].as_array())
            .flatten();
        texts.extend(messages.map(|message| message["text"].clone()));
        (next, parts) = (part["next"].take(), parts + 1);
    }
    assert!(parts > 1 && texts[..300].iter().all(|text| *text == long));
    assert_eq!(texts[300..], ["question", "answer", "public"]);
    assert_eq!(mona.ask(id, "", &json!({"export_site": {}})).await?.status, 403);
    Ok(())
}
