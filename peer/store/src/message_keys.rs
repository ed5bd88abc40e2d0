//! The file `message.key`, with which private messages can be decrypted when the hubs' state is lost.
//!
//! It is in every backup and in every anchor's folder, and never on a volunteer's machine. Each line has one key in hexadecimal
//! digits. The server's present key comes first.

use std::{fs, io, path::Path};

use data_encoding::HEXLOWER_PERMISSIVE;
use loop_atomjump::encryption::MessageKey;
use loop_net::private_file;

/// The file's name.
pub const FILE: &str = "message.key";

/// Reads such a file, and skips its damaged lines.
pub fn read(file: &Path) -> io::Result<Vec<MessageKey>> {
    let parse = |line: &[u8]| MessageKey::from_bytes(&HEXLOWER_PERMISSIVE.decode(line.trim_ascii()).ok()?);
    Ok(fs::read(file)?.split(|byte| *byte == b'\n').filter_map(parse).collect())
}

/// The keys in a folder, which has none if the file is missing.
pub fn of_folder(dir: &Path) -> io::Result<Vec<MessageKey>> {
    let file = dir.join(FILE);
    match read(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(io::Error::new(error.kind(), format!("cannot read {}: {error}", file.display()))),
        keys => keys,
    }
}

/// A key's line in the file, followed by those of its former keys.
pub fn line(key: &MessageKey) -> String {
    key.all().iter().map(|key| HEXLOWER_PERMISSIVE.encode(key.as_bytes()) + "\n").collect()
}

/// Makes `key` the first one in a folder. The others stay, because some peer's rows may need them.
pub fn remember(dir: &Path, key: &MessageKey) -> io::Result<()> {
    let mut keys = of_folder(dir)?;
    let newer = key.all();
    if keys.starts_with(&newer) {
        return Ok(());
    }
    keys.retain(|other| !newer.contains(other));
    keys.splice(..0, newer);
    private_file::replace(&dir.join(FILE), keys.iter().map(line).collect::<String>().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_new_key_nor_a_damaged_line_costs_an_old_key() {
        let dir = tempfile::tempdir().unwrap();
        let [old, new] = [[1; 32], [2; 32]].map(MessageKey::new);
        fs::write(dir.path().join(FILE), [&b"\xff\n"[..], line(&old).as_bytes()].concat()).unwrap();
        remember(dir.path(), &new).unwrap();
        assert_eq!(of_folder(dir.path()).unwrap(), [new.clone(), old.clone()]);
        remember(dir.path(), &old).unwrap();
        assert_eq!(of_folder(dir.path()).unwrap(), [old, new]);
    }
}
