//! A guest's messages in public chats follow them into an existing account, and into no other.

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    installation::Installation,
    site::{PASSWORD, Person},
};
use serde_json::{Value, json};

use crate::{access::texts, desks::key_of, erasure::await_deletion, sink::Sink, sites::token};

async fn whisper(from: &Person, forum: &str, to: u64, text: &str) -> Result<u64> {
    let sent = from.call("POST messages", json!({"forum": forum, "to": to, "text": text})).await?;
    sent["id"].as_u64().context("no id")
}

async fn guests_of(person: &Person) -> Result<Value> {
    Ok(person.get("session", &[]).await?.json()["guests"].take())
}

async fn export(person: &Person) -> Result<String> {
    Ok(person.act("", "", json!({"export_data": {}})).await?.to_string())
}

/// Returns the code with which a post is refused, or null.
async fn refusal(person: &Person, message: Value) -> Result<Value> {
    Ok(person.api("POST messages", message).await?.json()["code"].take())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_has_its_guests_messages_until_it_is_erased() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let at_home = Person::with_account(&hub.url, "Ann", 2).await?;
    let ben = Person::new(&hub.url, "Ben", 3)?;
    let in_site = format!("{}/chat", owner.create_site(json!({})).await?);
    let forums = [in_site.as_str(), "lobby"];

    let mut guests = Vec::new();
    for forum in forums {
        let mut ann = Person::new(&hub.url, "Ann", 4)?;
        let of_ben = ben.write(forum, "Hello").await?;
        let mistyped = ann.write(forum, "Exmaple Road").await?;
        let regretted = [ann.write(forum, "Oops").await?, ann.write(forum, "Oops again").await?];
        let guest = ann.user().await?;
        let reaction = format!("messages/{of_ben}/reactions/%F0%9F%91%8D?forum={forum}");
        ann.call(&format!("PUT {reaction}"), "").await?;
        let secret = whisper(&ann, forum, ben.user().await?, "From Ann").await?;
        whisper(&ben, forum, guest, "To Ann").await?;
        ann.log_in(&at_home.email()).await?;
        guests.push(guest);
        assert_eq!(guests_of(&at_home).await?, json!(guests));

        let message = |method: &str, id: u64| format!("{method} messages/{id}?forum={forum}");
        at_home.call(&message("PATCH", mistyped), json!({"text": "Example Road"})).await?;
        at_home.call(&message("DELETE", regretted[0]), "").await?;
        for id in [regretted[1], of_ben] {
            ann.form("de.php", &[("passcode", forum), ("mid", &id.to_string())], &[]).await?;
        }
        assert_eq!(ann.api(&message("DELETE", of_ben), "").await?.json()["code"], "NOT_AUTHOR");
        let reacted = ben.call(&message("GET", of_ben), "").await?;
        ann.call(&format!("DELETE {reaction}"), "").await?;
        assert_ne!(ben.call(&message("GET", of_ben), "").await?, reacted, "the guest's reaction stays");

        // Both ways of a private conversation go on.
        whisper(&ben, forum, guest, "To Ann, later").await?;
        ann.call("POST messages", json!({"forum": forum, "text": "And more", "reply_to": secret})).await?;
        let all = ["Hello", "Example Road", "From Ann", "To Ann", "To Ann, later", "And more"];
        assert_eq!(texts(&at_home, forum).await?, all);
        assert_eq!(texts(&ben, forum).await?, all);
        assert_eq!(texts(&Person::new(&hub.url, "Eve", 5)?, forum).await?, all[..2]);
    }
    let exported = export(&at_home).await?;
    assert_eq!(["Example Road", "From Ann"].map(|text| exported.matches(text).count()), [2, 2], "{exported}");

    let folder = tempfile::tempdir()?;
    let backup = folder.path().join("backup");
    hub.done(&format!("backup {}", backup.display())).await?;
    let restored = Installation::standalone().await?;
    restored.done(&format!("restore {}", backup.display())).await?;
    for hub in [&hub, &restored] {
        let ann = at_home.at(&hub.url);
        assert_eq!(texts(&ann, "lobby").await?.len(), 6);
        await_deletion(hub, &ann.act("", "", json!({"erase_self": {}})).await?).await?;
        for forum in forums {
            assert_eq!(texts(&ben.at(&hub.url), forum).await?, ["Hello", "To Ann", "To Ann, later"]);
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_to_a_guest_are_mailed_to_their_account() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    owner.act(&site, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;
    let forum = format!("{site}/chat");
    let at_home = sink.confirmed(&hub, "Ann", 2).await?;

    let mut ann = Person::new(&hub.url, "Ann", 3)?;
    ann.write(&forum, "Is it in stock?").await?;
    let guest = ann.user().await?;
    ann.log_in(&at_home.email()).await?;
    whisper(&owner, &forum, guest, "Two are left").await?;
    let mail = sink.mail_with(&at_home.email(), "> Two are left").await;
    assert!(!mail.contains("resume="), "the link leads to the guest: {mail}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_sheds_neither_a_ban_nor_a_block() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    let forum = format!("{site}/chat");
    let public = json!({"forum": forum, "text": "Again"});
    let ben = Person::new(&hub.url, "Ben", 2)?;
    ben.write(&forum, "Hello").await?;

    let account = Person::with_account(&hub.url, "Tom", 3).await?;
    let mut troll = Person::new(&hub.url, "Troll", 4)?;
    troll.write(&forum, "Rude").await?;
    let guest = json!({"user_id": troll.user().await?});
    ben.act("", &forum, json!({"block": guest})).await?;
    owner.act(&site, "", json!({"ban": guest})).await?;
    troll.log_in(&account.email()).await?;
    assert_eq!(refusal(&account, public.clone()).await?, "BANNED");
    owner.act(&site, "", json!({"unban": guest})).await?;
    let private = json!({"forum": forum, "text": "Psst", "to": ben.user().await?});
    assert_eq!(refusal(&account, private).await?, "BLOCKED");

    // Moderators do not learn who a guest is, but a deletion of the account's messages covers its guests.
    let muted = json!({"ban": {"user_id": guest["user_id"], "mute": true}});
    assert_eq!(owner.act(&site, &forum, muted).await?["bans"][0]["user_id"], guest["user_id"]);
    assert_eq!(refusal(&account, public.clone()).await?, "MUTED");
    owner.act(&site, "", json!({"unban": guest})).await?;
    account.write(&forum, "Ruder").await?;
    let delete = json!({"delete_messages": {"user_id": account.user().await?}});
    await_deletion(&hub, &owner.act(&site, "", delete).await?).await?;
    assert_eq!(texts(&ben, &forum).await?, ["Hello"]);

    let mut troll = Person::new(&hub.url, "Troll", 5)?;
    troll.write(&forum, "Back").await?;
    owner.act(&site, "", json!({"ban": {"user_id": troll.user().await?}})).await?;
    troll.log_in(&account.email()).await?;
    await_deletion(&hub, &account.act("", "", json!({"erase_self": {}})).await?).await?;
    let anew = Person::with_account(&hub.url, "Tom", 6).await?;
    assert_eq!(refusal(&anew, public).await?, "BANNED");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_inherits_what_may_be_another_persons() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = owner.create_site(json!({})).await?;
    let forum = format!("{site}/chat");
    let ann = Person::with_account(&hub.url, "Ann", 2).await?;
    let to_owner = owner.user().await?;
    let has_nothing = async |person: &Person| {
        let read = texts(person, &forum).await?;
        let exported = export(person).await?;
        ensure!(read.is_empty() && !exported.contains("Secret"), "{read:?} {exported}");
        ensure!(guests_of(person).await? == json!([]));
        anyhow::Ok(())
    };

    // The person at the keyboard says that the guest was somebody else.
    let known = ann.email();
    for (address, email) in (3_u16..).zip([known.as_str(), "new@example.org", &known, "api@example.org"]) {
        let guest = Person::new(&hub.url, "Gus", address)?;
        whisper(&guest, &forum, to_owner, "Secret").await?;
        let mut next = guest.clone();
        next.session = if address < 5 {
            let form = [("email-opt", email), ("pd", PASSWORD), ("passcode", &forum), ("leave_guest", "1")];
            guest.form("confirm.php", &form, &[]).await?.header("loop-session").to_owned()
        } else {
            let login = json!({"email": email, "password": PASSWORD, "leave_guest": true});
            guest.call("POST login", login).await?["session"].as_str().context("no session")?.to_owned()
        };
        assert_eq!(next.call("GET me", "").await?["email"], email);
        has_nothing(&next).await.context(address)?;
        assert_eq!(guest.get("session", &[]).await?.json()["ended"], true);
    }

    // Others may have made up the same id.
    let mut weak = Person::new(&hub.url, "Gus", 7)?;
    "1".clone_into(&mut weak.session);
    whisper(&weak, &forum, to_owner, "Secret").await?;
    weak.log_in(&ann.email()).await?;
    has_nothing(&ann).await?;

    // A site's server can sign on as any of its users, so these neither inherit nor bequeath.
    let guest = Person::new(&hub.url, "Gus", 8)?;
    whisper(&guest, &forum, to_owner, "Secret").await?;
    let request = token(&key_of(&owner, &site).await?, json!({"sub": "7", "name": "Sam"}), 600)?;
    let mut signed_on = guest.clone();
    let reply = guest.act(&site, "", request).await?;
    reply["session"].as_str().context("no session")?.clone_into(&mut signed_on.session);
    has_nothing(&signed_on).await?;
    whisper(&signed_on, &forum, to_owner, "Secret").await?;
    signed_on.log_in(&ann.email()).await?;
    has_nothing(&ann).await?;

    // One account passes nothing on to the next in the same browser.
    let mut browser = Person::new(&hub.url, "Gus", 9)?;
    whisper(&browser, &forum, to_owner, "Secret").await?;
    browser.log_in("new@example.org").await?;
    assert_eq!(texts(&browser, &forum).await?, ["Secret"]);
    browser.log_in(&ann.email()).await?;
    has_nothing(&ann).await
}
