//! Reads a copy of the Raft log in a process of its own, because sled ends the process that finds certain damage.

use std::{
    ffi::OsString,
    fs,
    io::{self, BufWriter, ErrorKind, Write},
    path::Path,
    process::{Command, ExitCode, Stdio},
};

use anyhow::{Context, Result, bail};
use loop_raft_store::log_store::{Engine, LogError, LogStoreConfig, salvage};

use crate::{
    advice::{OTHER_ENGINE, cause},
    entry_file::{EntryFile, write_entry},
};

/// The first argument that makes `loop-hub` this process.
pub const ARGUMENT: &str = "read-log-copy";
const DAMAGED: u8 = 3;
/// The log cannot be read for a reason that is no damage.
pub(crate) const FAILED: u8 = 4;

/// Prints the entries of the log that the arguments name, each after its length. A third argument is the stamp that the log must reach.
pub fn main(arguments: &[OsString]) -> ExitCode {
    let [engine, dir, rest @ ..] = arguments else { return ExitCode::from(FAILED) };
    let stamp = rest.first().and_then(|stamp| stamp.to_str()?.parse().ok()).unwrap_or(0);
    let engine = if engine == "Segment" { Engine::Segment } else { Engine::Sled };
    let (mut out, mut written) = (BufWriter::new(io::stdout().lock()), Ok(()));
    let read = salvage::read_entries(&LogStoreConfig::new(dir, engine), stamp, &mut |entry| {
        if written.is_ok() {
            written = write_entry(&mut out, entry);
        }
    });
    if let Err(error) = written.and_then(|()| out.flush()) {
        eprintln!("\nits entries cannot be written to a temporary file: {error}");
        return ExitCode::from(FAILED);
    }
    let Err(error) = read else { return ExitCode::SUCCESS };
    eprintln!("\n{error}");
    let is_no_damage = matches!(
        error,
        LogError::OtherEngine { .. }
            | LogError::Io {
                kind: ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::PermissionDenied,
                ..
            }
    );
    ExitCode::from(if is_no_damage { FAILED } else { DAMAGED })
}

/// Returns the entries that the engine can read of the log in `dir`, and the damage for which a hub would refuse it. `copy` is a new folder.
pub(crate) fn read_to_file(
    program: &Path,
    engine: Engine,
    dir: &Path,
    copy: &Path,
) -> Result<(EntryFile, Option<String>)> {
    let damage = copy_folder(dir, copy)?;
    let file =
        tempfile::tempfile_in(copy).with_context(|| format!("cannot write into {}", copy.display()))?;
    if damage.is_some() {
        return Ok((EntryFile::open(file)?, damage));
    }
    let mut command = Command::new(program);
    command.arg(ARGUMENT).arg(format!("{engine:?}")).arg(copy).stdin(Stdio::null());
    command.stdout(file.try_clone()?);
    let ended = command.output().context("cannot start the process that reads the log")?;
    let said =
        String::from_utf8_lossy(&ended.stderr).replace(&*copy.to_string_lossy(), &dir.to_string_lossy());
    let said = cause(said.lines().last().unwrap_or_default()).to_owned();
    let damage = match ended.status.code().and_then(|code| u8::try_from(code).ok()) {
        Some(0) => None,
        Some(DAMAGED) => Some(said),
        Some(FAILED) if said.contains(OTHER_ENGINE) => bail!("{said} with --log-engine"),
        Some(FAILED) => bail!("cannot read the log: {said}"),
        _ => Some(format!("the Raft log in {} is corrupt: its engine crashes on it", dir.display())),
    };
    Ok((EntryFile::open(file)?, damage))
}

/// Copies a folder, which may be missing. Returns the damage if the disk cannot read one of its files.
pub fn copy_folder(from: &Path, to: &Path) -> Result<Option<String>> {
    fs::create_dir_all(to).with_context(|| format!("cannot make {}", to.display()))?;
    let items = match fs::read_dir(from) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        items => items.with_context(|| format!("cannot read {}", from.display()))?,
    };
    for item in items {
        let (from, to) = item.map(|item| (item.path(), to.join(item.file_name())))?;
        let damage = match (!from.is_dir()).then(|| fs::copy(&from, &to)).transpose() {
            Ok(None) => copy_folder(&from, &to)?,
            Ok(Some(_)) => None,
            // A running hub has finished a snapshot.
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) if error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error()) => {
                Some(format!("the disk cannot read {}", from.display()))
            }
            Err(error) => bail!("cannot copy {} to {}: {error}", from.display(), to.display()),
        };
        if damage.is_some() {
            return Ok(damage);
        }
    }
    Ok(None)
}
