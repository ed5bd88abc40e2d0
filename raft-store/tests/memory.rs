//! What a hub's memory pays for a forum, a peer, a session and an image. Prints it, and holds it to a bound.

#![cfg(target_os = "linux")]

use bytes::Bytes;
use loop_proto::{
    session::key_of,
    uploads::{UploadName, Variant},
    v1::{self, command::Body, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, HubState, apply_command, level, snapshot};

const PEERS: u32 = 1_000;
const FORUMS: u32 = 10_000;

/// Resident memory of this process, bytes; of a page's size, 4 KB is taken, which larger ones only make smaller.
fn resident() -> u64 {
    let pages = std::fs::read_to_string("/proc/self/statm").unwrap();
    let field = |at| pages.split(' ').nth(at).unwrap().parse::<u64>().unwrap();
    // Without the pages of the program itself, which are read as its code first runs.
    (field(1) - field(2)) * 4096
}

fn apply(state: &mut HubState, number: u32, body: Body) {
    let request_id = Bytes::from([number.to_be_bytes(); 4].concat());
    let applied = apply_command(state, v1::Command { request_id, at_ms: 1, body: Some(body) });
    assert!(!matches!(applied.outcome.kind, Some(Kind::Rejection(_)) | None), "{:?}", applied.outcome);
}

fn trim(state: &mut HubState) {
    let through = state.newest();
    apply(state, 0, Body::TrimTasks(v1::TrimTasks { through, durable_watermark: through }));
}

#[test]
fn ten_thousand_forums_and_a_thousand_peers_fit_into_little_memory() {
    let mut state = HubState::new(Bounds::STANDARD);
    let start = resident();
    for peer in 1..=PEERS {
        apply(
            &mut state,
            peer,
            Body::RegisterPeer(v1::RegisterPeer {
                name: format!("machine {peer}"),
                secret_hash: Bytes::from([peer.to_be_bytes(); 8].concat()),
                owner: format!("owner {}", peer % 300),
                network: format!("network {}", peer % 100),
                ..Default::default()
            }),
        );
    }
    let with_peers = resident();
    for forum in 0..FORUMS {
        let replicas = (0..3).map(|nth| 1 + (forum * 7 + nth * 331) % PEERS).collect();
        let key = Bytes::from([forum.to_be_bytes(); 4].concat());
        apply(&mut state, forum, Body::OpenForum(v1::OpenForum { key, replicas, ..Default::default() }));
        if forum % 100 == 0 {
            trim(&mut state);
        }
    }
    trim(&mut state);
    let with_forums = resident();
    // Each of a hundred forums is on the move, the rest of the log is gone.
    for forum in 0..100 {
        apply(
            &mut state,
            forum,
            Body::InvitePeer(v1::InvitePeer {
                forum_id: 178 + forum,
                target: 1 + (forum * 7 + 500) % PEERS,
                source: 1 + (forum * 7) % PEERS,
                replaces: 1 + (forum * 7) % PEERS,
                cause: v1::InvitationCause::Balance.into(),
            }),
        );
    }
    let per_peer = with_peers.saturating_sub(start) / u64::from(PEERS);
    let per_forum = with_forums.saturating_sub(with_peers) / u64::from(FORUMS);
    println!("{per_peer} bytes per peer, {per_forum} bytes per forum, {:?}", state.counts());
    assert!(per_peer < 2_048, "{per_peer} bytes per peer");
    assert!(per_forum < 2_048, "{per_forum} bytes per forum");
    state.check_invariants().unwrap();
}

#[test]
fn first_of_two_hundred_thousand_images_stays() {
    const IMAGES: u32 = 200_000;
    let mut state = HubState::new(Bounds::STANDARD);
    apply(&mut state, 1, Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
    for peer in 1..=3 {
        let secret_hash = vec![peer; 32].into();
        apply(&mut state, 1, Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() }));
    }
    let forum = v1::OpenForum { key: vec![1; 16].into(), replicas: vec![1, 2, 3], ..Default::default() };
    apply(&mut state, 1, Body::OpenForum(forum));
    let start = resident();
    for number in 0..IMAGES {
        let sha256 = Bytes::from([number.to_be_bytes(); 8].concat());
        let file =
            Some(v1::UploadFile { sha256, size: 10_000, holders: vec![1, 2, 3], ..Default::default() });
        let (user, request, number) = (number / 5_000, number + 2, u64::from(number) + 1);
        let store = v1::StoreUpload {
            session_id: format!("s{user}"),
            number,
            small: file.clone(),
            large: file,
            is_document: false,
        };
        apply(&mut state, request, Body::StoreUpload(store));
        let uploads = vec![v1::UploadName { user_id: 414 + user, number, is_document: false }];
        apply(&mut state, request, Body::KeepUpload(v1::KeepUpload { forum_id: 178, uploads }));
    }
    let per_image = resident().saturating_sub(start) / u64::from(IMAGES);
    println!("{per_image} bytes per image");
    assert!(per_image < 2_048, "{per_image} bytes per image");
    let state = snapshot::decode(&snapshot::encode(&state)).unwrap();
    assert_eq!((state.uploads().len(), state.uploads().unnamed()), (IMAGES as usize, 0));
    assert!(state.uploads().get(UploadName::picture(414, 1), Variant::Large).is_some());
}

#[test]
fn a_hundred_thousand_sessions_fit_into_little_memory() {
    const BATCHES: u32 = 1000;
    const BATCH: u32 = 100;
    let mut state = HubState::new(Bounds::STANDARD);
    apply(&mut state, 1, Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
    let start = resident();
    for batch in 0..BATCHES {
        let session = |number| v1::SessionRecord {
            id: key_of(&format!("{:03}-{number}", number % 1000)),
            user_id: 1 + number % 400,
            name: format!("Visitor{number}"),
            ..Default::default()
        };
        let sessions = (batch * BATCH..(batch + 1) * BATCH).map(session).collect();
        let body = Some(Body::StoreSessions(v1::StoreSessions { sessions }));
        let (request_id, at_ms) =
            (Bytes::from([batch.to_be_bytes(); 4].concat()), 1_800_000_000_000 + u64::from(batch));
        apply_command(&mut state, v1::Command { request_id, at_ms, body });
    }
    assert_eq!(state.counts().sessions as u32, BATCHES * BATCH);
    let per_session = resident().saturating_sub(start) / u64::from(BATCHES * BATCH);
    println!("{per_session} bytes per session");
    assert!(per_session < 200, "{per_session} bytes per session");
}
