//! What comes before and after a peer deletes one message for its author or a moderator.

use loop_atomjump::Message;
use loop_hub_gateway::{CallError, MessageError, write::Write};
use loop_proto::{
    ids::{ForumId, MessageId},
    sites::Scope,
    v1,
};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::{
    messages::{NO_MESSAGE, Reader},
    parts::Calls,
    screen::ROWS_WITHIN,
};
use crate::{access::Grant, describe::name_or_id, windows::DAMAGED};

const NOT_DELETABLE: CallError =
    CallError::NotNow("this message cannot be deleted before the forum is repaired: try again later");

impl Calls {
    /// Deletes a message, or refuses if it does not exist or the client is neither its author nor a moderator.
    pub(super) async fn delete_strictly(
        &self,
        write: &mut Write,
        id: MessageId,
        deadline: Instant,
    ) -> Result<(), MessageError> {
        self.log.fresh(deadline).await.map_err(CallError::from)?;
        let forum = self.target_of(write).ok_or(NO_MESSAGE)?;
        let session_id = &write.client.session_id;
        if self.log.read(|state| state.moderates(session_id, forum)) {
            // Moderators also delete private messages that were reported to them.
            let row = self.windows.row(Grant::of_hub(forum), id.get(), deadline).await?;
            row.filter(|row| row.active).ok_or(NO_MESSAGE)?;
        } else {
            let user = self.log.read(|state| state.user_of(session_id));
            let row = self.visible_row(Reader::of(write), id, deadline).await?;
            if user.is_none() || self.person_behind(write, &row) != user {
                return Err(MessageError::NotAuthor);
            }
        }
        Ok(self.remove(write, deadline).await?)
    }

    /// Returns whose a message in the write's forum is.
    fn person_behind(&self, write: &Write, row: &v1::MessageStored) -> Option<u32> {
        let author = Message::from_row(row).author.id?;
        Some(self.log.read(|state| state.person_in(write.forum.key, author)))
    }

    /// Returns whether the client has inherited this message from a guest. Peers know no heirs, so the hub must vouch for the deletion.
    pub(super) async fn is_inherited(
        &self,
        write: &Write,
        id: MessageId,
        deadline: Instant,
    ) -> Result<bool, CallError> {
        let heir = self.log.read(|state| {
            let user = state.user_of(&write.client.session_id).filter(|_| !write.client.is_foreign)?;
            (!state.guests_in(Some(write.forum.key), user).ids().is_empty()).then_some(user)
        });
        let Some((heir, forum)) = heir.zip(self.target_of(write)) else { return Ok(false) };
        let row = self.windows.row(Grant::of_hub(forum), id.get(), deadline).await?;
        Ok(row
            .is_some_and(|row| row.author_id != Some(heir) && self.person_behind(write, &row) == Some(heir)))
    }

    /// A peer deletes for the author whom its copy names, so that row must not be refuted. In a gap, the log decides by itself.
    pub(super) async fn check_deletable(
        &self,
        write: &Write,
        id: MessageId,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let Some(forum) = self.target_of(write).filter(|forum| !self.placement.is_deserted(*forum)) else {
            return Ok(());
        };
        let needs_author = self.log.read(|state| {
            state.forum(forum).is_some_and(|forum| forum.gap.is_none())
                && !state.moderates(&write.client.session_id, forum)
        });
        let until = deadline.min(self.log.deadline(ROWS_WITHIN));
        match needs_author && self.windows.row(Grant::of_hub(forum), id.get(), until).await == Err(DAMAGED) {
            true => Err(NOT_DELETABLE),
            false => Ok(()),
        }
    }

    /// A copy with a gap cannot delete a message that it lacks, and a repair would bring that back. So its author is not told that it is gone.
    pub(super) async fn check_deleted(
        &self,
        forum: ForumId,
        id: MessageId,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let id = id.get();
        let is_left = self.log.read(|state| {
            let known = state
                .forum(forum)
                .and_then(|forum| forum.gap.as_ref())
                .and_then(|_| state.known_messages(forum));
            known.is_some_and(|known| known.with_ids(id..=id).next().is_some())
        });
        match is_left && !matches!(self.windows.row(Grant::of_hub(forum), id, deadline).await, Ok(Some(_))) {
            true => Err(NOT_DELETABLE),
            false => Ok(()),
        }
    }

    /// Notes in a site's log that one of its staff has deleted a message.
    pub(super) async fn log_deletion(&self, forum: ForumId, write: &Write, id: MessageId, deadline: Instant) {
        let now = self.log.now();
        let random = self.log.new_request();
        let event = |state: &HubState| {
            let key = write.forum.key;
            let session_id = &write.client.session_id;
            let site = state.sites().of_forum(key).filter(|_| state.moderates(session_id, forum))?;
            let detail = format!("{} in {}", id.get(), name_or_id(state, site, key));
            let actor = actor(state, site, session_id);
            Some(state.sites().next_event(site, now, random, actor, "delete_message", detail))
        };
        let Some(event) = self.log.read(event).filter(|_| !write.client.is_foreign) else {
            return;
        };
        if let Err(error) = self.store_entry(event, deadline).await {
            tracing::warn!(%forum, %error, "a deletion by a moderator is missing in the site's log");
        }
    }
}

/// Who acts in this session, as a site's log names them.
pub(crate) fn actor(state: &HubState, site: Scope, session_id: &str) -> String {
    match state.bot(site, session_id) {
        Some(bot) => format!("{} (bot)", bot.name),
        None => state.session(session_id).as_deref().map_or("operator", |session| &session.email).to_owned(),
    }
}
