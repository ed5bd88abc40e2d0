//! Commands that append a task and answer it.

use std::collections::BTreeSet;

use bytes::Bytes;
use loop_atomjump::{DEGREES_CHARS_MAX, NAME_CHARS_MAX, NAME_HOLDERS_MAX};
use loop_proto::{
    ids::{ForumEpoch, ForumId, MessageId, PeerId, TaskId},
    session::SessionKey,
    uploads::{NAMED_MAX, UploadName},
    v1,
};

use super::super::unreadable::{Unreadable, at_most, forum, peer};

/// Longest text of a receipt, bytes. A receipt echoes `msg_id`, which PHP does not bound and our shim does.
pub const RECEIPT_TEXT_BYTES_MAX: usize = 64 << 10;
/// Most hashes of a message that is said to repeat another one: of each name that may stand before it, by two sets of rules.
const REPEATS_MAX: usize = 64;

/// Appends a request that some peer must execute.
#[derive(Clone)]
pub struct AppendTask {
    /// The forum it is routed by.
    pub forum: ForumId,
    /// An encoded [`v1::ClientRequest`].
    pub request: Bytes,
    /// The session it was sent under; gets a user with its first task. `None`: none, as robots have.
    pub session: Option<SessionKey>,
    /// Whether it takes the next message id.
    pub creates_message: bool,
    /// The message it goes on with, as the request names it.
    pub named_message: Option<MessageId>,
    /// The pictures whose addresses are in what it says.
    pub uploads: BTreeSet<UploadName>,
}

impl TryFrom<v1::AppendTask> for AppendTask {
    type Error = Unreadable;

    fn try_from(wire: v1::AppendTask) -> Result<Self, Unreadable> {
        let session = match wire.session_id.as_str() {
            "" => None,
            id => Some(SessionKey::parse(id).ok_or(Unreadable::BadSessionId)?),
        };
        Ok(Self {
            forum: forum(wire.forum_id)?,
            request: wire.request,
            session,
            creates_message: wire.creates_message,
            named_message: MessageId::new(wire.named_message),
            uploads: wire.uploads.iter().take(NAMED_MAX).map(UploadName::of_wire).collect(),
        })
    }
}

/// The primary's answer to the oldest open task of a forum.
#[derive(Clone)]
pub struct AnswerTask {
    /// The task it answers.
    pub task: TaskId,
    /// The task's forum.
    pub forum: ForumId,
    /// Who executed it.
    pub peer: PeerId,
    /// The epoch it was executed under.
    pub epoch: ForumEpoch,
    /// What re-sends are told.
    pub receipt: v1::Receipt,
    /// Encoded [`v1::Facts`] of the forum; may be empty.
    pub facts: Bytes,
    /// What changed of the task's own session.
    pub session: Option<v1::SessionChange>,
    /// By what the message is known that this one is said to repeat; none: that is not looked at.
    pub repeats: Vec<u32>,
}

impl TryFrom<v1::AnswerTask> for AnswerTask {
    type Error = Unreadable;

    fn try_from(wire: v1::AnswerTask) -> Result<Self, Unreadable> {
        let receipt = wire.receipt.unwrap_or_default();
        check_answer(&receipt, wire.session.as_ref())?;
        at_most("repeats", wire.repeats.len(), REPEATS_MAX)?;
        Ok(Self {
            task: TaskId::new(wire.task_id).ok_or(Unreadable::ZeroId("task_id"))?,
            forum: forum(wire.forum_id)?,
            peer: peer(wire.peer_id)?,
            epoch: ForumEpoch(wire.epoch),
            receipt,
            facts: wire.facts,
            session: wire.session,
            repeats: wire.repeats,
        })
    }
}

/// Another version of a finished message.
#[derive(Clone)]
pub struct ReviseMessage {
    /// Its forum.
    pub forum: ForumId,
    /// Its id.
    pub id: MessageId,
    /// The new row.
    pub message: v1::MessageStored,
    /// The hash of the row that it was made of.
    pub fingerprint: u32,
    /// The pictures whose addresses are in what it says.
    pub uploads: BTreeSet<UploadName>,
    /// It no longer names other pictures than these.
    pub is_edit: bool,
    /// For a message without a fingerprint: the forum's newest record when the row was read.
    pub read_at: Option<u64>,
}

impl TryFrom<v1::ReviseMessage> for ReviseMessage {
    type Error = Unreadable;

    fn try_from(wire: v1::ReviseMessage) -> Result<Self, Unreadable> {
        let message = wire.message.unwrap_or_default();
        at_most("message", prost::Message::encoded_len(&message), loop_atomjump::ROW_BYTES_MAX)?;
        Ok(Self {
            forum: forum(message.forum_id)?,
            id: MessageId::new(message.id).ok_or(Unreadable::ZeroId("id"))?,
            message,
            fingerprint: wire.fingerprint,
            is_edit: wire.is_edit,
            read_at: Some(wire.read_at).filter(|record| *record != 0),
            uploads: wire.uploads.iter().take(NAMED_MAX).map(UploadName::of_wire).collect(),
        })
    }
}

/// A task with the answer that the hub which received it has drafted.
#[derive(Clone)]
pub struct DraftTask {
    /// The task.
    pub task: AppendTask,
    /// What the answer rests on.
    pub premises: v1::Premises,
    /// The row that changes, without what the log fills in.
    pub fact: Option<v1::fact::Kind>,
    /// The texts of a stored message, by its author's rank.
    pub texts: Vec<v1::DraftText>,
    /// What re-sends are told.
    pub receipt: v1::Receipt,
    /// What changes of the task's session.
    pub session: Option<v1::SessionChange>,
}

impl TryFrom<v1::DraftTask> for DraftTask {
    type Error = Unreadable;

    fn try_from(wire: v1::DraftTask) -> Result<Self, Unreadable> {
        let (receipt, draft) = (wire.receipt.unwrap_or_default(), wire.draft.unwrap_or_default());
        check_answer(&receipt, wire.session.as_ref())?;
        let premises = draft.premises.ok_or(Unreadable::UnknownValue("premises"))?;
        at_most("name_holders", premises.name_holders.len(), NAME_HOLDERS_MAX)?;
        for text in &draft.texts {
            let is_within = |offset: &u32| {
                let start = *offset as usize;
                text.html.get(start..start.saturating_add(premises.user_digits as usize)).is_some()
            };
            if !text.user_offsets.iter().all(is_within) {
                return Err(Unreadable::UnknownValue("user_offsets"));
            }
        }
        Ok(Self {
            task: wire.task.unwrap_or_default().try_into()?,
            premises,
            fact: draft.fact.and_then(|fact| fact.kind),
            texts: draft.texts,
            receipt,
            session: wire.session,
        })
    }
}

fn check_answer(receipt: &v1::Receipt, change: Option<&v1::SessionChange>) -> Result<(), Unreadable> {
    for text in [&receipt.sid_json, &receipt.lid].into_iter().flatten() {
        at_most("receipt", text.len(), RECEIPT_TEXT_BYTES_MAX)?;
    }
    let Some(change) = change else { return Ok(()) };
    let chars = |text: &Option<String>| text.as_ref().map_or(0, |text| text.chars().count());
    at_most("name", chars(&change.name), NAME_CHARS_MAX)?;
    at_most("latitude", chars(&change.latitude), DEGREES_CHARS_MAX)?;
    at_most("longitude", chars(&change.longitude), DEGREES_CHARS_MAX)
}
