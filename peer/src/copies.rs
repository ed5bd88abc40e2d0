//! `loop-peer export` and `import`: forums of a data folder to files and back, while no peer uses the folder.
//!
//! Owns what is printed and where files go. Never knows what is in one.

use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, IsTerminal, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context, anyhow, ensure};
use data_encoding::HEXLOWER;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use loop_atomjump::encryption::MessageKey;
use loop_net::paths;
use loop_peer::{
    backend::{
        Backend, Progress, Scope,
        embedded::{
            EmbeddedBackend, EmbeddedConfig, ForHubs, ImportOptions, ImportOutcome, Imported, LeftOut,
            People, WatchImport, decrypt_checkpoint_file,
        },
    },
    message_keys,
};
use loop_proto::{
    ids::{ForumId, ForumKey, typed},
    import_file::PEOPLE,
    v1,
};

use crate::cli::{Export, Import};

/// What is said with every file that holds more than anybody may see.
const KEEP: &str = "Emails and password hashes of users may be in there: keep it to yourself.\n";

/// Writes forums to files; what is printed.
pub fn export(dir: &Path, what: Export) -> anyhow::Result<String> {
    ensure!(
        dir.join("loop.sqlite3").exists(),
        "{} is not a peer's data folder; name it with --data-dir",
        dir.display()
    );
    let backend = open(dir)?;
    let Export { forum, for_hubs, people, out, json } = what;
    // An anchor's folder has the key of private messages, and so has the backup that `--people` names.
    let folders = people.as_deref().and_then(Path::parent).into_iter().chain([dir]);
    let keys = folders.map(message_keys::of_folder).collect::<io::Result<Vec<_>>>()?.concat();
    let printed = match (forum, for_hubs) {
        (Some(forum), _) => export_one(&backend, &keys, &forum, out, json)?,
        (None, Some(file)) => export_for_hubs(&backend, keys, people.as_deref(), &file, json)?,
        (None, None) => export_all(&backend, &keys, &out.unwrap_or_else(|| "forums".into()), json)?,
    };
    backend.close();
    Ok(printed)
}

/// Writes one forum as SQL, and decrypts what `keys` can.
fn write_sql(
    backend: &EmbeddedBackend,
    keys: &[MessageKey],
    forum: ForumId,
    out: &Path,
) -> anyhow::Result<v1::CheckpointHeader> {
    write(out, |part, progress| {
        let mut header = backend.export(Scope::Forum(forum), 0, part, progress)?;
        let unreadable = decrypt_checkpoint_file(part, &mut header, keys)?;
        if unreadable > 0 {
            let _ = writeln!(
                io::stderr(),
                "loop-peer: warning: {unreadable} private messages of {forum} stay encrypted. The server's operator gets them in plain with `hubctl backup`"
            );
        }
        Ok(header)
    })
}

fn export_one(
    backend: &EmbeddedBackend,
    keys: &[MessageKey],
    forum: &str,
    out: Option<PathBuf>,
    json: bool,
) -> anyhow::Result<String> {
    let forum = find(backend, forum)?;
    let out = out.unwrap_or_else(|| file_of(forum).into());
    let header = write_sql(backend, keys, forum, &out)?;
    let digest = HEXLOWER.encode(&header.digest);
    if json {
        let result = serde_json::json!({
            "forum": forum.get(),
            "file": out.display().to_string(),
            "bytes": header.bytes,
            "sha256": HEXLOWER.encode(&header.sha256),
            "cursor": header.cursor,
            "messages": header.messages,
            "digest": digest,
        });
        return Ok(format!("{result:#}\n"));
    }
    Ok(format!(
        "forum     {forum}\nfile      {} ({} bytes)\nrecord    {}\nmessages  {}\ndigest    {digest}\n{KEEP}",
        out.display(),
        header.bytes,
        header.cursor,
        header.messages,
    ))
}

/// Whoever was interrupted goes on where they were: a file has its name once it is whole.
fn export_all(
    backend: &EmbeddedBackend,
    keys: &[MessageKey],
    folder: &Path,
    json: bool,
) -> anyhow::Result<String> {
    fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let (mut written, mut there_before) = (0_u64, 0_u64);
    for forum in backend.whole_forums()? {
        let file = folder.join(file_of(forum));
        if file.exists() {
            there_before += 1;
            continue;
        }
        write_sql(backend, keys, forum, &file)?;
        written += 1;
    }
    let folder = folder.display().to_string();
    if json {
        let result =
            serde_json::json!({ "folder": folder, "written": written, "there_before": there_before });
        return Ok(format!("{result:#}\n"));
    }
    Ok(format!("{written} forums are in {folder} now, {there_before} were there before\n{KEEP}"))
}

fn export_for_hubs(
    backend: &EmbeddedBackend,
    keys: Vec<MessageKey>,
    people: Option<&Path>,
    file: &Path,
    json: bool,
) -> anyhow::Result<String> {
    let mut people = match people {
        Some(file) => People::read(file).with_context(|| format!("cannot read {}", file.display()))?,
        None => People::default(),
    };
    people.add_keys(keys);
    let found =
        write(file, |part, progress| backend.export_for_hubs(people, part, progress).map_err(Into::into))?;
    let ForHubs { forums, messages, users, accounts, left_out } = found;
    let file = file.display().to_string();
    if json {
        let result = serde_json::json!({
            "file": file,
            "forums": forums,
            "messages": messages,
            "users": users,
            "accounts": accounts,
            "left_out": left_out.iter().map(|left| left_out_json(None, left)).collect::<Vec<_>>(),
        });
        return Ok(format!("{result:#}\n"));
    }
    let left_out: Vec<String> = left_out.iter().map(|left| self::left_out(None, left)).collect();
    Ok(format!(
        "forums    {forums}\nmessages  {messages}\nusers     {users}\naccounts  {accounts}\n{}\
         `hubctl import {file}` makes them part of a group.\n{KEEP}",
        left_out.concat(),
    ))
}

fn file_of(forum: ForumId) -> String {
    format!("forum-{forum}.sql")
}

/// Has `write` make a file. Never a half-written one under the name that was asked for, and never another one's end.
fn write<T>(
    out: &Path,
    write: impl FnOnce(&Path, &(dyn Fn(Progress) + Sync)) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    ensure!(!out.exists(), "{} exists; move it away, or name another file", out.display());
    let mut part = OsString::from(out);
    part.push(".part");
    let part = PathBuf::from(part);
    let bar = bar(0, "exporting");
    let written = write(&part, &|progress| tell(&bar, progress));
    bar.finish_and_clear();
    let written = written?;
    File::open(&part).and_then(|file| file.sync_all()).with_context(|| part.display().to_string())?;
    fs::rename(&part, out).with_context(|| format!("cannot name it {}", out.display()))?;
    Ok(written)
}

/// Makes rows of the folder of a file with a forum or many, or of a folder of such files; what is printed, and whether all texts could be
/// read.
pub fn import(dir: &Path, what: Import) -> anyhow::Result<(String, bool)> {
    let Import { file: from, time_zone, database, encoding, repair_text, accept_warnings, json } = what;
    fs::metadata(&from)
        .map_err(|error| paths::explain(&from, &error))
        .with_context(|| format!("cannot read {}", from.display()))?;
    let options = ImportOptions {
        zone: time_zone.unwrap_or_default(),
        database,
        encoding,
        repair_text,
        is_zone_unknown: time_zone.is_none(),
        refuses_warnings: !accept_warnings,
    };
    let backend = open(dir)?;
    let watched = Watched(bar(1, "reading"));
    let taken = backend.import_with(&from, &options, &watched);
    watched.0.finish_and_clear();
    let taken = taken.map_err(|failure| anyhow!(failure.describe()))?;
    backend.close();
    // The backup of a group without forums. Its people come with `export --people`.
    let has_only_people = taken.files == 0 && from.join(PEOPLE).exists();
    ensure!(has_only_people || taken.files > 0, "there is no file of SQL in {}", from.display());
    let left_out: Vec<String> =
        taken.left_out.iter().map(|(file, left)| left_out(Some(file), left)).collect();
    let left_out = left_out.concat();
    // Not among what is printed, which may be JSON for a program.
    for (file, warning) in &taken.warnings {
        let _ = writeln!(io::stderr(), "loop-peer: warning: {}: {warning}", file.display());
    }
    ensure!(
        has_only_people || !taken.forums.is_empty(),
        "there is no forum to take in {}:\n{}",
        from.display(),
        left_out.trim_end()
    );
    let is_readable = !taken.left_out.iter().any(|(_, left)| left.is_unreadable());
    let printed = if json { imported_json(&taken) } else { imported_text(&taken.forums, &left_out) };
    Ok((printed, is_readable))
}

/// Shows on a bar how far an import is.
struct Watched(ProgressBar);

impl WatchImport for Watched {
    fn progress(&self, progress: Progress) {
        self.0.set_length(progress.bytes_total);
        self.0.set_position(progress.bytes_done);
    }

    fn forum(&self, forum: ForumId, done: usize, all: usize) {
        match done + 1 {
            place if place < all => self.0.set_message(format!("checking {forum}, {place} of {all}")),
            _ => self.0.set_message("importing"),
        }
    }
}

fn imported_text(forums: &[Imported], left_out: &str) -> String {
    let line = |imported: &Imported| {
        let Imported { forum, digest, users } = imported;
        format!("{forum}  messages {}, users {users}\n", digest.messages)
    };
    let forums: String = forums.iter().map(line).collect();
    format!(
        "{forums}{left_out}Only this folder has them. `loop-peer export --for-hubs FILE` goes on from here to a running group; \
         do not start a peer in this folder, it would delete them.\n"
    )
}

/// A line for who reads it. `file`: the one that it is in, if it comes from one.
fn left_out(file: Option<&Path>, left: &LeftOut) -> String {
    let of = file.map(|file| format!(" of {}", file.display())).unwrap_or_default();
    format!("left out{of}: {}\n", left.describe())
}

fn imported_json(taken: &ImportOutcome) -> String {
    let forum = |imported: &Imported| {
        serde_json::json!({
            "forum": imported.forum.get(),
            "messages": imported.digest.messages,
            "users": imported.users,
            "digest": HEXLOWER.encode(&imported.digest.sha256),
        })
    };
    // The first one's figures stand where they did when a file had one forum.
    let mut result = taken.forums.first().map(forum).unwrap_or_default();
    result["forums"] = taken.forums.iter().map(forum).collect();
    result["left_out"] = taken.left_out.iter().map(|(file, left)| left_out_json(Some(file), left)).collect();
    let warning = |(file, text): &(PathBuf, String)| serde_json::json!({ "file": file.display().to_string(), "text": text });
    result["warnings"] = taken.warnings.iter().map(warning).collect();
    format!("{result:#}\n")
}

fn left_out_json(file: Option<&Path>, left: &LeftOut) -> serde_json::Value {
    serde_json::json!({
        "file": file.map(|file| file.display().to_string()),
        "forum": left.forum.map(ForumId::get),
        "table": left.table,
        "rows": left.rows,
        "line": left.line,
        "reason": left.reason,
    })
}

fn open(dir: &Path) -> anyhow::Result<EmbeddedBackend> {
    Ok(EmbeddedBackend::open(EmbeddedConfig::new(dir))?)
}

/// The forum of an id (`178`, `f178`), or of a name.
fn find(backend: &EmbeddedBackend, forum: &str) -> anyhow::Result<ForumId> {
    let here = backend.forums_on_disk()?;
    let id = typed(forum, 'f').and_then(ForumId::new);
    if let Some(id) = id.filter(|id| here.contains(id)) {
        return Ok(id);
    }
    let named = backend.forum_of_key(&ForumKey::of_name(forum.as_bytes()).to_hex())?;
    named.filter(|id| here.contains(id)).with_context(|| {
        let some: Vec<String> = here.iter().take(20).map(ToString::to_string).collect();
        let more = if here.len() > some.len() { ", …" } else { "" };
        match some.is_empty() {
            true => "there is no forum in this data folder".to_owned(),
            false => format!("no forum of this id or name here; there are {}{more}", some.join(", ")),
        }
    })
}

/// A bar for who watches; nothing where nobody does.
fn bar(bytes: u64, what: &'static str) -> ProgressBar {
    let bar = if bytes > 0 { ProgressBar::new(bytes) } else { ProgressBar::no_length() };
    if !std::io::stderr().is_terminal() {
        bar.set_draw_target(ProgressDrawTarget::hidden());
    }
    let style = match bytes {
        0 => "{msg} {spinner} {bytes} {bytes_per_sec}",
        _ => "{msg} [{bar:40}] {bytes}/{total_bytes} {bytes_per_sec} {eta}",
    };
    if let Ok(style) = ProgressStyle::with_template(style) {
        bar.set_style(style);
    }
    bar.with_message(what)
}

fn tell(bar: &ProgressBar, progress: Progress) {
    bar.set_position(progress.bytes_done);
}
