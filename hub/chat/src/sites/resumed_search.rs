//! Finds the sessions that a browser has [resumed](Resumed), over many sites.
//!
//! The state does not say to which browser such a session belongs, and its key is a hash. An index would need that link, and would
//! lack the sessions of earlier releases. So each site is tried, and applying the log goes on between them.

use loop_hub_consensus::log::AgreedLog;
use loop_proto::sites::Scope;
use tokio::task::coop::consume_budget;

use crate::access::Resumed;

/// So many sites are tried in one look at the state.
const SITES_AT_ONCE: usize = 32;

/// Returns the site and the key of each resumed session in any site.
pub(crate) async fn in_all_sites(log: &AgreedLog, session_id: &str) -> Vec<(Scope, String)> {
    search(log, log.read(|state| state.sites().all().collect()), session_id).await
}

/// Returns the same for support desks alone.
pub(super) async fn at_desks(log: &AgreedLog, session_id: &str) -> Vec<(Scope, String)> {
    search(log, log.read(|state| state.sites().desks().collect()), session_id).await
}

async fn search(log: &AgreedLog, sites: Vec<Scope>, session_id: &str) -> Vec<(Scope, String)> {
    let mut found = Vec::new();
    for portion in sites.chunks(SITES_AT_ONCE) {
        log.read(|state| {
            for site in portion {
                found.extend(Resumed::keys(state, *site, session_id).map(|key| (*site, key)));
            }
        });
        consume_budget().await;
    }
    found
}
