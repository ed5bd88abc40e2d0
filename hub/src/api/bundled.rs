//! The Debian packages of peer and device, which the hub's package brings along. With them, the invitation pages have a download before
//! anything is published.

use std::{env, fs, path::PathBuf};

use bytes::Bytes;
use loop_hub_edge::gateway::{CallError, Published};
use loop_proto::{
    content::ContentHash,
    peer_downloads::{PeerDownload, kind_of},
    v1::ContentType,
};
use sha2::{Digest, Sha256};
use tokio::task::spawn_blocking;

/// Where the packages are, seen from the folder of the hub's program.
const FOLDER: &str = "../share/loop-hub";

/// One of them, as it was when the hub started.
#[derive(Clone)]
pub struct BundledPackage {
    /// How the page offers it.
    pub download: PeerDownload,
    file: PathBuf,
    size: u64,
}

impl BundledPackage {
    /// All of them. There are none if this hub is not from the package.
    pub fn find() -> Vec<Self> {
        let entries =
            env::current_exe().ok().and_then(|program| fs::read_dir(program.parent()?.join(FOLDER)).ok());
        let packages = entries.into_iter().flatten().flatten().filter_map(|entry| {
            let name = entry.file_name().into_string().ok().filter(|name| kind_of(name).is_some())?;
            let bytes = fs::read(entry.path()).ok()?;
            let download = PeerDownload::new(&name, hash_of(&bytes))?;
            Some(Self { download, file: entry.path(), size: bytes.len() as u64 })
        });
        packages.collect()
    }

    /// Describes it like a published file, if `path` is its own.
    pub fn at(&self, path: &str) -> Option<Published> {
        let (hash, size, kind) = (self.download.sha256, self.size, ContentType::Unspecified);
        (path == self.download.path()).then(|| Published { path: path.to_owned(), hash, size, kind })
    }

    /// Its bytes, unless an upgrade is replacing them.
    pub async fn read(&self) -> Result<Bytes, CallError> {
        let (file, hash) = (self.file.clone(), self.download.sha256);
        let read = spawn_blocking(move || fs::read(file).ok().filter(|bytes| hash_of(bytes) == hash)).await;
        read.ok().flatten().map(Bytes::from).ok_or(CallError::Upgrading)
    }
}

fn hash_of(bytes: &[u8]) -> ContentHash {
    ContentHash(Sha256::digest(bytes).into())
}
