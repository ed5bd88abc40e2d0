//! Reads what is left of a log that may be damaged, for `loop-hub doctor` and `loop-hub recover`. A running hub never uses it.

use std::{fs, io, os::unix::fs::FileExt, path::Path, sync::Arc};

use bytes::Bytes;

use super::{
    LogError, LogStoreConfig,
    disk::RealDir,
    engine::entry_crc,
    mark::{self, Acknowledged, Mark},
    open_engine, segment,
};
use crate::{raft_codec::decode_entry, raft_types::Entry};

/// What a disk loses at once.
const BLOCK_BYTES: usize = 4096;
const READ_BYTES: usize = 1 << 20;
/// The protobuf tag of an entry's id, with which every encoded entry begins.
const ENTRY_TAG: u8 = 0x0a;

/// Passes the encoded entries to `visit` in order, as far as the engine has them, and fails if a hub would not start on this log.
///
/// The engines rewrite their files, and sled may panic on damage. So give this a copy, in a process that may abort.
pub fn read_entries(config: &LogStoreConfig, visit: &mut dyn FnMut(&[u8])) -> Result<(), LogError> {
    let disk = Arc::new(RealDir::open(&config.dir).map_err(LogError::io(&config.dir, "open the directory"))?);
    let (engine, recovered) = open_engine(config, disk.clone())?;
    let (reader, mut next) = (engine.reader(), recovered.first);
    while next < recovered.next {
        let records = reader.read(next..recovered.next, READ_BYTES)?;
        let Some(last) = records.last() else { break };
        next = last.index + 1;
        records.iter().for_each(|record| visit(&record.bytes));
    }
    Mark::open(&*disk, Acknowledged { next: recovered.next, vote: recovered.meta.vote }).map(drop)
}

/// The index after the last acknowledged entry; `None`: the mark is missing or damaged.
pub fn acknowledged_end(dir: &Path) -> Option<u64> {
    Some(mark::decode(&fs::read(dir.join(mark::NAME)).ok()?)?.next)
}

/// Searches all files below `dir` for entries with a valid checksum, in no order and perhaps repeatedly. It needs no engine, so it
/// also finds those behind the damage. It misses entries that sled has in several parts.
pub fn scan_entries(dir: &Path, visit: &mut dyn FnMut(Entry)) -> io::Result<()> {
    for item in fs::read_dir(dir)? {
        let item = item?;
        if item.file_type()?.is_dir() {
            scan_entries(&item.path(), visit)?;
            continue;
        }
        let bytes = read_around_bad_blocks(&item.path())?;
        let is_segment = item.file_name().to_str().is_some_and(segment::is_segment_name);
        let entry_at = if is_segment { segment_entry } else { framed_entry };
        (0..bytes.len()).filter_map(|at| entry_at(&bytes[at..])).for_each(&mut *visit);
    }
    Ok(())
}

fn segment_entry(bytes: &[u8]) -> Option<Entry> {
    decode_entry(Bytes::copy_from_slice(segment::entry_payload(bytes)?)).ok()
}

/// An item of one of sled's frames: length, checksum, entry.
fn framed_entry(bytes: &[u8]) -> Option<Entry> {
    let ([0, 0, high, low, crc @ .., ENTRY_TAG], _) = bytes.split_first_chunk::<9>()? else { return None };
    let encoded = bytes.get(8..8 + usize::from(u16::from_be_bytes([*high, *low])))?;
    let entry = decode_entry(Bytes::copy_from_slice(encoded)).ok()?;
    (entry_crc(entry.log_id.index(), encoded) == u32::from_be_bytes(*crc)).then_some(entry)
}

/// The file without the zeros at its end, which a segment has reserved. Blocks that the disk cannot read are zeros.
fn read_around_bad_blocks(path: &Path) -> io::Result<Vec<u8>> {
    let file = fs::File::open(path)?;
    let mut bytes = vec![0; usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?];
    let mut used = 0;
    for (block, at) in bytes.chunks_mut(BLOCK_BYTES).zip((0..).step_by(BLOCK_BYTES)) {
        if file.read_exact_at(block, at as u64).is_ok() && *block != [0; BLOCK_BYTES] {
            // An entry may end with zeros.
            used = at + 2 * BLOCK_BYTES;
        }
    }
    bytes.truncate(used);
    Ok(bytes)
}
