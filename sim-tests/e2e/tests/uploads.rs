//! Pictures on real processes: sent through one hub, seen through every other one, and kept where a message names them.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use image::ImageFormat;
use loop_local::Who;
use loop_sim_tests::{
    client::{Commit, Visitor, client},
    expect::{ensure as must, eventually, unique},
    images::{photo, upload},
    system::System,
};

/// How long hubs may take to agree that all of them know pictures, or peers to find another hub.
pub const SOON: Duration = Duration::from_secs(20);
/// How large the JPEG is that a hub shows there.
async fn seen(hub: &str, path: &str) -> Result<(u32, u32), String> {
    let answer = client(SOON).get(format!("{hub}{path}")).send().await.map_err(|error| error.to_string())?;
    let status = answer.status();
    let bytes = answer.bytes().await.map_err(|error| error.to_string())?;
    let picture = image::load_from_memory_with_format(&bytes, ImageFormat::Jpeg);
    picture.map(|picture| (picture.width(), picture.height())).map_err(|error| format!("{status}: {error}"))
}

/// How many pictures no message names, as a hub tells operators once a second.
async fn unnamed(system: &System, hub: usize) -> Result<String, String> {
    let metrics = client(SOON).get(format!("{}/metrics", system.ops(hub))).send().await;
    let metrics = metrics.map_err(|error| error.to_string())?.text().await;
    let metrics = metrics.map_err(|error| error.to_string())?;
    let value = metrics.lines().find_map(|line| line.strip_prefix("loop_held{what=\"uploads_unnamed\"} "));
    value.map(str::to_owned).ok_or_else(|| "not measured yet".to_owned())
}

/// The first hub is lost.
pub async fn a_picture_outlives_its_hub(system: &mut System) -> Result<()> {
    let (hub, forum) = (system.hub(0), unique("ajps_"));
    let ann = Visitor::arrive(&hub, &forum).await?;
    let file = photo(1600, 900)?;

    let address = eventually("uploaded", SOON, || upload(&hub, ann.session(), &file)).await;
    let told = upload(&hub, ann.session(), b"<svg/>").await.err().context("an SVG is refused")?;
    ensure!(told.contains("send a JPEG, PNG, GIF or WebP file"), "{told}");
    let path = address.strip_prefix(&hub).context("an address of the hub that was asked")?;
    let large = path.replace(".jpg", "_HI.jpg");
    for at in 0..3 {
        let hub = system.hub(at);
        assert_eq!(eventually("seen", SOON, || seen(&hub, path)).await, (800, 450));
        assert_eq!(eventually("seen", SOON, || seen(&hub, &large)).await, (1280, 720));
    }

    eventually("counted", SOON, || async {
        let number = unnamed(system, 1).await?;
        must(number == "1", || number)
    })
    .await;
    ann.commit(&hub, &Commit::new(1, &address)).await?;
    let messages = ann.messages(&system.hub(1), 25).await?;
    ensure!(messages[0].1.contains(&format!("<img src=\"{address}\"")), "{messages:?}");
    eventually("kept", SOON, || async {
        let number = unnamed(system, 1).await?;
        must(number == "0", || number)
    })
    .await;

    system.cluster.kill(Who::Hub(0)).await?;
    for at in 1..3 {
        let hub = system.hub(at);
        assert_eq!(eventually("seen", SOON, || seen(&hub, path)).await, (800, 450));
        assert_eq!(eventually("seen", SOON, || seen(&hub, &large)).await, (1280, 720));
    }

    // She deletes the message, and nobody sees the picture any more.
    let (hub, message) = (system.hub(1), messages[0].0);
    eventually("deleted", SOON, || ann.hide(&hub, message, false)).await;
    for at in 1..3 {
        let hub = system.hub(at);
        for path in [path, &large] {
            eventually("gone", SOON, || async {
                match seen(&hub, path).await {
                    Err(told) => must(told.starts_with("200"), || told),
                    Ok(size) => Err(format!("still there: {size:?}")),
                }
            })
            .await;
        }
    }
    Ok(())
}
