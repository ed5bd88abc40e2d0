//! What somebody left for the machine before it was started: a file of a few lines, or a join string alone. Owns the form;
//! never knows where it was found.

use loop_net::{join_code::JoinCode, settings::decode, typography::fold};

use super::join::{Join, NotAJoin, unquoted};

/// The first line of what cloud-init reads, which is about a whole machine.
const CLOUD_CONFIG: &str = "#cloud-config";
/// What begins a block there that is ours alone.
const OWN_BLOCK: &str = "loop-peer:";

/// The most lines over which a join code continues.
const WRAPPED_LINES_MAX: usize = 8;

/// A file is some lines; more than this is not one, bytes.
pub const BYTES_MAX: usize = 64 * 1024;

/// Settings of the peer that can be left beside the join string, by their names in its own configuration file.
pub const KEYS: [&str; 11] = [
    "name",
    "owner",
    "network",
    "max-disk",
    "min-free",
    "max-memory",
    "max-bandwidth",
    "quiet-hours",
    "max-forums",
    "max-forum-size",
    "max-traffic",
];

/// A join string and what else was said.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seed {
    /// Where to join.
    pub join: Join,
    /// Key and value, in order.
    pub settings: Vec<(&'static str, String)>,
}

impl From<Join> for Seed {
    fn from(join: Join) -> Self {
        Self { join, settings: Vec::new() }
    }
}

/// What is wrong with what was left.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotASeed {
    /// Nothing but remarks.
    #[error("there is no join string in it")]
    Nothing,
    /// No text, or far too much.
    #[error("it is not a text of a few lines in UTF-8, or in UTF-16 with a byte order mark")]
    NoText,
    /// A key that says nothing here.
    #[error("line {line}: `{key}` is no setting; there are join, {}", KEYS.join(", "))]
    UnknownKey {
        /// Which line, from 1.
        line: usize,
        /// What it says.
        key: String,
    },
    /// The same twice.
    #[error("line {line}: `{key}` stands there twice")]
    Twice {
        /// The second line, from 1.
        line: usize,
        /// What it says.
        key: String,
    },
    /// The join string.
    #[error("line {line}: {wrong}")]
    Join {
        /// Which line, from 1.
        line: usize,
        /// What is wrong.
        wrong: NotAJoin,
    },
}

/// Reads lines of `key = value` or `key: value`, or a join string on a line of its own. `#` begins a remark, so that the first
/// line of cloud-init's user data is one. There, lines that are not for this machine are passed over. `None`: there is nothing else.
pub fn parse(bytes: &[u8]) -> Result<Option<Seed>, NotASeed> {
    if bytes.len() > BYTES_MAX {
        return Err(NotASeed::NoText);
    }
    let text = decode(bytes).map_err(|_| NotASeed::NoText)?.replace("\r\n", "\n").replace('\r', "\n");
    let is_shared = text.lines().next().is_some_and(|first| first.trim_end() == CLOUD_CONFIG);
    let mut is_in_own_block = false;
    let mut join: Option<Join> = None;
    let mut settings: Vec<(&'static str, String)> = Vec::new();
    let mut lines = text.lines().enumerate();
    while let Some((at, line)) = lines.next() {
        if is_shared && !is_ours(line, &mut is_in_own_block) {
            continue;
        }
        let (at, line) = (at + 1, line.trim().trim_matches('\0'));
        if line.is_empty() || line.starts_with('#') || line == "---" {
            continue;
        }
        let (key, value) = key_and_value(line).unwrap_or_else(|| ("join".to_owned(), line));
        let twice = |key: &str| NotASeed::Twice { line: at, key: key.to_owned() };
        // A line from a mail has a label of its own, such as `Link:`.
        let is_labelled = !KEYS.contains(&key.as_str()) && matches!(JoinCode::read(value), Ok(Some(_)));
        if key == "join" || is_labelled {
            let (value, more) = unwrapped(value, lines.clone().map(|(_, line)| line));
            lines.by_ref().take(more).for_each(drop);
            let read = value.parse().map_err(|wrong| NotASeed::Join { line: at, wrong })?;
            if join.replace(read).is_some() {
                return Err(twice("join"));
            }
            continue;
        }
        let Some(known) = KEYS.into_iter().find(|known| *known == key) else {
            return Err(NotASeed::UnknownKey { line: at, key: key.chars().take(40).collect() });
        };
        if settings.iter().any(|(said, _)| *said == known) {
            return Err(twice(known));
        }
        settings.push((known, unquoted(value).to_owned()));
    }
    match join {
        Some(join) => Ok(Some(Seed { join, settings })),
        None if settings.is_empty() || is_shared => Ok(None),
        None => Err(NotASeed::Nothing),
    }
}

/// A join code that a mail program has wrapped, and how many of the following lines belong to it.
fn unwrapped<'a>(first: &str, following: impl Iterator<Item = &'a str>) -> (String, usize) {
    let is_whole = |text: &str| matches!(JoinCode::read(text), Ok(Some(_)));
    let mut text = first.to_owned();
    let mut following = following.take(WRAPPED_LINES_MAX).enumerate();
    while !is_whole(&text) {
        let Some((at, line)) = following.next().filter(|(_, line)| key_and_value(line).is_none()) else {
            break;
        };
        text = format!("{text}\n{line}");
        if is_whole(&text) {
            return (text, at + 1);
        }
    }
    (first.to_owned(), 0)
}

/// Whether a line of cloud-init's is for this machine: one below `loop-peer:`, or one of our keys at the left margin with its value.
fn is_ours(line: &str, is_in_own_block: &mut bool) -> bool {
    if line.starts_with([' ', '\t']) || line.is_empty() || line.starts_with('#') {
        return *is_in_own_block;
    }
    *is_in_own_block = line.trim_end() == OWN_BLOCK;
    key_and_value(line)
        .is_some_and(|(key, value)| !value.is_empty() && (key == "join" || KEYS.contains(&key.as_str())))
}

/// `name = attic`, `name: attic`; `hub:9080/t` is neither, for want of a blank after the colon.
fn key_and_value(line: &str) -> Option<(String, &str)> {
    let end = line.find(['=', ':'])?;
    let (key, rest) = line.split_at(end);
    let key = fold(key).trim().to_ascii_lowercase().replace('_', "-");
    let is_key = key.starts_with(|c: char| c.is_ascii_alphabetic())
        && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let value = &rest[1..];
    let is_pair = rest.starts_with('=') || value.is_empty() || value.starts_with([' ', '\t']);
    (is_key && is_pair).then(|| (key, value.trim()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str) -> Result<Option<Seed>, NotASeed> {
        parse(text.as_bytes())
    }

    fn join() -> Join {
        "a:1/to=ken".parse().unwrap()
    }

    #[test]
    fn a_join_string_alone_is_enough() {
        for text in ["a:1/to=ken", "\u{feff}a:1/to=ken\r\n", "# remark\n\n a:1/to=ken \n", "a:1/to=ken\0"] {
            assert_eq!(read(text), Ok(Some(join().into())), "{text:?}");
        }
    }

    #[test]
    fn a_file_in_utf_16_with_a_wrapped_code_and_curly_quotes_is_read() {
        let code = JoinCode::new([7; 9], loop_net::tls::GroupKey::of(b"a public key")).to_string();
        assert_eq!(read(&format!("Link: https://a.example/join/#a:1/{code}")), read(&format!("a:1/{code}")));
        let text = format!(
            "\u{feff}join = <http://a.example/{}\r\n> {}>\r\nname = “attic”\r\n",
            &code[..8],
            &code[8..]
        );
        let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let join = format!("a.example:9080/{code}").parse().unwrap();
        assert_eq!(parse(&bytes), Ok(Some(Seed { join, settings: vec![("name", "attic".to_owned())] })));
    }

    #[test]
    fn settings_stand_beside_it_in_either_style() {
        let settings = vec![("name", "my attic".to_owned()), ("max-disk", "10G".to_owned())];
        let seed = Some(Seed { join: join(), settings });
        let toml = "join = \"a:1/to=ken\"\r\nname = \"my attic\"\r\nmax-disk = 10G\r\n";
        let yaml = "#cloud-config\n---\njoin: a:1/to=ken\nName: 'my attic'\nmax_disk: 10G\n";
        assert_eq!(read(toml), Ok(seed.clone()));
        assert_eq!(read(yaml), Ok(seed));
    }

    #[test]
    fn user_data_of_a_whole_machine_may_have_a_block_for_the_peer() {
        let shared = "#cloud-config\nhostname: x\nusers:\n  - name: debian\n    join: no\nnetwork:\n  version: 2\n- odd\n";
        assert_eq!(read(shared), Ok(None), "as Proxmox writes it");
        let settings = vec![("name", "attic".to_owned())];
        let seed = Some(Seed { join: join(), settings });
        assert_eq!(
            read(&format!("{shared}loop-peer:\n  join: a:1/to=ken\n\n# mine\n  name: attic\n")),
            Ok(seed.clone())
        );
        assert_eq!(read(&format!("{shared}join: a:1/to=ken\nname: attic\npassword: x\n")), Ok(seed));
        let typo = read(&format!("{shared}loop-peer:\n  jion: a:1/t\n")).unwrap_err().to_string();
        assert!(typo.contains("line 10: `jion` is no setting"), "{typo}");
    }

    #[test]
    fn the_file_as_it_is_on_the_image_says_nothing_and_its_examples_are_right() {
        let file = include_str!("../../boot/loop-peer.txt");
        assert_eq!(read(file), Ok(None));
        let examples: String = file
            .lines()
            .filter(|line| line.contains('='))
            .map(|line| line.replacen('#', "", 1) + "\n")
            .collect();
        let seed = read(&examples).unwrap().unwrap();
        let example = "hub.example:9080/token.tls.0123456789abcdef0123456789abcdef";
        assert_eq!(seed.join, example.parse().unwrap());
        assert_eq!(seed.settings.len(), 6);
    }

    #[test]
    fn mistakes_are_named_with_their_line() {
        let wrong = |text: &str| read(text).unwrap_err().to_string();
        assert!(wrong("\njoin = hub:0/t").starts_with("line 2: `hub:0` is not a hub's address"));
        assert!(wrong("a:1/t\nnmae = x").starts_with("line 2: `nmae` is no setting; there are join, name"));
        assert_eq!(wrong("name = x\nname = y\na:1/t"), "line 2: `name` stands there twice");
        assert_eq!(wrong("a:1/t\nb:1/t"), "line 2: `join` stands there twice");
        assert_eq!(wrong("name = x"), "there is no join string in it");
        assert_eq!(parse(&[0xff, 0xfe, 0x61]), Err(NotASeed::NoText));
        assert_eq!(parse(&[b'#'; BYTES_MAX + 1]), Err(NotASeed::NoText));
    }

    proptest! {
        #[test]
        fn whatever_was_left_has_an_answer(bytes in any::<Vec<u8>>(), text in "([ -~]{0,30}[=:\n#]){0,8}") {
            let _ = parse(&bytes);
            let _ = parse(text.as_bytes());
        }
    }
}
