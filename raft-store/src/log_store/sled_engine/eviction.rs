//! Makes sled evict the pages that the log has passed.
//!
//! sled's cache has 256 shards, and a shard evicts only at every 64th access. A scan accesses each page once, so sled would keep up to
//! 16,384 pages, or 500 MB, whatever its cache size is. Extra look-ups bring that down to one page for each shard, or 8 MB.

use sled::Tree;

/// A page has at least eight values, so one with full frames gets more than 64 look-ups.
const BYTES_PER_LOOK_UP: usize = 384;

/// Accesses the page of a value that was just written or read, the more often the larger the value is.
pub(super) fn hasten(tree: &Tree, key: &[u8], value_bytes: usize) {
    for _ in 0..value_bytes / BYTES_PER_LOOK_UP {
        // If sled has failed, the next read, write or sync reports that.
        let _ = tree.contains_key(key);
    }
}
