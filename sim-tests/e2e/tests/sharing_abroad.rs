//! Sharing between browsers on a site's own pages, and the hub's STUN. `make homes` tries both through NATs.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use loop_local::free_ports;
use loop_sim_tests::{
    client::client,
    expect::eventually,
    images::{photo, upload},
    installation::{Installation, PATIENCE},
    site::Person,
    system::binary,
};
use serde_json::json;
use tokio::{net::UdpSocket, process::Command, time::timeout};

use crate::access::create_club;

const SHOP: &str = "https://shop.example";

/// The status with which the hub answers a WebSocket of a page.
async fn knock(hub: &str, query: &str, origin: &str, cookie: &str) -> Result<u16> {
    let request = client(PATIENCE).get(format!("{hub}/assist?{query}")).header("origin", origin);
    let request = request.header("cookie", format!("PHPSESSID={cookie}")).header("connection", "upgrade");
    let request = request.header("upgrade", "websocket").header("sec-websocket-version", "13");
    Ok(request.header("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==").send().await?.status().as_u16())
}

async fn only_listed_origins_take_part(owner: &Person, forum: &str) -> Result<()> {
    let hub = &owner.hub;
    let open = format!("{}/chat", owner.create_site(json!({})).await?);
    let club = format!("{}/chat", owner.create_site(json!({"origins": ["https://*.club.example"]})).await?);
    let picture = photo(80, 60)?;
    let url = eventually("uploaded", PATIENCE, || upload(hub, &owner.session, &picture)).await;
    for forum in [forum, &open, &club, "siteless"] {
        owner.write(forum, &url).await?;
    }
    for (forum, origin, status) in [
        (forum, SHOP, 101),
        (&club, "https://www.club.example", 101),
        (&club, SHOP, 403),
        (forum, "http://shop.example", 403),
        (forum, "null", 403),
        (&open, SHOP, 403),
        ("siteless", SHOP, 403),
    ] {
        assert_eq!(knock(hub, &format!("passcode={forum}"), origin, "").await?, status, "{forum} {origin}");
    }

    for url in [format!("{hub}/assist/names?paths=/a.jpg"), url] {
        for (origin, is_allowed) in
            [(SHOP, true), ("https://a.club.example", true), ("https://other.example", false)]
        {
            let answer =
                client(PATIENCE).get(&url).header("origin", origin).send().await?.error_for_status()?;
            let allowed = answer.headers().get("access-control-allow-origin");
            assert_eq!(
                allowed.map(|value| value.as_bytes()),
                is_allowed.then_some(origin.as_bytes()),
                "{url}"
            );
            assert!(answer.headers().get_all("vary").iter().any(|name| name == "origin"), "{url}");
        }
    }

    let (site, _) = create_club(owner).await?;
    owner.act(&site, "", json!({"configure": {"name": "Club", "origins": [SHOP]}})).await?;
    let picture = photo(90, 60)?;
    let url = eventually("uploaded", PATIENCE, || upload(hub, &owner.session, &picture)).await;
    owner.write(&format!("{site}/chat"), &url).await?;
    let private = client(PATIENCE).get(url).header("origin", SHOP).send().await?.error_for_status()?;
    assert_eq!(private.headers().get("access-control-allow-origin"), None);

    // The browser adds the hub's cookies to a WebSocket of any page.
    let query = format!("passcode={site}/chat");
    assert_eq!(knock(hub, &query, hub, &owner.session).await?, 101);
    assert_eq!(knock(hub, &query, SHOP, &owner.session).await?, 403);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hub_answers_stun_and_lets_the_pages_of_a_site_share() -> Result<()> {
    let (mut hub, port) = (Installation::hub()?, free_ports(1, &[])?[0]);
    hub.start(&format!("--standalone --assist true --assist-ice-servers self:127.0.0.1:{port}"))?;
    hub.ready().await;
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    socket.send_to(b"\0\x01\0\0\x21\x12\xa4\x42transaction!", ("127.0.0.1", port)).await?;
    let mut answer = [0; 64];
    let length = timeout(PATIENCE, socket.recv(&mut answer)).await??;
    let seen_port = u16::from_be_bytes([answer[26], answer[27]]) ^ 0x2112;
    assert_eq!((length, seen_port), (32, socket.local_addr()?.port()));
    let doctor = hub.run("doctor").await?.out;
    assert!(doctor.contains("sharing between browsers: it cannot leave a local network"), "{doctor}");

    let owner = Person::with_account(&hub.url, "Olga", 1).await?;
    let forum = format!("{}/chat", owner.create_site(json!({"origins": [SHOP]})).await?);
    only_listed_origins_take_part(&owner, &forum).await?;
    let savings = |session: &str| {
        client(PATIENCE)
            .get(format!("{}/assist/savings?passcode={forum}", hub.url))
            .header("loop-session", session)
            .send()
    };
    assert_eq!(savings(&owner.session).await?.text().await?, "{}", "nobody has reported");
    assert_eq!(savings(&Person::with_account(&hub.url, "Eve", 2).await?.session).await?.status(), 403);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_share_by_script_and_by_bundle_can_refuse_and_keep_nothing_erased() -> Result<()> {
    let story = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/browser/abroad.mjs");
    let (hub, ports) = (binary("loop-hub"), free_ports(4, &[])?);
    let mut node = Command::new("node");
    node.arg(story).arg(hub.parent().context("no folder")?).args(ports.iter().map(u16::to_string));
    let told = node.kill_on_drop(true).output().await?;
    ensure!(told.status.success(), "{}", String::from_utf8_lossy(&told.stderr));
    Ok(())
}
