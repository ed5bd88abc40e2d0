//! Gathers the facts for the calculation of what a loss would cost, and adds its result to the status.

use loop_hub_fleet::placement::loss::{self, Loss};
use loop_proto::{
    ids::PeerId,
    problems::Kind,
    v1::{self, ArchiveCondition},
};
use loop_raft_store::machine::{HubState, Peer};
use metrics::gauge;

use super::{findings::Report, seen::Health};
use crate::archive_progress::NewerData;

impl Health {
    /// All copies: as they are now if this hub leads, and else as the log has them.
    pub(crate) fn archive_copies(&self) -> Vec<v1::ArchiveCopy> {
        let own = self.archive.copies.lock().clone();
        if own.is_empty() {
            return self.log.read(|state| state.archive().copies.clone());
        }

        let has_damage = self.has_damage();
        let judged = own.iter().map(|(peer, progress)| {
            let mut copy = progress.judged(self.mesh.presence.find(*peer).is_some());
            // A new leader starts with its predecessor's notes.
            if copy.failure == loss::KEPT_FOR_REPAIR {
                copy.failure.clear();
            }
            let is_leaving_backup = |state: &HubState| {
                state.is_archive_only(*peer) && !state.peer(*peer).is_some_and(Peer::stays)
            };
            if has_damage && copy.failure.is_empty() && copy.at_ms > 0 && self.log.read(is_leaving_backup) {
                copy.failure.push_str(loss::KEPT_FOR_REPAIR);
            }
            copy
        });
        judged.collect()
    }

    fn has_damage(&self) -> bool {
        self.damage.lock().has_unrepaired()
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
        let walked = self.walked();
        let forums = walked.as_ref().map(|walked| walked.census.unarchived);
        let files = self.files.lock().clone();
        Loss {
            copies,
            is_uncounted: forums.is_none() || !files.is_finished,
            has_damage: self.has_damage(),
            beside_hubs: self.log.read(|state| self.mesh.presence.peers_beside_hubs(state)),
            forums: walked.map(|walked| walked.census.copies).unwrap_or_default(),
            now_ms: self.log.now().0,
            hubs: self.mesh.group.all().len(),
            ..self.log.read(|state| Loss::new(state, forums.unwrap_or_default(), files.unarchived))
        }
    }

    /// Returns whether a peer's copy may be deleted.
    pub(crate) fn can_spare_archive_of(&self, peer: PeerId) -> bool {
        self.archive.is_safe_without(peer) && !self.needs_copy_of(peer)
    }

    /// Returns whether a peer's copy is needed although another one is current.
    ///
    /// An archive-only peer may have the last copy of something that volunteers should hold, and the others may be on the hubs' machines.
    pub(crate) fn needs_copy_of(&self, peer: PeerId) -> bool {
        let loss = self.loss();
        loss.is_last_copy_elsewhere(peer)
            || loss.archive_only.contains(&peer.get()) && loss.left_without(&[peer].into()).is_some()
    }

    pub(super) fn add_archive(&self, report: &mut Report) {
        let loss = self.loss();
        report.health.cost_of_loss = loss.cost_with_advice();
        report.note([report.health.cost_of_loss.clone()]);

        let behind = loss.problem();
        gauge!("loop_archive_behind").set(f64::from(behind.is_some()));
        if let Some(text) = behind {
            report.add([Kind::ArchiveBehind.problem(text)]);
        } else {
            let cramped = loss::peers(loss.with(ArchiveCondition::NoRoom));
            report.note((!cramped.is_empty()).then(|| format!("the archive does not fit on {cramped}")));
            let incomplete = loss.warning().filter(|_| report.health.quorum);
            report.add(incomplete.map(|text| Kind::ArchiveIncomplete.problem(text)));
        }
        report.add(loss.overdue_backup().map(|text| Kind::BackupOverdue.problem(text)));

        self.add_forgotten_data(report);
    }

    /// Gives advice for one of the peers with newer data, and names the others, which often have the same.
    fn add_forgotten_data(&self, report: &mut Report) {
        let keepers = self.peers_with_forgotten_data();
        let newer = self.archive.newer_data.lock().clone();
        let first = keepers.iter().filter_map(|peer| Some((*newer.get(peer)?, *peer))).min();
        if let Some((data, peer)) = first {
            let others = keepers.iter().filter(|other| **other != peer && newer.contains_key(other));
            let others: Vec<String> = others.map(ToString::to_string).collect();
            let also = if others.is_empty() {
                String::new()
            } else {
                format!(", including the newer data of {}", others.join(", "))
            };
            report.add([Kind::NewerData.problem(newer_data_problem(peer, data) + &also).about(peer)]);
        }
        if !keepers.is_empty() {
            let keepers: Vec<String> = keepers.iter().map(ToString::to_string).collect();
            report.health.notes.push(format!(
                "data that this server has lost may be in the folder `forgotten` of {}. Erasures do not reach it: `hubctl archive reclaim PEER` takes its messages back, and `hubctl archive discard` deletes it",
                keepers.join(", ")
            ));
        }
    }
}

fn newer_data_problem(peer: PeerId, data: NewerData) -> String {
    let advice = match data {
        NewerData::Messages => format!(
            "offers newer messages that this server lacks. If you believe that peer, `hubctl archive reclaim {peer}` takes them back"
        ),
        NewerData::Archive(number) => format!(
            "has an archive with newer writes than this server was recovered with. To go back to it, \
             stop the hub and move its data folder away. Then add `recover --key-file FILE --peer DIR` to its usual \
             command, with a copy of the peer's folder `forgotten/archive-{number}`. Of the changes since the first recovery, only messages \
             can then be taken back, with `hubctl archive reclaim`"
        ),
        NewerData::Unknown => format!(
            "may have newer messages in its folder `forgotten`, which the hubs cannot read. \
             `hubctl archive reclaim {peer}` takes them back"
        ),
    };
    format!(
        "{peer} {advice}. Otherwise, `hubctl archive discard` deletes the newer messages, images and archives of all connected peers"
    )
}
