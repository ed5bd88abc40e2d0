//! Gathers the facts for the calculation of what a loss would cost, and adds its result to the status.

use loop_proto::{
    ids::PeerId,
    v1::{self, ArchiveCondition},
};
use loop_raft_store::machine::level;
use metrics::gauge;

use super::seen::Health;
use crate::loss::{self, Amount, Loss};

impl Health {
    /// All copies: as they are now if this hub leads, and else as the log has them.
    pub(crate) fn archive_copies(&self) -> Vec<v1::ArchiveCopy> {
        let own = self.archive.copies.lock().clone();
        if own.is_empty() {
            return self.log.read(|state| state.archive().copies.clone());
        }
        own.iter().map(|(peer, progress)| progress.judged(self.mesh.presence.find(*peer).is_some())).collect()
    }

    /// The connected peers that keep what a recovery has lost, or another server's archive.
    pub(crate) fn peers_with_forgotten_data(&self) -> Vec<PeerId> {
        let has_some =
            |status: v1::PeerStatus| status.leftovers().any(|kind| kind == v1::Leftover::Forgotten);
        let connected = self.mesh.presence.everyone().into_iter();
        connected.filter(|(_, at)| at.status().is_some_and(has_some)).map(|(peer, _)| peer).collect()
    }

    pub(crate) fn loss(&self) -> Loss {
        self.loss_with(self.archive_copies())
    }

    pub(crate) fn loss_with(&self, copies: Vec<v1::ArchiveCopy>) -> Loss {
        let forums = self.walked().map(|walked| walked.census.unarchived).unwrap_or_default();
        let files = self.files.lock().unarchived;
        let hubs = self.mesh.group.all().len();
        self.log.read(|state| Loss {
            has_archive: state.has_archive(),
            copies,
            // Below this level, the leader may be of a version that gives these peers the smaller copy too.
            archive_only: if state.level() >= level::MISSING_FILES {
                state.archive().only_peers.clone()
            } else {
                Vec::new()
            },
            at_volunteers: Amount { forums: forums.all, files: files.all },
            offline: Amount { forums: forums.offline, files: files.offline },
            hubs,
            has_volunteers: state.has_volunteers(),
            backup_at_ms: state.sites().backups().verified_at_ms,
        })
    }

    /// Returns whether a peer's copy may be deleted. That of an archive-only peer may be the last of what offline volunteers hold.
    pub(crate) fn can_spare_archive_of(&self, peer: PeerId) -> bool {
        let mut others = self.loss();
        others.copies.retain(|copy| copy.peer_id != peer.get());
        let (damaged_forums, lost_files) = self.unrepaired();
        let is_all_intact = self.walked().is_some() && damaged_forums.is_empty() && lost_files.is_empty();
        let has_last_copies =
            others.archive_only.contains(&peer.get()) && !(is_all_intact && others.protection().is_safe());
        self.archive.is_safe_without(peer) && !has_last_copies
    }

    pub(super) fn add_archive(&self, report: &mut v1::HealthReport) {
        let loss = self.loss();
        report.cost_of_loss = loss.cost_with_advice();
        report.notes.push(report.cost_of_loss.clone());

        let problem = loss.problem();
        gauge!("loop_archive_behind").set(f64::from(problem.is_some()));
        let cramped = loss::peers(loss.with(ArchiveCondition::NoRoom));
        if problem.is_none() && !cramped.is_empty() {
            report.notes.push(format!("the archive does not fit on {cramped}"));
        }
        let urgent = report.problems.len() - report.not_urgent as usize;
        report.problems.splice(urgent..urgent, problem);

        let keepers: Vec<String> = self.peers_with_forgotten_data().iter().map(ToString::to_string).collect();
        if !keepers.is_empty() {
            report.notes.push(format!(
                "data that this server has lost is in the folder `forgotten` of {}. Erasures do not reach it: `hubctl archive reclaim PEER` takes its messages back, and `hubctl archive discard` deletes it",
                keepers.join(", ")
            ));
        }
    }
}
