//! Ends a process that has started others.

use std::{thread::sleep, time::Duration};

use rustix::process::{Pid, Signal, kill_process};
use tokio::{process::Child, time::Instant};

/// Asks `child` to end, and blocks until it has, for `within` at most. Killed, it would leave its own children behind; asked, it takes
/// them with it.
pub(super) fn stop(child: &mut Child, within: Duration) {
    let pid = child.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
    if pid.is_some_and(|pid| kill_process(pid, Signal::TERM).is_ok()) {
        let until = Instant::now() + within;
        while matches!(child.try_wait(), Ok(None)) && Instant::now() < until {
            sleep(Duration::from_millis(10));
        }
    }
}
