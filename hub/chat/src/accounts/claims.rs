//! Lets a person make a forum their own, and lets its owner set its password through the API.
//!
//! `loop_raft_store::machine::Claim` says who may claim a forum.

use loop_atomjump::PASSWORD_BYTES_MAX;
use loop_hub_gateway::{CallError, SiteError, SiteVisitor};
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1::{self, command::Body},
};
use loop_raft_store::machine::{HubState, level, sites::SiteRole};
use tokio::time::Instant;

use super::{
    refused::Refused,
    service::{Accounts, account_user},
};
use crate::{
    access::{is_mistyped_site, named_site},
    calls::Calls,
    screening::{FORUM_NAME_BYTES_MAX, scope_of},
};

const NOT_YOURS: SiteError = SiteError::Forbidden(
    "this forum is not yours: you can claim one only if it has no owner, is in no site, was not begun on a website's page, \
     and nobody else has written in it",
);

fn is_owner(state: &HubState, user: u32, name: &str) -> bool {
    let scope = scope_of(state, ForumKey::of_name(name.as_bytes()), Some(name.as_bytes()));
    scope.is_some_and(|scope| state.user_role(scope, user) == SiteRole::Owner)
}

impl Accounts {
    /// Serves `claim_forum` of `sites.proto`.
    pub async fn claim_forum(
        &self,
        calls: &Calls,
        visitor: &SiteVisitor,
        name: &str,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        self.own_forum(calls, visitor, name, deadline).await?;
        Ok(v1::SiteReply::default())
    }

    /// Serves `set_forum_password` of `sites.proto`.
    pub async fn set_forum_password(
        &self,
        calls: &Calls,
        visitor: &SiteVisitor,
        (name, asked): (&str, &v1::ForumPassword),
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        // An unset variable in a script must not make a forum public.
        if asked.password.is_empty() != asked.remove {
            return Err(SiteError::Invalid("give either a `password`, or `remove`".to_owned()));
        }
        if asked.password.len() > PASSWORD_BYTES_MAX {
            return Err(SiteError::Invalid("a password has at most 1,024 bytes".to_owned()));
        }

        let forum = self.own_forum(calls, visitor, name, deadline).await?;
        let hash = if asked.remove {
            String::new()
        } else {
            self.passwords.hash(&asked.password).await?.ok_or(CallError::Overloaded)?
        };
        let change = v1::ChangeForum { forum_id: forum.get(), password: Some(hash), ..Default::default() };
        self.propose(Body::ChangeForum(change), deadline).await.map_err(CallError::from)?;
        Ok(v1::SiteReply::default())
    }

    /// Returns the caller's forum of this name. It opens and claims that forum if needed.
    async fn own_forum(
        &self,
        calls: &Calls,
        visitor: &SiteVisitor,
        name: &str,
        deadline: Instant,
    ) -> Result<ForumId, SiteError> {
        if name.is_empty() || name.len() > FORUM_NAME_BYTES_MAX {
            return Err(SiteError::Invalid("forum must name a forum, in at most 1,024 bytes".to_owned()));
        }
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let user = self.log.read(|state| account_user(state, &visitor.session_id));
        let user =
            user.ok_or_else(|| SiteError::Unauthenticated("this needs an account: log in first".to_owned()))?;
        let is_owner = self.log.read(|state| is_owner(state, user, name));
        if !is_owner && self.log.read(HubState::level) < level::RELEASE_2_0 {
            return Err(CallError::Upgrading.into());
        }

        let forum = match self.log.read(|state| state.forum_by_key(ForumKey::of_name(name.as_bytes()))) {
            Some(forum) => forum,
            None => self.open_for(calls, visitor, (name, is_owner), deadline).await?,
        };
        if is_owner || self.claim(user, forum, deadline).await? { Ok(forum) } else { Err(NOT_YOURS) }
    }

    async fn open_for(
        &self,
        calls: &Calls,
        visitor: &SiteVisitor,
        (name, owns_site): (&str, bool),
        deadline: Instant,
    ) -> Result<ForumId, SiteError> {
        let site = self.log.read(|state| named_site(state, name.as_bytes()));
        let is_of_others = site.is_some() && !owns_site;
        if is_of_others || self.log.read(|state| is_mistyped_site(state, name.as_bytes())) {
            return Err(NOT_YOURS);
        }
        if site.is_some_and(|site| self.log.read(|state| state.sites().is_desk(site))) {
            return Err(SiteError::Conflict("a support desk has only its visitors' own forums".to_owned()));
        }
        calls.allow_opening(&visitor.session_id, visitor.is_local, name.as_bytes(), deadline).await?;
        Ok(calls.open_empty(name, site, deadline).await?)
    }

    /// Makes a user the owner of a forum. Returns `false` if they may not claim it.
    pub(super) async fn claim(
        &self,
        user: u32,
        forum: ForumId,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        if !self.log.read(|state| state.may_claim(user, forum)) {
            return Ok(false);
        }
        let change = v1::ChangeForum { forum_id: forum.get(), claimant: user, ..Default::default() };
        match self.propose(Body::ChangeForum(change), deadline).await {
            Ok(()) => self.log.fresh(deadline).await?,
            // Somebody else has written in this moment.
            Err(Refused::Password) => return Ok(false),
            Err(Refused::Call(error)) => return Err(error),
        }
        Ok(true)
    }
}
