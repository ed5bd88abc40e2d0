//! Dumps that the real `mariadb-dump` writes with each common option.

use std::{fs, os::unix::fs::PermissionsExt};

use crate::{
    dump_fixture::{Import, statements},
    mariadb::{MariaDb, run},
};

const SCHEMA: &str = include_str!("../../src/backend/php/atomjump.sql");

/// What else a site's database has. The stored programs contain statements that must not be taken for rows.
const OTHERS: &str = "
CREATE TABLE `größe; 1` (a int, b blob, c bit(3));
INSERT INTO `größe; 1` VALUES (1, 0x00ff275c3b, b'101');
INSERT INTO php_session (session_id, session_data) VALUES ('a', 'x;');
CREATE VIEW titles AS SELECT var_title FROM tbl_layer;
CREATE SEQUENCE numbers;
DELIMITER //
CREATE TRIGGER copy AFTER INSERT ON `größe; 1` FOR EACH ROW BEGIN
  SET @a = 'it''s';
  INSERT INTO tbl_layer (int_layer_id) VALUES (98);
END//
CREATE PROCEDURE wipe() BEGIN SELECT 1; DELETE FROM tbl_user; END//
CREATE EVENT later ON SCHEDULE EVERY 1 YEAR DISABLE DO INSERT INTO tbl_layer (int_layer_id) VALUES (99)//
DELIMITER ;
";

fn create(mariadb: &MariaDb, database: &str) {
    let rows = statements();
    mariadb.execute(&format!(
        "SET NAMES utf8mb4; CREATE DATABASE {database}; USE {database};\n{SCHEMA}{rows}{OTHERS}"
    ));
}

fn import(mariadb: &MariaDb, dump_options: &str, import_options: &[&str]) -> Import {
    let mut dump = mariadb.tool("mariadb-dump");
    Import::of_bytes(run(dump.args(dump_options.split(' '))).stdout, import_options)
}

#[test]
fn common_options_of_mariadb_dump_give_the_same_rows() {
    let (mariadb, reference) = (MariaDb::start(), Import::reference());
    create(&mariadb, "site");
    for (options, warning) in [
        ("site", ""),
        ("--complete-insert --single-transaction --hex-blob --default-character-set=utf8mb4 site", ""),
        ("--no-create-info --skip-triggers site", ""),
        ("--skip-extended-insert --insert-ignore site", ""),
        ("--replace --no-autocommit --order-by-primary site", ""),
        (
            "--delayed-insert --skip-quote-names site tbl_user tbl_ssshout tbl_layer_subscription tbl_layer",
            "",
        ),
        ("--routines --triggers --events site", ""),
        ("--skip-comments --skip-opt site", ""),
        ("--compatible=ansi site", "has ? for any character"),
        ("--compatible=postgresql --complete-insert site", "has ? for any character"),
        ("--default-character-set=binary site", ""),
        ("--add-drop-database --databases site", ""),
        ("--all-databases --routines --flush-privileges", ""),
        ("--compact site", "does not mark its end"),
        ("--default-character-set=latin1 site", "has ? for any character"),
    ] {
        import(&mariadb, options, &[]).assert_same(&reference, warning, options);
    }
    import(&mariadb, "--xml site", &[]).assert_refused(&["--xml", "mariadb-dump --complete-insert"]);
    import(&mariadb, "--no-data site", &[]).assert_refused(&["without --no-data"]);

    mariadb.execute("ALTER TABLE site.tbl_layer MODIFY var_title varchar(255) AFTER date_owner_start, ADD plugin int FIRST");
    for options in ["site", "--no-create-info --complete-insert site"] {
        import(&mariadb, options, &[]).assert_same(&reference, "column plugin of tbl_layer", options);
    }
    import(&mariadb, "--no-create-info site", &[]).assert_refused(&["no column names", "--complete-insert"]);
    let folder = tempfile::tempdir().unwrap();
    // The server writes the rows, perhaps as another user.
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o777)).unwrap();
    run(mariadb.tool("mariadb-dump").arg("--tab").arg(folder.path()).arg("site"));
    Import::of(folder.path(), &[]).assert_same(&reference, "column plugin of tbl_layer", "--tab");

    create(&mariadb, "other");
    mariadb.execute("UPDATE other.tbl_ssshout SET var_shouted = 'of the other server'");
    import(&mariadb, "--all-databases", &[]).assert_refused(&["\"other\", \"site\"", "--database"]);
    import(&mariadb, "--all-databases", &["--database", "site"]).assert_same(
        &reference,
        "column plugin",
        "one of two",
    );
}
