//! Names and descriptions as they come from strangers: bounded when they are read, and plain values from then on.

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;

/// Text of one line: at most `MAX` bytes, nothing that moves a cursor or turns text around.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Line<const MAX: usize>(String);

impl<const MAX: usize> Line<MAX> {
    /// As much of `text` as fits, without what may not be in it.
    pub fn fit(text: &str) -> Self {
        let mut line = String::new();
        for c in text.trim().chars().filter(|c| !is_unsightly(*c)) {
            if line.len() + c.len_utf8() > MAX {
                break;
            }
            line.push(c);
        }
        Self(line)
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<const MAX: usize> TryFrom<String> for Line<MAX> {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if text.len() > MAX {
            return Err(format!("a text of {} bytes; {MAX} are the most", text.len()));
        }
        if text.chars().any(is_unsightly) {
            return Err("a text with control characters".to_owned());
        }
        Ok(Self(text))
    }
}

impl<const MAX: usize> From<Line<MAX>> for String {
    fn from(line: Line<MAX>) -> Self {
        line.0
    }
}

fn is_unsightly(c: char) -> bool {
    c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{2028}' | '\u{2029}')
}

/// A text as searches compare it: in lower case, without accents, and as a keyboard without its letters would have it.
pub fn fold(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    for letter in text.nfkd().flat_map(char::to_lowercase) {
        match letter {
            '\u{300}'..='\u{36f}' => {}
            'ß' => folded.push_str("ss"),
            'æ' => folded.push_str("ae"),
            'œ' => folded.push_str("oe"),
            'ø' => folded.push('o'),
            'ł' => folded.push('l'),
            'đ' => folded.push('d'),
            'ı' => folded.push('i'),
            'ς' => folded.push('σ'),
            _ => folded.push(letter),
        }
    }
    folded
}

/// Bytes as lower-case hexadecimal digits.
pub fn to_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

/// Exactly `N` bytes from lower-case hexadecimal digits.
pub fn from_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()
}

/// Makes a type of 32 bytes that name something; written as 64 hexadecimal digits. Needs `serde` where it is used.
#[macro_export]
macro_rules! name_of_32_bytes {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(pub [u8; 32]);

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&$crate::core::to_hex(&self.0))
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&$crate::core::to_hex(&self.0[..4]))
            }
        }

        impl std::str::FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                $crate::core::from_hex(text).map(Self).ok_or_else(|| "not 64 hexadecimal digits".to_owned())
            }
        }

        impl TryFrom<String> for $name {
            type Error = String;

            fn try_from(text: String) -> Result<Self, String> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.to_string()
            }
        }
    };
}

name_of_32_bytes!(
    /// A device: the public key with which it signs.
    DeviceId
);
name_of_32_bytes!(
    /// A paper: the SHA-256 of its bytes.
    PaperHash
);

/// What everybody may know of a device's owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Card {
    /// What the owner is called.
    pub name: Line<100>,
    /// Fields the owner works in.
    pub topics: Line<300>,
    /// `ip:port` at which the device listens, if others may reach it.
    pub address: Option<Line<64>>,
}

/// A paper as it is listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paper {
    /// What it is, byte for byte.
    pub hash: PaperHash,
    /// Bytes.
    pub size: u64,
    /// What the file is called.
    pub file_name: Line<200>,
    /// Its title.
    pub title: Line<300>,
    /// Who wrote it.
    pub author: Line<300>,
    /// What it is about.
    pub keywords: Line<300>,
    /// Its abstract. The papers in the oldest folders have none.
    #[serde(rename = "abstract", default)]
    pub summary: Line<1000>,
}

impl Paper {
    /// Whether each word of `query` is somewhere in it or in `holders`, however it is written.
    pub fn matches(&self, query: &str, holders: &str) -> bool {
        let (title, author, summary) = (self.title.as_str(), self.author.as_str(), self.summary.as_str());
        let texts = [title, author, self.keywords.as_str(), self.file_name.as_str(), summary, holders];
        let text = fold(&texts.join(" "));
        fold(query).split_whitespace().all(|word| text.contains(word))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_refused_when_too_long_or_unsightly_and_cut_when_it_is_ours() {
        assert!(Line::<4>::try_from("abcde".to_owned()).is_err());
        assert!(Line::<40>::try_from("a\u{202e}b".to_owned()).is_err());
        assert!(Line::<40>::try_from("a\nb".to_owned()).is_err());
        assert_eq!(Line::<4>::fit(" a\nbéd ").as_str(), "abé");
    }

    #[test]
    fn a_search_ignores_case_and_accents() {
        let same = [
            ("Köll", "Koll"),
            ("Ko\u{308}ll", "KÖLL"),
            ("Łukasz Øst", "lukasz ost"),
            ("Gauß", "gauss"),
            ("ΟΔΟΣ", "οδός"),
        ];
        for (written, typed) in same {
            assert_eq!(fold(written), fold(typed));
        }
        assert_ne!(fold("が"), fold("か"));
    }

    #[test]
    fn names_are_read_as_they_are_written_and_in_no_other_way() {
        let id = DeviceId([0xa7; 32]);
        assert_eq!(id.to_string().parse(), Ok(id));
        for wrong in ["", "a7", &id.to_string().to_uppercase(), &"é".repeat(32), &"+1".repeat(32)] {
            assert!(wrong.parse::<DeviceId>().is_err(), "{wrong}");
        }
    }
}
