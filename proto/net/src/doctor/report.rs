//! What is said of one thing that was looked at, and of all of them: for people, and for programs. Pure.

use std::fmt;

use serde_json::{Value, json};

/// How something is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// As it should be.
    Fine,
    /// The program works with it; whoever looks for a reason may want to know.
    Note,
    /// It keeps the program from working, or from doing all that it should.
    Wrong,
}

/// What is said of one thing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// How it is.
    pub verdict: Verdict,
    /// What was looked at.
    pub what: &'static str,
    /// What was seen, with the cause of what is wrong.
    pub said: String,
    /// What to do about it; empty: nothing, or `said` says it.
    pub remedy: String,
}

impl Line {
    /// Of what is as it should be.
    pub fn fine(what: &'static str, said: impl Into<String>) -> Self {
        Self { verdict: Verdict::Fine, what, said: said.into(), remedy: String::new() }
    }

    /// Of what stops nothing.
    pub fn note(what: &'static str, said: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { verdict: Verdict::Note, what, said: said.into(), remedy: remedy.into() }
    }

    /// Of what is wrong.
    pub fn wrong(what: &'static str, said: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { verdict: Verdict::Wrong, what, said: said.into(), remedy: remedy.into() }
    }
}

/// All that was found, each line with the hub at which that was.
#[derive(Debug, Default)]
pub struct Report(Vec<(Option<String>, Line)>);

impl Report {
    /// Nothing can be looked at without settings.
    pub fn without_settings(why: impl fmt::Display) -> Self {
        Self(vec![(None, Line::wrong("settings", why.to_string(), ""))])
    }

    /// Adds what was found at a hub; `None`: on this machine, or of all hubs together.
    pub fn add(&mut self, hub: Option<String>, line: Line) {
        self.0.push((hub, line));
    }

    /// What was found, in order.
    pub fn lines(&self) -> impl Iterator<Item = &Line> {
        self.0.iter().map(|(_, line)| line)
    }

    /// The same with the hub of each.
    pub fn into_lines(self) -> impl Iterator<Item = (Option<String>, Line)> {
        self.0.into_iter()
    }

    /// Whether the program would work.
    pub fn is_fine(&self) -> bool {
        self.0.iter().all(|(_, line)| line.verdict != Verdict::Wrong)
    }

    /// For programs.
    pub fn json(&self) -> Value {
        let finding = |(hub, line): &(Option<String>, Line)| {
            let Line { verdict, what, said, remedy } = line;
            let verdict = match verdict {
                Verdict::Fine => "ok",
                Verdict::Note => "note",
                Verdict::Wrong => "wrong",
            };
            json!({ "verdict": verdict, "what": what, "hub": hub, "said": said, "remedy": remedy })
        };
        let findings: Vec<Value> = self.0.iter().map(finding).collect();
        // All packages have one version.
        json!({ "version": env!("CARGO_PKG_VERSION"), "fine": self.is_fine(), "findings": findings })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (hub, Line { verdict, what, said, remedy }) in &self.0 {
            let verdict = match verdict {
                Verdict::Fine => "ok   ",
                Verdict::Note => "note ",
                Verdict::Wrong => "WRONG",
            };
            let at = hub.as_ref().map(|hub| format!("hub {hub}, ")).unwrap_or_default();
            let to_do = if remedy.is_empty() { String::new() } else { format!(". To do: {remedy}") };
            writeln!(f, "{verdict}  {at}{what}: {said}{to_do}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_fine_until_something_is_wrong_and_says_where() {
        let mut report = Report::default();
        report.add(None, Line::fine("disk", "900 MiB free"));
        report.add(None, Line::note("clock", "an hour ahead", "set it"));
        assert!(report.is_fine());
        report.add(Some("a:1".into()), Line::wrong("connection", "nobody listens there", "start it"));
        assert!(!report.is_fine());
        let lines = "ok     disk: 900 MiB free\n\
                     note   clock: an hour ahead. To do: set it\n\
                     WRONG  hub a:1, connection: nobody listens there. To do: start it\n";
        assert_eq!(report.to_string(), lines);
        let json = report.json();
        assert_eq!((&json["fine"], &json["findings"][2]["hub"]), (&json!(false), &json!("a:1")));
    }
}
