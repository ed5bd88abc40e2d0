//! Measures what a file or a folder takes. A hub uses this too.

use std::{fs, path::Path};

/// Returns the size of all files in and below a folder. It follows no links inside it, and skips what it cannot read.
pub fn bytes_in(folder: &Path) -> u64 {
    entries(folder).map(|entry| bytes_of(&entry)).sum()
}

/// Does the same for one entry of a folder, which may also be a file.
pub fn bytes_of(entry: &fs::DirEntry) -> u64 {
    match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_in(&entry.path()),
        metadata => metadata.map_or(0, |metadata| metadata.len()),
    }
}

/// Returns the entries of a folder that can be read.
pub fn entries(folder: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}
