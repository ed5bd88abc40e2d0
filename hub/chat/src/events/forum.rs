//! One reader who follows a forum's events from a cursor.
//!
//! Nothing is queued for a reader. It takes what is new from the forum's journal whenever it can send. One that is further behind, or comes
//! from another hub, reads the task log instead, and gets a reset where that is too far back.

use std::{net::IpAddr, pin::Pin, sync::Arc, time::Duration};

use futures::{
    StreamExt,
    future::{BoxFuture, OptionFuture},
    stream,
};
use loop_atomjump::{ForumWindow, ReadView, Session, Viewer, viewer};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_fleet::mesh::company::Seat;
use loop_hub_gateway::{Asker, CallError, EventCursor, Events, ForumError, MessageError, Query, SharedEvent};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, ForumKey},
    v1,
};
use loop_raft_store::machine::HubState;
use prost::Message as _;
use tokio::{
    sync::watch,
    time::{Instant, Sleep, sleep, sleep_until},
};

use super::{
    follow::{Batch, Follower, HEARTBEAT_EVERY, REPLAYED_MAX, Wake, follow},
    same_user::SameUser,
};
use crate::{
    access::Grant,
    calls::{Calls, Origin},
    describe::{Describer, people_of},
    sites::status_of,
    watchers::{
        LastLook, Place, Readers,
        journal::{Journal, event},
    },
    windows::{HubView, LISTED_MESSAGES, LOADED_MESSAGES},
};

const TYPING_EVERY: Duration = Duration::from_secs(1);
/// For so long, a typing event that is due waits for a message with which it can share a write.
const TYPING_LINGER: Duration = Duration::from_millis(200);
/// While somebody types, a reader looks so often whether their notice has ended.
const TYPING_CHECK_EVERY: Duration = Duration::from_secs(2);
const CHEAP_REPLAY_MAX: u64 = 200;

pub(super) struct ForumFollower {
    pub calls: Arc<Calls>,
    pub key: ForumKey,
    pub session_id: String,
    pub from: IpAddr,
    /// The fake address of the session.
    pub ip: String,
    /// `None` only before the first look.
    pub cursor: Option<EventCursor>,
    group_id: u64,
    name: String,
    place: Place,
    typing: TypingThrottle,
    /// The version at which its status was last worked out, and that status, encoded.
    status: Option<(u64, Vec<u8>)>,
    /// The version of the rows that its list has; `None`: they were replaced while it was away.
    rows_version: Option<u64>,
    /// When it next looks for what changes without a sign: bans lapse, sessions log in, and crowds grow.
    check_at: Instant,
    people: Option<People>,
}

/// Tells a reader who types at most once in [`TYPING_EVERY`].
struct TypingThrottle {
    told: Option<Arc<SharedEvent>>,
    next_at: Instant,
    /// While a change is held back, this timer says when to send it even without a message.
    held_until: Option<Pin<Box<Sleep>>>,
    /// While somebody types, this timer says when to look again.
    next_check: Option<Pin<Box<Sleep>>>,
}

impl TypingThrottle {
    /// The event, if it is news and its time has come.
    fn pass(&mut self, typing: Arc<SharedEvent>) -> Option<Arc<SharedEvent>> {
        if typing.event.count == Some(0) {
            self.next_check = None;
        } else if self.next_check.as_ref().is_none_or(|check| check.deadline() <= Instant::now()) {
            self.next_check = Some(Box::pin(sleep(TYPING_CHECK_EVERY)));
        }

        let is_new =
            self.told.as_ref().map_or(typing.event.count != Some(0), |told| told.event != typing.event);
        if is_new && Instant::now() < self.next_at {
            self.held_until.get_or_insert_with(|| Box::pin(sleep_until(self.next_at + TYPING_LINGER)));
            return None;
        }
        self.held_until = None;
        if !is_new {
            return None;
        }
        self.next_at = Instant::now() + TYPING_EVERY;
        Some(self.told.insert(typing).clone())
    }
}

/// Counts a reader among the people who show the forum, until it is dropped.
struct People {
    seat: Seat,
    changes: watch::Receiver<usize>,
    told: usize,
}

/// What one look has found.
struct Found {
    /// `None`: changes were lost.
    changes: Option<(Batch, u64)>,
    typing: Arc<SharedEvent>,
}

impl Calls {
    /// Returns whether a query follows a forum from so far back that it may cost a long walk through the log.
    pub fn is_far_behind(&self, query: &Query) -> bool {
        let cursor = match query {
            Query::Events { cursor, .. } => *cursor,
            Query::Follow(after) => self.cursor_of(after.as_ref()),
            _ => None,
        };
        cursor.is_some_and(|cursor| {
            self.log.read(HubState::newest).saturating_sub(cursor.record) > CHEAP_REPLAY_MAX
        })
    }

    /// What has changed since `cursor`, and from then on what changes, until this hub cannot know that any more.
    pub fn events(
        self: Arc<Self>,
        asker: Asker,
        cursor: Option<EventCursor>,
        seat: Option<u64>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Events, MessageError>> {
        Box::pin(async move {
            let key = asker.forum_key().ok_or(MessageError::NotFound("forum must name a forum"))?;
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let same_user = SameUser::new(&self.log, &asker.client.session_id);
            let mut follower = ForumFollower::new(self, key, asker, cursor);
            let mut first = follower.look(deadline).await?;
            follower.status_change(true);
            first.push(follower.heartbeat());
            // Only somebody who may read the forum counts.
            follower.people = seat.map(|page| {
                let (mut seat, changes) = follower.calls.company.seat(key, Some(page));
                seat.shows(true);
                People { seat, changes, told: 0 }
            });
            let events = stream::iter([Ok(first)]).chain(follow(follower)).boxed();
            Ok(same_user.guard(events).boxed())
        })
    }
}

impl Follower for ForumFollower {
    type Item = Batch;
    type Error = ForumError;

    fn log(&self) -> &AgreedLog {
        &self.calls.log
    }

    async fn woken(&mut self) -> Wake {
        let typing_due = OptionFuture::from(self.typing.held_until.as_mut());
        let check_due = OptionFuture::from(self.typing.next_check.as_mut());
        let recounted = async { self.people.as_mut()?.changes.changed().await.ok() };
        tokio::select! {
            biased;
            () = self.place.changed() => Wake::Change,
            Some(()) = typing_due => Wake::Change,
            Some(()) = check_due => Wake::Change,
            Some(()) = recounted => Wake::Recount,
        }
    }

    async fn poll(&mut self, wake: Wake, deadline: Instant) -> Result<Option<Batch>, ForumError> {
        if wake == Wake::Recount {
            return Ok(self.people_change().map(|event| vec![event]));
        }
        let mut batch = match self.share_last_look() {
            Some(batch) => batch,
            None => Box::pin(self.look(deadline)).await?,
        };
        let is_check_due = wake == Wake::Silence || Instant::now() >= self.check_at;
        batch.extend(self.status_change(is_check_due));
        if is_check_due {
            self.check_at = Instant::now() + HEARTBEAT_EVERY;
            batch.extend(self.people_change());
        }
        if batch.is_empty() && wake == Wake::Silence {
            self.place.shared().journal.shrink();
            batch.push(self.heartbeat());
        }
        Ok(Some(batch).filter(|batch| !batch.is_empty()))
    }
}

impl ForumFollower {
    pub fn new(calls: Arc<Calls>, key: ForumKey, asker: Asker, cursor: Option<EventCursor>) -> Box<Self> {
        let (place, now) = (calls.watchers.enter(key), Instant::now());
        let is_outdated = cursor.is_some_and(|cursor| calls.watchers.were_rows_replaced_after(cursor.record));
        let rows_version = (!is_outdated).then(|| place.shared().rows_version);
        Box::new(Self {
            key,
            name: String::from_utf8_lossy(asker.forum_name().unwrap_or_default()).into_owned(),
            ip: asker.client.fake_ip(),
            session_id: asker.client.session_id,
            from: asker.client.address,
            cursor,
            group_id: calls.log.group_id(),
            calls,
            place,
            typing: TypingThrottle { told: None, next_at: now, held_until: None, next_check: None },
            status: None,
            rows_version,
            check_at: now + HEARTBEAT_EVERY,
            people: None,
        })
    }

    fn heartbeat(&self) -> Arc<SharedEvent> {
        SharedEvent::new(event("heartbeat", self.cursor))
    }

    /// The event that says how many people show the forum, if that has changed.
    fn people_change(&mut self) -> Option<Arc<SharedEvent>> {
        let people = self.people.as_mut()?;
        let total = people.seat.total();
        let count = u32::try_from(total).ok();
        (std::mem::replace(&mut people.told, total) != total)
            .then(|| SharedEvent::new(v1::ForumEvent { count, ..event("people", None) }))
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

    /// What there is to tell, if another reader has looked at the present state already, and nothing new is private.
    ///
    /// So one reader of a crowd does the work of [`Self::look`] for all. The others check their rights only in a restricted forum.
    fn share_last_look(&mut self) -> Option<Batch> {
        self.place.looks();
        let cursor = self.cursor?;
        let shared = self.place.shared();
        // The version is read under the lock, so the journal has nothing of a later state.
        let last = shared
            .last_look
            .as_ref()
            .filter(|last| last.state_version == self.calls.watchers.state_version())?;
        if self.rows_version != Some(shared.rows_version) || !cursor.leads_to(last.now) {
            return None;
        }
        let (mut batch, typing) = shared.journal.for_everybody_since(cursor.record)?;
        let now = last.now;
        let readers = last.readers.clone();
        drop(shared);

        if let Readers::Restricted(row) = readers
            && !self.may_read(&row)
        {
            return None;
        }
        self.cursor = Some(now);
        batch.extend(self.typing.pass(typing));
        Some(batch)
    }

    fn may_read(&self, row: &v1::ForumStored) -> bool {
        let log = &self.calls.log;
        let now = log.now();
        let (visitor, grant) =
            log.read(|state| Grant::of_session(state, &self.session_id, ForumId::new(row.id), now));
        grant.is_some() && !visitor.told().is_shut_out_of(Some(row))
    }

    /// What there is to tell. Rights are checked anew each time.
    pub async fn look(&mut self, deadline: Instant) -> Result<Batch, ForumError> {
        self.place.looks();
        let state_version = self.calls.watchers.state_version();
        let log = &self.calls.log;
        let rows_version = {
            let mut shared = self.place.shared();
            shared.journal.begin(|| log.read(HubState::newest));
            shared.rows_version
        };
        let are_rows_kept = self.rows_version.replace(rows_version) == Some(rows_version);
        let (forum, newest_facts, newest) = log.read(|state| {
            let forum = state.forum_by_key(self.key).and_then(|forum| state.forum(forum));
            (forum.map(|forum| forum.id), forum.map_or(0, |forum| forum.newest_facts), state.newest())
        });
        log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
        let (group_id, key) = (self.group_id, self.key);
        let now = EventCursor::new(newest, forum, group_id);
        let cursor = self.cursor.unwrap_or(now);
        let is_lost = log.read(|state| state.recovery_without(cursor.record).is_some());
        let is_valid = are_rows_kept && !is_lost && cursor.leads_to(now);
        let look = |messages, session: Session<'_>, view: &HubView<'_>| {
            let mut shared = self.place.shared();
            let journal = &mut shared.journal;
            // Typing notices are among the newest rows, but a mention can mean any recent author.
            let is_replayed = is_valid && newest_facts > cursor.record && !journal.reaches(cursor.record);
            if messages < LOADED_MESSAGES && (is_replayed || journal.may_mention()) {
                return Ok(None);
            }
            log.read(|state| journal.update(state, (group_id, key), || people_of(view.window)));
            let is_shown = |notice: &v1::MessageStored| !self.calls.time_left_of(notice).is_zero();
            let typing = journal.typing(view.window, is_shown, |author| {
                log.read(|state| Describer::new(state, Some(key), &Default::default()).identify(author));
            });
            if shared.last_look.as_ref().is_none_or(|last| last.state_version < state_version) {
                let readers = log.read(|state| readers_of(state, forum, view.forum()));
                shared.last_look = readers.map(|readers| LastLook { state_version, now, readers });
            }
            let changes = match viewer(&self.ip, session, view).zip(forum) {
                _ if !is_valid => None,
                Some((viewer, forum)) if newest_facts > cursor.record => {
                    let in_journal = shared.journal.since(cursor.record, |row| viewer.sees(row));
                    drop(shared);
                    in_journal.or_else(|| {
                        log.read(|state| {
                            replay(state, forum, (group_id, key), cursor.record, &viewer, view.window)
                        })
                    })
                }
                _ => Some((Vec::new(), newest)),
            };
            Ok(Some(Found { changes, typing }))
        };
        let mut messages = LISTED_MESSAGES;
        let Found { changes, typing } = loop {
            let look = |session: Session<'_>, view: &HubView<'_>| look(messages, session, view);
            let entered =
                self.calls.enter(&self.session_id, self.from, forum, messages, deadline, look).await?;
            match entered.ok_or(ForumError::ShutOut)?.found {
                Some(found) => break found,
                None => messages = LOADED_MESSAGES,
            }
        };
        let (mut batch, record) =
            changes.unwrap_or_else(|| (vec![SharedEvent::new(event("reset", Some(now)))], newest));
        name_recipients(&self.calls, Origin { forum: Some(key), client: self.from, deadline }, &mut batch)
            .await;
        self.cursor = Some(EventCursor::new(record, forum, group_id));
        batch.extend(self.typing.pass(typing));
        Ok(batch)
    }
}

/// Names the recipients in a reader's private events. The journal cannot wait for that look-up.
async fn name_recipients(calls: &Calls, origin: Origin, batch: &mut Batch) {
    let messages = batch.iter().filter_map(|shared| shared.event.message.as_ref());
    let ids: Vec<u32> =
        messages.filter(|message| message.recipient.is_some()).map(|message| message.id).collect();
    if ids.is_empty() {
        return;
    }
    let mut described = Box::pin(calls.describe_again(origin, &ids, &[])).await;
    for shared in batch {
        let id = shared.event.message.as_ref().map(|message| message.id);
        let Some(v1::ChatMessage { recipient, .. }) = id.and_then(|id| described.remove(&id)) else {
            continue;
        };
        let message = shared.event.message.clone().map(|message| v1::ChatMessage { recipient, ..message });
        *shared = SharedEvent::new(v1::ForumEvent { message, ..shared.event.clone() });
    }
}

/// Returns who may read a forum that has this row, or `None` if nobody has written there yet.
fn readers_of(state: &HubState, forum: Option<ForumId>, row: Option<&v1::ForumStored>) -> Option<Readers> {
    let forum = state.forum(forum?)?;
    let row = row?;
    let is_open_to_all = state.is_open_to_all(forum) && row.password_hash.is_none();
    Some(if is_open_to_all { Readers::Everybody } else { Readers::Restricted(Arc::new(row.clone())) })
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
    events.retain(|one| one.event.ids.is_empty() || !Bug::RemovalsUnreplayed.is_on());
    Some((events, state.newest()))
}
