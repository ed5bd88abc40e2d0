//! What earlier releases offered and stored, against today's programs. The checks are in `sim-tests/e2e/releases`.
//!
//! The tests whose names begin with `newest_` are part of the short suite.

use std::process::Command;

use loop_atomjump::Message;
use loop_proto::v1::MessageStored;
use loop_sim_tests::{replica, source::repository, system::binary};

use crate::programs::python;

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

/// Runs these checks of `release.py` on the `newest` release, or on all `older` ones.
fn check(releases: &str, checks: &[&str]) {
    let mut arguments = vec!["check", "--releases", releases];
    arguments.extend_from_slice(checks);
    run("release.py", &arguments);
}

#[test]
fn newest_release_group_and_its_backup_open_whole() {
    check("newest", &["data", "backup"]);
}

#[test]
fn newest_release_standalone_server_and_device_open_whole() {
    check("newest", &["standalone", "device"]);
}

/// Both checks listen on the recorded ports, so they could not run side by side as two tests.
#[test]
fn newest_release_community_opens_whole_and_is_recovered_from_its_archive() {
    check("newest", &["community", "archive"]);
}

#[test]
fn newest_release_community_is_restored_from_its_backup_with_its_keys() {
    check("newest", &["community-backup"]);
}

#[test]
fn newest_release_servers_stay_open_or_closed_to_strangers() {
    check("newest", &["hosting"]);
}

#[test]
fn stored_data_of_older_releases_opens_whole() {
    check("older", &["data", "backup", "device", "standalone", "hosting"]);
    check("older", &["community", "archive", "community-backup"]);
}

#[test]
fn interfaces_of_every_release_still_work() {
    run("release.py", &["check", "options", "answers", "clients"]);
}

#[test]
fn writes_keep_their_request_ids_and_logged_forms() {
    run("logged_writes.py", &[]);
}

#[test]
fn every_row_of_every_release_becomes_a_message_and_the_same_row_again() {
    let releases = repository().join("sim-tests/e2e/releases");
    let listed = std::fs::read_to_string(releases.join("releases.txt")).unwrap();
    for (release, _commit) in
        listed.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(' '))
    {
        let (archive, folder) = (releases.join(release).join("segment.tar.xz"), tempfile::tempdir().unwrap());
        assert!(
            Command::new("tar")
                .arg("-xf")
                .arg(archive)
                .arg("-C")
                .arg(folder.path())
                .status()
                .unwrap()
                .success()
        );
        let database = replica::open(&folder.path().join("peer-1")).unwrap();
        let mut rows = database
            .prepare("SELECT var_username, var_shouted, var_shouted_processed FROM tbl_ssshout")
            .unwrap();
        let rows = rows.query_map([], |row| {
            let text = |at| row.get::<_, Option<String>>(at).map(Option::unwrap_or_default);
            Ok(MessageStored { author_name: text(0)?, text: text(1)?, html: text(2)?, ..Default::default() })
        });
        let rows: Vec<_> = rows.unwrap().collect::<Result<_, _>>().unwrap();
        assert!(!rows.is_empty(), "release {release} has no rows");
        for row in rows {
            let message = Message::from_row(&row);
            assert_eq!(
                (message.author.name, &message.to_row()),
                (row.author_name.as_str(), &row),
                "release {release}"
            );
        }
    }
}

#[test]
fn other_formats_are_migrated_or_refused_without_loss() {
    run("test_formats.py", &[]);
}
