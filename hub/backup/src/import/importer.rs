//! Sends the pieces of an import. Small forums go in batches, so that they share the hubs' rounds and the syncs of the progress file.
//!
//! Hubs refuse to open a forum that has messages. So the ids of a batch are on disk before its first row is sent, and an
//! interrupted import knows which of those forums are its own.

use std::iter::Peekable;

use bytes::Bytes;
use futures::future::try_join_all;
use loop_admin::AdminError;
use loop_proto::v1::{self, import_part::Kind as Part};
use prost::Message;

use super::{
    place::Place,
    report::{ImportReport, REMARKS_MAX},
    state::{State, add_difference},
};
use crate::progress::Counter;

/// So many commands fill a round of Raft.
const BATCH_FORUMS: usize = 32;
/// A larger batch would make visitors wait behind it.
const BATCH_BYTES: usize = 512 << 10;

/// One run of an import.
pub struct Importer<S> {
    /// Hands a piece and a state to the hubs.
    pub send: S,
    pub place: Place,
    /// Forums of one batch get their ids in any order.
    pub uses_batches: bool,
    pub report: ImportReport,
}

/// A forum of a batch.
struct Forum {
    key: Bytes,
    /// The piece that opens it.
    opening: Bytes,
    /// The pieces after that. The last forum of a batch may have more in the file.
    rest: Vec<Bytes>,
    state: State,
    replies: Vec<v1::ImportReply>,
}

impl<S, F> Importer<S>
where
    S: Fn(Bytes, Bytes) -> F,
    F: Future<Output = Result<v1::ImportReply, AdminError>>,
{
    /// Sends the `pieces`, which are those behind its place in the file.
    pub async fn run(
        mut self,
        pieces: impl Iterator<Item = Result<Bytes, AdminError>>,
        done: Counter,
    ) -> Result<ImportReport, AdminError> {
        let mut pieces = pieces.peekable();
        // The state lists all refused forums. Consecutive batches start from the same one, so that their requests do not grow.
        let mut start = State::of(self.place.state.clone())?;
        loop {
            let before = self.place.parts;
            // A migration keeps the forums' ids, which hubs give out in the order of opening.
            let may_batch = self.uses_batches && !start.read.is_migration;
            let batch = if may_batch { next_batch(&mut pieces) } else { Vec::new() };
            if batch.is_empty() {
                let Some(piece) = pieces.next() else { return Ok(self.report) };
                self.send_piece(piece?).await?;
                start = State::of(self.place.state.clone())?;
            } else {
                self.send_batch(batch, &start).await?;
            }
            done.add(self.place.parts - before);
        }
    }

    async fn send_piece(&mut self, piece: Bytes) -> Result<(), AdminError> {
        let reply = (self.send)(piece, self.place.state.clone()).await?;
        self.place.parts += 1;
        self.place.state = reply.state.clone();
        self.note(reply.totals.unwrap_or_default(), reply);
        self.save()
    }

    async fn send_batch(&mut self, mut batch: Vec<Forum>, start: &State) -> Result<(), AdminError> {
        self.place.opened.resize(batch.len(), 0);
        let forums = batch.iter_mut().zip(&self.place.opened);
        let opening: Vec<_> = forums.map(|(forum, former_id)| self.open(forum, start, *former_id)).collect();
        self.place.opened = try_join_all(opening).await?;
        self.save()?;

        let filling: Vec<_> = batch.iter_mut().map(|forum| self.fill(forum)).collect();
        try_join_all(filling).await?;

        let before = State::of(self.place.state.clone())?;
        let known = start.read.refused.len();
        let mut totals = before.totals();
        let mut refused: Vec<_> = before.read.refused.into_iter().skip(known).collect();
        let known_joined = start.read.joined.len();
        let mut joined: Vec<_> = before.read.joined.into_iter().skip(known_joined).collect();
        let mut last_id = 0;
        for forum in batch {
            add_difference(&mut totals, &start.totals(), &forum.state.totals());
            last_id = forum.state.read.forum_id;
            refused.extend(forum.state.read.refused.into_iter().skip(known));
            joined.extend(forum.state.read.joined.into_iter().skip(known_joined));
            self.place.parts += 1 + forum.rest.len() as u64;
            for reply in forum.replies {
                self.note(totals, reply);
            }
        }
        let change = v1::ImportState { totals: Some(totals), refused, joined, ..Default::default() };
        self.place.state = start.with(&change)?.in_forum(last_id)?.bytes;
        self.place.opened.clear();
        self.save()
    }

    /// Opens a forum, and returns its id. `former_id` is the id that an interrupted run has got for it, or 0.
    async fn open(&self, forum: &mut Forum, start: &State, former_id: u32) -> Result<u32, AdminError> {
        // The hubs are asked even if there is a former id, because they close a forum that stays empty.
        let mut reply = (self.send)(forum.opening.clone(), start.bytes.clone()).await?;
        forum.state = State::of(reply.state.clone())?;

        let is_refused = forum.state.read.forum_id == 0;
        if is_refused && former_id != 0 {
            let mut totals = start.totals();
            totals.forums += 1;
            let change = v1::ImportState { forum_id: former_id, totals: Some(totals), ..Default::default() };
            forum.state = start.with(&change)?;
            reply.left_out.clear();
        }
        forum.replies.push(reply);
        Ok(forum.state.read.forum_id)
    }

    async fn fill(&self, forum: &mut Forum) -> Result<(), AdminError> {
        for piece in &forum.rest {
            let reply = (self.send)(piece.clone(), forum.state.bytes.clone()).await?;
            forum.state = State::of(reply.state.clone())?;
            forum.replies.push(reply);
        }
        Ok(())
    }

    fn note(&mut self, totals: v1::ImportTotals, reply: v1::ImportReply) {
        self.report.add(totals, reply.left_out, REMARKS_MAX);
        self.report.add_forum(reply.forum, REMARKS_MAX);
    }

    fn save(&self) -> Result<(), AdminError> {
        let path = self.place.path.display();
        self.place.save().map_err(|error| AdminError::Usage(format!("cannot write {path}: {error}")))
    }
}

/// Takes the next forums. There are none if the next piece opens no forum.
fn next_batch(pieces: &mut Peekable<impl Iterator<Item = Result<Bytes, AdminError>>>) -> Vec<Forum> {
    let mut batch: Vec<Forum> = Vec::new();
    let mut bytes = 0;
    while bytes < BATCH_BYTES
        && let Some(Ok(piece)) = pieces.peek()
        && let Ok(v1::ImportPart { kind: Some(kind) }) = v1::ImportPart::decode(piece.clone())
    {
        if let Part::Forum(v1::ImportForum { key, .. })
        | Part::MovedForum(v1::MovedForum { forum: Some(v1::ImportForum { key, .. }), .. }) = kind
        {
            // A dump may have two forums of one name. The second would replace the first while that is empty.
            if batch.len() == BATCH_FORUMS || batch.iter().any(|forum| forum.key == key) {
                break;
            }
            let opening = piece.clone();
            batch.push(Forum {
                key,
                opening,
                rest: Vec::new(),
                state: State::default(),
                replies: Vec::new(),
            });
        } else if let Some(forum) = batch.last_mut().filter(|forum| concerns_only(&kind, &forum.key)) {
            forum.rest.push(piece.clone());
        } else {
            break;
        }
        bytes += piece.len();
        pieces.next();
    }
    batch
}

/// Returns whether a piece concerns only the current forum, which has this key.
fn concerns_only(piece: &Part, key: &Bytes) -> bool {
    match piece {
        Part::Rows(rows) => rows.forum_key == *key,
        Part::MovedMessages(messages) => messages.forum_key == *key,
        Part::Sites(sites) => sites.entries.iter().all(|entry| entry.scope == *key),
        Part::Owner(_) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests;
