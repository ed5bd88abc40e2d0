//! How far hubs and peers are with ridding their files of what was deleted.

use loop_proto::{problems::Kind, v1};
use loop_raft_store::machine::{HubState, Peer, PeerState, sites::Value};

use super::seen::Health;

/// Most machines that a warning names.
const NAMED_MAX: usize = 5;

impl Health {
    /// Who has not finished the scrub that began at `as_of_ms`, or a later one.
    pub fn scrub_progress(&self, as_of_ms: u64) -> v1::ScrubProgress {
        let (scrub, deletions, peers) = self.log.read(|state| {
            let peers = state.peers().filter(|peer| peer.state != PeerState::Removed);
            let label = |peer: &Peer| (peer.id, peer.registered_at.0, format!("{} ({})", peer.id, peer.name));
            (
                state.scrub().cloned().unwrap_or_default(),
                state.sites().purges().count(),
                peers.map(label).collect::<Vec<_>>(),
            )
        });
        let has_scrubbed = |id| scrub.hubs.iter().any(|hub| hub.hub_id == id && hub.as_of_ms >= as_of_ms);
        let hubs = self.mesh.group.all().into_iter().map(|node| node.node_id).filter(|id| !has_scrubbed(*id));
        let hubs = hubs.map(|id| format!("h{id}")).collect();
        let mut progress =
            v1::ScrubProgress { as_of_ms, deletions: deletions as u32, hubs, ..Default::default() };
        let archives = self.archive_copies();
        for (peer, registered_ms, label) in peers {
            let Some(at) = self.mesh.presence.find(peer) else {
                progress.away.push(label);
                continue;
            };
            let status = at.status().unwrap_or_default();
            let archive = archives.iter().find(|copy| copy.peer_id == peer.get() && !is_empty(copy));
            let has_old_archive = archive.is_some_and(|copy| copy.scrubbed_as_of_ms < as_of_ms);
            if has_old_archive || status.scrubbed_as_of_ms.max(registered_ms) < as_of_ms {
                progress.peers.push(label);
            } else if status.has_leftovers {
                let unnamed = status.leftovers().next().is_none().then_some(v1::Leftover::Unspecified);
                let kinds = status.leftovers().chain(unnamed);
                progress.stores.extend(kinds.map(|kind| format!("{label} keeps {}", store_and_remedy(kind))));
                progress.with_leftovers.push(label);
            }
        }
        progress
    }

    /// Names the folders in which `loop-hub recover` has left the old files of this hub and its anchor.
    pub(crate) fn stores_of_recoveries(&self) -> impl Iterator<Item = String> {
        let entries = std::fs::read_dir(&self.config.data_dir).into_iter().flatten().flatten();
        entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("damaged-")).map(|entry| {
            format!(
                "{} keeps the files from before a recovery: delete {}",
                self.config.hub_id,
                entry.path().display()
            )
        })
    }

    /// Says what should have been erased by now.
    pub(super) fn overdue_erasures(&self) -> Option<v1::Problem> {
        let now_ms = self.log.now().0;
        let (due_ms, unfinished) = self.log.read(|state| {
            let date_ms = now_ms.checked_sub(state.bounds().erase_within_ms)?;
            let due_ms = date_ms + state.clock().set_back_ms();
            (state.scrub()?.since_ms < due_ms).then(|| (due_ms, count_older(state, date_ms / 1000)))
        })?;
        let v1::ScrubProgress { hubs, peers, .. } = self.scrub_progress(due_ms);
        let mut late: Vec<String> = hubs.into_iter().chain(peers).collect();
        if late.len() > NAMED_MAX {
            let others = late.drain(NAMED_MAX..).count();
            late.push(format!("{others} others"));
        }
        let causes = [
            (!late.is_empty()).then(|| {
                format!("the files of {} still have what was deleted (see their logs)", late.join(", "))
            }),
            (unfinished > 0).then(|| {
                format!("{unfinished} deletions wait for forums whose peers are away or have a gap")
            }),
        ];
        let causes: Vec<String> = causes.into_iter().flatten().collect();
        (!causes.is_empty()).then(|| {
            let text =
                format!("erasures are overdue: {}. `hubctl erase wait` tries now", causes.join(", and "));
            Kind::ErasureOverdue.problem(text)
        })
    }
}

/// Whether a copy had no room for its first generation. Its time does not show that, because a removed peer's is set to 0.
fn is_empty(copy: &v1::ArchiveCopy) -> bool {
    copy.bytes == 0 && copy.condition() == v1::ArchiveCondition::NoRoom
}

const fn store_and_remedy(kind: v1::Leftover) -> &'static str {
    match kind {
        v1::Leftover::Unspecified => "an old database or forum: a newer version of loop-peer says which",
        v1::Leftover::Database => {
            "an old SQLite database in its data folder: delete the files that its log names"
        }
        v1::Leftover::Forum => {
            "a forum that it no longer serves: drain and remove the peer, and delete its data folder"
        }
        v1::Leftover::Forgotten => "what a recovery has lost: `hubctl archive discard` deletes it",
        v1::Leftover::AtomjumpTables => {
            "AtomJump's tables in MySQL or MariaDB: start it with --backend php again, or run `loop-peer php uninstall` with its settings"
        }
    }
}

/// The unfinished deletions that began before a time.
fn count_older(state: &HubState, before_s: u64) -> usize {
    let began_s = |value: &Value| match value {
        Value::Purge(v1::Purge { at_s, .. }) | Value::Erasure(v1::UserErasure { at_s, .. }) => *at_s,
        _ => u64::MAX,
    };
    state.sites().purges().filter(|entry| began_s(&entry.value) < before_s).count()
}
