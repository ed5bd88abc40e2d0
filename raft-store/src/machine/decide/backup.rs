//! The steps of backups and restores. Most are those of an import, with what a backup knows beyond a dump.

use std::sync::Arc;

use loop_atomjump::encryption::MessageKey;
use loop_proto::{ids::ForumKey, sites::Scope, v1};

use super::{
    super::{
        command::{BackupStep, StoreSessions},
        erasure::ErasureChange,
        evolve::Change,
        level,
        sites::{Entry, Kind, Value},
        state::HubState,
        tombstones::Tombstone,
    },
    accounts::open_account,
    archive,
    decision::{Decided, Decision, full, rejection},
    import::{set_ids_apart, store_rows, store_sessions},
};

pub(super) fn decide(state: &HubState, step: BackupStep) -> Decided {
    let known = state.sites.backups();
    match step {
        BackupStep::Verified => {
            let mut changes = vec![noted(v1::BackupState { verified_at_ms: state.now.0, ..known })];
            if state.level >= level::RELEASE_1_0 {
                changes.push(Change::RemindersSet(state.reminders.after_backup(state.now)));
            }
            Ok(Decision::done(changes))
        }
        BackupStep::Begin { ids, restoration, holds_visitors } => {
            let most = Kind::Restoration.limits().0;
            if state.sites.usage(Scope::GROUP, Kind::Restoration).0 >= most {
                return Err(full(most));
            }
            let mut decision = set_ids_apart(state, ids)?;
            let holds_visitors = holds_visitors || known.holds_visitors;
            decision.changes.push(stored(restored(restoration)));
            decision.changes.push(noted(v1::BackupState { holds_visitors, ..known }));
            Ok(decision)
        }
        BackupStep::NextForumId(id) => Ok(Decision::done(vec![Change::ForumIdsSkipped { next: id }])),
        BackupStep::Account { account, opened_at, name } => {
            let mut decision = open_account(state, account)?;
            if let Some(Change::AccountStored(account)) = decision.changes.first_mut() {
                (account.opened_at, account.name) = (opened_at, name);
            }
            Ok(decision)
        }
        BackupStep::Rows(rows) => {
            let owner = rows.forum.and_then(|forum| state.forum(forum)?.access.owner);
            let mut decision = store_rows(state, rows)?;
            if let Some(Change::AccessSet { access, .. }) = decision.changes.last_mut() {
                access.owner = owner;
            }
            Ok(decision)
        }
        BackupStep::Sessions(sessions) => restore_sessions(state, sessions),
        BackupStep::Archive(step) => archive::decide(state, step),
        BackupStep::Drill(is_drill) => Ok(Decision::done(vec![noted(v1::BackupState { is_drill, ..known })])),
        BackupStep::Tombstones(all) => {
            let all = all
                .into_iter()
                .map(|one| Tombstone::Message(ForumKey(u128::from(one.forum).to_be_bytes()), one.id));
            Ok(Decision::done(all.map(|one| Change::Erasure(ErasureChange::Tombstone(one))).collect()))
        }
        BackupStep::End(finished) => {
            let finished =
                finished.into_iter().map(|of| restored(v1::Restoration { is_unfinished: false, ..of }));
            let finished = finished.filter(|entry| state.sites.get(&entry.key).is_some()).map(stored);
            let ended = noted(v1::BackupState {
                holds_visitors: false,
                has_restored: true,
                images_restored_at_ms: 0,
                ..known
            });
            Ok(Decision::done(finished.chain([ended]).collect()))
        }
    }
}

/// A new server goes on with a backup's key, so that old backups can decrypt what its peers will store. Any other keeps its own,
/// and so does one that has rotated, because the backup may have leaked.
pub(super) fn adopt_message_key(state: &HubState, key: &[u8]) -> Decided {
    let key = MessageKey::from_bytes(key).ok_or_else(|| rejection(v1::RejectionCode::Malformed, 0, 0))?;
    let keeps_own = state.has_ciphertext() || state.secrets.rotations > 0;
    let changes = if keeps_own { Vec::new() } else { vec![Change::MessageKeySet(key)] };
    Ok(Decision::done(changes))
}

fn restore_sessions(state: &HubState, StoreSessions(mut given): StoreSessions) -> Decided {
    given.retain(|_, session| match state.accounts.of_user(session.user_id) {
        // A later password has ended the session.
        Some(account) => account.email == session.email && account.passwords == 0,
        None => session.email.is_empty(),
    });
    let mut decision = store_sessions(state, StoreSessions(given.clone()))?;
    for change in &mut decision.changes {
        if let Change::SessionStored(id, session) = change
            && let Some(given) = given.remove(id)
        {
            let record = Arc::make_mut(&mut session.record);
            record.ends_at_s = state.end_of_stored_session(&given);
            (record.email, record.created_at_s) = (given.email, given.created_at_s);
        }
    }
    Ok(decision)
}

fn restored(restoration: v1::Restoration) -> Entry {
    Entry::of(Scope::GROUP, Value::Restoration(Box::new(restoration)))
}

pub(super) fn noted(backups: v1::BackupState) -> Change {
    stored(Entry::of(Scope::GROUP, Value::Backups(backups)))
}

fn stored(entry: Entry) -> Change {
    Change::SiteEntryStored(Arc::new(entry))
}
