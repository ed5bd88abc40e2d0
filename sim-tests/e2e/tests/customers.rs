//! A desk's team knows who writes, and a conversation follows its person.

use anyhow::{Context, Result};
use loop_sim_tests::{
    client::client,
    expect::eventually,
    images::{fetch, noise, upload},
    installation::{Installation, PATIENCE},
    site::{PASSWORD, Person},
};
use serde_json::{Value, json};

use crate::{
    access::texts,
    desks::{conversations, create_desk, key_of},
    erasure::{await_deletion, files_with},
    sink::{Sink, link_in},
    sites::token,
};

pub struct Shop {
    pub sink: Sink,
    pub hub: Installation,
    pub owner: Person,
    pub site: String,
    pub forum: String,
}

impl Shop {
    pub async fn open() -> Result<Self> {
        let sink = Sink::start().await?;
        let hub = sink.hub().await?;
        let owner = Person::with_account(&hub.url, "Olga", 1).await?;
        let site = create_desk(&owner).await?;
        owner.act(&site, "", json!({"set_support": {"mail": true, "mail_delay_s": 1}})).await?;
        Ok(Self { sink, hub, owner, forum: format!("{site}/chat"), site })
    }

    pub fn guest(&self, name: &str, address: u16) -> Result<Person> {
        Person::new(&self.hub.url, name, address)
    }

    /// That browser after it has shown a token with these claims.
    pub async fn sign_on(&self, browser: &Person, claims: Value) -> Result<Person> {
        let request = token(&key_of(&self.owner, &self.site).await?, claims, 600)?;
        let reply = browser.act(&self.site, "", request).await?;
        let mut signed_on = browser.clone();
        reply["session"].as_str().context("no session")?.clone_into(&mut signed_on.session);
        Ok(signed_on)
    }

    /// Returns the conversation as the team then sees it.
    pub async fn ask(&self, visitor: &Person, text: &str) -> Result<Value> {
        let page = "https://shop.example/product.php?id=42#canonical";
        let message = json!({"forum": self.forum, "text": text, "name": visitor.name, "page_url": page});
        visitor.call("POST messages", message).await?;
        self.newest().await
    }

    async fn newest(&self) -> Result<Value> {
        Ok(conversations(&self.owner, &self.site).await?[0].take())
    }

    pub async fn answer(&self, conversation: &Value, text: &str) -> Result<()> {
        let message = json!({"forum": conversation["forum"], "to": conversation["user_id"], "text": text});
        self.owner.call("POST messages", message).await.map(drop)
    }

    /// Writes a note as the owner, and returns its id.
    pub async fn note(&self, conversation: &Value, text: &str) -> Result<Value> {
        let message = json!({"forum": conversation["forum"], "to_staff": true, "text": text});
        Ok(self.owner.call("POST messages", message).await?["id"].take())
    }

    pub async fn leave_address(&self, guest: &Person, request: Value) -> Result<()> {
        guest.act("", &self.forum, json!({"leave_address": request})).await?;
        self.sink.follow(request["email"].as_str().context("no address")?, "link.php").await
    }

    async fn status(&self, visitor: &Person) -> Result<Value> {
        Ok(visitor.act("", &self.forum, json!({"status": {}})).await?["status"].take())
    }

    async fn resume(&self, browser: &Person, token: &str) -> Result<u16> {
        Ok(browser.ask("", &self.forum, &json!({"resume": {"token": token}})).await?.status)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_on_customer_is_marked_and_answered_at_the_tokens_address() -> Result<()> {
    const ADDRESS: &str = "sam@home.example";
    let shop = Shop::open().await?;
    let hook = json!({"create_webhook": {"url": format!("{}/hook/shop", shop.sink.url)}});
    let hook = shop.owner.act(&shop.site, "", hook).await?["sites"][0]["webhooks"][0].take();
    let claims = |is_verified| json!({"sub": "c-7007", "name": "Sam", "email": ADDRESS, "email_verified": is_verified});
    let known = |one: &Value| json!([one["signed_on"], one["sub"], one["email"]]);

    let namesake = shop.ask(&shop.guest("Sam", 2)?, "Send it elsewhere").await?;
    assert_eq!(known(&namesake), json!([false, "", ""]));
    let sam = shop.sign_on(&shop.guest("Sam", 3)?, claims(false)).await?;
    assert_eq!(known(&shop.ask(&sam, "My invoice?").await?), json!([true, "c-7007", ""]));
    let sam = shop.sign_on(&sam, claims(true)).await?;
    let conversation = shop.newest().await?;
    assert_eq!(known(&conversation), json!([true, "c-7007", ADDRESS]));

    for q in ["c-7007", ADDRESS] {
        let found = shop.owner.act(&shop.site, "", json!({"search_conversations": {"q": q}})).await?;
        assert_eq!(found["conversations"][0]["id"], conversation["id"], "{q}");
    }

    let events = eventually("called twice", PATIENCE, || async {
        Some(shop.sink.events(&hook).await?).filter(|events| events.len() == 2).context("not yet")
    })
    .await;
    let marks = events.iter().map(|event| &event["body"]["data"]).map(|data| {
        json!([data["visitor"]["signed_on"], data["visitor"]["sub"], data["message"]["author"]["signed_on"]])
    });
    assert_eq!(Vec::from_iter(marks), [json!([false, "", null]), json!([true, "c-7007", true])]);

    // The owner has given no name.
    shop.answer(&conversation, "On its way").await?;
    let mail = shop.sink.mail_with(ADDRESS, "> On its way").await;
    assert!(mail.contains("Tea has written"), "{mail}");
    let link = link_in(&mail, "login=site")?;
    assert!(
        link.starts_with("https://shop.example/product.php?id=42#loop-chat?") && !link.contains("resume")
    );

    // No token brings the mails back that she has ended.
    shop.sink.follow(ADDRESS, "unsubscribe.php").await?;
    let sam = shop.sign_on(&sam, claims(true)).await?;
    assert_eq!(shop.newest().await?["gets_mail"], false);

    assert!(sam.act("", "", json!({"export_data": {}})).await?.to_string().contains("c-7007"));
    sam.act("", "", json!({"erase_self": {}})).await?;
    shop.hub.done("erase wait").await?;
    assert!(
        ["c-7007", ADDRESS].iter().all(|text| files_with(&shop.hub.data_dir(), text.as_bytes()).is_empty())
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_team_sees_a_guests_address_only_by_her_choice() -> Result<()> {
    let shop = Shop::open().await?;
    let (ann, bea) = (shop.guest("Ann", 2)?, shop.guest("Bea", 3)?);
    shop.ask(&bea, "Hello").await?;
    bea.act("", &shop.forum, json!({"leave_address": {"email": "bea@home.example", "show": true}})).await?;
    assert_eq!(shop.newest().await?["email"], "", "it may be a stranger's");
    let confirmation = shop.sink.mail_with("bea@home.example", "link.php").await;
    let page = client(PATIENCE).post(link_in(&confirmation, "link.php")?).send().await?.text().await?;
    assert!(
        page.contains(r#"href="https://shop.example/product.php?id=42#loop-chat?"#)
            && page.contains("resume=")
    );
    assert_eq!(shop.newest().await?["email"], "bea@home.example");

    shop.ask(&ann, "Hello").await?;
    shop.leave_address(&ann, json!({"email": "ann@home.example"})).await?;
    // The site's server can sign on as her, too.
    let ann = shop.sign_on(&ann, json!({"sub": "7", "name": "Ann Ames"})).await?;
    let conversation = shop.newest().await?;
    let export = ann.act("", "", json!({"export_data": {}})).await?;
    for told in [&conversation, &shop.status(&ann).await?, &export] {
        assert!(!told.to_string().contains("ann@home"), "{told}");
    }
    assert_eq!(conversation["name"], "Ann Ames");
    let found = shop.owner.act(&shop.site, "", json!({"search_conversations": {"q": "ames"}})).await?;
    assert_eq!(found["conversations"][0]["id"], conversation["id"]);
    shop.answer(&conversation, "Still mailed").await?;
    shop.sink.mail_with("ann@home.example", "> Still mailed").await;

    let nameless = shop.guest("", 4)?;
    let listed = shop.ask(&nameless, "Hello").await?;
    let page = nameless.call(&format!("GET messages?forum={}", shop.forum), "").await?;
    assert_eq!(page["messages"][0]["author"]["name"], listed["name"]);
    let number = format!("Anon {}", listed["user_id"]);
    for (q, count) in [("Bea@Home.example", 1), ("ann@home.example", 0), (&number, 1)] {
        let found = shop.owner.act(&shop.site, "", json!({"search_conversations": {"q": q}})).await?;
        assert_eq!(found["conversations"].as_array().map(Vec::len), Some(count), "{q}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_heir_keeps_both_conversations_through_a_restore_and_loses_both_to_a_purge() -> Result<()> {
    let shop = Shop::open().await?;
    let at_home = shop.sink.confirmed(&shop.hub, "Ann", 2).await?;
    let older = shop.ask(&at_home, "Last year").await?;
    let mut ann = shop.guest("Ann", 3)?;
    let newer = shop.ask(&ann, "I cannot log in").await?;
    ann.log_in(&at_home.email()).await?;
    shop.answer(&newer, "A voucher").await?;
    shop.answer(&older, "Late news").await?;
    let mail = shop.sink.mail_with(&at_home.email(), "> Late news").await;
    assert!(mail.contains("login=account") && mail.contains("%2F%7E"), "it names the older forum: {mail}");
    let desk = shop.status(&at_home).await?["desk"].take();
    assert_eq!((&desk["guest_id"], &desk["others"][0]["forum"]), (&newer["user_id"], &older["forum"]));
    let found = shop.owner.act(&shop.site, "", json!({"search_conversations": {"q": "cannot"}})).await?;
    let found = &found["conversations"][0];
    assert_eq!((&found["id"], &found["user_id"]), (&newer["id"], &older["user_id"]));

    let (folder, restored) = (tempfile::tempdir()?, Installation::standalone().await?);
    let backup = folder.path().join("backup");
    shop.hub.done(&format!("backup {}", backup.display())).await?;
    restored.done(&format!("restore {}", backup.display())).await?;
    let (ann, owner) = (at_home.at(&restored.url), shop.owner.at(&restored.url));
    assert_eq!(texts(&ann, &shop.forum).await?, ["I cannot log in", "A voucher"]);
    assert_eq!(texts(&ann, older["forum"].as_str().context("no forum")?).await?, ["Last year", "Late news"]);

    let reply = owner.act(&shop.site, "", json!({"delete_messages": {"user_id": older["user_id"]}})).await?;
    await_deletion(&restored, &reply).await?;
    assert_eq!(conversations(&owner, &shop.site).await?, json!([]));
    assert!(texts(&owner, newer["forum"].as_str().context("no forum")?).await?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_outside_the_desks_chat_takes_its_conversation_along_only_after_the_question() -> Result<()> {
    let shop = Shop::open().await?;
    let email = Person::with_account(&shop.hub.url, "Ben", 2).await?.email();
    let pages: [(&[_], bool); 6] = [
        (&[("passcode", "garden")], false),
        (&[("passcode", "garden"), ("leave_guest", "")], false),
        (&[("passcode", "garden"), ("leave_guest", "0")], true),
        (&[("leave_guest", "1")], false),
        (&[("leave_guest", "unasked")], false),
        (&[("passcode", &*shop.forum)], true),
    ];
    for (address, (page, is_taken)) in (3..).zip(pages) {
        let browser = shop.guest("Ann", address)?;
        let asked = shop.ask(&browser, "Is it in stock?").await?;
        let form = [&[("email-opt", &*email), ("pd", PASSWORD)], page].concat();
        let answer = browser.form("confirm.php", &form, &[]).await?;
        assert!(answer.body.contains("LOGGED_IN"), "{answer:?}");
        assert_eq!(shop.newest().await?["user_id"] != asked["user_id"], is_taken, "{page:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_on_takes_nothing_of_the_guests_other_sites() -> Result<()> {
    let shop = Shop::open().await?;
    let (guest, other) = (shop.guest("Ann", 2)?, format!("{}/chat", create_desk(&shop.owner).await?));
    shop.ask(&guest, "Here").await?;
    guest.write(&other, "Elsewhere").await?;
    let ann = shop.sign_on(&guest, json!({"sub": "7", "name": "Ann"})).await?;
    for (person, has, lacks) in [(&ann, "Here", "Elsewhere"), (&guest, "Elsewhere", "Here")] {
        let export = person.act("", "", json!({"export_data": {}})).await?.to_string();
        assert!(export.contains(has) && !export.contains(lacks), "{export}");
    }
    assert!(texts(&guest, &shop.forum).await?.is_empty());
    ann.act("", "", json!({"erase_self": {}})).await?;
    assert_eq!(texts(&guest, &other).await?, ["Elsewhere"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_and_a_link_lead_back_until_a_logout() -> Result<()> {
    let shop = Shop::open().await?;
    let (ann, restarted, phone) = (shop.guest("Ann", 2)?, shop.guest("Ann", 3)?, shop.guest("Ann", 4)?);
    let conversation = shop.ask(&ann, "In stock?").await?;
    let pass = shop.status(&ann).await?["desk"]["pass"].as_str().context("no pass")?.to_owned();
    let customer = shop.sign_on(&shop.guest("Sam", 5)?, json!({"sub": "7", "name": "Sam"})).await?;
    assert_eq!(shop.resume(&restarted, &pass.replace("kept", "resumed")).await?, 401);
    assert_eq!((shop.resume(&customer, &pass).await?, shop.resume(&restarted, &pass).await?), (409, 200));
    assert_eq!(texts(&restarted, &shop.forum).await?, ["In stock?"]);
    assert_eq!(restarted.ask("", &shop.forum, &json!({"export_data": {}})).await?.status, 403);

    shop.leave_address(&ann, json!({"email": "ann@home.example"})).await?;
    shop.answer(&conversation, "Two are left").await?;
    let mail = shop.sink.mail_with("ann@home.example", "> Two are left").await;
    let token = link_in(&mail, "resume=")?.rsplit('=').next().context("no token")?;
    assert_eq!(shop.resume(&phone, token).await?, 200);
    for browser in [&phone, &restarted, &ann] {
        assert_eq!(texts(browser, &shop.forum).await?.len(), 2);
        browser.form("logout.php", &[], &[]).await?;
        assert!(texts(browser, &shop.forum).await?.is_empty());
    }
    assert_eq!(shop.resume(&restarted, &pass).await?, 401);
    // AtomJump's form begins an ended session again, under the same id.
    ann.post(&shop.forum, "Hello").await?;
    let next = shop.ask(&ann, "The next person at this browser").await?;
    assert_eq!(shop.resume(&restarted, &pass).await?, 401);
    shop.owner.act(&shop.site, "", json!({"resolve_conversation": {"id": next["id"], "done": true}})).await?;

    // The link gives a customer the conversation, and its address gets none of their answers.
    assert_eq!(shop.resume(&customer, token).await?, 200);
    assert_eq!(texts(&customer, &shop.forum).await?.len(), 2);
    assert_eq!((shop.resume(&phone, token).await?, &shop.newest().await?["gets_mail"]), (401, &json!(false)));

    // Any page could frame this desk's chat.
    shop.owner.act(&shop.site, "", json!({"configure": {"name": "Tea"}})).await?;
    phone.post(&shop.forum, "Hello").await?;
    assert_eq!(shop.status(&phone).await?["desk"]["pass"], "");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_stream_counts_the_questions_of_all_sites_and_is_present_in_them() -> Result<()> {
    let shop = Shop::open().await?;
    let (club, ann) = (shop.owner.create_site(json!({})).await?, shop.guest("Ann", 2)?);
    assert_eq!(shop.status(&ann).await?["desk"]["away"], true);
    let mut stream = shop.owner.follow(&format!("site={club}")).await?;
    assert_eq!(shop.status(&ann).await?["desk"]["away"], false);

    let counts = async || {
        let mut shown = shop.owner.act(&shop.site, "", json!({"show": {}})).await?;
        anyhow::Ok(shown["sites"][0]["counts"].take())
    };
    let conversation = shop.ask(&ann, "In stock?").await?;
    assert_eq!(stream.next(&["unanswered"]).await?["count"], 1);
    shop.answer(&conversation, "How many?").await?;
    assert_eq!(counts().await?["unanswered"], 0);
    let follow_up = shop.ask(&ann, "Three").await?;
    let waiting = counts().await?;
    assert_eq!(
        (&waiting["unanswered"], &waiting["newest_question_id"]),
        (&json!(1), &follow_up["last_message_id"])
    );
    shop.owner
        .act(&shop.site, "", json!({"resolve_conversation": {"id": follow_up["id"], "done": true}}))
        .await?;
    assert_eq!(counts().await?["unanswered"], 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_team_shares_a_conversation_in_a_public_chat_and_its_export_names_it() -> Result<()> {
    let site = crate::moderation::Site::new(json!({})).await?;
    let crate::moderation::Site { id, forum, ian, lan, owner, hub } = &site;
    let (mona, bot) =
        (Person::with_account(&hub.url, "Mona", 3).await?, owner.create_bot(id, "Helper", "moderate").await?);
    owner.invite(id, &mona).await?;
    mona.form("confirm.php", &[("email-opt", &mona.email()), ("your-name-opt", "Mona Lisa")], &[]).await?;
    let send = async |author: &Person, mut message: Value| {
        message["forum"] = json!(forum);
        anyhow::Ok(author.call("POST messages", message).await?["id"].take())
    };
    let get =
        async |reader: &Person, id: &Value| reader.api(&format!("GET messages/{id}?forum={forum}"), "").await;

    let question = send(ian, json!({"text": "Do you ship?", "to_staff": true})).await?;
    let aside = send(ian, json!({"text": "Between us", "to": owner.user().await?})).await?;
    let answer = send(&bot, json!({"text": "Yes", "to": ian.user().await?, "reply_to": question})).await?;
    let added = send(&mona, json!({"text": "On Mondays", "reply_to": answer})).await?;
    mona.call(&format!("PUT messages/{question}/reactions/👍?forum={forum}"), "").await?;
    for (reader, id, status) in
        [(&bot, &question, 200), (&mona, &answer, 200), (&mona, &aside, 404), (lan, &question, 404)]
    {
        assert_eq!(get(reader, id).await?.status, status, "{} and {id}", reader.name);
    }
    assert_eq!(get(ian, &added).await?.json()["author"]["name"], "Mona Lisa");

    let (conversation, visitor) = (conversations(owner, id).await?[0]["id"].take(), ian.user().await?);
    let export = owner.act(id, "", json!({"export_site": {}})).await?;
    let messages = export["export"]["forums"][0]["messages"].as_array().context("no messages")?;
    let told = messages
        .iter()
        .filter(|one| one["private"] == true)
        .map(|one| json!([one["to"], one["conversation"]]));
    let expected = [
        json!([0, conversation]),
        json!([owner.user().await?, ""]),
        json!([visitor, conversation]),
        json!([visitor, conversation]),
    ];
    assert_eq!(Vec::from_iter(told), expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_heir_gets_the_guests_due_mail_and_takes_the_guests_images_into_an_erasure() -> Result<()> {
    let shop = Shop::open().await?;
    let guest = shop.guest("Bea", 2)?;
    shop.ask(&guest, "Hello").await?;
    let mut images = Vec::new();
    for seed in [1, 2] {
        images.push(upload(&shop.hub.url, &guest.session, &noise(seed)?).await.map_err(anyhow::Error::msg)?);
    }
    // No message shows the second image, so only its owner leads to it.
    let conversation = shop.ask(&guest, &images[0]).await?;
    shop.leave_address(&guest, json!({"email": "bea@home.example"})).await?;

    let delay = |seconds: u32| json!({"set_support": {"mail": true, "mail_delay_s": seconds}});
    shop.owner.act(&shop.site, "", delay(600)).await?;
    shop.answer(&conversation, "A voucher").await?;
    let heir = shop.sign_on(&guest, json!({"sub": "7", "name": "Bea"})).await?;
    shop.owner.act(&shop.site, "", delay(1)).await?;
    shop.sink.mail_with("bea@home.example", "> A voucher").await;

    let user = heir.user().await?;
    for (flag, is_served) in [("--dry-run", true), ("--yes", false)] {
        let report = shop.hub.done(&format!("erase user u{user} {flag}")).await?;
        assert_eq!([&report["messages"], &report["forums"], &report["images"]], [3, 1, 2], "{report}");
        await_deletion(&shop.hub, &report).await?;
        for image in &images {
            assert_eq!(fetch("", image).await.is_ok(), is_served, "{flag}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_tells_an_inherited_conversation_from_the_guests_later_one() -> Result<()> {
    let shop = Shop::open().await?;
    for (address, case) in (2..).zip(["purge-heir", "purge-by-old-message", "erase-heir", "purge-guest"]) {
        let guest = shop.guest("Gus", address)?;
        let first = shop.ask(&guest, "First").await?;
        // With a message elsewhere, the guest's session outlasts the sign-on.
        guest.write("elsewhere", "Hello").await?;
        let heir = shop.sign_on(&guest, json!({"sub": case, "name": "Gus"})).await?;
        let later = shop.ask(&guest, "Later").await?;
        shop.leave_address(&guest, json!({"email": format!("{case}@home.example")})).await?;

        let inherited = first["forum"].as_str().context("no forum")?;
        let (forum, user_id) = match case {
            "purge-guest" => ("", guest.user().await?),
            "purge-by-old-message" => (inherited, guest.user().await?),
            _ => ("", heir.user().await?),
        };
        let preview = shop.owner.act(&shop.site, forum, json!({"show_user": {"user_id": user_id}})).await?;
        assert_eq!(preview["user"]["aliases"], 0, "{case}");
        let reply = if case == "erase-heir" {
            shop.hub.done(&format!("erase user u{user_id} --yes")).await?
        } else {
            shop.owner.act(&shop.site, forum, json!({"delete_messages": {"user_id": user_id}})).await?
        };
        await_deletion(&shop.hub, &reply).await?;

        let mut left = texts(&shop.owner, inherited).await?;
        left.extend(texts(&guest, &shop.forum).await?);
        let listed = shop.newest().await?;
        if case == "purge-guest" {
            assert_eq!(json!([left, listed["id"]]), json!([["First"], first["id"]]));
        } else {
            assert_eq!(
                json!([left, listed["id"], listed["gets_mail"]]),
                json!([["Later"], later["id"], true]),
                "{case}"
            );
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_backup_brings_the_heir_of_an_earlier_ones_guest() -> Result<()> {
    let shop = Shop::open().await?;
    let folder = tempfile::tempdir()?;
    let [monday, tuesday] = ["monday", "tuesday"].map(|day| folder.path().join(day).display().to_string());
    let guest = shop.guest("Bea", 2)?;
    let conversation = shop.ask(&guest, "As a guest").await?;
    shop.hub.done(&format!("backup {monday}")).await?;
    let heir = shop.sign_on(&guest, json!({"sub": "7", "name": "Bea"})).await?;
    shop.ask(&heir, "As a customer").await?;
    shop.hub.done(&format!("backup {tuesday}")).await?;

    let restored = Installation::standalone().await?;
    for backup in [&monday, &tuesday, &monday] {
        restored.done(&format!("restore {backup}")).await?;
    }
    let [guest, heir, owner] = [&guest, &heir, &shop.owner].map(|person| person.at(&restored.url));
    assert_eq!(texts(&heir, &shop.forum).await?, ["As a guest", "As a customer"]);
    assert!(texts(&guest, &shop.forum).await?.is_empty());

    let reply = heir.act("", "", json!({"erase_self": {}})).await?;
    await_deletion(&restored, &reply).await?;
    restored.done(&format!("restore {tuesday}")).await?;
    assert!(texts(&owner, conversation["forum"].as_str().context("no forum")?).await?.is_empty());
    assert_eq!(conversations(&owner, &shop.site).await?, json!([]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_does_not_escape_an_unfinished_purge_by_signing_on() -> Result<()> {
    let mut shop = Shop::open().await?;
    let spammer = shop.guest("Gus", 2)?;
    let user_id = shop.ask(&spammer, "Spam").await?["user_id"].take();
    shop.ask(&shop.guest("Ann", 3)?, "Hello").await?;

    // A damaged row in another conversation keeps the purge unfinished.
    shop.hub.done(&format!("backup {}", shop.hub.data_dir().with_file_name("backup").display())).await?;
    shop.hub.done("erase wait").await?;
    shop.hub.kill().await?;
    rusqlite::Connection::open(shop.hub.data_dir().join("anchor/loop.sqlite3"))?
        .execute_batch(&format!("UPDATE tbl_ssshout SET int_author_id = {user_id}"))?;
    assert!(shop.hub.starts().await?);
    eventually("the forum", PATIENCE, || texts(&spammer, &shop.forum)).await;
    let purge = json!({"delete_messages": {"user_id": user_id}});
    assert_eq!(shop.owner.act(&shop.site, "", purge).await?["pending"], true);

    // The purge would take the messages of an inherited conversation for the heir's, and leave them.
    for (guest, is_inherited) in [(spammer, false), (shop.guest("Bea", 4)?, true)] {
        shop.ask(&guest, "Anybody there?").await?;
        let heir = shop.sign_on(&guest, json!({"sub": guest.name, "name": guest.name})).await?;
        assert_eq!(shop.newest().await?["user_id"] == heir.user().await?, is_inherited, "{}", guest.name);
    }
    Ok(())
}
