//! `loop-hub doctor`: what keeps a hub from working, looked at in the order in which it needs it, with what to do.
//!
//! Changes nothing, here or at other hubs, and may be run beside the hub. Never opens the log: `hub/recovery/` checks that.

mod config;
mod here;
mod others;

use std::path::Path;

use loop_hub_consensus::environment::Environment;
use loop_net::doctor::Report;

pub use config::DoctorConfig;
pub use here::{lifetime_left, time_left};
pub use others::cluster_options;

/// Looks at this machine, and at the way to each of the other hubs. `file`: where the settings are from, if that is a file.
pub async fn examine(config: &DoctorConfig, env: &Environment, file: Option<&Path>) -> Report {
    let mut report = Report::default();
    let (lines, whose) = here::look(config, env, file).await;
    for line in lines {
        report.add(None, line);
    }
    for (hub, line) in others::look(&config.consensus, config.ops_listen, &env.io, whose).await {
        report.add(Some(hub), line);
    }
    report
}
