//! Reads the data folders of hubs of format 1, and chooses the one that has every acknowledged write.

use std::{collections::BTreeSet, fs, io, path::Path};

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
use sha2::{Digest, Sha256};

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
    /// The hash of the log's files.
    files_sha256: [u8; 32],
}

/// Reads the hub with the most recent log. Among a majority of hubs, that one has every committed entry.
pub async fn read_newest(hubs: &[&Path], copies: &Path, accepts_loss: bool) -> Result<History> {
    ensure!(
        !hubs.is_empty(),
        "no folder of a hub is named: only hubs have the newest messages and the sessions"
    );
    let (mut newest, mut readable, mut distinct) = (HubData::default(), 0, BTreeSet::new());
    for dir in hubs {
        match read(dir, &copies.join("hub")).await {
            // A hub that has lost its data says nothing about what was committed.
            Ok(hub) if hub.last.is_none() => {
                eprintln!("loop-migrate: {} is empty, and is skipped", dir.display())
            }
            Ok(hub) => {
                readable += 1;
                distinct.insert(hub.files_sha256);
                if hub.last > newest.last {
                    newest = hub;
                }
            }
            Err(error) => eprintln!("loop-migrate: {} is skipped: {error:#}", dir.display()),
        }
    }
    ensure!(readable > 0, "none of the hubs' folders can be read");
    let voters = newest.membership.voter_ids().count();
    // A folder does not say which hub it is of. Equal ones may be copies of the same, so they count only in a complete set.
    ensure!(
        readable >= voters || distinct.len() > voters / 2 || accepts_loss,
        "the group had {voters} hubs, and only {} different folders can be read. Name those of a majority: fewer may lack \
         acknowledged messages. If the others are gone for good, set LOOP_MIGRATE_ACCEPT_LOSS=true",
        distinct.len()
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
    let mut sha = Sha256::new();
    copy_tree(&dir.join(LOG_FOLDER), copy, &mut sha).context("cannot copy its log into the work folder")?;
    hub.files_sha256 = sha.finalize().into();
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

/// Copies a folder, and adds the contents of its files to `sha`.
fn copy_tree(from: &Path, to: &Path, sha: &mut Sha256) -> io::Result<()> {
    fs::create_dir(to)?;
    let mut names: Vec<_> =
        fs::read_dir(from)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<_>>()?;
    names.sort();
    for name in names {
        if from.join(&name).is_dir() {
            copy_tree(&from.join(&name), &to.join(&name), sha)?;
        } else {
            let content = fs::read(from.join(&name))?;
            sha.update(&content);
            fs::write(to.join(&name), content)?;
        }
    }
    Ok(())
}
