//! Where pieces come from. Nothing that a store gives is used before its hash was checked.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use futures::{FutureExt, StreamExt, TryStreamExt, future::BoxFuture, stream};
use loop_proto::{
    archive::{FOLDER, HEAD_FILE, PIECES_FOLDER},
    content::ContentHash,
};

use crate::{
    cipher::{Piece, hash_of},
    error::Error,
};

/// Pieces on their way at once, which hides the round trips.
pub(crate) const AT_ONCE: usize = 4;

/// A copy of the archive, wherever it is.
pub trait Store: Sync {
    /// The bytes that it has for a piece, or for the head if none is named. They are empty if it has none.
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>>;

    /// A piece that has the right hash.
    fn piece(&self, hash: ContentHash) -> BoxFuture<'_, Result<Piece, Error>> {
        self.fetch(Some(hash)).map(move |bytes| checked(hash, bytes?)).boxed()
    }
}

fn checked(hash: ContentHash, bytes: Bytes) -> Result<Piece, Error> {
    if bytes.is_empty() {
        return Err(Error::MissingPiece(hash));
    }
    if hash_of(&bytes) == hash { Ok(Piece { hash, bytes }) } else { Err(Error::WrongPiece(hash)) }
}

/// A copy on this machine's disk.
#[derive(Clone, Debug)]
pub struct Folder(PathBuf);

impl Folder {
    /// The copy in a peer's data folder, or in that folder's `archive` if it is named itself.
    pub fn of_peer(data_dir: &Path) -> Self {
        Self(if data_dir.join(HEAD_FILE).exists() { data_dir.to_owned() } else { data_dir.join(FOLDER) })
    }

    /// A folder to download into, with what an interrupted download has left there.
    pub fn create(dir: &Path) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(dir.join(PIECES_FOLDER))?;
        Ok(Self(dir.to_owned()))
    }

    /// Gets those of the `pieces` that are not here yet, and tells `progress` how many are done.
    pub async fn download(
        &self,
        store: &dyn Store,
        pieces: impl IntoIterator<Item = ContentHash>,
        mut progress: impl FnMut(usize),
    ) -> Result<(), Error> {
        let get = |hash| async move {
            if self.read(hash).is_err() {
                self.write(&store.piece(hash).await?)?;
            }
            Ok::<_, Error>(())
        };
        let (mut gotten, mut done) = (stream::iter(pieces).map(get).buffer_unordered(AT_ONCE), 0);
        while gotten.try_next().await?.is_some() {
            done += 1;
            progress(done);
        }
        Ok(())
    }

    pub(crate) fn read(&self, hash: ContentHash) -> Result<Piece, Error> {
        checked(hash, self.bytes(Some(hash))?)
    }

    pub(crate) fn write(&self, piece: &Piece) -> io::Result<()> {
        fs::write(self.path(Some(piece.hash)), &piece.bytes)
    }

    fn bytes(&self, piece: Option<ContentHash>) -> Result<Bytes, Error> {
        match fs::read(self.path(piece)) {
            Ok(bytes) => Ok(bytes.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Bytes::new()),
            Err(error) => {
                Err(Error::Unreachable(format!("cannot read {}: {error}", self.path(piece).display())))
            }
        }
    }

    fn path(&self, piece: Option<ContentHash>) -> PathBuf {
        piece.map_or_else(|| self.0.join(HEAD_FILE), |hash| self.0.join(PIECES_FOLDER).join(hash.to_string()))
    }
}

impl Store for Folder {
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
        std::future::ready(self.bytes(piece)).boxed()
    }
}
