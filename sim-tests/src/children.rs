//! Finds hubs and peers of this test that have failed, so that the test does not wait for them.

use std::{
    collections::BTreeSet,
    fs, io,
    process::{Output, Stdio},
};

use parking_lot::Mutex;
use tokio::process::Command;

/// The wait statuses of a clean exit and of SIGKILL, with which tests end their children.
const EXPECTED: [&str; 2] = ["0", "9"];

/// The ids of the children that [`output`] waits for.
static AWAITED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Runs a command whose exit code the caller judges, such as `loop-hub recover`. Other tasks of the test do not take it for a crash.
pub(crate) async fn output(command: &mut Command) -> io::Result<Output> {
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    let pid = child.id().unwrap_or_default().to_string();
    AWAITED.lock().insert(pid.clone());
    let output = child.wait_with_output().await;
    AWAITED.lock().remove(&pid);
    output
}

/// Describes each hub or peer that has failed, and whose exit status nobody has collected.
pub(crate) fn failed() -> Vec<String> {
    let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    let pids: String =
        threads.flat_map(|thread| fs::read_to_string(thread.path().join("children"))).collect();
    let servers = pids.split_whitespace().filter(|pid| !AWAITED.lock().contains(*pid));
    let stats = servers.flat_map(|pid| fs::read_to_string(format!("/proc/{pid}/stat")));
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
