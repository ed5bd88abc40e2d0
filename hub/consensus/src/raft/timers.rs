//! Raft's heartbeat timer and election timer. They replace openraft's, which cannot follow the round trip (`timing.rs`).

use std::time::Duration;

use loop_net::io::Io;
use loop_proto::breakage::Bug;
use openraft::{Instant as _, async_runtime::watch::WatchReceiver};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::{
    HubRaftNode,
    role::watch_role,
    succession::{Contact, Elections, last_contact},
    timing::{RaftTiming, is_quiet},
};

/// Sends heartbeats while this hub leads others, until Raft stops.
pub async fn send_heartbeats(raft: HubRaftNode, timing: RaftTiming) {
    let mut ticks = interval(timing.heartbeat);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut roles = watch_role(&raft);
    loop {
        let leads_others = {
            let role = roles.borrow();
            role.state.is_leader() && role.membership_config.nodes().count() > 1
        };
        // A timer that has nothing to do would still wake an idle hub.
        if !leads_others {
            match roles.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        }
        ticks.tick().await;
        if may_send_heartbeats(&raft).await && raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}

/// Whether this leader may send heartbeats now. One without a majority pauses them, as [`is_quiet`] describes.
///
/// openraft's `quorum_loss_probe_interval` would pause replication too. A hub that comes back with a shorter log cannot be elected, so
/// the group would wait for the end of the pause.
pub(crate) async fn may_send_heartbeats(raft: &HubRaftNode) -> bool {
    let quorum_acked = raft.data_metrics().borrow_watched().last_quorum_acked;
    let silence = match quorum_acked {
        Some(at) => at.elapsed(),
        None => last_contact(raft).await.map_or(Duration::ZERO, |contact| contact.age),
    };
    let lease = Duration::from_millis(raft.config().election_timeout_max);
    let is_only_voter = || raft.voter_ids().eq([*raft.node_id()]);
    !is_quiet(silence, lease) || is_only_voter() || Bug::NoQuorumProbe.is_on()
}

/// Stands for election whenever no leader has been heard for an election timeout, until Raft stops.
pub async fn elect_on_timeout(elections: Elections, io: Io) {
    let Elections { raft, group, timing, .. } = &elections;
    let timeout =
        |has_leader| timing.election_timeout(group.rtt(), has_leader, |bound| io.random_below(bound));
    let started_at = Instant::now();
    let mut roles = watch_role(raft);
    while let Some(contact) = last_contact(raft).await {
        if !elections.may_stand() {
            match roles.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        }
        // A hub that has just started has not had the time to hear its leader. The only voter has nobody to wait for.
        let (waiting_since, uptime) = (Instant::now(), started_at.elapsed());
        let members = raft.server_metrics().borrow_watched().membership_config.clone();
        let starts_alone = contact.age >= uptime && members.membership().voter_ids().eq([group.own_id()]);
        if !starts_alone {
            sleep(timeout(contact.vote.committed).saturating_sub(contact.age.min(uptime))).await;
        }
        let waited = waiting_since.elapsed();
        let is_unchanged = |now: Contact| now.vote == contact.vote && now.age >= waited;
        if !last_contact(raft).await.is_some_and(is_unchanged) || !elections.may_stand() {
            continue;
        }
        if elections.has_majority(contact.vote, 0).await {
            elections.stand(contact.vote).await;
        }
        sleep(timeout(false)).await;
    }
}
