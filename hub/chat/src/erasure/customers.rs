//! What a site's erasure of a customer removes beside their messages.

use std::sync::Arc;

use loop_atomjump::{Audience, Message, post::is_to_team};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    uploads::UploadName,
    v1,
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, SiteRole, Value},
};

use super::{
    inventory::Removal,
    rows::{DeletionError, catch_up, store_job},
    sweep, users,
};
use crate::calls::Calls;

/// Removes what the hubs themselves store of a job's customers, and notes that in the job.
///
/// The job may then wait a long time for a peer. What a customer who comes back leaves meanwhile must stay.
pub(super) async fn remove_records(calls: &Calls, job: Key, purge: &v1::Purge) -> Result<(), DeletionError> {
    // Another hub may have done this since the caller has read the job.
    catch_up(calls).await?;
    let is_due =
        |entry: &Arc<Entry>| matches!(&entry.value, Value::Purge(stored) if !stored.has_only_rows_left);
    if !calls.log.read(|state| state.sites().get(&job).is_some_and(is_due)) {
        return Ok(());
    }
    let site = job.scope;
    let group = calls.log.group_id();
    for &user in &purge.users {
        if purge.erases_users {
            store_job(calls, &Entry::of(Scope::GROUP, Value::Erasure(erasure_of(purge, user)))).await?;
        }
        let uploads = calls.log.read(|state| uploads_in_site(state, group, site, user));
        users::erase_images(calls, &uploads, false).await?;
        forget_typed_name(calls, site, user).await?;
        sweep::entries(&calls.log, Removal::Customer { user, site }).await?;
    }
    let advanced = v1::Purge { has_only_rows_left: true, ..purge.clone() };
    Ok(store_job(calls, &Entry::new(site, job.id, Value::Purge(advanced))).await?)
}

/// Returns the erasure that a job with `erases_users` begins for one of its users.
pub(crate) fn erasure_of(purge: &v1::Purge, user_id: u32) -> v1::UserErasure {
    v1::UserErasure { user_id, keep_messages: false, through_record: purge.through_record, at_s: purge.at_s }
}

/// Returns a user's uploads that only messages of this site name. One that the team has linked to would outlast the user's messages.
fn uploads_in_site(state: &HubState, group: u64, site: Scope, user: u32) -> Vec<UploadName> {
    let is_in_site = |forum: &ForumId| {
        state.forum(*forum).and_then(|forum| state.sites().of_forum(forum.key)) == Some(site)
    };
    let mut names = users::images_of(state, group, user);
    names.retain(|name| {
        state.uploads().upload(*name).is_some_and(|upload| {
            let mut forums = upload.forums.iter().chain(upload.messages.values()).peekable();
            !upload.is_pinned && forums.peek().is_some() && forums.all(is_in_site)
        })
    });
    names
}

/// Removes the name that a guest has used in a site from their sessions. A session that has another name got it in another site, and keeps it.
pub(crate) async fn forget_typed_name(calls: &Calls, site: Scope, user: u32) -> Result<(), ProposeError> {
    let named_here: Vec<String> = calls.log.read(|state| {
        let name =
            state.sites().member(site, user).map(|member| &member.name).filter(|name| !name.is_empty());
        let is_guest = state.accounts().of_user(user).is_none()
            && state.sites().of_identity(user).is_none()
            && state.tombstones().of_user(user).is_none();
        // The command below would begin a session anew that has ended.
        let live = state.sessions_of_user(user).filter(|session| state.is_live(session));
        let sessions = live.filter(|session| is_guest && Some(&session.name) == name);
        sessions.map(|session| session.id.clone()).collect()
    });
    for next_session_id in named_here {
        let nameless = v1::SignInUser { user_id: user, next_session_id, ..Default::default() };
        calls.log.propose(nameless, PROPOSE_WITHIN).await?;
    }
    Ok(())
}

/// Returns whether a public chat's team has written a row privately to a user whom `is_meant` picks.
pub(super) fn is_answer_to(
    state: &HubState,
    key: ForumKey,
    row: &v1::MessageStored,
    is_meant: impl Fn(u32) -> bool,
) -> bool {
    let Audience::User(recipient) = Message::from_row(row).audience else { return false };
    if !state.is_purged_in(key, recipient, is_meant) {
        return false;
    }
    let Some((site, author)) = state.sites().of_forum(key).zip(row.author_id) else { return is_to_team(row) };
    let has_left_since = |one: &v1::FormerStaff| one.user_id == author && row.shouted_at_s <= one.left_at_s;
    let is_by_team = state.user_role(site, author) > SiteRole::Visitor
        || state.sites().site(site).is_some_and(|record| record.former_staff.iter().any(has_left_since));

    // `is_to_team` holds for each row of a conversation. A visitor's question is one too, and names whoever owned the site then.
    let is_question = state.sites().conversation(site, author, key).is_some();
    is_by_team || (is_to_team(row) && !is_question)
}
