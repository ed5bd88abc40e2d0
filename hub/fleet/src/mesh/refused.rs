//! Remembers the peers that this hub has turned away, for its log and its status.
//!
//! A refused peer tries all hubs in turn, so the hubs need not tell one another.

use std::{collections::BTreeMap, time::Duration};

use loop_proto::{hello::TOO_OLD, ids::PeerId};
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::{Code, Status};

/// A refused peer asks again within 90 seconds, so it returns to each of five hubs within this time.
const KEPT_FOR: Duration = Duration::from_secs(480);
/// Each cause has its own limit, so that strangers can neither flood the log nor hide the refusals of real peers.
const PER_CAUSE_MAX: usize = 64;
const CAUSES: usize = Cause::Stranger as usize + 1;

/// Why a peer was turned away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// It has said that its database is gone.
    NoDatabase,
    /// It has followed a log further than this server's reaches.
    Ahead,
    /// It is older than release 1.0.0.
    TooOld,
    /// It is removed, suspended or expired.
    Unwanted,
    /// Another machine is connected with the same identity.
    Copy,
    /// It has met a limit of connections.
    Limit,
    /// It could not join, or has not proved the id that it claims. Anybody can cause this.
    Stranger,
}

impl Cause {
    /// `None`: the failure is no refusal. The probes of `loop-peer doctor`, for example, end as invalid arguments.
    fn of(peer: Option<PeerId>, status: &Status) -> Option<Self> {
        let cause = match status.code() {
            Code::DataLoss => Self::NoDatabase,
            Code::FailedPrecondition if status.message() == TOO_OLD => Self::TooOld,
            Code::FailedPrecondition => Self::Ahead,
            Code::PermissionDenied => Self::Unwanted,
            Code::AlreadyExists => Self::Copy,
            Code::ResourceExhausted => Self::Limit,
            Code::Unauthenticated | Code::NotFound => Self::Stranger,
            _ => return None,
        };
        Some(if peer.is_some() { cause } else { Self::Stranger })
    }
}

/// The last refusal of one peer for one cause.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The id that it has claimed. A machine that wants to join has none.
    pub peer: Option<PeerId>,
    /// The kind of refusal.
    pub cause: Cause,
    /// What the hub has told it.
    pub reason: String,
    /// When that was.
    pub at: Instant,
}

impl Refusal {
    /// A lost database stays lost if the volunteer switches the peer off.
    fn is_kept(&self) -> bool {
        self.cause == Cause::NoDatabase || self.at.elapsed() < KEPT_FOR
    }
}

/// The recent refusals of one hub.
#[derive(Default)]
pub struct RefusedPeers(Mutex<BTreeMap<(Cause, Option<PeerId>), Refusal>>);

impl RefusedPeers {
    /// Notes how an attempt to join or to work has failed. Only the first of a series of refusals is logged.
    pub(crate) fn note(&self, peer: Option<PeerId>, status: &Status) {
        let Some(cause) = Cause::of(peer, status) else { return };
        let mut all = self.0.lock();
        all.retain(|_, refusal| refusal.is_kept());

        let reason = status.message().to_owned();
        if !all.contains_key(&(cause, peer)) {
            if all.values().filter(|refusal| refusal.cause == cause).count() >= PER_CAUSE_MAX {
                return;
            }
            tracing::warn!(peer = peer.map(tracing::field::display), reason, "a peer was refused");
        }
        all.insert((cause, peer), Refusal { peer, cause, reason, at: Instant::now() });
    }

    /// Forgets the refusals of a peer that has been let in.
    pub(crate) fn forget(&self, peer: PeerId) {
        self.0.lock().retain(|_, refusal| refusal.peer != Some(peer));
    }

    /// The refusals, in the order of their causes.
    pub fn recent(&self) -> Vec<Refusal> {
        self.0.lock().values().filter(|refusal| refusal.is_kept()).cloned().collect()
    }

    /// Returns the peers that have said that their database is gone, and forgets those that have been let in since, by any hub.
    pub fn without_database(&self, is_connected: impl Fn(PeerId) -> bool) -> Vec<PeerId> {
        let mut all = self.0.lock();
        all.retain(|(cause, peer), _| *cause != Cause::NoDatabase || !peer.is_some_and(&is_connected));
        all.keys().filter_map(|(cause, peer)| peer.filter(|_| *cause == Cause::NoDatabase)).collect()
    }

    /// How many are kept, and how many can be.
    pub fn size(&self) -> (usize, usize) {
        (self.0.lock().len(), CAUSES * PER_CAUSE_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn strangers_hide_no_real_peer_and_all_are_forgotten() {
        let refused = RefusedPeers::default();
        for id in 1..1000 {
            refused.note(PeerId::new(id), &Status::unauthenticated("unknown"));
        }
        refused.note(PeerId::new(2), &Status::failed_precondition("ahead"));
        refused.note(PeerId::new(3), &Status::unavailable("shutting down"));
        assert_eq!(refused.recent().len(), PER_CAUSE_MAX + 1);
        assert_eq!(refused.recent()[0].cause, Cause::Ahead);

        tokio::time::advance(KEPT_FOR).await;
        assert!(refused.recent().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_database_is_remembered_until_its_peer_is_back() {
        let refused = RefusedPeers::default();
        refused.note(PeerId::new(2), &Status::data_loss("gone"));
        tokio::time::advance(KEPT_FOR * 100).await;
        assert_eq!((refused.without_database(|_| false).len(), refused.recent().len()), (1, 1));
        assert!(refused.without_database(|_| true).is_empty() && refused.recent().is_empty());
    }
}
