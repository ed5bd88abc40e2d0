//! What a peer is sent from the log: the records of its forums and of the directory, from its cursor on.
//!
//! The cost depends only on what is sent: the records for each peer are noted when they are applied
//! (`mesh/news.rs`). The log is searched only for a peer that was away or is slow, until it has caught up;
//! after a long absence, an index is asked first (`catch_up.rs`). There are no queues of records.

use std::{collections::BTreeMap, sync::Arc};

use loop_proto::{
    ids::{ForumId, PeerId, TaskId},
    v1,
};
use loop_raft_store::{
    adapter::StateReader,
    machine::{Assignment, Forum, HubState, Record, RecordBody},
};

use crate::mesh::{connection::PeerConnection, presence::Presence};

/// Records looked at in one go while the state is locked for reading.
const SCAN_MAX: usize = 1024;
/// Bytes of records in one message, before the one that reaches it.
const BATCH_BYTES: usize = 1 << 20;

/// The forums a peer was told it holds, by its stream so far: what follows is sent by position in the log and not by
/// what holds by now, so that a peer reads of every change at the place where it happened.
#[derive(Clone, Debug)]
pub struct HeldForums {
    peer: PeerId,
    /// From which record on each of them is sent. A peer that is to get a copy needs nothing from before its
    /// invitation: the copy has it.
    forums: BTreeMap<ForumId, u64>,
    /// The state was told whole as of this record: assignments up to it change nothing.
    told_through: u64,
    /// A work stream carries only the facts of a drafted write. A poll also returns its task.
    skips_drafted_tasks: bool,
}

impl HeldForums {
    /// What `peer` holds by now.
    pub fn now(state: &HubState, peer: PeerId) -> Self {
        Self { skips_drafted_tasks: true, ..Self::of(state, peer, state.forums_of(peer)) }
    }

    /// What `peer` held in the state `began`, of those forums only whose records follow `after` next.
    fn next(state: &HubState, began: &HubState, peer: PeerId, after: u64) -> Self {
        let records = state.records_after(after).take(SCAN_MAX);
        Self::of(began, peer, records.filter_map(|record| began.forum(record.forum?)))
    }

    fn of<'a>(state: &HubState, peer: PeerId, forums: impl Iterator<Item = &'a Forum>) -> Self {
        let from = |forum: &Forum| {
            let joining = forum.replica(peer)?.joining();
            Some((forum.id, joining.map_or(0, |joining| joining.invitation.get())))
        };
        Self {
            peer,
            forums: forums.filter_map(from).collect(),
            told_through: state.newest(),
            skips_drafted_tasks: false,
        }
    }

    /// Whether the peer gets this record. One that gives it a forum or takes one away is for it, too.
    fn takes(&mut self, record: &Record) -> bool {
        if let RecordBody::Closed { forum, .. } = record.body {
            self.forums.remove(&forum);
        }
        let Some(forum) = record.forum else { return true };
        let id = record.id.get();
        let held = self.forums.get(&forum).is_some_and(|from| id >= *from);
        let RecordBody::Assignment(assignment) = &record.body else { return held };
        if id <= self.told_through {
            return held;
        }
        if names(assignment, self.peer) {
            self.forums.entry(forum).or_insert(id);
            return true;
        }
        self.forums.remove(&forum);
        held
    }

    /// Whether this record is the one that invites the peer and it was not told of it yet.
    fn is_invited_by(&self, record: &Record) -> bool {
        let RecordBody::Assignment(assignment) = &record.body else { return false };
        record.id.get() > self.told_through
            && assignment.joining.iter().any(|j| j.peer == self.peer && j.invitation == record.id)
    }
}

fn names(assignment: &Assignment, peer: PeerId) -> bool {
    assignment.replicas.contains(&peer)
        || assignment.draining.contains(&peer)
        || assignment.joining.iter().any(|joining| joining.peer == peer)
}

/// What a peer is sent next.
#[derive(Debug, Default)]
pub struct FeedBatch {
    /// Encoded records, ascending.
    pub records: Vec<bytes::Bytes>,
    /// Nothing else for this peer up to this id.
    pub through: u64,
    /// Whether there is more already.
    pub more: bool,
    /// The last record invites this peer: the forum as of that record.
    pub invited_to: Option<v1::ForumState>,
}

/// The position lies below the trim point: the records after it are gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("records up to {trimmed_through} are gone")]
pub struct Trimmed {
    /// The trim point.
    pub trimmed_through: u64,
}

/// What follows `after` for the peer of this connection.
pub fn next(
    reader: &StateReader,
    presence: &Presence,
    connection: &PeerConnection,
    held: &mut HeldForums,
    after: u64,
) -> Result<FeedBatch, Trimmed> {
    let through = presence.noted_through().max(after);
    if let Some(ids) = connection.news.between(after, through, SCAN_MAX + 1) {
        return reader.read(|state| feed_batch_of_noted(state, held, through, &ids));
    }
    connection.news.begin();
    let feed_batch = feed_batch(reader, held, after)?;
    if !feed_batch.more {
        connection.news.reached_end();
    }
    Ok(feed_batch)
}

/// What follows `after` for a peer that polls: of the forums that it held when it `began` to, which may be very many, and of those that it has
/// got since.
pub fn polled(
    reader: &StateReader,
    began: &HubState,
    peer: PeerId,
    after: u64,
) -> Result<FeedBatch, Trimmed> {
    reader.read(|state| feed_batch_of(state, &mut HeldForums::next(state, began, peer, after), after))
}

/// Reads the log after `after`: the directory, and the forums in `held`. Ends with a record that invites the peer.
fn feed_batch(reader: &StateReader, held: &mut HeldForums, after: u64) -> Result<FeedBatch, Trimmed> {
    reader.read(|state| feed_batch_of(state, held, after))
}

pub(super) fn feed_batch_of(
    state: &HubState,
    held: &mut HeldForums,
    after: u64,
) -> Result<FeedBatch, Trimmed> {
    check_is_kept(state, after)?;
    Ok(gather(state, held, state.records_after(after), state.newest()))
}

/// Whether the log has everything after `after`.
fn check_is_kept(state: &HubState, after: u64) -> Result<(), Trimmed> {
    let trimmed_through = state.trimmed_through();
    if after < trimmed_through { Err(Trimmed { trimmed_through }) } else { Ok(()) }
}

/// What follows `after` of the records that an index has named: up to `through` no others are for the peer. The log goes on behind
/// that.
pub fn feed_batch_of_named(
    state: &HubState,
    held: &mut HeldForums,
    after: u64,
    through: u64,
    ids: &[u64],
) -> Result<FeedBatch, Trimmed> {
    check_is_kept(state, after)?;
    let ids = &ids[ids.partition_point(|id| *id <= after)..];
    let feed_batch = feed_batch_of_noted(state, held, through, &ids[..ids.len().min(SCAN_MAX + 1)])?;
    Ok(FeedBatch { more: true, ..feed_batch })
}

/// The same of the records that were noted for the peer, where nothing else concerns it up to `through`.
fn feed_batch_of_noted(
    state: &HubState,
    held: &mut HeldForums,
    through: u64,
    ids: &[u64],
) -> Result<FeedBatch, Trimmed> {
    let records: Option<Vec<&Arc<Record>>> =
        ids.iter().map(|id| TaskId::new(*id).and_then(|id| state.record(id))).collect();
    let records = records.ok_or(Trimmed { trimmed_through: state.trimmed_through() })?;
    Ok(gather(state, held, records.into_iter(), through))
}

/// As many of these records as one message takes, of those that are for the peer. Behind the last there is none up to `through`.
fn gather<'a>(
    state: &HubState,
    held: &mut HeldForums,
    records: impl Iterator<Item = &'a Arc<Record>>,
    through: u64,
) -> FeedBatch {
    let mut feed_batch = FeedBatch::default();
    let mut bytes = 0;
    for (looked_at, record) in records.enumerate() {
        if looked_at == SCAN_MAX || bytes >= BATCH_BYTES {
            feed_batch.more = true;
            return feed_batch;
        }
        feed_batch.through = record.id.get();
        if !held.takes(record) || held.skips_drafted_tasks && state.is_drafted_task(record) {
            continue;
        }
        bytes += record.encoded.len();
        feed_batch.records.push(record.encoded.clone());
        if held.is_invited_by(record) {
            feed_batch.invited_to = forum_at(state, record);
            feed_batch.more = true;
            return feed_batch;
        }
    }
    feed_batch.through = through;
    feed_batch
}

/// The forum as its assignment `record` left it.
fn forum_at(state: &HubState, record: &Record) -> Option<v1::ForumState> {
    let RecordBody::Assignment(assignment) = &record.body else { return None };
    let forum = state.forum(record.forum?)?;
    let at = record.id.get();
    Some(forum_state(forum, assignment, at, at, |task| state.open_task(task)))
}

/// A forum as a peer is told of it at `as_of`, with its unanswered tasks up to `open_through`, which are in `open_task`.
pub fn forum_state<'a>(
    forum: &Forum,
    assignment: &Assignment,
    as_of: u64,
    open_through: u64,
    open_task: impl Fn(TaskId) -> Option<&'a Arc<Record>>,
) -> v1::ForumState {
    let open = forum.open_tasks.iter().filter(|task| task.get() <= open_through);
    v1::ForumState {
        forum_id: forum.id.get(),
        assignment: Some(assignment.into()),
        as_of,
        open_tasks: open.filter_map(|task| Some(open_task(*task)?.encoded.clone())).collect(),
        more: false,
    }
}

/// The same in as many messages as it takes: a forum may have more open tasks than go into one.
pub fn in_messages(mut forum: v1::ForumState) -> Vec<v1::ForumState> {
    let (mut messages, mut tasks, mut bytes) = (Vec::new(), Vec::new(), 0);
    for task in std::mem::take(&mut forum.open_tasks) {
        if bytes >= BATCH_BYTES {
            let open_tasks = std::mem::take(&mut tasks);
            messages.push(v1::ForumState { open_tasks, more: true, ..forum.clone() });
            bytes = 0;
        }
        bytes += task.len();
        tasks.push(task);
    }
    messages.push(v1::ForumState { open_tasks: tasks, ..forum });
    messages
}

#[cfg(test)]
pub(super) mod tests {
    use loop_proto::v1::command;
    use loop_raft_store::machine::{self, Event, bounds::Bounds};
    use proptest::prelude::*;
    use prost::Message;

    use super::*;
    use crate::mesh::news::Batch;

    pub struct Log {
        pub state: HubState,
        commands: u8,
        events: Vec<Event>,
        /// The one that is open.
        forum: u32,
    }

    pub fn peer(id: u32) -> PeerId {
        PeerId::new(id).unwrap()
    }

    impl Log {
        /// Two peers; forum 1 on the first with one open task: records 1 and 2.
        pub fn new() -> Self {
            let state = HubState::new(Bounds { forum_id_first: 1, ..Bounds::default() });
            let mut log = Self { state, commands: 0, events: Vec::new(), forum: 1 };
            for n in 1..=2 {
                let secret_hash = vec![n; 32].into();
                let register = v1::RegisterPeer { name: "p".into(), secret_hash, ..Default::default() };
                log.apply(command::Body::RegisterPeer(register));
            }
            let open = v1::OpenForum { key: vec![1; 16].into(), replicas: vec![1], ..Default::default() };
            log.apply(command::Body::OpenForum(open));
            log.task();
            log
        }

        fn apply(&mut self, body: command::Body) -> u64 {
            self.commands += 1;
            let request_id = vec![self.commands; 16].into();
            let command = v1::Command { request_id, at_ms: 1, body: Some(body) };
            self.events.extend(machine::apply_command(&mut self.state, command).events);
            self.state.newest()
        }

        fn task(&mut self) -> u64 {
            let task = v1::AppendTask { forum_id: 1, ..Default::default() };
            self.apply(command::Body::AppendTask(task))
        }

        fn invite(&mut self) -> u64 {
            let cause = v1::InvitationCause::Operator.into();
            let invite = v1::InvitePeer { forum_id: 1, target: 2, source: 1, replaces: 0, cause };
            self.apply(command::Body::InvitePeer(invite))
        }

        fn close(&mut self, invitation_id: u64) -> u64 {
            let status = v1::InvitationStatus::Timeout.into();
            let close = v1::CloseInvitation { forum_id: 1, invitation_id, status, reason: 0 };
            self.apply(command::Body::CloseInvitation(close))
        }

        /// One of six things that happen: somebody writes, the second peer is invited or let go, the forum makes place for another.
        pub fn step(&mut self, step: u8) {
            let (forum_id, number) = (self.forum, self.commands);
            let invitation = self.state.open_invitations().next().map(|invitation| invitation.id.get());
            let cause = v1::InvitationCause::Operator.into();
            match (step, invitation) {
                (0 | 1, _) => {
                    let task = v1::AppendTask { forum_id, ..Default::default() };
                    self.apply(command::Body::AppendTask(task));
                }
                (2 | 3, None) => {
                    let invite = v1::InvitePeer { forum_id, target: 2, source: 1, replaces: 0, cause };
                    self.apply(command::Body::InvitePeer(invite));
                }
                (2 | 3, Some(invitation_id)) => {
                    let status = v1::InvitationStatus::Timeout.into();
                    let close = v1::CloseInvitation { forum_id, invitation_id, status, reason: 0 };
                    self.apply(command::Body::CloseInvitation(close));
                }
                (4, _) => {
                    let session_id = format!("session-{number:020}");
                    let task = v1::AppendTask { forum_id, session_id, ..Default::default() };
                    self.apply(command::Body::AppendTask(task));
                }
                _ => {
                    self.apply(command::Body::CloseForum(v1::CloseForum { forum_id, forced: true }));
                    let key = vec![number; 16].into();
                    let open = v1::OpenForum { key, replicas: vec![1], ..Default::default() };
                    self.apply(command::Body::OpenForum(open));
                    self.forum += 1;
                }
            }
        }

        /// The ids sent after a position, where that ends, and whether an invitation is told.
        fn sent(&self, held: &mut HeldForums, after: u64) -> (Vec<u64>, u64, bool) {
            let feed_batch = feed_batch_of(&self.state, held, after).unwrap();
            let id = |record: &bytes::Bytes| v1::Record::decode(record.clone()).unwrap().id;
            (feed_batch.records.iter().map(id).collect(), feed_batch.through, feed_batch.invited_to.is_some())
        }
    }

    #[test]
    fn an_invited_peer_is_told_the_forum_at_that_place_and_gets_what_follows() {
        let mut log = Log::new();
        let mut held = HeldForums::now(&log.state, peer(2));
        let before = log.state.newest();
        let unseen = log.task();
        let invited = log.invite();
        let after = log.task();
        let feed_batch = feed_batch_of(&log.state, &mut held, before).unwrap();
        let told = feed_batch.invited_to.unwrap();
        assert_eq!((feed_batch.records.len(), feed_batch.through, feed_batch.more), (1, invited, true));
        assert_eq!((told.as_of, told.open_tasks.len()), (invited, 2), "the tasks up to {unseen}");
        let joining = &told.assignment.unwrap().joining[0];
        assert_eq!((joining.peer_id, joining.invitation_id), (2, invited));
        assert_eq!(log.sent(&mut held, invited), (vec![after], after, false));
    }

    #[test]
    fn a_peer_that_is_let_go_reads_so_and_nothing_after_it() {
        let mut log = Log::new();
        let invited = log.invite();
        let mut held = HeldForums::now(&log.state, peer(2));
        let task = log.task();
        let closed = log.close(invited);
        let last = log.task();
        assert_eq!(log.sent(&mut held, invited), (vec![task, closed], last, false));
    }

    #[test]
    fn every_peer_reads_that_a_forum_is_closed_and_nothing_of_it_after_that() {
        let mut log = Log::new();
        let (mut holds, mut holds_not) =
            (HeldForums::now(&log.state, peer(1)), HeldForums::now(&log.state, peer(2)));
        let before = log.state.newest();
        let task = log.task();
        let closed = log.apply(command::Body::CloseForum(v1::CloseForum { forum_id: 1, forced: true }));
        assert_eq!(log.sent(&mut holds, before), (vec![task, closed], closed, false));
        assert_eq!(log.sent(&mut holds_not, before), (vec![closed], closed, false));
        assert!(holds.forums.is_empty());
    }

    #[test]
    fn what_was_told_with_the_greeting_is_not_told_again_and_nothing_from_before_the_invitation_is_sent() {
        let mut log = Log::new();
        let invited = log.invite();
        let task = log.task();
        let mut held = HeldForums::now(&log.state, peer(2));
        assert_eq!(log.sent(&mut held, 0), (vec![invited, task], task, false));
        let closed = log.close(invited);
        let again = log.invite();
        assert_eq!(log.sent(&mut held, task), (vec![closed, again], again, true));
    }

    #[test]
    fn a_forum_that_was_given_and_taken_before_the_greeting_is_not_sent() {
        let mut log = Log::new();
        let invited = log.invite();
        let closed = log.close(invited);
        let mut held = HeldForums::now(&log.state, peer(2));
        assert_eq!(log.sent(&mut held, 0), (vec![], closed, false));
    }

    #[test]
    fn a_replica_gets_everything_of_its_forum() {
        let mut log = Log::new();
        let mut held = HeldForums::now(&log.state, peer(1));
        let invited = log.invite();
        assert_eq!(log.sent(&mut held, 0), ((1..=invited).collect(), invited, false));
    }

    #[test]
    fn a_forum_with_more_open_tasks_than_a_message_takes_is_described_in_several() {
        let state = |tasks: usize| v1::ForumState {
            forum_id: 7,
            as_of: 9,
            open_tasks: (0..tasks).map(|task| vec![task as u8; BATCH_BYTES * 2 / 3].into()).collect(),
            ..Default::default()
        };
        assert_eq!(in_messages(state(0)), [state(0)]);
        let messages = in_messages(state(5));
        let parts: Vec<_> = messages.iter().map(|part| (part.open_tasks.len(), part.more)).collect();
        assert_eq!(parts, [(2, true), (2, true), (1, false)]);
        assert!(messages.iter().all(|part| (part.forum_id, part.as_of) == (7, 9)));
        let all: Vec<_> = messages.into_iter().flat_map(|part| part.open_tasks).collect();
        assert!(all == state(5).open_tasks);
    }

    #[test]
    fn a_poll_looks_up_no_more_forums_than_records_however_many_its_peer_holds() {
        let mut log = Log::new();
        for key in 2..=50 {
            let key = vec![key; 16].into();
            log.apply(command::Body::OpenForum(v1::OpenForum {
                key,
                replicas: vec![1],
                ..Default::default()
            }));
        }
        let before = log.state.newest();
        log.task();
        log.invite();
        log.task();
        assert_eq!(HeldForums::now(&log.state, peer(1)).forums.len(), 50);
        let next = |id, after| HeldForums::next(&log.state, &log.state, peer(id), after);
        assert_eq!(next(1, before).forums.len(), 1);
        for after in 0..log.state.newest() {
            for id in [1, 2] {
                let all = log.sent(&mut HeldForums::now(&log.state, peer(id)), after);
                assert_eq!(log.sent(&mut next(id, after), after), all, "p{id} after {after}");
            }
        }
    }

    #[test]
    fn a_peer_that_is_let_go_while_it_polls_reads_so() {
        let mut log = Log::new();
        let invited = log.invite();
        let began = log.state.forums_only();
        let task = log.task();
        let closed = log.close(invited);
        let last = log.task();
        let mut held = HeldForums::next(&log.state, &began, peer(2), invited);
        assert_eq!(log.sent(&mut held, invited), (vec![task, closed], last, false));
    }

    /// Everything that is sent after a position, and where each message ends.
    pub fn sent_all(
        mut after: u64,
        mut next: impl FnMut(u64) -> Result<FeedBatch, Trimmed>,
    ) -> (Vec<bytes::Bytes>, Vec<v1::ForumState>, u64) {
        let (mut records, mut forums) = (Vec::new(), Vec::new());
        loop {
            let feed_batch = next(after).unwrap();
            after = feed_batch.through;
            records.extend(feed_batch.records);
            forums.extend(feed_batch.invited_to);
            if !feed_batch.more {
                return (records, forums, after);
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn what_is_noted_for_a_peer_is_what_it_finds_when_it_goes_through_the_log(
            steps in prop::collection::vec((0..6u8, any::<bool>()), 1..60),
        ) {
            let mut log = Log::new();
            log.events.clear();
            let mut held: Vec<HeldForums> = (1..=2).map(|id| HeldForums::now(&log.state, peer(id))).collect();
            let mut at = log.state.newest();
            for (step, is_last_of_batch) in steps {
                log.step(step);
                if !is_last_of_batch {
                    continue;
                }
                let batch = Batch::of(&std::mem::take(&mut log.events), &log.state);
                prop_assert_eq!(batch.newest.unwrap_or(at), log.state.newest());
                for held in &mut held {
                    let mut read = held.clone();
                    let ids = batch.of_peer(held.peer);
                    let noted = sent_all(at, |after| {
                        let left: Vec<u64> = ids.iter().copied().filter(|id| *id > after).collect();
                        feed_batch_of_noted(&log.state, held, log.state.newest(), &left)
                    });
                    prop_assert_eq!(noted, sent_all(at, |after| feed_batch_of(&log.state, &mut read, after)));
                }
                at = log.state.newest();
            }
        }
    }
}
