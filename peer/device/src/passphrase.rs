//! Where the owner's passphrase comes from: a file that was named, else whoever sits at the terminal.

use std::{
    io::{self, IsTerminal, Read},
    path::Path,
};

use loop_net::paths;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::vault::Vault;

/// Longest passphrase, bytes.
const BYTES_MAX: u64 = 1024;

/// The passphrase of a folder. `None`: it has none, or nobody is there to say it.
pub fn of(folder: &Path, file: Option<&Path>) -> io::Result<Option<String>> {
    match file {
        // Only the first line is read, so the file may have any size.
        Some(file) => paths::open(file, u64::MAX)
            .and_then(read)
            .map(Some)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", file.display()))),
        None if Vault::is_locked_in(folder) && io::stdin().is_terminal() => ask().map(Some),
        None => Ok(None),
    }
}

/// The first line of a file.
fn read(file: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.take(BYTES_MAX).read_to_end(&mut bytes)?;
    let text = loop_net::settings::decode(&bytes)?;
    match text.lines().next() {
        Some(line) if !line.is_empty() => Ok(line.to_owned()),
        _ => Err(io::Error::other("its first line is empty")),
    }
}

/// Asks at the terminal, and shows nothing of what is typed.
fn ask() -> io::Result<String> {
    let terminal = io::stdin();
    let before = tcgetattr(&terminal)?;
    let mut hidden = before.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    eprint!("The passphrase of this folder: ");
    tcsetattr(&terminal, OptionalActions::Flush, &hidden)?;
    let mut line = String::new();
    let typed = terminal.read_line(&mut line);
    tcsetattr(&terminal, OptionalActions::Now, &before)?;
    eprintln!();
    typed?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_of_a_file_is_the_passphrase() {
        assert_eq!(read(&b"where sand goes \r\nand mud\n"[..]).unwrap(), "where sand goes ");
        assert_eq!(read(&b"where sand goes"[..]).unwrap(), "where sand goes");
        assert_eq!(read(&b"\xff\xfes\0a\0n\0d\0\r\0\n\0"[..]).unwrap(), "sand");
        assert_eq!(read("\u{feff}sand".as_bytes()).unwrap(), "sand");
        assert!(read(&b"\nwhere sand goes"[..]).is_err() && read(&b""[..]).is_err());
    }
}
