//! Dumps in folders, archives and compressed files as the real programs pack them, and backups with their checksums.

use std::{fs, path::Path, process::Command};

use tempfile::TempDir;

use crate::{
    dump_fixture::{FORUMS, Import, MESSAGES, SUBSCRIPTIONS, USERS, dump, dump_of},
    forum::{export, fill, open},
    mariadb::run,
};

/// A folder with `server.sql`, and the same dump as a file per table in `tables`.
fn dumps() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("server.sql"), dump()).unwrap();
    fs::create_dir(dir.path().join("tables")).unwrap();
    let mails = "INSERT INTO tbl_email VALUES (1);\n";
    for (name, rows) in
        [("a", USERS), ("b", MESSAGES), ("c", SUBSCRIPTIONS), ("d", FORUMS), ("e", mails), ("f", "")]
    {
        fs::write(dir.path().join(format!("tables/{name}.sql")), dump_of(rows)).unwrap();
    }
    dir
}

/// Runs a shell command in `dir`, and imports the file or folder `out` that it makes.
fn import_after(dir: &Path, command: &str) -> Import {
    run(Command::new("sh").current_dir(dir).args(["-ec", &format!("rm -rf out; {command}")]));
    Import::of(&dir.join("out"), &[])
}

#[test]
fn packed_and_split_dumps_give_the_same_rows() {
    let (dir, reference) = (dumps(), Import::reference());
    let in_two_parts = |program| {
        format!("head -c 300 server.sql | {program} >out; tail -c +301 server.sql | {program} >>out")
    };
    let compressed = ["gzip", "bzip2", "xz", "zstd"].map(in_two_parts);
    let others = [
        "gzip <server.sql | gzip >out",
        "zip -q - server.sql >out",
        "zip -q0 a.zip server.sql; mv a.zip out",
        "zip -q <server.sql | cat >out",
        "zip -qr - tables >out",
        "tar cf out server.sql",
        "tar czf out tables",
        "tar cJf out -C tables .",
        "cp -r tables out",
        "cp -r tables out; gzip out/a.sql; mv out/b.sql out/B.SQL; echo x >out/._c.sql; echo x >out/notes.txt",
        "cat tables/*.sql >out",
    ];
    for command in compressed.iter().map(String::as_str).chain(others) {
        import_after(dir.path(), command).assert_same(&reference, "", command);
    }
}

#[test]
fn a_dump_is_read_from_a_pipe() {
    let dir = dumps();
    let command = "gzip <server.sql | \"$0\" --data-dir data import /dev/stdin --time-zone UTC --json";
    let output =
        run(Command::new("sh").current_dir(&dir).args(["-c", command, env!("CARGO_BIN_EXE_loop-peer")]));
    let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(json["forums"], Import::reference().json["forums"]);
}

#[test]
fn damaged_compression_is_refused() {
    let dir = dumps();
    for program in ["gzip", "bzip2", "xz", "zstd", "zip -q"] {
        let packed =
            run(Command::new("sh").current_dir(&dir).args(["-c", &format!("{program} <server.sql")])).stdout;
        let mut flipped = packed.clone();
        flipped[packed.len() / 2] ^= 4;
        for bytes in [&packed[..packed.len() / 2], &packed[..packed.len() - 4], &flipped] {
            Import::of_bytes(bytes, &[]).assert_refused(&["damaged", "copy it again"]);
        }
    }
}

#[test]
fn incomplete_or_ambiguous_archives_and_folders_are_refused() {
    let dir = dumps();
    for (command, parts) in [
        ("tar cf - tables/d.sql tables/b.sql | head -c 1024 >out", ["tar archive", "cut off"]),
        ("tar cf out server.sql tables", ["several folders", "name one of them"]),
        ("zip -qP secret - server.sql >out", ["password", "unpack it"]),
        ("cp -r tables out; : >out/a.sql", ["a.sql", "empty"]),
        ("cp -r tables out; head -n 2 tables/b.sql >out/b.sql", ["b.sql", "cut off"]),
        ("cp -r tables out; cp server.sql out", ["server.sql", "one dump at a time"]),
    ] {
        import_after(dir.path(), command).assert_refused(&parts);
    }
}

#[test]
fn names_in_an_archive_cannot_lead_out_of_the_data_folder() {
    let dir = dumps();
    let outside = dir.path().join("outside.sql");
    let command =
        format!("tar cPf out --transform 's,^.*$,../../../../../..{},' server.sql", outside.display());
    import_after(dir.path(), &command).assert_same(&Import::reference(), "", &command);
    assert!(!outside.exists());
}

#[test]
fn a_backup_with_a_missing_or_damaged_file_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let backend = open(&dir.path().join("data"));
    fill(&backend);
    fs::create_dir(dir.path().join("backup")).unwrap();
    export(&backend, &dir.path().join("backup/forum-178.sql"));
    let backup = "cp -r backup out; cd out; echo x >people.loop; echo {} >backup.json; \
                  sha256sum forum-178.sql people.loop backup.json >SHA256SUMS";
    let archive = "tar czf ../packed .; cd ..; rm -r out; mv packed out";
    for whole in [":", archive] {
        let import = import_after(dir.path(), &format!("{backup}; {whole}"));
        assert_eq!((import.code, &import.json["forum"]), (Some(0), &178.into()), "{}", import.stderr);
    }
    for (damage, parts) in [
        ("rm forum-178.sql", ["forum-178.sql", "is missing"]),
        (&format!("rm forum-178.sql; {archive}"), ["forum-178.sql", "is missing"]),
        ("echo >>forum-178.sql", ["forum-178.sql", "checksum is wrong"]),
        ("echo >>people.loop", ["people.loop", "checksum is wrong"]),
        ("rm SHA256SUMS", ["SHA256SUMS", "is missing"]),
        ("sed -i 2,3d SHA256SUMS", ["SHA256SUMS", "is damaged"]),
    ] {
        import_after(dir.path(), &format!("{backup}; {damage}")).assert_refused(&parts);
    }
}
