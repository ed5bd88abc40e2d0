//! Forums find their peers by themselves: evenly, more of them where it is busy, others where one is gone for good.

use std::{collections::BTreeMap, time::Duration};

use anyhow::Result;
use loop_local::Who;
use loop_proto::v1::{ForumInfo, InvitationCause, InvitationInfo, PeerState};
use loop_sim_tests::{
    client::Visitor,
    expect::{ensure, eventually, unique},
    operator,
    stories::tell,
    system::System,
    writers::{Load, Writing},
};
use tokio::task::JoinSet;

use crate::part::is_all;

/// How long many forums may take to come to rest.
const REST_WITHIN: Duration = Duration::from_secs(180);

/// Visits at a time while forums are opened.
const AT_ONCE: usize = 16;

async fn open_forums(system: &System, count: usize, prefix: &str) -> Result<Vec<String>> {
    let names: Vec<String> = (0..count).map(|_| unique(prefix)).collect();
    let mut visits: JoinSet<Result<()>> = JoinSet::new();
    for (at, name) in names.iter().enumerate() {
        if visits.len() >= AT_ONCE {
            visits.join_next().await.transpose()?.transpose()?;
        }
        let (hub, name) = (system.hub(at % system.cluster.hub_count()), name.clone());
        visits.spawn(async move {
            Visitor::open(&hub, &name).await?;
            Ok(())
        });
    }
    while let Some(visit) = visits.join_next().await {
        visit??;
    }
    Ok(names)
}

async fn forums(system: &System) -> Result<Vec<ForumInfo>> {
    Ok(system.admin()?.forums(None, 10_000).await?.0)
}

/// Replicas and primaries of each of `peers`.
fn shares(forums: &[ForumInfo], peers: &[u32]) -> BTreeMap<u32, (usize, usize)> {
    let mut shares: BTreeMap<u32, (usize, usize)> = peers.iter().map(|peer| (*peer, (0, 0))).collect();
    for assignment in forums.iter().filter_map(|forum| forum.assignment.as_ref()) {
        for peer in &assignment.replicas {
            shares.entry(*peer).or_default().0 += 1;
        }
        shares.entry(assignment.primary).or_default().1 += 1;
    }
    shares
}

/// An error unless every share is within a tenth of even, or within two where that is less than two.
fn even(shares: &BTreeMap<u32, (usize, usize)>) -> Result<(), String> {
    for (what, of) in
        [("replicas", (|s: &(usize, usize)| s.0) as fn(&(usize, usize)) -> usize), ("primaries", |s| s.1)]
    {
        let total: usize = shares.values().map(of).sum();
        let mean = total as f64 / shares.len() as f64;
        let room = (mean / 10.0).max(2.0);
        for (peer, share) in shares {
            let held = of(share) as f64;
            ensure((held - mean).abs() <= room, || {
                format!("peer {peer} has {held} {what}, {mean:.1} are even: {shares:?}")
            })?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn forums_find_their_peers_whichever_are_drained_gone_or_busy() -> Result<()> {
    // One hub plans as three do; as many as there may come to be are for `make stories`.
    let (hubs, peers, count) = if is_all() { (3, 12, 600) } else { (1, 6, 60) };
    let mut system = System::start_with(|config| (config.hubs, config.peers) = (hubs, peers)).await?;
    open_forums(&system, 20, "ajps_drain_").await?;
    tell("a drained peer ends up empty, and a resumed one is used again", drain_and_resume(&system)).await;
    open_forums(&system, count - 20, "ajps_even_").await?;
    tell("peers share forums evenly", shared_evenly(&system, count)).await;
    let busy = unique("ajps_busy_");
    tell("a busy forum gets more capacity, and quiet ones stay where they are", relieved(&system, &busy))
        .await;
    tell("a peer that goes for good is replaced", replaced(&mut system, &busy)).await;
    system.assert_nobody_fell();
    Ok(())
}

async fn drain_and_resume(system: &System) -> Result<()> {
    let drained = Who::Peer(0);
    let id = operator::peer_id(system, drained).await?;
    operator::set_peer_state(system, drained, PeerState::Draining).await?;
    eventually("empty", REST_WITHIN, || async {
        let forums = forums(system).await.map_err(|error| error.to_string())?;
        let held = shares(&forums, &[id])[&id].0;
        let whole = forums.iter().all(|f| f.assignment.as_ref().is_some_and(|a| a.replicas.len() == 3));
        ensure(held == 0 && whole, || format!("{held} forums are on it, all on three: {whole}"))
    })
    .await;
    operator::set_peer_state(system, drained, PeerState::Active).await?;
    eventually("in use again", REST_WITHIN, || async {
        let forums = forums(system).await.map_err(|error| error.to_string())?;
        let held = shares(&forums, &[id])[&id].0;
        ensure(held > 0, || "nothing is on it".to_owned())
    })
    .await;
    Ok(())
}

/// They come to rest so.
async fn shared_evenly(system: &System, count: usize) -> Result<()> {
    let peers: Vec<u32> = system.admin()?.peers().await?.iter().map(|peer| peer.peer_id).collect();
    eventually("even over all peers and at rest", REST_WITHIN, || async {
        let forums = forums(system).await.map_err(|error| error.to_string())?;
        ensure(forums.len() == count, || format!("{} forums", forums.len()))?;
        even(&shares(&forums, &peers))?;
        let admin = system.admin().map_err(|error| error.to_string())?;
        let open = admin.invitations(true, 100).await.map_err(|error| error.to_string())?;
        ensure(open.is_empty(), || format!("{} moves under way", open.len()))
    })
    .await;
    Ok(())
}

/// A forum is busy from 30 requests a second on. A loaded machine does not reach that with posts, but reads cost far less.
async fn start_readers(hub: &str, forum: &str) -> Result<JoinSet<()>> {
    let visitor = Visitor::open(hub, forum).await?;
    let mut readers = JoinSet::new();
    for _ in 0..AT_ONCE {
        let visitor = visitor.clone();
        let hub = hub.to_owned();
        readers.spawn(async move {
            loop {
                // Only the load matters here.
                let _ = visitor.read(&hub, 1).await;
            }
        });
    }
    Ok(readers)
}

async fn relieved(system: &System, busy: &str) -> Result<()> {
    let before = forums(system).await?;
    let moved_before = system.admin()?.invitations(false, 10_000).await?.len();
    let load = Load { writers: 2, messages: 100_000, ..Load::new(busy, "busy") };
    let writing = Writing::start(&load, &system.hubs()).await?;
    let reading = start_readers(&system.hub(0), busy).await?;
    let forum_id = system.forum(busy).await?.forum_id;
    eventually("on four peers", REST_WITHIN, || async {
        let assignment = system.forum(busy).await.map_err(|error| error.to_string())?.assignment;
        let held = assignment.map_or(0, |assignment| assignment.replicas.len());
        ensure(held == 4, || format!("{held} replicas"))
    })
    .await;
    drop(writing);
    drop(reading);
    let since = new_invitations(system, moved_before).await?;
    let for_busy =
        since.iter().filter(|i| i.forum_id == forum_id && i.cause() == InvitationCause::Busy).count();
    assert!(for_busy >= 1, "{since:?}");
    // A few neighbours may be moved out of the way of the busy one; not more than a few.
    let others = since.iter().filter(|i| i.forum_id != forum_id).count();
    assert!(others <= 10, "{others} quiet forums were moved about: {since:?}");
    let after = forums(system).await?;
    let stayed = before.iter().zip(&after).filter(|(a, b)| a.assignment == b.assignment).count();
    println!("{stayed} of {} quiet forums stayed as they were; {} invitations", before.len(), since.len());
    Ok(())
}

/// `busy` may have one replica more than others.
async fn replaced(system: &mut System, busy: &str) -> Result<()> {
    let busy = system.forum(busy).await?.forum_id;
    let gone = Who::Peer(4);
    let gone_id = operator::peer_id(system, gone).await?;
    system.cluster.kill(gone).await?;
    operator::set_peer_state(system, gone, PeerState::Removed).await?;
    let peers = system.admin()?.peers().await?;
    let left: Vec<u32> = peers.iter().map(|peer| peer.peer_id).filter(|peer| *peer != gone_id).collect();
    eventually("on three of the others", REST_WITHIN, || async {
        let forums = forums(system).await.map_err(|error| error.to_string())?;
        for forum in &forums {
            let assignment = forum.assignment.as_ref().ok_or("no assignment")?;
            let held = assignment.replicas.len();
            let is_right = held == 3 || forum.forum_id == busy && held == 4;
            ensure(is_right && !assignment.replicas.contains(&gone_id), || {
                format!("forum {}: {assignment:?}", forum.forum_id)
            })?;
        }
        even(&shares(&forums, &left))
    })
    .await;
    Ok(())
}

/// Those beyond the first `known`.
async fn new_invitations(system: &System, known: usize) -> Result<Vec<InvitationInfo>> {
    let mut all = system.admin()?.invitations(false, 10_000).await?;
    all.sort_by_key(|invitation| invitation.invitation_id);
    Ok(all.split_off(known.min(all.len())))
}
