//! One reader who follows a forum's events from a cursor.
//!
//! Nothing is queued for a reader. It takes what is new from the forum's journal whenever it can send. One that is further behind, or comes
//! from another hub, reads the task log instead, and gets a reset where that is too far back.

use std::{net::IpAddr, sync::Arc, time::Duration};

use futures::{StreamExt, future::BoxFuture, stream};
use loop_atomjump::{Call, ForumWindow, ReadView, Session, Viewer, viewer};
use loop_hub_fleet::mesh::company::Seat;
use loop_hub_gateway::{CallError, ClientCall, EventCursor, Events, ForumError, MessageError, SharedEvent};
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1,
};
use loop_raft_store::machine::HubState;
use tokio::time::{Instant, timeout_at};

use super::{
    journal::{Journal, WAITING_MAX, event},
    parts::{Calls, decoded},
    watchers::Place,
};
use crate::windows::{HubView, Missing};

/// Less than the minute after which proxies drop what is silent.
const HEARTBEAT_EVERY: Duration = Duration::from_secs(10);
const TYPING_EVERY: Duration = Duration::from_secs(1);
/// The window may have to be loaded again.
const LOOK_WITHIN: Duration = Duration::from_secs(5);
/// Records of all forums that one reader may go through. Nothing is applied meanwhile.
const REPLAYED_MAX: u64 = 200_000;

type Batch = Vec<Arc<SharedEvent>>;

struct Follower {
    calls: Arc<Calls>,
    key: ForumKey,
    session_id: String,
    from: IpAddr,
    asked: Call,
    place: Place,
    /// `None` only before the first look.
    cursor: Option<EventCursor>,
    /// What it was last told of who types, and from when on it may be told again.
    typing: (Option<Arc<SharedEvent>>, Instant),
    is_typing_due: bool,
    /// Counts it among the people who show the forum, until it is dropped.
    seat: Option<Seat>,
}

/// What one look has found.
struct Found {
    /// `None`: changes were lost.
    changes: Option<(Batch, u64)>,
    typing: Arc<SharedEvent>,
}

impl Calls {
    /// What has changed since `cursor`, and from then on what changes, until this hub cannot know that any more.
    pub fn events(
        self: Arc<Self>,
        mut call: ClientCall,
        cursor: Option<EventCursor>,
        seat: Option<u64>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Events, MessageError>> {
        Box::pin(async move {
            let key = call.forum.ok_or(MessageError::NotFound("forum must name a forum"))?;
            let (asked, place) = (decoded(&mut call), self.watchers.enter(key));
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let (session_id, from, typing) = (call.request.session_id, call.from, (None, Instant::now()));
            let mut follower = Follower {
                calls: self,
                key,
                session_id,
                from,
                asked,
                place,
                cursor,
                typing,
                is_typing_due: false,
                seat: None,
            };
            let mut first = follower.look(deadline).await?;
            first.push(follower.heartbeat());
            // Only somebody who may read the forum counts.
            let (seat, people) = seat.map(|page| follower.calls.company.seat(key, Some(page))).unzip();
            follower.seat = seat;
            follower.seat.iter_mut().for_each(|seat| seat.shows(true));
            let following = stream::unfold(Some((follower, people)), async |state| {
                let (mut follower, mut people) = state?;
                let batch = follower.next(people.as_mut()).await;
                let state = batch.is_ok().then_some((follower, people));
                Some((batch, state))
            });
            Ok(stream::iter([Ok(first)]).chain(following).boxed())
        })
    }
}

impl Follower {
    fn heartbeat(&self) -> Arc<SharedEvent> {
        SharedEvent::new(event("heartbeat", self.cursor))
    }

    async fn next(
        &mut self,
        mut people: Option<&mut tokio::sync::watch::Receiver<usize>>,
    ) -> Result<Batch, ForumError> {
        let quiet_until = Instant::now() + HEARTBEAT_EVERY;
        loop {
            let until = if self.is_typing_due { self.typing.1 } else { quiet_until };
            let count = async {
                let people = people.as_mut()?;
                people.changed().await.ok()?;
                u32::try_from(*people.borrow_and_update()).ok()
            };
            tokio::select! {
                biased;
                _ = timeout_at(until, self.place.changed()) => {}
                Some(count) = count => return Ok(vec![SharedEvent::new(v1::ForumEvent { count: Some(count), ..event("people", None) })]),
            }
            let (is_quiet, deadline) = (Instant::now() >= quiet_until, Instant::now() + LOOK_WITHIN);
            if is_quiet {
                // Silence must not be that of a hub which is cut off.
                self.calls.log.fresh_soon(deadline).await.map_err(CallError::from)?;
            }
            self.place.turn().await;
            let batch = self.look(deadline).await?;
            if !batch.is_empty() {
                return Ok(batch);
            }
            if is_quiet {
                self.place.journal().lock().shrink();
                return Ok(vec![self.heartbeat()]);
            }
        }
    }

    /// What there is to tell. Rights are checked anew each time.
    async fn look(&mut self, deadline: Instant) -> Result<Batch, ForumError> {
        self.place.looks();
        let log = &self.calls.log;
        self.place.journal().lock().begin(|| log.read(HubState::newest));
        let (forum, newest_facts, newest) = log.read(|state| {
            let forum = state.forum_by_key(self.key).and_then(|forum| state.forum(forum));
            (forum.map(|forum| forum.id), forum.map_or(0, |forum| forum.newest_facts), state.newest())
        });
        log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
        let now = EventCursor { record: newest, forum: forum.map_or(0, ForumId::get) };
        let cursor = self.cursor.unwrap_or(now);
        // The forum was closed, or the cursor is of a server that was restored since.
        let is_valid = cursor.record <= newest && (cursor.forum == 0 || cursor.forum == now.forum);
        let look = |session: Session<'_>, view: &HubView<'_>| {
            if session.is_shut_out_of(view.forum()) {
                return Ok::<_, Missing>(None);
            }
            let mut journal = self.place.journal().lock();
            log.read(|state| journal.update(state, self.key, view.window));
            let typing = journal.typing(view.window);
            let changes = match viewer(&self.asked, session, view).zip(forum) {
                _ if !is_valid => None,
                Some((viewer, forum)) if newest_facts > cursor.record => {
                    let shared = journal.since(cursor.record, &viewer);
                    drop(journal);
                    shared.or_else(|| {
                        log.read(|state| {
                            replay(state, (forum, self.key), cursor.record, &viewer, view.window)
                        })
                    })
                }
                _ => Some((Vec::new(), newest)),
            };
            Ok(Some(Found { changes, typing }))
        };
        let found = self.calls.look(&self.session_id, self.from, forum, deadline, look).await?;
        let Found { changes, typing } = found.ok_or(ForumError::ShutOut)?;
        let (mut batch, record) =
            changes.unwrap_or_else(|| (vec![SharedEvent::new(event("reset", Some(now)))], newest));
        self.cursor = Some(EventCursor { record, ..now });
        let is_new =
            self.typing.0.as_ref().map_or(typing.event.count != Some(0), |told| told.event != typing.event);
        self.is_typing_due = is_new && Instant::now() < self.typing.1;
        if is_new && !self.is_typing_due {
            batch.push(typing.clone());
            self.typing = (Some(typing), Instant::now() + TYPING_EVERY);
        }
        Ok(batch)
    }
}

/// The changes after a record, from the task log. It is read to its end, so a later deletion hides what it has deleted.
fn replay(
    state: &HubState,
    (forum, key): (ForumId, ForumKey),
    after: u64,
    viewer: &Viewer<'_>,
    window: Option<&ForumWindow>,
) -> Option<(Batch, u64)> {
    let count = state
        .forum(forum)?
        .newest_facts
        .checked_sub(after)
        .filter(|count| *count <= REPLAYED_MAX && after >= state.trimmed_through())?;
    let own = state
        .records_after(after)
        .take(count as usize)
        .filter(|record| record.forum == Some(forum) && record.facts().is_some());
    let mut journal = Journal::default();
    journal.begin(|| after);
    // One record too many leaves the journal without a beginning.
    own.take(WAITING_MAX + 1).for_each(|record| journal.push(record));
    journal.update(state, key, window);
    Some((journal.since(after, viewer)?.0, state.newest()))
}
