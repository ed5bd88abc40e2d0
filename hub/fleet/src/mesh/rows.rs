//! Asks peers for rows: which of those that could answer, how long it is waited for, and who is asked next.
//!
//! What a peer says is looked at by whoever asked; an answer that is not taken costs one attempt. Never knows what the rows
//! are for.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream::FuturesUnordered};
use loop_hub_gateway::CallError;
use loop_net::{
    buckets::{Buckets, Pace},
    io::Io,
};
use loop_proto::{ids::PeerId, v1};
use metrics::{counter, histogram};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{parts::Mesh, presence::PeerLocation};

/// A peer that has not answered this long after a round trip is overtaken by a second one, unless answers usually take longer.
const HEDGE_AFTER: Duration = Duration::from_millis(50);
/// Longest wait before a second one is asked.
const HEDGE_AFTER_MAX: Duration = Duration::from_millis(500);

/// Slow peers take part in one choice in so many, because they may have become faster.
const SLOW_ONE_IN: usize = 4;
/// Lines of the log about one peer's rows that cannot be taken. All of them are counted.
const LINES: Pace = Pace { burst: 5, every: Duration::from_secs(60) };
/// Peers whose lines are counted.
const PEERS_MAX: usize = 16_384;

/// The way to peers' rows. Cheap to clone.
#[derive(Clone)]
pub struct PeerRows {
    mesh: Mesh,
    io: Io,
    lines: Arc<Buckets<PeerId>>,
}

/// Who could answer.
pub enum Holders {
    /// These.
    Of(Vec<PeerId>),
    /// Every peer.
    Any,
}

impl Holders {
    fn has(&self, peer: PeerId) -> bool {
        match self {
            Self::Of(peers) => peers.contains(&peer),
            Self::Any => true,
        }
    }
}

impl PeerRows {
    /// The way over these connections.
    pub fn new(mesh: Mesh, io: Io) -> Self {
        Self { mesh, io, lines: Arc::new(Buckets::new(PEERS_MAX)) }
    }

    /// The round trip that timeouts between hubs follow.
    pub fn hub_rtt(&self) -> Duration {
        self.mesh.group.rtt()
    }

    /// Returns those of these peers that are connected.
    pub fn connected(&self, peers: Vec<PeerId>) -> Vec<PeerId> {
        self.mesh.presence.find_all(peers).into_iter().map(|(peer, _)| peer).collect()
    }

    /// Whether one of these peers is connected.
    pub fn is_any_connected(&self, peers: &[PeerId]) -> bool {
        peers.iter().any(|peer| self.mesh.presence.find(*peer).is_some())
    }

    /// Waits until one of these peers is connected, or until the deadline.
    pub async fn wait_for_any(&self, peers: &[PeerId], deadline: Instant) {
        let mut changes = self.mesh.presence.follow_all();
        while !self.is_any_connected(peers) {
            if !matches!(timeout_at(deadline, changes.changed()).await, Ok(Ok(()))) {
                return;
            }
        }
    }

    /// Asks a fast holder, and a further one whenever an answer is overdue, lost or not taken.
    /// `take` says why it does not take one. Returns who has answered, too.
    pub async fn ask<T>(
        &self,
        request: &v1::RowsRequest,
        holders: Holders,
        deadline: Instant,
        take: impl Fn(v1::RowsReply) -> Result<T, &'static str>,
    ) -> Result<(PeerId, T), CallError> {
        let (mut candidates, mut has_waited) = (self.candidates(&holders), false);
        let mut asked = FuturesUnordered::new();
        let mut overdue = Instant::now();
        loop {
            if !candidates.is_empty() && (asked.is_empty() || Instant::now() >= overdue) {
                let (peer, at) = self.take_better(&mut candidates);
                // A silent peer looks slower each time that it is overtaken, and must not be waited for ever longer.
                let delays = candidates.iter().map(|(_, other)| hedge_delay(other));
                let delay = delays.fold(hedge_delay(&at), Duration::min);
                overdue = Instant::now() + self.mesh.rtt_to(&at) + delay;
                asked.push(self.ask_one(peer, at, request.clone()));
            }
            if asked.is_empty() {
                if has_waited || !self.mesh.presence.await_anchor(|peer| holders.has(peer), deadline).await {
                    return Err(CallError::NoPeer);
                }
                (candidates, has_waited) = (self.candidates(&holders), true);
                continue;
            }
            let wake = if candidates.is_empty() { deadline } else { overdue.min(deadline) };
            tokio::select! {
                Some((peer, reply)) = asked.next() => {
                    match reply.filter(|reply| !reply.refused).map(&take) {
                        Some(Ok(taken)) => return Ok((peer, taken)),
                        Some(Err(why)) => {
                            counter!("loop_rows_not_taken_total").increment(1);
                            if self.is_worth_a_line(peer) {
                                tracing::warn!(%peer, why, "a peer has sent rows that cannot be taken");
                            }
                        }
                        None => counter!("loop_rows_unanswered_total").increment(1),
                    }
                    // Nothing is won by waiting for the others before somebody else is asked.
                    overdue = Instant::now();
                }
                () = sleep_until(wake) => {
                    if Instant::now() >= deadline {
                        return Err(CallError::Timeout);
                    }
                    counter!("loop_rows_hedged_total").increment(1);
                }
            }
        }
    }

    fn candidates(&self, holders: &Holders) -> Vec<(PeerId, PeerLocation)> {
        match holders {
            Holders::Of(peers) => self.mesh.presence.find_all(peers.iter().copied()),
            Holders::Any => self.mesh.presence.everyone(),
        }
    }

    /// Whether the log is to say once more that this peer's rows cannot be taken.
    fn is_worth_a_line(&self, peer: PeerId) -> bool {
        self.lines.take(1, &[(peer, LINES)]).is_ok()
    }

    /// This hub's anchor, unless it is much slower than others. Else the better of two fast ones: every hub would rush to the best of all.
    fn take_better(&self, candidates: &mut Vec<(PeerId, PeerLocation)>) -> (PeerId, PeerLocation) {
        let expected: Vec<Duration> = candidates
            .iter()
            .map(|(_, at)| self.mesh.rtt_to(at).max(Duration::from_micros(at.load())))
            .collect();
        let slow = expected.iter().min().copied().unwrap_or_default() + HEDGE_AFTER;
        let mut fast: Vec<usize> = (0..candidates.len()).filter(|at| expected[*at] <= slow).collect();
        let anchor = candidates.iter().position(|(_, at)| at.is_own_anchor());
        // An idle anchor is asked however slow its last answers were.
        if let Some(anchor) = anchor.filter(|at| fast.contains(at) || candidates[*at].1.executing() == 0) {
            return candidates.swap_remove(anchor);
        }
        if fast.len() < candidates.len() && self.io.random_below(SLOW_ONE_IN) == 0 {
            fast = (0..candidates.len()).collect();
        }
        let [first, second] = [(); 2].map(|()| fast[self.io.random_below(fast.len())]);
        let better = if candidates[second].1.load() < candidates[first].1.load() { second } else { first };
        candidates.swap_remove(better)
    }

    async fn ask_one(
        &self,
        peer: PeerId,
        at: PeerLocation,
        request: v1::RowsRequest,
    ) -> (PeerId, Option<v1::RowsReply>) {
        let asked_at = Instant::now();
        counter!("loop_rows_asked_total").increment(1);
        let _timing = Timing { at: &at, asked_at };
        let reply = self.mesh.ask_rows(peer, &at, request).await;
        histogram!("loop_rows_seconds").record(asked_at.elapsed().as_secs_f64());
        (peer, reply)
    }
}

/// Records a latency when it is dropped, so also that of a peer which was overtaken.
struct Timing<'a> {
    at: &'a PeerLocation,
    asked_at: Instant,
}

impl Drop for Timing<'_> {
    fn drop(&mut self) {
        if let PeerLocation::Local(connection) = self.at {
            connection.record_latency(micros(self.asked_at));
        }
    }
}

/// Four times what an answer takes there lately, so that few are asked twice, and never at once.
fn hedge_delay(at: &PeerLocation) -> Duration {
    HEDGE_AFTER.max(Duration::from_micros(at.load() * 4)).min(HEDGE_AFTER_MAX)
}

fn micros(since: Instant) -> u32 {
    u32::try_from(since.elapsed().as_micros()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::{
        super::test_util::{connect, lone_mesh},
        *,
    };

    /// Asks these for rows as of record 7.
    async fn ask(rows: &PeerRows, peers: &[PeerId]) -> Result<(PeerId, u64), CallError> {
        let take = |reply: v1::RowsReply| match reply.as_of {
            7 => Ok(7),
            _ => Err("rows from before the fence"),
        };
        let deadline = Instant::now() + Duration::from_secs(5);
        rows.ask(&v1::RowsRequest::default(), Holders::Of(peers.to_vec()), deadline, take).await
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_is_silent_refuses_or_sends_what_cannot_be_costs_a_reader_one_attempt() {
        let mesh = lone_mesh();
        let as_of = |as_of| v1::RowsReply { as_of, ..Default::default() };
        let silent = connect(&mesh, 1, |_| None);
        let refuses = connect(&mesh, 2, |_| Some(v1::RowsReply { refused: true, ..Default::default() }));
        let lies = connect(&mesh, 3, move |_| Some(as_of(6)));
        let right = connect(&mesh, 4, move |_| Some(as_of(7)));
        let rows = PeerRows::new(mesh, Io::system());
        // Who is asked first is chosen by chance.
        for _ in 0..32 {
            let began = Instant::now();
            assert_eq!(ask(&rows, &[silent, refuses, lies, right]).await, Ok((right, 7)));
            assert!(began.elapsed() < 2 * HEDGE_AFTER, "a second one is asked soon");
        }
        assert_eq!(ask(&rows, &[refuses, lies]).await, Err(CallError::NoPeer));
        assert_eq!(ask(&rows, &[silent]).await, Err(CallError::Timeout));
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_whose_rows_can_never_be_taken_does_not_fill_the_hubs_log() {
        let rows = PeerRows::new(lone_mesh(), Io::system());
        let [eve, ann] = [1, 2].map(|id| PeerId::new(id).unwrap());
        let lines = |peer| (0..1000).filter(|_| rows.is_worth_a_line(peer)).count();
        assert_eq!((lines(eve), lines(eve), lines(ann)), (5, 0, 5));
        advance(LINES.every).await;
        assert_eq!(lines(eve), 1);
    }
}
