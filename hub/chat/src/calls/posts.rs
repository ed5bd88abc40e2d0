//! A post on its way into the log: parsed once, led to its recipient's forum, and with the message that it answers.

use loop_atomjump::{Message, State, post::Post, viewer};
use loop_hub_gateway::{AccessRefusal, CallError, ClientCall};
use loop_proto::{
    ids::MessageId,
    v1::{self, Endpoint},
};
use tokio::time::Instant;

use super::parts::{Calls, decoded};
use crate::access::{Original, forum_of_recipient, is_shared_with, recipient_of_reply};

/// What a write says. That of a deletion is empty.
#[derive(Default)]
pub(super) struct Write {
    pub post: Post,
    pub original: Original,
}

impl Calls {
    /// Reads one of AtomJump's requests.
    pub(super) async fn parse(&self, call: &mut ClientCall, deadline: Instant) -> Result<Write, CallError> {
        if call.request.endpoint() != Endpoint::Shout {
            return Ok(Write::default());
        }
        let post = Post::from_form(&call.params);
        let answered = post.reply_to.filter(|_| !post.is_private());
        let mut write = self.prepare(call, post, answered, deadline).await?;

        // A message that was deleted, was erased with its author or has expired may have been private.
        // An empty `whisper_to` does not ask for a public reply, because forms always send that field.
        let may_have_existed = |id: MessageId| {
            self.forum_of(call).is_some() && self.log.read(|state| u64::from(id.get()) < state.ids().message)
        };
        if matches!(write.original, Original::Missing) && answered.is_some_and(may_have_existed) {
            write.original = Original::Unreadable(AccessRefusal::PrivateReply.into());
        }
        Ok(write)
    }

    /// `answered` is the message to look up.
    pub(super) async fn prepare(
        &self,
        call: &mut ClientCall,
        post: Post,
        answered: Option<MessageId>,
        deadline: Instant,
    ) -> Result<Write, CallError> {
        if post.is_private()
            && let Some(name) = self.log.read(|state| forum_of_recipient(state, call, post.recipient))
        {
            call.set_forum(&name);
        }
        let mut original = Original::Unneeded;
        if let Some(id) = answered.filter(|_| !post.is_typing) {
            self.log.fresh(deadline).await?;
            // What a resend names may be gone by now.
            if self.log.read(|state| state.request(call.request_id).is_none()) {
                let found = Box::pin(self.look_up(call, id, deadline)).await;
                original = found.map_or_else(Original::Unreadable, Option::unwrap_or_default);
            }
        }
        Ok(Write { post, original })
    }

    /// A finished message of the call's forum; `None`: the caller is shut out.
    pub(super) async fn look_up(
        &self,
        call: &ClientCall,
        id: MessageId,
        deadline: Instant,
    ) -> Result<Option<Original>, CallError> {
        let (asked, forum) = (decoded(&mut call.clone()), self.forum_of(call));
        let entered = self.enter(&call.request.session_id, call.from, forum, 0, deadline, |session, view| {
            Ok(viewer(&asked, session, view))
        });
        let Some(entered) = entered.await? else { return Ok(None) };
        let Some((grant, viewer)) = entered.grant.zip(entered.found) else {
            return Ok(Some(Original::Missing));
        };
        let row = self.windows.row(grant, id.get(), deadline).await?;
        Ok(Some(match row.filter(|row| Message::from_row(row).state == State::Published) {
            Some(row) if viewer.sees(&row) || self.shares(call, &row) => Original::Visible(Box::new(row)),
            Some(row) => Original::Hidden(Box::new(row)),
            None => Original::Missing,
        }))
    }

    /// Whether the caller reads a private message as one of the staff.
    pub(super) fn shares(&self, call: &ClientCall, row: &v1::MessageStored) -> bool {
        let session_id = &call.request.session_id;
        call.forum.is_some_and(|key| self.log.read(|state| is_shared_with(state, session_id, key, row)))
    }

    /// Makes a reply without a recipient as private as its original.
    pub(super) fn keep_private(
        &self,
        call: &mut ClientCall,
        Write { post, original }: &mut Write,
    ) -> Result<(), CallError> {
        let Some(forum) = call.forum.filter(|_| post.reply_to.is_some() && !post.is_private()) else {
            return Ok(());
        };
        let recipient =
            self.log.read(|state| recipient_of_reply(state, &call.request.session_id, forum, original))?;
        post.readdress(&mut call.request, recipient);
        Ok(())
    }
}
