//! The problems that a hub reports to its operator, as values.
//!
//! A *problem* has a [kind](Kind), an urgency, a subject and a remedy. The exit code of `hubctl status`, the metrics and the
//! dashboard's buttons follow from these. Its sentence is only for people.

mod kinds;
mod requests;

use std::{fmt::Display, time::Duration};

pub use self::{
    kinds::{Action, Kind, Urgency},
    requests::{Extent, Request, refusals_in_words},
};
use crate::{ids::PeerId, v1};

/// A hub reads its own files and writes them again within this time, unless its disk hangs. The hub that asks the others waits so long.
pub const HUB_FILES_CHECKED_WITHIN: Duration = Duration::from_secs(100);

impl Kind {
    /// Makes a problem with this kind's usual urgency and remedy.
    pub fn problem(self, text: impl Into<String>) -> v1::Problem {
        let problem = v1::Problem { kind: self.label().to_owned(), text: text.into(), ..Default::default() };
        problem.with_urgency(self.urgency()).with_remedy(self.action(), self.command())
    }
}

impl v1::Problem {
    /// Names the hub, peer, forum, quota or duty that the problem is about.
    #[must_use]
    pub fn about(self, subject: impl Display) -> Self {
        Self { subject: subject.to_string(), ..self }
    }

    /// Replaces the usual urgency of its kind.
    #[must_use]
    pub fn with_urgency(self, urgency: Urgency) -> Self {
        Self { urgency: urgency.label().to_owned(), ..self }
    }

    /// Replaces the usual remedy of its kind.
    #[must_use]
    pub fn with_remedy(self, action: Action, command: impl Into<String>) -> Self {
        let remedy = v1::Remedy { action: action.label().to_owned(), command: command.into(), peer: 0 };
        Self { remedy: Some(remedy), ..self }
    }

    /// Sets the remedy for a problem that ends when this peer is resumed.
    #[must_use]
    pub fn ended_by_resuming(self, peer: PeerId) -> Self {
        let remedy = v1::Remedy {
            action: Action::ResumePeer.label().to_owned(),
            command: format!("hubctl peer resume {peer}"),
            peer: peer.get(),
        };
        Self { remedy: Some(remedy), ..self }
    }

    /// Returns whether the problem is of this kind.
    pub fn is(&self, kind: Kind) -> bool {
        self.kind == kind.label()
    }

    /// Returns its urgency. One that this version does not know counts as urgent.
    pub fn urgency(&self) -> Urgency {
        if self.urgency == Urgency::NotUrgent.label() { Urgency::NotUrgent } else { Urgency::Urgent }
    }

    /// Returns whether something fails, or is at risk.
    pub fn is_urgent(&self) -> bool {
        self.urgency() == Urgency::Urgent
    }
}

impl v1::HealthReport {
    /// Writes these problems as sentences. The urgent ones must come first.
    pub fn set_problems(&mut self, problems: &[v1::Problem]) {
        debug_assert!(problems.is_sorted_by_key(v1::Problem::urgency));
        self.problems = problems.iter().map(|problem| problem.text.clone()).collect();
        self.not_urgent = problems.iter().filter(|problem| !problem.is_urgent()).count() as u64;
    }
}
