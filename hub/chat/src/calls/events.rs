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
    breakage::{self, Breakage},
    ids::{ForumId, ForumKey},
    v1,
};
use loop_raft_store::machine::HubState;
use parking_lot::MutexGuard;
use prost::Message as _;
use tokio::time::{Instant, timeout_at};

use super::{
    journal::{Journal, event, people_of},
    parts::{Calls, decoded},
    watchers::Place,
};
use crate::{
    sites::status_of,
    windows::{HubView, Missing},
};

/// Less than the minute after which proxies drop what is silent.
pub(super) const HEARTBEAT_EVERY: Duration = Duration::from_secs(10);
const TYPING_EVERY: Duration = Duration::from_secs(1);
/// The window may have to be loaded again.
pub(super) const LOOK_WITHIN: Duration = Duration::from_secs(5);
/// Records of all forums that one reader may go through. Nothing is applied meanwhile.
pub(super) const REPLAYED_MAX: u64 = 200_000;
const CHEAP_REPLAY_MAX: u64 = 200;

pub(super) type Batch = Vec<Arc<SharedEvent>>;

struct Follower {
    calls: Arc<Calls>,
    group_id: u64,
    key: ForumKey,
    name: String,
    session_id: String,
    from: IpAddr,
    asked: Call,
    place: Place,
    /// `None` only before the first look.
    cursor: Option<EventCursor>,
    /// What it was last told of who types, and from when on it may be told again.
    typing: (Option<Arc<SharedEvent>>, Instant),
    is_typing_due: bool,
    /// The version at which its status was last worked out, and that status, encoded.
    status: Option<(u64, Vec<u8>)>,
    /// The version of the rows that its list has.
    rows_version: u64,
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
    /// Whether a reader who comes with this cursor may cost a long walk through the log.
    pub fn is_far_behind(&self, cursor: Option<EventCursor>) -> bool {
        cursor.is_some_and(|cursor| {
            self.log.read(HubState::newest).saturating_sub(cursor.record) > CHEAP_REPLAY_MAX
        })
    }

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
            let name = String::from_utf8_lossy(call.forum_name().unwrap_or_default()).into_owned();
            let (asked, place) = (decoded(&mut call), self.watchers.enter(key));
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let (session_id, from, typing) = (call.request.session_id, call.from, (None, Instant::now()));
            let rows_version = place.shared().rows_version;
            let mut follower = Follower {
                group_id: self.log.group_id(),
                name,
                rows_version,
                status: None,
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
            follower.status_change(true);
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
            let mut batch = self.look(deadline).await?;
            // Bans lapse and sessions log in without a sign.
            batch.extend(self.status_change(is_quiet));
            if !batch.is_empty() {
                return Ok(batch);
            }
            if is_quiet {
                self.place.shared().journal.shrink();
                return Ok(vec![self.heartbeat()]);
            }
        }
    }

    /// The event that says that its status has changed, if it has.
    fn status_change(&mut self, is_due: bool) -> Option<Arc<SharedEvent>> {
        let version = self.place.shared().status_version;
        if !is_due && self.status.as_ref().is_some_and(|(known, _)| *known == version) {
            return None;
        }
        let (scope, status) = status_of(&self.calls, &self.name, &self.session_id, self.from);
        self.place.shared().scope = scope;
        // The end of a ban is worked out from the present time, and may differ by a second.
        let status = v1::ForumStatus { until_s: 0, ..status }.encode_to_vec();
        let (_, before) = self.status.replace((version, status.clone()))?;
        (before != status).then(|| SharedEvent::new(event("status", None)))
    }

    /// What there is to tell. Rights are checked anew each time.
    async fn look(&mut self, deadline: Instant) -> Result<Batch, ForumError> {
        self.place.looks();
        let log = &self.calls.log;
        let rows_version = {
            let mut shared = self.place.shared();
            shared.journal.begin(|| log.read(HubState::newest));
            shared.rows_version
        };
        let are_rows_kept = std::mem::replace(&mut self.rows_version, rows_version) == rows_version;
        let (forum, newest_facts, newest) = log.read(|state| {
            let forum = state.forum_by_key(self.key).and_then(|forum| state.forum(forum));
            (forum.map(|forum| forum.id), forum.map_or(0, |forum| forum.newest_facts), state.newest())
        });
        log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
        let (group_id, key) = (self.group_id, self.key);
        let now = EventCursor::new(newest, forum, group_id);
        let cursor = self.cursor.unwrap_or(now);
        let is_valid = are_rows_kept && cursor.leads_to(now);
        let look = |session: Session<'_>, view: &HubView<'_>| {
            if session.is_shut_out_of(view.forum()) {
                return Ok::<_, Missing>(None);
            }
            let mut journal = MutexGuard::map(self.place.shared(), |shared| &mut shared.journal);
            log.read(|state| journal.update(state, (group_id, key), || people_of(view.window)));
            let typing = journal.typing(view.window);
            let changes = match viewer(&self.asked, session, view).zip(forum) {
                _ if !is_valid => None,
                Some((viewer, forum)) if newest_facts > cursor.record => {
                    let shared = journal.since(cursor.record, |row| viewer.sees(row));
                    drop(journal);
                    shared.or_else(|| {
                        log.read(|state| {
                            replay(state, forum, (group_id, key), cursor.record, &viewer, view.window)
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
        self.cursor = Some(EventCursor::new(record, forum, group_id));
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

/// The changes after a record, from the task log.
fn replay(
    state: &HubState,
    forum: ForumId,
    group_and_key: (u64, ForumKey),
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
    let mut journal = Journal::replayed(after, own);
    journal.update(state, group_and_key, || people_of(window));
    let (mut events, _) = journal.since(after, |row| viewer.sees(row))?;
    events.retain(|one| one.event.ids.is_empty() || !breakage::is_on(Breakage::RemovalsUnreplayed));
    Some((events, state.newest()))
}
