//! Whether forums that people look at one after the other stay in memory, what was made of them, and what was fetched for that.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use loop_atomjump::{Call, Given, Session, render};
use loop_hub_fleet::mesh::test_util::{connect, connect_slowly, lone_mesh};
use loop_proto::{
    ids::{ForumId, HubTime, PeerId},
    v1::{self, Endpoint, command::Body, rows_request::Kind},
};
use prost::Message;
use tokio::time::Instant;

use super::{liars, tests, view::Older};

/// So many have room in the least memory that there is for windows, with usual messages.
const FORUMS: usize = 80;

/// A short sentence, behind its author's name as a link.
fn message(forum_id: u32, id: u32) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id,
        active: true,
        text: "x".repeat(60),
        html: "x".repeat(200),
        author_name: "Anon 07".into(),
        author_address: "192.101.57.107".into(),
        ..Default::default()
    }
}

/// What a browser asks for that shows so many messages.
fn poll(records: u32) -> Call {
    let poll = v1::ClientRequest {
        endpoint: Endpoint::FastSearchChat.into(),
        query: format!("records={records}").into(),
        ..Default::default()
    };
    Call::read(&poll, None, Given::default(), HubTime(100_000)).unwrap()
}

#[tokio::test]
async fn who_reads_many_forums_in_turn_is_shown_what_the_hub_has_and_no_peer_is_asked_again() {
    let (mesh, asked) = (lone_mesh(), Arc::new(AtomicUsize::new(0)));
    let counted = asked.clone();
    connect(&mesh, 1, move |request| {
        counted.fetch_add(1, Ordering::Relaxed);
        let Some(Kind::Forum(rows)) = &request.kind else { return None };
        let messages = (1..=rows.limit).rev().map(|id| message(rows.forum_id, id)).collect();
        let forum = Some(v1::ForumStored { id: rows.forum_id, ..Default::default() });
        let has_all_names = rows.all_holders;
        Some(v1::RowsReply { as_of: request.fence, forum, messages, has_all_names, ..Default::default() })
    });
    let open = |key: u8| {
        let key = vec![key; 16].into();
        Body::OpenForum(v1::OpenForum { key, replicas: vec![1], ..Default::default() })
    };
    let state = liars::with_forum((100..).take(FORUMS - 1).map(open));
    let (windows, _state) = tests::open(mesh, state);

    let (poll, deadline) = (poll(25), Instant::now() + Duration::from_secs(60));
    let mut turns = [const { Vec::new() }; 3];
    for lists in &mut turns {
        for forum in (liars::FORUM..).take(FORUMS).map(ForumId::new) {
            let shown = windows.read(forum, deadline, |view| render(&poll, Session::default(), None, view));
            lists.push(shown.await.unwrap().list.unwrap().1);
        }
        assert_eq!(asked.load(Ordering::Relaxed), FORUMS);
    }
    let [_, second, third] = turns.each_ref().map(|lists| lists.iter().map(|list| list.as_ptr()));
    assert!(second.eq(third), "each list is kept, and not made again");
}

/// A forum of a thousand messages, as its replica sends them. Each question is counted.
fn long_forum(
    asked: Arc<AtomicUsize>,
) -> impl Fn(&v1::RowsRequest) -> Option<v1::RowsReply> + Send + 'static {
    move |request| {
        asked.fetch_add(1, Ordering::Relaxed);
        let Some(Kind::Forum(rows)) = &request.kind else { return None };
        let newest = rows.before.map_or(1000, |before| before.id - 1);
        let ids = (1..=newest).rev().take(rows.limit as usize);
        let messages = ids.map(|id| message(rows.forum_id, id)).collect();
        let forum = Some(v1::ForumStored { id: rows.forum_id, ..Default::default() });
        let has_all_names = rows.all_holders;
        Some(v1::RowsReply { as_of: request.fence, forum, messages, has_all_names, ..Default::default() })
    }
}

#[tokio::test(start_paused = true)]
async fn older_messages_that_take_longer_than_a_reader_can_wait_are_there_for_the_next_one() {
    let (mesh, asked) = (lone_mesh(), Arc::<AtomicUsize>::default());
    connect_slowly(&mesh, 1, Duration::from_secs(3), long_forum(asked.clone()));
    let (windows, _state) = tests::open(mesh, liars::with_forum([]));
    let poll = poll(500);
    // The window takes three seconds, and what is below it as long again.
    for is_shown in [false, false, true] {
        let deadline = Instant::now() + Duration::from_millis(2500);
        let forum = ForumId::new(liars::FORUM);
        let read = windows.read(forum, deadline, |view| render(&poll, Session::default(), None, view));
        assert_eq!(read.await.is_ok(), is_shown);
    }
    assert_eq!(asked.load(Ordering::Relaxed), 2);
}

/// AtomJump's page shows 500 messages once somebody wants to see more, and goes on polling for as many.
#[tokio::test]
async fn a_browser_that_shows_more_than_a_window_has_polls_without_asking_a_peer_until_something_changes() {
    let (mesh, asked) = (lone_mesh(), Arc::<AtomicUsize>::default());
    connect(&mesh, 1, long_forum(asked.clone()));
    let (windows, _state) = tests::open(mesh, liars::with_forum([]));
    let forum = ForumId::new(liars::FORUM).unwrap();
    let (poll, deadline) = (poll(500), Instant::now() + Duration::from_secs(60));
    let shown = async || {
        let read = windows.read(Some(forum), deadline, |view| render(&poll, Session::default(), None, view));
        (read.await.unwrap().naming("").body, asked.load(Ordering::Relaxed))
    };
    let (first, pages) = shown().await;
    assert_eq!(pages, 2, "the window, and what is below it");
    assert!(shown().await == (first.clone(), 2));

    let removed = v1::MessageRemoved { id: 700, forum_id: forum.get() };
    let fact = v1::Fact { kind: Some(v1::fact::Kind::MessageRemoved(removed)) };
    let facts = v1::Facts { facts: vec![fact] }.encode_to_vec().into();
    windows.cache.table.lock().get(forum).unwrap().apply(1, &facts);
    assert!(shown().await == (first.clone(), 3), "it is asked what there is now");
    assert!(shown().await == (first, 3));
}

#[tokio::test]
async fn older_messages_that_were_fetched_are_shown_no_more_once_their_sender_is_suspended() {
    let breach = Body::NoteBreach(v1::NoteBreach { peer_id: 1, rule: 13 });
    let (windows, _state) = tests::open(lone_mesh(), liars::with_forum([breach]));
    let is_shown = |peer| {
        let sent_by = vec![PeerId::new(peer).unwrap()];
        let older = Older { from: Some((100, 7)), sent_by, ..Older::default() };
        windows.unless_suspended(&Arc::new(older)).from.is_some()
    };
    assert_eq!([1, 2].map(is_shown), [false, true]);
}
