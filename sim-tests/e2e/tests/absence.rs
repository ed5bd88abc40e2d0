//! How long a peer has been away is known to the group, not to whoever leads it: leaders that fall meanwhile do not
//! begin to count anew, and its forums go to others when the grace is over. When it returns, it cleans up.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use futures::future::join_all;
use loop_proto::v1::{InvitationCause, InvitationInfo};
use loop_sim_tests::{
    expect::{ensure, eventually, unique},
    operator, oracle,
    statements::{are_true, machines},
    system::System,
    writers::{Load, Writing},
};
use tokio::time::{Instant, sleep_until};

const GRACE: Duration = Duration::from_secs(12);

/// When leaders are killed, counted from the peer's.
const KILLED_AT: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(9)];

/// The grace, but for what may pass until the absence is noted.
const REPLACED_FROM: Duration = Duration::from_secs(11);
/// How long two hubs may take to elect one of them.
const LED_WITHIN: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread")]
async fn two_leaders_fall_while_a_peer_is_away_and_its_grace_ends_when_it_would_have() -> Result<()> {
    let mut system = System::start_with(|config| {
        config.peers = 4;
        // What is written here may make the forum busy on a fast machine: it would get the only other peer at once, and nobody would
        // be left to ask when the grace is over.
        let grace = GRACE.as_secs().to_string();
        config.hub_args = ["--peer-grace-s", &grace, "--replicas-max", "3"].map(str::to_owned).into();
    })
    .await?;
    let forum = unique("ajps_absence_");
    let load = Load { messages: 16, pause: Duration::from_millis(60), ..Load::new(&forum, "absence") };
    let mut writing = Writing::start(&load, &system.hubs()).await?;
    writing.acked(load.total() / 4).await?;
    let forum_id = system.forum(&forum).await?.forum_id;
    let away = system.replicas(&forum).await?[0];
    let away_id = operator::peer_id(&system, away).await?;
    // Read before the kill, so that a stall of this test cannot make the grace look shorter.
    let (began_at, began_at_ms) = (Instant::now(), now_ms());
    system.cluster.kill(away).await?;
    let promises = writing.finish().await?;
    let mut fell_after = Duration::ZERO;
    for at in KILLED_AT {
        sleep_until(began_at + at).await;
        // The hub that fell first must be back, or the group would spend much of the grace without a majority.
        system.cluster.wait_ready().await?;
        let leader = system.leader().await?;
        system.cluster.kill(leader).await?;
        fell_after = began_at.elapsed();
        // The others still name the one that fell until they have elected another.
        let next = eventually("another leader", LED_WITHIN, || async {
            let next = system.leader().await.map_err(|error| error.to_string())?;
            ensure(next != leader, || format!("{next:?} still leads"))?;
            Ok::<_, String>(next)
        })
        .await;
        println!("{leader:?} was killed {:?} after {away:?}; {next:?} leads", began_at.elapsed());
        system.cluster.start_one(leader)?;
    }
    let replaced = eventually("replaced", GRACE + Duration::from_secs(30), || async {
        let found = replaced_invitation(&system, forum_id, away_id).await;
        found.map_err(|error| format!("{error:#}"))
    })
    .await;
    let after = Duration::from_millis(replaced.invited_at_ms.saturating_sub(began_at_ms));
    println!("another peer was asked {after:?} after the first was gone: {replaced:?}");
    assert!(after >= REPLACED_FROM, "before the grace was over: {after:?}");
    assert!(after < fell_after + GRACE, "the grace was counted anew: {after:?}, and {fell_after:?}");
    eventually("on three others", operator::MOVE_WITHIN, || async {
        let info = system.forum(&forum).await.map_err(|error| error.to_string())?;
        ensure(info.live.len() == 3 && !info.live.contains(&away_id), || format!("{info:?}"))
    })
    .await;
    let machines = machines(&system, [], []);
    join_all((0..3).map(|hub| are_true("a peer is replaced", &system, hub, &machines))).await;
    oracle::check(&system, &load, &promises).await?;
    operator::verify(&system, &forum).await?;

    system.cluster.start_all().await?;
    if !system.replicas(&forum).await?.contains(&away) {
        operator::rows_are_gone(&system, away, &forum).await;
    }
    oracle::check(&system, &load, &promises).await?;
    system.assert_nobody_fell();
    Ok(())
}

async fn replaced_invitation(system: &System, forum: u32, away: u32) -> Result<InvitationInfo> {
    let all = system.admin()?.invitations(false, 1000).await?;
    all.into_iter()
        .filter(|info| info.forum_id == forum && info.target != away)
        .find(|info| matches!(info.cause(), InvitationCause::LostPeer | InvitationCause::TooFew))
        .context("nobody else was asked")
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis() as u64
}
