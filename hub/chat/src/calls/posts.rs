//! Looks up what a post refers to: its recipient, its typing notice, and its *original*, the message that it replies to.

use loop_atomjump::Message;
use loop_hub_gateway::{
    AccessRefusal, CallError, MessageError,
    write::{Action, Write},
};
use loop_proto::ids::MessageId;
use tokio::time::Instant;

use super::{messages::Reader, parts::Calls};
use crate::{
    access::{Original, forum_of_recipient, recipient_of_reply},
    screening::scope_of,
};

impl Calls {
    /// Leads a desk's answer to the forum of its recipient, and looks up the post's original there.
    pub(super) async fn resolve(&self, write: &mut Write, deadline: Instant) -> Result<Original, CallError> {
        if write.post().is_some_and(|post| post.is_private()) {
            // It is boxed, so that the future of a public post stays small.
            Box::pin(self.reach_owners(write, deadline)).await?;
        }
        let Some(post) = write.post() else { return Ok(Original::Unneeded) };
        // Unless the write is strict, the original is needed only to keep the reply from becoming public.
        let needs_original = !post.is_typing && (write.is_strict || !post.is_private());
        let original_id = post.reply_to.filter(|_| needs_original);
        if post.is_private()
            && let Some(name) = self.log.read(|state| forum_of_recipient(state, write))
        {
            write.forum.redirect(&name);
        }

        let Some(id) = original_id else { return Ok(Original::Unneeded) };
        self.log.fresh(deadline).await?;
        // Skip the look-up on a retry: the original may have been deleted since.
        if self.is_retry(write) {
            return Ok(Original::Unneeded);
        }
        let found = Box::pin(self.look_up(Reader::of(write), id, deadline)).await;
        Ok(match found {
            // A message that was deleted, was erased with its author or has expired may have been private.
            // An empty `whisper_to` does not ask for a public reply, because forms always send that field.
            Ok(Some(Original::Missing)) if !write.is_strict && self.may_have_existed(write, id) => {
                Original::Unreadable(AccessRefusal::PrivateReply.into())
            }
            Ok(original) => original.unwrap_or_default(),
            Err(error) => Original::Unreadable(error),
        })
    }

    fn may_have_existed(&self, write: &Write, id: MessageId) -> bool {
        self.target_of(write).is_some() && self.log.read(|state| u64::from(id.get()) < state.ids().message)
    }

    /// Refuses a post whose original does not exist. It also notes the original's author, and drops a lapsed notice.
    pub(super) async fn check_references(
        &self,
        write: &mut Write,
        original: &Original,
        deadline: Instant,
    ) -> Result<(), MessageError> {
        let Some(post) = write.post_mut() else { return Ok(()) };
        match original {
            Original::Visible(row) => {
                post.original_author = Some(Message::from_row(row).author.shown.to_owned())
            }
            Original::Missing | Original::Hidden(_) => {
                return Err(MessageError::NotFound("`reply_to` names no message of this forum"));
            }
            // AtomJump's pages then show the original's id in place of its author.
            Original::Unneeded | Original::Unreadable(_) => {}
        }
        if post.typing_id.is_none() {
            return Ok(());
        }

        // For a reply, `resolve` has already caught up with the log.
        if post.reply_to.is_none() {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
        }
        // On a retry, the first attempt has used up the notice.
        if !self.is_retry(write) {
            self.drop_lapsed_notice(write);
        }
        Ok(())
    }

    /// Makes a post a new message if the typing notice that it names is gone.
    fn drop_lapsed_notice(&self, write: &mut Write) {
        let notice = self.target_of(write).zip(write.typing_id());
        let is_open = notice.is_some_and(|(forum, id)| {
            self.log.read(|state| state.is_typing(&write.client.session_id, forum, id))
        });
        if !is_open && let Some(post) = write.post_mut() {
            post.typing_id = None;
        }
    }

    /// Returns whether the forum is in a site, or has a subscriber who can log in.
    pub(super) async fn has_staff(&self, write: &Write, deadline: Instant) -> Result<bool, CallError> {
        let is_in_site = self.log.read(|state| {
            let scope = scope_of(state, write.forum.key, write.forum.name.as_deref());
            scope.is_some_and(|scope| state.sites().site(scope).is_some())
        });
        match self.target_of(write) {
            Some(forum) if !is_in_site => {
                let (_, subscribers) = self.windows.head(forum, deadline).await?;
                // An imported subscriber may have no account, and so can never read the message.
                Ok(self
                    .log
                    .read(|state| subscribers.iter().any(|user| state.accounts().of_user(*user).is_some())))
            }
            _ => Ok(is_in_site),
        }
    }

    /// Makes a reply without a recipient as private as its original.
    pub(super) fn keep_private(&self, write: &mut Write, original: &Original) -> Result<(), CallError> {
        let Write { action: Action::Post(post), client, forum, .. } = write else { return Ok(()) };
        if post.reply_to.is_some() && !post.is_private() {
            let recipient =
                self.log.read(|state| recipient_of_reply(state, &client.session_id, forum.key, original))?;
            post.address_to(recipient);
        }
        Ok(())
    }
}
