//! Replay: makes a lost server's data folder from the archive on its peers.

mod coverage;
mod findings;
mod history;
mod install;
mod pool;
mod rescue;
mod search;

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use loop_archive::{Cipher, Folder, RecoveryKey, Store};
use loop_atomjump::dates::utc;
use loop_hub_consensus::membership::claim_format;
use loop_peer::{backend::embedded::Salvage, identity::Identity};
use loop_proto::hub_folder::{ANCHOR_FOLDER, GROUP_FILE, LOG_FOLDER, RECOVERY_FOLDER, SNAPSHOT_FOLDER};
use loop_raft_store::machine::{HubState, ID_JUMP_MIN};

use self::{
    history::position,
    install::Install,
    rescue::Visits,
    search::{Found, Search},
};
use crate::{
    config::RecoveryConfig,
    exchange::{self, DOWNLOAD_FOLDER, Preparation},
    outside::Outside,
    report::{self, Report, listed},
};
pub use rescue::RescuePort;

/// What the operator has asked for. `loop-hub recover --help` explains the options.
pub struct Request {
    /// This key opens the archive.
    pub key: RecoveryKey,
    /// This is `--yes`.
    pub yes: bool,
    /// This says how long to wait for peers.
    pub wait_s: Option<u64>,
    /// This chooses one of several histories.
    pub history: Option<String>,
    /// These are data folders of peers.
    pub peers: Vec<PathBuf>,
    /// The replay may go on although something is lost.
    pub accept_loss: bool,
}

/// Recovers into the empty data folder, and returns the report for the operator. An error leaves the folder empty. An interruption
/// leaves what was fetched, for the next run.
pub fn run(
    config: &RecoveryConfig,
    request: &Request,
    outside: &Outside,
    port: RescuePort<'_>,
) -> Result<String> {
    let data_dir = &config.hub.data_dir;
    let is_prepared = data_dir.join(RECOVERY_FOLDER).exists();
    let prepared = if is_prepared { Ok(()) } else { prepare(config, request, outside, port) };
    let downloads = data_dir.join(DOWNLOAD_FOLDER);
    if downloads.exists() {
        fs::remove_dir_all(downloads)?;
    }
    prepared.context("nothing was changed")?;

    claim_format(data_dir)?;
    let finished = exchange::finish(data_dir, "none")
        .context("cannot move the new files: mend that, and run this again")?;
    let (report, aside) = finished.context("the new files are gone")?;
    exchange::remove_if_empty(&aside)?;
    let losses = if report::names_loss(&report) { ", with the losses above" } else { "" };
    Ok(format!("{report}The server is recovered{losses}. Start it, and keep the old one off.\n"))
}

fn prepare(
    config: &RecoveryConfig,
    request: &Request,
    outside: &Outside,
    port: RescuePort<'_>,
) -> Result<()> {
    let data_dir = &config.hub.data_dir;
    ensure!(
        config.has_anchor,
        "a server is recovered with --standalone. Further hubs can join it afterwards"
    );
    ensure!(
        [LOG_FOLDER, SNAPSHOT_FOLDER, ANCHOR_FOLDER, GROUP_FILE]
            .iter()
            .all(|name| !data_dir.join(name).exists()),
        "{} has the data of a hub: move it away, or name an empty folder with --data-dir",
        data_dir.display()
    );

    let cipher = Cipher::new(&request.key);
    let downloads = Folder::create(&data_dir.join(DOWNLOAD_FOLDER))?;
    let visits = Arc::<Visits>::default();
    let copies = Search::new(&cipher, &downloads, request.history.as_deref());
    let runtime = (outside.new_runtime)()?;
    let found = runtime.block_on(search(config, request, port, copies, visits.clone()))?;
    drop(runtime);

    let mut report = findings::describe(&found);
    let Found { generation, rejected, archive_only, .. } = found;
    let end = position(&generation.head);
    if !request.yes {
        confirm(&report)?;
    }

    eprintln!("rebuilding the server as of {}", utc(end.at_ms));
    let work = Preparation::begin(data_dir).context("cannot write into the data folder")?;
    // The volunteers may be lost too, so the anchor takes all that fits on the disk, even above its own limit.
    let room = loop_net::disk::free(data_dir)? / 4 * 3;
    let mut rebuilt =
        generation.rebuild(&cipher, &downloads, &work.new.join(ANCHOR_FOLDER), room, &mut |_, _| {})?;
    rebuilt.salvaged.ids_elsewhere = rejected.iter().map(|history| history.next_ids).collect();
    if shows_other_recovery(&visits, &rebuilt.state) {
        report.note("a peer has worked for another recovered server, so the ids jump further".to_owned());
        // That server's source may have been of any age.
        rebuilt.salvaged.forked_at_ms = Some(0);
    }
    if !archive_only.is_empty() {
        findings::name_unused(&generation, &rebuilt, &mut report);
    }
    warn_of_old_peers(&visits, rebuilt.state.newest(), &mut report);
    warn_of_unknown_peers(&visits, &rebuilt.state, &mut report);
    let install = Install {
        config,
        outside,
        new: &work.new,
        peers: &request.peers,
        settings: &generation.settings,
        index: end.index,
    };
    install.run(rebuilt, &mut report)?;
    work.commit(&report.to_string()).context("cannot write into the data folder")
}

async fn search(
    config: &RecoveryConfig,
    request: &Request,
    port: RescuePort<'_>,
    mut search: Search<'_>,
    visits: Arc<Visits>,
) -> Result<Found> {
    for dir in &request.peers {
        add_folder(&mut search, dir, &visits).await?;
    }
    if request.peers.is_empty() {
        let callers = rescue::listen(port, visits.clone()).await?;
        eprintln!("waiting for peers at {}", config.hub.own_node().grpc_addr);
        search.listen(callers, visits, request.wait_s.map(Duration::from_secs)).await?;
    } else {
        search.download().await?;
        search.download_fuller().await?;
    }
    search.finish(request.accept_loss).await
}

async fn add_folder(search: &mut Search<'_>, dir: &Path, visits: &Visits) -> Result<()> {
    ensure!(dir.is_dir(), "--peer {}: there is no such folder", dir.display());
    let folder = Folder::of_peer(dir);
    let secret_hash = Identity::load(dir).ok().flatten().map(|identity| identity.secret.sha256());
    if let Some((hash, cursor)) = secret_hash.zip(Salvage::cursor_in(dir)) {
        // Several folders may be copies of one peer.
        visits.cursors.lock().entry(hash).and_modify(|last| *last = cursor.max(*last)).or_insert(cursor);
    }
    search.add(dir.display().to_string(), secret_hash, &folder.fetch(None).await?, folder);
    Ok(())
}

/// A peer can offer an old archive, and only the operator knows when the server was lost.
fn confirm(found: &Report) -> Result<()> {
    eprint!("{found}Whatever was written later is lost. Type yes to recover the server as of that time: ");
    io::stderr().flush()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    ensure!(
        answer.trim().eq_ignore_ascii_case("yes"),
        "the recovery was not confirmed; a script gives --yes"
    );
    Ok(())
}

fn shows_other_recovery(visits: &Visits, state: &HubState) -> bool {
    let cursors = visits.cursors.lock();
    cursors.iter().any(|(hash, cursor)| {
        *cursor >= state.newest() + ID_JUMP_MIN && state.peer_by_secret_hash(hash).is_some()
    })
}

fn warn_of_old_peers(visits: &Visits, last_record: u64, report: &mut Report) {
    let old_peers = visits.old_peers.lock();
    let ahead: Vec<_> =
        old_peers.iter().filter(|(_, cursor)| **cursor > last_record).map(|(peer, _)| peer).collect();
    if !ahead.is_empty() {
        report.note(format!(
            "{} may have later messages, but are older than release 1.0.0. To keep those, have them upgraded before the server starts",
            listed(&ahead)
        ));
    }
}

fn warn_of_unknown_peers(visits: &Visits, state: &HubState, report: &mut Report) {
    let secrets = visits.secret_hashes.lock();
    let unknown = secrets.iter().filter(|(_, hash)| state.peer_by_secret_hash(hash).is_none());
    let unknown: Vec<_> = unknown.map(|(peer, _)| peer).collect();
    if !unknown.is_empty() {
        report.note(format!(
            "the archive does not know {}, who may have joined later. They keep their data, and need new invitations",
            listed(&unknown)
        ));
    }
}
