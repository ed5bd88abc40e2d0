//! The queues of a site's outbox. Each is a range of keys in the table.

use loop_proto::sites::Scope;

use super::entry::{Key, Kind};

/// Where a queue's notifications go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// Into a digest for this user.
    Mail(u32),
    /// Into the mail that asks this user to confirm the address that they have left.
    Confirmation(u32),
    /// To this webhook.
    Webhook(u32),
    /// The same, as a test that does not wait behind the other events.
    Test(u32),
    /// Nowhere, until the owner has the events sent again that this webhook has not taken.
    Failed(u32),
    /// Into the mail that tells the owner of this webhook's failure.
    Alert(u32),
    /// To this push subscription.
    Push(u32),
    /// Into a mail of its own for this user. Such a queue is in the scope of a forum, and its positions are the ids of tasks.
    Subscriber(u32),
}

/// The notifications of one site for one destination.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Queue {
    /// The site.
    pub site: Scope,
    /// The destination.
    pub to: Destination,
}

// An id has 8 bits for the kind of destination, 32 for its number, 56 for the position and 32 for the message. Hubs make some keys outside
// the log, and the message keeps two of them apart that get the same position.
const POSITION_MAX: u64 = (1 << 56) - 1;

impl Queue {
    /// The queue in which a notification with this key waits.
    pub fn of(key: &Key) -> Option<Self> {
        let number = (u128::from_be_bytes(key.id) >> 88) as u32;
        let to = match key.id[0] {
            1 => Destination::Mail(number),
            2 => Destination::Confirmation(number),
            3 => Destination::Webhook(number),
            4 => Destination::Test(number),
            5 => Destination::Failed(number),
            6 => Destination::Alert(number),
            7 => Destination::Push(number),
            8 => Destination::Subscriber(number),
            _ => return None,
        };
        (key.kind == Kind::Notification).then_some(Self { site: key.scope, to })
    }

    pub(in super::super) fn key(self, position: u64, message: u32) -> Key {
        let (tag, number): (u128, _) = match self.to {
            Destination::Mail(user) => (1, user),
            Destination::Confirmation(user) => (2, user),
            Destination::Webhook(id) => (3, id),
            Destination::Test(id) => (4, id),
            Destination::Failed(id) => (5, id),
            Destination::Alert(id) => (6, id),
            Destination::Push(id) => (7, id),
            Destination::Subscriber(user) => (8, user),
        };
        let position = u128::from(position.min(POSITION_MAX));
        let id = tag << 120 | u128::from(number) << 88 | position << 32 | u128::from(message);
        Key::new(self.site, Kind::Notification, id)
    }

    /// Returns the position of a notification in its queue.
    pub fn position(key: &Key) -> u64 {
        (u128::from_be_bytes(key.id) >> 32) as u64 & POSITION_MAX
    }
}
