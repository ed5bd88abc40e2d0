//! Calls to one peer's copy of the archive, through whichever hub that peer is connected to.

use std::{collections::BTreeSet, io, time::Duration};

use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use loop_archive::{Cipher, Error, Generation, Store};
use loop_hub_fleet::mesh::{ARCHIVE_WITHIN, Mesh};
use loop_proto::{
    archive::{PAGE_HASHES, hash_list, hashes},
    content::ContentHash,
    ids::PeerId,
    v1::{self, archive_call::Kind, rows_request},
};
use tokio::time::{sleep, timeout};

use super::context::ArchiveContext;

/// A peer that moves to another hub is unreachable for a moment. It is looked for again after these pauses.
const PAUSES: [Duration; 3] = [Duration::ZERO, Duration::from_millis(300), Duration::from_secs(1)];
/// Bounds what a lying peer can make the hub remember. So many pieces are about 100 GB.
const PIECES_MAX: usize = 1 << 21;

/// Why a copy cannot be written now.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    #[error("it has no room")]
    NoRoom,
    #[error("its line is too slow for what is written")]
    TooSlow,
    /// The hubs cannot get at something that belongs in the archive.
    #[error("{0}")]
    Source(String),
    /// The same of a forum that the peer's present generation has intact.
    #[error("{0}")]
    ForumAtRisk(String),
    #[error("it is damaged on that peer's disk")]
    Damaged,
    #[error(transparent)]
    Copy(#[from] Error),
    #[error(transparent)]
    Work(#[from] io::Error),
}

/// The way to one copy. Clones have the same fencing token.
#[derive(Clone)]
pub struct Link {
    mesh: Mesh,
    pub peer: PeerId,
    writer: u64,
}

impl Link {
    pub fn new(cx: &ArchiveContext, peer: PeerId) -> Self {
        Self { mesh: cx.mesh.clone(), peer, writer: u128::from_be_bytes(cx.io.random_id()) as u64 }
    }

    /// What the volunteer gives.
    pub fn limits(&self) -> v1::PeerLimits {
        self.mesh.presence.find(self.peer).map(|at| at.limits()).unwrap_or_default()
    }

    pub async fn call(&self, kind: Kind) -> Result<v1::ArchiveAnswer, Error> {
        let call = rows_request::Kind::Archive(v1::ArchiveCall { writer: self.writer, kind: Some(kind) });
        let request = v1::RowsRequest { kind: Some(call), ..Default::default() };
        let failure = |how: &str| Error::Unreachable(format!("{} {how}", self.peer));
        for pause in PAUSES {
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let Some(at) = self.mesh.presence.find(self.peer) else { continue };
            let asked = timeout(ARCHIVE_WITHIN, self.mesh.ask_rows(self.peer, &at, request.clone()));
            if let Some(reply) = asked.await.map_err(|_| failure("does not answer"))? {
                return reply
                    .archive
                    .map(|answer| *answer)
                    .ok_or_else(|| failure("has refused: its log says why"));
            }
        }
        Err(failure("is not connected"))
    }

    /// The pieces that the peer says it has. With `verify` it reads them first.
    pub async fn list(&self, verify: bool) -> Result<BTreeSet<ContentHash>, Error> {
        let mut listed = BTreeSet::<ContentHash>::new();
        while listed.len() <= PIECES_MAX {
            let (after, before) =
                (listed.last().map(|last| last.to_bytes()).unwrap_or_default(), listed.len());
            listed.extend(hashes(&self.call(Kind::List(v1::ArchiveListing { after, verify })).await?.data));
            if listed.len() == before {
                return Ok(listed);
            }
        }
        Err(Error::Unreachable(format!("{} lists more than {PIECES_MAX} pieces", self.peer)))
    }

    /// Deletes all but the `kept` and the `spared` pieces. Fails before that if a kept one is missing.
    pub async fn retain(
        &self,
        kept: &BTreeSet<ContentHash>,
        spared: &BTreeSet<ContentHash>,
    ) -> Result<(), Error> {
        let listed = self.list(false).await?;
        if let Some(missing) = kept.difference(&listed).next() {
            return Err(Error::MissingPiece(*missing));
        }
        let garbage: Vec<ContentHash> =
            listed.difference(kept).filter(|hash| !spared.contains(hash)).copied().collect();
        for page in garbage.chunks(PAGE_HASHES) {
            self.call(Kind::Delete(hash_list(page))).await?;
        }
        Ok(())
    }

    /// The generation that the peer has; `None`: none that can be read.
    pub async fn generation(&self, cipher: &Cipher) -> Result<Option<Generation>, Error> {
        let Ok(head) = cipher.open_head(&self.fetch(None).await?) else { return Ok(None) };
        self.generation_of(cipher, head).await
    }

    /// The generation that a head leads to; `None`: its table of contents is incomplete.
    pub async fn generation_of(
        &self,
        cipher: &Cipher,
        head: v1::ArchiveHead,
    ) -> Result<Option<Generation>, Error> {
        match Generation::load(cipher, head, self).await {
            Err(Error::MissingPiece(_) | Error::Content(_)) => Ok(None),
            loaded => loaded.map(Some),
        }
    }

    /// Has the peer read all its pieces, and returns whether its generation is whole. The peer deletes the damaged ones.
    pub async fn is_intact(&self, cipher: &Cipher) -> Result<bool, Error> {
        let Some(generation) = self.generation(cipher).await? else { return Ok(false) };
        Ok(generation.pieces.is_subset(&self.list(true).await?))
    }

    /// Deletes the copy.
    pub async fn clear(&self) -> Result<(), Error> {
        self.call(Kind::Open(true)).await?;
        self.call(Kind::Clear(true)).await.map(drop)
    }
}

impl Store for Link {
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
        let kind = piece.map_or(Kind::Head(true), |hash| Kind::Piece(hash.to_bytes()));
        self.call(kind).map(|answer| Ok(answer?.data)).boxed()
    }
}
