//! Workload `migrate`: a big forum moves to another peer and back, while people write and read through every hub.
//!
//! Owns what moves when. People are measured before, during and after each move.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use loop_admin::Admin;
use loop_proto::v1::{ForumInfo, InvitationStatus, PeerState, show_forum_request::Which};
use tokio::time::{Instant, sleep};

use super::{
    at_once,
    crowd::{Crowd, Pace, Phase, arrive},
    seconds,
    system::{System, unique},
};

/// Writers that fill the forum.
const FILLERS: u32 = 64;

/// People of each kind.
const PEOPLE: u32 = 40;

/// How long one move may take.
const MOVE_WITHIN: Duration = Duration::from_secs(600);

/// How long a spare peer may take to reconnect. The load of filling the forum can make it miss its heartbeats.
const RECONNECT_WITHIN: Duration = Duration::from_secs(60);

/// What to move, and under which load.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// Messages in the forum
    #[arg(long, default_value_t = 100_000)]
    pub messages: u64,
    /// Writes a second meanwhile
    #[arg(long, default_value_t = 200.0)]
    pub writes: f64,
    /// Reads a second meanwhile
    #[arg(long, default_value_t = 200.0)]
    pub reads: f64,
    /// Seconds measured without a move, before, between and after
    #[arg(long, default_value = "5", value_parser = seconds)]
    pub quiet: Duration,
}

/// Fills a forum, moves it and moves it back; `told` hears of each phase as it ends.
pub async fn run(system: &System, options: Options, mut told: impl FnMut(Phase)) -> Result<()> {
    let admin = system.admin();
    let forum = unique("load-forum-");
    fill(system, &forum, options.messages).await.context("filling the forum")?;
    let info = system.forum(&forum).await?;
    let (from, to) = ends(admin, &info).await?;
    let pace = Pace { people: PEOPLE, writes: options.writes, reads: options.reads };
    let crowd = Crowd::gather(system, std::slice::from_ref(&forum), pace).await?;
    sleep(options.quiet).await;
    told(crowd.nonempty_phase("before").await);
    for (phase, after) in [("move", "between"), ("reverse", "after")] {
        let id = match phase {
            "move" => admin.move_forum(info.forum_id, from, to).await?,
            _ => admin.reverse_forum(info.forum_id).await?,
        };
        settle(admin, info.forum_id, id).await?;
        told(crowd.phase(phase));
        sleep(options.quiet).await;
        let answer = admin.verify_forum(info.forum_id).await?;
        told(crowd.nonempty_phase(after).await);
        ensure!(answer.equal, "the replicas differ after the {phase}: {answer:?}");
    }
    crowd.send_home().await;
    let now = system.forum(&forum).await?.assignment.context("no assignment")?;
    ensure!(
        now.replicas.contains(&from) && !now.replicas.contains(&to),
        "the reverse did not bring it back: {now:?}"
    );
    Ok(())
}

async fn fill(system: &System, forum: &str, messages: u64) -> Result<()> {
    let fillers = arrive(system, &[forum.to_owned()], FILLERS).await?;
    let filling = (0..).zip(fillers).map(|(at, mut visitor)| {
        let share = messages / u64::from(FILLERS) + u64::from(at < messages % u64::from(FILLERS));
        async move {
            for _ in 0..share {
                visitor.post().await?;
            }
            anyhow::Ok(())
        }
    });
    at_once::run(FILLERS as usize, filling).await.map(drop)
}

/// The forum's primary, and a connected peer that has no part in it.
async fn ends(admin: &Admin, info: &ForumInfo) -> Result<(u32, u32)> {
    let assignment = info.assignment.as_ref().context("no assignment")?;
    let until = Instant::now() + RECONNECT_WITHIN;
    loop {
        let mut spare = admin.peers().await?;
        spare.retain(|peer| peer.state() != PeerState::Removed);
        spare.retain(|peer| !assignment.replicas.contains(&peer.peer_id));
        ensure!(!spare.is_empty(), "every peer holds the forum already: more peers than replicas are needed");

        if let Some(connected) = spare.iter().find(|peer| peer.connected_to.is_some()) {
            return Ok((assignment.primary, connected.peer_id));
        }
        ensure!(Instant::now() < until, "no spare peer has connected within {RECONNECT_WITHIN:?}");
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until the move is over and nothing of it is left.
async fn settle(admin: &Admin, forum: u32, id: u64) -> Result<()> {
    let until = Instant::now() + MOVE_WITHIN;
    loop {
        let all = admin.invitations(false, 100).await?;
        let info = all
            .into_iter()
            .find(|info| info.invitation_id == id)
            .context("the hubs forgot the invitation")?;
        let assignment = admin.forum(Which::ForumId(forum)).await?.assignment.context("no assignment")?;
        match info.status() {
            InvitationStatus::Completed if assignment.draining.is_empty() => return Ok(()),
            InvitationStatus::Completed | InvitationStatus::Waiting | InvitationStatus::Accepted => {}
            ended => bail!("the move ended as {ended:?} ({:?})", info.reason()),
        }
        ensure!(Instant::now() < until, "the move is not over after {MOVE_WITHIN:?}: {}", info.waits_for);
        sleep(Duration::from_millis(20)).await;
    }
}
