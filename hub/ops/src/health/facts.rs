//! Gathers the facts about the group and its forums, from which `problems.rs` finds what is not well.

use std::collections::BTreeSet;

use loop_hub_consensus::group::is_off;
use loop_hub_fleet::placement::{balance::PeerLoad, takes_forums};
use loop_proto::{breakage::Bug, ids::PeerId};
use loop_raft_store::machine::{
    HubState, Peer, PeerState, bounds::LOG_BUDGETS_FOR_WORK, receipts::POSTS_PERCENT,
};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use super::{
    census::{Sample, add_some},
    problems::{Ailing, Copies, Disks, Facts, NamedPeer},
    progress::TASK_OVERDUE,
    seen::{Health, Walked},
};

/// Overdue tasks that one report looks at. Forums whose peers are all away may have many.
const OVERDUE_TASKS_MAX: usize = 1024;

impl Health {
    pub(super) fn facts(&self) -> Facts {
        let freshness = self.log.freshness();
        let (leader, voters) = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
            (metrics.current_leader, voters)
        };
        let walked = self.walked();
        // Archive-only peers serve nothing.
        let mut present = self.mesh.presence.everyone();
        self.log.read(|state| present.retain(|(peer, _)| !state.is_archive_only(*peer)));
        let (peers, copies, log_ms, has_room, takes_forums) = self.log.read(|state| {
            let joined = state
                .peers()
                .filter(|peer| peer.state != PeerState::Removed && !state.is_archive_only(peer.id))
                .count();
            let copies = walked.map(|walked| copies(&walked, state));
            let takes_forums = present.iter().any(|(peer, at)| {
                let held = state.holdings(*peer).replicas;
                state.peer(*peer).is_some_and(|peer| takes_forums(peer, &PeerLoad::told(at), held))
            });
            (joined as u64, copies, state.now().0, has_room(state), takes_forums)
        });
        let mut clocks_off = self.mesh.group.clocks(log_ms);
        clocks_off.retain(|(_, ahead_ms)| is_off(*ahead_ms));
        clocks_off.sort_unstable();
        let topology = &self.mesh.group.topology;
        let facts = Facts {
            own: self.mesh.group.own_id(),
            voters: voters.into_iter().map(|id| (id, self.mesh.group.reaches(id))).collect(),
            strangers: self.mesh.group.others.strangers(),
            leader,
            replication: leader.and_then(|leader| topology.replication(leader)),
            links: topology.matrix(self.mesh.group.own_id()),
            quorum: freshness.has_quorum(),
            led_ago: freshness.led_ago(),
            current: freshness.is_current(),
            has_room,
            lacks_receipts: self
                .log
                .read(|state| state.wait_for_receipt_ms(state.now(), 0, POSTS_PERCENT))
                .is_some(),
            disks: self.disks(),
            peers_connected: present.len() as u64,
            takes_forums,
            peers,
            has_only_anchor: self.log.read(has_only_anchor),
            copies,
            stalled: self.stalled(),
            grace: self.fleet.peer_grace,
            clocks_off,
        };
        match Bug::HealthByPing.is_on() {
            true => Facts { replication: None, stalled: Ailing::default(), ..facts },
            false => facts,
        }
    }

    /// The forums with an overdue task, unless their primary is away: then they lack a live copy, or are about to be taken over.
    fn stalled(&self) -> Ailing {
        let due = self.records.lock().older_than(TASK_OVERDUE, Instant::now()).unwrap_or(0);
        let waiting: BTreeSet<_> = self.log.read(|state| {
            let overdue = state.open_tasks().take_while(|task| task.id.get() <= due).take(OVERDUE_TASKS_MAX);
            overdue
                .filter_map(|task| state.forum(task.forum?))
                .map(|forum| (forum.id, forum.primary))
                .collect()
        });
        let mut sample = Sample::default();
        for (forum, primary) in
            waiting.into_iter().filter(|(_, primary)| self.mesh.presence.find(*primary).is_some())
        {
            sample.add(forum);
            add_some(&mut sample.peers, primary);
        }
        self.log.read(|state| ailing(&sample, state))
    }

    fn disks(&self) -> Disks {
        let group = &self.mesh.group;
        let others = group.others.disks().into_iter();
        Disks {
            own: group.disk(),
            kept_free: self.config.min_free_bytes,
            short: others.filter(|(_, disk)| disk.is_short).map(|(hub, _)| hub).collect(),
            shortage: group.shortage(),
        }
    }
}

fn has_only_anchor(state: &HubState) -> bool {
    let mut staying = state.peers().filter(|peer| peer.stays() && !state.is_archive_only(peer.id));
    staying.next().is_some_and(Peer::is_anchor) && staying.next().is_none()
}

/// Whether the machine would take one more request, of whichever forum.
fn has_room(state: &HubState) -> bool {
    let counts = state.counts();
    let bounds = state.bounds();
    let budgets = |one: u64| one.saturating_mul(LOG_BUDGETS_FOR_WORK);
    (counts.open_tasks as u64) < bounds.open_tasks_max
        && counts.open_tasks_bytes < bounds.open_tasks_bytes_max
        && (counts.records as u64) < budgets(bounds.records_max)
        && counts.records_bytes < budgets(bounds.records_bytes_max)
}

fn copies(walked: &Walked, state: &HubState) -> Copies {
    let census = &walked.census;
    Copies {
        forums: census.forums(),
        with_one: census.with(1),
        dead: ailing(&census.dead, state),
        last: ailing(&census.last, state),
        gaps: ailing(&census.gaps, state),
        backlogged: ailing(&census.backlogged, state),
        overdue: Ailing { count: walked.overdue, forums: walked.overdue_first.clone(), ..Ailing::default() },
    }
}

fn ailing(sample: &Sample, state: &HubState) -> Ailing {
    let name = |peer: &Peer| peer.name.clone();
    let named = |peers: &BTreeSet<PeerId>| {
        let named = |id: &PeerId| NamedPeer(*id, state.peer(*id).map(name).unwrap_or_default());
        peers.iter().map(named).collect()
    };
    Ailing {
        count: sample.count,
        forums: sample.forums.clone(),
        peers: named(&sample.peers),
        behind: named(&sample.behind),
    }
}
