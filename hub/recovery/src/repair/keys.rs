//! Finds the keys of private messages for a repair, and lets the recovered server go on with its old one.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use loop_atomjump::encryption::MessageKey;
use loop_backup::Backup;
use loop_peer::message_keys;
use loop_proto::v1::{self, command::Body, extension::Command};
use loop_raft_store::machine::{HubState, level};

use crate::commands::apply;

/// The keys that the sources of a repair have.
pub struct Keys {
    /// The server's last key, as far as the sources know.
    own: Option<MessageKey>,
    /// The anchor's folder has these keys behind the last one.
    replaced: Vec<MessageKey>,
    /// The server has had these keys. None comes from `--peer`, because a volunteer could put a key of their own into that folder.
    pub former: Vec<MessageKey>,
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
        let replaced = all.iter().skip(1).cloned().collect();
        if let Some(backup) = backup {
            all.extend(read(&backup.dir)?);
        }
        let own = all.first().cloned();
        all.extend(stored.message_key().into_iter().flat_map(MessageKey::all));
        let former = all.clone();

        for peer in peers {
            all.extend(read(peer)?);
        }
        Ok(Self { own, replaced, former, all })
    }

    /// Gives the old key to a state that is new, or from before the server had one.
    pub fn hand_to(&self, state: &mut HubState) -> Result<()> {
        if !self.all.is_empty() {
            apply(state, Body::RaiseLevel(v1::RaiseLevel { level: level::RELEASE_0_4 }))?;
        }
        let Some(key) = &self.own else { return Ok(()) };
        apply(state, Command::AdoptMessageKey(key.as_bytes().to_vec().into()).into_body())
    }

    /// Lets a state decrypt with all keys that the server has had.
    pub fn add_former_to(&self, state: &mut HubState) -> Result<()> {
        let is_missing =
            |key: &&MessageKey| state.message_key().is_some_and(|own| own.namesake(key).is_none());
        let keys: Vec<_> =
            self.former.iter().filter(is_missing).map(|key| key.as_bytes().to_vec().into()).collect();
        if keys.is_empty() {
            return Ok(());
        }
        apply(state, Body::RaiseLevel(v1::RaiseLevel { level: level::RELEASE_1_0 }))?;
        apply(state, Command::AddFormerKeys(v1::AddFormerKeys { keys }).into_body())
    }

    /// Returns whether the server has replaced this state's key since, which may therefore have leaked.
    pub fn have_replaced(&self, state: &HubState) -> bool {
        state
            .message_key()
            .is_some_and(|key| self.replaced.iter().any(|old| old.as_bytes() == key.as_bytes()))
    }
}
