//! Fits the advice in errors about damaged data to the installation. The storage layers know only groups, in which a damaged hub is
//! replaced; a hub that is alone has to recover.

use std::io;

use loop_hub_recovery::advice::{OTHER_ENGINE, OTHER_HUB, cause, is_alone, remedy};
use loop_net::paths::{self, Need};
use loop_raft_store::log_store::REPLACE;

use crate::{config::HubConfig, error::HubError};

/// The same error, with advice that works here if it is about damage.
pub fn fit(config: &HubConfig, error: HubError) -> HubError {
    let advised = |text: String| {
        // sled reports some damage as a failure of the disk, and a wrong digit makes the folder another hub's.
        let may_be_damage = text.contains("cannot use sled") || text.contains(OTHER_HUB);
        // Permissions can change, and a disk can go away, while the hub runs.
        if (may_be_damage || text.contains(REPLACE))
            && config.data_dir.symlink_metadata().is_ok()
            && let Err(obstacle) = paths::HUB.check(&config.data_dir, Need::Write)
        {
            return Some(obstacle.to_string());
        }

        let is_alone = is_alone(&config.consensus());
        let remedy = remedy(is_alone);
        match text.contains(REPLACE) {
            true if text.contains(OTHER_ENGINE) => Some(format!("{} with --log-engine", cause(&text))),
            true if is_alone => Some(format!("{}. To repair that, {remedy}", cause(&text))),
            false if may_be_damage => {
                Some(format!("{text}. If that is not the cause, a file is damaged: {remedy}"))
            }
            _ => None,
        }
    };
    match error {
        HubError::Data { dir, error } => {
            let error = advised(error.to_string()).map_or(error, io::Error::other);
            HubError::Data { dir, error }
        }
        HubError::Fatal(text) => HubError::Fatal(advised(text.clone()).unwrap_or(text)),
        error => error,
    }
}
