//! This peer's copy of the hubs' archive: pieces in a file store of their own, and one head. The peer can read neither.
//!
//! Only the hub that has opened the copy last may change it. Everything here waits for the disk.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use loop_net::private_file;
use loop_proto::{
    archive::{FOLDER, HEAD_FILE, PAGE_HASHES, hash_list, hashes},
    content::ContentHash,
    v1::{self, archive_call::Kind},
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use super::{
    content_store::ContentStore,
    forgotten::{Forgotten, remove_folder},
};
use crate::contribution::Contribution;

/// One page of a list reads about so much, so that a slow disk answers in time.
const VERIFIED_BYTES_MAX: usize = 4 << 20;

/// The copy.
pub struct Archive {
    dir: PathBuf,
    /// What the hubs no longer know of.
    pub forgotten: Forgotten,
    inside: Mutex<Inside>,
    /// The size of the pieces, for those who may not wait for the disk.
    bytes: AtomicU64,
}

struct Inside {
    pieces: ContentStore,
    writer: Option<u64>,
    /// This head should be on the disk. It is empty if there is none.
    head: Bytes,
}

impl Archive {
    /// Finds what is in the data folder.
    pub fn open(data_dir: &Path) -> io::Result<Self> {
        let dir = data_dir.join(FOLDER);
        let pieces = ContentStore::open(&dir, u64::MAX)?;
        if pieces.disk_bytes() < Contribution::load(data_dir).archive_bytes {
            tracing::warn!(
                "the archive is smaller than when this peer last ran: the hubs will send what is missing"
            );
        }
        let (bytes, forgotten) = (pieces.disk_bytes().into(), Forgotten::within(data_dir));
        // The hubs replace a head that cannot be read.
        let head = fs::read(dir.join(HEAD_FILE)).unwrap_or_default().into();
        Ok(Self { dir, forgotten, inside: Mutex::new(Inside { pieces, writer: None, head }), bytes })
    }

    /// Writes a damaged or missing head again, and returns whether it has done so.
    ///
    /// If pieces have vanished, the writer's next change is refused, so it opens and verifies the copy again.
    pub fn check_disk(&self) -> io::Result<bool> {
        let mut inside = self.inside.lock();
        inside.pieces.check_folder();
        let pieces = inside.pieces.take_missing(usize::MAX).len();
        if pieces > 0 {
            tracing::warn!(
                pieces,
                "parts of the archive are missing from this disk: the hubs will send them again"
            );
            inside.writer = None;
            // A head must never outlive its pieces.
            if !self.dir.join(HEAD_FILE).exists() {
                inside.head.clear();
            }
            self.bytes.store(inside.pieces.disk_bytes(), Ordering::Relaxed);
        }
        if inside.head.is_empty() || self.head().is_ok_and(|found| found == inside.head) {
            return Ok(false);
        }

        private_file::replace(&self.dir.join(HEAD_FILE), &inside.head)?;
        tracing::warn!("the head of the archive was damaged or missing, and is written again");
        Ok(true)
    }

    /// The size of the copy.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Carries out a call, with `room` bytes to grow by. `None`: it is refused.
    pub fn answer(&self, call: v1::ArchiveCall, room: u64) -> Option<v1::ArchiveAnswer> {
        let (kind, mut inside) = (call.kind?, self.inside.lock());
        match kind {
            Kind::Open(_) => {
                inside.writer = Some(call.writer);
                // A new writer finds out for itself what is missing.
                inside.pieces.take_missing(usize::MAX);
            }
            Kind::Head(_) | Kind::Piece(_) | Kind::List(_) | Kind::Discard(_) => {}
            _ if inside.writer == Some(call.writer) => {}
            _ => return None,
        }

        let new_head = match &kind {
            Kind::Clear(_) | Kind::SetAside(_) => Some(Bytes::new()),
            // A slice would keep the pieces of the same message in memory.
            Kind::Write(write) if !write.head.is_empty() => Some(Bytes::copy_from_slice(&write.head)),
            _ => None,
        };
        let done = self.carry_out(&mut inside.pieces, kind, room);
        if let Some(head) = new_head {
            // After a failure, the disk may have either head.
            inside.head = if done.is_ok() { head } else { self.head().unwrap_or_default() };
        }
        self.bytes.store(inside.pieces.disk_bytes(), Ordering::Relaxed);
        let answer = v1::ArchiveAnswer { bytes: self.bytes(), room, ..Default::default() };
        match done {
            Ok(data) => Some(v1::ArchiveAnswer { data, ..answer }),
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                Some(v1::ArchiveAnswer { no_room: true, ..answer })
            }
            Err(error) => {
                tracing::warn!(%error, "cannot use the archive's folder");
                None
            }
        }
    }

    fn carry_out(&self, pieces: &mut ContentStore, kind: Kind, room: u64) -> io::Result<Bytes> {
        match kind {
            Kind::Head(_) | Kind::Open(_) => return self.head(),
            Kind::Piece(hash) => {
                if let Some(saved) = self.forgotten.read(&hash) {
                    return saved.map(Bytes::from);
                }
                return Ok(ContentHash::from_bytes(&hash)
                    .and_then(|hash| pieces.read(hash))
                    .unwrap_or_default()
                    .into());
            }
            Kind::List(listing) => return Ok(hash_list(&list(pieces, &listing))),
            Kind::Write(write) => self.write(pieces, write, room)?,
            Kind::Delete(list) => drop(pieces.remove(hashes(&list).map(|hash| (hash, 0)).collect(), 0)?),
            Kind::Clear(_) => {
                // A head must never outlive its pieces.
                private_file::remove(&self.dir.join(HEAD_FILE))?;
                remove_folder(&self.dir)?;
                *pieces = ContentStore::open(&self.dir, u64::MAX)?;
            }
            Kind::SetAside(_) => {
                self.forgotten.keep_archive(&self.dir)?;
                *pieces = ContentStore::open(&self.dir, u64::MAX)?;
            }
            Kind::Discard(_) => self.forgotten.discard()?,
        }
        Ok(Bytes::new())
    }

    fn head(&self) -> io::Result<Bytes> {
        match fs::read(self.dir.join(HEAD_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Bytes::new()),
            read => Ok(read?.into()),
        }
    }

    fn write(&self, pieces: &ContentStore, write: v1::ArchiveWrite, room: u64) -> io::Result<()> {
        if write.pieces.iter().map(|piece| piece.len() as u64).sum::<u64>() > room {
            return Err(io::ErrorKind::StorageFull.into());
        }
        for piece in write.pieces {
            pieces.put(ContentHash(Sha256::digest(&piece).into()), piece.into()).map_err(io::Error::other)?;
        }
        if write.head.is_empty() {
            Ok(())
        } else {
            private_file::replace(&self.dir.join(HEAD_FILE), &write.head)
        }
    }
}

fn list(pieces: &ContentStore, listing: &v1::ArchiveListing) -> Vec<ContentHash> {
    let (mut after, mut page, mut read) = (ContentHash::from_bytes(&listing.after), Vec::new(), 0);
    while page.len() < PAGE_HASHES
        && read < VERIFIED_BYTES_MAX
        && let Some(hash) = pieces.next_after(after)
    {
        after = Some(hash);
        if listing.verify {
            let Some(intact) = pieces.read(hash) else { continue };
            read += intact.len();
        }
        page.push(hash);
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(text: &'static str) -> Kind {
        Kind::Write(v1::ArchiveWrite { pieces: vec![text.into()], head: text.into() })
    }

    #[test]
    fn a_head_is_written_again_and_a_vanished_piece_makes_the_writer_open_the_copy_again() {
        let folder = tempfile::tempdir().unwrap();
        let archive = Archive::open(folder.path()).unwrap();
        let call = |kind| {
            archive.check_disk().unwrap();
            archive.answer(v1::ArchiveCall { writer: 1, kind: Some(kind) }, 5)
        };
        call(Kind::Open(true)).unwrap();
        call(write("one")).unwrap();

        fs::remove_file(archive.dir.join(HEAD_FILE)).unwrap();
        assert_eq!(call(Kind::Head(true)).unwrap().data, "one");
        fs::write(archive.dir.join(HEAD_FILE), "onf").unwrap();
        assert_eq!(call(Kind::Head(true)).unwrap().data, "one");

        fs::remove_file(archive.dir.join(format!("content/{}", ContentHash(Sha256::digest("one").into()))))
            .unwrap();
        assert_eq!(call(write("two")), None);
        assert!(call(Kind::List(v1::ArchiveListing::default())).unwrap().data.is_empty());

        for kind in [Kind::Open(true), write("one"), Kind::Clear(true)] {
            call(kind).unwrap();
        }
        assert!(call(Kind::Head(true)).unwrap().data.is_empty());
        call(write("two")).unwrap();
    }

    #[test]
    fn only_the_last_writer_changes_the_copy_and_only_within_its_room() {
        let folder = tempfile::tempdir().unwrap();
        let archive = Archive::open(folder.path()).unwrap();
        let call = |writer, kind| archive.answer(v1::ArchiveCall { writer, kind: Some(kind) }, 5);
        assert_eq!(call(0, write("early")), None);
        call(1, Kind::Open(true)).unwrap();
        call(1, write("one")).unwrap();
        assert_eq!(call(2, Kind::Open(true)).unwrap().data, "one");
        for stale in [write("stale"), Kind::Clear(true), Kind::SetAside(true), Kind::Delete(Bytes::new())] {
            assert_eq!(call(1, stale), None);
        }
        assert!(call(2, write("too long")).unwrap().no_room);
        assert_eq!(call(0, Kind::Head(true)).unwrap().data, "one");

        let listed =
            |verify| call(0, Kind::List(v1::ArchiveListing { verify, ..Default::default() })).unwrap().data;
        let hash = hashes(&listed(true)).next().unwrap();
        fs::write(folder.path().join(format!("archive/content/{hash}")), "rot").unwrap();
        assert_eq!((listed(false).len(), listed(true).len()), (32, 0));
    }
}
