//! The operator's view of a running group: `hubctl`.
//!
//! Owns the questions, the tables and JSON they come back as, and the exit codes. Asks any hub: none has to lead.
//! Whatever it changes, the hubs decide. Sends a forum's name to read and write in it, else only its hash; never shows one, nor a token.

mod amount;
mod archive;
mod archive_args;
mod archive_drill;
mod archive_reclaim;
mod args;
mod backup;
mod backup_files;
mod backup_folder;
mod backup_reader;
pub mod backups;
mod check;
mod compat;
mod confine;
mod confine_args;
mod confirm;
mod device;
mod device_args;
mod drain;
mod environment;
mod erase;
mod erase_args;
mod events;
mod folder;
mod forum;
mod ids;
mod import;
mod invite;
mod names;
mod peer_downloads;
mod plan;
mod progress;
mod publish;
mod restore;
mod restore_bounds;
mod restore_drill;
mod restore_files;
mod restore_later;
mod restore_sender;
mod run;
mod site;
mod site_args;
mod subcommands;
mod table;
mod talk;
mod titles;
mod top;
mod view;
mod watch;

pub use args::{Args, Command, Release};
pub use environment::Environment;
pub use ids::ForumRef;
pub use import::import;
pub use names::PeerRef;
pub use run::run;
pub use subcommands::{ForumCommand, HubCommand, PeerCommand, StaticCommand};
pub use table::Width;
pub use view::ImportedView;
