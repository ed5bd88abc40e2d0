//! Reads a forum's messages by id, a page at a time.

use std::{net::IpAddr, time::Duration};

use loop_hub_gateway::CallError;
use loop_proto::{ids::ForumId, v1};
use tokio::time::Instant;

use crate::calls::Calls;

pub(super) const PAGE_WITHIN: Duration = Duration::from_secs(10);

/// A position in a forum.
pub(super) struct Walk {
    pub forum: ForumId,
    /// The last message that has been read.
    pub after: u32,
    /// `None`: there may be more.
    end: Option<Result<(), CallError>>,
}

impl Walk {
    pub const fn new(forum: ForumId, after: u32) -> Self {
        Self { forum, after, end: None }
    }

    /// Whether all messages have been read.
    pub const fn is_over(&self) -> bool {
        matches!(self.end, Some(Ok(())))
    }

    /// The next messages, read in the turn of the client `from`; `None`: there are no more.
    pub async fn next(
        &mut self,
        calls: &Calls,
        from: IpAddr,
    ) -> Result<Option<Vec<v1::MessageStored>>, CallError> {
        if let Some(end) = self.end.clone() {
            return end.map(|()| None);
        }
        let deadline = Instant::now() + PAGE_WITHIN;
        let mut rows = if calls.placement.is_deserted(self.forum) {
            let (mut rows, has_all) = in_window(calls, self.forum, deadline).await?;
            self.end = Some(if has_all { Ok(()) } else { Err(CallError::NoPeer) });
            rows.retain(|row| row.id > self.after);
            rows
        } else {
            let mut page = calls.windows.messages_above(from, self.forum, self.after, deadline).await?;
            self.end = (page.is_complete || page.messages.is_empty()).then_some(Ok(()));
            // A peer must not choose what is erased by naming other authors. The rest waits for an honest page.
            if page.is_refuted {
                let known =
                    calls.log.read(|state| state.known_messages(self.forum)).ok_or(CallError::NoPeer)?;
                page.messages.retain(|row| {
                    known.with_ids(row.id..=row.id).any(|print| *print == known.fingerprint(row))
                });
                self.end = Some(Err(CallError::NoPeer));
            }
            page.messages
        };
        self.after = rows.iter().map(|row| row.id).max().unwrap_or(self.after);
        rows.retain(|row| row.active);
        Ok(Some(rows))
    }
}

/// The messages in a forum's window, and whether these are all. The hubs keep the window of a forum whose peers are all away, and it is all
/// that readers see until one returns.
pub(super) async fn in_window(
    calls: &Calls,
    forum: ForumId,
    deadline: Instant,
) -> Result<(Vec<v1::MessageStored>, bool), CallError> {
    let read = calls.windows.read(Some(forum), deadline, |view| {
        let rows = view.window.into_iter().flat_map(|window| window.active_before(None));
        Ok((rows.cloned().collect(), view.window.is_some_and(|window| window.below().is_none())))
    });
    read.await
}
