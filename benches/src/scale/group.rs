//! The agreed state at any size, made by commands as in a running group.

use bytes::Bytes;
use loop_proto::v1::{self, command::Body, fact, outcome::Kind};
use loop_raft_store::machine::{Bounds, Event, HubState, apply_command, level};

/// Copies of each forum.
pub const COPIES: u32 = 3;
/// Owners and networks that peers are of.
const OWNERS: u32 = 300;
const NETWORKS: u32 = 40;
/// Commands in a millisecond of the log's time.
const COMMANDS_PER_MS: u64 = 100;
/// Forums opened before the log is given up.
const FORUMS_AT_ONCE: u32 = 1_000;
/// Sessions that begin in one forum, which is closed after that: what they wrote there goes with it, and they stay.
const SESSIONS_AT_ONCE: u32 = 5_000;
/// Between the first writes of two sessions: people do not all come in one hour.
const BETWEEN_SESSIONS_MS: u64 = 1_000;
/// More of everything than standard bounds have room for, so that nothing is refused.
const BOUNDS: Bounds = Bounds {
    forums_max: 4_000_000,
    sessions_max: 4_000_000,
    sessions_bytes_max: 8 << 30,
    open_tasks_max: 1_000_000,
    open_tasks_per_forum_max: 1_000_000,
    open_tasks_bytes_max: 8 << 30,
    ..Bounds::STANDARD
};

/// The agreed state, and how to change it.
pub struct Group {
    /// As hubs have it.
    pub state: HubState,
    peers: u32,
    forums: u32,
    sessions: u32,
    commands: u64,
    now_ms: u64,
}

impl Group {
    /// So many peers, at least [`COPIES`], and no forum.
    pub fn of_peers(peers: u32) -> Self {
        let state = HubState::new(BOUNDS);
        let mut group = Self { state, peers, forums: 0, sessions: 0, commands: 0, now_ms: 1 };
        group.apply(Body::RaiseLevel(v1::RaiseLevel { level: level::KNOWN }));
        for peer in 0..peers {
            group.apply(Body::RegisterPeer(v1::RegisterPeer {
                name: "peer".into(),
                secret_hash: Bytes::from([peer.to_be_bytes(); 8].concat()),
                owner: format!("owner {}", peer % OWNERS),
                network: format!("network {}", peer % NETWORKS),
                ..Default::default()
            }));
        }
        group
    }

    /// Opens so many forums, evenly on all peers, each with a message.
    pub fn open_forums(&mut self, count: u32) {
        for number in 0..count {
            let forum_id = self.open_forum(number);
            let (active, status) = (true, v1::MessageStatus::Final.into());
            let message = v1::MessageStored { id: 1, forum_id, active, status, ..Default::default() };
            let kind = Some(fact::Kind::MessageStored(message));
            self.apply(Body::StoreRows(v1::StoreRows {
                forum_id,
                rows: vec![v1::Fact { kind }],
                newest_record: 0,
            }));
            if number % FORUMS_AT_ONCE == 0 {
                self.forget_log();
            }
        }
        self.forums += count;
        self.forget_log();
    }

    /// Has so many people write for the first time.
    pub fn begin_sessions(&mut self, count: u32) {
        for first in (0..count).step_by(SESSIONS_AT_ONCE as usize) {
            let forum_id = self.open_forum(u32::MAX - first);
            for number in first..count.min(first + SESSIONS_AT_ONCE) {
                self.now_ms += BETWEEN_SESSIONS_MS;
                let session_id = session(number);
                self.apply(Body::AppendTask(v1::AppendTask { forum_id, session_id, ..Default::default() }));
            }
            self.apply(Body::CloseForum(v1::CloseForum { forum_id, forced: true }));
            self.forget_log();
        }
        self.sessions += count;
    }

    /// Somebody writes into the forum of this number, from 0.
    pub fn write(&mut self, number: u32) -> Vec<Event> {
        self.apply(Body::AppendTask(self.next_task(number)))
    }

    /// The task of that.
    pub fn next_task(&self, number: u32) -> v1::AppendTask {
        let forum_id = Bounds::STANDARD.forum_id_first + number % self.forums;
        let who = self.commands.wrapping_mul(7_919) % u64::from(self.sessions.max(1));
        let session_id = session(u32::try_from(who).unwrap_or(0));
        let creates_message = true;
        v1::AppendTask { forum_id, session_id, creates_message, ..Default::default() }
    }

    fn open_forum(&mut self, number: u32) -> u32 {
        let key = Bytes::from([number.to_be_bytes(); 4].concat());
        let apart = |copy: u32| copy * self.peers / COPIES;
        let replicas = (0..COPIES).map(|copy| (number % self.peers + apart(copy)) % self.peers + 1).collect();
        match self.answer(Body::OpenForum(v1::OpenForum { key, replicas, ..Default::default() })).0 {
            Kind::ForumOpened(opened) => opened.forum_id,
            other => panic!("opening a forum came to {other:?}"),
        }
    }

    /// Everybody has everything so far, and nobody comes for it any more.
    fn forget_log(&mut self) {
        while self.state.trimmed_through() < self.state.newest() {
            let newest = self.state.newest();
            self.apply(Body::TrimTasks(v1::TrimTasks { through: newest, durable_watermark: newest }));
        }
    }

    /// Applies a command that must not be refused.
    pub fn apply(&mut self, body: Body) -> Vec<Event> {
        self.answer(body).1
    }

    fn answer(&mut self, body: Body) -> (Kind, Vec<Event>) {
        self.commands += 1;
        self.now_ms += u64::from(self.commands.is_multiple_of(COMMANDS_PER_MS));
        let request_id = Bytes::from([self.commands.to_be_bytes(); 2].concat());
        let command = v1::Command { request_id, at_ms: self.now_ms, body: Some(body) };
        let applied = apply_command(&mut self.state, command);
        match applied.outcome.kind {
            Some(kind) if !matches!(kind, Kind::Rejection(_)) => (kind, applied.events),
            refused => panic!("nothing here is to be refused: {refused:?}"),
        }
    }
}

/// The id of a session, as long as PHP's.
fn session(number: u32) -> String {
    format!("session-{number:018}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_what_hubs_of_this_version_keep() {
        let mut group = Group::of_peers(COPIES);
        group.open_forums(5);
        group.begin_sessions(7);
        let counts = group.state.counts();
        assert_eq!((group.state.level(), counts.known_messages), (level::KNOWN, 5));
        assert_eq!((counts.forums, counts.sessions), (5, 7));
    }
}
