//! Erases a user.
//!
//! Like a purge, the job is an entry in the replicated state, and each step can be repeated: any hub can begin it, and any leader finish it.
//! It reads only the forums that the index of authors lists, from the user's first message on.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use loop_atomjump::{Message, traces};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{EmailKey, ForumKey},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, erasure_step::Step},
};
use loop_raft_store::machine::{
    HubState, SessionKey,
    command::{ERASED_IMAGES_MAX, SITE_BATCH_MAX},
    sessions::PORTIONS,
    sites::{Entry, Key, Kind, Sites, Value},
};
use tokio::{
    task::yield_now,
    time::{Instant, timeout_at},
};

use super::{
    context::Context,
    purge::{CLIENT, PORTION},
    rows::{self, DeletionError, catch_up},
    walk::Walk,
};
use crate::calls::Calls;

/// So long a request waits for the job; the leader does the rest.
const WAIT: Duration = Duration::from_secs(4);
const FORUMS_AT_ONCE: usize = 8;
/// Stands for the hubs' own state among the forums that are done.
const HUBS: ForumKey = ForumKey([0; 16]);

/// Refuses an erasure that cannot be done as things are.
pub(super) fn check(state: &HubState, user: u32) -> Result<(), SiteError> {
    let mut owned = state.sites().of_staff(user).filter(|site| state.owner_of(*site) == Some(user));
    match owned.next() {
        Some(site) => Err(SiteError::Conflict(format!(
            "this account owns the site {}: remove the site first, or transfer it (for operators: `hubctl site transfer`)",
            site.site_id()
        ))),
        None => Ok(()),
    }
}

/// Stores the job, with an entry for the log, and works on it for a while. Returns whether something is left for the leader.
pub(super) async fn begin(
    cx: &Context<'_>,
    user_id: u32,
    keep_messages: bool,
    event: Option<Entry>,
) -> Result<bool, SiteError> {
    let (through_record, under_way) = cx.read(|state| {
        check(state, user_id)?;
        let job = state.sites().get(&Key::new(Scope::GROUP, Kind::Erasure, user_id.into()));
        Ok::<_, SiteError>((state.newest(), job.map(|entry| entry.value.clone())))
    })?;
    if matches!(under_way, Some(Value::Erasure(job)) if job.keep_messages != keep_messages) {
        return Err(SiteError::Conflict(
            "another erasure of this user is under way: try again when it is finished".to_owned(),
        ));
    }
    let job = v1::UserErasure { user_id, keep_messages, through_record, at_s: cx.now.seconds() };
    cx.change(
        Scope::GROUP,
        0,
        [Entry::of(Scope::GROUP, Value::Erasure(job))].into_iter().chain(event),
        Vec::new(),
    )
    .await?;
    let is_done =
        timeout_at(cx.deadline.min(Instant::now() + WAIT), run(cx.calls, &job, &mut BTreeSet::new())).await;
    Ok(!matches!(is_done, Ok(Ok(()))))
}

/// Goes through what is not `done`. A forum that fails does not keep the others waiting.
pub(super) async fn run(
    calls: &Calls,
    job: &v1::UserErasure,
    done: &mut BTreeSet<ForumKey>,
) -> Result<(), DeletionError> {
    if !done.contains(&HUBS) {
        erase_from_hubs(calls, job).await?;
        done.insert(HUBS);
    }
    let mut left = Vec::new();
    for portion in calls.log.read(|state| state.authors().clone()).forums_of(job.user_id).chunks(PORTION) {
        calls.log.read(|state| {
            let keyed = portion
                .iter()
                .filter_map(|(forum, after)| Some((state.forum(*forum)?.key, Walk::new(*forum, *after))));
            left.extend(keyed.filter(|(key, _)| !done.contains(key)));
        });
        yield_now().await;
    }
    let mut result = Ok(());
    let mut passes = stream::iter(left)
        .map(|(key, walk)| erase_from_forum(calls, *job, key, walk))
        .buffer_unordered(FORUMS_AT_ONCE);
    while let Some(passed) = passes.next().await {
        result = result.and(passed.map(|key| _ = done.insert(key)));
    }
    result?;
    // Only now are all the messages deleted that held replies may answer.
    let tombstones = calls.log.read(|state| state.tombstones().clone());
    change_entries(calls, |entry| {
        let Value::Held(held) = &entry.value else { return None };
        let is_due = !held.reply_name.is_empty()
            && tombstones.has_message(ForumKey::of_name(held.forum.as_bytes()), held.reply_to);
        let unnamed =
            || Value::Held(Box::new(v1::HeldMessage { reply_name: String::new(), ..(**held).clone() }));
        is_due.then(|| Some(Entry { value: unnamed(), ..entry.clone() }))
    })
    .await?;
    let remove = vec![Entry::of(Scope::GROUP, Value::Erasure(*job)).to_wire()];
    let finish = v1::ChangeSites { scope: Scope::GROUP.to_bytes(), remove, ..Default::default() };
    propose(calls, Body::ChangeSites(finish)).await?;
    Ok(catch_up(calls).await?)
}

async fn propose(calls: &Calls, command: Body) -> Result<(), ProposeError> {
    calls.log.propose(command, PROPOSE_WITHIN).await
}

/// A user's sessions. Applying the log goes on between their portions.
pub(super) async fn sessions_of(calls: &Calls, user: u32) -> Vec<SessionKey> {
    let mut sessions = Vec::new();
    for portion in 0..PORTIONS {
        calls.log.read(|state| sessions.extend(state.sessions_of(user, portion)));
        tokio::task::coop::consume_budget().await;
    }
    sessions
}

/// What `pick` makes of the entries of all sites.
pub(super) async fn pick_entries<T>(calls: &Calls, pick: impl Fn(&Arc<Entry>) -> Option<T>) -> Vec<T> {
    let (sites, mut picked) = (calls.log.read(|state| state.sites().clone()), Vec::new());
    for (count, entry) in (1_usize..).zip(sites.after(None)) {
        picked.extend(pick(entry));
        if count.is_multiple_of(PORTION) {
            yield_now().await;
        }
    }
    picked
}

/// The images that are certainly a user's. Those of another group's backup keep their names, and so that group's user ids. Where these
/// overlap with ours, an image goes only with its messages.
pub(super) fn images_of(state: &HubState, group: u64, user: u32) -> Vec<UploadName> {
    let overlaps = |entry: &Arc<Entry>| {
        matches!(&entry.value, Value::Restoration(of) if of.users_raised != 0
            && (of.user_first..=of.user_last).contains(&user)
            && of.group_id != group)
    };
    let is_ambiguous = state.sites().of_kind(Scope::GROUP, Kind::Restoration).any(overlaps);
    state.uploads().names_of(user).filter(|_| !is_ambiguous).collect()
}

/// Removes images from every message that shows them. `block`: their bytes are refused from then on.
pub(super) async fn erase_images(
    calls: &Calls,
    names: &[UploadName],
    block: bool,
) -> Result<(), ProposeError> {
    for names in names.chunks(ERASED_IMAGES_MAX) {
        let names = names.iter().map(|name| name.to_wire()).collect();
        calls.log.propose(Step::Images(v1::EraseImages { names, block }), PROPOSE_WITHIN).await?;
    }
    Ok(())
}

/// Stores what `change` leaves of each entry that it picks, and removes those of which it leaves nothing.
async fn change_entries(
    calls: &Calls,
    change: impl Fn(&Entry) -> Option<Option<Entry>>,
) -> Result<(), ProposeError> {
    let changes = pick_entries(calls, |entry| Some((entry.clone(), change(entry)?))).await;
    for changes in changes
        .chunk_by(|(one, _), (next, _)| one.key.scope == next.key.scope)
        .flat_map(|all| all.chunks(SITE_BATCH_MAX))
    {
        let store = changes.iter().filter_map(|(_, left)| Some(left.as_ref()?.to_wire())).collect();
        let remove =
            changes.iter().filter(|(_, left)| left.is_none()).map(|(entry, _)| entry.to_wire()).collect();
        let scope = changes[0].0.key.scope.to_bytes();
        propose(calls, Body::ChangeSites(v1::ChangeSites { scope, expected_version: 0, store, remove }))
            .await?;
    }
    Ok(())
}

/// The account goes after the sites' logs, in which its address has to be found.
async fn erase_from_hubs(calls: &Calls, job: &v1::UserErasure) -> Result<(), DeletionError> {
    let user = job.user_id;
    let (email, sites) = calls.log.read(|state| {
        (state.accounts().of_user(user).map(|account| account.email.clone()), state.sites().clone())
    });
    change_entries(calls, |entry| without_user(&sites, entry, job, email.as_deref())).await?;
    if let Some(email) = email {
        propose(
            calls,
            Body::RemoveAccount(v1::RemoveAccount { account: EmailKey::of(&email).0.to_vec().into() }),
        )
        .await?;
    }
    catch_up(calls).await?;
    for session in sessions_of(calls, user).await {
        propose(calls, Body::LogOut(v1::LogOut { session_id: session.as_str().to_owned() })).await?;
    }
    let group = calls.log.group_id();
    let (images, unfinished): (Vec<_>, Vec<_>) =
        calls.log.read(|state| (images_of(state, group, user), state.unfinished_of(user).collect()));
    if !job.keep_messages {
        erase_images(calls, &images, false).await?;
    }
    for (forum, message) in unfinished {
        rows::remove(calls, forum, vec![message.get()], 0).await?;
    }
    // The row of an imported user has the address from which they came.
    let row = v1::UserStored { id: user, balance: "0.000".to_owned(), ..Default::default() };
    let rows = vec![v1::Fact { kind: Some(v1::fact::Kind::UserStored(row)) }];
    propose(calls, Body::StoreRows(v1::StoreRows { forum_id: 0, rows, newest_record: 0 })).await?;
    Ok(catch_up(calls).await?)
}

/// What is left of an entry that is about the user; `None`: it is not about them. A ban stays, or it could be lifted in this way.
fn without_user(
    sites: &Sites,
    entry: &Entry,
    job: &v1::UserErasure,
    email: Option<&str>,
) -> Option<Option<Entry>> {
    let user = job.user_id;
    let is_theirs = match &entry.value {
        Value::Member(member) => member.user_id == user,
        // Signing on again must lead to the banned user, for as long as the ban lasts.
        Value::Identity(identity) if identity.user_id == user => {
            let ban = sites.get(&Key::new(entry.key.scope, Kind::Ban, user.into()));
            return Some(ban.map(|ban| entry.clone().until(ban.expires_at_s)));
        }
        Value::Block(block) => block.blocker == user || block.blocked == user,
        Value::Held(held) => held.user_id == user,
        Value::Report(item) | Value::Private(item) => item.user_id == user && !job.keep_messages,
        Value::Ban(ban) if ban.user_id == user && !ban.name.is_empty() => {
            let value = Value::Ban(v1::SiteBan { name: String::new(), ..ban.clone() });
            return Some(Some(Entry { value, ..entry.clone() }));
        }
        Value::Event(event) => {
            let event = anonymous(event, user, email)?;
            return Some(Some(Entry { value: Value::Event(Box::new(event)), ..entry.clone() }));
        }
        _ => false,
    };
    is_theirs.then_some(None)
}

/// An event with the user's number in place of their address and name; `None`: it has neither.
fn anonymous(event: &v1::SiteEvent, user: u32, email: Option<&str>) -> Option<v1::SiteEvent> {
    let is_address = |text: &str| {
        email.is_some() && text.contains('@') && loop_atomjump::normalize::address(text).as_deref() == email
    };
    let (mut left, label) = (event.clone(), format!("(user {user})"));
    if is_address(&event.actor) {
        left.actor.clone_from(&label);
    }
    if is_address(&event.detail) {
        left.detail = label;
    } else if let Some(at) = event.detail.rfind(&label) {
        left.detail.drain(..at);
    }
    (left != *event).then_some(left)
}

/// Returns the forum's key once nothing of the user is left in it.
async fn erase_from_forum(
    calls: &Calls,
    job: v1::UserErasure,
    key: ForumKey,
    mut walk: Walk,
) -> Result<ForumKey, DeletionError> {
    let (forum, user) = (walk.forum, job.user_id);
    // A message that waits for a peer is in no row yet, and neither is one in a gap.
    let is_whole = calls.log.read(|state| {
        state.forum(forum).is_some_and(|forum| {
            forum.gap.is_none() && forum.oldest_open_task().is_none_or(|task| task.get() > job.through_record)
        })
    });
    // A message gets its id with its typing notice, so a reply can have a lower one than its original.
    let known = calls.log.read(|state| state.known_messages(forum));
    if let Some(known) = known.filter(|_| !job.keep_messages) {
        let first =
            known.with_ids(walk.after.saturating_add(1)..=u32::MAX).map(|message| message.place().0).min();
        let later = first.into_iter().flat_map(|at_s| known.between((at_s, 0), None));
        walk.after = later.map(|message| message.id - 1).fold(walk.after, u32::min);
    }
    let (mut removed, mut deferred) = (BTreeSet::new(), Vec::new());
    while !job.keep_messages
        && let Some(page) = walk.next(calls, CLIENT).await?
    {
        let (own, mut others): (Vec<_>, Vec<_>) =
            page.into_iter().partition(|row| row.author_id == Some(user));
        removed.extend(own.iter().map(|row| row.id));
        rows::remove(calls, forum, own.iter().map(|row| row.id).collect(), 0).await?;
        others.append(&mut deferred);
        let is_original_unread = |row: &mut v1::MessageStored| {
            !walk.is_over() && Message::from_row(row).reply_to() > Some(walk.after)
        };
        deferred.extend(others.extract_if(.., is_original_unread));
        let tombstones = calls.log.read(|state| state.tombstones().clone());
        let is_deleted = |id| removed.contains(&id) || tombstones.has_message(key, id);
        for row in others {
            let change =
                |row: &v1::MessageStored| traces::without_traces(row, |other| other == user, is_deleted);
            rows::revise(calls, forum, row, change).await?;
        }
    }
    if calls.windows.head(forum, calls.log.deadline(PROPOSE_WITHIN)).await?.1.contains(&user) {
        let unsubscribe =
            v1::Subscribe { forum_id: forum.get(), user_id: user, active: false, ..Default::default() };
        propose(calls, Body::Subscribe(unsubscribe)).await?;
    }
    if is_whole && !job.keep_messages {
        let forget = v1::ChangeAuthors { forum_id: forum.get(), add: Vec::new(), remove: Some(user) };
        calls.log.propose(Step::Authors(forget), PROPOSE_WITHIN).await?;
    }
    is_whole.then_some(key).ok_or(DeletionError::Incomplete(forum))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sites_log_keeps_only_the_number_of_an_erased_user() {
        let event = |actor: &str, detail: &str| v1::SiteEvent {
            actor: actor.into(),
            detail: detail.into(),
            ..Default::default()
        };
        let erased = |actor, detail| anonymous(&event(actor, detail), 7, Some("ann@example.org"));
        assert_eq!(
            erased("ann@example.org", "Bob (user 70) for good"),
            Some(event("(user 7)", "Bob (user 70) for good"))
        );
        assert_eq!(
            erased("cy@example.org", "Ann (user 7) for good"),
            Some(event("cy@example.org", "(user 7) for good"))
        );
        assert_eq!(erased("operator", "Ann@Example.org"), Some(event("operator", "(user 7)")));
        assert_eq!(erased("operator", "(user 7)"), None);
    }
}
