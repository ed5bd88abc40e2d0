//! The leader's door: takes commands from its own and the other hubs' proposers, stamps the time, passes them to the group commit.
//!
//! Owns the clock of the log, which follows most hubs' clocks. Never retries: that is the proposer's.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use loop_net::traces::{Span, Traces};
use loop_proto::{
    ids::RequestId,
    v1::{self, command::Body, from_leader, to_leader},
};
use loop_raft_store::{
    adapter::StateReader,
    machine::{self, UnknownCommand},
    raft_types::Proposal,
};
use parking_lot::Mutex;
use prost::Message;
use tokio::{sync::mpsc, time::Instant};

use super::{
    group_commit::{self, Part},
    lead::Lead,
};
use crate::{
    group::{Group, Stamps},
    raft::{HubRaftNode, VoterLogs},
};

/// Commands taken from a queue, or sent to the leader, in one go.
pub(super) const BATCH_MAX: usize = 512;

/// Takes commands while this hub leads. Cheap to clone.
#[derive(Clone)]
pub struct LeaderIntake {
    raft: HubRaftNode,
    lead: Lead,
    to_raft: mpsc::Sender<Part>,
    state: StateReader,
    group: Arc<Group>,
    /// The newest feature level this hub knows.
    known: u32,
    stamps: Arc<Mutex<Stamps>>,
    traces: Traces,
}

impl LeaderIntake {
    /// A door into `raft`, whose log leads to `state`, for a hub that knows feature levels up to `known`.
    pub fn new(
        raft: HubRaftNode,
        state: StateReader,
        group: Arc<Group>,
        voter_logs: Arc<VoterLogs>,
        known: u32,
        traces: Traces,
    ) -> Self {
        let lead = Lead::new(raft.clone(), group.clone(), voter_logs);
        let to_raft = group_commit::start(raft.clone());
        Self { raft, lead, to_raft, state, group, known, stamps: Arc::default(), traces }
    }

    /// Serves one proposer until it hangs up.
    pub async fn serve(&self, mut rx: mpsc::Receiver<v1::ToLeader>, tx: mpsc::Sender<v1::FromLeader>) {
        let mut batch = Vec::with_capacity(BATCH_MAX);
        while rx.recv_many(&mut batch, BATCH_MAX).await > 0 {
            if !self.raft.is_leader() {
                let leader = self.raft.current_leader().await;
                for ask in batch.drain(..) {
                    let kind = from_leader::Kind::NotLeader(v1::NotLeader { leader });
                    if tx.send(v1::FromLeader { seq: ask.seq, kind: Some(kind) }).await.is_err() {
                        return;
                    }
                }
                continue;
            }
            let (mut asked, mut commands) = (Vec::new(), Vec::new());
            let (level, log_ms, set_back_ms) =
                self.state.read(|state| (state.level(), state.now().0, state.clock().set_back_ms()));
            let at_ms = self.stamp_ms(log_ms, set_back_ms);
            for ask in batch.drain(..) {
                let vote = self.lead.hears(ask.vote, &tx);
                match ask.kind {
                    Some(to_leader::Kind::Command(command)) => {
                        // What it reads are parts of these bytes, and no copies.
                        let read = machine::read_command(command.clone(), self.known);
                        if let Some(no) = refusal(&read, level) {
                            let kind = Some(from_leader::Kind::Outcome(no));
                            if tx.send(v1::FromLeader { seq: ask.seq, kind }).await.is_err() {
                                return;
                            }
                            continue;
                        }
                        asked.push((ask.seq, self.traced(read.ok())));
                        commands.push(Proposal(stamp(&command, at_ms)));
                    }
                    Some(to_leader::Kind::ReadIndex(at_once)) => {
                        tokio::spawn(vouch(self.lead.clone(), (vote, at_once), ask.seq, tx.clone()));
                    }
                    None => {}
                }
            }
            if !commands.is_empty()
                && self.to_raft.send(Part { commands, asked, tx: tx.clone() }).await.is_err()
            {
                return;
            }
        }
    }

    /// A write is on its way into the log, if that is what the command is.
    fn traced(&self, command: Option<v1::Command>) -> Span {
        let is_write =
            |body: &Body| matches!(body, Body::AppendTask(_) | Body::DraftTask(_) | Body::ScreenedTask(_));
        let write = command.filter(|command| command.body.as_ref().is_some_and(is_write));
        self.traces.begin("append", write.and_then(|write| RequestId::from_bytes(&write.request_id)))
    }

    /// The time for commands that come now. It is on the scale that never falls, so one that is under way while the log's time is set
    /// back does not move it forward again.
    fn stamp_ms(&self, log_ms: u64, set_back_ms: u64) -> u64 {
        let monotonic = |at_ms: u64| at_ms.saturating_add(set_back_ms);
        let (own_ms, group_ms) = (self.group.own_clock_ms(), self.group.now_ms(log_ms));
        self.stamps.lock().next(monotonic(log_ms), monotonic(own_ms), group_ms.map(monotonic), Instant::now())
    }
}

/// The no to a command that some hub may not know. In the log it would stop every such hub.
fn refusal(command: &Result<v1::Command, UnknownCommand>, level: u32) -> Option<v1::Outcome> {
    match command {
        Ok(command) => machine::check_level(level, command),
        Err(UnknownCommand) => Some(machine::malformed()),
    }
}

/// Appends the leader's time. Protobuf reads a field given twice as its last value, so the command need not be written anew.
fn stamp(command: &[u8], at_ms: u64) -> Bytes {
    let mut stamped = BytesMut::with_capacity(command.len() + 12);
    stamped.extend_from_slice(command);
    let stamp = v1::Command { at_ms, ..v1::Command::default() };
    stamp.encode(&mut stamped).expect("BytesMut grows as needed");
    stamped.freeze()
}

/// Answers whoever wants to read.
async fn vouch(
    lead: Lead,
    (vote, at_once): (Option<v1::HubVote>, bool),
    seq: u64,
    tx: mpsc::Sender<v1::FromLeader>,
) {
    let kind = Some(lead.answer(vote, at_once).await);
    // A caller that has hung up asks again elsewhere.
    let _ = tx.send(v1::FromLeader { seq, kind }).await;
}
