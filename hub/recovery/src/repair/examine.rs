//! Finds the damage in a stopped hub's data folder, for `loop-hub doctor` and `loop-hub recover`. Changes nothing there.

use std::{cmp::Reverse, path::Path};

use anyhow::Result;
use loop_backup::Backup;
use loop_peer::{backend::embedded::Salvage, identity::Identity};
use loop_proto::hub_folder::ANCHOR_FOLDER;
use loop_raft_store::machine::{HubState, Peer};

use crate::{
    config::RecoveryConfig,
    files,
    plan::{Evidence, Log, Plan},
    rebuild::{Merge, anchor_of},
    site_notes::{Moment, SiteNotes},
    stored::Stored,
};

/// A data folder as it was found.
pub struct Examined {
    pub stored: Stored,
    /// The anchor's database.
    pub database: Salvage,
    /// The notes in all peers' folders, the newest first.
    pub notes: Vec<SiteNotes>,
    pub plan: Plan,
    /// What is wrong with the anchor's folder, each in a sentence.
    pub anchor_damage: Vec<String>,
}

impl Examined {
    /// `program` is this program, and `scratch` an empty folder.
    pub fn read(
        config: &RecoveryConfig,
        program: &Path,
        scratch: &Path,
        backup: Option<&Backup>,
        peers: &[Salvage],
    ) -> Result<Self> {
        let mut stored = Stored::read(&config.hub, program, scratch)?;
        let dir = config.hub.data_dir.join(ANCHOR_FOLDER);
        let database = Salvage::of_folder(&dir);
        let databases = || peers.iter().chain([&database]);
        let mut notes: Vec<_> = databases().filter_map(|one| SiteNotes::load(one.path.parent()?)).collect();
        notes.sort_by_key(|notes| Reverse(notes.moment));

        let anchor = anchor_of(&stored.state, config.hub.hub_id);
        let own = Moment::of(&stored.state);
        let cursors = databases().filter_map(|one| Some(Moment { record: one.cursor?, at_ms: 0 }));
        let evidence = Evidence {
            log: stored.log,
            own: anchor.map(|_| own),
            peers: cursors.chain(notes.first().map(|notes| notes.moment)).max().unwrap_or_default(),
            backup: backup.map(|backup| Moment { record: backup.last_record, at_ms: backup.begun_at_ms }),
            is_own_backup: backup.is_some_and(|backup| backup.group == Some(stored.identity.group)),
        };
        let plan = evidence.plan();
        if stored.log == Log::Whole && (evidence.peers > own || anchor.is_some() && plan != Plan::Keep) {
            let source = if evidence.peers > own { "the anchor or another peer" } else { "the backup" };
            stored
                .damage
                .push(format!("{source} is newer than the Raft log, which ends at record {}", own.record));
        }

        let anchor = anchor.filter(|_| plan == Plan::Keep && config.has_anchor);
        let anchor_damage =
            anchor.map(|anchor| check_anchor(&stored.state, anchor, &database, &dir)).transpose()?;
        Ok(Self { stored, database, notes, plan, anchor_damage: anchor_damage.unwrap_or_default() })
    }
}

/// The identity in a peer's folder, if it is that of this peer.
pub fn identity_of(peer: &Peer, dir: &Path) -> Option<Identity> {
    let identity = Identity::load(dir).ok().flatten();
    identity
        .filter(|own| own.peer_id == Some(peer.id) && peer.secrets().any(|hash| *hash == own.secret.sha256()))
}

fn check_anchor(state: &HubState, anchor: &Peer, database: &Salvage, dir: &Path) -> Result<Vec<String>> {
    let mut merge = Merge::new(state, anchor.id, None);
    merge.add_own(database, dir)?;
    let outcome = merge.finish(database.cursor.unwrap_or(0))?;
    let wrong = outcome.missing.values().map(Vec::len).sum::<usize>() + outcome.unexpected;
    let (files, path) = (files::count_damaged(state, anchor.id, dir), database.path.display());
    let found = [
        identity_of(anchor, dir)
            .is_none()
            .then(|| format!("{} is missing or damaged", dir.join("identity.json").display())),
        database.damage.as_ref().map(|damage| format!("{path} is damaged: {damage}")),
        (wrong > 0).then(|| format!("{wrong} messages are missing or wrong in {path}")),
        (!outcome.uncertain.is_empty()).then(|| {
            format!(
                "{path} may lack settings, subscriptions or old messages of {} forums",
                outcome.uncertain.len()
            )
        }),
        (files > 0).then(|| {
            format!("{files} files are missing or damaged in {}", dir.join(files::CONTENT).display())
        }),
    ];
    Ok(found.into_iter().flatten().collect())
}
