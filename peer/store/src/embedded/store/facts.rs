//! A record's facts: read from their encoding, and as the rows they become.

use bytes::Bytes;
use loop_proto::v1::{self, fact::Kind};
use prost::{DecodeError, Message};

use super::change::Change;

/// The facts of a record, apart from those that do not belong to its stream, which is a forum's or (`None`) the directory's.
pub fn read_facts(record: u64, stream: Option<u32>, encoded: &Bytes) -> Result<Vec<v1::Fact>, DecodeError> {
    let mut facts = v1::Facts::decode(encoded.clone())?.facts;
    let count = facts.len();
    facts.retain(|fact| belongs(fact, stream));
    if facts.len() < count {
        tracing::warn!(record, "ignored facts of another stream");
    }
    Ok(facts)
}

/// The rows that facts become.
pub fn changes_of(facts: &[v1::Fact]) -> Vec<Change> {
    let changes = facts.iter().filter_map(|fact| match fact.kind.clone()? {
        Kind::MessageStored(message) => Some(Change::Message(message)),
        Kind::MessageRemoved(removed) => Some(Change::MessageRemoved(removed.id, removed.forum_id)),
        Kind::MessageHidden(hidden) => Some(Change::MessageHidden(hidden)),
        Kind::UserStored(user) => Some(Change::User(user)),
        Kind::ForumStored(forum) => Some(Change::Forum(forum)),
        Kind::ForumChanged(changed) => Some(Change::ForumChanged(changed)),
        Kind::SubscriptionStored(subscription) => Some(Change::Subscription(subscription)),
    });
    changes.collect()
}

/// Whether a fact may stand on the stream it came by: a forum's rows on that forum's, users on the directory's.
fn belongs(fact: &v1::Fact, stream: Option<u32>) -> bool {
    match &fact.kind {
        Some(Kind::MessageStored(message)) => stream == Some(message.forum_id),
        Some(Kind::MessageRemoved(removed)) => stream == Some(removed.forum_id),
        Some(Kind::MessageHidden(hidden)) => stream == Some(hidden.forum_id),
        Some(Kind::ForumStored(forum)) => stream == Some(forum.id),
        Some(Kind::ForumChanged(changed)) => stream == Some(changed.id),
        Some(Kind::SubscriptionStored(subscription)) => stream == Some(subscription.forum_id),
        Some(Kind::UserStored(_)) => stream.is_none(),
        None => false,
    }
}
