//! Finds the rows of a forum that must be stored again. It reads whole copies, because pages leave out hidden rows.
//!
//! A row is due if any copy says so. A liar can therefore cause work, but cannot hide a row that another copy has.

use std::{collections::BTreeSet, io, time::Duration};

use futures::StreamExt;
use loop_atomjump::{
    anonymize,
    encryption::{self, MessageKey},
};
use loop_hub_fleet::transfer::CopyStream;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, fact::Kind},
};
use loop_raft_store::machine::{EncryptedRows, update_subscribers};
use tokio::time::{Instant, sleep};

use super::context::{PassContext, Unfinished};
use crate::{copy_verifier::reader, forum_copy::OpenCopy};

/// The ids that are taken from one copy in one attempt, about ten megabytes. The next attempt finds the rest.
const IDS_MAX: usize = 1 << 20;
/// A copy may have so many rows more than its forum ever had when it was asked for.
const NEWER_ROWS_MAX: u64 = 100_000;
/// The time for a copy, which suffices at 25 kilobytes a second.
const COPY_WITHIN: Duration = Duration::from_secs(60);
const PER_ROW_MS: u64 = 20;
/// A peer that takes so long and sends no copy is not asked about the next forums.
const SLOW: Duration = Duration::from_secs(10);

/// What one copy has.
#[derive(Clone, Default)]
pub(super) struct Survey {
    pub due: BTreeSet<u32>,
    /// Whether more rows are due than are listed.
    is_truncated: bool,
    is_trusted: bool,
    /// Whether it has all messages that the fingerprints know.
    is_intact: bool,
    has_ciphertext: bool,
    subscribers: v1::ForumSubscribers,
    /// The owner of the copy's peer.
    owner: String,
}

/// What the state says about a forum's copies.
#[derive(Clone, Copy)]
pub(super) struct Copies {
    pub serving: usize,
    pub has_volunteers: bool,
    pub has_all_fingerprints: bool,
}

impl Survey {
    async fn of(
        cx: &PassContext,
        forum: ForumId,
        peer: PeerId,
        rows: EncryptedRows,
    ) -> Result<Self, Unfinished> {
        let rows_ever = cx.read(forum, |_, forum| forum.tasks_appended + forum.occupancy.finished_ever)?;
        let OpenCopy { expected, chunks, .. } =
            OpenCopy::of_peer(&cx.log, &cx.mesh, &cx.transfer, forum, Some(peer), false).await?;
        let bytes = reader(cx.work, with_deadline(chunks, rows_ever)).await?;

        let key = cx.log.read(|state| state.message_key().cloned());
        let next_message = cx.log.read(|state| state.ids().message);
        let owner = cx.log.read(|state| Some(state.peer(peer)?.owner.clone())).unwrap_or_default();
        let mut survey = Self { is_trusted: cx.is_trusted(peer), owner, ..Self::default() };
        let read = move || -> io::Result<Self> {
            let mut count = 0;
            let damage = expected.read(bytes, &mut |row| {
                update_subscribers(&mut survey.subscribers, row);
                let Kind::MessageStored(row) = row else { return Ok(()) };
                count += 1;
                if count > rows_ever + NEWER_ROWS_MAX || u64::from(row.id) >= next_message {
                    return Err(io::Error::other("it has messages that nobody has written"));
                }
                survey.add(row, rows, key.as_ref());
                Ok(())
            })?;
            survey.is_intact = damage.is_none();
            Ok(survey)
        };
        Ok(cx.work.run(read).await??)
    }

    fn add(&mut self, row: &v1::MessageStored, rows: EncryptedRows, key: Option<&MessageKey>) {
        let is_encrypted = encryption::is_encrypted(row);
        self.has_ciphertext |= is_encrypted;
        let is_readable = !is_encrypted && !encryption::is_blank(row) && rows.covers(row);

        // An edit since the upgrade has encrypted its row, but has left the addresses in it.
        let mut plain = row.clone();
        let is_due =
            is_readable || encryption::decrypt(key, &mut plain).is_ok() && anonymize::would_change(&plain);
        if is_due && self.due.len() < IDS_MAX {
            self.due.insert(row.id);
        } else {
            self.is_truncated |= is_due;
        }
    }

    /// Returns whether this is an intact copy on a trusted peer.
    pub const fn is_reliable(&self) -> bool {
        self.is_trusted && self.is_intact
    }

    /// Returns whether no other copy needs to be read. An anchor that was rebuilt may have ciphertext where volunteers have none.
    pub fn speaks_for_all(&self, copies: Copies) -> bool {
        self.is_reliable() && !(self.has_ciphertext && copies.has_volunteers)
    }
}

/// Reads the copies of `sources` until one of them `suffices`. It skips the peers in `slow`, and adds those that waste time.
pub(super) async fn of_copies(
    cx: &PassContext,
    id: ForumId,
    rows: EncryptedRows,
    sources: &[PeerId],
    slow: &mut BTreeSet<PeerId>,
    suffices: impl Fn(&Survey) -> bool,
) -> Vec<Survey> {
    let mut surveys: Vec<Survey> = Vec::new();
    for &peer in sources {
        if slow.contains(&peer) || surveys.iter().any(&suffices) {
            continue;
        }
        let begun = Instant::now();
        match Survey::of(cx, id, peer, rows).await {
            Ok(survey) => surveys.push(survey),
            Err(why) => {
                tracing::info!(forum = %id, %peer, %why, "the background pass cannot read a copy");
                slow.extend((begun.elapsed() >= SLOW).then_some(peer));
            }
        }
    }
    surveys
}

/// Returns whether these surveys list all that is due, also in the copies of peers that are away.
pub(super) fn are_enough(surveys: &[Survey], copies: Copies) -> bool {
    let whole: Vec<&Survey> = surveys.iter().filter(|survey| !survey.is_truncated).collect();
    if whole.len() == copies.serving || whole.iter().any(|survey| survey.speaks_for_all(copies)) {
        return !whole.is_empty();
    }

    let is_majority = whole.len() * 2 > copies.serving;
    let is_complete = |survey: &&Survey| {
        survey.is_intact && (survey.is_trusted || is_majority || copies.has_all_fingerprints)
    };
    whole.len() >= 2 && whole.iter().any(is_complete) && whole.iter().any(|survey| !survey.is_trusted)
}

/// Returns the subscribers that an intact trusted copy has, or else those on which most copies and most of their owners agree.
///
/// `owners` has one entry for each serving copy. `may_be_group` keeps volunteers from naming a victim as the group user.
pub(super) fn agreed_subscribers(
    surveys: &[Survey],
    owners: &[&str],
    may_be_group: impl Fn(Option<u32>) -> bool,
) -> Option<v1::ForumSubscribers> {
    if let Some(trusted) = surveys.iter().find(|survey| survey.is_reliable()) {
        return Some(trusted.subscribers.clone());
    }

    let distinct = |owners: &[&str]| owners.iter().collect::<BTreeSet<_>>().len();
    let has_majority = |list: &v1::ForumSubscribers| {
        let alike = surveys.iter().filter(|survey| survey.subscribers == *list);
        let voters: Vec<&str> = alike.map(|survey| survey.owner.as_str()).collect();
        voters.len() * 2 > owners.len() && distinct(&voters) * 2 > distinct(owners)
    };
    let mut lists = surveys.iter().map(|survey| &survey.subscribers);
    lists.find(|list| has_majority(list) && may_be_group(list.group_user_id)).cloned()
}

/// Cuts a copy of so many rows off if it takes too long. Its digest is then wrong.
pub(super) fn with_deadline(chunks: CopyStream, rows: u64) -> CopyStream {
    chunks.take_until(sleep(COPY_WITHIN + Duration::from_millis(rows * PER_ROW_MS))).boxed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscribers_are_adopted_from_a_trusted_copy_or_a_majority() {
        let honest = |owner: &str| Survey { is_intact: true, owner: owner.into(), ..Survey::default() };
        let liar = |owner: &str, group_user_id| {
            let subscribers = v1::ForumSubscribers { user_ids: vec![6], group_user_id, ..Default::default() };
            Survey { subscribers, ..honest(owner) }
        };
        let anchor = Survey { is_trusted: true, ..honest("c") };

        for (case, surveys, is_adopted) in [
            ("an anchor", vec![liar("a", None), liar("b", None), anchor], true),
            ("a majority", vec![liar("a", None), honest("b"), honest("c")], true),
            ("a tie", vec![liar("a", None), honest("b")], false),
            ("two copies of one owner", vec![liar("a", None), liar("a", None), honest("b")], false),
            ("the only copy names a victim", vec![liar("a", Some(2))], false),
        ] {
            let owners: Vec<&str> = surveys.iter().map(|survey| survey.owner.as_str()).collect();
            let adopted = agreed_subscribers(&surveys, &owners, |group| group != Some(2));
            assert_eq!(adopted, is_adopted.then(v1::ForumSubscribers::default), "{case}");
        }
    }

    #[test]
    fn one_volunteer_of_several_cannot_say_that_nothing_is_left() {
        let damaged = Survey::default();
        let volunteer = Survey { is_intact: true, ..damaged.clone() };
        let anchor = Survey { is_trusted: true, ..volunteer.clone() };
        let rebuilt = Survey { has_ciphertext: true, ..anchor.clone() };
        let truncated = Survey { is_truncated: true, ..anchor.clone() };

        for (case, surveys, serving, has_all_fingerprints, expected) in [
            ("an anchor", vec![&anchor], 3, false, true),
            ("too much for one attempt", vec![&truncated], 1, true, false),
            ("an anchor with ciphertext", vec![&rebuilt], 3, true, false),
            ("the same with a volunteer", vec![&rebuilt, &volunteer], 4, false, true),
            ("one volunteer", vec![&volunteer], 3, true, false),
            ("the only copy", vec![&volunteer], 1, false, true),
            ("two who leave rows out", vec![&damaged, &damaged], 3, true, false),
            ("a majority", vec![&damaged, &volunteer], 3, false, true),
            ("half, with fingerprints", vec![&volunteer, &volunteer], 4, true, true),
            ("half, without", vec![&volunteer, &volunteer], 4, false, false),
        ] {
            let surveys: Vec<Survey> = surveys.into_iter().cloned().collect();
            let copies = Copies { serving, has_volunteers: true, has_all_fingerprints };
            assert_eq!(are_enough(&surveys, copies), expected, "{case}");
        }
    }
}
