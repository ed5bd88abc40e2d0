//! Says what an author is called, from the name that a row has.

/// What somebody is called everywhere. Two people may get the same made-up name, so that has their user in place of its number.
pub fn display_name(shown: &str, user: Option<u32>) -> String {
    match user {
        Some(user) if is_made_up(shown) => format!("Anon {user}"),
        _ => shown.to_owned(),
    }
}

/// Returns whether a name is empty, or one that hubs make up for a visitor who gives none, such as "Anon 07 ➁".
pub fn is_made_up(shown: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let name = without_mark(shown, "");
    shown.is_empty() || name.strip_prefix("Anon ").is_some_and(is_number)
}

/// `kept` is the name's beginning. A mark within it was typed.
pub(super) fn without_mark<'a>(shown: &'a str, kept: &str) -> &'a str {
    let is_mark =
        |mark: &str| mark == "()" || mark.parse().is_ok_and(|mark: char| ('➁'..='➈').contains(&mark));
    match shown.rsplit_once(' ') {
        Some((name, mark)) if name.len() >= kept.len() && is_mark(mark) => name,
        _ => shown,
    }
}
