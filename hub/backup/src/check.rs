//! Has the hubs check and repair the copies of all forums and files. A restore learns from this what is damaged.

use std::collections::BTreeSet;

use loop_admin::{Admin, AdminError};
use loop_proto::v1::{self, FolderPart};
use serde::Serialize;

use crate::progress::Progress;

/// Checks the peers' folders and the archive too. They come first, because a peer may replace its database.
pub async fn check_with_peers(admin: &Admin, progress: Progress) -> Result<CheckReport, AdminError> {
    let done = progress("checking the peers' folders and the archive", 0);
    let peers = admin.check_peers().await;
    drop(done);

    let mut report = check(admin, progress).await?;
    match peers {
        Ok(reply) => reply.peers.into_iter().for_each(|peer| report.add_peer(peer)),
        // That is no reason to leave the forums and files unchecked.
        Err(_) => report.unfinished_copies += 1,
    }
    Ok(report)
}

pub async fn check(admin: &Admin, progress: Progress) -> Result<CheckReport, AdminError> {
    let (forums, _) = admin.forums(None, u32::MAX).await?;
    let mut report = CheckReport::default();

    let done = progress("checking forums", forums.len() as u64);
    for forum in &forums {
        done.add(1);
        match admin.check_forum(forum.forum_id, true).await {
            Err(AdminError::NotFound(_)) => {}
            check => report.add_forum(forum.forum_id, check?),
        }
    }
    drop(done);

    let done = progress("checking images and files", 0);
    let mut after = String::new();
    loop {
        let mut page = admin.check_files(after).await?;
        done.add(page.files);
        after = std::mem::take(&mut page.next);
        report.add_files(page);
        if after.is_empty() {
            return Ok(report);
        }
    }
}

/// What `hubctl check` shows.
#[derive(Debug, Default, Serialize)]
pub struct CheckReport {
    /// So many forums were checked.
    pub forums: u64,
    /// So many images and published files were checked.
    pub files: u64,
    /// Copies of forums that were wrong when the check began.
    pub bad_copies: Vec<BadCopy>,
    /// Peers whose search index was damaged.
    pub indexes_rebuilt: BTreeSet<u32>,
    /// These parts of peers' data folders were damaged.
    pub damaged_folders: Vec<DamagedFolder>,
    /// The folders of these peers were not checked, because the peers or the hubs run release 1.0.0.
    pub unchecked_folders: Vec<u32>,
    /// These peers report damage that they cannot repair. Anybody can claim that, so it is no failure of the check.
    #[serde(skip)]
    pub untrusted: BTreeSet<u32>,
    /// So many files had a bad copy, and were repaired.
    pub files_repaired: u64,
    /// No connected peer has a good copy of these messages.
    pub lost_messages: Vec<LostMessages>,
    /// No connected peer has a good copy of the files with these paths.
    pub lost_files: Vec<String>,
    /// Forums whose copies still differ.
    pub undecided: Vec<u32>,
    /// Forums that are known to lack records.
    pub with_gap: Vec<u32>,
    /// Messages without a fingerprint.
    pub unverified_messages: u64,
    /// Copies whose peers did not answer.
    pub unfinished_copies: u64,
    /// Forums with a good copy of every message.
    #[serde(skip)]
    pub intact: BTreeSet<u32>,
}

/// One peer's copy of a forum that was found wrong.
#[derive(Debug, Serialize)]
pub struct BadCopy {
    /// This is the forum's id.
    pub forum: u32,
    /// This peer has the copy.
    pub peer: u32,
    /// So many of its messages were wrong.
    pub wrong_messages: u64,
    /// The hubs have had the whole copy replaced.
    pub replaced: bool,
}

/// One damaged part of a peer's data folder.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct DamagedFolder {
    /// This peer has the folder.
    pub peer: u32,
    /// This names the part, such as `database`.
    pub part: &'static str,
    /// It has been written or sent again, or that is under way.
    pub repaired: bool,
}

/// The messages of one forum that have no good copy.
#[derive(Debug, Serialize)]
pub struct LostMessages {
    /// This is the forum's id.
    pub forum: u32,
    /// So many messages are lost.
    pub count: u64,
    /// These are the ids of the first of them.
    pub first_ids: Vec<u32>,
}

impl CheckReport {
    fn add_forum(&mut self, forum: u32, check: v1::ForumCheck) {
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

    fn add_peer(&mut self, check: v1::PeerCheck) {
        self.unfinished_copies += u64::from(check.is_unfinished);
        let Some(found) = check.found else { return self.unchecked_folders.push(check.peer_id) };
        let repaired = found.repaired().map(|part| (part, true));
        for (part, repaired) in repaired.chain(found.unrepaired().map(|part| (part, false))) {
            let part = match part {
                FolderPart::SearchIndex => {
                    self.indexes_rebuilt.insert(check.peer_id);
                    continue;
                }
                FolderPart::Keys | FolderPart::Unspecified => "keys",
                FolderPart::Database => "database",
                FolderPart::Archive => "archive",
                FolderPart::Notes => "notes",
            };
            let damaged = DamagedFolder { peer: check.peer_id, part, repaired };
            if !self.damaged_folders.contains(&damaged) {
                self.damaged_folders.push(damaged);
            }
        }
    }

    fn add_files(&mut self, check: v1::FilesCheck) {
        self.files += check.files;
        self.files_repaired += check.repaired;
        self.unfinished_copies += check.unfinished;
        self.lost_files.extend(check.lost);
    }

    /// Returns the parts of peers' folders that are still damaged.
    pub fn unrepaired_folders(&self) -> impl Iterator<Item = &DamagedFolder> {
        self.damaged_folders.iter().filter(|damaged| !damaged.repaired)
    }

    /// How many messages and files have no good copy.
    pub fn lost(&self) -> u64 {
        self.lost_messages.iter().map(|lost| lost.count).sum::<u64>() + self.lost_files.len() as u64
    }

    /// Returns the failure with which the check ends, if anything is still damaged or unchecked.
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
        } else if let Some(DamagedFolder { peer, part, .. }) =
            self.unrepaired_folders().find(|damaged| !self.untrusted.contains(&damaged.peer))
        {
            AdminError::Unequal(format!(
                "p{peer} could not repair its {part}: keep it running, and read its log"
            ))
        } else if self.unfinished_copies > 0 {
            AdminError::Unfinished("some peers did not answer, are still being repaired, or have no room for that: see `hubctl peers`, and run this again".to_owned())
        } else {
            return None;
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_without_a_report_does_not_count_as_checked() {
        let mut report = CheckReport::default();
        report.add_peer(v1::PeerCheck {
            peer_id: 1,
            found: Some(v1::FolderReport::default()),
            is_unfinished: false,
        });
        report.add_peer(v1::PeerCheck { peer_id: 2, found: None, is_unfinished: false });
        assert_eq!(report.unchecked_folders, [2]);
    }
}
