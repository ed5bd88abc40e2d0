//! Copies shared images and published files into a backup.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
};

use data_encoding::HEXLOWER;
use futures::{StreamExt, TryStreamExt, stream};
use loop_admin::{Admin, AdminError};
use loop_proto::v1;
use sha2::{Digest, Sha256};

use super::report::FilesKept;
use crate::{
    folder::{
        Previous,
        index::{Blob, Entry, FOLDER},
    },
    progress::Progress,
};

/// Files fetched at once. A hub fetches eight, and visitors need some of these.
const AT_ONCE: usize = 4;

/// What `keep` makes of each image of a group.
pub async fn list_images<T>(
    admin: &Admin,
    keep: impl Fn(v1::Upload) -> Option<T>,
) -> Result<Vec<T>, AdminError> {
    let (mut kept, mut after) = (Vec::new(), None);
    loop {
        let page = admin.images(after).await?;
        after = page.images.last().and_then(|image| image.name);
        kept.extend(page.images.into_iter().filter_map(&keep));
        if !page.more || after.is_none() {
            return Ok(kept);
        }
    }
}

/// Where the bytes of one hash came from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Previous,
    Peer,
    /// The file was deleted meanwhile.
    Gone,
    Unavailable,
}

/// Saves the files of a group.
pub struct FileBackup<'a> {
    /// The backup.
    pub dir: &'a Path,
    /// Where unchanged files are taken from.
    pub previous: Option<&'a Previous>,
    /// The callback that hears of each long step.
    pub progress: Progress,
}

impl FileBackup<'_> {
    /// Lists the images, which name these forums.
    pub async fn images(admin: &Admin, forums: &[v1::ForumInfo]) -> Result<Vec<Entry>, AdminError> {
        let keys = forums.iter().map(|forum| (forum.forum_id, HEXLOWER.encode(&forum.key))).collect();
        list_images(admin, |image| Entry::of_image(image, &keys)).await
    }

    /// Lists the published files.
    pub async fn published(admin: &Admin, without_majority: bool) -> Result<Vec<Entry>, AdminError> {
        let entries =
            admin.list_content("", without_majority).await?.into_iter().filter_map(|info| info.entry);
        Ok(entries
            .map(|entry| Entry { file: Blob::new(&entry.sha256, entry.size), path: entry.path, image: None })
            .collect())
    }

    /// Saves the bytes of these. Returns what was saved, the index, and the lines for the list of checksums.
    pub async fn save(&self, admin: &Admin, entries: Vec<Entry>) -> io::Result<(FilesKept, Vec<u8>, String)> {
        DirBuilder::new().mode(0o700).create(self.dir.join(FOLDER))?;
        let mut paths: BTreeMap<&str, (&Blob, Vec<String>)> = BTreeMap::new();
        for (path, blob) in entries.iter().flat_map(Entry::blobs) {
            paths.entry(&blob.sha256).or_insert((blob, Vec::new())).1.push(path);
        }
        let done = (self.progress)("copying images and files", paths.len() as u64);
        let saving = stream::iter(&paths).map(async |(sha256, (blob, paths))| {
            let source = self.save_blob(admin, blob, paths).await?;
            done.add(1);
            io::Result::Ok((*sha256, source))
        });
        let sources: BTreeMap<&str, Source> = saving.buffer_unordered(AT_ONCE).try_collect().await?;
        drop(done);
        let (mut kept, mut index, mut sums) = (FilesKept::default(), Vec::new(), String::new());
        for (sha256, (blob, _)) in &paths {
            if matches!(sources[sha256], Source::Previous | Source::Peer) {
                sums += &format!("{sha256}  {}\n", blob.name());
                kept.bytes += blob.size;
                kept.unchanged += u64::from(sources[sha256] == Source::Previous);
            }
        }
        for entry in &entries {
            let has = |source| entry.blobs().any(|(_, blob)| sources[blob.sha256.as_str()] == source);
            if has(Source::Unavailable) {
                kept.missing.push(entry.path.clone());
            } else if !has(Source::Gone) {
                *if entry.image.is_some() { &mut kept.images } else { &mut kept.published } += 1;
                serde_json::to_writer(&mut index, entry)?;
                index.push(b'\n');
            }
        }
        // One call for all files: a sync for each would take hours for a million.
        rustix::fs::syncfs(fs::File::open(self.dir)?)?;
        Ok((kept, index, sums))
    }

    /// Equal files at several paths may be on different peers, so each path is tried.
    async fn save_blob(&self, admin: &Admin, blob: &Blob, paths: &[String]) -> io::Result<Source> {
        if self.previous.is_some_and(|previous| previous.link(&blob.name(), &blob.sha256, self.dir)) {
            return Ok(Source::Previous);
        }
        let mut source = Source::Gone;
        for path in paths {
            match admin.read_content(path).await {
                Ok(bytes) if HEXLOWER.encode(&Sha256::digest(&bytes)[..]) == blob.sha256 => {
                    let mut file = OpenOptions::new()
                        .write(true)
                        .create(true)
                        .truncate(true)
                        .mode(0o600)
                        .open(self.dir.join(blob.name()))?;
                    return file.write_all(&bytes).map(|()| Source::Peer);
                }
                Err(AdminError::NotFound(_)) => {}
                Ok(_) | Err(_) => source = Source::Unavailable,
            }
        }
        Ok(source)
    }
}
