//! A snapshot on its way to another hub. What has come over is not sent again when the link breaks, and however large it is,
//! one piece of it is in memory.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream};
use loop_proto::v1::{self, raft_service_client::RaftServiceClient};
use loop_raft_store::{
    adapter::{Snapshot, SnapshotData},
    raft_codec as codec,
    raft_types::Vote,
};
use tokio::{sync::Notify, time::timeout};
use tonic::Status;

use super::stall::stalled;
use crate::group::HubChannel;

type Client = RaftServiceClient<HubChannel>;

/// One piece on the wire, bytes.
const CHUNK: usize = 256 << 10;
/// How often in a row nothing more has come over before the leader looks whether it has a newer snapshot.
const FAILURES_MAX: u32 = 20;
/// A transfer that stands still for so long is given up. That includes the time to install the snapshot, which the other hub keeps.
const STALLED_AFTER: Duration = Duration::from_secs(60);
/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends a snapshot until the other hub has answered. `client` gives a client to wherever that hub is by now.
pub(super) async fn send(
    client: impl Fn() -> Option<Client>,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<v1::SnapshotReply, Status> {
    let Snapshot { meta, snapshot: data } = snapshot;
    let meta = codec::snapshot_meta_to_proto(&meta, data.size(), data.crc32());
    let (mut reached, mut failures) = (0, 0);
    loop {
        let mut client = client().ok_or_else(|| Status::unavailable("the hub's address is not usable"))?;
        let why = match timeout(STALLED_AFTER, received(&mut client, &meta)).await.map_err(|_| stalled())? {
            Ok(offset) => {
                if offset > reached {
                    tracing::info!(offset, bytes = data.size(), "a broken snapshot transfer goes on");
                    failures = 0;
                }
                reached = offset;
                let head = v1::SnapshotChunk {
                    vote: Some(codec::vote_to_proto(&vote)),
                    meta: Some(meta.clone()),
                    offset,
                    ..Default::default()
                };
                let progress = Arc::new(Notify::new());
                let taken = progress.clone();
                let chunks = chunks(head, data.clone(), offset).inspect(move |_| taken.notify_one());
                let answer = tokio::select! {
                    biased;
                    answer = client.install_snapshot(chunks) => answer,
                    () = until_stalled(&progress) => return Err(stalled()),
                };
                match answer {
                    Ok(reply) => return Ok(reply.into_inner()),
                    Err(status) => status,
                }
            }
            Err(status) => status,
        };
        failures += 1;
        if failures > FAILURES_MAX {
            return Err(why);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns when the connection has taken no piece for a while.
async fn until_stalled(progress: &Notify) {
    while timeout(STALLED_AFTER, progress.notified()).await.is_ok() {}
}

/// Returns how many of its bytes the other hub has already.
async fn received(client: &mut Client, meta: &v1::SnapshotMeta) -> Result<u64, Status> {
    Ok(client.snapshot_progress(meta.clone()).await?.into_inner().bytes)
}

/// The head, and the data from `offset` on.
fn chunks(
    head: v1::SnapshotChunk,
    data: SnapshotData,
    offset: u64,
) -> impl futures::Stream<Item = v1::SnapshotChunk> + Send + 'static {
    let rest = stream::unfold((data, offset), |(data, offset)| async move {
        let piece = data.read(offset, CHUNK).unwrap_or_else(|error| {
            // The other side says that it is too short.
            tracing::error!(%error, "a snapshot cannot be read to be sent");
            bytes::Bytes::new()
        });
        let next = offset + piece.len() as u64;
        (!piece.is_empty()).then(|| (v1::SnapshotChunk { data: piece, ..Default::default() }, (data, next)))
    });
    stream::iter([head]).chain(rest)
}
