//! Cuts a stream of bytes into pieces, and joins them again.
//!
//! The cuts depend on the content (FastCDC), so a change to a large blob changes only the pieces around it.

use std::io::{self, BufRead, Cursor, Read, Write};

use fastcdc::v2020::{FastCDC, Normalization};
use loop_proto::{
    archive::{hash_list, hashes},
    content::ContentHash,
    v1,
};
use prost::Message;

use crate::{
    cipher::{Cipher, Piece},
    error::Error,
    store::Folder,
};

const CHUNK_MIN: usize = 16 << 10;
const CHUNK_AVERAGE: usize = 64 << 10;
/// A piece travels in one message, and holds up the peer's other messages for so long.
const CHUNK_MAX: usize = 128 << 10;

/// Writes one blob.
pub struct BlobWriter<'a> {
    cipher: &'a Cipher,
    emit: &'a mut dyn FnMut(Piece) -> io::Result<()>,
    buffer: Vec<u8>,
    pieces: Vec<ContentHash>,
    size: u64,
}

impl<'a> BlobWriter<'a> {
    /// Passes each piece to `emit`.
    pub fn new(cipher: &'a Cipher, emit: &'a mut dyn FnMut(Piece) -> io::Result<()>) -> Self {
        Self { cipher, emit, buffer: Vec::new(), pieces: Vec::new(), size: 0 }
    }

    /// Appends a row of a forum or of the directory.
    pub fn write_row(&mut self, row: v1::fact::Kind) -> io::Result<()> {
        write_frame(self, &v1::Fact { kind: Some(row) }.encode_to_vec())
    }

    /// Emits the last pieces.
    pub fn finish(mut self) -> io::Result<v1::Blob> {
        while !self.buffer.is_empty() {
            self.cut()?;
        }
        Ok(v1::Blob { pieces: hash_list(&self.pieces), size: self.size })
    }

    fn cut(&mut self) -> io::Result<()> {
        let (level, seed) = (Normalization::Level1, self.cipher.chunk_seed);
        let chunker =
            FastCDC::with_level_and_seed(&self.buffer, CHUNK_MIN, CHUNK_AVERAGE, CHUNK_MAX, level, seed);
        let (_, length) = chunker.cut(0, self.buffer.len());
        let piece = self.cipher.seal_piece(&self.buffer[..length]);
        self.buffer.drain(..length);
        self.size += length as u64;
        self.pieces.push(piece.hash);
        (self.emit)(piece)
    }
}

impl Write for BlobWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == CHUNK_MAX {
            self.cut()?;
        }
        self.buffer.write(&bytes[..bytes.len().min(CHUNK_MAX - self.buffer.len())])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads one blob, a piece at a time.
pub(crate) struct BlobReader<'a> {
    cipher: &'a Cipher,
    folder: &'a Folder,
    pieces: std::vec::IntoIter<ContentHash>,
    chunk: Cursor<Vec<u8>>,
}

impl<'a> BlobReader<'a> {
    pub fn new(cipher: &'a Cipher, folder: &'a Folder, blob: Option<&v1::Blob>) -> Self {
        Self { cipher, folder, pieces: pieces_of(blob).into_iter(), chunk: Cursor::default() }
    }
}

impl Read for BlobReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.chunk.fill_buf()?.is_empty()
            && let Some(hash) = self.pieces.next()
        {
            let chunk = self.folder.read(hash).and_then(|piece| self.cipher.open_piece(&piece));
            self.chunk = Cursor::new(chunk.map_err(io::Error::other)?);
        }
        self.chunk.read(buffer)
    }
}

/// An absent blob is an empty one.
pub(crate) fn pieces_of(blob: Option<&v1::Blob>) -> Vec<ContentHash> {
    blob.map(|blob| hashes(&blob.pieces).collect()).unwrap_or_default()
}

/// Writes bytes behind their length.
pub(crate) fn write_frame(out: &mut impl Write, frame: &[u8]) -> io::Result<()> {
    out.write_all(&u32::try_from(frame.len()).map_err(io::Error::other)?.to_be_bytes())?;
    out.write_all(frame)
}

/// Reads the next of those as a message; `None`: there are no more.
pub(crate) fn read_frame<M: Message + Default>(input: &mut impl BufRead) -> Result<Option<M>, Error> {
    if input.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    input.read_exact(&mut frame)?;
    M::decode(&frame[..]).map(Some).map_err(Error::content)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{cipher::hash_of, key::RecoveryKey};

    #[test]
    fn an_insertion_changes_few_pieces_and_both_versions_read_back() {
        let (cipher, dir) = (Cipher::new(&RecoveryKey([1; 32])), tempfile::tempdir().unwrap());
        let folder = Folder::create(dir.path()).unwrap();
        let before: Vec<u8> = (0..60_000_u32).flat_map(|number| hash_of(&number.to_be_bytes()).0).collect();
        let after = [&before[..500_000], b"a new message", &before[500_000..]].concat();

        let [before, after] = [(before, 1000), (after, 300_000)].map(|(text, portion)| {
            let mut emit = |piece| folder.write(&piece);
            let mut writer = BlobWriter::new(&cipher, &mut emit);
            text.chunks(portion).for_each(|part| writer.write_all(part).unwrap());
            let (blob, mut read) = (writer.finish().unwrap(), Vec::new());
            BlobReader::new(&cipher, &folder, Some(&blob)).read_to_end(&mut read).unwrap();
            assert!(read == text && blob.size == text.len() as u64);
            pieces_of(Some(&blob))
        });
        let new = after.iter().filter(|piece| !before.contains(piece)).count();
        assert!(before.len() > 15 && (1..=3).contains(&new), "{new} of {}", after.len());
    }
}
