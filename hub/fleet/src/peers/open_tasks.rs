//! Finds a peer's unanswered tasks quickly, because the state is locked meanwhile and a peer may hold a million forums.

use std::{collections::BTreeMap, sync::Arc};

use loop_proto::ids::{ForumEpoch, ForumId, PeerId, TaskId};
use loop_raft_store::machine::{Forum, HubState, Record};

/// Whether going through the forums of `peer` is quicker than going through all open tasks.
fn has_fewer_forums(state: &HubState, peer: PeerId) -> bool {
    state.holdings(peer).replicas < state.open_tasks().len()
}

/// The open tasks of `peer`'s forums, maybe among others.
pub(super) fn covering(state: &HubState, peer: PeerId) -> BTreeMap<TaskId, Arc<Record>> {
    let shared = |task: &Arc<Record>| (task.id, task.clone());
    if has_fewer_forums(state, peer) {
        let own = state.forums_of(peer).flat_map(|forum| &forum.open_tasks);
        own.filter_map(|task| state.open_task(*task)).map(shared).collect()
    } else {
        state.open_tasks().map(shared).collect()
    }
}

/// The forums that wait for an answer from `peer`, their primary.
pub(super) fn forums_awaiting(state: &HubState, peer: PeerId) -> BTreeMap<ForumId, ForumEpoch> {
    let awaiting = |forum: &Forum| {
        (forum.primary == peer && !forum.open_tasks.is_empty()).then_some((forum.id, forum.epoch))
    };
    if has_fewer_forums(state, peer) {
        state.forums_of(peer).filter_map(awaiting).collect()
    } else {
        state.open_tasks().filter_map(|task| state.forum(task.forum?)).filter_map(awaiting).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{
        super::feed::tests::{Log, peer},
        *,
    };

    proptest! {
        #[test]
        fn the_awaiting_forums_are_those_that_a_walk_over_all_forums_finds(
            steps in prop::collection::vec(0..6u8, 0..20),
        ) {
            let mut log = Log::new();
            steps.into_iter().for_each(|step| log.step(step));
            for id in [peer(1), peer(2)] {
                let walked: BTreeMap<_, _> = log
                    .state
                    .forums_of(id)
                    .filter(|forum| forum.primary == id && !forum.open_tasks.is_empty())
                    .map(|forum| (forum.id, forum.epoch))
                    .collect();
                prop_assert_eq!(forums_awaiting(&log.state, id), walked);
            }
        }
    }
}
