//! The directory of a device that reaches no hub: the colleagues who still answer where they did before, with the papers that they had.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use loop_device_proto::core::{Card, Change, DeviceId};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::seen::{Hub, Listed};
use crate::store::{Kind, Store, StoreError};

/// The direct way to a device.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// Where the device says that it listens.
    pub address: SocketAddr,
    /// Whether a hub has seen it come from the same address as this one.
    pub is_near: bool,
    pub(super) card: Card,
}

/// The routes that have worked. They are on the disk, because the device may restart while the hubs are down.
pub(super) struct Direct {
    store: Arc<Store>,
    routes: Mutex<BTreeMap<DeviceId, Route>>,
    /// Shows the colleagues who answer, as a hub would. Nothing connects to it.
    pub directory: Arc<Hub>,
}

impl Direct {
    /// Reads the routes. Nobody has answered yet.
    pub fn open(store: Arc<Store>) -> Self {
        let stored = store.all::<Route>(Kind::Address).unwrap_or_else(|error| {
            tracing::warn!(%error, "colleagues' addresses cannot be read, so this device needs a hub to find them");
            Vec::new()
        });
        let routes = stored.into_iter().filter_map(|(id, route)| Some((id.parse().ok()?, route))).collect();
        Self { store, routes: Mutex::new(routes), directory: Arc::new(Hub::named("", None)) }
    }

    /// The devices that have a route.
    pub fn devices(&self) -> Vec<DeviceId> {
        self.routes.lock().keys().copied().collect()
    }

    /// The route on which a device has last answered.
    pub fn route(&self, device: &DeviceId) -> Option<Route> {
        self.routes.lock().get(device).cloned()
    }

    /// Stores a route on which a device has answered.
    pub fn remember(&self, device: DeviceId, route: &Route) -> Result<(), StoreError> {
        let mut routes = self.routes.lock();
        if routes.get(&device) != Some(route) {
            let forgotten = self.store.put_all(Kind::Address, [(device.to_string(), route)])?;
            routes.insert(device, route.clone());
            for other in forgotten.iter().filter_map(|id| id.parse::<DeviceId>().ok()) {
                routes.remove(&other);
            }
        }
        Ok(())
    }

    /// Lists a device that answers, or takes one off that does not. Returns whether that is a change.
    pub fn list(&self, device: DeviceId, route: &Route, answers: bool) -> bool {
        if self.directory.seen.lock().view.device(&device).is_some() == answers {
            return false;
        }
        if !answers {
            self.directory.seen.lock().view.apply(Change::Offline { device });
            return true;
        }

        let papers = self.store.all::<Listed>(Kind::Seen).unwrap_or_default();
        let mut seen = self.directory.seen.lock();
        seen.view.apply(Change::Online { device, card: route.card.clone(), origin: None });
        for (_, listed) in papers.into_iter().filter(|(_, listed)| listed.holders.contains(&device)) {
            seen.view.apply(Change::Holds { device, paper: listed.paper });
        }
        true
    }
}
