//! A forum's subscribers get their mail, also if the forum's peers are offline when it is due, or the hub crashes.
//! A backup has no subscriber whom a volunteer has made up.

use anyhow::{Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::json;

use crate::sink::Sink;

/// Makes somebody the owner and the subscriber of a new forum.
///
/// Subscribers are mailed only about the first public message after a pause, so a private one creates the forum.
pub async fn subscribe_quietly(person: &Person, forum: &str) -> Result<()> {
    let user = person.user().await?;
    let note = json!({"forum": forum, "text": "a note", "to": user});
    eventually("a peer", PATIENCE, || person.call("POST messages", &note)).await;
    person.claim(forum).await?;
    person.get("confirm.php", &[("sub", forum), ("uid", &user.to_string())]).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscribers_mail_waits_until_the_forum_can_be_loaded() -> Result<()> {
    let sink = Sink::start().await?;
    let mut hub = Installation::hub()?;
    hub.start(&format!("--standalone --anchor false --public-url {} {}", hub.url, sink.mail_flags()))?;
    eventually("invitations", PATIENCE, || hub.done("invite list")).await;
    let mut peer = hub.add_volunteer("vera").await?;
    hub.ready().await;

    let ann = sink.confirmed(&hub, "Ann", 1).await?;
    subscribe_quietly(&ann, "garden").await?;

    // The message is written while no mail can leave, and the next restart empties the hub's cache.
    hub.kill().await?;
    let mut hub = hub.without(&sink.mail_flags());
    hub.start("")?;
    hub.ready().await;
    let ben = Person::new(&hub.url, "Ben", 2)?;
    eventually("the peer's return", PATIENCE, || ben.write("garden", "the roses are out")).await;
    peer.kill().await?;
    hub.kill().await?;
    hub.start(&sink.mail_flags())?;
    eventually("a failed attempt", PATIENCE, || async {
        ensure!(hub.log().contains("wait for their forum's peers"));
        Ok(())
    })
    .await;

    peer.start("")?;
    sink.mail_with(&ann.email(), "the roses are out").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn greylisted_links_and_notices_outlast_a_crash() -> Result<()> {
    let sink = Sink::start().await?;
    let mut hub = sink.hub().await?;
    let ann = sink.confirmed(&hub, "Ann", 1).await?;
    subscribe_quietly(&ann, "garden").await?;
    let ben = Person::new(&hub.url, "Ben", 2)?;

    sink.greylist(true).await?;
    ben.write("garden", "the roses are out").await?;
    ben.call("POST password-reset", json!({"email": ann.email()})).await?;
    eventually("two attempts", PATIENCE, || async {
        let mails = sink.mails_to(&ann.email()).await?;
        ensure!(mails.iter().filter(|mail| mail["text"].is_null()).count() >= 2, "{mails:?}");
        Ok(())
    })
    .await;
    hub.kill().await?;

    sink.greylist(false).await?;
    hub.start("")?;
    sink.mail_with(&ann.email(), "the roses are out").await;
    sink.mail_with(&ann.email(), "clear-pass.php").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_corrects_and_reports_the_subscribers_of_a_volunteers_only_copy() -> Result<()> {
    let mut hub = Installation::hub()?;
    hub.start("--standalone --anchor false")?;
    eventually("invitations", PATIENCE, || hub.done("invite list")).await;
    let mut peer = hub.add_volunteer("vera").await?;
    hub.ready().await;
    let eve = Person::new(&hub.url, "Eve", 1)?;
    eventually("the peer's arrival", PATIENCE, || eve.write("garden", "tulips")).await;
    let user = eve.user().await?;
    let folder = tempfile::tempdir()?;
    hub.done(&format!("backup {}/honest", folder.path().display())).await?;

    peer.kill().await?;
    let forge = format!("INSERT INTO tbl_layer_subscription VALUES (178, {user}, 'active', 'none')");
    rusqlite::Connection::open(peer.data_dir().join("loop.sqlite3"))?.execute(&forge, [])?;
    peer.start("")?;
    eventually("the peer's return", PATIENCE, || eve.write("garden", "roses")).await;
    hub.until("the peer is connected", "peers", |said| said["peers"][0]["connected_to_hub"] == 1).await;

    let report = hub.done(&format!("backup {}/forged", folder.path().display())).await?;
    assert!(report["forums"][0]["messages"].as_u64() >= Some(2), "{report}");
    assert!(hub.log().contains("subscribers differ from the hubs' list"));
    let sql = std::fs::read_to_string(folder.path().join("forged/forum-178.sql"))?;
    assert!(sql.contains("roses"), "{sql}");
    assert!(sql.replace(' ', "").contains(&format!("178,{user},'inactive'")), "{sql}");
    Ok(())
}
