//! Watches how much is free of the disk that the data folder is on. Short of it, a hub takes no new messages, which is `group`'s matter,
//! and leaves the lead to one that has room.

use std::time::Duration;

use loop_net::disk;
use tokio::time::Instant;

use super::entry::{Membership, transfer_leadership};
use crate::{
    environment::Environment,
    group::{Disk, Standing},
};

/// How often.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// When a hub that still leads after it has tried to hand over tries again: each time holds up who writes.
const HAND_OVER_AGAIN: Duration = Duration::from_secs(60);

impl Membership {
    /// Looks as long as this hub runs, unless there is nothing to be seen.
    pub async fn watch_disk(self, env: Environment) {
        let mut hand_over_from = Instant::now();
        while let Some(seen) = env.free_bytes(&self.config.data_dir).await {
            match seen {
                Ok(free) => self.saw_free(free),
                Err(error) => tracing::debug!(%error, "nobody knows how much of the disk is free"),
            }
            let group = &self.group;
            if group.disk().is_short
                && Instant::now() >= hand_over_from
                && transfer_leadership(&self.raft, group, Standing::HasRoom).await
            {
                hand_over_from = Instant::now() + HAND_OVER_AGAIN;
            }
            self.log.next_tick(LOOK_EVERY).await;
        }
    }

    /// Takes note of so many free bytes. Says so when they have become too few, and when they are enough again.
    fn saw_free(&self, free: u64) {
        let (group, config) = (&self.group, &self.config);
        let was_short = group.disk().is_short;
        let is_short =
            disk::is_short(&config.data_dir, free, config.min_free_bytes, was_short, "new messages");
        group.saw_disk(Disk { free: Some(free), is_short });
    }
}
