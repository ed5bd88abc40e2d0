//! A session that does something for the first time, and the user that it gets with it.

use std::sync::Arc;

use loop_atomjump::new_rows;
use loop_proto::{
    breakage::Bug,
    sites::Scope,
    v1::{self, fact::Kind as FactKind},
};

use super::{
    super::{
        evolve::Change,
        record::{FactsBody, Record, RecordBody},
        sessions::{self, Session, SessionKey},
        sites::{Entry, Key, Value},
        state::HubState,
    },
    decision::{next_record, next_user},
};

/// A session with its user.
pub(super) struct BegunSession {
    pub id: SessionKey,
    pub record: Arc<v1::SessionRecord>,
    made_user: Option<(u32, Arc<Record>)>,
    /// The id that it had before.
    left: Option<SessionKey>,
}

impl BegunSession {
    /// The session as it is kept, else a new one with a new user.
    pub fn find(state: &HubState, id: SessionKey) -> Result<Self, v1::Rejection> {
        match state.live_session(&id) {
            Some(record) => Ok(Self::known(id, record)),
            None => Self::with_new_user(state, id),
        }
    }

    /// A session that has its user.
    pub const fn known(id: SessionKey, record: Arc<v1::SessionRecord>) -> Self {
        Self { id, record, made_user: None, left: None }
    }

    /// The session as if it had never been there before.
    pub fn with_new_user(state: &HubState, id: SessionKey) -> Result<Self, v1::Rejection> {
        let (user, at) = (next_user(state)?, next_record(state, 0)?);
        let row = new_rows::anonymous_user(user, id.as_str(), state.now);
        let body = RecordBody::Facts(FactsBody::of_hubs(Default::default(), [FactKind::UserStored(row)]));
        let made = Record::new(at, state.now, None, body);
        let record = sessions::new(&id, user, at.get(), state.now);
        Ok(Self { id, record, made_user: Some((user, made)), left: None })
    }

    /// The session under another id. What the one before does next, it does as a new one: whoever else knows it must not become more
    /// than they were.
    pub fn goes_on_as(mut self, next: Option<SessionKey>) -> Self {
        if let Some(next) = next.filter(|next| *next != self.id) {
            self.left = Some(std::mem::replace(&mut self.id, next));
            self.record = Arc::new(v1::SessionRecord {
                id: next.as_str().to_owned(),
                ..v1::SessionRecord::clone(&self.record)
            });
        }
        self
    }

    /// How many records it makes: those that follow are numbered after them.
    pub fn records(&self) -> u64 {
        u64::from(self.made_user.is_some())
    }

    /// The user first, then what refers to it. The session's age begins anew.
    pub fn changes(self, state: &HubState) -> Vec<Change> {
        let followed = self.followed(state);
        let made = self.made_user.map(|(user, record)| Change::UserMade { user, record });
        let session = Session { record: self.record, stored_at: state.session_time() };
        let kept = !Bug::ForgottenSession.is_on();
        let left = self.left.map(Change::SessionEnded);
        let stored = kept.then_some(Change::SessionStored(self.id, session));
        made.into_iter().chain(left).chain(stored).chain(followed).collect()
    }

    /// Push subscriptions follow their session to its next id, so that a log-out still finds them. They end if it gets another user.
    fn followed(&self, state: &HubState) -> Vec<Change> {
        let before = self.left.unwrap_or(self.id);
        let user = state.sessions.get(&before).map(|record| record.user_id);
        match user {
            Some(user) if user != self.record.user_id => end_subscriptions(state, user, Some(before)),
            Some(user) if self.left.is_some() => {
                let follow = |(site, one): (Scope, &v1::PushSubscription)| {
                    let one = v1::PushSubscription { session: self.id.as_str().to_owned(), ..one.clone() };
                    Change::SiteEntryStored(Arc::new(Entry::of(site, Value::Push(Box::new(one)))))
                };
                subscriptions(state, user, Some(before)).map(follow).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// A user's push subscriptions in all sites, or those of one of their sessions. There are none below the level that knows them.
fn subscriptions(
    state: &HubState,
    user: u32,
    session: Option<SessionKey>,
) -> impl Iterator<Item = (Scope, &v1::PushSubscription)> {
    let all = state
        .sites
        .of_staff(user)
        .flat_map(|site| state.sites.subscriptions(site).map(move |one| (site, one)));
    all.filter(move |(_, one)| one.user_id == user && session.is_none_or(|key| one.session == key.as_str()))
}

/// Removes them.
pub(super) fn end_subscriptions(state: &HubState, user: u32, session: Option<SessionKey>) -> Vec<Change> {
    let removed = subscriptions(state, user, session).map(|(site, one)| Key::of_subscription(site, one.id));
    removed.map(Change::SiteEntryRemoved).collect()
}
