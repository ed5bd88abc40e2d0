//! Dispatches the commands of `extension.proto`.

use loop_proto::v1::extension::Command;

use super::{
    super::{evolve::Change, state::HubState},
    backup,
    decision::{Decided, Decision},
    erasure, rewriting, subscribers,
};

pub(in super::super) fn decide(state: &HubState, command: Command) -> Decided {
    match command {
        Command::RewriteMessages(command) => rewriting::rewrite_messages(state, command),
        Command::RewriteUsers(command) => rewriting::rewrite_users(state, command),
        Command::Redact(command) => erasure::redact_early(state, &command.records),
        Command::ForumEncrypted(command) => rewriting::forum_encrypted(state, command),
        Command::PeersScrubbed(command) => rewriting::peers_scrubbed(state, &command),
        Command::AdoptSubscribers(command) => subscribers::adopt(state, command),
        Command::AdoptMessageKey(key) => backup::adopt_message_key(state, &key),
        Command::Remind(command) => {
            let is_open = |forum| state.forum(forum).is_some();
            let reminders = state.reminders.after(command, is_open, state.sites.backups().verified_at_ms);
            Ok(Decision::done(vec![Change::RemindersSet(reminders)]))
        }
    }
}
