//! Reads one peer's copy of a forum page by page, and compares it with the fingerprints of the forum's messages.

use std::{collections::BTreeMap, time::Duration};

use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1,
};
use loop_raft_store::machine::{Fingerprint, HubState, KnownMessages};
use tokio::time::Instant;

use super::context::LeaderContext;

/// How long a page of rows may take.
pub(super) const PAGE_WITHIN: Duration = Duration::from_secs(10);
/// How much longer a peer is waited for in all with each row that it sends: a full page earns the time of the next one.
const PER_ROW: Duration = Duration::from_millis(20);

/// A peer's next messages above an id, and up to which id these are all that it has. `patience` is how long that peer is still waited for.
pub(super) async fn read_page(
    cx: &LeaderContext,
    (forum, peer): (ForumId, PeerId),
    after: u32,
    patience: &mut Duration,
) -> Result<(Vec<v1::MessageStored>, u32), CallError> {
    let asked_at = Instant::now();
    let deadline = asked_at + PAGE_WITHIN.min(*patience);
    let (rows, is_last) = cx.windows.unverified_above(peer, forum, after, deadline).await?;
    *patience = patience.saturating_sub(asked_at.elapsed()) + PER_ROW * rows.len() as u32;
    let last = rows.last().filter(|_| !is_last).map_or(u32::MAX, |row| row.id);
    Ok((rows, last))
}

/// How many messages a copy lacks, has in another version, or shows although they were deleted. `None`: it could not be read.
pub(super) async fn count_errors(cx: &LeaderContext, forum: ForumId, peer: PeerId) -> Option<usize> {
    let known = |state: &HubState| state.known_messages(forum);
    let (mut after, mut read, mut errors, mut patience) = (0, 0, 0, PAGE_WITHIN);
    while after < u32::MAX {
        let Some(before) = cx.log.read(known) else { break };
        let (rows, last) = read_page(cx, (forum, peer), after, &mut patience).await.ok()?;
        // The rows may hold what this hub has not applied yet.
        cx.log.fresh(Instant::now() + PAGE_WITHIN).await.ok()?;
        let messages_max = |state: &HubState| {
            state.forum(forum).map(|forum| forum.tasks_appended + forum.occupancy.finished_ever)
        };
        let (now, messages_max) = cx.log.read(|state| known(state).zip(messages_max(state)))?;
        read += rows.len() as u64;
        if read > messages_max {
            return None;
        }
        let Difference { missing, deleted } = difference([&before, &now], &rows, (after, last));
        errors += missing.len() + deleted.len();
        after = last;
    }
    Some(errors)
}

/// Messages by id, with what they must be.
pub(super) type Missing = BTreeMap<u32, Fingerprint>;

/// How a page of a serving copy differs from what was written.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Difference {
    /// It lacks these, or has an earlier version.
    pub missing: Missing,
    /// It still shows these.
    pub deleted: Vec<u32>,
}

/// Compares the messages above id `after` and up to `last` with what was known before and after they were read. One that has changed
/// meanwhile is left out: the log brings it to every copy.
pub(super) fn difference(
    known: [&KnownMessages; 2],
    rows: &[v1::MessageStored],
    (after, last): (u32, u32),
) -> Difference {
    let in_range =
        |known: &KnownMessages| known.with_ids(after + 1..=last).map(|one| (one.id, *one)).collect();
    let [before, mut missing]: [Missing; 2] = known.map(in_range);
    let is_gone = |id: &u32| known[1].is_complete() && !missing.contains_key(id) && !before.contains_key(id);
    let deleted = rows.iter().map(|row| row.id).filter(is_gone).collect();
    missing.retain(|id, now| before.get(id) == Some(now));
    for row in rows {
        if missing.get(&row.id) == Some(&known[1].fingerprint(row)) {
            missing.remove(&row.id);
        }
    }
    Difference { missing, deleted }
}
