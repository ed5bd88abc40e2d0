//! Finds rows in the pages of a database and its write-ahead log without SQLite, which cannot read past a damaged page that leads to
//! them. The layout is that of <https://www.sqlite.org/fileformat2.html>.
//!
//! Free pages and old frames hold rows that were changed or deleted since, so callers must check what they get.

use std::{collections::BTreeMap, fs::File, os::unix::fs::FileExt, path::Path};

use rusqlite::types::Value;

use super::aside::beside;

/// SQLite's default, which peers never change. The header that has it may be the damaged part.
const PAGE_BYTES: usize = 4096;
const WAL_HEADER_BYTES: u64 = 32;
const FRAME_HEADER_BYTES: u64 = 24;
/// The first byte of a leaf page of a table with row ids.
const TABLE_LEAF: u8 = 13;
/// The most and the least of a row that is in its leaf page; the rest is in overflow pages.
const LOCAL_MAX: usize = PAGE_BYTES - 35;
const LOCAL_MIN: usize = (PAGE_BYTES - 12) * 32 / 255 - 23;
/// More than any row has.
const ROW_BYTES_MAX: usize = 1 << 20;

type Page = [u8; PAGE_BYTES];

/// The files of one database. Either may be missing.
pub struct Pages {
    database: Option<File>,
    wal: Option<File>,
    /// Where the log has each page, in the order of the file.
    frames: BTreeMap<u32, Vec<u64>>,
}

impl Pages {
    pub fn open(database: &Path) -> Self {
        let wal = File::open(beside(database, "-wal")).ok();
        let mut frames: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
        for at in (WAL_HEADER_BYTES..length(wal.as_ref())).step_by(FRAME_HEADER_BYTES as usize + PAGE_BYTES) {
            if let Some(number) = read(wal.as_ref(), at) {
                frames.entry(u32::from_be_bytes(number)).or_default().push(at + FRAME_HEADER_BYTES);
            }
        }
        Self { database: File::open(database).ok(), wal, frames }
    }

    /// The values of each row that can be read, with its id in place of the first. Those of the log come first, because they are newer.
    pub fn rows(&self) -> impl Iterator<Item = Vec<Value>> {
        let logged = self.frames.values().flatten().rev().map(|at| read(self.wal.as_ref(), *at));
        let stored = (0..length(self.database.as_ref()))
            .step_by(PAGE_BYTES)
            .map(|at| read(self.database.as_ref(), at));
        logged.chain(stored).flatten().filter(|page: &Page| page[0] == TABLE_LEAF).flat_map(|page| {
            let number = |bytes: &[u8]| usize::from(u16::from_be_bytes([bytes[0], bytes[1]]));
            let cells = page[8..].as_chunks::<2>().0.iter().take(number(&page[3..]));
            cells.filter_map(|at| self.row(page.get(number(at)..)?)).collect::<Vec<_>>()
        })
    }

    fn row(&self, mut cell: &[u8]) -> Option<Vec<Value>> {
        let size = usize::try_from(varint(&mut cell)?).ok().filter(|size| *size <= ROW_BYTES_MAX)?;
        let id = varint(&mut cell)?.cast_signed();
        let local = match size {
            0..=LOCAL_MAX => size,
            _ => Some(LOCAL_MIN + (size - LOCAL_MIN) % (PAGE_BYTES - 4))
                .filter(|local| *local <= LOCAL_MAX)
                .unwrap_or(LOCAL_MIN),
        };
        let (payload, rest) = cell.split_at_checked(local)?;
        let (mut payload, mut next) = (payload.to_vec(), rest.first_chunk().copied());
        while payload.len() < size {
            let page = self.newest(u32::from_be_bytes(next?))?;
            payload.extend(page[4..].iter().take(size - payload.len()));
            next = page.first_chunk().copied();
        }
        let mut values = values(&payload)?;
        *values.first_mut()? = Value::Integer(id);
        Some(values)
    }

    fn newest(&self, number: u32) -> Option<Page> {
        match self.frames.get(&number).and_then(|frames| frames.last()) {
            Some(at) => read(self.wal.as_ref(), *at),
            None => read(self.database.as_ref(), u64::from(number.checked_sub(1)?) * PAGE_BYTES as u64),
        }
    }
}

fn length(file: Option<&File>) -> u64 {
    file.and_then(|file| file.metadata().ok()).map_or(0, |meta| meta.len())
}

fn read<const N: usize>(file: Option<&File>, at: u64) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    file?.read_exact_at(&mut bytes, at).ok().map(|()| bytes)
}

/// The values of a record: a header with their types, and then their bytes.
fn values(record: &[u8]) -> Option<Vec<Value>> {
    let header_bytes = usize::try_from(varint(&mut &*record)?).ok()?;
    let (mut header, mut body) = record.split_at_checked(header_bytes)?;
    varint(&mut header)?;
    let mut values = Vec::new();
    while !header.is_empty() {
        let kind = usize::try_from(varint(&mut header)?).ok()?;
        let size = [0, 1, 2, 3, 4, 6, 8, 8, 0, 0].get(kind).copied().unwrap_or(kind.saturating_sub(12) / 2);
        let bytes = body.split_off(..size)?;
        values.push(match kind {
            0 => Value::Null,
            1..=6 => Value::Integer(
                bytes[1..]
                    .iter()
                    .fold(i64::from(bytes[0].cast_signed()), |all, byte| all << 8 | i64::from(*byte)),
            ),
            7 => Value::Real(f64::from_be_bytes(bytes.try_into().ok()?)),
            8 | 9 => Value::Integer((kind == 9).into()),
            13.. if kind % 2 == 1 => Value::Text(String::from_utf8(bytes.to_vec()).ok()?),
            // No table of rows has a blob.
            _ => return None,
        });
    }
    Some(values)
}

/// Takes SQLite's kind of variable-length integer from the front.
fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for _ in 0..8 {
        let byte = *bytes.split_off_first()?;
        value = value << 7 | u64::from(byte & 0x7f);
        if byte < 0x80 {
            return Some(value);
        }
    }
    Some(value << 8 | u64::from(*bytes.split_off_first()?))
}
