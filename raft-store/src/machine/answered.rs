//! The queue of answered requests, each packed into about 55 bytes.
//!
//! A busy hub remembers a million requests, and reads one again only for a retry. As structs, they would take more memory than all its other
//! tables. Copies of the queue share what has not changed, as in `shared`. The packed form never leaves the process.

use std::{collections::VecDeque, sync::Arc};

use loop_proto::{
    ids::{ForumId, HubTime, MessageId, PeerId, RequestId, TaskId},
    v1,
};
use prost::Message;

/// A chunk has this many entries, and is freed when the last of them leaves.
const CHUNK: usize = 256;

/// A client's request that became a task.
#[derive(Clone, PartialEq)]
pub struct SeenRequest {
    /// The task it became.
    pub task: TaskId,
    /// The task's forum.
    pub forum: ForumId,
    /// The message id it was given.
    pub message: Option<MessageId>,
    /// How it was answered; `None` while it is open.
    pub answer: Option<SeenAnswer>,
}

/// The answer that won.
#[derive(Clone, PartialEq)]
pub struct SeenAnswer {
    /// Who executed the task; for a drafted write, the primary that would have.
    pub peer: PeerId,
    /// The record that closed it.
    pub record: TaskId,
    /// The proposal that carried the answer.
    pub proposal: RequestId,
    /// When it was committed, in the log's time without its jumps.
    pub at: HubTime,
    /// What the client is told.
    pub receipt: Arc<v1::Receipt>,
}

/// An entry without its request id. It leaves out what is usual for a drafted post.
#[derive(Message)]
struct Packed {
    #[prost(uint64, tag = "1")]
    task: u64,
    #[prost(uint32, tag = "2")]
    forum: u32,
    /// This is 0 if the request has created no message.
    #[prost(uint32, tag = "3")]
    message: u32,
    #[prost(uint32, tag = "4")]
    peer: u32,
    /// This is unset if the answer's record directly follows the task.
    #[prost(uint64, optional, tag = "5")]
    record: Option<u64>,
    /// This is unset if it equals the request id.
    #[prost(bytes = "vec", optional, tag = "6")]
    proposal: Option<Vec<u8>>,
    #[prost(uint64, tag = "7")]
    at_ms: u64,
    #[prost(uint32, tag = "8")]
    status: u32,
    /// Unless this is set, the receipt's `sid_json` is the id of the message.
    #[prost(bool, tag = "9")]
    has_other_sid: bool,
    #[prost(string, optional, tag = "10")]
    other_sid: Option<String>,
    #[prost(string, optional, tag = "11")]
    lid: Option<String>,
}

/// Returns whether an answer is the record right after its task, as that of a drafted write is.
pub(super) fn follows_task(seen: &SeenRequest, answer: &SeenAnswer) -> bool {
    answer.record.get() - 1 == seen.task.get()
}

fn pack(id: RequestId, seen: &SeenRequest, answer: &SeenAnswer, out: &mut Vec<u8>) {
    let message = seen.message.map_or(0, MessageId::get);
    let has_other_sid = answer.receipt.sid_json != Some(message.to_string());
    let packed = Packed {
        task: seen.task.get(),
        forum: seen.forum.get(),
        message,
        peer: answer.peer.get(),
        record: (!follows_task(seen, answer)).then_some(answer.record.get()),
        proposal: (answer.proposal != id).then(|| answer.proposal.0.to_vec()),
        at_ms: answer.at.0,
        status: answer.receipt.status,
        has_other_sid,
        other_sid: answer.receipt.sid_json.as_ref().filter(|_| has_other_sid).cloned(),
        lid: answer.receipt.lid.clone(),
    };
    out.extend_from_slice(&id.0);
    packed.encode_raw(out);
}

/// An unpacked entry.
pub(super) struct Entry {
    pub id: RequestId,
    /// The request as it was while it was open.
    pub seen: SeenRequest,
    pub answer: SeenAnswer,
}

impl Entry {
    /// Returns the request with its answer.
    pub fn into_request(self) -> SeenRequest {
        SeenRequest { answer: Some(self.answer), ..self.seen }
    }

    fn unpack(bytes: &[u8]) -> Self {
        Self::try_unpack(bytes).expect("only `pack` writes entries")
    }

    fn try_unpack(bytes: &[u8]) -> Option<Self> {
        let (id, rest) = bytes.split_first_chunk::<16>()?;
        let id = RequestId(*id);
        let packed = Packed::decode(rest).ok()?;
        let seen = SeenRequest {
            task: TaskId::new(packed.task)?,
            forum: ForumId::new(packed.forum)?,
            message: MessageId::new(packed.message),
            answer: None,
        };
        let sid_json = if packed.has_other_sid { packed.other_sid } else { Some(packed.message.to_string()) };
        let answer = SeenAnswer {
            peer: PeerId::new(packed.peer)?,
            record: TaskId::new(packed.record.or(packed.task.checked_add(1))?)?,
            proposal: packed.proposal.as_deref().map_or(Some(id), RequestId::from_bytes)?,
            at: HubTime(packed.at_ms),
            receipt: Arc::new(v1::Receipt { status: packed.status, sid_json, lid: packed.lid }),
        };
        Some(Self { id, seen, answer })
    }
}

#[derive(Clone, Default)]
struct Chunk {
    bytes: Vec<u8>,
    /// Where each entry ends in `bytes`.
    ends: Vec<u32>,
}

impl Chunk {
    fn entry(&self, index: usize) -> &[u8] {
        let start = index.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.bytes[start as usize..self.ends[index] as usize]
    }
}

/// Answered requests in the order of their answers. Each has a serial number, which wraps around and differs between hubs.
#[derive(Clone, Default)]
pub(super) struct AnsweredQueue {
    /// All chunks but the last are full.
    chunks: VecDeque<Arc<Chunk>>,
    /// The number of the oldest entry.
    first: u32,
    len: usize,
}

impl PartialEq for AnsweredQueue {
    fn eq(&self, other: &Self) -> bool {
        self.packed().eq(other.packed())
    }
}

impl AnsweredQueue {
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Appends an entry, and returns its number.
    pub fn push(&mut self, id: RequestId, seen: &SeenRequest, answer: &SeenAnswer) -> u32 {
        if self.chunks.back().is_none_or(|chunk| chunk.ends.len() == CHUNK) {
            self.chunks.push_back(Arc::default());
        }
        let chunk = Arc::make_mut(self.chunks.back_mut().expect("there is a chunk by now"));
        pack(id, seen, answer, &mut chunk.bytes);
        chunk.ends.push(chunk.bytes.len() as u32);
        if chunk.ends.len() == CHUNK {
            chunk.bytes.shrink_to_fit();
        }

        self.len += 1;
        self.number_at(self.len - 1)
    }

    /// Removes the oldest entry.
    pub fn pop(&mut self) -> Option<Entry> {
        let oldest = self.get(self.first)?;
        self.first = self.first.wrapping_add(1);
        self.len -= 1;
        if self.popped() == 0 {
            self.chunks.pop_front();
        }
        Some(oldest)
    }

    pub fn get(&self, number: u32) -> Option<Entry> {
        let (chunk, index) = self.locate(number)?;
        Some(Entry::unpack(chunk.entry(index)))
    }

    /// Returns all entries, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = Entry> {
        self.packed().map(Entry::unpack)
    }

    /// Returns the number of the entry for this task, if its answer is the first one after the task in the log.
    pub fn find_next_answer(&self, task: TaskId) -> Option<u32> {
        let mut range = 0..self.len;
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            if self.get(self.number_at(middle))?.answer.record <= task {
                range.start = middle + 1;
            } else {
                range.end = middle;
            }
        }
        let number = self.number_at(range.start);
        (self.get(number)?.seen.task == task).then_some(number)
    }

    /// Returns the number of the entry that has `position` older ones before it.
    pub const fn number_at(&self, position: usize) -> u32 {
        self.first.wrapping_add(position as u32)
    }

    /// Returns how many entries of the first chunk have left.
    const fn popped(&self) -> usize {
        self.first as usize % CHUNK
    }

    fn locate(&self, number: u32) -> Option<(&Chunk, usize)> {
        let position = number.wrapping_sub(self.first) as usize;
        if position >= self.len {
            return None;
        }
        let offset = self.popped() + position;
        Some((&*self.chunks[offset / CHUNK], offset % CHUNK))
    }

    fn packed(&self) -> impl Iterator<Item = &[u8]> {
        let offsets = self.popped()..self.popped() + self.len;
        offsets.map(|offset| self.chunks[offset / CHUNK].entry(offset % CHUNK))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the entry of a drafted post on a server with a million messages.
    fn drafted(serial: u32) -> Entry {
        let id = RequestId(u128::from(serial).to_le_bytes());
        let message = 1_000_000 + serial;
        let task = TaskId::new(4 * u64::from(message)).unwrap();
        let receipt =
            v1::Receipt { status: 200, sid_json: Some(message.to_string()), lid: Some("123456".into()) };
        let answer = SeenAnswer {
            peer: PeerId::new(1).unwrap(),
            record: TaskId::new(task.get() + 1).unwrap(),
            proposal: id,
            at: HubTime(1_800_000_000_000),
            receipt: Arc::new(receipt),
        };
        let forum = ForumId::new(2000).unwrap();
        Entry {
            id,
            seen: SeenRequest { task, forum, message: MessageId::new(message), answer: None },
            answer,
        }
    }

    fn varied(serial: u32) -> Entry {
        let mut entry = drafted(serial);
        match serial % 7 {
            0 => entry.seen.message = None,
            1 => entry.answer.record = TaskId::new(entry.seen.task.get() + 3).unwrap(),
            2 => entry.answer.proposal = RequestId([0; 16]),
            3 => entry.answer.receipt = Arc::default(),
            4 => Arc::make_mut(&mut entry.answer.receipt).sid_json = Some(String::new()),
            5 => Arc::make_mut(&mut entry.answer.receipt).lid = Some(String::new()),
            _ => {}
        }
        entry
    }

    #[test]
    fn entries_come_back_unchanged_while_their_numbers_wrap_around() {
        let mut queue = AnsweredQueue { first: 0_u32.wrapping_sub(CHUNK as u32), ..AnsweredQueue::default() };
        for entry in (0..600).map(varied) {
            let number = queue.push(entry.id, &entry.seen, &entry.answer);
            assert!(queue.get(number).map(Entry::into_request) == Some(entry.into_request()));
        }

        let copy = queue.clone();
        for entry in (0..600).map(varied) {
            let task = entry.seen.task;
            let number = queue.number_at(0);
            assert_eq!(queue.iter().next().map(|oldest| oldest.id), Some(entry.id));
            assert!(queue.pop().unwrap().into_request() == entry.into_request());
            assert!(queue.get(number).is_none());
            assert_eq!(queue.find_next_answer(task), None);
            assert_eq!(copy.find_next_answer(task), Some(number));
        }
        assert_eq!(queue.chunks.len(), 1);
    }

    #[test]
    fn a_drafted_post_takes_at_most_55_bytes() {
        let mut queue = AnsweredQueue::default();
        for entry in (0..CHUNK as u32).map(drafted) {
            queue.push(entry.id, &entry.seen, &entry.answer);
        }
        let chunk = &queue.chunks[0];
        assert!(chunk.bytes.capacity() + 4 * chunk.ends.capacity() <= 55 * CHUNK);
    }
}
