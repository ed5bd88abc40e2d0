//! Giving copies: a hub asks, this peer writes its copy to a file and sends it from there. Owns the files, how many
//! there are, and how many are sent at once. Never decides who may have one: hubs do.
//!
//! A file is kept for a while, because whoever gets it may come back for the rest of exactly that one.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loop_proto::{ids::ForumId, v1};
use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, mpsc, watch},
    time::{Instant, timeout},
};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    download::{CheckpointTransfer, DIRECTORY},
    link::Link,
    outbox::Outbox,
    parts::{self, CopyName},
};
use crate::{backend::Scope, config::HubAddr};

/// Copies given at once.
const AT_ONCE: usize = 4;
/// Files kept; each may be as large as a forum.
const KEPT_MAX: usize = 4;
/// A file that nobody has used for so long goes.
const KEPT_FOR: Duration = Duration::from_secs(600);
/// The same while the files are beyond the disk limit: long enough to mend a broken connection.
const KEPT_WITHOUT_ROOM: Duration = Duration::from_secs(5);
/// Pieces read ahead of the line.
const AHEAD: usize = 4;
/// How long to wait for the record the copy must contain.
const APPLIED_WITHIN: Duration = Duration::from_secs(10);

/// A copy that lies ready.
struct Ready {
    header: v1::CheckpointHeader,
    /// Open, so that it can still be read when it has been removed for another one's sake.
    file: File,
    path: PathBuf,
}

impl Drop for Ready {
    fn drop(&mut self) {
        // A later one may lie there by now; both are made whole before they get their name, and either may go.
        let _ = fs::remove_file(&self.path);
    }
}

type Making = Arc<tokio::sync::Mutex<Option<Arc<Ready>>>>;

/// The files that are kept, and those that are being made.
#[derive(Default)]
struct KeptCopies(Mutex<BTreeMap<CopyName, Kept>>);

struct Kept {
    making: Making,
    used_at: Instant,
}

impl Kept {
    /// It is being made, or on its way to somebody.
    fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.making) > 1
    }
}

impl KeptCopies {
    /// This copy, which stays as long as what is returned. Lets the one go that nobody has used for the longest time.
    fn take(&self, name: CopyName) -> Making {
        let mut kept = self.0.lock();
        let used_at = Instant::now();
        let entry = kept.entry(name).or_insert_with(|| Kept { making: Making::default(), used_at });
        entry.used_at = used_at;
        let making = Arc::clone(&entry.making);
        while kept.len() > KEPT_MAX {
            let idle = kept.iter().filter(|(_, kept)| !kept.is_in_use());
            let oldest = idle.min_by_key(|(_, kept)| kept.used_at).map(|(known, _)| *known);
            let Some(oldest) = oldest else { break };
            kept.remove(&oldest);
        }
        making
    }

    /// Lets those go that nobody has used lately.
    fn expire(&self, now: Instant) {
        self.0.lock().retain(|_, kept| {
            if kept.is_in_use() {
                kept.used_at = now;
            }
            now.duration_since(kept.used_at) < KEPT_FOR
        });
    }
}

/// All copies this peer gives.
pub struct CheckpointExport {
    transfer: Arc<CheckpointTransfer>,
    kept: KeptCopies,
    turns: Arc<Semaphore>,
    applied: watch::Sender<u64>,
    served_bytes: AtomicU64,
}

impl CheckpointExport {
    /// None yet.
    pub fn new(transfer: Arc<CheckpointTransfer>) -> Arc<Self> {
        let turns = Arc::new(Semaphore::new(AT_ONCE));
        Arc::new(Self {
            transfer,
            kept: KeptCopies::default(),
            turns,
            applied: watch::Sender::new(0),
            served_bytes: AtomicU64::new(0),
        })
    }

    /// Bytes of copies that were given since the last call.
    pub fn take_served_bytes(&self) -> u64 {
        self.served_bytes.swap(0, Ordering::Relaxed)
    }

    /// Everything up to here is applied.
    pub fn applied(&self, through: u64) {
        self.applied.send_if_modified(|applied| {
            let moved = *applied != through;
            *applied = through;
            moved
        });
    }

    /// Gives what is asked for, or says on `outbox` why not.
    pub fn give(self: &Arc<Self>, asked: v1::ExportRequest, hub: HubAddr, outbox: Outbox) {
        let giving = Arc::clone(self);
        let turn = Arc::clone(&self.turns).try_acquire_owned();
        self.transfer.jobs.spawn(async move {
            let given = match turn {
                Ok(_turn) => tokio::select! {
                    biased;
                    () = giving.transfer.ending.cancelled() => return,
                    given = giving.carry_out(&asked, &hub) => given,
                },
                Err(_) => Err("gives as many copies at once as it may".to_owned()),
            };
            if let Err(reason) = given {
                tracing::info!(forum = asked.forum_id, reason, "a copy was not given");
                refuse(&outbox, asked.relay_id, reason).await;
            }
        });
    }

    /// Files kept, and the most that may be.
    pub fn held(&self) -> (usize, usize) {
        (self.kept.0.lock().len(), KEPT_MAX)
    }

    /// Removes files that nobody has used lately.
    pub fn expire(&self, now: Instant) {
        self.kept.expire(now);
        let mut kept = self.kept.0.lock();
        let bytes = |kept: &Kept| Some(kept.making.try_lock().ok()?.as_ref()?.header.bytes);
        if !kept.is_empty() && !self.transfer.space.takes(kept.values().filter_map(bytes).sum(), false) {
            kept.retain(|_, kept| now.duration_since(kept.used_at) < KEPT_WITHOUT_ROOM);
        }
    }

    /// Removes the files that nobody is getting now. Returns whether none is left.
    pub fn drop_idle(&self) -> bool {
        let mut kept = self.kept.0.lock();
        kept.retain(|_, kept| kept.is_in_use());
        kept.is_empty()
    }

    async fn carry_out(&self, asked: &v1::ExportRequest, hub: &HubAddr) -> Result<(), String> {
        let mut applied = self.applied.subscribe();
        let far_enough = timeout(APPLIED_WITHIN, applied.wait_for(|applied| *applied >= asked.invitation_id));
        if !matches!(far_enough.await, Ok(Ok(_))) {
            return Err("has not come that far in the log".to_owned());
        }
        if let Some(forum) = ForumId::new(asked.forum_id) {
            let invitation = asked.invitation_id;
            tracing::info!(%forum, invitation, "another peer is invited to this forum: giving it a copy");
        }
        let name = CopyName { forum_id: asked.forum_id, invitation_id: asked.invitation_id };
        // Until all is given: whoever gets it may come back for the rest.
        let making = self.kept.take(name);
        let ready = self.ready(name, &making, &asked.sha256).await?;
        let header = &ready.header;
        let resumes = asked.sha256 == header.sha256 && asked.offset <= header.bytes;
        let offset = if resumes { asked.offset } else { 0 };
        let (pieces, outbound) = mpsc::channel(AHEAD);
        let mut link = Link::dial(&self.transfer.io, hub).await.map_err(|error| error.to_string())?;
        let reading = self.read(asked.relay_id, Arc::clone(&ready), offset, pieces);
        let sending = link.give_checkpoint(self.transfer.me(), ReceiverStream::new(outbound));
        match tokio::join!(reading, sending) {
            // The hub ended the call because it needs no more of it; it need not be told what it knows.
            (_, Err(error)) => {
                tracing::debug!(forum = asked.forum_id, %error, "giving a copy ended early");
                Ok(())
            }
            (Err(error), Ok(())) => Err(format!("cannot read its copy: {error}")),
            (Ok(()), Ok(())) => Ok(()),
        }
    }

    /// The file of this copy: the one that is kept, or a new one. `sha256`: of which somebody has a part already.
    async fn ready(&self, name: CopyName, making: &Making, sha256: &[u8]) -> Result<Arc<Ready>, String> {
        let mut made = making.lock().await;
        // The directory's copy is for any position: an old one serves only whoever has its beginning.
        let serves = |ready: &&Arc<Ready>| name != DIRECTORY || ready.header.sha256 == sha256;
        if let Some(ready) = made.as_ref().filter(serves) {
            return Ok(Arc::clone(ready));
        }
        *made = None;
        let ready = Arc::new(self.make(name).await?);
        *made = Some(Arc::clone(&ready));
        Ok(ready)
    }

    async fn make(&self, name: CopyName) -> Result<Ready, String> {
        let (backend, folder) = (Arc::clone(&self.transfer.backend), self.transfer.folder.clone());
        let scope = ForumId::new(name.forum_id).map_or(Scope::Directory, Scope::Forum);
        // An export is one read transaction, so it must not run aside.
        let made = self.transfer.io.blocking.run(move || {
            let (new, path) = folder.to_give(name).map_err(|error| error.to_string())?;
            let header = backend.export(scope, name.invitation_id, &new, &|_| {});
            let header = header.map_err(|error| {
                let _ = parts::remove(&new);
                error.to_string()
            })?;
            let open = || -> io::Result<Ready> {
                fs::rename(&new, &path)?;
                Ok(Ready { header, file: File::open(&path)?, path })
            };
            open().map_err(|error| error.to_string())
        });
        made.await.ok_or("the process is ending")?
    }

    async fn read(
        &self,
        relay_id: u64,
        ready: Arc<Ready>,
        mut offset: u64,
        pieces: mpsc::Sender<v1::GivenChunk>,
    ) -> io::Result<()> {
        let first = v1::CheckpointChunk { header: Some(ready.header.clone()), offset, ..Default::default() };
        let first = v1::GivenChunk { relay_id, chunk: Some(first) };
        if pieces.send(first).await.is_err() {
            return Ok(());
        }
        while offset < ready.header.bytes {
            let reading = Arc::clone(&ready);
            let read = self.transfer.io.blocking.run(move || parts::read_at(&reading.file, offset)).await;
            let data = read.ok_or(io::ErrorKind::Interrupted)??;
            if data.is_empty() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.transfer.throttle.pass(data.len()).await;
            let length = data.len() as u64;
            let chunk = v1::CheckpointChunk { header: None, offset, data: data.into() };
            let piece = v1::GivenChunk { chunk: Some(chunk), ..Default::default() };
            if pieces.send(piece).await.is_err() {
                return Ok(());
            }
            offset += length;
            self.served_bytes.fetch_add(length, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// Says that nothing will come.
pub async fn refuse(outbox: &Outbox, relay_id: u64, reason: impl Into<String>) {
    let refused = v1::ExportRefused { relay_id, reason: reason.into() };
    // A closed outbox means the connection is gone, and with it the relay.
    let _ = outbox.send(v1::peer_to_hub::Kind::ExportRefused(refused)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_stays_while_it_is_given_however_long_that_takes() {
        let (copies, start) = (KeptCopies::default(), Instant::now());
        let name = |forum_id| CopyName { forum_id, invitation_id: 1 };
        let there = || [1, 2, 9].map(|forum_id| copies.0.lock().contains_key(&name(forum_id)));
        let given = copies.take(name(1));
        (2..=9).for_each(|forum_id| drop(copies.take(name(forum_id))));
        assert_eq!(there(), [true, false, true], "others are asked for");
        copies.expire(start + 2 * KEPT_FOR);
        assert_eq!(there(), [true, false, false]);
        drop(given);
        copies.expire(start + 3 * KEPT_FOR - Duration::from_secs(1));
        assert_eq!(there(), [true, false, false], "somebody may come back for the rest");
        copies.expire(start + 3 * KEPT_FOR);
        assert_eq!(there(), [false; 3]);
    }
}
