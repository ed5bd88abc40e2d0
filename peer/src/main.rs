//! `loop-peer`: reads the configuration, opens the backend, runs the peer with the real outside. Never logic.

mod cli;
mod copies;
mod part;
mod php;
mod reset;
mod review;
mod update;

use std::{
    io::{self, Write},
    path::Path,
    process::ExitCode,
    time::Duration,
};

use anyhow::Context;
use clap::CommandFactory;
use loop_net::{
    doctor::Report,
    log_filter::{self, LogFormat, start_log},
    paths::{self, Need},
    settings,
    signals::{StopSignals, ignore_reload_signals},
    systemd,
};
use loop_peer::{
    config::{Config, Flags},
    io::Io,
    said::ENDED,
};
use tokio_util::sync::CancellationToken;

use cli::{Cli, Command};

/// Many small messages make many small allocations: measured, a tenth less time for a write through the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// After this long a stop is enforced. Nothing is lost by it: the cursor says what is on disk.
const STOP_WITHIN: Duration = Duration::from_secs(3);

/// The exit code of an import that has left out rows in another character set. Whoever mistypes an option gets 2.
const UNREADABLE: u8 = 3;

fn main() -> ExitCode {
    match start(settings::parse(Flags::KEPT_EMPTY)) {
        Ok(code) => code,
        Err(error) => {
            // Where the log cannot be written the exit code says at least that something is wrong.
            let _ = writeln!(io::stderr(), "{ENDED}{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn start(mut cli: Cli) -> anyhow::Result<ExitCode> {
    if cli.check && !cli.print_config {
        cli.command.get_or_insert(Command::Doctor { json: false });
    }
    if cli.command.is_none() {
        ignore_reload_signals().context("cannot listen to signals")?;
    }
    if let Some(Command::ManPages { dir }) = &cli.command {
        clap_mangen::generate_to(Cli::command(), dir).with_context(|| dir.display().to_string())?;
        return Ok(ExitCode::SUCCESS);
    }
    let config = Config::read(cli.flags, &cli::machine_name());
    let config = config.and_then(|config| config.check_units().map(|()| config));
    if let Some(Command::Doctor { json }) = cli.command {
        let report = match &config {
            Ok(config) => look_after(config)?,
            Err(error) => Report::without_settings(error),
        };
        print!("{}", if json { format!("{:#}\n", report.json()) } else { report.to_string() });
        return Ok(if report.is_fine() { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
    let config = &config?;
    log_filter::check(&config.log)?;
    for warning in &config.warnings {
        let _ = writeln!(io::stderr(), "loop-peer: {warning}");
    }
    let dir = &config.data_dir;
    if matches!(
        cli.command,
        Some(Command::Leave { .. } | Command::Export(_) | Command::Import(_) | Command::ResetIdentity)
    ) {
        paths::PEER.check(dir, Need::Write)?;
    }
    let explained = |error| explain(dir, error);
    let mut code = ExitCode::SUCCESS;
    let printed = match cli.command {
        Some(Command::Status { json, max_age }) => {
            let max_age = Duration::from_secs(max_age);
            Some(cli::status(config, php::obstacles(config)?, json, max_age).map_err(explained)?)
        }
        Some(Command::Leave { no_wait }) => {
            Some(review::leave(dir, !no_wait, &mut io::stdout()).map_err(explained)?)
        }
        Some(Command::Export(export)) => Some(copies::export(dir, export)?),
        Some(Command::Import(import)) => {
            let (printed, is_readable) = copies::import(dir, import)?;
            if !is_readable {
                code = ExitCode::from(UNREADABLE);
            }
            Some(printed)
        }
        Some(Command::Php { command }) => Some(php::run(config, &command)?),
        Some(Command::ResetIdentity) => Some(reset::reset(dir).map_err(explained)?),
        Some(Command::Update(what)) => Some(update::run(&what)?),
        Some(Command::Doctor { .. } | Command::ManPages { .. }) | None => None,
    };
    if let Some(printed) = printed {
        print!("{printed}");
        return Ok(code);
    }
    if cli.print_config {
        print!("{}", config.print());
        return Ok(ExitCode::SUCCESS);
    }
    run(config)
}

/// Adds to the error of a command what may be wrong with the choice of the data folder.
fn explain(dir: &Path, error: anyhow::Error) -> anyhow::Error {
    match (paths::PEER.check(dir, Need::Read), paths::PEER.absence(dir)) {
        (Err(obstacle), _) => obstacle.into(),
        (Ok(()), Some(absence)) => anyhow::anyhow!("{error:#}; {}", absence.remedy),
        (Ok(()), None) => error,
    }
}

/// Runs the peer, unless something keeps it from its data folder.
fn run(config: &Config) -> anyhow::Result<ExitCode> {
    paths::PEER.check(&config.data_dir, Need::Write)?;
    start_log(&config.log, LogFormat::Text)
        .with_context(|| format!("--log `{}` is no filter", config.log))?;
    if let Some(absence) = paths::PEER.absence(&config.data_dir) {
        tracing::info!("this peer starts as a new one, because {absence}");
    }
    if let Some(warning) = paths::PEER.root_warning(&config.data_dir) {
        tracing::warn!("{warning}");
    }

    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ended = runtime.block_on(serve(config));
    // A read that is still on its way to the disk must not hold up the end.
    runtime.shutdown_timeout(Duration::from_millis(100));
    ended
}

/// What keeps a peer of these settings from working.
fn look_after(config: &Config) -> anyhow::Result<Report> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let report = runtime.block_on(loop_peer::examine(config, &Io::real()));
    // The system may look for a name for much longer than anybody waits.
    runtime.shutdown_timeout(Duration::ZERO);
    Ok(report)
}

/// Runs until a signal stops it.
async fn serve(config: &Config) -> anyhow::Result<ExitCode> {
    let shutdown = CancellationToken::new();
    stop_on_signal(shutdown.clone())?;
    tokio::spawn(systemd::tell());
    loop_peer::serve(config, &Io::real, &shutdown).await?;
    Ok(ExitCode::SUCCESS)
}

/// The first signal asks the peer to stop; a second one, or too long a stop, ends the process.
fn stop_on_signal(shutdown: CancellationToken) -> anyhow::Result<()> {
    let mut signals = StopSignals::listen()?;
    tokio::spawn(async move {
        signals.recv().await;
        tracing::info!("stopping");
        shutdown.cancel();
        tokio::select! {
            () = signals.recv() => {}
            () = tokio::time::sleep(STOP_WITHIN) => {}
        }
        tracing::warn!("stopped without waiting; whatever was not on disk comes again from the hubs");
        std::process::exit(1);
    });
    Ok(())
}
