//! What the text of one setting means, by the type of its argument.

use std::{
    any::TypeId,
    num::NonZeroU32,
    path::{Path, PathBuf},
};

use clap::Arg;

use crate::{
    join_code::JoinCode,
    tls::GroupKey,
    typography::{fold, is_blank, unquote, with_lowercase_scheme},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Switch,
    Number,
    Path,
    /// Any text, such as a name or a list.
    Text,
    /// Visible ASCII, of which quotes can be a part.
    Secret,
    /// A secret of which spaces can be a part too.
    Token,
    /// Text of a fixed form, such as an address or a size.
    Formal,
}

impl Kind {
    pub(super) fn of(arg: &Arg) -> Self {
        let parsed = arg.get_value_parser().type_id();
        let numbers = [
            TypeId::of::<u16>(),
            TypeId::of::<u32>(),
            TypeId::of::<u64>(),
            TypeId::of::<usize>(),
            TypeId::of::<NonZeroU32>(),
            TypeId::of::<f64>(),
        ];
        match arg.get_long().unwrap_or_default() {
            "join-token" => Self::Token,
            // A URL may hold a password, but never begins with a quote.
            name if arg.is_hide_env_values_set() && !name.ends_with("-url") => Self::Secret,
            _ if parsed == TypeId::of::<bool>() => Self::Switch,
            _ if parsed == TypeId::of::<PathBuf>() => Self::Path,
            _ if parsed == TypeId::of::<String>() => Self::Text,
            _ if numbers.iter().any(|number| parsed == *number) => Self::Number,
            _ => Self::Formal,
        }
    }

    /// The value of an environment variable. Containers' env files pass on quotes, spaces, comments and line ends.
    pub(super) fn of_variable(self, raw: &str) -> String {
        let trimmed = raw.trim_matches(is_blank);
        match self {
            Self::Token | Self::Secret if matches!(trimmed, "" | "\"\"" | "''") => String::new(),
            Self::Token => secret(raw.trim_matches(char::is_control)).to_owned(),
            Self::Secret => secret(without_curly_quotes(trimmed)).to_owned(),
            // A folder of that very name holds the data of earlier starts.
            Self::Path if Path::new(raw).exists() => raw.to_owned(),
            Self::Path | Self::Text => without_quotes(trimmed),
            Self::Switch | Self::Number | Self::Formal => {
                fold(&without_quotes(without_comment(trimmed).trim_matches(is_blank)))
            }
        }
    }
}

/// Whether the argument is a size in MiB.
pub(super) fn is_mib(arg: &Arg) -> bool {
    arg.get_long().is_some_and(|name| name.ends_with("-mib"))
}

/// A text setting's value. Keyboards of phones begin an address with a capital.
pub(super) fn of_text(name: Option<&str>, text: &str) -> String {
    let is_url = |name: &str| ["-url", "-directory", "-endpoint"].iter().any(|end| name.ends_with(end));
    if name.is_some_and(is_url) { with_lowercase_scheme(text) } else { text.to_owned() }
}

/// Quotes stay, unless a join code or the hubs' key shows that they cannot be part of the secret.
fn secret(text: &str) -> &str {
    let trimmed = text.trim_matches(is_blank);
    let inner = unquote(trimmed).unwrap_or(trimmed);
    let has_key = matches!(GroupKey::split(inner), Ok((_, Some(_))));
    let is_code = matches!(JoinCode::read(inner), Ok(Some(_)));
    if has_key || is_code { inner } else { text }
}

/// A shell removes straight quotes, and passes on those that a word processor has put in their place.
pub(super) fn without_curly_quotes(text: &str) -> &str {
    unquote(text).filter(|_| !text.starts_with(['"', '\'', '`'])).unwrap_or(text)
}

/// `"a,b"`, `"a,b" # comment` and `"a", "b"` are all `a,b`.
fn without_quotes(text: &str) -> String {
    let uncommented = without_comment(text).trim_matches(is_blank);
    if let Some(inner) = unquote(text).or_else(|| unquote(uncommented)) {
        return inner.trim_matches(is_blank).to_owned();
    }
    let list = uncommented.strip_prefix('[').and_then(|list| list.strip_suffix(']')).unwrap_or(uncommented);
    let items: Option<Vec<&str>> = list.split(',').map(|item| unquote(item.trim_matches(is_blank))).collect();
    items.map_or_else(|| text.to_owned(), |items| items.join(","))
}

pub(super) fn without_comment(text: &str) -> &str {
    let comment = text.match_indices('#').find(|(at, _)| text[..*at].ends_with(is_blank));
    comment.map_or(text, |(at, _)| &text[..at])
}

/// The items of a list, without spaces and empty ones.
pub(super) fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(|item| item.trim_matches(is_blank)).filter(|item| !item.is_empty())
}

/// Replaces a leading `~` or `$HOME`, which only a shell would do.
pub(super) fn expand_home(path: PathBuf, home: Option<&Path>) -> Result<PathBuf, String> {
    let mut parts = path.components();
    let first = parts.next().and_then(|first| first.as_os_str().to_str()).unwrap_or_default();
    let is_variable = first.starts_with('$') || (first.starts_with('%') && first.ends_with('%'));
    // Earlier releases made a folder of that very name, and their data is in it.
    if !(first.starts_with('~') || is_variable) || path.exists() {
        return Ok(path);
    }
    match home {
        Some(home) if matches!(first, "~" | "$HOME" | "${HOME}") => {
            Ok(home.components().chain(parts).collect())
        }
        _ => Err(format!("only a shell knows which folder `{first}` is: write the full path")),
    }
}
