//! Checks single settings as owners type them. Each function returns the value to store, or a sentence that says what is wrong.

use std::collections::BTreeSet;

use loop_net::typography::with_lowercase_scheme;
use loop_proto::{
    sites::{POSITIONS, THEMES},
    v1,
};

use crate::screening;

const NAME_CHARS_MAX: usize = 100;
const ORIGINS_MAX: usize = 50;
const WORDS_MAX: usize = 500;
const WORD_CHARS_MAX: usize = 50;
const URL_BYTES_MAX: usize = 500;
const SLOW_MODE_S_MAX: u32 = 86_400;
const DELAY_S_MAX: u32 = 3600;
const NOTICE_CHARS_MAX: usize = 500;
const BUTTON_CHARS_MAX: usize = 30;
const REPLIES_MAX: usize = 100;
const SHORTCUT_CHARS_MAX: usize = 30;
/// A reply must fit into one message.
const REPLY_CHARS_MAX: usize = 4000;
/// Every hub keeps all saved replies in memory.
const REPLIES_KIB_MAX: usize = 64;

type Checked<T> = Result<T, String>;

pub fn name(typed: String) -> Checked<String> {
    let name = one_line(&typed, NAME_CHARS_MAX).filter(|name| !name.is_empty());
    name.ok_or_else(|| format!("a site's name has 1 to {NAME_CHARS_MAX} characters, on one line"))
}

pub fn origins(typed: Vec<String>) -> Checked<Vec<String>> {
    let normalize = |origin: String| {
        screening::origins::normalize(&origin).ok_or_else(|| {
            format!("{origin:?} is no origin: write it as https://example.org, or https://*.example.org")
        })
    };
    let origins = distinct(distinct(typed).into_iter().map(normalize).collect::<Checked<_>>()?);
    if origins.len() > ORIGINS_MAX {
        return Err(format!("a site has at most {ORIGINS_MAX} origins"));
    }
    Ok(origins)
}

pub fn slow_mode(seconds: u32) -> Checked<u32> {
    if seconds > SLOW_MODE_S_MAX {
        return Err(format!("slow mode is at most {SLOW_MODE_S_MAX} seconds"));
    }
    Ok(seconds)
}

pub fn words(typed: Vec<String>) -> Checked<Vec<String>> {
    let words = distinct(typed);
    if words.len() > WORDS_MAX || words.iter().any(|word| word.chars().count() > WORD_CHARS_MAX) {
        return Err(format!(
            "a site lists at most {WORDS_MAX} words, of at most {WORD_CHARS_MAX} characters"
        ));
    }
    Ok(words)
}

/// Visitors get this address as a link, so it must be no script.
pub fn privacy_url(typed: String) -> Checked<String> {
    let url = with_lowercase_scheme(typed.trim());
    let host = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_address = host.is_some_and(|host| !host.is_empty())
        && !url.contains(|c: char| c.is_whitespace() || c.is_control());
    match url.is_empty() || is_address && url.len() <= URL_BYTES_MAX {
        true => Ok(url),
        false => Err(format!(
            "the address of a privacy notice begins with https://, and has no blank and at most {URL_BYTES_MAX} characters"
        )),
    }
}

pub fn mail_delay(seconds: u32) -> Checked<u32> {
    if seconds > DELAY_S_MAX {
        return Err(format!("mail waits at most {DELAY_S_MAX} seconds"));
    }
    Ok(seconds)
}

pub fn notice(typed: String) -> Checked<String> {
    let text = typed.trim();
    if text.chars().count() > NOTICE_CHARS_MAX {
        return Err(format!("a greeting or a notice has at most {NOTICE_CHARS_MAX} characters"));
    }
    Ok(text.to_owned())
}

/// A colour may have three digits or six, and may lack its `#`, which begins a comment in a shell.
pub fn color(typed: String) -> Checked<String> {
    let digits = typed.trim().trim_start_matches('#').to_ascii_lowercase();
    let is_hexadecimal = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    match digits.len() {
        0 => Ok(digits),
        3 if is_hexadecimal => {
            Ok(format!("#{}", String::from_iter(digits.chars().flat_map(|digit| [digit; 2]))))
        }
        6 if is_hexadecimal => Ok(format!("#{digits}")),
        _ => Err(format!("{typed:?} is no colour: write it as #ffcc00")),
    }
}

pub fn theme(typed: String) -> Checked<String> {
    one_of("theme", &typed, &THEMES)
}

pub fn position(typed: String) -> Checked<String> {
    one_of("position", &typed, &POSITIONS)
}

pub fn button_text(typed: String) -> Checked<String> {
    one_line(&typed, BUTTON_CHARS_MAX)
        .ok_or_else(|| format!("the button's text has at most {BUTTON_CHARS_MAX} characters, on one line"))
}

/// Returns a shortcut as it is stored: in lower case, and without the slash that people type before it.
pub fn shortcut(typed: &str) -> String {
    typed.trim().trim_start_matches('/').to_lowercase()
}

pub fn saved_replies(replies: Vec<v1::SavedReply>) -> Checked<Vec<v1::SavedReply>> {
    for v1::SavedReply { shortcut, text } in &replies {
        let is_word = !shortcut.contains(|c: char| c.is_whitespace() || c.is_control() || c == '/');
        if !is_word || !(1..=SHORTCUT_CHARS_MAX).contains(&shortcut.chars().count()) {
            return Err(format!("a shortcut is one word of 1 to {SHORTCUT_CHARS_MAX} characters"));
        }
        if text.chars().count() > REPLY_CHARS_MAX {
            return Err(format!("a saved reply has at most {REPLY_CHARS_MAX} characters"));
        }
    }
    let bytes: usize = replies.iter().map(|reply| reply.shortcut.len() + reply.text.len()).sum();
    if replies.len() > REPLIES_MAX || bytes > REPLIES_KIB_MAX << 10 {
        return Err(format!(
            "a site has at most {REPLIES_MAX} saved replies, of {REPLIES_KIB_MAX} KiB together: remove some"
        ));
    }
    Ok(replies)
}

/// Returns the choice that was made, or else the first one.
pub fn or_first(chosen: &str, choices: &[&str]) -> String {
    if chosen.is_empty() { choices[0] } else { chosen }.to_owned()
}

fn one_of(setting: &str, typed: &str, choices: &[&str]) -> Checked<String> {
    let chosen = or_first(&typed.trim().to_ascii_lowercase(), choices);
    match choices.contains(&chosen.as_str()) {
        true => Ok(chosen),
        false => Err(format!("{setting} is one of {}", choices.join(", "))),
    }
}

fn one_line(typed: &str, chars_max: usize) -> Option<String> {
    let line = typed.trim();
    (line.chars().count() <= chars_max && !line.contains(char::is_control)).then(|| line.to_owned())
}

/// Drops empty lines and repetitions.
fn distinct(lines: Vec<String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let lines = lines.into_iter().map(|line| line.trim().to_owned());
    lines.filter(|line| !line.is_empty() && seen.insert(line.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_taken_as_phones_type_it() {
        assert_eq!(privacy_url("Https://example.org/P".to_owned()).unwrap(), "https://example.org/P");
    }
}
