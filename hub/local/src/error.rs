//! Why a local system could not be started or steered. Each message says what to do next.

use std::{io, path::PathBuf, process::ExitStatus, time::Duration};

/// A failure of the launcher, in words for the person who started it.
#[derive(Debug, thiserror::Error)]
pub enum LocalError {
    /// Not a size Raft is for.
    #[error("{0} hubs were asked for; a group has 1, 3 or 5 (--hubs)")]
    Hubs(u16),
    /// The folder was written by another release.
    #[error(
        "{} has format {found}, and this release reads format {}. {}",
        folder.display(),
        loop_proto::hub_folder::FORMAT,
        if *found == 1 { "`make run` migrates it" } else { "It was written by a newer release: use that one" }
    )]
    OtherFormat {
        /// The data folder.
        folder: PathBuf,
        /// Its format.
        found: u32,
    },
    /// A folder of format 1 could not be migrated.
    #[error("the data was not migrated, and is unchanged: {0}")]
    Migration(String),
    /// More than one machine should run.
    #[error("{asked} peers were asked for; at most {max} run on one machine (--peers)")]
    Peers {
        /// What was asked for.
        asked: u16,
        /// The limit.
        max: u16,
    },
    /// A simulated round trip above the limit.
    #[error("a round trip of {asked_ms} ms was asked for; at most {max_ms} ms can be simulated ({flag})")]
    RoundTrip {
        /// What was asked for.
        asked_ms: u128,
        /// The limit.
        max_ms: u128,
        /// The flag that sets it.
        flag: &'static str,
    },
    /// The system gave no thread or file descriptor to a delaying proxy.
    #[error("cannot start the proxy that simulates distance: {0}")]
    Proxy(#[source] io::Error),
    /// A port range that leaves 1 to 65535.
    #[error("{count} ports from {first} on do not fit below 65536 ({flag})")]
    PortRange {
        /// The first port.
        first: u16,
        /// How many are needed.
        count: u16,
        /// The flag that sets it.
        flag: &'static str,
    },
    /// HTTP and gRPC would share a port.
    #[error(
        "port {0} would serve both HTTP and gRPC (the ports from --grpc-port on, and 100 and 200 above); move one of them"
    )]
    PortTwice(u16),
    /// Somebody else listens there.
    #[error(
        "port {port} ({what}) is in use; stop what listens there (`ss -ltnp` shows it) or choose other ports with {flag}"
    )]
    PortInUse {
        /// The port.
        port: u16,
        /// Whose it was to be.
        what: String,
        /// The flag that moves it.
        flag: &'static str,
    },
    /// No free port was found.
    #[error("no free port was found after {0} attempts")]
    NoFreePort(u32),
    /// The folder belongs to a system of another shape.
    #[error(
        "the data in {} was made with {saved}, now {asked} was asked for; use the same again, or another --data-dir",
        folder.display()
    )]
    OtherLayout {
        /// The data folder.
        folder: PathBuf,
        /// What it was made with.
        saved: String,
        /// What was asked for.
        asked: String,
    },
    /// Data of hubs, and no word of where they listen.
    #[error(
        "{} is missing, which says on which ports the hubs of this folder listen, though they have data: give the ports \
         they had with --http-port and --grpc-port (8080 and 9080 unless you chose others), or another --data-dir",
        .0.display()
    )]
    LayoutLost(PathBuf),
    /// None of the hubs can be started.
    #[error("none of the hubs can be started, so nothing was:\n{0}")]
    NoHub(String),
    /// A hub that cannot be replaced.
    #[error("hub-{id} was not replaced: {why}")]
    Replace {
        /// Its number.
        id: u64,
        /// What stands against it, and what to do.
        why: String,
    },
    /// Another launcher holds the folder.
    #[error("{} is in use by another loop-local; stop that one or choose another --data-dir", .0.display())]
    FolderInUse(PathBuf),
    /// A file or folder that cannot be used.
    #[error("cannot {doing} {}: {source}", path.display())]
    File {
        /// What was being done, as an infinitive.
        doing: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// A file of ours that says something else than we wrote.
    #[error("{} is damaged ({why}); remove it if you know which ports this system used", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// A binary that is not there.
    #[error(
        "no binary {name} in {}; build it with `make build`, or name its folder with --bin-dir or LOOP_BIN_DIR",
        looked_in.display()
    )]
    NoBinary {
        /// The binary.
        name: String,
        /// The folder in which it was looked for.
        looked_in: PathBuf,
    },
    /// A process that could not be started at all.
    #[error("cannot start {name} ({}): {source}", program.display())]
    Spawn {
        /// The process.
        name: String,
        /// Its binary.
        program: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// A process that ended before it was ready.
    #[error("{name} stopped while starting ({status}). The end of {}:\n{tail}", log.display())]
    Exited {
        /// The process.
        name: String,
        /// How it ended.
        status: ExitStatus,
        /// Its log.
        log: PathBuf,
        /// The log's last lines.
        tail: String,
    },
    /// A process that is alive but not ready in time.
    #[error("{name} was not ready within {within:?} ({last}). The end of {}:\n{tail}", log.display())]
    NotReady {
        /// The process.
        name: String,
        /// The time it had.
        within: Duration,
        /// What it answered last.
        last: String,
        /// Its log.
        log: PathBuf,
        /// The log's last lines.
        tail: String,
    },
    /// A signal for a process that is not running.
    #[error("{0} is not running")]
    NotRunning(String),
    /// A signal the system refused.
    #[error("cannot signal {name}: {source}")]
    Signal {
        /// The process.
        name: String,
        /// What the system said.
        source: io::Error,
    },
}
