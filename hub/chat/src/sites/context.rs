//! One request about a site: who makes it, where, and how its changes are stored and logged.

use loop_hub_gateway::{CallError, SiteCall, SiteError};
use loop_proto::{
    ids::{ForumId, ForumKey, HubTime},
    session::IdempotencyKey,
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState, Mailbox,
    command::SITE_BATCH_MAX,
    sites::{Entry, Key, Kind, SiteRole, Value},
};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    calls::{Calls, actor, not_changed},
    describe::told_address,
    screening,
};

/// Items in a page of a list.
const PAGE: usize = 100;
/// For so long a repeat is recognised, as that of a message is.
const RECEIPT_S: u64 = 15 * 60;

pub(crate) const NO_SITE: SiteError = SiteError::NotFound("there is no such site, or you have no role in it");
pub(super) const NO_MESSAGE: SiteError = SiteError::NotFound("there is no such message in this forum");

pub(super) type Reply = Result<v1::SiteReply, SiteError>;

/// A request, as of a state that has all that was acknowledged before it.
pub(super) struct Context<'a> {
    pub calls: &'a Calls,
    pub call: &'a SiteCall,
    /// `None`: it names no site, and no forum that somebody moderates.
    pub scope: Option<Scope>,
    pub role: SiteRole,
    pub now: HubTime,
    pub deadline: Instant,
    /// `None`: it has no idempotency key, or needs no receipt.
    pub claim: Option<Claim>,
}

/// What a request with an idempotency key leaves for its repeats.
pub(super) struct Claim {
    pub key: IdempotencyKey,
    /// Where its receipt stands.
    pub place: Key,
    pub nonce: u64,
    /// The receipt goes with the first change that has an entry of this kind; `None`: with the first one.
    pub carrier: Option<Kind>,
    /// The receipt, until a change has stored it.
    pub unstored: Mutex<Option<v1::SiteReceipt>>,
}

impl Claim {
    /// The receipt, if this change is to store it. It notes what a repeat's answer needs of each change.
    fn receipt_for(&self, site: Scope, store: &[Entry], remove: &[v1::SiteEntry]) -> Option<v1::SiteReceipt> {
        let mut unstored = self.unstored.lock();
        let receipt = unstored.as_mut()?;
        receipt.site = site.site_id();
        if let Some(Value::Ban(ban)) = store.first().map(|entry| &entry.value) {
            receipt.user_id = ban.user_id;
        }

        let removed = remove.iter().filter_map(|wire| Some(Entry::from_wire(wire.clone())?.key.kind));
        let mut kinds = store.iter().map(|entry| entry.key.kind).chain(removed);
        self.carrier.is_none_or(|carrier| kinds.any(|kind| kind == carrier)).then(|| receipt.clone())
    }

    pub fn entry(&self, receipt: v1::SiteReceipt, now: HubTime) -> Entry {
        Entry::new(Scope::GROUP, self.place.id, Value::Receipt(receipt)).until(now.seconds() + RECEIPT_S)
    }
}

impl<'a> Context<'a> {
    pub fn new(calls: &'a Calls, call: &'a SiteCall, deadline: Instant) -> Self {
        let v1::SiteRequest { site, forum, .. } = &call.request;
        let (scope, role) = calls.log.read(|state| {
            let scope = match site.trim().trim_end_matches('/') {
                "" => match by_id(state, forum).filter(|_| call.visitor.is_none()) {
                    Some(key) => state.scope_of(key),
                    None => screening::scope_of(
                        state,
                        ForumKey::of_name(forum.as_bytes()),
                        Some(forum.as_bytes()),
                    ),
                },
                id => Scope::of_site(id.as_bytes()).filter(|site| state.sites().site(*site).is_some()),
            };
            let role = match &call.visitor {
                Some(visitor) => {
                    scope.map_or(SiteRole::Visitor, |scope| state.site_role(scope, &visitor.session_id))
                }
                None => SiteRole::Operator,
            };
            (scope, role)
        });
        Self { calls, call, scope, role, now: calls.log.now(), deadline, claim: None }
    }

    pub fn read<T>(&self, look: impl FnOnce(&HubState) -> T) -> T {
        self.calls.log.read(look)
    }

    /// Whether a user is mailed in a site.
    pub fn mail_status(&self, state: &HubState, site: Scope, user: Option<u32>) -> v1::MailStatus {
        let user = user.filter(|user| *user != Mailbox::OF_SITE);
        let (topics, mailbox) =
            (state.mail_topics(site, user.unwrap_or(0)), user.and_then(|user| state.mailbox(site, user)));
        let left = user.and_then(|user| state.sites().contact(site, user));
        let left = left.filter(|_| mailbox.is_some_and(|mailbox| !mailbox.is_account));
        let of_account = || mailbox.map(|mailbox| mailbox.email.to_owned()).unwrap_or_default();
        v1::MailStatus {
            available: self.calls.sends_mail() && topics.is_some(),
            email: left.map_or_else(of_account, told_address),
            confirmed: mailbox.is_some_and(|mailbox| mailbox.is_confirmed),
            refused: mailbox.is_some_and(|mailbox| mailbox.is_refused),
            topics,
            shown: left.is_some_and(|contact| contact.is_shown),
            from_token: left.is_some_and(|contact| contact.source() == v1::ContactSource::Token),
        }
    }

    pub fn random(&self) -> [u8; 16] {
        self.calls.log.new_request().0
    }

    /// Returns a version for a site's record. It is never 0, which stands for any version.
    pub fn new_version(&self) -> u64 {
        u128::from_be_bytes(self.random()) as u64 | 1
    }

    /// The secret of a token that hubs do not store. A repeat of the request gets the same.
    pub fn token_secret(&self) -> [u8; 16] {
        match &self.claim {
            Some(claim) => claim.key.derive("token", &claim.nonce.to_be_bytes()),
            None => self.random(),
        }
    }

    /// Empty for operators.
    pub fn session_id(&self) -> &'a str {
        self.call.visitor.as_ref().map_or("", |visitor| &visitor.session_id)
    }

    /// The caller's user, if they have one.
    pub fn user(&self) -> Option<u32> {
        self.read(|state| state.session(self.session_id()).map(|session| session.user_id))
    }

    /// Returns the key of the forum that the request names. An operator can name any forum by its id, and a site's team their own.
    pub fn forum(&self) -> Result<ForumKey, SiteError> {
        let name = &self.call.request.forum;
        if name.is_empty() {
            return Err(SiteError::Invalid("forum must name a forum".to_owned()));
        }
        let numbered = self.read(|state| match self.role {
            SiteRole::Operator => by_id(state, name),
            SiteRole::Visitor => None,
            // A visitor's forum with a name like `f178` must not stand in the team's way.
            _ => {
                let is_own =
                    |key: &ForumKey| self.scope.is_some() && state.sites().of_forum(*key) == self.scope;
                with_id(state, name).filter(|key| is_own(key) && !is_own(&ForumKey::of_name(name.as_bytes())))
            }
        });
        Ok(numbered.unwrap_or_else(|| ForumKey::of_name(name.as_bytes())))
    }

    /// The scope, if the caller has at least this role in it. Visitors do not learn whether a site exists.
    pub fn require(&self, role: SiteRole) -> Result<Scope, SiteError> {
        match self.scope {
            Some(scope) if self.role >= role => Ok(scope),
            Some(_) if self.role > SiteRole::Visitor && role == SiteRole::Operator => {
                Err(SiteError::Forbidden("only an operator can do this"))
            }
            Some(_) if self.role > SiteRole::Visitor => {
                Err(SiteError::Forbidden("only the site's owner can do this"))
            }
            _ => Err(NO_SITE),
        }
    }

    /// The same for what forums outside sites do not have.
    pub fn require_site(&self, role: SiteRole) -> Result<(Scope, v1::SiteRecord), SiteError> {
        let scope = self.require(role)?;
        Ok((scope, self.read(|state| state.sites().site(scope).cloned()).ok_or(NO_SITE)?))
    }

    /// The entry for a site's log; none outside sites, where nobody could read it.
    pub fn event(&self, scope: Scope, action: &str, detail: impl Into<String>) -> Option<Entry> {
        let random = self.calls.log.new_request();
        self.read(|state| {
            state.sites().site(scope)?;
            let actor = actor(state, scope, self.session_id());
            Some(state.sites().next_event(scope, self.now, random, actor, action, detail.into()))
        })
    }

    /// Stores and removes entries, and waits until this hub shows it. Many removals take several commands.
    pub async fn change(
        &self,
        scope: Scope,
        expected_version: u64,
        store: impl IntoIterator<Item = Entry>,
        remove: Vec<v1::SiteEntry>,
    ) -> Result<(), SiteError> {
        self.change_with_extras(scope, expected_version, store, remove, None).await
    }

    /// Does the same, and replaces the extras of the site whose record is stored.
    pub async fn change_with_extras(
        &self,
        scope: Scope,
        expected_version: u64,
        store: impl IntoIterator<Item = Entry>,
        remove: Vec<v1::SiteEntry>,
        mut extras: Option<v1::SiteExtras>,
    ) -> Result<(), SiteError> {
        let store: Vec<_> = store.into_iter().collect();
        // A new site's id is not that of its request.
        let is_of_site = store.iter().any(|entry| entry.key.kind == Kind::Site);
        let site = self.scope.filter(|_| !is_of_site).unwrap_or(scope);
        let receipt =
            self.claim.as_ref().and_then(|claim| Some((claim, claim.receipt_for(site, &store, &remove)?)));
        let mut batches = remove.chunks(SITE_BATCH_MAX).map(<[_]>::to_vec);
        let mut changes = vec![v1::ChangeSites {
            scope: scope.to_bytes(),
            expected_version,
            store: store.iter().map(Entry::to_wire).collect(),
            remove: batches.next().unwrap_or_default(),
        }];
        changes.extend(batches.map(|remove| v1::ChangeSites {
            scope: scope.to_bytes(),
            remove,
            ..Default::default()
        }));
        if let Some(((claim, receipt), last)) = receipt.clone().zip(changes.last_mut()) {
            last.store.push(claim.entry(receipt, self.now).to_wire());
        }

        for change in changes {
            let within = self.deadline.saturating_duration_since(Instant::now());
            let body = match extras.take() {
                None => Body::ChangeSites(change),
                extras => {
                    let both = v1::ChangeSiteWithExtras { change: Some(change), extras };
                    v1::extension::Command::ChangeSiteWithExtras(both).into_body()
                }
            };
            self.calls.log.propose(body, within).await.map_err(|error| not_changed(&error))?;
        }
        if let Some((claim, _)) = receipt {
            *claim.unstored.lock() = None;
        }
        self.catch_up().await
    }

    /// Begins a session, and waits until this hub shows it.
    pub async fn sign_in(&self, command: v1::SignInUser) -> Result<(), SiteError> {
        let within = self.deadline.saturating_duration_since(Instant::now());
        self.calls.log.propose(command, within).await.map_err(|error| not_changed(&error))?;
        self.catch_up().await
    }

    pub async fn catch_up(&self) -> Result<(), SiteError> {
        Ok(self.calls.log.fresh(self.deadline).await.map_err(CallError::from)?)
    }
}

/// Returns the forum that has an id such as `f178`.
pub(super) fn with_id(state: &HubState, id: &str) -> Option<ForumKey> {
    Some(state.forum(ForumId::new(id.strip_prefix('f')?.parse().ok()?)?)?.key)
}

/// Does the same, unless a forum has that id as its name.
pub(super) fn by_id(state: &HubState, name: &str) -> Option<ForumKey> {
    with_id(state, name).filter(|_| state.forum_by_key(ForumKey::of_name(name.as_bytes())).is_none())
}

/// One page of a list, and whether more follow.
pub(super) fn page<T>(items: impl IntoIterator<Item = T>, page: v1::ListPage) -> (Vec<T>, bool) {
    let mut items = items.into_iter().skip(page.offset as usize);
    (items.by_ref().take(PAGE).collect(), items.next().is_some())
}
