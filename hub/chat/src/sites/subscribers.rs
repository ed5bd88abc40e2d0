//! Lets a forum's owner and the operator choose its *subscribers*.
//!
//! Subscribers are mailed the forum's messages, and can write in it while it is read-only. Outside sites, they also read what is written
//! to its owners.

use loop_atomjump::{display_name, normalize};
use loop_hub_gateway::{CallError, SiteError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{
    Account, HubState,
    sites::{Kind, SiteRole, Value},
};
use tokio::time::Instant;

use super::context::{Context, NO_SITE, Reply, page, with_id};
use crate::{calls::not_changed, describe::masked};

const NO_FORUM: SiteError = SiteError::NotFound("there is no such forum");
const NO_ACCOUNT: SiteError = SiteError::NotFound(
    "no account has confirmed this address: ask the person to make one, and to follow the link in the mail that they then get",
);
const ADDED: &str = "add_subscriber";
const REMOVED: &str = "remove_subscriber";

/// Returns the request's forum, if the caller is its owner or an operator.
fn forum_of(cx: &Context<'_>) -> Result<(ForumId, ForumKey), SiteError> {
    let scope = if cx.role == SiteRole::Operator { None } else { Some(cx.require(SiteRole::Owner)?) };
    // `hubctl` always names the forum by its id.
    let numbered = cx.read(|state| with_id(state, &cx.call.request.forum)).filter(|_| scope.is_none());
    let key = numbered.unwrap_or(cx.forum()?);
    let (forum, home) = cx.read(|state| (state.forum_by_key(key), state.scope_of(key)));
    let forum = forum.ok_or(NO_FORUM)?;
    if scope.is_some() && scope != home {
        return Err(NO_SITE);
    }
    Ok((forum, key))
}

pub(super) fn list(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    let (forum, _) = forum_of(cx)?;
    cx.read(|state| {
        let list = state.forum(forum).ok_or(NO_FORUM)?.subscribers().ok_or_else(|| {
            SiteError::Conflict(
                "the hubs have yet to read this forum's subscribers from its copies".to_owned(),
            )
        })?;
        let people = list.user_ids.iter().filter(|user| Some(**user) != list.group_user_id);
        let (subscribers, more) = page(people.map(|user| describe(cx, state, *user)), asked);
        Ok(v1::SiteReply { subscribers, more, ..Default::default() })
    })
}

fn describe(cx: &Context<'_>, state: &HubState, user_id: u32) -> v1::SubscriberInfo {
    let Some(account) = state.accounts().of_user(user_id) else {
        return v1::SubscriberInfo { user_id, ..Default::default() };
    };
    v1::SubscriberInfo {
        user_id,
        name: display_name(&account.name, Some(user_id)),
        email: if cx.role == SiteRole::Operator { account.email.clone() } else { masked(&account.email) },
        gets_mail: account.is_confirmed && cx.calls.sends_mail(),
    }
}

pub(super) async fn add(cx: &Context<'_>, email: &str) -> Reply {
    let (forum, key) = forum_of(cx)?;
    let (account, is_of_team) = cx.read(|state| candidate(state, key, email))?;
    let user = account.user;
    let rows = cx.calls.windows.read(Some(forum), cx.deadline, |view| {
        let own = view.window.and_then(|window| window.subscriptions().find(|row| row.user_id == user));
        Ok((own.map(|row| row.active), view.window.is_none_or(|window| window.has_room_for(user))))
    });
    let (is_active, has_room) = rows.await?;
    cx.calls.windows.require_confirmed_subscribers(forum)?;

    // An account whose address is not confirmed may be a stranger's, unless the forum knows it.
    if !account.is_confirmed && !is_of_team && is_active.is_none() {
        return Err(NO_ACCOUNT);
    }
    if is_active == Some(true) {
        return list(cx, v1::ListPage::default());
    }
    let has_left = is_active == Some(false) && !cx.read(|state| was_removed(state, forum, key, user));
    if has_left && !is_of_team && cx.role != SiteRole::Operator {
        return Err(SiteError::Conflict(
            "this person's subscription has ended, so only they or the server's operator can renew it"
                .to_owned(),
        ));
    }
    if !has_room || !cx.read(HubState::has_room_for_subscriber) {
        return Err(CallError::Full("subscribers").into());
    }
    set(cx, (forum, key), user, true).await
}

/// Returns the account with this address, and whether it is of the forum's team.
fn candidate(state: &HubState, key: ForumKey, email: &str) -> Result<(Account, bool), SiteError> {
    let scope = state.scope_of(key);
    if scope.is_some_and(|site| state.sites().is_desk(site)) {
        return Err(SiteError::Conflict("the forums of a support desk have no subscribers".to_owned()));
    }
    let account =
        normalize::address(email).and_then(|address| state.accounts().get(&address)).ok_or(NO_ACCOUNT)?;
    let is_of_team = scope.is_some_and(|scope| state.user_role(scope, account.user) > SiteRole::Visitor);
    Ok((account.clone(), is_of_team))
}

/// Returns whether the site's log says that the owner or the operator has ended a subscription, and not the subscriber.
fn was_removed(state: &HubState, forum: ForumId, key: ForumKey, user: u32) -> bool {
    let detail = logged(forum, user);
    let entries =
        state.sites().of_forum(key).into_iter().flat_map(|site| state.sites().of_kind(site, Kind::Event));
    let mut actions = entries.filter_map(|entry| match &entry.value {
        Value::Event(event) if event.detail == detail => Some(event.action.as_str()),
        _ => None,
    });
    actions.next_back() == Some(REMOVED)
}

fn logged(forum: ForumId, user: u32) -> String {
    format!("user {user} in f{}", forum.get())
}

pub(super) async fn remove(cx: &Context<'_>, user: u32) -> Reply {
    let (forum, key) = forum_of(cx)?;
    let is_listed = cx.read(|state| Some(state.forum(forum)?.subscribers()?.user_ids.contains(&user)));
    if is_listed != Some(true) {
        return Err(SiteError::NotFound("this user is no subscriber of the forum"));
    }
    set(cx, (forum, key), user, false).await
}

/// Begins or ends a subscription, and answers with the list.
async fn set(cx: &Context<'_>, (forum, key): (ForumId, ForumKey), user_id: u32, active: bool) -> Reply {
    let (site, lacks_group): (Option<Scope>, bool) = cx.read(|state| {
        (state.sites().of_forum(key), state.forum(forum).is_some_and(|forum| forum.group_user().is_none()))
    });
    let makes_group = active && lacks_group;
    let change = v1::Subscribe { forum_id: forum.get(), user_id, active, makes_group, ..Default::default() };
    let within = cx.deadline.saturating_duration_since(Instant::now());
    cx.calls.log.propose(change, within).await.map_err(|error| not_changed(&error))?;

    match site {
        Some(site) => {
            let event = cx.event(site, if active { ADDED } else { REMOVED }, logged(forum, user_id));
            cx.change(site, 0, event, Vec::new()).await?;
        }
        None => cx.catch_up().await?,
    }
    list(cx, v1::ListPage::default())
}
