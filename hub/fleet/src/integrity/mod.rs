//! Checks copies of forums against the hubs' fingerprints, and repairs them from any source that has the right rows.
//!
//! Backups, new replicas, repairs of gaps and operators' checks all use this. It never decides when a copy is checked.

mod checker;
mod decryption;
mod difference;
mod lost_changes;

pub use checker::{CheckError, Checker, CopyReport};
pub use decryption::{RowDecryptor, RowForm};
pub use difference::count_wrong;
