//! Why a copy of the archive cannot be used.

use std::io;

use loop_peer_store::BackendError;
use loop_proto::content::ContentHash;

/// One reason.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no head.
    #[error("it has no archive")]
    Empty,
    /// The head names another key.
    #[error("its archive was made with another recovery key")]
    WrongKey,
    /// The head names a later format.
    #[error("its archive has format {0}, which needs a newer version of this program")]
    Format(u8),
    /// The head does not decrypt.
    #[error("the head of its archive is damaged or cut short")]
    DamagedHead,
    /// The holder says that it lacks a piece.
    #[error("piece {0} of the archive is missing")]
    MissingPiece(ContentHash),
    /// The holder has given other bytes for a piece.
    #[error("piece {0} of the archive is damaged or cut short")]
    WrongPiece(ContentHash),
    /// The holder cannot be asked.
    #[error("{0}")]
    Unreachable(String),
    /// What was decrypted makes no sense to this version.
    #[error("the archive cannot be read: {0}")]
    Content(String),
    /// This machine's disk has failed.
    #[error(transparent)]
    Disk(#[from] io::Error),
    /// The new database cannot be written.
    #[error(transparent)]
    Database(#[from] BackendError),
}

impl Error {
    pub(crate) fn content(why: impl ToString) -> Self {
        Self::Content(why.to_string())
    }
}
