//! How people become moderators of a site, and how a role ends. Anybody can register any address, so a role needs a confirmed one, or an invitation.

use data_encoding::HEXLOWER;
use loop_atomjump::normalize;
use loop_hub_gateway::SiteError;
use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::sites::{Entry, SiteRole, Value};

use super::{
    context::{Context, Reply},
    invitations::{self, NO_INVITATION, find, id_of},
    ownership::{log_in_first, shown, update},
};
use crate::{
    calls::not_changed,
    erasure::{inventory::Removal, rows, sweep},
};

const MODERATORS_MAX: usize = 50;

fn appoint(site: &mut v1::SiteRecord, user: u32) -> Result<(), SiteError> {
    if SiteRole::of(site, user) == SiteRole::Visitor {
        site.moderators.push(user);
    }
    if site.moderators.len() > MODERATORS_MAX {
        return Err(SiteError::Conflict(format!("a site has at most {MODERATORS_MAX} moderators")));
    }
    Ok(())
}

pub(super) async fn add_moderator(cx: &Context<'_>, email: &str) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        let account = normalize::address(email)
            .and_then(|address| cx.read(|state| state.accounts().get(&address).cloned()))
            .ok_or(SiteError::NotFound(
                "there is no account with that address: send your colleague an invitation link instead",
            ))?;
        if !account.is_confirmed && SiteRole::of(site, account.user) == SiteRole::Visitor {
            return Err(SiteError::Conflict(
                "this account has not confirmed its address, so it may be a stranger's: send your colleague an invitation link instead"
                    .to_owned(),
            ));
        }
        appoint(site, account.user)?;
        Ok(account.email)
    };
    update(cx, (SiteRole::Owner, "add_moderator"), edit).await
}

pub(super) async fn remove_moderator(cx: &Context<'_>, user: u32) -> Reply {
    let edit = |site: &mut v1::SiteRecord| {
        Ok(cx.read(|state| {
            if site.moderators.contains(&user) {
                state.dismiss(site, user, cx.now);
            }
            state.accounts().of_user(user).map_or(format!("user {user}"), |account| account.email.clone())
        }))
    };
    let (scope, before) = cx.require_site(SiteRole::Owner)?;
    // First, so that a request that breaks off can be repeated; and again for what they have done in between.
    let is_moderator = before.moderators.contains(&user);
    if is_moderator {
        end_role(cx, scope, user).await?;
    }
    let reply = update(cx, (SiteRole::Owner, "remove_moderator"), edit).await?;
    if is_moderator {
        end_role(cx, scope, user).await?;
    }
    Ok(reply)
}

/// Ends all that has come with a role.
pub(super) async fn end_role(cx: &Context<'_>, site: Scope, user: u32) -> Result<(), SiteError> {
    sweep::entries(&cx.calls.log, Removal::Role { user, site }).await.map_err(|error| not_changed(&error))?;
    rows::end_subscriptions(cx.calls, user, |state, forum| state.sites().of_forum(forum) == Some(site))
        .await?;
    cx.catch_up().await
}

pub(super) async fn invite(cx: &Context<'_>) -> Reply {
    let ((scope, _), token) = (cx.require_site(SiteRole::Owner)?, HEXLOWER.encode(&cx.token_secret()));
    let entry = invitations::entry(cx, scope, &token, cx.user().unwrap_or(0));
    cx.change(scope, 0, [entry].into_iter().chain(cx.event(scope, "invite_moderator", "")), Vec::new())
        .await?;
    Ok(invitations::with_link(cx, &scope.site_id(), token, shown(cx, scope, cx.role)?))
}

pub(super) async fn revoke(cx: &Context<'_>, id: &str) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Owner)?;
    let id =
        HEXLOWER.decode(id.trim().as_bytes()).ok().and_then(|id| id.try_into().ok()).ok_or(NO_INVITATION)?;
    let invitation = cx.read(|state| find(state, scope, id, cx.now.seconds()))?;
    cx.change(scope, 0, cx.event(scope, "revoke_invitation", ""), vec![invitation.to_wire()]).await?;
    shown(cx, scope, cx.role)
}

pub(super) async fn accept(cx: &Context<'_>, token: &str) -> Reply {
    let user = cx.read(|state| Some(state.accounts().get(&state.session(cx.session_id())?.email)?.user));
    let (user, (scope, before)) =
        (user.ok_or_else(log_in_first)?, cx.require_site(SiteRole::Visitor).map_err(|_| NO_INVITATION)?);
    // An owner who tries their own link does not use it up.
    if cx.role == SiteRole::Visitor {
        let invitation = cx.read(|state| find(state, scope, id_of(token), cx.now.seconds()))?;
        let mut site = v1::SiteRecord { version: cx.new_version(), ..before.clone() };
        appoint(&mut site, user)?;
        let store = [Entry::of(scope, Value::Site(Box::new(site)))].into_iter().chain(cx.event(
            scope,
            "accept_invitation",
            "",
        ));
        // The version lets only one of two people through who follow the link at once.
        cx.change(scope, before.version, store, vec![invitation.to_wire()]).await?;
    }
    shown(cx, scope, cx.role.max(SiteRole::Moderator))
}
