//! Reports the peers that have found damage in their data folders, and cannot repair it.

use loop_proto::{
    ids::PeerId,
    problems::{Kind, Urgency},
    v1,
};

use super::seen::Health;

const NAMED_MAX: usize = 5;

impl Health {
    pub(super) fn damaged_peer_folders(&self) -> Vec<v1::Problem> {
        let connected = self.mesh.presence.everyone().into_iter();
        let damaged = connected.filter(|(_, at)| at.status().is_some_and(|status| status.has_damaged_folder));
        let is_stranger = |peer| !self.log.read(|state| state.is_trusted(peer));
        let mut damaged: Vec<_> = damaged.map(|(peer, _)| (is_stranger(peer), peer)).collect();
        // Any stranger can claim this, so the operator's own peers come first, and only they are urgent.
        damaged.sort_unstable();
        let problem = |(is_stranger, peer): (bool, PeerId)| {
            let text = format!(
                "{peer} cannot repair a file that it needs after a restart, so its copies may be lost then. Keep it running, check its \
                 disk, and run `hubctl check`. Its log names the file"
            );
            let urgency = if is_stranger { Urgency::NotUrgent } else { Urgency::Urgent };
            Kind::PeerFolderDamaged.problem(text).about(peer).with_urgency(urgency)
        };
        damaged.into_iter().take(NAMED_MAX).map(problem).collect()
    }
}
