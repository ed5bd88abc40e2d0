//! Encrypts the private images that volunteers store, and decrypts them for their readers.
//!
//! A private image stays on trusted peers if the cluster has some. Otherwise its files are encrypted before any peer gets them, and they
//! remain so if the image becomes public. Copies, checks and the archive treat the ciphertext like any other file.

use bytes::Bytes;
use loop_hub_gateway::CallError;
use loop_proto::{
    content::ContentHash,
    ids::PeerId,
    uploads::{UNNAMED_PATH, UNNAMED_PUBLIC_PATH},
    v1,
};
use loop_raft_store::machine::ContentFile;

use super::{
    give::Upload,
    parts::{Content, hash_of},
};

/// A file in the form in which peers get it.
pub struct StoredForm {
    /// These are the bytes for peers.
    pub upload: Upload,
    /// If they are ciphertext, this is the hash of the JPEG.
    pub plain_hash: Option<ContentHash>,
}

impl StoredForm {
    /// Describes the file for the log, once these peers have it.
    pub fn held_by(&self, holders: &[PeerId]) -> v1::UploadFile {
        v1::UploadFile {
            sha256: self.upload.hash.to_bytes(),
            size: self.upload.body.len() as u64,
            holders: holders.iter().map(|peer| peer.get()).collect(),
            plain_sha256: self.plain_hash.map(|hash| hash.to_bytes()).unwrap_or_default(),
        }
    }
}

impl Content {
    /// Encrypts a new file if it belongs to an image that may be private, and that no trusted peer can take.
    pub fn stored_form(&self, upload: Upload) -> StoredForm {
        if upload.path == UNNAMED_PATH && self.log.read(|state| state.needs_image_encryption(None)) {
            self.encrypt(upload)
        } else {
            StoredForm { upload, plain_hash: None }
        }
    }

    fn encrypt(&self, upload: Upload) -> StoredForm {
        let key = self.log.read(|state| state.message_key().cloned());
        // A cluster gets its key at a lower level. Without one, `try_hand_out` would still keep the file from volunteers.
        let Some(key) = key else { return StoredForm { upload, plain_hash: None } };
        let body = Bytes::from(key.encrypt_file(&upload.body));
        StoredForm {
            plain_hash: Some(upload.hash),
            upload: Upload { path: upload.path, hash: hash_of(&body), body },
        }
    }

    /// Gives peers the ciphertext of a file that they have in plain, and returns its description.
    pub(crate) async fn hand_out_encrypted(&self, path: &str, file: &ContentFile) -> Option<v1::UploadFile> {
        let body = self.fetch(path, file).await.ok()?;
        let mut encrypted = self.encrypt(Upload { path: UNNAMED_PATH.to_owned(), hash: file.hash, body });
        encrypted.plain_hash?;
        // Any peer may have the ciphertext.
        UNNAMED_PUBLIC_PATH.clone_into(&mut encrypted.upload.path);
        let holders = self.hand_out(&encrypted.upload).await;
        (!holders.is_empty()).then(|| encrypted.held_by(&holders))
    }

    /// Returns the bytes of a file as its readers get them.
    pub async fn fetch_plain(&self, path: &str, file: &ContentFile) -> Result<Bytes, CallError> {
        let stored = self.fetch(path, file).await?;
        if !file.is_encrypted() {
            return Ok(stored);
        }
        let key = self.log.read(|state| state.message_key().cloned());
        let plain = key.and_then(|key| key.decrypt_file(&stored));
        plain.filter(|plain| hash_of(plain) == file.served_hash()).map(Bytes::from).ok_or_else(|| {
            tracing::warn!("an image cannot be decrypted, because this server lacks its key");
            CallError::NoPeer
        })
    }
}
