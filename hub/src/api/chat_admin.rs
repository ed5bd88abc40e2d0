//! The chat as the operators' wing sees it.

use std::sync::Arc;

use futures::future::BoxFuture;
use loop_hub_chat::{accounts::Accounts, calls::limits::Limits, windows::Windows};
use loop_hub_edge::gateway::{
    CallError,
    chat_admin::{Audience, ChatAdmin, HeldBack},
};
use loop_proto::ids::ForumId;
use tokio::time::Instant;

/// The parts of the chat that operators use.
pub struct HubChatAdmin(pub Arc<Accounts>, pub Arc<Windows>, pub Arc<Limits>);

impl ChatAdmin for HubChatAdmin {
    fn title(&self, forum: ForumId, deadline: Instant) -> BoxFuture<'_, Option<String>> {
        Box::pin(self.1.title(forum, deadline))
    }

    fn audience(&self, forum: ForumId, deadline: Instant) -> BoxFuture<'_, Result<Audience, CallError>> {
        Box::pin(self.0.audience_of(forum, deadline))
    }

    fn set_read_only(
        &self,
        forum: ForumId,
        is_on: bool,
        by: Instant,
    ) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(self.0.set_read_only(forum, is_on, by))
    }

    fn new_password(&self) -> BoxFuture<'_, Result<(String, String), CallError>> {
        Box::pin(self.0.new_password())
    }

    fn seal<'a>(&'a self, hash: &'a str) -> BoxFuture<'a, Result<String, CallError>> {
        Box::pin(self.0.seal(hash))
    }

    fn held_back(&self) -> Vec<HeldBack> {
        self.2.held_back()
    }
}
