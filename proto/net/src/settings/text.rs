//! Decodes small text files in the encodings that editors and shells save them in.

use std::{io, path::Path};

use encoding_rs::UTF_8;

/// Settings are some lines; a longer file is something else.
const BYTES_MAX: u64 = 1 << 20;

/// The text of a file, as [`decode`] reads it.
pub fn read_text(path: &Path) -> io::Result<String> {
    decode(&crate::paths::read(path, BYTES_MAX)?)
}

/// Decodes UTF-8, or UTF-16 that begins with a byte order mark. Code pages cannot be told apart, so they are refused.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    refuse_wide_characters(&text)?;
    if is_malformed {
        let line = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default().split('\n').count();
        return Err(invalid(format!("line {line} is not {}: save the file as UTF-8", encoding.name())));
    }
    if text.starts_with("{\\rtf") {
        return Err(invalid("it is saved as rich text (RTF): save it as plain text".into()));
    }
    Ok(text.into_owned())
}

/// Decodes like [`decode`], but replaces malformed bytes. It suits formats such as PEM, in which only ASCII has a meaning.
pub fn decode_lossy(bytes: &[u8]) -> io::Result<String> {
    let (text, ..) = UTF_8.decode(bytes);
    refuse_wide_characters(&text)?;
    Ok(text.into_owned())
}

/// UTF-32, and UTF-16 without a mark, decode without an error, but they leave zeros beside each ASCII character.
fn refuse_wide_characters(text: &str) -> io::Result<()> {
    if text.chars().take(2).any(|character| character == '\0') {
        let why = "it is saved as UTF-16 without a byte order mark or as UTF-32, or it is no text: save it as UTF-8";
        return Err(invalid(why.into()));
    }
    Ok(())
}

fn invalid(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
