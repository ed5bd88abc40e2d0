//! Turns a state from the archive into that of a standalone server whose hubs and anchors were all lost.
//!
//! The old log went on for an unknown time after this state. Browsers and volunteers remember the ids that it gave out, so all ids jump.
//! Recoveries from a backup or a damaged log use the same jump.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    breakage::Bug,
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

/// A recovery that may have lost the end of the log skips at least so many ids of each kind, unless they are nearly used up. That is more
/// than minutes at full speed give out.
pub const ID_JUMP_MIN: u64 = 1_000_000;
/// A lost server is assumed to have given out ids at this rate, which is that of a load test.
const IDS_PER_MS: u64 = 10;
/// The unused ids last for at least so many cycles. A cycle is the unit that limits a jump, so the ids never run out.
const CYCLES_LEFT_MIN: u64 = 16;
/// Record ids jump to this multiple of the time, which no log keeps up with. So a later recovery outruns every earlier server, whichever
/// archive it is from.
const RECORDS_PER_MS: u64 = 100;
/// Older recoveries are forgotten, long after the peers from before them have expired.
const RECOVERIES_MAX: usize = 64;

/// What the new anchor has got.
#[derive(Debug, Default)]
pub struct Salvaged {
    /// The forums whose rows it has.
    pub forums: BTreeSet<ForumId>,
    /// The images and published files that it has.
    pub files: BTreeSet<ContentHash>,
    /// The time of an older state from which another server was recovered before.
    pub forked_at_ms: Option<u64>,
    /// The next ids of messages, users and forums in each other history of this server that is known.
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

        if !Bug::IdsReusedAfterLoss.is_on() {
            for &[message, user, forum] in &salvaged.ids_elsewhere {
                self.next_message = self.next_message.max(message);
                self.next_user = self.next_user.max(user);
                self.forums.go_on_from(self.forums.next_id().max(forum));
            }
            if let Some(forked_at_ms) = salvaged.forked_at_ms {
                // This repeats the jump of the server that was recovered before. The next jump then adds at least a cycle.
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
    pub fn skip_lost_ids(&mut self, since_ms: u64, now_ms: u64) {
        let jump = |next, max| first_id_after_loss(next, max, since_ms, now_ms);
        self.next_message = jump(self.next_message, self.bounds.message_id_max);
        self.next_user = jump(self.next_user, self.bounds.user_id_max);
        if self.level() >= level::RELEASE_0_2 {
            self.forums.go_on_from(jump(self.forums.next_id(), i32::MAX.unsigned_abs()));
        }
    }

    /// Skips the record ids of every earlier server, of which `last_seen` is the highest that is known. Only for a hub that does not run.
    pub fn skip_lost_records(&mut self, last_seen: u64, now_ms: u64) {
        let by_clock = now_ms.max(self.now.0) * RECORDS_PER_MS;
        self.skip_records(by_clock.max(last_seen + ID_JUMP_MIN));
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
/// Two recoveries may know nothing of each other, and share only the clock. So the ids follow a counter that runs at [`IDS_PER_MS`], and
/// the later recovery leaves the earlier one all ids that the counter has passed between them. That would use up 32 bits in five days,
/// so whole cycles of the counter are left out. `docs/design/archive.md` says when ids can repeat because of that.
fn first_id_after_loss(next: u64, max: u32, since_ms: u64, now_ms: u64) -> u64 {
    let left = u64::from(max).saturating_sub(next);
    // With a power of two, sources that have used different numbers of ids agree on the cycle.
    let Some(cycle) = (left / CYCLES_LEFT_MIN).checked_ilog2().map(|bits| 1_u64 << bits) else { return next };

    let maybe_used = ID_JUMP_MIN + now_ms.saturating_sub(since_ms) * IDS_PER_MS;
    let lowest = next + maybe_used.min(2 * cycle);
    lowest + (now_ms * IDS_PER_MS).wrapping_sub(lowest) % cycle
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1000;
    const HOUR: u64 = 3600 * SECOND;
    const DAY: u64 = 24 * HOUR;

    /// Each minute of a day, which includes every part of the cycle.
    fn times() -> impl Iterator<Item = u64> {
        (20_000 * DAY..20_001 * DAY).step_by(60_000)
    }

    fn jump(next: u64, since_ms: u64, now_ms: u64) -> u64 {
        first_id_after_loss(next, u32::MAX, since_ms, now_ms)
    }

    #[test]
    fn a_later_recovery_from_one_source_passes_a_load_test_on_a_prompt_one() {
        for now in times() {
            let since = now - HOUR;
            let first = jump(3000, since, now);
            for pause in [SECOND, HOUR, (1 << 27) / 10, 9 * HOUR, DAY, 7 * DAY, 400 * DAY] {
                let used = pause.min(2 * HOUR) / SECOND * 10_000;
                assert!(jump(3000, since, now + pause) >= first + used, "{pause} ms after {now}");
            }
        }
    }

    #[test]
    fn recoveries_from_any_sources_stay_apart_for_three_hours() {
        for now in times() {
            for (first_age, second_age) in [(SECOND, SECOND), (DAY, DAY), (400 * DAY, 0), (0, DAY)] {
                for pause in [SECOND, HOUR, 3 * HOUR] {
                    let first = jump(3000, now - first_age, now);
                    let second = jump(70_000, now + pause - second_age, now + pause);
                    let used = pause / SECOND * 10_000;
                    assert!(second >= first + used || second + 26_000_000 <= first, "{pause} ms after {now}");
                }
            }
        }
    }

    #[test]
    fn twenty_recoveries_from_old_backups_leave_many_ids() {
        for now in times() {
            let next = (0..20).fold(3000, |next, day| jump(next, 0, now + day * DAY));
            assert!(u64::from(u32::MAX) - next > 250_000_000, "{now}");
        }
    }

    #[test]
    fn a_jump_takes_at_most_a_fifth_of_what_is_left() {
        for left in [0, 1, 100, 5_000_000, 4_000_000_000] {
            let next = u64::from(u32::MAX) - left;
            assert!(times().all(|now| jump(next, 0, now) - next <= left / 5), "{left}");
        }
    }
}
