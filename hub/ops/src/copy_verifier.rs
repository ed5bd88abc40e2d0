//! Checks the very bytes of a backup's copy while they pass through this hub: a peer may answer questions truly and still send a false copy.

use std::io::{self, Read};

use bytes::{Buf, Bytes};
use futures::{StreamExt, TryStreamExt, stream};
use loop_atomjump::encryption::{MessageKey, decrypt};
use loop_hub_fleet::{integrity::count_wrong, transfer::CopyStream};
use loop_peer::backend::embedded::read_checkpoint;
use loop_proto::{
    digest::Digester,
    ids::ForumKey,
    v1::{self, fact::Kind},
};
use loop_raft_store::{log_store::Sink, machine::KnownMessages};
use tokio::{runtime::Handle, sync::mpsc};
use tonic::Status;

const CHUNKS_WAITING_MAX: usize = 4;
const BATCH_ROWS: usize = 1024;

/// What a copy must match.
pub(super) struct Expected {
    pub header: v1::CheckpointHeader,
    pub key: ForumKey,
    /// The fingerprints from before and after the copy was made.
    pub known: Option<(KnownMessages, KnownMessages)>,
    pub message_key: Option<MessageKey>,
}

impl Expected {
    /// Passes on all of `chunks`, because a damaged copy may be the only one. If it is wrong, the stream ends with `refuse`'s status.
    pub fn guard(
        self,
        chunks: CopyStream,
        refuse: impl FnOnce(String) -> Status + Send + 'static,
    ) -> CopyStream {
        let (sender, mut waiting) = mpsc::channel(CHUNKS_WAITING_MAX);
        let bytes = ChunkReader::new(std::iter::from_fn(move || waiting.blocking_recv().map(Ok)));
        let verdict = tokio::task::spawn_blocking(move || self.read(bytes, &mut |_| Ok(())));
        let next = async |state: Option<(CopyStream, mpsc::Sender<Bytes>)>| {
            let (mut chunks, sender) = state?;
            let chunk = chunks.next().await?;
            if let Ok(chunk) = &chunk {
                // The verifier stops reading when it has seen enough.
                let _ = sender.send(chunk.data.clone()).await;
            }
            let state = chunk.is_ok().then_some((chunks, sender));
            Some((chunk, state))
        };
        let end = stream::once(async move {
            match verdict.await {
                Ok(verdict) => {
                    verdict.unwrap_or_else(|error| Some(error.to_string())).map(|why| Err(refuse(why)))
                }
                Err(error) => Some(Err(Status::internal(error.to_string()))),
            }
        });
        stream::unfold(Some((chunks, sender)), next).chain(end.filter_map(std::future::ready)).boxed()
    }

    /// Passes on the rows as the peer has them, and says what is wrong with its messages. Fails if the bytes are no copy of the forum.
    pub fn read(
        &self,
        bytes: impl Read,
        visit: &mut dyn FnMut(&Kind) -> io::Result<()>,
    ) -> io::Result<Option<String>> {
        let (mut digester, mut batch, mut has_forum) = (Digester::default(), Vec::new(), false);
        let (mut after, mut last, mut wrong) = (0, 0, 0);
        // A row that does not decrypt is wrong even if it has no fingerprint.
        let mut unreadable = 0;
        let count = |rows: &[_], ids| {
            self.known.as_ref().map_or(0, |(before, now)| count_wrong([before, now], rows, ids))
        };
        for row in read_checkpoint(bytes, self.header.forum_id) {
            let row = row?;
            visit(&row)?;
            match &row {
                Kind::ForumStored(row) if row.passcode.eq_ignore_ascii_case(&self.key.to_hex()) => {
                    has_forum = true
                }
                Kind::ForumStored(_) => return Err(io::Error::other("it has the name of another forum")),
                Kind::MessageStored(row) if row.id <= last => {
                    return Err(io::Error::other("its messages are out of order"));
                }
                Kind::MessageStored(row) => {
                    if batch.len() == BATCH_ROWS {
                        wrong += count(&std::mem::take(&mut batch), (after, last));
                        after = last;
                    }
                    last = row.id;
                    if row.active {
                        let mut plain = row.clone();
                        unreadable += u64::from(decrypt(self.message_key.as_ref(), &mut plain).is_err());
                        batch.push(plain);
                    }
                }
                _ => {}
            }
            digester.add(row);
        }
        match u64::max(wrong + count(&batch, (after, u32::MAX)), unreadable) {
            0 if !has_forum => Err(io::Error::other("it lacks the forum's own row")),
            0 if digester.finish().sha256[..] != self.header.digest[..] => {
                Err(io::Error::other("its rows do not have the announced digest"))
            }
            0 => Ok(None),
            wrong => Ok(Some(format!("{wrong} of its messages are missing, altered or deleted"))),
        }
    }
}

/// A copy for a parser that blocks. A simulation has no thread that could wait, so it gets all chunks first.
pub(super) async fn reader(work: Sink, chunks: CopyStream) -> Result<Box<dyn Read + Send>, Status> {
    let mut chunks = chunks.map_ok(|chunk| chunk.data);
    if work != Sink::Thread {
        return Ok(Box::new(ChunkReader::new(chunks.try_collect::<Vec<_>>().await?.into_iter().map(Ok))));
    }
    let runtime = Handle::current();
    let broken = |status: Status| io::Error::new(io::ErrorKind::BrokenPipe, status.message());
    Ok(Box::new(ChunkReader::new(std::iter::from_fn(move || {
        Some(runtime.block_on(chunks.next())?.map_err(broken))
    }))))
}

/// The chunks as a blocking reader.
pub(super) struct ChunkReader<I> {
    chunks: I,
    current: Bytes,
}

impl<I> ChunkReader<I> {
    pub const fn new(chunks: I) -> Self {
        Self { chunks, current: Bytes::new() }
    }
}

impl<I: Iterator<Item = io::Result<Bytes>>> Read for ChunkReader<I> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            let Some(next) = self.chunks.next() else { return Ok(0) };
            self.current = next?;
        }
        (&mut self.current).reader().read(buffer)
    }
}
