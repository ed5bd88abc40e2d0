//! Draws sequences of all actions by all roles, with a marker of its own in every text, name, address and image.
//!
//! After each step, everybody sees what a small model says. After a scrub, no deleted marker is in any stored byte. `MODEL_SEEDS=3,4` and
//! `MODEL_STEPS=1000` run other and longer sequences.

mod actions;
mod ciphertexts;
mod continuity;
mod identity;
mod loss;
mod reference;
mod sleepers;
mod world;

use std::{env, thread, time::Duration};

use anyhow::{Context, Result};
use tokio::{
    runtime::Runtime,
    time::{Instant, sleep},
};

use self::world::World;

const STEPS: usize = 200;
const SCRUB_EVERY: usize = 100;
/// Retention, and a deletion that has taken too long for its request, are the leader's to finish.
const SETTLED_WITHIN: Duration = Duration::from_secs(90);

impl World {
    /// Waits until the hub and the model agree.
    async fn settle(&self) -> Result<()> {
        let deadline = Instant::now() + SETTLED_WITHIN;
        loop {
            match self.compare().await {
                Err(_) if Instant::now() < deadline => sleep(Duration::from_millis(200)).await,
                compared => return compared,
            }
        }
    }
}

async fn run(seed: u64, steps: usize) -> Result<()> {
    let mut world = World::new(seed).await?;
    for step in 1..=steps {
        if let Some(done) = world.step().await? {
            println!("seed {seed}, step {step}: {done}");
            world.settle().await?;
        }
        if step % SCRUB_EVERY == 0 || step == steps {
            world.search_files().await?;
        }
    }
    Ok(())
}

fn with_each_seed(steps: usize, run: impl AsyncFn(u64, usize) -> Result<()> + Sync) -> Result<()> {
    let steps = env::var("MODEL_STEPS").map_or(Ok(steps), |steps| steps.parse())?;
    let seeds = env::var("MODEL_SEEDS").unwrap_or_else(|_| "1,2,3".to_owned());
    // Most of the time is spent waiting for the leader's next pass.
    // Each seed has its own thread: a hub would close one seed's new connection while another seed blocks the thread.
    let runtime = Runtime::new()?;
    let run = |seed: &str| {
        runtime.block_on(run(seed.parse()?, steps)).with_context(|| format!("with MODEL_SEEDS={seed}"))
    };
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for seed in seeds.split(',') {
            threads.push(scope.spawn(move || run(seed)));
        }
        threads.into_iter().try_for_each(|thread| thread.join().expect("no seed panics"))
    })
}

#[test]
fn everybody_sees_what_the_model_says_and_nothing_deleted_stays() -> Result<()> {
    with_each_seed(STEPS, run)
}

#[test]
fn private_sites_stay_private_and_whole_through_restores_and_recoveries() -> Result<()> {
    with_each_seed(STEPS / 5, continuity::run)
}

#[test]
fn a_conversation_follows_its_person_through_logins_bans_and_erasures() -> Result<()> {
    with_each_seed(STEPS / 2, identity::run)
}

#[test]
fn people_are_erased_while_their_writes_wait_for_a_sleeping_peer() -> Result<()> {
    with_each_seed(STEPS / 10, sleepers::run)
}
