//! Confirms what a volunteer says about a forum's subscribers.
//!
//! Subscribers read the private messages to the forum's *group user*, and no fingerprint covers either. A volunteer who could list
//! itself as a subscriber, or name its victim as the group user, would have the hub decrypt those messages for it. So a subscription
//! enters a window only if the state's own list has it. A forum from before the upgrade may lack that list, and then a second copy must
//! confirm the subscription.
//!
//! The same holds for who may write: the state says whether a forum is read-only, or else a second copy must confirm that it is not.

use std::{collections::BTreeSet, time::Duration};

use loop_atomjump::new_rows::is_read_only;
use loop_hub_gateway::CallError;
use loop_proto::{
    ids::{ForumId, PeerId},
    sites::Scope,
    v1::{self, ForumAccess},
};
use loop_raft_store::machine::{Forum, HubState, overrule_forum_row, sites::SiteRole};
use tokio::time::Instant;

use super::{
    Windows,
    check::{Page, Which},
    question::Question,
    slot::SharedSlot,
};

/// The longest wait for a second copy, beyond two round trips between hubs.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(1);
/// An unconfirmed window is loaded again after this time, if a second copy is connected.
const RELOAD_AFTER: Duration = Duration::from_secs(3);
/// The same after a contradiction, which usually lasts until a copy is replaced.
const RELOAD_DISPUTED_AFTER: Duration = Duration::from_secs(60);
const UNCONFIRMED: CallError =
    CallError::NotNow("no second copy of this forum confirms who subscribes to it: try again later");

/// What only the sender of a page has said so far.
#[derive(Default)]
struct Unconfirmed {
    subscribers: BTreeSet<u32>,
    /// The forum's row has a group user, or a rule on who may subscribe, that the state does not know.
    has_rules: bool,
    /// The forum's row lets everybody write, although the forum has been read-only.
    is_reopened: bool,
}

impl Unconfirmed {
    fn of(state: &HubState, forum: &Forum, page: &Page) -> Self {
        let rules = Rules::of(page);
        let is_group_known = rules.group == forum.access.group_user;
        let scope = state.sites().of_forum(forum.key).unwrap_or(Scope::of_forum(forum.key));
        let is_vouched_for = |user: u32| is_group_known && state.user_role(scope, user) > SiteRole::Visitor;
        Self {
            subscribers: subscribers(page).filter(|user| !is_vouched_for(*user)).collect(),
            has_rules: !is_group_known || !rules.domain.is_empty() || rules.has_password,
            is_reopened: false,
        }
    }

    fn is_empty(&self) -> bool {
        self.subscribers.is_empty() && !self.has_rules && !self.is_reopened
    }
}

/// The columns of a forum's row that decide who may subscribe, and what subscribers read.
#[derive(PartialEq)]
struct Rules<'a> {
    group: Option<u32>,
    domain: &'a str,
    has_password: bool,
}

impl<'a> Rules<'a> {
    fn of(page: &'a Page) -> Self {
        let row = page.forum.as_ref();
        Self {
            group: row.and_then(|row| row.group_user_id).filter(|group| *group != 0),
            domain: row.and_then(|row| row.subscribers_limit.as_deref()).unwrap_or_default(),
            has_password: row.is_some_and(|row| row.password_hash.is_some()),
        }
    }
}

impl Windows {
    /// Takes the subscriptions that cannot be confirmed out of a forum's first page.
    ///
    /// Returns after how long the page should be loaded again, or `None` if everything was confirmed.
    pub(super) async fn confirm_subscribers(
        &self,
        forum: ForumId,
        sender: PeerId,
        page: &mut Page,
    ) -> Option<Duration> {
        let state = &self.cache.state;
        let mut unconfirmed = state.read(|state| {
            let Some(forum) = state.forum(forum).filter(|_| !state.is_trusted(sender)) else {
                return Unconfirmed::default();
            };
            let mut unconfirmed = Unconfirmed::default();
            match forum.subscribers() {
                Some(list) => correct(page, list),
                None => unconfirmed = Unconfirmed::of(state, forum, page),
            }
            match forum.access.known_read_only() {
                Some(read_only) => set_read_only(page, read_only),
                None => unconfirmed.is_reopened = page.lets_write(None),
            }
            unconfirmed
        });
        if unconfirmed.is_empty() {
            return None;
        }

        let mut others = state.read(|state| second_copies(state, forum, sender));
        let until = Instant::now() + CONFIRMED_WITHIN + self.rows.hub_rtt() * 2;
        if !others.is_empty() {
            self.rows.wait_for_any(&others, until).await;
        } else if !Rules::of(page).group.is_some_and(|group| state.read(|state| state.is_person(group))) {
            // The only copy is believed, because a server with one peer could otherwise have no subscribers.
            return None;
        }

        let mut is_disputed = others.is_empty();
        while !unconfirmed.is_empty()
            && let Some(question) = state.read(|state| Question::new(state, forum, Which::Newest(None), 1))
            && let Ok((other, second)) = question.ask(&self.rows, self.trusted_first(&others), until).await
        {
            if state.read(|state| state.is_trusted(other)) {
                page.forum = second.forum;
                page.subscriptions = second.subscriptions;
                return None;
            }
            unconfirmed.is_reopened &= !second.lets_write(None);
            if Rules::of(&second) == Rules::of(page) {
                unconfirmed.has_rules = false;
                for user in subscribers(&second) {
                    unconfirmed.subscribers.remove(&user);
                }
            }
            others.retain(|peer| *peer != other);
            is_disputed = true;
        }

        page.subscriptions.retain(|row| !unconfirmed.subscribers.contains(&row.user_id));
        if let Some(row) = page.forum.as_mut().filter(|_| unconfirmed.has_rules) {
            // The log may yet bring a subscriber, who must not read as a made-up group user.
            row.group_user_id = state.read(|state| state.forum(forum)?.access.group_user);
        }
        if unconfirmed.is_reopened {
            set_read_only(page, true);
        }
        (!unconfirmed.is_empty()).then_some(if is_disputed { RELOAD_DISPUTED_AFTER } else { RELOAD_AFTER })
    }

    /// The trusted ones among these peers if one of them is connected, and else all.
    fn trusted_first(&self, peers: &[PeerId]) -> Vec<PeerId> {
        let trusted: Vec<PeerId> = self
            .cache
            .state
            .read(|state| peers.iter().copied().filter(|peer| state.is_trusted(*peer)).collect());
        if self.rows.is_any_connected(&trusted) { trusted } else { peers.to_vec() }
    }

    /// Whether the forum's window may lack subscribers or its group user, because no second copy has confirmed them.
    pub(crate) fn has_unconfirmed_subscribers(&self, forum: ForumId) -> bool {
        let slot = self.cache.table.lock().get(forum);
        slot.is_some_and(|slot| slot.reconfirm_at.get().is_some())
    }

    /// Refuses a change that would rest on such a window.
    pub(crate) fn require_confirmed_subscribers(&self, forum: ForumId) -> Result<(), CallError> {
        if self.has_unconfirmed_subscribers(forum) { Err(UNCONFIRMED) } else { Ok(()) }
    }

    /// Whether a window is unconfirmed, and loading it again could change that.
    pub(super) fn can_confirm_now(&self, forum: ForumId, slot: &SharedSlot) -> bool {
        if slot.reconfirm_at.get().is_none_or(|at| Instant::now() < *at) {
            return false;
        }
        let Some(sender) = *slot.sent_by.lock() else { return false };
        let others = self.cache.state.read(|state| second_copies(state, forum, sender));
        self.rows.is_any_connected(if others.is_empty() { std::slice::from_ref(&sender) } else { &others })
    }
}

/// Overrules a page with the state's list. If the page is ahead of the state, the log brings the rest to its window.
fn correct(page: &mut Page, list: &v1::ForumSubscribers) {
    page.subscriptions.retain(|row| !row.active || list.user_ids.binary_search(&row.user_id).is_ok());
    if let Some(row) = &mut page.forum {
        overrule_forum_row(row, list);
    }
}

fn set_read_only(page: &mut Page, read_only: bool) {
    if let Some(row) = page.forum.as_mut().filter(|row| is_read_only(row) != read_only) {
        row.set_access(if read_only { ForumAccess::PublicAdminWriteOnly } else { ForumAccess::Public });
    }
}

fn subscribers(page: &Page) -> impl Iterator<Item = u32> {
    page.subscriptions.iter().filter(|row| row.active).map(|row| row.user_id)
}

/// The peers that can confirm the sender's word. Those of its own owner count only if the forum has no others.
fn second_copies(state: &HubState, forum: ForumId, sender: PeerId) -> Vec<PeerId> {
    let owner = |peer| state.peer(peer).map(|peer| &peer.owner);
    let others = state.forum(forum).into_iter().flat_map(Forum::serving).filter(|peer| *peer != sender);
    let (independent, related): (Vec<_>, Vec<_>) =
        others.partition(|peer| state.is_trusted(*peer) || owner(*peer) != owner(sender));
    if independent.is_empty() { related } else { independent }
}
