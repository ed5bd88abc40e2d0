//! Turns a state from the archive into that of a standalone server whose hubs and anchors were all lost.
//!
//! The old log went on for an unknown time after this state. Browsers and volunteers remember the ids that it gave out, so all ids jump.
//! Recoveries from a backup or a damaged log use the same jump.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    breakage::{self, Breakage},
    content::{ContentHash, HOLDERS_MAX},
    ids::{ForumId, PeerId},
    uploads::Variant,
    v1,
};

use super::{
    archive,
    aside::Kept,
    content::ContentFile,
    decide::archive::{end_invitations, rehome},
    evolve::{Change, evolve},
    level,
    peers::PeerState,
    state::{BrokenInvariant, HubState},
    uploads::UploadStep,
};

/// More ids of any kind than minutes at full speed give out.
const SPARE_IDS: u64 = 1_000_000;
/// One more for so many milliseconds since the state: the archive may have been behind for long.
const MS_PER_SPARE_ID: u64 = 20;
/// The clock decides where in a cycle of so many ids a jump lands. A longer cycle would waste more of the 32 bits in each recovery.
const ID_CYCLE: u64 = 10_000_000;
/// Record ids jump to this multiple of the time, which no log keeps up with. So a later recovery outruns every earlier server, whichever
/// archive it is from.
const RECORDS_PER_MS: u64 = 100;
/// Older recoveries are forgotten, long after the peers from before them have expired.
const RECOVERIES_MAX: usize = 64;

/// What the new anchor has got.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Salvaged {
    /// The forums whose rows it has.
    pub forums: BTreeSet<ForumId>,
    /// The images and published files that it has.
    pub files: BTreeSet<ContentHash>,
    /// The time of an older state from which another server was recovered before.
    pub forked_at_ms: Option<u64>,
    /// The next ids of messages, users and forums in each other history of this server that is known.
    #[doc(hidden)]
    pub ids_elsewhere: Vec<[u64; 3]>,
}

impl HubState {
    /// Begins a new history after Raft entry `index`, with `anchor` as the only anchor. Only for a hub that does not run.
    pub fn resume(
        &mut self,
        index: u64,
        now_ms: u64,
        anchor: PeerId,
        salvaged: &Salvaged,
    ) -> Result<(), BrokenInvariant> {
        let recovery = self.recovery(index, now_ms);
        let lost: Vec<PeerId> =
            self.peers().filter(|peer| peer.anchor_of.is_some()).map(|peer| peer.id).collect();

        self.keep_facts_aside(salvaged);
        self.rehome_forums(anchor, &lost, salvaged).ok_or(BrokenInvariant("ids or epochs are used up"))?;
        self.rehome_files(anchor, &lost, salvaged);
        for peer in self.peers().map(|peer| peer.id).collect::<Vec<_>>() {
            self.change([Change::PresenceNoted { peer, connected: peer == anchor }]);
            if peer != anchor && lost.contains(&peer) {
                self.change([Change::PeerStateSet { peer, state: PeerState::Removed }]);
            }
        }

        if !breakage::is_on(Breakage::IdsReusedAfterLoss) {
            for &[message, user, forum] in &salvaged.ids_elsewhere {
                self.next_message = self.next_message.max(message);
                self.next_user = self.next_user.max(user);
                self.forums.go_on_from(self.forums.next_id().max(forum));
            }
            if let Some(forked_at_ms) = salvaged.forked_at_ms {
                // This repeats the jump of the server that was recovered before.
                self.skip_lost_ids(forked_at_ms, now_ms);
            }
            self.skip_lost_ids(self.now.0, now_ms);
        }
        self.skip_lost_records(self.newest(), now_ms);
        self.note_recovery(recovery);
        self.check_invariants()
    }

    /// Skips the ids of messages, users and forums that a lost server may have given out since `since_ms`. Only for a hub that does
    /// not run.
    #[doc(hidden)]
    pub fn skip_lost_ids(&mut self, since_ms: u64, now_ms: u64) {
        let jump = |next, max| first_id_after_loss(next, max, since_ms, now_ms);
        self.next_message = jump(self.next_message, self.bounds.message_id_max);
        self.next_user = jump(self.next_user, self.bounds.user_id_max);
        if self.level() >= level::RESTORES {
            self.forums.go_on_from(jump(self.forums.next_id(), i32::MAX.unsigned_abs()));
        }
    }

    /// Skips the record ids of every earlier server, of which `last_seen` is the highest that is known. Only for a hub that does not run.
    #[doc(hidden)]
    pub fn skip_lost_records(&mut self, last_seen: u64, now_ms: u64) {
        let by_clock = now_ms.max(self.now.0) * RECORDS_PER_MS;
        self.skip_records(by_clock.max(last_seen + SPARE_IDS));
    }

    /// Notes that the state was repaired outside the log, so that its next archive outranks the earlier ones.
    pub fn begin_archive_epoch(&mut self, index: u64, now_ms: u64) {
        if self.has_archive() {
            self.note_recovery(self.recovery(index, now_ms));
        }
    }

    /// Takes a forum off an anchor that no longer has its rows. Only for a hub that does not run.
    pub fn leave_to_others(&mut self, forum: ForumId, anchor: PeerId) -> Option<()> {
        self.change(end_invitations(self, self.forum(forum)?).ok()?);
        self.change(rehome(self, self.forum(forum)?, anchor, &[anchor], false).ok()?);
        self.skip_records(0);
        Some(())
    }

    /// Describes this state, at Raft entry `from_index`, as the one that a recovery continues from.
    pub fn recovery(&self, from_index: u64, now_ms: u64) -> v1::Recovery {
        v1::Recovery {
            epoch: now_ms.max(self.archive_epoch() + 1),
            from_epoch: self.archive_epoch(),
            from_index,
            at_ms: self.now.0,
            last_record: self.newest(),
            resumed_record: self.newest(),
            last_message: u32::try_from(self.next_message - 1).unwrap_or(u32::MAX),
        }
    }

    /// Notes that the records since [`Self::recovery`] are lost. Peers that have some save what they have of them.
    pub fn note_recovery(&mut self, recovery: v1::Recovery) {
        let mut known = self.archive().clone();
        known.recoveries.push(v1::Recovery { resumed_record: self.newest(), ..recovery });
        known.recoveries.drain(..known.recoveries.len().saturating_sub(RECOVERIES_MAX));
        known.copies.iter_mut().for_each(|copy| copy.set_condition(v1::ArchiveCondition::Away));
        self.change([Change::SiteEntryStored(archive::entry(known))]);
    }

    /// The retained records are about to go, and volunteers that lagged need those of the forums that only they have.
    fn keep_facts_aside(&mut self, salvaged: &Salvaged) {
        let mut facts: BTreeMap<ForumId, Vec<_>> = BTreeMap::new();
        let is_needed = |forum: &ForumId| {
            !salvaged.forums.contains(forum)
                && self.forum(*forum).is_some()
                && self.aside.get(*forum).is_none()
        };
        for record in self.records_after(0).filter(|record| record.facts().is_some()) {
            if let Some(forum) = record.forum.filter(is_needed) {
                facts.entry(forum).or_default().push(record.clone());
            }
        }
        for (forum, records) in facts {
            self.aside.set(forum, Some(Kept::newest_of(self.trimmed_through(), records)));
        }
    }

    fn rehome_forums(&mut self, anchor: PeerId, lost: &[PeerId], salvaged: &Salvaged) -> Option<()> {
        for id in self.forums().map(|forum| forum.id).collect::<Vec<_>>() {
            self.change(end_invitations(self, self.forum(id)?).ok()?);
            self.change(rehome(self, self.forum(id)?, anchor, lost, salvaged.forums.contains(&id)).ok()?);
            self.skip_records(0);
        }
        Some(())
    }

    /// A file that nobody has stays the anchor's, so that checks report it.
    fn rehome_files(&mut self, anchor: PeerId, lost: &[PeerId], salvaged: &Salvaged) {
        let holders = |file: &ContentFile| {
            let mut holders: Vec<PeerId> =
                file.holders.iter().copied().filter(|peer| !lost.contains(peer)).collect();
            if holders.is_empty() || salvaged.files.contains(&file.hash) {
                holders.insert(0, anchor);
                holders.truncate(HOLDERS_MAX);
            }
            holders
        };
        for (path, file) in self.manifest.clone().after("") {
            let file = ContentFile { holders: holders(file), ..file.clone() };
            self.change([Change::ContentPublished { path: path.clone(), file }]);
        }
        for (name, image) in self.uploads.clone().after(None) {
            let sizes = [(Variant::Small, &image.small), (Variant::Large, &image.large)];
            self.change(
                sizes.map(|(size, file)| Change::UploadStepped(UploadStep::Held(name, size, holders(file)))),
            );
        }
    }

    fn change(&mut self, changes: impl IntoIterator<Item = Change>) {
        changes.into_iter().for_each(|change| evolve(self, change, &mut Vec::new()));
    }
}

/// Where ids go on at `now_ms`, if they had reached `next` at `since_ms`.
///
/// Two recoveries may know nothing of each other, and share only the clock. So the result, modulo [`ID_CYCLE`], depends on nothing but
/// the time. Whichever sources they start from, the later one leaves the earlier one an id for each [`MS_PER_SPARE_ID`] between them.
fn first_id_after_loss(next: u64, max: u32, since_ms: u64, now_ms: u64) -> u64 {
    // Most of the range stays free, however old the source is.
    let left = u64::from(max).saturating_sub(next);
    let spare = SPARE_IDS + now_ms.saturating_sub(since_ms) / MS_PER_SPARE_ID;
    let lowest = next + spare.min(left / 4);

    let cycle = (left / 8).clamp(1, ID_CYCLE);
    let place = now_ms / MS_PER_SPARE_ID % cycle;
    lowest + (place + cycle - lowest % cycle) % cycle
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;
    const YEAR: u64 = 365 * 1440 * MINUTE;
    const NOW: u64 = 57 * YEAR;

    #[test]
    fn recoveries_a_minute_apart_leave_each_other_a_minute_of_ids() {
        for (case, first_since_ms, second_next, second_since_ms) in [
            ("the same source", NOW - MINUTE, 3000, NOW - MINUTE),
            ("sources of the same age", NOW - MINUTE, 3001, NOW),
            ("a source so old that the jump is capped", NOW - YEAR, 3000, NOW - YEAR),
        ] {
            let first = first_id_after_loss(3000, u32::MAX, first_since_ms, NOW);
            let second = first_id_after_loss(second_next, u32::MAX, second_since_ms, NOW + MINUTE);
            assert!(first.min(second) >= 3000 + SPARE_IDS, "{case}");
            assert!(first.abs_diff(second) >= MINUTE / MS_PER_SPARE_ID, "{case}");
        }
    }

    #[test]
    fn a_jump_takes_less_than_half_of_what_is_left() {
        for left in [0, 1, 100, 5_000_000, 4_000_000_000] {
            let next = u64::from(u32::MAX) - left;
            assert!(first_id_after_loss(next, u32::MAX, 0, NOW) - next <= left / 2, "{left}");
        }
    }
}
