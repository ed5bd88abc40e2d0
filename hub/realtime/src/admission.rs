//! What the hub decides about clients: whether they are served, and how much they may send. The gateway does not know why.

use std::{collections::BTreeSet, net::IpAddr};

use futures::future::BoxFuture;
use loop_proto::sites::Scope;

use crate::core::receipt::Refusal;

/// Who may use the open mode, in which clients choose their own names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenTo {
    /// Only users of sites are served.
    Nobody,
    /// Clients on this machine may, so that trying the product needs no option.
    ThisMachine,
    /// The operator has asked for the open mode.
    Anybody,
}

/// The operator's rules for clients. Servers of the mesh are exempt.
pub trait Admission: Send + Sync {
    /// Returns which clients outside sites are served now. If none is, those that are connected are disconnected.
    fn open_to(&self) -> OpenTo;

    /// Counts a message from this address, and returns whether it is within the rate limit.
    fn takes_message(&self, from: IpAddr) -> bool;
}

/// Each call returns the sites in which somebody may have lost access since the last call. `None` stands for all sites.
pub type ChangedSites = Box<dyn FnMut() -> Option<BTreeSet<Scope>> + Send>;

/// The rules of sites for their clients. `origin` is that of a client's page; programs have none.
pub trait SiteRules: Send + Sync {
    /// Whether there is any site.
    fn has_sites(&self) -> bool;

    /// The id and the name of the user whom a token names, if they may enter.
    fn sign_on<'a>(
        &'a self,
        site: Scope,
        token: &'a str,
        origin: Option<&'a str>,
        from: IpAddr,
    ) -> BoxFuture<'a, Result<(u32, String), Refusal>>;

    /// The user who has signed on with this `sub` in their token.
    fn user_of(&self, site: Scope, sub: &str) -> Option<u32>;

    /// Whether a user who has entered still may.
    fn may_stay(&self, site: Scope, user: u32, origin: Option<&str>) -> Result<(), Refusal>;

    /// Returns a number that changes when tokens which were valid for a site may no longer be.
    fn key_stamp(&self, site: Scope) -> u64;

    /// Begins to follow the changes that can make [`Self::may_stay`] refuse somebody.
    fn follow_changes(&self) -> ChangedSites;

    /// Whether one user may write to another. Only the sender's hub knows their address.
    fn may_send(&self, site: Scope, sender: u32, recipient: u32, from: Option<IpAddr>)
    -> Result<(), Refusal>;
}
