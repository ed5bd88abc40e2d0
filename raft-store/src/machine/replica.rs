//! One peer's copy of a forum: how far it has come. Never knows the forum.

use loop_proto::{
    ids::{ForumEpoch, HubTime, PeerId, TaskId},
    v1,
};

/// A peer on its way to serve a forum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Joining {
    /// Who.
    pub peer: PeerId,
    /// The record that invited it.
    pub invitation: TaskId,
    /// Who was to give its copy when it was invited.
    pub source: PeerId,
    /// Its next step.
    pub stage: JoinStage,
}

/// One peer's copy of a forum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replica {
    /// Whose copy.
    pub peer: PeerId,
    /// Its [state](Self::state), in the stored form.
    pub role: ReplicaRole,
    /// When its copy was found equal to another replica's, in the log's elapsed time; a forum's first replicas are from
    /// the beginning. `None`: not yet, so nobody counts on it.
    pub confirmed_at: Option<HubTime>,
    /// From which record on it may lack some, if it is outdated or was when it was invited.
    pub lacks_from: Option<TaskId>,
}

/// The state of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaState {
    /// Invited; follows the stream, answers nothing.
    Joining {
        /// The record that invited it.
        invitation: TaskId,
        /// Who was to give its copy when it was invited.
        source: PeerId,
        /// Its next step.
        stage: JoinStage,
    },
    /// Answers reads, and tasks if it is the primary.
    Serving {
        /// The epoch it was admitted under.
        since: ForumEpoch,
    },
    /// Replaced. Follows the stream and answers nothing, until its successor has the cut-over on disk.
    Draining {
        /// The record that made its successor serve.
        since_record: TaskId,
        /// Who serves in its place.
        successor: PeerId,
    },
    /// Lacks records and answers nothing. Kept until it is brought up to date, or enough other replicas have more.
    Outdated {
        /// The record since which it is outdated.
        since_record: TaskId,
    },
}

/// A [`ReplicaState`] in the form that snapshots store. An outdated replica is encoded as
/// `Draining` with itself as the successor, so decisions use [`Replica::state`] instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`ReplicaState` describes each variant")]
pub enum ReplicaRole {
    Joining { invitation: TaskId, source: PeerId, stage: JoinStage },
    Serving { since: ForumEpoch },
    Draining { since_record: TaskId, successor: PeerId },
}

impl ReplicaState {
    /// The stored form of this state, for the replica on `peer`.
    pub(super) fn encode(self, peer: PeerId) -> ReplicaRole {
        match self {
            Self::Joining { invitation, source, stage } => ReplicaRole::Joining { invitation, source, stage },
            Self::Serving { since } => ReplicaRole::Serving { since },
            Self::Draining { since_record, successor } => {
                debug_assert_ne!(successor, peer, "an invitation never replaces its own target");
                ReplicaRole::Draining { since_record, successor }
            }
            Self::Outdated { since_record } => ReplicaRole::Draining { since_record, successor: peer },
        }
    }
}

/// What an invited replica has to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinStage {
    /// Answer.
    Invited,
    /// Get a checkpoint and have it on disk.
    Seeding,
    /// Follow the log to its end.
    CatchingUp,
}

impl From<JoinStage> for v1::JoinStage {
    fn from(stage: JoinStage) -> Self {
        match stage {
            JoinStage::Invited => Self::Invited,
            JoinStage::Seeding => Self::Seeding,
            JoinStage::CatchingUp => Self::CatchingUp,
        }
    }
}

impl JoinStage {
    /// The stage a message names, if it names one.
    pub const fn of_wire(wire: v1::JoinStage) -> Option<Self> {
        match wire {
            v1::JoinStage::Unspecified => None,
            v1::JoinStage::Invited => Some(Self::Invited),
            v1::JoinStage::Seeding => Some(Self::Seeding),
            v1::JoinStage::CatchingUp => Some(Self::CatchingUp),
        }
    }
}

impl Replica {
    /// Decodes its role.
    pub fn state(&self) -> ReplicaState {
        match self.role {
            ReplicaRole::Joining { invitation, source, stage } => {
                ReplicaState::Joining { invitation, source, stage }
            }
            ReplicaRole::Serving { since } => ReplicaState::Serving { since },
            ReplicaRole::Draining { since_record, successor } if successor == self.peer => {
                ReplicaState::Outdated { since_record }
            }
            ReplicaRole::Draining { since_record, successor } => {
                ReplicaState::Draining { since_record, successor }
            }
        }
    }

    /// Whether it may answer.
    pub const fn is_serving(&self) -> bool {
        matches!(self.role, ReplicaRole::Serving { .. })
    }

    /// Whether it serves and its copy was found equal to another's.
    pub const fn is_confirmed(&self) -> bool {
        self.is_serving() && self.confirmed_at.is_some()
    }

    /// Whether assignments list it as draining, which includes outdated replicas.
    pub const fn is_draining(&self) -> bool {
        matches!(self.role, ReplicaRole::Draining { .. })
    }

    /// Whether a successor has taken its place.
    pub fn is_replaced(&self) -> bool {
        matches!(self.state(), ReplicaState::Draining { .. })
    }

    /// Whether it lacks what was written while its peer was away. It may be all that is left of the forum.
    pub fn is_outdated(&self) -> bool {
        matches!(self.state(), ReplicaState::Outdated { .. })
    }

    /// How it is on its way to serve, if it is.
    pub const fn joining(&self) -> Option<Joining> {
        match self.role {
            ReplicaRole::Joining { invitation, source, stage } => {
                Some(Joining { peer: self.peer, invitation, source, stage })
            }
            ReplicaRole::Serving { .. } | ReplicaRole::Draining { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outdated_keeps_its_stored_form_and_differs_from_draining() {
        let ([peer, successor], since_record) =
            ([1, 2].map(|id| PeerId::new(id).unwrap()), TaskId::new(7).unwrap());
        let outdated = ReplicaState::Outdated { since_record };
        assert_eq!(outdated.encode(peer), ReplicaRole::Draining { since_record, successor: peer });
        for state in [outdated, ReplicaState::Draining { since_record, successor }] {
            let replica = Replica { peer, role: state.encode(peer), confirmed_at: None, lacks_from: None };
            assert_eq!(replica.state(), state);
        }
    }
}
