//! `loop-peer export` and `import`, as an operator types them.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::{Command, Output},
};

use loop_peer::{
    backend::Backend,
    identity::{Identity, PeerSecret},
};
use loop_proto::{
    ids::{ForumId, ForumKey, PeerId},
    import_file::{ImportReader, ImportWriter},
    v1::{self, import_part::Kind as Part},
};
use prost::Message;
use serde_json::json;

use crate::{
    forum::{NAME, digest, fill, open, rows},
    mariadb::text,
};

fn program(dir: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_loop-peer"));
    let data = dir.join("data");
    command.env_clear().current_dir(dir).args(arguments).arg("--data-dir").arg(data).output().unwrap()
}

fn printed(output: &Output) -> serde_json::Value {
    assert!(output.status.success(), "{}", text(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn refusal(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stdout));
    text(&output.stderr)
}

#[test]
fn a_forum_is_exported_by_name_or_id_and_imported_elsewhere() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let backend = open(&one.path().join("data"));
    fill(&backend);
    let (held, read) = (digest(&backend), rows(&backend));
    let hex: String = held.sha256.iter().map(|byte| format!("{byte:02x}")).collect();
    backend.close();
    drop(backend);

    let written = printed(&program(one.path(), &["export", NAME, "--json"]));
    assert_eq!(written["digest"], hex);
    assert_eq!((&written["forum"], &written["messages"]), (&178.into(), &held.messages.into()));
    let file = one.path().join("forum-f178.sql");
    let meta = fs::metadata(&file).unwrap();
    assert_eq!(written["bytes"], meta.len());
    assert_eq!(meta.permissions().mode() & 0o777, 0o600, "it has password hashes in it");
    for id in ["178", "f178"] {
        let out = one.path().join(format!("{id}.sql"));
        let output = program(one.path(), &["export", id, "--out", out.to_str().unwrap()]);
        assert!(text(&output.stdout).contains(&hex), "{}", text(&output.stderr));
        assert_eq!(fs::read(&out).unwrap(), fs::read(&file).unwrap());
    }

    let read_back = printed(&program(two.path(), &["import", file.to_str().unwrap(), "--json"]));
    assert_eq!((&read_back["digest"], &read_back["users"]), (&hex.into(), &5.into()));
    assert_eq!((&read_back["forums"][0]["forum"], &read_back["left_out"]), (&178.into(), &json!([])));
    let backend = open(&two.path().join("data"));
    assert_eq!((digest(&backend), rows(&backend)), (held, read));
}

#[test]
fn what_cannot_be_done_is_said_with_what_to_do_and_nothing_is_lost() {
    let dir = tempfile::tempdir().unwrap();
    let says = |arguments: &[&str], what: &str| {
        let refusal = refusal(&program(dir.path(), arguments));
        assert!(refusal.contains(what), "{arguments:?}: {refusal}");
        assert!(!refusal.contains(NAME), "{refusal}");
    };
    says(&["export", NAME], "name it with --data-dir");
    assert!(!dir.path().join("data").exists(), "looking makes no folder");
    says(&["import", "nothing.sql"], "cannot read nothing.sql");

    let backend = open(&dir.path().join("data"));
    fill(&backend);
    let held = digest(&backend);
    says(&["export", "178"], "stop the peer, then run this again");
    fs::write(dir.path().join("forum.sql"), "DELETE FROM tbl_layer;\n").unwrap();
    says(&["import", "forum.sql"], "stop the peer, then run this again");
    backend.close();
    drop(backend);

    says(&["export", "179"], "there are f178");
    says(&["export", "178", "--out", "forum.sql"], "forum.sql exists");
    says(&["import", "forum.sql"], "forum.sql, line 1: DELETE");
    assert_eq!(fs::read_to_string(dir.path().join("forum.sql")).unwrap(), "DELETE FROM tbl_layer;\n");
    assert_eq!(digest(&open(&dir.path().join("data"))), held);
    let left: Vec<_> = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(left.len(), 2, "{left:?}");
}

#[test]
fn all_forums_are_written_each_to_its_file_or_together_for_hubs() {
    let dir = tempfile::tempdir().unwrap();
    let backend = open(&dir.path().join("data"));
    fill(&backend);
    backend.close();
    drop(backend);
    for (written, there_before) in [(1, 0), (0, 1)] {
        let said = printed(&program(dir.path(), &["export", "--json"]));
        assert_eq!((&said["written"], &said["there_before"]), (&written.into(), &there_before.into()));
    }
    let (elsewhere, forums) = (tempfile::tempdir().unwrap(), dir.path().join("forums"));
    let read = printed(&program(elsewhere.path(), &["import", forums.to_str().unwrap(), "--json"]));
    assert_eq!((read["forums"].as_array().unwrap().len(), &read["forum"]), (1, &178.into()));

    let said = printed(&program(dir.path(), &["export", "--for-hubs", "moving.loop", "--json"]));
    let counted = ["forums", "messages", "users", "accounts"].map(|what| said[what].as_u64().unwrap());
    assert_eq!(counted, [1, 11, 4, 1]);
    let left_out = said["left_out"].as_array().unwrap();
    let rows: Vec<_> = left_out.iter().map(|left| left["rows"].as_u64().unwrap()).collect();
    assert_eq!(rows, [1, 1, 2], "{said}");
    assert_eq!(left_out[0]["table"], "tbl_layer_subscription", "one subscriber has no account");
    let file = fs::File::open(dir.path().join("moving.loop")).unwrap();
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600, "it has password hashes in it");
    let mut parts = ImportReader::new(file).unwrap();
    let mut next =
        || parts.next_part().unwrap().map(|part| v1::ImportPart::decode(part).unwrap().kind.unwrap());
    let (message_last, user_last) = (u32::MAX, 2_000_000_000);
    let head = v1::ImportHead { message_first: 2867, message_last, user_first: 414, user_last };
    assert_eq!(next(), Some(Part::Head(head)));
    let Some(Part::Rows(users)) = next() else { panic!("no users") };
    assert!(users.forum_key.is_empty() && users.rows.len() == 4);
    assert!(matches!(next(), Some(Part::Account(account)) if account.user_id == 420 && account.confirmed));
    assert!(
        matches!(next(), Some(Part::Forum(forum)) if forum.key == ForumKey::of_name(NAME.as_bytes()).0[..])
    );
    let Some(Part::Rows(rows)) = next() else { panic!("no rows") };
    assert_eq!((rows.rows.len(), next()), (14, None), "three subscriptions and eleven messages");
}

#[test]
fn what_only_hubs_knew_of_people_comes_with_their_forums() {
    let dir = tempfile::tempdir().unwrap();
    let backend = open(&dir.path().join("data"));
    fill(&backend);
    backend.close();
    drop(backend);
    let mut people = ImportWriter::new(Vec::new()).unwrap();
    let bob = v1::ImportAccount { user_id: 7, email: "bob@example.org".into(), ..Default::default() };
    let alice = v1::ImportAccount { user_id: 414, email: "alice@example.org".into(), ..Default::default() };
    let row = v1::ForumStored { password_hash: Some("of hubs".into()), ..Default::default() };
    let key = ForumKey::of_name(NAME.as_bytes()).0.to_vec().into();
    let forum = v1::ImportForum { key, row: Some(row) };
    let accounts = [bob.clone(), alice.clone()].map(Part::Account);
    for kind in accounts.into_iter().chain([Part::Forum(forum), Part::Owner(7)]) {
        people.part(&v1::ImportPart { kind: Some(kind) }).unwrap();
    }
    fs::write(dir.path().join("people.loop"), people.end().unwrap()).unwrap();

    let export = ["export", "--for-hubs", "restored.loop", "--people", "people.loop", "--json"];
    let said = printed(&program(dir.path(), &export));
    assert_eq!((&said["users"], &said["accounts"]), (&5.into(), &3.into()), "Bob has written nowhere");
    let mut parts = ImportReader::new(fs::File::open(dir.path().join("restored.loop")).unwrap()).unwrap();
    let parts: Vec<Part> = std::iter::from_fn(|| parts.next_kind().unwrap()).collect();
    assert!(matches!(&parts[0], Part::Head(head) if head.user_first == 7));
    assert!(parts.contains(&Part::Account(bob)));
    let name = "Alice \"A\" O'Hara\\".to_owned();
    assert!(parts.contains(&Part::Account(v1::ImportAccount { name, ..alice })), "as in her last message");
    let password = parts.iter().find_map(|part| match part {
        Part::Forum(forum) => forum.row.as_ref()?.password_hash.as_deref(),
        _ => None,
    });
    assert_eq!((password, parts.last()), (Some("of hubs"), Some(&Part::Owner(7))));
}

#[test]
fn a_backup_without_forums_brings_its_people() {
    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    fs::create_dir(&backup).unwrap();
    let refused = refusal(&program(dir.path(), &["import", "backup"]));
    assert!(refused.contains("there is no file of SQL in backup"), "{refused}");

    let mut people = ImportWriter::new(Vec::new()).unwrap();
    let ann = v1::ImportAccount { user_id: 7, email: "ann@example.org".into(), ..Default::default() };
    people.part(&v1::ImportPart { kind: Some(Part::Account(ann)) }).unwrap();
    fs::write(backup.join("people.loop"), people.end().unwrap()).unwrap();
    let taken = printed(&program(dir.path(), &["import", "backup", "--json"]));
    assert_eq!(taken["forums"], json!([]));
    let export = ["export", "--for-hubs", "restored.loop", "--people", "backup/people.loop", "--json"];
    let said = printed(&program(dir.path(), &export));
    let counted = ["forums", "users", "accounts"].map(|what| said[what].as_u64().unwrap());
    assert_eq!(counted, [0, 1, 1]);
}

/// A dump of a server with two forums, one of which cannot be taken by the peer of [`fill`]; and what else such a dump has.
const SERVER: &str = "\
    INSERT INTO `php_session` VALUES ('a','1',NULL,NULL,'x'),('b','2',NULL,NULL,'y');\n\
    INSERT INTO `tbl_email` VALUES (1,'; DROP TABLE x');\n\
    INSERT INTO `tbl_layer` VALUES (5,'public','k5',NULL,NULL,NULL,NULL,'five',NULL),\n\
    (6,'public','k6',NULL,NULL,NULL,NULL,'six',NULL),(178,'public','other',NULL,NULL,NULL,NULL,'x',NULL);\n\
    INSERT INTO `tbl_ssshout` (int_ssshout_id, int_layer_id, var_shouted, date_when_shouted, int_author_id, enm_status) VALUES\n\
    (11,5,'one','2024-07-01 12:00:00',3,'final'),(12,6,'two','2024-12-01 12:00:00',3,'final'),\n\
    (13,5,'three',NULL,4,'final'),\n\
    (14,5,'four',NULL,4,''),\n\
    (15,7,'of no forum',NULL,4,'final'),(2867,178,'x',NULL,4,'final');\n\
    INSERT INTO `tbl_user` (int_user_id) VALUES (3),(4),(5);\n\
    -- Dump completed on 2026-11-21 03:49:23\n";

#[test]
fn a_servers_forums_are_taken_one_by_one_with_their_numbers_and_what_is_left_out_is_said_with_the_reason() {
    let dir = tempfile::tempdir().unwrap();
    let backend = open(&dir.path().join("data"));
    fill(&backend);
    let held = digest(&backend);
    backend.close();
    drop(backend);
    fs::write(dir.path().join("server.sql"), SERVER).unwrap();
    let import = ["import", "server.sql", "--time-zone", "Europe/Berlin", "--accept-warnings"];
    let first = program(dir.path(), &import);
    assert!(first.status.success(), "{}", text(&first.stderr));
    let said = text(&first.stdout);
    for line in [
        "f5  messages 2, users 2\n",
        "f6  messages 1, users 1\n",
        "left out of server.sql: 2 rows of php_session, the first in line 1: sessions do not move",
        "left out of server.sql: 1 statement for other tables, the first in line 2:",
        "left out of server.sql: 1 row of tbl_ssshout, the first in line 8: enm_status is none of: final, typing",
        "left out of server.sql: 1 row of tbl_ssshout: tbl_layer has no row of their forum",
        "left out of server.sql: f178 with 1 message: another forum has this number here",
        "left out of server.sql: 1 row of tbl_user: no imported forum has a message or a subscription of these users",
    ] {
        assert!(said.contains(line), "{line:?} is not in\n{said}");
    }
    // Again, as after a power cut; this time with all files that are there.
    fs::write(dir.path().join("more.sql"), SERVER).unwrap();
    let again = printed(&program(
        dir.path(),
        &["import", ".", "--time-zone", "Europe/Berlin", "--accept-warnings", "--json"],
    ));
    assert_eq!((&again["forums"][0]["messages"], &again["forums"][1]["forum"]), (&2.into(), &6.into()));
    let left_out = again["left_out"].as_array().unwrap();
    let files: BTreeSet<_> = left_out.iter().map(|left| left["file"].as_str().unwrap()).collect();
    assert_eq!(files, BTreeSet::from(["./more.sql", "./server.sql"]), "a line is one of a file");

    let backend = open(&dir.path().join("data"));
    let messages = |forum| backend.forum_rows(ForumId::new(forum).unwrap(), None, 10).unwrap().messages;
    let found: Vec<_> = messages(5).into_iter().map(|message| (message.id, message.text)).collect();
    assert_eq!(found, [(11, "one".to_owned()), (13, "three".to_owned())]);
    assert_eq!((messages(5)[0].shouted_at_s, messages(6)[0].shouted_at_s), (1_719_828_000, 1_733_050_800));
    assert_eq!(digest(&backend), held, "the forum that was here is untouched");
}

#[test]
fn an_import_that_leaves_out_rows_in_another_character_set_has_an_exit_code_of_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let latin1: Vec<u8> = SERVER.replace("'one'", "'\u{fc}'").chars().map(|char| char as u8).collect();
    fs::write(dir.path().join("server.sql"), latin1).unwrap();
    let import = program(dir.path(), &["import", "server.sql", "--time-zone", "UTC", "--accept-warnings"]);
    assert_eq!(import.status.code(), Some(3), "{}", text(&import.stderr));
    let said = text(&import.stdout);
    assert!(said.contains("f5  messages 1,") && said.contains("not valid UTF-8"), "{said}");
}

#[test]
fn a_dump_needs_its_time_zone_and_consent_to_its_warnings_and_an_export_needs_neither() {
    let dir = tempfile::tempdir().unwrap();
    let with_warning = "INSERT INTO tbl_user (int_user_id, var_of_a_plugin) VALUES (99, 'x');\n";
    fs::write(dir.path().join("server.sql"), format!("{with_warning}{SERVER}")).unwrap();
    let import = |flags: &[&str]| program(dir.path(), &[&["import", "server.sql"], flags].concat());
    for (flags, missing) in
        [(&["--accept-warnings"][..], "--time-zone"), (&["--time-zone", "UTC"], "--accept-warnings")]
    {
        let said = refusal(&import(flags));
        assert!(said.contains(missing) && said.contains("Nothing was changed"), "{said}");
    }
    assert!(import(&["--time-zone", "UTC", "--accept-warnings"]).status.success());

    let exported = program(dir.path(), &["export", "5", "--out", "five.sql"]);
    assert!(exported.status.success(), "{}", text(&exported.stderr));
    let ours = program(dir.path(), &["import", "five.sql"]);
    assert!(ours.status.success(), "{}", text(&ours.stderr));
}

#[test]
fn the_copy_of_a_folder_becomes_a_new_peers_and_what_it_kept_is_put_aside() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    assert!(refusal(&program(dir.path(), &["reset-identity"])).contains("name it with --data-dir"));
    let backend = open(&data);
    fill(&backend);
    let secret = PeerSecret::new([7; 32]);
    Identity { secret, peer_id: PeerId::new(3), joined_at_ms: 5 }.store(&data).unwrap();
    assert!(refusal(&program(dir.path(), &["reset-identity"])).contains("used by another process"));
    backend.close();
    drop(backend);

    fs::create_dir(data.join("archive")).unwrap();
    fs::write(data.join("archive/head"), "sealed").unwrap();
    let said = text(&program(dir.path(), &["reset-identity"]).stdout);
    assert!(said.contains("/forgotten") && !data.join("archive").exists(), "{said}");
    assert!(data.join("forgotten/archive-1/archive/head").exists());
    assert!(said.contains("--join-token") && said.contains("/was-p3-"), "{said}");
    assert_eq!(Identity::load(&data).unwrap(), None);
    let names = fs::read_dir(&data).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert_eq!(names.filter(|name| name.starts_with("was-p3-") && name.ends_with(".sqlite3")).count(), 1);
    let backend = open(&data);
    assert_eq!((backend.durable_cursor(), backend.forums_on_disk().unwrap()), (0, vec![]));
}
