//! Who is there, who is not and since when, as the leader has seen it. Forgotten with the lead.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::breakage::Bug;
use loop_proto::{ids::PeerId, time::millis};
use loop_raft_store::machine::{HubState, PeerState};
use tokio::time::Instant;

use super::context::LeaderContext;
use crate::{mesh::presence::PeerLocation, placement::balance::Policy};

/// One look at all peers.
pub(super) struct Present {
    /// When it was taken.
    pub at: Instant,
    /// The connected ones.
    pub peers: BTreeMap<PeerId, PeerLocation>,
}

/// What the leader has seen of peers so far. Each that was known at the last look was there or is absent.
#[derive(Default)]
pub(super) struct Watch {
    absent: BTreeMap<PeerId, Absence>,
    /// Those that were there.
    here: Vec<PeerId>,
    /// How many were known.
    known: usize,
    /// The last cursor and round trip each peer was seen with.
    last_seen: BTreeMap<PeerId, (u64, Duration)>,
}

/// A peer that is away.
struct Absence {
    /// Since when this leader has seen it.
    since: Instant,
    /// How long it had been away by then, as earlier leaders have told the log.
    before: Duration,
}

impl Absence {
    fn lasts(&self, now: Instant) -> Duration {
        self.before + now.duration_since(self.since)
    }
}

impl Watch {
    /// Looks at everybody. `None` while the leader cannot reach a majority of hubs: peers that are connected to the others
    /// look absent and are not.
    pub(super) fn look(&mut self, cx: &LeaderContext) -> Option<Present> {
        let group = &cx.mesh.group;
        if !reaches_majority(cx.mesh.links.count(|hub| group.votes(hub)), group.voters()) {
            return None;
        }
        let present =
            Present { at: Instant::now(), peers: cx.mesh.presence.everyone().into_iter().collect() };
        cx.log.read(|state| self.note(state, &present));
        Some(present)
    }

    /// All that are known may be many who never come back: they are gone through only if there are more of them.
    fn note(&mut self, state: &HubState, present: &Present) {
        let here = std::mem::replace(&mut self.here, present.peers.keys().copied().collect());
        let known = state.peers().len();
        let may_be_away = match std::mem::replace(&mut self.known, known) == known {
            true => here,
            false => state.peers().map(|peer| peer.id).collect(),
        };
        let away = may_be_away.into_iter().filter(|peer| !present.peers.contains_key(peer));
        for peer in away.filter_map(|peer| state.peer(peer)) {
            self.absent.entry(peer.id).or_insert_with(|| {
                let told = peer.attendance.away_ms(state.elapsed_time()).unwrap_or(0);
                let told = if Bug::AttendanceForgotten.is_on() { 0 } else { told };
                Absence { since: present.at, before: Duration::from_millis(told) }
            });
        }
        for (peer, at) in &present.peers {
            self.absent.remove(peer);
            self.last_seen.insert(*peer, (at.cursor(), at.rtt()));
        }
    }

    /// Everybody who is away, and for how long.
    pub(super) fn absent(&self, now: Instant) -> impl Iterator<Item = (PeerId, Duration)> + '_ {
        self.absent.iter().map(move |(peer, absence)| (*peer, absence.lasts(now)))
    }

    /// How long a peer has been away; `None`: it is there.
    pub(super) fn absent_for(&self, peer: PeerId, now: Instant) -> Option<Duration> {
        self.absent.get(&peer).map(|absence| absence.lasts(now))
    }

    /// The last cursor a peer was seen with; `None`: never seen by this leader.
    pub(super) fn cursor(&self, peer: PeerId) -> Option<u64> {
        self.last_seen.get(&peer).map(|(cursor, _)| *cursor)
    }

    /// The last round trip a peer was seen with; zero if it was never seen by this leader.
    pub(super) fn rtt(&self, peer: PeerId) -> Duration {
        self.last_seen.get(&peer).map_or(Duration::ZERO, |(_, rtt)| *rtt)
    }

    /// Whether a peer is lost: removed by an operator, or away for longer than it may be, given its habits.
    pub(super) fn is_lost(&self, state: &HubState, peer: PeerId, policy: &Policy, now: Instant) -> bool {
        state.peer(peer).is_none_or(|known| {
            let is_too_long = |away| policy.patience(state).is_lost_after(known, millis(away));
            known.state == PeerState::Removed || self.absent_for(peer, now).is_some_and(is_too_long)
        })
    }
}

const fn reaches_majority(linked: usize, hubs: usize) -> bool {
    (linked + 1) * 2 > hubs
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use loop_proto::v1::{self, command};
    use loop_raft_store::machine::{self, bounds::Bounds};

    use super::*;

    fn peer(id: u32) -> PeerId {
        PeerId::new(id).unwrap()
    }

    #[test]
    fn whoever_leaves_is_missed_at_once_and_so_is_who_has_joined_and_never_came() {
        let (mut state, mut watch, start) =
            (HubState::new(Bounds::default()), Watch::default(), Instant::now());
        let mut absent = |joined: &[u8], here: &[u32], second: u64| {
            for own in joined {
                let secret_hash = vec![*own; 32].into();
                let register = v1::RegisterPeer { name: "p".into(), secret_hash, ..Default::default() };
                let body = Some(command::Body::RegisterPeer(register));
                let request_id = vec![*own; 16].into();
                machine::apply_command(&mut state, v1::Command { request_id, at_ms: 1, body });
            }
            let there = PeerLocation::Remote { hub: 2, peer: Arc::default() };
            let peers = here.iter().map(|id| (peer(*id), there.clone())).collect();
            let present = Present { at: start + Duration::from_secs(second), peers };
            watch.note(&state, &present);
            watch.absent(present.at).map(|(id, away)| (id.get(), away.as_secs())).collect::<Vec<_>>()
        };
        assert_eq!(absent(&[1, 2], &[1], 0), [(2, 0)]);
        assert_eq!(absent(&[], &[2], 1), [(1, 0)]);
        assert_eq!(absent(&[3], &[2], 3), [(1, 2), (3, 0)]);
        assert!(absent(&[], &[1, 2, 3], 4).is_empty());
        assert_eq!(absent(&[], &[2], 5), [(1, 0), (3, 0)]);
        assert_eq!(absent(&[], &[2], 6), [(1, 1), (3, 1)]);
    }

    #[test]
    fn a_leader_that_is_cut_off_from_the_majority_knows_nothing_of_absences() {
        assert!(reaches_majority(0, 1) && reaches_majority(1, 3) && reaches_majority(2, 5));
        assert!(!reaches_majority(0, 2) && !reaches_majority(0, 3) && !reaches_majority(1, 5));
    }
}
