//! The program reads its settings as editors, shells, env files and mail programs leave them.

use std::{fs, process::Command};

use loop_net::{join_code::JoinCode, tls::GroupKey};

/// The printed configuration or the error, of a peer whose home and working directory are `home`.
fn printed(home: &tempfile::TempDir, flags: &[&str], variables: &[(&str, &str)]) -> Result<String, String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_loop-peer"));
    command.current_dir(home).env_clear().env("HOME", home.path()).envs(variables.iter().copied());
    let output = command.args(flags).arg("--print-config").output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[test]
fn a_mangled_join_code_leads_to_its_own_hub_or_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let code = JoinCode::new([7; 9], GroupKey::of(b"a public key")).to_string();
    let bare = code.replace('-', "");
    let joined = |text: String| printed(&home, &["--join-token", &text], &[]);
    for text in
        [format!("<http://hub1.example/{code}>."), format!("hub1.example/{}\n> {}", &bare[..9], &bare[9..])]
    {
        assert!(joined(text).unwrap().contains("hub = [\"hub1.example:9080\"]"));
    }
    for (text, cause) in [
        (format!("hub1.example/{}?{}", &bare[..47], &bare[48..]), "group 10 of the join code is mistyped"),
        (format!("hub1.example/{}", &bare[..12]), "hub hub1.example is not on this machine"),
        (format!("Code\nhub1.example/{code}"), "`Code hub1.example` is not a hub's address"),
    ] {
        let error = joined(text).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_size_without_a_unit_is_refused_unless_it_can_be_bytes() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("peer.toml"), "max-memory = 4096").unwrap();
    for (flags, cause) in [
        (["--max-disk", "10"], "--max-disk is 10 bytes, which is too little: write the unit"),
        (["--config", "peer.toml"], "--max-memory is 4096 bytes"),
    ] {
        assert!(printed(&home, &flags, &[]).unwrap_err().contains(cause), "{cause}");
    }
    assert!(printed(&home, &["--max-disk", "1073741824"], &[]).unwrap().contains("max-disk = 1073741824"));
}

#[test]
fn a_tilde_is_the_home_folder_unless_an_earlier_release_has_made_a_folder_of_that_name() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("peer.toml"), "data-dir = \"~/loop-peer\"").unwrap();
    let data_dir =
        || printed(&home, &["--config=~/peer.toml"], &[]).unwrap().lines().next().unwrap().to_owned();
    assert_eq!(data_dir(), format!("data-dir = \"{}/loop-peer\"", home.path().display()));
    fs::create_dir_all(home.path().join("~/loop-peer")).unwrap();
    assert_eq!(data_dir(), "data-dir = \"~/loop-peer\"");
}

#[test]
fn variables_may_have_capitals_quotes_and_spaces() {
    let variables = [
        ("LOOP_PEER_INSECURE_PLAINTEXT", "True"),
        ("LOOP_PEER_MAX_FORUMS", "7 "),
        ("LOOP_PEER_OWNER", "\"ann\""),
        ("LOOP_PEER_JOIN_TOKEN", ""),
        ("LOOP_PEER_QUIET_HOURS", "'18:00 – 23:00 europe/berlin'"),
    ];
    let printed = printed(&tempfile::tempdir().unwrap(), &[], &variables).unwrap();
    for line in
        ["insecure-plaintext = true", "max-forums = 7", "owner = \"ann\"", "\"18:00-23:00 Europe/Berlin\""]
    {
        assert!(printed.contains(line), "{line} in {printed}");
    }
}

#[test]
fn an_unknown_time_zone_is_named() {
    let flags = ["--quiet-hours", "18:00-23:00 Europe/Berln"];
    let error = printed(&tempfile::tempdir().unwrap(), &flags, &[]).unwrap_err();
    assert!(error.contains("unknown time zone `Europe/Berln`: did you mean Europe/Berlin?"), "{error}");
}
