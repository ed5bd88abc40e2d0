//! The manifest of published files: which bytes hubs serve under which path. Never knows the bytes themselves.

use std::{collections::BTreeMap, sync::Arc};

use loop_proto::{
    content::{self, ContentHash, FILE_BYTES_MAX, HOLDERS_MAX},
    ids::PeerId,
    uploads::ENCRYPTION_BYTES,
    v1,
};

/// One published file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentFile {
    /// What its bytes must hash to.
    pub hash: ContentHash,
    /// How many bytes it has.
    pub size: u64,
    /// What browsers are told it is.
    pub kind: v1::ContentType,
    /// Who had it on disk when it was published. A peer may have lost it since.
    pub holders: Vec<PeerId>,
    /// An encrypted image has the hash of its JPEG here. Its `hash` and `size` are those of the ciphertext.
    pub plain_hash: Option<Box<ContentHash>>,
}

/// Counts on another peer for a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldContent {
    /// Where it is served.
    pub path: String,
    /// What its bytes hash to.
    pub hash: ContentHash,
    /// Who has it on disk now.
    pub peer: PeerId,
    /// Who is not counted on for it any more.
    pub instead_of: Option<PeerId>,
    /// This ciphertext replaces the file of an image.
    pub encrypted: Option<ContentFile>,
}

/// The manifest. A clone shares all of it until one of both changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    files: Arc<BTreeMap<String, ContentFile>>,
}

impl Manifest {
    /// How many files there are.
    pub fn len(&self) -> usize {
        self.files.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// The file of that path.
    pub fn get(&self, path: &str) -> Option<&ContentFile> {
        self.files.get(path)
    }

    /// All files by path, those whose path comes after `after`.
    pub fn after<'a>(&'a self, after: &str) -> impl Iterator<Item = (&'a String, &'a ContentFile)> + use<'a> {
        let from = std::ops::Bound::Excluded(after.to_owned());
        self.files.range((from, std::ops::Bound::Unbounded))
    }

    /// The files alone.
    pub(super) fn files(&self) -> impl Iterator<Item = &ContentFile> {
        self.files.values()
    }

    /// The files `peer` is counted on for.
    pub fn held_by(&self, peer: PeerId) -> impl Iterator<Item = &ContentFile> + '_ {
        self.files().filter(move |file| file.holders.contains(&peer))
    }

    pub(super) fn put(&mut self, path: String, file: ContentFile) {
        Arc::make_mut(&mut self.files).insert(path, file);
    }

    pub(super) fn remove(&mut self, path: &str) {
        Arc::make_mut(&mut self.files).remove(path);
    }

    /// Checks what must hold of it alone.
    pub(super) fn check(&self) -> Result<(), &'static str> {
        let is_fine = |(path, file): (&String, &ContentFile)| content::is_path(path) && file.is_fine();
        if !self.files.iter().all(is_fine) {
            return Err("a published file has no path, is too long, or is on too many peers");
        }
        Ok(())
    }
}

impl HoldContent {
    /// Reads the command; the error names the field.
    pub(super) fn of_wire(wire: v1::HoldContent) -> Result<Self, &'static str> {
        Ok(Self {
            hash: ContentHash::from_bytes(&wire.sha256).ok_or("sha256")?,
            peer: PeerId::new(wire.peer_id).ok_or("peer_id")?,
            instead_of: PeerId::new(wire.instead_of),
            encrypted: wire.encrypted.as_ref().map(ContentFile::of_image).transpose()?,
            path: if content::is_path(&wire.path) { wire.path } else { return Err("path") },
        })
    }
}

impl ContentFile {
    /// Reads an entry as messages carry it; the error names the field.
    pub(super) fn of_wire(entry: &v1::ContentEntry) -> Result<Self, &'static str> {
        let hash = ContentHash::from_bytes(&entry.sha256).ok_or("sha256")?;
        let kind = v1::ContentType::try_from(entry.r#type).map_err(|_| "type")?;
        let holders: Option<Vec<PeerId>> = entry.holders.iter().map(|raw| PeerId::new(*raw)).collect();
        let file =
            Self { hash, size: entry.size, kind, holders: holders.ok_or("holders")?, plain_hash: None };
        if !content::is_path(&entry.path) {
            return Err("path");
        }
        if file.is_fine() { Ok(file) } else { Err("size or holders") }
    }

    /// The same as a message.
    pub fn to_wire(&self, path: &str) -> v1::ContentEntry {
        v1::ContentEntry {
            path: path.to_owned(),
            sha256: self.hash.to_bytes(),
            size: self.size,
            r#type: self.kind.into(),
            holders: self.holders.iter().map(|peer| peer.get()).collect(),
        }
    }

    /// Reads the file of an image. The error names the field.
    pub(super) fn of_image(wire: &v1::UploadFile) -> Result<Self, &'static str> {
        let holders: Option<Vec<PeerId>> = wire.holders.iter().map(|raw| PeerId::new(*raw)).collect();
        let plain_hash = match &wire.plain_sha256[..] {
            [] => None,
            bytes => Some(Box::new(ContentHash::from_bytes(bytes).ok_or("plain_sha256")?)),
        };
        Ok(Self {
            hash: ContentHash::from_bytes(&wire.sha256).ok_or("sha256")?,
            size: wire.size,
            kind: v1::ContentType::Jpeg,
            holders: holders.ok_or("holders")?,
            plain_hash,
        })
    }

    /// Returns the file of an image as a message.
    pub fn to_image(&self) -> v1::UploadFile {
        v1::UploadFile {
            sha256: self.hash.to_bytes(),
            size: self.size,
            holders: self.holders.iter().map(|peer| peer.get()).collect(),
            plain_sha256: self.plain_hash.as_ref().map(|hash| hash.to_bytes()).unwrap_or_default(),
        }
    }

    /// Returns whether peers have the file as ciphertext.
    pub const fn is_encrypted(&self) -> bool {
        self.plain_hash.is_some()
    }

    /// Returns the hash of the bytes that a browser gets.
    pub fn served_hash(&self) -> ContentHash {
        self.plain_hash.as_deref().copied().unwrap_or(self.hash)
    }

    /// Returns how many bytes a browser gets.
    pub const fn served_size(&self) -> u64 {
        if self.is_encrypted() { self.size.saturating_sub(ENCRYPTION_BYTES) } else { self.size }
    }

    pub(super) fn is_fine(&self) -> bool {
        let once = |(at, peer): (usize, &PeerId)| !self.holders[..at].contains(peer);
        self.size <= FILE_BYTES_MAX
            && (1..=HOLDERS_MAX).contains(&self.holders.len())
            && self.holders.iter().enumerate().all(once)
    }
}
