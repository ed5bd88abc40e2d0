//! The agreed state at several sizes, in this process: what a leader does all the time, for how long the state is locked, what a
//! snapshot adds for those who write, what is in memory, and how all that grows.
//!
//! Never judges a figure.

mod duties;
mod group;
pub mod sites;
mod writes;

use std::{fmt::Write as _, time::Duration};

use anyhow::{Result, ensure};
use clap::Args;
use serde_json::{Value, json};

use self::group::{COPIES, Group};
use crate::load::cpu::resident;

/// The one figure that is no time.
const SHARE: &str = "all duties, % of a core";

/// Figures below this are as good as nothing, milliseconds or percent.
const NOTHING: f64 = 1e-6;

/// How much of everything.
#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Forums, and as many sessions, in each of the sizes that are compared
    #[arg(long, value_delimiter = ',', default_value = "1000,10000,100000,1000000")]
    pub forums: Vec<u32>,
    /// Peers that hold them, three each
    #[arg(long, default_value_t = 1_000)]
    pub peers: u32,
    /// Writes in one second
    #[arg(long, default_value_t = 8_000)]
    pub writes: u32,
    /// Milliseconds for which each duty has its turn again and again, and once at least
    #[arg(long, default_value_t = 300)]
    pub turns_ms: u64,
}

/// The results for one size, in the order in which they are printed.
type Figures = Vec<(&'static str, f64)>;

/// Bytes of memory for each forum, session and peer.
#[derive(Clone, Copy, Debug)]
struct Memory {
    forum: i64,
    session: i64,
    peer: i64,
}

/// What was found.
#[derive(Debug)]
pub struct Found {
    /// The smallest first.
    sizes: Vec<u32>,
    figures: Vec<Figures>,
    memory: Memory,
}

/// Measures all sizes.
pub fn run(options: &Options) -> Result<Found> {
    let mut sizes = options.forums.clone();
    sizes.sort_unstable();
    sizes.dedup();
    ensure!(sizes.first().is_some_and(|least| *least > 0), "--forums must be above 0");
    ensure!(options.peers >= COPIES, "--peers must be {COPIES} or more");
    ensure!(options.writes > 0, "--writes must be above 0");
    let (mut figures, mut memory) = (Vec::new(), None);
    // The largest first: a process keeps what it frees, so memory can be counted only once.
    for size in sizes.iter().rev() {
        eprintln!("{size} forums and sessions on {} peers …", options.peers);
        let (mut group, taken) = found(*size, options.peers);
        memory.get_or_insert(taken);
        figures.push(measure(&mut group, *size, options));
    }
    figures.reverse();
    let memory = memory.unwrap_or(Memory { forum: 0, session: 0, peer: 0 });
    Ok(Found { sizes, figures, memory })
}

/// A group of that size, and what it takes.
fn found(size: u32, peers: u32) -> (Group, Memory) {
    let taken = || resident(&[std::process::id()]);
    let before = taken();
    let mut group = Group::of_peers(peers);
    let with_peers = taken();
    group.open_forums(size);
    let with_forums = taken();
    group.begin_sessions(size);
    let each = |bytes: i64, count: u32| bytes / i64::from(count);
    let memory = Memory {
        peer: each(with_peers - before, peers),
        forum: each(with_forums - with_peers, size),
        session: each(taken() - with_forums, size),
    };
    (group, memory)
}

fn measure(group: &mut Group, size: u32, options: &Options) -> Figures {
    let within = Duration::from_millis(options.turns_ms);
    // In every twentieth forum somebody waits.
    (0..options.writes.max(size / 20)).for_each(|at| drop(group.write(at.wrapping_mul(20))));
    let duties = duties::duties(&group.state, options.writes, within);
    let share: f64 = duties.iter().map(|duty| duty.took.as_secs_f64() * duty.per_second).sum();
    let locked = duties.iter().filter(|duty| duty.locks).map(|duty| duty.took).max().unwrap_or_default();
    let mut figures: Figures = duties.iter().map(|duty| (duty.what, millis(duty.took))).collect();
    let snapshot = writes::snapshot(group, options.writes);
    figures.extend([
        ("snapshot: the state is copied", millis(snapshot.copied)),
        ("snapshot: what it adds to a second's writes", millis(snapshot.stall)),
        ("snapshot: longest lock of writes after it", millis(snapshot.locked)),
        ("longest lock of the state", millis(locked.max(snapshot.copied).max(snapshot.locked))),
    ]);
    for (what, peers) in [
        ("feed of a hundredth of the peers", options.peers / 100),
        ("feed of a tenth of the peers", options.peers / 10),
        ("feed of all peers, a second's writes", options.peers),
    ] {
        figures.push((what, millis(writes::feed(group, options.writes, peers, within))));
    }
    figures.push((SHARE, share * 100.0));
    figures
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

impl Found {
    /// One row for each figure: its value at each size, and the exponent of its growth. 0 is a cost that does not depend on how many
    /// forums there are, 1 one that follows their number.
    fn rows(&self) -> Vec<(&'static str, Vec<f64>, Option<f64>)> {
        let row = |(at, (what, _)): (usize, &(&'static str, f64))| {
            let values: Vec<f64> = self.figures.iter().map(|figures| figures[at].1).collect();
            let exponent = self.exponent(&values);
            (*what, values, exponent)
        };
        self.figures[0].iter().enumerate().map(row).collect()
    }

    /// `None`: there is one size only.
    fn exponent(&self, values: &[f64]) -> Option<f64> {
        let (least, most) = (f64::from(*self.sizes.first()?), f64::from(*self.sizes.last()?));
        let (first, last) = (values.first()?.max(NOTHING), values.last()?.max(NOTHING));
        (most > least).then(|| (last / first).ln() / (most / least).ln())
    }

    /// A table.
    pub fn text(&self) -> String {
        let sizes: String = self.sizes.iter().map(|size| format!("{size:>11}")).collect();
        let mut text = format!("{:46}{sizes}  exponent\n", "milliseconds, by forums and sessions");
        for (what, values, exponent) in self.rows() {
            let values: String = values.iter().map(|value| format!("{value:>11.3}")).collect();
            let exponent = exponent.map_or_else(String::new, |exponent| format!("{exponent:>10.2}"));
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{what:46}{values}{exponent}");
        }
        let Memory { forum, session, peer } = self.memory;
        let _ = write!(text, "memory: {forum} bytes a forum, {session} a session, {peer} a peer");
        text
    }

    /// One JSON object.
    pub fn json(&self) -> Value {
        let rows = self.rows().into_iter().map(|(what, values, exponent)| {
            let row = json!({ "values": values, "exponent": exponent });
            (what.to_owned(), row)
        });
        let Memory { forum, session, peer } = self.memory;
        json!({
            "forums": self.sizes,
            "figures": rows.collect::<serde_json::Map<_, _>>(),
            "bytes": { "forum": forum, "session": session, "peer": peer },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_figure_is_there_at_every_size() {
        let found = run(&Options { forums: vec![300, 30], peers: 10, writes: 50, turns_ms: 0 }).unwrap();
        assert_eq!(found.sizes, [30, 300]);
        let (rows, text) = (found.rows(), found.text());
        assert!(rows.len() > 12, "{text}");
        for (what, values, exponent) in rows {
            assert!(values.iter().all(|value| value.is_finite()) && values.len() == 2, "{text}");
            assert!(exponent.is_some_and(f64::is_finite) && text.contains(what), "{text}");
        }
        let share = &found.json()["figures"][SHARE]["values"];
        assert!(share[1].as_f64().is_some_and(|share| share > 0.0), "{share}");
    }
}
