//! HTTP at `/devices`: one WebSocket for each device, from its greeting to its end.

use std::{net::IpAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{SinkExt, StreamExt, future::BoxFuture};
use http::{
    HeaderValue, Method, Request, Response, StatusCode,
    header::{CACHE_CONTROL, CONTENT_TYPE, UPGRADE, X_CONTENT_TYPE_OPTIONS},
};
use http_body_util::Full;
use hyper_util::rt::TokioIo;
use loop_proto::overload::Refusals;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::watch,
    time::{Instant, interval, sleep_until, timeout, timeout_at},
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        handshake::server::create_response_with_body,
        protocol::{Role, WebSocketConfig},
    },
};
use tokio_util::sync::CancellationToken;

use crate::{
    circle::{CIRCLE_QUERY, INVITATION_PATH, Join, Notice, OPEN_QUERY, ProvenBan, Roster},
    core::{Card, Change, Device, DeviceId, Limits, to_hex},
    links::{BANNED, Entered, Links, sentence, text, undelivered},
    roster::RosterUpdate,
    wire::{Frame, FromHub, Kind, MESSAGE_BYTES_MAX, ToHub, is_signed, to_sign},
};

/// How long a device may take to say who it is, and to read what it is sent.
const PATIENCE: Duration = Duration::from_secs(10);

/// Bytes a WebSocket reads at once; each connection holds so many.
const READ_BUFFER_BYTES: usize = 4096;

/// So many notices fit into one message, even if each has a paper with the longest texts.
const NOTICES_AT_ONCE: usize = 50;

/// For a program that fetches the link of an invitation. Browsers get a page from the edge instead.
const INVITED: &str = "You are invited to a circle of colleagues who share papers.\n\n\
    Start loop-device, open the page that it prints, and paste the whole link there. The link works for one device.\n";

/// An outdated device shows this to its owner.
const OUTDATED: &str = "this loop-device is too old for this hub: install the current one from the hub's operator, \
    and start it with the same folder. Your papers and conversations stay";

/// What the hubs have agreed on about devices.
pub trait Registry: Send + Sync {
    /// As this hub knows it now; the same `Arc` while nothing has changed.
    fn roster(&self) -> Arc<Roster>;

    /// Whether anybody may have been invited. Until then, a stranger cannot make the hub ask its leader.
    fn has_circle(&self) -> bool;

    /// Lets a member in that shows its code, or makes a device a member by a new one. The roster has it afterwards. The error is for people.
    fn admit<'a>(&'a self, device: DeviceId, code: &'a str) -> BoxFuture<'a, Result<(), &'static str>>;

    /// Stores those of the hubs' own bans again that a restore has lost. The error is for people.
    fn recall_bans(&self, bans: Vec<ProvenBan>) -> BoxFuture<'_, Result<(), &'static str>>;
}

/// What a device has asked for in its address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Entrance {
    /// It has named neither of the others, so it is from before release 0.3.0.
    Outdated,
    Open,
    Circle,
}

/// Fills bytes with such as nobody can guess.
pub type Random = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// Where the hubs of a group speak HTTP, the own address first.
pub type Group = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// How the door behaves.
#[derive(Clone)]
pub struct Settings {
    /// Of the directory.
    pub limits: Limits,
    /// Most bytes that may wait to be passed on, for all devices.
    pub relay_bytes_max: usize,
    /// How often a device is asked whether it is there.
    pub ping_every: Duration,
    /// How long it may be silent after that.
    pub ping_timeout: Duration,
    /// Where nonces come from.
    pub random: Random,
    /// Of which hubs devices are told.
    pub group: Group,
}

impl Settings {
    /// The usual ones.
    pub fn new(random: Random) -> Self {
        Self {
            limits: Limits::default(),
            relay_bytes_max: 64 << 20,
            ping_every: Duration::from_secs(10),
            ping_timeout: Duration::from_secs(5),
            random,
            group: Arc::new(Vec::<String>::new),
        }
    }
}

/// Serves `/devices`. Cheap to clone.
#[derive(Clone)]
pub struct Door {
    settings: Settings,
    links: Arc<Links>,
    circle: Arc<Links>,
    is_open: bool,
    registry: Option<Arc<dyn Registry>>,
    roster: watch::Sender<RosterUpdate>,
    shutdown: CancellationToken,
}

impl Door {
    /// The door to an empty directory. All connections end at `shutdown`.
    pub fn new(settings: Settings, shutdown: CancellationToken) -> Self {
        let links = Arc::new(Links::new(settings.limits.clone(), settings.relay_bytes_max));
        // Strangers cannot use up the circle's room in the relay.
        let circle = Arc::new(Links::of_circle(settings.limits.clone(), settings.relay_bytes_max));
        let roster = watch::Sender::new(RosterUpdate::default());
        Self { settings, links, circle, is_open: true, registry: None, roster, shutdown }
    }

    /// The same with a circle and bans. Unless `is_open`, it serves only the circle.
    pub fn governed(self, registry: Arc<dyn Registry>, is_open: bool) -> Self {
        Self { registry: Some(registry), is_open, ..self }
    }

    /// Counts there what is refused because a directory or its relay is full.
    pub fn count_in(&self, refusals: &Refusals) {
        self.links.count_in(refusals);
        self.circle.count_in(refusals);
    }

    /// The papers of both directories, as [`Self::restore_papers`] reads them after a restart.
    pub fn papers_to_store(&self) -> Vec<u8> {
        serde_json::to_vec(&(self.links.to_stored(), self.circle.to_stored()))
            .expect("texts and numbers can be written")
    }

    /// Lists stored papers as those of offline devices. Call it before any device connects.
    pub fn restore_papers(&self, stored: &[u8]) -> std::io::Result<()> {
        let (open, circle) = serde_json::from_slice(stored)?;
        self.links.restore(open);
        self.circle.restore(circle);
        Ok(())
    }

    /// Resolves when a directory has changed since the last call. Only one task may wait for that.
    pub async fn changed(&self) {
        tokio::select! {
            biased;
            () = self.links.changed.notified() => {}
            () = self.circle.changed.notified() => {}
        }
    }

    /// Enforces what has changed in the registry, and tells devices of it.
    pub fn refresh(&self) {
        let Some(registry) = &self.registry else { return };
        // Under the channel's lock, so that no older roster overtakes a newer one.
        self.roster.send_if_modified(|known| {
            let roster = registry.roster();
            let is_new = !Arc::ptr_eq(&known.roster, &roster);
            if is_new {
                self.links.enforce(roster.clone());
                self.circle.enforce(roster.clone());
                known.advance(roster);
            }
            is_new
        });
    }

    /// Shows an operator's `look` each device that this hub knows, and whether it is online.
    pub fn visit(&self, look: &mut dyn FnMut(DeviceId, &Device, bool)) {
        self.links.visit(look);
        self.circle.visit(look);
    }

    /// Answers one request that comes from an address; what follows on a WebSocket is a task of its own. Whoever only looks is shown who
    /// is listed, what one of them has (`?serverUID=`), or who has a paper (`?fileid=`).
    pub fn answer<B: Send + 'static>(&self, request: Request<B>, from: IpAddr) -> Response<Full<Bytes>> {
        let query = request.uri().query().unwrap_or_default();
        let entrance = match query {
            CIRCLE_QUERY => Entrance::Circle,
            OPEN_QUERY => Entrance::Open,
            _ => Entrance::Outdated,
        };
        if INVITATION_PATH.split_once('?').is_some_and(|(_, invitation)| invitation == query) {
            return plain_text(StatusCode::OK, INVITED);
        }
        let only_looks = request.method() == Method::GET && !request.headers().contains_key(UPGRADE);
        if !self.is_open && (only_looks || entrance != Entrance::Circle) {
            return plain_text(StatusCode::NOT_FOUND, "this hub has no open directory of devices\n");
        }
        if entrance == Entrance::Circle
            && !self.registry.as_ref().is_some_and(|registry| registry.has_circle())
        {
            return plain_text(StatusCode::NOT_FOUND, "this hub has no circle\n");
        }
        if only_looks {
            return self.show(query);
        }
        let Ok(accepted) = create_response_with_body(&request, Full::default) else {
            let mut answer = plain_text(StatusCode::UPGRADE_REQUIRED, "loop-device connects here\n");
            answer.headers_mut().insert(UPGRADE, HeaderValue::from_static("websocket"));
            return answer;
        };
        let door = self.clone();
        tokio::spawn(async move {
            let Ok(upgraded) = hyper::upgrade::on(request).await else { return };
            let config = WebSocketConfig::default()
                .read_buffer_size(READ_BUFFER_BYTES)
                .max_message_size(Some(MESSAGE_BYTES_MAX))
                .max_frame_size(Some(MESSAGE_BYTES_MAX));
            let io = TokioIo::new(upgraded);
            let mut socket = WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await;
            tokio::select! {
                () = door.shutdown.cancelled() => {}
                _ = door.serve(&mut socket, from, entrance) => {}
            }
            let _ = timeout(PATIENCE, socket.close(None)).await;
        });
        accepted
    }

    fn show(&self, query: &str) -> Response<Full<Bytes>> {
        let found = match query.split_once('=') {
            Some(("serverUID", device)) => {
                device.parse().ok().and_then(|device| self.links.resources(&device))
            }
            Some(("fileid", paper)) => paper.parse().ok().map(|paper| self.links.holders(&paper)),
            _ => Some(self.links.shown()),
        };
        let status = if found.is_some() { StatusCode::OK } else { StatusCode::NOT_FOUND };
        let mut answer = Response::new(Full::new(found.unwrap_or_else(|| Bytes::from_static(b"{}"))));
        *answer.status_mut() = status;
        let headers = answer.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        answer
    }

    /// `None` when the connection is over.
    async fn serve<S: Stream>(
        &self,
        socket: &mut WebSocketStream<S>,
        from: IpAddr,
        entrance: Entrance,
    ) -> Option<()> {
        let mut nonce = [0; 32];
        (self.settings.random)(&mut nonce);
        let nonce = to_hex(&nonce);
        tell(socket, &FromHub::Hello { nonce: nonce.clone(), hubs: (self.settings.group)() }).await?;
        let first = timeout(PATIENCE, socket.next()).await.ok()??.ok()?;
        let links = if entrance == Entrance::Circle { &self.circle } else { &self.links };
        let admitted = self.admit(first.to_text().ok()?, &nonce, entrance).await;
        let (id, entered) = match admitted.and_then(|(id, card)| Ok((id, links.enter(id, card, from)?))) {
            Ok(entered) => entered,
            Err(why) => return refuse(socket, why).await,
        };
        // Its end must be noticed however it comes, also when this future is dropped.
        let listed = Listed { links: links.clone(), device: id, serial: entered.serial };

        let mut told = Told { entrance, newest: self.roster.subscribe(), roster: Arc::default() };
        told.update(socket).await?;
        tell(socket, &FromHub::Welcome).await?;
        let mut last = None;
        // One that is banned meanwhile is told no more.
        while let Some((device, changes)) = links.next_listed(last).filter(|_| !entered.frames.is_closed()) {
            last = Some(device);
            for change in changes {
                send(socket, Message::Text(change)).await?;
            }
        }
        for (device, had) in links.absent().into_iter().take_while(|_| !entered.frames.is_closed()) {
            told.of_absent(socket, device, &had).await?;
        }
        self.follow(socket, &listed, entered, told).await
    }

    /// Who has sent this first message, if they may come in.
    async fn admit(
        &self,
        first: &str,
        nonce: &str,
        entrance: Entrance,
    ) -> Result<(DeviceId, Card), &'static str> {
        const UNREADABLE: &str = "the first message must register a device";
        if entrance == Entrance::Outdated {
            return Err(OUTDATED);
        }
        let (id, proof, card, as_member) = if entrance == Entrance::Circle {
            let Join { id, proof, card, code, bans } = serde_json::from_str(first).map_err(|_| UNREADABLE)?;
            (id, proof, card, Some((code, bans)))
        } else {
            let Ok(ToHub::Register { id, proof, card }) = serde_json::from_str(first) else {
                return Err(UNREADABLE);
            };
            (id, proof, card, None)
        };
        if !is_signed(&id, &to_sign(nonce), &proof) {
            return Err("the proof is not this device's");
        }
        self.refresh();
        if self.roster.borrow().roster.devices.get(&id).is_some_and(|standing| standing.is_banned) {
            return Err(BANNED);
        }
        if let Some((code, bans)) = as_member {
            let registry = self.registry.as_ref().ok_or("this hub has no circle")?;
            registry.admit(id, &code).await?;
            registry.recall_bans(bans).await?;
            self.refresh();
        }
        Ok((id, card))
    }

    async fn follow<S: Stream>(
        &self,
        socket: &mut WebSocketStream<S>,
        listed: &Listed,
        mut entered: Entered,
        mut told: Told,
    ) -> Option<()> {
        let silent_max = self.settings.ping_every + self.settings.ping_timeout;
        let mut ping = interval(self.settings.ping_every);
        let mut heard_at = Instant::now();
        // Whoever has changed too much is not read before.
        let mut reads_at = heard_at;
        loop {
            if entered.frames.is_closed() {
                return None;
            }
            let waits = reads_at > Instant::now();
            tokio::select! {
                // What has come is read first, however late it is.
                message = timeout_at(heard_at + silent_max, socket.next()), if !waits => {
                    heard_at = Instant::now();
                    let (answer, wait) = listed.hear(message.ok()??.ok()?)?;
                    reads_at = heard_at + wait;
                    if let Some(answer) = answer {
                        send(socket, answer).await?;
                    }
                }
                () = sleep_until(reads_at), if waits => heard_at = Instant::now(),
                frame = entered.frames.recv() => send(socket, Message::Binary(frame?.bytes)).await?,
                // One that has missed something comes again and is told all.
                news = entered.news.recv() => send(socket, Message::Text(news.ok()?)).await?,
                changed = told.newest.changed() => changed.ok().and(told.update(socket).await)?,
                _ = ping.tick() => send(socket, Message::Ping(Bytes::new())).await?,
            }
        }
    }
}

/// A device on the list, until this is dropped.
struct Listed {
    links: Arc<Links>,
    device: DeviceId,
    serial: u64,
}

impl Listed {
    /// What is to be answered, if anything, and for how long nothing more is read. `None`: whoever says such things is no device.
    fn hear(&self, message: Message) -> Option<(Option<Message>, Duration)> {
        match message {
            Message::Text(said) => {
                match self.links.hear(self.device, self.serial, serde_json::from_str(&said).ok()?) {
                    Ok(wait) => Some((None, wait)),
                    Err(why) => {
                        let why = FromHub::Refused { why: sentence(why).to_owned() };
                        Some((Some(Message::Text(text(&why))), Duration::ZERO))
                    }
                }
            }
            Message::Binary(bytes) => {
                let frame = Frame::decode(&bytes)?;
                let asked = frame.kind == Kind::Ask;
                let arrived = self.links.pass_on(self.device, frame.clone());
                // The asker of a lost answer has no room for a notice either. Its question times out, and it asks again.
                let answer = (asked && !arrived).then(|| Message::Binary(undelivered(&frame)));
                Some((answer, Duration::ZERO))
            }
            Message::Close(_) => None,
            _ => Some((None, Duration::ZERO)),
        }
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.links.leave(self.device, self.serial);
    }
}

/// What a device has been told of the roster.
struct Told {
    entrance: Entrance,
    newest: watch::Receiver<RosterUpdate>,
    roster: Arc<Roster>,
}

impl Told {
    async fn update<S: Stream>(&mut self, socket: &mut WebSocketStream<S>) -> Option<()> {
        let newest = self.newest.borrow_and_update().clone();
        let notices = newest.notices_since(&self.roster, self.entrance == Entrance::Circle);
        self.roster = newest.roster;
        notify(socket, &notices).await
    }

    async fn of_absent<S: Stream>(
        &self,
        socket: &mut WebSocketStream<S>,
        device: DeviceId,
        had: &Device,
    ) -> Option<()> {
        let papers = had.papers.values().filter(|paper| !self.roster.delisted.contains(&paper.hash));
        let papers = papers.map(|paper| Change::Holds { device, paper: paper.clone() });
        let owner = Change::Online { device, card: had.card.clone(), origin: None };
        let notices: Vec<Notice> = std::iter::once(owner).chain(papers).map(Notice::Absent).collect();
        notify(socket, &notices).await
    }
}

async fn notify<S: Stream>(socket: &mut WebSocketStream<S>, notices: &[Notice]) -> Option<()> {
    for some in notices.chunks(NOTICES_AT_ONCE) {
        send(socket, Message::text(serde_json::to_string(some).ok()?)).await?;
    }
    Some(())
}

fn plain_text(status: StatusCode, text: &'static str) -> Response<Full<Bytes>> {
    let mut answer = Response::new(Full::new(Bytes::from_static(text.as_bytes())));
    *answer.status_mut() = status;
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    answer
}

trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream for S {}

async fn send<S: Stream>(socket: &mut WebSocketStream<S>, message: Message) -> Option<()> {
    timeout(PATIENCE, socket.send(message)).await.ok()?.ok()
}

async fn tell<S: Stream>(socket: &mut WebSocketStream<S>, said: &FromHub) -> Option<()> {
    send(socket, Message::Text(text(said))).await
}

async fn refuse<S: Stream>(socket: &mut WebSocketStream<S>, why: &str) -> Option<()> {
    tell(socket, &FromHub::Refused { why: why.to_owned() }).await
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use ed25519_dalek::{Signer, SigningKey};
    use tokio::io::{DuplexStream, duplex};

    use super::*;

    type Device = WebSocketStream<DuplexStream>;

    /// What the hub says next. Whoever listens answers its pings, too.
    async fn hears(device: &mut Device) -> FromHub {
        loop {
            if let Message::Text(said) = device.next().await.unwrap().unwrap() {
                return serde_json::from_str(&said).unwrap();
            }
        }
    }

    fn door() -> Door {
        Door::new(Settings::new(Arc::new(|bytes: &mut [u8]| bytes.fill(7))), CancellationToken::new())
    }

    async fn ask_to_register(door: &Door, secret: u8, entrance: Entrance) -> (DeviceId, Device) {
        let (here, there) = duplex(64 * 1024);
        let door = door.clone();
        tokio::spawn(async move {
            let mut socket = WebSocketStream::from_raw_socket(there, Role::Server, None).await;
            door.serve(&mut socket, Ipv4Addr::LOCALHOST.into(), entrance).await
        });
        let mut device = WebSocketStream::from_raw_socket(here, Role::Client, None).await;
        let FromHub::Hello { nonce, .. } = hears(&mut device).await else { panic!("a hub greets first") };
        let key = SigningKey::from_bytes(&[secret; 32]);
        let (id, proof) = (DeviceId(key.verifying_key().to_bytes()), key.sign(&to_sign(&nonce)));
        let register = ToHub::Register { id, proof: to_hex(&proof.to_bytes()), card: Card::default() };
        device.send(Message::text(serde_json::to_string(&register).unwrap())).await.unwrap();
        (id, device)
    }

    async fn register(door: &Door, secret: u8) -> (DeviceId, Device) {
        let (id, mut device) = ask_to_register(door, secret, Entrance::Open).await;
        assert_eq!(hears(&mut device).await, FromHub::Welcome);
        (id, device)
    }

    #[tokio::test]
    async fn an_outdated_device_is_told_how_to_upgrade() {
        let (_, mut device) = ask_to_register(&door(), 1, Entrance::Outdated).await;
        assert_eq!(hears(&mut device).await, FromHub::Refused { why: OUTDATED.to_owned() });
    }

    // Shows p2p-academics 03, 08, 41.
    #[tokio::test(start_paused = true)]
    async fn whoever_comes_is_told_who_is_there_and_whoever_says_nothing_for_15_seconds_is_gone() {
        let door = door();
        let (ann, mut hers) = register(&door, 1).await;
        let (bob, mut his) = register(&door, 2).await;
        let mut told = Vec::new();
        while told.len() < 2 {
            let FromHub::Change(Change::Online { device, .. }) = hears(&mut his).await else { continue };
            told.push(device);
        }
        assert!(told.contains(&ann) && told.contains(&bob));
        // From now on he hears nothing: his plug is pulled.
        let pulled_at = Instant::now();
        while hears(&mut hers).await != FromHub::Change(Change::Offline { device: bob }) {}
        assert_eq!(pulled_at.elapsed().as_secs(), 15);
        assert!(door.links.resources(&ann).is_some() && door.links.resources(&bob).is_none());
    }
}
