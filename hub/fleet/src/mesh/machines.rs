//! Knows which peers run on the machine of a hub. Their copies would be lost together with that hub.
//!
//! Each hub judges the peers that are connected to it, and tells the other hubs. A peer could lie about its machine, but it could as well
//! delete its copies.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};

use loop_proto::{ids::PeerId, v1};
use parking_lot::Mutex;

/// The ids of this hub's machine and of its peers' machines.
#[derive(Default)]
pub struct Machines {
    own: OnceLock<u64>,
    /// A peer stays listed while it is away. Only registered peers connect, so their limit bounds this.
    of_peers: Mutex<BTreeMap<PeerId, u64>>,
    /// These peers have connected since [`Self::take_arrivals`] was last called.
    arrivals: Mutex<BTreeSet<PeerId>>,
}

impl Machines {
    /// Sets the id of this hub's machine, once.
    pub fn set_own(&self, machine: u64) {
        self.own.get_or_init(|| machine);
    }

    /// Returns the id of this hub's machine, if it is known.
    pub fn own(&self) -> Option<u64> {
        self.own.get().copied()
    }

    /// Notes the machine that a connecting peer has `stated`. A peer that states none is judged by its address.
    pub(crate) fn note(&self, peer: PeerId, stated: Option<u64>, is_from_loopback: bool) {
        self.arrivals.lock().insert(peer);
        let mut of_peers = self.of_peers.lock();
        match stated.or_else(|| self.own().filter(|_| is_from_loopback)) {
            Some(machine) => of_peers.insert(peer, machine),
            None => of_peers.remove(&peer),
        };
    }

    /// Returns the peers that have connected since the last call.
    pub(crate) fn take_arrivals(&self) -> BTreeSet<PeerId> {
        std::mem::take(&mut self.arrivals.lock())
    }

    /// Returns the peers that run on the machine of this hub, or of a hub that has sent one of the `reports`.
    pub(super) fn beside_hubs(
        &self,
        reports: &[v1::ShareProblemsRequest],
        is_at_other_hub: impl Fn(PeerId) -> bool,
    ) -> BTreeSet<PeerId> {
        let hubs: Vec<u64> = reports.iter().map(|report| report.machine).chain(self.own()).collect();
        let mut seen_here = self.of_peers.lock().clone();
        // The hub to which a peer is connected now knows better where it is.
        seen_here.retain(|peer, machine| hubs.contains(machine) && !is_at_other_hub(*peer));
        let reported =
            reports.iter().flat_map(|report| &report.peers_beside_hubs).filter_map(|id| PeerId::new(*id));
        seen_here.into_keys().chain(reported).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_beside_a_hub_by_its_own_word_or_else_by_its_address() {
        let machines = Machines::default();
        machines.set_own(11);
        let report = v1::ShareProblemsRequest {
            hub_id: 2,
            machine: 22,
            peers_beside_hubs: vec![9],
            ..Default::default()
        };
        // Peer 3 comes from another machine through a tunnel, and peers 4 and 5 do not know their machines.
        for (peer, stated, is_from_loopback) in [
            (1, Some(11), false),
            (2, Some(22), false),
            (3, Some(33), true),
            (4, None, true),
            (5, None, false),
        ] {
            machines.note(PeerId::new(peer).unwrap(), stated, is_from_loopback);
        }
        assert_eq!(
            Vec::from_iter(machines.beside_hubs(&[report], |_| false).into_iter().map(PeerId::get)),
            [1, 2, 4, 9]
        );
    }
}
