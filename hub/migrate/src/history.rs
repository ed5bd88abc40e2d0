//! What a hub of format 1 knows: its snapshot, and the commands after it. Pure.
//!
//! The state machine of format 1 is not run again. Rows are stored whole, and a message only ever moves from typing to
//! finished to deleted, so facts can be merged in any order, and on top of a peer's copy of any age.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use bytes::{Buf, Bytes};
use loop_proto::v1::{self, MessageStatus, fact::Kind};
use prost::Message;

use crate::{php_session, wire};

/// The first ids that format 1 gives out.
pub const FIRST_FORUM: u32 = 178;
const FIRST_MESSAGE: u64 = 2867;

/// Most replicas of a forum; format 1 rejects a command that asks for more.
const REPLICAS_MAX: u32 = 4;

/// The rows of one forum.
#[derive(Clone, Default)]
pub struct ForumRows {
    pub row: Option<v1::ForumStored>,
    pub subscriptions: BTreeMap<u32, v1::SubscriptionStored>,
    /// A deleted message remains as a row that is not active.
    pub messages: BTreeMap<u32, v1::MessageStored>,
}

impl ForumRows {
    /// Adds what `other` has more, and the messages that it has in a later state.
    pub fn merge(&mut self, other: Self) {
        self.row = self.row.take().or(other.row);
        self.subscriptions.extend(other.subscriptions);
        other.messages.into_values().for_each(|message| self.merge_message(message));
    }

    fn merge_message(&mut self, message: v1::MessageStored) {
        let stage = |row: &v1::MessageStored| (row.status() == MessageStatus::Final, !row.active);
        if self.messages.get(&message.id).is_none_or(|known| stage(known) < stage(&message)) {
            self.messages.insert(message.id, message);
        }
    }
}

/// A forum whose beginning the hubs have forgotten.
pub struct TrimmedForum {
    pub key: Bytes,
    /// The cursor from which a peer's copy has all that the hubs lack.
    pub cursor_needed: u64,
    /// Whether anybody had written in it when the snapshot was taken. In format 1, a read also opens a forum.
    was_written: bool,
}

/// Everything that a migration takes from the hubs.
#[derive(Default)]
pub struct History {
    /// In the order of their ids, from 1.
    pub peers: Vec<wire::PeerFrame>,
    /// The changes that the hubs still have, by forum.
    pub forums: BTreeMap<u32, ForumRows>,
    /// Forums whose earlier changes only peers have.
    pub trimmed: BTreeMap<u32, TrimmedForum>,
    pub users: BTreeMap<u32, v1::UserStored>,
    pub sessions: BTreeMap<String, v1::ImportSession>,
    /// The numbers of replicas that operators have set, by forum.
    pub replicas: BTreeMap<u32, u32>,
    /// No message id above this one was given out.
    pub last_message: u64,
}

impl History {
    /// Reads the frames of a snapshot, if there is one, and the commands that follow it.
    pub fn read(snapshot: Option<Bytes>, commands: Vec<Bytes>) -> Result<Self> {
        let mut history = Self { last_message: FIRST_MESSAGE - 1, ..Self::default() };
        // The hubs log every answer and then reject those of former primaries. A new primary is asked only while a task is
        // open, so the answer with the highest epoch is the one that was accepted.
        let mut epochs = BTreeMap::new();
        if let Some(frames) = snapshot {
            history.read_snapshot(frames, &mut epochs).context("the snapshot is damaged")?;
        }
        let commands: Vec<wire::Command> =
            commands.into_iter().map(wire::Command::decode).collect::<Result<_, _>>()?;
        for answer in commands.iter().filter_map(|command| command.answer_task.as_ref()) {
            let highest = epochs.entry(answer.task_id).or_default();
            *highest = answer.epoch.max(*highest);
        }
        for mut command in commands {
            command.answer_task.take_if(|answer| answer.epoch < epochs[&answer.task_id]);
            history.apply(command)?;
        }
        // A forum's row is its first change. If the hubs still have that, they have all the others.
        history.trimmed.retain(|id, forum| match history.forums.get(id) {
            Some(rows) => rows.row.is_none(),
            None => forum.was_written,
        });
        Ok(history)
    }

    fn read_snapshot(&mut self, mut frames: Bytes, epochs: &mut BTreeMap<u64, u64>) -> Result<()> {
        let frames = &mut frames;
        let head = wire::SnapshotHead::decode(next_frame(frames)?)?;
        self.last_message = head.next_message.saturating_sub(1);
        for _ in 0..head.peers {
            self.peers.push(wire::PeerFrame::decode(next_frame(frames)?)?);
        }
        for (id, _) in (FIRST_FORUM..).zip(0..head.forums) {
            let forum = wire::ForumFrame::decode(next_frame(frames)?)?;
            self.replicas.extend(forum.replicas_wanted.map(|replicas| (id, replicas)));
            if head.trimmed_through > 0 {
                let cursor_needed = forum.newest_record.min(head.trimmed_through);
                let was_written = forum.tasks_appended > 0;
                self.trimmed.insert(id, TrimmedForum { key: forum.key, cursor_needed, was_written });
            }
        }
        skip_frames(frames, [head.invitations_open, head.invitations_ended, head.trimmed_tasks])?;
        for _ in 0..head.records {
            let Some(record) = wire::Record::decode(next_frame(frames)?)?.facts else { continue };
            // This answer was accepted, so no later one is.
            epochs.extend(record.task_id.map(|task| (task, u64::MAX)));
            self.merge_facts(record.facts)?;
        }
        skip_frames(frames, [head.open_records, head.answered, head.proposals])?;
        for _ in 0..head.sessions {
            self.store_session(wire::SessionFrame::decode(next_frame(frames)?)?.record);
        }
        ensure!(frames.is_empty(), "bytes follow its last frame");
        Ok(())
    }

    fn apply(&mut self, command: wire::Command) -> Result<()> {
        // A repeated request is counted too. That only leaves an id unused.
        self.last_message += u64::from(command.append_task.is_some_and(|task| task.creates_message));
        if let Some(answer) = command.answer_task {
            self.merge_facts(answer.directory_facts)?;
            self.merge_facts(answer.forum_facts)?;
            answer.sessions.into_iter().for_each(|session| self.store_session(session));
        }
        if let Some(read) = command.store_facts {
            // Of two first reads in one session, the hubs reject the second.
            let is_stale =
                |session: &wire::Session| session.version == 0 && self.sessions.contains_key(&session.id);
            if !read.sessions.iter().any(is_stale) {
                self.merge_facts(read.directory_facts)?;
                read.sessions.into_iter().for_each(|session| self.store_session(session));
            }
            self.merge_facts(read.forum_facts)?;
        }
        if let Some(wire::RegisterPeer { name, secret_hash, owner, network }) = command.register_peer {
            match self.peers.iter_mut().find(|peer| peer.secret_hash == secret_hash) {
                Some(peer) => (peer.name, peer.owner, peer.network) = (name, owner, network),
                None => self.peers.push(wire::PeerFrame { name, secret_hash, owner, network, state: 0 }),
            }
        }
        if let Some(set) = command.set_peer_state
            && let Some(peer) = self.peers.get_mut((set.peer_id as usize).wrapping_sub(1))
        {
            peer.state = set.state;
        }
        if let Some(set) = command.set_forum_replicas.filter(|set| set.replicas <= REPLICAS_MAX) {
            self.replicas.insert(set.forum_id, set.replicas);
        }
        Ok(())
    }

    fn merge_facts(&mut self, encoded: Bytes) -> Result<()> {
        for fact in v1::Facts::decode(encoded)?.facts {
            match fact.kind {
                Some(Kind::MessageStored(row)) => self.forum(row.forum_id).merge_message(row),
                Some(Kind::MessageRemoved(v1::MessageRemoved { id, forum_id })) => {
                    let status = MessageStatus::Final.into();
                    let deleted =
                        v1::MessageStored { id, forum_id, status, active: false, ..Default::default() };
                    self.forum(forum_id).merge_message(deleted);
                }
                Some(Kind::ForumStored(row)) => drop(self.forum(row.id).row.get_or_insert(row)),
                Some(Kind::SubscriptionStored(row)) => {
                    self.forum(row.forum_id).subscriptions.insert(row.user_id, row);
                }
                Some(Kind::UserStored(row)) => drop(self.users.insert(row.id, row)),
                // Format 1 has no other facts.
                _ => {}
            }
        }
        Ok(())
    }

    fn forum(&mut self, id: u32) -> &mut ForumRows {
        self.forums.entry(id).or_default()
    }

    fn store_session(&mut self, session: wire::Session) {
        if let Some(parsed) = php_session::parse(session.id.clone(), &session.data) {
            self.sessions.insert(session.id, parsed);
        }
    }
}

fn next_frame(frames: &mut Bytes) -> Result<Bytes> {
    let length = prost::decode_length_delimiter(&mut *frames)?;
    ensure!(length <= frames.remaining(), "a frame is cut off");
    Ok(frames.split_to(length))
}

fn skip_frames(frames: &mut Bytes, counts: [u64; 3]) -> Result<()> {
    counts.into_iter().flat_map(|count| 0..count).try_for_each(|_| next_frame(frames).map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(status: MessageStatus, author: u32) -> Kind {
        let (status, author_id) = (status.into(), Some(author));
        let row = v1::MessageStored {
            id: 2867,
            forum_id: 178,
            active: true,
            status,
            author_id,
            ..Default::default()
        };
        Kind::MessageStored(row)
    }

    fn answer(task_id: u64, epoch: u64, fact: Kind) -> Bytes {
        let forum_facts = v1::Facts { facts: vec![v1::Fact { kind: Some(fact) }] }.encode_to_vec().into();
        let answer = wire::AnswerTask { task_id, epoch, forum_facts, ..Default::default() };
        wire::Command { answer_task: Some(answer), ..Default::default() }.encode_to_vec().into()
    }

    fn read(version: u64, user: u32) -> Bytes {
        let data = format!("logged-user|i:{user};").into();
        let sessions = vec![wire::Session { id: "a".into(), version, data }];
        let store = wire::StoreFacts { sessions, ..Default::default() };
        wire::Command { store_facts: Some(store), ..Default::default() }.encode_to_vec().into()
    }

    fn stored(commands: Vec<Bytes>) -> v1::MessageStored {
        History::read(None, commands).unwrap().forums[&178].messages[&2867].clone()
    }

    #[test]
    fn answer_of_a_former_primary_is_ignored() {
        let stale = answer(5, 1, message(MessageStatus::Final, 414));
        let accepted = answer(5, 2, message(MessageStatus::Final, 1414));
        assert_eq!(stored(vec![stale.clone(), accepted.clone()]).author_id, Some(1414));
        assert_eq!(stored(vec![accepted, stale]).author_id, Some(1414));
    }

    #[test]
    fn repeated_answers_neither_reopen_nor_restore_a_message() {
        let typing = answer(5, 1, message(MessageStatus::Typing, 414));
        let finished = answer(7, 1, message(MessageStatus::Final, 414));
        let deleted = answer(9, 1, Kind::MessageRemoved(v1::MessageRemoved { id: 2867, forum_id: 178 }));
        assert_eq!(stored(vec![finished.clone(), typing]).status(), MessageStatus::Final);
        assert!(!stored(vec![finished.clone(), deleted, finished]).active);
    }

    #[test]
    fn second_first_read_does_not_change_the_user_of_a_session() {
        let user = |commands| History::read(None, commands).unwrap().sessions["a"].user_id;
        assert_eq!(user(vec![read(0, 414), read(0, 1414)]), 414);
        assert_eq!(user(vec![read(0, 414), read(3, 1414)]), 1414);
    }

    #[test]
    fn only_trimmed_forums_with_messages_need_a_peer() {
        let head = wire::SnapshotHead { forums: 2, trimmed_through: 50, ..Default::default() };
        let mut frames = head.encode_length_delimited_to_vec();
        for tasks_appended in [0, 3] {
            let forum = wire::ForumFrame { newest_record: 40, tasks_appended, ..Default::default() };
            forum.encode_length_delimited(&mut frames).unwrap();
        }
        let needed = |commands| {
            let trimmed = History::read(Some(frames.clone().into()), commands).unwrap().trimmed;
            trimmed.into_iter().map(|(id, forum)| (id, forum.cursor_needed)).collect::<Vec<_>>()
        };
        assert_eq!(needed(Vec::new()), [(179, 40)]);
        assert_eq!(needed(vec![answer(60, 1, message(MessageStatus::Final, 414))]), [(178, 40), (179, 40)]);
    }

    #[test]
    fn snapshot_that_is_cut_off_is_refused() {
        let head = wire::SnapshotHead { peers: 1, ..Default::default() };
        let error =
            History::read(Some(head.encode_length_delimited_to_vec().into()), Vec::new()).err().unwrap();
        assert_eq!(error.to_string(), "the snapshot is damaged");
    }
}
