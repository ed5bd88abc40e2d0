//! Keeps the order of a report's problems: the urgent ones come first, and `not_urgent` counts the rest.

use loop_proto::v1;

/// Adds problems after the urgent ones that the report has.
pub(super) fn add(report: &mut v1::HealthReport, problems: impl IntoIterator<Item = String>) {
    let end = report.problems.len() - report.not_urgent as usize;
    report.problems.splice(end..end, problems);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urgent_problems_keep_their_order_and_precede_the_others() {
        let problems = vec!["first".into(), "can wait".into()];
        let mut report = v1::HealthReport { problems, not_urgent: 1, ..Default::default() };
        add(&mut report, ["second".into(), "third".into()]);
        assert_eq!(report.problems, ["first", "second", "third", "can wait"]);
    }
}
