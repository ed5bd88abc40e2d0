//! Finds out what has changed in a cluster by comparing two snapshots of its status.
//!
//! `hubctl events` and the dashboard's list of events both use this, and each has its own wording.

use std::collections::BTreeMap;

use crate::v1::{InvitationInfo, InvitationStatus, PeerInfo, PeerState, StatusReply};

/// A cluster as one hub reports it at one moment.
#[derive(Clone, Default)]
pub struct Snapshot {
    /// The hub's report on the cluster.
    pub status: StatusReply,
    /// The peers, by their ids.
    pub peers: BTreeMap<u32, PeerInfo>,
    /// The recent moves of forums, by the ids of their invitations.
    pub moves: BTreeMap<u64, InvitationInfo>,
}

/// One difference between two snapshots.
pub enum Change<'a> {
    /// This hub has become the leader, or no hub leads.
    Leader(Option<u64>),
    /// The reporting hub has stopped serving. The text is its most urgent problem.
    NotServing(Option<&'a str>),
    /// The reporting hub serves again.
    Serving,
    /// This many forums have no live copy, while none lacked one before.
    ForumsLost(u64),
    /// Every forum has a live copy again.
    ForumsBack,
    /// This many forums have a gap, which is more than before.
    GapsOpened(u64),
    /// The last gap has been closed.
    GapsClosed,
    /// The hub with this id has changed.
    Hub(u64, HubChange),
    /// The peer with this id has changed.
    Peer(u32, PeerChange<'a>),
    /// A forum has begun to move.
    MoveBegun(&'a InvitationInfo),
    /// A move has ended, with or without success.
    MoveEnded(&'a InvitationInfo),
}

/// What has happened to a hub.
#[derive(Clone, Copy)]
pub enum HubChange {
    /// It has become a member of the cluster.
    Joined,
    /// It has become unreachable.
    Lost,
    /// It is reachable again.
    Back,
    /// It has ceased to be a member.
    Left,
}

/// What has happened to a peer.
#[derive(Clone, Copy)]
pub enum PeerChange<'a> {
    /// It is new.
    Joined,
    /// It has lost its connection.
    Away,
    /// It is connected again.
    Back {
        /// The hub to which it has connected.
        hub: u64,
    },
    /// It has entered this state.
    State(PeerState),
    /// The hubs have suspended it.
    Suspended {
        /// What it has done wrong.
        breach: &'a str,
    },
}

/// Returns whether a move has not ended yet.
pub fn is_under_way(info: &InvitationInfo) -> bool {
    matches!(info.status(), InvitationStatus::Waiting | InvitationStatus::Accepted)
}

impl Snapshot {
    /// Collects the answers of one hub.
    pub fn new(status: StatusReply, peers: Vec<PeerInfo>, moves: Vec<InvitationInfo>) -> Self {
        Self {
            status,
            peers: peers.into_iter().map(|peer| (peer.peer_id, peer)).collect(),
            moves: moves.into_iter().map(|info| (info.invitation_id, info)).collect(),
        }
    }

    /// Lists what has changed since an earlier snapshot.
    pub fn changes_since(&self, before: &Self) -> Vec<Change<'_>> {
        let mut changes = self.health_changes(before);
        changes.extend(self.hub_changes(before));
        changes.extend(self.peer_changes(before));
        changes.extend(self.move_changes(before));
        changes
    }

    fn health_changes(&self, before: &Self) -> Vec<Change<'_>> {
        let mut changes = Vec::new();
        if self.status.leads() != before.status.leads() {
            changes.push(Change::Leader(self.status.leads()));
        }

        let (Some(was), Some(is)) = (&before.status.health, &self.status.health) else { return changes };
        match (was.ready, is.ready) {
            (true, false) => changes.push(Change::NotServing(is.problems.first().map(String::as_str))),
            (false, true) => changes.push(Change::Serving),
            _ => {}
        }

        // A hub without a quorum may not see peers that the other hubs see.
        let lost_before = if was.quorum { was.forums_without_live_copy } else { 0 };
        match (lost_before, is.forums_without_live_copy) {
            _ if !is.quorum => {}
            (0, lost @ 1..) => changes.push(Change::ForumsLost(lost)),
            (1.., 0) => changes.push(Change::ForumsBack),
            _ => {}
        }

        match (was.forums_with_gap, is.forums_with_gap) {
            (before, now) if now > before => changes.push(Change::GapsOpened(now)),
            (1.., 0) if is.quorum => changes.push(Change::GapsClosed),
            _ => {}
        }
        changes
    }

    fn reachability(&self) -> BTreeMap<u64, bool> {
        self.status.hubs.iter().filter_map(|hub| Some((hub.node.as_ref()?.node_id, hub.reachable))).collect()
    }

    fn hub_changes(&self, before: &Self) -> Vec<Change<'_>> {
        let mut earlier = before.reachability();
        let mut changes = Vec::new();
        for (id, is_reachable) in self.reachability() {
            let change = match (earlier.remove(&id), is_reachable) {
                (None, _) => HubChange::Joined,
                (Some(true), false) => HubChange::Lost,
                (Some(false), true) => HubChange::Back,
                _ => continue,
            };
            changes.push(Change::Hub(id, change));
        }
        changes.extend(earlier.into_keys().map(|id| Change::Hub(id, HubChange::Left)));
        changes
    }

    fn peer_changes(&self, before: &Self) -> Vec<Change<'_>> {
        let mut changes = Vec::new();
        for (&id, peer) in &self.peers {
            let Some(was) = before.peers.get(&id) else {
                changes.push(Change::Peer(id, PeerChange::Joined));
                continue;
            };
            match (was.connected_to, peer.connected_to) {
                (Some(_), None) => changes.push(Change::Peer(id, PeerChange::Away)),
                (None, Some(hub)) => changes.push(Change::Peer(id, PeerChange::Back { hub })),
                _ => {}
            }
            if was.state != peer.state {
                changes.push(Change::Peer(id, PeerChange::State(peer.state())));
            }
            if was.breaches < peer.breaches {
                changes.push(Change::Peer(id, PeerChange::Suspended { breach: &peer.breach }));
            }
        }
        changes
    }

    fn move_changes(&self, before: &Self) -> Vec<Change<'_>> {
        let mut changes = Vec::new();
        for (id, info) in &self.moves {
            match (before.moves.get(id).map(is_under_way), is_under_way(info)) {
                (None, true) => changes.push(Change::MoveBegun(info)),
                (None | Some(true), false) => changes.push(Change::MoveEnded(info)),
                _ => {}
            }
        }
        changes
    }
}
