//! What came of a storm: tables as documents have them, and JSON.

use std::{fmt, time::Duration};

use indicatif::HumanCount;
use serde_json::json;

use crate::{machine::gib, monitor::Operation, users};

/// Share of the clients that must do what they should.
const ANSWERED_MIN: f64 = 0.9999;

/// What one silent connection takes, bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Memory {
    /// Of its server.
    pub server: u64,
    /// Of its client.
    pub client: u64,
    /// Of the kernel, for both ends.
    pub kernel: u64,
}

/// One thing that all clients were to do.
#[derive(Clone, Debug)]
pub struct Row {
    /// What it was.
    pub what: String,
    /// How it went; of connections only counts.
    pub sum: Operation,
    /// How long it took.
    pub took: Duration,
}

/// What came of it.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Where it was.
    pub machine: String,
    /// Connections, broadcast, tree, and connections after the server was killed.
    pub rows: Vec<Row>,
    /// What a silent connection takes.
    pub memory: Memory,
    /// What a hub's table of many users takes, bytes.
    pub users_bytes: u64,
}

impl Row {
    /// So many clients are there.
    pub fn of_connections(what: &str, sockets: usize, there: u64, took: Duration) -> Self {
        let sum = Operation {
            r#type: "connect".into(),
            mine: true,
            done: true,
            expected: sockets as u64,
            answered: there,
            missing: sockets as u64 - there,
            rtt: Default::default(),
            ping_delay: None,
        };
        Self { what: what.into(), sum, took }
    }

    fn all(&self) -> u64 {
        self.sum.answered + self.sum.missing
    }

    fn is_good(&self) -> bool {
        self.sum.answered > 0 && self.sum.answered as f64 >= ANSWERED_MIN * self.all() as f64
    }

    fn cells(&self) -> Vec<String> {
        let (answered, all, rtt) = (self.sum.answered, self.all(), self.sum.rtt);
        let percent = 100.0 * answered as f64 / all.max(1) as f64;
        let counts = [all, answered].map(|count| HumanCount(count).to_string());
        let ms = |ms: f64| if rtt.max > 0.0 { format!("{ms:.1}") } else { "-".to_owned() };
        let times = [rtt.p50, rtt.p90, rtt.p99, rtt.max].map(ms);
        let seconds = format!("{:.1}", self.took.as_secs_f64());
        let mut cells = vec![self.what.clone()];
        cells.extend(counts);
        cells.push(format!("{percent:.4}"));
        cells.extend(times);
        cells.push(seconds);
        cells
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (answered, all) = (HumanCount(self.sum.answered), HumanCount(self.all()));
        write!(f, "{}: {answered} of {all}, in {:.1} s", self.what, self.took.as_secs_f64())
    }
}

impl Memory {
    /// With what that is for so many connections.
    fn rows(self, connections: u64) -> Vec<Vec<String>> {
        let Self { server, client, kernel } = self;
        let row = |(what, bytes): (&str, u64)| {
            vec![what.to_owned(), HumanCount(bytes).to_string(), format!("{:.2}", gib(bytes * connections))]
        };
        let all = server + client + kernel;
        [("server", server), ("client", client), ("kernel, both ends", kernel), ("all", all)].map(row).into()
    }
}

impl Outcome {
    /// Whether as good as all clients were there and answered.
    pub fn is_good(&self) -> bool {
        self.rows.iter().all(Row::is_good)
    }

    /// For programs.
    pub fn json(&self) -> serde_json::Value {
        let row = |Row { what, sum, took }: &Row| {
            let rtt = json!({"p50": sum.rtt.p50, "p90": sum.rtt.p90, "p99": sum.rtt.p99, "max": sum.rtt.max});
            let (answered, missing, seconds) = (sum.answered, sum.missing, took.as_secs_f64());
            json!({"what": what, "answered": answered, "missing": missing, "rtt_ms": rtt, "seconds": seconds})
        };
        let Memory { server, client, kernel } = self.memory;
        json!({
            "machine": self.machine,
            "rows": self.rows.iter().map(row).collect::<Vec<_>>(),
            "bytes_per_connection": {"server": server, "client": client, "kernel": kernel},
            "users": {"count": users::COUNT, "bytes": self.users_bytes},
        })
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let connections = self.rows.first().map_or(0, |row| row.sum.answered);
        writeln!(f, "{} clients on {}:\n", HumanCount(connections), self.machine)?;
        let titles = ["", "expected", "there", "%", "p50 ms", "p90 ms", "p99 ms", "max ms", "seconds"];
        let rows: Vec<Vec<String>> = self.rows.iter().map(Row::cells).collect();
        table(f, &titles, &rows)?;
        let titles = ["memory of a silent connection", "bytes", "GiB of all"];
        writeln!(f)?;
        table(f, &titles, &self.memory.rows(connections))?;
        let (users, bytes) = (HumanCount(users::COUNT as u64), HumanCount(self.users_bytes));
        write!(f, "\n{users} users of other hubs, with names of nine letters, take a hub {bytes} bytes.")
    }
}

/// In Markdown. Its columns are in line also where nobody renders it.
fn table(f: &mut fmt::Formatter<'_>, titles: &[&str], rows: &[Vec<String>]) -> fmt::Result {
    let titles: Vec<String> = titles.iter().map(|title| (*title).to_owned()).collect();
    let width = |at: usize| rows.iter().chain([&titles]).map(|cells| cells[at].len()).max();
    let widths: Vec<usize> = (0..titles.len()).filter_map(width).collect();
    let rule = |(at, &width): (usize, &usize)| match at {
        0 => "-".repeat(width),
        // Numbers stand to the right.
        _ => format!("{:->width$}", ":"),
    };
    let rule: Vec<String> = widths.iter().enumerate().map(rule).collect();
    for cells in [&titles, &rule].into_iter().chain(rows) {
        write!(f, "| {:<1$} |", cells[0], widths[0])?;
        for (cell, &width) in cells.iter().zip(&widths).skip(1) {
            write!(f, " {cell:>width$} |")?;
        }
        writeln!(f)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_a_document_with_tables() {
        let second = Duration::from_secs(1);
        let row = |what, there| Row::of_connections(what, 1_000_000, there, 90 * second);
        let mut outcome = Outcome {
            machine: "a machine".into(),
            rows: vec![row("connected", 1_000_000), row("back", 999_901)],
            memory: Memory { server: 1_500, client: 1_000, kernel: 10_000 },
            users_bytes: 820_000,
        };
        assert!(outcome.is_good());
        let text = outcome.to_string();
        let tables: Vec<Vec<&str>> = text
            .split("\n\n")
            .filter(|part| part.starts_with('|'))
            .map(|table| table.lines().collect())
            .collect();
        assert_eq!(tables.iter().map(Vec::len).collect::<Vec<_>>(), [4, 6], "{text}");
        for table in &tables {
            assert!(table.iter().all(|line| line.len() == table[0].len()), "columns out of line: {text}");
        }
        let cells = |line: &str| line.split('|').map(|cell| cell.trim().to_owned()).collect::<Vec<_>>();
        let back = ["", "back", "1,000,000", "999,901", "99.9901", "-", "-", "-", "-", "90.0", ""];
        assert_eq!(cells(tables[0][3]), back);
        assert_eq!(cells(tables[1][5]), ["", "all", "12,500", "11.64", ""]);
        outcome.rows.push(row("not back", 999_899));
        assert!(!outcome.is_good());
    }
}
