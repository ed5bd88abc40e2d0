//! Decides what becomes of a backup's forum where the group has one of the same name. Pure.

use loop_proto::{sites::Scope, v1};
use loop_raft_store::machine::{Forum, HubState, KnownMessages};

use super::erased::Erased;

/// The first message of a forum may be dated by another hub than its opening.
const CLOCK_SLACK_S: u64 = 5;
/// An older account or forum is in real use, and not one that somebody opened while the server waited for its restore.
pub(super) const EARLY_AGE_MAX_S: u64 = 86_400;

/// The backup's forum.
pub(super) struct Saved {
    pub id: u32,
    /// By their id here.
    pub owner: Option<u32>,
    pub has_password: bool,
    pub is_empty: bool,
}

/// What becomes of it.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// The forum here continues it, and only gets what it lacks.
    Continue,
    /// Visitors have opened the forum anew. It gets the history, owner and settings, unless it has subscribers.
    AddHistory,
    /// There is nothing in the forum here, so it makes way.
    Replace,
    /// It stays out, for this reason.
    Refuse(&'static str),
}

/// The user who owns a forum, if they have an account.
pub(super) fn owner_of(state: &HubState, forum: &Forum) -> Option<u32> {
    forum.access.owner.filter(|owner| state.accounts().of_user(*owner).is_some())
}

pub(super) fn plan(
    state: &HubState,
    erased: &Erased,
    import: &v1::ImportState,
    here: &Forum,
    saved: &Saved,
) -> Plan {
    let (known, owner) = (state.known_messages(here.id), owner_of(state, here));
    let has_history = known
        .as_ref()
        .is_some_and(|known| erased.message_ranges().any(|ids| known.with_ids(ids).next().is_some()));
    let has_same_owner = owner.is_some() && owner == saved.owner;
    // A forum without a message of the backup may be from an earlier restore all the same. Its owner's decisions since then must stay.
    let was_restored = import.is_repeated && !erased.keeps_ids && (has_same_owner || saved.is_empty);
    let is_empty = !here.occupancy.has_finished();
    if erased.is_same_forum(saved.id, here.id) || has_history {
        return Plan::Continue;
    }
    // A message that is older than its forum came by an import, and may be one of the backup's under another id.
    let is_all_new = |known: KnownMessages| {
        known.is_complete() && !known.has_before((here.opened_at.seconds().saturating_sub(CLOCK_SLACK_S), 0))
    };
    if !is_empty && (state.scrub().is_none() || !known.is_some_and(is_all_new)) {
        return Plan::Refuse("the hubs cannot tell which of its messages it has already");
    }
    if state.scrub().is_some() && (was_restored || has_same_owner && here.access.passwords > 0) {
        return Plan::Continue;
    }
    let is_early = !import.is_repeated && state.now().seconds() < here.opened_at.seconds() + EARLY_AGE_MAX_S;
    let is_locked = here.access.password.is_some();
    let is_claimed = owner.is_some() && !has_same_owner;
    if is_empty && (!is_claimed || !is_locked || is_early) {
        return Plan::Replace;
    }
    if is_claimed && (!is_early || is_locked && !saved.has_password) {
        return Plan::Refuse("its new owner would get the old messages");
    }
    let is_by_name = |site| {
        let name = state.sites().forum(site, here.key).map(|forum| forum.name.as_bytes());
        name.and_then(Scope::of_prefix) == Some(site)
    };
    // A forum whose name begins with a site's id has always been that site's.
    match state.sites().of_forum(here.key).is_none_or(is_by_name) {
        true => Plan::AddHistory,
        false => Plan::Refuse("its new site would get the old messages"),
    }
}
