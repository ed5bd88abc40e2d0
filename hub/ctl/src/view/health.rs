//! How well a group serves, and what is to be done where it does not.

use loop_admin::AdminError;
use loop_proto::v1;
use serde::Serialize;

use super::View;
use crate::table::Width;

view! {
    /// Under the names `/readyz` has for it.
    #[derive(Debug, Serialize)]
    pub struct HealthView from report: v1::HealthReport {
        ready: bool,
        quorum: bool,
        forums: u64,
        forums_without_live_copy: u64,
        forums_with_one_live_copy: u64,
        forums_below_wanted: u64,
        forums_with_gap: u64,
        grace_ms: u64,
        problems: Vec<String>,
        not_urgent: u64,
        notes: Vec<String>,
        forums_without_anchor: u64,
        images_without_anchor: u64,
        pub(super) may_fail: Option<u32>,
        awaits_restore: bool,
        cost_of_loss: String,
        pub(super) backup_age_ms: Option<u64>,
        problem_details: Vec<v1::Problem> = Vec::new(),
        refused: Vec<v1::RefusedRequest> = Vec::new(),
        duties: Vec<v1::DutyStatus> = Vec::new(),
    }
}

impl HealthView {
    /// Adds the problems as values, the refused requests and the duties.
    pub(super) fn with(self, diagnosis: v1::Diagnosis) -> Self {
        Self {
            problem_details: diagnosis.problems,
            refused: diagnosis.refused,
            duties: diagnosis.duties,
            ..self
        }
    }

    /// That there are problems, which [`Self::text`] tells with what to do; `None`: all is well. Whoever upgrades hub after hub must not
    /// go on while one is missed, though the others serve.
    pub fn unwell(&self) -> Option<AdminError> {
        let count = self.problems.len();
        let why = match count {
            0 if self.ready => return None,
            0 => "this hub serves nothing now".to_owned(),
            1 => "there is a problem".to_owned(),
            _ => format!("there are {count} problems"),
        };
        let can_all_wait = self.ready && self.not_urgent == count as u64;
        Some(if can_all_wait { AdminError::NotUrgent(why) } else { AdminError::Unwell(why) })
    }

    /// A line that says that all is well, or a line for each thing that is not; then the notes.
    pub fn text(&self) -> String {
        self.notes.iter().fold(self.verdict(), |text, note| format!("{text}note: {note}\n"))
    }

    /// Drops the note that would repeat the overview.
    pub(super) fn drop_note_on_loss(&mut self) {
        self.notes.retain(|note| *note != self.cost_of_loss);
    }

    fn verdict(&self) -> String {
        if self.problems.is_empty() {
            return "all is well\n".to_owned();
        }
        let verdict = if self.ready { "not all is well" } else { "NOT SERVING" };
        let problems = self.problems.iter().map(|problem| format!("  - {problem}\n"));
        format!("{verdict}:\n{}", problems.collect::<String>())
    }
}

/// What `hubctl accept` shows.
#[derive(Serialize)]
pub struct Accepted {
    pub accepted: &'static str,
}

impl View for Accepted {
    fn text_within(&self, _now_ms: u64, _width: Width) -> String {
        format!("The status does not report {} until its cause comes back.\n", self.accepted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(change: impl FnOnce(&mut v1::HealthReport)) -> HealthView {
        let mut report = v1::HealthReport { ready: true, quorum: true, forums: 13, ..Default::default() };
        change(&mut report);
        HealthView::from(report)
    }

    /// A script that upgraded one hub after the other stopped the second one while the first was down.
    #[test]
    fn a_hub_that_is_away_is_a_problem_though_the_others_serve() {
        assert!(view(|_| {}).unwell().is_none());
        let hub_away = view(|report| report.problems.push("h1 does not reach h3".into()));
        assert_eq!(hub_away.unwell().unwrap().to_string(), "not all is well: there is a problem");
        assert!(hub_away.text().contains("not all is well:\n  - h1 does not reach h3"));
        assert!(view(|report| report.ready = false).unwell().is_some());
    }

    #[test]
    fn the_exit_code_tells_what_can_wait_from_what_cannot() {
        let code = |ready, problems: usize, not_urgent| {
            let report = view(|report| {
                (report.ready, report.not_urgent) = (ready, not_urgent);
                report.problems = vec!["a".into(); problems];
            });
            report.unwell().map_or(0, |error| error.exit_code())
        };
        assert_eq!([code(true, 0, 0), code(true, 2, 2), code(true, 2, 1)], [0, 8, 5]);
        assert_eq!([code(false, 2, 2), code(false, 0, 0)], [5, 5], "nothing is served");
        assert_eq!(code(true, 1, 0), 5);
    }

    #[test]
    fn all_is_well_is_said_too() {
        assert_eq!(view(|_| {}).text(), "all is well\n");
        let dead = view(|report| (report.ready, report.problems) = (false, vec!["a".into()]));
        assert_eq!(dead.text(), "NOT SERVING:\n  - a\n");
    }
}
