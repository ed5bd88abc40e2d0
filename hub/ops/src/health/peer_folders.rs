//! Reports the peers that have found damage in their data folders, and cannot repair it.

use loop_proto::{problems::Kind, v1};

use super::seen::Health;

const NAMED_MAX: usize = 5;

impl Health {
    pub(super) fn damaged_peer_folders(&self) -> Vec<v1::Problem> {
        let connected = self.mesh.presence.everyone().into_iter();
        let damaged = connected.filter(|(_, at)| at.status().is_some_and(|status| status.has_damaged_folder));
        let problem = |peer| {
            let text = format!(
                "{peer} cannot repair a file that it needs after a restart, so its copies may be lost then. Keep it running, check its \
                 disk, and run `hubctl check`. Its log names the file"
            );
            Kind::PeerFolderDamaged.problem(text).about(peer)
        };
        damaged.take(NAMED_MAX).map(|(peer, _)| problem(peer)).collect()
    }
}
