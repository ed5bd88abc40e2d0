//! What one hub has seen of how well the group serves.

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
    time::Duration,
};

use loop_hub_consensus::{
    config::ConsensusConfig,
    environment::MemoryMeter,
    log::{AgreedLog, IndexHistory},
    raft::HubRaftNode,
};
use loop_hub_fleet::{config::FleetConfig, content::Content, mesh::Mesh, placement::Placement};
use loop_net::live::Live;
use loop_proto::{ids::ForumId, problems::Urgency, sites::Scope, v1};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    below::Below, census::Census, damage::Damage, files::FileCensus, findings::Report, overload::Overload,
    stalls::Stalls,
};
use crate::archive_progress::ArchiveProgress;

/// Forums named that have been short of copies for too long.
const OVERDUE_NAMED: usize = 3;

/// For how long a report is shown to all who ask: each new one goes through all peers.
const SHARED_FOR: Duration = Duration::from_millis(250);

/// Returns notes for the operator, each in a sentence. None of them keeps the hub from serving.
pub type Beside = Box<dyn Fn() -> Vec<String> + Send + Sync>;

/// What one hub has seen.
pub struct Health {
    pub(super) log: AgreedLog,
    pub(super) mesh: Mesh,
    pub(super) raft: HubRaftNode,
    pub(super) config: Arc<ConsensusConfig>,
    pub(super) fleet: Live<FleetConfig>,
    /// This finds the problems of what the hub uses, as values.
    pub(super) services: OnceLock<Services>,
    pub(super) choosers: OnceLock<Choosers>,
    /// These return notes about the configuration and the database, which only the hub's assembly knows.
    pub(super) own_notes: OnceLock<Beside>,
    pub(super) sample_sites: Mutex<SampleSites>,
    pub(super) stalls: Mutex<Stalls>,
    /// These kinds and urgencies of problems have gauges.
    pub(super) gauged_kinds: Mutex<BTreeSet<(String, Urgency)>>,
    pub(super) below: Mutex<Below>,
    pub(super) last: LastReport,
    /// Where the task log ended lately.
    pub(super) records: Mutex<IndexHistory>,
    /// The hubs that have gauges of their own.
    pub(super) gauged: Mutex<BTreeSet<u64>>,
    /// What the last walk over all files has found.
    pub(super) files: Mutex<FileCensus>,
    /// What checks of copies have found.
    pub(crate) damage: Mutex<Damage>,
    /// How far the archive is, while this hub leads.
    pub(crate) archive: ArchiveProgress,
    /// What is wrong with this hub's anchor.
    pub(super) anchor_problem: Mutex<Option<String>>,
    pub(super) undone_edits: Mutex<Option<String>>,
    pub(super) memory: OnceLock<Memory>,
    pub(super) memory_meter: OnceLock<Arc<MemoryMeter>>,
    /// What this hub has refused lately for lack of resources.
    pub(super) overload: Mutex<Overload>,
    walked: Mutex<Option<Arc<Walked>>>,
}

type Services = Box<dyn Fn() -> Vec<v1::Problem> + Send + Sync>;

/// The parts of a hub that choose peers for real requests.
pub(super) struct Choosers {
    pub placement: Arc<Placement>,
    pub content: Arc<Content>,
}

/// Some sites that stand for all. Of each sort, the largest and the smallest are tried, because a large site runs out of room first.
#[derive(Default)]
pub(super) struct SampleSites {
    pub sites: Vec<Scope>,
    pub kept_until: Option<Instant>,
}

/// What a hub knows of its memory beside the state, bytes.
pub(super) struct Memory {
    pub budget_bytes: u64,
    pub windows: Box<dyn Fn() -> u64 + Send + Sync>,
    pub resident: Box<dyn Fn() -> Option<u64> + Send + Sync>,
}

/// What the last walk over all forums has found.
#[derive(Debug, Default)]
pub(super) struct Walked {
    pub(super) census: Census,
    pub(super) below: u64,
    pub(super) longest: Option<Duration>,
    pub(super) overdue: u64,
    pub(super) overdue_first: Vec<ForumId>,
}

impl Health {
    /// Nothing was seen yet.
    pub fn new(
        config: Arc<ConsensusConfig>,
        fleet: Live<FleetConfig>,
        log: AgreedLog,
        mesh: Mesh,
        raft: HubRaftNode,
    ) -> Arc<Self> {
        let (below, last, records, gauged, files, damage, walked) = Default::default();
        Arc::new(Self {
            log,
            mesh,
            raft,
            config,
            fleet,
            services: OnceLock::new(),
            choosers: OnceLock::new(),
            own_notes: OnceLock::new(),
            sample_sites: Mutex::default(),
            stalls: Mutex::default(),
            gauged_kinds: Mutex::default(),
            below,
            last,
            records,
            gauged,
            files,
            damage,
            archive: ArchiveProgress::default(),
            anchor_problem: Mutex::default(),
            undone_edits: Mutex::default(),
            memory: OnceLock::new(),
            memory_meter: OnceLock::new(),
            overload: Mutex::default(),
            walked,
        })
    }

    /// Returns this hub's `--memory-mib` in bytes.
    pub(crate) fn memory_budget_bytes(&self) -> Option<u64> {
        self.memory.get().map(|memory| memory.budget_bytes)
    }

    /// For how long a forum that has too few live copies has had too few; zero if that was not seen yet.
    pub fn below_for(&self, forum: ForumId) -> Duration {
        self.below.lock().for_how_long(forum, Instant::now()).unwrap_or_default()
    }

    /// Forums of which it is kept since when they are short of copies, and how many may be.
    pub fn held(&self) -> (usize, usize) {
        self.below.lock().held()
    }

    pub(super) fn walked(&self) -> Option<Arc<Walked>> {
        self.walked.lock().clone()
    }

    pub(super) fn has_walked(&self, census: Census, grace: Duration) {
        let now = Instant::now();
        let walked = {
            let mut below = self.below.lock();
            below.walked(now);
            let (mut overdue, others) = below.longer_than(grace, now);
            let overdue_first: Vec<ForumId> = overdue.by_ref().take(OVERDUE_NAMED).collect();
            let overdue = (overdue_first.len() + overdue.count()) as u64 + others;
            Walked { census, below: below.count(), longest: below.longest(now), overdue, overdue_first }
        };
        *self.walked.lock() = Some(Arc::new(walked));
    }
}

/// The last report, and when it was begun.
#[derive(Default)]
pub(super) struct LastReport(Mutex<Option<(Instant, Report)>>);

impl LastReport {
    /// That one, or a new one, for which all who ask meanwhile wait.
    pub fn or(&self, make: impl FnOnce() -> Report) -> Report {
        let (mut last, now) = (self.0.lock(), Instant::now());
        match &*last {
            Some((at, report)) if now.duration_since(*at) < SHARED_FOR => report.clone(),
            _ => last.insert((now, make())).1.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn however_many_ask_how_the_hub_is_a_report_is_made_once_in_a_while() {
        let (last, made) = (LastReport::default(), Cell::new(0));
        let ask = || {
            let make = || v1::HealthReport { forums: made.replace(made.get() + 1), ..Default::default() };
            last.or(|| Report { health: make(), ..Report::default() }).health.forums
        };
        assert!((0..1000).all(|_| ask() == 0) && made.get() == 1);
        advance(SHARED_FOR).await;
        assert!((0..1000).all(|_| ask() == 1) && made.get() == 2);
    }
}
