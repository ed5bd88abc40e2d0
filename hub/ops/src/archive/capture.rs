//! Puts a snapshot, and checked copies of forums and files, into one peer's archive.

use std::{
    io::{self, Write},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use futures::TryStreamExt;
use loop_archive::Generation;
use loop_peer_store::embedded::read_directory;
use loop_proto::{breakage::Bug, digest::Digester, ids::ForumId, v1};
use loop_raft_store::machine::{HubState, snapshot};
use tonic::Status;

use super::{
    context::ArchiveContext,
    earlier::has_intact,
    items::{Item, ItemId, Room, Source},
    link::Fault,
    upload::Upload,
};
use crate::{
    agreement::fresh,
    copy_verifier::{Flaw, reader},
    forum_copy::OpenCopy,
};

impl From<Status> for Fault {
    fn from(status: Status) -> Self {
        Self::Source(status.message().to_owned())
    }
}

/// Gathers items.
pub(super) struct Capture {
    pub cx: ArchiveContext,
    pub upload: Upload,
    pub items: v1::ArchiveItems,
}

impl Capture {
    /// Writes the base of a generation, with what has not changed since the `previous` one.
    ///
    /// An item that is out of reach is left for later. That excepts the users, and forums of the previous generation, which may have
    /// their last copy. With `keeps_previous`, that generation stays on the peer, so its forums can be left for later too.
    pub async fn base(
        mut self,
        (state, index): (HubState, u64),
        items: Vec<Item>,
        settings: v1::ArchiveSettings,
        previous: Option<Generation>,
        room: Room,
        keeps_previous: bool,
    ) -> Result<v1::Blob, Fault> {
        let next_forum = state.ids().forum;
        let snapshot = self.upload.stream(move |out| snapshot::write(&state, out)).await?;
        let mut excess = room.excess();
        for item in items {
            if excess > 0 && item.is_optional && self.has_other_copy(&item).await {
                excess = excess.saturating_sub(item.bytes);
                continue;
            }
            if previous.as_ref().is_some_and(|previous| self.reuse(&item, previous)) {
                continue;
            }
            let is_at_risk = matches!(item.id(), ItemId::Rows(id) if id != 0 && previous.as_ref().is_some_and(|previous| previous.covers(id)));
            if !is_at_risk && !room.admits(&item, self.upload.taken_bytes()) {
                continue;
            }
            match self.add(&item).await {
                Err(Fault::Source(why)) if is_at_risk && !keeps_previous => {
                    return Err(Fault::ForumAtRisk(why));
                }
                Err(Fault::Source(why)) if item.id() != ItemId::Rows(0) => {
                    tracing::debug!(why, "the archive lacks an item for now");
                }
                added => added?,
            }
        }
        if let Some(forum) =
            previous.filter(|_| !keeps_previous).and_then(|previous| self.newly_damaged(&previous))
        {
            return Err(Fault::ForumAtRisk(format!(
                "f{forum} is damaged on all its peers, so the archive keeps its intact copy: run `hubctl check`"
            )));
        }

        let (items, settings) =
            (self.upload.message(self.items).await?, self.upload.message(settings).await?);
        let base = v1::ArchiveBase {
            index,
            snapshot: Some(snapshot),
            items: Some(items),
            next_forum,
            settings: Some(settings),
        };
        let base = self.upload.message(base).await?;
        self.upload.flush(None).await?;
        Ok(base)
    }

    /// Takes over what another capture for the same peer has gathered.
    pub async fn merge(&mut self, other: Self) -> Result<(), Fault> {
        self.items.rows.extend(other.items.rows);
        self.items.files.extend(other.items.files);
        self.upload.merge(other.upload).await
    }

    /// Returns whether a peer can give an item now, so that the archive's copy is not the last one.
    async fn has_other_copy(&self, item: &Item) -> bool {
        match &item.source {
            Source::File { path, file } => self.cx.content.fetch(path, file).await.is_ok(),
            Source::Rows { forum_id, .. } => match ForumId::new(*forum_id) {
                Some(forum) => self.cx.open_copy(forum).await.is_ok(),
                None => false,
            },
        }
    }

    fn newly_damaged(&self, previous: &Generation) -> Option<u32> {
        let mut damaged = self.items.rows.iter().filter(|rows| rows.is_damaged).map(|rows| rows.forum_id);
        damaged.find(|forum| has_intact(previous, *forum))
    }

    fn reuse(&mut self, item: &Item, previous: &Generation) -> bool {
        match &item.source {
            Source::Rows { forum_id, newest_record } => {
                let is_same = |rows: &&v1::ArchivedRows| {
                    !rows.is_damaged
                        && (rows.newest_record == *newest_record || Bug::ArchiveReusesStale.is_on())
                };
                let rows = previous
                    .rows
                    .get(forum_id)
                    .filter(is_same)
                    .filter(|rows| self.upload.has(rows.facts.as_ref()));
                self.items.rows.extend(rows.cloned());
                rows.is_some()
            }
            Source::File { file, .. } => {
                let file =
                    previous.files.get(&file.hash).filter(|file| self.upload.has(file.content.as_ref()));
                self.items.files.extend(file.cloned());
                file.is_some()
            }
        }
    }

    /// Gets an item from the peers that have it. Rows are of a position that this hub has applied when this returns.
    pub async fn add(&mut self, item: &Item) -> Result<(), Fault> {
        match item.source {
            Source::File { ref path, ref file } => {
                let bytes = self.cx.content.fetch(path, file).await;
                let bytes = bytes.map_err(|_| {
                    Fault::Source("no peer gives an image or file: run `hubctl check`".into())
                })?;
                let content = self.upload.stream(move |out| out.write_all(&bytes)).await?;
                self.items
                    .files
                    .push(v1::ArchivedFile { sha256: file.hash.to_bytes(), content: Some(content) });
            }
            Source::Rows { forum_id, newest_record } => {
                let (name, rows) = match ForumId::new(forum_id) {
                    Some(forum) if self.cx.log.read(|state| state.forum(forum).is_none()) => return Ok(()),
                    Some(forum) => (forum.to_string(), self.forum(forum).await),
                    None if newest_record == 0 => (String::new(), Ok(v1::ArchivedRows::default())),
                    None => ("the users".to_owned(), self.users().await),
                };
                let rows = rows.map_err(|fault| match fault {
                    Fault::Source(_) | Fault::Work(_) => {
                        Fault::Source(format!("{name} cannot be read: {fault}"))
                    }
                    fault => fault,
                })?;
                if rows.cursor > self.cx.log.read(HubState::newest) {
                    return Err(Fault::Source(format!("the copy of {name} is ahead of the log")));
                }
                self.items.rows.push(v1::ArchivedRows { forum_id, newest_record, ..rows });
            }
        }
        Ok(())
    }

    /// A second attempt gets another peer's copy. If that is damaged too, it is still better than none.
    async fn forum(&mut self, forum: ForumId) -> Result<v1::ArchivedRows, Fault> {
        let rows = self.forum_from_one_peer(forum).await?;
        if rows.is_damaged { self.forum_from_one_peer(forum).await } else { Ok(rows) }
    }

    async fn forum_from_one_peer(&mut self, forum: ForumId) -> Result<v1::ArchivedRows, Fault> {
        let OpenCopy { expected, chunks, accuser } = self.cx.open_copy(forum).await?;
        let (cursor, bytes) = (expected.header.cursor, reader(self.upload.work, chunks).await?);
        let is_damaged = Arc::new(AtomicBool::new(false));
        let verdict = is_damaged.clone();
        let facts = self.upload.stream(move |out| {
            let damage =
                expected.read(bytes, &mut |row| out.write_row(row.clone())).inspect_err(|error| {
                    if error.kind() != io::ErrorKind::BrokenPipe {
                        accuser.accuse(&Flaw::Unreadable(error.to_string()));
                    }
                })?;
            if let Some(damage) = damage {
                accuser.accuse(&damage);
                verdict.store(true, Ordering::Relaxed);
            }
            Ok(())
        });
        let facts = Some(facts.await?);
        Ok(v1::ArchivedRows {
            cursor,
            facts,
            is_damaged: is_damaged.load(Ordering::Relaxed),
            ..Default::default()
        })
    }

    async fn users(&mut self) -> Result<v1::ArchivedRows, Fault> {
        let mut chunks = self.cx.transfer.keep_users().await?;
        let header = chunks.try_next().await?.and_then(|first| first.header).unwrap_or_default();
        fresh(&self.cx.log).await?;
        let bytes = reader(self.upload.work, chunks).await?;
        let facts = self.upload.stream(move |out| {
            let mut digester = Digester::default();
            for row in read_directory(bytes) {
                let row = row?;
                digester.add(row.clone());
                out.write_row(row)?;
            }
            let is_whole = digester.finish().sha256[..] == header.digest[..];
            is_whole.then_some(()).ok_or_else(|| io::Error::other("they do not have the announced digest"))
        });
        Ok(v1::ArchivedRows { cursor: header.cursor, facts: Some(facts.await?), ..Default::default() })
    }
}
