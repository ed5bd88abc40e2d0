//! What a migration asks of the new group, before and after the import.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use loop_admin::Admin;
use loop_proto::v1::{
    self, PeerState, fact::Kind as Row, import_part::Kind as Part, show_forum_request::Which,
};
use loop_raft_store::machine::level;
use prost::Message;
use tokio::time::{Instant, sleep};

use crate::{
    history::History,
    import_file::{Contents, Forum},
};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long new hubs may take to form their group.
const FORMED_WITHIN: Duration = Duration::from_secs(60);
/// Forums are placed on the peers that are connected. After the first peer, the import waits so long for this many.
const MORE_PEERS_WITHIN: Duration = Duration::from_secs(20);
const PEERS_WANTED: usize = 3;
/// A shorter wait is not worth a message.
const TOLD_AFTER: Duration = Duration::from_secs(2);
/// How long peers may take to store a forum and report its digest.
const DIGEST_WITHIN: Duration = Duration::from_secs(600);
const VERIFIED_AT_ONCE: usize = 16;
const DRAFTS_PER_PART: usize = 8;

/// Registers the old peers with their ids and secrets. Those that were removed remain so.
pub async fn register_peers(admin: &Admin, history: &History) -> Result<()> {
    let deadline = Instant::now() + FORMED_WITHIN;
    while admin.status().await?.level < level::OLDEST_SERVED {
        ensure!(
            Instant::now() < deadline,
            "the new hubs have not formed a group, or run an older version: see `hubctl status`"
        );
        sleep(POLL_INTERVAL).await;
    }
    for (peer_id, peer) in (1..).zip(&history.peers) {
        let (name, owner, network) = (peer.name.clone(), peer.owner.clone(), peer.network.clone());
        let part = v1::ImportPeer { peer_id, name, secret_hash: peer.secret_hash.clone(), owner, network };
        let part = v1::ImportPart { kind: Some(Part::Peer(part)) };
        admin.import(part.encode_to_vec().into(), Bytes::new()).await?;
        if peer.state == i32::from(PeerState::Removed) {
            admin.set_peer_state(peer_id, PeerState::Removed).await?;
        }
    }
    Ok(())
}

/// Waits until a peer is connected that can store the forums.
pub async fn wait_for_peers(admin: &Admin, history: &History) -> Result<()> {
    let active = history.peers.iter().filter(|peer| peer.state != i32::from(PeerState::Removed)).count();
    let (begun, mut first_at) = (Instant::now(), None);
    let (mut told_of_first, mut told_of_more) = (false, false);
    loop {
        let is_usable =
            |peer: &&v1::PeerInfo| peer.connected_to.is_some() && peer.state() == PeerState::Active;
        let connected = admin.peers().await?.iter().filter(is_usable).count();
        if connected > 0 {
            let waited = first_at.get_or_insert_with(Instant::now).elapsed();
            if connected >= active.min(PEERS_WANTED) || waited >= MORE_PEERS_WITHIN {
                return Ok(());
            }
            if waited >= TOLD_AFTER && !std::mem::replace(&mut told_of_more, true) {
                eprintln!("loop-migrate: waiting up to {MORE_PEERS_WITHIN:?} for more peers");
            }
        } else if begun.elapsed() >= TOLD_AFTER && !std::mem::replace(&mut told_of_first, true) {
            eprintln!(
                "loop-migrate: waiting for a peer. Start an upgraded one with its old folder, or a new one"
            );
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Fails unless every replica of every forum has exactly the rows of the old group.
pub async fn verify(admin: &Admin, contents: &Contents) -> Result<()> {
    let verified = stream::iter(&contents.forums).map(|forum| async move {
        verify_forum(admin, forum).await.with_context(|| format!("forum f{} could not be verified", forum.id))
    });
    verified.buffer_unordered(VERIFIED_AT_ONCE).try_collect().await
}

async fn verify_forum(admin: &Admin, forum: &Forum) -> Result<()> {
    const AGAIN: &str = "Start again with new hubs that no visitor can reach";
    let id = admin.forum(Which::Key(Bytes::copy_from_slice(&forum.key.0))).await?.forum_id;
    ensure!(id == forum.id, "it has become f{id}, because somebody has opened a forum meanwhile. {AGAIN}");
    let replicas = admin.verify_forum_within(id, DIGEST_WITHIN).await?.replicas;
    ensure!(!replicas.is_empty(), "no peer has it");
    for v1::ReplicaDigest { peer_id, digest, .. } in replicas {
        if digest.is_empty() {
            bail!("peer p{peer_id} has not answered. Run this again when it is connected");
        }
        ensure!(
            forum.digests.iter().any(|expected| digest == expected[..]),
            "peer p{peer_id} has other rows; somebody may have written meanwhile. {AGAIN}"
        );
    }
    Ok(())
}

/// Stores the unfinished messages. A browser that sends one names its id, and an unknown id would be ignored.
pub async fn restore_drafts(admin: &Admin, contents: &Contents) -> Result<()> {
    for forum in &contents.forums {
        let state = v1::ImportState {
            forum_id: forum.id,
            had: Some(contents.head),
            is_migration: true,
            ..Default::default()
        };
        for drafts in forum.drafts.chunks(DRAFTS_PER_PART) {
            let rows = drafts
                .iter()
                .map(|draft| v1::Fact { kind: Some(Row::MessageStored(draft.clone())) })
                .collect();
            let rows = v1::ImportRows { forum_key: Bytes::copy_from_slice(&forum.key.0), rows };
            let part = v1::ImportPart { kind: Some(Part::Rows(rows)) };
            admin.import(part.encode_to_vec().into(), state.encode_to_vec().into()).await?;
        }
    }
    Ok(())
}

/// Restores what operators had set. Peers are paused last, because the import may have no others.
pub async fn restore_settings(admin: &Admin, history: &History, contents: &Contents) -> Result<()> {
    for forum in &contents.forums {
        if let Some(replicas) = history.replicas.get(&forum.id) {
            admin.change_forum_replicas(forum.id, *replicas).await?;
        }
    }
    for (peer_id, peer) in (1..).zip(&history.peers) {
        if let Ok(state @ (PeerState::Paused | PeerState::Draining)) = PeerState::try_from(peer.state) {
            admin.set_peer_state(peer_id, state).await?;
        }
    }
    Ok(())
}
