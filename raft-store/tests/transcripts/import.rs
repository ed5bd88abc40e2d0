//! An AtomJump server becomes part of a group: its numbers, its rows, its people's accounts.

use loop_proto::{
    ids::ForumId,
    v1::{self, MessageStatus, RejectionCode, command::Body, fact::Kind as Row, outcome::Kind},
};
use loop_raft_store::machine::{
    Bounds, Event, HubState, level,
    snapshot::{self, COMPARED_EVERY, digest},
};

use crate::story::{Answer, Story, apply_nth};

struct Hubs {
    state: HubState,
    commands: u64,
}

impl Hubs {
    /// At the newest level, with one peer and a forum on it, f178.
    fn new(bounds: Bounds) -> Self {
        Self::at(level::KNOWN, bounds)
    }

    fn at(level: u32, bounds: Bounds) -> Self {
        let mut hubs = Self { state: HubState::new(bounds), commands: 0 };
        hubs.run(Body::RaiseLevel(v1::RaiseLevel { level })).unwrap();
        let secret_hash = vec![1; 32].into();
        hubs.run(Body::RegisterPeer(v1::RegisterPeer { secret_hash, ..Default::default() })).unwrap();
        let open = v1::OpenForum { key: vec![7; 16].into(), replicas: vec![1], ..Default::default() };
        hubs.run(Body::OpenForum(open)).unwrap();
        hubs
    }

    /// What happened, or why nothing did.
    fn run(&mut self, body: Body) -> Result<Vec<Event>, RejectionCode> {
        self.commands += 1;
        let applied = apply_nth(&mut self.state, self.commands, self.commands, body);
        match applied.outcome.kind.unwrap() {
            Kind::Rejection(no) => Err(no.code()),
            _ => Ok(applied.events),
        }
    }

    fn set_apart(&mut self, messages: (u32, u32), users: (u32, u32)) -> Result<(u64, u64), RejectionCode> {
        let ((message_first, message_last), (user_first, user_last)) = (messages, users);
        self.run(Body::SetIdsApart(v1::SetIdsApart { message_first, message_last, user_first, user_last }))?;
        Ok((self.state.ids().message, self.state.ids().user))
    }

    fn store(&mut self, forum_id: u32, rows: Vec<Row>) -> Result<Vec<Event>, RejectionCode> {
        let rows = rows.into_iter().map(|row| v1::Fact { kind: Some(row) }).collect();
        self.run(Body::StoreRows(v1::StoreRows { forum_id, rows, newest_record: 0 }))
    }
}

fn message(id: u32, author: u32) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id: 178,
        active: true,
        status: MessageStatus::Final.into(),
        author_id: Some(author),
        ..Default::default()
    }
}

#[test]
fn a_restored_session_is_logged_in_only_to_its_users_account_with_its_first_password() {
    use v1::backup_step::Step;
    let step = |step| Body::BackupStep(Box::new(v1::BackupStep { step: Some(step) }));
    let early = Hubs::at(level::PREVIEW_2, Bounds::STANDARD).run(step(Step::NextForumId(200)));
    assert_eq!(early.unwrap_err(), RejectionCode::Level);

    let mut hubs = Hubs::new(Bounds::STANDARD);
    hubs.set_apart((0, 0), (414, 416)).unwrap();
    for (user_id, email) in [(414, "ann@x.org"), (415, "ben@x.org")] {
        let account =
            Some(v1::OpenAccount { email: email.into(), user_id, password: "old".into(), confirmed: false });
        hubs.run(step(Step::Account(v1::RestoreAccount { account, opened_at_ms: 7, name: "A".into() })))
            .unwrap();
    }
    assert_eq!(hubs.state.accounts().of_user(414).map(|account| account.opened_at.0), Some(7));
    let change = v1::SetPassword { email: "ben@x.org".into(), password: "new".into(), ..Default::default() };
    hubs.run(Body::SetPassword(change)).unwrap();
    let cases = [
        ("a", 414, "ann@x.org", true),
        ("b", 414, "", false),
        ("c", 415, "ben@x.org", false),
        ("d", 416, "ann@x.org", false),
        ("e", 416, "", true),
    ];
    let sessions = cases.map(|(id, user_id, email, _)| v1::SessionRecord {
        id: id.into(),
        user_id,
        email: email.into(),
        ..Default::default()
    });
    hubs.run(step(Step::Sessions(v1::StoreSessions { sessions: sessions.to_vec() }))).unwrap();
    for (id, _, email, is_restored) in cases {
        assert_eq!(
            hubs.state.session(id).as_deref().map(|session| session.email.as_str()),
            is_restored.then_some(email),
            "{id}"
        );
    }
    assert_eq!(hubs.state.counts().sessions, 2);
}

#[test]
fn stored_sessions_keep_their_users_and_evict_none() {
    let mut hubs = Hubs::new(Bounds { sessions_max: 2, ..Bounds::STANDARD });
    hubs.set_apart((0, 0), (414, 420)).unwrap();
    let mut store = |id: &str, user_id| {
        let (id, name, email) = (id.to_owned(), "Ann".to_owned(), "ann@example.org".to_owned());
        let sessions = vec![v1::SessionRecord { id, user_id, name, email, ..Default::default() }];
        hubs.run(Body::StoreSessions(v1::StoreSessions { sessions })).map(drop)
    };
    assert_eq!(store("a", 421), Err(RejectionCode::Malformed), "the next visitor would be this user");
    assert_eq!([store("a", 414), store("a", 415), store("b", 420)], [Ok(()); 3]);
    assert_eq!(store("c", 416), Err(RejectionCode::Full));
    let first = hubs.state.session("a").unwrap();
    assert_eq!((first.user_id, first.name.as_str(), first.email.as_str()), (414, "Ann", ""));
    hubs.state.check_invariants().unwrap();
}

#[test]
fn numbers_that_come_with_rows_are_given_to_nobody_else_and_none_that_was_given_out_comes_again() {
    let mut hubs = Hubs::new(Bounds::STANDARD);
    assert_eq!(hubs.set_apart((2867, 9000), (414, 500)), Ok((9001, 501)));
    assert_eq!(hubs.set_apart((9000, 9010), (0, 0)), Err(RejectionCode::BadBound));
    assert_eq!(hubs.set_apart((0, 0), (600, 601)), Ok((9001, 602)));
    assert_eq!(hubs.set_apart((9001, u32::MAX), (0, 0)), Err(RejectionCode::IdsExhausted));
    assert_eq!(hubs.set_apart((10_000, 9999), (0, 0)), Err(RejectionCode::Malformed));
}

#[test]
fn rows_join_the_log_and_the_forum_is_not_taken_for_empty() {
    let mut hubs = Hubs::new(Bounds::STANDARD);
    hubs.set_apart((2867, 2900), (414, 500)).unwrap();
    let forum = ForumId::new(178).unwrap();
    assert!(!hubs.state.forum(forum).unwrap().occupancy.has_finished());
    let rows = vec![Row::MessageStored(message(2867, 414)), Row::MessageStored(message(2900, 500))];
    let events = hubs.store(178, rows).unwrap();
    assert!(matches!(&events[..], [Event::RecordAppended(record)] if record.forum == Some(forum)));
    let occupancy = &hubs.state.forum(forum).unwrap().occupancy;
    assert_eq!((occupancy.finished_ever, occupancy.empty_since), (2, None));
    let user = v1::UserStored { id: 414, ..Default::default() };
    hubs.store(0, vec![Row::UserStored(user.clone())]).unwrap();
    assert_eq!(hubs.state.directory_newest(), hubs.state.newest());
    assert!(snapshot::decode(&snapshot::encode(&hubs.state)).unwrap() == hubs.state);

    let typing = v1::MessageStored { status: MessageStatus::Typing.into(), ..message(2868, 414) };
    let elsewhere = v1::MessageStored { forum_id: 179, ..message(2868, 414) };
    for (forum, row) in [
        (178, Row::MessageStored(typing)),
        (178, Row::MessageStored(elsewhere)),
        (178, Row::MessageStored(message(2901, 414))),
        (178, Row::MessageStored(message(2868, 501))),
        (178, Row::MessageRemoved(v1::MessageRemoved { id: 2867, forum_id: 178 })),
        (178, Row::UserStored(user)),
        (0, Row::MessageStored(message(2868, 414))),
    ] {
        assert_eq!(hubs.store(forum, vec![row.clone()]).unwrap_err(), RejectionCode::Malformed, "{row:?}");
    }
    assert_eq!(hubs.store(178, Vec::new()).unwrap_err(), RejectionCode::Malformed);
}

#[test]
fn a_snapshot_has_what_hubs_know_of_old_messages() {
    const END: u32 = 9000;
    let mut hubs = Hubs::new(Bounds::STANDARD);
    hubs.set_apart((2867, END), (414, 500)).unwrap();
    for first in (2867..END).step_by(1000) {
        let rows = (first..END.min(first + 1000)).map(|id| Row::MessageStored(message(id, 414)));
        hubs.store(178, rows.collect()).unwrap();
    }
    let read = snapshot::decode(&snapshot::encode(&hubs.state)).unwrap();
    assert!(read == hubs.state);
    let known = read.known_messages(ForumId::new(178).unwrap()).unwrap();
    assert!(known.is_complete() && known.messages().map(|message| message.id).eq(2867..END));
}

#[test]
fn hubs_that_know_an_old_message_otherwise_find_out_within_a_round() {
    let with_first = |text: &str| {
        let mut hubs = Hubs::new(Bounds::STANDARD);
        hubs.set_apart((2867, 2900), (414, 500)).unwrap();
        let first = v1::MessageStored { text: text.into(), ..message(2867, 414) };
        let others = (2868..2900).map(|id| message(id, 414));
        hubs.store(178, [first].into_iter().chain(others).map(Row::MessageStored).collect()).unwrap();
        let through = hubs.state.newest();
        hubs.run(Body::TrimTasks(v1::TrimTasks { through, durable_watermark: through })).unwrap();
        hubs.state
    };
    let [one, other] = ["tea", "pea"].map(with_first);
    let indexes = (0..1024).map(|round| round * COMPARED_EVERY);
    assert_eq!(indexes.filter(|index| digest(&one, *index) != digest(&other, *index)).count(), 1);
}

#[test]
fn everybody_may_write_in_a_forum_until_a_row_comes_that_says_otherwise() {
    let mut hubs = Hubs::new(Bounds::STANDARD);
    let mut is_writable_after = |access: v1::ForumAccess| {
        let row = v1::ForumStored { id: 178, access: access.into(), ..Default::default() };
        hubs.store(178, vec![Row::ForumStored(row)]).unwrap();
        let read = snapshot::decode(&snapshot::encode(&hubs.state)).unwrap();
        read.forum(ForumId::new(178).unwrap()).unwrap().access.is_writable
    };
    assert!(is_writable_after(v1::ForumAccess::Public));
    assert!(!is_writable_after(v1::ForumAccess::PublicAdminWriteOnly));
    assert!(!is_writable_after(v1::ForumAccess::Public), "what is answered in this moment may be older");
}

#[test]
fn a_row_that_was_read_before_its_forum_changed_does_not_undo_the_change() {
    let mut hubs = Hubs::new(Bounds::STANDARD);
    let newest = |hubs: &Hubs| hubs.state.forum(ForumId::new(178).unwrap()).unwrap().newest_record;
    let store = |hubs: &mut Hubs, newest_record| {
        let row = v1::ForumStored { id: 178, title: "Coffee".into(), ..Default::default() };
        let rows = vec![v1::Fact { kind: Some(Row::ForumStored(row)) }];
        hubs.run(Body::StoreRows(v1::StoreRows { forum_id: 178, rows, newest_record })).map(drop)
    };
    let read_at = newest(&hubs);
    let title = Some("Tea".to_owned());
    hubs.run(Body::ChangeForum(v1::ChangeForum { forum_id: 178, title, ..Default::default() })).unwrap();
    assert_eq!(store(&mut hubs, read_at), Err(RejectionCode::NotCaughtUp));
    let read_again_at = newest(&hubs);
    assert_eq!(store(&mut hubs, read_again_at), Ok(()));
    let mut older = Hubs::at(level::FIRST, Bounds::STANDARD);
    let read_at = newest(&older);
    assert_eq!(store(&mut older, read_at), Err(RejectionCode::Level), "some hubs would not compare it");
}

#[test]
fn a_forum_can_be_closed_however_fast_others_write_in_it() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    let forum = |story: &Story| story.state.forum(ForumId::new(178).unwrap()).unwrap().clone();
    let (read_at, task) = (forum(&story).newest_record, story.state.newest() + 1);
    story.write(178, "spam", "");
    story.answer(Answer { task, forum: 178, peer: 1, epoch: 1, ..Answer::default() });
    story.write(178, "more of it", "");
    assert!(forum(&story).newest_facts > read_at, "one is answered");
    let access = v1::ForumAccess::PublicAdminWriteOnly.into();
    let row = Row::ForumStored(v1::ForumStored { id: 178, access, ..Default::default() });
    let rows = vec![v1::Fact { kind: Some(row) }];
    let store = Body::StoreRows(v1::StoreRows { forum_id: 178, rows, newest_record: read_at });
    apply_nth(&mut story.state, 200, 200, store);
    assert!(!forum(&story).access.is_writable);
}

#[test]
fn a_forum_that_came_with_messages_belongs_to_nobody_who_claims_it() {
    let mut hubs = Hubs::new(Bounds::STANDARD);
    hubs.set_apart((2867, 2900), (414, 500)).unwrap();
    let (email, password) = (|| "ann@example.org".to_owned(), || "atomjump:hash".to_owned());
    let open = v1::OpenAccount { email: email(), user_id: 414, password: password(), confirmed: true };
    hubs.run(Body::OpenAccount(open)).unwrap();
    let session_id = "ann".to_owned();
    let log_in = v1::LogIn { session_id, email: email(), password: password(), ..Default::default() };
    hubs.run(Body::LogIn(log_in)).unwrap();
    for key in [8, 9] {
        let key = vec![key; 16].into();
        let open = v1::OpenForum { key, replicas: vec![1], is_claimable: true, ..Default::default() };
        hubs.run(Body::OpenForum(open)).unwrap();
    }
    let owner = |hubs: &Hubs, forum| hubs.state.forum(ForumId::new(forum).unwrap()).unwrap().access.owner;

    let early = v1::MessageStored { forum_id: 180, ..message(2867, 415) };
    hubs.store(180, vec![Row::MessageStored(early)]).unwrap();
    for (forum_id, may_claim) in [(178, false), (179, true), (180, false)] {
        let claim = v1::ChangeForum { forum_id, claimant: 414, ..Default::default() };
        assert_eq!(hubs.run(Body::ChangeForum(claim)).is_ok(), may_claim, "{forum_id}");
    }
    assert_eq!(owner(&hubs, 179), Some(414));
    let late = v1::MessageStored { forum_id: 179, ..message(2868, 415) };
    hubs.store(179, vec![Row::MessageStored(late)]).unwrap();
    assert_eq!(owner(&hubs, 179), None, "she was faster than what was on its way");
}

#[test]
fn rows_wait_where_copies_do_not_keep_up_and_people_go_on_writing() {
    let mut hubs = Hubs::new(Bounds { records_max: 10, ..Bounds::STANDARD });
    hubs.set_apart((2867, 2900), (414, 500)).unwrap();
    let mut rows = (2867..2900).map(|id| hubs.store(178, vec![Row::MessageStored(message(id, 414))]));
    let refused = rows.find_map(Result::err);
    assert_eq!((refused, hubs.state.counts().records), (Some(RejectionCode::Full), 11));
    let append = v1::AppendTask { forum_id: 178, creates_message: true, ..Default::default() };
    hubs.run(Body::AppendTask(append)).unwrap();
}

#[test]
fn an_account_comes_with_its_user_unless_the_address_has_one() {
    let mut hubs = Hubs::new(Bounds::STANDARD);
    hubs.set_apart((0, 0), (414, 500)).unwrap();
    let mut open = |email: &str, user_id: u32| {
        let (email, password) = (email.to_owned(), "atomjump:hash".to_owned());
        hubs.run(Body::OpenAccount(v1::OpenAccount { email, user_id, password, confirmed: true })).map(drop)
    };
    assert_eq!(open("ann@example.org", 414), Ok(()));
    assert_eq!(open("ann@example.org", 414), Ok(()), "asked again, it is as it was");
    assert_eq!(open("ann@example.org", 415), Err(RejectionCode::Password));
    assert_eq!(open("bob@example.org", 414), Err(RejectionCode::Password));
    assert_eq!(open("bob@example.org", 501), Err(RejectionCode::Malformed));
    assert_eq!(open("Bob@example.org", 415), Err(RejectionCode::Malformed));
    let ann = hubs.state.accounts().get("ann@example.org").unwrap();
    assert_eq!((ann.user, ann.is_confirmed, hubs.state.accounts().len()), (414, true, 1));
}
