//! The commands about sites, typed. `site_state.proto` describes them.

use std::sync::Arc;

use loop_atomjump::NAME_CHARS_MAX;
use loop_proto::{
    ids::{ForumId, MessageId},
    sites::Scope,
    v1::{self, screened_task},
};

use super::{
    super::{
        sessions::SessionKey,
        sites::{Entry, Key, Kind},
        unreadable::{Unreadable, at_most, forum},
    },
    accounts::session,
    tasks::{AppendTask, DraftTask},
};

/// Most entries that one command stores or removes, and most messages that one removes.
pub const SITE_BATCH_MAX: usize = 500;

/// One of them.
#[derive(Clone)]
#[allow(missing_docs)]
pub enum SiteCommand {
    Change { scope: Scope, expected_version: u64, store: Vec<Arc<Entry>>, remove: Vec<Key> },
    Append(v1::Sender, AppendTask),
    Draft(v1::Sender, Box<DraftTask>),
    Hold { scope: Scope, session: Option<SessionKey>, message: v1::HeldMessage },
    SignIn { scope: Scope, subject: [u8; 16], name: String, session: SessionKey, next: SessionKey },
    Resume { user: u32, name: String, session: SessionKey },
    Begin(SessionKey),
    RemoveMessages { forum: ForumId, ids: Vec<MessageId>, expired_before_s: u64 },
}

fn scope(bytes: &[u8]) -> Result<Scope, Unreadable> {
    Scope::from_bytes(bytes).ok_or(Unreadable::BadLength { field: "scope", bytes: bytes.len() })
}

impl TryFrom<v1::ChangeSites> for SiteCommand {
    type Error = Unreadable;

    fn try_from(wire: v1::ChangeSites) -> Result<Self, Unreadable> {
        let scope = scope(&wire.scope)?;
        let read = |entries: Vec<v1::SiteEntry>| {
            at_most("entries", entries.len(), SITE_BATCH_MAX)?;
            let scope_of = |kind| if kind == Kind::Receipt { Scope::GROUP } else { scope };
            let entry =
                |wire| Entry::from_wire(wire).filter(|entry| entry.key.scope == scope_of(entry.key.kind));
            entries
                .into_iter()
                .map(entry)
                .collect::<Option<Vec<_>>>()
                .ok_or(Unreadable::UnknownValue("entry"))
        };
        let remove = read(wire.remove)?.iter().map(|entry| entry.key).collect();
        Ok(Self::Change { scope, expected_version: wire.expected_version, store: read(wire.store)?, remove })
    }
}

impl TryFrom<v1::ScreenedTask> for SiteCommand {
    type Error = Unreadable;

    fn try_from(wire: v1::ScreenedTask) -> Result<Self, Unreadable> {
        let (sender, task) = wire.sender.zip(wire.task).ok_or(Unreadable::UnknownValue("task"))?;
        scope(&sender.scope)?;
        at_most("name", sender.name.chars().count(), NAME_CHARS_MAX)?;
        Ok(match task {
            screened_task::Task::Append(task) => Self::Append(sender, task.try_into()?),
            screened_task::Task::Draft(task) => Self::Draft(sender, Box::new(task.try_into()?)),
        })
    }
}

impl TryFrom<v1::HoldMessage> for SiteCommand {
    type Error = Unreadable;

    fn try_from(wire: v1::HoldMessage) -> Result<Self, Unreadable> {
        let message = wire.message.ok_or(Unreadable::UnknownValue("message"))?;
        let session = (!message.session_id.is_empty()).then(|| session(&message.session_id)).transpose()?;
        Ok(Self::Hold { scope: scope(&wire.scope)?, session, message })
    }
}

impl TryFrom<v1::SignInUser> for SiteCommand {
    type Error = Unreadable;

    fn try_from(wire: v1::SignInUser) -> Result<Self, Unreadable> {
        if wire.is_anonymous {
            return Ok(Self::Begin(session(&wire.next_session_id)?));
        }
        at_most("name", wire.name.chars().count(), NAME_CHARS_MAX)?;
        if wire.user_id != 0 {
            return Ok(Self::Resume {
                user: wire.user_id,
                name: wire.name,
                session: session(&wire.next_session_id)?,
            });
        }
        Ok(Self::SignIn {
            scope: scope(&wire.scope)?,
            subject: wire.subject.as_ref().try_into().map_err(|_| Unreadable::UnknownValue("subject"))?,
            name: wire.name,
            session: session(&wire.session_id)?,
            next: session(&wire.next_session_id)?,
        })
    }
}

impl TryFrom<v1::RemoveMessages> for SiteCommand {
    type Error = Unreadable;

    fn try_from(wire: v1::RemoveMessages) -> Result<Self, Unreadable> {
        at_most("message_ids", wire.message_ids.len(), SITE_BATCH_MAX)?;
        let ids: Option<_> = wire.message_ids.into_iter().map(MessageId::new).collect();
        Ok(Self::RemoveMessages {
            forum: forum(wire.forum_id)?,
            ids: ids.ok_or(Unreadable::ZeroId("message_ids"))?,
            expired_before_s: wire.expired_before_s,
        })
    }
}
