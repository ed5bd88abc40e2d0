//! Carries out a removal in what the hubs store, in small commands. Each step can be repeated.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use loop_hub_consensus::log::{AgreedLog, PROPOSE_WITHIN, ProposeError};
use loop_proto::{
    ids::EmailKey,
    sites::Scope,
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    command::SITE_BATCH_MAX,
    sites::{Entry, Key, Value},
};
use tokio::task::coop::consume_budget;

use super::inventory::{Fate, Removal, fate};
use crate::access::logouts;

/// Forums that are looked up while the state is locked.
pub(crate) const PORTION: usize = 1024;
/// Logouts that are proposed together. One by one, each would cost two round trips between hubs.
const LOGOUTS_AT_ONCE: usize = 64;

/// Gives each entry its fate.
pub(crate) async fn entries(log: &AgreedLog, removal: Removal<'_>) -> Result<(), ProposeError> {
    let mut after = None;
    loop {
        let (changes, end) = log.read(|state| plan(state, removal, after));
        for change in changes.into_values() {
            log.propose(Body::ChangeSites(change), PROPOSE_WITHIN).await?;
        }
        if end.is_none() {
            return Ok(());
        }
        after = end;
        consume_budget().await;
    }
}

/// The commands for one portion of the keys, and the last key of it.
fn plan(
    state: &HubState,
    removal: Removal<'_>,
    after: Option<Key>,
) -> (BTreeMap<Scope, v1::ChangeSites>, Option<Key>) {
    let (first, last) = removal.keys();
    let rest = state.sites().between(after.unwrap_or(first), last).filter(|entry| Some(entry.key) != after);
    let (mut changes, mut end) = (BTreeMap::new(), None);
    for entry in rest.take(SITE_BATCH_MAX) {
        end = Some(entry.key);
        let left = match fate(state, entry, removal) {
            Fate::Keep => continue,
            Fate::Replace(value) if value == entry.value => continue,
            Fate::Replace(value) => Some(Entry { value, ..**entry }),
            Fate::Remove => None,
        };
        let scope = entry.key.scope;
        let change: &mut v1::ChangeSites = changes
            .entry(scope)
            .or_insert_with(|| v1::ChangeSites { scope: scope.to_bytes(), ..Default::default() });
        if let Value::Site(site) = &entry.value {
            change.expected_version = site.version;
        }
        match left {
            Some(left) => change.store.push(left.to_wire()),
            None => change.remove.push(entry.to_wire()),
        }
    }
    (changes, end)
}

/// A user's sessions, also those that have ended with a password, and still have the account's address.
pub(crate) fn sessions_of(log: &AgreedLog, user: u32) -> Vec<String> {
    log.read(|state| state.sessions_of_user(user).map(|session| session.id.clone()).collect())
}

/// Returns a user's sessions that have this address of their account, also those that have ended.
pub(crate) fn logged_in_as(log: &AgreedLog, user: u32, email: &str) -> Vec<String> {
    log.read(|state| {
        let logged_in = state.sessions_of_user(user).filter(|session| session.email == email);
        logged_in.map(|session| session.id.clone()).collect()
    })
}

pub(crate) async fn log_out(log: &AgreedLog, sessions: Vec<String>) -> Result<(), ProposeError> {
    let now = log.now();
    if let Some(record) = log.read(|state| logouts::record(state, &sessions, now)) {
        match log.propose(Body::ChangeSites(record), PROPOSE_WITHIN).await {
            // The sessions must end even if there is no room to remember that.
            Ok(()) | Err(ProposeError::Rejected(_)) => {}
            Err(error) => return Err(error),
        }
    }
    for batch in sessions.chunks(LOGOUTS_AT_ONCE) {
        let log_out = |session_id| log.propose(Body::LogOut(v1::LogOut { session_id }), PROPOSE_WITHIN);
        try_join_all(batch.iter().cloned().map(log_out)).await?;
    }
    Ok(())
}

/// Claims the mails that wait for an address, so that nobody sends them.
pub(crate) async fn mail(log: &AgreedLog, email: &str) -> Result<(), ProposeError> {
    let account = EmailKey::of(email);
    let waiting: Vec<u64> = log.read(|state| {
        let own = state.mail().asked().filter(|(_, asked)| asked.mail.account == account);
        own.map(|(number, _)| number).collect()
    });
    for asked in waiting {
        match log
            .propose(Body::ClaimMail(v1::ClaimMail { asked, ..Default::default() }), PROPOSE_WITHIN)
            .await
        {
            // The leader has sent it in this moment.
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::AlreadyAnswered => {}
            claimed => claimed?,
        }
    }
    Ok(())
}
