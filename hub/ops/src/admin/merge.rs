//! Restores a backup's forum or account where the group already has one of the same name.

use std::{collections::BTreeSet, time::Duration};

use loop_hub_fleet::integrity::Checker;
use loop_proto::{
    ids::{ForumId, ForumKey},
    v1::{self, fact::Kind as Row},
};
use loop_raft_store::machine::{HubState, KnownMessages};
use tokio::time::Instant;
use tonic::Status;

use super::{
    accounts::remove_account, changes::fresh, checks::if_readable, context::AdminContext, erased::Erased,
    people,
};

const AUDIENCE_WITHIN: Duration = Duration::from_secs(4);
/// The first message of a forum may be dated by another hub than its opening.
const CLOCK_SLACK_S: u64 = 5;
/// An older account is in real use, and not one that somebody opened while the server waited for its restore.
const EARLY_ACCOUNT_AGE_MAX_S: u64 = 86_400;

/// What becomes of the backup's forum.
pub(super) enum Merge {
    /// The group's forum continues it, so the backup only repairs damaged messages.
    Repair,
    /// Visitors have opened the forum anew, and its history is added.
    AddHistory,
    /// It stays out, for this reason.
    Refuse(&'static str),
}

pub(super) async fn decide(
    cx: &AdminContext,
    erased: &Erased,
    forum: ForumId,
    id_in_backup: u32,
) -> Result<Merge, Status> {
    let decided = cx.log.read(|state| {
        let held = state.forum(forum)?;
        if erased.is_same_forum(id_in_backup, forum) || is_continued(state, erased, forum) {
            return Some(Merge::Repair);
        }
        // A message that is older than its forum came by an import, and may be one of the backup's under another id.
        let is_all_new = |known: KnownMessages| {
            known.is_complete()
                && !known.has_before((held.opened_at.seconds().saturating_sub(CLOCK_SLACK_S), 0))
        };
        if state.scrub().is_none() || !state.known_messages(forum).is_some_and(is_all_new) {
            return Some(Merge::Refuse("the hubs cannot tell which of its messages it has already"));
        }
        let has_owner = held.access.owner.is_some_and(|owner| state.accounts().of_user(owner).is_some());
        (has_owner || state.sites().of_forum(held.key).is_some())
            .then_some(Merge::Refuse("its new owner or site would get the old messages"))
    });
    if let Some(merge) = decided {
        return Ok(merge);
    }
    let audience = cx.chat.audience(forum, Instant::now() + AUDIENCE_WITHIN).await;
    Ok(match audience.map_err(|error| Status::unavailable(error.to_string()))?.subscribers {
        0 => Merge::AddHistory,
        _ => Merge::Refuse("its new subscribers would read what was written to the old owners"),
    })
}

/// Whether a forum has a message under one of the ids that the backup's messages have had here.
fn is_continued(state: &HubState, erased: &Erased, forum: ForumId) -> bool {
    state
        .known_messages(forum)
        .is_some_and(|known| erased.message_ranges().any(|ids| known.with_ids(ids).next().is_some()))
}

/// What a part of a backup has done for a forum that the group has continued.
pub(super) struct Repaired {
    pub forum: ForumId,
    pub messages: u64,
    /// Messages that the forum lacks, although no deletion is recorded, or that no copy could take.
    pub left_out: u64,
}

/// Repairs the forum that continues the one of these rows, if there is one.
pub(super) async fn repair(
    cx: &AdminContext,
    erased: &Erased,
    part: v1::ImportRows,
) -> Result<Option<Repaired>, Status> {
    let key = ForumKey::from_bytes(&part.forum_key);
    let found = cx.log.read(|state| {
        let forum =
            state.forum(state.forum_by_key(key?)?).filter(|forum| is_continued(state, erased, forum.id))?;
        Some((forum.id, Vec::from_iter(forum.serving()), state.known_messages(forum.id)?))
    });
    let Some((forum, serving, known)) = found else { return Ok(None) };
    let mut versions = Vec::new();
    for mut fact in part.rows {
        if let (false, Some(Row::MessageStored(row))) = (erased.leaves_out(key, &mut fact), fact.kind)
            && known.reaches((row.shouted_at_s, row.id))
        {
            versions.push(erased.versions(&row, forum));
        }
    }
    let ids: BTreeSet<u32> = versions.iter().flatten().map(|row| row.id).collect();
    // Each restore has a range of its own, and a million other messages may lie between two of them.
    let spans = erased
        .message_ranges()
        .filter_map(|range| Some(*ids.range(range.clone()).next()?..=*ids.range(range).next_back()?));
    let held: BTreeSet<u32> = spans.flat_map(|span| known.with_ids(span)).map(|message| message.id).collect();
    let wanted = versions.len();
    let rows: Vec<_> =
        versions.into_iter().filter_map(|rows| rows.into_iter().find(|row| held.contains(&row.id))).collect();
    let (mut checker, mut repaired) =
        (Checker::new(&cx.log, &cx.mesh, forum), Repaired { forum, messages: 0, left_out: wanted as u64 });
    for peer in serving {
        // One good copy is enough: a check repairs the others from it.
        if let Some(messages) = if_readable(checker.repair_with(peer, &rows).await)? {
            (repaired.messages, repaired.left_out) = (messages, (wanted - rows.len()) as u64);
            break;
        }
    }
    Ok(Some(repaired))
}

/// Deletes an account that was opened under the address of a backup's account just before the restore, and owns nothing. Anybody may have
/// opened it, so it must not be joined with the old one. Returns whether there was one.
pub(super) async fn displace_early_account(
    cx: &AdminContext,
    erased: &Erased,
    email: &str,
    user_in_backup: u32,
) -> Result<bool, Status> {
    fresh(cx).await?;
    let is_early = cx.log.read(|state| {
        state.accounts().get(email).is_some_and(|account| {
            state.scrub().is_some()
                && !(erased.is_own
                    || account.is_confirmed
                    || erased.is_same_user(user_in_backup, account.user))
                && state.now().seconds() < account.opened_at.seconds() + EARLY_ACCOUNT_AGE_MAX_S
                && state.sites().of_staff(account.user).next().is_none()
        })
    });
    let one = v1::ListAccountsRequest { email: email.to_owned(), ..Default::default() };
    if !is_early || people::list(cx, one).await?.accounts.iter().any(|account| account.forums_total > 0) {
        return Ok(false);
    }
    remove_account(cx, v1::RemoveAccountRequest { email: email.to_owned() }).await?;
    Ok(true)
}
