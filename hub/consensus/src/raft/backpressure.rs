//! Keeps a follower from taking entries faster than it applies them.
//!
//! openraft reads all entries that are committed at once into memory before it applies the first, and limits its queues by
//! the number of entries. A follower that catches up with an import would therefore hold hundreds of megabytes.

use futures::{Stream, StreamExt};
use loop_raft_store::{
    raft_node::{Append, HubRaftNode},
    raft_types::Entry,
};
use openraft::{EntryPayload, async_runtime::watch::WatchReceiver};

/// A follower receives one chunk of this size while it applies the previous one.
const CHUNK_BYTES: usize = 4 << 20;
/// The memory that an entry takes besides its command.
const ENTRY_BYTES: usize = 128;

/// Passes the appends of one stream on, and pauses while too many of their entries wait to be applied.
pub(super) fn throttle(appends: impl Stream<Item = Append>, raft: HubRaftNode) -> impl Stream<Item = Append> {
    let mut chunks = Chunks::default();
    appends.then(move |append| {
        let wait = chunks.add(&append).map(|index| wait_applied(raft.clone(), index));
        async move {
            if let Some(wait) = wait {
                wait.await;
            }
            append
        }
    })
}

/// Also returns when Raft has stopped.
async fn wait_applied(raft: HubRaftNode, index: u64) {
    let mut metrics = raft.metrics();
    loop {
        let applied = metrics.borrow_watched().last_applied.map_or(0, |id| id.index());
        if applied >= index || metrics.changed().await.is_err() {
            return;
        }
    }
}

/// Divides a stream of appends into chunks.
#[derive(Default)]
struct Chunks {
    /// The size of the current chunk so far.
    bytes: usize,
    /// The last entry that the previous chunk has let the follower apply.
    applicable: Option<u64>,
}

impl Chunks {
    /// Returns the entry that must be applied before Raft gets this append.
    fn add(&mut self, append: &Append) -> Option<u64> {
        self.bytes += append.entries.iter().map(bytes_of).sum::<usize>();
        if self.bytes < CHUNK_BYTES {
            return None;
        }
        self.bytes = 0;

        // An entry that is not committed, or not received, may depend on the very appends that would wait for it.
        let received = append.entries.last().map(|entry| entry.log_id.index());
        let committed = append.leader_commit.map(|id| id.index());
        std::mem::replace(&mut self.applicable, received.min(committed))
    }
}

fn bytes_of(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => ENTRY_BYTES + command.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => ENTRY_BYTES,
    }
}

#[cfg(test)]
mod tests {
    use loop_proto::v1;
    use loop_raft_store::{
        raft_codec::log_id_from_proto,
        raft_types::{Proposal, Vote},
    };

    use super::*;

    /// Makes an append whose one entry fills half of a chunk.
    fn append(index: u64, committed: Option<u64>) -> Append {
        let id = |index| log_id_from_proto(&v1::LogId { term: 1, node_id: 1, index });
        let payload = EntryPayload::Normal(Proposal(vec![0; CHUNK_BYTES / 2].into()));
        Append {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(index - 1)),
            entries: vec![Entry { log_id: id(index), payload }],
            leader_commit: committed.map(id),
        }
    }

    #[test]
    fn a_follower_waits_for_the_previous_chunk_as_far_as_that_is_committed() {
        for (committed, expected) in [
            (Some(1000), [None, None, None, Some(2), None, Some(4)]),
            (Some(3), [None, None, None, Some(2), None, Some(3)]),
            (None, [None; 6]),
        ] {
            let mut chunks = Chunks::default();
            let waits = [1, 2, 3, 4, 5, 6].map(|index| chunks.add(&append(index, committed)));
            assert_eq!(waits, expected, "committed through {committed:?}");
        }
    }
}
