//! A forum whose serving copies lack records: the other copies are kept, and what they have comes back.

use loop_proto::{
    ids::{ForumId, TaskId},
    v1::{self, PeerState, command::Body, fact::Kind as Row},
};
use loop_raft_store::machine::{
    Bounds,
    Donor::{self, Complete, Partial},
    Forum,
};
use prost::Message;

use crate::{
    copies::{newest_invitation, outdated, roles},
    story::Story,
};

fn forum(story: &Story) -> &Forum {
    story.state.forum(ForumId::new(178).unwrap()).unwrap()
}

/// `None`: there is no gap.
fn donors(story: &Story) -> Option<Vec<(u32, Donor)>> {
    Some(forum(story).gap.as_ref()?.donors.iter().map(|(peer, donor)| (peer.get(), *donor)).collect())
}

fn set_states(story: &mut Story, peers: &[u32], state: PeerState) {
    for peer in peers {
        story.peer_state(*peer, state);
    }
}

/// The outdated copy of p3 serves, because p1 and p2 were removed.
fn with_gap() -> Story {
    let mut story = outdated();
    set_states(&mut story, &[1, 2], PeerState::Removed);
    story.reinstate(178, 3);
    story
}

fn note(story: &mut Story, gap: TaskId, missing: u64, exhausted: &[u32]) {
    let note = v1::NoteRepair { forum_id: 178, gap_record: gap.get(), missing, exhausted: exhausted.into() };
    story.propose("note a repair", Body::NoteRepair(note));
}

#[test]
fn a_complete_copy_that_returns_is_not_overwritten_and_takes_the_place_of_the_short_ones() {
    let mut story = with_gap();
    assert_eq!((forum(&story).primary.get(), donors(&story)), (3, Some(vec![(1, Complete), (2, Complete)])));
    story.confirm(178, 3, 0);
    story.presence(&[1, 3], &[]);
    story.peer_state(1, PeerState::Active);
    story.invite(178, 1, 3, 0);
    story.remove_leaving(178, 1, 1);
    story.remove_leaving(178, 2, 1);
    assert_eq!(roles(&story, 178), [vec![3], vec![], vec![1, 2]]);

    story.register("dan");
    story.invite(178, 4, 3, 0);
    let (invitation, epoch) = (newest_invitation(&story), forum(&story).epoch);
    story.accept(178, invitation, 4);
    story.seed(178, invitation, 4, invitation + 1);
    story.reinstate(178, 1);
    story.cut_over(178, invitation, u64::MAX);
    assert_eq!(roles(&story, 178), [vec![1], vec![], vec![2, 3, 4]], "p4 was given the short copy");
    assert!(forum(&story).primary.get() == 1 && forum(&story).epoch > epoch);
    assert!(story.told().contains("f178 has other rows"));
    let kept = vec![(2, Partial), (3, Partial), (4, Partial)];
    assert_eq!(donors(&story), Some(kept), "until it is known that p1 has what it says");
    let gap = forum(&story).gap.as_ref().unwrap().record;
    note(&mut story, gap, 0, &[]);
    assert_eq!(donors(&story), None);
}

#[test]
fn a_complete_copy_that_leaves_again_before_it_was_verified_does_not_take_the_forum_with_it() {
    let mut story = with_gap();
    story.peer_state(1, PeerState::Active);
    story.presence(&[1, 3], &[]);
    story.reinstate(178, 1);
    story.reinstate(178, 3);
    assert_eq!(roles(&story, 178)[0], [1]);
    story.presence(&[3], &[1]);
    story.reinstate(178, 3);
    assert_eq!(roles(&story, 178)[0], [3]);
    assert_eq!(donors(&story), Some(vec![(1, Complete), (2, Partial)]));
}

#[test]
fn a_donor_that_has_missed_records_itself_does_not_serve() {
    let mut story = with_gap();
    story.peer_state(1, PeerState::Active);
    story.restart(178, 1);
    story.reinstate(178, 1);
    assert_eq!(roles(&story, 178), [vec![3], vec![], vec![1, 2]]);
    assert_eq!(donors(&story), Some(vec![(1, Partial), (2, Complete)]));
}

#[test]
fn the_only_copy_that_can_serve_has_a_gap_when_it_has_missed_records() {
    let mut story = Story::with_a_forum(Bounds::STANDARD).at_newest_level();
    story.presence(&[], &[1, 3]);
    story.restart(178, 2);
    story.peer_state(1, PeerState::Removed);
    story.restart(178, 3);
    assert_eq!(roles(&story, 178), [vec![3], vec![], vec![1, 2]]);
    assert_eq!(donors(&story), Some(vec![(1, Complete), (2, Partial)]));
}

#[test]
fn a_copy_that_served_with_a_gap_is_never_taken_for_complete_and_what_was_noted_of_that_gap_does_not_count() {
    let mut story = with_gap();
    let first = forum(&story).gap.as_ref().unwrap().record;
    story.confirm(178, 3, 0);
    story.peer_state(1, PeerState::Active);
    story.restart(178, 1);
    story.peer_state(3, PeerState::Removed);
    story.reinstate(178, 1);
    note(&mut story, first, 0, &[]);
    assert_eq!(donors(&story), Some(vec![(2, Complete), (3, Partial)]));
}

#[test]
fn a_donor_is_released_when_it_has_no_more_and_a_complete_one_only_when_an_operator_gives_it_up() {
    let mut story = with_gap();
    let gap = forum(&story).gap.as_ref().unwrap().record;
    story.peer_state(1, PeerState::Active);
    story.restart(178, 1);
    note(&mut story, gap, 5, &[1, 2]);
    assert_eq!(donors(&story), Some(vec![(2, Complete)]));
    assert_eq!(forum(&story).gap.as_ref().unwrap().missing, Some(5));
    note(&mut story, gap, 0, &[]);
    assert_eq!(donors(&story), Some(vec![(2, Complete)]), "it may have been made read-only");

    let mut story = with_gap();
    story.propose("accept the loss", Body::AcceptLoss(v1::AcceptLoss { forum_id: 178 }));
    story.peer_state(1, PeerState::Active);
    story.invite(178, 1, 3, 0);
    assert_eq!((roles(&story, 178), donors(&story)), ([vec![3], vec![1], vec![2]], None));
}

#[test]
fn a_peer_that_had_nothing_and_returns_with_an_older_disk_is_asked_again_before_its_copy_is_overwritten() {
    let mut story = with_gap();
    let gap = forum(&story).gap.as_ref().unwrap().record;
    story.presence(&[1, 3], &[]);
    story.peer_state(1, PeerState::Active);
    story.restart(178, 1);
    note(&mut story, gap, 8, &[1]);
    story.restart(178, 1);
    assert_eq!(donors(&story), Some(vec![(1, Partial), (2, Complete)]));

    note(&mut story, gap, 8, &[1]);
    story.invite(178, 1, 3, 0);
    let invitation = newest_invitation(&story);
    story.accept(178, invitation, 1);
    story.seed(178, invitation, 1, invitation + 1);
    story.cut_over(178, invitation, u64::MAX);
    assert_eq!(roles(&story, 178), [vec![1, 3], vec![], vec![2]]);
    story.restart(178, 1);
    assert_eq!(roles(&story, 178), [vec![3], vec![], vec![1, 2]]);
    assert_eq!(donors(&story), Some(vec![(1, Partial), (2, Complete)]));
}

#[test]
fn of_a_repair_only_that_is_appended_which_the_fingerprints_confirm() {
    let mut story = with_gap();
    let row = |id, text: &str| {
        let (text, status) = (text.to_owned(), v1::MessageStatus::Final.into());
        v1::MessageStored { id, forum_id: 178, active: true, text, status, ..Default::default() }
    };
    let rows = [row(1, "one"), row(2, "two")].map(|row| v1::Fact { kind: Some(Row::MessageStored(row)) });
    story.propose(
        "store",
        Body::StoreRows(v1::StoreRows { forum_id: 178, rows: rows.into(), newest_record: 0 }),
    );
    let mut repair = |restored: Vec<v1::MessageStored>, hidden: Vec<u32>| -> Vec<Row> {
        let before = story.state.newest();
        story.propose("repair", Body::RepairMessages(v1::RepairMessages { forum_id: 178, restored, hidden }));
        let records = story.state.records_after(before).filter_map(|record| record.facts());
        let facts = records.flat_map(|body| v1::Facts::decode(body.facts.clone()).unwrap().facts);
        facts.filter_map(|fact| fact.kind).collect()
    };
    assert_eq!(repair(vec![row(2, "changed"), row(3, "made up")], vec![1]), []);
    let removed = v1::MessageRemoved { id: 4, forum_id: 178 };
    assert_eq!(
        repair(vec![row(1, "one"), row(3, "made up")], vec![2, 4]),
        [Row::MessageStored(row(1, "one")), Row::MessageRemoved(removed)]
    );
}

#[test]
fn a_group_at_the_first_level_keeps_no_outdated_copy_and_so_notes_no_gap() {
    let mut story = Story::with_a_forum(Bounds::STANDARD);
    story.presence(&[], &[1, 2]);
    story.restart(178, 3);
    set_states(&mut story, &[1, 2], PeerState::Removed);
    story.reinstate(178, 3);
    assert_eq!((roles(&story, 178), donors(&story)), ([vec![1, 2], vec![3], vec![]], None));
}
