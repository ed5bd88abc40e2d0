//! Where a peer keeps its copy of the archive, and how lists of pieces travel.

use bytes::Bytes;

use crate::content::{ContentHash, HASH_BYTES};

/// The copy's folder, inside the peer's data folder.
pub const FOLDER: &str = "archive";
/// The file in it that leads to all pieces.
pub const HEAD_FILE: &str = "head";
/// The folder in it that has each piece under its hash.
pub const PIECES_FOLDER: &str = "content";
/// Most hashes in one call or answer.
pub const PAGE_HASHES: usize = 2048;

/// Reads hashes that stand one behind the other.
pub fn hashes(list: &[u8]) -> impl Iterator<Item = ContentHash> + Send {
    list.as_chunks::<HASH_BYTES>().0.iter().copied().map(ContentHash)
}

/// Writes them.
pub fn hash_list(hashes: &[ContentHash]) -> Bytes {
    hashes.iter().flat_map(|hash| hash.0).collect()
}
