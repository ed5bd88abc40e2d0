//! gRPC's `Watch`: new messages after a bookmark, with the edits and deletions that the forum's events name.

use std::sync::Arc;

use futures::{
    StreamExt,
    future::{BoxFuture, ready},
    stream,
};
use loop_atomjump::{Followed, Page, Session, follow};
use loop_hub_consensus::log::AgreedLog;
use loop_hub_gateway::{self as gateway, Asker, CallError, EventCursor, ForumError};
use loop_proto::v1;
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::{
    follow::{self, Batch, Follower, Wake},
    forum::ForumFollower,
};
use crate::{
    access::Grant,
    calls::{Calls, Origin},
    windows::{HubView, LOADED_MESSAGES},
};

struct Program {
    follower: Box<ForumFollower>,
    followed: Followed,
    /// That of the last event.
    bookmark: v1::Bookmark,
}

impl Calls {
    /// Where the changes after a bookmark begin.
    pub(super) fn cursor_of(&self, after: Option<&v1::Bookmark>) -> Option<EventCursor> {
        after.and_then(|after| self.log.read(|state| cursor_of(state, after)))
    }

    /// What has happened since `after`, or happens from now on.
    pub fn follow(
        self: Arc<Self>,
        asker: Asker,
        after: Option<v1::Bookmark>,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<gateway::Followed, ForumError>> {
        Box::pin(async move {
            let Some(key) = asker.forum_key() else { return Ok(stream::empty().boxed()) };
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let cursor = self.cursor_of(after.as_ref());
            self.reads_in(&asker);
            let follower = ForumFollower::new(self, key, asker, cursor);
            let followed = Followed::after(after);
            let mut program = Program { follower, followed, bookmark: v1::Bookmark::default() };
            let batch = program.follower.look(deadline).await?;
            let first = program.event(&batch, deadline).await?;
            // The edge tells the program to go on at another hub.
            let following = follow::follow(Box::new(program))
                .filter(|event| ready(!matches!(event, Err(ForumError::Unserved(_)))));
            Ok(stream::iter([Ok(first)]).chain(following).boxed())
        })
    }
}

/// A client may have dropped the cursor, and gets all since its second.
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

impl Follower for Program {
    type Item = v1::WatchEvent;
    type Error = ForumError;

    fn log(&self) -> &AgreedLog {
        self.follower.log()
    }

    async fn woken(&mut self) -> Wake {
        if self.followed.is_behind() { Wake::Change } else { self.follower.woken().await }
    }

    async fn poll(&mut self, wake: Wake, deadline: Instant) -> Result<Option<Self::Item>, Self::Error> {
        let batch = if self.followed.is_behind() {
            Some(Vec::new())
        } else {
            self.follower.poll(wake, deadline).await?
        };
        let Some(batch) = batch else { return Ok(None) };
        let event = self.event(&batch, deadline).await?;
        let is_empty = event.messages.is_empty() && event.hidden.is_empty() && event.changed.is_empty();
        // A heartbeat keeps the bookmark within the retained log.
        Ok((!is_empty || event.gap || wake == Wake::Silence).then_some(event))
    }
}

impl Program {
    /// The next new messages, and the changes in `batch`.
    async fn event(&mut self, batch: &Batch, deadline: Instant) -> Result<v1::WatchEvent, ForumError> {
        let ForumFollower { calls, key, session_id, from, ip, cursor, .. } = &mut *self.follower;
        let forum = calls.log.read(|state| state.forum_by_key(*key));
        let now = calls.log.now();
        let (_, grant) = calls.log.read(|state| Grant::of_session(state, session_id, forum, now));
        let (rows, is_whole) = changed_rows(calls, grant, batch, deadline).await;
        let before = &self.followed;
        let look = |session: Session<'_>, view: &HubView<'_>| {
            let mut changed = Page::begin(ip, session, view, rows.len());
            rows.iter().for_each(|row| changed.take(row));
            Ok((follow(ip, now.seconds(), session, view, before)?, changed.values()))
        };
        let entered = calls.enter(session_id, *from, forum, LOADED_MESSAGES, deadline, look).await?;
        let ((followed, news), mut changed) = entered.ok_or(ForumError::ShutOut)?.found;
        let v1::WatchEvent { mut messages, bookmark, gap, changed: seen, .. } = news.unwrap_or_default();
        changed.retain(|one| messages.iter().all(|new| new.id != one.id));
        // The program may have got a message with a reaction that was taken back before the events were read.
        let is_added =
            |id| has(batch, |event| event.message.as_ref().is_some_and(|message| message.id == id));
        let undone =
            seen.into_iter().filter(|one| is_added(one.id) && rows.iter().all(|row| row.id != one.id));
        changed.extend(undone);
        let origin = Origin { forum: Some(*key), client: *from, deadline };
        calls.complete_values(origin, &mut messages, &[]).await;
        calls.complete_values(origin, &mut changed, &rows).await;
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
    grant: Option<Grant>,
    batch: &Batch,
    deadline: Instant,
) -> (Vec<v1::MessageStored>, bool) {
    let mut rows = Vec::new();
    for event in batch.iter().map(|one| &one.event) {
        let Some((grant, message)) = grant.zip(event.message.as_ref()) else { continue };
        // The program may have had the first version of a message that is new to the events.
        if event.r#type == "changed" || message.edited || !message.reactions.is_empty() {
            match calls.windows.row(grant, message.id, deadline).await {
                Ok(row) => rows.extend(row),
                Err(_) => return (rows, false),
            }
        }
    }
    (rows, true)
}
