//! The one way in for visitors' requests. Each is charged, then routed, and then handed to the part of the chat that serves it.

use std::time::Duration;

use futures::future::BoxFuture;
use loop_atomjump::{Answer, options::Asked};
use loop_hub_chat::sites::Sites;
use loop_hub_edge::gateway::{
    AccountAction, AccountRequest, CallError, FollowedLink, Forums, Identified, LinkOutcome, MessageError,
    Read, Reply, Script, Sent, SiteCall, SiteError, SiteQuery, write::Write,
};
use loop_proto::{bots::BotToken, v1};
use tokio::time::Instant;

use super::gateway::HubGateway;

impl Forums for HubGateway {
    fn read(&self, mut read: Read, within: Duration) -> BoxFuture<'_, Result<Reply, MessageError>> {
        Box::pin(async move {
            self.limits.charge_read(&read, self.calls.is_far_behind(&read.query))?;
            let admission = self.admit(&read, within);
            self.calls.route_read(&mut read, admission.deadline).await?;
            self.serve_read(read, admission).await
        })
    }

    fn write(&self, write: Write, within: Duration) -> BoxFuture<'_, Result<Sent, MessageError>> {
        Box::pin(async move {
            self.limits.charge(&write)?;
            self.calls.submit(write, Instant::now() + within).await
        })
    }

    fn write_and_show(
        &self,
        write: Write,
        script: Script,
        within: Duration,
    ) -> BoxFuture<'_, Result<Answer, CallError>> {
        Box::pin(async move {
            self.limits.charge(&write)?;
            self.calls.submit_and_show(write, script, Instant::now() + within).await
        })
    }

    fn account(&self, mut request: AccountRequest, within: Duration) -> BoxFuture<'_, Identified> {
        Box::pin(async move {
            let deadline = Instant::now() + within;
            let own_session = request.asker.client.session_id.clone();
            let routed = async {
                self.limits.charge_account(&request)?;
                if is_login_or_logout(&request.action) {
                    self.charge_site_search(request.asker.client.address)?;
                }
                self.calls.route_account(&mut request, deadline).await
            };
            match routed.await {
                Ok(()) => self.accounts.serve(request, own_session, deadline).await,
                Err(error) => Identified::as_before(Err(error)),
            }
        })
    }

    fn site(
        &self,
        call: SiteCall,
        query: SiteQuery,
        within: Duration,
    ) -> BoxFuture<'_, Result<Reply, SiteError>> {
        Box::pin(self.serve_site(call, query, Instant::now() + within))
    }

    fn follow_link(
        &self,
        link: FollowedLink,
        within: Duration,
    ) -> BoxFuture<'_, Result<LinkOutcome, CallError>> {
        self.accounts.follow(link, Instant::now() + within)
    }

    fn authenticate(
        &self,
        token: BotToken,
        within: Duration,
    ) -> BoxFuture<'_, Result<Option<v1::BotRight>, CallError>> {
        Box::pin(async move { Sites(self.calls.clone()).authenticate(&token, Instant::now() + within).await })
    }

    fn appearance(&self, name: &[u8], with_logo: bool) -> Option<v1::Appearance> {
        Sites(self.calls.clone()).appearance(name, with_logo)
    }
}

/// Both look for the sessions that the browser has resumed, in many sites.
fn is_login_or_logout(action: &AccountAction) -> bool {
    match action {
        AccountAction::LogOut | AccountAction::LogOutByKey(_) => true,
        AccountAction::Options(Asked::Options(options), _) => !options.password.is_empty(),
        AccountAction::Options(..) | AccountAction::Standing | AccountAction::ResetPassword(_) => false,
    }
}
