//! A site's team downloads a conversation, exports and erases a customer, and removes a desk. None of that reaches another site.

use anyhow::{Context, Result};
use loop_sim_tests::{
    documents::{fetch, pdf, upload},
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::{
    access::texts,
    customers::Shop,
    desks::{conversations, create_desk},
    erasure::files_with,
    restores::back_up,
};

/// What one customer has left at the shop. Each text of it has the customer's name.
struct Customer {
    person: Person,
    conversation: Value,
    document: String,
}

impl Customer {
    async fn arrive(shop: &Shop, person: Person) -> Result<Self> {
        let name = &person.name;
        let document = upload(&person, &shop.forum, &format!("{name}.pdf"), &pdf(name, 500)).await?;
        let conversation = shop.ask(&person, &format!("{name} asks {}{document}", shop.hub.url)).await?;
        shop.answer(&conversation, &format!("Dear {name}")).await?;
        shop.note(&conversation, &format!("About {name}")).await?;
        Ok(Self { person, conversation, document })
    }
}

fn assert_nowhere(hub: &Installation, markers: &[&str]) {
    for marker in markers {
        let files = files_with(&hub.data_dir(), marker.as_bytes());
        assert!(files.is_empty(), "{marker} is in {files:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_team_exports_and_erases_each_kind_of_customer_in_its_own_site() -> Result<()> {
    let shop = Shop::open().await?;
    let Shop { hub, owner, site, .. } = &shop;
    let other_desk = create_desk(owner).await?;
    let elsewhere = format!("{other_desk}/chat");

    // Two of them have written in another site too, under another name.
    let mut roaming = shop.guest("Rob", 3)?;
    let mut member = Person::with_account(&hub.url, "Meg", 4).await?;
    for (person, name) in [(&mut roaming, "Roamingwalnut"), (&mut member, "Meg")] {
        person.write(&elsewhere, &format!("kept by {}", person.name)).await?;
        name.clone_into(&mut person.name);
    }
    let signed_on = shop
        .sign_on(&shop.guest("Signedmedlar", 5)?, json!({"sub": "sub-medlar", "name": "Signedmedlar"}))
        .await?;
    let mut customers = Vec::new();
    for person in [shop.guest("Guestquince", 2)?, roaming, member, signed_on] {
        customers.push(Customer::arrive(&shop, person).await?);
    }
    shop.leave_address(&customers[0].person, json!({"email": "hidden-quince@home.example"})).await?;
    shop.leave_address(&customers[1].person, json!({"email": "shown-walnut@home.example", "show": true}))
        .await?;
    let bystander = Customer::arrive(&shop, shop.guest("Bystander", 6)?).await?;
    let folder = tempfile::tempdir()?;
    let before = back_up(hub, folder.path(), "before").await?;

    let found = hub.done("erase user Hidden-quince@home.example --dry-run").await?;
    assert_eq!(
        json!([found["user_id"], found["messages"]]),
        json!([customers[0].conversation["user_id"], 3])
    );
    // The team's link to a customer's document does not keep it.
    shop.note(&bystander.conversation, &format!("Compare {}{}", hub.url, customers[2].document)).await?;
    for Customer { person, conversation, document } in &customers {
        let id = json!({"id": conversation["id"]});
        let export = owner.act(site, "", json!({"export_customer": id})).await?.to_string();
        assert!(export.contains(&format!("Dear {}", person.name)) && export.contains(document), "{export}");
        assert_eq!(export.contains("shown-walnut@"), person.name == "Roamingwalnut", "{export}");
        for withheld in ["About", "kept by", "Bystander", "hidden-quince"] {
            assert!(!export.contains(withheld), "{withheld}: {export}");
        }
        assert_eq!(owner.ask(&other_desk, "", &json!({"erase_customer": id})).await?.status, 404);
        owner.act(site, "", json!({"erase_customer": id})).await?;

        // A colleague may still have the conversation open.
        for to_staff in [false, true] {
            let late = json!({"forum": conversation["forum"], "text": "Dear customer", "to_staff": to_staff});
            assert_eq!(owner.api("POST messages", late).await?.status, 409, "{}", person.name);
        }
    }
    hub.done("erase wait").await?;

    let check = async |hub: &Installation| {
        assert_nowhere(hub, &["quince", "walnut", "medlar", "Meg asks", "Dear Meg", "About Meg"]);
        let left = conversations(&owner.at(&hub.url), site).await?;
        assert_eq!(json!([left[0]["name"], left[1]]), json!(["Bystander", null]));
        assert!(fetch(&hub.url, &bystander.document).await?.is_some());
        for customer in &customers {
            assert_eq!(fetch(&hub.url, &customer.document).await?, None);
        }
        assert_eq!(texts(&customers[1].person.at(&hub.url), &elsewhere).await?, ["kept by Rob"]);
        assert_eq!(texts(&customers[2].person.at(&hub.url), &elsewhere).await?, ["kept by Meg"]);
        anyhow::Ok(())
    };
    check(hub).await?;

    // The older backup learns of the erasures from the newer one beside it.
    back_up(hub, folder.path(), "after").await?;
    let new = Installation::standalone().await?;
    new.done(&format!("restore {before}")).await?;
    let status = customers[1].person.at(&new.url).act("", &shop.forum, json!({"status": {}})).await?;
    assert_eq!(status["status"]["mail"]["email"], "");
    assert_eq!(conversations(&owner.at(&new.url), site).await?.as_array().map(Vec::len), Some(1));
    assert_nowhere(&new, &["quince", "walnut", "medlar", "About Meg"]);

    // A customer who comes back keeps what they leave from then on, also in a backup.
    let returned = &customers[1].person;
    let conversation = shop.ask(returned, "I am back").await?;
    shop.note(&conversation, "They are back").await?;
    shop.leave_address(returned, json!({"email": "back@home.example"})).await?;
    let latest = back_up(hub, folder.path(), "latest").await?;
    let new = Installation::standalone().await?;
    new.done(&format!("restore {latest}")).await?;
    let status = returned.at(&new.url).act("", &shop.forum, json!({"status": {}})).await?;
    assert_eq!(status["status"]["mail"]["email"], "back@home.example");
    assert_eq!(texts(&returned.at(&new.url), &shop.forum).await?, ["I am back"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn conversations_are_downloaded_whole_and_go_with_their_customer_or_desk() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let ann = Person::new(&hub.url, "Annsorrel", 2)?;
    let ben = Person::new(&hub.url, "Ben", 3)?;

    // In a public chat, conversations share a forum.
    let blog = owner.create_site(json!({})).await?;
    let chat = format!("{blog}/chat");
    for person in [&ben, &ann] {
        let name = &person.name;
        person.write(&chat, &format!("{name} says")).await?;
        person
            .call("POST messages", json!({"forum": chat, "text": format!("{name} asks"), "to_staff": true}))
            .await?;
        owner
            .call(
                "POST messages",
                json!({"forum": chat, "text": format!("Dear {name}"), "to": person.user().await?}),
            )
            .await?;
    }
    let id = json!({"id": conversations(&owner, &blog).await?[0]["id"]});
    let exported = async |site: &str, action: Value| {
        let messages = owner.act(site, "", action).await?["export"]["forums"][0]["messages"].take();
        anyhow::Ok(Vec::from_iter(
            messages.as_array().context("no messages")?.iter().map(|one| one["text"].clone()),
        ))
    };
    assert_eq!(
        exported(&blog, json!({"download_conversation": id})).await?,
        ["Annsorrel asks", "Dear Annsorrel"]
    );
    assert_eq!(exported(&blog, json!({"export_customer": id})).await?.len(), 3);
    owner.act(&blog, "", json!({"erase_customer": id})).await?;

    // A colleague who has left keeps the name under which they have answered.
    let desk = create_desk(&owner).await?;
    let mona = Person::with_account(&hub.url, "Mona", 4).await?;
    owner.invite(&desk, &mona).await?;
    ben.write(&format!("{desk}/chat"), "question-yarrow").await?;
    let conversation = conversations(&owner, &desk).await?[0].take();
    for number in 0..30 {
        mona.call(
            "POST messages",
            json!({"forum": conversation["forum"], "text": format!("answer-yarrow {number}")}),
        )
        .await?;
    }
    let newest = async || ben.call(&format!("GET messages?forum={desk}/chat"), "").await;
    let name = newest().await?["messages"][0]["author"]["name"].take();
    owner.act(&desk, "", json!({"remove_moderator": {"user_id": mona.user().await?}})).await?;
    assert_eq!([&name, &newest().await?["messages"][0]["author"]["name"]], ["Tea", "Tea"]);
    assert_eq!(
        exported(&desk, json!({"download_conversation": {"id": conversation["id"]}})).await?.len(),
        31
    );

    Person::new(&hub.url, "Zed-yarrow", 5)?.write(&format!("{desk}/chat"), "Hello").await?;
    let undecided = hub.hubctl(&format!("site remove {desk} --yes")).await?;
    assert!(undecided.code != Some(0) && undecided.err.contains("--conversations"), "{undecided:?}");
    hub.done(&format!("site remove {desk} --conversations erase --yes")).await?;
    hub.done("erase wait").await?;
    assert_nowhere(&hub, &["sorrel", "yarrow"]);
    assert_eq!(texts(&ben, &chat).await?.len(), 3);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_from_before_a_login_does_not_bring_an_erased_customer_back() -> Result<()> {
    let shop = Shop::open().await?;
    let at_home = Person::with_account(&shop.hub.url, "Ann", 2).await?;
    let mut guest = shop.guest("Guest", 3)?;
    let conversation = shop.ask(&guest, "Hello").await?;
    let folder = tempfile::tempdir()?;
    let as_guest = back_up(&shop.hub, folder.path(), "guest").await?;
    guest.log_in(&at_home.email()).await?;
    let as_heir = back_up(&shop.hub, folder.path(), "heir").await?;
    shop.owner.act(&shop.site, "", json!({"erase_customer": {"id": conversation["id"]}})).await?;
    back_up(&shop.hub, folder.path(), "erased").await?;

    for backup in [as_guest, as_heir] {
        let new = Installation::standalone().await?;
        new.done(&format!("restore {backup}")).await?;
        assert_eq!(conversations(&shop.owner.at(&new.url), &shop.site).await?, json!([]), "{backup}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_that_waits_spares_what_its_customer_writes_meanwhile_and_the_blocks_of_others()
-> Result<()> {
    let mut hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let meg = Person::with_account(&hub.url, "Meg", 2).await?;
    let bob = Person::new(&hub.url, "Bob", 3)?;
    let site = owner.create_site(json!({})).await?;
    let chat = format!("{site}/chat");
    let other = format!("{site}/other");
    let ask =
        async |text| meg.call("POST messages", json!({"forum": chat, "text": text, "to_staff": true})).await;

    let damaged = bob.write(&other, "Elsewhere").await?;
    meg.write(&chat, "In public").await?;
    let bobs = bob.user().await?;
    let megs = meg.user().await?;
    bob.act("", &chat, json!({"block": {"user_id": megs}})).await?;
    owner.call("POST messages", json!({"forum": chat, "text": "A first word", "to": megs})).await?;
    ask("Old question").await?;
    let id = json!({"id": conversations(&owner, &site).await?[0]["id"]});
    assert!(owner.act(&site, "", json!({"export_customer": id})).await?.to_string().contains("A first word"));

    // A damaged row in another forum keeps the erasure unfinished.
    hub.done(&format!("backup {}", hub.data_dir().with_file_name("backup").display())).await?;
    hub.done("erase wait").await?;
    let set_author = async |hub: &mut Installation, author| {
        hub.kill().await?;
        rusqlite::Connection::open(hub.data_dir().join("anchor/loop.sqlite3"))?.execute_batch(&format!(
            "UPDATE tbl_ssshout SET int_author_id = {author} WHERE int_ssshout_id = {damaged}"
        ))?;
        assert!(hub.starts().await?);
        eventually("the forum", PATIENCE, || texts(&meg, &chat)).await;
        anyhow::Ok(())
    };
    set_author(&mut hub, megs).await?;
    assert_eq!(owner.act(&site, "", json!({"erase_customer": id})).await?["pending"], true);
    ask("New question").await?;
    set_author(&mut hub, bobs).await?;
    hub.done("erase wait").await?;

    assert_eq!(conversations(&owner, &site).await?[0]["user_id"], megs);
    assert_eq!(texts(&meg, &chat).await?, ["New question"]);
    assert_eq!(bob.act("", &chat, json!({"status": {}})).await?["status"]["blocked"], json!([megs]));
    Ok(())
}
