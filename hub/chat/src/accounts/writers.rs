//! Who writes in a forum. Peers look into the forum's row for it, so that is stored anew.

use loop_atomjump::new_rows;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::ForumId,
    v1::{self, ForumAccess, command::Body, fact::Kind},
};
use loop_raft_store::machine::{Forum, HubState};
use tokio::time::Instant;

use super::{refused::Refused, service::Accounts};

/// How often the row is read again because somebody has changed the forum meanwhile, or because two peers differ about it.
const TRIES_MAX: usize = 8;
/// What is said where they always do.
const DISPUTED: &str =
    "the machines that store this forum disagree about its title, its group or its limits; try again later";

impl Accounts {
    /// Has only its owner and subscribers write in a forum, or everybody who may read it. The forum's row is stored as it is but for this:
    /// peers of all versions know such a row.
    pub async fn set_read_only(
        &self,
        forum: ForumId,
        read_only: bool,
        deadline: Instant,
    ) -> Result<(), CallError> {
        let mut why = CallError::Overloaded;
        for _ in 0..TRIES_MAX {
            // Looked up before the row is read, which then has at least all that came up to here.
            let newest_record = self.log.read(|state| compared_record(state, forum));
            self.log.fresh(deadline).await?;
            let row = self.row(Some(forum), deadline).await?.ok_or(CallError::NoPeer)?;
            let new = self.log.read(|state| with_writers(state.forum(forum)?, row.clone(), read_only));
            let Some(new) = new else { return Ok(()) };
            // One peer alone could have the log say for good whom whispers to the forum go to.
            if self.windows.second_row(forum).await.is_some_and(|second| !are_same(row, second)) {
                self.windows.cache.forget(forum);
                why = CallError::NotNow(DISPUTED);
                continue;
            }
            self.windows.require_confirmed_subscribers(forum)?;
            let rows = vec![v1::Fact { kind: Some(Kind::ForumStored(new)) }];
            let store = v1::StoreRows { forum_id: forum.get(), rows, newest_record };
            match self.propose(Body::StoreRows(store), deadline).await {
                Err(Refused::Password) => {}
                done => return done.map_err(CallError::from),
            }
        }
        Err(why)
    }
}

/// Whether two peers say the same of a forum. What is empty may be said in two ways.
fn are_same(one: v1::ForumStored, other: v1::ForumStored) -> bool {
    let [one, other] = [one, other].map(|row| v1::ForumStored {
        title: new_rows::clean_title(&row.title),
        subscribers_limit: row.subscribers_limit.filter(|limit| !limit.is_empty()),
        password_hash: row.password_hash.filter(|hash| !hash.is_empty()),
        ..row
    });
    one == other
}

/// The forum's newest record, with which the log compares.
fn compared_record(state: &HubState, forum: ForumId) -> u64 {
    state.forum(forum).map_or(0, |forum| forum.newest_record)
}

/// The row that lets only the forum's owner and subscribers write, or everybody; `None`: the log says so already. `row` is what one peer says, and
/// the log has the new one for good, so whatever the hubs know themselves is as they know it.
fn with_writers(forum: &Forum, row: v1::ForumStored, read_only: bool) -> Option<v1::ForumStored> {
    let known = &forum.access;
    if known.known_read_only() == Some(read_only) {
        return None;
    }
    let access = if read_only { ForumAccess::PublicAdminWriteOnly } else { ForumAccess::Public };
    Some(v1::ForumStored {
        access: access.into(),
        passcode: forum.key.to_hex(),
        group_user_id: forum.group_user().or(row.group_user_id),
        // Once a password was set here, it is no matter of the row any more.
        password_hash: row.password_hash.filter(|_| known.passwords == 0),
        ..row
    })
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{apply_command, bounds::Bounds};

    use super::*;

    fn forum() -> Forum {
        let mut state = HubState::new(Bounds::default());
        let register = v1::RegisterPeer { secret_hash: vec![1; 32].into(), ..Default::default() };
        let open = v1::OpenForum { key: vec![7; 16].into(), replicas: vec![1], ..Default::default() };
        let bodies = [v1::command::Body::RegisterPeer(register), v1::command::Body::OpenForum(open)];
        for (number, body) in (1..).zip(bodies) {
            let command = v1::Command { request_id: vec![number; 16].into(), at_ms: 1, body: Some(body) };
            apply_command(&mut state, command);
        }
        state.forums().next().unwrap().clone()
    }

    fn row(forum: &Forum, access: ForumAccess) -> v1::ForumStored {
        v1::ForumStored {
            id: forum.id.get(),
            access: access.into(),
            passcode: forum.key.to_hex(),
            group_user_id: Some(420),
            password_hash: Some("imported".into()),
            title: "Tea".into(),
            ..Default::default()
        }
    }

    #[test]
    fn a_row_stays_as_it_is_but_for_who_writes() {
        let mut forum = forum();
        forum.access.is_writable = false;
        let [open, closed] =
            [ForumAccess::Public, ForumAccess::PublicAdminWriteOnly].map(|access| row(&forum, access));
        assert_eq!(with_writers(&forum, open.clone(), true), Some(closed.clone()));
        assert_eq!(with_writers(&forum, closed.clone(), false), Some(open.clone()));
        assert_eq!(
            with_writers(&forum, closed.clone(), true),
            Some(closed.clone()),
            "only a peer says that it is so"
        );
        for (row, read_only) in [(open, false), (closed, true)] {
            forum.access.read_only = Some(read_only);
            assert_eq!(with_writers(&forum, row, read_only), None);
        }
    }

    #[test]
    fn two_peers_differ_about_a_forum_if_one_names_another_group_and_not_by_how_nothing_is_said() {
        let honest = row(&forum(), ForumAccess::Public);
        let same = v1::ForumStored { subscribers_limit: Some(String::new()), ..honest.clone() };
        assert!(are_same(honest.clone(), same));
        let lie = v1::ForumStored { group_user_id: Some(666), ..honest.clone() };
        assert!(!are_same(honest, lie));
    }

    #[test]
    fn what_a_lying_peer_says_of_a_forum_does_not_get_into_the_log_with_who_writes_there() {
        let mut forum = forum();
        (forum.access.passwords, forum.access.group_user, forum.access.is_writable) = (1, Some(9), true);
        let honest = v1::ForumStored {
            group_user_id: Some(9),
            password_hash: None,
            ..row(&forum, ForumAccess::PublicAdminWriteOnly)
        };
        // It pretends that nothing is left to do, too.
        let lie = v1::ForumStored {
            passcode: "another forum's".into(),
            ..row(&forum, ForumAccess::PublicAdminWriteOnly)
        };
        assert_eq!(with_writers(&forum, lie, true), Some(honest));
    }
}
