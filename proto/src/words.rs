//! Words that several programs must have alike: what states are called by hubctl and on the dashboard, and what is recognised in a sentence.

use std::fmt::Display;

use crate::v1::{
    ArchiveCondition, HubInfo, HubProgress, JoinCodeState, JoinStage, PeerState, Replication, StatusReply,
};

/// With this a hub begins to say why a join code lets nobody in. Volunteers' machines show what follows.
pub const OF_JOIN_CODE: &str = "this join code ";

/// A number with its noun, such as "1 forum" or "2 forums".
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    let ending = if count == "1" { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

impl StatusReply {
    /// Who leads. Nobody where the hub that answers has no majority behind it: `leader` is then who led last.
    pub fn leads(&self) -> Option<u64> {
        let has_majority = self.health.as_ref().is_none_or(|health| health.quorum);
        self.leader.filter(|_| has_majority)
    }

    /// The group's number; `None`: it has none yet, or its hubs are of a version that does not tell.
    pub fn group(&self) -> Option<u64> {
        let mut told = self.hubs.iter().filter_map(|hub| Some(hub.node.as_ref()?.group_id));
        told.find(|group| *group != 0)
    }

    /// What a hub of this group is in it.
    pub fn role(&self, hub: &HubInfo) -> &'static str {
        let leads = self.leads().is_some_and(|id| hub.node.as_ref().is_some_and(|node| node.node_id == id));
        match (leads, hub.voter) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) => "observer",
        }
    }

    /// How many entries a hub lacks that another one has on disk. `None` if no leader reports it.
    pub fn lag(&self, hub: &HubInfo) -> Option<u64> {
        let newest = self.hubs.iter().filter_map(|hub| hub.matched_index).max()?;
        Some(newest.saturating_sub(hub.matched_index?))
    }
}

impl Replication {
    /// What the leader reports of one hub.
    pub fn progress_of(&self, hub: u64) -> Option<&HubProgress> {
        self.hubs.iter().find(|progress| progress.hub_id == hub)
    }

    /// As [`StatusReply::lag`].
    pub fn lag_of(&self, hub: u64) -> Option<u64> {
        let newest = self.hubs.iter().filter_map(|hub| hub.matched_index).max()?;
        Some(newest.saturating_sub(self.progress_of(hub)?.matched_index?))
    }
}

impl PeerState {
    /// As `hubctl peer` speaks of it.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Active => "active",
            Self::Paused => "paused",
            Self::Draining => "draining",
            Self::Removed => "removed",
        }
    }
}

impl JoinStage {
    /// How far a copy on its way is.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Invited => "invited",
            Self::Seeding => "seeding",
            Self::CatchingUp => "catching up",
        }
    }
}

impl ArchiveCondition {
    /// Returns the name that `hubctl archive status` and the dashboard use.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Starting => "starting",
            Self::Current => "current",
            Self::Behind => "behind",
            Self::Away => "away",
            Self::NoRoom => "full",
            Self::Spare => "spare",
        }
    }
}

impl JoinCodeState {
    /// Returns the name that `hubctl invite list` and the dashboard use.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Good => "good",
            Self::Used => "used",
            Self::Expired => "expired",
            Self::Revoked => "revoked",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::v1::{HealthReport, HubNode};

    #[test]
    fn a_hub_leads_only_with_a_majority_behind_it() {
        let hub = |node_id, voter| HubInfo {
            node: Some(HubNode { node_id, ..Default::default() }),
            voter,
            ..Default::default()
        };
        let told = |health: Option<HealthReport>| {
            let status = StatusReply { leader: Some(2), health, ..Default::default() };
            (status.leads(), [hub(1, true), hub(2, true), hub(3, false)].map(|hub| status.role(&hub)))
        };
        let with = |quorum| Some(HealthReport { quorum, ..Default::default() });
        assert_eq!(told(with(true)), (Some(2), ["voter", "leader", "observer"]));
        assert_eq!(told(with(false)), (None, ["voter", "voter", "observer"]));
        assert_eq!(told(None).0, Some(2), "a hub of a version that does not tell");
    }
}
