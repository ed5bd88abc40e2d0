//! Routes reads, writes and logins before anything else looks at them.
//!
//! A visitor of a support desk is led to their own forum, and a guest who has shown a link or a pass to their session in that site.

use loop_hub_gateway::{
    AccountAction, AccountRequest, Asker, CallError, Client, Query, Read, SiteCall, Target, write::Write,
};
use loop_proto::{ids::ForumKey, sites::Scope, v1::Endpoint};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::parts::Calls;
use crate::access::{Resumed, Route, check_route, own_forum, weak_sessions};

/// What a request touches, which decides how it is routed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// It reads or changes messages, so it is refused where the chat is closed.
    Messages,
    /// It gets no messages. A page must load to say that its chat is closed.
    Standing,
    /// It is about an account or a password, which belong to the browser's own session and not to a resumed one.
    Credentials,
}

impl Subject {
    const fn of_script(endpoint: Endpoint) -> Self {
        use Endpoint::{ChatPage, ClearPass, ClearPassPhone, Confirm, LoggedStatus, Logout, Session};
        match endpoint {
            ChatPage | ClearPass | ClearPassPhone | LoggedStatus | Session => Self::Standing,
            Confirm | Logout => Self::Credentials,
            _ => Self::Messages,
        }
    }
}

impl Calls {
    /// Routes a read, and refuses it if its chat is closed.
    pub async fn route_read(
        &self,
        Read { asker, query }: &mut Read,
        deadline: Instant,
    ) -> Result<(), CallError> {
        match query {
            // These ask about the client's own session, or about several forums, each of which is routed when it is counted.
            Query::Identity | Query::HasSession | Query::IsUser { .. } | Query::Counts(_) => {}
            Query::Script(script, _) => {
                match self.route_asker(asker, Subject::of_script(script.endpoint), deadline).await? {
                    // The page keeps the name that it was asked for, because only its script knows the session.
                    Some(_) if script.endpoint == Endpoint::ChatPage => asker.forum = None,
                    Some(name) => script.redirect(&name),
                    None => {}
                }
            }
            query => {
                if let Query::Unread { reader, .. } = query {
                    asker.client.session_id.clone_from(reader);
                }
                self.route_asker(asker, Subject::Messages, deadline).await?;
            }
        }
        Ok(())
    }

    /// Routes one of several forums that are counted. One that is closed is left out, because it must not empty a whole index page.
    pub(super) async fn route_counted(
        &self,
        client: &Client,
        mut forum: Target,
        deadline: Instant,
    ) -> Result<Asker, CallError> {
        let mut client = client.clone();
        match self.route(&mut client, &mut forum, Subject::Messages, deadline).await {
            Ok(_) => Ok(Asker { client, forum: Some(forum) }),
            Err(CallError::Refused(_)) => Ok(Asker { client, forum: None }),
            Err(error) => Err(error),
        }
    }

    /// Routes a write, and refuses it if its chat is closed.
    pub(super) async fn route_write(&self, write: &mut Write, deadline: Instant) -> Result<(), CallError> {
        self.route(&mut write.client, &mut write.forum, Subject::Messages, deadline).await.map(drop)
    }

    /// Routes a request about an account.
    pub async fn route_account(
        &self,
        request: &mut AccountRequest,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let subject = match request.action {
            AccountAction::Standing | AccountAction::ResetPassword(_) => Subject::Standing,
            AccountAction::Options(..) | AccountAction::LogOut | AccountAction::LogOutByKey(_) => {
                Subject::Credentials
            }
        };
        self.route_asker(&mut request.asker, subject, deadline).await.map(drop)
    }

    async fn route_asker(
        &self,
        asker: &mut Asker,
        subject: Subject,
        deadline: Instant,
    ) -> Result<Option<String>, CallError> {
        let Some(forum) = &mut asker.forum else { return Ok(None) };
        self.route(&mut asker.client, forum, subject, deadline).await
    }

    /// Replaces the session and the forum where a site has others for this visitor. Returns the new name of the forum, if it has one.
    async fn route(
        &self,
        client: &mut Client,
        forum: &mut Target,
        subject: Subject,
        deadline: Instant,
    ) -> Result<Option<String>, CallError> {
        // Only a desk has other forums for its visitors, and a desk holds no prefix.
        let own_forum = match forum.name.as_deref().and_then(Scope::of_prefix) {
            Some(site) => self.lead(client, forum.key, site, subject, deadline).await?,
            None if client.stated_site.is_none() => return Ok(None),
            None => None,
        };
        if let Some(name) = &own_forum {
            forum.redirect(name);
        }
        if subject != Subject::Messages {
            return Ok(own_forum);
        }

        let route = Route {
            session_id: &client.session_id,
            has_weak_session: client.has_weak_session(),
            forum: forum.key,
            name: forum.name.as_deref(),
            stated_site: client.stated_site.as_deref(),
        };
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
        client: &mut Client,
        forum: ForumKey,
        site: Scope,
        subject: Subject,
        deadline: Instant,
    ) -> Result<Option<String>, CallError> {
        let session_id = &client.session_id;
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
        if subject != Subject::Credentials
            && let Some(resumed) = resumed
        {
            client.session_id = resumed;
        }
        Ok(self.log.read(|state| own_forum(state, site, &client.session_id, Some(forum))))
    }
}
