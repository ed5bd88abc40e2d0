//! Dispatches the commands of `extension.proto`.

use loop_proto::v1::{RejectionCode, extension::Command};

use super::{
    super::{evolve::Change, state::HubState},
    backup,
    decision::{Decided, Decision, rejection},
    erasure, extras, moves, peers, rewriting, secrets, subscribers,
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
        Command::RestoreDetails(details) => moves::restore_details(state, details),
        Command::AdoptImages(command) => moves::adopt_images(state, &command.images),
        Command::AllowPluginTexts(is_allowed) => {
            Ok(Decision::done(vec![Change::PluginTextsAllowed(is_allowed)]))
        }
        Command::OpenByChoice(is_open) => Ok(Decision::done(vec![Change::OpenByChoice(is_open)])),
        Command::ChangeSiteWithExtras(command) => extras::change(state, command),
        Command::RotateSecrets(command) => secrets::rotate(state, &command),
        Command::AddFormerKeys(command) => secrets::add_former_keys(state, &command.keys),
        Command::EndLogin(login) => Ok(secrets::end_login(state, login)),
        Command::BeginRotation(_) => Ok(secrets::begin_rotation(state)),
        Command::Disclose(more) => Ok(secrets::disclose(state, more)),
        Command::NotePeers(command) => Ok(peers::note_facts(state, &command.notes)),
        Command::Configure(next) if next.version.checked_sub(1) == Some(state.configuration.version) => {
            Ok(Decision::done(vec![Change::Configured(next)]))
        }
        Command::Configure(next) => {
            Err(rejection(RejectionCode::NotCaughtUp, next.version, state.configuration.version))
        }
        Command::Remind(command) => {
            let is_open = |forum| state.forum(forum).is_some();
            let reminders = state.reminders.after(command, is_open, state.sites.backups().verified_at_ms);
            Ok(Decision::done(vec![Change::RemindersSet(reminders)]))
        }
    }
}
