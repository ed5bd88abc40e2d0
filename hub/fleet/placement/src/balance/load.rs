//! What a plan is made from besides the agreed state.

use core::net::IpAddr;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use loop_proto::{
    disk_space,
    ids::{ForumId, PeerId, TaskId},
    v1,
};

use crate::{demand::Demand, space::Space};

/// What one forum has to do, per minute, averaged over the last seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ForumRate {
    /// Tasks appended to it.
    pub tasks_per_minute: u64,
    /// Reads answered, through whichever hub.
    pub reads_per_minute: u64,
}

impl ForumRate {
    /// Requests of both kinds per minute. Every replica works for a task, one for a read; both cost a request here.
    pub const fn requests_per_minute(self) -> u64 {
        self.tasks_per_minute.saturating_add(self.reads_per_minute)
    }
}

/// What everybody has to do, and who is there. A peer that is not listed is away, for how long is not known.
#[derive(Clone, Debug, Default)]
pub struct Load {
    /// Unix time, milliseconds, on the clock of the log.
    pub now_ms: u64,
    /// By peer.
    pub peers: BTreeMap<PeerId, PeerLoad>,
    /// Forums that had something to do lately.
    pub forums: BTreeMap<ForumId, ForumRate>,
    /// Forums that are busy, or were until a short while ago.
    pub hot: BTreeSet<ForumId>,
    /// Forums that were changed a short while ago and are not moved for evenness.
    pub resting: BTreeSet<ForumId>,
    /// Forums whose replaced copies have been kept for long enough beside confirmed successors.
    pub kept_enough: BTreeSet<ForumId>,
    /// Invitations by which copies came that are not what the others are, as far as this leader has seen.
    pub refused: BTreeSet<TaskId>,
}

impl Load {
    /// The part that every hub knows, not only the leader: the connected peers and what they report.
    pub fn of_connected<'a, T>(connected: &'a [(PeerId, T)], now_ms: u64) -> Self
    where
        &'a T: Into<PeerLoad>,
    {
        let peers = connected.iter().map(|(peer, at)| (*peer, PeerLoad::told(at))).collect();
        Self { now_ms, peers, ..Self::default() }
    }
}

/// How full the peers are, and how large and how much used the forums.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    /// Of the connected peers. One that is not listed has room for everything.
    pub spaces: BTreeMap<PeerId, Space>,
    /// Bytes of the forums that were measured.
    pub sizes: Arc<BTreeMap<ForumId, u64>>,
    /// Of the forums that were used.
    pub demand: BTreeMap<ForumId, Demand>,
    /// The time on the clock of `demand`.
    pub now_ms: u64,
}

/// One peer.
#[derive(Clone, Debug, Default)]
pub struct PeerLoad {
    /// For how long it has been away, milliseconds; `None`: it is connected.
    pub absent_ms: Option<u64>,
    /// The last record it has on disk, as it last said.
    pub cursor: u64,
    /// For how long it has lacked so many records that it would keep everybody waiting, milliseconds; `None`: it does not.
    pub behind_ms: Option<u64>,
    /// Where it is connected from, if that says anything.
    pub place: Option<IpAddr>,
    /// What its volunteer gives.
    pub limits: v1::PeerLimits,
    /// What it uses of its disk for forums, bytes.
    pub disk_bytes: u64,
    /// What it uses of its memory, bytes.
    pub memory_bytes: u64,
    /// It says that its disk is nearly full, whoever has filled it.
    pub disk_short: bool,
    /// Requests it has answered per minute, lately.
    pub requests_per_minute: u64,
}

impl PeerLoad {
    /// What a connected peer says of itself, and from where.
    pub fn told(at: impl Into<Self>) -> Self {
        at.into()
    }

    /// Whether it has room for a forum of unknown size: up to a tenth of what it gives is kept free, as forums grow.
    pub fn has_room(&self) -> bool {
        self.has_disk() && self.has_memory()
    }

    /// Returns whether its folder has reached the limit that its owner has set.
    pub fn is_at_limit(&self) -> bool {
        let limit = self.limits.disk_bytes;
        limit > 0 && self.disk_bytes >= limit
    }

    /// Whether its disk has.
    pub fn has_disk(&self) -> bool {
        let limit = self.limits.disk_bytes;
        !self.disk_short && (limit == 0 || self.disk_bytes < disk_space::level(limit, 90))
    }

    /// Whether its memory has.
    pub fn has_memory(&self) -> bool {
        let limit = self.limits.memory_bytes;
        limit == 0 || self.memory_bytes < limit - limit / 10
    }
}
