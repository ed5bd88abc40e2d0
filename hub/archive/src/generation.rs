//! The table of contents of a generation: all that a head leads to, without the data itself.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use loop_proto::{content::ContentHash, v1};
use prost::Message;

use crate::{
    blob::pieces_of,
    cipher::Cipher,
    error::Error,
    store::{AT_ONCE, Store},
};

/// One generation, as far as a head reaches.
#[derive(Default)]
pub struct Generation {
    /// Its head.
    pub head: v1::ArchiveHead,
    /// Its beginning.
    pub base: v1::ArchiveBase,
    /// The hubs' settings and secrets.
    pub settings: v1::ArchiveSettings,
    /// The newest rows of each forum, and under 0 the users.
    pub rows: BTreeMap<u32, v1::ArchivedRows>,
    /// The images and published files.
    pub files: BTreeMap<ContentHash, v1::ArchivedFile>,
    /// All pieces that it consists of.
    pub pieces: BTreeSet<ContentHash>,
    /// The oldest first.
    pub(crate) segments: Vec<v1::ArchiveSegment>,
    pub(crate) lenders: Vec<Lender>,
}

/// An older copy from which forums are borrowed.
pub(crate) struct Lender {
    pub generation: Generation,
    /// Each forum with the last record that it needs from the lender's log. The borrower's log has the later ones.
    pub forums: BTreeMap<u32, u64>,
}

/// Whether a recovery has kept all writes of the copy with this head.
pub fn has_kept(recovery: &v1::Recovery, head: &v1::ArchiveHead) -> bool {
    let end = head.position.unwrap_or_default();
    // The repair of a damaged log notes no index.
    let has_index = recovery.from_index == 0 || end.written_index <= recovery.from_index;
    recovery.from_epoch == head.epoch && has_index && end.written_at_ms <= recovery.at_ms
}

impl Generation {
    /// Follows a head.
    pub async fn load(cipher: &Cipher, head: v1::ArchiveHead, store: &dyn Store) -> Result<Self, Error> {
        let mut found = Self { head: head.clone(), ..Self::default() };
        found.base = found.read(cipher, head.base, store).await?;
        found.settings = found.read(cipher, found.base.settings.clone(), store).await?;

        let mut page = head.segments.unwrap_or_default();
        while !page.segments.is_empty() || page.earlier.is_some() {
            found.segments.extend(page.segments.into_iter().rev());
            page = found.read(cipher, page.earlier, store).await?;
        }
        found.segments.reverse();

        let mut lists = vec![found.base.items.clone()];
        lists.extend(found.segments.iter().map(|segment| segment.items.clone()));
        for list in lists {
            let items = found.read(cipher, list, store).await?;
            found.add(items);
        }

        found.pieces.extend(pieces_of(found.base.snapshot.as_ref()));
        found.pieces.extend(found.segments.iter().flat_map(|segment| pieces_of(segment.entries.as_ref())));
        Ok(found)
    }

    /// Whether all rows of a forum follow from it; 0 stands for the users.
    pub fn covers(&self, forum: u32) -> bool {
        self.rows.contains_key(&forum) || u64::from(forum) >= self.base.next_forum
    }

    fn add(&mut self, items: v1::ArchiveItems) {
        for rows in items.rows {
            self.pieces.extend(pieces_of(rows.facts.as_ref()));
            self.rows.insert(rows.forum_id, rows);
        }
        for file in items.files {
            self.pieces.extend(pieces_of(file.content.as_ref()));
            self.files.extend(ContentHash::from_bytes(&file.sha256).map(|hash| (hash, file)));
        }
    }

    async fn read<M: Message + Default>(
        &mut self,
        cipher: &Cipher,
        blob: Option<v1::Blob>,
        store: &dyn Store,
    ) -> Result<M, Error> {
        let mut pieces =
            stream::iter(pieces_of(blob.as_ref())).map(|hash| store.piece(hash)).buffered(AT_ONCE);
        let mut bytes = Vec::new();
        while let Some(piece) = pieces.try_next().await? {
            self.pieces.insert(piece.hash);
            bytes.extend(cipher.open_piece(&piece)?);
        }
        M::decode(Bytes::from(bytes)).map_err(Error::content)
    }
}
