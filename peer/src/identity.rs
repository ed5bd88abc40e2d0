//! Who this peer is: a secret it made itself and the id the hubs gave for it. Owns the file that keeps both.
//!
//! The first secret is on disk before the hubs hear of it, so a crash in between cannot leave an identity nobody holds. How another one
//! takes its place says `session/renewal.rs`.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER_PERMISSIVE;
use loop_net::{io::Io, private_file, settings};
use loop_proto::ids::PeerId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

const FILE: &str = "identity.json";

/// 32 random bytes with which a peer proves who it is, or signs what it says. Never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct PeerSecret([u8; 32]);

impl PeerSecret {
    /// One that nobody has had before.
    pub fn random(outside: &Io) -> Self {
        let mut bytes = [0; 32];
        outside.fill_random(&mut bytes);
        Self(bytes)
    }

    /// The one of these bytes.
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The bytes: for the hub, or for who signs with them.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }

    /// What hubs keep of it.
    pub fn sha256(&self) -> [u8; 32] {
        Sha256::digest(self.0).into()
    }

    /// For a file.
    pub(crate) fn to_hex(&self) -> String {
        HEXLOWER_PERMISSIVE.encode(&self.0)
    }

    /// Out of a file.
    pub(crate) fn from_hex(hex: &str) -> Option<Self> {
        HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok()?.try_into().ok().map(Self)
    }
}

impl fmt::Debug for PeerSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A peer's identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Its own secret.
    pub secret: PeerSecret,
    /// The id the hubs gave it; `None` until it has joined.
    pub peer_id: Option<PeerId>,
    /// When it joined, Unix time in milliseconds; 0 until then.
    pub joined_at_ms: u64,
}

/// Why an identity could not be read or kept.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file system refused.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// What it said.
        source: io::Error,
    },
    /// The file is not an identity.
    #[error(
        "{path} is not a peer's identity ({reason}). If you have edited it, undo that. \
         If it is lost, move the whole data folder away and start again: \
         the peer will join as a new one and be given copies of forums again"
    )]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
}

impl IdentityError {
    /// For what fails at this path.
    pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { path: path.to_path_buf(), source }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Stored {
    secret: String,
    peer_id: Option<u32>,
    #[serde(default)]
    joined_at_ms: u64,
}

impl Identity {
    /// The identity kept in `dir`; `None` before the first start.
    pub fn load(dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = dir.join(FILE);
        let Some(text) = private_file::read(&path).map_err(IdentityError::at(&path))? else {
            return Ok(None);
        };
        let corrupt = |reason: &str| IdentityError::Corrupt { path: path.clone(), reason: reason.to_owned() };
        let text = settings::decode(text.as_bytes()).map_err(|error| corrupt(&error.to_string()))?;
        // serde's own message could quote the secret.
        let stored: Stored = serde_json::from_str(&text)
            .map_err(|error| corrupt(&format!("line {} is malformed", error.line())))?;
        let secret =
            PeerSecret::from_hex(&stored.secret).ok_or_else(|| corrupt("its secret is not 64 hex digits"))?;
        let peer_id = match stored.peer_id {
            Some(raw) => Some(PeerId::new(raw).ok_or_else(|| corrupt("its peer id is 0"))?),
            None => None,
        };
        Ok(Some(Self { secret, peer_id, joined_at_ms: stored.joined_at_ms }))
    }

    /// Keeps it in `dir`, readable by its owner only; on disk when this returns.
    pub fn store(&self, dir: &Path) -> Result<(), IdentityError> {
        let path = dir.join(FILE);
        let stored = Stored {
            secret: self.secret.to_hex(),
            peer_id: self.peer_id.map(PeerId::get),
            joined_at_ms: self.joined_at_ms,
        };
        let text = serde_json::to_string_pretty(&stored).expect("strings and numbers always serialise");
        private_file::replace(&path, text.as_bytes()).map_err(IdentityError::at(&path))
    }

    /// Takes the identity in `dir` away: whoever starts there next is somebody else. Whether there was one.
    pub fn forget(dir: &Path) -> Result<bool, IdentityError> {
        let path = dir.join(FILE);
        private_file::remove(&path).map_err(IdentityError::at(&path))
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use super::*;

    #[test]
    fn an_identity_survives_a_restart_and_only_its_owner_can_read_it() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Identity::load(dir.path()).unwrap(), None);
        let mut identity = Identity { secret: PeerSecret::new([7; 32]), peer_id: None, joined_at_ms: 0 };
        identity.store(dir.path()).unwrap();
        identity.peer_id = PeerId::new(9);
        identity.joined_at_ms = 5;
        identity.store(dir.path()).unwrap();
        assert_eq!(Identity::load(dir.path()).unwrap(), Some(identity));
        let mode = fs::metadata(dir.path().join(FILE)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn a_damaged_file_is_named_and_its_secret_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE);
        for text in [r#"{"secret":"5ec3e7","peer_id":1}"#, r#"{"secret":5ec3e7"#, ""] {
            fs::write(&path, text).unwrap();
            let error = Identity::load(dir.path()).unwrap_err().to_string();
            assert!(error.contains("identity.json") && !error.contains("5ec3e7"), "{error}");
        }
    }

    #[test]
    fn a_secret_does_not_print() {
        let secret = PeerSecret::new([1; 32]);
        assert!(!format!("{secret:?}").contains(&secret.to_hex()[..4]));
    }

    #[test]
    fn a_file_others_could_read_is_tightened() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity { secret: PeerSecret::new([7; 32]), peer_id: None, joined_at_ms: 0 };
        identity.store(dir.path()).unwrap();
        let path = dir.path().join(FILE);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        Identity::load(dir.path()).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
