//! What a backup has in it.

use loop_backup::{BackupReport, FilesKept, Verification};

use super::{View, size};
use crate::table::Width;

impl View for BackupReport {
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
        format!(
            "folder    {folder}\nforums    {}\nmessages  {messages}\naccounts  {accounts}\nimages    {images}\n\
             published {published}\nsize      {}\n{}{missing}\
             Not in it: the peers, and the hubs' settings and credentials.\n\
             `sha256sum --check SHA256SUMS` there says whether all is whole, and `hubctl restore` brings it back.\n\
             It has all messages, the key of private ones, e-mail addresses and password hashes: keep it to yourself.\n",
            forums.len(),
            size(bytes + files.bytes),
            linked.unwrap_or_default(),
        )
    }
}
