//! Which volunteers may still have, in their files, the old form of rows that the leader has encrypted or anonymized.
//!
//! A replaced row stays in a database's free pages until the next scrub. Volunteers are rarely all connected at once, so the state
//! remembers who has not reported that scrub yet.

use std::collections::BTreeSet;

use loop_proto::ids::PeerId;

/// What is left to do, apart from the forums that still need encryption.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OldPlaintext {
    /// Whether users from before the upgrade may still have imported IP addresses.
    pub has_old_users: bool,
    /// A scrub that begins at this time or later removes all rows that were replaced so far.
    pub rewritten_at_ms: u64,
    /// The volunteers that have not finished such a scrub.
    pub peers: BTreeSet<PeerId>,
}
