//! Published files this peer can give: those of its store and those of the volunteer's own folder.

use std::sync::Arc;

use bytes::Bytes;
use loop_proto::content::ContentHash;

use super::{
    archive::Archive,
    begun_files::BegunFiles,
    content_store::{self, ContentStore},
    decode::{ContentPart, ContentPiece},
    static_files::StaticFiles,
};

/// The places of files. Cheap to clone.
#[derive(Clone)]
pub struct Content {
    /// What hubs have had kept here.
    pub store: Arc<ContentStore>,
    /// The copy of the hubs' archive.
    pub archive: Arc<Archive>,
    /// The volunteer's own folder.
    pub folder: Option<StaticFiles>,
}

impl Content {
    /// Of these places.
    pub fn new(store: ContentStore, archive: Archive, folder: Option<StaticFiles>) -> Self {
        Self { store: Arc::new(store), archive: Arc::new(archive), folder }
    }

    /// What the store and the archive take on disk.
    pub fn bytes(&self) -> u64 {
        self.store.disk_bytes() + self.archive.bytes()
    }

    /// A piece of a file, if the whole file is here with the right hash. `begun`: those of which whoever asks has had a piece. Waits for
    /// the disk.
    pub fn part(&self, wanted: &ContentPart, begun: &BegunFiles) -> Option<Bytes> {
        let hash = wanted.hash;
        // Whoever begins gets what is on the disk now.
        let known = if wanted.offset > 0 { begun.get(hash) } else { None };
        let file = match known {
            Some(file) => file,
            None => self.store.read(hash).or_else(|| self.own(hash, &wanted.path))?.into(),
        };
        if file.len() as u64 != wanted.size {
            return None;
        }
        let offset = usize::try_from(wanted.offset).ok()?;
        let end = offset.saturating_add(wanted.length).min(file.len());
        let part = file.slice(offset.min(end)..end);
        if end < file.len() {
            begun.keep(hash, file);
        } else {
            begun.end(hash);
        }
        Some(part)
    }

    /// Takes a piece; whether the whole file is kept now. `None`: it is not taken. Waits for the disk.
    pub fn keep(&self, piece: &ContentPiece) -> Option<bool> {
        let hash = piece.hash;
        if piece.offset == 0
            && piece.data.is_empty()
            && let Some(own) = self.own(hash, &piece.path)
            && self.store.put(hash, own).is_ok()
        {
            return Some(true);
        }
        match self.store.keep(piece) {
            Ok(whole) => Some(whole),
            Err(why) => {
                tracing::info!(%hash, %why, "a published file is not kept");
                None
            }
        }
    }

    /// The file of the volunteer's folder that lies where this one is published, if it is the same.
    fn own(&self, hash: ContentHash, path: &str) -> Option<Vec<u8>> {
        self.folder.as_ref()?.read(path).filter(|bytes| content_store::is(bytes, hash))
    }
}
