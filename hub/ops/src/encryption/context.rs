//! The parts of a hub that the pass uses, and the reasons for which a step of it has to be tried again.

use std::{io, sync::Arc, time::Duration};

use loop_hub_consensus::{
    log::{AgreedLog, ProposeError},
    raft::HubRaftNode,
};
use loop_hub_fleet::{mesh::Mesh, transfer::Transfer};
use loop_proto::{
    ids::{ForumId, PeerId},
    v1::extension::Command,
};
use loop_raft_store::{
    log_store::Sink,
    machine::{Forum, HubState},
};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::{agreement::TRIED_FOR, health::Health};

/// A record with several rows conflicts with the posts that are on their way to its forum. So each command is followed by a pause of so
/// many times its duration, in which these get through.
const PAUSE_FACTOR: u32 = 4;
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Why a forum, or the table of users, is not done yet.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unfinished {
    #[error("it has been closed, or has a gap")]
    Unavailable,
    #[error("an older write still waits for a peer")]
    OpenTask,
    #[error("too few of its copies can be read, or they differ")]
    TooFewCopies,
    #[error("this hub's anchor needs a repair, which `hubctl status` describes")]
    DamagedAnchor,
    #[error("message {0} has just changed, or no reachable copy of it can be verified")]
    Message(u32),
    #[error(transparent)]
    NotAgreed(#[from] ProposeError),
    #[error("{}", .0.message())]
    Refused(#[from] Status),
    #[error(transparent)]
    Unreadable(#[from] io::Error),
}

pub(crate) struct PassContext {
    pub raft: HubRaftNode,
    pub log: AgreedLog,
    pub mesh: Mesh,
    pub health: Arc<Health>,
    pub transfer: Transfer,
    pub work: Sink,
}

impl PassContext {
    /// Proposes a command, and then leaves the log to others for a while.
    pub(super) async fn propose(&self, command: Command) -> Result<(), ProposeError> {
        if !self.raft.is_leader() {
            return Err(ProposeError::NoLeader);
        }
        let begun = Instant::now();
        let outcome = self.log.propose(command, TRIED_FOR).await;
        sleep((begun.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        outcome
    }

    /// Looks at a forum whose serving copies lack nothing.
    pub(super) fn read<T>(
        &self,
        id: ForumId,
        look: impl FnOnce(&HubState, &Forum) -> T,
    ) -> Result<T, Unfinished> {
        let found = self.log.read(|state| {
            let forum = state.forum(id).filter(|forum| forum.gap.is_none())?;
            Some(look(state, forum))
        });
        found.ok_or(Unfinished::Unavailable)
    }

    pub(super) fn is_trusted(&self, peer: PeerId) -> bool {
        self.log.read(|state| state.is_trusted(peer))
    }

    /// Returns those of `peers` that are connected: the trusted ones first, and then the oldest.
    pub(super) fn connected(&self, mut peers: Vec<PeerId>) -> Vec<PeerId> {
        peers.retain(|peer| self.mesh.presence.find(*peer).is_some());
        peers.sort_by_cached_key(|peer| (!self.is_trusted(*peer), *peer));
        peers
    }
}
