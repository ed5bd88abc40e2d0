//! gRPC's `Watch`: new messages after a bookmark, with the edits and deletions that the forum's events name.

use std::sync::Arc;

use futures::{StreamExt, future::BoxFuture, stream};
use loop_atomjump::{Followed, Page, ReadView, Session, follow};
use loop_hub_gateway::{self as gateway, CallError, ClientCall, EventCursor, ForumError};
use loop_proto::{ids::ForumId, v1};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::{
    events::{Batch, Follower, LOOK_WITHIN},
    parts::Calls,
};
use crate::windows::{HubView, Missing};

struct Program {
    follower: Box<Follower>,
    followed: Followed,
    /// That of the last event.
    bookmark: v1::Bookmark,
}

impl Calls {
    /// Where the changes after a bookmark begin.
    pub fn cursor_of(&self, after: Option<&v1::Bookmark>) -> Option<EventCursor> {
        after.and_then(|after| self.log.read(|state| cursor_of(state, after)))
    }

    /// What has happened since `after`, or happens from now on.
    pub fn follow(
        self: Arc<Self>,
        call: ClientCall,
        after: Option<v1::Bookmark>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<gateway::Followed, ForumError>> {
        Box::pin(async move {
            let Some(key) = call.forum else { return Ok(stream::empty().boxed()) };
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let cursor = self.cursor_of(after.as_ref());
            self.forum_of(&call).inspect(|forum| self.traffic.read(*forum));
            let (follower, followed) = (Follower::new(self, key, call, cursor), Followed::after(after));
            let mut program = Program { follower, followed, bookmark: v1::Bookmark::default() };
            let batch = program.follower.look(deadline).await?;
            let first = program.event(&batch, deadline).await?;
            let following =
                stream::try_unfold(program, async |mut program: Program| match program.next().await {
                    // The edge tells the program to go on at another hub.
                    Err(ForumError::Unserved(_)) => Ok(None),
                    event => Ok(Some((event?, program))),
                });
            Ok(stream::iter([Ok(first)]).chain(following).boxed())
        })
    }
}

/// A client of an earlier release may have dropped the cursor, and gets all since its second.
fn cursor_of(state: &HubState, after: &v1::Bookmark) -> Option<EventCursor> {
    let by_time = || {
        let (mut before, mut last) = (state.trimmed_through(), state.newest());
        while before < last {
            let middle = before.midpoint(last);
            match state.records_after(middle).next().is_some_and(|record| record.at.seconds() < after.second)
            {
                true => before = middle + 1,
                false => last = middle,
            }
        }
        // If no retained record is older, trimmed ones may be from that second too.
        EventCursor::new(if before == state.trimmed_through() { 0 } else { before }, None, 0)
    };
    after.cursor.parse().ok().or_else(|| (after.second > 0).then(by_time))
}

impl Program {
    async fn next(&mut self) -> Result<v1::WatchEvent, ForumError> {
        loop {
            let batch = if self.followed.is_behind() { Vec::new() } else { self.follower.next().await? };
            let event = Box::pin(self.event(&batch, Instant::now() + LOOK_WITHIN)).await?;
            let is_empty = event.messages.is_empty() && event.hidden.is_empty() && event.changed.is_empty();
            // A heartbeat keeps the bookmark within the retained log.
            if !is_empty || event.gap || has(&batch, |event| event.r#type == "heartbeat") {
                return Ok(event);
            }
        }
    }

    /// The next new messages, and the changes in `batch`.
    async fn event(&mut self, batch: &Batch, deadline: Instant) -> Result<v1::WatchEvent, ForumError> {
        let Follower { calls, key, session_id, from, asked, cursor, .. } = &mut *self.follower;
        let forum = calls.log.read(|state| state.forum_by_key(*key));
        asked.set_place(forum, calls.log.now());
        let (rows, is_whole) = changed_rows(calls, forum, batch, deadline).await;
        let (asked, before) = (&*asked, &self.followed);
        let look = |session: Session<'_>, view: &HubView<'_>| {
            if session.is_shut_out_of(view.forum()) {
                return Ok::<_, Missing>(None);
            }
            let mut changed = Page::begin(asked, session, view, rows.len());
            rows.iter().for_each(|row| changed.take(row));
            Ok(Some((follow(asked, session, view, before)?, changed.values())))
        };
        let found = calls.look(session_id, *from, forum, deadline, look).await?;
        let ((followed, news), mut changed) = found.ok_or(ForumError::ShutOut)?;
        let v1::WatchEvent { mut messages, bookmark, gap, changed: seen, .. } = news.unwrap_or_default();
        changed.retain(|one| messages.iter().all(|new| new.id != one.id));
        // The program may have got a message with a reaction that was taken back before the events were read.
        let is_added =
            |id| has(batch, |event| event.message.as_ref().is_some_and(|message| message.id == id));
        let undone =
            seen.into_iter().filter(|one| is_added(one.id) && rows.iter().all(|row| row.id != one.id));
        changed.extend(undone);
        calls.add_roles(Some(*key), messages.iter_mut().chain(&mut changed));
        self.followed = followed;
        let cursor = cursor.map(|cursor| cursor.to_string()).unwrap_or_default();
        self.bookmark = v1::Bookmark { cursor, ..bookmark.unwrap_or_else(|| self.bookmark.clone()) };
        Ok(v1::WatchEvent {
            messages,
            hidden: batch.iter().flat_map(|one| one.event.ids.iter().copied()).collect(),
            changed,
            gap: gap || !is_whole || has(batch, |event| event.r#type == "reset"),
            bookmark: Some(self.bookmark.clone()),
        })
    }
}

fn has(batch: &Batch, is_wanted: impl Fn(&v1::ForumEvent) -> bool) -> bool {
    batch.iter().any(|one| is_wanted(&one.event))
}

/// The rows of the messages that `batch` has changed, and whether all could be read.
async fn changed_rows(
    calls: &Calls,
    forum: Option<ForumId>,
    batch: &Batch,
    deadline: Instant,
) -> (Vec<v1::MessageStored>, bool) {
    let mut rows = Vec::new();
    for event in batch.iter().map(|one| &one.event) {
        let Some((forum, message)) = forum.zip(event.message.as_ref()) else { continue };
        // The program may have had the first version of a message that is new to the events.
        if event.r#type == "changed" || message.edited || !message.reactions.is_empty() {
            match calls.windows.find_message(forum, message.id, deadline).await {
                Ok(row) => rows.extend(row),
                Err(_) => return (rows, false),
            }
        }
    }
    (rows, true)
}
