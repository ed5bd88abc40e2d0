//! Leads the visitors of a support desk to their own forums, and guests who have followed a mail's link to their session in that site,
//! before anything else looks at their calls.

use loop_atomjump::post::{Post, Recipient};
use loop_hub_gateway::{CallError, ClientCall};
use loop_proto::{ids::ForumKey, sites::Scope, v1::Endpoint};
use loop_raft_store::machine::{HubState, sites::SiteRole};
use tokio::time::Instant;

use super::parts::Calls;
use crate::accounts::resumed_session;

impl Calls {
    /// Changes the session and the forum of a call where its site has others for this visitor.
    pub async fn route(&self, call: &mut ClientCall, deadline: Instant) -> Result<(), CallError> {
        let named =
            ["passcode", "uniqueFeedbackId"].into_iter().filter_map(|field| call.params.non_empty(field));
        // Most names are of no site, and then none is hashed again.
        if !named.into_iter().any(|name| Scope::of_prefix(name).is_some()) {
            return Ok(());
        }
        let Some(site) = call.forum_name().and_then(Scope::of_prefix) else { return Ok(()) };
        let session_id = &call.request.session_id;
        // A conversation stays where it is. Anything else may have changed a moment ago, through another hub.
        let look = |state: &HubState| {
            let resumed = resumed_session(state, site, session_id);
            let has_conversation =
                || state.conversation_forum(site, resumed.as_ref().unwrap_or(session_id)).is_some();
            (state.sites().site(site).is_some_and(|record| !record.desk || has_conversation()), resumed)
        };
        let (is_settled, mut resumed) = self.log.read(look);
        if !is_settled {
            Box::pin(self.log.fresh(deadline)).await?;
            resumed = self.log.read(|state| resumed_session(state, site, session_id));
        }
        // Accounts and passwords are the business of the browser's own session.
        if !matches!(call.request.endpoint(), Endpoint::Confirm | Endpoint::Logout)
            && let Some(resumed) = resumed
        {
            call.request.session_id = resumed;
        }
        match self.log.read(|state| own_forum(state, site, &call.request.session_id)) {
            // The page keeps the name that it was asked for, because only its script knows the session.
            Some(_) if call.request.endpoint() == Endpoint::ChatPage => call.forum = None,
            Some(name) => call.set_forum(&name),
            None => {
                if let Some(name) = self.log.read(|state| forum_of_recipient(state, site, call)) {
                    call.set_forum(&name);
                }
            }
        }
        Ok(())
    }
}

/// The name of a session's forum; `None`: the site is no desk, or the session is of its team.
pub(crate) fn own_forum(state: &HubState, site: Scope, session_id: &str) -> Option<String> {
    if !state.sites().is_desk(site) || state.is_of_team(site, session_id) {
        return None;
    }
    state
        .conversation_forum(site, session_id)
        .map(str::to_owned)
        .or_else(|| state.first_forum(site, session_id))
        // Robots have no session. They get a name that is closed to all visitors.
        .or_else(|| Some(format!("{}/", site.site_id())))
}

/// Where a message of a desk's team must go for the visitor whom it names. They would see it nowhere else.
fn forum_of_recipient(state: &HubState, site: Scope, call: &ClientCall) -> Option<String> {
    let sites = state.sites();
    let desk = sites.site(site).filter(|site| site.desk && call.request.endpoint() == Endpoint::Shout)?;
    let Recipient::User(user) = Post::from_form(&call.params).recipient else { return None };
    let conversation =
        sites.conversations_of(site, user).find(|_| SiteRole::of(desk, user) == SiteRole::Visitor)?;
    Some(sites.forum(site, ForumKey::from_bytes(&conversation.forum_key)?)?.name.clone())
}
