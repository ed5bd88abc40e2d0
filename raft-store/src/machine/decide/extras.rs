//! Changes of a site's extras.

use loop_proto::{sites::Scope, v1};
use prost::Message;

use super::{
    super::{command::SiteCommand, evolve::Change, sites::Kind, state::HubState},
    decision::{Decided, full, malformed},
    sites,
};

/// The extras change only together with the site's record, so its version guards both.
pub(super) fn change(state: &HubState, command: v1::ChangeSiteWithExtras) -> Decided {
    let (change, extras) = command.change.zip(command.extras).ok_or_else(malformed)?;
    let Ok(SiteCommand::Change { scope, expected_version, store, remove }) = change.try_into() else {
        return Err(malformed());
    };
    if !store.iter().any(|entry| entry.key.kind == Kind::Site) || !remove.is_empty() {
        return Err(malformed());
    }

    let mut decision = sites::change(state, scope, expected_version, store, remove)?;
    // A command that comes a second time changes nothing.
    if !decision.changes.is_empty() {
        if extras.prefixes.iter().any(|prefix| is_taken(state, scope, prefix)) {
            return Err(sites::outdated());
        }
        decision.changes.push(stored(state, scope, extras)?);
    }
    Ok(decision)
}

/// Gives a restored site the extras of its backup. A site that has its own keeps them, and so does one that holds a prefix.
pub(super) fn restore(state: &HubState, saved: v1::ExtrasOfSite) -> Result<Option<Change>, v1::Rejection> {
    let (site, mut extras) = Scope::from_bytes(&saved.site).zip(saved.extras).ok_or_else(malformed)?;
    extras.prefixes.retain(|prefix| !is_taken(state, site, prefix));
    let lacks_extras = state.sites.site(site).is_some() && state.sites.extras().get(site).is_none();
    lacks_extras.then(|| stored(state, site, extras)).transpose()
}

/// Returns whether a prefix overlaps one that another site holds.
fn is_taken(state: &HubState, site: Scope, prefix: &str) -> bool {
    state.sites.extras().overlap(prefix.as_bytes()).is_some_and(|(_, holder)| holder != site)
}

fn stored(state: &HubState, site: Scope, extras: v1::SiteExtras) -> Result<Change, v1::Rejection> {
    let before = state.sites.extras().get(site).map_or(0, |before| before.encoded_len());
    let growth = extras.encoded_len().saturating_sub(before) as u64;

    // As for what visitors store, the last part of the table is kept, so that moderators can always ban.
    let most = state.bounds.sites_bytes_max / 32 * 31;
    if growth > 0 && state.sites.bytes() + growth > most {
        return Err(full(state.bounds.sites_bytes_max));
    }
    Ok(Change::SiteExtrasStored(site, Box::new(extras)))
}
