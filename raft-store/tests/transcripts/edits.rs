//! The hash of an edited private message lives as long as the message. A story also checks a snapshot after each command.

use loop_proto::{
    ids::ForumId,
    v1::{self, command::Body, fact, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, EditedTexts, level};

use crate::story::{Story, apply_nth};

const FORUM: u32 = 178;

/// The quota is so small that the forum loses its fingerprints with its third message.
fn story() -> Story {
    let bounds = Bounds { fingerprints_max: 2, message_id_first: 10_000, ..Bounds::STANDARD };
    let mut story = Story::new(bounds).at_level(level::KNOWN);
    story.register("ann");
    story.open("room", &[1]);
    story
}

fn whisper(id: u32) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id: FORUM,
        active: true,
        status: v1::MessageStatus::Final.into(),
        text: "old".into(),
        html: "old".into(),
        whisper_to_address: "192.1.1.1".into(),
        ..Default::default()
    }
}

fn public(id: u32) -> v1::MessageStored {
    v1::MessageStored { whisper_to_address: String::new(), ..whisper(id) }
}

fn edited(row: v1::MessageStored) -> v1::MessageStored {
    v1::MessageStored { text: "new".into(), html: "new <em title='Edited'>(edited)</em>".into(), ..row }
}

fn refusal(story: &mut Story, body: Body) -> Option<v1::RejectionCode> {
    match story.propose("step", body) {
        Kind::Rejection(rejection) => Some(rejection.code()),
        _ => None,
    }
}

fn store(story: &mut Story, rows: impl IntoIterator<Item = v1::MessageStored>) {
    let rows = rows.into_iter().map(|row| v1::Fact { kind: Some(fact::Kind::MessageStored(row)) }).collect();
    let command = v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 };
    assert_eq!(refusal(story, Body::StoreRows(command)), None);
}

fn edit(story: &mut Story, row: v1::MessageStored) -> Option<v1::RejectionCode> {
    let message = Some(edited(row));
    let read_at = story.state.newest();
    let command = v1::ReviseMessage { message, read_at, is_edit: true, ..Default::default() };
    refusal(story, Body::ReviseMessage(Box::new(command)))
}

#[test]
fn no_number_of_other_edits_evicts_a_hash() {
    let mut story = story();
    for first in (1..4500).step_by(500) {
        store(&mut story, (first..first + 500).map(whisper).map(edited));
    }

    let forum = story.state.forum(ForumId::new(FORUM).unwrap()).unwrap();
    let texts = EditedTexts::of(&story.state, forum);
    assert!(texts.is_superseded(&whisper(1)));
    assert!(!texts.is_superseded(&edited(whisper(1))));
    assert_eq!(story.state.edited_texts(), 4500);
}

#[test]
fn the_quota_refuses_only_edits_that_need_another_hash() {
    let mut story = story();
    store(&mut story, [whisper(1), whisper(2), whisper(3), public(4)]);

    let refusals =
        [whisper(1), whisper(2), whisper(3), whisper(1), public(4)].map(|row| edit(&mut story, row));
    assert_eq!(refusals, [None, None, Some(v1::RejectionCode::Full), None, None]);
}

#[test]
fn the_totals_fall_when_messages_or_forums_go() {
    let mut story = story();
    store(&mut story, (1..=3).map(whisper).map(edited));
    story.write(FORUM, "this creates user 414", "session");
    let subscribe = v1::Subscribe { forum_id: FORUM, user_id: 414, active: true, ..Default::default() };
    // The story's model of the peers has no subscriptions, so only the state gets this command.
    apply_nth(&mut story.state, 1, 1_000_000, Body::Subscribe(subscribe));
    assert_eq!(story.state.listed_subscribers(), 1);

    for (case, id, expired_before_s, left) in [("erasure", 3, 0, 2), ("retention", 2, 1, 1)] {
        let removal = v1::RemoveMessages { forum_id: FORUM, message_ids: vec![id], expired_before_s };
        assert_eq!(refusal(&mut story, Body::RemoveMessages(removal)), None);
        assert_eq!(story.state.edited_texts(), left, "{case}");
    }

    story.close_forum(FORUM, true);
    assert_eq!([story.state.edited_texts(), story.state.listed_subscribers()], [0, 0]);
}
