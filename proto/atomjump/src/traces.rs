//! What people leave in others' messages: reactions, and their names in replies.

use loop_proto::v1;

use crate::{annotations::Reply, message::Message};

/// The reactions to a message.
pub fn reactions(row: &v1::MessageStored) -> Vec<v1::Reaction> {
    Message::from_row(row).reactions
}

/// The author of a message and all who have reacted to it.
pub fn participants(row: &v1::MessageStored) -> impl Iterator<Item = u32> {
    let reacting = reactions(row).into_iter().flat_map(|reaction| reaction.user_ids);
    row.author_id.into_iter().chain(reacting).filter(|user| *user != 0)
}

/// The row without the reactions of erased users, and without the name of the author whom it answers if that message is deleted.
/// `None`: it has neither.
pub fn without_traces(
    row: &v1::MessageStored,
    is_erased: impl Fn(u32) -> bool,
    is_deleted: impl Fn(u32) -> bool,
) -> Option<v1::MessageStored> {
    let before = Message::from_row(row);
    let mut after = before.clone();
    after.reactions.iter_mut().for_each(|reaction| reaction.user_ids.retain(|user| !is_erased(*user)));
    after.reply =
        after.reply.map(|reply| if is_deleted(reply.id) { Reply::new(reply.id, "") } else { reply });
    (after.reactions != before.reactions || after.reply != before.reply).then(|| after.to_row())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::annotations::Annotations;

    fn row(reply: &str, users: &[u32]) -> v1::MessageStored {
        let reactions = vec![v1::Reaction { emoji: "👍".into(), user_ids: users.to_vec() }];
        let annotations = Annotations { reply: Some(Reply::new(5, reply)), is_edited: true, reactions };
        v1::MessageStored {
            author_id: Some(9),
            html: annotations.join("Bob: yes".into()),
            ..Default::default()
        }
    }

    #[test]
    fn only_traces_of_the_erased_are_removed() {
        let both = row("Ann", &[7, 8]);
        assert_eq!(participants(&both).collect::<Vec<_>>(), [9, 7, 8]);
        assert_eq!(without_traces(&both, |user| user == 7, |_| false), Some(row("Ann", &[8])));
        assert_eq!(without_traces(&both, |_| true, |id| id == 5), Some(row("", &[])));
        assert_eq!(without_traces(&row("", &[8]), |user| user == 7, |_| true), None);
    }
}
