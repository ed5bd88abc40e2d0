//! The rows and images of an import. A forum that continues a backup's gets only what it lacks, and has its damaged messages repaired.

use std::collections::BTreeSet;

use loop_atomjump::{import::Renumbering, unreadable::ciphertext_in};
use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    uploads::UploadName,
    v1::{self, backup_step::Step, command::Body, fact::Kind as Row},
};
use loop_raft_store::machine::{KnownMessages, command::SITE_BATCH_MAX};
use tonic::{Code, Status};

use super::{
    super::reminders::note_unreadable,
    super::{changes::fresh, checks::if_readable},
    erased::Erased,
    piece::{Import, LeftOut, both},
};
use crate::batch::rows_that_fit;

const NO_PEER: &str = "no peer that holds it answers, so nobody can tell whether it has them. Start one; or, if they are lost, close \
                       the forum and restore again";
const REVISED: &str = "they stay as they are here, without the backup's edits and reactions. To get those, restore this backup into \
                       a new server";

/// A forum here, as far as a merge looks at it.
struct Target {
    id: ForumId,
    serving: Vec<PeerId>,
    known: Option<KnownMessages>,
}

impl Target {
    /// Whether the fingerprints say if the forum has this message.
    fn is_sure_of(&self, row: &v1::MessageStored) -> bool {
        self.known.as_ref().is_some_and(|known| known.reaches((row.shouted_at_s, row.id)))
    }
}

impl Import<'_> {
    pub async fn rows(&mut self, mut part: v1::ImportRows) -> Result<LeftOut, Status> {
        let forum = match (part.forum_key.is_empty(), ForumId::new(self.state.forum_id)) {
            (true, _) => None,
            (false, Some(forum)) => Some(forum),
            (false, None) => return Ok(None),
        };
        if self.state.backup_of.is_some() {
            // Another hub may have taken the pieces before, and noted the places of their ids.
            fresh(self.cx).await?;
        }
        let (erased, key) = (self.erased(), ForumKey::from_bytes(&part.forum_key));
        let deleted: Vec<_> =
            part.rows.extract_if(.., |row| erased.leaves_out(key, row)).filter_map(into_message).collect();
        let stored = match (forum, self.state.merge.clone()) {
            (Some(forum), Some(merge)) => self.merge(&erased, forum, &merge, part.rows).await,
            _ => {
                let is_here =
                    |user| self.state.is_repeated && !erased.is_new_user(user) || self.is_joined(user);
                part.rows.retain(|row| !matches!(&row.kind, Some(Row::UserStored(user)) if is_here(user.id)));
                self.store(&erased, forum, part.rows).await.map(|()| None)
            }
        };
        let left_out = match stored {
            Err(no) if no.code() == Code::NotFound => {
                self.state.forum_id = 0;
                self.totals().forums_left_out += 1;
                return Ok(Some("the rest of a forum: it was closed while it was imported".to_owned()));
            }
            stored => stored?,
        };
        let is_original = self.state.merge.as_ref().is_some_and(|merge| merge.is_original);
        let Some(forum) = forum.filter(|_| !deleted.is_empty() && !is_original) else { return Ok(left_out) };
        self.release_images(&erased, forum, &deleted).await?;
        let count = deleted.len();
        let why = match self.state.moving {
            Some(_) => "they have been deleted here or by an earlier run, or their authors have been erased",
            None => "they have been deleted since the backup",
        };
        Ok(left_out.or_else(|| Some(format!("{count} messages of {forum}: {why}"))))
    }

    async fn store(
        &mut self,
        erased: &Erased,
        forum: Option<ForumId>,
        rows: Vec<v1::Fact>,
    ) -> Result<(), Status> {
        if rows.is_empty() {
            return Ok(());
        }
        let count = |is_one: fn(&Row) -> bool| {
            rows.iter().filter(|row| row.kind.as_ref().is_some_and(is_one)).count() as u64
        };
        let messages = count(|row| matches!(row, Row::MessageStored(_)));
        let users = count(|row| matches!(row, Row::UserStored(_)));
        let placeholders =
            count(|row| matches!(row, Row::MessageStored(message) if ciphertext_in(message).is_some()));
        self.append(forum, self.renumbered(erased, forum, rows)?).await?;
        if let Some(forum) = forum.filter(|_| placeholders > 0) {
            note_unreadable(self.cx, forum).await?;
        }
        let totals = self.totals();
        (totals.messages, totals.users) = (totals.messages + messages, totals.users + users);
        Ok(())
    }

    /// Stores rows that have their ids of here.
    pub async fn append(&self, forum: Option<ForumId>, mut rest: Vec<v1::Fact>) -> Result<(), Status> {
        let keeps_owner = self.state.merge.is_some() || self.state.moving.is_some() && forum.is_some();
        if let Some(forum) = forum.filter(|_| self.state.moving.is_some()) {
            self.check_not_exposed(forum)?;
        }
        // Placeholders are longer than their ciphertexts, so a piece may need several records.
        let bytes_max = self.cx.log.read(|state| state.bounds().facts_bytes_max);
        while !rest.is_empty() {
            let count = rows_that_fit(&rest, bytes_max);
            let rows = rest.drain(..count).collect();
            let store = v1::StoreRows { forum_id: forum.map_or(0, ForumId::get), rows, newest_record: 0 };
            if keeps_owner {
                self.propose(Step::Rows(store), forum).await?;
            } else {
                self.propose(Body::StoreRows(store), forum).await?;
            }
        }
        Ok(())
    }

    /// Adds what the forum lacks. A message that it has stays as it is, because it may have been edited since.
    async fn merge(
        &mut self,
        erased: &Erased,
        forum: ForumId,
        merge: &v1::ImportMerge,
        mut rows: Vec<v1::Fact>,
    ) -> Result<LeftOut, Status> {
        let found = self.cx.log.read(|state| {
            let here = state.forum(forum)?;
            let (serving, known) = (here.serving().collect(), state.known_messages(forum));
            let target = Target { id: forum, serving, known };
            Some((target, state.scrub().map_or(0, |scrub| scrub.first_message_id)))
        });
        let (target, first_with_tombstones) =
            found.ok_or_else(|| Status::not_found("the forum has been closed"))?;
        let messages: Vec<_> = rows.iter().cloned().filter_map(into_message).collect();
        let (total, mut checker) = (messages.len(), Checker::new(&self.cx.log, &self.cx.mesh, forum));
        let Some(held) = held(&mut checker, erased, &target, &messages).await? else {
            return Ok(self.leave_out(forum, total, NO_PEER));
        };
        let (present, missing): (Vec<_>, Vec<_>) =
            messages.into_iter().partition(|row| !erased.message_ids(row.id).is_disjoint(&held));
        if !merge.is_intact && !self.repair(&mut checker, erased, &target, &present).await? {
            return Ok(self.leave_out(forum, total, NO_PEER));
        }
        let may_be_deleted =
            |row: &v1::MessageStored| target.is_sure_of(row) || u64::from(row.id) < first_with_tombstones;
        let is_doubtful =
            merge.obstacle.is_empty() && merge.is_original && missing.iter().any(may_be_deleted);
        let obstacle = if is_doubtful {
            "they were deleted while the hubs kept no tombstones, or the hubs have lost them"
        } else {
            merge.obstacle.as_str()
        };
        // Whoever was here before may have unsubscribed since, here or before a later backup.
        let is_due = |row: &v1::SubscriptionStored| {
            erased.is_new_user(row.user_id) || self.state.is_later && !row.active
        };
        rows.retain(|row| matches!(&row.kind, Some(Row::SubscriptionStored(row)) if is_due(row)));
        let left_out = if obstacle.is_empty() { 0 } else { missing.len() };
        let added = missing.into_iter().skip(left_out);
        rows.extend(added.map(|row| v1::Fact { kind: Some(Row::MessageStored(row)) }));
        self.store(erased, Some(forum), rows).await?;
        let why = format!("{obstacle}. To get them back, close the forum and restore again");
        let revised = if self.state.is_later { self.count_revised(erased, &target, present)? } else { 0 };
        Ok(both(self.leave_out(forum, left_out, &why), self.leave_out(forum, revised, REVISED)))
    }

    /// How many of these messages have edits or reactions that the forum lacks.
    fn count_revised(
        &self,
        erased: &Erased,
        target: &Target,
        rows: Vec<v1::MessageStored>,
    ) -> Result<usize, Status> {
        let is_revised = |row: &v1::MessageStored| {
            let message = loop_atomjump::Message::from_row(row);
            message.is_edited || !message.reactions.is_empty()
        };
        let rows =
            rows.into_iter().filter(is_revised).map(|row| v1::Fact { kind: Some(Row::MessageStored(row)) });
        let rows =
            self.renumbered(erased, Some(target.id), rows.collect())?.into_iter().filter_map(into_message);
        let is_same = |row: &v1::MessageStored| {
            target.known.as_ref().is_some_and(|known| {
                known.with_ids(row.id..=row.id).any(|one| *one == known.fingerprint(row))
            })
        };
        Ok(rows.filter(|row| !is_same(row)).count())
    }

    pub fn leave_out(&mut self, forum: ForumId, messages: usize, why: &str) -> LeftOut {
        self.totals().messages_left_out += messages as u64;
        (messages > 0).then(|| format!("{messages} messages of {forum}: {why}"))
    }

    /// Repairs one copy with `rows`; a check repairs the others from it. Returns whether a peer has answered.
    async fn repair(
        &mut self,
        checker: &mut Checker<'_>,
        erased: &Erased,
        target: &Target,
        rows: &[v1::MessageStored],
    ) -> Result<bool, Status> {
        let mut versions = Vec::new();
        for ranges in erased.renumberings(&self.ranges(erased)[0].joined) {
            let version = |row: &v1::MessageStored| {
                let kind =
                    Renumbering::new(&ranges).row(Row::MessageStored(row.clone()), Some(target.id), u64::MAX);
                into_message(v1::Fact { kind })
            };
            versions.extend(rows.iter().filter_map(version));
        }
        if erased.is_own {
            // Renumbering drops replies and reactions that name nothing in the backup.
            versions.extend(
                rows.iter().map(|row| v1::MessageStored { forum_id: target.id.get(), ..row.clone() }),
            );
        }
        for peer in &target.serving {
            if let Some(repaired) = if_readable(checker.repair_with(*peer, &versions).await)? {
                self.totals().messages += repaired;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Leaves out the images that were erased here, and those of a forum that was left out.
    pub async fn select_images(&self, mut part: v1::RestoreUploads) -> Result<v1::RestoreUploads, Status> {
        let forum_id = self.state.forum_id;
        part.uploads.retain(|image| forum_id != 0 || image.forums.is_empty() && image.messages.is_empty());
        fresh(self.cx).await?;
        let erased = self.erased();
        self.cx.log.read(|state| {
            let forum = ForumId::new(forum_id).and_then(|forum| state.forum(forum)).map(|forum| forum.key);
            part.uploads.retain(|image| !erased.has_image(state, forum, image));
        });
        Ok(part)
    }

    /// Gives images the ids that their forum and messages have here.
    pub async fn images(&self, part: v1::RestoreUploads) -> Result<LeftOut, Status> {
        let forum_id = self.state.forum_id;
        let mut part = self.select_images(part).await?;
        let ranges = self.ranges(&self.erased());
        // A message without a place was written while the backup was made, and its id may be another one's here.
        let here = |message: &v1::NamingMessage| {
            Some(v1::NamingMessage {
                message_id: Renumbering::new(&ranges).message(message.message_id)?,
                forum_id,
            })
        };
        for image in &mut part.uploads {
            image.forums.fill(forum_id);
            image.messages = image.messages.iter().filter_map(here).collect();
        }
        match self.propose(Body::RestoreUploads(part), None).await {
            Err(no) if no.code() == Code::ResourceExhausted => Err(Status::failed_precondition(
                "the backup has more images than these hubs may hold: raise the limit with `hubctl bounds set images=…`, and run this again",
            )),
            restored => restored.map(|()| None),
        }
    }

    /// Images are restored before their messages, and go with these.
    async fn release_images(
        &self,
        erased: &Erased,
        forum: ForumId,
        left_out: &[v1::MessageStored],
    ) -> Result<(), Status> {
        let ranges = self.ranges(erased);
        let showing = left_out.iter().filter(|row| !UploadName::all_in(&row.text).is_empty());
        let ids: Vec<u32> = showing.filter_map(|row| Renumbering::new(&ranges).message(row.id)).collect();
        for ids in ids.chunks(SITE_BATCH_MAX) {
            let removal =
                v1::RemoveMessages { forum_id: forum.get(), message_ids: ids.to_vec(), expired_before_s: 0 };
            self.propose(Body::RemoveMessages(removal), Some(forum)).await?;
        }
        Ok(())
    }
}

/// The ids under which the forum has some of a backup's `rows`; `None`: that takes a peer's word, and none answers.
async fn held(
    checker: &mut Checker<'_>,
    erased: &Erased,
    target: &Target,
    rows: &[v1::MessageStored],
) -> Result<Option<BTreeSet<u32>>, Status> {
    let ids: BTreeSet<u32> = rows.iter().flat_map(|row| erased.message_ids(row.id)).collect();
    // Each restore has a range of its own, and a million other messages may lie between two of them.
    let spans = erased
        .message_ranges()
        .filter_map(|range| Some(*ids.range(range.clone()).next()?..=*ids.range(range).next_back()?));
    let known =
        spans.flat_map(|span| target.known.iter().flat_map(move |known| known.with_ids(span.clone())));
    let mut held: BTreeSet<u32> = known.map(|message| message.id).collect();
    let unsure: BTreeSet<u32> = rows
        .iter()
        .filter(|row| !target.is_sure_of(row))
        .flat_map(|row| erased.message_ids(row.id))
        .collect();
    for peer in &target.serving {
        if let Some(mut present) = if_readable(checker.present(*peer, &unsure).await)? {
            held.append(&mut present);
            return Ok(Some(held));
        }
    }
    Ok(None)
}

pub(super) fn into_message(row: v1::Fact) -> Option<v1::MessageStored> {
    if let Some(Row::MessageStored(row)) = row.kind { Some(row) } else { None }
}
