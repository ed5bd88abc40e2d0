//! What `loop-hub doctor` says about the files in the data folder.

use std::{path::Path, time::Duration};

use anyhow::{Context, Result};
use loop_hub_consensus::membership::check_format;
use loop_net::doctor::{Line, is_locked};
use loop_peer::backend::{BackendError, embedded::look_over};
use loop_proto::hub_folder::{ANCHOR_FOLDER, LOG_FOLDER, SNAPSHOT_FOLDER};
use loop_raft_store::log_store::disk::LOCK;

use super::examine::Examined;
use crate::{
    advice::{RECOVER, is_alone, remedy},
    config::RecoveryConfig,
    exchange::check_finished,
    losses::Losses,
    stored::read_snapshot,
};

const WHAT: &str = "data";
/// While a running anchor's database is read, its write-ahead log cannot shrink.
const DATABASE_WITHIN: Duration = Duration::from_secs(10);

/// `program` is this program. Nothing is said about a folder that has no data, or another format.
pub fn check(config: &RecoveryConfig, program: &Path) -> Vec<Line> {
    let dir = &config.hub.data_dir;
    let has_data = [LOG_FOLDER, SNAPSHOT_FOLDER, ANCHOR_FOLDER].iter().any(|name| dir.join(name).exists());
    let found = check_finished(dir).and_then(|()| {
        if !has_data || check_format(dir).is_err() {
            return Ok(Vec::new());
        }
        let scratch = tempfile::tempdir().context("cannot make a temporary folder")?;
        match is_locked(&dir.join(LOG_FOLDER).join(LOCK))? {
            true => of_running(config, scratch.path()),
            false => of_stopped(config, program, scratch.path()),
        }
    });
    found.unwrap_or_else(|error| vec![Line::wrong(WHAT, format!("{error:#}"), "")])
}

fn of_stopped(config: &RecoveryConfig, program: &Path, scratch: &Path) -> Result<Vec<Line>> {
    let Examined { stored, anchor_damage, .. } = Examined::read(config, program, scratch, None, &[])?;
    let of_log =
        stored.damage.into_iter().map(|damage| Line::wrong(WHAT, damage, remedy(is_alone(&config.hub))));
    let lines: Vec<Line> =
        of_log.chain(anchor_damage.into_iter().map(|damage| of_anchor(config, damage))).collect();
    Ok(if lines.is_empty() { vec![Line::fine(WHAT, "no file is damaged")] } else { lines })
}

fn of_running(config: &RecoveryConfig, scratch: &Path) -> Result<Vec<Line>> {
    let anchor = config.hub.data_dir.join(ANCHOR_FOLDER);
    let rewrite = "do not stop the hub, which still has all of it in memory: `hubctl erase wait` has it write a new one";
    let database = match look_over(&anchor, DATABASE_WITHIN) {
        Err(BackendError::Damaged(damage)) => Some(of_anchor(config, format!("the anchor's {damage}"))),
        _ => None,
    };
    let lines = [
        read_snapshot(&config.hub, scratch)?.err().map(|damage| Line::wrong(WHAT, damage, rewrite)),
        database,
        (Losses::load(&anchor) != Losses::default()).then(|| {
            Line::wrong(
                WHAT,
                "the anchor has lost something by damage",
                "`hubctl status` says what, and what to do",
            )
        }),
        Some(Line::note(
            WHAT,
            "the log, messages and files are not read while the hub runs",
            "`hubctl check` reads the last two",
        )),
    ];
    Ok(lines.into_iter().flatten().collect())
}

fn of_anchor(config: &RecoveryConfig, damage: String) -> Line {
    match is_alone(&config.hub) {
        true => Line::wrong(WHAT, damage, RECOVER),
        false => Line::note(
            WHAT,
            damage,
            "run `hubctl check` while the hub runs, which repairs that from other copies",
        ),
    }
}
