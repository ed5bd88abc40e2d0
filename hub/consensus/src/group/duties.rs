//! Records how each background duty of this hub fares, and decides when that is a problem. `crate::duties` runs them.

use std::{collections::BTreeMap, fmt::Display, sync::Arc, time::Duration};

use loop_proto::{
    problems::{Action, Kind, Urgency},
    time::{millis, spelt},
    v1,
};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

/// Failures are no problem until they have lasted this long. An election or a peer's restart is over sooner.
const FAILS_FOR: Duration = Duration::from_secs(60);
/// One failed pass may have met such a moment, however long the pause after it is.
const FAILED_PASSES_MIN: u32 = 2;
/// A lasting failure is logged this seldom.
const LOG_EVERY: Duration = Duration::from_secs(600);

/// Describes a duty.
#[derive(Debug)]
pub struct Duty {
    /// Operators' programs know the duty by this word.
    pub name: &'static str,
    /// This says what the duty does.
    pub about: &'static str,
    /// This says which hubs run it.
    pub runs_on: RunsOn,
    /// This is the usual time between two passes.
    pub every: Duration,
    /// The duty is overdue when a pass has taken this long without reporting progress.
    pub patience: Duration,
    /// This is the operator's first step when the duty fails.
    pub remedy: Action,
}

/// The hubs on which a duty runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunsOn {
    /// Only the leader runs it.
    Leader,
    /// Each hub runs it for itself.
    EveryHub,
}

/// Why a pass has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    why: String,
    /// This is set if the duty knows that a retry will not help.
    alarm: Option<Urgency>,
}

impl Failure {
    /// Makes a failure that is a problem at once. Its sentence tells the operator what to do.
    pub fn alarm(urgency: Urgency, sentence: impl Into<String>) -> Self {
        Self { why: sentence.into(), alarm: Some(urgency) }
    }

    /// Makes a failure that becomes a problem only if it lasts.
    pub fn retry(why: impl Display) -> Self {
        Self { why: why.to_string(), alarm: None }
    }
}

/// Somebody who has asked for a pass, and waits for its outcome.
pub(crate) type Waiter = oneshot::Sender<v1::RunDutyReply>;

/// The records of one hub's duties.
#[derive(Default)]
pub struct Duties(Mutex<BTreeMap<&'static str, Record>>);

struct Record {
    duty: &'static Duty,
    /// The duty is overdue after this time. It is `None` while another hub has the duty.
    deadline: Option<Instant>,
    succeeded_at: Option<Instant>,
    last_error: Option<(Instant, String)>,
    /// This is what the current pass has found wrong.
    found: Option<String>,
    failing: Option<Failing>,
    requested: Arc<Notify>,
    waiters: Vec<Waiter>,
}

/// The failures since the last success.
struct Failing {
    since: Instant,
    passes: u32,
    latest: Failure,
    logged_at: Option<Instant>,
}

impl Duties {
    /// Records an outcome in the middle of a long pass, or the outcome of a test.
    pub fn report(&self, duty: &Duty, outcome: Result<(), Failure>) {
        self.update(duty, |record, now| record.note(outcome, now));
    }

    /// Records that a long pass has got further, so that it is not overdue.
    pub fn note_progress(&self, duty: &Duty) {
        self.update(duty, |record, now| record.deadline = Some(now + duty.patience));
    }

    /// Records a fault that the current pass is about to repair.
    pub fn note_finding(&self, duty: &Duty, finding: String) {
        self.update(duty, |record, now| {
            record.last_error = Some((now, finding.clone()));
            record.found = Some(finding);
        });
    }

    /// Has a new pass begin at once, and waits for its end. Returns `None` if this hub does not run such a duty.
    pub async fn run_now(&self, name: &str) -> Option<v1::RunDutyReply> {
        let (waiter, outcome) = oneshot::channel();
        {
            let mut records = self.0.lock();
            let record = records.get_mut(name).filter(|record| record.deadline.is_some())?;
            record.waiters.retain(|waiter| !waiter.is_closed());
            record.waiters.push(waiter);
            record.requested.notify_one();
        }
        outcome.await.ok()
    }

    /// Lists the duties that this hub runs now.
    pub fn statuses(&self, hub: u64) -> Vec<v1::DutyStatus> {
        let now = Instant::now();
        let records = self.0.lock();
        records
            .values()
            .filter(|record| record.deadline.is_some())
            .map(|record| record.status(hub, now))
            .collect()
    }

    /// Returns a problem for each duty that fails or is overdue.
    pub fn problems(&self) -> Vec<v1::Problem> {
        let now = Instant::now();
        self.0.lock().values().filter_map(|record| record.problem(now)).collect()
    }

    /// Removes a duty that this hub has stopped running, so that it does not become overdue.
    pub fn forget(&self, duty: &Duty) {
        self.0.lock().remove(duty.name);
    }

    /// Adds a duty. The returned signal asks for a pass ahead of its time.
    pub(crate) fn register(&self, duty: &'static Duty) -> Arc<Notify> {
        let requested = Arc::new(Notify::new());
        let record = Record {
            duty,
            deadline: None,
            succeeded_at: None,
            last_error: None,
            found: None,
            failing: None,
            requested: requested.clone(),
            waiters: Vec::new(),
        };
        self.0.lock().insert(duty.name, record);
        requested
    }

    /// Records the pause until the next pass. A hub that no longer has the duty forgets its failures, because it cannot end them.
    pub(crate) fn wait(&self, duty: &Duty, pause: Duration, is_active: bool) {
        self.update(duty, |record, now| {
            record.deadline = is_active.then(|| now + pause + duty.patience);
            if !is_active {
                record.failing = None;
                record.waiters.clear();
            }
        });
    }

    pub(crate) fn begin_pass(&self, duty: &Duty) -> Vec<Waiter> {
        self.note_progress(duty);
        self.update(duty, |record, _| std::mem::take(&mut record.waiters)).unwrap_or_default()
    }

    pub(crate) fn end_pass(&self, duty: &Duty, outcome: Result<(), Failure>, waiters: Vec<Waiter>) {
        let found = self.update(duty, |record, _| record.found.take()).flatten();
        for waiter in waiters {
            let error = outcome.as_ref().err().map(|failure| failure.why.clone()).or_else(|| found.clone());
            let reply =
                v1::RunDutyReply { hub: 0, error: error.unwrap_or_default(), is_failing: outcome.is_err() };
            // Whoever has asked may have given up.
            let _ = waiter.send(reply);
        }
        self.report(duty, outcome);
    }

    fn update<T>(&self, duty: &Duty, change: impl FnOnce(&mut Record, Instant) -> T) -> Option<T> {
        self.0.lock().get_mut(duty.name).map(|record| change(record, Instant::now()))
    }
}

impl Record {
    fn note(&mut self, outcome: Result<(), Failure>, now: Instant) {
        self.deadline = self.deadline.map(|deadline| deadline.max(now + self.duty.patience));
        let Err(failure) = outcome else {
            self.succeeded_at = Some(now);
            self.failing = None;
            return;
        };

        self.last_error = Some((now, failure.why.clone()));
        let first = Failing { since: now, passes: 0, latest: failure.clone(), logged_at: None };
        let failing = self.failing.get_or_insert(first);
        failing.passes = failing.passes.saturating_add(1);
        failing.latest = failure;
        if failing.urgency(now).is_some() && failing.logged_at.is_none_or(|at| now - at >= LOG_EVERY) {
            failing.logged_at = Some(now);
            tracing::warn!(duty = self.duty.name, why = failing.latest.why, "a background duty fails");
        }
    }

    fn is_overdue(&self, now: Instant) -> bool {
        self.deadline.is_some_and(|deadline| now > deadline)
    }

    fn problem(&self, now: Instant) -> Option<v1::Problem> {
        let Duty { name, about, patience, remedy, .. } = *self.duty;
        if self.is_overdue(now) {
            let text = format!(
                "the background duty `{name}`, which {about}, has made no progress for {}: read the hub's log, and restart the hub if \
                 that lasts",
                spelt(patience + (now - self.deadline?))
            );
            return Some(Kind::DutyOverdue.problem(text).about(name));
        }

        let failing = self.failing.as_ref()?;
        let urgency = failing.urgency(now)?;
        let why = &failing.latest.why;
        let text = match failing.latest.alarm {
            Some(_) => why.clone(),
            None => format!(
                "the background duty `{name}`, which {about}, keeps failing: {why}. The hub goes on trying"
            ),
        };
        Some(
            Kind::DutyFailed
                .problem(text)
                .about(name)
                .with_urgency(urgency)
                .with_remedy(remedy, "hubctl duties"),
        )
    }

    fn status(&self, hub: u64, now: Instant) -> v1::DutyStatus {
        let state = match &self.failing {
            _ if self.is_overdue(now) => "overdue",
            Some(failing) if failing.urgency(now).is_some() => "failing",
            Some(_) => "retrying",
            None if self.succeeded_at.is_some() => "ok",
            None => "starting",
        };
        v1::DutyStatus {
            name: self.duty.name.to_owned(),
            about: self.duty.about.to_owned(),
            hub,
            state: state.to_owned(),
            success_age_ms: self.succeeded_at.map(|at| millis(now - at)),
            last_error: self.last_error.as_ref().map(|(_, why)| why.clone()).unwrap_or_default(),
            error_age_ms: self.last_error.as_ref().map(|(at, _)| millis(now - *at)),
        }
    }
}

impl Failing {
    /// Returns `None` while these failures are no problem yet.
    fn urgency(&self, now: Instant) -> Option<Urgency> {
        let has_lasted = self.passes >= FAILED_PASSES_MIN && now - self.since >= FAILS_FOR;
        self.latest.alarm.or(has_lasted.then_some(Urgency::NotUrgent))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SWEEP: Duty = Duty {
        name: "sweep",
        about: "sweeps",
        runs_on: RunsOn::Leader,
        every: Duration::from_secs(2),
        patience: Duration::from_secs(600),
        remedy: Action::CheckDuties,
    };

    fn started() -> Duties {
        let duties = Duties::default();
        duties.register(&SWEEP);
        duties.wait(&SWEEP, SWEEP.every, true);
        duties
    }

    /// Returns the duty's state, and the kind of its problem.
    fn seen(duties: &Duties) -> String {
        let states = duties.statuses(1).into_iter().map(|status| status.state);
        Vec::from_iter(states.chain(duties.problems().into_iter().map(|problem| problem.kind))).join(" ")
    }

    #[tokio::test(start_paused = true)]
    async fn failures_are_a_problem_once_they_have_lasted_and_until_a_pass_succeeds() {
        let duties = started();
        duties.report(&SWEEP, Err(Failure::retry("no broom")));
        advance(FAILS_FOR).await;
        assert_eq!(seen(&duties), "retrying");

        duties.report(&SWEEP, Err(Failure::retry("no broom")));
        assert_eq!(seen(&duties), "failing duty_failed");
        assert!(duties.problems()[0].text.contains("no broom"));

        duties.report(&SWEEP, Ok(()));
        assert_eq!(seen(&duties), "ok");
        assert_eq!(duties.statuses(1)[0].last_error, "no broom");
    }

    #[tokio::test(start_paused = true)]
    async fn an_alarm_is_a_problem_at_once_and_ends_with_the_lead() {
        let duties = started();
        duties.report(&SWEEP, Err(Failure::alarm(Urgency::Urgent, "buy a broom")));
        assert!(duties.problems()[0].is_urgent());
        duties.wait(&SWEEP, SWEEP.every, false);
        assert_eq!(seen(&duties), "");
    }

    #[tokio::test(start_paused = true)]
    async fn a_pass_that_makes_no_progress_is_overdue() {
        let duties = started();
        duties.begin_pass(&SWEEP);
        advance(SWEEP.patience).await;
        duties.note_progress(&SWEEP);
        advance(SWEEP.patience).await;
        assert_eq!(seen(&duties), "starting");
        advance(SWEEP.every).await;
        assert_eq!(seen(&duties), "overdue duty_overdue");
    }
}
