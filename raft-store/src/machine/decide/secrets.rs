//! The commands of `secrets.proto`: a rotation, and the smaller revocations.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use loop_atomjump::encryption::MessageKey;
use loop_proto::{
    breakage::Bug,
    sites::Scope,
    v1::{self, ArchiveCondition, RejectionCode},
};
use ring::hmac;

use super::{
    super::{
        evolve::Change,
        join_codes::CodeStep,
        level,
        secrets::MESSAGE_KEYS_MAX,
        sessions::{Session, SessionKey},
        sites::{Destination, Entry, Key, Queue, Value},
        state::HubState,
    },
    decision::{Decided, Decision, full, malformed, rejection},
};

/// If operators log out more often than this within the life of a cookie, all logins end instead.
const ENDED_LOGINS_MAX: usize = 256;
/// For so long, the hubs try to hand a retired subscription's last push to its push service.
const LAST_PUSH_WAITS_S: u64 = 30 * 86_400;

/// The random bytes of one rotation.
struct Seed(hmac::Key);

impl Seed {
    /// Returns a secret that reveals neither the seed nor the secret for any other purpose or site.
    fn derive(&self, purpose: &str, site: Scope) -> [u8; 32] {
        let tag = hmac::sign(&self.0, &[&site.0, purpose.as_bytes()].concat());
        tag.as_ref().try_into().expect("SHA-256 has 32 bytes")
    }
}

pub(super) fn begin_rotation(state: &HubState) -> Decision {
    Decision::done(vec![Change::SecretsSet(v1::Secrets { is_unfinished: true, ..state.secrets.clone() })])
}

pub(super) fn rotate(state: &HubState, command: &v1::RotateSecrets) -> Decided {
    let old = state.message_key().filter(|_| command.seed.len() == 32).ok_or_else(malformed)?;
    let seed = Seed(hmac::Key::new(hmac::HMAC_SHA256, &command.seed));
    let new = MessageKey::new(seed.derive("messages", Scope::GROUP));
    match old.namesake(&new) {
        // This is the same command again.
        Some(known) if known.as_bytes() == new.as_bytes() => return Ok(Decision::done(Vec::new())),
        Some(_) => return Err(rejection(RejectionCode::NotCaughtUp, 0, 0)),
        None => {}
    }
    let scope = command.scope.unwrap_or_default();

    let mut secrets = v1::Secrets {
        rotations: state.secrets.rotations.saturating_add(1),
        rotated_at_ms: state.now.0,
        pass_key: seed.derive("passes", Scope::GROUP).to_vec().into(),
        ..with_all_logins_ended(state)
    };
    let mut sessions = Vec::new();
    let mut entries = Vec::from_iter(state.open_invitations_of_people());
    if scope.has_new_group_secret {
        secrets.former_archives = all_copies(state);
        secrets.peers_renew_from_ms = state.now.0;
        secrets.is_unfinished = false;
        sessions.extend(state.account_sessions());
        entries.extend(state.restored_link_keys());
    }

    let mut changes = vec![Change::SecretsSet(secrets)];
    if Bug::FormerKeyDropped.is_on() {
        changes.push(key_change(new)?);
    } else if !Bug::RotationKeepsKey.is_on() {
        changes.push(key_change(new.with_former([old.clone()]))?);
    }
    changes.extend(revoke_sign_ons(state, None));
    changes.extend(sessions.into_iter().map(Change::SessionEnded));
    changes.extend(entries.into_iter().map(Change::SiteEntryRemoved));
    changes.extend(
        state.open_join_codes().map(|(number, _)| Change::JoinCodeStepped(CodeStep::Revoked(number))),
    );
    changes.extend(state.sites.all().flat_map(|site| rotate_site(state, site, &seed, scope)));
    Ok(Decision::done(changes))
}

/// The site's `secret` stays, because the hashes of banned addresses and the names of conversations depend on it.
fn rotate_site(state: &HubState, site: Scope, seed: &Seed, scope: v1::RotationScope) -> Vec<Change> {
    let Some(mut record) = state.sites.site(site).cloned() else { return Vec::new() };
    // With a new version, a change that was prepared before cannot bring the old keys back.
    record.version =
        u64::from_be_bytes(*seed.derive("version", site).first_chunk().expect("it has 32 bytes")) | 1;
    let push_key = std::mem::take(&mut record.push_key);
    if scope.replaces_sign_on_keys || !state.uses_sign_on(site) {
        record.keys = vec![HEXLOWER.encode(&seed.derive("sign-on", site))];
    }

    let stored = Change::SiteEntryStored(Arc::new(Entry::of(site, Value::Site(record.into()))));
    let subscriptions = state.sites.subscriptions(site).filter(|one| one.retired_key.is_empty());
    subscriptions.flat_map(|one| retire_subscription(state, site, one, &push_key)).chain([stored]).collect()
}

/// Only a browser can end its subscription, and until it does, the old key reaches it. So the subscription stays for one last push,
/// which asks for that.
fn retire_subscription(
    state: &HubState,
    site: Scope,
    subscription: &v1::PushSubscription,
    key: &bytes::Bytes,
) -> Vec<Change> {
    if state.level < level::RELEASE_2_0 || key.is_empty() {
        return vec![Change::SiteEntryRemoved(Key::of_subscription(site, subscription.id))];
    }
    let retired = v1::PushSubscription { retired_key: key.clone(), ..subscription.clone() };
    let queue = Queue { site, to: Destination::Push(subscription.id) };
    let last_push = state.next_in(queue, state.now, v1::Notification::default());
    [Entry::of(site, Value::Push(retired.into())), last_push.until(state.now.seconds() + LAST_PUSH_WAITS_S)]
        .map(|entry| Change::SiteEntryStored(Arc::new(entry)))
        .into()
}

pub(super) fn add_former_keys(state: &HubState, keys: &[bytes::Bytes]) -> Decided {
    let former: Option<Vec<_>> = keys.iter().map(|key| MessageKey::from_bytes(key)).collect();
    let (own, former) = state.message_key().zip(former).ok_or_else(malformed)?;
    Ok(Decision::done(vec![key_change(own.with_former(former))?]))
}

fn key_change(key: MessageKey) -> Result<Change, v1::Rejection> {
    if key.former().len() >= MESSAGE_KEYS_MAX {
        return Err(full(MESSAGE_KEYS_MAX as u64));
    }
    Ok(Change::MessageKeySet(key))
}

pub(super) fn end_login(state: &HubState, login: v1::EndedLogin) -> Decision {
    let mut secrets = state.secrets.clone();
    secrets.ended_logins.retain(|other| other.id != login.id && other.until_s > state.now.seconds());
    secrets.ended_logins.push(login);
    if secrets.ended_logins.len() > ENDED_LOGINS_MAX {
        secrets = with_all_logins_ended(state);
    }
    Decision::done(vec![Change::SecretsSet(secrets)])
}

fn with_all_logins_ended(state: &HubState) -> v1::Secrets {
    let login_round = state.secrets.login_round.saturating_add(1);
    v1::Secrets { login_round, ended_logins: Vec::new(), ..state.secrets.clone() }
}

pub(super) fn disclose(state: &HubState, more: v1::Disclosures) -> Decision {
    let mut secrets = state.secrets.clone();
    let counts = secrets.disclosures.get_or_insert_default();
    counts.backups = counts.backups.wrapping_add(more.backups);
    counts.recovery_keys = counts.recovery_keys.wrapping_add(more.recovery_keys);
    Decision::done(vec![Change::SecretsSet(secrets)])
}

/// Ends the sessions of a site's single sign-on if its new record lacks a key. Sessions do not say which key has begun them.
pub(super) fn after_retired_key(state: &HubState, entry: &Entry) -> Vec<Change> {
    let (site, Value::Site(new)) = (entry.key.scope, &entry.value) else { return Vec::new() };
    let is_retired = |key: &String| !new.keys.contains(key);
    let has_retired = state.sites.site(site).is_some_and(|old| old.keys.iter().any(is_retired));
    if !has_retired || state.level < level::RELEASE_1_0 || !state.uses_sign_on(site) {
        return Vec::new();
    }
    revoke_sign_ons(state, Some(site))
}

/// Ends the sessions of single sign-on at once, in one site or in all.
fn revoke_sign_ons(state: &HubState, site: Option<Scope>) -> Vec<Change> {
    /// This end is in the past whatever the clock says.
    const REVOKED_S: u64 = 1;

    let revoke = |key: SessionKey| match state.sessions.get(&key) {
        Some(record) if state.level >= level::RELEASE_2_0 => {
            let record = Arc::new(v1::SessionRecord { ends_at_s: REVOKED_S, ..Arc::unwrap_or_clone(record) });
            Change::SessionStored(key, Session { record, stored_at: state.session_time() })
        }
        _ => Change::SessionEnded(key),
    };
    state.signed_on_sessions(site).map(revoke).collect()
}

/// Keeps the list of the copies that have a former recovery key, as the archive changes to `next`.
pub(super) fn after_archive_change(state: &HubState, next: &v1::ArchiveState) -> Option<Change> {
    let has_new_key = state.has_archive() && !next.key_id.is_empty() && next.key_id != state.archive().key_id;
    let mut former_archives =
        if has_new_key { all_copies(state) } else { state.secrets.former_archives.clone() };
    former_archives.retain(|former| {
        let copy = next.copies.iter().find(|copy| copy.peer_id == former.peer_id);
        copy.is_some_and(|copy| {
            copy.condition() != ArchiveCondition::Current || copy.at_ms <= former.since_ms
        })
    });
    let is_changed = state.level >= level::RELEASE_1_0 && former_archives != state.secrets.former_archives;
    is_changed.then(|| Change::SecretsSet(v1::Secrets { former_archives, ..state.secrets.clone() }))
}

fn all_copies(state: &HubState) -> Vec<v1::FormerArchive> {
    let copies = state.archive().copies.iter();
    copies
        .map(|copy| v1::FormerArchive { peer_id: copy.peer_id, since_ms: state.now.0.max(copy.at_ms) })
        .collect()
}
