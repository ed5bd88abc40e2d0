//! Verifies a folder against its `SHA256SUMS`, which `hubctl backup` writes last.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
};

use data_encoding::HEXLOWER;
use loop_net::{paths, settings::decode_lossy};
use sha2::{Digest, Sha256};

use super::compression::invalid;

/// The list of checksums.
pub const SUMS: &str = "SHA256SUMS";
/// The description of a backup. It is the last file of the list.
pub const CONTENTS: &str = "backup.json";

/// This is enough for the checksums of two million files.
const SUMS_BYTES_MAX: u64 = 256 << 20;

const REMEDY: &str = "take it from another copy, or import the other files one by one";

/// Returns whether this is a named pipe, a device or a socket. Reading one might never end, so it is read only if the operator names it.
pub(super) fn is_special(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// Fails if a listed file that is `expected` in the folder is missing or damaged.
pub fn verify(folder: &Path, expected: fn(&Path) -> bool) -> io::Result<()> {
    let is_backup = folder.join(CONTENTS).exists();
    let damaged_list = || invalid(format!("{SUMS} is damaged: {REMEDY}"));
    let list = folder.join(SUMS);
    if is_special(&list) {
        return Err(invalid(format!("{SUMS} is no regular file: {REMEDY}")));
    }
    let sums = match paths::read(&list, SUMS_BYTES_MAX) {
        Ok(sums) => decode_lossy(&sums).map_err(|_| damaged_list())?,
        Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(damaged_list()),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Err(_) if is_backup => return Err(invalid(format!("{SUMS} of this backup is missing: {REMEDY}"))),
        Err(_) => return Ok(()),
    };
    let mut lists_contents = false;
    for line in sums.lines().filter(|line| !line.trim().is_empty()) {
        let (sum, name) = line.split_once("  ").or_else(|| line.split_once(" *")).ok_or_else(damaged_list)?;
        lists_contents |= Path::new(name).ends_with(CONTENTS);
        if !expected(Path::new(name)) {
            continue;
        }
        let fault = match sha256(&folder.join(name)) {
            Ok(actual) if actual.eq_ignore_ascii_case(sum) => continue,
            Ok(_) => "is damaged, its checksum is wrong".to_owned(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => "is missing".to_owned(),
            Err(error) => format!("cannot be read ({error})"),
        };
        return Err(invalid(format!("{name}, which {SUMS} lists, {fault}: {REMEDY}")));
    }
    if is_backup && !lists_contents { Err(damaged_list()) } else { Ok(()) }
}

fn sha256(path: &Path) -> io::Result<String> {
    if is_special(path) {
        return Err(io::Error::other("it is no regular file"));
    }
    let (mut file, mut hash, mut buffer) = (File::open(path)?, Sha256::new(), [0; 16 << 10]);
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(HEXLOWER.encode(&hash.finalize())),
            length => hash.update(&buffer[..length]),
        }
    }
}
