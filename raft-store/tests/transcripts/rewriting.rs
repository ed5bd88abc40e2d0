//! Storing old rows again undoes nothing that has happened since they were read.

use loop_proto::{
    ids::ForumId,
    v1::{self, command::Body, extension::Command, fact, outcome::Kind},
};
use loop_raft_store::machine::{Bounds, level};

use crate::story::Story;

const FORUM: u32 = 178;

fn row(id: u32, text: &str) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id: FORUM,
        active: true,
        status: v1::MessageStatus::Final.into(),
        text: text.to_owned(),
        whisper_to_address: "192.1.1.1".to_owned(),
        ..Default::default()
    }
}

fn store(id: u32, text: &str) -> Body {
    let rows = vec![v1::Fact { kind: Some(fact::Kind::MessageStored(row(id, text))) }];
    Body::StoreRows(v1::StoreRows { forum_id: FORUM, rows, newest_record: 0 })
}

fn is_taken(story: &mut Story, body: Body) -> bool {
    matches!(story.propose("step", body), Kind::Done(_))
}

/// Returns a group that got the private messages 1 and 2 at this level, and was then upgraded.
fn upgraded_from(level: u32) -> Story {
    let mut story = Story::with_a_forum(Bounds::default()).at_level(level);
    for id in [1, 2] {
        assert!(matches!(story.propose_at_any_level(store(id, "old")), Kind::Done(_)));
    }
    story.at_newest_level()
}

#[test]
fn only_a_change_of_the_same_message_stops_a_rewrite() {
    let remove = Body::RemoveMessages(v1::RemoveMessages {
        forum_id: FORUM,
        message_ids: vec![1],
        expired_before_s: 0,
    });
    for (level, has_fingerprints) in [(level::RELEASE_0_3, true), (level::FIRST, false)] {
        for (case, meanwhile, new_row, expected) in [
            ("another message is edited", store(2, "new"), Some(row(1, "old")), true),
            ("it is edited", store(1, "new"), Some(row(1, "old")), false),
            ("it is deleted", remove.clone(), Some(row(1, "old")), false),
            ("it looked hidden, and is shown now", store(1, "new"), None, false),
            ("it looks hidden", store(2, "new"), None, !has_fingerprints),
        ] {
            let mut story = upgraded_from(level);
            let known = story.state.known_messages(ForumId::new(FORUM).unwrap());
            assert_eq!(known.is_some(), has_fingerprints);
            let fingerprint = known.map(|known| known.fingerprint(&row(1, "old")).hash);
            let messages = vec![v1::MessageRewrite { id: 1, row: new_row, fingerprint }];
            let rewrite = v1::RewriteMessages { forum_id: FORUM, read_at: story.state.newest(), messages };

            assert!(is_taken(&mut story, meanwhile));
            let outcome = is_taken(&mut story, Command::RewriteMessages(rewrite).into_body());
            assert_eq!(outcome, expected, "{case}, from level {level}");
        }
    }
}

/// Returns the report that all volunteers have finished the scrub that the state now waits for.
fn scrubbed(story: &Story) -> Body {
    let left = story.state.old_plaintext();
    let peer_ids = left.peers.iter().map(|peer| peer.get()).collect();
    Command::PeersScrubbed(v1::PeersScrubbed { peer_ids, rewritten_at_ms: left.rewritten_at_ms }).into_body()
}

fn users_done() -> Body {
    Command::RewriteUsers(v1::RewriteUsers { users: Vec::new(), last: true }).into_body()
}

fn finish_forum(story: &mut Story) {
    let done = v1::ForumEncrypted { forum_id: FORUM, as_of: story.state.newest(), all_rows: false };
    assert!(is_taken(story, Command::ForumEncrypted(done).into_body()));
}

#[test]
fn a_volunteer_that_drops_an_unfinished_forum_needs_another_scrub() {
    for (is_closed, is_finished) in [(true, false), (false, false), (true, true), (false, true)] {
        let mut story = upgraded_from(level::RELEASE_0_3);
        assert!(is_taken(&mut story, users_done()));
        if is_finished {
            finish_forum(&mut story);
        }
        let earlier = scrubbed(&story);

        story.later(1000);
        if is_closed {
            story.close_forum(FORUM, true);
        } else {
            story.remove(FORUM, 3, 0);
        }

        assert!(is_taken(&mut story, earlier));
        assert_eq!(story.state.has_old_plaintext(), !is_finished, "{}", story.told());
    }
}

#[test]
fn a_scrub_from_before_the_last_rewrite_clears_no_volunteer() {
    let mut released = Story::with_a_forum(Bounds::default()).at_level(level::RELEASE_0_3);
    assert!(!is_taken(&mut released, users_done()));

    let mut story = upgraded_from(level::RELEASE_0_3);
    assert!(story.state.has_old_plaintext());
    assert!(is_taken(&mut story, users_done()));
    let too_early = scrubbed(&story);
    story.later(1000);
    finish_forum(&mut story);

    let in_time = scrubbed(&story);
    for (report, has_plaintext) in [(too_early, true), (in_time, false)] {
        assert!(is_taken(&mut story, report));
        assert_eq!(story.state.has_old_plaintext(), has_plaintext);
    }
}
