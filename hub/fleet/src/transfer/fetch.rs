//! The asking side: a peer that was invited, or that starts again, gets a copy from another peer.

use std::{pin::pin, sync::Arc, time::Duration};

use futures::{Stream, StreamExt, stream::BoxStream};
use loop_net::channel::MESSAGE_BYTES_MAX;
use loop_proto::{
    content::HASH_BYTES,
    ids::{ForumId, PeerId},
    v1::{self, hub_service_client::HubServiceClient, hub_to_peer},
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{
    check::Wanted,
    parts::Transfer,
    relays::{CHUNKS_WAITING_MAX, IDLE_MAX, Place},
    source::{self, Source},
};
use crate::mesh::{connection::PeerConnection, presence::PeerLocation};

/// How long a peer has to begin to give a copy, which it writes into a file first.
const OPEN_WITHIN: Duration = Duration::from_secs(30);
/// On top of that, for each message or user. It is a hundred times what an idle machine takes, because a volunteer's machine can be
/// slow and busy.
const PER_ROW: Duration = Duration::from_millis(1);
/// For all givers together. A peer that takes a copy waits only a little longer.
const OPEN_WITHIN_MAX: Duration = Duration::from_secs(570);

/// A copy, chunk by chunk.
pub type CopyStream = BoxStream<'static, Result<v1::CheckpointChunk, Status>>;

impl Transfer {
    /// Gets the copy that `caller` wants from whichever peer can give it.
    pub async fn fetch(
        &self,
        caller: PeerId,
        request: v1::FetchCheckpointRequest,
    ) -> Result<CopyStream, Status> {
        let wanted = wanted(request.forum_id, request.invitation_id, request.offset, request.sha256)?;
        let place = self.relays.enter(wanted.forum_id)?;
        let sources = source::choose(self, caller, &wanted).await?;
        let (_, copy) = self.open_one_of(sources, &wanted, &caller.to_string(), place).await?;
        if let Some(forum) = ForumId::new(wanted.forum_id) {
            self.mesh.presence.witnesses.dismiss(forum, caller);
        }
        Ok(copy)
    }

    /// Gets a forum's copy for an operator, with all in it that this hub has applied.
    pub async fn keep(&self, forum: ForumId) -> Result<CopyStream, Status> {
        Ok(self.keep_with_source(forum).await?.1)
    }

    /// The same, with the peer that sends it.
    pub async fn keep_with_source(&self, forum: ForumId) -> Result<(PeerId, CopyStream), Status> {
        let place = self.relays.enter(forum.get())?;
        let gone = || Status::not_found(format!("{forum} has been closed"));
        let (through, sources) = source::to_keep(self, forum).ok_or_else(gone)?;
        let wanted = Wanted { forum_id: forum.get(), invitation_id: through, ..Wanted::default() };
        self.open_one_of(sources, &wanted, "an operator", place).await
    }

    /// Gets a copy of all users. Nothing proves it right, so trusted peers come first, and a group with an anchor asks no others.
    pub async fn keep_users(&self) -> Result<CopyStream, Status> {
        let (place, mut sources) = (self.relays.enter(0)?, source::with_users(self));
        let through = self.log.read(|state| {
            let has_anchor = state.trusted_peers().any(|peer| peer.is_anchor());
            sources.retain(|(peer, _)| !has_anchor || state.is_trusted(*peer));
            sources.sort_by_key(|(peer, _)| !state.is_trusted(*peer));
            state.directory_newest()
        });
        let wanted = Wanted { invitation_id: through, ..Wanted::default() };
        Ok(self.open_one_of(sources, &wanted, "the archive", place).await?.1)
    }

    /// Gets one peer's copy of a forum, or of all users, with all in it that this hub has applied.
    pub async fn keep_from(&self, peer: PeerId, forum: Option<ForumId>) -> Result<CopyStream, Status> {
        let forum_id = forum.map_or(0, ForumId::get);
        let place = self.relays.enter(forum_id)?;
        let through = self.log.read(|state| match forum {
            Some(forum) => state.forum(forum).map(|forum| forum.newest_facts),
            None => Some(state.directory_newest()),
        });
        let invitation_id = through.ok_or_else(|| Status::not_found("the forum has been closed"))?;

        let wanted = Wanted { forum_id, invitation_id, ..Wanted::default() };
        let sources = self.mesh.presence.find_all([peer]);
        Ok(self.open_one_of(sources, &wanted, "the leader", place).await?.1)
    }

    async fn open_one_of(
        &self,
        sources: Vec<Source>,
        wanted: &Wanted,
        caller: &str,
        place: Place,
    ) -> Result<(PeerId, CopyStream), Status> {
        let mut refusal = Status::unavailable("no peer that could give this copy is connected; ask again");
        // One that never begins leaves time for the others. One that is only slow goes on, and has its copy when it is asked again.
        let within = time_to_open(self, wanted).min(OPEN_WITHIN_MAX / sources.len().max(1) as u32);
        for (peer, at) in sources {
            let opening = async {
                match at {
                    PeerLocation::Local(connection) => from_here(self, &connection, wanted.clone()).await,
                    PeerLocation::Remote { hub: other, .. } => from_there(self, other, peer, wanted).await,
                }
            };
            match timeout(within, opening).await.unwrap_or_else(|_| Err(too_late(peer, within))) {
                Ok(chunks) => return Ok((peer, watched(self, place, chunks))),
                Err(status) => {
                    tracing::info!(caller, source = %peer, why = status.message(), "a peer gave no copy");
                    refusal = status;
                }
            }
        }
        Err(Status::unavailable(format!("no peer gives this copy: {}", refusal.message())))
    }

    /// Gets a copy from a peer of this hub, for another hub.
    pub async fn relay(&self, request: v1::RelayCheckpointRequest) -> Result<CopyStream, Status> {
        let wanted = wanted(request.forum_id, request.invitation_id, request.offset, request.sha256)?;
        let connection = PeerId::new(request.source_peer).and_then(|peer| self.mesh.presence.here(peer));
        let connection =
            connection.ok_or_else(|| Status::unavailable("this peer is connected to another hub"))?;
        let place = self.relays.enter(wanted.forum_id)?;
        // The other hub gives up first; this only guards against its silence.
        let opened = timeout(OPEN_WITHIN_MAX, from_here(self, &connection, wanted)).await;
        Ok(watched(self, place, opened.map_err(|_| too_late(connection.peer, OPEN_WITHIN_MAX))??))
    }
}

fn wanted(forum_id: u32, invitation_id: u64, offset: u64, sha256: bytes::Bytes) -> Result<Wanted, Status> {
    if !matches!(sha256.len(), 0 | HASH_BYTES) || (sha256.is_empty() && offset > 0) {
        return Err(Status::invalid_argument("an offset goes with the SHA-256 of the copy it lies in"));
    }
    Ok(Wanted { forum_id, invitation_id, offset, sha256 })
}

fn time_to_open(transfer: &Transfer, wanted: &Wanted) -> Duration {
    let rows = transfer.log.read(|state| {
        let Some(id) = ForumId::new(wanted.forum_id) else { return state.ids().user };
        // Fingerprints can be evicted, and a forum may have had messages before the hubs counted them.
        let known = state.known_messages(id).map_or(0, |known| known.count() as u64);
        known.max(state.forum(id).map_or(0, |forum| forum.occupancy.finished_ever))
    });
    OPEN_WITHIN + PER_ROW * u32::try_from(rows).unwrap_or(u32::MAX)
}

fn too_late(peer: PeerId, within: Duration) -> Status {
    Status::deadline_exceeded(format!("{peer} has not begun within {} s", within.as_secs()))
}

async fn from_here(
    transfer: &Transfer,
    connection: &Arc<PeerConnection>,
    wanted: Wanted,
) -> Result<CopyStream, Status> {
    let (tx, rx) = mpsc::channel(CHUNKS_WAITING_MAX);
    let mut ticket = transfer.relays.expect(connection.peer, wanted.clone(), tx);
    let ask = v1::ExportRequest {
        relay_id: ticket.id,
        forum_id: wanted.forum_id,
        invitation_id: wanted.invitation_id,
        offset: wanted.offset,
        sha256: wanted.sha256,
    };
    let gone = || Status::unavailable("the giving peer's connection has ended");
    connection.greeted().await;
    connection.try_send(hub_to_peer::Kind::Export(ask)).map_err(|_| gone())?;
    let mut ended = connection.gone.subscribe();
    let begun = tokio::select! {
        biased;
        () = transfer.shutdown.cancelled() => return Err(Status::unavailable("this hub is shutting down")),
        begun = &mut ticket.begun => begun,
        _ = ended.wait_for(|ended| *ended) => return Err(gone()),
    };
    match begun {
        Ok(Ok(())) => Ok(ReceiverStream::new(rx).boxed()),
        Ok(Err(reason)) => Err(Status::unavailable(format!("{} refused: {reason}", connection.peer))),
        Err(_) => Err(gone()),
    }
}

async fn from_there(
    transfer: &Transfer,
    other: u64,
    source: PeerId,
    wanted: &Wanted,
) -> Result<CopyStream, Status> {
    let channel =
        transfer.mesh.group.line(other).ok_or_else(|| Status::unavailable("its hub is not known"))?;
    let mut client = HubServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let request = v1::RelayCheckpointRequest {
        source_peer: source.get(),
        forum_id: wanted.forum_id,
        invitation_id: wanted.invitation_id,
        offset: wanted.offset,
        sha256: wanted.sha256.clone(),
    };
    Ok(client.relay_checkpoint(request).await?.into_inner().boxed())
}

/// A copy as it goes out: ends with an error when it stands still or this hub goes down, and gives its place back.
fn watched(
    transfer: &Transfer,
    place: Place,
    chunks: impl Stream<Item = Result<v1::CheckpointChunk, Status>> + Send + 'static,
) -> CopyStream {
    let (tx, rx) = mpsc::channel(1);
    let shutdown = transfer.shutdown.clone();
    tokio::spawn(async move {
        let _place = place;
        let mut chunks = pin!(chunks);
        loop {
            let next = tokio::select! {
                biased;
                () = shutdown.cancelled() => Some(Err(Status::unavailable("this hub is shutting down"))),
                () = tx.closed() => return,
                next = timeout(IDLE_MAX, chunks.next()) => {
                    next.unwrap_or_else(|_| Some(Err(Status::unavailable("the giving side stands still"))))
                }
            };
            let Some(next) = next else { return };
            let last = next.is_err();
            let sent = timeout(IDLE_MAX, tx.send(next)).await;
            if last || !matches!(sent, Ok(Ok(()))) {
                return;
            }
        }
    });
    ReceiverStream::new(rx).boxed()
}
