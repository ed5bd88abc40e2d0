//! Writes into the agreed membership who each hub is: its data folder's id, its group's, and where it is now.
//!
//! By that the hubs tell a hub that has moved from one that has lost its data, and from one of another group.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use loop_proto::v1;
use loop_raft_store::{
    raft_codec::hub_node_from_proto,
    raft_types::{HubNode, Membership},
};
use openraft::{ChangeMembers, async_runtime::watch::WatchReceiver};

use super::reconfigure::Changes;
use crate::{group::Group, log::AgreedLog, raft::HubRaftNode};

/// How often it is looked at.
const LOOK_AGAIN: Duration = Duration::from_millis(400);

/// Keeps what is agreed of the hubs true, while this one leads.
pub async fn register(changes: Changes, raft: HubRaftNode, group: Arc<Group>, log: AgreedLog) {
    loop {
        log.next_tick(LOOK_AGAIN).await;
        if !raft.is_leader() {
            continue;
        }
        let due = || {
            let due = due_now(&raft, &group);
            if !due.is_empty() {
                tracing::info!(hubs = ?due.keys(), "noting whose data folders the group has, and where its hubs are");
            }
            (!due.is_empty()).then_some(ChangeMembers::SetNodes(due))
        };
        if let Err(error) = changes.make_due(&raft, due).await {
            tracing::debug!(%error, "cannot note yet who the hubs are");
        }
    }
}

fn due_now(raft: &HubRaftNode, group: &Group) -> BTreeMap<u64, HubNode> {
    let metrics = raft.server_metrics().borrow_watched().clone();
    let agreed = &metrics.committed_membership_config;
    if agreed.log_id() != metrics.membership_config.log_id() {
        return BTreeMap::new();
    }
    let own = group.own();
    let named = Some(group.greetings().group_id()).filter(|id| *id != 0).unwrap_or(own.folder_id);
    due(agreed.membership(), named, |hub| match hub == own.node_id {
        true => Some(own.clone()),
        false => group.introduced(hub).filter(|_| group.reaches(hub)),
    })
}

/// The hubs of which something else is agreed than what they say. A group is named after the folder of the hub that led it
/// first, which would call it `named`. A hub with another folder than the one that is agreed is not believed.
fn due(
    agreed: &Membership,
    named: u64,
    introduced: impl Fn(u64) -> Option<v1::HubNode>,
) -> BTreeMap<u64, HubNode> {
    let group_id = agreed.nodes().map(|(_, node)| node.group_id).find(|id| *id != 0).unwrap_or(named);
    let wanted = |id: u64, node: &HubNode| {
        let told = introduced(id).filter(|told| [0, told.folder_id].contains(&node.folder_id));
        HubNode { group_id, ..told.map_or_else(|| node.clone(), |told| hub_node_from_proto(&told)) }
    };
    let wanted = agreed.nodes().map(|(id, node)| (*id, wanted(*id, node), node));
    wanted.filter(|(_, wanted, node)| wanted != *node).map(|(id, wanted, _)| (id, wanted)).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use loop_raft_store::raft_codec::hub_node_to_proto;

    use super::*;

    fn node(addr: &str, folder_id: u64, group_id: u64) -> HubNode {
        let [grpc_addr, http_addr, hub_addr] = [addr; 3].map(String::from);
        HubNode { grpc_addr, http_addr, hub_addr, folder_id, group_id }
    }

    fn group(nodes: [HubNode; 3]) -> Membership {
        let nodes: BTreeMap<u64, HubNode> = (1..).zip(nodes).collect();
        Membership::new(vec![BTreeSet::from([1, 2, 3])], nodes).unwrap()
    }

    #[test]
    fn a_new_group_gets_its_name_a_hub_its_folder_and_its_new_address_and_a_wiped_one_nothing() {
        let told = |hub: u64| match hub {
            1 => Some((11, "a:1")),
            2 => Some((22, "b:2")),
            _ => None,
        };
        let told = |hub| {
            let (folder_id, addr) = told(hub)?;
            Some(hub_node_to_proto(hub, &node(addr, folder_id, 0)))
        };
        let new = group([node("a:1", 0, 0), node("b:1", 0, 0), node("c:1", 0, 0)]);
        let first = due(&new, 11, told);
        assert_eq!(first[&1], node("a:1", 11, 11));
        assert_eq!(first[&2], node("b:2", 22, 11));
        assert_eq!(first[&3], node("c:1", 0, 11), "it has not been there yet");

        let known = group([node("a:1", 11, 11), node("b:1", 22, 11), node("c:1", 33, 11)]);
        assert_eq!(due(&known, 22, told), BTreeMap::from([(2, node("b:2", 22, 11))]), "it has moved");
        let other_folder = group([node("a:1", 11, 11), node("b:1", 21, 11), node("c:1", 33, 11)]);
        assert_eq!(due(&other_folder, 11, told), BTreeMap::new(), "not the one that is known");
    }
}
