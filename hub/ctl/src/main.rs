//! `hubctl`: asks a group of hubs how things are, and changes them.

use std::{
    ffi::{OsStr, OsString},
    io::{self, ErrorKind, IsTerminal},
    process::ExitCode,
};

use loop_admin::{AdminError, usage_json};
use loop_hubctl::{Args, Environment, Width, run};
use loop_net::{
    io::Io,
    settings::{parse_from, process_variable},
};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let args = match read_args() {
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

/// A command that asks no hub needs nothing from the environment, so a mistake there does not stop it.
fn read_args() -> Result<Args, clap::Error> {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let (args, warnings) = parse_from::<Args>(&arguments, &process_variable, &[]).or_else(|error| {
        let typed = parse_from::<Args>(&arguments, &|_| None, &[])?;
        if typed.0.command.asks_hubs() { Err(error) } else { Ok(typed) }
    })?;
    // With --json, standard error has nothing but JSON.
    for warning in warnings.iter().filter(|_| !args.json) {
        eprintln!("hubctl: {warning}");
    }
    Ok(args)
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
