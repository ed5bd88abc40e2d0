//! Measures how much of a disk the deletion of some folders would free.

use std::{collections::BTreeMap, fs, os::unix::fs::MetadataExt, path::PathBuf};

/// Adds up the files in these folders. A file that also has a hard link outside them does not count, because it would stay.
pub fn unshared_bytes(mut folders: Vec<PathBuf>) -> u64 {
    let mut links_seen: BTreeMap<u64, u64> = BTreeMap::new();
    let mut bytes = 0;
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let Ok(found) = entry.metadata() else { continue };
            if found.is_dir() {
                folders.push(entry.path());
            } else if found.nlink() == 1 {
                bytes += found.len();
            } else {
                let seen = links_seen.entry(found.ino()).or_default();
                *seen += 1;
                bytes += if *seen == found.nlink() { found.len() } else { 0 };
            }
        }
    }
    bytes
}
