//! A server that `loop-hub recover` has made from peers' archives, in a world of its own.
//!
//! That world gets copies of the peers' disks. So the original one can go on as if it had not been lost, and be lost again later.

use std::{collections::BTreeMap, fs, path::PathBuf, time::Duration};

use anyhow::Result;
use loop_hub::{
    config::HubConfig,
    recovery::{self, Outside, Request},
};
use loop_proto::hub_folder::{ANCHOR_FOLDER, LOG_FOLDER, SNAPSHOT_FOLDER};
use rand::RngExt;
use tokio::runtime::Builder;

use super::{
    Shape, World,
    hosts::{Given, recovery_key},
    volunteers::{Exit, copy},
};

impl World {
    /// Makes a world with one empty hub, whose clocks begin `at` this time of the run. The first peer is the hub's anchor. The others
    /// are out, and have copies of `disks`.
    pub(super) fn successor(&mut self, at: Duration, disks: &BTreeMap<usize, PathBuf>) -> Result<Self> {
        let shape = Shape { hubs: 1, peers: self.peers.len(), ..self.shape };
        let mut next = Self::new(self.rng.random(), shape, self.trace.prints())?;
        next.tune(|tuning| *tuning = *self.tuning.lock());
        next.spread_over(self.geography.area);

        // The invariants of the log and of copies need all records from the first one on.
        next.ledger.ignore_records();
        next.ledger.keep_states();
        next.look_at = Duration::MAX;

        let ahead_ms = i64::try_from(at.as_millis())?;
        next.hubs[0].machine.set_clock(ahead_ms);
        next.peers.iter().for_each(|peer| peer.machine.set_clock(ahead_ms));

        next.gives(0, Given { anchor_of: Some(1), ..Given::default() });
        for peer in 1..next.peers.len() {
            next.leaves(peer, Exit::Power);
        }
        for (peer, disk) in disks {
            copy(disk, &next.peers[*peer].folder)?;
        }
        Ok(next)
    }

    /// Runs `loop-hub recover --yes` with the folders of `sources` before the hub's first start, and returns its report.
    pub(super) fn recover(&mut self, sources: &[usize], history: Option<String>) -> Result<String> {
        let key_file = self.folder.path().join("key");
        fs::write(&key_file, recovery_key().expose())?;
        let peers = sources.iter().map(|peer| self.peers[*peer].folder.clone()).collect();
        let request = Request { yes: true, history, peers, ..Request::default() };

        let hub = &self.hubs[0];
        fs::create_dir_all(&hub.folder)?;
        let config = HubConfig { data_dir: hub.folder.clone(), ..hub.config()? };
        // The system's clock is the runtime's in a simulation, so a runtime that is not paused would ask itself for the time.
        let paused = || Builder::new_current_thread().enable_time().start_paused(true).build();
        let outside = Outside { io: hub.io(self.rng.random()), new_runtime: paused };
        let report = recovery::replay_archive(&config, &request, &key_file, &outside)?;

        fs::rename(hub.folder.join(ANCHOR_FOLDER), &self.peers[0].folder)?;
        for name in [LOG_FOLDER, SNAPSHOT_FOLDER] {
            let dir = hub.disk.dir(&hub.config()?.data_dir.join(name));
            for entry in fs::read_dir(hub.folder.join(name))? {
                let entry = entry?;
                let file = dir.create(&entry.file_name().to_string_lossy())?;
                file.write_at(&fs::read(entry.path())?, 0)?;
                file.sync_all()?;
            }
            dir.sync()?;
        }
        self.trace.remark("recover", &report);
        Ok(report)
    }

    /// Makes what has happened in a successor a part of this run's digest and story.
    pub(super) fn include_story_of(&self, successor: &Self) {
        self.trace.bytes(0, &successor.trace.digest().to_le_bytes());
        if !self.trace.prints() {
            successor.trace.newest().iter().for_each(|line| self.trace.remark("successor", line));
        }
    }
}
