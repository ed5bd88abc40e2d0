//! The result of checking all copies.

use std::collections::BTreeSet;

use loop_admin::AdminError;
use loop_proto::v1;
use serde::Serialize;

use super::View;
use crate::table::Width;

/// What `hubctl check` shows.
#[derive(Debug, Default, Serialize)]
pub struct CheckView {
    forums: u64,
    files: u64,
    /// Copies of forums that were wrong when the check began.
    bad_copies: Vec<BadCopy>,
    /// Peers whose search index was damaged.
    indexes_rebuilt: BTreeSet<u32>,
    files_repaired: u64,
    lost_messages: Vec<LostMessages>,
    pub lost_files: Vec<String>,
    /// Forums whose copies still differ.
    undecided: Vec<u32>,
    /// Forums that are known to lack records.
    with_gap: Vec<u32>,
    /// Messages without a fingerprint.
    unverified_messages: u64,
    /// Copies whose peers did not answer.
    unfinished_copies: u64,
    /// Forums with a good copy of every message.
    #[serde(skip)]
    pub intact: BTreeSet<u32>,
}

#[derive(Debug, Serialize)]
struct BadCopy {
    forum: u32,
    peer: u32,
    wrong_messages: u64,
    replaced: bool,
}

#[derive(Debug, Serialize)]
struct LostMessages {
    forum: u32,
    count: u64,
    first_ids: Vec<u32>,
}

impl CheckView {
    pub fn add_forum(&mut self, forum: u32, check: v1::ForumCheck) {
        self.forums += 1;
        self.intact
            .extend((check.lost == 0 && check.replicas.iter().any(|copy| copy.answered)).then_some(forum));
        self.unverified_messages += check.replicas.iter().map(|copy| copy.unverified).max().unwrap_or(0);
        for copy in check.replicas {
            let v1::ReplicaCheck { peer_id: peer, answered, wrong, replaced, .. } = copy;
            self.unfinished_copies += u64::from(!answered || copy.index_unanswered);
            self.indexes_rebuilt.extend(copy.index_rebuilt.then_some(peer));
            self.bad_copies.extend((wrong > 0 || replaced).then_some(BadCopy {
                forum,
                peer,
                wrong_messages: wrong,
                replaced,
            }));
        }
        self.lost_messages.extend((check.lost > 0).then_some(LostMessages {
            forum,
            count: check.lost,
            first_ids: check.lost_ids,
        }));
        self.undecided.extend(check.undecided.then_some(forum));
        self.with_gap.extend(check.has_gap.then_some(forum));
    }

    pub fn add_files(&mut self, check: v1::FilesCheck) {
        self.files += check.files;
        self.files_repaired += check.repaired;
        self.unfinished_copies += check.unfinished;
        self.lost_files.extend(check.lost);
    }

    /// How many messages and files have no good copy.
    pub fn lost(&self) -> u64 {
        self.lost_messages.iter().map(|lost| lost.count).sum::<u64>() + self.lost_files.len() as u64
    }

    pub fn problem(&self) -> Option<AdminError> {
        Some(if self.lost() > 0 {
            AdminError::Unequal("no connected peer has a good copy of what is listed as lost: `hubctl restore DIR` repairs it from a backup. To give up a file, run `hubctl erase image PATH` or `hubctl static remove PATH`".to_owned())
        } else if let Some(forum) = self.undecided.first() {
            AdminError::Unequal(format!(
                "copies differ, and the hubs cannot safely replace one: see `hubctl verify f{forum}`"
            ))
        } else if let Some(forum) = self.with_gap.first() {
            AdminError::Unfinished(format!(
                "forums that lack records were not checked: see `hubctl forum show f{forum}`"
            ))
        } else if self.unfinished_copies > 0 {
            AdminError::Unfinished("some peers did not answer, or have no room for a repair: see `hubctl peers`, and run this again".to_owned())
        } else {
            return None;
        })
    }
}

impl View for CheckView {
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
