//! A server that was restored from a backup, or recovered from the archive, behaves like its original.
//!
//! Equal rows do not show that. So one story uses every feature, and then people do the same things on each copy.

use std::fs;

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    damage::copy_folder,
    documents::{self, pdf},
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::{PASSWORD, Person},
};
use serde_json::{Value, json};

use crate::{
    access::{create_club, sign_on, texts},
    archive::{Key, lose},
    desks::{conversations, create_desk},
    integrity::assert_exit,
    push::{Device, Service},
    restores::{back_up, configure},
    sink::Sink,
    subscribers::subscribe_quietly,
};

/// The people and things of the story.
struct Story {
    /// She owns the sites, and the forums `garden`, `vault` and `news`.
    olga: Person,
    /// He subscribes to `letters`, and has logged in in German.
    sam: Person,
    /// She has no account. She has asked at the desk, and entered the password of `vault`.
    gwen: Person,
    banned: Person,
    bot: Person,
    blog: String,
    desk: String,
    club: (String, Value),
    webhook: Value,
    phone: Device,
    image: (String, Vec<u8>),
    /// This is the path of the PDF file that Gwen has sent to the desk.
    document: String,
}

/// Uploads an image and shows it. Returns its path and its bytes.
async fn share(person: &Person, forum: &str, seed: u64) -> Result<(String, Vec<u8>)> {
    let url = upload(&person.hub, &person.session, &noise(seed)?).await.map_err(anyhow::Error::msg)?;
    person.write(forum, &url).await?;
    let path = url.strip_prefix(&person.hub).context("another hub")?.to_owned();
    let bytes = fetch(&person.hub, &path).await?;
    Ok((path, bytes))
}

/// Logs in with these fields, and returns the status.
async fn log_in(person: &mut Person, fields: Value) -> Result<u16> {
    let answer = person.api("POST login", fields).await?;
    if let Some(session) = answer.json()["session"].as_str() {
        session.clone_into(&mut person.session);
    }
    Ok(answer.status)
}

impl Story {
    async fn tell(hub: &Installation, sink: &Sink, push: &Service) -> Result<Self> {
        let olga = sink.confirmed(hub, "Olga", 1).await?;
        let sam = sink.confirmed(hub, "Sam", 2).await?;
        let in_german = [("email-opt", &*sam.email()), ("pd", PASSWORD), ("lang", "de")];
        Person::new(&hub.url, "Sam", 2)?.get("confirm.php", &in_german).await?;
        subscribe_quietly(&sam, "letters").await?;

        let mut gwen = Person::new(&hub.url, "Gwen", 3)?;
        for (forum, setting) in [
            ("garden", ("setforumassist", "on")),
            ("vault", ("setforumpassword", "sesame")),
            ("news", ("setforumreadonly", "on")),
        ] {
            olga.write(forum, "the roses are out").await?;
            configure(&olga, forum, setting).await?;
        }
        log_in(&mut gwen, json!({"forum": "vault", "forum_password": "sesame"})).await?;
        let question = gwen.write("garden", "which colour?").await?;
        olga.call("POST messages", json!({"forum": "garden", "text": "red", "reply_to": question})).await?;
        olga.call(&format!("PUT messages/{question}/reactions/👍?forum=garden"), "").await?;
        olga.call(
            "POST messages",
            json!({"forum": "garden", "text": "only for Gwen", "to": gwen.user().await?}),
        )
        .await?;
        let mistake = gwen.write("garden", "a mistake").await?;
        gwen.call(&format!("DELETE messages/{mistake}?forum=garden"), "").await?;
        let image = share(&gwen, "garden", 1).await?;

        let blog = olga.create_site(json!({"hold_words": ["casino"]})).await?;
        let banned = Person::new(&hub.url, "Troll", 4)?;
        banned.write(&format!("{blog}/page"), "first").await?;
        olga.act(&blog, "", json!({"ban": {"user_id": banned.user().await?}})).await?;
        olga.invite(&blog, &sam).await?;
        let bot = olga.create_bot(&blog, "Helper", "write").await?;
        let club = create_club(&olga).await?;
        sign_on(&hub.url, &club, "Mia").await?.write(&format!("{}/minutes", club.0), "for members").await?;

        let desk = create_desk(&olga).await?;
        let document =
            documents::upload(&gwen, &format!("{desk}/chat"), "order.pdf", &pdf("order", 3 << 20)).await?;
        gwen.write(&format!("{desk}/chat"), &format!("where is my parcel? {}{document}", hub.url)).await?;
        let own = conversations(&olga, &desk).await?[0]["forum"].take();
        olga.call("POST messages", json!({"forum": own, "text": "ask the courier", "to_staff": true}))
            .await?;
        let closed = json!({"time_zone": "UTC", "closed_dates": {"values": ["2000-01-01..2999-01-01 Away"]}});
        olga.call("PATCH settings", json!({"site": desk, "settings": closed})).await?;
        olga.act(&desk, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;
        let create = json!({"create_webhook": {"url": format!("{}/hook/json", sink.url)}});
        let webhook = olga.act(&desk, "", create).await?["sites"][0]["webhooks"][0].take();
        let phone = push.device(&olga, &desk, "phone").await?;

        for order in ["forum replicas f178 1", "bounds set user-images=7", "plugin-texts on"] {
            hub.done(order).await?;
        }
        Ok(Self { olga, sam, gwen, banned, bot, blog, desk, club, webhook, phone, image, document })
    }

    /// Returns what people find when they log in, read, search and post.
    async fn use_chat(&self, hub: &Installation) -> Result<Value> {
        let [olga, sam, gwen, banned, bot] =
            [&self.olga, &self.sam, &self.gwen, &self.banned, &self.bot].map(|person| person.at(&hub.url));
        let mut stranger = Person::new(&hub.url, "Stranger", 5)?;
        let page = format!("{}/page", self.blog);
        let minutes = format!("{}/minutes", self.club.0);
        let post = async |person: &Person, forum: &str, text: &str| {
            anyhow::Ok(person.api("POST messages", json!({"forum": forum, "text": text})).await?.status)
        };
        let standing = async |person: &Person, forum: &str| {
            anyhow::Ok(person.get("session", &[("passcode", forum)]).await?.json())
        };

        let asked = conversations(&olga, &self.desk).await?;
        let own = asked[0]["forum"].as_str().context("no conversation")?;
        let mut found = json!({
            "desk for the team": olga.call(&format!("GET messages?forum={own}"), "").await?["messages"],
            "document": documents::fetch(&hub.url, &self.document).await? == Some(pdf("order", 3 << 20)),
            "closed dates": gwen.call(&format!("GET appearance?site={}", self.desk), "").await?["closed_notice"],
            "garden for Gwen": gwen.call("GET messages?forum=garden", "").await?["messages"],
            "garden for strangers": texts(&stranger, "garden").await?,
            "search": stranger.call("GET search?forum=garden&q=roses", "").await?["messages"],
            "image": fetch(&hub.url, &self.image.0).await? == self.image.1,
            "sharing": standing(&olga, "garden").await?["assisted"],
            "subscriber": standing(&sam, "letters").await?,
            "vault for strangers": texts(&stranger, "vault").await?,
            "vault for Gwen": texts(&gwen, "vault").await?,
            "club for strangers": texts(&stranger, &minutes).await?,
            "club for members": texts(&sign_on(&hub.url, &self.club, "Mia").await?, &minutes).await?,
            "desk for Gwen": texts(&gwen, &format!("{}/chat", self.desk)).await?,
            "conversations": asked.as_array().map(Vec::len),
            "post when read-only": post(&stranger, "news", "hello").await?,
            "post when banned": post(&banned, &page, "again").await?,
            "post with a held word": post(&stranger, &page, "casino").await?,
            "post of a bot": post(&bot, &page, "beep").await?,
            "moderator's inbox": sam.inbox(&self.blog).await?.len(),
            "copies wanted": hub.done("forum show f178").await?["replicas_wanted"],
            "plugin texts": hub.done("plugin-texts").await?["allowed"],
        });
        for (what, fields) in [
            ("wrong password", json!({"email": olga.email(), "password": "wrong horse"})),
            ("wrong forum password", json!({"forum": "vault", "forum_password": "barley"})),
            ("forum password", json!({"forum": "vault", "forum_password": "sesame"})),
        ] {
            found[what] = log_in(&mut stranger, fields).await?.into();
        }
        found["vault after its password"] = texts(&stranger, "vault").await?.into();
        found["same user after a login"] =
            (Person::with_account(&hub.url, "Olga", 1).await?.user().await? == olga.user().await?).into();

        found["Olga owns what she has claimed"] = standing(&olga, "vault").await?["owner"].take();
        // A server that is restored without the key of private messages signs other logout keys.
        let has_logout_key = found["subscriber"]["logout_key"].as_str().is_some_and(|key| !key.is_empty());
        found["subscriber"]["logout_key"] = has_logout_key.into();
        Ok(found)
    }

    /// Waits for a mail of each kind, a push and a webhook's event. `round` tells them from those of other copies.
    async fn be_notified(&self, hub: &Installation, sink: &Sink, round: &str) -> Result<()> {
        let visitor = Person::new(&hub.url, "Visitor", 6)?;
        let letter = format!("a letter {round}");
        let question = format!("a question {round}");
        visitor.write("letters", &letter).await?;
        visitor.write(&format!("{}/chat", self.desk), &question).await?;

        let notice = sink.mail_with(&self.sam.email(), &letter).await;
        ensure!(notice.contains("geschrieben"), "{round}: it is not in German: {notice}");
        sink.mail_with(&self.olga.email(), &question).await;
        self.phone.gets(&question).await;
        eventually("the webhook's event", PATIENCE, || async {
            ensure!(json!(sink.events(&self.webhook).await?).to_string().contains(&question));
            Ok(())
        })
        .await;
        Ok(())
    }

    async fn use_all(&self, hub: &Installation, sink: &Sink, round: &str) -> Result<Value> {
        let found = self.use_chat(hub).await?;
        self.be_notified(hub, sink, round).await?;
        Ok(found)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn people_find_the_same_on_the_original_a_restore_and_a_recovery() -> Result<()> {
    let sink = Sink::start().await?;
    let push = Service::start().await?;
    let folder = tempfile::tempdir()?;
    let mut hub = sink.hub().await?;
    // `plugin-texts on` needs a listed peer. No peer gets this id.
    hub.kill().await?;
    hub.start("--plugin-peers p99")?;
    hub.ready().await;
    let story = Story::tell(&hub, &sink, &push).await?;

    let backup = back_up(&hub, folder.path(), "backup").await?;
    let mut peer = hub.add_peer("--archive-only", "", None).await?;
    let key = Key::of(&hub).await?;
    hub.done("archive wait").await?;
    peer.kill().await?;
    let archive = folder.path().join("archive");
    copy_folder(&peer.data_dir(), &archive)?;

    let original = story.use_all(&hub, &sink, "on the original").await?;
    let features = ["sharing", "plugin texts", "image", "document", "Olga owns what she has claimed"];
    assert!(
        features.iter().all(|what| original[what] == true) && original["copies wanted"] == 1,
        "{original:#}"
    );
    assert_eq!(
        [&original["desk for the team"][0]["note"], &original["closed dates"]],
        [&json!(true), &json!("Away")]
    );
    assert_eq!(original["desk for Gwen"].as_array().map(Vec::len), Some(1));
    let posts = ["post when read-only", "post when banned", "post with a held word", "post of a bot"];
    assert_eq!(posts.map(|what| &original[what]), [403, 403, 202, 201]);

    // A backup is whole without the key of private messages.
    fs::remove_file(format!("{backup}/message.key"))?;
    let new = sink.hub().await?;
    assert_exit(&new, &format!("restore {backup}"), 0, "`message.key` is missing").await?;
    let mut expected = original.clone();
    // The manual lists this: readers enter a forum's password again.
    assert_eq!(std::mem::replace(&mut expected["vault for Gwen"], json!([])), json!(["the roses are out"]));
    assert_eq!(story.use_all(&new, &sink, "after a restore").await?, expected);

    lose(&mut hub, &folder.path().join("lost")).await?;
    key.recover_from(&mut hub, &archive).await?;
    assert_eq!(story.use_all(&hub, &sink, "after a recovery").await?, original);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_keeps_an_image_that_is_newer_than_the_backup() -> Result<()> {
    let mut hub = Installation::standalone().await?;
    let folder = tempfile::tempdir()?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("tea", "before").await?;
    let backup = back_up(&hub, folder.path(), "backup").await?;
    let (path, bytes) = share(&ann, "tea", 2).await?;
    hub.done("erase wait").await?;
    let notes = hub.data_dir().join("anchor/images");
    eventually("the notes", PATIENCE, || async { fs::metadata(&notes) }).await;

    hub.kill().await?;
    for lost in ["log", "snapshots"] {
        fs::remove_dir_all(hub.data_dir().join(lost))?;
    }
    let said = hub.run(&format!("recover --open all --backup {backup}")).await?;
    ensure!(hub.starts().await?, "{said:?}\n{}", hub.log());
    assert!(fetch(&hub.url, &path).await? == bytes, "{said:?}");
    Ok(())
}
