//! Finds out which of many conversations may have a message with certain words, so that the hub reads only those.
//!
//! The hub's own index answers for the conversations that it has read. Trusted peers can answer for others that are not encrypted.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream};
use loop_atomjump::{find::Sought, normalize};
use loop_hub_fleet::mesh::rows::Holders;
use loop_proto::{
    ids::PeerId,
    sites::Scope,
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::{EncryptedRows, HubState, sites::Key};
use tokio::time::{Instant, timeout};

use super::{Windows, desk_index::ConversationId, trigrams::Filter, walk::Walk};
use crate::access::Grant;

/// The hub's own jobs have eight turns for older messages, and the others need some too.
const INDEXED_AT_ONCE: usize = 4;
/// After this time another desk can have its turn, and a later search goes on with this one.
const INDEXING_MAX: Duration = Duration::from_secs(60);
/// A longer conversation would fill its filter anyway.
const INDEXED_PAGES_MAX: usize = 2;

impl Windows {
    /// Returns the memory of the desks' search index, and its limit.
    pub fn desk_index_bytes(&self) -> (usize, usize) {
        self.cache.desks.lock().held()
    }

    /// Returns a site's conversations that may match, and those of `user`. Open ones come first, and among those the most recently active.
    pub(crate) fn candidates(&self, site: Scope, sought: &Sought, user: Option<u32>) -> Vec<Key> {
        let mut index = self.cache.desks.lock();
        let sites = self.cache.state.read(|state| state.sites().clone());
        index.open(site, sites.clone());
        let candidates = index.candidates(site, sought, user);
        drop(index);
        candidates.unwrap_or_else(|| {
            sites.conversations(site, false).chain(sites.conversations(site, true)).collect()
        })
    }

    /// Reads a desk's new and changed conversations into the index in the background, unless a desk is being read already.
    pub(crate) fn index_desk(self: &Arc<Self>, site: Scope) {
        let Ok(permit) = self.indexing.clone().try_acquire_owned() else { return };
        let unread = self.cache.desks.lock().begin_reading(site);
        if unread.is_empty() {
            return;
        }
        let windows = self.clone();
        let read = move |id: ConversationId| windows.clone().index_conversation(site, id);
        tokio::spawn(async move {
            let _permit = permit;
            _ = timeout(INDEXING_MAX, stream::iter(unread).for_each_concurrent(INDEXED_AT_ONCE, read)).await;
        });
    }

    async fn index_conversation(self: Arc<Self>, site: Scope, id: ConversationId) {
        let grant = self.cache.state.read(|state| Grant::of_site(state, site, id.0));
        let filter = match grant {
            Some(grant) => self.filter_of(grant).await,
            None => Some(Filter::empty()),
        };
        if let Some(filter) = filter {
            self.cache.desks.lock().store(site, id, filter);
        }
    }

    /// Returns `None` if the forum cannot be read now. If messages may be missing, the filter is full.
    async fn filter_of(self: &Arc<Self>, grant: Grant) -> Option<Filter> {
        let mut walk = Walk::down(self, grant, (u32::MAX.into(), 0));
        let mut filter = Filter::empty();
        for _ in 0..INDEXED_PAGES_MAX {
            let Some(rows) = walk.next().await.ok()? else { break };
            for row in rows {
                filter.add(&normalize::for_search(&row.text));
            }
        }
        Some(if walk.is_over() && walk.is_verified() { filter } else { Filter::full() })
    }

    /// The forums that have no match. The words are those of private conversations, so no volunteer is asked.
    pub(crate) async fn rule_out(
        &self,
        grants: &[Grant],
        sought: &Sought,
        deadline: Instant,
    ) -> BTreeSet<u32> {
        let questions = self.cache.state.read(|state| self.questions(state, grants));
        let ask = async |(peer, forums): (PeerId, Vec<v1::ForumVersion>)| {
            let asked: Vec<u32> = forums.iter().map(|forum| forum.forum_id).collect();
            let fence = forums.iter().map(|forum| forum.newest_record).max()?;
            let kind = Kind::Matching(v1::MatchingForums { forums, containing: sought.text() });
            let request = v1::RowsRequest { id: 0, fence, kind: Some(kind) };
            let take = |reply: v1::RowsReply| Ok(BTreeSet::from_iter(reply.matching_forums));
            let (_, matching) =
                self.rows.ask(&request, Holders::Of(vec![peer]), deadline, take).await.ok()?;
            Some(asked.into_iter().filter(move |forum| !matching.contains(forum)))
        };

        join_all(questions.into_iter().map(ask)).await.into_iter().flatten().flatten().collect()
    }

    /// Gives each forum to one of its trusted holders. No peer can rule out a forum that has encrypted rows.
    fn questions(&self, state: &HubState, grants: &[Grant]) -> BTreeMap<PeerId, Vec<v1::ForumVersion>> {
        let trusted = state.trusted_peers().map(|peer| peer.id).filter(|peer| state.suspended_ms(*peer) == 0);
        let able = self.rows.connected(trusted.collect());

        let mut questions: BTreeMap<PeerId, Vec<_>> = BTreeMap::new();
        let forums = grants.iter().filter_map(|grant| state.forum(grant.forum()));
        let plain = forums.filter(|forum| state.rows_ever_encrypted(forum) == EncryptedRows::None);
        for forum in plain.filter(|forum| forum.gap.is_none()) {
            if let Some(peer) = forum.serving().filter(|peer| able.contains(peer)).max() {
                let version =
                    v1::ForumVersion { forum_id: forum.id.get(), newest_record: forum.newest_record };
                questions.entry(peer).or_default().push(version);
            }
        }
        questions
    }
}
