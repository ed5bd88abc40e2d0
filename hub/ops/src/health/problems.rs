//! Finds the problems of the group and its forums, with sentences that say what to do next. Pure.
//!
//! Peers are named as their volunteers called them; forums by number, because their names are secrets.

use std::{fmt, time::Duration};

use loop_hub_consensus::group::{Disk, LinkMatrix, Shortage};
use loop_proto::{
    disk_space::enough,
    ids::{ForumId, PeerId},
    problems::{Kind, Urgency},
    time::{millis, spelt},
    v1,
};

use super::{progress::TASK_OVERDUE, replication::GroupState};

/// What a report is made of.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The hub that reports.
    pub own: u64,
    /// The hubs that vote, and whether this one reaches them. Empty: it is in no group.
    pub voters: Vec<(u64, bool)>,
    /// The hubs that answer, and have another secret than this one.
    pub strangers: Vec<u64>,
    /// Who leads, or led last.
    pub leader: Option<u64>,
    /// What that leader reports of the log's progress.
    pub replication: Option<v1::Replication>,
    /// Which hubs reach which.
    pub links: LinkMatrix,
    /// A leader with a majority has answered a moment ago.
    pub quorum: bool,
    /// How long ago the newest answered question to a leader was asked; nothing: none was ever answered.
    pub led_ago: Option<Duration>,
    /// Everything agreed is applied here.
    pub current: bool,
    /// The log takes new requests.
    pub has_room: bool,
    /// Posts must wait, because receipts fill their quota.
    pub lacks_receipts: bool,
    /// Disk space.
    pub disks: Disks,
    /// Peers that are connected, to whichever hub.
    pub peers_connected: u64,
    /// One of them takes new forums, and has room for them.
    pub takes_forums: bool,
    /// Peers that ever joined and were not removed.
    pub peers: u64,
    /// The only one is an anchor.
    pub has_only_anchor: bool,
    /// The forums' copies; nothing: not looked at yet.
    pub copies: Option<Copies>,
    /// The forums in which a message has waited too long for a primary that is connected; the peers are these primaries.
    pub stalled: Ailing,
    /// How long a forum may have fewer live copies than wanted before it is told.
    pub grace: Duration,
    /// The hubs whose clocks are far from those of most, and how far they are ahead, milliseconds.
    pub clocks_off: Vec<(u64, i64)>,
}

impl Facts {
    /// The part that is about replication between the hubs.
    pub fn group(&self) -> GroupState<'_> {
        let replication = self.leader.zip(self.replication.as_ref());
        GroupState { own: self.own, voters: &self.voters, replication, links: &self.links }
    }

    /// Whether the group commits, and this hub hears of it.
    pub fn is_committing(&self) -> bool {
        self.quorum && self.group().is_committing()
    }

    /// How many hubs can fail without stopping the group.
    pub fn may_fail(&self) -> usize {
        if self.is_committing() { self.group().may_fail() } else { 0 }
    }
}

/// Disk space, here and on the other hubs.
#[derive(Clone, Debug, Default)]
pub struct Disks {
    /// What this hub has.
    pub own: Disk,
    /// What it keeps free, bytes.
    pub kept_free: u64,
    /// The other hubs that are short of it.
    pub short: Vec<u64>,
    /// Why this one takes no new messages for lack of it; nothing: it does.
    pub shortage: Option<Shortage>,
}

/// The copies of all forums.
#[derive(Clone, Debug, Default)]
pub struct Copies {
    /// How many forums there are.
    pub forums: u64,
    /// Those with one live copy, however many are wanted.
    pub with_one: u64,
    /// Those without a live copy.
    pub dead: Ailing,
    /// Those with one where more are wanted.
    pub last: Ailing,
    /// Those whose serving copies lack records; the peers are their donors.
    pub gaps: Ailing,
    /// Those with fewer than wanted for longer than the grace.
    pub overdue: Ailing,
    /// Those that take no posts, because too many wait for their peers.
    pub backlogged: Ailing,
}

/// Forums that something ails.
#[derive(Clone, Debug, Default)]
pub struct Ailing {
    /// How many.
    pub count: u64,
    /// The first of them.
    pub forums: Vec<ForumId>,
    /// Peers that have copies.
    pub peers: Vec<NamedPeer>,
    /// Peers that have copies, are connected and lack a part of what was written.
    pub behind: Vec<NamedPeer>,
}

/// A peer and what its volunteer called it.
#[derive(Clone, Debug)]
pub struct NamedPeer(pub PeerId, pub String);

impl fmt::Display for NamedPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Quoted, with whatever could spoil a line or a terminal escaped.
        write!(f, "{} {:?}", self.0, self.1)
    }
}

/// Returns the figures of the report. Its problems are added later.
pub fn figures(facts: &Facts) -> v1::HealthReport {
    let count = |of: fn(&Copies) -> u64| facts.copies.as_ref().map_or(0, of);
    v1::HealthReport {
        ready: is_ready(facts),
        quorum: facts.quorum,
        forums: count(|copies| copies.forums),
        forums_without_live_copy: count(|copies| copies.dead.count),
        forums_with_one_live_copy: count(|copies| copies.with_one),
        forums_below_wanted: count(|copies| copies.overdue.count),
        forums_with_gap: count(|copies| copies.gaps.count),
        grace_ms: millis(facts.grace),
        may_fail: u32::try_from(facts.may_fail()).ok(),
        ..Default::default()
    }
}

/// Whether this hub would serve a read and a write now.
pub fn is_ready(facts: &Facts) -> bool {
    let has_forums_to_serve = |copies: &Copies| match copies.forums {
        0 => facts.takes_forums,
        forums => copies.dead.count < forums,
    };
    facts.is_committing()
        && facts.current
        && facts.has_room
        && facts.disks.shortage.is_none()
        && facts.peers_connected > 0
        && facts.copies.as_ref().is_some_and(has_forums_to_serve)
}

/// Returns the problems in the order of their weight: what stops everything, what is out of reach, and what is in danger.
pub fn problems(facts: &Facts) -> Vec<v1::Problem> {
    let copies = facts.copies.as_ref();
    // Whoever is cut off cannot know which copies others see.
    let seen = copies.filter(|_| facts.quorum || away(facts).is_empty());
    let of = |ailing: fn(&Copies) -> &Ailing| seen.map(ailing).filter(|ailing| ailing.count > 0);
    let total = copies.map_or(0, |copies| copies.forums);
    let about_forums = |kind: Kind, ailing: &Ailing, text: String| kind.problem(text).about(names(ailing));
    let own = format!("h{}", facts.own);
    // Where there was never more than one peer, no copy was lost.
    let last_copy_urgency = if facts.peers > 1 { Urgency::Urgent } else { Urgency::NotUrgent };
    let found = [
        (!facts.quorum).then(|| Kind::NoMajority.problem(no_quorum(facts)).about(&own)),
        facts.group().cannot_commit().map(|text| Kind::CannotCommit.problem(text)),
        strangers(facts).map(|text| Kind::WrongSecret.problem(text).about(list(&facts.strangers))),
        (facts.is_committing() && !facts.current)
            .then(|| Kind::CatchingUp.problem(not_current(facts)).about(&own)),
        (!facts.has_room).then(|| Kind::LogFull.problem(NO_ROOM)),
        own_disk(facts.own, &facts.disks).map(|text| Kind::DiskFull.problem(text).about(&own)),
        other_disks(&facts.disks).map(|text| Kind::DiskFull.problem(text).about(list(&facts.disks.short))),
        (facts.peers_connected == 0).then(|| Kind::NoPeer.problem(no_peer(facts))),
        copies.is_none().then(|| Kind::CatchingUp.problem(NOT_LOOKED).about(&own)),
        of(|copies| &copies.dead)
            .map(|dead| about_forums(Kind::ForumsUnreachable, dead, without_live_copy(dead, total))),
        of(|copies| &copies.gaps).map(|gaps| about_forums(Kind::ForumsWithGap, gaps, with_gap(gaps, total))),
        stalled(&facts.stalled, total)
            .filter(|_| facts.is_committing())
            .map(|text| about_forums(Kind::PeerStalled, &facts.stalled, text)),
        of(|copies| &copies.backlogged)
            .filter(|_| facts.has_room)
            .map(|full| about_forums(Kind::ForumsBacklogged, full, backlogged(full, total))),
        of(|copies| &copies.last).map(|last| {
            about_forums(Kind::LastCopy, last, last_copy(last, total)).with_urgency(last_copy_urgency)
        }),
        hubs_away(facts)
            .filter(|_| facts.is_committing())
            .map(|text| Kind::HubAway.problem(text).about(list(&away(facts)))),
        facts.group().lagging().filter(|_| facts.quorum).map(|text| Kind::HubLagging.problem(text)),
        facts.group().broken_links().map(|text| Kind::LinkDown.problem(text)),
        of(|copies| &copies.overdue).map(|overdue| {
            about_forums(Kind::TooFewCopies, overdue, below_wanted(overdue, total, facts.grace))
        }),
        facts.lacks_receipts.then(|| Kind::QuotaLow.problem(NO_RECEIPTS.to_owned()).about("receipts")),
        clocks_off(&facts.clocks_off).map(|text| Kind::ClockWrong.problem(text)),
    ];
    found.into_iter().flatten().collect()
}

const NO_RECEIPTS: &str = "so much was written lately that new messages must wait, because the hubs could not recognise all retries \
                           otherwise: raise the quotas with `hubctl bounds set receipts=… receipts-bytes=…`";

pub const NO_ROOM: &str = "the log has no room for new messages, because peers have not taken what is in it: bring back those that \
                       are away or behind (`hubctl peers`), or remove those that will not come back (`hubctl peer remove`)";

const NOT_LOOKED: &str = "this hub was started a moment ago and has not looked at its forums yet: ask again";

fn not_current(facts: &Facts) -> String {
    let meanwhile = if facts.voters.len() > 1 { "; ask another hub meanwhile" } else { "" };
    format!(
        "this hub does not have all yet that was written while it was away: it serves as soon as it has{meanwhile}"
    )
}

/// Why no leader with a majority answers.
pub fn no_quorum(facts: &Facts) -> String {
    let own = facts.own;
    let hubs = facts.voters.len();
    if hubs == 0 {
        return format!("h{own} is in no group of hubs: start it with --bootstrap or --join");
    }
    if let (1, Some(ago)) = (hubs, facts.led_ago) {
        return format!(
            "h{own} has not answered for {}, so nothing is read or written: its machine or its disk stands still; look into its log",
            spelt(ago)
        );
    }
    let since = match facts.led_ago {
        Some(ago) => format!("no leader with a majority of hubs has answered h{own} for {}", spelt(ago)),
        None => format!("no leader with a majority of hubs has answered h{own} since it was started"),
    };
    let away = away(facts);
    let needed = hubs / 2 + 1;
    if hubs - away.len() >= needed && !away.is_empty() {
        let led = facts.leader.map(|leader| format!(" (h{leader} led last)")).unwrap_or_default();
        return format!(
            "{since}{led}: nothing is read or written here until one does; h{own} does not reach {}: start it or mend \
             the network, unless an election ends this in a moment",
            list(&away)
        );
    }
    if away.is_empty() {
        return format!(
            "{since}: nothing is read or written here until one does; h{own} reaches all hubs, so an election should \
             end this in a moment; if it does not, look into the hubs' logs"
        );
    }
    format!(
        "{since}: nothing can be read or written until {needed} of {hubs} hubs run and reach one another; h{own} does \
         not reach {}: start what is down, or mend the network between them; if too many are lost for good, \
         `hubctl backup DIR --without-majority` saves the forums for a new group",
        list(&away)
    )
}

/// They are not down, and what is to be done is another thing.
fn strangers(facts: &Facts) -> Option<String> {
    (!facts.strangers.is_empty()).then(|| {
        format!(
            "whoever answers for {} has another --group-secret than h{}, or none: give all hubs the same, and restart those that \
             had another",
            list(&facts.strangers),
            facts.own
        )
    })
}

fn own_disk(own: u64, disks: &Disks) -> Option<String> {
    let (left, kept) = (disks.own.free.unwrap_or(0) >> 20, disks.kept_free);
    disks.own.is_short.then(|| {
        format!(
            "h{own} takes no new messages: its disk has {left} MiB left, and {} MiB are to stay free (--min-free-mib); free some \
             where its data is, or give it a larger disk, and it goes on from {} MiB",
            kept >> 20,
            enough(kept) >> 20
        )
    })
}

fn other_disks(disks: &Disks) -> Option<String> {
    let short = list(&disks.short);
    match disks.shortage {
        _ if disks.short.is_empty() => None,
        Some(Shortage::Most) => Some(format!(
            "no new messages are taken: too little disk space is left on {short}, and without that there is no majority of hubs \
             to keep what is new; free some where the data is, or put in a larger disk"
        )),
        _ => Some(format!(
            "too little disk space is left on {short}, where no new messages are taken: free some where the data is before the \
             disk is full and the hub stops"
        )),
    }
}

fn no_peer(facts: &Facts) -> String {
    let peers = facts.peers;
    match peers {
        // Whoever is cut off cannot know what others see.
        1.. if !facts.quorum => {
            format!("none of the {peers} peers is connected to this hub, or to another that it reaches")
        }
        0 => "no peer has joined yet, and nothing can be read or written without one: `hubctl invite --owner NAME` makes a join \
              code for `loop-peer --join-token CODE`"
            .to_owned(),
        1 if facts.has_only_anchor => "the anchor does not run, so the hub serves only what it has cached: its log says why. If \
              that lasts, stop the hub and run `loop-hub doctor`"
            .to_owned(),
        1 => "the only peer is not connected, so hubs serve only what they have cached: start it again, or look \
              into its log (`hubctl peers` shows who it is)"
            .to_owned(),
        _ => format!(
            "none of the {peers} peers is connected, so hubs serve only what they have cached: start them \
             again, or look into their logs (`hubctl peers` shows who they are)"
        ),
    }
}

fn without_live_copy(dead: &Ailing, total: u64) -> String {
    let back = any_of(&dead.peers).map(|peers| format!("{peers} is back"));
    let catches_up = any_of(&dead.behind).map(|peers| format!("{peers} has caught up"));
    let until: Vec<String> = back.into_iter().chain(catches_up).collect();
    let until = match until.is_empty() {
        true => "a peer that has them is back".to_owned(),
        false => until.join(", or "),
    };
    let (has, them) = if dead.count == 1 { ("has", "it") } else { ("have", "them") };
    format!(
        "{} {has} no live copy: hubs serve only what they have cached of {them} until {until}; `hubctl forums --unhealthy` shows all such",
        forums(dead, total)
    )
}

fn with_gap(gaps: &Ailing, total: u64) -> String {
    let next = match any_of(&gaps.peers) {
        Some(donors) => format!("{donors} may have it (`hubctl peer resume` if it was removed)"),
        None => "no peer is known to have it".to_owned(),
    };
    format!(
        "{} may lack some of what was written, because only an outdated copy was left: {next}; `hubctl forum show` says \
         what is missing and what to do",
        forums(gaps, total)
    )
}

fn backlogged(full: &Ailing, total: u64) -> String {
    format!(
        "nobody can post in {}, because too many messages wait for their peers: bring those back (`hubctl tasks`, `hubctl peers`)",
        forums(full, total)
    )
}

fn last_copy(last: &Ailing, total: u64) -> String {
    let on = any_of(&last.peers).unwrap_or_else(|| "one peer".to_owned());
    let (has, them) = if last.count == 1 { ("has", "it") } else { ("have", "them") };
    format!(
        "{} {has} one live copy left, on {on}: keep that running until others have copies of {them}; `hubctl plan` \
         shows what is done for that",
        forums(last, total)
    )
}

fn below_wanted(overdue: &Ailing, total: u64, grace: Duration) -> String {
    let has = if overdue.count == 1 { "has" } else { "have" };
    format!(
        "{} {has} had fewer live copies than wanted for more than {}: `hubctl plan` shows what is done, and what stands \
         in its way; bring peers back (`hubctl peers`), or start more",
        forums(overdue, total),
        spelt(grace)
    )
}

fn stalled(stalled: &Ailing, total: u64) -> Option<String> {
    let peers = any_of(&stalled.peers)?;
    Some(format!(
        "messages in {} have waited for more than {}: {peers} is connected, but does not answer; check its log and its line, or \
         give these forums more copies",
        forums(stalled, total),
        spelt(TASK_OVERDUE)
    ))
}

/// What is wrong between the hubs, the most urgent only.
pub fn of_group(facts: &Facts) -> Option<String> {
    let group = facts.group();
    let stopped = group.cannot_commit().or_else(|| (!facts.quorum).then(|| no_quorum(facts)));
    stopped.or_else(|| hubs_away(facts)).or_else(|| group.lagging()).or_else(|| group.broken_links())
}

/// Hubs that are not reached although the group goes on.
fn hubs_away(facts: &Facts) -> Option<String> {
    let away = away(facts);
    if away.is_empty() {
        return None;
    }
    let down = away.iter().find(|hub| !facts.strangers.contains(hub));
    let to_do = down.map(|hub| {
        format!(
            "; start what is down, or replace it (`hubctl hub remove h{hub}`, then a new hub with --join)"
        )
    });
    Some(format!(
        "h{} does not reach {}: {}{}",
        facts.own,
        list(&away),
        facts.group().tolerance(),
        to_do.unwrap_or_default()
    ))
}

/// A wrong clock changes nothing while most are right.
fn clocks_off(off: &[(u64, i64)]) -> Option<String> {
    let clocks: Vec<String> = off
        .iter()
        .map(|(hub, ahead_ms)| {
            let by = spelt(Duration::from_millis(ahead_ms.unsigned_abs()));
            format!("that of h{hub} is {by} {}", if *ahead_ms > 0 { "ahead" } else { "behind" })
        })
        .collect();
    (!clocks.is_empty()).then(|| {
        format!(
            "the hubs' clocks differ, {}: set them, by NTP say; messages are dated by most hubs' clocks",
            clocks.join(", ")
        )
    })
}

fn away(facts: &Facts) -> Vec<u64> {
    facts.voters.iter().filter(|(_, reached)| !reached).map(|(hub, _)| *hub).collect()
}

/// `2 of 13 forums (f178, f180)`.
fn forums(ailing: &Ailing, total: u64) -> String {
    let forums = if total == 1 { "forum" } else { "forums" };
    format!("{} of {total} {forums} ({})", ailing.count, names(ailing))
}

/// `f178, f180`.
fn names(ailing: &Ailing) -> String {
    let mut named: Vec<String> = ailing.forums.iter().map(ToString::to_string).collect();
    if ailing.count > named.len() as u64 {
        named.push("…".to_owned());
    }
    named.join(", ")
}

/// `p3 "attic" or p6 "shed"`; nothing for nobody.
fn any_of(peers: &[NamedPeer]) -> Option<String> {
    (!peers.is_empty()).then(|| peers.iter().map(ToString::to_string).collect::<Vec<_>>().join(" or "))
}

fn list(hubs: &[u64]) -> String {
    hubs.iter().map(|hub| format!("h{hub}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
