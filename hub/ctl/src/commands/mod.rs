//! Carries out the commands. `run` chooses one, which asks the hubs and prints a view of their answer.

mod archive;
mod archive_drill;
mod archive_reclaim;
mod backup;
mod confine;
mod confirm;
mod device;
mod drain;
mod environment;
mod erase;
mod events;
mod exit_codes;
mod folder;
mod forum;
mod peer_downloads;
mod plan;
mod problems;
mod publish;
mod run;
mod site;
mod talk;
mod titles;
mod top;
mod watch;

pub use environment::Environment;
pub use run::run;
