//! Makes a standalone server's data folder from a downloaded generation.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use loop_archive::{Rebuilt, Verified, files_of, verify};
use loop_hub_options::options::Options;
use loop_net::{io::Io, private_file};
use loop_peer::identity::{Identity, PeerSecret};
use loop_proto::{
    hub_folder::{ANCHOR_FOLDER, GROUP_FILE},
    ids::{HubId, PeerId},
    v1::{self, command::Body, fact::Kind as Row},
    words::counted,
};
use loop_raft_store::machine::{HubState, Salvaged};

use crate::{
    commands,
    config::RecoveryConfig,
    exchange::FORMER_SETTINGS_FILE,
    files,
    losses::Losses,
    outside::Outside,
    rebuild::{anchor_of, placeholder, replace_secret},
    report::{Report, listed},
    stored,
};

const HEADER: &str =
    "# Recovered from the archive. It holds the secrets of the group: keep it to yourself.\n";

/// Where a generation goes.
pub struct Install<'a> {
    pub config: &'a RecoveryConfig,
    pub outside: &'a Outside,
    /// The data folder that is being made.
    pub new: &'a Path,
    /// Folders of peers, which may have images that the archive leaves to them.
    pub peers: &'a [PathBuf],
    pub settings: &'a v1::ArchiveSettings,
    /// The last Raft entry in the generation.
    pub index: u64,
}

impl Install<'_> {
    pub fn run(&self, rebuilt: Rebuilt, report: &mut Report) -> Result<()> {
        let Rebuilt { mut state, database, mut salvaged, .. } = rebuilt;
        let io = &self.outside.io;
        let dir = self.new.join(ANCHOR_FOLDER);
        let anchor = register_anchor(io, &mut state, self.config.hub.hub_id, &dir)?;
        self.copy_files(&state, anchor, &dir, &mut salvaged)?;
        state.resume(self.index, io.now_ms(), anchor, &salvaged)?;

        for forum in state.forums_of(anchor).filter(|forum| !salvaged.forums.contains(&forum.id)) {
            database.add(Row::ForumStored(placeholder(forum)))?;
            let mut unfinished = state.blank_unfinished_rows().filter(|row| row.forum_id == forum.id.get());
            unfinished.try_for_each(|row| database.add(Row::MessageStored(row)))?;
        }
        database.finish(state.newest())?;
        eprintln!("checking the messages against their fingerprints");
        describe(&state, anchor, verify(&state, &salvaged, &dir)?, report).store(&dir)?;
        self.warn_if_above_limit(&dir, report)?;

        // Hubs of the old group that return must take this one for a stranger, and not for a member that has lost its log.
        let group_id = if self.settings.hubs > 1 { 0 } else { self.settings.group_id };
        stored::install(&self.config.hub, self.outside, self.new, &state, (0, group_id), self.index + 1)?;
        self.write_settings(report)
    }

    fn warn_if_above_limit(&self, anchor: &Path, report: &mut Report) -> Result<()> {
        let Some(limit) = self.config.anchor_disk_bytes else { return Ok(()) };
        let mut bytes = 0;
        for entry in anchor.read_dir()?.chain(anchor.join(files::CONTENT).read_dir()?) {
            bytes += entry?.metadata()?.len();
        }
        if bytes > limit {
            report.note(format!("the data takes {} MiB, which is more than --anchor-disk-mib. All of it can be read, but new messages may be refused until volunteers have taken it over or you raise that limit", bytes.div_ceil(1 << 20)));
        }
        Ok(())
    }

    fn copy_files(
        &self,
        state: &HubState,
        anchor: PeerId,
        dir: &Path,
        salvaged: &mut Salvaged,
    ) -> Result<()> {
        for (_, file) in files_of(state, |file| !self.peers.is_empty() && file.holders.contains(&anchor)) {
            if let Some(found) = self.peers.iter().find_map(|peer| files::intact_copy(peer, file))
                && salvaged.files.insert(file.hash)
            {
                std::fs::copy(found, dir.join(files::CONTENT).join(file.hash.to_string()))?;
            }
        }
        Ok(())
    }

    fn write_settings(&self, report: &mut Report) -> Result<()> {
        let mut options = Options::from_toml(&self.settings.shared_options)
            .context("the archive has options that this version does not know: install the version that the lost server ran")?;
        options.standalone = Some(true);
        options.await_restore = None;
        if options.admin_token.is_none() {
            options.admin_token = Some(self.config.hub.admin_token.expose().to_owned());
        }
        private_file::replace(
            &self.new.join(GROUP_FILE),
            format!("{HEADER}{}", options.to_toml()?).as_bytes(),
        )?;
        private_file::replace(&self.new.join(FORMER_SETTINGS_FILE), self.settings.all_options.as_bytes())?;
        report.note(format!(
            "secrets, mail and the group's other settings are as before. For those of the lost machine, such as ports, proxies and limits, see {}",
            self.config.hub.data_dir.join(FORMER_SETTINGS_FILE).display()
        ));
        if self.settings.hubs > 1 {
            report.note(format!(
                "the group had {} hubs, and has one now: `hubctl hub invite` adds others",
                self.settings.hubs
            ));
        }
        Ok(())
    }
}

/// Gives the hub's anchor a new secret, or the hub its first anchor.
fn register_anchor(io: &Io, state: &mut HubState, hub: HubId, dir: &Path) -> Result<PeerId> {
    let secret = PeerSecret::random(io);
    let commands = match anchor_of(state, hub) {
        Some(anchor) => replace_secret(anchor, secret.sha256()).to_vec(),
        None => vec![Body::RegisterAnchor(v1::RegisterAnchor {
            hub_id: hub.get(),
            secret_hash: secret.sha256().to_vec().into(),
        })],
    };
    commands.into_iter().try_for_each(|command| commands::apply_with(io, state, command))?;
    let anchor = anchor_of(state, hub).context("the state has no anchor")?.id;
    Identity { secret, peer_id: Some(anchor), joined_at_ms: io.now_ms() }.store(dir)?;
    Ok(anchor)
}

/// Reports what is here, what is at volunteers and what is lost, and returns the last.
fn describe(state: &HubState, anchor: PeerId, verified: Verified, report: &mut Report) -> Losses {
    let (counts, here) = (state.counts(), state.forums_of(anchor).count());
    report.note(format!(
        "{}, {}, and {} with {} are back",
        counted(counts.accounts, "account"),
        counted(state.sites().all().len(), "site"),
        counted(here, "forum"),
        counted(verified.messages, "message")
    ));
    let files = files_of(state, |file| !file.holders.contains(&anchor)).count();
    if counts.forums > here || files > 0 {
        report.note(format!(
            "{} and {} of images are on volunteers' machines, and return only with them",
            counted(counts.forums - here, "forum"),
            counted(files, "file")
        ));
    }

    let forums: Vec<_> = verified.damaged.keys().copied().collect();
    if !forums.is_empty() {
        let messages: usize = verified.damaged.values().sum();
        report.lost(format!(
            "{} of {}, unless a volunteer still has them: `hubctl check` looks",
            counted(messages, "message"),
            listed(&forums)
        ));
    }
    if !verified.missing_files.is_empty() {
        report.lost(format!(
            "{} of images or published files; `hubctl check` lists them",
            counted(verified.missing_files.len(), "file")
        ));
    }
    Losses { forums, paths: verified.missing_files, lacks_settings: false }
}
