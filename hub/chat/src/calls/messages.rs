//! The typed calls about messages. Unlike AtomJump's requests, they refuse what names nothing, and say what was done.

use futures::{StreamExt, future::BoxFuture, stream};
use loop_atomjump::{
    Message, People, Session, State,
    post::{self, Post, Recipient},
    viewer,
};
use loop_hub_gateway::{CallError, ClientCall, ForumError, MessageError, Sent};
use loop_proto::{
    ids::{ForumId, MessageId},
    v1,
};
use tokio::time::Instant;

use super::{
    parts::{Calls, decoded},
    posts::Write,
};
use crate::{
    access::{Grant, Original},
    describe::{Describer, people_of},
    screening,
    windows::{HubView, LOADED_MESSAGES, Missing},
};

const NO_MESSAGE: MessageError = MessageError::NotFound("there is no such message in this forum");
/// Forums of one request whose windows are loaded at once.
const COUNTED_AT_ONCE: usize = 4;

impl Calls {
    /// Has a message or a typing notice written.
    pub fn send(&self, call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<Sent, MessageError>> {
        let post = Post::from_form(&call.params);
        self.send_post(call, post, deadline)
    }

    /// The same for a call whose form was made of `post`.
    pub fn send_post(
        &self,
        mut call: ClientCall,
        post: Post,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(async move {
            let answered = post.reply_to;
            let mut write = self.prepare(&mut call, post, answered, deadline).await?;
            self.resolve(&mut call, &mut write, deadline).await?;
            Ok(self.publish(call, &mut write, deadline).await?)
        })
    }

    /// Checks the notice, the recipient and the original that a post names.
    async fn resolve(
        &self,
        call: &mut ClientCall,
        Write { post, original }: &mut Write,
        deadline: Instant,
    ) -> Result<(), MessageError> {
        match original {
            Original::Visible(row) => {
                post::set_reply_name(&mut call.request, Message::from_row(row).author.shown)
            }
            Original::Missing | Original::Hidden(_) => {
                return Err(MessageError::NotFound("`reply_to` names no message of this forum"));
            }
            // AtomJump's pages then show its id.
            Original::Unneeded | Original::Unreadable(_) => {}
        }
        if !post.is_private() && post.typing_id.is_none() {
            return Ok(());
        }
        // A reply has waited for that already.
        if post.reply_to.is_none() {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
        }
        // What a resend names may be gone by now.
        if self.log.read(|state| state.request(call.request_id).is_some()) {
            return Ok(());
        }
        let forum = self.forum_of(call);
        let is_typing =
            |(forum, id)| self.log.read(|state| state.is_typing(&call.request.session_id, forum, id));
        // A notice may have lapsed, and the message must be written all the same.
        if post.typing_id.is_some() && !forum.zip(post.typing_id).is_some_and(is_typing) {
            post::remove_typing_id(&mut call.request);
            call.params.forget(|name, _| name == b"shout_id");
            (call.creates_message, call.named_message, post.typing_id) = (true, None, None);
        }
        match post.recipient {
            Recipient::User(user) if self.log.read(|state| u64::from(user) >= state.ids().user) => {
                return Err(MessageError::NotFound("`to` names no user"));
            }
            Recipient::Staff if !self.has_staff(call, forum, deadline).await? => {
                return Err(MessageError::NoStaff);
            }
            _ => {}
        }
        Ok(())
    }

    async fn has_staff(
        &self,
        call: &ClientCall,
        forum: Option<ForumId>,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        let is_in_site = self.log.read(|state| {
            let scope = call.forum.and_then(|key| screening::scope_of(state, key, call.forum_name()));
            scope.is_some_and(|scope| state.sites().site(scope).is_some())
        });
        match forum {
            Some(forum) if !is_in_site => Ok(!self.windows.head(forum, deadline).await?.1.is_empty()),
            _ => Ok(is_in_site),
        }
    }

    /// A finished message that the caller may see.
    async fn visible_row(
        &self,
        call: &ClientCall,
        id: MessageId,
        deadline: Instant,
    ) -> Result<v1::MessageStored, MessageError> {
        match self.look_up(call, id, deadline).await?.ok_or(ForumError::ShutOut)? {
            Original::Visible(row) => Ok(*row),
            _ => Err(NO_MESSAGE),
        }
    }

    /// One message.
    pub fn get(
        &self,
        call: ClientCall,
        id: MessageId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::ChatMessage, MessageError>> {
        Box::pin(async move {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let row = self.visible_row(&call, id, deadline).await?;
            self.describe(&call, &[row], deadline).await?.pop().ok_or(NO_MESSAGE)
        })
    }

    /// Deletes a message of the caller's, or any of a forum that they moderate.
    pub fn delete(
        &self,
        call: ClientCall,
        id: MessageId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), MessageError>> {
        Box::pin(async move {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let (forum, session_id) = (self.forum_of(&call).ok_or(NO_MESSAGE)?, &call.request.session_id);
            let (moderates, user) =
                self.log.read(|state| (state.moderates(session_id, forum), state.user_of(session_id)));
            if moderates {
                // Moderators also delete private messages that were reported to them.
                self.windows
                    .row(Grant::of_hub(forum), id.get(), deadline)
                    .await?
                    .filter(|row| row.active)
                    .ok_or(NO_MESSAGE)?;
            } else {
                let row = self.visible_row(&call, id, deadline).await?;
                Message::from_row(&row)
                    .author
                    .id
                    .filter(|author| Some(*author) == user)
                    .ok_or(MessageError::NotAuthor)?;
            }
            Ok(self.hide(call, deadline).await?)
        })
    }

    /// These rows of the call's forum as the API has them.
    pub(super) async fn describe(
        &self,
        call: &ClientCall,
        rows: &[v1::MessageStored],
        deadline: Instant,
    ) -> Result<Vec<v1::ChatMessage>, CallError> {
        let people = self.people_for(call, rows, deadline).await?;
        Ok(self.describe_among(call, rows, &people))
    }

    pub(super) fn describe_among<'a>(
        &self,
        call: &ClientCall,
        rows: impl IntoIterator<Item = &'a v1::MessageStored>,
        people: &People,
    ) -> Vec<v1::ChatMessage> {
        self.log.read(|state| {
            let describer = Describer::new(state, call.forum, people);
            rows.into_iter().map(|row| describer.message(row)).collect()
        })
    }

    /// The people whom these rows can mention.
    pub(super) async fn people_for(
        &self,
        call: &ClientCall,
        rows: &[v1::MessageStored],
        deadline: Instant,
    ) -> Result<People, CallError> {
        if !rows.iter().any(|row| row.text.contains('@')) {
            return Ok(People::default());
        }
        let learn = |view: &HubView<'_>| {
            let mut people = people_of(view.window);
            people.learn(rows);
            Ok(people)
        };
        self.windows.read(self.forum_of(call), deadline, learn).await
    }

    /// Counts the public messages of each call's forum.
    pub fn count(
        &self,
        calls: Vec<ClientCall>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<v1::ForumCount>, MessageError>> {
        Box::pin(async move {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let counts =
                stream::iter(calls).map(|call| self.count_one(call, deadline)).buffered(COUNTED_AT_ONCE);
            // One forum whose peers are away must not empty a whole index page.
            Ok(counts.map(Result::unwrap_or_default).collect().await)
        })
    }

    async fn count_one(&self, mut call: ClientCall, deadline: Instant) -> Result<v1::ForumCount, CallError> {
        let (forum, asked) = (self.forum_of(&call), decoded(&mut call));
        let Some(id) = forum else {
            return Ok(v1::ForumCount {
                count: call.forum.map(|_| 0),
                exact: call.forum.is_some(),
                ..Default::default()
            });
        };
        let known = self.log.read(|state| state.known_messages(id)).map_or(0, |known| known.count());
        let count = |session: Session<'_>, view: &HubView<'_>| {
            let Some(window) = viewer(&asked, session, view).and(view.window) else {
                return Ok::<_, Missing>(v1::ForumCount::default());
            };
            let public = window
                .active_before(None)
                .map(Message::from_row)
                .filter(|one| one.state == State::Published && !one.is_private());
            let (count, last_at) =
                public.fold((0, None), |(count, last_at), one| (count + 1, last_at.or(Some(one.at_s))));
            let older =
                window.below().map_or(0, |_| known.saturating_sub(window.active_before(None).count()));
            let count = u32::try_from(count + older).ok();
            Ok(v1::ForumCount { forum: String::new(), count, exact: window.below().is_none(), last_at })
        };
        let entered =
            self.enter(&call.request.session_id, call.from, forum, LOADED_MESSAGES, deadline, count).await?;
        let count = entered.map(|entered| entered.found).unwrap_or_default();
        Ok(v1::ForumCount { exact: count.exact && !self.windows.lacks_rows(id), ..count })
    }
}
