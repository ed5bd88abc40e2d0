//! A window as the rows of a draft, and the names used below it, which only drafts need.

use std::sync::{Arc, atomic::Ordering};

use loop_atomjump::{DraftRows, Fallback, NameQuery};
use loop_hub_fleet::mesh::rows::Holders;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, MessageStatus, rows_request::Kind},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::time::{Instant, timeout_at};

use super::{LOADED_WITHIN, Need, Windows, check, slot::in_background};

impl Windows {
    /// The newest record that all windows have. Whatever a draft reads after this call is at least as new.
    pub fn applied_through(&self) -> u64 {
        self.cache.applied_through.load(Ordering::Acquire)
    }

    /// Drafts from the forum's window as it is in memory. `as_of` is an earlier [`Self::applied_through`]. `draft` is told
    /// whether a peer has sent the window.
    pub fn draft<T>(
        &self,
        forum: ForumId,
        as_of: u64,
        draft: impl FnOnce(&DraftRows<'_>, bool) -> Result<T, Fallback>,
    ) -> Result<T, Fallback> {
        let slot = self.cache.table.lock().touch(forum, Instant::now()).ok_or(Fallback::NoWindow)?;
        let drafted = slot.read_with_origins(|window, sent| {
            let message = |id| match window.message(id, false) {
                Some(Some(row)) if !sent.contains_key(&id) => Ok(Some(row)),
                // Fingerprints vouch for a row's author, but not for the place where an unfinished message was begun.
                Some(Some(row))
                    if row.message.status() != MessageStatus::Typing
                        && !slot.is_doubtful.load(Ordering::Relaxed) =>
                {
                    Ok(Some(row))
                }
                // Replicas send no hidden rows, so only a window that came with the log knows what does not exist.
                Some(None) if slot.is_from_log() => Ok(None),
                _ => Err(Fallback::NoRow),
            };
            let is_from_peer = slot.sent_by.lock().is_some();
            draft(&DraftRows { window, as_of, message: &message }, is_from_peer)
        });
        drafted.unwrap_or(Err(Fallback::NoWindow))
    }

    /// Loads the forum's window. That goes on after the deadline, for the next writer.
    pub async fn prepare_drafts(self: &Arc<Self>, forum: ForumId, deadline: Instant) {
        self.prepare_for(forum, &Need::default(), deadline).await;
    }

    /// Whether the holders of this name are in memory, or a peer is there that can be asked for them.
    pub(crate) fn can_find_name(&self, forum: ForumId, name: &str) -> bool {
        let slot = self.cache.table.lock().get(forum);
        let serving =
            |state: &HubState| state.forum(forum).into_iter().flat_map(Forum::serving).collect::<Vec<_>>();
        slot.is_some_and(|slot| slot.read(|window| window.knows_name(name)) == Some(true))
            || !self.indexed(self.cache.state.read(serving)).is_empty()
    }

    /// Loads the older holders of one name into a window that is there. It goes on after the deadline, for the next write.
    pub(crate) async fn load_name(self: &Arc<Self>, forum: ForumId, name: &str, deadline: Instant) {
        let Some(slot) = self.cache.table.lock().get(forum) else { return };
        let Some(query) = slot.change_names(|window| window.begin_name(name)).flatten() else { return };
        let Ok(Ok(place)) = timeout_at(deadline, self.loads.clone().acquire_owned()).await else { return };
        let windows = self.clone();
        let load = async move {
            let _place = place;
            let holders = windows.ask_for_name(forum, &query).await?;
            slot.change_names(|window| window.take_name(&query, &holders));
            windows.cache.resize(forum, &slot, slot.bytes());
            Ok(())
        };
        // Without them, a peer executes the write.
        let _ = timeout_at(deadline, in_background(load)).await;
    }

    async fn ask_for_name(
        &self,
        forum: ForumId,
        query: &NameQuery,
    ) -> Result<Vec<v1::NameHolder>, CallError> {
        let before = Some(v1::MessagePosition { shouted_at_s: query.before.0, id: query.before.1 });
        let name = Some(query.name.clone());
        let asked = v1::OlderNames { forum_id: forum.get(), before, name, ..Default::default() };
        let (request, holders) =
            self.cache.state.read(|state| names_request(state, forum, asked)).ok_or(CallError::NoPeer)?;
        let take = |reply: v1::RowsReply| match reply.as_of < request.fence {
            true => Err("names from before the fence"),
            false => check::names(&reply.names).map(|()| reply.names),
        };
        Ok(self.rows.ask(&request, holders, Instant::now() + LOADED_WITHIN, take).await?.1)
    }
}

fn names_request(
    state: &HubState,
    forum: ForumId,
    asked: v1::OlderNames,
) -> Option<(v1::RowsRequest, Holders)> {
    let forum = state.forum(forum).filter(|_| state.is_drafting())?;
    let kind = Some(Kind::Names(asked));
    let holders = forum.serving().filter(|peer| state.suspended_ms(*peer) == 0).collect();
    Some((v1::RowsRequest { id: 0, fence: forum.newest_record, kind }, Holders::Of(holders)))
}
