//! Reads frames back into a state. Trusts nothing: each id is checked, each count ends where the bytes end.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    super::{
        accounts::Account,
        aside::Kept,
        attendance::Attendance,
        claims::Claim,
        content::ContentFile,
        edits,
        fingerprints::{Fingerprint, Known},
        forum::{Access, Forum, Forums},
        gap::{Donor, Gap},
        invitations::{Invitation, InvitationStatus, Invitations},
        join_codes::{self, HubSeat, JoinCode, JoinCodes},
        last_said::{LastSaid, Said},
        level,
        mail::{AskMail, AskedMail, Mail, Told},
        occupancy::Occupancy,
        open_messages::OpenMessage,
        peers::{Breach, Peer, PeerState, Peers},
        proposals::ProposalOutcome,
        receipts::SeenAnswer,
        recent_changes::RecentChanges,
        record::Record,
        replica::{JoinStage, Replica, ReplicaRole},
        row_forms::{EncryptedRows, RowForms},
        sessions::{Session, SessionKey},
        sites::Entry,
        state::HubState,
        tasks::Tasks,
        uploads::Upload,
    },
    clock,
    error::BadSnapshot,
    framing::Reader,
    wire::{
        AccountFrame, AnsweredFrame, AsideFrame, AttendanceFrame, ForumFrame, GapFrame, Head,
        InvitationFrame, JoinCodesFrame, KnownFrame, LastSaidFrame, MadeFrame, MailFrame, OpenFrame,
        OpenMessageFrame, PeerFrame, ProposalFrame, ReplicaFrame, RoleFrame, SessionFrame, WordsFrame,
    },
};
use loop_atomjump::encryption::MessageKey;
use loop_proto::{
    breakage::Bug,
    ids::{ForumEpoch, ForumId, ForumKey, HubId, HubTime, MessageId, PeerId, RequestId, TaskId},
    sites::Scope,
    v1,
};

type Read<T> = Result<T, BadSnapshot>;

/// Reads all frames. The state's invariants are the caller's to check.
pub(super) fn state(frames: &mut Reader<'_>, known: u32) -> Read<HubState> {
    let head: Head = frames.message()?;
    // Before anything else: what came with that level cannot be read, or would be lost.
    if head.level > known {
        return Err(BadSnapshot::Level { found: head.level, known });
    }
    let mut state = HubState::new((&head.bounds).into());
    state.founded = head.founded;
    state.level = head.level.max(level::FIRST);
    if state.level >= level::PREVIEW_1 {
        state.forums.keep_locked(HubTime::default());
    }
    state.now = HubTime(head.now_ms);
    state.skew_ms = head.skew_ms;
    state.clock = head.clock.as_ref().map(clock::read).transpose()?.unwrap_or_default();
    state.next_message = head.next_message;
    state.next_user = head.next_user;
    state.directory_newest = head.directory_newest;
    state.durable_watermark = head.durable_watermark;
    state.old_plaintext.has_old_users = head.has_old_users;
    state.old_plaintext.rewritten_at_ms = head.rewritten_at_ms;
    state.old_plaintext.peers = head.plaintext_peers.iter().copied().filter_map(PeerId::new).collect();
    state.reminders.unreadable_forums =
        head.unreadable_forums.iter().copied().filter_map(ForumId::new).collect();
    state.reminders.backups_ms.clone_from(&head.backups_ms);
    state.reminders.final_backup_ms = head.final_backup_ms;
    state.reminders.is_moving_in = head.is_moving_in;
    state.plugins_change_texts = head.plugins_change_texts;
    state.is_open_by_choice = head.is_open_by_choice;
    state.is_open_since_upgrade = head.is_open_since_upgrade;
    state.configuration = head.configuration.clone().unwrap_or_default().into();
    if !head.message_key.is_empty() {
        let read = |key: &[u8]| MessageKey::from_bytes(key).ok_or(bad("the key of messages"));
        let former: Result<Vec<_>, _> = head.former_message_keys.iter().map(|key| read(key)).collect();
        state.message_key = Some(read(&head.message_key)?.with_former(former?));
    }
    state.secrets = head.secrets.clone().unwrap_or_default();
    state.tasks = Tasks::after(head.trimmed_through);
    read_peers(frames, head.peers, &mut state.peers)?;
    read_forums(frames, &head, &mut state.forums)?;
    read_invitations(frames, &head, &mut state.invitations)?;
    read_tasks(frames, &head, &mut state)?;
    read_receipts(frames, &head, &mut state)?;
    for _ in 0..head.sessions {
        read_session(frames.message()?, &mut state)?;
    }
    if state.sessions.len() as u64 != head.sessions {
        return Err(bad("a session is kept twice"));
    }
    for _ in 0..head.open_messages {
        read_open_message(frames.message()?, &mut state)?;
    }
    let lapsed = state.open_messages.lapsed().count();
    if (state.open_messages.len() + lapsed) as u64 != head.open_messages {
        return Err(bad("an unfinished message is listed twice"));
    }
    for _ in 0..head.content_files {
        let entry: v1::ContentEntry = frames.message()?;
        let file = ContentFile::of_wire(&entry).map_err(|_| bad("a published file"))?;
        state.manifest.put(entry.path, file);
    }
    if state.manifest.len() as u64 != head.content_files {
        return Err(bad("a published file is listed twice"));
    }
    read_accounts(frames, head.accounts, &mut state)?;
    state.mail = head.mail.map(read_mail).transpose()?.unwrap_or_default();
    state.join_codes = head.join_codes.map(read_join_codes).transpose()?.unwrap_or_default();
    state.last_said = head.last_said.as_ref().map(read_last_said).unwrap_or_default();
    if let Some(frame) = &head.recent_changes {
        let changes = RecentChanges::from_words(&frame.changes, frame.forgotten_through);
        state.recent_changes = changes.ok_or(bad("a recent change"))?;
    }
    read_uploads(frames, head.uploads, &mut state)?;
    for _ in 0..head.aside {
        read_aside(frames, &mut state)?;
    }
    if state.aside.len() as u64 != head.aside {
        return Err(bad("a forum's facts are kept aside twice"));
    }
    read_known(frames, head.known, &head.fingerprint_key, &mut state)?;
    read_sites(frames, head.site_entries, &mut state)?;
    read_extras(frames, head.site_extras, &mut state)?;
    read_words(frames, head.tombstones, |words| state.tombstones.put_words(words))?;
    read_words(frames, head.authors, |words| state.authors.put_words(words))?;
    read_words(frames, head.edited_texts, |words| edits::put_words(&mut state, words))?;
    if !frames.is_at_end() {
        return Err(bad("bytes follow the last frame"));
    }
    Ok(state)
}

fn read_words(frames: &mut Reader<'_>, mut count: u64, mut put: impl FnMut([u64; 2])) -> Read<()> {
    while count > 0 {
        let WordsFrame { words } = frames.message()?;
        let entries = words.as_chunks::<2>().0;
        count = count.checked_sub(entries.len() as u64).ok_or(bad("more entries than the head says"))?;
        entries.iter().copied().for_each(&mut put);
    }
    Ok(())
}

fn read_sites(frames: &mut Reader<'_>, count: u64, state: &mut HubState) -> Read<()> {
    for _ in 0..count {
        state.sites.store(Entry::from_wire(frames.message()?).ok_or(bad("an entry of a site"))?);
    }
    if state.sites.len() as u64 != count {
        return Err(bad("an entry of a site is listed twice"));
    }
    Ok(())
}

fn read_extras(frames: &mut Reader<'_>, count: u64, state: &mut HubState) -> Read<()> {
    for _ in 0..count {
        let v1::ExtrasOfSite { site, extras } = frames.message()?;
        let (site, extras) = Scope::from_bytes(&site).zip(extras).ok_or(bad("the extras of a site"))?;
        state.sites.store_extras(site, extras);
    }
    if state.sites.extras().count() as u64 != count {
        return Err(bad("the extras of a site are listed twice"));
    }
    Ok(())
}

fn read_uploads(frames: &mut Reader<'_>, count: u64, state: &mut HubState) -> Read<()> {
    for _ in 0..count {
        let upload: v1::Upload = frames.message()?;
        let (name, upload) = Upload::of_wire(&upload).map_err(|_| bad("an uploaded picture"))?;
        state.uploads.put(name, upload);
    }
    if state.uploads.len() as u64 != count {
        return Err(bad("an uploaded picture is listed twice"));
    }
    Ok(())
}

fn read_accounts(frames: &mut Reader<'_>, count: u64, state: &mut HubState) -> Read<()> {
    for _ in 0..count {
        let frame: AccountFrame = frames.message()?;
        state.accounts.store(Account {
            email: frame.email,
            user: frame.user,
            password: frame.password,
            passwords: frame.passwords,
            opened_at: HubTime(frame.opened_at_ms),
            is_confirmed: frame.confirmed,
            name: frame.name,
            language: frame.language,
        });
    }
    if state.accounts.len() as u64 != count {
        return Err(bad("an account is listed twice"));
    }
    Ok(())
}

fn read_mail(frame: MailFrame) -> Read<Mail> {
    let mut mail = Mail {
        last: frame.last,
        told: Told { record: frame.told_record, user: frame.told_user },
        ..Mail::default()
    };
    for asked in frame.asked {
        let known = AskMail::try_from(asked.mail).map_err(|_| bad("a mail that was asked for"))?;
        let waits = AskedMail { mail: known, asked_at: HubTime(asked.asked_at_ms) };
        if mail.asked.insert(asked.number, waits).is_some() {
            return Err(bad("a mail is listed twice"));
        }
    }
    if !frame.claimed_by.is_empty() {
        let by = RequestId::from_bytes(&frame.claimed_by);
        mail.claimed_by = Some(by.ok_or(bad("who has claimed a mail"))?);
    }
    Ok(mail)
}

fn read_join_codes(frame: JoinCodesFrame) -> Read<JoinCodes> {
    let mut read = JoinCodes { last: frame.last, last_hub: frame.last_hub, ..JoinCodes::default() };
    for frame in frame.codes {
        let peers: Option<Vec<PeerId>> = frame.peers.iter().map(|id| PeerId::new(*id)).collect();
        let claimant = frame.claimant.map(|hash| join_codes::hash("claimant", &hash)).transpose();
        let claimant = claimant.map_err(|_| bad("who has redeemed a hub code"))?;
        let code = JoinCode {
            hub: (frame.node_id != 0).then_some(HubSeat { node_id: frame.node_id, claimant }),
            hash: join_codes::hash("hash", &frame.hash).map_err(|_| bad("a join code's hash"))?,
            owner: frame.owner,
            uses: frame.uses,
            made_at: HubTime(frame.made_at_ms),
            expires_at: HubTime(frame.expires_at_ms),
            is_revoked: frame.revoked,
            peers: peers.ok_or(bad("who came by a join code"))?,
        };
        if read.codes.insert(frame.number, code).is_some() {
            return Err(bad("a join code is listed twice"));
        }
    }
    Ok(read)
}

fn read_last_said(frame: &LastSaidFrame) -> LastSaid {
    let (numbers, _) = frame.messages.as_chunks::<4>();
    let (messages, _) = numbers.as_chunks::<5>();
    let message = |numbers: &[[u8; 4]; 5]| {
        let [id, forum, at_s, author, hash] = numbers.map(u32::from_le_bytes);
        Said { id, forum, at_s, author, hash }
    };
    LastSaid { messages: messages.iter().map(message).collect(), forgotten_s: frame.forgotten_s }
}

fn read_peers(frames: &mut Reader<'_>, count: u64, peers: &mut Peers) -> Read<()> {
    for _ in 0..count {
        let frame: PeerFrame = frames.message()?;
        let id = PeerId::new(frame.id).filter(|id| Some(*id) == peers.next_id());
        let next_secret = frame.next_secret.as_deref().map(<[u8; 32]>::try_from);
        peers.store(Peer {
            id: id.ok_or(bad("a peer id is out of order"))?,
            name: frame.name,
            secret_hash: frame.secret_hash.as_ref().try_into().map_err(|_| bad("a secret's hash"))?,
            next_secret: next_secret.transpose().map_err(|_| bad("the hash of a secret to come"))?,
            renewed_at: frame.renewed_at_ms.map(HubTime),
            owner: frame.owner,
            by_token: frame.by_token_ms.map(HubTime),
            network: frame.network,
            registered_at: HubTime(frame.registered_at_ms),
            state: peer_state(frame.state)?,
            attendance: attendance(&frame.attendance),
            doubted_at: frame.doubted_at_ms.map(HubTime),
            breach: frame.breach.map(|frame| Breach {
                count: frame.count,
                rule: frame.rule,
                at: HubTime(frame.at_ms),
            }),
            keeps_outdated: frame.keeps_outdated,
            anchor_of: HubId::new(frame.anchor_of),
            is_entrusted: frame.is_entrusted,
            facts: frame.facts.unwrap_or_default(),
        });
    }
    Ok(())
}

fn read_forums(frames: &mut Reader<'_>, head: &Head, forums: &mut Forums) -> Read<()> {
    for _ in 0..head.forums {
        let frame: ForumFrame = frames.message()?;
        let id = ForumId::new(frame.id).filter(|id| u64::from(id.get()) >= forums.next_id());
        let forum = Forum {
            id: id.ok_or(bad("a forum's id is out of order"))?,
            key: ForumKey::from_bytes(&frame.key).ok_or(bad("a forum's key"))?,
            epoch: ForumEpoch(frame.epoch),
            primary: PeerId::new(frame.primary).ok_or(bad("a forum's primary"))?,
            replicas: frame.replicas.iter().map(read_replica).collect::<Read<_>>()?,
            newest_record: frame.newest_record,
            // Snapshots of before that was noted: any of them may be.
            newest_facts: frame.newest_facts.unwrap_or(frame.newest_record),
            open_tasks: Default::default(),
            waits_since: frame.waits_since.and_then(TaskId::new),
            tasks_appended: frame.tasks_appended,
            opened_at: HubTime(frame.opened_at_ms),
            replicas_wanted: frame.replicas_wanted,
            occupancy: read_occupancy(&frame)?,
            gap: frame.gap.as_ref().map(read_gap).transpose()?.map(Box::new),
            access: read_access(frame),
        };
        forums.push(forum);
    }
    if head.next_forum < forums.next_id() {
        return Err(bad("the next forum's id was given out before"));
    }
    forums.go_on_from(head.next_forum);
    Ok(())
}

fn read_gap(frame: &GapFrame) -> Read<Gap> {
    let complete = frame.complete.iter().map(|peer| (*peer, Donor::Complete));
    let donors = complete.chain(frame.partial.iter().map(|peer| (*peer, Donor::Partial)));
    let donor = |(peer, donor)| Ok((PeerId::new(peer).ok_or(bad("a gap's donor"))?, donor));
    Ok(Gap {
        record: TaskId::new(frame.record).ok_or(bad("a gap's record"))?,
        since: HubTime(frame.since_ms),
        missing: frame.missing,
        is_covered: frame.covered,
        donors: donors.map(donor).collect::<Read<_>>()?,
    })
}

fn read_access(frame: ForumFrame) -> Access {
    Access {
        owner: (frame.owner != 0).then_some(frame.owner),
        claim: Claim::from_wire(frame.claim, frame.claimant),
        password: (!frame.password.is_empty()).then(|| frame.password.into()),
        passwords: frame.passwords,
        group_user: (frame.group_user != 0).then_some(frame.group_user),
        is_assisted: frame.assisted,
        is_writable: frame.writable,
        read_only: frame.read_only,
        is_moved_in: frame.moved_in,
    }
}

fn read_occupancy(frame: &ForumFrame) -> Read<Occupancy> {
    let finished: Option<BTreeSet<MessageId>> = frame.messages.iter().map(|id| MessageId::new(*id)).collect();
    let finished = finished.ok_or(bad("a forum's message"))?;
    Ok(Occupancy {
        finished_ever: frame.messages_ever,
        finished: (!frame.many_messages).then_some(finished),
        unfinished: 0,
        empty_since: frame.empty_since_ms.map(HubTime),
        edits: imbl::OrdMap::new(),
        subscribers: frame.subscribers.clone().map(Arc::new),
        forms: RowForms {
            plain_with_recipient: frame.plain_with_recipient,
            plain_without_recipient: frame.plain_without_recipient,
            plain_while_confined: frame.plain_while_confined,
            encrypted: EncryptedRows::from_number(frame.encrypted).ok_or(bad("a forum's encrypted rows"))?,
        },
    })
}

fn attendance(frame: &AttendanceFrame) -> Attendance {
    Attendance {
        connected: frame.connected,
        since: HubTime(frame.since_ms),
        present_ms: frame.present_ms,
        absent_ms: frame.absent_ms,
        absence_ms: frame.absence_ms,
    }
}

fn peer_state(raw: i32) -> Read<PeerState> {
    let wire = v1::PeerState::try_from(raw).map_err(|_| bad("a peer's state"))?;
    Ok(PeerState::of_wire(wire).unwrap_or_default())
}

fn read_replica(frame: &ReplicaFrame) -> Read<Replica> {
    let role = match frame.role.as_ref().ok_or(bad("a replica's role"))? {
        RoleFrame::Serving(since) => ReplicaRole::Serving { since: ForumEpoch(*since) },
        RoleFrame::Joining(joining) => ReplicaRole::Joining {
            invitation: TaskId::new(joining.invitation_id).ok_or(bad("a replica's invitation"))?,
            source: PeerId::new(joining.source).ok_or(bad("a replica's source"))?,
            stage: JoinStage::of_wire(joining.stage()).ok_or(bad("a replica's stage"))?,
        },
        RoleFrame::Draining(draining) => ReplicaRole::Draining {
            since_record: TaskId::new(draining.since_record).ok_or(bad("a replica's cut-over"))?,
            successor: PeerId::new(draining.successor).ok_or(bad("a replica's successor"))?,
        },
    };
    let may_be_confirmed = !frame.unconfirmed && !matches!(role, ReplicaRole::Joining { .. });
    Ok(Replica {
        peer: PeerId::new(frame.peer).ok_or(bad("a replica's peer"))?,
        role,
        confirmed_at: may_be_confirmed.then_some(HubTime(frame.confirmed_at_ms)),
        lacks_from: TaskId::new(frame.lacks_from),
    })
}

fn read_invitations(frames: &mut Reader<'_>, head: &Head, invitations: &mut Invitations) -> Read<()> {
    for _ in 0..head.invitations_open {
        invitations.store(read_invitation(frames.message()?)?, u64::MAX);
    }
    for _ in 0..head.invitations_ended {
        invitations.store(read_invitation(frames.message()?)?, u64::MAX);
    }
    let held = (invitations.open_len() as u64, invitations.ended_len() as u64);
    if held != (head.invitations_open, head.invitations_ended) {
        return Err(bad("the invitations are not as many as announced"));
    }
    Ok(())
}

fn read_invitation(frame: InvitationFrame) -> Read<Invitation> {
    let peer = |raw| PeerId::new(raw).ok_or(bad("an invitation's peer"));
    let status = v1::InvitationStatus::try_from(frame.status).ok().and_then(InvitationStatus::of_wire);
    Ok(Invitation {
        id: TaskId::new(frame.id).ok_or(bad("an invitation's id"))?,
        forum: ForumId::new(frame.forum).ok_or(bad("an invitation's forum"))?,
        source: peer(frame.source)?,
        target: peer(frame.target)?,
        replaces: PeerId::new(frame.replaces),
        cause: frame.cause.try_into().map_err(|_| bad("an invitation's cause"))?,
        status: status.ok_or(bad("an invitation's status"))?,
        reason: frame.reason.try_into().map_err(|_| bad("an invitation's reason"))?,
        invited_at: HubTime(frame.invited_at_ms),
        changed_at: HubTime(frame.changed_at_ms),
        cut_over_at: TaskId::new(frame.cut_over_at),
    })
}

fn read_tasks(frames: &mut Reader<'_>, head: &Head, state: &mut HubState) -> Read<()> {
    for _ in 0..head.trimmed_tasks {
        let record = read_record(frames, state)?;
        if record.id.get() > head.trimmed_through {
            return Err(bad("a trimmed task lies in the log"));
        }
        open(state, record)?;
    }
    for _ in 0..head.records {
        let record = read_record(frames, state)?;
        if Some(record.id) != state.tasks.next_id() {
            return Err(bad("the log is not dense"));
        }
        state.tasks.push_closed(record);
    }
    for _ in 0..head.open_records {
        let frame: OpenFrame = frames.message()?;
        for id in frame.tasks {
            let record = TaskId::new(id).and_then(|id| state.tasks.record(id)).cloned();
            open(state, record.ok_or(bad("an open task is not in the log"))?)?;
        }
    }
    state.forums.wait_since_oldest();
    Ok(())
}

/// Snapshots store a record as peers get it, so its body is decrypted here. Forums without ciphertext are spared that work.
fn read_record(frames: &mut Reader<'_>, state: &HubState) -> Read<Arc<Record>> {
    let record = frames.record()?;
    let is_plain = |forum: &Forum| state.rows_ever_encrypted(forum) == EncryptedRows::None;
    if record.forum.is_none_or(|forum| state.forum(forum).is_some_and(is_plain)) {
        return Ok(record);
    }
    Ok(record.with_plain_body(state.message_key()))
}

/// Opens a task again, in every place that follows from its being open.
fn open(state: &mut HubState, record: Arc<Record>) -> Read<()> {
    let task = record.task().ok_or(bad("an open task is no task"))?;
    let forum = record.forum.ok_or(bad("an open task has no forum"))?;
    if state.receipts.contains(task.request_id) {
        return Err(bad("a request is open twice"));
    }
    state.receipts.open(task.request_id, record.id, forum, task.message_id);
    let forum = state.forums.get_mut(forum).ok_or(bad("an open task's forum is unknown"))?;
    forum.open_tasks.insert(record.id);
    if let Some(message) = task.open_message {
        state.open_messages.begin_waiting(message);
    }
    state.tasks.open(record);
    Ok(())
}

fn read_receipts(frames: &mut Reader<'_>, head: &Head, state: &mut HubState) -> Read<()> {
    for _ in 0..head.answered {
        let frame: AnsweredFrame = frames.message()?;
        let request = RequestId::from_bytes(&frame.request).ok_or(bad("a request id"))?;
        if state.receipts.contains(request) {
            return Err(bad("a request was seen twice"));
        }
        let message = match frame.message {
            None => None,
            Some(raw) => Some(MessageId::new(raw).ok_or(bad("a receipt's message"))?),
        };
        let task = TaskId::new(frame.task).ok_or(bad("a receipt's task"))?;
        let forum = ForumId::new(frame.forum).ok_or(bad("a receipt's forum"))?;
        let answer = SeenAnswer {
            peer: PeerId::new(frame.peer).ok_or(bad("a receipt's peer"))?,
            record: TaskId::new(frame.record).ok_or(bad("a receipt's record"))?,
            proposal: RequestId::from_bytes(&frame.proposal).ok_or(bad("a receipt's proposal"))?,
            at: HubTime(frame.at_ms),
            receipt: Arc::new(frame.receipt),
        };
        if !Bug::SnapshotForgetsRequests.is_on() {
            state.receipts.open(request, task, forum, message);
            state.receipts.answer(request, &answer);
        }
    }
    for _ in 0..head.proposals {
        let frame: ProposalFrame = frames.message()?;
        let made = made(&frame)?;
        let id = RequestId::from_bytes(&frame.id).ok_or(bad("a proposal's id"))?;
        if state.receipts.proposal(id).is_some() {
            return Err(bad("a proposal is remembered twice"));
        }
        state.receipts.remember(HubTime(frame.at_ms), id, made);
    }
    Ok(())
}

fn made(frame: &ProposalFrame) -> Read<ProposalOutcome> {
    let forum = || ForumId::new(frame.subject).ok_or(bad("a proposal's forum"));
    Ok(match frame.made.as_ref().ok_or(bad("a proposal's outcome"))? {
        MadeFrame::Move(epoch) => ProposalOutcome::Move { forum: forum()?, epoch: ForumEpoch(*epoch) },
        MadeFrame::Invited(id) => {
            let invitation = TaskId::new(*id).ok_or(bad("a proposal's invitation"))?;
            ProposalOutcome::Invited { forum: forum()?, invitation }
        }
        MadeFrame::Restarted(record) => ProposalOutcome::Restarted { forum: forum()?, record: *record },
        MadeFrame::Audited(record) => ProposalOutcome::Audited { forum: forum()?, record: *record },
    })
}

fn read_session(frame: SessionFrame, state: &mut HubState) -> Read<()> {
    let id = SessionKey::parse(&frame.record.id).ok_or(bad("a session id"))?;
    let session = Session { record: Arc::new(frame.record), stored_at: HubTime(frame.stored_at_ms) };
    state.sessions.store(id, session);
    Ok(())
}

fn read_open_message(frame: OpenMessageFrame, state: &mut HubState) -> Read<()> {
    let id = MessageId::new(frame.id).ok_or(bad("an unfinished message's id"))?;
    let message = OpenMessage {
        forum: ForumId::new(frame.forum).ok_or(bad("an unfinished message's forum"))?,
        author: frame.author,
        address: frame.address,
        at: HubTime(frame.at_ms),
    };
    match frame.lapsed {
        true => state.open_messages.put_lapsed(id, message),
        false => {
            let forum = state.forums.get_mut(message.forum);
            forum.ok_or(bad("an unfinished message is of no forum"))?.occupancy.unfinished += 1;
            state.open_messages.put(id, message);
        }
    }
    Ok(())
}

fn read_aside(frames: &mut Reader<'_>, state: &mut HubState) -> Read<()> {
    let AsideFrame { forum, after, records } = frames.message()?;
    let forum = ForumId::new(forum).ok_or(bad("a forum whose facts are kept aside"))?;
    state.aside.set(forum, Some(Kept::newest_of(after, Vec::new())));
    for _ in 0..records {
        let record = read_record(frames, state)?;
        if record.forum != Some(forum) || record.facts().is_none() {
            return Err(bad("what is kept aside is not facts of its forum"));
        }
        // The log may have it, too: once is enough.
        let logged = state.tasks.record(record.id).filter(|logged| **logged == record).cloned();
        state.aside.follow(&logged.unwrap_or(record));
    }
    Ok(())
}

fn read_known(frames: &mut Reader<'_>, forums: u64, key: &[u8], state: &mut HubState) -> Read<()> {
    if !key.is_empty() {
        state.fingerprints.begin(key.try_into().map_err(|_| bad("the key of fingerprints"))?);
    }
    for _ in 0..forums {
        let frame: KnownFrame = frames.message()?;
        let forum = ForumId::new(frame.forum).ok_or(bad("a forum whose messages are known"))?;
        let changed_at = TaskId::new(frame.changed_at).ok_or(bad("when messages changed that are known"))?;
        let mut older = Vec::new();
        for _ in 0..frame.older {
            let frame: KnownFrame = frames.message()?;
            older.push(fingerprints(&frame.messages));
        }
        let floor = frame.floor_s.map(|at_s| (at_s, frame.floor_id));
        let known = Known::new(older, fingerprints(&frame.messages), floor);
        state.fingerprints.put(forum, changed_at, known);
    }
    if state.fingerprints.forums() as u64 != forums {
        return Err(bad("messages of a forum are known twice"));
    }
    Ok(())
}

fn fingerprints(bytes: &[u8]) -> Vec<Fingerprint> {
    let (numbers, _) = bytes.as_chunks::<4>();
    let (messages, _) = numbers.as_chunks::<3>();
    let message = |numbers: &[[u8; 4]; 3]| {
        let [at_s, id, hash] = numbers.map(u32::from_le_bytes);
        Fingerprint { at_s, id, hash }
    };
    messages.iter().map(message).collect()
}

const fn bad(what: &'static str) -> BadSnapshot {
    BadSnapshot::Content(what)
}
