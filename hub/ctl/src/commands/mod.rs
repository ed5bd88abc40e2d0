//! Carries out the commands. `run` chooses one, which asks the hubs and prints a view of their answer.

mod archive;
mod archive_drill;
mod archive_reclaim;
mod backup;
mod check;
mod config;
mod confine;
mod confirm;
mod device;
mod drain;
mod environment;
mod erase;
mod events;
mod folder;
mod forum;
mod moving;
mod peer_downloads;
mod plan;
mod problems;
mod publish;
mod rotate;
mod run;
mod site;
mod site_settings;
mod subscribers;
mod talk;
mod titles;
mod top;
mod watch;

pub use environment::Environment;
pub use run::run;
