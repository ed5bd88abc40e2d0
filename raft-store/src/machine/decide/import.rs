//! What was on an AtomJump server and becomes part of the group: numbers for its rows, and the rows.

use std::{ops::RangeInclusive, sync::Arc};

use loop_atomjump::new_rows;
use loop_proto::{
    import_file::ROWS_BYTES_MAX,
    v1::{self, RejectionCode, fact::Kind as FactKind},
};

use super::{
    super::{
        bounds::Bounds,
        command::{SetIdsApart, StoreRows, StoreSessions},
        evolve::Change,
        forum::{Access, Forum},
        level,
        open_messages::Step,
        record::{FactsBody, Record, RecordBody},
        sessions::{self, Session},
        state::HubState,
    },
    aside::check_room_aside,
    decision::{Decided, Decision, exhausted, full, known_forum, next_record, rejection},
};

const _: () = assert!(ROWS_BYTES_MAX as u64 <= Bounds::STANDARD.facts_bytes_max);

pub(super) fn set_ids_apart(state: &HubState, ids: SetIdsApart) -> Decided {
    let message = next_after(ids.messages, state.next_message, state.bounds.message_id_max)?;
    let user = next_after(ids.users, state.next_user, state.bounds.user_id_max)?;
    Ok(Decision::done(vec![Change::IdsSetApart { message, user }]))
}

/// What is given out next once these are taken out. They may take half of all that is left, however high a dump counts: nobody could write
/// any more where there is none.
fn next_after(ids: Option<RangeInclusive<u32>>, next: u64, max: u32) -> Result<u64, v1::Rejection> {
    let Some(ids) = ids else { return Ok(next) };
    let (first, last) = (u64::from(*ids.start()), u64::from(*ids.end()));
    if first < next {
        return Err(rejection(RejectionCode::BadBound, first, next));
    }
    if last - next > u64::from(max).saturating_sub(next) / 2 {
        return Err(exhausted());
    }
    Ok(last + 1)
}

/// The same rows once more change nothing, but for how many messages the forum ever had.
pub(super) fn store_rows(state: &HubState, command: StoreRows) -> Decided {
    let StoreRows { forum, mut rows, newest_record } = command;
    let forum = forum.map(|id| known_forum(state, id)).transpose()?;
    check_log(state)?;
    if let Some(forum) = forum {
        check_room_aside(state, forum.id)?;
        // A piece that is sent again must not undo a deletion since.
        rows.retain(|row| !matches!(row, FactKind::MessageStored(row) if state.tombstones.has_message(forum.key, row.id)));
        // What has changed since would be as it was before.
        if newest_record != 0 && is_changed_since(state, forum, newest_record) {
            return Err(rejection(RejectionCode::NotCaughtUp, newest_record, forum.newest_record));
        }
    }
    if !rows.iter().all(|row| is_given_out(state, row)) {
        return Err(rejection(RejectionCode::Malformed, 0, 0));
    }
    let is_restricted = rows.iter().any(|row| {
        matches!(row, FactKind::ForumStored(row) if row.access() == v1::ForumAccess::PublicAdminWriteOnly)
    });
    let read_only = rows.iter().rev().find_map(|row| match row {
        FactKind::ForumStored(row) if state.level >= level::RELEASE_2_0 => Some(new_rows::is_read_only(row)),
        _ => None,
    });
    let epoch = forum.map(|forum| forum.epoch).unwrap_or_default();
    let facts = v1::Facts { facts: rows.into_iter().map(|row| v1::Fact { kind: Some(row) }).collect() };
    let body = FactsBody::with(epoch, &facts);
    let step = |fact| Step::of(fact, forum?.id, state.elapsed_time());
    let stored: Vec<Step> = facts.facts.iter().filter_map(step).collect();
    let (held, most) = (body.facts.len() as u64, state.bounds.facts_bytes_max);
    if held > most {
        return Err(rejection(RejectionCode::Malformed, held, most));
    }
    // Who has begun to write there meanwhile decides nothing about what others have written.
    let access = |forum: &Forum| Access {
        owner: forum.access.owner.filter(|_| stored.is_empty()),
        claim: if stored.is_empty() { forum.access.claim } else { forum.access.claim.after_write(None) },
        is_writable: forum.access.is_writable && !is_restricted,
        read_only: read_only
            .filter(|_| is_restricted || !forum.access.is_writable)
            .or(forum.access.read_only),
        ..forum.access.clone()
    };
    let changed = forum.map(|forum| (forum, access(forum))).filter(|(forum, access)| forum.access != *access);
    let changed = changed.map(|(forum, access)| Change::AccessSet { forum: forum.id, access });
    let forum = forum.map(|forum| forum.id);
    let record = Record::new(next_record(state, 0)?, state.now, forum, RecordBody::Facts(body));
    let step = |step| Some(Change::MessageStepped { forum: forum?, step });
    let steps = stored.into_iter().filter_map(step);
    let appended = Change::FactsAppended { record, facts: facts.facts, proposal: None, name: 0 };
    Ok(Decision::done(std::iter::once(appended).chain(steps).chain(changed).collect()))
}

/// A session that exists stays as it is, so a repeated command changes nothing.
pub(super) fn store_sessions(state: &HubState, StoreSessions(mut new): StoreSessions) -> Decided {
    new.retain(|id, _| state.sessions.get(id).is_none());
    if !new.values().all(|given| (1..state.next_user).contains(&u64::from(given.user_id))) {
        return Err(rejection(RejectionCode::Malformed, 0, 0));
    }
    // Above the bound, each new session would evict an older one.
    if (state.sessions.len() + new.len()) as u64 > state.bounds.sessions_max {
        return Err(full(state.bounds.sessions_max));
    }
    let stored = new.into_iter().map(|(id, given)| {
        let v1::SessionRecord { user_id, name, latitude, longitude, .. } = given;
        let begun = Arc::unwrap_or_clone(sessions::new(&id, user_id, state.newest(), state.now));
        let record = Arc::new(v1::SessionRecord { name, latitude, longitude, ..begun });
        Change::SessionStored(id, Session { record, stored_at: state.session_time() })
    });
    Ok(Decision::done(stored.collect()))
}

/// Whether the hubs have changed rows of a forum after this record, or the log does not show that any more. Answers do not count: peers
/// never change the forum's own row, and who closes a forum because it is flooded would never be fast enough.
pub(super) fn is_changed_since(state: &HubState, forum: &Forum, record: u64) -> bool {
    let is_by_hubs = |later: &Record| later.facts().is_some_and(|facts| facts.task.is_none());
    let mut later = state.records_after(record);
    forum.newest_record > record
        && (state.trimmed_through() > record
            || later.any(|later| later.forum == Some(forum.id) && is_by_hubs(later)))
}

/// What people write goes first: rows of old wait while the log is above its budget, which it is while copies do not keep up.
pub(super) fn check_log(state: &HubState) -> Result<(), v1::Rejection> {
    let (records, bytes) = (state.bounds.records_max, state.bounds.records_bytes_max);
    if state.tasks.log_len() as u64 > records {
        return Err(full(records));
    }
    if state.tasks.log_bytes() > bytes { Err(full(bytes)) } else { Ok(()) }
}

/// Whether it has and names no number that will be somebody else's.
fn is_given_out(state: &HubState, row: &FactKind) -> bool {
    let users = |ids: &[Option<u32>]| ids.iter().flatten().all(|id| u64::from(*id) < state.next_user);
    match row {
        FactKind::MessageStored(row) => {
            u64::from(row.id) < state.next_message && users(&[row.author_id, row.whisper_to_id])
        }
        FactKind::SubscriptionStored(row) => users(&[Some(row.user_id)]),
        FactKind::ForumStored(row) => users(&[row.group_user_id]),
        FactKind::UserStored(row) => users(&[Some(row.id)]),
        FactKind::MessageRemoved(_) | FactKind::MessageHidden(_) | FactKind::ForumChanged(_) => false,
    }
}
