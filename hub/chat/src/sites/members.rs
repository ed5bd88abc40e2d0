//! The users of a site's single sign-on, and how an owner puts one out.

use std::collections::BTreeSet;

use loop_hub_gateway::SiteError;
use loop_proto::v1;
use loop_raft_store::machine::sites::{Entry, Key, Kind, SiteRole, Value};

use super::{
    context::{Context, Reply, page},
    moderation, token,
};

const fn user_of(entry: &Entry) -> Option<u32> {
    if let Value::Identity(identity) = &entry.value { Some(identity.user_id) } else { None }
}

pub(super) async fn list(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    let ((site, _), sites) = (cx.require_site(SiteRole::Owner)?, cx.read(|state| state.sites().clone()));
    let mut users: BTreeSet<u32> =
        sites.of_kind(site, Kind::Identity).filter_map(|entry| user_of(entry)).collect();
    cx.read(|state| state.bots(site).for_each(|(bot, _)| _ = users.remove(&bot)));
    users.retain(|user| !sites.is_revoked_bot(site, *user));
    let (users, more) = page(
        users.into_iter().rev().filter(|user| !cx.read(|state| state.is_banned(site, *user, cx.now))),
        asked,
    );

    let mut names = moderation::names_in_sessions(cx, &users);
    let member = |user_id| v1::MemberInfo {
        user_id,
        name: names.remove(&user_id).unwrap_or_default(),
        sub: sites.sub(site, user_id).unwrap_or_default().to_owned(),
    };
    Ok(v1::SiteReply { members: users.into_iter().map(member).collect(), more, ..Default::default() })
}

/// A ban outlasts sessions, tokens and an erasure, so it is what ends a membership.
pub(super) async fn remove(cx: &Context<'_>, asked: v1::RemoveMember) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Owner)?;
    let user = match (asked.user_id, asked.sub.as_str()) {
        (user @ 1.., "") => Some(user),
        (0, sub) if !sub.is_empty() => {
            let key = Key { scope, kind: Kind::Identity, id: token::subject(&scope.site_id(), sub) };
            cx.read(|state| user_of(state.sites().get(&key)?))
        }
        _ => return Err(SiteError::Invalid("give either user_id or sub".to_owned())),
    };
    let is_member = |user: &u32| {
        cx.read(|state| {
            state.sites().of_identity(*user) == Some(scope) && state.bots(scope).all(|(bot, _)| bot != *user)
        })
    };
    let user_id =
        user.filter(is_member).ok_or(SiteError::NotFound("no such user has signed on to this site"))?;
    moderation::ban(cx, v1::BanUser { user_id, ..Default::default() }).await
}
