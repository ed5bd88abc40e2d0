//! Workload `gap`: how long people wait when the hub that leads is killed, or the peer that executes their forum's requests.
//!
//! Owns the people, who write one message after another, and whom to kill. A message without an answer is sent again through another
//! hub, as browsers do, only sooner.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use loop_local::Who;
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    crowd::arrive,
    figures::millis,
    report::Spread,
    system::{System, unique},
    visitor::Visitor,
};

/// People who write.
const WRITERS: u32 = 8;
/// Between an answer and the next message.
const PAUSE: Duration = Duration::from_millis(5);
/// Before a message is sent again.
const AGAIN_AFTER: Duration = Duration::from_millis(10);
/// How long a message may take, with all its sendings.
const ANSWERED_WITHIN: Duration = Duration::from_secs(30);
/// How long people write before somebody is killed, and after that.
const BEFORE: Duration = Duration::from_secs(2);
const AFTER: Duration = Duration::from_secs(2);

/// Who is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Victim {
    /// The hub that leads.
    LeadingHub,
    /// The peer that executes the forum's requests.
    PrimaryPeer,
}

impl Victim {
    /// Both.
    pub const ALL: [Self; 2] = [Self::LeadingHub, Self::PrimaryPeer];

    const fn name(self) -> &'static str {
        match self {
            Self::LeadingHub => "leading hub",
            Self::PrimaryPeer => "primary peer",
        }
    }
}

/// The effect of killing one process.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    /// Who was killed.
    pub victim: Victim,
    /// The longest time in which nobody had an answer.
    pub nobody: Duration,
    /// The longest time for which one of them has waited.
    pub longest: Duration,
    /// Messages that were answered, all in all.
    pub answered: usize,
}

impl Gap {
    /// One line.
    pub fn line(&self) -> String {
        let [nobody, longest] = [self.nobody, self.longest].map(millis);
        format!(
            "{:<14} nobody was answered for {nobody:>7.0} ms; one waited for {longest:>7.0} ms; {} messages",
            self.victim.name(),
            self.answered
        )
    }

    /// One JSON object.
    pub fn json(&self) -> Value {
        json!({
            "killed": self.victim.name(),
            "nobody_ms": millis(self.nobody),
            "longest_ms": millis(self.longest),
            "answered": self.answered,
        })
    }
}

/// A message that was answered: when it was sent first, and when the answer was there.
pub(super) type Answered = (Instant, Instant);

/// Kills each in turn, so many times, and starts it again.
pub async fn run(system: &mut System, rounds: usize, mut told: impl FnMut(&Gap)) -> Result<Vec<Gap>> {
    let mut gaps = Vec::new();
    for _ in 0..rounds {
        for victim in Victim::ALL {
            let gap = watch(system, victim).await?;
            told(&gap);
            gaps.push(gap);
            system.start_all().await?;
        }
    }
    Ok(gaps)
}

async fn watch(system: &mut System, victim: Victim) -> Result<Gap> {
    let forum = unique("load-forum-");
    let hubs: Vec<String> = system.hubs.iter().map(|hub| hub.http.clone()).collect();
    let mut visitors = arrive(system, std::slice::from_ref(&forum), WRITERS).await?;
    // The first message opens the forum, which then has a primary.
    let mut answered = vec![say(&mut visitors[0], &hubs, &mut 0).await?];
    let (end, until) = watch::channel(None);
    let mut writing = JoinSet::new();
    for (at, visitor) in visitors.into_iter().enumerate() {
        writing.spawn(write(visitor, hubs.clone(), at, until.clone()));
    }
    sleep(BEFORE).await;
    let who = choose(system, &forum, victim).await?;
    let killed_at = Instant::now();
    system.kill(who).await?;
    end.send_replace(Some(killed_at + AFTER));
    while let Some(written) = writing.join_next().await {
        answered.extend(written??);
    }
    let (nobody, longest) = waits(&answered, killed_at)?;
    Ok(Gap { victim, nobody, longest, answered: answered.len() })
}

/// Who that is at the moment.
async fn choose(system: &System, forum: &str, victim: Victim) -> Result<Who> {
    let number = match victim {
        Victim::LeadingHub => usize::try_from(system.leader().await?.id)?,
        Victim::PrimaryPeer => {
            let primary = system.forum(forum).await?.assignment.context("no assignment")?.primary;
            let peers = system.peers().await?;
            let peer = peers.iter().find(|peer| peer.peer_id == primary);
            let name = peer.and_then(|peer| peer.name.strip_prefix("peer-"));
            name.context("the forum's primary is no peer of ours")?.parse()?
        }
    };
    // Names and numbers are from 1.
    let at = number.checked_sub(1).context("no process has this number")?;
    Ok(if victim == Victim::LeadingHub { Who::Hub(at) } else { Who::Peer(at) })
}

/// Writes until a message is answered after `until`, which is set once the victim is dead.
async fn write(
    mut visitor: Visitor,
    hubs: Vec<String>,
    mut hub: usize,
    until: watch::Receiver<Option<Instant>>,
) -> Result<Vec<Answered>> {
    let mut answered = Vec::new();
    loop {
        let (sent, at) = say(&mut visitor, &hubs, &mut hub).await?;
        answered.push((sent, at));
        let end = *until.borrow();
        if end.is_some_and(|end| at >= end) {
            return Ok(answered);
        }
        sleep(PAUSE).await;
    }
}

/// Sends one message until it is answered, each time to the next hub.
pub(super) async fn say(visitor: &mut Visitor, hubs: &[String], hub: &mut usize) -> Result<Answered> {
    let sent = Instant::now();
    let mut outcome = visitor.post().await;
    while let Err(error) = outcome {
        ensure!(sent.elapsed() < ANSWERED_WITHIN, "not answered within {ANSWERED_WITHIN:?}: {error:#}");
        sleep(AGAIN_AFTER).await;
        *hub += 1;
        visitor.turn_to(&hubs[*hub % hubs.len()]);
        outcome = visitor.post_again().await;
    }
    Ok((sent, Instant::now()))
}

/// Of what ended after somebody was killed: the longest time without any answer, and the longest wait for one.
fn waits(answered: &[Answered], killed_at: Instant) -> Result<(Duration, Duration)> {
    let longest = answered.iter().filter(|(_, at)| *at > killed_at).map(|(sent, at)| *at - *sent).max();
    let mut times: Vec<Instant> = answered.iter().map(|(_, at)| *at).collect();
    times.sort_unstable();
    let gaps = times.windows(2).filter(|pair| pair[1] > killed_at).map(|pair| pair[1] - pair[0]);
    let nobody = gaps.max().context("nobody was answered before and after")?;
    Ok((nobody, longest.context("nobody was answered after")?))
}

/// The middle one of each kind, and how far they lie apart.
pub fn summary(gaps: &[Gap]) -> String {
    let lines = Victim::ALL.map(|victim| {
        let of = |value: fn(&Gap) -> Duration| {
            let values = gaps.iter().filter(|gap| gap.victim == victim).map(|gap| millis(value(gap)));
            Spread::of(values.collect()).map_or_else(String::new, |spread| spread.text())
        };
        let (nobody, longest) = (of(|gap| gap.nobody), of(|gap| gap.longest));
        format!("{} killed: gap {nobody} ms, longest wait {longest} ms", victim.name())
    });
    format!("median (smallest–largest)\n{}", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_counts_from_the_last_answer_before_somebody_was_killed() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let answered = [(at(0), at(500)), (at(590), at(600)), (at(595), at(980)), (at(981), at(990))];
        let (nobody, longest) = waits(&answered, at(610)).unwrap();
        assert_eq!((nobody, longest), (Duration::from_millis(380), Duration::from_millis(385)));
        assert!(waits(&answered[..1], at(1)).is_err());
        let gap = Gap { victim: Victim::LeadingHub, nobody, longest, answered: 4 };
        assert!(summary(&[gap]).contains("leading hub killed: gap 380.00 (380.00–380.00) ms"));
    }
}
