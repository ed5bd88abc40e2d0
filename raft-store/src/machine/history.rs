//! Says which feature level each command needs. This is frozen: a case may be added for a new level, but none may change.
//!
//! `apply` refuses a command that comes before its level, so these answers are part of what old logs replay to.

use loop_proto::{
    extension,
    v1::{self, backup_step, command::Body, erasure_step, site_entry::Value},
};

use super::level::{self, FIRST, PREVIEW_1, PREVIEW_2, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_2_0};

/// Returns the level that a command needs. Every command is named, so that whoever adds one decides.
pub fn needed_level(body: &Body) -> u32 {
    match body {
        Body::SetBounds(set) => {
            set.bounds.iter().map(|value| level::of_bound(value.bound)).max().unwrap_or(PREVIEW_1)
        }
        Body::ChangeSites(change) if extension::is_carrier(change) => of_carrier(change),
        Body::ChangeSites(change) => of_sites(change),
        Body::BackupStep(step) => of_backup_step(step),

        Body::OpenForum(open) if open.is_claimable => RELEASE_2_0,
        Body::ChangeForum(change) if change.claimant != 0 => RELEASE_2_0,
        Body::LogIn(log_in) if log_in.inherits => RELEASE_2_0,
        Body::StoreUpload(store) if store.is_document => RELEASE_2_0,
        Body::RestoreUploads(restore) if restore.uploads.iter().any(is_document) => RELEASE_2_0,
        Body::ScreenedTask(task) if task.sender.as_ref().is_some_and(|sender| sender.is_note) => RELEASE_2_0,

        Body::OpenForum(open) if open.confinement.is_some() => RELEASE_0_2,
        Body::AskMail(ask) if ask.kind == v1::MailKind::NewAddress as i32 => RELEASE_0_2,
        Body::SignInUser(sign_in) if sign_in.is_anonymous => RELEASE_0_2,
        Body::ReviseMessage(revise) if revise.read_at != 0 => RELEASE_0_2,
        Body::TrustPeer(trust) if trust.entrusted.is_some() => RELEASE_0_2,
        Body::ErasureStep(v1::ErasureStep { step: Some(erasure_step::Step::CountImages(_)) })
        | Body::SetClock(_)
        | Body::ChangeAddress(_) => RELEASE_0_2,

        Body::LogIn(log_in) if !log_in.language.is_empty() => PREVIEW_2,
        Body::StoreRows(store) if store.rows.iter().any(is_unfinished_message) => PREVIEW_2,
        Body::DraftTask(_)
        | Body::ReviseMessage(_)
        | Body::ErasureStep(_)
        | Body::RemoveMessages(_)
        | Body::ScreenedTask(_)
        | Body::HoldMessage(_)
        | Body::SignInUser(_)
        | Body::RegisterAnchor(_)
        | Body::MakeHubCode(_)
        | Body::RedeemHubCode(_)
        | Body::RestoreUploads(_)
        | Body::StoreSessions(_) => PREVIEW_2,

        Body::RegisterPeer(register) if !register.join_code.is_empty() => PREVIEW_1,
        Body::AnswerTask(answer) if !answer.repeats.is_empty() => PREVIEW_1,
        Body::LogIn(_)
        | Body::LogOut(_)
        | Body::SetPassword(_)
        | Body::GrantForum(_)
        | Body::ChangeForum(_)
        | Body::Subscribe(_)
        | Body::StoreUpload(_)
        | Body::KeepUpload(_)
        | Body::KeepAside(_)
        | Body::HoldContent(_)
        | Body::AskMail(_)
        | Body::ClaimMail(_)
        | Body::ConfirmAddress(_)
        | Body::StoreRows(_)
        | Body::SetIdsApart(_)
        | Body::OpenAccount(_)
        | Body::MakeJoinCode(_)
        | Body::RevokeJoinCode(_)
        | Body::TrustPeer(_)
        | Body::RenewPeer(_)
        | Body::RemoveAccount(_)
        | Body::RepairMessages(_)
        | Body::NoteRepair(_)
        | Body::AcceptLoss(_) => PREVIEW_1,

        Body::RaiseLevel(_)
        | Body::OpenForum(_)
        | Body::AppendTask(_)
        | Body::AnswerTask(_)
        | Body::RegisterPeer(_)
        | Body::MovePrimary(_)
        | Body::TrimTasks(_)
        | Body::InvitePeer(_)
        | Body::AnswerInvitation(_)
        | Body::SeedReplica(_)
        | Body::CutOver(_)
        | Body::CloseInvitation(_)
        | Body::RemoveReplica(_)
        | Body::RestartReplica(_)
        | Body::SetForumReplicas(_)
        | Body::SetPeerState(_)
        | Body::AuditForum(_)
        | Body::NotePresence(_)
        | Body::ConfirmReplica(_)
        | Body::ReinstateReplica(_)
        | Body::NoteBreach(_)
        | Body::CloseForum(_)
        | Body::PublishContent(_)
        | Body::RemoveContent(_) => FIRST,
    }
}

fn is_unfinished_message(row: &v1::Fact) -> bool {
    let typing = v1::MessageStatus::Typing as i32;
    matches!(&row.kind, Some(v1::fact::Kind::MessageStored(message)) if message.status == typing)
}

fn is_document(upload: &v1::Upload) -> bool {
    upload.name.is_some_and(|name| name.is_document)
}

/// A carrier states the level of the command in it, except for those of release 0.4.0.
fn of_carrier(carrier: &v1::ChangeSites) -> u32 {
    match carrier.expected_version {
        0 => RELEASE_0_4,
        level => u32::try_from(level).unwrap_or(u32::MAX),
    }
}

fn of_backup_step(step: &v1::BackupStep) -> u32 {
    use backup_step::Step::{Archive, Drill, End, Tombstones};
    match &step.step {
        Some(Archive(_) | Drill(_) | Tombstones(_)) => RELEASE_0_3,
        // A hub dates all of them, or none.
        Some(End(end)) if end.finished.first().is_some_and(|first| first.made_at_ms != 0) => RELEASE_0_3,
        _ => RELEASE_0_2,
    }
}

fn of_sites(change: &v1::ChangeSites) -> u32 {
    let stored = change.store.iter().filter_map(|entry| entry.value.as_ref()).map(of_stored_entry);
    let removed = change.remove.iter().filter_map(|entry| entry.value.as_ref()).map(of_removed_entry);
    stored.chain(removed).max().unwrap_or(PREVIEW_2)
}

const fn of_removed_entry(value: &Value) -> u32 {
    match value {
        Value::Inheritance(_) => RELEASE_2_0,
        Value::DeviceInvitation(_) | Value::Device(_) | Value::Paper(_) => RELEASE_0_3,
        _ => PREVIEW_2,
    }
}

fn of_stored_entry(value: &Value) -> u32 {
    match value {
        Value::Inheritance(_) => RELEASE_2_0,
        Value::Purge(purge) if purge.is_erasure => RELEASE_2_0,
        Value::Site(site) if !site.former_staff.is_empty() => RELEASE_2_0,
        _ if is_of_release_0_3(value) => RELEASE_0_3,
        _ if is_of_release_0_2(value) => RELEASE_0_2,
        _ => PREVIEW_2,
    }
}

fn is_of_release_0_3(value: &Value) -> bool {
    match value {
        Value::DeviceInvitation(_)
        | Value::Device(_)
        | Value::Paper(_)
        | Value::Push(_)
        | Value::Receipt(_)
        | Value::FormerSite(_)
        | Value::LinkKey(_) => true,
        Value::Contact(contact) => {
            contact.refused >= 1 || contact.user_id == 0 || contact.is_shown || contact.source != 0
        }
        Value::Site(site) => !site.push_key.is_empty() || site.webhooks.iter().any(|hook| hook.is_off),
        Value::Notification(notification) => notification.resent_at_s != 0,
        Value::Forum(forum) => forum.heir != 0,
        Value::Identity(identity) => !identity.sub.is_empty(),
        Value::Policy(policy) => policy.closes_realtime,
        _ => false,
    }
}

fn is_of_release_0_2(value: &Value) -> bool {
    match value {
        Value::Conversation(_)
        | Value::Contact(_)
        | Value::Notification(_)
        | Value::Delivery(_)
        | Value::Confinement(_)
        | Value::Invitation(_)
        | Value::AddressChange(_)
        | Value::Backups(_) => true,
        Value::Site(site) => {
            let has_privacy_url =
                site.settings.as_ref().is_some_and(|settings| !settings.privacy_url.is_empty());
            site.desk
                || site.support.is_some()
                || !site.webhooks.is_empty()
                || !site.bots.is_empty()
                || has_privacy_url
        }
        Value::Forum(forum) => forum.visitor != 0,
        Value::Member(member) => !member.page.is_empty(),
        Value::Held(held) => !held.page.is_empty(),
        Value::Policy(policy) => !policy.privacy_url.is_empty(),
        Value::Ban(ban) => ban.identity >= 1,
        Value::Report(report) => report.reporter != 0,
        Value::Restoration(restoration) => restoration.is_unfinished,
        _ => false,
    }
}
