//! What comes before and after a peer deletes one message for its author or a moderator.

use loop_hub_gateway::{CallError, ClientCall};
use loop_proto::{ids::ForumId, sites::Scope};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::{parts::Calls, screen::ROWS_WITHIN};
use crate::{access::Grant, windows::DAMAGED};

const NOT_DELETABLE: CallError =
    CallError::NotNow("this message cannot be deleted before the forum is repaired: try again later");

impl Calls {
    /// A peer deletes for the author whom its copy names, so that row must not be refuted. In a gap, the log decides by itself.
    pub(super) async fn check_deletable(
        &self,
        call: &ClientCall,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let forum = self.forum_of(call).filter(|forum| !self.placement.is_deserted(*forum));
        let Some((forum, id)) = forum.zip(loop_atomjump::message_id(call.params.get("mid"))) else {
            return Ok(());
        };
        let needs_author = self.log.read(|state| {
            state.forum(forum).is_some_and(|forum| forum.gap.is_none())
                && !state.moderates(&call.request.session_id, forum)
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
        call: &ClientCall,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let Some(id) = loop_atomjump::message_id(call.params.get("mid")).map(|id| id.get()) else {
            return Ok(());
        };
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
    pub(super) async fn log_deletion(&self, forum: ForumId, call: &ClientCall, deadline: Instant) {
        let (now, random) = (self.log.now(), self.log.new_request());
        let event = |state: &HubState| {
            let (key, session_id) = (call.forum?, &call.request.session_id);
            let site = state.sites().of_forum(key).filter(|_| state.moderates(session_id, forum))?;
            let detail = format!("{} in {}", call.params.text("mid")?, state.sites().forum(site, key)?.name);
            let actor = actor(state, site, session_id);
            Some(state.sites().next_event(site, now, random, actor, "delete_message", detail))
        };
        let Some(event) = self.log.read(event).filter(|_| !call.is_foreign) else {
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
        None => state.session(session_id).map_or("operator", |session| &session.email).to_owned(),
    }
}
