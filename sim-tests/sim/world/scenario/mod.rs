//! The stories a world can go through, by name.

mod anchors;
mod caught;
mod churn;
mod confined;
mod deserted;
mod distance;
mod drafts;
mod empty;
mod erasure;
mod events;
mod famous;
mod hubs;
mod limits;
mod links;
mod lost_hubs;
mod mixed;
mod moves;
mod narrated;
mod orders;
mod outdated;
mod peers;
mod phased;
mod private;
mod promises;
mod rot;
mod rotation;
mod sessions;
mod sites;
mod unconfirmed;
mod wrong_clocks;

use std::time::Duration;

use rand::RngExt;

use super::{Failure, Shape, World, faults::Kind};

pub use self::{
    churn::{OUTLIVED, TAKEN_BACK},
    deserted::SAID_AGAIN,
    empty::{CLOSED, OPENED_ANEW},
    famous::FULL,
    hubs::ALL_REPLACED,
    links::{PATTERN_PARTS, link_patterns},
    moves::{GREW, LATE, move_steps},
    orders::VERDICTS,
    outdated::KEPT,
    phased::PARTS,
    promises::{RECOVERIES, SITUATIONS},
};

/// How long hubs and peers may take to be there at first.
const FORMED_WITHIN: Duration = Duration::from_secs(10);

/// A story.
pub struct Scenario {
    /// Its name on the command line.
    pub name: &'static str,
    /// One line about it.
    pub about: &'static str,
    /// The world it is told in.
    pub shape: fn(u64) -> Shape,
    /// Tells it, from the first writes to the last check.
    pub tell: Tell,
}

type Tell = fn(&mut World) -> Result<(), Failure>;

impl Scenario {
    const fn new(name: &'static str, about: &'static str, tell: Tell) -> Self {
        Self { name, about, shape: Shape::any, tell }
    }

    /// The same in a world of another size.
    const fn in_a(self, shape: fn(u64) -> Shape) -> Self {
        Self { shape, ..self }
    }
}

/// All of them.
pub const SCENARIOS: &[Scenario] = &[
    Scenario::new("calm", "nothing goes wrong", calm),
    Scenario::new("failover", "the leader is lost while everybody writes, again and again", hubs::failover),
    Scenario::new(
        "leader-restart",
        "the leader loses power and is back before anybody has missed it",
        hubs::leader_restart,
    ),
    Scenario::new(
        "killed-leader",
        "the leader's process is killed, and another hub leads before its silence tells",
        hubs::killed_leader,
    ),
    Scenario::new(
        "missed-by-one",
        "one hub alone does not reach the leader, which leads on",
        hubs::missed_by_one,
    ),
    Scenario::new(
        "distances",
        "distances change while everybody writes, and nothing fails",
        distance::distances,
    ),
    Scenario::new(
        "far-hub",
        "one hub is far away: it catches up, counts, and does not keep the lead",
        distance::far_hub,
    )
    .in_a(three_hubs),
    Scenario::new(
        "stalled-disks",
        "most hubs answer but write nothing, and health says so",
        distance::stalled_disks,
    )
    .in_a(three_hubs),
    Scenario::new(
        "silent-peer",
        "peers stay connected but read next to nothing, and health says so",
        distance::silent_peer,
    ),
    Scenario::new(
        "link-patterns",
        "every way to cut the links of three hubs, a part with each seed",
        links::of_three,
    )
    .in_a(three_hubs),
    Scenario::new(
        "link-samples",
        "three of five hubs stay linked, whatever the other links do",
        links::of_five,
    )
    .in_a(five_hubs),
    Scenario::new(
        "minority-leader",
        "the leader of five hubs reaches one follower only",
        links::minority_leader,
    )
    .in_a(five_hubs),
    Scenario::new("primary-lost", "the peer that executes is lost", peers::primary_lost),
    Scenario::new(
        "all-peers-away",
        "all peers go and come back; what was taken is answered",
        peers::all_peers_away,
    ),
    Scenario::new("rolling-restart", "every machine in turn, by the book", rolling_restart),
    Scenario::new("upgrade", "hubs are upgraded one by one, back again, and for good", hubs::upgrade),
    Scenario::new("cut-off-leader", "the leader leads on, alone, and is not believed", hubs::cut_off_leader),
    Scenario::new("partitions", "links break, both ways, one way, and flap", mixed::partitions),
    Scenario::new("power-cuts", "any machine at any moment, all hubs at once too", mixed::power_cuts),
    Scenario::new("sick-disks", "slow, full, failing disks of one hub after another", mixed::sick_disks),
    Scenario::new("clocks", "clocks jump by up to an hour, both ways", mixed::clocks),
    Scenario::new(
        "wrong-clocks",
        "clocks are wrong by hours or years, and nothing expires early",
        wrong_clocks::wrong_clocks,
    )
    .in_a(drafts::unvisited),
    Scenario::new("rot", "rows rot on peers' disks; they do not spread, and are repaired", rot::rot)
        .in_a(rot::shape),
    Scenario::new("events", "a reader keeps a list by events while everything goes wrong", events::events)
        .in_a(drafts::unvisited),
    Scenario::new("migration", "forums move while everything goes wrong around them", moves::migration),
    Scenario::new("drain", "peers are emptied while everybody writes", peers::drain),
    Scenario::new("sled", "hubs that keep their logs in sled are lost and come back", hubs::sled),
    Scenario::new("left-behind", "hubs come back to a group that has forgotten", hubs::left_behind),
    Scenario::new("bit-rot", "bits turn over on hubs' disks; they say so and are replaced", hubs::bit_rot),
    Scenario::new(
        "restored-hub",
        "a hub comes back with an older copy of its data, and is replaced",
        hubs::restored_hub,
    ),
    Scenario::new("membership", "all hubs are replaced, one by one", hubs::membership),
    Scenario::new(
        "observers",
        "hubs without a vote come and go, and are used like all others",
        hubs::observers,
    ),
    Scenario::new("newcomer", "a new hub gets no vote while another one is away", hubs::newcomer),
    Scenario::new("half-done-change", "all hubs lose power while the group changes", hubs::half_done_change),
    Scenario::new("flapping", "links are cut and mended many times a second", mixed::flapping),
    Scenario::new("slow-consumer", "peers and browsers read very slowly", mixed::slow_consumer),
    Scenario::new("watched", "people watch forums while hubs and peers are lost", mixed::watched),
    Scenario::new("liars", "peers say what is not so", mixed::liars),
    Scenario::new("omissions", "a peer leaves messages out, or changes what they say", mixed::omissions)
        .in_a(mixed::with_others),
    Scenario::new("re-sent-commits", "answers are lost, commits come again", mixed::re_sent_commits),
    Scenario::new(
        "beyond-retention",
        "a peer is away for longer than the log is kept",
        peers::beyond_retention,
    ),
    Scenario::new("at-home", "volunteers send slowly, and are not taken for gone", peers::at_home),
    Scenario::new("new-secrets", "peers get other secrets while everybody loses power", peers::new_secrets),
    Scenario::new(
        "deserted-forum",
        "all peers of a forum are gone right after an answer; others write on, and one is back",
        deserted::deserted_forum,
    )
    .in_a(deserted::apart),
    Scenario::new("anchors", "all volunteers are away, and hubs with anchors lose power", anchors::night)
        .in_a(anchors::shape),
    Scenario::new(
        "disk-limits",
        "small disk limits shrink amid faults; nothing is lost, and moves end",
        limits::shrinking,
    )
    .in_a(limits::shape),
    Scenario::new("one-name", "one name, session and message through three hubs at once", drafts::one_name)
        .in_a(drafts::one_forum),
    Scenario::new("troll", "a ban and a bulk deletion outlast failovers and a move", sites::troll)
        .in_a(drafts::unvisited),
    Scenario::new(
        "erasure",
        "a copy that has missed an erasure serves, amid scrubs and faults",
        erasure::erasure,
    )
    .in_a(drafts::unvisited),
    Scenario::new(
        "confined",
        "no byte of a confined site reaches a volunteer, whatever fails",
        confined::confined,
    )
    .in_a(confined::shape),
    Scenario::new(
        "lost-hubs",
        "at any moment, the archive on one peer brings back the hubs' state",
        lost_hubs::lost_hubs,
    )
    .in_a(lost_hubs::shape),
    Scenario::new("night", "all peers are away, and new visitors write and read", drafts::night)
        .in_a(drafts::one_forum),
    Scenario::new(
        "upgrade-with-open-tasks",
        "hubs are upgraded and begin to draft while tasks are open",
        drafts::upgrade_with_open_tasks,
    )
    .in_a(drafts::one_forum),
    Scenario::new("last-id", "the 32-bit message ids run out", drafts::last_id).in_a(drafts::unvisited),
    Scenario::new("undrafted", "nothing goes wrong, and peers execute every write", undrafted),
    Scenario::new(
        "outdated-copies",
        "a peer returns with many copies, and whoever has newer ones has just left",
        outdated::outdated_copies,
    )
    .in_a(outdated::on_two_peers),
    Scenario::new(
        "complete-copy-returns",
        "outdated copies serve because a peer was removed, and that peer is taken back",
        outdated::complete_copy_returns,
    )
    .in_a(outdated::on_two_peers),
    Scenario::new("hot-forum", "a forum gets busy, gets help, and nothing thrashes", moves::hot_forum),
    Scenario::new("migration-steps", "somebody falls at each step of a move", moves::steps),
    Scenario::new(
        "target-away",
        "the target of a move is away for a while, and goes on where it was",
        moves::target_away,
    ),
    Scenario::new("migration-against-failover", "a cut-over while the lead is lost", moves::against_failover),
    Scenario::new(
        "outvoted-leader",
        "the leader is outvoted, and everybody but the hubs reaches it",
        caught::outvoted_leader,
    ),
    Scenario::new(
        "from-snapshots",
        "hubs go on from snapshots while commits come again",
        caught::from_snapshots,
    ),
    Scenario::new(
        "session-across-peers",
        "one session's requests run everywhere, and peers are lost in between",
        sessions::session_across_peers,
    ),
    Scenario::new("nats-7564", "acknowledged before fsync", famous::nats_7564),
    Scenario::new("nats-4736", "a subscriber is silently stuck", famous::nats_4736),
    Scenario::new("etcd-17529", "events are lost under load", famous::etcd_17529),
    Scenario::new("etcd-18089", "compaction eats an event", famous::etcd_18089),
    Scenario::new(
        "vitess-16563",
        "a cut-over's position is taken before writes stopped",
        famous::vitess_16563,
    ),
    Scenario::new("vitess-17326", "a failed switch leaves nobody serving", famous::vitess_17326),
    Scenario::new("hub-monorepo-823", "a slow subscriber eats the hub's memory", famous::hub_monorepo_823),
    Scenario::new("socketio-5413", "everybody reconnects at once", famous::socketio_5413),
    Scenario::new(
        "guests",
        "peers that stay for seconds, again and again, old ones and new ones",
        churn::guests,
    )
    .in_a(churn::few_stay),
    Scenario::new("flash-crowd", "many newcomers at once, gone again soon", churn::flash_crowd)
        .in_a(churn::few_stay),
    Scenario::new("day-and-night", "half of the volunteers by day, half by night", churn::day_and_night)
        .in_a(churn::many),
    Scenario::new("half-leaves", "half of the peers leave at once and return one by one", churn::half_leaves)
        .in_a(churn::many),
    Scenario::new("disk-liars", "peers lie about what they can hold and what they have", churn::disk_liars)
        .in_a(churn::few_stay),
    Scenario::new("false-copies", "a peer gives false copies and reports false digests", churn::false_copies)
        .in_a(churn::few_stay),
    Scenario::new(
        "no-confirmed-copy",
        "the only confirmed copy is gone, and one of the others is a liar's",
        unconfirmed::no_confirmed_copy,
    )
    .in_a(unconfirmed::shape),
    Scenario::new("old-copy", "a peer comes back with an older disk", churn::old_copy).in_a(churn::many),
    Scenario::new("last-copy", "all peers of a forum but one leave, then that one", churn::last_copy)
        .in_a(churn::many),
    Scenario::new(
        "late-removals",
        "copies are to end, by the word of who does not know who has left",
        churn::late_removals,
    )
    .in_a(churn::many),
    Scenario::new("successor-leaves", "who took a forum over leaves again", churn::successor_leaves)
        .in_a(churn::many),
    Scenario::new(
        "leader-changes-while-away",
        "a peer is away while the lead changes again and again",
        churn::leader_changes_while_away,
    )
    .in_a(churn::many),
    Scenario::new("empty-forums", "forums are opened and left, for days", empty::empty_forums)
        .in_a(churn::many),
    Scenario::new("phases", "every fault in every phase", phased::phases),
    Scenario::new("uncached", "chaos, liars, and hubs without room for windows", mixed::uncached)
        .in_a(mixed::with_others),
    Scenario::new("chaos", "everything, overlapping, in any order", mixed::chaos),
    Scenario::new("promises", "what status promised is back after the loss of all hubs", promises::promises)
        .in_a(promises::shape),
    Scenario::new("private", "no private text reaches a volunteer, whatever fails", private::private)
        .in_a(private::shape),
    Scenario::new(
        "rotation",
        "secrets are rotated while the leader changes and a peer sleeps",
        rotation::rotation,
    )
    .in_a(private::shape),
    Scenario::new(
        "late-password",
        "a forum gets a password, and volunteers lose the plain texts that they had",
        private::late_password,
    )
    .in_a(private::shape),
    Scenario::new("stopped-upgrade", "an old cluster stops, and starts as a new one", hubs::stopped_upgrade)
        .in_a(drafts::one_forum),
    Scenario::new("narrated", "one failover and one migration, told in sentences", narrated::narrated)
        .in_a(narrated::shape),
    Scenario::new(
        "operators-orders",
        "status says what visitors can do, whatever an operator has ordered",
        orders::orders,
    )
    .in_a(orders::shape),
    Scenario::new(
        "hung-follower",
        "a follower's disk hangs, and the leader still purges erased text",
        erasure::hung_follower,
    )
    .in_a(three_hubs),
    Scenario::new(
        "any-hub",
        "any one hub fails while all volunteers sleep, and nothing is cached",
        anchors::any_hub_fails,
    )
    .in_a(anchors::shape),
];

/// The story of this name.
pub fn find(name: &str) -> Option<&'static Scenario> {
    SCENARIOS.iter().find(|scenario| scenario.name == name)
}

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn millis(world: &mut World, from: u64, to: u64) -> Duration {
    Duration::from_millis(world.rng.random_range(from..to))
}

/// A fault of this kind for some time of the first range, milliseconds; then a pause of the second.
fn strike(world: &mut World, kind: Kind, time: (u64, u64), pause: (u64, u64)) -> Result<(), Failure> {
    let (time, pause) = (millis(world, time.0, time.1), millis(world, pause.0, pause.1));
    world.strike(kind, time);
    world.run_for(pause)
}

/// Lets time pass until there are more than so many records that are newer than `before`.
fn log_goes_on(world: &mut World, before: u64, records: u64) -> Result<(), Failure> {
    world.run_until("the log has gone on", secs(120), |world| match world.ledger.newest() - before {
        since if since > records => Ok(()),
        since => Err(format!("{since} records since")),
    })
}

/// Hubs have formed their group, peers have come, visitors write.
fn begin(world: &mut World) -> Result<(), Failure> {
    let formed_within = FORMED_WITHIN * world.shape.pace.patience;
    world.run_until("a leader", formed_within, |world| world.leader().map(drop).ok_or("none".into()))?;
    let ready = |world: &mut World| match (0..world.peers.len()).find(|peer| world.peer_id(*peer).is_none()) {
        Some(peer) => Err(format!("peer-{} has not joined", peer + 1)),
        None => Ok(()),
    };
    world.run_until("all peers", formed_within, ready)?;
    world.run_for(Duration::from_millis(500))?;
    if world.is_undrafted {
        drafts::switch_off(world)?;
    }
    let visitors = world.shape.visitors;
    world.add_visitors(visitors);
    world.run_for(secs(1))
}

/// As [`begin`], with health watched: all is well within ten seconds of the start, and from then on it must be true.
fn begin_monitored(world: &mut World) -> Result<(), Failure> {
    all_is_well(world, FORMED_WITHIN)?;
    begin(world)?;
    world.add_canary();
    Ok(())
}

/// Lets time pass until every hub says that all is well.
fn all_is_well(world: &mut World, within: Duration) -> Result<(), Failure> {
    let monitor = world.monitor();
    world.run_until("all well", within, |world| {
        world.roster.names().iter().try_for_each(|hub| monitor.is_well(hub))
    })
}

fn three_hubs(seed: u64) -> Shape {
    Shape { hubs: 3, ..Shape::any(seed) }
}

fn five_hubs(seed: u64) -> Shape {
    Shape { hubs: 5, ..Shape::any(seed) }
}

fn calm(world: &mut World) -> Result<(), Failure> {
    begin_monitored(world)?;
    world.run_for(secs(5))?;
    world.settle()
}

fn undrafted(world: &mut World) -> Result<(), Failure> {
    world.is_undrafted = true;
    calm(world)
}

fn rolling_restart(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    for hub in 0..world.hubs.len() {
        world.stop_hub(hub, secs(5));
        let machine = world.hubs[hub].machine.clone();
        world.run_until("stopped", secs(5), move |_| machine.ended().map(drop).ok_or("it runs".into()))?;
        world.run_for(secs(4))?;
    }
    for peer in 0..world.peers.len() {
        world.stop_peer(peer, secs(1));
        world.run_for(secs(2))?;
    }
    world.saw("rolling restart");
    world.settle()
}
