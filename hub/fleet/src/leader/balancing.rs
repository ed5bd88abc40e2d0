//! Has the plan made every second, beside the runtime's threads, and proposes what it says.
//!
//! Owns what the plan cannot know by itself: what was seen of peers, which forums are busy, which were moved lately.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use loop_hub_consensus::log::ProposeError;
use loop_proto::{
    ids::{ForumId, PeerId, TaskId},
    time::millis,
};
use loop_raft_store::{
    log_store::Sink,
    machine::{Forum, HubState, Replica, ReplicaState},
};
use parking_lot::Mutex;
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::Instant,
};

use super::{
    board::Planned,
    context::{LeaderContext, TRIED_FOR},
    sizing::{reserved_spaces, spaces},
    watch::{Present, Watch},
};
use crate::{
    mesh::presence::PeerLocation,
    placement::{
        balance::{self, Heat, Load, PeerLoad, Plan, Step, Why},
        full::keeps_limit,
        liveness::{LAG_MAX, Wanted},
        space::Reservation,
    },
};

/// How often.
const PLAN_INTERVAL: Duration = Duration::from_secs(1);
/// What a new leader gives peers to show up before it plans with who is there.
const SETTLE: Duration = Duration::from_secs(2);
/// A plan is paid for by a pause of so many times its length: a twentieth of a processor at most.
pub const PAUSE_FACTOR: u32 = 20;
/// For how long a forum that was moved is not moved for evenness again.
const REST: Duration = Duration::from_secs(60);

/// What planning yields.
struct Made {
    plan: Plan,
    reservations: BTreeMap<PeerId, Reservation>,
    took: Duration,
}

/// Makes plans while this hub leads.
pub(super) struct Balancer {
    started_at: Instant,
    /// When the next plan is due.
    plan_at: Instant,
    /// The plan that is being made.
    planning: Option<JoinHandle<Made>>,
    /// `None`: nothing was planned yet.
    heat: Option<Heat>,
    moved_at: BTreeMap<ForumId, Instant>,
    /// Since when connected peers have lacked so many records that their copies may not be live.
    behind_since: BTreeMap<PeerId, Instant>,
    /// Since when this leader has seen forums with a replaced copy whose successor's is confirmed.
    replaced_since: BTreeMap<ForumId, Instant>,
    /// Invitations by which false copies came.
    refused: Arc<Mutex<BTreeSet<TaskId>>>,
    /// When a confined forum was last on its way from an untrusted peer.
    pub confined_at: Option<Instant>,
}

impl Balancer {
    pub(super) fn new(refused: Arc<Mutex<BTreeSet<TaskId>>>) -> Self {
        let started_at = Instant::now();
        Self {
            started_at,
            plan_at: started_at + SETTLE,
            planning: None,
            heat: None,
            moved_at: BTreeMap::new(),
            behind_since: BTreeMap::new(),
            replaced_since: BTreeMap::new(),
            refused,
            confined_at: None,
        }
    }

    /// These forums have a new primary because theirs did not answer: it does not get them back at once.
    pub(super) fn cool_down(&mut self, forums: impl IntoIterator<Item = ForumId>, now: Instant) {
        self.moved_at.extend(forums.into_iter().map(|forum| (forum, now)));
    }

    /// Plans if it is time to, and proposes what may be done now. Returns the copies that are to be compared.
    pub(super) async fn step(
        &mut self,
        cx: &LeaderContext,
        watch: &Watch,
        present: &Present,
    ) -> Option<Vec<(ForumId, PeerId)>> {
        let now = present.at;
        let Made { plan, reservations, took } = match self.planning.take() {
            Some(planning) if planning.is_finished() => planning.await.ok()?,
            Some(planning) => {
                self.planning = Some(planning);
                return None;
            }
            None if now < self.plan_at => return None,
            None => self.begin(cx, watch, present)?,
        };
        *cx.plan.reservations.lock() = reservations;
        self.plan_at = self.plan_at.max(now + took * PAUSE_FACTOR);
        Some(self.carry_out(cx, plan, took, now).await)
    }

    /// Has a plan made; it is there at once where nothing runs beside the runtime.
    fn begin(&mut self, cx: &LeaderContext, watch: &Watch, present: &Present) -> Option<Made> {
        let now = present.at;
        self.plan_at = now + PLAN_INTERVAL;
        self.moved_at.retain(|_, at| now.duration_since(*at) < REST);
        // The log goes on while the plan is made.
        let state = cx.log.read(HubState::holders_only);
        let load = self.load(cx, &state, watch, present);
        let policy = cx.config.policy.clone();
        let mut usage = cx.mesh.traffic.usage();
        usage.spaces = spaces(cx, &state);
        let plan = move || {
            let began_at = Instant::now();
            let (plan, reservations) = balance::plan_and_reserve(&state, &load, &policy, &usage);
            Made { plan, reservations, took: began_at.elapsed() }
        };
        if cx.work != Sink::Thread {
            return Some(plan());
        }
        self.planning = Some(spawn_blocking(plan));
        None
    }

    async fn carry_out(
        &mut self,
        cx: &LeaderContext,
        plan: Plan,
        took: Duration,
        now: Instant,
    ) -> Vec<(ForumId, PeerId)> {
        let Plan { steps, blocked, unconfirmed, exposed } = plan;
        // What an operator has moved is seen through, whoever decides what is to be moved.
        let spaces = cx.log.read(|state| reserved_spaces(cx, state));
        let wanted = |step: &&Step| {
            cx.config.balance
                || step.why.is_always_taken()
                || cx.log.read(|state| keeps_limit(state, step, &spaces))
        };
        let due: Vec<Step> = steps.iter().filter(|step| !step.held_back).filter(wanted).copied().collect();
        if due.iter().any(|step| step.why == Why::Confined) {
            self.confined_at = Some(now);
        }
        cx.plan.show(Planned { steps, blocked, exposed, took });
        let taken = join_all(due.into_iter().map(|step| propose(cx, step))).await;
        for forum in taken.into_iter().flatten() {
            self.moved_at.insert(forum, now);
        }
        unconfirmed
    }

    fn load(&mut self, cx: &LeaderContext, state: &HubState, watch: &Watch, present: &Present) -> Load {
        let requests = cx.mesh.traffic.peers();
        let newest = state.newest();
        let is_behind = |at: &PeerLocation| at.cursor().saturating_add(LAG_MAX) < newest;
        self.behind_since.retain(|peer, _| present.peers.get(peer).is_some_and(is_behind));
        for (peer, _) in present.peers.iter().filter(|(_, at)| is_behind(at)) {
            self.behind_since.entry(*peer).or_insert(present.at);
        }
        let behind_ms = |peer: &PeerId| {
            self.behind_since.get(peer).map(|since| millis(present.at.duration_since(*since)))
        };
        let connected = |(peer, at): (&PeerId, &PeerLocation)| {
            let load = PeerLoad {
                behind_ms: behind_ms(peer),
                requests_per_minute: requests.get(peer).copied().unwrap_or(0),
                ..PeerLoad::told(at)
            };
            (*peer, load)
        };
        let mut peers: BTreeMap<PeerId, PeerLoad> = present.peers.iter().map(connected).collect();
        for (peer, away) in watch.absent(present.at) {
            let absent_ms = Some(millis(away));
            peers.insert(peer, PeerLoad { absent_ms, ..PeerLoad::default() });
        }
        let forums = cx.mesh.traffic.forums();
        let since_start = millis(present.at.duration_since(self.started_at));
        // A leader before this one has given busy forums more copies. They would be taken away, and made once more.
        let wanted = Wanted::new(state, cx.config.policy.replicas_in(state));
        let has_more = |id: ForumId| {
            let forum = state.forum(id);
            forum.is_some_and(|forum| forum.serving().count() > wanted.of(state, forum))
        };
        let heat = self.heat.get_or_insert_with(|| Heat::of_busy(&forums, has_more));
        let hot = heat.note(&forums, state.counts().forums, since_start);
        let now_ms = cx.log.now().0;
        let resting = self.resting(state, now_ms);
        let kept_enough = self.kept_enough(state, cx.config.copy_grace, present.at);
        let refused = self.refused.lock().clone();
        Load { now_ms, peers, forums, hot, resting, kept_enough, refused }
    }

    /// Forums whose replaced copies this leader has seen beside confirmed successors for as long as they are kept. The log's time may
    /// stand still, where a clock was ahead; this leader's does not.
    fn kept_enough(&mut self, state: &HubState, kept_for: Duration, now: Instant) -> BTreeSet<ForumId> {
        let is_replaced = |forum: &&Forum| {
            forum.replicas.iter().any(|replica| match replica.state() {
                ReplicaState::Draining { successor, .. } => {
                    forum.replica(successor).is_some_and(Replica::is_confirmed)
                }
                ReplicaState::Serving { .. }
                | ReplicaState::Joining { .. }
                | ReplicaState::Outdated { .. } => false,
            })
        };
        let replaced: BTreeSet<ForumId> =
            state.forums_unsettled().filter(is_replaced).map(|forum| forum.id).collect();
        self.replaced_since.retain(|forum, _| replaced.contains(forum));
        for forum in replaced {
            self.replaced_since.entry(forum).or_insert(now);
        }
        let kept = self.replaced_since.iter().filter(|(_, since)| now.duration_since(**since) >= kept_for);
        kept.map(|(forum, _)| *forum).collect()
    }

    /// Forums that this leader has moved lately, and those that operators or earlier leaders have.
    fn resting(&self, state: &HubState, now_ms: u64) -> BTreeSet<ForumId> {
        let lately = |changed_at: u64| now_ms.saturating_sub(changed_at) < millis(REST);
        let invited = state.invitations_newest_first().filter(|i| lately(i.changed_at.0)).map(|i| i.forum);
        invited.chain(self.moved_at.keys().copied()).collect()
    }
}

/// Proposes one step; the forum, if it was taken. What was refused is planned anew from what is there then.
async fn propose(cx: &LeaderContext, step: Step) -> Option<ForumId> {
    match cx.log.propose(step.command(), TRIED_FOR).await {
        Err(ProposeError::Rejected(no)) => {
            tracing::debug!(forum = %step.forum, action = ?step.action, code = ?no.code(), "not taken");
            None
        }
        Ok(_) => {
            tracing::info!(forum = %step.forum, action = ?step.action, why = %step.why, "balance");
            Some(step.forum)
        }
        Err(error) => {
            tracing::warn!(forum = %step.forum, %error, "balance could not propose");
            None
        }
    }
}
