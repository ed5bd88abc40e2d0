//! Peers that say that there was nothing to do: the log holds them to what it knows.

use loop_proto::v1::{self, Endpoint, RejectionCode, fact::Kind as Row, outcome::Kind};
use loop_raft_store::machine::Bounds;

use crate::story::{Answer, Lie, Sent, Story};

const FORUM: u32 = 178;

/// The first one becomes m2867, and so on.
const TYPES: Sent = Sent {
    forum: FORUM,
    endpoint: Endpoint::Shout,
    params: "typing=on&message=t",
    session: "abc",
    creates: true,
    named: 0,
};
const SENDS: Sent = Sent { params: "message=tea&shout_id=2867", creates: false, named: 2867, ..TYPES };
const STOPS: Sent = Sent { params: "mid=2867&just_typing=on", ..REMOVES };
const REMOVES: Sent = Sent { endpoint: Endpoint::HideMessage, params: "mid=2867", creates: false, ..TYPES };

const CHANGES_NOTHING: Lie = |executed| executed.facts.clear();

/// Three peers, and a forum that was opened at the newest level.
fn story() -> Story {
    let mut story = Story::new(Bounds::STANDARD).at_newest_level();
    for name in ["ann", "bob", "cat"] {
        story.register(name);
    }
    story.open("ajps_test", &[1, 2, 3]);
    story
}

/// Whether the log takes what the forum's peer says to a request. Else what is so follows.
fn takes(story: &mut Story, sent: Sent, lie: Option<Lie>) -> bool {
    let Kind::TaskAppended(appended) = story.send(sent) else { panic!("{:?} is no task", sent.params) };
    let answer = Answer { task: appended.task_id, forum: FORUM, peer: 1, epoch: 1, lie };
    match story.answer(answer) {
        Kind::TaskAnswered(_) => true,
        Kind::Rejection(no) if no.code() == RejectionCode::BreaksRules => {
            assert!(matches!(story.answer(Answer { lie: None, ..answer }), Kind::TaskAnswered(_)));
            false
        }
        other => panic!("{other:?}"),
    }
}

/// Volunteers' machines of earlier versions hide it.
#[test]
fn a_message_that_was_sent_stays_when_it_is_said_late_that_its_author_has_stopped_typing() {
    let hides: Lie = |executed| {
        let hidden = v1::MessageHidden { id: 2867, forum_id: FORUM, finished: false };
        executed.facts = vec![v1::Fact { kind: Some(Row::MessageHidden(hidden)) }];
    };
    let mut story = story();
    assert!(takes(&mut story, TYPES, None) && takes(&mut story, STOPS, Some(hides)));
    assert!(!story.copies.message(2867).unwrap().active, "it is not sent yet");
    assert!(takes(&mut story, SENDS, None));
    assert!(takes(&mut story, STOPS, Some(hides)) && takes(&mut story, STOPS, None));
    assert!(story.copies.message(2867).unwrap().active);
}

#[test]
fn a_message_repeats_another_one_only_if_that_was_said_a_moment_ago() {
    let repeats: Lie = |executed| {
        let Some(Row::MessageStored(row)) = executed.facts[0].kind.take() else {
            panic!("nothing is stored")
        };
        let hidden = v1::MessageHidden { id: row.id, forum_id: row.forum_id, finished: true };
        executed.facts[0].kind = Some(Row::MessageHidden(hidden));
        executed.receipt.sid_json = Some("false".to_owned());
    };
    let mut story = story();
    assert!(takes(&mut story, TYPES, None));
    assert!(!takes(&mut story, SENDS, Some(repeats)), "nothing was said before");
    let mut says = |params: &'static str, named: u32, lie: Option<Lie>| {
        assert!(takes(&mut story, TYPES, None));
        let is_taken = takes(&mut story, Sent { params, named, ..SENDS }, lie);
        story.later(2_000);
        (is_taken, story.copies.message(named).unwrap().active)
    };
    assert_eq!(says("message=tea&shout_id=2868", 2868, None), (true, false), "it is the same once more");
    assert_eq!(says("message=milk&shout_id=2869", 2869, Some(repeats)), (false, true));
    assert_eq!(says("message=sugar&shout_id=2870", 2870, Some(repeats)), (false, true));
    assert_eq!(says("message=tea&shout_id=2871", 2871, Some(repeats)), (false, true), "that was long ago");
}

#[test]
fn no_peer_makes_a_forum_one_in_which_only_some_may_write() {
    let refuses: Lie = |executed| {
        executed.facts.clear();
        executed.receipt.sid_json = None;
    };
    let mut story = story();
    assert!(!takes(&mut story, TYPES, Some(refuses)) && !takes(&mut story, SENDS, Some(refuses)));
    let mut before = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    assert!(takes(&mut before, TYPES, Some(refuses)), "of this one the log does not know it");
}

#[test]
fn a_message_goes_by_its_authors_word_whatever_the_peer_says() {
    let removes: Lie = |executed| {
        let removed = v1::MessageRemoved { id: 2867, forum_id: FORUM };
        executed.facts = vec![v1::Fact { kind: Some(Row::MessageRemoved(removed)) }];
    };
    let mut story = story();
    assert!(takes(&mut story, TYPES, None));
    assert!(!takes(&mut story, STOPS, Some(CHANGES_NOTHING)), "it is out of sight while she does not type");
    assert!(takes(&mut story, SENDS, None));
    let strangers = Sent { session: "xyz", ..REMOVES };
    assert!(takes(&mut story, strangers, None) && !takes(&mut story, strangers, Some(removes)));
    assert!(story.copies.message(2867).is_some());
    assert!(!takes(&mut story, REMOVES, Some(CHANGES_NOTHING)));
    assert!(story.copies.message(2867).is_none());
    assert!(takes(&mut story, REMOVES, None), "there is nothing left to do");
}

/// All of its copies may have lost the message.
#[test]
fn nobody_waits_for_ever_because_no_peer_says_what_the_log_knows() {
    let mut story = story();
    assert!(takes(&mut story, TYPES, None) && takes(&mut story, SENDS, None));
    let Kind::TaskAppended(appended) = story.send(REMOVES) else { panic!("it is no task") };
    let lie = Some(CHANGES_NOTHING);
    let answer = Answer { task: appended.task_id, forum: FORUM, peer: 1, epoch: 1, lie };
    story.later(60_000);
    assert!(matches!(story.answer(answer), Kind::Rejection(_)));
    story.later(1);
    assert!(matches!(story.answer(answer), Kind::TaskAnswered(_)));
}

/// The first peer goes on alone, although it has missed records.
fn open_gap(story: &mut Story) {
    for peer in [2, 3] {
        story.peer_state(peer, v1::PeerState::Removed);
    }
    story.restart(FORUM, 1);
    assert_eq!(story.state.forums_with_gap(0).count(), 1);
}

#[test]
fn a_deletion_that_has_waited_for_long_takes_effect_although_the_copy_with_a_gap_lacks_the_message() {
    let mut story = story();
    assert!(takes(&mut story, TYPES, None) && takes(&mut story, SENDS, None));
    let Kind::TaskAppended(appended) = story.send(REMOVES) else { panic!("it is no task") };
    story.later(120_000);
    open_gap(&mut story);
    let lie = Some(CHANGES_NOTHING);
    let answer = Answer { task: appended.task_id, forum: FORUM, peer: 1, epoch: 1, lie };
    assert!(matches!(story.answer(answer), Kind::TaskAnswered(_)));
    assert!(story.copies.message(2867).is_none());
}

#[test]
fn a_copy_with_a_gap_cannot_make_a_message_go_while_its_author_only_pauses() {
    let mut story = story();
    open_gap(&mut story);
    assert!(takes(&mut story, TYPES, None) && takes(&mut story, STOPS, Some(CHANGES_NOTHING)));
    assert!(!story.copies.message(2867).unwrap().active);
    assert!(takes(&mut story, SENDS, None));
    assert_eq!(story.copies.message(2867).map(|row| row.active), Some(true));
}
