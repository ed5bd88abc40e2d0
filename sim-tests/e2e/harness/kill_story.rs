//! One story, told with one kind of victims after the other: eight people write, processes are killed, nothing acknowledged is lost.

use anyhow::Result;
use loop_local::Who;

use crate::{
    expect::unique,
    oracle,
    system::System,
    writers::{Load, Promises, Writing},
};

/// Whom to kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Victims {
    /// The hub that leads.
    LeadingHub,
    /// The peer that executes the forum's requests.
    PrimaryPeer,
    /// Every peer that holds the forum, except one that is not its primary.
    AllPeersButOne,
}

impl Victims {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::LeadingHub, Self::PrimaryPeer, Self::AllPeersButOne];
}

/// Writes so many messages of each writer, kills the first in the middle, checks; restarts everything, checks; and goes on with the
/// next on the grown system, which is restarted once more at the end.
pub async fn tell(all: &[Victims], messages: u64) -> Result<()> {
    let mut system = System::start().await?;
    let forum = unique("ajps_kill_");
    let mut kept: Vec<(Load, Promises)> = Vec::new();
    for (round, victims) in (1..).zip(all) {
        let load = Load { messages, ..Load::new(&forum, &format!("round{round}of")) };
        let promises = write_while_killing(&mut system, &load, *victims).await?;
        kept.push((load, promises));
        system.cluster.start_all().await?;
        check_all(&system, &kept).await?;
        if round == 1 || round == all.len() {
            system.restart_all().await?;
            check_all(&system, &kept).await?;
        }
    }
    assert_ids_rise(&kept);
    system.assert_nobody_fell();
    Ok(())
}

async fn write_while_killing(system: &mut System, load: &Load, victims: Victims) -> Result<Promises> {
    let hubs = system.hubs();
    let mut writing = Writing::start(load, &hubs).await?;
    writing.acked(load.total() / 4).await?;
    let killed = choose(system, &load.forum, victims).await?;
    for who in &killed {
        system.cluster.kill(*who).await?;
    }
    // The victims stay dead, so the writers finish only if others take over. `make performance` measures how soon.
    let promises = writing.finish().await?;
    let gap = promises.longest_gap();
    println!(
        "{victims:?}, {}: killed {killed:?}; {} acknowledged, {} sent more than once, longest gap {gap:?}; {:?}",
        load.mark,
        promises.acked.len(),
        promises.resent(),
        promises.failure_kinds(),
    );
    Ok(promises)
}

async fn choose(system: &System, forum: &str, victims: Victims) -> Result<Vec<Who>> {
    Ok(match victims {
        Victims::LeadingHub => vec![system.leader().await?],
        Victims::PrimaryPeer => system.replicas(forum).await?.into_iter().take(1).collect(),
        Victims::AllPeersButOne => {
            let replicas = system.replicas(forum).await?;
            assert_eq!(replicas.len(), 3, "three peers hold a forum where there are three");
            replicas[..2].to_vec()
        }
    })
}

async fn check_all(system: &System, kept: &[(Load, Promises)]) -> Result<()> {
    for (load, promises) in kept {
        oracle::check(system, load, promises).await?;
    }
    Ok(())
}

fn assert_ids_rise(kept: &[(Load, Promises)]) {
    let ids =
        |(_, promises): &(Load, Promises)| promises.acked.iter().map(|acked| acked.id).collect::<Vec<_>>();
    for pair in kept.windows(2) {
        let (before, after) = (ids(&pair[0]), ids(&pair[1]));
        assert!(before.iter().max() < after.iter().min(), "ids of a round lie above those of the one before");
    }
}
