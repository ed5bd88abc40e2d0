//! Links to servers of node-multi-server-chat. Each member of their mesh is a client of all others, and tells them on its own link what
//! they must know.
//!
//! These servers send no receipts. But they read in order, so the answer to a ping confirms every message that was sent before it.

use std::{future::pending, io, net::SocketAddr, sync::Arc, time::Duration};

use futures::{SinkExt, StreamExt};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_tungstenite::{WebSocketStream, client_async, tungstenite::Message};
use tokio_util::sync::CancellationToken;

use crate::{
    core::{
        classic::{number, told},
        receipt::Fate,
    },
    gateway::{Realtime, Roster},
    settings::ClassicServer,
};

/// How long a connection may take until events can be sent.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);

/// How long it is waited before the next attempt.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// How often one is asked whether it is there, and how long it may take to answer or to read.
const PING_EVERY: Duration = Duration::from_secs(10);
const SILENT_MAX: Duration = Duration::from_secs(8);

/// When its own link is open, such a server forgets whose users are here: at once, or later if it is busy. So it is told them again, so long
/// after it has connected.
const TOLD_AGAIN_AFTER: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(1)];

/// Keeps a link to one of them, that at this place in the settings, until shutdown. `dial` connects to an address.
pub async fn keep<D, F, S>(realtime: Arc<Realtime>, at: usize, dial: D, shutdown: CancellationToken)
where
    D: Fn(SocketAddr) -> F,
    F: Future<Output = io::Result<S>>,
    S: AsyncRead + AsyncWrite + Unpin,
{
    let server = realtime.settings().classic[at].clone();
    let keep = async {
        loop {
            if let Ok(Some(socket)) = timeout(CONNECT_WITHIN, connect(&server, dial(server.at))).await {
                tracing::info!(server = server.id, "a server of node-multi-server-chat is linked");
                let _ = tell(&realtime, number(at), socket).await;
                realtime.link_broke(number(at));
                tracing::info!(
                    server = server.id,
                    "the link to a server of node-multi-server-chat has ended"
                );
            }
            sleep(AGAIN_AFTER).await;
        }
    };
    shutdown.run_until_cancelled(keep).await;
}

/// Connects as clients 1.x do, and waits until events can be sent.
async fn connect<F, S>(server: &ClassicServer, dialled: F) -> Option<WebSocketStream<S>>
where
    F: Future<Output = io::Result<S>>,
    S: AsyncRead + AsyncWrite + Unpin,
{
    let address = format!("ws://{}/socket.io/?EIO=3&transport=websocket", server.at);
    let (mut socket, _) = client_async(address, dialled.await.ok()?).await.ok()?;
    let entered = Message::text("40");
    while socket.next().await?.ok()? != entered {}
    Some(socket)
}

/// Tells one of them what it must know, until the link breaks.
async fn tell<S>(realtime: &Realtime, number: u64, mut socket: WebSocketStream<S>) -> Option<()>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let (_open, mut waiting) = realtime.classic().open(number);
    let mut version = realtime.follow_roster(Roster::Open);
    let mut came = realtime.classic().follow();
    let own = realtime.called(realtime.settings().own_hub);
    let mut known = None;
    let mut pinged_at = Instant::now();
    // These are the messages before the ping that is under way, if one is, and those since the last ping.
    let mut before_ping: Option<Vec<u64>> = None;
    let mut since_ping = Vec::new();
    // One that has just been started may have connected before this link was open, and forget all the same what it is told first.
    let (mut came_at, mut times) = (Instant::now(), 0);
    loop {
        let newest = *version.borrow_and_update();
        // Most of what wakes this is a message, or an answer to a ping.
        if known != Some(newest) {
            let (news, known_now) = realtime.roster_news(Roster::Open, known);
            known = Some(known_now);
            for event in told(&own, &news) {
                send(&mut socket, format!("4{event}")).await?;
            }
        }
        if before_ping.is_none() && (!since_ping.is_empty() || pinged_at.elapsed() >= PING_EVERY) {
            before_ping = Some(std::mem::take(&mut since_ping));
            send(&mut socket, "2".to_owned()).await?;
            pinged_at = Instant::now();
        }
        let patience = if before_ping.is_some() { SILENT_MAX } else { PING_EVERY };
        tokio::select! {
            changed = version.changed() => changed.ok()?,
            outgoing = waiting.recv() => {
                let outgoing = outgoing?;
                since_ping.extend(outgoing.id);
                send(&mut socket, format!("4{}", outgoing.event)).await?;
            }
            heard = socket.next() => {
                if heard?.ok()? == Message::text("3") {
                    realtime.report(number, &before_ping.take().unwrap_or_default(), Some(Fate::PassedOn));
                }
            }
            () = sleep_until(pinged_at + patience) => {
                if before_ping.is_some() {
                    return None;
                }
            }
            _ = came.changed() => {
                came_at = Instant::now();
                times = 0;
            }
            () = told_again(came_at, times) => {
                times += 1;
                known = None;
            }
        }
    }
}

/// Ends when a server that connected then is to be told all once more, after so many times; never after the last.
async fn told_again(came_at: Instant, times: usize) {
    match TOLD_AGAIN_AFTER.get(times) {
        Some(after) => sleep_until(came_at + *after).await,
        None => pending().await,
    }
}

async fn send<S>(socket: &mut WebSocketStream<S>, packet: String) -> Option<()>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    timeout(SILENT_MAX, socket.send(Message::text(packet))).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{DuplexStream, duplex},
        time::timeout_at,
    };
    use tokio_tungstenite::accept_async;

    use super::*;
    use crate::{Settings, forward::NoOtherHub};

    /// When a server is told who is here within five seconds, milliseconds from now.
    async fn lists(server: &mut WebSocketStream<DuplexStream>) -> Vec<u128> {
        let (from, mut lists) = (Instant::now(), Vec::new());
        while let Ok(said) = timeout_at(from + Duration::from_secs(5), server.next()).await {
            let said = said.unwrap().unwrap();
            let said = said.to_text().unwrap();
            // That is a ping.
            if said != "2" {
                assert!(said.starts_with("42[\"update_peer\",") && said.contains("\"list\":"), "{said}");
                lists.push(from.elapsed().as_millis());
            }
        }
        lists
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_is_told_again_who_is_here_whether_it_connects_before_its_link_is_open_or_after() {
        let server = ClassicServer { id: "server-4".into(), at: ([127, 0, 0, 1], 3004).into() };
        let settings = Settings { classic: vec![server], ..Settings::new(1, 1, 16) };
        let realtime = Realtime::new(settings, Arc::new(NoOtherHub));
        realtime.classic().came();
        let (here, there) = duplex(64 * 1024);
        let (link, server) = tokio::join!(client_async("ws://server-4/", here), accept_async(there));
        let ((link, _), mut server) = (link.unwrap(), server.unwrap());
        let told = async {
            let before = lists(&mut server).await;
            realtime.classic().came();
            (before, lists(&mut server).await)
        };
        tokio::select! {
            told = told => assert_eq!(told, (vec![0, 100, 1000], vec![100, 1000])),
            _ = tell(&realtime, number(0), link) => panic!("the link has ended"),
        }
    }
}
