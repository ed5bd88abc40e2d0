//! Keeps the entries of a Raft log in a temporary file, because they may be larger than the hub's memory.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, ErrorKind, Write},
    os::unix::fs::FileExt,
};

use bytes::BytesMut;
use loop_raft_store::{
    raft_codec::{decode_entry, encode_entry},
    raft_types::Entry,
};

const LENGTH_BYTES: u64 = 8;

/// Writes an encoded entry as the file has it, which is after its length.
pub fn write_entry(out: &mut impl Write, encoded: &[u8]) -> io::Result<()> {
    out.write_all(&(encoded.len() as u64).to_be_bytes())?;
    out.write_all(encoded)
}

/// Has at most one entry for each index.
pub struct EntryFile {
    file: File,
    /// Where the next entry goes.
    end: u64,
    /// Where the entry with each index begins.
    offsets: BTreeMap<u64, u64>,
}

impl EntryFile {
    /// Takes the entries that are in `file`. Its writer may have crashed in the middle of one.
    pub fn open(file: File) -> io::Result<Self> {
        let end = file.metadata()?.len();
        let mut entries = Self { file, end, offsets: BTreeMap::new() };
        let mut offset = 0;
        loop {
            match entries.read_at(offset) {
                Ok((entry, next)) => {
                    entries.offsets.insert(entry.log_id.index(), offset);
                    offset = next;
                }
                Err(error) if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) => {
                    return Ok(entries);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Adds an entry. Of two with one index, that of the later term stays: the other was never acknowledged.
    pub fn add(&mut self, entry: &Entry) -> io::Result<()> {
        let index = entry.log_id.index();
        if let Some(offset) = self.offsets.get(&index)
            && self.read_at(*offset)?.0.log_id >= entry.log_id
        {
            return Ok(());
        }

        let mut encoded = BytesMut::new();
        encode_entry(entry, &mut encoded);
        let mut bytes = Vec::new();
        write_entry(&mut bytes, &encoded)?;
        self.file.write_all_at(&bytes, self.end)?;
        self.offsets.insert(index, self.end);
        self.end += bytes.len() as u64;
        Ok(())
    }

    /// Returns the indexes in ascending order.
    pub fn indexes(&self) -> Vec<u64> {
        self.offsets.keys().copied().collect()
    }

    /// Reads the entries from the index `first` on, one at a time.
    pub fn read_from(&self, first: u64) -> impl Iterator<Item = io::Result<Entry>> {
        self.offsets.range(first..).map(|(_, offset)| self.read_at(*offset).map(|(entry, _)| entry))
    }

    /// Returns an entry, and the offset behind it.
    fn read_at(&self, offset: u64) -> io::Result<(Entry, u64)> {
        let mut length = [0; LENGTH_BYTES as usize];
        self.file.read_exact_at(&mut length, offset)?;
        let length = u64::from_be_bytes(length);
        let start = offset + LENGTH_BYTES;
        if length > self.end.saturating_sub(start) {
            return Err(ErrorKind::UnexpectedEof.into());
        }

        let mut encoded = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        self.file.read_exact_at(&mut encoded, start)?;
        let entry =
            decode_entry(encoded.into()).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        Ok((entry, start + length))
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;
    use loop_raft_store::raft_codec::log_id_from_proto;
    use openraft::EntryPayload;

    use super::*;

    fn entry((index, term): (u64, u64)) -> Entry {
        let log_id = log_id_from_proto(&v1::LogId { term, node_id: 1, index });
        Entry { log_id, payload: EntryPayload::Blank }
    }

    #[test]
    fn a_torn_entry_is_left_out_and_the_later_term_wins() {
        let mut written = EntryFile::open(tempfile::tempfile().unwrap()).unwrap();
        for id in [(1, 2), (2, 2), (3, 2), (4, 2)] {
            written.add(&entry(id)).unwrap();
        }
        written.file.set_len(written.end - 1).unwrap();

        let mut entries = EntryFile::open(written.file).unwrap();
        for id in [(5, 3), (2, 1), (3, 3)] {
            entries.add(&entry(id)).unwrap();
        }
        assert_eq!(entries.indexes(), [1, 2, 3, 5]);
        let read: Vec<_> = entries.read_from(2).map(|entry| entry.unwrap().log_id).collect();
        assert_eq!(read, [(2, 2), (3, 3), (5, 3)].map(|id| entry(id).log_id));
    }
}
