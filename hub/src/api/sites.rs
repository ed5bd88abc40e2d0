//! Charges a request about a site, and hands it to the part of the chat that serves it.

use loop_hub_chat::sites::Sites;
use loop_hub_edge::gateway::{AccessRefusal, CallError, Reply, SiteCall, SiteError, SiteQuery};
use loop_proto::{
    session::IdempotencyKey,
    v1::{self, site_request::Action},
};
use tokio::time::Instant;

use super::gateway::HubGateway;

impl HubGateway {
    pub(super) async fn serve_site(
        &self,
        call: SiteCall,
        query: SiteQuery,
        deadline: Instant,
    ) -> Result<Reply, SiteError> {
        match query {
            SiteQuery::Action { key, has_weak_session } => {
                if has_weak_session && !self.calls.allows_weak_session(&call) {
                    return Err(CallError::from(AccessRefusal::WeakSession).into());
                }
                Ok(Reply::Site(Box::new(self.serve_site_action(call, key, deadline).await?)))
            }
            SiteQuery::Settings(change) => {
                if let Some(visitor) = &call.visitor {
                    self.limits.settings(&change, visitor)?;
                }
                let settings =
                    Sites(self.calls.clone()).settings(call, *change, &self.content, deadline).await?;
                Ok(Reply::Settings(Box::new(settings)))
            }
            SiteQuery::Events(cursor) => {
                let visitor = call.visitor.ok_or(SiteError::Forbidden("operators follow no site"))?;
                self.limits.site(&call.request, &visitor)?;
                let events =
                    self.calls.clone().site_events(&call.request.site, visitor.session_id, cursor, deadline);
                Ok(Reply::Events(events.await?))
            }
        }
    }

    async fn serve_site_action(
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
                // A browser without a session of its own may have resumed one in any site.
                Some(Action::ExportData(_) | Action::EraseSelf(_))
                    if self.log.read(|state| state.session(&visitor.session_id).is_none()) =>
                {
                    self.charge_site_search(visitor.from)?
                }
                _ => {}
            }
        }
        Sites(self.calls.clone()).serve_once(call, key, deadline).await
    }
}
