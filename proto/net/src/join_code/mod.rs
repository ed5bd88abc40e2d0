//! Join codes as people have them: ten groups of five characters that can be read out, with a secret that is good for some machines
//! and a while, and the key by which the hubs are known. Owns their form, and finds out which group was mistyped.
//!
//! This is the one reader of pasted text: invitation links of all kinds and recovery keys also pass through it.
//!
//! Never knows what a code is good for. Never prints a secret but as part of the code. Pure.

mod envelope;
mod escapes;
mod link;
#[cfg(test)]
mod mail_tests;

use std::fmt;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

pub use self::envelope::plain;
pub use self::link::PAGE;
use self::link::{DEVICE_PAGE, links};
use crate::{
    tls::{GroupKey, MARK},
    typography::fold,
};

/// Bytes of what the hubs are shown. Nobody guesses that before the code has expired.
pub const SECRET_BYTES: usize = 9;
/// Each digit is one of these: no letter that looks or sounds like a digit.
const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/// Digits of a group, without the last one, which checks the others.
const GROUP: usize = 4;
/// Secret and key fill them: 25 bytes of eight bits, 40 digits of five.
const GROUPS: usize = 10;
/// So many groups of the right length make a text a code that was mistyped rather than some other token.
const GROUPS_LIKELY: usize = 6;
/// So do so many at its beginning of which each is right: the rest was cut off. One in a thousand tokens of such groups has them by chance.
const GROUPS_BEGUN: usize = 2;
/// Without gaps it takes so many right groups at its two ends. Five in a million other tokens have them by chance.
const GROUPS_RIGHT: usize = 4;
/// Characters of a code, without gaps.
const LENGTH: usize = GROUPS * (GROUP + 1);
/// No join code is longer, with its hubs and the mail around it, bytes.
const BYTES_MAX: usize = 8 * 1024;
/// How a code's secret begins where tokens are shown.
const SHOWN: &str = "join-code:";
/// The same of a code for a hub. The hashes differ, so that neither kind can be used as the other.
const SHOWN_FOR_HUB: &str = "hub-code:";

/// A join code.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinCode {
    secret: [u8; SECRET_BYTES],
    key: GroupKey,
}

/// What is wrong with a text that was to be a join code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mistyped {
    /// There are more or fewer groups.
    #[error(
        "the join code is not complete, or there is more than one: it has {0} groups of characters, and not {GROUPS}"
    )]
    Groups(usize),
    /// This group, counted from 1, cannot be right.
    #[error("group {0} of the join code is mistyped: compare its five characters with what you were given")]
    Group(usize),
}

/// A code that was found in a text, after the addresses that belong to it.
type Reading = Result<Option<(String, JoinCode)>, Mistyped>;

/// Says why a text is the wrong link for a peer or a hub. Returns `None` for a join code, even a mistyped one, and for a token.
pub fn wrong_link(pasted: &str) -> Option<&'static str> {
    if JoinCode::of_device_link(pasted) != Ok(None) {
        return Some("this link invites a device to a circle: give it to `loop-device --join`");
    }
    if pasted.len() > BYTES_MAX || JoinCode::read(pasted) != Ok(None) {
        return None;
    }
    let text = plain(pasted).replace('\n', "");
    // The added `#` makes a link of one that has lost its own.
    let is_cut = text.contains("://") && !text.contains(MARK) && !links(&format!("{text}#"), PAGE).is_empty();
    is_cut
        .then_some("this link is cut off, and has no join code: copy all of it, with the part after the `#`")
}

/// Returns whether no other machine can reach the hubs that a join code names before its slash.
pub fn names_only_this_machine(join_code: &str) -> bool {
    let hubs = join_code.split_once('/').map_or("", |(hubs, _)| hubs);
    // A hub that was only told to listen on all interfaces names no machine.
    let is_unspecified =
        |hub: &str| hub.parse::<std::net::SocketAddr>().is_ok_and(|at| at.ip().is_unspecified());
    hubs.split(',').all(|hub| crate::tls::is_this_machine(hub) || is_unspecified(hub))
}

impl JoinCode {
    /// The code with this secret, for the hubs that are known by `key`.
    pub const fn new(secret: [u8; SECRET_BYTES], key: GroupKey) -> Self {
        Self { secret, key }
    }

    /// The code in a text, with or without hubs and a slash before it; `None`: it is another token.
    pub fn read(text: &str) -> Result<Option<Self>, Mistyped> {
        Ok(Self::find(text)?.map(|(_, code)| code))
    }

    /// What stands before the code's slash, and the code.
    fn find(text: &str) -> Reading {
        if text.len() > BYTES_MAX {
            return Ok(None);
        }
        let text = plain(text);
        // Only what follows a link's `#` counts. The page's host may be a proxy, which peers cannot dial.
        let links = links(&text, PAGE);
        if links.is_empty() {
            return Self::only_one(&text, [Self::after_hubs(&text)]);
        }
        Self::only_one(
            &text,
            links.iter().map(|link| Self::after_hubs(&envelope::of_fragment(link.fragment))),
        )
    }

    /// Returns the server's URL and the code of a device's invitation link, or `None` if the text has no such link with a code.
    pub fn of_device_link(text: &str) -> Result<Option<(String, Self)>, Mistyped> {
        if text.len() > BYTES_MAX {
            return Ok(None);
        }
        let text = plain(text);
        let links = links(&text, DEVICE_PAGE).into_iter();
        Self::only_one(
            &text,
            links.map(|link| Ok(Self::of_part(link.fragment)?.map(|code| (link.server, code)))),
        )
    }

    /// Returns the first reading that has a code, or else the first mistake. Fails if the text also has another code.
    fn only_one(text: &str, readings: impl IntoIterator<Item = Reading>) -> Reading {
        let best = readings.into_iter().filter_map(Result::transpose).min_by_key(Result::is_err);
        let Some((place, code)) = best.transpose()? else { return Ok(None) };

        let digits: String = text.chars().filter(char::is_ascii_alphanumeric).collect();
        let mut others =
            (LENGTH..=digits.len()).filter_map(|end| Self::of_digits(&digits[end - LENGTH..end]));
        if others.any(|other| other != code) {
            return Err(Mistyped::Groups(2 * GROUPS));
        }
        Ok(Some((place, code)))
    }

    /// Reads `hubs/code`, or a code alone.
    fn after_hubs(text: &str) -> Reading {
        if text.replace('\n', "").contains(MARK) {
            return Ok(None);
        }
        let mut before = Vec::new();
        let mut rest = text;
        let code = loop {
            let (part, after) = envelope::split(rest);
            match (Self::of_part(part.unwrap_or(after)), part) {
                (Ok(Some(code)), _) => break code,
                // Host names may resemble groups.
                (Err(mistyped), _) if part.is_none() || !before.is_empty() => return Err(mistyped),
                (_, Some(part)) => before.push(part),
                (_, None) => return Ok(None),
            }
            rest = after;
        };
        // A path before the code may be a redirection through another host. No address has a space, so that is refused.
        Ok(Some((before.join(" "), code)))
    }

    fn of_digits(digits: &str) -> Option<Self> {
        let groups: [&str; GROUPS] = std::array::from_fn(|at| &digits[at * (GROUP + 1)..][..=GROUP]);
        Self::of_groups(&groups).ok()
    }

    /// The code with which `text` begins. Its check digits say where it ends, so gaps may be anywhere.
    fn of_part(text: &str) -> Result<Option<Self>, Mistyped> {
        let text = text.trim_matches(|c: char| !c.is_alphanumeric());
        let is_gap = |c: char| c.is_whitespace() || matches!(c, '-' | '>');
        let chars: Vec<(usize, char)> = text.char_indices().filter(|(_, c)| !is_gap(*c)).collect();
        let piece = |chars: &[(usize, char)]| chars.iter().map(|(_, c)| c).collect::<String>();
        let is_right = |(at, group): &(usize, String)| read_group(*at, group).is_some();
        let from_start: Vec<String> = chars.chunks(GROUP + 1).take(GROUPS).map(piece).collect();
        let numbered = || from_start.iter().cloned().enumerate();
        if let Some((at, last)) = chars.get(LENGTH - 1) {
            let rest = &text[at + last.len_utf8()..];
            let goes_on = rest.strip_prefix('-').unwrap_or(rest).starts_with(char::is_alphanumeric);
            if !goes_on && numbered().filter(is_right).count() >= GROUPS_LIKELY {
                return Self::of_groups(&from_start.iter().map(String::as_str).collect::<Vec<_>>()).map(Some);
            }
        }
        let groups: Vec<&str> = text.split(is_gap).filter(|group| !group.is_empty()).collect();
        let alike = groups.iter().filter(|group| group.chars().count() == GROUP + 1).count();
        let begun = groups.iter().enumerate().take_while(|(at, group)| read_group(*at, group).is_some());
        let head = numbered().take_while(is_right).count();
        let tail = (0..GROUPS).rev().zip(chars.rchunks(GROUP + 1).map(piece)).take_while(is_right).count();
        if alike < GROUPS_LIKELY && begun.count() < GROUPS_BEGUN && head + tail < GROUPS_RIGHT {
            return Ok(None);
        }
        let is_one_group_off =
            chars.len().abs_diff(LENGTH) <= GROUP && chars.iter().all(|(_, c)| c.is_alphanumeric());
        match groups.len() {
            GROUPS if alike >= GROUPS_LIKELY => Self::of_groups(&groups).map(Some),
            _ if is_one_group_off => Err(Mistyped::Group(GROUPS.min(head + 1))),
            count if count != GROUPS && alike * 2 > count => Err(Mistyped::Groups(count)),
            _ => match chars.len().div_ceil(GROUP + 1) {
                GROUPS => Err(Mistyped::Group(GROUPS.min(head + 1))),
                count => Err(Mistyped::Groups(count)),
            },
        }
    }

    fn of_groups(groups: &[&str]) -> Result<Self, Mistyped> {
        if groups.len() != GROUPS {
            return Err(Mistyped::Groups(groups.len()));
        }
        let mut digits = Vec::<u8>::with_capacity(GROUPS * GROUP);
        for (at, group) in groups.iter().enumerate() {
            digits.extend(read_group(at, group).ok_or(Mistyped::Group(at + 1))?);
        }
        let mut bytes = digits.chunks(8).flat_map(|eight| {
            let bits = eight.iter().fold(0_u64, |bits, digit| (bits << 5) | u64::from(*digit));
            bits.to_be_bytes().into_iter().skip(3)
        });
        let secret = std::array::from_fn(|_| bytes.next().unwrap_or_default());
        let key = GroupKey::of_bytes(std::array::from_fn(|_| bytes.next().unwrap_or_default()));
        Ok(Self { secret, key })
    }

    /// By what the hubs are known that it is for.
    pub const fn key(&self) -> GroupKey {
        self.key
    }

    /// What they are shown, in place of the volunteers' token.
    pub fn token(&self) -> String {
        format!("{SHOWN}{}", HEXLOWER.encode(&self.secret))
    }

    /// What they keep of it.
    pub fn hash(&self) -> [u8; 32] {
        Sha256::digest(self.token()).into()
    }
}

impl JoinCode {
    /// What a new hub shows.
    pub fn hub_token(&self) -> String {
        format!("{SHOWN_FOR_HUB}{}", HEXLOWER.encode(&self.secret))
    }
}

/// A join code or string as the hubs handed it out, without what mail and chat programs did to it: `hubs/code`. An
/// invitation link becomes its code. Any other token stays as it is.
pub fn restore(pasted: &str) -> Result<String, Mistyped> {
    let Some((before, code)) = JoinCode::find(pasted)? else {
        let string = (pasted.len() <= BYTES_MAX).then(|| restore_join_string(pasted)).flatten();
        return Ok(string.unwrap_or_else(|| pasted.to_owned()));
    };
    let hubs = envelope::addresses(&before);
    Ok(if hubs.is_empty() { code.to_string() } else { format!("{hubs}/{code}") })
}

/// The token between the hubs and the key is a secret of any characters, so it only loses line breaks. `None`: this is
/// no join string, or it is intact.
fn restore_join_string(pasted: &str) -> Option<String> {
    let (Some(hubs), _) = envelope::split(pasted) else { return None };
    let is_intact = !pasted.contains(char::is_control) && !hubs.contains('/') && fold(hubs) == hubs;
    if is_intact && GroupKey::split(pasted).is_ok() {
        return None;
    }
    let text = envelope::unquoted_lines(pasted);
    let (hubs, rest) = envelope::split(&text);
    let rest = rest.replace('\n', "");
    let (token, key) = rest.rsplit_once(MARK)?;
    let key: GroupKey = fold(key).trim_end_matches(|c: char| !c.is_alphanumeric()).parse().ok()?;
    Some(key.behind(&format!("{}/{token}", envelope::addresses(&fold(hubs?)))))
}

/// What hubs keep of the hub code whose token is `shown`; `None`: that is no hub code's.
pub fn hash_of_hub_token(shown: &[u8]) -> Option<[u8; 32]> {
    shown.starts_with(SHOWN_FOR_HUB.as_bytes()).then(|| Sha256::digest(shown).into())
}

/// What hubs keep of the code whose token is `shown`; `None`: that is no code's.
pub fn hash_of_token(shown: &[u8]) -> Option<[u8; 32]> {
    shown.starts_with(SHOWN.as_bytes()).then(|| Sha256::digest(shown).into())
}

/// As it is read out and typed.
impl fmt::Display for JoinCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = [self.secret.as_slice(), &self.key.to_bytes()].concat();
        let digits = bytes.chunks(5).flat_map(|five| {
            let bits = five.iter().fold(0_u64, |bits, byte| (bits << 8) | u64::from(*byte));
            (0..8).rev().map(move |at| ((bits >> (5 * at)) & 31) as u8)
        });
        let digits: Vec<u8> = digits.collect();
        for (at, group) in digits.chunks(GROUP).enumerate() {
            let gap = if at == 0 { "" } else { "-" };
            f.write_str(gap)?;
            for digit in group.iter().chain([&check_digit(at, group)]) {
                write!(f, "{}", char::from(DIGITS[usize::from(*digit)]))?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for JoinCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinCode(…)")
    }
}

/// The digits of the group at this place; `None`: it is mistyped.
fn read_group(at: usize, group: &str) -> Option<[u8; GROUP]> {
    let digits: Vec<u8> = group.chars().map(digit).collect::<Option<_>>()?;
    let (check, digits) = digits.split_last()?;
    let digits: [u8; GROUP] = digits.try_into().ok()?;
    (*check == check_digit(at, &digits)).then_some(digits)
}

/// What people write for a digit.
fn digit(typed: char) -> Option<u8> {
    let meant = match typed.to_ascii_uppercase() {
        'O' => '0',
        'I' | 'L' => '1',
        'U' => 'V',
        other => other,
    };
    DIGITS.iter().position(|digit| char::from(*digit) == meant).and_then(|at| at.try_into().ok())
}

/// Another one if a digit is wrong, if two neighbours have changed places, the check itself among them, or if two groups have.
fn check_digit(at: usize, digits: &[u8]) -> u8 {
    let place = u8::try_from(at).unwrap_or_default();
    doubled(digits.iter().fold(place, |sum, digit| doubled(sum) ^ digit))
}

/// Times x in the field of 32 elements, by x⁵ + x² + 1.
const fn doubled(digit: u8) -> u8 {
    let shifted = digit << 1;
    if shifted & 0b10_0000 == 0 { shifted } else { shifted ^ 0b10_0101 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code() -> JoinCode {
        JoinCode::new([0, 1, 2, 3, 0xfc, 0xfd, 0xfe, 0xff, 7], GroupKey::of(b"a public key"))
    }

    #[test]
    fn a_join_code_is_read_as_people_write_it() {
        let written = code().to_string();
        assert_eq!((written.len(), written.split('-').count()), (59, 10), "{written}");
        for text in [
            written.clone(),
            format!("hub1.example:9080,hub2.example:9080/{written}"),
            format!(" {} ", written.to_lowercase().replace('-', " ")),
            written.replace('-', "\u{2013}"),
            written.replace('-', ""),
            written.replace('0', "o").replace('1', "l"),
        ] {
            assert_eq!(JoinCode::read(&text), Ok(Some(code())), "{text}");
        }
        assert_eq!(hash_of_token(code().token().as_bytes()), Some(code().hash()));
        assert_eq!(format!("{:?}", code()), "JoinCode(…)");
    }

    #[test]
    fn the_group_that_was_mistyped_is_named() {
        let written = code().to_string();
        for (at, was) in written.char_indices().filter(|(_, c)| *c != '-') {
            let group = Err(Mistyped::Group(at / 6 + 1));
            for other in DIGITS.iter().map(|digit| char::from(*digit)).filter(|other| *other != was) {
                let mut text = written.clone();
                text.replace_range(at..=at, &other.to_string());
                assert_eq!(JoinCode::read(&text), group, "{other} for {was} at {at}");
            }
            let next = written[at + 1..].chars().next().filter(|next| *next != '-' && *next != was);
            if let Some(next) = next {
                let mut text = written.clone();
                text.replace_range(at..at + 2, &format!("{next}{was}"));
                assert_eq!(JoinCode::read(&text), group, "{was} and {next} at {at}");
            }
        }
        let mut groups: Vec<&str> = written.split('-').collect();
        groups.swap(3, 4);
        assert_eq!(JoinCode::read(&groups.join("-")), Err(Mistyped::Group(4)));
        assert_eq!(JoinCode::read(&written[..written.len() - 6]), Err(Mistyped::Groups(9)));
        assert_eq!(JoinCode::read(&written[..written.len() - 1]), Err(Mistyped::Group(10)));
        assert_eq!(JoinCode::read(&written.replacen('-', ";", 1)), Err(Mistyped::Groups(9)));
    }

    #[test]
    fn a_join_code_that_was_cut_off_early_is_not_taken_for_another_token() {
        let written = code().to_string();
        for groups in 2..10 {
            let cut_off = JoinCode::read(&written[..6 * groups - 1]);
            assert_eq!(cut_off, Err(Mistyped::Groups(groups)));
            assert!(cut_off.unwrap_err().to_string().contains("not complete"));
        }
    }

    #[test]
    fn other_tokens_are_none() {
        let with_key = GroupKey::of(b"a public key").behind(&code().to_string());
        for text in [
            "",
            "volunteers",
            "let me in",
            "a.example:1/to/ken",
            "550e8400-e29b-41d4-a716-446655440000",
            "correct-horse-battery-staple-correct-horse-battery-staple",
            &"0123456789abcdef".repeat(4),
            &"a".repeat(50),
            &with_key,
        ] {
            assert_eq!(JoinCode::read(text), Ok(None), "{text}");
            assert_eq!(hash_of_token(text.as_bytes()), None);
        }
    }
}
