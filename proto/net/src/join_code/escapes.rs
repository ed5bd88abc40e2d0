//! Undoes the escapes that URLs, HTML, the source of a mail, shells and link scanners put into a pasted text. Pure.

use percent_encoding::percent_decode_str;

use crate::typography::fold;

/// A link in a forwarded mail can have passed this many scanners, each of which has escaped it again.
const ROUNDS: usize = 3;

/// The escapes of HTML, of a quoted-printable mail, and of shells, JSON and Markdown.
const ESCAPES: [(&str, &str); 17] = [
    ("&amp;", "&"),
    ("&lt;", "<"),
    ("&gt;", ">"),
    ("&quot;", "\""),
    ("&nbsp;", " "),
    ("&shy;", ""),
    ("&#35;", "#"),
    ("&#x2F;", "/"),
    ("<wbr>", ""),
    ("<br>", "\n"),
    ("=\n", "\n"),
    ("\\\n", "\n"),
    ("\\/", "/"),
    ("\\#", "#"),
    ("\\?", "?"),
    ("\\-", "-"),
    ("\\.", "."),
];

/// Returns the text without escapes. Its lines must end with `\n` alone.
pub(super) fn unescaped(text: &str) -> String {
    let mut text = ESCAPES.iter().fold(text.to_owned(), |text, (escape, plain)| text.replace(escape, plain));
    for _ in 0..ROUNDS {
        let escaped = with_whole_escapes(&without_proofpoint(&text));
        text = percent_decode_str(&escaped).decode_utf8_lossy().into_owned();
    }
    fold(&text)
}

/// Removes the line breaks that fall inside an escape such as `%23`.
fn with_whole_escapes(text: &str) -> String {
    let mut whole = String::new();
    for c in text.chars() {
        if c != '\n' || !whole.chars().rev().take(2).any(|before| before == '%') {
            whole.push(c);
        }
    }
    whole
}

/// Proofpoint's scanner has escapes of its own. Its version 2 writes `-` for `%` and `_` for `/`, and version 3 writes `*` for `#`.
fn without_proofpoint(text: &str) -> String {
    if let Some((before, rest)) = text.split_once("/v2/url?u=") {
        let (link, after) = rest.split_once('&').unwrap_or((rest, ""));
        return format!("{before}/ {}&{after}", link.replace('-', "%").replace('_', "/"));
    }
    match text.split_once("/v3/__") {
        Some((before, link)) => format!("{before}/ {}", link.replacen('*', "#", 1)),
        None => text.to_owned(),
    }
}
