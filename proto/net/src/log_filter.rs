//! What a program logs of the crates that it is made of, and in which form.

use std::io;

use tracing_subscriber::{EnvFilter, filter::ParseError};

/// Those that speak with other machines. Some write a line for each of a few bytes that anybody can send, or many a second while another
/// hub is away: in the end the disk would be full of them.
const TALKATIVE: [&str; 7] = ["engineioxide", "h2", "hyper", "openraft", "rustls", "tonic", "tungstenite"];

/// The filter for a program's log, where `wanted` is asked for. Of these crates that means errors only, unless it names them.
pub fn log_filter(wanted: &str) -> String {
    let quiet = TALKATIVE.map(|name| format!("{name}=error"));
    format!("error,{},{wanted}", quiet.join(","))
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
