//! Decides who may open a forum that does not exist yet.

use loop_hub_gateway::{AccessRefusal, CallError};
use loop_proto::{
    sites::{Denial, Scope},
    v1,
};
use loop_raft_store::machine::{HubState, sites::Kind};

use super::named_site;

/// Refuses to open a forum of this name for this session. `policy` is the operator's, as it holds for the session's client.
pub(crate) fn check_new_forum(
    state: &HubState,
    policy: &v1::SitePolicy,
    session_id: &str,
    name: &[u8],
) -> Result<(), CallError> {
    let Some(site) = named_site(state, name) else {
        return if policy.sites_only { Err(Denial::SitesOnly.into()) } else { Ok(()) };
    };
    // The missing site may have been private, and a forum outside sites is public.
    if state.sites().site(site).is_none() {
        return Err(AccessRefusal::UnknownSite.into());
    }
    if state.is_of_team(site, session_id) || is_main_chat(name) {
        return Ok(());
    }
    if state.sites().extras().get(site).is_some_and(|extras| extras.only_team_opens_forums) {
        return Err(Denial::TeamOpensForums.into());
    }

    let (of_site, _) = state.sites().usage(site, Kind::Forum);
    let free = state.bounds().forums_max.saturating_sub(state.counts().forums as u64);
    if is_within_share(of_site, free) { Ok(()) } else { Err(Denial::TooManyForums.into()) }
}

/// Returns whether a name in a site is the one that the site's own snippet has.
fn is_main_chat(name: &[u8]) -> bool {
    Scope::of_prefix(name).is_some() && name.splitn(2, |byte| *byte == b'/').nth(1) == Some(b"chat")
}

/// Visitors open forums only while their site has fewer than are still free. So they take at most half of what the others leave.
///
/// A site's first forum is exempt, because it can replace an empty one when the quota is reached.
const fn is_within_share(of_site: u64, free: u64) -> bool {
    of_site == 0 || of_site < free
}
