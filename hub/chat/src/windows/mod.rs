//! The newest rows of forums that people look at, so that a poll that finds nothing new asks no peer.
//!
//! A window is loaded from a replica as far as its readers need it, checked row by row, and then kept current by this hub's own log. It is
//! soft state: bounded in bytes, trimmed before it is evicted, gone when nobody has looked for a while. What is shown is never behind
//! what this hub has applied: the log's records reach the windows before anybody is told that they are applied. What a peer has sent that
//! is suspended is shown no more.

mod cache;
mod check;
mod compare;
mod desk_index;
mod drafting;
#[cfg(test)]
mod in_turn;
#[cfg(test)]
mod liars;
mod list;
mod loading;
mod matching;
mod message_json;
#[cfg(test)]
mod misses;
mod need;
mod older;
mod opinions;
#[cfg(test)]
mod private_rows;
mod question;
mod searched_rows;
mod slot;
mod subscribers;
mod table;
#[cfg(test)]
mod tests;
mod titles;
mod trigrams;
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
use loop_atomjump::{Row, find::Sought};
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
use loop_raft_store::machine::HubState;
use lru::LruCache;
use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::Instant};

pub use self::{
    cache::WindowCache,
    need::LOADED_MESSAGES,
    opinions::Opinions,
    view::{Fetched, HubView, Missing},
};
pub(crate) use self::{
    check::DAMAGED,
    message_json::JoinedPage,
    need::{LISTED_MESSAGES, Need},
    walk::{CheckedRow, Source, Walk},
};
use self::{
    check::{Page, Which},
    need::SpareRows,
    question::{Question, Sent},
    table::SLOT_BYTES,
    view::Position,
};

/// Messages in one page of what a replica finds.
const FOUND_MESSAGES: usize = 200;
/// Pages fetched for one answer: a reader is shown 1,000 messages at most, and is spared the whispers between others. Where
/// there are more of those, the list is shorter than it could be.
const PAGES_MAX: usize = 4;
/// Answers at once for which older messages are got than a window has, and those for one address. Each takes up to some megabytes here
/// while it is made.
const LONG_ANSWERS_MAX: usize = 16;
const OF_ONE_ADDRESS_MAX: usize = 8;
/// Longest wait for the rows of a window, and for a page of older ones. No reader waits for so long, but the next one has them.
const LOADED_WITHIN: Duration = Duration::from_secs(10);
/// Of the memory for windows, so much allows one more to be loaded at once. Its rows usually take some 160 kB on their way.
const BYTES_FOR_A_LOAD: usize = 256 << 10;
const LOADS_AT_ONCE: (usize, usize) = (64, 1024);
/// Titles that are kept for operators.
const TITLES_MAX: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// This is called with a client's address and the number of older messages that a walk has fetched for it.
pub type RowCharge = Box<dyn Fn(IpAddr, usize) + Send + Sync>;

/// All windows of one hub.
pub struct Windows {
    /// Those that are loaded.
    pub cache: Arc<WindowCache>,
    rows: PeerRows,
    spare_rows: SpareRows,
    opinions: Option<Opinions>,
    charge_rows: RowCharge,
    /// Turns of answers that need older messages.
    long_answers: Turns,
    /// Places of loads. These outlive their readers, so nothing else bounds them.
    loads: Arc<Semaphore>,
    /// The task that reads conversations into the index of desks holds its one permit.
    indexing: Arc<Semaphore>,
    /// Titles of forums without a window, and when they were fetched.
    titles: Mutex<LruCache<ForumId, (String, Instant)>>,
}

impl Windows {
    /// Fills `cache` with rows from peers. Without `opinions`, these are not compared with anything.
    pub fn new(
        cache: Arc<WindowCache>,
        rows: PeerRows,
        opinions: Option<Opinions>,
        charge_rows: RowCharge,
    ) -> Arc<Self> {
        let long_answers = Turns::new(LONG_ANSWERS_MAX, OF_ONE_ADDRESS_MAX);
        let loads = Arc::new(Semaphore::new(loads_max(&cache)));
        Arc::new(Self {
            cache,
            rows,
            spare_rows: SpareRows::default(),
            opinions,
            charge_rows,
            long_answers,
            loads,
            indexing: Arc::new(Semaphore::new(1)),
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
            ("windows", (slots, self.cache.bytes_in_use_max() / SLOT_BYTES)),
            ("window_bytes", (bytes, self.cache.bytes_in_use_max())),
            ("window_loads", (loads_max - self.loads.available_permits(), loads_max)),
        ]
    }

    /// Answers by `render` from the forum's window, or, for a forum that nobody has opened, from none; gets what is missing
    /// from replicas. The window has [`LOADED_MESSAGES`] if its peers can give them. The caller has waited for what its answer must
    /// contain.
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
        self.read_newest(from, forum, LOADED_MESSAGES, deadline, render).await
    }

    /// The same for an answer that needs only the forum's own rows.
    pub(crate) async fn read_head<T>(
        self: &Arc<Self>,
        forum: Option<ForumId>,
        deadline: Instant,
        render: impl Fn(&HubView<'_>) -> Result<T, Missing>,
    ) -> Result<T, CallError> {
        self.read_newest(Ipv4Addr::UNSPECIFIED.into(), forum, 0, deadline, render).await
    }

    /// The same for an answer that expects to need so many `messages`. It gets more if it misses them.
    pub(crate) async fn read_newest<T>(
        self: &Arc<Self>,
        from: IpAddr,
        forum: Option<ForumId>,
        messages: usize,
        deadline: Instant,
        render: impl Fn(&HubView<'_>) -> Result<T, Missing>,
    ) -> Result<T, CallError> {
        let (mut fetched, mut turn, mut has_asked) = (Fetched::default(), None, false);
        let (mut need, mut attempt) = (Need::of(messages), 0);
        // Once more than for each page: who has waited for a turn looks first whether others have fetched the same.
        while attempt <= PAGES_MAX + 1 {
            let rendered = match forum {
                Some(forum) => {
                    let slot = self.ready(forum, &need, deadline).await?;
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
            attempt += 1;
            match rendered {
                Some(Ok(answer)) => return Ok(answer),
                Some(Err(Missing::OlderThan(_))) if need.messages < LOADED_MESSAGES => {
                    (need, attempt) = (Need::of(LOADED_MESSAGES), 0);
                }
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
        self.prepare_for(forum, &Need::of(LOADED_MESSAGES), deadline).await;
    }

    /// The same for one request.
    pub(crate) async fn prepare_for(self: &Arc<Self>, forum: ForumId, need: &Need, deadline: Instant) {
        // Whoever looks at it tries again, and is told.
        let _ = self.ready(forum, need, deadline).await;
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

    /// What a replica finds below a place: one of `only`, if it names peers.
    ///
    /// The words reach an untrusted peer only if no peers are named, and everybody may read the forum.
    async fn found_by(
        &self,
        forum: ForumId,
        place: Position,
        sought: &Sought,
        only: Option<&[PeerId]>,
        deadline: Instant,
    ) -> Result<Page, CallError> {
        let which = Which::Newest(Some(place));
        let is_open = |state: &HubState| state.forum(forum).is_some_and(|forum| state.is_open_to_all(forum));
        let is_public =
            only.is_none() && (self.cache.state.read(is_open) || *sought == Sought::encrypted_rows());
        let question = |state: &HubState| {
            let question = Question::new(state, forum, which, FOUND_MESSAGES)?.about(sought);
            Some(if is_public { question } else { question.confidential(state) })
        };
        // If the named peers are slow, time is left to ask the others.
        let share = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 3;
        let (_, page) = self.ask(question, only, if only.is_some() { share } else { deadline }).await?;
        Ok(page)
    }

    /// Those of these peers that are connected.
    pub(crate) fn connected(&self, peers: Vec<PeerId>) -> Vec<PeerId> {
        self.rows.connected(peers)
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
        let (peer, mut page) = match self.opinions.as_ref() {
            Some(opinions) => opinions.check(&question, sent, deadline).await,
            None => sent,
        };
        page.refute_unreadable();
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

    /// Returns whether a forum has a window, or one is being loaded.
    pub(crate) fn is_cached(&self, forum: ForumId) -> bool {
        self.cache.table.lock().get(forum).is_some()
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
        slot.message(id)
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
