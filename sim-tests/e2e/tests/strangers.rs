//! Being first, or naming an address, grants nothing: a stranger acts before the rightful person at every step.

use anyhow::{Context, Result};
use loop_sim_tests::{
    installation::Installation,
    site::{PASSWORD, Person},
};
use serde_json::{Value, json};

use crate::{
    access::texts,
    deployed::{open_to, start},
    desks::conversations,
};

const MARKER: &str = "order-4711";
const PAGE: &str = "https://shop.example/";

fn set_password(password: &str) -> Value {
    json!({"set_forum_password": {"password": password}})
}

async fn write_to_team(person: &Person, forum: &str, page: &str) -> Result<Value> {
    let post = json!({"forum": forum, "text": MARKER, "to_staff": true, "page_url": page});
    Ok(person.api("POST messages", post).await?.json())
}

/// Checks every way of reading, and every power of an owner. `message` is somebody else's public one.
async fn assert_powerless(stranger: &Person, forum: &str, message: u64) -> Result<()> {
    for route in ["messages?", "search?q=4711&", "events/poll?"] {
        let told = stranger.api(&format!("GET {route}forum={forum}"), "").await?;
        assert!(!told.body.contains(MARKER), "{route}: {told:?}");
    }
    for path in ["search-chat.php", "download.php"] {
        let told = stranger.get(path, &[("passcode", forum), ("format", "json")]).await?;
        assert!(!told.body.contains(MARKER), "{path}: {told:?}");
    }

    let deletion = stranger.api(&format!("DELETE messages/{message}?forum={forum}"), "").await?;
    assert!([401, 403, 404].contains(&deletion.status), "{deletion:?}");
    let owners_actions = [
        json!({"claim_forum": {}}),
        set_password("mine now"),
        json!({"list_inbox": {}}),
        json!({"show": {}}),
        json!({"ban": {"user_id": 1}}),
    ];
    for action in owners_actions {
        let answer = stranger.ask("", forum, &action).await?;
        assert!([401, 403, 404].contains(&answer.status), "{action}: {answer:?}");
    }
    let email = stranger.email();
    let form = [("passcode", forum), ("email-opt", &email), ("setforumpassword", "mine now")];
    assert_eq!(stranger.form("confirm.php", &form, &[]).await?.status, 403);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_who_acts_first_at_every_step_of_a_public_server_gains_nothing() -> Result<()> {
    let hub = start("--domain chat.example.org").await?;
    let through_proxy = |person: Person, address| person.sending(&[("x-forwarded-for", address)]);

    // The stranger signs up under the owner's address and name, and tries the server before it has a site.
    let mut stranger = through_proxy(Person::with_account(&hub.url, "Olga", 1).await?, "203.0.113.9")?;
    assert_eq!(open_to(&stranger, "my-site").await?, [false; 4]);
    assert_eq!(stranger.ask("", "my-site", &set_password("mine now")).await?.status, 403);

    let mut sites = Vec::new();
    for kind in ["", " --desk"] {
        let made = hub
            .done(&format!("site create Shop --owner olga@example.org --origin https://shop.example{kind}"))
            .await?;
        sites.push((made["id"].as_str().context("no id")?.to_owned(), made["token"].clone()));
    }
    assert_eq!(stranger.act("", "", json!({"list_sites": {}})).await?["sites"], json!([]));

    // The stranger writes the first comment, and a customer writes before the owner has followed the link.
    let customer = through_proxy(Person::new(&hub.url, "Cleo", 2)?, "203.0.113.10")?;
    let mut forums = Vec::new();
    for (site, _) in &sites {
        let forum = format!("{site}/chat");
        assert_eq!(stranger.ask("", &forum, &set_password("mine now")).await?.status, 403);
        stranger.write(&forum, "First!").await?;
        let comment = customer.write(&forum, "Nice shop").await?;
        assert!(write_to_team(&customer, &forum, PAGE).await?["id"].is_number());
        assert_powerless(&stranger, &forum, comment).await?;
        forums.push((forum, comment));
    }

    let mut owner = through_proxy(Person::new(&hub.url, "Olga", 3)?, "203.0.113.11")?;
    let password = "the owner's own password";
    let (site, token) = &sites[0];
    let accept =
        json!({"accept_invitation": {"token": token, "password": password, "replace_account": true}});
    owner.act(site, "", accept).await?;
    let login = owner.call("POST login", json!({"email": owner.email(), "password": password})).await?;
    owner.session = login["session"].as_str().context("no session")?.to_owned();
    let (desk, token) = &sites[1];
    owner.act(desk, "", json!({"accept_invitation": {"token": token}})).await?;
    assert!(json!(owner.inbox(site).await?).to_string().contains(MARKER));
    assert!(conversations(&owner, desk).await?.to_string().contains(MARKER));

    let again = stranger.api("POST login", json!({"email": stranger.email(), "password": PASSWORD})).await?;
    assert_eq!(again.status, 401);
    for (forum, comment) in &forums {
        assert_powerless(&stranger, forum, *comment).await?;
    }

    // With an account of their own, they try the links that the owner has used.
    stranger = through_proxy(Person::with_account(&hub.url, "Sam", 1).await?, "203.0.113.9")?;
    for ((site, token), (forum, comment)) in sites.iter().zip(&forums) {
        assert_ne!(
            stranger.ask(site, "", &json!({"accept_invitation": {"token": token}})).await?.status,
            200
        );
        assert_powerless(&stranger, forum, *comment).await?;
    }
    assert_eq!(open_to(&stranger, "my-site").await?, [false; 4]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn on_an_open_server_a_forum_is_owned_only_by_a_claim_and_a_site_keeps_to_its_share() -> Result<()> {
    let hub = start("--public-url https://chat.example.org --serve anybody").await?;
    let sam = Person::with_account(&hub.url, "Sam", 1).await?;
    let ann = Person::with_account(&hub.url, "Ann", 2).await?;
    first_visitors_of_websites_stay_visitors(&sam, &ann).await?;
    a_claimed_name_gets_no_messages_to_a_websites_team(&sam, &ann).await?;
    people_make_forums_of_their_own(&sam, &ann).await?;
    a_claimant_reads_no_more_once_the_operator_names_an_owner(&hub, &sam, &ann).await?;

    let unknown = sam.api("POST messages", json!({"forum": "0123456789abcdef/chat", "text": MARKER})).await?;
    assert_eq!((unknown.status, &unknown.json()["code"]), (403, &json!("CLOSED")));
    assert_eq!(sam.say("0123456789abcdef/chat", MARKER, &[]).await?.verdict(), "CLOSED");

    let site = ann.create_site(json!({"allow_floods": true})).await?;
    let limit = |is_on| json!({"site": site, "settings": {"only_team_opens_forums": is_on}});
    ann.call("PATCH settings", limit(true)).await?;
    ann.write(&format!("{site}/news"), "Welcome").await?;
    for (name, verdict) in [("chat", "shown"), ("news", "shown"), ("mine", "NEW_FORUM")] {
        assert_eq!(sam.say(&format!("{site}/{name}"), "Hello", &[]).await?.verdict(), verdict, "{name}");
    }

    ann.call("PATCH settings", limit(false)).await?;
    hub.done("bounds set forums=30").await?;
    let mut opened = 0;
    while sam.say(&format!("{site}/room-{opened}"), "Hello", &[]).await?.verdict() == "shown" {
        opened += 1;
    }
    assert!((4..15).contains(&opened), "{opened}");
    ann.write(&format!("{site}/more-news"), "The team still can").await?;
    let other = ann.create_site(json!({})).await?;
    sam.write(&format!("{other}/article"), "And so can other sites").await.map(drop)
}

async fn first_visitors_of_websites_stay_visitors(sam: &Person, ann: &Person) -> Result<()> {
    sam.call("POST typing", json!({"forum": "by-snippet"})).await?;
    sam.call("POST messages", json!({"forum": "by-snippet", "text": "First!", "page_url": PAGE})).await?;
    sam.say("by-pop-up", "First!", &[("clientremoteurl", PAGE)]).await?;
    sam.say("by-atomjump", "First!", &[("whisper_site", "92.27.10.17:8")]).await?;
    sam.say_from("by-script", "First!", &[], &[("origin", "https://shop.example")]).await?;
    for forum in ["by-snippet", "by-pop-up", "by-atomjump", "by-script"] {
        assert_eq!(texts(sam, forum).await?, ["First!"]);
        assert_eq!(sam.ask("", forum, &json!({"claim_forum": {}})).await?.status, 403, "{forum}");
    }

    sam.write("shared", "First!").await?;
    let comment = ann.write("shared", "Nice article").await?;
    write_to_team(ann, "shared", "").await?;
    assert_powerless(sam, "shared", comment).await
}

async fn a_claimed_name_gets_no_messages_to_a_websites_team(sam: &Person, ann: &Person) -> Result<()> {
    sam.act("", "next-article", json!({"claim_forum": {}})).await?;
    sam.form("confirm.php", &[("passcode", "next-article"), ("sub", "next-article")], &[]).await?;
    for page in [PAGE, ""] {
        assert_eq!(write_to_team(ann, "next-article", page).await?["code"], "NOT_THE_TEAM");
    }
    assert!(write_to_team(ann, "next-article", &ann.hub).await?["id"].is_number(), "on the hub's own page");
    let site = sam.create_site(json!({})).await?;
    sam.act(&site, "next-article", json!({"add_forum": {}})).await?;
    assert_eq!(write_to_team(ann, "next-article", PAGE).await?["code"], "NOT_THE_TEAM");

    let post = json!({"forum": "next-article", "text": "for Sam's team", "to_staff": true, "page_url": PAGE});
    assert_eq!(ann.api_with("POST messages", &[("loop-site", &site)], post.to_string()).await?.status, 201);
    Ok(())
}

async fn a_claimant_reads_no_more_once_the_operator_names_an_owner(
    hub: &Installation,
    sam: &Person,
    ann: &Person,
) -> Result<()> {
    let forum = "anns-website";
    sam.act("", forum, json!({"claim_forum": {}})).await?;
    sam.form("confirm.php", &[("passcode", forum), ("sub", forum)], &[]).await?;
    assert_eq!(sam.get("session", &[("passcode", forum)]).await?.json()["subscribed"], true);

    let id = hub.done(&format!("forum show --name {forum}")).await?["forum"].take();
    ann.accept(&hub.done(&format!("forum owner f{id} {}", ann.email())).await?).await?;
    let customer = Person::new(&hub.url, "Cleo", 4)?;
    let comment = customer.write(forum, "Nice shop").await?;
    write_to_team(&customer, forum, PAGE).await?;
    assert_eq!(texts(ann, forum).await?.len(), 2);
    assert_powerless(sam, forum, comment).await
}

async fn people_make_forums_of_their_own(sam: &Person, ann: &Person) -> Result<()> {
    ann.act("", "by-json", set_password("open sesame")).await?;
    ann.write("by-json", "Tea at four?").await?;
    ann.post("by-form", "Tea at four?").await?;
    let email = ann.email();
    let form = [("passcode", "by-form"), ("email-opt", &email), ("setforumpassword", "open sesame")];
    assert_eq!(ann.form("confirm.php", &form, &[]).await?.status, 200);
    for forum in ["by-json", "by-form"] {
        assert_eq!(
            sam.api(&format!("GET messages?forum={forum}"), "").await?.json()["code"],
            "FORUM_PASSWORD"
        );
        assert_eq!(texts(ann, forum).await?, ["Tea at four?"]);
    }

    let guest = Person::new(&ann.hub, "Guest", 3)?;
    for (person, action, status) in [
        (&guest, set_password("open sesame"), 401),
        (sam, json!({"set_forum_password": {"remove": true}}), 403),
        (ann, set_password(""), 400),
        (ann, set_password(&"x".repeat(1025)), 400),
    ] {
        assert_eq!(person.ask("", "by-json", &action).await?.status, status, "{action}");
    }

    // Whoever has been given the password knows whose forum it is.
    let mut friend = guest;
    let login =
        friend.call("POST login", json!({"forum": "by-json", "forum_password": "open sesame"})).await?;
    friend.session = login["session"].as_str().context("no session")?.to_owned();
    assert_eq!(write_to_team(&friend, "by-json", PAGE).await?["code"], "NOT_THE_TEAM");
    write_to_team(&friend, "by-json", "").await?;
    assert_eq!(texts(ann, "by-json").await?.len(), 2);

    ann.act("", "by-json", json!({"set_forum_password": {"remove": true}})).await?;
    assert_eq!(texts(sam, "by-json").await?, ["Tea at four?"]);
    Ok(())
}
