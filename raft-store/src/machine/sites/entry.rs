//! One entry of the table of sites: its key, its size, and how many of its kind a site may have.

use std::{cmp::Ordering, sync::Arc};

pub use loop_proto::v1::site_entry::Value;
use loop_proto::{ids::ForumKey, sites::Scope, v1};

/// An entry's nodes in the table and its indexes, and its allocations.
const OVERHEAD_BYTES: u64 = 320;

/// The kinds of `v1::SiteEntry`. A site's own record comes first, so that a backup restores it before what depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)] // site_state.proto describes each.
pub enum Kind {
    Site,
    Policy,
    Confinement,
    Forum,
    Member,
    Ban,
    Block,
    Identity,
    Held,
    Report,
    Private,
    Conversation,
    Contact,
    Notification,
    Delivery,
    Event,
    Purge,
    Retention,
    Erasure,
    Scrub,
    DeletedFile,
    Restoration,
    Invitation,
    AddressChange,
    Inheritance,
    Backups,
    Receipt,
    DeviceInvitation,
    Device,
    Paper,
    Budget,
}

impl Kind {
    /// The most entries and bytes of this kind in one scope. Part of the format.
    pub const fn limits(self) -> (u64, u64) {
        match self {
            Self::Site
            | Self::Policy
            | Self::Confinement
            | Self::Backups
            | Self::Retention
            | Self::Scrub
            | Self::Budget => (1, u64::MAX),
            Self::Forum
            | Self::Identity
            | Self::DeletedFile
            | Self::Conversation
            | Self::Contact
            | Self::Inheritance => (1_000_000, u64::MAX),
            Self::Notification => (2_000_000, u64::MAX),
            Self::Member | Self::Block | Self::Erasure => (100_000, u64::MAX),
            Self::Ban | Self::AddressChange | Self::Device | Self::Paper => (10_000, u64::MAX),
            Self::Receipt => (20_000, u64::MAX),
            Self::Held => (5000, 16 << 20),
            Self::Report | Self::Private => (5000, u64::MAX),
            Self::Event | Self::Restoration | Self::Delivery | Self::DeviceInvitation => (1000, u64::MAX),
            Self::Purge | Self::Invitation => (100, u64::MAX),
        }
    }

    /// Whether visitors make these. They get only a part of the table, so that moderators can always ban.
    pub const fn is_by_visitors(self) -> bool {
        use Kind::{AddressChange, Block, Confinement, Forum, Held, Identity, Member, Private, Report};
        matches!(
            self,
            Forum | Member | Block | Identity | Held | Report | Private | AddressChange | Confinement
        ) || matches!(
            self,
            Self::Conversation | Self::Contact | Self::Notification | Self::Receipt | Self::Inheritance
        )
    }
}

/// Where an entry stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Key {
    /// Its site.
    pub scope: Scope,
    /// Its kind.
    pub kind: Kind,
    /// Big-endian, so that numbers sort.
    pub id: [u8; 16],
}

/// The order of the bytes. Numbers compare faster than arrays, and each write in a site looks up several keys.
impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let numbers = |key: &Self| (u128::from_be_bytes(key.scope.0), key.kind, u128::from_be_bytes(key.id));
        numbers(self).cmp(&numbers(other))
    }
}

impl PartialOrd for Key {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Key {
    /// The key with a number as its id.
    pub const fn new(scope: Scope, kind: Kind, id: u128) -> Self {
        Self { scope, kind, id: id.to_be_bytes() }
    }

    /// The key of a block.
    pub const fn of_block(scope: Scope, blocker: u32, blocked: u32) -> Self {
        Self::new(scope, Kind::Block, (blocker as u128) << 32 | blocked as u128)
    }

    /// The key of a push subscription. It stands behind the contacts of all users.
    pub(in super::super) const fn of_subscription(scope: Scope, id: u32) -> Self {
        Self::new(scope, Kind::Contact, 1 << 32 | id as u128)
    }

    /// Returns a conversation's share of its site's digest. Clients carry digests from hub to hub, so this hash must not change.
    pub fn conversation_hash(self, is_done: bool) -> u32 {
        let id = u128::from_be_bytes(self.id);
        let mix = |state: u64, word: u64| (state.rotate_left(32) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        ([(id >> 64) as u64, id as u64, is_done.into(), 0].into_iter().fold(1, mix) >> 32) as u32
    }

    /// The key of a visitor's conversation in a forum.
    pub const fn of_conversation(scope: Scope, visitor: u32, forum: ForumKey) -> Self {
        Self::new(scope, Kind::Conversation, (visitor as u128) << 96 | u128::from_be_bytes(forum.0) >> 32)
    }
}

/// A value under its key. Does not print: most of it is private.
#[derive(Clone, PartialEq)]
pub struct Entry {
    /// Its key.
    pub key: Key,
    /// When it goes, in seconds of the log's time; 0: never.
    pub expires_at_s: u64,
    /// Its value.
    pub value: Value,
}

impl Entry {
    /// An entry without an end. `id` counts only for kinds whose id does not follow from their value.
    pub fn new(scope: Scope, id: [u8; 16], value: Value) -> Self {
        let numbered = |kind, id: u32| Key::new(scope, kind, id.into());
        let key = match &value {
            Value::Site(_) => numbered(Kind::Site, 0),
            Value::Policy(_) => numbered(Kind::Policy, 0),
            Value::Confinement(_) => numbered(Kind::Confinement, 0),
            Value::Budget(_) => numbered(Kind::Budget, 0),
            Value::Retention(_) => numbered(Kind::Retention, 0),
            Value::Scrub(_) => numbered(Kind::Scrub, 0),
            Value::Backups(_) => numbered(Kind::Backups, 0),
            Value::Archive(_) => numbered(Kind::Backups, 1),
            Value::Erasure(erasure) => numbered(Kind::Erasure, erasure.user_id),
            Value::Restoration(of) => {
                numbered(Kind::Restoration, of.message_first.saturating_add(of.messages_raised))
            }
            // These two are kept for restores as well.
            Value::FormerSite(_) => numbered(Kind::Restoration, 0),
            Value::LinkKey(_) => Key { scope, kind: Kind::Restoration, id },
            Value::DeletedFile(_) => Key { scope, kind: Kind::DeletedFile, id },
            Value::Member(member) => numbered(Kind::Member, member.user_id),
            Value::Ban(ban) => numbered(Kind::Ban, ban.user_id),
            Value::Report(item) => numbered(Kind::Report, item.message_id),
            Value::Private(item) => numbered(Kind::Private, item.message_id),
            Value::Block(block) => Key::of_block(scope, block.blocker, block.blocked),
            Value::Forum(_) => Key { scope, kind: Kind::Forum, id },
            Value::Identity(_) => Key { scope, kind: Kind::Identity, id },
            Value::Held(_) => Key { scope, kind: Kind::Held, id },
            Value::Event(_) => Key { scope, kind: Kind::Event, id },
            Value::Receipt(_) => Key { scope, kind: Kind::Receipt, id },
            Value::Purge(_) => Key { scope, kind: Kind::Purge, id },
            Value::Invitation(_) => Key { scope, kind: Kind::Invitation, id },
            Value::Conversation(conversation) => {
                let forum = ForumKey::from_bytes(&conversation.forum_key).unwrap_or(ForumKey([0; 16]));
                Key::of_conversation(scope, conversation.user_id, forum)
            }
            Value::Contact(contact) => numbered(Kind::Contact, contact.user_id),
            Value::Push(subscription) => Key::of_subscription(scope, subscription.id),
            Value::Notification(_) => Key { scope, kind: Kind::Notification, id },
            Value::Delivery(_) => Key { scope, kind: Kind::Delivery, id },
            Value::AddressChange(change) => numbered(Kind::AddressChange, change.user_id),
            Value::Inheritance(inheritance) => numbered(Kind::Inheritance, inheritance.guest),
            Value::DeviceInvitation(_) => Key { scope, kind: Kind::DeviceInvitation, id },
            Value::Device(_) => Key { scope, kind: Kind::Device, id },
            Value::Paper(_) => Key { scope, kind: Kind::Paper, id },
        };
        Self { key, expires_at_s: 0, value }
    }

    /// The same for a kind whose id follows from its value.
    pub fn of(scope: Scope, value: Value) -> Self {
        Self::new(scope, [0; 16], value)
    }

    /// The same entry with an end.
    pub fn until(self, expires_at_s: u64) -> Self {
        Self { expires_at_s, ..self }
    }

    /// Reads it from a command, a snapshot or a backup.
    pub fn from_wire(wire: v1::SiteEntry) -> Option<Arc<Self>> {
        let (scope, id) = (Scope::from_bytes(&wire.scope)?, wire.id.as_ref().try_into().ok()?);
        let mut value = wire.value?;
        // Decoded bytes share the buffer that they came in, and would keep all of it.
        match &mut value {
            Value::DeletedFile(file) => file.sha256 = file.sha256.to_vec().into(),
            Value::LinkKey(key) => key.public_key = key.public_key.to_vec().into(),
            Value::Device(device) => {
                (device.key, device.invitation) =
                    (device.key.to_vec().into(), device.invitation.to_vec().into())
            }
            Value::Paper(paper) => paper.sha256 = paper.sha256.to_vec().into(),
            Value::Site(site) => {
                (site.secret, site.push_key) = (site.secret.to_vec().into(), site.push_key.to_vec().into())
            }
            Value::Push(to) => (to.p256dh, to.auth) = (to.p256dh.to_vec().into(), to.auth.to_vec().into()),
            Value::Report(item) | Value::Private(item) => item.forum_key = item.forum_key.to_vec().into(),
            Value::Conversation(item) => item.forum_key = item.forum_key.to_vec().into(),
            Value::Notification(item) => {
                (item.forum_key, item.held_id) =
                    (item.forum_key.to_vec().into(), item.held_id.to_vec().into())
            }
            _ => {}
        }
        Some(Arc::new(Self::new(scope, id, value).until(wire.expires_at_s)))
    }

    /// The reverse.
    pub fn to_wire(&self) -> v1::SiteEntry {
        let (scope, id) = (self.key.scope.to_bytes(), self.key.id.to_vec().into());
        v1::SiteEntry { scope, id, expires_at_s: self.expires_at_s, value: Some(self.value.clone()) }
    }

    /// The hash of the network address in it, if any.
    pub fn address(&self) -> Option<u64> {
        let address = match &self.value {
            Value::Member(member) => member.address,
            Value::Ban(ban) => ban.address,
            Value::Held(held) => held.address,
            _ => 0,
        };
        (address != 0).then_some(address)
    }

    /// What it counts towards the table's limit.
    pub fn bytes(&self) -> u64 {
        OVERHEAD_BYTES + self.value.encoded_len() as u64
    }
}
