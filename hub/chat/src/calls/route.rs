//! Leads the visitors of a support desk to their own forums, and guests who have shown a link or a pass to their session in that site,
//! before anything else looks at their calls.

use loop_hub_gateway::{CallError, ClientCall, SiteCall};
use loop_proto::{credentials::SITE, sites::Scope, v1::Endpoint};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::parts::Calls;
use crate::access::{Resumed, check_route, own_forum, weak_sessions};

impl Calls {
    /// Changes the session and the forum of a call where its site has others for this visitor, and refuses it where its chat is closed.
    pub async fn route(&self, call: &mut ClientCall, deadline: Instant) -> Result<(), CallError> {
        let named =
            ["passcode", "uniqueFeedbackId"].into_iter().filter_map(|field| call.params.non_empty(field));
        // Most names are of no site, and then none is hashed again.
        let has_prefix = named.into_iter().any(|name| Scope::of_prefix(name).is_some());
        let named = has_prefix.then(|| call.forum_name().and_then(Scope::of_prefix)).flatten();
        match named {
            Some(site) => self.lead(call, site, deadline).await?,
            None if !call.params.has(SITE) => return Ok(()),
            None => {}
        }

        let now = self.log.now();
        let check = || self.log.read(|state| check_route(state, call, named, now));
        if check().is_err() {
            // The site may have changed a moment ago, through another hub.
            Box::pin(self.log.fresh(deadline)).await?;
            check()?;
        }
        Ok(())
    }

    /// Returns whether a request is served although others could guess its session's id.
    #[doc(hidden)]
    pub fn allows_weak_session(&self, call: &SiteCall) -> bool {
        let Some(visitor) = &call.visitor else { return true };
        self.log.read(|state| weak_sessions::allows(state, &visitor.session_id, &call.request))
    }

    async fn lead(&self, call: &mut ClientCall, site: Scope, deadline: Instant) -> Result<(), CallError> {
        let session_id = &call.request.session_id;
        let resumed_key = |state: &HubState| Resumed::of(state, site, session_id).map(|resumed| resumed.key);
        // A conversation stays where it is. Anything else may have changed a moment ago, through another hub.
        let look = |state: &HubState| {
            let resumed = resumed_key(state);
            let has_conversation =
                || state.conversation_forum(site, resumed.as_ref().unwrap_or(session_id)).is_some();
            (state.sites().site(site).is_some_and(|record| !record.desk || has_conversation()), resumed)
        };
        let (is_settled, mut resumed) = self.log.read(look);
        if !is_settled {
            Box::pin(self.log.fresh(deadline)).await?;
            resumed = self.log.read(resumed_key);
        }
        // Accounts and passwords are the business of the browser's own session.
        if !matches!(call.request.endpoint(), Endpoint::Confirm | Endpoint::Logout)
            && let Some(resumed) = resumed
        {
            call.request.session_id = resumed;
        }
        match self.log.read(|state| own_forum(state, site, &call.request.session_id, call.forum)) {
            // The page keeps the name that it was asked for, because only its script knows the session.
            Some(_) if call.request.endpoint() == Endpoint::ChatPage => call.forum = None,
            Some(name) => call.set_forum(&name),
            None => {}
        }
        Ok(())
    }
}
