//! A small AtomJump server as a dump, and `loop-peer import` of any file, for the tests of dumps.

use std::{fs, path::Path, process::Command};

use loop_peer::backend::Backend;
use loop_proto::{ids::ForumId, v1};

use crate::{forum::open, mariadb::text};

pub const BEGIN: &str = "-- MariaDB dump 10.19\n";
pub const END: &str = "-- Dump completed on 2026-11-21  3:49:23\n";

pub const FORUMS: &str = "INSERT INTO `tbl_layer` VALUES \
    (5,'public','8a5da52ed126447d359e70c05721a8aa',NULL,NULL,'2019-03-01 10:00:00','example.org','Teehaus Köln',NULL);\n";
pub const SUBSCRIPTIONS: &str = "INSERT INTO `tbl_layer_subscription` VALUES (1,5,3,'active',NULL);\n";
pub const MESSAGES: &str = "INSERT INTO `tbl_ssshout` VALUES \
    (11,'Jürgen: Grüße\\r\\n5 €\\t;-- /* it\\'s C:\\\\N',51.0000000,-0.1200000,'2019-07-02 09:30:00',1,2,3,4,5,'true','',\
    '192.0.2.2',NULL,3,'final','Jürgen:&nbsp;Grüße?',-0.50000,'Jürgen'),\n\
    (12,'Ann: hi',NULL,NULL,'2019-07-03 09:30:00',1,2,3,4,5,'true','','192.0.2.1',NULL,4,'final','Ann:&nbsp;hi',NULL,'Ann');\n";
pub const USERS: &str = "INSERT INTO `tbl_user` VALUES \
    (3,'192.0.2.2','j@example.org','on',NULL,0.000,NULL,'2019-03-01 10:00:00',NULL,'confirmed','55dd'),\n\
    (4,'192.0.2.1',NULL,'on',NULL,0.000,NULL,NULL,NULL,'unconfirmed',NULL);\n";

/// The rows of all tables.
pub fn statements() -> String {
    [FORUMS, SUBSCRIPTIONS, MESSAGES, USERS].concat()
}

/// A complete dump with these statements.
pub fn dump_of(statements: &str) -> String {
    format!("{BEGIN}{statements}{END}")
}

/// A complete dump of the server.
pub fn dump() -> String {
    dump_of(&statements())
}

/// What `loop-peer import` has done in a new data folder.
pub struct Import {
    pub code: Option<i32>,
    pub stderr: String,
    pub json: serde_json::Value,
    /// The messages of forum 5, by id.
    pub messages: Vec<v1::MessageStored>,
}

impl Import {
    pub fn of(path: &Path, options: &[&str]) -> Self {
        let data = tempfile::tempdir().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_loop-peer"));
        command.env_clear().arg("--data-dir").arg(data.path()).arg("import").arg(path);
        let output = command
            .args(["--json", "--time-zone", "UTC", "--accept-warnings"])
            .args(options)
            .output()
            .unwrap();
        let left: Vec<_> =
            fs::read_dir(data.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert!(!format!("{left:?}").contains("scratch"), "{left:?}");
        let backend = open(data.path());
        let mut messages = match backend.forums_on_disk().unwrap().is_empty() {
            true => Vec::new(),
            false => backend.forum_rows(ForumId::new(5).unwrap(), None, 10).unwrap().messages,
        };
        messages.sort_by_key(|message| message.id);
        let json = serde_json::from_slice(&output.stdout).unwrap_or_default();
        Self { code: output.status.code(), stderr: text(&output.stderr), json, messages }
    }

    pub fn of_bytes(bytes: impl AsRef<[u8]>, options: &[&str]) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), bytes).unwrap();
        Self::of(file.path(), options)
    }

    /// The import of [`dump`], checked against the values in it.
    pub fn reference() -> Self {
        let import = Self::of_bytes(dump(), &[]);
        let texts: Vec<&str> = import.messages.iter().map(|message| message.text.as_str()).collect();
        assert_eq!(texts, ["Jürgen: Grüße\r\n5 €\t;-- /* it's C:\\N", "Ann: hi"], "{}", import.stderr);
        assert_eq!((&import.json["users"], import.stderr.as_str()), (&2.into(), ""));
        import
    }

    /// The forums have the digests of `expected`, and the only warnings contain `warning`. Empty: there is none.
    #[track_caller]
    pub fn assert_same(&self, expected: &Self, warning: &str, case: &str) {
        let stderr = &self.stderr;
        assert_eq!(
            (self.code, &self.json["forums"]),
            (Some(0), &expected.json["forums"]),
            "{case}: {stderr}"
        );
        assert_eq!(self.messages, expected.messages, "{case}");
        assert_eq!(stderr.is_empty(), warning.is_empty(), "{case}: {stderr}");
        assert!(stderr.lines().all(|line| line.contains(warning)), "{case}: {stderr}");
        assert_eq!(self.json["warnings"].as_array().unwrap().len(), stderr.lines().count(), "{case}");
    }

    /// Nothing was imported, and the message has all these parts.
    #[track_caller]
    pub fn assert_refused(&self, parts: &[&str]) {
        assert_eq!((self.code, self.messages.len()), (Some(1), 0), "{parts:?}: {}", self.stderr);
        assert!(parts.iter().all(|part| self.stderr.contains(part)), "{parts:?}: {}", self.stderr);
    }
}
