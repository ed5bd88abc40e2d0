//! Turns a forum's checkpoint into one whose messages are all plain, for backups and exports.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read},
    path::Path,
};

use loop_atomjump::{
    encryption::{MARKER, MessageKey},
    unreadable::decrypt_with,
};
use loop_proto::v1::{self, fact::Kind};

use super::{
    export::{export_rows_into, open},
    rows::read_checkpoint_with_users,
};

/// Writes the plain checkpoint to `out`, and returns how many messages stay encrypted in it.
///
/// `header` gets the new size, hash and counts. It keeps its digest, so that it can still be compared with the replicas. The error is
/// `InvalidData` if `bytes` are no checkpoint.
///
/// `correct` gets each row, and `None` at the end. It returns the rows to write in that place.
pub fn decrypt_checkpoint(
    bytes: &mut dyn Read,
    out: File,
    header: &mut v1::CheckpointHeader,
    keys: &[MessageKey],
    correct: &mut dyn FnMut(Option<Kind>) -> Vec<Kind>,
) -> io::Result<u64> {
    let mut damage = None;
    let mut unreadable = 0;
    let rows =
        read_checkpoint_with_users(bytes).map_while(|row| row.map_err(|error| damage = Some(error)).ok());
    let rows = rows.map(Some).chain([None]).flat_map(correct).map(|mut row| {
        if let Kind::MessageStored(message) = &mut row {
            unreadable += u64::from(decrypt_with(keys, message).is_err());
        }
        Ok(row)
    });
    let written = export_rows_into(out, header.forum_id, header.cursor, rows).map_err(io::Error::other)?;
    if let Some(damage) = damage {
        return Err(io::Error::new(io::ErrorKind::InvalidData, damage));
    }

    header.bytes = written.bytes;
    header.sha256 = written.sha256;
    header.messages = written.messages;
    header.restored = written.restored;
    Ok(unreadable)
}

/// Does the same to a file in place. The file stays as it is on an error, or if nothing in it is encrypted.
pub fn decrypt_checkpoint_file(
    file: &Path,
    header: &mut v1::CheckpointHeader,
    keys: &[MessageKey],
) -> io::Result<u64> {
    if !has_marker(file)? {
        return Ok(0);
    }
    let plain = file.with_extension("decrypted");
    let result = decrypt_checkpoint(&mut File::open(file)?, open(&plain)?, header, keys, &mut Vec::from_iter);
    if result.is_ok() {
        fs::rename(&plain, file)?;
    } else {
        fs::remove_file(&plain)?;
    }
    result
}

/// Searches the bytes, which is much faster than parsing the rows.
fn has_marker(file: &Path) -> io::Result<bool> {
    let mut bytes = BufReader::new(File::open(file)?);
    let mut window = Vec::new();
    loop {
        let chunk = bytes.fill_buf()?;
        let length = chunk.len();
        if length == 0 {
            return Ok(false);
        }
        // The marker may begin in the previous chunk.
        window.drain(..window.len().saturating_sub(MARKER.len()));
        window.extend_from_slice(chunk);
        if String::from_utf8_lossy(&window).contains(MARKER) {
            return Ok(true);
        }
        bytes.consume(length);
    }
}
