//! Moves a forum's primary when it is gone, or when it leaves a task unanswered for too long.
//!
//! Looks at forums whose primary is gone or that wait, by the log's indexes, and at a bounded number of them at once: where nobody
//! can take over there may be many for long.

use std::time::Duration;

use futures::future::join_all;
use loop_hub_consensus::log::{IndexHistory, ProposeError};
use loop_net::rtt::RTT_MAX;
use loop_proto::{
    ids::{ForumEpoch, ForumId, PeerId, TaskId},
    limits::ANCHOR_LAG_RECORDS,
    v1::{self, command},
};
use loop_raft_store::machine::{Forum, HubState, Replica};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use super::{
    context::{LeaderContext, TRIED_FOR},
    plugin_primaries::PluginPrimaries,
    watch::{Present, Watch},
};
use crate::config::TAKEOVER;

/// A peer that is nowhere for this long is gone. A reconnect takes a fraction of it, and four round trips.
const ABSENT_AFTER: Duration = Duration::from_millis(400);
/// Where somebody waits for an answer, its forums are not left to it for as long. The others are: when a hub falls, all its peers are away
/// for a moment.
const MISSED_AFTER: Duration = Duration::from_millis(75);
/// Records by which two replicas may differ and still be equally good: less than a heartbeat's time.
const NEAR: u64 = 256;
/// A busy anchor has applied more than its cursor says: one transaction is on its way to the disk while it gathers the next.
const NEAR_FOR_ANCHORS: u64 = 2 * ANCHOR_LAG_RECORDS;
/// Primaries moved in one step, so that the loss of a busy peer does not flood the log.
const MOVES_MAX: usize = 256;
/// Forums of either kind looked at in one step; the next one goes on behind them. Less than a millisecond's worth.
pub const LOOKED_AT_MAX: usize = 2048;

/// What the leader has seen so far. Forgotten with the lead.
#[derive(Default)]
pub(super) struct Takeover {
    /// The newest record at each look, as far back as a task may be unanswered.
    looks: IndexHistory,
    /// Where the last look at the forums of gone peers ended; `None`: it saw all.
    led_after: Option<(PeerId, ForumId)>,
    /// Where the last look at the forums that wait ended; `None`: it saw all.
    waiting_from: Option<TaskId>,
    plugins: PluginPrimaries,
}

/// How long a primary has to answer a task.
#[derive(Clone, Copy)]
struct Patience {
    configured: Duration,
    hub_rtt: Duration,
}

impl Patience {
    /// A task and its answer take two round trips between hubs and one to the peer. One more of each allows for a lost packet.
    fn with_peer(self, peer_rtt: Duration) -> Duration {
        match self.configured {
            TAKEOVER => TAKEOVER + self.hub_rtt * 3 + peer_rtt * 2,
            configured => configured,
        }
    }
}

struct Move {
    forum: ForumId,
    to: PeerId,
    epoch: ForumEpoch,
}

impl Takeover {
    /// Looks once and proposes what is due. Returns the forums whose primary has moved.
    pub(super) async fn step(
        &mut self,
        cx: &LeaderContext,
        watch: &Watch,
        present: &Present,
    ) -> Vec<ForumId> {
        let patience = Patience { configured: cx.config.takeover, hub_rtt: cx.mesh.group.rtt() };
        let moves = cx.log.read(|state| {
            let mut moves = self.due(state, watch, present, patience);
            let to_plugins = self.plugins.due(state, &cx.config.plugin_peers, present).into_iter();
            moves.extend(
                to_plugins
                    .filter_map(|(forum, to)| Some(Move { forum, to, epoch: state.forum(forum)?.epoch })),
            );
            moves
        });
        propose_all(cx, moves).await
    }

    fn due(&mut self, state: &HubState, watch: &Watch, present: &Present, patience: Patience) -> Vec<Move> {
        self.looks.record(present.at, state.newest(), patience.with_peer(RTT_MAX));
        let stuck_since = self.looks.older_than(patience.with_peer(Duration::ZERO), present.at).unwrap_or(0);
        let away = |peer: &PeerId| watch.absent_for(*peer, present.at).unwrap_or_default();
        let missed = state.primaries().filter(|peer| away(peer) >= MISSED_AFTER);
        let is_gone = |peer: &PeerId| away(peer) >= ABSENT_AFTER + watch.rtt(*peer) * 4 + patience.hub_rtt;
        let (gone, missed): (Vec<PeerId>, Vec<PeerId>) = missed.partition(is_gone);
        let mut moves = Vec::new();
        self.of_gone_peers(state, &gone, |forum| moves.extend(succeed(state, forum, present)));
        of_missed_peers(state, &missed, stuck_since, |forum| moves.extend(succeed(state, forum, present)));
        // A far primary has longer to answer.
        let looks = std::mem::take(&mut self.looks);
        self.stuck(state, stuck_since, |since, forum| {
            let rtt = present.peers.get(&forum.primary).map_or(Duration::ZERO, |at| at.rtt());
            if looks.older_than(patience.with_peer(rtt), present.at) >= Some(since.get()) {
                moves.extend(succeed(state, forum, present));
            }
        });
        self.looks = looks;
        moves
    }

    /// Shows forums whose primary is one of these peers, which are in order.
    fn of_gone_peers(&mut self, state: &HubState, gone: &[PeerId], mut show: impl FnMut(&Forum)) {
        let begin = self.led_after.take();
        let first = begin.map_or(0, |(peer, _)| gone.partition_point(|gone| *gone < peer));
        let mut looked_at = 0;
        for peer in &gone[first..] {
            let after = begin.filter(|(at, _)| at == peer).map_or(0, |(_, forum)| forum.get());
            for forum in state.forums_led_by(*peer, after) {
                show(forum);
                looked_at += 1;
                if looked_at == LOOKED_AT_MAX {
                    self.led_after = Some((*peer, forum.id));
                    return;
                }
            }
        }
    }

    /// Shows forums whose oldest task has been the next one since this record or an earlier one.
    fn stuck(&mut self, state: &HubState, through: u64, mut show: impl FnMut(TaskId, &Forum)) {
        let Some(first) = self.waiting_from.take().or(TaskId::new(1)) else { return };
        let waiting = state.forums_waiting(first).take_while(|(since, _)| since.get() <= through);
        for (looked_at, (since, forum)) in waiting.enumerate() {
            // One record makes one forum wait, so none is passed over.
            if looked_at == LOOKED_AT_MAX {
                self.waiting_from = Some(since);
                return;
            }
            show(since, forum);
        }
    }
}

/// Moves the forums in which somebody waits for a primary that a new leader does not reach. Returns those that have moved.
///
/// The peers of a frozen `predecessor` are still listed as connected to it, so they count only if it has answered this leader.
pub(super) async fn after_election(
    cx: &LeaderContext,
    predecessor: Option<u64>,
    leading_for: Duration,
) -> Vec<ForumId> {
    if leading_for < MISSED_AFTER + cx.mesh.group.rtt() {
        return Vec::new();
    }
    let (own, acks) = (cx.mesh.group.own_id(), cx.raft.data_metrics().borrow_watched().heartbeat.clone());
    let has_answered =
        |hub| hub == own || acks.as_ref().and_then(|acks| acks.get(&hub)).is_some_and(Option::is_some);
    let peers = cx
        .mesh
        .presence
        .everyone()
        .into_iter()
        .filter(|(_, at)| Some(at.hub(own)) != predecessor || has_answered(at.hub(own)));
    let present = Present { at: Instant::now(), peers: peers.collect() };
    let mut moves = Vec::new();
    cx.log.read(|state| {
        let missed: Vec<PeerId> =
            state.primaries().filter(|peer| !present.peers.contains_key(peer)).collect();
        of_missed_peers(state, &missed, 0, |forum| moves.extend(succeed(state, forum, &present)));
    });
    propose_all(cx, moves).await
}

/// Shows forums whose primary is one of these peers and in which somebody has begun to wait after this record: it was newest not long ago.
fn of_missed_peers(state: &HubState, missed: &[PeerId], after: u64, show: impl FnMut(&Forum)) {
    let Some(first) = TaskId::new(after.saturating_add(1)).filter(|_| !missed.is_empty()) else { return };
    let waiting = state.forums_waiting(first).take(LOOKED_AT_MAX).map(|(_, forum)| forum);
    waiting.filter(|forum| missed.contains(&forum.primary)).for_each(show);
}

fn succeed(state: &HubState, forum: &Forum, present: &Present) -> Option<Move> {
    Some(Move { forum: forum.id, to: successor(state, forum, present)?, epoch: forum.epoch })
}

/// A connected serving replica that is as far along the log as any, rather one whose copy is confirmed; not the present
/// primary. Without a confirmed one, a replica that was replaced and has not been let go: it has followed the log, too.
fn successor(state: &HubState, forum: &Forum, present: &Present) -> Option<PeerId> {
    let pick_of = |wanted: fn(&Replica) -> bool| {
        let others = forum.replicas.iter().filter(|replica| replica.peer != forum.primary && wanted(replica));
        let there =
            others.filter_map(|replica| Some((replica.peer, present.peers.get(&replica.peer)?.cursor())));
        let is_anchor = |peer| state.peer(peer).is_some_and(|peer| peer.is_anchor());
        pick(forum.id, &there.collect::<Vec<_>>(), is_anchor)
    };
    pick_of(Replica::is_confirmed)
        .or_else(|| pick_of(Replica::is_replaced))
        .or_else(|| pick_of(Replica::is_serving))
}

/// One of those that are about as far as the furthest. The forums of a peer that is gone go to all of them in turn, not
/// all to one.
fn pick(forum: ForumId, candidates: &[(PeerId, u64)], is_anchor: impl Fn(PeerId) -> bool) -> Option<PeerId> {
    let furthest = candidates.iter().map(|(_, cursor)| *cursor).max()?;
    let near: Vec<PeerId> = candidates
        .iter()
        .filter(|(peer, cursor)| {
            cursor.saturating_add(if is_anchor(*peer) { NEAR_FOR_ANCHORS } else { NEAR }) >= furthest
        })
        .map(|(peer, _)| *peer)
        .collect();
    near.get(forum.get() as usize % near.len().max(1)).copied()
}

async fn propose_all(cx: &LeaderContext, moves: Vec<Move>) -> Vec<ForumId> {
    let moves = moves.into_iter().take(MOVES_MAX).map(|due| propose(cx, due));
    join_all(moves).await.into_iter().flatten().collect()
}

async fn propose(cx: &LeaderContext, due: Move) -> Option<ForumId> {
    let command = command::Body::MovePrimary(v1::MovePrimary {
        forum_id: due.forum.get(),
        to_peer: due.to.get(),
        expected_epoch: due.epoch.0,
    });
    // Not tried again here: the next look decides anew on what is there then.
    match cx.log.propose(command, TRIED_FOR).await {
        Err(ProposeError::Rejected(no)) => {
            tracing::debug!(forum = %due.forum, to = %due.to, code = ?no.code(), "a primary was not moved");
            None
        }
        Ok(_) => {
            tracing::info!(forum = %due.forum, to = %due.to, epoch = %due.epoch, "moved a primary");
            Some(due.forum)
        }
        Err(error) => {
            tracing::warn!(forum = %due.forum, %error, "could not move a primary");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{self, bounds::Bounds};

    use super::*;

    fn peer(id: u32) -> PeerId {
        PeerId::new(id).unwrap()
    }

    /// Peer 1 leads `forums` forums, each of which waits for one answer since record 3 times its number.
    fn state(forums: u32) -> HubState {
        let mut state = HubState::new(Bounds { forum_id_first: 1, ..Bounds::default() });
        let mut commands = 0u64;
        let mut apply = |body| {
            commands += 1;
            let request_id = [commands.to_be_bytes(); 2].concat().into();
            machine::apply_command(&mut state, v1::Command { request_id, at_ms: 1, body: Some(body) });
        };
        let secret_hash = vec![1; 32].into();
        apply(command::Body::RegisterPeer(v1::RegisterPeer {
            name: "p".into(),
            secret_hash,
            ..Default::default()
        }));
        for forum in 1..=forums {
            let key = [forum.to_be_bytes(); 4].concat().into();
            apply(command::Body::OpenForum(v1::OpenForum { key, replicas: vec![1], ..Default::default() }));
            apply(command::Body::AppendTask(v1::AppendTask { forum_id: forum, ..Default::default() }));
        }
        state
    }

    #[test]
    fn of_many_forums_that_nobody_can_take_over_each_has_its_turn() {
        let forums = u32::try_from(LOOKED_AT_MAX).unwrap() + 10;
        let state = state(forums);
        let mut takeover = Takeover::default();
        let (mut led, mut stuck) = (Vec::new(), Vec::new());
        for look in 1..=2 {
            takeover.of_gone_peers(&state, &[peer(1), peer(2)], |forum| led.push(forum.id.get()));
            takeover.stuck(&state, state.newest(), |_, forum| stuck.push(forum.id.get()));
            assert!(led.len() <= look * LOOKED_AT_MAX && stuck.len() <= look * LOOKED_AT_MAX);
        }
        assert!(led.iter().copied().eq(1..=forums) && stuck.iter().copied().eq(1..=forums));
        takeover.of_gone_peers(&state, &[peer(1)], |forum| led.push(forum.id.get()));
        assert_eq!(led[forums as usize], 1, "and then again");
        let mut waits = 0;
        Takeover::default().stuck(&state, state.newest() - 1, |_, _| waits += 1);
        assert_eq!(waits, LOOKED_AT_MAX);
    }

    #[test]
    fn a_peer_that_is_away_for_a_moment_loses_only_forums_in_which_somebody_has_just_begun_to_wait() {
        let state = state(5);
        let shown = |missed: &[PeerId]| {
            let mut shown = Vec::new();
            of_missed_peers(&state, missed, 9, |forum| shown.push(forum.id.get()));
            shown
        };
        assert_eq!(shown(&[peer(1)]), [4, 5]);
        assert!(shown(&[peer(2)]).is_empty() && shown(&[]).is_empty());
    }

    #[test]
    fn default_patience_follows_the_round_trips_and_a_configured_one_does_not() {
        let [hub_rtt, peer_rtt] = [300, 600].map(Duration::from_millis);
        let patience_ms =
            |ms| Patience { configured: Duration::from_millis(ms), hub_rtt }.with_peer(peer_rtt).as_millis();
        assert_eq!([patience_ms(1000), patience_ms(1500)], [3100, 1500]);
    }

    #[test]
    fn forums_of_a_peer_that_is_gone_go_to_all_that_are_near_and_to_nobody_far_behind() {
        let candidates =
            [(peer(1), 10_000), (peer(2), 9_900), (peer(3), 6_000), (peer(4), 6_000), (peer(5), 1_000)];
        let is_anchor = |candidate| candidate >= peer(4);
        let picked = |forum| pick(ForumId::new(forum).unwrap(), &candidates, is_anchor).unwrap();
        let mut picked: Vec<PeerId> = (1..=10).map(picked).collect();
        picked.sort_unstable();
        picked.dedup();
        assert_eq!(picked, [peer(1), peer(2), peer(4)]);
        assert_eq!(pick(ForumId::new(1).unwrap(), &[], is_anchor), None);
    }
}
