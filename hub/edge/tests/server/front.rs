//! What the front end's scripts do that no browser shows in a moment, told by node.

use std::{path::Path, process::Command};

fn tell(story: &str) {
    let story = Path::new(env!("CARGO_MANIFEST_DIR")).join("../web/tests").join(story);
    let told = Command::new("node").arg(story).output();
    let told = told.expect("node does not start: run scripts/install-tools.sh");
    assert!(told.status.success(), "{}", String::from_utf8_lossy(&[told.stdout, told.stderr].concat()));
}

#[test]
fn unit_tests_of_the_chat_page_pass() {
    for unit in [
        "core", "failover", "answers", "host", "feed", "format", "sending", "sharing", "storage", "unread",
        "walk", "widget",
    ] {
        tell(&format!("chat/{unit}.test.mjs"));
    }
}

#[test]
fn the_owners_page_reads_its_settings_and_puts_its_log_into_words() {
    tell("sites.test.mjs");
}

// Shows fugitive 10.
#[test]
fn operators_are_told_what_happens_and_how_much_there_is_to_do() {
    tell("dashboard.mjs");
}

// Shows fugitive 05, 06, 08, 09, 36, 37, 42, 45, 58, 65, 66, 70, 72, 73, 74.
#[test]
fn browsers_pass_resources_on_and_part_with_whoever_says_what_cannot_be() {
    tell("assist.mjs");
}

// Shows fugitive 69.
#[test]
fn whoever_comes_to_a_forum_meets_somebody_at_once_however_many_came_before() {
    tell("crowd.mjs");
}

#[test]
fn a_picture_hardly_waits_for_readers_who_cannot_be_reached() {
    tell("unreachable.mjs");
}

#[test]
fn a_reader_whose_network_has_changed_comes_back_to_the_hub_if_the_old_connection_is_dead() {
    tell("signalling.mjs");
}

#[test]
fn a_reader_whose_partners_leave_meets_others_and_keeps_no_place_for_who_is_gone() {
    tell("parted.mjs");
}

// Shows fugitive 26, 67.
#[test]
fn whoever_floods_stalls_or_lies_about_sizes_costs_a_page_little() {
    tell("hostile.mjs");
}

// Shows fugitive 06, 07, 15, 16, 19, 20, 21, 22, 38, 48, 49, 50.
#[test]
fn long_resources_are_worked_on_beside_the_page_and_objects_are_written_as_by_msgpack5_and_pako() {
    tell("workers.mjs");
}

// Shows fugitive 03, 04, 41, 44, 46, 47, 57, 65, 69.
#[test]
fn plugins_stand_around_what_is_got_and_browsers_introduce_one_another_where_one_of_them_does_so() {
    tell("plugins.mjs");
}

// Shows fugitive 23, 26, 27, 28, 29, 30, 31, 34, 75.
#[test]
fn while_alice_reads_her_browser_gets_what_she_may_want_next_from_bobs_and_through_his_from_charlies() {
    tell("alice.mjs");
}

// Shows fugitive 11, 12.
#[test]
fn what_a_page_shows_is_kept_for_others_though_nobody_asks_for_it() {
    tell("binder.mjs");
}

// Shows fugitive 02, 67, 71.
#[test]
fn whoever_lies_or_keeps_one_waiting_is_asked_no_more_and_the_hub_is() {
    tell("sources.mjs");
}
