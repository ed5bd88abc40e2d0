//! The duty that deletes old daily backups when the hub needs their room. It goes on while the making of backups pauses.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use loop_hub_consensus::duties::{Duty, Failure, RunsOn, Work};
use loop_proto::problems::Action;
use tokio::task::spawn_blocking;

use super::daily::Shared;

pub(super) const BACKUP_ROOM: Duty = Duty {
    name: "backup-room",
    about: "deletes old daily backups when the disk gets short",
    runs_on: RunsOn::EveryHub,
    every: Duration::from_secs(60),
    patience: Duration::from_secs(3600),
    remedy: Action::BackUp,
};

pub(super) struct RoomWork(pub Arc<Shared>);

impl Work for RoomWork {
    fn pass(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        let shared = self.0.clone();
        Box::pin(async move {
            let give_way = move || shared.folder.give_way(&shared.hub, shared.log.group_id());
            spawn_blocking(give_way).await.map_err(Failure::retry)?.map_err(Failure::retry)
        })
    }
}

#[cfg(test)]
mod tests {
    use loop_backup::room_for_anchor;
    use loop_hub_fleet::placement::space::{Space, Watermark};

    #[test]
    fn the_room_that_backups_leave_keeps_an_anchor_below_its_lowest_watermark() {
        for used in (20..44).map(|bits| 1_u64 << bits) {
            let space = Space::new(used, 0, used + room_for_anchor(used), true);
            assert!(!space.has_reached(Watermark::Fill), "{used}");
        }
    }
}
