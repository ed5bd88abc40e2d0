//! Creates a forum for its first post or for its owner, and enters it in its site.

use loop_atomjump::new_rows;
use loop_hub_consensus::log::ProposeError;
use loop_hub_gateway::{CallError, Target, write::Write};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::{FRONT_PAGE_FORUM, Scope},
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Entry, Value},
};
use tokio::time::Instant;

use super::{parts::Calls, refused::not_agreed};
use crate::access::check_new_forum;

impl Calls {
    /// Returns the forum of a write. If the write is a post, the forum exists afterwards, and is in its site.
    pub(super) async fn open_in(
        &self,
        site: Option<Scope>,
        write: &Write,
        deadline: Instant,
    ) -> Result<Option<ForumId>, CallError> {
        let known = self.target_of(write);
        let Some(name) = write.opens() else { return Ok(known) };
        let forum = match known {
            Some(forum) => forum,
            None => Box::pin(self.open(&write.forum, name, site, !write.is_from_website(), deadline)).await?,
        };
        // A typing notice may have opened the forum, and it does not say on which page it was written.
        if self.log.read(|state| is_claimable(state, forum)) && write.is_from_website() {
            Box::pin(self.rule_out_claims(forum, deadline)).await?;
        }
        if let Some(site) = site
            && self.log.read(|state| lacks_name(state, site, write.forum.key))
        {
            Box::pin(self.enter_in_site(site, name, deadline)).await?;
        }
        Ok(Some(forum))
    }

    /// Refuses a client who may not open the forum of this name, unless that exists.
    pub(crate) async fn allow_opening(
        &self,
        session_id: &str,
        is_local: bool,
        name: &[u8],
        deadline: Instant,
    ) -> Result<(), CallError> {
        let check = |state: &HubState| match state.forum_by_key(ForumKey::of_name(name)) {
            Some(_) => Ok(()),
            None => check_new_forum(state, &self.policy_for(state, is_local), session_id, name),
        };
        if self.log.read(check).is_ok() {
            return Ok(());
        }
        // The forum, its site or the policy may have come a moment ago, through another hub.
        self.log.fresh(deadline).await?;
        self.log.read(check)
    }

    /// Creates a forum without a message, so that its owner can protect it before anything is written.
    pub(crate) async fn open_empty(
        &self,
        name: &str,
        site: Option<Scope>,
        deadline: Instant,
    ) -> Result<ForumId, CallError> {
        let target = Target::named(name);
        let forum = self.open(&target, name.as_bytes(), site, true, deadline).await?;
        if let Some(site) = site {
            self.enter_in_site(site, name.as_bytes(), deadline).await?;
        }
        self.log.fresh(deadline).await?;
        Ok(forum)
    }

    async fn rule_out_claims(&self, forum: ForumId, deadline: Instant) -> Result<(), CallError> {
        let change = v1::ChangeForum { forum_id: forum.get(), owner: Some(0), ..Default::default() };
        let within = deadline.saturating_duration_since(Instant::now());
        let proposed = self.log.propose(Body::ChangeForum(change), within).await;
        proposed.map_err(|error| not_agreed(&error, |_| CallError::Overloaded))
    }

    /// Creates a forum on the least loaded peers. It `is_personal` unless it is begun on another website's page.
    async fn open(
        &self,
        forum: &Target,
        name: &[u8],
        site: Option<Scope>,
        is_personal: bool,
        deadline: Instant,
    ) -> Result<ForumId, CallError> {
        let key = forum.key;
        let is_claimable = is_personal
            && site.is_none()
            && name != FRONT_PAGE_FORUM.as_bytes()
            && self.log.read(HubState::level) >= level::RELEASE_2_0;
        let site_name =
            self.log.read(|state| Some(state.sites().site(site?)?.settings.as_ref()?.name.clone()));
        let title = site_name.map_or_else(|| new_rows::title(name), |name| new_rows::clean_title(&name));
        let is_confined = || self.log.read(|state| state.confinement_of(key, site).confined);
        loop {
            let was_confined = is_confined();
            let replicas = self.placement.choose_by(was_confined, deadline).await;
            if replicas.is_empty() {
                return Err(self.placement.refusal(was_confined));
            }
            let open = v1::OpenForum {
                key: key.0.to_vec().into(),
                replicas: replicas.iter().map(|peer| peer.get()).collect(),
                title: title.clone(),
                decays_at_s: new_rows::decay_time(&forum.general, self.log.now()),
                site: site.map(|site| site.to_bytes()).unwrap_or_default(),
                name: site.map(|_| String::from_utf8_lossy(name).into_owned()).unwrap_or_default(),
                confinement: None,
                is_claimable,
            };
            let error = match self.log.propose(open, deadline.saturating_duration_since(Instant::now())).await
            {
                Ok(opened) => return ForumId::new(opened.forum_id).ok_or(CallError::Indeterminate),
                Err(error) => error,
            };
            // It may have been confined a moment ago, through another hub.
            let is_refused = matches!(error, ProposeError::Rejected(_));
            if !(is_refused && !was_confined && self.log.fresh(deadline).await.is_ok() && is_confined()) {
                return Err(not_opened(&error));
            }
        }
    }

    /// Makes an open forum one of its site's, under this name. Nothing is written into it before.
    pub(crate) async fn enter_in_site(
        &self,
        site: Scope,
        name: &[u8],
        deadline: Instant,
    ) -> Result<(), CallError> {
        let key = ForumKey::of_name(name);
        let mut forum = self.log.read(|state| state.sites().forum(site, key).cloned()).unwrap_or_default();
        forum.name = String::from_utf8_lossy(name).into_owned();
        let entered =
            self.store_entry(Entry::new(site, key.0, Value::Forum(Box::new(forum))), deadline).await;
        entered.map_err(|error| {
            not_agreed(&error, |no| match no.code() {
                RejectionCode::Full => CallError::Full("no more forums can be opened in sites"),
                _ => CallError::Overloaded,
            })
        })
    }
}

/// Returns whether a site has yet to store a forum's name. A forum that has joined by its id has none at first.
fn lacks_name(state: &HubState, site: Scope, key: ForumKey) -> bool {
    state.sites().forum(site, key).is_none_or(|forum| forum.name.is_empty())
}

fn is_claimable(state: &HubState, forum: ForumId) -> bool {
    state.forum(forum).is_some_and(|forum| forum.access.claim.is_pending())
}

fn not_opened(error: &ProposeError) -> CallError {
    not_agreed(error, |rejection| match rejection.code() {
        RejectionCode::Full => CallError::Full("no more forums can be opened"),
        code => {
            tracing::warn!(?code, "a forum could not be opened");
            CallError::NoPeer
        }
    })
}
