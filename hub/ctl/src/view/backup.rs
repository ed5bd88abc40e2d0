//! What a backup has in it.

use serde::Serialize;

use super::{super::table::Width, IdsView, View, size};

/// What `hubctl backup` has written; also the file `backup.json` beside the copies.
#[derive(Debug, Serialize)]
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
}

/// A forum's copy.
#[derive(Debug, Serialize)]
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
        let missing = some_of(self.missing.iter().map(|one| one.forum)).map(|forums| {
            format!(
                "there is no copy of {forums}: see with `hubctl forums --unhealthy` whether their peers are connected, and make \
                 another backup then"
            )
        });
        let short = some_of(self.with_gap.iter().copied()).map(|forums| {
            format!("{forums} may lack messages, also in this backup: keep your earlier backups, and see `hubctl forum show`")
        });
        missing.into_iter().chain(short).reduce(|first, second| format!("{first}; {second}"))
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
        let Self { folder, forums, missing, accounts, .. } = self;
        let (messages, bytes): (u64, u64) = forums
            .iter()
            .fold((0, 0), |(messages, bytes), kept| (messages + kept.messages, bytes + kept.bytes));
        let missing: String =
            missing.iter().map(|one| format!("no copy of f{}: {}\n", one.forum, one.why)).collect();
        format!(
            "folder    {folder}\nforums    {}\nmessages  {messages}\naccounts  {accounts}\nsize      {}\n{missing}\
             `sha256sum --check SHA256SUMS` there says whether all is whole, and `hubctl restore` brings it back.\n\
             All that was said is in it, people's addresses and hashes of passwords: keep it to yourself.\n",
            forums.len(),
            size(bytes),
        )
    }
}
