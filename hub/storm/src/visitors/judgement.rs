//! Which steps there are, what a step's figures mean, and the answer that follows from them. Pure.

use std::{fmt, io};

use indicatif::HumanCount;
use rustix::io::Errno;

/// The round numbers of each decade, in tenths. Each is about one and a half times the one before.
const SERIES: [u32; 6] = [10, 15, 20, 30, 50, 70];

/// The generator has one thread. Above this share of a processor, deliveries queue in it.
const BUSY_MAX: f64 = 0.8;
/// With more of a machine that it shares, the generator has taken what the hub would have needed.
const SHARED_MACHINE_MAX: f64 = 0.25;

/// The visitors of each step, from the first to the last.
pub(super) fn steps(from: u32, most: u32) -> Vec<u32> {
    let round = (0..5).flat_map(|decade| SERIES.map(|tenths| tenths * 10_u32.pow(decade)));
    let below = [from].into_iter().chain(round.filter(|visitors| *visitors > from));
    below.filter(|visitors| *visitors < most).chain([most]).collect()
}

/// Why a request has failed. A step keeps the greatest, because the later ones explain the earlier ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trouble {
    /// The hub did not serve it.
    Unserved(String),
    /// A rate limit, with its option once the hub has named it.
    Rate(Option<String>),
    /// The limit of connections.
    Connections,
    /// Another limit, in the hub's words.
    Bound(String),
    /// This process has run out of something.
    Generator(String),
    /// No load explains it, so the storm cannot go on.
    Unexpected(String),
}

impl Trouble {
    /// Of an answer with this status, and these fields of its problem.
    pub fn of_refusal(status: u16, code: &str, detail: &str) -> Self {
        let said = format!("status {status} {code} {detail}").replace(char::is_control, "").trim().to_owned();
        match (status, code) {
            (429, _) => Self::Rate(None),
            // An overloaded hub has the same code.
            (_, "OVERLOADED") if detail.contains("as many streams") => Self::Connections,
            (_, "FULL" | "DISK_FULL") => Self::Bound(said),
            (408 | 500.., _) => Self::Unserved(said),
            _ => Self::Unexpected(said),
        }
    }

    /// Of a connection that did not come about.
    pub fn of_connecting(error: &io::Error) -> Self {
        const OWN: [Errno; 6] =
            [Errno::MFILE, Errno::NFILE, Errno::ADDRINUSE, Errno::ADDRNOTAVAIL, Errno::NOBUFS, Errno::NOMEM];
        match Errno::from_io_error(error).is_some_and(|errno| OWN.contains(&errno)) {
            true => Self::Generator(format!("it cannot open another connection: {error}")),
            false => Self::Unserved(format!("no connection: {error}")),
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Rate(None) => "a rate limit, perhaps a proxy's; `hubctl limits` shows those of a hub",
            Self::Connections => {
                "the hub's --connections-max, of which seven eighths can watch. By default it follows --memory-mib and the limit of \
                 open files"
            }
            Self::Rate(Some(text))
            | Self::Unserved(text)
            | Self::Bound(text)
            | Self::Generator(text)
            | Self::Unexpected(text) => text,
        })
    }
}

impl std::error::Error for Trouble {}

/// What was measured with one number of visitors. If some did not get in, nothing was written.
#[derive(Clone, Debug, Default)]
pub(super) struct Step {
    pub visitors: u32,
    pub arrived: u32,
    pub messages: u64,
    /// A *delivery* is one message at one watcher.
    pub expected: u64,
    pub delivered: u64,
    /// From the moment when a message was due to be sent until its delivery.
    pub median_ms: f64,
    pub p99_ms: f64,
    /// The share of one processor that the generator has used.
    pub busy: f64,
    /// The longest that the generator was late for a timer of its own.
    pub lag_ms: f64,
    pub trouble: Option<Trouble>,
}

impl Step {
    pub fn loss_percent(&self) -> f64 {
        100.0 * self.expected.saturating_sub(self.delivered) as f64 / self.expected.max(1) as f64
    }

    /// Whether another try would end alike.
    pub fn is_final(&self) -> bool {
        !matches!(self.trouble, None | Some(Trouble::Unserved(_)))
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub delay_ms: f64,
    pub loss_percent: f64,
    /// The processors of the machine, if the hub is on the generator's.
    pub shared_processors: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Fits,
    Slow,
    Lossy,
    TurnedAway,
    Configured,
    Generator,
}

impl Verdict {
    pub const fn label(self) -> &'static str {
        match self {
            Self::Fits => "fits",
            Self::Slow => "too slow",
            Self::Lossy => "too many lost",
            Self::TurnedAway => "not all got in",
            Self::Configured => "configured limit",
            Self::Generator => "generator's limit",
        }
    }
}

/// A strained generator only makes figures worse. So a good step counts in any case, and a bad one only without strain.
pub(super) fn judge(step: &Step, limits: Limits) -> Verdict {
    let is_complete = step.arrived == step.visitors;
    let is_lacking = !is_complete || step.loss_percent() > limits.loss_percent;
    let busy_max =
        limits.shared_processors.map_or(BUSY_MAX, |count| BUSY_MAX.min(SHARED_MACHINE_MAX * count as f64));
    let is_strained = step.busy >= busy_max || step.lag_ms >= limits.delay_ms / 2.0;

    match step.trouble {
        _ if !is_lacking && step.p99_ms <= limits.delay_ms => Verdict::Fits,
        Some(Trouble::Generator(_)) if is_lacking => Verdict::Generator,
        Some(Trouble::Rate(_) | Trouble::Connections | Trouble::Bound(_)) if is_lacking => {
            Verdict::Configured
        }
        _ if is_strained => Verdict::Generator,
        _ if !is_complete => Verdict::TurnedAway,
        _ if is_lacking => Verdict::Lossy,
        _ => Verdict::Slow,
    }
}

/// How many fit, and why not more.
#[derive(Debug)]
pub(super) struct Answer {
    pub headline: String,
    pub reason: String,
}

/// `cut_short` says why the storm has ended, unless its last step did that.
pub(super) fn answer(steps: &[Step], limits: Limits, cut_short: Option<&str>) -> Answer {
    let fitting = steps.iter().filter(|step| judge(step, limits) == Verdict::Fits);
    let most = fitting.map(|step| HumanCount(step.visitors.into())).next_back();
    let failed = steps.last().filter(|_| cut_short.is_none()).map(|step| (step, judge(step, limits)));
    let too_many = failed.filter(|(_, verdict)| !matches!(verdict, Verdict::Configured | Verdict::Generator));

    let headline = match (most, too_many.map(|(step, _)| HumanCount(step.visitors.into()))) {
        (Some(most), Some(too_many)) => format!("{most} visitors fit, and {too_many} do not"),
        (Some(most), None) => format!("At least {most} visitors fit"),
        (None, Some(too_many)) => format!("Fewer than {too_many} visitors fit"),
        (None, None) => "No answer".to_owned(),
    };
    let reason = failed.map(|(step, verdict)| explain(step, verdict));
    Answer { headline, reason: reason.unwrap_or_else(|| cut_short.unwrap_or_default().to_owned()) }
}

fn explain(step: &Step, verdict: Verdict) -> String {
    let trouble = step.trouble.as_ref().map(Trouble::to_string).unwrap_or_default();
    let cause = if trouble.is_empty() { String::new() } else { format!(" ({trouble})") };
    let arrived = HumanCount(step.arrived.into());
    let why = match (verdict, &step.trouble) {
        (Verdict::Fits, _) => "all was well".to_owned(),
        (Verdict::Slow, _) => format!("the slowest 1 % of the deliveries took {:.0} ms or more", step.p99_ms),
        (Verdict::Lossy, _) => format!("{:.2} % of the deliveries were lost{cause}", step.loss_percent()),
        (Verdict::TurnedAway, _) => format!("only {arrived} got in{cause}"),
        (Verdict::Configured, _) => {
            format!("a configured limit stopped the storm, not the machine: {trouble}")
        }
        (Verdict::Generator, Some(Trouble::Generator(_))) => {
            format!("the generator was the limit, not the hub: {trouble}")
        }
        (Verdict::Generator, _) => format!(
            "the generator was the limit, so the hub may carry more: it used {:.0} % of a processor, and was up to {:.0} ms late. \
             Run it on an idle machine of its own",
            100.0 * step.busy,
            step.lag_ms
        ),
    };
    let mut text = format!("With {} visitors, {why}.", HumanCount(step.visitors.into()));
    if verdict == Verdict::Configured && step.arrived < step.visitors {
        text += &format!(" {arrived} got in.");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::{Verdict::*, *};

    const APART: Limits = Limits { delay_ms: 1000.0, loss_percent: 0.1, shared_processors: None };
    const ON_TWO: Limits = Limits { shared_processors: Some(2), ..APART };
    const ON_EIGHT: Limits = Limits { shared_processors: Some(8), ..APART };

    const OVERLOAD: Option<Trouble> = Some(Trouble::Unserved(String::new()));
    const RATE: Option<Trouble> = Some(Trouble::Rate(None));
    const PLACES: Option<Trouble> = Some(Trouble::Connections);
    const FILES: Option<Trouble> = Some(Trouble::Generator(String::new()));

    fn step(visitors: u32, p99_ms: f64) -> Step {
        Step { visitors, arrived: visitors, expected: 10_000, delivered: 10_000, p99_ms, ..Step::default() }
    }

    #[test]
    fn every_step_has_its_verdict() {
        #[rustfmt::skip]
        let cases = [
            // arrived of 100, lost of 10,000, p99, busy, lag
            (100, 0,      20.0,   0.1,  5.0,   None,     APART,    Fits),
            (100, 10,     1000.0, 0.1,  5.0,   None,     APART,    Fits),
            (100, 10,     20.0,   0.1,  5.0,   RATE,     APART,    Fits),
            (100, 0,      900.0,  1.0,  800.0, None,     ON_TWO,   Fits),
            (100, 0,      1001.0, 0.1,  5.0,   None,     APART,    Slow),
            (100, 0,      1001.0, 0.1,  5.0,   RATE,     APART,    Slow),
            (100, 11,     20.0,   0.1,  5.0,   None,     APART,    Lossy),
            (100, 500,    3000.0, 0.1,  5.0,   OVERLOAD, APART,    Lossy),
            (100, 10_000, 0.0,    0.1,  5.0,   None,     APART,    Lossy),
            (99,  0,      0.0,    0.0,  0.0,   OVERLOAD, APART,    TurnedAway),
            (99,  0,      0.0,    0.0,  0.0,   PLACES,   APART,    Configured),
            (100, 500,    20.0,   0.9,  5.0,   RATE,     APART,    Configured),
            (99,  0,      0.0,    0.0,  0.0,   FILES,    APART,    Generator),
            (100, 0,      3000.0, 0.8,  5.0,   None,     APART,    Generator),
            (100, 500,    20.0,   0.1,  500.0, OVERLOAD, APART,    Generator),
            (100, 0,      3000.0, 0.6,  5.0,   None,     APART,    Slow),
            (100, 0,      3000.0, 0.6,  5.0,   None,     ON_TWO,   Generator),
            (100, 0,      3000.0, 0.6,  5.0,   None,     ON_EIGHT, Slow),
            (100, 0,      3000.0, 0.9,  5.0,   None,     ON_EIGHT, Generator),
        ];
        for (arrived, lost, p99_ms, busy, lag_ms, trouble, limits, verdict) in cases {
            let step = Step { arrived, delivered: 10_000 - lost, busy, lag_ms, trouble, ..step(100, p99_ms) };
            assert_eq!(judge(&step, limits), verdict, "{step:?} {limits:?}");
        }
    }

    #[test]
    fn only_a_hub_that_fails_sets_an_upper_bound() {
        let (good, slow) = (|visitors| step(visitors, 20.0), |visitors| step(visitors, 2000.0));
        let full = Step { arrived: 1400, trouble: PLACES, ..good(1500) };
        let late = Step { lag_ms: 900.0, ..slow(1500) };
        for (steps, cut_short, headline, reason) in [
            (vec![good(1000), slow(1500)], None, "1,000 visitors fit, and 1,500 do not", "2000 ms"),
            (vec![slow(100), good(100), slow(150)], None, "100 visitors fit, and 150 do not", "With 150"),
            (vec![slow(100)], None, "Fewer than 100 visitors fit", "2000 ms"),
            (vec![good(1000), full.clone()], None, "At least 1,000 visitors fit", "1,400 got in"),
            (vec![good(1000), late], None, "At least 1,000 visitors fit", "generator was the limit"),
            (vec![good(1000), slow(1500)], Some("Stopped."), "At least 1,000 visitors fit", "Stopped."),
            (vec![full], None, "No answer", "--connections-max"),
            (vec![], Some("Stopped."), "No answer", "Stopped."),
        ] {
            let answer = answer(&steps, APART, cut_short);
            assert!(answer.headline == headline && answer.reason.contains(reason), "{answer:?}");
        }
    }

    #[test]
    fn a_failure_is_laid_at_the_right_door() {
        let of = Trouble::of_refusal;
        assert!(matches!(of(503, "OVERLOADED", "too much to do"), Trouble::Unserved(_)));
        assert!(matches!(of(502, "", ""), Trouble::Unserved(_)));
        assert!(matches!(of(503, "DISK_FULL", ""), Trouble::Bound(_)));
        assert!(matches!(of(403, "CLOSED", ""), Trouble::Unexpected(_)));
        assert!(matches!(Trouble::of_connecting(&Errno::MFILE.into()), Trouble::Generator(_)));
        assert!(matches!(Trouble::of_connecting(&Errno::CONNREFUSED.into()), Trouble::Unserved(_)));
    }

    #[test]
    fn steps_are_round_numbers_between_the_first_and_the_last() {
        assert_eq!(steps(100, 1200), [100, 150, 200, 300, 500, 700, 1000, 1200]);
        assert_eq!(steps(60_001, 100_000), [60_001, 70_000, 100_000]);
        assert_eq!(steps(100, 7), [7]);
    }
}
