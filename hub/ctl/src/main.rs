//! `hubctl`: asks a group of hubs how things are, and changes them.

use std::{
    ffi::OsStr,
    io::{self, ErrorKind, IsTerminal},
    process::ExitCode,
};

use clap::{CommandFactory, FromArgMatches, Parser, error::ErrorKind as UsageError};
use loop_admin::{AdminError, usage_json};
use loop_hubctl::{Args, Environment, Width, run};
use loop_net::io::Io;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = match Args::try_parse().or_else(as_typed) {
        Ok(args) => args,
        Err(error) => return unreadable(&error),
    };
    let env = Environment {
        now_ms: Io::system().now_ms(),
        input: io::stdin().lock(),
        out: io::stdout().lock(),
        err: io::stderr(),
        terminal: terminal(),
        asks: io::stdin().is_terminal() && io::stderr().is_terminal(),
    };
    match run(&args, env).await {
        Ok(()) => ExitCode::SUCCESS,
        // `hubctl forums | head` closes the pipe: nobody is left to be told.
        Err(AdminError::Print(error)) if error.kind() == ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => {
            match args.json {
                true => eprintln!("{}", error.json()),
                false => eprintln!("hubctl: {error}"),
            }
            ExitCode::from(error.exit_code())
        }
    }
}

/// The same without the environment: else clap's usage has what came from there as if it must be typed. What asks no hub needs nothing
/// from there.
fn as_typed(error: clap::Error) -> Result<Args, clap::Error> {
    if !error.use_stderr() || error.kind() == UsageError::DisplayHelpOnMissingArgumentOrSubcommand {
        return Err(error);
    }
    let typed = Args::command().mut_args(|arg| arg.env(None::<&'static str>));
    let args = Args::from_arg_matches(&typed.try_get_matches()?)?;
    if args.command.asks_hubs() { Err(error) } else { Ok(args) }
}

/// What clap says, as JSON where that was asked for. Help and version are no failures.
fn unreadable(error: &clap::Error) -> ExitCode {
    let json = std::env::args_os().any(|argument| argument == OsStr::new("--json"));
    if json && error.use_stderr() {
        eprintln!("{}", usage_json(&error.render().to_string()));
    } else if error.print().is_err() {
        return ExitCode::FAILURE;
    }
    ExitCode::from(if error.use_stderr() { 2 } else { 0 })
}

/// How wide standard output is, if it is a terminal.
fn terminal() -> Option<Width> {
    let out = io::stdout();
    out.is_terminal().then(|| {
        let columns = rustix::termios::tcgetwinsize(&out).map_or(0, |size| size.ws_col);
        Width::of_terminal(columns.into())
    })
}
