//! How far something is: a bar on a terminal; a line now and then for whoever reads it later.

use std::{io::Write, time::Duration};

use indicatif::{HumanCount, ProgressBar, ProgressStyle};
use tokio::time::Instant;

/// How often there is such a line.
const TELL_EVERY: Duration = Duration::from_secs(10);

/// Shown until it is dropped.
pub struct Progress {
    what: String,
    began: Instant,
    told: Instant,
    bar: ProgressBar,
}

impl Progress {
    /// Nothing has been done yet.
    pub fn new(what: &str) -> Self {
        let template = "{msg} {bar:30} {human_pos} of {human_len} after {elapsed}, {eta} to go";
        let style = ProgressStyle::with_template(template).expect("a template");
        let bar = ProgressBar::new(0).with_style(style).with_message(what.to_owned());
        let now = Instant::now();
        Self { what: what.to_owned(), began: now, told: now, bar }
    }

    /// So many are done.
    pub fn set(&mut self, done: u64, all: u64) {
        self.bar.set_length(all);
        self.bar.set_position(done);
        if self.bar.is_hidden() && self.told.elapsed() >= TELL_EVERY {
            self.told = Instant::now();
            // A closed pipe is no reason to stop.
            let _ = writeln!(std::io::stderr(), "{}", line(&self.what, done, all, self.began.elapsed()));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn line(what: &str, done: u64, all: u64, took: Duration) -> String {
    let so_far = format!("  {what}: {} of {} after {} s", HumanCount(done), HumanCount(all), took.as_secs());
    if done == 0 {
        return so_far;
    }
    let left = all.saturating_sub(done) as f64 * took.as_secs_f64() / done as f64;
    format!("{so_far}, about {left:.0} s to go")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_left_takes_as_long_as_what_was_done() {
        let told = line("connected", 250_000, 1_000_000, Duration::from_secs(30));
        assert_eq!(told, "  connected: 250,000 of 1,000,000 after 30 s, about 90 s to go");
        let told = line("back", 0, 5_000, Duration::from_secs(10));
        assert_eq!(told, "  back: 0 of 5,000 after 10 s", "nobody knows yet");
    }
}
