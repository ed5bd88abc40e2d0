//! Deletes all that some users have written in a scope.
//!
//! The job is an entry in the replicated state, and each step can be repeated, so any hub can begin it and any leader finish it. It reads
//! one page and proposes one small command at a time, so other forums wait for no more than that.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr},
};

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Kind, Value},
};
use tokio::{task::yield_now, time::Instant};

use super::walk::{PAGE_WITHIN, in_window};
use crate::calls::Calls;

const REMOVALS_AT_ONCE: usize = 100;
/// Forums that are looked up while the state is locked.
pub(super) const PORTION: usize = 1024;
/// Purges take their turns for pages like one more client.
pub(super) const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// Goes through the forums that are not `done`. Returns whether the purge is finished.
pub(super) async fn run(calls: &Calls, entry: &Entry, done: &mut BTreeSet<ForumKey>) -> bool {
    let (Value::Purge(purge), scope) = (&entry.value, entry.key.scope) else { return true };
    let forums = match calls.log.read(|state| state.sites().site(scope).is_some()) {
        true => forums_by_activity(calls, scope).await.into_iter().map(|(_, key)| key).collect(),
        false => vec![ForumKey(scope.0)],
    };
    for key in &forums {
        if !done.contains(key) && purge_forum(calls, *key, purge).await.is_some() {
            done.insert(*key);
        }
    }
    let finish =
        v1::ChangeSites { scope: scope.to_bytes(), remove: vec![entry.to_wire()], ..Default::default() };
    forums.iter().all(|key| done.contains(key))
        && calls.log.propose(Body::ChangeSites(finish), PROPOSE_WITHIN).await.is_ok()
}

/// A site's forums with the time of their newest messages, the latest first.
pub(super) async fn forums_by_activity(calls: &Calls, site: Scope) -> Vec<(u64, ForumKey)> {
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

/// `None`: some messages may be left.
async fn purge_forum(calls: &Calls, key: ForumKey, purge: &v1::Purge) -> Option<()> {
    let look = |state: &HubState| {
        let forum = state.forum(state.forum_by_key(key)?)?;
        // A message that waits for a peer is in no row yet, and neither is one in a gap.
        let is_whole = forum.gap.is_none()
            && forum.oldest_open_task().is_none_or(|task| task.get() > purge.through_record);
        Some((forum.id, is_whole))
    };
    let Some((forum, is_whole)) = calls.log.read(look) else { return Some(()) };
    let robots = loop_atomjump::fake_ip(b"");
    let is_purged = |row: &&v1::MessageStored| {
        // Imported messages may have no author either, and are no robot's.
        let author = row.author_id.filter(|user| *user != 0).or((row.author_address == robots).then_some(0));
        row.id < purge.before_message_id && author.is_some_and(|user| purge.users.contains(&user))
    };
    if calls.placement.is_deserted(forum) {
        let (rows, has_all) = in_window(calls, forum, Instant::now() + PAGE_WITHIN).await.ok()?;
        remove(calls, forum, rows.iter().filter(is_purged).map(|row| row.id).collect()).await?;
        return (has_all && is_whole).then_some(());
    }
    let mut below = (u64::from(u32::MAX), u32::MAX);
    loop {
        let page =
            calls.windows.messages_below(CLIENT, forum, below, Instant::now() + PAGE_WITHIN).await.ok()?;
        remove(calls, forum, page.messages.iter().filter(is_purged).map(|row| row.id).collect()).await?;
        match page.messages.last().filter(|_| !page.is_complete) {
            Some(last) => below = (last.shouted_at_s, last.id),
            None => return is_whole.then_some(()),
        }
    }
}

pub(super) async fn remove(calls: &Calls, forum: ForumId, ids: Vec<u32>) -> Option<()> {
    remove_expired(calls, forum, ids, 0).await
}

/// `expired_before_s`: as in `RemoveMessages`.
pub(super) async fn remove_expired(
    calls: &Calls,
    forum: ForumId,
    ids: Vec<u32>,
    expired_before_s: u64,
) -> Option<()> {
    for ids in ids.chunks(REMOVALS_AT_ONCE) {
        let removal =
            v1::RemoveMessages { forum_id: forum.get(), message_ids: ids.to_vec(), expired_before_s };
        calls.log.propose(Body::RemoveMessages(removal), PROPOSE_WITHIN).await.ok()?;
    }
    Some(())
}
