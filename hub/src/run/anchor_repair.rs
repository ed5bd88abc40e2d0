//! Repairs an anchor's folder while its hub runs, where no other peer could: a lost identity, and the only database.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};
use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN};
use loop_hub_ops::health::Health;
use loop_hub_recovery::{
    advice::RECOVER,
    losses::Losses,
    rebuild::{Merge, anchor_of, replace_secret},
};
use loop_peer::{
    backend::embedded::{Rebuild, Salvage, set_aside},
    identity::PeerSecret,
};
use loop_proto::ids::{HubId, PeerId};
use loop_raft_store::machine::{HubState, PeerState};
use tokio::{task::spawn_blocking, time::sleep};

const RETRY_AFTER: Duration = Duration::from_millis(100);
/// How often the noted losses are compared with what checks have found.
const LOSSES_EVERY: Duration = Duration::from_secs(1);

/// The hub has lost records that its anchor has. It must not give their ids to others.
#[derive(Debug, thiserror::Error)]
#[error(
    "the anchor has records up to {0}, and the Raft log ends before them: the log has lost its end, or the data folder was copied \
     while the hub ran"
)]
pub struct AheadOfLog(u64);

/// Waits until the state has all that was committed.
pub async fn catch_up(log: &AgreedLog) {
    while log.fresh(log.deadline(PROPOSE_WITHIN)).await.is_err() {
        sleep(RETRY_AFTER).await;
    }
}

/// The last record in the folder's database; `None`: the peer has to find out why that cannot be read.
pub async fn checked_cursor(log: &AgreedLog, dir: &Path) -> Result<Option<u64>> {
    let dir = dir.to_owned();
    let Some(cursor) = spawn_blocking(move || Salvage::cursor_in(&dir)).await? else { return Ok(None) };
    if cursor > log.read(HubState::newest) {
        catch_up(log).await;
        anyhow::ensure!(cursor <= log.read(HubState::newest), AheadOfLog(cursor));
    }
    Ok(Some(cursor))
}

/// Lets the hub's anchor keep its id and its copies under a secret that the hubs do not know. An empty folder in a group becomes a new
/// peer instead, because the old disk may come back.
pub async fn adopt_secret(log: &AgreedLog, hub: HubId, secret: &PeerSecret, has_rows: bool) -> Result<()> {
    let commands = log.read(|state| {
        let anchor = anchor_of(state, hub).filter(|anchor| has_rows || has_only_copy(state, anchor.id))?;
        state.peer_by_secret_hash(&secret.sha256()).is_none().then(|| replace_secret(anchor, secret.sha256()))
    });
    let Some(commands) = commands else { return Ok(()) };
    tracing::warn!(
        "the anchor's identity.json is missing or damaged: it gets a new secret, and keeps its copies"
    );
    for command in commands {
        log.propose(command, PROPOSE_WITHIN).await.context("cannot give the anchor a new secret")?;
    }
    Ok(())
}

fn is_only_peer(state: &HubState, anchor: PeerId) -> bool {
    state
        .peers()
        .all(|peer| peer.id == anchor || peer.state == PeerState::Removed || state.is_archive_only(peer.id))
}

fn has_only_copy(state: &HubState, anchor: PeerId) -> bool {
    is_only_peer(state, anchor) || state.forums_of(anchor).any(|forum| forum.serving().eq([anchor]))
}

/// Rebuilds the database if it ends before the log begins, and other peers cannot supply what it lacks.
pub async fn rebuild_if_stranded(log: &AgreedLog, hub: HubId, dir: PathBuf, cursor: u64) -> Result<()> {
    let stranded = |state: &HubState| {
        let anchor = anchor_of(state, hub).filter(|_| cursor < state.trimmed_through())?.id;
        (is_only_peer(state, anchor) || cursor == 0 && has_only_copy(state, anchor)).then_some(anchor)
    };
    let Some((anchor, state)) = log.read(|state| Some((stranded(state)?, state.clone()))) else {
        return Ok(());
    };
    spawn_blocking(move || rebuild(&state, anchor, &dir)).await?.context("cannot rebuild the database")
}

fn rebuild(state: &HubState, anchor: PeerId, dir: &Path) -> Result<()> {
    set_aside(dir, "damaged")?;
    let new = Rebuild::begin(dir)?;
    let mut merge = Merge::new(state, anchor, Some(&new));
    Salvage::of_set_aside(dir).iter().try_for_each(|database| merge.add_own(database, dir))?;
    let outcome = merge.finish(0)?;
    for forum in &outcome.overruled {
        tracing::warn!(%forum, "the anchor's subscribers are taken from the hubs' own list");
    }
    let (forums, lacks_settings) = (outcome.missing.keys().copied().collect(), !outcome.uncertain.is_empty());
    Losses { forums, lacks_settings, ..Losses::load(dir) }.store(dir)?;
    new.finish(state.newest())?;
    tracing::error!(
        missing_messages = outcome.missing.values().map(Vec::len).sum::<usize>(),
        lacks_settings,
        "the anchor's database was damaged, and is rebuilt from what could be read: `hubctl status` says what to do about the rest"
    );
    Ok(())
}

/// Keeps the folder's losses in the hub's status, and forgets those that a check has found repaired. Never returns.
pub async fn report_losses(health: &Health, dir: &Path) -> std::convert::Infallible {
    let mut losses = Losses::load(dir);
    health.note_lost(&losses.forums, &losses.paths);
    health.set_anchor_problem(losses.lacks_settings.then(|| {
        format!(
            "the anchor's database was damaged, so settings, subscriptions or old messages may be missing. To get them back, {RECOVER}. \
             If no backup has them, `recover --accept-loss` gives them up"
        )
    }));
    while losses != Losses::default() {
        sleep(LOSSES_EVERY).await;
        let ((forums, paths), mut left) = (health.unrepaired(), losses.clone());
        left.forums.retain(|forum| forums.binary_search(forum).is_ok());
        left.paths.retain(|path| paths.binary_search(path).is_ok());
        // This also repairs a damaged file. If the disk refuses, the next round tries again.
        if left == Losses::load(dir) || left.store(dir).is_ok() {
            losses = left;
        }
    }
    std::future::pending().await
}
