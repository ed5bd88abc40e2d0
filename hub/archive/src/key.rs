//! The recovery key, and how it is written on paper.
//!
//! It is the private key by which peers know their hubs, so it lets them find a new machine, and it opens the archive.

use std::{fmt, io, path::Path, str::FromStr, sync::LazyLock};

use data_encoding::{Encoding, Specification};
use loop_net::{
    join_code::{JoinCode, plain},
    paths,
    secret::Secret,
    settings,
    tls::Authority,
    typography::fold,
};
use sha2::{Digest, Sha256};

const KEY_BYTES: usize = 32;
const CHECKSUM_BYTES: usize = 3;
const CHARACTERS: usize = (KEY_BYTES + CHECKSUM_BYTES) * 8 / 5;
const GROUP: usize = 4;
/// A note or a mail with the key is shorter. Each character of the file costs one hash.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// Crockford's base 32, which reads the letters that look like 0, 1 and V as these.
static BASE32: LazyLock<Encoding> = LazyLock::new(|| {
    let mut base32 = Specification::new();
    base32.symbols.push_str("0123456789ABCDEFGHJKMNPQRSTVWXYZ");
    (base32.translate.from, base32.translate.to) = ("OILU".into(), "011V".into());
    base32.encoding().expect("these are 32 different symbols")
});

/// The key. It prints only through [`Self::expose`].
#[derive(Clone, PartialEq, Eq)]
pub struct RecoveryKey(pub(crate) [u8; KEY_BYTES]);

/// Why there is no key. None of these quotes the text.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The file cannot be read.
    #[error(transparent)]
    File(#[from] io::Error),
    /// Characters are missing, or there are others.
    #[error(
        "there is no valid recovery key in it: that has {CHARACTERS} letters and digits, and this has {0}"
    )]
    Length(usize),
    /// The checksum is wrong.
    #[error("the recovery key is mistyped: its checksum does not match")]
    Mistyped,
    /// There are several.
    #[error("there are several recovery keys in it: give only one")]
    Ambiguous,
    /// It is an invitation.
    #[error("this is a join code, and not the recovery key that `hubctl archive on` has printed")]
    JoinCode,
}

impl RecoveryKey {
    /// That of the group with this secret. Takes some 20 ms.
    pub fn of_group(secret: &Secret) -> Self {
        Self(Authority::seed(secret))
    }

    /// Finds it in a file. The name `-` stands for standard input.
    pub fn read(file: &Path) -> Result<Self, KeyError> {
        let bytes = paths::read(if file == "-" { Path::new("/dev/stdin") } else { file }, FILE_BYTES_MAX)?;
        match settings::decode(&bytes) {
            Ok(text) => text.parse(),
            // The key's own characters are the same in every code page and in rich text, and the checksum vouches for them.
            Err(error) => match String::from_utf8_lossy(&bytes).parse::<Self>() {
                Err(KeyError::Length(_)) => Err(error.into()),
                read => read,
            },
        }
    }

    /// What signs the hubs' certificates.
    pub fn authority(&self) -> Authority {
        Authority::of_seed(&self.0)
    }

    /// Its public name, which is the key in the group's join codes.
    pub fn id(&self) -> String {
        self.authority().key().to_string()
    }

    /// The text for the operator to keep.
    pub fn expose(&self) -> String {
        let text = BASE32.encode(&[&self.0, &Sha256::digest(self.0)[..CHECKSUM_BYTES]].concat());
        (0..CHARACTERS).step_by(GROUP).map(|at| &text[at..at + GROUP]).collect::<Vec<_>>().join("-")
    }

    fn decode(characters: &[u8]) -> Option<Self> {
        let bytes = BASE32.decode(characters).ok()?;
        let (key, checksum) = bytes.split_first_chunk()?;
        Sha256::digest(key).starts_with(checksum).then_some(Self(*key))
    }
}

/// The checksum finds the key among other words, so all that `hubctl archive on` has printed will do.
impl FromStr for RecoveryKey {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let plain = plain(text);
        // A `%` before the key looks like the start of an escape, so the text is also searched as it is.
        let mut readings = vec![characters(&plain), characters(&fold(text))];
        readings.dedup();
        let mut found =
            readings.iter().flat_map(|reading| reading.windows(CHARACTERS)).filter_map(Self::decode);
        match found.next() {
            Some(key) if found.all(|other| other == key) => Ok(key),
            Some(_) => Err(KeyError::Ambiguous),
            None if matches!(JoinCode::read(text), Ok(Some(_))) => Err(KeyError::JoinCode),
            None => Err(mistake(&plain)),
        }
    }
}

/// Returns the letters and digits of a text, in upper case.
fn characters(text: &str) -> Vec<u8> {
    text.to_ascii_uppercase().bytes().filter(u8::is_ascii_alphanumeric).collect()
}

/// Says what is wrong with the part of the text that looks most like a key, so that the words around it are not counted.
fn mistake(text: &str) -> KeyError {
    let is_grouped =
        |word: &&str| word.split('-').filter(|group| characters(group).len() == GROUP).count() > 1;
    let grouped: String = text.split_whitespace().filter(is_grouped).collect();
    if !grouped.is_empty() && characters(text).len() != CHARACTERS {
        return mistake_of_length(characters(&grouped).len());
    }
    let line = text.split(['\n', ':']).find(|line| characters(line).len() == CHARACTERS);
    mistake_of_length(characters(line.unwrap_or(text)).len())
}

fn mistake_of_length(length: usize) -> KeyError {
    if length == CHARACTERS { KeyError::Mistyped } else { KeyError::Length(length) }
}

impl fmt::Debug for RecoveryKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> RecoveryKey {
        RecoveryKey(std::array::from_fn(|at| at as u8))
    }

    #[test]
    fn a_key_is_read_as_people_copy_it() {
        let text = key().expose();
        assert!(text.starts_with("000G-40R4-0M30-") && text.len() == 69, "{text}");
        for typed in [
            text.to_lowercase(),
            text.replace('-', ""),
            text.replace('-', " \r\n"),
            text.replace('-', "\u{2013}"),
            text.replace('0', "o").replace('1', "l"),
            text.replace('4', "４"),
            text.replace('-', "&nbsp;"),
            text.replace('-', "%20"),
            format!("Safe to 100%\n{text}"),
            format!("\u{feff}Recovery key of 2026: “{text}”\nKeep it safe.\n"),
            format!("{{\"recovery_key\": \"{text}\"}}\n{text}"),
        ] {
            assert_eq!(typed.parse::<RecoveryKey>().unwrap(), key(), "{typed}");
        }
    }

    #[test]
    fn a_file_gives_its_key_or_the_real_cause() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |label: &[u8], text: &str| {
            std::fs::write(&file, [label, text.as_bytes()].concat()).unwrap();
            RecoveryKey::read(file.path()).map_err(|error| error.to_string())
        };
        let text = key().expose();
        assert_eq!(read(b"Schl\xfcssel: ", &text), Ok(key()));
        for (wrong, why) in [
            (text.replacen('G', "H", 1), "mistyped"),
            (text[5..].to_owned(), "this has 52"),
            (JoinCode::new([7; 9], key().authority().key()).to_string(), "join code"),
            ("a".repeat(1_000_000), "too large"),
        ] {
            let said = read(b"The key for hub/\n", &wrong).unwrap_err();
            assert!(said.contains(why), "{said}");
        }
    }

    #[test]
    fn each_mistake_is_named() {
        let text = key().expose().replace('-', "");
        for at in 0..CHARACTERS {
            let mut typed = text.clone();
            typed.replace_range(at..=at, if &text[at..=at] == "7" { "8" } else { "7" });
            assert!(matches!(typed.parse::<RecoveryKey>(), Err(KeyError::Mistyped)), "{at}");
        }
        assert!(matches!(text[4..].parse::<RecoveryKey>(), Err(KeyError::Length(52))));
        let both = format!("{text}\n{}", RecoveryKey([7; 32]).expose());
        assert!(matches!(both.parse::<RecoveryKey>(), Err(KeyError::Ambiguous)));
    }
}
