//! Reports what the operator might otherwise forget or miss: messages that cannot be decrypted, and that the server is new.

use std::time::Duration;

use loop_proto::{problems::Kind, time::spelt, v1, words::counted};
use loop_raft_store::machine::HubState;

use super::{encryption::first_of, findings::Report, seen::Health};

/// An operator who has started a server on the wrong folder has probably looked at its status by then.
const NEW_FOR: Duration = Duration::from_secs(86_400);

impl Health {
    pub(super) fn add_reminders(&self, report: &mut Report) {
        report.add(self.log.read(unreadable_messages));
        report.note(self.new_server());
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
