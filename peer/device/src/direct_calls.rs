//! Posts sealed questions to the ports of other devices, and keeps each connection for the next question.

use std::{net::SocketAddr, time::Duration};

use axum::body::{Body, to_bytes};
use bytes::Bytes;
use http::{Request, Response, header::HOST};
use hyper::body::Incoming;
use loop_device_proto::wire::MESSAGE_BYTES_MAX;
use loop_net::web_server::WebServer;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// Devices answer one another at this path of their own ports.
pub const PATH: &str = "/loop-device";

/// An answer may take so long. On a new connection, TCP's slow start needs about six round trips for a piece.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// A connection may take a round trip, and a second for a lost SYN. Most that fail do so at once.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);

/// A connection that was not used for so long is not used again, because the other side is about to end it.
const IDLE_MAX: Duration = Duration::from_secs(20);

/// The connections to other devices on which no question is under way.
#[derive(Default)]
pub struct DirectCalls(Mutex<Vec<Idle>>);

struct Idle {
    address: SocketAddr,
    since: Instant,
    device: WebServer<Body>,
}

impl DirectCalls {
    /// Returns the answer of the device at this address, or `None` if it gives none in time.
    pub async fn post(&self, address: SocketAddr, question: Bytes) -> Option<Bytes> {
        let call = async {
            let (device, response) = self.send(address, question).await?;
            if !response.status().is_success() {
                return None;
            }
            let answer = to_bytes(Body::new(response.into_body()), MESSAGE_BYTES_MAX).await.ok()?;
            self.0.lock().push(Idle { address, since: Instant::now(), device });
            Some(answer)
        };
        timeout(ANSWER_WITHIN, call).await.ok()?
    }

    /// The other side may have ended an idle connection. The question then goes over a new one.
    async fn send(
        &self,
        address: SocketAddr,
        question: Bytes,
    ) -> Option<(WebServer<Body>, Response<Incoming>)> {
        let host = address.to_string();
        let request = || Request::post(PATH).header(HOST, &host).body(Body::from(question.clone())).ok();
        if let Some(mut device) = self.take_idle(address)
            && let Ok(response) = device.ask(request()?).await
        {
            return Some((device, response));
        }

        let mut device = timeout(CONNECT_WITHIN, WebServer::connect(&host)).await.ok()?.ok()?;
        let response = device.ask(request()?).await.ok()?;
        Some((device, response))
    }

    fn take_idle(&self, address: SocketAddr) -> Option<WebServer<Body>> {
        let mut all = self.0.lock();
        all.retain(|idle| idle.since.elapsed() < IDLE_MAX);
        let newest = all.iter().rposition(|idle| idle.address == address)?;
        Some(all.remove(newest).device)
    }
}
