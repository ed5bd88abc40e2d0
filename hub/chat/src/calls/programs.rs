//! Reads a page of a forum's messages, from the cache as far as that reaches, and then from a replica.

use std::ops::Bound;

use futures::future::BoxFuture;
use loop_atomjump::{Page, Session};
use loop_hub_gateway::{Asker, CallError, ForumError};
use loop_proto::{
    ids::{ForumId, MessageId},
    v1,
};
use tokio::time::Instant;

use super::{descriptions::Origin, parts::Calls, read::Entered};
use crate::windows::{DAMAGED, HubView, LOADED_MESSAGES, Walk};

/// Where a message stands in its forum: its second and its id.
pub(super) type Place = (u64, u32);

impl Calls {
    /// At most `limit` messages, newest first; only what stands before the one that is named.
    pub fn messages(
        &self,
        asker: Asker,
        before: Option<MessageId>,
        limit: usize,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::ReadReply, ForumError>> {
        Box::pin(async move {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let Some(forum) = self.reads_in(&asker) else { return Ok(v1::ReadReply::default()) };
            let ip = asker.client.fake_ip();
            match self
                .page(&asker, &ip, forum, before.map_or(Bound::Unbounded, Bound::Excluded), limit, deadline)
                .await
            {
                // In this moment: there is nothing in it any more.
                Err(_) if self.log.read(|state| state.was_closed(forum)) => Ok(v1::ReadReply::default()),
                page => {
                    let page = page?.ok_or(ForumError::ShutOut)?;
                    let mut messages = page.values();
                    self.complete_values(Origin::of(&asker, deadline), &mut messages, page.rows()).await;
                    Ok(v1::ReadReply { messages, incomplete: self.windows.lacks_rows(forum) })
                }
            }
        })
    }

    /// Reads from the forum's window as far as that goes, and then from a replica. Returns `None` for whoever may not read it.
    ///
    /// `ip` is the fake address of the asker's session. The page ends at the message `newest`, or else with the forum's newest one.
    pub(super) async fn page<'a>(
        &self,
        asker: &Asker,
        ip: &'a str,
        forum: ForumId,
        newest: Bound<MessageId>,
        limit: usize,
        deadline: Instant,
    ) -> Result<Option<Page<'a>>, CallError> {
        let place = match newest {
            Bound::Included(id) | Bound::Excluded(id) => {
                self.windows.position(forum, id.get(), deadline).await?
            }
            Bound::Unbounded => None,
        };
        let is_included = matches!(newest, Bound::Included(_));
        let before = place.map(|(at_s, id)| (at_s, id.saturating_add(is_included.into())));
        self.page_between(asker, ip, forum, (None, before), limit, deadline).await
    }

    /// The same before a place. With a place to begin `after`, it has the oldest messages between the two.
    pub(super) async fn page_between<'a>(
        &self,
        asker: &Asker,
        ip: &'a str,
        forum: ForumId,
        (after, before): (Option<Place>, Option<Place>),
        limit: usize,
        deadline: Instant,
    ) -> Result<Option<Page<'a>>, CallError> {
        let begin = |session: Session<'_>, view: &HubView<'_>| {
            let mut page = Page::begin(ip, session, view, limit).behind(after);
            view.window
                .into_iter()
                .flat_map(|window| window.active_before(before))
                .for_each(|message| page.take(message));
            Ok(page)
        };
        let enter = |messages| {
            self.enter(
                &asker.client.session_id,
                asker.client.address,
                Some(forum),
                messages,
                deadline,
                &begin,
            )
        };
        let mut entered = enter(if before.is_some() { LOADED_MESSAGES } else { limit }).await?;
        // More rows in the window serve the next reader too.
        if before.is_none()
            && entered.as_ref().is_some_and(|short| !short.found.is_full() && short.floor.is_some())
        {
            entered = Box::pin(enter(LOADED_MESSAGES)).await?;
        }
        let Some(Entered { found: mut page, grant, floor }) = entered else { return Ok(None) };
        let Some((grant, floor)) = grant.zip(floor) else { return Ok(Some(page)) };
        // With `after`, the caller puts `before` two pages above it, and all rows between the two are read.
        // A quarter more stands in for the rows that the reader may not see.
        let lacking = if after.is_some() { 2 * limit } else { limit.saturating_sub(page.rows().len()) };
        let mut older = Walk::down(&self.windows, grant, before.map_or(floor, |before| before.min(floor)))
            .expecting(lacking + lacking / 4 + 1)
            .for_client(asker.client.address, deadline);
        while !page.is_full() {
            // Boxed, because most pages come from the window alone.
            match Box::pin(older.next()).await {
                Ok(Some(rows)) => rows.iter().for_each(|row| page.take(row)),
                // A list shows the rest, and says that it is incomplete.
                Ok(None) | Err(DAMAGED) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(Some(page))
    }
}
