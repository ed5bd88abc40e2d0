//! The PDF files that people send at a support desk: which are accepted, how they are stored, and how they are named.
//!
//! A *document* is stored like a picture, as an upload with two files. These are its halves, so that each is small enough for a peer.
//! Its file name is a parameter of its URL. So the name is part of a message's text, and is encrypted and erased with that.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use sha2::{Digest, Sha256};

/// A document has at most so many bytes.
pub const BYTES_MAX: usize = 10 << 20;
/// Its two files have at most so many bytes together.
pub const STORED_BYTES_MAX: u64 = (BYTES_MAX + 2 * HASH_BYTES) as u64;

const HASH_BYTES: usize = 32;
/// Viewers look for the end marker within so many bytes of the file's end.
const MARGIN_BYTES: usize = 1024;
const STEM_CHARS_MAX: usize = 100;
const ENDING: &str = ".pdf";
/// An underscore would be read as emphasis in a message, so it is encoded too.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-');

/// Why a file is not accepted as a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unaccepted {
    /// Its content is that of another kind of file.
    #[error(
        "This file is not a PDF. You can send PDF files and pictures (JPEG, PNG, GIF or WebP), of up to 10 MiB each."
    )]
    NoPdf,
    /// It lacks its end, as after a download that has broken off.
    #[error("This PDF file is incomplete: save it again, and send that.")]
    Incomplete,
    /// It has more than [`BYTES_MAX`].
    #[error("This file is too large: a PDF file may have up to 10 MiB.")]
    TooLarge,
}

/// Checks a file by its content. It does not look inside, because no hub and no page displays a document.
pub fn check(file: &[u8]) -> Result<(), Unaccepted> {
    let has = |part: &[u8], marker: &[u8]| part.windows(marker.len()).any(|window| window == marker);
    let start = file.strip_prefix(b"\xef\xbb\xbf").unwrap_or(file).trim_ascii_start();
    if !start.starts_with(b"%PDF-") {
        return Err(Unaccepted::NoPdf);
    }
    if file.len() > BYTES_MAX {
        return Err(Unaccepted::TooLarge);
    }
    // Some scanners fill the file up with zeros.
    let length = file.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let end = &file[length.saturating_sub(MARGIN_BYTES)..length];
    if has(end, b"%%EOF") { Ok(()) } else { Err(Unaccepted::Incomplete) }
}

/// Returns the two files in which a document is stored.
///
/// Each begins with the hash of the whole. Otherwise two invoices might share a half, and blocking one would block the other.
pub fn split(document: &[u8]) -> [Vec<u8>; 2] {
    let hash = Sha256::digest(document);
    let halves: [&[u8]; 2] = document.split_at(document.len() / 2).into();
    halves.map(|half| [&hash[..], half].concat())
}

/// Returns the document that was [`split`] into these files.
pub fn join(files: [&[u8]; 2]) -> Vec<u8> {
    files.map(|file| file.get(HASH_BYTES..).unwrap_or_default()).concat()
}

/// Returns a name under which a document can be saved on any system, encoded for a URL or a header. It always ends with `.pdf`.
pub fn encoded_name(given: &str) -> String {
    // Marks that turn the direction of a text could disguise its ending.
    let is_hidden =
        |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let name = given.rsplit(['/', '\\']).next().unwrap_or_default().replace(is_hidden, "");
    let name = name.trim();
    let stem = match name.rsplit_once('.') {
        Some((stem, ending)) if ending.eq_ignore_ascii_case("pdf") => stem,
        _ => name,
    };
    let stem: String = stem.trim_matches('.').chars().take(STEM_CHARS_MAX).collect();
    let stem = if stem.is_empty() { "document" } else { &stem };
    format!("{}{ENDING}", utf8_percent_encode(stem, ENCODED))
}

/// Returns a text in which the URL of each document follows its file name, for readers who get no page.
pub fn with_file_names(text: &str) -> String {
    let with_name = |word: &str| {
        let name = word.split_once(".pdf?name=").filter(|(url, _)| url.contains("/images/im/upl"));
        match name {
            Some((_, name)) => format!("{}: {word}", percent_decode_str(name.trim_end()).decode_utf8_lossy()),
            None => word.to_owned(),
        }
    };
    text.split_inclusive(char::is_whitespace).map(with_name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PDF: &[u8] = b"%PDF-1.7\n1 0 obj\n<<>>\nendobj\n%%EOF\n";

    #[test]
    fn a_file_is_checked_by_its_content() {
        let of_size = |size: usize| [b"%PDF-", &vec![b' '; size - 10][..], b"%%EOF"].concat();
        for (case, file, expected) in [
            ("a plain one", PDF.to_vec(), Ok(())),
            ("from a careless web shop", [b"\xef\xbb\xbf\r\n", PDF].concat(), Ok(())),
            ("from a scanner", [PDF, &[0; 4096]].concat(), Ok(())),
            ("the largest", of_size(BYTES_MAX), Ok(())),
            ("one byte more", of_size(BYTES_MAX + 1), Err(Unaccepted::TooLarge)),
            ("cut off", PDF[..20].to_vec(), Err(Unaccepted::Incomplete)),
            ("a page", [b"<html>", PDF].concat(), Err(Unaccepted::NoPdf)),
            ("empty", Vec::new(), Err(Unaccepted::NoPdf)),
        ] {
            assert_eq!(check(&file), expected, "{case}");
        }
    }

    #[test]
    fn documents_with_an_equal_half_share_no_file() {
        let [first, second] = split(b"same-ONE!!");
        assert_eq!(join([&first, &second]), b"same-ONE!!");
        assert_ne!(first, split(b"same-TWO!!")[0]);
    }

    #[test]
    fn a_plain_text_names_its_documents() {
        let url = "https://chat.example/images/im/upl4-1.pdf?name=M%C3%A4rz%202.pdf";
        assert_eq!(with_file_names(&format!("See\n{url} now")), format!("See\nMärz 2.pdf: {url} now"));
        assert_eq!(with_file_names("a.example/b.pdf?name=c"), "a.example/b.pdf?name=c");
    }

    #[test]
    fn a_name_stays_text_and_ends_with_pdf() {
        for (given, encoded) in [
            ("Rechnung März.PDF", "Rechnung%20M%C3%A4rz.pdf"),
            ("C:\\Users\\ann\\a_b.pdf", "a%5Fb.pdf"),
            ("<b>\"x\".html", "%3Cb%3E%22x%22.html.pdf"),
            ("a\u{202e}fdp.exe\r\n", "afdp.exe.pdf"),
            ("end.", "end.pdf"),
            ("../.pdf", "document.pdf"),
            ("", "document.pdf"),
        ] {
            assert_eq!(encoded_name(given), encoded);
        }
    }
}
