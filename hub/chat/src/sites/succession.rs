//! Passes a guest's conversation at a desk to the account or the user of single sign-on that they turn out to be: their *heir*.
//!
//! The conversation keeps its id and its forum, and its messages their author. The forum's entry names the heir, who from then on is the
//! only visitor who enters it. Outside desks, the login itself names the heir, as `loop_raft_store::machine::heirs` describes.

use std::collections::BTreeSet;

use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumKey,
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    sites::{Destination, Entry, Key, Kind, Queue, SiteRole, Value},
};
use tokio::time::Instant;

use super::resumed_search;
use crate::{
    access::{Resumed, Way, can_resume},
    calls::not_agreed,
    erasure::{inventory::banned_identity, sweep, users::is_absorbed},
};

/// A guest of one site.
#[derive(Clone, Copy)]
pub(crate) struct Guest {
    pub site: Scope,
    pub user: u32,
    /// How the browser has shown to be them; `None`: it has their own session.
    pub way: Option<Way>,
}

/// Whom a guest turns out to be.
pub(crate) struct Heir {
    pub user: u32,
    name: String,
}

impl Heir {
    pub fn of(state: &HubState, session_id: &str) -> Option<Self> {
        state.session(session_id).map(|session| Self { user: session.user_id, name: session.name.clone() })
    }
}

/// The guests that a browser is at a desk: that of its own session, and one that it has resumed.
pub(super) fn guests_at(state: &HubState, site: Scope, session_id: &str) -> impl Iterator<Item = Guest> {
    let own = state.session(session_id).map(|session| Guest { site, user: session.user_id, way: None });
    let resumed =
        Resumed::of(state, site, session_id).map(|one| Guest { site, user: one.user, way: Some(one.way) });
    own.into_iter().chain(resumed).filter(move |guest| {
        can_resume(state, site, guest.user)
            && state.sites().conversations_of(site, guest.user).next().is_some()
    })
}

/// The same at all desks.
pub(crate) async fn guests_of(log: &AgreedLog, session_id: &str) -> Vec<Guest> {
    let resumed = resumed_search::at_desks(log, session_id).await;
    log.read(|state| {
        let own =
            state.session(session_id).into_iter().flat_map(|session| state.sites().desks_of(session.user_id));
        let desks: BTreeSet<Scope> = own.chain(resumed.into_iter().map(|(desk, _)| desk)).collect();
        desks.into_iter().flat_map(|desk| guests_at(state, desk, session_id)).collect()
    })
}

/// Hands these guests' conversations to the account of an address, if there is one.
pub(crate) async fn to_account(
    log: &AgreedLog,
    guests: &[Guest],
    email: &str,
    deadline: Instant,
) -> Result<(), CallError> {
    for guest in guests {
        log.fresh(deadline).await?;
        let account = log.read(|state| state.accounts().get(email).map(|one| (one.user, one.name.clone())));
        let Some((user, name)) = account else { break };
        hand_over(log, *guest, &Heir { user, name }, deadline).await?;
    }
    Ok(())
}

/// Whether there was a conversation that this heir can have. This hub shows it afterwards.
pub(crate) async fn hand_over(
    log: &AgreedLog,
    guest: Guest,
    heir: &Heir,
    deadline: Instant,
) -> Result<bool, CallError> {
    let Some(change) = log.read(|state| change(state, guest, heir)) else { return Ok(false) };
    let within = deadline.saturating_duration_since(Instant::now());
    let changed = log.propose(Body::ChangeSites(change), within).await;
    changed.map_err(|error| not_agreed(&error, |_| CallError::Overloaded))?;
    log.fresh(deadline).await?;

    // The browser in which the guest began must not go on as them, or a deletion of either would reach the other's messages.
    if guest.way.is_some() && log.read(|state| is_absorbed(state, guest.user, heir.user)) {
        let ended = sweep::log_out(log, sweep::sessions_of(log, guest.user)).await;
        ended.map_err(|error| not_agreed(&error, |_| CallError::Overloaded))?;
    }
    Ok(true)
}

/// Ends a browser's session, after those that it has resumed.
pub(crate) async fn log_out(log: &AgreedLog, session_id: &str) -> Result<(), CallError> {
    let resumed = resumed_search::in_all_sites(log, session_id).await;
    let mut sessions: Vec<String> = resumed.into_iter().map(|(_, key)| key).collect();
    sessions.push(session_id.to_owned());
    sweep::log_out(log, sessions).await.map_err(|error| not_agreed(&error, |_| CallError::Overloaded))
}

fn change(state: &HubState, guest: Guest, heir: &Heir) -> Option<v1::ChangeSites> {
    let (sites, site) = (state.sites(), guest.site);
    // A new account keeps its guest's user. The team has no conversations with itself.
    let can_inherit = heir.user != guest.user
        && state.user_role(site, heir.user) == SiteRole::Visitor
        && sites.of_identity(heir.user).is_none_or(|home| home == site)
        && state.bots(site).all(|(bot, _)| bot != heir.user);
    // An unfinished deletion of the guest's messages would take them for the heir's, and leave them.
    let is_purged = sites
        .of_kind(site, Kind::Purge)
        .any(|job| matches!(&job.value, Value::Purge(purge) if purge.users.contains(&guest.user)));
    if !can_inherit || is_purged || !sites.is_desk(site) {
        return None;
    }
    let inherit = |conversation: &v1::Conversation| {
        let key = ForumKey::from_bytes(&conversation.forum_key)?;
        let forum = v1::SiteForum { heir: heir.user, ..sites.forum(site, key)?.clone() };
        Some(Entry::new(site, key.0, Value::Forum(Box::new(forum))).to_wire())
    };
    let mut store: Vec<_> = sites.conversations_of(site, guest.user).filter_map(inherit).collect();
    if store.is_empty() {
        return None;
    }

    let mut remove = Vec::new();
    for kind in [Kind::Member, Kind::Contact, Kind::Ban] {
        let Some(entry) = sites.get(&Key::new(site, kind, guest.user.into())) else { continue };
        let has_own = match kind {
            Kind::Contact => state.mailbox(site, heir.user).is_some_and(|mailbox| mailbox.is_confirmed),
            _ => sites.get(&Key::new(site, kind, heir.user.into())).is_some(),
        };
        let identity = banned_identity(state, site, heir.user);
        // A full table must keep nobody from logging in.
        let can_move = !has_own && state.has_room_in(site, kind, entry.bytes());
        let moved = inherited(&entry.value, guest.way, heir, identity).filter(|_| can_move);
        store.extend(moved.map(|value| Entry::of(site, value).until(entry.expires_at_s).to_wire()));
        // A ban that cannot move still covers its network address.
        remove.extend((kind != Kind::Ban || can_move).then(|| entry.to_wire()));
    }

    // The guest has no address any more, so the answers that wait for a mail go to the heir. One mail tells of them all.
    let room = SITE_BATCH_MAX.saturating_sub(store.len().max(remove.len()));
    for entry in sites.queued(Queue { site, to: Destination::Mail(guest.user) }).take(room) {
        if let Value::Notification(due) = &entry.value
            && state.has_room_in(site, Kind::Notification, entry.bytes())
        {
            store.push(state.moved_to(Destination::Mail(heir.user), entry.key, (**due).clone()).to_wire());
            remove.push(entry.to_wire());
        }
    }
    Some(v1::ChangeSites { scope: site.to_bytes(), store, remove, ..Default::default() })
}

/// What an heir without such an entry gets of the guest's. `identity` is the hash by which a ban recognises the heir.
fn inherited(value: &Value, way: Option<Way>, heir: &Heir, identity: u64) -> Option<Value> {
    let user_id = heir.user;
    match value {
        Value::Member(member) => {
            Some(Value::Member(v1::SiteMember { user_id, name: heir.name.clone(), ..member.clone() }))
        }
        Value::Ban(ban) => Some(Value::Ban(v1::SiteBan { user_id, identity, ..ban.clone() })),
        // Anybody can pass on their own link, and would be mailed the heir's answers from then on.
        Value::Contact(contact) if contact.is_confirmed && way != Some(Way::Link) => {
            let source = v1::ContactSource::Guest.into();
            Some(Value::Contact(v1::Contact { user_id, source, ..contact.clone() }))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_passes_only_if_it_is_confirmed_and_no_link_has_led_there() {
        let heir = Heir { user: 8, name: "Ann".to_owned() };
        for (is_confirmed, way, passes) in [
            (true, None, true),
            (true, Some(Way::Pass), true),
            (true, Some(Way::Link), false),
            (false, None, false),
        ] {
            let left = v1::Contact { user_id: 7, is_confirmed, ..Default::default() };
            let moved = v1::Contact { user_id: 8, source: v1::ContactSource::Guest.into(), ..left.clone() };
            let found = inherited(&Value::Contact(left), way, &heir, 0);
            assert_eq!(found, passes.then_some(Value::Contact(moved)), "{is_confirmed} {way:?}");
        }
    }
}
