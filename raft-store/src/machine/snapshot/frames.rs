//! A state as frames, one after the other, each made when it is written.

use bytes::Bytes;
use loop_proto::{
    ids::{ForumId, HubId, HubTime, MessageId, PeerId, RequestId, TaskId},
    uploads::UploadName,
    v1,
};

use super::{
    super::{
        accounts::Account,
        aside::Kept,
        attendance::Attendance,
        content::ContentFile,
        edits,
        fingerprints::{Fingerprint, Known},
        forum::Forum,
        gap::{Donor, Gap},
        invitations::Invitation,
        join_codes::{JoinCode, JoinCodes},
        jumps::Clock,
        last_said::{LastSaid, Said},
        level,
        mail::{AskedMail, Mail},
        open_messages::OpenMessage,
        peers::Peer,
        proposals::ProposalOutcome,
        receipts::{SeenAnswer, SeenRequest},
        record::Record,
        replica::{Replica, ReplicaRole},
        sessions::Session,
        sites::Entry,
        state::HubState,
        uploads::Upload,
    },
    clock,
    framing::{put, put_bytes, put_session},
    wire::{
        AccountFrame, AnsweredFrame, AsideFrame, AskedMailFrame, AttendanceFrame, BreachFrame, DrainingFrame,
        ForumFrame, GapFrame, Head, InvitationFrame, JoinCodeFrame, JoinCodesFrame, KnownFrame,
        LastSaidFrame, MadeFrame, MailFrame, OpenFrame, OpenMessageFrame, PeerFrame, ProposalFrame,
        RecentChangesFrame, ReplicaFrame, RoleFrame, WordsFrame,
    },
};

/// One frame, not yet encoded.
pub(super) enum Frame<'a> {
    Head(Box<Head>),
    Peer(&'a Peer),
    Forum(&'a Forum),
    Invitation(&'a Invitation),
    Record(&'a Record),
    Open(OpenFrame),
    Answered(RequestId, SeenRequest, SeenAnswer),
    Proposal(HubTime, RequestId, ProposalOutcome),
    Session(Session),
    OpenMessage(MessageId, &'a OpenMessage, bool),
    Content(&'a str, &'a ContentFile),
    Upload(UploadName, &'a Upload),
    Account(&'a Account),
    Aside(ForumId, &'a Kept),
    Known(ForumId, TaskId, &'a Known),
    Older(&'a [Fingerprint]),
    Site(&'a Entry),
    Extras(Box<v1::ExtrasOfSite>),
    Words(WordsFrame),
}

/// How many open tasks one [`OpenFrame`] lists at most.
const OPEN_PER_FRAME: usize = 4096;

/// All frames of a state, in the order they are read.
pub(super) fn frames(state: &HubState) -> impl Iterator<Item = Frame<'_>> {
    let trimmed_through = state.trimmed_through();
    let trimmed = state.open_tasks().take_while(move |record| record.id.get() <= trimmed_through);
    let open: Vec<u64> =
        state.open_tasks().map(|record| record.id.get()).filter(|id| *id > trimmed_through).collect();
    let open: Vec<OpenFrame> =
        open.chunks(OPEN_PER_FRAME).map(|tasks| OpenFrame { tasks: tasks.to_vec() }).collect();
    std::iter::once(Frame::Head(Box::new(head(state, open.len() as u64))))
        .chain(state.peers().map(Frame::Peer))
        .chain(state.forums().map(Frame::Forum))
        .chain(state.open_invitations().map(Frame::Invitation))
        .chain(state.invitations.ended().map(Frame::Invitation))
        .chain(trimmed.map(|record| Frame::Record(record)))
        .chain(state.records_after(0).map(|record| Frame::Record(record)))
        .chain(open.into_iter().map(Frame::Open))
        .chain(state.receipts.answered().map(|(id, seen, answer)| Frame::Answered(id, seen, answer)))
        .chain(state.receipts.proposals().map(|(at, id, made)| Frame::Proposal(*at, *id, *made)))
        .chain(state.sessions.iter().map(Frame::Session))
        .chain(state.open_messages.iter().map(|(id, message)| Frame::OpenMessage(id, message, false)))
        .chain(state.open_messages.lapsed().map(|(id, message)| Frame::OpenMessage(id, message, true)))
        .chain(state.manifest.after("").map(|(path, file)| Frame::Content(path, file)))
        .chain(state.accounts.iter().map(Frame::Account))
        .chain(state.uploads.iter().map(|(name, upload)| Frame::Upload(name, upload)))
        .chain(state.aside.after(0).flat_map(|(forum, kept)| {
            let records = kept.records().iter().map(|record| Frame::Record(record));
            std::iter::once(Frame::Aside(forum, kept)).chain(records)
        }))
        .chain(state.fingerprints.iter().flat_map(|(forum, changed_at, known)| {
            let older = known.older.iter().map(|block| Frame::Older(block));
            std::iter::once(Frame::Known(forum, changed_at, known)).chain(older)
        }))
        .chain(state.sites.after(None).map(|entry| Frame::Site(entry)))
        .chain(state.sites.extras().to_wire(None).map(|extras| Frame::Extras(Box::new(extras))))
        .chain(word_frames(state.tombstones.words()))
        .chain(word_frames(state.authors.words()))
        .chain(word_frames(edits::words(state)))
}

fn word_frames<'a>(mut entries: impl Iterator<Item = [u64; 2]>) -> impl Iterator<Item = Frame<'a>> {
    const PER_FRAME: usize = 4096;
    std::iter::from_fn(move || {
        let words: Vec<u64> = entries.by_ref().take(PER_FRAME).flatten().collect();
        (!words.is_empty()).then_some(Frame::Words(WordsFrame { words }))
    })
}

/// About how many bytes the frames take.
pub(super) fn size_hint(state: &HubState) -> usize {
    let counts = state.counts();
    let bytes = counts.records_bytes + counts.sessions_bytes + counts.receipts_bytes + counts.aside_bytes;
    usize::try_from(bytes).unwrap_or(0)
        + counts.forums * 64
        + counts.peers * 128
        + counts.open_messages * 64
        + counts.content_files * 128
        + counts.accounts * 160
        + counts.uploads * 160
        + counts.known_messages * 12
        + counts.last_said * 20
        + 1024
}

fn head(state: &HubState, open_records: u64) -> Head {
    let trimmed = |record: &&std::sync::Arc<Record>| record.id.get() <= state.trimmed_through();
    let trimmed_tasks = state.open_tasks().take_while(trimmed).count() as u64;
    Head { trimmed_tasks, open_records, ..head_but_for_tasks(state) }
}

/// Without what it takes a walk to count.
pub(super) fn head_but_for_tasks(state: &HubState) -> Head {
    let counts = state.counts();
    Head {
        bounds: (&state.bounds).into(),
        now_ms: state.now.0,
        next_message: state.next_message,
        next_user: state.next_user,
        directory_newest: state.directory_newest,
        trimmed_through: state.trimmed_through(),
        peers: counts.peers as u64,
        forums: counts.forums as u64,
        trimmed_tasks: 0,
        records: counts.records as u64,
        open_records: 0,
        answered: counts.receipts as u64,
        proposals: counts.proposals as u64,
        sessions: counts.sessions as u64,
        durable_watermark: state.durable_watermark,
        has_old_users: state.old_plaintext.has_old_users,
        rewritten_at_ms: state.old_plaintext.rewritten_at_ms,
        plaintext_peers: state.old_plaintext.peers.iter().map(|peer| peer.get()).collect(),
        unreadable_forums: state.reminders.unreadable_forums.iter().map(|forum| forum.get()).collect(),
        backups_ms: state.reminders.backups_ms.clone(),
        final_backup_ms: state.reminders.final_backup_ms,
        is_moving_in: state.reminders.is_moving_in,
        plugins_change_texts: state.plugins_change_texts,
        is_open_by_choice: state.is_open_by_choice,
        is_open_since_upgrade: state.is_open_since_upgrade,
        configuration: (state.configuration.version > 0).then(|| state.configuration().clone()),
        invitations_open: counts.invitations_open as u64,
        invitations_ended: counts.invitations_ended as u64,
        skew_ms: state.skew_ms,
        clock: (state.clock != Clock::default()).then(|| clock::frame(&state.clock)),
        open_messages: (counts.open_messages + state.open_messages.lapsed_len()) as u64,
        next_forum: state.forums.next_id(),
        content_files: counts.content_files as u64,
        founded: state.founded,
        level: state.level,
        accounts: counts.accounts as u64,
        uploads: counts.uploads as u64,
        aside: counts.aside as u64,
        site_entries: state.sites.len() as u64,
        site_extras: state.sites.extras().count() as u64,
        tombstones: state.tombstones.len() as u64,
        authors: state.authors.len() as u64,
        edited_texts: state.edited_texts() as u64,
        mail: (state.mail != Mail::default()).then(|| mail_frame(&state.mail)),
        join_codes: (state.join_codes != JoinCodes::default()).then(|| join_codes_frame(&state.join_codes)),
        known: state.fingerprints.forums() as u64,
        fingerprint_key: state.fingerprints.key().map_or_else(Bytes::new, |key| Bytes::copy_from_slice(key)),
        message_key: state
            .message_key()
            .map_or_else(Bytes::new, |key| Bytes::copy_from_slice(key.as_bytes())),
        former_message_keys: Vec::from_iter(
            state
                .message_key()
                .iter()
                .flat_map(|key| key.former())
                .map(|key| Bytes::copy_from_slice(key.as_bytes())),
        ),
        secrets: (state.secrets != v1::Secrets::default()).then(|| state.secrets.clone()),
        last_said: (state.last_said != LastSaid::default()).then(|| last_said_frame(&state.last_said)),
        recent_changes: (state.level >= level::PREVIEW_2).then(|| RecentChangesFrame {
            changes: state.recent_changes.to_words(),
            forgotten_through: state.recent_changes.forgotten_through(),
        }),
    }
}

fn last_said_frame(said: &LastSaid) -> LastSaidFrame {
    let numbers = |said: &Said| [said.id, said.forum, said.at_s, said.author, said.hash];
    let numbers = said.messages.iter().flat_map(numbers);
    let messages: Vec<u8> = numbers.flat_map(u32::to_le_bytes).collect();
    LastSaidFrame { messages: messages.into(), forgotten_s: said.forgotten_s }
}

fn join_codes_frame(codes: &JoinCodes) -> JoinCodesFrame {
    let frame = |(number, code): (u32, &JoinCode)| JoinCodeFrame {
        number,
        hash: Bytes::copy_from_slice(&code.hash),
        owner: code.owner.clone(),
        uses: code.uses,
        made_at_ms: code.made_at.0,
        expires_at_ms: code.expires_at.0,
        revoked: code.is_revoked,
        peers: code.peers.iter().map(|peer| peer.get()).collect(),
        node_id: code.hub.map_or(0, |hub| hub.node_id),
        claimant: code.hub.and_then(|hub| hub.claimant).map(|hash| Bytes::copy_from_slice(&hash)),
    };
    JoinCodesFrame { codes: codes.iter().map(frame).collect(), last: codes.last, last_hub: codes.last_hub }
}

fn mail_frame(mail: &Mail) -> MailFrame {
    let asked = |(number, asked): (u64, &AskedMail)| AskedMailFrame {
        number,
        mail: v1::AskMail {
            account: Bytes::copy_from_slice(&asked.mail.account.0),
            kind: asked.mail.kind.into(),
            language: asked.mail.language.clone(),
        },
        asked_at_ms: asked.asked_at.0,
    };
    MailFrame {
        asked: mail.asked().map(asked).collect(),
        last: mail.last,
        told_record: mail.told.record,
        told_user: mail.told.user,
        claimed_by: mail.claimed_by.map_or_else(Bytes::new, |by| Bytes::copy_from_slice(&by.0)),
    }
}

impl Frame<'_> {
    /// Appends the frame with its length.
    pub(super) fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Head(head) => put(head.as_ref(), out),
            Self::Peer(peer) => put(&peer_frame(peer), out),
            Self::Forum(forum) => put(&forum_frame(forum), out),
            Self::Invitation(invitation) => put(&invitation_frame(invitation), out),
            Self::Record(record) => put_bytes(&record.encoded, out),
            Self::Open(open) => put(open, out),
            Self::Answered(id, seen, answer) => put(&answered_frame(*id, seen, answer), out),
            Self::Proposal(at, id, made) => put(&proposal_frame(*at, *id, *made), out),
            Self::Session(session) => put_session(session, out),
            Self::OpenMessage(id, message, lapsed) => put(&open_message_frame(*id, message, *lapsed), out),
            Self::Content(path, file) => put(&file.to_wire(path), out),
            Self::Account(account) => put(&account_frame(account), out),
            Self::Upload(name, upload) => put(&upload.to_wire(*name), out),
            Self::Aside(forum, kept) => put(&aside_frame(*forum, kept), out),
            Self::Known(forum, changed_at, known) => put(&known_frame(*forum, *changed_at, known), out),
            Self::Words(words) => put(words, out),
            Self::Site(entry) => put(&entry.to_wire(), out),
            Self::Extras(extras) => put(extras.as_ref(), out),
            Self::Older(messages) => {
                put(&KnownFrame { messages: fingerprints(messages), ..Default::default() }, out);
            }
        }
    }
}

fn peer_frame(peer: &Peer) -> PeerFrame {
    PeerFrame {
        id: peer.id.get(),
        name: peer.name.clone(),
        secret_hash: Bytes::copy_from_slice(&peer.secret_hash),
        owner: peer.owner.clone(),
        network: peer.network.clone(),
        registered_at_ms: peer.registered_at.0,
        state: v1::PeerState::from(peer.state).into(),
        attendance: attendance_frame(&peer.attendance),
        doubted_at_ms: peer.doubted_at.map(|at| at.0),
        breach: peer.breach.map(|breach| BreachFrame {
            count: breach.count,
            rule: breach.rule,
            at_ms: breach.at.0,
        }),
        next_secret: peer.next_secret.map(|hash| Bytes::copy_from_slice(&hash)),
        renewed_at_ms: peer.renewed_at.map(|at| at.0),
        by_token_ms: peer.by_token.map(|since| since.0),
        keeps_outdated: peer.keeps_outdated,
        anchor_of: peer.anchor_of.map_or(0, HubId::get),
        is_entrusted: peer.is_entrusted,
        facts: Some(peer.facts).filter(|facts| *facts != v1::PeerFacts::default()),
    }
}

fn attendance_frame(attendance: &Attendance) -> AttendanceFrame {
    AttendanceFrame {
        connected: attendance.connected,
        since_ms: attendance.since.0,
        present_ms: attendance.present_ms,
        absent_ms: attendance.absent_ms,
        absence_ms: attendance.absence_ms,
    }
}

pub(super) fn forum_frame(forum: &Forum) -> ForumFrame {
    let (claim, claimant) = forum.access.claim.to_wire();
    ForumFrame {
        key: Bytes::copy_from_slice(&forum.key.0),
        epoch: forum.epoch.0,
        primary: forum.primary.get(),
        replicas: forum.replicas.iter().map(replica_frame).collect(),
        newest_record: forum.newest_record,
        tasks_appended: forum.tasks_appended,
        opened_at_ms: forum.opened_at.0,
        replicas_wanted: forum.replicas_wanted,
        id: forum.id.get(),
        messages_ever: forum.occupancy.finished_ever,
        messages: forum.occupancy.finished.iter().flatten().map(|id| id.get()).collect(),
        many_messages: forum.occupancy.finished.is_none(),
        empty_since_ms: forum.occupancy.empty_since.map(|at| at.0),
        waits_since: forum.waits_since.map(TaskId::get),
        newest_facts: Some(forum.newest_facts),
        owner: forum.access.owner.unwrap_or(0),
        claim,
        claimant,
        password: forum.access.password.as_deref().unwrap_or_default().to_owned(),
        passwords: forum.access.passwords,
        group_user: forum.access.group_user.unwrap_or(0),
        assisted: forum.access.is_assisted,
        writable: forum.access.is_writable,
        read_only: forum.access.read_only,
        moved_in: forum.access.is_moved_in,
        gap: forum.gap.as_deref().map(gap_frame),
        plain_with_recipient: forum.occupancy.forms.plain_with_recipient,
        plain_without_recipient: forum.occupancy.forms.plain_without_recipient,
        plain_while_confined: forum.occupancy.forms.plain_while_confined,
        encrypted: forum.occupancy.forms.encrypted as u32,
        subscribers: forum.subscribers().cloned(),
    }
}

fn gap_frame(gap: &Gap) -> GapFrame {
    let of =
        |kind: Donor| gap.donors.iter().filter(|donor| *donor.1 == kind).map(|donor| donor.0.get()).collect();
    GapFrame {
        record: gap.record.get(),
        since_ms: gap.since.0,
        missing: gap.missing,
        covered: gap.is_covered,
        complete: of(Donor::Complete),
        partial: of(Donor::Partial),
    }
}

fn account_frame(account: &Account) -> AccountFrame {
    let Account { email, user, password, passwords, opened_at, is_confirmed, name, language } =
        account.clone();
    AccountFrame {
        email,
        user,
        password,
        passwords,
        opened_at_ms: opened_at.0,
        confirmed: is_confirmed,
        name,
        language,
    }
}

fn replica_frame(replica: &Replica) -> ReplicaFrame {
    let role = match replica.role {
        ReplicaRole::Serving { since } => RoleFrame::Serving(since.0),
        ReplicaRole::Joining { invitation, source, stage } => RoleFrame::Joining(v1::JoiningReplica {
            peer_id: 0,
            invitation_id: invitation.get(),
            source: source.get(),
            stage: v1::JoinStage::from(stage).into(),
        }),
        ReplicaRole::Draining { since_record, successor } => RoleFrame::Draining(DrainingFrame {
            since_record: since_record.get(),
            successor: successor.get(),
        }),
    };
    ReplicaFrame {
        peer: replica.peer.get(),
        role: Some(role),
        unconfirmed: replica.confirmed_at.is_none(),
        confirmed_at_ms: replica.confirmed_at.map_or(0, |at| at.0),
        lacks_from: replica.lacks_from.map_or(0, TaskId::get),
    }
}

fn invitation_frame(invitation: &Invitation) -> InvitationFrame {
    InvitationFrame {
        id: invitation.id.get(),
        forum: invitation.forum.get(),
        source: invitation.source.get(),
        target: invitation.target.get(),
        replaces: invitation.replaces.map_or(0, PeerId::get),
        cause: invitation.cause.into(),
        status: v1::InvitationStatus::from(invitation.status).into(),
        reason: invitation.reason.into(),
        invited_at_ms: invitation.invited_at.0,
        changed_at_ms: invitation.changed_at.0,
        cut_over_at: invitation.cut_over_at.map_or(0, TaskId::get),
    }
}

fn answered_frame(id: RequestId, seen: &SeenRequest, answer: &SeenAnswer) -> AnsweredFrame {
    AnsweredFrame {
        request: Bytes::copy_from_slice(&id.0),
        task: seen.task.get(),
        forum: seen.forum.get(),
        message: seen.message.map(|id| id.get()),
        peer: answer.peer.get(),
        record: answer.record.get(),
        proposal: Bytes::copy_from_slice(&answer.proposal.0),
        at_ms: answer.at.0,
        receipt: v1::Receipt::clone(&answer.receipt),
    }
}

fn proposal_frame(at: HubTime, id: RequestId, made: ProposalOutcome) -> ProposalFrame {
    let (subject, made) = match made {
        ProposalOutcome::Move { forum, epoch } => (forum.get(), MadeFrame::Move(epoch.0)),
        ProposalOutcome::Invited { forum, invitation } => (forum.get(), MadeFrame::Invited(invitation.get())),
        ProposalOutcome::Restarted { forum, record } => (forum.get(), MadeFrame::Restarted(record)),
        ProposalOutcome::Audited { forum, record } => (forum.get(), MadeFrame::Audited(record)),
    };
    ProposalFrame { id: Bytes::copy_from_slice(&id.0), at_ms: at.0, subject, made: Some(made) }
}

fn aside_frame(forum: ForumId, kept: &Kept) -> AsideFrame {
    AsideFrame { forum: forum.get(), after: kept.after, records: kept.records().len() as u64 }
}

fn known_frame(forum: ForumId, changed_at: TaskId, known: &Known) -> KnownFrame {
    let (floor_s, floor_id) = known.floor.unzip();
    KnownFrame {
        forum: forum.get(),
        changed_at: changed_at.get(),
        floor_s,
        floor_id: floor_id.unwrap_or(0),
        messages: fingerprints(&known.newest),
        older: known.older.len() as u64,
    }
}

fn fingerprints(messages: &[Fingerprint]) -> Bytes {
    let mut bytes = Vec::with_capacity(messages.len() * 12);
    for message in messages {
        for number in [message.at_s, message.id, message.hash] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
    }
    bytes.into()
}

fn open_message_frame(id: MessageId, message: &OpenMessage, lapsed: bool) -> OpenMessageFrame {
    OpenMessageFrame {
        id: id.get(),
        forum: message.forum.get(),
        author: message.author,
        address: message.address.clone(),
        at_ms: message.at.0,
        lapsed,
    }
}
