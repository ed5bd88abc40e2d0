//! A hub's state machine without its hub: people write, a peer answers, and both are applied as Raft has it done. For measurements that
//! need a hub's state, but not that it came over sockets.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
    ops::Range,
    path::Path,
    sync::Arc,
};

use anyhow::{Result, ensure};
use loop_proto::v1;
use loop_raft_store::{
    adapter::{self, ApplySink, StateMachine, StateReader},
    machine::{Bounds, Event, HubState, Record},
    raft_types::{Entry, HubNode, LeaderId, LogId, Membership, Proposal},
};
use openraft::{EntryPayload, RaftSnapshotBuilder, storage::RaftStateMachine};
use prost::Message;

use crate::writers;

/// The number of its hub.
const HUB: u64 = 1;
/// Who has put all entries into the log: the hub that founds a group, before there was a vote. Whoever leads after that has a later term.
const FOUNDER: LeaderId = LeaderId { term: 0, node_id: HUB };

/// The rest of the hub.
pub struct Nobody;

impl ApplySink for Nobody {
    fn applied(&self, _events: &[Event], _applied_index: u64) {}
    fn replaced(&self, _applied_index: u64) {}
}

/// The machine of a hub that is a group by itself.
pub struct Machine {
    machine: StateMachine,
    /// What it has come to.
    pub state: StateReader,
    /// The last entry of the log.
    index: u64,
}

impl Machine {
    /// One that keeps its snapshots in this folder and goes on from the one that is there. `sink` is told what it applies.
    pub fn open(snapshots: &Path, sink: Arc<dyn ApplySink>, bounds: Bounds) -> Result<Self> {
        let (machine, state) = adapter::open(snapshots, sink, HubState::new(bounds))?;
        Ok(Self { machine, state, index: 0 })
    }

    /// Applies commands.
    pub async fn apply(&mut self, commands: impl Iterator<Item = v1::Command>) -> Result<()> {
        let proposal = |command: v1::Command| Proposal(command.encode_to_vec().into());
        self.append(commands.map(|command| EntryPayload::Normal(proposal(command)))).await
    }

    /// Has all answered that waits for an answer, and then people write: these of all that they write, into so many forums.
    pub async fn write(&mut self, numbers: Range<u64>, forums: u32) -> Result<()> {
        let (first, count) = (numbers.start, numbers.end - numbers.start);
        let open: Vec<Arc<Record>> = self.state.read(|state| state.open_tasks().cloned().collect());
        let answers = open.iter().map(|record| writers::answer(record, writers::time_of(first)));
        let writes = numbers.map(|number| writers::write(number, forums));
        self.apply(answers.chain(writes)).await?;
        // Who is refused has no task, and whose answer is refused still has one.
        let waiting = self.state.read(|state| state.open_tasks().len() as u64);
        ensure!(waiting == count, "the hub has refused something after {first} tasks");
        Ok(())
    }

    /// Leaves all of it in a snapshot, for a hub at these addresses to go on from. How many bytes that has.
    pub async fn leave_to(mut self, hub: HubNode) -> Result<u64> {
        let now = loop_proto::ids::HubTime(std::time::UNIX_EPOCH.elapsed()?.as_millis() as u64);
        self.apply(writers::scrub(HUB, now)).await?;
        let members = Membership::new(vec![BTreeSet::from([HUB])], BTreeMap::from([(HUB, hub)]))?;
        self.append(iter::once(EntryPayload::Membership(members))).await?;
        Ok(self.machine.get_snapshot_builder().await.build_snapshot().await?.snapshot.size())
    }

    async fn append(
        &mut self,
        payloads: impl Iterator<Item = EntryPayload<Proposal, Membership>>,
    ) -> Result<()> {
        let mut entries = Vec::new();
        for payload in payloads {
            self.index += 1;
            entries.push(Ok((Entry { log_id: LogId::new(FOUNDER, self.index), payload }, None)));
        }
        self.machine.apply(tokio_stream::iter(entries)).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_hub_finds_all_that_was_written_in_the_snapshot_that_it_is_left() {
        let folder = tempfile::tempdir().unwrap();
        let mut machine = Machine::open(folder.path(), Arc::new(Nobody), Bounds::FOUNDING).unwrap();
        machine.apply(writers::founding(4)).await.unwrap();
        machine.write(0..50, 4).await.unwrap();
        machine.write(50..60, 4).await.unwrap();
        machine.leave_to(HubNode::default()).await.unwrap();

        let found = Machine::open(folder.path(), Arc::new(Nobody), Bounds::STANDARD).unwrap();
        let (counts, is_founded) = found.state.read(|state| (state.counts(), state.is_founded()));
        assert_eq!((counts.forums, counts.receipts, counts.open_tasks), (4, 50, 10));
        assert!(is_founded, "else whoever leads sets other bounds");
        assert!(found.state.membership().membership().voter_ids().eq([HUB]));
    }
}
