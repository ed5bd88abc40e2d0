//! Signs that something goes on: bars that say how far it is, and what is waited for where nobody can say that.

use std::{
    io::{self, Write},
    pin::pin,
    thread,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle, WeakProgressBar};
use tokio::time::timeout;

/// Whoever has waited for so long wants to know what for.
const PATIENCE: Duration = Duration::from_secs(2);
/// How often the sign moves that stands there from then on.
const MOVES_EVERY: Duration = Duration::from_millis(100);

/// How often a line says how far it is where nobody watches, as in a service's log.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// A bar of this length that looks as `template` says, if somebody watches. Otherwise the words that begin it are printed now and then.
pub(super) fn bar(length: u64, template: &str, watched: bool) -> ProgressBar {
    let target = if watched { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
    let bar = ProgressBar::with_draw_target(Some(length), target);
    let style = ProgressStyle::with_template(template);
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    let what = template.split('{').next().unwrap_or_default().trim().to_owned();
    if !watched && !what.is_empty() {
        // A thread, because reading and hashing files keeps the runtime's only one busy.
        let weak = bar.downgrade();
        thread::spawn(move || print_lines(&weak, &what, || thread::sleep(LINE_EVERY), &mut io::stderr()));
    }
    bar
}

fn print_lines(bar: &WeakProgressBar, what: &str, mut pause: impl FnMut(), out: &mut impl Write) {
    loop {
        pause();
        let Some(bar) = bar.upgrade().filter(|bar| !bar.is_finished()) else { return };
        let of = bar.length().filter(|length| *length > 0).map(|length| format!(" of {length}"));
        // The work goes on if nobody reads this.
        let _ = writeln!(out, "{what}: {}{}", bar.position(), of.unwrap_or_default());
    }
}

/// What comes of `work`, which hubs do without a word until it is done.
pub(super) async fn awaited<T>(what: &'static str, watched: bool, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    if let Ok(done) = timeout(PATIENCE, &mut work).await {
        return done;
    }
    let sign = bar(0, "{spinner} {msg} {elapsed}", watched);
    sign.set_message(what);
    sign.enable_steady_tick(MOVES_EVERY);
    let done = work.await;
    sign.finish_and_clear();
    done
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[test]
    fn without_a_terminal_lines_say_how_far_it_is_until_the_end() {
        let (bar, mut out) = (bar(30, "{pos}", false), Vec::new());
        let work = || if bar.position() < 20 { bar.inc(10) } else { bar.finish_and_clear() };
        print_lines(&bar.downgrade(), "copying forums", work, &mut out);
        assert_eq!(String::from_utf8(out).unwrap(), "copying forums: 10 of 30\ncopying forums: 20 of 30\n");
    }

    #[tokio::test(start_paused = true)]
    async fn what_takes_longer_than_two_seconds_is_done_once_and_to_its_end() {
        let mut begun = 0;
        let work = async {
            begun += 1;
            sleep(PATIENCE * 5).await;
            begun
        };
        assert_eq!(awaited("comparing", false, work).await, 1);
    }
}
