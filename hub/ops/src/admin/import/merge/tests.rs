//! The cases of the rules of merging.

use super::{
    Content::{Empty, New, Shared, Unknown},
    Missing::{Add, AddBehindPassword, Withhold},
    Order::{Earlier, First, Later, Own, Same},
    Plan::{AddHistory, Continue, Refuse, Replace},
    *,
};

#[test]
fn backups_are_ordered_by_their_ids_and_then_by_their_time() {
    let note = |message_first, message_last, made_at_ms| v1::Restoration {
        message_first,
        message_last,
        user_last: 5,
        made_at_ms,
        ..Default::default()
    };
    let broken = |first, last| v1::Restoration { is_unfinished: true, ..note(first, last, 0) };
    let monday = note(10, 20, 100);
    #[rustfmt::skip]
    let cases = [
        ("a new server",                  monday,            vec![],                       First),
        ("after an interruption",         monday,            vec![broken(10, 20)],         First),
        ("twice",                         monday,            vec![monday],                 Same),
        ("once by an earlier release",    monday,            vec![note(10, 20, 0)],        Same),
        ("more messages",                 note(10, 30, 200), vec![monday],                 Later),
        ("by a clock that has gone back", note(10, 30, 50),  vec![monday],                 Later),
        ("which was interrupted",         note(10, 30, 200), vec![monday, broken(21, 30)], Later),
        ("only decisions in between",     note(10, 20, 200), vec![monday],                 Later),
        ("all messages deleted",          note(0, 0, 200),   vec![monday],                 Later),
        ("the first messages, undated",   note(10, 20, 0),   vec![note(0, 0, 0)],          Later),
        ("fewer messages",                monday,            vec![note(10, 30, 200)],      Earlier),
        ("before only decisions",         monday,            vec![note(10, 20, 200)],      Earlier),
        ("before all were deleted",       monday,            vec![note(0, 0, 200)],        Earlier),
        ("before an undated deletion",    monday,            vec![note(11, 20, 0)],        Earlier),
        ("before an interrupted one",     monday,            vec![monday, broken(21, 30)], Earlier),
    ];
    for (case, backup, notes, expected) in cases {
        let v1::Restoration { message_first, message_last, user_first, user_last, .. } = backup;
        let head = v1::ImportHead { message_first, message_last, user_first, user_last };
        assert_eq!(order(head, backup.made_at_ms, &notes), expected, "{case}");
    }
}

#[test]
fn an_earlier_backup_needs_the_tombstones_of_all_later_ones() {
    let note = |message_last, made_at_ms, is_unfinished| v1::Restoration {
        message_last,
        made_at_ms,
        is_unfinished,
        ..Default::default()
    };
    let knows =
        |notes: &[_]| knows_deletions(v1::ImportHead { message_last: 20, ..Default::default() }, notes);
    assert!(knows(&[note(30, 200, false)]));
    assert!(knows(&[note(30, 200, false), note(9, 0, true)]), "this one was interrupted");
    assert!(!knows(&[note(30, 0, false)]), "the later one had none");
    assert!(!knows(&[note(20, 100, false), note(30, 0, true)]), "the later one was interrupted");
}

#[test]
fn old_messages_reach_no_new_readers() {
    use Owner::{Nobody, Other};
    #[rustfmt::skip]
    let cases = [
        (Own,     Shared,  Owner::Same, "original",                        Continue(Add)),
        (Own,     Shared,  Owner::Same, "original locked saved-locked",    Continue(Add)),
        (Own,     Shared,  Owner::Same, "original changed saved-locked",   Continue(Withhold(PASSWORD_REMOVED))),
        (Later,   Shared,  Owner::Same, "saved-locked",                    Continue(AddBehindPassword)),
        (Later,   Shared,  Owner::Same, "locked saved-locked",             Continue(AddBehindPassword)),
        (Later,   Shared,  Owner::Same, "locked changed saved-locked",     Continue(Add)),
        (Later,   Shared,  Owner::Same, "changed saved-locked",            Continue(Withhold(PASSWORD_REMOVED))),
        (Same,    Shared,  Other,       "locked saved-locked",             Continue(Add)),
        (Earlier, Shared,  Nobody,      "",                                Continue(Withhold(MAY_BE_DELETED))),
        (First,   Unknown, Nobody,      "",                                Refuse(UNKNOWN_MESSAGES)),
        (Same,    New,     Owner::Same, "",                                Continue(Add)),
        (Same,    Empty,   Other,       "saved-empty",                     Continue(Add)),
        (Own,     New,     Owner::Same, "locked",                          Continue(Add)),
        (Own,     New,     Owner::Same, "",                                AddHistory),
        (First,   Empty,   Other,       "old",                             Replace),
        (First,   Empty,   Other,       "locked",                          Replace),
        (First,   Empty,   Other,       "locked old",                      Refuse(NEW_OWNER)),
        (First,   New,     Nobody,      "old",                             AddHistory),
        (First,   New,     Other,       "",                                AddHistory),
        (First,   New,     Other,       "locked saved-locked",             AddHistory),
        (First,   New,     Other,       "locked",                          Refuse(NEW_OWNER)),
        (First,   New,     Other,       "old",                             Refuse(NEW_OWNER)),
        (Own,     New,     Other,       "",                                Refuse(NEW_OWNER)),
        (First,   New,     Nobody,      "adopted",                         Refuse(NEW_SITE)),
    ];
    for (order, content, owner, words, expected) in cases {
        let has = |word| words.split(' ').any(|other| other == word);
        let pair = Pair {
            order,
            content,
            owner,
            is_original: has("original"),
            age_s: if has("old") { EARLY_AGE_MAX_S } else { 60 },
            is_locked: has("locked"),
            passwords: if has("changed") { 2 } else { has("locked").into() },
            is_adopted: has("adopted"),
            saved_is_locked: has("saved-locked"),
            saved_is_empty: has("saved-empty"),
        };
        assert_eq!(plan(pair), expected, "{pair:?}");
    }
}

#[test]
fn an_entry_undoes_no_decision_and_opens_nothing() {
    use Standing::{New, Revived, Settled};
    let ban = |mute| Value::Ban(v1::SiteBan { mute, ..Default::default() });
    let invitation = || Value::Invitation(Default::default());
    let device = |is_banned, ban_changed_at_ms| {
        Value::Device(Box::new(v1::DeviceRecord { is_banned, ban_changed_at_ms, ..Default::default() }))
    };
    let paper = |changed_at_ms| Value::Paper(v1::PaperRecord { changed_at_ms, ..Default::default() });
    let closed =
        |members_only| Value::Confinement(v1::ConfinementRecord { members_only, ..Default::default() });
    let talk = |ids: &[u32], is_done| {
        let (message_ids, question_id) = (ids.to_vec(), ids[ids.len() - 1]);
        Value::Conversation(Box::new(v1::Conversation {
            message_ids,
            question_id,
            is_done,
            ..Default::default()
        }))
    };
    #[rustfmt::skip]
    let cases = [
        (New,     ban(false),           None,                       Some(ban(false))),
        (Revived, ban(false),           None,                       Some(ban(false))),
        (Settled, ban(false),           None,                       None),
        (New,     ban(false),           Some(ban(true)),            None),
        (New,     invitation(),         None,                       Some(invitation())),
        (Revived, invitation(),         None,                       None),
        (Revived, closed(false),        Some(closed(true)),         Some(closed(true))),
        (New,     closed(true),         Some(closed(false)),        Some(closed(true))),
        (Settled, closed(true),         Some(closed(false)),        None),
        (New,     talk(&[1, 2], false), Some(talk(&[1], true)),     Some(talk(&[1, 2], false))),
        (New,     talk(&[1], true),     Some(talk(&[1], false)),    Some(talk(&[1], true))),
        (New,     talk(&[1, 2], true),  Some(talk(&[1, 3], false)), Some(talk(&[1, 2, 3], false))),
        (New,     device(false, 0),     Some(device(true, 1)),      Some(device(true, 1))),
        (New,     device(true, 2),      Some(device(false, 1)),     Some(device(true, 2))),
        (New,     paper(2),             Some(paper(1)),             Some(paper(2))),
        (New,     paper(1),             Some(paper(2)),             None),
        (New,     Value::Restoration(Default::default()), None,     None),
    ];
    for (standing, saved, here, expected) in cases {
        assert_eq!(entry(&saved, here.as_ref(), standing), expected, "{standing:?} {saved:?} {here:?}");
    }
}
