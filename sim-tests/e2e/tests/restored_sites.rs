//! Sites come back from a backup with their forums, privacy, conversations and links.

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{
    access::{create_club, sign_on},
    desks::{conversations, create_desk},
    integrity::assert_exit,
    restores::back_up,
    sink::{Sink, link_in},
};

/// The texts of a site's open conversations, the oldest first.
async fn inbox(staff: &Person, site: &str) -> Result<Value> {
    let mut all = Vec::new();
    for one in conversations(staff, site).await?.as_array().into_iter().flatten().rev() {
        let shown = staff.act(site, "", json!({"show_conversation": {"id": one["id"]}})).await?;
        let messages = shown["messages"].as_array().into_iter().flatten().rev();
        all.push(messages.map(|message| message["text"].clone()).collect::<Value>());
    }
    Ok(all.into())
}

async fn sees(person: &Person, forum: &str, text: &str) -> Result<bool> {
    Ok(person.api(&format!("GET messages?forum={forum}"), "").await?.body.contains(text))
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_sites_come_back_with_what_was_written_since_the_backup() -> Result<()> {
    let (hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let (desk, keyed) = (create_desk(&owner).await?, create_club(&owner).await?);
    let club = keyed.0.clone();
    owner.act(&club, "", json!({"set_retention": {"seconds": 86_400}})).await?;
    let bot = owner.create_bot(&club, "Helper", "write").await?;
    let sign_on = async |hub: &Installation| sign_on(&hub.url, &keyed, "Sam").await;
    let (ann, ben, sam) =
        (Person::new(&hub.url, "Ann", 2)?, Person::new(&hub.url, "Ben", 3)?, sign_on(&hub).await?);
    let (chat, page) = (format!("{desk}/chat"), format!("{club}/new"));
    ann.write(&chat, "yesterday").await?;
    owner.act(&desk, "", json!({"set_confinement": {}})).await?;
    let before = back_up(&hub, folder.path(), "before").await?;
    owner.act(&desk, "", json!({"set_confinement": {"confined": true}})).await?;

    ann.write(&chat, "today").await?;
    ben.write(&chat, "an order").await?;
    owner.call("POST messages", json!({"forum": chat, "text": "sent", "to": ben.user().await?})).await?;
    sam.write(&page, "for members").await?;
    sam.call("POST messages", json!({"forum": page, "text": "for the team", "to_staff": true})).await?;
    sam.call("POST messages", json!({"forum": page, "text": "for Olga", "to": owner.user().await?})).await?;
    let asker = conversations(&owner, &club).await?[0]["user_id"].take();
    owner.call("POST messages", json!({"forum": page, "text": "noted", "to": asker})).await?;
    let bens = conversations(&owner, &desk).await?[0]["forum"].as_str().context("no forum")?.to_owned();
    owner.act(&desk, "", json!({"remove_desk": {"keep_conversations": true}})).await?;
    owner.act(&club, "", json!({"remove_site": {}})).await?;
    let after = back_up(&hub, folder.path(), "after").await?;
    let new = Installation::standalone().await?;
    // All ids are others there.
    Person::new(&new.url, "Early", 5)?.post("lobby", "hello").await?;
    new.done(&format!("restore {after}")).await?;

    for hub in [&hub, &new] {
        let [owner, ann, ben, bot] = [&owner, &ann, &ben, &bot].map(|person| person.at(&hub.url));
        let leaks = async || {
            anyhow::Ok(sees(&ann, &bens, "an order").await? || sees(&ann, &page, "for members").await?)
        };
        assert!(!leaks().await?);
        let said = hub.done(&format!("restore {before}")).await?;
        assert_eq!(["sites", "conversations"].map(|what| &said["imported"][what]), [2, 3], "{said}");
        assert!(said["notes"].to_string().contains(&format!("the site {desk} is back")), "{said}");

        assert_eq!(hub.done(&format!("confine show --site {desk}")).await?["confinement"]["confined"], true);
        ben.write(&chat, "thanks").await?;
        Person::new(&hub.url, "Cleo", 6)?.write(&chat, "new here").await?;
        assert_eq!(
            inbox(&owner, &desk).await?,
            json!([["yesterday", "today"], ["an order", "sent", "thanks"], ["new here"]])
        );
        assert_eq!(inbox(&owner, &club).await?, json!([["for the team", "noted"]]));
        assert!(json!(owner.inbox(&club).await?).to_string().contains("for Olga"));
        assert!(sees(&sign_on(hub).await?, &page, "for members").await? && !leaks().await?);
        bot.write(&page, "beep").await?;

        // The forum follows its site again, and keeps no settings from its time outside.
        hub.done(&format!("restore {after}")).await?;
        assert_eq!(
            owner.act("", &page, json!({"show_retention": {}})).await?["retention"]["retention"]["seconds"],
            0
        );
        owner.act(&club, "", json!({"set_confinement": {}})).await?;
        assert!(sees(&ann, &page, "for members").await?);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_restore_leaves_a_desk_closed() -> Result<()> {
    let (old, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (owner, ann) = (Person::with_account(&old.url, "Olga", 1).await?, Person::new(&old.url, "Ann", 2)?);
    let desk = create_desk(&owner).await?;
    ann.write(&format!("{desk}/chat"), "an order").await?;
    let anns = conversations(&owner, &desk).await?[0]["forum"].as_str().context("no forum")?.to_owned();
    let ben = Person::new(&old.url, "Ben", 4)?;
    ben.write("lobby", "hello").await?;
    let backup = back_up(&old, folder.path(), "backup").await?;

    let new = Installation::standalone().await?;
    let eve = Person::with_account(&new.url, "Eve", 3).await?;
    eve.create_site(json!({})).await?;
    new.done("bounds set sites=1").await?;
    assert_exit(&new, &format!("restore {backup}"), 1, "raise `sites`").await?;
    assert!(!sees(&eve, &anns, "an order").await?);
    new.done("bounds set sites=2").await?;
    ben.at(&new.url).write("lobby", "too early").await?;
    assert_exit(&new, &format!("restore {backup}"), 0, "1 visitors have written here before").await?;
    assert!(sees(&ann.at(&new.url), &anns, "an order").await? && !sees(&eve, &anns, "an order").await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_server_honours_links_and_follows_a_later_backup_or_refuses_it() -> Result<()> {
    const ADDRESS: &str = "ann@home.example";
    let (sink, folder) = (Sink::start().await?, tempfile::tempdir()?);
    let old = sink.hub().await?;
    let (owner, ann) = (Person::with_account(&old.url, "Olga", 1).await?, Person::new(&old.url, "Ann", 2)?);
    let desk = create_desk(&owner).await?;
    let (chat, bot) = (format!("{desk}/chat"), owner.create_bot(&desk, "Helper", "write").await?);
    owner.act(&desk, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;
    let invitation = owner.act(&desk, "", json!({"invite_moderator": {}})).await?["token"].take();
    let question = ann.write(&chat, "monday").await?;
    ann.act(&desk, "", json!({"leave_address": {"email": ADDRESS}})).await?;
    sink.follow(ADDRESS, "link.php").await?;
    let talk = conversations(&owner, &desk).await?[0].take();
    owner.call("POST messages", json!({"forum": chat, "to": talk["user_id"], "text": "an answer"})).await?;
    let (mail, welcome) =
        (sink.mail_with(ADDRESS, "an answer").await, sink.mail_with(&owner.email(), "link.php").await);
    owner.act(&desk, "", json!({"resolve_conversation": {"id": talk["id"], "done": true}})).await?;
    // Each is in a folder of its own, because the revocations of a newer backup beside it would apply at once.
    let monday = back_up(&old, folder.path(), "monday/backup").await?;
    ann.write(&chat, "tuesday").await?;
    ann.act(&desk, "", json!({"leave_address": {"email": ""}})).await?;
    let tuesday = back_up(&old, folder.path(), "tuesday/backup").await?;
    ann.call(&format!("PUT messages/{question}/reactions/👍?forum={chat}"), "").await?;
    let night = back_up(&old, folder.path(), "night/backup").await?;
    let user = owner.act(&desk, "", json!({"show": {}})).await?["sites"][0]["bots"][0]["user_id"].take();
    owner.act(&desk, "", json!({"revoke_bot": {"user_id": user}})).await?;
    ann.write(&chat, "wednesday").await?;
    let wednesday = back_up(&old, folder.path(), "wednesday/backup").await?;

    let new = sink.hub().await?;
    let (owner, phone) = (owner.at(&new.url), Person::new(&new.url, "Ann", 3)?);
    new.done(&format!("restore {monday}")).await?;
    for link in [link_in(&mail, "unsubscribe.php")?, link_in(&welcome, "link.php")?] {
        assert_eq!(client(PATIENCE).get(link.replace(&old.url, &new.url)).send().await?.status(), 200);
    }
    phone.act("", &chat, json!({"resume": {"token": link_in(&mail, "resume=")?.rsplit('=').next()}})).await?;
    assert!(sees(&phone, &chat, "an answer").await?);
    bot.at(&new.url)
        .call("POST messages", json!({"forum": chat, "to": owner.user().await?, "text": "beep"}))
        .await?;

    assert_exit(&new, &format!("restore {tuesday}"), 0, "1 guests' addresses").await?;
    assert_eq!(conversations(&owner, &desk).await?[0]["gets_mail"], false);
    assert_exit(&new, &format!("restore {night}"), 1, "without the backup's edits and reactions").await?;
    let next = new.done("ids").await?["next_message"].take();
    assert_exit(&new, &format!("restore {wednesday}"), 1, &format!("bots and keys of the site {desk}"))
        .await?;
    assert_eq!(new.done("ids").await?["next_message"], next);
    assert_eq!(inbox(&owner, &desk).await?, json!([["monday", "an answer", "tuesday"]]));

    let accept = json!({"accept_invitation": {"token": invitation}});
    Person::with_account(&new.url, "Mona", 4).await?.act(&desk, "", accept.clone()).await?;
    new.done(&format!("restore {night}")).await?;
    assert_eq!(Person::with_account(&new.url, "Eve", 5).await?.ask(&desk, "", &accept).await?.status, 404);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_sends_nothing_until_it_is_put_into_service() -> Result<()> {
    let (sink, folder) = (Sink::start().await?, tempfile::tempdir()?);
    let old = sink.hub().await?;
    let owner = sink.confirmed(&old, "Olga", 1).await?;
    let desk = create_desk(&owner).await?;
    owner.act(&desk, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;
    let create = json!({"create_webhook": {"url": format!("{}/hook/json", sink.url)}});
    let webhook = owner.act(&desk, "", create).await?["sites"][0]["webhooks"][0].take();
    let backup = back_up(&old, folder.path(), "backup").await?;
    // A comparison does not silence the server in service.
    assert_exit(&old, &format!("restore {backup} --drill"), 0, "goes on sending").await?;

    let new = sink.hub().await?;
    assert_exit(&new, &format!("restore {backup} --drill"), 0, "sends no mail").await?;
    assert!(new.hubctl("status").await?.out.contains("drill"));
    let (chat, tester) = (format!("{desk}/chat"), Person::with_account(&new.url, "Tess", 2).await?);
    tester.write(&chat, "only a test").await?;
    // The other server's mail is due later than Tess's, so the drill has had time to send hers.
    Person::new(&old.url, "Ann", 3)?.write(&chat, "meanwhile").await?;
    sink.mail_with(&owner.email(), "meanwhile").await;
    assert!(sink.mails_to(&tester.email()).await?.is_empty());

    assert_exit(&new, &format!("restore {backup}"), 0, "no drill any more").await?;
    tester.write(&chat, "in earnest").await?;
    sink.mail_with(&owner.email(), "in earnest").await;
    let sent = eventually("called", PATIENCE, || async {
        let events = json!(sink.events(&webhook).await?).to_string();
        ensure!(events.contains("in earnest"), "{events}");
        Ok(events + &json!(sink.mails_to(&owner.email()).await?).to_string())
    });
    assert!(!sent.await.contains("only a test"));
    Ok(())
}
