//! The circle's members, banned devices and delisted papers in the table of sites, and how a device joins.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use loop_devices::{
    Registry,
    circle::{ProvenBan, Roster, Standing},
    core::{DeviceId, Line, PaperHash},
};
use loop_hub_consensus::log::{AgreedLog, ProposeError};
use loop_hub_gateway::Invitation;
use loop_proto::{
    sites::Scope,
    v1::{self, RejectionCode, command::Body},
};
use loop_raft_store::machine::{
    HubState,
    sites::{Entry, Key, Kind, Sites, Value},
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

/// For each step of a device's admission.
const PATIENCE: Duration = Duration::from_secs(3);

const NO_LEADER: &str = "the hubs cannot agree on who is a member at the moment; try again";
const VOID: &str =
    "the invitation is used, expired, cancelled, or for other hubs: ask their operator for a new one";

/// The id of the entry about a device's key, a paper's hash, or a code. The hubs keep nothing else of a code.
pub(super) fn entry_id(name: impl AsRef<[u8]>) -> [u8; 16] {
    let hash: [u8; 32] = Sha256::digest(name).into();
    std::array::from_fn(|at| hash[at])
}

pub(super) fn stored(state: &HubState, kind: Kind, id: [u8; 16]) -> Option<&Arc<Entry>> {
    state.sites().get(&Key { scope: Scope::GROUP, kind, id })
}

/// What is stored of a device, or a new record.
pub(super) fn record_of(state: &HubState, device: DeviceId) -> v1::DeviceRecord {
    match stored(state, Kind::Device, entry_id(device.0)).map(|entry| &entry.value) {
        Some(Value::Device(record)) => (**record).clone(),
        _ => v1::DeviceRecord { key: device.0.to_vec().into(), ..Default::default() },
    }
}

/// The proof of a member's ban. It takes that member's invitation and the millisecond of its use. Backups have both, and no other member.
fn ban_proof(record: &v1::DeviceRecord, at_ms: u64) -> Option<[u8; 16]> {
    let parts: [&[u8]; 5] =
        [b"ban", &record.invitation, &record.joined_at_ms.to_be_bytes(), &record.key, &at_ms.to_be_bytes()];
    (!record.invitation.is_empty()).then(|| entry_id(parts.concat()))
}

/// Whether the hubs have made this ban after the last decision that they remember.
fn is_lost(record: &v1::DeviceRecord, ban: &ProvenBan, now_ms: u64) -> bool {
    // Hashes are compared, so that the time taken says nothing about the right proof.
    let is_proven = || ban_proof(record, ban.at_ms).map(entry_id) == Some(entry_id(ban.proof));
    !record.is_banned && record.ban_changed_at_ms < ban.at_ms && ban.at_ms <= now_ms && is_proven()
}

pub(super) fn change(store: Option<Entry>, remove: Option<&Entry>) -> Body {
    let (store, remove) =
        (store.iter().map(Entry::to_wire).collect(), remove.iter().map(|entry| entry.to_wire()).collect());
    Body::ChangeSites(v1::ChangeSites { scope: Scope::GROUP.to_bytes(), expected_version: 0, store, remove })
}

/// The log, as the directories of devices use it.
pub struct DeviceRegistry {
    log: AgreedLog,
    cache: Mutex<RosterCache>,
}

impl DeviceRegistry {
    /// Reads and changes this log.
    pub fn new(log: AgreedLog) -> Self {
        Self { log, cache: Mutex::default() }
    }

    /// What the invitation page says about a code. The hubs keep nothing of one that was cancelled, or has expired.
    pub fn invitation(&self, code: &str) -> Invitation {
        let id = entry_id(code);
        let now_s = self.log.now().seconds();
        let has_used_it =
            |entry: &Arc<Entry>| matches!(&entry.value, Value::Device(record) if record.invitation == id[..]);
        let mut invitation = Invitation::default();
        self.log.read(|state| {
            let open = stored(state, Kind::DeviceInvitation, id).filter(|entry| entry.expires_at_s > now_s);
            if let Some(entry) = open
                && let Value::DeviceInvitation(invited) = &entry.value
            {
                invitation.state = v1::JoinCodeState::Good;
                invitation.owner.clone_from(&invited.name);
                invitation.expires_at_ms = entry.expires_at_s * 1000;
            } else if state.sites().of_kind(Scope::GROUP, Kind::Device).any(has_used_it) {
                invitation.state = v1::JoinCodeState::Used;
            }
        });
        invitation
    }

    /// A hub that lags behind could admit a banned device, so each admission waits for the leader's word.
    async fn is_member(&self, device: DeviceId, invitation: [u8; 16]) -> Result<bool, &'static str> {
        self.log.fresh(self.log.deadline(PATIENCE)).await.map_err(|_| NO_LEADER)?;
        Ok(self.log.read(|state| record_of(state, device).invitation == invitation[..]))
    }

    async fn recall(&self, mut bans: Vec<ProvenBan>) -> Result<(), &'static str> {
        // A connection gets one try for each device.
        bans.sort_by_key(|ban| ban.device);
        bans.dedup_by_key(|ban| ban.device);

        for ban in bans {
            let lacking_it = || {
                let record = self.log.read(|state| record_of(state, ban.device));
                is_lost(&record, &ban, self.log.now().0).then_some(record)
            };
            if lacking_it().is_none() {
                continue;
            }
            // A hub that only lags behind must not undo a later decision.
            self.log.fresh(self.log.deadline(PATIENCE)).await.map_err(|_| NO_LEADER)?;
            let Some(record) = lacking_it() else { continue };

            let record = v1::DeviceRecord { is_banned: true, ban_changed_at_ms: ban.at_ms, ..record };
            let entry = Entry::new(Scope::GROUP, entry_id(ban.device.0), Value::Device(Box::new(record)));
            self.log.propose(change(Some(entry), None), PATIENCE).await.map_err(|_| NO_LEADER)?;
            tracing::warn!(device = %ban.device, "a member has brought back a device's ban that the hubs had lost");
        }
        Ok(())
    }

    async fn join(&self, device: DeviceId, code: &str) -> Result<(), &'static str> {
        let id = entry_id(code);
        if self.is_member(device, id).await? {
            return Ok(());
        }

        let now = self.log.now();
        let (invited, record) = self
            .log
            .read(|state| (stored(state, Kind::DeviceInvitation, id).cloned(), record_of(state, device)));
        let invited = invited.filter(|entry| entry.expires_at_s > now.seconds()).ok_or(VOID)?;
        let Value::DeviceInvitation(v1::DeviceInvitation { name }) = invited.value.clone() else {
            return Err(VOID);
        };
        let record = v1::DeviceRecord { name, invitation: id.to_vec().into(), joined_at_ms: now.0, ..record };
        let member = Entry::new(Scope::GROUP, entry_id(device.0), Value::Device(Box::new(record)));
        let outcome = self.log.propose(change(Some(member), Some(&invited)), PATIENCE).await;

        // An earlier attempt of the same device may have spent the invitation.
        if self.is_member(device, id).await? {
            tracing::info!(%device, "a device has joined the circle");
            return Ok(());
        }
        Err(match outcome {
            Err(ProposeError::Rejected(no)) if no.code() == RejectionCode::Full => {
                "the hubs have no room for another member"
            }
            Err(ProposeError::Rejected(_)) => VOID,
            _ => NO_LEADER,
        })
    }
}

impl Registry for DeviceRegistry {
    fn roster(&self) -> Arc<Roster> {
        let mut cache = self.cache.lock();
        cache.update(self.log.read(|state| state.sites().clone()));
        cache.roster.clone()
    }

    fn has_circle(&self) -> bool {
        let has = |state: &HubState, kind| state.sites().usage(Scope::GROUP, kind).0 > 0;
        self.log.read(|state| has(state, Kind::DeviceInvitation) || has(state, Kind::Device))
    }

    fn admit<'a>(&'a self, device: DeviceId, code: &'a str) -> BoxFuture<'a, Result<(), &'static str>> {
        Box::pin(self.join(device, code))
    }

    fn recall_bans(&self, bans: Vec<ProvenBan>) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(self.recall(bans))
    }
}

/// The newest roster. It is asked for after every write, so it is built again only when one of its entries has changed.
#[derive(Default)]
struct RosterCache {
    roster: Arc<Roster>,
    /// The table at the last update. Keeping it makes writes copy parts of the table, so a server without a roster keeps none.
    seen: Option<Sites>,
}

impl RosterCache {
    const KINDS: [Kind; 2] = [Kind::Device, Kind::Paper];

    /// Brings the roster up to date, and returns how many entries it has looked at.
    fn update(&mut self, sites: Sites) -> usize {
        let mut examined = 0;
        let entries = || Self::KINDS.into_iter().flat_map(|kind| sites.of_kind(Scope::GROUP, kind));
        let has_entries = entries().next().is_some();
        let has_changed = self.seen.as_ref().map_or(has_entries, |seen| {
            sites.changed_since(seen).inspect(|_| examined += 1).any(|key| Self::KINDS.contains(&key.kind))
        });

        if has_changed {
            self.roster = Arc::new(roster(entries().inspect(|_| examined += 1)));
        }
        self.seen = has_entries.then_some(sites);
        examined
    }
}

/// What the entries of devices and papers say.
pub(super) fn roster<'a>(entries: impl IntoIterator<Item = &'a Arc<Entry>>) -> Roster {
    let mut roster = Roster::default();
    for entry in entries {
        match &entry.value {
            Value::Device(record) => {
                let standing = Standing {
                    name: (!record.name.is_empty()).then(|| Line::fit(&record.name)),
                    is_banned: record.is_banned,
                    ban_changed_at_ms: record.ban_changed_at_ms,
                    ban_proof: ban_proof(record, record.ban_changed_at_ms).filter(|_| record.is_banned),
                };
                roster.devices.extend(record.key[..].try_into().ok().map(|key| (DeviceId(key), standing)));
            }
            Value::Paper(record) if record.is_delisted => {
                roster.delisted.extend(record.sha256[..].try_into().ok().map(PaperHash));
            }
            _ => {}
        }
    }
    roster
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{apply_command, bounds::Bounds, level};

    use super::*;

    /// Returns a function that applies a command to a new state, and returns its table of sites.
    fn new_table() -> impl FnMut(Body) -> Sites {
        let mut state = HubState::new(Bounds::default());
        let mut commands = 0_u128;
        let mut apply = move |body| {
            commands += 1;
            let request_id = commands.to_be_bytes().to_vec().into();
            apply_command(&mut state, v1::Command { request_id, at_ms: 1, body: Some(body) });
            state.sites().clone()
        };
        apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        apply
    }

    fn device(number: u32, is_banned: bool) -> Entry {
        let key = number.to_be_bytes().repeat(8);
        let record = v1::DeviceRecord { key: key.clone().into(), is_banned, ..Default::default() };
        Entry::new(Scope::GROUP, entry_id(key), Value::Device(Box::new(record)))
    }

    #[test]
    fn a_write_that_concerns_no_device_costs_the_same_in_a_large_circle() {
        for devices in [10, 100] {
            let mut apply = new_table();
            let mut cache = RosterCache::default();
            for number in 0..devices {
                cache.update(apply(change(Some(device(number, false)), None)));
            }
            let before = cache.roster.clone();
            assert_eq!(before.devices.len(), devices as usize);

            let unrelated =
                Entry::of(Scope::GROUP, Value::Erasure(v1::UserErasure { user_id: 7, ..Default::default() }));
            assert_eq!(cache.update(apply(change(Some(unrelated), None))), 1);
            assert!(Arc::ptr_eq(&before, &cache.roster));
        }
    }

    #[test]
    fn the_roster_follows_the_first_device_until_its_removal() {
        let mut apply = new_table();
        let mut cache = RosterCache::default();
        for (case, command, expected) in [
            ("it joins", change(Some(device(1, false)), None), vec![false]),
            ("it is banned", change(Some(device(1, true)), None), vec![true]),
            ("it is removed", change(None, Some(&device(1, true))), vec![]),
        ] {
            cache.update(apply(command));
            let bans: Vec<bool> = cache.roster.devices.values().map(|standing| standing.is_banned).collect();
            assert_eq!(bans, expected, "{case}");
        }
        assert!(cache.seen.is_none());
    }

    #[test]
    fn only_a_ban_that_the_hubs_have_made_and_not_lifted_comes_back() {
        let member = |secret: &'static [u8], ban_changed_at_ms| v1::DeviceRecord {
            invitation: secret.into(),
            ban_changed_at_ms,
            ..Default::default()
        };
        let proof = ban_proof(&member(b"ann", 0), 50).unwrap();
        for (case, record, at_ms, now_ms, expected) in [
            ("it was lost", member(b"ann", 0), 50, 100, true),
            ("it was lifted", member(b"ann", 60), 50, 100, false),
            ("its date was changed", member(b"ann", 60), 70, 100, false),
            ("it is another member's", member(b"bob", 0), 50, 100, false),
            ("the device is no member", member(b"", 0), 50, 100, false),
            ("it is dated ahead", member(b"ann", 0), 50, 40, false),
        ] {
            let ban = ProvenBan { device: DeviceId([1; 32]), at_ms, proof };
            assert_eq!(is_lost(&record, &ban, now_ms), expected, "{case}");
        }
    }
}
