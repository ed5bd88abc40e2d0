//! Loses the hubs, recovers a server from no more than status has counted on, and holds it to the promise.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};

use loop_atomjump::dates;
use rand::seq::IndexedRandom;

use super::{
    promise::Promise,
    written::{PROMISED, Written},
};
use crate::world::{
    Failure, World,
    hosts::EPOCH_MS,
    visitor::author::Write,
    volunteers::{Exit, copy},
};

const ABANDONED: &str = "an abandoned recovery never wins";

const ALONE: &str = "recovery: from one peer alone";
const WITH_VOLUNTEERS: &str = "recovery: with the connected volunteers";
const WITH_SLEEPERS: &str = "recovery: completed by volunteers who were offline";
const CHOSEN: &str = "recovery: the operator chose between two histories";
/// The fixed seeds together must reach all of these.
pub const RECOVERIES: [&str; 4] = [ALONE, WITH_VOLUNTEERS, WITH_SLEEPERS, CHOSEN];

/// This is the most that status may call "the last few seconds".
const FEW_SECONDS: Duration = Duration::from_secs(15);
/// An operator takes so long to begin a recovery.
const DOWNTIME: Duration = Duration::from_secs(60);
const BACK_WITHIN: Duration = Duration::from_secs(30);
/// What is back is read again after so long, because peers replace their copies after a recovery.
const STAYS_FOR: Duration = Duration::from_secs(3);

/// What the recoveries of one run have left behind.
#[derive(Default)]
pub struct Losses {
    /// The time at which the last recovered server was switched off.
    ended_at: Duration,
    /// The ids that recovered servers have given out, each with its kind.
    ids: BTreeSet<(&'static str, u64)>,
    /// The peer that has worked for an abandoned recovery, and its disk.
    strayed: Option<(usize, PathBuf)>,
}

/// Returns what the first hub promises now. It need not be the leader.
fn promised(world: &mut World) -> Result<Promise, String> {
    let health = world.monitor().status("hub-1").and_then(|status| status.health);
    let sentence = health.ok_or("hub-1 does not answer")?.cost_of_loss;
    Promise::read(&sentence).ok_or(sentence)
}

/// Lets time pass until status makes a promise that is `wanted`.
pub fn await_promise(world: &mut World, wanted: impl Fn(&Promise) -> bool) -> Result<Promise, Failure> {
    world.run_until("status makes its promise", Duration::from_secs(60), |world| match promised(world)? {
        promise if wanted(&promise) => Ok(()),
        promise => Err(format!("{promise:?}")),
    })?;
    promised(world).map_err(Failure)
}

impl Losses {
    /// Checks what would be back if all hubs and anchors were lost now.
    pub fn lose_hubs(&mut self, world: &mut World, written: &Written) -> Result<(), Failure> {
        let promise = await_promise(world, |_| true)?;
        world.trace.tell("loss", &format!("{promise:?}"));
        let mut server = self.successor(world)?;
        let checked = self.check(world, &mut server, written, &promise);
        self.switch_off(world, &server);
        checked.map_err(|failure| Failure(format!("{failure}; status gave {promise:?}")))
    }

    /// Recovers a server from one volunteer, writes into it until that volunteer has its archive, and gives it up.
    pub fn abandon_recovery(&mut self, world: &mut World, peer: usize) -> Result<(), Failure> {
        let id = world.peer_id(peer).expect("it has joined");
        await_promise(world, |promise| promise.archives.contains(&id))?;
        world.leaves(peer, Exit::Power);

        let mut trial = self.successor(world)?;
        trial.recover(&[peer], None).map_err(unrecovered)?;
        self.check_new_ids(world, &mut trial)?;
        trial.returns(peer);
        await_promise(&mut trial, |promise| promise.archives.contains(&id))?;

        let disk = world.folder.path().join("strayed");
        copy(&trial.peers[peer].folder, &disk).map_err(unrecovered)?;
        self.strayed = Some((peer, disk));
        self.switch_off(world, &trial);
        Ok(())
    }

    fn successor(&mut self, world: &mut World) -> Result<World, Failure> {
        let survivors = world.hubs.len()..world.peers.len();
        let mut disks: BTreeMap<_, _> =
            survivors.map(|peer| (peer, world.peers[peer].folder.clone())).collect();
        disks.extend(self.strayed.clone());
        self.ended_at = self.ended_at.max(world.elapsed()) + DOWNTIME;
        world.successor(self.ended_at, &disks).map_err(unrecovered)
    }

    fn switch_off(&mut self, world: &World, server: &World) {
        self.ended_at += server.elapsed();
        world.include_story_of(server);
    }

    fn check(
        &mut self,
        world: &mut World,
        server: &mut World,
        written: &Written,
        promise: &Promise,
    ) -> Result<(), Failure> {
        let source = promise.archives.choose(&mut world.rng).and_then(|id| world.peer_of(*id));
        let source = source.ok_or_else(|| unrecovered("status names an unknown peer"))?;
        let report = self.recover(world, server, source)?;
        let lost_from =
            time_shown(&report, world.elapsed())?.max(world.elapsed().saturating_sub(FEW_SECONDS));

        let survivors = world.hubs.len()..world.peers.len();
        if promise.needs_volunteers {
            survivors.clone().filter(|peer| !world.is_out(*peer)).for_each(|peer| server.returns(peer));
        }
        await_kept(server, written, promise, lost_from)?;
        world.saw(if promise.needs_volunteers { WITH_VOLUNTEERS } else { ALONE });

        if promise.needs_sleepers() {
            survivors.for_each(|peer| server.returns(peer));
            await_kept(server, written, &Promise::default(), lost_from)?;
            world.saw(WITH_SLEEPERS);
        }
        self.check_new_ids(world, server)
    }

    /// Returns the recovery's report. If it offers a choice, the operator takes the original server.
    fn recover(&self, world: &mut World, server: &mut World, source: usize) -> Result<String, Failure> {
        let Some((strayed, _)) = self.strayed else {
            return server.recover(&[source], None).map_err(unrecovered);
        };
        let sources = [strayed, source];
        let Err(refusal) = server.recover(&sources, None) else {
            return Err(Failure(format!(
                "{ABANDONED}: both histories have writes, and the operator was not asked"
            )));
        };

        let refusal = format!("{refusal:#}");
        let original = refusal
            .lines()
            .find_map(|line| line.trim().strip_prefix("--history ")?.split_once(": the original server"));
        let (name, _) = original
            .ok_or_else(|| Failure(format!("{ABANDONED}: the original is not offered: {refusal}")))?;
        world.saw(CHOSEN);
        server.recover(&sources, Some(name.to_owned())).map_err(unrecovered)
    }

    /// A new visitor posts into a new forum. No other server of this run may have given out any of the three ids.
    fn check_new_ids(&mut self, world: &World, server: &mut World) -> Result<(), Failure> {
        let answer = server.write_all(vec![Write::post("afterwards", "hello").by("newcomer")])?.remove(0);
        let next = server.ledger.newest_state().ids();
        let unused = world.ledger.newest_state().ids();
        for (kind, id, first_unused) in [
            ("message", answer["id"].as_u64(), unused.message),
            ("user", next.user.checked_sub(1), unused.user),
            ("forum", next.forum.checked_sub(1), unused.forum),
        ] {
            if !id.is_some_and(|id| id >= first_unused && self.ids.insert((kind, id))) {
                return Err(Failure(format!("ids never repeat: a new {kind} gets {id:?}")));
            }
        }
        Ok(())
    }
}

fn unrecovered(error: impl std::fmt::Display) -> Failure {
    Failure(format!("the archive brings the server back: {error:#}"))
}

/// Returns the time up to which a recovery's report claims to have everything.
fn time_shown(report: &str, lost_at: Duration) -> Result<Duration, Failure> {
    let is_shown =
        |second: &u64| report.contains(&format!("everything up to {}", dates::sql(EPOCH_MS / 1000 + second)));
    let second = (0..=lost_at.as_secs()).find(is_shown);
    second
        .map(Duration::from_secs)
        .ok_or_else(|| Failure(format!("{PROMISED}: the report shows no time before the loss: {report}")))
}

/// Lets time pass until a recovered server keeps the promise twice in a row.
fn await_kept(
    server: &mut World,
    written: &Written,
    promise: &Promise,
    lost_from: Duration,
) -> Result<(), Failure> {
    let deadline = server.elapsed() + BACK_WITHIN;
    let mut was_kept = false;
    loop {
        match written.breach(server, promise, lost_from)? {
            None if was_kept => return Ok(()),
            Some(breach) if server.elapsed() >= deadline => return Err(breach),
            breach => was_kept = breach.is_none(),
        }
        server.run_for(STAYS_FOR)?;
    }
}
