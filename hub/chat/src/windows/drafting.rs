//! A window as the rows of a draft, and the names used below it, which only drafts need.

use std::sync::{Arc, atomic::Ordering};

use loop_atomjump::{DraftRows, Fallback, ForumWindow};
use loop_hub_fleet::mesh::rows::Holders;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, MessageStatus, rows_request::Kind},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::time::{Instant, timeout_at};

use super::{
    LOADED_WITHIN, Windows, check,
    slot::{Installed, Loading, SharedSlot, in_background},
    view::Position,
};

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

    /// Marks the forum's window as in use until the result is dropped, so that other windows are evicted first.
    pub(crate) fn pin(&self, forum: ForumId) -> impl Send + use<> {
        self.cache.enter(forum)
    }

    /// Returns whether another copy lets a user write, if the window is an untrusted peer's.
    pub(crate) async fn second_copy_lets_write(&self, forum: ForumId, user: Option<u32>) -> bool {
        let slot = self.cache.table.lock().get(forum);
        let sender = slot.and_then(|slot| *slot.sent_by.lock());
        let volunteer = sender.filter(|peer| !self.cache.state.read(|state| state.is_trusted(*peer)));
        let Some((opinions, volunteer)) = self.opinions.as_ref().zip(volunteer) else { return false };
        opinions.lets_write(forum, user, volunteer).await.is_some()
    }

    /// The load of all older names that is under way, or a new one. `None`: the window has them, or loads them singly.
    pub(super) fn loading_all_names(self: &Arc<Self>, forum: ForumId, slot: &SharedSlot) -> Option<Loading> {
        slot.read(ForumWindow::knows_names).filter(|knows| !knows)?;
        let (windows, loaded) = (self.clone(), slot.clone());
        let load = async move {
            let installed = windows.load_all_names(forum, &loaded).await;
            *loaded.loading_names.lock() = None;
            installed
        };
        Some(slot.loading_names.lock().get_or_insert_with(|| in_background(load)).clone())
    }

    async fn load_all_names(&self, forum: ForumId, slot: &SharedSlot) -> Result<Installed, CallError> {
        let _place = self.loads.acquire().await.map_err(|_| CallError::Timeout)?;
        let Some(floor) = slot.change_names(ForumWindow::expect_older_names).flatten() else {
            return Ok(Installed::Lost);
        };
        let reply = self.ask_for_names(forum, floor, None).await?;
        slot.change_names(|window| match reply.too_many_names {
            true => window.load_names_singly(),
            false => window.take_older_names(&reply.names),
        });
        self.cache.resize(forum, slot, slot.bytes());
        Ok(Installed::Ready)
    }

    /// Whether the holders of this name are in memory, or a peer is there that can be asked for them.
    pub(crate) fn can_find_name(&self, forum: ForumId, name: &str) -> bool {
        let slot = self.cache.table.lock().get(forum);
        let serving =
            |state: &HubState| state.forum(forum).into_iter().flat_map(Forum::serving).collect::<Vec<_>>();
        slot.is_some_and(|slot| slot.read(|window| window.knows_name(name)) == Some(true))
            || !self.connected(self.cache.state.read(serving)).is_empty()
    }

    /// Loads the older holders of one name into a window that is there. It goes on after the deadline, for the next write.
    pub(crate) async fn load_name(self: &Arc<Self>, forum: ForumId, name: &str, deadline: Instant) {
        let Some(slot) = self.cache.table.lock().get(forum) else { return };
        if let Some(all) = self.reads_ahead(forum).then(|| self.loading_all_names(forum, &slot)).flatten()
            && timeout_at(deadline, all).await.is_err()
        {
            return;
        }
        let Some(query) = slot.change_names(|window| window.begin_name(name)).flatten() else { return };
        let Ok(Ok(place)) = timeout_at(deadline, self.loads.clone().acquire_owned()).await else { return };
        let windows = self.clone();
        let load = async move {
            let _place = place;
            let reply = windows.ask_for_names(forum, query.before, Some(query.name.clone())).await?;
            slot.change_names(|window| window.take_name(&query, &reply.names));
            windows.cache.resize(forum, &slot, slot.bytes());
            Ok(())
        };
        // Without them, a peer executes the write.
        let _ = timeout_at(deadline, in_background(load)).await;
    }

    /// Without a `name`, for all of them if they are few.
    async fn ask_for_names(
        &self,
        forum: ForumId,
        floor: Position,
        name: Option<String>,
    ) -> Result<v1::RowsReply, CallError> {
        let before = Some(v1::MessagePosition { shouted_at_s: floor.0, id: floor.1 });
        let asked =
            v1::OlderNames { forum_id: forum.get(), before, only_if_few: true, name, is_crowded: false };
        let (request, holders) =
            self.cache.state.read(|state| names_request(state, forum, asked)).ok_or(CallError::NoPeer)?;
        let take = |reply: v1::RowsReply| match reply.as_of < request.fence {
            true => Err("names from before the fence"),
            false => check::names(&reply.names).map(|()| reply),
        };
        Ok(self.rows.ask(&request, holders, Instant::now() + LOADED_WITHIN, take).await?.1)
    }
}

fn names_request(
    state: &HubState,
    forum: ForumId,
    asked: v1::OlderNames,
) -> Option<(v1::RowsRequest, Holders)> {
    // Private posts are drafted even if the operator has switched drafting off.
    let forum =
        state.forum(forum).filter(|forum| state.is_drafting() || state.is_private_post(forum, true))?;
    let kind = Some(Kind::Names(asked));
    let holders = forum.serving().filter(|peer| state.suspended_ms(*peer) == 0).collect();
    Some((v1::RowsRequest { id: 0, fence: forum.newest_record, kind }, Holders::Of(holders)))
}
