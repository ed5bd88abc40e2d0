//! Erases a user.
//!
//! Like a purge, the job is an entry in the replicated state, and each step can be repeated: any hub can begin it, and any leader finish it.
//! It reads only the forums that the index of authors lists, from the user's first message on.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::{StreamExt, stream};
use loop_atomjump::{Message, traces};
use loop_hub_consensus::log::{PROPOSE_WITHIN, ProposeError};
use loop_hub_gateway::SiteError;
use loop_proto::{
    ids::{EmailKey, ForumId, ForumKey},
    sites::Scope,
    uploads::UploadName,
    v1::{self, command::Body, erasure_step::Step},
};
use loop_raft_store::machine::{
    HubState, PersonalData,
    command::{ERASED_IMAGES_MAX, SITE_BATCH_MAX},
    deletions::{erased_row, sender},
    sites::{Entry, Kind, Value},
};
use tokio::task::yield_now;

use super::{
    inventory::Removal,
    rows::{self, DeletionError, catch_up},
    sweep::{self, PORTION},
};
use crate::{access::Grant, calls::Calls, windows::CheckedRow};

const FORUMS_AT_ONCE: usize = 8;
/// Stands for the hubs' own state among the forums that are done.
const HUBS: ForumKey = ForumKey([0; 16]);

/// Refuses an erasure that cannot be done as things are.
pub(crate) fn check(state: &HubState, user: u32) -> Result<(), SiteError> {
    match state.sites_owned_by(user).next() {
        Some(site) => Err(SiteError::Conflict(format!(
            "this account owns the site {}: remove the site first, or transfer it (for operators: `hubctl site transfer`)",
            site.site_id()
        ))),
        None => Ok(()),
    }
}

/// A forum in which a user may have written.
pub(crate) struct Written {
    pub forum: ForumId,
    pub key: ForumKey,
    /// All their messages have higher ids.
    pub after: u32,
    /// The guests whose messages in this forum they have inherited.
    pub guests: Vec<u32>,
    /// They were a guest there, and have an heir.
    pub is_handed_over: bool,
}

/// All such forums, by id.
pub(crate) async fn written_in(calls: &Calls, user: u32) -> Vec<Written> {
    let mut all: BTreeMap<ForumId, Written> = BTreeMap::new();
    let (authors, selves) =
        calls.log.read(|state| (state.authors().clone(), Vec::from_iter(state.sites().with_guests(user))));
    for author in selves {
        for portion in authors.forums_of(author).chunks(PORTION) {
            calls.log.read(|state| {
                for &(forum, after) in portion {
                    let Some(key) = state.forum(forum).map(|forum| forum.key) else { continue };
                    let is_handed_over = state.person_in(key, author) != user;
                    if author != user && is_handed_over {
                        continue;
                    }
                    let empty = Written { forum, key, after, guests: Vec::new(), is_handed_over };
                    let written = all.entry(forum).or_insert(empty);
                    written.after = written.after.min(after);
                    written.guests.extend((author != user).then_some(author));
                }
            });
            yield_now().await;
        }
    }
    calls.log.read(|state| {
        for (_, key, guest) in state.sites().inherited(user) {
            let Some(forum) = state.forum_by_key(key) else { continue };
            all.insert(forum, Written { forum, key, after: 0, guests: vec![guest], is_handed_over: false });
        }
    });
    all.into_values().collect()
}

/// Goes through what is not `done`. A forum that fails does not keep the others waiting.
pub(crate) async fn run(
    calls: &Calls,
    job: &v1::UserErasure,
    done: &mut BTreeSet<ForumKey>,
) -> Result<(), DeletionError> {
    let entry = Entry::of(Scope::GROUP, Value::Erasure(*job));
    rows::withdraw_posts(calls, &entry).await?;
    if !done.contains(&HUBS) {
        let removal = Removal::User { user: job.user_id, keeps_messages: job.keep_messages };
        for record in calls.log.read(HubState::inventory) {
            erase(calls, job.user_id, removal, record).await?;
        }
        erase_guests(calls, *job).await?;
        done.insert(HUBS);
    }
    // A task that stays open has the user's name, and may yet add a row. The index of authors does not know it.
    let waiting: BTreeMap<ForumKey, ForumId> = calls.log.read(|state| {
        let own = state.open_tasks().filter(|task| state.is_task_of(&entry, task));
        own.filter_map(|task| state.forum(task.forum?)).map(|forum| (forum.key, forum.id)).collect()
    });
    let mut left = written_in(calls, job.user_id).await;
    left.retain(|one| !done.contains(&one.key));
    let mut result = Ok(());
    let mut passes =
        stream::iter(left).map(|one| erase_written(calls, *job, one)).buffer_unordered(FORUMS_AT_ONCE);
    while let Some(passed) = passes.next().await {
        result = result.and(passed.map(|key| _ = done.insert(key)));
    }
    for (key, forum) in waiting {
        done.remove(&key);
        result = result.and(Err(DeletionError::Incomplete(forum)));
    }
    result?;
    // Only now are all the messages deleted that held replies may answer.
    catch_up(calls).await?;
    sweep::entries(&calls.log, Removal::Quotes(None)).await?;
    let mut last_entries = calls.log.read(|state| inheritances(state, job.user_id));
    last_entries.push(entry.to_wire());
    for batch in last_entries.chunks(SITE_BATCH_MAX) {
        let remove = batch.to_vec();
        let finish = v1::ChangeSites { scope: Scope::GROUP.to_bytes(), remove, ..Default::default() };
        propose(calls, Body::ChangeSites(finish)).await?;
    }
    Ok(catch_up(calls).await?)
}

/// Begins an erasure of their own for each of a user's guests who was nobody else.
///
/// Its tombstone keeps a backup from bringing back the guest's data, also if that backup is made while this erasure waits for a peer.
async fn erase_guests(calls: &Calls, job: v1::UserErasure) -> Result<(), ProposeError> {
    let heir = job.user_id;
    for &user_id in calls.log.read(|state| state.sites().guests_of(heir)).ids() {
        if calls.log.read(|state| is_absorbed(state, user_id, heir)) {
            let erasure = Entry::of(Scope::GROUP, Value::Erasure(v1::UserErasure { user_id, ..job }));
            rows::store_job(calls, &erasure).await?;
        }
    }
    Ok(())
}

/// Returns the entries that connect a user with their guests, or with their heir. An erasure needs them until its last step.
fn inheritances(state: &HubState, user: u32) -> Vec<v1::SiteEntry> {
    let entry = |guest| {
        let heir = state.sites().heir_of(guest)?;
        Some(Entry::of(Scope::GROUP, Value::Inheritance(v1::Inheritance { guest, heir })).to_wire())
    };
    state.sites().with_guests(user).filter_map(entry).collect()
}

async fn propose(calls: &Calls, command: Body) -> Result<(), ProposeError> {
    calls.log.propose(command, PROPOSE_WITHIN).await
}

/// Whether a guest has written nothing but what this heir has taken over.
pub(crate) fn is_absorbed(state: &HubState, guest: u32, heir: u32) -> bool {
    let is_inherited = |key| state.person_in(key, guest) == heir;
    let written = state.authors().forums_of(guest).into_iter().map(|(forum, _)| forum);
    let waiting = state.open_tasks().filter(|record| record.task().map(sender) == Some(guest));
    let forums = written.chain(waiting.filter_map(|record| record.forum));
    forums.filter_map(|forum| state.forum(forum)).all(|forum| is_inherited(forum.key))
}

/// The guests that a user was, as far as these are nobody else.
fn absorbed_guests(state: &HubState, user: u32) -> BTreeSet<u32> {
    let at_desks = state.sites().inherited(user).map(|(.., guest)| guest);
    at_desks
        .chain(state.sites().with_guests(user).skip(1))
        .filter(|guest| state.accounts().of_user(*guest).is_none() && is_absorbed(state, *guest, user))
        .collect()
}

/// A user's images, with those of the guests that they were and nothing else.
pub(crate) fn images_of(state: &HubState, group: u64, user: u32) -> Vec<UploadName> {
    let mut users = absorbed_guests(state, user);
    users.insert(user);
    users.into_iter().flat_map(|one| own_images(state, group, one)).collect()
}

/// Counts the messages that an erasure would delete. The report is right so far at each moment, because the caller may stop waiting.
/// Returns whether all forums could be read.
pub(crate) async fn count_messages(calls: &Calls, report: &mut v1::ErasureReport) -> bool {
    let user_id = report.user_id;
    let mut forums = BTreeSet::new();
    let mut count = |forum: ForumId| {
        report.messages += 1;
        report.forums += u32::from(forums.insert(forum));
    };

    let job = Entry::of(Scope::GROUP, Value::Erasure(v1::UserErasure { user_id, ..Default::default() }));
    calls.log.read(|state| {
        let new = state
            .waiting_posts(&job)
            .filter(|post| post.task().is_some_and(|task| task.message_id.is_some()));
        new.filter_map(|post| post.forum).for_each(&mut count);
    });

    let mut is_exact = true;
    for Written { forum, key, after, guests, .. } in written_in(calls, user_id).await {
        let is_theirs = calls.log.read(|state| state.is_own_conversation(key, |holder| holder == user_id));
        let mut walk = calls.walk(Grant::of_hub(forum), after);
        while let Ok(Some(rows)) = walk.next().await {
            let authors = rows.iter().filter_map(|row| row.author_id);
            authors
                .filter(|author| is_theirs || *author == user_id || guests.contains(author))
                .for_each(|_| count(forum));
        }
        is_exact &= walk.is_over();
    }
    is_exact
}

/// The images that are certainly a user's. Those of another group's backup keep their names, and so that group's user ids. Where these
/// overlap with ours, an image goes only with its messages. The same holds for the images of an AtomJump server.
fn own_images(state: &HubState, group: u64, user: u32) -> Vec<UploadName> {
    let overlaps = |entry: &Arc<Entry>| {
        matches!(&entry.value, Value::Restoration(of) if of.users_raised != 0
            && (of.user_first..=of.user_last).contains(&user)
            && of.group_id != group)
    };
    let is_ambiguous = state.sites().of_kind(Scope::GROUP, Kind::Restoration).any(overlaps);
    state.uploads().names_of(user).filter(|name| !is_ambiguous && !name.is_imported()).collect()
}

/// Removes the imported images that belong to these messages.
///
/// Their files are blocked, because somebody else's message may have the address. The old server's folder or an older backup would
/// then bring them back. A file that another image has too must stay usable.
async fn erase_imported_images(calls: &Calls, rows: &[CheckedRow]) -> Result<(), ProposeError> {
    let names = calls.log.read(|state| first_shown_by(state, rows));
    if names.is_empty() {
        return Ok(());
    }
    let uploads = calls.log.read(|state| state.uploads().clone());
    let mut files_of_others = BTreeSet::new();
    for (count, (name, upload)) in (1_usize..).zip(uploads.after(None)) {
        if !names.contains(&name) {
            files_of_others.extend(upload.files().map(|file| file.served_hash()));
        }
        if count.is_multiple_of(PORTION) {
            yield_now().await;
        }
    }

    let shares_a_file = |name: &UploadName| {
        uploads.upload(*name).is_some_and(|image| {
            image.files().iter().any(|file| files_of_others.contains(&file.served_hash()))
        })
    };
    let (shared, unique): (Vec<_>, Vec<_>) = names.into_iter().partition(shares_a_file);
    erase_images(calls, &unique, true).await?;
    erase_images(calls, &shared, false).await
}

/// Returns the imported images that these messages were the first to show. Their names do not say whose they are.
fn first_shown_by(state: &HubState, rows: &[CheckedRow]) -> Vec<UploadName> {
    let mut names = Vec::new();
    for row in rows.iter().filter(|row| row.is_certain()) {
        let is_first = |name: &UploadName| {
            let first = state.uploads().upload(*name).and_then(|image| image.messages.keys().next());
            name.is_imported() && first.is_some_and(|id| id.get() == row.id)
        };
        names.extend(UploadName::all_in(&row.text).into_iter().filter(is_first));
    }
    names
}

/// Removes images from every message that shows them. `block`: their bytes are refused from then on.
pub(crate) async fn erase_images(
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

/// Deletes an account, with all that has its address.
pub(crate) async fn remove_account(calls: &Calls, user: u32) -> Result<(), DeletionError> {
    // The account goes last, so that a removal that breaks off can be asked for again.
    let inventory = calls.log.read(HubState::inventory);
    for record in
        inventory.into_iter().filter(|record| *record != PersonalData::Account).chain([PersonalData::Account])
    {
        erase(calls, user, Removal::Account { user }, record).await?;
    }
    Ok(())
}

/// Removes one kind of a user's records, as far as that needs no peer.
async fn erase(
    calls: &Calls,
    user: u32,
    removal: Removal<'_>,
    record: PersonalData,
) -> Result<(), DeletionError> {
    catch_up(calls).await?;
    let log = &calls.log;
    let email = log.read(|state| state.accounts().of_user(user).map(|account| account.email.clone()));
    match (record, removal, email) {
        (PersonalData::Entries, ..) => sweep::entries(log, removal).await?,
        (PersonalData::Mail, _, Some(email)) => sweep::mail(log, &email).await?,
        (PersonalData::Sessions, Removal::User { .. }, _) => {
            sweep::log_out(log, sweep::sessions_of(log, user)).await?
        }
        (PersonalData::Sessions, _, Some(email)) => {
            sweep::log_out(log, sweep::logged_in_as(log, user, &email)).await?
        }
        (PersonalData::Account, _, Some(email)) => {
            let account = EmailKey::of(&email).0.to_vec().into();
            propose(calls, Body::RemoveAccount(v1::RemoveAccount { account })).await?;
        }
        (PersonalData::Images, Removal::User { keeps_messages: false, .. }, _) => {
            let group = log.group_id();
            erase_images(calls, &log.read(|state| images_of(state, group, user)), false).await?;
        }
        (PersonalData::Typing, Removal::User { .. }, _) => {
            for (forum, message) in log.read(|state| state.unfinished_of(user).collect::<Vec<_>>()) {
                rows::remove(calls, forum, vec![message.get()], 0).await?;
            }
        }
        (PersonalData::User, Removal::User { .. }, _) => {
            erase_row(calls, user).await?;
            for guest in log.read(|state| absorbed_guests(state, user)) {
                if sweep::sessions_of(log, guest).is_empty() {
                    erase_row(calls, guest).await?;
                }
            }
        }
        (PersonalData::Rows, Removal::Account { .. }, _) => {
            rows::end_subscriptions(calls, user, |_, _| true).await?;
        }
        // An erasure does the rows forum by forum, so that one whose peers are away keeps nothing else waiting.
        _ => {}
    }
    Ok(())
}

/// The row of an imported user has the address from which they came. The SQL projection also forgets a user at this record.
async fn erase_row(calls: &Calls, user: u32) -> Result<(), ProposeError> {
    let rows = vec![erased_row(user)];
    propose(calls, Body::StoreRows(v1::StoreRows { forum_id: 0, rows, newest_record: 0 })).await
}

async fn erase_written(calls: &Calls, job: v1::UserErasure, one: Written) -> Result<ForumKey, DeletionError> {
    for user_id in one.guests {
        erase_from_forum(calls, v1::UserErasure { user_id, ..job }, one.key, one.forum, one.after).await?;
    }
    erase_from_forum(calls, job, one.key, one.forum, one.after).await
}

/// Returns the forum's key once nothing of the user is left in it.
async fn erase_from_forum(
    calls: &Calls,
    job: v1::UserErasure,
    key: ForumKey,
    forum: ForumId,
    mut after: u32,
) -> Result<ForumKey, DeletionError> {
    let user = job.user_id;
    // A message that waits for a peer is in no row yet, and neither is one in a gap.
    let is_whole = calls.log.read(|state| {
        state.forum(forum).is_some_and(|forum| {
            forum.gap.is_none() && forum.oldest_open_task().is_none_or(|task| task.get() > job.through_record)
        })
    });
    // A message gets its id with its typing notice, so a reply can have a lower one than its original.
    let known = calls.log.read(|state| state.known_messages(forum));
    if let Some(known) = known.filter(|_| !job.keep_messages) {
        let first = known.with_ids(after.saturating_add(1)..=u32::MAX).map(|message| message.place().0).min();
        let later = first.into_iter().flat_map(|at_s| known.between((at_s, 0), None));
        after = later.map(|message| message.id - 1).fold(after, u32::min);
    }
    // The team's answers and notes are about this user alone, and nobody could find them without the conversation.
    let is_theirs = calls.log.read(|state| state.is_own_conversation(key, |holder| holder == user));
    if is_theirs {
        after = 0;
    }
    // A message that cannot be revised must not keep the user's later ones.
    let (mut removed, mut deferred, mut revised) = (BTreeSet::new(), Vec::new(), Ok(()));
    let mut walk = calls.walk(Grant::of_hub(forum), after);
    while !job.keep_messages
        && let Some(page) = walk.next().await?
    {
        let (own, mut others): (Vec<_>, Vec<_>) =
            page.into_iter().partition(|row| is_theirs || row.author_id == Some(user));
        removed.extend(own.iter().map(|row| row.id));
        erase_imported_images(calls, &own).await?;
        rows::remove_rows(calls, forum, own, 0).await?;
        others.append(&mut deferred);
        let is_original_unread = |row: &mut CheckedRow| {
            !walk.is_over() && Message::from_row(row).reply_to() > Some(walk.position().1)
        };
        deferred.extend(others.extract_if(.., is_original_unread));
        let tombstones = calls.log.read(|state| state.tombstones().clone());
        let is_deleted = |id| removed.contains(&id) || tombstones.has_message(key, id);
        for row in others {
            let change =
                |row: &v1::MessageStored| traces::without_traces(row, |other| other == user, is_deleted);
            revised = revised.and(rows::revise(calls, forum, row.into_inner(), change).await);
        }
    }
    if calls.windows.head(forum, calls.log.deadline(PROPOSE_WITHIN)).await?.1.contains(&user) {
        rows::unsubscribe(calls, forum, user).await?;
    }
    revised?;
    if is_whole && !job.keep_messages {
        let forget = v1::ChangeAuthors { forum_id: forum.get(), add: Vec::new(), remove: Some(user) };
        calls.log.propose(Step::Authors(forget), PROPOSE_WITHIN).await?;
    }
    is_whole.then_some(key).ok_or(DeletionError::Incomplete(forum))
}
