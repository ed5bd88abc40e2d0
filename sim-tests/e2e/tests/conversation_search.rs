//! The team finds a conversation by a word or a name in it, and nothing that is not theirs to read.

use anyhow::{Context, Result, ensure};
use loop_sim_tests::{
    churn::metric,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::{Value, json};

use crate::desks::{conversations, create_desk};

async fn search(staff: &Person, site: &str, q: &str, offset: u32) -> Result<Value> {
    staff.act(site, "", json!({"search_conversations": {"q": q, "offset": offset}})).await
}

/// The texts that a complete search finds.
async fn found(staff: &Person, site: &str, q: &str) -> Result<Vec<String>> {
    let reply = search(staff, site, q, 0).await?;
    assert_ne!(reply["unsearched"], true, "{reply}");
    let hits = reply["conversations"].as_array().into_iter().flatten();
    Ok(hits.filter_map(|hit| Some(hit["text"].as_str()?.to_owned())).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_desk_is_searched_by_words_phrases_and_names_as_its_messages_change() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let (site, other) = (create_desk(&owner).await?, create_desk(&owner).await?);
    let (forum, ann, ben) =
        (format!("{site}/chat"), Person::new(&hub.url, "Ann", 2)?, Person::new(&hub.url, "Ben", 3)?);
    let order = ann.post(&forum, "My order KX1042 has green tea").await?;
    ann.post(&forum, "Thanks").await?;
    let id = conversations(&owner, &site).await?[0]["id"].take();
    owner.act(&site, "", json!({"resolve_conversation": {"id": id, "done": true}})).await?;
    ben.post(&forum, "The tea pot is green").await?;
    ben.post(&format!("{other}/chat"), "KX1042 in another shop").await?;

    let hit = search(&owner, &site, "kx1042?", 0).await?["conversations"].take();
    assert_eq!((&hit[0]["id"], &hit[0]["found_message_id"], &hit[1]), (&id, &json!(order), &Value::Null));
    assert_eq!(found(&owner, &site, "green, tea").await?.len(), 2);
    assert_eq!(found(&owner, &site, "“green tea”").await?, ["My order KX1042 has green tea"]);
    assert_eq!(found(&owner, &site, "ben").await?, ["The tea pot is green"]);
    assert_eq!(search(&owner, &site, "tea", 1).await?["conversations"][0]["id"], id, "done ones come last");
    assert!(search(&ann, &site, "tea", 0).await.is_err() && search(&owner, &site, " ", 0).await.is_err());

    assert!(found(&owner, &site, "rhubarb").await?.is_empty());
    ben.post(&forum, "And rhubarb").await?;
    assert_eq!(found(&owner, &site, "rhubarb").await?, ["And rhubarb"]);
    ann.call(&format!("DELETE messages/{order}?forum={forum}"), "").await?;
    assert!(found(&owner, &site, "KX1042").await?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn in_a_public_chat_only_what_was_written_to_the_team_is_found() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let made = owner.act("", "", json!({"create": {"name": "Tea"}})).await?;
    let site = made["sites"][0]["id"].as_str().context("no id")?;
    let (forum, ann, ben) =
        (format!("{site}/chat"), Person::new(&hub.url, "Ann", 2)?, Person::new(&hub.url, "Ben", 3)?);
    let hello = ben.post(&forum, "Tea for everybody").await?;
    let bens = ben.call(&format!("GET messages/{hello}?forum={forum}"), "").await?;
    for body in [
        json!({"forum": forum, "name": "Ann", "text": "Is my tea on its way?", "to_staff": true}),
        json!({"forum": forum, "name": "Ann", "text": "Tea at five, Ben?", "to": bens["author"]["id"]}),
    ] {
        ann.call("POST messages", body).await?;
    }

    assert_eq!(found(&owner, site, "tea").await?, ["Is my tea on its way?"]);
    assert!(
        found(&owner, site, "five").await?.is_empty() && found(&owner, site, "everybody").await?.is_empty()
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_encrypted_desk_is_read_once_and_then_only_where_it_matches_or_has_changed() -> Result<()> {
    let hub = Installation::standalone().await?;
    let ops = format!("http://{}", hub.flag("--ops-listen").context("no port")?);
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let site = create_desk(&owner).await?;
    owner.act(&site, "", json!({"set_confinement": {"confined": false}})).await?;
    let forum = format!("{site}/chat");
    for number in 10..13 {
        Person::new(&hub.url, "Guest", number)?.post(&forum, "Hello").await?;
    }
    let ann = Person::new(&hub.url, "Ann", 2)?;
    let order = ann.post(&forum, "Green tea").await?;

    eventually("a search reads one of four conversations", PATIENCE, || async {
        let before = metric(&ops, "loop_rows_asked_total").await?;
        assert_eq!(found(&owner, &site, "green").await?, ["Green tea"]);
        let questions = metric(&ops, "loop_rows_asked_total").await? - before;
        ensure!((1.0..2.0).contains(&questions), "{questions} questions");
        Ok(())
    })
    .await;

    ann.call(&format!("PATCH messages/{order}?forum={forum}"), json!({"text": "Rhubarb"})).await?;
    assert_eq!(found(&owner, &site, "rhubarb").await?, ["Rhubarb"]);
    Ok(())
}
