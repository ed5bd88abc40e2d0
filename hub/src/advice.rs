//! Fits the advice in errors about damaged data to the installation. The storage layers know only groups, in which a damaged hub is
//! replaced; a hub that is alone has to recover.

use std::io;

use loop_hub_consensus::membership::OtherHub;
use loop_hub_recovery::advice::{cause, is_alone, remedy};
use loop_net::paths::{self, Need};
use loop_raft_store::{
    log_store::{LogError, REPLACE},
    raft_types::HubRaft,
};
use openraft::errors::Fatal;

use crate::{
    config::{HubConfig, LogEngineKind},
    error::HubError,
};

/// The same error, with advice that works here if it is about damage.
pub fn fit(config: &HubConfig, error: HubError) -> HubError {
    // sled reports some damage as a failure of the disk.
    let has_sled = config.log_engine == LogEngineKind::Sled;
    match error {
        HubError::Data { dir, error } => {
            let inner = error.get_ref();
            let of_log = inner.and_then(|inner| inner.downcast_ref::<LogError>());
            let advice = if matches!(of_log, Some(LogError::OtherEngine { .. })) {
                Some(format!("{} with --log-engine", cause(&error.to_string())))
            } else {
                // A wrong digit makes the folder another hub's.
                let is_other_hub = inner.is_some_and(<dyn std::error::Error + Send + Sync>::is::<OtherHub>);
                let has_sled_failed = has_sled && matches!(of_log, Some(LogError::Io { .. }));
                advised(config, &error.to_string(), is_other_hub || has_sled_failed)
            };
            HubError::Data { dir, error: advice.map_or(error, io::Error::other) }
        }
        error => error,
    }
}

/// Returns the error with which a hub ends after Raft has stopped. Only a failure of Raft's storage can be damage.
pub fn after_stop(config: &HubConfig, fatal: &Fatal<HubRaft>) -> HubError {
    // Raft keeps only the text of its storage's error, and sled reports some damage as a failure of the disk.
    let may_be_damage = config.log_engine == LogEngineKind::Sled && matches!(fatal, Fatal::StorageError(_));
    let text = fatal.to_string();
    HubError::Fatal(advised(config, &text, may_be_damage).unwrap_or(text))
}

/// Returns the text with other advice, or `None` if its own advice holds.
fn advised(config: &HubConfig, text: &str, may_be_damage: bool) -> Option<String> {
    let advises_replacement = text.contains(REPLACE);
    // Permissions can change, and a disk can go away, while the hub runs.
    if (may_be_damage || advises_replacement)
        && config.data_dir.symlink_metadata().is_ok()
        && let Err(obstacle) = paths::HUB.check(&config.data_dir, Need::Write)
    {
        return Some(obstacle.to_string());
    }

    let is_alone = is_alone(&config.consensus());
    let remedy = remedy(is_alone);
    if advises_replacement {
        is_alone.then(|| format!("{}. To repair that, {remedy}", cause(text)))
    } else {
        may_be_damage.then(|| format!("{text}. If that is not the cause, a file is damaged: {remedy}"))
    }
}

#[cfg(test)]
mod tests {
    use openraft::{StorageError, errors::ErrorSource};

    use super::*;
    use crate::config::Options;

    #[test]
    fn only_a_failure_of_the_storage_is_said_to_be_possible_damage() {
        let folder = tempfile::tempdir().unwrap();
        let options = Options {
            standalone: Some(true),
            join_token: Some("a-token-that-is-long-enough".parse().unwrap()),
            data_dir: Some(folder.path().into()),
            ..Options::default()
        };
        let config = HubConfig::try_from(options).unwrap();
        let mentions_damage = |fatal| after_stop(&config, &fatal).to_string().contains("a file is damaged");

        assert!(mentions_damage(StorageError::read_logs(ErrorSource::from_string("sled has failed")).into()));
        assert!(!mentions_damage(Fatal::Panicked));
    }
}
