//! Opens the files that people name in options. A wrong file is refused before it is read, and with the reason.

use std::{
    fs::File,
    io::{self, ErrorKind, Read},
    path::Path,
};

use rustix::fs::Access;

use super::obstacle::{check_access, check_way, probably_meant};

/// Adds the cause to an error that came of reading `path`, if one can be found. The error keeps its kind.
pub fn explain(path: &Path, error: &io::Error) -> io::Error {
    let obstacle = check_way(path).and_then(|()| check_access(path, Access::READ_OK, None)).err();
    let typo = || {
        let meant = if path.exists() { None } else { probably_meant(path, Path::exists) };
        meant.map(|meant| format!("did you mean {}?", meant.display()))
    };
    match obstacle.map(|obstacle| obstacle.to_string()).or_else(typo) {
        Some(cause) => io::Error::new(error.kind(), format!("{error}; {cause}")),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

/// Opens a file of at most `bytes_max` bytes. A pipe has no size, so the caller must still limit what it reads.
pub fn open(path: &Path, bytes_max: u64) -> io::Result<File> {
    let file = File::open(path).map_err(|error| explain(path, &error))?;
    let found = file.metadata()?;
    if found.is_dir() {
        return Err(io::Error::new(ErrorKind::IsADirectory, "it is a directory: name a file"));
    }
    if found.len() > bytes_max {
        return Err(too_large(bytes_max));
    }
    Ok(file)
}

/// Reads a file or a pipe of at most `bytes_max` bytes.
pub fn read(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path, bytes_max)?.take(bytes_max + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > bytes_max {
        return Err(too_large(bytes_max));
    }
    Ok(bytes)
}

fn too_large(bytes_max: u64) -> io::Error {
    let why =
        format!("it is longer than {bytes_max} bytes, which is too large: check that this is the right file");
    io::Error::new(ErrorKind::InvalidData, why)
}
