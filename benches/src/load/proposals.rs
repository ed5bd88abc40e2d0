//! Workload `proposals`: 512-byte commands through the leader's Propose stream, acknowledged when a majority of hubs
//! has them on disk.
//!
//! The command is AuditForum, filled up to its size: an AppendTask needs somebody to answer it, or the bound on open tasks
//! ends the run; a mark is complete in itself, becomes a record on every hub, and is remembered by request id like any other.
//! The marks belong to a forum of the driver's own, held by a peer that was registered but never connects, so that no
//! peer's work is measured and no peer's data is touched.

use std::{collections::HashMap, future::Future, time::Duration};

use anyhow::Result;
use tokio::time::{Instant, timeout};

use super::{
    Figures, Pace, Schedule, Span,
    door::{self, Door},
    peer::{self, Identity},
    system::{System, unique},
};

/// Bytes of one command.
pub const COMMAND_BYTES: usize = 512;

/// Commands under way in an open run; more wait, with their due times.
const OPEN_IN_FLIGHT: usize = 4096;

/// How long the last answers may take.
const DRAIN_WITHIN: Duration = Duration::from_secs(30);

/// A connection over which many commands are under way at once.
pub trait Pipe {
    /// Sends the next command; its answer will carry `seq`.
    fn send(&mut self, seq: u64) -> impl Future<Output = Result<()>>;

    /// The next answer: to which command, and why it was refused, if it was. May be given up and asked for again.
    fn answer(&mut self) -> impl Future<Output = Result<(u64, Result<(), String>)>>;
}

/// Marks in some forums, in turn, through the leader's door.
pub struct Marks {
    door: Door,
    forums: Vec<u32>,
    /// How many were taken.
    pub taken: u64,
}

impl Marks {
    /// In these forums, of which there is one at least.
    pub fn new(door: Door, forums: Vec<u32>) -> Self {
        Self { door, forums, taken: 0 }
    }
}

impl Pipe for Marks {
    async fn send(&mut self, seq: u64) -> Result<()> {
        let forum_id = self.forums[seq as usize % self.forums.len()];
        self.door.send(seq, door::audit_of_size(forum_id, COMMAND_BYTES)).await
    }

    async fn answer(&mut self) -> Result<(u64, Result<(), String>)> {
        let (seq, came_to) = self.door.answer().await?;
        self.taken += u64::from(came_to.is_ok());
        Ok((seq, came_to.map(drop)))
    }
}

/// One run: `in_flight` commands at a time, or as many per second as `pace` says.
pub async fn run(system: &System, pace: Pace, in_flight: usize, span: Span) -> Result<Figures> {
    let mut door = Door::open(system).await?;
    let identity = Identity::new();
    let peer_id = peer::join(system, &identity).await?;
    let forum_id = door.open_forum(&unique("load-forum-"), vec![peer_id]).await?;
    drive(&mut Marks::new(door, vec![forum_id]), pace, in_flight, span).await
}

/// The same on any connection.
pub async fn drive(pipe: &mut impl Pipe, pace: Pace, in_flight: usize, span: Span) -> Result<Figures> {
    let in_flight = if pace == Pace::Closed { in_flight } else { OPEN_IN_FLIGHT };
    let schedule = Schedule::start(pace, span);
    let mut figures = Figures::default();
    let mut under_way: HashMap<u64, Instant> = HashMap::with_capacity(in_flight);
    let (mut seq, mut over) = (1, false);
    while !over || !under_way.is_empty() {
        tokio::select! {
            biased;
            due = schedule.due(), if !over && under_way.len() < in_flight => match due {
                None => over = true,
                Some(due) => {
                    under_way.insert(seq, due);
                    pipe.send(seq).await?;
                    seq += 1;
                }
            },
            answer = timeout(DRAIN_WITHIN, pipe.answer()), if !under_way.is_empty() => {
                let (seq, came_to) = answer??;
                let Some(due) = under_way.remove(&seq) else { continue };
                match came_to {
                    _ if !schedule.counts(due) => {}
                    Ok(()) => figures.answered(due),
                    Err(reason) => figures.failed(reason),
                }
            }
        }
    }
    figures.fail_many(schedule.unserved(), "due, but never made".into());
    Ok(figures)
}
