//! What this hub's checks of copies have found since it started.

use std::collections::BTreeSet;

use loop_proto::{
    ids::ForumId,
    problems::{Action, Extent, Kind, Request},
    v1,
};

use super::findings::Report;

/// Entries of each set. The report says "at least", and `hubctl check` lists everything.
const REMEMBERED_MAX: usize = 4096;
const NAMED_MAX: usize = 5;

#[derive(Default)]
pub(crate) struct Damage {
    /// Forums with messages of which no good copy was found.
    lost_forums: BTreeSet<ForumId>,
    /// Forums whose copies still differ.
    undecided_forums: BTreeSet<ForumId>,
    lost_files: BTreeSet<String>,
    repaired_copies: u64,
}

impl Damage {
    pub fn note_forum(&mut self, forum: ForumId, check: &v1::ForumCheck) {
        // A copy that differed may be the one that is away now, while one good copy is enough to end a loss.
        if check.undecided || check.replicas.iter().all(|copy| copy.answered) {
            set(&mut self.undecided_forums, forum, check.undecided);
        }
        if check.replicas.is_empty() || check.replicas.iter().any(|copy| copy.answered) {
            set(&mut self.lost_forums, forum, check.lost > 0);
        }
        if check.lost == 0 && !check.undecided {
            self.repaired_copies += check
                .replicas
                .iter()
                .filter(|copy| copy.replaced || (copy.answered && copy.wrong > 0))
                .count() as u64;
        }
    }

    pub fn note_file(&mut self, path: &str, is_lost: bool, repaired_copies: u64) {
        set(&mut self.lost_files, path.to_owned(), is_lost);
        self.repaired_copies += repaired_copies;
    }

    pub fn has_unrepaired(&self) -> bool {
        !(self.lost_forums.is_empty() && self.undecided_forums.is_empty() && self.lost_files.is_empty())
    }

    /// The forums and the paths of the files that are still damaged.
    pub fn unrepaired(&self) -> (Vec<ForumId>, Vec<String>) {
        (
            self.lost_forums.union(&self.undecided_forums).copied().collect(),
            self.lost_files.iter().cloned().collect(),
        )
    }

    /// The addresses of images are secrets, so files are only counted.
    pub(super) fn add_to(&self, report: &mut Report) {
        let files = (!self.lost_files.is_empty())
            .then(|| format!("at least {} images or published files", self.lost_files.len()));
        let lost = named(&self.lost_forums).map(|forums| format!("messages of {forums}")).into_iter().chain(files).map(|what| {
            format!("{what} are damaged, and no connected peer has a good copy: `hubctl restore DIR` repairs them from a backup, and `hubctl check` lists them")
        });
        let undecided = named(&self.undecided_forums)
            .map(|forums| format!("the copies of {forums} differ, and the hubs cannot safely replace one: `hubctl verify FORUM` shows them"));
        report.add(lost.map(|text| Kind::Damage.problem(text)));
        report.add(
            undecided.map(|text| {
                Kind::Damage.problem(text).with_remedy(Action::CheckForums, "hubctl verify FORUM")
            }),
        );
        if !self.lost_forums.is_empty() || !self.lost_files.is_empty() {
            report.refuse([Request::Read.refused(Extent::Partial, Kind::Damage)]);
        }
        if self.repaired_copies > 0 {
            report.health.notes.push(format!(
                "damaged copies repaired or replaced since this hub started: {}; its log names their peers",
                self.repaired_copies
            ));
        }
    }
}

fn set<T: Ord>(all: &mut BTreeSet<T>, item: T, is_member: bool) {
    if !is_member {
        all.remove(&item);
    } else if all.len() < REMEMBERED_MAX {
        all.insert(item);
    }
}

fn named(forums: &BTreeSet<ForumId>) -> Option<String> {
    let first: Vec<String> = forums.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    (!first.is_empty()).then(|| first.join(", ") + if forums.len() > NAMED_MAX { " and others" } else { "" })
}
