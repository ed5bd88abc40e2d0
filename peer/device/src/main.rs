//! `loop-device`: reads the configuration, runs the device, prints where its page is. Never logic.

use std::{
    io::{self, IsTerminal, Write},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use anyhow::Context;
use clap::{CommandFactory, Parser, Subcommand};
use loop_device::{
    config::{Config, Options},
    passphrase, pdf, run,
};
use loop_net::{
    log_filter,
    paths::{self, Need},
    signals::StopSignals,
};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::EnvFilter;

/// Keeps your papers and conversations on your machine, and shares them with colleagues.
///
/// It prints the address of your page, which is also in the file `page-url` in the data folder. Ctrl-C stops
/// it. Nothing is lost by that, or by a power cut.
#[derive(Parser)]
#[command(name = "loop-device", version)]
struct Cli {
    #[command(flatten)]
    options: Options,
    /// Join a closed circle by the link of an invitation. You can also paste it on your page. The device
    /// remembers its circle, and from then on serves only the members.
    #[arg(long, env = "LOOP_DEVICE_JOIN", value_name = "LINK", hide_env_values = true)]
    join: Option<String>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Write the manual page of this program into a folder, as in the Debian package.
    #[command(hide = true)]
    ManPages {
        /// The folder.
        dir: PathBuf,
    },
}

fn main() -> ExitCode {
    if std::env::args_os().nth(1).is_some_and(|first| first == pdf::ARGUMENT) {
        return pdf::main();
    }
    match start(loop_net::settings::parse(Options::KEPT_EMPTY)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Where the log cannot be written the exit code says at least that something is wrong.
            let _ = writeln!(io::stderr(), "loop-device: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn start(cli: Cli) -> anyhow::Result<()> {
    if let Some(Command::ManPages { dir }) = &cli.command {
        return clap_mangen::generate_to(Cli::command(), dir).with_context(|| dir.display().to_string());
    }
    let config = Config::read(cli.options)?;
    log_filter::check(&config.log)?;
    let filter = EnvFilter::try_new(log_filter::normalize(&config.log))
        .with_context(|| format!("--log `{}` is no filter", config.log))?;
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).with_ansi(false);
    // Of a line that cannot be written it would say so in the same place, and panic: a full disk is no reason to stop.
    log.log_internal_errors(false).init();
    paths::DEVICE.check(&config.data_dir, Need::Write)?;
    if let Some(absence) = paths::DEVICE.absence(&config.data_dir) {
        tracing::info!("this device starts as a new one, because {absence}");
    }
    if let Some(warning) = paths::DEVICE.root_warning(&config.data_dir) {
        tracing::warn!("{warning}");
    }

    let passphrase = passphrase::of(&config.data_dir, config.passphrase_file.as_deref())
        .context("the passphrase cannot be read")?;
    let program = std::env::current_exe().context("this program cannot be found")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let shutdown = CancellationToken::new();
        stop_on_signal(shutdown.clone())?;
        if io::stderr().is_terminal() {
            stop_with_terminal(shutdown.clone())?;
        }
        let ready = |page: &str| println!("Your page: {page}");
        run(config, cli.join.as_deref(), passphrase, program, shutdown, ready)
            .await
            .map_err(anyhow::Error::from)
    });
    runtime.shutdown_timeout(Duration::from_millis(100));
    ended
}

/// Stops the device when its terminal is closed, because it would otherwise stay unlocked without its owner seeing it.
fn stop_with_terminal(shutdown: CancellationToken) -> io::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::spawn(async move {
        hangup.recv().await;
        // The signal can come before the terminal is gone, or from somebody else.
        while io::stderr().is_terminal() {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        shutdown.cancel();
    });
    Ok(())
}

/// The first signal asks the device to stop, a second one ends it.
fn stop_on_signal(shutdown: CancellationToken) -> anyhow::Result<()> {
    let mut signals = StopSignals::listen()?;
    tokio::spawn(async move {
        signals.recv().await;
        shutdown.cancel();
        signals.recv().await;
        std::process::exit(1);
    });
    Ok(())
}
