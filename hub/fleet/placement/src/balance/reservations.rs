//! Has an anchor make room for a large forum that is confined or in demand. A small one fits into what the watermarks keep free.

use std::collections::BTreeMap;

use loop_proto::ids::PeerId;
use loop_raft_store::machine::{Forum, Replica};

use super::{forum_view::position, pins::Pin, room::MARGIN, view::View};
use crate::space::{Reservation, Space, Watermark};

/// A forum is small if so many of it fit above the high watermark.
const SMALL: u64 = 3;

/// An anchor that could get a forum.
struct Anchor {
    peer: usize,
    /// Without any reservation.
    space: Space,
    /// Bytes of its confined forums, and of all that do not leave for one in demand. Counted when they are needed.
    kept: Option<(u64, u64)>,
}

impl View<'_> {
    /// Lowers the watermarks of the anchors that such forums wait for.
    pub fn reserve_room(&mut self) {
        let Some(usage) = self.usage else { return };
        let anchor = |peer: usize| {
            let view = &self.peers[peer];
            let space = *usage.spaces.get(&view.id).filter(|_| view.is_anchor && view.works)?;
            Some(Anchor { peer, space, kept: None })
        };
        let mut anchors: Vec<Anchor> = (0..self.peers.len()).filter_map(anchor).collect();
        let small = |anchor: &Anchor| (anchor.space.limit - anchor.space.level(Watermark::High)) / SMALL;
        let Some(small) = anchors.iter().map(small).min() else { return };

        let state = self.state;
        let large = usage.sizes.iter().filter(|(_, bytes)| **bytes > small);
        for forum in large.filter_map(|(id, _)| state.forum(*id)) {
            if self.waits_for_anchor(forum) {
                self.reserve_for(forum, &mut anchors);
            }
        }
    }

    /// The reservations of the peers that report a limit.
    pub fn reservations(&self) -> BTreeMap<PeerId, Reservation> {
        self.peers.iter().filter_map(|peer| Some((peer.id, peer.space?.reservation))).collect()
    }

    fn waits_for_anchor(&self, forum: &Forum) -> bool {
        let holders = || forum.serving().map(|peer| &self.peers[position(peer)]);
        let (demand, now_ms) = self.demand(forum.id);
        let lacks_copy = if self.state.is_confined(forum) {
            holders().filter(|peer| peer.stays && self.state.is_trusted(peer.id)).count()
                < self.wanted.of(self.state, forum)
        } else {
            demand.recalls_forum(now_ms) && !holders().any(|peer| peer.stays && peer.is_anchor)
        };
        lacks_copy && holders().any(|peer| peer.connected)
    }

    fn reserve_for(&mut self, forum: &Forum, anchors: &mut [Anchor]) {
        let (is_confined, bytes) = (self.state.is_confined(forum), self.size(forum.id).unwrap_or(0));
        let places = anchors.iter_mut().filter_map(|anchor| {
            let id = self.peers[anchor.peer].id;
            let is_arriving = forum.replica(id).and_then(Replica::joining).is_some();
            let is_vacated = !is_confined && self.pins.get(&(forum.id, id)) == Some(&Pin::Vacated);
            if is_vacated || forum.replica(id).is_some() && !is_arriving {
                return None;
            }
            let (confined, in_use) = *anchor.kept.get_or_insert_with(|| self.kept_by(id));
            let level =
                level_for(anchor.space, bytes, is_confined, if is_confined { confined } else { in_use })?;
            Some((is_arriving, anchor.peer, level, anchor.space.used.saturating_sub(level)))
        });
        let best = places.min_by_key(|(is_arriving, _, _, excess)| (!is_arriving, *excess));
        let Some((is_arriving, peer, level, _)) = best else { return };
        let Some(reservation) = self.peers[peer].space.as_mut().map(|space| &mut space.reservation) else {
            return;
        };

        reservation.fill = reservation.fill.min(level);
        // A copy that is arriving takes some of the room already, and nothing more has to leave for that.
        if !is_arriving {
            reservation.idle = reservation.idle.min(level);
            reservation.in_use = reservation.in_use.min(if is_confined { level } else { u64::MAX });
        }
    }

    fn kept_by(&self, anchor: PeerId) -> (u64, u64) {
        let (mut confined, mut in_use) = (0_u64, 0_u64);
        for forum in self.state.forums_of(anchor).filter(|forum| forum.is_served_by(anchor)) {
            let ((demand, now_ms), bytes) = (self.demand(forum.id), self.size(forum.id).unwrap_or(0));
            if self.state.is_confined(forum) {
                confined = confined.saturating_add(bytes);
            } else if demand.keeps_forum(now_ms) {
                in_use = in_use.saturating_add(bytes);
            }
        }
        (confined, confined.saturating_add(in_use))
    }
}

/// How much an anchor may use and still take a forum. `None`: the `kept` bytes alone are too many, so nothing leaves in vain.
fn level_for(space: Space, bytes: u64, is_confined: bool, kept: u64) -> Option<u64> {
    let below = |mark: Watermark, bytes: u64| space.level(mark).saturating_sub(bytes.saturating_add(1));
    let twice = bytes.saturating_mul(MARGIN);
    if is_confined {
        // It can go nowhere else, and its copy may be smaller than its rows, so it is tried even without the margin.
        (kept < below(Watermark::Full, bytes)).then(|| below(Watermark::Full, twice).max(kept))
    } else {
        Some(below(Watermark::Recall, bytes).min(below(Watermark::Warning, twice)))
            .filter(|level| kept < *level)
    }
}
