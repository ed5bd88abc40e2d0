//! Peers played by the driver: registered, and if wanted connected, hearing the log like any peer. They execute nothing.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use loop_proto::{
    credentials::{with_join_token, with_peer},
    v1::{self, hub_to_peer, peer_service_client::PeerServiceClient, peer_to_hub, record},
};
use prost::Message;
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
    time::{Instant, interval},
};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    grpc,
    system::{System, random_bytes, unique},
};

/// Until the hub has said how often it expects a heartbeat.
const HEARTBEAT: Duration = Duration::from_millis(100);

/// Who a played peer is.
pub struct Identity {
    name: String,
    secret: Bytes,
}

impl Identity {
    /// Somebody new.
    pub fn new() -> Self {
        Self { name: unique("load-"), secret: Bytes::copy_from_slice(&random_bytes::<32>()) }
    }
}

/// Registers a peer; its id.
pub async fn join(system: &System, identity: &Identity) -> Result<u32> {
    ensure!(
        !system.secrets.join_token.is_empty(),
        "this workload plays a peer and needs the hubs' --join-token"
    );
    let mut client = PeerServiceClient::new(grpc::connect(&system.hubs[0].grpc).await?);
    let request = v1::JoinRequest {
        name: identity.name.clone(),
        secret: identity.secret.clone(),
        owner: "load".into(),
        network: "load".into(),
    };
    Ok(client.join(with_join_token(request, &system.secrets.join_token)).await?.into_inner().peer_id)
}

/// A record came to a played peer.
#[derive(Clone, Copy, Debug)]
pub struct Heard {
    /// The record's id.
    pub record: u64,
    /// A task's message id.
    pub message: Option<u32>,
    /// The task that these facts close.
    pub closes: Option<u64>,
    /// When it was here, decoded.
    pub at: Instant,
}

/// A connected played peer. Hears until it hangs up.
pub struct Listener {
    heard: watch::Receiver<Vec<Heard>>,
    task: JoinHandle<Result<()>>,
    stop: mpsc::Sender<v1::PeerToHub>,
}

impl Listener {
    /// Connects to the hub at `hub` (`host:port`) as peer `peer_id` from `cursor` on.
    pub async fn connect(hub: &str, peer_id: u32, identity: &Identity, cursor: u64) -> Result<Self> {
        let (inbound, stop) = greet(hub, peer_id, identity, cursor).await?;
        let outbound = stop.downgrade();
        let (records, heard) = watch::channel(Vec::<Heard>::new());
        let task = tokio::spawn(listen(inbound, outbound, cursor, move |bytes| {
            let record = hear(bytes)?;
            records.send_modify(|records| records.push(record));
            Ok(())
        }));
        Ok(Self { heard, task, stop })
    }

    /// The same, but does not read what comes: counts it, and has heard nothing in the end.
    pub async fn counting(
        hub: &str,
        peer_id: u32,
        identity: &Identity,
        cursor: u64,
        count: Arc<AtomicU64>,
    ) -> Result<Self> {
        let (inbound, stop) = greet(hub, peer_id, identity, cursor).await?;
        let outbound = stop.downgrade();
        let task = tokio::spawn(listen(inbound, outbound, cursor, move |_| {
            count.fetch_add(1, Ordering::Relaxed);
            Ok(())
        }));
        Ok(Self { heard: watch::channel(Vec::new()).1, task, stop })
    }

    /// Everything heard so far.
    pub fn heard(&self) -> Vec<Heard> {
        self.heard.borrow().to_vec()
    }

    /// Hangs up; an error if the stream had failed.
    pub async fn finish(self) -> Result<()> {
        drop(self.stop);
        self.task.await?
    }
}

async fn say(tx: &mpsc::Sender<v1::PeerToHub>, kind: peer_to_hub::Kind) -> Result<()> {
    tx.send(v1::PeerToHub { kind: Some(kind) }).await.ok().context("the hub closed the stream")
}

type Inbound = tonic::Streaming<v1::HubToPeer>;

/// Says who is there, and from where on it wants the log.
async fn greet(
    hub: &str,
    peer_id: u32,
    identity: &Identity,
    cursor: u64,
) -> Result<(Inbound, mpsc::Sender<v1::PeerToHub>)> {
    let (tx, rx) = mpsc::channel(64);
    let hello = v1::Hello { cursor, version: "load".into(), restarted: false, ..Default::default() };
    say(&tx, peer_to_hub::Kind::Hello(hello)).await?;
    let mut client = PeerServiceClient::new(grpc::connect(hub).await?).max_decoding_message_size(16 << 20);
    let inbound = client.work(with_peer(ReceiverStream::new(rx), peer_id, &identity.secret)).await?;
    Ok((inbound.into_inner(), tx))
}

/// Does what a peer does to stay connected, and gives each record to `note`, until nobody speaks any more.
async fn listen(
    mut inbound: Inbound,
    outbound: mpsc::WeakSender<v1::PeerToHub>,
    mut cursor: u64,
    mut note: impl FnMut(Bytes) -> Result<()>,
) -> Result<()> {
    let mut heartbeat = interval(HEARTBEAT);
    loop {
        let message = tokio::select! {
            // A hub that sees the other half of the stream end hangs up as well.
            message = inbound.message() => match message {
                _ if outbound.strong_count() == 0 => return Ok(()),
                message => message?.context("the hub ended the stream")?,
            },
            _ = heartbeat.tick() => {
                let Some(outbound) = outbound.upgrade() else { return Ok(()) };
                let status = v1::PeerStatus { cursor, ..Default::default() };
                say(&outbound, peer_to_hub::Kind::Status(status)).await?;
                continue;
            }
        };
        match message.kind {
            Some(hub_to_peer::Kind::Welcome(welcome)) if welcome.heartbeat_ms > 1 => {
                heartbeat = interval(Duration::from_millis(u64::from(welcome.heartbeat_ms) / 2));
            }
            Some(hub_to_peer::Kind::Records(batch)) => {
                cursor = cursor.max(batch.through);
                batch.records.into_iter().try_for_each(&mut note)?;
            }
            // This peer holds no rows: another replica is asked at once.
            Some(hub_to_peer::Kind::Rows(asked)) => {
                let Some(outbound) = outbound.upgrade() else { return Ok(()) };
                let reply = v1::RowsReply { id: asked.id, refused: true, ..Default::default() };
                say(&outbound, peer_to_hub::Kind::Rows(reply)).await?;
            }
            Some(hub_to_peer::Kind::GoAway(away)) => anyhow::bail!("sent away: {}", away.reason),
            _ => {}
        }
    }
}

fn hear(bytes: Bytes) -> Result<Heard> {
    let record = v1::Record::decode(bytes)?;
    let (message, closes) = match record.body {
        Some(record::Body::Task(task)) => (task.message_id, None),
        Some(record::Body::Facts(facts)) => (None, facts.task_id),
        _ => (None, None),
    };
    Ok(Heard { record: record.id, message, closes, at: Instant::now() })
}
