//! Reads peers' copies of one forum page by page, and puts right rows into the log where a copy has wrong ones.
//!
//! No source is believed: a row is taken only if it has the message's fingerprint, which the log checks once more. The only
//! exception is a change that a recovery has lost, which `lost_changes.rs` decides about.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{
        Bound::{Excluded, Unbounded},
        RangeInclusive,
    },
    time::Duration,
};

use loop_atomjump::encryption::{is_blank, is_encrypted};
use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN, ProposeError, Stale};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId},
    import_file::ROWS_BYTES_MAX,
    v1::{self, command, rows_request},
};
use loop_raft_store::machine::{Fingerprint, Forum, HubState, KnownMessages, command::REPAIRED_MAX};
use prost::Message;
use tokio::time::{Instant, timeout};

use super::{
    decryption::{RowDecryptor, RowForm},
    difference::{Difference, Missing, difference},
    lost_changes::{self, Repetition, Statement},
};
use crate::mesh::Mesh;

/// About 150 kilobytes, behind which readers on the same connection wait.
const PAGE_ROWS: u32 = 500;
const PAGE_WITHIN: Duration = Duration::from_secs(10);
/// A full page earns the time for the next one, so a peer that sends one row at a time cannot hold up a check.
const PATIENCE_PER_ROW: Duration = Duration::from_millis(20);
const LOST_IDS_MAX: usize = 100;
/// Messages about which witnesses are asked at once. Each witness's rows take at most four megabytes.
const WITNESSED_MAX: usize = 100;

/// Why a check ended early.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// The peer is away, is too slow, or sends what cannot be a page of this forum.
    #[error("{0} does not send its copy")]
    Unreadable(PeerId),
    /// The forum no longer exists.
    #[error("the forum has been closed")]
    Closed,
    /// No leader answers.
    #[error(transparent)]
    Stale(#[from] Stale),
    /// The log did not take a repair.
    #[error(transparent)]
    NotAgreed(#[from] ProposeError),
}

/// What was found in one copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyReport {
    /// Messages that were missing, altered, or shown although they were deleted.
    pub wrong: u64,
    /// Messages without a fingerprint.
    pub unverified: u64,
    /// Messages that a repair found neither at a donor nor in the log.
    pub lost: u64,
    /// The first of these.
    pub lost_ids: Vec<u32>,
}

/// A peer's messages above some id.
struct Page {
    /// A row that does not decrypt is still encrypted here, and so matches no fingerprint.
    rows: Vec<v1::MessageStored>,
    /// The rows that the peer has in plaintext, and should not.
    exposed: BTreeSet<u32>,
    /// The peer has no other message up to this id.
    last: u32,
}

/// Some of a witness's messages, by id.
struct Witnessed {
    owner: String,
    rows: BTreeMap<u32, v1::MessageStored>,
    /// Whether the absence of a row means that it was deleted.
    has_forum: bool,
}

/// Checks the copies of one forum.
pub struct Checker<'a> {
    log: &'a AgreedLog,
    mesh: &'a Mesh,
    forum: ForumId,
    /// For how long each peer is still waited for.
    patience: BTreeMap<PeerId, Duration>,
}

impl<'a> Checker<'a> {
    /// Works on any hub.
    pub fn new(log: &'a AgreedLog, mesh: &'a Mesh, forum: ForumId) -> Self {
        Self { log, mesh, forum, patience: BTreeMap::new() }
    }

    /// Checks a copy, and changes nothing.
    pub async fn inspect(&mut self, peer: PeerId) -> Result<CopyReport, CheckError> {
        self.walk(peer, None).await
    }

    /// Checks a copy, and repairs it from `donors` and from the task log. Donors that do not answer leave the list.
    ///
    /// The log brings each repair to all copies.
    pub async fn repair(&mut self, peer: PeerId, donors: &mut Vec<PeerId>) -> Result<CopyReport, CheckError> {
        self.walk(peer, Some(donors)).await
    }

    /// Repairs a copy with those of `rows` that it needs, such as a backup's. Returns how many these are.
    pub async fn repair_with(&mut self, peer: PeerId, rows: &[v1::MessageStored]) -> Result<u64, CheckError> {
        let (mut after, mut restored) = (0, 0);
        while let Some(next) = rows.iter().map(|row| row.id).filter(|id| *id > after).min() {
            let (page, mut found) = self.compare(peer, next - 1).await?;
            restored += self.restore(rows, &mut found.missing).await?;
            after = page.last;
        }
        Ok(restored)
    }

    /// Those of `ids` that a copy has, by its own word: for messages without a fingerprint.
    pub async fn present(&mut self, peer: PeerId, ids: &BTreeSet<u32>) -> Result<BTreeSet<u32>, CheckError> {
        let mut present = BTreeSet::new();
        self.visit(peer, ids, |row| _ = present.insert(row.id)).await?;
        Ok(present)
    }

    /// Hands each of a copy's rows that has one of `ids` to `take`, unchecked. A row that does not decrypt is still encrypted.
    pub async fn visit(
        &mut self,
        peer: PeerId,
        ids: &BTreeSet<u32>,
        mut take: impl FnMut(v1::MessageStored),
    ) -> Result<(), CheckError> {
        let mut after = 0;
        while let Some(next) = ids.range((Excluded(after), Unbounded)).next() {
            let page = self.page(peer, next - 1).await?;
            page.rows.into_iter().filter(|row| ids.contains(&row.id)).for_each(&mut take);
            after = page.last;
        }
        Ok(())
    }

    /// Whether a copy has a message with one of `ids`, by its own word.
    pub async fn has_any(&mut self, peer: PeerId, ids: RangeInclusive<u32>) -> Result<bool, CheckError> {
        let page = self.page(peer, ids.start().saturating_sub(1)).await?;
        Ok(page.rows.first().is_some_and(|row| ids.contains(&row.id)))
    }

    /// A copy's next messages above an id, and the id through which it has no others. A page with a wrong row counts as unreadable.
    pub async fn intact_page(
        &mut self,
        peer: PeerId,
        after: u32,
    ) -> Result<(Vec<v1::MessageStored>, u32), CheckError> {
        let (page, found) = self.compare(peer, after).await?;
        let is_intact = found.wrong() == 0 && !page.rows.iter().any(is_encrypted);
        if is_intact { Ok((page.rows, page.last)) } else { Err(CheckError::Unreadable(peer)) }
    }

    async fn walk(
        &mut self,
        peer: PeerId,
        mut donors: Option<&mut Vec<PeerId>>,
    ) -> Result<CopyReport, CheckError> {
        let (mut after, mut read, mut report) = (0, 0, CopyReport::default());
        let mut lost = Missing::new();
        while after < u32::MAX {
            let (mut page, mut found) = self.compare(peer, after).await?;
            if found.wrong() > 0 {
                // A message may have come and gone, or changed and changed back, while the page was on its way.
                (page, found) = self.compare(peer, after).await?;
            }
            read += page.rows.len() as u64;
            if read
                > self.read(|_, forum| forum.tasks_appended + forum.occupancy.finished_ever)?
                    + u64::from(PAGE_ROWS)
            {
                return Err(CheckError::Unreadable(peer));
            }
            report.wrong += found.wrong();
            report.unverified += found.unverified;
            if let Some(donors) = &mut donors {
                for hidden in found.deleted.chunks(REPAIRED_MAX) {
                    self.propose(Vec::new(), hidden.to_vec()).await?;
                }
                self.restore(&page.rows, &mut found.missing).await?;
                self.fetch_missing(donors, &mut found.missing).await?;
                if !Bug::ChangedMessageLost.is_on() {
                    self.repeat_lost_changes(donors, &mut found.missing).await?;
                }
                lost.append(&mut found.missing);
            }
            after = page.last;
        }

        self.restore_from_log(&mut lost).await?;
        report.lost = lost.len() as u64;
        report.lost_ids = lost.into_keys().take(LOST_IDS_MAX).collect();
        Ok(report)
    }

    /// Repairs the messages that the task log still has, and takes them out of `missing`.
    async fn restore_from_log(&self, missing: &mut Missing) -> Result<(), CheckError> {
        // After a recovery, the log would undo a change before the second witness of it has returned.
        let awaits_witnesses = self.mesh.presence.witnesses.of(self.forum).is_some()
            && self.read(|_, forum| forum.gap.is_some())?;
        if missing.is_empty() || awaits_witnesses {
            return Ok(());
        }

        let records: Vec<_> = self.log.read(|state| {
            let aside = state.aside().get(self.forum).into_iter().flat_map(|kept| kept.records());
            let all = aside.chain(state.records_after(0));
            all.filter(|record| record.forum == Some(self.forum)).cloned().collect()
        });
        let mut rows = Vec::new();
        for record in records.iter().rev() {
            let facts = record.facts().and_then(|body| v1::Facts::decode(body.facts.clone()).ok());
            let wanted = |fact: v1::Fact| match fact.kind {
                Some(v1::fact::Kind::MessageStored(row)) if missing.contains_key(&row.id) => Some(row),
                _ => None,
            };
            rows.extend(facts.unwrap_or_default().facts.into_iter().rev().filter_map(wanted));
            if rows.len() >= REPAIRED_MAX {
                self.restore(&std::mem::take(&mut rows), missing).await?;
            }
            tokio::task::consume_budget().await;
        }
        self.restore(&rows, missing).await.map(drop)
    }

    async fn compare(&mut self, peer: PeerId, after: u32) -> Result<(Page, Difference), CheckError> {
        let before = self.known()?;
        let page = self.page(peer, after).await?;
        // The rows may hold what this hub has not applied yet.
        self.log.fresh(Instant::now() + PAGE_WITHIN).await?;
        let mut found = match before.zip(self.known()?) {
            Some((before, now)) => {
                // An exposed row counts as missing, so a repair stores it again, which encrypts it.
                let mut found = difference([&before, &now], &page.rows, (after, page.last));
                let exposed =
                    now.with_ids(after + 1..=page.last).filter(|one| page.exposed.contains(&one.id));
                found.missing.extend(exposed.map(|one| (one.id, *one)));
                found
            }
            None => Difference { unverified: page.rows.len() as u64, ..Difference::default() },
        };
        if found.unverified > 0 {
            let (tombstones, key) = self.read(|state, forum| (state.tombstones().clone(), forum.key))?;
            found
                .deleted
                .extend(page.rows.iter().map(|row| row.id).filter(|id| tombstones.has_message(key, *id)));
        }
        Ok((page, found))
    }

    /// Only the order of the rows is checked here, because a damaged row must not make the rest of its copy unreadable.
    async fn page(&mut self, peer: PeerId, after: u32) -> Result<Page, CheckError> {
        let decryptor = self.read(RowDecryptor::new)?;
        let fence = self.read(|_, forum| forum.newest_record)?;
        let forum_id = self.forum.get();
        let wanted = v1::ForumRows {
            forum_id,
            limit: PAGE_ROWS,
            after_id: Some(after),
            even_if_outdated: true,
            ..Default::default()
        };
        let request = v1::RowsRequest { id: 0, fence, kind: Some(rows_request::Kind::Forum(wanted)) };
        let at = self.mesh.presence.find(peer).ok_or(CheckError::Unreadable(peer))?;
        let (patience, asked_at) = (self.patience.entry(peer).or_insert(PAGE_WITHIN), Instant::now());
        let reply = timeout(PAGE_WITHIN.min(*patience), self.mesh.ask_rows(peer, &at, request)).await;
        let is_page = |reply: &v1::RowsReply| {
            let ids = std::iter::once(after).chain(reply.messages.iter().map(|row| row.id));
            !reply.refused
                && reply.as_of >= fence
                && (usize::from(!reply.complete)..=PAGE_ROWS as usize).contains(&reply.messages.len())
                && ids.is_sorted_by(|one, next| one < next)
                && reply.messages.iter().all(|row| row.active && row.forum_id == forum_id)
        };
        let v1::RowsReply { messages: mut rows, complete, .. } =
            reply.ok().flatten().filter(is_page).ok_or(CheckError::Unreadable(peer))?;
        *patience = patience.saturating_sub(asked_at.elapsed()) + PATIENCE_PER_ROW * rows.len() as u32;

        let mut exposed = BTreeSet::new();
        for row in &mut rows {
            // No repair would encrypt a blank row.
            if decryptor.decrypt(row) == RowForm::UnexpectedPlain && !is_blank(row) {
                exposed.insert(row.id);
            }
        }
        Ok(Page { last: rows.last().filter(|_| !complete).map_or(u32::MAX, |row| row.id), rows, exposed })
    }

    /// Asks one donor after the other for what is still missing.
    async fn fetch_missing(
        &mut self,
        donors: &mut Vec<PeerId>,
        missing: &mut Missing,
    ) -> Result<(), CheckError> {
        for donor in donors.clone() {
            let mut after = 0;
            while let Some((next, _)) = missing.range((Excluded(after), Unbounded)).next() {
                let Ok(page) = self.page(donor, next - 1).await else {
                    donors.retain(|other| *other != donor);
                    break;
                };
                self.restore(&page.rows, missing).await?;
                after = page.last;
            }
        }
        Ok(())
    }

    /// Repeats the edits and deletions that a recovery has lost, and takes their messages out of `missing`.
    async fn repeat_lost_changes(
        &mut self,
        donors: &mut Vec<PeerId>,
        missing: &mut Missing,
    ) -> Result<(), CheckError> {
        let Some(witnesses) = self.mesh.presence.witnesses.of(self.forum) else { return Ok(()) };
        // A recovered hub is alone. Once there are others, it does not see which copies they replace.
        if missing.is_empty() || witnesses.peers.len() < 2 || self.mesh.group.all().len() > 1 {
            return Ok(());
        }
        let unfinished: BTreeSet<u32> =
            self.read(|state, _| state.blank_unfinished_rows().map(|row| row.id).collect())?;
        let is_due = |old: &Fingerprint| missing.get(&old.id) == Some(old) && !unfinished.contains(&old.id);
        let due: Vec<_> =
            witnesses.recovered.with_ids(1..=witnesses.last_message).copied().filter(is_due).collect();

        for messages in due.chunks(WITNESSED_MAX) {
            let ids = messages.iter().map(|old| old.id).collect();
            let mut copies = Vec::new();
            for &peer in &witnesses.peers {
                match self.ask_witness(peer, &ids, &witnesses.sample).await {
                    Ok(copy) => copies.extend(copy),
                    Err(CheckError::Unreadable(_)) => donors.retain(|other| *other != peer),
                    Err(error) => return Err(error),
                }
            }
            self.repeat_agreed(messages, &copies, missing).await?;
        }
        Ok(())
    }

    /// What a witness has of these messages, or `None` if its copy says nothing about them.
    async fn ask_witness(
        &mut self,
        peer: PeerId,
        ids: &BTreeSet<u32>,
        sample: &BTreeSet<u32>,
    ) -> Result<Option<Witnessed>, CheckError> {
        let mut rows = BTreeMap::new();
        self.visit(peer, ids, |row| drop(rows.insert(row.id, loop_atomjump::restored(row)))).await?;
        let has_forum = !self.present(peer, sample).await?.is_empty();
        // Its copy may have been replaced while it was read.
        let is_witness =
            self.mesh.presence.witnesses.of(self.forum).is_some_and(|now| now.peers.contains(&peer));
        self.read(|state, forum| {
            let owner = loop_hub_placement::space::owner_of(state.peer(peer)?).to_owned();
            let counts = is_witness && forum.gap.is_some() && forum.replica(peer).is_some();
            counts.then_some(Witnessed { owner, rows, has_forum })
        })
    }

    async fn repeat_agreed(
        &self,
        messages: &[Fingerprint],
        copies: &[Witnessed],
        missing: &mut Missing,
    ) -> Result<(), CheckError> {
        let mut message_ids = Vec::new();
        for old in messages {
            let statements: Vec<_> = copies
                .iter()
                .filter(|copy| copy.has_forum || copy.rows.contains_key(&old.id))
                .map(|copy| Statement { owner: &copy.owner, row: copy.rows.get(&old.id) })
                .collect();
            let Some(Statement { row, .. }) = lost_changes::agreed(&statements) else { continue };
            match self
                .read(|state, forum| lost_changes::repetition(state.tombstones(), forum.key, *old, row))?
            {
                Repetition::Revise(revision) => {
                    self.log.propose(command::Body::ReviseMessage(revision), PROPOSE_WITHIN).await?;
                }
                Repetition::Remove => message_ids.push(old.id),
                Repetition::Refuse => continue,
            }
            tracing::info!(forum = %self.forum, id = old.id, "repeating a change of a message that a recovery has lost");
            missing.remove(&old.id);
        }
        if !message_ids.is_empty() {
            let removal = v1::RemoveMessages { forum_id: self.forum.get(), message_ids, expired_before_s: 0 };
            self.log.propose(command::Body::RemoveMessages(removal), PROPOSE_WITHIN).await?;
        }
        Ok(self.log.fresh(Instant::now() + PAGE_WITHIN).await?)
    }

    /// Moves the messages that `rows` have intact from `missing` into the log. Returns their number.
    async fn restore(&self, rows: &[v1::MessageStored], missing: &mut Missing) -> Result<u64, CheckError> {
        let Some(known) = self.known()? else { return Ok(0) };
        let was_recovered = self.log.read(HubState::archive_epoch) > 0;
        let right_form = |row: &v1::MessageStored| {
            let right = missing.get(&row.id)?;
            let earlier = was_recovered.then(|| lost_changes::earlier_forms(row)).into_iter().flatten();
            std::iter::once(row.clone()).chain(earlier).find(|form| known.fingerprint(form) == *right)
        };
        let mut found: Vec<_> = rows.iter().filter_map(right_form).map(loop_atomjump::restored).collect();
        // Of several versions with the same fingerprint, the first one is taken.
        found.retain(|row| missing.remove(&row.id).is_some());
        let count = found.len();
        for restored in batches(found) {
            self.propose(restored, Vec::new()).await?;
        }
        Ok(count as u64)
    }

    async fn propose(&self, restored: Vec<v1::MessageStored>, hidden: Vec<u32>) -> Result<(), CheckError> {
        let repair = v1::RepairMessages { forum_id: self.forum.get(), restored, hidden };
        self.log.propose(command::Body::RepairMessages(repair), PROPOSE_WITHIN).await?;
        // The fence of the next page must include this repair.
        Ok(self.log.fresh(Instant::now() + PAGE_WITHIN).await?)
    }

    fn known(&self) -> Result<Option<KnownMessages>, CheckError> {
        self.read(|state, forum| state.known_messages(forum.id))
    }

    fn read<T>(&self, look: impl FnOnce(&HubState, &Forum) -> T) -> Result<T, CheckError> {
        self.log.read(|state| Some(look(state, state.forum(self.forum)?))).ok_or(CheckError::Closed)
    }
}

/// The rows in their order, as many together as one record holds.
fn batches(rows: Vec<v1::MessageStored>) -> Vec<Vec<v1::MessageStored>> {
    let (mut batches, mut bytes): (Vec<Vec<_>>, usize) = (Vec::new(), 0);
    for row in rows {
        let size = row.encoded_len();
        match batches.last_mut().filter(|last| last.len() < REPAIRED_MAX && bytes + size <= ROWS_BYTES_MAX) {
            Some(last) => {
                bytes += size;
                last.push(row);
            }
            None => {
                bytes = size;
                batches.push(vec![row]);
            }
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_restored_in_batches_that_fit_into_a_record() {
        let sizes = |count, bytes| {
            let rows = (0..count)
                .map(|id| v1::MessageStored { id, text: "x".repeat(bytes), ..Default::default() })
                .collect();
            batches(rows).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(0, 0), [0; 0]);
        assert_eq!(sizes(600, 0), [REPAIRED_MAX, 88]);
        assert_eq!(sizes(7, 15 << 10), [3, 3, 1]);
    }
}
