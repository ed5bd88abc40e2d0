//! The details of a backup's forums and accounts, which follow their rows. What was changed here since an earlier restore stays.

use loop_atomjump::import::Renumbering;
use loop_proto::{
    ids::ForumKey,
    v1::{self, extension::Command},
};
use loop_raft_store::machine::{Forum, HubState};
use tonic::Status;

use super::{
    super::changes::{fresh, fresh_once_founded},
    piece::Import,
};

impl Import<'_> {
    pub async fn details(&self, mut details: v1::Details) -> Result<(), Status> {
        fresh_once_founded(self.cx).await?;
        let erased = self.erased();
        let ranges = self.ranges(&erased);
        let user_here =
            |user| Renumbering::new(&ranges).user(user).filter(|_| erased.of_user(user).is_none());
        let is_first = !self.state.is_repeated && !self.state.is_later && !erased.is_own;

        self.cx.log.read(|state| {
            details.forums.retain(|forum| {
                let is_reopened =
                    ForumKey::from_bytes(&forum.key).is_some_and(|key| self.is_reopened(state, key.0));
                (is_first || is_reopened) && !self.state.refused.contains(&forum.key)
            });
        });
        // Older backups name the guests who wrote first, and that grants nothing.
        for forum in &mut details.forums {
            forum.guest_owner = 0;
        }
        for account in &mut details.accounts {
            account.user_id = user_here(account.user_id).unwrap_or(0);
        }
        details.plugins_change_texts &= is_first;
        details.is_open_by_choice &= is_first;
        // Another key would end the passes of the desks that this server had before.
        let has_own_desk = |state: &HubState| {
            let is_older = |forum: &Forum| u64::from(forum.id.get()) < self.state.first_new_forum_id;
            state.sites().has_desks() && state.forums().any(is_older)
        };
        let has_rotated = self.cx.log.read(|state| !state.secrets().pass_key.is_empty());
        if !details.pass_key.is_empty() && !has_rotated && self.cx.log.read(has_own_desk) {
            return Err(Status::failed_precondition(
                "the backup is of a server that has rotated its secrets, and passes from before that would work here again: run \
                 `hubctl rotate`, and then this again",
            ));
        }

        self.propose(Command::RestoreDetails(details), None).await?;
        fresh(self.cx).await
    }
}
