//! The *journal* in a move's work folder notes each finished step, so that the same command goes on after an interruption, and repeats the
//! move with a newer dump.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use loop_admin::AdminError;
use loop_net::private_file;
use loop_proto::{sites::Scope, v1};
use prost::Message;
use serde::{Deserialize, Serialize};

use super::{changes::Changes, convert::Findings, ledger::Ledger};
use crate::{
    folder::unreadable,
    import::{report::ImportReport, state::State},
    make::unwritable,
};

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    /// This identifies the last run's dump and the options of its conversion.
    pub source: String,
    pub findings: Findings,
    pub changes: Changes,
    /// The group with this id has all rows of that dump.
    pub imported_into: Option<u64>,
    /// The operator sees this only after the images, which may fail or be interrupted.
    pub rows: ImportReport,
    /// The hubs have left something out, which the same dump may bring in another run.
    pub has_refusals: bool,
    pub has_images: bool,
    /// A journal of release 1.0.0 has none, so its move cannot be repeated.
    pub sent: Option<Sent>,
}

/// What one group has got from all runs.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Sent {
    pub group: u64,
    pub ledger: Ledger,
    /// This is the ledger of the dump that is on its way to the hubs.
    pub in_flight: Option<Ledger>,
    /// This is an encoded `ImportState`, which says where the old server's ids are here.
    ids: Vec<u8>,
    /// This is the id of the site that the forums join.
    pub site: Option<String>,
    /// These are the owner and the websites for which a run has made that site.
    pub site_made_for: Option<(String, Vec<String>)>,
    /// A run has asked for a new site, and may have been interrupted before it learnt its id.
    pub awaits_site: bool,
}

impl Sent {
    /// Returns that a group has got nothing yet.
    pub fn nothing_to(group: u64) -> Self {
        Self { group, ..Self::default() }
    }

    /// Keeps what the next run needs of a state that the hubs have returned.
    pub fn note_ids(&mut self, state: &v1::ImportState) {
        let Some(moving) = &state.moving else { return };
        let moving = v1::Moving { places: moving.places.clone(), ..Default::default() };
        let kept =
            v1::ImportState { moving: Some(moving), joined: state.joined.clone(), ..Default::default() };
        self.ids = kept.encode_to_vec();
    }

    /// Returns the state with which a run begins.
    pub fn first_state(&self, is_dry: bool) -> Result<State, AdminError> {
        let site = self.site.as_ref().and_then(|id| Scope::of_site(id.as_bytes()));
        let moving =
            v1::Moving { site: site.map(Scope::to_bytes).unwrap_or_default(), is_dry, ..Default::default() };
        State::of(Bytes::from(self.ids.clone()))?
            .with(&v1::ImportState { moving: Some(moving), ..Default::default() })
    }
}

impl Journal {
    /// Returns the path of a work folder's journal.
    pub fn path(work_dir: &Path) -> PathBuf {
        work_dir.join("journal.json")
    }

    /// Reads the journal of a work folder. It is empty before the first run.
    pub fn read(work_dir: &Path) -> Result<Self, AdminError> {
        let file = Self::path(work_dir);
        match fs::read(&file).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            read => read.map_err(|error| unreadable(&file, &error)),
        }
    }

    /// Replaces the journal of a work folder, and `sent` in it.
    pub fn write(&mut self, work_dir: &Path, sent: Option<&Sent>) -> Result<(), AdminError> {
        self.sent = sent.cloned();
        let file = Self::path(work_dir);
        let json = serde_json::to_vec(self).map_err(io::Error::from)?;
        private_file::replace(&file, &json).map_err(|error| unwritable(&file, &error))
    }
}
