//! The command line: what can be said, and what `status` prints. Never runs a peer.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context;
use clap::{Args, Parser, Subcommand};
use loop_peer::{
    backend::embedded::TextEncoding,
    backend::embedded::is_in_use,
    config::{Config, Flags},
    contribution::Contribution,
    identity::Identity,
    io::{Io, disk_space},
    limits::Size,
    said::PAUSED,
    standing::Standing,
    zone::Zone,
};
use loop_proto::{disk_space::is_short, ids::PeerId, time::spelt};
use rusqlite::{Connection, OpenFlags};

use crate::{part::Part, php::PhpCommand, update::Update};

/// What stands below the options, where whoever asked for help looks first.
const TO_BEGIN: &str = "\
To start, use the join code from the hubs' operator:
  loop-peer --join-token hub.example:9080/7KQ3M-…

The peer stores forums in the folder ./loop-peer-data (--data-dir) until you stop it. Later starts
with the same folder need no code. If it does not work, add `doctor` to the end of the command: it
finds the problem and says how to fix it.";

/// Lends part of this machine to a group of hubs: stores forums, and processes what people write in them.
#[derive(Parser)]
#[command(name = "loop-peer", version, args_conflicts_with_subcommands = false, after_help = TO_BEGIN)]
pub struct Cli {
    /// Settings.
    #[command(flatten)]
    pub flags: Flags,
    /// Print the effective configuration, with secrets masked, and exit.
    #[arg(long)]
    pub print_config: bool,
    /// The same as `doctor`.
    #[arg(long, hide = true)]
    pub check: bool,
    /// What to do instead of running.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// What to do instead of running. The list of all shows the first paragraph of each.
#[derive(Subcommand)]
pub enum Command {
    /// Show whether this peer is connected, what it stores and has given, and whether it is safe to switch off.
    Status {
        /// As JSON.
        #[arg(long)]
        json: bool,
        /// Do not ask the hubs again if their last answer is at most this old. For programs that ask often.
        #[arg(long, value_name = "SECONDS", default_value_t = 0)]
        max_age: u64,
    },
    /// Hand everything over to other peers, in order to leave for good.
    ///
    /// The peer must run meanwhile. The command shows what is left, and ends when forums, files and the
    /// archive are on other peers. If you interrupt it, the handover goes on; only the hubs' operator can
    /// cancel that. Exit code 1: it cannot finish, and says why.
    Leave {
        /// Only start the handover. `status` shows how far it is.
        #[arg(long)]
        no_wait: bool,
    },
    /// Check what keeps this peer from working, and say how to fix it.
    ///
    /// Checks the settings, data folder, disk, database, and the connection to each hub. It changes nothing
    /// and can run beside a running peer. Put the peer's own options before this word. Exit code 1: there is
    /// a problem.
    Doctor {
        /// As JSON.
        #[arg(long)]
        json: bool,
    },
    /// Write forums to files.
    ///
    /// A stock MariaDB can load such a file into AtomJump's tables, and `import` can read it. With
    /// --for-hubs, the file is one for `hubctl import`, which adds the forums to a running group. The peer
    /// must be stopped. Files with imported forums contain e-mail addresses and password hashes: keep them
    /// private.
    Export(Export),
    /// Read forums from a file, or from a dump of an AtomJump server.
    ///
    /// The file was written by `export`, or it is an SQL dump of AtomJump's tables, with any number of
    /// forums: by mariadb-dump, mysqldump, phpMyAdmin or Adminer. It may be compressed, or in a zip or tar
    /// archive. From a folder, all SQL files are read, after its SHA256SUMS has been verified. The command
    /// lists what it leaves out, and why. If it is interrupted, run it again; it may read the same forums
    /// twice. It changes this data folder only: to bring the forums into a running group, use `export
    /// --for-hubs` next. The peer must be stopped. Exit code 3: rows were left out because their text is not
    /// valid UTF-8; export the database again as UTF-8, or use --encoding.
    Import(Import),
    /// Let your own AtomJump server process what is written in forums.
    ///
    /// That is its PHP with MySQL or MariaDB. Run `install` once, then run the peer with --backend php.
    Php {
        /// What to do.
        #[command(subcommand)]
        command: PhpCommand,
    },
    /// Turn a copied data folder into a new peer.
    ///
    /// For a copy of a folder, or of a virtual machine, whose original still runs: hubs accept only one of
    /// the two. Settings are kept. The next start needs a new join code, and fetches forums from the hubs
    /// again. The old database is renamed, not deleted. The peer must be stopped.
    ResetIdentity,
    /// Update a volunteer's virtual machine.
    ///
    /// The virtual machine does this by itself once a day, if its maker has set an address for updates.
    /// Everywhere else, update loop-peer the way it was installed.
    Update(Update),
    /// Write the manual pages of this program into a folder, as in the Debian package.
    #[command(hide = true)]
    ManPages {
        /// The folder.
        dir: PathBuf,
    },
}

/// Which forums are written, and where to.
#[derive(Args)]
pub struct Export {
    /// One forum, by its id (178) or name. Without it, all forums are written, each to its own file; existing
    /// files are not overwritten.
    pub forum: Option<String>,
    /// Write all forums to this one file, for `hubctl import`.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["forum", "out"])]
    pub for_hubs: Option<PathBuf>,
    /// Also include the accounts, and the owners and passwords of forums, from this file, which `hubctl
    /// backup` has written.
    #[arg(long, value_name = "FILE", requires = "for_hubs")]
    pub people: Option<PathBuf>,
    /// Output file or folder [default: forum-ID.sql; for all forums, the folder `forums`].
    #[arg(long, value_name = "PATH")]
    pub out: Option<PathBuf>,
    /// What was written, as JSON.
    #[arg(long)]
    pub json: bool,
}

/// What `import` reads, and how.
#[derive(Debug, clap::Args)]
pub struct Import {
    /// The file, or a folder or archive of such files.
    pub file: PathBuf,
    /// Time zone of the dumped server, because its dates are local: a name (Europe/Berlin) or an offset
    /// from UTC (+02:00). A dump needs it, and files of `export` do not.
    #[arg(long, value_name = "ZONE", allow_hyphen_values = true)]
    pub time_zone: Option<Zone>,
    /// The database to read, if the dump has several with AtomJump's tables.
    #[arg(long, value_name = "NAME")]
    pub database: Option<String>,
    /// The file's encoding, such as windows-1252, if it is not UTF-8, and neither a byte order mark nor the dump names it.
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<TextEncoding>,
    /// Repair UTF-8 that was encoded twice, by latin1 columns or by PowerShell.
    #[arg(long)]
    pub repair_text: bool,
    /// Import the dump although there are warnings about it.
    #[arg(long)]
    pub accept_warnings: bool,
    /// What was read, as JSON.
    #[arg(long)]
    pub json: bool,
}

/// The machine's name, as far as it can be shown.
pub fn machine_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name: String = name.trim().chars().filter(|c| !c.is_control()).take(64).collect();
    if name.is_empty() { "loop-peer".to_owned() } else { name }
}

/// What `status` prints of a folder whose volunteer gives so much, and whose own AtomJump server, if there is one, has these `obstacles`.
pub fn status(
    config: &Config,
    obstacles: Option<Vec<String>>,
    json: bool,
    max_age: Duration,
) -> anyhow::Result<String> {
    let dir = config.data_dir.as_path();
    let identity = Identity::load(dir)?;
    let kept = kept(dir)?;
    anyhow::ensure!(
        identity.is_some() || kept.is_some(),
        "{} is not a peer's data folder; name it with --data-dir",
        dir.display()
    );
    let peer_id = identity.as_ref().and_then(|identity| identity.peer_id).map(PeerId::get);
    let joined = identity.as_ref().map_or(0, |identity| identity.joined_at_ms);
    let (runs, now_ms) = (is_in_use(dir)?, Io::real().net.now_ms());
    let last_run = Contribution::load(dir);
    let limits = last_run.disk_limits(runs, config.limits);
    let file_bytes_max = last_run.file_limit(runs, config.content_bytes);
    let disk = disk_space(dir).map(|disk| (disk.free, limits.kept_free(disk.total)));
    let part = Part::read(dir, config.monthly_bytes, max_age, runs, now_ms);
    let standing = Standing::load(dir).unwrap_or_default();
    let (received, sent) = standing.traffic(now_ms);
    if json {
        let mut status = serde_json::json!({
            "data_dir": dir.display().to_string(),
            "runs": runs,
            "hub": standing.hub.filter(|_| runs),
            "since_ms": standing.since_ms,
            "trouble": standing.trouble,
            "peer_id": peer_id,
            "joined_at_ms": (joined > 0).then_some(joined),
            "cursor": kept.as_ref().map(|kept| kept.cursor),
            "forums": kept.as_ref().map(|kept| kept.forums),
            "users": kept.as_ref().map(|kept| kept.users),
            "kept_bytes": standing.kept_bytes,
            "received_today_bytes": received,
            "sent_today_bytes": sent,
            "free_bytes": disk.map(|(free, _)| free),
            "is_short_of_disk": disk.is_some_and(|(free, kept_free)| is_short(free, kept_free, false)),
            "own_server_obstacles": obstacles,
        });
        part.add_to(&mut status);
        return Ok(format!("{status:#}\n"));
    }
    let of_kept = |said: fn(&Kept) -> String| kept.as_ref().map_or("none yet".to_owned(), said);
    let rows = [
        ("data folder", dir.display().to_string()),
        ("state", state(runs, &standing, now_ms)),
        ("peer", peer_id.map_or("has not joined yet".to_owned(), |id| format!("p{id}"))),
        ("forums", of_kept(|kept| kept.forums.to_string())),
        ("users", of_kept(|kept| kept.users.to_string())),
    ];
    let usage = [
        ("space", space(standing.kept_bytes, limits.disk_bytes, file_bytes_max)),
        ("traffic", format!("{} received and {} sent today (UTC)", Size(received), Size(sent))),
        ("this month", part.month()),
        ("disk", disk.map_or("unknown".to_owned(), |(free, kept_free)| left(free, kept_free))),
        ("cursor", of_kept(|kept| format!("{}, the last task that it has applied", kept.cursor))),
    ];
    let own_server = obstacles.map(|obstacles| ("AtomJump", own_server(obstacles)));
    let rows = rows.into_iter().chain(part.rows()).chain(usage).chain(own_server);
    Ok(rows.map(|(name, value)| format!("{name:<13}{value}\n")).collect())
}

/// Whether the peer of a folder runs, and how it stands with the hubs.
fn state(runs: bool, standing: &Standing, now_ms: u64) -> String {
    let since = spelt(Duration::from_millis(now_ms.saturating_sub(standing.since_ms)));
    match (runs, &standing.hub, &standing.trouble) {
        (false, _, None) => "stopped".to_owned(),
        (false, _, Some(trouble)) => format!("stopped; its last trouble: {trouble}"),
        (true, Some(hub), _) => format!("runs, connected to {hub} for {since}"),
        (true, None, Some(trouble)) if trouble.starts_with(PAUSED) => trouble.clone(),
        (true, None, Some(trouble)) => format!("runs, without a hub for {since}: {trouble}"),
        (true, None, None) => "runs, and looks for a hub".to_owned(),
    }
}

/// What forums and files take of the disk, and what they may.
fn space(bytes: u64, bytes_max: u64, file_bytes_max: u64) -> String {
    let files = format!("images and files may take {} (--content-mib)", Size(file_bytes_max));
    match bytes_max {
        0 => format!("{} used; forums have no limit (--max-disk), and {files}", Size(bytes)),
        _ if file_bytes_max < bytes_max => {
            format!("{} used of {} (--max-disk); {files}", Size(bytes), Size(bytes_max))
        }
        _ => format!("{} used of {} (--max-disk)", Size(bytes), Size(bytes_max)),
    }
}

/// How the volunteer's own AtomJump server does.
fn own_server(obstacles: Vec<String>) -> String {
    match obstacles.first() {
        None => "executes what is written here".to_owned(),
        Some(first) => format!("does not execute: {first}"),
    }
}

/// What is left of the disk, and what that means.
fn left(free: u64, kept_free: u64) -> String {
    let (free, kept) = (Size(free), Size(kept_free));
    match is_short(free.0, kept_free, false) {
        true => format!(
            "{free} free, less than the {kept} that are to stay so (--min-free): no more forums and files are taken"
        ),
        false => format!("{free} free"),
    }
}

/// What is on disk.
struct Kept {
    cursor: u64,
    forums: u64,
    users: u64,
}

/// Read beside a peer that may be running; `None` before its first start.
fn kept(dir: &Path) -> anyhow::Result<Option<Kept>> {
    let path = dir.join("loop.sqlite3");
    if !path.exists() {
        return Ok(None);
    }
    let read = || -> rusqlite::Result<[i64; 3]> {
        let connection = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        connection.busy_timeout(Duration::from_secs(1))?;
        let all = "SELECT value, (SELECT count(*) FROM tbl_layer), (SELECT count(*) FROM tbl_user) FROM meta \
                   WHERE name = 'cursor'";
        connection.query_row(all, [], |row| Ok([row.get(0)?, row.get(1)?, row.get(2)?]))
    };
    let read = read().with_context(|| format!("{} cannot be read", path.display()))?;
    let [cursor, forums, users] = read.map(|number| u64::try_from(number).unwrap_or(0));
    Ok(Some(Kept { cursor, forums, users }))
}
