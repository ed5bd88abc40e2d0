//! What the state knows of the archive, and which forums and files belong in it.

use std::sync::{Arc, LazyLock};

use loop_proto::{breakage::Bug, ids::PeerId, sites::Scope, v1};

use super::{
    content::ContentFile,
    forum::Forum,
    sites::{Entry, Value},
    state::HubState,
};

/// A volunteer that has been away for longer may never return.
const ABSENCE_MS_MAX: u64 = 86_400_000;

/// The entry that stores it.
pub(super) fn entry(archive: v1::ArchiveState) -> Arc<Entry> {
    Arc::new(Entry::of(Scope::GROUP, Value::Archive(Box::new(archive))))
}

impl HubState {
    /// What is known of the archive.
    pub fn archive(&self) -> &v1::ArchiveState {
        static NONE: LazyLock<v1::ArchiveState> = LazyLock::new(Default::default);
        self.sites.archive().unwrap_or(&NONE)
    }

    /// Whether the archive is switched on.
    pub fn has_archive(&self) -> bool {
        !self.archive().key_id.is_empty()
    }

    /// Whether a peer may get nothing but the archive.
    pub fn is_archive_only(&self, peer: PeerId) -> bool {
        self.archive().only_peers.contains(&peer.get())
    }

    /// Returns whether a peer has a copy of the archive.
    pub fn keeps_archive(&self, peer: PeerId) -> bool {
        self.archive().copies.iter().any(|copy| copy.peer_id == peer.get() && copy.at_ms > 0)
    }

    /// Names this history of the log. Each recovery begins one with a higher epoch.
    pub fn archive_epoch(&self) -> u64 {
        self.archive().recoveries.last().map_or(0, |recovery| recovery.epoch)
    }

    /// The recovery that has lost this record, if it is from the lost end of an earlier history.
    pub fn recovery_without(&self, record: u64) -> Option<&v1::Recovery> {
        let mut recoveries = self.archive().recoveries.iter();
        recoveries.find(|recovery| recovery.last_record < record && record < recovery.resumed_record)
    }

    /// Whether every copy of the archive must have a forum's rows.
    ///
    /// That includes an anchor's forums that volunteers have too. Their copies run ahead of the archive, so a recovery could only
    /// repair them, while it can replay the archive's exactly.
    pub fn archives_forum(&self, forum: &Forum) -> bool {
        let is_in_hub = |peer| self.peer(peer).is_some_and(|peer| peer.anchor_of.is_some());
        let mut confirmed = forum.replicas.iter().filter(|replica| replica.is_confirmed());
        let is_needed =
            forum.serving().any(is_in_hub) || !confirmed.any(|replica| self.is_volunteer(replica.peer));
        is_needed && !(Bug::ConfinedUnarchived.is_on() && self.is_confined(forum))
    }

    /// Whether every copy must have a file: no volunteer has it, or they are long away while another peer can still give it.
    pub fn archives_file(&self, file: &ContentFile) -> bool {
        let is_recent = |peer| {
            let away_ms = self.peer(peer).and_then(|peer| peer.attendance.away_ms(self.elapsed_time()));
            away_ms.is_none_or(|ms| ms < ABSENCE_MS_MAX)
        };
        let (volunteers, others): (Vec<PeerId>, Vec<PeerId>) =
            file.holders.iter().partition(|peer| self.is_volunteer(**peer));
        volunteers.is_empty() || !volunteers.into_iter().any(is_recent) && others.into_iter().any(is_recent)
    }

    /// Trusted peers are mostly the operator's own, and may be lost together with the hubs.
    fn is_volunteer(&self, peer: PeerId) -> bool {
        self.peer(peer).is_some_and(|peer| !peer.is_trusted() && peer.stays())
    }
}
