//! Repeats what a backup's group has deleted, for rows that an earlier backup has brought here or may still bring.

use std::collections::{BTreeMap, BTreeSet};

use loop_atomjump::import::Renumbering;
use loop_proto::{
    ids::ForumId,
    sites::Scope,
    v1::{self, backup_step::Step, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    sites::{Entry, Value},
    tombstones::{UserTombstone, of_forum},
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
        for page in self.cx.log.read(|state| homeless(state, &erased, &messages)).chunks(SITE_BATCH_MAX) {
            self.propose(Step::Tombstones(v1::TombstonePage { tombstones: page.to_vec() }), None).await?;
        }
        self.erase(&erased, &users).await
    }

    /// Stores the jobs, which the leader does like those of any erasure.
    async fn erase(&mut self, erased: &Erased, users: &[v1::Tombstone]) -> Result<LeftOut, Status> {
        // Not `self.ranges`: somebody who was joined with an account here must not take that one along.
        let (ranges, mut jobs, mut owners) = (&erased.places, Vec::new(), Vec::new());
        for &v1::Tombstone { id, keep_messages, .. } in users {
            let extent = if keep_messages { UserTombstone::Account } else { UserTombstone::Everything };
            let here = Renumbering::new(ranges).user(id).filter(|_| erased.of_user(id) < Some(extent));
            let Some(user_id) = here else { continue };
            self.cx.log.read(|state| {
                if state.sites().of_staff(user_id).any(|site| state.owner_of(site) == Some(user_id)) {
                    return owners.push(format!("u{user_id}"));
                }
                let job = v1::UserErasure {
                    user_id,
                    keep_messages,
                    through_record: 0,
                    at_s: state.now().seconds(),
                };
                jobs.push(Entry::of(Scope::GROUP, Value::Erasure(job)));
            });
        }
        self.change(Scope::GROUP, &jobs, &[]).await?;
        self.totals().accounts_left_out += owners.len() as u64;
        Ok((!owners.is_empty()).then(|| {
            format!(
                "the erasures of {}, who still own sites here: `hubctl site transfer` these, and restore again",
                owners.join(", ")
            )
        }))
    }
}

/// The ids here of those deleted messages that a forum still has, or that have no tombstone yet, by their forum.
fn removals(state: &HubState, erased: &Erased, messages: &[v1::Tombstone]) -> BTreeMap<ForumId, Vec<u32>> {
    let mut ids = BTreeMap::<u64, Vec<u32>>::new();
    for message in messages {
        ids.entry(message.forum).or_default().extend(erased.message_ids(message.id));
    }
    let here = state.forums().filter_map(|forum| {
        let mut ids = ids.remove(&of_forum(forum.key))?;
        let known = state.known_messages(forum.id);
        let is_here = |id| known.as_ref().is_some_and(|known| known.with_ids(id..=id).next().is_some());
        ids.retain(|id| !state.tombstones().has_message(forum.key, *id) || is_here(*id));
        Some((forum.id, ids))
    });
    here.collect()
}

/// The tombstones that the group still lacks, because it has not their forum or no id for their message. An earlier backup may bring both.
fn homeless(state: &HubState, erased: &Erased, messages: &[v1::Tombstone]) -> Vec<v1::Tombstone> {
    let forums: BTreeSet<u64> = state.forums().map(|forum| of_forum(forum.key)).collect();
    let lacking =
        messages.iter().filter(|one| !forums.contains(&one.forum) || erased.message_ids(one.id).is_empty());
    lacking.map(|one| v1::Tombstone { forum: erased.at_source(one.forum), ..*one }).collect()
}
