//! A peer's secret: another one takes its place while it is good still, and it ends when its peer was away for a month. Where there are as many
//! peers as there may be, so does that peer's place.

use bytes::Bytes;
use loop_proto::{
    ids::PeerId,
    v1::{self, PeerState, RejectionCode, command::Body, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, HubState, Unwanted, apply_command, level, snapshot};

use crate::story::apply_nth;

const DAY_MINUTES: u64 = 24 * 60;
/// A peer may be away for so long: the longest pause at its limit of traffic, and four more days.
const MONTH_MINUTES: u64 = (31 + 4) * DAY_MINUTES;
/// The number of that bound.
const PEERS: u32 = 2;

struct Hubs {
    state: HubState,
    commands: u64,
    now_ms: u64,
}

fn secret(of: u8) -> [u8; 32] {
    [of; 32]
}

impl Hubs {
    /// Two peers, with secrets 1 and 2.
    fn at(level: u32) -> Self {
        let mut hubs = Self { state: HubState::new(Bounds::STANDARD), commands: 0, now_ms: 1 };
        hubs.run(Body::RaiseLevel(v1::RaiseLevel { level })).unwrap();
        for own in 1..=2 {
            hubs.join(own).unwrap();
        }
        hubs
    }

    fn join(&mut self, own: u8) -> Result<(), RejectionCode> {
        let secret_hash = secret(own).to_vec().into();
        self.run(Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() }))
    }

    fn leaves(&mut self, peer: u32) {
        self.run(Body::NotePresence(v1::NotePresence { connected: vec![], away: vec![peer] })).unwrap();
    }

    /// There may be no more than these two.
    fn fill(&mut self) {
        let bounds = vec![v1::BoundValue { bound: PEERS, value: 2 }];
        self.run(Body::SetBounds(v1::SetBounds { bounds, founding: false })).unwrap();
    }

    /// Each state can be read back from its snapshot.
    fn run(&mut self, body: Body) -> Result<(), RejectionCode> {
        self.commands += 1;
        let applied = apply_nth(&mut self.state, self.commands, self.now_ms, body);
        assert!(snapshot::decode(&snapshot::encode(&self.state)).unwrap() == self.state);
        match applied.outcome.kind.unwrap() {
            Kind::Rejection(no) => Err(no.code()),
            _ => Ok(()),
        }
    }

    /// The first peer was told that one secret is to follow. It has that one now, or another one is to follow instead.
    fn renew(&mut self, told: Option<u8>, next: Option<u8>) -> Result<(), RejectionCode> {
        let hash = |of: Option<u8>| of.map(|of| Bytes::copy_from_slice(&secret(of))).unwrap_or_default();
        self.run(Body::RenewPeer(v1::RenewPeer { peer_id: 1, told: hash(told), next: hash(next) }))
    }

    /// Whose secret it is.
    fn owner(&self, of: u8) -> Option<u32> {
        self.state.peer_by_secret_hash(&secret(of)).map(|peer| peer.id.get())
    }

    fn minutes_pass(&mut self, minutes: u64) {
        for _ in 0..minutes {
            (self.commands, self.now_ms) = (self.commands + 1, self.now_ms + 60_000);
            let request_id = u128::from(self.commands).to_be_bytes().to_vec().into();
            let body = Some(Body::NotePresence(v1::NotePresence::default()));
            apply_command(&mut self.state, v1::Command { request_id, at_ms: self.now_ms, body });
        }
    }

    fn unwanted(&self, peer: u32) -> Option<Unwanted> {
        self.state.unwanted(PeerId::new(peer).unwrap())
    }
}

#[test]
fn a_peer_that_loses_power_at_any_moment_has_a_secret_that_is_known_and_an_old_one_is_worthless() {
    let mut hubs = Hubs::at(level::KNOWN);
    let owners = |hubs: &Hubs| [1, 7, 8].map(|of| hubs.owner(of));
    hubs.renew(None, Some(7)).unwrap();
    assert_eq!(owners(&hubs), [Some(1), Some(1), None], "either may be on its disk");
    hubs.renew(Some(7), Some(8)).unwrap();
    assert_eq!(owners(&hubs), [Some(1), None, Some(1)], "it was restarted, and has forgotten 7");
    hubs.renew(None, Some(7)).unwrap();
    hubs.renew(Some(7), None).unwrap();
    assert_eq!(owners(&hubs), [Some(1), None, Some(1)], "it has said that before, and 8 may be on its disk");
    hubs.now_ms += 1000;
    hubs.renew(Some(8), None).unwrap();
    assert_eq!(owners(&hubs), [None, None, Some(1)]);
    let age_ms = |hubs: &Hubs| hubs.state.peers().next().unwrap().secret_age_ms(hubs.state.now());
    assert_eq!(age_ms(&hubs), 0);
    hubs.now_ms += 1000;
    hubs.renew(Some(8), None).unwrap();
    hubs.renew(None, None).unwrap();
    assert_eq!(age_ms(&hubs), 1000, "it is the same secret still");
    hubs.renew(None, Some(2)).unwrap();
    assert_eq!(hubs.owner(2), Some(2), "that is another peer's");
}

#[test]
fn whoever_was_away_for_a_month_is_let_in_again_by_an_operator_only() {
    let mut hubs = Hubs::at(level::KNOWN);
    hubs.leaves(1);
    hubs.minutes_pass(MONTH_MINUTES);
    assert_eq!(hubs.unwanted(1), None);
    // A night without anybody, and without hubs perhaps, is nobody's fault.
    hubs.now_ms += 24 * 3_600_000;
    hubs.minutes_pass(1);
    assert_eq!((hubs.unwanted(1), hubs.unwanted(2)), (Some(Unwanted::Expired), None));
    let state = PeerState::Active.into();
    hubs.run(Body::SetPeerState(v1::SetPeerState { peer_id: 1, state })).unwrap();
    assert_eq!(hubs.unwanted(1), None);
    hubs.minutes_pass(MONTH_MINUTES + 1);
    assert_eq!(hubs.unwanted(1), Some(Unwanted::Expired), "it has not come");
}

#[test]
fn where_there_are_as_many_peers_as_may_be_a_new_one_takes_the_place_of_who_will_not_come_back() {
    let mut hubs = Hubs::at(level::KNOWN);
    hubs.fill();
    hubs.leaves(1);
    hubs.minutes_pass(DAY_MINUTES);
    assert_eq!(hubs.join(3), Err(RejectionCode::Full));
    hubs.minutes_pass(1);
    assert_eq!((hubs.join(3), hubs.owner(3), hubs.owner(1)), (Ok(()), Some(1), None), "it was a guest");
    hubs.leaves(2);
    hubs.minutes_pass(MONTH_MINUTES);
    assert_eq!(hubs.join(4), Err(RejectionCode::Full), "that one was there for a day");
    hubs.minutes_pass(1);
    assert_eq!((hubs.join(4), hubs.owner(4), hubs.owner(2)), (Ok(()), Some(2), None));
    let open = v1::OpenForum { key: vec![3; 16].into(), replicas: vec![2], ..Default::default() };
    hubs.run(Body::OpenForum(open)).unwrap();
    hubs.leaves(2);
    hubs.minutes_pass(MONTH_MINUTES + 1);
    assert_eq!(hubs.join(5), Err(RejectionCode::Full), "it has a forum");
}

#[test]
fn hubs_of_before_renew_nothing_and_give_nobodys_place_away() {
    let mut hubs =
        Hubs { state: HubState::new(Bounds { peers_max: 2, ..Bounds::STANDARD }), commands: 0, now_ms: 1 };
    for own in 1..=2 {
        hubs.join(own).unwrap();
    }
    assert_eq!(hubs.renew(None, Some(7)), Err(RejectionCode::Level));
    let trust = Body::TrustPeer(v1::TrustPeer { peer_id: 1, ..Default::default() });
    assert_eq!(hubs.run(trust), Err(RejectionCode::Level), "they would stop at it");
    hubs.leaves(1);
    hubs.minutes_pass(DAY_MINUTES + 1);
    assert_eq!(hubs.join(3), Err(RejectionCode::Full));
}

#[test]
fn the_released_levels_wait_only_30_days() {
    let mut hubs = Hubs::at(level::RELEASE_1_0);
    hubs.leaves(1);
    hubs.minutes_pass(30 * DAY_MINUTES + 1);
    assert_eq!(hubs.unwanted(1), Some(Unwanted::Expired));
}
