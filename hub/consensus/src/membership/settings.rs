//! What a group agrees on about itself: the feature level that all its hubs know, and the bounds it begins with.
//!
//! Proposed by whoever leads. What a hub was started with has a say once, when a new group is founded.

use std::{collections::BTreeSet, time::Duration};

use loop_proto::v1::{self, RejectionCode, command::Body};
use loop_raft_store::machine::{
    Bounds, HubState, level,
    settable::{SETTABLE, Settable},
};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::sleep;

use super::entry::Membership;
use crate::log::{PROPOSE_WITHIN, ProposeError};

/// How often it is looked whether there is something to be agreed on, before a group is founded and after.
const FIRST_CHECK_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Membership {
    /// Brings the group to the newest level that all its hubs know, and founds it, as long as this hub runs.
    pub async fn settle(self) {
        loop {
            self.keep_secret();
            let (is_founded, current) = self.log.read(|state| (state.is_founded(), state.level()));
            if self.raft.is_leader() {
                let founding = self.founding(current);
                if let Some(level) = self.known_by_all().filter(|level| *level > current) {
                    self.raise(level).await;
                } else if !is_founded && level::needed(&founding) <= current {
                    self.found(founding).await;
                }
            }
            sleep(if is_founded { CHECK_INTERVAL } else { FIRST_CHECK_INTERVAL }).await;
        }
    }

    /// Ends that the others are shown the group's secret, once all of them look at certificates.
    pub(super) fn keep_secret(&self) {
        if self.has_certificates && self.log.read(HubState::level) >= level::CERTIFICATES {
            self.group.keep_secret();
        }
    }

    /// The newest level that every hub knows that votes; `None`: one is not reached, and may be of any version. An observer that
    /// does not know it says so and stops.
    fn known_by_all(&self) -> Option<u32> {
        let metrics = self.raft.server_metrics();
        let members: BTreeSet<u64> =
            metrics.borrow_watched().membership_config.membership().voter_ids().collect();
        let known = |hub: u64| match hub == self.group.own_id() {
            true => self.config.known_level,
            false => self.group.others.get(hub).level,
        };
        members.into_iter().map(known).min().filter(|level| *level > 0)
    }

    /// The keys of fingerprints and of private messages come from this request's id. So it must be random, and only hubs may see it.
    async fn raise(&self, level: u32) {
        let raise = Body::RaiseLevel(v1::RaiseLevel { level });
        if self.log.propose(raise, PROPOSE_WITHIN).await.is_ok() {
            tracing::info!(
                feature_level = level,
                "all hubs know this feature level: the group uses it from now on"
            );
        }
    }

    fn founding(&self, current: u32) -> Body {
        let bounds = self.config.founding_bounds;
        let value = |bound: &Settable| v1::BoundValue { bound: bound.number, value: bound.get(&bounds) };
        // A later bound must not keep a group with older hubs from being founded.
        let is_set = |bound: &&Settable| {
            bound.number <= level::EARLY_BOUNDS_LAST
                || bound.get(&bounds) != bound.get(&Bounds::STANDARD)
                    && level::of_bound(bound.number) <= current
        };
        Body::SetBounds(v1::SetBounds {
            bounds: SETTABLE.iter().filter(is_set).map(value).collect(),
            founding: true,
        })
    }

    async fn found(&self, founding: Body) {
        let refused = match self.log.propose(founding, PROPOSE_WITHIN).await {
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::BadBound => no,
            // Else the next look does it.
            _ => return,
        };
        tracing::warn!(
            bound = refused.held,
            "the group keeps the bounds it has, since what this hub was started with cannot work: `hubctl bounds set` \
             changes them"
        );
        let as_it_is = Body::SetBounds(v1::SetBounds { bounds: Vec::new(), founding: true });
        // Else the next look does it.
        let _ = self.log.propose(as_it_is, PROPOSE_WITHIN).await;
    }
}
