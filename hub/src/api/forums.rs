//! The hub as programs see it, which write and read in forums. They pay out of the same buckets as browsers.

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use loop_atomjump::{Unread, find::Wanted, options::Outcome};
use loop_hub_chat::sites::Sites;
use loop_hub_edge::gateway::{
    AccessRefusal, CallError, ClientCall, EventCursor, Events, Followed, ForumError, Forums, Gateway,
    Identified, MessageError, Sent, SiteCall, SiteError, Span, write::Write,
};
use loop_proto::{
    bots::BotToken,
    ids::MessageId,
    session::IdempotencyKey,
    v1::{self, site_request::Action},
};
use tokio::time::Instant;

use super::gateway::HubGateway;

/// A longer page may need more than a hub keeps of a forum.
const CHEAP_PAGE_MAX: usize = 100;

impl HubGateway {
    fn pay_for_page(&self, call: &ClientCall, page: (Span, usize)) -> Result<(), CallError> {
        match page {
            (Span::Newest, ..=CHEAP_PAGE_MAX) => self.limits.read(call),
            _ => self.limits.read_of_peers(call),
        }
    }
}

impl Forums for HubGateway {
    fn submit(&self, write: Write, within: Duration) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(async move {
            self.limits.charge(&write)?;
            self.calls.submit(write, Instant::now() + within).await
        })
    }

    // The released trait requires `post` and `hide`, but the edge calls `submit`.
    fn post(&self, mut call: ClientCall, within: Duration) -> BoxFuture<'_, Result<MessageId, ForumError>> {
        Box::pin(async move {
            self.limits.write(&call)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.post(call, deadline).await
        })
    }

    fn hide(&self, mut call: ClientCall, within: Duration) -> BoxFuture<'_, Result<(), ForumError>> {
        Box::pin(async move {
            self.limits.write(&call)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.hide(call, deadline).await
        })
    }

    fn messages(
        &self,
        mut call: ClientCall,
        before: Option<MessageId>,
        limit: usize,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::ReadReply, ForumError>> {
        Box::pin(async move {
            match before {
                Some(_) => self.limits.read_of_peers(&call)?,
                None => self.limits.read(&call)?,
            }
            let deadline = self.route(&mut call, within).await?;
            self.calls.messages(call, before, limit, deadline).await
        })
    }

    fn follow(
        &self,
        mut call: ClientCall,
        after: Option<v1::Bookmark>,
        within: Duration,
    ) -> BoxFuture<'_, Result<Followed, ForumError>> {
        Box::pin(async move {
            match self.calls.is_far_behind(self.calls.cursor_of(after.as_ref())) {
                true => self.limits.read_of_peers(&call)?,
                false => self.limits.read(&call)?,
            }
            let until_rotation = self.until_rotation();
            let deadline = self.route(&mut call, within).await?;
            self.calls.clone().follow(call, after, deadline).await.map(until_rotation)
        })
    }

    fn unread(
        &self,
        call: ClientCall,
        reader: String,
        marker: (u64, u32),
        within: Duration,
    ) -> BoxFuture<'_, Result<Unread, CallError>> {
        Box::pin(async move {
            // The caller pays, not `reader`: else whoever knows a session's key could use up its reads.
            self.limits.read(&call)?;
            let request = v1::ClientRequest { session_id: reader, ..call.request.clone() };
            let mut counted = ClientCall { request, ..call.clone() };
            let deadline = self.route(&mut counted, within).await?;
            let may_ask = move || self.limits.read_of_peers(&call).is_ok();
            self.calls.unread(counted, marker, may_ask, deadline).await
        })
    }

    fn list(
        &self,
        mut call: ClientCall,
        page: (Span, usize),
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::MessagePage, MessageError>> {
        Box::pin(async move {
            self.pay_for_page(&call, page)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.list(call, page, deadline).await
        })
    }

    fn list_json(
        &self,
        mut call: ClientCall,
        page: (Span, usize),
        within: Duration,
    ) -> BoxFuture<'_, Result<Bytes, MessageError>> {
        Box::pin(async move {
            self.pay_for_page(&call, page)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.list_json(call, page, deadline).await
        })
    }

    fn get(
        &self,
        mut call: ClientCall,
        id: MessageId,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::ChatMessage, MessageError>> {
        Box::pin(async move {
            self.limits.read_of_peers(&call)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.get(call, id, deadline).await
        })
    }

    fn find(
        &self,
        mut call: ClientCall,
        wanted: Wanted,
        within: Duration,
    ) -> BoxFuture<'_, Result<Vec<v1::SearchPage>, MessageError>> {
        Box::pin(async move {
            self.limits.read_of_peers(&call)?;
            let deadline = self.route(&mut call, within).await?;
            self.calls.search_pages(call, wanted, deadline).await
        })
    }

    fn count(
        &self,
        mut calls: Vec<ClientCall>,
        within: Duration,
    ) -> BoxFuture<'_, Result<Vec<v1::ForumCount>, MessageError>> {
        Box::pin(async move {
            // An index page costs as much as one look into a forum's history.
            calls.first().map(|call| self.limits.read_of_peers(call)).transpose()?;
            let deadline = Instant::now() + within;
            for call in &mut calls {
                match self.calls.route(call, deadline).await {
                    // One closed forum must not empty a whole index page.
                    Err(error) if AccessRefusal::of(&error).is_some() => call.forum = None,
                    routed => routed?,
                }
            }
            self.calls.count(calls, deadline).await
        })
    }

    fn events(
        &self,
        mut call: ClientCall,
        cursor: Option<EventCursor>,
        seat: Option<u64>,
        within: Duration,
    ) -> BoxFuture<'_, Result<Events, MessageError>> {
        Box::pin(async move {
            match self.calls.is_far_behind(cursor) {
                true => self.limits.read_of_peers(&call)?,
                false => self.limits.read(&call)?,
            }
            let until_rotation = self.until_rotation();
            let deadline = self.route(&mut call, within).await?;
            self.calls.clone().events(call, cursor, seat, deadline).await.map(until_rotation)
        })
    }

    fn site_events(
        &self,
        call: SiteCall,
        cursor: Option<EventCursor>,
        within: Duration,
    ) -> BoxFuture<'_, Result<Events, SiteError>> {
        Box::pin(async move {
            let visitor = call.visitor.ok_or(SiteError::Forbidden("operators follow no site"))?;
            self.limits.site(&call.request, &visitor)?;
            self.calls
                .clone()
                .site_events(&call.request.site, visitor.session_id, cursor, Instant::now() + within)
                .await
        })
    }

    fn authenticate(
        &self,
        token: BotToken,
        within: Duration,
    ) -> BoxFuture<'_, Result<Option<v1::BotRight>, MessageError>> {
        Box::pin(
            async move { Ok(Sites(self.calls.clone()).authenticate(&token, Instant::now() + within).await?) },
        )
    }

    fn site(&self, call: SiteCall, within: Duration) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        Box::pin(self.serve_site(call, None, Instant::now() + within))
    }

    fn site_once(
        &self,
        call: SiteCall,
        key: IdempotencyKey,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        Box::pin(self.serve_site(call, Some(key), Instant::now() + within))
    }

    fn settings(
        &self,
        call: SiteCall,
        change: v1::Settings,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::Settings, SiteError>> {
        Box::pin(async move {
            if let Some(visitor) = &call.visitor {
                self.limits.settings(&change, visitor)?;
            }
            Sites(self.calls.clone()).settings(call, change, &self.content, Instant::now() + within).await
        })
    }

    fn appearance(&self, name: &[u8], with_logo: bool) -> Option<v1::Appearance> {
        Sites(self.calls.clone()).appearance(name, with_logo)
    }

    fn allows_weak_session(&self, call: &SiteCall) -> bool {
        self.calls.allows_weak_session(call)
    }

    fn has_session(&self, key: String, within: Duration) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let is_stored = || self.log.read(|state| state.session(&key).is_some());
            is_stored() || self.log.fresh(Instant::now() + within).await.is_err() || is_stored()
        })
    }

    fn is_user(
        &self,
        call: ClientCall,
        user: u32,
        is_fresh: bool,
        within: Duration,
    ) -> BoxFuture<'_, Result<bool, CallError>> {
        Box::pin(async move {
            if !is_fresh {
                self.log.fresh(Instant::now() + within).await?;
            }
            let pay = || self.limits.read(&call);
            self.accounts.is_user(&call, user, pay, Instant::now() + within).await
        })
    }

    fn manage_account(&self, call: ClientCall, within: Duration) -> BoxFuture<'_, Result<(), SiteError>> {
        Box::pin(async move {
            if call.request.endpoint() == v1::Endpoint::ClearPass && !self.accounts.sends_mail() {
                let why = "this server sends no mail: ask its operator for a new password";
                return Err(SiteError::Conflict(why.to_owned()));
            }
            // Neither gains a right, so there is no next session.
            Ok(Gateway::account(self, call, String::new(), within).await.answer.map(drop)?)
        })
    }

    fn who_is(
        &self,
        call: ClientCall,
        within: Duration,
    ) -> BoxFuture<'_, Result<v1::WhoAmIReply, CallError>> {
        Box::pin(async move {
            self.limits.read(&call)?;
            self.accounts.who_is(&call.request.session_id, Instant::now() + within).await
        })
    }

    fn log_in(&self, call: ClientCall, next: String, within: Duration) -> BoxFuture<'_, Identified<Outcome>> {
        Box::pin(async move {
            match self.limits.write(&call) {
                Ok(()) => self.accounts.identify(call, next, Instant::now() + within).await,
                Err(error) => Identified::as_before(Err(error)),
            }
        })
    }
}

impl HubGateway {
    async fn serve_site(
        &self,
        call: SiteCall,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> Result<v1::SiteReply, SiteError> {
        if let Some(visitor) = &call.visitor {
            self.limits.site(&call.request, visitor)?;
            // Passwords and links are the accounts' business.
            match &call.request.action {
                Some(Action::ChangeAddress(asked)) => {
                    return self.accounts.change_address(visitor, asked, deadline).await;
                }
                Some(Action::ClaimForum(_)) => {
                    return self
                        .accounts
                        .claim_forum(&self.calls, visitor, &call.request.forum, deadline)
                        .await;
                }
                Some(Action::SetForumPassword(asked)) => {
                    let asked = (call.request.forum.as_str(), asked);
                    return self.accounts.set_forum_password(&self.calls, visitor, asked, deadline).await;
                }
                Some(Action::AcceptInvitation(asked)) if !asked.password.is_empty() => {
                    return self.accounts.accept_invitation(&self.calls, &call, asked, deadline).await;
                }
                Some(Action::Resume(asked)) => {
                    return self.accounts.resume_in(&call.request, visitor, &asked.token, deadline).await;
                }
                Some(Action::LeaveAddress(_) | Action::SetReplyTo(_)) => {
                    self.accounts.spend_mail(visitor.from)?
                }
                _ => {}
            }
        }
        Sites(self.calls.clone()).serve_once(call, key, deadline).await
    }
}
