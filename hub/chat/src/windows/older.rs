//! Older messages than a window has, in pages from replicas.

use std::{net::IpAddr, sync::Arc};

use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use loop_atomjump::restored;
use loop_hub_gateway::CallError;
use loop_net::turns::Turn;
use loop_proto::{
    ids::{ForumId, PeerId},
    v1,
};
use loop_raft_store::machine::HubState;
use tokio::time::{Instant, timeout_at};

use super::{
    LOADED_WITHIN, PAGES_MAX, Windows,
    check::{self, DAMAGED, Which},
    question::Question,
    slot::{SharedSlot, in_background},
    view::{Older, Position},
};
use crate::access::Grant;

/// Messages in one page from below a window: usually a hundred and fifty kilobytes, for which others who use the same line wait.
pub(super) const PAGE_MESSAGES: usize = 500;

impl Windows {
    /// The older messages that are kept with a window.
    pub(super) fn older_in(&self, slot: &SharedSlot) -> Arc<Older> {
        let kept = slot.older();
        let older = self.unless_suspended(&kept);
        if !Arc::ptr_eq(&kept, &older) {
            slot.keep_older(&kept, &older);
        }
        older
    }

    /// Older messages than a window has; none, if a peer has sent some of them that is suspended.
    pub(super) fn unless_suspended(&self, older: &Arc<Older>) -> Arc<Older> {
        match older.sent_by.iter().any(|peer| self.cache.is_suspended(*peer)) {
            true => Arc::default(),
            false => older.clone(),
        }
    }

    /// Waits for a turn to get older messages. Whoever looks at a window waits for nobody's.
    pub(super) async fn turn(&self, from: IpAddr, deadline: Instant) -> Result<Turn, CallError> {
        self.long_answers.wait(from, deadline).await.ok_or(CallError::Timeout)
    }

    /// These older messages with a page more, of what stands below this place. It outlives whoever waits for it, like the load of a window,
    /// and whoever needs the same page waits for the same one.
    pub(super) async fn more_of(
        self: &Arc<Self>,
        forum: ForumId,
        older: &Arc<Older>,
        place: Position,
        turn: &Arc<Turn>,
        deadline: Instant,
    ) -> Result<Arc<Older>, CallError> {
        let slot = self.cache.enter(forum);
        let begin = || {
            in_background(self.clone().page_below(forum, slot.clone(), older.clone(), place, turn.clone()))
        };
        let paging = slot.paging(older, place, begin);
        timeout_at(deadline, paging).await.map_err(|_| CallError::Timeout)?
    }

    async fn page_below(
        self: Arc<Self>,
        forum: ForumId,
        slot: SharedSlot,
        before: Arc<Older>,
        place: Position,
        _turn: Arc<Turn>,
    ) -> Result<Arc<Older>, CallError> {
        let _under_way = PageUnderWay(&slot, &before);
        let deadline = Instant::now() + LOADED_WITHIN;
        let (peer, page) = self.page(forum, Which::Newest(Some(place)), PAGE_MESSAGES, deadline).await?;
        let mut older = Older::clone(&before);
        older.take(place, peer, check::rows(page.messages), page.is_complete);
        older.is_enough = older.sent_by.len() >= PAGES_MAX;
        // Whoever sends few messages at a time hides what is below them: then the next reader may ask somebody else.
        let are_full = older.is_complete || older.rows.len() == older.sent_by.len() * PAGE_MESSAGES;
        let older = Arc::new(older);
        if are_full {
            slot.keep_older(&before, &older);
            self.cache.resize(forum, &slot, slot.bytes());
        }
        Ok(older)
    }

    /// One message: from the window, or else from a replica.
    pub(crate) async fn row(
        &self,
        grant: Grant,
        id: u32,
        deadline: Instant,
    ) -> Result<Option<v1::MessageStored>, CallError> {
        let forum = grant.forum();
        let slot = self.cache.table.lock().get(forum);
        // A hidden row may only keep the place of a refuted one.
        let cached = slot
            .and_then(|slot| slot.message(id))
            .filter(|(row, _)| row.message.active || !self.lacks_rows(forum));
        if let Some((row, _)) = cached {
            return Ok(Some(row.message.clone()));
        }
        let (_, page) = self.page(forum, Which::Above(id.saturating_sub(1)), 1, deadline).await?;
        let is_unreadable = page.unreadable.contains(&id);
        let found = page.messages.into_iter().find(|message| message.id == id && message.active);
        let exists = |state: &HubState| {
            state.known_messages(forum).is_some_and(|known| known.with_ids(id..=id).next().is_some())
        };
        if found.is_none() && page.is_refuted && (is_unreadable || self.cache.state.read(exists)) {
            Err(DAMAGED)
        } else {
            Ok(found)
        }
    }

    /// One message without a fingerprint, as an anchor has it or else most of the serving copies, so that it can go into the log.
    pub(crate) async fn agreed_message(
        &self,
        forum: ForumId,
        id: u32,
        deadline: Instant,
    ) -> Result<Option<v1::MessageStored>, CallError> {
        let asked = self.cache.state.read(|state| {
            let is_anchor = |peer| state.peer(peer).is_some_and(|peer| peer.anchor_of.is_some());
            let serving: Vec<_> = state.forum(forum)?.serving().map(|peer| (peer, is_anchor(peer))).collect();
            Some((Question::new(state, forum, Which::Above(id.saturating_sub(1)), 1)?, serving))
        });
        let (question, serving) = asked.ok_or(CallError::NoPeer)?;
        let mut answers: FuturesUnordered<_> = serving
            .iter()
            .map(|&(peer, is_anchor)| {
                question.ask(&self.rows, vec![peer], deadline).map(move |sent| (sent, is_anchor))
            })
            .collect();
        let mut rows = Vec::new();
        while let Some((sent, is_anchor)) = answers.next().await {
            let Ok((_, page)) = sent else { continue };
            if page.unreadable.contains(&id) {
                continue;
            }
            let row =
                page.harmless().messages.into_iter().find(|row| row.id == id && row.active).map(restored);
            rows.push(row.clone());
            if is_anchor || rows.iter().filter(|other| **other == row).count() * 2 > serving.len() {
                return Ok(row);
            }
        }
        Err(CallError::NotNow(
            "most of a forum's copies must be there, and agree on a message without a fingerprint",
        ))
    }

    /// Messages above an id as this peer's copy has them, also an outdated one. They are compared with nothing and not made harmless, so
    /// they are not for readers.
    pub(super) async fn page_above(
        &self,
        peer: PeerId,
        forum: ForumId,
        id: u32,
        deadline: Instant,
    ) -> Result<(Vec<v1::MessageStored>, bool), CallError> {
        let question = |state: &HubState| Question::new(state, forum, Which::Above(id), PAGE_MESSAGES);
        let question = self.cache.state.read(question).ok_or(CallError::NoPeer)?;
        let (_, page) = question.even_if_outdated().ask(&self.rows, vec![peer], deadline).await?;
        if page.unreadable.is_empty() { Ok((page.messages, page.is_complete)) } else { Err(DAMAGED) }
    }
}

/// A page of older messages. Once it is over, nobody waits for it any more.
struct PageUnderWay<'a>(&'a SharedSlot, &'a Arc<Older>);

impl Drop for PageUnderWay<'_> {
    fn drop(&mut self) {
        self.0.end_paging(self.1);
    }
}
