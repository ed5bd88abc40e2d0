//! Turns the answer of a peer that knows only earlier text rules into the one that its task asks for.

use loop_atomjump::Repetition;
use loop_proto::v1::{self, fact::Kind};
use loop_raft_store::machine::{Record, completed};
use prost::Message;

use super::context::PeersContext;
use crate::mesh::connection::PeerConnection;

/// What becomes of an answer that has passed the checks.
pub(super) enum Completion {
    /// It is proposed as it is.
    Unchanged,
    /// These facts and this receipt are proposed in its place.
    Replaced(bytes::Bytes, v1::Receipt),
    /// It hides a message, and which one that repeats is known only when the tasks before it are answered.
    TooEarly,
}

/// Looks at the facts of an answer to this task.
pub(super) fn complete(
    cx: &PeersContext,
    connection: &PeerConnection,
    open: &Record,
    facts: &[v1::Fact],
    receipt: &v1::Receipt,
) -> Completion {
    let ([v1::Fact { kind: Some(fact) }], Some(task), Some(forum)) = (facts, open.task(), open.forum) else {
        return Completion::Unchanged;
    };
    // The checks let a reply pass without its annotation, so every stored message is looked at.
    if connection.capabilities.contains(&v1::Capability::CompleteText)
        && !matches!(fact, Kind::MessageStored(_))
    {
        return Completion::Unchanged;
    }
    let (group, oldest) = cx.log.read(|state| {
        state.forum(forum).map_or((None, None), |forum| (forum.group_user(), forum.oldest_open_task()))
    });
    let was_said = |message: &v1::MessageStored| cx.log.read(|state| state.was_said(forum, open.at, message));
    let is_hidden = matches!(fact, Kind::MessageHidden(_));
    if is_hidden && cx.config.plugin_peers.contains(&connection.peer) && !connection.hides_nothing {
        return Completion::Unchanged;
    }
    let is_early = is_hidden && oldest != Some(open.id);
    let is_certain = connection.hides_nothing || is_early;
    match completed(open, task, fact, Repetition { is_certain, group, was_said }) {
        Some(_) if is_early => Completion::TooEarly,
        Some((message, sid_json)) => {
            let facts = v1::Facts { facts: vec![v1::Fact { kind: Some(Kind::MessageStored(message)) }] };
            Completion::Replaced(facts.encode_to_vec().into(), v1::Receipt { sid_json, ..receipt.clone() })
        }
        None => Completion::Unchanged,
    }
}
