//! Feature levels: what a group of hubs may use while some of them run another version.
//!
//! A group begins at the first level and is raised to a newer one when all its hubs know it. What `apply` does at a level
//! never changes: a version that decides otherwise, keeps more, or reads more in a command does so from a new level on.

use loop_proto::v1::{self, RemoveMessages, command::Body, erasure_step::Step};

use super::settable::Settable;

/// What every group begins with.
pub const FIRST: u32 = 1;
/// From here on bounds are set by command.
const BOUNDS: u32 = 2;
/// From here on the membership says who has which data folder.
pub const FOLDERS: u32 = 2;
/// From here on sessions age by the log's elapsed time.
pub(super) const SESSIONS_BY_ELAPSED_TIME: u32 = 2;
/// From here on a copy that starts again is replaced by one whose peer is there, if there is one.
pub(super) const PRESENT_HEIRS: u32 = 2;
/// From here on there are accounts, and forums have owners and passwords.
pub const ACCOUNTS: u32 = 3;
/// From here on people may upload pictures.
pub const UPLOADS: u32 = 3;
/// From here on the log does not wait for forums of which nobody is there.
pub const ASIDE: u32 = 4;
/// From here on a session gets another id when it gains rights, by a log-in or a forum's password.
pub const NEXT_SESSIONS: u32 = 4;
/// From here on an account's new password ends the sessions that were logged in with the one before.
pub const PASSWORD_ROUNDS: u32 = 4;
/// From here on a forum with a password stays, also while there is nothing in it.
pub(super) const LOCKED_FORUMS_STAY: u32 = 4;
/// From here on it is known which message names which picture, and what one user's pictures may take.
pub const PICTURES_OF_MESSAGES: u32 = 4;
/// From here on files that too few peers have are counted on others for.
pub const HELD_CONTENT: u32 = 4;
/// From here on messages are shown as they were typed.
pub const TYPED_TEXT: u32 = 4;
/// From here on a forum's owner removes what others have written in it.
pub const MODERATION: u32 = 4;
/// From here on it is known since when there is an account.
pub(super) const ACCOUNT_DATES: u32 = 4;
/// From here on hubs agree on which mail is due, and on who sends it.
pub const MAIL: u32 = 4;
/// From here on what was on an AtomJump server may become part of the group.
const IMPORTS: u32 = 4;
/// From here on peers join by codes, too.
const JOIN_CODES: u32 = 4;
/// From here on an operator can say that a peer was suspended wrongly.
const TRUST: u32 = 5;
/// From here on peers get another secret now and then, and one that was away for too long is taken back by an operator.
pub const RENEWALS: u32 = 5;
/// From here on a new peer takes the place of one that will not come back, where there are as many as there may be.
pub const TAKEN_PLACES: u32 = 6;
/// From here on a forum's owner decides whether browsers that show it are introduced to one another.
pub const ASSISTED_FORUMS: u32 = 7;
/// From here on hubs know one another by certificates, and do not show the group's secret.
pub const CERTIFICATES: u32 = 8;
/// From here on hubs know of messages whether they are what was written.
pub(super) const FINGERPRINTS: u32 = 9;
/// From here on it is known of each peer whether nothing but the hubs' token has let it in, and an operator can say whose it is.
pub const BY_TOKEN: u32 = 10;
/// From here on hubs know of old messages, too, whether they are what was written, and compare what they know of them with one another.
pub(super) const OLD_FINGERPRINTS: u32 = 11;
/// From here on a forum belongs to the author of its first message as soon as they have an account.
pub const FIRST_AUTHORS: u32 = 11;
/// From here on an account has a name, which is the same wherever somebody is logged in to it.
pub const ACCOUNT_NAMES: u32 = 11;
/// From here on a peer that says that there was nothing to do is held to what the log knows.
pub const REFUSALS: u32 = 11;
/// From here on a copy that lacks what was written while its peer was away stays until enough others have more.
pub const OUTDATED_COPIES: u32 = 12;
/// From here on rows can be refused if the hubs have changed some of their forum since they were read.
pub const COMPARED_ROWS: u32 = 12;
/// From here on accounts can be deleted.
const REMOVED_ACCOUNTS: u32 = 12;
/// From here on it is known when a forum's serving copies lack records, and other copies are kept until these are repaired.
pub const GAPS: u32 = 13;
/// From here on a group can take over the sessions and unfinished messages of a group of format 1.
pub const MIGRATION: u32 = 14;
/// From here on hubs can have peers of their own, and join by codes.
pub const ANCHORS: u32 = 15;
/// From here on no limit evicts an image, and the limits of images, accounts, fingerprints and files can be set.
pub const LASTING_UPLOADS: u32 = 15;
/// From here on forums whose peers are all away cannot take the room that others need.
pub(super) const DESERTED_SHARE: u32 = 15;
/// From here on a message is never cut, and is kept if it repeats another one.
pub const COMPLETE_TEXT: u32 = 16;
/// From here on a hub can propose a write together with its result.
pub const DRAFTS: u32 = 17;
/// From here on messages can be replies, be edited and have reactions, and an account has a language.
pub const CONVERSATIONS: u32 = 18;
/// From here on there are sites, and forums with an owner are moderated.
pub const SITES: u32 = 19;
/// From here on deletions leave tombstones, users can be erased, messages can expire, and files are scrubbed.
pub const ERASURE: u32 = 20;
/// From here on jumps of the log's time do not count until they are confirmed, and can be taken back.
pub const CLOCK_JUMPS: u32 = 21;
/// From here on sites can have bots.
pub const BOTS: u32 = 21;
/// From here on a restore brings back sessions and can keep visitors out, and the group knows its last verified backup.
pub const RESTORES: u32 = 21;
/// From here on the images of a held message go with it, or with the message that it becomes.
pub(super) const HELD_IMAGES: u32 = 22;
/// From here on reports name their reporters, bans outlast erased identities, images are counted again, and a message needs no fingerprint
/// to lose an erased person's traces.
pub const INVENTORY: u32 = 22;
/// From here on moderators can be invited, and accounts can change their address.
pub const INVITATIONS: u32 = 22;
/// From here on forums can be confined to trusted peers, images stay there until they are public, and sites can be for members only.
pub const CONFINEMENT: u32 = 23;
/// From here on sites have conversations and an outbox for mail and webhooks, and can be support desks.
pub const OUTBOX: u32 = 24;
/// From here on the leader's ticks clear many lapsed receipts at once.
pub(super) const TICKS_CLEAR_RECEIPTS: u32 = 24;
/// From here on no hub lets a banned member read in a site for members.
pub const MEMBERSHIPS: u32 = 25;
/// From here on a forum remembers a site that is removed, and a restore brings tombstones and the keys of links, and can be a drill.
pub const FAITHFUL_RESTORES: u32 = 25;
/// From here on a switch to sites-only also closes Socket.IO.
pub const CLOSED_REALTIME: u32 = 25;
/// From here on there is the archive, with archive-only peers and recoveries.
pub const ARCHIVE: u32 = 26;
/// From here on a file can leave a peer without a successor, and a restore can give public images to volunteers.
pub const EVICTION: u32 = 26;
/// From here on a guest's conversation can pass to an account or a user of single sign-on, and the team can see a visitor's id and address.
pub const HEIRS: u32 = 27;
/// From here on a site's team can get Web Push, a webhook keeps its failed events and can be switched off, refused addresses are noted,
/// a site can have an address for replies, requests about sites can leave receipts, and tasks can name the text rules 3.
pub const PUSH: u32 = 28;
/// From here on academics' devices can be invited to a circle and banned, and their papers delisted.
pub const CIRCLE: u32 = 29;
/// From here on a peer that has lost a file can be taken off its holders.
pub const MISSING_FILES: u32 = 30;
/// From here on an erasure or a bulk deletion withdraws its users' posts that wait for a peer, and an erasure refuses new ones.
pub const WITHDRAWALS: u32 = 30;
/// From here on the hubs have a key, with which they encrypt private rows for peers.
pub const ENCRYPTION: u32 = 30;
/// From here on the hubs keep their own list of each forum's subscribers.
pub const SUBSCRIBERS: u32 = 30;
/// From here on the state remembers which messages were begun before the log's time was set back.
pub(super) const STEPS_BACK: u32 = 30;
/// From here on the state remembers undecryptable messages and the rhythm of backups, for the status.
pub const REMINDERS: u32 = loop_proto::extension::REMINDERS_LEVEL;
/// From here on a new request for a link replaces the mail that waits.
pub(super) const RENEWED_MAIL: u32 = 32;
/// From here on a restore brings the details of forums and accounts, imported images can be adopted, and plugins may change texts.
pub const MOVES: u32 = loop_proto::extension::MOVES_LEVEL;
/// From here on the first author of the front page's forum does not become its owner.
pub(super) const UNOWNED_FRONT_PAGE: u32 = 32;
/// From here on secrets can be rotated, and a logout or a retired key ends what it has granted.
pub const ROTATION: u32 = MOVES;
/// From here on a site can have an appearance, opening hours and saved replies.
pub const SITE_EXTRAS: u32 = MOVES;
/// From here on the state decides as version 2.0 does: being first, or naming an address, grants nothing.
pub const SAFE_DEFAULTS: u32 = loop_proto::extension::SAFE_DEFAULTS_LEVEL;
/// The newest level that this version knows.
pub const KNOWN: u32 = SAFE_DEFAULTS;

/// The highest number of a bound that hubs know below [`LASTING_UPLOADS`].
pub const EARLY_BOUNDS_LAST: u32 = 32;

/// The number of the bound that switches drafting.
const DRAFTING_BOUND: u32 = 40;
/// The highest number of a bound that hubs know below [`ERASURE`].
const SITES_BOUNDS_LAST: u32 = 42;
/// The highest number of a bound that hubs know below [`SAFE_DEFAULTS`].
const ERASURE_BOUNDS_LAST: u32 = 45;

/// The level from which on hubs know the bound of this number.
pub const fn of_bound(number: u32) -> u32 {
    match number {
        DRAFTING_BOUND => DRAFTS,
        _ if number > ERASURE_BOUNDS_LAST && Settable::is_known(number) => SAFE_DEFAULTS,
        _ if number > SITES_BOUNDS_LAST && Settable::is_known(number) => ERASURE,
        _ if number > DRAFTING_BOUND && Settable::is_known(number) => SITES,
        _ if number > EARLY_BOUNDS_LAST && Settable::is_known(number) => LASTING_UPLOADS,
        _ => BOUNDS,
    }
}

const fn of_bounds(mut bounds: &[v1::BoundValue]) -> u32 {
    let mut level = BOUNDS;
    while let [first, rest @ ..] = bounds {
        if of_bound(first.bound) > level {
            level = of_bound(first.bound);
        }
        bounds = rest;
    }
    level
}

const fn of_log_in(log_in: &v1::LogIn) -> u32 {
    match log_in {
        _ if log_in.inherits => SAFE_DEFAULTS,
        _ if !log_in.language.is_empty() => CONVERSATIONS,
        _ if log_in.forum_id != 0 => FIRST_AUTHORS,
        _ if !log_in.name.is_empty() => ACCOUNT_NAMES,
        _ if !log_in.next_session_id.is_empty() => NEXT_SESSIONS,
        _ => ACCOUNTS,
    }
}

const fn has_unfinished_message(mut rows: &[v1::Fact]) -> bool {
    while let [row, rest @ ..] = rows {
        if let Some(v1::fact::Kind::MessageStored(message)) = &row.kind
            && message.status == v1::MessageStatus::Typing as i32
        {
            return true;
        }
        rows = rest;
    }
    false
}

const fn has_entry_of_erasure(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{DeletedFile, Erasure, Restoration, Retention, Scrub};
    while let [entry, rest @ ..] = entries {
        if let Some(Retention(_) | Erasure(_) | Scrub(_) | DeletedFile(_) | Restoration(_)) = &entry.value {
            return true;
        }
        entries = rest;
    }
    false
}

const fn has_bots(mut entries: &[v1::SiteEntry]) -> bool {
    while let [entry, rest @ ..] = entries {
        if let Some(v1::site_entry::Value::Site(site)) = &entry.value
            && !site.bots.is_empty()
        {
            return true;
        }
        entries = rest;
    }
    false
}

const fn has_entry_of_restores(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{Backups, Restoration};
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(Backups(_)) => return true,
            Some(Restoration(of)) if of.is_unfinished => return true,
            _ => entries = rest,
        }
    }
    false
}

const fn has_entry_of_inventory(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{AddressChange, Ban, Invitation, Report};
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(Invitation(_) | AddressChange(_) | Ban(v1::SiteBan { identity: 1.., .. })) => return true,
            Some(Report(report)) if report.reporter != 0 => return true,
            _ => entries = rest,
        }
    }
    false
}

const fn has_entry_of_confinement(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{Confinement, Policy, Site};
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(Confinement(_)) => return true,
            Some(Policy(policy)) if !policy.privacy_url.is_empty() => return true,
            Some(Site(site)) if matches!(&site.settings, Some(settings) if !settings.privacy_url.is_empty()) =>
            {
                return true;
            }
            _ => entries = rest,
        }
    }
    false
}

const fn has_entry_of_outbox(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{Contact, Conversation, Delivery, Forum, Held, Member, Notification, Site};
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(Conversation(_) | Contact(_) | Notification(_) | Delivery(_)) => return true,
            Some(Site(site)) if site.desk || site.support.is_some() || !site.webhooks.is_empty() => {
                return true;
            }
            Some(Forum(forum)) if forum.visitor != 0 => return true,
            Some(Member(member)) if !member.page.is_empty() => return true,
            Some(Held(held)) if !held.page.is_empty() => return true,
            _ => entries = rest,
        }
    }
    false
}

const fn has_entry_of_faithful_restores(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{FormerSite, LinkKey};
    while let [entry, rest @ ..] = entries {
        if let Some(FormerSite(_) | LinkKey(_)) = &entry.value {
            return true;
        }
        entries = rest;
    }
    false
}

const fn of_backup_step(step: &v1::BackupStep) -> u32 {
    use v1::backup_step::Step::{Archive, Drill, End, Tombstones};
    match &step.step {
        Some(Archive(_)) => ARCHIVE,
        Some(Drill(_) | Tombstones(_)) => FAITHFUL_RESTORES,
        // A hub dates all of them, or none.
        Some(End(end)) if matches!(end.finished.as_slice(), [first, ..] if first.made_at_ms != 0) => {
            FAITHFUL_RESTORES
        }
        _ => RESTORES,
    }
}

const fn closes_realtime(mut entries: &[v1::SiteEntry]) -> bool {
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(v1::site_entry::Value::Policy(policy)) if policy.closes_realtime => return true,
            _ => entries = rest,
        }
    }
    false
}

const fn has_entry_of_heirs(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{Contact, FormerSite, Forum, Identity};
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(Forum(forum)) if forum.heir != 0 => return true,
            Some(FormerSite(forum)) if forum.heir != 0 => return true,
            Some(Identity(identity)) if !identity.sub.is_empty() => return true,
            Some(Contact(contact)) if contact.is_shown || contact.source != 0 => return true,
            _ => entries = rest,
        }
    }
    false
}

const fn has_webhook_that_is_off(mut hooks: &[v1::Webhook]) -> bool {
    while let [v1::Webhook { is_off: false, .. }, rest @ ..] = hooks {
        hooks = rest;
    }
    !hooks.is_empty()
}

const fn has_entry_of_push(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{Contact, Notification, Push, Receipt, Site};
    while let [entry, rest @ ..] = entries {
        match &entry.value {
            Some(
                Push(_)
                | Receipt(_)
                | Contact(v1::Contact { refused: 1.., .. } | v1::Contact { user_id: 0, .. }),
            ) => return true,
            Some(Site(site)) if !site.push_key.is_empty() => return true,
            Some(Site(site)) if has_webhook_that_is_off(site.webhooks.as_slice()) => return true,
            Some(Notification(notification)) if notification.resent_at_s != 0 => return true,
            _ => entries = rest,
        }
    }
    false
}

const fn has_entry_of_circle(mut entries: &[v1::SiteEntry]) -> bool {
    use v1::site_entry::Value::{Device, DeviceInvitation, Paper};
    while let [entry, rest @ ..] = entries {
        if let Some(DeviceInvitation(_) | Device(_) | Paper(_)) = &entry.value {
            return true;
        }
        entries = rest;
    }
    false
}

const fn has_inheritance(mut entries: &[v1::SiteEntry]) -> bool {
    while let [entry, rest @ ..] = entries {
        if let Some(v1::site_entry::Value::Inheritance(_)) = &entry.value {
            return true;
        }
        entries = rest;
    }
    false
}

const fn of_sites(change: &v1::ChangeSites) -> u32 {
    if has_inheritance(change.store.as_slice()) || has_inheritance(change.remove.as_slice()) {
        return SAFE_DEFAULTS;
    }
    if has_entry_of_circle(change.remove.as_slice()) { CIRCLE } else { of_change(change.store.as_slice()) }
}

const fn of_change(store: &[v1::SiteEntry]) -> u32 {
    match store {
        _ if has_entry_of_circle(store) => CIRCLE,
        _ if has_entry_of_push(store) => PUSH,
        _ if has_entry_of_heirs(store) => HEIRS,
        _ if closes_realtime(store) => CLOSED_REALTIME,
        _ if has_entry_of_faithful_restores(store) => FAITHFUL_RESTORES,
        _ if has_entry_of_outbox(store) => OUTBOX,
        _ if has_entry_of_confinement(store) => CONFINEMENT,
        _ if has_entry_of_inventory(store) => INVENTORY,
        _ if has_entry_of_restores(store) => RESTORES,
        _ if has_bots(store) => BOTS,
        _ if has_entry_of_erasure(store) => ERASURE,
        _ => SITES,
    }
}

const fn of_extension(carrier: &v1::ChangeSites) -> u32 {
    match carrier.expected_version {
        0 => ENCRYPTION,
        level if level > u32::MAX as u64 => u32::MAX,
        level => level as u32,
    }
}

const fn of_trust(trust: &v1::TrustPeer) -> u32 {
    match trust {
        _ if trust.entrusted.is_some() => CONFINEMENT,
        _ if !trust.owner.is_empty() => BY_TOKEN,
        _ => TRUST,
    }
}

const fn of_revision(revise: &v1::ReviseMessage) -> u32 {
    if revise.read_at == 0 { CONVERSATIONS } else { INVENTORY }
}

const fn of_rows(store: &v1::StoreRows) -> u32 {
    match store {
        _ if has_unfinished_message(store.rows.as_slice()) => MIGRATION,
        // Hubs of before would take them in any case.
        _ if store.newest_record != 0 => COMPARED_ROWS,
        _ => IMPORTS,
    }
}

/// The level that a command needs. Every command is named, so that whoever adds one decides.
pub const fn needed(body: &Body) -> u32 {
    match body {
        Body::SetBounds(set) => of_bounds(set.bounds.as_slice()),
        Body::SetClock(_) => CLOCK_JUMPS,
        Body::BackupStep(step) => of_backup_step(step),
        Body::ChangeSites(change) if loop_proto::extension::is_carrier(change) => of_extension(change),
        Body::ChangeSites(change) => of_sites(change),
        Body::OpenForum(open) if open.is_claimable => SAFE_DEFAULTS,
        Body::ChangeForum(change) if change.claimant != 0 => SAFE_DEFAULTS,
        Body::OpenForum(open) if open.confinement.is_some() => CONFINEMENT,
        Body::ChangeAddress(_) => INVITATIONS,
        Body::AskMail(ask) if ask.kind == v1::MailKind::NewAddress as i32 => INVITATIONS,
        Body::SignInUser(v1::SignInUser { is_anonymous: true, .. }) => INVENTORY,
        Body::ErasureStep(v1::ErasureStep { step: Some(Step::CountImages(_)) }) => INVENTORY,
        Body::DraftTask(_) => DRAFTS,
        Body::ReviseMessage(revise) => of_revision(revise),
        Body::ErasureStep(_) | Body::RemoveMessages(RemoveMessages { expired_before_s: 1.., .. }) => ERASURE,
        Body::ScreenedTask(_) | Body::HoldMessage(_) => SITES,
        Body::SignInUser(_) | Body::RemoveMessages(_) => SITES,
        Body::LogIn(log_in) => of_log_in(log_in),
        Body::RegisterAnchor(_) | Body::MakeHubCode(_) | Body::RedeemHubCode(_) => ANCHORS,
        Body::RestoreUploads(_) => LASTING_UPLOADS,
        Body::GrantForum(grant) if !grant.next_session_id.is_empty() => NEXT_SESSIONS,
        // Hubs of before do not look at what was compared.
        Body::SetPassword(set) if !set.compared.is_empty() => PASSWORD_ROUNDS,
        Body::Subscribe(subscribe) if subscribe.user_id != 0 => MAIL,
        Body::ChangeForum(change) if change.assisted.is_some() => ASSISTED_FORUMS,
        Body::RegisterPeer(register) if !register.join_code.is_empty() => JOIN_CODES,
        Body::AnswerTask(answer) if !answer.repeats.is_empty() => REFUSALS,
        Body::LogOut(_)
        | Body::SetPassword(_)
        | Body::GrantForum(_)
        | Body::ChangeForum(_)
        | Body::Subscribe(_) => ACCOUNTS,
        Body::StoreUpload(_) | Body::KeepUpload(_) => UPLOADS,
        Body::KeepAside(_) => ASIDE,
        Body::HoldContent(_) => HELD_CONTENT,
        Body::AskMail(_) | Body::ClaimMail(_) | Body::ConfirmAddress(_) => MAIL,
        Body::StoreRows(store) => of_rows(store),
        Body::SetIdsApart(_) | Body::OpenAccount(_) => IMPORTS,
        Body::MakeJoinCode(_) | Body::RevokeJoinCode(_) => JOIN_CODES,
        Body::TrustPeer(trust) => of_trust(trust),
        Body::RenewPeer(_) => RENEWALS,
        Body::RemoveAccount(_) => REMOVED_ACCOUNTS,
        Body::RepairMessages(_) | Body::NoteRepair(_) | Body::AcceptLoss(_) => GAPS,
        Body::StoreSessions(_) => MIGRATION,
        // Proposed when all hubs know the level it names.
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
