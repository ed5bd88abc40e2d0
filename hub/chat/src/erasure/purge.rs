//! Deletes all that some users have written in a scope, their reactions, and their names in replies. At a desk, their whole
//! conversations go, because the team could neither find nor delete the rest.
//!
//! The job is an entry in the replicated state, and each step can be repeated, so any hub can begin it and any leader finish it. It reads
//! one page and proposes one small command at a time, so other forums wait for no more than that.

use std::{cmp::Reverse, collections::BTreeSet};

use loop_atomjump::{Message, traces};
use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    ids::{ForumId, ForumKey, HubTime},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Kind, Value},
};
use tokio::task::yield_now;

use super::{
    customers::{self, is_answer_to},
    inventory::Removal,
    rows::{self, DeletionError, catch_up},
    sweep::{self, PORTION},
};
use crate::{
    access::Grant,
    calls::Calls,
    windows::{CheckedRow, Walk},
};

/// Returns the job that deletes what these users have written so far.
pub(crate) fn of_users(state: &HubState, users: Vec<u32>, now: HubTime) -> v1::Purge {
    v1::Purge {
        users,
        before_message_id: u32::try_from(state.ids().message).unwrap_or(u32::MAX),
        through_record: state.newest(),
        at_s: now.seconds(),
        ..Default::default()
    }
}

/// Goes through the forums that are not `done`. One that fails does not keep the others waiting.
pub(crate) async fn run(
    calls: &Calls,
    entry: &Entry,
    done: &mut BTreeSet<ForumKey>,
) -> Result<(), DeletionError> {
    let (Value::Purge(purge), scope) = (&entry.value, entry.key.scope) else { return Ok(()) };
    rows::withdraw_posts(calls, entry).await?;
    let mut forums = match calls.log.read(|state| state.sites().site(scope).is_some()) {
        true => forums_by_activity(calls, scope).await.into_iter().map(|(_, key)| key).collect(),
        false => vec![ForumKey(scope.0)],
    };
    if purge.is_erasure {
        customers::remove_records(calls, entry.key, purge).await?;
        // At a desk, a customer has written only in their own forums.
        let is_named = |user| purge.users.contains(&user);
        forums.retain(|key| {
            calls.log.read(|state| !state.sites().is_desk(scope) || state.is_own_conversation(*key, is_named))
        });
    }
    forums.retain(|key| !done.contains(key));
    let mut result = Ok(());
    for key in forums {
        let purged = purge_forum(calls, key, purge).await;
        done.extend(purged.is_ok().then_some(key));
        result = result.and(purged);
    }
    result?;
    sweep::entries(&calls.log, Removal::Quotes(Some(scope))).await?;
    let finish =
        v1::ChangeSites { scope: scope.to_bytes(), remove: vec![entry.to_wire()], ..Default::default() };
    Ok(calls.log.propose(Body::ChangeSites(finish), PROPOSE_WITHIN).await?)
}

/// A site's forums with the time of their newest messages, the latest first.
pub(crate) async fn forums_by_activity(calls: &Calls, site: Scope) -> Vec<(u64, ForumKey)> {
    let sites = calls.log.read(|state| state.sites().clone());
    let mut forums: Vec<_> =
        sites.of_kind(site, Kind::Forum).map(|entry| (0, ForumKey(entry.key.id))).collect();
    let newest = |state: &HubState, key| {
        Some(state.known_messages(state.forum_by_key(key)?)?.messages().next_back()?.place().0)
    };
    for portion in forums.chunks_mut(PORTION) {
        calls.log.read(|state| {
            portion.iter_mut().for_each(|(at_s, key)| *at_s = newest(state, *key).unwrap_or(0))
        });
        yield_now().await;
    }
    forums.sort_by_key(|(at_s, _)| Reverse(*at_s));
    forums
}

async fn purge_forum(calls: &Calls, key: ForumKey, purge: &v1::Purge) -> Result<(), DeletionError> {
    let look = |state: &HubState| {
        let forum = state.forum(state.forum_by_key(key)?)?;
        // A message that waits for a peer is in no row yet, and neither is one in a gap.
        let is_whole = forum.gap.is_none()
            && forum.oldest_open_task().is_none_or(|task| task.get() > purge.through_record);
        Some((forum.id, is_whole))
    };
    let Some((forum, is_whole)) = calls.log.read(look) else { return Ok(()) };
    let mut left = Left { quotes: Vec::new(), revised: Ok(()) };
    let grant = Grant::of_hub(forum);
    let mut walk = Walk::down(&calls.windows, grant, (u32::MAX.into(), u32::MAX))
        .deserted(calls.placement.is_deserted(forum));
    // Rows that cannot be read must not keep the names in those that can.
    let walked = loop {
        match walk.next().await {
            Ok(Some(rows)) => purge_rows(calls, (forum, key), rows, purge, &mut left).await?,
            end => break end,
        }
    };
    // A reply is read before its original, so only now is it known which names have to go.
    catch_up(calls).await?;
    let tombstones = calls.log.read(|state| state.tombstones().clone());
    for (reply, _) in left.quotes.into_iter().filter(|(_, original)| tombstones.has_message(key, *original)) {
        if let Some(row) = calls.windows.row(grant, reply, calls.log.deadline(PROPOSE_WITHIN)).await? {
            let without_name = |row: &_| traces::without_traces(row, |_| false, |_| true);
            left.revised = left.revised.and(rows::revise(calls, forum, row, without_name).await);
        }
    }
    walked?;
    left.revised?;
    is_whole.then_some(()).ok_or(DeletionError::Incomplete(forum))
}

/// What a pass through a forum has to come back to.
struct Left {
    /// The id of each reply that stays and names somebody, with that of its original.
    quotes: Vec<(u32, u32)>,
    /// The first message that could not be revised. It must not keep the messages behind it.
    revised: Result<(), DeletionError>,
}

async fn purge_rows(
    calls: &Calls,
    (forum, key): (ForumId, ForumKey),
    all: Vec<CheckedRow>,
    purge: &v1::Purge,
    left: &mut Left,
) -> Result<(), DeletionError> {
    let robots = loop_atomjump::fake_ip(b"");
    let is_named = |user: u32| purge.users.contains(&user);
    let is_purged = |user: u32| calls.log.read(|state| state.is_purged_in(key, user, is_named));
    let is_theirs = calls.log.read(|state| state.is_own_conversation(key, is_named));
    let is_answer = |row: &CheckedRow| {
        purge.is_erasure && calls.log.read(|state| is_answer_to(state, key, row, is_named))
    };
    let (own, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|row| {
        // Imported messages may have no author either, and are no robot's.
        let author = row.author_id.filter(|user| *user != 0).or((row.author_address == robots).then_some(0));
        row.id < purge.before_message_id && (is_theirs || author.is_some_and(is_purged) || is_answer(row))
    });
    rows::remove_rows(calls, forum, own, 0).await?;
    for row in others.into_iter().map(CheckedRow::into_inner) {
        let is_named = traces::without_traces(&row, |_| false, |_| true).is_some();
        left.quotes.extend(
            Message::from_row(&row).reply_to().filter(|_| is_named).map(|original| (row.id, original)),
        );
        let revised =
            rows::revise(calls, forum, row, |row| traces::without_traces(row, is_purged, |_| false)).await;
        if left.revised.is_ok() {
            left.revised = revised;
        }
    }
    Ok(())
}
