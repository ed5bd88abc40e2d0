//! Parses settings files: TOML whose keys are a program's flags, and the JSON of other programs.

use std::ops::Range;

use clap::{
    Arg, Args, Command,
    builder::{BoolishValueParser, TypedValueParser},
};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error},
};
use toml::{
    Value,
    de::{DeTable, DeValue},
};

use super::{
    size::parse_mib,
    syntax::{repair_json, repair_toml},
    value::{Kind, expand_home, is_mib, items, of_text},
};
use crate::typography::{fold, is_blank};

/// What is wrong in a file. It never quotes the line, which could hold a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct SyntaxError {
    /// Counted from 1.
    pub line: usize,
    /// The cause.
    pub why: String,
}

impl SyntaxError {
    fn at(text: &str, offset: usize, why: String) -> Self {
        Self { line: 1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count(), why }
    }

    fn of(text: &str, error: &toml::de::Error) -> Self {
        Self::at(text, error.span().map_or(0, |span| span.start), error.message().to_owned())
    }
}

/// Reads TOML whose keys are the flags of `A`. An empty value is not set, unless its key is in `kept_empty`.
pub fn from_toml<T: DeserializeOwned, A: Args>(text: &str, kept_empty: &[&str]) -> Result<T, SyntaxError> {
    let text = if DeTable::parse(text).is_ok() { text.to_owned() } else { repair_toml(text) };
    let table = DeTable::parse(&text).map_err(|error| SyntaxError::of(&text, &error))?;
    let flags = A::augment_args(Command::new("settings"));
    let mut edits: Vec<(Range<usize>, String)> = Vec::new();
    for (key, value) in table.get_ref() {
        let name = key.get_ref().replace('_', "-");
        let Some(arg) = flags.get_arguments().find(|arg| arg.get_long() == Some(&name)) else { continue };
        let Some(written) = as_text(value.get_ref(), &text[value.span()], Kind::of(arg)) else { continue };
        let is_empty = written.trim_matches(is_blank).is_empty();
        // An empty path is the working directory.
        if is_empty && Kind::of(arg) != Kind::Path && !kept_empty.contains(&name.as_str()) {
            edits.push((key.span().start..value.span().end, String::new()));
            continue;
        }
        let wrong = |why| SyntaxError::at(&text, key.span().start, format!("{name}: {why}"));
        if let Some(typed) = typed(arg, &written).map_err(wrong)? {
            edits.push((value.span(), typed.to_string()));
        }
    }
    // The text is edited, not the table, so that errors still have their line.
    edits.sort_by_key(|(span, _)| std::cmp::Reverse(span.start));
    let mut edited = text.clone();
    for (span, new) in edits {
        let line_ends = "\n".repeat(text[span.clone()].matches('\n').count());
        edited.replace_range(span, &(new + &line_ends));
    }
    toml::from_str(&edited).map_err(|error| SyntaxError::of(&edited, &error))
}

/// The value as a flag would have it; `None`: it stays as it is.
fn as_text(value: &DeValue, source: &str, kind: Kind) -> Option<String> {
    match (value, kind) {
        (DeValue::String(text), _) => Some(text.to_string()),
        (DeValue::Integer(_), Kind::Switch) => Some(source.to_owned()),
        (DeValue::Integer(_) | DeValue::Float(_), Kind::Text | Kind::Secret | Kind::Token | Kind::Path) => {
            Some(source.to_owned())
        }
        (DeValue::Array(list), Kind::Text) => {
            let item = |item: &toml::Spanned<DeValue>| match item.get_ref() {
                DeValue::String(text) => Some(text.to_string()),
                DeValue::Integer(number) => Some(number.to_string()),
                _ => None,
            };
            Some(list.iter().map(item).collect::<Option<Vec<_>>>()?.join(","))
        }
        _ => None,
    }
}

/// The value of the type that the flag has; `None`: there is none, which the caller's parser will say.
fn typed(arg: &Arg, text: &str) -> Result<Option<Value>, String> {
    let formal = fold(text).trim().to_owned();
    Ok(match Kind::of(arg) {
        Kind::Switch => {
            let parsed = BoolishValueParser::new().parse_ref(&Command::new(""), None, formal.as_ref());
            parsed.ok().map(Value::from)
        }
        Kind::Number if is_mib(arg) => Some(parse_mib::<i64>(&formal)?.into()),
        Kind::Number => {
            formal.parse::<i64>().map(Value::from).or(formal.parse::<f64>().map(Value::from)).ok()
        }
        Kind::Path => {
            let path = expand_home(text.into(), std::env::home_dir().as_deref())?;
            path.to_str().map(Value::from)
        }
        Kind::Text if arg.get_value_delimiter().is_some() => Some(items(text).collect::<Vec<_>>().into()),
        Kind::Text | Kind::Token => Some(of_text(arg.get_long(), text).into()),
        Kind::Secret => Some(text.trim_matches(is_blank).into()),
        Kind::Formal => {
            let choices = arg.get_value_parser().possible_values();
            let choice = choices.into_iter().flatten().find(|choice| choice.matches(&formal, true));
            Some(choice.as_ref().map_or(formal.as_str(), |choice| choice.get_name()).into())
        }
    })
}

/// Reads JSON, also with comments, trailing commas and curly quotes.
pub fn from_json<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    serde_json::from_str(text).or_else(|_| serde_json::from_str(&repair_json(text)))
}

/// Deserializes a port as JavaScript takes it: `3001`, `3001.0` or `"3001"`.
pub fn port<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u16, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    let number = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
    let port = number.and_then(|number| number.to_string().parse().ok());
    port.ok_or_else(|| D::Error::custom(format!("{value} is not a port")))
}
