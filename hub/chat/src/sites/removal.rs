//! Removes a site, and prepares forums for leaving theirs.

use std::collections::BTreeSet;

use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Entry, Kind, SiteRole, Value},
};
use tokio::task::consume_budget;

use super::{
    confinement,
    context::{Context, Reply},
    retention,
};
use crate::{
    calls::not_changed,
    erasure::{customers::forget_typed_name, expiry::forums_of, inventory::Removal, purge, rows, sweep},
};

/// Serves `remove_site`. Customers' words must be neither lost nor kept out of sight without the owner's choice.
pub(super) async fn remove_site(cx: &Context<'_>) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Owner)?;
    if site.desk && cx.read(|state| state.sites().usage(scope, Kind::Conversation).0) > 0 {
        return Err(SiteError::Conflict(
            "this desk has conversations, so choose whether they are erased or kept: with `--conversations` in hubctl, \
             or with `remove_desk` in the API"
                .to_owned(),
        ));
    }
    remove(cx).await?;
    Ok(v1::SiteReply::default())
}

/// Serves `remove_desk`. The leader finishes the erasure of its conversations.
pub(super) async fn remove_desk(cx: &Context<'_>, asked: v1::RemoveDesk) -> Reply {
    let (scope, site) = cx.require_site(SiteRole::Owner)?;
    if !site.desk {
        return Err(SiteError::Invalid(
            "this site is no support desk, and its forums stay when it is removed".to_owned(),
        ));
    }
    if asked.keep_conversations {
        remove(cx).await?;
        return Ok(v1::SiteReply::default());
    }
    if cx.read(HubState::level) < level::RELEASE_2_0 {
        return Err(CallError::Upgrading.into());
    }
    begin_purges(cx, scope, forums_of(&cx.read(|state| state.sites().clone()), scope)).await?;
    let forums = remove(cx).await?;
    // Visitors could write until now.
    begin_purges(cx, scope, forums).await?;
    Ok(v1::SiteReply::default())
}

/// Stores a job in each of these forums that is a visitor's, where it outlasts the desk.
async fn begin_purges(cx: &Context<'_>, desk: Scope, forums: Vec<ForumKey>) -> Result<(), SiteError> {
    for key in forums {
        let found = cx.read(|state| {
            let visitor = state.desk_conversation(key)?.holder();
            needs_purge(state, key, visitor).then(|| (visitor, purge::of_users(state, vec![visitor], cx.now)))
        });
        let Some((visitor, job)) = found else { continue };
        forget_typed_name(cx.calls, desk, visitor).await.map_err(|error| not_changed(&error))?;
        let own = Scope::of_forum(key);
        cx.change(own, 0, [Entry::new(own, cx.random(), Value::Purge(job))], Vec::new()).await?;
    }
    Ok(())
}

/// Returns whether a forum may have a message that none of its jobs deletes. So a large desk's next request goes on where the last has stopped.
fn needs_purge(state: &HubState, key: ForumKey, visitor: u32) -> bool {
    let Some(forum) = state.forum_by_key(key) else { return false };
    let known = state.known_messages(forum);
    if known.as_ref().is_some_and(|known| known.is_complete() && known.count() == 0) {
        return false;
    }
    let newest = known.and_then(|known| known.messages().map(|message| message.place().1).max()).unwrap_or(0);
    let mut jobs = state.sites().of_kind(Scope::of_forum(key), Kind::Purge);
    let covers = |purge: &v1::Purge| purge.users.contains(&visitor) && purge.before_message_id > newest;
    !jobs.any(|job| matches!(&job.value, Value::Purge(purge) if covers(purge)))
}

/// Prepares forums for leaving their site. Outside sites, subscribers read what is written to the owners.
pub(super) async fn release(
    cx: &Context<'_>,
    (scope, site): (Scope, &v1::SiteRecord),
    forums: Vec<ForumKey>,
) -> Result<(), SiteError> {
    let leaving: BTreeSet<_> = forums.iter().copied().collect();
    for moderator in &site.moderators {
        rows::end_subscriptions(cx.calls, *moderator, |_, forum| leaving.contains(&forum)).await?;
    }
    confinement::hand_down(cx, &forums, site.desk).await?;
    retention::hand_down(cx, scope, forums).await
}

/// The site's own record goes last, so that a removal that breaks off can be asked for again. Returns the forums that it has had.
async fn remove(cx: &Context<'_>) -> Result<Vec<ForumKey>, SiteError> {
    let ((scope, site), log) = (cx.require_site(SiteRole::Owner)?, &cx.calls.log);
    let sites = cx.read(|state| state.sites().clone());
    let forums = forums_of(&sites, scope);
    // A bulk deletion that is under way goes on in each forum.
    let purges: Vec<Entry> = sites.of_kind(scope, Kind::Purge).map(|entry| (**entry).clone()).collect();
    for own in forums.iter().copied().map(Scope::of_forum).filter(|_| !purges.is_empty()) {
        let moved: Vec<_> =
            purges.iter().map(|purge| Entry::new(own, purge.key.id, purge.value.clone())).collect();
        cx.change(own, 0, moved, Vec::new()).await?;
    }
    release(cx, (scope, &site), forums).await?;
    // Without their identities, the sessions of its single sign-on would be valid everywhere.
    let user_of =
        |value: &Value| if let Value::Identity(identity) = value { Some(identity.user_id) } else { None };
    let users: BTreeSet<u32> =
        sites.of_kind(scope, Kind::Identity).filter_map(|entry| user_of(&entry.value)).collect();
    let log_out_all = async || {
        let mut sessions = Vec::new();
        for user in &users {
            sessions.extend(sweep::sessions_of(log, *user));
            consume_budget().await;
        }
        sweep::log_out(log, sessions).await.map_err(|error| not_changed(&error))
    };
    log_out_all().await?;
    // A new visitor may have come meanwhile.
    let forums = forums_of(&cx.read(|state| state.sites().clone()), scope);
    sweep::entries(log, Removal::Site(scope)).await.map_err(|error| not_changed(&error))?;
    // Its widget may stay on a page. With this in place of the site, no forum is opened under its id.
    let mut closed = sites.confinement(scope).unwrap_or_default();
    closed.members_only |= site.desk;
    let closed = closed.members_only.then(|| Entry::of(scope, Value::Confinement(closed)));
    cx.change(scope, 0, closed, vec![Entry::of(scope, Value::Site(Box::new(site))).to_wire()]).await?;
    // Somebody may have signed on in between.
    log_out_all().await?;
    cx.catch_up().await?;
    Ok(forums)
}
