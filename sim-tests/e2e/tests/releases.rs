//! What earlier releases offered and stored, against today's programs. The checks are in `sim-tests/e2e/releases`.

use std::process::Command;

use loop_sim_tests::{source::repository, system::binary};

use crate::programs::python;

#[path = "../releases/eed0c6ca/program.rs"]
mod eed0c6ca;

fn run(script: &str, arguments: &[&str]) {
    let programs = binary("loop-hub").with_file_name("");
    let status = Command::new(python().unwrap())
        .current_dir(repository().join("sim-tests/e2e/releases"))
        .args([script, "--programs"])
        .arg(programs)
        .args(arguments)
        .status()
        .unwrap();
    assert!(status.success(), "{script} {arguments:?}: {status}");
}

#[test]
fn stored_data_of_every_release_opens_whole() {
    run("release.py", &["check", "data", "backup", "device"]);
}

#[test]
fn interfaces_of_every_release_still_work() {
    run("release.py", &["check", "options", "answers", "clients"]);
}

#[tokio::test]
async fn rust_program_of_a_release_still_works() {
    eed0c6ca::main(tempfile::tempdir().unwrap().path()).await.unwrap();
}

#[test]
fn other_formats_are_migrated_or_refused_without_loss() {
    run("test_formats.py", &[]);
}
