//! Many images through a real server: the first is still shown, also after a backup was restored elsewhere.

use std::time::Instant;

use anyhow::{Result, ensure};
use clap::Parser;
use futures::future::try_join_all;
use loop_sim_tests::{
    client::Visitor,
    images::{fetch, share},
    installation::Installation,
    resources::resident_bytes,
};

/// Each has a forum. A hub takes four uploads at once.
const PEOPLE: u32 = 3;

/// Shares images in messages on a standalone server, backs it up twice, and restores it on another one.
#[derive(Parser)]
struct Args {
    /// How many images.
    #[arg(long, default_value_t = 25_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    images: u32,
}

#[tokio::main]
async fn main() -> Result<()> {
    let Args { images } = Args::parse();
    let hub = Installation::standalone().await?;
    hub.done("bounds set user-images=1000000").await?;
    let resident = || resident_bytes(hub.pid().unwrap_or(0));
    let first = share(&hub.url, &Visitor::arrive(&hub.url, "ajps_first").await?, 0).await?;
    let shown = fetch(&hub.url, &first).await?;
    let (before, begun) = (resident()?, Instant::now());
    try_join_all((1..=PEOPLE).map(async |person| {
        let visitor = Visitor::arrive(&hub.url, &format!("ajps_{person}")).await?;
        for number in (person..images).step_by(PEOPLE as usize) {
            share(&hub.url, &visitor, number).await?;
        }
        anyhow::Ok(())
    }))
    .await?;
    let each = resident()?.saturating_sub(before) / u64::from(images);
    println!(
        "{images} images in {:.0?}; {each} bytes of memory for each, with its message and the anchor",
        begun.elapsed()
    );
    ensure!(fetch(&hub.url, &first).await? == shown, "the first image has changed");

    let folder = tempfile::tempdir()?;
    let backups = folder.path().display();
    for name in ["full", "incremental"] {
        let begun = Instant::now();
        let kept = hub.done(&format!("backup {backups}/{name}")).await?;
        println!("{name} backup in {:.0?}: {}", begun.elapsed(), kept["files"]);
        ensure!(kept["files"]["images"] == images, "images are missing");
    }
    let (other, begun) = (Installation::standalone().await?, Instant::now());
    let restored = other.done(&format!("restore --drill {backups}/incremental")).await?;
    println!("restored and compared in {:.0?}: {}", begun.elapsed(), restored["compared"]);
    ensure!(fetch(&other.url, &first).await? == shown, "the first image is not restored");
    Ok(())
}
