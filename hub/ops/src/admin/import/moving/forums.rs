//! Opens a forum of the old server here, or finds the one that an earlier run has opened, and makes its settings follow.

use loop_atomjump::{import::Renumbering, new_rows};
use loop_proto::{
    ids::{ForumId, ForumKey},
    sites::Scope,
    v1::{self, command::Body, extension::Command},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::time::Instant;
use tonic::Status;

use super::super::{
    super::changes::fresh,
    erased::Erased,
    forums::is_all_new,
    piece::{Import, LeftOut, damaged, owner_of},
};
use crate::agreement::TRIED_FOR;

/// What the forum of the same name here is to a move.
#[derive(Clone, Copy)]
enum Namesake {
    /// There is none, or one that can take the old server's history.
    Free,
    /// An earlier run has brought it.
    Ours(ForumId),
    /// Another import has filled it, so a merge might double its messages.
    Imported(ForumId),
    /// It is somebody else's, who must not get the old server's history. The text says why.
    Taken(ForumId, &'static str),
}

fn namesake(
    state: &HubState,
    erased: &Erased,
    part: &v1::MovedForum,
    site: Option<Scope>,
    here: &Forum,
) -> Namesake {
    if here.id.get() == part.forum_id || erased.has_history(state, here.id) {
        return Namesake::Ours(here.id);
    }
    let home = state.sites().of_forum(here.key);
    let is_in_use = here.occupancy.has_finished();
    if is_in_use && (!is_all_new(state, here) || here.access.is_moved_in && !part.was_sent) {
        return Namesake::Imported(here.id);
    }
    let why = if home.is_some() && home != site {
        "it belongs to another site"
    } else if here.access.is_moved_in && part.was_sent && part.forum_id == 0 {
        // An interrupted run has opened it, and has sent none of its messages.
        return Namesake::Ours(here.id);
    } else if home.is_none() && owner_of(state, here).is_some() {
        "it has an owner"
    } else if !is_in_use {
        return Namesake::Free;
    } else if here.is_private() {
        "it has a password of its own"
    } else if here.group_user().is_some() {
        "its subscribers would read what was written to the old owners"
    } else {
        return Namesake::Free;
    };
    Namesake::Taken(here.id, why)
}

impl Import<'_> {
    /// Has the rows of the next pieces go to this forum, or be skipped.
    pub async fn moved_forum(&mut self, mut part: v1::MovedForum) -> Result<LeftOut, Status> {
        let theirs = part.forum.take().ok_or_else(damaged)?;
        let key = ForumKey::from_bytes(&theirs.key).ok_or_else(damaged)?;
        let v1::Moving { site, is_dry, .. } = self.moving()?.clone();
        self.state.forum_id = 0;
        fresh(self.cx).await?;
        let erased = self.erased();
        let found = self.cx.log.read(|state| {
            let here = state.forum_by_key(key).and_then(|id| state.forum(id));
            here.map_or(Namesake::Free, |here| {
                namesake(state, &erased, &part, Scope::from_bytes(&site), here)
            })
        });

        // A forum that has been closed here comes back only for new messages.
        let is_wanted = part.forum_id == 0 || part.has_new_messages;
        match (found, theirs.row.clone()) {
            (Namesake::Ours(_) | Namesake::Free, _) if is_dry => Ok(None),
            (Namesake::Ours(forum), row) => {
                if let Some(row) = row {
                    self.follow_settings(forum, &row, &part).await?;
                    self.share_group_user(forum, &row).await?;
                }
                self.mark_moved_in(key).await?;
                self.state.forum_id = forum.get();
                Ok(None)
            }
            (Namesake::Free, Some(_)) if is_wanted => {
                self.state.next_forum = Some(v1::BackupForum { site, ..Default::default() });
                let left_out = self.forum(theirs).await?;
                if left_out.is_none() {
                    self.mark_moved_in(key).await?;
                }
                Ok(left_out)
            }
            (Namesake::Imported(forum), Some(row)) if is_wanted => {
                self.moving()?.foreign_histories += 1;
                Ok(self.refuse(key, &row, forum, "it has the messages of another import"))
            }
            (Namesake::Taken(forum, why), Some(row)) if is_wanted => Ok(self.refuse(key, &row, forum, why)),
            _ => Ok(None),
        }
    }

    /// Has hubctl ask again while volunteers still hold a forum that a new password has confined.
    pub fn check_not_exposed(&self, forum: ForumId) -> Result<(), Status> {
        let is_exposed = self.cx.log.read(|state| {
            let is_confined = |here: &&Forum| state.confinement_of(here.key, None).confined;
            state.forum(forum).filter(is_confined).is_some_and(|here| state.is_exposed(here))
        });
        if is_exposed {
            return Err(Status::resource_exhausted(format!(
                "{forum} is confined, and has still to leave untrusted peers"
            )));
        }
        Ok(())
    }

    fn refuse(&mut self, key: ForumKey, row: &v1::ForumStored, here: ForumId, why: &str) -> LeftOut {
        self.totals().forums_left_out += 1;
        self.state.refused.push(key.0.to_vec().into());
        Some(format!(
            "forum {} of the dump, {:?}: {here} has its name here, and {why}. `hubctl forum close {here}` deletes that one for good, \
             and the next run then brings the old server's",
            row.id, row.title
        ))
    }

    async fn mark_moved_in(&self, key: ForumKey) -> Result<(), Status> {
        let is_marked =
            self.cx.log.read(|state| Some(state.forum(state.forum_by_key(key)?)?.access.is_moved_in));
        if is_marked == Some(true) {
            return Ok(());
        }
        let forum = v1::ForumDetails { key: key.0.to_vec().into(), is_moved_in: true, ..Default::default() };
        let details = v1::Details { forums: vec![forum], ..Default::default() };
        self.propose(Command::RestoreDetails(details).into_body(), None).await
    }

    /// Takes over the settings that have changed on the old server. The others may have been changed here, and stay.
    async fn follow_settings(
        &self,
        forum: ForumId,
        row: &v1::ForumStored,
        part: &v1::MovedForum,
    ) -> Result<(), Status> {
        let mut change = v1::ChangeForum { forum_id: forum.get(), ..Default::default() };
        if part.has_new_password {
            change.password = Some(match &row.password_hash {
                Some(hash) => self.seal(hash).await?,
                None => String::new(),
            });
        }
        if part.has_new_title {
            change.title = Some(new_rows::clean_title(&row.title));
            change.subscribers_limit = Some(row.subscribers_limit.clone().unwrap_or_default());
        }
        if part.has_new_password || part.has_new_title {
            self.propose(Body::ChangeForum(change), Some(forum)).await?;
            fresh(self.cx).await?;
        }
        if part.has_new_writers {
            let changed =
                self.cx.chat.set_read_only(forum, new_rows::is_read_only(row), Instant::now() + TRIED_FOR);
            changed.await.map_err(|error| Status::unavailable(error.to_string()))?;
        }
        Ok(())
    }

    /// Has the old server's private messages to all subscribers go to the user who stands for the subscribers here.
    async fn share_group_user(&mut self, forum: ForumId, row: &v1::ForumStored) -> Result<(), Status> {
        let Some(theirs) = row.group_user_id.filter(|user| *user != 0) else { return Ok(()) };
        let user_id = Renumbering::new(&self.ranges(&self.erased())).user(theirs).ok_or_else(damaged)?;
        let group_user = |state: &HubState| state.forum(forum)?.group_user();
        if self.cx.log.read(group_user).is_none() {
            // Hubs make a group user together with a subscription. This one is inactive, and nobody's.
            let forum_id = forum.get();
            let make = v1::Subscribe { forum_id, user_id, makes_group: true, ..Default::default() };
            self.propose(make, Some(forum)).await?;
            fresh(self.cx).await?;
        }
        if let Some(ours) = self.cx.log.read(group_user).filter(|ours| *ours != user_id) {
            self.join(theirs, ours);
        }
        Ok(())
    }
}
