//! Unpacks the dumps in a zip or tar archive to a folder.
//!
//! Only regular files are written, and only below that folder, whatever their names in the archive are.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read},
    os::unix::fs::DirBuilderExt,
    path::{Component, Path, PathBuf},
};

use flate2::read::DeflateDecoder;
use rawzip::{CompressionMethod, RECOMMENDED_BUFFER_SIZE, ZipArchive};

use super::{
    compression::{decompress, invalid},
    unsupported::is_tar,
};

/// Unpacks the `wanted` files of `archive` below `to`, and returns their relative paths. `None`: it is no archive.
pub fn unpack(archive: &Path, to: &Path, wanted: fn(&Path) -> bool) -> io::Result<Option<Vec<PathBuf>>> {
    // A pipe can be read only once.
    if !fs::metadata(archive)?.is_file() {
        return Ok(None);
    }
    // What cannot be decompressed is reported when it is read as a dump.
    let Ok(content) = decompress(File::open(archive)?) else { return Ok(None) };
    let mut target = Target { folder: to, wanted, written: Vec::new() };
    if content.head().starts_with(b"PK\x03\x04") {
        unzip(File::open(archive)?, &mut target).map_err(|error| damaged("zip", error))?;
    } else if is_tar(content.head()) {
        untar(content, &mut target).map_err(|error| damaged("tar", error))?;
    } else {
        return Ok(None);
    }
    Ok(Some(target.written))
}

fn damaged(format: &str, error: io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(_) => error,
        None => invalid(format!(
            "the {format} archive cannot be unpacked ({error}): copy it again if it is damaged, or unpack it first"
        )),
    }
}

struct Target<'a> {
    folder: &'a Path,
    wanted: fn(&Path) -> bool,
    written: Vec<PathBuf>,
}

impl Target<'_> {
    fn write(&mut self, name: &Path, content: &mut dyn Read) -> io::Result<()> {
        let name: PathBuf = name.components().filter(|part| matches!(part, Component::Normal(_))).collect();
        let path = self.folder.join(&name);
        // Dumps contain private messages and password hashes.
        DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(self.folder))?;
        if path.exists() {
            return Err(invalid(format!("it has {} twice", name.display())));
        }
        io::copy(content, &mut File::create_new(path)?)?;
        self.written.push(name);
        Ok(())
    }
}

fn untar(content: impl Read, target: &mut Target<'_>) -> io::Result<()> {
    let mut archive = tar::Archive::new(content);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        if entry.header().entry_type().is_file() && (target.wanted)(&name) {
            target.write(&name, &mut entry)?;
        }
    }
    // The library accepts an archive that stops between two files. A complete one has a second block of zeros.
    // Reading to the end also verifies the compression's checksum.
    match io::copy(&mut archive.into_inner(), &mut io::sink())? {
        0 => Err(invalid("it is cut off")),
        _ => Ok(()),
    }
}

fn unzip(file: File, target: &mut Target<'_>) -> io::Result<()> {
    let mut buffer = vec![0; RECOMMENDED_BUFFER_SIZE];
    let archive = ZipArchive::from_file(file, &mut buffer).map_err(io::Error::other)?;
    let mut entries = archive.entries(&mut buffer);
    while let Some(entry) = entries.next_entry().map_err(io::Error::other)? {
        let name = String::from_utf8_lossy(entry.file_path().as_ref()).replace('\\', "/");
        let mut name = PathBuf::from(name);
        // `mariadb-dump | zip dump.zip -` names its only file `-`.
        if archive.entries_hint() == 1 && !(target.wanted)(&name) {
            name.add_extension("sql");
        }
        if entry.is_dir() || !(target.wanted)(&name) {
            continue;
        }
        if entry.flags().is_encrypted() {
            return Err(invalid("it has a password"));
        }
        let stored = archive.get_entry(entry.wayfinder()).map_err(io::Error::other)?;
        let content: Box<dyn Read> = match entry.compression_method() {
            CompressionMethod::STORE => Box::new(stored.reader()),
            CompressionMethod::DEFLATE => Box::new(DeflateDecoder::new(stored.reader())),
            _ => return Err(invalid("its compression is not Deflate")),
        };
        target.write(&name, &mut stored.verifying_reader(content))?;
    }
    Ok(())
}
