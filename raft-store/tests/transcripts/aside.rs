//! Forums all of whose peers are gone: the log goes on without them, and nothing that was acknowledged in them is lost.

use std::collections::BTreeSet;

use loop_proto::{
    ids::{ForumId, TaskId},
    v1::{self, Endpoint, RejectionCode, command::Body, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, HubState, Record, apply_command, aside, snapshot};
use proptest::prelude::*;

use crate::{
    executor::{self, Copies},
    story::{Answer, Story, request_id},
};

const FORUM: u32 = 178;

fn forum() -> ForumId {
    ForumId::new(FORUM).unwrap()
}

/// The first forum is on peers 1 to 3, another one on the fourth.
fn two_forums(bounds: Bounds) -> Story {
    let mut story = Story::with_a_forum(bounds).at_newest_level();
    story.register("dan");
    story.open("ajps_other", &[4]);
    story.told();
    story
}

/// The log is not to wait for the first forum: no copy has its facts from `first` on, and one that may come back none after `after`.
fn set_aside(story: &mut Story, after: u64, first: u64) -> Kind {
    let (as_of, last) = (story.state.newest(), story.state.forum(forum()).unwrap().newest_facts);
    let begin = vec![v1::ForumAside { forum_id: FORUM, after, first, last }];
    let title = format!("{as_of} is the newest: t{first} of f178 is nowhere, somebody has it up to t{after}");
    let body = v1::KeepAside { begin, as_of, ..Default::default() };
    story.command(&title, request_id(&title), Body::KeepAside(body))
}

/// Copies that are there have all of the first forum up to this watermark.
fn ends(story: &mut Story, watermark: u64) -> Kind {
    let title = format!("{watermark} is where f178 is whole");
    let body = v1::KeepAside { end: vec![FORUM], watermark, ..Default::default() };
    story.command(&title, request_id(&title), Body::KeepAside(body))
}

fn comes_back(story: &mut Story, peer: u32, missing_from: u64) -> Kind {
    let title = format!("p{peer} is back and lacks what comes from t{missing_from} on");
    let body = v1::RestartReplica { forum_id: FORUM, peer_id: peer, missing_from, keeps_outdated: true };
    story.command(&title, request_id(&title), Body::RestartReplica(body))
}

/// Somebody writes into the other forum, and is answered.
fn others_write(story: &mut Story, text: &str) {
    let Kind::TaskAppended(appended) = story.write(179, text, "") else { panic!("others are refused") };
    let answered = story.answer(Answer { task: appended.task_id, forum: 179, peer: 4, epoch: 1, lie: None });
    assert!(matches!(answered, Kind::TaskAnswered(_)));
}

/// A copy that has applied the records whose ids are wanted.
fn copy_of(records: &[std::sync::Arc<Record>], wanted: impl Fn(u64) -> bool) -> Copies {
    let mut copy = Copies::default();
    records.iter().filter(|record| wanted(record.id.get())).for_each(|record| copy.apply(record));
    copy
}

/// Who serves the first forum and who is on the way to it, and whether the newest record is one of facts.
fn held(story: &Story, outcome: &Kind) -> (Vec<u32>, usize, bool) {
    let Kind::ReplicasChanged(changed) = outcome else { panic!("{outcome:?}") };
    assert_eq!(changed.record_id, story.state.newest());
    let assignment = changed.assignment.as_ref().unwrap();
    let newest = story.state.record(TaskId::new(changed.record_id).unwrap()).unwrap();
    (assignment.replicas.clone(), assignment.joining.len(), newest.facts().is_some())
}

/// Written into the first forum as t5, answered as t6.
fn hello(bounds: Bounds) -> Story {
    let mut story = two_forums(bounds);
    story.write(FORUM, "hello", "");
    story.answer(Answer { task: 5, forum: FORUM, peer: 1, epoch: 1, lie: None });
    assert_eq!(story.state.forum(forum()).unwrap().newest_facts, 6);
    story
}

#[test]
fn the_log_turns_over_and_who_comes_back_gets_what_was_answered_before_all_were_gone() {
    let mut story = hello(Bounds { records_max: 8, ..Bounds::STANDARD });
    let before: Vec<_> = story.state.records_after(0).cloned().collect();
    set_aside(&mut story, 5, 6);
    for n in 0..20 {
        let newest = story.state.newest();
        story.keep(newest);
        others_write(&mut story, &format!("{n} by others"));
    }
    assert!(story.state.trimmed_through() > 30 && story.state.counts().records <= 16);
    let outcome = comes_back(&mut story, 2, 6);
    assert_eq!(held(&story, &outcome), (vec![1, 2, 3], 0, true));
    let mut copy = copy_of(&before, |id| id <= 5);
    assert!(copy.message(2867).is_none());
    copy.apply(story.state.records_after(0).last().unwrap());
    assert!(copy.message(2867).unwrap().text.ends_with("hello"));
}

#[test]
fn what_is_kept_is_given_to_each_that_comes_back_until_copies_that_are_there_have_it() {
    let mut story = hello(Bounds::STANDARD);
    set_aside(&mut story, 5, 6);
    story.keep(6);
    for (peer, missing_from) in [(2, 6), (3, 7)] {
        let outcome = comes_back(&mut story, peer, missing_from);
        assert_eq!(held(&story, &outcome), (vec![1, 2, 3], 0, true));
    }
    ends(&mut story, 5);
    assert_eq!(story.state.aside().len(), 1, "more may have been given up since that was judged");
    ends(&mut story, 6);
    assert!(story.state.aside().is_empty());
    let outcome = comes_back(&mut story, 1, 6);
    assert_eq!(held(&story, &outcome), (vec![2, 3], 1, false));
}

#[test]
fn who_lacks_more_than_is_kept_starts_anew_unless_nobody_has_more() {
    let mut story = hello(Bounds::STANDARD);
    story.write(FORUM, "again", "");
    story.answer(Answer { task: 7, forum: FORUM, peer: 1, epoch: 1, lie: None });
    set_aside(&mut story, 7, 8);
    for (peer, expected) in [(1, (vec![2, 3], 1, false)), (2, (vec![3], 2, false))] {
        let outcome = comes_back(&mut story, peer, 6);
        assert_eq!(held(&story, &outcome), expected);
    }
    comes_back(&mut story, 3, 6);
    let last = story.state.forum(forum()).unwrap();
    assert_eq!(last.serving().map(|peer| peer.get()).collect::<Vec<_>>(), [3]);
    assert_eq!(last.gap.as_ref().map(|gap| gap.donors.len()), Some(2), "the others keep what they have");
    assert_eq!(last.newest_facts, story.state.newest(), "it gets what is kept");
}

#[test]
fn a_forum_is_not_begun_with_whose_facts_are_gone_and_goes_when_it_is_closed() {
    let mut story = hello(Bounds::STANDARD);
    story.trim(6);
    set_aside(&mut story, 0, 6);
    assert!(story.state.aside().is_empty());
    set_aside(&mut story, 0, 7);
    assert_eq!(story.state.aside().get(forum()).map(|kept| kept.after), Some(6));
    story.close_forum(FORUM, true);
    assert!(story.state.aside().is_empty());
}

#[test]
fn once_nothing_is_kept_any_more_the_state_is_as_if_nothing_ever_was() {
    let mut story = hello(Bounds::STANDARD);
    let bytes_and_digest =
        |story: &Story| (snapshot::encode(&story.state), snapshot::digest(&story.state, 0));
    let unused = bytes_and_digest(&story);
    set_aside(&mut story, 5, 6);
    assert!(unused != bytes_and_digest(&story));
    ends(&mut story, 0);
    assert!(unused == bytes_and_digest(&story));
}

/// A forum of which more and more is kept refuses more, and no other does.
#[test]
fn where_too_much_is_kept_of_a_forum_it_alone_is_refused() {
    let story = two_forums(Bounds::STANDARD);
    let (mut state, mut copies) = (story.state, story.copies);
    let mut commands = 0u64;
    let mut propose = |state: &mut HubState, copies: &mut Copies, body| {
        commands += 1;
        let request_id = [commands.to_be_bytes(); 2].concat().into();
        let applied = apply_command(state, v1::Command { request_id, at_ms: 1_000_000, body: Some(body) });
        let records = applied.events.iter().filter_map(|event| match event {
            loop_raft_store::machine::Event::RecordAppended(record) => Some(record),
            _ => None,
        });
        records.for_each(|record| copies.apply(record));
        applied.outcome.kind.unwrap()
    };
    let write = |forum_id, n: usize| {
        let request = executor::request(Endpoint::Shout, &format!("message=m{n}"), "");
        Body::AppendTask(v1::AppendTask { forum_id, request, creates_message: true, ..Default::default() })
    };
    let as_of = state.newest();
    let begin = vec![v1::ForumAside { forum_id: FORUM, after: as_of, first: as_of + 1, last: as_of }];
    propose(&mut state, &mut copies, Body::KeepAside(v1::KeepAside { begin, as_of, ..Default::default() }));
    assert_eq!(state.aside().len(), 1);
    let refused = (0..=aside::FORUM_RECORDS_MAX).find(|n| {
        let Kind::TaskAppended(task) = propose(&mut state, &mut copies, write(FORUM, *n)) else {
            return true;
        };
        let record = state.open_task(TaskId::new(task.task_id).unwrap()).unwrap().clone();
        let executed = copies.execute(&record, record.task().unwrap());
        let answer = v1::AnswerTask {
            task_id: task.task_id,
            forum_id: FORUM,
            peer_id: 1,
            epoch: 1,
            receipt: Some(executed.receipt),
            facts: prost::Message::encode_to_vec(&v1::Facts { facts: executed.facts }).into(),
            session: executed.session,
            repeats: Vec::new(),
        };
        assert!(matches!(propose(&mut state, &mut copies, Body::AnswerTask(answer)), Kind::TaskAnswered(_)));
        false
    });
    assert_eq!(refused, Some(aside::FORUM_RECORDS_MAX));
    let no = propose(&mut state, &mut copies, write(FORUM, 1 << 20));
    assert!(matches!(no, Kind::Rejection(no) if no.code() == RejectionCode::Full));
    assert!(matches!(propose(&mut state, &mut copies, write(179, 1 << 20)), Kind::TaskAppended(_)));
    state.check_invariants().unwrap();
}

/// What a browser does in the first forum.
#[derive(Clone, Copy, Debug)]
enum Does {
    Says,
    Types,
    /// With its newest message.
    Finishes,
    Hides,
}

fn ask(story: &mut Story, does: Does, n: usize) {
    let newest = story.state.ids().message.saturating_sub(1);
    let (endpoint, params, creates_message) = match does {
        Does::Says => (Endpoint::Shout, format!("message=m{n}"), true),
        Does::Types => (Endpoint::Shout, format!("typing=on&message=t{n}"), true),
        Does::Finishes => (Endpoint::Shout, format!("message=f{n}&shout_id={newest}"), false),
        Does::Hides => (Endpoint::HideMessage, format!("mid={newest}&just_typing={}", n % 2), false),
    };
    let body = Body::AppendTask(v1::AppendTask {
        forum_id: FORUM,
        request: executor::request(endpoint, &params, "abc"),
        session_id: "abc".into(),
        creates_message,
        named_message: if creates_message { 0 } else { newest as u32 },
        uploads: Vec::new(),
    });
    let title = format!("{n}: {does:?}");
    let Kind::TaskAppended(task) = story.command(&title, request_id(&title), body) else { return };
    let epoch = story.state.forum(forum()).unwrap().epoch.0;
    story.answer(Answer { task: task.task_id, forum: FORUM, peer: 1, epoch, lie: None });
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn whoever_had_everything_up_to_where_it_is_kept_from_is_whole_again(
        steps in prop::collection::vec(
            prop_oneof![Just(Does::Says), Just(Does::Types), Just(Does::Finishes), Just(Does::Hides)],
            2..20,
        ),
        begins in any::<prop::sample::Index>(),
        back in any::<prop::sample::Index>(),
    ) {
        let mut story = two_forums(Bounds::STANDARD);
        let begins = begins.index(steps.len());
        for (n, does) in steps.iter().enumerate() {
            if n == begins {
                let after = story.state.newest();
                set_aside(&mut story, after, after + 1);
            }
            ask(&mut story, *does, n);
        }
        let after = story.state.aside().get(forum()).unwrap().after;
        let had = after + back.index((story.state.newest() - after) as usize + 1) as u64;
        comes_back(&mut story, 2, had + 1);
        // Another one comes, and gets from the log what the first one got.
        comes_back(&mut story, 3, after + 1);
        let newest = story.state.newest();
        let records: Vec<_> = story.state.records_after(0).cloned().collect();
        let messages = |copy: &Copies| -> Vec<_> {
            (2867..story.state.ids().message as u32).map(|id| copy.message(id).cloned()).collect()
        };
        let whole = messages(&story.copies);
        for said_again in [newest - 1, newest] {
            let copy = copy_of(&records, |id| id <= had || id >= said_again);
            prop_assert_eq!(&messages(&copy), &whole);
        }
        let ids: BTreeSet<u64> = story.state.aside().get(forum()).unwrap().records().iter().map(|r| r.id.get()).collect();
        prop_assert_eq!(ids, BTreeSet::from([newest]));
    }
}
