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
    /// These sentences of the status say what a rebuilt anchor may lack.
    anchor_problems: Vec<String>,
}

impl CheckView {
    pub fn new(copies: CheckReport, hubs: v1::CheckHubsReply, anchor_problems: Vec<String>) -> Self {
        Self { copies, hubs: hubs.hubs, unanswered_hubs: hubs.unanswered, anchor_problems }
    }

    /// Returns the damage that remains, or what could not be checked.
    pub fn problem(&self) -> Option<AdminError> {
        if let Some(damaged) = self.hubs.iter().find(|hub| hub.is_failing) {
            return Some(AdminError::Unequal(format!(
                "h{} could not check or repair its files: make a backup before you stop it",
                damaged.hub
            )));
        }
        if let Some(problem) = self.anchor_problems.first() {
            return Some(AdminError::Unequal(clean(problem)));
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
        if !self.anchor_problems.is_empty() {
            lines.push("lost       perhaps settings, subscriptions or old messages of an anchor".to_owned());
        }
        if self.problem().is_none() && self.copies.untrusted.is_empty() {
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
    for peer in &copies.untrusted {
        lines.push(format!("unrepaired p{peer} says that it cannot repair its folder; it is not trusted, so the check does not fail for that"));
    }
    if !copies.unchecked_folders.is_empty() {
        let peers = Vec::from_iter(copies.unchecked_folders.iter().map(|peer| format!("p{peer}"))).join(", ");
        lines.push(format!("unchecked  the folders of {peers}: upgrade all hubs and these peers first"));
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

#[cfg(test)]
mod tests {
    use loop_backup::DamagedFolder;

    use super::*;

    fn view_of(copies: CheckReport) -> CheckView {
        CheckView::new(copies, v1::CheckHubsReply::default(), Vec::new())
    }

    #[test]
    fn only_a_trusted_peers_word_fails_the_check() {
        let damaged_folders = vec![DamagedFolder { peer: 2, part: "keys", repaired: false }];
        let mut view = view_of(CheckReport { damaged_folders, ..CheckReport::default() });
        assert!(view.problem().is_some());

        view.copies.untrusted.insert(2);
        assert!(view.problem().is_none());
        let text = view.text(0);
        assert!(text.contains("p2 says that it cannot repair") && !text.contains("is repaired"), "{text}");
    }

    #[test]
    fn folders_that_were_not_checked_are_named() {
        let text = view_of(CheckReport { unchecked_folders: vec![1, 3], ..CheckReport::default() }).text(0);
        assert!(text.contains("unchecked  the folders of p1, p3"), "{text}");
    }
}
