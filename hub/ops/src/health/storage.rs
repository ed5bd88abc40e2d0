//! What status says of disk limits: where the data is, how much room is left, and why nothing can move.

use std::io;

use loop_hub_fleet::placement::space::{Space, Watermark, are_enough};
use loop_net::disk::describe_failure;
use loop_proto::{
    ids::PeerId,
    problems::{Extent, Kind, Request, Urgency},
    uploads::UPLOAD_BYTES_MAX,
    v1,
};
use loop_raft_store::machine::{Peer, PeerState};
use metrics::gauge;

use super::{findings::Report, problems::NamedPeer, seen::Health};

/// Peers that one problem names.
const NAMED_MAX: usize = 3;

/// A connected peer and its disk.
struct Disk {
    peer: Peer,
    space: Space,
    image_room: u64,
    is_archive_only: bool,
}

impl Disk {
    fn takes_data(&self) -> bool {
        self.peer.state == PeerState::Active && !self.is_archive_only
    }

    /// Bytes that it still takes. On a volunteer, that is as far as both forums and images are sent there.
    fn room(&self) -> u64 {
        match (self.takes_data(), self.peer.is_anchor()) {
            (false, _) => 0,
            (true, true) => self.space.room(Watermark::Full),
            (true, false) => self.space.room(Watermark::Fill).min(self.image_room),
        }
    }

    /// With a small limit, a smaller image has to fit.
    fn takes_images(&self) -> bool {
        self.peer.state != PeerState::Paused
            && !self.is_archive_only
            && self.image_room >= UPLOAD_BYTES_MAX.min(self.space.limit / 16)
    }

    fn told(&self) -> String {
        let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        let name = NamedPeer(self.peer.id, self.peer.name.clone());
        format!("{name} uses {:.1} of {:.1} MiB", mib(self.space.used), mib(self.space.limit))
    }
}

impl Health {
    /// Where the data is.
    pub(crate) fn storage(&self) -> v1::StorageStatus {
        let (disks, files, walked) =
            (self.peer_disks(), self.files.lock().clone(), self.walked().unwrap_or_default());
        let sum = |of_anchors: bool, bytes: fn(&Disk) -> u64| {
            let those = disks.iter().filter(|disk| disk.peer.is_anchor() == of_anchors);
            those.map(bytes).reduce(u64::saturating_add)
        };
        let forums = &walked.census;
        v1::StorageStatus {
            anchor_bytes: sum(true, |disk| disk.space.used).unwrap_or(0),
            anchor_room_bytes: sum(true, Disk::room),
            volunteer_only_bytes: forums.volunteer_only_bytes.saturating_add(files.volunteer_only_bytes),
            volunteer_room_bytes: sum(false, Disk::room),
            unreachable_bytes: forums.unreachable_bytes.saturating_add(files.unreachable_bytes),
            unreachable_forums: forums.dead.count,
            unreachable_files: files.unreachable,
        }
    }

    pub(super) fn full_peers(&self) -> Vec<PeerId> {
        let everyone = self.mesh.presence.everyone().into_iter();
        let full = everyone
            .filter(|(_, at)| at.space(false).is_some_and(|space| space.has_reached(Watermark::Full)));
        full.map(|(peer, _)| peer).collect()
    }

    /// Warns of peers near their limits. That is urgent once something is refused.
    pub(super) fn add_storage(&self, report: &mut Report) {
        gauge!("loop_volunteer_only_bytes").set(self.storage().volunteer_only_bytes as f64);
        report.add(self.failing_disks());
        let disks = self.peer_disks();
        let mut crowded: Vec<&Disk> =
            disks.iter().filter(|disk| disk.space.has_reached(Watermark::Warning)).collect();
        if crowded.is_empty() {
            return;
        }
        crowded.sort_by_key(|disk| !disk.peer.is_anchor());
        let mut named: Vec<String> = crowded.iter().take(NAMED_MAX).map(|disk| disk.told()).collect();
        named.extend((crowded.len() > NAMED_MAX).then(|| "…".to_owned()));

        let needs_trusted = self.log.read(|state| state.needs_trusted_peer(None));
        let takes_images =
            disks.iter().any(|disk| (disk.peer.is_trusted() || !needs_trusted) && disk.takes_images());
        let full_forums = self.walked().map_or(0, |walked| walked.census.out_of_room);
        report.refuse((full_forums > 0).then(|| Request::Post.refused(Extent::Partial, Kind::PeersFull)));
        report.refuse((!takes_images).then(|| Request::Image.refused(Extent::Partial, Kind::PeersFull)));
        let refused = match (full_forums, takes_images) {
            (0, true) => None,
            (0, false) => Some("new images".to_owned()),
            (forums, true) => Some(format!("messages in {forums} forums")),
            (forums, false) => Some(format!("new images, and messages in {forums} forums")),
        };
        let facts = format!("{}. {}", named.join(", "), self.why_crowded(&disks));
        let problem = match refused {
            Some(refused) => Kind::PeersFull.problem(format!("there is no room for {refused}: {facts}")),
            None => Kind::PeersFilling.problem(format!("disk space is running out: {facts}")),
        };
        report.add([problem.about(crowded[0].peer.id)]);
    }

    /// Names the peers whose writes fail. The server does without one volunteer, and must not be alarmed by a stranger's word.
    fn failing_disks(&self) -> Vec<v1::Problem> {
        let everyone = self.mesh.presence.everyone();
        let mut failing: Vec<(Peer, i32)> = self.log.read(|state| {
            let failing = everyone.iter().filter_map(|(peer, at)| {
                let errno = Some(at.status()?.write_errno).filter(|errno| *errno != 0)?;
                Some((state.peer(*peer)?.clone(), errno))
            });
            failing.collect()
        });
        failing.sort_by_key(|(peer, _)| !peer.is_trusted());
        let problem = |(peer, errno): (Peer, i32)| {
            let urgency = if peer.is_trusted() { Urgency::Urgent } else { Urgency::NotUrgent };
            let name = NamedPeer(peer.id, peer.name);
            let cause = describe_failure(&io::Error::from_raw_os_error(errno));
            let text =
                format!("{name} cannot write to its data folder, and takes no new forums or images: {cause}");
            Kind::PeerCannotWrite.problem(text).about(peer.id).with_urgency(urgency)
        };
        failing.into_iter().take(NAMED_MAX).map(problem).collect()
    }

    fn why_crowded(&self, disks: &[Disk]) -> &'static str {
        let patience = self.log.read(|state| self.fleet.policy.patience(state));
        let has_room = |disk: &&Disk| {
            disk.takes_data()
                && disk.takes_images()
                && disk.space.fits(disk.space.limit.min(1 << 30) / 50, Watermark::Fill)
        };
        let takers = || disks.iter().filter(has_room).map(|disk| &disk.peer);
        if !are_enough(takers()) {
            "Data moves only to volunteers of two owners who are connected and have room: invite more (`hubctl invite`), or raise \
             --anchor-disk-mib or a peer's --max-disk"
        } else if !are_enough(takers().filter(|peer| patience.is_proven(peer))) {
            "The volunteers with room are still on probation (`hubctl peers`): wait for its end, or raise the limit"
        } else if !self.fleet.balance {
            "With --balance false, forums move only at the last moment: `hubctl plan --carry-out` moves them now"
        } else {
            "What can move is on its way to other peers (`hubctl plan`). Confined forums, images that are not public and the list of \
             users cannot: if this lasts, raise the limit"
        }
    }

    fn peer_disks(&self) -> Vec<Disk> {
        let everyone = self.mesh.presence.everyone();
        self.log.read(|state| {
            let disks = everyone.iter().filter_map(|(peer, at)| {
                let (peer, status) = (state.peer(*peer)?.clone(), at.status()?);
                // A peer that reports no limit can fill what is free.
                let of_disk = |free: u64| {
                    Space::new(status.disk_bytes, 0, status.disk_bytes.saturating_add(free), peer.is_anchor())
                };
                let space = at.space(peer.is_anchor()).or_else(|| status.free_bytes.map(of_disk))?;
                let is_archive_only = state.is_archive_only(peer.id);
                Some(Disk { peer, space, image_room: status.image_room.unwrap_or(u64::MAX), is_archive_only })
            });
            disks.collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use loop_raft_store::machine::{HubState, apply_command, bounds::Bounds};

    use super::*;

    #[test]
    fn only_room_that_new_data_can_use_is_counted() {
        let mut hub = HubState::new(Bounds::default());
        let register =
            v1::RegisterPeer { name: "p".into(), secret_hash: vec![1; 32].into(), ..Default::default() };
        let body = Some(v1::command::Body::RegisterPeer(register));
        drop(apply_command(&mut hub, v1::Command { request_id: vec![1; 16].into(), at_ms: 1, body }));
        for (state, is_archive_only, image_room, room) in [
            (PeerState::Active, false, 900, 700),
            (PeerState::Active, false, 50, 50),
            (PeerState::Active, true, 900, 0),
            (PeerState::Paused, false, 900, 0),
            (PeerState::Draining, false, 900, 0),
        ] {
            let mut peer = hub.peers().next().unwrap().clone();
            peer.state = state;
            let disk = Disk { peer, space: Space::new(100, 0, 1000, false), image_room, is_archive_only };
            assert_eq!(disk.room(), room, "{state:?}, {is_archive_only}, {image_room}");
        }
    }
}
