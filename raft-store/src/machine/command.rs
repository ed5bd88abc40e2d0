//! What may be proposed: the log's commands, typed. The only reader of [`v1::Command`].
//!
//! Checks what can be checked without the state (lengths, ids that exist at all, characters). The maxima here belong
//! to the log's format: all versions must agree on them. Maxima an operator chooses are [`super::Bounds`].

use std::collections::{BTreeMap, BTreeSet};

use loop_atomjump::new_rows::TITLE_CHARS_MAX;
use loop_proto::{
    content::{self, FILES_PER_COMMAND_MAX},
    ids::{EmailKey, ForumEpoch, ForumId, ForumKey, HubId, HubTime, PeerId, RequestId, TaskId},
    sites::Scope,
    uploads::UploadName,
    v1,
};

mod accounts;
mod aside;
mod backup;
mod erasure;
mod gaps;
mod import;
mod replicas;
mod sites;
mod tasks;

pub use super::unreadable::Unreadable;
pub use accounts::{
    ChangeAddress, ChangeForum, GrantForum, LogIn, OpenAccount, PASSWORD_HASH_BYTES_MAX, SetPassword,
    Subscribe, Subscriber,
};
pub use aside::{ForumAside, KeepAside};
pub use backup::BackupStep;
pub use erasure::{ADDED_AUTHORS_MAX, ERASED_IMAGES_MAX};
pub use gaps::{NoteRepair, REPAIRED_MAX, RepairMessages};
pub use import::{SetIdsApart, StoreRows, StoreSessions};
pub use replicas::{AnswerInvitation, CloseInvitation, InvitePeer, RemoveReplica};
pub use sites::{SITE_BATCH_MAX, SiteCommand};
pub use tasks::{AnswerTask, AppendTask, DraftTask, RECEIPT_TEXT_BYTES_MAX, ReviseMessage};

use super::{
    content::{ContentFile, HoldContent},
    join_codes::{self, CodeHash, MakeHubCode, MakeJoinCode},
    mail::{self, AskMail, ClaimMail},
    peers::PeerState,
    sessions::SessionKey,
    settable::Settable,
    unreadable::{at_most, forum, invitation, peer},
    uploads::{self, StoreUpload, Upload},
};

/// Longest label (name, owner, network) of a peer, bytes.
pub const LABEL_BYTES_MAX: usize = 256;
/// Most peer ids in one command.
pub const REPLICAS_LISTED_MAX: usize = 64;
/// Most peers whose presence one command notes.
pub const PRESENCE_LISTED_MAX: usize = 256;
/// Most messages, users or peers in one command of `extension.proto`.
pub const REWRITTEN_MAX: usize = 256;

/// A command with what the leader stamped on it.
#[derive(Clone)]
pub struct Stamped {
    /// The leader's time.
    pub at: HubTime,
    /// Names this proposal: the same id again is the same command.
    pub request: RequestId,
    /// What is asked.
    pub command: Command,
}

/// What may be asked of the hub group. Fields are those of the messages in `log.proto`.
#[derive(Clone)]
#[allow(missing_docs)] // log.proto describes each command.
pub enum Command {
    OpenForum(OpenForum),
    AppendTask(AppendTask),
    AnswerTask(AnswerTask),
    RegisterPeer(RegisterPeer),
    MovePrimary { forum: ForumId, to: PeerId, expected_epoch: ForumEpoch },
    TrimTasks { through: u64, durable_watermark: u64 },
    InvitePeer(InvitePeer),
    AnswerInvitation(AnswerInvitation),
    SeedReplica { forum: ForumId, invitation: TaskId, peer: PeerId, cursor: u64 },
    CutOver { forum: ForumId, invitation: TaskId, caught_up_through: u64 },
    CloseInvitation(CloseInvitation),
    RemoveReplica(RemoveReplica),
    RestartReplica { forum: ForumId, peer: PeerId, missing_from: Option<TaskId>, keeps_outdated: bool },
    SetForumReplicas { forum: ForumId, replicas: u32 },
    SetPeerState { peer: PeerId, state: PeerState },
    AuditForum { forum: ForumId },
    NotePresence(Vec<(PeerId, bool)>),
    NoteBreach { peer: PeerId, rule: u32 },
    TrustPeer { peer: PeerId, owner: Option<String> },
    EntrustPeer { peer: PeerId, is_entrusted: bool },
    ConfirmReplica { forum: ForumId, peer: PeerId, audit: Option<TaskId> },
    ReinstateReplica { forum: ForumId, peer: PeerId },
    CloseForum { forum: ForumId, forced: bool },
    PublishContent(BTreeMap<String, ContentFile>),
    RemoveContent(Vec<String>),
    HoldContent(HoldContent),
    SetBounds(SetBounds),
    RaiseLevel(u32),
    LogIn(LogIn),
    LogOut(SessionKey),
    SetPassword(SetPassword),
    GrantForum(GrantForum),
    ChangeForum(ChangeForum),
    Subscribe(Subscribe),
    StoreUpload(StoreUpload),
    KeepUpload { forum: ForumId, names: BTreeSet<UploadName> },
    KeepAside(KeepAside),
    AskMail(AskMail),
    ClaimMail(ClaimMail),
    ConfirmAddress(EmailKey),
    SetIdsApart(SetIdsApart),
    StoreRows(StoreRows),
    StoreSessions(StoreSessions),
    OpenAccount(OpenAccount),
    RemoveAccount(EmailKey),
    MakeJoinCode(MakeJoinCode),
    RevokeJoinCode(u32),
    RenewPeer(RenewPeer),
    RepairMessages(RepairMessages),
    NoteRepair(NoteRepair),
    AcceptLoss(ForumId),
    RegisterAnchor { hub: HubId, secret_hash: [u8; 32] },
    MakeHubCode(MakeHubCode),
    RedeemHubCode { code: CodeHash, claimant: [u8; 32] },
    RestoreUploads(BTreeMap<UploadName, Upload>),
    DraftTask(Box<DraftTask>),
    ReviseMessage(Box<ReviseMessage>),
    Site(Box<SiteCommand>),
    Erasure(v1::erasure_step::Step),
    SetClock(v1::SetClock),
    Backup(Box<BackupStep>),
    ChangeAddress(Box<ChangeAddress>),
}

/// Gives a forum its id, its replicas and its row.
#[derive(Clone)]
pub struct OpenForum {
    /// Stands for the forum's name.
    pub key: ForumKey,
    /// Who shall hold it; the first is the primary.
    pub replicas: Vec<PeerId>,
    /// Made of the name; at most [`TITLE_CHARS_MAX`] characters.
    pub title: String,
    /// When it decays, seconds of Unix time.
    pub decays_at_s: Option<u64>,
    /// The site that it is about to join, and its name there.
    pub site: Option<(Scope, String)>,
    /// The confinement that it had elsewhere.
    pub confinement: v1::ConfinementRecord,
    /// Whether its only author may make it their own.
    pub is_claimable: bool,
}

/// Makes a volunteer's machine known.
#[derive(Clone)]
pub struct RegisterPeer {
    /// Shown to operators.
    pub name: String,
    /// SHA-256 of the peer's secret.
    pub secret_hash: [u8; 32],
    /// Label for spreading replicas.
    pub owner: String,
    /// Label for spreading replicas.
    pub network: String,
    /// The join code that lets it in, and says whose it is.
    pub join_code: Option<CodeHash>,
}

/// Gives a peer another secret.
#[derive(Clone, Copy)]
pub struct RenewPeer {
    /// Whose.
    pub peer: PeerId,
    /// SHA-256 of the one that was to follow when the peer said this.
    pub told: Option<[u8; 32]>,
    /// The same of the one that is to follow instead; `None`: the peer has it on its disk.
    pub next: Option<[u8; 32]>,
}

/// Changes bounds.
#[derive(Clone)]
pub struct SetBounds {
    /// Each at most once.
    pub changes: Vec<(&'static Settable, u64)>,
    /// What a new group begins with.
    pub founding: bool,
}

impl TryFrom<v1::Command> for Stamped {
    type Error = Unreadable;

    fn try_from(wire: v1::Command) -> Result<Self, Unreadable> {
        let request = RequestId::from_bytes(&wire.request_id)
            .ok_or(Unreadable::BadLength { field: "request_id", bytes: wire.request_id.len() })?;
        let command = Command::try_from(wire.body.ok_or(Unreadable::UnknownBody)?)?;
        Ok(Self { at: HubTime(wire.at_ms), request, command })
    }
}

impl TryFrom<v1::command::Body> for Command {
    type Error = Unreadable;

    fn try_from(body: v1::command::Body) -> Result<Self, Unreadable> {
        use v1::command::Body;
        Ok(match body {
            Body::OpenForum(wire) => Self::OpenForum(wire.try_into()?),
            Body::AppendTask(wire) => Self::AppendTask(wire.try_into()?),
            Body::DraftTask(wire) => Self::DraftTask(Box::new((*wire).try_into()?)),
            Body::ReviseMessage(wire) => Self::ReviseMessage(Box::new((*wire).try_into()?)),
            Body::ChangeSites(wire) => site(wire)?,
            Body::ScreenedTask(wire) => site(*wire)?,
            Body::HoldMessage(wire) => site(*wire)?,
            Body::SignInUser(wire) => site(wire)?,
            Body::RemoveMessages(wire) => site(wire)?,
            Body::ErasureStep(wire) => Self::Erasure(erasure::step(wire)?),
            Body::SetClock(wire) => Self::SetClock(wire),
            Body::BackupStep(wire) => Self::Backup(Box::new((*wire).try_into()?)),
            Body::AnswerTask(wire) => Self::AnswerTask(wire.try_into()?),
            Body::RegisterPeer(wire) => Self::RegisterPeer(wire.try_into()?),
            Body::MovePrimary(wire) => move_primary(&wire)?,
            Body::TrimTasks(wire) => trim(&wire),
            Body::InvitePeer(wire) => Self::InvitePeer(wire.try_into()?),
            Body::AnswerInvitation(wire) => Self::AnswerInvitation(wire.try_into()?),
            Body::SeedReplica(wire) => seed(&wire)?,
            Body::CutOver(wire) => cut_over(&wire)?,
            Body::CloseInvitation(wire) => Self::CloseInvitation(wire.try_into()?),
            Body::RemoveReplica(wire) => Self::RemoveReplica(wire.try_into()?),
            Body::RestartReplica(wire) => restart(&wire)?,
            Body::SetForumReplicas(wire) => set_replicas(wire)?,
            Body::SetPeerState(wire) => set_peer_state(wire)?,
            Body::AuditForum(wire) => Self::AuditForum { forum: forum(wire.forum_id)? },
            Body::NoteBreach(wire) => Self::NoteBreach { peer: peer(wire.peer_id)?, rule: wire.rule },
            Body::TrustPeer(wire) => trust(wire)?,
            Body::NotePresence(wire) => Self::NotePresence(presence(wire)?),
            Body::ConfirmReplica(wire) => confirm(&wire)?,
            Body::ReinstateReplica(wire) => reinstate(wire)?,
            Body::CloseForum(wire) => Self::CloseForum { forum: forum(wire.forum_id)?, forced: wire.forced },
            Body::PublishContent(wire) => Self::PublishContent(files(&wire.entries)?),
            Body::RemoveContent(wire) => Self::RemoveContent(paths(wire.paths)?),
            Body::HoldContent(wire) => Self::HoldContent(known(HoldContent::of_wire(wire))?),
            Body::SetBounds(wire) => Self::SetBounds(wire.try_into()?),
            Body::RaiseLevel(wire) => Self::RaiseLevel(wire.level),
            Body::LogIn(wire) => Self::LogIn(wire.try_into()?),
            Body::LogOut(wire) => Self::LogOut(accounts::session(&wire.session_id)?),
            Body::SetPassword(wire) => Self::SetPassword(wire.try_into()?),
            Body::ChangeAddress(wire) => Self::ChangeAddress(Box::new((*wire).try_into()?)),
            Body::GrantForum(wire) => Self::GrantForum(wire.try_into()?),
            Body::ChangeForum(wire) => Self::ChangeForum(wire.try_into()?),
            Body::Subscribe(wire) => Self::Subscribe(wire.try_into()?),
            Body::StoreUpload(wire) => Self::StoreUpload(known(StoreUpload::of_wire(&wire))?),
            Body::KeepUpload(wire) => keep_upload(&wire)?,
            Body::KeepAside(wire) => Self::KeepAside(wire.try_into()?),
            Body::AskMail(wire) => Self::AskMail(wire.try_into()?),
            Body::ClaimMail(wire) => Self::ClaimMail(wire.try_into()?),
            Body::ConfirmAddress(wire) => Self::ConfirmAddress(mail::account(&wire.account)?),
            Body::StoreSessions(wire) => Self::StoreSessions(wire.try_into()?),
            Body::SetIdsApart(wire) => Self::SetIdsApart(wire.try_into()?),
            Body::StoreRows(wire) => Self::StoreRows(wire.try_into()?),
            Body::OpenAccount(wire) => Self::OpenAccount(wire.try_into()?),
            Body::RemoveAccount(wire) => Self::RemoveAccount(mail::account(&wire.account)?),
            Body::MakeJoinCode(wire) => Self::MakeJoinCode(wire.try_into()?),
            Body::RevokeJoinCode(wire) => Self::RevokeJoinCode(wire.number),
            Body::RenewPeer(wire) => Self::RenewPeer(wire.try_into()?),
            Body::RepairMessages(wire) => Self::RepairMessages(wire.try_into()?),
            Body::NoteRepair(wire) => Self::NoteRepair(wire.try_into()?),
            Body::AcceptLoss(wire) => Self::AcceptLoss(forum(wire.forum_id)?),
            Body::RegisterAnchor(wire) => register_anchor(&wire)?,
            Body::MakeHubCode(wire) => make_hub_code(&wire)?,
            Body::RedeemHubCode(wire) => redeem_hub_code(&wire)?,
            Body::RestoreUploads(wire) => restore_uploads(&wire)?,
        })
    }
}

fn site(wire: impl TryInto<SiteCommand, Error = Unreadable>) -> Result<Command, Unreadable> {
    Ok(Command::Site(Box::new(wire.try_into()?)))
}

fn set_replicas(wire: v1::SetForumReplicas) -> Result<Command, Unreadable> {
    Ok(Command::SetForumReplicas { forum: forum(wire.forum_id)?, replicas: wire.replicas })
}

fn set_peer_state(wire: v1::SetPeerState) -> Result<Command, Unreadable> {
    Ok(Command::SetPeerState { peer: peer(wire.peer_id)?, state: state(wire.state())? })
}

fn reinstate(wire: v1::ReinstateReplica) -> Result<Command, Unreadable> {
    Ok(Command::ReinstateReplica { forum: forum(wire.forum_id)?, peer: peer(wire.peer_id)? })
}

const fn trim(wire: &v1::TrimTasks) -> Command {
    Command::TrimTasks { through: wire.through, durable_watermark: wire.durable_watermark }
}

fn register_anchor(wire: &v1::RegisterAnchor) -> Result<Command, Unreadable> {
    let hub = HubId::new(wire.hub_id).ok_or(Unreadable::UnknownValue("hub_id"))?;
    Ok(Command::RegisterAnchor { hub, secret_hash: join_codes::hash("secret_hash", &wire.secret_hash)? })
}

fn make_hub_code(wire: &v1::MakeHubCode) -> Result<Command, Unreadable> {
    let v1::MakeHubCode { valid_ms, node_id_min, .. } = *wire;
    if !(1..=join_codes::HUB_VALID_MS_MAX).contains(&valid_ms) {
        return Err(Unreadable::UnknownValue("valid_ms"));
    }
    Ok(Command::MakeHubCode(MakeHubCode {
        hash: join_codes::hash("code", &wire.code)?,
        valid_ms,
        node_id_min,
    }))
}

fn redeem_hub_code(wire: &v1::RedeemHubCode) -> Result<Command, Unreadable> {
    let code = join_codes::hash("code", &wire.code)?;
    Ok(Command::RedeemHubCode { code, claimant: join_codes::hash("claimant", &wire.claimant)? })
}

fn keep_upload(wire: &v1::KeepUpload) -> Result<Command, Unreadable> {
    Ok(Command::KeepUpload { forum: forum(wire.forum_id)?, names: known(uploads::names(&wire.uploads))? })
}

fn restore_uploads(wire: &v1::RestoreUploads) -> Result<Command, Unreadable> {
    at_most("uploads", wire.uploads.len(), FILES_PER_COMMAND_MAX)?;
    let uploads: BTreeMap<_, _> = known(wire.uploads.iter().map(Upload::of_wire).collect())?;
    if uploads.len() < wire.uploads.len() || !uploads.iter().all(|(name, upload)| upload.is_fine(*name)) {
        return Err(Unreadable::UnknownValue("uploads"));
    }
    Ok(Command::RestoreUploads(uploads))
}

fn confirm(wire: &v1::ConfirmReplica) -> Result<Command, Unreadable> {
    let audit = TaskId::new(wire.audit_record);
    Ok(Command::ConfirmReplica { forum: forum(wire.forum_id)?, peer: peer(wire.peer_id)?, audit })
}

fn cut_over(wire: &v1::CutOver) -> Result<Command, Unreadable> {
    let (forum, invitation) = (forum(wire.forum_id)?, invitation(wire.invitation_id)?);
    Ok(Command::CutOver { forum, invitation, caught_up_through: wire.caught_up_through })
}

fn move_primary(wire: &v1::MovePrimary) -> Result<Command, Unreadable> {
    Ok(Command::MovePrimary {
        forum: forum(wire.forum_id)?,
        to: peer(wire.to_peer)?,
        expected_epoch: ForumEpoch(wire.expected_epoch),
    })
}

fn seed(wire: &v1::SeedReplica) -> Result<Command, Unreadable> {
    Ok(Command::SeedReplica {
        forum: forum(wire.forum_id)?,
        invitation: invitation(wire.invitation_id)?,
        peer: peer(wire.peer_id)?,
        cursor: wire.cursor,
    })
}

fn restart(wire: &v1::RestartReplica) -> Result<Command, Unreadable> {
    Ok(Command::RestartReplica {
        forum: forum(wire.forum_id)?,
        peer: peer(wire.peer_id)?,
        missing_from: TaskId::new(wire.missing_from),
        keeps_outdated: wire.keeps_outdated,
    })
}

/// What was read elsewhere, which names the field that means nothing.
fn known<T>(read: Result<T, &'static str>) -> Result<T, Unreadable> {
    read.map_err(Unreadable::UnknownValue)
}

fn state(wire: v1::PeerState) -> Result<PeerState, Unreadable> {
    PeerState::of_wire(wire).ok_or(Unreadable::UnknownValue("state"))
}

impl TryFrom<v1::OpenForum> for OpenForum {
    type Error = Unreadable;

    fn try_from(wire: v1::OpenForum) -> Result<Self, Unreadable> {
        let key = ForumKey::from_bytes(&wire.key)
            .ok_or(Unreadable::BadLength { field: "key", bytes: wire.key.len() })?;
        at_most("replicas", wire.replicas.len(), REPLICAS_LISTED_MAX)?;
        let replicas = wire.replicas.into_iter().map(peer).collect::<Result<_, _>>()?;
        at_most("title", wire.title.chars().count(), TITLE_CHARS_MAX)?;
        let (site, confinement) =
            (Scope::from_bytes(&wire.site).zip(Some(wire.name)), wire.confinement.unwrap_or_default());
        let v1::OpenForum { title, decays_at_s, is_claimable, .. } = wire;
        Ok(Self { key, replicas, title, decays_at_s, site, confinement, is_claimable })
    }
}

impl TryFrom<v1::RegisterPeer> for RegisterPeer {
    type Error = Unreadable;

    fn try_from(wire: v1::RegisterPeer) -> Result<Self, Unreadable> {
        let bytes = wire.secret_hash.len();
        let secret_hash = <[u8; 32]>::try_from(wire.secret_hash.as_ref())
            .map_err(|_| Unreadable::BadLength { field: "secret_hash", bytes })?;
        at_most("name", wire.name.len(), LABEL_BYTES_MAX)?;
        at_most("owner", wire.owner.len(), LABEL_BYTES_MAX)?;
        at_most("network", wire.network.len(), LABEL_BYTES_MAX)?;
        let join_code = hash_if_any("join_code", &wire.join_code)?;
        Ok(Self { name: wire.name, secret_hash, owner: wire.owner, network: wire.network, join_code })
    }
}

impl TryFrom<v1::RenewPeer> for RenewPeer {
    type Error = Unreadable;

    fn try_from(wire: v1::RenewPeer) -> Result<Self, Unreadable> {
        let (told, next) = (hash_if_any("told", &wire.told)?, hash_if_any("next", &wire.next)?);
        Ok(Self { peer: peer(wire.peer_id)?, told, next })
    }
}

fn trust(wire: v1::TrustPeer) -> Result<Command, Unreadable> {
    if let Some(is_entrusted) = wire.entrusted {
        return Ok(Command::EntrustPeer { peer: peer(wire.peer_id)?, is_entrusted });
    }
    let owner = (!wire.owner.is_empty()).then_some(wire.owner);
    if owner.as_deref().is_some_and(|owner| !join_codes::is_owner(owner)) {
        return Err(Unreadable::UnknownValue("owner"));
    }
    Ok(Command::TrustPeer { peer: peer(wire.peer_id)?, owner })
}

fn hash_if_any(field: &'static str, bytes: &[u8]) -> Result<Option<[u8; 32]>, Unreadable> {
    if bytes.is_empty() { Ok(None) } else { join_codes::hash(field, bytes).map(Some) }
}

/// Each peer, and whether it is connected.
fn presence(wire: v1::NotePresence) -> Result<Vec<(PeerId, bool)>, Unreadable> {
    at_most("peers", wire.connected.len() + wire.away.len(), PRESENCE_LISTED_MAX)?;
    let connected = wire.connected.into_iter().map(|id| Ok((peer(id)?, true)));
    let away = wire.away.into_iter().map(|id| Ok((peer(id)?, false)));
    connected.chain(away).collect()
}

/// Each path once.
fn files(entries: &[v1::ContentEntry]) -> Result<BTreeMap<String, ContentFile>, Unreadable> {
    at_most("entries", entries.len(), FILES_PER_COMMAND_MAX)?;
    let read = |entry: &v1::ContentEntry| Ok((entry.path.clone(), ContentFile::of_wire(entry)?));
    let files: Result<BTreeMap<_, _>, &'static str> = entries.iter().map(read).collect();
    let files = files.map_err(Unreadable::UnknownValue)?;
    if files.len() < entries.len() {
        return Err(Unreadable::UnknownValue("path"));
    }
    Ok(files)
}

fn paths(paths: Vec<String>) -> Result<Vec<String>, Unreadable> {
    at_most("paths", paths.len(), FILES_PER_COMMAND_MAX)?;
    let fine = paths.iter().all(|path| content::is_path(path));
    if fine { Ok(paths) } else { Err(Unreadable::UnknownValue("path")) }
}

impl TryFrom<v1::SetBounds> for SetBounds {
    type Error = Unreadable;

    fn try_from(wire: v1::SetBounds) -> Result<Self, Unreadable> {
        let mut changes: Vec<(&'static Settable, u64)> = Vec::new();
        for v1::BoundValue { bound, value } in wire.bounds {
            let known = Settable::of_number(bound);
            let new = known.filter(|bound| changes.iter().all(|(other, _)| other.number != bound.number));
            changes.push((new.ok_or(Unreadable::UnknownValue("bound"))?, value));
        }
        Ok(Self { changes, founding: wire.founding })
    }
}
