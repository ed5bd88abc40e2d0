//! Describes rows as the API has them, after looking up the people whom they name: those who are mentioned, and recipients.
//!
//! A row has only the id of its recipient. The name comes from that user's own messages in the forum.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use loop_atomjump::{People, name_with_mark};
use loop_hub_gateway::{Asker, CallError};
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1,
};
use tokio::time::Instant;

use super::{parts::Calls, screen::ROWS_WITHIN};
use crate::{
    access::Grant,
    describe::{Describer, names_people},
    windows::HubView,
};

/// Says whose rows are described, and for whom.
#[derive(Clone, Copy)]
pub(crate) struct Origin {
    pub forum: Option<ForumKey>,
    /// This client pays for what peers are asked.
    pub client: IpAddr,
    pub deadline: Instant,
}

impl Origin {
    pub fn of(asker: &Asker, deadline: Instant) -> Self {
        Self { forum: asker.forum_key(), client: asker.client.address, deadline }
    }
}

impl Calls {
    /// Returns these rows as the API has them.
    pub(crate) async fn describe(
        &self,
        origin: Origin,
        rows: &[v1::MessageStored],
    ) -> Result<Vec<v1::ChatMessage>, CallError> {
        let people = self.people_for(origin, rows).await?;
        Ok(self.describe_among(origin.forum, rows, &people))
    }

    /// Does the same for a caller who has looked up the people.
    pub(crate) fn describe_among<'a>(
        &self,
        forum: Option<ForumKey>,
        rows: impl IntoIterator<Item = &'a v1::MessageStored>,
        people: &People,
    ) -> Vec<v1::ChatMessage> {
        self.log.read(|state| {
            let describer = Describer::new(state, forum, people);
            rows.into_iter().map(|row| describer.message(row)).collect()
        })
    }

    /// Returns the people whom these rows of a window can name, or `None` if that takes more messages than the window has.
    pub(super) fn people_in_window(
        &self,
        forum: Option<ForumKey>,
        rows: &[&v1::MessageStored],
        view: &HubView<'_>,
    ) -> Option<Arc<People>> {
        if !rows.iter().any(|row| names_people(row)) {
            return Some(Arc::default());
        }
        let has_recent_authors = view.has_recent_authors();
        if !has_recent_authors && rows.iter().any(|row| row.text.contains('@')) {
            return None;
        }

        let people = view.people();
        let has_public_name = |user| people.names_of(user).any(|(reader, _)| reader.is_none());
        let suffice = self.log.read(|state| {
            let describer = Describer::new(state, forum, &people);
            let needs_older_rows = |row: &&v1::MessageStored| {
                let Some((user, forum_id)) = row.whisper_to_id.zip(ForumId::new(row.forum_id)) else {
                    return false;
                };
                // Older messages can add nothing about a recipient who has a public name here, or has never written in the forum.
                if has_public_name(user) || state.authors().in_forum(user, forum_id).is_none() {
                    return false;
                }
                // A private name counts only if none of the recent messages has a public one.
                !has_recent_authors || describer.unnamed_recipient(row).is_some()
            };
            !rows.iter().any(needs_older_rows)
        });
        suffice.then_some(people)
    }

    /// Looks up the people whom these rows can name.
    pub(crate) async fn people_for(
        &self,
        origin: Origin,
        rows: &[v1::MessageStored],
    ) -> Result<People, CallError> {
        if !rows.iter().any(names_people) {
            return Ok(People::default());
        }
        let forum = self.forum_at(origin);
        let recent = |view: &HubView<'_>| Ok(People::clone(&view.people()));
        let mut people = self.windows.read(forum, origin.deadline, recent).await?;
        people.learn(rows);
        if let Some(forum) = forum {
            Box::pin(self.learn_earlier_recipients(origin, forum, rows, &mut people)).await;
        }
        Ok(people)
    }

    /// Reads the first messages of those recipients who have not written lately. If the peers are too slow, they stay unnamed.
    async fn learn_earlier_recipients(
        &self,
        origin: Origin,
        forum: ForumId,
        rows: &[v1::MessageStored],
        people: &mut People,
    ) {
        let unnamed: BTreeSet<u32> = self.log.read(|state| {
            let describer = Describer::new(state, origin.forum, people);
            rows.iter().filter_map(|row| describer.unnamed_recipient(row)).collect()
        });
        let until = origin.deadline.min(Instant::now() + ROWS_WITHIN);
        for user in unnamed {
            let Some(after) = self.log.read(|state| state.authors().in_forum(user, forum)) else { continue };
            let mut walk = self.walk(Grant::of_hub(forum), after).for_client(origin.client, until);
            let Ok(page) = walk.next().await else { return };
            let page = page.unwrap_or_default();
            people.learn(page.iter().rev().map(|row| &**row).filter(|row| row.author_id == Some(user)));
        }
    }

    /// Adds what the hubs know to the messages of `Read` and `Watch`: roles, the names of staff, and recipients.
    ///
    /// `rows` are those of their rows that the caller has at hand.
    pub(crate) async fn complete_values(
        &self,
        origin: Origin,
        messages: &mut [v1::ForumMessage],
        rows: &[v1::MessageStored],
    ) {
        self.log.read(|state| {
            let people = People::default();
            let describer = Describer::new(state, origin.forum, &people);
            for message in messages.iter_mut() {
                let name = std::mem::take(&mut message.author);
                let mut author = v1::MessageAuthor { id: message.author_id, name, ..Default::default() };
                describer.identify(&mut author);
                message.author = author.name;
                message.author_role = author.role.unwrap_or_default();
            }
        });

        let private: Vec<u32> = messages.iter().filter(|one| one.whisper).map(|one| one.id).collect();
        let described = self.describe_again(origin, &private, rows).await;
        for message in messages {
            let Some(described) = described.get(&message.id) else { continue };
            message.to_staff = described.to_staff();
            message.recipient = described.recipient.as_ref().map(name_with_mark).unwrap_or_default();
        }
    }

    /// Describes messages by their ids, which a reader has been allowed to see. Their rows are fetched unless they are among `at_hand`.
    ///
    /// It leaves out those that cannot be had now.
    pub(crate) async fn describe_again(
        &self,
        origin: Origin,
        ids: &[u32],
        at_hand: &[v1::MessageStored],
    ) -> BTreeMap<u32, v1::ChatMessage> {
        let Some(forum) = self.forum_at(origin) else { return BTreeMap::new() };
        let mut rows = Vec::new();
        for id in ids {
            rows.extend(match at_hand.iter().find(|row| row.id == *id) {
                Some(row) => Some(row.clone()),
                None => {
                    self.windows.row(Grant::of_hub(forum), *id, origin.deadline).await.unwrap_or_default()
                }
            });
        }
        let described = self.describe(origin, &rows).await.unwrap_or_default();
        described.into_iter().map(|message| (message.id, message)).collect()
    }

    fn forum_at(&self, origin: Origin) -> Option<ForumId> {
        self.log.read(|state| state.forum_by_key(origin.forum?))
    }
}
