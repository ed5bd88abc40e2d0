//! Failover time: from the signal that stops the leader until a post sent after it is acknowledged.
//!
//! Earlier posts do not end the gap, because they may have been committed before the signal. All clients use the
//! surviving hubs, so the result does not depend on how soon a client gives up on a frozen one.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use loop_local::{Signal, Who};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep},
};

use super::ledger::{Author, Ledger};
use crate::load::{gap::Answered, system::System, visitor::Visitor};

/// Authors that keep posting until the signal, so that the leader fails with entries in flight.
const BACKGROUND_AUTHORS: usize = 4;
const PAUSE: Duration = Duration::from_millis(5);
/// How long they post before the signal, plus some round trips.
const LEAD_IN: Duration = Duration::from_millis(500);
const LEAD_IN_ROUND_TRIPS: u32 = 2;
/// A round is repeated if the leadership has moved before the signal.
const ATTEMPTS: usize = 3;
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
const RECOVERY_POLL: Duration = Duration::from_millis(50);

/// What happens to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL: its connections close, and new ones are refused.
    Killed,
    /// SIGSTOP: it falls silent, like a machine without power.
    Frozen,
}

impl Fault {
    pub const ALL: [Self; 2] = [Self::Killed, Self::Frozen];

    pub fn name(self) -> &'static str {
        match self {
            Self::Killed => "killed",
            Self::Frozen => "frozen",
        }
    }

    /// The longest gap that the hubs are designed for.
    pub fn target(self, rtt: Duration) -> Duration {
        match self {
            Self::Killed => Duration::from_millis(150) + rtt * 9,
            Self::Frozen => Duration::from_secs(1) + rtt * 10,
        }
    }
}

/// One failover.
pub struct Failover {
    pub fault: Fault,
    pub gap: Duration,
    /// The forum's primary peer was connected to the leader, so the forum lost both.
    pub primary_at_leader: bool,
}

/// Stops the leader, measures the gap, and brings the hub back.
pub async fn measure(
    system: &mut System,
    fault: Fault,
    rtt: Duration,
    ledger: &mut Ledger,
) -> Result<Failover> {
    let forums = ledger.open_forums(system, 1).await?;
    for _ in 0..ATTEMPTS {
        if let Some(failover) = attempt(system, fault, rtt, &forums, ledger).await? {
            wait_until_all_hubs_serve(system, &forums[0]).await?;
            return Ok(failover);
        }
    }
    bail!("the leader changed {ATTEMPTS} times without a fault")
}

async fn attempt(
    system: &mut System,
    fault: Fault,
    rtt: Duration,
    forums: &[String],
    ledger: &mut Ledger,
) -> Result<Option<Failover>> {
    let leader = system.leader().await?.id;
    let survivors = system.hubs.iter().filter(|hub| hub.id != leader);
    let survivors: Vec<String> = survivors.map(|hub| hub.http.clone()).collect();
    let authors = Author::arrive(&survivors, forums, survivors.len() + BACKGROUND_AUTHORS).await?;
    let (signalled, receiver) = watch::channel(false);
    let mut posting = JoinSet::new();
    for (at, author) in authors.into_iter().enumerate() {
        posting.spawn(post(author, survivors.clone(), at, receiver.clone()));
    }
    sleep(LEAD_IN + rtt * LEAD_IN_ROUND_TRIPS).await;

    let primary = system.forum(&forums[0]).await?.assignment.context("no assignment")?.primary;
    let peers = system.peers().await?;
    let primary_at_leader =
        peers.iter().any(|peer| peer.peer_id == primary && peer.connected_to == Some(leader));
    let still_leads = system.leader().await?.id == leader;
    let who = Who::Hub(usize::try_from(leader)? - 1);
    let signalled_at = Instant::now();
    match fault {
        _ if !still_leads => {}
        Fault::Killed => system.kill(who).await?,
        Fault::Frozen => system.signal(who, Signal::Pause)?,
    }
    signalled.send_replace(true);

    let mut answers = Vec::new();
    while let Some(posted) = posting.join_next().await {
        let (author, answered) = posted??;
        ledger.record([author]);
        answers.extend(answered);
    }
    match fault {
        _ if !still_leads => return Ok(None),
        Fault::Killed => system.start_all().await?,
        Fault::Frozen => system.signal(who, Signal::Resume)?,
    }
    let gap = answers.into_iter().map(|(_, at)| at - signalled_at).min().context("no hub survived")?;
    Ok(Some(Failover { fault, gap, primary_at_leader }))
}

/// The first author of each hub posts once, right after the signal, and returns that answer. The others post until then.
async fn post(
    mut author: Author,
    hubs: Vec<String>,
    mut hub: usize,
    mut signalled: watch::Receiver<bool>,
) -> Result<(Author, Option<Answered>)> {
    if hub < hubs.len() {
        signalled.wait_for(|signalled| *signalled).await?;
        let answered = author.post_with_retries(&hubs, &mut hub).await?;
        return Ok((author, Some(answered)));
    }
    while !*signalled.borrow() {
        author.post_with_retries(&hubs, &mut hub).await?;
        sleep(PAUSE).await;
    }
    Ok((author, None))
}

/// A hub answers a read only when it has caught up with the leader.
async fn wait_until_all_hubs_serve(system: &System, forum: &str) -> Result<()> {
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    for hub in &system.hubs {
        while let Err(error) = Visitor::arrive(&hub.http, forum).await {
            ensure!(Instant::now() < deadline, "hub {} has not recovered: {error:#}", hub.id);
            sleep(RECOVERY_POLL).await;
        }
    }
    Ok(())
}
