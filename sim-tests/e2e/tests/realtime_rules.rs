//! Socket.IO on a standalone server: it is announced, keeps to the rate limit, and closes with the switch to sites-only.

use anyhow::{Context, Result};
use loop_sim_tests::{
    client::client,
    installation::{Installation, PATIENCE},
};
use reqwest::Response;
use serde_json::json;

async fn handshake(hub: &Installation, address: &str) -> Result<Response> {
    let url = format!("{}/socket.io/?EIO=4&transport=polling", hub.url);
    Ok(client(PATIENCE).get(url).header("x-forwarded-for", address).send().await?)
}

async fn status(hub: &Installation) -> Result<u16> {
    Ok(handshake(hub, "198.51.100.1").await?.status().as_u16())
}

/// Connects from an address, and sends a message to itself. Returns whether it arrives, or else is refused as too fast.
async fn note_arrives(hub: &Installation, address: &str) -> Result<bool> {
    let opened = handshake(hub, address).await?.error_for_status()?;
    let url = opened.url().to_string();
    let url = format!("{url}&sid={}", opened.text().await?.split('"').nth(3).context("no session")?);
    let (identify, note) = (json!(["identify", address]), json!(["im", {"from": address, "to": address}]));
    client(PATIENCE).post(&url).body(format!("40\u{1e}42{identify}\u{1e}42{note}")).send().await?;
    loop {
        let heard = client(PATIENCE).get(&url).send().await?.error_for_status()?.text().await?;
        if heard.contains("\"im\"") || heard.contains("too_fast") {
            return Ok(heard.contains("\"im\""));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn socket_io_keeps_to_the_operators_policy_and_rate_limit() -> Result<()> {
    let mut hub = Installation::hub()?.without("--address-messages-per-min 0");
    // `--storm` implies the open mode, and gives way to the policy.
    hub.start("--standalone --storm --address-messages-per-min 1")?;
    hub.ready().await;
    assert!(hub.log().contains("Socket.IO  open to anybody"), "{}", hub.log());
    assert!(!hub.run("--print-config").await?.out.contains("realtime ="), "a default is no choice");
    assert!(note_arrives(&hub, "198.51.100.9").await?);
    assert!(!note_arrives(&hub, "198.51.100.9").await?, "a new connection has no new budget");
    assert!(note_arrives(&hub, "198.51.100.10").await?);

    assert_eq!(hub.done("site policy --sites-only true").await?["closes_realtime"], true);
    assert_eq!(status(&hub).await?, 403);
    hub.done("site policy --sites-only false").await?;
    assert_eq!(status(&hub).await?, 200);

    hub.done("site policy --sites-only true").await?;
    hub.kill().await?;
    assert!(hub.starts().await? && hub.log().contains("Socket.IO  closed"), "{}", hub.log());
    assert_eq!(status(&hub).await?, 403);

    hub.kill().await?;
    hub.start("--realtime true")?;
    hub.ready().await;
    assert!(note_arrives(&hub, "198.51.100.9").await?);
    assert!(hub.run("--print-config").await?.out.contains("realtime = true"));
    Ok(())
}
