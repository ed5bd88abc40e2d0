//! Checks the very bytes of a backup's copy while they pass through this hub: a peer may answer questions truly and still send a false copy.

use std::{
    io::{self, Read},
    sync::Arc,
};

use bytes::{Buf, Bytes};
use futures::{StreamExt, TryStreamExt, stream};
use loop_atomjump::encryption::{MessageKey, decrypt};
use loop_hub_fleet::{integrity::count_wrong, transfer::CopyStream};
use loop_peer_store::embedded::read_checkpoint;
use loop_proto::{
    digest::Digester,
    ids::{ForumKey, PeerId},
    v1::{self, fact::Kind},
};
use loop_raft_store::{log_store::Sink, machine::KnownMessages};
use tokio::{runtime::Handle, sync::mpsc};
use tonic::Status;

use crate::private_rows::PrivateRows;

const CHUNKS_WAITING_MAX: usize = 4;
const BATCH_ROWS: usize = 1024;
const NEEDS_CORRECTION: &str =
    "its subscribers need a correction, which the hubctl of the hubs' version asks for";

/// What is wrong with a copy.
#[derive(Debug, thiserror::Error)]
pub(super) enum Flaw {
    #[error("{0} of its messages are missing, altered or deleted")]
    WrongMessages(u64),
    /// Its only wrong messages have no fingerprints.
    #[error("it has private messages with outdated or made-up texts")]
    FalseTexts,
    /// The bytes are no copy of the forum.
    #[error("{0}")]
    Unreadable(String),
}

/// What the check of a copy has found.
struct Verdict {
    damage: Option<Flaw>,
    /// Whether a restore of the peer's own bytes could give false subscribers or private texts.
    needs_correction: bool,
}

/// What a copy must match.
pub(super) struct Expected {
    pub peer: PeerId,
    pub header: v1::CheckpointHeader,
    pub key: ForumKey,
    /// The fingerprints from before and after the copy was made.
    pub known: Option<(KnownMessages, KnownMessages)>,
    pub message_key: Option<MessageKey>,
    /// This is `None` if the copy is ahead of a hub that has no majority.
    pub private_rows: Option<Arc<PrivateRows>>,
}

impl Expected {
    /// Passes on all of `chunks`, because a damaged copy may be the only one. If it is wrong, the stream ends with `refuse`'s status.
    ///
    /// Clients keep a damaged copy, but not one that broke off. So one that needs a correction breaks off, unless the caller `corrects` it.
    pub fn guard(
        self,
        chunks: CopyStream,
        corrects: bool,
        refuse: impl FnOnce(Flaw) -> Status + Send + 'static,
    ) -> CopyStream {
        let is_from_volunteer = self.private_rows.as_ref().is_some_and(|check| check.is_from_volunteer)
            && self.message_key.is_some();
        let (sender, mut waiting) = mpsc::channel(CHUNKS_WAITING_MAX);
        let bytes = ChunkReader::new(std::iter::from_fn(move || waiting.blocking_recv().map(Ok)));
        let verdict = tokio::task::spawn_blocking(move || self.examine(bytes, &mut |_| Ok(())));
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
            let verdict = match verdict.await {
                Ok(Ok(verdict)) => verdict,
                // The rows after the error have not been checked.
                Ok(Err(error)) => Verdict {
                    damage: Some(Flaw::Unreadable(error.to_string())),
                    needs_correction: is_from_volunteer,
                },
                Err(error) => return Some(Err(Status::internal(error.to_string()))),
            };
            let refusal = verdict.damage.map(refuse);
            if verdict.needs_correction && !corrects {
                let why = refusal.as_ref().map_or(NEEDS_CORRECTION, Status::message);
                return Some(Err(Status::aborted(why)));
            }
            refusal.map(Err)
        });
        stream::unfold(Some((chunks, sender)), next).chain(end.filter_map(std::future::ready)).boxed()
    }

    /// Passes on the rows, and says what is wrong with them. Fails if the bytes are no copy of the forum.
    ///
    /// Messages stay as the peer has them. Subscriptions and the rules on who may subscribe are corrected.
    pub fn read(
        &self,
        bytes: impl Read,
        visit: &mut dyn FnMut(&Kind) -> io::Result<()>,
    ) -> io::Result<Option<Flaw>> {
        Ok(self.examine(bytes, visit)?.damage)
    }

    fn examine(
        &self,
        bytes: impl Read,
        visit: &mut dyn FnMut(&Kind) -> io::Result<()>,
    ) -> io::Result<Verdict> {
        let (mut digester, mut batch, mut has_forum) = (Digester::default(), Vec::new(), false);
        let (mut after, mut last, mut wrong) = (0, 0, 0);
        // A row that does not decrypt is wrong even if it has no fingerprint.
        let mut unreadable = 0;
        let count = |rows: &[_], ids| {
            self.known.as_ref().map_or(0, |(before, now)| count_wrong([before, now], rows, ids))
        };
        let check = self.private_rows.as_deref();
        let mut awaited = check.map(PrivateRows::required_subscribers).unwrap_or_default();
        let mut is_false = false;
        let mut corrected = 0;
        let mut pass_on = |row: Option<&Kind>| {
            let missing = check.map(|check| check.missing_before(row, &mut awaited)).unwrap_or_default();
            let correction = check.and_then(|check| check.correction(row?));
            corrected += missing.len() + usize::from(correction.is_some());
            missing.iter().chain(correction.as_ref().or(row)).try_for_each(&mut *visit)
        };
        for row in read_checkpoint(bytes, self.header.forum_id) {
            let row = row?;
            pass_on(Some(&row))?;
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
                        match decrypt(self.message_key.as_ref(), &mut plain) {
                            Ok(()) => {
                                is_false |= check.is_some_and(|check| check.has_false_text(row, &plain))
                            }
                            Err(_) => unreadable += 1,
                        }
                        batch.push(plain);
                    }
                }
                _ => {}
            }
            digester.add(row);
        }
        pass_on(None)?;
        match u64::max(wrong + count(&batch, (after, u32::MAX)), unreadable) {
            0 if !has_forum => Err(io::Error::other("it lacks the forum's own row")),
            0 if digester.finish().sha256[..] != self.header.digest[..] => {
                Err(io::Error::other("its rows do not have the announced digest"))
            }
            wrong => Ok(self.verdict(wrong, is_false, corrected)),
        }
    }

    /// Corrected subscribers are no damage: nothing is lost, and honest copies differ from the list too after an accepted loss.
    fn verdict(&self, wrong: u64, has_false_texts: bool, corrected: usize) -> Verdict {
        if corrected > 0 {
            let forum = self.header.forum_id;
            tracing::warn!(forum, peer = %self.peer, rows = corrected, "a copy's subscribers differ from the hubs' list, which overrules them");
        }
        let damage = match wrong {
            0 => has_false_texts.then_some(Flaw::FalseTexts),
            wrong => Some(Flaw::WrongMessages(wrong)),
        };
        Verdict { damage, needs_correction: has_false_texts || corrected > 0 }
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
