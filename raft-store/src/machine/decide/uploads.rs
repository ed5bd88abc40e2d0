//! Uploaded pictures: whose each is, which one makes room for it, and which of them messages name.

use std::collections::{BTreeMap, BTreeSet};

use loop_proto::{
    ids::{ForumId, MessageId},
    uploads::{UploadName, Variant},
    v1::{self, outcome::Kind},
};

use super::{
    super::{
        evolve::Change,
        level,
        state::HubState,
        uploads::{BYTES_OF_ACCOUNT_MAX, BYTES_OF_VISITOR_MAX, StoreUpload, Upload, UploadStep},
    },
    decision::{Decided, Decision, check_room_for_work, known_forum, known_peer},
    session::BegunSession,
};

/// A proposal that is sent again finds its picture there: nobody else has that number.
pub(super) fn store(state: &HubState, command: StoreUpload) -> Decided {
    let StoreUpload { session, number, small, large } = command;
    for peer in small.holders.iter().chain(&large.holders) {
        known_peer(state, *peer)?;
    }
    check_room_for_work(state)?;
    let session = BegunSession::find(state, session)?;
    let user = session.record.user_id;
    let name = UploadName { user, number };
    let answer = Kind::UploadStored(v1::UploadStored { user_id: user });
    if state.uploads.get(name, Variant::Small).is_some() {
        return Ok(Decision::unchanged(answer));
    }
    let now = state.elapsed_time();
    let going: BTreeSet<UploadName> = if state.level >= level::PICTURES_OF_MESSAGES {
        let is_visitor = session.record.email.is_empty();
        let bytes_max = if is_visitor { BYTES_OF_VISITOR_MAX } else { BYTES_OF_ACCOUNT_MAX };
        state.uploads.evicted_by_bytes(user, small.size + large.size, bytes_max, now)
    } else {
        state.uploads.evicted_by_count(user, now).into_iter().collect()
    };
    let upload = Upload { small, large, stored_at: now, forums: BTreeSet::new(), messages: BTreeMap::new() };
    let steps = going.into_iter().map(UploadStep::Removed).chain([UploadStep::Stored(name, upload)]);
    let changes = session.changes(state).into_iter().chain(steps.map(Change::UploadStepped));
    Ok(Decision { answer, changes: changes.collect() })
}

/// The pictures that a message names from the moment it is in the log: so they go with it, whenever it is deleted.
pub(super) fn named_by(
    state: &HubState,
    message: MessageId,
    forum: ForumId,
    names: &BTreeSet<UploadName>,
) -> Vec<Change> {
    if state.level < level::PICTURES_OF_MESSAGES {
        return Vec::new();
    }
    let steps = names.iter().filter_map(|name| state.uploads.named_by(*name, message, forum));
    steps.map(Change::UploadStepped).collect()
}

pub(super) fn keep(state: &HubState, forum: ForumId, names: BTreeSet<UploadName>) -> Decided {
    let forum = known_forum(state, forum)?.id;
    let named = names.into_iter().filter(|name| state.uploads.can_be_named(*name, forum));
    let changes = named.map(|name| Change::UploadStepped(UploadStep::Named(name, forum))).collect();
    Ok(Decision::done(changes))
}
