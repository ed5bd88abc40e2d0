//! Reads that releases offer to programs. They ask nobody's rights, so the hub itself does not use them.

use std::net::IpAddr;

use loop_atomjump::find::Sought;
use loop_hub_gateway::CallError;
use loop_proto::{ids::ForumId, v1};
use tokio::time::Instant;

use super::{
    Windows,
    check::{Page, Which},
    older::PAGE_MESSAGES,
    view::Position,
};
use crate::access::Grant;

impl Windows {
    /// One message: from the window, or else from a replica.
    pub async fn find_message(
        &self,
        forum: ForumId,
        id: u32,
        deadline: Instant,
    ) -> Result<Option<v1::MessageStored>, CallError> {
        self.row(Grant::of_hub(forum), id, deadline).await
    }

    /// Messages of a forum above an id, the lowest first, from a replica and no window.
    pub async fn messages_above(
        &self,
        from: IpAddr,
        forum: ForumId,
        id: u32,
        deadline: Instant,
    ) -> Result<Page, CallError> {
        let _turn = self.turn(from, deadline).await?;
        let (_, page) = self.page(forum, Which::Above(id), PAGE_MESSAGES, deadline).await?;
        Ok(page)
    }

    /// Messages of a forum older than the one at this place, the newest first, from a replica and no window.
    pub async fn messages_below(
        &self,
        from: IpAddr,
        forum: ForumId,
        place: Position,
        deadline: Instant,
    ) -> Result<Page, CallError> {
        let _turn = self.turn(from, deadline).await?;
        let (_, page) = self.page(forum, Which::Newest(Some(place)), PAGE_MESSAGES, deadline).await?;
        Ok(page)
    }

    /// Of the messages older than the one at this place those that have what is sought, the newest first, from a replica. There may be
    /// others among them; whoever wants more goes on below the last one. And whether there are no more.
    pub async fn found_below(
        &self,
        forum: ForumId,
        place: Position,
        sought: &Sought,
        deadline: Instant,
    ) -> Result<(Vec<v1::MessageStored>, bool), CallError> {
        let page = self.found_by(forum, place, sought, None, deadline).await?;
        Ok((page.messages, page.is_complete))
    }
}
