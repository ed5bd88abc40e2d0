//! Runs a hub's background duties.
//!
//! A *duty* is work that a hub repeats for as long as it runs, such as finishing erasures or sending mail. Each repetition is a *pass*.
//! The runner records how each pass ends, so a duty that fails or hangs shows in the status without any code of its own.
//! Elections, heartbeats and the placement of copies are no duties, because status measures their effect.

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::sleep;

pub use crate::group::duties::{Duties, Duty, Failure, RunsOn};
use crate::log::AgreedLog;
use loop_raft_store::raft_node::HubRaftNode;

/// The code of a duty, and what it remembers between passes.
pub trait Work: Send {
    /// Does what is due now.
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>>;

    /// Returns the time until the next pass, if it differs from the duty's usual one.
    fn pause(&self) -> Option<Duration> {
        None
    }
}

/// Runs a duty until the future is dropped. The leader's duties get new `Work` for each term, and drop it with the lead.
pub async fn run<'a>(
    duty: &'static Duty,
    log: &AgreedLog,
    raft: &HubRaftNode,
    new_work: &(dyn Fn() -> Box<dyn Work + 'a> + Sync),
) {
    let duties = log.duties();
    let requested = duties.register(duty);
    let is_active = || duty.runs_on == RunsOn::EveryHub || raft.is_leader();
    let mut work = is_active().then(new_work);
    loop {
        let pause = work.as_ref().and_then(|work| work.pause());
        duties.wait(duty, pause.unwrap_or(duty.every), work.is_some());
        tokio::select! {
            biased;
            () = pause.map_or_else(|| log.next_tick(duty.every), sleep) => {}
            () = requested.notified() => {}
        }

        if !is_active() {
            work = None;
            continue;
        }
        let waiting = duties.begin_pass(duty);
        let outcome = work.get_or_insert_with(new_work).pass().await;
        duties.end_pass(duty, outcome, waiting);
    }
}
