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
        self.by_site.insert(site, Arc::new(extras));
    }

    pub(super) fn remove(&mut self, site: Scope) {
        self.awaiting_welcome.remove(&site);
        self.bytes -= self.by_site.remove(&site).map_or(0, |extras| extras.encoded_len() as u64);
    }
}
