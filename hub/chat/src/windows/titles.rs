//! A forum's own rows, without its messages: its title for operators, and its subscribers.

use std::time::Duration;

use loop_hub_gateway::CallError;
use loop_proto::{ids::ForumId, v1};
use tokio::time::Instant;

use super::{Windows, check::Which};

/// How long a fetched title is reused. Views that redraw every few seconds must not ask the peers each time.
const TITLE_TTL: Duration = Duration::from_secs(60);

impl Windows {
    /// The forum's row and its subscribers, from its window or else from a replica. Loads no window.
    pub async fn head(
        &self,
        forum: ForumId,
        deadline: Instant,
    ) -> Result<(Option<v1::ForumStored>, Vec<u32>), CallError> {
        let (row, mut users) = self.head_of_copy(forum, deadline).await?;
        // An erasure must also end a subscription that this copy leaves out.
        let listed = self.cache.state.read(|state| Some(state.forum(forum)?.subscribers()?.user_ids.clone()));
        users.extend(listed.unwrap_or_default());
        users.sort_unstable();
        users.dedup();
        Ok((row, users))
    }

    async fn head_of_copy(
        &self,
        forum: ForumId,
        deadline: Instant,
    ) -> Result<(Option<v1::ForumStored>, Vec<u32>), CallError> {
        let slot = self.cache.table.lock().get(forum);
        // An erasure must also end the subscriptions that an unconfirmed window lacks.
        let current = slot.filter(|slot| slot.reconfirm_at.get().is_none()).and_then(|slot| {
            slot.read(|window| (window.forum().cloned(), subscribers(window.subscriptions())))
        });
        if let Some(current) = current {
            return Ok(current);
        }
        let (_, page) = self.page(forum, Which::Newest(None), 1, deadline).await?;
        Ok((page.forum, subscribers(page.subscriptions.iter())))
    }

    /// The forum's title, from its window or else from a replica. Loads no window and marks none as used, so it evicts none.
    pub async fn title(&self, forum: ForumId, deadline: Instant) -> Option<String> {
        let slot = self.cache.table.lock().get(forum);
        let current =
            slot.and_then(|slot| slot.read(|window| window.forum().map(|row| row.title.clone()))?);
        let cached = self.titles.lock().get(&forum).filter(|(_, at)| at.elapsed() < TITLE_TTL).cloned();
        let known = current.or(cached.map(|(title, _)| title));
        if known.is_some() || Instant::now() >= deadline {
            return known;
        }
        let (_, page) = self.page(forum, Which::Newest(None), 1, deadline).await.ok()?;
        let title = page.forum?.title;
        self.titles.lock().put(forum, (title.clone(), Instant::now()));
        Some(title)
    }
}

fn subscribers<'a>(rows: impl Iterator<Item = &'a v1::SubscriptionStored>) -> Vec<u32> {
    rows.filter(|row| row.active).map(|row| row.user_id).collect()
}
