//! Decides about a message that was changed in the end of the log that a recovery has lost. Pure.
//!
//! The hubs have the fingerprint of its old form, which a peer normally puts back by itself. This file is for peers that have only the
//! new form, such as those of version 0.3.0. New reactions can be taken off until the row matches its fingerprint, which needs nobody's
//! word. Any other change is repeated if the copies of two owners agree on it.

use loop_atomjump::{Message, encryption::is_encrypted, import, traces};
use loop_proto::{ids::ForumKey, v1};
use loop_raft_store::machine::{
    Fingerprint,
    tombstones::{Tombstones, UserTombstone},
};

/// Earlier forms that are tried for one row. Each gives a forged row one more chance in four billion.
const FORMS_MAX: usize = 64;

/// The row without its newest reactions, beginning with the smallest changes.
pub(super) fn earlier_forms(row: &v1::MessageStored) -> impl Iterator<Item = v1::MessageStored> {
    let message = Message::from_row(row);
    // A form is the number of users that are left of each emoji. New users are always appended.
    let present: Vec<usize> = message.reactions.iter().map(|one| one.user_ids.len()).collect();
    let mut forms = vec![present];
    let mut next = 0;
    while let Some(form) = forms.get(next).cloned() {
        for emoji in (0..form.len()).filter(|emoji| form[*emoji] > 0) {
            if forms.len() > FORMS_MAX {
                break;
            }
            let mut earlier = form.clone();
            earlier[emoji] -= 1;
            if !forms.contains(&earlier) {
                forms.push(earlier);
            }
        }
        next += 1;
    }

    forms.into_iter().skip(1).map(move |form| {
        let mut earlier = message.clone();
        for (reaction, users) in earlier.reactions.iter_mut().zip(form) {
            reaction.user_ids.truncate(users);
        }
        earlier.to_row()
    })
}

/// What one witness has of a message.
#[derive(Clone, Copy)]
pub(super) struct Statement<'a> {
    pub owner: &'a str,
    /// `None` means that the message was deleted.
    pub row: Option<&'a v1::MessageStored>,
}

/// A statement that two owners make.
pub(super) fn agreed<'a>(statements: &[Statement<'a>]) -> Option<Statement<'a>> {
    let is_seconded =
        |one: &Statement<'_>| statements.iter().any(|other| other.owner != one.owner && other.row == one.row);
    statements.iter().copied().find(is_seconded)
}

/// What the hubs do about an agreed statement.
pub(super) enum Repetition {
    Revise(Box<v1::ReviseMessage>),
    Remove,
    /// No hub would have written this row.
    Refuse,
}

/// Decides how the message with the fingerprint `old` becomes `row`, without anything that was erased.
pub(super) fn repetition(
    tombstones: &Tombstones,
    forum: ForumKey,
    old: Fingerprint,
    row: Option<&v1::MessageStored>,
) -> Repetition {
    // This row did not decrypt, so not even its author is certain.
    if row.is_some_and(is_encrypted) {
        return Repetition::Refuse;
    }
    let is_erased = |user| tombstones.of_user(user) == Some(UserTombstone::Everything);
    let Some(row) = row.filter(|row| !row.author_id.is_some_and(is_erased)) else {
        return Repetition::Remove;
    };
    let is_sound = import::is_shown(row) && import::sanitized(row.clone()).as_ref() == Ok(row);
    if !is_sound || (row.shouted_at_s, row.id) != old.place() {
        return Repetition::Refuse;
    }

    let cleaned = traces::without_traces(row, is_erased, |id| tombstones.has_message(forum, id));
    let message = cleaned.or_else(|| Some(row.clone()));
    let revision = v1::ReviseMessage { message, fingerprint: old.hash, ..Default::default() };
    Repetition::Revise(Box::new(revision))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_reactions(likes: &[u32], hearts: &[u32]) -> v1::MessageStored {
        let row = v1::MessageStored { text: "Ann: hi".into(), html: "hi".into(), ..Default::default() };
        let mut message = Message::from_row(&row);
        for (emoji, users) in [("👍", likes), ("❤", hearts)] {
            message.reactions.push(v1::Reaction { emoji: emoji.into(), user_ids: users.into() });
        }
        message.to_row()
    }

    #[test]
    fn the_newest_reactions_are_taken_off_in_a_limited_number_of_ways() {
        let forms: Vec<_> = earlier_forms(&with_reactions(&[1, 2], &[3])).collect();
        assert_eq!(forms.len(), 5);
        assert!(forms.contains(&with_reactions(&[1], &[])));
        assert!(forms.contains(&with_reactions(&[], &[])));
        assert_eq!(earlier_forms(&with_reactions(&[7; 200], &[8; 200])).count(), FORMS_MAX);
    }

    #[test]
    fn one_owner_can_neither_change_nor_delete_a_message() {
        let rows = [with_reactions(&[1], &[]), with_reactions(&[2], &[])];
        let [real, forged] = rows.each_ref().map(Some);
        for (case, said, expected) in [
            ("alone", vec![("eve", forged)], None),
            ("two machines", vec![("eve", None), ("eve", None)], None),
            ("contradicted", vec![("eve", forged), ("ann", real)], None),
            ("outvoted", vec![("eve", None), ("ann", real), ("ben", real)], Some(real)),
            ("deleted", vec![("eve", forged), ("ann", None), ("ben", None)], Some(None)),
        ] {
            let statements: Vec<_> = said.into_iter().map(|(owner, row)| Statement { owner, row }).collect();
            assert_eq!(agreed(&statements).map(|one| one.row), expected, "{case}");
        }
    }
}
