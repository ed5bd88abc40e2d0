//! How long a large standalone server takes to be backed up, and to be restored on another one.

use std::{fs::File, io::BufWriter, path::Path, time::Instant};

use anyhow::{Result, anyhow, ensure};
use clap::Parser;
use loop_atomjump::import;
use loop_proto::{
    ids::ForumKey,
    import_file::ImportWriter,
    v1::{self, fact::Kind as Row, import_part::Kind as Part},
};
use loop_sim_tests::installation::Installation;

const FIRST_MESSAGE: u32 = 2867;
const FIRST_USER: u32 = 414;
const MESSAGES_PER_USER: u32 = 10;
const SMALL_FORUM_MESSAGES: u32 = 250;
const ROWS_PER_PIECE: usize = 100;

/// Fills a standalone server by an import, with half of the messages in one forum. Then backs it up, and restores that twice.
#[derive(Parser)]
struct Args {
    /// How many messages.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1000..=4_000_000))]
    messages: u32,
}

fn message(number: u32) -> Result<Row> {
    let user = FIRST_USER + number / MESSAGES_PER_USER;
    let row = v1::MessageStored {
        id: FIRST_MESSAGE + number,
        text: format!("Name{user}: an ordinary line of chat about w{number}, neither long nor short"),
        // This is not harmless, so it is replaced by the markup of a real message.
        html: "<script>".to_owned(),
        shouted_at_s: 1_700_000_000 + u64::from(number),
        active: true,
        status: v1::MessageStatus::Final.into(),
        author_address: "192.101.57.107".to_owned(),
        author_id: Some(user),
        author_name: format!("Name{user}"),
        ..Default::default()
    };
    import::message(row).map(Row::MessageStored).map_err(|why| anyhow!(why))
}

fn write_import(file: &Path, messages: u32) -> Result<()> {
    let mut out = ImportWriter::new(BufWriter::new(File::create(file)?))?;
    let mut write = |kind| out.part(&v1::ImportPart { kind: Some(kind) });
    let rows = |key: &[u8], rows: Vec<Row>| {
        let rows = rows.into_iter().map(|row| v1::Fact { kind: Some(row) }).collect();
        Part::Rows(v1::ImportRows { forum_key: key.to_vec().into(), rows })
    };
    let (message_last, user_last) = (FIRST_MESSAGE + messages - 1, FIRST_USER + messages / MESSAGES_PER_USER);
    write(Part::Head(v1::ImportHead {
        message_first: FIRST_MESSAGE,
        message_last,
        user_first: FIRST_USER,
        user_last,
    }))?;
    for users in Vec::from_iter(FIRST_USER..=user_last).chunks(ROWS_PER_PIECE) {
        let user = |id: &u32| Row::UserStored(v1::UserStored { id: *id, ..Default::default() });
        write(rows(&[], users.iter().map(user).collect()))?;
    }
    let numbers = Vec::from_iter(0..messages);
    let (large, small) = numbers.split_at(numbers.len() / 2);
    for numbers in std::iter::once(large).chain(small.chunks(SMALL_FORUM_MESSAGES as usize)) {
        let key = ForumKey::of_name(numbers[0].to_string().as_bytes()).0;
        let row = v1::ForumStored { access: v1::ForumAccess::Public.into(), ..Default::default() };
        write(Part::Forum(v1::ImportForum { key: key.to_vec().into(), row: Some(row) }))?;
        for piece in numbers.chunks(ROWS_PER_PIECE) {
            write(rows(&key, piece.iter().copied().map(message).collect::<Result<_>>()?))?;
        }
    }
    out.end()?;
    Ok(())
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
    write_import(&file, messages)?;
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
