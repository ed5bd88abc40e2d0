//! The way of every command into the log, from any hub: one ordered stream to whichever hub leads.
//!
//! Owns retry. A command that got no answer is sent again, with the same request id, when a leader is known again;
//! that is safe because the machine answers a repetition like the first time. Never decides what to propose.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use loop_proto::v1::{self, command, from_leader, outcome, to_leader};
use metrics::counter;
use prost::Message;
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::yield_now,
    time::{Instant, MissedTickBehavior},
};
use tokio_util::sync::CancellationToken;

use super::{
    door::BATCH_MAX,
    route::{Completion, Routes},
};

/// Most commands of one hub that wait for an answer. More wait in front of [`Proposer::submit`].
const PENDING_MAX: usize = 8192;
/// How long a refused or lost command waits before it is sent again.
const RETRY: Duration = Duration::from_millis(20);

/// Most turns of the runtime for which a question waits for others who are about to ask. Under load each is a fraction of a millisecond.
const TURNS_MAX: usize = 4;

/// Why a command has no outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// No leader took it in time. Nothing was written.
    #[error("no hub leads at the moment")]
    NoLeader,
    /// It was handed to a leader that has not answered. It may still be committed: only the same request id may be
    /// proposed again.
    #[error("the outcome is not known yet")]
    Indeterminate,
    /// This hub is going down. Nothing was written: what may have been is [`ProposeError::Indeterminate`].
    #[error("this hub is shutting down")]
    Closed,
    /// Committed, and refused: it will be refused again while what stands against it does.
    #[error("refused: {}", .0.code().as_str_name())]
    Rejected(v1::Rejection),
}

/// Told a command's outcome, once.
pub type OnOutcome = Box<dyn FnOnce(Result<outcome::Kind, ProposeError>) + Send>;

struct Pending {
    command: bytes::Bytes,
    deadline: Instant,
    on_outcome: OnOutcome,
    /// Whether it is with a leader now.
    in_flight: bool,
    /// Whether a leader it was handed to earlier may have written it.
    maybe_written: bool,
}

impl Pending {
    /// It is not, or no longer known to be, with a leader. `refused`: that leader certainly did not write it.
    fn comes_back(&mut self, refused: bool) {
        self.maybe_written |= self.in_flight && !refused;
        self.in_flight = false;
    }

    /// What is said of it when it is given up: `unwritten` only where it is certain that no leader has written it.
    const fn without_outcome(&self, unwritten: ProposeError) -> ProposeError {
        if self.maybe_written || self.in_flight { ProposeError::Indeterminate } else { unwritten }
    }
}

/// A handle to this hub's proposer. Cheap to clone.
#[derive(Clone)]
pub struct Proposer {
    commands: mpsc::Sender<Pending>,
    read_indexes: mpsc::Sender<Reader>,
    depths: Arc<Depths>,
}

/// How many wait for an answer, as of the driver's last turn.
#[derive(Default)]
struct Depths {
    commands: AtomicUsize,
    readers: AtomicUsize,
}

impl Proposer {
    /// Starts the proposer. It follows `leader` and ends with `shutdown`.
    pub fn start(routes: Routes, leader: watch::Receiver<Option<u64>>, shutdown: CancellationToken) -> Self {
        let (commands, commands_rx) = mpsc::channel(PENDING_MAX);
        let (read_indexes, read_indexes_rx) = mpsc::channel(PENDING_MAX);
        let depths = Arc::<Depths>::default();
        let driver = Driver {
            routes,
            leader,
            route: None,
            generation: 0,
            next_seq: 1,
            pending: BTreeMap::new(),
            waiting: BTreeSet::new(),
            parked: BTreeSet::new(),
            round: None,
            overtaken: VecDeque::new(),
            completions: mpsc::channel(PENDING_MAX),
            depths: depths.clone(),
        };
        tokio::spawn(driver.run(commands_rx, read_indexes_rx, shutdown));
        Self { commands, read_indexes, depths }
    }

    /// Proposes `body`; commands submitted one after another reach the leader in that order. Waits while too many
    /// are pending. `on_outcome` is called exactly once, at the latest after `within`.
    pub async fn submit(
        &self,
        request_id: [u8; 16],
        body: command::Body,
        within: Duration,
        on_outcome: OnOutcome,
    ) {
        let command = v1::Command { request_id: request_id.to_vec().into(), at_ms: 0, body: Some(body) }
            .encode_to_vec();
        let pending = Pending {
            command: command.into(),
            deadline: Instant::now() + within,
            on_outcome,
            in_flight: false,
            maybe_written: false,
        };
        if let Err(mpsc::error::SendError(pending)) = self.commands.send(pending).await {
            let closed = pending.without_outcome(ProposeError::Closed);
            (pending.on_outcome)(Err(closed));
        }
    }

    /// Proposes `body` and waits for its outcome.
    pub async fn propose(
        &self,
        request_id: [u8; 16],
        body: command::Body,
        within: Duration,
    ) -> Result<outcome::Kind, ProposeError> {
        let (tx, rx) = oneshot::channel();
        // The receiver is gone only if the caller gave up; the command itself goes its way.
        let on_outcome = Box::new(|outcome| drop(tx.send(outcome)));
        self.submit(request_id, body, within, on_outcome).await;
        rx.await.unwrap_or(Err(ProposeError::Closed))
    }

    /// A Raft log index at or above everything acknowledged before this call. Calls share round trips. `has_time`: it may come with the
    /// leader's next heartbeat, which is sent anyway.
    pub async fn read_index(&self, within: Duration, has_time: bool) -> Result<u64, ProposeError> {
        let (index, rx) = oneshot::channel();
        // Where nobody leads, and many ask, there is a wait in front of the queue as well.
        let told = async {
            self.read_indexes.send(Reader { index, has_time }).await.ok()?;
            rx.await.ok()
        };
        match tokio::time::timeout(within, told).await {
            Ok(index) => index.ok_or(ProposeError::Closed),
            Err(_) => Err(ProposeError::NoLeader),
        }
    }

    /// What waits for the leader, and what may.
    pub fn held(&self) -> [(&'static str, (usize, usize)); 4] {
        [
            ("commands_queued", (PENDING_MAX - self.commands.capacity(), PENDING_MAX)),
            ("commands_pending", (self.depths.commands.load(Ordering::Relaxed), PENDING_MAX)),
            ("readers_queued", (PENDING_MAX - self.read_indexes.capacity(), PENDING_MAX)),
            ("readers_pending", (self.depths.readers.load(Ordering::Relaxed), PENDING_MAX)),
        ]
    }

    /// Whether a new write would have to wait behind a full queue.
    pub fn is_full(&self) -> bool {
        self.commands.capacity() == 0
    }
}

/// Where the question for a read index is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Asked {
    /// To be sent now.
    NotYet,
    /// On its way.
    Sent,
    /// Refused; sent again at the next retry.
    Parked,
}

/// Somebody who waits for a read index.
struct Reader {
    index: oneshot::Sender<u64>,
    has_time: bool,
}

struct Round {
    seq: u64,
    asked: Asked,
    readers: Vec<Reader>,
}

impl Round {
    /// To be asked for these, and for those who wait still for the answer to an earlier question: a later answer is as good.
    fn new(seq: u64, mut readers: Vec<Reader>, earlier: Option<Self>) -> Self {
        readers.extend(earlier.into_iter().flat_map(|round| round.readers));
        Self { seq, asked: Asked::NotYet, readers }
    }

    /// Nobody of them is in a hurry.
    fn has_time(&self) -> bool {
        self.readers.iter().all(|reader| reader.has_time)
    }
}

struct Driver {
    routes: Routes,
    leader: watch::Receiver<Option<u64>>,
    route: Option<mpsc::Sender<v1::ToLeader>>,
    /// Counts routes, so that what an old one still says is told apart.
    generation: u64,
    next_seq: u64,
    pending: BTreeMap<u64, Pending>,
    /// Pending commands to be sent now, oldest first.
    waiting: BTreeSet<u64>,
    /// Pending commands to be sent at the next retry: at once would spin while nobody leads.
    parked: BTreeSet<u64>,
    round: Option<Round>,
    /// Rounds that were still under way at a retry tick, oldest first. Later readers do not wait for these to return, because a far leader
    /// would then cost them two round trips.
    overtaken: VecDeque<Round>,
    completions: (mpsc::Sender<Completion>, mpsc::Receiver<Completion>),
    depths: Arc<Depths>,
}

impl Driver {
    async fn run(
        mut self,
        mut commands: mpsc::Receiver<Pending>,
        mut readers: mpsc::Receiver<Reader>,
        shutdown: CancellationToken,
    ) {
        let mut retry = tokio::time::interval(RETRY);
        retry.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut new = Vec::new();
        self.reroute();
        loop {
            let room = PENDING_MAX - self.pending.len();
            tokio::select! {
                biased;
                () = shutdown.cancelled() => break,
                Some((generation, completion)) = self.completions.1.recv() => {
                    self.complete(generation, completion);
                    self.drain_completions();
                }
                changed = self.leader.changed() => match changed {
                    Ok(()) => self.reroute(),
                    Err(_) => break,
                },
                // Who comes while a question is under way waits in the queue for the next one, and wakes nobody.
                // Before commands: those may come without end, and this turns itself off until its question is answered. One for which
                // there is time keeps nobody waiting.
                Some(first) = readers.recv(), if self.round.as_ref().is_none_or(Round::has_time) => {
                    others_come(&readers).await;
                    let others = std::iter::from_fn(|| readers.try_recv().ok());
                    let room = PENDING_MAX.saturating_sub(self.readers()).max(1);
                    self.start_round(std::iter::once(first).chain(others).take(room).collect());
                }
                _ = commands.recv_many(&mut new, BATCH_MAX.min(room)), if room > 0 => {
                    for pending in new.drain(..) {
                        self.pending.insert(self.next_seq, pending);
                        self.waiting.insert(self.next_seq);
                        self.next_seq += 1;
                    }
                }
                _ = retry.tick(), if !self.rests() => self.expire(),
            }
            self.send_waiting();
            self.tell_depths();
        }
        for pending in std::mem::take(&mut self.pending).into_values() {
            let closed = pending.without_outcome(ProposeError::Closed);
            (pending.on_outcome)(Err(closed));
        }
    }

    /// Nothing is under way, and there is a route for what comes: until then nothing can be due, and an idle hub sleeps.
    fn rests(&self) -> bool {
        self.route.is_some() && self.pending.is_empty() && self.round.is_none() && self.overtaken.is_empty()
    }

    fn readers(&self) -> usize {
        self.overtaken.iter().chain(&self.round).map(|round| round.readers.len()).sum()
    }

    fn tell_depths(&self) {
        self.depths.commands.store(self.pending.len(), Ordering::Relaxed);
        self.depths.readers.store(self.readers(), Ordering::Relaxed);
    }

    /// Has one new question asked for all readers, because an answer that some wait for will not come.
    fn ask_again(&mut self, when: Asked) {
        let readers: Vec<Reader> = self.overtaken.drain(..).flat_map(|round| round.readers).collect();
        if !readers.is_empty() {
            self.start_round(readers);
        }
        if let Some(round) = &mut self.round {
            round.asked = when;
        }
    }

    /// Opens a route to the hub that leads now. Everything unanswered will be sent again on it.
    fn reroute(&mut self) {
        let leader = *self.leader.borrow_and_update();
        self.generation += 1;
        self.route =
            leader.map(|leader| self.routes.open(leader, self.generation, self.completions.0.clone()));
        self.parked.clear();
        self.pending.values_mut().for_each(|pending| pending.comes_back(false));
        self.waiting = self.pending.keys().copied().collect();
        self.ask_again(Asked::NotYet);
    }

    fn start_round(&mut self, readers: Vec<Reader>) {
        self.round = Some(Round::new(self.next_seq, readers, self.round.take()));
        counter!("loop_read_rounds_total").increment(1);
        self.next_seq += 1;
    }

    /// Sends what waits, oldest first, as far as the route takes it.
    fn send_waiting(&mut self) {
        let Some(route) = &self.route else { return };
        if let Some(round) = self.round.as_mut().filter(|round| round.asked == Asked::NotYet) {
            let question = to_leader::Kind::ReadIndex(!round.has_time());
            // Only now, after all who wait have come: the vote is to say that nobody else led before.
            let vote = self.routes.own_vote(0);
            let question = v1::ToLeader { seq: round.seq, kind: Some(question), vote };
            if route.try_send(question).is_ok() {
                round.asked = Asked::Sent;
            }
        }
        while let Some(seq) = self.waiting.first().copied() {
            if let Some(pending) = self.pending.get_mut(&seq) {
                let command = to_leader::Kind::Command(pending.command.clone());
                if route.try_send(v1::ToLeader { seq, kind: Some(command), vote: None }).is_err() {
                    // Full or broken: the retry tick or the route's end brings us back.
                    return;
                }
                pending.in_flight = true;
            }
            self.waiting.pop_first();
        }
    }

    fn drain_completions(&mut self) {
        for _ in 0..BATCH_MAX {
            match self.completions.1.try_recv() {
                Ok((generation, completion)) => self.complete(generation, completion),
                Err(_) => return,
            }
        }
    }

    fn complete(&mut self, generation: u64, completion: Option<v1::FromLeader>) {
        let Some(v1::FromLeader { seq, kind }) = completion else {
            if generation == self.generation {
                self.route_ended();
            }
            return;
        };
        match kind {
            Some(from_leader::Kind::Outcome(outcome)) => {
                // An outcome is an outcome, whichever route brought it.
                if let Some(pending) = self.pending.remove(&seq) {
                    (pending.on_outcome)(decided(outcome));
                }
            }
            Some(from_leader::Kind::ReadIndex(index)) => {
                // The answer to a later question is as good for those who asked earlier.
                let earlier = self.overtaken.partition_point(|round| round.seq <= seq);
                let answered =
                    self.overtaken.drain(..earlier).chain(self.round.take_if(|round| round.seq == seq));
                for reader in answered.flat_map(|round| round.readers) {
                    let _ = reader.index.send(index);
                }
            }
            Some(from_leader::Kind::Vote(asked)) => self.tell_vote(asked, generation),
            Some(from_leader::Kind::NotLeader(_) | from_leader::Kind::Overloaded(_)) => {
                self.sent_back(seq, generation, true);
            }
            Some(from_leader::Kind::Indeterminate(_)) | None => self.sent_back(seq, generation, false),
        }
    }

    /// The leader wants to know whom this hub votes for. One that hears nothing asks others.
    fn tell_vote(&self, asked: u64, generation: u64) {
        // A later leader may have asked something else by the same number.
        if let Some(route) = self.route.as_ref().filter(|_| generation == self.generation) {
            let _ = route.try_send(v1::ToLeader { seq: 0, kind: None, vote: self.routes.own_vote(asked) });
        }
    }

    fn sent_back(&mut self, seq: u64, generation: u64, refused: bool) {
        if generation != self.generation {
            return;
        }
        if let Some(pending) = self.pending.get_mut(&seq) {
            pending.comes_back(refused);
            self.parked.insert(seq);
        }
        if self.overtaken.iter().chain(&self.round).any(|round| round.seq == seq) {
            self.ask_again(Asked::Parked);
        }
    }

    fn route_ended(&mut self) {
        self.route = None;
        self.waiting.clear();
        self.pending.values_mut().for_each(|pending| pending.comes_back(false));
        self.parked = self.pending.keys().copied().collect();
        self.ask_again(Asked::Parked);
    }

    /// Gives up what is overdue; lets parked commands be sent again.
    fn expire(&mut self) {
        let now = Instant::now();
        let overdue: Vec<u64> =
            self.pending.iter().filter(|(_, p)| p.deadline <= now).map(|(seq, _)| *seq).collect();
        for seq in overdue {
            if let Some(pending) = self.pending.remove(&seq) {
                let error = pending.without_outcome(ProposeError::NoLeader);
                (pending.on_outcome)(Err(error));
            }
        }
        if self.route.is_none() && self.leader.borrow().is_some() {
            self.reroute();
        }
        self.waiting.append(&mut self.parked);
        if let Some(round) = self.round.as_mut().filter(|round| round.asked == Asked::Parked) {
            round.asked = Asked::NotYet;
        }
        for round in self.overtaken.iter_mut().chain(&mut self.round) {
            round.readers.retain(|reader| !reader.index.is_closed());
        }
        self.overtaken.retain(|round| !round.readers.is_empty());
        self.round.take_if(|round| round.readers.is_empty());
        let has_room = self.readers() < PENDING_MAX / 2;
        self.overtaken
            .extend(self.round.take_if(|round| has_room && round.asked == Asked::Sent && !round.has_time()));
    }
}

/// Lets everybody ask who is ready to, so that they share a round trip, for as long as each turn of the runtime brings somebody. An idle hub
/// comes back at once.
async fn others_come(readers: &mpsc::Receiver<Reader>) {
    // After the first turn the runtime knows whose requests have come, but it goes on here before it looks at them: they ask in the next one.
    yield_now().await;
    let mut came = readers.len();
    for _ in 1..TURNS_MAX {
        yield_now().await;
        if readers.len() == came {
            return;
        }
        came = readers.len();
    }
}

/// A committed answer. One that this version does not know may be anything.
fn decided(outcome: v1::Outcome) -> Result<outcome::Kind, ProposeError> {
    match outcome.kind {
        Some(outcome::Kind::Rejection(rejection)) => Err(ProposeError::Rejected(rejection)),
        Some(kind) => Ok(kind),
        None => Err(ProposeError::Indeterminate),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_has_time_keeps_nobody_waiting_and_is_answered_with_them() {
        let reader = |has_time| Reader { index: oneshot::channel().0, has_time };
        let patient = Round::new(1, vec![reader(true)], None);
        assert!(patient.has_time(), "others may have the question asked anew");
        let urgent = Round::new(2, vec![reader(false)], Some(patient));
        assert_eq!((urgent.has_time(), urgent.readers.len()), (false, 2));
    }

    #[tokio::test]
    async fn a_question_waits_for_whoever_is_about_to_ask_and_not_for_ever() {
        let (asks, readers) = mpsc::channel(64);
        let many = tokio::spawn(async move {
            while asks.try_send(Reader { index: oneshot::channel().0, has_time: false }).is_ok() {
                yield_now().await;
            }
        });
        others_come(&readers).await;
        assert!(readers.len() > 2, "one came in each turn");
        assert!(!many.is_finished());
    }

    #[test]
    fn a_command_that_a_leader_may_have_written_is_never_said_to_be_unwritten() {
        let with = |in_flight, maybe_written| Pending {
            command: bytes::Bytes::new(),
            deadline: Instant::now(),
            on_outcome: Box::new(|_| {}),
            in_flight,
            maybe_written,
        };
        let said = |pending: Pending| pending.without_outcome(ProposeError::Closed);
        assert_eq!(said(with(false, false)), ProposeError::Closed);
        assert_eq!(said(with(true, false)), ProposeError::Indeterminate);
        assert_eq!(said(with(false, true)), ProposeError::Indeterminate);
        let mut lost = with(true, false);
        lost.comes_back(false);
        assert_eq!(said(lost), ProposeError::Indeterminate, "its route broke");
        let mut refused = with(true, false);
        refused.comes_back(true);
        assert_eq!(said(refused), ProposeError::Closed, "its hub did not lead");
    }
}
