//! Chooses the address by which a push service can reach the sender: the claim `sub` of RFC 8292. Pure.
//!
//! Apple's service refuses a token that has none, or a local one. A hub behind a proxy may not know its own public address.

use loop_proto::sites::Scope;
use loop_raft_store::machine::sites::{Kind, Sites, Value};
use url::Url;

/// This event in a site's log has the hub's address, as the browser of a subscriber knew it.
pub(crate) const PREPARE_EVENT: &str = "prepare_push";
const LOCAL_DOMAINS: [&str; 7] = ["localhost", "localdomain", "local", "internal", "invalid", "lan", "arpa"];
/// DNS allows no longer name.
const DOMAIN_BYTES_MAX: usize = 253;

/// Returns the first public one of the hub's configured address, its address in the site's log, and the site's origins.
pub(crate) fn contact(sites: &Sites, site: Scope, base_url: &str) -> Option<String> {
    let logged = sites.of_kind(site, Kind::Event).filter_map(|entry| match &entry.value {
        Value::Event(event) if event.action == PREPARE_EVENT => Some(event.detail.as_str()),
        _ => None,
    });
    let settings = sites.site(site).and_then(|record| record.settings.as_ref());
    let origins = settings.into_iter().flat_map(|settings| &settings.origins).map(String::as_str);
    std::iter::once(base_url).chain(logged).chain(origins).find_map(public_https)
}

/// Returns an address as an `https:` URL, if it has a public host name.
pub(crate) fn public_https(address: &str) -> Option<String> {
    let url = Url::parse(&address.replace("://*.", "://")).ok()?;
    let domain = url.domain().filter(|domain| domain.len() <= DOMAIN_BYTES_MAX)?;
    let (_, top_level) = domain.trim_end_matches('.').rsplit_once('.')?;
    (!LOCAL_DOMAINS.contains(&top_level)).then(|| format!("https://{domain}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_public_name_is_a_contact() {
        for public in ["https://example.org/chat", "http://example.org:8080", "https://*.example.org"] {
            assert_eq!(public_https(public).as_deref(), Some("https://example.org"));
        }
        for local in ["", "https://localhost", "https://127.0.0.1", "https://[::1]", "https://pi.local."] {
            assert_eq!(public_https(local), None, "{local}");
        }
    }
}
