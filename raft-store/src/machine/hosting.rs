//! Decides whose chats a server hosts. That follows from its policy for sites, and from whether its operator has chosen one.

use loop_proto::v1;

use super::{level, state::HubState};

/// The operator's answer to the question "only my own sites, or anybody's?".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hosting {
    /// The operator has not answered. The server is then their own, and open only to clients that try it on its machine.
    Unchosen,
    /// Only the operator creates sites, new forums belong to sites, and Socket.IO needs a site's token.
    OwnSites,
    /// Anybody can create sites and forums.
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
    pub fn hosting(&self) -> Hosting {
        match self.chosen_hosting() {
            Hosting::Unchosen if self.is_open_since_upgrade || self.is_open_by_earlier_default() => {
                Hosting::Anybody
            }
            chosen => chosen,
        }
    }

    /// Returns what the operator has chosen. Unlike [`Self::hosting`], it leaves out what an upgrade has kept open for them.
    pub fn chosen_hosting(&self) -> Hosting {
        match self.sites.policy().filter(|policy| Hosting::is_restricted_by(policy)) {
            Some(policy) if policy.sites_only && policy.closes_realtime && policy.creators == "operator" => {
                Hosting::OwnSites
            }
            Some(_) => Hosting::Mixed,
            None if self.is_open_by_choice => Hosting::Anybody,
            None => Hosting::Unchosen,
        }
    }

    /// Returns the policy that holds for a client. An `exempt` client is not restricted before the operator has chosen.
    pub fn policy_for(&self, is_exempt: bool) -> v1::SitePolicy {
        let stored = self.stored_policy();
        if is_exempt || self.hosting() != Hosting::Unchosen {
            return stored;
        }
        v1::SitePolicy { creators: "operator".to_owned(), sites_only: true, is_default: true, ..stored }
    }

    /// Returns the policy as it is stored. A group that is older than sites has none, until its operator enables them.
    pub fn stored_policy(&self) -> v1::SitePolicy {
        let without_sites = || v1::SitePolicy { creators: "accounts".to_owned(), ..Default::default() };
        self.sites.policy().cloned().unwrap_or_else(without_sites)
    }

    /// Returns whether this is a server in use that has served anybody by default, and whose upgrade has not recorded that yet.
    pub(super) fn is_open_by_earlier_default(&self) -> bool {
        // A new group goes from the first level straight to the newest one.
        let is_upgraded = self.level > level::FIRST && self.level < level::RELEASE_2_0;
        let is_in_use = !self.forums.is_empty() || !self.accounts.is_empty();
        is_upgraded && is_in_use && self.chosen_hosting() == Hosting::Unchosen
    }
}
