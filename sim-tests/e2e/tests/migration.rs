//! A forum moves between peers while people write, and back. Processes are killed with `kill -9` at each step of the
//! way: the forum is always whole on its source or on its target, everybody is served, nothing is lost or doubled, and
//! the move finishes or is given up by itself.

use std::time::Duration;

use anyhow::{Context, Result};
use loop_proto::v1::{InvitationStatus, JoinStage};
use loop_sim_tests::{
    expect::{ensure, eventually, unique},
    operator::{self, MOVE_WITHIN},
    oracle,
    stories::tell,
    system::System,
    writers::{Load, Promises, Writing},
};

use crate::{
    operator::an_operator_moves_a_forum, part::one_in, truth::a_forums_peers_stand_still,
    users::users_are_everywhere,
};

/// People who write for as long as a move takes, and not more than people do.
fn load(forum: &str, mark: &str) -> Load {
    Load { messages: 24, pause: Duration::from_millis(100), ..Load::new(forum, mark) }
}

/// What makes a copy of several pieces: messages as long as there are.
fn much(forum: &str) -> Load {
    Load { messages: 40, letters: 450, pause: Duration::ZERO, ..Load::new(forum, "much") }
}

#[tokio::test(flavor = "multi_thread")]
async fn forums_move_among_four_peers_and_are_whole_whoever_is_killed_at_whichever_step() -> Result<()> {
    let mut system = System::start_with(|config| {
        config.peers = 4;
        // What moves here is what the stories move, and slowly enough that a copy of several pieces is caught on its way.
        config.hub_args = ["--balance", "false", "--invitation-timeout-s", "4"].map(str::to_owned).into();
        config.peer_args = ["--max-bandwidth", "150K"].map(str::to_owned).into();
    })
    .await?;
    let forums_peers = a_forums_peers_stand_still(&mut system);
    tell("a forum whose peers all stand still is named while others are served", forums_peers).await;
    tell("a user is on every peer, and a session counts in every forum", users_are_everywhere(&mut system))
        .await;
    tell("a forum moves while people write, and back", while_people_write(&system)).await;
    tell("whoever is killed in the middle of a move, it ends well", kill_during_moves(&mut system)).await;
    let moved = an_operator_moves_a_forum(&mut system);
    tell("an operator moves a forum, and is told what stands against it", moved).await;
    system.assert_nobody_fell();
    Ok(())
}

async fn while_people_write(system: &System) -> Result<()> {
    let forum = unique("ajps_move_");
    // A writer that gives up on a slow answer would count as refused.
    let first = Load { answer_within: MOVE_WITHIN, ..load(&forum, "first") };
    let mut writing = Writing::start(&first, &system.hubs()).await?;
    writing.acked(first.total() / 4).await?;
    let primary = system.replicas(&forum).await?[0];
    let target = *operator::outsiders(system, &forum).await?.first().context("a fourth peer")?;
    let epoch = system.forum(&forum).await?.assignment.context("an assignment")?.epoch;

    let id = operator::start_move(system, &forum, primary, target).await?;
    assert_eq!(operator::settled(system, &forum, id).await, InvitationStatus::Completed);
    let moved = system.forum(&forum).await?.assignment.context("an assignment")?;
    assert_eq!(moved.epoch, epoch + 1, "the primary moved, so its epoch rose by one");
    let holders = system.replicas(&forum).await?;
    assert!(holders[0] == target && !holders.contains(&primary) && holders.len() == 3, "{holders:?}");
    let promises = writing.finish().await?;
    println!("moved under load: longest gap {:?}, {:?}", promises.longest_gap(), promises.failure_kinds());
    assert!(
        promises.failures.is_empty(),
        "nobody is refused while a forum moves: {:?}",
        promises.failure_kinds()
    );
    oracle::check(system, &first, &promises).await?;
    operator::verify(system, &forum).await?;
    operator::rows_are_gone(system, primary, &forum).await;

    let again = load(&forum, "again");
    let mut writing = Writing::start(&again, &system.hubs()).await?;
    writing.acked(again.total() / 4).await?;
    let forum_id = system.forum(&forum).await?.forum_id;
    let id = system.admin()?.reverse_forum(forum_id).await?;
    assert_eq!(operator::settled(system, &forum, id).await, InvitationStatus::Completed);
    assert!(system.replicas(&forum).await?.contains(&primary), "the forum is back where it was");
    let more = writing.finish().await?;
    oracle::check(system, &first, &promises).await?;
    oracle::check(system, &again, &more).await?;
    operator::verify(system, &forum).await?;
    Ok(())
}

/// Where a move stands when somebody is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Moment {
    Invited,
    Seeding,
    CutOver,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Victim {
    Source,
    Target,
    Leader,
}

/// The default part has each victim and each moment once. `make stories` has all nine combinations.
fn kills() -> Vec<(Victim, Moment)> {
    let victims = [Victim::Source, Victim::Target, Victim::Leader].into_iter();
    let moments = [Moment::Invited, Moment::Seeding, Moment::CutOver];
    one_in(4, victims.flat_map(|victim| moments.map(|moment| (victim, moment))).collect())
}

async fn kill_during_moves(system: &mut System) -> Result<()> {
    let mut kept: Vec<(Load, Promises)> = Vec::new();
    for (victim, moment) in kills() {
        let forum = unique("ajps_kill_move_");
        let load = load(&forum, &format!("{victim:?}{moment:?}").to_lowercase());
        if moment == Moment::Seeding {
            let much = much(&forum);
            kept.push((much.clone(), Writing::start(&much, &system.hubs()).await?.finish().await?));
        }
        let promises = one_kill(system, &load, victim, moment).await?;
        system.cluster.start_all().await?;
        oracle::check(system, &load, &promises).await?;
        operator::verify(system, &forum).await?;
        kept.push((load, promises));
    }
    for (load, promises) in &kept {
        oracle::check(system, load, promises).await?;
    }
    Ok(())
}

async fn one_kill(system: &mut System, load: &Load, victim: Victim, moment: Moment) -> Result<Promises> {
    let mut writing = Writing::start(load, &system.hubs()).await?;
    writing.acked(load.total() / 4).await?;
    let source = system.replicas(&load.forum).await?[0];
    let target = *operator::outsiders(system, &load.forum).await?.first().context("a fourth peer")?;
    let id = operator::start_move(system, &load.forum, source, target).await?;
    let stage = reached(system, id, moment).await;
    let who = match victim {
        Victim::Source => source,
        Victim::Target => target,
        Victim::Leader => system.leader().await?,
    };
    system.cluster.kill(who).await?;
    let promises = writing.finish().await?;
    // Whoever was killed stays away until the move has come to an end, one way or the other; a hub comes back.
    if victim == Victim::Leader {
        system.cluster.start_all().await?;
    }
    let ended = eventually("over", MOVE_WITHIN, || async {
        let status = operator::invitation(system, id).await.map_err(|error| error.to_string())?.status();
        let open = matches!(status, InvitationStatus::Waiting | InvitationStatus::Accepted);
        if open { Err(format!("{status:?}")) } else { Ok(status) }
    })
    .await;
    println!(
        "{victim:?} killed at {moment:?} (seen {stage}): {ended:?}; longest gap {:?}, {:?}",
        promises.longest_gap(),
        promises.failure_kinds()
    );
    Ok(promises)
}

/// Waits until the move has come to `moment`; what was seen then.
async fn reached(system: &System, id: u64, moment: Moment) -> String {
    eventually("at that moment", MOVE_WITHIN, || async {
        let info = operator::invitation(system, id).await.map_err(|error| error.to_string())?;
        let (status, stage) = (info.status(), info.stage());
        let there = match moment {
            Moment::Invited => true,
            Moment::Seeding => {
                let midway = info.bytes_done > 0 && info.bytes_done < info.bytes_total;
                stage == JoinStage::Seeding && midway || stage == JoinStage::CatchingUp
            }
            Moment::CutOver => stage == JoinStage::CatchingUp,
        };
        let over = matches!(status, InvitationStatus::Completed | InvitationStatus::Timeout);
        let seen = format!("{status:?} {stage:?} {}/{}", info.bytes_done, info.bytes_total);
        if there || over { Ok(seen) } else { Err(seen) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_below_the_trim_point_starts_again_by_itself() -> Result<()> {
    let balance = ["--balance", "false"].map(str::to_owned);
    let mut system = System::start_with(|config| config.hub_args = balance.into()).await?;
    // A new group takes it as soon as it has its first bounds.
    eventually("a short log", MOVE_WITHIN, || async {
        let admin = system.admin().map_err(|error| error.to_string())?;
        admin.change_bounds(vec![("records".to_owned(), 300)]).await.map_err(|error| error.to_string())
    })
    .await;
    let forum = unique("ajps_behind_");
    let before = Load { messages: 5, ..Load::new(&forum, "before") };
    let mut kept = vec![(before.clone(), Writing::start(&before, &system.hubs()).await?.finish().await?)];
    let away = system.replicas(&forum).await?[2];
    system.cluster.kill(away).await?;
    let has = system.admin()?.status().await?.newest_task;
    // Each message is two records.
    let during = Load { messages: 30, ..Load::new(&forum, "during") };
    kept.push((during.clone(), Writing::start(&during, &system.hubs()).await?.finish().await?));
    eventually("trimmed beyond what the peer has that is away", MOVE_WITHIN, || async {
        let status = system.admin().map_err(|error| error.to_string())?.status().await;
        let trimmed = status.map_err(|error| error.to_string())?.trimmed_through;
        ensure(trimmed > has, || format!("through {trimmed}, and it has {has}"))
    })
    .await;
    system.cluster.start_all().await?;
    eventually("serving again", MOVE_WITHIN, || async {
        let holders = system.replicas(&forum).await.map_err(|error| error.to_string())?;
        if holders.contains(&away) { Ok(()) } else { Err(format!("{holders:?}")) }
    })
    .await;
    let after = Load { messages: 5, ..Load::new(&forum, "after") };
    kept.push((after.clone(), Writing::start(&after, &system.hubs()).await?.finish().await?));
    for (load, promises) in &kept {
        oracle::check(&system, load, promises).await?;
    }
    operator::verify(&system, &forum).await?;
    system.assert_nobody_fell();
    Ok(())
}
