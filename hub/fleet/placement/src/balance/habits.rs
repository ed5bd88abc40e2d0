//! Volunteers who switch their machines off regularly, and the rules that keep this from causing copies every night.
//!
//! Such a peer is a *sleeper*, and its usual absence is its *night*, however long that is. When two holders of a forum
//! sleep at once, the last live copy is doubled. If the new copy were dropped in the morning, it would be made again in the
//! evening. So the forum keeps it as a *reserve*, and a sleeper loses its place only to a peer with other hours.

use loop_proto::ids::HubTime;
use loop_raft_store::machine::Attendance;

use super::{forum_view::ForumView, view::View};

/// Shorter absences are restarts, milliseconds.
const NIGHT_MIN_MS: u64 = 10_000;
/// A shorter absence counts only once it has been repeated, milliseconds.
const FIRST_NIGHT_MIN_MS: u64 = 60_000;
/// A sleeper is away for at least one part in so many of the time. A server with rare outages is no sleeper.
const AWAY_PART: u64 = 20;

/// When a sleeper is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Habit {
    night_ms: u64,
    /// When it last returned or, while it sleeps, when it is expected back. This is in the log's elapsed time.
    morning_ms: u64,
}

impl Habit {
    /// Returns the habit of a peer, if it is a sleeper.
    pub fn of(attendance: &Attendance, is_connected: bool, now: HubTime) -> Option<Self> {
        // The log learns of a return a moment after the planner does.
        let away_ms = attendance.away_ms(now);
        let night_ms = attendance.typical_absence_ms().or(away_ms.filter(|_| is_connected))?;
        let unfinished_ms = away_ms.filter(|_| !is_connected).unwrap_or(0);
        let known_ms = attendance.known_ms(now);
        let slept_ms = (known_ms - attendance.present_ms(now)).saturating_sub(unfinished_ms);
        let morning_ms = attendance.since.0.saturating_add(if attendance.connected { 0 } else { night_ms });

        let is_repeated = slept_ms > night_ms;
        let is_long = night_ms >= if is_repeated { NIGHT_MIN_MS } else { FIRST_NIGHT_MIN_MS };
        let is_frequent = slept_ms >= known_ms / AWAY_PART;
        let is_recent = night_ms >= now.0.saturating_sub(morning_ms) / AWAY_PART;
        (is_long && is_frequent && is_recent).then_some(Self { night_ms, morning_ms })
    }

    /// Returns whether both wake within half a night of each other.
    fn is_like(self, other: Self) -> bool {
        self.morning_ms.abs_diff(other.morning_ms) < self.night_ms.max(other.night_ms) / 2
    }
}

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
        anchors < 2 && (may_be_evicted || may_be_doubled)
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
