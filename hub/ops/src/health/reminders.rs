//! Reports what the operator might otherwise forget or miss: messages that cannot be decrypted, what a rotation has left, and that the server is new.

use std::{collections::BTreeSet, time::Duration};

use loop_proto::{ids::PeerId, problems::Kind, time::spelt, v1, words::counted};
use loop_raft_store::machine::HubState;

use super::{
    encryption::first_of,
    findings::Report,
    seen::{Beside, Health},
};

/// An operator who has started a server on the wrong folder has probably looked at its status by then.
const NEW_FOR: Duration = Duration::from_secs(86_400);

impl Health {
    pub(super) fn add_reminders(&self, report: &mut Report) {
        report.add(self.log.read(unreadable_messages));
        report.add(self.log.read(unfinished_rotation));
        report.add(self.log.read(unfinished_move));
        report.add(self.log.read(former_archives));
        let keepers = self.log.read(|state| self.mesh.presence.with_former_archive(state));
        report.add(self.log.read(|state| archives_set_aside(state, &keepers)));
        report.note(self.log.read(backup_without_key));
        report.note(self.new_server());
        report.note(self.own_notes.get().into_iter().flat_map(|notes| notes()));
    }

    /// Has the status show what `notes` returns. A note is no problem, and changes no exit code.
    pub fn watch_notes(&self, notes: Beside) {
        self.own_notes.get_or_init(|| notes);
    }

    /// Returns a sentence during the first day of a server that has begun without data.
    pub(crate) fn new_server(&self) -> Option<String> {
        let first_peer_ms = self.log.read(|state| {
            let has_older_data = state.sites().backups().has_restored || state.archive_epoch() > 0;
            state.peers().map(|peer| peer.registered_at.0).min().filter(|_| !has_older_data)
        })?;
        let age = Duration::from_millis(self.log.now().0.saturating_sub(first_peer_ms));
        (age < NEW_FOR).then(|| {
            format!(
                "this server is new: it began with an empty data folder {} ago. If it should have older data, stop it, and check that \
                 its disk is mounted",
                spelt(age)
            )
        })
    }
}

fn unfinished_rotation(state: &HubState) -> Option<v1::Problem> {
    let text = "`hubctl rotate --all` has not finished, so leaked keys, passes and sessions still work. Unless it is running now, run it again";
    state.secrets().is_unfinished.then(|| Kind::RotationUnfinished.problem(text.to_owned()))
}

fn unfinished_move(state: &HubState) -> Option<v1::Problem> {
    let text = "`hubctl move-in` has not finished, so forums, messages, images or accounts of the old server are missing. Unless it is \
                running now, run it again in the same folder. To give the move up, run `hubctl accept move-unfinished`";
    state.reminders().is_moving_in.then(|| Kind::MoveUnfinished.problem(text.to_owned()))
}

/// Lists those of these peers that are not removed. Returns `None` if there are none.
fn names_of(state: &HubState, peers: impl Iterator<Item = PeerId>) -> Option<String> {
    let known = peers.filter(|peer| !state.is_removed(*peer)).filter_map(|peer| state.peer(peer));
    let names = Vec::from_iter(known.map(|peer| format!("{} ({})", peer.id, peer.name)));
    (!names.is_empty()).then(|| names.join(", "))
}

fn archives_set_aside(state: &HubState, keepers: &BTreeSet<PeerId>) -> Option<v1::Problem> {
    names_of(state, keepers.iter().copied()).map(|names| {
        let text = format!(
            "a former recovery key may still open an archive in the folder `forgotten` of {names}. The hubs do not replace such a copy, \
             because it may have data that they lack. `hubctl archive discard` deletes it while its peer is connected"
        );
        Kind::FormerKey.problem(text).about(format!("forgotten of {names}"))
    })
}

fn former_archives(state: &HubState) -> Option<v1::Problem> {
    let listed = state.secrets().former_archives.iter().filter_map(|former| PeerId::new(former.peer_id));
    names_of(state, listed).map(|names| {
        let text = format!(
            "the former recovery key still opens the archive on {names}. The hubs replace such a copy while its peer is connected. \
             If a peer will not return, have its folder deleted, and run `hubctl peer remove`"
        );
        Kind::FormerKey.problem(text).about(names)
    })
}

fn backup_without_key(state: &HubState) -> Option<String> {
    (1..state.secrets().rotated_at_ms).contains(&state.sites().backups().verified_at_ms).then(|| {
        "the last backup is from before `hubctl rotate`, so it lacks the key of newer private messages: make a new one".to_owned()
    })
}

fn unreadable_messages(state: &HubState) -> Option<v1::Problem> {
    let listed = state.reminders().unreadable_forums.iter();
    let forums: Vec<_> = listed.filter(|forum| state.forum(**forum).is_some()).collect();
    let count = forums.len() as u64;
    (count > 0).then(|| {
        let names = first_of(forums, count);
        let text = format!(
            "private messages in {} ({names}) cannot be decrypted: `hubctl decrypt FILE` brings them back with the old server's \
             `message.key`. If that is lost, run `hubctl accept unreadable-messages`",
            counted(count, "forum")
        );
        Kind::UnreadableMessages.problem(text).about(names)
    })
}
