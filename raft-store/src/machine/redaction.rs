//! Takes what was deleted out of the retained records, and so out of snapshots.
//!
//! Facts are whole rows, and the last version counts. So a peer that has passed a scrub's position has the same rows whether it got the
//! records before their redaction or after it. The leader plans on a copy of the state; the log rewrites a few records at a time.

use std::{collections::BTreeSet, sync::Arc};

use loop_proto::{
    ids::{ForumId, TaskId},
    v1::{self, fact::Kind},
};
use prost::Message;

use super::{
    record::{FactsBody, Record, RecordBody, TaskBody},
    state::HubState,
};

/// Most records that one command rewrites.
pub const REDACTIONS_MAX: usize = 256;

/// Rows of which a later version is known: the forum, or 0 for the directory, and the message or user.
type Superseded = BTreeSet<(u32, u32)>;

/// What has to be rewritten of the records up to `through`. Takes as long as reading them all.
pub fn plan(state: &HubState, through: u64) -> Vec<v1::Redaction> {
    let trimmed = state.trimmed_through();
    let logged = (trimmed + 1..=through).rev().filter_map(|id| state.record(TaskId::new(id)?));
    let aside = state.aside.after(0).flat_map(|(_, kept)| kept.records().iter().rev());
    let mut later = Superseded::new();
    let redaction = |record: &Arc<Record>| {
        let forum_id = record.forum.map_or(0, ForumId::get);
        let mut facts = facts_of(record);
        let superseded =
            facts.iter().filter_map(stored).filter(|id| later.contains(&(forum_id, *id))).collect();
        let is_due =
            retain_latest(state, record, &mut facts, &mut later) || redacted_task(state, record).is_some();
        is_due.then_some(v1::Redaction { record_id: record.id.get(), forum_id, superseded })
    };
    logged
        .chain(aside.filter(|record| record.id.get() <= trimmed.min(through)))
        .filter_map(redaction)
        .collect()
}

/// The sessions that are over, and still have their account's address.
pub fn ended_sessions(state: &HubState) -> Vec<String> {
    let ended = state.sessions.iter().filter(|session| !state.is_live(&session.record));
    ended.map(|session| session.record.id.clone()).collect()
}

/// The record as it is after a redaction; `None`: it is gone, or stays as it is.
pub(super) fn redact(state: &HubState, redaction: &v1::Redaction) -> Option<Arc<Record>> {
    let id = TaskId::new(redaction.record_id)?;
    let aside = || state.aside.get(ForumId::new(redaction.forum_id)?)?.record(id);
    let record = state.record(id).or_else(aside)?;
    let body = match &record.body {
        RecordBody::Facts(body) => {
            // Each row keeps its form, plain or encrypted, because other replicas have stored it so.
            let mut facts = v1::Facts::decode(record.facts_for_peers()?).ok()?.facts;
            let mut later = redaction.superseded.iter().map(|id| (redaction.forum_id, *id)).collect();
            retain_latest(state, record, &mut facts, &mut later).then_some(())?;
            RecordBody::Facts(FactsBody { facts: v1::Facts { facts }.encode_to_vec().into(), ..body.clone() })
        }
        _ => RecordBody::Task(redacted_task(state, record)?),
    };
    Some(Record::new(id, record.at, record.forum, body).with_plain_body(state.message_key()))
}

/// A task that nobody executes any more, without what its sender has said.
fn redacted_task(state: &HubState, record: &Record) -> Option<TaskBody> {
    let task =
        record.task().filter(|task| !task.request.is_empty() && state.open_task(record.id).is_none())?;
    let anonymous = |session: &Arc<v1::SessionRecord>| {
        let (name, latitude, longitude) = Default::default();
        Arc::new(v1::SessionRecord { name, latitude, longitude, ..v1::SessionRecord::clone(session) })
    };
    Some(TaskBody {
        request: Default::default(),
        session: task.session.as_ref().map(anonymous),
        ..task.clone()
    })
}

fn facts_of(record: &Record) -> Vec<v1::Fact> {
    record.facts().and_then(|body| v1::Facts::decode(body.facts.clone()).ok()).unwrap_or_default().facts
}

fn stored(fact: &v1::Fact) -> Option<u32> {
    match fact.kind.as_ref()? {
        Kind::MessageStored(row) => Some(row.id),
        Kind::UserStored(row) => Some(row.id),
        _ => None,
    }
}

/// Drops the rows that are superseded or of a closed forum, and adds the others to `later`. Returns whether any was dropped.
fn retain_latest(
    state: &HubState,
    record: &Record,
    facts: &mut Vec<v1::Fact>,
    later: &mut Superseded,
) -> bool {
    let (forum, count) = (record.forum.map_or(0, ForumId::get), facts.len());
    let is_closed = record.forum.is_some_and(|forum| state.forum(forum).is_none());
    facts.reverse();
    facts.retain(|fact| {
        if let Some(Kind::MessageRemoved(row)) = &fact.kind {
            later.insert((forum, row.id));
        }
        !is_closed && stored(fact).is_none_or(|id| later.insert((forum, id)))
    });
    facts.reverse();
    facts.len() < count
}
