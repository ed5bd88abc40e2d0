//! The file in which an AtomJump server moves here, or a backup comes back: pieces, each an encoded [`v1::ImportPart`], one behind the
//! other.
//!
//! `loop-peer` writes it and `hubctl` hands it to the hubs, who alone know what a piece means.

use std::io::{self, ErrorKind, Read, Write};

use bytes::Bytes;
use prost::Message;

use crate::v1::{self, import_part::Kind};

/// Most bytes of rows in one piece, with what they may grow by where their numbers get more digits.
pub const ROWS_BYTES_MAX: usize = 48 << 10;

/// The one in a backup that says who has an account, whose forums are, and what their passwords are compared with.
pub const PEOPLE: &str = "people.loop";
/// Stands for the hash of a forum's password that is lost. No password fits it, so only the owner gets in.
pub const LOST_PASSWORD: &str = "lost";
/// The header by which a hub says that it checks every message of the copy that it sends for a backup.
pub const VERIFIED_HEADER: &str = "loop-verified";

/// The header by which a client says that it decrypts a forum's copy itself.
pub const DECRYPTS_HEADER: &str = "loop-decrypts";
/// A client that knows the server's former keys gives that header this value. Release 0.4.0 says `true`, and knows one key.
pub const WITH_FORMER_KEYS: &str = "with-former-keys";

/// With this header, a client asks the hub to correct a copy's subscribers and private texts instead of breaking the copy off.
pub const CORRECT_HEADER: &str = "loop-correct";

/// The size of the longest piece. It holds the largest encrypted row.
const PART_BYTES_MAX: usize = 96 << 10;
const DAMAGED: &str = "it is damaged: write it anew";
/// First bytes of every such file.
const BEGIN: &[u8; 14] = b"loop-import 1\n";

/// Writes the pieces.
pub struct ImportWriter<W>(W);

impl<W: Write> ImportWriter<W> {
    /// Begins the file.
    pub fn new(mut out: W) -> io::Result<Self> {
        out.write_all(BEGIN)?;
        Ok(Self(out))
    }

    /// Writes the next piece. How many bytes it takes.
    pub fn part(&mut self, part: &v1::ImportPart) -> io::Result<u64> {
        let part = part.encode_to_vec();
        let length = u32::try_from(part.len()).ok().filter(|_| part.len() <= PART_BYTES_MAX);
        let length = length.ok_or_else(|| io::Error::other("a piece of more than 96 KiB"))?;
        self.0.write_all(&length.to_be_bytes())?;
        self.0.write_all(&part)?;
        Ok(u64::from(length) + 4)
    }

    /// Ends the file, and gives back where it was written to.
    pub fn end(mut self) -> io::Result<W> {
        self.0.write_all(&[0; 4])?;
        self.0.flush()?;
        Ok(self.0)
    }
}

/// Reads the pieces.
pub struct ImportReader<R>(R);

impl<R: Read> ImportReader<R> {
    /// At the file's start.
    pub fn new(mut input: R) -> io::Result<Self> {
        let mut begin = Vec::new();
        input.by_ref().take(BEGIN.len() as u64).read_to_end(&mut begin)?;
        if begin != BEGIN && begin.starts_with(b"loop-import ") && begin.len() == BEGIN.len() {
            return Err(invalid("it was written by a newer release: read it with that release"));
        }
        if begin != BEGIN {
            return Err(invalid("it is no file that `loop-peer export --for-hubs` has written"));
        }
        Ok(Self(input))
    }

    /// The next piece; `None`: that was all, and nothing is missing.
    pub fn next_part(&mut self) -> io::Result<Option<Bytes>> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length).map_err(cut_off)?;
        let length = u32::from_be_bytes(length) as usize;
        if length == 0 {
            return Ok(None);
        }
        if length > PART_BYTES_MAX {
            return Err(invalid(DAMAGED));
        }
        let mut part = vec![0; length];
        self.0.read_exact(&mut part).map_err(cut_off)?;
        Ok(Some(part.into()))
    }

    /// The same, with what it means.
    pub fn next_kind(&mut self) -> io::Result<Option<Kind>> {
        let Some(part) = self.next_part()? else { return Ok(None) };
        let kind = v1::ImportPart::decode(part).ok().and_then(|part| part.kind);
        kind.map(Some).ok_or_else(|| invalid(DAMAGED))
    }
}

fn cut_off(error: io::Error) -> io::Error {
    match error.kind() {
        ErrorKind::UnexpectedEof => invalid("it is cut off: write it anew"),
        _ => error,
    }
}

fn invalid(what: &'static str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(user_first: u32) -> v1::ImportPart {
        let head = v1::ImportHead { user_first, ..Default::default() };
        v1::ImportPart { kind: Some(v1::import_part::Kind::Head(head)) }
    }

    fn read(mut file: &[u8]) -> io::Result<Vec<Bytes>> {
        let mut reader = ImportReader::new(&mut file)?;
        std::iter::from_fn(|| reader.next_part().transpose()).collect()
    }

    #[test]
    fn pieces_come_back_and_a_file_that_is_cut_off_or_another_one_is_noticed() {
        let mut writer = ImportWriter::new(Vec::new()).unwrap();
        let written = writer.part(&part(414)).unwrap() + writer.part(&part(1 << 30)).unwrap();
        let file = writer.end().unwrap();
        assert_eq!(file.len() as u64, BEGIN.len() as u64 + written + 4);
        let parts = read(&file).unwrap();
        assert_eq!(parts, [part(414).encode_to_vec(), part(1 << 30).encode_to_vec()]);
        for length in 0..file.len() {
            assert_eq!(read(&file[..length]).unwrap_err().kind(), ErrorKind::InvalidData, "{length}");
        }
        let mut reader = ImportReader::new(&file[..]).unwrap();
        assert_eq!(reader.next_kind().unwrap(), part(414).kind);
        let too_long = [&BEGIN[..], &[0xff; 8]].concat();
        assert!(read(&too_long).unwrap_err().to_string().contains("damaged"));
    }

    #[test]
    fn a_piece_that_no_reader_takes_is_not_written() {
        let account = v1::ImportAccount { email: "x".repeat(PART_BYTES_MAX), ..Default::default() };
        let part = v1::ImportPart { kind: Some(v1::import_part::Kind::Account(account)) };
        assert!(ImportWriter::new(Vec::new()).unwrap().part(&part).is_err());
    }
}
