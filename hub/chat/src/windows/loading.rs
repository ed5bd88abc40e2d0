//! Gets the rows that a request needs into a forum's window, with one question: the first ones, or more below them.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use loop_atomjump::{ForumWindow, Rows};
use loop_hub_gateway::CallError;
use loop_proto::ids::{ForumId, PeerId};
use loop_raft_store::machine::{HubState, Peer};
use metrics::counter;
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, timeout_at},
};

use super::{
    LOADED_WITHIN, Windows,
    cache::MESSAGES_MAX,
    check::{Listed, Page, Which},
    need::{LOADED_MESSAGES, Need},
    question::Question,
    slot::{Installed, SharedSlot, in_background},
    view::Position,
};

/// The most that one load keeps. Honest peers send a quarter of it at most.
pub(super) const LOADED_BYTES_MAX: usize = 4 << 20;
/// Longest wait for more rows of a window that is there, beyond two round trips between hubs. Many requests can do without them.
const GROWN_WITHIN: Duration = Duration::from_secs(1);
/// Longest wait for this hub to have applied what rows hold already, beyond two round trips between hubs.
const CATCH_UP_WITHIN: Duration = Duration::from_millis(200);
/// How often rows are asked for again because too much had happened meanwhile.
const LOADS_MAX: usize = 3;

impl Windows {
    /// The forum's slot with a window in it. That has what is needed, unless its peers are slow or away.
    pub(super) async fn ready(
        self: &Arc<Self>,
        forum: ForumId,
        need: &Need,
        deadline: Instant,
    ) -> Result<SharedSlot, CallError> {
        for _ in 0..LOADS_MAX {
            let slot = self.cache.enter(forum);
            if self.can_confirm_now(forum, &slot) {
                self.cache.forget(forum);
                continue;
            }
            match slot.read(|window| need.exceeds(window)) {
                Some(false) => return Ok(slot),
                Some(true) => {}
                None => {
                    let loaded = timeout_at(deadline, self.loading(forum, &slot, need)).await;
                    if loaded.map_err(|_| CallError::Timeout)?? == Installed::Lost {
                        continue;
                    }
                }
            }
            let until = deadline.min(Instant::now() + GROWN_WITHIN + self.rows.hub_rtt() * 2);
            let _ = timeout_at(until, self.grow(forum, &slot, need)).await;
            return Ok(slot);
        }
        Err(CallError::Timeout)
    }

    /// A load that is under way may be that of somebody who needs less, so one may not be enough.
    async fn grow(self: &Arc<Self>, forum: ForumId, slot: &SharedSlot, need: &Need) {
        for _ in 0..LOADS_MAX {
            if slot.read(|window| need.exceeds(window)) != Some(true)
                || self.loading(forum, slot, need).await.is_err()
            {
                break;
            }
        }
    }

    /// Whether more is loaded than a request needs: volunteers may have left when the next visitor comes.
    pub(super) fn reads_ahead(&self, forum: ForumId) -> bool {
        !self.cache.is_crowded() && !self.cache.state.read(|state| has_anchor(state, forum))
    }

    /// The load that is under way, or a new one. It outlives whoever waits for it: over a slow line rows take longer than a reader can wait,
    /// and if each reader asked for them anew, they would keep the line busy and never arrive. Until there is a place for a new one, only its
    /// readers wait.
    async fn loading(
        self: &Arc<Self>,
        forum: ForumId,
        slot: &SharedSlot,
        need: &Need,
    ) -> Result<Installed, CallError> {
        let under_way = slot.loading.lock().clone();
        if let Some(loading) = under_way {
            return loading.await;
        }
        let place = self.loads.clone().acquire_owned().await.map_err(|_| CallError::Timeout)?;
        let begin = || in_background(self.clone().load(forum, slot.clone(), need.clone(), place));
        // Another reader may have begun it meanwhile.
        let loading = slot.loading.lock().get_or_insert_with(begin).clone();
        loading.await
    }

    async fn load(
        self: Arc<Self>,
        forum: ForumId,
        slot: SharedSlot,
        need: Need,
        _place: OwnedSemaphorePermit,
    ) -> Result<Installed, CallError> {
        let _under_way = UnderWay(&slot);
        // The load before this one may have ended in this moment.
        let (peer, installed) = match slot.read(|window| need.exceeds(window)) {
            Some(false) => return Ok(Installed::Ready),
            Some(true) => {
                let Some(end) = slot.begin_growth() else { return Ok(Installed::Lost) };
                self.load_more(forum, &slot, end, &need).await?
            }
            None if slot.begin() => self.load_first(forum, &slot, need).await?,
            None => return Ok(Installed::Lost),
        };
        self.cache.resize(forum, &slot, slot.bytes());
        // It may have come about before anybody could see whose rows these are.
        if self.cache.is_suspended(peer) {
            self.cache.forget_sent_by(peer);
            return Ok(Installed::Lost);
        }
        Ok(installed)
    }

    async fn load_first(
        self: &Arc<Self>,
        forum: ForumId,
        slot: &SharedSlot,
        need: Need,
    ) -> Result<(PeerId, Installed), CallError> {
        counter!("loop_windows_loaded_total").increment(1);
        let reads_ahead = self.reads_ahead(forum);
        let limit = if reads_ahead { LOADED_MESSAGES } else { self.spare_rows.limit_for(&need) };
        let question = |state: &HubState| {
            let question = Question::new(state, forum, Which::Newest(None), limit)?;
            Some(question.with_names(reads_ahead, need.name.clone()))
        };
        let (peer, mut page) = self.ask(question, None, Instant::now() + LOADED_WITHIN).await?;
        page.keep_within(LOADED_BYTES_MAX);
        self.spare_rows.observe(&page.messages);
        if let Some(delay) = self.confirm_subscribers(forum, peer, &mut page).await {
            slot.reconfirm_at.get_or_init(|| Instant::now() + delay);
        }
        self.catch_up_with(page.as_of).await;

        *slot.sent_by.lock() = Some(peer);
        slot.is_doubtful.store(!page.is_verified, Ordering::Relaxed);
        let installed = slot.install(window_of(page, need.name.as_deref()));
        // A peer whose backend cannot list names sends none with a page.
        if reads_ahead {
            drop(self.loading_all_names(forum, slot));
        }
        Ok((peer, installed))
    }

    async fn load_more(
        &self,
        forum: ForumId,
        slot: &SharedSlot,
        (floor, count): (Position, usize),
        need: &Need,
    ) -> Result<(PeerId, Installed), CallError> {
        let (below, limit) = (Which::Newest(Some(floor)), need.loaded().saturating_sub(count).max(1));
        let (peer, mut page) = self.page(forum, below, limit, Instant::now() + LOADED_WITHIN).await?;
        page.keep_within(LOADED_BYTES_MAX);
        self.catch_up_with(page.as_of).await;

        slot.is_doubtful.fetch_or(!page.is_verified, Ordering::Relaxed);
        Ok((peer, slot.grow(floor, peer, page)))
    }

    /// Rows may hold what this hub has not applied yet, or not told its windows. Put back to where these are, a message that has moved up
    /// since could be in none of both. What a replica says of its position may be anything, so that is waited for a moment only.
    pub(super) async fn catch_up_with(&self, as_of: u64) {
        let state = &self.cache.state;
        let until = Instant::now() + CATCH_UP_WITHIN + self.rows.hub_rtt() * 2;
        while state.read(|state| state.newest()) < as_of {
            let applied = state.wait_applied(state.applied_index() + 1);
            if !matches!(timeout_at(until, applied).await, Ok(Ok(()))) {
                return;
            }
        }
        // A hub that is so slow, or stops, shows what it has.
        let _ = timeout_at(until, state.wait_told()).await;
    }
}

fn has_anchor(state: &HubState, forum: ForumId) -> bool {
    let is_anchor = |peer| state.peer(peer).is_some_and(Peer::is_anchor);
    state.forum(forum).is_some_and(|forum| forum.serving().any(is_anchor))
}

/// A window of a first page, which was asked for with the holders of `name`.
fn window_of(page: Page, name: Option<&str>) -> ForumWindow {
    let Page { forum, subscriptions, messages, is_complete, names, .. } = page;
    let mut window = ForumWindow::new(Rows { forum, subscriptions, messages, is_complete }, MESSAGES_MAX);
    // If the page has lost its last rows, their names would be in neither.
    let floor = window.below().map(|(floor, _)| floor);
    let Some(names) = names.filter(|names| Some(names.before) == floor) else { return window };
    window.expect_older_names();
    match names.listed {
        Listed::All => window.take_older_names(&names.holders),
        Listed::Asked | Listed::None => window.load_names_singly(),
    }
    if let (Listed::Asked, Some(query)) = (names.listed, name.and_then(|name| window.query_name(name))) {
        window.take_name(&query, &names.holders);
    }
    window
}

/// A load. Where it ends without rows, the next reader begins anew.
struct UnderWay<'a>(&'a SharedSlot);

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.give_up();
        *self.0.loading.lock() = None;
    }
}
