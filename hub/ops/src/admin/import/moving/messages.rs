//! Makes messages that an earlier run has brought follow the old server's changes and deletions.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound::{Excluded, Unbounded},
};

use loop_atomjump::import::{self, Renumbering};
use loop_hub_fleet::integrity::{CheckError, Checker};
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    v1::{self, command::Body, fact::Kind as Row},
};
use tonic::Status;

use super::super::{
    super::{changes::fresh, checks::if_readable},
    piece::{Import, LeftOut},
    rows::into_message,
};

const NO_PEER: &str = "no intact copy of the forum can be reached, so nobody can tell whether they were edited here. Start a peer \
                       that holds it, and run the move again";

type Messages = BTreeMap<u32, v1::MessageStored>;

impl Import<'_> {
    pub async fn moved_messages(&mut self, part: v1::MovedMessages) -> Result<LeftOut, Status> {
        let Some(forum) = ForumId::new(self.state.forum_id) else { return Ok(None) };
        fresh(self.cx).await?;
        let erased = self.erased();
        let ranges = self.ranges(&erased);
        let message_ids: Vec<u32> =
            part.deleted.iter().filter_map(|id| Renumbering::new(&ranges).message(*id)).collect();
        if !message_ids.is_empty() {
            let removal = v1::RemoveMessages { forum_id: forum.get(), message_ids, expired_before_s: 0 };
            self.propose(Body::RemoveMessages(removal), Some(forum)).await?;
        }

        let mut rows: Vec<_> = part.changed.into_iter().map(as_fact).collect();
        rows.retain_mut(|row| !erased.leaves_out(ForumKey::from_bytes(&part.forum_key), row));
        let theirs: Vec<_> =
            self.renumbered(&erased, Some(forum), rows)?.into_iter().filter_map(into_message).collect();
        if theirs.is_empty() {
            return Ok(None);
        }
        let Some(ours) = self.messages_here(forum, &theirs.iter().map(|row| row.id).collect()).await? else {
            self.state.refused.push(part.forum_key);
            return Ok(self.leave_out(forum, theirs.len(), NO_PEER));
        };

        let due = theirs.into_iter().filter_map(|row| match ours.get(&row.id) {
            Some(here) => import::update(here, row),
            None => part.adds_missing.then_some(row),
        });
        let due: Vec<_> = due.collect();
        self.totals().messages += due.iter().filter(|row| !ours.contains_key(&row.id)).count() as u64;
        self.append(Some(forum), due.into_iter().map(as_fact).collect()).await.map(|()| None)
    }

    /// Returns the messages with these ids that a forum has, or `None` if no intact copy can be read.
    async fn messages_here(&self, forum: ForumId, ids: &BTreeSet<u32>) -> Result<Option<Messages>, Status> {
        let serving: Vec<PeerId> = self
            .cx
            .log
            .read(|state| state.forum(forum).map(|here| here.serving().collect()))
            .unwrap_or_default();
        let mut checker = Checker::new(&self.cx.log, &self.cx.mesh, forum);
        for peer in serving {
            if let Some(found) = if_readable(read(&mut checker, peer, ids).await)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}

async fn read(checker: &mut Checker<'_>, peer: PeerId, ids: &BTreeSet<u32>) -> Result<Messages, CheckError> {
    let mut found = Messages::new();
    let mut through = 0;
    while let Some(next) = ids.range((Excluded(through), Unbounded)).next() {
        let (rows, last) = checker.intact_page(peer, next - 1).await?;
        found.extend(rows.into_iter().filter(|row| ids.contains(&row.id)).map(|row| (row.id, row)));
        through = last;
    }
    Ok(found)
}

const fn as_fact(row: v1::MessageStored) -> v1::Fact {
    v1::Fact { kind: Some(Row::MessageStored(row)) }
}
