//! Gets a damaged or lost server back, for `loop-hub recover`. `docs/design/archive.md` describes the two methods.
//!
//! - [`repair`] combines what is readable of a standalone server's own files with a backup.
//! - [`replay`] makes a new server from the archive on the peers of a lost one.
//!
//! Both serve no visitor, and change the data folder only in their last step. This crate starts no server: the hub passes in the
//! temporary hub and the rescue port as callbacks. A running hub also uses [`site_notes`], [`rebuild`] and [`losses`] for its anchor,
//! and [`log_check`] for its log.

pub mod advice;
mod checklist;
mod commands;
mod config;
mod entry_file;
mod exchange;
mod files;
pub mod image_notes;
pub mod log_check;
pub mod log_reader;
pub mod losses;
mod outside;
mod plan;
pub mod rebuild;
pub mod repair;
pub mod replay;
mod report;
mod row_form;
pub mod site_notes;
mod stored;

pub use config::RecoveryConfig;
pub use exchange::check_finished;
pub use outside::Outside;
pub use report::names_loss;
