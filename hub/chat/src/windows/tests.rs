//! One hub's windows, with peers that send what a test wants.

use std::sync::atomic::AtomicUsize;

use futures::{
    FutureExt,
    future::{join_all, join4},
    stream,
};
use loop_atomjump::{ForumWindow, Rows};
use loop_hub_fleet::mesh::{
    Mesh,
    test_util::{connect, connect_slowly, lone_mesh},
};
use loop_net::io::Io;
use loop_raft_store::{
    adapter::{ApplySink, Restored},
    log_store::{Sink, disk::RealDir},
    machine::{Bounds, Event, level},
    raft_types::{Entry, LeaderId, LogId},
};
use openraft::{EntryPayload, storage::RaftStateMachine};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::time::timeout;

use super::{cache::MESSAGES_MAX, loading::LOADED_BYTES_MAX, need::GROWN_BYTES_MAX, *};
use crate::config::WINDOW_BYTES_MIN;

/// The windows of a hub with these peers and this state.
pub(super) fn open(mesh: Mesh, state: HubState) -> (Arc<Windows>, (Restored, TempDir)) {
    open_within(mesh, state, WINDOW_BYTES_MIN)
}

pub(super) fn open_within(mesh: Mesh, state: HubState, bytes: usize) -> (Arc<Windows>, (Restored, TempDir)) {
    let folder = tempfile::tempdir().unwrap();
    let dir = Arc::new(RealDir::open(folder.path()).unwrap());
    let restored = Restored::open(dir, Sink::Thread, state, level::KNOWN).unwrap();
    let cache = WindowCache::new(restored.reader.clone(), bytes);
    (Windows::new(cache, PeerRows::new(mesh, Io::system()), None, Box::new(|_, _| ())), (restored, folder))
}

/// Of a hub without peers.
fn windows() -> Arc<Windows> {
    open(lone_mesh(), HubState::new(Bounds::STANDARD)).0
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(1)
}

/// Else it would go as soon as it has come, and its readers would have it loaded again and again. Only what a liar sends can take more:
/// long texts, shown in the place of markup that is not allowed, grow by what is escaped in them.
#[test]
fn the_longest_rows_of_a_forum_fit_into_the_least_memory_for_windows() {
    let html = "x".repeat(check::ROW_BYTES_MAX);
    let message = |id: usize| v1::MessageStored { id: id as u32, html: html.clone(), ..Default::default() };
    let subscription = |user: usize| v1::SubscriptionStored { user_id: user as u32, ..Default::default() };
    let mut page = check::Page {
        as_of: 0,
        forum: None,
        subscriptions: Vec::new(),
        messages: (1..=LOADED_MESSAGES).map(message).collect(),
        is_complete: true,
        said: None,
        ..Page::default()
    };
    page.keep_within(LOADED_BYTES_MAX);
    assert!(!page.is_complete);
    let list = page.messages.len() * check::ROW_BYTES_MAX;
    let rows = Rows {
        messages: page.messages,
        subscriptions: (1..=check::SUBSCRIPTIONS_MAX).map(subscription).collect(),
        ..Rows::default()
    };
    assert!(ForumWindow::new(rows, MESSAGES_MAX).bytes() + GROWN_BYTES_MAX + list < WINDOW_BYTES_MIN);
}

/// Looks, while everybody is being told what was applied, whether a window would be made already.
struct Told {
    windows: Arc<Windows>,
    made: Mutex<Vec<bool>>,
}

impl ApplySink for Told {
    fn applied(&self, _: &[Event], _: u64) {
        self.made.lock().push(self.windows.catch_up_with(0).now_or_never().is_some());
    }

    fn replaced(&self, _: u64) {}
}

#[tokio::test]
async fn a_window_is_made_once_it_was_told_all_that_its_rows_may_hold() {
    let (windows, (restored, _folder)) = open(lone_mesh(), HubState::new(Bounds::STANDARD));
    let told = Arc::new(Told { windows, made: Mutex::default() });
    let mut machine = restored.into_machine(told.clone());
    let log_id = LogId::new(LeaderId { term: 1, node_id: 1 }, 1);
    let entry = Entry { log_id, payload: EntryPayload::Blank };
    machine.apply(stream::iter([Ok((entry, None))])).await.unwrap();
    assert_eq!(*told.made.lock(), [false]);
    assert!(told.windows.catch_up_with(0).now_or_never().is_some());
}

/// Of a hub with these peers, and with one forum for as long as the second part is kept.
fn of_one_forum(mesh: Mesh) -> (Arc<Windows>, impl Sized) {
    open(mesh, liars::with_forum([]))
}

/// A forum in which there is nothing, as its replica sends it. Each question is counted.
fn empty_forum(
    asked: Arc<AtomicUsize>,
) -> impl Fn(&v1::RowsRequest) -> Option<v1::RowsReply> + Send + 'static {
    move |request| {
        asked.fetch_add(1, Ordering::Relaxed);
        Some(v1::RowsReply { as_of: request.fence, complete: true, ..Default::default() })
    }
}

#[tokio::test]
async fn a_window_is_asked_for_once_however_many_look_at_it_and_then_nobody_is_asked() {
    let (mesh, asked) = (lone_mesh(), Arc::new(AtomicUsize::new(0)));
    connect(&mesh, 1, empty_forum(asked.clone()));
    let (windows, _state) = of_one_forum(mesh);
    let (forum, deadline) = (ForumId::new(liars::FORUM), Instant::now() + Duration::from_secs(60));
    for _ in 0..2 {
        let looks = (0..100).map(|_| windows.read(forum, deadline, |view| Ok(view.window.is_some())));
        assert!(join_all(looks).await.into_iter().all(|has_window| has_window == Ok(true)));
        assert_eq!(asked.load(Ordering::Relaxed), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn rows_that_take_longer_than_their_first_reader_can_wait_are_there_for_the_next_one() {
    let (mesh, asked) = (lone_mesh(), Arc::new(AtomicUsize::new(0)));
    connect_slowly(&mesh, 1, Duration::from_secs(3), empty_forum(asked.clone()));
    let (windows, _state) = of_one_forum(mesh);
    for expected in [Err(CallError::Timeout), Ok(true)] {
        let deadline = Instant::now() + Duration::from_secs(2);
        let forum = ForumId::new(liars::FORUM);
        assert_eq!(windows.read(forum, deadline, |view| Ok(view.window.is_some())).await, expected);
    }
    assert_eq!(asked.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn so_many_windows_are_loaded_at_once_and_whoever_waits_for_a_place_asks_no_peer() {
    let (mesh, asked) = (lone_mesh(), Arc::new(AtomicUsize::new(0)));
    connect(&mesh, 1, empty_forum(asked.clone()));
    let (windows, _state) = of_one_forum(mesh);
    let look = || windows.read(ForumId::new(liars::FORUM), soon(), |view| Ok(view.window.is_some()));
    let most = loads_max(&windows.cache);
    let others = windows.loads.clone().acquire_many_owned(most as u32).await.unwrap();
    assert_eq!(windows.held()[2], ("window_loads", (most, most)));
    assert_eq!((look().await, asked.load(Ordering::Relaxed)), (Err(CallError::Timeout), 0));
    drop(others);
    assert_eq!((look().await, asked.load(Ordering::Relaxed)), (Ok(true), 1));
}

#[tokio::test]
async fn forums_of_which_nobody_sends_rows_take_no_more_places_than_there_are() {
    let windows = windows();
    let mut forums = (1..).filter_map(ForumId::new);
    let most = WINDOW_BYTES_MIN / SLOT_BYTES;
    for forum in forums.by_ref().take(most) {
        windows.cache.enter(forum);
    }
    for forum in forums.take(2) {
        windows.prepare(forum, soon()).await;
        assert_eq!(windows.held()[0], ("windows", (most, most)));
    }

    windows.cache.shrink().await;
    assert_eq!(windows.bytes(), WINDOW_BYTES_MIN / 4);
    assert_eq!(windows.desk_index_bytes().1, WINDOW_BYTES_MIN / 16);
    windows.cache.restore_limit();
    assert_eq!(windows.desk_index_bytes().1, WINDOW_BYTES_MIN / 4);
    windows.cache.enter(ForumId::new(u32::MAX).unwrap());
    assert_eq!(windows.bytes(), WINDOW_BYTES_MIN / 4 + SLOT_BYTES);
}

#[tokio::test(start_paused = true)]
async fn so_many_long_answers_are_made_at_once_and_nobody_waits_for_a_turn_longer_than_they_can() {
    let windows = windows();
    let turn = || windows.turn(Ipv4Addr::LOCALHOST.into(), soon());
    let mut held = Vec::new();
    for _ in 0..LONG_ANSWERS_MAX {
        held.push(turn().await.unwrap());
    }
    assert!(matches!(turn().await, Err(CallError::Timeout)));
    held.pop();
    assert!(turn().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn whichever_way_one_address_asks_for_older_messages_others_get_theirs() {
    let (mesh, asked) = (lone_mesh(), Arc::new(AtomicUsize::new(0)));
    let counted = asked.clone();
    // Sends the window, and never says anything of what is older.
    connect(&mesh, 1, move |request| match &request.kind {
        Some(Kind::Forum(rows)) if rows.before.is_none() && rows.after_id.is_none() => {
            Some(v1::RowsReply { as_of: request.fence, complete: true, ..Default::default() })
        }
        _ => {
            counted.fetch_add(1, Ordering::Relaxed);
            None
        }
    });
    let (windows, _state) = of_one_forum(mesh);
    let (forum, place) = (ForumId::new(liars::FORUM).unwrap(), (100, 7));
    let [eve, ann] = [1, 2].map(|last| IpAddr::from([192, 0, 2, last]));
    let render = |_: &HubView<'_>| Err::<(), _>(Missing::OlderThan(place));
    let grant = crate::access::Grant::of_hub(forum);
    let first_page = async |from, walk: Walk<'_>| walk.for_client(from, soon()).next().await.is_ok();
    let many = || 0..LONG_ANSWERS_MAX;
    let all = join4(
        join_all(many().map(|_| windows.read_for(eve, Some(forum), soon(), render))),
        join_all(many().map(|_| first_page(eve, Walk::down(&windows, grant, place)))),
        join_all(many().map(|_| first_page(eve, Walk::up(&windows, grant, 7)))),
        first_page(ann, Walk::down(&windows, grant, place)),
    );
    assert!(timeout(Duration::from_millis(500), all).await.is_err(), "they wait");
    assert_eq!(asked.load(Ordering::Relaxed), OF_ONE_ADDRESS_MAX + 1);
}
