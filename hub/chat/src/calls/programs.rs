//! What programs ask of a forum: they want to know what became of it, or values, where browsers are shown the forum.

use futures::future::BoxFuture;
use loop_atomjump::{Call, Page, Session, post::Post};
use loop_hub_gateway::{AccessRefusal, CallError, ClientCall, ForumError, Sent};
use loop_proto::{
    ids::{ForumId, ForumKey, MessageId, RequestId},
    sites::Denial,
    v1,
};
use loop_raft_store::machine::{
    HubState, level,
    sites::{Key, Kind, Value},
};
use tokio::time::Instant;

use super::{
    parts::{Calls, decoded},
    posts::Write,
    read::Entered,
    repeats,
    write::Committed,
};
use crate::{
    screening,
    windows::{DAMAGED, HubView, LOADED_MESSAGES, Walk},
};

/// Where a message stands in its forum: its second and its id.
pub(super) type Place = (u64, u32);

impl Calls {
    /// Has a message written, and says which one it is.
    pub fn post(
        &self,
        mut call: ClientCall,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<MessageId, ForumError>> {
        Box::pin(async move {
            let mut write = self.parse(&mut call, deadline).await?;
            match self.publish(call, &mut write, deadline).await? {
                Sent::Published(id) => Ok(id),
                Sent::Held => Err(CallError::from(Denial::Held).into()),
                _ => Err(ForumError::ReadOnly),
            }
        })
    }

    /// Has a post written, unless that was done before.
    pub(super) async fn publish(
        &self,
        call: ClientCall,
        write: &mut Write,
        deadline: Instant,
    ) -> Result<Sent, ForumError> {
        let (request, msg_id) = (call.request_id, call.params.text("msg_id").unwrap_or_default());
        // A resend may be led to another forum: at a desk, each new session and each recipient has its own.
        let known =
            |state: &HubState| state.request(request).filter(|_| state.level() >= level::OUTBOX)?.2.cloned();
        let receipt = match self.log.read(known) {
            Some(receipt) => receipt,
            None => {
                let name = call.opens.as_ref().map(|opening| opening.name.clone());
                let forum = call.forum;
                match self.execute(call, write, deadline).await {
                    Err(CallError::Pending) => self.log.read(known).ok_or(CallError::Pending)?,
                    Err(error) => return Err(error.into()),
                    Ok(Committed::Answered(_, receipt)) => receipt,
                    Ok(Committed::Held) => return self.held(request, forum, name.as_deref(), &write.post),
                    Ok(Committed::Nothing(_)) if write.post.is_typing => return Ok(Sent::Ignored),
                    Ok(Committed::Nothing(_)) => return Err(ForumError::ShutOut),
                }
            }
        };
        match repeats::written(&write.post, &msg_id, &receipt) {
            Ok(Some(id)) => Ok(Sent::Published(id)),
            _ if write.post.is_typing => Ok(Sent::Ignored),
            Ok(None) => Err(ForumError::ReadOnly),
            Err(refusal) => Err(CallError::from(refusal).into()),
        }
    }

    /// What a post is told whose request id is that of a held message.
    fn held(
        &self,
        request: RequestId,
        forum: Option<ForumKey>,
        name: Option<&[u8]>,
        post: &Post,
    ) -> Result<Sent, ForumError> {
        let is_same = self.log.read(|state| {
            let scope = screening::scope_of(state, forum?, name)?;
            let entry = state.sites().get(&Key { scope, kind: Kind::Held, id: request.0 })?;
            let Value::Held(held) = &entry.value else { return None };
            Some(repeats::is_held_as(post, held, state.sites().is_desk(scope)))
        });
        match is_same {
            Some(false) => Err(CallError::from(AccessRefusal::KeyReused).into()),
            _ => Ok(Sent::Held),
        }
    }

    /// Has a message deleted, if it is its author who asks, or the forum's owner.
    pub fn hide(&self, mut call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<(), ForumError>> {
        Box::pin(async move {
            let mut write = self.parse(&mut call, deadline).await?;
            match self.execute(call, &mut write, deadline).await? {
                Committed::Nothing(Some(_)) => Err(ForumError::ShutOut),
                Committed::Answered(..) | Committed::Nothing(None) | Committed::Held => Ok(()),
            }
        })
    }

    async fn execute(
        &self,
        mut call: ClientCall,
        write: &mut Write,
        deadline: Instant,
    ) -> Result<Committed, CallError> {
        self.check_room(&call)?;
        let span = self.traced(&call);
        let committed = self.commit(&mut call, write, false, deadline).await;
        span.end(&committed);
        committed
    }

    /// At most `limit` messages, newest first; only what stands before the one that is named.
    pub fn messages(
        &self,
        mut call: ClientCall,
        before: Option<MessageId>,
        limit: usize,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<v1::ForumMessage>, ForumError>> {
        Box::pin(async move {
            let mut asked = decoded(&mut call);
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let Some(forum) = self.forum_of(&call) else { return Ok(Vec::new()) };
            self.reads_in(&mut asked, Some(forum));
            match self.page(&call, &asked, forum, before, limit, deadline).await {
                // In this moment: there is nothing in it any more.
                Err(_) if self.log.read(|state| state.was_closed(forum)) => Ok(Vec::new()),
                page => {
                    let mut messages = page?.ok_or(ForumError::ShutOut)?.values();
                    self.add_roles(call.forum, &mut messages);
                    Ok(messages)
                }
            }
        })
    }

    /// From the forum's window as far as that goes, and then from a replica; `None` for whoever may not read it.
    pub(super) async fn page<'a>(
        &self,
        call: &ClientCall,
        asked: &'a Call,
        forum: ForumId,
        before: Option<MessageId>,
        limit: usize,
        deadline: Instant,
    ) -> Result<Option<Page<'a>>, CallError> {
        let before = match before {
            Some(id) => self.windows.position(forum, id.get(), deadline).await?,
            None => None,
        };
        let before = before.map(|(at_s, id)| (at_s, id.saturating_add(asked.is_inclusive().into())));
        self.page_between(call, asked, forum, (None, before), limit, deadline).await
    }

    /// The same before a place. With a place to begin `after`, it has the oldest messages between the two.
    pub(super) async fn page_between<'a>(
        &self,
        call: &ClientCall,
        asked: &'a Call,
        forum: ForumId,
        (after, before): (Option<Place>, Option<Place>),
        limit: usize,
        deadline: Instant,
    ) -> Result<Option<Page<'a>>, CallError> {
        let begin = |session: Session<'_>, view: &HubView<'_>| {
            let mut page = Page::begin(asked, session, view, limit).behind(after);
            view.window
                .into_iter()
                .flat_map(|window| window.active_before(before))
                .for_each(|message| page.take(message));
            Ok(page)
        };
        let enter = |messages| {
            self.enter(&call.request.session_id, call.from, Some(forum), messages, deadline, &begin)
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
        let mut older = Walk::down(&self.windows, grant, before.map_or(floor, |before| before.min(floor)))
            .for_client(call.from, deadline);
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
