//! What a backup has in it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{super::table::Width, IdsView, View, size};

/// What `hubctl backup` has written; also the file `backup.json` beside the copies.
#[derive(Debug, Default, Serialize)]
pub struct BackupView {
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
    pub ids: IdsView,
    /// How many people have an account.
    pub accounts: usize,
    /// How many sessions it has; nothing: the hubs are of a release that does not list them.
    pub sessions: Option<usize>,
    /// The bounds that differ from a new group's, by name.
    pub bounds: BTreeMap<String, u64>,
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

/// A forum's copy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Kept {
    /// The forum.
    pub forum: u32,
    /// Its file.
    pub file: String,
    /// How many bytes that has.
    pub bytes: u64,
    /// And their hash.
    pub sha256: String,
    /// How many messages are in it that will be restored: those that are deleted or unfinished are not.
    pub messages: u64,
    /// The record of the log through which it has everything.
    pub record: u64,
    /// The same for the same rows, whoever has them: `hubctl verify` shows it.
    pub digest: String,
    /// How its messages were verified.
    #[serde(default)]
    pub verification: Verification,
}

impl Kept {
    /// Whether its messages are known to be what was written.
    pub const fn is_verified(&self) -> bool {
        matches!(self.verification, Verification::Fingerprints | Verification::Compared)
    }
}

/// What is known about the messages in a forum's copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verification {
    /// They match the hubs' fingerprints.
    Fingerprints,
    /// Some have no fingerprint, and most copies of the forum equal this one.
    Compared,
    /// Some have no fingerprint, and there was no copy to compare with.
    #[default]
    Unverified,
    /// They contradict the fingerprints or other copies, and no peer sent better ones.
    Damaged,
}

/// A forum of which there is no copy.
#[derive(Debug, Serialize)]
pub struct Missing {
    /// The forum.
    pub forum: u32,
    /// Why not.
    pub why: String,
}

impl BackupView {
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

    fn forums_with(&self, verification: Verification) -> Option<String> {
        some_of(self.forums.iter().filter(|kept| kept.verification == verification).map(|kept| kept.forum))
    }
}

/// `f1, f2 and others`; `None`: there are none.
fn some_of(mut forums: impl Iterator<Item = u32>) -> Option<String> {
    let named: Vec<String> = forums.by_ref().take(10).map(|forum| format!("f{forum}")).collect();
    let more = if forums.next().is_some() { " and others" } else { "" };
    (!named.is_empty()).then(|| format!("{}{more}", named.join(", ")))
}

impl View for BackupView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let Self { folder, forums, missing, accounts, files, .. } = self;
        let FilesKept { images, published, unchanged, .. } = files;
        let linked = self.previous.as_ref().map(|previous| {
            format!(
                "unchanged {} forums and {unchanged} files, linked from {previous}\n",
                self.forums_unchanged
            )
        });
        let (messages, bytes): (u64, u64) = forums
            .iter()
            .fold((0, 0), |(messages, bytes), kept| (messages + kept.messages, bytes + kept.bytes));
        let mut missing: String =
            missing.iter().map(|one| format!("no copy of f{}: {}\n", one.forum, one.why)).collect();
        missing.extend(self.forums_with(Verification::Damaged).map(|forums| format!("DAMAGED: {forums}\n")));
        missing.extend(self.forums_with(Verification::Unverified).map(|forums| {
            format!("not verified: {forums}, for lack of fingerprints and of a second copy to compare with\n")
        }));
        let sessions = if self.sessions.is_some() { "" } else { "the visitors' sessions, " };
        format!(
            "folder    {folder}\nforums    {}\nmessages  {messages}\naccounts  {accounts}\nimages    {images}\n\
             published {published}\nsize      {}\n{}{missing}\
             Not in it: {sessions}the peers, and the hubs' settings and secrets.\n\
             `sha256sum --check SHA256SUMS` there says whether all is whole, and `hubctl restore` brings it back.\n\
             All that was said is in it, people's addresses and hashes of passwords: keep it to yourself.\n",
            forums.len(),
            size(bytes + files.bytes),
            linked.unwrap_or_default(),
        )
    }
}
