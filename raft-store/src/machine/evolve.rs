//! The sole writer of [`HubState`]. Owns what each change does to the state and its indexes. Cannot fail, and decides
//! nothing: what reaches it has been decided.

use std::sync::Arc;

use loop_atomjump::encryption::MessageKey;
use loop_proto::{
    ids::{EmailKey, ForumId, MessageId, PeerId, RequestId},
    sites::Scope,
    v1,
};
use prost::Message;

use super::{
    accounts::Account,
    aside::Kept,
    bounds::Bounds,
    clock::{self, ClockChange},
    content::ContentFile,
    edits, encryption,
    erasure::{self, ErasureChange},
    event::Event,
    forum::{Access, Forum},
    gap::Gap,
    invitations::Invitation,
    join_codes::CodeStep,
    level,
    mail::MailStep,
    old_plaintext::OldPlaintext,
    open_messages::Step,
    peers::{Peer, PeerState},
    proposals::ProposalOutcome,
    receipts::SeenAnswer,
    recent_changes::RowChange,
    record::{Assignment, FactsBody, Record, RecordBody, TaskBody},
    reminders::Reminders,
    replica::Replica,
    row_forms::EncryptedRows,
    sessions::{Session, SessionKey},
    sites::{Entry, Key},
    state::HubState,
    subscribers, upgrades,
    uploads::UploadStep,
};

/// One decided change.
pub(super) enum Change {
    /// A record joins the log; it says itself what follows from it.
    RecordAppended(Arc<Record>),
    /// A record joins the log whose facts were just read or made: reading them costs, and all wait for it. If it closes its task,
    /// `proposal` brought the answer. `name`: what a draft says its author's name hashes to, else 0.
    FactsAppended {
        record: Arc<Record>,
        facts: Vec<v1::Fact>,
        proposal: Option<RequestId>,
        name: u64,
    },
    /// An assignment record joins the log, and the set of replicas it shows becomes the forum's.
    Reassigned {
        record: Arc<Record>,
        replicas: Vec<Replica>,
    },
    /// A new invitation, or what has become of one.
    InvitationStored(Invitation),
    /// How many replicas a forum shall have.
    ReplicasWanted {
        forum: ForumId,
        wanted: Option<u32>,
    },
    /// What a forum's serving copies lack.
    GapSet {
        forum: ForumId,
        gap: Option<Gap>,
    },
    /// What they lack is given up, and with it the fingerprints, by which every page would be wrong.
    LossAccepted(ForumId),
    /// What a peer may hold.
    PeerStateSet {
        peer: PeerId,
        state: PeerState,
    },
    /// Whether a peer is connected.
    PresenceNoted {
        peer: PeerId,
        connected: bool,
    },
    /// A peer has said what cannot follow from its task.
    PeerBreached {
        peer: PeerId,
        rule: u32,
    },
    /// One of a peer's copies was not what the others are.
    PeerDoubted {
        peer: PeerId,
    },
    /// Whether a peer keeps outdated copies.
    OutdatedKept {
        peer: PeerId,
        is_so: bool,
    },
    /// Neither of both was its fault.
    PeerTrusted {
        peer: PeerId,
    },
    /// Records up to here may be trimmed for the budget alone.
    DurableWatermarkRaised(u64),
    /// A new forum; its assignment record follows.
    ForumOpened(Forum),
    /// A record joins the directory by which a forum is gone.
    ForumClosed(Arc<Record>, ForumId),
    /// A new peer, or new labels or another secret of a known one.
    PeerRegistered(Peer),
    /// A user's record joins the log, and its id is given out.
    UserMade {
        user: u32,
        record: Arc<Record>,
    },
    /// Numbers were taken out of what messages and users are given: these come next.
    IdsSetApart {
        message: u64,
        user: u64,
    },
    /// Forum ids below `next` are not given out any more.
    ForumIdsSkipped {
        next: u32,
    },
    /// A session is new, has changed, or begins its age anew.
    SessionStored(SessionKey, Session),
    /// A session is forgotten at its own word.
    SessionEnded(SessionKey),
    /// A new account, or what has become of one.
    AccountStored(Account),
    /// An account is no more.
    AccountRemoved(EmailKey),
    /// Whoever has opened a forum may decide about it while they have an account.
    ForumOwned {
        forum: ForumId,
        owner: u32,
    },
    /// Whose a forum is, and who may read it.
    AccessSet {
        forum: ForumId,
        access: Access,
    },
    /// What facts of a forum made of the unfinished messages.
    MessageStepped {
        forum: ForumId,
        step: Step,
    },
    /// A hub's proposal is remembered for its retries.
    ProposalMade {
        proposal: RequestId,
        made: ProposalOutcome,
    },
    /// A file joins the manifest, or takes the place of the one of its path.
    ContentPublished {
        path: String,
        file: ContentFile,
    },
    /// A path leaves the manifest.
    ContentRemoved {
        path: String,
    },
    /// What becomes of an uploaded picture.
    UploadStepped(UploadStep),
    /// What becomes of mail that is due.
    MailStepped(MailStep),
    /// What becomes of a join code.
    JoinCodeStepped(CodeStep),
    /// Facts of a forum are kept apart from the log, and those that follow; or none any more.
    KeptAside {
        forum: ForumId,
        kept: Option<Kept>,
    },
    /// A record joins the log that says once more what is kept of its forum.
    SaidAgain(Arc<Record>),
    /// An entry of a site is new, or has changed.
    SiteEntryStored(Arc<Entry>),
    /// One is gone.
    SiteEntryRemoved(Key),
    /// A site has other extras.
    SiteExtrasStored(Scope, Box<v1::SiteExtras>),
    /// What an erasure or a scrub changes.
    Erasure(ErasureChange),
    /// Volunteers must scrub old rows from their files, or have done so.
    OldPlaintextSet(OldPlaintext),
    /// Status has something more or less to remember.
    RemindersSet(Reminders),
    Configured(v1::Configuration),
    /// Whether plugins may change the texts of messages.
    PluginTextsAllowed(bool),
    /// The operator has chosen to serve anybody, or has taken that back.
    OpenByChoice(bool),
    /// Those of a forum's `rows` that were plain at record `as_of` have been stored again, encrypted.
    ForumEncrypted {
        forum: ForumId,
        rows: EncryptedRows,
        as_of: u64,
    },
    /// The key of private messages, or the list of its former keys, is another one.
    MessageKeySet(MessageKey),
    /// What is known about the other secrets has changed.
    SecretsSet(v1::Secrets),
    /// The hubs take over the list of an older forum's subscribers.
    SubscribersAdopted {
        forum: ForumId,
        list: v1::ForumSubscribers,
    },
    /// The log's time is set back, or confirmed.
    Clock(ClockChange),
    /// Other bounds.
    BoundsSet(Bounds),
    /// What a new group begins with has been said.
    Founded,
    /// The group uses what came with this feature level; `proposal` has raised it.
    LevelRaised {
        to: u32,
        proposal: RequestId,
    },
    /// Records up to and including `through` leave the log.
    Trimmed {
        through: u64,
    },
}

/// What time and bounds made due.
pub(super) struct Upkeep {
    /// The new trim point.
    pub trim_through: Option<u64>,
    /// How many sessions lapse.
    pub sessions: usize,
    /// How many answered requests are forgotten.
    pub receipts: usize,
    /// How many proposals are forgotten.
    pub proposals: usize,
    /// How many uploaded pictures go that no message has named.
    pub uploads: usize,
    /// The unfinished messages that go, and the records that remove them.
    pub messages: Vec<(MessageId, Arc<Record>)>,
    /// The entries of sites that have expired.
    pub site_entries: Vec<Key>,
}

/// Makes one change and says what happened.
pub(super) fn evolve(state: &mut HubState, change: Change, events: &mut Vec<Event>) {
    match change {
        Change::RecordAppended(record) => append(state, record, events),
        Change::FactsAppended { record, facts, proposal, name } => {
            append_with(state, record, &facts, proposal, name, events)
        }
        Change::Reassigned { record, replicas } => reassign(state, record, replicas, events),
        Change::InvitationStored(invitation) => store_invitation(state, invitation, events),
        Change::ReplicasWanted { forum, wanted } => state.forums.want_replicas(forum, wanted),
        Change::GapSet { forum, gap } => set_gap(state, forum, gap, events),
        Change::LossAccepted(forum) => accept_loss(state, forum, events),
        Change::PeerStateSet { peer, state: to } => set_peer_state(state, peer, to, events),
        Change::PresenceNoted { peer, connected } => {
            state.peers.note_presence(peer, connected, state.elapsed_time());
        }
        Change::PeerBreached { peer, rule } => {
            state.peers.breached(peer, rule, state.elapsed_time());
            events.push(Event::PeerStateChanged(peer));
        }
        Change::PeerDoubted { peer } => state.peers.doubt(peer, state.elapsed_time()),
        Change::OutdatedKept { peer, is_so } => state.peers.keep_outdated(peer, is_so),
        Change::PeerTrusted { peer } => state.peers.trust(peer),
        Change::DurableWatermarkRaised(through) => state.durable_watermark = through,
        Change::ForumOpened(forum) => {
            events.push(Event::ForumOpened(forum.id));
            state.forums.push(forum);
        }
        Change::ForumClosed(record, forum) => close(state, record, forum, events),
        Change::PeerRegistered(peer) => {
            events.push(Event::PeerRegistered(peer.id));
            state.peers.store(peer);
        }
        Change::UserMade { user, record } => {
            state.next_user = u64::from(user) + 1;
            append(state, record, events);
        }
        Change::IdsSetApart { message, user } => (state.next_message, state.next_user) = (message, user),
        Change::ForumIdsSkipped { next } => state.forums.go_on_from(next.into()),
        Change::SessionStored(id, session) => store_session(state, id, session),
        Change::SessionEnded(id) => state.sessions.remove(&id),
        Change::AccountStored(account) => state.accounts.store(account),
        Change::AccountRemoved(account) => state.accounts.remove(&account),
        Change::ForumOwned { forum, owner } => set_owner(state, forum, owner),
        Change::AccessSet { forum, access } => set_access(state, forum, access),
        Change::MessageStepped { forum, step } => step_message(state, forum, &step),
        Change::ProposalMade { proposal, made } => {
            state.receipts.remember(state.elapsed_time(), proposal, made)
        }
        Change::ContentPublished { path, file } => state.manifest.put(path, file),
        Change::ContentRemoved { path } => state.manifest.remove(&path),
        Change::UploadStepped(step) => step_upload(state, step),
        Change::MailStepped(step) => state.mail.step(step),
        Change::JoinCodeStepped(step) => state.join_codes.step(step),
        Change::KeptAside { forum, kept } => state.aside.set(forum, kept),
        Change::SaidAgain(record) => say_again(state, record, events),
        Change::SiteEntryStored(entry) => state.sites.store(entry),
        Change::SiteEntryRemoved(key) => state.sites.remove(&key),
        Change::SiteExtrasStored(site, extras) => state.sites.store_extras(site, *extras),
        Change::Erasure(change) => erasure::evolve(state, change),
        Change::OldPlaintextSet(left) => state.old_plaintext = left,
        Change::Configured(configuration) => state.configuration = configuration.into(),
        Change::RemindersSet(reminders) => state.reminders = reminders,
        Change::PluginTextsAllowed(is_allowed) => state.plugins_change_texts = is_allowed,
        Change::OpenByChoice(is_open) => state.is_open_by_choice = is_open,
        Change::ForumEncrypted { forum, rows, as_of } => encryption::finish_pass(state, forum, rows, as_of),
        Change::MessageKeySet(key) => state.message_key = Some(key),
        Change::SecretsSet(secrets) => state.secrets = secrets,
        Change::SubscribersAdopted { forum, list } => subscribers::adopt(state, forum, list),
        Change::Clock(change) => clock::evolve(state, change),
        Change::BoundsSet(bounds) => state.bounds = bounds,
        Change::Founded => state.founded = true,
        Change::LevelRaised { to, proposal } => upgrades::raise_level(state, to, proposal),
        Change::Trimmed { through } => trim(state, through, events),
    }
}

/// Hubs round the locations in new posts. An exact one can still come from a backup, or from a post that has waited since an upgrade.
fn store_session(state: &mut HubState, id: SessionKey, session: Session) {
    let rounded = session.with_rounded_location().filter(|_| state.level >= level::RELEASE_0_4);
    state.sessions.store(id, rounded.unwrap_or(session));
}

fn step_message(state: &mut HubState, forum: ForumId, step: &Step) {
    let now = state.elapsed_time();
    if let Some(was_open) = state.open_messages.step(forum, step) {
        state.forums.change(forum, now, |forum| forum.occupancy.follow(step, was_open));
    }
    if let Step::Hidden(message) | Step::Removed(message) = step {
        let deleted = state.uploads.delete_message(*message, forum);
        erasure::note_deleted(state, &deleted);
    }
}

fn step_upload(state: &mut HubState, step: UploadStep) {
    let deleted = state.uploads.step(step);
    erasure::note_deleted(state, &deleted);
}

fn store_invitation(state: &mut HubState, invitation: Invitation, events: &mut Vec<Event>) {
    let id = invitation.id;
    let forgotten = state.invitations.store(invitation, state.bounds.invitations_kept);
    let changed = std::iter::once(id).chain(forgotten);
    events.extend(changed.map(Event::InvitationChanged));
}

fn set_gap(state: &mut HubState, forum: ForumId, gap: Option<Gap>, events: &mut Vec<Event>) {
    if gap.as_ref().is_some_and(|gap| gap.is_covered && gap.missing.is_none()) {
        events.push(Event::RowsReplaced(forum));
    }
    state.forums.set_gap(forum, gap);
}

/// Where no message is missing, the fingerprints are right, and stay.
fn accept_loss(state: &mut HubState, forum: ForumId, events: &mut Vec<Event>) {
    if state.forum(forum).and_then(|forum| forum.gap.as_ref()?.missing) != Some(0) {
        if state.level >= level::RELEASE_0_2 {
            let newest_id = u32::try_from(state.next_message - 1).unwrap_or(u32::MAX);
            edits::forget(state, forum);
            state.fingerprints.restart(forum, (state.now.seconds(), newest_id));
        } else {
            state.fingerprints.forget(forum);
        }
        events.push(Event::RowsReplaced(forum));
    }
    state.forums.set_gap(forum, None);
}

fn set_peer_state(state: &mut HubState, peer: PeerId, to: PeerState, events: &mut Vec<Event>) {
    state.peers.set_state(peer, to);
    events.push(Event::PeerStateChanged(peer));
}

fn set_owner(state: &mut HubState, forum: ForumId, owner: u32) {
    let held = state.forum(forum).map(|forum| forum.access.clone()).unwrap_or_default();
    // Nobody can claim a forum that has an owner.
    let claim = held.claim.after_write(None);
    set_access(state, forum, Access { owner: Some(owner), claim, ..held });
}

/// Lets go of what has lapsed or is above the bounds.
pub(super) fn upkeep(state: &mut HubState, upkeep: Upkeep, events: &mut Vec<Event>) {
    if let Some(through) = upkeep.trim_through {
        trim(state, through, events);
    }
    state.sessions.forget(upkeep.sessions);
    state.receipts.forget_answered(upkeep.receipts);
    state.receipts.forget_proposals(upkeep.proposals);
    state.uploads.forget(upkeep.uploads);
    upkeep.site_entries.iter().for_each(|key| state.sites.remove(key));
    for (message, record) in upkeep.messages {
        let now = state.elapsed_time();
        if let Some(forum) = state.open_messages.lapse(message, now, &state.bounds) {
            let removed = Step::Removed(message);
            state.forums.change(forum, now, |forum| forum.occupancy.follow(&removed, true));
            state.uploads.lapse_message(message, forum);
        }
        append(state, record, events);
    }
}

fn set_access(state: &mut HubState, forum: ForumId, access: Access) {
    let now = state.elapsed_time();
    state.forums.set_access(forum, now, access);
}

fn trim(state: &mut HubState, through: u64, events: &mut Vec<Event>) {
    state.tasks.trim(through);
    events.push(Event::Trimmed { through });
}

fn reassign(state: &mut HubState, record: Arc<Record>, replicas: Vec<Replica>, events: &mut Vec<Event>) {
    let forum = record.forum;
    append(state, record, events);
    let Some(forum) = forum.and_then(|id| state.forum(id)) else { return };
    if forum.replicas != replicas {
        let forum = forum.id;
        encryption::note_dropped_copies(state, forum, &replicas);
        let left = state.forums.set_replicas(forum, replicas);
        events.push(Event::ReplicasChanged { forum, left });
    }
}

fn say_again(state: &mut HubState, record: Arc<Record>, events: &mut Vec<Event>) {
    let id = record.id;
    append(state, record, events);
    // The log's version of the record has its private rows encrypted.
    if let Some(logged) = state.record(id).cloned() {
        state.aside.said_again(logged);
    }
}

/// Whoever waits for one of the tasks that are dropped is told of them what is told of a task that is never answered.
fn close(state: &mut HubState, record: Arc<Record>, id: ForumId, events: &mut Vec<Event>) {
    append(state, record, events);
    encryption::note_dropped_copies(state, id, &[]);
    let Some(forum) = state.forums.remove(id) else { return };
    for task in &forum.open_tasks {
        let Some(record) = state.tasks.close(*task) else { continue };
        let Some(task) = record.task() else { continue };
        state.receipts.withdraw(task.request_id);
        if let Some(message) = task.open_message {
            state.open_messages.end_waiting(message);
        }
    }
    if forum.occupancy.unfinished > 0 {
        let now = state.elapsed_time();
        state.open_messages.lapse_all_of(id, now, &state.bounds);
    }
    let deleted = state.uploads.close_forum(id);
    erasure::note_deleted(state, &deleted);
    state.authors.close_forum(id);
    state.sites.close_forum(forum.key);
    state.aside.set(id, None);
    state.fingerprints.forget(id);
    events.push(Event::ForumClosed(id));
}

fn append(state: &mut HubState, record: Arc<Record>, events: &mut Vec<Event>) {
    let of_forum = record.facts().filter(|_| record.forum.is_some());
    // What is in the log was read before it got there.
    let facts = of_forum.and_then(|body| v1::Facts::decode(body.facts.clone()).ok()).unwrap_or_default();
    append_with(state, record, &facts.facts, None, 0, events);
}

/// The same with its forum's facts, if it holds any.
fn append_with(
    state: &mut HubState,
    mut record: Arc<Record>,
    facts: &[v1::Fact],
    proposal: Option<RequestId>,
    name: u64,
    events: &mut Vec<Event>,
) {
    let forms = encryption::encrypt_record(state, &mut record, facts);
    state.tasks.push(record.clone());
    state.aside.follow(&record);
    follow_messages(state, &record, facts);
    if let Some(forum) = record.forum.filter(|_| state.level >= level::RELEASE_0_2) {
        state.publish_images(forum, facts);
    }
    if let Some(forum) = record.forum.filter(|_| proposal.is_some() && state.level >= level::PREVIEW_1) {
        state.last_said.follow(forum, facts);
    }
    let name = if name == 0 && state.level >= level::RELEASE_2_0 { RowChange::name_in(facts) } else { name };
    if state.level >= level::PREVIEW_2
        && let Some((forum, change)) = record.forum.zip(RowChange::of(facts, name))
    {
        state.recent_changes.push(record.id.get(), forum, change);
    }
    match record.forum {
        Some(forum) => {
            let now = state.elapsed_time();
            state.forums.change(forum, now, |forum| {
                append_to(forum, &record);
                forum.occupancy.forms = forms.unwrap_or(forum.occupancy.forms);
                for fact in facts {
                    edits::follow(forum, fact);
                    subscribers::follow(forum, fact);
                }
            });
        }
        None => state.directory_newest = record.id.get(),
    }
    events.push(Event::RecordAppended(record.clone()));
    match &record.body {
        RecordBody::Task(task) => task_appended(state, &record, task),
        RecordBody::Facts(facts) => facts_appended(state, &record, facts, proposal),
        RecordBody::Assignment(_) | RecordBody::Audit | RecordBody::Closed { .. } => {}
    }
}

/// Whoever has made these facts, all who keep the forum's rows apply them.
fn follow_messages(state: &mut HubState, record: &Record, facts: &[v1::Fact]) {
    if let Some(forum) = record.forum.and_then(|id| state.forums.get(id)) {
        let was_empty = !forum.occupancy.has_any();
        state.fingerprints.follow(forum.id, record.id, facts, was_empty, state.now);
        state.fingerprints.shrink_to(state.bounds.fingerprints_max);
        if state.level >= level::PREVIEW_2 {
            state.authors.follow(forum.id, facts, state.bounds.authors_max);
        }
    }
}

fn append_to(forum: &mut Forum, record: &Record) {
    let before = (forum.oldest_open_task(), forum.epoch);
    forum.newest_record = record.id.get();
    if matches!(record.body, RecordBody::Facts(_)) {
        forum.newest_facts = record.id.get();
    }
    match &record.body {
        RecordBody::Task(_) => {
            forum.open_tasks.insert(record.id);
            forum.tasks_appended += 1;
        }
        RecordBody::Facts(FactsBody { task: Some(task), .. }) => {
            forum.open_tasks.remove(task);
        }
        RecordBody::Facts(_) | RecordBody::Audit | RecordBody::Closed { .. } => {}
        RecordBody::Assignment(assignment) => assign(forum, assignment),
    }
    let oldest = forum.oldest_open_task();
    if (oldest, forum.epoch) != before {
        forum.waits_since = oldest.map(|_| record.id);
    }
}

/// The set of replicas follows in [`reassign`]; a new forum came with it.
fn assign(forum: &mut Forum, assignment: &Assignment) {
    forum.epoch = assignment.epoch;
    forum.primary = assignment.primary;
}

fn task_appended(state: &mut HubState, record: &Record, task: &TaskBody) {
    if let Some(message) = task.message_id {
        state.next_message = u64::from(message.get()) + 1;
    }
    if let Some(forum) = record.forum {
        state.receipts.open(task.request_id, record.id, forum, task.message_id);
    }
    if let Some(message) = task.open_message {
        state.open_messages.begin_waiting(message);
    }
}

fn facts_appended(state: &mut HubState, record: &Record, facts: &FactsBody, proposal: Option<RequestId>) {
    let Some(closed) = facts.task.and_then(|task| state.tasks.close(task)) else { return };
    let Some(task) = closed.task() else { return };
    if let Some(message) = task.open_message {
        state.open_messages.end_waiting(message);
    }
    let peer = facts.peer.or_else(|| Some(state.forum(record.forum?)?.primary));
    if let (Some(peer), Some(proposal)) = (peer, proposal) {
        let answer = SeenAnswer {
            peer,
            record: record.id,
            proposal,
            at: state.elapsed_time(),
            receipt: facts.receipt.clone().unwrap_or_default(),
        };
        state.receipts.answer(task.request_id, &answer);
    }
}
