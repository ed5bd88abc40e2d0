//! Which forum stands in for the one that a call names, and which calls lead nowhere.

use loop_atomjump::post::{Post, Recipient};
use loop_hub_gateway::{AccessRefusal, write::Write};
use loop_proto::{
    ids::{ForumKey, HubTime},
    sites::Scope,
};
use loop_raft_store::machine::{Exclusion, HubState, Principal, sites::SiteRole};

use super::named_site;

/// The facts by which a read or a write is routed.
pub(crate) struct Route<'a> {
    /// The key of the client's session, or of the one that it has resumed.
    pub session_id: &'a str,
    pub has_weak_session: bool,
    pub forum: ForumKey,
    /// The forum's name, unless the client knows only its key.
    pub name: Option<&'a [u8]>,
    /// The id of the site in which the client expects the forum to be.
    pub stated_site: Option<&'a [u8]>,
}

/// Refuses what only the name of a call's forum, or the site that it states, can tell.
pub(crate) fn check_route(state: &HubState, route: &Route<'_>, now: HubTime) -> Result<(), AccessRefusal> {
    let Route { session_id, forum: key, .. } = *route;
    let named = route.name.and_then(|name| named_site(state, name));
    let sites = state.sites();
    let joined = sites.of_forum(key);
    let site = joined.or_else(|| named.filter(|site| sites.site(*site).is_some()));

    if route.stated_site.is_some_and(|stated| site.is_none_or(|site| site.0 != stated)) {
        return Err(AccessRefusal::UnknownSite);
    }
    if site.is_some_and(|site| {
        sites.is_desk(site) && route.has_weak_session && !state.is_of_team(site, session_id)
    }) {
        return Err(AccessRefusal::WeakSession);
    }
    if joined.is_some() {
        return Ok(());
    }
    match state.access(Principal::Session(state.session(session_id).as_deref()), key, named, now) {
        Ok(_) | Err(Exclusion::Password) => Ok(()),
        // Nobody has opened it, so it has nothing to hide, and a write asks again.
        Err(_) if site.is_some() && state.forum_by_key(key).is_none() => Ok(()),
        Err(_) => Err(AccessRefusal::Closed),
    }
}

/// The name of a session's forum; `None`: the site is no desk, or the session is of its team.
pub(crate) fn own_forum(
    state: &HubState,
    site: Scope,
    session_id: &str,
    wanted: Option<ForumKey>,
) -> Option<String> {
    if !state.sites().is_desk(site) || state.is_of_team(site, session_id) {
        return None;
    }
    state
        .session(session_id)
        .and_then(|session| state.forum_of_visitor(site, session.user_id, wanted))
        .map(str::to_owned)
        .or_else(|| state.first_forum(site, session_id))
        // Robots have no session. They get a name that is closed to all visitors.
        .or_else(|| Some(format!("{}/", site.site_id())))
}

/// Where a message of a desk's team must go for the visitor whom it names. They would see it nowhere else.
pub(crate) fn forum_of_recipient(state: &HubState, write: &Write) -> Option<String> {
    let Recipient::User(user) = write.post()?.recipient else { return None };
    let site = Scope::of_prefix(write.forum.name.as_deref()?)?;
    let sites = state.sites();
    let desk =
        sites.site(site).filter(|desk| desk.desk && state.is_of_team(site, &write.client.session_id))?;
    // The team may still know them as the guest that they were.
    let named = sites.conversation(site, user, write.forum.key);
    let user = named.map_or_else(|| sites.successor(site, user), |named| sites.holder(site, named));
    let forum = state.forum_of_visitor(site, user, Some(write.forum.key));
    forum.filter(|_| SiteRole::of(desk, user) == SiteRole::Visitor).map(str::to_owned)
}

/// Returns whether a post is a note: a desk's team has addressed it to the staff, in a visitor's forum.
pub(crate) fn writes_note(state: &HubState, write: &Write, post: &Post) -> bool {
    let is_by_team = |desk| state.is_of_team(desk, &write.client.session_id);
    post.recipient == Recipient::Staff
        && state.desk_conversation(write.forum.key).is_some()
        && state.sites().of_forum(write.forum.key).is_some_and(is_by_team)
}
