//! The group of hubs as this one sees it, how a new hub enters and how one leaves.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use loop_hub_consensus::{
    config::has_addrs,
    group::{Other, Standing},
    membership::{ChangeError, transfer_leadership, votes},
};
use loop_net::{group_secret::RequireSecret, rtt};
use loop_proto::v1;
use loop_raft_store::{
    machine::HubState,
    raft_codec::{hub_node_from_proto, hub_node_to_proto},
    raft_types::{HubNode, HubRaft, Membership, StoredMembership},
};
use openraft::{ChangeMembers, Instant, RaftMetrics, ServerState, async_runtime::watch::WatchReceiver};
use tonic::{Request, Status};

use super::{
    anchors,
    context::AdminContext,
    pass_on::{self, Leader},
};

/// How long a new hub may take to copy the log before it becomes a voter.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(120);
/// A hub that has not answered the leader for longer does not count when another one is to go.
const ALIVE_WITHIN: Duration = Duration::from_secs(2);

/// Answers a request for the status, after a stall that has only just begun is over.
pub(super) async fn status(cx: &AdminContext) -> v1::StatusReply {
    cx.health.wait_out_stall().await;
    status_with(cx, cx.health.report())
}

pub(super) fn status_with(cx: &AdminContext, report: v1::HealthReport) -> v1::StatusReply {
    let metrics = cx.raft.metrics().borrow_watched().clone();
    let matched = metrics.replication.as_ref();
    let topology = &cx.mesh.group.topology;
    let replication = metrics.current_leader.and_then(|leader| topology.replication(leader));
    let progress = |hub| replication.as_ref()?.progress_of(hub);
    let membership = metrics.membership_config.membership();
    let agreed = cx.log.state().membership();
    let decides = deciding(&metrics.membership_config, &agreed);
    let own_ms = cx.mesh.group.own_clock_ms();
    let mut own = Other::running(env!("CARGO_PKG_VERSION"), cx.config.known_level);
    own.disk = cx.mesh.group.disk();
    let said = |hub| match hub == cx.mesh.group.own_id() {
        true => own.clone(),
        false => cx.mesh.group.others.get(hub),
    };
    let hubs =
        membership.nodes().map(|(id, node)| (id, node, said(*id))).map(|(id, node, said)| v1::HubInfo {
            node: Some(hub_node_to_proto(*id, node)),
            voter: votes(decides, *id),
            matched_index: matched
                .and_then(|m| m.get(id))
                .and_then(|log_id| log_id.as_ref())
                .map(|l| l.index())
                .or_else(|| progress(*id)?.matched_index),
            replicating: progress(*id).map(|progress| progress.replicating),
            rtt_us: topology.rtt_to(*id).map(rtt::to_wire),
            reachable: cx.mesh.group.reaches(*id),
            ahead_ms: if *id == cx.mesh.group.own_id() { Some(0) } else { said.ahead_ms(own_ms) },
            version: said.version,
            level: said.level,
            free_bytes: said.disk.free,
            disk_short: said.disk.is_short,
        });
    let hubs = hubs.collect();
    let connected = cx.mesh.presence.count() as u64;
    let (memory, storage) = (cx.health.memory(), Some(cx.health.storage()));
    cx.log.read(|state| {
        let counts = state.counts();
        v1::StatusReply {
            hub_id: cx.mesh.group.own_id(),
            leader: metrics.current_leader,
            term: metrics.current_term,
            version: env!("CARGO_PKG_VERSION").into(),
            applied_index: cx.log.state().applied_index(),
            hubs,
            newest_task: state.newest(),
            trimmed_through: state.trimmed_through(),
            open_tasks: counts.open_tasks as u64,
            forums: counts.forums as u64,
            peers: counts.peers as u64,
            connected_peers: connected,
            sessions: counts.sessions as u64,
            health: Some(report),
            level: state.level(),
            moved: moved(cx),
            outbox: Some(super::sites::outbox(cx, state)),
            memory,
            storage,
        }
    })
}

/// What says who votes. Before the first leader nothing is agreed yet: then it is what the group began with.
fn deciding<'a>(known: &'a StoredMembership, agreed: &'a StoredMembership) -> &'a Membership {
    let is_first = known.log_id().as_ref().is_some_and(|id| id.index() == 0);
    if is_first { known.membership() } else { agreed.membership() }
}

/// What browsers say.
fn moved(cx: &AdminContext) -> Option<v1::MovedBytes> {
    let moved = cx.hall.as_ref()?.moved();
    let (hub, readers, kept, refused) = (moved.hub, moved.readers, moved.kept, moved.refused);
    Some(v1::MovedBytes { hub, readers, kept, refused })
}

/// Gives a hub that was just elected the time to commit its first entry and to hear from the voters. Until then openraft refuses
/// changes, and hubs look absent that are only far away.
async fn wait_until_established(cx: &AdminContext) {
    let is_established = || {
        let metrics = cx.raft.metrics().borrow_watched().clone();
        let has_committed =
            metrics.last_applied.is_some_and(|id| *id.committed_leader_id() == metrics.vote.leader_id);
        has_committed
            && voters(cx).into_iter().all(|(voter, answers)| answers || !cx.mesh.group.reaches(voter))
    };
    let until = tokio::time::Instant::now() + ALIVE_WITHIN;
    while cx.raft.is_leader() && !is_established() && tokio::time::Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

pub(super) async fn add_hub(
    cx: &AdminContext,
    request: Request<v1::AddHubRequest>,
) -> Result<v1::AddHubReply, Status> {
    // As a member it could neither reach the others nor be reached, and would stand in their way.
    RequireSecret::new(cx.config.group_secret.as_ref()).check_newcomer(&request)?;
    let v1::AddHubRequest { node, level, observer } = request.into_inner();
    let node = node.ok_or_else(|| Status::invalid_argument("which hub?"))?;
    if node.node_id == 0 || !has_addrs(&node) {
        return Err(Status::invalid_argument("a hub has an id above 0 and three addresses host:port"));
    }
    wait_until_established(cx).await;
    if !cx.raft.is_leader() {
        let leader = cx.raft.current_leader().await;
        let at = cx.mesh.group.all().into_iter().find(|node| Some(node.node_id) == leader);
        return Err(match at {
            Some(node) => Status::failed_precondition(format!("not-leader:{}", node.hub_addr)),
            None => pass_on::nobody_leads(cx, "no hub leads at the moment: ask again"),
        });
    }
    check_level(cx.log.read(HubState::level), level)?;
    admit(cx, node, observer).await?;
    Ok(v1::AddHubReply { members: cx.mesh.group.all() })
}

/// It would stop at the first entry it does not know, and the group would have a hub less than it counts on.
fn check_level(group: u32, known: u32) -> Result<(), Status> {
    if known >= group {
        return Ok(());
    }
    Err(Status::failed_precondition(format!(
        "the group uses feature level {group}, and this hub's version knows levels up to {known}: install the version that the \
         other hubs run"
    )))
}

/// Learner first, which an observer stays; voter once it has what the others have.
async fn admit(cx: &AdminContext, node: v1::HubNode, observer: bool) -> Result<(), Status> {
    let raft = &cx.raft;
    let id = node.node_id;
    check_id_is_free(cx, &node)?;
    if votes(cx.log.state().membership().membership(), id) {
        return Ok(());
    }
    if !observer {
        check_all_vote(&voters(cx), id)?;
    }
    let group_id = cx.mesh.group.greetings().group_id();
    let hub_node = HubNode { group_id, ..hub_node_from_proto(&node) };
    tracing::info!(hub = id, addr = node.hub_addr, "a hub asks to enter the group");
    raft.add_learner(id, hub_node, false).await.map_err(|error| unchanged(cx, &error))?;
    if observer {
        tracing::info!(hub = id, "an observer follows the group");
        return Ok(());
    }
    let target = raft.metrics().borrow_watched().last_log_index.unwrap_or(0);
    // openraft's own waiting is satisfied by an empty learner within the lag threshold, so look at the log itself.
    let caught_up = async {
        while !has_copied(&raft.metrics().borrow_watched().clone(), id, target)? {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok::<(), Status>(())
    };
    tokio::time::timeout(CATCH_UP_WITHIN, caught_up).await.map_err(|_| {
        Status::deadline_exceeded("the new hub has not copied the log in time; start it and retry")
    })??;
    // That took its time.
    check_all_vote(&voters(cx), id)?;
    let change = ChangeMembers::AddVoterIds(BTreeSet::from([id]));
    cx.changes.make(raft, change).await.map_err(|error| unchanged(cx, &error))?;
    tracing::info!(hub = id, "a hub has entered the group");
    Ok(())
}

/// The hubs that vote, and whether each has answered this one, which leads, a moment ago, and stores its entries.
fn voters(cx: &AdminContext) -> BTreeMap<u64, bool> {
    let metrics = cx.raft.metrics().borrow_watched().clone();
    let heard = metrics.heartbeat.unwrap_or_default();
    let report = cx.mesh.group.topology.replication(cx.mesh.group.own_id()).unwrap_or_default();
    let answers = |voter: u64| {
        let at = heard.get(&voter).and_then(Option::as_ref);
        let has_answered = at.is_some_and(|at| at.elapsed() < ALIVE_WITHIN);
        // A hub whose disk hangs still answers heartbeats.
        let stores = report.progress_of(voter).is_none_or(|progress| progress.replicating);
        voter == cx.mesh.group.own_id() || (has_answered && stores)
    };
    metrics.membership_config.membership().voter_ids().map(|voter| (voter, answers(voter))).collect()
}

/// A new vote makes a majority larger. While another hub is away, the group would then stop with the next one that goes,
/// the new one perhaps; and none could be taken out any more.
fn check_all_vote(voters: &BTreeMap<u64, bool>, newcomer: u64) -> Result<(), Status> {
    let away = voters.iter().filter(|(voter, answers)| !**answers && **voter != newcomer);
    let away: Vec<String> = away.map(|(voter, _)| format!("h{voter}")).collect();
    let Some(first) = away.first() else { return Ok(()) };
    Err(Status::failed_precondition(format!(
        "a new hub gets no vote while another that votes is away, and {} does not answer: start it, or, if it is lost for \
         good, take it out (`hubctl hub remove {first}`); h{newcomer} enters by itself then",
        away.join(", ")
    )))
}

/// Why the group is as it was. openraft's own words for a change of leader name hubs that it does not know as "None".
fn unchanged(cx: &AdminContext, error: &ChangeError) -> Status {
    let why = match error.forward_to_leader() {
        Some(_) => "the leader changed, or lost its majority".to_owned(),
        None => error.to_string(),
    };
    pass_on::nobody_leads(cx, &format!("the group could not be changed, ask again: {why}"))
}

/// Whether a learner has the log up to `target`. An error where nobody would ever learn of it: only the hub that leads
/// knows what the others have.
fn has_copied(metrics: &RaftMetrics<HubRaft>, learner: u64, target: u64) -> Result<bool, Status> {
    if metrics.state != ServerState::Leader {
        return Err(Status::unavailable("the lead went to another hub meanwhile"));
    }
    let matched = metrics.replication.as_ref().and_then(|matched| matched.get(&learner));
    Ok(matched.and_then(Option::as_ref).is_some_and(|log_id| log_id.index() >= target))
}

/// A second hub with a member's number would be told that it is in, and never hear of the group again. A hub is the one it was
/// if it has its data folder; its address may be new.
fn check_id_is_free(cx: &AdminContext, node: &v1::HubNode) -> Result<(), Status> {
    let group = cx.mesh.group.greetings().group_id();
    if ![0, group].contains(&node.group_id) && group != 0 {
        return Err(Status::permission_denied(format!(
            "the data folder of h{} belongs to another group of hubs: start it with an empty --data-dir",
            node.node_id
        )));
    }
    let metrics = cx.raft.metrics().borrow_watched().clone();
    match metrics.membership_config.membership().get_node(&node.node_id) {
        Some(member) if !is_same_hub(member, node) => Err(Status::already_exists(format!(
            "h{0} is the hub at {1}: give the new one a --node-id that no hub of this group has had; if it takes that hub's \
             place, take that one out of the group first (`hubctl hub remove {0}`)",
            node.node_id, member.hub_addr
        ))),
        _ => Ok(()),
    }
}

fn is_same_hub(member: &HubNode, asks: &v1::HubNode) -> bool {
    match member.folder_id {
        0 => member.hub_addr == asks.hub_addr,
        folder => folder == asks.folder_id,
    }
}

pub(super) async fn remove_hub(
    cx: &AdminContext,
    request: &Request<v1::RemoveHubRequest>,
) -> Result<v1::RemoveHubReply, Status> {
    let id = request.get_ref().node_id;
    let ask = |mut leader: Leader, request| async move { leader.remove_hub(request).await };
    // A hub can learn that it is out before the leader answers, and must not stop until it has passed that answer on.
    let is_own = id == cx.mesh.group.own_id();
    let _open_request = if is_own { Some(cx.changes.begin_own_removal().await) } else { None };

    wait_until_established(cx).await;
    if !cx.raft.is_leader() {
        return pass_on::to_leader(cx, request, v1::RemoveHubRequest { node_id: id }, ask).await;
    }
    may_go(cx, id)?;
    let anchor = anchors::leaving_with(cx, id)?;
    if !is_own {
        let reply = dismiss(cx, id).await?;
        if let Some(anchor) = anchor {
            anchors::remove(cx, anchor).await;
        }
        return Ok(reply);
    }
    // It could not see its own end through: whoever leads next does. That is a new question, also if a follower has passed this one on.
    transfer_leadership(&cx.raft, &cx.mesh.group, Standing::Away).await;
    pass_on::to_leader(cx, &Request::new(()), v1::RemoveHubRequest { node_id: id }, ask).await
}

/// Whether the group can go on without it: with it gone, most of the others must be there now.
fn may_go(cx: &AdminContext, id: u64) -> Result<(), Status> {
    let metrics = cx.raft.metrics().borrow_watched().clone();
    if metrics.membership_config.membership().get_node(&id).is_none() {
        return Err(Status::not_found(format!("no hub h{id} in the group: `hubctl status` lists them")));
    }
    let there = |voters: &BTreeMap<u64, bool>| voters.values().filter(|answers| **answers).count();
    let mut voters = voters(cx);
    if there(&voters) * 2 <= voters.len() {
        return Err(pass_on::nobody_leads(cx, "most hubs have not answered for a moment: ask again"));
    }
    voters.remove(&id);
    let (there, all) = (there(&voters), voters.len());
    if there * 2 > all {
        return Ok(());
    }
    Err(Status::failed_precondition(match all {
        0 => format!("h{id} is the only hub there is"),
        _ => format!(
            "of the {all} hubs that would stay only {there} are there now, which is no majority: start the others, or \
             take out those that are lost for good, first"
        ),
    }))
}

async fn dismiss(cx: &AdminContext, id: u64) -> Result<v1::RemoveHubReply, Status> {
    let voters: BTreeSet<u64> =
        cx.raft.metrics().borrow_watched().membership_config.membership().voter_ids().collect();
    let change = match voters.contains(&id) {
        true => ChangeMembers::RemoveVoters(BTreeSet::from([id])),
        false => ChangeMembers::RemoveNodes(BTreeSet::from([id])),
    };
    cx.changes.make(&cx.raft, change).await.map_err(|error| unchanged(cx, &error))?;
    tracing::info!(hub = id, "a hub was taken out of the group");
    let mut members: Vec<v1::HubNode> = cx.mesh.group.all();
    members.retain(|node| node.node_id != id);
    members.sort_by_key(|node| node.node_id);
    Ok(v1::RemoveHubReply { members })
}

#[cfg(test)]
mod tests {
    use loop_raft_store::raft_types::{LeaderId, LogId};

    use super::*;

    /// They were shown as observers until one of them led.
    #[test]
    fn the_first_hubs_vote_before_anything_is_agreed_and_a_newcomer_does_not() {
        let at = |index, ids: [u64; 2]| {
            let nodes: BTreeMap<u64, HubNode> = ids.into_iter().map(|id| (id, HubNode::default())).collect();
            let members = Membership::new(vec![BTreeSet::from(ids)], nodes).unwrap();
            StoredMembership::new(Some(LogId::new(LeaderId { term: 1, node_id: 1 }, index)), members)
        };
        let (first, later, none) = (at(0, [1, 2]), at(7, [1, 4]), StoredMembership::default());
        assert!(votes(deciding(&first, &none), 2));
        assert!(votes(deciding(&later, &first), 2) && !votes(deciding(&later, &first), 4));
        assert!(!votes(deciding(&later, &none), 4));
    }

    #[test]
    fn a_hub_of_an_older_version_is_told_to_be_upgraded_before_it_enters() {
        assert!(check_level(2, 2).is_ok() && check_level(2, 3).is_ok());
        assert!(check_level(2, 1).unwrap_err().message().contains("install the version"));
    }

    /// With one of three away a fourth was let in, and lost as well: two of four are no majority, and none could be taken out.
    #[test]
    fn a_new_hub_gets_no_vote_while_another_that_votes_is_away() {
        assert!(check_all_vote(&BTreeMap::from([(1, true), (2, true), (3, true)]), 4).is_ok());
        let refused = check_all_vote(&BTreeMap::from([(1, true), (2, true), (3, false)]), 4).unwrap_err();
        assert!(refused.message().contains("`hubctl hub remove h3`"), "{refused}");
        assert!(
            check_all_vote(&BTreeMap::from([(1, true), (4, false)]), 4).is_ok(),
            "it is on its way in itself"
        );
    }

    /// It waited two minutes for what only a leader is told, and the new hub with it.
    #[test]
    fn a_hub_that_leads_no_more_does_not_wait_for_the_new_one() {
        let mut metrics = RaftMetrics::new_initial(1);
        metrics.state = ServerState::Leader;
        assert!(!has_copied(&metrics, 2, 0).unwrap(), "nothing is known of it yet");
        metrics.state = ServerState::Follower;
        let refused = has_copied(&metrics, 2, 0).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::Unavailable);
    }
}
