//! A test fixture: a state machine with peers and forums, on which plans are carried out second by second.

#![allow(missing_docs, reason = "only tests use it")]

use std::collections::BTreeMap;

use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, command, outcome},
};
use loop_raft_store::machine::{self, HubState, bounds::Bounds};

use super::*;

pub struct World {
    pub state: HubState,
    pub load: Load,
    pub policy: Policy,
    pub heat: Heat,
    pub proposals: u64,
    /// How many replicas were copied.
    pub copies: usize,
    seconds: usize,
}

/// The first seconds are looked at in full, and then every so many: that costs as much as there is.
const LOOKED_AT: usize = 5;

pub fn peer(id: u32) -> PeerId {
    PeerId::new(id).unwrap()
}

/// A peer that is connected and has everything.
pub fn here() -> PeerLoad {
    PeerLoad { cursor: u64::MAX, ..PeerLoad::default() }
}

pub fn forum(id: u32) -> ForumId {
    ForumId::new(id).unwrap()
}

impl World {
    pub fn new(peers: u32) -> Self {
        let mut world = Self {
            state: HubState::new(Bounds { forum_id_first: 1, ..Bounds::default() }),
            load: Load { now_ms: 1_000_000, ..Load::default() },
            policy: Policy { probation_ms: 0, copy_grace_ms: 0, ..Policy::default() },
            heat: Heat::default(),
            proposals: 0,
            copies: 0,
            seconds: 0,
        };
        (0..peers).for_each(|_| world.join(""));
        world
    }

    pub fn join(&mut self, owner: &str) {
        let number = u8::try_from(self.state.peers().len() + 1).unwrap();
        let register = v1::RegisterPeer {
            name: "p".into(),
            secret_hash: vec![number; 32].into(),
            owner: owner.into(),
            ..Default::default()
        };
        self.apply(command::Body::RegisterPeer(register));
        self.load.peers.insert(peer(number.into()), here());
    }

    /// The anchor of this hub joins, as the next peer.
    pub fn anchor(&mut self, hub_id: u64) {
        let number = u8::try_from(self.state.peers().len() + 1).unwrap();
        self.apply(command::Body::RaiseLevel(v1::RaiseLevel { level: machine::level::KNOWN }));
        self.apply(command::Body::RegisterAnchor(v1::RegisterAnchor {
            hub_id,
            secret_hash: vec![number; 32].into(),
        }));
        self.load.peers.insert(peer(number.into()), here());
    }

    pub fn open(&mut self, replicas: &[u32]) {
        let number = u32::try_from(self.state.counts().forums).unwrap();
        let mut key = vec![0; 12];
        key.extend(number.to_be_bytes());
        let open = v1::OpenForum { key: key.into(), replicas: replicas.to_vec(), ..Default::default() };
        self.apply(command::Body::OpenForum(open));
    }

    /// `forums` forums on three peers in a row each, round and round over the first `peers`.
    pub fn open_evenly(&mut self, forums: u32, peers: u32) {
        for at in 0..forums {
            self.open(&[at % peers + 1, (at + 1) % peers + 1, (at + 2) % peers + 1]);
        }
    }

    pub fn apply(&mut self, body: command::Body) -> outcome::Kind {
        self.proposals += 1;
        let mut request_id = vec![0; 8];
        request_id.extend(self.proposals.to_be_bytes());
        let at_ms = self.load.now_ms;
        let command = v1::Command { request_id: request_id.into(), at_ms, body: Some(body) };
        machine::apply_command(&mut self.state, command).outcome.kind.unwrap()
    }

    pub fn set_state(&mut self, id: u32, state: v1::PeerState) {
        self.apply(command::Body::SetPeerState(v1::SetPeerState { peer_id: id, state: state.into() }));
    }

    pub fn away(&mut self, id: u32, absent_ms: u64) {
        let load = PeerLoad { absent_ms: Some(absent_ms), ..PeerLoad::default() };
        self.load.peers.insert(peer(id), load);
    }

    /// It has come back.
    pub fn back(&mut self, id: u32) {
        self.load.peers.insert(peer(id), here());
    }

    pub fn whole_plan(&self) -> Plan {
        plan(&self.state, &self.load, &self.policy)
    }

    pub fn plan(&self) -> Vec<Step> {
        self.whole_plan().steps
    }

    /// The plan that looks at every forum.
    fn plan_of_all(&self) -> Vec<Step> {
        let mut view = view::View::new(&self.state, &self.load, &self.policy);
        for forum in self.state.forums() {
            view.look_at(forum);
        }
        plan::plan_of(view, &self.policy).steps
    }

    /// One second: plans, carries out, completes what was begun before.
    pub fn second(&mut self) -> Vec<Step> {
        self.load.now_ms += 1000;
        self.load.hot = self.heat.note(&self.load.forums, self.state.counts().forums, self.load.now_ms);
        self.tell_presence();
        self.complete();
        let steps = self.plan();
        let in_full = self.seconds < LOOKED_AT || self.seconds.is_multiple_of(LOOKED_AT);
        self.seconds += 1;
        if in_full {
            assert_eq!(steps, self.plan_of_all(), "what a plan does not look at needs nothing");
        }
        for step in steps.iter().filter(|step| !step.held_back) {
            let kind = self.carry_out(step);
            assert!(!matches!(kind, outcome::Kind::Rejection(_)), "{step:?}: {kind:?}");
        }
        assert!(self.state.open_invitations().count() <= 2 * self.policy.migrations_max);
        if in_full {
            self.state.check_invariants().unwrap();
        }
        steps
    }

    pub fn carry_out(&mut self, step: &Step) -> outcome::Kind {
        self.apply(step.command())
    }

    /// The leader's word about who is there, once a second; it also lets the log's time go on.
    pub fn tell_presence(&mut self) {
        let (away, connected): (Vec<_>, Vec<_>) =
            self.load.peers.iter().partition(|(_, load)| load.absent_ms.is_some());
        let ids = |peers: Vec<(&PeerId, &PeerLoad)>| peers.into_iter().map(|(id, _)| id.get()).collect();
        let note = v1::NotePresence { connected: ids(connected), away: ids(away) };
        self.apply(command::Body::NotePresence(note));
    }

    /// What a plan says of them, without the plan.
    fn unconfirmed(&self) -> Vec<(ForumId, PeerId)> {
        let mut view = view::View::new(&self.state, &self.load, &self.policy);
        view.look_at_concerned();
        view.unconfirmed()
    }

    /// What has come to serve is compared and found equal.
    pub fn confirm(&mut self) {
        for (forum, peer) in self.unconfirmed() {
            let audit_record = self.state.forum(forum).unwrap().newest_record;
            let (forum_id, peer_id) = (forum.get(), peer.get());
            self.apply(command::Body::ConfirmReplica(v1::ConfirmReplica { forum_id, peer_id, audit_record }));
        }
    }

    /// What has come to serve is confirmed, and every invited peer that is there comes to serve.
    pub fn complete(&mut self) {
        self.confirm();
        self.complete_copies();
    }

    /// Every invited peer that is there comes to serve.
    pub fn complete_copies(&mut self) {
        let open: Vec<machine::Invitation> = self.state.open_invitations().copied().collect();
        for invitation in open {
            if self.load.peers.get(&invitation.target).is_none_or(|load| load.absent_ms.is_some()) {
                continue;
            }
            let (forum_id, invitation_id) = (invitation.forum.get(), invitation.id.get());
            let (peer_id, cursor) = (invitation.target.get(), self.state.newest());
            self.apply(command::Body::AnswerInvitation(v1::AnswerInvitation {
                forum_id,
                invitation_id,
                peer_id,
                accepted: true,
                reason: 0,
            }));
            self.apply(command::Body::SeedReplica(v1::SeedReplica {
                forum_id,
                invitation_id,
                peer_id,
                cursor,
            }));
            let caught_up_through = self.state.newest();
            self.apply(command::Body::CutOver(v1::CutOver { forum_id, invitation_id, caught_up_through }));
            self.copies += 1;
        }
    }

    /// Seconds until nothing is planned and nothing is under way.
    pub fn settle(&mut self, seconds_max: usize) -> usize {
        for second in 0..seconds_max {
            if self.second().is_empty() && self.state.open_invitations().next().is_none() {
                return second;
            }
        }
        panic!("still planning after {seconds_max} seconds: {:?}", self.plan());
    }

    pub fn assert_quiet(&mut self, seconds: usize) {
        for _ in 0..seconds {
            assert_eq!(self.second(), []);
        }
    }

    pub fn replicas(&self) -> BTreeMap<u32, usize> {
        let held = |peer: &machine::Peer| (peer.id.get(), self.state.forums_of(peer.id).count());
        self.state.peers().map(held).collect()
    }

    pub fn primaries(&self) -> BTreeMap<u32, usize> {
        let led = |peer: &machine::Peer| {
            (peer.id.get(), self.state.forums().filter(|forum| forum.primary == peer.id).count())
        };
        self.state.peers().map(led).collect()
    }

    pub fn assert_all_on(&self, replicas: usize) {
        assert!(self.state.forums().all(|forum| forum.serving().count() == replicas));
    }
}
