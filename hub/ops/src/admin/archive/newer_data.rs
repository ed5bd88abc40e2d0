//! Finds the peers whose folder `forgotten` has messages or an archive that this server lacks.
//!
//! The folder alone proves nothing: it may hold only what the server has, or what another peer has already given back. So each hub
//! compares it with its own state. It remembers one lacking forum for each peer, and looks for another when that one is back.
//! The same look finds the archives in that folder which a former recovery key opens, because no rotation replaces those.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_archive::{Cipher, Error};
use loop_peer_store::saved_forums::{Entry, PART_BYTES, Part, SUMMARY_MESSAGES};
use loop_proto::{
    backoff::Backoff,
    ids::PeerId,
    v1::{self, archive_call::Kind},
};
use prost::Message;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::requests::recovery_key;
use crate::{
    admin::{context::AdminContext, import::lacks_saved_messages},
    archive::{Link, open_with_former_key},
    archive_progress::NewerData,
};

const TICK: Duration = Duration::from_secs(1);
/// A folder mostly changes just after its peer has connected, so the pause between two looks grows.
const BACKOFF: Backoff = Backoff::new(TICK, Duration::from_secs(300));

/// Runs on every hub, for as long as it does.
pub fn watch_newer_data(cx: AdminContext) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut watchers = BTreeMap::new();
        loop {
            cx.log.next_tick(TICK).await;
            let peers = cx.health.peers_with_forgotten_data();
            watchers.retain(|peer, _| peers.contains(peer));
            cx.health.archive.newer_data.lock().retain(|peer, _| peers.contains(peer));
            let has_discarded = |peer: &PeerId| {
                let status = cx.mesh.presence.find(*peer).and_then(|at| at.status());
                status.is_some_and(|status| status.leftovers().all(|kind| kind != v1::Leftover::Forgotten))
            };
            let keepers = cx.log.read(|state| cx.mesh.presence.with_former_archive(state));
            for peer in keepers.into_iter().filter(has_discarded) {
                cx.mesh.presence.former_archives.lock().insert(peer, false);
            }
            for peer in peers {
                watchers
                    .entry(peer)
                    .or_insert_with(|| AbortOnDropHandle::new(tokio::spawn(watch(cx.clone(), peer))));
            }
        }
    })
}

async fn watch(cx: AdminContext, peer: PeerId) {
    let mut folder = Folder { link: Link::new(&cx.archive(), peer), cx, compared: None };
    let mut pause = BACKOFF.first;
    loop {
        if let Err(error) = folder.compare().await {
            tracing::debug!(%peer, %error, "cannot read the folder `forgotten`");
            folder.cx.health.archive.newer_data.lock().entry(peer).or_insert(NewerData::Unknown);
            folder.compared = None;
        }
        sleep(pause).await;
        pause = BACKOFF.next(pause);
    }
}

/// One peer's folder `forgotten`.
struct Folder {
    cx: AdminContext,
    link: Link,
    /// The list of its contents that was last compared to its end, and the time of the last rotation before that.
    compared: Option<(Bytes, u64)>,
}

impl Folder {
    /// Returns only when the server lacks none of the saved messages.
    async fn compare(&mut self) -> Result<(), Error> {
        let list = self.read(Part::default()).await?;
        let compared = Some((list.clone(), self.cx.log.read(|state| state.secrets().rotated_at_ms)));
        if self.compared == compared {
            return Ok(());
        }

        let text = String::from_utf8_lossy(&list).into_owned();
        let entries: Vec<Entry> = text.lines().filter_map(Entry::parse).collect();
        // The list of a peer with thousands of forums does not fit into one answer.
        let is_recovered = self.cx.log.read(|state| state.archive_epoch() > 0);
        let mut rest = (is_recovered && !entries.contains(&Entry::End)).then_some(NewerData::Unknown);
        // The archives come first, because the wait for a forum's messages may never end.
        let mut has_former_key = false;
        for entry in &entries {
            let Entry::Archive(number) = *entry else { continue };
            let (head, is_under_former_key) = self.open_head(number).await?;
            has_former_key |= is_under_former_key;
            if head.is_some_and(|head| self.is_newer(&head)) {
                rest = Some(NewerData::Archive(number));
            }
        }
        self.note_former_key(has_former_key);

        for entry in entries {
            if let Entry::Forum(saved) = entry
                && is_recovered
            {
                self.await_messages(Part::summary(saved)).await?;
            }
        }

        let mut found = self.cx.health.archive.newer_data.lock();
        found.remove(&self.link.peer);
        found.extend(rest.map(|rest| (self.link.peer, rest)));
        self.compared = compared;
        Ok(())
    }

    /// Reports a saved forum for as long as the server lacks some of its newest messages.
    async fn await_messages(&self, summary: Part) -> Result<(), Error> {
        let mut saved = v1::ReclaimRequest::decode(self.read(summary).await?)
            .map_err(|error| Error::Content(error.to_string()))?;
        saved.messages.truncate(SUMMARY_MESSAGES);
        saved.messages.shrink_to_fit();
        while self.cx.log.read(|state| lacks_saved_messages(state, &saved)) {
            self.cx.health.archive.newer_data.lock().insert(self.link.peer, NewerData::Messages);
            self.cx.log.next_tick(TICK).await;
        }
        Ok(())
    }

    /// Returns the head of an archive if it is this server's, and whether a former recovery key may open it.
    async fn open_head(&self, number: u64) -> Result<(Option<v1::ArchiveHead>, bool), Error> {
        let sealed = self.read(Part::head(number)).await?;
        let Ok(key) = recovery_key(&self.cx) else { return Ok((None, false)) };
        Ok(match Cipher::new(&key).open_head(&sealed) {
            Err(Error::WrongKey) => {
                let head = open_with_former_key(&self.cx.archive().config, &sealed);
                // The hubs need not know all their former secrets.
                let has_rotated = self.cx.log.read(|state| state.secrets().peers_renew_from_ms > 0);
                let is_under_former_key = head.is_some() || has_rotated;
                (head, is_under_former_key)
            }
            opened => (opened.ok(), false),
        })
    }

    fn note_former_key(&self, has_former_key: bool) {
        self.cx.mesh.presence.former_archives.lock().insert(self.link.peer, has_former_key);
    }

    fn is_newer(&self, head: &v1::ArchiveHead) -> bool {
        let index = self.cx.log.state().position().index;
        self.cx.log.read(|state| {
            // The present history contains what a recovery at this moment would keep.
            let present = state.recovery(index, 0);
            !state.archive().recoveries.iter().chain([&present]).any(|end| loop_archive::has_kept(end, head))
        })
    }

    async fn read(&self, part: Part) -> Result<Bytes, Error> {
        let data = self.link.call(Kind::Piece(part.name().into())).await?.data;
        if data.len() as u64 > PART_BYTES {
            return Err(Error::Content("its answer is too long".to_owned()));
        }
        Ok(data)
    }
}
