//! Raft's heartbeat timer and election timer. They replace openraft's, which cannot follow the round trip (`timing.rs`).

use loop_net::io::Io;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::{
    HubRaftNode,
    succession::{Contact, Elections},
    timing::RaftTiming,
};

/// Sends heartbeats while this hub leads others, until Raft stops.
pub async fn send_heartbeats(raft: HubRaftNode, timing: RaftTiming) {
    let mut ticks = interval(timing.heartbeat);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut roles = raft.server_metrics();
    loop {
        let leads_others = {
            let role = roles.borrow_watched();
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
        if raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}

/// Stands for election whenever no leader has been heard for an election timeout, until Raft stops.
pub async fn elect_on_timeout(elections: Elections, io: Io) {
    let Elections { raft, group, timing, .. } = &elections;
    let timeout =
        |has_leader| timing.election_timeout(group.rtt(), has_leader, |bound| io.random_below(bound));
    let (started_at, mut roles) = (Instant::now(), raft.server_metrics());
    while let Some(contact) = elections.last_contact().await {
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
        if !elections.last_contact().await.is_some_and(is_unchanged) || !elections.may_stand() {
            continue;
        }
        if elections.has_majority(contact.vote, 0).await {
            elections.stand(contact.vote).await;
        }
        sleep(timeout(false)).await;
    }
}
