//! Lists a site's forums, and moves forums into and out of it.

use std::time::Duration;

use futures::future::join_all;
use loop_hub_gateway::SiteError;
use loop_proto::{ids::ForumKey, sites::Scope, v1};
use loop_raft_store::machine::{
    command::SITE_BATCH_MAX,
    sites::{Entry, Key, Kind, SiteRole, Value},
};
use tokio::time::Instant;

use super::{
    context::{Context, Reply, page},
    ownership::shown,
    removal::release,
};
use crate::{
    describe::name_or_id,
    erasure::purge,
    screening::{FORUM_NAME_BYTES_MAX, scope_of},
};

/// Only peers store titles. A request waits so long for them.
const TITLES_WITHIN: Duration = Duration::from_secs(2);

pub(super) async fn list(cx: &Context<'_>, asked: v1::ListPage) -> Reply {
    let (scope, _) = cx.require_site(SiteRole::Moderator)?;
    let (listed, more) = page(purge::forums_by_activity(cx.calls, scope).await, asked);
    let until = cx.deadline.min(Instant::now() + TITLES_WITHIN);
    let info = |(active_at_s, key)| async move {
        let (v1::SiteForum { name, pinned_message_id, .. }, forum) =
            cx.read(|state| state.sites().forum(scope, key).cloned().zip(state.forum_by_key(key)))?;
        let title = if name.is_empty() { cx.calls.windows.title(forum, until).await } else { None };
        let title = title.unwrap_or_default();
        Some(v1::SiteForumInfo { name, active_at_s, pinned_message_id, forum_id: forum.get(), title })
    };
    let forums = join_all(listed.into_iter().map(info)).await.into_iter().flatten().collect();
    Ok(v1::SiteReply { forums, more, ..Default::default() })
}

/// Returns the name of the request's forum, or an empty one if the request has only its id. AtomJump's titles are often the names.
async fn name_of(cx: &Context<'_>, key: ForumKey) -> String {
    let is_name = |text: &String| ForumKey::of_name(text.as_bytes()) == key;
    let numbered = cx.read(|state| state.forum_by_key(key)).filter(|_| !is_name(&cx.call.request.forum));
    let Some(forum) = numbered else { return cx.call.request.forum.clone() };
    let until = cx.deadline.min(Instant::now() + TITLES_WITHIN);
    cx.calls.windows.title(forum, until).await.filter(is_name).unwrap_or_default()
}

pub(super) async fn add(cx: &Context<'_>) -> Reply {
    let ((scope, site), key) = (cx.require_site(SiteRole::Owner)?, cx.forum()?);
    let typed = &cx.call.request.forum;
    let name = &name_of(cx, key).await;
    if site.desk {
        return Err(SiteError::Conflict("a support desk has only its visitors' own forums".to_owned()));
    }
    let own = Scope::of_forum(key);
    let (home, is_callers, entries) = cx.read(|state| {
        let is_callers = state.forum_by_key(key).is_some()
            && (cx.role == SiteRole::Operator || state.owner_of(own) == Some(site.owner));
        let home = scope_of(state, key, Some(name.as_bytes())).filter(|home| *home != own);
        (home, is_callers, state.sites().of_scope(own).cloned().collect::<Vec<_>>())
    });
    if home == Some(scope) {
        return shown(cx, scope, cx.role);
    }
    if home.is_some() && cx.role == SiteRole::Operator {
        return Err(SiteError::Conflict("this forum belongs to another site".to_owned()));
    }
    if home.is_some() || !is_callers || name.len() > FORUM_NAME_BYTES_MAX {
        return Err(SiteError::NotFound("you own no forum of that name outside sites"));
    }
    // Hashes of addresses were made with another key, so bans go on for their users only.
    let moved = entries.iter().filter_map(|entry| match &entry.value {
        Value::Ban(ban) => Some(
            Entry::of(scope, Value::Ban(v1::SiteBan { address: 0, identity: 0, ..ban.clone() }))
                .until(entry.expires_at_s),
        ),
        _ => None,
    });
    let moved: Vec<Entry> =
        moved.filter(|ban| cx.read(|state| state.sites().get(&ban.key).is_none())).collect();
    for bans in moved.chunks(SITE_BATCH_MAX) {
        cx.change(scope, 0, bans.to_vec(), Vec::new()).await?;
    }
    let forum = Entry::new(
        scope,
        key.0,
        Value::Forum(Box::new(v1::SiteForum { name: name.clone(), ..Default::default() })),
    );
    cx.change(scope, 0, [forum].into_iter().chain(cx.event(scope, "add_forum", typed)), Vec::new()).await?;
    let left = entries
        .iter()
        .filter(|entry| !matches!(entry.key.kind, Kind::Purge | Kind::Retention | Kind::Confinement))
        .map(|entry| entry.to_wire());
    cx.change(own, 0, [], left.collect()).await?;
    shown(cx, scope, cx.role)
}

pub(super) async fn remove(cx: &Context<'_>) -> Reply {
    let ((scope, site), key) = (cx.require_site(SiteRole::Owner)?, cx.forum()?);
    let name = cx.read(|state| name_or_id(state, scope, key));
    if [&name, &cx.call.request.forum].iter().any(|name| Scope::of_prefix(name.as_bytes()) == Some(scope)) {
        return Err(SiteError::Conflict(
            "a forum whose name begins with the site's id is always the site's".to_owned(),
        ));
    }
    let entry = cx.read(|state| {
        state.sites().get(&Key { scope, kind: Kind::Forum, id: key.0 }).map(|entry| entry.to_wire())
    });
    let entry = entry.ok_or(SiteError::NotFound("the site has no forum of that name"))?;
    release(cx, (scope, &site), vec![key]).await?;
    cx.change(scope, 0, cx.event(scope, "remove_forum", name), vec![entry]).await?;
    shown(cx, scope, cx.role)
}
