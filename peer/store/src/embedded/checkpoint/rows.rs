//! The rows of a checkpoint, for a hub that checks them on their way into a backup, and for a restore.

use std::io::{self, Read};

use loop_proto::v1::fact::Kind;

use super::{
    lexer::Stop,
    reader::{Content, Reader},
};
use crate::embedded::store::Change;

/// The rows that a forum's digest covers, in the order of its checkpoint. Callers must stop at the first error.
pub fn read_checkpoint<'a>(bytes: impl Read + 'a, forum: u32) -> impl Iterator<Item = io::Result<Kind>> + 'a {
    rows(Box::new(bytes), Content::Forum(Some(forum))).filter(|row| !matches!(row, Ok(Kind::UserStored(_))))
}

/// The same with the forum's users, of whichever forum the checkpoint is.
pub fn read_checkpoint_with_users<'a>(bytes: impl Read + 'a) -> impl Iterator<Item = io::Result<Kind>> + 'a {
    rows(Box::new(bytes), Content::Forum(None))
}

/// The users in a checkpoint of the directory.
pub fn read_directory<'a>(bytes: impl Read + 'a) -> impl Iterator<Item = io::Result<Kind>> + 'a {
    rows(Box::new(bytes), Content::Directory)
}

/// Not generic, so that the parser is compiled with this crate's optimisation: its callers' crates have less.
fn rows<'a>(bytes: Box<dyn Read + 'a>, content: Content) -> Box<dyn Iterator<Item = io::Result<Kind>> + 'a> {
    let mut reader = Reader::new(bytes, content);
    Box::new(std::iter::from_fn(move || reader.next_row().transpose()).filter_map(|row| match row {
        Ok(Change::Forum(row)) => Some(Ok(Kind::ForumStored(row))),
        Ok(Change::Subscription(row)) => Some(Ok(Kind::SubscriptionStored(row))),
        Ok(Change::Message(row)) => Some(Ok(Kind::MessageStored(row))),
        Ok(Change::User(row) | Change::NewUser(row)) => Some(Ok(Kind::UserStored(row))),
        Ok(_) => None,
        Err(Stop::Io(error)) => Some(Err(error)),
        Err(Stop::Refused { line, reason }) => Some(Err(io::Error::other(format!("line {line}: {reason}")))),
    }))
}
