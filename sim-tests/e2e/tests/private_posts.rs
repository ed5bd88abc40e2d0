//! Private posts are written where a public one would be left to a peer, or their sender is told to try later.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::{Person, Response},
};
use serde_json::json;

const FORUM: &str = "ajps_tea";

/// Sends a private message. Its text is its idempotency key, so sending it again is a retry.
async fn whisper(author: &Person, to: u64, text: &str, typing_id: u64) -> Result<Response> {
    let post = json!({"forum": FORUM, "name": author.name, "text": text, "to": to, "typing_id": typing_id, "idempotency_key": text});
    author.api("POST messages", post).await
}

/// Repeats a private message while the hub says to try later, as it may under load.
async fn final_answer(author: &Person, to: u64, text: &str) -> Response {
    eventually("a final answer", PATIENCE, || async {
        let answer = whisper(author, to, text, 0).await?;
        ensure!(answer.status != 503 || answer.json()["code"] == "READ_ONLY", "{answer:?}");
        Ok(answer)
    })
    .await
}

/// Does the same for a message that must be taken, and returns its id.
async fn deliver(author: &Person, to: u64, text: &str) -> Result<u64> {
    id_of(&final_answer(author, to, text).await)
}

fn id_of(answer: &Response) -> Result<u64> {
    answer.json()["id"].as_u64().with_context(|| format!("{answer:?}"))
}

async fn restart(hub: &mut Installation) -> Result<()> {
    hub.kill().await?;
    hub.start("")?;
    // The hub is not ready while no peer takes new forums.
    hub.until("the anchor", "peers", |all| all["peers"][0]["connected_to_hub"] == 1).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_without_a_cache_drafts_private_posts_while_a_volunteer_executes_all_others() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --window-mib 0")?;
    hub.ready().await;
    let mut volunteer = hub.add_volunteer("vic").await?;
    hub.until("the volunteer", "peers", |all| all["peers"][1]["connected_to_hub"] == 1).await;
    hub.done("peer pause p1").await?;
    hub.done("bounds set drafting=0").await?;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    let ben = Person::new(&hub.url, "Ben", 2)?;
    ann.post(FORUM, "hello").await?;
    let to_ann = ann.user().await?;

    whisper_in_a_busy_forum(&ben, to_ann).await?;

    // No peer sends a hidden notice, so a hub that has restarted never gets its row.
    let notice =
        ben.call("POST typing", json!({"forum": FORUM})).await?["typing_id"].as_u64().context("an id")?;
    ben.call("POST typing", json!({"forum": FORUM, "typing_id": notice, "stop": true})).await?;
    let sent = deliver(&ben, to_ann, "in the evening").await?;
    volunteer.kill().await?;
    restart(&mut hub).await?;
    let refused = whisper(&ben, to_ann, "at night", notice).await?;
    assert!(refused.status == 503 && refused.body.contains("was not sent"), "{refused:?}");
    assert_eq!(refused.header("retry-after"), "5");
    assert_eq!(id_of(&whisper(&ben, to_ann, "in the evening", 0).await?)?, sent);

    volunteer.start("")?;
    let resend = || async { id_of(&whisper(&ben, to_ann, "at night", notice).await?) };
    assert_eq!(eventually("sent", PATIENCE, resend).await, notice);
    let namesake = Person::new(&hub.url, "Ann", 3)?;
    deliver(&namesake, to_ann, "it is me").await?;
    let shown = ann.read(FORUM).await?;
    assert!(shown[0].contains("Ann ➁") && shown[0].contains("it is me"), "{}", shown[0]);
    assert_eq!(shown.iter().filter(|html| html.contains("at night")).count(), 1);

    // The volunteer deletes a message that it cannot read.
    ben.call(&format!("DELETE messages/{notice}?forum={FORUM}"), "").await?;
    assert!(!ann.read(FORUM).await?.concat().contains("at night"));

    hub.done("forum read-only f178").await?;
    restart(&mut hub).await?;
    eventually("readable", PATIENCE, || ann.read(FORUM)).await;
    let refused = final_answer(&ben, to_ann, "too late").await;
    assert_eq!(refused.json()["code"], "READ_ONLY", "{refused:?}");

    // The hub refuses a public post by itself too, so no volunteer can let it in.
    volunteer.kill().await?;
    let refused = ben.api("POST messages", json!({"forum": FORUM, "text": "for all to see"})).await?;
    assert_eq!(refused.json()["code"], "READ_ONLY", "{refused:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn namesakes_who_write_at_once_each_get_their_own_mark() -> Result<()> {
    let hub = Installation::standalone().await?;
    let bob = Person::with_account(&hub.url, "Bob", 1).await?;
    let to_bob = bob.user().await?;
    // Every message is private, every second one, or every third one.
    for (round, private_every) in (0..).zip([1, 2, 3].repeat(3)) {
        let forum = format!("room{round}");
        bob.write(&forum, "hello").await?;
        let write = async |number: u16| {
            let to = if number.is_multiple_of(private_every) { to_bob } else { 0 };
            let post = json!({"forum": forum, "name": "Ann", "text": "it is me", "to": to});
            let ann = Person::new(&hub.url, "Ann", 12 * round + number + 2)?;
            anyhow::Ok(eventually("taken", PATIENCE, || ann.call("POST messages", &post)).await)
        };
        try_join_all((0..12).map(write)).await?;

        let page = bob.call(&format!("GET messages?forum={forum}"), "").await?;
        let authors =
            page["messages"].as_array().context("no messages")?.iter().map(|message| &message["author"]);
        let marks: BTreeSet<_> =
            authors.filter(|author| author["name"] == "Ann").map(|ann| ann["mark"].as_str()).collect();
        assert_eq!(marks.len(), 12, "round {round}: {marks:?}");
    }
    Ok(())
}

/// Eight others write all the time, so the forum always has open tasks.
async fn whisper_in_a_busy_forum(author: &Person, to: u64) -> Result<()> {
    let (whispering, listening) = tokio::sync::watch::channel(());
    let chatter = async |number| {
        let writer = Person::new(&author.hub, "Crowd", number)?;
        while listening.has_changed().is_ok() {
            writer.write(FORUM, "chatter").await?;
        }
        anyhow::Ok(())
    };
    let whispers = async {
        for number in 0..10 {
            deliver(author, to, &format!("psst {number}")).await?;
        }
        drop(whispering);
        anyhow::Ok(())
    };
    tokio::try_join!(try_join_all((10..18).map(chatter)), whispers)?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_group_takes_private_posts_before_its_last_hub_has_started() -> Result<()> {
    let mut hubs = [Installation::hub()?, Installation::hub()?, Installation::hub()?];
    let address = |hub: &Installation, flag: &str| hub.flag(flag).unwrap().to_owned();
    let members: Vec<String> = (1..)
        .zip(&hubs)
        .map(|(id, hub)| format!("{id}={}/{}", address(hub, "--grpc-listen"), address(hub, "--http-listen")))
        .collect();
    let cluster = members.join(",");
    let secrets =
        "--join-token a-token-for-the-peers-of-this-test --group-secret 7f3c9a1e5b2d8046c1e7a95d3b60f284";
    let flags = |id: u32| format!("--node-id {id} --bootstrap --cluster {cluster} {secrets}");

    // Two of three hubs are enough to raise the feature level, which brings the key.
    hubs[0].start(&flags(1))?;
    hubs[1].start(&flags(2))?;
    let path = hubs[0].data_dir().join("join-string");
    let read = || async { anyhow::Ok(std::fs::read_to_string(&path)?) };
    let join_string = eventually("a join string", PATIENCE, read).await;
    let mut volunteer = Installation::peer()?;
    volunteer.start(&format!("--name vic --join-token {join_string}"))?;

    let ann = Person::new(&hubs[0].url, "Ann", 1)?;
    let ben = Person::new(&hubs[0].url, "Ben", 2)?;
    eventually("a public post", PATIENCE, || ann.write(FORUM, "hello")).await;
    let to_ann = ann.user().await?;
    eventually("sent", PATIENCE, || async { id_of(&whisper(&ben, to_ann, "psst", 0).await?) }).await;
    Ok(())
}
