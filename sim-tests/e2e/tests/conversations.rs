//! Replies, edits, reactions and unread counts, with real hubs and peers.

use anyhow::{Context, Result};
use futures::future::try_join_all;
use loop_local::Who;
use loop_proto::v1::{self, InvitationStatus, forum_service_client::ForumServiceClient};
use loop_sim_tests::{
    client::{client, query},
    conversation::{Speaker, check_conversation, converse},
    expect::eventually,
    images::{photo, upload},
    installation::{Installation, PATIENCE},
    operator, replica,
    site::Person,
    system::System,
};
use serde_json::{Value, json};
use tonic::{Code, transport::Endpoint};

#[tokio::test(flavor = "multi_thread")]
async fn conversation_survives_a_restart_and_a_restore_under_other_ids() -> Result<()> {
    let (mut hub, folder) = (Installation::standalone().await?, tempfile::tempdir()?);
    Speaker::arrive(&hub.url, "ajps_first").await?.post("Cleo", "takes the first ids", 0).await?;
    converse([&hub.url; 2], "ajps_talk").await?;
    hub.kill().await?;
    hub.start("")?;
    hub.ready().await;
    check_conversation(&hub.url, "ajps_talk").await?;

    let backup = folder.path().join("backup").display().to_string();
    hub.done(&format!("backup {backup}")).await?;
    let other = Installation::standalone().await?;
    for text in ["other", "users", "and ids"] {
        Speaker::arrive(&other.url, "ajps_other").await?.post(text, text, 0).await?;
    }
    other.done(&format!("restore {backup}")).await?;
    check_conversation(&other.url, "ajps_talk").await
}

#[tokio::test(flavor = "multi_thread")]
async fn revisions_are_watched_and_refused_with_their_reasons() -> Result<()> {
    let hub = Installation::standalone().await?;
    let arrive = || Speaker::arrive(&hub.url, "ajps_talk");
    let (ann, ben, cleo) = (arrive().await?, arrive().await?, arrive().await?);
    let public = ann.post("Ann", "hello", 0).await?;
    let private = ben.post("Ben", "psst", ann.read().await?[0].author_id).await?;

    let mut events = cleo.watch().await?;
    events.message().await?;
    ben.edit(private, "still private").await?;
    ann.edit(public, "hello all").await?;
    let event = events.message().await?.context("the stream has ended")?;
    assert!(event.messages.is_empty() && event.changed.len() == 1, "{event:?}");
    assert_eq!(event.changed[0].text, "hello all");
    assert!(ann.read().await?[0].whisper);

    let refusals = [
        (ben.edit(public, "mine now").await, Code::FailedPrecondition),
        (cleo.react(private, "👍", false).await, Code::NotFound),
        (ann.react(public + 100, "👍", false).await, Code::NotFound),
        (ann.react(public, "<b>", false).await, Code::InvalidArgument),
        (ann.edit(public, " ").await, Code::InvalidArgument),
        (ann.edit(public, &"x".repeat(4001)).await, Code::InvalidArgument),
        (ann.reply("Ann", "to nothing", (0, "")).await.map(drop), Code::InvalidArgument),
    ];
    for (case, (answer, code)) in refusals.into_iter().enumerate() {
        assert_eq!(answer.map_err(|status| status.code()), Err(code), "case {case}");
    }

    let crowd = try_join_all((0..20).map(|_| arrive())).await?;
    try_join_all(crowd.iter().map(|visitor| visitor.react(public, "🎉", false))).await?;
    assert_eq!(cleo.read().await?[0].reactions[0].user_ids.len(), 20, "no concurrent reaction is lost");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn picture_stays_through_reactions_and_goes_when_it_is_edited_out() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, file) = (Speaker::arrive(&hub.url, "ajps_talk").await?, photo(80, 60)?);
    ann.post("Ann", "hello", 0).await?;
    let address = eventually("uploaded", PATIENCE, || upload(&hub.url, &ann.session, &file)).await;
    let served =
        async || anyhow::Ok(client(PATIENCE).get(&address).send().await?.headers()["content-type"].clone());
    let id = ann.post("Ann", &format!("look {address}"), 0).await?;
    ann.react(id, "👍", false).await?;
    ann.edit(id, &format!("look here {address}")).await?;
    assert_eq!(served().await?, "image/jpeg");
    ann.edit(id, "that was the wrong one").await?;
    assert_eq!(served().await?, "image/png", "the placeholder");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn reader_key_counts_unread_messages_and_reads_none() -> Result<()> {
    let hub = Installation::standalone().await?;
    let arrive = || Speaker::arrive(&hub.url, "ajps_talk");
    let (ann, ben) = (arrive().await?, arrive().await?);
    ann.post("Ann", "hello", 0).await?;
    let marker = ann.read().await?.remove(0);
    for number in 0..120 {
        ben.post("Ben", &format!("number {number}"), 0).await?;
    }
    ben.post("Ben", "psst", marker.author_id).await?;
    ben.post("Ben", "are you there, @ann?", 0).await?;
    ben.reply("Ben", "hello too", (marker.id, "")).await?;
    ann.post("Ann", "her own", 0).await?;

    let get = async |path: &str, who: (&str, &str)| -> Result<String> {
        let (after, at) = (marker.id.to_string(), marker.said_at_s.to_string());
        let fields =
            query(&[("passcode", "ajps_talk"), ("after", &after), ("at", &at), ("records", "25"), who]);
        Ok(client(PATIENCE).get(format!("{}/{path}?{fields}", hub.url)).send().await?.text().await?)
    };
    let counted: Value = serde_json::from_str(&get("unread", ("ses", &ann.session)).await?)?;
    assert_eq!([&counted["count"], &counted["for_reader"]], [123, 3], "{counted}");
    let reader = counted["reader"].as_str().context("no key")?;
    assert_eq!(serde_json::from_str::<Value>(&get("unread", ("reader", reader)).await?)?, counted);
    assert!(get("search-chat.php", ("ses", &ann.session)).await?.contains("psst"));
    assert!(!get("search-chat.php", ("ses", reader)).await?.contains("psst"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn conversation_moves_with_its_forum_and_a_peer_cannot_forge_a_reaction() -> Result<()> {
    let flags = ["--replicas", "2", "--balance", "false"];
    let mut system = System::start_with(|config| config.hub_args.extend(flags.map(str::to_owned))).await?;
    let forum = "ajps_talk";
    converse([&system.hub(0), &system.hub(1)], forum).await?;
    let (from, to) = (system.replicas(forum).await?[0], operator::outsiders(&system, forum).await?[0]);
    let invitation = operator::start_move(&system, forum, from, to).await?;
    assert_eq!(operator::settled(&system, forum, invitation).await, InvitationStatus::Completed);
    operator::verify(&system, forum).await?;

    let liar: Who = system.replicas(forum).await?[0];
    system.cluster.stop(liar).await;
    let forge = "UPDATE tbl_ssshout SET var_shouted_processed = replace(var_shouted_processed, '👍', '👎') \
        WHERE var_shouted_processed LIKE '%👍%'";
    assert_eq!(replica::open(&system.cluster.data_dir(liar))?.execute(forge, [])?, 1);
    system.restart_all().await?;
    for hub in system.hubs() {
        eventually("shown as it was written", PATIENCE, || check_conversation(&hub, forum)).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_that_goes_on_from_a_bookmark_reports_the_changes_of_old_messages() -> Result<()> {
    let hub = Installation::standalone().await?;
    let (ann, mut ids) = (Person::new(&hub.url, "Ann", 1)?, Vec::new());
    for number in 0..120 {
        ids.push(ann.write("busy", &format!("message {number}")).await?);
    }
    let first_event = async |after| {
        let mut client = ForumServiceClient::new(Endpoint::new(hub.url.clone())?.connect().await?);
        let request = v1::WatchRequest { forum: "busy".to_owned(), after };
        client.watch(request).await?.into_inner().message().await?.context("the stream has ended")
    };
    let bookmark = first_event(None).await?.bookmark.context("no bookmark")?;
    ann.call(&format!("PATCH messages/{}?forum=busy", ids[0]), json!({"text": "edited"})).await?;
    ann.call(&format!("DELETE messages/{}?forum=busy", ids[1]), "").await?;
    ann.write("busy", "the last").await?;

    // A client that was generated for an earlier release may drop the cursor.
    for bookmark in [v1::Bookmark { cursor: String::new(), ..bookmark.clone() }, bookmark.clone()] {
        let event = first_event(Some(bookmark)).await?;
        let texts =
            [&event.changed, &event.messages].map(|all| all.iter().map(|one| &one.text).collect::<Vec<_>>());
        assert_eq!(texts, [["edited"], ["the last"]]);
        assert_eq!((&event.hidden, event.gap), (&vec![u32::try_from(ids[1])?], false));
        let next = first_event(event.bookmark).await?;
        assert_eq!(v1::WatchEvent { bookmark: None, ..next }, v1::WatchEvent::default());
    }
    assert!(first_event(Some(v1::Bookmark { cursor: "99999999".to_owned(), ..bookmark })).await?.gap);
    Ok(())
}
