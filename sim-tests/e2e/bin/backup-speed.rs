//! How long a large standalone server takes to be backed up, and to be restored on another one.

use std::time::Instant;

use anyhow::{Result, ensure};
use clap::Parser;
use loop_sim_tests::{history::write_import, installation::Installation};

const SMALL_FORUM_MESSAGES: u32 = 250;

/// Fills a standalone server by an import, with half of the messages in one forum. Then backs it up, and restores that twice.
#[derive(Parser)]
struct Args {
    /// How many messages.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1000..=4_000_000))]
    messages: u32,
}

async fn timed(hub: &Installation, what: &str, line: &str) -> Result<serde_json::Value> {
    let begun = Instant::now();
    let said = hub.done(line).await?;
    println!("{what} in {:.1?}", begun.elapsed());
    Ok(said)
}

#[tokio::main]
async fn main() -> Result<()> {
    let (Args { messages }, folder) = (Args::parse(), tempfile::tempdir()?);
    let (file, backup) = (folder.path().join("old.loop"), folder.path().join("backup"));
    let small = messages / 2 / SMALL_FORUM_MESSAGES;
    let mut forums = vec![messages - small * SMALL_FORUM_MESSAGES];
    forums.resize(1 + small as usize, SMALL_FORUM_MESSAGES);
    write_import(&file, &forums)?;
    let old = Installation::standalone().await?;
    timed(&old, "imported", &format!("import {}", file.display())).await?;
    // It ends once the anchor has written all rows.
    old.done("check").await?;
    let kept = timed(&old, "backed up", &format!("backup {}", backup.display())).await?;
    ensure!(kept["verified"] == true, "the backup is not verified");
    drop(old);
    let (new, restore) = (Installation::standalone().await?, format!("restore {}", backup.display()));
    let restored = timed(&new, "restored", &restore).await?;
    ensure!(restored["imported"]["messages"] == messages, "{restored:#}");
    let again = timed(&new, "found complete by a second restore", &restore).await?;
    ensure!(again["imported"].is_null(), "{again:#}");
    Ok(())
}
