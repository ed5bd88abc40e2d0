//! When copies are checked without an operator: soon after one has looked wrong, and all of them once a week.
//!
//! The hour says whose turn it is, so the weekly round needs no stored position, and goes on after a restart or an election.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::BoxFuture;
use loop_atomjump::Rule;
use loop_hub_consensus::duties::{self, Duty, Failure, RunsOn, Work};
use loop_hub_fleet::{breaches::Seen, content::file_at};
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, PeerId},
    problems::Action,
    v1,
};
use loop_raft_store::{log_store::Sink, machine::HubState};
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::{checks, context::AdminContext};
use crate::encryption::{self, PassContext};

/// One less than the hours of a week, so that a hub which is off every night does not always miss the same turns.
const TURNS: u64 = 167;
const TURN: Duration = Duration::from_secs(3600);
/// A pause this many times as long follows each check, so that checks run for a twentieth of the time at most.
const PAUSE_FACTOR: u32 = 19;
const SUSPECTS_EVERY: Duration = Duration::from_secs(5);
const ATTEMPTS: usize = 3;
/// A good copy may have come back since damage was found.
const RECHECK_EVERY: Duration = Duration::from_secs(600);

/// The check of one large forum and the pause after it can take hours.
const PATIENCE: Duration = Duration::from_secs(86_400);

const REPAIRS: Duty = Duty {
    name: "repairs",
    about: "repairs copies that have looked wrong",
    runs_on: RunsOn::EveryHub,
    every: SUSPECTS_EVERY,
    patience: PATIENCE,
    remedy: Action::CheckPeers,
};

/// Every hub checks again what it has found damaged, and the leader also takes the weekly turns.
const CHECKS: Duty = Duty {
    name: "checks",
    about: "checks all copies once a week",
    runs_on: RunsOn::EveryHub,
    every: RECHECK_EVERY,
    patience: PATIENCE,
    remedy: Action::CheckPeers,
};

/// Checks and repairs copies until shutdown.
pub fn run_checks(cx: AdminContext) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        cx.shutdown
            .run_until_cancelled(async {
                let repairs = || Box::new(Suspects { cx: &cx, handled: BTreeMap::new() }) as Box<dyn Work>;
                let checks =
                    || Box::new(Turns { cx: &cx, done: None, unchecked: BTreeSet::new() }) as Box<dyn Work>;
                tokio::join!(
                    duties::run(&REPAIRS, &cx.log, &cx.raft, &repairs),
                    duties::run(&CHECKS, &cx.log, &cx.raft, &checks),
                    cx.content.replace_missing(),
                )
            })
            .await;
    })
}

/// While this hub leads, stores old private messages again, so that peers get them encrypted.
pub fn run_encryption(cx: AdminContext, work: Sink) -> BoxFuture<'static, ()> {
    let AdminContext { raft, log, mesh, health, transfer, .. } = cx;
    Box::pin(encryption::run(PassContext { raft, log, mesh, health, transfer, work }))
}

/// Follows up on what this hub's reads and backups have noticed.
struct Suspects<'a> {
    cx: &'a AdminContext,
    /// For each case, this says how often it had been seen when it was last checked.
    handled: BTreeMap<(PeerId, u32, bool), u64>,
}

impl Work for Suspects<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.check())
    }
}

impl Suspects<'_> {
    async fn check(&mut self) -> Result<(), Failure> {
        let Self { cx, handled } = self;
        let key = |seen: &Seen| (seen.case.peer, seen.case.forum, seen.case.is_proven);
        forget_deleted_files(cx);
        let cases = cx.mesh.evidence.cases();
        handled.retain(|known, _| cases.iter().any(|seen| key(seen) == *known));

        let mut outcome = Ok(());
        for seen in cases.iter().filter(|seen| seen.case.rule == Rule::Rows) {
            // The case of a peer that is suspended or asleep waits for its return.
            let is_away = || cx.mesh.presence.find(seen.case.peer).is_none();
            if handled.get(&key(seen)) == Some(&seen.times) || is_away() {
                continue;
            }
            handled.insert(key(seen), seen.times);
            for forum in cx.log.read(|state| suspect_forums(state, seen)) {
                let checked = check_copy(cx, forum, seen.case.peer).await;
                cx.log.duties().note_progress(&REPAIRS);
                // The next pass takes the case up again.
                let is_unfinished = checked.is_err() || is_away();
                outcome = outcome.and(checked);
                if is_unfinished {
                    handled.remove(&key(seen));
                    break;
                }
            }
        }
        for path in cx.content.take_suspects() {
            check_file(cx, &path).await;
        }
        outcome
    }
}

/// Checks a forum until one peer's copy has been read. A peer that has just returned may not have caught up yet.
async fn check_copy(cx: &AdminContext, forum: ForumId, peer: PeerId) -> Result<(), Failure> {
    let is_unread = |copy: &v1::ReplicaCheck| copy.peer_id == peer.get() && !copy.answered;
    for _ in 1..ATTEMPTS {
        if check_forum(cx, forum).await.is_ok_and(|check| !check.replicas.iter().any(is_unread)) {
            return Ok(());
        }
    }
    check_forum(cx, forum).await.map(drop)
}

/// A peer that was suspended for one copy may have changed all of them.
fn suspect_forums(state: &HubState, seen: &Seen) -> Vec<ForumId> {
    match seen.case.is_proven {
        true => state.forums_of(seen.case.peer).map(|forum| forum.id).collect(),
        false => ForumId::new(seen.case.forum).into_iter().collect(),
    }
}

/// Ends the alarm about a lost file soon after the operator has given it up.
fn forget_deleted_files(cx: &AdminContext) {
    let (_, mut paths) = cx.health.unrepaired();
    // A hub that is still replaying its log may not know a file yet.
    if paths.is_empty() || !cx.log.freshness().is_current() {
        return;
    }
    cx.log.read(|state| paths.retain(|path| file_at(state, path).is_none()));
    for path in paths {
        cx.health.damage.lock().note_file(&path, false, 0);
    }
}

struct Turns<'a> {
    cx: &'a AdminContext,
    /// This is the hour whose turn this leader has taken last.
    done: Option<u64>,
    /// The checks of these forums have failed, and the next pass repeats them.
    unchecked: BTreeSet<ForumId>,
}

impl Work for Turns<'_> {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.check())
    }

    fn pause(&self) -> Option<Duration> {
        // The pause must not depend on the wall clock, which decides whose turn it is.
        Some(RECHECK_EVERY)
    }
}

impl Turns<'_> {
    async fn check(&mut self) -> Result<(), Failure> {
        let cx = self.cx;
        let (mut forums, mut paths) = cx.health.damage.lock().unrepaired();
        if !cx.raft.is_leader() {
            self.done = None;
        } else if let Some(hour) = next_hour(self.done, cx.log.now().seconds() / TURN.as_secs()) {
            self.done = Some(hour);
            let is_due = |number: u32| u64::from(number) % TURNS == hour % TURNS;
            let (published, images) = cx.log.read(|state| {
                let ids = (hour % TURNS..state.ids().forum).step_by(TURNS as usize);
                forums.extend(
                    ids.filter_map(|id| Some(state.forum(ForumId::new(u32::try_from(id).ok()?)?)?.id)),
                );
                (state.manifest().clone(), state.uploads().clone())
            });
            for (path, file) in checks::files_after(&published, &images, "") {
                paths.extend(
                    is_due(u16::from_le_bytes([file.hash.0[0], file.hash.0[1]]).into()).then_some(path),
                );
                tokio::task::consume_budget().await;
            }
        }

        let mut outcome = Ok(());
        let mut due = std::mem::take(&mut self.unchecked);
        due.extend(forums);
        for forum in due {
            if let Err(failure) = check_forum(cx, forum).await {
                self.unchecked.insert(forum);
                outcome = Err(failure);
            }
            cx.log.duties().note_progress(&CHECKS);
        }
        for path in paths {
            check_file(cx, &path).await;
            cx.log.duties().note_progress(&CHECKS);
        }
        outcome
    }
}

/// The hour whose turn follows `done`, once it has begun. A round that is late skips no turn.
fn next_hour(done: Option<u64>, now: u64) -> Option<u64> {
    let next = done.filter(|done| *done <= now).map_or(now, |done| done + 1);
    Some(now - now.checked_sub(next)? % TURNS)
}

async fn check_forum(cx: &AdminContext, forum: ForumId) -> Result<v1::ForumCheck, Failure> {
    match paced(checks::forum(cx, forum, !Bug::DamageLeft.is_on())).await {
        Ok(check) => Ok(check),
        Err(closed) if closed.code() == Code::NotFound => {
            cx.health.damage.lock().note_forum(forum, &v1::ForumCheck::default());
            Ok(v1::ForumCheck::default())
        }
        Err(error) => Err(Failure::retry(format!("{forum} cannot be checked: {}", error.message()))),
    }
}

async fn check_file(cx: &AdminContext, path: &str) {
    paced(checks::file(cx, path, &mut v1::FilesCheck::default())).await;
}

async fn paced<T>(check: impl Future<Output = T>) -> T {
    let began_at = Instant::now();
    let result = check.await;
    sleep(began_at.elapsed() * PAUSE_FACTOR).await;
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_follow_one_another_whatever_the_clock_does() {
        assert_eq!(next_hour(None, 1000), Some(1000));
        assert_eq!(next_hour(Some(9000), 1000), Some(1000));
        assert_eq!(next_hour(Some(1000), 1000), None);
        assert_eq!(next_hour(Some(1000), 1005), Some(1001));
        assert_eq!(next_hour(Some(1000), 1005 + 50 * TURNS), Some(1001 + 50 * TURNS));
    }
}
