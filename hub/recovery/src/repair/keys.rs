//! Finds the keys of private messages for a repair, and lets the recovered server go on with its old one.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use loop_atomjump::encryption::MessageKey;
use loop_backup::Backup;
use loop_peer::message_keys;
use loop_proto::v1::{self, command::Body};
use loop_raft_store::machine::{HubState, level};

use crate::commands::apply;

/// The keys that the sources of a repair have.
pub struct Keys {
    /// The server's last key. It never comes from `--peer`, because a volunteer could put a key of their own into that folder.
    own: Option<MessageKey>,
    /// Rows are decrypted with any of these.
    pub all: Vec<MessageKey>,
}

impl Keys {
    /// `stored` is what could be read of the hub's own state.
    pub fn find(
        stored: &HubState,
        anchor: &Path,
        backup: Option<&Backup>,
        peers: &[PathBuf],
    ) -> Result<Self> {
        let read =
            |dir: &Path| message_keys::of_folder(dir).context("make the key readable, or move its file away");
        let mut all = read(anchor)?;
        if let Some(backup) = backup {
            all.extend(read(&backup.dir)?);
        }
        let own = all.first().cloned();

        all.extend(stored.message_key().cloned());
        for peer in peers {
            all.extend(read(peer)?);
        }
        Ok(Self { own, all })
    }

    /// Gives the old key to a state that is new, or from before the server had one.
    pub fn hand_to(&self, state: &mut HubState) -> Result<()> {
        if !self.all.is_empty() {
            apply(state, Body::RaiseLevel(v1::RaiseLevel { level: level::ENCRYPTION }))?;
        }
        let Some(key) = &self.own else { return Ok(()) };
        apply(state, v1::extension::Command::AdoptMessageKey(key.as_bytes().to_vec().into()).into_body())
    }
}
