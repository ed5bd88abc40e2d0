//! Join codes: whom they let in, how many and until when, and what is said of one that lets nobody in.

use loop_proto::{
    ids::{HubTime, PeerId},
    v1::{self, JoinCodeState, RejectionCode, command::Body, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, HubState, join_codes::CODES_MAX, level, snapshot};

use crate::story::apply_nth;

const DAY_MS: u64 = 24 * 3_600_000;

struct Hubs {
    state: HubState,
    commands: u64,
    now_ms: u64,
}

/// A code and what it holds; or what a machine keeps secret.
fn hash(of: u16) -> Vec<u8> {
    [of.to_be_bytes(); 16].concat()
}

/// Somebody's machine joins, by this code or by none. It says that it is Bob's.
fn register(machine: u16, join_code: Vec<u8>) -> Body {
    Body::RegisterPeer(v1::RegisterPeer {
        name: format!("machine {machine}"),
        secret_hash: hash(machine).into(),
        owner: "bob".into(),
        network: "home".into(),
        join_code: join_code.into(),
    })
}

impl Hubs {
    fn new() -> Self {
        Self::at(level::KNOWN)
    }

    fn at(level: u32) -> Self {
        let mut hubs = Self { state: HubState::new(Bounds::STANDARD), commands: 0, now_ms: 1 };
        hubs.raise(level);
        hubs
    }

    fn raise(&mut self, level: u32) {
        self.run(Body::RaiseLevel(v1::RaiseLevel { level })).unwrap();
    }

    /// Each state can be read back from its snapshot.
    fn run(&mut self, body: Body) -> Result<Kind, v1::Rejection> {
        self.commands += 1;
        let applied = apply_nth(&mut self.state, self.commands, self.now_ms, body);
        assert!(snapshot::decode(&snapshot::encode(&self.state)).unwrap() == self.state);
        match applied.outcome.kind.unwrap() {
            Kind::Rejection(no) => Err(no),
            taken => Ok(taken),
        }
    }

    /// Ann's, good for a day.
    fn make(&mut self, code: u16, uses: u32) -> Result<u32, RejectionCode> {
        let (code, owner) = (hash(code).into(), "ann".to_owned());
        let make = v1::MakeJoinCode { code, owner, valid_ms: DAY_MS, uses };
        match self.run(Body::MakeJoinCode(make)).map_err(|no| no.code())? {
            Kind::JoinCodeMade(made) => Ok(made.number),
            other => panic!("{other:?}"),
        }
    }

    /// By that code, and as somebody else's machine.
    fn join(&mut self, machine: u16, code: u16) -> Result<u32, JoinCodeState> {
        match self.run(register(machine, hash(code))) {
            Ok(Kind::PeerRegistered(peer)) => Ok(peer.peer_id),
            Ok(other) => panic!("{other:?}"),
            Err(no) => {
                assert_eq!(no.code(), RejectionCode::JoinCode);
                Err(i32::try_from(no.current).unwrap().try_into().unwrap())
            }
        }
    }

    /// Whose machine it is, and whether only the hubs' token has let it in.
    fn known(&self, id: u32) -> (&str, bool) {
        let peer = self.state.peer(PeerId::new(id).unwrap()).unwrap();
        (peer.owner.as_str(), peer.by_token.is_some())
    }

    /// An operator says whose machine it is.
    fn name(&mut self, peer_id: u32, owner: &str) -> Result<(), RejectionCode> {
        let trust = Body::TrustPeer(v1::TrustPeer { peer_id, owner: owner.into(), entrusted: None });
        self.run(trust).map(drop).map_err(|no| no.code())
    }

    fn revoke(&mut self, number: u32) -> Result<(), RejectionCode> {
        let revoked = self.run(Body::RevokeJoinCode(v1::RevokeJoinCode { number }));
        revoked.map(drop).map_err(|no| no.code())
    }
}

#[test]
fn a_join_code_lets_in_as_many_machines_as_it_is_for_and_says_whose_they_are() {
    let mut hubs = Hubs::new();
    assert_eq!((hubs.make(7, 2), hubs.make(8, 1), hubs.make(7, 2)), (Ok(1), Ok(2), Ok(1)));
    assert_eq!(hubs.join(1, 7), Ok(1));
    assert_eq!(hubs.join(1, 7), Ok(1), "it did not hear the answer");
    assert_eq!(hubs.join(2, 7), Ok(2));
    assert_eq!(hubs.join(3, 7), Err(JoinCodeState::Used));
    assert_eq!(hubs.join(2, 7), Ok(2), "nor did this one");
    assert_eq!((hubs.known(1), hubs.known(2), hubs.state.peers().len()), (("ann", false), ("ann", false), 2));
}

#[test]
fn who_came_by_the_token_alone_is_known_and_the_token_renames_nobody() {
    let mut hubs = Hubs::new();
    hubs.make(7, 2).unwrap();
    assert_eq!(hubs.join(1, 7), Ok(1));
    for machine in [1, 2] {
        hubs.run(register(machine, Vec::new())).unwrap();
    }
    assert_eq!((hubs.known(1), hubs.known(2)), (("ann", false), ("bob", true)));
    assert_eq!(hubs.join(2, 7), Ok(2));
    assert_eq!(hubs.known(2), ("ann", false), "now an operator says whose it is");
}

#[test]
fn an_operator_says_whose_machine_came_by_the_token_and_that_stays_so() {
    let mut hubs = Hubs::new();
    hubs.run(register(1, Vec::new())).unwrap();
    hubs.run(Body::NoteBreach(v1::NoteBreach { peer_id: 1, rule: 1 })).unwrap();
    assert_eq!(hubs.name(1, ""), Ok(()));
    assert_eq!(hubs.known(1), ("bob", true), "nothing was said about that");
    hubs.run(Body::NoteBreach(v1::NoteBreach { peer_id: 1, rule: 1 })).unwrap();
    assert_eq!(hubs.name(1, "ann"), Ok(()));
    hubs.run(register(1, Vec::new())).unwrap();
    assert_eq!(hubs.known(1), ("ann", false));
    assert!(hubs.state.peer(PeerId::new(1).unwrap()).unwrap().breach.is_none(), "it is trusted as well");
    for nobody in ["a\nb", &"x".repeat(65)] {
        assert_eq!(hubs.name(1, nobody), Err(RejectionCode::Malformed));
    }
}

#[test]
fn who_came_before_there_were_codes_has_come_by_the_token() {
    let mut hubs = Hubs::at(level::FIRST);
    hubs.run(register(1, Vec::new())).unwrap();
    assert_eq!(hubs.known(1), ("bob", false));
    assert_eq!(hubs.name(1, "ann"), Err(RejectionCode::Level), "not all would do it");
    hubs.raise(level::KNOWN);
    assert_eq!(hubs.known(1), ("bob", true));
}

#[test]
fn a_join_code_that_lets_nobody_in_says_why() {
    let mut hubs = Hubs::new();
    hubs.make(7, 1).unwrap();
    hubs.make(8, 5).unwrap();
    assert_eq!(hubs.join(1, 9), Err(JoinCodeState::Unspecified));
    hubs.now_ms += DAY_MS - 1;
    assert_eq!(hubs.join(1, 8), Ok(1));
    hubs.revoke(2).unwrap();
    assert_eq!(hubs.join(2, 8), Err(JoinCodeState::Revoked));
    assert_eq!(hubs.join(1, 8), Ok(1), "who came by it stays");
    hubs.now_ms += 1;
    assert_eq!(hubs.join(2, 7), Err(JoinCodeState::Expired));
    assert_eq!(hubs.revoke(3), Err(RejectionCode::JoinCode));
}

#[test]
fn join_codes_that_are_spent_make_room_and_good_ones_do_not() {
    let mut hubs = Hubs::new();
    let many = u16::try_from(CODES_MAX).unwrap();
    for code in 1..=many {
        hubs.make(code, 1).unwrap();
    }
    assert_eq!(hubs.make(1000, 1), Err(RejectionCode::Full));
    hubs.join(1, 5).unwrap();
    assert_eq!(hubs.make(1000, 1), Ok(u32::from(many) + 1));
    assert_eq!(hubs.join(2, 5), Err(JoinCodeState::Unspecified), "it is forgotten");
    assert_eq!(hubs.join(2, 1000), Ok(2));
}

#[test]
fn nonsense_and_hubs_that_know_no_join_codes_make_none() {
    let mut hubs = Hubs::new();
    let good =
        v1::MakeJoinCode { code: hash(1).into(), owner: "ann".into(), valid_ms: 366 * DAY_MS, uses: 100 };
    for wrong in [
        v1::MakeJoinCode { code: vec![1; 31].into(), ..good.clone() },
        v1::MakeJoinCode { owner: String::new(), ..good.clone() },
        v1::MakeJoinCode { owner: "a\nb".into(), ..good.clone() },
        v1::MakeJoinCode { owner: "x".repeat(65), ..good.clone() },
        v1::MakeJoinCode { valid_ms: 0, ..good.clone() },
        v1::MakeJoinCode { valid_ms: good.valid_ms + 1, ..good.clone() },
        v1::MakeJoinCode { uses: 0, ..good.clone() },
        v1::MakeJoinCode { uses: 101, ..good.clone() },
    ] {
        let refused = hubs.run(Body::MakeJoinCode(wrong)).unwrap_err();
        assert_eq!(refused.code(), RejectionCode::Malformed);
    }
    hubs.run(Body::MakeJoinCode(good)).unwrap();
    let mut old = Hubs { state: HubState::new(Bounds::STANDARD), ..hubs };
    assert_eq!(old.make(1, 1), Err(RejectionCode::Level));
    assert_eq!(old.run(register(1, hash(1))).unwrap_err().code(), RejectionCode::Level);
}

fn make_for_hub(code: u16, valid_ms: u64) -> Body {
    Body::MakeHubCode(v1::MakeHubCode { code: hash(code).into(), valid_ms, node_id_min: 2 })
}

fn redeem(hubs: &mut Hubs, code: u16, claimant: u16) -> Result<u64, JoinCodeState> {
    let (code, claimant) = (hash(code), hash(claimant));
    let body = v1::RedeemHubCode { code: code.clone().into(), claimant: claimant.clone().into() };
    hubs.run(Body::RedeemHubCode(body)).map_err(|no| JoinCodeState::try_from(no.current as i32).unwrap())?;
    let (code, claimant) = (code.try_into().unwrap(), claimant.try_into().unwrap());
    Ok(hubs.state.join_codes().hub_seat(&code, &claimant, HubTime(hubs.now_ms))?.1)
}

#[test]
fn hub_code_admits_one_hub_within_an_hour() {
    const HOUR_MS: u64 = 3_600_000;
    let mut hubs = Hubs::new();
    assert_eq!(hubs.run(make_for_hub(7, HOUR_MS + 1)).unwrap_err().code(), RejectionCode::Malformed);
    for code in 7..=9 {
        hubs.run(make_for_hub(code, HOUR_MS)).unwrap();
    }
    assert_eq!((redeem(&mut hubs, 8, 1), redeem(&mut hubs, 7, 2)), (Ok(3), Ok(2)), "each has its own id");
    assert_eq!(redeem(&mut hubs, 7, 2), Ok(2), "it did not hear the answer");
    assert_eq!(redeem(&mut hubs, 7, 3), Err(JoinCodeState::Used));
    hubs.now_ms += HOUR_MS;
    assert_eq!(redeem(&mut hubs, 7, 2), Err(JoinCodeState::Used));
    assert_eq!(redeem(&mut hubs, 9, 4), Err(JoinCodeState::Expired));
}

#[test]
fn codes_for_peers_and_hubs_do_not_mix() {
    let mut hubs = Hubs::new();
    hubs.make(7, 1).unwrap();
    hubs.run(make_for_hub(8, 1000)).unwrap();
    assert_eq!(redeem(&mut hubs, 7, 1), Err(JoinCodeState::Unspecified));
    assert_eq!(hubs.join(1, 8), Err(JoinCodeState::Unspecified));
}

#[test]
fn hub_has_one_anchor() {
    let mut hubs = Hubs::new();
    for secret in [1, 1, 2] {
        let anchor = v1::RegisterAnchor { hub_id: 1, secret_hash: hash(secret).into() };
        hubs.run(Body::RegisterAnchor(anchor)).unwrap();
    }
    assert_eq!(hubs.state.peers().map(|peer| peer.is_anchor()).collect::<Vec<_>>(), [false, true]);
}
