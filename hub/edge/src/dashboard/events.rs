//! Turns the changes between snapshots of the cluster into the sentences of the dashboard's list of events.

use std::collections::VecDeque;

use loop_proto::{
    cluster_changes::{Change, HubChange, PeerChange, Snapshot},
    v1::{self, ArchiveCondition, InvitationStatus, PeerState},
};
use serde::Serialize;

use crate::gateway::setup::SecretUses;

const EVENTS_MAX: usize = 50;

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Level {
    Good,
    Info,
    Warning,
}

#[derive(Serialize)]
pub struct Event {
    id: u64,
    at_ms: u64,
    level: Level,
    text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ArchiveState {
    Off,
    Behind,
    Current,
}

/// The newest events, and the state with which the next snapshot is compared.
#[derive(Default)]
pub struct EventLog {
    previous: Option<(Snapshot, ArchiveState)>,
    events: VecDeque<Event>,
}

impl EventLog {
    pub const fn newest_first(&self) -> &VecDeque<Event> {
        &self.events
    }

    /// Adds what has changed since the last call. `copies` is `None` while the archive is off.
    pub fn observe(&mut self, cluster: Snapshot, copies: Option<&[v1::ArchiveCopy]>, at_ms: u64) {
        let archive = match copies {
            None => ArchiveState::Off,
            Some(copies) if copies.iter().any(|copy| copy.condition() == ArchiveCondition::Current) => {
                ArchiveState::Current
            }
            Some(_) => ArchiveState::Behind,
        };
        match self.previous.take() {
            // A starting hub replays its log, and would report all that it finds there as new.
            None if !cluster.status.health.as_ref().is_some_and(|health| health.ready) => return,
            None => self.add(at_ms, (Level::Info, format!("Hub {} has started.", cluster.status.hub_id))),
            Some((before, archive_before)) => {
                let changes = cluster.changes_since(&before);
                // An election is listed after the loss of a hub, which is its usual cause.
                let (elections, others): (Vec<_>, Vec<_>) =
                    changes.iter().partition(|change| matches!(change, Change::Leader(_)));
                for change in others.into_iter().chain(elections) {
                    self.add(at_ms, describe(&cluster, change));
                }
                if archive != archive_before {
                    self.add(at_ms, describe_archive(archive_before, archive));
                }
            }
        }
        self.previous = Some((cluster, archive));
    }

    /// Adds what operators have done with secrets between two looks, through whichever hub.
    pub fn observe_secrets(&mut self, before: SecretUses, uses: SecretUses, at_ms: u64) {
        for (has_happened, text) in [
            (uses.backups != before.backups, "An operator, or a hub's daily duty, has made a backup."),
            (uses.recovery_keys != before.recovery_keys, "An operator was shown the recovery key."),
            (uses.rotations != before.rotations, "An operator has rotated the secrets."),
        ] {
            if has_happened {
                self.add(at_ms, (Level::Info, text.to_owned()));
            }
        }
    }

    fn add(&mut self, at_ms: u64, (level, text): (Level, String)) {
        let id = self.events.front().map_or(1, |newest| newest.id + 1);
        self.events.push_front(Event { id, at_ms, level, text });
        self.events.truncate(EVENTS_MAX);
    }
}

fn describe(cluster: &Snapshot, change: &Change<'_>) -> (Level, String) {
    use Level::{Good, Info, Warning};
    let own = cluster.status.hub_id;
    match *change {
        Change::Leader(Some(hub)) => (Good, format!("Hub {hub} is now the leader.")),
        Change::Leader(None) => (Warning, "The hubs have no leader.".to_owned()),
        Change::NotServing(_) => (Warning, format!("Hub {own} cannot serve visitors.")),
        Change::Serving => (Good, format!("Hub {own} serves visitors again.")),
        Change::ForumsLost(count) => (Warning, format!("{} cannot be reached.", forums(count))),
        Change::ForumsBack => (Good, "All forums can be reached again.".to_owned()),
        Change::GapsOpened(count) => (Warning, format!("{} may lack messages.", forums(count))),
        Change::GapsClosed => (Good, "No forum waits for missing messages any more.".to_owned()),
        Change::Hub(hub, HubChange::Joined) => (Good, format!("Hub {hub} has joined the cluster.")),
        Change::Hub(hub, HubChange::Lost) => (Warning, format!("Hub {hub} has stopped answering.")),
        Change::Hub(hub, HubChange::Back) => (Good, format!("Hub {hub} is back.")),
        Change::Hub(hub, HubChange::Left) => (Info, format!("Hub {hub} has left the cluster.")),
        // An archive-only peer is stored as paused while it is in service, so that it gets no forums.
        Change::Peer(peer, PeerChange::State(PeerState::Paused))
            if cluster.peers.get(&peer).is_some_and(|info| info.archive_only) =>
        {
            (Info, format!("{} is in service again.", peer_name(cluster, peer)))
        }
        Change::Peer(peer, change) => describe_peer(&peer_name(cluster, peer), change),
        Change::MoveBegun(info) => {
            (Info, format!("Forum {} is being {}.", info.forum_id, movement(cluster, info)))
        }
        Change::MoveEnded(info) if info.status() == InvitationStatus::Completed => {
            (Good, format!("Forum {} was {}.", info.forum_id, movement(cluster, info)))
        }
        Change::MoveEnded(info) => {
            (Info, format!("Forum {} was not {} after all.", info.forum_id, movement(cluster, info)))
        }
    }
}

fn describe_peer(name: &str, change: PeerChange<'_>) -> (Level, String) {
    match change {
        PeerChange::Joined => (Level::Good, format!("{name} has joined.")),
        PeerChange::Away => (Level::Warning, format!("{name} has gone offline.")),
        PeerChange::Back { hub } => (Level::Good, format!("{name} has connected to hub {hub}.")),
        PeerChange::State(PeerState::Draining) => {
            (Level::Info, format!("{name} is handing over what it stores."))
        }
        PeerChange::State(state) => (Level::Info, format!("{name} is now {}.", state.word())),
        PeerChange::Suspended { .. } => (Level::Warning, format!("{name} was suspended for a wrong answer.")),
    }
}

fn describe_archive(before: ArchiveState, now: ArchiveState) -> (Level, String) {
    let (level, text) = match (before, now) {
        (_, ArchiveState::Off) => (Level::Warning, "The archive was turned off."),
        (_, ArchiveState::Current) => (Level::Good, "The archive is up to date."),
        (ArchiveState::Off, ArchiveState::Behind) => (Level::Info, "The archive was turned on."),
        (_, ArchiveState::Behind) => (Level::Warning, "No copy of the archive is up to date."),
    };
    (level, text.to_owned())
}

fn forums(count: u64) -> String {
    if count == 1 { "One forum".to_owned() } else { format!("{count} forums") }
}

fn movement(cluster: &Snapshot, info: &v1::InvitationInfo) -> String {
    let target = peer_name(cluster, info.target);
    match info.replaces {
        0 => format!("copied to {target}"),
        source => format!("moved from {} to {target}", peer_name(cluster, source)),
    }
}

/// A volunteer chooses the name, so it is quoted: it must not pass for a hub or for a part of the sentence.
fn peer_name(cluster: &Snapshot, id: u32) -> String {
    match cluster.peers.get(&id) {
        Some(peer) if peer.anchor_of != 0 => format!("Hub {}’s storage", peer.anchor_of),
        Some(peer) if !peer.name.is_empty() => format!("“{}”", peer.name.replace(['“', '”'], "'")),
        _ => format!("Peer {id}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(leader: u64, ready: bool) -> Snapshot {
        let hub = |node_id| v1::HubInfo {
            node: Some(v1::HubNode { node_id, ..Default::default() }),
            reachable: node_id >= leader,
            ..Default::default()
        };
        let status = v1::StatusReply {
            hub_id: 3,
            leader: Some(leader),
            hubs: (1..=3).map(hub).collect(),
            health: Some(v1::HealthReport { ready, quorum: true, ..Default::default() }),
            ..Default::default()
        };
        let peer =
            v1::PeerInfo { peer_id: 1, name: "attic".into(), connected_to: Some(1), ..Default::default() };
        Snapshot::new(status, vec![peer], Vec::new())
    }

    #[test]
    fn a_failover_and_a_move_are_listed_but_not_the_replay_at_a_start() {
        let mut log = EventLog::default();
        log.observe(cluster(2, false), None, 0);
        log.observe(cluster(1, true), None, 1);
        log.observe(cluster(1, true), None, 2);

        let mut later = cluster(2, true);
        later.peers.get_mut(&1).unwrap().connected_to = None;
        let status = InvitationStatus::Completed.into();
        later.moves.insert(
            7,
            v1::InvitationInfo { forum_id: 12, replaces: 1, target: 2, status, ..Default::default() },
        );
        log.observe(later, Some(&[]), 3);

        let texts: Vec<&str> = log.newest_first().iter().rev().map(|event| event.text.as_str()).collect();
        assert_eq!(
            texts,
            [
                "Hub 3 has started.",
                "Hub 1 has stopped answering.",
                "“attic” has gone offline.",
                "Forum 12 was moved from “attic” to Peer 2.",
                "Hub 2 is now the leader.",
                "The archive was turned on.",
            ]
        );
    }

    #[test]
    fn only_the_newest_events_are_kept() {
        let mut log = EventLog::default();
        for at_ms in 0..100 {
            log.observe(cluster(1 + at_ms % 2, true), None, at_ms);
        }
        assert_eq!(log.newest_first().len(), EVENTS_MAX);
        assert_eq!(log.newest_first()[0].at_ms, 99);
    }
}
