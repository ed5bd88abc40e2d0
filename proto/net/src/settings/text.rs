//! Decodes small text files in the encodings that editors and shells save them in.

use std::{io, path::Path};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

/// Settings are some lines; a longer file is something else.
const BYTES_MAX: u64 = 1 << 20;

/// The text of a file, as [`decode`] reads it.
pub fn read_text(path: &Path) -> io::Result<String> {
    decode(&crate::paths::read(path, BYTES_MAX)?)
}

/// UTF-8 or UTF-16, with or without a byte order mark. Code pages cannot be told apart, so they are refused.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (encoding, mark) = match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            return Err(invalid("it is saved as UTF-32: save it as UTF-8".into()));
        }
        [1..=0x7f, 0, _, 0, ..] => (UTF_16LE, 0),
        [0, 1..=0x7f, 0, ..] => (UTF_16BE, 0),
        _ => Encoding::for_bom(bytes).unwrap_or((UTF_8, 0)),
    };
    let (text, is_malformed) = encoding.decode_without_bom_handling(&bytes[mark..]);
    if is_malformed {
        let line = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default().split('\n').count();
        return Err(invalid(format!("line {line} is not {}: save the file as UTF-8", encoding.name())));
    }
    if text.starts_with("{\\rtf") {
        return Err(invalid("it is saved as rich text (RTF): save it as plain text".into()));
    }
    Ok(text.into_owned())
}

fn invalid(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
