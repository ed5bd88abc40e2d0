//! The one reader of a forum's history: page after page, in either direction, and compared with the fingerprints.
//!
//! A refuted row is never handed out. The walk goes on behind it, and then ends with [`DAMAGED`].

use std::{
    net::{IpAddr, Ipv4Addr},
    ops::Deref,
    sync::Arc,
};

use loop_atomjump::find::Sought;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1,
};
use loop_raft_store::machine::Verification;
use tokio::time::Instant;

use super::{
    LOADED_WITHIN, Windows,
    check::{DAMAGED, Page, Which},
    older::PAGE_MESSAGES,
    view::Position,
};
use crate::access::Grant;

/// A row that the fingerprints did not refute when it was read.
pub(crate) struct CheckedRow {
    row: v1::MessageStored,
    verification: Verification,
    is_from_trusted_peer: bool,
}

impl CheckedRow {
    /// Whether it is more than one volunteer's word.
    pub fn is_certain(&self) -> bool {
        self.verification == Verification::Verified || self.is_from_trusted_peer
    }

    pub fn into_inner(self) -> v1::MessageStored {
        self.row
    }
}

impl Deref for CheckedRow {
    type Target = v1::MessageStored;

    fn deref(&self) -> &Self::Target {
        &self.row
    }
}

/// Where the rows come from.
pub(crate) enum Source<'a> {
    Replicas,
    /// Replicas send whole pages, and the hub keeps them for the next search. Of kept rows, only those with these words are handed out.
    Kept(&'a Sought),
    /// What replicas find; only these trusted peers, if some are named.
    Search(&'a Sought, Option<Vec<PeerId>>),
    /// The hubs keep the window of a forum whose peers are all away, and it is all that readers see until one returns.
    Window,
}

/// A position in a forum.
pub(crate) struct Walk<'a> {
    windows: &'a Arc<Windows>,
    forum: ForumId,
    next: Which,
    pub source: Source<'a>,
    /// The next page from replicas has at most so many messages.
    page_messages: usize,
    /// In whose turns the pages are read. The hub's own jobs count as one more client.
    client: IpAddr,
    /// `None`: each page has a time of its own.
    deadline: Option<Instant>,
    is_exhausted: bool,
    /// Why rows are missing among those that were handed out.
    loss: Option<CallError>,
    is_verified: bool,
}

impl<'a> Walk<'a> {
    /// The messages above an id, the lowest first.
    pub fn up(windows: &'a Arc<Windows>, grant: Grant, after: u32) -> Self {
        Self {
            windows,
            forum: grant.forum(),
            next: Which::Above(after),
            source: Source::Replicas,
            page_messages: PAGE_MESSAGES,
            client: Ipv4Addr::UNSPECIFIED.into(),
            deadline: None,
            is_exhausted: false,
            loss: None,
            is_verified: true,
        }
    }

    /// The messages before a place, the newest first.
    pub fn down(windows: &'a Arc<Windows>, grant: Grant, before: Position) -> Self {
        Self { next: Which::Newest(Some(before)), ..Self::up(windows, grant, 0) }
    }

    /// The same walk for somebody who waits for it.
    pub fn for_client(self, client: IpAddr, deadline: Instant) -> Self {
        Self { client, deadline: Some(deadline), ..self }
    }

    /// Returns the same walk for a reader who expects to need so many messages. If they need more, the further pages are full ones.
    pub fn expecting(self, messages: usize) -> Self {
        Self { page_messages: messages.clamp(1, PAGE_MESSAGES), ..self }
    }

    /// Lets the walk go on through [`Source::Kept`], and fits its next page to the rows that are missing there.
    pub fn use_kept_rows(&mut self, sought: &'a Sought) {
        self.source = Source::Kept(sought);
        // Usually only the few rows are missing that have left the window since the last search.
        let slot = self.windows.cache.table.lock().get(self.forum);
        let known = self.windows.cache.state.read(|state| state.known_messages(self.forum));
        let Some((slot, known)) = slot.zip(known) else { return };
        let missing = slot.searched.lock().missing_below(&known, self.position());
        if (1..PAGE_MESSAGES).contains(&missing) {
            self.page_messages = missing;
        }
    }

    /// The same walk through the window alone, if the forum's peers are all away.
    pub fn deserted(self, is_deserted: bool) -> Self {
        if is_deserted { Self { source: Source::Window, ..self } } else { self }
    }

    /// Whether all messages have been handed out.
    pub const fn is_over(&self) -> bool {
        self.is_exhausted && self.loss.is_none()
    }

    /// Whether the fingerprints vouch that nothing is missing so far, apart from what a search leaves out.
    pub const fn is_verified(&self) -> bool {
        self.is_verified && self.loss.is_none()
    }

    /// The last message that was read. A walk by id knows no date.
    pub fn position(&self) -> Position {
        match self.next {
            Which::Newest(before) => before.unwrap_or_default(),
            Which::Above(id) => (0, id),
        }
    }

    /// The id behind which a later walk can go on without having missed anything.
    pub fn bookmark(&self) -> Result<u32, CallError> {
        self.loss.clone().map_or(Ok(self.position().1), Err)
    }

    /// The next messages; `None`: there are no more.
    pub async fn next(&mut self) -> Result<Option<Vec<CheckedRow>>, CallError> {
        if self.is_exhausted {
            return self.loss.clone().map_or(Ok(None), Err);
        }
        if let Some(matches) = self.search_kept_rows() {
            return Ok(Some(matches));
        }
        let (sender, mut page) = self.fetch().await?;
        self.is_exhausted = page.is_complete || page.messages.is_empty();
        self.is_verified &= page.is_verified || matches!(self.source, Source::Search(..));
        if page.is_refuted {
            self.loss = Some(DAMAGED);
        }
        if let Some(last) = page.messages.last() {
            self.next = self.next.behind(last);
        }

        // Refuted and deleted rows have kept only their places.
        page.messages.retain(|row| row.active);
        let (known, is_from_trusted_peer) = self.windows.cache.state.read(|state| {
            (state.known_messages(self.forum), sender.is_some_and(|peer| state.is_trusted(peer)))
        });
        if matches!(self.source, Source::Kept(_)) {
            self.keep_rows(&page.messages);
        }
        let verifications = match known {
            _ if page.is_verified => vec![Verification::Verified; page.messages.len()],
            Some(known) => known.verify_all(&page.messages),
            None => vec![Verification::Unverifiable; page.messages.len()],
        };
        let rows = page.messages.into_iter().zip(verifications);
        Ok(Some(
            rows.map(|(row, verification)| CheckedRow { row, verification, is_from_trusted_peer }).collect(),
        ))
    }

    /// Goes on through the rows that earlier searches have kept. Returns `None` if the next row must be fetched.
    fn search_kept_rows(&mut self) -> Option<Vec<CheckedRow>> {
        let Source::Kept(sought) = self.source else { return None };
        let cache = &self.windows.cache;
        let slot = cache.table.lock().get(self.forum)?;
        let (known, key, tombstones) = cache.state.read(|state| {
            Some((
                state.known_messages(self.forum)?,
                state.forum(self.forum)?.key,
                state.tombstones().clone(),
            ))
        })?;
        let run = slot.searched.lock().search(&known, self.position(), sought)?;
        self.next = Which::Newest(Some(run.end));
        self.is_exhausted = run.is_last;

        let matches = run.matches.iter().map(|row| &row.message);
        let shown = matches.filter(|row| !tombstones.covers(key, row.id, row.shouted_at_s)).cloned();
        let verified =
            |row| CheckedRow { row, verification: Verification::Verified, is_from_trusted_peer: false };
        Some(shown.map(verified).collect())
    }

    fn keep_rows(&self, rows: &[v1::MessageStored]) {
        let cache = &self.windows.cache;
        let known = || cache.state.read(|state| state.known_messages(self.forum));
        let slot = cache.table.lock().get(self.forum);
        let Some((slot, before)) = slot.zip(known()) else { return };
        // Applying the log needs this lock too, so it is released after each row.
        for row in rows {
            slot.searched.lock().keep(&before, row);
        }
        // A message may have been erased while its row was on its way.
        let after = known();
        slot.searched.lock().forget_outdated(after.as_ref());
        cache.resize(self.forum, &slot, slot.bytes());
    }

    async fn fetch(&mut self) -> Result<(Option<PeerId>, Page), CallError> {
        let Self { windows, forum, next, .. } = *self;
        let deadline = self.deadline.unwrap_or_else(|| Instant::now() + LOADED_WITHIN);
        match &self.source {
            Source::Replicas | Source::Kept(_) => {
                let _turn = windows.turn(self.client, deadline).await?;
                let (peer, page) = windows.page(forum, next, self.page_messages, deadline).await?;
                (windows.charge_rows)(self.client, page.messages.len());
                self.page_messages = PAGE_MESSAGES;
                Ok((Some(peer), page))
            }
            Source::Search(sought, only) => {
                // The hub does not see how many rows the peer looks through, so it counts a full page.
                (windows.charge_rows)(self.client, PAGE_MESSAGES);
                Ok((None, windows.found_by(forum, self.position(), sought, only.as_deref(), deadline).await?))
            }
            Source::Window => {
                let read = windows.read(Some(forum), deadline, |view| {
                    let rows = view.window.into_iter().flat_map(|window| window.active_before(None));
                    let rows = rows.filter(|row| next.includes((row.shouted_at_s, row.id)));
                    Ok((rows.cloned().collect(), view.window.is_some_and(|window| window.below().is_none())))
                });
                let (mut messages, has_all): (Vec<_>, _) = read.await?;
                if matches!(next, Which::Above(_)) {
                    messages.sort_by_key(|row| row.id);
                }
                self.loss = (!has_all).then_some(CallError::NoPeer);
                Ok((
                    None,
                    Page {
                        messages,
                        is_complete: true,
                        is_refuted: windows.lacks_rows(forum),
                        ..Page::default()
                    },
                ))
            }
        }
    }
}
