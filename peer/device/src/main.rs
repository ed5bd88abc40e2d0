//! `loop-device`: reads the configuration, runs the device, prints where its page is. Never logic.

use std::{
    io::{self, Write},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use anyhow::Context;
use clap::{CommandFactory, Parser, Subcommand};
use loop_device::{
    config::{Config, Options},
    passphrase, pdf, run_invited,
};
use loop_net::log_filter;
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
    let filter = EnvFilter::try_new(log_filter::normalize(&config.log))
        .with_context(|| format!("--log `{}` is no filter", config.log))?;
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).with_ansi(false);
    // Of a line that cannot be written it would say so in the same place, and panic: a full disk is no reason to stop.
    log.log_internal_errors(false).init();
    if let Some(warning) = log_filter::filter_warning(&config.log) {
        tracing::warn!("{warning}");
    }
    let passphrase = passphrase::of(&config.data_dir, config.passphrase_file.as_deref())
        .context("the passphrase cannot be read")?;
    let program = std::env::current_exe().context("this program cannot be found")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let shutdown = CancellationToken::new();
        stop_on_signal(shutdown.clone())?;
        let ready = |page: &str| println!("Your page: {page}");
        run_invited(config, cli.join.as_deref(), passphrase, program, shutdown, ready)
            .await
            .map_err(anyhow::Error::from)
    });
    runtime.shutdown_timeout(Duration::from_millis(100));
    ended
}

/// The first signal asks the device to stop, a second one ends it.
fn stop_on_signal(shutdown: CancellationToken) -> anyhow::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    tokio::spawn(async move {
        for stop in [true, false] {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            if stop { shutdown.cancel() } else { std::process::exit(1) }
        }
    });
    Ok(())
}
