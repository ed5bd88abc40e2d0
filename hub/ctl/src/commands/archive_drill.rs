//! Rebuilds a server from one peer's copy of the archive, as a recovery would, and compares it with the running one.
//!
//! The hubs only pass the encrypted pieces on, so the drill proves the operator's key, which never leaves this program.

use std::{fs::Permissions, os::unix::fs::PermissionsExt, path::Path};

use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use loop_admin::{Admin, AdminError};
use loop_archive::{Cipher, Error, Folder, Generation, Rebuilt, Store, mark_of, verify};
use loop_proto::{
    content::ContentHash,
    v1::{self, archive_request::Action},
};

use crate::view::DrilledCopy;

/// One attempt.
pub(super) struct Drill<'a> {
    pub admin: &'a Admin,
    pub peer: u32,
    pub cipher: &'a Cipher,
    /// The running server's state, at an entry that the copy should have.
    pub mark: v1::StateMark,
}

impl Store for Drill<'_> {
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
        let read = v1::ArchiveRead {
            peer_id: self.peer,
            piece: piece.map(ContentHash::to_bytes).unwrap_or_default(),
        };
        let asked = self.admin.archive(Action::Read(read));
        asked.map(|reply| Ok(reply.map_err(|error| Error::Unreachable(error.to_string()))?.data)).boxed()
    }
}

impl Drill<'_> {
    /// `None`: a new generation has come in between.
    pub async fn run(&self, parent: &Path) -> Result<Option<DrilledCopy>, AdminError> {
        let unusable = |why: String| {
            AdminError::Usage(format!("cannot use a scratch folder in {}: {why}", parent.display()))
        };
        let scratch = tempfile::Builder::new()
            .prefix("loop-drill-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent);
        let scratch = scratch.map_err(|error| unusable(error.to_string()))?;

        let base = async || self.head().await.ok().and_then(|head| head.base);
        let before = base().await;
        match self.rebuild(scratch.path()).await {
            Ok(drilled) => Ok(drilled),
            Err(error @ (Error::Disk(_) | Error::Database(_))) => Err(unusable(error.to_string())),
            Err(Error::Unreachable(why)) => Err(AdminError::Unfinished(why)),
            Err(_) if base().await != before => Ok(None),
            Err(error) => Ok(Some(DrilledCopy {
                peer: self.peer,
                fault: Some(error.to_string()),
                ..Default::default()
            })),
        }
    }

    async fn head(&self) -> Result<v1::ArchiveHead, Error> {
        self.cipher.open_head(&self.fetch(None).await?)
    }

    async fn rebuild(&self, scratch: &Path) -> Result<Option<DrilledCopy>, Error> {
        let generation = Generation::load(self.cipher, self.head().await?, self).await?;
        if generation.base.index > self.mark.index {
            return Ok(None);
        }
        let (pieces, anchor) = (Folder::create(scratch)?, scratch.join("anchor"));
        pieces.download(self, generation.pieces.iter().copied(), |_| {}).await?;

        let mut mark = None;
        let Rebuilt { state, database, salvaged, .. } =
            generation.rebuild(self.cipher, &pieces, &anchor, u64::MAX, &mut |state, index| {
                if index == self.mark.index {
                    mark = Some(mark_of(state, index));
                }
            })?;
        database.finish(state.newest())?;
        let verified = verify(&state, &salvaged, &anchor)?;

        let lacking = (verified.damaged.len(), verified.missing_files.len());
        let fault = match mark {
            None => Some("it is older than the peer has said".to_owned()),
            Some(mark) if mark != self.mark => Some("its state differs from the server's".to_owned()),
            Some(_) if lacking != (0, 0) => {
                Some(format!("{} forums are incomplete, and {} files are missing", lacking.0, lacking.1))
            }
            Some(_) => None,
        };
        Ok(Some(DrilledCopy {
            peer: self.peer,
            at_ms: state.now().0,
            accounts: state.counts().accounts,
            forums: salvaged.forums.len(),
            messages: verified.messages,
            files: salvaged.files.len(),
            fault,
        }))
    }
}
