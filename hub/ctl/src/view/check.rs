//! The result of checking all copies.

use loop_admin::AdminError;
use loop_backup::{BadCopy, CheckReport, LostMessages};
use loop_proto::v1;
use serde::Serialize;

use super::View;
use crate::table::{Width, clean};

/// What `hubctl check` shows.
#[derive(Serialize)]
pub struct CheckView {
    #[serde(flatten)]
    copies: CheckReport,
    /// The hubs that have checked their own files.
    hubs: Vec<v1::RunDutyReply>,
    unanswered_hubs: Vec<u64>,
}

impl CheckView {
    pub fn new(copies: CheckReport, hubs: v1::CheckHubsReply) -> Self {
        Self { copies, hubs: hubs.hubs, unanswered_hubs: hubs.unanswered }
    }

    /// Returns the damage that remains, or what could not be checked.
    pub fn problem(&self) -> Option<AdminError> {
        if let Some(damaged) = self.hubs.iter().find(|hub| hub.is_failing) {
            return Some(AdminError::Unequal(format!(
                "h{} could not check or repair its files: make a backup before you stop it",
                damaged.hub
            )));
        }
        let unanswered = |hub| {
            AdminError::Unfinished(format!("h{hub} did not finish the check of its files: run this again"))
        };
        self.copies.problem().or_else(|| self.unanswered_hubs.first().map(unanswered))
    }
}

impl View for CheckView {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        let mut lines = lines_of(&self.copies);
        lines.insert(2, format!("hubs       {}", self.hubs.len()));
        let found: Vec<_> = self.hubs.iter().filter(|hub| !hub.error.is_empty()).collect();
        lines.extend(found.iter().map(|hub| format!("found      on h{}: {}", hub.hub, clean(&hub.error))));
        if self.problem().is_none() {
            let CheckReport { bad_copies, indexes_rebuilt, files_repaired, .. } = &self.copies;
            let is_clean = bad_copies.is_empty()
                && indexes_rebuilt.is_empty()
                && self.copies.damaged_folders.is_empty()
                && *files_repaired == 0
                && found.is_empty();
            lines.push(
                if is_clean { "No damage was found." } else { "All damage that was found is repaired." }
                    .to_owned(),
            );
        }
        lines.join("\n") + "\n"
    }
}

fn lines_of(copies: &CheckReport) -> Vec<String> {
    let mut lines = vec![format!("forums     {}", copies.forums), format!("files      {}", copies.files)];
    for BadCopy { forum, peer, wrong_messages, replaced } in &copies.bad_copies {
        let outcome = if *replaced { "; the copy is being replaced" } else { "" };
        lines.push(format!("found      f{forum} on p{peer}, wrong messages: {wrong_messages}{outcome}"));
    }
    for damaged in &copies.damaged_folders {
        lines.push(format!("found      damage in the {} of p{}", damaged.part, damaged.peer));
    }
    for peer in &copies.indexes_rebuilt {
        lines.push(format!("found      a damaged search index on p{peer}; it is being rebuilt"));
    }
    for LostMessages { forum, count, first_ids } in &copies.lost_messages {
        lines.push(format!("lost       {count} of the messages of f{forum}: {first_ids:?}"));
    }
    lines.extend(copies.lost_files.iter().map(|path| format!("lost       {path}")));
    lines.extend(copies.undecided.iter().map(|forum| format!("differing  f{forum}")));
    let counts = [
        ("repaired", copies.files_repaired, "copies of files"),
        (
            "unverified",
            copies.unverified_messages,
            "messages without a fingerprint; their copies could only be compared",
        ),
        ("unfinished", copies.unfinished_copies, "copies"),
    ];
    lines.extend(
        counts
            .iter()
            .filter(|(_, count, _)| *count > 0)
            .map(|(label, count, what)| format!("{label:<11}{count} {what}")),
    );
    lines
}
