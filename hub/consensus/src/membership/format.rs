//! Refuses a data folder of another format, before anything in it is opened or changed.

use std::{cmp::Ordering, io, path::Path};

use loop_net::private_file;
use loop_proto::hub_folder::{FORMAT, FORMAT_FILE, format_of};

/// Fails unless this release can read the folder.
pub fn check_format(data_dir: &Path) -> io::Result<()> {
    let found = format_of(data_dir);
    match found.cmp(&FORMAT) {
        Ordering::Equal => Ok(()),
        // Format 1 has no such file.
        Ordering::Less if found == 0 => {
            Err(io::Error::other(format!("the file `{FORMAT_FILE}` is damaged: delete it")))
        }
        Ordering::Less => Err(io::Error::other(format!(
            "it has format {found}, of release e4db57e, and was not changed. Start new hubs with empty data folders, and \
             copy the data into them with `loop-migrate`: see docs/operators/upgrading.md"
        ))),
        Ordering::Greater => Err(io::Error::other(format!(
            "it was written by a newer release (format {found}; this one reads format {FORMAT}), and was not changed. \
             Install that release. If none has run here, the file `{FORMAT_FILE}` is damaged: delete it"
        ))),
    }
}

/// Checks the folder, and records its format there.
pub fn claim_format(data_dir: &Path) -> io::Result<()> {
    check_format(data_dir)?;
    let file = data_dir.join(FORMAT_FILE);
    if !file.exists() {
        // A hub on a full disk must still start, and a folder without the file has the current format.
        let _ = private_file::replace(&file, format!("{FORMAT}\n").as_bytes());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn claim_format_refuses_other_formats_without_writing() {
        let dir = tempfile::tempdir().unwrap();
        let (mark, file) = (dir.path().join("log/acknowledged"), dir.path().join(FORMAT_FILE));
        fs::create_dir(dir.path().join("log")).unwrap();
        fs::write(&mark, b"ACK1").unwrap();
        assert!(claim_format(dir.path()).unwrap_err().to_string().contains("loop-migrate"));
        assert!(!file.exists());

        fs::write(&mark, b"ACK2").unwrap();
        claim_format(dir.path()).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "2\n");

        fs::write(&file, "3\n").unwrap();
        assert!(claim_format(dir.path()).unwrap_err().to_string().contains("newer release"));
        assert_eq!(fs::read_to_string(&file).unwrap(), "3\n");
    }
}
