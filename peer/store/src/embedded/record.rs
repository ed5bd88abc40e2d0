//! A committed record, decoded: which of its facts belong to its stream, and which rows they become.

use bytes::Bytes;
use loop_atomjump::message_of;
use loop_proto::{
    ids::{ForumId, TaskId},
    v1,
};

use super::store::{Change, Touched, changes_of, note_for, read_facts};
use crate::{AppliedRecord, BackendError};

/// Where the rows of a record go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposition {
    /// Among the others.
    Apply,
    /// Aside, for the forum's open invitation.
    Stage,
    /// Nowhere: the installed checkpoint has them.
    Skip,
}

/// A committed record, decoded.
pub struct Decoded {
    /// Its id.
    pub id: u64,
    /// Whose stream it is on; `None`: the directory's.
    pub forum: Option<u32>,
    /// The task it closes.
    pub closes: Option<u64>,
    /// Its facts, apart from those that do not belong to its stream.
    pub facts: Vec<v1::Fact>,
    /// The facts as they came.
    pub encoded: Bytes,
}

impl Decoded {
    /// Decodes; fails for what is no list of facts.
    pub fn of(record: AppliedRecord) -> Result<Self, BackendError> {
        let id = record.id.get();
        let forum = record.forum.map(ForumId::get);
        let facts = facts(id, forum, &record.facts)?;
        let closes = record.closes.map(TaskId::get);
        Ok(Self { id, forum, closes, facts, encoded: record.facts })
    }

    /// What it changes on disk. The earlier forms of messages may take `undo_room` bytes there.
    pub fn changes(&self, disposition: Disposition, undo_room: u64) -> Vec<Change> {
        match (disposition, self.forum) {
            (Disposition::Apply, _) | (Disposition::Stage, None) => {
                let mut changes = changes_of(&self.facts);
                changes.splice(..0, self.facts.iter().filter_map(|fact| note_for(self.id, fact)));
                let ids: Vec<_> = self.facts.iter().filter_map(message_of).collect();
                if let Some(forum) = self.forum.filter(|_| !ids.is_empty()) {
                    let touched = Touched { record: self.id, forum, ids, room: undo_room };
                    changes.insert(0, Change::KeepEarlier(touched));
                }
                changes
            }
            (Disposition::Stage, Some(forum)) => vec![Change::Staged {
                forum,
                record: self.id,
                facts: self.encoded.clone(),
                rows: changes_of(&self.facts),
            }],
            (Disposition::Skip, _) => Vec::new(),
        }
    }
}

/// The rows of an encoded list of facts of a forum's stream.
pub fn staged_changes(record: u64, forum: u32, encoded: &Bytes) -> Result<Vec<Change>, BackendError> {
    Ok(changes_of(&facts(record, Some(forum), encoded)?))
}

fn facts(record: u64, stream: Option<u32>, encoded: &Bytes) -> Result<Vec<v1::Fact>, BackendError> {
    read_facts(record, stream, encoded).map_err(|error| {
        BackendError::Fatal(format!("the facts of record t{record} cannot be read: {error}"))
    })
}
