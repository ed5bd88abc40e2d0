//! Finds hubs and peers of this test that have failed, so that the test does not wait for them.

use std::fs;

/// The wait statuses of a clean exit and of SIGKILL, with which tests end their children.
const EXPECTED: [&str; 2] = ["0", "9"];

/// Describes each hub or peer that has failed, and whose exit status nobody has collected.
pub(crate) fn failed() -> Vec<String> {
    let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    let pids: String =
        threads.flat_map(|thread| fs::read_to_string(thread.path().join("children"))).collect();
    let stats = pids.split_whitespace().flat_map(|pid| fs::read_to_string(format!("/proc/{pid}/stat")));
    stats.filter_map(|stat| failure(&stat)).collect()
}

fn failure(stat: &str) -> Option<String> {
    match stat.split_whitespace().collect::<Vec<_>>()[..] {
        [pid, name @ ("(loop-hub)" | "(loop-peer)"), "Z", .., status] if !EXPECTED.contains(&status) => {
            Some(format!("process {pid} {name} has died with wait status {status}"))
        }
        _ => None,
    }
}
