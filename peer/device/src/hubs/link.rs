//! One connection to a hub: greeting, what this device holds, then both ways at once until it breaks.

use std::{sync::Arc, time::Duration};

use futures::{
    SinkExt, StreamExt,
    stream::{SplitSink, SplitStream},
};
use loop_device_proto::{
    addresses::is_public,
    circle::{CIRCLE_QUERY, Join, Notice, OPEN_QUERY, ProvenBan},
    core::{Card, Change, Paper},
    wire::{Frame, FromHub, MESSAGE_BYTES_MAX, PATH, ToHub, to_sign},
};
use loop_proto::backoff::Backoff;
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{Error, Message, protocol::WebSocketConfig},
};
use tokio_util::sync::CancellationToken;

use super::{
    all::Hubs,
    dial::{Connection, dial, is_https, location},
    invitation,
    seen::Hub,
};
use crate::{profile::Profile, store::Kind};

type Socket = WebSocketStream<Box<dyn Connection>>;

/// How long a hub may take for each step of the greeting.
const GREETING_WITHIN: Duration = Duration::from_secs(5);

/// A hub asks its leader up to three times before it admits a new member.
const ADMITTED_WITHIN: Duration = Duration::from_secs(15);

/// A hub asks whether we are there, every 20 seconds at least; one that is silent for longer is gone.
const SILENT_MAX: Duration = Duration::from_secs(25);

/// Pauses between attempts.
const PAUSES: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));

/// Messages that may wait for a hub.
const OUT_MAX: usize = 256;

/// Most that a hub may show: many times what hubs have room for.
const DEVICES_MAX: usize = 10_000;
const PAPERS_MAX: usize = 200_000;
const NOTICES_MAX: usize = 50_000;

/// Keeps a connection to each hub until `shutdown`.
pub async fn run(hubs: Arc<Hubs>, shutdown: CancellationToken) {
    let (mut links, mut changes) = (JoinSet::new(), hubs.changes());
    let mut first: Option<Arc<Hub>> = None;
    while !shutdown.is_cancelled() {
        changes.borrow_and_update();
        let all = hubs.all();
        // The device has joined a circle, whose hubs replace the others.
        if first.as_ref().map(Arc::as_ptr) != all.first().map(Arc::as_ptr) {
            links.shutdown().await;
            first = all.first().cloned();
        }
        // One for each so far, also for those that have ended: others are added behind them.
        for hub in all.into_iter().skip(links.len()) {
            links.spawn(keep(hubs.clone(), hub));
        }
        tokio::select! {
            () = shutdown.cancelled() => {}
            _ = changes.changed() => {}
        }
    }
    links.shutdown().await;
}

/// Joins a circle by the link of an invitation. Nothing changes unless its hub lets this device in. The error is for people.
pub async fn join(hubs: &Hubs, link: &str) -> Result<(), String> {
    let membership = invitation::read(link)?;
    if hubs
        .circle()
        .membership()
        .is_some_and(|known| (&known.hub, &known.code) == (&membership.hub, &membership.code))
    {
        return Ok(());
    }
    let hub = Arc::new(Hub::named(&membership.hub, Some(membership.code.clone())));
    let greeted = greet(hubs, &hub).await.map_err(|why| format!("{}: {why}", hub.address))?;
    let notices = greeted.map(|(_, notices)| notices).unwrap_or_default();
    hubs.enter(membership, &notices).map_err(|error| error.to_string())?;

    // The device connects once it has a name, so the invitation's is written last.
    let name = hubs.circle().standings().remove(&hubs.keys.id()).and_then(|own| own.name).unwrap_or_default();
    let renamed =
        Profile::read(&hubs.store).and_then(|profile| Profile { name, ..profile }.write(&hubs.store));
    hubs.pulse.beat();
    renamed.map_err(|error| error.to_string())
}

/// Connects again and again, for ever; unless the hub is known by another address.
async fn keep(hubs: Arc<Hubs>, hub: Arc<Hub>) {
    let mut pause = PAUSES.first;
    named(&hubs).await;
    loop {
        let greeted = greet(&hubs, &hub).await;
        // A banned device does not go on without the hub. All releases of hubs use these words.
        let is_banned = greeted.as_ref().is_err_and(|why| why.contains("has banned"));
        hub.seen.lock().has_failed = !is_banned && !matches!(greeted, Ok(Some(_)));
        let why = match greeted {
            Ok(Some((socket, notices))) => {
                {
                    let mut seen = hub.seen.lock();
                    (seen.absent, seen.delisted) = Default::default();
                }
                if hub.code.is_some() {
                    hubs.circle().hear_all_from(hub.code.as_deref(), &notices);
                }
                hubs.direct.directory.seen.lock().view = Default::default();
                hubs.heard_notices(&hub, notices);
                tracing::info!(hub = hub.address, "this device is listed at a hub");
                let began = Instant::now();
                follow(&hubs, &hub, socket).await;
                // Another process with the same folder's copy would be driven out by this one, and this one by it.
                if began.elapsed() > PAUSES.longest {
                    pause = PAUSES.first;
                }
                "the connection broke; connecting again".to_owned()
            }
            Ok(None) => {
                hub.seen.lock().why = Some("another address leads there, too".to_owned());
                return;
            }
            Err(why) => why,
        };
        hub.seen.lock().disconnect(why);
        hubs.pulse.beat();
        sleep(pause).await;
        pause = PAUSES.next(pause);
    }
}

/// Resolves when the owner has registered: nobody is on the network without a name.
async fn named(hubs: &Hubs) {
    let mut changes = hubs.changes();
    while own_card(hubs).name.as_str().is_empty() && changes.changed().await.is_ok() {}
}

/// Connects, says whose device it is, and hears of members and bans. `None`: there is a connection to this hub.
async fn greet(hubs: &Hubs, hub: &Arc<Hub>) -> Result<Option<(Socket, Vec<Notice>)>, String> {
    let dialled = timeout(GREETING_WITHIN, open(hub)).await.map_err(|_| "it does not answer".to_owned())?;
    let (mut socket, is_near) = dialled.map_err(|error| match error {
        Error::Http(answer) if hub.code.is_some() => {
            format!(
                "it answers {}; it has no circle, so ask its operator for a new invitation",
                answer.status()
            )
        }
        Error::Http(answer) => format!(
            "it answers {}; was it started with --devices, or do you need an invitation?",
            answer.status()
        ),
        error => error.to_string(),
    })?;
    let is_trusted = is_near || is_https(&hub.address);
    hub.seen.lock().is_trusted = is_trusted;
    if hub.code.is_some() && !is_trusted {
        return Err("a circle's hub on the internet needs an address with https://".to_owned());
    }
    let Heard::Word(FromHub::Hello { nonce, hubs: group }) = heard(&mut socket, GREETING_WITHIN).await?
    else {
        return Err("it says something else than a hub".to_owned());
    };
    if !hubs.learn(hub, &group, is_near) {
        return Ok(None);
    }
    let (id, proof) = (hubs.keys.id(), hubs.keys.sign(&to_sign(&nonce)));
    let first = match hub.code.clone() {
        Some(code) => {
            let bans = ProvenBan::newest(&hubs.circle().standings());
            serde_json::to_string(&Join { id, proof, card: own_card(hubs), code, bans })
        }
        None => serde_json::to_string(&ToHub::Register { id, proof, card: own_card(hubs) }),
    };
    socket
        .send(Message::text(first.map_err(|error| error.to_string())?))
        .await
        .map_err(|error| error.to_string())?;
    let mut notices = Vec::new();
    while notices.len() <= NOTICES_MAX {
        match heard(&mut socket, ADMITTED_WITHIN).await? {
            Heard::Word(FromHub::Welcome) => return Ok(Some((socket, notices))),
            Heard::Word(FromHub::Refused { why }) => return Err(why),
            Heard::Notices(more) if !more.is_empty() => notices.extend(more),
            _ => break,
        }
    }
    Err("it says something else than a hub".to_owned())
}

/// A WebSocket, and whether the hub is in this machine's own network.
async fn open(hub: &Hub) -> Result<(Socket, bool), Error> {
    let config = WebSocketConfig::default()
        .max_message_size(Some(MESSAGE_BYTES_MAX))
        .max_frame_size(Some(MESSAGE_BYTES_MAX));
    let (there, connection) = dial(&hub.address, hub.everywhere).await?;
    // That it is encrypted is of no concern from here on.
    let query = if hub.code.is_some() { CIRCLE_QUERY } else { OPEN_QUERY };
    let url = format!("ws://{}{PATH}?{query}", location(&hub.address));
    let (socket, _) = client_async_with_config(url, connection, Some(config)).await?;
    Ok((socket, !is_public(there)))
}

/// What hubs tell everybody of this device.
fn own_card(hubs: &Hubs) -> Card {
    let profile = Profile::read(&hubs.store).unwrap_or_default();
    profile.card(hubs.listens.as_deref())
}

/// A hub's text.
enum Heard {
    Word(FromHub),
    Notices(Vec<Notice>),
}

impl Heard {
    fn read(text: &str) -> serde_json::Result<Self> {
        match text.starts_with('[') {
            true => serde_json::from_str(text).map(Self::Notices),
            false => serde_json::from_str(text).map(Self::Word),
        }
    }
}

async fn heard(socket: &mut Socket, within: Duration) -> Result<Heard, String> {
    loop {
        let message = timeout(within, socket.next()).await.map_err(|_| "it says nothing".to_owned())?;
        match message {
            Some(Ok(Message::Text(text))) => {
                return Heard::read(&text).map_err(|_| "it says something else than a hub".to_owned());
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
            Some(Ok(_)) | None => return Err("it ended the connection".to_owned()),
            Some(Err(error)) => return Err(error.to_string()),
        }
    }
}

/// Reads and writes at once: a hub that waits for us to read would otherwise wait for ever, as would we.
async fn follow(hubs: &Hubs, hub: &Arc<Hub>, socket: Socket) {
    let (out, said) = mpsc::channel(OUT_MAX);
    hub.seen.lock().out = Some(out);
    let (writer, reader) = socket.split();
    tokio::select! {
        () = read(hubs, hub, reader) => {}
        _ = write(hubs, writer, said) => {}
    }
}

async fn write(
    hubs: &Hubs,
    mut to: SplitSink<Socket, Message>,
    mut said: mpsc::Receiver<Message>,
) -> Option<()> {
    // Listed after `out` is there: what comes in the meantime is said twice rather than never.
    for (_, paper) in hubs.store.all::<Paper>(Kind::Paper).ok()? {
        to.send(Message::text(serde_json::to_string(&ToHub::Hold(paper)).ok()?)).await.ok()?;
    }
    loop {
        to.send(said.recv().await?).await.ok()?;
    }
}

async fn read(hubs: &Hubs, hub: &Arc<Hub>, mut from: SplitStream<Socket>) {
    while let Ok(Some(Ok(message))) = timeout(SILENT_MAX, from.next()).await {
        match message {
            Message::Text(text) => {
                match Heard::read(&text) {
                    Ok(Heard::Word(FromHub::Change(change))) => {
                        let mut seen = hub.seen.lock();
                        if let Change::Online { device, .. } = change {
                            seen.absent.apply(Change::Offline { device });
                        }
                        seen.view.apply(change);
                        hubs.pulse.beat();
                    }
                    Ok(Heard::Notices(notices)) => hubs.heard_notices(hub, notices),
                    Ok(Heard::Word(FromHub::Refused { why })) => {
                        // After its welcome, a hub refuses only papers.
                        if !std::mem::replace(&mut hub.seen.lock().is_full, true) {
                            tracing::warn!(
                                hub = hub.address,
                                why,
                                "a hub refuses a paper, which is offered again later"
                            );
                            hubs.pulse.beat();
                        }
                    }
                    Ok(_) => {}
                    Err(error) => return tracing::warn!(%error, "a hub says what cannot be read"),
                }
                let seen = hub.seen.lock();
                let devices = seen.view.devices().len() + seen.absent.devices().len();
                if devices > DEVICES_MAX
                    || seen.view.papers() + seen.absent.papers() + seen.delisted.len() > PAPERS_MAX
                {
                    return tracing::warn!(hub = hub.address, "a hub shows more than there can be");
                }
            }
            Message::Ping(_) => hubs.offer_again(hub),
            Message::Binary(bytes) => {
                if let Some(frame) = Frame::decode(&bytes) {
                    hubs.heard_frame(hub, frame);
                }
            }
            _ => {}
        }
    }
}
