//! The setting by which sites and forums keep messages for a set time only.

use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Kind, SiteRole, Value},
};

use super::context::{Context, NO_SITE, Reply};
use crate::erasure::{
    expiry::{expired_before_s, forums_of},
    inventory::{Fate, Removal, fate},
};

const SECONDS_MIN: u32 = 60;

/// The scope that has the setting, and the forum if the request names one.
pub(super) fn target(cx: &Context<'_>) -> Result<(Scope, Option<ForumId>), SiteError> {
    if cx.call.request.forum.is_empty() {
        return Ok((cx.require_site(SiteRole::Owner)?.0, None));
    }
    let key = cx.forum()?;
    let (forum, scope) = cx.read(|state| (state.forum_by_key(key), state.scope_of(key)));
    if cx.role != SiteRole::Operator && Some(cx.require(SiteRole::Owner)?) != scope {
        return Err(NO_SITE);
    }
    Ok((Scope::of_forum(key), Some(forum.ok_or(SiteError::NotFound("there is no forum of this name"))?)))
}

pub(super) async fn show(cx: &Context<'_>) -> Reply {
    let (scope, forum) = target(cx)?;
    let row = match forum {
        Some(forum) if !cx.calls.placement.is_deserted(forum) => {
            cx.calls.windows.head(forum, cx.deadline).await?.0
        }
        _ => None,
    };
    let (retention, site_seconds) = cx.read(|state| {
        let site = forum.and_then(|_| state.sites().of_forum(ForumKey(scope.0)));
        (Some(state.sites().retention(scope)), site.map_or(0, |site| state.sites().retention(site).seconds))
    });
    let proposed_decay_s = row.and_then(|row| row.decays_at_s).unwrap_or(0);
    Ok(v1::SiteReply {
        retention: Some(v1::RetentionInfo { retention, proposed_decay_s, site_seconds }),
        ..Default::default()
    })
}

/// The scope of a setting that can hold there.
fn check(cx: &Context<'_>, retention: v1::Retention) -> Result<Scope, SiteError> {
    let (scope, forum) = target(cx)?;
    if (1..SECONDS_MIN).contains(&retention.seconds) {
        return Err(SiteError::Invalid(format!("messages are kept for at least {SECONDS_MIN} seconds")));
    }
    if retention.decays_at_s != 0 && forum.is_none() {
        return Err(SiteError::Invalid("only a forum has a decay date".to_owned()));
    }
    Ok(scope)
}

/// Counts what a setting would erase now.
pub(super) async fn preview(cx: &Context<'_>, retention: v1::Retention) -> Reply {
    let scope = check(cx, retention)?;
    let (sites, before_s) = cx.read(|state| (state.sites().clone(), expired_before_s(state, retention)));
    let (forums, mut erased) = (forums_of(&sites, scope), v1::ErasureReport::default());
    for key in forums.iter().filter(|_| before_s != 0) {
        let Some(known) = cx.read(|state| Some(state.known_messages(state.forum_by_key(*key)?))) else {
            continue;
        };
        let count = known.iter().flat_map(|known| known.between((0, 0), Some((before_s, 0)))).count() as u32;
        erased.messages += count;
        erased.forums += u32::from(count > 0);
        erased.at_least |= !known.is_some_and(|known| known.is_complete());
        tokio::task::coop::consume_budget().await;
    }
    let site = sites.of_forum(ForumKey(scope.0)).unwrap_or(scope);
    let before_s =
        |_: &HubState, forum: ForumKey| if site == scope || forum.0 == scope.0 { before_s } else { 0 };
    let removal = Removal::Expired { site, before_s: &before_s };
    let (first, last) = removal.keys();
    erased.inbox_items = cx.read(|state| {
        // A conversation in a public chat has its messages among the items.
        let items = sites
            .between(first, last)
            .filter(|entry| entry.key.kind != Kind::Conversation || sites.is_desk(site));
        items.filter(|entry| fate(state, entry, removal) == Fate::Remove).count()
    }) as u32;
    Ok(v1::SiteReply { erased: Some(erased), ..Default::default() })
}

pub(super) async fn set(cx: &Context<'_>, retention: v1::Retention) -> Reply {
    let scope = check(cx, retention)?;
    // Also one that keeps messages for good is stored, so that no restore puts an older one in its place.
    cx.change(scope, 0, [Entry::of(scope, Value::Retention(retention))], Vec::new()).await?;
    let v1::Retention { seconds, decays_at_s } = retention;
    let detail = format!("{} seconds: {seconds}; decays_at_s: {decays_at_s}", cx.call.request.forum);
    if let Some((site, event)) =
        cx.scope.and_then(|site| Some((site, cx.event(site, "set_retention", detail.trim())?)))
    {
        cx.change(site, 0, [event], Vec::new()).await?;
    }
    show(cx).await
}

/// Gives forums that leave a site its retention, unless their own is shorter: visitors have written there under that promise.
pub(super) async fn hand_down(cx: &Context<'_>, site: Scope, forums: Vec<ForumKey>) -> Result<(), SiteError> {
    let seconds = cx.read(|state| state.sites().retention(site).seconds);
    for scope in forums.into_iter().map(Scope::of_forum) {
        let own = cx.read(|state| state.sites().retention(scope));
        if seconds != 0 && !(1..=seconds).contains(&own.seconds) {
            let entry = Entry::of(scope, Value::Retention(v1::Retention { seconds, ..own }));
            cx.change(scope, 0, [entry], Vec::new()).await?;
        }
    }
    Ok(())
}
