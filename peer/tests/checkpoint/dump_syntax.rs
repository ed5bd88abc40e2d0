//! Dumps in the dialects, column layouts and encodings that tools and editors write.

use std::fs;

use encoding_rs::{SHIFT_JIS, WINDOWS_1252};
use loop_peer::{backend::InstallError, zone::Zone};
use proptest::{collection::vec, prelude::*, sample::Index};

use crate::{
    dump_fixture::{BEGIN, END, FORUMS, Import, MESSAGES, SUBSCRIPTIONS, USERS, dump, dump_of, statements},
    forum::open,
    mariadb::text,
};

fn changed(from: &str, to: &str) -> String {
    assert!(dump().contains(from), "{from}");
    dump().replace(from, to)
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn dialects_give_the_same_rows() {
    let reference = Import::reference();
    let before = |statement: &str| dump_of(&format!("{statement}\n{}", statements()));
    for dump in [
        format!("-- Adminer 4.8.1 MySQL dump\nSET NAMES utf8;\n{}\n-- 2026-11-21 03:49:23\n", statements()),
        format!(
            "mysqldump: [Warning] Using a password on the command line interface can be insecure.\n{}",
            dump()
        ),
        format!("/usr/bin/mysqldump: Deprecated program name.\nEnter password: \r\n{}\u{1a}", dump()),
        changed("INSERT INTO `", "insert delayed ignore into `my site`.`"),
        changed("INSERT INTO `tbl_user`", "REPLACE TBL_USER"),
        changed("INSERT INTO `tbl_user`", "DELETE FROM `tbl_user`;\nINSERT /*! IGNORE */ INTO \"tbl_user\""),
        changed("'active',NULL);", "'active',NULL) ON DUPLICATE KEY UPDATE `enm_sms` = VALUES(`enm_sms`);"),
        changed("'Ann: hi'", "_utf8mb4 0x416e6e3a206869")
            .replace("'Ann')", "N'Ann')")
            .replace(",'',", ",X'',"),
        changed("(12,", "('12',").replace("2019-07-03 09:30:00", "2019-07-03T09:30:00.000"),
        before("SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5';"),
        changed("2019-07-03 09", "2019-07-03\u{a0}09"),
        before("STOP SLAVE;\nCHANGE MASTER TO MASTER_LOG_FILE='bin.1', MASTER_LOG_POS=4;\nFLUSH PRIVILEGES;"),
        before(
            "UPDATE größe SET a = a - 1;\nINSERT INTO tbl_user (login) VALUES ('of another application');",
        ),
        before(&format!("/*!50001 CREATE VIEW v AS SELECT {} 1 */;\n--{0}", "1 +".repeat(30_000))),
    ] {
        Import::of_bytes(&dump, &[]).assert_same(&reference, "", &dump[..400]);
    }
}

#[test]
fn named_columns_may_have_any_order_and_unknown_ones_are_skipped_with_a_warning() {
    let names = "var_title, `Int_Layer_Id`, var_plugin, passcode, var_subscribers_limit, date_owner_start";
    let row = "('Teehaus Köln',5,POINT(1,(2)),'8a5da52ed126447d359e70c05721a8aa','example.org','2019-03-01 10:00:00')";
    let definition = names.replace(',', " enum('a,',')') DEFAULT NULL,");
    let reference = Import::reference();
    for forums in [
        format!("INSERT INTO tbl_layer ({names}) VALUES {row};\n"),
        format!(
            "CREATE TABLE tbl_layer ({definition} date, KEY k (a, b));\nINSERT INTO tbl_layer VALUES {row};\n"
        ),
    ] {
        let import = Import::of_bytes(changed(FORUMS, &forums), &[]);
        import.assert_same(&reference, "column var_plugin of tbl_layer", &forums);
    }
}

#[test]
fn known_layouts_are_read_without_names() {
    let reference = Import::reference();
    let plugin =
        changed("'55dd')", "'55dd',NULL,'x')").replace("'unconfirmed',NULL)", "'unconfirmed',NULL,1,NULL)");
    Import::of_bytes(plugin, &[]).assert_same(&reference, "the last 2 were skipped", "plugin");
    Import::of_bytes(changed("(1,5,3,", "(5,3,"), &[]).assert_same(
        &reference,
        "",
        "subscriptions without ids",
    );

    let older =
        changed(",'Jürgen')", ")").replace(",'Ann')", ")").replace(",'example.org','Teehaus Köln',NULL", "");
    let older = Import::of_bytes(older, &[]);
    let mut expected = reference.messages;
    expected.iter_mut().for_each(|message| message.author_name.clear());
    assert_eq!((older.code, older.messages), (Some(0), expected), "{}", older.stderr);
}

#[test]
fn other_layouts_without_names_are_refused_or_reported() {
    for (from, to) in [
        ("'example.org','Teehaus Köln'", "'Teehaus Köln',NULL"),
        ("'example.org','Teehaus Köln',NULL", "NULL,'{\"plugin\":1}',NULL"),
        ("'Teehaus Köln',NULL", "NULL,'Teehaus Köln',NULL"),
        ("'Teehaus Köln',NULL", "'Teehaus Köln',NULL,'2030-01-01 00:00:00'"),
        ("NULL,'Ann')", "NULL,NULL,'Ann')"),
        ("'192.0.2.2','j@example.org'", "'j@example.org','192.0.2.2'"),
        ("(1,5,3,'active',NULL)", "(5,3,'active',NULL,1)"),
        (",'55dd')", ")"),
    ] {
        Import::of_bytes(changed(from, to), &[]).assert_refused(&["no column names", "--complete-insert"]);
    }
    let doubtful = Import::of_bytes(changed("'Teehaus Köln'", "NULL"), &[]);
    assert!(doubtful.stderr.contains("was read as the subscribers' domain"), "{}", doubtful.stderr);
}

#[test]
fn encodings_give_the_same_rows() {
    let reference = Import::reference();
    let windows = format!("\u{feff}{}", dump().replace('\n', "\r\n"));
    for (case, bytes) in [
        ("UTF-8 with a BOM and CRLF", windows.clone().into_bytes()),
        ("CR", dump().replace('\n', "\r").into_bytes()),
        ("UTF-16LE", utf16(&windows, u16::to_le_bytes)),
        ("UTF-16BE", utf16(&windows, u16::to_be_bytes)),
    ] {
        Import::of_bytes(bytes, &[]).assert_same(&reference, "", case);
    }
    let unmarked = utf16(&dump(), u16::to_le_bytes);
    Import::of_bytes(&unmarked, &[]).assert_refused(&["without a byte order mark", "--encoding utf-16le"]);
    Import::of_bytes(&unmarked, &["--encoding", "utf-16le"]).assert_same(&reference, "", "unmarked");
    let latin1 = WINDOWS_1252.encode(&dump()).0.into_owned();
    Import::of_bytes(&latin1, &["--encoding", "latin1"]).assert_same(&reference, "", "named");
    Import::of_bytes(&latin1, &[]).assert_refused(&["not valid UTF-8", "--encoding"]);
    let declared = [b"/*!40101 SET NAMES latin1 */;\n", &latin1[..]].concat();
    Import::of_bytes(declared, &[]).assert_same(&reference, "has ? for any character", "declared");
    let mut damaged = utf16(&windows, u16::to_le_bytes);
    damaged.splice(200..200, [0, 0xd8]);
    Import::of_bytes(damaged, &[]).assert_refused(&["not valid UTF-16LE"]);
}

#[test]
fn a_character_set_with_backslashes_inside_characters_must_be_named() {
    let dump = format!("SET NAMES sjis;\n{}", changed("Ann: hi", "表").replace(['ü', 'ß', 'ö', '€'], "x"));
    let (bytes, ..) = SHIFT_JIS.encode(&dump);
    Import::of_bytes(&bytes, &[]).assert_refused(&["--encoding sjis"]);
    assert_eq!(Import::of_bytes(&bytes, &["--encoding", "sjis"]).messages[1].text, "表");
}

#[test]
fn double_encoded_text_is_reported_and_repaired_on_request() {
    let reference = Import::reference();
    let garble = |text: &str| WINDOWS_1252.decode(text.as_bytes()).0.into_owned();
    let console = changed("ü", "├╝").replace('ö', "├╢").replace('ß', "├ƒ").replace('€', "Γé¼");
    for (case, bytes) in [
        ("latin1", garble(&dump()).into_bytes()),
        ("latin1 twice", garble(&garble(&dump())).into_bytes()),
        ("only some rows", changed(MESSAGES, &garble(MESSAGES)).into_bytes()),
        ("PowerShell", utf16(&format!("\u{feff}{console}"), u16::to_le_bytes)),
    ] {
        let unrepaired = Import::of_bytes(&bytes, &[]);
        assert!(unrepaired.stderr.contains("--repair-text"), "{case}: {}", unrepaired.stderr);
        assert_ne!(unrepaired.messages, reference.messages, "{case}: nothing is changed unasked");
        Import::of_bytes(&bytes, &["--repair-text"]).assert_same(&reference, "has been repaired", case);
    }
}

#[test]
fn a_dump_without_marks_is_taken_with_a_warning_only_if_it_has_all_tables() {
    Import::of_bytes(statements(), &[]).assert_same(&Import::reference(), "does not mark its end", "compact");
    Import::of_bytes([FORUMS, SUBSCRIPTIONS, MESSAGES].concat(), &[])
        .assert_refused(&["tbl_user", "cut off"]);
    let partial = Import::of_bytes(changed(USERS, ""), &[]);
    assert!(partial.code == Some(0) && partial.stderr.contains("no rows of tbl_user"), "{}", partial.stderr);
}

#[test]
fn what_cannot_be_read_is_refused_with_cause_and_remedy() {
    let after = |statement: &str| dump_of(&format!("{}{statement}\n", statements()));
    for (file, parts) in [
        (String::new(), ["empty", "failed"]),
        (format!("-- Adminer 4.8.1 MySQL dump\n{}", statements()), ["cut off", "new dump"]),
        (format!("{}{BEGIN}", dump()), ["cut off", "new dump"]),
        (after("DELIMITER ;;"), ["DELIMITER", "cut off"]),
        (after("DELETE FROM tbl_ssshout;"), ["DELETE", "load it into a server"]),
        (after("mysqldump: Error 2013: Lost connection"), ["error message of the dump tool", "new dump"]),
        (changed("(12,", "stray (12,"), ["line 5: text between rows", "Remove it"]),
        (after(USERS), ["tbl_user whose key is there twice", "one dump at a time"]),
        (changed("'Ann: hi'", "CONCAT('a','b')"), ["var_shouted", "no plain literal"]),
        (changed("Ann: hi", &"x".repeat(5 << 20)), ["line 5", "more than 4194304 bytes"]),
        (changed("'Ann')", &"1,".repeat(5000)), ["line 5", "4096 values"]),
        (dump_of("CREATE TABLE tbl_layer (int_layer_id int);\n"), ["no row of a forum", "--no-data"]),
        ("<!DOCTYPE html>".to_owned(), ["web page", "export as SQL"]),
        ("int_ssshout_id,var_shouted\n".to_owned(), ["CSV", "export as SQL"]),
        ("Rar!\u{1a}".to_owned(), ["RAR", "unpack it"]),
    ] {
        Import::of_bytes(file, &[]).assert_refused(&parts);
    }
}

#[test]
fn a_dump_cut_off_at_any_byte_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (backend, file, dump) = (open(&dir.path().join("data")), dir.path().join("dump"), dump());
    for length in 0..=dump.len() - END.len() {
        fs::write(&file, &dump.as_bytes()[..length]).unwrap();
        let outcome = backend.import(&file, Zone::default(), &());
        assert!(matches!(outcome, Err(InstallError::Refused { .. })), "{length}: {outcome:?}");
    }
}

#[test]
fn an_export_for_hubs_reports_a_title_that_it_shortens() {
    let dir = tempfile::tempdir().unwrap();
    let (backend, file) = (open(&dir.path().join("data")), dir.path().join("dump"));
    let longest = loop_atomjump::new_rows::TITLE_CHARS_MAX;
    for (length, reports) in [(longest, 0), (longest + 1, 1)] {
        fs::write(&file, changed("Teehaus Köln", &"ö".repeat(length))).unwrap();
        backend.import(&file, Zone::default(), &()).unwrap();
        let out = dir.path().join(length.to_string());
        let left_out = backend.export_for_hubs(Default::default(), &out, &|_| {}).unwrap().left_out;
        assert_eq!(left_out.iter().filter(|left| left.reason.contains("their title")).count(), reports);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn a_damaged_dump_is_read_or_refused(changes in vec((any::<Index>(), any::<Index>()), 1..6)) {
        const PIECES: [&str; 14] =
            ["'", "\"", "`", "\\", "(", ")", ",", ";", "--", "/*!", "*/", "0x", "\nDELIMITER ", "\nCREATE TABLE tbl_user ("];
        let mut bytes = dump().into_bytes();
        for (at, piece) in changes {
            let at = at.index(bytes.len());
            bytes.splice(at..at, piece.get(&PIECES).bytes());
        }
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("dump");
        fs::write(&file, &bytes).unwrap();
        let outcome = open(&dir.path().join("data")).import(&file, Zone::default(), &());
        prop_assert!(matches!(outcome, Ok(_) | Err(InstallError::Refused { .. })), "{}", text(&bytes));
    }
}
