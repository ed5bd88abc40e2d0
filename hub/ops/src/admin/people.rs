//! Who has accounts, and whose forums are. An address is masked unless whoever asks wants all of it; what a password is compared with
//! is told for a backup only.

use std::{collections::BTreeMap, ops::ControlFlow, time::Duration};

use loop_proto::{ids::ForumId, v1};
use loop_raft_store::machine::{Access, Account, Forum, HubState};
use tokio::{task::coop::consume_budget, time::Instant};
use tonic::Status;

use super::{accounts::address, context::AdminContext, lists::each_forum, page::page};

/// Most forums that are told of one owner.
const FORUMS_MAX: usize = 100;
/// How long a replica may take to say who subscribes to a forum: a read index, a round trip to a peer through another
/// hub, and a lost packet.
const ROWS_WITHIN: Duration = Duration::from_secs(4);

/// Accounts by user.
type Found = BTreeMap<u32, v1::AccountInfo>;

pub(super) async fn list(
    cx: &AdminContext,
    request: v1::ListAccountsRequest,
) -> Result<v1::ListAccountsReply, Status> {
    let v1::ListAccountsRequest { after, limit, email, user_id, full, for_backup } = request;
    let (limit, is_one) = (page(limit, 1000), user_id > 0 || !email.is_empty());
    let email = if email.is_empty() { email } else { address(&email)? };
    let mut found = match is_one {
        true => one(cx, user_id, &email, for_backup)?,
        false => first(cx, after, limit + 1, for_backup),
    };
    let more = found.len() > limit;
    if more {
        found.pop_last();
    }
    if for_backup {
        tracing::info!(
            accounts = found.len(),
            "an operator is given accounts with hashes of their passwords"
        );
    } else {
        add_names(cx, &mut found).await;
        add_forums(cx, &mut found).await;
    }
    let told = |mut account: v1::AccountInfo| {
        if !(full || for_backup) {
            account.email = masked(&account.email);
        }
        account
    };
    Ok(v1::ListAccountsReply { accounts: found.into_values().map(told).collect(), more })
}

/// Returns who may read a forum, and the account of its owner. There is none until an invited owner has accepted.
fn access(cx: &AdminContext, forum: ForumId) -> Option<(Access, Option<Account>)> {
    cx.log.read(|state| {
        let access = &state.forum(forum)?.access;
        Some((access.clone(), access.owner.and_then(|owner| state.accounts().of_user(owner)).cloned()))
    })
}

/// Whose a forum is, and who reads it.
pub(super) async fn of_forum(cx: &AdminContext, id: u32) -> Option<v1::ForumPeople> {
    let forum = ForumId::new(id)?;
    let (access, owner) = access(cx, forum)?;
    let audience = cx.chat.audience(forum, Instant::now() + ROWS_WITHIN).await.ok();
    Some(v1::ForumPeople {
        owner: owner.as_ref().map_or(0, |owner| owner.user),
        owner_email: owner.map(|owner| masked(&owner.email)).unwrap_or_default(),
        has_password: access.password.is_some() || audience.is_some_and(|audience| audience.has_password),
        subscribers: audience.map(|audience| audience.subscribers),
        read_only: audience.map(|audience| audience.is_read_only),
        ..Default::default()
    })
}

/// What only hubs know of a forum, so that a backup has it.
pub(super) fn with_password(cx: &AdminContext, id: u32) -> Option<v1::ForumPeople> {
    let (access, owner) = access(cx, ForumId::new(id)?)?;
    Some(v1::ForumPeople {
        owner: owner.map_or(0, |owner| owner.user),
        has_password: access.password.is_some(),
        password_hash: access.password.as_deref().unwrap_or_default().to_owned(),
        ..Default::default()
    })
}

/// The account of that user, or of that address; of both if both are named.
fn one(cx: &AdminContext, user_id: u32, email: &str, for_backup: bool) -> Result<Found, Status> {
    let found = cx.log.read(|state| {
        let accounts = state.accounts();
        let account = if email.is_empty() { accounts.of_user(user_id) } else { accounts.get(email) };
        let account = account.filter(|account| user_id == 0 || account.user == user_id);
        account.map(|account| info(account, for_backup))
    });
    let found = found.ok_or_else(|| {
        Status::not_found("there is no such account; `hubctl accounts list` shows those there are")
    })?;
    Ok(Found::from([(found.user_id, found)]))
}

/// The accounts of the first users above `after`; at most `most`.
fn first(cx: &AdminContext, after: u32, most: usize, for_backup: bool) -> Found {
    cx.log.read(|state| {
        let accounts = state.accounts().after(after).take(most);
        accounts.map(|account| (account.user, info(account, for_backup))).collect()
    })
}

fn info(account: &Account, for_backup: bool) -> v1::AccountInfo {
    v1::AccountInfo {
        user_id: account.user,
        email: account.email.clone(),
        opened_at_ms: account.opened_at.0,
        name: account.name.clone(),
        confirmed: account.is_confirmed,
        password_hash: if for_backup { account.password.clone() } else { String::new() },
        ..Default::default()
    }
}

/// What they are called: the name given last in a session that is logged in.
async fn add_names(cx: &AdminContext, found: &mut Found) {
    for (user, account) in found {
        cx.log.read(|state| {
            let named = state
                .sessions_of_user(*user)
                .filter(|session| !session.email.is_empty() && !session.name.is_empty());
            if let Some(newest) = named.max_by_key(|session| session.updated_at_s) {
                account.name.clone_from(&newest.name);
            }
        });
        consume_budget().await;
    }
}

async fn add_forums(cx: &AdminContext, found: &mut Found) {
    let add = |_: &HubState, forum: &Forum| {
        if let Some(account) = forum.access.owner.and_then(|owner| found.get_mut(&owner)) {
            account.forums_total += 1;
            if account.forums.len() < FORUMS_MAX {
                account.forums.push(forum.id.get());
            }
        }
        ControlFlow::Continue(())
    };
    each_forum(cx, 0, add).await;
}

/// How an address begins, and where it is: enough to know somebody by whom one knows.
fn masked(email: &str) -> String {
    let (name, host) = email.split_once('@').unwrap_or((email, ""));
    format!("{}…@{host}", name.chars().take(1).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_an_address_its_beginning_and_its_host_are_told() {
        assert_eq!(masked("ann@example.org"), "a…@example.org");
        assert_eq!(masked("ö@x"), "ö…@x");
    }
}
