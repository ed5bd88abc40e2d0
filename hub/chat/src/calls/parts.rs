//! What serving a call uses.

use std::sync::Arc;

use loop_hub_consensus::log::AgreedLog;
use loop_hub_fleet::{
    mesh::{company::Company, traffic::Traffic},
    placement::Placement,
};
use loop_hub_gateway::{Asker, write::Write};
use loop_net::{live::Live, traces::Traces, turns::Turns};
use loop_proto::{ids::ForumId, v1};
use loop_raft_store::machine::HubState;

use super::{downloads::Downloads, waiters::Waiters};
use crate::{
    access::Grant,
    screening::Pressure,
    settings::ChatSettings,
    watchers::Watchers,
    windows::{Walk, Windows},
};

/// Serves clients' calls.
pub struct Calls {
    /// What is agreed, and the way to change it.
    pub log: AgreedLog,
    /// The newest rows of forums that are looked at.
    pub windows: Arc<Windows>,
    /// Browsers that wait for a write.
    pub waiters: Arc<Waiters>,
    /// Browsers that watch a forum.
    pub watchers: Arc<Watchers>,
    /// How many browsers show which forum.
    pub company: Arc<Company>,
    /// Where new forums go.
    pub placement: Arc<Placement>,
    /// What the cluster's configuration decides.
    pub settings: Live<ChatSettings>,
    /// Where reads are counted.
    pub traffic: Arc<Traffic>,
    /// Where it is told how long writes take.
    pub traces: Traces,
    /// What downloads share.
    pub downloads: Downloads,
    /// Turns of searches that keep replicas busy.
    pub searches: Turns,
    /// Which sites are being flooded through this hub.
    pub pressure: Pressure,
    /// Whether `--serve anybody` is set. That holds from the start, and not only once the choice is recorded.
    pub serves_anybody: bool,
}

impl Calls {
    /// Returns whether mail is sent, so that people can confirm their addresses.
    pub(crate) fn sends_mail(&self) -> bool {
        self.settings.mail.is_some()
    }

    /// Returns the operator's policy, as it holds for a client on this machine or for any other one.
    pub fn policy_for(&self, state: &HubState, is_local: bool) -> v1::SitePolicy {
        state.policy_for(is_local || self.serves_anybody)
    }

    /// Returns the forum of a request, if somebody has opened it.
    pub(crate) fn forum_of(&self, asker: &Asker) -> Option<ForumId> {
        asker.forum_key().and_then(|key| self.log.read(|state| state.forum_by_key(key)))
    }

    /// Returns the forum of a write, if somebody has opened it.
    pub(super) fn target_of(&self, write: &Write) -> Option<ForumId> {
        self.log.read(|state| state.forum_by_key(write.forum.key))
    }

    /// Returns whether an earlier attempt has put this write into the log.
    pub(super) fn is_retry(&self, write: &Write) -> bool {
        self.log.read(|state| state.has_request(write.request_id))
    }

    /// A forum's messages above an id, as far as they can be had while its peers are away.
    pub(crate) fn walk(&self, grant: Grant, after: u32) -> Walk<'_> {
        Walk::up(&self.windows, grant, after).deserted(self.placement.is_deserted(grant.forum()))
    }

    /// Returns the forum of a read, if somebody has opened it, and counts the read there.
    pub(crate) fn reads_in(&self, asker: &Asker) -> Option<ForumId> {
        self.forum_of(asker).inspect(|forum| self.traffic.read(*forum))
    }
}
