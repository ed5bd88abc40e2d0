//! Leads the visitors of a support desk to their own forums, and guests who have shown a link or a pass to their session in that site,
//! before anything else looks at their calls.

use loop_hub_gateway::{
    CallError, ClientCall, SiteCall,
    write::{SessionKind, Write},
};
use loop_proto::{credentials::SITE, ids::ForumKey, sites::Scope, v1::Endpoint};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::parts::Calls;
use crate::access::{Resumed, Route, check_route, own_forum, weak_sessions};

impl Calls {
    /// Changes the session and the forum of a call where its site has others for this visitor, and refuses it where its chat is closed.
    pub async fn route(&self, call: &mut ClientCall, deadline: Instant) -> Result<(), CallError> {
        let Some(forum) = call.forum else { return Ok(()) };
        let named =
            ["passcode", "uniqueFeedbackId"].into_iter().filter_map(|field| call.params.non_empty(field));
        // Most names are of no site, and then none is hashed again.
        let has_prefix = named.into_iter().any(|name| Scope::of_prefix(name).is_some());
        let endpoint = call.request.endpoint();
        let route = Route {
            endpoint,
            has_weak_session: call.has_weak_session(),
            forum,
            named_site: has_prefix.then(|| call.forum_name().and_then(Scope::of_prefix)).flatten(),
            stated_site: call.params.get(SITE),
            session_id: &mut call.request.session_id,
        };
        let own_forum = self.follow_route(route, deadline).await?;
        match own_forum {
            // The page keeps the name that it was asked for, because only its script knows the session.
            Some(_) if endpoint == Endpoint::ChatPage => call.forum = None,
            Some(name) => call.set_forum(&name),
            None => {}
        }
        Ok(())
    }

    /// Does the same for a write.
    pub(super) async fn route_write(&self, write: &mut Write, deadline: Instant) -> Result<(), CallError> {
        let route = Route {
            endpoint: write.action.endpoint(),
            has_weak_session: write.client.session_kind == SessionKind::Weak,
            forum: write.forum.key,
            named_site: write.forum.name.as_deref().and_then(Scope::of_prefix),
            stated_site: write.client.stated_site.as_deref(),
            session_id: &mut write.client.session_id,
        };
        let own_forum = self.follow_route(route, deadline).await?;
        if let Some(name) = own_forum {
            write.forum.redirect(&name);
        }
        Ok(())
    }

    /// Checks a route. Returns the name of the visitor's own forum if the route leads to a support desk.
    async fn follow_route(
        &self,
        mut route: Route<'_>,
        deadline: Instant,
    ) -> Result<Option<String>, CallError> {
        let own_forum = match route.named_site {
            Some(site) => self.lead(&mut route, site, deadline).await?,
            None if route.stated_site.is_none() => return Ok(None),
            None => None,
        };
        if let Some(name) = &own_forum {
            route.forum = ForumKey::of_name(name.as_bytes());
        }

        let now = self.log.now();
        let check = || self.log.read(|state| check_route(state, &route, now));
        if check().is_err() {
            // The site may have changed a moment ago, through another hub.
            Box::pin(self.log.fresh(deadline)).await?;
            check()?;
        }
        Ok(own_forum)
    }

    /// Returns whether a request is served although others could guess its session's id.
    pub fn allows_weak_session(&self, call: &SiteCall) -> bool {
        let Some(visitor) = &call.visitor else { return true };
        self.log.read(|state| weak_sessions::allows(state, &visitor.session_id, &call.request))
    }

    async fn lead(
        &self,
        route: &mut Route<'_>,
        site: Scope,
        deadline: Instant,
    ) -> Result<Option<String>, CallError> {
        let session_id = &*route.session_id;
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
        if !matches!(route.endpoint, Endpoint::Confirm | Endpoint::Logout)
            && let Some(resumed) = resumed
        {
            *route.session_id = resumed;
        }
        Ok(self.log.read(|state| own_forum(state, site, route.session_id.as_str(), Some(route.forum))))
    }
}
