//! The characters that editors, mail programs and web pages put in place of typed ones, by Unicode's own tables. Pure.

use icu_properties::{
    CodePointSetData,
    props::{Dash, DefaultIgnorableCodePoint},
};
use unicode_normalization::UnicodeNormalization;

/// Typographic double quotes. Languages disagree on which one opens.
pub(crate) const DOUBLE_QUOTES: [char; 7] = ['“', '”', '„', '‟', '«', '»', '＂'];
/// Typographic single quotes.
pub(crate) const SINGLE_QUOTES: [char; 7] = ['‘', '’', '‚', '‛', '‹', '›', '＇'];

/// Whether nothing shows for it: a zero-width space, a soft hyphen, a mark of direction or of byte order.
pub(crate) fn is_invisible(c: char) -> bool {
    !c.is_ascii() && CodePointSetData::new::<DefaultIgnorableCodePoint>().contains(c)
}

pub(crate) fn is_blank(c: char) -> bool {
    c.is_whitespace() || is_invisible(c)
}

pub(crate) fn is_quote(c: char) -> bool {
    matches!(c, '"' | '\'' | '`') || DOUBLE_QUOTES.contains(&c) || SINGLE_QUOTES.contains(&c)
}

/// The text as a keyboard writes it: without invisible characters, and with ASCII for full-width letters, dashes and
/// slashes. For codes, addresses and numbers, never for names or secrets.
pub fn fold(text: &str) -> String {
    let plain = |c| match c {
        '\u{2044}' | '\u{2215}' => '/',
        // The dash key of a Japanese keyboard.
        '\u{30fc}' => '-',
        '\u{85}' | '\u{2028}' | '\u{2029}' => '\n',
        _ if !c.is_ascii() && CodePointSetData::new::<Dash>().contains(c) => '-',
        _ => c,
    };
    text.nfkc().filter(|c| !is_invisible(*c)).map(plain).collect()
}

/// `Https://example.org` as `https://example.org`.
pub fn with_lowercase_scheme(url: &str) -> String {
    match url.split_once("://").filter(|(scheme, _)| scheme.bytes().all(|byte| byte.is_ascii_alphabetic())) {
        Some((scheme, rest)) => format!("{}://{rest}", scheme.to_ascii_lowercase()),
        None => url.to_owned(),
    }
}

/// The text between a pair of quotes; `None`: it is not one quoted text.
pub fn unquote(text: &str) -> Option<&str> {
    let families: [&[char]; 5] = [&['"'], &['\''], &['`'], &DOUBLE_QUOTES, &SINGLE_QUOTES];
    families.into_iter().find_map(|quotes| {
        let inner = text.strip_prefix(quotes)?.strip_suffix(quotes)?;
        // A single quote inside may be an apostrophe.
        let has_more = inner.contains(quotes) && (!quotes.contains(&'’') || inner.contains('‘'));
        (!has_more).then_some(inner)
    })
}
