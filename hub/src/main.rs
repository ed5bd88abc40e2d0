//! The hub's program: reads the configuration, sets up logs and signals, runs the hub.

mod group_file;
mod secret_store;
mod started_file;
mod weak_secret;

use std::{
    fs::DirBuilder,
    io::{self, Write},
    os::unix::{fs::DirBuilderExt, process::CommandExt},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::Context;
use clap::{CommandFactory, Parser, Subcommand, ValueEnum};
use loop_hub::{
    SECONDS,
    config::{Connections, HubConfig, MemoryBudget, Options, data_dir},
    doctor,
    environment::Environment,
    helper, recovery, run,
};
use loop_net::{
    doctor::Report,
    io::Io,
    log_filter,
    outgoing_proxy::OutgoingProxy,
    paths::{self, Need},
    settings,
    signals::{StopSignals, ignore_reload_signals},
    systemd,
    tls::HubTls,
};
use metrics_exporter_prometheus::PrometheusBuilder;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::CancellationToken;

/// As fast here as mimalloc, which keeps what was freed while the hub is idle. Its settings are in `malloc_conf.c`.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Under which words the help lists what a hub needs only in another server's place.
const CLASSIC: &str = "Replacing a node-multi-server-chat server";

/// A hub: serves AtomJump's browsers, agrees with the other hubs on what is written, and stores forums on
/// peers.
///
/// Options can also be set in the environment (LOOP_HUB_NODE_ID …) or in a TOML file with the same names
/// (node-id = 1). A flag overrides the environment, which overrides the file. The guides are in docs/operators; the
/// Debian package has them in /usr/share/doc/loop-hub/.
#[derive(Parser)]
// Without the precedence, `--standalone recover` would give the flag the value "recover".
#[command(name = "loop-hub", version, subcommand_precedence_over_arg = true)]
struct Cli {
    /// TOML file with any of the options below
    #[arg(long, env = "LOOP_HUB_CONFIG")]
    config: Option<PathBuf>,
    /// Print the effective configuration, with secrets masked, and exit
    #[arg(long)]
    print_config: bool,
    /// Check the configuration and exit
    #[arg(long)]
    check: bool,
    /// A file outside the data folder that the hub writes when it starts. While it exists, the hub refuses to begin a new server
    /// in an empty data folder, as after a disk was not mounted. This option has no place in the TOML file [default for a public
    /// server: a file in ~/.local/state/loop-hub]
    #[arg(long, value_name = "FILE", env = "LOOP_HUB_STARTED_FILE")]
    started_file: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
    /// `config.json` of node-multi-server-chat. This hub then replaces the server that --id names, and serves
    /// direct messages only
    #[arg(long, value_name = "FILE", requires = "id", help_heading = CLASSIC)]
    classic_config: Option<PathBuf>,
    /// The server in that file that this hub replaces, such as "server-1"
    #[arg(long, requires = "classic_config", help_heading = CLASSIC)]
    id: Option<String>,
    /// Log what that server logs, including everybody's names and messages, instead of the hub's own log
    #[arg(long, value_name = "FORMAT", requires = "classic_config", help_heading = CLASSIC)]
    log_format: Option<LogFormat>,
    /// What to do instead of running
    #[command(subcommand)]
    command: Option<Command>,
}

/// How a hub tells what it does.
#[derive(Clone, Copy, ValueEnum)]
enum LogFormat {
    /// As node-multi-server-chat
    Classic,
}

/// What to do instead of running. The list of all shows the first paragraph of each.
#[derive(Subcommand)]
enum Command {
    /// Check what keeps this hub from working, and say how to fix it
    ///
    /// Checks the settings, data folder, disk, ports, certificate, and the connection to each other hub. If the
    /// hub is stopped, it also reads all stored data, and finds damage. It
    /// changes nothing and can run beside a running hub; run it as the same user as the hub. Put the hub's
    /// own options first: loop-hub --config FILE doctor. Exit code 1: there is a problem
    Doctor {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Bring back a lost server from its peers, or repair a stopped standalone server whose files are damaged
    ///
    /// With --key-file, it waits at the lost server's address for the peers to dial in, and fills an empty data
    /// folder from their archive. Otherwise it saves all that can be read, takes the rest from a backup, and lists what is lost. The old files stay in
    /// the data folder, in damaged-DATE. If this is interrupted, run it again. Run it as the same user as the
    /// hub, and put the hub's own options first: loop-hub --config FILE recover --backup DIR. Exit codes: 1 it
    /// has failed; 3 the server is recovered, but something is lost
    Recover(recovery::Request),
    /// Write the manual pages of this program into a folder, as in the Debian package
    #[command(hide = true)]
    ManPages {
        /// The folder
        dir: PathBuf,
    },
}

/// This very program, also if the file it was started from has been replaced since.
const OWN_PROGRAM: &str = "/proc/self/exe";

/// The exit code of a recovery that has lost something.
const RECOVERED_WITH_LOSSES: u8 = 3;

fn main() -> ExitCode {
    // Huge pages nearly double the memory of an idle hub. Where they cannot be refused, it works all the same.
    let _ = rustix::thread::disable_transparent_huge_pages(true);
    if std::env::args_os().nth(1).is_some_and(|first| first == helper::ARGUMENT) {
        return helper::main();
    }
    if std::env::args_os().nth(1).is_some_and(|first| first == recovery::log_reader::ARGUMENT) {
        return recovery::log_reader::main(&std::env::args_os().skip(2).collect::<Vec<_>>());
    }
    match try_main() {
        Ok(code) => code,
        Err(error) => {
            // Where the log cannot be written the exit code says at least that something is wrong.
            let _ = writeln!(io::stderr(), "loop-hub: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn try_main() -> anyhow::Result<ExitCode> {
    // clap would replace the text of --help too, and its own summary of all options is several screens long.
    if std::env::args_os().any(|argument| argument == "-h") {
        Cli::command().override_help(include_str!("../short-help.txt")).get_matches();
    }
    let Cli {
        config: file,
        classic_config,
        id,
        log_format,
        options,
        print_config,
        check,
        started_file,
        command,
    } = settings::parse(Options::KEPT_EMPTY);
    if command.is_none() {
        ignore_reload_signals().context("cannot listen to signals")?;
    }
    if let Some(Command::ManPages { dir }) = &command {
        clap_mangen::generate_to(Cli::command(), dir).with_context(|| dir.display().to_string())?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(Command::Recover(request)) = &command {
        return recover(options, file.as_deref(), request);
    }
    let classic = classic_config.as_deref().zip(id.as_deref());
    let is_dry_run = print_config || check || command.is_some();
    let flags = options.clone();
    let config = read(options, file.as_deref(), classic, is_dry_run, started_file.as_deref());
    if let Some(Command::Doctor { json }) = command {
        let report = match &config {
            Ok(config) => look_after(config, file.as_deref())?,
            Err(error) => Report::without_settings(format!("{error:#}")),
        };
        print!("{}", if json { format!("{:#}\n", report.json()) } else { report.to_string() });
        return Ok(if report.is_fine() { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
    let config = config?;
    if print_config {
        print!("{}", config.to_options().to_toml().context("cannot print the configuration")?);
        return Ok(ExitCode::SUCCESS);
    }
    log_filter::check(&config.log)?;
    weak_secret::check(&config)?;
    if check {
        println!("the configuration is fine");
        return Ok(ExitCode::SUCCESS);
    }
    recovery::check_has_log(&config)?;
    run::claim_format(&config.data_dir).map_err(|error| run::HubError::data(&config.data_dir, error))?;
    if let Some(file) = &started_file {
        started_file::note(file)?;
    }
    let mut filter = config.log.clone();
    let mut format = if config.log_json { log_filter::LogFormat::Json } else { log_filter::LogFormat::Text };
    if let Some((file, id)) = classic.filter(|_| log_format.is_some()) {
        greet_as_original(&config, file, id);
        // Hubs in the place of such servers are in no group, and need none.
        filter = "warn,loop_hub_consensus::membership::entry=error,classic=trace".into();
        format = log_filter::LogFormat::Bare;
    }
    log_filter::start_log(&filter, format).with_context(|| format!("--log {:?}", config.log))?;
    log_doubts(&config.data_dir);
    let given = flags.or(file.as_deref().map(Options::from_file).transpose()?.unwrap_or_default());
    if started_file.is_none() && config.is_public() {
        started_file::note_by_default(&given);
    }
    let metrics =
        PrometheusBuilder::new().set_buckets(&SECONDS).and_then(PrometheusBuilder::install_recorder);
    let metrics = metrics.context("cannot set up metrics")?;
    loop_hub_edge::prepare_assets(config.assist.is_some());
    let runtime = runtime(config.threads).context("cannot start the threads")?;
    let env =
        with_tls(Environment::new(with_outgoing_proxy(Io::system())).with_helper(OWN_PROGRAM), &config)?;
    let mut env = env.with_memory_meter(MemoryBudget::meter());
    let stop = CancellationToken::new();
    let restart = CancellationToken::new();
    if let Some(key) = env.tls().map(HubTls::key) {
        env = env.with_secrets(secret_store::open(&config, &given, key, restart.clone()));
    }
    runtime.block_on(async {
        let shutdown = stop.child_token();
        tokio::spawn(stop_for_restart(restart.clone(), shutdown.clone()));
        let signals = StopSignals::listen().context("cannot listen to signals")?;
        tokio::spawn(stop_on_signal(signals, stop.clone()));
        if started_file.is_none() && !config.is_public() {
            let on_public = config.on_public.clone();
            tokio::spawn(async move {
                on_public.notified().await;
                started_file::note_by_default(&given);
            });
        }
        let listening = env.listening();
        tokio::spawn(async move {
            listening.notified().await;
            systemd::tell().await;
        });
        run::run(config, env, metrics, shutdown).await.map_err(anyhow::Error::from)
    })?;
    tracing::info!("stopped");
    if restart.is_cancelled() && !stop.is_cancelled() {
        drop(runtime);
        return Err(start_again()).context("cannot restart with the new secrets: start this hub again");
    }
    Ok(ExitCode::SUCCESS)
}

async fn stop_for_restart(restart: CancellationToken, shutdown: CancellationToken) {
    restart.cancelled().await;
    shutdown.cancel();
}

/// Replaces this process by a new hub with the same arguments. It keeps its process id, so it needs no service manager.
fn start_again() -> io::Error {
    // A process is named after its file, and people find a hub by that name.
    let program =
        std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| OWN_PROGRAM.into());
    let mut arguments = std::env::args_os();
    std::process::Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
}

/// Fails if anything but damage keeps this process from the hub's data.
fn check_folder(dir: &Path) -> Result<(), run::HubError> {
    paths::HUB
        .check(dir, Need::Write)
        .map_err(|obstacle| run::HubError::data(dir, io::Error::other(obstacle)))
}

/// Logs the signs of a start in the wrong folder, or as the wrong user.
fn log_doubts(dir: &Path) {
    if let Some(absence) = paths::HUB.absence(dir) {
        tracing::info!("this hub starts without data, because {absence}");
    }
    if let Some(warning) = paths::HUB.root_warning(dir) {
        tracing::warn!("{warning}");
    }
}

fn recover(
    mut options: Options,
    file: Option<&Path>,
    request: &recovery::Request,
) -> anyhow::Result<ExitCode> {
    if let Some(path) = file {
        options = options.or(Options::from_file(path)?);
    }
    let dir = data_dir(&options);
    check_folder(&dir)?;
    for peer in &request.peers {
        paths::PEER.check(peer, Need::Read).with_context(|| format!("--peer {}", peer.display()))?;
    }

    if request.key_file.is_some() {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&dir)
            .with_context(|| format!("cannot make {}", dir.display()))?;
    } else if !request.peers.is_empty() && !dir.exists() {
        run::claim_format(&dir)?;
    }
    let lock = recovery::Lock::take(&dir)?;
    let has_new_secret = request.key_file.is_none() && group_file::replace_if_damaged(&options)?;
    let recovered =
        recovery::recover(&read(options, None, None, true, None)?, request, Path::new(OWN_PROGRAM), &lock)?;
    let nothing = if has_new_secret { "Only the group secret is lost" } else { "Nothing is lost" };
    print!("{}", recovered.report.replace("Nothing is lost", nothing));
    Ok(ExitCode::from(if recovered.has_losses || has_new_secret { RECOVERED_WITH_LOSSES } else { 0 }))
}

/// A single thread has no other to wake for each message between its tasks.
fn runtime(threads: Option<usize>) -> std::io::Result<Runtime> {
    match threads {
        Some(1) => Builder::new_current_thread().enable_all().build(),
        Some(threads) => Builder::new_multi_thread().worker_threads(threads).enable_all().build(),
        None => Builder::new_multi_thread().enable_all().build(),
    }
}

/// Prints what the original server does as it starts.
fn greet_as_original(config: &HubConfig, file: &Path, id: &str) {
    println!("Loading config from: {}\nConfig loaded.\nMy id: {id}", file.display());
    println!("Listening for connections on port: {}", config.http_listen.port());
    println!("Attempting to connect to peers...");
    for (number, at) in config.cluster.iter().filter(|(number, _)| **number != config.hub_id.get()) {
        println!("Attempt connection to peer: server-{number} at: http://{}", at.http);
    }
}

/// The configuration of `options` and, where they say nothing, of the file, and then of a server of the original's configuration.
fn read(
    mut options: Options,
    file: Option<&Path>,
    classic: Option<(&Path, &str)>,
    is_dry_run: bool,
    started_file: Option<&Path>,
) -> anyhow::Result<HubConfig> {
    if let Some(path) = file {
        options = options.or(Options::from_file(path)?);
    }
    if let Some((path, id)) = classic {
        let join_token = format!("{:032x}", u128::from_be_bytes(Io::system().random_id()));
        options = options.or(Options::from_classic(path, id, join_token)?);
    }
    let dir = data_dir(&options);
    if let Some(file) = started_file.map(Path::to_owned).or_else(|| started_file::default_for(&options)) {
        started_file::check(&file, &options)?;
    }
    if !is_dry_run {
        check_folder(&dir)?;
        recovery::check_finished(&dir)?;
    }
    let stored = group_file::load(&options, is_dry_run);
    // A dry run needs no usable folder. But if it fails, the folder may be the cause.
    if stored.is_err() && dir.exists() {
        paths::HUB.check(&dir, Need::Read)?;
    }
    let stored = stored?;
    let is_self_contained = stored.is_some();
    let typed = options.clone();
    options = options.or(stored.unwrap_or_default());
    let available_mib = MemoryBudget::default_mib();
    // Not an error, because the file may have been printed on a larger machine.
    if let Some(asked) = options.memory_mib.filter(|asked| *asked > available_mib) {
        let _ = writeln!(
            io::stderr(),
            "loop-hub: --memory-mib {asked} is more than the {available_mib} MiB that this process can have, so it is {available_mib}"
        );
    }
    let asked_mib = options.memory_mib;
    let mib = asked_mib.map_or(available_mib, |asked| asked.min(available_mib));
    let memory = options.memory_mib.insert(mib).saturating_mul(1 << 20);
    let browsers = options.connections_max.unwrap_or_else(|| Connections::browsers_for(memory));
    let connections = Connections::within(raise_open_files(), Some(browsers))?;
    // Not an error, because the file may have been printed on a machine with a higher limit.
    if let Some(asked) = options.connections_max.filter(|asked| *asked > connections.browsers) {
        let _ = writeln!(
            io::stderr(),
            "loop-hub: --connections-max {asked} is more than the limit of open files allows, so it is {}: raise that limit \
             (`ulimit -n`, or LimitNOFILE= in a unit of systemd)",
            connections.browsers
        );
    }
    let config = HubConfig::try_from(options)?;
    let start_options = config.start_options.with_typed(&typed);
    Ok(HubConfig {
        connections,
        start_options,
        is_self_contained,
        memory: config.memory.growing_to(asked_mib),
        ..config
    })
}

/// Adds the proxy that `HTTPS_PROXY` names. A hub with a proxy that it cannot use starts all the same.
fn with_outgoing_proxy(io: Io) -> Io {
    match OutgoingProxy::from_variables(&settings::process_variable) {
        Ok(Some(proxy)) => {
            tracing::info!(%proxy, "webhooks, push and ACME try the proxy of HTTPS_PROXY first");
            io.with_outgoing_proxy(proxy)
        }
        Ok(None) => io,
        Err(why) => {
            tracing::warn!("{why}");
            io
        }
    }
}

/// What keeps a hub of this configuration from working.
fn look_after(config: &HubConfig, file: Option<&Path>) -> anyhow::Result<Report> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let report = runtime.block_on(doctor::examine(
        config,
        &Environment::new(Io::system()).with_helper(OWN_PROGRAM),
        file,
    ));
    // The system may look for a name for much longer than anybody waits.
    runtime.shutdown_timeout(Duration::ZERO);
    Ok(report)
}

/// The same outside with TLS, if the hub has what that is made of.
fn with_tls(env: Environment, config: &HubConfig) -> anyhow::Result<Environment> {
    let Some((tls, key)) = run::tls::of_group(config).context("cannot make a certificate")? else {
        return Ok(env);
    };
    match run::tls::write_join_string(config, key) {
        Ok(path) => {
            tracing::info!(path = %path.display(), "the join string is there, with the key by which others know these hubs")
        }
        Err(error) => tracing::warn!(%error, "cannot write down the join string"),
    }
    Ok(env.with_tls(tls))
}

/// Raises the limit of open files as far as the system lets this process. The limit then.
fn raise_open_files() -> u64 {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // If it cannot be raised, the present limit stands.
    let _unchanged = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// The first signal takes the hub down gracefully, the second one at once.
async fn stop_on_signal(mut signals: StopSignals, shutdown: CancellationToken) {
    signals.recv().await;
    tracing::info!("stopping; a second signal stops at once");
    shutdown.cancel();

    signals.recv().await;
    std::process::exit(130);
}
