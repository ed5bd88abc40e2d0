//! How much hubs may agree on of what peers have to take from them. A peer that took less would part from each hub that tells it, and
//! come back to be told the same.

use std::{ops::RangeInclusive, time::Duration};

/// How far heartbeats of hubs and peers may be apart, milliseconds.
pub const PEER_HEARTBEAT_MS: RangeInclusive<u32> = 20..=60_000;

/// How long one message between a hub and a peer may take, while bytes of it come: a megabyte at twenty kilobytes a second. Whoever lets
/// bytes trickle is given up after that.
pub const MESSAGE_WITHIN: Duration = Duration::from_secs(60);

/// Forums.
pub const FORUMS_MAX: usize = 16_000_000;
/// Writes that no peer has executed yet, of all forums together.
pub const OPEN_TASKS_MAX: usize = 1_000_000;
/// The same in bytes.
pub const OPEN_TASKS_BYTES_MAX: usize = 256 << 20;

/// Bytes of a copy in one message, on its way from peer to peer.
pub const CHUNK_BYTES_MAX: usize = 256 << 10;

/// A busy anchor waits until it has about so many records, and writes them in one transaction. Its cursor on disk lags by as many.
pub const ANCHOR_LAG_RECORDS: u64 = 4096;
