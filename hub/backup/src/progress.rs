//! The callback through which a long job tells its caller how far it is.

use std::{
    io::{self, Write},
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

const LINE_EVERY: Duration = Duration::from_secs(10);

/// A job calls this when it begins a step, such as "copying forums". `total` is the number of items, or 0 if that is unknown.
pub type Progress = fn(step: &'static str, total: u64) -> Counter;

/// Counts the finished items of one step. The job drops it when the step ends.
pub struct Counter(Box<dyn Fn(u64) + Send + Sync>);

impl Counter {
    /// Returns a counter that calls `add` with each number of finished items.
    pub fn new(add: impl Fn(u64) + Send + Sync + 'static) -> Self {
        Self(Box::new(add))
    }

    pub(crate) fn add(&self, items: u64) {
        (self.0)(items);
    }
}

/// A [`Progress`] for programs without a terminal. It writes a line to standard error every ten seconds.
pub fn log_progress(step: &'static str, total: u64) -> Counter {
    let done = Arc::new(AtomicU64::new(0));
    let weak = Arc::downgrade(&done);
    // The lines need their own thread, because reading and hashing files keeps the runtime's only one busy.
    thread::spawn(move || print_lines(step, total, &weak, || thread::sleep(LINE_EVERY), &mut io::stderr()));
    Counter::new(move |items| _ = done.fetch_add(items, Ordering::Relaxed))
}

fn print_lines(
    step: &str,
    total: u64,
    done: &Weak<AtomicU64>,
    mut pause: impl FnMut(),
    out: &mut impl Write,
) {
    let of_total = if total > 0 { format!(" of {total}") } else { String::new() };
    loop {
        pause();
        let Some(done) = done.upgrade() else { return };
        // The work goes on if nobody reads this.
        let _ = writeln!(out, "{step}: {}{of_total}", done.load(Ordering::Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_terminal_lines_say_how_far_it_is_until_the_end() {
        let done = Arc::new(AtomicU64::new(0));
        let weak = Arc::downgrade(&done);
        let mut running = Some(done);
        let work = || drop(running.take_if(|done| done.fetch_add(10, Ordering::Relaxed) == 20));

        let mut out = Vec::new();
        print_lines("copying forums", 30, &weak, work, &mut out);
        assert_eq!(String::from_utf8(out).unwrap(), "copying forums: 10 of 30\ncopying forums: 20 of 30\n");
    }
}
