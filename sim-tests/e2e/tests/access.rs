//! Nothing private becomes public because a site is gone, a name is mistyped, a recipient is left out, or a row is damaged.

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    images::{noise, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{
    desks::{conversations, create_desk},
    erasure::await_deletion,
    sink::Sink,
    sites::token,
};

/// Makes a site for members only, and returns its id and its key.
pub async fn create_club(owner: &Person) -> Result<(String, Value)> {
    let mut made =
        owner.act("", "", json!({"create": {"name": "Club", "confinement": {"members_only": true}}})).await?;
    Ok((made["sites"][0]["id"].as_str().context("no id")?.to_owned(), made["sites"][0]["keys"][0].take()))
}

/// Signs somebody on whose `sub` is their name.
pub async fn sign_on(hub: &str, (site, key): &(String, Value), name: &str) -> Result<Person> {
    let mut person = Person::new(hub, name, 9)?;
    let reply = person.act(site, "", token(key, json!({"sub": name, "name": name}), 600)?).await?;
    reply["session"].as_str().context("no session")?.clone_into(&mut person.session);
    Ok(person)
}

/// The texts that somebody reads in a forum, the oldest first.
pub async fn texts(person: &Person, forum: &str) -> Result<Vec<String>> {
    let page = person.api(&format!("GET messages?forum={forum}&limit=500"), "").await?;
    ensure!([200, 403].contains(&page.status), "{page:?}");
    let messages = page.json()["messages"].as_array().cloned().unwrap_or_default();
    Ok(messages.iter().rev().filter_map(|message| Some(message["text"].as_str()?.to_owned())).collect())
}

/// By the API, and by AtomJump's form.
async fn assert_refused(person: &Person, forum: &str, reason: &str) -> Result<()> {
    let posted = person.api("POST messages", json!({"forum": forum, "text": "my order"})).await?;
    assert!(posted.status == 403 && posted.json()["code"] == reason, "{forum}: {posted:?}");
    assert_eq!(person.say(forum, "my order", &[]).await?.verdict(), reason, "{forum}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_that_is_missing_or_mistyped_is_closed() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let (owner, ann) = (Person::with_account(&hub.url, "Olga", 1).await?, Person::new(&hub.url, "Ann", 2)?);
    let (desk, (club, _), public) =
        (create_desk(&owner).await?, create_club(&owner).await?, owner.create_site(json!({})).await?);
    for name in [
        desk.clone(),
        format!("{}/chat", desk.to_uppercase()),
        format!(" {club}/chat"),
        format!("{}/chat", &desk[1..]),
    ] {
        assert_refused(&ann, &name, "CLOSED").await?;
    }
    for placeholder in ["1", "false", "SESSION", "your-session-id-here"] {
        let mut careless = ann.clone();
        placeholder.clone_into(&mut careless.session);
        assert_refused(&careless, &format!("{desk}/chat"), "WEAK_SESSION").await?;
        careless.write("lobby", "hello").await?;
        careless.act(&public, &format!("{public}/chat"), json!({"status": {}})).await?;
        for (site, action) in [
            (&desk, json!({"status": {}})),
            (&public, json!({"leave_address": {"email": "eve@example.org"}})),
            (&public, json!({"export_data": {}})),
        ] {
            assert_eq!(careless.ask(site, "", &action).await?.verdict(), "WEAK_SESSION", "{action}");
        }
    }

    let unknown = "0123456789abcdef";
    for (stated, forum, status) in [
        (unknown, format!("{unknown}/chat"), 403),
        (&desk, "lobby".to_owned(), 403),
        ("", "/chat".to_owned(), 403),
        (&desk, format!("{desk}/chat"), 201),
    ] {
        let request =
            client(PATIENCE).post(format!("{}/api/v1/messages", hub.url)).header("loop-site", stated);
        assert_eq!(
            request.json(&json!({"forum": forum, "text": "my order"})).send().await?.status(),
            status,
            "{forum}"
        );
    }

    // A forum from before its site became private stays as it is.
    ann.write(&public, "before").await?;
    owner.act(&public, "", json!({"set_confinement": {"members_only": true}})).await?;
    ann.write(&public, "after").await?;

    let kept = format!("{club}/chat");
    owner.write(&kept, "minutes").await?;
    owner.act(&desk, "", json!({"remove_desk": {"keep_conversations": true}})).await?;
    owner.act(&club, "", json!({"remove_site": {}})).await?;
    hub.kill().await?;
    ensure!(hub.starts().await?);
    for forum in [format!("{desk}/chat"), format!("{club}/new")] {
        assert_refused(&ann, &forum, "CLOSED").await?;
        assert_eq!(ann.act("", &forum, json!({"status": {}})).await?["status"]["refusal"], "CLOSED");
        let counts =
            ann.call(&format!("GET counts?forum={forum}&forum={public}"), "").await?["counts"].take();
        assert_eq!([&counts[0]["count"], &counts[1]["count"]], [&Value::Null, &json!(2)]);
    }
    assert!(texts(&ann, &kept).await?.is_empty());
    owner.act("", &kept, json!({"set_confinement": {}})).await?;
    assert_eq!(texts(&ann, &kept).await?, ["minutes"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_who_is_put_out_gets_no_more_events_or_mail_and_cannot_come_back() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let club = create_club(&owner).await?;
    let (site, forum) = (&club.0, format!("{}/chat", club.0));
    owner.act(site, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;
    let (bob, sam) = (sign_on(&hub.url, &club, "Bob").await?, sign_on(&hub.url, &club, "Sam").await?);
    let members =
        async || anyhow::Ok(owner.act(site, "", json!({"list_members": {}})).await?["members"].take());
    let (user_id, sams) =
        (bob.user().await?, json!({"user_id": sam.user().await?, "name": "Sam", "sub": "Sam"}));
    assert_eq!(members().await?, json!([sams, {"user_id": user_id, "name": "Bob", "sub": "Bob"}]));
    sign_on(&hub.url, &club, "Eve").await?;
    assert_eq!(
        owner.act(site, "", json!({"remove_member": {"sub": "Eve"}})).await?["bans"][0]["name"],
        "Eve"
    );
    for member in [&bob, &sam] {
        member.write(&forum, "hello").await?;
        member.act("", &forum, json!({"leave_address": {"email": member.email()}})).await?;
        sink.follow(&member.email(), "link.php").await?;
    }
    owner.act(site, "", json!({"ban": {"user_id": user_id, "mute": true}})).await?;
    let mut events = bob.follow(&format!("forum={forum}")).await?;

    // Sam is at the same address.
    owner.act(site, "", json!({"ban": {"user_id": user_id, "address": true}})).await?;
    for weaker in [json!({"user_id": user_id, "mute": true}), json!({"user_id": user_id, "seconds": 1})] {
        assert_eq!(owner.ask(site, "", &json!({"ban": weaker})).await?.status, 403);
    }
    owner.write(&forum, "@Bob @Sam the new plan").await?;
    assert!(events.next(&["added"]).await.is_err());
    assert_refused(&bob, &forum, "BANNED").await?;
    sink.mail_with(&sam.email(), "the new plan").await;
    assert_eq!((sink.mails_to(&bob.email()).await?.len(), members().await?), (1, json!([sams])));

    let reply = bob.act("", "", json!({"erase_self": {}})).await?;
    await_deletion(&hub, &reply).await?;
    let again = sign_on(&hub.url, &club, "Bob").await?;
    assert!(texts(&again, &forum).await?.is_empty());
    owner.act(site, "", json!({"unban": {"user_id": user_id}})).await?;
    assert!(texts(&again, &forum).await?.concat().contains("the new plan"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn replies_and_images_are_as_private_as_their_message() -> Result<()> {
    let crate::moderation::Site { id: site, forum, ian, lan, owner, hub } =
        &crate::moderation::Site::new(json!({})).await?;
    let mona = Person::with_account(&hub.url, "Mona", 3).await?;
    owner.invite(site, &mona).await?;
    let url = upload(&hub.url, &ian.session, &noise(1)?).await.map_err(anyhow::Error::msg)?;
    let question =
        ian.call("POST messages", json!({"forum": forum, "text": url, "to_staff": true})).await?["id"].take();
    let answer = owner
        .call("POST messages", json!({"forum": forum, "text": "1234", "reply_to": question}))
        .await?["id"]
        .take();
    for (person, original, verdict) in [
        (ian, &question, "shown"),
        (ian, &answer, "shown"),
        (&mona, &question, "shown"),
        (owner, &answer, "shown"),
        (lan, &answer, "PRIVATE_REPLY"),
    ] {
        let reply =
            person.say(forum, &format!("about {original}"), &[("reply_to", &original.to_string())]).await?;
        assert_eq!(reply.verdict(), verdict, "{}", person.name);
    }
    let shown = mona
        .act(site, "", json!({"show_conversation": {"id": conversations(&mona, site).await?[0]["id"]}}))
        .await?;
    assert_eq!(shown["messages"].as_array().map(Vec::len), Some(6));
    assert_eq!((texts(ian, forum).await?.len(), texts(lan, forum).await?.len()), (6, 0));
    owner.call(&format!("DELETE messages/{answer}?forum={forum}"), "").await?;
    let form = [("reply_to", &*answer.to_string()), ("whisper_to", "")];
    for fields in [&form[..1], &form[..]] {
        assert_eq!(ian.say(forum, "thanks", fields).await?.verdict(), "PRIVATE_REPLY");
    }

    let cached = async || {
        anyhow::Ok(client(PATIENCE).get(&url).send().await?.headers()["cache-control"].to_str()?.to_owned())
    };
    assert!(cached().await?.starts_with("private"));
    ian.write(forum, &url).await?;
    assert!(cached().await?.starts_with("public"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refuted_row_is_neither_shown_nor_deleted() -> Result<()> {
    let crate::moderation::Site { id: site, forum, ian: ann, lan: troll, owner, mut hub } =
        crate::moderation::Site::new(json!({})).await?;
    let (innocent, _) = (ann.write(&forum, "tea is innocent").await?, troll.write(&forum, "spam").await?);
    ann.call("POST messages", json!({"forum": forum, "text": "tea is secret", "to_staff": true})).await?;
    ann.write(&forum, "tea is whole").await?;
    let (user_id, backup) = (troll.user().await?, hub.data_dir().with_file_name("backup"));
    hub.done(&format!("backup {}", backup.display())).await?;
    hub.done("erase wait").await?;
    hub.kill().await?;
    rusqlite::Connection::open(hub.data_dir().join("anchor/loop.sqlite3"))?.execute_batch(&format!(
        "UPDATE tbl_ssshout SET int_author_id = {user_id} WHERE int_ssshout_id = {innocent};
         UPDATE tbl_ssshout SET var_whisper_to = '', int_whisper_to_id = NULL"
    ))?;
    ensure!(hub.starts().await?);

    assert_eq!(eventually("read", PATIENCE, || texts(&troll, &forum)).await, ["spam", "tea is whole"]);
    let fields = [("passcode", &*forum), ("records", "9"), ("format", "json")];
    for (answer, sign) in [
        (troll.api(&format!("GET messages?forum={forum}"), "").await?, r#""incomplete":true"#),
        (troll.api(&format!("GET search?forum={forum}&q=tea"), "").await?, r#""unsearched":true"#),
        (troll.api(&format!("GET counts?forum={forum}"), "").await?, r#""exact":false"#),
        (troll.api(&format!("GET messages/{innocent}?forum={forum}"), "").await?, "damaged"),
        (troll.get("search-chat.php", &fields).await?, r#""incomplete":true"#),
        (troll.get("download.php", &fields).await?, r#""incomplete":true"#),
        (troll.get("download.php", &[("passcode", &forum), ("format", "csv")]).await?, "damaged"),
        (
            troll.form("de.php", &[("passcode", &forum), ("mid", &innocent.to_string())], &[]).await?,
            "repaired",
        ),
        (owner.ask(&site, "", &json!({"export_site": {}})).await?, "damaged"),
        (owner.ask(&site, "", &json!({"delete_messages": {"user_id": user_id}})).await?, r#""pending":true"#),
    ] {
        assert!(
            answer.body.contains(sign)
                && !answer.body.contains("secret")
                && !answer.body.contains("innocent"),
            "{answer:?}"
        );
    }

    hub.done(&format!("restore {}", backup.display())).await?;
    assert_eq!(texts(&troll, &forum).await?, ["tea is innocent", "tea is whole"]);
    Ok(())
}
