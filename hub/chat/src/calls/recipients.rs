//! Refuses a post that would not reach those for whom it is meant.

use loop_atomjump::post::{Addressing, Post, Recipient, user_in};
use loop_hub_gateway::{AccessRefusal, CallError, write::Write};
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{HubState, level, sites::SiteRole, tombstones};
use tokio::time::Instant;

use super::parts::Calls;
use crate::{
    access::{logouts, writes_note},
    screening::scope_of,
};

impl Calls {
    /// Refuses a write of the API whose session has ended. The log would begin the session anew, as that of an unknown guest.
    ///
    /// AtomJump's routes allow that, because its front end keeps its cookie after a logout.
    pub(super) async fn check_session(&self, write: &Write, deadline: Instant) -> Result<(), CallError> {
        let has_ended = |state: &HubState| {
            logouts::has_ended(state, &write.client.session_id) && !state.has_request(write.request_id)
        };
        self.refuse_if(has_ended, AccessRefusal::SessionEnded, deadline).await
    }

    /// Refuses a post that has `named` another visitor's conversation, and that a desk has led to its author's own instead.
    pub(super) async fn check_conversation(
        &self,
        write: &Write,
        named: ForumKey,
        deadline: Instant,
    ) -> Result<(), CallError> {
        if write.forum.key == named || message_of(write).is_none() {
            return Ok(());
        }
        let is_of_another = |state: &HubState| {
            let sites = state.sites();
            let user = state.user_of(&write.client.session_id);
            let forum = sites.of_forum(named).and_then(|desk| sites.forum(desk, named));
            forum.is_some_and(|forum| forum.visitor != 0 && user != Some(forum.holder()))
        };
        self.refuse_if(is_of_another, AccessRefusal::NotOfTeam, deadline).await
    }

    async fn refuse_if(
        &self,
        holds: impl Fn(&HubState) -> bool,
        refusal: AccessRefusal,
        deadline: Instant,
    ) -> Result<(), CallError> {
        if !self.log.read(&holds) {
            return Ok(());
        }
        // Another hub may have changed that a moment ago.
        Box::pin(self.log.fresh(deadline)).await?;
        if self.log.read(&holds) { Err(refusal.into()) } else { Ok(()) }
    }

    /// Refuses a post that nobody but its author could read. Call this once the post has its final forum and recipient.
    pub(super) async fn check_recipient(&self, write: &Write, deadline: Instant) -> Result<(), CallError> {
        let Some(post) = message_of(write) else { return Ok(()) };
        let check = || self.log.read(|state| check_readers(state, write, post));
        if !post.is_private() && check().is_ok() {
            return Ok(());
        }

        // The recipient may have come or gone a moment ago, through another hub.
        Box::pin(self.log.fresh(deadline)).await?;
        if self.is_retry(write) {
            return Ok(());
        }
        check()?;
        if self.log.read(|state| state.level() < level::RELEASE_2_0 && writes_note(state, write, post)) {
            return Err(CallError::Upgrading);
        }
        if post.recipient == Recipient::Staff
            && !self.log.read(|state| names_owner(state, write, post))
            && !Box::pin(self.has_staff(write, deadline)).await?
        {
            return Err(AccessRefusal::NoStaff.into());
        }
        Ok(())
    }
}

/// Returns the post of a write, unless that only shows or withdraws a typing notice.
fn message_of(write: &Write) -> Option<&Post> {
    write.post().filter(|post| !post.is_typing && !post.says_nothing())
}

fn check_readers(state: &HubState, write: &Write, post: &Post) -> Result<(), AccessRefusal> {
    let scope = scope_of(state, write.forum.key, write.forum.name.as_deref());
    match (scope.filter(|scope| state.sites().is_desk(*scope)), post.recipient) {
        (Some(desk), recipient) if state.is_of_team(desk, &write.client.session_id) => {
            check_post_of_team(state, desk, write.forum.key, recipient)
        }
        (Some(desk), Recipient::User(user)) => {
            let is_author =
                state.user_of(&write.client.session_id) == Some(state.sites().successor(desk, user));
            if is_author || is_of_team(state, desk, user) { Ok(()) } else { Err(AccessRefusal::NotOfTeam) }
        }
        (None, Recipient::Address) => Err(AccessRefusal::AddressOnly),
        (None, Recipient::User(user)) if !can_read(state, scope, user) => Err(AccessRefusal::NoRecipient),
        // The team reads whatever else a desk's visitor writes.
        _ => Ok(()),
    }
}

/// A desk's team reaches a visitor only in that visitor's conversation, and reaches its colleagues anywhere.
fn check_post_of_team(
    state: &HubState,
    desk: Scope,
    key: ForumKey,
    recipient: Recipient,
) -> Result<(), AccessRefusal> {
    let conversation = state.sites().forum(desk, key).filter(|forum| forum.visitor != 0);
    match (recipient, conversation) {
        (Recipient::Address, _) => Err(AccessRefusal::AddressOnly),
        // No inbox would list the message, and so nobody could erase it.
        (_, Some(forum)) if is_erased(state, desk, key, forum) => Err(AccessRefusal::NoVisitor),
        (Recipient::Staff, _) | (Recipient::Everybody, Some(_)) => Ok(()),
        (Recipient::User(user), _) if is_of_team(state, desk, user) => Ok(()),
        (Recipient::User(user), Some(forum)) if [forum.visitor, forum.holder()].contains(&user) => Ok(()),
        _ => Err(AccessRefusal::NoVisitor),
    }
}

/// Returns whether the conversation in a visitor's forum has been erased, and its visitor has not come back.
fn is_erased(state: &HubState, desk: Scope, key: ForumKey, forum: &v1::SiteForum) -> bool {
    let tombstones = state.tombstones();
    let mark = tombstones::of_forum(tombstones::of_customer(desk, forum.holder()));
    state.sites().conversation(desk, forum.visitor, key).is_none()
        && (tombstones.of_user(forum.holder()).is_some() || tombstones.has_any_after(mark, 0))
}

fn is_of_team(state: &HubState, site: Scope, user: u32) -> bool {
    state.user_role(site, user) > SiteRole::Visitor || state.bots(site).any(|(bot, _)| bot == user)
}

/// Returns whether a user has a session, or a way to get one: a password, a site's sign-on, or a link in a mail.
fn can_read(state: &HubState, scope: Option<Scope>, user: u32) -> bool {
    let sites = state.sites();
    let is_known_to = |site| {
        sites.of_identity(user) == Some(site) && !sites.is_revoked_bot(site, user)
            || sites.contact(site, user).is_some()
            // The team shares a conversation, and a guest's heir reads it.
            || sites.conversations_of(site, sites.successor(site, user)).next().is_some()
    };
    state.accounts().of_user(sites.person(user)).is_some()
        || state.sessions_of_user(user).any(|session| state.is_live(&session))
        || scope.is_some_and(is_known_to)
}

/// Returns whether one of AtomJump's forms names somebody with an account as the website's owner, as on an imported server.
///
/// A forum without a group user sends the post to whoever is named.
fn names_owner(state: &HubState, write: &Write, post: &Post) -> bool {
    let Addressing::Verbatim { to, .. } = &post.addressing else { return false };
    let forum = state.forum_by_key(write.forum.key).and_then(|forum| state.forum(forum));
    forum.is_none_or(|forum| forum.group_user().is_none())
        && user_in(to).is_some_and(|user| state.accounts().of_user(user).is_some())
}
