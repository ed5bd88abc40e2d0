//! What a site mails, to whom, and what it does not. Mails to one address are a minute apart, so each check has a person of its own.

use anyhow::{Context, Result};
use futures::{StreamExt, TryStreamExt, stream};
use loop_sim_tests::{expect::eventually, installation::PATIENCE, site::Person};
use serde_json::{Value, json};

use crate::{
    desks::{conversations, create_desk},
    sink::{Sink, link_in},
};

fn support(delay_s: u32) -> Value {
    json!({"set_support": {"mail": true, "mail_delay_s": delay_s}})
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_and_visitors_are_mailed_what_they_have_not_seen() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let mut people = Vec::new();
    for (address, name) in (1..).zip(["Olga", "Mona", "Quoted", "Named", "Stranger"]) {
        people.push(sink.confirmed(&hub, name, address).await?);
    }
    let [owner, mona, quoted, named, stranger] = &people[..] else { unreachable!() };
    let settings = json!({"origins": ["https://shop.example"], "hold_links": true, "allow_floods": true});
    let site = owner.create_site(settings).await?;
    owner.invite(&site, mona).await?;
    let (forum, ian, troll) =
        (format!("{site}/chat"), Person::new(&hub.url, "Ian", 8)?, Person::new(&hub.url, "Troll", 9)?);
    let write = async |person: &Person, mut post: Value| {
        (post["forum"], post["name"]) = (json!(forum), json!(person.name));
        anyhow::Ok(person.call("POST messages", post).await?["id"].take())
    };
    owner.act(&site, "", support(3600)).await?;

    let original =
        write(quoted, json!({"text": "first", "page_url": "https://shop.example/tea?session=1"})).await?;
    write(named, json!({"text": "second", "page_url": "https://evil.example/"})).await?;
    write(&ian, json!({"text": "I agree, @Named", "reply_to": original})).await?;
    write(&ian, json!({"text": "unasked", "to": stranger.user().await?})).await?;
    let seen = write(&ian, json!({"text": "seen by Mona", "to_staff": true})).await?;
    write(&ian, json!({"text": "a question\r\nBcc: all@example.org\n.\n<b>", "to_staff": true})).await?;
    write(&ian, json!({"text": "see https://held.example"})).await?;
    ian.act(&site, &forum, json!({"report": {"message_id": original, "reason": "rude"}})).await?;
    let deleted = write(&ian, json!({"text": "deleted", "to_staff": true})).await?;
    ian.call(&format!("DELETE messages/{deleted}?forum={forum}"), "").await?;
    write(&troll, json!({"text": "erased", "to_staff": true})).await?;
    troll.act("", "", json!({"erase_self": {}})).await?;
    mona.act(&site, "", json!({"mark_read": {"message_ids": [seen]}})).await?;
    owner.act(&site, "", support(1)).await?;

    let mail = sink.mail_with(&owner.email(), "a question").await;
    let conversation = conversations(owner, &site).await?[0]["id"].take();
    for part in
        ["> seen by Mona", "\n> Bcc: all@example.org\n> .\n> <b>\n", "> see https://held.example", "> rude"]
    {
        assert!(mail.contains(part), "{part}: {mail}");
    }
    link_in(&mail, &format!("/sites#{site}/{}", conversation.as_str().context("no id")?))?;
    assert!(!["deleted", "erased", "I agree", "unasked"].iter().any(|text| mail.contains(text)), "{mail}");
    assert!(!sink.mail_with(&mona.email(), "a question").await.contains("seen by Mona"));

    let mail = sink.mail_with(&quoted.email(), "I agree").await;
    assert!(
        link_in(&mail, "mid=")?.starts_with("https://shop.example/tea#loop-chat?")
            && !mail.contains("resume="),
        "{mail}"
    );
    assert!(link_in(&sink.mail_with(&named.email(), "I agree").await, "mid=")?.starts_with(&hub.url));
    assert_eq!(sink.mails_to(&stranger.email()).await?.len(), 1, "only the one that confirms the account");

    sink.follow(&quoted.email(), "unsubscribe.php").await?;
    assert_eq!(
        quoted.act("", &forum, json!({"status": {}})).await?["status"]["mail"]["topics"]["replies"],
        false
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guests_address_gets_nothing_before_it_is_confirmed_and_goes_with_them() -> Result<()> {
    const ADDRESS: &str = "ann@home.example";
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = create_desk(&owner).await?;
    owner.act(&site, "", support(1)).await?;
    let (forum, ann, pest) =
        (format!("{site}/chat"), Person::new(&hub.url, "Ann", 2)?, Person::new(&hub.url, "Pest", 3)?);
    let leave = async |person: &Person, email: &str| {
        anyhow::Ok(
            person
                .ask("", &forum, &json!({"leave_address": {"email": email, "language": "en"}}))
                .await?
                .status,
        )
    };
    assert_eq!(leave(&ann, ADDRESS).await?, 403, "she has not written yet");
    pest.write(&forum, "hello").await?;
    ann.write(&forum, "do you ship?").await?;
    assert_eq!((leave(&ann, "ann@").await?, leave(&ann, ADDRESS).await?), (400, 200));
    let conversation = conversations(&owner, &site).await?[0].take();
    assert!(!conversation.to_string().contains(ADDRESS));
    owner
        .call("POST messages", json!({"forum": forum, "to": conversation["user_id"], "text": "we do"}))
        .await?;

    // Meanwhile somebody leaves a stranger's address, again and again.
    for number in 1..=5 {
        let tagged = format!("victim+{number}@example.org");
        assert_eq!(leave(&pest, &tagged).await?, 200);
        if number <= 3 {
            assert!(!sink.mail_with(&tagged, "link.php").await.contains("hello"));
        }
    }
    assert_eq!(sink.mails_to(ADDRESS).await?.len(), 1);
    sink.follow(ADDRESS, "link.php").await?;
    let mail = sink.mail_with(ADDRESS, "> we do").await;
    assert!(sink.mails_to("victim+5@example.org").await?.is_empty());

    let token = link_in(&mail, "resume=")?.rsplit('=').next().context("no token")?;
    let phone = Person::new(&hub.url, "Ann", 4)?;
    phone.act("", &forum, json!({"resume": {"token": token}})).await?;
    assert!(phone.read(&forum).await?.concat().contains("we do"));
    // The site's page can read the token, so it opens nothing but this conversation.
    assert_eq!(
        phone.act("", &forum, json!({"status": {}})).await?["status"]["mail"]["email"],
        format!("{}…@…", &ADDRESS[..1])
    );
    let other = owner.act("", "", json!({"create": {"name": "Other", "desk": true}})).await?;
    let other = format!("{}/chat", other["sites"][0]["id"].as_str().context("no site")?);
    ann.write(&other, "a secret").await?;
    assert!(!phone.read(&other).await?.concat().contains("a secret"));
    assert_eq!(phone.ask("", &forum, &json!({"erase_self": {}})).await?.status, 403);
    assert_eq!(phone.ask("", "", &json!({"export_data": {}})).await?.status, 403);
    assert!(ann.act("", "", json!({"export_data": {}})).await?.to_string().contains(ADDRESS));

    ann.act("", "", json!({"erase_self": {}})).await?;
    assert!(!phone.read(&forum).await?.concat().contains("we do"));
    assert_eq!(pest.ask("", &forum, &json!({"resume": {"token": token}})).await?.status, 401);
    assert_eq!(conversations(&owner, &site).await?.as_array().map(Vec::len), Some(1));
    hub.done("erase wait").await?;
    assert!(crate::erasure::files_with(&hub.data_dir(), ADDRESS.as_bytes()).is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_messages_are_few_mails_that_count_them_all() -> Result<()> {
    let sink = Sink::start().await?;
    let hub = sink.hub().await?;
    let owner = sink.confirmed(&hub, "Olga", 1).await?;
    let site = owner.create_site(json!({"allow_floods": true})).await?;
    owner.act(&site, "", json!({"set_topics": {"public": true}})).await?;
    owner.act(&site, "", support(1)).await?;
    let (forum, ian) = (format!("{site}/chat"), Person::new(&hub.url, "Ian", 2)?);
    stream::iter(0..1000)
        .map(|_| ian.write(&forum, "again"))
        .buffer_unordered(16)
        .try_collect::<Vec<_>>()
        .await?;
    let digests = eventually("all told", PATIENCE, || async {
        let mails = sink.mails_to(&owner.email()).await?;
        let lines = mails.iter().flat_map(|mail| mail["text"].as_str().unwrap_or_default().lines());
        let count = |line: &str| {
            line.strip_prefix("Further messages: ")
                .map_or(Ok((line == "> again").into()), str::parse::<usize>)
        };
        let told: usize = lines.map(count).sum::<Result<_, std::num::ParseIntError>>()?;
        anyhow::ensure!(told >= 1000, "{told}");
        Ok(mails.len() - 1)
    });
    assert!(digests.await <= 3);
    Ok(())
}
