//! Pictures and documents that people share: made smaller or checked, put on peers, and then agreed on.
//!
//! Owns the order of that. How long one stays is the log's business; its bytes take the way of published files.

pub mod helper;
mod keys;
mod picture;
mod preparer;

use std::{path::PathBuf, sync::Arc};

use bytes::Bytes;
use futures::join;
use loop_hub_consensus::{
    environment::MemoryMeter,
    log::{AgreedLog, ProposeError},
};
use loop_hub_fleet::content::{Content, Upload, hash_of};
use loop_hub_gateway::{Attachment, CallError, UploadError};
use loop_net::io::Io;
use loop_proto::{
    documents,
    overload::Resource,
    session::IdempotencyKey,
    sites::Scope,
    uploads::{UNNAMED_PATH, UploadName, Variant},
    v1,
};
use loop_raft_store::machine::{HubState, level, uploads::UploadLimit};
use tokio::time::{Instant, timeout_at};

use self::picture::Picture;
use self::preparer::Preparer;
use crate::calls::not_agreed;

/// Takes pictures and documents.
pub struct Uploads {
    log: AgreedLog,
    content: Arc<Content>,
    io: Io,
    preparer: Preparer,
}

impl Uploads {
    /// `helper` is the program that makes pictures smaller; without one it is done here.
    pub fn new(log: AgreedLog, content: Arc<Content>, io: Io, helper: Option<PathBuf>) -> Self {
        Self { log, content, io, preparer: Preparer::new(helper) }
    }

    /// Lets pictures take only the memory that `meter` shows to be left.
    #[must_use]
    pub fn within(mut self, meter: Option<Arc<MemoryMeter>>) -> Self {
        self.preparer.meter = meter;
        self
    }

    /// Takes an attachment for whoever has this session, and returns the path at which every hub serves it from now on.
    ///
    /// With a `key`, its number follows from that and from its bytes. The log stores nothing new for a number that its user has.
    pub async fn store(
        &self,
        session: &str,
        sent: Attachment,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> Result<String, UploadError> {
        let (sent, is_document) = match sent {
            Attachment::Picture(file) => (file, false),
            Attachment::Document { forum, file } => {
                self.check_document(&forum, &file, deadline).await?;
                (file, true)
            }
        };
        let number = match key {
            Some(key) => keys::number_of(key, hash_of(&sent)),
            None => self.random_number(),
        };
        let name = UploadName { user: 0, number, is_document };
        if key.is_some() {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            self.log.read(|state| keys::check_unused(state, session, name)).map_err(CallError::from)?;
        }
        self.store_as(session, sent, name, deadline).await
    }

    fn random_number(&self) -> u64 {
        let mut number = [0; 8];
        self.io.fill_random(&mut number);
        u64::from_be_bytes(number)
    }

    async fn check_document(&self, forum: &str, file: &[u8], deadline: Instant) -> Result<(), UploadError> {
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let site = Scope::of_prefix(forum.as_bytes());
        if !self.log.read(|state| site.is_some_and(|site| state.sites().is_desk(site))) {
            return Err(UploadError::refused(
                "Only a support desk takes documents. Here you can send pictures: JPEG, PNG, GIF or WebP.",
            ));
        }
        if self.log.read(HubState::level) < level::RELEASE_2_0 {
            return Err(CallError::Upgrading.into());
        }
        documents::check(file).map_err(|why| UploadError::refused(why.to_string()))
    }

    /// Returns the two files of an upload.
    async fn files_of(
        &self,
        sent: Bytes,
        is_document: bool,
        deadline: Instant,
    ) -> Result<[Vec<u8>; 2], UploadError> {
        if is_document {
            return Ok(documents::split(&sent));
        }
        // A copy of what was served would be encoded once more, and get another hash.
        self.check_allowed([hash_of(&sent)])?;
        let prepared = self.preparer.prepare(sent, deadline).await;
        if matches!(prepared, Err(UploadError::Unserved(CallError::Overloaded))) {
            self.io.refusals().count(Resource::Uploads);
        }
        prepared.map(|Picture { small, large }| [small, large])
    }

    /// The session may have no user yet, so `name` has none.
    async fn store_as(
        &self,
        session: &str,
        sent: Bytes,
        name: UploadName,
        deadline: Instant,
    ) -> Result<String, UploadError> {
        if self.log.is_short_of_disk() {
            return Err(CallError::DiskFull.into());
        }
        self.log.check_memory()?;
        if !self.content.has_peers_by(deadline).await {
            return Err(CallError::NoPeer.into());
        }
        self.check_limits(session, name, 0)?;
        let [small, large] = self.files_of(sent, name.is_document, deadline).await?;
        self.check_limits(session, name, (small.len() + large.len()) as u64)?;
        let [small, large] = [small, large].map(|file| Upload {
            path: UNNAMED_PATH.to_owned(),
            hash: hash_of(&file),
            body: file.into(),
        });
        self.check_allowed([small.hash, large.hash])?;
        let [small, large] = [small, large].map(|file| self.content.stored_form(file));
        let handed_out = async {
            join!(
                self.content.hand_out_unleased(&small.upload),
                self.content.hand_out_unleased(&large.upload)
            )
        };
        let (with_small, with_large) =
            timeout_at(deadline, handed_out).await.map_err(|_| CallError::Timeout)?;
        if with_small.is_empty() || with_large.is_empty() {
            let is_stopped = self.content.is_storage_of_images_stopped();
            return Err(if is_stopped { UploadError::NO_STORAGE } else { UploadError::NO_ROOM });
        }
        let stored = self.log.propose(
            v1::StoreUpload {
                session_id: session.to_owned(),
                number: name.number,
                is_document: name.is_document,
                small: Some(small.held_by(&with_small)),
                large: Some(large.held_by(&with_large)),
            },
            deadline.saturating_duration_since(Instant::now()),
        );
        let v1::UploadStored { user_id: user } = stored.await.map_err(|error| not_stored(&error))?;
        let confirmed = async {
            join!(
                self.content.confirm(&small.upload, &with_small),
                self.content.confirm(&large.upload, &with_large)
            )
        };
        if timeout_at(deadline, confirmed).await != Ok((true, true)) {
            return Err(CallError::Timeout.into());
        }
        Ok(UploadName { user, ..name }.path(Variant::Small))
    }

    fn check_allowed<const N: usize>(
        &self,
        hashes: [loop_proto::content::ContentHash; N],
    ) -> Result<(), UploadError> {
        match self.log.read(|state| hashes.into_iter().any(|hash| state.is_blocked(hash))) {
            true => Err(UploadError::refused(
                "The operator has removed this file from the server, and it cannot be shared again.",
            )),
            false => Ok(()),
        }
    }

    /// Spares the work and the peers' disks for a picture that the log would refuse.
    fn check_limits(&self, session: &str, name: UploadName, bytes: u64) -> Result<(), UploadError> {
        let checked = self.log.read(|state| {
            let is_stored = |user| state.uploads().upload(UploadName { user, ..name }).is_some();
            match state.user_of(session).is_some_and(is_stored) {
                true => Ok(()),
                false => state.check_upload(state.session(session).as_deref(), bytes),
            }
        });
        checked.map_err(|(limit, most)| limit_reached(limit, most))
    }
}

fn limit_reached(limit: UploadLimit, most: u64) -> UploadError {
    const MAKE_ROOM: &str = "Delete messages with pictures to make room";
    let mib = most >> 20;
    UploadError::refused(match limit {
        UploadLimit::All => {
            format!("This server holds {most} pictures, which is its limit. Its operator can raise that.")
        }
        UploadLimit::OfUser => {
            format!("You have shared {most} pictures, which is the limit for one person. {MAKE_ROOM}.")
        }
        UploadLimit::BytesOfVisitor => {
            format!("Without an account you can share {mib} MiB of pictures. {MAKE_ROOM}, or register.")
        }
        UploadLimit::BytesOfAccount => format!("One account can share {mib} MiB of pictures. {MAKE_ROOM}."),
    })
}

fn not_stored(error: &ProposeError) -> UploadError {
    if let ProposeError::Rejected(no) = error
        && let Some(limit) = UploadLimit::of_number(no.held).filter(|_| no.code() == v1::RejectionCode::Full)
    {
        return limit_reached(limit, no.current);
    }
    not_agreed(error, |rejection| {
        tracing::warn!(code = ?rejection.code(), "a picture was not stored");
        CallError::Full("no picture can be stored now")
    })
    .into()
}
