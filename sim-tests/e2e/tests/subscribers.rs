//! A forum's subscribers get their mail, also if the forum's peers are offline when it is due.

use anyhow::{Result, ensure};
use loop_sim_tests::{
    expect::eventually,
    installation::{Installation, PATIENCE},
    site::Person,
};
use serde_json::json;

use crate::sink::Sink;

#[tokio::test(flavor = "multi_thread")]
async fn a_subscribers_mail_waits_until_the_forum_can_be_loaded() -> Result<()> {
    let sink = Sink::start().await?;
    let mut hub = Installation::hub()?;
    hub.start(&format!("--standalone --anchor false --public-url {} {}", hub.url, sink.mail_flags()))?;
    eventually("invitations", PATIENCE, || hub.done("invite list")).await;
    let mut peer = hub.add_volunteer("vera").await?;
    hub.ready().await;

    // Subscribers are mailed only about the first public message after a pause, so a private one creates the forum.
    let ann = sink.confirmed(&hub, "Ann", 1).await?;
    let user = ann.user().await?;
    let note = json!({"forum": "garden", "text": "a note", "to": user});
    eventually("the peer's arrival", PATIENCE, || ann.call("POST messages", &note)).await;
    ann.get("confirm.php", &[("sub", "garden"), ("uid", &user.to_string())]).await?;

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
