//! Whose chats a server hosts. That follows from its policy for sites.

use loop_proto::v1;

use super::state::HubState;

/// The operator's answer to the question "only my own sites, or anybody's?".
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hosting {
    /// The operator has not answered, so anybody can use the server.
    Unchosen,
    /// Only the operator creates sites, new forums belong to sites, and Socket.IO needs a site's token.
    OwnSites,
    /// Anybody can create sites and forums, and use Socket.IO.
    Anybody,
    /// The operator has set only some of the restrictions.
    Mixed,
}

impl Hosting {
    /// Returns whether a policy keeps strangers from creating sites or forums.
    pub fn is_restricted_by(policy: &v1::SitePolicy) -> bool {
        policy.sites_only || policy.creators != "accounts"
    }

    /// Returns its name in options and JSON.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Unchosen => "unchosen",
            Self::OwnSites => "own-sites",
            Self::Anybody => "anybody",
            Self::Mixed => "mixed",
        }
    }
}

impl HubState {
    /// Returns whose chats this server hosts.
    #[doc(hidden)]
    pub fn hosting(&self) -> Hosting {
        match self.sites.policy().filter(|policy| Hosting::is_restricted_by(policy)) {
            Some(policy) if policy.sites_only && policy.closes_realtime && policy.creators == "operator" => {
                Hosting::OwnSites
            }
            Some(_) => Hosting::Mixed,
            None if self.is_open_by_choice => Hosting::Anybody,
            None => Hosting::Unchosen,
        }
    }
}
