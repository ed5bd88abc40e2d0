//! Sites with real hubs and peers: bans, settings, origins, single sign-on, floods, backups, and the operator's part.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    conversation::Speaker,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
    system::System,
};
use serde_json::{Value, json};
use tonic::Code;

fn node(script: &str, arguments: &[&str]) -> Result<String> {
    let done = Command::new("node")
        .args(["--input-type=module", "-e", script])
        .args(arguments)
        .current_dir(loop_sim_tests::source::repository())
        .output()?;
    ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    Ok(String::from_utf8(done.stdout)?.trim().to_owned())
}

/// A JWT that ends so many seconds from now.
pub fn token(key: &Value, claims: Value, valid_s: i64) -> Result<Value> {
    let script = "import { createHmac } from 'node:crypto';
        const [, key, claims] = process.argv, { valid, ...rest } = JSON.parse(claims);
        const text = [{ alg: 'HS256' }, { ...rest, exp: Math.floor(Date.now() / 1000) + valid }]
          .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
        console.log(`${text}.${createHmac('sha256', key).update(text).digest('base64url')}`);";
    let mut claims = claims;
    claims["valid"] = valid_s.into();
    Ok(json!({"sign_in": {"token": node(script, &[key.as_str().context("no key")?, &claims.to_string()])?}}))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_request_removes_a_sessionless_troll_and_keeps_them_out_of_every_hub() -> Result<()> {
    let mut system = System::start_with(|_| {}).await?;
    let hubs = system.hubs();
    let ann = Person::with_account(&hubs[0], "Ann", 1).await?;
    let site = ann.create_site(json!({"allow_floods": true})).await?;
    let forums = [format!("{site}/a"), format!("{site}/b")];
    let (mut troll, neighbour, ben) =
        (Person::new(&hubs[1], "", 9)?, Person::new(&hubs[1], "Cleo", 9)?, Person::new(&hubs[2], "Ben", 2)?);
    neighbour.post(&forums[0], "at the same address").await?;
    troll.session.clear();
    for number in 0..200 {
        troll.post(&forums[number % 2], &format!("spam {number}")).await?;
    }
    let user = Speaker::arrive(&hubs[0], &forums[0]).await?.read().await?[0].author_id;
    let aliases =
        ann.act(&site, "", json!({"show_user": {"user_id": user}})).await?["user"]["alias_ids"].take();

    let done = ann
        .act(
            "",
            &forums[0],
            json!({"ban": {"user_id": user, "seconds": 3600, "address": true, "delete_messages": true, "also_user_ids": aliases}}),
        )
        .await?;
    for hub in &hubs {
        let refused = Person::new(hub, "New", 9)?.say(&forums[1], "back", &[]).await?;
        assert_eq!((refused.status, refused.verdict()), (403, "BANNED"));
        assert!(
            refused.body.contains("minutes")
                && (3000..=3600).contains(&refused.header("retry-after").parse::<u32>()?),
            "{refused:?}"
        );
    }
    assert!(!done.to_string().contains("127.1"), "{done}");
    eventually("deleted", PATIENCE, || async {
        let left = [ben.read(&forums[0]).await?.len(), ben.read(&forums[1]).await?.len()];
        ensure!(left == [1, 0], "{left:?}");
        anyhow::Ok(())
    })
    .await;
    ben.post(&forums[0], "quiet again").await?;
    ann.act(&site, "", json!({"unban": {"user_id": user}})).await?;
    neighbour.at(&hubs[2]).post(&forums[0], "at last").await?;
    let log = ann.act(&site, "", json!({"list_log": {}})).await?;
    let actions: Vec<_> =
        log["log"].as_array().context("no log")?.iter().map(|event| &event["action"]).collect();
    assert_eq!(actions, ["unban", "delete_messages", "ban", "configure"]);
    system.assert_nobody_fell();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_hold_for_pages_and_programs_and_private_messages_reach_the_inbox() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, ben, eve) = (
        Person::with_account(&hub.url, "Ann", 1).await?,
        Person::new(&hub.url, "Ben", 2)?,
        Person::new(&hub.url, "Eve", 3)?,
    );
    let site = ann.create_site(json!({"origins": ["Example.org/blog"]})).await?;
    let forum = format!("{site}/chat");
    let page = ben.get("search-secure.php", &[("uniqueFeedbackId", &forum)]).await?;
    assert!(
        page.headers
            .get_all("content-security-policy")
            .iter()
            .any(|policy| policy == "frame-ancestors 'self' https://example.org")
    );
    for (header, verdict) in [
        (("origin", "https://evil.example"), "ORIGIN"),
        (("sec-fetch-site", "cross-site"), "ORIGIN"),
        (("user-agent", "Mozilla/5.0"), "ORIGIN"),
        (("referer", "https://example.org/blog/1"), "shown"),
    ] {
        assert_eq!(
            ben.say_from(&forum, "hello", &[("loop-origin", "")], &[header]).await?.verdict(),
            verdict,
            "{header:?}"
        );
    }

    let (to_ben, to_owners) =
        (format!("192.1.1.1:{}", ben.user().await?), [("whisper_to", "site"), ("whisper_site", "site")]);
    let rude = eve.say(&forum, "rude", &[("whisper_to", &to_ben)]).await?.json()["sid"].clone();
    let report = json!({"report": {"message_id": rude, "reason": "unkind"}});
    assert_eq!(
        Person::new(&hub.url, "Finn", 4)?.ask("", &forum, &report).await?.status,
        404,
        "only its readers report it"
    );
    ben.act("", &forum, report).await?;
    let eves = json!({"user_id": eve.user().await?});
    ben.act("", &forum, json!({"block": eves})).await?;
    assert_eq!(eve.say(&forum, "ruder", &[("whisper_to", &to_ben)]).await?.verdict(), "BLOCKED");
    ann.act(&site, "", json!({"ban": {"user_id": eves["user_id"], "mute": true}})).await?;
    assert_eq!(eve.say(&forum, "aloud", &[]).await?.verdict(), "MUTED");
    assert_eq!(
        eve.form("revise", &[("passcode", &forum), ("mid", &rude.to_string()), ("emoji", "👍")], &[])
            .await?
            .verdict(),
        "MUTED"
    );
    assert_eq!(eve.say(&forum, "sorry", &to_owners).await?.verdict(), "shown");
    let mut texts: Vec<_> =
        ann.inbox(&site).await?.iter().map(|item| format!("{} {}", item["kind"], item["text"])).collect();
    texts.sort();
    assert_eq!(texts, [r#""private" "sorry""#, r#""report" "rude""#]);
    assert!(ann.read(&forum).await?[0].contains("sorry") && !ben.read(&forum).await?[0].contains("sorry"));

    hub.done(&format!("site set {site} --slow-mode 600")).await?;
    let program = Speaker::arrive(&hub.url, &forum).await?;
    program.post("Bot", "one", 0).await?;
    assert_eq!(program.post("Bot", "two", 0).await.unwrap_err().code(), Code::ResourceExhausted);
    assert_eq!(ben.say(&forum, "again", &[]).await?.status, 429);
    let anew = Person::new(&hub.url, "Ben", 2)?.say(&forum, "in a new session", &[]).await?;
    assert_eq!(anew.status, 429);
    hub.done(&format!("site set {site} --slow-mode 0 --accounts-only true")).await?;
    assert_eq!(program.post("Bot", "three", 0).await.unwrap_err().code(), Code::PermissionDenied);
    Person::with_account(&hub.url, "Cleo", 5).await?.post(&forum, "with an account").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn single_sign_on_holds_in_its_site_only_and_keys_change_without_a_break() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, mut ben) =
        (Person::with_account(&hub.url, "Ann", 1).await?, Person::new(&hub.url, "Somebody else", 2)?);
    let (site, other) =
        (ann.create_site(json!({"accounts_only": true})).await?, ann.create_site(json!({})).await?);
    let (forum, claims) = (format!("{site}/chat"), json!({"sub": ann.email(), "name": "Ben"}));
    let old = ann.act(&site, "", json!({"show": {}})).await?["sites"][0]["keys"][0].clone();
    let sign_in = token(&old, claims.clone(), 600)?;
    for (site, action) in [(&other, &sign_in), (&site, &token(&old, claims.clone(), -600)?)] {
        assert_eq!(ben.ask(site, "", action).await?.status, 401);
    }
    ben.session =
        ben.act(&site, "", sign_in.clone()).await?["session"].as_str().context("no session")?.to_owned();
    ben.say(&forum, "", &[("shout_id", "1"), ("your_name", "Boss (owner)")]).await?;
    ben.post(&forum, "hello").await?;
    assert_eq!(ben.ask(&other, "", &json!({"block": {"user_id": 1}})).await?.verdict(), "OTHER_SITE");
    let (user, shown) = (ben.user().await?, ann.read(&forum).await?.remove(0));
    assert!(user != ann.user().await? && shown.contains(">Ben<"), "{shown}");
    for elsewhere in [format!("{other}/chat"), "outside".to_owned()] {
        assert_eq!(ben.say(&elsewhere, "hello", &[]).await?.verdict(), "OTHER_SITE");
    }

    let new = ann.act(&site, "", json!({"rotate_key": {}})).await?["sites"][0]["keys"][0].clone();
    for action in [sign_in.clone(), token(&new, claims, 600)?] {
        let mut again = Person::new(&hub.url, "", 3)?;
        again.session =
            again.act(&site, "", action).await?["session"].as_str().context("no session")?.to_owned();
        assert_eq!(again.user().await?, user);
    }
    ann.act(&site, "", json!({"retire_key": {}})).await?;
    assert_eq!(ben.ask(&site, "", &sign_in).await?.status, 401);
    let account =
        ben.form("confirm.php", &[("email-opt", "ben@example.org"), ("pd", "correct horse")], &[]).await?;
    assert!(account.body.contains("NEW_USER,") && !account.body.contains(&format!(",{user}")), "{account:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn flood_is_held_while_a_newcomer_with_a_proof_and_known_visitors_write() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let site = ann.create_site(json!({})).await?;
    let forum = format!("{site}/chat");
    let (mut shown, begun) = (0, std::time::Instant::now());
    for number in 0..100 {
        let answer =
            Person::new(&hub.url, "Spam", 100 + number)?.say(&forum, &format!("spam {number}"), &[]).await?;
        ensure!(["shown", "HELD"].contains(&answer.verdict()), "{answer:?}");
        shown += u64::from(answer.verdict() == "shown");
    }
    assert!((8..=8 + begun.elapsed().as_secs() / 10).contains(&shown), "{shown}");

    let ben = Person::new(&hub.url, "Ben", 2)?;
    let challenge = ben.say(&forum, "hello", &[("proof", "ask")]).await?;
    assert_eq!(challenge.status, 428);
    let script =
        "import { solve } from './hub/web/chat/core/proof.js'; console.log(await solve(process.argv[1]));";
    let proof = node(script, &[challenge.header("loop-challenge")])?;
    assert_eq!(ben.say(&forum, "hello", &[("proof", &proof)]).await?.verdict(), "shown");

    // A program that has no idempotency key gets one message for its proof.
    let cy = Person::new(&hub.url, "Cy", 3)?;
    let post = async |text: &str, proof: &str| {
        cy.api_with(
            "POST messages",
            &[("loop-proof", proof)],
            json!({"forum": forum, "text": text}).to_string(),
        )
        .await
    };
    let mut challenge = post("hello", "ask").await?;
    for number in 200.. {
        if challenge.status == 428 {
            break;
        }
        // The site's budget has refilled meanwhile, so Cy's message needed no proof.
        ensure!(number < 300, "{challenge:?}");
        Person::new(&hub.url, "Spam", number)?.say(&forum, "spam", &[]).await?;
        challenge = post("hello", "ask").await?;
    }
    let proof = node(script, &[challenge.header("loop-challenge")])?;
    let taken = post("hello", &proof).await?;
    assert_eq!(taken.status, 201, "{taken:?}");
    assert_eq!(post("hello", &proof).await?.json()["id"], taken.json()["id"]);

    ann.post(&forum, "the owner needs none").await?;
    ann.act(&site, "", json!({"dismiss_held": {}})).await?;
    assert_eq!(ann.inbox(&site).await?, [] as [Value; 0]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn site_survives_a_restart_and_a_restore_under_other_ids() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    let (ann, ben, troll) = (
        Person::with_account(&hub.url, "Ann", 1).await?,
        Person::new(&hub.url, "Ben", 2)?,
        Person::new(&hub.url, "Troll", 3)?,
    );
    let pinned = ann.post("older", "welcome").await?;
    ann.claim("older").await?;
    troll.post("older", "spam").await?;
    ann.act(
        "",
        "older",
        json!({"ban": {"user_id": troll.user().await?, "address": true, "delete_messages": true}}),
    )
    .await?;
    assert_eq!(
        Person::new(&hub.url, "New", 3)?.say("older", "back", &[]).await?.verdict(),
        "BANNED",
        "also outside sites"
    );

    let made = hub.done("site create Tea --owner ann@example.org").await?;
    let site = made["id"].as_str().context("no id")?;
    assert!(
        made["embed"]
            .as_str()
            .is_some_and(|line| line.contains(&format!("{}/embed.js\" data-forum=\"{site}/", hub.url))),
        "{made}"
    );
    ann.accept(&made).await?;
    ann.act(site, "older", json!({"add_forum": {}})).await?;
    assert_eq!(
        troll.say(&format!("{site}/chat"), "back", &[]).await?.verdict(),
        "BANNED",
        "the ban has moved along"
    );
    let second = Person::new(&hub.url, "Second", 4)?;
    second.post("older", "more spam").await?;
    hub.done(&format!("site ban {site} {} --address", second.user().await?)).await?;
    ann.act("", "older", json!({"pin": {"message_id": pinned}})).await?;
    hub.done(&format!("site set {site} --hold-links true")).await?;
    assert_eq!(ben.say("older", "see https://ben.example", &[]).await?.verdict(), "HELD");
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;

    let other = Installation::standalone().await?;
    for name in ["other", "users", "and ids"] {
        Person::new(&other.url, name, 9)?.post("elsewhere", name).await?;
    }
    other.done(&format!("restore {backup}")).await?;
    let ann = Person::with_account(&other.url, "Ann", 1).await?;
    assert_eq!(ann.act(site, "", json!({"show": {}})).await?["sites"][0]["keys"], made["keys"]);
    assert_eq!(Person::new(&other.url, "New", 4)?.say("older", "back", &[]).await?.verdict(), "BANNED");
    let read = Speaker::arrive(&other.url, "older").await?.read().await?;
    assert_eq!(ann.act("", "older", json!({"status": {}})).await?["status"]["pinned_message_id"], read[1].id);
    let held = other.done(&format!("site inbox {site}")).await?["inbox"][0]["id"]
        .as_str()
        .context("nothing is held")?
        .to_owned();
    other.done(&format!("site approve {site} {held}")).await?;
    assert!(ann.read("older").await?[0].contains("ben.example"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_decides_who_makes_sites_and_forums() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, create) = (Person::with_account(&hub.url, "Ann", 1).await?, json!({"create": {"name": "Tea"}}));
    let leads_to_sites = async || anyhow::Ok(ann.get("embed", &[]).await?.body.contains("front/sites.js"));
    assert!(leads_to_sites().await?);
    assert_eq!(Person::new(&hub.url, "Ben", 2)?.ask("", "", &create).await?.status, 401);
    ann.post("older", "hello").await?;
    for flags in [
        "--creators confirmed",
        "--creators operator",
        "--creators accounts --enabled false --sites-only true",
    ] {
        hub.done(&format!("site policy {flags}")).await?;
        assert_eq!(ann.ask("", "", &create).await?.status, 403, "{flags}");
    }
    assert!(leads_to_sites().await?, "the snippet of a forum outside sites would not work");
    assert_eq!(ann.say("newer", "hello", &[]).await?.verdict(), "SITES_ONLY");
    ann.post("older", "it goes on").await?;
    hub.done("site policy --sites-only false").await?;
    assert!(!leads_to_sites().await?);
    hub.done("site enable").await?;
    ann.post(&format!("{}/chat", ann.create_site(json!({})).await?), "hello").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn names_are_screened_as_shown_and_a_held_message_stays_its_authors() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ann = Person::with_account(&hub.url, "Ann", 1).await?;
    let site = ann.create_site(json!({"hold_first": true})).await?;
    let (forum, eve) = (format!("{site}/chat"), Person::new(&hub.url, "Eve (owner)", 3)?);
    eve.post("outside", "the session keeps this name").await?;
    for name in ["Your Name", "\u{200b}", "Eve <a b (owner)>"] {
        assert_eq!(eve.say(&forum, "hello", &[("your_name", name)]).await?.verdict(), "NAME", "{name}");
    }

    let ben = Person::new(&hub.url, "Ben", 2)?;
    assert_eq!(ben.say(&forum, "hello", &[]).await?.verdict(), "HELD");
    let user = ben.user().await?;
    ben.form("confirm.php", &[("email-opt", &ben.email()), ("pd", "correct horse")], &[]).await?;
    ann.act(&site, "", json!({"approve": {"id": ann.inbox(&site).await?[0]["id"]}})).await?;
    assert_eq!(u64::from(Speaker::arrive(&hub.url, &forum).await?.read().await?[0].author_id), user);
    Ok(())
}
