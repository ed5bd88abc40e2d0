//! The released ways to write with a [`ClientCall`] that is already routed. Each converts the call into a [`Write`].

use futures::future::BoxFuture;
use loop_atomjump::{Answer, Revision, RevisionError, post::Post};
use loop_hub_gateway::{
    CallError, ClientCall, ForumError, MessageError, ReviseError, Sent,
    write::{Action, Write},
};
use loop_proto::ids::MessageId;
use tokio::time::Instant;

use super::{messages::NO_MESSAGE, parts::Calls};

impl Calls {
    /// Serves a write.
    pub fn write(&self, call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<Answer, CallError>> {
        let Some(mut write) = call.to_write() else { return self.read(call, deadline) };
        Box::pin(async move { self.commit_and_show(&mut write, call, deadline).await })
    }

    /// Has a message written, and says which one it is.
    pub fn post(&self, call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<MessageId, ForumError>> {
        Box::pin(async move {
            let mut write = call.to_write().ok_or(ForumError::ShutOut)?;
            let original = self.resolve(&mut write, deadline).await?;
            self.publish(&mut write, &original, deadline).await?.published()
        })
    }

    /// Has a message or a typing notice written.
    pub fn send(&self, call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(async move {
            let mut write = call.to_write().ok_or(ForumError::ShutOut)?;
            write.is_strict = true;
            self.submit_post(&mut write, deadline).await
        })
    }

    /// The same for a call whose form was made of a post. The post is read from that form.
    pub fn send_post(
        &self,
        call: ClientCall,
        _post: Post,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Sent, MessageError>> {
        self.send(call, deadline)
    }

    /// Has a message deleted, if it is its author who asks, or the forum's owner.
    pub fn hide(&self, call: ClientCall, deadline: Instant) -> BoxFuture<'_, Result<(), ForumError>> {
        Box::pin(async move {
            let Some(mut write) = call.to_write() else { return Ok(()) };
            self.remove(&mut write, deadline).await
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
            let mut write = call.to_write().ok_or(NO_MESSAGE)?;
            self.delete_strictly(&mut write, id, deadline).await
        })
    }

    /// Changes a message. `call` is that of a removal, for its session and forum.
    pub fn revise(
        &self,
        call: ClientCall,
        (id, revision): (MessageId, Revision),
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), ReviseError>> {
        Box::pin(async move {
            let action = Action::Revise(id, revision.clone());
            let mut write = Write::decode(&call, call.client(), action).ok_or(RevisionError::NotFound)?;
            self.submit_revision(&mut write, (id, revision), deadline).await
        })
    }
}
