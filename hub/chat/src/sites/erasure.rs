//! Erases a user.
//!
//! Like a purge, the job is an entry in the replicated state, and each step can be repeated: any hub can begin it, and any leader finish it.
//! It reads only the forums that the index of authors lists, from the user's first message on.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use loop_atomjump::{restored, traces};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{EmailKey, ForumId, ForumKey},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, erasure_step::Step},
};
use loop_raft_store::machine::{
    HubState, SessionKey,
    command::{ERASED_IMAGES_MAX, SITE_BATCH_MAX},
    sessions::PORTIONS,
    sites::{Entry, Key, Kind, Value},
};
use tokio::{
    task::yield_now,
    time::{Instant, timeout_at},
};

use super::{
    context::Context,
    purge::{self, CLIENT, PORTION},
    walk::Walk,
};
use crate::calls::Calls;

/// So long a request waits for the job; the leader does the rest.
const WAIT: Duration = Duration::from_secs(4);
const FORUMS_AT_ONCE: usize = 8;
/// Stands for the hubs' own state among the forums that are done.
const HUBS: ForumKey = ForumKey([0; 16]);
/// How often a reply or a reaction is read again because somebody else has changed its message first.
const REVISION_TRIES: usize = 5;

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
    Ok(is_done != Ok(true))
}

/// Goes through what is not `done`. Returns whether the erasure is finished.
pub(super) async fn run(calls: &Calls, job: &v1::UserErasure, done: &mut BTreeSet<ForumKey>) -> bool {
    if !done.contains(&HUBS) && erase_from_hubs(calls, job).await.is_none() {
        return false;
    }
    done.insert(HUBS);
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
    let mut is_finished = true;
    let mut passes = stream::iter(left)
        .map(|(key, walk)| erase_from_forum(calls, *job, key, walk))
        .buffer_unordered(FORUMS_AT_ONCE);
    while let Some(passed) = passes.next().await {
        is_finished &= passed.is_some();
        done.extend(passed);
    }
    let remove = vec![Entry::of(Scope::GROUP, Value::Erasure(*job)).to_wire()];
    let finish = v1::ChangeSites { scope: Scope::GROUP.to_bytes(), remove, ..Default::default() };
    is_finished
        && propose(calls, Body::ChangeSites(finish)).await.is_some()
        && catch_up(calls).await.is_some()
}

async fn propose(calls: &Calls, command: Body) -> Option<()> {
    calls.log.propose(command, PROPOSE_WITHIN).await.ok()
}

async fn catch_up(calls: &Calls) -> Option<()> {
    calls.log.fresh(calls.log.deadline(PROPOSE_WITHIN)).await.ok()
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

/// The account goes after the sites' logs, in which its address has to be found.
async fn erase_from_hubs(calls: &Calls, job: &v1::UserErasure) -> Option<()> {
    let user = job.user_id;
    let email = calls.log.read(|state| Some(state.accounts().of_user(user)?.email.clone()));
    let changes =
        pick_entries(calls, |entry| Some((entry.clone(), without_user(entry, job, email.as_deref())?))).await;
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
        erase_images(calls, &images, false).await.ok()?;
    }
    for (forum, message) in unfinished {
        purge::remove(calls, forum, vec![message.get()]).await?;
    }
    // The row of an imported user has the address from which they came.
    let row = v1::UserStored { id: user, balance: "0.000".to_owned(), ..Default::default() };
    let rows = vec![v1::Fact { kind: Some(v1::fact::Kind::UserStored(row)) }];
    propose(calls, Body::StoreRows(v1::StoreRows { forum_id: 0, rows, newest_record: 0 })).await?;
    catch_up(calls).await
}

/// What is left of an entry that is about the user; `None`: it is not about them. A ban stays, or it could be lifted in this way.
fn without_user(entry: &Entry, job: &v1::UserErasure, email: Option<&str>) -> Option<Option<Entry>> {
    let user = job.user_id;
    let is_theirs = match &entry.value {
        Value::Member(member) => member.user_id == user,
        Value::Identity(identity) => identity.user_id == user,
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

/// Returns the forum's key if nothing of the user is left in it.
async fn erase_from_forum(
    calls: &Calls,
    job: v1::UserErasure,
    key: ForumKey,
    mut walk: Walk,
) -> Option<ForumKey> {
    let (forum, user) = (walk.forum, job.user_id);
    // A message that waits for a peer is in no row yet, and neither is one in a gap.
    let is_whole = calls.log.read(|state| {
        let forum = state.forum(forum)?;
        Some(
            forum.gap.is_none()
                && forum.oldest_open_task().is_none_or(|task| task.get() > job.through_record),
        )
    })?;
    let mut removed = BTreeSet::new();
    while !job.keep_messages
        && let Some(rows) = walk.next(calls, CLIENT).await.ok()?
    {
        let (own, others): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.author_id == Some(user));
        removed.extend(own.iter().map(|row| row.id));
        purge::remove(calls, forum, own.iter().map(|row| row.id).collect()).await?;
        let tombstones = calls.log.read(|state| state.tombstones().clone());
        let is_deleted = |id| removed.contains(&id) || tombstones.has_message(key, id);
        for row in others {
            revise(calls, forum, row, |row| traces::without_traces(row, |other| other == user, is_deleted))
                .await?;
        }
    }
    if calls.windows.head(forum, calls.log.deadline(PROPOSE_WITHIN)).await.ok()?.1.contains(&user) {
        let unsubscribe =
            v1::Subscribe { forum_id: forum.get(), user_id: user, active: false, ..Default::default() };
        propose(calls, Body::Subscribe(unsubscribe)).await?;
    }
    if is_whole && !job.keep_messages {
        let forget = v1::ChangeAuthors { forum_id: forum.get(), add: Vec::new(), remove: Some(user) };
        calls.log.propose(Step::Authors(forget), PROPOSE_WITHIN).await.ok()?;
    }
    is_whole.then_some(key)
}

/// Replaces somebody else's message by what `change` makes of it. One that the hubs cannot verify stays as it is.
async fn revise(
    calls: &Calls,
    forum: ForumId,
    mut row: v1::MessageStored,
    change: impl Fn(&v1::MessageStored) -> Option<v1::MessageStored>,
) -> Option<()> {
    for _ in 0..REVISION_TRIES {
        let Some(changed) = change(&row).filter(|row| row.active) else { return Some(()) };
        let Some(read) = calls.log.read(|state| Some(state.known_messages(forum)?.fingerprint(&row))) else {
            break;
        };
        let revision = v1::ReviseMessage {
            message: Some(restored(changed)),
            fingerprint: read.hash,
            ..Default::default()
        };
        match calls.log.propose(Body::ReviseMessage(Box::new(revision)), PROPOSE_WITHIN).await {
            Ok(()) => return Some(()),
            Err(ProposeError::Rejected(no)) if no.code() == v1::RejectionCode::NotCaughtUp => {
                catch_up(calls).await?
            }
            Err(_) => return None,
        }
        match calls.windows.find_message(forum, row.id, calls.log.deadline(PROPOSE_WITHIN)).await.ok()? {
            Some(again) if again == row => break,
            Some(again) => row = again,
            None => return Some(()),
        }
    }
    tracing::warn!(%forum, id = row.id, "a message cannot be verified, and keeps a reaction or a name of an erased user");
    Some(())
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
