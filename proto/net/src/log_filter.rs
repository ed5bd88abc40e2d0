//! What a program logs of the crates that it is made of, and in which form.

use std::io;

use tracing_subscriber::{
    EnvFilter,
    filter::{LevelFilter, ParseError},
};

/// Those that speak with other machines. Some write a line for each of a few bytes that anybody can send, or many a second while another
/// hub is away: in the end the disk would be full of them.
const TALKATIVE: [&str; 7] = ["engineioxide", "h2", "hyper", "openraft", "rustls", "tonic", "tungstenite"];

/// The filter for a program's log, where `wanted` is asked for. Of these crates that means errors only, unless it names them.
pub fn log_filter(wanted: &str) -> String {
    let quiet = TALKATIVE.map(|name| format!("{name}=error"));
    format!("error,{},{}", quiet.join(","), normalize(wanted))
}

/// Rewrites `wanted` so that `EnvFilter` reads it as it was meant.
pub fn normalize(wanted: &str) -> String {
    let directives = wanted.split(',').map(str::trim).map(|directive| match directive.rsplit_once('=') {
        Some((target, name)) => format!("{target}={}", level(name).unwrap_or(name)),
        None => level(directive).unwrap_or(directive).to_owned(),
    });
    directives.collect::<Vec<_>>().join(",")
}

/// A filter has a word that is probably a misspelt level.
#[derive(Debug, thiserror::Error)]
#[error(
    "--log: `{0}` is neither a level nor a known target: use off, error, warn, info, debug or trace, or TARGET=LEVEL"
)]
pub struct UnknownWord(String);

/// Refuses a filter with an unknown word. `EnvFilter` would take that for a target, and then log nothing else.
pub fn check(wanted: &str) -> Result<(), UnknownWord> {
    unknown_word(wanted).map_or(Ok(()), |word| Err(UnknownWord(word.to_owned())))
}

/// The level that `name` means here, in syslog or in other common loggers.
fn level(name: &str) -> Option<&str> {
    match name.to_ascii_lowercase().as_str() {
        "" => None,
        "none" | "silent" => Some("off"),
        "err" | "errors" | "crit" | "critical" | "fatal" | "severe" | "alert" | "emerg" | "quiet" => {
            Some("error")
        }
        "warning" | "warnings" => Some("warn"),
        "notice" | "information" | "informational" => Some("info"),
        "verbose" => Some("debug"),
        _ => name.parse::<LevelFilter>().is_ok().then_some(name),
    }
}

fn unknown_word(wanted: &str) -> Option<&str> {
    let mut bare =
        wanted.split(',').map(str::trim).filter(|word| !word.is_empty() && !word.contains(['=', '[']));
    bare.find(|word| level(word).is_none() && !is_target(word))
}

fn is_target(word: &str) -> bool {
    let is_path = word.split("::").flat_map(str::chars).all(|c| c.is_ascii_alphanumeric() || c == '_');
    let is_ours = word.starts_with("loop_") || matches!(word, "loop" | "classic");
    is_path && (is_ours || word.contains("::") || TALKATIVE.contains(&word))
}

/// The form of log lines.
#[derive(Clone, Copy)]
pub enum LogFormat {
    /// With time, level and target, on standard error.
    Text,
    /// The same as JSON.
    Json,
    /// The message alone, on standard output.
    Bare,
}

/// Starts the process's log with [`log_filter`].
pub fn start_log(wanted: &str, format: LogFormat) -> Result<(), ParseError> {
    let log = tracing_subscriber::fmt().with_env_filter(EnvFilter::try_new(log_filter(wanted))?);
    // Of a line that cannot be written it would say so in the same place, and panic: a full disk is no reason to stop.
    let log = log.with_ansi(false).log_internal_errors(false);
    match format {
        LogFormat::Text => log.with_writer(io::stderr).init(),
        LogFormat::Json => log.with_writer(io::stderr).json().flatten_event(true).init(),
        LogFormat::Bare => log.without_time().with_level(false).with_target(false).init(),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_names_of_levels_are_understood_and_unknown_words_are_refused() {
        for (wanted, meant) in [
            ("warning", "warn"),
            ("CRITICAL, loop_hub=Warning", "error,loop_hub=warn"),
            ("INFO", "INFO"),
            ("off", "off"),
            ("loop_hub,openraft,axum::serve", "loop_hub,openraft,axum::serve"),
        ] {
            assert_eq!(normalize(wanted), meant);
            assert!(check(wanted).is_ok(), "{wanted}");
            assert!(EnvFilter::try_new(log_filter(wanted)).is_ok(), "{wanted}");
        }
        for wrong in ["wran", "loop-hub", "debug,wran"] {
            assert!(check(wrong).is_err(), "{wrong}");
        }
    }
}
