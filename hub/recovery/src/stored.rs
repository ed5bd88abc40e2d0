//! Reads the replicated state of a stopped hub as far as its snapshot and log allow, and writes a state as a new snapshot and log.
//!
//! It works on copies, because opening a log or a snapshot changes their folders.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    path::Path,
    sync::Arc,
};

use anyhow::{Context, Result};
use loop_hub_consensus::{
    config::ConsensusConfig,
    membership::{Folder, Identity, whose},
};
use loop_proto::{
    hub_folder::{ANCHOR_FOLDER, LOG_FOLDER, SNAPSHOT_FOLDER},
    v1::{self, command::Body},
};
use loop_raft_store::{
    adapter::{Restored, StateReader, write_snapshot},
    log_store::{self, LogStoreConfig, Sink, disk::RealDir, salvage},
    machine::{self, Bounds, HubState},
    raft_codec::{hub_node_from_proto, log_id_from_proto, vote_from_proto},
    raft_types::{Membership, SnapshotMeta, StoredMembership},
};
use openraft::{EntryPayload, storage::RaftLogStorage};

use crate::{
    advice::cause,
    entry_file::EntryFile,
    log_reader::{self, copy_folder},
    outside::Outside,
    plan::Log,
    site_notes::{SiteNotes, store_key},
};

/// What a hub's own files have.
pub struct Stored {
    /// The state after the last entry to which nothing is missing. If the beginning is lost, it is that of a new group.
    pub state: HubState,
    /// Whether that is the last entry that was written.
    pub log: Log,
    /// An index that no entry has had.
    pub next_index: u64,
    /// The newest list of hubs that could be read.
    pub members: Option<Membership>,
    /// The ids of the folder and of its group, as far as they are known; else 0.
    pub identity: Identity,
    /// Commands about images from entries that could not be applied. They alone say which file has which name.
    pub later_images: Vec<Body>,
    /// What is wrong, each in a sentence.
    pub damage: Vec<String>,
}

impl Stored {
    /// `program` is this program, and `scratch` an empty folder.
    pub fn read(config: &ConsensusConfig, program: &Path, scratch: &Path) -> Result<Self> {
        let (log, hub) = (config.data_dir.join(LOG_FOLDER), config.hub_id.get());
        let mut stored = Self {
            state: HubState::new(Bounds::STANDARD),
            log: Log::Whole,
            next_index: 0,
            members: None,
            identity: Identity { hub, folder: 0, group: 0 },
            later_images: Vec::new(),
            damage: Vec::new(),
        };
        // The log comes first, so that its reader has ended before the state takes memory.
        let (entries, damage) = read_log(config, program, scratch)?;
        match read_snapshot(config, scratch)? {
            Ok(snapshot) if snapshot.applied_index() == 0 => {}
            Ok(snapshot) => {
                let (state, index) = snapshot.copy();
                (stored.state, stored.next_index) = (state, index + 1);
                stored.members = Some(snapshot.membership().membership().clone());
            }
            Err(damage) => stored.damage.push(damage),
        }
        stored.damage.extend(damage);
        let end = salvage::acknowledged_end(&log);
        stored.log = Log::judge(stored.next_index, &entries.indexes(), end);
        stored.replay(&entries, end.unwrap_or(0), config.known_level)?;
        let snapshots = config.data_dir.join(SNAPSHOT_FOLDER);
        stored.damage.extend(match stored.log {
            Log::Broken if stored.damage.is_empty() => {
                Some(format!("the snapshot in {} is missing or too old for the log", snapshots.display()))
            }
            Log::EndUnknown => {
                Some(format!("the Raft log in {} is missing, or may have lost its end", log.display()))
            }
            Log::Whole | Log::Broken => None,
        });
        stored.read_identity(&log);
        Ok(stored)
    }

    /// Stops applying at the first entry that is missing: later ones name forums and users by ids that it may have given out.
    fn replay(&mut self, entries: &EntryFile, acknowledged_end: u64, known_level: u32) -> Result<()> {
        let mut is_unbroken = true;
        for entry in entries.read_from(self.next_index) {
            let entry = entry?;
            let index = entry.log_id.index();
            is_unbroken &= index == self.next_index;
            self.next_index = index + 1;
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Membership(members) => self.members = Some(members),
                EntryPayload::Normal(command) if is_unbroken => {
                    machine::apply_bytes(&mut self.state, command.0, known_level)?;
                }
                EntryPayload::Normal(command) => {
                    let body = machine::read_command(command.0, known_level)?.body;
                    self.later_images.extend(body.filter(|body| {
                        matches!(
                            body,
                            Body::StoreUpload(_)
                                | Body::RestoreUploads(_)
                                | Body::ErasureStep(v1::ErasureStep {
                                    step: Some(v1::erasure_step::Step::Images(_))
                                })
                        )
                    }));
                }
            }
        }
        self.next_index = self.next_index.max(acknowledged_end);
        Ok(())
    }

    /// The replicated list of hubs has checksums, so it outranks the file.
    fn read_identity(&mut self, log: &Path) {
        let hub = self.identity.hub;
        let agreed = self.members.as_ref().and_then(|members| members.get_node(&hub));
        let agreed = agreed.filter(|node| node.folder_id != 0 && node.group_id != 0);
        let agreed = agreed.map(|node| Identity { hub, folder: node.folder_id, group: node.group_id });
        let noted = whose(log, hub);
        let fits = |agreed: Identity| matches!(noted, Ok(Some(noted)) if noted.folder == agreed.folder && [0, agreed.group].contains(&noted.group));
        if !agreed.map_or(noted.is_ok(), fits) {
            self.damage.push(format!("the file `identity` in {} is missing or damaged", log.display()));
        }
        self.identity = agreed.or(noted.ok().flatten()).unwrap_or(self.identity);
    }
}

/// Returns the entries that can be found in the log, and its damage.
fn read_log(config: &ConsensusConfig, program: &Path, scratch: &Path) -> Result<(EntryFile, Option<String>)> {
    let log = config.data_dir.join(LOG_FOLDER);
    let copy = scratch.join(LOG_FOLDER);
    let (mut entries, damage) = log_reader::read_to_file(program, config.log_engine, &log, &copy)?;
    if damage.is_some() {
        let mut added = Ok(());
        let scanned = salvage::scan_entries(&log, &mut |found| {
            if added.is_ok() {
                added = entries.add(&found);
            }
        });
        scanned.with_context(|| format!("cannot read {}", log.display()))?;
        added.with_context(|| format!("cannot write into {}", copy.display()))?;
    }
    Ok((entries, damage))
}

/// The snapshot's state, or its damage. Without a snapshot it is that of a new group. This also works beside a running hub.
pub fn read_snapshot(config: &ConsensusConfig, scratch: &Path) -> Result<Result<StateReader, String>> {
    let (dir, copy) = (config.data_dir.join(SNAPSHOT_FOLDER), scratch.join(SNAPSHOT_FOLDER));
    if let Some(damage) = copy_folder(&dir, &copy)? {
        return Ok(Err(damage));
    }
    let initial = HubState::new(Bounds::STANDARD);
    match Restored::open(Arc::new(RealDir::open(&copy)?), Sink::Inline, initial, config.known_level) {
        Ok(restored) => Ok(Ok(restored.reader)),
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            let text = error.to_string().replace(&*copy.to_string_lossy(), &dir.to_string_lossy());
            Ok(Err(cause(&text).to_owned()))
        }
        Err(error) => Err(error).context("cannot read the snapshot"),
    }
}

/// Writes a state into the data folder `new`, with the notes on its sites. `ids` are the folder's and the group's; 0: a new one.
pub fn install(
    config: &ConsensusConfig,
    outside: &Outside,
    new: &Path,
    state: &HubState,
    ids: (u64, u64),
    index: u64,
) -> Result<()> {
    let random = u128::from_be_bytes(outside.io.random_id()) as u64 | 1;
    let [folder_id, group_id] = [ids.0, ids.1].map(|id| if id == 0 { random } else { id });
    SiteNotes::of(state, group_id).store(&new.join(ANCHOR_FOLDER))?;
    store_key(state, &new.join(ANCHOR_FOLDER))?;
    let node = v1::HubNode { folder_id, group_id, ..config.own_node() };
    let new = ConsensusConfig { data_dir: new.to_owned(), ..config.clone() };
    let runtime = (outside.new_runtime)()?;
    runtime.block_on(write(&new, &node, state, index)).context("cannot write the new log")
}

/// Writes the log and the snapshot of a group that has only this hub, and whose history ends with `state` at entry `index`.
async fn write(config: &ConsensusConfig, node: &v1::HubNode, state: &HubState, index: u64) -> Result<()> {
    let (hub, log) = (node.node_id, config.data_dir.join(LOG_FOLDER));
    // No other hub remembers a term, so they may begin again.
    let log_id = log_id_from_proto(&v1::LogId { term: 1, node_id: hub, index });
    let members =
        Membership::new(vec![BTreeSet::from([hub])], BTreeMap::from([(hub, hub_node_from_proto(node))]))?;
    let meta = SnapshotMeta {
        last_log_id: Some(log_id),
        last_membership: StoredMembership::new(Some(log_id), members),
    };
    write_snapshot(&config.data_dir.join(SNAPSHOT_FOLDER), meta, state)?;
    Folder::open(Arc::new(RealDir::open(&log)?), hub, node.folder_id)?.note_group(node.group_id)?;
    let mut store = log_store::open(LogStoreConfig::new(log, config.log_engine))?;
    store.purge(log_id).await?;
    Ok(store.save_vote(&vote_from_proto(&v1::RaftVote { term: 1, node_id: hub, committed: false })).await?)
}
