//! Reads the data folders of hubs of format 1, and chooses the one that has every acknowledged write.

use std::{fs, io, path::Path};

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, Bytes};
use loop_proto::{
    hub_folder::{LOG_FOLDER, SNAPSHOT_FOLDER},
    v1,
};
use loop_raft_store::{
    log_store::{self, Engine, LogError, LogStoreConfig},
    raft_codec::snapshot_meta_from_proto,
    raft_types::{LogId, Membership, SnapshotMeta},
};
use openraft::{EntryPayload, RaftLogReader};
use prost::Message;

use crate::history::History;

const SNAPSHOT: &str = "current.snapshot";
const FILE_MAGIC: &[u8] = b"LOOPSNP\x01";
/// The state's magic, and the layout that release `e4db57e` writes.
const STATE_MAGIC: &[u8] = b"LOOPHUB\0\x02\0\0\0";

/// The snapshot and the log of one hub.
#[derive(Default)]
struct HubData {
    last: Option<LogId>,
    membership: Membership,
    snapshot: Option<Bytes>,
    commands: Vec<Bytes>,
}

/// Reads the hub with the most recent log. Among a majority of hubs, that one has every committed entry.
pub async fn read_newest(hubs: &[&Path], copies: &Path) -> Result<History> {
    ensure!(
        !hubs.is_empty(),
        "no folder of a hub is named: only hubs have the newest messages and the sessions"
    );
    let (mut newest, mut readable) = (HubData::default(), 0);
    for dir in hubs {
        match read(dir, &copies.join("hub")).await {
            // A hub that has lost its data says nothing about what was committed.
            Ok(hub) if hub.last.is_none() => {
                eprintln!("loop-migrate: {} is empty, and is skipped", dir.display())
            }
            Ok(hub) => {
                readable += 1;
                if hub.last > newest.last {
                    newest = hub;
                }
            }
            Err(error) => eprintln!("loop-migrate: {} is skipped: {error:#}", dir.display()),
        }
    }
    ensure!(readable > 0, "none of the hubs' folders can be read");
    let voters = newest.membership.voter_ids().count();
    ensure!(
        readable > voters / 2,
        "the group had {voters} hubs, and the folders of only {readable} can be read. Name those of a majority: fewer may \
         lack acknowledged messages"
    );
    History::read(newest.snapshot, newest.commands)
}

async fn read(dir: &Path, copy: &Path) -> Result<HubData> {
    let mut hub = HubData::default();
    match fs::read(dir.join(SNAPSHOT_FOLDER).join(SNAPSHOT)) {
        Ok(file) => {
            let (meta, frames) = split_snapshot(file.into())?;
            let membership = meta.last_membership.membership().clone();
            hub = HubData { last: meta.last_log_id, membership, snapshot: Some(frames), ..hub };
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error).context("cannot read its snapshot"),
    }
    // Opening a log writes to it.
    if copy.exists() {
        fs::remove_dir_all(copy)?;
    }
    copy_tree(&dir.join(LOG_FOLDER), copy).context("cannot copy its log into the work folder")?;
    let mut log = match log_store::open(LogStoreConfig::new(copy, Engine::Sled)) {
        Err(LogError::OtherEngine { .. }) => log_store::open(LogStoreConfig::new(copy, Engine::Segment)),
        opened => opened,
    }?;
    let first = hub.last.map_or(0, |last| last.index() + 1);
    for (entry, index) in log.try_get_log_entries(first..).await?.into_iter().zip(first..) {
        ensure!(entry.log_id.index() == index, "entry {index} is neither in its log nor in its snapshot");
        hub.last = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Normal(proposal) if is_of_format_2(&proposal.0) => {
                bail!("it is not of release e4db57e, and needs no migration")
            }
            EntryPayload::Normal(proposal) => hub.commands.push(proposal.0),
            EntryPayload::Membership(membership) => hub.membership = membership,
            EntryPayload::Blank => {}
        }
    }
    Ok(hub)
}

/// Every group of format 2 begins by raising its feature level, which format 1 does not have.
fn is_of_format_2(command: &[u8]) -> bool {
    matches!(
        v1::Command::decode(command),
        Ok(v1::Command { body: Some(v1::command::Body::RaiseLevel(_)), .. })
    )
}

/// Checks a snapshot file, and returns what it covers and its frames.
fn split_snapshot(mut file: Bytes) -> Result<(SnapshotMeta, Bytes)> {
    const DAMAGED: &str = "its snapshot is damaged";
    ensure!(file.starts_with(FILE_MAGIC), DAMAGED);
    file.advance(FILE_MAGIC.len());
    let (meta_bytes, meta_crc) = (file.try_get_u32()? as usize, file.try_get_u32()?);
    ensure!(file.get(..meta_bytes).is_some_and(|meta| crc32fast::hash(meta) == meta_crc), DAMAGED);
    let meta = v1::SnapshotMeta::decode(file.split_to(meta_bytes))?;
    ensure!(crc32fast::hash(&file) == meta.crc32 && file.len() >= STATE_MAGIC.len() + 4, DAMAGED);
    ensure!(file.starts_with(STATE_MAGIC), "it is not of release e4db57e, and needs no migration");
    // The state ends with a checksum of its own.
    Ok((snapshot_meta_from_proto(&meta)?, file.slice(STATE_MAGIC.len()..file.len() - 4)))
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            copy_tree(&entry.path(), &to.join(entry.file_name()))?;
        } else {
            // `fs::copy` would keep the permissions of a read-only backup.
            io::copy(&mut fs::File::open(entry.path())?, &mut fs::File::create(to.join(entry.file_name()))?)?;
        }
    }
    Ok(())
}
