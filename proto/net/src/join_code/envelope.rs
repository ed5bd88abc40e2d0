//! Removes what mail and chat programs put around and into a join code or string. Never knows the code's digits. Pure.

use super::{escapes::unescaped, link::is_wrapping};
use crate::typography::{fold, is_blank, is_quote};

/// The lines of the text without their quoting (`>`) and indentation, joined by `\n`.
pub(super) fn unquoted_lines(text: &str) -> String {
    let lines = text.split(['\n', '\r']).map(|line| {
        line.trim_start_matches(|c| is_blank(c) || matches!(c, '>' | '|')).trim_end_matches(is_blank)
    });
    lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

/// Returns a pasted link, code or key as it was written: without quoting, typographic characters, escapes and repeated links.
pub fn plain(text: &str) -> String {
    without_link_targets(&unescaped(&unquoted_lines(&fold(text))))
}

/// The addresses begin right after a link's `#`, so a line break in them cannot be the end of a word.
pub(super) fn of_fragment(fragment: &str) -> String {
    let (hubs, code) = fragment.split_at(fragment.find('/').unwrap_or(0));
    hubs.replace(is_wrapping, "") + code
}

/// The plain form of a link repeats its text: `text<http://text>`, `[text](http://text)`, `<http://text|text>`.
fn without_link_targets(text: &str) -> String {
    let (mut kept, mut rest) = (String::new(), text);
    while let Some(open) = rest.find(['<', '(', '|']) {
        kept.push_str(&rest[..open]);
        rest = &rest[open..];
        let Some(close) = rest.find(['>', ')']) else { break };
        let target = rest[1..close].replace('\n', "");
        let target = without_scheme(&target).trim_end_matches('/');
        let is_repeated = !target.is_empty() && kept.replace('\n', "").contains(target);
        if is_repeated {
            kept.truncate(kept.trim_end().len());
        } else {
            kept.push_str(&rest[..1]);
        }
        rest = &rest[if is_repeated { close + 1 } else { 1 }..];
    }
    kept + rest
}

fn without_scheme(text: &str) -> &str {
    let is_web = |scheme: &str| ["http", "https"].iter().any(|web| scheme.eq_ignore_ascii_case(web));
    text.split_once("://").filter(|(scheme, _)| is_web(scheme)).map_or(text, |(_, rest)| rest)
}

/// What stands before the first slash that is not a scheme's, and what follows it.
pub(super) fn split(text: &str) -> (Option<&str>, &str) {
    let is_of_scheme = |at: usize| {
        let before =
            || text[..at].bytes().rev().filter(|byte| *byte != b'\n').map(|byte| byte.to_ascii_lowercase());
        let schemes = ["http:", "https:", "http:/", "https:/"];
        schemes.iter().any(|scheme| before().take(scheme.len()).eq(scheme.bytes().rev()))
    };
    let slash = text.match_indices('/').map(|(at, _)| at).find(|at| !is_of_scheme(*at));
    slash.map_or((None, text), |at| (Some(&text[..at]), &text[at + 1..]))
}

/// The addresses alone, between commas. Where a line may be a word or the start of a host name, a space stays, so that
/// the address is refused and no other host is dialled.
pub(super) fn addresses(text: &str) -> String {
    let text =
        without_label(text).trim_start_matches(|c: char| !c.is_alphanumeric() && !matches!(c, '[' | ':'));
    let text = match text.split_once('\n') {
        Some((first, rest)) if !is_wrapped(first, rest) => format!("{} {rest}", first.trim_end_matches(',')),
        _ => text.to_owned(),
    };
    let address = |hub: &str| {
        let is_wrapper = |c| c == ' ' || is_quote(c) || matches!(c, '<' | '>' | '(' | '*' | '_');
        let hub = hub.trim_matches(is_wrapper);
        // The brackets of an IPv6 address stay.
        let is_bracketed = hub
            .strip_prefix('[')
            .and_then(|rest| rest.split(']').next())
            .is_some_and(|host| host.parse::<std::net::Ipv6Addr>().is_err());
        let hub = if is_bracketed { hub[1..].trim_matches(is_wrapper) } else { hub };
        without_scheme(hub).to_owned()
    };
    text.replace('\n', "").split(',').map(address).collect::<Vec<_>>().join(",")
}

/// Whether `first` can only be the start of addresses that continue in `rest`.
fn is_wrapped(first: &str, rest: &str) -> bool {
    let has_dot = |text: &str| text.trim_matches('.').contains('.');
    let first = without_scheme(first);
    let is_open = first.is_empty() || first.contains([':', '[']) || first.ends_with('-');
    let next_host = rest.split([':', ',']).next().unwrap_or_default();
    is_open
        || rest.starts_with(['.', ':'])
        || (has_dot(first) && (first.contains(',') || !has_dot(next_host)))
}

/// What follows words such as `Your code:`. A host name before its port is no label.
fn without_label(text: &str) -> &str {
    let Some((label, rest)) = text.split_once(':') else { return text };
    let port = rest.split(',').next().unwrap_or_default().replace(char::is_whitespace, "");
    let is_words = !label.contains(['[', '.']) || label.contains(' ');
    let is_label = is_words && rest.starts_with(char::is_whitespace);
    let is_port = port.chars().all(|c| c.is_ascii_digit()) && !port.is_empty();
    if is_label && !is_port { rest.trim_start() } else { text }
}
