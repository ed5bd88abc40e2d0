//! What a request costs whose forum is not cached, or only in part, counted in questions to its peer.

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use loop_atomjump::{Call, Fallback, ForumWindow, Given, Session, messages_shown, render};
use loop_hub_fleet::mesh::test_util::{connect_with, lone_mesh};
use loop_proto::{
    ids::{ForumId, HubTime},
    v1::{self, command::Body, fact, rows_request::Kind},
};
use parking_lot::Mutex;
use prost::Message;
use tokio::time::Instant;

use super::{Need, Windows, liars, slot::Installed, tests};

const FORUMS: u8 = 10;
const NEWEST: u32 = 1_000_000;

/// A hub whose peer has forums of a million messages, each by another author.
struct Hub {
    windows: Arc<Windows>,
    /// The rows that each question has asked for; 0 for a name alone.
    asked: Arc<Mutex<Vec<u32>>>,
    _state: Box<dyn Send>,
}

fn message(forum_id: u32, id: u32) -> v1::MessageStored {
    let (html, author_name) = ("x".repeat(400), format!("N{id}"));
    v1::MessageStored {
        id,
        forum_id,
        active: true,
        html,
        author_name,
        author_id: Some(id),
        ..Default::default()
    }
}

fn forum(number: u8) -> ForumId {
    ForumId::new(liars::FORUM + u32::from(number)).unwrap()
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

impl Hub {
    /// A peer that `omits_names` sends none together with a page.
    fn new(bytes: usize, omits_names: bool) -> Self {
        let (mesh, asked) = (lone_mesh(), Arc::<Mutex<Vec<u32>>>::default());
        let noted = asked.clone();
        connect_with(&mesh, 1, &v1::Hello::current(), Duration::ZERO, move |request| {
            let names = vec![v1::NameHolder { first_message: 1, author_id: 1, name: "Ann".into() }];
            let reply = v1::RowsReply { as_of: request.fence, names, ..Default::default() };
            let Some(Kind::Forum(rows)) = &request.kind else {
                noted.lock().push(0);
                return Some(reply);
            };
            noted.lock().push(rows.limit);
            let ids =
                (1..=rows.before.map_or(NEWEST, |before| before.id - 1)).rev().take(rows.limit as usize);
            Some(v1::RowsReply {
                forum: Some(v1::ForumStored { id: rows.forum_id, ..Default::default() }),
                messages: ids.map(|id| message(rows.forum_id, id)).collect(),
                has_all_names: rows.all_holders && !omits_names,
                has_asked_name: !rows.all_holders && rows.holders_of.is_some() && !omits_names,
                ..reply
            })
        });
        let open = |key| {
            Body::OpenForum(v1::OpenForum {
                key: vec![key; 16].into(),
                replicas: vec![1],
                ..Default::default()
            })
        };
        let (windows, state) =
            tests::open_within(mesh, liars::with_forum((100..99 + FORUMS).map(open)), bytes);
        Self { windows, asked, _state: Box::new(state) }
    }

    fn questions(&self) -> Vec<u32> {
        std::mem::take(&mut self.asked.lock())
    }

    async fn list(&self, number: u8, records: u32) {
        let query = format!("records={records}").into();
        let poll =
            v1::ClientRequest { endpoint: v1::Endpoint::SearchChat.into(), query, ..Default::default() };
        let poll = Call::read(&poll, Some(forum(number)), Given::default(), HubTime(0)).unwrap();
        let from = [127, 0, 0, 1].into();
        let read =
            self.windows.read_newest(from, Some(forum(number)), messages_shown(&poll), soon(), |view| {
                render(&poll, Session::default(), None, view)
            });
        let list = String::from_utf8(read.await.unwrap().naming("").body).unwrap();
        assert_eq!(list.matches("\"id\"").count(), messages_shown(&poll));
    }

    /// Gets what a draft by Ann needs, and returns the earlier holders of her name.
    async fn post(&self, number: u8) -> Vec<Option<u32>> {
        let need = Need { messages: 0, name: Some("Ann".into()) };
        self.windows.prepare_for(forum(number), &need, soon()).await;
        self.windows.load_name(forum(number), "Ann", soon()).await;
        let holders = self.windows.draft(forum(number), 0, |rows, _| {
            assert!(rows.window.knows_name("Ann"));
            rows.window.authors_named("Ann", |_, _| Err(Fallback::NoNames))
        });
        holders.unwrap()
    }

    fn counts(&self) -> Vec<Option<usize>> {
        let slots = (0..FORUMS).map(|number| self.windows.cache.table.lock().get(forum(number)));
        slots.map(|slot| slot?.read(ForumWindow::message_count)).collect()
    }
}

#[tokio::test]
async fn a_miss_is_one_question_for_the_rows_and_the_name_that_are_needed() {
    let hub = Hub::new(0, false);
    for (number, (records, rows)) in (0..).zip([(25, 32), (50, 63), (199, 200)]) {
        hub.list(number, records).await;
        assert_eq!(hub.questions(), [rows]);
    }
    assert_eq!((hub.post(3).await, hub.questions()), (vec![Some(1)], vec![1]));
    hub.list(3, 25).await;
    assert_eq!(hub.questions(), [31], "the window grows");
    assert_eq!((hub.post(3).await, hub.questions()), (vec![Some(1)], vec![]));

    hub.list(4, 25).await;
    assert_eq!((hub.post(4).await, hub.questions()), (vec![Some(1)], vec![32, 0]));
}

#[tokio::test]
async fn spare_rows_are_left_out_while_all_messages_are_public() {
    let hub = Hub::new(0, false);
    let private = v1::MessageStored { whisper_to_address: "192.1.2.3".into(), ..Default::default() };
    let typing = v1::MessageStored { status: v1::MessageStatus::Typing.into(), ..Default::default() };
    for hidden in [private, typing] {
        for number in 0..FORUMS {
            hub.list(number, 199).await;
        }
        hub.questions();
        hub.list(0, 25).await;
        hub.post(1).await;
        assert_eq!(hub.questions(), [26, 1]);

        hub.windows.spare_rows.observe(&[hidden]);
        hub.list(2, 25).await;
        assert_eq!(hub.questions(), [32]);
    }
}

#[tokio::test]
async fn a_name_that_does_not_come_with_the_page_is_asked_for_in_a_second_question() {
    let hub = Hub::new(0, true);
    assert_eq!((hub.post(0).await, hub.questions()), (vec![Some(1)], vec![1, 0]));
}

#[tokio::test]
async fn with_room_a_forum_of_volunteers_is_loaded_so_far_that_they_may_leave() {
    for (omits_names, questions) in [(false, vec![200]), (true, vec![200, 0])] {
        let hub = Hub::new(16 << 20, omits_names);
        hub.list(0, 25).await;
        hub.list(0, 199).await;
        assert_eq!((hub.post(0).await, hub.questions()), (vec![Some(1)], questions));
        assert_eq!(hub.windows.draft(forum(0), 0, |rows, _| Ok(rows.window.knows_name("Bob"))), Ok(true));
    }
}

#[tokio::test]
async fn a_reader_who_joins_a_smaller_load_gets_the_rest_too() {
    let hub = Hub::new(0, false);
    hub.post(0).await;
    let count =
        hub.windows.read(Some(forum(0)), soon(), |view| Ok(view.window.map(ForumWindow::message_count)));
    assert_eq!(
        (futures::join!(hub.list(0, 25), count).1, hub.questions()),
        (Ok(Some(200)), vec![1, 31, 168])
    );
}

#[tokio::test]
async fn windows_shrink_before_they_go_and_keep_their_names() {
    let hub = Hub::new(300_000, false);
    for number in 0..FORUMS {
        hub.post(number).await;
        hub.list(number, 99).await;
        assert!(hub.windows.bytes() <= 300_000);
    }
    let counts = hub.counts();
    assert!(counts.contains(&Some(1)) && counts.last() > Some(&Some(99)), "{counts:?}");

    hub.questions();
    for number in (0..FORUMS).filter(|number| counts[usize::from(*number)].is_some()) {
        assert_eq!(hub.post(number).await, [Some(1)]);
    }
    assert_eq!(hub.questions(), [0; 0]);
}

#[tokio::test]
async fn what_happens_below_a_window_while_it_grows_is_not_undone() {
    let (hub, peer) = (Hub::new(0, false), loop_proto::ids::PeerId::new(2).unwrap());
    hub.post(0).await;
    let slot = hub.windows.cache.enter(forum(0));
    let page = |ids: RangeInclusive<u32>| {
        let mut page = super::check::Page::default();
        page.messages.extend(ids.rev().map(|id| message(liars::FORUM, id)));
        page
    };
    let removal = fact::Kind::MessageRemoved(v1::MessageRemoved { id: NEWEST - 2, forum_id: liars::FORUM });
    let (floor, _) = slot.begin_growth().unwrap();
    slot.apply(1, &v1::Facts { facts: vec![v1::Fact { kind: Some(removal) }] }.encode_to_vec().into());
    assert_eq!(slot.grow(floor, peer, page(NEWEST - 3..=NEWEST - 1)), Installed::Ready);
    let senders = [0, 1, 2, 3].map(|below| Some(slot.message(NEWEST - below)?.1?.get()));
    assert_eq!((senders, slot.has_rows_of(peer)), ([Some(1), Some(2), None, Some(2)], true));

    let (floor, _) = slot.begin_growth().unwrap();
    slot.trim(&[1]);
    assert_eq!(
        slot.grow(floor, peer, page(NEWEST - 9..=NEWEST - 4)),
        Installed::Lost,
        "it would leave a gap"
    );
}
