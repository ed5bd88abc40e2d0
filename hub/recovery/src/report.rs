//! What a recovery tells its operator.

use std::fmt::{self, Display};

/// Begins each line that names a loss. A run that finishes an interrupted one has only the text to go by.
const LOST: &str = "LOST";
const DAMAGED: &str = "damaged";
/// How many forums or messages one line names.
const NAMED_MAX: usize = 100;

/// The lines of the report, in order.
#[derive(Default)]
pub struct Report(Vec<(&'static str, String)>);

impl Report {
    pub fn damaged(&mut self, what: String) {
        self.0.push((DAMAGED, what));
    }

    pub fn note(&mut self, what: String) {
        self.0.push(("note", what));
    }

    pub fn lost(&mut self, what: String) {
        self.0.push((LOST, what));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(kind, what)| writeln!(f, "{kind:8} {what}"))
    }
}

/// Whether the text of a report names a loss.
pub fn names_loss(text: &str) -> bool {
    text.lines().any(|line| line.starts_with(LOST))
}

/// The sentence that sums up the text of a report.
pub fn conclusion(text: &str) -> &'static str {
    if names_loss(text) {
        "The server is recovered, with the losses above."
    } else if text.starts_with(DAMAGED) {
        "The server is recovered. Nothing is lost."
    } else {
        // An earlier recovery may have lost something.
        "The server needed no repair."
    }
}

/// The first of these, with commas.
pub fn listed(all: &[impl Display]) -> String {
    let named: Vec<String> = all.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let more = all.len() - named.len();
    named.join(", ") + &if more > 0 { format!(" and {more} more") } else { String::new() }
}
