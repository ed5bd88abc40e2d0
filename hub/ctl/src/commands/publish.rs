//! `hubctl static publish`: what differs between a folder and what is published, and making it equal.
//!
//! All bytes are on peers' disks before the first file is committed, so that a publish that breaks off before has changed nothing that
//! is served. What is committed is 256 files at a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use loop_admin::{Admin, AdminError};
use loop_proto::{
    content::{ContentHash, FILES_MAX, FILES_PER_COMMAND_MAX},
    pieces::{self, PIECE_BYTES, Pieces, SLICE_BYTES},
    v1,
};
use sha2::{Digest, Sha256};

use super::folder::{self, Found};
use crate::view::{Change, PublishedView, progress};

/// Uploads at once; a hub takes no more.
const UPLOADS: usize = 3;

/// What is to be done.
pub struct Publish {
    /// The folder's files.
    pub found: Vec<Found>,
    /// What their paths begin with.
    pub prefix: String,
    /// Whether what is published below the prefix, and not in the folder, goes.
    pub prune: bool,
    /// Whether it is only said what would be done.
    pub dry_run: bool,
    /// Whether somebody watches.
    pub watched: bool,
}

/// A file of the folder.
struct File {
    found: Arc<Found>,
    /// What is published of it: all of it, or its pieces and then their lists.
    parts: Vec<Part>,
}

/// What is published at one path.
struct Part {
    path: String,
    hash: ContentHash,
    bytes: Source,
}

/// Where bytes are.
enum Source {
    Disk(Arc<Found>, Range<u64>),
    Here(Bytes),
}

impl Publish {
    /// Does it; what came of it.
    pub async fn run(self, admin: &Admin) -> Result<PublishedView, AdminError> {
        let bar = progress::bar(0, "{msg} {bar:30} {bytes}/{total_bytes} {eta}", self.watched);
        let files = hash_all(self.found, &bar)?;
        let known = known(admin, &format!("{}/", self.prefix)).await?;
        let (gone, removed) = left_over(&files, &known, self.prune);
        let served = known.keys().filter(|path| !pieces::is_piece(path));
        let before: BTreeSet<&str> = served.map(|path| pieces::whole(path)).collect();
        let is_new = |part: &Part| !is_there(known.get(&part.path), part.hash);
        let (changed, unchanged): (Vec<_>, Vec<_>) =
            files.into_iter().partition(|file| file.parts.iter().any(is_new));
        let view = PublishedView {
            changed: changed.iter().map(|file| change(file, &before)).collect(),
            removed,
            unchanged: unchanged.len(),
            dry_run: self.dry_run,
        };
        if !self.dry_run {
            let parts = changed.into_iter().flat_map(|file| file.parts).filter(is_new).collect();
            publish_all(admin, parts, &bar).await?;
            remove(admin, gone).await?;
        }
        bar.finish_and_clear();
        Ok(view)
    }
}

/// Returns how many files the hubs allow to be published.
pub async fn files_max(admin: &Admin) -> Result<u64, AdminError> {
    let bound = admin.bounds().await?.into_iter().find(|bound| bound.name == "published-files");
    Ok(bound.map_or(FILES_MAX as u64, |bound| bound.value))
}

/// The published paths of these files, and of all in folders that end with `/`. Fails if one of them is not published.
pub async fn named(admin: &Admin, named: &[String]) -> Result<Vec<String>, AdminError> {
    let known = known(admin, "").await?;
    let is_of = |path: &str, named: &str| {
        let file = pieces::whole(path);
        path == named || file == named || (named.ends_with('/') && file.starts_with(named))
    };
    if let Some(unknown) = named.iter().find(|named| !known.keys().any(|path| is_of(path, named))) {
        // The hub says what is wrong with it.
        admin.remove_content(vec![unknown.clone()]).await?;
    }
    let is_meant = |path: &String| named.iter().any(|named| is_of(path, named));
    Ok(known.into_keys().filter(is_meant).collect())
}

/// Removes these paths. Lists go before their pieces.
pub async fn remove(admin: &Admin, mut paths: Vec<String>) -> Result<(), AdminError> {
    paths.sort_by_key(|path| !pieces::is_list(path));
    for some in paths.chunks(FILES_PER_COMMAND_MAX) {
        admin.remove_content(some.to_vec()).await?;
    }
    Ok(())
}

/// What is published under paths that begin so.
async fn known(admin: &Admin, prefix: &str) -> Result<BTreeMap<String, v1::ContentInfo>, AdminError> {
    let known = admin.content(prefix).await?;
    Ok(known.into_iter().filter_map(|info| Some((info.entry.as_ref()?.path.clone(), info))).collect())
}

/// Paths that go: of what is not in the folder, if that is to go, and pieces of what was another file before. And the files that are
/// not served any more.
fn left_over(
    files: &[File],
    known: &BTreeMap<String, v1::ContentInfo>,
    prune: bool,
) -> (Vec<String>, Vec<String>) {
    let published: BTreeSet<&str> =
        files.iter().flat_map(|file| &file.parts).map(|part| part.path.as_str()).collect();
    let found: BTreeSet<&str> = files.iter().map(|file| file.found.path.as_str()).collect();
    let goes =
        |path: &&String| !published.contains(path.as_str()) && (prune || found.contains(pieces::whole(path)));
    let gone: Vec<String> = known.keys().filter(goes).cloned().collect();
    let removed: BTreeSet<&str> = gone.iter().map(|path| pieces::whole(path)).collect();
    let removed = removed.difference(&found).map(|path| (*path).to_owned()).collect();
    (gone, removed)
}

impl File {
    /// Reads it, and cuts it if it is too long to be published as one.
    fn cut(found: Found, bar: &ProgressBar) -> Result<Self, AdminError> {
        let found = Arc::new(found);
        let read = |part: Range<u64>| {
            let (hash, bytes) = folder::read(&found, part)?;
            bar.inc(bytes.len() as u64);
            Ok::<_, AdminError>((hash, bytes))
        };
        let (path, size) = (found.path.clone(), found.size);
        if !found.is_long() {
            let (hash, _) = read(0..size)?;
            let part = Part { path, hash, bytes: Source::Disk(found.clone(), 0..size) };
            return Ok(Self { parts: vec![part], found });
        }
        let (mut parts, mut roots) = (Vec::new(), String::new());
        for start in (0..size).step_by(PIECE_BYTES) {
            let part = start..size.min(start + PIECE_BYTES as u64);
            let (hash, bytes) = read(part.clone())?;
            roots += &format!("{}\n", root(&bytes));
            let bytes = Source::Disk(found.clone(), part);
            parts.push(Part { path: pieces::piece_at(&path, hash), hash, bytes });
        }
        let hashes = parts.iter().map(|part| part.hash).collect();
        let list = Part::of(pieces::list_at(&path), Pieces { size, hashes }.to_string());
        parts.push(Part::of(pieces::roots_at(&path), format!("{}\n{roots}", list.hash)));
        parts.push(list);
        Ok(Self { found, parts })
    }
}

/// What the slices of a piece hash to, as one hash.
fn root(piece: &[u8]) -> ContentHash {
    let mut hashes = Sha256::new();
    piece.chunks(SLICE_BYTES).for_each(|slice| hashes.update(Sha256::digest(slice)));
    ContentHash(hashes.finalize().into())
}

impl Part {
    /// One that is on no disk.
    fn of(path: String, text: String) -> Self {
        let bytes = Bytes::from(text);
        Self { path, hash: ContentHash(Sha256::digest(&bytes).into()), bytes: Source::Here(bytes) }
    }

    fn size(&self) -> u64 {
        match &self.bytes {
            Source::Disk(_, part) => part.end - part.start,
            Source::Here(bytes) => bytes.len() as u64,
        }
    }

    /// The bytes that were hashed.
    fn read(&self) -> Result<Bytes, AdminError> {
        match &self.bytes {
            Source::Disk(found, part) => match folder::read(found, part.clone())? {
                (hash, bytes) if hash == self.hash => Ok(bytes),
                _ => Err(folder::changed(found)),
            },
            Source::Here(bytes) => Ok(bytes.clone()),
        }
    }
}

fn hash_all(found: Vec<Found>, bar: &ProgressBar) -> Result<Vec<File>, AdminError> {
    begin(bar, "hashing", found.iter().map(|found| found.size).sum());
    found.into_iter().map(|found| File::cut(found, bar)).collect()
}

/// Uploads and commits. Peers throw away after an hour what nobody has committed, and a film may take longer: so its pieces are
/// committed as they come, of which nobody sees any before their list is there. A publish that was broken off goes on after them.
async fn publish_all(admin: &Admin, parts: Vec<Part>, bar: &ProgressBar) -> Result<(), AdminError> {
    begin(bar, "uploading", parts.iter().map(Part::size).sum());
    let (cut, others): (Vec<_>, Vec<_>) = parts.into_iter().partition(|part| pieces::is_piece(&part.path));
    let mut cut = cut.into_iter().peekable();
    while cut.peek().is_some() {
        let some = cut.by_ref().take(FILES_PER_COMMAND_MAX).collect();
        upload_and_commit(admin, some, bar).await?;
    }
    upload_and_commit(admin, others, bar).await
}

async fn upload_and_commit(admin: &Admin, parts: Vec<Part>, bar: &ProgressBar) -> Result<(), AdminError> {
    let mut entries = upload_all(admin, parts, bar).await?;
    // Pieces of one file may be alike.
    entries.dedup_by(|one, other| one.path == other.path);
    for some in entries.chunks(FILES_PER_COMMAND_MAX) {
        admin.publish_content(some.to_vec()).await?;
    }
    Ok(())
}

/// Has peers keep the bytes, those of each hash once.
async fn upload_all(
    admin: &Admin,
    parts: Vec<Part>,
    bar: &ProgressBar,
) -> Result<Vec<v1::ContentEntry>, AdminError> {
    let mut distinct: BTreeMap<ContentHash, Vec<Part>> = BTreeMap::new();
    for part in parts {
        distinct.entry(part.hash).or_default().push(part);
    }
    let upload = |(hash, same): (ContentHash, Vec<Part>)| async move {
        let Some(first) = same.first() else { return Ok(Vec::new()) };
        let holders = admin.upload_content(&first.path, hash, first.read()?).await?.holders;
        bar.inc(same.iter().map(Part::size).sum());
        Ok::<_, AdminError>(same.into_iter().map(|part| entry(part, &holders)).collect())
    };
    let uploads = stream::iter(distinct).map(upload).buffer_unordered(UPLOADS);
    let entries: Vec<Vec<v1::ContentEntry>> = uploads.try_collect().await?;
    Ok(entries.into_iter().flatten().collect())
}

fn begin(bar: &ProgressBar, what: &'static str, bytes: u64) {
    bar.reset();
    bar.set_message(what);
    bar.set_length(bytes);
}

fn entry(part: Part, holders: &[u32]) -> v1::ContentEntry {
    let (sha256, size) = (part.hash.to_bytes(), part.size());
    // The hub says what type it is.
    v1::ContentEntry { path: part.path, sha256, size, r#type: 0, holders: holders.to_vec() }
}

/// Whether just these bytes are published there and somebody who has them is connected. Else they are sent anew.
fn is_there(known: Option<&v1::ContentInfo>, hash: ContentHash) -> bool {
    let same = |entry: &v1::ContentEntry| entry.sha256 == hash.0[..];
    known.is_some_and(|info| info.holders_connected > 0 && info.entry.as_ref().is_some_and(same))
}

/// What is said of a file. In pieces it is known by their list.
fn change(file: &File, before: &BTreeSet<&str>) -> Change {
    let Found { path, size, .. } = &*file.found;
    Change {
        path: path.clone(),
        sha256: file.parts.last().map(|part| part.hash.to_string()).unwrap_or_default(),
        bytes: *size,
        new: !before.contains(path.as_str()),
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::content::FILE_BYTES_MAX;

    use super::*;

    #[test]
    fn a_long_file_is_cut_and_what_is_left_of_the_one_before_goes() {
        let folder = tempfile::tempdir().unwrap();
        let talk = std::fs::File::create(folder.path().join("talk.mp4")).unwrap();
        talk.set_len(FILE_BYTES_MAX + 1).unwrap();
        let found = folder::walk(folder.path(), "", 100).unwrap();
        let files = hash_all(found, &ProgressBar::hidden()).unwrap();
        let [parts @ .., roots, list] = &files[0].parts[..] else { panic!("two lists") };
        let listed = Pieces::read(&list.read().unwrap()).unwrap();
        assert_eq!(listed.hashes, parts.iter().map(|part| part.hash).collect::<Vec<_>>());
        assert_eq!(parts.iter().map(Part::size).sum::<u64>(), FILE_BYTES_MAX + 1);
        // Of half a MiB of nothing, as browsers count it (`hostile.mjs`).
        let root = "c4081f861e5348bea93d6d13087a2466118f72e397cc5deb8ca8eb3821b01e77";
        let (roots, begins) = (roots.read().unwrap(), format!("{}\n{root}\n", list.hash));
        assert!(roots.starts_with(begins.as_bytes()) && roots.len() == 65 * (parts.len() + 1), "{roots:?}");

        let old = pieces::piece_at("/talk.mp4", ContentHash([1; 32]));
        let known = ["/talk.mp4", &old, &parts[0].path, "/other.txt"];
        let known = BTreeMap::from(known.map(|path| (path.to_owned(), v1::ContentInfo::default())));
        let (gone, removed) = left_over(&files, &known, false);
        assert_eq!((gone, removed), (vec!["/talk.mp4".to_owned(), old], Vec::new()));
        assert_eq!(left_over(&files, &known, true).1, ["/other.txt"]);
    }
}
