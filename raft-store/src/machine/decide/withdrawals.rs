//! Withdraws the posts that wait for a peer when their author is erased, or their messages are deleted.
//!
//! The hubs answer each such task themselves, with no rows. Peers know that kind of answer from drafted writes.

use std::{collections::BTreeMap, sync::Arc};

use loop_proto::{
    ids::{RequestId, TaskId},
    v1,
};

use super::{
    super::{
        bounds::RECORDS_PER_COMMAND_MAX,
        deletions::WITHDRAWN,
        erasure::ErasureChange,
        evolve::Change,
        forum::Forum,
        level,
        record::{FactsBody, Record, RecordBody},
        sites::Entry,
        state::HubState,
        tombstones::Tombstone,
    },
    answers::message_steps,
    decision::next_record,
    replica_set::ReplicaSetChange,
};

/// Each post takes up to two records, and the command's upkeep needs a few more. A job is stored again for the rest.
const POSTS_MAX: usize = RECORDS_PER_COMMAND_MAX as usize / 2 - 8;

/// The changes that withdraw the waiting posts of the jobs among these entries. It fails if the log is full.
pub(super) fn withdraw(
    state: &HubState,
    proposal: RequestId,
    stored: &[Arc<Entry>],
) -> Result<Vec<Change>, v1::Rejection> {
    if state.level < level::RELEASE_0_4 {
        return Ok(Vec::new());
    }
    let posts = stored.iter().flat_map(|job| state.waiting_posts(job)).take(POSTS_MAX);
    let posts: BTreeMap<TaskId, &Arc<Record>> = posts.map(|post| (post.id, post)).collect();

    let mut changes = Vec::new();
    let mut forums = BTreeMap::new();
    let mut appended = 0;
    for post in posts.into_values() {
        let Some(forum) = post.forum.and_then(|id| state.forum(id)) else { continue };
        changes.extend(answer(state, forum, post, next_record(state, appended)?, proposal));
        forums.insert(forum.id, forum);
        appended += 1;
    }

    // A primary may have executed later tasks on top of a withdrawn one. A new epoch voids those answers.
    for forum in forums.into_values() {
        let mut next = ReplicaSetChange::of(state, forum);
        next.lead(forum.primary)?;
        changes.extend(next.recorded(next_record(state, appended)?).1);
        appended += 1;
    }
    Ok(changes)
}

/// Closes a post's task with the record `id`.
fn answer(state: &HubState, forum: &Forum, post: &Record, id: TaskId, proposal: RequestId) -> Vec<Change> {
    // Pages take this `sid` as final. Without a receipt, a retry would post the message as a new guest.
    let receipt = v1::Receipt { status: WITHDRAWN, sid_json: Some("false".to_owned()), lid: None };
    let body = FactsBody {
        task: Some(post.id),
        receipt: Some(Arc::new(receipt)),
        ..FactsBody::with(forum.epoch, &v1::Facts::default())
    };
    let record = Record::new(id, state.now, Some(forum.id), RecordBody::Facts(body));
    let mut changes =
        vec![Change::FactsAppended { record, facts: Vec::new(), proposal: Some(proposal), name: 0 }];

    // The message's images are released, and its tombstone cancels the notifications about it.
    if let Some(message) = post.task().and_then(|task| task.message_id) {
        changes.extend(message_steps(state, forum.id, Some(message), &[]));
        changes.push(Change::Erasure(ErasureChange::Tombstone(Tombstone::Message(forum.key, message.get()))));
    }
    changes
}
