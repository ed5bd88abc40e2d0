use super::*;

const ANYONE: Viewer<'static> = Viewer::new(Some(1), "192.9.9.9");

fn message(id: u32, at_s: u64) -> v1::MessageStored {
    v1::MessageStored {
        id,
        forum_id: 178,
        shouted_at_s: at_s,
        active: true,
        author_id: Some(id),
        author_name: "Jane".into(),
        text: format!("text {id}"),
        author_address: "192.1.1.1".into(),
        ..Default::default()
    }
}

fn stored(message: v1::MessageStored) -> v1::Fact {
    v1::Fact { kind: Some(Kind::MessageStored(message)) }
}

fn removed(id: u32) -> v1::Fact {
    v1::Fact { kind: Some(Kind::MessageRemoved(v1::MessageRemoved { id, forum_id: 178 })) }
}

fn shown(window: &ForumWindow, pending: bool) -> Vec<u32> {
    let mut ids = Vec::new();
    window.newest(&ANYONE, pending, 100, &mut |row| ids.push(row.message.id));
    ids
}

fn window(capacity: usize) -> ForumWindow {
    ForumWindow::new(Rows { is_complete: true, ..Rows::default() }, capacity)
}

#[test]
fn a_window_is_as_large_as_all_texts_of_its_forums_own_row_make_it() {
    let with_limit = |bytes: usize| {
        let row = v1::ForumStored { subscribers_limit: Some("x".repeat(bytes)), ..Default::default() };
        ForumWindow::new(Rows { forum: Some(row), ..Rows::default() }, 10).bytes()
    };
    assert_eq!(with_limit(16_000), with_limit(0) + 16_000);
}

#[test]
fn whoever_hands_rows_on_sees_all_active_committed_ones_older_than_a_place() {
    let mut window = window(10);
    let whisper = v1::MessageStored { whisper_to_address: "192.3.3.3".into(), ..message(3, 101) };
    let subscribed = v1::SubscriptionStored { forum_id: 178, user_id: 9, active: false, sms: false };
    let row = v1::Fact { kind: Some(Kind::SubscriptionStored(subscribed)) };
    let hidden = v1::MessageStored { active: false, ..message(4, 102) };
    for fact in [stored(message(1, 100)), stored(message(2, 101)), stored(whisper), stored(hidden), row] {
        window.apply(&fact, 1);
    }
    window.push_pending(2, &[stored(message(5, 103)), removed(1)]);
    let ids = |before| window.active_before(before).map(|message| message.id).collect::<Vec<_>>();
    assert_eq!((ids(None), ids(Some((101, 3))), ids(Some((100, 1)))), (vec![3, 2, 1], vec![2, 1], vec![]));
    assert_eq!(window.subscriptions().collect::<Vec<_>>(), [&subscribed]);
}

#[test]
fn reads_see_what_is_committed_and_executions_what_is_pending_too() {
    let mut window = window(10);
    window.apply(&stored(message(1, 100)), 1);
    window.apply(&stored(message(2, 101)), 2);
    window.push_pending(3, &[stored(message(3, 101))]);
    window.push_pending(4, &[stored(v1::MessageStored { active: false, ..message(2, 101) })]);
    window.push_pending(5, &[removed(1)]);
    assert_eq!((shown(&window, false), shown(&window, true)), (vec![2, 1], vec![3]));
    assert!(window.message(1, true).unwrap().is_none());

    // The first record comes; what follows it stays pending.
    window.apply(&stored(message(3, 101)), 6);
    window.close_pending(3);
    assert_eq!((shown(&window, false), shown(&window, true)), (vec![3, 2, 1], vec![3]));
    window.forget_pending();
    assert_eq!(shown(&window, true), [3, 2, 1]);
}

#[test]
fn an_overlaid_message_takes_its_new_place() {
    let mut window = window(10);
    for id in 1..=3 {
        window.apply(&stored(message(id, u64::from(id))), id.into());
    }
    window.push_pending(9, &[stored(message(1, 50))]);
    assert_eq!(shown(&window, true), [1, 3, 2]);
    window.apply(&stored(message(1, 50)), 9);
    window.close_pending(9);
    assert_eq!(shown(&window, false), [1, 3, 2]);
}

#[test]
fn the_oldest_go_to_disk_and_what_happens_there_is_noted() {
    let mut window = window(2);
    for id in 1..=3 {
        window.apply(&stored(message(id, 100 + u64::from(id))), id.into());
    }
    assert_eq!(shown(&window, false), [3, 2]);
    assert_eq!(window.below(), Some(((102, 2), 3)));
    assert!(window.message(1, false).is_none());
    // A change of an old message does not come into the window, but the disk must have it before it is asked.
    window.apply(&stored(message(1, 101)), 7);
    assert_eq!((shown(&window, false), window.below()), (vec![3, 2], Some(((102, 2), 7))));
}

#[test]
fn names_are_counted_over_window_disk_and_pending() {
    let mut window = window(2);
    for id in 1..=3 {
        window.apply(&stored(message(id, u64::from(id))), id.into());
    }
    window.push_pending(9, &[stored(v1::MessageStored { author_name: "jANE".into(), ..message(4, 9) })]);
    let old = |_, _| Ok::<_, ()>(vec![("JANE".to_owned(), Some(1), 1), ("other".to_owned(), Some(8), 5)]);
    let authors = window.authors_named("Jane", old).unwrap();
    assert_eq!(authors, [Some(1), Some(2), Some(3), Some(4)]);
    // The disk is asked once; what leaves the window later is added.
    window.apply(&stored(message(5, 5)), 5);
    let never = |_, _| -> Result<_, ()> { panic!("asked twice") };
    let authors = window.authors_named("Jane", never).unwrap();
    assert_eq!(authors, [Some(1), Some(2), Some(3), Some(4), Some(5)]);
}

#[test]
fn a_name_is_its_authors_only_while_one_of_their_active_messages_bears_it() {
    let mut window = window(10);
    let authors = |window: &ForumWindow| window.authors_named("Jane", |_, _| Ok::<_, ()>(vec![])).unwrap();
    for id in 1..=3 {
        window.apply(&stored(message(id, u64::from(id))), id.into());
    }
    assert_eq!(authors(&window), [Some(1), Some(2), Some(3)]);
    window.apply(&stored(v1::MessageStored { active: false, ..message(1, 1) }), 4);
    window.apply(&stored(v1::MessageStored { author_name: "Joe".into(), ..message(2, 2) }), 5);
    assert_eq!(authors(&window), [Some(3)]);
    window.push_pending(6, &[removed(3)]);
    assert_eq!(authors(&window), []);
    window.forget_pending();
    window.apply(&removed(3), 7);
    assert_eq!(authors(&window), []);
    let names = window.names.get().unwrap();
    assert!(names.keys().eq(["joe"]), "what is gone is not kept");
}

#[test]
fn a_repetition_is_another_message_with_the_same_text_and_address() {
    let mut window = window(10);
    window.apply(&stored(message(1, 100)), 1);
    assert!(window.was_said("192.1.1.1", "text 1", 100, 2));
    assert!(!window.was_said("192.1.1.1", "text 1", 100, 1));
    assert!(!window.was_said("192.1.1.1", "text 1", 101, 2));
    assert!(!window.was_said("192.1.1.2", "text 1", 100, 2));
}

#[test]
fn whoever_subscribes_no_more_still_takes_up_room_and_has_a_row_to_use_again() {
    let mut window = window(10);
    let left = |user_id| {
        let row = v1::SubscriptionStored { forum_id: 178, user_id, active: false, sms: false };
        v1::Fact { kind: Some(Kind::SubscriptionStored(row)) }
    };
    for user in 1..=u32::try_from(SUBSCRIPTIONS_MAX).unwrap() {
        assert!(window.has_room_for(user));
        window.apply(&left(user), 1);
    }
    assert!(!window.has_room_for(0) && window.has_room_for(7));
}

fn holder(name: &str, id: u32) -> v1::NameHolder {
    v1::NameHolder { name: name.into(), author_id: id, first_message: id }
}

/// It has message 100 of a longer forum, and has been told that the names are too many.
fn with_names_singly() -> ForumWindow {
    let mut window = ForumWindow::new(Rows { messages: vec![message(100, 100)], ..Rows::default() }, 1);
    assert!(window.query_name("Jane").is_none() && window.expect_older_names().is_some());
    window.load_names_singly();
    window
}

#[test]
fn a_name_that_is_loaded_singly_includes_what_has_left_the_window_meanwhile() {
    let mut window = with_names_singly();
    let query = window.query_name("jane").unwrap();
    window.apply(&stored(message(101, 101)), 1);
    window.take_name(&query, &[holder("JANE", 7), holder("Joe", 8)]);
    assert!(window.knows_name("Jane") && !window.knows_name("Joe") && window.query_name("Jane").is_none());
    assert_eq!(window.holders_of("jane").authors(), [Some(7), Some(100), Some(101)]);

    window.apply(&removed(7), 2);
    assert!(window.query_name("Jane").is_some(), "its first holder may be gone");
}

#[test]
fn a_name_is_forgotten_if_its_first_message_is_deleted_after_the_window_has_grown_over_it() {
    let mut window = with_names_singly();
    let query = window.begin_name("Jane").unwrap();
    window.take_name(&query, &[holder("Jane", 7)]);
    assert!(window.extend_below((100, 100), vec![message(7, 7)], false) && window.knows_name("Jane"));
    window.apply(&removed(7), 1);
    assert!(!window.knows_name("Jane"));
}

#[test]
fn an_answer_is_not_taken_if_an_older_message_was_deleted_on_its_way() {
    let mut window = with_names_singly();
    let query = window.query_name("Jane").unwrap();
    window.apply(&removed(7), 1);
    window.take_name(&query, &[holder("Jane", 7)]);
    assert!(!window.knows_name("Jane"));
}

#[test]
fn names_beyond_the_room_for_them_are_unknown_unless_the_peer_has_listed_as_many() {
    let mut window = window(1);
    let named = |id| v1::MessageStored { author_name: format!("n{id}"), ..message(id, id.into()) };
    (1..=20_002).for_each(|id| window.apply(&stored(named(id)), id.into()));
    assert!(!window.knows_name("n20001") && window.expect_older_names().is_some());

    window.take_older_names(&Vec::from_iter((1..=20_001).map(|id| holder(&format!("n{id}"), id))));
    window.apply(&stored(named(20_003)), 20_003);
    assert!(window.knows_names(), "such a peer would send the same again");
}

#[test]
fn counts_and_searches_follow_every_change_as_if_each_row_were_read_again() {
    let mut window = window(12);
    for step in 0..400_u32 {
        let id = 1 + step * 7 % 23;
        let mut row = v1::MessageStored { text: format!("Grüße {}", step % 3), ..message(id, id.into()) };
        let fact = match step % 11 % 6 {
            0 => removed(id),
            1 => v1::Fact { kind: Some(Kind::MessageHidden(v1::MessageHidden { id, ..Default::default() })) },
            2 => stored(v1::MessageStored { whisper_to_address: "192.2.2.2".into(), ..row }),
            3 => {
                row.set_status(v1::MessageStatus::Typing);
                stored(row)
            }
            _ => stored(row),
        };
        window.apply(&fact, step.into());

        let active = Vec::from_iter(window.active_before(None).map(crate::Message::from_row));
        let public = Vec::from_iter(
            active.iter().filter(|one| one.state == crate::State::Published && !one.is_private()),
        );
        assert_eq!(window.tally(), Tally { active: active.len(), public: public.len() });
        assert_eq!(window.last_public_at_s(), public.first().map(|one| one.at_s));
        let found = window.search(|text| text == "grusse 1");
        assert!(found.eq(window.active_before(None).filter(|row| row.text == "Grüße 1")));
        let searched: usize = window.messages.values().map(|row| row.searched_bytes()).sum();
        let names = window.old_names.get().map_or(0, OlderNames::bytes);
        assert_eq!(window.bytes(), EMPTY_BYTES + window.bytes + searched + names);
    }
    assert!(window.tally().public > 0 && window.below().is_some());
}
