//! Makes values of the bare sentences that hubs up to release 0.4.0 send. No other code recognises a problem by its words.

use super::{Kind, Urgency};
use crate::v1;

impl v1::Diagnosis {
    /// Reads the report of a hub that sends no diagnosis.
    pub fn of_sentences(report: &v1::HealthReport) -> Self {
        let urgent = (report.problems.len() as u64).saturating_sub(report.not_urgent);
        let read = |(position, text): (u64, &String)| {
            of_sentence(text, if position < urgent { Urgency::Urgent } else { Urgency::NotUrgent })
        };
        Self { problems: (0..).zip(&report.problems).map(read).collect(), ..Self::default() }
    }
}

impl v1::ShareProblemsRequest {
    /// Returns the sender's problems, whichever release it runs.
    pub fn all_problems(&self) -> Vec<v1::Problem> {
        if !self.problems.is_empty() {
            return self.problems.clone();
        }
        let urgent = self.urgent.iter().map(|text| of_sentence(text, Urgency::Urgent));
        urgent.chain(self.not_urgent.iter().map(|text| of_sentence(text, Urgency::NotUrgent))).collect()
    }
}

fn of_sentence(text: &str, urgency: Urgency) -> v1::Problem {
    let between = |start: &str, end: &str| Some(text.strip_prefix(start)?.split_once(end)?.0);
    let mut problem = match between("the drain of ", " is stuck") {
        Some(peers) => Kind::DrainStuck.problem(text).about(peers),
        None => Kind::Other.problem(text),
    };
    problem.reported_by = between("h", " reports: ").and_then(|hub| hub.parse().ok()).unwrap_or(0);
    problem.with_urgency(urgency)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_position_of_a_sentence_gives_its_urgency_and_its_first_words_give_the_rest() {
        let sentences =
            ["h1 does not reach h3", "h2 reports: no mail leaves", "the drain of p3 is stuck: no other peer"];
        let report = v1::HealthReport {
            problems: sentences.map(str::to_owned).into(),
            not_urgent: 1,
            ..Default::default()
        };
        let problems = v1::Diagnosis::of_sentences(&report).problems;
        let found: Vec<_> = problems
            .iter()
            .map(|one| (&*one.kind, one.is_urgent(), &*one.subject, one.reported_by))
            .collect();
        assert_eq!(found, [("other", true, "", 0), ("other", true, "", 2), ("drain_stuck", false, "p3", 0)]);

        let mut again = v1::HealthReport::default();
        again.set_problems(&problems);
        assert_eq!(again, report);
    }
}
