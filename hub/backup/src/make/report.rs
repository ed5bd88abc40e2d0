//! What a new backup has in it, and what it lacks.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::folder::{Kept, NextIds, Verification};

/// What `hubctl backup` has written; also the file `backup.json` beside the copies.
#[derive(Debug, Default, Serialize)]
pub struct BackupReport {
    /// Where it is.
    pub folder: String,
    /// Unix time when it was begun.
    pub begun_at_ms: u64,
    /// The forums, by id.
    pub forums: Vec<Kept>,
    /// Those that nobody has given.
    pub missing: Vec<Missing>,
    /// Those whose copies here may lack messages, because the peers' do.
    pub with_gap: Vec<u32>,
    /// The numbers given next: none in the copies is above them.
    pub ids: NextIds,
    /// How many people have an account.
    pub accounts: usize,
    /// How many sessions it has.
    pub sessions: usize,
    /// The bounds that differ from a new group's, by name.
    pub bounds: BTreeMap<String, u64>,
    /// These are the cluster's options that the operator has set, without the mail password.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub options: crate::options::SavedOptions,
    /// It lacks nothing, and every forum in it is verified.
    pub verified: bool,
    /// The id of the group of hubs.
    pub group: Option<u64>,
    /// Shared images and published files.
    pub files: FilesKept,
    /// The backup from which unchanged forums and files were taken.
    pub previous: Option<String>,
    /// How many forums were.
    pub forums_unchanged: usize,
    /// What is missing, in sentences that say what to do.
    pub lacks: Vec<String>,
}

/// The shared images and published files of a backup.
#[derive(Debug, Default, Serialize)]
pub struct FilesKept {
    /// How many images there are.
    pub images: u64,
    /// How many published files; a large one counts once for each piece.
    pub published: u64,
    /// Their bytes, equal ones once.
    pub bytes: u64,
    /// How many files were taken from the previous backup.
    pub unchanged: u64,
    /// The paths of those that no peer has given.
    pub missing: Vec<String>,
}

/// A forum of which there is no copy.
#[derive(Debug, Serialize)]
pub struct Missing {
    /// The forum.
    pub forum: u32,
    /// Why not.
    pub why: String,
}

impl BackupReport {
    /// What is lacking, in a sentence with what to do.
    pub fn problem(&self) -> Option<String> {
        (!self.lacks.is_empty()).then(|| self.lacks.join("; "))
    }

    /// Puts the missing forums and files into words.
    pub fn note_lacks(&mut self) {
        let missing = some_of(self.missing.iter().map(|one| one.forum)).map(|forums| {
            format!(
                "there is no copy of {forums}: see with `hubctl forums --unhealthy` whether their peers are connected, and make \
                 another backup then"
            )
        });
        let short = some_of(self.with_gap.iter().copied()).map(|forums| {
            format!("{forums} may lack messages, also in this backup: keep your earlier backups, and see `hubctl forum show`")
        });
        let files = (!self.files.missing.is_empty()).then(|| {
            format!(
                "{} images or published files are missing, because no connected peer has a good copy: backup.json lists them",
                self.files.missing.len()
            )
        });
        let damaged = self.forums_with(Verification::Damaged).map(|forums| {
            format!("no peer has sent a good copy of {forums}, so this backup has a damaged one: keep your earlier backups, and see `hubctl check`")
        });
        self.lacks.extend([missing, short, damaged, files].into_iter().flatten());
        self.verified = self.lacks.is_empty() && self.forums.iter().all(Kept::is_verified);
    }

    /// Names the first forums whose copies have this verification.
    pub fn forums_with(&self, verification: Verification) -> Option<String> {
        some_of(self.forums.iter().filter(|kept| kept.verification == verification).map(|kept| kept.forum))
    }
}

/// `f1, f2 and others`; `None`: there are none.
fn some_of(mut forums: impl Iterator<Item = u32>) -> Option<String> {
    let named: Vec<String> = forums.by_ref().take(10).map(|forum| format!("f{forum}")).collect();
    let more = if forums.next().is_some() { " and others" } else { "" };
    (!named.is_empty()).then(|| format!("{}{more}", named.join(", ")))
}
