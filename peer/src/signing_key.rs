//! By which key this peer signs what it says of forums: the same one for as long as there is its folder, so that its owner knows whether
//! something is its word. Owns the file that keeps it.

use std::path::Path;

use loop_net::{private_file, signed::Signer};

use crate::identity::{IdentityError, PeerSecret};

const FILE: &str = "signing-key";

/// The key that the data folder `dir` has. One that cannot be read is none: another does as well.
pub fn load(dir: &Path) -> Option<Signer> {
    let text = private_file::read(&dir.join(FILE)).ok()??;
    PeerSecret::from_hex(text.trim()).map(|secret| Signer::new(secret.expose()))
}

/// The same; a new one, made of `secret`, where there is none.
pub fn load_or_make(dir: &Path, secret: &PeerSecret) -> Result<Signer, IdentityError> {
    if let Some(signer) = load(dir) {
        return Ok(signer);
    }
    let path = dir.join(FILE);
    let text = format!("{}\n", secret.to_hex());
    private_file::replace(&path, text.as_bytes()).map_err(IdentityError::at(&path))?;
    Ok(Signer::new(secret.expose()))
}

/// Takes it away: whoever starts there next has another one.
pub fn forget(dir: &Path) -> Result<(), IdentityError> {
    let path = dir.join(FILE);
    private_file::remove(&path).map(drop).map_err(IdentityError::at(&path))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_folder_keeps_its_key_until_it_is_another_peers() {
        let dir = tempfile::tempdir().unwrap();
        let key = |seed| load_or_make(dir.path(), &PeerSecret::new([seed; 32])).unwrap().key();
        let first = key(1);
        assert_eq!(
            (key(2), load(dir.path()).map(|signer| signer.key())),
            (first.clone(), Some(first.clone()))
        );
        fs::write(dir.path().join(FILE), "damaged").unwrap();
        assert!(load(dir.path()).is_none() && key(3) != first);
        forget(dir.path()).unwrap();
        forget(dir.path()).unwrap();
        assert_eq!(key(1), first);
    }
}
