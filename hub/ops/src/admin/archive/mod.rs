//! Answers operators about the archive, and about the newer data that peers have after a recovery.

mod newer_data;
mod requests;

use futures::future::BoxFuture;
use loop_proto::v1;
use loop_raft_store::log_store::Sink;

use super::context::AdminContext;
pub use newer_data::watch_newer_data;
pub(super) use requests::{manage, recovery_key};

/// Runs the archive's writer for as long as the hub runs. It does nothing while another hub leads. `settings` has this hub's options.
pub fn run_archive(cx: AdminContext, work: Sink, settings: v1::ArchiveSettings) -> BoxFuture<'static, ()> {
    crate::archive::run(cx.archive(), work, settings)
}
