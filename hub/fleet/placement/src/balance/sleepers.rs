//! Volunteers who switch their machines off regularly, and the rules that keep this from causing copies every night.
//!
//! Such a peer is a *sleeper*, and its usual absence is its *night*, however long that is. When two holders of a forum
//! sleep at once, the last live copy is doubled. If the new copy were dropped in the morning, it would be made again in the
//! evening. So the forum keeps it as a *reserve*, and a sleeper loses its place only to a peer with other hours.

use super::{forum_view::ForumView, view::View};
use crate::space::ANCHORS_WANTED;

impl View<'_> {
    /// Counts the forum's other holders, apart from `except`, that sleep at the same hours as `peer`.
    pub fn shared_nights(&self, forum: &ForumView, peer: usize, except: Option<usize>) -> usize {
        let Some(habit) = self.peers[peer].habit else { return 0 };
        let others = forum.holders().filter(|other| *other != peer && Some(*other) != except);
        others.filter_map(|other| self.peers[other].habit).filter(|other| habit.is_like(*other)).count()
    }

    /// Returns whether both are sleepers, and `peer` has been awake for clearly longer than `other`.
    pub fn sleeps_before(&self, peer: usize, other: usize) -> bool {
        let habits = self.peers[peer].habit.zip(self.peers[other].habit);
        habits.is_some_and(|(habit, other)| habit.morning_ms < other.morning_ms && !habit.is_like(other))
    }

    /// Returns whether a forum on these peers has one copy more than wanted, and would soon need it again.
    ///
    /// That is so if several of them sleep, or if one is an anchor that will evict the forum when it is quiet.
    pub fn keeps_reserve(&self, serving: &[usize], wanted: usize) -> bool {
        if serving.len() != wanted + 1 || serving.len() > self.policy.replicas_max {
            return false;
        }

        let mut anchors = 0;
        let mut sleepers = 0;
        let mut absent = 0;
        let mut may_be_evicted = false;
        for holder in serving {
            let peer = &self.peers[*holder];
            if !peer.stays || !peer.proven || peer.is_at_limit {
                return false;
            }
            anchors += usize::from(peer.is_anchor);
            sleepers += usize::from(peer.habit.is_some());
            absent += usize::from(peer.habit.is_none() && !peer.connected);
            may_be_evicted |= peer.is_small_anchor;
        }

        // Beside a known sleeper, an absent peer may well be in its first night.
        let may_be_doubled = wanted > 1 && sleepers > 0 && sleepers + absent > 1;
        may_be_evicted && anchors <= ANCHORS_WANTED || may_be_doubled && anchors < ANCHORS_WANTED
    }

    /// Of these absent holders, returns the one whose night the others cover best, if all of them are sleepers.
    pub fn middle_sleeper(&self, absent: impl Iterator<Item = usize>) -> Option<usize> {
        let mornings = absent.map(|peer| Some((self.peers[peer].habit?.morning_ms, peer)));
        let mut mornings: Vec<(u64, usize)> = mornings.collect::<Option<_>>()?;
        mornings.sort_unstable();
        mornings.get(mornings.len() / 2).map(|(_, peer)| *peer)
    }

    /// Returns whether a forum with one live copy gains anything lasting if `target` takes the place of `absent`.
    ///
    /// An exchange of sleepers with the same hours gains nothing, and the next night would reverse it.
    pub fn is_worth_replacing(&self, forum: &ForumView, absent: usize, target: usize) -> bool {
        if self.peers[absent].habit.is_none() || !self.peers[absent].stays {
            return true;
        }
        let Some(habit) = self.peers[target].habit else {
            return self.counts(target) && self.has_spare_room(target, forum.id);
        };

        // The peer that woke later will stay longer. A proven peer stays for at least the length of its night.
        let night_ago_ms = self.state.elapsed_time().0.saturating_sub(habit.night_ms);
        let live = forum.live.iter().find_map(|peer| self.peers[*peer].habit);
        let stays_awake = habit.morning_ms > live.map_or(night_ago_ms, |live| live.morning_ms);
        stays_awake && self.shared_nights(forum, target, None) == 0
    }
}
