//! The published files and the uploaded images of a server.

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_proto::{content::ContentHash, session::IdempotencyKey, uploads::UploadName, v1};

use crate::errors::{CallError, UploadError};

/// A file that is published, as browsers are told of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// Its path.
    pub path: String,
    /// What its bytes hash to.
    pub hash: ContentHash,
    /// How many they are.
    pub size: u64,
    /// What it is.
    pub kind: v1::ContentType,
}

/// What somebody sends to be stored.
#[derive(Clone)]
pub enum Attachment {
    /// It is meant to be a picture.
    Picture(Bytes),
    /// It is meant to be a PDF file, for a message in the forum with this name.
    Document {
        /// That forum must be at a support desk.
        forum: String,
        /// Its bytes.
        file: Bytes,
    },
}

/// Finds, fetches and stores files.
pub trait Files: Send + Sync + 'static {
    /// Returns what is published at a path, as far as this hub knows. That counts as a read of the file.
    fn published(&self, path: &str) -> Option<Published>;

    /// Returns whether this server has an image. Unlike [`Self::published`], this does not count as a read of it.
    fn has_image(&self, path: &str) -> bool;

    /// Returns whether an image is private or confined, so that browsers must not pass it on.
    fn is_restricted(&self, name: UploadName) -> bool;

    /// Returns whether an image is in no message that everybody may read, so that shared caches must not keep it.
    fn is_private(&self, name: UploadName) -> bool;

    /// Finds an image that somebody may have uploaded a moment ago through another hub.
    fn uploaded<'a>(
        &'a self,
        path: &'a str,
        within: Duration,
    ) -> BoxFuture<'a, Result<Option<Published>, CallError>>;

    /// Fetches the bytes of a published file from a peer, and checks their size and their hash.
    fn content<'a>(
        &'a self,
        file: &'a Published,
        within: Duration,
    ) -> BoxFuture<'a, Result<Bytes, CallError>>;

    /// Stores an attachment for a session, and returns its path. One that comes again with its `key` keeps that path.
    fn upload<'a>(
        &'a self,
        session: &'a str,
        sent: Attachment,
        key: Option<IdempotencyKey>,
        within: Duration,
    ) -> BoxFuture<'a, Result<String, UploadError>>;
}
