//! Asks peers which of many forums have a message with certain words, so that the hub reads only those.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use loop_atomjump::find::Sought;
use loop_hub_fleet::mesh::rows::Holders;
use loop_proto::{
    ids::PeerId,
    v1::{self, rows_request::Kind},
};
use loop_raft_store::machine::HubState;
use tokio::time::Instant;

use super::Windows;
use crate::access::Grant;

/// What peers have said of some forums.
#[derive(Default)]
pub(crate) struct RuledOut {
    /// These have no match. A forum of which no peer has said anything is not among them.
    pub forums: BTreeSet<u32>,
    /// Some of that is only a volunteer's word.
    pub is_doubtful: bool,
}

impl Windows {
    /// Only a forum's own holders are asked, because the words may be somebody's name.
    pub(crate) async fn rule_out(&self, grants: &[Grant], sought: &Sought, deadline: Instant) -> RuledOut {
        let questions = self.cache.state.read(|state| self.questions(state, grants));
        let ask = async |(peer, forums): (PeerId, Vec<v1::ForumVersion>)| {
            let asked: Vec<u32> = forums.iter().map(|forum| forum.forum_id).collect();
            let fence = forums.iter().map(|forum| forum.newest_record).max()?;
            let kind = Kind::Matching(v1::MatchingForums { forums, containing: sought.text() });
            let request = v1::RowsRequest { id: 0, fence, kind: Some(kind) };
            let take = |reply: v1::RowsReply| Ok(BTreeSet::from_iter(reply.matching_forums));
            let (_, matching) =
                self.rows.ask(&request, Holders::Of(vec![peer]), deadline, take).await.ok()?;
            Some((peer, asked.into_iter().filter(move |forum| !matching.contains(forum))))
        };

        let mut ruled_out = RuledOut::default();
        for (peer, forums) in join_all(questions.into_iter().map(ask)).await.into_iter().flatten() {
            let before = ruled_out.forums.len();
            ruled_out.forums.extend(forums);
            ruled_out.is_doubtful |=
                ruled_out.forums.len() > before && !self.cache.state.read(|state| state.is_trusted(peer));
        }
        ruled_out
    }

    /// Gives each forum to one of its holders, a trusted one if possible.
    fn questions(&self, state: &HubState, grants: &[Grant]) -> BTreeMap<PeerId, Vec<v1::ForumVersion>> {
        // For each peer that can be asked, whether it is trusted.
        let mut known: BTreeMap<PeerId, Option<bool>> = BTreeMap::new();
        let mut trust = |peer: PeerId| {
            *known.entry(peer).or_insert_with(|| {
                let is_able = !self.rows.capable(vec![peer], v1::Capability::MatchingForums).is_empty();
                (is_able && state.suspended_ms(peer) == 0).then(|| state.is_trusted(peer))
            })
        };

        let mut questions: BTreeMap<PeerId, Vec<_>> = BTreeMap::new();
        let forums = grants.iter().filter_map(|grant| state.forum(grant.forum()));
        for forum in forums.filter(|forum| forum.gap.is_none()) {
            if let Some((_, peer)) = forum.serving().filter_map(|peer| Some((trust(peer)?, peer))).max() {
                let version =
                    v1::ForumVersion { forum_id: forum.id.get(), newest_record: forum.newest_record };
                questions.entry(peer).or_default().push(version);
            }
        }
        questions
    }
}
