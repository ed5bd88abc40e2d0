//! When copies are checked without an operator: soon after one has looked wrong, and all of them once a week.
//!
//! The hour says whose turn it is, so the weekly round needs no stored position, and goes on after a restart or an election.

use std::{collections::BTreeMap, time::Duration};

use futures::future::BoxFuture;
use loop_atomjump::Rule;
use loop_hub_fleet::{breaches::Seen, content::file_at};
use loop_proto::{
    breakage::{self, Breakage},
    ids::ForumId,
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

/// Checks and repairs copies until shutdown.
pub fn run_checks(cx: AdminContext) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        cx.shutdown
            .run_until_cancelled(async {
                tokio::join!(check_suspects(&cx), check_in_turn(&cx), cx.content.replace_missing())
            })
            .await;
    })
}

/// While this hub leads, stores old private messages again, so that peers get them encrypted.
#[doc(hidden)]
pub fn run_encryption(cx: AdminContext, work: Sink) -> BoxFuture<'static, ()> {
    let AdminContext { raft, log, mesh, health, transfer, .. } = cx;
    Box::pin(encryption::run(PassContext { raft, log, mesh, health, transfer, work }))
}

/// Follows up on what this hub's reads and backups have noticed.
async fn check_suspects(cx: &AdminContext) {
    let key = |seen: &Seen| (seen.case.peer, seen.case.forum, seen.case.is_proven);
    let mut handled = BTreeMap::new();
    loop {
        sleep(SUSPECTS_EVERY).await;
        forget_deleted_files(cx);
        let cases = cx.mesh.evidence.cases();
        handled.retain(|known, _| cases.iter().any(|seen| key(seen) == *known));
        for seen in cases.iter().filter(|seen| seen.case.rule == Rule::Rows) {
            // The case of a peer that is suspended or asleep waits for its return.
            if handled.get(&key(seen)) == Some(&seen.times) || cx.mesh.presence.find(seen.case.peer).is_none()
            {
                continue;
            }
            handled.insert(key(seen), seen.times);
            for forum in cx.log.read(|state| suspect_forums(state, seen)) {
                // A peer that has just returned may not have caught up yet.
                for _ in 0..ATTEMPTS {
                    let is_unread =
                        |copy: &v1::ReplicaCheck| copy.peer_id == seen.case.peer.get() && !copy.answered;
                    if check_forum(cx, forum).await.is_some_and(|check| !check.replicas.iter().any(is_unread))
                    {
                        break;
                    }
                }
                if cx.mesh.presence.find(seen.case.peer).is_none() {
                    handled.remove(&key(seen));
                    break;
                }
            }
        }
        for path in cx.content.take_suspects() {
            check_file(cx, &path).await;
        }
    }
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

async fn check_in_turn(cx: &AdminContext) {
    let mut done = None;
    loop {
        sleep(RECHECK_EVERY).await;
        let (mut forums, mut paths) = cx.health.damage.lock().unrepaired();
        if !cx.raft.is_leader() {
            done = None;
        } else if let Some(hour) = next_hour(done, cx.log.now().seconds() / TURN.as_secs()) {
            done = Some(hour);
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
        for forum in forums {
            check_forum(cx, forum).await;
        }
        for path in paths {
            check_file(cx, &path).await;
        }
    }
}

/// The hour whose turn follows `done`, once it has begun. A round that is late skips no turn.
fn next_hour(done: Option<u64>, now: u64) -> Option<u64> {
    let next = done.filter(|done| *done <= now).map_or(now, |done| done + 1);
    Some(now - now.checked_sub(next)? % TURNS)
}

async fn check_forum(cx: &AdminContext, forum: ForumId) -> Option<v1::ForumCheck> {
    match paced(checks::forum(cx, forum, !breakage::is_on(Breakage::DamageLeft))).await {
        Ok(check) => Some(check),
        Err(closed) if closed.code() == Code::NotFound => {
            cx.health.damage.lock().note_forum(forum, &v1::ForumCheck::default());
            Some(v1::ForumCheck::default())
        }
        Err(error) => {
            tracing::warn!(%forum, error = error.message(), "could not check the copies of a forum");
            None
        }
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
