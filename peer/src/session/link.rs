//! Connections to a hub: dialling, limits, timeouts, and the calls made over them. Never knows forums or tasks.

use std::{fmt, time::Duration};

use loop_net::{
    channel::{self, MESSAGE_BYTES_MAX},
    pulse::Pulse,
    tls::Insecure,
};
use loop_proto::{
    credentials::{self, VERSION, with_join_token, with_peer},
    ids::{HubId, PeerId},
    limits::PEER_HEARTBEAT_MS,
    v1::{self, hub_to_peer, peer_service_client::PeerServiceClient, peer_to_hub},
};
use tokio::time::timeout;
use tokio_stream::Stream;
use tonic::{
    Code, Request, Status, Streaming,
    metadata::{MetadataMap, MetadataValue},
    transport::{Channel, Endpoint},
};

use super::outbox::Outbox;
use crate::{
    config::{Config, HubAddr},
    identity::PeerSecret,
    io::Io,
    said,
};

const CONNECT_WITHIN: Duration = Duration::from_secs(3);
/// For a Join, a Welcome, an empty poll beyond its own wait.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Why a hub could not be spoken to.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// It could not be reached.
    #[error("cannot be reached: {0}")]
    Unreachable(String),
    /// Whoever answers at its address has not proved to be one of the hubs.
    #[error(
        "{0}. Look whether the address is as in the join code; if it is, ask the hubs' operator for a new one"
    )]
    Stranger(Insecure),
    /// It did not answer in time.
    #[error("did not answer within {} s", ANSWER_WITHIN.as_secs())]
    Silent,
    /// It said no.
    #[error("{}", refusal(.0))]
    Refused(Status),
    /// It said something a hub does not say.
    #[error("{0}")]
    Malformed(String),
}

impl LinkError {
    /// Whether it said that it does not know this peer, its secret or its token, or is not known itself: trying again will not
    /// help.
    pub fn is_denial(&self) -> bool {
        match self {
            Self::Stranger(_) => true,
            Self::Refused(status) => matches!(
                status.code(),
                Code::Unauthenticated | Code::PermissionDenied | Code::InvalidArgument | Code::NotFound
            ),
            Self::Unreachable(_) | Self::Silent | Self::Malformed(_) => false,
        }
    }

    /// Whether somebody has to act before this peer is served, here or at the hubs.
    pub(crate) fn needs_attention(&self) -> bool {
        self.is_denial() || matches!(self, Self::Refused(status) if status.code() == Code::FailedPrecondition)
    }

    /// The same to whoever wanted to join, with what to do.
    pub fn to_do(&self) -> String {
        match self {
            // It says so itself.
            Self::Stranger(_) => self.to_string(),
            // So does a hub of a join code that is good no more.
            Self::Refused(status) if status.code() == Code::NotFound => Quoted(status.message()).to_string(),
            _ => format!("{self}. Check --join-token, --name, --owner and --network"),
        }
    }

    /// Whether it said that another process with this peer's identity is connected.
    pub fn is_copy(&self) -> bool {
        matches!(self, Self::Refused(status) if status.code() == Code::AlreadyExists)
    }

    /// Whether it said that it knows no peer of this identity.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Refused(status) if status.code() == Code::Unauthenticated)
    }

    /// Whether the call was lost on the way rather than refused: what a proxy that cuts streams looks like.
    pub fn is_cut(&self) -> bool {
        match self {
            Self::Silent => true,
            Self::Refused(status) => {
                matches!(
                    status.code(),
                    Code::Cancelled | Code::Unknown | Code::Internal | Code::DeadlineExceeded
                )
            }
            Self::Unreachable(_) | Self::Stranger(_) | Self::Malformed(_) => false,
        }
    }
}

/// A stranger's text, cut and escaped so that it cannot forge log lines.
pub struct Quoted<'a>(pub &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cut: String = self.0.chars().take(200).collect();
        write!(f, "{}", cut.escape_debug())
    }
}

/// What a hub's no means, and its own words if it has any.
fn refusal(status: &Status) -> String {
    match (code_word(status.code()), status.message()) {
        (word, "") => word.to_owned(),
        (word, said) => format!("{word}: {}", Quoted(said)),
    }
}

fn code_word(code: Code) -> &'static str {
    match code {
        Code::Unauthenticated | Code::PermissionDenied => {
            "it does not know this peer, its secret or its token"
        }
        Code::AlreadyExists => said::COPIED,
        Code::FailedPrecondition => said::TURNED_AWAY,
        Code::Unimplemented => {
            "no peers are served there: a hub's port for them is 9080 unless its operator says otherwise"
        }
        Code::Unavailable => "it is not available",
        Code::DeadlineExceeded | Code::Cancelled => "the call was cut off",
        _ => "it said no",
    }
}

/// Who calls, and how it proves that.
#[derive(Clone)]
pub struct Me(pub PeerId, pub PeerSecret);

impl Me {
    fn says<T>(self, message: T) -> Request<T> {
        with_peer(message, self.0.get(), self.1.expose())
    }
}

/// Who wants to know whether a hub would serve them.
#[derive(Clone)]
pub enum Caller<'a> {
    /// A peer that has joined.
    Member(Me),
    /// Whoever would join with this token.
    Newcomer(&'a str),
}

/// What came of trying a hub.
pub struct Tried {
    /// Whether it serves who has called.
    pub served: Result<(), LinkError>,
    /// What stands beside its answer: its time, and its version.
    pub beside: MetadataMap,
}

/// An open work stream, past the greeting.
pub struct WorkStream {
    /// What the hub sends.
    pub inbound: Streaming<v1::HubToPeer>,
    /// What it is sent.
    pub outbox: Outbox,
    /// Its greeting.
    pub welcome: v1::Welcome,
    /// Which hub it is.
    pub hub: HubId,
    /// When something last came from it.
    pub pulse: Pulse,
}

/// A hub and its signs of life. All connections to it have one pulse, because what comes over one of them holds up the others.
#[derive(Clone)]
pub struct Reached {
    /// Where it is.
    pub addr: HubAddr,
    /// When something last came from it.
    pub pulse: Pulse,
}

/// A connection to one hub.
pub struct Link {
    client: PeerServiceClient<Channel>,
    pulse: Pulse,
}

impl Link {
    /// Dials a hub.
    pub async fn dial(io: &Io, hub: &HubAddr) -> Result<Self, LinkError> {
        Self::dial_again(io, &Reached { addr: hub.clone(), pulse: Pulse::default() }).await
    }

    /// Dials a hub to which there may be connections already.
    pub async fn dial_again(io: &Io, Reached { addr: hub, pulse }: &Reached) -> Result<Self, LinkError> {
        let endpoint = Endpoint::from_shared(format!("http://{hub}"))
            .map_err(|error| LinkError::Unreachable(error.to_string()))?
            .initial_stream_window_size(io.window_bytes)
            .initial_connection_window_size(io.window_bytes.saturating_mul(2))
            .http2_keep_alive_interval(Duration::from_secs(10))
            .keep_alive_timeout(Duration::from_secs(5))
            .keep_alive_while_idle(true);
        let channel = timeout(CONNECT_WITHIN, channel::connect_by(pulse.around(io.net.clone()), &endpoint))
            .await
            .map_err(|_| {
                LinkError::Unreachable(format!("no connection within {} s", CONNECT_WITHIN.as_secs()))
            })?
            .map_err(|error| match Insecure::within(&error) {
                Some(insecure @ (Insecure::Stranger | Insecure::Website)) => LinkError::Stranger(insecure),
                _ => LinkError::Unreachable(root_cause(&error)),
            })?;
        let client = PeerServiceClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        Ok(Self { client, pulse: pulse.clone() })
    }

    /// Joins; the same secret is given the same id.
    pub async fn join(&mut self, config: &Config, secret: &PeerSecret) -> Result<PeerId, LinkError> {
        let request = v1::JoinRequest {
            name: config.name.clone(),
            secret: secret.expose().to_vec().into(),
            owner: config.owner.clone(),
            network: config.network.clone(),
        };
        let token = config.join_token.as_ref().map_or("", |token| token.expose());
        let reply = answered(self.client.join(with_join_token(request, token))).await?;
        PeerId::new(reply.peer_id).ok_or_else(|| LinkError::Malformed("it gave peer id 0".into()))
    }

    /// Opens the work stream: Hello, Welcome.
    pub async fn work(
        &mut self,
        me: Me,
        machine: Option<u64>,
        hello: v1::Hello,
    ) -> Result<WorkStream, LinkError> {
        let (outbox, outbound) = Outbox::new();
        // Before the call: a hub may wait for it before it answers the call at all.
        let _ = outbox.send(peer_to_hub::Kind::Hello(hello)).await;
        let mut request = me.says(outbound);
        if let Some(machine) = machine {
            request.metadata_mut().insert(credentials::MACHINE, machine.into());
        }
        let mut inbound = answered(self.client.work(request)).await?;
        let first = timeout(ANSWER_WITHIN, inbound.message()).await.map_err(|_| LinkError::Silent)?;
        let welcome = match first.map_err(LinkError::Refused)?.and_then(|message| message.kind) {
            Some(hub_to_peer::Kind::Welcome(welcome)) => welcome,
            Some(hub_to_peer::Kind::GoAway(away)) => {
                return Err(LinkError::Refused(Status::unavailable(away.reason)));
            }
            Some(_) => return Err(LinkError::Malformed("it did not begin with a welcome".into())),
            None => return Err(LinkError::Refused(Status::cancelled("it closed the stream at once"))),
        };
        let hub =
            HubId::new(welcome.hub_id).ok_or_else(|| LinkError::Malformed("it has no hub id".into()))?;
        if !PEER_HEARTBEAT_MS.contains(&welcome.heartbeat_ms) {
            return Err(LinkError::Malformed(format!("a heartbeat of {} ms", welcome.heartbeat_ms)));
        }
        Ok(WorkStream { inbound, outbox, welcome, hub, pulse: self.pulse.clone() })
    }

    /// Tells the hub that this peer's database is gone. Hubs of all releases refuse the call, because it has no greeting.
    pub async fn report_lost_database(&mut self, me: Me) {
        let mut request = me.says(futures::stream::empty());
        request.metadata_mut().insert(credentials::NO_DATABASE, 1_u32.into());
        let _ = answered(self.client.work(request)).await;
    }

    /// Calls as a peer does, and gives the hub nothing to do and nothing to keep.
    pub async fn try_out(&mut self, caller: Caller<'_>) -> Tried {
        let call = async {
            match caller {
                // After the end of time nothing can come.
                Caller::Member(me) => {
                    let request = me.says(v1::FetchTasksRequest { after: u64::MAX, wait_ms: 1 });
                    let answer = self.client.fetch_tasks(asking_version(request)).await?;
                    Ok::<_, Status>(answer.metadata().clone())
                }
                // Nobody joins without a secret. It is looked at after the token.
                Caller::Newcomer(token) => {
                    let request = with_join_token(v1::JoinRequest::default(), token);
                    let answer = self.client.join(asking_version(request)).await?;
                    Ok::<_, Status>(answer.metadata().clone())
                }
            }
        };
        match timeout(ANSWER_WITHIN, call).await {
            Ok(Ok(beside)) => Tried { served: Ok(()), beside },
            Ok(Err(status)) => {
                Tried { beside: status.metadata().clone(), served: Err(LinkError::Refused(status)) }
            }
            Err(_) => Tried { served: Err(LinkError::Silent), beside: MetadataMap::new() },
        }
    }

    /// Whether a hub hears what is said in a call that goes on, as a peer's work does; `None`: nobody can tell now. The hub refuses what is
    /// said, because it is no greeting, and keeps nothing of it.
    pub async fn try_stream(&mut self, me: Me) -> Option<bool> {
        // As long as there is an outbox, more may come.
        let (outbox, outbound) = Outbox::new();
        let _ = outbox.send(peer_to_hub::Kind::Status(v1::PeerStatus::default())).await;
        match answered(self.client.work(me.says(outbound))).await {
            // Also where the hub has heard of the call, and waited for a greeting in vain.
            Err(error) if error.is_cut() => Some(false),
            Err(LinkError::Refused(status)) if status.code() != Code::InvalidArgument => None,
            _ => Some(true),
        }
    }

    /// A copy that another peer gives. The first piece may take long.
    pub async fn fetch_checkpoint(
        &mut self,
        me: Me,
        request: v1::FetchCheckpointRequest,
    ) -> Result<Streaming<v1::CheckpointChunk>, LinkError> {
        Ok(self.client.fetch_checkpoint(me.says(request)).await.map_err(LinkError::Refused)?.into_inner())
    }

    /// Gives a copy; ends when the hub has taken all of it or wants no more.
    pub async fn give_checkpoint(
        &mut self,
        me: Me,
        pieces: impl Stream<Item = v1::GivenChunk> + Send + 'static,
    ) -> Result<(), LinkError> {
        self.client.give_checkpoint(me.says(pieces)).await.map(drop).map_err(LinkError::Refused)
    }

    /// Records after a cursor, waiting for the first of them.
    pub async fn fetch(&mut self, me: Me, after: u64, wait: Duration) -> Result<v1::RecordBatch, LinkError> {
        let wait_ms = u32::try_from(wait.as_millis()).unwrap_or(30_000);
        let request = me.says(v1::FetchTasksRequest { after, wait_ms });
        let call = timeout(wait + ANSWER_WITHIN, self.client.fetch_tasks(request));
        Ok(call.await.map_err(|_| LinkError::Silent)?.map_err(LinkError::Refused)?.into_inner())
    }
}

fn asking_version<T>(mut request: Request<T>) -> Request<T> {
    request.metadata_mut().insert(VERSION, MetadataValue::from_static(env!("CARGO_PKG_VERSION")));
    request
}

async fn answered<T>(call: impl Future<Output = Result<tonic::Response<T>, Status>>) -> Result<T, LinkError> {
    let answer = timeout(ANSWER_WITHIN, call).await.map_err(|_| LinkError::Silent)?;
    Ok(answer.map_err(LinkError::Refused)?.into_inner())
}

/// "transport error" alone helps nobody; "connection refused" does.
fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    cause.to_string()
}
