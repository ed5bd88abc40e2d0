//! Seals blobs off the runtime's threads, and sends those of their pieces that a peer lacks, in batches.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    mem::take,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use loop_archive::{BlobWriter, Cipher, Piece};
use loop_proto::{
    archive::hashes,
    content::ContentHash,
    v1::{self, archive_call::Kind},
};
use loop_raft_store::log_store::Sink;
use prost::Message;
use tokio::{
    sync::mpsc,
    task::spawn_blocking,
    time::{Instant, sleep_until},
};

use super::link::{Fault, Link};

/// A batch holds up the peer's other messages, for about a second on a slow line.
const BATCH_BYTES: u64 = 128 << 10;
/// What a small piece takes on a peer's disk. It also bounds the syncs of one batch.
const BLOCK_BYTES: u64 = 4096;
const PIECES_WAITING_MAX: usize = 4;

/// A blob with all of its pieces.
#[derive(Clone)]
pub(super) struct Sealed {
    blob: v1::Blob,
    pieces: Vec<Piece>,
}

impl Sealed {
    pub fn new(
        cipher: &Cipher,
        write: impl FnOnce(&mut BlobWriter<'_>) -> io::Result<()>,
    ) -> io::Result<Self> {
        let mut pieces = Vec::new();
        let mut emit = |piece| {
            pieces.push(piece);
            Ok(())
        };
        let mut writer = BlobWriter::new(cipher, &mut emit);
        write(&mut writer)?;
        Ok(Self { blob: writer.finish()?, pieces })
    }
}

/// Pieces on their way to one peer.
pub(super) struct Upload {
    link: Link,
    cipher: Arc<Cipher>,
    pub work: Sink,
    /// What the peer is known to have.
    pub known: BTreeSet<ContentHash>,
    batch: Vec<Bytes>,
    batch_bytes: u64,
    /// What the pieces so far take on the peer's disk.
    pub sent_bytes: u64,
}

impl Upload {
    pub fn new(link: Link, cipher: Arc<Cipher>, work: Sink) -> Self {
        Self { link, cipher, work, known: BTreeSet::new(), batch: Vec::new(), batch_bytes: 0, sent_bytes: 0 }
    }

    /// Returns what the pieces so far will take on the peer's disk, including those that are not sent yet.
    pub fn taken_bytes(&self) -> u64 {
        self.sent_bytes + self.batch_bytes
    }

    /// Whether the peer has all of a blob.
    pub fn has(&self, blob: Option<&v1::Blob>) -> bool {
        blob.is_some_and(|blob| hashes(&blob.pieces).all(|hash| self.known.contains(&hash)))
    }

    pub async fn message(&mut self, message: impl Message + 'static) -> Result<v1::Blob, Fault> {
        self.stream(move |out| out.write_all(&message.encode_to_vec())).await
    }

    /// Sends what `write` writes, which may block, and may be larger than memory.
    pub async fn stream(
        &mut self,
        write: impl FnOnce(&mut BlobWriter<'_>) -> io::Result<()> + Send + 'static,
    ) -> Result<v1::Blob, Fault> {
        // A simulation has no threads.
        if self.work != Sink::Thread {
            return self.sealed(Sealed::new(&self.cipher, write)?).await;
        }
        let (cipher, (sender, mut pieces)) = (self.cipher.clone(), mpsc::channel(PIECES_WAITING_MAX));
        let written = spawn_blocking(move || {
            let mut emit = |piece| sender.blocking_send(piece).map_err(|_| io::ErrorKind::BrokenPipe.into());
            let mut writer = BlobWriter::new(&cipher, &mut emit);
            write(&mut writer).and_then(|()| writer.finish())
        });
        while let Some(piece) = pieces.recv().await {
            self.piece(piece).await?;
        }
        Ok(written.await.map_err(io::Error::other)??)
    }

    pub async fn sealed(&mut self, sealed: Sealed) -> Result<v1::Blob, Fault> {
        for piece in sealed.pieces {
            self.piece(piece).await?;
        }
        Ok(sealed.blob)
    }

    /// Takes over what another upload to the same peer has not sent yet.
    pub async fn merge(&mut self, other: Self) -> Result<(), Fault> {
        self.batch.extend(other.batch);
        self.batch_bytes += other.batch_bytes;
        self.sent_bytes += other.sent_bytes;
        self.flush_if_full().await
    }

    async fn piece(&mut self, piece: Piece) -> Result<(), Fault> {
        if !self.known.contains(&piece.hash) {
            self.batch_bytes += BLOCK_BYTES.max(piece.bytes.len() as u64);
            self.batch.push(piece.bytes);
        }
        self.flush_if_full().await
    }

    async fn flush_if_full(&mut self) -> Result<(), Fault> {
        if self.batch_bytes >= BATCH_BYTES {
            self.flush(None).await?;
        }
        Ok(())
    }

    /// Returns when all pieces so far are on the peer's disk, and then the head.
    pub async fn flush(&mut self, head: Option<&v1::ArchiveHead>) -> Result<v1::ArchiveAnswer, Fault> {
        let head = head.map(|head| self.cipher.seal_head(head)).unwrap_or_default();
        let write = v1::ArchiveWrite { pieces: take(&mut self.batch), head };
        let (begun, bytes) = (Instant::now(), write.encoded_len() as u64);
        let mut answer = self.link.call(Kind::Write(write)).await?;
        // The peer has measured its room before the write.
        answer.room = answer.room.saturating_sub(self.batch_bytes);
        self.sent_bytes += take(&mut self.batch_bytes);
        if let Some(ms) = (bytes * 1000).checked_div(self.link.limits().bytes_per_second) {
            sleep_until(begun + Duration::from_millis(ms)).await;
        }
        if answer.no_room { Err(Fault::NoRoom) } else { Ok(answer) }
    }
}
