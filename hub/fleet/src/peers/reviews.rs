//! Answers a volunteer's question of what depends on their peer, and starts its drain if they want to leave.
//!
//! The request names no peer: it is about the one whose stream it came on. The drain itself is the leader's, as for an operator.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use loop_hub_consensus::log::PROPOSE_WITHIN;
use loop_proto::{
    ids::PeerId,
    v1::{self, ArchiveCondition, command, hub_to_peer::Kind},
};
use loop_raft_store::machine::{HubState, Peer, PeerState};
use tokio::time::{Instant, sleep};

use super::context::PeersContext;
use crate::{
    mesh::{connection::PeerConnection, presence::PeerLocation},
    placement::{
        balance::{Forecast, Load},
        dependents::dependents,
        drains::successors,
        loss::Protection,
    },
};

/// An answer walks over all that the peer holds. It is paid for by a pause of so many times its length, however often the peer asks.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(250);

/// Runs until the connection ends.
pub(super) async fn answer(cx: PeersContext, connection: Arc<PeerConnection>) {
    let mut gone = connection.gone.subscribe();
    loop {
        let request = tokio::select! {
            biased;
            _ = gone.wait_for(|gone| *gone) => return,
            request = connection.next_review_request() => request,
        };
        if prepare(&cx, connection.peer, request.leave).await.is_none() {
            continue;
        }
        let began_at = Instant::now();
        if let Some(review) = review(&cx, &connection, request.asked_at_ms).await {
            // The volunteer asks again if it is lost.
            let _ = connection.try_send(Kind::Review(review));
        }
        sleep(PAUSE_MIN.max(began_at.elapsed() * PAUSE_FACTOR)).await;
    }
}

/// `None`: this hub may be behind the others, and so must not call anything safe.
async fn prepare(cx: &PeersContext, peer: PeerId, leaves: bool) -> Option<()> {
    let fresh = || cx.log.fresh(Instant::now() + PROPOSE_WITHIN);
    fresh().await.ok()?;
    if leaves && cx.log.read(|state| state.peer(peer).is_some_and(Peer::stays)) {
        let drain = v1::SetPeerState { peer_id: peer.get(), state: v1::PeerState::Draining.into() };
        cx.log.propose(command::Body::SetPeerState(drain), PROPOSE_WITHIN).await.ok()?;
        tracing::info!(%peer, "a volunteer leaves: the peer is drained");
        fresh().await.ok()?;
    }
    Some(())
}

async fn review(cx: &PeersContext, connection: &PeerConnection, asked_at_ms: u64) -> Option<v1::Review> {
    let peer = connection.peer;
    let cursors = cx.mesh.presence.cursors();
    let beside_hubs = cx.log.read(|state| cx.mesh.presence.peers_beside_hubs(state));
    let (sole, drains) = cx.log.read(|state| {
        let drains = state.peer(peer).is_some_and(|known| known.state == PeerState::Draining);
        (dependents(state, cursors, [peer].into(), beside_hubs), drains)
    });
    let handover = drains.then(|| handover(cx, connection));
    let walk = move || {
        let (sole, protection) = sole();
        v1::Review { asked_at_ms, sole: Some(sole), handover: handover.map(|count| count(protection)) }
    };
    cx.work.run(walk).await.ok()
}

/// Forums and files are left by the same rules as in `hubctl peer drain --watch`. The returned function counts them without a lock.
/// It takes the protection that would be left, if a recovery depends on this peer.
fn handover(
    cx: &PeersContext,
    connection: &PeerConnection,
) -> impl FnOnce(Option<Protection>) -> v1::Handover + use<> {
    let peer = connection.peer;
    let (config, connected, now_ms) = (cx.config.clone(), cx.mesh.presence.everyone(), cx.log.now().0);
    let beside_hubs = cx.log.read(|state| cx.mesh.presence.peers_beside_hubs(state));
    let lost = connection.missing_files.lock().lost.clone();
    let (state, files) = cx.log.read(|state| {
        let mut survivors = successors(state, &connected);
        survivors.lost = lost;
        (state.holders_only(), survivors.loss_of(state, [peer].into()))
    });
    move |protection| {
        let files = files();
        let forums = state.forums_of(peer).count() as u64;
        let copied_forums = forums.saturating_sub(state.holdings(peer).replicas as u64);
        // The leader deletes the copy when another peer has a current one.
        let archive = state.keeps_archive(peer);
        let left = v1::Dependents { forums, files: files.short, archive };

        let load = Load::of_connected(&connected, now_ms);
        let blocked = Forecast::new(&state, &load, &config.policy).stuck_on(&[peer]);
        let blocked: BTreeSet<_> = blocked.iter().map(|(_, blocked)| blocked.forum).collect();
        // Only an archive-only peer could take over what offline volunteers hold.
        let needs_complete_copy = state.is_archive_only(peer)
            && matches!(protection, Some(Protection::Uncertain | Protection::Unfinished));
        let is_successor = |(other, _): &(PeerId, PeerLocation)| {
            // A copy on a hub's machine does not replace one that would outlive the hubs.
            let is_as_far = !beside_hubs.contains(other) || beside_hubs.contains(&peer);
            takes_archive(&state, *other)
                && is_as_far
                && (!needs_complete_copy || state.is_archive_only(*other))
        };
        let can_pass_on = protection != Some(Protection::Damaged) && connected.iter().any(is_successor);
        let stuck = v1::Dependents {
            forums: blocked.len() as u64,
            files: files.finally_stuck(),
            archive: archive && state.has_archive() && !can_pass_on,
        };
        v1::Handover { left: Some(left), stuck: Some(stuck), copied_forums, by_hand: !config.balance }
    }
}

fn takes_archive(state: &HubState, peer: PeerId) -> bool {
    let is_full =
        |copy: &v1::ArchiveCopy| copy.peer_id == peer.get() && copy.condition() == ArchiveCondition::NoRoom;
    state.peer(peer).is_some_and(|known| known.stays() && known.anchor_of.is_none())
        && !state.archive().copies.iter().any(is_full)
}
