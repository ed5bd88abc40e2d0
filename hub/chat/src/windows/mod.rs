//! The newest rows of forums that people look at, so that a poll that finds nothing new asks no peer.
//!
//! A window is loaded once from a replica, checked row by row, and then kept current by this hub's own log. It is soft state:
//! bounded in bytes, least recently used first out, gone when nobody has looked for a while. What is shown is never behind
//! what this hub has applied: the log's records reach the windows before anybody is told that they are applied. What a peer has sent that
//! is suspended is shown no more.

mod cache;
mod check;
mod compare;
mod drafting;
#[cfg(test)]
mod in_turn;
#[cfg(test)]
mod liars;
mod list;
mod older;
mod opinions;
mod question;
mod released;
mod slot;
mod table;
#[cfg(test)]
mod tests;
mod titles;
mod trust;
mod view;
mod walk;

use std::{
    net::{IpAddr, Ipv4Addr},
    num::NonZeroUsize,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures::future::BoxFuture;
use loop_atomjump::{ForumWindow, Row, Rows, find::Sought};
use loop_hub_fleet::{
    hooks::ForumRows,
    mesh::rows::{Holders, PeerRows},
};
use loop_hub_gateway::CallError;
use loop_net::turns::{Turn, Turns};
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::{Forum, HubState};
use lru::LruCache;
use metrics::counter;
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout_at},
};

pub use self::{
    cache::WindowCache,
    opinions::Opinions,
    view::{Fetched, HubView, Missing},
};
use self::{
    cache::{MESSAGES_MAX, WINDOWS_MAX, discard},
    check::{Page, Which},
    question::{Question, Sent},
    slot::{Installed, SharedSlot, in_background},
    view::Position,
};
pub(crate) use self::{
    check::DAMAGED,
    walk::{CheckedRow, Source, Walk},
};

/// Messages a window begins with: what AtomJump's own query takes, and as many again for whispers between others.
pub const LOADED_MESSAGES: usize = 200;
/// The same in bytes. Honest peers send a quarter of it at most.
const LOADED_BYTES_MAX: usize = 4 << 20;
/// Messages in one page of what a replica finds.
const FOUND_MESSAGES: usize = 200;
/// Pages fetched for one answer: a reader is shown 1,000 messages at most, and is spared the whispers between others. Where
/// there are more of those, the list is shorter than it could be.
const PAGES_MAX: usize = 4;
/// Answers at once for which older messages are got than a window has, and those for one address. Each takes up to some megabytes here
/// while it is made.
const LONG_ANSWERS_MAX: usize = 16;
const OF_ONE_ADDRESS_MAX: usize = 8;
/// Longest wait for this hub to have applied what rows hold already, beyond two round trips between hubs.
const CATCH_UP_WITHIN: Duration = Duration::from_millis(200);
/// Longest wait for the rows of a window, and for a page of older ones. No reader waits for so long, but the next one has them.
const LOADED_WITHIN: Duration = Duration::from_secs(10);
/// Of the memory for windows, so much allows one more to be loaded at once. Its rows usually take some 160 kB on their way.
const BYTES_FOR_A_LOAD: usize = 256 << 10;
const LOADS_AT_ONCE: (usize, usize) = (64, 1024);
/// Titles that are kept for operators.
const TITLES_MAX: NonZeroUsize = NonZeroUsize::new(4096).unwrap();
/// How often rows are asked for again because too much had happened meanwhile.
const LOADS_MAX: usize = 3;
/// All windows of one hub.
pub struct Windows {
    /// Those that are loaded.
    pub cache: Arc<WindowCache>,
    rows: PeerRows,
    opinions: Option<Opinions>,
    /// Turns of answers that need older messages.
    long_answers: Turns,
    /// Places of loads. These outlive their readers, so nothing else bounds them.
    loads: Arc<Semaphore>,
    /// Titles of forums without a window, and when they were fetched.
    titles: Mutex<LruCache<ForumId, (String, Instant)>>,
}

impl Windows {
    /// Fills `cache` with rows from peers. Without `opinions`, these are not compared with anything.
    pub fn new(cache: Arc<WindowCache>, rows: PeerRows, opinions: Option<Opinions>) -> Arc<Self> {
        let long_answers = Turns::new(LONG_ANSWERS_MAX, OF_ONE_ADDRESS_MAX);
        let loads = Arc::new(Semaphore::new(loads_max(&cache)));
        Arc::new(Self {
            cache,
            rows,
            opinions,
            long_answers,
            loads,
            titles: Mutex::new(LruCache::new(TITLES_MAX)),
        })
    }

    /// What they cost in memory.
    pub fn bytes(&self) -> usize {
        self.cache.table.lock().held().1
    }

    /// How many windows there are, their bytes, and how many are being loaded, each with the most there may be.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 3] {
        let (slots, bytes) = self.cache.table.lock().held();
        let loads_max = loads_max(&self.cache);
        [
            ("windows", (slots, WINDOWS_MAX)),
            ("window_bytes", (bytes, self.cache.bytes_max)),
            ("window_loads", (loads_max - self.loads.available_permits(), loads_max)),
        ]
    }

    /// Answers by `render` from the forum's window, or, for a forum that nobody has opened, from none; gets what is missing
    /// from replicas. The caller has waited for what its answer must contain.
    pub async fn read<T>(
        self: &Arc<Self>,
        forum: Option<ForumId>,
        deadline: Instant,
        render: impl Fn(&HubView<'_>) -> Result<T, Missing>,
    ) -> Result<T, CallError> {
        self.read_for(Ipv4Addr::UNSPECIFIED.into(), forum, deadline, render).await
    }

    /// The same for somebody who comes `from` there, and may need older messages.
    pub async fn read_for<T>(
        self: &Arc<Self>,
        from: IpAddr,
        forum: Option<ForumId>,
        deadline: Instant,
        render: impl Fn(&HubView<'_>) -> Result<T, Missing>,
    ) -> Result<T, CallError> {
        let (mut fetched, mut turn, mut has_asked) = (Fetched::default(), None, false);
        // Once more than for each page: who has waited for a turn looks first whether others have fetched the same.
        for attempt in 0..=PAGES_MAX + 1 {
            let rendered = match forum {
                Some(forum) => {
                    let slot = self.ready(forum, deadline).await?;
                    if !has_asked {
                        fetched.older = self.older_in(&slot);
                    }
                    fetched.is_enough = attempt > PAGES_MAX;
                    let (fetched, list) = (&fetched, Some(&slot.list));
                    let rendered = slot.read(|window| {
                        let is_verified = !slot.is_doubtful.load(Ordering::Relaxed);
                        render(&HubView { window: Some(window), fetched, list, is_verified })
                    });
                    if slot.list.has_grown() {
                        self.cache.resize(forum, &slot, slot.bytes());
                    }
                    rendered
                }
                None => {
                    let view = HubView { window: None, fetched: &fetched, list: None, is_verified: true };
                    Some(render(&view))
                }
            };
            match rendered {
                Some(Ok(answer)) => return Ok(answer),
                Some(Err(missing)) => {
                    if turn.is_none() && matches!(missing, Missing::OlderThan(_)) {
                        turn = Some(Arc::new(self.turn(from, deadline).await?));
                        continue;
                    }
                    has_asked = turn.is_some();
                    // Boxed: else each reader takes along seven kilobytes of room for it, which hardly one needs.
                    Box::pin(self.fetch(forum, missing, &mut fetched, turn.as_ref(), deadline)).await?;
                }
                // Dropped in this moment.
                None => {}
            }
        }
        Err(CallError::Timeout)
    }

    /// Gets the forum's window ready, for whoever will look at it.
    pub async fn prepare(self: &Arc<Self>, forum: ForumId, deadline: Instant) {
        // Whoever looks at it tries again, and is told.
        let _ = self.ready(forum, deadline).await;
    }

    /// The forum's slot with a window in it.
    async fn ready(self: &Arc<Self>, forum: ForumId, deadline: Instant) -> Result<SharedSlot, CallError> {
        for _ in 0..LOADS_MAX {
            let slot = self.cache.table.lock().enter(forum, Instant::now());
            if slot.is_ready() {
                return Ok(slot);
            }
            let loaded = timeout_at(deadline, self.loading(forum, &slot)).await;
            if loaded.map_err(|_| CallError::Timeout)?? == Installed::Ready {
                return Ok(slot);
            }
        }
        Err(CallError::Timeout)
    }

    /// The load that is under way, or a new one. It outlives whoever waits for it: over a slow line rows take longer than a reader can wait,
    /// and if each reader asked for them anew, they would keep the line busy and never arrive. Until there is a place for a new one, only its
    /// readers wait.
    async fn loading(self: &Arc<Self>, forum: ForumId, slot: &SharedSlot) -> Result<Installed, CallError> {
        let under_way = slot.loading.lock().clone();
        if let Some(loading) = under_way {
            return loading.await;
        }
        let place = self.loads.clone().acquire_owned().await.map_err(|_| CallError::Timeout)?;
        let begin = || in_background(self.clone().load(forum, slot.clone(), place));
        // Another reader may have begun it meanwhile.
        let loading = slot.loading.lock().get_or_insert_with(begin).clone();
        loading.await
    }

    async fn load(
        self: Arc<Self>,
        forum: ForumId,
        slot: SharedSlot,
        _place: OwnedSemaphorePermit,
    ) -> Result<Installed, CallError> {
        let _under_way = UnderWay(&slot);
        // The load before this one may have ended in this moment.
        if slot.is_ready() {
            return Ok(Installed::Ready);
        }
        if !slot.begin() {
            return Ok(Installed::Lost);
        }
        // It is one of the windows, whether or not rows come for it.
        self.cache.resize(forum, &slot, slot.bytes());
        counter!("loop_windows_loaded_total").increment(1);
        let deadline = Instant::now() + LOADED_WITHIN;
        let (peer, mut page) = self.page(forum, Which::Newest(None), LOADED_MESSAGES, deadline).await?;
        page.keep_within(LOADED_BYTES_MAX);
        let rows = Rows {
            forum: page.forum,
            subscriptions: page.subscriptions,
            messages: page.messages,
            is_complete: page.is_complete,
        };
        self.catch_up_with(page.as_of).await;
        *slot.sent_by.lock() = Some(peer);
        slot.is_doubtful.store(!page.is_verified, Ordering::Relaxed);
        let installed = slot.install(ForumWindow::new(rows, MESSAGES_MAX));
        self.cache.resize(forum, &slot, slot.bytes());
        // It may have come about before anybody could see whose rows these are.
        if self.cache.is_suspended(peer) {
            let dropped = self.cache.table.lock().drop_sent_by(peer);
            discard(&dropped);
            return Ok(Installed::Lost);
        }
        // Now, because the peers may have left when the first reader wants to write.
        if slot.read(ForumWindow::knows_names) == Some(false) {
            drop(self.loading_names(forum, &slot));
        }
        Ok(installed)
    }

    /// Rows may hold what this hub has not applied yet, or not told its windows. Put back to where these are, a message that has moved up
    /// since could be in none of both. What a replica says of its position may be anything, so that is waited for a moment only.
    async fn catch_up_with(&self, as_of: u64) {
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

    /// The forum's row as another owner's peer has it than the one whose rows its window began with. `None`: none says so in time, or all of
    /// the window came with the log.
    pub async fn second_row(&self, forum: ForumId) -> Option<v1::ForumStored> {
        let slot = self.cache.table.lock().get(forum)?;
        let sent_by = *slot.sent_by.lock();
        self.opinions.as_ref()?.second_row(forum, sent_by?).await
    }

    async fn fetch(
        self: &Arc<Self>,
        of: Option<ForumId>,
        missing: Missing,
        fetched: &mut Fetched,
        turn: Option<&Arc<Turn>>,
        deadline: Instant,
    ) -> Result<(), CallError> {
        match (missing, of, turn) {
            (Missing::OlderThan(place), Some(forum), Some(turn)) => {
                let more = self.more_of(forum, &fetched.older, place, turn, deadline);
                fetched.older = more.await?;
            }
            (Missing::OlderThan(_), ..) => return Err(CallError::Timeout),
            (Missing::User(id), ..) => {
                let fence = self.cache.state.read(|state| state.directory_newest());
                let request = v1::RowsRequest { id: 0, fence, kind: Some(Kind::UserId(id)) };
                let take = |reply| check::user(id, fence, reply);
                let user = self.rows.ask(&request, Holders::Any, deadline, take);
                fetched.user = Some((id, user.await?.1));
            }
        }
        Ok(())
    }

    /// What a replica finds below a place: one of `only`, if it names peers. Otherwise those with an index are asked first.
    async fn found_by(
        &self,
        forum: ForumId,
        place: Position,
        sought: &Sought,
        only: Option<&[PeerId]>,
        deadline: Instant,
    ) -> Result<Page, CallError> {
        let which = Which::Newest(Some(place));
        let ask = async |sought: &Sought, only: Option<&[PeerId]>| {
            let question =
                |state: &HubState| Some(Question::new(state, forum, which, FOUND_MESSAGES)?.about(sought));
            // If these are slow, time is left to ask the others.
            let share = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 3;
            Ok(self.ask(question, only, if only.is_some() { share } else { deadline }).await?.1)
        };
        if only.is_some() {
            return ask(sought, only).await;
        }
        let serving: Vec<_> =
            self.cache.state.read(|state| state.forum(forum).into_iter().flat_map(Forum::serving).collect());
        let present = self.rows.capable(serving, v1::Capability::NormalizedSearch);
        let (count, indexed) = (present.len(), self.indexed(present));
        if (1..count).contains(&indexed.len())
            && let Ok(page) = ask(sought, Some(&indexed)).await
        {
            return Ok(page);
        }
        // Where only older peers have the forum, they find what is written as it was typed.
        match (ask(sought, None).await, sought.without_normalizing()) {
            (Err(CallError::NoPeer), Some(as_typed)) => ask(&as_typed, None).await,
            (found, _) => found,
        }
    }

    /// Those of these peers that are connected and have a search index.
    pub(crate) fn indexed(&self, peers: Vec<PeerId>) -> Vec<PeerId> {
        self.rows.capable(peers, v1::Capability::SearchIndex)
    }

    /// Where a message stands. Of one that is gone, where it would stand if it were as new as the next one that was begun; `None`: it
    /// was the last one.
    pub async fn position(
        &self,
        forum: ForumId,
        id: u32,
        deadline: Instant,
    ) -> Result<Option<Position>, CallError> {
        if let Some((row, _)) = self.message(forum, id) {
            return Ok(Some(row.key()));
        }
        let (_, page) = self.page(forum, Which::Above(id.saturating_sub(1)), 1, deadline).await?;
        Ok(page.messages.first().map(|next| (next.shouted_at_s, id)))
    }

    async fn page(
        &self,
        forum: ForumId,
        which: Which,
        limit: usize,
        deadline: Instant,
    ) -> Result<Sent, CallError> {
        self.ask(|state: &HubState| Question::new(state, forum, which, limit), None, deadline).await
    }

    async fn ask(
        &self,
        question: impl Fn(&HubState) -> Option<Question>,
        only: Option<&[PeerId]>,
        deadline: Instant,
    ) -> Result<Sent, CallError> {
        let ask = |state: &HubState| {
            let question = question(state)?;
            // One that is suspended may still be on its way out.
            let holders =
                state.forum(question.forum)?.serving().filter(|peer| state.suspended_ms(*peer) == 0);
            let holders =
                holders.filter(|peer| only.is_none_or(|only| only.contains(peer))).collect::<Vec<_>>();
            Some((question, holders))
        };
        let (question, holders) = self.cache.state.read(ask).ok_or(CallError::NoPeer)?;
        let sent = question.ask(&self.rows, holders, deadline).await?;
        let (peer, page) = match self.opinions.as_ref() {
            Some(opinions) => opinions.check(&question, sent, deadline).await,
            None => sent,
        };
        let deleted = self
            .cache
            .state
            .read(|state| Some((state.tombstones().clone(), state.forum(question.forum)?.key)));
        let is_deleted = |row: &loop_proto::v1::MessageStored| {
            deleted
                .as_ref()
                .is_some_and(|(tombstones, key)| tombstones.covers(*key, row.id, row.shouted_at_s))
        };
        if page.is_refuted {
            let slot = self.cache.table.lock().get(question.forum);
            slot.inspect(|slot| slot.lacks_rows.store(true, Ordering::Relaxed));
        }
        Ok((peer, page.harmless().without(is_deleted)))
    }

    /// Whether messages of a forum were left out since its window was loaded, because no reachable copy has them as they were written.
    pub(crate) fn lacks_rows(&self, forum: ForumId) -> bool {
        self.cache.table.lock().get(forum).is_some_and(|slot| slot.lacks_rows.load(Ordering::Relaxed))
    }
}

fn loads_max(cache: &WindowCache) -> usize {
    (cache.bytes_max / BYTES_FOR_A_LOAD).clamp(LOADS_AT_ONCE.0, LOADS_AT_ONCE.1)
}

impl ForumRows for Windows {
    fn message(&self, forum: ForumId, id: u32) -> Option<(Arc<Row>, Option<PeerId>)> {
        let slot = self.cache.table.lock().get(forum)?;
        let (row, is_sent) = slot.message(id)?;
        let sent_by = *slot.sent_by.lock();
        Some((row, sent_by.filter(|_| is_sent)))
    }

    fn forget(&self, forum: ForumId) {
        self.cache.forget(forum);
    }

    fn lets_write(&self, forum: ForumId, user: Option<u32>, peer: PeerId) -> BoxFuture<'_, Option<PeerId>> {
        Box::pin(async move { self.opinions.as_ref()?.lets_write(forum, user, peer).await })
    }

    fn unverified_above(
        &self,
        peer: PeerId,
        forum: ForumId,
        id: u32,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(Vec<v1::MessageStored>, bool), CallError>> {
        Box::pin(self.page_above(peer, forum, id, deadline))
    }
}

/// A load. Where it ends without rows, the next reader begins anew.
struct UnderWay<'a>(&'a SharedSlot);

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.give_up();
        *self.0.loading.lock() = None;
    }
}
