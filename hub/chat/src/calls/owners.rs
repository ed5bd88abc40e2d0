//! Finds the way for a private message "to the owners" of a forum outside sites.
//!
//! Such a message goes to the forum's *group user*, who stands for all its subscribers. An imported forum may lack both, because
//! AtomJump makes a group user only for the second subscriber.

use loop_atomjump::post::{Addressing, Recipient};
use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_hub_gateway::{CallError, write::Write};
use loop_proto::{ids::ForumId, sites::Denial, v1};
use loop_raft_store::machine::{Claim, HubState};
use tokio::time::Instant;

use super::parts::Calls;

/// What must be done so that somebody can read the message.
enum Detour {
    /// This user subscribes, but the forum has no group user yet.
    MakeGroup(u32),
    /// No subscriber can log in, so the message goes to this owner.
    ToOwner(u32),
}

/// Returns the owner of a forum outside sites, if that user can log in.
pub(super) fn owner_of(state: &HubState, forum: ForumId) -> Option<u32> {
    let forum = state.forum(forum).filter(|forum| state.sites().of_forum(forum.key).is_none())?;
    forum.access.owner.filter(|owner| state.accounts().of_user(*owner).is_some())
}

/// Returns whether a forum's owner may be a stranger to the team that a post is meant for.
///
/// Anybody can claim an unused name, also one that a website is about to show. The writer means that owner only if they are on one of
/// this server's own pages, or are a program that has been given the forum's password.
fn may_be_stranger(state: &HubState, forum: ForumId, write: &Write) -> bool {
    let names_page = write.page_url.as_deref().is_some_and(|url| !url.is_empty());
    let claimed = state.forum(forum).filter(|forum| forum.access.claim == Claim::Made);
    claimed.is_some_and(|forum| write.is_from_website() || !(names_page || forum.is_private()))
}

fn detour(state: &HubState, id: ForumId) -> Option<Detour> {
    let forum = state.forum(id).filter(|forum| state.sites().of_forum(forum.key).is_none())?;
    let subscriber =
        forum.subscribers()?.user_ids.iter().find(|user| state.accounts().of_user(**user).is_some());
    match subscriber {
        Some(user) => forum.group_user().is_none().then_some(Detour::MakeGroup(*user)),
        None => owner_of(state, id).map(Detour::ToOwner),
    }
}

impl Calls {
    /// Gives the forum of a post to the owners its group user, or addresses the post to the owner.
    pub(super) async fn reach_owners(&self, write: &mut Write, deadline: Instant) -> Result<(), CallError> {
        let is_to_owners = write.post().is_some_and(|post| post.recipient == Recipient::Staff);
        let Some(forum) = is_to_owners.then(|| self.target_of(write)).flatten() else { return Ok(()) };
        // The owner may have moved the forum into a site. A page that names that site vouches for its team.
        if write.client.stated_site.is_none() && self.log.read(|state| may_be_stranger(state, forum, write)) {
            return Err(Denial::NotTheTeam.into());
        }
        if self.log.read(|state| detour(state, forum)).is_none() {
            return Ok(());
        }

        // Somebody may have subscribed or left a moment ago.
        self.log.fresh(deadline).await?;
        match self.log.read(|state| detour(state, forum)) {
            Some(Detour::MakeGroup(user_id)) => {
                let again = v1::Subscribe {
                    forum_id: forum.get(),
                    user_id,
                    active: true,
                    makes_group: true,
                    ..Default::default()
                };
                self.log.propose(again, PROPOSE_WITHIN).await.map_err(|_| CallError::NoLeader)?;
                self.log.fresh(deadline).await?;
                // The forum's window has the group user a moment after the log.
                self.log.state().wait_told().await.map_err(|_| CallError::NoLeader)?;
            }
            Some(Detour::ToOwner(owner)) => {
                // One of AtomJump's own pages names the recipient itself.
                if let Some(post) = write.post_mut().filter(|post| post.addressing == Addressing::Recipient) {
                    post.address_to(Recipient::User(owner));
                }
            }
            None => {}
        }
        Ok(())
    }
}
