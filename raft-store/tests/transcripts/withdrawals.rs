//! What an erasure or a bulk deletion does to the tasks that wait for a peer.

use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, command::Body, outcome::Kind},
};
use loop_raft_store::machine::{
    Bounds,
    deletions::WITHDRAWN,
    level,
    sites::{Entry, Value},
};

use crate::story::{Answer, Story, request_id};

const FORUM: u32 = 178;
/// The user of the session "ann", who writes first.
const ANN: u32 = 414;

fn store(story: &mut Story, job: &Entry) {
    let change =
        v1::ChangeSites { scope: job.key.scope.to_bytes(), store: vec![job.to_wire()], ..Default::default() };
    assert!(matches!(story.propose("store", Body::ChangeSites(change)), Kind::Done(_)));
}

fn erasure(keep_messages: bool) -> Entry {
    Entry::of(
        Scope::GROUP,
        Value::Erasure(v1::UserErasure { user_id: ANN, keep_messages, ..Default::default() }),
    )
}

fn purge(user: u32, through_record: u64) -> Entry {
    let purge = v1::Purge { users: vec![user], through_record, ..Default::default() };
    Entry::new(Scope::of_forum(ForumKey::of_name(b"ajps_test")), [1; 16], Value::Purge(purge))
}

fn with_waiting_tasks(level: u32) -> Story {
    let mut story = Story::with_a_forum(Bounds::default()).at_level(level);
    story.open("other", &[1]);
    story.write(FORUM, "own", "ann");
    story.write(FORUM, "bobs", "bob");
    story.write(FORUM, "robots", "");
    story.hide(FORUM, "deletion", "ann");
    story.write(FORUM + 1, "elsewhere", "ann");
    story
}

#[test]
fn a_job_withdraws_only_the_posts_that_it_deletes() {
    for (case, level, job, expected) in [
        ("an erasure", level::KNOWN, erasure(false), &["own", "elsewhere"][..]),
        ("the messages stay", level::KNOWN, erasure(true), &[]),
        ("a released level", level::RELEASE_0_3, erasure(false), &[]),
        ("a bulk deletion", level::KNOWN, purge(ANN, u64::MAX), &["own"]),
        ("robots", level::KNOWN, purge(0, u64::MAX), &["robots"]),
        ("the post is newer", level::KNOWN, purge(ANN, 1), &[]),
    ] {
        let mut story = with_waiting_tasks(level);
        store(&mut story, &job);

        let mut closed = vec!["own", "bobs", "robots", "deletion", "elsewhere"];
        closed.retain(|text| story.state.request(request_id(text)).unwrap().2.is_some());
        assert_eq!(closed, expected, "{case}");
    }
}

#[test]
fn neither_a_retry_nor_a_late_answer_brings_a_withdrawn_post_back() {
    let mut story = with_waiting_tasks(level::KNOWN);
    let [own, bobs] = ["own", "bobs"].map(|text| story.state.request(request_id(text)).unwrap().0.get());
    store(&mut story, &erasure(false));

    let Kind::TaskAppended(retry) = story.write(FORUM, "own", "ann") else { panic!("{}", story.told()) };
    assert_eq!(retry.receipt.unwrap().status, WITHDRAWN);
    assert!(matches!(story.write(FORUM, "new", "ann"), Kind::Rejection(_)));

    for (task, epoch, is_taken) in [(own, 1, false), (own, 2, false), (bobs, 1, false), (bobs, 2, true)] {
        let outcome = story.answer(Answer { task, forum: FORUM, peer: 1, epoch, lie: None });
        assert_eq!(matches!(outcome, Kind::TaskAnswered(_)), is_taken, "{}", story.told());
    }
}

#[test]
fn a_flood_is_withdrawn_in_several_commands() {
    let mut story = Story::with_a_forum(Bounds::default()).at_newest_level();
    story.write_many(FORUM, 200);
    for left in [80, 0] {
        store(&mut story, &purge(0, u64::MAX));
        assert_eq!(story.state.open_tasks().len(), left);
    }
}
