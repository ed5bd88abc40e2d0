//! Moderation and erasure where they meet other features: images, reactions, edits, single sign-on and retention.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow, ensure};
use loop_sim_tests::{
    expect::eventually,
    images::{fetch, photo, upload},
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{erasure::await_deletion, sites::token};

/// A site with one forum, and two visitors at one address.
pub struct Site {
    pub hub: Installation,
    pub id: String,
    pub forum: String,
    pub owner: Person,
    pub ian: Person,
    pub lan: Person,
}

impl Site {
    pub async fn new(mut settings: Value) -> Result<Self> {
        let hub = Installation::standalone().await?;
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        settings["allow_floods"] = true.into();
        let id = owner.create_site(settings).await?;
        let (forum, ian, lan) =
            (format!("{id}/chat"), Person::new(&hub.url, "Ian", 2)?, Person::new(&hub.url, "Lan", 2)?);
        Ok(Self { hub, id, forum, owner, ian, lan })
    }

    pub async fn act(&self, action: Value) -> Result<Value> {
        self.owner.act(&self.id, &self.forum, action).await
    }

    pub async fn status_of(&self, person: &Person, line: &str, body: impl ToString) -> Result<u16> {
        Ok(person.api(&format!("{line}?forum={}", self.forum), body).await?.status)
    }

    pub async fn messages(&self) -> Result<Value> {
        Ok(self.owner.call(&format!("GET messages?forum={}", self.forum), "").await?["messages"].clone())
    }

    async fn decide(&self, action: &str) -> Result<Value> {
        self.act(json!({action: {"id": self.owner.inbox(&self.id).await?[0]["id"]}})).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_image_of_a_held_message_goes_with_the_last_message_that_shows_it() -> Result<()> {
    let site = Site::new(json!({"hold_links": true})).await?;
    let Site { hub, ian, lan, forum, .. } = &site;
    let share =
        async |width| upload(&hub.url, &ian.session, &photo(width, 30)?).await.map_err(|told| anyhow!(told));
    let is_served = async |url: &str| fetch("", url).await.is_ok();

    let url = share(30).await?;
    for person in [ian, ian, lan] {
        person.write(forum, &url).await?;
    }
    while site.owner.inbox(&site.id).await?.iter().any(|item| item["author"] == "Ian") {
        assert!(is_served(&url).await);
        site.decide("dismiss").await?;
    }
    assert!(!is_served(&url).await);
    site.act(json!({"dismiss_held": {}})).await?;

    let url = share(40).await?;
    ian.write(forum, &url).await?;
    site.owner.write(forum, &url).await?;
    site.decide("dismiss").await?;
    assert!(is_served(&url).await, "the owner's message shows it");

    let url = share(50).await?;
    ian.write(forum, &url).await?;
    site.decide("approve").await?;
    assert!(is_served(&url).await);
    let id = &site.messages().await?[0]["id"];
    assert_eq!(site.status_of(ian, &format!("DELETE messages/{id}"), "").await?, 200);
    assert!(!is_served(&url).await);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn reactions_are_real_emoji_pass_the_filters_and_go_with_their_authors_messages() -> Result<()> {
    let site = Site::new(json!({"hold_words": ["💩"]})).await?;
    let Site { ian, lan, forum, .. } = &site;
    let id = lan.write(forum, "hello").await?;
    ian.write(forum, "rude").await?;
    let react = async |person, emoji| {
        site.status_of(person, &format!("PUT messages/{id}/reactions/{emoji}"), "").await
    };
    for (emoji, status) in
        [("ⓒⓐⓢⓘⓝⓞ", 400), ("👍👍", 400), ("💩", 403), ("🖕", 200), ("👩🏽‍🚀", 200), ("🇩🇪", 200), ("❤", 200)]
    {
        assert_eq!(react(ian, emoji).await?, status, "{emoji}");
    }
    react(lan, "👍").await?;
    let reply = site.act(json!({"delete_messages": {"user_id": ian.user().await?}})).await?;
    await_deletion(&site.hub, &reply).await?;
    let left = site.messages().await?;
    assert_eq!(left.as_array().map(Vec::len), Some(1), "Lan is not Ian: {left}");
    assert_eq!(left[0]["reactions"], json!([{"emoji": "👍", "user_ids": [lan.user().await?]}]));

    site.act(json!({"configure": {"name": "Tea", "hold_first": true}})).await?;
    let newcomer = Person::new(&site.hub.url, "Cleo", 3)?;
    assert_eq!((react(&newcomer, "🎉").await?, react(lan, "🎉").await?), (403, 200));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_gets_around_no_block_no_report_and_no_pin() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let Site { ian, lan, forum, .. } = &site;
    let edit =
        async |id: u64| site.status_of(ian, &format!("PATCH messages/{id}"), json!({"text": "spam"})).await;
    lan.write(forum, "hi").await?;
    let private =
        ian.call("POST messages", json!({"forum": forum, "text": "psst", "to": lan.user().await?})).await?;
    lan.act("", forum, json!({"block": {"user_id": ian.user().await?}})).await?;
    assert_eq!(edit(private["id"].as_u64().context("no id")?).await?, 403);

    let reported = ian.write(forum, "a threat").await?;
    lan.act("", forum, json!({"report": {"message_id": reported}})).await?;
    assert_eq!(edit(reported).await?, 403);
    site.decide("dismiss").await?;
    assert_eq!(edit(reported).await?, 200);

    let pinned = ian.write(forum, "useful").await?;
    site.act(json!({"pin": {"message_id": pinned}})).await?;
    assert_eq!(edit(pinned).await?, 200);
    assert_eq!(site.act(json!({"status": {}})).await?["status"]["pinned_message_id"], 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ban_outlives_the_erasure_of_a_signed_on_user_or_of_an_account() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let key = site.act(json!({"show": {}})).await?["sites"][0]["keys"][0].clone();
    let sign_on = async || {
        let mut person = Person::new(&site.hub.url, "Sam", 3)?;
        let reply = person.act(&site.id, "", token(&key, json!({"sub": "42", "name": "Sam"}), 600)?).await?;
        reply["session"].as_str().context("no session")?.clone_into(&mut person.session);
        anyhow::Ok(person)
    };
    let sam = sign_on().await?;
    sam.write(&site.forum, "rude").await?;
    let user = sam.user().await?;
    site.act(json!({"ban": {"user_id": user}})).await?;
    sam.act("", "", json!({"erase_self": {}})).await?;
    assert_eq!(sign_on().await?.say(&site.forum, "back", &[]).await?.verdict(), "BANNED");

    site.act(json!({"unban": {"user_id": user}})).await?;
    let sam = sign_on().await?;
    sam.write(&site.forum, "sorry").await?;
    assert_ne!(sam.user().await?, user);

    let tom = Person::with_account(&site.hub.url, "Tom", 4).await?;
    site.act(json!({"ban": {"user_id": tom.user().await?}})).await?;
    tom.act("", "", json!({"erase_self": {}})).await?;
    let tom = Person::with_account(&site.hub.url, "Tom", 5).await?;
    assert_eq!(tom.say(&site.forum, "back", &[]).await?.verdict(), "BANNED");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_name_leaves_replies_that_were_begun_earlier_or_are_held() -> Result<()> {
    let site = Site::new(json!({"hold_words": ["casino"]})).await?;
    let Site { ian, lan, forum, .. } = &site;
    lan.write(forum, "hi").await?;
    let typing_id = lan.call("POST typing", json!({"forum": forum})).await?["typing_id"].clone();
    let reply_to = ian.write(forum, "hello").await?;
    lan.call(
        "POST messages",
        json!({"forum": forum, "text": "yes", "reply_to": reply_to, "typing_id": typing_id}),
    )
    .await?;
    lan.call("POST messages", json!({"forum": forum, "text": "casino", "reply_to": reply_to})).await?;
    // Without `records`, AtomJump lists only the newest message.
    let fields = [("passcode", forum.as_str()), ("records", "25")];
    let rows = async || anyhow::Ok(lan.get("search-chat.php", &fields).await?.body);
    let before = rows().await?;
    assert!(before.contains(r"(\u21a9 Ian"), "the reply names its original's author: {before}");

    let reply = ian.act("", "", json!({"erase_self": {}})).await?;
    await_deletion(&site.hub, &reply).await?;
    site.decide("approve").await?;
    let rows = rows().await?;
    assert!(rows.contains("yes") && rows.contains("casino") && !rows.contains("Ian"), "{rows}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_covers_the_inbox_and_outlasts_the_site() -> Result<()> {
    let site = Site::new(json!({"hold_words": ["casino"]})).await?;
    let Site { ian, lan, forum, owner, id, .. } = &site;
    ian.write(forum, "casino").await?;
    ian.act("", forum, json!({"report": {"message_id": lan.write(forum, "hi").await?}})).await?;
    assert_eq!(owner.inbox(id).await?.len(), 2);
    let decays_at_s = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() + 1;
    site.act(json!({"set_retention": {"decays_at_s": decays_at_s}})).await?;
    eventually("an empty inbox", PATIENCE, || async {
        ensure!(owner.inbox(id).await?.is_empty());
        Ok(())
    })
    .await;

    owner.act(id, "", json!({"set_retention": {"seconds": 3600}})).await?;
    owner.act(id, "", json!({"remove_site": {}})).await?;
    assert_eq!(
        owner.act("", forum, json!({"show_retention": {}})).await?["retention"]["retention"]["seconds"],
        3600
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn moderators_see_first_whom_a_ban_and_a_deletion_cover() -> Result<()> {
    let site = Site::new(json!({})).await?;
    let Site { hub, ian, lan, forum, owner, .. } = &site;
    let (twin, nameless) = (Person::new(&hub.url, "ian", 2)?, Person::new(&hub.url, "", 1)?);
    for person in [ian, lan, &twin] {
        person.write(forum, "hello").await?;
    }
    let show = async |person: &Person| {
        anyhow::Ok(site.act(json!({"show_user": {"user_id": person.user().await?}})).await?["user"].take())
    };
    let expected = json!({
        "name": "Ian", "aliases": 1, "alias_names": ["ian"], "alias_ids": [twin.user().await?],
        "neighbours": 1, "is_address_shared": false, "signed_on": false, "sub": "",
    });
    assert_eq!(show(ian).await?, expected);

    // A deletion covers a namesake at the same address only if it names them.
    for (also, left) in [(json!([]), 2), (expected["alias_ids"].clone(), 1)] {
        let deletion = json!({"delete_messages": {"user_id": ian.user().await?, "also_user_ids": also}});
        await_deletion(hub, &site.act(deletion).await?).await?;
        assert_eq!(site.messages().await?.as_array().map(Vec::len), Some(left));
    }

    // Behind a proxy that hides addresses, the owner has that of every visitor.
    nameless.call("POST messages", json!({"forum": forum, "text": "help", "to_staff": true})).await?;
    let (info, user) = (show(&nameless).await?, nameless.user().await?);
    assert_eq!(info["is_address_shared"], true);
    let banned = site.act(json!({"ban": {"user_id": user}})).await?;
    let names = [&info["name"], &owner.inbox(&site.id).await?[0]["author"], &banned["bans"][0]["name"]]
        .map(Value::clone);
    assert_eq!(names, [(); 3].map(|()| json!(format!("Anon {user}"))));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_tries_a_sentence_and_a_retention_before_they_count() -> Result<()> {
    let site = Site::new(json!({"hold_words": ["Казино"]})).await?;
    let Site { hub, ian, forum, id, .. } = &site;
    let tried = async |asked| anyhow::Ok(site.act(json!({"try_text": asked})).await?["verdict"].take());
    assert_eq!(tried(json!({"text": "моё КАЗИНО!"})).await?, json!({"reason": "word", "word": "Казино"}));
    assert_eq!(tried(json!({"text": "www.a.example"})).await?["reason"], "");
    let unsaved = json!({"name": "Tea", "hold_links": true});
    assert_eq!(tried(json!({"text": "www.a.example", "settings": unsaved})).await?["reason"], "link");

    for text in ["one", "two", "казино"] {
        ian.write(forum, text).await?;
    }
    let decays_at_s = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() + 1;
    eventually("counted", PATIENCE, || async {
        // The log's time moves with its entries.
        ian.call("POST typing", json!({"forum": "elsewhere"})).await?;
        let erased =
            site.act(json!({"preview_retention": {"decays_at_s": decays_at_s}})).await?["erased"].take();
        ensure!([&erased["messages"], &erased["inbox_items"]] == [2, 1], "{erased}");
        Ok(())
    })
    .await;
    let said = hub.hubctl(&format!("erase retention --site {id} --keep 1d --dry-run")).await?;
    assert_eq!(said.out, "Would erase nothing.\n", "{said:?}");
    assert_eq!(hub.done(&format!("erase retention --site {id}")).await?["retention"]["seconds"], 0);
    assert_eq!(site.messages().await?.as_array().map(Vec::len), Some(2));
    Ok(())
}
