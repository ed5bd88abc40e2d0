//! Copies of forums, as operators get them. Never looks into one.

use std::time::Duration;

use bytes::Bytes;
use loop_proto::{
    import_file::{CORRECT_HEADER, DECRYPTS_HEADER, VERIFIED_HEADER, WITH_FORMER_KEYS},
    v1,
};
use tokio::time::timeout;
use tonic::{Code, Request, Streaming, metadata::MetadataValue};

use super::{
    admin::{Admin, Client},
    error::AdminError,
};

/// How long it may take until a peer gives its copy, which it has to write down first. A hub waits a little less, at most.
const BEGINS_WITHIN: Duration = Duration::from_secs(630);
/// How long a copy may stand still: a peer may give little of its line.
const IDLE_MAX: Duration = Duration::from_secs(90);

/// A forum's copy on its way.
pub struct ForumCopy {
    /// What it is, and what its bytes come to.
    pub header: v1::CheckpointHeader,
    chunks: Streaming<v1::CheckpointChunk>,
    is_verified: bool,
}

/// What a hub does to a peer's copy before it passes that on.
#[derive(Clone, Copy, Debug)]
pub enum CopyForm {
    /// The hub passes the peer's bytes on as they come, and needs no room for them. The caller decrypts them.
    Stored,
    /// The hub decrypts and corrects the copy if it may have ciphertext.
    Plain,
    /// The hub decrypts and corrects the copy in any case.
    Corrected,
}

impl CopyForm {
    const fn header(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Stored => Some((DECRYPTS_HEADER, WITH_FORMER_KEYS)),
            Self::Plain => None,
            Self::Corrected => Some((CORRECT_HEADER, "true")),
        }
    }
}

impl Admin {
    /// Asks for a forum's copy, with everything in it that was acknowledged before. `without_majority`: as far as the asked hub knows,
    /// because most others are lost.
    pub async fn copy_forum(&self, forum_id: u32, without_majority: bool) -> Result<ForumCopy, AdminError> {
        self.open_copy(forum_id, without_majority, CopyForm::Plain).await
    }

    /// The same, in the given form.
    pub async fn open_copy(
        &self,
        forum_id: u32,
        without_majority: bool,
        form: CopyForm,
    ) -> Result<ForumCopy, AdminError> {
        let patient = self.waiting(self.within.saturating_add(BEGINS_WITHIN));
        let copy = |mut hub: Client, mut request: Request<v1::CopyForumRequest>| async move {
            if let Some((header, value)) = form.header() {
                request.metadata_mut().insert(header, MetadataValue::from_static(value));
            }
            let response = hub.copy_forum(request).await?;
            let is_verified = response.metadata().contains_key(VERIFIED_HEADER);
            Ok(response.map(|chunks| (chunks, is_verified)))
        };
        let (mut chunks, is_verified) =
            patient.ask(v1::CopyForumRequest { forum_id, without_majority }, copy).await?;
        let header = next(&mut chunks).await?.and_then(|first| first.header);
        let header = header.ok_or_else(|| broken("it does not say what it is"))?;
        Ok(ForumCopy { header, chunks, is_verified })
    }
}

impl ForumCopy {
    /// Whether the hub checks every message against its fingerprint.
    pub fn is_verified(&self) -> bool {
        self.is_verified
    }

    /// Its next bytes; `None`: no more come. A damaged copy ends with [`AdminError::Unequal`] after its last bytes.
    pub async fn next(&mut self) -> Result<Option<Bytes>, AdminError> {
        Ok(next(&mut self.chunks).await?.map(|chunk| chunk.data))
    }
}

async fn next(
    chunks: &mut Streaming<v1::CheckpointChunk>,
) -> Result<Option<v1::CheckpointChunk>, AdminError> {
    let next = timeout(IDLE_MAX, chunks.message()).await.map_err(|_| broken("it stands still"))?;
    next.map_err(|status| match status.code() {
        Code::DataLoss => AdminError::Unequal(status.message().to_owned()),
        _ => broken(status.message()),
    })
}

fn broken(why: &str) -> AdminError {
    AdminError::Unfinished(format!("the copy broke off: {why}"))
}
