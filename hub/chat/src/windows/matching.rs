//! Asks trusted peers which of many forums have a message with certain words, so that the hub reads only those.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use loop_atomjump::find::Sought;
use loop_hub_fleet::mesh::rows::Holders;
use loop_proto::{
    ids::PeerId,
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::{EncryptedRows, HubState};
use tokio::time::Instant;

use super::Windows;
use crate::access::Grant;

impl Windows {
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
        let able = self.rows.capable(trusted.collect(), v1::Capability::MatchingForums);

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
