//! Group commit: hands the commands of all proposers to Raft together, at the [`Pace`], and tells each proposer its outcomes.
//!
//! Keeps the order in which commands came. Never looks into one.

use std::pin::pin;

use futures::{
    FutureExt, Stream, StreamExt,
    future::OptionFuture,
    stream::{self, FuturesUnordered},
};
use loop_net::traces::Span;
use loop_proto::v1::{self, from_leader};
use loop_raft_store::raft_types::Proposal;
use openraft::raft::WriteOption;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep_until},
};

use super::pace::Pace;
use crate::raft::HubRaftNode;

/// Most parts that wait while Raft takes no more.
const PARTS_MAX: usize = 16;

/// Commands of one proposer that came together.
pub(super) struct Part {
    pub commands: Vec<Proposal>,
    /// For each of them its number, and what it is traced by.
    pub asked: Vec<(u64, Span)>,
    /// Where their outcomes go.
    pub tx: mpsc::Sender<v1::FromLeader>,
}

/// Starts to hand commands to `raft`. Ends when all senders are gone.
pub(super) fn start(raft: HubRaftNode) -> mpsc::Sender<Part> {
    let (tx, rx) = mpsc::channel(PARTS_MAX);
    tokio::spawn(run(raft, rx));
    tx
}

async fn run(raft: HubRaftNode, mut parts: mpsc::Receiver<Part>) {
    let (mut pace, mut waiting, mut rounds) = (Pace::default(), Vec::new(), FuturesUnordered::new());
    loop {
        let known = waiting.len();
        tokio::select! {
            biased;
            Some(round) = rounds.next() => pace.end(round, Instant::now()),
            came = parts.recv_many(&mut waiting, PARTS_MAX) => match came {
                0 => return,
                _ => pace.came(waiting[known..].iter().map(|part| part.commands.len()).sum(), Instant::now()),
            },
            Some(()) = OptionFuture::from(pace.due().map(sleep_until)) => {}
        }
        if let Some(round) = pace.start(Instant::now()) {
            let mut group = std::mem::take(&mut waiting);
            let commands: Vec<_> = group.iter_mut().flat_map(|part| part.commands.drain(..)).collect();
            let written = raft.client_write_many(commands, WriteOption::default()).await;
            // A Raft that has stopped has no outcomes.
            let outcomes = stream::iter(written.ok()).flatten();
            let outcomes = outcomes.map(|outcome| match outcome {
                Ok(Ok(response)) => from_leader::Kind::Outcome(response.response.0),
                Ok(Err(error)) => indeterminate(&error),
                Err(fatal) => indeterminate(&fatal),
            });
            rounds.push(tell(group, outcomes).map(move |()| round));
        }
    }
}

fn indeterminate(why: &dyn std::fmt::Display) -> from_leader::Kind {
    from_leader::Kind::Indeterminate(why.to_string().chars().take(200).collect())
}

/// Waits for the outcome of each command, and has its proposer told. When Raft stops, `outcomes` ends early, and must not be asked again.
async fn tell(group: Vec<Part>, outcomes: impl Stream<Item = from_leader::Kind>) {
    let mut outcomes = pin!(outcomes.fuse());
    for Part { asked, tx, .. } in group {
        let mut told = Vec::with_capacity(asked.len());
        for (seq, span) in asked {
            let kind = outcomes.next().await.unwrap_or_else(|| indeterminate(&"the leader stepped down"));
            span.end(&match &kind {
                from_leader::Kind::Indeterminate(why) => Err(why),
                _ => Ok(()),
            });
            told.push(v1::FromLeader { seq, kind: Some(kind) });
        }
        // By a task of its own: a proposer that does not listen keeps no other waiting.
        tokio::spawn(async move {
            for outcome in told {
                if tx.send(outcome).await.is_err() {
                    return;
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Panics if it is polled again after its end, as an async generator does.
    fn ends_after(outcomes: usize) -> impl Stream<Item = from_leader::Kind> {
        stream::unfold(0, move |told| async move {
            (told < outcomes).then(|| (from_leader::Kind::Outcome(v1::Outcome::default()), told + 1))
        })
    }

    /// Commands with these numbers of a proposer that has room for one outcome.
    fn part(numbers: &[u64]) -> (Part, mpsc::Receiver<v1::FromLeader>) {
        let (tx, rx) = mpsc::channel(1);
        let asked = numbers.iter().map(|seq| (*seq, Span::default())).collect();
        (Part { commands: Vec::new(), asked, tx }, rx)
    }

    /// Each command's number, and whether it is known what came of it.
    async fn told(mut rx: mpsc::Receiver<v1::FromLeader>) -> Vec<(u64, bool)> {
        let mut told = Vec::new();
        while let Some(v1::FromLeader { seq, kind: Some(kind) }) = rx.recv().await {
            told.push((seq, matches!(kind, from_leader::Kind::Outcome(_))));
        }
        told
    }

    #[tokio::test]
    async fn a_raft_that_stops_in_the_middle_of_a_round_leaves_the_rest_indeterminate() {
        let ((first, first_rx), (second, second_rx)) = (part(&[1, 2, 3]), part(&[1]));
        tell(vec![first, second], ends_after(1)).await;
        assert_eq!(told(first_rx).await, [(1, true), (2, false), (3, false)]);
        assert_eq!(told(second_rx).await, [(1, false)]);
    }

    #[tokio::test]
    async fn a_proposer_that_does_not_listen_or_is_gone_keeps_no_other_from_its_outcomes() {
        let ((deaf, _kept), (gone, _), (last, rx)) = (part(&[1, 2, 3]), part(&[4]), part(&[7, 8]));
        tell(vec![deaf, gone, last], ends_after(6)).await;
        assert_eq!(told(rx).await, [(7, true), (8, true)]);
    }
}
