//! Signs that something goes on: bars that say how far it is, and what is waited for where nobody can say that.

use std::{pin::pin, time::Duration};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use loop_backup::{Counter, Progress, log_progress};
use tokio::time::timeout;

/// Whoever has waited for so long wants to know what for.
const PATIENCE: Duration = Duration::from_secs(2);
/// How often the sign moves that stands there from then on.
const MOVES_EVERY: Duration = Duration::from_millis(100);

/// Returns a bar of this length that looks as `template` says. It is hidden unless somebody watches.
pub fn bar(length: u64, template: &str, watched: bool) -> ProgressBar {
    let target = if watched { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
    let bar = ProgressBar::with_draw_target(Some(length), target);
    let style = ProgressStyle::with_template(template);
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar
}

/// Shows the steps of a job as bars that count items, or as lines if nobody watches.
pub fn in_items(watched: bool) -> Progress {
    let draw: Progress = |step, total| match total {
        0 => step_bar(step, total, "{pos}"),
        _ => step_bar(step, total, "{bar:30} {pos}/{len} {eta}"),
    };
    if watched { draw } else { log_progress }
}

/// Like [`in_items`], for items that mean nothing to an operator, such as the pieces of an import.
pub fn in_percent(watched: bool) -> Progress {
    let draw: Progress = |step, total| step_bar(step, total, "{bar:30} {percent} % {eta}");
    if watched { draw } else { log_progress }
}

/// The bar clears itself when the counter is dropped.
fn step_bar(step: &str, total: u64, template: &str) -> Counter {
    let bar = bar(total, &format!("{step} {template}"), true);
    Counter::new(move |items| bar.inc(items))
}

/// What comes of `work`, which hubs do without a word until it is done.
pub async fn awaited<T>(what: &'static str, watched: bool, work: impl Future<Output = T>) -> T {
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
