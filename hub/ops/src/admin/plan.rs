//! What balance would do now, and an operator's word that it be done. The leader knows; every other hub asks it.

use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use loop_hub_consensus::log::ProposeError;
use loop_hub_fleet::{
    leader::Planned,
    placement::balance::{Action, Step},
};
use loop_proto::{ids::PeerId, v1};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Status};

use super::{
    changes::not_made,
    context::AdminContext,
    pass_on::{self, Leader},
    preflight::blocked_forum,
    refusal::Asked,
};
use crate::agreement::TRIED_FOR;

/// How long a new leader may take to plan: it waits 2.6 s for peers, and commits what its other duties decide. Less than a
/// hub waits that has passed the question on.
const PLANNED_WITHIN: Duration = Duration::from_secs(6);
/// How long the leader may take to say what a forum lacks: three round trips on a new connection, and a lost packet.
const BLOCKED_WITHIN: Duration = Duration::from_secs(3);
/// How often its plan is looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) async fn show(
    cx: &AdminContext,
    request: &Request<v1::ShowPlanRequest>,
) -> Result<v1::ShowPlanReply, Status> {
    if cx.raft.is_leader() {
        let Planned { steps, blocked, exposed, took } = newest(cx).await?;
        let planned_in_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let blocked_total = blocked.total as u64;
        return Ok(v1::ShowPlanReply {
            steps: steps.iter().map(step).collect(),
            planned_in_us,
            blocked: blocked.forums.iter().map(blocked_forum).collect(),
            blocked_total,
            by_hand: !cx.fleet.balance,
            exposed_copies: exposed as u64,
        });
    }
    let ask = |mut leader: Leader, request| async move { leader.show_plan(request).await };
    pass_on::to_leader(cx, request, v1::ShowPlanRequest {}, ask).await
}

/// Does what an operator was shown, as far as it is still due: what has changed since is planned anew.
pub(super) async fn carry_out(
    cx: &AdminContext,
    request: &Request<v1::CarryOutPlanRequest>,
) -> Result<v1::CarryOutPlanReply, Status> {
    if !cx.raft.is_leader() {
        let ask = |mut leader: Leader, request| async move { leader.carry_out_plan(request).await };
        return pass_on::to_leader(cx, request, request.get_ref().clone(), ask).await;
    }
    let due = still_due(newest(cx).await?.steps, &request.get_ref().steps);
    let outcomes = join_all(due.into_iter().map(|step| cx.log.propose(step.command(), TRIED_FOR))).await;
    let taken = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
    tracing::info!(taken, "an operator has had steps of the plan carried out");
    let mut failed = outcomes.into_iter().filter_map(Result::err);
    match failed.find(|error| !matches!(error, ProposeError::Rejected(_))) {
        // It says that nothing was changed.
        Some(error) if taken == 0 => Err(not_made(cx, &error, Asked::Invite, None)),
        _ => Ok(v1::CarryOutPlanReply { taken: u32::try_from(taken).unwrap_or(u32::MAX) }),
    }
}

/// Those of the steps that were shown that are planned, too, and may be taken now.
fn still_due(planned: Vec<Step>, shown: &[v1::PlannedStep]) -> Vec<Step> {
    let shown: BTreeSet<_> = shown.iter().map(named).collect();
    let is_meant = |planned: &Step| !planned.held_back && shown.contains(&named(&step(planned)));
    planned.into_iter().filter(is_meant).collect()
}

/// What tells a step from all others.
fn named(step: &v1::PlannedStep) -> (u32, u32, u32, &str) {
    (step.forum_id, step.peer_id, step.replaces, &step.what)
}

/// What forum `id` lacks and nobody can give, as far as the hub that leads knows at once.
pub(super) async fn blocked(
    cx: &AdminContext,
    asked: &Request<v1::ShowForumRequest>,
    id: u32,
) -> Option<v1::BlockedForum> {
    if cx.raft.is_leader() {
        let planned = cx.plan.newest()?;
        let found = planned.blocked.forums.iter().find(|blocked| blocked.forum.get() == id);
        return found.map(blocked_forum);
    }
    let which = Some(v1::show_forum_request::Which::ForumId(id));
    let message = v1::ShowForumRequest { which, people: false };
    let ask = |mut leader: Leader, request| async move { leader.show_forum(request).await };
    // Nice to know: who asks about a forum does not wait for a leader that does not answer.
    timeout(BLOCKED_WITHIN, pass_on::to_leader(cx, asked, message, ask)).await.ok()?.ok()?.blocked
}

/// The plan in force, which is a second old at most. A new leader has none before it has seen who is there.
async fn newest(cx: &AdminContext) -> Result<Planned, Status> {
    let until = Instant::now() + PLANNED_WITHIN;
    loop {
        if let Some(planned) = cx.plan.newest() {
            return Ok(planned);
        }
        if Instant::now() >= until || !cx.raft.is_leader() {
            return Err(Status::unavailable(
                "the hub that leads has no plan yet: it leads since a moment ago, or reaches no majority of hubs",
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn step(step: &Step) -> v1::PlannedStep {
    let (what, peer, replaces) = match step.action {
        Action::Invite { target, replaces, .. } => ("invite", target, replaces),
        Action::MovePrimary { to, .. } => ("move primary", to, None),
        Action::Remove { peer, .. } => ("remove replica", peer, None),
        Action::Reinstate { peer } => ("take back", peer, None),
    };
    v1::PlannedStep {
        forum_id: step.forum.get(),
        what: what.into(),
        peer_id: peer.get(),
        replaces: replaces.map_or(0, PeerId::get),
        why: step.why.to_string(),
        held_back: step.held_back,
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::ids::ForumId;

    use super::*;
    use loop_hub_fleet::placement::balance::Why;

    #[test]
    fn only_what_was_shown_and_may_still_be_done_is_carried_out() {
        let planned = |forum, peer, held_back| Step {
            forum: ForumId::new(forum).unwrap(),
            action: Action::Reinstate { peer: PeerId::new(peer).unwrap() },
            why: Why::TakenBack,
            held_back,
        };
        let shown = [planned(1, 4, false), planned(2, 4, false), planned(3, 4, false)].map(|s| step(&s));
        // Another peer is to do it now, it has to wait, and it was never shown.
        let now = vec![planned(1, 4, false), planned(2, 5, false), planned(3, 4, true), planned(9, 4, false)];
        assert_eq!(still_due(now, &shown), [planned(1, 4, false)]);
    }
}
