//! What becomes of peers' lies about private rows and their readers. These windows compare nothing with fingerprints.

use std::{sync::Arc, time::Duration};

use loop_atomjump::{ROW_BYTES_MAX, ReadView, find::Sought};
use loop_hub_fleet::mesh::{
    Mesh,
    test_util::{connect, lone_mesh},
};
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, command::Body, extension::Command, fact::Kind},
};
use loop_raft_store::machine::{HubState, level, snapshot};
use tokio::time::{Instant, advance};

use super::{
    Windows,
    check::{DAMAGED, Page, Which},
    compare::Differences,
    liars::{FORUM, with_forum, with_forum_at},
    question::Question,
    tests::open,
};
use crate::access::Grant;

type Row = v1::MessageStored;

fn forum() -> ForumId {
    ForumId::new(FORUM).unwrap()
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(5)
}

fn private(id: u32, text: &str) -> Row {
    Row {
        id,
        forum_id: FORUM,
        active: true,
        text: text.into(),
        html: text.into(),
        author_id: Some(1),
        whisper_to_id: Some(2),
        whisper_to_address: "192.97.98.99".into(),
        ..Row::default()
    }
}

fn encrypted(state: &HubState, mut row: Row) -> Row {
    state.message_key().unwrap().encrypt(&mut row);
    row
}

fn reply(messages: Vec<Row>) -> v1::RowsReply {
    v1::RowsReply { as_of: u64::MAX, messages, complete: true, ..Default::default() }
}

/// A mesh whose only peer answers every question with this row.
fn sending(row: Row) -> Mesh {
    let mesh = lone_mesh();
    connect(&mesh, 1, move |_| Some(reply(vec![row.clone()])));
    mesh
}

#[tokio::test]
async fn a_private_row_is_read_only_from_its_own_ciphertext() {
    let state = with_forum([]);
    let longest = private(5, &"x".repeat(ROW_BYTES_MAX / 2 - 50));
    let honest = encrypted(&state, longest.clone());
    let (windows, _state) = open(sending(honest.clone()), state.clone());
    assert_eq!(windows.row(Grant::of_hub(forum()), 5, soon()).await, Ok(Some(longest)));

    let elsewhere = encrypted(&state, Row { forum_id: FORUM + 1, ..private(5, "other") });
    for (lie, row) in [
        ("altered", Row { html: honest.html.replacen('A', "B", 1), ..honest.clone() }),
        ("cut off", Row { html: honest.html[..100].into(), ..honest.clone() }),
        ("emptied", private(5, "")),
        ("swapped", Row { id: 5, ..encrypted(&state, private(6, "other")) }),
        ("from another forum", Row { forum_id: FORUM, ..elsewhere }),
        ("readdressed", Row { whisper_to_id: Some(3), ..honest.clone() }),
        ("made public", Row { whisper_to_id: None, whisper_to_address: String::new(), ..honest.clone() }),
        ("by another author", Row { author_id: Some(3), ..honest.clone() }),
        ("plaintext", private(5, "forged")),
    ] {
        let (windows, _state) = open(sending(row), state.clone());
        assert_eq!(windows.row(Grant::of_hub(forum()), 5, soon()).await, Err(DAMAGED), "{lie}");
        assert!(windows.agreed_message(forum(), 5, soon()).await.is_err(), "{lie}");
        let shown =
            windows.read(Some(forum()), soon(), |view| Ok(view.window.unwrap().active_before(None).count()));
        assert_eq!(shown.await, Ok(0), "{lie}");
        assert!(windows.lacks_rows(forum()), "{lie}");
    }
}

#[tokio::test]
async fn a_peer_is_not_blamed_for_missing_a_word_in_a_ciphertext() {
    let state = with_forum([]);
    let (windows, _state) = open(sending(encrypted(&state, private(5, "tea"))), state.clone());
    let which = Which::Newest(None);
    let (_, everything) = windows.page(forum(), which, 9, soon()).await.unwrap();
    let nothing = Page { is_complete: true, ..Page::default() };

    for (sought, left_out) in [(Sought::read("tea").unwrap(), 0), (Sought::encrypted_rows(), 1)] {
        let question = Question::new(&state, forum(), which, 9).unwrap().about(&sought);
        let is_wanted = |row: &Row| question.wants(row, [&nothing, &everything]);
        assert_eq!(Differences::between(which, is_wanted, &nothing, &everything, &[]).count(), left_out);
    }
}

#[tokio::test]
async fn a_volunteer_gives_no_second_opinion_on_a_confidential_question() {
    let state = with_forum([]);
    let (windows, _state) = open(sending(private(5, "")), state.clone());
    let volunteer = vec![PeerId::new(1).unwrap()];
    let question = Question::new(&state, forum(), Which::Newest(None), 9).unwrap();
    assert!(question.ask(&windows.rows, volunteer.clone(), soon()).await.is_ok());

    let repeated = question.confidential(&state).again(&state).unwrap();
    assert_eq!(repeated.ask(&windows.rows, volunteer, soon()).await.err(), Some(CallError::NoPeer));
}

/// A forum that peers 1 and 2 hold.
const SHARED: u32 = FORUM + 1;

/// At this level, the state has no list of subscribers yet.
const OLD: u32 = 29;
/// At this level, messages get no fingerprints yet.
const BEFORE_FINGERPRINTS: u32 = level::FIRST;

fn with_shared_forum(level: u32, more: Vec<Body>) -> HubState {
    let peer = v1::RegisterPeer { secret_hash: vec![2; 32].into(), ..Default::default() };
    let forum = v1::OpenForum { key: vec![8; 16].into(), replicas: vec![1, 2], ..Default::default() };
    with_forum_at(level, [Body::RegisterPeer(peer), Body::OpenForum(forum)].into_iter().chain(more))
}

/// Connects a peer that names this group user and these subscribers.
fn connect_listing(mesh: &Mesh, peer: u32, forum_id: u32, (group, users): (u32, &[u32])) {
    let subscription = |&user_id| v1::SubscriptionStored { forum_id, user_id, active: true, sms: false };
    let listing = v1::RowsReply {
        forum: Some(v1::ForumStored { id: forum_id, group_user_id: Some(group), ..Default::default() }),
        subscriptions: users.iter().map(subscription).collect(),
        ..reply(Vec::new())
    };
    connect(mesh, peer, move |_| Some(listing.clone()));
}

async fn subscribers(windows: &Arc<Windows>, forum: u32) -> Vec<u32> {
    let read = windows.read(ForumId::new(forum), soon(), |view| {
        Ok((1..9).filter(|user| view.is_subscriber(*user)).collect())
    });
    read.await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn one_of_two_volunteers_cannot_make_anybody_a_subscriber() {
    for (case, said, expected) in [
        ("honest", (9, &[1][..]), &[1][..]),
        ("it lists itself", (9, &[1, 6]), &[1]),
        ("it names a victim as the group", (2, &[1]), &[]),
    ] {
        let mesh = lone_mesh();
        connect_listing(&mesh, 1, SHARED, said);
        let (windows, _state) = open(mesh.clone(), with_shared_forum(OLD, Vec::new()));
        assert_eq!(subscribers(&windows, SHARED).await, [0; 0], "{case}: the second copy is away");

        connect_listing(&mesh, 2, SHARED, (9, &[1]));
        // Chance decides which of the two is asked first.
        for _ in 0..8 {
            advance(Duration::from_secs(61)).await;
            assert_eq!(subscribers(&windows, SHARED).await, expected, "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_copy_of_an_old_forum_is_believed_unless_it_names_an_author_as_the_group() {
    let ids = v1::SetIdsApart { message_first: 3000, message_last: 3000, user_first: 500, user_last: 501 };
    let row = Row { author_id: Some(500), status: v1::MessageStatus::Final.into(), ..private(3000, "hello") };
    let rows = vec![v1::Fact { kind: Some(Kind::MessageStored(row)) }];
    let store = v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 };
    let state = with_forum_at(OLD, [Body::SetIdsApart(ids), Body::StoreRows(store)]);

    for (group, expected) in [(501, &[1][..]), (500, &[])] {
        let mesh = lone_mesh();
        connect_listing(&mesh, 1, FORUM, (group, &[1]));
        let (windows, _state) = open(mesh, state.clone());
        assert_eq!(subscribers(&windows, FORUM).await, expected);
    }
}

fn store(forum_id: u32, row: Kind) -> Body {
    Body::StoreRows(v1::StoreRows { forum_id, rows: vec![v1::Fact { kind: Some(row) }], newest_record: 0 })
}

fn subscribe(forum_id: u32, user_id: u32, active: bool) -> Body {
    Body::Subscribe(v1::Subscribe { forum_id, user_id, active, ..Default::default() })
}

fn restarted(state: &HubState) -> HubState {
    snapshot::decode(&snapshot::encode(state)).unwrap()
}

#[tokio::test(start_paused = true)]
async fn all_copies_together_can_add_no_subscriber_and_change_no_rule() {
    for id in [FORUM, SHARED] {
        let honest = v1::ForumStored { id, group_user_id: Some(9), ..Default::default() };
        let history = vec![
            store(id, Kind::ForumStored(honest)),
            subscribe(id, 1, true),
            subscribe(id, 2, true),
            subscribe(id, 2, false),
        ];
        let forged = v1::ForumStored {
            id,
            group_user_id: Some(3),
            subscribers_limit: Some("liar.example".into()),
            password_hash: Some("0".repeat(32)),
            ..Default::default()
        };
        let subscription =
            |user_id| v1::SubscriptionStored { forum_id: id, user_id, active: true, sms: false };
        let lie = v1::RowsReply {
            forum: Some(forged),
            subscriptions: [1, 2, 6].map(subscription).into(),
            ..reply(Vec::new())
        };
        let mesh = lone_mesh();
        for peer in [1, 2] {
            let lie = lie.clone();
            connect(&mesh, peer, move |_| Some(lie.clone()));
        }

        let (windows, _state) = open(mesh, restarted(&with_shared_forum(level::KNOWN, history)));
        assert_eq!(subscribers(&windows, id).await, [1]);
        let row = windows.read(ForumId::new(id), soon(), |view| Ok(view.window.unwrap().forum().cloned()));
        let row = row.await.unwrap().unwrap();
        assert_eq!(row.group_user_id, Some(9));
        assert_eq!(row.subscribers_limit.unwrap_or_default(), "");
        assert_eq!(row.password_hash, None);
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_forums_subscribers_are_adopted_once_with_the_changes_since_they_were_read() {
    let adopt = |user_ids| {
        let subscribers = Some(v1::ForumSubscribers { user_ids, ..Default::default() });
        let read_at = with_forum_at(OLD, []).newest();
        Command::AdoptSubscribers(v1::AdoptSubscribers { forum_id: FORUM, read_at, subscribers }).into_body()
    };
    let upgrade = Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN });
    let history =
        [upgrade, subscribe(FORUM, 2, false), subscribe(FORUM, 3, true), adopt(vec![1, 2]), adopt(vec![6])];

    let mesh = lone_mesh();
    connect_listing(&mesh, 1, FORUM, (9, &[1, 2, 3, 6]));
    let (windows, _state) = open(mesh, with_forum_at(OLD, history));
    assert_eq!(subscribers(&windows, FORUM).await, [1, 3]);
}

#[tokio::test]
async fn the_ciphertext_from_before_an_edit_is_refused_without_a_fingerprint() {
    let version = |id, text: &str, mark: &str| Row {
        html: format!("{text}{mark}"),
        status: v1::MessageStatus::Final.into(),
        ..private(id, text)
    };
    let mark = " <em title='Edited'>(edited)</em>";
    let versions = [version(5, "at one", ""), version(5, "at two", mark), version(5, "at three", mark)];

    // The forum has a message from before there were fingerprints, so none of this age gets one.
    let before = [
        store(FORUM, Kind::MessageStored(version(4, "hello", ""))),
        Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }),
    ];
    let edits = versions.clone().map(|row| store(FORUM, Kind::MessageStored(row)));
    let state = restarted(&with_forum_at(BEFORE_FINGERPRINTS, before.into_iter().chain(edits)));
    assert_eq!(state.known_messages(forum()).unwrap().count(), 0);

    for row in versions {
        let (windows, _state) = open(sending(encrypted(&state, row.clone())), state.clone());
        let read = windows.row(Grant::of_hub(forum()), 5, soon()).await;
        let expected = if row.text == "at three" { Ok(row.text) } else { Err(DAMAGED) };
        assert_eq!(read.map(|row| row.unwrap().text), expected);
    }
}

fn forum_row(id: u32, read_only: bool) -> v1::ForumStored {
    let access = if read_only { v1::ForumAccess::PublicAdminWriteOnly } else { v1::ForumAccess::Public };
    v1::ForumStored { id, access: access.into(), ..Default::default() }
}

/// Returns whether a restarted hub takes the shared forum for read-only, if its connected copies say these things.
async fn is_taken_for_read_only(level: u32, history: &[bool], said: &[bool]) -> bool {
    let mesh = lone_mesh();
    for (peer, read_only) in (1..).zip(said) {
        let page = v1::RowsReply { forum: Some(forum_row(SHARED, *read_only)), ..reply(Vec::new()) };
        connect(&mesh, peer, move |_| Some(page.clone()));
    }
    let history =
        history.iter().map(|read_only| store(SHARED, Kind::ForumStored(forum_row(SHARED, *read_only))));
    let (windows, _state) = open(mesh, restarted(&with_shared_forum(level, history.collect())));
    let row = windows.read(ForumId::new(SHARED), soon(), |view| Ok(view.window.unwrap().forum().cloned()));
    loop_atomjump::new_rows::is_read_only(&row.await.unwrap().unwrap())
}

#[tokio::test(start_paused = true)]
async fn no_volunteer_can_open_a_read_only_forum() {
    let earlier = level::RELEASE_1_0;
    for (case, level, history, said, expected) in [
        ("all copies lie", level::KNOWN, &[true][..], &[false, false][..], true),
        ("it was opened again", level::KNOWN, &[true, false], &[true], false),
        ("only the liar is awake", earlier, &[true], &[false], true),
        ("the second copy contradicts", earlier, &[true], &[false, true], true),
        ("the second copy confirms", earlier, &[true, false], &[false, false], false),
    ] {
        // Chance decides which copy is asked first.
        for _ in 0..8 {
            assert_eq!(is_taken_for_read_only(level, history, said).await, expected, "{case}");
        }
    }
}
