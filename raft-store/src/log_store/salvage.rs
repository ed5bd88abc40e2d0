//! Reads what is left of a log that may be damaged, for `loop-hub doctor` and `loop-hub recover`. A running hub has only
//! another process use it, on a copy.

use std::{fs, io, os::unix::fs::FileExt, path::Path, sync::Arc};

use bytes::Bytes;

use super::{
    Corruption, LogError, LogStoreConfig,
    disk::RealDir,
    engine::entry_crc,
    mark::{self, Acknowledged, Mark},
    open_engine, segment,
};
use crate::{raft_codec::decode_entry, raft_types::Entry};

/// What a disk loses at once.
const BLOCK_BYTES: usize = 4096;
const READ_BYTES: usize = 1 << 20;
/// A file is searched in steps of this size. No entry is larger, because it has to fit into a message between hubs.
const SCAN_BYTES: usize = 16 << 20;
/// The protobuf tag of an entry's id, with which every encoded entry begins.
const ENTRY_TAG: u8 = 0x0a;

/// Passes the encoded entries to `visit` in order, as far as the engine has them, and fails if a hub would not start on this log.
///
/// The engines rewrite their files, and sled may panic on damage. So give this a copy, in a process that may abort. A copy of
/// a running hub's log must reach the `stamp` that [`super::check`] has given it. For any other log, that is 0.
pub fn read_entries(
    config: &LogStoreConfig,
    stamp: u64,
    visit: &mut dyn FnMut(&[u8]),
) -> Result<(), LogError> {
    let disk = Arc::new(RealDir::open(&config.dir).map_err(LogError::io(&config.dir, "open the directory"))?);
    let (engine, recovered) = open_engine(config, disk.clone())?;
    let (reader, mut next) = (engine.reader(), recovered.first);
    while next < recovered.next {
        let records = reader.read(next..recovered.next, READ_BYTES)?;
        let Some(last) = records.last() else { break };
        next = last.index + 1;
        records.iter().for_each(|record| visit(&record.bytes));
    }
    if recovered.stamp < stamp {
        let what = "its last writes cannot be read".to_owned();
        return Err(Corruption {
            dir: config.dir.clone(),
            index: None,
            place: "end of the log".into(),
            what,
        }
        .into());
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
        let is_segment = item.file_name().to_str().is_some_and(segment::is_segment_name);
        let entry_at = if is_segment { segment_entry } else { framed_entry };
        let file = fs::File::open(item.path())?;
        let length = file.metadata()?.len();
        for start in (0..length).step_by(SCAN_BYTES) {
            // An entry that begins in this step may end in the next one.
            let end = length.min(start + 2 * SCAN_BYTES as u64);
            let bytes = read_around_bad_blocks(&file, start, end)?;
            (0..bytes.len().min(SCAN_BYTES)).filter_map(|at| entry_at(&bytes[at..])).for_each(&mut *visit);
        }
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

/// Reads a part of a file without the zeros at its end, which a segment has reserved. Blocks that the disk cannot read are zeros.
fn read_around_bad_blocks(file: &fs::File, start: u64, end: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(end - start).map_err(io::Error::other)?];
    let mut used = 0;
    for (block, at) in bytes.chunks_mut(BLOCK_BYTES).zip((0..).step_by(BLOCK_BYTES)) {
        if file.read_exact_at(block, start + at as u64).is_ok() && *block != [0; BLOCK_BYTES] {
            // An entry may end with zeros.
            used = at + 2 * BLOCK_BYTES;
        }
    }
    bytes.truncate(used);
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;
    use prost::Message;

    use super::*;

    #[test]
    fn entries_are_found_once_wherever_a_step_of_the_search_ends() {
        let dir = tempfile::tempdir().unwrap();
        let file = fs::File::create(dir.path().join("db")).unwrap();
        for (index, offset) in [(1, 0), (2, SCAN_BYTES - 10), (3, SCAN_BYTES + 100)] {
            let log_id = Some(v1::LogId { term: 1, node_id: 1, index });
            let entry = v1::RaftEntry { log_id, payload: Some(v1::raft_entry::Payload::Command("x".into())) };
            let encoded = entry.encode_to_vec();
            let header = [u32::try_from(encoded.len()).unwrap(), entry_crc(index, &encoded)];
            let item = [header.map(u32::to_be_bytes).concat(), encoded].concat();
            file.write_all_at(&item, offset as u64).unwrap();
        }

        let mut found = Vec::new();
        scan_entries(dir.path(), &mut |entry| found.push(entry.log_id.index())).unwrap();
        assert_eq!(found, [1, 2, 3]);
    }
}
