//! Raft's heartbeat timer and election timer. They replace openraft's, which cannot follow the round trip (`timing.rs`).

use loop_net::io::Io;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::{HubRaftNode, succession::Elections, timing::RaftTiming};

/// Sends heartbeats while this hub leads, until Raft stops.
pub async fn send_heartbeats(raft: HubRaftNode, timing: RaftTiming) {
    let mut ticks = interval(timing.heartbeat);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        if raft.is_leader() && raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}

/// Stands for election whenever no leader has been heard for an election timeout, until Raft stops.
pub async fn elect_on_timeout(elections: Elections, io: Io) {
    let Elections { raft, group, timing, .. } = &elections;
    // A hub that has just started has not had the time to hear its leader.
    let started_at = Instant::now();
    loop {
        let timeout = timing.election_timeout(group.rtt(), |bound| io.random_below(bound));
        let waiting_since = Instant::now();
        let Some(contact) = elections.last_contact().await else { return };
        if !elections.may_stand() {
            sleep(timing.heartbeat).await;
            continue;
        }
        let lease = if contact.vote.committed { timing.lease(group.rtt()) } else { Default::default() };
        let remaining = (lease + timeout).saturating_sub(contact.age.min(waiting_since - started_at));
        let is_alone = raft
            .server_metrics()
            .borrow_watched()
            .membership_config
            .membership()
            .voter_ids()
            .eq([group.own_id()]);
        // The only voter has nobody to wait for, unless it has just stood and its vote is still being written.
        let is_first_try = contact.age >= waiting_since - started_at;
        if !(remaining.is_zero() || is_alone && is_first_try) {
            sleep(remaining).await;
            // The timeout is not drawn again while it runs: the longest draw would win.
            let slept = waiting_since.elapsed();
            match elections.last_contact().await {
                Some(now) if now.vote == contact.vote && now.age >= slept && elections.may_stand() => {}
                Some(_) => continue,
                None => return,
            }
        }
        if elections.has_majority(contact.vote, 0).await {
            elections.stand(contact.vote).await;
            sleep(timing.heartbeat).await;
        } else {
            sleep(timeout).await;
        }
    }
}
