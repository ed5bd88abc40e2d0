//! Which peers a new forum goes to. Decides only; the log makes it so.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc, time::Duration};

use loop_atomjump::Fallback;
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::CallError;
use loop_net::live::Live;
use loop_proto::ids::{ForumId, PeerId};
use loop_raft_store::machine::{Holdings, HubState, Peer, PeerState};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    balance::{Home, Outcomes, Patience, PeerLoad, Policy},
    full::is_out_of_room,
    liveness::LAG_MAX,
    space::{Watermark, anchors_among, are_enough},
};
use crate::mesh::presence::{PeerLocation, Presence};

/// How long counts are used before the log is asked again. What this hub opens meanwhile is added, whether the log has it yet or
/// not; what others open, or what moves, makes the counts wrong by a little.
const COUNTED_FOR: Duration = Duration::from_secs(1);

impl From<&PeerLocation> for PeerLoad {
    fn from(at: &PeerLocation) -> Self {
        let status = at.status().unwrap_or_default();
        Self {
            cursor: at.cursor(),
            place: at.place(),
            limits: at.limits(),
            disk_bytes: status.disk_bytes,
            memory_bytes: status.memory_bytes,
            disk_short: status.disk_short,
            ..Self::default()
        }
    }
}

/// Where new forums go.
pub struct Placement {
    log: AgreedLog,
    presence: Arc<Presence>,
    policy: Live<Policy>,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    counted_at: Option<Instant>,
    by_peer: BTreeMap<PeerId, Holdings>,
    /// What came of copies that peers were to have.
    outcomes: Outcomes,
}

/// A peer that could hold a new forum.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Candidate {
    id: PeerId,
    away: bool,
    is_anchor: bool,
    /// Orders peers by how much they can be counted on.
    standing: u32,
    /// It was to have copies, and none of what it has is known to be right: what is written to it may be nowhere.
    fruitless: bool,
    home: Home<String>,
    count: Holdings,
}

impl Placement {
    /// By the operator's choices in `policy`.
    pub fn new(policy: Live<Policy>, log: AgreedLog, presence: Arc<Presence>) -> Self {
        Self { log, presence, policy, counts: Mutex::default() }
    }

    /// The least full connected peers that can be counted on, apart from one another by owner and network; the one that is the
    /// primary of the fewest forums first: it becomes this one's. Newer peers fill up what is missing, then peers that are
    /// away and can be counted on to come back; they catch up then. Empty if nobody is connected.
    pub fn choose(&self) -> Vec<PeerId> {
        self.choose_for(false)
    }

    /// The same for a forum that may be confined.
    pub fn choose_for(&self, is_confined: bool) -> Vec<PeerId> {
        let present: BTreeMap<PeerId, PeerLocation> = self.presence.everyone().into_iter().collect();
        let mut counts = self.counts.lock();
        let now = Instant::now();
        if counts.counted_at.is_none_or(|at| now.duration_since(at) >= COUNTED_FOR) {
            let now_ms = self.log.now().0;
            *counts = self.log.read(|state| Counts {
                counted_at: Some(now),
                by_peer: holdings(state),
                outcomes: Outcomes::of(state, now_ms),
            });
        }
        let chosen = self.log.read(|state| self.choose_in(state, is_confined, &present, &counts));
        for (at, peer) in chosen.iter().enumerate() {
            let count = counts.by_peer.entry(*peer).or_default();
            count.replicas += 1;
            count.primaries += usize::from(at == 0);
        }
        chosen
    }

    /// Returns peers that could take a new forum in this state, and counts nothing. It is empty if [`Self::choose_for`] would be.
    pub fn try_choose(&self, state: &HubState, is_confined: bool) -> Vec<PeerId> {
        let present = self.presence.everyone().into_iter().collect();
        // The outcomes of earlier copies only change the order of the peers.
        let counts = Counts { by_peer: holdings(state), ..Counts::default() };
        self.choose_in(state, is_confined, &present, &counts)
    }

    fn choose_in(
        &self,
        state: &HubState,
        is_confined: bool,
        present: &BTreeMap<PeerId, PeerLocation>,
        counts: &Counts,
    ) -> Vec<PeerId> {
        let patience = self.policy.patience(state);
        let of = |peer: &Peer| candidate(peer, present.get(&peer.id), counts, &patience);
        let allowed = state.peers().filter(|peer| peer.is_trusted() || !is_confined);
        let mut candidates: Vec<Candidate> = allowed.filter_map(of).collect();

        // Peers that would soon evict the forum are left out while enough others can be counted on.
        let has_room = |candidate: &Candidate| {
            let space = present.get(&candidate.id).and_then(|at| at.space(candidate.is_anchor));
            space.is_none_or(|space| !space.has_reached(Watermark::Recall))
        };
        let firm =
            || candidates.iter().filter(|other| !other.away && other.standing == u32::MAX && has_room(other));
        if !is_confined
            && firm().count() >= self.policy.replicas
            && are_enough(firm().filter_map(|other| state.peer(other.id)))
        {
            candidates.retain(has_room);
        }

        let mut chosen = pick(candidates, self.policy.replicas);
        chosen.sort_by_key(|peer| !(self.policy.plugin_peers.contains(peer) && present.contains_key(peer)));
        chosen
    }

    /// As [`Self::choose_for`], but it waits for this hub's anchor if that is connecting again and no other peer is there.
    pub async fn choose_by(&self, is_confined: bool, deadline: Instant) -> Vec<PeerId> {
        self.presence.look_by(deadline, || self.choose_for(is_confined)).await
    }

    /// Whether the forum's peers allow that a hub drafts its writes. If those that are connected cannot keep up, writers have to wait for
    /// them.
    pub fn allows_drafts(&self, forum: ForumId) -> Result<(), Fallback> {
        let forum = self.log.read(|state| {
            let forum = state.forum(forum)?;
            Some((forum.primary, forum.serving().collect::<Vec<_>>(), forum.newest_record))
        });
        let (primary, serving, newest) = forum.ok_or(Fallback::NoRow)?;
        let furthest = self.presence.find_all(serving).iter().map(|(_, at)| at.cursor()).max();
        match furthest {
            Some(cursor) if cursor.saturating_add(LAG_MAX) < newest => Err(Fallback::Copies),
            _ if !self.presence.is_without_plugins(primary) => Err(Fallback::Plugins),
            _ => Ok(()),
        }
    }

    /// Whether a forum takes no new messages, because its peers are at their disk limits.
    pub fn is_out_of_room(&self, forum: ForumId) -> bool {
        self.log.read(|state| {
            state.forum(forum).is_some_and(|forum| is_out_of_room(state, forum, &self.presence, &self.policy))
        })
    }

    /// Returns what a visitor is told when no peer takes a new forum.
    pub fn refusal(&self, is_confined: bool) -> CallError {
        let connected = self.presence.everyone();
        self.log.read(|state| {
            let known = connected.iter().filter_map(|(peer, at)| Some((state.peer(*peer)?, at)));
            let may_hold =
                |peer: &Peer| !state.is_archive_only(peer.id) && (peer.is_trusted() || !is_confined);
            let holders: Vec<_> = known.filter(|(peer, _)| may_hold(peer)).collect();
            let is_full = |&(peer, at): &(&Peer, &PeerLocation)| {
                peer.state == PeerState::Active && !at.has_failing_disk() && !PeerLoad::told(at).has_disk()
            };
            if holders.is_empty() {
                CallError::NoPeer
            } else if holders.iter().any(is_full) {
                CallError::DiskFull
            } else {
                CallError::NO_STORAGE
            }
        })
    }

    /// Whether all peers of a forum are away: the log has them so, and none has connected since.
    pub fn is_deserted(&self, forum: ForumId) -> bool {
        let away: Option<Vec<PeerId>> = self.log.read(|state| {
            let forum = state.forum(forum).filter(|forum| state.is_deserted(forum))?;
            Some(forum.serving().collect())
        });
        away.is_some_and(|peers| self.presence.find_all(peers).is_empty())
    }
}

fn holdings(state: &HubState) -> BTreeMap<PeerId, Holdings> {
    state.peers().map(|peer| (peer.id, state.holdings(peer.id))).collect()
}

/// The peer, if it takes forums and has room for one.
fn candidate(
    peer: &Peer,
    at: Option<&PeerLocation>,
    counts: &Counts,
    patience: &Patience,
) -> Option<Candidate> {
    let count = counts.by_peer.get(&peer.id).copied().unwrap_or_default();
    let load = at.map(PeerLoad::told);
    let takes_one = match &load {
        Some(load) => takes_forums(peer, load, count.replicas),
        None => peer.state == PeerState::Active && comes_back(peer, patience),
    };
    if !takes_one {
        return None;
    }
    let Home { owner, by_token, network, place } = Home::of(peer, load.and_then(|load| load.place));
    let (owner, network) = (owner.map(ToOwned::to_owned), network.map(ToOwned::to_owned));
    let home = Home { owner, by_token, network, place };
    let standing = if counts.outcomes.unreliable.contains(&peer.id) { 0 } else { patience.standing(peer) };
    let fruitless = count.confirmed == 0 && counts.outcomes.is_fruitless(peer, patience.now);
    Some(Candidate {
        id: peer.id,
        away: at.is_none(),
        is_anchor: peer.anchor_of.is_some(),
        standing,
        fruitless,
        home,
        count,
    })
}

/// Whether a connected peer with so many forums takes another one, and has room for it.
pub fn takes_forums(peer: &Peer, load: &PeerLoad, held: usize) -> bool {
    let forums_max = load.limits.forums as usize;
    peer.state == PeerState::Active && load.has_room() && (forums_max == 0 || held < forums_max)
}

/// Whether a peer that is away now is waited for.
fn comes_back(peer: &Peer, patience: &Patience) -> bool {
    let away_ms = peer.attendance.away_ms(patience.now).unwrap_or(0);
    !patience.is_doubted(peer) && patience.is_proven(peer) && away_ms < patience.grace_ms(peer)
}

fn pick(mut candidates: Vec<Candidate>, replicas: usize) -> Vec<PeerId> {
    if candidates.iter().all(|candidate| candidate.away) {
        return Vec::new();
    }
    let held: usize = candidates.iter().map(|candidate| candidate.count.replicas).sum();
    let peers = candidates.len();
    let mut chosen: Vec<Candidate> = Vec::new();
    while chosen.len() < replicas {
        let lacks_anchor = chosen.iter().filter(|other| other.is_anchor).count() < anchors_among(replicas);
        let best = (0..candidates.len()).min_by_key(|at| {
            let candidate = &candidates[*at];
            let homes = || chosen.iter().map(|other| &other.home);
            let clashes: usize = homes().map(|other| candidate.home.clashes(other)).sum();
            // Whoever brings many peers gets no majority of a forum's copies while there are others.
            let majorities = candidate.home.majorities(homes(), replicas);
            // Standing well apart is worth half more than the mean, no more.
            let overfull = candidate.count.replicas.saturating_sub(1) * peers * 2 > held * 3;
            let standing = Reverse(candidate.standing);
            (
                candidate.away,
                standing,
                // The first copies go to anchors, if those can be counted on.
                !(candidate.is_anchor && lacks_anchor),
                candidate.fruitless,
                majorities,
                overfull,
                clashes,
                candidate.count.replicas,
                candidate.id,
            )
        });
        let Some(best) = best else { break };
        chosen.push(candidates.swap_remove(best));
    }
    chosen.sort_unstable_by_key(|peer| {
        let Holdings { replicas, primaries, .. } = peer.count;
        (peer.away, Reverse(peer.standing), peer.fruitless, !peer.is_anchor, primaries, replicas, peer.id)
    });
    chosen.into_iter().map(|candidate| candidate.id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(id: u32, owner: &str, replicas: usize, primaries: usize) -> Candidate {
        let owner = (!owner.is_empty()).then(|| owner.to_owned());
        let count = Holdings { replicas, primaries, ..Holdings::default() };
        Candidate {
            is_anchor: false,
            id: PeerId::new(id).unwrap(),
            away: false,
            standing: u32::MAX,
            fruitless: false,
            home: Home { owner, ..Home::default() },
            count,
        }
    }

    fn ids(candidates: Vec<Candidate>) -> Vec<u32> {
        pick(candidates, 3).into_iter().map(PeerId::get).collect()
    }

    #[test]
    fn the_emptiest_peers_get_it_and_the_one_with_the_fewest_primaries_leads() {
        let peers = vec![peer(1, "", 9, 0), peer(2, "", 5, 5), peer(3, "", 4, 3), peer(4, "", 5, 1)];
        assert_eq!(ids(peers), [4, 3, 2]);
    }

    #[test]
    fn who_was_to_have_copies_and_has_no_right_one_only_fills_up_what_is_missing() {
        let fruitless = |id| Candidate { fruitless: true, ..peer(id, "", 0, 0) };
        let peers = vec![fruitless(1), peer(2, "", 9, 3), fruitless(3), peer(4, "", 8, 2)];
        assert_eq!(ids(peers), [4, 2, 1]);
    }

    #[test]
    fn owners_are_kept_apart_also_where_that_fills_one_of_them_up() {
        let even =
            vec![peer(1, "ann", 2, 0), peer(2, "ann", 2, 0), peer(3, "bob", 2, 0), peer(4, "cy", 2, 0)];
        assert_eq!(ids(even), [1, 3, 4]);
        let bob_is_full =
            vec![peer(1, "ann", 2, 0), peer(2, "ann", 2, 0), peer(3, "bob", 9, 0), peer(4, "cy", 2, 0)];
        assert_eq!(ids(bob_is_full), [1, 4, 3]);
    }

    #[test]
    fn whoever_brings_many_peers_gets_one_of_three_copies_whatever_they_call_them() {
        let place = |candidate: Candidate, last: u8| {
            let place = Some([192, 0, 2, last].into());
            Candidate { home: Home { place, ..candidate.home.clone() }, ..candidate }
        };
        let sybils = (1..=50).map(|id| place(peer(id, &format!("sybil {id}"), 0, 0), 1));
        let others = [place(peer(51, "ann", 9, 9), 2), place(peer(52, "bob", 9, 9), 3)];
        assert_eq!(ids(sybils.clone().chain(others).collect()), [1, 51, 52]);
        assert_eq!(ids(sybils.collect()).len(), 3, "there are no others");
    }

    #[test]
    fn whoever_has_the_token_gets_one_of_three_copies_from_wherever_their_peers_come() {
        let from = |id: u8, by_token| {
            let candidate = peer(id.into(), &format!("owner {id}"), if by_token { 0 } else { 9 }, 0);
            let place = Some([192, 0, 2, id].into());
            Candidate { home: Home { place, by_token, ..candidate.home.clone() }, ..candidate }
        };
        let sybils = (1..=50).map(|id| from(id, true));
        let others = [from(51, false), from(52, false)];
        assert_eq!(ids(sybils.clone().chain(others).collect()), [1, 51, 52]);
        assert_eq!(ids(sybils.collect()), [1, 2, 3], "there are no others");
    }

    #[test]
    fn whoever_dropped_in_a_moment_ago_gets_what_the_others_cannot_hold() {
        let new = |id| Candidate { standing: 0, ..peer(id, "", 0, 0) };
        let older = |id| Candidate { standing: 3, ..peer(id, "", 0, 0) };
        let peers = vec![new(1), new(2), peer(3, "", 9, 9), older(4), peer(5, "", 9, 1)];
        assert_eq!(ids(peers), [5, 3, 4]);
    }

    #[test]
    fn peers_that_are_away_fill_up_and_lead_nothing_and_alone_they_get_nothing() {
        let away = |id| Candidate { away: true, ..peer(id, "", 0, 0) };
        assert_eq!(ids(vec![away(1), peer(2, "", 7, 7), away(3)]), [2, 1, 3]);
        assert!(ids(vec![away(1), away(2)]).is_empty());
    }

    #[test]
    fn two_anchors_and_a_volunteer_get_a_new_forum() {
        let anchor = |id, replicas| Candidate { is_anchor: true, ..peer(id, "hubs", replicas, 0) };
        let peers =
            vec![peer(1, "ann", 0, 0), peer(2, "bob", 0, 0), anchor(3, 9), anchor(4, 8), anchor(5, 7)];
        assert_eq!(ids(peers), [5, 4, 1]);
    }
}
