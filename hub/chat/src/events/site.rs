//! One of a site's staff or bots, who follows the events of all its forums and its inbox.
//!
//! A site has few such readers, so each reads the task log by itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::{
    StreamExt,
    future::{BoxFuture, ready},
    stream,
};
use loop_atomjump::{People, Viewer, fake_ip};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_fleet::mesh::company::Seat;
use loop_hub_gateway::{CallError, EventCursor, Events, SharedEvent, SiteError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{
    HubState, Record, RecordBody,
    sites::{Entry, Key, Kind, SiteRole, Sites, Value},
};
use prost::Message as _;
use tokio::time::Instant;

use super::{
    conversations::{Written, missed, recent_first},
    follow::{Batch, Follower, REPLAYED_MAX, Wake, follow},
    same_user::SameUser,
};
use crate::{
    calls::Calls,
    describe::{author_of_held, name_or_id, people_of},
    inbox_items::{arrival, conversation_id, item_id},
    sites::NO_SITE,
    watchers::{
        Place,
        journal::{Journal, event},
        key_of_site,
    },
};

/// A position beyond the log, which gets a reset.
const LOST: u64 = u64::MAX;
/// The sites of one person that a stream counts, and shows them present in.
const SITES_MAX: usize = 100;

struct SiteFollower {
    calls: Arc<Calls>,
    group_id: u64,
    site: Scope,
    session_id: String,
    place: Place,
    /// It has every change through this record.
    record: u64,
    /// The version of the rows that it has.
    rows_version: u64,
    /// The items of the inbox that it was told of, and the version of the status at that time.
    inbox: (BTreeSet<String>, Option<u64>),
    /// The table as of the last look, to find the conversations that have changed.
    sites: Sites,
    /// The highest id of any forum at the last look.
    last_forum: u32,
    /// That of the conversations which it knows; 0 for a reader who is told of none.
    digest: u32,
    /// It has come with a cursor, and has not looked yet.
    is_resuming: bool,
    /// The user of a person, who is also told of their other sites; `None`: a bot.
    person: Option<u32>,
    /// How many conversations wait in these, and the newest question, as they were told.
    unanswered: (u32, u32),
    /// Tell the visitors of their desks that somebody of the team is there.
    _seats: Vec<Seat>,
}

impl Calls {
    /// What has changed in a site since `cursor`, and from then on what changes. It ends with the reader's role.
    pub fn site_events(
        self: Arc<Self>,
        site: &str,
        session_id: String,
        cursor: Option<EventCursor>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Events, SiteError>> {
        let site = Scope::of_site(site.as_bytes());
        Box::pin(async move {
            let site = site.ok_or(NO_SITE)?;
            let place = self.watchers.enter(key_of_site(site));
            place.shared().scope = Some(site);
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let same_user = SameUser::new(&self.log, &session_id);
            let group_id = self.log.group_id();
            let now = EventCursor::new(self.log.read(HubState::newest), None, group_id);
            let is_valid = |cursor: EventCursor| {
                cursor.leads_to(EventCursor::new(now.record, ForumId::new(cursor.forum), group_id))
                    && !self.watchers.were_rows_replaced_after(cursor.record)
            };
            let record =
                cursor.map_or(now.record, |cursor| if is_valid(cursor) { cursor.record } else { LOST });
            let rows_version = place.shared().rows_version;
            let (sites, is_staff, person) = self.log.read(|state| {
                let is_staff = state.site_role(site, &session_id) >= SiteRole::Moderator;
                let is_person = is_staff && state.bot(site, &session_id).is_none();
                (state.sites().clone(), is_staff, state.user_of(&session_id).filter(|_| is_person))
            });
            let others = sites_of(&sites, person).filter(|other| *other != site && sites.is_desk(*other));
            let seat = |site| {
                let (mut seat, _) = self.company.seat(key_of_site(site), None);
                seat.shows(person.is_some());
                seat
            };
            let seats = others.chain([site]).map(seat).collect();
            let last_forum = self.log.read(last_forum_of);
            let digest = match cursor {
                _ if !is_staff => 0,
                Some(cursor) => cursor.forum,
                None => sites.conversation_digest(site),
            };
            let mut follower = SiteFollower {
                calls: self,
                group_id,
                site,
                session_id,
                place,
                record,
                rows_version,
                inbox: Default::default(),
                sites,
                last_forum,
                digest,
                is_resuming: cursor.is_some(),
                person,
                unanswered: (0, 0),
                _seats: seats,
            };
            let mut first = follower.look(deadline).await?;
            first.push(follower.heartbeat());
            let following = follow(Box::new(follower)).filter_map(|batch| ready(batch.ok().map(Ok)));
            let events = stream::iter([Ok(first)]).chain(following).boxed();
            Ok(same_user.guard(events).boxed())
        })
    }
}

fn last_forum_of(state: &HubState) -> u32 {
    u32::try_from(state.ids().forum.saturating_sub(1)).unwrap_or(u32::MAX)
}

fn sites_of(sites: &Sites, person: Option<u32>) -> impl Iterator<Item = Scope> {
    person.into_iter().flat_map(|user| sites.of_staff(user)).take(SITES_MAX)
}

impl Follower for SiteFollower {
    type Item = Batch;
    type Error = SiteError;

    fn log(&self) -> &AgreedLog {
        &self.calls.log
    }

    async fn woken(&mut self) -> Wake {
        self.place.changed().await;
        Wake::Change
    }

    async fn poll(&mut self, wake: Wake, deadline: Instant) -> Result<Option<Self::Item>, Self::Error> {
        let batch = Some(self.look(deadline).await?).filter(|batch| !batch.is_empty());
        Ok(batch.or_else(|| (wake == Wake::Silence).then(|| vec![self.heartbeat()])))
    }
}

impl SiteFollower {
    fn cursor(&self) -> EventCursor {
        let mut cursor = EventCursor::new(self.record, None, self.group_id);
        cursor.forum = self.digest;
        cursor
    }

    fn heartbeat(&self) -> Arc<SharedEvent> {
        SharedEvent::new(event("heartbeat", Some(self.cursor())))
    }

    async fn look(&mut self, deadline: Instant) -> Result<Batch, SiteError> {
        self.place.looks();
        let rows_version = self.place.shared().rows_version;
        if std::mem::replace(&mut self.rows_version, rows_version) != rows_version {
            self.record = LOST;
        }
        let (log, mut people) = (&self.calls.log, BTreeMap::new());
        let forums = log.read(|state| {
            self.role(state).map(|_| self.records(state).unwrap_or_default().into_keys().collect::<Vec<_>>())
        })?;
        for forum in forums {
            // Without its window, a forum's messages still come, and mention nobody.
            let found =
                self.calls.windows.read(Some(forum), deadline, |view| Ok(people_of(view.window))).await;
            people.insert(forum, found.unwrap_or_default());
        }
        let version = Some(self.place.shared().status_version);
        let (changes, inbox, conversations, (newest, sites, last_forum)) = log.read(|state| {
            let moderates = self.role(state)? >= SiteRole::Moderator;
            Ok::<_, SiteError>((
                self.changes(state, people).filter(|_| !self.may_have_lost_forum(state)),
                (moderates && self.inbox.1 != version).then(|| self.items(state)),
                moderates.then(|| self.is_resuming.then(|| self.written(state))),
                (state.newest(), state.sites().clone(), last_forum_of(state)),
            ))
        })?;
        let before = std::mem::replace(&mut self.sites, sites);
        self.last_forum = last_forum;
        (self.record, self.is_resuming) = (newest, false);
        let conversations = match conversations {
            Some(Some(written)) => self.missed_conversations(&written),
            Some(None) => Some(self.changed_conversations(&before)),
            None => Some(BTreeSet::new()),
        };

        let reset = (changes.is_none() || conversations.is_none()).then(|| event("reset", None));
        let told = |key| v1::ForumEvent { item: Some(conversation_id(&key)), ..event("conversation", None) };
        let conversations = conversations.into_iter().flatten().map(told);
        let mut events: Vec<_> =
            reset.into_iter().chain(conversations).chain(changes.into_iter().flatten()).collect();
        // The events are ordered only within each forum, so only the last one can move the cursor.
        if let Some(last) = events.last_mut() {
            last.cursor = Some(self.cursor().to_string());
        }
        if let Some(items) = inbox {
            let (told, _) = std::mem::replace(&mut self.inbox, (items.keys().cloned().collect(), version));
            let settled = told.iter().filter(|id| !items.contains_key(*id));
            events.extend(
                settled.map(|id| v1::ForumEvent { item: Some(id.clone()), ..event("settled", None) }),
            );
            events.extend(items.into_iter().filter(|(id, _)| !told.contains(id)).map(|(_, event)| event));
        }
        events.extend(self.unanswered());
        Ok(events.into_iter().map(SharedEvent::new).collect())
    }

    /// The conversations that have changed since the last look.
    fn changed_conversations(&mut self, before: &Sites) -> BTreeSet<Key> {
        let is_own = |key: &Key| key.scope == self.site && key.kind == Kind::Conversation;
        let changed: BTreeSet<_> = self.sites.changed_since(before).filter(is_own).collect();
        self.digest ^= before.conversation_digest(self.site) ^ self.sites.conversation_digest(self.site);
        changed
    }

    /// Those that have changed since its cursor; `None`: that cannot be told.
    fn missed_conversations(&mut self, written: &[Written]) -> Option<BTreeSet<Key>> {
        let before = std::mem::replace(&mut self.digest, self.sites.conversation_digest(self.site));
        missed(&self.sites, self.site, before, written, recent_first(&self.sites, self.site))
    }

    /// The messages that were stored behind the cursor, also those that the reader sees only in a conversation.
    fn written(&self, state: &HubState) -> Vec<Written> {
        let records = self.records(state).into_iter().flat_map(BTreeMap::into_values).flatten();
        let facts = records.filter_map(|record| v1::Facts::decode(record.facts()?.facts.clone()).ok());
        let written = |fact: v1::Fact| {
            let v1::fact::Kind::MessageStored(row) = fact.kind? else { return None };
            let forum = state.forum(ForumId::new(row.forum_id)?)?.key;
            Some(Written { id: row.id, forum, users: [row.author_id, row.whisper_to_id] })
        };
        facts.flat_map(|facts| facts.facts).filter_map(written).collect()
    }

    /// Other sites wake nobody here, so their questions come with the next heartbeat.
    fn unanswered(&mut self) -> Option<v1::ForumEvent> {
        let each = sites_of(&self.sites, self.person).map(|site| self.sites.unanswered(site));
        let now = each.fold((0, 0), |(sum, newest), (count, question)| (sum + count, question.max(newest)));
        (std::mem::replace(&mut self.unanswered, now) != now)
            .then(|| v1::ForumEvent { count: Some(now.0), ..event("unanswered", None) })
    }

    fn role(&self, state: &HubState) -> Result<SiteRole, SiteError> {
        let role = state.site_role(self.site, &self.session_id);
        let is_allowed = state.is_of_team(self.site, &self.session_id);
        state.sites().site(self.site).filter(|_| is_allowed).map(|_| role).ok_or(NO_SITE)
    }

    /// The site's facts behind the cursor, by forum; `None`: the log does not reach back so far.
    fn records<'a>(&self, state: &'a HubState) -> Option<BTreeMap<ForumId, Vec<&'a Arc<Record>>>> {
        state
            .newest()
            .checked_sub(self.record)
            .filter(|behind| *behind <= REPLAYED_MAX && self.record >= state.trimmed_through())?;
        let mut records = BTreeMap::<_, Vec<_>>::new();
        for record in state.records_after(self.record).filter(|record| record.facts().is_some()) {
            let forum = record.forum.and_then(|forum| state.forum(forum));
            if let Some(forum) = forum.filter(|forum| state.sites().of_forum(forum.key) == Some(self.site)) {
                records.entry(forum.id).or_default().push(record);
            }
        }
        Some(records)
    }

    /// Whether an operator may have closed one of the site's forums since the cursor. Its messages vanish without `removed` events.
    fn may_have_lost_forum(&self, state: &HubState) -> bool {
        let is_forced = |record: &Arc<Record>| matches!(record.body, RecordBody::Closed { forced: true, .. });
        if !state.records_after(self.record).any(is_forced) {
            return false;
        }
        let was_own = |key: ForumKey| self.sites.forum(self.site, key).is_some();
        let is_gone = |key: Key| {
            key.kind == Kind::Forum && was_own(ForumKey(key.id)) && state.sites().get(&key).is_none()
        };
        let is_any_gone = state.sites().changed_since(&self.sites).any(is_gone);
        let is_any_reopened = state.forums_after(self.last_forum).any(|forum| was_own(forum.key));
        // A reader who has just come back has no earlier table, and the record does not name the site.
        self.is_resuming || is_any_gone || is_any_reopened
    }

    /// `None`: changes were lost.
    fn changes(
        &self,
        state: &HubState,
        mut people: BTreeMap<ForumId, People>,
    ) -> Option<Vec<v1::ForumEvent>> {
        let (address, mut events) = (fake_ip(self.session_id.as_bytes()), Vec::new());
        let user = state.user_of(&self.session_id);
        for (forum, records) in self.records(state)? {
            let (key, mut journal) =
                (state.forum(forum)?.key, Journal::replayed(self.record, records.into_iter()));
            journal.update(state, (self.group_id, key), || people.remove(&forum).unwrap_or_default());
            let guests = user.map(|user| state.guests_in(Some(key), user)).unwrap_or_default();
            let reads_notes = state.reads_notes(&self.session_id, key);
            let viewer = Viewer { guests, reads_notes, ..Viewer::new(user, &address) };
            let named = |one: Arc<SharedEvent>| v1::ForumEvent {
                forum: self.name_of(state, key),
                cursor: None,
                ..one.event.clone()
            };
            events.extend(journal.since(self.record, |row| viewer.sees(row))?.0.into_iter().map(named));
        }
        Some(events)
    }

    fn name_of(&self, state: &HubState, forum: ForumKey) -> Option<String> {
        state.sites().forum(self.site, forum).map(|_| name_or_id(state, self.site, forum))
    }

    /// The items that wait, by their ids.
    fn items(&self, state: &HubState) -> BTreeMap<String, v1::ForumEvent> {
        let describe = |entry: &Entry| match &entry.value {
            Value::Held(held) => {
                let author = Some(author_of_held(held));
                let message = v1::ChatMessage {
                    at: held.at_s,
                    author,
                    text: held.text.clone(),
                    private: held.to_staff,
                    to_staff: held.to_staff.then_some(true),
                    ..Default::default()
                };
                let (forum, reason) = (Some(held.forum.clone()), Some(held.reason.clone()));
                Some(v1::ForumEvent { message: Some(message), forum, reason, ..event("held", None) })
            }
            Value::Report(report) | Value::Private(report) => {
                let kind = if entry.key.kind == Kind::Report { "reported" } else { "private" };
                let forum = ForumKey::from_bytes(&report.forum_key).and_then(|key| self.name_of(state, key));
                Some(v1::ForumEvent {
                    ids: vec![report.message_id],
                    forum,
                    reason: Some(report.reason.clone()),
                    ..event(kind, None)
                })
            }
            _ => None,
        };
        let entries = [Kind::Held, Kind::Report, Kind::Private]
            .into_iter()
            .flat_map(|kind| state.sites().of_kind(self.site, kind));
        let own = entries.filter(|entry| arrival(entry, state.user_of(&self.session_id)).is_some());
        own.filter_map(|entry| {
            Some((item_id(entry), v1::ForumEvent { item: Some(item_id(entry)), ..describe(entry)? }))
        })
        .collect()
    }
}
