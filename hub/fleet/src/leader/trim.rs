//! Forgets the part of the log that everybody who may still come for it has on disk.

use std::time::Duration;

use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId},
    v1::{self, command},
};
use loop_raft_store::machine::{Forum, HubState, Replica, aside::ENDED_MAX, state::Counts};
use tokio::time::Instant;

use super::{
    context::{LeaderContext, TRIED_FOR},
    kept::{Position, Sight, durable_watermark},
    watch::{Present, Watch},
};

/// Records kept although everybody has them: a peer that reconnects with an older cursor finds them still there.
const KEEP: u64 = 10_000;
/// Fewer are kept where they take more than this, as those of an import do.
const KEEP_BYTES: u64 = 16 << 20;
/// Not worth a log entry below this.
const TRIM_MIN: u64 = 1_000;
/// Nor below this part of what the log may hold, which lets a small log be trimmed in time.
const TRIM_PART: u64 = 20;
/// Records looked at in one go while the state is locked for reading, and how often at once.
pub const PORTION: usize = 1024;
const PORTIONS_MAX: usize = 128;
/// How often at once some forums are found that the log need not wait for.
const ASIDE_ROUNDS_MAX: usize = 64;
/// After one did not fit, none is tried for so long.
const FULL_FOR: Duration = Duration::from_secs(10);
/// A new leader may not know of everybody who is there before that.
const KNOWN_WITHIN: Duration = Duration::from_secs(2);

/// What this leader has seen of the log. Forgotten with the lead.
#[derive(Default)]
pub(super) struct Trimming {
    /// Up to here all records are on enough disks.
    durable_watermark: u64,
    /// Where the last look at forums that are kept aside ended; 0: it saw all.
    aside_after: u32,
    /// When one did not fit.
    full_at: Option<Instant>,
    /// When this leader looked first.
    since: Option<Instant>,
}

impl Trimming {
    /// Proposes new trim points if they are worth it: one for what nobody waits for any more, and one for what the
    /// machine may give up when its budget is used up. A peer that is lost holds neither back; when it is back it starts
    /// again. So does a peer that is far behind while a hub is short of memory.
    pub(super) async fn step(&mut self, cx: &LeaderContext, watch: &Watch, present: &Present) {
        self.look(cx, watch, present).await;
        for _ in 0..ASIDE_ROUNDS_MAX {
            if !self.set_aside(cx, watch, present).await {
                break;
            }
            self.look(cx, watch, present).await;
        }
        let kept = self.durable_watermark;
        let is_short_of_memory = cx.mesh.group.memory.is_short_anywhere();
        let (through, durable_watermark) = cx.log.read(|state| {
            let eager = Bug::TrimPastSeeding.is_on();
            let (worth_max, keep) = if eager { (1, 0) } else { worth_and_keep(&state.counts()) };
            let worth = (state.bounds().records_max / TRIM_PART).clamp(1, worth_max);
            if state.newest() < state.durable_watermark().min(state.trimmed_through()) + worth {
                return (0, None);
            }
            let given_up = |peer: PeerId| {
                watch.is_lost(state, peer, &cx.config.policy, present.at) || eager && is_seeding(state, peer)
            };
            let waited_for = |peer: &PeerId| !given_up(*peer);
            let slowest =
                slowest(state.peers().map(|peer| peer.id).filter(waited_for), |peer| watch.cursor(peer));
            let unaffordable =
                if is_short_of_memory { unaffordable_through(state, watch, present) } else { 0 };
            let through =
                slowest.unwrap_or(kept).max(unaffordable).min(kept).min(state.newest().saturating_sub(keep));
            let trims = through >= state.trimmed_through() + worth;
            let keeps = kept >= state.durable_watermark() + worth;
            (if trims { through } else { state.trimmed_through() }, (trims || keeps).then_some(kept))
        });
        let Some(durable_watermark) = durable_watermark else { return };
        let trim = command::Body::TrimTasks(v1::TrimTasks { through, durable_watermark });
        if let Err(error) = cx.log.propose(trim, TRIED_FOR).await {
            tracing::debug!(%error, "could not trim the log");
        }
    }

    /// Goes on along the log for as far as its records are kept.
    async fn look(&mut self, cx: &LeaderContext, watch: &Watch, present: &Present) {
        for _ in 0..PORTIONS_MAX {
            let from = self.durable_watermark;
            let position = |peer| position(watch, present, peer);
            self.durable_watermark = cx.log.read(|state| durable_watermark(state, from, PORTION, position));
            if self.durable_watermark < from + PORTION as u64 {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Has kept aside what the copies of some forums lack of which nobody is there, so that the log goes on without them; and no
    /// more for those of which somebody is back. Whether the log waits for fewer forums now.
    async fn set_aside(&mut self, cx: &LeaderContext, watch: &Watch, present: &Present) -> bool {
        let is_full = self.full_at.is_some_and(|at| present.at.duration_since(at) < FULL_FOR);
        let is_new = present.at.duration_since(*self.since.get_or_insert(present.at)) < KNOWN_WITHIN;
        let (from, after) = (self.durable_watermark, self.aside_after);
        let (due, looked_through) = cx.log.read(|state| {
            let sight = Sight::new(state, |peer| position(watch, present, peer));
            let may_begin = !is_full && !is_new;
            let begin = if may_begin { sight.deserted(from, PORTION) } else { Vec::new() };
            let watermark = from.max(state.durable_watermark());
            let (mut end, mut looked_through) = (Vec::new(), 0);
            for (looked_at, (forum, kept)) in state.aside().after(after).enumerate() {
                if looked_at == PORTION || end.len() == ENDED_MAX {
                    break;
                }
                looked_through = forum.get();
                end.extend(sight.is_back(forum, kept, watermark).then_some(forum.get()));
            }
            (v1::KeepAside { begin, end, watermark, as_of: state.newest() }, looked_through)
        });
        // Behind the last there is none, and the next look begins anew.
        self.aside_after = looked_through;
        if due.begin.is_empty() && due.end.is_empty() {
            return false;
        }
        let begun: Vec<ForumId> = due.begin.iter().filter_map(|begin| ForumId::new(begin.forum_id)).collect();
        if let Err(error) = cx.log.propose(command::Body::KeepAside(due), TRIED_FOR).await {
            tracing::debug!(%error, "could not have anything kept aside");
            return false;
        }
        let is_aside = |state: &HubState| begun.iter().all(|forum| state.aside().get(*forum).is_some());
        if !cx.log.read(is_aside) {
            self.full_at = Some(present.at);
            tracing::warn!(
                "what forums without any peer lack does not fit beside the log, which waits for them"
            );
        }
        !begun.is_empty()
    }
}

/// How many records are worth a trim at most, and how many it leaves.
fn worth_and_keep(counts: &Counts) -> (u64, u64) {
    let keep = KEEP.min(KEEP_BYTES * counts.records.max(1) as u64 / counts.records_bytes.max(1));
    ((TRIM_MIN * keep / KEEP).max(1), keep)
}

/// Returns the last record that goes for lack of memory. A peer that is taking a copy keeps its records, or it might never finish.
fn unaffordable_through(state: &HubState, watch: &Watch, present: &Present) -> u64 {
    let excess = excess(&state.counts());
    if excess == 0 {
        return 0;
    }
    let seeding = present.peers.keys().copied().filter(|peer| is_seeding(state, *peer));
    let needed_after = slowest(seeding, |peer| watch.cursor(peer)).unwrap_or(u64::MAX);
    needed_after.min(state.trimmed_through() + excess)
}

/// Returns about how many records must go so that the others fit into [`KEEP_BYTES`].
fn excess(counts: &Counts) -> u64 {
    let record_bytes = counts.records_bytes / counts.records.max(1) as u64;
    counts.records_bytes.saturating_sub(KEEP_BYTES) / record_bytes.max(1)
}

/// Where a peer is, or was when this leader saw it last.
fn position(watch: &Watch, present: &Present, peer: PeerId) -> Option<Position> {
    match present.peers.get(&peer) {
        Some(at) => Some(Position { cursor: at.cursor(), is_here: true }),
        None => watch.cursor(peer).map(|cursor| Position { cursor, is_here: false }),
    }
}

/// Whether a copy is on its way to this peer.
fn is_seeding(state: &HubState, peer: PeerId) -> bool {
    let joins = |forum: &Forum| forum.replica(peer).and_then(Replica::joining).is_some();
    state.forums_of(peer).any(joins)
}

/// The lowest cursor of these peers; 0 if one of them was never seen; `None` if there are none.
fn slowest(peers: impl Iterator<Item = PeerId>, cursor: impl Fn(PeerId) -> Option<u64>) -> Option<u64> {
    peers.map(|peer| cursor(peer).unwrap_or(0)).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_large_records_fewer_are_kept() {
        let none = HubState::new(loop_raft_store::machine::Bounds::STANDARD).counts();
        let of = |records, each: u64| {
            worth_and_keep(&Counts { records, records_bytes: records as u64 * each, ..none })
        };
        assert_eq!([of(0, 0), of(20_000, 700)], [(TRIM_MIN, KEEP); 2]);
        assert_eq!([of(2000, 64 << 10), of(3, 32 << 20)], [(25, 256), (1, 0)]);
    }

    #[test]
    fn only_a_long_log_is_cut_for_lack_of_memory() {
        let none = HubState::new(loop_raft_store::machine::Bounds::STANDARD).counts();
        let of = |records| excess(&Counts { records, records_bytes: records as u64 * 1024, ..none });
        assert_eq!([0, 16_384, 116_384].map(of), [0, 0, 100_000]);
    }

    #[test]
    fn a_peer_that_is_waited_for_and_was_never_seen_holds_everything_back() {
        let peer = |id| PeerId::new(id).unwrap();
        let cursor = |p| (p == peer(1)).then_some(9);
        assert_eq!(slowest([peer(1)].into_iter(), cursor), Some(9));
        assert_eq!(slowest([peer(1), peer(2)].into_iter(), cursor), Some(0));
        assert_eq!(slowest([].into_iter(), cursor), None);
    }
}
