//! The extras of sites: the settings for which a site's own record has no fields.

use std::{
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
};

use imbl::{OrdMap, OrdSet};
use loop_proto::{sites::Scope, v1};
use prost::Message;

/// The extras of all sites that have any. A clone costs a few pointers.
#[derive(Clone, Default, PartialEq)]
pub struct Extras {
    by_site: OrdMap<Scope, Arc<v1::SiteExtras>>,
    awaiting_welcome: OrdSet<Scope>,
    /// No prefix begins another one.
    by_prefix: OrdMap<Vec<u8>, Scope>,
    bytes: u64,
}

impl Extras {
    /// Returns a site's extras. A site that has had some keeps them, even if they are all empty.
    pub fn get(&self, site: Scope) -> Option<&Arc<v1::SiteExtras>> {
        self.by_site.get(&site)
    }

    /// Returns the extras of the sites behind this one, or those of all sites.
    pub fn after(&self, site: Option<Scope>) -> impl Iterator<Item = (Scope, &Arc<v1::SiteExtras>)> {
        let sites = self.by_site.range((site.map_or(Unbounded, Excluded), Unbounded));
        sites.map(|(site, extras)| (*site, extras))
    }

    /// Returns the same in the form that files have.
    pub fn to_wire(&self, after: Option<Scope>) -> impl Iterator<Item = v1::ExtrasOfSite> {
        self.after(after).map(|(site, extras)| v1::ExtrasOfSite {
            site: site.to_bytes(),
            extras: Some((**extras).clone()),
        })
    }

    /// Returns the sites whose owners have still to get their first mail.
    pub fn awaiting_welcome(&self) -> impl Iterator<Item = Scope> {
        self.awaiting_welcome.iter().copied()
    }

    /// Returns the prefix with which a name begins, and the site that holds it.
    pub fn prefix_of(&self, name: &[u8]) -> Option<(&[u8], Scope)> {
        // Whatever sorts between a prefix and a name that begins with it would overlap that prefix.
        let (prefix, site) = self.by_prefix.get_prev(name)?;
        name.starts_with(prefix).then_some((prefix, *site))
    }

    /// Returns a prefix that begins or continues this one, and the site that holds it.
    pub fn overlap(&self, prefix: &[u8]) -> Option<(&[u8], Scope)> {
        let longer = self.by_prefix.get_next(prefix).filter(|(next, _)| next.starts_with(prefix));
        self.prefix_of(prefix).or(longer.map(|(next, site)| (next.as_slice(), *site)))
    }

    /// Returns the number of sites that have extras.
    pub fn count(&self) -> usize {
        self.by_site.len()
    }

    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn store(&mut self, site: Scope, mut extras: v1::SiteExtras) {
        self.remove(site);

        // Decoded bytes share the buffer that they came in, and would keep all of it.
        extras.logo_source = extras.logo_source.to_vec().into();
        self.bytes += extras.encoded_len() as u64;
        if extras.awaits_welcome {
            self.awaiting_welcome.insert(site);
        }
        for prefix in &extras.prefixes {
            self.by_prefix.insert(prefix.as_bytes().to_vec(), site);
        }
        self.by_site.insert(site, Arc::new(extras));
    }

    pub(super) fn remove(&mut self, site: Scope) {
        self.awaiting_welcome.remove(&site);
        let Some(extras) = self.by_site.remove(&site) else { return };
        self.bytes -= extras.encoded_len() as u64;
        for prefix in &extras.prefixes {
            self.by_prefix.remove(prefix.as_bytes());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_found_among_its_neighbours_and_goes_with_its_site() {
        let (shop, blog) = (Scope([1; 16]), Scope([2; 16]));
        let with = |prefixes: &[&str]| v1::SiteExtras {
            prefixes: prefixes.iter().map(|prefix| (*prefix).to_owned()).collect(),
            ..Default::default()
        };
        let mut extras = Extras::default();
        extras.store(shop, with(&["shop_", "zoo"]));
        extras.store(blog, with(&["shop-", "shops_"]));

        for (text, holder, overlapping) in [
            ("shop_1", Some(shop), Some(shop)),
            ("shop_", Some(shop), Some(shop)),
            ("shop-ü", Some(blog), Some(blog)),
            ("shops", None, Some(blog)),
            ("Shop_1", None, None),
            ("shopping", None, None),
            ("zo", None, Some(shop)),
        ] {
            assert!(extras.prefix_of(text.as_bytes()).map(|(_, site)| site) == holder, "{text}");
            assert!(extras.overlap(text.as_bytes()).map(|(_, site)| site) == overlapping, "{text}");
        }
        extras.remove(shop);
        assert!(extras.prefix_of(b"shop_1").is_none());
    }
}
