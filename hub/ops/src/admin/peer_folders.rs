//! Has every connected peer check its data folder, and reads the copies of the archive back, for `hubctl check`.
//!
//! The leader does this, because it writes the archive.

use std::time::Duration;

use futures::{StreamExt, stream};
use loop_archive::{Cipher, Error, Store};
use loop_hub_fleet::mesh::presence::PeerLocation;
use loop_proto::{
    ids::PeerId,
    v1::{self, FolderPart},
};
use loop_raft_store::machine::HubState;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request, Response, Status};

use super::{
    archive::recovery_key,
    context::AdminContext,
    pass_on::{Leader, to_leader_within},
};
use crate::{archive::Link, archive_progress::Progress};

const PEERS_AT_ONCE: usize = 64;
/// hubctl waits as long.
const ALL_WITHIN: Duration = Duration::from_secs(3600);
/// A peer gets this long for its folder, and again for its archive. Each byte on its disk adds to that.
const WITHIN_MS_MIN: u64 = 30_000;
const TRUSTED_WITHIN_MS: u64 = 900_000;
/// A stranger can claim any size, and must not hold up the check for long.
const UNTRUSTED_WITHIN_MS: u64 = 300_000;
const BYTES_PER_MS: u64 = 2000;
/// A repair is waited for this long. A large one goes on afterwards, and status shows it.
const REPAIRED_WITHIN: Duration = Duration::from_secs(45);
const POLL_EVERY: Duration = Duration::from_millis(200);

pub(super) async fn check(
    cx: &AdminContext,
    call: &Request<v1::CheckPeersRequest>,
) -> Result<v1::CheckPeersReply, Status> {
    if !cx.raft.is_leader() {
        let ask = |mut leader: Leader, request| async move {
            match leader.check_peers(request).await {
                Err(status) if status.code() == Code::Unimplemented => Ok(Response::new(None)),
                answer => Ok(answer?.map(Some)),
            }
        };
        let reply = to_leader_within(cx, call, v1::CheckPeersRequest {}, ALL_WITHIN, ask).await?;
        // hubctl gets the same answer as if it had asked a leader of release 1.0.0 itself.
        return reply.ok_or_else(|| Status::unimplemented("the leading hub cannot check the peers' folders"));
    }
    let connected = cx.mesh.presence.everyone().into_iter();
    let checks: Vec<_> = connected.map(|(peer, at)| check_peer(cx, peer, at)).collect();
    let peers = stream::iter(checks).buffered(PEERS_AT_ONCE).collect().await;
    Ok(v1::CheckPeersReply { peers })
}

/// The result has no `found` if the peer runs release 1.0.0, which cannot check its folder, and its archive is intact.
async fn check_peer(cx: &AdminContext, peer: PeerId, at: PeerLocation) -> v1::PeerCheck {
    let mut found = v1::FolderReport::default();
    let bytes = at.status().map_or(0, |status| status.disk_bytes);
    let is_trusted = cx.log.read(|state| state.is_trusted(peer));
    let bound_ms = if is_trusted { TRUSTED_WITHIN_MS } else { UNTRUSTED_WITHIN_MS };
    let within_ms = (WITHIN_MS_MIN + bytes / BYTES_PER_MS).min(bound_ms);
    let can_check = at.can(v1::Capability::FolderCheck);
    let is_folder_done = !can_check || check_folder(cx, peer, at, within_ms, &mut found).await.is_some();
    let is_finished = is_folder_done && check_archive(cx, peer, within_ms, &mut found).await.is_some();
    for parts in [&mut found.repaired, &mut found.unrepaired] {
        parts.retain(|part| FolderPart::try_from(*part).is_ok());
        parts.sort_unstable();
        parts.dedup();
    }
    let is_damaged = found != v1::FolderReport::default();
    if is_damaged {
        tracing::warn!(%peer, ?found, "a peer's data folder was damaged");
    }
    let found = (can_check || is_damaged).then_some(found);
    v1::PeerCheck { peer_id: peer.get(), found, is_unfinished: !is_finished }
}

/// Returns `None` if the peer does not answer, or is not back in time with a new database.
async fn check_folder(
    cx: &AdminContext,
    peer: PeerId,
    at: PeerLocation,
    within_ms: u64,
    found: &mut v1::FolderReport,
) -> Option<()> {
    let kind = v1::rows_request::Kind::FolderCheck(v1::FolderCheck { within_ms: within_ms as u32 });
    let request = v1::RowsRequest { kind: Some(kind), ..Default::default() };
    let ask = async |at: &PeerLocation| cx.mesh.ask_rows(peer, at, request.clone()).await?.folder;

    let first = timeout(Duration::from_millis(within_ms), ask(&at)).await.ok()?;
    let has_new_database =
        |report: &v1::FolderReport| report.repaired().any(|part| part == FolderPart::Database);
    let is_settled = first.as_ref().is_some_and(|report| !has_new_database(report));
    *found = first.map(|report| *report).unwrap_or_default();
    if is_settled {
        return Some(());
    }

    // A peer that finds its database damaged ends its connection. Its forums can be checked once it has caught up again.
    let newest = cx.log.read(HubState::newest);
    let returned = async {
        loop {
            sleep(POLL_EVERY).await;
            let Some(at) = cx.mesh.presence.find(peer).filter(|at| at.cursor() >= newest) else { continue };
            if let Some(report) = ask(&at).await.filter(|report| !has_new_database(report)) {
                return report;
            }
        }
    };
    let second = timeout(REPAIRED_WITHIN, returned).await.ok()?;
    found.repaired.extend(second.repaired);
    found.unrepaired = second.unrepaired;
    Some(())
}

/// Returns `None` if the peer does not answer, or its copy is still being sent again.
async fn check_archive(
    cx: &AdminContext,
    peer: PeerId,
    within_ms: u64,
    found: &mut v1::FolderReport,
) -> Option<()> {
    let progress = || cx.health.archive.copies.lock().get(&peer).cloned();
    let has_copy = progress().is_some_and(|progress| progress.copy.at_ms > 0);
    let read_back = timeout(Duration::from_millis(within_ms), is_archive_damaged(cx, peer));
    if !has_copy || !read_back.await.ok()?.ok()? {
        return Some(());
    }

    cx.health.archive.update(peer, Progress::note_damaged);
    found.push_repaired(FolderPart::Archive);
    let sent_again = async {
        // A spare copy is not sent again. It no longer counts, and the supervisor deletes it.
        while progress().is_some_and(|progress| progress.is_chosen && progress.copy.verified_index == 0) {
            sleep(POLL_EVERY).await;
        }
    };
    timeout(REPAIRED_WITHIN, sent_again).await.ok()
}

async fn is_archive_damaged(cx: &AdminContext, peer: PeerId) -> Result<bool, Error> {
    let Ok(key) = recovery_key(cx) else { return Ok(false) };
    let cipher = Cipher::new(&key);
    let link = Link::new(&cx.archive(), peer);
    // The hubs cannot read a copy that a former key opens, and status reports that one.
    if matches!(cipher.open_head(&link.fetch(None).await?), Err(Error::WrongKey)) {
        return Ok(false);
    }
    // The writer may replace the generation, and delete its pieces, during one reading.
    Ok(!link.is_intact(&cipher).await? && !link.is_intact(&cipher).await?)
}
