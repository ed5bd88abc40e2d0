//! Answers of honest and lying peers, as a hub checks them and as the machine takes them.

use loop_atomjump::{Call, Executed, ForumWindow, Given, Rows, Whole, execute, execute_refused};
use loop_proto::v1::{Endpoint, RejectionCode, fact::Kind};
use loop_raft_store::machine::{self, bounds::Bounds, level};

use super::*;

/// A hub's log, and the forum's rows as its peer has them.
struct Log {
    state: HubState,
    commands: u8,
    rows: ForumWindow,
    applied: u64,
}

type Lie = fn(&mut Executed);

fn forum() -> ForumId {
    ForumId::new(1).unwrap()
}

impl Log {
    /// One peer with forums 1 and 2.
    fn new() -> Self {
        let state = HubState::new(Bounds { forum_id_first: 1, ..Bounds::default() });
        let rows = ForumWindow::new(Rows { is_complete: true, ..Rows::default() }, 100);
        let mut log = Self { state, commands: 0, rows, applied: 0 };
        let secret_hash = vec![1; 32].into();
        let register = v1::RegisterPeer { name: "p".into(), secret_hash, ..Default::default() };
        log.apply(command::Body::RegisterPeer(register));
        for n in 1..=2 {
            let open = v1::OpenForum { key: vec![n; 16].into(), replicas: vec![1], ..Default::default() };
            log.apply(command::Body::OpenForum(open));
        }
        log
    }

    fn apply(&mut self, body: command::Body) -> outcome::Kind {
        self.commands += 1;
        let request_id = vec![self.commands; 16].into();
        let at_ms = 1_000 * u64::from(self.commands);
        let command = v1::Command { request_id, at_ms, body: Some(body) };
        let applied = machine::apply_command(&mut self.state, command);
        let new = self.state.records_after(self.applied).filter(|record| record.forum == Some(forum()));
        for record in new {
            let facts = record.facts().map(|body| v1::Facts::decode(body.facts.clone()).unwrap());
            facts
                .iter()
                .flat_map(|facts| &facts.facts)
                .for_each(|fact| self.rows.apply(fact, record.id.get()));
        }
        self.applied = self.state.newest();
        applied.outcome.kind.unwrap()
    }

    /// A request of one session to forum 1, as its task. `named`: the message it goes on with.
    fn task(&mut self, endpoint: Endpoint, query: &str, named: Option<u32>) -> Arc<Record> {
        let request = v1::ClientRequest {
            endpoint: endpoint.into(),
            query: format!("cs=21633478&passcode=x&{query}").into(),
            session_id: "e9kk7q".into(),
            ..Default::default()
        };
        let append = v1::AppendTask {
            forum_id: 1,
            request: request.encode_to_vec().into(),
            session_id: request.session_id,
            creates_message: endpoint == Endpoint::Shout && named.is_none(),
            named_message: named.unwrap_or(0),
            uploads: Vec::new(),
        };
        match self.apply(command::Body::AppendTask(append)) {
            outcome::Kind::TaskAppended(appended) => {
                self.state.open_task(TaskId::new(appended.task_id).unwrap()).unwrap().clone()
            }
            other => panic!("{other:?}"),
        }
    }

    fn shout(&mut self, query: &str, named: Option<u32>) -> Arc<Record> {
        self.task(Endpoint::Shout, query, named)
    }

    fn execute(&self, record: &Record) -> Executed {
        let task = record.task().unwrap();
        let request = v1::ClientRequest::decode(task.request.clone()).unwrap();
        let given = Given { message_id: task.message_id, open_message: task.open_message };
        let call = Call::read(&request, record.forum, given, record.at).unwrap();
        execute(&call, Session::of(task.session.as_deref()), &Whole(&self.rows)).unwrap()
    }

    /// What the machine says to the answer of the forum's primary.
    fn answer(&mut self, record: &Record, executed: &Executed) -> outcome::Kind {
        self.apply(command::Body::AnswerTask(v1::AnswerTask {
            task_id: record.id.get(),
            forum_id: 1,
            peer_id: 1,
            epoch: 1,
            receipt: Some(executed.receipt.clone()),
            facts: encoded(executed),
            session: executed.session.clone(),
            repeats: Vec::new(),
        }))
    }
}

fn encoded(executed: &Executed) -> Bytes {
    v1::Facts { facts: executed.facts.clone() }.encode_to_vec().into()
}

fn checked(record: &Record, executed: &Executed) -> Result<(), NotTaken> {
    check(forum(), record, &encoded(executed), executed.session.as_ref(), &executed.receipt).map(drop)
}

fn own_message(executed: &mut Executed) -> &mut v1::MessageStored {
    match executed.facts.first_mut().and_then(|fact| fact.kind.as_mut()) {
        Some(Kind::MessageStored(message)) => message,
        other => panic!("{other:?}"),
    }
}

#[test]
fn what_an_honest_peer_answers_is_proposed_and_taken() {
    let mut log = Log::new();
    let first = u32::try_from(log.state.ids().message).unwrap();
    let mut changed = Vec::new();
    let story = [
        (Endpoint::Shout, "typing=on&message=h&your_name=Ann".to_owned(), None),
        (Endpoint::Shout, format!("message=hello&msg_id=1&shout_id={first}"), Some(first)),
        (Endpoint::Shout, format!("message=too+late&shout_id={first}"), Some(first)),
        (Endpoint::Shout, "message=whisper&whisper_to=192.1.2.3:9&lat=48.5&lon=9".to_owned(), None),
        (Endpoint::HideMessage, format!("mid={first}"), None),
    ];
    for (endpoint, query, named) in story {
        let record = log.task(endpoint, &query, named);
        let executed = log.execute(&record);
        assert_eq!(checked(&record, &executed), Ok(()), "{query}: {executed:?}");
        let told = log.answer(&record, &executed);
        assert!(matches!(told, outcome::Kind::TaskAnswered(_)), "{query}: {told:?}");
        changed.push(executed.facts.len());
    }
    assert_eq!(changed, [1, 1, 0, 1, 1], "each did what it was meant to");
}

#[test]
fn an_answer_that_breaks_a_rule_is_not_proposed_and_the_machine_would_refuse_it_by_the_same_rule() {
    let lies: [(Rule, Lie); 7] = [
        (Rule::Columns, |executed| own_message(executed).author_id = Some(u32::MAX)),
        (Rule::Columns, |executed| own_message(executed).author_address = "192.1.1.1".into()),
        (Rule::Forum, |executed| own_message(executed).forum_id = 2),
        (Rule::Message, |executed| own_message(executed).id += 1),
        (Rule::Missing, |executed| executed.facts.clear()),
        (Rule::Kind, |executed| executed.facts.push(executed.facts[0].clone())),
        (Rule::Receipt, |executed| executed.receipt.sid_json = Some("0".into())),
    ];
    for (number, (rule, lie)) in lies.into_iter().enumerate() {
        let mut log = Log::new();
        let record = log.shout("message=hello&your_name=Ann", None);
        let mut executed = log.execute(&record);
        lie(&mut executed);
        assert_eq!(checked(&record, &executed), Err(NotTaken::Breaks(rule)), "lie {number}");
        match log.answer(&record, &executed) {
            outcome::Kind::Rejection(told) => {
                let expected = (RejectionCode::BreaksRules, u64::from(rule.number()));
                assert_eq!((told.code(), told.held), expected, "lie {number}");
            }
            other => panic!("lie {number}: {other:?}"),
        }
    }
}

#[test]
fn what_a_message_says_is_looked_at_before_it_is_proposed_and_the_log_does_not_depend_on_it() {
    let mut log = Log::new();
    let record = log.shout("message=hello&your_name=Ann", None);
    let mut executed = log.execute(&record);
    executed.session = None;
    assert_eq!(checked(&record, &executed), Err(NotTaken::Breaks(Rule::Session)), "it gave a name");
    own_message(&mut executed).html = "<script>alert(1)</script>".into();
    own_message(&mut executed).author_name = "Eve".into();
    assert!(checked(&record, &executed).is_err());
    assert!(matches!(log.answer(&record, &executed), outcome::Kind::TaskAnswered(_)));
}

#[test]
fn an_answer_is_for_its_tasks_own_forum_and_can_be_read() {
    let mut log = Log::new();
    let record = log.shout("message=hello", None);
    let Executed { receipt, session, .. } = log.execute(&record);
    let facts = encoded(&log.execute(&record));
    let other = ForumId::new(2).unwrap();
    let elsewhere = check(other, &record, &facts, session.as_ref(), &receipt);
    assert_eq!(elsewhere, Err(NotTaken::Breaks(Rule::Forum)));
    let garbage = check(forum(), &record, &Bytes::from_static(b"\xff"), session.as_ref(), &receipt);
    assert_eq!(garbage, Err(NotTaken::Breaks(Rule::Unreadable)));
    let mark = log.state.record(TaskId::new(1).unwrap()).unwrap();
    let no_task = check(forum(), mark, &facts, session.as_ref(), &receipt);
    assert!(matches!(no_task, Err(NotTaken::Malformed(_))));
}

#[test]
fn a_request_that_cannot_be_read_is_answered_by_a_refusal_that_changes_nothing() {
    let mut log = Log::new();
    let append = v1::AppendTask { forum_id: 1, request: vec![0xff].into(), ..Default::default() };
    log.apply(command::Body::AppendTask(append));
    let record = log.state.open_tasks().next().unwrap().clone();
    let refused = execute_refused();
    assert_eq!(checked(&record, &refused), Ok(()));
    let receipt = v1::Receipt { status: 200, ..Default::default() };
    let pretends = Executed { receipt, ..Executed::default() };
    assert_eq!(checked(&record, &pretends), Err(NotTaken::Breaks(Rule::Receipt)));
    assert!(matches!(log.answer(&record, &refused), outcome::Kind::TaskAnswered(_)));
}

#[test]
fn who_answers_in_anothers_turn_is_refused_without_the_log() {
    let log = Log::new();
    let told = |peer, epoch| {
        let forum = log.state.forum(forum()).unwrap();
        let refused = forum.out_of_turn(PeerId::new(peer).unwrap(), ForumEpoch(epoch));
        refused.map(|refused| (refused.code(), refused.held, refused.current))
    };
    assert_eq!(told(1, 1), None);
    assert_eq!(told(2, 1), Some((RejectionCode::NotPrimary, 2, 1)));
    assert_eq!(
        (told(1, 0), told(2, 7)),
        (Some((RejectionCode::StaleEpoch, 0, 1)), Some((RejectionCode::StaleEpoch, 7, 1)),)
    );
}

#[test]
fn no_peer_is_suspended_because_another_has_sent_rows_with_other_authors() {
    let [peer, other] = [1, 2].map(|id| PeerId::new(id).unwrap());
    let is_to_blame = Err(NotTaken::Breaks(Rule::Message));
    assert_eq!(against(peer, Some(other)), Ok(other));
    assert_eq!(against(peer, None), is_to_blame, "the log says whose the message is");
    assert_eq!(against(peer, Some(peer)), is_to_blame, "it has said so itself");
}

#[test]
fn a_forum_does_not_lose_one_peer_after_the_other_to_one_rule() {
    let mut log = Log::new();
    for n in 2..=3 {
        let secret_hash = vec![n; 32].into();
        let register = v1::RegisterPeer { name: "q".into(), secret_hash, ..Default::default() };
        log.apply(command::Body::RegisterPeer(register));
    }
    let open = v1::OpenForum { key: vec![3; 16].into(), replicas: vec![1, 2, 3], ..Default::default() };
    log.apply(command::Body::OpenForum(open));
    let note = v1::NoteBreach { peer_id: 2, rule: Rule::Text.number().into() };
    log.apply(command::Body::NoteBreach(note));
    let is_to_blame = |forum, peer, rule| {
        let case = Case { forum, ..Case::of(PeerId::new(peer).unwrap(), rule) };
        weighed(&log.state, case).is_proven
    };
    assert!(!is_to_blame(3, 1, Rule::Text), "both say the same");
    assert!(is_to_blame(3, 1, Rule::Kind));
    assert!(is_to_blame(3, 2, Rule::Text), "nobody else does");
    assert!(is_to_blame(1, 2, Rule::Text) && is_to_blame(9, 1, Rule::Text), "it has no such forum");
}

#[test]
fn a_forum_does_not_lose_its_only_peer_to_what_nobody_else_can_confirm() {
    let mut log = Log::new();
    let case = Case { forum: 1, ..Case::of(PeerId::new(1).unwrap(), Rule::Text) };
    assert!(!weighed(&log.state, case.clone()).is_proven, "it is alone");
    let secret_hash = vec![2; 32].into();
    let register = v1::RegisterPeer { name: "q".into(), secret_hash, ..Default::default() };
    log.apply(command::Body::RegisterPeer(register));
    let open = v1::OpenForum { key: vec![3; 16].into(), replicas: vec![1, 2], ..Default::default() };
    log.apply(command::Body::OpenForum(open));
    let case = Case { forum: 3, ..case };
    assert!(weighed(&log.state, case.clone()).is_proven, "another one can do its tasks");
    log.apply(command::Body::NotePresence(v1::NotePresence { connected: vec![], away: vec![2] }));
    assert!(!weighed(&log.state, case).is_proven, "that one is away");
}

#[test]
fn plugins_of_a_forums_only_peer_hide_messages_and_a_peer_without_any_must_show_what_is_repeated() {
    let mut log = Log::new();
    let peer = PeerId::new(1).unwrap();
    let is_held = |log: &Log, id: u32, hides_nothing| {
        let forum = log.state.forum(ForumId::new(id).unwrap()).unwrap();
        is_held(&log.state, forum, peer, hides_nothing)
    };
    log.apply(command::Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
    assert_eq!([true, false].map(|hides_nothing| is_held(&log, 1, hides_nothing)), [true, false]);
    let secret_hash = vec![2; 32].into();
    let register = v1::RegisterPeer { name: "q".into(), secret_hash, ..Default::default() };
    log.apply(command::Body::RegisterPeer(register));
    let open = v1::OpenForum { key: vec![3; 16].into(), replicas: vec![1, 2], ..Default::default() };
    log.apply(command::Body::OpenForum(open));
    assert!(is_held(&log, 3, false), "another one can show it");
}

#[test]
fn whether_an_unfinished_message_is_there_still_is_left_to_the_machine() {
    let mut log = Log::new();
    let begun = log.shout("typing=on&message=h", None);
    let executed = log.execute(&begun);
    assert!(matches!(log.answer(&begun, &executed), outcome::Kind::TaskAnswered(_)));
    let id = begun.task().unwrap().message_id.unwrap().get();
    let record = log.shout(&format!("message=hello&shout_id={id}"), Some(id));
    let mut passed_over = log.execute(&record);
    passed_over.facts.clear();
    assert_eq!(checked(&record, &passed_over), Ok(()), "one ahead of it may have finished the message");
    match log.answer(&record, &passed_over) {
        outcome::Kind::Rejection(told) => assert_eq!(told.held, u64::from(Rule::Missing.number())),
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_where_the_log_does_not_know_who_may_write_others_may_be_asked_about_an_answer() {
    let mut log = Log::new();
    let nothing_to_do = encoded(&execute_refused());
    let may_ask = |log: &Log, forum_id, facts: &Bytes| {
        may_ask_others(&log.state, &v1::Answer { forum_id, facts: facts.clone(), ..Default::default() })
    };
    assert!(may_ask(&log, 1, &nothing_to_do));
    assert!(!may_ask(&log, 1, &Bytes::from_static(b"a message")));
    log.apply(command::Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
    let open = v1::OpenForum { key: vec![3; 16].into(), replicas: vec![1], ..Default::default() };
    log.apply(command::Body::OpenForum(open));
    assert!(!may_ask(&log, 3, &nothing_to_do));
}
