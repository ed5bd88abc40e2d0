//! Edits and reactions: replaces a message if its fingerprint is that of the row which the hub has read.
//!
//! One comparison rules out both a concurrent change and a row from a lying peer. Replicas of every release store such facts.
//! For a message without a fingerprint, the hub has compared the forum's copies instead.

use loop_proto::v1::{self, MessageStatus, RejectionCode, fact::Kind};

use super::{
    super::{
        command::ReviseMessage,
        evolve::Change,
        record::{FactsBody, Record, RecordBody},
        state::HubState,
        uploads::UploadStep,
    },
    aside::check_room_aside,
    decision::{Decided, Decision, check_room_for_work, full, known_forum, next_record, rejection},
    import::is_changed_since,
    uploads,
};

/// Stands for the hash of the author's name. A revision changes nobody's rank among the holders of a name, so it must match none.
const NO_NAME: u64 = u64::MAX;

pub(super) fn revise_message(state: &HubState, command: ReviseMessage) -> Decided {
    let ReviseMessage { forum, id, message, fingerprint, uploads, is_edit, read_at } = command;
    let forum = known_forum(state, forum)?;
    if !message.active || message.status() != MessageStatus::Final {
        return Err(rejection(RejectionCode::Malformed, 0, 0));
    }
    check_room_for_work(state)?;
    check_room_aside(state, forum.id)?;
    let known = state.known_messages(forum.id);
    let before = known.as_ref().and_then(|known| known.with_ids(id.get()..=id.get()).next());
    // Only a message from a time that the log was set back from may get another date.
    let is_dated = |at_s: u64| {
        at_s == message.shouted_at_s || state.corrected_date(id.get(), at_s) == Some(message.shouted_at_s)
    };
    let is_current = match read_at {
        None => before.is_some_and(|before| before.hash == fingerprint && is_dated(before.place().0)),
        Some(record) => {
            before.is_none()
                && !known.as_ref().is_some_and(|known| known.reaches((message.shouted_at_s, id.get())))
                && !state.tombstones.covers(forum.key, id.get(), message.shouted_at_s)
                && !is_changed_since(state, forum, record)
        }
    };
    if !is_current {
        return Err(rejection(RejectionCode::NotCaughtUp, 0, forum.newest_record));
    }
    if is_edit && state.lacks_room_for_edit(forum.id, &message) {
        return Err(full(state.bounds.fingerprints_max));
    }
    let facts = v1::Facts { facts: vec![v1::Fact { kind: Some(Kind::MessageStored(message)) }] };
    let body = RecordBody::Facts(FactsBody::with(forum.epoch, &facts));
    let record = Record::new(next_record(state, 0)?, state.now, Some(forum.id), body);
    let mut changes =
        vec![Change::FactsAppended { record, facts: facts.facts, proposal: None, name: NO_NAME }];
    changes.extend(uploads::named_by(state, id, forum.id, &uploads));
    let removed = state.uploads.of_message(id).filter(|name| is_edit && !uploads.contains(name));
    changes.extend(removed.map(|name| Change::UploadStepped(UploadStep::Unnamed(name, id))));
    Ok(Decision::done(changes))
}
