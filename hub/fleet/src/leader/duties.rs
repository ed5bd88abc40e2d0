//! A leader's duties in their turn, from taking the lead to losing it.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    attendance::AttendanceDuty,
    balancing::Balancer,
    clock::ClockDuty,
    closing::Closing,
    confirming::Confirming,
    context::LeaderContext,
    migrations::Migrations,
    repair::Repairs,
    scrubbing::Scrubbing,
    sizing,
    spreading::Spreading,
    takeover::{self, Takeover},
    trim::Trimming,
    watch::Watch,
};

/// How often the leader looks.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The same with a single peer, from which nobody can take a forum over. An idle server wakes less often.
const SINGLE_PEER_INTERVAL: Duration = Duration::from_millis(200);
/// How often it is looked whether the log is to be trimmed.
const TRIM_EVERY: Duration = Duration::from_millis(500);
/// What a new leader gives links and peers to show up before it holds anybody's absence against them, beyond four round trips.
const SETTLE: Duration = Duration::from_millis(600);

/// Runs until shutdown; only measures forums while another hub leads.
pub fn run(cx: LeaderContext) -> BoxFuture<'static, ()> {
    // Boxed, so that the duties are compiled in this crate and not again with each change above it.
    Box::pin(async move {
        tokio::join!(lead(cx.clone()), cx.shutdown.run_until_cancelled(sizing::run(&cx)));
    })
}

async fn lead(cx: LeaderContext) {
    let mut look = interval(CHECK_INTERVAL);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut duties: Option<Duties> = None;
    let mut predecessor = None;
    loop {
        tokio::select! {
            biased;
            () = cx.shutdown.cancelled() => return,
            _ = look.tick() => {}
        }
        if cx.raft.is_leader() {
            duties.get_or_insert_with(|| Duties::new(predecessor)).step(&cx).await;
            if cx.log.read(|state| state.peers().take(2).count() == 1) {
                look.reset_at(cx.log.next_tick(SINGLE_PEER_INTERVAL).deadline());
            }
            continue;
        }
        predecessor = cx.raft.current_leader().await.or(predecessor);
        if duties.take().is_some() {
            cx.plan.clear();
        }
    }
}

/// What one term of leading knows and does.
struct Duties {
    leading_since: Instant,
    /// The hub that led before.
    predecessor: Option<u64>,
    is_settled: bool,
    trimmed_at: Instant,
    clock: ClockDuty,
    watch: Watch,
    takeover: Takeover,
    attendance: AttendanceDuty,
    migrations: Migrations,
    balancer: Balancer,
    confirming: Confirming,
    closing: Closing,
    repairs: Repairs,
    scrubbing: Scrubbing,
    spreading: Spreading,
    trimming: Trimming,
}

impl Duties {
    fn new(predecessor: Option<u64>) -> Self {
        let (now, refused) = (Instant::now(), Arc::default());
        Self {
            leading_since: now,
            predecessor,
            is_settled: false,
            trimmed_at: now,
            clock: ClockDuty::default(),
            watch: Watch::default(),
            takeover: Takeover::default(),
            attendance: AttendanceDuty::default(),
            migrations: Migrations::default(),
            balancer: Balancer::new(Arc::clone(&refused)),
            confirming: Confirming::new(refused),
            closing: Closing::default(),
            repairs: Repairs::default(),
            scrubbing: Scrubbing::default(),
            spreading: Spreading::default(),
            trimming: Trimming::default(),
        }
    }

    async fn step(&mut self, cx: &LeaderContext) {
        self.clock.step(cx).await;
        let leading_for = self.leading_since.elapsed();
        self.is_settled |= leading_for >= SETTLE + cx.mesh.group.rtt() * 4;
        if !self.is_settled {
            let taken_over = takeover::after_election(cx, self.predecessor, leading_for).await;
            return self.balancer.cool_down(taken_over, Instant::now());
        }
        let Some(present) = self.watch.look(cx) else { return };
        let taken_over = self.takeover.step(cx, &self.watch, &present).await;
        self.balancer.cool_down(taken_over, present.at);
        self.attendance.step(cx, &present).await;
        self.migrations.step(cx, &present).await;
        if let Some(unconfirmed) = self.balancer.step(cx, &self.watch, &present).await {
            self.confirming.step(cx, &unconfirmed, &self.watch, &present);
        }
        self.closing.step(cx, present.at).await;
        self.repairs.step(cx, &present);
        self.scrubbing.step(cx, self.balancer.confined_at.max(self.spreading.withdrawn_at));
        self.spreading.step(cx, &self.watch, &present);
        if self.trimmed_at.elapsed() >= TRIM_EVERY {
            self.trimmed_at = Instant::now();
            self.trimming.step(cx, &self.watch, &present).await;
        }
    }
}
