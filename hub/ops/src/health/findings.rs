//! Collects what the checks of one report find: problems, notes, and the requests that fail.

use loop_proto::{
    problems::{Extent, Kind, Request},
    v1,
};

pub(super) const WRITES: [Request; 4] =
    [Request::Post, Request::NewForum, Request::Conversation, Request::Image];

/// The requests that would fail, and the problems that no other check finds.
#[derive(Default)]
pub(super) struct Refusals {
    pub refused: Vec<v1::RefusedRequest>,
    pub problems: Vec<v1::Problem>,
}

/// Everything that a hub says about its health at one moment.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// This is what `/readyz` and the status show. Its problems are sentences.
    pub health: v1::HealthReport,
    /// This has the same problems as values.
    pub diagnosis: v1::Diagnosis,
}

impl Report {
    /// Adds problems. Among those of the same urgency, the first one that is added is shown first.
    pub(super) fn add(&mut self, problems: impl IntoIterator<Item = v1::Problem>) {
        self.diagnosis.problems.extend(problems);
    }

    pub(super) fn note(&mut self, notes: impl IntoIterator<Item = String>) {
        self.health.notes.extend(notes);
    }

    pub(super) fn refuse(&mut self, requests: impl IntoIterator<Item = v1::RefusedRequest>) {
        for request in requests {
            add_refusal(&mut self.diagnosis.refused, request);
        }
    }

    pub(crate) fn has(&self, kind: Kind) -> bool {
        self.diagnosis.problems.iter().any(|problem| problem.is(kind))
    }

    /// Adds what a dry run has found. Other checks describe a full log and the absence of all peers in more detail.
    pub(super) fn add_dry_run(&mut self, found: Refusals) {
        self.refuse(found.refused);
        for problem in found.problems {
            if ![Kind::LogFull, Kind::NoPeer].into_iter().any(|kind| problem.is(kind) && self.has(kind)) {
                self.add([problem]);
            }
        }
    }

    /// Sorts the problems, and derives the fields of the report from them.
    pub(super) fn finish(mut self) -> Self {
        let in_part: Vec<_> = self.diagnosis.problems.iter().flat_map(refused_in_part).collect();
        self.refuse(in_part);
        // What fails visitors now comes before what is only at risk.
        let v1::Diagnosis { problems, refused, .. } = &mut self.diagnosis;
        problems.sort_by_key(|problem| {
            (problem.urgency(), refused.iter().all(|request| request.kind != problem.kind))
        });
        self.health.set_problems(&self.diagnosis.problems);
        self
    }
}

/// Adds a refusal, unless the list already says as much of that request.
pub(super) fn add_refusal(all: &mut Vec<v1::RefusedRequest>, new: v1::RefusedRequest) {
    let is_covered = all.iter().any(|old| old.request == new.request && (!old.is_partial || *old == new));
    if !is_covered {
        all.retain(|old| old.request != new.request || new.is_partial);
        all.push(new);
    }
}

/// Returns the requests of which an urgent problem fails some, depending on the forum, the file or the moment.
fn refused_in_part(problem: &v1::Problem) -> Vec<v1::RefusedRequest> {
    let Some(kind) = Kind::of_label(&problem.kind).filter(|_| problem.is_urgent()) else { return Vec::new() };
    let requests: &[Request] = match kind {
        Kind::ForumsUnreachable => &[Request::Read, Request::Post],
        Kind::FilesUnreachable => &[Request::Read],
        Kind::PeerStalled | Kind::ForumsBacklogged => &[Request::Post],
        Kind::MemoryShort => &WRITES,
        _ => &[],
    };
    requests.iter().map(|request| request.refused(Extent::Partial, kind)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_always_fails_is_listed_once_and_one_that_fails_in_part_with_each_cause() {
        let partly =
            [Kind::PeerStalled, Kind::PeersFull].map(|kind| Request::Post.refused(Extent::Partial, kind));
        let mut all = Vec::new();
        for refusal in partly.iter().chain(&partly) {
            add_refusal(&mut all, refusal.clone());
        }
        assert_eq!(all, partly);

        let always = Request::Post.refused(Extent::All, Kind::LogFull);
        for refusal in [always.clone(), Request::Post.refused(Extent::All, Kind::DiskFull), partly[0].clone()]
        {
            add_refusal(&mut all, refusal);
        }
        assert_eq!(all, [always]);
    }
}
