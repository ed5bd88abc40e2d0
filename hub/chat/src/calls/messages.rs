//! Finds single messages for a reader, and counts messages.

use std::net::IpAddr;

use futures::{StreamExt, future::BoxFuture, stream};
use loop_atomjump::{Message, Session, State, fake_ip, viewer};
use loop_hub_gateway::{Asker, CallError, Client, ForumError, MessageError, Target, write::Write};
use loop_proto::{
    ids::{ForumKey, MessageId},
    v1,
};
use tokio::time::Instant;

use super::{descriptions::Origin, parts::Calls};
use crate::{
    access::{Original, is_shared_with},
    windows::{HubView, LOADED_MESSAGES, Missing},
};

pub(super) const NO_MESSAGE: MessageError = MessageError::NotFound("there is no such message in this forum");
/// Forums of one request whose windows are loaded at once.
const COUNTED_AT_ONCE: usize = 4;

/// Somebody who looks for a message in a forum.
#[derive(Clone, Copy)]
pub(super) struct Reader<'a> {
    session_id: &'a str,
    address: IpAddr,
    forum: ForumKey,
}

impl<'a> Reader<'a> {
    pub(super) fn of(write: &'a Write) -> Self {
        Self { session_id: &write.client.session_id, address: write.client.address, forum: write.forum.key }
    }
}

impl Calls {
    /// Finds a finished message. Returns `None` if the reader is shut out of the forum.
    pub(super) async fn look_up(
        &self,
        reader: Reader<'_>,
        id: MessageId,
        deadline: Instant,
    ) -> Result<Option<Original>, CallError> {
        let ip = fake_ip(reader.session_id.as_bytes());
        let forum = self.log.read(|state| state.forum_by_key(reader.forum));
        let entered = self.enter(reader.session_id, reader.address, forum, 0, deadline, |session, view| {
            Ok(viewer(&ip, session, view))
        });
        let Some(entered) = entered.await? else { return Ok(None) };
        let Some((grant, viewer)) = entered.grant.zip(entered.found) else {
            return Ok(Some(Original::Missing));
        };
        let row = self.windows.row(grant, id.get(), deadline).await?;
        Ok(Some(match row.filter(|row| Message::from_row(row).state == State::Published) {
            Some(row) if viewer.sees(&row) || self.shares(reader, &row) => Original::Visible(Box::new(row)),
            Some(row) => Original::Hidden(Box::new(row)),
            None => Original::Missing,
        }))
    }

    /// Returns whether the reader sees a private message as one of the staff.
    pub(super) fn shares(&self, reader: Reader<'_>, row: &v1::MessageStored) -> bool {
        self.log.read(|state| is_shared_with(state, reader.session_id, reader.forum, row))
    }

    /// Finds a finished message that the reader may see.
    pub(super) async fn visible_row(
        &self,
        reader: Reader<'_>,
        id: MessageId,
        deadline: Instant,
    ) -> Result<v1::MessageStored, MessageError> {
        match self.look_up(reader, id, deadline).await?.ok_or(ForumError::ShutOut)? {
            Original::Visible(row) => Ok(*row),
            _ => Err(NO_MESSAGE),
        }
    }

    /// One message.
    pub fn get(
        &self,
        asker: Asker,
        id: MessageId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<v1::ChatMessage, MessageError>> {
        Box::pin(async move {
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let forum = asker.forum_key().ok_or(NO_MESSAGE)?;
            let reader =
                Reader { session_id: &asker.client.session_id, address: asker.client.address, forum };
            let row = self.visible_row(reader, id, deadline).await?;
            self.describe(Origin::of(&asker, deadline), &[row]).await?.pop().ok_or(NO_MESSAGE)
        })
    }

    /// Returns how many of these forums a count would have to load from their peers.
    pub fn uncached_among(&self, forums: &[Target]) -> usize {
        let ids: Vec<_> =
            self.log.read(|state| forums.iter().filter_map(|forum| state.forum_by_key(forum.key)).collect());
        ids.into_iter().filter(|forum| !self.windows.is_cached(*forum)).count()
    }

    /// Counts the public messages of each of these forums.
    pub fn count(
        &self,
        client: Client,
        forums: Vec<Target>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<v1::ForumCount>, MessageError>> {
        Box::pin(async move {
            let mut askers = Vec::with_capacity(forums.len());
            for forum in forums {
                askers.push(self.route_counted(&client, forum, deadline).await?);
            }
            self.log.fresh(deadline).await.map_err(CallError::from)?;
            let counts =
                stream::iter(askers).map(|asker| self.count_one(asker, deadline)).buffered(COUNTED_AT_ONCE);
            // One forum whose peers are away must not empty a whole index page.
            Ok(counts.map(Result::unwrap_or_default).collect().await)
        })
    }

    async fn count_one(&self, asker: Asker, deadline: Instant) -> Result<v1::ForumCount, CallError> {
        let forum = self.forum_of(&asker);
        let ip = asker.client.fake_ip();
        let Some(id) = forum else {
            return Ok(v1::ForumCount {
                count: asker.forum_key().map(|_| 0),
                exact: asker.forum.is_some(),
                ..Default::default()
            });
        };
        let known = self.log.read(|state| state.known_messages(id)).map_or(0, |known| known.count());
        let count = |session: Session<'_>, view: &HubView<'_>| {
            let Some(window) = viewer(&ip, session, view).and(view.window) else {
                return Ok::<_, Missing>(v1::ForumCount::default());
            };
            let tally = window.tally();
            let is_whole = window.below().is_none();
            let older = if is_whole { 0 } else { known.saturating_sub(tally.active) };
            let count = u32::try_from(tally.public + older).ok();
            Ok(v1::ForumCount {
                forum: String::new(),
                count,
                exact: is_whole,
                last_at: window.last_public_at_s(),
            })
        };
        let entered = self
            .enter(&asker.client.session_id, asker.client.address, forum, LOADED_MESSAGES, deadline, count)
            .await?;
        let count = entered.map(|entered| entered.found).unwrap_or_default();
        Ok(v1::ForumCount { exact: count.exact && !self.windows.lacks_rows(id), ..count })
    }
}
