//! `loop-hub recover`: gives the crate in `hub/recovery/` its settings, and the two servers that it needs.

mod guards;
mod request;
mod rescue_port;
mod temporary_hub;

use std::path::Path;

use anyhow::{Context, Result};
use futures::FutureExt;
use loop_archive::RecoveryKey;
use loop_hub_consensus::membership::check_format;
use loop_hub_recovery::{names_loss, repair, replay};

use crate::config::HubConfig;
pub use guards::{Lock, check_finished, check_has_log};
pub use loop_hub_recovery::{
    Outside,
    advice::{RECOVER, noted_hubs},
    log_reader,
};
pub use request::{Recovered, Request};

/// Recovers the server. `program` is this program.
pub fn recover(config: &HubConfig, request: &Request, program: &Path, _lock: &Lock) -> Result<Recovered> {
    check_format(&config.data_dir)?;
    let report = match &request.key_file {
        Some(key_file) => replay_archive(config, request, key_file, &Outside::system())?,
        None => repair_folder(config, request, program)?,
    };
    Ok(Recovered { has_losses: names_loss(&report), report })
}

/// Recovers the server from its archive, and returns the report. Simulations call this with their own `outside`.
pub fn replay_archive(
    config: &HubConfig,
    request: &Request,
    key_file: &Path,
    outside: &Outside,
) -> Result<String> {
    let key = RecoveryKey::read(key_file).with_context(|| format!("--key-file {}", key_file.display()))?;
    let Request { yes, wait_s, history, peers, accept_loss, .. } = request.clone();
    let request = replay::Request { key, yes, wait_s, history, peers, accept_loss };
    replay::run(&config.recovery(), &request, outside, &|routes, connections| {
        rescue_port::open(config, &request.key, &outside.io, routes, connections).boxed_local()
    })
}

fn repair_folder(config: &HubConfig, request: &Request, program: &Path) -> Result<String> {
    let Request { backup, peers, accept_loss, open, .. } = request.clone();
    let request = repair::Request { backup, peers, accept_loss, open };
    repair::run(&config.recovery(), &request, program, &|dir, backup| {
        temporary_hub::restore(config, dir, backup)
    })
}
