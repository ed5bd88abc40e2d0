//! The service for peers of a server that is being recovered. It reads their copies of the archive, and tells them nothing.
//!
//! Nobody can be authenticated yet, and nobody needs to be: only what the recovery key decrypts is used.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use anyhow::Result;
use bytes::Bytes;
use futures::{
    StreamExt,
    future::{BoxFuture, LocalBoxFuture},
    stream::BoxStream,
};
use loop_archive::{Error, Store};
use loop_hub_fleet::{
    identity::secret_hash,
    mesh::connection::{OUTGOING_KILOBYTES_MAX, PeerConnection},
};
use loop_net::queue::Queue;
use loop_proto::{
    content::ContentHash,
    credentials,
    ids::PeerId,
    v1::{
        self, archive_call, hub_to_peer,
        peer_service_server::{PeerService, PeerServiceServer},
        peer_to_hub, rows_request,
    },
};
use parking_lot::Mutex;
use tokio::{sync::mpsc, time::timeout};
use tonic::{Request, Response, Status, Streaming, service::Routes};

/// Long enough for a few pieces on a slow line. A peer that takes longer is passed over.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const ARRIVALS_MAX: usize = 64;
const MESSAGES_WAITING_MAX: usize = 64;
/// Bounds what strangers can make this remember.
const VISITS_MAX: usize = 1024;

/// A peer that has dialled in.
pub struct Caller {
    pub connection: Arc<PeerConnection>,
    pub secret_hash: [u8; 32],
    /// What it has offered as its head.
    pub head: Bytes,
}

impl Store for Caller {
    fn fetch(&self, piece: Option<ContentHash>) -> BoxFuture<'_, Result<Bytes, Error>> {
        let kind =
            piece.map_or(archive_call::Kind::Head(true), |hash| archive_call::Kind::Piece(hash.to_bytes()));
        let call = rows_request::Kind::Archive(v1::ArchiveCall { writer: 0, kind: Some(kind) });
        let asked = self.connection.rows(v1::RowsRequest { kind: Some(call), ..Default::default() });
        let mut gone = self.connection.gone.subscribe();
        Box::pin(async move {
            let answer = tokio::select! {
                reply = timeout(ANSWER_WITHIN, asked) => reply.ok().and_then(|reply| reply.ok()?.archive),
                _ = gone.wait_for(|gone| *gone) => None,
            };
            answer.map(|answer| answer.data).ok_or_else(|| {
                // It dials in again.
                self.connection.gone.send_replace(true);
                Error::Unreachable("it does not answer".to_owned())
            })
        })
    }
}

/// Who has come, apart from the callers.
#[derive(Default)]
pub struct Visits {
    /// Connections, also those that ended in the TLS handshake.
    pub connections: Arc<AtomicU64>,
    /// The cursors of the peers that are older than release 1.0.0.
    pub old_peers: Mutex<BTreeMap<PeerId, u64>>,
    /// The cursors of all peers, by the hashes of their secrets.
    pub cursors: Mutex<BTreeMap<[u8; 32], u64>>,
    /// The hashes of the secrets that peers of all versions have shown.
    pub secret_hashes: Mutex<BTreeMap<PeerId, [u8; 32]>>,
}

fn remember<K: Ord, T>(table: &Mutex<BTreeMap<K, T>>, peer: K, value: T) {
    let mut table = table.lock();
    if table.len() < VISITS_MAX {
        table.insert(peer, value);
    }
}

/// Opens the port for peers, and serves the routes there until the runtime ends. It adds each connection to the counter.
pub type RescuePort<'a> = &'a dyn Fn(Routes, Arc<AtomicU64>) -> LocalBoxFuture<'a, Result<()>>;

/// Listens until the runtime ends, and returns the peers that call.
pub async fn listen(open_port: RescuePort<'_>, visits: Arc<Visits>) -> Result<mpsc::Receiver<Caller>> {
    let connections = visits.connections.clone();
    let (callers, arrived) = mpsc::channel(ARRIVALS_MAX);
    let routes = Routes::new(PeerServiceServer::new(Rescue { callers, visits }));
    open_port(routes, connections).await?;
    Ok(arrived)
}

struct Rescue {
    callers: mpsc::Sender<Caller>,
    visits: Arc<Visits>,
}

type Answer<T> = Result<Response<T>, Status>;

/// Unlike a refusal, this makes a peer of any version ask again soon.
fn wait<T>() -> Answer<T> {
    Err(Status::unavailable("the server is being recovered: keep this peer running"))
}

#[tonic::async_trait]
impl PeerService for Rescue {
    type WorkStream = BoxStream<'static, Result<v1::HubToPeer, Status>>;
    type FetchCheckpointStream = BoxStream<'static, Result<v1::CheckpointChunk, Status>>;

    async fn work(&self, request: Request<Streaming<v1::PeerToHub>>) -> Answer<Self::WorkStream> {
        let Some((id, secret)) = credentials::peer(request.metadata()) else { return wait() };
        let Some(peer) = PeerId::new(id) else { return wait() };
        remember(&self.visits.secret_hashes, peer, secret_hash(&secret));
        let mut incoming = request.into_inner();
        let first = timeout(ANSWER_WITHIN, incoming.message()).await.ok().and_then(|first| first.ok()??.kind);
        let Some(peer_to_hub::Kind::Hello(hello)) = first else { return wait() };
        remember(&self.visits.cursors, secret_hash(&secret), hello.cursor);
        if hello.is_too_old() {
            remember(&self.visits.old_peers, peer, hello.cursor);
            return Err(Status::failed_precondition(loop_proto::hello::TOO_OLD));
        }

        let (queue, outgoing) = Queue::new(MESSAGES_WAITING_MAX, OUTGOING_KILOBYTES_MAX);
        let connection = PeerConnection::new(peer, 0, &hello, hello.cursor, None, queue);
        let welcome = v1::Welcome { hub_id: 1, heartbeat_ms: 1000, is_rescue: true, ..Default::default() };
        let _ = connection.try_send(hub_to_peer::Kind::Welcome(welcome));
        connection.was_greeted();

        let mut gone = connection.gone.subscribe();
        tokio::spawn(receive(connection.clone(), incoming));
        tokio::spawn(offer(connection, secret_hash(&secret), self.callers.clone()));
        Ok(Response::new(
            outgoing.map(Ok).take_until(async move { gone.wait_for(|gone| *gone).await.is_ok() }).boxed(),
        ))
    }

    async fn join(&self, _: Request<v1::JoinRequest>) -> Answer<v1::JoinReply> {
        wait()
    }

    async fn fetch_tasks(&self, _: Request<v1::FetchTasksRequest>) -> Answer<v1::RecordBatch> {
        wait()
    }

    async fn fetch_checkpoint(
        &self,
        _: Request<v1::FetchCheckpointRequest>,
    ) -> Answer<Self::FetchCheckpointStream> {
        wait()
    }

    async fn give_checkpoint(
        &self,
        _: Request<Streaming<v1::GivenChunk>>,
    ) -> Answer<v1::GiveCheckpointReply> {
        wait()
    }
}

async fn receive(connection: Arc<PeerConnection>, mut incoming: Streaming<v1::PeerToHub>) {
    while let Ok(Some(message)) = incoming.message().await {
        if let Some(peer_to_hub::Kind::Rows(reply)) = message.kind {
            connection.replied(reply);
        }
    }
    connection.gone.send_replace(true);
}

async fn offer(connection: Arc<PeerConnection>, secret_hash: [u8; 32], callers: mpsc::Sender<Caller>) {
    let caller = Caller { connection: connection.clone(), secret_hash, head: Bytes::new() };
    if let Ok(head) = caller.fetch(None).await
        && callers.try_send(Caller { head, ..caller }).is_err()
    {
        connection.gone.send_replace(true);
    }
}
