//! A long history of chat as a file for `hubctl import`, which fills a server much faster than visitors do.

use std::{fs::File, io::BufWriter, path::Path};

use anyhow::{Result, anyhow};
use loop_atomjump::import;
use loop_proto::{
    ids::ForumKey,
    import_file::ImportWriter,
    v1::{self, fact::Kind as Row, import_part::Kind as Part},
};

const FIRST_MESSAGE: u32 = 2867;
const FIRST_USER: u32 = 414;
const MESSAGES_PER_USER: u32 = 10;
const ROWS_PER_PIECE: usize = 100;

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

/// Writes the file. The forums `ajps_0`, `ajps_1`, … get so many messages each.
pub fn write_import(file: &Path, forums: &[u32]) -> Result<()> {
    let messages: u32 = forums.iter().sum();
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
    let mut next = 0..messages;
    for (forum, size) in forums.iter().enumerate() {
        let numbers = Vec::from_iter(next.by_ref().take(*size as usize));
        let key = ForumKey::of_name(format!("ajps_{forum}").as_bytes()).0;
        let row = v1::ForumStored { access: v1::ForumAccess::Public.into(), ..Default::default() };
        write(Part::Forum(v1::ImportForum { key: key.to_vec().into(), row: Some(row) }))?;
        for piece in numbers.chunks(ROWS_PER_PIECE) {
            write(rows(&key, piece.iter().copied().map(message).collect::<Result<_>>()?))?;
        }
    }
    out.end()?;
    Ok(())
}
