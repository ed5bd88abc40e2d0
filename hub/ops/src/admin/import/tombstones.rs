//! Repeats what a backup's group has deleted, for rows that an earlier backup has brought here.

use std::collections::BTreeMap;

use loop_atomjump::import::Renumbering;
use loop_proto::{
    ids::ForumId,
    sites::Scope,
    v1::{self, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    sites::{Entry, Value},
    tombstones::of_forum,
};
use tonic::Status;

use super::{
    super::changes::fresh,
    erased::Erased,
    piece::{Import, LeftOut},
};

impl Import<'_> {
    pub async fn tombstones(&mut self, page: v1::TombstonePage) -> Result<LeftOut, Status> {
        fresh(self.cx).await?;
        let erased = self.erased();
        if erased.keeps_ids {
            return Ok(None);
        }
        let (users, messages): (Vec<_>, Vec<_>) = page.tombstones.into_iter().partition(|one| one.forum == 0);
        for (forum, ids) in self.cx.log.read(|state| removals(state, &erased, &messages)) {
            for ids in ids.chunks(SITE_BATCH_MAX) {
                let removal = v1::RemoveMessages {
                    forum_id: forum.get(),
                    message_ids: ids.to_vec(),
                    expired_before_s: 0,
                };
                self.propose(Body::RemoveMessages(removal), Some(forum)).await?;
            }
        }
        // Each step of an erasure can be repeated, so a leader finishes these like any other.
        let ranges = self.ranges(&erased);
        let job = |user: &v1::Tombstone| {
            let user_id =
                Renumbering::new(&ranges).user(user.id).filter(|_| erased.of_user(user.id).is_none())?;
            let job = v1::UserErasure { user_id, keep_messages: user.keep_messages, ..Default::default() };
            Some(Entry::of(Scope::GROUP, Value::Erasure(job)).to_wire())
        };
        for users in users.chunks(SITE_BATCH_MAX) {
            let store: Vec<_> = users.iter().filter_map(job).collect();
            if !store.is_empty() {
                let jobs = v1::ChangeSites { scope: Scope::GROUP.to_bytes(), store, ..Default::default() };
                self.propose(Body::ChangeSites(jobs), None).await?;
            }
        }
        Ok(None)
    }
}

/// The ids here of those deleted messages that an earlier restore may have brought, by their forum.
fn removals(state: &HubState, erased: &Erased, messages: &[v1::Tombstone]) -> BTreeMap<ForumId, Vec<u32>> {
    let is_new = |id| erased.unfinished.iter().any(|of| (of.message_first..=of.message_last).contains(&id));
    let mut ids = BTreeMap::<u64, Vec<u32>>::new();
    for message in messages.iter().filter(|message| !is_new(message.id)) {
        ids.entry(message.forum).or_default().extend(erased.message_ids(message.id));
    }
    if ids.is_empty() {
        return BTreeMap::new();
    }
    let here = state.forums().filter_map(|forum| {
        let mut ids = ids.remove(&of_forum(forum.key))?;
        ids.retain(|id| !state.tombstones().has_message(forum.key, *id));
        Some((forum.id, ids))
    });
    here.collect()
}
