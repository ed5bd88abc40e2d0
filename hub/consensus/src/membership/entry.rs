//! The set of hubs: forming the group, entering one that runs, keeping up with changes, handing over the lead.

use std::{collections::BTreeMap, error::Error, sync::Arc, time::Duration};

use loop_net::{admin_token::authorized, channel, group_secret::AttachSecret, io::Io, seldom::Seldom};
use loop_proto::v1::{self, admin_service_client::AdminServiceClient};
use loop_raft_store::{
    raft_codec::{hub_node_from_proto, hub_node_to_proto},
    raft_types::{HubNode, Membership as Members, StoredMembership},
};
use openraft::{Instant as _, async_runtime::watch::WatchReceiver};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{folder::Folder, reconfigure::votes};
use crate::{
    config::ConsensusConfig,
    group::{Group, Standing},
    log::AgreedLog,
    raft::{HubRaftNode, watch_role},
};

/// How long a hub that wants to enter waits before it asks again.
const ASK_AGAIN: Duration = Duration::from_millis(500);
/// How long a hub that is to form a group waits for the others, who may know that there is one.
const MEET_WITHIN: Duration = Duration::from_secs(3);
/// How often a hub asks whether the group goes on without it, and how long one answer may take.
const ASK_WHETHER_OUT: Duration = Duration::from_secs(2);
/// The same while a change that takes it out is under way.
const ASK_WHILE_LEAVING: Duration = Duration::from_millis(50);
/// Longest wait for another hub to take over the lead when this one goes, beyond four round trips.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(1);
/// Entries that a hub may lack that is to lead, compared with the furthest of the others: nobody leads until it has them.
const BEHIND_MAX: u64 = 1024;

/// One hub's part in its group. Cheap to clone.
#[derive(Clone)]
pub struct Membership {
    /// Whether it forms a group, or asks to be taken into one.
    pub config: Arc<ConsensusConfig>,
    /// The outside.
    pub io: Io,
    /// The hubs it knows and reaches.
    pub group: Arc<Group>,
    /// Its data folder.
    pub folder: Arc<Folder>,
    /// Its Raft node.
    pub raft: HubRaftNode,
    /// What is agreed.
    pub log: AgreedLog,
    /// Ends the asking.
    pub shutdown: CancellationToken,
}

impl Membership {
    /// Forms the group if this hub is to and has no data, or asks to be taken into one.
    pub async fn bootstrap_or_join(&self) -> Result<(), Box<dyn Error + Send + Sync>> {
        let is_new = !self.raft.is_initialized().await?;
        if is_new && self.config.bootstrap {
            self.meet_others().await;
            if self.group.greetings().is_refused() {
                return Ok(());
            }
            let members: BTreeMap<u64, HubNode> = self
                .config
                .cluster
                .iter()
                .map(|(id, at)| (*id, hub_node_from_proto(&at.node(*id))))
                .collect();
            // All first members may do this at once: with one and the same membership only one leader can come of it.
            if let Err(error) = self.raft.initialize(members).await
                && !self.raft.is_initialized().await.unwrap_or(false)
            {
                return Err(error.into());
            }
            tracing::info!(hubs = self.config.cluster.len(), "formed a new group");
        } else if let Some(join) = &self.config.join {
            // With data, too: it may have gone down on its way in, and nobody makes it a voter unasked.
            let (own, join) = (self.clone(), join.clone());
            tokio::spawn(async move { own.enter(join).await });
        } else if is_new {
            tracing::warn!(
                "this hub is in no group, and has no forums until it is started with --bootstrap or --join"
            );
        }
        Ok(())
    }

    /// Waits until this hub reaches all others, for as long as that may take. Hubs that have lost their data, started with the
    /// flags of their first time, would form a second group that lacks everything.
    async fn meet_others(&self) {
        let until = Instant::now() + MEET_WITHIN;
        let reaches_all = || self.group.others().iter().all(|node| self.group.reaches(node.node_id));
        while !self.group.greetings().is_refused() && !reaches_all() && Instant::now() < until {
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Whether nothing but asking makes this hub what it is to be. One whose log says that it is waits to see that agreed or taken
    /// back: asking would bring it in again where it was taken out meanwhile.
    fn must_ask(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let (members, own) = (metrics.membership_config.membership(), self.group.own_id());
        match self.config.observer {
            true => members.get_node(&own).is_none(),
            false => members.voter_ids().all(|id| id != own),
        }
    }

    /// Whether this hub is in the group as what it is to be.
    fn is_in(&self, members: &Members) -> bool {
        let own = self.group.own_id();
        if self.config.observer { members.get_node(&own).is_some() } else { votes(members, own) }
    }

    /// Asks until it is in the group: first the hub it was pointed to, then whoever that one says leads.
    async fn enter(self, pointed_to: String) {
        let (mut at, mut said) = (pointed_to.clone(), Seldom::default());
        while !self.shutdown.is_cancelled() && !self.is_in(self.log.state().membership().membership()) {
            if !self.must_ask() {
                sleep(ASK_AGAIN).await;
                continue;
            }
            match self.ask(&at).await {
                Ok(()) => {
                    tracing::info!("entered the group");
                    return;
                }
                Err(status) => {
                    let leader =
                        status.message().strip_prefix("not-leader:").filter(|leader| !leader.is_empty());
                    if leader.is_none() && said.is_due(status.message()) {
                        tracing::warn!(at, why = status.message(), "not in the group yet; asking again");
                    }
                    at = leader.map_or_else(|| pointed_to.clone(), ToOwned::to_owned);
                }
            }
            sleep(ASK_AGAIN).await;
        }
    }

    async fn ask(&self, at: &str) -> Result<(), tonic::Status> {
        let channel = channel::connect_lazy(&self.io, at)
            .map_err(|error| tonic::Status::invalid_argument(format!("--join {at}: {error}")))?;
        let node = Some(self.group.own().clone());
        let (level, observer) = (self.config.known_level, self.config.observer);
        let request = v1::AddHubRequest { node, level, observer };
        let request = authorized(tonic::Request::new(request), Some(&self.config.admin_token));
        // A group without a secret must notice that this hub has one, and refuse it.
        let channel = AttachSecret::new(self.config.group_secret.as_ref()).on(channel);
        AdminServiceClient::new(channel).add_hub(request).await.map(drop).map_err(|status| match status.code() {
            tonic::Code::Unimplemented => tonic::Status::invalid_argument(
                "hubs do not connect there: give the --hub-listen of a member, which it has beside its --grpc-listen",
            ),
            _ => status,
        })
    }

    /// Takes note of the hubs that this one's log names. To be called before anybody is answered: a hub that has lost its data
    /// must not be believed for a moment.
    pub async fn recall(&self) -> Result<(), Box<dyn Error + Send + Sync>> {
        let members = self.raft.with_raft_state(|state| state.membership_state.effective().clone()).await;
        let members = members?;
        self.know(&members);
        Ok(())
    }

    fn know(&self, members: &StoredMembership) {
        let nodes: Vec<v1::HubNode> =
            members.membership().nodes().map(|(id, node)| hub_node_to_proto(*id, node)).collect();
        if !nodes.is_empty() {
            let voters = members.membership().voter_ids().collect();
            self.group.replace(nodes, voters, members.log_id().as_ref().map_or(0, |id| id.index()));
        }
    }

    /// Keeps the known hubs the same as Raft's membership, once there is one.
    pub async fn follow(self) {
        let mut metrics = watch_role(&self.raft);
        loop {
            let now = metrics.borrow().clone();
            self.know(&now.membership_config);
            let mut agreed = now.committed_membership_config.membership().nodes();
            let group_id = agreed.find_map(|(_, node)| (node.group_id != 0).then_some(node.group_id));
            if let Some(group_id) = group_id {
                self.group.greetings().join_group(group_id);
                if let Err(error) = self.folder.note_group(group_id) {
                    tracing::warn!(%error, "cannot note in the data folder which group it belongs to");
                }
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// Resolves once this hub was taken out of the group. It must not keep the peers and browsers that are connected to it: nobody
    /// tells it anything any more. Not for a hub that is on its way in, whose log begins with groups it was not in.
    pub async fn removed_from_group(&self) {
        let own = self.group.own_id();
        let mut member_at = None;
        let mut changes = watch_role(&self.raft);
        loop {
            // Its visitors' requests hang from the moment at which it is out, so it asks often once its removal has begun.
            let members = changes.borrow().membership_config.clone();
            let is_leaving = matches!(members.membership().get_joint_config().as_slice(), [old, new] if old.contains(&own) && !new.contains(&own));
            tokio::select! {
                () = sleep(if is_leaving { ASK_WHILE_LEAVING } else { ASK_WHETHER_OUT }) => {}
                Ok(()) = changes.changed() => {}
            }
            let metrics = self.raft.metrics().borrow_watched().clone();
            let is_member = metrics.membership_config.membership().get_node(&own).is_some();
            let changed_at = metrics.membership_config.log_id().map(|id| id.index);
            // A new leader may drop the entry that added this hub. That brings back an earlier membership, and the hub asks again.
            if !is_member && member_at.is_some() && changed_at > member_at {
                return;
            }
            member_at = changed_at.filter(|_| is_member);
            let is_voter = metrics.membership_config.membership().voter_ids().any(|id| id == own);
            let is_entering = !is_voter && metrics.last_applied.map(|id| id.index) < changed_at;
            if !is_member || is_entering || metrics.current_leader == Some(own) {
                continue;
            }
            // The entry that took it out may never have reached this hub: it follows a leader that has forgotten it.
            let known = metrics.last_log_index.unwrap_or(0);
            let silence = metrics.last_leader_contact.as_ref().map(|at| at.elapsed());
            for other in self.group.others().into_iter().map(|node| node.node_id) {
                let is_asked = may_lead(other, metrics.current_leader, silence);
                if is_asked && self.goes_on_without(other, known).await {
                    return;
                }
            }
        }
    }

    /// Whether another hub leads, knows more than this one, and does not count it among the group.
    async fn goes_on_without(&self, other: u64, known: u64) -> bool {
        let Some(channel) = self.group.channel(other) else { return false };
        let request = tonic::Request::new(v1::StatusRequest {});
        let request = authorized(request, Some(&self.config.admin_token));
        let mut client = AdminServiceClient::new(channel);
        let Ok(Ok(status)) = timeout(ASK_WHETHER_OUT, client.status(request)).await else { return false };
        let status = status.into_inner();
        let mut members = status.hubs.iter().filter_map(|hub| hub.node.as_ref());
        status.leader == Some(other)
            && status.applied_index > known
            && members.all(|node| node.node_id != self.group.own_id())
    }
}

/// Whether `other` may be the leader now. `silence` is the time since this hub heard `last_leader`, if it has since its start.
///
/// A removed hub learns of no later election. So once its last leader is silent, any hub may lead.
fn may_lead(other: u64, last_leader: Option<u64>, silence: Option<Duration>) -> bool {
    let is_silent = silence.is_none_or(|silence| silence >= ASK_WHETHER_OUT);
    is_silent || last_leader.is_none_or(|leader| leader == other)
}

/// Gives the lead to another voter that does as well as `least`, so that the others need not find out by silence. False: this hub does
/// not lead, or there is none.
pub async fn transfer_leadership(raft: &HubRaftNode, group: &Group, least: Standing) -> bool {
    if !raft.is_leader() {
        return false;
    }
    let metrics = raft.metrics().borrow_watched().clone();
    let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
    let matched = metrics.replication.unwrap_or_default().into_iter();
    let others = matched.filter(|(id, _)| *id != group.own_id() && voters.contains(id));
    let others =
        others.map(|(id, log)| (id, log.map_or(0, |log| log.index()), group.others.get(id).standing()));
    let Some(successor) = successor(&others.collect::<Vec<_>>(), least) else { return false };
    transfer_leadership_to(raft, group, successor).await;
    true
}

/// Gives the lead to `successor`, and waits until another hub leads.
pub(super) async fn transfer_leadership_to(raft: &HubRaftNode, group: &Group, successor: u64) {
    tracing::info!(successor, "handing over the lead");
    if let Err(error) = raft.trigger().transfer_leader(successor).await {
        tracing::warn!(%error, "could not hand over the lead");
        return;
    }
    let until = Instant::now() + HAND_OVER_WITHIN + group.rtt() * 4;
    while raft.current_leader().await.is_none_or(|leader| leader == group.own_id()) && Instant::now() < until
    {
        sleep(Duration::from_millis(5)).await;
    }
}

/// Who leads next, of hubs with how far each has the log, and how it does.
fn successor(others: &[(u64, u64, Standing)], least: Standing) -> Option<u64> {
    let furthest = others.iter().map(|(_, log, _)| *log).max()?;
    let has_log = |log: u64| log.saturating_add(BEHIND_MAX) >= furthest;
    let may_lead = others.iter().filter(|(_, log, standing)| has_log(*log) && *standing >= least);
    may_lead.max_by_key(|(_, log, standing)| (*standing, *log)).map(|(hub, ..)| *hub)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hub_whose_leader_is_silent_asks_all_hubs_whether_it_was_removed() {
        for (last_leader, silence, asked) in [
            (Some(2), Some(Duration::ZERO), [true, false]),
            (Some(2), Some(ASK_WHETHER_OUT), [true, true]),
            (Some(2), None, [true, true]),
            (None, None, [true, true]),
        ] {
            assert_eq!([2, 3].map(|other| may_lead(other, last_leader, silence)), asked);
        }
    }

    #[test]
    fn the_lead_goes_to_a_hub_that_is_there_and_has_the_log_and_rather_to_one_with_room() {
        let leads = |standings: [Standing; 3], least| {
            let [a, b, c] = standings;
            successor(&[(1, 90_000, a), (2, 89_990, b), (3, 500, c)], least)
        };
        let (away, here, room) = (Standing::Away, Standing::Here, Standing::HasRoom);
        assert_eq!(leads([here, here, here], away), Some(1));
        assert_eq!(leads([away, here, here], away), Some(2));
        assert_eq!(leads([here, room, room], away), Some(2));
        assert_eq!(
            leads([here, here, room], away),
            Some(1),
            "the third one would have to be sent the log first"
        );
        assert_eq!(leads([here, here, room], room), None);
        assert_eq!(leads([away, away, away], away), Some(1), "whoever goes has nothing to lose");
        assert_eq!(successor(&[], away), None);
    }
}
