//! A drafted write leaves exactly what the same write would have left as a task that an honest peer answers.
//!
//! The hubs draft from lagging states and tiny windows. The peer has every row, and shares no index with them.
//! A private post is drafted or rejected, and the task log never has its text.

use std::{cell::Cell, collections::BTreeMap, convert::Infallible, sync::Arc};

use bytes::Bytes;
use loop_atomjump::{
    Call, DraftRows, Fallback, ForumWindow, Given, Row, Rows, Session, WriteView, draft, draft_private,
    execute,
};
use loop_proto::{
    ids::{ForumId, HubTime, TaskId},
    v1::{self, Endpoint, command::Body, fact::Kind as FactKind, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, Event, HubState, Record, apply_command, level, snapshot};
use proptest::{collection::vec, prelude::*, test_runner::TestRunner};
use prost::Message;

const FORUM: u32 = Bounds::STANDARD.forum_id_first;
/// The first three look alike.
const NAMES: [&str; 5] = ["Ann", "ANN", "%D0%90nn", "Bob", ""];
/// Each has something that a wrongly placed user id would damage.
const TEXTS: [&str; 4] = ["hello", "111 222 1111", "pay 5 dollars at example.org", "%20"];
const WINDOW_MESSAGES: usize = 4;

#[derive(Clone, Copy, Debug, Default)]
struct Write {
    /// 0: a robot.
    session: u8,
    name: usize,
    text: usize,
    is_typing: bool,
    is_deletion: bool,
    whispers: bool,
    latitude: Option<u8>,
    /// Which of the newest ids it names.
    named: Option<u32>,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// A hub drafts a write, which is then on its way.
    Receive(usize, Write),
    /// One of those on their way reaches the log.
    Commit(usize),
    CatchUp(usize),
    /// A hub loads its window anew, and then its older names.
    Reload(usize),
    /// The peer answers all open tasks.
    Answer,
    ReadOnly(bool),
    Subscribe(u32),
    Presence(bool),
    Wait(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let (often, seldom) = (prop::bool::weighted(0.4), prop::bool::weighted(0.2));
    let targets = (prop::option::weighted(0.1, 0..90_u8), prop::option::weighted(0.4, 1..8_u32));
    let write = (0..13_u8, 0..NAMES.len(), 0..TEXTS.len(), often, seldom, seldom, targets).prop_map(
        |(session, name, text, is_typing, is_deletion, whispers, (latitude, named))| Write {
            session,
            name,
            text,
            is_typing,
            is_deletion,
            whispers,
            latitude,
            named,
        },
    );
    prop_oneof![
        40 => (0..3_usize, write).prop_map(|(hub, write)| Step::Receive(hub, write)),
        45 => (0..4_usize).prop_map(Step::Commit),
        50 => (0..3_usize).prop_map(Step::CatchUp),
        3 => (0..3_usize).prop_map(Step::Reload),
        25 => Just(Step::Answer),
        1 => prop::bool::weighted(0.3).prop_map(Step::ReadOnly),
        1 => (1..4_u32).prop_map(Step::Subscribe),
        1 => prop::bool::weighted(0.7).prop_map(Step::Presence),
        1 => (0..600_000_u64).prop_map(Step::Wait),
    ]
}

/// Every row of the forum, searched one by one.
#[derive(Clone, Default)]
struct Peer {
    forum: v1::ForumStored,
    subscriptions: Vec<v1::SubscriptionStored>,
    messages: BTreeMap<u32, Arc<Row>>,
}

impl Peer {
    fn apply(&mut self, fact: FactKind) {
        match fact {
            FactKind::ForumStored(forum) => self.forum = forum,
            FactKind::ForumChanged(changed) => {
                loop_atomjump::new_rows::change_forum(&mut self.forum, &changed)
            }
            FactKind::SubscriptionStored(row) => self.subscriptions.push(row),
            FactKind::MessageStored(row) => drop(self.messages.insert(row.id, Row::new(row))),
            FactKind::MessageRemoved(row) => drop(self.messages.remove(&row.id)),
            FactKind::MessageHidden(hidden) => {
                self.messages.entry(hidden.id).and_modify(|row| *row = row.hidden(hidden.finished));
            }
            FactKind::UserStored(_) => {}
        }
    }

    fn answer(&self, state: &HubState, record: &Record) -> Body {
        Body::AnswerTask(self.execute(state, record, &record.task().unwrap().request))
    }

    fn execute(&self, state: &HubState, record: &Record, request: &Bytes) -> v1::AnswerTask {
        let task = record.task().unwrap();
        let given = Given { message_id: task.message_id, open_message: task.open_message };
        let request = v1::ClientRequest::decode(request.clone()).unwrap();
        let call = Call::read(&request, record.forum, given, record.at).unwrap();
        let Ok(executed) = execute(&call, Session::of(task.session.as_deref()), self);
        v1::AnswerTask {
            task_id: record.id.get(),
            forum_id: FORUM,
            peer_id: 1,
            epoch: state.forum(forum()).unwrap().epoch.0,
            receipt: Some(executed.receipt),
            facts: v1::Facts { facts: executed.facts }.encode_to_vec().into(),
            session: executed.session,
            repeats: Vec::new(),
        }
    }

    /// A window of the newest two visible messages, with the names in the others.
    fn window(&self) -> ForumWindow {
        let mut visible: Vec<_> = self.messages.values().filter(|row| row.message.active).collect();
        visible.sort_by_key(|row| row.key());
        let newest = visible.split_off(visible.len().saturating_sub(2));
        let rows = Rows {
            forum: Some(self.forum.clone()),
            subscriptions: self.subscriptions.clone(),
            messages: newest.iter().map(|row| row.message.clone()).collect(),
            is_complete: visible.is_empty(),
        };
        let mut window = ForumWindow::new(rows, WINDOW_MESSAGES);
        let holder = |row: &&Arc<Row>| v1::NameHolder {
            first_message: row.message.id,
            author_id: row.message.author_id.unwrap_or(0),
            name: row.message.author_name.clone(),
        };
        window.expect_older_names();
        window.take_older_names(&visible.iter().map(holder).collect::<Vec<_>>());
        window
    }
}

impl WriteView for Peer {
    type Error = Infallible;

    fn forum(&self) -> Option<&v1::ForumStored> {
        Some(&self.forum)
    }

    fn is_subscriber(&self, user: u32) -> bool {
        self.subscriptions.iter().any(|row| row.user_id == user)
    }

    fn message(&self, id: u32) -> Result<Option<Arc<Row>>, Infallible> {
        Ok(self.messages.get(&id).cloned())
    }

    fn authors_named(&self, name: &str) -> Result<Vec<Option<u32>>, Infallible> {
        let asked = Row::new(v1::MessageStored { author_name: name.to_owned(), ..Default::default() });
        let mut authors = Vec::new();
        for row in
            self.messages.values().filter(|row| row.message.active && row.name_key() == asked.name_key())
        {
            if !authors.contains(&row.message.author_id) {
                authors.push(row.message.author_id);
            }
        }
        Ok(authors)
    }

    fn was_said(&self, _: &str, _: &str, _: u64, _: u32) -> bool {
        false
    }
}

struct Hub {
    state: HubState,
    window: ForumWindow,
}

impl Hub {
    fn receive(&self, write: Write) -> Body {
        let newest = u32::try_from(self.state.ids().message).unwrap();
        let named = write.named.map_or(0, |back| newest - back);
        let flag = |is_on: bool, parameter: &'static str| if is_on { parameter } else { "" };
        let (endpoint, query) = if write.is_deletion {
            (
                Endpoint::HideMessage,
                format!("passcode=f&mid={named}{}", flag(write.is_typing, "&just_typing=on")),
            )
        } else {
            let (name, text) = (NAMES[write.name], TEXTS[write.text]);
            let latitude = write.latitude.map(|degrees| degrees.to_string()).unwrap_or_default();
            let typing = flag(write.is_typing, "&typing=on");
            let whisper = flag(write.whispers, "&whisper_to=1.2.3.4:997&whisper_site=1.2.3.4:997");
            let said =
                format!("your_name={name}&message={text}&lat={latitude}&shout_id={named}{typing}{whisper}");
            (Endpoint::Shout, format!("cs=21633478&msg_id=7&{said}"))
        };
        let session_id = if write.session == 0 { String::new() } else { format!("{}session", write.session) };
        let request = v1::ClientRequest {
            endpoint: endpoint.into(),
            query: query.into(),
            session_id: session_id.clone(),
            base_url: "https://chat.example.org".into(),
            text_rules: loop_atomjump::TextRules::NEWEST,
            payment_page: true,
            ..Default::default()
        };
        let task = v1::AppendTask {
            forum_id: FORUM,
            request: request.encode_to_vec().into(),
            session_id,
            creates_message: !write.is_deletion && named == 0,
            named_message: if write.is_deletion { 0 } else { named },
            uploads: Vec::new(),
        };
        let is_private = is_whisper(&task.request);
        let basis =
            if is_private { self.state.private_draft_basis(&task) } else { self.state.draft_basis(&task) };
        let drafted = basis.and_then(|basis| {
            let call = Call::read(&request, Some(forum()), basis.given, HubTime(0)).unwrap();
            let message = |id| self.window.message(id, false).flatten().map(Some).ok_or(Fallback::NoRow);
            let rows = DraftRows { window: &self.window, as_of: self.state.newest(), message: &message };
            if is_private {
                draft_private(&call, &basis.writer, &rows, self.window.forum().unwrap(), false)
            } else {
                draft(&call, &basis.writer, &rows)
            }
        });
        match drafted {
            Ok(drafted) => Body::DraftTask(Box::new(v1::DraftTask { task: Some(task), ..drafted })),
            Err(_) => Body::AppendTask(task),
        }
    }

    fn catch_up(&mut self, state: &HubState) {
        for record in state.records_after(self.state.newest()) {
            facts_of(record).iter().for_each(|fact| self.window.apply(fact, record.id.get()));
        }
        self.state = state.clone();
    }
}

#[derive(Clone)]
struct Group {
    state: HubState,
    peer: Peer,
    commands: u64,
    now_ms: u64,
}

impl Group {
    /// Its users' ids get a fourth digit during a history.
    fn new() -> Self {
        let state = HubState::new(Bounds { user_id_first: 995, ..Bounds::STANDARD });
        let mut group = Self { state, peer: Peer::default(), commands: 0, now_ms: 1_795_000_000_000 };
        group.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        group.apply(Body::RegisterPeer(v1::RegisterPeer {
            secret_hash: vec![1; 32].into(),
            ..Default::default()
        }));
        group.apply(Body::NotePresence(v1::NotePresence { connected: vec![1], away: Vec::new() }));
        group.apply(Body::OpenForum(v1::OpenForum {
            key: vec![1; 16].into(),
            replicas: vec![1],
            ..Default::default()
        }));
        group
    }

    fn apply(&mut self, body: Body) -> Kind {
        self.commands += 1;
        let request_id = u128::from(self.commands).to_le_bytes().to_vec().into();
        let applied =
            apply_command(&mut self.state, v1::Command { request_id, at_ms: self.now_ms, body: Some(body) });
        for event in applied.events {
            if let Event::RecordAppended(record) = event {
                assert!(!is_whisper(&record.encoded), "{record:?} has a private request");
                facts_of(&record).into_iter().for_each(|fact| self.peer.apply(fact.kind.unwrap()));
            }
        }
        applied.outcome.kind.unwrap()
    }

    fn answer_all(&mut self) {
        for record in self.state.open_tasks().cloned().collect::<Vec<_>>() {
            let answered = self.apply(self.peer.answer(&self.state, &record));
            assert!(matches!(answered, Kind::TaskAnswered(_)), "{answered:?}");
        }
    }

    /// Whether it was a draft that was taken.
    fn commit(&mut self, body: Body) -> bool {
        self.now_ms += 400;
        let before = self.clone();
        let request = match &body {
            Body::DraftTask(drafted) => drafted.task.clone().unwrap().request,
            Body::AppendTask(task) => task.request.clone(),
            _ => unreachable!(),
        };
        let is_private = is_whisper(&request);
        let appended = match self.apply(body.clone()) {
            Kind::TaskAppended(appended) => appended,
            Kind::Rejection(no) if is_private && no.code() == v1::RejectionCode::BadReplicas => return false,
            other => panic!("there is room for every task: {other:?}"),
        };
        assert!(!is_private || appended.receipt.is_some(), "a private post is an open task");
        let (Body::DraftTask(drafted), Some(receipt)) = (body, appended.receipt) else { return false };

        let task = self.state.record(TaskId::new(appended.task_id).unwrap()).unwrap();
        let executed = before.peer.execute(&self.state, task, &request);
        let facts = self.state.records_after(appended.task_id).next().unwrap().facts().unwrap();
        // A private post does without the row of its notice, and then has its own location.
        let may_move = is_private && task.task().unwrap().open_message.is_some();
        let comparable = |fact: v1::Fact| match fact.kind.unwrap() {
            FactKind::MessageStored(row) if may_move => FactKind::MessageStored(without_location(row)),
            other => other,
        };
        let rows = |facts: &Bytes| {
            let decoded = v1::Facts::decode(facts.clone()).unwrap();
            decoded.facts.into_iter().map(comparable).collect::<Vec<_>>()
        };
        assert_eq!(rows(&facts.facts), rows(&executed.facts));
        assert_eq!((Some(&receipt), facts.receipt.as_deref()), (executed.receipt.as_ref(), Some(&receipt)));

        // The same write by the other path, where that needs no other task answered first.
        if !is_private && before.state.open_tasks().len() == 0 {
            let (mut twin, session) = (before, drafted.task.as_ref().unwrap().session_id.clone());
            twin.apply(Body::AppendTask(drafted.task.unwrap()));
            twin.answer_all();
            let visible = |state: &HubState| {
                let known: Vec<_> = state.known_messages(forum()).unwrap().messages().copied().collect();
                let session = state
                    .session(&session)
                    .map(|kept| (kept.user_id, kept.name.clone(), kept.latitude.clone()));
                (
                    known,
                    session,
                    state.ids().message,
                    state.ids().user,
                    state.forum(forum()).unwrap().access.clone(),
                )
            };
            // Unfinished messages that lapse may do so a command later there.
            if twin.state.newest() == self.state.newest() {
                assert_eq!(visible(&self.state), visible(&twin.state));
            }
        }
        true
    }
}

fn forum() -> ForumId {
    ForumId::new(FORUM).unwrap()
}

fn is_whisper(encoded: &[u8]) -> bool {
    String::from_utf8_lossy(encoded).contains("whisper_to=")
}

fn without_location(row: v1::MessageStored) -> v1::MessageStored {
    v1::MessageStored { latitude: String::new(), peano1: 0, peano2: 0, peano1inv: 0, peano2inv: 0, ..row }
}

fn facts_of(record: &Record) -> Vec<v1::Fact> {
    record.facts().map_or_else(Vec::new, |body| v1::Facts::decode(body.facts.clone()).unwrap().facts)
}

/// Returns how many drafts were taken, and how many were not.
fn run(steps: &[Step]) -> (u32, u32) {
    let mut group = Group::new();
    let mut hubs = [(); 3].map(|()| Hub { state: group.state.clone(), window: group.peer.window() });
    let (mut on_their_way, mut taken, mut conflicts) = (Vec::new(), 0, 0);
    for step in steps {
        match *step {
            Step::Receive(hub, write) => on_their_way.push(hubs[hub].receive(write)),
            Step::Commit(_) if on_their_way.is_empty() => {}
            Step::Commit(which) => {
                let body = on_their_way.remove(which % on_their_way.len());
                let is_draft = matches!(body, Body::DraftTask(_));
                match group.commit(body) {
                    true => taken += 1,
                    false => conflicts += u32::from(is_draft),
                }
            }
            Step::CatchUp(hub) => hubs[hub].catch_up(&group.state),
            Step::Reload(hub) => hubs[hub] = Hub { state: group.state.clone(), window: group.peer.window() },
            Step::Answer => group.answer_all(),
            Step::ReadOnly(is_so) => {
                let mut row = group.peer.forum.clone();
                row.set_access(if is_so {
                    v1::ForumAccess::PublicAdminWriteOnly
                } else {
                    v1::ForumAccess::Public
                });
                let rows = vec![v1::Fact { kind: Some(FactKind::ForumStored(row)) }];
                group.apply(Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 }));
            }
            Step::Subscribe(nth) => {
                let subscribe =
                    v1::Subscribe { forum_id: FORUM, active: true, makes_group: true, ..Default::default() };
                group.apply(Body::Subscribe(v1::Subscribe { user_id: 994 + nth, ..subscribe }));
            }
            Step::Presence(is_there) => {
                let (connected, away) = if is_there { (vec![1], Vec::new()) } else { (Vec::new(), vec![1]) };
                group.apply(Body::NotePresence(v1::NotePresence { connected, away }));
            }
            Step::Wait(ms) => group.now_ms += ms,
        }
    }
    group.state.check_invariants().unwrap();
    assert!(snapshot::decode(&snapshot::encode(&group.state)).unwrap() == group.state);
    (taken, conflicts)
}

#[test]
fn drafted_writes_equal_the_answers_of_an_honest_peer() {
    let totals = Cell::new((0, 0));
    let histories = TestRunner::default().run(&vec(step(), 100..400), |steps| {
        let ((taken, conflicts), before) = (run(&steps), totals.get());
        totals.set((before.0 + taken, before.1 + conflicts));
        Ok(())
    });
    histories.unwrap();
    let (taken, conflicts) = totals.get();
    println!("{taken} drafts were taken, and {conflicts} met a conflict");
    assert!(taken > conflicts / 4 && conflicts > taken / 20, "the histories must have plenty of both");
}

#[test]
fn a_private_post_passes_an_open_task_and_voids_its_result_only_if_that_is_about_the_same_message() {
    let receive =
        |group: &Group, write| Hub { state: group.state.clone(), window: group.peer.window() }.receive(write);
    let post = Write { session: 1, ..Write::default() };
    let notice = Write { is_typing: true, ..post };
    for (open, stands) in [
        (post, true),
        (Write { named: Some(1), ..notice }, false),
        (Write { named: Some(1), is_deletion: true, ..post }, false),
    ] {
        let mut group = Group::new();
        assert!(group.commit(receive(&group, notice)));
        let private = receive(&group, Write { named: Some(1), whispers: true, ..post });
        let Body::DraftTask(open) = receive(&group, open) else { panic!("nothing prevents a draft") };
        group.commit(Body::AppendTask(open.task.unwrap()));
        let answer = group.peer.answer(&group.state, group.state.open_tasks().next().unwrap());

        assert!(group.commit(private));
        assert_eq!(matches!(group.apply(answer), Kind::TaskAnswered(_)), stands);
        group.answer_all();
    }
}

#[test]
fn a_private_post_that_is_too_large_to_execute_is_no_open_task_either() {
    let form = format!("whisper_to=:7&message=psst&reply_name={}", "x".repeat(70_000));
    let request =
        v1::ClientRequest { endpoint: Endpoint::Shout.into(), form: form.into(), ..Default::default() };
    let task =
        v1::AppendTask { forum_id: FORUM, request: request.encode_to_vec().into(), ..Default::default() };
    let outcome = Group::new().apply(Body::AppendTask(task));
    assert!(matches!(outcome, Kind::Rejection(no) if no.code() == v1::RejectionCode::BadReplicas));
}
