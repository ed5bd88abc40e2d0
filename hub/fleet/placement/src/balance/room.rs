//! Whether a forum fits on a peer's disk, with the copies that are on their way.

use loop_proto::ids::ForumId;
use loop_raft_store::machine::InvitationStatus;

use super::{
    forum_view::{ForumView, position},
    load::Usage,
    view::View,
};
use crate::{
    demand::Demand,
    space::{Space, Watermark},
};

/// A new copy may be missing from its peer's report for so long, milliseconds.
const REPORTED_WITHIN_MS: u64 = 3_000;
/// A copy that could be elsewhere needs so many times its size: it is there twice until it is installed, and sizes are estimates.
pub(super) const MARGIN: u64 = 2;

impl<'a> View<'a> {
    /// Has the plan respect disk limits.
    pub fn count_space(&mut self, usage: &'a Usage) {
        self.usage = Some(usage);
        let forum_bytes = usage.sizes.values().copied().fold(0, u64::saturating_add);
        let is_small = |space: Space| {
            space.used.max(forum_bytes.saturating_add(space.files)) >= space.level(Watermark::Fill)
        };
        for peer in &mut self.peers {
            peer.space = usage.spaces.get(&peer.id).copied();
            peer.is_small_anchor = peer.is_anchor && peer.space.is_some_and(is_small);
        }
        let state = self.state;
        for copy in state.open_invitations() {
            self.count_copy(copy.forum, position(copy.target), copy.replaces.map(position));
        }
        for copy in state.invitations_newest_first() {
            let is_new = self.now_ms().saturating_sub(copy.changed_at.0) < REPORTED_WITHIN_MS;
            if is_new && copy.status == InvitationStatus::Completed {
                self.count_copy(copy.forum, position(copy.target), None);
            }
        }
        self.reserve_room();
    }

    /// Counts a copy that is on its way.
    pub fn count_copy(&mut self, forum: ForumId, target: usize, replaces: Option<usize>) {
        let bytes = self.size(forum).unwrap_or(0);
        if let Some(space) = &mut self.peers[target].space {
            space.used = space.used.saturating_add(bytes);
        }
        if let Some(replaced) = replaces.map(|peer| &mut self.peers[peer]) {
            replaced.leaving_bytes = replaced.leaving_bytes.saturating_add(bytes);
        }
    }

    /// Bytes of a forum, if it was measured.
    pub fn size(&self, forum: ForumId) -> Option<u64> {
        let measured = *self.usage?.sizes.get(&forum)?;
        Some(self.size_max(forum).map_or(measured, |most| measured.min(most)))
    }

    /// A forum is no larger than a database that it is in. The largest one counts, so that no single peer can make it look empty.
    fn size_max(&self, forum: ForumId) -> Option<u64> {
        let spaces = &self.usage?.spaces;
        let holders = self.state.forum(forum)?.serving().filter_map(|peer| spaces.get(&peer));
        holders.map(|space| space.used - space.files).max()
    }

    /// The uses of a forum, and the time on their clock.
    pub fn demand(&self, forum: ForumId) -> (Demand, u64) {
        let of = |usage: &Usage| (usage.demand.get(&forum).copied().unwrap_or_default(), usage.now_ms);
        self.usage.map(of).unwrap_or_default()
    }

    /// Whether a copy that the forum needs fits without being evicted at once.
    pub fn has_room(&self, peer: usize, forum: &ForumView) -> bool {
        let mark = if forum.is_confined { Watermark::Full } else { Watermark::High };
        self.peers[peer].space.is_none_or(|space| space.fits(self.size(forum.id).unwrap_or(0), mark))
    }

    /// Whether a copy fits that could be elsewhere.
    pub fn has_spare_room(&self, peer: usize, forum: ForumId) -> bool {
        self.peers[peer].space.is_none_or(|space| {
            let (demand, now_ms) = self.demand(forum);
            let mark = if demand.recalls_forum(now_ms) { Watermark::Recall } else { Watermark::Fill };
            let bytes = self.size(forum).or_else(|| self.size_max(forum)).unwrap_or(0);
            space.fits(bytes, mark) && space.fits(bytes.saturating_mul(MARGIN), Watermark::Warning)
        })
    }
}
