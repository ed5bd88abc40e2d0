//! What an operator can say about a dump that the dump does not say itself.

use std::str::FromStr;

use encoding_rs::Encoding;

use crate::zone::Zone;

/// How to read a dump.
#[derive(Clone, Debug, Default)]
pub struct ImportOptions {
    /// The time zone of the dump's dates.
    pub zone: Zone,
    /// The database to read, if the dump has several with AtomJump's tables.
    pub database: Option<String>,
    /// The file's encoding, if it is not UTF-8 and has no byte order mark.
    pub encoding: Option<TextEncoding>,
    /// Whether to repair UTF-8 that was encoded twice, such as `JÃ¼rgen`.
    pub repair_text: bool,
    /// Nobody has named `zone`, so only a checkpoint is taken, whose dates need none.
    pub is_zone_unknown: bool,
    /// A dump about which there are warnings is refused.
    pub refuses_warnings: bool,
}

/// A character encoding, parsed from its name on the web or in MySQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextEncoding(pub(super) &'static Encoding);

/// The name is not that of a supported encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown encoding; examples: windows-1252, latin2, koi8-r, shift_jis, utf-16le")]
pub struct UnknownEncoding;

impl FromStr for TextEncoding {
    type Err = UnknownEncoding;

    fn from_str(name: &str) -> Result<Self, UnknownEncoding> {
        let name = name.to_ascii_lowercase();
        // MySQL's `latin1` is windows-1252, as on the web. These names differ.
        let label = match name.as_str() {
            "utf8mb3" | "utf8mb4" => "utf-8",
            "cp932" => "shift_jis",
            "eucjpms" | "ujis" => "euc-jp",
            "euckr" => "euc-kr",
            "koi8r" => "koi8-r",
            "koi8u" => "koi8-u",
            "latin7" => "iso-8859-13",
            "macroman" => "macintosh",
            "tis620" => "tis-620",
            label => label,
        };
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self).ok_or(UnknownEncoding)
    }
}
