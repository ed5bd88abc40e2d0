//! How full a peer may be, and which copies are enough for it to give up its own. The same rules hold for forums and files.

use std::collections::BTreeSet;

use loop_proto::disk_space;
use loop_raft_store::machine::Peer;

/// Owners who must have what no anchor has.
pub const OWNERS_MIN: usize = 2;
/// So many anchors hold each forum and each file while they have room. Any one hub can then fail while all volunteers sleep.
pub const ANCHORS_WANTED: usize = 2;

/// A level of use. Data comes below a lower one than it leaves above, so nothing moves to and fro.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watermark {
    /// Up to here a peer gets copies that could be elsewhere.
    Fill,
    /// Above this, what is not in use leaves.
    Idle,
    /// Up to here an anchor gets what is new or in demand.
    Recall,
    /// Above this, what is in use leaves too. The rest is for uploads, confined forums and growth.
    High,
    /// Above this, operators are warned.
    Warning,
    /// The limit.
    Full,
}

/// A peer's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// Bytes in its folder.
    pub used: u64,
    /// Of these, published files and images.
    pub files: u64,
    /// What `used` may grow to.
    pub limit: u64,
    is_anchor: bool,
    /// Lower watermarks for a while.
    pub(crate) reservation: Reservation,
}

/// Room that an anchor keeps for a large forum: the levels to which three of its watermarks are lowered meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reservation {
    /// It gets nothing above this that could be elsewhere.
    pub(crate) fill: u64,
    /// What is not in use leaves above this.
    pub(crate) idle: u64,
    /// What is in use leaves above this, and does not come back.
    pub(crate) in_use: u64,
}

impl Reservation {
    const NONE: Self = Self { fill: u64::MAX, idle: u64::MAX, in_use: u64::MAX };
}

impl Space {
    /// Of a peer that reports these numbers.
    pub fn new(used: u64, files: u64, limit: u64, is_anchor: bool) -> Self {
        Self { used, files: files.min(used), limit, is_anchor, reservation: Reservation::NONE }
    }

    /// The same with room kept for a forum.
    pub fn reserving(self, reservation: Reservation) -> Self {
        Self { reservation, ..self }
    }

    pub(crate) fn level(self, mark: Watermark) -> u64 {
        let (of_anchor, of_volunteer, most) = match mark {
            Watermark::Fill => (55, 80, self.reservation.fill),
            Watermark::Idle => (60, 85, self.reservation.idle),
            Watermark::Recall => (70, 80, self.reservation.in_use),
            Watermark::High => (75, 85, u64::MAX),
            Watermark::Warning => (80, 88, u64::MAX),
            Watermark::Full => (100, 100, u64::MAX),
        };
        disk_space::level(self.limit, if self.is_anchor { of_anchor } else { of_volunteer }).min(most)
    }

    fn in_use_level(self) -> u64 {
        self.level(Watermark::High).min(self.reservation.in_use)
    }

    /// Bytes that are left below a watermark.
    pub fn room(self, mark: Watermark) -> u64 {
        self.level(mark).saturating_sub(self.used)
    }

    /// Whether so many bytes more stay below a watermark.
    pub fn fits(self, bytes: u64, mark: Watermark) -> bool {
        bytes < self.room(mark)
    }

    /// Whether it has reached a watermark.
    pub fn has_reached(self, mark: Watermark) -> bool {
        self.room(mark) == 0
    }

    /// How many bytes of a `part` of what it uses are to leave. Forums and files each bear their share of the excess, so that both
    /// together free no more than is needed.
    pub fn excess_of(self, part: u64, is_in_use: bool) -> u64 {
        let level = if is_in_use { self.in_use_level() } else { self.level(Watermark::Idle) };
        let excess = self.used.saturating_sub(level);
        let share = (u128::from(excess) * u128::from(part)).div_ceil(self.used.max(1).into());
        u64::try_from(share).unwrap_or(u64::MAX).min(excess)
    }

    /// Whether a copy leaves even if no other peer can take its place.
    pub fn is_critical(self) -> bool {
        self.used >= if self.is_anchor { self.in_use_level() } else { self.limit }
    }
}

/// Returns how many of a forum's `copies` belong on anchors. A second anchor does not take the last place, because only a volunteer's
/// copy outlives the hubs.
pub fn anchors_among(copies: usize) -> usize {
    copies.saturating_sub(1).clamp(1, ANCHORS_WANTED)
}

/// Whose machine it is, as far as an operator has said so. All others count as one owner's.
pub fn owner_of(peer: &Peer) -> &str {
    if peer.by_token.is_some() { "" } else { &peer.owner }
}

/// Whether good copies on these peers let another peer give up its own: one is an anchor, or they have different owners.
pub fn are_enough<'a>(keepers: impl IntoIterator<Item = &'a Peer>) -> bool {
    let mut owners = BTreeSet::new();
    keepers.into_iter().any(|peer| {
        owners.insert(owner_of(peer));
        peer.is_anchor() || owners.len() >= OWNERS_MIN
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::balance::PeerLoad;

    #[test]
    fn excess_follows_use_and_share() {
        for (used, is_anchor, part, is_in_use, excess) in [
            (600, true, 600, false, 0),
            (700, true, 700, false, 100),
            (700, true, 350, false, 50),
            (700, true, 700, true, 0),
            (800, true, 800, true, 50),
            (800, false, 800, false, 0),
            (900, false, 900, true, 50),
            (u64::MAX, false, u64::MAX, true, u64::MAX - 850),
        ] {
            assert_eq!(Space::new(used, 0, 1000, is_anchor).excess_of(part, is_in_use), excess, "{used}");
        }
    }

    #[test]
    fn a_large_disk_is_used_up_to_its_last_gigabytes() {
        assert_eq!(Space::new(990 << 30, 0, 1000 << 30, true).room(Watermark::Idle), 6 << 30);
    }

    #[test]
    fn status_warns_before_anything_is_refused() {
        for limit in (21..=40).map(|bits| 1_u64 << bits) {
            for is_anchor in [true, false] {
                let used = Space::new(0, 0, limit, is_anchor).level(Watermark::Warning);
                let mut load = PeerLoad { disk_bytes: used, ..PeerLoad::default() };
                load.limits.disk_bytes = limit;
                assert!(load.has_disk(), "forums are refused at a limit of {limit}");
                assert!(used < disk_space::images_level(limit), "images are refused at a limit of {limit}");
            }
        }
    }
}
