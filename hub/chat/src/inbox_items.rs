//! How the items and conversations of a site's inbox are named, in replies, events and notifications.

use data_encoding::HEXLOWER;
use loop_proto::sites::Scope;
use loop_raft_store::machine::sites::{Entry, Key, Kind, Value};

pub(crate) const KINDS: [(Kind, &str); 3] =
    [(Kind::Held, "held"), (Kind::Report, "report"), (Kind::Private, "private")];

/// When an item came, if it is for this user. Nobody else sees what is written to one of the staff.
pub(crate) fn arrival(entry: &Entry, user: Option<u32>) -> Option<u64> {
    let (at_s, recipient) = match &entry.value {
        Value::Held(held) => (held.at_s, held.recipient),
        Value::Report(item) | Value::Private(item) => (item.at_s, item.recipient),
        _ => return None,
    };
    (recipient == 0 || Some(recipient) == user).then_some(at_s)
}

/// The id by which moderators name an item.
pub(crate) fn item_id(entry: &Entry) -> String {
    let kind = KINDS.iter().find(|(kind, _)| *kind == entry.key.kind).map_or("", |(_, name)| name);
    format!("{kind}-{}", HEXLOWER.encode(&entry.key.id).trim_start_matches('0'))
}

/// The reverse of [`item_id`].
pub(crate) fn item_key(scope: Scope, id: &str) -> Option<Key> {
    let (kind, id) = id.trim().split_once('-')?;
    Some(Key::new(scope, KINDS.iter().find(|(_, name)| *name == kind)?.0, u128::from_str_radix(id, 16).ok()?))
}

/// The id by which staff name a conversation.
pub(crate) fn conversation_id(key: &Key) -> String {
    HEXLOWER.encode(&key.id)
}
