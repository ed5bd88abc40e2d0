//! The rules by which a backup is merged into a group. Pure; `merge/tests.rs` has a table of cases for each.

use std::cmp::Ordering;

use loop_proto::v1;
use loop_raft_store::machine::sites::Value;

/// An older account or forum is in real use, and not one that somebody opened while the server waited for its restore.
pub(super) const EARLY_AGE_MAX_S: u64 = 86_400;

const UNKNOWN_MESSAGES: &str = "the hubs cannot tell which of its messages it has already";
const NEW_OWNER: &str = "its new owner would get the old messages";
const NEW_SITE: &str = "its new site would get the old messages";
const MAY_BE_DELETED: &str =
    "a later backup that was restored here lacks them, so they may have been deleted";
const PASSWORD_REMOVED: &str = "they were behind a password, which has been removed here";

/// How a backup relates to what the group has had before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// It is of this group.
    Own,
    /// No backup of its group has been restored here to the end.
    First,
    Same,
    Earlier,
    Later,
}

impl Order {
    /// Whether the group has had all of it, so that what is gone was removed on purpose.
    pub const fn is_repeated(self) -> bool {
        matches!(self, Self::Own | Self::Same | Self::Earlier)
    }
}

/// Places another group's backup among the `notes` of that group's restores.
pub(super) fn order(head: v1::ImportHead, made_at_ms: u64, notes: &[v1::Restoration]) -> Order {
    // Ids come before the time, because a clock can be wrong. A zero says nothing: all messages may have been deleted.
    let compare = |notes: &[v1::Restoration]| {
        let by = |own: u64, of: fn(&v1::Restoration) -> u64| match notes.iter().map(of).max() {
            Some(newest @ 1..) if own != 0 => own.cmp(&newest),
            _ => Ordering::Equal,
        };
        let lowest = notes.iter().map(|of| of.message_first).filter(|first| *first != 0).min();
        let is_dated = made_at_ms != 0 && notes.iter().any(|of| of.made_at_ms != 0);
        let by_rest = match lowest {
            _ if is_dated || notes.is_empty() || head.message_first == 0 => {
                by(made_at_ms, |of| of.made_at_ms)
            }
            // The other one lacks the first messages, so they were deleted in between.
            Some(lowest) => head.message_first.cmp(&lowest).min(Ordering::Equal),
            None => Ordering::Greater,
        };
        by(head.message_last.into(), |of| of.message_last.into())
            .then(by(head.user_last.into(), |of| of.user_last.into()))
            .then(by_rest)
    };
    let finished: Vec<_> = notes.iter().copied().filter(|of| !of.is_unfinished).collect();
    match (compare(notes), compare(&finished)) {
        (Ordering::Less, _) => Order::Earlier,
        (Ordering::Greater, _) | (_, Ordering::Greater) => Order::Later,
        _ if finished.is_empty() => Order::First,
        _ => Order::Same,
    }
}

/// Whether a backup has all the ids of a note.
pub(super) const fn is_within(note: &v1::Restoration, head: v1::ImportHead) -> bool {
    note.message_last <= head.message_last && note.user_last <= head.user_last
}

/// Whether the group has the tombstones of the backups that are later than this one.
pub(super) fn knows_deletions(head: v1::ImportHead, notes: &[v1::Restoration]) -> bool {
    notes.iter().any(|of| of.made_at_ms != 0)
        && notes.iter().all(|of| !of.is_unfinished || is_within(of, head))
}

/// What is in the group's forum of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// It is the backup's very forum, or has some of its messages.
    Shared,
    /// Messages that may be the backup's under other ids.
    Unknown,
    /// Only messages that were written here.
    New,
    Empty,
}

/// Whose that forum is, compared with the backup's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Nobody,
    Same,
    Other,
}

/// A forum that both the group and the backup have.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair {
    pub order: Order,
    pub content: Content,
    pub owner: Owner,
    /// The backup was made of this very forum.
    pub is_original: bool,
    pub age_s: u64,
    pub is_locked: bool,
    /// How often its password has been set or removed here.
    pub passwords: u32,
    /// Somebody has added it to a site whose id does not begin its name.
    pub is_adopted: bool,
    pub saved_is_locked: bool,
    pub saved_is_empty: bool,
}

/// What becomes of the backup's forum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// The forum here continues it, and only gets what it lacks.
    Continue(Missing),
    /// Visitors have opened the forum anew. It gets the history, owner and settings, unless it has subscribers.
    AddHistory,
    /// There is nothing in the forum here, so it makes way.
    Replace,
    /// It stays out, for this reason.
    Refuse(&'static str),
}

/// What becomes of the messages that a continued forum lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Missing {
    Add,
    /// The forum gets the backup's password first.
    AddBehindPassword,
    Withhold(&'static str),
}

pub(super) fn plan(pair: Pair) -> Plan {
    let was_restored = matches!(pair.order, Order::Same | Order::Earlier);
    let is_early = !pair.order.is_repeated() && pair.age_s < EARLY_AGE_MAX_S;
    match (pair.content, pair.owner) {
        (Content::Shared, _) => Plan::Continue(missing(pair)),
        (Content::Unknown, _) => Plan::Refuse(UNKNOWN_MESSAGES),

        // Without a message of the backup, it may be from an earlier restore all the same. Its owner's decisions since then stay.
        (_, Owner::Same) if was_restored || pair.passwords > 0 => Plan::Continue(missing(pair)),
        _ if was_restored && pair.saved_is_empty => Plan::Continue(missing(pair)),

        (Content::Empty, Owner::Other) if pair.is_locked && !is_early => Plan::Refuse(NEW_OWNER),
        (Content::Empty, _) => Plan::Replace,

        (Content::New, Owner::Other) if !is_early => Plan::Refuse(NEW_OWNER),
        // The new owner's password would stay, and lock the old readers out.
        (Content::New, Owner::Other) if pair.is_locked && !pair.saved_is_locked => Plan::Refuse(NEW_OWNER),
        (Content::New, _) if pair.is_adopted => Plan::Refuse(NEW_SITE),
        (Content::New, _) => Plan::AddHistory,
    }
}

fn missing(pair: Pair) -> Missing {
    // The first password came with an earlier backup, so that of a later one replaces it. Any further one was chosen here.
    let is_chosen_here = pair.is_original || pair.passwords > u32::from(!pair.order.is_repeated());
    match pair {
        Pair { order: Order::Earlier, .. } => Missing::Withhold(MAY_BE_DELETED),
        Pair { saved_is_locked: true, .. } if !is_chosen_here => Missing::AddBehindPassword,
        Pair { saved_is_locked: true, is_locked: false, .. } => Missing::Withhold(PASSWORD_REMOVED),
        _ => Missing::Add,
    }
}

/// How the group has the site or forum that an entry belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It has had all of the backup's entries there. A ban that is gone was lifted, and a held message was decided on.
    Settled,
    /// It has had them, and lost them with their site or forum.
    Revived,
    /// It has not had them yet.
    New,
}

/// What to store of an entry whose site or forum exists. `here` is the group's entry under the same key.
pub(super) fn entry(saved: &Value, here: Option<&Value>, standing: Standing) -> Option<Value> {
    match (saved, here) {
        _ if standing == Standing::Settled => None,
        // They are about the ids and files of the backup's group.
        (Value::Restoration(_) | Value::Scrub(_) | Value::Backups(_) | Value::Archive(_), _) => None,
        // The link may have been used or revoked since, and the device logged out.
        (Value::Invitation(_) | Value::AddressChange(_) | Value::Push(_), _)
            if standing == Standing::Revived =>
        {
            None
        }
        (Value::Conversation(saved), Some(Value::Conversation(here))) => {
            Some(Value::Conversation(Box::new(here.clone().merged((**saved).clone()))))
        }
        (Value::Confinement(saved), Some(Value::Confinement(here))) => {
            Some(Value::Confinement(here.or(*saved)))
        }
        (Value::Device(saved), Some(Value::Device(here))) => {
            let ban = if saved.ban_changed_at_ms > here.ban_changed_at_ms { saved } else { here };
            let joined = if saved.joined_at_ms > here.joined_at_ms { saved } else { here };
            let (is_banned, ban_changed_at_ms) = (ban.is_banned, ban.ban_changed_at_ms);
            Some(Value::Device(Box::new(v1::DeviceRecord {
                is_banned,
                ban_changed_at_ms,
                ..(**joined).clone()
            })))
        }
        (Value::Paper(later), Some(Value::Paper(here))) if later.changed_at_ms > here.changed_at_ms => {
            Some(saved.clone())
        }
        (_, Some(_)) => None,
        (_, None) => Some(saved.clone()),
    }
}

#[cfg(test)]
mod tests;
