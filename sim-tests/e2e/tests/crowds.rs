//! Readers of one forum share the hub's work for its lists and events, and each still gets only what they may see.

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use loop_sim_tests::{
    churn::metric,
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::{EventStream, Person},
};
use serde_json::json;

use crate::access::{create_club, sign_on, texts};

/// With so many streams for each person, nearly all of them use what another stream has looked up.
const STREAMS: usize = 8;

/// One person's streams of a forum.
struct Tabs(Vec<EventStream>);

impl Tabs {
    async fn open(person: &Person, forum: &str) -> Result<Self> {
        let query = format!("forum={forum}");
        try_join_all((0..STREAMS).map(|_| person.follow(&query))).await.map(Self)
    }

    async fn expect(&mut self, text: &str) -> Result<()> {
        for stream in &mut self.0 {
            assert_eq!(stream.next(&["added"]).await?["message"]["text"], text);
        }
        Ok(())
    }

    async fn expect_end(mut self) {
        for stream in &mut self.0 {
            assert_eq!(stream.next(&["added"]).await.unwrap_err().to_string(), "the stream has ended");
        }
    }
}

async fn set_password(owner: &Person, forum: &str, password: &str) -> Result<()> {
    let form = [("passcode", forum), ("email-opt", &owner.email()), ("setforumpassword", password)];
    owner.form("confirm.php", &form, &[]).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_message_a_password_a_ban_and_a_logout_hold_for_every_stream() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let ann = Person::new(&hub.url, "Ann", 2)?;
    owner.write("garden", "welcome").await?;
    let mut owners = Tabs::open(&owner, "garden").await?;
    let mut anns = Tabs::open(&ann, "garden").await?;

    owner
        .call("POST messages", json!({"forum": "garden", "text": "a note", "to": owner.user().await?}))
        .await?;
    owners.expect("a note").await?;
    owner.write("garden", "for all").await?;
    owners.expect("for all").await?;
    anns.expect("for all").await?;

    set_password(&owner, "garden", "open sesame").await?;
    owner.write("garden", "behind the password").await?;
    owners.expect("behind the password").await?;
    anns.expect_end().await;

    let club = create_club(&owner).await?;
    let forum = format!("{}/chat", club.0);
    owner.write(&forum, "welcome").await?;
    let bob = sign_on(&hub.url, &club, "Bob").await?;
    let sam = sign_on(&hub.url, &club, "Sam").await?;
    let mut owners = Tabs::open(&owner, &forum).await?;
    let mut bobs = Tabs::open(&bob, &forum).await?;
    let mut sams = Tabs::open(&sam, &forum).await?;
    owner.write(&forum, "for members").await?;
    for tabs in [&mut owners, &mut bobs, &mut sams] {
        tabs.expect("for members").await?;
    }

    owner.act(&club.0, "", json!({"ban": {"user_id": bob.user().await?}})).await?;
    sam.call("POST logout", "").await?;
    owner.write(&forum, "for those who are left").await?;
    owners.expect("for those who are left").await?;
    bobs.expect_end().await;
    sams.expect_end().await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_was_read_often_shows_each_change_at_once() -> Result<()> {
    let hub = Installation::standalone().await?;
    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let ann = Person::new(&hub.url, "Ann", 2)?;
    let first = owner.write("garden", "roses").await?;
    let second = owner.write("garden", "weeds").await?;
    let expect = async |reader: &Person, expected: &[&str]| {
        // The hub keeps the JSON of the second list, and uses it for the third.
        for _ in 0..3 {
            assert_eq!(texts(reader, "garden").await?, expected);
        }
        anyhow::Ok(())
    };
    expect(&ann, &["roses", "weeds"]).await?;

    owner.call(&format!("PATCH messages/{first}?forum=garden"), json!({"text": "tulips"})).await?;
    expect(&ann, &["tulips", "weeds"]).await?;
    owner.call(&format!("DELETE messages/{second}?forum=garden"), "").await?;
    expect(&ann, &["tulips"]).await?;
    owner
        .call("POST messages", json!({"forum": "garden", "text": "a note", "to": owner.user().await?}))
        .await?;
    expect(&owner, &["tulips", "a note"]).await?;
    expect(&ann, &["tulips"]).await?;
    set_password(&owner, "garden", "open sesame").await?;
    expect(&ann, &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_loads_a_forum_from_its_anchor_by_a_direct_call() -> Result<()> {
    let mut hub = Installation::hub()?.with("--window-mib 0");
    hub.start("--standalone")?;
    hub.ready().await;
    let ann = Person::new(&hub.url, "Ann", 1)?;
    ann.write("garden", "roses").await?;
    ann.write("porch", "tea").await?;
    let operators = format!("http://{}", hub.flag("--ops-listen").context("no port for operators")?);

    // A read that comes before the anchor has applied the post takes the stream.
    eventually("a page has come directly", PATIENCE, || async {
        assert_eq!(texts(&ann, "garden").await?, ["roses"]);
        assert_eq!(texts(&ann, "porch").await?, ["tea"]);
        ensure!(metric(&operators, "loop_rows_direct_total").await? > 0.0);
        Ok(())
    })
    .await;
    Ok(())
}
