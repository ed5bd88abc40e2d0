//! Recognises files that people may take for a dump, so that the refusal names the format and the remedy.

/// How to make a dump that can be read.
pub const DUMP_AGAIN: &str = "make a dump with `mariadb-dump --complete-insert DATABASE`, or export as SQL";
const WIDE_CHARACTERS: &str = "the file is in UTF-16 without a byte order mark, or it is no text: save it as UTF-8, or name its \
                               encoding with --encoding utf-16le or --encoding utf-16be";

/// Why a file that begins with these bytes cannot be read, if it is no text.
pub fn binary_format(head: &[u8]) -> Option<String> {
    const UNPACK: &str = "unpack it first";
    let (format, remedy) = match head {
        [b'7', b'z', 0xbc, 0xaf, ..] => ("a 7-Zip archive", UNPACK),
        [b'R', b'a', b'r', b'!', ..] => ("a RAR archive", UNPACK),
        [0x04, 0x22, 0x4d, 0x18, ..] => ("compressed with lz4", UNPACK),
        [b'L', b'Z', b'I', b'P', ..] => ("compressed with lzip", UNPACK),
        [0x5d, 0, 0, ..] => ("compressed with lzma", UNPACK),
        [0x1f, 0x9d, ..] => ("compressed with `compress`", UNPACK),
        [b'P', b'K', 3, 4, ..] => ("a zip archive inside a pipe or another archive", UNPACK),
        _ if is_tar(head) => ("a tar archive inside a pipe or another archive", UNPACK),
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => ("in UTF-32", "save it as UTF-8"),
        _ if head.starts_with(b"SQLite format 3") => {
            ("an SQLite database", "if it is a peer's, write its forums to files with `loop-peer export`")
        }
        _ if head.starts_with(&[0; 512]) => (
            "blank at its start, as a disk image or an unfinished download is",
            "check its name, or copy it again",
        ),
        _ if head.starts_with(b"XBSTCK") => ("a physical backup of a server", DUMP_AGAIN),
        _ if [&b"Salted__"[..], b"age-encryption.org", b"-----BEGIN "]
            .iter()
            .any(|s| head.starts_with(s)) =>
        {
            ("encrypted", "decrypt it first")
        }
        _ => return None,
    };
    Some(format!("the file is {format}: {remedy}"))
}

/// Why a text that begins with these bytes cannot be read, if it is no SQL of MySQL or MariaDB.
pub fn text_format(head: &[u8]) -> Option<String> {
    if let [0, ..] | [_, 0, ..] = head {
        return Some(WIDE_CHARACTERS.to_owned());
    }
    let head = String::from_utf8_lossy(head);
    let head = head.trim_start();
    let format = if head.starts_with("<?xml") {
        "XML, as --xml writes it"
    } else if head.starts_with("<!") || head.starts_with("<html") {
        "a web page, perhaps the error page of a failed export"
    } else if head.starts_with("{\\rtf") {
        "rich text"
    } else if head.starts_with("[\n{") || head.starts_with("[{") || head.starts_with("{\"") {
        "JSON"
    } else if head.starts_with("\"int_") || head.starts_with("int_") {
        "CSV"
    } else if head.lines().take(3).any(|line| line.starts_with("-- PostgreSQL database dump")) {
        "a dump of PostgreSQL"
    } else {
        return None;
    };
    Some(format!("the file is {format}, and only MySQL's and MariaDB's SQL is read: {DUMP_AGAIN}"))
}

/// Whether these are the first bytes of a tar archive.
pub fn is_tar(head: &[u8]) -> bool {
    matches!(head.get(257..263), Some(b"ustar\0" | b"ustar ")) && head[..257].contains(&0)
}
