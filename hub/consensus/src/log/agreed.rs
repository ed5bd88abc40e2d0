//! What the hubs agree on, as one hub has it: reading, waiting for what is newest, and proposing.

use std::{future::pending, sync::Arc, time::Duration};

use loop_hub_gateway::CallError;
use loop_net::io::Io;
use loop_proto::{
    ids::{HubTime, RequestId},
    overload::{Refusals, Resource},
    time::millis,
    v1::{command, outcome},
};
use loop_raft_store::{
    adapter::StateReader,
    machine::{HubState, level},
};
use parking_lot::Mutex;
use tokio::time::{Instant, Sleep, sleep, timeout_at};

use super::{
    change::Change,
    proposer::{OnOutcome, ProposeError, Proposer},
};
use crate::group::{Freshness, Group, duties::Duties};

/// How long a hub's own proposals (answers, registrations) are tried.
pub const PROPOSE_WITHIN: Duration = Duration::from_secs(5);

/// For how long the time just goes on, once it was worked out from all hubs' clocks.
const CLOCKS_HOLD: Duration = Duration::from_millis(100);

/// Why a hub does not have what was agreed before it was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stale {
    /// No leader that reaches a majority has answered.
    #[error("no hub leads at the moment")]
    NoLeader,
    /// It is known what was agreed, and it is not applied here in time.
    #[error("this hub is behind the others")]
    Behind,
}

impl From<Stale> for CallError {
    fn from(stale: Stale) -> Self {
        match stale {
            Stale::NoLeader => Self::NoLeader,
            Stale::Behind => Self::Timeout,
        }
    }
}

/// The log and the state it leads to. Cheap to clone.
#[derive(Clone)]
pub struct AgreedLog {
    state: StateReader,
    proposer: Proposer,
    freshness: Arc<Freshness>,
    group: Arc<Group>,
    /// The time by the hubs' clocks, milliseconds, and when it was that.
    clock: Arc<Mutex<Option<(u64, Instant)>>>,
    io: Io,
}

impl AgreedLog {
    /// What `state` has applied and `proposer` adds to; what is learnt of its age is noted in `freshness`; the time is that of `group`.
    pub fn new(
        state: StateReader,
        proposer: Proposer,
        freshness: Arc<Freshness>,
        group: Arc<Group>,
        io: Io,
    ) -> Self {
        Self { state, proposer, freshness, group, clock: Arc::default(), io }
    }

    /// Looks at the state. Nothing is applied meanwhile, so look briefly.
    pub fn read<R>(&self, look: impl FnOnce(&HubState) -> R) -> R {
        self.state.read(look)
    }

    /// The state itself, for whoever follows it.
    pub const fn state(&self) -> &StateReader {
        &self.state
    }

    /// When this hub last knew what was agreed.
    pub const fn freshness(&self) -> &Arc<Freshness> {
        &self.freshness
    }

    /// Sleeps for about `period`, until the wall clock shows a multiple of it. Periodic checks that use this wake an idle hub together
    /// (timer coalescing), so their periods should be multiples of 200 ms.
    pub fn next_tick(&self, period: Duration) -> Sleep {
        sleep(until_next_tick(self.io.now_ms(), period))
    }

    /// The time that answers are for: never before what the hubs have agreed on.
    pub fn now(&self) -> HubTime {
        let agreed = self.read(HubState::now);
        let (mut clock, now) = (self.clock.lock(), Instant::now());
        let known = clock.filter(|(_, at)| now.duration_since(*at) < CLOCKS_HOLD);
        let by_clocks = || (self.group.now_ms(agreed.0).unwrap_or_else(|| self.io.now_ms()), now);
        let (at_ms, at) = *clock.insert(known.unwrap_or_else(by_clocks));
        HubTime(at_ms.saturating_add(millis(now.duration_since(at)))).max(agreed)
    }

    /// The same on the scale that never falls, which the times of scrubs are on.
    pub fn monotonic_now(&self) -> HubTime {
        HubTime(self.now().0.saturating_add(self.read(|state| state.clock().set_back_ms())))
    }

    /// The time by most hubs' clocks, even if the log is ahead of it; `None`: too few of them are known.
    pub fn clocks(&self) -> Option<HubTime> {
        self.group.now_ms(self.read(HubState::now).0).map(HubTime)
    }

    /// The deadline for catching up with the log: `patience` from now, plus the round trips that a read index takes.
    pub fn deadline(&self, patience: Duration) -> Instant {
        Instant::now() + patience + self.group.rtt() * 4
    }

    /// Waits until everything acknowledged before this call is applied here.
    pub async fn fresh(&self, deadline: Instant) -> Result<(), Stale> {
        self.catch_up(deadline, false).await
    }

    /// The same for who has time until the leader's next heartbeat: the hubs have less to say to one another then.
    pub async fn fresh_soon(&self, deadline: Instant) -> Result<(), Stale> {
        self.catch_up(deadline, true).await
    }

    async fn catch_up(&self, deadline: Instant, has_time: bool) -> Result<(), Stale> {
        let asked_at = Instant::now();
        let within = deadline.saturating_duration_since(asked_at);
        let index = self.proposer.read_index(within, has_time).await.map_err(|_| Stale::NoLeader)?;
        self.freshness.led(asked_at);
        let applied = timeout_at(deadline, self.state.wait_applied(index)).await;
        applied.map_err(|_| Stale::Behind)?.map_err(|_| Stale::NoLeader)?;
        self.freshness.current(asked_at);
        Ok(())
    }

    /// What `look` finds: here, or, if this hub is behind, once it has what the others have. An error: that cannot be known now.
    pub async fn find<T>(
        &self,
        deadline: Instant,
        look: impl Fn(&HubState) -> Option<T>,
    ) -> Result<Option<T>, Stale> {
        if let Some(found) = self.read(&look) {
            return Ok(Some(found));
        }
        self.fresh(deadline).await?;
        Ok(self.read(look))
    }

    /// Whether there is this record. An error: that cannot be known now.
    pub async fn has_record(&self, record: u64, deadline: Instant) -> Result<bool, Stale> {
        let found = self.find(deadline, |state| (record <= state.newest()).then_some(())).await?;
        Ok(found.is_some())
    }

    /// Proposes a change under a new request id and waits for its outcome.
    pub async fn propose<C: Change>(&self, change: C, within: Duration) -> Result<C::Outcome, ProposeError> {
        self.propose_as(self.new_request(), change, within).await
    }

    /// Returns whether this hub's state has reached a feature level at which it may serve. That never changes back.
    pub fn has_served_level(&self) -> bool {
        self.read(HubState::level) >= level::OLDEST_SERVED
    }

    /// Returns once [`Self::has_served_level`] holds. It never returns if Raft stops before that.
    pub async fn wait_for_served_level(&self) {
        loop {
            let applied = self.state.applied_index();
            if self.has_served_level() {
                return;
            }
            if self.state.wait_applied(applied + 1).await.is_err() {
                return pending().await;
            }
        }
    }

    /// A request id nobody else has.
    pub fn new_request(&self) -> RequestId {
        RequestId(self.io.random_id())
    }

    /// Proposes a change that may have been proposed before: the same request id has the same outcome.
    pub async fn propose_as<C: Change>(
        &self,
        request: RequestId,
        change: C,
        within: Duration,
    ) -> Result<C::Outcome, ProposeError> {
        let kind = self.proposer.propose(request.0, change.into_body(), within).await?;
        C::outcome(kind).ok_or(ProposeError::Indeterminate)
    }

    /// Proposes without waiting. What is submitted one after another is committed in that order.
    pub async fn submit(
        &self,
        body: command::Body,
        on_outcome: impl FnOnce(Result<outcome::Kind, ProposeError>) + Send + 'static,
    ) {
        let on_outcome: OnOutcome = Box::new(on_outcome);
        self.proposer.submit(self.io.random_id(), body, PROPOSE_WITHIN, on_outcome).await;
    }

    /// Returns the counts of what this hub has refused for lack of resources.
    pub const fn refusals(&self) -> &Refusals {
        self.io.refusals()
    }

    /// Returns the records of this hub's background duties.
    pub fn duties(&self) -> &Duties {
        &self.group.duties
    }

    /// Returns whether a code for a hub might yield new secrets to somebody who had only the former ones.
    pub fn are_codes_suspect(&self) -> bool {
        self.group.secrets.get().is_some_and(|secrets| secrets.are_codes_suspect())
    }

    /// Whether a new write would have to wait behind a full queue.
    pub fn is_full(&self) -> bool {
        self.proposer.is_full()
    }

    /// Whether hubs are so short of disk space that nothing new should be written.
    pub fn is_short_of_disk(&self) -> bool {
        self.group.shortage().is_some()
    }

    /// Admits one write that adds something, unless the hubs lack the memory for it.
    pub fn check_memory(&self) -> Result<(), CallError> {
        if self.group.memory.admit() {
            return Ok(());
        }
        self.refusals().count(Resource::Memory);
        Err(CallError::NotNow("this server is short of memory: send this again later"))
    }

    /// The group's id; 0: it has none yet.
    pub fn group_id(&self) -> u64 {
        self.state()
            .membership()
            .nodes()
            .map(|(_, node)| node.group_id)
            .find(|group| *group != 0)
            .unwrap_or(0)
    }

    /// Whether this hub has the disk space that it keeps free.
    pub fn has_disk_space(&self) -> bool {
        !self.group.disk().is_short
    }

    /// What waits for the leader, and what may.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 4] {
        self.proposer.held()
    }
}

/// The time until the next multiple of `period` that is at least half a period away, so that two checks never come at once.
fn until_next_tick(now_ms: u64, period: Duration) -> Duration {
    let period_ms = millis(period);
    Duration::from_millis((now_ms + period_ms / 2).next_multiple_of(period_ms) - now_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_fall_on_multiples_of_the_period_and_keep_half_of_it_apart() {
        let until = |now_ms| millis(until_next_tick(now_ms, Duration::from_millis(200)));
        assert_eq!([1000, 1003, 1100, 1101, 1199].map(until), [200, 197, 100, 299, 201]);
    }
}
