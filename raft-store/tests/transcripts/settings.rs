//! Bounds and feature levels: what all hubs keep to is in the log, and hubs of different versions agree meanwhile.

use bytes::Bytes;
use expect_test::expect;
use loop_proto::{
    ids::RequestId,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{Bounds, HubState, apply_bytes, level, read_command, snapshot};
use prost::Message;

use crate::story::{Answer, Story};

const FORUMS: u32 = 1;
const PEERS: u32 = 2;
const SESSIONS: u32 = 16;
const SESSION_AGE: u32 = 19;
const DAY_MS: u64 = 86_400_000;

fn set(bounds: &[(u32, u64)], founding: bool) -> Body {
    let value = |(bound, value): &(u32, u64)| v1::BoundValue { bound: *bound, value: *value };
    Body::SetBounds(v1::SetBounds { bounds: bounds.iter().map(value).collect(), founding })
}

fn id() -> RequestId {
    RequestId([9; 16])
}

#[test]
fn bounds_are_those_of_the_newest_command_and_what_cannot_work_changes_none() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    story.command("found it with 2 forums", id(), set(&[(FORUMS, 2)], true));
    story.command("found it again, as another hub would have", id(), set(&[(FORUMS, 9)], true));
    story.open("ajps_second", &[1, 2, 3]);
    // An empty one makes room after a minute only.
    story.open("ajps_third", &[1, 2, 3]);
    story.command("3 forums", id(), set(&[(FORUMS, 3)], false));
    story.open("ajps_third", &[1, 2, 3]);
    story.command("fewer than there are", id(), set(&[(SESSIONS, 5_000), (PEERS, 2)], false));
    story.command("hardly any sessions", id(), set(&[(SESSIONS, 1)], false));
    story.command("one bound twice", id(), set(&[(FORUMS, 4), (FORUMS, 5)], false));
    story.command("a bound of a later version", id(), set(&[(4711, 4)], false));
    expect![[r#"
        > found it with 2 forums
          done
        > found it again, as another hub would have
          done
        > open forum ajps_second on [1, 2, 3]
          f179 opened e1 p1 [1, 2, 3]
          - f179 opened
          - t3 f179 assignment e1 primary p1 replicas [p1, p2, p3]
          - t4 f179 facts by the hubs 59B
        > open forum ajps_third on [1, 2, 3]
          refused: FULL held 0 current 2
        > 3 forums
          done
        > open forum ajps_third on [1, 2, 3]
          f180 opened e1 p1 [1, 2, 3]
          - f180 opened
          - t5 f180 assignment e1 primary p1 replicas [p1, p2, p3]
          - t6 f180 facts by the hubs 58B
        > fewer than there are
          refused: BAD_BOUND held 2 current 3
        > hardly any sessions
          refused: BAD_BOUND held 16 current 1000
        > one bound twice
          refused: MALFORMED held 0 current 0
        > a bound of a later version
          refused: MALFORMED held 0 current 0
    "#]]
    .assert_eq(&story.told());
    assert_eq!((story.state.bounds().forums_max, story.state.bounds().sessions_max), (3, 1_000_000));
}

#[test]
fn sessions_that_are_there_lapse_by_the_age_that_is_set_and_no_jump_of_the_clock_ages_them() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    story.write(178, "hello", "ann");
    story.answer(Answer { task: 4, forum: 178, peer: 1, epoch: 1, ..Answer::default() });
    story.command("a day", id(), set(&[(SESSION_AGE, DAY_MS)], false));
    // A leader whose clock is years ahead.
    story.later(2_000 * DAY_MS);
    story.tick();
    assert!(story.state.session("ann").is_some());
    story.minutes_pass(24 * 60);
    assert!(story.state.session("ann").is_none());
}

#[test]
fn nothing_of_a_newer_level_is_taken_before_the_group_is_raised_to_it() {
    let mut story = Story::with_a_forum(Bounds::STANDARD);
    let before = story.state.clone();
    story.command("other bounds", id(), set(&[(FORUMS, 2)], false));
    assert!(story.state == before);
    let raise = |level| Body::RaiseLevel(v1::RaiseLevel { level });
    story.command("raise it", id(), raise(level::PREVIEW_1));
    story.command("as a leader that is behind would", id(), raise(1));
    story.command("other bounds", id(), set(&[(FORUMS, 2)], false));
    expect![[r#"
        > other bounds
          refused: LEVEL held 13 current 1
        > raise it
          done
        > as a leader that is behind would
          done
        > other bounds
          done
    "#]]
    .assert_eq(&story.told());
    assert_eq!(story.state.level(), level::PREVIEW_1);
}

/// A hub of an older version must not pass over what it does not know, wherever it meets it.
#[test]
fn a_hub_that_does_not_know_the_groups_level_stops_at_its_log_and_at_its_snapshot() {
    let bytes = |body| {
        let command = v1::Command { request_id: vec![9; 16].into(), at_ms: 1, body: Some(body) };
        Bytes::from(command.encode_to_vec())
    };
    let raise = |level| bytes(Body::RaiseLevel(v1::RaiseLevel { level }));
    assert!(read_command(raise(2), 1).is_err() && read_command(raise(2), 2).is_ok());
    assert!(read_command(bytes(set(&[], false)), 1).is_err());
    let mut state = HubState::new(Bounds::STANDARD);
    assert!(apply_bytes(&mut state, raise(level::KNOWN + 1), level::KNOWN).is_err());
    apply_bytes(&mut state, raise(level::KNOWN), level::KNOWN).unwrap();
    let taken = snapshot::encode(&state);
    assert!(snapshot::decode(&taken).unwrap() == state);
    let refused = snapshot::decode_at(&taken, level::KNOWN - 1).unwrap_err();
    assert!(refused.is_for_another_version(), "{refused}");
    assert!(refused.to_string().contains("install the version that the other hubs run"), "{refused}");
}

/// Every hub that reads the log from its first entry begins here, whichever version it is. What new groups shall have instead
/// goes into the command that founds them.
#[test]
fn what_a_group_begins_with_is_never_changed() {
    expect![[r#"
        Bounds {
            forums_max: 1000000,
            peers_max: 10000,
            replicas_max: 4,
            invitations_open_max: 10000,
            invitations_kept: 10000,
            open_tasks_max: 100000,
            open_tasks_per_forum_max: 10000,
            open_tasks_bytes_max: 268435456,
            request_bytes_max: 262144,
            facts_bytes_max: 65536,
            records_max: 1000000,
            records_bytes_max: 1073741824,
            receipts_max: 200000,
            receipts_bytes_max: 67108864,
            receipt_age_ms: 900000,
            proposals_max: 200000,
            proposal_age_ms: 120000,
            sessions_max: 1000000,
            sessions_bytes_max: 1073741824,
            session_age_ms: 86400000000,
            open_messages_max: 100000,
            open_message_age_ms: 900000,
            empty_forum_age_ms: 86400000,
            suspension_ms: 60000,
            images_max: 1000000,
            user_images_max: 10000,
            visitor_image_bytes_max: 268435456,
            account_image_bytes_max: 2147483648,
            accounts_max: 1000000,
            fingerprints_max: 4194304,
            published_files_max: 10000,
            drafting: 1,
            sites_max: 100000,
            sites_bytes_max: 1073741824,
            erase_within_ms: 86400000,
            tombstones_max: 16000000,
            authors_max: 16000000,
            subscribers_max: 4000000,
            message_id_first: 2867,
            message_id_max: 4294967295,
            user_id_first: 414,
            user_id_max: 4294967295,
            forum_id_first: 178,
        }"#]]
    .assert_eq(&format!("{:#?}", Bounds::STANDARD));
}

#[test]
fn a_receipt_lets_one_change_through() {
    use loop_proto::sites::Scope;
    use loop_raft_store::machine::sites::{Entry, Value};

    let create = |site: u8| {
        let scope = Scope::new_site([site; 16]);
        let receipt = Entry::new(Scope::GROUP, [7; 16], Value::Receipt(Default::default()));
        let store =
            [Entry::of(scope, Value::Site(Default::default())), receipt].map(|entry| entry.to_wire()).into();
        Body::ChangeSites(v1::ChangeSites { scope: scope.to_bytes(), store, ..Default::default() })
    };
    let raise = |level| Body::RaiseLevel(v1::RaiseLevel { level });
    let mut state = HubState::new(Bounds::default());
    let steps = [
        (raise(level::RELEASE_0_2), 0),
        (create(1), 0),
        (raise(level::RELEASE_0_3), 0),
        (create(2), 1),
        (create(3), 1),
    ];
    for (number, (body, sites)) in (1..).zip(steps) {
        crate::story::apply_nth(&mut state, number, number, body);
        assert_eq!(state.sites().all().len(), sites, "step {number}");
    }
}

#[test]
fn an_invitation_admits_one_device_and_no_banned_one() {
    use loop_proto::sites::Scope;
    use loop_raft_store::machine::sites::{Entry, Kind, Value};

    let entry = |id, value| Entry::new(Scope::GROUP, [id; 16], value).to_wire();
    let invitation = |id| entry(id, Value::DeviceInvitation(Default::default()));
    let device = |id, is_banned| {
        entry(id, Value::Device(Box::new(v1::DeviceRecord { is_banned, ..Default::default() })))
    };
    let change = |store, remove| {
        Body::ChangeSites(v1::ChangeSites {
            scope: Scope::GROUP.to_bytes(),
            expected_version: 0,
            store,
            remove,
        })
    };
    let raise = |level| Body::RaiseLevel(v1::RaiseLevel { level });
    let mut state = HubState::new(Bounds::default());
    let steps = [
        (raise(level::RELEASE_0_2), [0, 0]),
        (change(vec![invitation(1)], vec![]), [0, 0]),
        (raise(level::RELEASE_0_3), [0, 0]),
        (change(vec![invitation(1), device(7, true)], vec![]), [1, 1]),
        (change(vec![device(7, false)], vec![invitation(1)]), [1, 1]),
        (change(vec![device(8, false)], vec![invitation(1)]), [0, 2]),
        (change(vec![device(9, false)], vec![invitation(1)]), [0, 2]),
    ];
    for (number, (body, expected)) in (1..).zip(steps) {
        crate::story::apply_nth(&mut state, number, number, body);
        let stored =
            [Kind::DeviceInvitation, Kind::Device].map(|kind| state.sites().usage(Scope::GROUP, kind).0);
        assert_eq!(stored, expected, "step {number}");
    }
}
