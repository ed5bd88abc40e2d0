//! The parts of format 1's commands, records and snapshot frames that a migration reads.
//!
//! Field numbers are those of release `e4db57e`. Rows (`v1::Facts`) are encoded as they are today.

use bytes::Bytes;
use prost::Message;

/// An entry of the Raft log. At most one field is set.
#[derive(Message)]
pub struct Command {
    #[prost(message, tag = "4")]
    pub append_task: Option<AppendTask>,
    #[prost(message, tag = "5")]
    pub answer_task: Option<AnswerTask>,
    #[prost(message, tag = "6")]
    pub store_facts: Option<StoreFacts>,
    #[prost(message, tag = "7")]
    pub register_peer: Option<RegisterPeer>,
    #[prost(message, tag = "18")]
    pub set_forum_replicas: Option<SetForumReplicas>,
    #[prost(message, tag = "19")]
    pub set_peer_state: Option<SetPeerState>,
}

#[derive(Message)]
pub struct AppendTask {
    #[prost(bool, tag = "4")]
    pub creates_message: bool,
}

#[derive(Message)]
pub struct AnswerTask {
    #[prost(uint64, tag = "1")]
    pub task_id: u64,
    #[prost(uint64, tag = "4")]
    pub epoch: u64,
    #[prost(bytes = "bytes", tag = "6")]
    pub forum_facts: Bytes,
    #[prost(bytes = "bytes", tag = "7")]
    pub directory_facts: Bytes,
    #[prost(message, repeated, tag = "8")]
    pub sessions: Vec<Session>,
}

/// What a read has changed.
#[derive(Message)]
pub struct StoreFacts {
    #[prost(bytes = "bytes", tag = "4")]
    pub forum_facts: Bytes,
    #[prost(bytes = "bytes", tag = "5")]
    pub directory_facts: Bytes,
    #[prost(message, repeated, tag = "6")]
    pub sessions: Vec<Session>,
}

#[derive(Message)]
pub struct RegisterPeer {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bytes = "bytes", tag = "2")]
    pub secret_hash: Bytes,
    #[prost(string, tag = "3")]
    pub owner: String,
    #[prost(string, tag = "4")]
    pub network: String,
}

#[derive(Message)]
pub struct SetForumReplicas {
    #[prost(uint32, tag = "1")]
    pub forum_id: u32,
    #[prost(uint32, tag = "2")]
    pub replicas: u32,
}

#[derive(Message)]
pub struct SetPeerState {
    #[prost(uint32, tag = "1")]
    pub peer_id: u32,
    #[prost(int32, tag = "2")]
    pub state: i32,
}

#[derive(Message)]
pub struct Session {
    #[prost(string, tag = "1")]
    pub id: String,
    /// In a command, the version that the peer has read; 0: there was no such session.
    #[prost(uint64, tag = "2")]
    pub version: u64,
    /// In PHP's serialisation.
    #[prost(bytes = "bytes", tag = "6")]
    pub data: Bytes,
}

/// An entry of the task log, in a snapshot.
#[derive(Message)]
pub struct Record {
    #[prost(message, tag = "5")]
    pub facts: Option<TaskFacts>,
}

#[derive(Message)]
pub struct TaskFacts {
    #[prost(uint64, optional, tag = "1")]
    pub task_id: Option<u64>,
    #[prost(bytes = "bytes", tag = "4")]
    pub facts: Bytes,
}

/// The first frame of a snapshot. Most fields count the frames of one kind.
#[derive(Message)]
pub struct SnapshotHead {
    #[prost(uint64, tag = "3")]
    pub next_message: u64,
    #[prost(uint64, tag = "6")]
    pub trimmed_through: u64,
    #[prost(uint64, tag = "7")]
    pub peers: u64,
    #[prost(uint64, tag = "8")]
    pub forums: u64,
    #[prost(uint64, tag = "9")]
    pub trimmed_tasks: u64,
    #[prost(uint64, tag = "10")]
    pub records: u64,
    #[prost(uint64, tag = "11")]
    pub open_records: u64,
    #[prost(uint64, tag = "12")]
    pub answered: u64,
    #[prost(uint64, tag = "13")]
    pub proposals: u64,
    #[prost(uint64, tag = "14")]
    pub sessions: u64,
    #[prost(uint64, tag = "16")]
    pub invitations_open: u64,
    #[prost(uint64, tag = "17")]
    pub invitations_ended: u64,
}

/// A peer. Its id is its position among the peers, from 1.
#[derive(Message)]
pub struct PeerFrame {
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(bytes = "bytes", tag = "3")]
    pub secret_hash: Bytes,
    #[prost(string, tag = "4")]
    pub owner: String,
    #[prost(string, tag = "5")]
    pub network: String,
    #[prost(int32, tag = "7")]
    pub state: i32,
}

/// A forum. Its id follows from its position among the forums.
#[derive(Message)]
pub struct ForumFrame {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    #[prost(uint64, tag = "5")]
    pub newest_record: u64,
    #[prost(uint64, tag = "6")]
    pub tasks_appended: u64,
    #[prost(uint32, optional, tag = "8")]
    pub replicas_wanted: Option<u32>,
}

#[derive(Message)]
pub struct SessionFrame {
    #[prost(message, required, tag = "2")]
    pub record: Session,
}
