//! Who may do and see what in a site: each role, with each action, by each way in.

use anyhow::{Context, Result, ensure};
use loop_proto::v1::{
    self, forum_service_client::ForumServiceClient, site_service_client::SiteServiceClient,
};
use loop_sim_tests::{conversation::Speaker, installation::Installation, site::Person};
use serde_json::{Value, json};
use tonic::Code;

use crate::sites::token;

/// In ascending order of their rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Visitor,
    Moderator,
    Owner,
    Operator,
}

/// Whether a request is refused for the caller's role. Any other answer has passed that check.
async fn is_refused(
    person: &Person,
    by_grpc: bool,
    (site, forum): (&str, &str),
    action: &Value,
) -> Result<bool> {
    let (is_forbidden, is_missing, sentence) = if by_grpc {
        let mut request = tonic::Request::new(serde_json::from_value::<v1::SiteRequest>(
            json!({"site": site, "forum": forum, "action": action}),
        )?);
        request.metadata_mut().insert("loop-session", person.session.parse()?);
        let Err(status) = SiteServiceClient::connect(person.hub.clone()).await?.call(request).await else {
            return Ok(false);
        };
        ensure!(![Code::Unimplemented, Code::Unavailable].contains(&status.code()), "{status}");
        (
            status.code() == Code::PermissionDenied,
            status.code() == Code::NotFound,
            status.message().to_owned(),
        )
    } else {
        let answer = person.ask(site, forum, action).await?;
        ensure!(answer.status < 500 && !answer.body.contains("no SiteRequest"), "{answer:?}");
        (answer.status == 403, answer.status == 404, answer.body)
    };
    Ok(is_forbidden || is_missing && sentence.contains("no role"))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_action_takes_its_role_in_this_very_site() -> Result<()> {
    let hub = Installation::standalone().await?;
    let account = |name, address| Person::with_account(&hub.url, name, address);
    let (owner, moderator, member, other) = (
        account("Ann", 1).await?,
        account("Ben", 2).await?,
        account("Cleo", 3).await?,
        account("Dan", 4).await?,
    );
    let (site, _) = (owner.create_site(json!({})).await?, other.create_site(json!({})).await?);
    owner.invite(&site, &moderator).await?;
    let (forum, stranger, troll) =
        (format!("{site}/chat"), Person::new(&hub.url, "Eve", 5)?, Person::new(&hub.url, "Troll", 6)?);
    troll.post(&forum, "first!").await?;
    let (message, user) = (stranger.post(&forum, "hello").await?, json!({"user_id": troll.user().await?}));

    let table = [
        (
            Role::Visitor,
            vec![json!({"status": {}}), json!({"report": {"message_id": message}}), json!({"sign_in": {}})],
        ),
        (
            Role::Moderator,
            vec![
                json!({"ban": user}),
                json!({"unban": user}),
                json!({"delete_messages": user}),
                json!({"show_user": user}),
                json!({"pin": {"message_id": message}}),
            ],
        ),
        (
            Role::Moderator,
            [
                "show",
                "list_bans",
                "list_forums",
                "list_inbox",
                "approve",
                "dismiss",
                "dismiss_held",
                "set_slow_mode",
                "list_moderation",
                "list_conversations",
                "search_conversations",
                "show_conversation",
                "resolve_conversation",
                "download_conversation",
                "export_customer",
                "erase_customer",
                "set_topics",
                "show_push",
                "subscribe_push",
                "unsubscribe_push",
                "test_push",
            ]
            .map(|name| json!({name: {}}))
            .into(),
        ),
        (
            Role::Owner,
            [
                "remove_desk",
                "add_moderator",
                "remove_moderator",
                "add_forum",
                "remove_forum",
                "rotate_key",
                "retire_key",
                "list_log",
                "configure",
                "change_settings",
                "show_retention",
                "set_retention",
                "create_bot",
                "revoke_bot",
                "invite_moderator",
                "revoke_invitation",
                "try_text",
                "preview_retention",
                "show_confinement",
                "set_confinement",
                "set_support",
                "create_webhook",
                "remove_webhook",
                "test_webhook",
                "resume_webhook",
                "resend_failed",
                "discard_failed",
                "set_reply_to",
                "list_deliveries",
                "export_site",
                "list_members",
                "remove_member",
                "list_subscribers",
                "add_subscriber",
                "remove_subscriber",
            ]
            .map(|name| json!({name: {}}))
            .into(),
        ),
        (
            Role::Operator,
            [
                "transfer",
                "set_policy",
                "erase_message",
                "erase_image",
                "erase_user",
                "list_erasures",
                "scrub",
                "entrust_peer",
                "add_prefix",
                "remove_prefix",
            ]
            .map(|name| json!({name: {}}))
            .into(),
        ),
    ];
    // The first is tried last, below. The others are about the caller alone, and take no role in a site.
    // `strangers.rs` tries who can claim a forum and set its password.
    let others = "remove_site create list_sites block export_data erase_self accept_invitation change_address mark_read leave_address \
                  resume claim_forum set_forum_password";
    let protocol = include_str!("../../../proto/loop/p2p/v1/sites.proto").lines().map(str::trim);
    let fields =
        protocol.skip_while(|line| *line != "oneof action {").skip(1).take_while(|line| *line != "}");
    for name in fields.filter(|line| !line.starts_with("//")).filter_map(|line| line.split(' ').nth(1)) {
        let is_listed =
            table.iter().flat_map(|(_, actions)| actions).any(|action| action.get(name).is_some());
        assert!(
            is_listed || others.split(' ').any(|other| other == name),
            "{name} has no role in this table"
        );
    }
    let people = [
        (Role::Visitor, &stranger),
        (Role::Visitor, &member),
        (Role::Visitor, &other),
        (Role::Moderator, &moderator),
        (Role::Owner, &owner),
    ];
    for (least, action) in
        table.iter().flat_map(|(least, actions)| actions.iter().map(move |action| (least, action)))
    {
        for ((role, person), by_grpc) in people.iter().flat_map(|one| [(one, false), (one, true)]) {
            // A site is named by its id, or by one of its forums.
            for named in [site.as_str(), ""] {
                let refused = is_refused(person, by_grpc, (named, &forum), action).await?;
                assert_eq!(refused, role < least, "{} does {action}, by gRPC: {by_grpc}", person.name);
            }
        }
    }
    for (role, person) in people {
        // AtomJump's own requests: deleting a message, and the forum's settings.
        let id = Person::new(&hub.url, "Finn", 7)?.post(&forum, "delete me").await?.to_string();
        person.form("de.php", &[("passcode", &forum), ("mid", &id)], &[]).await?;
        assert_eq!(
            stranger.read(&forum).await?[0].contains("delete me"),
            role < Role::Moderator,
            "{}",
            person.name
        );
        owner.form("de.php", &[("passcode", &forum), ("mid", &id)], &[]).await?;
        assert_eq!(
            person.get("session", &[("passcode", &forum)]).await?.json()["owner"],
            role == Role::Owner,
            "{}",
            person.name
        );
        assert_eq!(
            is_refused(person, false, (&site, ""), &json!({"remove_site": {}})).await?,
            role < Role::Owner,
            "{}",
            person.name
        );
        if role == Role::Moderator {
            let shown = person.act(&site, "", json!({"show": {}})).await?.to_string();
            // The only address is their own, as the one that is mailed.
            let shown = shown.replacen(&person.email(), "", 1);
            assert!(shown.contains(r#""keys":[]"#) && !shown.contains("@example.org"), "{shown}");
            assert_eq!(
                person.ask(&site, "", &json!({"ban": {"user_id": owner.user().await?}})).await?.status,
                403
            );
        }
    }
    assert_eq!(
        owner.get("session", &[("passcode", &forum)]).await?.json()["owner"],
        true,
        "its forums stay the owner's"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn first_author_cannot_take_a_forum_and_nothing_crosses_between_sites() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, dan) =
        (Person::with_account(&hub.url, "Ann", 1).await?, Person::with_account(&hub.url, "Dan", 2).await?);
    let (anns, dans) =
        (ann.create_site(json!({"hold_links": true})).await?, dan.create_site(json!({})).await?);
    let (forum, eve) = (format!("{anns}/chat"), Person::new(&hub.url, "Eve", 3)?);
    let message = dan.post(&forum, "mine now").await?;
    dan.form(
        "confirm.php",
        &[("passcode", &forum), ("email-opt", &dan.email()), ("setforumpassword", "locked out")],
        &[],
    )
    .await?;
    assert_eq!(eve.read(&forum).await?.len(), 1, "it has no password");
    assert_eq!(eve.say(&forum, "see https://eve.example", &[]).await?.verdict(), "HELD");

    let held = json!({"id": ann.inbox(&anns).await?[0]["id"]});
    for action in [
        json!({"add_forum": {}}),
        json!({"pin": {"message_id": message}}),
        json!({"report": {"message_id": message}}),
        json!({"approve": held}),
    ] {
        assert_eq!(dan.ask(&dans, &forum, &action).await?.status, 404, "{action}");
    }
    dan.act(
        &dans,
        "",
        json!({"ban": {"user_id": eve.user().await?, "address": true, "delete_messages": true}}),
    )
    .await?;
    assert_eq!((ann.inbox(&anns).await?.len(), dan.inbox(&dans).await?.len()), (1, 0));
    eve.post(&forum, "still here").await?;

    let named = Person::new(&hub.url, "Dan (owner)", 4)?;
    assert_eq!(named.say(&forum, "trust me", &[]).await?.verdict(), "NAME");
    ann.post(&forum, "welcome").await?;
    let roles: Vec<_> = Speaker::arrive(&hub.url, &forum)
        .await?
        .read()
        .await?
        .into_iter()
        .map(|message| message.author_role)
        .collect();
    assert_eq!(roles, ["owner", "", ""]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn held_message_reaches_no_visitor_by_any_way_until_it_is_approved() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, ben, eve) = (
        Person::with_account(&hub.url, "Ann", 1).await?,
        Person::new(&hub.url, "Ben", 2)?,
        Person::new(&hub.url, "Eve", 3)?,
    );
    let site = ann.create_site(json!({"hold_first": true, "hold_words": ["casino"]})).await?;
    let forum = format!("{site}/chat");
    let first = ann.post(&forum, "welcome").await?.to_string();
    let program = Speaker::arrive(&hub.url, &forum).await?;
    let mut events = program.watch().await?;
    events.message().await?;

    eve.say(&forum, ".", &[("typing", "on")]).await?;
    for _ in 0..2 {
        assert_eq!(eve.say(&forum, "secret <b>tea", &[]).await?.verdict(), "HELD");
    }
    assert_eq!(program.post("Bot", "secret too", 0).await.unwrap_err().code(), Code::FailedPrecondition);
    let fields = [
        ("passcode", forum.as_str()),
        ("records", "25"),
        ("q", "secret"),
        ("after", &first),
        ("at", "0"),
        ("format", "json"),
    ];
    for path in ["search-chat.php", "search", "download.php"] {
        let answer = ben.get(path, &fields).await?;
        assert!(
            answer.status == 200 && !answer.body.contains("Eve") && !answer.body.contains("Bot"),
            "{path}: {answer:?}"
        );
    }
    assert_eq!(program.read().await?.len(), 1);

    let inbox = ann.inbox(&site).await?;
    let item = inbox.iter().find(|item| item["author"] == "Eve").context("not held")?;
    assert_eq!((inbox.len(), &item["text"], &item["reason"]), (2, &json!("secret <b>tea"), &json!("first")));
    ann.act(&site, "", json!({"approve": {"id": item["id"]}})).await?;
    let shown = events.message().await?.context("the stream has ended")?.messages;
    assert_eq!(
        (shown.len(), shown[0].text.as_str(), u64::from(shown[0].author_id)),
        (1, "secret <b>tea", eve.user().await?)
    );
    eve.say(&forum, "secret <b>tea", &[]).await?;
    assert_eq!(ben.read(&forum).await?.len(), 2, "a late retry makes no second one");

    let id = eve.post(&forum, "thanks").await?.to_string();
    assert_eq!(eve.say(&forum, "a CASINO", &[]).await?.verdict(), "HELD");
    let edit = eve.form("revise", &[("passcode", &forum), ("mid", &id), ("message", "casino")], &[]).await?;
    assert_eq!(edit.verdict(), "NEEDS_APPROVAL");
    Ok(())
}

/// The ways in by which this person finds the forum's message.
async fn ways_in(person: &Person, forum: &str, id: u64) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for path in [
        format!("messages?forum={forum}"),
        format!("messages/{id}?forum={forum}"),
        format!("search?forum={forum}&q=oolong"),
    ] {
        found.push((path.clone(), person.api(&format!("GET {path}"), "").await?.body));
    }
    let fields = [
        ("passcode", forum),
        ("uniqueFeedbackId", forum),
        ("q", "oolong"),
        ("records", "9"),
        ("format", "json"),
    ];
    for script in ["search-chat.php", "download.php", "search"] {
        found.push((script.to_owned(), person.get(script, &fields).await?.body));
    }
    let mut request =
        tonic::Request::new(v1::ListMessagesRequest { forum: forum.to_owned(), ..Default::default() });
    request.metadata_mut().insert("loop-session", person.session.parse()?);
    let listed = ForumServiceClient::connect(person.hub.clone()).await?.list_messages(request).await;
    found.push(("gRPC".to_owned(), format!("{listed:?}")));
    Ok(found.into_iter().filter(|(_, body)| body.contains("is brewing")).map(|(way, _)| way).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_read_and_write_in_a_site_for_members() -> Result<()> {
    let hub = Installation::standalone().await?;
    let account = |name, address| Person::with_account(&hub.url, name, address);
    let (owner, moderator, other) =
        (account("Ann", 1).await?, account("Ben", 2).await?, account("Cleo", 3).await?);
    let (site, elsewhere) = (owner.create_site(json!({})).await?, other.create_site(json!({})).await?);
    owner.invite(&site, &moderator).await?;
    let sign_on = async |owner: &Person, site: &str, address| {
        let key = owner.act(site, "", json!({"show": {}})).await?["sites"][0]["keys"][0].take();
        let mut person = Person::new(&hub.url, "Sam", address)?;
        let reply = person.act(site, "", token(&key, json!({"sub": "42", "name": "Sam"}), 600)?).await?;
        reply["session"].as_str().context("no session")?.clone_into(&mut person.session);
        anyhow::Ok(person)
    };
    let (member, foreigner) = (sign_on(&owner, &site, 4).await?, sign_on(&other, &elsewhere, 5).await?);
    let (forum, guest) = (format!("{site}/chat"), Person::new(&hub.url, "Eve", 6)?);
    let id = guest.post(&forum, "oolong is brewing").await?;
    let all = ways_in(&guest, &forum, id).await?;
    assert_eq!(all.len(), 7, "{all:?}");

    owner.act(&site, "", json!({"set_confinement": {"members_only": true}})).await?;
    let table = [
        (&owner, true),
        (&moderator, true),
        (&member, true),
        (&guest, false),
        (&other, false),
        (&foreigner, false),
    ];
    for (at, (person, is_member)) in table.into_iter().enumerate() {
        assert_eq!(ways_in(person, &forum, id).await?, if is_member { &all[..] } else { &[] }, "{at}");
        for name in [forum.clone(), format!("{site}/new{at}")] {
            let posted = person.api("POST messages", json!({"forum": name, "text": "hello"})).await?;
            assert_eq!(posted.status == 403, !is_member, "{at}: {posted:?}");
        }
        let status = person.act("", &forum, json!({"status": {}})).await?["status"].take();
        assert_eq!(status["refusal"] == "MEMBERS_ONLY", !is_member, "{at}");
    }
    let bot = owner.create_bot(&site, "Bot", "read").await?;
    assert_eq!(bot.api(&format!("GET messages?forum={forum}"), "").await?.status, 200);
    for path in ["events", "events/poll"] {
        assert_eq!(guest.api(&format!("GET {path}?forum={forum}"), "").await?.status, 403, "{path}");
    }

    // Nothing becomes public when its site goes.
    owner.act(&site, "", json!({"remove_site": {}})).await?;
    assert_eq!((ways_in(&guest, &forum, id).await?, ways_in(&owner, &forum, id).await?), (Vec::new(), all));
    Ok(())
}
