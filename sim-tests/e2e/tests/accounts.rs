//! People log in through whichever hub, are the same person everywhere, and decide who reads their forums.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use loop_proto::ids::ForumKey;
use loop_sim_tests::{
    client::{Commit, Visitor, client, query, rows, sid},
    expect::{eventually, unique},
    hubctl::{ask, done},
    system::{System, binary},
};
use reqwest::Response;
use serde_json::Value;
use tokio::process::Command;

const WITHIN: Duration = Duration::from_secs(20);

/// How many names somebody takes at once.
const NAMES: u64 = 40;

/// Where honest people are, by the word of a proxy on this machine, and where somebody is who guesses.
const HOME: &str = "192.0.2.1";
const ELSEWHERE: &str = "198.51.100.7";

/// Posts AtomJump's options form, as the page in the pop-up does.
async fn form(hub: &str, visitor: &Visitor, from: &str, fields: &[(&str, &str)]) -> Result<Response> {
    let named = [("ses", visitor.session()), ("passcode", visitor.forum())];
    let fields: Vec<(&str, &str)> = named.into_iter().chain(fields.iter().copied()).collect();
    let posted = client(WITHIN).post(format!("{hub}/api/confirm.php"));
    let posted = posted.header("content-type", "application/x-www-form-urlencoded").body(query(&fields));
    Ok(posted.header("x-forwarded-for", from).send().await?)
}

/// The same for a session that gains rights by it: what they are told, and as whom they go on.
pub async fn becomes(hub: &str, visitor: &Visitor, fields: &[(&str, &str)]) -> Result<(String, Visitor)> {
    let answer = form(hub, visitor, HOME, fields).await?;
    let next = answer.headers().get("loop-session").map(|id| id.to_str().map(str::to_owned)).transpose()?;
    let (status, body) = (answer.status().as_u16(), answer.text().await?);
    ensure!(status == 200, "{status}: {body}");
    let word = body.strip_prefix('(').and_then(|body| body.strip_suffix(')')).context("an envelope")?;
    let session = next.as_deref().unwrap_or(visitor.session());
    Ok((serde_json::from_str(word)?, Visitor::with_session(visitor.forum(), session)))
}

pub async fn says(hub: &str, visitor: &Visitor, fields: &[(&str, &str)]) -> Result<String> {
    Ok(becomes(hub, visitor, fields).await?.0)
}

/// Makes somebody the owner of the forum in which only they have written.
async fn claims(hub: &str, visitor: &Visitor) -> Result<()> {
    says(hub, visitor, &[("claimforum", "on")]).await.map(drop)
}

/// Returns the word with which a change of the forum is refused.
async fn is_refused(hub: &str, visitor: &Visitor, fields: &[(&str, &str)]) -> Result<String> {
    let answer = form(hub, visitor, HOME, fields).await?;
    ensure!(answer.status() == 403, "{answer:?}");
    Ok(answer.text().await?.trim_matches(['(', '"', ')']).to_owned())
}

async fn standing(hub: &str, visitor: &Visitor) -> Result<Value> {
    let named = query(&[("ses", visitor.session()), ("passcode", visitor.forum())]);
    let answer = client(WITHIN).get(format!("{hub}/api/session?{named}")).send().await?;
    Ok(serde_json::from_str(&answer.text().await?)?)
}

pub async fn people_log_in_everywhere(system: &System) -> Result<()> {
    let (first, second, third) = (system.hub(0), system.hub(1), system.hub(2));
    let forum = unique("ajps_own_");
    let address = format!("{}@example.org", unique("ann"));
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse"), ("email_modified", "false")];

    // An account, and the forum that is claimed with it.
    let stranger = Visitor::arrive(&first, &forum).await?;
    // A new group allows it as soon as its hubs know of one another that all of them can.
    let (made, ann) = eventually("an account", WITHIN, || becomes(&first, &stranger, &log_in)).await;
    let user = made.strip_prefix("NEW_USER,").context("a new account")?.to_owned();
    ann.commit(&second, &Commit::new(1, "mine")).await?;
    assert_eq!(standing(&third, &ann).await?["owner"], false, "writing first grants nothing");
    claims(&first, &ann).await?;
    let known = standing(&third, &ann).await?;
    assert_eq!((&known["email"], &known["owner"]), (&Value::from(address.clone()), &Value::from(true)));
    // Whoever else knew the session that she came with has nothing of it.
    assert_ne!(ann.session(), stranger.session());
    assert_eq!(standing(&second, &stranger).await?["email"], "");

    // The same person in another browser, through another hub; nobody else with another password.
    let again = Visitor::arrive(&third, &forum).await?;
    let (told, again) = becomes(&third, &again, &log_in).await?;
    assert_eq!(told, format!("LOGGED_IN,{user}"));
    let eve = Visitor::arrive(&second, &forum).await?;
    let wrong = [("email-opt", address.as_str()), ("pd", "wrong"), ("email_modified", "false")];
    assert_eq!(says(&second, &eve, &wrong).await?, "INCORRECT_PASS");

    // Her forum gets a password: whoever does not give it neither reads nor writes, through any hub.
    let lock = [
        ("email-opt", address.as_str()),
        ("setforumpassword", "sesame"),
        ("setforumtitle", "My room"),
        ("subscriberlimit", "@Corp.Example"),
        ("setforumassist", "on"),
    ];
    assert_eq!(says(&second, &ann, &lock).await?, format!("LOGGED_IN,RELOAD,{user}"));
    for hub in [&first, &second, &third] {
        assert_eq!(rows(&eve.read(hub, 25).await?), Some(Vec::new()));
        assert_eq!(ann.messages(hub, 25).await?.len(), 1);
    }
    assert_eq!(sid(&eve.commit(&first, &Commit::new(1, "let me in")).await?), None);
    assert_eq!(says(&first, &eve, &[("forumpasscheck", "open")]).await?, "FORUM_INCORRECT_PASS");
    assert_eq!(is_refused(&first, &eve, &[("setforumpassword", "-")]).await?, "FORUM_INCORRECT_PASS,RELOAD");
    let (told, eve) = becomes(&first, &eve, &[("forumpasscheck", "sesame")]).await?;
    assert_eq!(told, "FORUM_LOGGED_IN,RELOAD");
    // Only she is told whose people may subscribe.
    assert_eq!(standing(&third, &ann).await?["domain"], "corp.example");
    let eves = standing(&third, &eve).await?;
    assert_eq!(eves["domain"], "");
    // That readers pass pictures to one another everybody is told; only she decides it.
    assert_eq!([&eves["assisted"], &eves["may_assist"]], [true, false]);
    assert_eq!(standing(&first, &ann).await?["may_assist"], true);
    assert!(sid(&eve.commit(&second, &Commit::new(2, "thank you")).await?).is_some());
    let messages = eve.messages(&third, 25).await?;
    assert_eq!(messages.len(), 2);
    // Eve does not delete what Ann has written, and Ann deletes what Eve has.
    let [of_eve, of_ann] = [messages[0].0, messages[1].0];
    eve.hide(&first, of_ann, false).await?;
    ann.hide(&third, of_eve, false).await?;
    assert_eq!(eve.messages(&second, 25).await?, [messages[1].clone()]);

    // Logged out, the browser is nobody in particular, and the forum is closed to it.
    let left = client(WITHIN).post(format!("{third}/logout.php?ses={}", again.session())).send().await?;
    assert_eq!(left.status().as_u16(), 200);
    assert_eq!(standing(&first, &again).await?["email"], "");
    assert_eq!(rows(&again.read(&second, 25).await?), Some(Vec::new()));

    // A new password ends what was logged in with the old one, wherever that is.
    let reset = done(system, 1, &format!("account reset {address}")).await?;
    let password = reset["password"].as_str().context("a password")?;
    assert_eq!(standing(&third, &ann).await?["email"], "");
    assert_eq!(rows(&ann.read(&second, 25).await?), Some(Vec::new()));
    assert_eq!(says(&first, &again, &[("email-opt", "")]).await?, "FORUM_INCORRECT_PASS,RELOAD");
    assert_eq!(says(&first, &again, &log_in).await?, "INCORRECT_PASS");
    let anew = [("email-opt", address.as_str()), ("pd", password), ("email_modified", "false")];
    let [(told, ann), (too, again)] =
        [becomes(&first, &ann, &anew).await?, becomes(&first, &again, &anew).await?];
    assert_eq!([told, too], [(); 2].map(|()| format!("LOGGED_IN,{user}")));
    // She takes one that she can remember, and stays logged in where she says so.
    let own = [anew[0], anew[1], ("newpd", "a new horse")];
    let (told, again) = becomes(&third, &again, &own).await?;
    assert_eq!(told, format!("LOGGED_IN,{user}"));
    assert_eq!(standing(&first, &again).await?["owner"], true);
    assert_eq!(standing(&first, &ann).await?["owner"], false);
    let remembered = [anew[0], ("pd", "a new horse")];
    let (told, ann) = becomes(&second, &ann, &remembered).await?;
    assert_eq!(told, format!("LOGGED_IN,{user}"));
    assert_eq!(standing(&second, &ann).await?["owner"], true);

    // A forum that changes hands.
    let id = system.forum(&forum).await?.forum_id;
    done(system, 0, &format!("forum owner f{id} --nobody")).await?;
    assert_eq!(standing(&second, &ann).await?["owner"], false);
    let nobody = ask(system, 2, "account reset nobody@example.org").await?;
    assert_eq!(nobody.code, Some(4), "{nobody:?}");

    // Whoever guesses is slowed down, and keeps nobody else out.
    let mut told = Vec::new();
    for _ in 0..12 {
        told.push(form(&second, &eve, ELSEWHERE, &wrong).await?.status().as_u16());
    }
    assert!(told.starts_with(&[200; 10]) && told.ends_with(&[429]), "{told:?}");
    assert_eq!(says(&second, &again, &remembered).await?, format!("LOGGED_IN,{user}"));
    Ok(())
}

pub async fn an_owner_mistypes_her_password(system: &System) -> Result<()> {
    let (first, second) = (system.hub(0), system.hub(1));
    let forum = unique("ajps_own_");
    let address = format!("{}@example.org", unique("ann"));
    let ann = Visitor::arrive(&first, &forum).await?;
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse")];
    let (made, ann) = eventually("an account", WITHIN, || becomes(&first, &ann, &log_in)).await;
    assert!(made.starts_with("NEW_USER,"), "{made}");
    ann.commit(&first, &Commit::new(1, "mine")).await?;
    claims(&first, &ann).await?;

    let mistyped = [log_in[0], ("pd", "corect horse"), ("setforumpassword", "sesame")];
    assert_eq!(is_refused(&second, &ann, &mistyped).await?, "INCORRECT_PASS");
    assert_eq!(standing(&first, &ann).await?["protected"], false);

    // Subscribers read what is written to the owners: an invented address is not enough.
    let eve = Visitor::arrive(&second, &forum).await?;
    let invented = format!("{}@example.org", unique("eve"));
    let (made, eve) =
        becomes(&second, &eve, &[("email-opt", invented.as_str()), ("pd", "let me in")]).await?;
    assert!(made.starts_with("NEW_USER,"), "{made}");
    let subscribe = [("uid", "1"), ("sub", forum.as_str())];
    assert_eq!(says(&second, &eve, &subscribe).await?, "FAILURE");
    assert_ne!(says(&second, &ann, &subscribe).await?, "FAILURE");
    assert_eq!(standing(&first, &ann).await?["subscribed"], true);

    // Ann's word is, of somebody who has written here. Whoever has subscribed no more is not made to again.
    eve.commit(&second, &Commit::new(1, "hello")).await?;
    let both = [standing(&first, &ann).await?, standing(&first, &eve).await?];
    let [ann_is, eve_is] = both.map(|who| format!("192.0.0.0:{}", who["user"]));
    let all = format!("{ann_is},{eve_is}");
    for (named, subscribes) in [(&all, true), (&ann_is, false), (&all, false)] {
        let told = says(&first, &ann, &[log_in[0], ("users", named.as_str())]).await?;
        assert!(told.starts_with("LOGGED_IN,"), "{told}");
        assert_eq!(standing(&second, &eve).await?["subscribed"], subscribes);
        assert_eq!(standing(&second, &ann).await?["subscribed"], true);
    }

    // The forum's password is.
    let lock = [log_in[0], ("setforumpassword", "sesame")];
    assert!(says(&first, &ann, &lock).await?.starts_with("LOGGED_IN,"));
    let with_password = [subscribe[0], subscribe[1], ("fp", "sesame")];
    let (told, eve) = becomes(&second, &eve, &with_password).await?;
    assert_ne!(told, "FAILURE");
    assert_eq!(standing(&first, &eve).await?["subscribed"], true);
    a_server_moves_in(system).await?;
    Ok(())
}

/// News, which strangers only read. Their owner need not subscribe for that.
pub async fn an_owner_lets_strangers_only_read(system: &System) -> Result<()> {
    let (first, second, third) = (system.hub(0), system.hub(1), system.hub(2));
    let (forum, address) = (unique("ajps_news_"), format!("{}@example.org", unique("ann")));
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse")];
    let stranger = Visitor::arrive(&first, &forum).await?;
    let (_, ann) = eventually("an account", WITHIN, || becomes(&first, &stranger, &log_in)).await;
    let eve = Visitor::arrive(&second, &forum).await?;
    ann.commit(&first, &Commit::new(1, "news")).await?;
    claims(&first, &ann).await?;
    assert!(sid(&eve.commit(&second, &Commit::new(1, "no news")).await?).is_some());

    // Nobody else says so.
    assert_eq!(is_refused(&second, &eve, &[("setforumreadonly", "on")]).await?, "FAILURE");
    assert_eq!(standing(&third, &eve).await?["read_only"], false);
    let told = says(&second, &ann, &[log_in[0], ("setforumreadonly", "on")]).await?;
    assert!(told.starts_with("LOGGED_IN,"), "{told}");
    assert_eq!(standing(&third, &eve).await?["read_only"], true);
    assert_eq!(sid(&eve.commit(&second, &Commit::new(2, "no news again")).await?), None);
    assert!(sid(&ann.commit(&third, &Commit::new(2, "more news")).await?).is_some());

    // Nor is that for ever.
    let id = system.forum(&forum).await?.forum_id;
    assert_eq!(done(system, 2, &format!("forum show f{id}")).await?["people"]["read_only"], true);
    done(system, 1, &format!("forum read-only f{id} --off")).await?;
    assert!(sid(&eve.commit(&first, &Commit::new(3, "at last")).await?).is_some());
    assert_eq!(ann.messages(&second, 25).await?.len(), 4);
    Ok(())
}

pub async fn a_deleted_account_leaves_its_messages(system: &System) -> Result<()> {
    let (first, second) = (system.hub(0), system.hub(1));
    let (forum, address) = (unique("ajps_left_"), format!("{}@example.org", unique("ann")));
    let log_in = [("email-opt", address.as_str()), ("pd", "correct horse")];
    let stranger = Visitor::arrive(&first, &forum).await?;
    let (made, ann) = eventually("an account", WITHIN, || becomes(&first, &stranger, &log_in)).await;
    ann.commit(&first, &Commit::new(1, "I was here")).await?;
    claims(&first, &ann).await?;

    let remove = format!("account remove {address}");
    let unsure = ask(system, 1, &remove).await?;
    assert!(unsure.code == Some(2) && unsure.err.contains("--yes"), "{unsure:?}");
    let told = done(system, 1, &format!("{remove} --yes")).await?;
    assert_eq!(told["forums"][0], system.forum(&forum).await?.forum_id);
    assert_eq!(ask(system, 2, &format!("{remove} --yes")).await?.code, Some(4), "there is none any more");
    assert_eq!(standing(&second, &ann).await?["email"], "");
    assert_eq!(ann.messages(&second, 25).await?.len(), 1);
    // Whoever has the address may begin anew, as somebody else.
    let (again, ann) = becomes(&second, &ann, &log_in).await?;
    assert!(again.starts_with("NEW_USER,") && again != made, "{again}");
    assert_eq!(standing(&first, &ann).await?["owner"], false);
    Ok(())
}

/// Somebody takes one name after the other while other pages of the same browser poll, all at once and through all hubs. In AtomJump one
/// of four was lost.
pub async fn no_name_is_lost_to_a_poll(system: &System) -> Result<()> {
    let hubs = system.hubs();
    let ann = Visitor::open(&hubs[0], &unique("ajps_names_")).await?;
    let takes = |number: u64| {
        let (ann, at) = (&ann, usize::try_from(number).unwrap_or(0) % hubs.len());
        let (hub, another) = (&hubs[at], &hubs[(at + 1) % hubs.len()]);
        async move {
            let (name, text) = (format!("Name {number}"), format!("this is {number}."));
            let commit = Commit { your_name: &name, ..Commit::new(number, &text) };
            let (said, polled) = tokio::try_join!(ann.commit(hub, &commit), ann.read(another, 25))?;
            ensure!(polled["ses"] == ann.session(), "somebody else: {polled}");
            sid(&said).with_context(|| format!("not said: {said}"))
        }
    };
    let said = try_join_all((1..=NAMES).map(takes)).await?;
    let messages = ann.messages(&hubs[0], 100).await?;
    assert_eq!(messages.len(), said.len());
    for (number, id) in (1..).zip(&said) {
        let (_, text) = messages.iter().find(|(shown, _)| shown == id).context("a message is lost")?;
        let expected = format!(">Name {number}</a>:&nbsp;this is {number}.");
        assert!(text.ends_with(&expected), "{text}");
    }
    // She is called what she said last.
    let last = (1..).zip(&said).max_by_key(|(_, id)| **id).map(|(number, _)| format!("Name {number}"));
    assert_eq!(standing(&hubs[1], &ann).await?["name"].as_str(), last.as_deref());
    Ok(())
}

/// The dump of an AtomJump server with one forum, whose password is "sesame", and one account, whose password is "password".
fn dump(forum: &str, address: &str) -> String {
    let key = ForumKey::of_name(forum.as_bytes()).to_hex();
    format!(
        "INSERT INTO `tbl_layer` (int_layer_id, passcode, var_public_code, var_title) VALUES \
         (178,'{key}','c8dae1c50e092f3d877192fc555b1dcf','Old room');\n\
         INSERT INTO `tbl_user` (int_user_id, var_email, enm_confirmed, var_pass) VALUES \
         (414,'{address}','confirmed','5f4dcc3b5aa765d61d8327deb882cf99'),(415,NULL,'unconfirmed',NULL);\n\
         INSERT INTO `tbl_ssshout` (int_ssshout_id, int_layer_id, var_shouted_processed, date_when_shouted, int_author_id, \
         var_whisper_to, int_whisper_to_id, var_username) VALUES \
         (2867,178,'for all','2024-07-01 12:00:00',414,'',NULL,'Anna'),\n\
         (2868,178,'for Bob','2024-07-01 12:00:01',414,'192.1.1.1',415,'Ann');\n-- Dump completed on 2026-11-21 03:49:23\n"
    )
}

/// What hubctl tells of a server that is imported; once more there is nothing to do.
async fn imported(system: &System, dump: &str) -> Result<Value> {
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join("server.sql"), dump)?;
    for line in ["import server.sql --time-zone UTC --accept-warnings", "export --for-hubs moving.loop"] {
        let mut peer = Command::new(binary("loop-peer"));
        peer.current_dir(folder.path()).args(line.split(' ')).args(["--data-dir", "data"]);
        let output = peer.output().await?;
        ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
    let import = format!("import {}", folder.path().join("moving.loop").display());
    let told = done(system, 1, &import).await?;
    assert_eq!(done(system, 2, &import).await?["imported"], Value::Null, "once is enough");
    Ok(told)
}

fn texts(messages: Vec<(u64, String)>) -> Vec<String> {
    messages.into_iter().map(|(_, text)| text).collect()
}

/// A group that runs takes over an AtomJump server: whoever had an account there is the same person here, with the same password.
async fn a_server_moves_in(system: &System) -> Result<()> {
    let (forum, address) = (unique("ajps_old_"), format!("{}@example.org", unique("old")));
    let told = imported(system, &dump(&forum, &address)).await?;
    let counted = ["forums", "messages", "users", "accounts"].map(|what| told["imported"][what].as_u64());
    assert_eq!(counted, [1, 2, 2, 1].map(Some), "{told}");
    let id = system.forum(&forum).await?.forum_id;
    assert_eq!(told["forums"], serde_json::json!([{ "forum": id, "title": "Old room" }]));

    let (first, third) = (system.hub(0), system.hub(2));
    let stranger = Visitor::arrive(&first, &forum).await?;
    assert!(stranger.messages(&third, 25).await?.is_empty(), "it has a password");
    let (_, guest) = becomes(&first, &stranger, &[("forumpasscheck", "sesame")]).await?;
    assert_eq!(texts(guest.messages(&third, 25).await?), ["for all"]);
    let log_in = [("email-opt", address.as_str()), ("pd", "password")];
    let (told, ann) = becomes(&first, &guest, &log_in).await?;
    assert!(told.starts_with("LOGGED_IN,"), "{told}");
    assert_eq!(texts(ann.messages(&third, 25).await?), ["for Bob", "for all"]);
    assert_eq!(standing(&first, &ann).await?["name"], "Ann", "as in her last message");
    assert!(sid(&ann.commit(&third, &Commit::new(1, "here I am again")).await?).is_some());
    assert_eq!(standing(&first, &ann).await?["owner"], false, "it is nobody's until an operator says so");
    whoever_had_an_account_on_two_servers_is_one_person(system, &address, &log_in).await
}

async fn whoever_had_an_account_on_two_servers_is_one_person(
    system: &System,
    address: &str,
    log_in: &[(&str, &str)],
) -> Result<()> {
    let forum = unique("ajps_second_");
    // Her password there was "sesame".
    let dump =
        dump(&forum, address).replace("5f4dcc3b5aa765d61d8327deb882cf99", "c8dae1c50e092f3d877192fc555b1dcf");
    let told = imported(system, &dump).await?;
    assert_eq!((&told["imported"]["accounts"], &told["left_out"]), (&1.into(), &Value::Array(Vec::new())));
    let hub = system.hub(0);
    let stranger = Visitor::arrive(&hub, &forum).await?;
    let (_, guest) = becomes(&hub, &stranger, &[("forumpasscheck", "sesame")]).await?;
    let (told, ann) = becomes(&hub, &guest, log_in).await?;
    assert!(told.starts_with("LOGGED_IN,"), "{told}");
    assert_eq!(texts(ann.messages(&hub, 25).await?), ["for Bob", "for all"], "also what only she may see");
    Ok(())
}
