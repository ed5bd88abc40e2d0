//! The result of checking all copies.

use loop_backup::{BadCopy, CheckReport, LostMessages};

use super::View;
use crate::table::Width;

impl View for CheckReport {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let mut lines = vec![format!("forums     {}", self.forums), format!("files      {}", self.files)];
        for BadCopy { forum, peer, wrong_messages, replaced } in &self.bad_copies {
            let outcome = if *replaced { "; the copy is being replaced" } else { "" };
            lines.push(format!("found      f{forum} on p{peer}, wrong messages: {wrong_messages}{outcome}"));
        }
        for peer in &self.indexes_rebuilt {
            lines.push(format!("found      a damaged search index on p{peer}; it is being rebuilt"));
        }
        for LostMessages { forum, count, first_ids } in &self.lost_messages {
            lines.push(format!("lost       {count} of the messages of f{forum}: {first_ids:?}"));
        }
        lines.extend(self.lost_files.iter().map(|path| format!("lost       {path}")));
        lines.extend(self.undecided.iter().map(|forum| format!("differing  f{forum}")));
        let counts = [
            ("repaired", self.files_repaired, "copies of files"),
            (
                "unverified",
                self.unverified_messages,
                "messages without a fingerprint; their copies could only be compared",
            ),
            ("unfinished", self.unfinished_copies, "copies"),
        ];
        lines.extend(
            counts
                .iter()
                .filter(|(_, count, _)| *count > 0)
                .map(|(label, count, what)| format!("{label:<11}{count} {what}")),
        );
        if self.problem().is_none() {
            let is_clean =
                self.bad_copies.is_empty() && self.indexes_rebuilt.is_empty() && self.files_repaired == 0;
            lines.push(
                if is_clean { "No damage was found." } else { "All damage that was found is repaired." }
                    .to_owned(),
            );
        }
        lines.join("\n") + "\n"
    }
}
