//! The chat as the operators' wing sees it.

use std::sync::Arc;

use futures::future::BoxFuture;
use loop_devices::{
    Door,
    core::{Device, DeviceId},
};
use loop_hub_chat::{accounts::Accounts, calls::limits::Limits, mail::MailService, sites::Sites};
use loop_hub_edge::gateway::{
    CallError, SiteCall, SiteError,
    chat_admin::{Audience, ChatAdmin, HeldBack},
};
use loop_hub_fleet::content::Content;
use loop_proto::{ids::ForumId, v1};
use tokio::time::Instant;

/// The parts of the chat that operators use.
pub struct HubChatAdmin {
    /// Passwords, and who writes where.
    pub accounts: Arc<Accounts>,
    /// Who is held back.
    pub limits: Arc<Limits>,
    /// Sites, and forums' rows.
    pub sites: Sites,
    /// Fetches the images of which logos are made.
    pub content: Arc<Content>,
    /// The directories of academics' devices.
    pub devices: Door,
    /// Sends test mails.
    pub mail: Arc<MailService>,
    /// Whether the hub's package has brought a peer program.
    pub has_bundled_peer: bool,
}

impl ChatAdmin for HubChatAdmin {
    fn title(&self, forum: ForumId, deadline: Instant) -> BoxFuture<'_, Option<String>> {
        Box::pin(self.sites.0.windows.title(forum, deadline))
    }

    fn audience(&self, forum: ForumId, deadline: Instant) -> BoxFuture<'_, Result<Audience, CallError>> {
        Box::pin(self.accounts.audience_of(forum, deadline))
    }

    fn set_read_only(
        &self,
        forum: ForumId,
        is_on: bool,
        by: Instant,
    ) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(self.accounts.set_read_only(forum, is_on, by))
    }

    fn new_password(&self) -> BoxFuture<'_, Result<(String, String), CallError>> {
        Box::pin(self.accounts.new_password())
    }

    fn seal<'a>(&'a self, hash: &'a str) -> BoxFuture<'a, Result<String, CallError>> {
        Box::pin(self.accounts.seal(hash))
    }

    fn site(&self, request: v1::SiteRequest, by: Instant) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        self.sites
            .serve(SiteCall { request, visitor: None, base_url: self.sites.0.settings.base_url.clone() }, by)
    }

    fn settings(
        &self,
        asked: v1::UpdateSettingsRequest,
        by: Instant,
    ) -> BoxFuture<'_, Result<v1::Settings, SiteError>> {
        let request = v1::SiteRequest { site: asked.site, ..Default::default() };
        let call = SiteCall { request, visitor: None, base_url: self.sites.0.settings.base_url.clone() };
        self.sites.settings(call, asked.settings.unwrap_or_default(), &self.content, by)
    }

    fn remove_account(&self, user: u32) -> BoxFuture<'_, Result<(), SiteError>> {
        self.sites.remove_account(user)
    }

    fn sends_mail(&self) -> bool {
        self.accounts.sends_mail()
    }

    fn accept_invitation(
        &self,
        site: String,
        asked: v1::AcceptInvitation,
        by: Instant,
    ) -> BoxFuture<'_, Result<v1::SiteReply, SiteError>> {
        let request = v1::SiteRequest { site, ..Default::default() };
        let call = SiteCall { request, visitor: None, base_url: self.sites.0.settings.base_url.clone() };
        Box::pin(async move { self.accounts.accept_invitation(&self.sites.0, &call, &asked, by).await })
    }

    fn send_test_mail(&self, address: String) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move { self.mail.send_test(&address).await })
    }

    fn has_bundled_peer(&self) -> bool {
        self.has_bundled_peer
    }

    fn link_keys(&self) -> Vec<Vec<u8>> {
        self.accounts.link_keys()
    }

    fn public_url(&self) -> Option<&str> {
        Some(&self.sites.0.settings.public_url)
    }

    fn visit_devices(&self, look: &mut dyn FnMut(DeviceId, &Device, bool)) {
        self.devices.visit(look);
    }

    fn held_back(&self) -> Vec<HeldBack> {
        self.limits.held_back()
    }
}
