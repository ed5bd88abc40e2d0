//! Stories of drafted writes: contention, a night without peers, an upgrade, and the last message id.

use std::sync::Arc;

use loop_proto::v1::{self, fact::Kind, record::Body};
use loop_raft_store::machine::{Bounds, level};
use rand::{SeedableRng, rngs::StdRng};

use super::{begin, hubs::comes_back_as, lost_hubs::until, millis, secs};
use crate::{
    invariants::facts_of,
    world::{
        Failure, Pace, Shape, World, derive,
        net::Net,
        operator::Order,
        visitor::{Habit, Manner, contender::Contender},
        volunteers::Exit,
    },
};

/// One forum, so that every visitor finds the others' rows.
pub(super) fn one_forum(_seed: u64) -> Shape {
    Shape { hubs: 3, peers: 3, forums: 1, visitors: 3, pace: Pace::FINE }
}

/// The same before any visitor has come.
pub(super) fn unvisited(seed: u64) -> Shape {
    Shape { visitors: 0, ..one_forum(seed) }
}

/// Has the operator switch drafting off, for stories about the answers of peers.
pub(super) fn switch_off(world: &mut World) -> Result<(), Failure> {
    world.run_until("drafting is off", secs(60) * world.shape.pace.patience, |world| {
        match world.ledger.settings().0 >= level::OLDEST_SERVED && !world.ledger.is_drafting() {
            true => return Ok(()),
            false if world.desk.is_idle() => world.desk.order(Order::Drafting(false)),
            false => {}
        }
        Err("it is on".into())
    })
}

/// One name, and the same sessions and messages, through three hubs at once, while the forum is closed and opened for writing.
pub(super) fn one_name(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    let own = world.ledger.assignments();
    add_contenders(world, 5);
    world.run_for(secs(3))?;
    let contested = world.ledger.assignments().into_keys().rfind(|forum| !own.contains_key(forum));
    let forum = contested.ok_or(Failure("nobody has opened the contested forum".into()))?;
    for _ in 0..10 {
        for read_only in [true, false] {
            world.desk.order(Order::Access { forum, read_only });
        }
        let pause = millis(world, 500, 1500);
        world.run_for(pause)?;
    }
    // The forum returns to drafting after each conflict.
    let before = world.ledger.newest();
    world.run_until("drafts in the contested forum", secs(60), |world| {
        at_least(10, drafted(world, before, Some(forum)))
    })?;
    world.settle()
}

/// All peers leave while tasks are open. Visitors who come afterwards write and read all the same, and in the morning the peers
/// have everything.
pub(super) fn night(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.replicas, tuning.peer_grace_s) = (3, 600));
    begin(world)?;
    add_contenders(world, 3);
    world.run_until("drafts", secs(30), |world| at_least(20, drafted(world, 0, None)))?;
    for peer in 0..world.peers.len() {
        world.leaves(peer, Exit::Power);
    }
    world.run_for(secs(6))?;
    let before = world.oracle.commits().len();
    world.add_visitors_who(4, Manner { habit: Habit::SaysOneThing, ..Manner::default() });
    let newcomers = world.visitors.len() - 4;
    world.run_until("the first messages of new visitors", secs(20), |world| {
        let commits = world.oracle.commits();
        at_least(
            4,
            commits[before..]
                .iter()
                .filter(|commit| commit.by >= newcomers && commit.acked.is_some())
                .count(),
        )
    })?;
    (0..world.peers.len()).for_each(|peer| world.returns(peer));
    world.run_for(secs(5))?;
    world.settle()
}

/// Hubs of the last release are upgraded one by one, the last of them while no peer answers the open tasks.
pub(super) fn upgrade_with_open_tasks(world: &mut World) -> Result<(), Failure> {
    world.tune(|tuning| (tuning.known_level, tuning.peer_grace_s) = (level::OLDEST_SERVED, 600));
    begin(world)?;
    switch_off(world)?;
    comes_back_as(world, 0, level::KNOWN)?;
    comes_back_as(world, 1, level::KNOWN)?;
    for peer in 0..world.peers.len() {
        world.leaves(peer, Exit::Power);
    }
    world.add_visitors_who(2, Manner::default());
    world.run_until("open tasks", secs(60), |world| at_least(1, world.ledger.open_tasks().len()))?;
    comes_back_as(world, 2, level::KNOWN)?;
    until(world, "the new level", |world| world.ledger.settings().0 == level::KNOWN)?;
    world.run_until("drafting is on", secs(60), |world| {
        if !world.ledger.is_drafting() && world.desk.is_idle() {
            world.desk.order(Order::Drafting(true));
        }
        at_least(1, world.ledger.is_drafting().into())
    })?;
    let before = world.ledger.newest();
    (0..world.peers.len()).for_each(|peer| world.returns(peer));
    world.run_until("drafts", secs(60), |world| at_least(10, drafted(world, before, None)))?;
    world.settle()
}

/// The last 32-bit message id is used like any other. Then new messages are refused, no id comes twice, and the forum can still be read.
pub(super) fn last_id(world: &mut World) -> Result<(), Failure> {
    begin(world)?;
    // An import may set half of the remaining ids apart.
    let mut first = Bounds::STANDARD.message_id_first;
    while u32::MAX - first > 20 {
        let last = first + (u32::MAX - first) / 2;
        world.desk.order(Order::SetIdsApart { first, last });
        first = last + 1;
    }
    world.run_until("few ids are left", secs(120), |world| at_least(1, world.desk.is_idle().into()))?;
    world.add_visitors(3);
    let has_last = |world: &World| {
        let is_last = |fact: &Kind| matches!(fact, Kind::MessageStored(row) if row.id == u32::MAX);
        records(world, 0).any(|record| facts_of(&record).iter().any(is_last))
    };
    world.run_until("the last id is used", secs(60), |world| at_least(1, has_last(world).into()))?;
    world.run_for(secs(5))?;
    let (since, newest) = (world.elapsed(), world.ledger.newest());
    world.add_visitors(1);
    world.run_until("a read", secs(20), |world| at_least(1, (world.oracle.read_at(0) > since).into()))?;
    world.run_until("every copy", secs(30), |world| {
        (0..world.peers.len()).try_for_each(|peer| world.has_all_of(peer, newest))
    })?;
    world.look_at_copies()
}

pub(super) fn add_contenders(world: &mut World, count: usize) {
    let contested = Arc::default();
    for _ in 0..count {
        let number = world.visitors.len();
        let name = format!("contender-{}", number + 1);
        let net = Net::new(1000 + number as u64, world.trace.clone());
        let contender = Contender {
            net: net.clone(),
            hubs: world.roster.clone(),
            oracle: world.oracle.clone(),
            contested: Arc::clone(&contested),
            rng: StdRng::seed_from_u64(derive(world.seed, &name, 0)),
        };
        world.sim.client(name.clone(), contender.stay());
        world.visitors.push((name, net));
    }
}

fn records(world: &World, after: u64) -> impl Iterator<Item = v1::Record> {
    (after + 1..=world.ledger.newest()).filter_map(|id| world.ledger.record(id))
}

/// How many writes were drafted after a record, in one forum or in all.
fn drafted(world: &World, after: u64, forum: Option<u32>) -> usize {
    let is_draft = |record: &v1::Record| matches!(&record.body, Some(Body::Facts(facts)) if facts.task_id.is_some() && facts.peer_id == 0);
    records(world, after)
        .filter(|record| is_draft(record) && forum.is_none_or(|forum| forum == record.forum_id))
        .count()
}

fn at_least(wanted: usize, found: usize) -> Result<(), String> {
    if found >= wanted { Ok(()) } else { Err(format!("{found} of {wanted}")) }
}
