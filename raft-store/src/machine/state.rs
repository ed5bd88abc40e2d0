//! The agreed state, as hubs look at it. Changed by `evolve` only.

use std::{fmt, sync::Arc};

use loop_atomjump::encryption::MessageKey;
use loop_proto::{
    breakage::Bug,
    ids::{ForumId, ForumKey, HubTime, MessageId, PeerId, RequestId, TaskId},
    v1::{self, JoinCodeState},
};

use super::{
    accounts::{Account, Accounts},
    aside::Aside,
    authors::Authors,
    bounds::Bounds,
    content::Manifest,
    fingerprints::{Fingerprints, KnownMessages},
    forum::{Forum, Forums},
    forum_index::Holdings,
    gap::Donor,
    invitations::{Invitation, InvitationStatus, Invitations},
    join_codes::{CodeHash, JoinCode, JoinCodes},
    jumps::Clock,
    last_said::LastSaid,
    level,
    mail::Mail,
    old_plaintext::OldPlaintext,
    open_messages::OpenMessages,
    peers::{Peer, PeerState, Peers, Unwanted, away_ms_max},
    receipts::Receipts,
    recent_changes::RecentChanges,
    record::Record,
    reminders::Reminders,
    replica::Replica,
    session_table::Sessions,
    sessions::{self, SessionKey},
    sites::Sites,
    tasks::Tasks,
    tombstones::Tombstones,
    uploads::Uploads,
};

/// Everything the hubs agree on. A clone shares records, forums and sessions with the original.
#[derive(Clone, PartialEq)]
pub struct HubState {
    pub(super) bounds: Bounds,
    /// What a new group was to begin with has been said.
    pub(super) founded: bool,
    pub(super) level: u32,
    pub(super) now: HubTime,
    /// Of the log's time, what it jumped over, milliseconds: time in which nobody is known to have waited.
    pub(super) skew_ms: u64,
    pub(super) clock: Clock,
    pub(super) next_message: u64,
    pub(super) next_user: u64,
    pub(super) directory_newest: u64,
    pub(super) durable_watermark: u64,
    pub(super) old_plaintext: OldPlaintext,
    pub(super) reminders: Reminders,
    pub(super) configuration: Arc<v1::Configuration>,
    /// The operator lets the plugins of listed and trusted peers change the texts of messages.
    pub(super) plugins_change_texts: bool,
    /// The operator has chosen to serve anybody. A new server stores the same policy, so that does not show the choice.
    pub(super) is_open_by_choice: bool,
    /// The server served anybody, and was in use, when it was upgraded to the level at which new ones begin closed.
    pub(super) is_open_since_upgrade: bool,
    pub(super) peers: Peers,
    pub(super) forums: Forums,
    pub(super) invitations: Invitations,
    pub(super) tasks: Tasks,
    pub(super) receipts: Receipts,
    pub(super) sessions: Sessions,
    pub(super) accounts: Accounts,
    pub(super) open_messages: OpenMessages,
    pub(super) manifest: Manifest,
    pub(super) uploads: Uploads,
    pub(super) aside: Aside,
    pub(super) mail: Mail,
    pub(super) join_codes: JoinCodes,
    pub(super) fingerprints: Fingerprints,
    pub(super) message_key: Option<MessageKey>,
    pub(super) secrets: v1::Secrets,
    pub(super) last_said: LastSaid,
    pub(super) recent_changes: RecentChanges,
    pub(super) sites: Sites,
    pub(super) tombstones: Tombstones,
    pub(super) authors: Authors,
}

/// The ids given out next. One above the last when a number range is used up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NextIds {
    /// Next message.
    pub message: u64,
    /// The last message id that may be given out.
    pub message_max: u64,
    /// Next record of the log.
    pub task: u64,
    /// Next user.
    pub user: u64,
    /// Next forum.
    pub forum: u64,
}

/// How much the state holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)] // Each is the number of what it names, or its bytes.
pub struct Counts {
    pub forums: usize,
    pub peers: usize,
    pub open_tasks: usize,
    pub open_tasks_bytes: u64,
    pub records: usize,
    pub records_bytes: u64,
    pub receipts: usize,
    pub receipts_bytes: u64,
    pub proposals: usize,
    pub invitations_open: usize,
    pub invitations_ended: usize,
    pub sessions: usize,
    pub sessions_bytes: u64,
    pub sessions_memory_bytes: u64,
    pub accounts: usize,
    pub open_messages: usize,
    pub content_files: usize,
    pub uploads: usize,
    pub aside: usize,
    pub aside_bytes: u64,
    pub known_messages: usize,
    pub last_said: usize,
}

/// A rule of the state that does not hold. The process must stop: it would answer wrongly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("broken invariant: {0}")]
pub struct BrokenInvariant(pub &'static str);

/// How much it holds; what it holds are other people's secrets.
impl fmt::Debug for HubState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HubState at {} with {:?}, {:?}", self.now.0, self.ids(), self.counts())
    }
}

impl HubState {
    /// The state before the first command.
    pub fn new(bounds: Bounds) -> Self {
        Self {
            bounds,
            founded: false,
            level: level::FIRST,
            now: HubTime::default(),
            skew_ms: 0,
            clock: Clock::default(),
            next_message: u64::from(bounds.message_id_first.max(1)),
            next_user: u64::from(bounds.user_id_first.max(1)),
            directory_newest: 0,
            durable_watermark: 0,
            old_plaintext: OldPlaintext::default(),
            reminders: Reminders::default(),
            configuration: Arc::default(),
            plugins_change_texts: false,
            is_open_by_choice: false,
            is_open_since_upgrade: false,
            peers: Peers::default(),
            forums: Forums::new(bounds.forum_id_first),
            invitations: Invitations::default(),
            tasks: Tasks::default(),
            receipts: Receipts::default(),
            sessions: Sessions::default(),
            accounts: Accounts::default(),
            open_messages: OpenMessages::default(),
            manifest: Manifest::default(),
            uploads: Uploads::default(),
            aside: Aside::default(),
            mail: Mail::default(),
            join_codes: JoinCodes::default(),
            fingerprints: Fingerprints::default(),
            message_key: None,
            secrets: v1::Secrets::default(),
            last_said: LastSaid::default(),
            recent_changes: RecentChanges::default(),
            sites: Sites::default(),
            tombstones: Tombstones::default(),
            authors: Authors::default(),
        }
    }

    /// The files hubs serve from peers.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The pictures that people have uploaded.
    pub fn uploads(&self) -> &Uploads {
        &self.uploads
    }

    /// Forums for which the log does not wait, each with what its copies may lack.
    pub fn aside(&self) -> &Aside {
        &self.aside
    }

    /// Mail that is due.
    pub fn mail(&self) -> &Mail {
        &self.mail
    }

    /// The maxima in force.
    pub fn bounds(&self) -> &Bounds {
        &self.bounds
    }

    /// Whether the bounds were set that the group was to begin with.
    pub fn is_founded(&self) -> bool {
        self.founded
    }

    /// The feature level that the group uses.
    pub fn level(&self) -> u32 {
        self.level
    }

    /// The log's time: that of the newest command.
    pub fn now(&self) -> HubTime {
        self.now
    }

    /// The log's time without its jumps: how long memory is kept is counted in it, so that a leader whose clock is an
    /// hour ahead makes nobody forget what was answered a moment ago.
    pub fn elapsed_time(&self) -> HubTime {
        HubTime(self.now.0.saturating_sub(self.skew_ms))
    }

    /// The time by which sessions age.
    pub(super) fn session_time(&self) -> HubTime {
        if self.level >= level::PREVIEW_1 { self.elapsed_time() } else { self.now }
    }

    /// Returns how long a write must wait from `now`, so that its receipt replaces none before its time. `None`: it need not wait.
    ///
    /// `under_way` counts the writes that are not in the log yet. All may fill only `percent` of the quotas for receipts.
    pub fn wait_for_receipt_ms(&self, now: HubTime, under_way: u64, percent: u64) -> Option<u64> {
        let elapsed_time = HubTime(now.0.max(self.now.0).saturating_sub(self.skew_ms));
        self.receipts.wait_for_room_ms(elapsed_time, &self.bounds, under_way, percent)
    }

    /// The newest record's id; 0: none was ever made.
    pub fn newest(&self) -> u64 {
        self.tasks.newest()
    }

    /// Records up to and including this one are gone from the log.
    pub fn trimmed_through(&self) -> u64 {
        self.tasks.trimmed_through()
    }

    /// The newest record of the directory stream; 0: none.
    pub fn directory_newest(&self) -> u64 {
        self.directory_newest
    }

    /// The forum of that id.
    pub fn forum(&self, id: ForumId) -> Option<&Forum> {
        self.forums.get(id)
    }

    /// The forum whose name has this key.
    pub fn forum_by_key(&self, key: ForumKey) -> Option<ForumId> {
        self.forums.by_key(key)
    }

    /// What is known of a forum's messages, to compare others' rows with; `None`: nothing.
    pub fn known_messages(&self, forum: ForumId) -> Option<KnownMessages> {
        self.fingerprints.of(forum, !self.forum(forum)?.occupancy.has_any())
    }

    /// All forums, by id.
    pub fn forums(&self) -> impl DoubleEndedIterator<Item = &Forum> {
        self.forums.iter()
    }

    /// Forums in which there is nothing, and nothing on its way into them; the one that has been so for longest first.
    pub fn empty_forums(&self) -> impl Iterator<Item = &Forum> {
        self.forums.empty()
    }

    /// Those that have been so for long enough to be closed.
    pub fn forums_to_close(&self) -> impl Iterator<Item = &Forum> {
        let least = self.bounds.empty_forum_age_ms;
        let long_enough = move |forum: &&Forum| {
            forum
                .occupancy
                .empty_since
                .is_some_and(|since| since.0.saturating_add(least) <= self.elapsed_time().0)
        };
        self.empty_forums().take_while(long_enough)
    }

    /// Whether there was a forum of that id, and is no more.
    pub fn was_closed(&self, forum: ForumId) -> bool {
        let was_given_out = (u64::from(self.bounds.forum_id_first.max(1))..self.forums.next_id())
            .contains(&forum.get().into());
        was_given_out && self.forum(forum).is_none()
    }

    /// Forums with an id above `after` (0: all), by id.
    pub fn forums_after(&self, after: u32) -> impl Iterator<Item = &Forum> {
        self.forums.after(after)
    }

    /// Forums of which `peer` has a copy, by id.
    pub fn forums_of(&self, peer: PeerId) -> impl Iterator<Item = &Forum> + '_ {
        self.forums.of_peer(peer)
    }

    /// Forums with a password and an id above `after` (0: all) of which `peer` has a copy, by id.
    pub fn private_forums_of(&self, peer: PeerId, after: u32) -> impl Iterator<Item = &Forum> + '_ {
        self.forums.private_of(peer, after)
    }

    /// Forums of which `peer`'s copy may miss rows if it has none of the records from `first` up to some later one. What else is in a
    /// log it is told whenever it connects. A copy on its way does not survive such a gap.
    pub fn missed_by(&self, peer: PeerId, first: u64) -> impl Iterator<Item = &Forum> + '_ {
        let is_joining = move |forum: &Forum| forum.replica(peer).and_then(Replica::joining).is_some();
        let is_behind = move |forum: &Forum| forum.newest_facts >= first && !Bug::GapForgotten.is_on();
        // Nobody knows which forums the lost end of the log has changed.
        let has_diverged = self.recovery_without(first.saturating_sub(1)).is_some();
        self.forums_of(peer).filter(move |forum| has_diverged || is_behind(forum) || is_joining(forum))
    }

    /// Whether an operator has removed a peer, or there is none of that id.
    pub fn is_removed(&self, peer: PeerId) -> bool {
        self.peer(peer).is_none_or(|peer| peer.state == PeerState::Removed)
    }

    /// Whether the log has all peers that serve a forum as away.
    pub fn is_deserted(&self, forum: &Forum) -> bool {
        !forum.serving().any(|peer| self.peer(peer).is_some_and(Peer::is_present))
    }

    /// Whether a replica that serves no more may do so again at once. One that was replaced has followed the stream. One that is outdated is
    /// the best there is once the peers of all that serve are removed, or if it has all that these lack. One that has made way for a
    /// complete donor takes over again if that leaves before it was verified.
    pub fn may_serve_again(&self, forum: &Forum, replica: &Replica) -> bool {
        let is_covered = forum.gap.as_ref().is_some_and(|gap| gap.is_covered);
        let is_gone =
            |peer| self.is_removed(peer) || is_covered && !self.peer(peer).is_some_and(Peer::is_present);
        let is_best = || forum.donor(replica.peer) == Some(Donor::Complete) || forum.serving().all(is_gone);
        replica.is_replaced() || replica.is_outdated() && is_best()
    }

    /// Forums with an id above `after` (0: all) of which `peer` is the primary, by id.
    pub fn forums_led_by(&self, peer: PeerId, after: u32) -> impl Iterator<Item = &Forum> + '_ {
        self.forums.led_by(peer, after)
    }

    /// Peers that are the primary of some forum, by id.
    pub fn primaries(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.forums.primaries()
    }

    /// Forums with unanswered tasks, by the record since which the oldest has been the next one under the same epoch; from
    /// record `first` on.
    pub fn forums_waiting(&self, first: TaskId) -> impl Iterator<Item = (TaskId, &Forum)> + '_ {
        self.forums.waiting(first)
    }

    /// Forums with a copy that is on its way, was replaced or was not confirmed, or for which a number of copies was asked for.
    pub fn forums_unsettled(&self) -> impl Iterator<Item = &Forum> + '_ {
        self.forums.unsettled()
    }

    /// Forums whose serving copies lack records, with an id above `after` (0: all), by id.
    pub fn forums_with_gap(&self, after: u32) -> impl Iterator<Item = &Forum> + '_ {
        self.forums.with_gap(after)
    }

    /// All forums but those with just so many copies that all serve and were confirmed: there, nothing goes on.
    pub fn forums_not_at_rest_with(&self, copies: usize) -> impl Iterator<Item = &Forum> + '_ {
        self.forums.not_at_rest_with(copies)
    }

    /// How many forums a peer has.
    pub fn holdings(&self, peer: PeerId) -> Holdings {
        self.forums.holdings(peer)
    }

    /// A copy of who holds what, without the log, its tasks, receipts and sessions: what is planned from. Making it costs, and
    /// makes the next changes cost, much less than a clone.
    pub fn holders_only(&self) -> Self {
        Self {
            peers: self.peers.clone(),
            sites: self.sites.clone(),
            invitations: self.invitations.clone(),
            level: self.level,
            message_key: self.message_key.clone(),
            secrets: self.secrets.clone(),
            now: self.now,
            skew_ms: self.skew_ms,
            next_message: self.next_message,
            next_user: self.next_user,
            durable_watermark: self.durable_watermark,
            ..self.forums_only()
        }
    }

    /// A copy of the forums with their copies and indexes, and of how far the log is. It costs little however many there are.
    pub fn forums_only(&self) -> Self {
        Self {
            tasks: Tasks::after(self.newest()),
            forums: self.forums.clone(),
            directory_newest: self.directory_newest,
            ..Self::new(self.bounds)
        }
    }

    /// The peer of that id.
    pub fn peer(&self, id: PeerId) -> Option<&Peer> {
        self.peers.get(id)
    }

    /// For how long a peer is suspended still, milliseconds; 0: it is not.
    pub fn suspended_ms(&self, peer: PeerId) -> u64 {
        let breach = self.peer(peer).and_then(|peer| peer.breach);
        breach.map_or(0, |breach| breach.suspended_ms(self.elapsed_time(), self.bounds.suspension_ms))
    }

    /// Why hubs have nothing to do with a peer; `None`: it is welcome, or unknown.
    pub fn unwanted(&self, peer: PeerId) -> Option<Unwanted> {
        let known = self.peer(peer)?;
        match self.suspended_ms(peer) {
            0 if known.state == PeerState::Removed => Some(Unwanted::Removed),
            0 => self.has_expired(known).then_some(Unwanted::Expired),
            for_ms => Some(Unwanted::Suspended { for_ms }),
        }
    }

    /// Whether a peer was away for so long that its secret is good no more.
    pub(super) fn has_expired(&self, peer: &Peer) -> bool {
        let away_ms = peer.attendance.away_ms(self.elapsed_time());
        self.level >= level::PREVIEW_1 && away_ms.is_some_and(|away| away > away_ms_max(self.level))
    }

    /// All peers, by id.
    pub fn peers(&self) -> impl ExactSizeIterator<Item = &Peer> {
        self.peers.iter()
    }

    /// The peer whose secret, or the one that is to follow, has this SHA-256.
    pub fn peer_by_secret_hash(&self, hash: &[u8; 32]) -> Option<&Peer> {
        self.peers.by_secret(hash)
    }

    /// The codes by which peers join.
    pub fn join_codes(&self) -> &JoinCodes {
        &self.join_codes
    }

    /// The code by which the machine with this secret may join at that time, and its number; else why it may not. One that came by it and
    /// did not hear so may ask again.
    pub fn join_code(
        &self,
        code: &CodeHash,
        secret_hash: &[u8; 32],
        now: HubTime,
    ) -> Result<(u32, &JoinCode), JoinCodeState> {
        let found = self.join_codes.of_hash(code).filter(|(_, code)| code.hub.is_none());
        let (number, code) = found.ok_or(JoinCodeState::Unspecified)?;
        let known = self.peer_by_secret_hash(secret_hash);
        let came_by_it = known.is_some_and(|peer| code.peers.contains(&peer.id));
        let is = code.state(now);
        if came_by_it || is == JoinCodeState::Good { Ok((number, code)) } else { Err(is) }
    }

    /// The invitation of that id, if it is open or still remembered.
    pub fn invitation(&self, id: TaskId) -> Option<&Invitation> {
        self.invitations.get(id)
    }

    /// Invitations under way, oldest first.
    pub fn open_invitations(&self) -> impl Iterator<Item = &Invitation> {
        self.invitations.open()
    }

    /// Invitations under way that ask this peer, oldest first.
    pub fn open_invitations_to(&self, target: PeerId) -> impl Iterator<Item = &Invitation> + '_ {
        self.invitations.open_to(target)
    }

    /// All remembered invitations, newest first.
    pub fn invitations_newest_first(&self) -> impl Iterator<Item = &Invitation> {
        self.invitations.newest_first()
    }

    /// The newest remembered invitation by which a replica of this forum took another one's place.
    pub fn last_completed_move(&self, forum: ForumId) -> Option<&Invitation> {
        let moved = |invitation: &&Invitation| {
            invitation.forum == forum
                && invitation.status == InvitationStatus::Completed
                && invitation.replaces.is_some()
        };
        self.invitations.newest_first().filter(moved).max_by_key(|invitation| invitation.cut_over_at)
    }

    /// Every forum has a serving replica with all records up to this one on disk, as the leaders have said.
    pub fn durable_watermark(&self) -> u64 {
        self.durable_watermark
    }

    /// The newest committed record of a session; `None` also for what cannot be a session id, and for one that was logged in with a
    /// password that its account has no more: nothing of it holds, as if it had logged out.
    pub fn session(&self, id: &str) -> Option<Arc<v1::SessionRecord>> {
        self.live_session(&SessionKey::parse(id)?)
    }

    /// The same.
    pub(super) fn live_session(&self, id: &SessionKey) -> Option<Arc<v1::SessionRecord>> {
        self.logged_in_to(id).map(|(session, _)| session)
    }

    /// The same with the account that it is logged in to, if it is to any. It is over once that has another password than then, or was
    /// deleted, also if there is a new one of its address.
    pub(super) fn logged_in_to(&self, id: &SessionKey) -> Option<(Arc<v1::SessionRecord>, Option<&Account>)> {
        let session = self.sessions.get(id)?;
        if session.email.is_empty() {
            return self.is_live(&session).then_some((session, None));
        }
        let account = self.account_behind(&session)?;
        Some((session, Some(account)))
    }

    /// Returns whether a stored session still holds. It ends with its sign-on, its account, or that account's password.
    pub fn is_live(&self, session: &v1::SessionRecord) -> bool {
        if session.email.is_empty() {
            return !sessions::has_ended(session, self.now);
        }
        self.account_behind(session).is_some()
    }

    /// Returns the account to which a session has logged in, if that still has the password that the session gave.
    fn account_behind(&self, session: &v1::SessionRecord) -> Option<&Account> {
        let account = self.accounts.get(&session.email)?;
        let holds = account.user == session.user_id && account.passwords == session.password_round;
        holds.then_some(account)
    }

    /// Retained records above `after`, in order. Those at or below [`Self::trimmed_through`] are gone.
    pub fn records_after(&self, after: u64) -> impl ExactSizeIterator<Item = &Arc<Record>> + Clone {
        self.tasks.records_after(after)
    }

    /// The retained record of that id.
    pub fn record(&self, id: TaskId) -> Option<&Arc<Record>> {
        self.tasks.record(id)
    }

    /// The unanswered task of that id, retained in the log or not.
    pub fn open_task(&self, id: TaskId) -> Option<&Arc<Record>> {
        self.tasks.open_task(id)
    }

    /// All unanswered tasks, oldest first.
    pub fn open_tasks(&self) -> impl ExactSizeIterator<Item = &Arc<Record>> {
        self.tasks.open_tasks()
    }

    /// Returns whether a client's request is open, or its answer is still remembered.
    pub fn has_request(&self, id: RequestId) -> bool {
        self.receipts.contains(id)
    }

    /// Returns the answer to a client's request, if it is still remembered.
    pub fn receipt(&self, id: RequestId) -> Option<v1::Receipt> {
        Some(Arc::unwrap_or_clone(self.receipts.get(id)?.answer?.receipt))
    }

    /// What became of a client's request, if its task is open or its answer is inside the window.
    pub fn request(&self, id: RequestId) -> Option<(TaskId, Option<MessageId>, Option<Arc<v1::Receipt>>)> {
        let seen = self.receipts.get(id)?;
        Some((seen.task, seen.message, seen.answer.map(|answer| answer.receipt)))
    }

    /// The ids given out next.
    pub fn ids(&self) -> NextIds {
        NextIds {
            message: self.next_message,
            message_max: u64::from(self.bounds.message_id_max),
            task: self.newest().saturating_add(1),
            user: self.next_user,
            forum: self.forums.next_id(),
        }
    }

    /// How much the state holds.
    pub fn counts(&self) -> Counts {
        Counts {
            forums: self.forums.len(),
            peers: self.peers.len(),
            open_tasks: self.tasks.open_tasks().len(),
            open_tasks_bytes: self.tasks.open_bytes(),
            records: self.tasks.log_len(),
            records_bytes: self.tasks.log_bytes(),
            receipts: self.receipts.answered_len(),
            receipts_bytes: self.receipts.answered_bytes(),
            proposals: self.receipts.proposals_len(),
            invitations_open: self.invitations.open_len(),
            invitations_ended: self.invitations.ended_len(),
            sessions: self.sessions.len(),
            sessions_bytes: self.sessions.bytes(),
            sessions_memory_bytes: self.sessions.memory_bytes(),
            accounts: self.accounts.len(),
            open_messages: self.open_messages.len(),
            content_files: self.manifest.len(),
            uploads: self.uploads.len(),
            aside: self.aside.len(),
            aside_bytes: self.aside.bytes(),
            known_messages: self.fingerprints.len(),
            last_said: self.last_said.messages.len(),
        }
    }

    /// Returns the options that have one value for all hubs. Only hubs interpret them, and no decision of the state depends on them.
    pub fn configuration(&self) -> &v1::Configuration {
        &self.configuration
    }

    /// Returns what status must keep reporting.
    pub const fn reminders(&self) -> &Reminders {
        &self.reminders
    }

    /// Notes that a recovery has left placeholders in a forum. It works at any feature level, and is only for a hub that does not run.
    pub fn note_unreadable(&mut self, forum: ForumId) {
        self.reminders.add_unreadable(forum);
    }
}
