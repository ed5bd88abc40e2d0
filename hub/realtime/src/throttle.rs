//! Applies the gateway's flow control to a client's transport. Engine.IO reads whatever arrives, so the pause has to come before it.

use std::{
    fmt, io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::WaitForCancellationFutureOwned;

use crate::{core::users::ConnectionId, gateway::Realtime, sessions::Tag};

/// Says when a session's next bytes may be read.
pub struct Throttle {
    realtime: Arc<Realtime>,
    /// This is empty until the session has begun.
    session: Arc<Tag>,
    pause: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
}

impl Throttle {
    pub fn new(realtime: Arc<Realtime>, session: Arc<Tag>) -> Self {
        Self { realtime, session, pause: None }
    }

    fn id(&self) -> Option<ConnectionId> {
        self.session.0.get().copied()
    }

    pub fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.pause.is_none() {
            let pause = self.id().and_then(|id| self.realtime.pause(id));
            self.pause = pause.map(|pause| Box::pin(pause.cancelled_owned()));
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
            self.pause = None;
        }
        Poll::Ready(())
    }
}

impl fmt::Debug for Throttle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Throttle")
    }
}

/// The connection of a WebSocket. It also tells the gateway of its writes, because Engine.IO ignores those that fail.
pub struct Throttled<S> {
    stream: S,
    throttle: Throttle,
    /// Whether Engine.IO has accepted it. A second WebSocket of one session is dropped unread.
    is_in_use: bool,
}

impl<S> Throttled<S> {
    pub fn new(stream: S, throttle: Throttle) -> Self {
        Self { stream, throttle, is_in_use: false }
    }

    fn disconnect(&self) {
        if let Some(id) = self.throttle.id() {
            self.throttle.realtime.disconnect(id);
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Throttled<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.is_in_use = true;
        ready!(self.throttle.poll_ready(cx));
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Throttled<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let result = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes));
        match (&result, self.throttle.id()) {
            // The WebSocket always offers its whole buffer.
            (Ok(count), Some(id)) if *count == bytes.len() => self.throttle.realtime.written(id),
            (Ok(_), _) => {}
            (Err(_), _) => self.disconnect(),
        }
        Poll::Ready(result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = ready!(Pin::new(&mut self.stream).poll_flush(cx));
        Poll::Ready(result.inspect_err(|_| self.disconnect()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl<S> Drop for Throttled<S> {
    /// After an upgrade that fails halfway, Engine.IO would keep the session for ever, without pings.
    fn drop(&mut self) {
        if self.is_in_use {
            self.disconnect();
        }
    }
}
