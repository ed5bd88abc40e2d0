//! Whom this device serves: in a closed circle its members, otherwise everybody, and never a banned device. Hubs say who these are.
//!
//! It is on the disk, so that a restart, or a hub that lags behind, opens nothing.

use std::{collections::BTreeMap, sync::Arc};

use loop_device_proto::{
    circle::{Notice, Standing, admits},
    core::DeviceId,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    environment::now_ms,
    store::{Kind, Store, StoreError},
};

/// Twice what a group of hubs stores.
const STANDINGS_MAX: usize = 20_000;

/// A decision that is dated further ahead could never be undone.
const AHEAD_MS_MAX: u64 = 86_400_000;

/// How this device gets into its circle.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The hub of its invitation.
    pub hub: String,
    /// The invitation's code.
    pub code: String,
    /// The group's other hubs, for a start while that one is down.
    pub others: Vec<String>,
    /// Whether these may be in this machine's own network.
    pub are_near: bool,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Known {
    membership: Option<Membership>,
    standings: BTreeMap<DeviceId, Standing>,
}

impl Known {
    /// Takes these for all members. Bans stay, because a restored hub may have lost some.
    fn hear_all(&mut self, notices: &[Notice]) -> bool {
        let before = self.standings.clone();
        self.standings.retain(|_, standing| {
            standing.name = None;
            standing.is_banned || standing.ban_changed_at_ms != 0
        });
        self.hear(notices);
        self.standings != before
    }

    /// Whether anything has changed.
    fn hear(&mut self, notices: &[Notice]) -> bool {
        let mut is_changed = false;
        for notice in notices {
            let Notice::Device(device, told) = notice else { continue };
            if self.standings.len() >= STANDINGS_MAX && !self.standings.contains_key(device) {
                tracing::warn!(
                    "hubs name more members and banned devices than there can be; the rest is ignored"
                );
                continue;
            }
            let known = self.standings.entry(*device).or_default();
            let before = known.clone();
            let mut told = told.clone();
            told.ban_changed_at_ms = told.ban_changed_at_ms.min(now_ms() + AHEAD_MS_MAX);
            known.merge(&told);
            is_changed |= *known != before;
        }
        is_changed
    }
}

/// What this device knows of that.
pub struct Circle {
    store: Arc<Store>,
    /// `None`: it cannot be read, so nobody is served.
    known: Mutex<Option<Known>>,
    /// Orders the writes. `known` is not held meanwhile, because it is read under the store's locks.
    writing: Mutex<()>,
}

impl Circle {
    /// What was written down.
    pub fn open(store: Arc<Store>) -> Self {
        let known = store.get::<Known>(Kind::Own, "circle").map(Option::unwrap_or_default);
        let known = known
            .inspect_err(
                |error| tracing::error!(%error, "this device's circle cannot be read: join it again"),
            )
            .ok();
        Self { store, known: Mutex::new(known), writing: Mutex::default() }
    }

    /// Whether the device is in a circle.
    pub fn is_closed(&self) -> bool {
        self.known.lock().as_ref().is_none_or(|known| known.membership.is_some())
    }

    /// How it gets in.
    pub fn membership(&self) -> Option<Membership> {
        self.known.lock().as_ref()?.membership.clone()
    }

    /// Whether it has dealings with another device.
    pub fn admits(&self, device: &DeviceId) -> bool {
        self.known
            .lock()
            .as_ref()
            .is_some_and(|known| admits(known.standings.get(device), known.membership.is_some()))
    }

    /// Whether an operator has revoked a device.
    pub fn is_banned(&self, device: &DeviceId) -> bool {
        self.known
            .lock()
            .as_ref()
            .and_then(|known| known.standings.get(device))
            .is_some_and(|standing| standing.is_banned)
    }

    /// The standings of all members and banned devices.
    pub fn standings(&self) -> BTreeMap<DeviceId, Standing> {
        self.known.lock().as_ref().map(|known| known.standings.clone()).unwrap_or_default()
    }

    /// Follows a hub at which this device shows `code`. A ban holds at once, also if the disk is full.
    pub fn hear_from(&self, code: Option<&str>, notices: &[Notice]) {
        self.change(code, |known| known.hear(notices));
    }

    /// The same for the notices before a hub's welcome. It has just caught up with its leader, so whom they lack is no member.
    pub fn hear_all_from(&self, code: Option<&str>, notices: &[Notice]) {
        self.change(code, |known| known.hear_all(notices));
    }

    /// Notes which other hubs the circle has.
    pub fn learn(&self, code: Option<&str>, others: Vec<String>, are_near: bool) {
        self.change(code, |known| {
            let before = known.membership.clone();
            known.membership = before.clone().map(|membership| Membership { others, are_near, ..membership });
            known.membership != before
        });
    }

    fn change(&self, code: Option<&str>, is_changed: impl FnOnce(&mut Known) -> bool) {
        let _writing = self.writing.lock();
        // A hub that this device has left a moment ago has no say.
        let is_current = |known: &&mut Known| known.membership.as_ref().map(|own| own.code.as_str()) == code;
        let changed = self
            .known
            .lock()
            .as_mut()
            .filter(is_current)
            .and_then(|known| is_changed(known).then(|| known.clone()));
        if let Some(Err(error)) = changed.map(|known| self.store.put(Kind::Own, "circle", &known)) {
            tracing::error!(%error, "members and bans cannot be written down");
        }
    }

    /// Enters a circle whose hub has sent these notices. Of what other hubs have said, only bans count.
    pub fn join(&self, membership: Membership, notices: &[Notice]) -> Result<(), StoreError> {
        let _writing = self.writing.lock();
        let mut joined = Known { membership: Some(membership), standings: self.standings() };
        joined.hear_all(notices);
        self.store.put(Kind::Own, "circle", &joined)?;
        *self.known.lock() = Some(joined);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use loop_device_proto::core::Line;

    use super::*;

    #[test]
    fn a_circle_and_its_bans_outlast_a_restart_and_no_other_hub_adds_a_member() {
        let folder = tempfile::tempdir().unwrap();
        let store = Arc::new(Store::open(folder.path(), None).unwrap());
        let member = |n, is_banned| {
            let mut standing = Standing::default();
            (standing.name, standing.is_banned) = (Some(Line::fit("Ann")), is_banned);
            [Notice::Device(DeviceId([n; 32]), standing)]
        };
        let circle = Circle::open(store.clone());
        circle.hear_from(None, &member(1, false));
        let membership =
            Membership { hub: "hub:1".into(), code: "code".into(), others: vec![], are_near: false };
        circle.join(membership, &member(2, false)).unwrap();
        circle.hear_from(None, &member(3, false));
        circle.hear_from(Some("code"), &[member(4, false), member(5, true)].concat());

        let admitted =
            |circle: Circle| Vec::from_iter((1..=6).filter(|n| circle.admits(&DeviceId([*n; 32]))));
        assert_eq!(admitted(Circle::open(store.clone())), [2, 4]);

        // The hubs are restored from a backup that lacks the fourth, and the ban of the fifth.
        let restored = [member(2, false), member(5, false)].concat();
        circle.hear_all_from(Some("code"), &restored);
        assert_eq!(admitted(Circle::open(store.clone())), [2]);
        circle.join(circle.membership().unwrap(), &restored).unwrap();
        assert_eq!(admitted(Circle::open(store.clone())), [2]);
        store.put(Kind::Own, "circle", &"damaged").unwrap();
        assert!(admitted(Circle::open(store)).is_empty());
    }
}
