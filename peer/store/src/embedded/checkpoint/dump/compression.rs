//! Decompresses a file while it is read. The format is recognised by the first bytes, not by the file's name.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use flate2::bufread::MultiGzDecoder;
use lzma_rust2::XzReader;
use oxiarc_bzip2::BzDecoder;
use ruzstd::decoding::{
    BlockDecodingStrategy, FrameDecoder,
    errors::{FrameDecoderError, ReadFrameHeaderError},
};

/// Bytes that are enough to recognise any format.
const HEAD_BYTES: u64 = 4096;
/// `xz -9` needs 65 MiB. A damaged header may ask for 4 GiB.
const XZ_MEMORY_KIB_MAX: u32 = 256 << 10;

/// A stream whose first bytes can be looked at before it is read.
pub struct Peeked(io::Chain<Cursor<Vec<u8>>, Box<dyn Read>>);

impl Peeked {
    /// Reads the first bytes. It never seeks, so `source` may be a pipe.
    pub fn new(mut source: impl Read + 'static) -> io::Result<Self> {
        let mut head = Vec::new();
        source.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
        Ok(Self(Cursor::new(head).chain(Box::new(source) as Box<dyn Read>)))
    }

    /// The first bytes.
    pub fn head(&self) -> &[u8] {
        self.0.get_ref().0.get_ref()
    }

    /// Drops so many of the first bytes. Nothing may have been read yet.
    pub fn skip(&mut self, bytes: usize) {
        self.0.get_mut().0.get_mut().drain(..bytes);
    }
}

impl Read for Peeked {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

/// An error in a file's content, as opposed to one of the disk. The importer reports it as a refusal.
pub fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}

/// The content of `source`, which may be compressed with gzip, bzip2, xz or zstd.
pub fn decompress(source: impl Read + 'static) -> io::Result<Peeked> {
    // Web servers sometimes compress the download of a compressed export once more.
    decompress_once(decompress_once(Peeked::new(source)?)?)
}

fn decompress_once(source: Peeked) -> io::Result<Peeked> {
    let (format, decoder): (_, Box<dyn Read>) = match source.head() {
        [0x1f, 0x8b, ..] => ("gzip", Box::new(MultiGzDecoder::new(BufReader::new(source)))),
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => {
            ("xz", Box::new(XzReader::new_mem_limit(BufReader::new(source), true, XZ_MEMORY_KIB_MAX)))
        }
        [b'B', b'Z', b'h', b'1'..=b'9', ..] => {
            let decoder =
                BzDecoder::new(BufReader::new(source)).map_err(|error| invalid(error.to_string()))?;
            ("bzip2", Box::new(Bzip2 { decoder, block: Cursor::default() }))
        }
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => {
            let source = BufReader::new(source);
            ("zstd", Box::new(Zstd { source, frame: FrameDecoder::new(), is_in_frame: false }))
        }
        _ => return Ok(source),
    };
    Peeked::new(Decompressor { format, decoder })
}

/// Adds the cause and the remedy to a decoder's errors.
struct Decompressor {
    format: &'static str,
    decoder: Box<dyn Read>,
}

impl Read for Decompressor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.decoder.read(buffer).map_err(|error| match error.raw_os_error() {
            Some(_) => error,
            None => invalid(format!(
                "the file is compressed with {}, and is damaged or cut off ({error}): copy it again",
                self.format
            )),
        })
    }
}

struct Bzip2 {
    decoder: BzDecoder<BufReader<Peeked>>,
    block: Cursor<Vec<u8>>,
}

impl Read for Bzip2 {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.block.fill_buf()?.is_empty() {
            match self.decoder.read_block().map_err(|error| invalid(error.to_string()))? {
                Some(block) => self.block = Cursor::new(block),
                None => return Ok(0),
            }
        }
        self.block.read(buffer)
    }
}

/// Reads all frames and verifies their checksums. The library's own reader does neither.
struct Zstd {
    source: BufReader<Peeked>,
    frame: FrameDecoder,
    is_in_frame: bool,
}

impl Zstd {
    fn begin_frame(&mut self) -> io::Result<()> {
        match self.frame.reset(&mut self.source) {
            Ok(()) => self.is_in_frame = true,
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length, ..
            })) => {
                io::copy(&mut self.source.by_ref().take(length.into()), &mut io::sink())?;
            }
            Err(error) => return Err(io::Error::other(error)),
        }
        Ok(())
    }
}

impl Read for Zstd {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if !self.is_in_frame {
                if self.source.fill_buf()?.is_empty() {
                    return Ok(0);
                }
                self.begin_frame()?;
            } else if self.frame.can_collect() > 0 {
                return self.frame.read(buffer);
            } else if self.frame.is_finished() {
                let stored = self.frame.get_checksum_from_data();
                if stored.is_some() && stored != self.frame.get_calculated_checksum() {
                    return Err(invalid("wrong checksum"));
                }
                self.is_in_frame = false;
            } else {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                self.frame.decode_blocks(&mut self.source, one).map_err(io::Error::other)?;
            }
        }
    }
}
